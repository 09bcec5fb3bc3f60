//  dead_letter: see dead_letter.h.
//  SPDX-License-Identifier: MPL-2.0
#include "dead_letter.h"

#include "base/text/utf8.h"
#include "storage/writes/collection_call.h"
#include "storage/limits/storage_limits.h"
#include "storage/gate/gate.h"
#include "storage/commit/write_set.h"
#include "job_schedule.h"

//  ------------------------------------------------------------------------------------------------
//  Reasons

//  Cuts the reason between two characters. Returns false if it is not UTF-8.
static bool
s_truncate (bytes_t *reason)
{
    size_t kept = 0;
    while (kept < reason->size) {
        size_t size = utf8_sequence (reason->data + kept, reason->size - kept);
        if (size == 0)
            return false;
        if (kept + size > JOB_REASON_MAX)
            break;
        kept += size;
    }
    reason->size = kept;
    return true;
}

bool
dead_letter_parse_release (op_context_t *call, value_t *value, bytes_t *reason)
{
    mp_reader_t reader = mp_of (value->bytes);
    uint32_t count;
    bytes_t receipt;
    if (!mp_array (&reader, &count) || count != 2 || !mp_bytes (&reader, &receipt)
        || !mp_bytes (&reader, reason) || !s_truncate (reason))
        return call_malformed (call,
                               "the value must be a receipt, or an array of a receipt and a UTF-8 reason");
    *value = value_bytes (receipt);
    return true;
}

bytes_t
dead_letter_default_reason (const op_context_t *call)
{
    return bytes_str (entry_expired (call->place.entry, call->moment.now) ? "the lease expired"
                                                                          : "released without a reason");
}

//  Reasons can be much larger than their jobs, so without this check a failing backlog could take many times
//  the memory limit. They leave half of the reserve to the workers' transactions.
bool
dead_letter_may_keep (const op_context_t *call, bytes_t reason)
{
    return storage_bytes_fit_reserve (call->storage, call->map, reason.size, RESERVE_HALF);
}

static uint32_t
s_length (const op_context_t *call)
{
    return entry_is_list (call->place.entry) ? collection_count (entry_value (call->place.entry)) : 0;
}

//  Runs a command that reads a range of the list at the call's place.
static bool
s_read_range (op_context_t *call, job_command_id_t command, job_range_t range, bytes_t *result)
{
    const bytes_t argument = bytes_of (&range, sizeof range);
    collection_op_t op = { .command = &job_commands[command], .args = &argument, .count = 1 };
    bool is_read = call_run_command (call, &op);
    *result = buf_bytes (op.reply);
    return is_read;
}

bool
dead_letter_read_reason (op_context_t *call, job_lease_t *lease, uint8_t copy[JOB_REASON_MAX])
{
    const entry_t *entry = call->place.entry;
    if (!entry_is_list (entry) || !(head_list_flags (entry_value (entry)) & TREE_HAS_NOTES))
        return true;
    const job_range_t range = { lease->command == COLLECTION_RPOP ? s_length (call) - 1 : 0, 1 };
    bytes_t reason;
    if (!s_read_range (call, JOB_READ_REASON, range, &reason))
        return false;
    if (reason.size)
        memcpy (copy, reason.data, reason.size);
    lease->reason = bytes_of (copy, reason.size);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Listing and requeueing

bool
dead_letter_list (op_context_t *call, bytes_t *letters)
{
    const request_t *queue = call->request;
    request_t dead;
    int64_t first = 0;
    if (!call_number (queue->value, &first) || first < 0)
        return call_malformed (call, "the value must be nil or the index of the first dead letter");
    if (!job_related_request (call, queue, QUEUE_DEAD, &dead) || !gate_turn_to (call, &dead))
        return false;
    const job_range_t range = { (uint64_t) first, UINT64_MAX };
    bool is_read = s_read_range (call, JOB_LIST_DEAD, range, letters);
    call_turn_to (call, queue);
    return is_read;
}

static bool
s_check_type (op_context_t *call)
{
    return call_may_hold_jobs (call)
           || call_refuse (call, ZGRID_WRONGTYPE,
                           "the key of the queue or of its dead letters is not a list");
}

//  The call must be at the dead letters.
static void
s_requeue (op_context_t *call, const request_t *dead, const request_t *queue)
{
    const job_range_t range = { 0, call->options.given & OPT_count ? call->options.count : UINT64_MAX };
    const bytes_t argument = bytes_of (&range, sizeof range);
    collection_op_t pop = { .command = &job_commands[JOB_POP_DEAD], .args = &argument, .count = 1 };
    buf_t *tree = &call->storage->scratch;
    uint32_t before = s_length (call);
    if (before && range.count && !job_move (call, dead, queue, &pop, JOB_PUSH_DEAD, 0))
        return;
    call_turn_to (call, dead);
    buf_reset (tree);
    wire_add_array (tree, 2);
    wire_add_uint (tree, before - s_length (call));
    wire_add_uint (tree, s_length (call));
    call_answer_tree (call, tree);
}

void
op_requeue (op_context_t *call)
{
    const request_t *queue = call->request;
    request_t dead;
    if (queue->value.kind != VALUE_NIL || call->grouped) {
        call_malformed (call, "REQUEUE takes no value, and cannot be part of a transaction");
        return;
    }
    if (!s_check_type (call) || !call_has_collections (call)
        || !job_related_request (call, queue, QUEUE_DEAD, &dead) || !gate_turn_to (call, &dead))
        return;
    call->saw = call->partition->sequence;
    if (s_check_type (call)) {
        call->frees = call->keeps_result = true;
        write_set_begin (call);
        s_requeue (call, &dead, queue);
        write_set_end (call);
    }
    call_turn_to (call, queue);
}
