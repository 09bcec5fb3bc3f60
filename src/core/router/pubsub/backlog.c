//  backlog: see backlog.h.
//  SPDX-License-Identifier: MPL-2.0
#include "backlog.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"

#define S_TOKEN_SIZE 40

typedef struct backlog_member {
    node_id_t id;
    uint64_t position; // No change up to this position is still queued for the member
    bool is_suspect;
} s_member_t;

void
backlog_clear (backlog_t *self)
{
    mem_free (self->members);
    self->members = NULL;
    self->members_count = 0;
}

static s_member_t *
s_find (const backlog_t *self, node_id_t id)
{
    for (uint32_t at = 0; at < self->members_count; at++)
        if (self->members[at].id == id)
            return &self->members[at];
    return NULL;
}

void
backlog_set_view (backlog_t *self, const view_t *view)
{
    s_member_t *members = mem_alloc (((size_t) view->members_count + 1) * sizeof *members);
    if (!members)
        return;
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        const s_member_t *known = s_find (self, member->id);
        if (member->id != self->node && member->mesh_port)
            members[count++] = (s_member_t) { .id = member->id,
                                              .position = known ? known->position : self->sent,
                                              .is_suspect = member->status == MEMBER_SUSPECT };
    }
    mem_free (self->members);
    self->members = members;
    self->members_count = count;
}

void
backlog_send (backlog_t *self, bytes_t topic, bool on)
{
    self->sent++;
    self->subscriptions += on ? 1 : UINT64_MAX;
    if (self->members_count == 0 && !self->probe)
        self->settled = self->sent;
    self->port.follow (self->port.arg, topic, on);
}

//  To other members this is an ordinary barrier token, which they answer as usual.
static bytes_t
s_token (const backlog_t *self, char text[S_TOKEN_SIZE])
{
    int size = snprintf (text, S_TOKEN_SIZE, "sp%016" PRIx64 "%016" PRIx64, self->node, self->probe);
    return bytes_of (text, (size_t) size + 1);
}

void
backlog_receive (backlog_t *self, bytes_t token, node_id_t member)
{
    char text[S_TOKEN_SIZE];
    s_member_t *found = self->probe ? s_find (self, member) : NULL;
    if (found && found->position < self->probe && bytes_equal (token, s_token (self, text)))
        found->position = self->probe;
}

static bool
s_is_answered (const backlog_t *self)
{
    for (uint32_t at = 0; at < self->members_count; at++)
        if (!self->members[at].is_suspect && self->members[at].position < self->probe)
            return false;
    return true;
}

//  A new connection starts with all current subscriptions, so it helps only if the queue is longer than that.
static void
s_end_probe (backlog_t *self)
{
    char text[S_TOKEN_SIZE];
    self->port.follow (self->port.arg, s_token (self, text), false);
    for (uint32_t at = 0; at < self->members_count; at++) {
        s_member_t *member = &self->members[at];
        if (self->port.reconnect && self->probe > member->position + self->subscriptions + BACKLOG_LAG_MAX) {
            member->position = self->sent;
            self->port.reconnect (self->port.arg, member->id);
        }
    }
    self->settled = self->probe;
    self->probe = 0;
}

uint64_t
backlog_turn (backlog_t *self, uint64_t now)
{
    if (self->probe && (now >= self->probe_until || s_is_answered (self)))
        s_end_probe (self);
    if (!self->probe && backlog_size (self) >= BACKLOG_PROBE_EVERY) {
        char text[S_TOKEN_SIZE];
        self->probe = self->sent;
        self->probe_until = now + BACKLOG_PROBE_MS;
        self->port.follow (self->port.arg, s_token (self, text), true);
        if (s_is_answered (self))
            s_end_probe (self);
    }
    return self->probe ? self->probe_until - now : UINT64_MAX;
}

uint64_t
backlog_size (const backlog_t *self)
{
    return self->sent - self->settled;
}
