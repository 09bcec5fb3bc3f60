//  diverged_members: see diverged_members.h.
//  SPDX-License-Identifier: MPL-2.0
#include "diverged_members.h"

static void
s_extend (cluster_t *self)
{
    self->diverged.until = self->now + 3 * self->config.timing.detection;
}

void
diverged_members_note (cluster_t *self)
{
    s_extend (self);
    diverged_members_tick (self);
}

void
diverged_members_tick (cluster_t *self)
{
    const member_t *own = self->state == CLUSTER_MEMBER ? heartbeat_self (self) : NULL;
    if (!own)
        return;
    //  After a start, the storage actors need some time to find their backups, so the mark must outlast that.
    if (own->diverged && self->leased_until <= self->now)
        s_extend (self);
    bool is_diverged = self->now < self->diverged.until;
    if (is_diverged == (own->diverged != DIVERGED_NO) || self->now < self->diverged.ask_at)
        return;
    self->diverged.ask_at = self->now + cluster_heartbeat (self) / 2;
    const peer_message_t *message = PEER_MESSAGE (STAY, .starts = member_starts (&self->config.self),
                                                  .is_diverged = is_diverged);
    if (consensus_coordinates (self))
        diverged_members_on_message (self, self->id, message);
    else
        admin_post (self, message);
}

bool
diverged_members_on_message (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const member_t *member = consensus_coordinates (self) ? view_member (self->known->view, from) : NULL;
    if (!member || member_starts (member) != message->stay.starts)
        return true;
    peer_t *peer = peer_find (self, from);
    peer->coord.mark_request = message->stay.is_diverged ? MARK_SET : MARK_CLEAR;
    peer->coord.linger_until = 0; // If this proposal fails, the member has time to ask again
    coordinator_wake (self);
    return true;
}

//  Each request is used only once. One that was kept could undo what a later coordinator has decided.
void
diverged_members_decide (draft_t *draft)
{
    view_t *view = draft->view;
    for (member_t *member = view->members; member < view->members + view->members_count; member++) {
        peer_t *peer = peer_find (draft->cluster, member->id);
        if (!peer || peer->coord.mark_request == MARK_UNCHANGED)
            continue;
        bool is_diverged = peer->coord.mark_request == MARK_SET;
        peer->coord.mark_request = MARK_UNCHANGED;
        if (is_diverged != (member->diverged != DIVERGED_NO)) {
            member->diverged = is_diverged ? DIVERGED_YES : DIVERGED_NO;
            draft->changed = true;
        }
    }
}
