//  stream: see stream.h.
//  SPDX-License-Identifier: MPL-2.0
#include "stream.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/text/endpoint.h"
#include "base/mem.h"
#include "client_impl.h"
#include "host/dialer.h"
#include "host/local_socket.h"
#include "protocol/zmtp/proxy_route.h"
#include "protocol/zmtp/zmtp_conn.h"

#define S_AGAIN_MS 100    // Delay after a failed attempt to connect
#define S_DENIED_MS 1000  // The same after a denial, because handshakes are expensive
#define S_RESOLVE_MS 1    // Delay while the name server is about to answer
#define S_CONNECT_MS 2000 // Timeout of an attempt to connect
#define S_VERIFY_MS 5000  // Timeout of the first HELLO behind a proxy, which can lose it silently
#define S_QUEUE_MAX 65536 // Bytes queued before it is connected
#define S_READ 16384      // Bytes read at once
#define S_DIRECT 16384    // Larger frames are read directly into their buffer
#define S_FRAMES_MAX 1024 // Of a message
#define S_UNWELCOME 3     // So many times without WELCOME are no accident
#define S_KEEP 1048576    // Buffer size that is kept for the next message

struct stream {
    dialer_t dialer;
    zmtp_limits_t limits;
    const curve_config_t *keys; // NULL: no encryption
    bool bare;                  // The next connection does without it (keys->optional)
    const char *fault;          // Why the last handshake failed
    const char *lookup_error;   // See stream_lookup_error
    const char *shortage;       // See stream_shortage
    const char *denial;         // See stream_denial
    unsigned unwelcome;         // Handshakes in a row that the server has ended instead of sending WELCOME
    credentials_t *credentials; // May be NULL
    bool is_key_outdated;       // The next connection asks for the server's key
    server_key_query_t *query;  // NULL except in S_FETCHES_KEY
    char query_denial[SERVER_KEY_WHY_SIZE];
    enum { S_WAITS, S_CONNECTS, S_FETCHES_KEY, S_GREETS, S_VERIFIES, S_OPEN } state;
    const cluster_id_t *expected; // May be NULL
    cluster_id_t verified;        // From the last reply to a connection's first HELLO
    cluster_id_t rejected;
    bool has_rejected, is_rejection_new;
    bool was_busy;        // This connection's HELLO was answered with BUSY
    uint64_t last_open;   // The stream_number of the last connection that was open
    uint64_t progress_at; // See stream_progress_at
    uint64_t carried_at;  // See stream_carried_at
    descriptor_t socket;
    uint64_t give_up_at; // The timeout of S_CONNECTS and S_VERIFIES
    uint64_t attempt;    // Counts descriptors
    int receive_ms;      // The present SO_RCVTIMEO
    zmtp_conn_t conn;
    buf_t queued; // Plain frames that wait for the handshake, which may provide a key for them
    //  The frames of the message being received or returned
    zmq_msg_t *frames;
    size_t frames_room, frames_count, next;
    size_t filled; // Of the last one
    bool partial;  // The last one is incomplete
    bool complete; // The message is
};

//  ------------------------------------------------------------------------------------------------
//  Connecting

static void
s_drop_frames (stream_t *self)
{
    while (self->next < self->frames_count)
        zmq_msg_close (&self->frames[self->next++]);
    self->frames_count = self->next = 0;
    self->partial = self->complete = false;
}

//  Closes it. Messages queued on an open connection are dropped, because the server may have received them.
//  Returns false.
static bool
s_lose (stream_t *self)
{
    bool open = self->state == S_OPEN;
    if (self->state == S_GREETS && self->keys && self->keys->optional)
        self->bare = !self->bare;
    server_key_query_destroy (&self->query);
    descriptor_close (&self->socket);
    zmtp_conn_clear (&self->conn);
    self->state = S_WAITS;
    self->attempt++;
    self->progress_at = self->carried_at = 0;
    if (open)
        dialer_retry_at (&self->dialer, wait_clock ());
    else
        dialer_back_off (&self->dialer, wait_clock ());
    if (!self->complete || self->partial)
        s_drop_frames (self);
    return false;
}

