//  zmtp_client: see zmtp_client.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zmtp_client.h"

#include <errno.h>
#include <sys/param.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/dialer.h"
#include "tcp_listen.h"

#define S_READ 65536              // Bytes read at once
#define S_KEEP 65536              // Buffer size that is kept for the next message
#define S_SLICED_MAX (256U << 20) // Queued bytes of large messages, unless there is only one
#define S_RESOLVE_MS 20           // Interval of checks while a host name has no address

struct zmtp_client {
    poll_watch_t watch;
    zmtp_client_config_t config;
    dialer_t dialer;
    uint64_t give_up_at; // The timeout of the current handshake
    uint64_t written;    // Bytes that the kernel has accepted on this connection
    int fd;
    zmtp_conn_t conn;
    zmtp_slices_t *slices;                     // NULL: the connection does not use slices
    bool has_sliced;                           // `slices` has messages to send
    bool has_taken;                            // The owner is reading a message in `slices`
    bool has_read, has_completed, has_drained; // Since zmtp_client_take_progress
};

zmtp_client_t *
zmtp_client_new (const endpoint_t *endpoint, const zmtp_client_config_t *config)
{
    zmtp_client_t *self = mem_alloc (sizeof (zmtp_client_t));
    if (!self)
        return NULL;
    const dialer_config_t dialing = { ZMTP_CLIENT_BACKOFF_MS, ZMTP_CLIENT_BACKOFF_MAX_MS,
                                      keepalive_member (config->stuck) };
    *self = (zmtp_client_t) { .config = *config, .fd = -1 };
    dialer_init (&self->dialer, endpoint, &dialing);
    return self;
}

//  The buffers stay until the next attempt, because the owner may still be using a received message.
static void
s_close (zmtp_client_t *self)
{
    if (self->fd < 0)
        return;
    poll_watch_remove (&self->watch);
    close (self->fd);
    self->fd = -1;
}

void
zmtp_client_destroy (zmtp_client_t **self_p)
{
    zmtp_client_t *self = *self_p;
    if (!self)
        return;
    s_close (self);
    zmtp_conn_clear (&self->conn);
    zmtp_slices_destroy (&self->slices);
    mem_free (self);
    *self_p = NULL;
}

//  A server that speaks ZMTP but ends the handshake does not accept our key, or only one side has keys.
static void
s_fail (zmtp_client_t *self)
{
    const zmtp_conn_t *conn = &self->conn;
    //  libzmq may end the connection after the first ten bytes of its greeting.
    bool greeted = conn->peer.state != ZMTP_SIGNATURE
                   || (conn->in.size && conn->in.data[0] == ZMTP_FIRST_BYTE);
    if (self->config.refused && zmtp_client_state (self) == ZMTP_CLIENT_OPENING && greeted)
        ++*self->config.refused;
    s_close (self);
}

//  The greeting waits in the output until TCP has connected.
static void
s_dial (zmtp_client_t *self, const curve_config_t *keys)
{
    zmtp_conn_clear (&self->conn);
    zmtp_slices_destroy (&self->slices);
    self->has_sliced = self->has_taken = false;
    self->written = 0;
    self->fd = dialer_socket (self->dialer.address.any.sa_family);
    if (self->fd < 0)
        return;
    zmtp_connect_as_member (&self->conn.peer, keys ? curve_new (keys, false) : NULL, &self->conn.out);
    if (self->conn.out.failed || (keys && !self->conn.peer.curve) || !dialer_start (&self->dialer, self->fd)
        || !poll_watch_add (&self->watch, self->config.source, self->fd, EPOLLIN | EPOLLOUT))
        s_close (self);
}

uint64_t
zmtp_client_connect (zmtp_client_t *self, const curve_config_t *keys, bool alternates, uint64_t now)
{
    if (zmtp_client_state (self) == ZMTP_CLIENT_OPEN)
        return UINT64_MAX;
    if (self->fd >= 0 && now >= self->give_up_at)
        s_fail (self);
    if (self->fd < 0 && now >= dialer_due (&self->dialer)) {
        resolver_answer_t answer;
        //  While attempts alternate, each address must be tried both ways.
        if (!dialer_choose_address (&self->dialer, alternates ? 2 : 1, &answer))
            return now + S_RESOLVE_MS;
        bool is_plaintext = alternates && self->dialer.failures % 2;
        //  The attempt counts as a failure until it succeeds, so the backoff runs while it is under way.
        dialer_back_off (&self->dialer, now);
        self->give_up_at = now + ZMTP_CLIENT_HANDSHAKE_MS;
        s_dial (self, is_plaintext ? NULL : keys);
    }
    return self->fd < 0 ? dialer_due (&self->dialer) : self->give_up_at;
}

