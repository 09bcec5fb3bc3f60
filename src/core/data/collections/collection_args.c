//  collection_args: arguments and replies that several types share; see collection_impl.h. Errors have the
//  texts of Redis, because clients match on them.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text/glob.h"
#include "base/hash.h"
#include "collection_impl.h"

#define S_NUMBER_MAX 512 // Characters of a double
#define S_CURSOR_DIGITS 20
#define S_SCAN_COUNT 10
#define S_SCAN_STEPS 20000000 // About 20 ms of pattern matching

bool
op_open (collection_op_t *op)
{
    const collection_key_t *stored = &op->stored;
    collection_type_t wanted = op->command->type;
    if (op->is_converted)
        return op_is_sound (op);
    if (!stored->exists)
        return pages_open (op->pages, op->key, NULL, wanted == COLLECTION_NONE ? COLLECTION_HASH : wanted);
    if (stored->is_collection && !pages_open (op->pages, op->key, &stored->value, COLLECTION_NONE))
        return false;
    if (stored->is_collection && (wanted == COLLECTION_NONE || wanted == pages_type (op->pages)))
        return true;
    op->status = ZGRID_WRONGTYPE;
    op->refusal = REFUSAL_NONE;
    op->error = COLLECTION_WRONG_TYPE;
    return false;
}

static bool
s_fail (collection_op_t *op, unsigned status, refusal_t reason, const char *error)
{
    if (op->status == ZGRID_OK) {
        op->status = status;
        op->refusal = reason;
        op->error = error;
    }
    return false;
}

bool
op_reject (collection_op_t *op, const char *error)
{
    return s_fail (op, ZGRID_MALFORMED, REFUSAL_NONE, error);
}

bool
op_mismatch (collection_op_t *op, const char *error)
{
    return s_fail (op, ZGRID_MISMATCH, REFUSAL_NONE, error);
}

bool
op_refuse (collection_op_t *op, refusal_t reason, const char *error)
{
    return s_fail (op, refusal_status (reason), reason, error ? error : refusal_text (reason));
}

bool
op_may_remove (collection_op_t *op, uint64_t count)
{
    return count <= COLLECTION_REMOVALS_MAX
           || s_fail (op, ZGRID_TOOBIG, REFUSAL_NONE,
                      "one command removes at most 100,000 elements; use smaller ranges");
}

//  ------------------------------------------------------------------------------------------------
//  Arguments

bool
op_int (collection_op_t *op, uint32_t index, int64_t *number_p)
{
    return word_int (op->args[index], number_p) || op_reject (op, "value is not an integer or out of range");
}

bool
op_count (collection_op_t *op, uint32_t index, const char *error, int64_t *number_p)
{
    return (word_int (op->args[index], number_p) && *number_p >= 0) || op_reject (op, error);
}

bool
word_double (bytes_t word, bool lenient, double *number_p)
{
    char text[S_NUMBER_MAX + 1], *end;
    int64_t whole;
    bytes_t digits = word; // Scores are often padded with zeros, for which strtod would be slow
    while (digits.size > 1 && digits.data[0] == '0' && digits.data[1] >= '0' && digits.data[1] <= '9')
        digits = bytes_after (digits, 1);
    if (word.size <= S_NUMBER_MAX && word_int (digits, &whole)) {
        *number_p = (double) whole;
        return true;
    }
    if (word.size > S_NUMBER_MAX)
        return false;
    if (word.size)
        memcpy (text, word.data, word.size);
    text[word.size] = 0;
    errno = 0;
    *number_p = strtod (text, &end);
    bool out_of_range = errno == ERANGE && (isinf (*number_p) || fpclassify (*number_p) == FP_ZERO);
    return end == text + word.size && !isnan (*number_p)
           && (lenient || (word.size && word.data[0] > ' ' && !out_of_range));
}

ranks_t
ranks_between (int64_t start, int64_t stop, uint32_t length)
{
    start = start >= 0 ? start : start + length > 0 ? start + length : 0;
    stop = stop < 0 ? stop + length : stop < length ? stop : (int64_t) length - 1;
    return start > stop ? (ranks_t) { 0, 0 } : (ranks_t) { (uint32_t) start, (uint32_t) (stop - start + 1) };
}

//  The seed is in the head, because the cluster's secret does not travel with a backup.
uint64_t
member_hash (const pages_t *pages, bytes_t member)
{
    return hash_seeded (bytes_load8 (pages_head (pages) + HEAD_SEED), member) % COLLECTION_HASH_LIMIT;
}

//  ------------------------------------------------------------------------------------------------
//  Replies

bool
op_reply_fits (collection_op_t *op)
{
    return (op->reply->size <= op->reply_max && !op->reply->failed)
           || s_fail (op, ZGRID_TOOBIG, REFUSAL_NONE, "the reply is too large; read the collection in parts");
}

bool
op_reply_bytes (collection_op_t *op, bytes_t bytes)
{
    if (op->omits_elements)
        return true;
    wire_add_bytes (op->reply, bytes);
    return op_reply_fits (op);
}

size_t
op_begin_array (collection_op_t *op)
{
    static const uint8_t array32[] = { 0xdd, 0, 0, 0, 0 };
    size_t begin = op->reply->size;
    buf_add (op->reply, array32, sizeof array32);
    return begin;
}

void
op_end_array (collection_op_t *op, size_t begin, uint32_t count)
{
    count = htobe32 (count);
    if (!op->reply->failed)
        memcpy (op->reply->data + begin + 1, &count, sizeof count);
}

//  ------------------------------------------------------------------------------------------------
//  Random elements

static uint32_t
s_random (collection_op_t *op, uint32_t limit)
{
    return (uint32_t) (hash_random (op->random) % limit);
}