//  Chooses the next address of the host, without waiting for the name server. False: there is none yet.
static bool
s_choose_address (stream_t *self, uint64_t now)
{
    resolver_answer_t answer;
    bool found = dialer_choose_address (&self->dialer, 1, &answer);
    self->lookup_error = found ? NULL
                         : answer.error
                             ? "cannot resolve the host name: check its spelling and the name server"
                             : "cannot resolve the host name: the name server did not answer in time";
    if (answer.imminent)
        dialer_retry_at (&self->dialer, now + S_RESOLVE_MS);
    return found && !answer.imminent;
}

static void
s_connect (stream_t *self)
{
    uint64_t now = wait_clock ();
    dialer_retry_at (&self->dialer, now + S_AGAIN_MS); // In case there is no address
    self->shortage = NULL;
    if (!s_choose_address (self, now))
        return;
    if (!descriptor_open_socket (&self->socket, self->dialer.address.any.sa_family)) {
        if (errno == EMFILE || errno == ENFILE)
            self->shortage = "cannot open a connection, because this process is out of file descriptors";
        else if (errno == ENOMEM || errno == ENOBUFS)
            self->shortage = "cannot open a connection, because this process is out of memory";
        //  The kernel may lack this address's family, so the next attempt must use another address.
        dialer_back_off (&self->dialer, now);
        return;
    }
    self->state = S_CONNECTS;
    self->give_up_at = now + S_CONNECT_MS;
    if (!dialer_start (&self->dialer, self->socket.number))
        s_lose (self);
}

//  Sends a step of the handshake, which fits into any socket's buffer. False: the connection is lost.
static bool
s_send_handshake (stream_t *self)
{
    bytes_t out = buf_bytes (&self->conn.out);
    if (out.size
        && send (self->socket.number, out.data, out.size, MSG_NOSIGNAL | MSG_DONTWAIT) != (ssize_t) out.size)
        return s_lose (self);
    zmtp_conn_wrote (&self->conn, out.size, S_KEEP);
    return true;
}

//  Delays the next attempt after a denial. The files are read just before it, so that it has the newest ones.
static void
s_deny (stream_t *self, const char *denial)
{
    self->denial = denial;
    if (!self->credentials)
        return;
    self->credentials->have_failed = true;
    dialer_retry_at (&self->dialer, wait_clock () + S_DENIED_MS);
}

//  Passes the received bytes to the query for the server's key, and sends its answer.
static void
s_advance_query (stream_t *self)
{
    int status = server_key_query_advance (self->query, buf_bytes (&self->conn.in), &self->conn.out,
                                           self->query_denial);
    buf_reset (&self->conn.in);
    if (status == ZGRID_TRYAGAIN) {
        (void) s_send_handshake (self);
        return;
    }
    s_lose (self);
    if (status == ZGRID_OK) {
        self->denial = NULL;
        dialer_repeat (&self->dialer);
    } else if (status == ZGRID_DENIED)
        s_deny (self, self->query_denial);
}

static void
s_start_query (stream_t *self)
{
    self->state = S_FETCHES_KEY;
    self->is_key_outdated = false; // If the query fails, the known key gets another chance
    if ((self->query = server_key_query_new (self->credentials->server_key, &self->dialer.endpoint)))
        s_advance_query (self);
    else
        s_lose (self);
}

//  TCP has connected, or failed to, in which case the greeting cannot be sent.
static void
s_greet (stream_t *self)
{
    //  A blocking socket lets one system call wait for a reply and read it.
    fcntl (self->socket.number, F_SETFL, fcntl (self->socket.number, F_GETFL) & ~O_NONBLOCK);
    self->receive_ms = 0;
    if (self->credentials)
        credentials_reload (self->credentials, wait_clock ());
    if (self->credentials
        && (self->is_key_outdated || server_key_is_missing (self->credentials->server_key))) {
        s_start_query (self);
        return;
    }
    bool seals = self->keys && !self->bare;
    zmtp_connect (&self->conn.peer, seals ? curve_new (self->keys, false) : NULL, &self->conn.out);
    if (self->conn.out.failed || (seals && !self->conn.peer.curve))
        s_lose (self);
    else if (s_send_handshake (self))
        self->state = S_GREETS;
}

