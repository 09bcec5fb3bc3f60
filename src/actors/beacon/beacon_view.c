//  beacon_view: sends views and events of the cluster to the actors of this node.
//  SPDX-License-Identifier: MPL-2.0
#include <stdatomic.h>

#include "beacon_impl.h"
#include "base/mem.h"

bool
beacon_send_inner (beacon_t *self, const beacon_inner_t *inner, const node_msg_t *message)
{
    if (inner->route_size == 0)
        return false;
    bytes_t route = bytes_of (inner->route, inner->route_size);
    return node_msg_send (self->inner, &route, message);
}

//  ------------------------------------------------------------------------------------------------
//  Events for clients, and the state of this node's migrations.

#define S_EVENTS_MAX 65536 // Limit for one turn; further events are lost, which clients see by their numbers
#define S_REFUSED_MS 1000

static void
s_add (beacon_t *self, const event_record_t *event)
{
    beacon_events_t *news = &self->news;
    buf_t json = BUF_INIT;
    news->number++;
    if (news->events.size > S_EVENTS_MAX || self->inners[self->actors].route_size == 0)
        return;
    event_encode (event, &json);
    size_t before = news->events.size;
    wire_add_array (&news->events, 3);
    wire_add_uint (&news->events, news->number);
    wire_add_uint (&news->events, self->view ? self->view->version : 0);
    wire_add_bytes (&news->events, buf_bytes (&json));
    if (json.failed || news->events.failed) {
        news->events.size = before;
        news->events.failed = false;
    }
    buf_clear (&json);
}

static const char *
s_name (const beacon_t *self, node_id_t node)
{
    const member_t *member = self->view && node ? view_member (self->view, node) : NULL;
    return member ? member->name : node == self->id ? self->name : NULL;
}

void
beacon_happened (beacon_t *self, cluster_event_t kind, uint32_t partition, node_id_t node, const char *text)
{
    event_record_t event = { .kind = kind,
                             .at = self->wall,
                             .node = self->name,
                             .partition = partition,
                             .id = node,
                             .member = s_name (self, node),
                             .text = text };
    if (kind == EVENT_REFUSED) {
        if (self->now < self->news.refused_at + S_REFUSED_MS && self->news.refused_at)
            return;
        self->news.refused_at = self->now;
        event.id = 0; // The id in the message may be wrong
        event.member = NULL;
    } else if (kind >= EVENT_MEMBER_ADDED && kind <= EVENT_MEMBER_FORGOTTEN) {
        event.member = text;
        event.text = NULL;
    }
    s_add (self, &event);
}

static migration_info_t *
s_find (beacon_t *self, uint32_t partition)
{
    for (uint32_t at = 0; at < self->moves.count; at++)
        if (self->moves.list[at].partition == partition)
            return &self->moves.list[at];
    return NULL;
}

void
beacon_moved (beacon_t *self, const node_msg_t *message)
{
    beacon_moves_t *moves = &self->moves;
    migration_info_t move = { .partition = message->partition,
                              .epoch = message->epoch,
                              .target = message->node,
                              .state = (migration_state_t) message->state,
                              .entries = message->entries,
                              .bytes = message->bytes,
                              .total = message->total };
    migration_info_t *known = s_find (self, move.partition);
    leave_sent (&self->leave, move.partition, move.bytes, self->now);
    bool news = !known || known->state != move.state || known->epoch != move.epoch
                || known->target != move.target;
    if (move.state == MOVE_DONE || move.state == MOVE_ABORTED) {
        if (known)
            *known = moves->list[--moves->count];
    } else if (known)
        *known = move;
    else if (moves->count < BEACON_MOVES_MAX)
        moves->list[moves->count++] = move;
    if (!news)
        return;
    event_record_t event = { .kind = EVENT_MOVE,
                             .at = self->wall,
                             .node = self->name,
                             .partition = move.partition,
                             .id = move.target,
                             .member = s_name (self, move.target),
                             .move = &move };
    s_add (self, &event);
}

