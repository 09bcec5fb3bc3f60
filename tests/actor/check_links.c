//  check_links: connections to other members: what arrives, what is dropped, what is closed.
//  SPDX-License-Identifier: MPL-2.0
#include <arpa/inet.h>
#include <czmq.h>
#include <unistd.h>

#include "actors/net/peer_links.h"
#include "actors/base/poller.h"
#include "actors/beacon/probe.h"
#include "lib/test.h"

static poller_t *s_poller;

static void
s_setup (void)
{
    s_poller = poller_new ();
    poller_enter (s_poller);
}

static void
s_teardown (void)
{
    poller_destroy (&s_poller);
}

//  A peer port, as the beacon has one, where so many messages wait.
static zsock_t *
s_small_port (char **endpoint, int messages)
{
    zsock_t *port = zsock_new (ZMQ_ROUTER);
    zsock_set_rcvhwm (port, messages); // Connections have the limit that was there before bind
    assert (port && zsock_bind (port, "tcp://127.0.0.1:*") > 0);
    zsock_set_rcvtimeo (port, 5000);
    *endpoint = zsock_last_endpoint (port);
    return port;
}

static zsock_t *
s_port (char **endpoint)
{
    return s_small_port (endpoint, 1000);
}

//  What comes next at a port; "" if nothing does.
static char *
s_next (zsock_t *port)
{
    zmsg_t *message = zmsg_recv (port);
    if (!message)
        return strdup ("");
    ck_assert_uint_eq (zmsg_size (message), 2);
    zframe_t *route = zmsg_pop (message);
    char *text = zmsg_popstr (message);
    zframe_destroy (&route);
    zmsg_destroy (&message);
    return text;
}

static void
s_expect (zsock_t *port, const char *text)
{
    char *got = s_next (port);
    ck_assert_str_eq (got, text);
    zstr_free (&got);
}

//  A port that refuses connections as long as the socket is open.
static int
s_closed (uint16_t *port)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl (INADDR_LOOPBACK) };
    socklen_t size = sizeof address;
    int fd = socket (AF_INET, SOCK_STREAM, 0);
    assert (fd >= 0 && bind (fd, (struct sockaddr *) &address, size) == 0);
    assert (getsockname (fd, (struct sockaddr *) &address, &size) == 0);
    *port = ntohs (address.sin_port);
    return fd;
}

static uint64_t
s_now (void)
{
    return (uint64_t) zclock_mono ();
}

//  Lets the links work until what was kept for a new one has left.
static void
s_settle (peer_links_t *links)
{
    uint64_t until = s_now () + 5000;
    while (peer_links_turn (links, s_now ()) == 1 && s_now () < until) {
        poller_wait (s_poller, 1);
        poller_dispatch (s_poller);
    }
}

TEST_CASE ("links", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (the_first_messages_wait_for_the_connection_and_keep_their_order)
{
    char *endpoint, text[16];
    zsock_t *port = s_port (&endpoint);
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    peer_links_t *links = peer_links_new (&config);
    for (int at = 0; at < 20; at++) {
        snprintf (text, sizeof text, "%d", at);
        ck_assert (peer_links_send (links, 1, endpoint, bytes_str (text), s_now ()));
    }
    s_settle (links);
    for (int at = 0; at < 20; at++) {
        snprintf (text, sizeof text, "%d", at);
        s_expect (port, text);
    }
    ck_assert_uint_eq (peer_links_stats (links)->opened, 1);
    ck_assert_uint_eq (peer_links_stats (links)->sent, 20);
    ck_assert_uint_eq (peer_links_stats (links)->dropped, 0);
    peer_links_destroy (&links);
    ck_assert_ptr_null (links);
    zsock_destroy (&port);
    zstr_free (&endpoint);
}

TEST (what_nobody_takes_is_dropped_and_counted)
{
    char endpoint[64];
    uint16_t closed;
    int fd = s_closed (&closed);
    snprintf (endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", closed);
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    peer_links_t *links = peer_links_new (&config);
    uint64_t now = s_now ();
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("early"), now)); // Kept for a second
    peer_links_turn (links, now + 1001);
    ck_assert_uint_eq (peer_links_stats (links)->dropped, 1);
    ck_assert (!peer_links_send (links, 1, endpoint, bytes_str ("late"), now + 1002));
    ck_assert_uint_eq (peer_links_stats (links)->dropped, 2);
    ck_assert_uint_eq (peer_links_stats (links)->sent, 0);
    peer_links_destroy (&links);
    close (fd);
}

