//  pubsub_senders: deals with members that vanish or fall silent, and so send no reports (tally.h).
//
//  Nobody can tell whether their last messages were lost, so they count as lost. The exception is a replica
//  in sentinel mode that has never had a publisher (pubsub_announcement.c), because Redis applications do not
//  expect a replica's crash to disconnect them.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "base/timer_heap.h"
#include "cluster/placement/master_role.h"
#include "pubsub_impl.h"

static pubsub_sender_t *
s_find (const pubsub_t *self, node_id_t member)
{
    for (uint32_t at = 0; at < self->tallies.senders_count; at++)
        if (self->tallies.senders[at].member == member)
            return &self->tallies.senders[at];
    return NULL;
}

//  Without memory, the member is added with the next view.
static void
s_add (pubsub_t *self, node_id_t member)
{
    pubsub_tallies_t *tallies = &self->tallies;
    if (s_find (self, member))
        return;
    pubsub_sender_t *senders = mem_resize (tallies->senders, (tallies->senders_count + 1) * sizeof *senders);
    if (!senders)
        return;
    tallies->senders = senders;
    senders[tallies->senders_count++] = (pubsub_sender_t) { .member = member,
                                                            .known_since = self->now,
                                                            .silent_since = self->now };
}

//  Topics that were subscribed only after the member had lost its read lease have missed no acknowledged
//  message (pubsub_may_acknowledge).
static void
s_assume_losses (pubsub_t *self, const pubsub_sender_t *sender, bool may_have_published,
                 uint64_t subscribed_from)
{
    size_t place = 0;
    for (topic_t *topic = NULL; (topic = topics_next (self->topics, &place, topic));)
        if (topic->kind != TOPIC_SYNC && topic->here && topic->subscribed_at >= subscribed_from
            && (topic->subscribed_at <= sender->running_at || topic->subscribed_at < sender->leased_until))
            pubsub_tally_assume_loss (self, topic, sender, may_have_published);
}

//  A member that was cut off may have gained a publisher since its last report.
static void
s_process_ended (pubsub_t *self, pubsub_sender_t *sender)
{
    if (!sender->has_ended)
        s_assume_losses (self, sender, sender->has_published || sender->was_cut_off, 0);
    sender->has_ended = true;
}

static uint32_t
s_count_primaries (const view_t *view, node_id_t member)
{
    uint32_t count = 0;
    for (uint32_t at = 0; at < view->partitions; at++)
        count += view->parts[at].primary == member;
    return count;
}

//  Works out until when a missing member may have acknowledged messages. It can be suspected before its read
//  lease has ended, and this member can miss the views in which it was back.
static void
s_track_lease (pubsub_t *self, pubsub_sender_t *sender, const view_t *view, bool is_missing)
{
    const member_t *member = view_member (view, sender->member);
    uint32_t generation = member ? (uint32_t) member->generation : sender->generation;
    bool was_missing = sender->status >= SENDER_MISSING;
    //  The member is up at the start of each generation. Has such a period ended since the last view?
    uint64_t periods = (uint64_t) (generation - sender->generation) + !was_missing;
    bool has_run = periods > (is_missing ? 0 : 1);
    if (has_run && sender->status != SENDER_RUNNING) { // It came back and left again without a report
        sender->running_at = self->now;
        sender->has_ended = false;
    }
    uint32_t primaries = is_missing ? s_count_primaries (view, sender->member) : 0;
    if (has_run && is_missing) {
        uint64_t lease = view->former_lease > view->agreed.lease ? view->former_lease : view->agreed.lease;
        uint64_t length = lease_read_length (lease);
        sender->leased_until = self->now + length + lease_margin (length);
    } else if (is_missing && primaries < sender->primaries) // A failover waits for the end of the read lease
        sender->leased_until = sooner (sender->leased_until, self->now);
    sender->generation = generation;
    sender->primaries = primaries;
}

