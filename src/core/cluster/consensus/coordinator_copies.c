//  coordinator_copies: repairs missing copies, removes surplus ones and balances them; limits the copies that
//  each member sends or receives at the same time.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "cluster/cluster_impl.h"
#include "cluster/placement/plan.h"

#define S_BLOCKED_ENOUGH 8
#define S_BYTE_MOVES 8      // Moves for balancing bytes that one draft begins, because each takes a search
#define S_RETURNED_MOVES 32 // Copies that a returned member brings up to date at the same time
static constexpr uint64_t S_SMALL_BYTES = 1 << 20;

//  Copies and handovers in progress, while a draft is made.
typedef struct {
    draft_t *draft;
    placement_t *placement;           // The target
    loads_t *loads;                   // NULL: no sizes are known
    uint32_t *feeds, *learns, *hands; // By index in the view's members: how many of each are in progress
    uint32_t copies;                  // Wanted
    uint32_t returning;               // Members that may soon be back with their copies
    bool hopes;                       // A member is missing, and may still return with its replicas in memory
    bool has_stopping;                // A member is stopping, and is expected back
    bool missing;                     // Some are missing: no moves for balance
    bool undecided;                   // The way of balancing may be about to change
    bool waits;                       // More is to do than the limits allow now
} moving_t;

//  ------------------------------------------------------------------------------------------------
//  Failed learners

//  The wait doubles each time, up to `forget` (replication 9: NOMEM is not tried again for 60 s). A first
//  failure on a member where others failed waits as long as those.
void
coordinator_block (cluster_t *self, uint32_t partition, node_id_t node)
{
    blocked_t *place = &self->coord.blocked[0];
    uint64_t pause = self->config.timing.lease;
    for (unsigned index = 0; index < CLUSTER_BLOCKED_MAX; index++) {
        blocked_t *blocked = &self->coord.blocked[index];
        if (blocked->node == node && blocked->partition == partition) {
            place = blocked;
            break;
        }
        uint64_t others = self->now < blocked->until ? blocked->pause / 2 : blocked->pause;
        if (blocked->node == node && others > pause)
            pause = others;
        if (blocked->until < place->until)
            place = blocked;
    }
    if (place->node != node || place->partition != partition)
        *place = (blocked_t) { .partition = partition, .node = node, .pause = pause };
    place->pause *= 2;
    if (place->pause > self->config.timing.forget)
        place->pause = self->config.timing.forget;
    place->until = self->now + place->pause;
}

void
coordinator_unblock (cluster_t *self, node_id_t node)
{
    for (unsigned index = 0; index < CLUSTER_BLOCKED_MAX; index++)
        if (self->coord.blocked[index].node == node)
            self->coord.blocked[index] = (blocked_t) { .node = 0 };
}

//  True if so many learners have failed there that others would, too.
static bool
s_accepts_nothing (const cluster_t *self, node_id_t node)
{
    unsigned count = 0;
    for (unsigned index = 0; index < CLUSTER_BLOCKED_MAX; index++)
        count += self->coord.blocked[index].node == node && self->now < self->coord.blocked[index].until;
    return count >= S_BLOCKED_ENOUGH;
}

//  ------------------------------------------------------------------------------------------------
//  Requested handovers

void
coordinator_plea (cluster_t *self, uint32_t partition, node_id_t node)
{
    const part_t *part = &self->known->view->parts[partition];
    if (part->primary == self->id)
        self->port.hand_over (self->port.arg, partition, part->epoch, node);
    else
        cluster_send (
            self, part->primary,
            PEER_MESSAGE (HANDOVER_PLEASE, .partition = partition, .epoch = part->epoch, .node = node));
}

//  Whether that handover was requested and is still possible.
static bool
s_pleaded (const cluster_t *self, const plea_t *plea)
{
    return plea->at && self->known->view->parts[plea->partition].epoch == plea->epoch
           && self->now - plea->at < 2 * cluster_heartbeat (self);
}

bool
coordinator_request_handover (cluster_t *self, uint32_t partition, node_id_t node)
{
    plea_t *place = NULL;
    for (unsigned index = 0; index < CLUSTER_PLEAS_MAX; index++) {
        plea_t *plea = &self->coord.pleas[index];
        if (!s_pleaded (self, plea))
            place = plea;
        else if (plea->partition == partition)
            return false;
    }
    if (!place)
        return false;
    uint64_t epoch = self->known->view->parts[partition].epoch;
    *place = (plea_t) { .partition = partition, .epoch = epoch, .node = node, .at = self->now };
    coordinator_plea (self, partition, node);
    return true;
}

