//  clock: the cluster's time, which is the median of the voters' wall clocks, so that one wrong clock does no
//  harm (replication 10). Voters send their own clocks with each HB_ACK. All clocks are kept as offsets from
//  this member's boot clock.
//
//  A change of voters could give a wrong clock the say. A member whose clock is wrong at that moment
//  therefore distrusts it, and votes with the cluster's time, which keeps running on its boot clock.
//  SPDX-License-Identifier: MPL-2.0
#include "base/timer_heap.h"
#include "cluster/cluster_impl.h"

#define S_FRESH_MS 5000    // How long the reading with the least delay is kept
#define S_STALE_MS 15000   // Older readings are ignored
#define S_TOLERANCE_MS 300 // Smaller differences may come from the network
#define S_AGREE_MS 1000    // Clocks that differ by no more than this agree
#define S_TIE_MS 10000     // How long a starting member waits for a missing voter to break a tie
#define S_DRIFT_SHARE 1000 // A boot clock is off by less than this fraction of the time that has passed

static uint64_t
s_distance (int64_t one, int64_t other)
{
    return one > other ? (uint64_t) one - (uint64_t) other : (uint64_t) other - (uint64_t) one;
}

static bool
s_is_within (int64_t one, int64_t other, uint64_t limit)
{
    return s_distance (one, other) <= limit;
}

uint64_t
clock_wall (const cluster_t *self)
{
    return self->clock.has_own ? self->now + (uint64_t) self->clock.own : 0;
}

//  Decides again whether to distrust the own clock if `view` has other voters than the last one. A clock that
//  has lost only against a single voter's is not distrusted among three, where it may well be right.
static void
s_note_voters (cluster_t *self, const view_t *view)
{
    cluster_clock_t *clock = &self->clock;
    if (view->cfg == clock->cfg)
        return;
    uint64_t error = clock->has_agreed ? s_distance (clock->own, clock->agreed) : 0;
    bool is_known = view->voters_count == 1 || clock->is_confirmed;
    clock->cfg = view->cfg;
    clock->distrusted_error = error > S_AGREE_MS && is_known && !LEFT_OUT (clock_distrust) ? error : 0;
    clock->distrusted_at = self->now;
}

//  A voter learns of a change when it accepts it, which may be long before it is committed.
static const view_t *
s_newest_view (const cluster_t *self)
{
    const view_t *known = self->known ? self->known->view : NULL;
    const view_t *accepted = self->reg.accepted ? self->reg.accepted->view : NULL;
    bool is_voter = accepted && node_is_among (accepted->voters, accepted->voters_count, self->id);
    return !known || (is_voter && accepted->cfg > known->cfg) ? accepted : known;
}

static int64_t
s_own_vote (const cluster_clock_t *clock)
{
    return clock->distrusted_error ? clock->agreed : clock->own;
}

void
clock_add_vote (cluster_t *self, hb_ack_msg_t *ack)
{
    s_note_voters (self, s_newest_view (self));
    ack->wall_clock = self->clock.has_own ? self->now + (uint64_t) s_own_vote (&self->clock) : 0;
    ack->has_distrust = self->clock.distrusted_error != 0;
    ack->distrusts = ack->has_distrust;
}

static bool
s_has_reading (const cluster_t *self, const peer_t *peer, uint64_t max_age)
{
    return peer && peer->wall_at && self->now - peer->wall_at < max_age;
}

