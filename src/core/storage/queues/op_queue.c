//  op_queue: the operations TAKE and ACK (ADRs 57 and 74).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "storage/writes/collection_call.h"
#include "storage/writes/watch_notes.h"
#include "data/collections/job_list.h"
#include "storage/limits/storage_maps.h"
#include "monitoring/statistics/stats.h"
#include "storage/gate/gate.h"
#include "storage/commit/write_set.h"
#include "dead_letter.h"
#include "hidden_jobs.h"
#include "job_schedule.h"
#include "op_wait.h"
#include "queue_mark.h"
#include "queues_impl.h"

#define S_LEASE_MS 30000
#define S_RETURN_BYTES 8192 // What returning one element of a batch may add to the log, besides the element
#define S_RECORDED_MAX 128  // A larger element is not logged again as the result, because the lease has it

//  Reads ex or px. False: replied.
static bool
s_read_deadline (op_context_t *call, uint64_t *deadline_p)
{
    bool past;
    if (call->options.given & (OPT_exat | OPT_pxat))
        return call_malformed (call, "a lease is given with ex or px");
    call->options.given &= ~OPT_far;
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
    if (lease->is_batch) {
        bool is_array = mp_array (&result, &count);
        lease->element = bytes_of (result.at, (size_t) (result.end - result.at));
        return is_array;
    }
    lease->tag = op->tag;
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
    watch_note_lease (call, address, lease, true);
    bool stored = call_put (call, &(call_value_t) { buf_bytes (head), .second = lease->element }, deadline,
                            &version);
    call->command = 0;
    call->note = NULL;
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
    call->forgets_result = lease->element.size + lease->reason.size > S_RECORDED_MAX;
    if ((lease->is_queue && !queue_mark_keep (call, asked, deadline))
        || !s_store_lease (call, &address, lease, deadline))
        return;
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + lease->command);
    if (call_commit_command (call, op, queue_mark_apply (call, op, lease->is_queue), &version))
        lease_answer_taken (call, lease, version, deadline);
}

//  Moves some due jobs to the queue. They get a separate log entry, because the largest job would not fit
//  into one twice, in the queue and in its lease. Returns false after replying.
static bool
s_promote (op_context_t *call)
{
    const request_t *queue = call->request;
    request_t schedule;
    if (job_schedule_wait (call->storage, call->partition, queue->map, queue->key, call->moment.wall))
        return true;
    if (!job_related_request (call, queue, QUEUE_SCHEDULE, &schedule) || !gate_turn_to (call, &schedule))
        return false;
    if (!call->place.entry) { // It has just expired
        call_turn_to (call, queue);
        return true;
    }
    uint64_t deadline = hidden_jobs_deadline (call);
    call->frees = true;
    write_set_begin (call);
    (void) job_move (call, &schedule, queue, &(collection_op_t) { .command = &job_commands[JOB_POP_DUE] },
                     JOB_PUSH_DUE, deadline);
    write_set_end (call);
    call_close (call);
    call->grouped = false;
    call->command = 0;
    call->saw = call->before = call->partition->sequence;
    call_turn_to (call, queue);
    return call->status == ZGRID_OK;
}

//  Returns false after replying.
static bool
s_read_attempts (op_context_t *call, job_lease_t *lease, bool is_native)
{
    request_t dead;
    if (!(call->options.given & OPT_attempts))
        return true;
    if (!is_native || call->options.attempts == 0 || call->options.attempts > JOB_ATTEMPTS_MAX)
        return call_malformed (call, "the option attempts needs a list, and a number from 1 to 65,535");
    lease->max_attempts = (uint16_t) call->options.attempts;
    return job_related_request (call, call->request, QUEUE_DEAD, &dead);
}

