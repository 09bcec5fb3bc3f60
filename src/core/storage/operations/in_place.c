//  in_place: begins and ends a run, and keeps it within the memory limits.
//  SPDX-License-Identifier: MPL-2.0
#include "base/fault_rules.h"
#include "base/mem.h"
#include "storage/limits/storage_limits.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/intents.h"
#include "storage/gate/gate.h"
#include "storage/commit/write_set.h"
#include "protocol/slot.h"
#include "in_place_impl.h"

#define S_KEEP (256U << 10) // Buffer size that is kept between runs
#define S_ATTEMPTS 3        // An eviction can change what a script does, and so how much room it needs
#define S_REPLY_HEAD 64

in_place_t *
in_place_new (const storage_t *storage)
{
    in_place_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    for (unsigned at = 0; at <= IN_PLACE_DRAFTS; at++)
        self->drafts[at] = &self->draft_memory[at];
    self->actors = mem_alloc_zero (storage->config.actors, sizeof *self->actors);
    self->partitions = mem_alloc_zero (storage->config.partitions, sizeof *self->partitions);
    if (!self->actors || !self->partitions)
        in_place_destroy (&self);
    return self;
}

void
in_place_destroy (in_place_t **self_p)
{
    in_place_t *self = *self_p;
    if (!self)
        return;
    for (unsigned at = 0; at <= IN_PLACE_DRAFTS; at++)
        pages_clear (&self->draft_memory[at].draft.pages);
    for (unsigned at = 0; at < 2; at++) {
        buf_clear (&self->replies[at]);
        buf_clear (&self->results[at]);
    }
    buf_clear (&self->unsequenced_keys);
    mem_free (self->actors);
    mem_free (self->partitions);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Memory

//  Measures the growth. As for single commands, removals are allowed even if they need a little memory.
static bool
s_fits (const in_place_t *self, in_place_actor_t *actor)
{
    const op_context_t *call = actor->call;
    if (!actor->adds || !in_place_has_limits (call))
        return true;
    room_t after = in_place_usage (call->storage);
    actor->growth = (room_t) { .entries = after.entries - sooner (after.entries, actor->before.entries),
                               .bytes = after.bytes - sooner (after.bytes, actor->before.bytes) };
    return (actor->growth.entries <= actor->granted.entries && actor->growth.bytes <= actor->granted.bytes)
           || limits_admit_growth (call->storage, call->map, actor->growth.bytes, call->moment.now)
           || (self->has_taken_job && !self->job->is_pipeline
               && storage_fits_worker_reserve (call->storage, call->map, (room_t) { 0, 0 }, RESERVE_WHOLE));
}

static bool
s_make_room (in_place_t *self)
{
    for (uint32_t at = 0; at < self->joined_count; at++) {
        in_place_actor_t *actor = self->joined[at];
        const op_context_t *call = actor->call;
        room_verdict_t room = ROOM_READY;
        if (!actor->adds || !in_place_has_limits (call))
            continue;
        if (call->map)
            room = storage_make_room_of_map (call->storage, call->map, actor->growth, false,
                                             call->moment.now);
        if (room == ROOM_READY)
            room = storage_make_room_of_node (call->storage, actor->growth, false, call->moment.now);
        if (room == ROOM_LATER) { // A commit from a sandbox can wait
            actor->growth = (room_t) { 0, 0 };
            return in_place_give_up (self, IN_PLACE_DECLINED);
        }
        if (room != ROOM_READY) {
            call->storage->stats->nomem += !self->job->is_pipeline;
            actor->growth = (room_t) { 0, 0 };
            return in_place_refuse (self, ZGRID_NOMEM, room_verdict_text (room));
        }
        actor->granted = actor->growth;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Running

//  A retry needs the reply, so it has to fit into the log entry.
static void
s_reserve_reply (in_place_t *self, size_t size, buf_t *out)
{
    const op_context_t *call = self->call;
    uint64_t value_max = call->storage->config.value_max;
    size_t logged = call->open ? oplog_bytes (&self->home->log)->size - call->entry_at : 0;
    if (size > sooner (self->job->bytes_max, value_max) || logged + size > value_max + DRAFT_LOG_SLACK)
        in_place_give_up (self, IN_PLACE_DECLINED);
    else if (!out->failed && !buf_reserve (out, S_REPLY_HEAD + size)) {
        out->failed = false;
        in_place_refuse_no_memory (self);
    }
}

void
in_place_note_transaction (in_place_t *self)
{
    self->has_transaction = true;
}

//  Watches must not deliver the changes in several partitions one by one, unless the commands are
//  independent. A partition and a version in it make a unique name.
static uint64_t
s_name_transaction (const in_place_t *self)
{
    const in_place_partition_t *last = self->written;
    if (!self->has_transaction || !last || !last->next)
        return 0;
    while (last->next && last->part->sequence == last->sequence)
        last = last->next;
    return hash_mix (hash_mix (last->part->sequence) + last->part->id) | 1;
}

static void
s_end_write_sets (in_place_t *self, bool publishes)
{
    uint64_t transaction = s_name_transaction (self);
    for (uint32_t at = 0; at < self->joined_count; at++) {
        const in_place_actor_t *actor = self->joined[at];
        op_context_t *call = actor->call;
        call->storage->histories.transaction = transaction;
        write_set_close (call, publishes);
        call->storage->histories.transaction = 0;
        call->storage->sandbox.budget = NULL;
        if (publishes && actor->expired + actor->idled) {
            call->storage->stats->expired += actor->expired;
            call->storage->stats->idled += actor->idled;
            call->map->counts->expired += actor->expired + actor->idled;
        }
    }
    for (; self->written; self->written = self->written->next) {
        in_place_partition_t *before = self->written;
        if (!publishes)
            write_set_rewind (before->part, before->sequence, before->removed);
        if (!before->storage->cluster.waits)
            intents_publish (before->storage, before->part);
        before->part = NULL;
    }
}

//  Returns false if the attempt was rolled back only because it exceeded a memory limit.
static bool
s_attempt (in_place_t *self, buf_t *out, value_t *answer_p)
{
    self->work = self->job->work;
    self->bytes = self->saw = self->last_key_hash = 0;
    buf_trim (&self->unsequenced_keys, S_KEEP);
    buf_reset (&self->unsequenced_keys);
    self->operations = self->changes = self->awaited_count = 0;
    self->has_taken_job = false;
    self->has_transaction = !self->job->is_pipeline;
    for (uint32_t at = 0; at < self->joined_count; at++)
        in_place_begin_write_set (self, self->joined[at]);
    *answer_p = self->job->body (self->job->arg);
    in_place_close_drafts (self);
    self->call->partition = self->home;
    if (in_place_is_running (self))
        s_reserve_reply (self, answer_p->bytes.size, out);
    bool fits = true;
    for (uint32_t at = 0; at < self->joined_count && in_place_is_running (self); at++) {
        fits = s_fits (self, self->joined[at]) && fits;
        if (self->joined[at]->call->storage->write_set->notices.failed)
            in_place_refuse_no_memory (self);
    }
    if (LEFT_OUT (run_whole) && self->outcome == IN_PLACE_IS_LONG && self->call->open) {
        call_close (self->call);
        s_end_write_sets (self, true);
        return true;
    }
    s_end_write_sets (self, fits && in_place_is_running (self));
    return fits || !in_place_is_running (self);
}

//  Actors are given back in reverse order, because each restores the thread's earlier state.
static void
s_release (in_place_t *self)
{
    const request_batch_t *batch = self->call->batch;
    while (self->joined_count) {
        in_place_actor_t *actor = self->joined[--self->joined_count];
        if (actor->call != self->call)
            batch->lender->give_back (batch->node_arg, (uint32_t) (actor - self->actors));
        actor->call = NULL;
    }
    for (unsigned at = 0; at < 2; at++) {
        buf_trim (&self->replies[at], S_KEEP);
        buf_trim (&self->results[at], S_KEEP);
    }
}

static void
s_reply (const in_place_t *self, value_t answer)
{
    op_context_t *call = self->call;
    uint64_t sequence = self->home->sequence;
    bool is_done = self->outcome == IN_PLACE_DONE;
    call->place = (lookup_t) { .entry = NULL };
    call->group_version = is_done && sequence != call->before ? sequence : 0;
    call->saw = is_done ? sooner (self->saw, sequence) : 0;
    call->grouped = call->keeps_result = is_done;
    //  Evictions and expiries do not turn the request into a write.
    if (!is_done || (self->only_reads && !call->has_session))
        call->before = sequence;
    if (is_done)
        call_answer (call, ZGRID_OK, answer, call->group_version);
    else if (self->outcome == IN_PLACE_REFUSED && self->refusal == ZGRID_TRYAGAIN)
        gate_wait (call);
    else if (self->outcome == IN_PLACE_REFUSED)
        call_refuse_with (call, self->refusal, self->reason, self->error);
}

in_place_outcome_t
in_place_run (in_place_t *self, op_context_t *call, const in_place_job_t *job)
{
    const request_t *run = call->request;
    const options_t options = call->options;
    buf_t *out = call->out;
    value_t answer;
    if (options.given & OPT_fence || run->map.size >= WIRE_MAP_NAME_MAX
        || bytes_is (run->map, WIRE_INTENT_MAP))
        return IN_PLACE_DECLINED;
    self->job = job;
    self->call = call;
    self->home = call->partition;
    self->slot = job->one_slot ? slot_of_key (run->key) : 0;
    self->publication = options.given & OPT_publication ? options.publication : bytes_of (NULL, 0);
    self->only_reads = options.given & OPT_read;
    self->may_span = call->batch->lender && in_place_has_no_logs (call->storage);
    self->outcome = IN_PLACE_DONE;
    self->request.map = run->map;
    self->request.has_key = true;
    in_place_join (self, call);
    for (unsigned attempt = 1; !s_attempt (self, out, &answer); attempt++)
        if (!(attempt < S_ATTEMPTS ? s_make_room (self) : in_place_give_up (self, IN_PLACE_DECLINED)))
            break;
    call->request = run;
    call->options = options;
    call->out = out;
    s_reply (self, answer);
    s_release (self);
    return self->outcome;
}