void
pubsub_senders_set_view (pubsub_t *self, const view_t *view)
{
    node_id_t master = view->parts[master_role_partition (view)].primary;
    const member_t *own = view_member (view, self->config.node);
    //  An announcement does not wait for a member that is suspected or has not started yet.
    bool was_absent = own && (own->status == MEMBER_SUSPECT || own->generation != self->tallies.generation);
    self->tallies.generation = own ? own->generation : 0;
    self->is_master = master == self->config.node;
    for (const member_t *member = view->members; member < view->members + view->members_count; member++)
        if (member->id != self->config.node && member->mesh_port)
            s_add (self, member->id);
    for (uint32_t at = 0; at < self->tallies.senders_count; at++) {
        pubsub_sender_t *sender = &self->tallies.senders[at];
        const member_t *member = view_member (view, sender->member);
        sender->is_stopping = member && member->stopping;
        sender->takes_publishers = !self->config.sentinel_mode || sender->member == master;
        sender->has_published |= was_absent;
        bool is_missing = !member || (member->status == MEMBER_SUSPECT && !member->quarantined);
        s_track_lease (self, sender, view, is_missing);
        if (is_missing)
            sender->status = member ? SENDER_MISSING : SENDER_REMOVED;
        else if (sender->status >= SENDER_MISSING) {
            sender->status = SENDER_RETURNING;
            sender->silent_since = self->now;
        }
    }
}

void
pubsub_senders_heard (pubsub_t *self, const message_t *report)
{
    pubsub_sender_t *sender = s_find (self, report->publisher);
    if (!sender)
        return;
    //  A first report normally arrives before any subscription is confirmed. If it comes later, an earlier
    //  process of that member may have published and ended unheard.
    if (!sender->process && !sender->has_ended)
        s_assume_losses (self, sender, sender->has_published, sender->known_since);
    else if (sender->process != tally_process (report->number))
        s_process_ended (self, sender);
    if (sender->status == SENDER_RETURNING)
        sender->status = SENDER_RUNNING;
    sender->process = tally_process (report->number);
    sender->silent_since = sender->running_at = self->now;
    //  An announcement uses another connection, so it can overtake an older report.
    sender->has_published = report->number & TALLY_HAS_PUBLISHED || sender->announced == sender->process;
    sender->was_cut_off = sender->has_ended = false;
    if (report->number & TALLY_IS_FINAL && report->message.size == 0)
        s_process_ended (self, sender);
}

//  A repeated announcement is ignored, because it does not show that the member's messages can arrive.
void
pubsub_senders_announced (pubsub_t *self, node_id_t member, uint64_t process)
{
    pubsub_sender_t *sender = s_find (self, member);
    if (!sender || sender->announced == process)
        return;
    sender->announced = process;
    pubsub_senders_heard (self, &(message_t) { .publisher = member, .number = process });
}

//  The member is running, but cannot reach this one. If it has no known publisher, the subscribers are told
//  only once, so that a blocked port does not keep disconnecting them.
static void
s_note_cut (pubsub_t *self, pubsub_sender_t *sender)
{
    sender->status = SENDER_RUNNING;
    sender->silent_since = sender->running_at = self->now;
    s_assume_losses (self, sender, sender->has_published || !sender->was_cut_off, 0);
    sender->was_cut_off = true;
    sender->has_ended = false;
}

void
pubsub_senders_turn (pubsub_t *self)
{
    pubsub_tallies_t *tallies = &self->tallies;
    for (uint32_t at = tallies->senders_count; at-- > 0;) {
        pubsub_sender_t *sender = &tallies->senders[at];
        if (sender->silent_since < tallies->checked_since) { // No reports are expected yet.
            sender->known_since = sender->silent_since = tallies->checked_since;
            if (sender->status == SENDER_RETURNING)
                sender->status = SENDER_RUNNING;
        }
        if (sender->status == SENDER_RUNNING)
            sender->running_at = self->now;
        sender->has_published |= sender->takes_publishers;
        //  A planned stop ends with a final report. If that does not arrive, the member was cut off.
        sender->was_cut_off |= sender->is_stopping;
        bool is_silent = self->now >= sender->silent_since + TALLY_SILENCE_MS;
        if (is_silent && sender->status < SENDER_MISSING)
            s_note_cut (self, sender);
        else if (is_silent && self->now >= sender->leased_until)
            s_process_ended (self, sender);
        if (sender->status == SENDER_REMOVED && sender->has_ended
            && self->now >= sender->running_at + TALLY_SILENCE_MS)
            *sender = tallies->senders[--tallies->senders_count];
    }
}