//  ------------------------------------------------------------------------------------------------
//  Receiving

//  The server has ended the connection. One that cannot open the HELLO of CURVE does that without a reason
//  (RFC 26), but so does one that is stopped at that moment: further attempts, at once, show which.
static void
s_accept_end (stream_t *self)
{
    bool unwelcome = self->state == S_GREETS && self->conn.peer.state == ZMTP_READY && self->conn.peer.sealed
                     && self->conn.peer.curve->state == CURVE_GREETED;
    if (self->credentials && (self->state == S_GREETS || self->state == S_FETCHES_KEY))
        self->credentials->have_failed = true;
    if (self->state != S_FETCHES_KEY)
        self->unwelcome = unwelcome ? self->unwelcome + 1 : 0;
    s_lose (self);
    if (!unwelcome)
        return;
    bool can_ask = self->credentials && self->credentials->server_key;
    self->is_key_outdated = can_ask && self->unwelcome >= S_UNWELCOME;
    if (self->unwelcome < S_UNWELCOME + (unsigned) can_ask)
        dialer_retry_at (&self->dialer, 0);
    else // A failed query for the new key is the more useful reason
        s_deny (self, self->denial == self->query_denial ? self->denial : STREAM_OTHER_SERVER_KEY);
}

//  Reads once. False: no data.
static bool
s_read (stream_t *self, int wait_ms)
{
    if (wait_ms && self->receive_ms != wait_ms) {
        struct timeval time = { wait_ms / 1000, wait_ms % 1000 * 1000 };
        setsockopt (self->socket.number, SOL_SOCKET, SO_RCVTIMEO, &time, sizeof time);
        self->receive_ms = wait_ms;
    }
    buf_t *in = &self->conn.in;
    zmq_msg_t *frame = self->partial ? &self->frames[self->frames_count - 1] : NULL;
    zmtp_conn_compact (&self->conn);
    if (in->size == 0)
        buf_trim (in, S_KEEP);
    if (!frame && !buf_reserve (in, MAX (self->conn.missing, S_READ)))
        return s_lose (self);
    uint8_t *to = frame ? (uint8_t *) zmq_msg_data (frame) + self->filled : in->data + in->size;
    size_t room = frame ? zmq_msg_size (frame) - self->filled : in->room - in->size;
    ssize_t size = recv (self->socket.number, to, room, wait_ms ? 0 : MSG_DONTWAIT);
    if (size > 0 && frame) {
        self->filled += (size_t) size;
        self->partial = (size_t) size < room;
    } else if (size > 0)
        zmtp_conn_received (&self->conn, (size_t) size);
    if (size > 0)
        return true;
    if (size == 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR))
        s_accept_end (self);
    return false;
}

//  Writing failed. Data received before that is read first.
static void
s_fail (stream_t *self)
{
    zmtp_conn_wrote (&self->conn, zmtp_conn_unsent (&self->conn), S_KEEP);
    if (self->conn.scanned == self->conn.in.size && self->frames_count == 0 && !s_read (self, 0)
        && self->socket.number >= 0)
        s_lose (self);
}

static void
s_flush (stream_t *self)
{
    while (self->state >= S_VERIFIES && zmtp_conn_unsent (&self->conn)) {
        ssize_t size = send (self->socket.number, self->conn.out.data + self->conn.written,
                             zmtp_conn_unsent (&self->conn), MSG_NOSIGNAL | MSG_DONTWAIT);
        if (size >= 0)
            zmtp_conn_wrote (&self->conn, (size_t) size, S_KEEP);
        else if (errno == EAGAIN || errno == EWOULDBLOCK)
            return;
        else if (errno != EINTR)
            s_fail (self);
    }
}

