//  link_monitor: probes the links between storage actors when they are in doubt, relays messages around a
//  link that fails, and reports it to the coordinator (ADR 44). Nothing is probed while replication makes
//  progress.
//
//  A primary that waits for a backup probes it. Without an answer it sends its messages through a third
//  member, and probes that one as well. The third member probes the backup. So the coordinator learns the
//  state of all three links, which is what it needs to tell who is at fault
//  (cluster/membership/quarantine.c).
//
//  On a slow link, a probe waits behind this member's data and its answer behind the other member's. That
//  time does not count as long as the data moves (link_traffic.h).
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "replica.h"

//  A probe spans several packets, so that a path which drops only full-sized packets fails the test.
#define S_PADDING 4096
#define S_SCRATCH_KEPT (64u << 10)
#define S_CONNECTIONS 16     // This many connections may share a link of the speed PEER_SLOWEST_LINK
#define S_EXCUSED_MAX 60000  // Milliseconds. The slowest link empties a full send queue within this time
#define S_CONGESTION_MS 2000 // How long after a slow transfer TCP may need to revive a starved connection
#define S_STARVED_MAX 6000   // The longest standstill that other connections' transfers explain

void
storage_measure_links (storage_t *self, link_traffic_fn *measure, link_congestion_t *congestion)
{
    self->replication->measure_link = measure;
    self->replication->congestion = congestion;
}

outbox_t *
link_monitor_outbox (storage_t *self, node_id_t node, uint32_t actor)
{
    for (uint32_t at = 0; at < self->replication->outbox_count; at++)
        if (self->replication->outboxes[at].node == node && self->replication->outboxes[at].actor == actor)
            return &self->replication->outboxes[at];
    //  Reuse the outbox of a member that has left
    for (uint32_t at = 0; at < self->replication->outbox_count; at++) {
        outbox_t *outbox = &self->replication->outboxes[at];
        if (!outbox->body.size && !view_member (self->cluster.view, outbox->node)) {
            *outbox = (outbox_t) { .node = node, .actor = actor, .body = outbox->body };
            return outbox;
        }
    }
    if (!mem_reserve (&self->replication->outboxes, &self->replication->outbox_room,
                      self->replication->outbox_count, sizeof (outbox_t)))
        return NULL;
    self->replication->outboxes[self->replication->outbox_count] = (outbox_t) { .node = node,
                                                                                .actor = actor };
    return &self->replication->outboxes[self->replication->outbox_count++];
}

//  ------------------------------------------------------------------------------------------------
//  The monitor's own messages always take the direct link

static void
s_send (storage_t *self, node_id_t to, uint32_t actor, const peer_message_t *message)
{
    buf_t *out = &self->replication->link_message;
    buf_reset (out);
    peer_begin (
        out, &(peer_head_t) { .cluster = self->cluster.view->cluster, .from = self->cluster.self, .to = to });
    peer_encode (out, message);
    if (!out->failed)
        self->cluster.port.send (self->cluster.port.arg, to, actor, buf_bytes (out));
    if (out->room > S_SCRATCH_KEPT)
        buf_clear (out);
}

static void
s_send_probe (storage_t *self, peer_type_t type, node_id_t to, uint32_t actor, uint64_t sent_at)
{
    static const uint8_t s_padding[S_PADDING];
    probe_msg_t probe = { self->config.index, sent_at, bytes_of (s_padding, sizeof s_padding) };
    s_send (self, to, actor, &(peer_message_t) { type, .probe = probe });
}

//  ------------------------------------------------------------------------------------------------
//  Probing

static bool
s_is_peer (const storage_t *self, const member_t *member)
{
    return member && member->id != self->cluster.self && member->actors && member->status != MEMBER_SUSPECT;
}

static link_traffic_t
s_measure (const storage_t *self, const outbox_t *outbox)
{
    link_traffic_fn *measure = self->replication->measure_link;
    return measure ? measure (self->cluster.port.arg, outbox->node, outbox->actor) : (link_traffic_t) { 0 };
}

