//  cluster_link: see cluster_link.h.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster_link.h"

#include <stdio.h>

#include "base/timer_heap.h"
#include "cluster/health/alarm.h"
#include "actors/runtime/bind.h"
#include "host/context.h"
#include "base/mem.h"
#include "storage/intent_monitor.h"
#include "storage/limits/footprint.h"
#include "monitoring/statistics/stats.h"

#define S_DATA_BYTES (1536u << 20) // Of all incomplete messages; one may hold an AP value of 1 GiB
#define S_HEADERS 64               // Of the frames of a message
#define S_MOVES_MAX 64             // Most migrations that are reported
#define S_TELL_MS 500
#define S_ALARMS_MS 200
#define S_SIZES_MS 500

#define S_ENDPOINTS 32

//  Formatting an endpoint takes more instructions than sending a small message, so recent ones are kept.
typedef struct {
    node_id_t node; // 0: unused
    uint32_t actor;
    char text[VIEW_HOST_MAX + 32];
} s_endpoint_t;

//  An incoming connection, and the member at its other end.
typedef struct {
    node_id_t node; // 0: unused
    uint8_t route[ZMTP_SERVER_ROUTE];
} s_sender_t;

struct cluster_link {
    s_endpoint_t endpoints[S_ENDPOINTS]; // According to the present view
    uint32_t index;
    char name[32]; // In the log
    stats_t *counters;
    beacon_link_t beacon;
    zmtp_server_t *data;
    waiting_t waiting;   // Of `data`
    s_sender_t *senders; // By zmtp_server_place
    uint32_t senders_count, senders_room;
    char *endpoint;
    peer_links_t *links;
    multipart_t frames;
    view_t *view;
    uint64_t tell_at; // Time of the next report about migrations
    uint64_t alarms_at;
    uint64_t sizes_at, sizes_digest; // When sizes are measured next, and the last report that was sent
    bool telling;                    // The last report had some
    log_fn_t logger;
    reject_log_t reject_log;
};

static bool
s_bind (cluster_link_t *self, const cluster_link_config_t *config, buf_t *why)
{
    const char *fault = NULL;
    zmtp_server_config_t data = { .frame_max = (uint64_t) config->frame_max,
                                  .message_max = (uint64_t) config->frame_max + S_HEADERS,
                                  .output_max = S_HEADERS,
                                  .waiting = &self->waiting,
                                  .members = true,
                                  .curve = context_listens_with () };
    atomic_store (&self->waiting.most, S_DATA_BYTES);
    self->data = zmtp_server_new (&data, self->counters);
    if (!self->data || !config->data_endpoint)
        return self->data != NULL;
    self->endpoint = zmtp_server_listen (self->data, config->data_endpoint, &fault);
    if (!self->endpoint)
        cannot_bind_for (config->data_endpoint, fault, why);
    return self->endpoint != NULL;
}

cluster_link_t *
cluster_link_new (const cluster_link_config_t *config, stats_t *counters, buf_t *why)
{
    cluster_link_t *self = mem_alloc_zero (1, sizeof (cluster_link_t));
    peer_links_config_t links = PEER_LINKS_CONFIG_INIT;
    if (!self) {
        buf_add_text (why, "out of memory");
        return NULL;
    }
    self->index = config->index;
    snprintf (self->name, sizeof self->name, "storage %u", self->index);
    self->counters = counters;
    self->logger = config->logger;
    self->links = peer_links_new (&links);
    if (!self->links || !s_bind (self, config, why)
        || !beacon_link_open (&self->beacon, config->beacon_inproc, self->index, SOCK_HWM_DEFAULT)) {
        if (why->size == 0)
            buf_add_text (why, "out of memory or sockets");
        cluster_link_destroy (&self);
    }
    return self;
}

void
cluster_link_destroy (cluster_link_t **self_p)
{
    cluster_link_t *self = *self_p;
    if (!self)
        return;
    multipart_close (&self->frames);
    sock_close (&self->beacon.socket);
    zmtp_server_destroy (&self->data);
    peer_links_destroy (&self->links);
    view_destroy (&self->view);
    mem_free (self->senders);
    free (self->endpoint);
    mem_free (self);
    *self_p = NULL;
}

beacon_link_t *
cluster_link_beacon (cluster_link_t *self)
{
    return &self->beacon;
}

