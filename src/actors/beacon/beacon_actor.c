//  beacon_actor: see beacon_actor.h.
//
//  Other beacons connect to a ROUTER and get replies through links of this node, because all messages between
//  beacons are one-way. The actors of this node connect to a second, inproc ROUTER (node_msg.h).
//  SPDX-License-Identifier: MPL-2.0
#include "beacon_actor.h"

#include <stdatomic.h>

#include "beacon_impl.h"
#include "actors/runtime/bind.h"
#include "host/context.h"
#include "base/mem.h"
#include "base/text/endpoint.h"
#include "base/text/port_map.h"
#include "host/resolver.h"

//  In bytes. A view of 1,024 members and 16,384 partitions with all their forks is below 4 MiB.
#define S_FRAME_MAX (8 << 20)
#define S_PEER_HWM 64 // Receive queue for one member
#define S_INNER_HWM 10000
#define S_HANDSHAKE_MS 3000
#define S_PROBE_TIMEOUT_MS 500
#define S_SUSPECT_PROBE_MS 1000
#define S_SEED_REFRESH_MS 5000
#define S_FOUND_MAX 64 // Broadcasts received in one turn
#define S_AGAIN_MS 20  // Retry interval for messages that an inner queue did not accept

//  ------------------------------------------------------------------------------------------------
//  Functions for cluster_t

//  A seed's name may stand for several members, as that of a headless Kubernetes service does, and a single
//  link would only ever reach one of them. Returns false if the endpoint does not have several addresses.
static bool
s_send_to_each_address (beacon_t *self, const char *endpoint, bytes_t body)
{
    endpoint_t seed;
    resolver_answer_t answer;
    uint64_t max_age = self->view ? S_SEED_REFRESH_MS : RESOLVER_RETRY_MS;
    if (endpoint_read_remote (bytes_str (endpoint), &seed) || !resolver_lookup (&seed, max_age, &answer)
        || answer.count < 2)
        return false;
    for (uint32_t at = 0; at < answer.count; at++) {
        char text[ENDPOINT_HOST_MAX + 16];
        if (resolver_address_endpoint (&answer.addresses[at], &seed)
            && endpoint_write (&seed, text, sizeof text))
            peer_links_send (self->links, 0, text, body, self->now);
    }
    return true;
}

//  A machine can have an address of each family, and its own name may also resolve to a loopback address.
static uint32_t
s_count_hosts (void *, const char *endpoint)
{
    endpoint_t seed;
    resolver_answer_t answer;
    uint32_t ipv4 = 0, ipv6 = 0, loopback = 0;
    if (endpoint_read_remote (bytes_str (endpoint), &seed)
        || !resolver_lookup (&seed, RESOLVER_RETRY_MS, &answer))
        return 1;
    for (uint32_t at = 0; at < answer.count; at++) {
        if (!resolver_address_endpoint (&answer.addresses[at], &seed))
            continue;
        if (endpoint_is_loopback (&seed))
            loopback += seed.kind == ENDPOINT_IPV4;
        else if (seed.kind == ENDPOINT_IPV4)
            ipv4++;
        else
            ipv6++;
    }
    return ipv4 ? ipv4 : ipv6 ? ipv6 : loopback;
}

static void
s_send_peer (void *arg, node_id_t to, const char *endpoint, bytes_t body)
{
    beacon_t *self = arg;
    if (self->peers && (to || !s_send_to_each_address (self, endpoint, body)))
        peer_links_send (self->links, to, endpoint, body, self->now);
}

static void
s_event (void *arg, cluster_event_t event, uint32_t partition, node_id_t node, const char *text)
{
    beacon_t *self = arg;
    //  A partition that is on some member's disk is not lost: it is only waiting for that member
    const view_t *view = event == EVENT_PARTITION_LOST ? cluster_view (self->cluster) : NULL;
    if (view && partition < view->partitions && health_is_on_disk (view, &view->parts[partition]))
        event = EVENT_PARTITION_UNAVAILABLE;
    beacon_log_event (&self->log, self->view, event, partition, node, text);
    beacon_happened (self, event, partition, node, text);
}

//  It may get lost: the coordinator asks again.
static void
s_hand_over (void *arg, uint32_t partition, uint64_t epoch, node_id_t node)
{
    beacon_t *self = arg;
    if (self->actors == 0)
        return;
    node_msg_t message = { .kind = NODE_MSG_HAND_OVER, .partition = partition, .epoch = epoch, .node = node };
    beacon_send_inner (self, &self->inners[partition % self->actors], &message);
}