TEST (a_stuck_link_is_reset_when_its_member_returns)
{
    static uint8_t large[1 << 20];
    char *endpoint;
    zsock_t *port = s_small_port (&endpoint, 1);
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    peer_links_t *links = peer_links_new (&config);
    view_t *before = view_new (1), *view = view_new (1);
    view_add_member (before, &(member_t) { .id = 1, .generation = 1 });
    view_add_member (view, &(member_t) { .id = 1, .generation = 2 });
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("first"), s_now ()));
    s_settle (links);
    s_expect (port, "first");
    uint64_t queued, delivered;
    peer_links_end_backoff (links, before, view, 2, s_now ());
    peer_links_count_output (links, 1, endpoint, &queued, &delivered);
    ck_assert_uint_gt (queued, 0); // A link that works stays open

    for (int count = 0; count < 48; count++) // The port does not read them
        ck_assert (peer_links_send (links, 1, endpoint, bytes_of (large, sizeof large), s_now ()));
    peer_links_count_output (links, 1, endpoint, &queued, &delivered);
    ck_assert_uint_gt (queued, 48 * sizeof large);
    ck_assert (delivered > 0 && delivered < queued);
    for (uint64_t until = s_now () + 4000; queued && s_now () < until;) {
        poller_wait (s_poller, 10);
        poller_dispatch (s_poller);
        peer_links_turn (links, s_now ());
        peer_links_end_backoff (links, before, view, 2, s_now ());
        peer_links_count_output (links, 1, endpoint, &queued, &delivered);
    }
    ck_assert_uint_eq (queued, 0);
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("kept"), s_now ()));
    view_destroy (&before);
    view_destroy (&view);
    peer_links_destroy (&links);
    zsock_destroy (&port);
    zstr_free (&endpoint);
}

TEST (a_node_that_is_back_need_not_wait_for_the_next_attempt)
{
    char endpoint[64];
    uint16_t port;
    int closed = s_closed (&port);
    snprintf (endpoint, sizeof endpoint, "tcp://127.0.0.1:%u", port);
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    peer_links_t *links = peer_links_new (&config);
    uint64_t now = 0;
    for (int attempt = 0; attempt < 6; attempt++) { // The pause between them grows
        now += 5000;
        peer_links_turn (links, now);
        peer_links_send (links, 1, endpoint, bytes_str ("lost"), now);
        poller_wait (s_poller, 100);
        poller_dispatch (s_poller);
        peer_links_turn (links, now);
    }
    ck_assert_int_eq (listen (closed, 1), 0);
    now += 100;
    ck_assert (!peer_links_send (links, 1, endpoint, bytes_str ("dropped"), now));
    peer_links_revive (links, 1, now);
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("kept"), now));
    zmq_pollitem_t item = { NULL, closed, ZMQ_POLLIN, 0 };
    ck_assert_int_eq (zmq_poll (&item, 1, 5000), 1);
    peer_links_destroy (&links);
    close (closed);
}

TEST (a_full_queue_drops_and_does_not_block)
{
    char *endpoint;
    zsock_t *port = s_small_port (&endpoint, 1); // Reads nothing
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    config.queue_max = 4 << 20;
    peer_links_t *links = peer_links_new (&config);
    static char large[1 << 20];
    bool refused = false;
    for (int at = 0; at < 1000 && !refused; at++) {
        refused = !peer_links_send (links, 1, endpoint, bytes_of (large, sizeof large), s_now ());
        s_settle (links);
    }
    ck_assert (refused);
    ck_assert_uint_ge (peer_links_stats (links)->dropped, 1);
    peer_links_destroy (&links);
    zsock_destroy (&port);
    zstr_free (&endpoint);
}

TEST (idle_ones_are_closed_and_opened_anew)
{
    char *endpoint;
    zsock_t *port = s_port (&endpoint);
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    config.idle = 10000;
    peer_links_t *links = peer_links_new (&config);
    ck_assert_uint_eq (peer_links_turn (links, s_now ()), UINT64_MAX);
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("one"), s_now ()));
    s_settle (links);
    s_expect (port, "one");
    uint64_t later = s_now () + 60000;
    peer_links_turn (links, later);
    ck_assert_uint_eq (peer_links_turn (links, later), UINT64_MAX); // None is left
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("two"), s_now ()));
    s_settle (links);
    s_expect (port, "two");
    ck_assert_uint_eq (peer_links_stats (links)->opened, 2);
    peer_links_destroy (&links);
    zsock_destroy (&port);
    zstr_free (&endpoint);
}

