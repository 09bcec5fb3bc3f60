//  check_handshakes: the order of handshakes in a burst, and whose time their deadlines count. The test owns
//  the server's clock, and plays the CURVE clients on plain sockets.
//  SPDX-License-Identifier: MPL-2.0
#include <arpa/inet.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/net/handshakes.h"
#include "actors/net/server.h"
#include "actors/net/zmtp_server.h"
#include "host/security/certificate_make.h"
#include "lib/test.h"
#include "monitoring/statistics/stats.h"
#include "protocol/zmtp/zmtp_conn.h"

#define S_CLIENTS 300
#define S_TURN_MS 100 // The whole burst takes much longer than a handshake may
#define S_TURNS_MAX 5000

typedef struct {
    zmtp_conn_t conn;
    int fd;
    bool is_closed;
} s_client_t;

static curve_config_t s_server_keys, s_client_keys;
static poller_t *s_poller;
static zmtp_server_t *s_server;
static stats_t s_counters;
static waiting_t s_waiting;
static char *s_endpoint;
static uint64_t s_now;
static s_client_t s_clients[S_CLIENTS + 1];
static size_t s_count;

static bool
s_knows (void *arg, const uint8_t *user)
{
    return true;
}

static void
s_setup (void)
{
    const char *why;
    s_server_keys = (curve_config_t) { .random = randombytes_buf, .knows = s_knows };
    s_client_keys = (curve_config_t) { .random = randombytes_buf };
    crypto_box_keypair (s_server_keys.public_key, s_server_keys.secret_key);
    crypto_box_keypair (s_client_keys.public_key, s_client_keys.secret_key);
    memcpy (s_client_keys.server_key, s_server_keys.public_key, CURVE_KEY);
    zmtp_server_config_t config = { .frame_max = 1000,
                                    .message_max = 1000,
                                    .output_max = 1000,
                                    .waiting = &s_waiting,
                                    .curve = &s_server_keys };
    s_counters = (stats_t) { 0 };
    s_count = 0;
    s_now = 1000;
    atomic_store (&s_waiting.most, UINT64_MAX);
    s_poller = poller_new ();
    poller_enter (s_poller);
    s_server = zmtp_server_new (&config, &s_counters);
    s_endpoint = zmtp_server_listen (s_server, "tcp://127.0.0.1:*", &why);
    ck_assert_ptr_nonnull (s_endpoint);
}

static void
s_teardown (void)
{
    for (size_t at = 0; at < s_count; at++) {
        close (s_clients[at].fd);
        zmtp_conn_clear (&s_clients[at].conn);
    }
    zmtp_server_destroy (&s_server);
    poller_destroy (&s_poller);
    free (s_endpoint);
}

static void
s_flush (s_client_t *client)
{
    buf_t *out = &client->conn.out;
    if (out->size)
        ck_assert_int_eq (send (client->fd, out->data, out->size, MSG_NOSIGNAL), (ssize_t) out->size);
    buf_reset (out);
}

static s_client_t *
s_connect_silently (void)
{
    s_client_t *client = &s_clients[s_count++];
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    to.sin_port = htons ((uint16_t) strtoul (strrchr (s_endpoint, ':') + 1, NULL, 10));
    *client = (s_client_t) { .fd = socket (AF_INET, SOCK_STREAM, 0) };
    ck_assert_int_eq (connect (client->fd, (struct sockaddr *) &to, sizeof to), 0);
    return client;
}

static s_client_t *
s_connect (bool is_member)
{
    s_client_t *client = s_connect_silently ();
    (is_member ? zmtp_connect_as_member
               : zmtp_connect) (&client->conn.peer, curve_new (&s_client_keys, false), &client->conn.out);
    s_flush (client);
    return client;
}

//  Answers whatever the server has sent.
static void
s_answer (s_client_t *client)
{
    uint8_t data[ZMTP_HANDSHAKE_MAX];
    ssize_t size = recv (client->fd, data, sizeof data, MSG_DONTWAIT);
    client->is_closed = size == 0;
    if (size <= 0)
        return;
    buf_add (&client->conn.in, data, (size_t) size);
    ck_assert_ptr_null (zmtp_conn_handshake (&client->conn));
    s_flush (client);
}

//  One turn of the server, after which the clients from `first` on answer.
static void
s_turn (size_t first)
{
    multipart_t message = { 0 };
    ck_assert_uint_lt (s_now += S_TURN_MS, S_TURNS_MAX * S_TURN_MS);
    poller_wait (s_poller, poll_source_is_ready (zmtp_server_source (s_server)) ? 0 : 10);
    poller_dispatch (s_poller);
    ck_assert (!zmtp_server_receive (s_server, &message, s_now));
    zmtp_server_turn (s_server, s_now);
    for (size_t at = first; at < s_count; at++)
        s_answer (&s_clients[at]);
}

static size_t
s_count_begun (void)
{
    size_t begun = 0;
    for (size_t at = 0; at < s_count; at++)
        begun += s_clients[at].conn.peer.state != ZMTP_SIGNATURE
                 && s_clients[at].conn.peer.state != ZMTP_OPEN;
    return begun;
}

TEST_CASE ("handshakes", .setup = s_setup, .teardown = s_teardown);

TEST (nobody_times_out_in_the_queue_and_few_handshakes_are_unfinished)
{
    while (s_count < S_CLIENTS)
        s_connect (false);
    while (s_counters.handshakes < S_CLIENTS) {
        s_turn (0);
        ck_assert_uint_eq (s_counters.handshakes_late, 0);
        ck_assert_uint_le (s_count_begun (), HANDSHAKES_BEGUN_STEPS);
    }
}

