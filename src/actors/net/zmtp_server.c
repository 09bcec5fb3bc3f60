//  zmtp_server: see zmtp_server.h. Descriptors are level-triggered, and each is read once per turn. A
//  connection has buffers only while part of a message or reply is in them.
//  SPDX-License-Identifier: MPL-2.0
#include "zmtp_server.h"

#include <poll.h>
#include <sys/param.h>

#include "base/mem.h"
#include "host/guests.h"
#include "protocol/size_ceilings.h"
#include "server.h"
#include "tcp_listen.h"
#include "protocol/zmtp/first_line.h"
#include "protocol/zmtp/zmtp_slices.h"
#include "monitoring/statistics/stats.h"

#define S_READY_MS 2000   // A SUB that is taken for a DEALER gives up permanently
#define S_READ 65536      // Bytes read at once
#define S_WRITE 65536     // More reply bytes than this are written before the end of the turn
#define S_QUIET_KEEP 4096 // The largest output buffer that a quiet connection keeps
#define S_BUSY_WRITES 8   // It is busy after this many larger writes, each within S_BUSY_MS of the last
#define S_BUSY_MS 1000
#define S_KEEP 65536 // Buffer size that is kept for the next message
//  Connections that may keep a buffer of that size for the rest of a message; others keep only what they need
#define S_HALVES 64
#define S_RESERVE 8       // Fraction of the common limit reserved for replies to accepted requests
#define S_FAREWELL_MS 100 // How long to wait for the client to close its end
//  A request may be sent on three times (its primary, two backups), each time at a sixteenth of 10 Mbit/s.
#define S_PASSED_ON (25 * ZMTP_PROGRESS_MS) // Bytes that get through between two progress reports
#define S_PASSING_MIN 40000                 // Fewer bytes are cheap to resend, and get no reports
#define S_PASSING_MAX (1200 * S_PASSED_ON)  // Limits the reports after the last request to two minutes

typedef struct conn {
    server_conn_t base; // It has a deadline during its handshake
    zmtp_conn_t zmtp;
    zmtp_slices_t *slices; // NULL until the client has sent a slice
    uint64_t sliced_bytes; // The memory that `slices` holds
    bool has_sliced;       // `slices` has messages to send
    uint64_t counted;      // Its bytes in the common counter
    uint64_t large_write_at;
    uint8_t large_writes; // See S_BUSY_WRITES
    uint64_t guest;       // Bytes held for it during its handshake
    bool is_overdue;      // The first deadline of its handshake has passed
    bool must_speak;      // It arrived while `closes_silent` was set
    bool blocked;         // The socket's buffer is full: waits for its descriptor
    bool paused;          // Its socket is not read
    bool changed;         // In the list of those to be written
    bool broken;          // To be closed
    bool half;            // One of `halves`
    bool leaves;          // To be passed on
    bool foreign;         // It does not speak ZMTP: `in` has the beginning of its first line
    bool draining;        // Open only for outstanding replies; its input is discarded
    bool is_member;       // See zmtp_server_config_t
    bool is_uploading;    // A part of a message has arrived since the last round of progress reports
    bool announces;       // See zmtp_server_announce
    uint32_t passing;     // Received bytes that may still be on their way to other members
    struct conn *next_changed;
} conn_t;

struct zmtp_server {
    zmtp_server_config_t config;
    zmtp_limits_t limits, member_limits;
    stats_t *counters;
    server_base_t base;
    bool closes_silent; // See zmtp_server_close_silent
    conn_t **conns;     // By index; NULL: free
    uint32_t conns_room, conns_end, free_from;
    uint32_t blocked; // Connections
    uint32_t halves;  // The same
    conn_t *changed;
    buf_t spare_in;     // For the next connection that is read
    conn_t *current;    // The one whose messages are being received
    uint64_t report_at; // The next round of progress reports; 0: none is needed
    bool relays_progress;
};

//  ------------------------------------------------------------------------------------------------
//  Connections

static conn_t *
s_at (const zmtp_server_t *self, uint32_t place)
{
    conn_t *conn = place < self->conns_end ? self->conns[place] : NULL;
    return conn && !conn->broken ? conn : NULL;
}

static conn_t *
s_find (const zmtp_server_t *self, bytes_t route)
{
    conn_t *conn = route.size == ZMTP_SERVER_ROUTE ? s_at (self, zmtp_server_place (route)) : NULL;
    return conn && memcmp (conn->base.entry.id, route.data, ZMTP_SERVER_ROUTE) == 0 ? conn : NULL;
}

static bytes_t
s_route (const conn_t *conn)
{
    return bytes_of (conn->base.entry.id, ZMTP_SERVER_ROUTE);
}