//  Returns the link if it is being probed; NULL otherwise.
static link_t *
s_doubt (storage_t *self, node_id_t node, uint32_t actor)
{
    const member_t *member = view_member (self->cluster.view, node);
    outbox_t *outbox = s_is_peer (self, member) && actor < member->actors
                           ? link_monitor_outbox (self, node, actor)
                           : NULL;
    if (!outbox)
        return NULL;
    link_t *link = &outbox->link;
    uint64_t now = self->cluster.now;
    if (!link->failing_since && link->working_at && now - link->working_at < self->config.silence / 2)
        return NULL;
    link->needed_at = now;
    if (!link->failing_since) {
        link->failing_since = link->probed_at = link->measured_at = now;
        s_send_probe (self, PEER_PROBE, node, actor, now);
        link->traffic = s_measure (self, outbox);
    }
    return link;
}

static bool
s_is_busy (const storage_t *self, const link_t *link)
{
    return link->moved_at && self->cluster.now - link->moved_at < self->config.silence;
}

bool
link_monitor_doubt (storage_t *self, node_id_t node, uint32_t actor)
{
    s_doubt (self, node, actor);
    const outbox_t *outbox = link_monitor_outbox (self, node, actor);
    return outbox && s_is_busy (self, &outbox->link);
}

bool
link_monitor_has_drained (storage_t *self, node_id_t node, uint32_t actor, uint64_t *mark)
{
    const outbox_t *outbox = link_monitor_outbox (self, node, actor);
    if (!outbox || outbox->link.relays)
        return true;
    link_traffic_t traffic = s_measure (self, outbox);
    if (!*mark || *mark > traffic.queued) // A new connection counts from zero
        *mark = traffic.queued;
    return traffic.delivered >= *mark;
}

//  Returns how many of the bytes that hold up the first probe or its answer have moved since the last call.
//  Bytes behind the probe prove nothing, because the kernel accepts them even for a thread that hangs. Nor
//  does incoming data before the probe is delivered, because a link may fail in one direction.
static uint64_t
s_bytes_moved (const storage_t *self, outbox_t *outbox)
{
    link_traffic_t before = outbox->link.traffic, traffic = s_measure (self, outbox);
    bool is_same_connection = before.queued && traffic.queued >= before.queued
                              && traffic.delivered >= before.delivered;
    outbox->link.traffic = traffic;
    if (!is_same_connection)
        return 0;
    outbox->link.traffic.queued = before.queued;
    uint64_t sent = sooner (traffic.delivered, before.queued) - sooner (before.delivered, before.queued);
    uint64_t received = traffic.delivered >= before.queued && traffic.received > before.received
                            ? traffic.received - before.received
                            : 0;
    //  Probes and their answers are not data. Of the outgoing ones, only the first is ever counted.
    uint64_t probes = (received ? 3 : 1) * S_PADDING;
    return sent + received > probes ? sent + received - probes : 0;
}

//  Returns the further time that a link is given while this member's network is congested. `earned` is what
//  its own data has earned within the last `elapsed` milliseconds.
static uint64_t
s_allow_for_congestion (const storage_t *self, link_t *link, uint64_t earned, uint64_t elapsed)
{
    link_congestion_t *congestion = self->replication->congestion;
    if (!congestion)
        return 0;
    if (earned >= elapsed) {
        atomic_store (&congestion->until, self->cluster.now + S_CONGESTION_MS);
        link->starved = 0;
        return 0;
    }
    if (self->cluster.now >= atomic_load (&congestion->until))
        return 0;
    uint64_t allowed = sooner (elapsed - earned, S_STARVED_MAX - link->starved);
    link->starved += allowed;
    return allowed;
}

//  Each byte earns the time that it may take on the slowest link, so a link that only trickles still fails.
static void
s_excuse_transfer (const storage_t *self, outbox_t *outbox)
{
    link_t *link = &outbox->link;
    uint64_t earned = s_bytes_moved (self, outbox) * S_CONNECTIONS / PEER_SLOWEST_LINK;
    earned += s_allow_for_congestion (self, link, earned, self->cluster.now - link->measured_at);
    link->measured_at = self->cluster.now;
    earned = sooner (earned, sooner (self->cluster.now - link->failing_since, S_EXCUSED_MAX - link->excused));
    link->failing_since += earned;
    link->excused += earned;
    if (earned)
        link->moved_at = self->cluster.now;
}

