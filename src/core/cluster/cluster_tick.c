//  cluster_tick: advances the time of a member and runs its timers.
//  SPDX-License-Identifier: MPL-2.0
#include "base/timer_heap.h"
#include "cluster/membership/agreed_settings.h"
#include "cluster_impl.h"
#include "cluster/consensus/diverged_members.h"
#include "cluster/consensus/member_fit.h"
#include "cluster/consensus/planned_stop.h"
#include "cluster/membership/recovery.h"

static uint64_t
s_shift_time (uint64_t at, uint64_t gap, uint64_t now)
{
    return now - at < gap ? now : at + gap;
}

//  After this process was suspended, other members only seem silent, because their messages were not read.
//  Shift their timestamps by the pause (Lifeguard: Dadgar, Phillips and Currey, 2017).
static void
s_forgive_pause (cluster_t *self)
{
    uint64_t gap = self->now - self->ticked_at;
    if (!self->ticked || gap <= 3 * cluster_heartbeat (self))
        return;
    for (uint32_t index = 0; index < self->peers_count; index++) {
        peer_t *peer = &self->peers[index];
        peer->liveness.heard_at = s_shift_time (peer->liveness.heard_at, gap, self->now);
        peer->liveness.heard = false;
        peer->voter.accepted_at = s_shift_time (peer->voter.accepted_at, gap, self->now);
    }
    self->reg.heard_at = s_shift_time (self->reg.heard_at, gap, self->now);
    self->unleased_at = self->now;
    self->clock.backlog_until = self->now + cluster_heartbeat (self);
    self->ticked_at = self->now;
}

void
cluster_set_now (cluster_t *self, uint64_t now)
{
    if (now > self->now)
        self->now = now;
    slow_members_note_time (self);
    s_forgive_pause (self);
}

//  Returns true if no other member can take over this member's partitions.
static bool
s_has_no_successor (const cluster_t *self)
{
    const view_t *view = self->known->view;
    const member_t *own = heartbeat_self (self);
    if (view->members_count == 1)
        return true;
    for (uint32_t index = 0; index < view->members_count; index++)
        if (!view->members[index].witness && view->members[index].status != MEMBER_LEAVING)
            return false;
    return own && own->status == MEMBER_LEAVING;
}

uint64_t
cluster_tick (cluster_t *self, uint64_t now)
{
    cluster_set_now (self, now);
    self->ticked = true;
    self->ticked_at = self->now;
    if (self->leaving
        && (self->state < CLUSTER_MEMBER || (self->state == CLUSTER_MEMBER && s_has_no_successor (self))))
        cluster_end (self, CLUSTER_LEFT, "");
    if (self->state <= CLUSTER_JOINING)
        bootstrap_tick (self);
    if (self->state == CLUSTER_MEMBER)
        bootstrap_call (self);
    if (self->state > CLUSTER_MEMBER)
        return CLUSTER_NEVER;
    if (!self->listed)
        recovery_check_listed (self);
    consensus_tick (self);
    coordinator_tick (self);
    if (self->now >= self->heartbeat_at) {
        //  A single member expects no heartbeats, so it rarely needs to wake up
        bool only = self->leased_until == LEASE_FOREVER;
        self->heartbeat_at = self->now + (only ? self->config.timing.lease : cluster_heartbeat (self));
        recovery_save_vote (self);
        about_tick (self); // First, because replies from unverified members do not count (admission.h)
        if (!self->listed)
            bootstrap_return (self);
        consensus_heartbeat (self);
        slow_members_tick (self);
        heartbeat_tick (self);
        second_opinion_tick (self);
        bootstrap_query_members (self);
        cluster_sizes_tick (self);
        agreed_settings_tick (self);
        member_fit_tick (self);
        admin_tick (self);
        diverged_members_tick (self);
        planned_stop_announce (self);
        planned_stop_watch_catch_up (self);
    }
    if (self->state == CLUSTER_MEMBER && self->now >= self->swim_at)
        self->swim_at = swim_tick (self->swim, self->now);
    uint64_t next = sooner (self->heartbeat_at, consensus_next (self));
    next = sooner (next, survey_tick (self));
    next = sooner (next, coordinator_next (self));
    next = sooner (next, bootstrap_next (self));
    if (self->state == CLUSTER_MEMBER)
        next = sooner (next, self->swim_at);
    self->cpu_waits.due_at = next > self->now ? next : self->now + 1;
    return self->state > CLUSTER_MEMBER ? CLUSTER_NEVER : self->cpu_waits.due_at;
}

void
cluster_leave (cluster_t *self, uint64_t now)
{
    cluster_set_now (self, now);
    self->leaving = true;
    if (self->state < CLUSTER_MEMBER)
        cluster_end (self, CLUSTER_LEFT, "");
}

void
cluster_stop (cluster_t *self, uint64_t now)
{
    cluster_set_now (self, now);
    self->stopping = true;
    planned_stop_announce (self);
}