TEST (a_member_passes_a_burst_of_clients)
{
    while (s_count < S_CLIENTS)
        s_connect (false);
    const s_client_t *member = s_connect (true);
    while (member->conn.peer.state != ZMTP_OPEN)
        s_turn (0);
    ck_assert_uint_lt (s_counters.handshakes, S_CLIENTS / 4);
}

TEST (clients_that_stop_answering_time_out_and_lock_nobody_out)
{
    while (s_count < S_CLIENTS)
        s_connect (false);
    const s_client_t *last = s_connect (false);
    while (last->conn.peer.state != ZMTP_OPEN)
        s_turn (S_CLIENTS);
    ck_assert_uint_lt (s_counters.handshakes_late, S_CLIENTS);
    while (s_counters.handshakes_late < S_CLIENTS)
        s_turn (S_CLIENTS);
    ck_assert (!last->is_closed);
}

static void
s_make_certificate (certificate_t *certificate)
{
    static const char *const names[] = { "tls.crt", "tls.key" };
    char directory[] = "/tmp/check_handshakes.XXXXXX", paths[2][64];
    buf_t texts[2] = { BUF_INIT, BUF_INIT }, why = BUF_INIT;
    ck_assert_ptr_nonnull (mkdtemp (directory));
    ck_assert (certificate_make ("", bytes_of (NULL, 0), NULL, &texts[0], &texts[1], &why));
    for (int at = 0; at < 2; at++) {
        snprintf (paths[at], sizeof paths[at], "%s/%s", directory, names[at]);
        int file = open (paths[at], O_WRONLY | O_CREAT, 0600);
        ck_assert_int_eq (write (file, texts[at].data, texts[at].size), (ssize_t) texts[at].size);
        close (file);
        buf_clear (&texts[at]);
    }
    ck_assert (certificate_read (certificate, directory, "", &why));
    ck_assert (unlink (paths[0]) == 0 && unlink (paths[1]) == 0 && rmdir (directory) == 0);
    buf_clear (&why);
}

//  A pooled connection may be silent until just before its first deadline.
TEST (the_deadline_of_a_tls_handshake_starts_with_its_first_byte)
{
    if (!certificate_is_possible ())
        return;
    certificate_t certificate = { 0 };
    s_make_certificate (&certificate);
    zmtp_server_set_certificate (s_server, &certificate);
    const s_client_t *client = s_connect_silently ();
    for (uint64_t until = s_now + SERVER_HANDSHAKE_MS - 3 * S_TURN_MS; s_now < until;)
        s_turn (s_count);
    ck_assert_int_eq (send (client->fd, "\x16\x03\x01", 3, MSG_NOSIGNAL), 3);
    uint64_t began = s_now;
    while (s_counters.handshakes_late == 0)
        s_turn (s_count);
    ck_assert_uint_ge (s_now - began, SERVER_HANDSHAKE_MS);
    zmtp_server_set_certificate (s_server, NULL);
    certificate_clear (&certificate);
}

TEST (new_handshakes_yield_to_begun_ones_but_not_forever)
{
    handshakes_t queues;
    handshake_t begun[HANDSHAKES_BEGUN_STEPS + 1] = { 0 }, fresh = { 0 };
    unsigned turns = 0;
    handshakes_init (&queues);
    handshakes_add (&queues, &fresh, HANDSHAKE_NEW_TLS);
    for (; fresh.waits; turns++) {
        ck_assert_uint_le (turns, HANDSHAKES_PASSED_TURNS);
        for (size_t at = 0; at <= HANDSHAKES_BEGUN_STEPS; at++)
            if (!begun[at].waits)
                handshakes_add (&queues, &begun[at], HANDSHAKE_BEGUN);
        while (handshakes_take (&queues, true, 0))
            ;
        handshakes_end_turn (&queues);
    }
    ck_assert_uint_eq (turns, HANDSHAKES_PASSED_TURNS + 1);
}

//  Returns how many handshakes start at that time, in any number of turns.
static unsigned
s_start_all (handshakes_t *queues, uint64_t now)
{
    unsigned count = 0;
    for (; handshakes_take (queues, true, now); count++)
        handshakes_end_turn (queues);
    return count;
}

TEST (tls_keeps_pace_with_its_clients_but_does_not_wait_for_silent_ones)
{
    handshakes_t queues;
    handshake_t fresh[3 * HANDSHAKES_WINDOW] = { 0 };
    handshakes_init (&queues);
    for (size_t at = 0; at < sizeof fresh / sizeof *fresh; at++)
        handshakes_add (&queues, &fresh[at], HANDSHAKE_NEW_TLS);
    ck_assert_uint_eq (s_start_all (&queues, 1000), HANDSHAKES_WINDOW);
    handshakes_finish (&queues, &fresh[0]);
    ck_assert_uint_eq (s_start_all (&queues, 1001), 1);
    handshakes_finish (&queues, &fresh[10]); // Those before it are taken to be silent
    ck_assert_uint_eq (s_start_all (&queues, 1002), 10);
    ck_assert_uint_eq (s_start_all (&queues, 1001 + HANDSHAKES_WINDOW_MS), 0);
    ck_assert_uint_eq (s_start_all (&queues, 1002 + HANDSHAKES_WINDOW_MS), HANDSHAKES_WINDOW);
}
