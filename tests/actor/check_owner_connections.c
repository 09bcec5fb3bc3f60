//  check_owner_connections: forwarding to another member, played by a ROUTER of libzmq.
//  SPDX-License-Identifier: MPL-2.0
#include <czmq.h>

#include "actors/net/owner_connections.h"
#include "host/context.h"
#include "lib/test.h"
#include "protocol/zmtp/zmtp_slices.h"

#define S_NODE 7

static poller_t *s_poller;
static owner_connections_t *s_owners;
static zsock_t *s_member;
static uint64_t s_now, s_mark;
static char s_reply[16];
static unsigned s_ready_calls;

static void
s_ready (void *arg, node_id_t node, uint32_t actor)
{
    s_ready_calls++;
}

static void
s_setup (void)
{
    char endpoint[64];
    const owner_connections_config_t config = {
        .most = 4, .frame_max = 1000, .idle = 60000, .ready = s_ready
    };
    s_now = 1000;
    s_ready_calls = 0;
    s_poller = poller_new ();
    poller_enter (s_poller);
    s_member = zsock_new (ZMQ_ROUTER);
    snprintf (endpoint, sizeof endpoint, "tcp://localhost:%d", zsock_bind (s_member, "tcp://127.0.0.1:*"));
    s_owners = owner_connections_new (&config);
    ck_assert (owner_connections_open (s_owners, S_NODE, 0, endpoint, true, s_now));
}

static void
s_teardown (void)
{
    owner_connections_destroy (&s_owners);
    zsock_destroy (&s_member);
    poller_destroy (&s_poller);
    context_present (context_here (), NULL);
}

//  One turn of a router. Returns true if there was a reply, which is then in s_mark and s_reply.
static bool
s_turn (void)
{
    bytes_t body;
    poller_wait (s_poller, 5);
    poller_dispatch (s_poller);
    bool replied = owner_connections_receive (s_owners, &s_mark, &body, s_now);
    if (replied)
        snprintf (s_reply, sizeof s_reply, "%.*s", (int) body.size, (const char *) body.data);
    owner_connections_turn (s_owners, ++s_now);
    return replied;
}

//  Skips the offer of slices, with which every connection begins.
static zmsg_t *
s_await_request (void)
{
    for (;;) {
        while (!(zsock_events (s_member) & ZMQ_POLLIN))
            ck_assert (!s_turn ());
        zmsg_t *request = zmsg_recv (s_member);
        zmsg_first (request);
        if (!zframe_streq (zmsg_next (request), ZMTP_SLICE_TAG))
            return request;
        zmsg_destroy (&request);
    }
}

static void
s_expect_reply (uint64_t mark, const char *text)
{
    while (!s_turn ())
        continue;
    ck_assert_uint_eq (s_mark, mark);
    ck_assert_str_eq (s_reply, text);
}

//  The connection is ready once the member has answered its PING or its request for progress reports.
static void
s_become_ready (void)
{
    unsigned before = s_ready_calls;
    zmsg_t *ping = s_await_request ();
    zmsg_send (&ping, s_member);
    while (s_ready_calls == before)
        ck_assert (!s_turn ());
    ck_assert (owner_connections_is_ready (s_owners, S_NODE, 0, s_now));
}

static bool
s_send (uint64_t mark, const char *text)
{
    return owner_connections_send (s_owners, S_NODE, 0, mark, bytes_str (text), s_now);
}

TEST_CASE ("owner_connections", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (only_a_body_with_a_mark_has_an_envelope)
{
    ck_assert (!s_send (0, "early"));
    ck_assert (!owner_connections_is_ready (s_owners, S_NODE, 0, s_now));
    s_become_ready ();
    ck_assert (s_send (0, "plain") && s_send (5, "marked"));
    zmsg_t *plain = s_await_request (), *marked = s_await_request (), *again = zmsg_dup (plain);
    ck_assert_uint_eq (zmsg_size (plain), 2);
    ck_assert_uint_eq (zmsg_size (marked), 4);
    zmsg_send (&plain, s_member);
    zmsg_send (&marked, s_member);
    zmsg_send (&again, s_member);
    s_expect_reply (0, "plain");
    s_expect_reply (5, "marked");
    s_expect_reply (0, "plain");
}

TEST (a_reply_survives_a_change_of_keys)
{
    static const curve_config_t keys = { .optional = true };
    s_become_ready ();
    ck_assert (s_send (5, "old"));
    zmsg_t *request = s_await_request ();
    context_present (context_here (), &keys);
    s_now += 1000;
    s_become_ready ();
    zmsg_send (&request, s_member);
    s_expect_reply (5, "old");
}

TEST (a_lost_connection_is_made_again)
{
    s_become_ready ();
    ck_assert (s_send (0, "request"));
    zmsg_t *reply = s_await_request ();
    zmsg_addmem (reply, (char[2000]) { 0 }, 2000); // A frame above the limit ends the connection
    zmsg_send (&reply, s_member);
    s_become_ready ();
}

TEST (a_silent_member_is_reported_and_an_idle_one_is_forgotten)
{
    node_id_t silent;
    s_become_ready ();
    ck_assert (s_send (5, "unanswered"));
    ck_assert (!owner_connections_is_ready (s_owners, S_NODE, 0, s_now + 500));
    ck_assert_uint_eq (owner_connections_silent (s_owners, s_now + 1499, 1000, &silent, 1), 0);
    ck_assert_uint_eq (owner_connections_silent (s_owners, s_now + 1500, 1000, &silent, 1), 1);
    ck_assert_uint_eq (silent, S_NODE);
    ck_assert_uint_eq (owner_connections_turn (s_owners, s_now + 61000), UINT64_MAX);
    ck_assert (!owner_connections_has (s_owners, S_NODE, 0));
}
