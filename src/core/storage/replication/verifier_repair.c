//  verifier_repair: acts on the outcome of a pass; see verifier.h. A repair only takes the wrong replicas out
//  of the in-sync set. The coordinator then replaces them like any other missing replica.
//  SPDX-License-Identifier: MPL-2.0
#include "monitoring/statistics/stats.h"
#include "verifier_impl.h"

#define S_UNKNOWN 0         // The vote that all replicas of unknown origin share
#define S_PATIENCE_MS 60000 // After this time, the evidence for a repair is too old

//  ------------------------------------------------------------------------------------------------
//  Votes. A new replica copies whatever its primary has in memory, so the two share one vote until a pass has
//  found all replicas equal. Every member follows this from the views. One that has restarted or missed an
//  epoch cannot tell which replicas are copies, so it assumes that they all are.

static node_id_t
s_vote_of (const verify_state_t *state, node_id_t id, node_id_t otherwise)
{
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        if (state->origins[at].id == id)
            return state->origins[at].vote;
    return otherwise;
}

//  A member without a replica cannot tell, so it assumes that there is data.
static bool
s_may_have_data (const storage_t *storage, const partition_t *part)
{
    const store_tally_t *tally = &storage->tallies[part - storage->partitions];
    return !replica_is_in_sync (part) || tally->entries || tally->hidden || part->locks.names.count;
}

void
verifier_follow_replicas (const storage_t *storage, const partition_t *part)
{
    verify_state_t *state = verifier_state (storage, part);
    const part_t *row = &storage->cluster.view->parts[part->id];
    verify_origin_t origins[VIEW_REPS_MAX] = { { 0, 0 } };
    bool has_gap = row->epoch > state->origins_epoch + 1;
    bool copies_data = state->origins_epoch && s_may_have_data (storage, part);
    node_id_t source = s_vote_of (state, state->last_primary, S_UNKNOWN);
    for (unsigned at = 0; at < row->reps_count; at++) {
        node_id_t id = row->reps[at], vote = s_vote_of (state, id, copies_data ? source : id);
        origins[at] = (verify_origin_t) { id, has_gap ? S_UNKNOWN : vote };
    }
    memcpy (state->origins, origins, sizeof origins);
    state->origins_epoch = row->epoch;
    state->last_primary = row->primary;
}

void
verifier_confirm_replicas (verify_state_t *state)
{
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        state->origins[at].vote = state->origins[at].id;
}

static unsigned
s_count_votes (const storage_t *storage, const partition_t *part, unsigned group)
{
    node_id_t votes[VIEW_REPS_MAX];
    unsigned count = 0;
    for (unsigned number = 0; number <= part->primary.others_count; number++) {
        node_id_t id = verifier_replica (storage, part, number);
        node_id_t vote = s_vote_of (verifier_state (storage, part), id, S_UNKNOWN);
        if (group >> number & 1 && HOLDS (verify_copies, !node_is_among (votes, count, vote)))
            votes[count++] = vote;
    }
    return count;
}

bool
verifier_lacks_votes (const storage_t *storage, const partition_t *part)
{
    unsigned replicas = part->primary.others_count + 1u;
    return sooner (replicas, storage->cluster.view->copies) > 2
           && s_count_votes (storage, part, ~0u) < replicas;
}

bool
verifier_is_majority (const storage_t *storage, const partition_t *part, unsigned group)
{
    unsigned dissenters = part->primary.others_count + 1u - (unsigned) __builtin_popcount (group);
    return s_count_votes (storage, part, group) > dissenters;
}

//  ------------------------------------------------------------------------------------------------
//  Repairs

void
verifier_conclude (storage_t *storage, const partition_t *part, verify_outcome_t outcome, uint64_t now)
{
    verify_state_t *state = verifier_state (storage, part);
    bool equal = outcome == OUTCOME_EQUAL;
    if (!equal || state->differs)
        storage->replication->verifier->review_at = now;
    state->differs = outcome == OUTCOME_DIFFERENT;
    state->due_at = now + (equal ? verifier_interval (storage) : verifier_recheck (storage));
    if (equal)
        verifier_confirm_replicas (state);
    if (outcome == OUTCOME_REPAIRED) {
        state->repaired_at = now;
        state->last.started_at = 0; // Only another pass can show that the repair has worked
        storage->stats->verify_repairs++;
        alarms_raise (&storage->alarms, FINDING_REPLICA_REPAIRED, part->id, 0, bytes_str (""), now);
    }
    for (unsigned at = 0; at < part->primary.others_count; at++)
        replica_post (storage, part, part->copies->others[at].id, part->copies->others[at].actor,
                      PEER_MESSAGE (VERDICT, .outcome = outcome,
                                    .report = equal ? bytes_str ("") : buf_bytes (&state->report)));
}

bool
verifier_has_doubts (const storage_t *storage, const partition_t *part, uint64_t now)
{
    const verify_state_t *state = storage->replication->verifier ? verifier_state (storage, part) : NULL;
    return state && (state->differs || (state->repaired_at && now - state->repaired_at < 2 * S_PATIENCE_MS));
}

void
verifier_begin_repair (storage_t *storage, const partition_t *part, unsigned trusted, uint64_t now)
{
    verify_state_t *state = verifier_state (storage, part);
    if (LEFT_OUT (verify_primary))
        trusted = 1;
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        state->trusted[at] = trusted >> at & 1 ? verifier_replica (storage, part, at) : 0;
    state->repair_until = now + S_PATIENCE_MS;
    verifier_conclude (storage, part, OUTCOME_REPAIRED, now);
}

static bool
s_is_trusted (const verify_state_t *state, node_id_t id)
{
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        if (state->trusted[at] == id)
            return true;
    return false;
}

//  The wrong backups go first, so that any successor of a wrong primary is right. A replica that has joined
//  in the meantime may be a copy of that primary, so it goes too.
bool
verifier_continue_repair (storage_t *storage, partition_t *part, uint64_t now)
{
    verify_state_t *state = verifier_state (storage, part);
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        if (!part_has (&storage->cluster.view->parts[part->id], state->trusted[at]))
            state->trusted[at] = 0;
    bool is_right = s_is_trusted (state, storage->cluster.self), has_source = is_right;
    node_id_t wrong = 0;
    for (unsigned at = 0; at < part->primary.others_count; at++) {
        const copy_t *copy = &part->copies->others[at];
        if (!s_is_trusted (state, copy->id))
            wrong = copy->id;
        else if (copy->up && copy_is_streaming (copy))
            has_source = true;
    }
    if ((is_right && !wrong) || now >= state->repair_until) {
        state->repair_until = 0;
        return false;
    }
    if (!has_source || !replica_serves (storage, part))
        return true;
    if (wrong)
        replica_request (storage, part, PEER_DROP_REPLICA, wrong, now);
    else if (part->primary.move.state != MOVE_JOINT)
        replica_yield (storage, part, now);
    return true;
}