poll_source_t *
cluster_link_source (cluster_link_t *self)
{
    return zmtp_server_source (self->data);
}

const char *
cluster_link_endpoint (const cluster_link_t *self)
{
    return self->endpoint ? self->endpoint : "";
}

bool
cluster_link_receive_beacon (cluster_link_t *self, node_msg_t *message)
{
    return node_msg_receive (self->beacon.socket, &self->frames, false, message);
}

//  Remembers which member uses a connection, for cluster_link_traffic.
static void
s_note_sender (cluster_link_t *self, bytes_t route, bytes_t body)
{
    uint32_t place = zmtp_server_place (route);
    while (self->senders_count <= place) {
        if (!mem_reserve (&self->senders, &self->senders_room, self->senders_count, sizeof (s_sender_t)))
            return;
        self->senders[self->senders_count++] = (s_sender_t) { .node = 0 };
    }
    s_sender_t *sender = &self->senders[place];
    peer_head_t head;
    mp_reader_t reader;
    if ((sender->node && memcmp (sender->route, route.data, sizeof sender->route) == 0)
        || !peer_open (body, &head, &reader))
        return;
    sender->node = head.from;
    memcpy (sender->route, route.data, sizeof sender->route);
}

bool
cluster_link_receive (cluster_link_t *self, bytes_t *body, uint64_t now)
{
    multipart_close (&self->frames);
    *body = bytes_of (NULL, 0);
    if (!zmtp_server_receive (self->data, &self->frames, now))
        return false;
    bytes_t last = self->frames.frames[self->frames.count - 1];
    if (self->frames.count == 2 && last.size > PEER_SIGNATURE_SIZE
        && memcmp (last.data, PEER_SIGNATURE, PEER_SIGNATURE_SIZE) == 0) {
        *body = last;
        s_note_sender (self, self->frames.frames[0], last);
    } else {
        self->counters->foreign++;
        reject_log_add (&self->reject_log, 1, REFUSED_FOREIGN, multipart_address (&self->frames), 0);
    }
    return true;
}

void
cluster_link_refuse (cluster_link_t *self, const char *why)
{
    peer_head_t head = { .from = 0 };
    mp_reader_t reader;
    bytes_t body = self->frames.frames[self->frames.count - 1];
    bool named = peer_open (body, &head, &reader);
    reject_log_add (&self->reject_log, 1, why, multipart_address (&self->frames), named ? head.from : 0);
}

void
cluster_link_set_view (cluster_link_t *self, view_t **view_p, node_id_t own, uint64_t now)
{
    if (self->view)
        peer_links_end_backoff (self->links, self->view, *view_p, own, now);
    view_destroy (&self->view);
    self->view = *view_p;
    *view_p = NULL;
    memset (self->endpoints, 0, sizeof self->endpoints);
    peer_links_set_view (self->links, self->view);
}

const view_t *
cluster_link_view (const cluster_link_t *self)
{
    return self->view;
}

static const char *
s_endpoint (cluster_link_t *self, node_id_t to, uint32_t actor)
{
    const member_t *member = self->view ? view_member (self->view, to) : NULL;
    if (!member || actor >= member->actors || member->peer_ports[actor] == 0)
        return NULL; // The view with its new place has not arrived yet, or this one is outdated
    size_t place = (size_t) (member - self->view->members) * member->actors + actor;
    s_endpoint_t *endpoint = &self->endpoints[place % S_ENDPOINTS];
    if (endpoint->node != to || endpoint->actor != actor) {
        endpoint->node = to;
        endpoint->actor = actor;
        snprintf (endpoint->text, sizeof endpoint->text, "tcp://%s:%u", member->host,
                  (unsigned) member->peer_ports[actor]);
    }
    return endpoint->text;
}

void
cluster_link_send (cluster_link_t *self, node_id_t to, uint32_t actor, bytes_t body, uint64_t now)
{
    const char *endpoint = s_endpoint (self, to, actor);
    if (endpoint)
        peer_links_send (self->links, to, endpoint, body, now);
}

