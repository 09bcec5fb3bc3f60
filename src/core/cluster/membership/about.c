//  about: what nodes exchange about themselves besides the view: the newest format level they know, their
//  release, and the name of their cluster. Members send it as ABOUT, and nodes that meet append it to MEET.
//  doc/dev/formats.md explains its use.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/cluster_impl.h"

//  A member that is down introduces itself when it returns, so the pause between requests grows up to this.
#define ASK_PAUSE_MAX UINT64_C (600000)

const char *
about_name (const cluster_t *self)
{
    //  A stored view may lack the name, which the coordinator then takes from a returning member.
    const view_t *view = self->known ? self->known->view : NULL;
    return view && (self->listed || *view->name) ? view->name : self->config.name;
}

identity_msg_t
about_identity (const cluster_t *self)
{
    return (identity_msg_t) { .level = self->config.level,
                              .release = bytes_str (self->config.self.release),
                              .name = bytes_str (about_name (self)),
                              .keys = self->config.self.keys,
                              .has_syncs = self->config.self.syncs,
                              .syncs = self->config.self.syncs };
}

bool
about_read (const identity_msg_t *identity, about_t *about)
{
    about->keys = (uint8_t) identity->keys;
    about->syncs = identity->syncs != 0;
    about->level = identity->level < UINT8_MAX ? (uint8_t) identity->level : UINT8_MAX;
    return identity->level != 0 && identity->keys <= MEMBER_KEYS_ONLY
           && cluster_copy_text (identity->release, about->release, sizeof about->release)
           && cluster_copy_text (identity->name, about->name, sizeof about->name);
}

bool
cluster_about (const cluster_t *self, node_id_t node, about_t *about)
{
    const peer_t *peer = peer_find (self, node);
    const member_t *member = self->known ? view_member (self->known->view, node) : NULL;
    memset (about, 0, sizeof *about);
    if (peer)
        *about = peer->about;
    if (node == self->id) {
        about->level = self->config.level;
        memcpy (about->release, self->config.self.release, sizeof about->release);
        memcpy (about->name, self->config.name, sizeof about->name);
        about->keys = self->config.self.keys;
        about->syncs = self->config.self.syncs;
    }
    if (member && !*about->release)
        memcpy (about->release, member->release, sizeof about->release);
    return about->level != 0;
}

void
about_ask (cluster_t *self, node_id_t node)
{
    cluster_send (self, node, PEER_MESSAGE (ABOUT, .asks = 1, .identity = about_identity (self)));
}

void
about_tick (cluster_t *self)
{
    for (uint32_t index = 0; index < self->peers_count; index++) {
        peer_t *peer = &self->peers[index];
        if (peer->id == self->id || peer->about.level || self->now < peer->about_at)
            continue;
        peer->about_pause = peer->about_pause ? 4 * peer->about_pause : self->config.timing.lease;
        if (peer->about_pause > ASK_PAUSE_MAX)
            peer->about_pause = ASK_PAUSE_MAX;
        peer->about_at = self->now + peer->about_pause;
        about_ask (self, peer->id);
    }
}

//  Resets the pause to its first value. Members that reported at most `level` are asked again, because they
//  may have restarted with a newer release since, and their new report may have been lost.
static void
s_request_again (cluster_t *self, uint8_t level)
{
    for (uint32_t index = 0; index < self->peers_count; index++) {
        peer_t *peer = &self->peers[index];
        peer->about_at = peer->about_pause = 0;
        if (peer->id != self->id && peer->about.level && peer->about.level <= level)
            about_ask (self, peer->id);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Raising the level

uint8_t
about_level (cluster_t *self, const view_t *view, char text[CLUSTER_TEXT_MAX])
{
    uint8_t least = self->config.level;
    const size_t room = CLUSTER_TEXT_MAX;
    size_t used = (size_t) snprintf (text, room, "no known support for format level %u: ", view->level + 1u);
    const size_t first = used;
    unsigned more = 0;
    for (uint32_t index = 0; index < view->members_count; index++) {
        about_t about;
        uint8_t level = cluster_about (self, view->members[index].id, &about) ? about.level : view->level;
        if (level < least)
            least = level;
        if (level > view->level)
            continue;
        //  Lists as many names as fit, then the number of the others
        const char *name = view->members[index].name;
        if (used + strlen (name) + 24 > room)
            more++;
        else
            used += (size_t) snprintf (text + used, room - used, "%s%s", used > first ? ", " : "", name);
    }
    if (more)
        snprintf (text + used, room - used, " and %u more", more);
    if (least <= view->level)
        s_request_again (self, view->level);
    return least;
}