bool
coordinator_has_handovers (const cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_PLEAS_MAX; index++)
        if (s_pleaded (self, &self->coord.pleas[index]))
            return true;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  What is in progress

static uint32_t
s_moves_max (const moving_t *moving)
{
    uint32_t most = moving->draft->cluster->config.moves_max;
    return most ? most : 1;
}

//  The counter of a member; a dummy for unknown ones.
static uint32_t *
s_counter (const moving_t *moving, uint32_t *counters, node_id_t id)
{
    const view_t *view = moving->draft->view;
    const member_t *member = view_member (view, id);
    return &counters[member ? (size_t) (member - view->members) : view->members_count];
}

static void
s_count_moves (moving_t *moving)
{
    const view_t *view = moving->draft->view;
    //  A migration from a member that is down may never end, so it must not keep its learner from others.
    for (uint32_t index = 0; index < view->partitions; index++)
        if (view->parts[index].learner && !member_is (view, view->parts[index].primary, MEMBER_SUSPECT)) {
            ++*s_counter (moving, moving->feeds, view->parts[index].primary);
            ++*s_counter (moving, moving->learns, view->parts[index].learner);
        }
    const cluster_t *self = moving->draft->cluster;
    for (unsigned index = 0; index < CLUSTER_PLEAS_MAX; index++)
        if (s_pleaded (self, &self->coord.pleas[index]))
            ++*s_counter (moving, moving->hands, view->parts[self->coord.pleas[index].partition].primary);
}

//  A member where a learner failed gets no other copy for balance for a while, either; and where many failed,
//  missing copies are made elsewhere.
static bool
s_barred (const void *arg, uint32_t partition, node_id_t node)
{
    const cluster_t *self = arg;
    for (unsigned index = 0; index < CLUSTER_BLOCKED_MAX; index++) {
        const blocked_t *blocked = &self->coord.blocked[index];
        if (blocked->node == node && (partition == UINT32_MAX || blocked->partition == partition)
            && self->now < blocked->until)
            return true;
    }
    return partition != UINT32_MAX && s_accepts_nothing (self, node);
}

static bool
s_any_barred (const cluster_t *self)
{
    for (unsigned index = 0; index < CLUSTER_BLOCKED_MAX; index++)
        if (self->coord.blocked[index].node && self->now < self->coord.blocked[index].until)
            return true;
    return false;
}

//  The target after the requested handovers: otherwise further ones would be requested for the same purpose.
static placement_t *
s_placement (draft_t *draft)
{
    cluster_t *self = draft->cluster;
    part_t *parts = draft->view->parts;
    node_id_t primaries[CLUSTER_PLEAS_MAX];
    for (unsigned index = 0; index < CLUSTER_PLEAS_MAX; index++) {
        const plea_t *plea = &self->coord.pleas[index];
        if (!s_pleaded (self, plea))
            continue;
        primaries[index] = parts[plea->partition].primary;
        if (part_has (&parts[plea->partition], plea->node))
            parts[plea->partition].primary = plea->node;
    }
    placement_t *placement = placement_new (draft->view, s_barred, self);
    //  Undo in reverse order. A partition can have two requests, because a longer lease revives expired ones.
    for (unsigned index = CLUSTER_PLEAS_MAX; index-- > 0;)
        if (s_pleaded (self, &self->coord.pleas[index]))
            parts[self->coord.pleas[index].partition].primary = primaries[index];
    return placement;
}

//  ------------------------------------------------------------------------------------------------
//  Steps

static bool
s_has_just_returned (const cluster_t *self, const member_t *member)
{
    const peer_t *peer = peer_find (self, member->id);
    return peer && peer->coord.returned_at && self->now - peer->coord.returned_at < self->config.timing.forget
           && member_takes_replicas (member) && member->weight > 0;
}

//  Returns the member that has lost its replica of the partition, if it has just restarted or been heard
//  again. It probably still has the data (durability 21). Otherwise returns 0.
static node_id_t
s_returned (const moving_t *moving, uint32_t partition)
{
    const cluster_t *self = moving->draft->cluster;
    node_id_t node = self->coord.former[partition];
    const member_t *member = node ? view_member (moving->draft->view, node) : NULL;
    return member && s_has_just_returned (self, member) && !s_barred (self, partition, node) ? node : 0;
}

