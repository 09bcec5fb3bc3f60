//  verifier: schedules passes and repairs, and raises the alarm; see verifier.h.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "verifier_impl.h"

#define S_REVIEW_MS 1000
#define S_REPAIR_MS 20

static void
s_measure_delay (verify_state_t *state, const partition_t *part, uint64_t now)
{
    if (state->watched_at && now > state->watched_at + state->delay)
        state->delay = now - state->watched_at;
    //  A silent primary may have entries that it has not sent, and may fail before it can report that delay.
    if ((part->role == ROLE_BACKUP || part->role == ROLE_LEARNER)
        && part->follower.heard_at < state->watched_at)
        return;
    if (part->role == ROLE_NONE || part->commit >= sooner (state->watched_seq, part->sequence)) {
        state->watched_seq = part->sequence;
        state->watched_at = now;
    }
}

//  A new primary does not know when the last pass was, so it starts one soon.
static void
s_follow_role (const storage_t *storage, verify_state_t *state, const partition_t *part, uint64_t now)
{
    uint64_t tenure = part->role == ROLE_PRIMARY ? part->tenure : 0;
    bool is_new = state->tenure != tenure || state->epoch != part->epoch;
    if (state->tenure != tenure) {
        state->tenure = tenure;
        state->due_at = now + verifier_recheck (storage);
        state->is_requested = false;
        state->last.started_at = state->repair_until = 0;
    }
    //  A member may have restarted. Unless it has needed a resync, nothing has compared its data.
    if (state->epoch != part->epoch)
        state->due_at = sooner (state->due_at, now + verifier_recheck (storage));
    //  Automatic repairs need independent votes, which only a pass can restore.
    if (is_new && verifier_lacks_votes (storage, part))
        state->due_at = now;
    state->epoch = part->epoch;
    if (part->role == ROLE_PRIMARY ? part->primary.others_count == 0 : part->role != ROLE_BACKUP)
        state->differs = false;
}

static void
s_review (storage_t *storage, uint64_t now)
{
    verifier_t *self = storage->replication->verifier;
    uint32_t count = 0, first = 0;
    self->is_repairing = false;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        partition_t *part = &storage->partitions[local];
        verify_state_t *state = &self->states[local];
        if (storage->cluster.alone)
            state->watched_at = state->watched_seq = 0;
        else
            s_measure_delay (state, part, now);
        verifier_follow_replicas (storage, part);
        s_follow_role (storage, state, part, now);
        if (state->repair_until && verifier_continue_repair (storage, part, now))
            self->is_repairing = true;
        if (state->differs && part->role == ROLE_PRIMARY && count++ == 0)
            first = part->id;
    }
    const alarm_t *alarm = &storage->alarms.list[FINDING_REPLICAS_DIFFER - ALARM_FIRST];
    if (count && (!alarm->stands || alarm->number != first))
        alarms_raise (&storage->alarms, FINDING_REPLICAS_DIFFER, first, 0, bytes_str (""), now);
    alarms_stand (&storage->alarms, FINDING_REPLICAS_DIFFER, count > 0);
    self->review_at = now + (self->is_repairing ? S_REPAIR_MS : S_REVIEW_MS);
    self->reviewed_version = storage->cluster.view->version;
}

bool
verifier_prepare (storage_t *storage, uint64_t now)
{
    const view_t *view = storage->cluster.view;
    verifier_t *self = storage->replication->verifier;
    if (!view)
        return false;
    if (!self) {
        self = mem_alloc_zero (1, sizeof *self + storage->local_partitions * sizeof (verify_state_t));
        if (!self)
            return false;
        self->created_at = now;
        storage->replication->verifier = self;
    }
    if (now >= self->review_at || view->version != self->reviewed_version)
        s_review (storage, now);
    return true;
}

//  Partitions take turns, and those that an operator is waiting for come first.
static partition_t *
s_next_partition (storage_t *storage, uint64_t now)
{
    const verifier_t *self = storage->replication->verifier;
    partition_t *due = NULL;
    for (uint32_t step = 0; step < storage->local_partitions; step++) {
        uint32_t local = (self->next_local + step) % storage->local_partitions;
        const verify_state_t *state = &self->states[local];
        partition_t *part = &storage->partitions[local];
        bool wanted = state->is_requested || (!due && now >= state->due_at);
        if (!wanted || state->repair_until || !verifier_can_compare (storage, part))
            continue;
        if (state->is_requested)
            return part;
        due = part;
    }
    return due;
}

static void
s_start_pass (storage_t *storage, uint64_t now)
{
    verifier_t *self = storage->replication->verifier;
    partition_t *part = s_next_partition (storage, now);
    self->start_at = now + sooner (S_REVIEW_MS, verifier_interval (storage));
    if (!part || (self->pass.part && !verifier_state (storage, part)->is_requested))
        return;
    self->next_local = (uint32_t) (part - storage->partitions) + 1;
    verifier_begin_pass (storage, part, now);
}

uint64_t
verifier_tick (storage_t *storage, uint64_t now)
{
    if ((storage->cluster.alone && !storage->replication->verifier) || !verifier_prepare (storage, now))
        return UINT64_MAX;
    verifier_t *self = storage->replication->verifier;
    if (now >= self->start_at && !self->pass.is_requested)
        s_start_pass (storage, now);
    if (self->pass.part)
        verifier_continue_pass (storage, now);
    uint64_t next = self->is_repairing ? S_REPAIR_MS : UINT64_MAX;
    return self->pass.part ? sooner (next, self->pass.due_at - now) : next;
}

bool
verifier_receive (storage_t *storage, node_id_t from, const peer_message_t *message, uint64_t now)
{
    partition_t *part = replica_find (storage, message->row.partition);
    if (!part)
        return false;
    if (message->row.epoch != part->epoch || !verifier_prepare (storage, now))
        return true;
    if (message->type == PEER_DIGEST)
        return verifier_on_digest (storage, part, from, &message->digest, now);
    if (part->role != ROLE_BACKUP || from != part->primary_id)
        return true;
    if (message->type == PEER_VERDICT)
        return verifier_on_verdict (storage, part, &message->verdict, now);
    return verifier_on_request (storage, part, &message->digest_please, now);
}

void
verifier_close (storage_t *storage)
{
    verifier_t *self = storage->replication->verifier;
    if (!self)
        return;
    verifier_end_pass (self, 0);
    for (uint32_t local = 0; local < storage->local_partitions; local++)
        buf_clear (&self->states[local].report);
    mem_free (self);
    storage->replication->verifier = NULL;
}