static void
s_offer (void *arg, uint32_t partition, uint64_t epoch)
{
    beacon_t *self = arg;
    node_msg_t message = { .kind = NODE_MSG_OFFER, .partition = partition, .epoch = epoch };
    if (self->actors)
        beacon_send_inner (self, &self->inners[partition % self->actors], &message);
}

static bool
s_keep (void *arg, const cluster_vote_t *vote)
{
    const beacon_t *self = arg;
    return self->words.vote (self->words.arg, vote);
}

//  ------------------------------------------------------------------------------------------------
//  Other members

static bool
s_receive_peer (beacon_t *self)
{
    multipart_t *in = &self->frames;
    if (!multipart_receive (in, self->peers))
        return false;
    peer_head_t head;
    mp_reader_t reader;
    if (in->count != 2 || in->overflow || !peer_open (in->frames[1], &head, &reader)) {
        self->status->foreign++;
        beacon_log_foreign (&self->log, multipart_address (in));
        return true;
    }
    beacon_seen_t *heard = head.cluster && head.to == self->id ? beacon_last_seen (self, head.from) : NULL;
    //  A member that is loading has restarted. It must still be probed, or its failover would take longer.
    uint32_t fields;
    bool is_loading = peer_next (&reader, &fields) == PEER_LOADING;
    if (heard && !is_loading) {
        heard->heard = self->now;
        if (self->view->members[heard - self->heard].status == MEMBER_UP)
            atomic_store (&self->status->heard, self->now);
    }
    //  It may have started again, and waits for a view
    const member_t *from = self->view ? view_member (self->view, head.from) : NULL;
    if (from && from->status == MEMBER_SUSPECT)
        peer_links_revive (self->links, from->id, self->now);
    uint64_t refused = cluster_stats (self->cluster)->refused;
    //  The clock is read again, because a renewal must never be dated before the heartbeat that asked for it.
    cluster_receive (self->cluster, in->frames[1], actor_moment ().now);
    refused = cluster_stats (self->cluster)->refused - refused;
    if (refused)
        beacon_log_refused (&self->log, refused, multipart_address (in), head.from);
    return true;
}

static void
s_on_probed (void *arg, node_id_t node, uint16_t port, probe_outcome_t outcome, uint64_t now)
{
    beacon_t *self = arg;
    (void) port;
    if (outcome == PROBE_REFUSED)
        cluster_unreachable (self->cluster, node, now);
}

//  A voter receives messages from every member eight times per lease. If a heartbeat is overdue, connecting
//  to its host shows whether its process has ended.
static void
s_probe (beacon_t *self)
{
    const view_t *view = self->view;
    uint64_t beat = self->timing.lease / 8;
    if (!self->peers || !self->heard || !view || self->now < self->probe_at
        || !view_is_voter (view, self->id))
        return;
    self->probe_at = self->now + beat / 4;
    for (uint32_t at = 0; at < view->members_count; at++) {
        const member_t *member = &view->members[at];
        beacon_seen_t *heard = &self->heard[at];
        bool suspect = member->status == MEMBER_SUSPECT;
        uint64_t again = suspect && beat < S_SUSPECT_PROBE_MS ? S_SUSPECT_PROBE_MS : beat;
        if (member->id == self->id || self->now < heard->heard + 3 * beat / 2
            || self->now < heard->probed + again)
            continue;
        heard->probed = self->now;
        probes_begin (&self->probes, member->id, member->host, member->beacon_port, S_PROBE_TIMEOUT_MS,
                      self->now);
    }
}

//  ------------------------------------------------------------------------------------------------
//  The actor

static void
s_destroy (void **self_p)
{
    beacon_t *self = *self_p;
    if (!self)
        return;
    multipart_close (&self->frames);
    discover_destroy (&self->discover);
    probes_end (&self->probes);
    probes_end (&self->port_probes);
    cluster_destroy (&self->cluster);
    peer_links_destroy (&self->links);
    if (self->peer_endpoint)
        zmq_unbind (self->peers, self->peer_endpoint);
    sock_close (&self->peers);
    sock_close_bound (&self->inner);
    free (self->peer_endpoint);
    view_destroy (&self->view);
    leave_end (&self->leave);
    mem_free (self->heard);
    buf_clear (&self->encoded);
    buf_clear (&self->hello);
    buf_clear (&self->routes);
    buf_clear (&self->news.events);
    mem_free (self);
    *self_p = NULL;
}

static bool
s_bind_inner (beacon_t *self, const beacon_actor_args_t *given)
{
    self->inner = sock_new_bound (ZMQ_ROUTER, given->inner_inproc, S_INNER_HWM, S_INNER_HWM);
    return self->inner != NULL;
}