//  Stores a frame, or the part of it that has arrived. False: no memory, or too many frames.
static bool
s_begin_frame (stream_t *self, const zmtp_frame_t *frame)
{
    if (self->frames_count == S_FRAMES_MAX)
        return false;
    if (self->frames_count == self->frames_room) {
        size_t room = self->frames_room ? 2 * self->frames_room : 2;
        zmq_msg_t *frames = mem_resize (self->frames, room * sizeof (zmq_msg_t));
        if (!frames)
            return false;
        self->frames = frames;
        self->frames_room = room;
    }
    if (zmq_msg_init_size (&self->frames[self->frames_count], (size_t) frame->size) != 0)
        return false;
    self->filled = self->conn.last.size;
    memcpy (zmq_msg_data (&self->frames[self->frames_count++]), self->conn.last.data, self->filled);
    self->partial = self->filled < frame->size;
    self->complete = !frame->more; // Once it is filled
    return true;
}

//  True if a complete message was received.
static bool
s_parse (stream_t *self)
{
    zmtp_conn_t *conn = &self->conn;
    while (self->state >= S_VERIFIES && !self->partial && !self->complete) {
        zmtp_frame_t frame;
        zmtp_conn_step_t step = zmtp_conn_take_frame (conn, &self->limits, &frame);
        bool direct = step == ZMTP_CONN_INCOMPLETE && conn->missing >= S_DIRECT && !conn->peer.sealed;
        if (step == ZMTP_CONN_INCOMPLETE && !direct)
            break;
        if ((step != ZMTP_CONN_COMPLETE && !direct) || !s_begin_frame (self, &frame))
            return s_lose (self);
        if (direct)
            zmtp_conn_skip (conn);
    }
    s_flush (self); // Answers to commands
    return self->complete && !self->partial;
}

//  Adds a message to the output, after a cluster frame if there is a proxy. Returns false if memory runs out.
static bool
s_add_message (stream_t *self, bytes_t message)
{
    if (!self->verified.is_proxied)
        return zmtp_conn_send (&self->conn, &message, 1);
    uint8_t cluster[PROXY_CLUSTER_PREFIX_SIZE + sizeof self->verified.data] = PROXY_CLUSTER_PREFIX;
    memcpy (cluster + PROXY_CLUSTER_PREFIX_SIZE, self->verified.data, self->verified.size);
    const bytes_t frames[] = { bytes_of (cluster, PROXY_CLUSTER_PREFIX_SIZE + self->verified.size), message };
    return zmtp_conn_send (&self->conn, frames, 2);
}

//  Sends the messages that have waited for the handshake.
static void
s_send_queued (stream_t *self)
{
    zmtp_frame_t frame;
    buf_t *queued = &self->queued;
    for (size_t at = 0; at < queued->size && self->state == S_OPEN;
         at += frame.header + (size_t) frame.size) {
        zmtp_frame (bytes_of (queued->data + at, queued->size - at), &frame);
        bytes_t message = bytes_of (queued->data + at + frame.header, (size_t) frame.size);
        if (!s_add_message (self, message))
            s_lose (self);
    }
    buf_clear (queued);
    s_flush (self);
}

//  What a fault of the handshake says about keys; NULL: nothing.
static const char *
s_denial_of (const stream_t *self, const char *fault)
{
    if (self->conn.peer.failure == ZMTP_FAILURE_KEY)
        return fault;
    return self->conn.peer.sealed && self->conn.peer.state == ZMTP_MECHANISM ? STREAM_NO_SERVER_KEY : NULL;
}

static void
s_open (stream_t *self)
{
    self->state = S_OPEN;
    self->last_open = stream_number (self);
    self->has_rejected = self->is_rejection_new = false;
    dialer_succeed (&self->dialer);
    zmtp_ask_for_progress (&self->conn.peer, &self->conn.out);
    if (self->conn.out.failed)
        s_lose (self);
    else
        s_send_queued (self);
}

