//  sub_server: see sub_server.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sub_server.h"

#include "actors/runtime/bind.h"
#include "actors/base/inflight_replies.h"
#include "actors/net/zmtp_server.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "router/pubsub/backlog.h"
#include "sub_rights.h"
#include "monitoring/statistics/stats.h"

#define S_FRAMES 2 // Of a message: topic and body
#define S_DENIED "the user may not subscribe to this"
#define S_TOO_MUCH "too many subscriptions"

static constexpr uint64_t GAP_CHECK_MS = 100;
static constexpr uint64_t GAP_AGE_MS = 1000; // How long a later message may take to reveal a gap

typedef struct {
    enum { PEER_WHOLE, PEER_HAS_GAP, PEER_CLOSING } state;
    uint8_t route[ZMTP_SERVER_ROUTE];
    uint64_t report_at;
    uint64_t unsent; // At the last report
} s_peer_t;

struct sub_server {
    zmtp_server_t *server;
    subscribers_t *subscribers;
    subscribers_outlet_t outlet;
    s_peer_t *peers; // By place. Every connection with subscriptions has one
    uint32_t peers_count;
    bool has_gaps; // A peer is not PEER_WHOLE
    uint64_t check_at;
    bool has_new_starts, has_waiting_starts; // See sub_server_report_starts
    uint64_t rounds;                         // At its last call
    stats_t counters;                        // Of the server: nobody reads them
    multipart_t frames;
    keyring_t *keyring;
    const keyring_state_t *users; // Of it, and its version
    uint64_t users_version;
    uint64_t now;
    uint64_t resume_backlog; // The largest backlog at which a paused client may continue; 0 if none is paused
    uint64_t resume_at;      // When that is checked next
};

static s_peer_t *
s_peer (const sub_server_t *self, uint32_t place)
{
    return place < self->peers_count ? &self->peers[place] : nullptr;
}

static void
s_gone (void *arg, bytes_t route)
{
    const sub_server_t *self = arg;
    s_peer_t *peer = s_peer (self, zmtp_server_place (route));
    if (peer)
        *peer = (s_peer_t) { .state = PEER_WHOLE };
    subscribers_close (self->subscribers, zmtp_server_place (route), self->now);
}

//  Returns false if out of memory.
[[nodiscard]] static bool
s_note_route (sub_server_t *self, bytes_t route)
{
    uint32_t place = zmtp_server_place (route);
    if (place >= self->peers_count) {
        uint32_t count = (place | 63) + 1;
        s_peer_t *peers = mem_resize (self->peers, count * sizeof *peers);
        if (!peers)
            return false;
        memset (peers + self->peers_count, 0, (count - self->peers_count) * sizeof *peers);
        self->peers = peers;
        self->peers_count = count;
    }
    memcpy (self->peers[place].route, route.data, ZMTP_SERVER_ROUTE);
    return true;
}

static bool
s_send (void *arg, uint32_t place, bytes_t topic, bytes_t body)
{
    const sub_server_t *self = arg;
    const bytes_t frames[S_FRAMES] = { topic, body };
    return self->peers[place].state == PEER_CLOSING
           || zmtp_server_send_to (self->server, place, frames, S_FRAMES) != BACKPRESSURE_FULL;
}

static void
s_has_gap (void *arg, uint32_t place)
{
    sub_server_t *self = arg;
    if (self->peers[place].state == PEER_WHOLE)
        self->peers[place].state = PEER_HAS_GAP;
    self->has_gaps = true;
}

sub_server_t *
sub_server_new (const sub_server_config_t *config)
{
    subscribers_t *subscribers = config->subscribers;
    sub_server_t *self = subscribers ? mem_alloc_zero (1, sizeof (sub_server_t)) : NULL;
    if (!self) {
        subscribers_destroy (&subscribers);
        return NULL;
    }
    self->subscribers = subscribers;
    self->outlet = (subscribers_outlet_t) { self, s_send, s_has_gap };
    self->keyring = config->keyring;
    if (self->keyring)
        self->users = keyring_acquire (self->keyring, &self->users_version);
    zmtp_server_config_t server = { .frame_max = SUBSCRIBERS_NATIVE_FRAME_MAX + 1,
                                    .message_max = 2 * SUBSCRIBERS_NATIVE_FRAME_MAX,
                                    .output_max = config->queue_max,
                                    .waiting = inflight_replies_waiting (),
                                    .yields = true,
                                    .only_subs = true,
                                    .curve = config->curve,
                                    .table = config->table,
                                    .door = "pubsub",
                                    .counts = true,
                                    .linger = config->linger,
                                    .from = config->queue,
                                    .gone = s_gone,
                                    .gone_arg = self };
    self->server = zmtp_server_new (&server, &self->counters);
    if (!self->server)
        sub_server_destroy (&self);
    return self;
}

void
sub_server_destroy (sub_server_t **self_p)
{
    sub_server_t *self = *self_p;
    if (!self)
        return;
    multipart_close (&self->frames);
    zmtp_server_destroy (&self->server);
    subscribers_destroy (&self->subscribers);
    if (self->keyring)
        keyring_release (self->keyring, self->users);
    mem_free (self->peers);
    mem_free (self);
    *self_p = NULL;
}

char *
sub_server_listen (sub_server_t *self, const char *endpoint, buf_t *why)
{
    const char *fault;
    char *bound = zmtp_server_listen (self->server, endpoint, &fault);
    if (!bound)
        cannot_bind_for (endpoint, fault, why);
    return bound;
}

poll_source_t *
sub_server_source (sub_server_t *self)
{
    return zmtp_server_source (self->server);
}

const subscribers_stats_t *
sub_server_stats (const sub_server_t *self)
{
    return subscribers_stats (self->subscribers);
}

