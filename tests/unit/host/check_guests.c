//  check_guests: what is held for clients that are not known yet, and what the log tells of those who are;
//  and the relay that holds them in front of ZeroMQ's ports. The test plays client and server.
//  SPDX-License-Identifier: MPL-2.0
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/base/denial_log.h"
#include "actors/net/relay.h"
#include "actors/net/tcp_listen.h"
#include "host/files.h"
#include "host/guests.h"
#include "lib/test.h"

TEST (guests_share_a_limit)
{
    uint64_t one = 0, other = 0, refused = guests_refused ();
    guests_set_limit (100);
    ck_assert (guests_hold (&one, 60) && one == 60);
    ck_assert (!guests_hold (&other, 41) && other == 0);
    ck_assert (guests_hold (&other, 40) && guests_bytes () == 100);
    ck_assert (!guests_hold (&one, 61) && one == 60);
    ck_assert (guests_hold (&one, 10) && guests_hold (&other, 90));
    ck_assert_uint_eq (guests_refused (), refused + 2);
    ck_assert (guests_hold (&one, 0) && guests_hold (&other, 0) && guests_bytes () == 0);
}

TEST (silent_clients_leave_room_for_those_that_log_in)
{
    uint64_t held = 0;
    guests_set_limit (100);
    ck_assert (guests_admit_silent (1) && !guests_admit_silent (1));
    guests_release_silent ();
    ck_assert (guests_hold (&held, 51) && !guests_admit_silent (1));
    ck_assert (guests_hold (&held, 0) && guests_admit_silent (1));
    guests_release_silent ();
}

static char s_said[512];

static void
s_line (void *arg, log_fn_level_t level, const char *event, const char *const *pairs)
{
    (void) arg;
    (void) level;
    (void) event;
    size_t size = strlen (s_said);
    snprintf (s_said + size, sizeof s_said - size, "%s %s %s;", pairs[1], pairs[3], pairs[5]);
}

TEST (a_user_has_one_line_a_second)
{
    denial_log_t *log = denial_log_new (&(log_fn_t) { .line = s_line });
    *s_said = 0;
    denial_log_add (log, "app", "no", "a", 2, 1000);
    denial_log_add (log, "app", "no", "b", 3, 1500);
    denial_log_add (log, "other", "no", "c", 1, 1500);
    denial_log_add (log, "app", "no", "d", 1, 2000);
    ck_assert_str_eq (s_said, "no a 2;no c 1;no d 4;");
    //  More users than it knows do not make more lines than that
    *s_said = 0;
    for (int at = 0; at < 100; at++) {
        char name[8];
        snprintf (name, sizeof name, "u%d", at);
        denial_log_add (log, name, "", "", 1, 9000);
        denial_log_add (log, name, "", "", 1, 9000);
    }
    size_t lines = 0;
    for (const char *at = s_said; *at; at++)
        lines += *at == ';';
    ck_assert_uint_eq (lines, 64);
    denial_log_destroy (&log);
}

//  ------------------------------------------------------------------------------------------------
//  The relay

#define S_GREETING 64
#define S_WELCOMED (S_GREETING + 170) // What a server has said before it judges the key
#define S_MANY (1 << 20)

static port_relay_t *s_relay;
static int s_listeners[2], s_client, s_server; // The listeners: without and with keys
static char s_refused[64];

static void
s_note_refused (void *arg, const char *address, const char *domain)
{
    (void) arg;
    size_t size = strlen (s_refused);
    snprintf (s_refused + size, sizeof s_refused - size, "%s %s;", address, domain);
}

static void
s_open (void)
{
    const char *why;
    guests_set_limit (1 << 20);
    *s_refused = 0;
    for (int at = 0; at < 2; at++)
        ck_assert_int_ge (s_listeners[at] = tcp_listen ("tcp://127.0.0.1:*", 8, &why), 0);
    s_relay = relay_new ((relay_watch_t) { .refused = s_note_refused });
    ck_assert_ptr_nonnull (s_relay);
}

static void
s_shut (void)
{
    relay_destroy (&s_relay);
    close (s_client);
    close (s_server);
    for (int at = 0; at < 2; at++)
        close (s_listeners[at]);
}

static void
s_take (int fd, void *data, size_t size)
{
    ck_assert_int_eq (recv (fd, data, size, MSG_WAITALL), (ssize_t) size);
}