bool
op_sample (collection_op_t *op, uint32_t count, buf_t *ranks)
{
    uint32_t length = op_length (op), have = 0;
    if (count == 0)
        return true;
    if (!buf_reserve (ranks, count * sizeof (uint64_t)) || !ranks->data)
        return pages_fail (op->pages, PAGES_NO_MEMORY);
    uint64_t *chosen = (uint64_t *) (void *) ranks->data;
    //  A large sample decides for each rank in turn. A small one draws ranks until enough are distinct.
    for (uint32_t rank = 0; count > length / 8 && have < count; rank++)
        if (s_random (op, length - rank) < count - have)
            chosen[have++] = rank;
    while (have < count) {
        while (have < count)
            chosen[have++] = s_random (op, length);
        qsort (chosen, count, sizeof *chosen, bytes_compare8);
        have = 1;
        for (uint32_t at = 1; at < count; at++)
            if (chosen[at] != chosen[have - 1])
                chosen[have++] = chosen[at];
    }
    ranks->size = count * sizeof (uint64_t);
    return true;
}

static bool
s_read_random_count (collection_op_t *op, const char *with, int64_t *count_p)
{
    if (!with && op->count > 1)
        return op_reject (op, COLLECTION_SYNTAX);
    if (!op_int (op, 0, count_p))
        return false;
    if (op->count > 2 || (op->count == 2 && !word_is (op->args[1], with)))
        return op_reject (op, COLLECTION_SYNTAX);
    return *count_p >= -COLLECTION_REMOVALS_MAX * 10 || op_reject (op, "value is out of range");
}

//  A negative count allows repetitions.
void
op_reply_random (collection_op_t *op, const char *with, op_item_fn *reply_item)
{
    int64_t asked = -1;
    buf_t ranks = BUF_INIT;
    if ((op->count && !s_read_random_count (op, with, &asked)) || !op_open (op))
        return;
    uint32_t length = op_length (op);
    uint32_t count = length == 0 ? 0 : (uint32_t) (asked < 0 ? -asked : asked < length ? asked : length);
    if (op->count)
        wire_add_array (op->reply, count);
    else if (count == 0)
        wire_add_nil (op->reply);
    bool sound = asked < 0 || op_sample (op, count, &ranks);
    for (uint32_t at = 0; sound && at < count; at++) {
        tree_cursor_t cursor;
        tree_item_t item;
        uint64_t rank = !ranks.data ? s_random (op, length) : bytes_load8 (ranks.data + at * sizeof rank);
        sound = tree_read_rank (&cursor, op->pages, (uint32_t) rank, &item)
                && reply_item (op, &item, op->count == 2);
    }
    buf_clear (&ranks);
}

//  ------------------------------------------------------------------------------------------------
//  Scans

static bool
s_read_scan_options (collection_op_t *op, op_scan_t *scan)
{
    collection_type_t type = op->command->type;
    for (uint32_t at = 1; at < op->count && op->status == ZGRID_OK; at++) {
        bytes_t option = op->args[at];
        int64_t count = 0;
        if (at + 1 < op->count && word_is (option, "MATCH")) {
            scan->pattern = op->args[++at];
            scan->has_pattern = true;
        } else if (at + 1 < op->count && word_is (option, "COUNT") && op_int (op, ++at, &count) && count > 0)
            scan->count = count < COLLECTION_REMOVALS_MAX ? (uint64_t) count : COLLECTION_REMOVALS_MAX;
        else if (word_is (option, "NOVALUES"))
            scan->only_names = type == COLLECTION_HASH || op_reject (op, COLLECTION_ONLY_HSCAN);
        else if (word_is (option, "NOSCORES"))
            scan->only_names = type == COLLECTION_ZSET || op_reject (op, COLLECTION_ONLY_ZSCAN);
        else
            op_reject (op, COLLECTION_SYNTAX);
    }
    return op->status == ZGRID_OK;
}

bool
op_begin_scan (collection_op_t *op, op_scan_t *scan)
{
    *scan = (op_scan_t) { .count = S_SCAN_COUNT };
    if (!word_uint (op->args[0], &scan->cursor))
        return op_reject (op, "invalid cursor");
    if (!op_open (op) || (op->stored.exists && !s_read_scan_options (op, scan)))
        return false;
    scan->cursor = scan->cursor < COLLECTION_HASH_LIMIT ? scan->cursor : COLLECTION_HASH_LIMIT;
    wire_add_array (op->reply, 2);
    scan->begin = op_begin_array (op);
    return true;
}

bool
op_scan_matches (collection_op_t *op, op_scan_t *scan, bytes_t name)
{
    if (scan->steps > S_SCAN_STEPS + 100 * scan->count)
        return s_fail (op, ZGRID_TOOBIG, REFUSAL_NONE,
                       "the pattern takes too long to match; use a simpler one");
    return !scan->has_pattern || glob_match (scan->pattern, name, &scan->steps);
}

//  The cursor comes first in the reply, but is known last.
void
op_end_scan (collection_op_t *op, const op_scan_t *scan, uint64_t cursor)
{
    buf_t *out = op->reply;
    char bin8[2 + S_CURSOR_DIGITS + 1] = { (char) 0xc4 };
    bin8[1] = (char) snprintf (bin8 + 2, sizeof bin8 - 2, "%llu", (unsigned long long) cursor);
    size_t size = 2 + (size_t) bin8[1];
    op_end_array (op, scan->begin, scan->results);
    if (!buf_reserve (out, size))
        return;
    memmove (out->data + scan->begin + size, out->data + scan->begin, out->size - scan->begin);
    memcpy (out->data + scan->begin, bin8, size);
    out->size += size;
}
