//  slow_members: finds a member that answers, but so slowly that it holds up the others, and quarantines it
//  until it is fast again (ADR 44).
//
//  Each member reports long waits to the voters: for its own disk, for its backups (commit_waits.c) and for
//  the CPU. A member is believed about itself. Waits for its acknowledgements need two witnesses,
//  because a single one may be the slow end of the link.
//
//  Work that stands still is the extreme case, and follows the same rules (ADR 85). Those reports come from
//  commit_waits.c and from the beacon's watchdog.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "recovery.h"

#define S_LIFETIME_MS (6 * WAIT_REPORT_MS)
#define S_CONTRAST 4   // A member stands out if it is more than this many times slower than the others
#define S_CPU_WEIGHT 4 // A request needs a member's CPU several times, so waits for it count more
#define S_HINTED 5     // A health check gives a hint from this fraction of slow_wait on
#define S_REPORTED 100 // Waits for the CPU are reported from this fraction of slow_wait on
#define S_HOLD_MS 20000
#define S_HOLD_MAX_MS 600000

static bool
s_applies (const cluster_t *self)
{
    return self->config.slow_wait && self->known;
}

//  cluster.slow_wait does not apply to stalls, because nobody wants to wait forever.
static bool
s_accepts (const cluster_t *self, link_kind_t cause)
{
    return cause == LINK_STUCK ? self->known != NULL : s_applies (self);
}

//  ------------------------------------------------------------------------------------------------
//  Reports

static wait_summary_t
s_read (const cluster_t *self, const wait_report_t *report)
{
    return self->now - report->at <= S_LIFETIME_MS ? report->summary : (wait_summary_t) { 0 };
}

//  Of the reports about a member's acknowledgements, the worst two from different members are kept.
static wait_report_t *
s_choose_slot (const cluster_t *self, peer_t *peer, link_kind_t cause, node_id_t from)
{
    slowness_t *slowness = &peer->slowness;
    wait_report_t *acks = cause == LINK_STUCK ? slowness->stalls : slowness->acks;
    if (cause == LINK_STUCK && from == peer->id)
        return &slowness->stall;
    if (cause < LINK_SLOW_ACKS)
        return cause == LINK_SLOW_DISK ? &slowness->disk : &slowness->cpu;
    if (acks[0].from == from || acks[1].from == from)
        return &acks[acks[1].from == from];
    return &acks[s_read (self, &acks[1]).peak < s_read (self, &acks[0]).peak];
}

//  Several storage actors report about the same member, so a report gives way to a milder one only when
//  it has not been repeated.
static void
s_store (cluster_t *self, node_id_t from, node_id_t node, link_kind_t cause, wait_summary_t summary)
{
    peer_t *peer = peer_find (self, node);
    if (!peer)
        return;
    wait_report_t *slot = s_choose_slot (self, peer, cause, from);
    bool milder = summary.usual != slot->summary.usual ? summary.usual < slot->summary.usual
                                                       : summary.peak < slot->summary.peak;
    if (milder && self->now - slot->at <= S_LIFETIME_MS / 2)
        return;
    *slot = (wait_report_t) { .from = from, .at = self->now, .summary = summary };
    if (consensus_coordinates (self) && (uint64_t) summary.usual * S_CPU_WEIGHT > self->config.slow_wait)
        coordinator_wake (self);
}

static void
s_send (cluster_t *self, node_id_t to, node_id_t node, link_kind_t cause, wait_summary_t summary)
{
    cluster_send (
        self, to,
        PEER_MESSAGE (WAITS, .node = node, .cause = cause, .usual = summary.usual, .peak = summary.peak));
}

//  All voters get the report, so that a new coordinator can act at once.
void
slow_members_report (cluster_t *self, node_id_t node, link_kind_t cause, wait_summary_t summary)
{
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    if (!s_accepts (self, cause))
        return;
    s_store (self, self->id, node, cause, summary);
    for (size_t index = view_voters (self->known->view, voters); index-- > 0;)
        s_send (self, voters[index], node, cause, summary);
}