void
zmtp_client_restart (zmtp_client_t *self)
{
    bool is_open = zmtp_client_state (self) == ZMTP_CLIENT_OPEN;
    dialer_limit_delay (&self->dialer, is_open ? 0 : ZMTP_CLIENT_BACKOFF_MS);
    s_close (self);
}

void
zmtp_client_reset (zmtp_client_t *self)
{
    if (self->fd >= 0)
        tcp_reset_on_close (self->fd);
    s_close (self);
}

bool
zmtp_client_is_stuck (const zmtp_client_t *self)
{
    return zmtp_client_state (self) == ZMTP_CLIENT_OPEN && tcp_is_stuck (self->fd);
}

bool
zmtp_client_end_backoff (zmtp_client_t *self)
{
    if (zmtp_client_state (self) == ZMTP_CLIENT_OPEN && !tcp_is_stuck (self->fd))
        return false;
    zmtp_client_reset (self);
    zmtp_client_restart (self);
    return true;
}

void
zmtp_client_count_output (const zmtp_client_t *self, uint64_t *queued_p, uint64_t *delivered_p)
{
    *queued_p = *delivered_p = 0;
    if (zmtp_client_state (self) != ZMTP_CLIENT_OPEN)
        return;
    uint64_t unacknowledged = tcp_unacknowledged (self->fd);
    *queued_p = self->written + zmtp_conn_unsent (&self->conn);
    *delivered_p = self->written - MIN (unacknowledged, self->written);
}

zmtp_client_state_t
zmtp_client_state (const zmtp_client_t *self)
{
    if (self->fd < 0)
        return ZMTP_CLIENT_CLOSED;
    return self->conn.peer.state == ZMTP_OPEN ? ZMTP_CLIENT_OPEN : ZMTP_CLIENT_OPENING;
}

//  Adds a slice only when the previous one is gone, so a small message waits behind one slice at most.
static void
s_add_slice (zmtp_client_t *self)
{
    if (zmtp_conn_unsent (&self->conn) >= ZMTP_SLICE_SIZE)
        return;
    if (!zmtp_slices_send (self->slices, &self->conn))
        s_close (self);
    self->has_sliced = zmtp_slices_queued (self->slices) > 0;
}

static void
s_write (zmtp_client_t *self)
{
    zmtp_conn_t *conn = &self->conn;
    if (self->has_sliced)
        s_add_slice (self);
    if (self->fd < 0 || zmtp_conn_unsent (conn) == 0)
        return;
    ssize_t size = send (self->fd, conn->out.data + conn->written, zmtp_conn_unsent (conn), MSG_NOSIGNAL);
    if (size < 0 && errno != EAGAIN && errno != EINTR) {
        s_fail (self);
        return;
    }
    self->has_drained |= size > 0 && self->watch.wanted & EPOLLOUT;
    self->written += (uint64_t) MAX (size, 0);
    zmtp_conn_wrote (conn, (size_t) MAX (size, 0), S_KEEP);
    poll_watch_change (&self->watch,
                       zmtp_conn_unsent (conn) || self->has_sliced ? EPOLLIN | EPOLLOUT : EPOLLIN);
}

static void
s_read (zmtp_client_t *self)
{
    zmtp_conn_t *conn = &self->conn;
    size_t wanted = MIN (S_READ, ZMTP_HANDSHAKE_MAX + self->config.limits.frame_max);
    if (!buf_reserve (&conn->in, MAX (conn->missing, conn->in.size ? wanted / 4 : wanted))) {
        s_close (self);
        return;
    }
    ssize_t size = recv (self->fd, conn->in.data + conn->in.size, conn->in.room - conn->in.size, 0);
    if (size == 0 || (size < 0 && errno != EAGAIN && errno != EINTR))
        s_fail (self);
    if (size <= 0)
        return;
    zmtp_conn_received (conn, (size_t) size);
    self->has_read = true;
    if (conn->peer.state == ZMTP_OPEN)
        return;
    if (zmtp_conn_handshake (conn))
        s_fail (self);
    else if (conn->peer.state == ZMTP_OPEN)
        dialer_succeed (&self->dialer);
}

void *
zmtp_client_owner (const zmtp_client_t *self)
{
    return self->config.owner;
}

zmtp_client_t *
zmtp_client_next (poll_source_t *source)
{
    uint32_t events;
    zmtp_client_t *self = (zmtp_client_t *) poll_source_take (source, &events);
    if (!self)
        return NULL;
    if (events & ~(uint32_t) EPOLLOUT)
        s_read (self);
    if (events & EPOLLOUT)
        s_write (self);
    else // The next step of the handshake
        zmtp_client_flush (self);
    return self;
}

