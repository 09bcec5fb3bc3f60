//  check_zmtp_server: ZeroMQ clients, and others, at the plain sockets of a server.
//  SPDX-License-Identifier: MPL-2.0
#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <zmq.h>

#include "actors/net/zmtp_server.h"
#include "host/guests.h"
#include "lib/test.h"
#include "protocol/zmtp/zmtp.h"
#include "monitoring/statistics/stats.h"

#define S_OUTPUT_MAX 1000000
#define S_FRAME_MAX 4000000
#define S_WAIT_MS 20000

static poller_t *s_poller;
static zmtp_server_t *s_server;
static stats_t s_counters;
static waiting_t s_waiting;
static multipart_t s_message;
static char *s_endpoint;
static uint64_t s_now;
static void *s_context;
static conn_queue_t s_passed;
static bool s_reply_pending;

static bool
s_defers_close (void *arg, bytes_t route)
{
    return s_reply_pending;
}

static bool
s_is_member (void *arg, const zmtp_t *peer)
{
    return peer->claims_member;
}

static bool
s_is_working (void *arg, bytes_t route)
{
    return s_reply_pending;
}

static void
s_setup (void)
{
    const char *why;
    zmtp_server_config_t config = { .frame_max = S_FRAME_MAX,
                                    .message_max = S_FRAME_MAX + 1000,
                                    .output_max = S_OUTPUT_MAX,
                                    .waiting = &s_waiting,
                                    .linger = 1000,
                                    .redis = &s_passed,
                                    .defers_close = s_defers_close,
                                    .is_member = s_is_member,
                                    .is_working = s_is_working };
    s_reply_pending = false;
    s_counters = (stats_t) { 0 };
    atomic_store (&s_waiting.bytes, 0);
    atomic_store (&s_waiting.most, UINT64_MAX);
    s_now = 1000;
    ck_assert (conn_queue_open (&s_passed, 1));
    s_context = zmq_ctx_new ();
    s_poller = poller_new ();
    poller_enter (s_poller);
    s_server = zmtp_server_new (&config, &s_counters);
    ck_assert_ptr_nonnull (s_server);
    s_endpoint = zmtp_server_listen (s_server, "tcp://127.0.0.1:*", &why);
    ck_assert_ptr_nonnull (s_endpoint);
    zmtp_server_turn (s_server, s_now);
}

static void
s_teardown (void)
{
    conn_queue_close (&s_passed);
    multipart_close (&s_message);
    zmtp_server_destroy (&s_server);
    ck_assert_uint_eq (atomic_load (&s_waiting.bytes), 0);
    poller_destroy (&s_poller);
    zmq_ctx_term (s_context);
    free (s_endpoint);
}

static void *
s_connect (int type)
{
    void *socket = zmq_socket (s_context, type);
    int linger = 0;
    zmq_setsockopt (socket, ZMQ_LINGER, &linger, sizeof linger);
    ck_assert_int_eq (zmq_connect (socket, s_endpoint), 0);
    return socket;
}

static int
s_connect_plain (void)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    to.sin_port = htons ((uint16_t) atoi (strrchr (s_endpoint, ':') + 1));
    int fd = socket (AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq (connect (fd, (struct sockaddr *) &to, sizeof to), 0);
    return fd;
}

//  One turn of the server's actor. True if there is a message.
static bool
s_turn (int wait_ms)
{
    poller_wait (s_poller, wait_ms);
    poller_dispatch (s_poller);
    multipart_close (&s_message);
    bool received = zmtp_server_receive (s_server, &s_message, s_now);
    zmtp_server_turn (s_server, s_now);
    return received;
}

static void
s_receive (void)
{
    for (int wait = 0; !s_turn (10); wait++)
        ck_assert_int_lt (wait, S_WAIT_MS / 10);
}

//  Turns until the other end of a plain connection is closed.
static void
s_wait_closed (int fd)
{
    char byte;
    for (int wait = 0; recv (fd, &byte, 1, MSG_DONTWAIT) != 0; wait++) {
        ck_assert_int_lt (wait, S_WAIT_MS / 10);
        ck_assert (!s_turn (10));
    }
}