static bool
s_bind_peers (beacon_t *self, const beacon_actor_args_t *given)
{
    self->peers = sock_new (ZMQ_ROUTER);
    if (!self->peers)
        return false;
    zsock_set_rcvhwm (self->peers, S_PEER_HWM);
    zsock_set_sndhwm (self->peers, 1);
    zsock_set_maxmsgsize (self->peers, S_FRAME_MAX);
    zsock_set_handshake_ivl (self->peers, S_HANDSHAKE_MS);
    if (given->io_affinity)
        zsock_set_affinity (self->peers, given->io_affinity);
    self->peer_endpoint = bind_endpoint (self->peers, given->peer_endpoint, ZAP_MEMBER);
    return self->peer_endpoint != NULL;
}

static bool
s_make (beacon_t *self, const beacon_actor_args_t *given, buf_t *why)
{
    if (!s_bind_inner (self, given)) {
        buf_add_text (why, "cannot bind an inproc endpoint");
        return false;
    }
    if (given->peer_endpoint && !s_bind_peers (self, given)) {
        cannot_bind (given->peer_endpoint, why);
        return false;
    }
    peer_links_config_t links = PEER_LINKS_CONFIG_INIT;
    links.stuck = 2 * given->cluster.timing.lease;
    self->links = peer_links_new (&links);
    cluster_config_t config = given->cluster;
    uint16_t bound = self->peer_endpoint ? endpoint_port (self->peer_endpoint) : 0;
    config.self.beacon_port = given->advertise_ports ? port_map_apply (given->advertise_ports, bound) : bound;
    const char *own = self->peer_endpoint;
    if (given->discover) {
        self->discover = discover_new (given->discover, given->discover_port, self->id, bound, why);
        if (!self->discover)
            return false;
        if (config.seeds_count == 0) { // Only this node is listed: others will be found, so it must not found
                                       // a cluster alone
            config.seeds = &own;
            config.seeds_count = 1;
        }
    }
    cluster_port_t port = { .arg = self,
                            .send = s_send_peer,
                            .event = s_event,
                            .hand_over = s_hand_over,
                            .offer = s_offer,
                            .count_hosts = s_count_hosts,
                            .keep = self->words.vote ? s_keep : NULL };
    if (self->links)
        self->cluster = cluster_new (&config, &port, self->lease, actor_moment ().now);
    if (!self->cluster)
        buf_add_text (why, "out of memory");
    return self->cluster != NULL;
}

static void *
s_create (const void *args, buf_t *why)
{
    const beacon_actor_args_t *given = args;
    beacon_t *self = given->actors <= BEACON_STORAGE_MAX ? mem_alloc_zero (1, sizeof (beacon_t)) : NULL;
    if (!self) {
        buf_add_text (why, "out of memory");
        return NULL;
    }
    self->now = actor_moment ().now;
    self->wall = actor_moment ().wall;
    self->id = given->cluster.self.id;
    snprintf (self->name, sizeof self->name, "%s", given->cluster.self.name);
    self->timing = given->cluster.timing;
    self->lease = given->lease;
    self->status = given->status;
    self->reach = given->reach;
    self->queued_ms = given->queued_ms;
    self->words = given->words;
    self->watchdog = given->watchdog;
    self->ring = given->ring;
    self->actors = given->actors;
    self->routers = given->routers;
    self->inners_count = given->actors + given->routers;
    self->rebalancer = given->rebalancer ? self->inners_count++ : UINT32_MAX;
    self->pubsub = given->pubsub ? self->inners_count++ : UINT32_MAX;
    self->log.logger = given->words.logger;
    beacon_ports_init (self);
    if (!s_make (self, given, why))
        s_destroy ((void **) &self);
    return self;
}

static size_t
s_sockets (void *arg, void **sockets)
{
    beacon_t *self = arg;
    sockets[0] = self->inner;
    if (self->peers)
        sockets[1] = self->peers;
    return self->peers ? 2 : 1;
}

static int
s_descriptor (void *arg)
{
    beacon_t *self = arg;
    return self->discover ? discover_fd (self->discover) : -1;
}

//  Returns as s_turn.
static uint64_t
s_discover (beacon_t *self)
{
    char endpoint[64];
    for (int count = 0; count < S_FOUND_MAX && discover_receive (self->discover, endpoint, sizeof endpoint);
         count++)
        if (*endpoint)
            cluster_add_seed (self->cluster, endpoint);
    return discover_turn (self->discover, self->now);
}

static bool
s_receive (void *arg, size_t which, const timestamps_t *moment)
{
    beacon_t *self = arg;
    self->now = moment->now;
    self->wall = moment->wall;
    return which == 0 ? beacon_receive_inner (self) : s_receive_peer (self);
}