static int
s_reach (const char *endpoint)
{
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons (endpoint_port (endpoint)),
                              .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    int fd = socket (AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq (connect (fd, (struct sockaddr *) &to, sizeof to), 0);
    return fd;
}

//  A client with this mechanism greets the relay, and reaches the server's port for it.
static void
s_meet (const char *mechanism, int port)
{
    uint8_t greeting[S_GREETING] = { 0xff, [8] = 1, [9] = 0x7f, [10] = 3 }, got[S_GREETING];
    memcpy (greeting + 12, mechanism, strlen (mechanism));
    relay_ports_t inner = { .plain = files_port (s_listeners[0]), .sealed = files_port (s_listeners[1]) };
    char *endpoint = relay_listen (s_relay, "tcp://127.0.0.1:*", "member", inner);
    s_client = s_reach (endpoint);
    free (endpoint);
    ck_assert_int_eq (send (s_client, greeting, sizeof greeting, 0), sizeof greeting);
    struct pollfd item = { s_listeners[port], POLLIN, 0 };
    ck_assert_int_eq (poll (&item, 1, TEST_TIMEOUT * 500), 1);
    s_server = accept (s_listeners[port], NULL, NULL);
    s_take (s_server, got, sizeof got);
    ck_assert_mem_eq (got, greeting, sizeof got);
}

//  The server says so much more; all of it arrives, as if there was no relay.
static void
s_say (size_t size)
{
    uint8_t said[512] = { 0xff }, got[512];
    ck_assert_int_eq (send (s_server, said, size, 0), (ssize_t) size);
    s_take (s_client, got, size);
}

TEST (who_needs_no_key_is_no_guest)
{
    s_open ();
    s_meet ("NULL", 0);
    ck_assert_uint_eq (guests_bytes (), 0);
    s_shut ();
    ck_assert_str_eq (s_refused, "");
}

//  The limit of the test has room for 31.
TEST (who_waits_makes_way_for_others)
{
    int silent[40];
    char got[16];
    s_open ();
    relay_ports_t inner = { .plain = files_port (s_listeners[0]), .sealed = files_port (s_listeners[1]) };
    char *endpoint = relay_listen (s_relay, "tcp://127.0.0.1:*", "member", inner);
    for (int at = 0; at < 40; at++) {
        silent[at] = s_reach (endpoint);
        s_take (silent[at], got, 11); // Each of them is greeted
    }
    free (endpoint);
    ck_assert_int_le (recv (silent[0], got, 1, 0), 0);
    ck_assert_int_eq (recv (silent[39], got, 1, MSG_DONTWAIT), -1);
    ck_assert_uint_gt (guests_bytes (), 0);
    s_meet ("NULL", 0);
    s_shut ();
    for (int at = 0; at < 40; at++)
        close (silent[at]);
    ck_assert_str_eq (s_refused, "");
}

TEST (who_is_refused_stays_a_guest_and_is_told)
{
    char end;
    s_open ();
    s_meet ("CURVE", 1);
    s_say (S_WELCOMED);
    s_say (12); // ERROR
    ck_assert_uint_gt (guests_bytes (), 0);
    shutdown (s_server, SHUT_RDWR);
    ck_assert_int_le (recv (s_client, &end, 1, 0), 0);
    s_shut ();
    ck_assert_str_eq (s_refused, "127.0.0.1 member;");
    ck_assert_uint_eq (guests_bytes (), 0);
}

TEST (who_is_known_is_no_guest_and_loses_nothing)
{
    static uint8_t data[S_MANY], got[S_MANY + 1];
    size_t sent = 0, there = 0;
    for (size_t at = 0; at < S_MANY; at++)
        data[at] = (uint8_t) (at * 31 >> 8);
    s_open ();
    s_meet ("CURVE", 1);
    s_say (S_WELCOMED);
    s_say (60); // READY
    ck_assert_uint_eq (guests_bytes (), 0);
    for (ssize_t size = 1; size;) {
        struct pollfd items[2] = { { s_server, POLLIN, 0 }, { sent < S_MANY ? s_client : -1, POLLOUT, 0 } };
        ck_assert_int_gt (poll (items, 2, TEST_TIMEOUT * 500), 0);
        ssize_t more = items[1].revents ? send (s_client, data + sent, S_MANY - sent, MSG_DONTWAIT) : 0;
        sent += more > 0 ? (size_t) more : 0;
        if (more > 0 && sent == S_MANY)
            shutdown (s_client, SHUT_WR); // What is on the way still arrives
        size = items[0].revents ? recv (s_server, got + there, sizeof got - there, MSG_DONTWAIT) : 1;
        there += items[0].revents && size > 0 ? (size_t) size : 0;
    }
    ck_assert_uint_eq (there, S_MANY);
    ck_assert (memcmp (got, data, S_MANY) == 0);
    s_shut ();
    ck_assert_str_eq (s_refused, "");
}
