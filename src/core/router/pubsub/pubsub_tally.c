//  pubsub_tally: sends this node's reports of message counts, and checks those of other members (tally.h).
//
//  A new subscription can look like a loss, because a report may reach the receiver before the sender knows
//  the subscription. Changed counts are therefore reported before every answer to a barrier. The mismatch
//  then shows while the subscription is still unconfirmed, and gateways ignore it for such subscriptions.
//
//  A subscription is confirmed without the answer of a member that is unreachable or has not started yet.
//  That member's first report therefore also says whether it has published a message that it did not send
//  here. This counts as a loss too, and so concerns only subscriptions that were confirmed without an answer.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "base/timer_heap.h"
#include "pubsub_impl.h"

#define S_SPARE_SOURCES 4 // Counts that a topic keeps for members that may return

static bool
s_has_receivers (const topic_t *topic, topic_hop_t hop)
{
    return hop == TOPIC_HOP_LOCAL ? topic->here > 0 : topic->members > 0;
}

//  Moves a topic to the end of a queue. NULL removes it from its present one.
static void
s_move (topic_t *topic, topic_hop_t hop, struct topic_queue *queue)
{
    if (topic->hops[hop].queue)
        TAILQ_REMOVE (topic->hops[hop].queue, topic, hops[hop].link);
    topic->hops[hop].queue = queue;
    if (queue)
        TAILQ_INSERT_TAIL (queue, topic, hops[hop].link);
}

void
pubsub_tally_init (pubsub_t *self)
{
    self->tallies.process = tally_process (hash_random (&self->streams)) | (TALLY_FLAGS + 1);
    //  Only sentinel mode announces a first publisher, and the other members may be in that mode.
    self->tallies.flags = self->config.sentinel_mode ? 0 : TALLY_HAS_PUBLISHED;
    for (topic_hop_t hop = 0; hop < TOPIC_HOPS; hop++) {
        TAILQ_INIT (&self->tallies.hops[hop].changed);
        TAILQ_INIT (&self->tallies.hops[hop].reported);
    }
}

void
pubsub_set_time (pubsub_t *self, uint64_t now)
{
    pubsub_tallies_t *tallies = &self->tallies;
    self->now = now;
    if (!tallies->hops[TOPIC_HOP_LOCAL].is_wanted)
        tallies->checked_since = now;
}

static uint64_t
s_sent_to_members (const topic_output_t *output)
{
    return output->numbered - output->batched;
}

//  Only a pattern that can match a hidden channel has the second scope.
static tally_scope_t
s_last_scope (const topic_t *topic)
{
    return topic->kind == TOPIC_PATTERN && redis_pattern_may_hide (topic_name (topic)) ? TALLY_NATIVE
                                                                                       : TALLY_ALL;
}

//  The report goes out in this turn, before another member's join can replace these values.
static void
s_member_joined (pubsub_t *self, topic_t *topic)
{
    for (tally_scope_t scope = TALLY_ALL; scope <= s_last_scope (topic); scope++) {
        topic_output_t *output = &topic->outputs[scope];
        if (!output->last_at && !output->batched)
            output->last_at = recent_channels_last (&self->tallies.recent, (topic_kind_t) topic->kind,
                                                    topic_name (topic), scope);
        output->before_join_at = output->last_at;
        output->count_at_join = s_sent_to_members (output);
    }
    self->tallies.hops[TOPIC_HOP_MESH].report_at = 0;
}

void
pubsub_tally_changed (pubsub_t *self, topic_t *topic)
{
    for (topic_hop_t hop = 0; hop < TOPIC_HOPS; hop++) {
        struct topic_queue *queue = s_has_receivers (topic, hop) ? &self->tallies.hops[hop].changed : NULL;
        if (topic->hops[hop].queue != queue)
            s_move (topic, hop, queue);
    }
}

static void
s_report_all_again (pubsub_t *self)
{
    pubsub_hop_t *mesh = &self->tallies.hops[TOPIC_HOP_MESH];
    while (!TAILQ_EMPTY (&mesh->reported))
        s_move (TAILQ_FIRST (&mesh->reported), TOPIC_HOP_MESH, &mesh->changed);
}