static void
s_repeat (cluster_t *self, node_id_t to, node_id_t node, link_kind_t cause, const wait_report_t *report)
{
    if (report->from == self->id && s_read (self, report).peak)
        s_send (self, to, node, cause, report->summary);
}

void
slow_members_repeat (cluster_t *self, node_id_t to)
{
    for (uint32_t index = 0; index < self->peers_count; index++) {
        const peer_t *peer = &self->peers[index];
        s_repeat (self, to, peer->id, LINK_SLOW_DISK, &peer->slowness.disk);
        s_repeat (self, to, peer->id, LINK_SLOW_CPU, &peer->slowness.cpu);
        s_repeat (self, to, peer->id, LINK_SLOW_ACKS, &peer->slowness.acks[0]);
        s_repeat (self, to, peer->id, LINK_SLOW_ACKS, &peer->slowness.acks[1]);
        s_repeat (self, to, peer->id, LINK_STUCK, &peer->slowness.stall);
        s_repeat (self, to, peer->id, LINK_STUCK, &peer->slowness.stalls[0]);
        s_repeat (self, to, peer->id, LINK_STUCK, &peer->slowness.stalls[1]);
    }
}

bool
slow_members_on_waits (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const waits_msg_t *waits = &message->waits;
    if (waits->cause < LINK_SLOW_DISK || waits->cause > LINK_STUCK || waits->peak > UINT16_MAX
        || waits->usual > waits->peak || (waits->cause < LINK_SLOW_ACKS && waits->node != from))
        return false;
    if (s_accepts (self, (link_kind_t) waits->cause) && peer_find (self, from))
        s_store (self, from, waits->node, (link_kind_t) waits->cause,
                 (wait_summary_t) { (uint16_t) waits->usual, (uint16_t) waits->peak });
    return true;
}

//  The beacon has little to do however busy its member is, so it is late only if it gets no CPU time, or
//  while it waits for a vote to reach the disk.
void
slow_members_note_time (cluster_t *self)
{
    cpu_waits_t *cpu = &self->cpu_waits;
    uint64_t unblocked_at = cpu->blocked_at ? cpu->blocked_at + self->config.timing.lease / 4 : 0;
    uint64_t due_at = cpu->due_at > unblocked_at ? cpu->due_at : unblocked_at;
    if (cpu->due_at && self->now > due_at && s_applies (self)) {
        wait_window_note (&cpu->window, self->now - due_at, self->now);
        cpu->due_at = 0;
    }
}

void
slow_members_tick (cluster_t *self)
{
    cpu_waits_t *cpu = &self->cpu_waits;
    if (self->now < cpu->report_at)
        return;
    cpu->report_at = self->now + WAIT_REPORT_MS;
    wait_summary_t summary = wait_window_summarize (&cpu->window, self->now);
    if (summary.peak > self->config.slow_wait / S_REPORTED)
        slow_members_report (self, self->id, LINK_SLOW_CPU, summary);
}

//  ------------------------------------------------------------------------------------------------
//  The verdict

typedef struct {
    link_kind_t cause; // LINK_NONE if the member is not slow
    uint64_t wait;
} s_delay_t;

//  For how long a member's work has stood still, according to itself or to two others.
static uint64_t
s_stall (const cluster_t *self, const peer_t *peer)
{
    const slowness_t *slowness = &peer->slowness;
    uint64_t one = s_read (self, &slowness->stalls[0]).usual, two = s_read (self, &slowness->stalls[1]).usual;
    uint64_t own = s_read (self, &slowness->stall).usual, witnessed = one < two ? one : two;
    return own > witnessed ? own : witnessed;
}

static s_delay_t
s_find_delay (const cluster_t *self, const peer_t *peer, uint64_t limit)
{
    const slowness_t *slowness = &peer->slowness;
    uint64_t cpu = s_read (self, &slowness->cpu).usual, disk = s_read (self, &slowness->disk).usual;
    uint64_t one = s_read (self, &slowness->acks[0]).usual, two = s_read (self, &slowness->acks[1]).usual;
    uint64_t acks = one < two ? one : two;
    if (s_stall (self, peer) && !LEFT_OUT (stall_quarantine))
        return (s_delay_t) { LINK_STUCK, s_stall (self, peer) };
    if (disk > limit && disk > S_CONTRAST * cpu)
        return (s_delay_t) { LINK_SLOW_DISK, disk };
    if (cpu * S_CPU_WEIGHT > limit)
        return (s_delay_t) { LINK_SLOW_CPU, cpu };
    return (s_delay_t) { acks > limit ? LINK_SLOW_ACKS : LINK_NONE, acks };
}