static void
s_export_stop (beacon_t *self)
{
    stop_status_t *status = &self->status->stop;
    if (atomic_load (&status->state) != STOP_WAITING)
        return;
    cluster_stop_t work = cluster_stop_work (self->cluster);
    //  A primary becomes a backup before it is removed, which makes two steps.
    atomic_store (&status->left, 2 * (work.primaries + work.only_replicas) + work.backups);
    atomic_store (&status->only_replicas, work.only_replicas);
    bool keeps_quorum = atomic_load (&status->may_keep_quorum) && cluster_stop_breaks_quorum (self->cluster);
    atomic_store (&status->keeps_quorum, keeps_quorum);
    if (work.is_done && !keeps_quorum)
        atomic_store (&status->state, work.is_handed_over ? STOP_HANDED_OVER : STOP_DONE);
}

static uint64_t
s_turn (void *arg, const timestamps_t *moment)
{
    beacon_t *self = arg;
    uint64_t now = self->now = moment->now;
    self->wall = moment->wall;
    if (self->words.settings)
        self->words.settings (self->words.arg, self->cluster);
    self->timing = cluster_timing (self->cluster);
    beacon_look_at_clock (self);
    beacon_look_at_reach (self);
    beacon_look_at_late_members (self);
    beacon_update_view (self);
    s_probe (self);
    uint64_t found = self->discover ? s_discover (self) : UINT64_MAX;
    uint64_t next = probes_turn (&self->probes, s_on_probed, self, now);
    next = sooner (next, beacon_look_at_threads (self));
    uint64_t tick = cluster_tick (self->cluster, now);
    next = sooner (next, tick == UINT64_MAX ? UINT64_MAX : tick > now ? tick - now : 0);
    if (!self->view) // A node that has just bootstrapped a cluster needs the time before its first view
        beacon_look_at_clock (self);
    beacon_update_view (self); // It depends on the view
    if (!beacon_publish (self))
        next = sooner (next, S_AGAIN_MS);
    beacon_end_admins (self);
    next = sooner (next, beacon_end_reload (self));
    next = sooner (next, beacon_end_config_reload (self));
    next = sooner (next, beacon_look_at_certificates (self));
    next = sooner (next, beacon_look_at_contention (self));
    next = sooner (next, beacon_look_at_ports (self));
    next = sooner (next, beacon_alarms_turn (self));
    beacon_end_surveys (self);
    if (self->admins_open)
        next = sooner (next, S_AGAIN_MS);
    next = sooner (sooner (next, found), peer_links_turn (self->links, now));
    next = sooner (next, beacon_log_turn (&self->log, self->view, now));
    beacon_export_status (self);
    s_export_stop (self);
    beacon_send_events (self);
    return next;
}

static void
s_leave (beacon_t *self)
{
    self->now = actor_moment ().now;
    if (self->view)
        leave_begin (&self->leave, self->view->partitions, atomic_load (&self->status->held), self->now);
    atomic_store (&self->status->left_at, self->leave.at);
    cluster_leave (self->cluster, self->now);
}

static void
s_begin_stop (beacon_t *self)
{
    self->now = actor_moment ().now;
    cluster_stop (self->cluster, self->now);
    (void) peer_links_turn (self->links, self->now); // The node may stop before the next turn
    atomic_store (&self->status->stop.state, STOP_WAITING);
    s_export_stop (self);
}

static const char *
s_command (void *arg, const char *name)
{
    beacon_t *self = arg;
    if (strcmp (name, "ENDPOINT") == 0)
        return self->peer_endpoint ? self->peer_endpoint : "";
    if (strcmp (name, "WHY") == 0)
        return cluster_why (self->cluster);
    if (strcmp (name, "MISSING") == 0) {
        cluster_missing (self->cluster, self->missing, sizeof self->missing);
        return self->missing;
    }
    if (strcmp (name, "SEEDS") == 0) {
        cluster_describe_seeds (self->cluster, self->missing, sizeof self->missing);
        return self->missing;
    }
    if (strcmp (name, "UNWATCH") == 0)
        self->watchdog.count = 0;
    if (strcmp (name, "LEAVE") == 0)
        s_leave (self);
    if (strcmp (name, "HAND_OVER") == 0)
        s_begin_stop (self);
    return NULL;
}

const actor_spec_t beacon_actor_spec = {
    .name = "beacon",
    .create = s_create,
    .destroy = s_destroy,
    .sockets = s_sockets,
    .descriptor = s_descriptor,
    .receive = s_receive,
    .turn = s_turn,
    .command = s_command,
};