//  A learner discards what it has, so a standby learns only if no other member can.
static node_id_t
s_instead_of_standby (const moving_t *moving, uint32_t partition)
{
    const view_t *view = moving->draft->view;
    node_id_t other = placement_anyone (view, partition, &moving->draft->loads);
    return other && !s_barred (moving->draft->cluster, partition, other) ? other
                                                                         : view->parts[partition].standby;
}

//  Such a member may still acknowledge the log. Its replicas are replaced first, and removed afterwards.
static bool
s_is_quarantined (const view_t *view, node_id_t id)
{
    const member_t *member = view_member (view, id);
    return member && member->quarantined;
}

//  Copies of a partition on members that stay.
static uint32_t
s_lasting (const view_t *view, const part_t *part)
{
    uint32_t count = 0;
    for (unsigned index = 0; index < part->reps_count; index++)
        count += !member_gives_up_replicas (view_member (view, part->reps[index]))
                 && !s_is_quarantined (view, part->reps[index]);
    return count;
}

//  Such a partition rejects writes, or is about to, so its rebuild waits for nothing.
static bool
s_is_below_floor (const view_t *view, const part_t *part)
{
    return view->floor && s_lasting (view, part) < view->floor && !LEFT_OUT (floor_rebuild);
}

//  Returns the member on which to rebuild a missing replica, or 0. Evictions cannot be undone, so a
//  rebuild that needs them first waits for the missing member. It also waits for a member that is stopping,
//  unless the primary is one, because that primary cannot stop before the rebuild has ended.
static node_id_t
s_fit (const moving_t *moving, uint32_t partition, node_id_t planned)
{
    const cluster_t *self = moving->draft->cluster;
    node_id_t node = coordinator_fit (moving->loads, partition, planned, s_barred, self);
    const view_t *view = moving->draft->view;
    const member_t *member = view_member (view, node);
    const member_t *primary = view_member (view, view->parts[partition].primary);
    bool may_wait = (moving->hopes || (moving->has_stopping && !primary->stopping))
                    && !s_is_below_floor (view, &view->parts[partition]);
    if (!member || !may_wait || !loads_would_evict (moving->loads, partition, member))
        return node;
    member = loads_roomiest (moving->loads, partition, 0, s_barred, self);
    if (member && !loads_would_evict (moving->loads, partition, member))
        return member->id;
    moving->draft->cluster->coord.deferred_rebuilds[REBUILD_WAIT_EVICTION]++;
    return 0;
}

static bool
s_is_small_and_urgent (const moving_t *moving, uint32_t partition)
{
    const view_t *view = moving->draft->view;
    return moving->loads && moving->loads->sizes[partition].bytes <= S_SMALL_BYTES
           && s_is_below_floor (view, &view->parts[partition]);
}

//  Adds the planned learner of a partition if source and target are below their limits. These are higher for
//  a returned replica, and for a small partition that rejects writes. Little is sent for those, and most of
//  their time is spent waiting for views.
static void
s_learn (moving_t *moving, uint32_t partition, bool is_missing)
{
    draft_t *draft = moving->draft;
    part_t *part = &draft->view->parts[partition];
    node_id_t node = placement_learner (moving->placement, partition),
              returned = s_returned (moving, partition);
    uint32_t most = s_moves_max (moving);
    if (!node && !returned)
        return;
    if (returned || s_is_small_and_urgent (moving, partition))
        most = most > S_RETURNED_MOVES ? most : S_RETURNED_MOVES;
    if (returned)
        node = returned;
    else if (node == part->standby)
        node = s_instead_of_standby (moving, partition);
    if (!returned && is_missing && moving->loads)
        node = s_fit (moving, partition, node);
    uint32_t *feeds = s_counter (moving, moving->feeds, part->primary),
             *learns = s_counter (moving, moving->learns, node);
    if (!node || *feeds >= most || *learns >= most || s_barred (draft->cluster, partition, node)
        || s_accepts_nothing (draft->cluster, node) || !part_raise (draft, partition)) {
        moving->waits = true;
        return;
    }
    part->learner = node;
    ++*feeds;
    ++*learns;
    if (moving->loads)
        loads_add (moving->loads, partition, view_member (draft->view, node));
}