static inline size_t
s_receive (zmtp_client_t *self, bytes_t *frames, size_t capacity)
{
    zmtp_conn_t *conn = &self->conn;
    if (self->fd < 0 || conn->peer.state != ZMTP_OPEN)
        return 0;
    size_t unsent = zmtp_conn_unsent (conn);
    zmtp_conn_step_t step = zmtp_conn_scan (conn, &self->config.limits);
    if (zmtp_conn_unsent (conn) > unsent) // The answer to a command
        zmtp_client_flush (self);
    if (step == ZMTP_CONN_COMPLETE)
        return zmtp_conn_take (conn, frames, capacity);
    if (step != ZMTP_CONN_INCOMPLETE)
        s_close (self);
    zmtp_conn_compact (conn);
    if (conn->in.size == 0)
        buf_trim (&conn->in, 2 * S_KEEP);
    return 0;
}

//  Consumes slices, starting with the one in `frames`, until there is a whole message or no more input.
static size_t
s_reassemble (zmtp_client_t *self, bytes_t *frames, size_t capacity)
{
    size_t count = 2;
    while (zmtp_is_slice (frames, count)) {
        zmtp_conn_step_t step = zmtp_slices_receive (self->slices, frames[1], &self->config.limits);
        if (step == ZMTP_CONN_COMPLETE) {
            self->has_taken = true;
            return zmtp_slices_take (self->slices, frames, capacity);
        }
        if (step != ZMTP_CONN_INCOMPLETE)
            s_close (self);
        count = s_receive (self, frames, capacity);
    }
    return count;
}

size_t
zmtp_client_receive (zmtp_client_t *self, bytes_t *frames, size_t capacity)
{
    if (self->has_taken) {
        zmtp_slices_release (self->slices);
        self->has_taken = false;
    }
    size_t count = s_receive (self, frames, capacity);
    count = count == 2 && self->slices ? s_reassemble (self, frames, capacity) : count;
    self->has_completed |= count > 0;
    return count;
}

bool
zmtp_client_send (zmtp_client_t *self, const bytes_t *frames, size_t count)
{
    size_t unsent = zmtp_conn_unsent (&self->conn);
    return zmtp_client_state (self) == ZMTP_CLIENT_OPEN
           && (unsent == 0 || unsent + frames[count - 1].size <= self->config.limits.output_max)
           && zmtp_conn_send (&self->conn, frames, count);
}

void
zmtp_client_use_slices (zmtp_client_t *self)
{
    if (zmtp_client_state (self) != ZMTP_CLIENT_OPEN || self->slices)
        return;
    self->slices = zmtp_slices_new ();
    if (self->slices && !zmtp_slices_offer (&self->conn))
        zmtp_slices_destroy (&self->slices);
}

bool
zmtp_client_uses_slices (const zmtp_client_t *self)
{
    return self->fd >= 0 && self->slices;
}

bool
zmtp_client_send_large (zmtp_client_t *self, const bytes_t *frames, size_t count, buf_t *memory)
{
    if ((self->has_sliced && zmtp_slices_queued (self->slices) + frames[count - 1].size > S_SLICED_MAX)
        || !zmtp_slices_add (self->slices, frames, count, memory))
        return false;
    tcp_limit_unsent (self->fd, ZMTP_SLICE_SIZE);
    self->has_sliced = true;
    return true;
}

bool
zmtp_client_is_slicing (const zmtp_client_t *self)
{
    return zmtp_client_uses_slices (self) && (self->has_sliced || zmtp_slices_held (self->slices));
}

void
zmtp_client_ask_for_progress (zmtp_client_t *self)
{
    zmtp_ask_for_progress (&self->conn.peer, &self->conn.out);
    if (self->conn.out.failed)
        s_close (self);
}

unsigned
zmtp_client_take_progress (zmtp_client_t *self)
{
    bool is_in_slices = self->slices && zmtp_slices_held (self->slices);
    bool is_receiving = self->has_read && (is_in_slices || zmtp_conn_has_partial (&self->conn));
    unsigned signs = (self->conn.peer.has_progress ? ZMTP_CLIENT_REPORTED : 0u)
                     | (is_receiving ? ZMTP_CLIENT_RECEIVING : 0u)
                     | (is_receiving && (is_in_slices || !self->has_completed) ? ZMTP_CLIENT_CONTINUED : 0u)
                     | (self->has_drained ? ZMTP_CLIENT_SENDING : 0u);
    self->conn.peer.has_progress = self->has_read = self->has_completed = self->has_drained = false;
    return signs;
}

void
zmtp_client_flush (zmtp_client_t *self)
{
    if (!(self->watch.wanted & EPOLLOUT))
        s_write (self);
}

bool
zmtp_client_is_idle (const zmtp_client_t *self)
{
    return zmtp_conn_unsent (&self->conn) == 0 && !self->has_sliced;
}
