//  load_announcer: see load_announcer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "load_announcer.h"

#include "actors/net/peer_links.h"
#include "base/mem.h"
#include "cluster/cluster.h"

//  Votes may have moved since the view was stored, so up to this many other members are told as well.
#define S_OTHERS_MAX 32

typedef struct {
    view_t *view;
    node_id_t id;
    uint64_t interval, send_at;
    peer_links_t *links;
    buf_t body;
} load_announcer_t;

static void
s_destroy (void **self_p)
{
    load_announcer_t *self = *self_p;
    if (!self)
        return;
    peer_links_destroy (&self->links);
    view_destroy (&self->view);
    buf_clear (&self->body);
    mem_free (self);
    *self_p = NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    (void) why;
    const load_announcer_args_t *given = args;
    const peer_links_config_t links = PEER_LINKS_CONFIG_INIT;
    load_announcer_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->id = given->id;
    self->interval = given->interval;
    self->view = view_copy (given->view);
    self->links = peer_links_new (&links);
    if (self->view && self->links)
        peer_links_set_view (self->links, self->view);
    else
        s_destroy ((void **) &self);
    return self;
}

static void
s_announce (load_announcer_t *self, const member_t *member, uint64_t now)
{
    char endpoint[CLUSTER_ENDPOINT_MAX];
    member_endpoint (member, endpoint);
    buf_reset (&self->body);
    peer_begin (&self->body, &(peer_head_t) { self->view->cluster, self->id, member->id });
    peer_encode (&self->body, PEER_MESSAGE (LOADING, .has_more = false));
    //  A voter that has just started must hear this at once, so the link must not back off.
    peer_links_revive (self->links, member->id, now);
    if (!self->body.failed)
        peer_links_send (self->links, member->id, endpoint, buf_bytes (&self->body), now);
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    load_announcer_t *self = arg;
    if (moment->now >= self->send_at) {
        self->send_at = moment->now + self->interval;
        for (uint32_t at = 0; at < self->view->members_count; at++) {
            const member_t *member = &self->view->members[at];
            if (member->id != self->id && (at < S_OTHERS_MAX || view_is_voter (self->view, member->id)))
                s_announce (self, member, moment->now);
        }
    }
    return sooner (self->send_at - moment->now, peer_links_turn (self->links, moment->now));
}

const actor_spec_t load_announcer_spec = {
    .name = "announcer",
    .create = s_create,
    .destroy = s_destroy,
    .turn = s_turn,
};