//  True if a returned member's replica has been rebuilt elsewhere, and may move back. Balancing would give
//  that member other partitions, which it would have to fetch in full.
static bool
s_may_move_back (const moving_t *moving, uint32_t partition)
{
    const view_t *view = moving->draft->view;
    return !view->moves_paused && !view->parts[partition].pinned && s_returned (moving, partition);
}

//  The replica that took its place has joined last.
static void
s_move_back (moving_t *moving, uint32_t partition)
{
    part_t *part = &moving->draft->view->parts[partition];
    s_learn (moving, partition, false);
    if (part->learner)
        part->replaced = part->reps[part->reps_count - 1];
}

//  Requests the planned handover of a partition, once until it is done or has failed.
static void
s_hand_over (moving_t *moving, uint32_t partition)
{
    cluster_t *self = moving->draft->cluster;
    const part_t *part = &moving->draft->view->parts[partition];
    node_id_t node = placement_primary (moving->placement, partition);
    if (!node || part->epoch != moving->draft->base->parts[partition].epoch)
        return;
    moving->waits = true;
    uint32_t *hands = s_counter (moving, moving->hands, part->primary);
    if (*hands < s_moves_max (moving))
        *hands += coordinator_request_handover (self, partition, node);
}

//  The next step to balance a partition, if it can be taken now.
static void
s_even (moving_t *moving, uint32_t partition)
{
    if (moving->draft->view->moves_paused)
        return;
    s_hand_over (moving, partition);
    if (!placement_primary (moving->placement, partition) && !moving->undecided)
        s_learn (moving, partition, false);
}

//  Returns true if a further move is due.
static bool
s_even_bytes (moving_t *moving)
{
    draft_t *draft = moving->draft;
    byte_move_t move;
    if (!draft->view->by_bytes || draft->view->moves_paused || moving->missing || !moving->loads
        || !moving->loads->complete)
        return false;
    loads_count (moving->loads, NULL);
    for (unsigned begun = 0; byte_balance_next (moving->loads, s_barred, draft->cluster, &move); begun++) {
        uint32_t *feeds = s_counter (moving, moving->feeds, draft->view->parts[move.partition].primary),
                 *learns = s_counter (moving, moving->learns, move.to->id);
        if (begun == S_BYTE_MOVES || *feeds >= s_moves_max (moving) || *learns >= s_moves_max (moving)
            || !coordinator_begin_move (draft, &move))
            return true;
        ++*feeds;
        ++*learns;
        loads_remove (moving->loads, move.partition, move.from);
        loads_add (moving->loads, move.partition, move.to);
    }
    return false;
}

static bool
s_suspected (const view_t *view, const part_t *part)
{
    for (unsigned index = 0; index < part->reps_count; index++)
        if (member_is (view, part->reps[index], MEMBER_SUSPECT)
            && !s_is_quarantined (view, part->reps[index]))
            return true;
    return false;
}

//  Removes a surplus copy: only while the primary answers and no copy is in doubt (replication 9). If it is
//  the primary's own, the role is handed over first.
static void
s_drop_surplus (moving_t *moving, uint32_t partition)
{
    draft_t *draft = moving->draft;
    part_t *part = &draft->view->parts[partition];
    moving->waits = true;
    if (!coordinator_is_responsive (draft->cluster, part->primary) || s_suspected (draft->view, part))
        return;
    node_id_t node = placement_surplus (moving->placement, partition);
    if (!node)
        s_hand_over (moving, partition);
    else if (part_raise (draft, partition)) {
        part_remove (part, node);
        if (s_is_quarantined (draft->view, node))
            draft->cluster->coord.former[partition] = node;
    }
}

//  True if the partition's missing replicas are left to members that are expected back. One that has
//  returned already does not have to wait for the others.
static bool
s_awaits_return (const moving_t *moving, uint32_t partition, uint32_t lasting)
{
    const view_t *view = moving->draft->view;
    const part_t *part = &view->parts[partition];
    if (s_is_below_floor (view, part))
        return false;
    uint32_t returning = moving->returning;
    for (unsigned index = 0; returning && index < part->reps_count; index++) {
        const member_t *member = view_member (view, part->reps[index]);
        returning -= member && member->stopping && coordinator_awaits (moving->draft->cluster, member);
    }
    //  A stopping member with the only replica waits for a learner. Two of them must not wait for each other.
    bool holds_up_stop = part->reps_count == 1 && view_member (view, part->primary)->stopping;
    for (const member_t *other = view->members; holds_up_stop && other < view->members + view->members_count;
         other++)
        returning -= returning && other->id != part->primary && other->stopping
                     && other->status != MEMBER_SUSPECT && coordinator_awaits (moving->draft->cluster, other);
    return lasting + returning >= moving->copies && !s_returned (moving, partition);
}

