//  range_removal: see range_removal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "range_removal.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/args.h"
#include "base/timer_heap.h"
#include "combined.h"
#include "replication/log_entry.h"

#define S_STEP_MAX 2048      // Members that a primary removes in a few milliseconds
#define S_MEMBER_BYTES 16384 // The most that removing one adds to the log, with a margin
#define S_NUMBER_SIZE 24

typedef struct {
    int64_t first, count;
} rank_range_t;

bool
range_removal_covers (collection_command_id_t command)
{
    return command == COLLECTION_ZREMRANGEBYRANK || command == COLLECTION_ZREMRANGEBYSCORE
           || command == COLLECTION_ZREMRANGEBYLEX;
}

static bool
s_find_by_rank (redis_request_t *request, rank_range_t *range)
{
    int64_t first, last;
    value_t length;
    if (!word_int (request_arg (request, 2), &first) || !word_int (request_arg (request, 3), &last))
        return request_fail_syntax (request);
    if (!combined_call (request, COLLECTION_ZCARD, request_arg (request, 1), NULL, 0, &length))
        return false;
    first += first < 0 ? length.integer : 0;
    last += last < 0 ? length.integer : 0;
    range->first = first > 0 ? first : 0;
    last = last < length.integer ? last : length.integer - 1;
    range->count = last >= range->first ? last - range->first + 1 : 0;
    return true;
}

//  The range ends where the members up to its maximum end.
static bool
s_find_by_bounds (redis_request_t *request, bool is_by_lex, rank_range_t *range)
{
    collection_command_id_t counter = is_by_lex ? COLLECTION_ZLEXCOUNT : COLLECTION_ZCOUNT;
    const bytes_t *args = request_args (request), up_to[] = { bytes_str (is_by_lex ? "-" : "-inf"), args[3] };
    value_t count, end;
    if (!combined_call (request, counter, args[1], args + 2, 2, &count)
        || !combined_call (request, counter, args[1], up_to, 2, &end))
        return false;
    *range = (rank_range_t) { end.integer - count.integer, count.integer };
    return true;
}

static bool
s_remove_step (redis_request_t *request, rank_range_t step, unsigned cause)
{
    char first[S_NUMBER_SIZE], last[S_NUMBER_SIZE];
    snprintf (first, sizeof first, "%" PRId64, step.first);
    snprintf (last, sizeof last, "%" PRId64, step.first + step.count - 1);
    const bytes_t args[] = { bytes_str (first), bytes_str (last) };
    options_t options = request_with_cause (request, (options_t) { 0 }, cause);
    grid_request_t record = collection_record (request, COLLECTION_ZREMRANGEBYRANK, request_arg (request, 1),
                                               args, 2, request_words (request));
    record.options = &options;
    //  This also fails if the sandbox lacks nodes, and then the run is repeated.
    return (record.value.kind == VALUE_TREE && request_record_only (request, &record, false))
           || request_fail (request, REDIS_OOM);
}

void
range_removal_run (redis_request_t *request, collection_command_id_t command)
{
    int64_t most = (int64_t) sooner (S_STEP_MAX, 1 + request_config (request)->value_max / S_MEMBER_BYTES);
    rank_range_t range = { 0 };
    if (command == COLLECTION_ZREMRANGEBYRANK
            ? !s_find_by_rank (request, &range)
            : !s_find_by_bounds (request, command == COLLECTION_ZREMRANGEBYLEX, &range))
        return;
    for (int64_t left = range.count; left > 0; left -= most)
        if (!s_remove_step (request, (rank_range_t) { range.first, left < most ? left : most },
                            left <= most ? LOG_CAUSE_COLLECTION + command : LOG_CAUSE_STEP))
            return;
    request_int (request, range.count);
}