//  The time within which a probe must be answered. The other storage actor first handles the log entries that
//  are in flight, for which it gets a millisecond per 64 KiB.
static uint64_t
s_timeout (const storage_t *self)
{
    uint64_t bytes = 0, silence = self->config.silence;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        if (part->role != ROLE_NONE && part->commit < part->sequence)
            bytes += oplog_size (&part->log);
        bytes += part->following->partial_seq ? part->following->partial_size : 0;
    }
    return silence + (bytes >> 16 < 3 * silence ? bytes >> 16 : 3 * silence);
}

static void
s_tick_link (storage_t *self, outbox_t *outbox, uint64_t timeout)
{
    link_t *link = &outbox->link;
    const member_t *member = view_member (self->cluster.view, outbox->node);
    uint64_t now = self->cluster.now, interval = self->config.silence / 4;
    if (!s_is_peer (self, member) || outbox->actor >= member->actors
        || now - link->needed_at > 4 * self->config.silence) {
        *link = (link_t) { .failing_since = 0 };
        return;
    }
    if (now - link->measured_at >= interval / 2) {
        s_excuse_transfer (self, outbox);
        //  Frequent probes from all storage actors would take much of a slow link away from the data.
        if (!s_is_busy (self, link) || now - link->probed_at >= self->config.silence) {
            link->probed_at = now;
            s_send_probe (self, PEER_PROBE, outbox->node, outbox->actor, now);
        }
    }
    link->relays = link->relays || now - link->failing_since >= timeout / 2;
    if (now - link->failing_since >= timeout && now - link->reported_at >= interval) {
        bool first = link->reported_at == 0;
        link->reported_at = now;
        self->cluster.port.ask (self->cluster.port.arg, PEER_LINK_DOWN,
                                &(request_msg_t) { .epoch = LINK_REPLICATION, .node = outbox->node });
        if (first)
            alarms_raise (&self->alarms, FINDING_LINK, 0, 0, bytes_str (member->name), now);
    }
}

//  A quarantined member has no traffic that would show whether its links work again, so it tests two of them.
static void
s_test_quarantine (storage_t *self)
{
    const view_t *view = self->cluster.view;
    const member_t *own = view_member (view, self->cluster.self);
    unsigned tested = 0;
    for (uint32_t index = 0; own && own->quarantined && index < view->members_count && tested < 2; index++) {
        const member_t *member = &view->members[index];
        if (!s_is_peer (self, member))
            continue;
        s_doubt (self, member->id, self->config.index % member->actors);
        tested++;
    }
}

//  True if the member has restarted or stopped being SUSPECT since that view.
static bool
s_has_returned (const storage_t *self, const view_t *before, node_id_t node)
{
    const member_t *was = view_member (before, node), *is = view_member (self->cluster.view, node);
    return was && is && was->generation != is->generation;
}

void
link_monitor_follow_view (storage_t *self, const view_t *before)
{
    for (uint32_t index = 0; before && index < self->replication->outbox_count; index++) {
        outbox_t *outbox = &self->replication->outboxes[index];
        if (s_has_returned (self, before, outbox->node) || s_has_returned (self, before, self->cluster.self))
            outbox->link = (link_t) { .failing_since = 0 };
    }
}

void
link_monitor_tick (storage_t *self, bool paused)
{
    uint64_t timeout = 0;
    bool failing = false;
    if (!self->cluster.view)
        return;
    s_test_quarantine (self);
    for (uint32_t index = 0; index < self->replication->outbox_count; index++) {
        outbox_t *outbox = &self->replication->outboxes[index];
        if (!outbox->link.failing_since)
            continue;
        if (paused)
            outbox->link.failing_since = self->cluster.now;
        timeout = timeout ? timeout : s_timeout (self);
        s_tick_link (self, outbox, timeout);
        failing = failing || outbox->link.reported_at;
    }
    alarms_stand (&self->alarms, FINDING_LINK, failing);
}

//  ------------------------------------------------------------------------------------------------
//  Relaying

static bool
s_is_relayed (const storage_t *self, node_id_t node)
{
    for (uint32_t index = 0; index < self->replication->outbox_count; index++)
        if (self->replication->outboxes[index].node == node && self->replication->outboxes[index].link.relays)
            return true;
    return false;
}