static void
s_send_hello (stream_t *self)
{
    uint8_t room[64];
    buf_t out = { room, 0, sizeof room, false };
    wire_begin (&out);
    wire_request (&out, 1, OP_HELLO, bytes_of (NULL, 0), NULL, NULL, NULL);
    const bytes_t message = buf_bytes (&out);
    s_drop_frames (self); // A message from the previous connection must not pass for the reply
    self->state = S_VERIFIES;
    self->give_up_at = wait_clock () + S_VERIFY_MS;
    if (zmtp_conn_send (&self->conn, &message, 1))
        s_send_handshake (self);
    else
        s_lose (self);
}

static bool
s_read_first_reply (stream_t *self, reply_t *reply)
{
    mp_reader_t reader;
    return wire_open (bytes_of (zmq_msg_data (self->frames), zmq_msg_size (self->frames)), &reader)
           && wire_next_reply (&reader, reply) == WIRE_RECORD;
}

//  Returns true if the received message shows that the proxy has connected to another server.
static bool
s_is_cluster_refusal (stream_t *self)
{
    reply_t reply;
    return s_read_first_reply (self, &reply) && reply.id == 0 && reply.status == ZGRID_CLUSTER_MISMATCH;
}

//  Handles the reply to that HELLO. A server that does not know its cluster yet counts as unreachable.
static void
s_verify (stream_t *self)
{
    reply_t reply = { .status = ZGRID_MALFORMED };
    cluster_id_t found = { .size = 0 };
    if (s_read_first_reply (self, &reply) && reply.value.kind == VALUE_TREE)
        self->verified = found = cluster_identity_read (reply.value.bytes);
    s_drop_frames (self);
    //  A server that is short of descriptors rejects a first HELLO, which is meant to stop only new clients.
    if (reply.status == ZGRID_BUSY && !self->was_busy) {
        self->was_busy = true;
        s_send_hello (self);
    } else if (found.size == 0)
        s_lose (self);
    else if (cluster_identity_accepts (self->expected, &found))
        s_open (self);
    else
        stream_reject (self, &found);
}

static void
s_shake_hands (stream_t *self)
{
    self->fault = zmtp_conn_handshake (&self->conn);
    if (self->fault || self->conn.peer.state == ZMTP_OPEN) {
        self->denial = self->fault ? s_denial_of (self, self->fault) : NULL;
        self->unwelcome = 0;
    }
    if (self->fault) {
        s_lose (self);
        if (self->denial)
            s_deny (self, self->denial);
    } else if (s_send_handshake (self) && self->conn.peer.state == ZMTP_OPEN) {
        self->was_busy = false;
        if (self->expected && (self->expected->has_name || self->has_rejected))
            s_send_hello (self);
        else
            s_open (self);
    }
}

//  Waits for the next step towards a connection. True if it is open.
static bool
s_advance (stream_t *self, int wait_ms)
{
    if (self->state == S_WAITS) {
        uint64_t now = wait_clock (), due = dialer_due (&self->dialer);
        if (now < due) {
            int left = (int) (due - now);
            poll (NULL, 0, left < wait_ms ? left : wait_ms);
            return false;
        }
        s_connect (self);
    }
    if (self->state == S_CONNECTS) {
        struct pollfd item = { self->socket.number, POLLOUT, 0 };
        if (poll (&item, 1, wait_ms) > 0)
            s_greet (self);
        else if (wait_clock () >= self->give_up_at)
            s_lose (self);
    }
    if (self->state == S_FETCHES_KEY && s_read (self, wait_ms))
        s_advance_query (self);
    else if (self->state == S_GREETS && s_read (self, wait_ms))
        s_shake_hands (self);
    else if (self->state == S_VERIFIES && s_read (self, wait_ms) && s_parse (self))
        s_verify (self);
    else if (self->state == S_VERIFIES && self->verified.is_proxied && wait_clock () >= self->give_up_at)
        s_lose (self);
    return self->state == S_OPEN;
}