TEST (there_are_no_more_than_allowed)
{
    char *endpoint;
    zsock_t *port = s_port (&endpoint);
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    config.links_max = 3;
    peer_links_t *links = peer_links_new (&config);
    uint64_t now = s_now ();
    for (node_id_t node = 1; node <= 4; node++) {
        ck_assert (peer_links_send (links, node, endpoint, bytes_str ("x"), now + node));
        s_settle (links);
    }
    ck_assert_uint_eq (peer_links_stats (links)->opened, 4);
    //  2, 3 and 4 are open; 1 went, as the one that was idle longest
    for (node_id_t node = 2; node <= 4; node++)
        ck_assert (peer_links_send (links, node, endpoint, bytes_str ("y"), now + 10));
    ck_assert_uint_eq (peer_links_stats (links)->opened, 4);
    ck_assert (peer_links_send (links, 1, endpoint, bytes_str ("y"), now + 11));
    ck_assert_uint_eq (peer_links_stats (links)->opened, 5);
    peer_links_destroy (&links);
    zsock_destroy (&port);
    zstr_free (&endpoint);
}

TEST (an_endpoint_that_is_none_is_dropped)
{
    static const char *const wrong[] = { "", "tcp://", "nonsense", "udp://1.2.3.4:5" };
    peer_links_config_t config = PEER_LINKS_CONFIG_INIT;
    peer_links_t *links = peer_links_new (&config);
    for (size_t at = 0; at < sizeof wrong / sizeof wrong[0]; at++)
        ck_assert_msg (!peer_links_send (links, 1, wrong[at], bytes_str ("x"), s_now ()), "%s", wrong[at]);
    ck_assert_uint_eq (peer_links_stats (links)->dropped, sizeof wrong / sizeof wrong[0]);
    peer_links_destroy (&links);
}

//  ------------------------------------------------------------------------------------------------
//  Probes

static void
s_count (void *arg, node_id_t node, uint16_t port, probe_outcome_t outcome, uint64_t now)
{
    (void) port;
    (void) now;
    ((uint32_t *) arg)[node] += outcome == PROBE_REFUSED;
}

//  Returns the number of refusals that one complete probe reports.
static uint32_t
s_probe_once (const char *host, uint16_t port)
{
    probes_t probes = { 0 };
    uint32_t refused = 0;
    probes_begin (&probes, 0, host, port, 500, s_now ());
    while (probes_turn (&probes, s_count, &refused, s_now ()) != UINT64_MAX)
        ;
    return refused;
}

//  On most machines localhost also has an IPv6 address, which refuses connections to the open IPv4 port.
TEST (a_host_name_refuses_only_if_all_of_its_addresses_do)
{
    char *endpoint;
    zsock_t *port = s_port (&endpoint);
    uint16_t closed;
    int fd = s_closed (&closed);
    endpoint_t name;
    resolver_answer_t answer;
    ck_assert_ptr_null (endpoint_read_host (bytes_str ("localhost"), &name));
    ck_assert (resolver_wait (&name, 30000, &answer));
    resolver_prefer (&name, &answer.addresses[answer.count - 1]);

    ck_assert_uint_eq (s_probe_once ("localhost", closed), 1);
    ck_assert_uint_eq (s_probe_once ("localhost", endpoint_port (endpoint)), 0);

    zsock_destroy (&port);
    zstr_free (&endpoint);
    close (fd);
}

TEST (a_probe_tells_a_refusal_from_a_port_that_is_open)
{
    char *endpoint;
    zsock_t *port = s_port (&endpoint);
    uint16_t open = (uint16_t) atoi (strrchr (endpoint, ':') + 1);
    uint16_t closed;
    int fd = s_closed (&closed);
    probes_t probes = { 0 };
    uint32_t refused[4] = { 0 };
    probes_begin (&probes, 1, "127.0.0.1", closed, 500, s_now ());
    probes_begin (&probes, 1, "127.0.0.1", closed, 500, s_now ()); // Under way
    while (probes_turn (&probes, s_count, refused, s_now ()) != UINT64_MAX)
        ;
    ck_assert_uint_eq (refused[1], 1);
    probes_begin (&probes, 2, "127.0.0.1", open, 500, s_now ());
    probes_begin (&probes, 3, "not a host", closed, 500, s_now ());
    probes_begin (&probes, 3, "127.0.0.1", 0, 500, s_now ());
    while (probes_turn (&probes, s_count, refused, s_now ()) != UINT64_MAX)
        ;
    ck_assert_uint_eq (refused[2], 0);
    ck_assert_uint_eq (refused[3], 0);
    probes_end (&probes);
    zsock_destroy (&port);
    zstr_free (&endpoint);
    close (fd);
}
