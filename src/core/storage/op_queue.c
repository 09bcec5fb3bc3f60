//  op_queue: the operations TAKE and ACK (ADR 57).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "job_lease.h"
#include "op_collection.h"
#include "queue_mark.h"

#define S_LEASE_MS 30000
#define S_RECORDED_MAX 128 // A larger element is not logged again as the result, because the lease has it

//  Reads ex or px. False: replied.
static bool
s_read_deadline (op_context_t *call, uint64_t *deadline_p)
{
    bool past;
    if (call->options.given & (OPT_exat | OPT_pxat))
        return call_malformed (call, "a lease is given with ex or px");
    call->options.given &= ~(uint64_t) OPT_far;
    return call_deadline (call, call->moment.now + S_LEASE_MS, deadline_p, &past);
}

//  ------------------------------------------------------------------------------------------------
//  TAKE

//  Extracts the element from the result of the pop.
static bool
s_read_popped (const collection_op_t *op, job_lease_t *lease)
{
    mp_reader_t result = mp_of (buf_bytes (op->reply));
    mp_token_t score;
    uint32_t count;
    if (!lease_has_score (lease->command))
        return mp_bytes (&result, &lease->element);
    if (!mp_array (&result, &count) || count != 2 || !mp_bytes (&result, &lease->element)
        || !mp_next (&result, &score))
        return false;
    lease->score = score.real;
    return true;
}

static bool
s_store_lease (op_context_t *call, const lease_address_t *address, const job_lease_t *lease,
               uint64_t deadline)
{
    buf_t *head = &call->storage->scratch;
    const request_t *queue = call->request;
    uint64_t version;
    lease_encode_head (lease, head);
    if (head->failed || !companion_make_store (call->storage, call->partition, queue->map))
        return call_refuse_no_memory (call);
    call_turn_to (call, &address->request);
    call->command = LOG_CAUSE_CREATED;
    bool stored = call_put (call, &(call_value_t) { buf_bytes (head), .second = lease->element }, deadline,
                            &version);
    call->command = 0;
    call_turn_to (call, queue);
    return stored;
}

static void
s_take (op_context_t *call, const collection_op_t *op, const job_lease_t *lease, uint64_t deadline)
{
    const request_t *asked = call->request;
    uint64_t version = call_next_version (call);
    lease_address_t address;
    lease_address (&address, asked, lease_receipt (call->storage, version));
    write_set_begin (call);
    call->frees = true;
    call->forgets_result = lease->element.size > S_RECORDED_MAX;
    if ((lease->is_queue && !queue_mark_keep (call, asked, deadline))
        || !s_store_lease (call, &address, lease, deadline))
        return;
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + lease->command);
    if (call_commit_command (call, op, queue_mark_apply (call, op, lease->is_queue), &version))
        lease_answer_taken (call, lease, version, deadline);
}

void
op_take (op_context_t *call)
{
    value_t name = call->request->value;
    collection_op_t op = { .command = name.kind == VALUE_NIL     ? &collection_commands[COLLECTION_LPOP]
                                      : name.kind == VALUE_BYTES ? collection_find (name.bytes)
                                                                 : NULL };
    job_lease_t lease = { .command = (uint8_t) (op.command ? op.command - collection_commands
                                                           : COLLECTION_COMMANDS),
                          .queue = call->request->key };
    uint64_t deadline = 0;
    if (!lease_is_pop (lease.command)) {
        call_malformed (call, "the value must be nil, LPOP, RPOP, ZPOPMIN or ZPOPMAX");
        return;
    }
    if (!call_has_collections (call) || !s_read_deadline (call, &deadline) || !call_run_command (call, &op))
        return;
    bool is_native = !(call->options.given & OPT_plain) && !lease_has_score (lease.command);
    lease.is_queue = (is_native && queue_mark_request (call)) || entry_is_queue (call->place.entry);
    if (op.changed && s_read_popped (&op, &lease)) {
        s_take (call, &op, &lease, deadline);
        write_set_end (call);
    } else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    buf_trim (op.reply, 1u << 20);
}

//  ------------------------------------------------------------------------------------------------
//  ACK

//  Puts the element back where it came from. It is dropped if the key now holds another type, because then
//  someone has deliberately replaced the queue. False: replied.
static bool
s_put_back (op_context_t *call, const job_lease_t *lease)
{
    char score[32];
    const bytes_t args[] = { bytes_str ("NX"),
                             bytes_of (score, (size_t) snprintf (score, sizeof score, "%.17g", lease->score)),
                             lease->element };
    collection_command_id_t command = lease_has_score (lease->command)    ? COLLECTION_ZADD
                                      : lease->command == COLLECTION_LPOP ? COLLECTION_LPUSH
                                                                          : COLLECTION_RPUSH;
    uint32_t count = command == COLLECTION_ZADD ? 3 : 1;
    collection_op_t op = { .command = &collection_commands[command],
                           .args = args + 3 - count,
                           .count = count };
    uint64_t version;
    call_try_command (call, &op);
    if (op.status == ZGRID_WRONGTYPE)
        return true;
    if (op.status != ZGRID_OK)
        return call_refuse (call, op.status, op.error);
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + command);
    return call_commit_command (call, &op, queue_mark_apply (call, &op, lease->is_queue), &version);
}

static void
s_release (op_context_t *call, const request_t *queue, const lease_address_t *address,
           const job_lease_t *lease)
{
    uint64_t version;
    write_set_begin (call);
    call_turn_to (call, queue);
    if (!s_put_back (call, lease))
        return;
    call_turn_to (call, &address->request);
    if (!call_erase (call, NULL, &version))
        return;
    call->storage->stats.requeued++;
    call_answer (call, ZGRID_OK, value_nil (), version);
}

static void
s_extend (op_context_t *call, const request_t *queue, const lease_address_t *address, bool is_queue,
          uint64_t deadline)
{
    write_set_begin (call);
    if (is_queue && !queue_mark_keep (call, queue, deadline))
        return;
    call_turn_to (call, &address->request);
    if (call_set_deadline (call, deadline))
        lease_answer (call, value_nil (), call->partition->sequence, deadline);
}

void
op_ack (op_context_t *call)
{
    const request_t *asked = call->request;
    bool extends = call->options.given & (OPT_ex | OPT_px), releases = call->options.given & OPT_release;
    uint64_t receipt, deadline = 0, version;
    lease_address_t address;
    job_lease_t lease;
    if (!lease_parse_receipt (asked->value, &receipt) || (extends && releases)) {
        call_malformed (call, extends && releases ? "a lease cannot be both extended and released"
                                                  : "the value must be a receipt from TAKE");
        return;
    }
    if (!call_has_collections (call) || !s_read_deadline (call, &deadline))
        return;
    call->frees = true;
    call->saw = call->partition->sequence;
    if (!lease_find (call, &address, receipt, &lease))
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    else if (releases)
        s_release (call, asked, &address, &lease);
    else if (extends)
        s_extend (call, asked, &address, lease.is_queue, deadline);
    else if (call_erase (call, NULL, &version))
        call_answer (call, ZGRID_OK, value_nil (), version);
    if (call->grouped)
        write_set_end (call);
    call->request = asked;
}