//  Removes migrations that are over according to the view, in case the report was lost.
static void
beacon_end_moves (beacon_t *self)
{
    beacon_moves_t *moves = &self->moves;
    for (uint32_t at = moves->count; at-- > 0;) {
        const migration_info_t *move = &moves->list[at];
        if (move->partition >= self->view->partitions
            || self->view->parts[move->partition].epoch > move->epoch)
            moves->list[at] = moves->list[--moves->count];
    }
}

void
beacon_send_events (beacon_t *self)
{
    buf_t *events = &self->news.events;
    if (events->size == 0)
        return;
    node_msg_t message = { .kind = NODE_MSG_EVENTS, .record = buf_bytes (events) };
    for (uint32_t router = 0; router < self->routers; router++)
        beacon_send_inner (self, &self->inners[self->actors + router], &message);
    if (self->pubsub < self->inners_count)
        beacon_send_inner (self, &self->inners[self->pubsub], &message);
    buf_reset (events);
}

//  ------------------------------------------------------------------------------------------------
//  Views

beacon_seen_t *
beacon_last_seen (beacon_t *self, node_id_t node)
{
    const member_t *member = self->view ? view_member (self->view, node) : NULL;
    return member && self->heard ? &self->heard[member - self->view->members] : NULL;
}

static uint32_t
s_others (const beacon_t *self)
{
    uint32_t count = 0;
    for (uint32_t at = 0; self->view && at < self->view->members_count; at++)
        count += self->view->members[at].id != self->id && self->view->members[at].status == MEMBER_UP;
    return count;
}

//  A new member with the address of an old one has replaced it.
static void
s_find_replaced (beacon_t *self, const view_t *view)
{
    for (uint32_t at = 0; self->view && at < view->members_count; at++) {
        const member_t *fresh = &view->members[at];
        if (view_member (self->view, fresh->id))
            continue;
        for (uint32_t other = 0; other < self->view->members_count; other++) {
            const member_t *before = &self->view->members[other];
            if (before->beacon_port == fresh->beacon_port && strcmp (before->host, fresh->host) == 0)
                cluster_unreachable (self->cluster, before->id, self->now);
        }
    }
}

static uint32_t
s_held (const view_t *view, node_id_t node)
{
    uint32_t held = view_is_voter (view, node);
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        held += part_has (&view->parts[partition], node) + (view->parts[partition].primary == node);
    return held;
}

static bool
s_has_last_copy (const view_t *view, node_id_t node)
{
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].primary == node && view_live (view, &view->parts[partition]) == 1)
            return true;
    return false;
}

static void
s_adopt (beacon_t *self, view_t *view)
{
    s_find_replaced (self, view);
    beacon_seen_t *heard = mem_alloc_zero (view->members_count, sizeof (beacon_seen_t));
    for (uint32_t at = 0; heard && at < view->members_count; at++) {
        const beacon_seen_t *before = beacon_last_seen (self, view->members[at].id);
        heard[at] = before ? *before : (beacon_seen_t) { view->members[at].id, self->now, 0 };
    }
    mem_free (self->heard);
    self->heard = heard; // Without memory no member is asked until the next view
    view_destroy (&self->view);
    self->view = view;
    peer_links_set_view (self->links, view);
    uint32_t held = s_held (view, self->id);
    leave_update (&self->leave, held, self->now);
    atomic_store (&self->status->held, held);
    atomic_store (&self->status->last_copy, s_has_last_copy (view, self->id));
    beacon_end_moves (self);
}