//  Unwritten replies and incomplete large messages count towards a common limit of all clients.
static void
s_count (zmtp_server_t *self, conn_t *conn)
{
    uint64_t bytes = conn->blocked ? zmtp_conn_unsent (&conn->zmtp) : 0;
    if (self->config.counts)
        conn_entry_set (&conn->base.entry.waiting_bytes, bytes);
    if (conn->zmtp.in.room > 2 * S_KEEP)
        bytes += conn->zmtp.in.room;
    bytes += conn->sliced_bytes;
    if (bytes == conn->counted)
        return;
    atomic_fetch_add (&self->config.waiting->bytes, bytes - conn->counted);
    conn->counted = bytes;
}

static void
s_count_slices (zmtp_server_t *self, conn_t *conn)
{
    uint64_t queued = zmtp_slices_queued (conn->slices);
    conn->has_sliced = queued > 0;
    conn->sliced_bytes = queued + zmtp_slices_held (conn->slices);
    s_count (self, conn);
}

static void
s_mark (zmtp_server_t *self, conn_t *conn)
{
    if (conn->changed)
        return;
    conn->changed = true;
    conn->next_changed = self->changed;
    self->changed = conn;
}

//  It is closed at the end of the turn, so pointers to it stay valid until then. Returns false.
static bool
s_break (zmtp_server_t *self, conn_t *conn)
{
    conn->broken = true;
    s_mark (self, conn);
    return false;
}

//  Frees a connection. It is closed, or passed on to a queue unless that is NULL.
static void
s_drop (zmtp_server_t *self, conn_t *conn, conn_queue_t *to)
{
    moved_conn_t moved = { .peer = conn->zmtp.peer, .in = conn->zmtp.in };
    server_remove (&self->base, &conn->base, to ? &moved : NULL);
    guests_hold (&conn->guest, 0);
    if (self->config.gone)
        self->config.gone (self->config.gone_arg, s_route (conn));
    atomic_fetch_sub (&self->config.waiting->bytes, conn->counted);
    self->blocked -= conn->blocked;
    self->halves -= conn->half;
    uint32_t place = zmtp_server_place (s_route (conn));
    self->conns[place] = NULL;
    if (place < self->free_from)
        self->free_from = place;
    if (self->current == conn)
        self->current = NULL;
    if (to) {
        conn->zmtp = (zmtp_conn_t) { .out = conn->zmtp.out };
        if (!conn_queue_put (to, &moved))
            moved_conn_close (&moved);
    }
    zmtp_conn_clear (&conn->zmtp);
    zmtp_slices_destroy (&conn->slices);
    mem_free (conn);
}

static bool
s_make_room (zmtp_server_t *self)
{
    while (self->free_from < self->conns_end && self->conns[self->free_from])
        self->free_from++;
    if (self->free_from < self->conns_end)
        return true;
    if (self->conns_end == CONN_PLACES_MAX
        || !mem_reserve (&self->conns, &self->conns_room, self->conns_end, sizeof (conn_t *)))
        return false;
    self->conns[self->conns_end++] = NULL;
    return true;
}

//  Without keys every client is known as soon as it speaks. False: too much is held for those who are not.
static bool
s_is_welcome (const zmtp_server_t *self, conn_t *conn)
{
    return !self->config.curve || conn->zmtp.peer.state == ZMTP_OPEN
           || guests_hold (&conn->guest, sizeof *conn + sizeof (curve_t) + conn->zmtp.in.room);
}

static void
s_begin_handshake (zmtp_server_t *self, conn_t *conn)
{
    conn->is_overdue = false;
    conn->must_speak = self->closes_silent;
    server_begin_handshake (&self->base, &conn->base, S_READY_MS);
}

