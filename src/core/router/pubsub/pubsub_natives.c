//  pubsub_natives: finds out which messages were lost on their way to this node's native subscribers, up to
//  the subscribers' own queues. Gateways do the same for Redis clients by reading reports (tally.h).
//
//  A new subscription can look like a loss until a barrier has confirmed it (pubsub_tally.c). A plain SUB
//  socket need not ask for a confirmation, so this node runs the barrier anyway.
//  SPDX-License-Identifier: MPL-2.0
#include "pubsub_impl.h"

void
pubsub_natives_changed (pubsub_t *self, const topic_t *topic)
{
    if (topic->kind == TOPIC_SYNC || !topic->here)
        return;
    self->natives.exist = true;
    self->syncs.is_wanted |= topic->confirm_round > self->syncs.begun;
}

void
pubsub_natives_lose (pubsub_t *self, const topic_t *topic)
{
    uint64_t first_round = self->natives.confirm_round, ended = self->syncs.ended;
    if (!first_round || ended < first_round || !topic->here || ended < topic->confirm_round)
        return;
    uint8_t frame[TOPIC_SIZE_MAX];
    size_t size = topic_write ((topic_kind_t) topic->kind, topic_name (topic), frame);
    self->port.lost (self->port.arg, bytes_of (frame, size));
}

//  Without memory, the next turn tries again.
topic_t *
pubsub_natives_follow_reports (pubsub_t *self)
{
    if (!self->natives.exist || self->natives.confirm_round)
        return nullptr;
    topic_t *topic = topics_add (self->topics, TOPIC_CHANNEL, bytes_str (TALLY_CHANNEL));
    if (!topic)
        return nullptr;
    topic->here++;
    topics_update (self->topics, topic, self->now);
    self->natives.confirm_round = self->syncs.begun + 1;
    self->syncs.is_wanted = true;
    return topic;
}

//  Some messages are lost before their topics are known. They count for every topic that they could match.
uint64_t
pubsub_natives_turn (pubsub_t *self)
{
    pubsub_natives_t *natives = &self->natives;
    bool lost_events = natives->losses != self->losses;
    bool lost_matches = natives->failed_matches != self->tallies.failed_matches;
    if (!lost_events && !lost_matches)
        return UINT64_MAX;
    if (self->now < natives->check_at)
        return natives->check_at - self->now;
    natives->check_at = self->now + TALLY_MS;
    natives->losses = self->losses;
    natives->failed_matches = self->tallies.failed_matches;
    size_t place = 0;
    for (topic_t *topic = nullptr; natives->exist && (topic = topics_next (self->topics, &place, topic));)
        if ((lost_events && topic->matches_events) || (lost_matches && topic->kind == TOPIC_PATTERN))
            pubsub_natives_lose (self, topic);
    return UINT64_MAX;
}
