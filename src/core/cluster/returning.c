//  returning: a member with a folder has the same id after a restart. It votes for what it has promised, as
//  if it had only paused. Everything else it takes from the first view that lists this start: an older one,
//  late, might give it roles that others have by now (durability 1 to 3 and 15).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/text.h"
#include "cluster_impl.h"

//  An older copy of a folder has forgotten votes. Members that are running tell it so within that many times
//  of detection; if they need its vote to go on at all, it gives it then.
#define S_ABSTAINS 10

static ballot_t
s_ballot (const uint64_t numbers[2])
{
    return (ballot_t) { numbers[0], numbers[1] };
}

bool
returning_begin (cluster_t *self, const cluster_vote_t *vote)
{
    consensus_t *reg = &self->reg;
    view_t *view = view_copy (vote->view);
    edition_t *edition = view ? edition_new (view, vote->encoded) : NULL;
    if (!edition)
        return false;
    self->returns = true;
    self->cluster = view->cluster;
    self->state = CLUSTER_JOINING;
    if (vote->adopted && view->members_count > 1 && !LEFT_OUT (adopted_waits))
        self->abstains_until = self->now + S_ABSTAINS * self->config.timing.detection;
    reg->promised = s_ballot (vote->promised);
    reg->accepted_ballot = s_ballot (vote->accepted);
    reg->accepted_version = vote->accepted_version;
    reg->heard_at = self->now; // Maybe it has just heard a coordinator
    consensus_await (self);
    if (vote->voted) {
        reg->accepted = edition;
        return peers_follow (self, NULL, edition);
    }
    bool learned = heartbeat_learn (self, edition);
    edition_drop (&edition);
    return learned;
}

bool
returning_keep (cluster_t *self)
{
    consensus_t *reg = &self->reg;
    const edition_t *edition = reg->accepted ? reg->accepted : self->known;
    if (!reg->unkept || !self->port.keep || !edition)
        return true;
    if (consensus_abstains (self))
        return false;
    cluster_vote_t vote = { .promised = { reg->promised.counter, reg->promised.node },
                            .accepted = { reg->accepted_ballot.counter, reg->accepted_ballot.node },
                            .accepted_version = reg->accepted_version,
                            .voted = reg->accepted != NULL,
                            .committed = self->known || self->returns || self->config.before,
                            .listed = cluster_listed_starts (self, edition->view),
                            .level = edition->view->level,
                            .view = edition->view,
                            .encoded = buf_bytes (&edition->bytes) };
    if (self->known && self->known->view->level > vote.level)
        vote.level = self->known->view->level;
    self->cpu_waits.blocked_at = self->now;
    reg->unkept = !self->port.keep (self->port.arg, &vote);
    if (!reg->unkept)
        reg->dirty_since = 0;
    else if (reg->dirty_since == 0)
        reg->dirty_since = self->now;
    return !reg->unkept;
}

void
returning_look (cluster_t *self)
{
    const member_t *member = heartbeat_self (self);
    uint64_t starts = member_starts (&self->config.self);
    //  A later start of the folder has voted and written what is not in this copy of it
    if (self->returns && member && member_starts (member) > starts) {
        cluster_end (
            self, CLUSTER_REFUSED,
            "this data directory is an older copy of the member's data; move it away, and the member "
            "will fetch its data from the others");
        return;
    }
    if (self->state != CLUSTER_MEMBER || !member
        || (self->returns && !HOLDS (start_listed, member_starts (member) == starts)))
        return;
    self->reg.unkept = true; // A folder that was copied is accepted with that view
    if (!returning_keep (self))
        return;
    self->listed = true;
    self->generation_at = self->leased_at = self->heartbeat_at = self->now;
}

static bool
s_is_back (const cluster_t *self, node_id_t voter)
{
    const peer_t *peer = peer_find (self, voter);
    return voter == self->id
           || (peer && peer->met_at && self->now - peer->met_at <= 4 * cluster_heartbeat (self));
}

void
cluster_missing (const cluster_t *self, char *text, size_t room)
{
    const edition_t *newest = self->reg.accepted ? self->reg.accepted : self->known;
    node_id_t voters[2 * VIEW_VOTERS_MAX];
    size_t count = self->returns && newest ? view_voters (newest->view, voters) : 0, back = 0;
    buf_t names = BUF_INIT;
    for (size_t index = 0; index < count; index++) {
        const member_t *member = view_member (newest->view, voters[index]);
        char endpoint[CLUSTER_ENDPOINT_MAX];
        if (s_is_back (self, voters[index]))
            back++;
        else if (member) {
            member_endpoint (member, endpoint);
            text_printf (&names, "%s%s (%s)", names.size ? ", " : "", member->name, endpoint);
        }
    }
    text[0] = 0;
    const char *foreign = cluster_foreign (self);
    if (count && 2 * back <= count)
        snprintf (text, room, "%zu of %zu voters are back; missing: %.*s%s%s", back, count, (int) names.size,
                  names.size ? (const char *) names.data : "",
                  *foreign ? "; another cluster answers at " : "", foreign);
    buf_clear (&names);
}