//  Takes a new connection, or one whose handshake another server has completed. False without memory.
static bool
s_add (void *arg, moved_conn_t *from, bool queued)
{
    zmtp_server_t *self = arg;
    const zmtp_server_config_t *config = &self->config;
    if (!queued && config->shared && conn_queue_put (config->shared, from))
        return true;
    bool is_new = !queued || config->shared;
    if (is_new)
        from->peer = (zmtp_t) { .server = true,
                                .takes_sub = config->subs != NULL,
                                .is_sub = config->only_subs,
                                .only_sub = config->only_subs,
                                .curve = config->curve ? curve_new (config->curve, true) : NULL };
    conn_t *conn = s_make_room (self) ? mem_alloc_zero (1, sizeof (conn_t)) : NULL;
    if (!conn || (is_new && config->curve && !from->peer.curve)
        || !server_add (&self->base, &conn->base, from, self->free_from)) {
        mem_free (conn);
        return false;
    }
    self->conns[self->free_from] = conn;
    conn->zmtp = (zmtp_conn_t) { .peer = from->peer, .in = from->in };
    if (is_new)
        s_begin_handshake (self, conn);
    if (!s_is_welcome (self, conn))
        s_break (self, conn);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Create and destroy

zmtp_server_t *
zmtp_server_new (const zmtp_server_config_t *config, stats_t *counters)
{
    zmtp_server_t *self = mem_alloc_zero (1, sizeof (zmtp_server_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->limits = (zmtp_limits_t) { config->frame_max, config->message_max, config->output_max };
    self->member_limits = (zmtp_limits_t) { FRAME_CEILING, FRAME_CEILING + config->message_max,
                                            config->output_max };
    self->counters = counters;
    self->base = (server_base_t) { .listeners = { .queue = config->shared ? config->shared : config->from,
                                                  .lane = config->lane,
                                                  .members = config->members,
                                                  .add = s_add,
                                                  .arg = self },
                                   .table = config->table,
                                   .door = config->door,
                                   .counts = config->counts,
                                   .denials = config->denials,
                                   .has_curve = config->curve != NULL,
                                   .checks_certificates = config->serves_probes };
    if (!server_open (&self->base))
        zmtp_server_destroy (&self);
    return self;
}

char *
zmtp_server_listen (zmtp_server_t *self, const char *endpoint, const char **why)
{
    return listeners_add (&self->base.listeners, endpoint, why);
}

void
zmtp_server_set_certificate (zmtp_server_t *self, const certificate_t *certificate)
{
    self->base.certificate = certificate;
}

void
zmtp_server_close_silent (zmtp_server_t *self, bool closes)
{
    self->closes_silent = closes;
}

poll_source_t *
zmtp_server_source (zmtp_server_t *self)
{
    return &self->base.source;
}

bool
zmtp_server_wants_turn (const zmtp_server_t *self)
{
    return self->changed != NULL;
}

bool
zmtp_server_is_idle (const zmtp_server_t *self)
{
    return self->blocked == 0 && !self->changed;
}

//  ------------------------------------------------------------------------------------------------
//  Reading

//  Receives more of the first line, which tells HTTP from Redis. After a peek the socket would stay
//  readable.
static first_line_t
s_read_first_line (zmtp_server_t *self, conn_t *conn)
{
    uint8_t part[FIRST_LINE_MAX];
    ssize_t size = server_read (&self->base, &conn->base, part, sizeof part - conn->zmtp.in.size);
    if (size > 0)
        buf_add (&conn->zmtp.in, part, (size_t) size);
    if (size < 0 || conn->zmtp.in.failed || !s_is_welcome (self, conn)) {
        s_break (self, conn);
        return FIRST_LINE_INCOMPLETE;
    }
    return first_line_protocol (buf_bytes (&conn->zmtp.in));
}

//  Disconnects a client that is not speaking HTTP if it lacks a required certificate. Returns true if it did.
static bool
s_reject_without_certificate (zmtp_server_t *self, conn_t *conn)
{
    if (!conn->base.tls || !tls_lacks_certificate (conn->base.tls))
        return false;
    denial_log_handshake (self->config.denials, "TLS", "peer did not return a certificate",
                          conn->base.entry.address, self->base.now);
    s_break (self, conn);
    return true;
}

//  Passes on a connection that does not speak ZMTP as soon as its protocol is known, or closes it.
static void
s_pass_foreign (zmtp_server_t *self, conn_t *conn)
{
    first_line_t protocol = self->config.http ? s_read_first_line (self, conn) : FIRST_LINE_REDIS;
    if (protocol == FIRST_LINE_INCOMPLETE
        || (protocol != FIRST_LINE_HTTP && s_reject_without_certificate (self, conn)))
        return;
    conn_queue_t *to = protocol == FIRST_LINE_HTTP ? self->config.http : self->config.redis;
    if (!to) {
        self->counters->foreign++;
        server_discard (&conn->base); // Closing with unread input would reset the connection
    }
    curve_destroy (&conn->zmtp.peer.curve);
    conn->zmtp.peer = (zmtp_t) { 0 };
    s_drop (self, conn, to);
}

//  True: the connection does not speak ZMTP, its first byte has not arrived yet, or it was rejected.
static bool
s_pass (zmtp_server_t *self, conn_t *conn)
{
    if (!conn->foreign) {
        uint8_t first;
        if (conn->zmtp.peer.greeted || conn->zmtp.in.size)
            return false;
        ssize_t size = server_peek (&self->base, &conn->base, &first);
        conn->zmtp.peer.covered = conn->base.tls != NULL;
        if (size < 0)
            s_break (self, conn);
        if (size <= 0 || first == ZMTP_FIRST_BYTE)
            return size <= 0 || s_reject_without_certificate (self, conn);
        conn->foreign = true;
    }
    s_pass_foreign (self, conn);
    return true;
}

static bool
s_has_room (const zmtp_server_t *self, uint64_t bytes)
{
    uint64_t most = atomic_load_explicit (&self->config.waiting->most, memory_order_relaxed);
    return atomic_load_explicit (&self->config.waiting->bytes, memory_order_relaxed) + bytes
           <= (self->config.yields ? most / 2 : most);
}

static bool
s_may_buffer (const zmtp_server_t *self, const conn_t *conn, uint64_t bytes)
{
    waiting_input_t input = { .held = conn->counted, .wanted = bytes, .is_member = conn->is_member };
    return s_has_room (self, bytes) || waiting_admits_input (self->config.waiting, input);
}

static void
s_report_arrival (const zmtp_server_t *self, const zmtp_conn_t *zmtp)
{
    if (self->config.arriving)
        self->config.arriving (self->config.arriving_arg, zmtp->in.size + zmtp->missing, zmtp->in.size);
}

static void
s_report_soon (zmtp_server_t *self)
{
    self->report_at = self->report_at ? self->report_at : self->base.now + ZMTP_PROGRESS_MS;
}

//  Notes received bytes for the progress reports. is_partial: they have not completed their message.
static void
s_note_input (zmtp_server_t *self, conn_t *conn, size_t size, bool is_partial)
{
    if (!conn->zmtp.peer.wants_progress)
        return;
    conn->passing = (uint32_t) MIN (conn->passing + size, S_PASSING_MAX);
    conn->is_uploading |= is_partial;
    if (conn->is_uploading || conn->passing >= S_PASSING_MIN)
        s_report_soon (self);
}

//  Reads once. True if the input may now have a complete message.
static bool
s_read (zmtp_server_t *self, conn_t *conn)
{
    if (!conn->zmtp.in.data) {
        conn->zmtp.in = self->spare_in;
        self->spare_in = (buf_t) BUF_INIT;
    }
    size_t wanted = conn->zmtp.missing > S_READ ? conn->zmtp.missing
                    : conn->zmtp.in.size        ? S_READ / 4
                                                : S_READ;
    bool large = wanted > S_READ;
    if (conn->base.tls) // No event reports what TLS has buffered
        wanted = large ? wanted + TLS_ROOM : TLS_ROOM;
    if ((large && !s_may_buffer (self, conn, wanted)) || !buf_reserve (&conn->zmtp.in, wanted)) {
        self->counters->busy++;
        return s_break (self, conn);
    }
    s_count (self, conn);
    if (!s_is_welcome (self, conn))
        return s_break (self, conn);
    buf_t *in = &conn->zmtp.in;
    ssize_t size = server_read (&self->base, &conn->base, in->data + in->size, in->room - in->size);
    if (size < 0)
        return s_break (self, conn);
    zmtp_conn_received (&conn->zmtp, (size_t) size);
    s_note_input (self, conn, (size_t) size, size > 0 && conn->zmtp.missing > 0);
    if (large)
        s_report_arrival (self, &conn->zmtp);
    return conn->zmtp.missing == 0;
}

//  All complete messages have been received.
static void
s_put_aside (zmtp_server_t *self, conn_t *conn)
{
    if (zmtp_conn_unsent (&conn->zmtp) && !conn->blocked) // The handshake, or the answer to a command
        s_mark (self, conn);
    s_note_input (self, conn, 0, zmtp_conn_has_partial (&conn->zmtp));
    if (conn->sliced_bytes) {
        zmtp_slices_release (conn->slices);
        s_count_slices (self, conn);
    }
    //  A large buffer is given up as soon as its message has been consumed. Unauthenticated clients share a
    //  memory limit, so they never keep a whole read buffer.
    bool shrinks = conn->zmtp.in.room > 2 * S_KEEP ? conn->zmtp.begin > 0
                                                   : conn->guest || (!conn->half && self->halves >= S_HALVES);
    zmtp_conn_compact (&conn->zmtp);
    size_t left = conn->zmtp.in.size;
    buf_t small = BUF_INIT;
    if (left && shrinks)
        buf_add (&small, conn->zmtp.in.data, left);
    bool half = left && !small.size;
    if (!half && !self->spare_in.data && conn->zmtp.in.room <= 2 * S_KEEP) {
        self->spare_in = conn->zmtp.in;
        buf_reset (&self->spare_in);
        conn->zmtp.in = small;
    } else if (!half) {
        buf_clear (&conn->zmtp.in);
        conn->zmtp.in = small;
    }
    self->halves += half;
    self->halves -= conn->half;
    conn->half = half;
    s_count (self, conn);
    if (conn->guest)
        s_is_welcome (self, conn); // It holds less
}

static void
s_update_events (conn_t *conn)
{
    poll_watch_change (&conn->base.watch, (conn->paused ? 0 : EPOLLIN) | (conn->blocked ? EPOLLOUT : 0));
}

void
zmtp_server_pause (zmtp_server_t *self, bytes_t route)
{
    conn_t *conn = s_find (self, route);
    if (!conn)
        return;
    conn->paused = true;
    s_update_events (conn);
}

void
zmtp_server_resume_all (zmtp_server_t *self)
{
    for (uint32_t place = 0; place < self->conns_end; place++) {
        conn_t *conn = self->conns[place];
        if (conn && conn->paused) {
            conn->paused = false;
            s_update_events (conn);
        }
    }
}

//  Thousands of idle clients must not hold a large buffer each, but a busy one should not allocate for every
//  reply.
static size_t
s_output_to_keep (conn_t *conn, uint64_t now)
{
    if (now >= conn->large_write_at + S_BUSY_MS)
        conn->large_writes = 0;
    if (conn->zmtp.out.room > S_QUIET_KEEP) {
        conn->large_write_at = now;
        conn->large_writes += conn->large_writes < S_BUSY_WRITES;
    }
    return conn->large_writes == S_BUSY_WRITES ? S_KEEP : S_QUIET_KEEP;
}

//  Adds a slice only when the previous one is gone, so a small reply waits behind one slice at most.
static void
s_add_slice (zmtp_server_t *self, conn_t *conn)
{
    if (zmtp_conn_unsent (&conn->zmtp) < ZMTP_SLICE_SIZE && !zmtp_slices_send (conn->slices, &conn->zmtp))
        s_break (self, conn);
    s_count_slices (self, conn);
}

static void
s_write (zmtp_server_t *self, conn_t *conn)
{
    zmtp_conn_t *zmtp = &conn->zmtp;
    if (conn->has_sliced)
        s_add_slice (self, conn);
    size_t keep = s_output_to_keep (conn, self->base.now);
    for (ssize_t size = 1, written = 0;
         size > 0 && zmtp_conn_unsent (zmtp) && !conn->broken && written < SERVER_WRITE_MAX;
         written += size) {
        size = server_write (&self->base, &conn->base,
                             bytes_of (zmtp->out.data + zmtp->written, zmtp_conn_unsent (zmtp)));
        if (size < 0)
            s_break (self, conn);
        else
            zmtp_conn_wrote (zmtp, (size_t) size, keep);
    }
    bool blocked = (zmtp_conn_unsent (zmtp) || conn->has_sliced) && !conn->broken;
    if (blocked != conn->blocked) {
        conn->blocked = blocked;
        s_update_events (conn);
        self->blocked += blocked ? 1 : UINT32_MAX;
    }
    s_count (self, conn);
}

//  Closes it after sending the replies and the greeting, which shows the client the protocol.
static void
s_refuse (zmtp_server_t *self, conn_t *conn)
{
    s_write (self, conn);
    s_break (self, conn);
}

static void
s_reject_oversized (zmtp_server_t *self, conn_t *conn)
{
    const zmtp_server_config_t *config = &self->config;
    self->counters->toobig++;
    zmtp_conn_skip (&conn->zmtp);
    conn->draining = config->defers_close && config->defers_close (config->defers_close_arg, s_route (conn));
    if (!conn->draining)
        s_refuse (self, conn);
}

//  True when the handshake is complete.
static bool
s_shake_hands (zmtp_server_t *self, conn_t *conn)
{
    const char *fault = zmtp_conn_handshake (&conn->zmtp);
    bool open = conn->zmtp.peer.state == ZMTP_OPEN;
    if (fault) {
        ++*(self->config.curve ? &self->counters->handshakes_refused : &self->counters->foreign);
        bool is_mistake = !self->config.denials && conn->zmtp.peer.failure == ZMTP_FAILURE_SOCKET_TYPE;
        denial_log_handshake (is_mistake ? self->config.mistakes : self->config.denials, "ZeroMQ", fault,
                              conn->base.entry.address, self->base.now);
        s_refuse (self, conn);
        return false;
    }
    if (open) {
        self->counters->handshakes += zmtp_user (&conn->zmtp.peer) != NULL;
        conn->is_member = self->config.is_member
                          && self->config.is_member (self->config.is_member_arg, &conn->zmtp.peer);
        server_end_handshake (&self->base, &conn->base);
        guests_hold (&conn->guest, 0);
    }
    conn->leaves = open && conn->zmtp.peer.is_sub && !self->config.only_subs;
    if (conn->leaves)
        s_mark (self, conn);
    return open && !conn->leaves;
}

//  Finds the end of the next message. False: incomplete, or the connection ends. ahead: earlier messages
//  are not answered yet, so a frame that is too large must not end it now.
static bool
s_scan (zmtp_server_t *self, conn_t *conn, bool ahead)
{
    zmtp_conn_step_t step = zmtp_conn_scan (&conn->zmtp,
                                            conn->is_member ? &self->member_limits : &self->limits);
    if (step <= ZMTP_CONN_INCOMPLETE)
        return step == ZMTP_CONN_COMPLETE;
    self->counters->foreign += step == ZMTP_CONN_FORGED;
    if (step != ZMTP_CONN_TOO_LARGE)
        s_break (self, conn);
    else if (!ahead)
        s_reject_oversized (self, conn);
    return false;
}

//  The message has the route and this many other frames.
static void
s_set_count (multipart_t *message, size_t frames)
{
    message->overflow = frames >= MULTIPART_MAX;
    message->count = message->overflow ? MULTIPART_MAX : frames + 1;
}

static void
s_deliver (conn_t *conn, multipart_t *message)
{
    memcpy (message->route, conn->base.entry.id, ZMTP_SERVER_ROUTE);
    message->frames[0] = bytes_of (message->route, ZMTP_SERVER_ROUTE);
    message->address = conn->base.entry.address;
    s_set_count (message, zmtp_conn_take (&conn->zmtp, message->frames + 1, MULTIPART_MAX - 1));
}

//  Consumes the slice in `message`. Returns true if it completes a message, which then replaces it.
static bool
s_reassemble (zmtp_server_t *self, conn_t *conn, multipart_t *message)
{
    if (!conn->slices)
        conn->slices = zmtp_slices_new ();
    size_t wanted = conn->slices ? zmtp_slices_wanted (conn->slices) : 0;
    if (!conn->slices || (wanted && !s_may_buffer (self, conn, wanted))) {
        self->counters->busy++;
        return s_break (self, conn);
    }
    zmtp_conn_step_t step = zmtp_slices_receive (conn->slices, message->frames[2],
                                                 conn->is_member ? &self->member_limits : &self->limits);
    s_count_slices (self, conn);
    if (step == ZMTP_CONN_INCOMPLETE) {
        s_report_arrival (self, zmtp_slices_incoming (conn->slices));
        return false;
    }
    if (step != ZMTP_CONN_COMPLETE) {
        ++*(step == ZMTP_CONN_TOO_LARGE ? &self->counters->toobig : &self->counters->foreign);
        return s_break (self, conn);
    }
    s_set_count (message, zmtp_slices_take (conn->slices, message->frames + 1, MULTIPART_MAX - 1));
    return true;
}

//  Sets self->current if the connection may have a message.
static void
s_handle_events (zmtp_server_t *self, conn_t *conn, uint32_t events)
{
    if (events & EPOLLOUT)
        s_mark (self, conn);
    if (conn->broken || !(events & ~(uint32_t) EPOLLOUT))
        return;
    if (server_end_silence (&conn->base))
        s_begin_handshake (self, conn);
    if (conn->zmtp.peer.state != ZMTP_OPEN && s_pass (self, conn))
        return;
    if (s_read (self, conn))
        self->current = conn;
    else if (conn->guest) // It must not keep a read buffer, even if it is closed at the end of this turn
        s_put_aside (self, conn);
    if (conn->draining)
        zmtp_conn_skip (&conn->zmtp);
}

zmtp_server_rest_t
zmtp_server_rest (zmtp_server_t *self)
{
    conn_t *conn = self->current;
    bool has_bytes = conn && !conn->broken && zmtp_conn_has_partial (&conn->zmtp);
    return !has_bytes ? ZMTP_REST_NONE : s_scan (self, conn, true) ? ZMTP_REST_MESSAGE : ZMTP_REST_PART;
}

bool
zmtp_server_receive (zmtp_server_t *self, multipart_t *message, uint64_t now)
{
    self->base.now = now;
    for (;;) {
        conn_t *conn = self->current;
        if (conn && !conn->broken && (conn->zmtp.peer.state == ZMTP_OPEN || s_shake_hands (self, conn))
            && s_scan (self, conn, false)) {
            if (self->config.counts)
                conn_entry_add (&conn->base.entry.messages, 1);
            s_deliver (conn, message);
            if (!zmtp_is_slice (message->frames + 1, message->count - 1) || !self->config.is_member
                || s_reassemble (self, conn, message))
                return true;
            message->count = 0;
            continue;
        }
        if (conn && !conn->broken)
            s_put_aside (self, conn);
        self->current = NULL;
        uint32_t events;
        if (!(conn = (conn_t *) server_next (&self->base, &events)))
            return false;
        s_handle_events (self, conn, events);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Writing

static bool
s_may_queue (const zmtp_server_t *self, const conn_t *conn, const bytes_t *frames, size_t count)
{
    uint64_t size = 0;
    for (size_t at = 0; at < count; at++)
        size += frames[at].size + ZMTP_SEALED_MORE;
    return zmtp_conn_unsent (&conn->zmtp) + size <= self->config.output_max && s_has_room (self, size);
}

static backpressure_sent_t
s_send (zmtp_server_t *self, conn_t *conn, const bytes_t *frames, size_t count)
{
    if (!conn || conn->zmtp.peer.state != ZMTP_OPEN)
        return BACKPRESSURE_GONE;
    if ((conn->blocked && !s_may_queue (self, conn, frames, count))
        || !zmtp_conn_send (&conn->zmtp, frames, count))
        return BACKPRESSURE_FULL;
    if (conn->blocked)
        s_count (self, conn);
    else if (zmtp_conn_unsent (&conn->zmtp) >= S_WRITE)
        s_write (self, conn);
    else
        s_mark (self, conn);
    return BACKPRESSURE_SENT;
}

backpressure_sent_t
zmtp_server_send (zmtp_server_t *self, bytes_t route, const bytes_t *frames, size_t count)
{
    return s_send (self, s_find (self, route), frames, count);
}

backpressure_sent_t
zmtp_server_send_to (zmtp_server_t *self, uint32_t place, const bytes_t *frames, size_t count)
{
    return s_send (self, s_at (self, place), frames, count);
}

bool
zmtp_server_uses_slices (const zmtp_server_t *self, bytes_t route)
{
    const conn_t *conn = s_find (self, route);
    return conn && conn->slices;
}

bool
zmtp_server_send_large (zmtp_server_t *self, bytes_t route, const bytes_t *frames, size_t count,
                        buf_t *memory)
{
    conn_t *conn = s_find (self, route);
    if (!conn || !conn->slices || (conn->has_sliced && !s_has_room (self, frames[count - 1].size))
        || !zmtp_slices_add (conn->slices, frames, count, memory))
        return false;
    tcp_limit_unsent (conn->base.watch.fd, ZMTP_SLICE_SIZE);
    s_count_slices (self, conn);
    s_mark (self, conn);
    return true;
}

bool
zmtp_server_is_connected (const zmtp_server_t *self, bytes_t route)
{
    return s_find (self, route) != NULL;
}

uint64_t
zmtp_server_received (const zmtp_server_t *self, bytes_t route)
{
    const conn_t *conn = s_find (self, route);
    return conn ? conn->base.received : 0;
}

const zmtp_t *
zmtp_server_peer (const zmtp_server_t *self, bytes_t route, const char **address_p)
{
    const conn_t *conn = s_find (self, route);
    *address_p = conn ? conn->base.entry.address : "";
    return conn ? &conn->zmtp.peer : NULL;
}

void
zmtp_server_review (zmtp_server_t *self, bool (*stays) (void *arg, const uint8_t *user), void *arg)
{
    for (uint32_t place = 0; place < self->conns_end; place++) {
        conn_t *conn = self->conns[place];
        if (conn && !stays (arg, zmtp_user (&conn->zmtp.peer)))
            s_break (self, conn);
    }
}

static bool
s_has_valid_key (void *arg, const uint8_t *user)
{
    const curve_config_t *curve = arg;
    return !user || curve->knows (curve->arg, user);
}

void
zmtp_server_check_users (zmtp_server_t *self)
{
    if (!self->config.curve)
        return;
    curve_config_t curve = *self->config.curve;
    zmtp_server_review (self, s_has_valid_key, &curve);
}

void
zmtp_server_refuse (zmtp_server_t *self, bytes_t route, const char *reason)
{
    conn_t *conn = s_find (self, route);
    if (!conn)
        return;
    if (reason)
        zmtp_write_error (&conn->zmtp.peer, reason, &conn->zmtp.out);
    s_refuse (self, conn);
}

uint64_t
zmtp_server_unread (const zmtp_server_t *self, bytes_t route)
{
    const conn_t *conn = s_find (self, route);
    return conn ? zmtp_conn_unsent (&conn->zmtp) : 0;
}

bool
zmtp_server_refuses (zmtp_server_t *self, bytes_t route)
{
    uint64_t most = atomic_load_explicit (&self->config.waiting->most, memory_order_relaxed);
    if (atomic_load_explicit (&self->config.waiting->bytes, memory_order_relaxed) <= most - most / S_RESERVE)
        return false;
    const conn_t *conn = s_find (self, route);
    //  A request that waiting_admits_input has let in must not be refused for its own size.
    return conn
           && (conn->is_member ? conn->blocked
               : most          ? conn->counted
                               : conn->blocked || conn->has_sliced);
}

static void
s_write_all (zmtp_server_t *self)
{
    while (self->changed) {
        conn_t *conn = self->changed;
        self->changed = conn->next_changed;
        conn->changed = false;
        if (!conn->broken)
            s_write (self, conn);
        if (conn->changed)
            continue;
        if (conn->broken || (conn->leaves && conn->blocked))
            s_drop (self, conn, NULL);
        else if (conn->leaves)
            s_drop (self, conn, self->config.subs);
    }
}

//  A handshake has two deadlines. After the first one the server sends READY, which the client may be waiting
//  for. After the second one the connection is closed, unless it may belong to the pool of a Redis client.
static void
s_handle_deadline (zmtp_server_t *self, conn_t *conn)
{
    bool late = conn->is_overdue;
    bool is_silent = !conn->zmtp.peer.greeted && !conn->zmtp.in.size && !conn->broken;
    bool may_be_pooled = is_silent && self->config.redis && !self->closes_silent && !conn->must_speak;
    if (late && may_be_pooled && server_keep_silent (&self->base, &conn->base))
        return;
    conn->is_overdue = true;
    server_set_deadline (&self->base, &conn->base,
                         late ? 0 : conn->base.deadline.at + SERVER_HANDSHAKE_MS - S_READY_MS);
    self->counters->handshakes_late += late && !conn->broken;
    if (late)
        s_break (self, conn);
    else if (zmtp_go_first (&conn->zmtp.peer, &conn->zmtp.out))
        s_mark (self, conn);
}

void
zmtp_server_announce (zmtp_server_t *self, bytes_t route)
{
    conn_t *conn = s_find (self, route);
    if (conn)
        conn->announces = true;
}

bool
zmtp_server_announces (const zmtp_server_t *self, bytes_t route)
{
    const conn_t *conn = s_find (self, route);
    return conn && conn->announces;
}

void
zmtp_server_relay_progress (zmtp_server_t *self)
{
    self->relays_progress = true;
    self->report_at = self->report_at ? self->report_at : self->base.now;
}

//  Returns true if the connection's replies are delayed by a transfer.
static bool
s_has_progress (zmtp_server_t *self, conn_t *conn)
{
    if (conn->is_uploading)
        return true;
    bool is_delayed = conn->passing >= S_PASSING_MIN || self->relays_progress;
    bool is_working = is_delayed && self->config.is_working
                      && self->config.is_working (self->config.is_working_arg, s_route (conn));
    conn->passing = is_working ? conn->passing - MIN (conn->passing, S_PASSED_ON) : 0;
    return is_working;
}

static void
s_report_progress (zmtp_server_t *self)
{
    self->report_at = 0;
    for (uint32_t place = 0; place < self->conns_end; place++) {
        conn_t *conn = s_at (self, place);
        if (!conn || !conn->zmtp.peer.wants_progress || !s_has_progress (self, conn))
            continue;
        bool is_upload = conn->is_uploading && zmtp_conn_has_partial (&conn->zmtp);
        conn->is_uploading = false;
        s_report_soon (self);
        if (conn->blocked) // Its client sees a reply arrive, or is not reading
            continue;
        zmtp_report_progress (&conn->zmtp.peer, is_upload, &conn->zmtp.out);
        if (conn->zmtp.out.failed)
            s_break (self, conn);
        s_mark (self, conn);
    }
    if (self->relays_progress)
        s_report_soon (self);
    self->relays_progress = false;
}

uint64_t
zmtp_server_turn (zmtp_server_t *self, uint64_t now)
{
    self->base.now = now;
    for (server_conn_t *conn; (conn = server_expired (&self->base));)
        s_handle_deadline (self, (conn_t *) conn);
    if (self->report_at && now >= self->report_at)
        s_report_progress (self);
    s_write_all (self);
    return sooner (server_turn (&self->base), self->report_at ? self->report_at - now : UINT64_MAX);
}

//  Sends the remaining replies, and gives the clients time to close their ends (server_shut_down).
static void
s_linger (zmtp_server_t *self)
{
    for (int waited = 0; self->base.count; waited++) {
        bool late = waited > (self->blocked ? self->config.linger : S_FAREWELL_MS);
        for (uint32_t place = 0; place < self->conns_end; place++) {
            conn_t *conn = self->conns[place];
            if (!conn)
                continue;
            bool open = conn->zmtp.peer.state == ZMTP_OPEN;
            if (open && !conn->broken)
                s_write (self, conn);
            if (!conn->blocked)
                server_shut_down (&conn->base);
            if (late || !open || conn->broken || server_discard (&conn->base) < 0)
                s_drop (self, conn, NULL);
        }
        if (self->base.count)
            poll (NULL, 0, 1);
    }
}

void
zmtp_server_destroy (zmtp_server_t **self_p)
{
    zmtp_server_t *self = *self_p;
    if (!self)
        return;
    listeners_close (&self->base.listeners);
    s_linger (self);
    server_close (&self->base);
    buf_clear (&self->spare_in);
    mem_free (self->conns);
    mem_free (self);
    *self_p = NULL;
}