//  A third member, preferably one whose link works; NULL: there is none.
static const member_t *
s_choose_relay (const storage_t *self, node_id_t target)
{
    const view_t *view = self->cluster.view;
    const member_t *chosen = NULL;
    for (uint32_t step = 0; step < view->members_count; step++) {
        const member_t *member = &view->members[((target ^ self->cluster.self) % view->members_count + step)
                                                % view->members_count];
        if (member->id == target || !s_is_peer (self, member))
            continue;
        if (!s_is_relayed (self, member->id))
            return member;
        chosen = chosen ? chosen : member;
    }
    return chosen;
}

void
link_monitor_send (storage_t *self, uint32_t index)
{
    outbox_t *outbox = &self->replication->outboxes[index];
    const member_t *relay = outbox->link.relays ? s_choose_relay (self, outbox->node) : NULL;
    uint32_t actor = relay ? self->config.index % relay->actors : 0;
    if (outbox->link.failing_since)
        outbox->link.needed_at = self->cluster.now;
    if (outbox->body.failed) {
        //  Its content is lost, as any message may be.
    } else if (relay && !LEFT_OUT (relay))
        s_send (self, relay->id, actor,
                PEER_MESSAGE (RELAY, .node = outbox->node, .actor = outbox->actor,
                              .source_actor = self->config.index, .body = buf_bytes (&outbox->body)));
    else
        self->cluster.port.send (self->cluster.port.arg, outbox->node, outbox->actor,
                                 buf_bytes (&outbox->body));
    buf_reset (&outbox->body);
    if (relay)
        s_doubt (self, relay->id, actor);
}

//  ------------------------------------------------------------------------------------------------
//  Receiving

static bool
s_on_relayed (storage_t *self, const relay_msg_t *relayed, bytes_t *body)
{
    peer_head_t head;
    mp_reader_t reader;
    if (relayed->actor >= VIEW_ACTORS_MAX || relayed->source_actor >= VIEW_ACTORS_MAX || body->size
        || !peer_open (relayed->body, &head, &reader) || head.to != relayed->node)
        return false;
    if (relayed->node != self->cluster.self) {
        s_send (self, relayed->node, (uint32_t) relayed->actor,
                &(peer_message_t) { PEER_RELAY, .relay = *relayed });
        s_doubt (self, relayed->node, (uint32_t) relayed->actor);
        return true;
    }
    //  The sender gets no answers on the direct link, so the answers take a detour too.
    link_t *link = s_doubt (self, head.from, (uint32_t) relayed->source_actor);
    if (link)
        link->relays = true;
    *body = relayed->body;
    return true;
}

static void
s_on_answer (storage_t *self, node_id_t from, uint32_t actor, uint64_t sent_at)
{
    //  No commit waits for a quarantined member, so its probes show when it is fast again (commit_waits.c).
    if (sent_at <= self->cluster.now && member_is_slow (view_member (self->cluster.view, self->cluster.self)))
        wait_window_note (&self->replication->commit_waits.round_trips, self->cluster.now - sent_at,
                          self->cluster.now);
    for (uint32_t index = 0; index < self->replication->outbox_count; index++) {
        outbox_t *outbox = &self->replication->outboxes[index];
        if (outbox->node == from && outbox->actor == actor && outbox->link.failing_since
            && self->cluster.now - sent_at < s_timeout (self) + outbox->link.excused)
            outbox->link = (link_t) { .working_at = self->cluster.now, .moved_at = outbox->link.moved_at };
    }
}

bool
link_monitor_receive (storage_t *self, node_id_t from, const peer_message_t *message, bytes_t *relayed)
{
    const probe_msg_t *probe = &message->probe;
    if (message->type == PEER_RELAY)
        return s_on_relayed (self, &message->relay, relayed);
    if (probe->actor >= VIEW_ACTORS_MAX)
        return false;
    if (message->type == PEER_PROBE)
        s_send_probe (self, PEER_PROBE_ACK, from, (uint32_t) probe->actor, probe->sent_at);
    else
        s_on_answer (self, from, (uint32_t) probe->actor, probe->sent_at);
    return true;
}