void
pubsub_tally_subscribers_changed (pubsub_t *self, topic_t *topic)
{
    bool has_new_member = topic->members > topic->known_members;
    topic->known_members = topic->members;
    if (topic_is_tally (topic)) {
        for (topic_hop_t hop = 0; hop < TOPIC_HOPS; hop++)
            self->tallies.hops[hop].is_wanted = s_has_receivers (topic, hop);
        //  It may have missed the first reports of its topics, and needs them before its barrier ends.
        if (has_new_member)
            s_report_all_again (self);
        return;
    }
    pubsub_tally_changed (self, topic);
    if (has_new_member)
        s_member_joined (self, topic);
    if (topic->here && !topic->subscribed_at) {
        topic->subscribed_at = self->now;
        topic->confirm_round = self->syncs.begun + 1;
    }
    if (topic->here)
        return;
    topic->subscribed_at = 0;
    mem_free (topic->sources);
    topic->sources = NULL;
    topic->sources_count = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Sending reports

//  A Redis client's pattern receives key events only if it names the server's channels.
static bool
s_has_events (const topic_t *topic, tally_scope_t scope)
{
    return topic->matches_events && redis_pattern_is_internal (topic_name (topic)) == (scope == TALLY_ALL);
}

//  Some messages are lost before their topics are known. They count for every topic that they could match.
static uint64_t
s_count (const pubsub_t *self, const topic_t *topic, topic_hop_t hop, tally_scope_t scope)
{
    const topic_output_t *output = &topic->outputs[scope];
    return (hop == TOPIC_HOP_LOCAL ? topic->passed - output->batched : s_sent_to_members (output))
           + (s_has_events (topic, scope) ? self->losses : 0)
           + (topic->kind == TOPIC_PATTERN ? self->tallies.failed_matches : 0);
}

//  Storage actors publish no key events while this member knows no subscriber, so any of them may have been
//  this topic's.
static uint64_t
s_age (const pubsub_t *self, const topic_t *topic, tally_scope_t scope, uint64_t published_at)
{
    const _Atomic uint64_t *skipped_at = self->config.events_skipped_at;
    if (skipped_at && s_has_events (topic, scope) && *skipped_at > published_at)
        published_at = sooner (*skipped_at, self->now);
    return tally_age (published_at, self->now);
}

static tally_entry_t
s_entry (const pubsub_t *self, const topic_t *topic, topic_hop_t hop, tally_scope_t scope)
{
    const topic_output_t *output = &topic->outputs[scope];
    tally_entry_t entry = { .kind = (topic_kind_t) topic->kind,
                            .name = topic_name (topic),
                            .count = s_count (self, topic, hop, scope),
                            .scope = scope };
    if (hop == TOPIC_HOP_MESH) {
        entry.since_join = s_sent_to_members (output) - output->count_at_join;
        entry.before_join_age = s_age (self, topic, scope, output->before_join_at);
        entry.last_age = s_age (self, topic, scope, output->last_at);
    }
    return entry;
}

//  Reports the topics at the head of a queue, as many as fit in one batch. Other members also get empty
//  reports, from which they know that this one can still reach them.
static void
s_send_report (pubsub_t *self, topic_hop_t hop, struct topic_queue *queue)
{
    buf_t report = BUF_INIT;
    const topic_t *last = TAILQ_LAST (queue, topic_queue);
    for (topic_t *topic = NULL; topic != last && report.size < PUBSUB_BATCH;) {
        topic = TAILQ_FIRST (queue);
        tally_scope_t last_scope = hop == TOPIC_HOP_MESH && self->tallies.reports_native
                                       ? s_last_scope (topic)
                                       : TALLY_ALL;
        for (tally_scope_t scope = TALLY_ALL; scope <= last_scope; scope++) {
            tally_entry_t entry = s_entry (self, topic, hop, scope);
            tally_add_entry (&report, &entry);
        }
        s_move (topic, hop, &self->tallies.hops[hop].reported);
    }
    uint64_t number = self->tallies.process | (hop == TOPIC_HOP_MESH ? self->tallies.flags : 0);
    message_t message = { self->config.node, bytes_str (TALLY_CHANNEL), number, buf_bytes (&report) };
    buf_reset (&self->body);
    message_add (&self->body, &message);
    if ((last || hop == TOPIC_HOP_MESH) && !report.failed && !self->body.failed)
        self->port.send (self->port.arg, TALLY_TOPIC, buf_bytes (&self->body), hop == TOPIC_HOP_LOCAL,
                         hop == TOPIC_HOP_MESH);
    buf_clear (&report);
}

void
pubsub_tally_report (pubsub_t *self, topic_hop_t hop)
{
    struct topic_queue *changed = &self->tallies.hops[hop].changed;
    if (!self->tallies.hops[hop].is_wanted)
        return;
    while (!TAILQ_EMPTY (changed))
        s_send_report (self, hop, changed);
}

static uint64_t
s_turn (pubsub_t *self, topic_hop_t hop)
{
    pubsub_hop_t *state = &self->tallies.hops[hop];
    if (!state->is_wanted)
        return UINT64_MAX;
    if (self->now >= state->repeat_at) {
        s_send_report (self, hop, &state->reported);
        state->repeat_at = self->now + TALLY_REPEAT_MS;
    }
    if (!TAILQ_EMPTY (&state->changed) && self->now >= state->report_at) {
        pubsub_tally_report (self, hop);
        state->report_at = self->now + TALLY_MS;
    }
    uint64_t next = state->repeat_at - self->now;
    return TAILQ_EMPTY (&state->changed) ? next : sooner (next, state->report_at - self->now);
}

uint64_t
pubsub_tally_turn (pubsub_t *self)
{
    uint64_t next = s_turn (self, TOPIC_HOP_MESH);
    return sooner (next, s_turn (self, TOPIC_HOP_LOCAL));
}

void
pubsub_tally_client_published (pubsub_t *self)
{
    if (self->tallies.flags & TALLY_HAS_PUBLISHED)
        return;
    self->tallies.flags |= TALLY_HAS_PUBLISHED;
    self->tallies.hops[TOPIC_HOP_MESH].repeat_at = 0;
    pubsub_announcement_begin (self);
}

void
pubsub_tally_finish (pubsub_t *self)
{
    pubsub_hop_t *mesh = &self->tallies.hops[TOPIC_HOP_MESH];
    if (!mesh->is_wanted)
        return;
    self->tallies.flags |= TALLY_IS_FINAL;
    s_report_all_again (self);
    pubsub_tally_report (self, TOPIC_HOP_MESH);
    s_send_report (self, TOPIC_HOP_MESH, &mesh->changed); // The empty one
}

//  ------------------------------------------------------------------------------------------------
//  Checking the reports of other members

static topic_source_t *
s_find_source (const topic_t *topic, node_id_t member)
{
    for (uint32_t at = 0; at < topic->sources_count; at++)
        if (topic->sources[at].member == member)
            return &topic->sources[at];
    return NULL;
}

static bool
s_is_live (const pubsub_t *self, node_id_t member)
{
    for (uint32_t at = 0; at < self->members_count; at++)
        if (self->members[at] == member)
            return true;
    return false;
}

//  Once a topic has many entries of members that are not live, one of those is reused. Returns NULL if out of
//  memory.
static topic_source_t *
s_add_source (const pubsub_t *self, topic_t *topic, node_id_t member)
{
    uint32_t at = topic->sources_count > self->members_count + S_SPARE_SOURCES ? 0 : topic->sources_count;
    while (at < topic->sources_count && s_is_live (self, topic->sources[at].member))
        at++;
    if (at == topic->sources_count) {
        topic_source_t *sources = mem_resize (topic->sources, (at + 1) * sizeof *sources);
        if (!sources)
            return NULL;
        topic->sources = sources;
        topic->sources_count++;
    }
    topic->sources[at] = (topic_source_t) { .member = member };
    return &topic->sources[at];
}

//  Returns NULL if out of memory.
static topic_source_t *
s_source (const pubsub_t *self, topic_t *topic, node_id_t member)
{
    topic_source_t *source = s_find_source (topic, member);
    return source ? source : s_add_source (self, topic, member);
}

void
pubsub_tally_relayed (pubsub_t *self, topic_t *topic, node_id_t member, bytes_t body)
{
    mp_reader_t reader;
    message_t message;
    bool broken;
    uint64_t counts[TALLY_SCOPES] = {};
    if (!message_open (body, &reader))
        return;
    while (message_next (&reader, &message, &broken))
        counts[tally_scope ((topic_kind_t) topic->kind, topic_name (topic), message.channel)]++;
    topic_source_t *source = s_source (self, topic, member);
    for (tally_scope_t scope = TALLY_ALL; source && scope < TALLY_SCOPES; scope++) {
        source->tallies[scope].count += counts[scope];
        source->unreported[scope] += counts[scope];
    }
    topic->passed += counts[TALLY_ALL];
    pubsub_tally_changed (self, topic);
}

//  With TALLY_ALL, the gateways will expect one more message than they receive.
static void
s_pass_on_loss (pubsub_t *self, topic_t *topic, tally_scope_t scope)
{
    topic->passed += scope == TALLY_ALL;
    pubsub_tally_changed (self, topic);
    pubsub_natives_lose (self, topic);
}

void
pubsub_tally_assume_loss (pubsub_t *self, topic_t *topic, const pubsub_sender_t *sender,
                          bool may_have_published)
{
    const topic_source_t *source = s_find_source (topic, sender->member);
    bool is_accounted_for = source && source->is_final
                            && source->tallies[TALLY_ALL].process == sender->process;
    if (!is_accounted_for && (may_have_published || topic->matches_events) && !topic_is_tally (topic))
        s_pass_on_loss (self, topic,
                        may_have_published || s_has_events (topic, TALLY_ALL) ? TALLY_ALL : TALLY_NATIVE);
}

static void
s_check_entry (pubsub_t *self, const message_t *report, const tally_entry_t *entry)
{
    topic_t *topic = topics_find (self->topics, entry->kind, entry->name);
    if (!topic || !topic->here || topic_is_tally (topic))
        return;
    topic_source_t *source = s_source (self, topic, report->publisher);
    if (!source)
        return;
    uint64_t process = tally_process (report->number);
    message_tally_t *tally = &source->tallies[entry->scope];
    //  After a restart, the unreported messages may include some of the old process. That hides nothing,
    //  because the end of a process that has published counts as a loss anyway (pubsub_senders.c).
    bool has_early_loss = tally->process != process
                          && tally_shows_early_loss (entry, source->unreported[entry->scope]);
    source->unreported[entry->scope] = 0;
    source->is_final = report->number & TALLY_IS_FINAL;
    if (tally_shows_loss (tally, process, entry->count) || has_early_loss)
        s_pass_on_loss (self, topic, entry->scope);
}

void
pubsub_tally_receive (pubsub_t *self, const message_t *report)
{
    mp_reader_t reader = mp_of (report->message);
    for (tally_entry_t entry; tally_next_entry (&reader, &entry);)
        s_check_entry (self, report, &entry);
}