//  The longest repeated wait for a member's disk or acknowledgements, leaving out what one member reports.
static uint64_t
s_commit_peak (const cluster_t *self, const peer_t *peer, node_id_t ignored)
{
    uint64_t peak = s_read (self, &peer->slowness.disk).peak;
    for (unsigned at = 0; at < 2; at++) {
        const wait_report_t *report = &peer->slowness.acks[at];
        if (report->from != ignored && s_read (self, report).peak > peak)
            peak = report->summary.peak;
    }
    return peak;
}

//  The member is judged by its usual wait and the others by their peaks, so that nobody stands out when all
//  become slow within a few seconds. Overload also makes several members late, so only slow disks, which each
//  member measures for itself, and stalls may affect more than one. A stall keeps growing, so in the end it
//  stands out from any member that is merely slow.
static bool
s_stands_out (const cluster_t *self, const view_t *view, node_id_t id, s_delay_t delay)
{
    uint32_t members = 0, similar = 0;
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        const peer_t *peer = peer_find (self, member->id);
        members += !member->witness;
        if (!peer || member->witness || member->id == id)
            continue;
        uint64_t cpu = s_read (self, &peer->slowness.cpu).peak;
        uint64_t commits = delay.cause == LINK_SLOW_CPU ? 0 : s_commit_peak (self, peer, id);
        similar += s_stall (self, peer) || (member_is_slow (member) && delay.cause != LINK_STUCK)
                   || (cpu > commits ? cpu : commits) * S_CONTRAST >= delay.wait;
    }
    return similar == 0
           || ((delay.cause == LINK_SLOW_DISK || delay.cause == LINK_STUCK) && 2 * (similar + 1) < members);
}

//  True if writes are rejected without this member, even one that has no replicas yet. Slow writes are better
//  than none.
static bool
s_is_needed (const view_t *view, node_id_t id)
{
    uint32_t others = 0;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        others += member->id != id && !member->witness && member->status == MEMBER_UP;
    return others < view_largest_min_sync (view);
}

typedef struct {
    const view_t *view;
    node_id_t without;
} s_voters_t;

static bool
s_is_other_voter (const void *arg, node_id_t id)
{
    const s_voters_t *voters = arg;
    const member_t *member = view_member (voters->view, id);
    return id != voters->without && member && (member->status != MEMBER_SUSPECT || member->quarantined);
}

//  Why a slow member must keep its replicas; NULL if nothing speaks against its quarantine.
static const char *
s_find_obstacle (const draft_t *draft, node_id_t id, s_delay_t delay)
{
    const view_t *view = draft->view;
    uint32_t fewest = VIEW_REPS_MAX;
    if (!s_stands_out (draft->cluster, view, id, delay))
        return "other members are slow too";
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        uint32_t others = 0;
        if (!part_has (part, id) && !(part->electable && part->standby == id))
            continue;
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            others += part->reps[rep] != id && !member_is (view, part->reps[rep], MEMBER_SUSPECT)
                      && !recovery_is_unusable (draft, partition, part->reps[rep]);
        fewest = others < fewest ? others : fewest;
    }
    if (fewest == 0)
        return "it has the last in-sync replica of a partition";
    if (fewest < view_largest_min_sync (view) || s_is_needed (view, id))
        return "fewer replicas than min_sync would remain";
    if (view->voters_count == 1 && view->voters[0] == id)
        return "it is the only voter";
    //  Each step of the failover would wait for the same disk, and its partitions would be down meanwhile.
    if (delay.cause == LINK_SLOW_DISK && !view_quorum (view, s_is_other_voter, &(s_voters_t) { view, id }))
        return "a quorum needs its vote";
    return NULL;
}

