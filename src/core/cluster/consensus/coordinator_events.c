//  coordinator_events: what a commit has changed, as events and counters.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "cluster/cluster_impl.h"

static void
s_member (cluster_t *self, const member_t *before, const member_t *after)
{
    cluster_event_t event;
    if (before && before->status == after->status && before->generation == after->generation
        && (before->quarantined || !after->quarantined))
        return;
    if (!before)
        event = EVENT_MEMBER_ADDED;
    else if (after->status == MEMBER_SUSPECT) {
        event = after->quarantined ? EVENT_MEMBER_QUARANTINED : EVENT_MEMBER_SUSPECT;
        self->stats.suspects++;
    } else if (after->status == MEMBER_LEAVING)
        event = EVENT_MEMBER_LEAVING;
    else
        event = EVENT_MEMBER_BACK;
    cluster_event (self, event, UINT32_MAX, after->id, after->name);
}

static void
s_members (cluster_t *self, const view_t *before, const view_t *after)
{
    for (uint32_t index = 0; index < after->members_count; index++)
        s_member (self, view_member (before, after->members[index].id), &after->members[index]);
    for (uint32_t index = 0; index < before->members_count; index++)
        if (!view_member (after, before->members[index].id))
            cluster_event (self, EVENT_MEMBER_FORGOTTEN, UINT32_MAX, before->members[index].id,
                           before->members[index].name);
}

//  A new coordinator may have missed many views, in which all replicas can have moved. Only the record of a
//  loss then shows that data was discarded.
static bool
s_records_loss (const part_t *before, const part_t *after)
{
    for (const part_fork_t *fork = after->forks; fork < after->forks + FORKS_MAX; fork++)
        if (fork->epoch > before->epoch && fork->lost && !fork->merged && !fork->has_tail && fork->last == 0
            && !fork->tenure)
            return true;
    return false;
}

static void
s_primary (cluster_t *self, uint32_t partition, const part_t *before, const part_t *after,
           bool has_missed_views)
{
    //  A former replica with more data has claimed it, unless the fork records a recovery or another loss.
    const part_fork_t *fork = &after->forks[0];
    bool claimed = fork->epoch == after->epoch && !(fork->lost && !fork->has_tail);
    bool kept = claimed || (before->electable && before->standby == after->primary);
    for (unsigned index = 0; index < before->reps_count; index++)
        kept |= part_has (after, before->reps[index]);
    if (s_records_loss (before, after) || (!kept && !has_missed_views))
        cluster_event (self, EVENT_PARTITION_WIPED, partition, after->primary, NULL);
    else if (part_has (after, before->primary)) {
        self->stats.handovers++;
        cluster_event (self, EVENT_HANDOVER, partition, after->primary, NULL);
    } else {
        self->stats.failovers++;
        cluster_event (self, EVENT_FAILOVER, partition, after->primary, NULL);
    }
}

static void
s_part (cluster_t *self, const view_t *view, uint32_t partition, const view_t *former)
{
    const part_t *before = &former->parts[partition], *after = &view->parts[partition];
    if (before->primary != after->primary) {
        s_primary (self, partition, before, after, view->version > former->version + 1);
        return;
    }
    for (unsigned index = 0; index < after->reps_count; index++)
        if (!part_has (before, after->reps[index])) {
            self->stats.joins++;
            cluster_event (self, EVENT_JOINED, partition, after->reps[index], NULL);
        }
    for (unsigned index = 0; index < before->reps_count; index++)
        if (!part_has (after, before->reps[index])) {
            self->stats.removals++;
            bool is_surplus = view_live (view, after) >= view_copies (view);
            cluster_event (self, EVENT_REMOVED, partition, before->reps[index],
                           is_surplus ? "surplus" : NULL);
        }
    if (after->learner && after->learner != before->learner)
        cluster_event (self, EVENT_LEARNER, partition, after->learner, NULL);
}

//  Reports when the number of under-replicated partitions becomes 0, or is no longer 0.
static void
s_copies (cluster_t *self, const view_t *view)
{
    char text[32];
    uint32_t count = view_health (view).under_replicated;
    snprintf (text, sizeof text, "%" PRIu32, count);
    if (count && self->under_replicated == 0)
        cluster_event (self, EVENT_UNDER_REPLICATED, UINT32_MAX, 0, text);
    else if (count == 0 && self->under_replicated)
        cluster_event (self, EVENT_REPLICATED, UINT32_MAX, 0, NULL);
    self->under_replicated = count;
}

void
coordinator_events (cluster_t *self, const view_t *before, const view_t *after)
{
    char version[32];
    snprintf (version, sizeof version, "%" PRIu64, after->version);
    cluster_event (self, EVENT_VIEW, UINT32_MAX, 0, version);
    if (before->level != after->level) {
        snprintf (version, sizeof version, "%u", after->level);
        cluster_event (self, EVENT_LEVEL, UINT32_MAX, 0, version);
    }
    s_members (self, before, after);
    for (uint32_t index = 0; index < after->partitions; index++)
        if (before->parts[index].epoch != after->parts[index].epoch)
            s_part (self, after, index, before);
    if (before->cfg != after->cfg) {
        if (before->voters_new_count == 0)
            self->stats.voter_swaps++;
        cluster_event (self, EVENT_VOTERS, UINT32_MAX, 0, after->voters_new_count ? "begun" : "done");
    }
    s_copies (self, after);
}

uint32_t
cluster_deferred_rebuilds (const cluster_t *self, rebuild_wait_t why, char *names, size_t room,
                           uint64_t *left)
{
    uint32_t count = consensus_coordinates (self) ? self->coord.deferred_rebuilds[why] : 0;
    names[0] = 0;
    *left = 0;
    for (uint32_t at = 0; count && at < self->known->view->members_count; at++) {
        const member_t *member = &self->known->view->members[at];
        if (!(why == REBUILD_WAIT_DISK ? coordinator_awaits (self, member)
                                       : coordinator_hopes_for (self, member)))
            continue;
        uint64_t since = peer_find (self, member->id)->coord.suspect_at;
        uint64_t waited = since ? self->now - since : 0;
        if (waited + *left < self->config.return_wait)
            *left = self->config.return_wait - waited;
        size_t used = strlen (names);
        if (used + strlen (member->name) + 3 < room)
            snprintf (names + used, room - used, "%s%s", used ? ", " : "", member->name);
    }
    return *left ? count : 0;
}