link_traffic_t
cluster_link_traffic (cluster_link_t *self, node_id_t node, uint32_t actor)
{
    link_traffic_t traffic = { .received = 0 };
    for (uint32_t place = 0; place < self->senders_count; place++) {
        const s_sender_t *sender = &self->senders[place];
        if (sender->node == node)
            traffic.received += zmtp_server_received (self->data,
                                                      bytes_of (sender->route, ZMTP_SERVER_ROUTE));
    }
    const char *endpoint = s_endpoint (self, node, actor);
    if (endpoint)
        peer_links_count_output (self->links, node, endpoint, &traffic.queued, &traffic.delivered);
    return traffic;
}

bool
cluster_link_request (cluster_link_t *self, peer_type_t what, const request_msg_t *request)
{
    node_msg_t ask = { .kind = NODE_MSG_ASK, .index = self->index, .what = what, .request = *request };
    return node_msg_send (self->beacon.socket, NULL, &ask);
}

void
cluster_link_moved (cluster_link_t *self, const migration_info_t *move)
{
    node_msg_t message = { .kind = NODE_MSG_MOVED,
                           .index = self->index,
                           .partition = move->partition,
                           .epoch = move->epoch,
                           .node = move->target,
                           .state = move->state,
                           .entries = move->entries,
                           .bytes = move->bytes,
                           .total = move->total };
    node_msg_send (self->beacon.socket, NULL, &message);
}

uint64_t
cluster_link_report_moves (cluster_link_t *self, storage_t *storage, uint64_t now)
{
    migration_info_t moves[S_MOVES_MAX];
    if (now < self->tell_at)
        return self->telling ? self->tell_at - now : UINT64_MAX;
    size_t count = storage_moves (storage, moves, S_MOVES_MAX);
    for (size_t at = 0; at < count && at < S_MOVES_MAX; at++)
        cluster_link_moved (self, &moves[at]);
    self->telling = count > 0;
    self->tell_at = now + S_TELL_MS;
    return self->telling ? S_TELL_MS : UINT64_MAX;
}

uint64_t
cluster_link_report_intents (cluster_link_t *self, storage_t *storage, uint64_t now)
{
    buf_t report = BUF_INIT;
    uint64_t next = intent_monitor_turn (storage, now, &report);
    if (report.size) { // If the message is lost, the intents are reported again
        node_msg_t message = { .kind = NODE_MSG_INTENTS,
                               .index = self->index,
                               .record = buf_bytes (&report) };
        (void) node_msg_send (self->beacon.socket, NULL, &message);
        buf_clear (&report);
    }
    return next;
}

uint64_t
cluster_link_report_alarms (cluster_link_t *self, alarms_t *alarms, uint64_t now)
{
    if (!alarms->changed)
        return UINT64_MAX;
    if (now < self->alarms_at)
        return self->alarms_at - now;
    buf_t encoded = BUF_INIT;
    alarms_encode (alarms, now, &encoded);
    node_msg_t message = { .kind = NODE_MSG_ALARMS, .index = self->index, .record = buf_bytes (&encoded) };
    if (encoded.failed || !node_msg_send (self->beacon.socket, NULL, &message))
        alarms->changed = true;
    buf_clear (&encoded);
    self->alarms_at = now + S_ALARMS_MS;
    return alarms->changed ? S_ALARMS_MS : UINT64_MAX;
}

void
cluster_link_report_sizes (cluster_link_t *self, storage_t *storage, uint64_t now)
{
    if (now < self->sizes_at || !self->view || self->view->members_count < 2)
        return;
    buf_t report = BUF_INIT;
    storage_encode_sizes (storage, now, &report);
    node_msg_t message = { .kind = NODE_MSG_SIZES, .index = self->index, .record = buf_bytes (&report) };
    uint64_t digest = hash_bytes (message.record);
    if (!report.failed && digest != self->sizes_digest && node_msg_send (self->beacon.socket, NULL, &message))
        self->sizes_digest = digest;
    buf_clear (&report);
    self->sizes_at = now + S_SIZES_MS;
}

uint64_t
cluster_link_turn (cluster_link_t *self, uint64_t now)
{
    uint64_t next = reject_log_turn (&self->reject_log, &self->logger, self->name, now);
    next = sooner (next, peer_links_turn (self->links, now));
    return sooner (next, zmtp_server_turn (self->data, now));
}

bool
cluster_link_is_opening (const cluster_link_t *self)
{
    return peer_links_are_opening (self->links);
}

const peer_links_stats_t *
cluster_link_links (const cluster_link_t *self)
{
    return peer_links_stats (self->links);
}