//  Some members are slow only under load, and look healthy while they are quarantined. Each relapse therefore
//  doubles the time for which a member stays out. It is no relapse if the member was called back early
//  because the cluster needed it, or a single fault could soon keep it out for the maximum.
static void
s_hold (const cluster_t *self, slowness_t *slowness)
{
    bool is_recent = slowness->held_until && self->now < slowness->held_until + S_HOLD_MAX_MS;
    bool is_same_fault = slowness->was_called_back || self->now < slowness->held_until;
    uint64_t hold = !is_recent ? S_HOLD_MS : is_same_fault ? slowness->hold : 2 * slowness->hold;
    slowness->was_called_back = false;
    slowness->hold = hold < S_HOLD_MAX_MS ? hold : S_HOLD_MAX_MS;
    slowness->held_until = self->now + slowness->hold;
}

void
slow_members_decide (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    for (uint32_t index = 0; index < draft->view->members_count; index++) {
        member_t *member = &draft->view->members[index];
        peer_t *peer = peer_find (self, member->id);
        //  A slow member may be SUSPECT already, and still acknowledge enough to stay in the in-sync sets.
        if (!peer || member->witness || member->quarantined == LINK_STUCK
            || (member->status == MEMBER_SUSPECT
                && self->now - peer->liveness.heard_at > self->config.timing.detection))
            continue;
        s_delay_t delay = s_find_delay (self, peer, self->config.slow_wait);
        if (!member->quarantined
            && (self->now < peer->slowness.held_until
                || (delay.cause != LINK_NONE && s_is_needed (draft->view, member->id))))
            peer->slowness.was_called_back = true;
        //  A stuck thread explains the failed links or long waits for which the member may be out already.
        if (delay.cause == LINK_NONE || (member->quarantined && delay.cause != LINK_STUCK)
            || s_find_obstacle (draft, member->id, delay))
            continue;
        if (member->id == self->id) {
            self->coord.resigns = true;
            continue;
        }
        s_hold (self, &peer->slowness);
        member->status = MEMBER_SUSPECT;
        member->quarantined = (uint8_t) delay.cause;
        draft->changed = true;
    }
}

//  A commit waits for up to two syncs, and a test of the disk for one, so the bar for returning is higher.
bool
slow_members_holds (const cluster_t *self, node_id_t id)
{
    const peer_t *peer = peer_find (self, id);
    uint64_t limit = self->config.slow_wait;
    if (!peer || s_is_needed (self->known->view, id))
        return false;
    if (s_stall (self, peer))
        return true;
    return self->now < peer->slowness.held_until || s_commit_peak (self, peer, 0) * 4 > limit
           || (uint64_t) s_read (self, &peer->slowness.cpu).peak * S_CPU_WEIGHT * 2 > limit;
}

//  ------------------------------------------------------------------------------------------------
//  Health checks

bool
cluster_find_slowness (cluster_t *self, view_t *view, const member_t *member, finding_t *finding, char *text,
                       size_t room)
{
    const peer_t *peer = peer_find (self, member->id);
    uint64_t limit = self->config.slow_wait;
    if (!peer || member->witness || member->quarantined)
        return false;
    s_delay_t delay = s_find_delay (self, peer, limit);
    bool slow = delay.cause != LINK_NONE;
    if (!slow)
        delay = s_find_delay (self, peer, limit / S_HINTED);
    if (delay.cause == LINK_NONE || (delay.wait <= limit && !s_stands_out (self, view, member->id, delay)))
        return false;
    const draft_t draft = { .cluster = self, .base = view, .view = view };
    const char *obstacle = slow ? s_find_obstacle (&draft, member->id, delay) : NULL;
    snprintf (text, room, "%s%s%s", delay.cause == LINK_STUCK ? "" : health_slow_part (delay.cause),
              obstacle ? "; it keeps its replicas because " : "", obstacle ? obstacle : "");
    *finding = (finding_t) { .kind = delay.cause == LINK_STUCK ? FINDING_STALLED
                                     : slow                    ? FINDING_SLOW
                                                               : FINDING_SLOWER,
                             .node = member->id,
                             .number = delay.wait,
                             .map = text };
    return true;
}