//  A learner would keep a stopping primary from handing over its role.
static bool
s_is_being_handed_over (const view_t *view, const part_t *part)
{
    if (!view_member (view, part->primary)->stopping)
        return false;
    for (unsigned index = 0; index < part->reps_count; index++) {
        const member_t *member = view_member (view, part->reps[index]);
        if (member->status == MEMBER_UP && !member->stopping)
            return true;
    }
    return false;
}

//  The next step of one partition towards its target.
static void
s_heal (moving_t *moving, uint32_t partition)
{
    draft_t *draft = moving->draft;
    part_t *part = &draft->view->parts[partition];
    node_id_t returned = s_returned (moving, partition);
    //  The returned member will be in sync much sooner than one that fetches everything.
    if (part->learner && returned && part->learner != returned && !part->replaced
        && part_raise (draft, partition))
        part->learner = 0;
    if (part->learner || s_is_being_handed_over (draft->view, part)) {
        moving->waits = true;
        return;
    }
    if (member_gives_up_replicas (view_member (draft->view, part->primary)))
        s_hand_over (moving, partition);
    uint32_t lasting = s_lasting (draft->view, part);
    if (lasting && lasting < moving->copies && s_awaits_return (moving, partition, lasting)) {
        moving->waits = true;
        draft->cluster->coord.deferred_rebuilds[REBUILD_WAIT_DISK]++;
    } else if (lasting < moving->copies)
        s_learn (moving, partition, true);
    else if (part->reps_count > moving->copies)
        s_drop_surplus (moving, partition);
    else if (s_may_move_back (moving, partition))
        s_move_back (moving, partition);
    else if (!moving->missing)
        s_even (moving, partition);
}

//  Takes a step for the partitions that are below the floor, or for the others.
static void
s_step_some (moving_t *moving, uint32_t first, bool are_below_floor)
{
    draft_t *draft = moving->draft;
    coordinator_t *coord = &draft->cluster->coord;
    const view_t *view = draft->view;
    for (uint32_t step = 0; step < view->partitions; step++) {
        uint32_t partition = (first + step) % view->partitions;
        if (s_is_below_floor (view, &view->parts[partition]) != are_below_floor)
            continue;
        if (view->parts[partition].epoch != draft->base->parts[partition].epoch
            || member_is (view, view->parts[partition].primary, MEMBER_SUSPECT) || coord->lost[partition])
            moving->waits = true;
        else
            s_heal (moving, partition);
    }
}

static void
s_step_all (moving_t *moving)
{
    //  If the limits are reached, the next call starts with another partition
    uint32_t first = moving->draft->cluster->coord.cursor++ % moving->draft->view->partitions;
    if (moving->draft->view->floor)
        s_step_some (moving, first, true);
    s_step_some (moving, first, false);
}

//  ------------------------------------------------------------------------------------------------
//  Whether there is anything to do

//  Remembers whose replica a partition has lost, as opposed to one that was moved. Another coordinator does
//  not know it, and treats the member like any other.
static void
s_note_former (draft_t *draft, uint32_t partition, bool missing)
{
    const part_t *before = &draft->base->parts[partition], *part = &draft->view->parts[partition];
    node_id_t *former = &draft->cluster->coord.former[partition];
    for (unsigned index = 0; before->epoch != part->epoch && index < before->reps_count; index++)
        if (missing && !part_has (part, before->reps[index]))
            *former = before->reps[index];
    const member_t *member = *former ? view_member (draft->view, *former) : NULL;
    if (!member || part_has (part, *former)
        || !(missing || member->status == MEMBER_SUSPECT || s_has_just_returned (draft->cluster, member)))
        *former = 0;
}