//  ------------------------------------------------------------------------------------------------
//  Sending, and the functions of stream.h

stream_t *
stream_new (const char *endpoint, size_t frame_max, const curve_config_t *keys)
{
    endpoint_t read;
    struct sockaddr_un name;
    socklen_t size = 0;
    bytes_t text = bytes_str (endpoint);
    bool local = strncmp (endpoint, "ipc:", 4) == 0;
    if (local ? endpoint_read (text, &read) || !local_socket_address (text, &name, &size)
              : endpoint_read_remote (text, &read) != NULL) {
        errno = EINVAL;
        return NULL;
    }
    stream_t *self = mem_alloc_zero (1, sizeof (stream_t));
    if (!self) {
        errno = ENOMEM;
        return NULL;
    }
    const dialer_config_t config = { S_AGAIN_MS, S_AGAIN_MS, KEEPALIVE_CLIENT };
    dialer_init (&self->dialer, &read, &config);
    if (local)
        dialer_use_local (&self->dialer, &name, size);
    self->limits = (zmtp_limits_t) { frame_max ? frame_max : SIZE_MAX / 2, SIZE_MAX / 2, S_QUEUE_MAX };
    self->keys = keys;
    self->socket = DESCRIPTOR_CLOSED;
    s_connect (self);
    return self;
}

void
stream_destroy (stream_t **self_p)
{
    stream_t *self = *self_p;
    if (!self)
        return;
    s_drop_frames (self);
    server_key_query_destroy (&self->query);
    descriptor_close (&self->socket);
    zmtp_conn_clear (&self->conn);
    buf_clear (&self->queued);
    mem_free (self->frames);
    mem_free (self);
    *self_p = NULL;
}

void
stream_use_credentials (stream_t *self, credentials_t *credentials)
{
    self->credentials = credentials;
}

void
stream_reconnect (stream_t *self)
{
    if (self->state == S_OPEN)
        s_lose (self);
}

void
stream_expect (stream_t *self, const cluster_id_t *cluster)
{
    self->expected = cluster;
}

void
stream_reject (stream_t *self, const cluster_id_t *found)
{
    self->rejected = *found;
    self->has_rejected = self->is_rejection_new = true;
    s_lose (self);
}

const cluster_id_t *
stream_rejected (const stream_t *self)
{
    return self->has_rejected ? &self->rejected : NULL;
}

bool
stream_take_rejection (stream_t *self)
{
    bool is_new = self->is_rejection_new;
    self->is_rejection_new = false;
    return is_new;
}

void
stream_recall (stream_t *self)
{
    buf_clear (&self->queued);
}

uint64_t
stream_last_open (const stream_t *self)
{
    return self->last_open;
}

void
stream_restart (stream_t *self)
{
    s_lose (self);
    s_drop_frames (self);
    buf_clear (&self->queued);
    dialer_reset (&self->dialer);
    self->attempt--;
}

int
stream_fd (const stream_t *self)
{
    return self->socket.number;
}

short
stream_events (const stream_t *self)
{
    bool writes = self->state == S_CONNECTS || (self->state == S_OPEN && zmtp_conn_unsent (&self->conn));
    return (short) (writes ? POLLIN | POLLOUT : POLLIN);
}

uint64_t
stream_number (const stream_t *self)
{
    return self->attempt + 1;
}

bool
stream_is_open (const stream_t *self)
{
    return self->state == S_OPEN;
}

uint64_t
stream_progress_at (const stream_t *self)
{
    return self->progress_at;
}

uint64_t
stream_carried_at (const stream_t *self)
{
    return self->carried_at;
}

const char *
stream_fault (const stream_t *self)
{
    return self->fault;
}

const char *
stream_lookup_error (const stream_t *self)
{
    return self->lookup_error;
}

const char *
stream_shortage (const stream_t *self)
{
    return self->shortage;
}

const char *
stream_denial (const stream_t *self)
{
    return self->denial;
}

