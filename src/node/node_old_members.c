//  node_old_members: before a member converts a data directory from an old format level, it asks the other
//  members for their level. The conversion cannot be undone, so an operator who attempts a rolling upgrade
//  must find out while this member can still return to its old release.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "monitoring/http/tree.h"
#include "node_impl.h"

static constexpr uint64_t S_WAIT_MS = 2000;   // For members that are down, which give no answer at all
static constexpr uint64_t S_STALL_MS = 20000; // For a process that accepts connections, but is stalled
static constexpr int S_POLL_MS = 5;
enum { S_MEMBERS_MAX = 64 }; // Any running member suffices, so a large cluster is sampled

typedef struct {
    void *hello; // Waits for the reply to HELLO, and is nullptr once that has arrived
    void *probe; // A raw connection, which becomes readable when the port accepts it
} s_question_t;

//  Returns a socket that has sent HELLO, or nullptr if the member cannot be asked.
static void *
s_send_hello (const member_t *member, const char *endpoint)
{
    const curve_config_t *keys = context_connects_with ();
    bool is_plain = keys && keys->optional && member->keys == MEMBER_KEYS_NONE;
    void *socket = sock_new (ZMQ_DEALER);
    buf_t hello = BUF_INIT;
    wire_begin (&hello);
    wire_request (&hello, 1, OP_HELLO, bytes_str (""), nullptr, nullptr, nullptr);
    bool is_sent = socket && !hello.failed && (is_plain || sock_seal (socket, endpoint, nullptr) == 0)
                   && sock_connect (socket, endpoint) == 0
                   && zmq_send (socket, hello.data, hello.size, ZMQ_DONTWAIT) >= 0;
    if (!is_sent)
        sock_close (&socket);
    buf_clear (&hello);
    return socket;
}

static s_question_t
s_ask (const member_t *member)
{
    char endpoint[CLUSTER_ENDPOINT_MAX];
    uint16_t port = member->actors ? member->client_ports[0] : member->router_port;
    if (!port)
        return (s_question_t) {};
    snprintf (endpoint, sizeof endpoint, "tcp://%s:%u", member->host, port);
    s_question_t self = { s_send_hello (member, endpoint), sock_new (ZMQ_STREAM) };
    if (self.probe && sock_connect (self.probe, endpoint) != 0)
        sock_close (&self.probe);
    return self;
}

static bool
s_is_worth_waiting (const s_question_t *self, uint64_t waited)
{
    bool is_listening = self->probe && (zsock_events (self->probe) & ZMQ_POLLIN);
    return self->hello && waited < (is_listening ? S_STALL_MS : S_WAIT_MS);
}

//  The oldest releases name no level in their reply, which then counts as 0.
static bool
s_is_old_member (bytes_t body, const view_t *view)
{
    char cluster[17];
    mp_reader_t reader;
    reply_t reply;
    snprintf (cluster, sizeof cluster, "%016" PRIx64, view->cluster);
    return wire_open (body, &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD
           && reply.status == ZGRID_OK && bytes_is (tree_text (reply.value.bytes, "cluster"), cluster)
           && tree_number (reply.value.bytes, "level") < VIEW_LEVEL_OLDEST;
}

//  Returns true if the socket's member has answered, and then sets *is_old.
static bool
s_read_answer (void *socket, const view_t *view, bool *is_old)
{
    zmq_msg_t frame;
    zmq_msg_init (&frame);
    bool has_answered = sock_receive (socket, &frame);
    if (has_answered)
        *is_old = s_is_old_member (bytes_of (zmq_msg_data (&frame), zmq_msg_size (&frame)), view);
    zmq_msg_close (&frame);
    return has_answered;
}

static const member_t *
s_find_old_member (const view_t *view, node_id_t self)
{
    s_question_t questions[S_MEMBERS_MAX];
    uint32_t count = view->members_count < S_MEMBERS_MAX ? view->members_count : S_MEMBERS_MAX;
    const member_t *old = nullptr;
    for (uint32_t at = 0; at < count; at++)
        questions[at] = view->members[at].id == self ? (s_question_t) {} : s_ask (&view->members[at]);
    uint64_t since = actor_moment ().now;
    for (bool waits = true; waits && !old; zclock_sleep (S_POLL_MS)) {
        waits = false;
        for (uint32_t at = 0; at < count; at++) {
            bool is_old = false;
            if (questions[at].hello && s_read_answer (questions[at].hello, view, &is_old))
                sock_close (&questions[at].hello);
            old = is_old ? &view->members[at] : old;
            waits |= s_is_worth_waiting (&questions[at], actor_moment ().now - since);
        }
    }
    for (uint32_t at = 0; at < count; at++) {
        sock_close (&questions[at].hello);
        sock_close (&questions[at].probe);
    }
    return old;
}

bool
node_check_old_members (zgrid_node_t *self, const view_t *view, node_id_t id)
{
    const member_t *old = s_find_old_member (view, id);
    return !old
           || node_fail (self,
                         "cannot upgrade member by member, because %s on %s still serves this cluster at a "
                         "format level below %u; stop all members, and then start them with this release. "
                         "%s is unchanged, so the old release can still use it",
                         old->name, old->host, VIEW_LEVEL_OLDEST, node_text (self, SETTING_storage_path));
}
