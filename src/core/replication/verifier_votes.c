//  verifier_votes: decides which replicas count as independent evidence; see verifier.h. A new replica copies
//  whatever its primary has in memory, so it is only a second instance of that primary's vote until a pass
//  has found all replicas equal. Every member follows this from the views, so it survives a handover.
//  SPDX-License-Identifier: MPL-2.0
#include "verifier_impl.h"

static const verify_origin_t *
s_find_origin (const verify_state_t *state, node_id_t id)
{
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        if (state->origins[at].id == id)
            return &state->origins[at];
    return NULL;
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
    node_id_t source = s_may_have_data (storage, part) ? state->last_primary : 0;
    for (unsigned at = 0; at < row->reps_count; at++) {
        const verify_origin_t *known = s_find_origin (state, row->reps[at]);
        origins[at] = known ? *known : (verify_origin_t) { row->reps[at], source };
    }
    memcpy (state->origins, origins, sizeof origins);
    state->last_primary = row->primary;
}

void
verifier_confirm_replicas (verify_state_t *state)
{
    for (unsigned at = 0; at < VIEW_REPS_MAX; at++)
        state->origins[at].source = 0;
}

//  A copy that contradicts its source shows that the source has changed since, so it does count.
static bool
s_has_vote (const storage_t *storage, const partition_t *part, unsigned number, unsigned group)
{
    const verify_origin_t *origin = s_find_origin (verifier_state (storage, part),
                                                   verifier_replica (storage, part, number));
    if (!origin || !origin->source || LEFT_OUT (verify_copies))
        return true;
    for (unsigned other = 0; other <= part->primary.others_count; other++)
        if (verifier_replica (storage, part, other) == origin->source)
            return !(group >> other & 1);
    return false;
}

bool
verifier_is_majority (const storage_t *storage, const partition_t *part, unsigned group)
{
    unsigned votes = 0, dissenters = 0;
    for (unsigned number = 0; number <= part->primary.others_count; number++)
        if (group >> number & 1)
            votes += s_has_vote (storage, part, number, group);
        else
            dissenters++;
    return dissenters == 0 || votes > dissenters;
}
