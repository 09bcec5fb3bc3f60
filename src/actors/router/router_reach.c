//  router_reach: finds members to which requests cannot be forwarded. It pings them one after the other, so
//  that this is known before a client needs it.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#define S_ASK_MS 1000     // Interval between two members
#define S_SILENT_MS 3000  // A member without reply for so long counts as unreachable
#define S_DETOUR_MS 1000  // After so long, requests for it go through another member
#define S_DETOURS_TRIED 3 // Members that are asked for that at a time

//  A quarantined member is probed too, because it may return only when it can be reached.
static bool
s_is_probed (const router_t *self, const member_t *member)
{
    return member->id != self->node && member->actors
           && (member->status != MEMBER_SUSPECT || member->quarantined);
}

//  The next member, each time with another of its storage actors.
static void
s_probe_next (router_t *self, const view_t *view)
{
    for (uint32_t tries = 0; tries < view->members_count; tries++) {
        uint32_t at = (uint32_t) (self->reach_next++ % view->members_count);
        const member_t *member = &view->members[at];
        if (!s_is_probed (self, member))
            continue;
        uint32_t actor = (uint32_t) (self->reach_next / view->members_count % member->actors);
        if (router_open_line (self, member->id, actor))
            owner_connections_probe (self->owners, member->id, actor, self->now);
        return;
    }
}

//  Sentinel clients must learn at once that the master's process has ended, which takes an open connection.
static void
s_watch_master (router_t *self, const view_t *view)
{
    const member_t *master = view_member (view, view->parts[0].primary);
    if (self->gateway && master && s_is_probed (self, master) && router_open_line (self, master->id, 0))
        owner_connections_probe (self->owners, master->id, 0, self->now);
}

static void
s_log_unreachable (const router_t *self, const view_t *view, node_id_t node)
{
    const member_t *member = view_member (view, node);
    const char *const pairs[] = { "member", member ? member->name : "?", "host", member ? member->host : "?",
                                  NULL };
    if (self->logger.line)
        self->logger.line (self->logger.arg, LOG_FN_WARNING, "cannot forward requests to a member", pairs);
}

static bool
s_was_logged (const reach_t *reach, node_id_t node)
{
    for (uint32_t at = 0; at < reach->count; at++)
        if (reach->nodes[at] == node)
            return true;
    return false;
}

uint64_t
router_reach (router_t *self)
{
    const view_t *view = forward_view (self->forward);
    if (!self->reach || !view || view->members_count < 2) {
        if (self->reach && self->index == 0)
            self->reach->count = 0;
        return UINT64_MAX;
    }
    if (self->now < self->reach_at)
        return self->reach_at - self->now;
    self->reach_at = self->now + S_ASK_MS;
    s_probe_next (self, view);
    s_watch_master (self, view);
    if (self->index != 0) // Every router needs to know, but only one reports
        return S_ASK_MS;
    node_id_t nodes[REACH_MAX];
    size_t count = owner_connections_silent (self->owners, self->now, S_SILENT_MS, nodes, REACH_MAX);
    //  A member lists no port if its endpoint for requests cannot be reached at its advertised host.
    for (uint32_t at = 0; at < view->members_count && count < REACH_MAX; at++)
        if (view->members[at].actors && view->members[at].id != self->node
            && !view->members[at].client_ports[0])
            nodes[count++] = view->members[at].id;
    for (size_t at = 0; at < count; at++)
        if (!s_was_logged (self->reach, nodes[at]))
            s_log_unreachable (self, view, nodes[at]);
    for (size_t at = 0; at < count; at++)
        self->reach->nodes[at] = nodes[at];
    self->reach->count = (uint32_t) count;
    return S_ASK_MS;
}

node_id_t
router_detour (void *arg, node_id_t node)
{
    router_t *self = arg;
    const view_t *view = forward_view (self->forward);
    node_id_t silent[REACH_MAX];
    size_t count = owner_connections_silent (self->owners, self->now, S_DETOUR_MS, silent, REACH_MAX);
    if (!node_is_among (silent, count, node))
        return 0;
    for (uint32_t step = 0, tried = 0; step < view->members_count && tried < S_DETOURS_TRIED; step++) {
        const member_t *member =
            &view->members[(self->node % view->members_count + step) % view->members_count];
        if (member->id == self->node || member->status != MEMBER_UP
            || node_is_among (silent, count, member->id)
            || !router_open_line (self, member->id, FORWARD_ROUTER))
            continue;
        if (owner_connections_is_ready (self->owners, member->id, FORWARD_ROUTER, self->now))
            return member->id;
        tried++;
    }
    return 0;
}

bool
router_open_line (router_t *self, node_id_t node, uint32_t actor)
{
    char endpoint[VIEW_HOST_MAX + 16];
    if (owner_connections_has (self->owners, node, actor))
        return true;
    if (!forward_endpoint (self->forward, node, actor, endpoint, sizeof endpoint))
        return false;
    const view_t *view = forward_view (self->forward);
    const member_t *member = view ? view_member (view, node) : NULL;
    bool bare = member && member->keys == MEMBER_KEYS_NONE;
    return owner_connections_open (self->owners, node, actor, endpoint, bare, self->now);
}
