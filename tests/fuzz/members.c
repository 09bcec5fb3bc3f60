//  members: see members.h.
//  SPDX-License-Identifier: MPL-2.0
#include "members.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/health/alarm.h"
#include "cluster/health/settings_report.h"
#include "data/journal_files/journal_table.h"
#include "lib/inspect.h"
#include "storage/limits/footprint.h"

#define START_MS 1000000
#define WALL_OFFSET UINT64_C (1700000000000)
#define STEP_MS 20
#define BOOTSTRAP_MS 3000
#define BUDGET_MS 20000
#define BUDGET_PACKETS 6000
#define ROUNDS_PER_STEP 8 // Each round delivers the replies to the one before

//  A learner reserves a table for as many entries as a snapshot announces, if they could fit in its memory.
//  Without a limit, a corrupt count would cost a gigabyte and several seconds.
#define MEMORY_LIMIT (8u << 20)

//  A port function must not call the other side directly, because that side may be its caller.
typedef struct {
    peer_type_t type;
    request_msg_t request;
} call_t;

static unsigned
s_index (const fuzz_member_t *member)
{
    return (unsigned) (member - member->members->at);
}

static timestamps_t
s_moment (const members_t *self)
{
    return (timestamps_t) { self->now, WALL_OFFSET + self->now };
}

unsigned
members_find (const members_t *self, node_id_t id)
{
    unsigned index = 0;
    while (index < MEMBERS_MAX && !(self->at[index].cluster && self->at[index].id == id))
        index++;
    return index;
}

//  ------------------------------------------------------------------------------------------------
//  Ports

//  Whatever a member has received, it must send only well-formed messages.
static void
s_check_body (bytes_t body)
{
    peer_head_t head;
    mp_reader_t reader;
    uint32_t fields;
    bool is_valid = peer_open (body, &head, &reader);
    assert (is_valid);
    while (peer_next (&reader, &fields) != PEER_NONE)
        while (is_valid && fields--)
            is_valid = mp_skip (&reader);
    assert (is_valid && fields == 0);
}

static void
s_post (fuzz_member_t *from, plane_t plane, unsigned to, bytes_t body)
{
    members_t *self = from->members;
    s_check_body (body);
    if (to >= MEMBERS_MAX || self->is_cut[plane][s_index (from)][to])
        return;
    packet_t packet = { plane, to, BUF_INIT };
    buf_add (&packet.body, body.data, body.size);
    buf_add (&self->queue, &packet, sizeof packet);
}

static void
s_send_control (void *arg, node_id_t to, const char *endpoint, bytes_t body)
{
    bytes_t host = bytes_str (endpoint);
    bool is_known = bytes_strip_prefix (&host, "tcp://n") && host.size;
    s_post (arg, PLANE_CONTROL, is_known ? (unsigned) (*host.data - '0') : MEMBERS_MAX, body);
}

static void
s_send_data (void *arg, node_id_t to, uint32_t actor, bytes_t body)
{
    fuzz_member_t *member = arg;
    s_post (member, PLANE_DATA, members_find (member->members, to), body);
}

static void
s_stream (void *arg, node_id_t to, uint32_t actor, buf_t *body)
{
    s_send_data (arg, to, actor, buf_bytes (body));
    buf_clear (body);
}

static size_t
s_stream_room (void *arg)
{
    return SIZE_MAX;
}

static void
s_ask (void *arg, peer_type_t type, const request_msg_t *request)
{
    fuzz_member_t *member = arg;
    buf_add (&member->calls, &(call_t) { type, *request }, sizeof (call_t));
}

static void
s_hand_over (void *arg, uint32_t partition, uint64_t epoch, node_id_t node)
{
    s_ask (arg, PEER_HANDOVER_PLEASE,
           &(request_msg_t) { .partition = partition, .epoch = epoch, .node = node });
}

static void
s_offer (void *arg, uint32_t partition, uint64_t epoch)
{
    s_ask (arg, PEER_OFFER_PLEASE, &(request_msg_t) { .partition = partition, .epoch = epoch });
}