uint64_t
stream_due (const stream_t *self)
{
    return self->state == S_WAITS ? dialer_due (&self->dialer) : UINT64_MAX;
}

//  Queues a message until the connection is open.
static bool
s_queue (stream_t *self, bytes_t message)
{
    if (self->queued.size + message.size > S_QUEUE_MAX
        || !buf_reserve (&self->queued, message.size + ZMTP_SEALED_MORE)) {
        self->queued.failed = false; // The earlier messages are still valid
        return false;
    }
    zmtp_write (&self->queued, &message, 1);
    return true;
}

bool
stream_send (stream_t *self, bytes_t message)
{
    if (self->state != S_OPEN && !s_advance (self, 0))
        return s_queue (self, message);
    s_flush (self);
    if (zmtp_conn_unsent (&self->conn) || self->state != S_OPEN)
        return false;
    if (self->conn.peer.sealed || self->verified.is_proxied) {
        bool queued = s_add_message (self, message);
        s_flush (self);
        return queued;
    }
    uint8_t room[16];
    buf_t header = { room, 0, sizeof room, false };
    zmtp_write_header (&header, message.size, false);
    struct iovec parts[2] = { { header.data, header.size },
                              { (void *) (uintptr_t) message.data, message.size } };
    struct msghdr both = { .msg_iov = parts, .msg_iovlen = 2 };
    ssize_t size = sendmsg (self->socket.number, &both, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size == (ssize_t) (header.size + message.size))
        return true;
    if (size >= 0) {
        if (zmtp_conn_send (&self->conn, &message, 1))
            zmtp_conn_wrote (&self->conn, (size_t) size, S_KEEP);
        else
            s_lose (self); // Part of the message was sent
        return true;
    }
    if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
        s_fail (self);
    return false;
}

void
stream_settle (stream_t *self, int wait_ms)
{
    uint64_t until = wait_clock () + (uint64_t) wait_ms;
    while (self->queued.size || zmtp_conn_unsent (&self->conn)) {
        uint64_t now = wait_clock ();
        if (now >= until || (self->state == S_WAITS && dialer_due (&self->dialer) >= until))
            return;
        int left = (int) (until - now);
        struct pollfd item = { self->socket.number, stream_events (self), 0 };
        if (self->state == S_OPEN) {
            item.events = POLLOUT;
            poll (&item, 1, left);
            s_flush (self);
        } else
            s_advance (self, left);
    }
}

//  Reads until a message is complete. Returns false if the data runs out before that.
static bool
s_read_message (stream_t *self, int wait_ms)
{
    for (bool has_read = false;; has_read = true) {
        bool is_complete = s_parse (self);
        bool is_partial = !is_complete && (self->frames_count || self->conn.in.size > self->conn.scanned);
        if (self->conn.peer.has_upload || (has_read && is_partial))
            self->progress_at = self->carried_at = wait_clock ();
        else if (self->conn.peer.has_progress)
            self->progress_at = wait_clock ();
        self->conn.peer.has_progress = self->conn.peer.has_upload = false;
        if (is_complete)
            return true;
        //  A transfer can last for seconds, and must not keep the caller from its deadline.
        if (self->state != S_OPEN || !s_read (self, has_read ? 0 : wait_ms))
            return false;
    }
}

bool
stream_receive (stream_t *self, zmq_msg_t *frame, bool *more, int wait_ms)
{
    *more = false;
    if (!self->complete || self->partial) {
        if (self->state != S_OPEN && !s_advance (self, wait_ms))
            return false;
        if (!s_read_message (self, wait_ms))
            return false;
    }
    if (self->verified.is_proxied && self->next == 0 && s_is_cluster_refusal (self)) {
        s_drop_frames (self);
        return s_lose (self);
    }
    zmq_msg_move (frame, &self->frames[self->next]);
    zmq_msg_close (&self->frames[self->next]);
    *more = ++self->next < self->frames_count;
    if (!*more)
        s_drop_frames (self);
    return true;
}