TEST_CASE ("zmtp server", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (a_request_is_answered_in_its_envelope)
{
    void *client = s_connect (ZMQ_REQ);
    char reply[8] = "";
    zmq_send (client, "hello", 5, 0);

    s_receive ();
    ck_assert_uint_eq (s_message.count, 3); // Routing id, the delimiter of REQ, the body
    ck_assert_uint_eq (s_message.frames[1].size, 0);
    ck_assert_mem_eq (s_message.frames[2].data, "hello", 5);
    ck_assert_str_eq (multipart_address (&s_message), "127.0.0.1");
    const bytes_t frames[] = { bytes_of (NULL, 0), bytes_of ("world", 5) };
    ck_assert_int_eq (zmtp_server_send (s_server, s_message.frames[0], frames, 2), BACKPRESSURE_SENT);
    s_turn (0);

    ck_assert_int_eq (zmq_recv (client, reply, sizeof reply, 0), 5);
    ck_assert_str_eq (reply, "world");
    zmq_close (client);
}

TEST (who_comes_after_a_long_silence_is_served)
{
    s_now += 1000000;
    void *client = s_connect (ZMQ_DEALER);
    zmq_send (client, "hello", 5, 0);

    s_receive ();

    ck_assert_uint_eq (s_counters.foreign, 0);
    zmq_close (client);
}

TEST (large_messages_pass_both_ways)
{
    static uint8_t s_value[3000000];
    for (size_t at = 0; at < sizeof s_value; at++)
        s_value[at] = (uint8_t) (at * 7 + (at >> 11));
    void *client = s_connect (ZMQ_DEALER);
    for (int round = 0; round < 3; round++) {
        zmq_send (client, "small", 5, ZMQ_SNDMORE);
        zmq_send (client, s_value, sizeof s_value - (size_t) round, 0);
        s_receive ();
        ck_assert_uint_eq (s_message.count, 3);
        ck_assert_uint_eq (s_message.frames[2].size, sizeof s_value - (size_t) round);
        ck_assert_mem_eq (s_message.frames[2].data, s_value, s_message.frames[2].size);
        ck_assert_int_eq (zmtp_server_send (s_server, s_message.frames[0], s_message.frames + 1, 2),
                          BACKPRESSURE_SENT);
        zmq_msg_t reply;
        zmq_msg_init (&reply);
        while (zmq_msg_recv (&reply, client, ZMQ_DONTWAIT) < 0)
            s_turn (1);
        zmq_msg_recv (&reply, client, 0);
        ck_assert_uint_eq (zmq_msg_size (&reply), sizeof s_value - (size_t) round);
        ck_assert_mem_eq (zmq_msg_data (&reply), s_value, zmq_msg_size (&reply));
        zmq_msg_close (&reply);
    }
    zmq_close (client);
}

//  Lets one interval pass, and returns true if the client has received this progress report in it.
static bool
s_is_reported (int fd, const char *report)
{
    char data[1000];
    while (recv (fd, data, sizeof data, MSG_DONTWAIT) > 0)
        continue;
    s_now += ZMTP_PROGRESS_MS;
    zmtp_server_turn (s_server, s_now);
    poll (&(struct pollfd) { fd, POLLIN, 0 }, 1, 50);
    ssize_t size = recv (fd, data, sizeof data, MSG_DONTWAIT);
    return size > 0 && memmem (data, (size_t) size, report, strlen (report));
}

TEST_LOOP (progress_is_reported_on_request_and_only_during_a_transfer, 0, 2)
{
    static const uint8_t s_value[50000];
    const bytes_t body = bytes_of (s_value, sizeof s_value);
    zmtp_t peer;
    buf_t out = BUF_INIT;
    zmtp_connect (&peer, NULL, &out);
    if (_i)
        zmtp_ask_for_progress (&peer, &out);
    zmtp_write (&out, &body, 1);
    int fd = s_connect_plain ();
    send (fd, out.data, 1000, 0);
    for (int turn = 0; turn < 5; turn++)
        s_turn (10);
    ck_assert_int_eq (s_is_reported (fd, "\4PONGprogress"), _i);
    ck_assert (!s_is_reported (fd, "\4PONG")); // The upload has stalled

    send (fd, out.data + 1000, out.size - 1000, 0);
    s_receive ();
    s_reply_pending = true;
    //  The request may be on its way to another member, but not for longer than its size explains.
    for (int round = 0; round < 4; round++)
        ck_assert_int_eq (s_is_reported (fd, "\4PONGrelaying"), _i);
    s_is_reported (fd, "\4PONG");
    ck_assert (!s_is_reported (fd, "\4PONG"));

    zmtp_server_relay_progress (s_server);
    ck_assert_int_eq (s_is_reported (fd, "\4PONGrelaying"), _i);
    s_reply_pending = false;
    zmtp_server_relay_progress (s_server);
    ck_assert (!s_is_reported (fd, "\4PONG"));
    close (fd);
    buf_clear (&out);
}

TEST (bytes_may_come_one_by_one)
{
    zmtp_t peer;
    buf_t out = BUF_INIT;
    zmtp_connect (&peer, NULL, &out);
    const bytes_t body = bytes_of ("abc", 3);
    zmtp_write (&out, &body, 1);
    int fd = s_connect_plain ();
    for (size_t at = 0; at + 1 < out.size; at++) {
        ck_assert_int_eq (send (fd, out.data + at, 1, 0), 1);
        ck_assert (!s_turn (20));
    }
    send (fd, out.data + out.size - 1, 1, 0);

    s_receive ();

    ck_assert_uint_eq (s_message.count, 2);
    ck_assert_mem_eq (s_message.frames[1].data, "abc", 3);
    close (fd);
    buf_clear (&out);
}

//  Sends the beginning of a greeting, and waits for the server's. Earlier connections are then accepted too.
static void
s_begin_greeting (int fd)
{
    char greeting[64];
    ck_assert_int_eq (send (fd, "\xff\0\0", 3, 0), 3);
    for (ssize_t size; (size = recv (fd, greeting, sizeof greeting, MSG_DONTWAIT)) <= 0; s_turn (10))
        ck_assert_int_lt (size, 0);
}

static void
s_pass_deadline (int unfinished)
{
    s_now += 3001;
    s_wait_closed (unfinished);
    close (unfinished);
}

TEST (a_silent_client_stays_connected_but_an_unfinished_handshake_does_not)
{
    moved_conn_t passed;
    int pooled = s_connect_plain (), late = s_connect_plain (), unfinished = s_connect_plain ();
    s_begin_greeting (unfinished);
    s_pass_deadline (unfinished);
    ck_assert_uint_eq (s_counters.handshakes_late, 1);

    s_begin_greeting (late);
    s_pass_deadline (late);
    ck_assert_uint_eq (s_counters.handshakes_late, 2);

    ck_assert_int_eq (send (pooled, "PING\r\n", 6, 0), 6);
    while (!conn_queue_take (&s_passed, 0, &passed))
        s_turn (10);
    moved_conn_close (&passed);
    close (pooled);
}

TEST (silent_clients_are_disconnected_above_their_limit)
{
    const uint32_t more_than_the_limit = 10001;
    for (uint32_t at = 0; at < more_than_the_limit; at++)
        ck_assert (guests_admit_silent (more_than_the_limit));
    int silent = s_connect_plain (), unfinished = s_connect_plain ();
    s_begin_greeting (unfinished);
    s_pass_deadline (unfinished);
    s_wait_closed (silent);
    ck_assert_uint_eq (s_counters.handshakes_late, 2);
    close (silent);
    for (uint32_t at = 0; at < more_than_the_limit; at++)
        guests_release_silent ();
}

//  Behind a handshake: a frame of a terabyte, an endless message, a frame above the limit.
static const struct {
    const char *bytes;
    size_t size;
    size_t repeats;
} s_abuses[] = {
    { "\2\0\0\1\0\0\0\0\0", 9, 1 },
    { "\1\0", 2, S_FRAME_MAX },
    { "\2\0\0\0\0\0\x3d\x09\1", 9, 1 },
};

TEST_LOOP (what_is_too_large_ends_the_connection, 0, sizeof s_abuses / sizeof *s_abuses)
{
    zmtp_t peer;
    buf_t out = BUF_INIT;
    zmtp_connect (&peer, NULL, &out);
    for (size_t round = 0; round < s_abuses[_i].repeats; round++)
        buf_add (&out, s_abuses[_i].bytes, s_abuses[_i].size);
    int fd = s_connect_plain ();
    size_t sent = 0;
    for (int wait = 0; s_counters.toobig == 0; wait++) {
        ck_assert_int_lt (wait, S_WAIT_MS);
        ssize_t size = send (fd, out.data + sent, out.size - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += size > 0 ? (size_t) size : 0;
        ck_assert (!s_turn (1));
    }
    close (fd);
    buf_clear (&out);
}

//  Connects as a member, and sends only the header of a frame above the limit.
static int
s_announce_large_frame (void)
{
    zmtp_t peer;
    buf_t out = BUF_INIT;
    zmtp_connect_as_member (&peer, NULL, &out);
    zmtp_write_header (&out, 2 * S_FRAME_MAX, false);
    int fd = s_connect_plain ();
    ck_assert_int_eq (send (fd, out.data, out.size, 0), (ssize_t) out.size);
    buf_clear (&out);
    return fd;
}

TEST (only_one_frame_of_a_member_may_exceed_all_limits)
{
    atomic_store (&s_waiting.most, S_FRAME_MAX);
    int fds[] = { s_announce_large_frame (), s_announce_large_frame () };
    for (int wait = 0; s_counters.busy == 0; wait++) {
        ck_assert_int_lt (wait, S_WAIT_MS);
        for (int at = 0; at < 2; at++)
            (void) send (fds[at], "v", 1, MSG_NOSIGNAL);
        ck_assert (!s_turn (1));
    }
    ck_assert_uint_eq (s_counters.toobig, 0);
    ck_assert_uint_ge (atomic_load (&s_waiting.bytes), 2 * S_FRAME_MAX);
    ck_assert_uint_lt (atomic_load (&s_waiting.bytes), 4 * S_FRAME_MAX);
    close (fds[0]);
    close (fds[1]);
}

TEST (an_oversized_frame_closes_the_connection_only_after_earlier_replies)
{
    zmtp_t peer;
    buf_t out = BUF_INIT;
    uint8_t route[ZMTP_SERVER_ROUTE];
    char received[1024];
    const bytes_t request = bytes_str ("request"), reply = bytes_str ("late reply");
    zmtp_connect (&peer, NULL, &out);
    zmtp_write (&out, &request, 1);
    buf_add (&out, s_abuses[0].bytes, s_abuses[0].size);
    int fd = s_connect_plain ();
    ck_assert_int_eq (send (fd, out.data, out.size, 0), (int) out.size);
    s_reply_pending = true;
    s_receive ();
    memcpy (route, s_message.frames[0].data, sizeof route);
    for (int wait = 0; s_counters.toobig == 0; wait++) {
        ck_assert_int_lt (wait, S_WAIT_MS);
        ck_assert (!s_turn (1));
    }
    ck_assert_int_eq (send (fd, "\0\1x", 3, 0), 3); // A valid message, which must be ignored now
    ck_assert (!s_turn (S_WAIT_MS));
    ck_assert_int_eq (zmtp_server_send (s_server, bytes_of (route, sizeof route), &reply, 1),
                      BACKPRESSURE_SENT);
    zmtp_server_refuse (s_server, bytes_of (route, sizeof route), NULL);
    zmtp_server_turn (s_server, s_now);
    ssize_t size = recv (fd, received, sizeof received, MSG_WAITALL); // Returns when the server has closed
    ck_assert_int_gt (size, 0);
    ck_assert_ptr_nonnull (memmem (received, (size_t) size, reply.data, reply.size));
    close (fd);
    buf_clear (&out);
}

TEST (who_reads_nothing_is_bounded_and_loses_nothing)
{
    static uint8_t s_value[10000];
    void *client = s_connect (ZMQ_DEALER);
    int mark = 1, accepted = 0, received = 0;
    zmq_setsockopt (client, ZMQ_RCVHWM, &mark, sizeof mark);
    zmq_send (client, "x", 1, 0);
    s_receive ();
    uint8_t copy[ZMTP_SERVER_ROUTE];
    memcpy (copy, s_message.frames[0].data, sizeof copy);
    bytes_t route = bytes_of (copy, sizeof copy), value = bytes_of (s_value, sizeof s_value);

    for (;; accepted++) {
        memcpy (s_value, &accepted, sizeof accepted);
        if (zmtp_server_send (s_server, route, &value, 1) != BACKPRESSURE_SENT)
            break;
        s_turn (0);
    }

    uint64_t waits = atomic_load (&s_waiting.bytes);
    ck_assert_uint_gt (waits, S_OUTPUT_MAX / 2);
    ck_assert_uint_le (waits, S_OUTPUT_MAX + 2 * sizeof s_value);
    ck_assert_uint_eq (zmtp_server_unread (s_server, route), waits);
    ck_assert (!zmtp_server_is_idle (s_server));
    for (int wait = 0; received < accepted; wait++) {
        uint8_t reply[sizeof s_value];
        if (zmq_recv (client, reply, sizeof reply, ZMQ_DONTWAIT) > 0) {
            ck_assert_mem_eq (reply, &received, sizeof received);
            received++;
            wait = 0;
        } else
            s_turn (1);
        ck_assert_int_lt (wait, S_WAIT_MS);
    }
    ck_assert_uint_eq (atomic_load (&s_waiting.bytes), 0);
    zmq_close (client);
}

TEST (pings_whose_answers_nobody_reads_are_bounded)
{
    zmtp_t peer;
    buf_t out = BUF_INIT;
    zmtp_connect (&peer, NULL, &out);
    int fd = s_connect_plain ();
    ck_assert_int_eq (send (fd, out.data, out.size, 0), (int) out.size);
    buf_reset (&out);
    for (int count = 0; count < 1000; count++)
        buf_add (&out,
                 "\4\x17\4PING\0\0"
                 "0123456789abcdef",
                 25);

    for (size_t sent = 0; sent < 20 * S_OUTPUT_MAX; s_turn (0)) {
        size_t at = sent % out.size;
        ssize_t size = send (fd, out.data + at, out.size - at, MSG_DONTWAIT | MSG_NOSIGNAL);
        ck_assert (size > 0 || errno == EAGAIN);
        sent += size > 0 ? (size_t) size : 0;
    }

    ck_assert_uint_gt (atomic_load (&s_waiting.bytes), S_OUTPUT_MAX / 2);
    ck_assert_uint_lt (atomic_load (&s_waiting.bytes), 2 * S_OUTPUT_MAX);
    close (fd);
    buf_clear (&out);
}

TEST (another_protocol_is_passed_on)
{
    int fd = s_connect_plain ();
    char command[16] = "";
    ck_assert_int_eq (send (fd, "PING\r\n", 6, 0), 6);

    moved_conn_t moved;
    for (int wait = 0; !conn_queue_take (&s_passed, 0, &moved); wait++) {
        ck_assert_int_lt (wait, S_WAIT_MS / 10);
        ck_assert (!s_turn (10));
    }

    ck_assert_int_eq (recv (moved.fd, command, sizeof command, 0), 6);
    ck_assert_str_eq (command, "PING\r\n");
    moved_conn_close (&moved);
    close (fd);
}

TEST (thousands_of_connections_can_wait_to_be_passed_on)
{
    enum { COUNT = 20000 };
    int queued = 0, taken = 0;
    moved_conn_t moved;
    while (queued < COUNT && conn_queue_put (&s_passed, &(moved_conn_t) { .fd = -1 - queued }))
        queued++;
    while (conn_queue_take (&s_passed, 0, &moved) && moved.fd == -1 - taken)
        taken++;
    ck_assert_int_eq (queued, COUNT);
    ck_assert_int_eq (taken, COUNT);
}

TEST (a_client_that_left_gets_nothing)
{
    void *client = s_connect (ZMQ_DEALER);
    zmq_send (client, "x", 1, 0);
    s_receive ();
    uint8_t copy[ZMTP_SERVER_ROUTE];
    memcpy (copy, s_message.frames[0].data, sizeof copy);
    bytes_t route = bytes_of (copy, sizeof copy), body = bytes_of ("x", 1);
    zmq_close (client);

    for (int wait = 0; zmtp_server_send (s_server, route, &body, 1) != BACKPRESSURE_GONE; wait++) {
        ck_assert_int_lt (wait, S_WAIT_MS / 10);
        s_turn (10);
    }
}

TEST (what_was_sent_arrives_although_the_server_ends)
{
    static uint8_t s_value[3000000];
    void *client = s_connect (ZMQ_DEALER);
    zmq_send (client, "x", 1, 0);
    s_receive ();
    bytes_t value = bytes_of (s_value, sizeof s_value);
    ck_assert_int_eq (zmtp_server_send (s_server, s_message.frames[0], &value, 1), BACKPRESSURE_SENT);

    zmtp_server_destroy (&s_server);

    zmq_msg_t reply;
    zmq_msg_init (&reply);
    ck_assert_int_eq (zmq_msg_recv (&reply, client, 0), (int) sizeof s_value);
    zmq_msg_close (&reply);
    zmq_close (client);
}

TEST (routing_ids_differ_and_keep_their_place_across_wraps)
{
    const uint64_t wrap = UINT64_C (1) << 40, numbers[] = { 1, (UINT64_C (1) << 32) + 1, wrap - 1, wrap };
    uint8_t id[CONN_ID_SIZE], previous[CONN_ID_SIZE] = { 0 };
    for (size_t at = 0; at < sizeof numbers / sizeof *numbers; at++) {
        conn_id_write (id, CONN_PLACES_MAX - 2, numbers[at]);
        ck_assert_uint_eq (zmtp_server_place (bytes_of (id, sizeof id)), CONN_PLACES_MAX - 2);
        ck_assert_mem_ne (id, previous, sizeof id);
        memcpy (previous, id, sizeof id);
    }
}