//  A batch is cut short so that it can always return in one log entry. Returns false after replying.
static bool
s_pop (op_context_t *call, collection_op_t *op, job_lease_t *lease)
{
    uint64_t limit = call->storage->config.value_max;
    uint64_t count = call->options.given & OPT_count ? sooner (call->options.count, WIRE_TAKE_MAX) : 1;
    for (count = sooner (count, limit / 2 / S_RETURN_BYTES); count > 1; count /= 2) {
        char digits[24];
        const bytes_t argument = bytes_of (digits,
                                           (size_t) snprintf (digits, sizeof digits, "%u", (unsigned) count));
        collection_op_t batch = { .command = op->command, .args = &argument, .count = 1 };
        call_try_command (call, &batch);
        if (batch.status == ZGRID_OK && batch.reply->size <= limit / 8) {
            *op = batch;
            op->args = NULL;
            lease->is_batch = true;
            lease->reason.size = 0;
            return true;
        }
    }
    return call_run_command (call, op);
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
    uint8_t reason[JOB_REASON_MAX];
    if (!lease_is_pop (lease.command)) {
        call_malformed (call, "the value must be nil, LPOP, RPOP, ZPOPMIN or ZPOPMAX");
        return;
    }
    bool is_native = !(call->options.given & OPT_plain) && !lease_has_score (lease.command);
    if (!call_has_collections (call) || !s_read_deadline (call, &deadline)
        || !s_read_attempts (call, &lease, is_native) || (is_native && !s_promote (call))
        || !dead_letter_read_reason (call, &lease, reason) || !s_pop (call, &op, &lease))
        return;
    lease.is_queue = is_native || entry_is_queue (call->place.entry);
    uint64_t expiry = lease.is_queue ? hidden_jobs_deadline (call) : 0;
    lease.expires_at = hidden_jobs_wall_time (call, expiry);
    if (op.changed && s_read_popped (&op, &lease)) {
        s_take (call, &op, &lease, deadline);
        write_set_end (call);
    } else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    buf_trim (op.reply, 1u << 20);
}

//  ------------------------------------------------------------------------------------------------
//  ACK

//  Where a job goes when its lease ends.
typedef struct {
    request_t list;
    collection_op_t op;
    collection_command_id_t event;
    bytes_t job[2];     // The arguments of `op` for a list: the element and its reason
    bytes_t failure;    // Why this attempt has failed
    uint64_t deadline;  // For a list that has to be created
    bool sets_deadline; // An existing list gets it too
} job_return_t;

static uint64_t
s_deadline_of_job (const op_context_t *call, const job_lease_t *lease)
{
    return lease->expires_at ? call->moment.now + (lease->expires_at - call->moment.wall) : 0;
}

//  If another type occupies the dead-letter key, the job goes to the back of its queue. It is then neither
//  lost nor in the way.
static bool
s_plan_dead_letter (op_context_t *call, const request_t *queue, job_return_t *plan)
{
    if (!job_related_request (call, queue, QUEUE_DEAD, &plan->list))
        return false;
    call_turn_to (call, queue);
    if (!gate_turn_to (call, &plan->list))
        return false;
    plan->op.command = &job_commands[JOB_BURY];
    plan->deadline = 0;
    plan->event = COLLECTION_RPUSH;
    if (!call_may_hold_jobs (call))
        plan->list = *queue;
    else if (dead_letter_may_keep (call, plan->failure))
        plan->job[1] = plan->failure;
    return true;
}

static bool
s_plan_delay (op_context_t *call, const request_t *queue, job_return_t *plan)
{
    plan->op.command = &job_commands[JOB_RETURN_LATER];
    plan->op.due = call->moment.wall + call->options.delay;
    plan->event = COLLECTION_RPUSH;
    call_turn_to (call, queue);
    op_wait_reschedule (call);
    if (entry_is_list (call->place.entry))
        plan->deadline = hidden_jobs_deadline (call);
    if (!job_schedule_request (call, queue, &plan->list) || !gate_turn_to (call, &plan->list))
        return false;
    //  No job may expire earlier because another one has joined it.
    uint64_t present = call->place.entry ? entry_deadline (call->place.entry) : 0;
    plan->sets_deadline = present && (!plan->deadline || plan->deadline > present);
    return call_may_hold_jobs (call) || call_refuse (call, ZGRID_WRONGTYPE, COLLECTION_WRONG_TYPE);
}

