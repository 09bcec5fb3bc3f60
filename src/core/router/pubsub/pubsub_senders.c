//  pubsub_senders: deals with members that vanish before they have reported their last messages (tally.h).
//
//  Nobody can tell whether such messages were lost, so they count as lost. A member that never had a
//  publishing client is an exception, because its crash would otherwise disconnect all Redis subscribers
//  for nothing. In sentinel mode, that is the usual case for a replica.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "pubsub_impl.h"

static pubsub_sender_t *
s_find (const pubsub_t *self, node_id_t member)
{
    for (uint32_t at = 0; at < self->tallies.senders_count; at++)
        if (self->tallies.senders[at].member == member)
            return &self->tallies.senders[at];
    return NULL;
}

//  Returns NULL if out of memory.
static pubsub_sender_t *
s_find_or_add (pubsub_t *self, node_id_t member)
{
    pubsub_tallies_t *tallies = &self->tallies;
    pubsub_sender_t *sender = s_find (self, member);
    if (sender)
        return sender;
    pubsub_sender_t *senders = mem_resize (tallies->senders, (tallies->senders_count + 1) * sizeof *senders);
    if (!senders)
        return NULL;
    tallies->senders = senders;
    senders[tallies->senders_count] = (pubsub_sender_t) { .member = member, .heard_at = self->now };
    return &senders[tallies->senders_count++];
}

//  Topics that were subscribed only after the member had gone have missed nothing.
static void
s_settle (pubsub_t *self, pubsub_sender_t *sender)
{
    size_t place = 0;
    for (topic_t *topic = NULL; !sender->is_settled && (topic = topics_next (self->topics, &place, topic));)
        if (topic->here && topic->subscribed_at <= sender->running_at)
            pubsub_tally_sender_ended (self, topic, sender);
    sender->is_settled = true;
}

void
pubsub_senders_set_view (pubsub_t *self, const view_t *view)
{
    for (uint32_t at = 0; at < self->tallies.senders_count; at++)
        self->tallies.senders[at].status = SENDER_REMOVED;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++) {
        bool has_mesh = member->id != self->config.node && member->mesh_port;
        pubsub_sender_t *sender = has_mesh ? s_find_or_add (self, member->id) : NULL;
        if (!sender)
            continue;
        sender->status = member->status != MEMBER_SUSPECT || member->quarantined ? SENDER_RUNNING
                                                                                 : SENDER_MISSING;
        sender->is_stopping = member->stopping;
    }
}

void
pubsub_senders_heard (pubsub_t *self, const message_t *report)
{
    pubsub_sender_t *sender = s_find (self, report->publisher);
    if (!sender)
        return;
    if (sender->process && sender->process != tally_process (report->number))
        s_settle (self, sender);
    sender->process = tally_process (report->number);
    sender->heard_at = sender->running_at = self->now;
    sender->may_have_published = report->number & TALLY_HAS_PUBLISHED;
    sender->is_settled = false;
    if (report->number & TALLY_IS_FINAL && report->message.size == 0)
        s_settle (self, sender);
}

void
pubsub_senders_turn (pubsub_t *self)
{
    pubsub_tallies_t *tallies = &self->tallies;
    for (uint32_t at = tallies->senders_count; at-- > 0;) {
        pubsub_sender_t *sender = &tallies->senders[at];
        if (sender->heard_at < tallies->checked_since)
            sender->heard_at = tallies->checked_since;
        bool is_silent = self->now >= sender->heard_at + TALLY_SILENCE_MS;
        if (sender->status == SENDER_RUNNING) {
            sender->running_at = self->now;
            //  A member that runs without being heard is cut off from this one, and may have gained a
            //  publisher since its last report.
            if (is_silent) {
                sender->may_have_published = true;
                sender->is_settled = false;
            }
        } else if (is_silent)
            s_settle (self, sender);
        //  A planned stop ends with a final report. If that does not arrive, the member was cut off too.
        sender->may_have_published |= sender->is_stopping;
        if (sender->status == SENDER_REMOVED && self->now >= sender->running_at + TALLY_SILENCE_MS)
            *sender = tallies->senders[--tallies->senders_count];
    }
}