//  Messages are delayed but never early, so the largest reading is the most accurate.
void
clock_note (cluster_t *self, peer_t *peer, const hb_ack_msg_t *ack)
{
    //  A voter that has no wall clock sends 0, and counts as agreeing.
    bool has_clock = ack->wall_clock && ack->wall_clock < INT64_MAX / 2;
    int64_t offset = has_clock ? (int64_t) (ack->wall_clock - self->now) : self->clock.own;
    //  Replies that have queued up while this process was paused would all set the time back. One that renews
    //  no lease does not say which heartbeat it answers, so only a member that still needs the time uses it.
    bool is_late = ack->sent_at && self->now - ack->sent_at > S_AGREE_MS;
    bool needs_prompt = self->clock.state == CLUSTER_TIME_KNOWN || self->now < self->clock.backlog_until;
    if (needs_prompt && (is_late || !ack->sent_at))
        return;
    bool is_same_vote = peer->wall_cfg == ack->cfg && peer->distrusts_clock == (ack->distrusts != 0);
    bool has_better = is_same_vote && s_has_reading (self, peer, is_late ? UINT64_MAX : S_FRESH_MS)
                      && offset < peer->wall_offset;
    if (!self->clock.has_own || has_better)
        return;
    peer->wall_offset = offset;
    peer->wall_at = self->now ? self->now : 1;
    peer->wall_cfg = ack->cfg;
    peer->distrusts_clock = ack->distrusts != 0;
}

//  A vote counts only for the voters that its sender knew, because that decides whether it trusts its clock.
//  A restarted member makes an exception for its first time, since the view on its disk may be of any age.
static bool
s_has_vote (const cluster_t *self, const peer_t *peer)
{
    return s_has_reading (self, peer, S_STALE_MS)
           && (peer->wall_cfg == self->known->view->cfg || (self->returns && !self->clock.has_agreed));
}

static void
s_insert (int64_t *offsets, size_t count, int64_t offset)
{
    for (; count > 0 && offsets[count - 1] > offset; count--)
        offsets[count] = offsets[count - 1];
    offsets[count] = offset;
}

//  Finds the range in which the median lies, whatever the clocks of the missing voters show. Returns false
//  if no majority has answered.
static bool
s_bound_median (const cluster_t *self, int64_t *low, int64_t *high)
{
    int64_t offsets[VIEW_VOTERS_MAX] = { 0 };
    size_t count = 0, all = self->known->view->voters_count;
    for (size_t at = 0; at < all; at++) {
        node_id_t voter = self->known->view->voters[at];
        const peer_t *peer = peer_find (self, voter);
        if (voter == self->id)
            s_insert (offsets, count++, s_own_vote (&self->clock));
        else if (s_has_vote (self, peer))
            s_insert (offsets, count++, peer->wall_offset);
    }
    if (2 * count <= all)
        return false;
    *high = offsets[(all - 1) / 2];
    *low = offsets[(all - 1) / 2 - (all - count)];
    return true;
}

//  The view on a member's disk may date from when the cluster had one voter, whose clock the present voters
//  would outvote. A view that lists this start is current.
static bool
s_may_lack_voters (const cluster_t *self)
{
    const view_t *view = self->known->view;
    const member_t *member = view_member (view, self->id);
    return self->returns && view->voters_count == 1 && member
           && member_starts (member) < member_starts (&self->config.self);
}

//  Chooses the time of a member that has none yet. Returns false while it waits for more voters.
static bool
s_choose_first (cluster_t *self, int64_t low, int64_t high)
{
    cluster_clock_t *clock = &self->clock;
    const cluster_load_time_t *load = &self->config.load_time;
    if (s_may_lack_voters (self) && !LEFT_OUT (clock_voters))
        return false;
    if (!clock->quorum_at)
        clock->quorum_at = self->now;
    if (load->reloads) // It has made this choice before it reloaded
        clock->agreed = load->offset;
    else if (HOLDS (clock_tie,
                    s_is_within (low, high, S_AGREE_MS) || self->now - clock->quorum_at >= S_TIE_MS))
        //  The earlier time expires nothing early, but it cannot be right if it precedes the last write.
        clock->agreed = self->now + (uint64_t) low >= load->last_write ? low : high;
    else
        return false;
    return true;
}