static const user_t *
s_user (const keyring_state_t *users, const uint8_t *key)
{
    return key ? keyring_find (users, key) : users_guest (users->users);
}

static bool
s_is_proxy (const sub_server_t *self, bytes_t route)
{
    const char *address;
    const zmtp_t *socket = zmtp_server_peer (self->server, route, &address);
    return socket && socket->is_xsub;
}

bool
sub_server_receive (sub_server_t *self, uint64_t backlog, uint64_t now, subscriber_event_t *heard,
                    bytes_t *token)
{
    self->now = now;
    multipart_close (&self->frames);
    if (!zmtp_server_receive (self->server, &self->frames, now))
        return false;
    bytes_t route = self->frames.frames[0], frame = self->frames.frames[1];
    uint32_t place = zmtp_server_place (route);
    subscribers_open (self->subscribers, place); // Unless it is
    if (s_is_proxy (self, route)) {
        subscribers_mark_proxy (self->subscribers, place);
        self->has_new_starts = true;
    }
    bool allowed = !self->keyring
                   || sub_rights_allow (s_user (self->users, zmtp_server_user (self->server, route)), frame);
    *heard = SUB_EVENT_EXCESS;
    if (allowed && self->frames.count == 2 && s_note_route (self, route))
        *heard = subscribers_receive (self->subscribers, place, frame, now, token);
    if (*heard == SUB_EVENT_EXCESS)
        zmtp_server_refuse (self->server, route, allowed ? S_TOO_MUCH : S_DENIED);
    uint64_t limit = backlog_limit (subscribers_recent_changes (self->subscribers, place));
    if (backlog > limit) {
        zmtp_server_pause (self->server, route);
        self->resume_backlog = limit > self->resume_backlog ? limit : self->resume_backlog;
    }
    return true;
}

void
sub_server_send (sub_server_t *self, bytes_t topic, bytes_t body)
{
    subscribers_send (self->subscribers, topic, body, &self->outlet);
}

void
sub_server_lose (sub_server_t *self, bytes_t topic)
{
    subscribers_lose (self->subscribers, topic, &self->outlet);
}

void
sub_server_report_starts (sub_server_t *self, uint64_t rounds)
{
    if (!self->has_new_starts && !(self->has_waiting_starts && rounds != self->rounds))
        return;
    self->has_new_starts = self->has_waiting_starts = false;
    self->rounds = rounds;
    for (uint32_t place = 0; place < self->peers_count; place++)
        self->has_waiting_starts |= subscribers_report_starts (self->subscribers, place, rounds,
                                                               &self->outlet);
}

//  A gap does not age while the subscriber is not reading, because no message could reveal it then.
static void
s_check_peer (sub_server_t *self, uint32_t place)
{
    s_peer_t *peer = &self->peers[place];
    bytes_t route = bytes_of (peer->route, sizeof peer->route);
    uint64_t unsent = zmtp_server_unread (self->server, route);
    if (peer->state == PEER_HAS_GAP && self->now >= peer->report_at) {
        const char *address;
        const zmtp_t *socket = zmtp_server_peer (self->server, route, &address);
        subscribers_gaps_t gaps = subscribers_report_gaps (
            self->subscribers, place, unsent == 0 || unsent < peer->unsent, &self->outlet);
        peer->state = gaps.is_due && socket && !socket->is_xsub ? PEER_CLOSING
                      : gaps.is_pending                         ? PEER_HAS_GAP
                                                                : PEER_WHOLE;
        peer->report_at = self->now + GAP_AGE_MS;
        peer->unsent = unsent;
    }
    if (peer->state == PEER_CLOSING && unsent == 0)
        zmtp_server_refuse (self->server, route, nullptr); // Clients would take a reason for a denial
}

static void
s_check_gaps (sub_server_t *self)
{
    if (!self->has_gaps || self->now < self->check_at)
        return;
    self->has_gaps = false;
    self->check_at = self->now + GAP_CHECK_MS;
    for (uint32_t place = 0; place < self->peers_count; place++) {
        if (self->peers[place].state != PEER_WHOLE)
            s_check_peer (self, place);
        self->has_gaps |= self->peers[place].state != PEER_WHOLE;
    }
}

//  Users before and after a change.
typedef struct {
    const keyring_state_t *before, *now;
} s_change_t;

static bool
s_stays (void *arg, const uint8_t *key)
{
    const s_change_t *change = arg;
    return !sub_rights_differ (s_user (change->before, key), s_user (change->now, key));
}

//  Gateways poll the backlog, so resuming these clients without delay could starve the Redis clients.
static uint64_t
s_resume (sub_server_t *self, uint64_t backlog)
{
    if (self->resume_backlog && self->now >= self->resume_at) {
        self->resume_at = self->now + BACKLOG_POLL_MS;
        if (backlog <= self->resume_backlog) {
            self->resume_backlog = 0;
            zmtp_server_resume_all (self->server);
        }
    }
    return self->resume_backlog ? self->resume_at - self->now : UINT64_MAX;
}

uint64_t
sub_server_turn (sub_server_t *self, uint64_t backlog, uint64_t now)
{
    self->now = now;
    if (self->keyring && keyring_version (self->keyring) != self->users_version) {
        s_change_t change = { .before = self->users };
        change.now = self->users = keyring_acquire (self->keyring, &self->users_version);
        zmtp_server_review (self->server, s_stays, &change);
        keyring_release (self->keyring, change.before);
    }
    s_check_gaps (self);
    uint64_t next = sooner (s_resume (self, backlog), self->has_gaps ? self->check_at - now : UINT64_MAX);
    return sooner (next, zmtp_server_turn (self->server, now));
}