static void
s_event (void *arg, cluster_event_t event, uint32_t partition, node_id_t node, const char *text)
{
    buf_t json = BUF_INIT;
    event_encode (&(event_record_t) { .kind = event, .node = "n", .partition = partition, .text = text },
                  &json);
    buf_clear (&json);
}

static void
s_moved (void *arg, const struct migration_info *move)
{
}

static void
s_release (void *arg, unsigned tag, const bytes_t *before, size_t before_count, const bytes_t *frames,
           size_t count, uint64_t records)
{
    mp_reader_t reader;
    bool is_reply = count > 0 && wire_open (frames[0], &reader);
    assert (is_reply);
}

static buf_t *
s_journal (void *arg, uint64_t batch)
{
    fuzz_member_t *member = arg;
    member->batch = batch;
    return &member->journal;
}

static bool
s_keep_vote (void *arg, const cluster_vote_t *vote)
{
    fuzz_member_t *member = arg;
    view_destroy (&member->voted_view);
    member->vote = *vote;
    member->vote.view = member->voted_view = view_copy (vote->view);
    member->vote.encoded = bytes_of (NULL, 0);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Starting and stopping

static void
s_start_cluster (fuzz_member_t *member, bool returns, uint8_t level)
{
    static const char *const seeds[] = { "tcp://n0:1", "tcp://n1:1", "tcp://n2:1" };
    const members_t *self = member->members;
    cluster_config_t config = {
        .self = { .id = member->id, .weight = 100, .beacon_port = 1, .router_port = 2, .actors = 1 },
        .partitions = MEMBERS_PARTITIONS,
        .level = level,
        .copies = self->replicas,
        .voters_max = MEMBERS_FOUNDERS,
        .expect = self->now == START_MS ? MEMBERS_FOUNDERS : 0,
        .seeds = seeds,
        .seeds_count = MEMBERS_FOUNDERS,
        .moves_max = 2,
        .restart_wait = 1000,
        .return_wait = 2000,
        .slow_wait = 100,
        .vote = returns ? &member->vote : NULL,
        .load_time = { .last_write = returns ? member->stopped_at : 0, .offset = WALL_OFFSET },
        .timing = { .lease = 800, .detection = 450, .forget = 3000, .era = 5000, .meet = 30000 },
        .random = { (uint8_t) member->id, (uint8_t) member->starts, 1 }
    };
    config.self.client_ports[0] = 3;
    config.self.peer_ports[0] = 4;
    config.self.generation = self->has_disks ? member->starts << MEMBER_STARTS_SHIFT : 0;
    snprintf (config.self.name, sizeof config.self.name, "n%u", s_index (member));
    snprintf (config.self.host, sizeof config.self.host, "n%u", s_index (member));
    cluster_port_t port = {
        member, s_send_control, s_event, s_hand_over, self->has_disks ? s_keep_vote : NULL, s_offer, NULL
    };
    member->cluster = cluster_new (&config, &port, &member->lease, self->now);
    assert (member->cluster);
}

//  Reads the journal back. Each record counts as a block, whose position is its offset.
static bool
s_load (fuzz_member_t *member)
{
    timestamps_t moment = s_moment (member->members);
    restore_clock_t clock = { moment.now, moment.now - (moment.wall - member->stopped_at) };
    journal_table_t table;
    journal_record_t record;
    bool is_loaded = journal_table_begin (&table, JOURNAL_PLACES * MEMBERS_PARTITIONS);
    storage_return (member->storage, moment, member->stopped_at);
    for (int pass = 0; pass < 2; pass++) {
        bytes_t rest = buf_bytes (&member->journal);
        for (bytes_t from = rest; is_loaded && journal_record_next (&record, &rest); from = rest) {
            uint64_t position = JOURNAL_HEAD + member->journal.size - from.size;
            if (pass == 0)
                journal_table_note (&table, position, bytes_of (from.data, from.size - rest.size));
            else if (journal_table_wants (&table, position, &record))
                is_loaded = storage_restore (member->storage, &record, &clock);
        }
    }
    journal_table_end (&table);
    return is_loaded && storage_restored (member->storage);
}

//  Small limits and short intervals bring out rare messages within a few seconds.
static bool
s_start_storage (fuzz_member_t *member, bool returns)
{
    bool has_disk = member->members->has_disks;
    storage_config_t config = { .actors = 1,
                                .partitions = MEMBERS_PARTITIONS,
                                .maps_max = 16,
                                .key_max = 1000,
                                .value_max = 1 << 20,
                                .memory_limit = MEMORY_LIMIT,
                                .entries_limit = s_index (member) == 1 ? 40 : 0,
                                .policy = MAP_POLICY_LRU,
                                .batch_max = 100,
                                .silence = 450,
                                .slow_wait = 100,
                                .move_bytes = 1024,
                                .ap_round = 500,
                                .verify_step = 8,
                                .durable = has_disk ? DURABLE_ALWAYS : DURABLE_NOT,
                                .member = has_disk,
                                .returns = returns };
    if (returns)
        memcpy (config.seed, member->voted_view->seed, sizeof config.seed);
    member->storage = storage_new (&config, NULL);
    assert (member->storage);
    if (has_disk && !s_load (member))
        return false;
    storage_port_t port = { .arg = member,
                            .send = s_send_data,
                            .stream = s_stream,
                            .stream_room = s_stream_room,
                            .moved = s_moved,
                            .ask = s_ask,
                            .journal = s_journal,
                            .release = s_release };
    storage_join (member->storage, member->id, &member->lease, &port);
    return true;
}

static void
s_start (members_t *self, unsigned index, uint8_t level)
{
    fuzz_member_t *member = &self->at[index];
    bool returns = member->voted_view && member->vote.committed;
    member->members = self;
    if (!returns) {
        member->id = 1 + index + MEMBERS_MAX * member->starts;
        member->stopped_at = s_moment (self).wall;
        buf_reset (&member->journal);
    }
    member->starts++;
    member->lease = (lease_t) { 0 };
    member->view_version = member->batch = member->synced = 0;
    member->cluster_due = member->storage_due = member->tick_due = 0;
    member->is_stopping = false;
    s_start_cluster (member, returns, level);
    if (!s_start_storage (member, returns))
        members_kill (self, index);
}

void
members_start (members_t *self, unsigned index)
{
    if (!self->at[index].cluster)
        s_start (self, index, VIEW_LEVEL);
}

void
members_kill (members_t *self, unsigned index)
{
    fuzz_member_t *member = &self->at[index];
    if (!member->cluster)
        return;
    storage_verify (member->storage);
    storage_destroy (&member->storage);
    cluster_destroy (&member->cluster);
    buf_clear (&member->calls);
    member->stopped_at = s_moment (self).wall;
}

static bool
s_all_serve (const members_t *self)
{
    for (const fuzz_member_t *member = self->at; member < self->at + MEMBERS_FOUNDERS; member++) {
        const member_t *own = member->cluster && member->view_version
                                  ? view_member (cluster_view (member->cluster), member->id)
                                  : NULL;
        if (!own || !lease_valid (&member->lease, own->generation, self->now))
            return false;
    }
    return true;
}

bool
members_bootstrap (members_t *self, uint8_t level)
{
    self->now = START_MS;
    for (unsigned index = 0; index < MEMBERS_FOUNDERS; index++)
        s_start (self, index, level);
    for (unsigned waited = 0; waited < BOOTSTRAP_MS && !s_all_serve (self); waited += STEP_MS)
        members_run (self, STEP_MS);
    return s_all_serve (self);
}

void
members_clear (members_t *self)
{
    for (unsigned index = 0; index < MEMBERS_MAX; index++) {
        members_kill (self, index);
        buf_clear (&self->at[index].journal);
        view_destroy (&self->at[index].voted_view);
    }
    packet_t packet;
    for (bytes_t rest = buf_bytes (&self->queue); bytes_take (&rest, &packet, sizeof packet);)
        buf_clear (&packet.body);
    buf_clear (&self->queue);
}

//  ------------------------------------------------------------------------------------------------
//  Turns

//  As in a server, the storage actor decodes its own copy. So every adopted view must survive the codec.
static void
s_pass_view (fuzz_member_t *member)
{
    const view_t *view = cluster_view (member->cluster);
    if (!view || view->version <= member->view_version
        || (!member->view_version && !view_member (view, member->id))
        || cluster_time_state (member->cluster) != CLUSTER_TIME_KNOWN)
        return;
    buf_t encoded = BUF_INIT;
    const char *why;
    view_encode (view, &encoded);
    view_t *copy = view_decode (buf_bytes (&encoded), &why);
    if (!copy)
        fprintf (stderr, "a member has adopted an invalid view: %s\n", why);
    assert (copy);
    storage_set_view (member->storage, copy, member->members->now);
    member->view_version = view->version;
    member->storage_due = 0;
    view_destroy (&copy);
    buf_clear (&encoded);
}

static void
s_make_calls (fuzz_member_t *member)
{
    uint64_t now = member->members->now;
    buf_t calls = member->calls;
    call_t call;
    member->calls = (buf_t) BUF_INIT;
    for (bytes_t rest = buf_bytes (&calls); bytes_take (&rest, &call, sizeof call);) {
        const request_msg_t *request = &call.request;
        if (call.type == PEER_HANDOVER_PLEASE)
            storage_hand_over (member->storage, (uint32_t) request->partition, request->epoch, request->node);
        else if (call.type == PEER_OFFER_PLEASE)
            storage_offer (member->storage, (uint32_t) request->partition, request->epoch);
        else
            cluster_submit (member->cluster, call.type, request, now);
        member->cluster_due = member->storage_due = 0;
    }
    buf_clear (&calls);
}

static void
s_storage_turn (fuzz_member_t *member)
{
    storage_t *storage = member->storage;
    uint64_t now = member->members->now;
    storage_clocks (storage, s_moment (member->members));
    storage_flush (storage, now);
    storage_turn (storage, now);
    if (now >= member->tick_due)
        member->tick_due = now + sooner (storage_tick (storage, now), 500);
    uint64_t wait = sooner (storage_replicate (storage, now), member->tick_due - now);
    member->storage_due = now + sooner (wait, storage_resume (storage, now));
    storage_flush (storage, now);
    if (member->batch > member->synced) {
        member->synced = member->batch;
        storage_synced (storage, member->synced, now);
        storage_flush (storage, now);
    }
    buf_reset (storage_settled (storage));
}

static void
s_turn (members_t *self, unsigned index)
{
    fuzz_member_t *member = &self->at[index];
    if (!member->cluster)
        return;
    s_make_calls (member);
    if (self->now >= member->cluster_due) {
        cluster_clock (member->cluster, self->now, s_moment (self).wall);
        member->cluster_due = cluster_tick (member->cluster, self->now);
        s_pass_view (member);
    }
    if (self->now >= member->storage_due)
        s_storage_turn (member);
    if (cluster_state (member->cluster) > CLUSTER_MEMBER
        || cluster_time_state (member->cluster) == CLUSTER_TIME_RELOAD
        || (member->is_stopping && cluster_stop_work (member->cluster).is_done))
        members_kill (self, index);
}

void
members_deliver (members_t *self, const packet_t *packet)
{
    fuzz_member_t *member = &self->at[packet->to];
    if (!member->cluster || self->delivered >= BUDGET_PACKETS)
        return;
    self->delivered++;
    //  AddressSanitizer sees a read past the end only if the block has exactly the body's size.
    uint8_t *body = malloc (packet->body.size);
    assert (body);
    memcpy (body, packet->body.data, packet->body.size);
    if (packet->plane == PLANE_CONTROL) {
        cluster_receive (member->cluster, bytes_of (body, packet->body.size), self->now);
        member->cluster_due = 0;
    } else {
        storage_clocks (member->storage, s_moment (self));
        storage_peer (member->storage, bytes_of (body, packet->body.size), self->now);
        member->storage_due = 0;
    }
    free (body);
}

static void
s_deliver_queue (members_t *self)
{
    buf_t queue = self->queue;
    packet_t packet;
    self->queue = (buf_t) BUF_INIT;
    for (bytes_t rest = buf_bytes (&queue); bytes_take (&rest, &packet, sizeof packet);) {
        self->intercept (self->arg, &packet);
        members_deliver (self, &packet);
        buf_clear (&packet.body);
    }
    buf_clear (&queue);
}

void
members_run (members_t *self, uint64_t milliseconds)
{
    uint64_t end = sooner (self->now + sooner (milliseconds, BUDGET_MS), START_MS + BUDGET_MS);
    for (; self->now < end && self->delivered < BUDGET_PACKETS; self->now += STEP_MS)
        for (unsigned round = 0; round == 0 || (round < ROUNDS_PER_STEP && self->queue.size); round++) {
            s_deliver_queue (self);
            for (unsigned index = 0; index < MEMBERS_MAX; index++)
                s_turn (self, index);
        }
}

//  ------------------------------------------------------------------------------------------------
//  Clients and operators

static fuzz_member_t *
s_primary (members_t *self, uint32_t partition)
{
    for (fuzz_member_t *member = self->at; member < self->at + MEMBERS_MAX; member++)
        if (member->cluster && storage_partition_state (member->storage, partition).role == ROLE_PRIMARY)
            return member;
    return NULL;
}

void
members_request (members_t *self, uint32_t partition, bytes_t body)
{
    fuzz_member_t *member = s_primary (self, partition);
    if (!member)
        return;
    buf_t out = BUF_INIT, attached = BUF_INIT;
    bytes_t route = bytes_str ("client");
    request_batch_t batch = { .attached = &attached,
                              .moment = s_moment (self),
                              .body_size = body.size,
                              .before = &route,
                              .before_count = 1 };
    bool is_valid = wire_open (body, &batch.reader);
    assert (is_valid);
    wire_begin (&out);
    storage_clocks (member->storage, batch.moment);
    storage_batch (member->storage, &batch, &out, SIZE_MAX);
    if (storage_settle (member->storage, &batch, &out, self->now) == STORAGE_WAIT)
        storage_hold (member->storage, &batch, 0, &route, 1, &out, self->now);
    member->storage_due = 0;
    buf_clear (&out);
    buf_clear (&attached);
}

static void
s_prepare_reports (fuzz_member_t *member)
{
    uint64_t now = member->members->now;
    buf_t report = BUF_INIT;
    alarms_t alarms = { 0 };
    alarms_raise (&alarms, FINDING_DAMAGED, 1, 2, bytes_str ("m"), now);
    alarms_encode (&alarms, now, &report);
    cluster_set_report (member->cluster, buf_bytes (&report));
    buf_reset (&report);
    storage_encode_sizes (member->storage, now, &report);
    cluster_set_sizes (member->cluster, 0, buf_bytes (&report));
    buf_reset (&report);
    settings_report_add (&report, REPORTED_VALUE, "limits.maps", "16");
    cluster_set_settings (member->cluster, MAP_POLICY_LRU, buf_bytes (&report));
    buf_clear (&report);
}

static void
s_describe (void *arg, const finding_t *finding)
{
    buf_t text = BUF_INIT;
    finding_describe (finding, arg, &text);
    buf_clear (&text);
}

void
members_check_health (members_t *self, unsigned index)
{
    fuzz_member_t *member = &self->at[index];
    for (fuzz_member_t *other = self->at; other < self->at + MEMBERS_MAX; other++)
        if (other->cluster)
            s_prepare_reports (other);
    uint64_t survey = member->cluster ? cluster_survey (member->cluster, self->now) : 0;
    member->cluster_due = 0;
    members_run (self, 2 * STEP_MS);
    view_t *view = member->cluster ? cluster_observe (member->cluster, survey) : NULL;
    if (!view)
        return;
    for (uint32_t at = 0; at < view->members_count; at++) {
        alarms_t alarms = { 0 };
        alarms_decode (&alarms, cluster_report (member->cluster, survey, view->members[at].id), self->now);
    }
    cluster_find_capacity (member->cluster, view, s_describe, view);
    cluster_find_settings (member->cluster, view, s_describe, view);
    health_find (&(health_t) { .view = view, .node = member->id, .leased = true }, s_describe, view);
    view_destroy (&view);
}