//  Compares the cluster's time with the time by which the data directory was loaded.
static cluster_time_state_t
s_check_load (cluster_t *self)
{
    cluster_clock_t *clock = &self->clock;
    const cluster_load_time_t *load = &self->config.load_time;
    if (!load->last_write || load->reloads >= CLUSTER_RELOADS_MAX
        || HOLDS (clock_reload, s_is_within (load->offset, clock->agreed, S_AGREE_MS)))
        return CLUSTER_TIME_KNOWN;
    //  The first replies may only have been slow, and reloading is expensive.
    if (!clock->differs_at)
        clock->differs_at = self->now;
    return self->now - clock->differs_at > 2 * cluster_heartbeat (self) ? CLUSTER_TIME_RELOAD
                                                                        : CLUSTER_TIME_UNKNOWN;
}

//  A member is silent while it reloads, but may have the only intact replicas (replication 14).
static void
s_announce_reload (cluster_t *self)
{
    const view_t *view = self->known->view;
    if (self->now < self->clock.announce_at)
        return;
    self->clock.announce_at = self->now + cluster_heartbeat (self);
    for (size_t at = 0; at < view->voters_count; at++)
        if (view->voters[at] != self->id)
            cluster_send (self, view->voters[at], PEER_MESSAGE (RELOADING, .has_more = false));
}

//  The cluster's time may have drifted while it ran on boot clocks, so a clock that has been corrected does
//  not have to match it closely.
static bool
s_is_corrected (const cluster_t *self)
{
    const cluster_clock_t *clock = &self->clock;
    uint64_t drift = sooner ((self->now - clock->distrusted_at) / S_DRIFT_SHARE, clock->distrusted_error / 2);
    return s_is_within (clock->own, clock->agreed, drift > S_AGREE_MS ? drift : S_AGREE_MS);
}

//  True if none of three or more voters has a clock that shows the cluster's time. That time is then the one
//  that is wrong, and the voters would otherwise keep each other at it forever.
static bool
s_has_no_support (const cluster_t *self)
{
    const view_t *view = self->known->view;
    for (size_t at = 0; at < view->voters_count; at++) {
        const peer_t *peer = peer_find (self, view->voters[at]);
        if (view->voters[at] != self->id
            && (!s_has_vote (self, peer)
                || (!peer->distrusts_clock
                    && s_is_within (peer->wall_offset, self->clock.agreed, S_AGREE_MS))))
            return false;
    }
    return view->voters_count >= 3;
}

//  Returns false while the own vote is meant for other voters than those of the committed view.
static bool
s_review_own_vote (cluster_t *self)
{
    const view_t *view = s_newest_view (self);
    if (!self->known)
        return false;
    s_note_voters (self, view);
    if (self->clock.distrusted_error && (s_is_corrected (self) || s_has_no_support (self)))
        self->clock.distrusted_error = 0;
    return view == self->known->view || !self->clock.has_agreed;
}

void
cluster_clock (cluster_t *self, uint64_t now, uint64_t wall)
{
    cluster_clock_t *clock = &self->clock;
    int64_t low, high;
    clock->own = (int64_t) (wall - now);
    clock->has_own = true;
    if (!s_review_own_vote (self) || !s_bound_median (self, &low, &high)
        || (!clock->has_agreed && !s_choose_first (self, low, high)))
        return;
    //  The time moves only as far as a majority proves it wrong, so losing a voter does not change it.
    clock->has_agreed = true;
    if (clock->agreed < low || LEFT_OUT (clock_holdover))
        clock->agreed = low;
    else if (clock->agreed > high)
        clock->agreed = high;
    if (s_is_within (low, high, S_AGREE_MS))
        clock->is_confirmed = self->known->view->voters_count >= 3;
    if (clock->state == CLUSTER_TIME_UNKNOWN)
        clock->state = s_check_load (self);
    if (clock->state != CLUSTER_TIME_KNOWN)
        s_announce_reload (self);
}

cluster_time_state_t
cluster_time_state (const cluster_t *self)
{
    return self->clock.has_own ? self->clock.state : CLUSTER_TIME_KNOWN;
}

int64_t
cluster_skew (const cluster_t *self)
{
    const cluster_clock_t *clock = &self->clock;
    return !clock->has_agreed || s_is_within (clock->own, clock->agreed, S_TOLERANCE_MS)
               ? 0
               : clock->own - clock->agreed;
}