//  Drops learners that are not UP; they start again elsewhere. True if copies are missing or surplus.
static bool
s_look (moving_t *moving)
{
    draft_t *draft = moving->draft;
    const view_t *view = draft->view;
    bool needs = false;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        part_t *part = &draft->view->parts[partition];
        const member_t *learner = part->learner ? view_member (view, part->learner) : NULL;
        if (part->learner && !(learner && member_takes_replicas (learner)) && part_raise (draft, partition))
            part->learner = 0;
        if (part->replaced && part->reps_count + (part->learner ? 1U : 0U) <= moving->copies) {
            part->replaced = 0; // The move has failed, or the replica is needed after all
            draft->changed = true;
        }
        bool missing = s_lasting (view, part) < moving->copies;
        s_note_former (draft, partition, missing);
        missing = missing || s_may_move_back (moving, partition);
        moving->missing |= missing;
        needs |= missing || part->learner || part->reps_count != moving->copies;
    }
    for (uint32_t index = 0; index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        moving->missing |= member_pauses_balancing (member);
        moving->returning += coordinator_awaits (draft->cluster, member);
        if (coordinator_hopes_for (draft->cluster, member))
            *(member_is_missing (member) ? &moving->hopes : &moving->has_stopping) = true;
    }
    return needs;
}

//  The way of balancing depends on where counting would put the replicas, so that target is computed first.
static placement_t *
s_choose_placement (moving_t *moving)
{
    draft_t *draft = moving->draft;
    view_t *view = draft->view;
    if (!moving->loads || !moving->loads->complete || moving->missing)
        return s_placement (draft);
    uint8_t by_bytes = view->by_bytes;
    view->by_bytes = 0;
    placement_t *by_count = s_placement (draft);
    view->by_bytes = by_bytes;
    moving->undecided = by_count && !coordinator_choose_balance (draft, moving->loads, by_count);
    if (!view->by_bytes)
        return by_count;
    placement_destroy (&by_count);
    return s_placement (draft);
}

void
coordinator_copies (draft_t *draft)
{
    coordinator_t *coord = &draft->cluster->coord;
    const view_t *view = draft->view;
    moving_t moving = { .draft = draft, .copies = view_copies (view) };
    memset (coord->deferred_rebuilds, 0, sizeof coord->deferred_rebuilds);
    bool needs = s_look (&moving);
    if (!needs && !draft->changed && coord->even_version == draft->base->version)
        return;
    size_t counters = view->members_count + 1;
    moving.feeds = mem_alloc_zero (counters, 3 * sizeof *moving.feeds);
    moving.loads = cluster_sizes_loads (draft->cluster, view);
    moving.placement = moving.feeds ? s_choose_placement (&moving) : NULL;
    if (moving.placement) {
        moving.learns = moving.feeds + counters;
        moving.hands = moving.learns + counters;
        s_count_moves (&moving);
        s_step_all (&moving);
        bool move_waits = s_even_bytes (&moving);
        draft->changed |= move_waits != coord->move_waits; // The view's total of moves depends on it
        coord->move_waits = move_waits;
        moving.waits |= move_waits || moving.undecided;
    }
    //  A member that is barred for now gets its share when the bar has ended
    if (!moving.placement || needs || moving.waits || s_any_barred (draft->cluster))
        coord->restless = true;
    else if (!draft->changed)
        coord->even_version = draft->base->version;
    placement_destroy (&moving.placement);
    loads_destroy (&moving.loads);
    mem_free (moving.feeds);
}

//  ------------------------------------------------------------------------------------------------
//  How much there is to do

//  UINT32_MAX without memory.
static uint32_t
s_left (const view_t *view)
{
    plan_t *plan = plan_new (view);
    uint32_t left = plan ? plan->count : UINT32_MAX;
    plan_destroy (&plan);
    return left;
}

static uint32_t
s_learners (const view_t *view)
{
    uint32_t count = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        count += view->parts[partition].learner != 0;
    return count;
}

//  The number done (total less remaining) never shrinks: if new work appears, the total grows by as much.
void
coordinator_total (draft_t *draft)
{
    view_t *view = draft->view;
    coordinator_t *coord = &draft->cluster->coord;
    uint32_t total = draft->base->moves_total, left = s_left (view), before = coord->moves_left;
    if (total && coord->moves_left_version != draft->base->version)
        before = s_left (draft->base);
    coord->moves_left = left;
    coord->moves_left_version = draft->base->version + 1;
    if (left == UINT32_MAX)
        return;
    if (total == 0)
        total = left || coord->move_waits ? left + coord->move_waits + s_learners (view) : 0;
    else {
        if (before != UINT32_MAX && left > before)
            total += left - before;
        if (left == 0 && !coord->move_waits && view_health (view).moving == 0)
            total = 0;
    }
    view->moves_total = total;
}