//  A write such as SADD finds the key free while all jobs are leased, without meaning to replace the queue.
static bool
s_is_displaced (op_context_t *call, const request_t *queue)
{
    call_turn_to (call, queue);
    return !call_may_hold_jobs (call)
           && queue_key_with (queue->key, QUEUE_DEAD, &call->storage->queues->related_key);
}

//  `taken` is the version of the TAKE. Returns false after replying.
static bool
s_plan_return (op_context_t *call, const request_t *queue, const job_lease_t *lease, uint64_t taken,
               job_return_t *plan)
{
    bool counts = !(call->options.given & OPT_unseen), is_front = lease->command == COLLECTION_LPOP;
    unsigned attempts = job_attempts (lease->tag) + counts;
    plan->op.command = &job_commands[is_front ? JOB_RETURN_FRONT : JOB_RETURN_BACK];
    plan->event = is_front ? COLLECTION_LPUSH : COLLECTION_RPUSH;
    if (lease->is_queue)
        plan->op.tag = job_tag (attempts, job_order (lease->tag) ? lease->tag : job_order_of_version (taken));
    plan->op.version = call->partition->sequence + 1;
    if ((counts && lease->max_attempts && attempts >= lease->max_attempts)
        || (lease->is_queue && s_is_displaced (call, queue)))
        return s_plan_dead_letter (call, queue, plan);
    return !options_delay (&call->options) || s_plan_delay (call, queue, plan);
}

//  An element that a blocking pop has taken is dropped if the key now holds another type. Returns false after
//  replying.
static bool
s_put_back (op_context_t *call, job_return_t *plan, bool is_queue)
{
    collection_op_t *op = &plan->op;
    uint64_t version;
    call_turn_to (call, &plan->list);
    call_try_command (call, op);
    if (op->status == ZGRID_WRONGTYPE)
        return true;
    if (op->status != ZGRID_OK)
        return call_refuse_command (call, op);
    call->command = (uint8_t) (LOG_CAUSE_COLLECTION + plan->event);
    uint64_t deadline = queue_mark_apply (call, op, is_queue);
    if (plan->sets_deadline || (plan->deadline && !call->place.entry))
        deadline = plan->deadline;
    return call_commit_command (call, op, deadline, &version);
}

//  The last element is pushed first, which restores their order. Returns false after replying.
static bool
s_put_back_batch (op_context_t *call, const request_t *queue, job_lease_t batch)
{
    bool has_score = lease_has_score (batch.command);
    uint32_t count = lease_count (batch), words = has_score ? 1 + 2 * count : count;
    bytes_t *args = mem_alloc ((words + 1) * sizeof *args + (size_t) count * LEASE_SCORE_SIZE);
    if (!args)
        return call_refuse_no_memory (call);
    bytes_t *arg = args + words;
    char *score = (char *) arg;
    args[0] = bytes_str ("NX");
    for (job_lease_t single; lease_split (&batch, &single); score += LEASE_SCORE_SIZE) {
        *--arg = single.element;
        if (has_score)
            *--arg = lease_print_score (single.score, score);
    }
    collection_command_id_t push = batch.command == COLLECTION_LPOP ? COLLECTION_LPUSH : COLLECTION_RPUSH;
    job_return_t plan = { *queue,
                          { .args = args, .count = words },
                          .event = has_score ? COLLECTION_ZADD : push,
                          .deadline = s_deadline_of_job (call, &batch) };
    plan.op.command = &collection_commands[plan.event];
    bool is_back = s_put_back (call, &plan, batch.is_queue);
    call->request = queue;
    mem_free (args);
    return is_back;
}