//  Checks for a newer view, and encodes it for the other actors.
void
beacon_update_view (beacon_t *self)
{
    const view_t *view = cluster_view (self->cluster);
    if (!view || (self->view && view->version <= self->view->version)
        || (!self->view && !view_member (view, self->id)))
        return;
    if (atomic_load (&self->status->time.state) != CLUSTER_TIME_KNOWN) // AP maps serve without a lease
        return;
    view_t *copy = view_copy (view);
    if (!copy)
        return; // Retried in the next turn
    buf_reset (&self->encoded);
    buf_reset (&self->hello);
    buf_reset (&self->routes);
    view_encode (copy, &self->encoded);
    self->hello_pairs = self->words.hello (self->words.arg, copy, &self->hello);
    self->words.routes (self->words.arg, copy, &self->routes);
    if (self->encoded.failed || self->hello.failed || self->routes.failed
        || (self->words.keep && !self->words.keep (self->words.arg, copy, buf_bytes (&self->encoded))))
        view_destroy (&copy);
    else
        s_adopt (self, copy);
}

//  Sends the view to the actors that do not have it. False: some queues were full.
bool
beacon_publish (beacon_t *self)
{
    bool all = true;
    if (!self->view)
        return true;
    node_msg_t message = { .kind = NODE_MSG_VIEW,
                           .view = buf_bytes (&self->encoded),
                           .hello = buf_bytes (&self->hello),
                           .hello_pairs = self->hello_pairs,
                           .routes = buf_bytes (&self->routes) };
    for (uint32_t at = 0; at < self->inners_count; at++) {
        beacon_inner_t *inner = &self->inners[at];
        if (inner->route_size == 0 || inner->version == self->view->version)
            continue;
        if (beacon_send_inner (self, inner, &message))
            inner->version = self->view->version;
        else
            all = false;
    }
    return all;
}

//  Without a lease a member cannot serve requests; this is logged once it has lasted for the length of a
//  lease.
static void
s_log_lease (beacon_t *self, const member_t *own)
{
    bool leased = own && own->status == MEMBER_UP && lease_valid (self->lease, own->generation, self->now);
    if (leased == self->leased || !own || own->status == MEMBER_LEAVING) {
        self->lease_at = 0;
        return;
    }
    if (self->lease_at == 0)
        self->lease_at = self->now;
    if (self->now - self->lease_at < self->timing.lease)
        return;
    const char *why = leased                           ? "the quorum is reachable again"
                      : own->quarantined == LINK_STUCK ? "this member is quarantined, because it is stuck"
                      : member_is_slow (own)           ? "this member is quarantined, because it is slow"
                      : own->quarantined
                          ? "this member is quarantined, because its connections to two others fail"
                          : "no quorum is reachable";
    const char *const pairs[] = { "why", why, NULL };
    self->words.logger.line (self->words.logger.arg, leased ? LOG_FN_INFO : LOG_FN_WARNING,
                             leased ? "serving again" : "not serving", pairs);
    beacon_happened (self, EVENT_LEASE, UINT32_MAX, self->id, leased ? "back" : "lost");
    self->leased = leased;
    self->lease_at = 0;
}

void
beacon_export_status (beacon_t *self)
{
    bool serving = false;
    const member_t *own = self->view ? view_member (self->view, self->id) : NULL;
    if (own && own->status == MEMBER_UP && lease_valid (self->lease, own->generation, self->now)) {
        serving = true;
        for (uint32_t at = 0; at < self->inners_count; at++)
            serving = serving && self->inners[at].version == self->view->version;
    }
    self->leased = self->leased || self->status->serving; // The node logs the first time itself
    s_log_lease (self, own);
    atomic_store (&self->status->serving, serving);
    atomic_store (&self->status->others, s_others (self));
    atomic_store (&self->status->left_at, self->leave.at);
    atomic_store (&self->status->refused, peer_links_stats (self->links)->refused);
    atomic_store (&self->status->partitions, cluster_refused_partitions (self->cluster));
    atomic_store (&self->status->is_outdated, cluster_is_outdated (self->cluster));
    atomic_store (&self->status->state, (int) cluster_state (self->cluster));
}