//  The call must be at the lease. Returns false after replying.
static bool
s_end_lease (op_context_t *call, const request_t *queue, const lease_address_t *address, job_lease_t lease,
             uint64_t *version_p)
{
    lease.queue = queue->key; // The lease's own copy is freed with its entry
    watch_note_lease (call, address, &lease, false);
    bool has_ended = call_erase (call, NULL, version_p);
    call->note = NULL;
    return has_ended;
}

static void
s_release (op_context_t *call, const request_t *queue, const lease_address_t *address,
           const job_lease_t *lease, bytes_t reason)
{
    char score[LEASE_SCORE_SIZE];
    const bytes_t zadd[] = { bytes_str ("NX"), lease_print_score (lease->score, score), lease->element };
    job_return_t plan = { .list = *queue,
                          .op = { .args = plan.job, .count = 2 },
                          .event = COLLECTION_ZADD,
                          .job = { lease->element, lease->reason },
                          .failure = reason.size ? reason : dead_letter_default_reason (call),
                          .deadline = s_deadline_of_job (call, lease) };
    uint64_t version;
    if (lease_has_score (lease->command))
        plan.op = (collection_op_t) { .command = &collection_commands[COLLECTION_ZADD],
                                      .args = zadd,
                                      .count = 3 };
    else if (!s_plan_return (call, queue, lease, lease_version (call->storage, call->place.entry), &plan))
        return;
    write_set_begin (call);
    if (lease->is_batch ? !s_put_back_batch (call, queue, *lease)
                        : !s_put_back (call, &plan, lease->is_queue || options_delay (&call->options)))
        return;
    call_turn_to (call, &address->request);
    if (!s_end_lease (call, queue, address, *lease, &version))
        return;
    call->storage->stats->requeued++;
    call_answer (call, ZGRID_OK, value_nil (), version);
}

static void
s_extend (op_context_t *call, const request_t *queue, const lease_address_t *address,
          const job_lease_t *lease, uint64_t deadline)
{
    write_set_begin (call);
    if (lease->is_queue && !queue_mark_keep (call, queue, deadline))
        return;
    call_turn_to (call, &address->request);
    if (call_set_deadline (call, deadline))
        lease_answer (call, lease, value_nil (), call->partition->sequence, deadline);
}

void
op_ack (op_context_t *call)
{
    const request_t *asked = call->request;
    bool extends = call->options.given & (OPT_ex | OPT_px), releases = call->options.given & OPT_release;
    uint64_t receipt, deadline = 0, version;
    lease_address_t address;
    job_lease_t lease;
    value_t value = asked->value;
    bytes_t reason = bytes_str ("");
    if (releases && value.kind == VALUE_TREE && !dead_letter_parse_release (call, &value, &reason))
        return;
    if (!lease_parse_receipt (value, &receipt) || (extends && releases)) {
        call_malformed (call, extends && releases ? "a lease cannot be both extended and released"
                                                  : "the value must be a receipt from TAKE");
        return;
    }
    if (!releases && call->options.given & (OPT_delay | OPT_unseen)) {
        call_malformed (call, "the options delay and unseen need the option release");
        return;
    }
    if (!call_has_collections (call) || !s_read_deadline (call, &deadline))
        return;
    call->frees = !call->grouped; // The rest of a transaction may need space
    call->saw = call->partition->sequence;
    if (!lease_find (call, &address, receipt, &lease))
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    else if (options_delay (&call->options) && (lease_has_score (lease.command) || lease.is_batch))
        call_malformed (call, "only a job from a list can be delayed");
    else if (releases && !lease_job_has_expired (&lease, call->moment.wall))
        s_release (call, asked, &address, &lease, reason);
    else if (extends)
        s_extend (call, asked, &address, &lease, deadline);
    else if (s_end_lease (call, asked, &address, lease, &version))
        call_answer (call, ZGRID_OK, value_nil (), version);
    if (call->grouped && (releases || extends)) // A plain ACK may be a part of a transaction's write set
        write_set_end (call);
    call->request = asked;
}
