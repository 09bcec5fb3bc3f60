//  check_poller: events reach their sources once, and neither ignored nor removed descriptors do harm.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/socket.h>
#include <unistd.h>

#include "actors/base/poller.h"
#include "lib/test.h"

static poller_t *s_poller;
static poll_source_t s_sources[2];
static poll_watch_t s_watches[2];
static uint32_t s_events;

//  Each source gets a socket whose other end has been closed, which epoll reports whatever is asked for.
static void
s_setup (void)
{
    s_poller = poller_new ();
    poller_enter (s_poller);
    for (int at = 0; at < 2; at++) {
        int ends[2];
        ck_assert_int_eq (socketpair (AF_UNIX, SOCK_STREAM, 0, ends), 0);
        close (ends[1]);
        poll_source_init (&s_sources[at]);
        ck_assert (poll_watch_add (&s_watches[at], &s_sources[at], ends[0], EPOLLIN));
    }
}

static void
s_teardown (void)
{
    close (s_watches[0].fd);
    close (s_watches[1].fd);
    poller_destroy (&s_poller);
}

static void
s_poll (void)
{
    poller_wait (s_poller, 1);
    poller_dispatch (s_poller);
}

TEST_CASE ("poller", .setup = s_setup, .teardown = s_teardown);

TEST (an_ignored_source_stops_reporting_until_it_is_read)
{
    for (int round = 0; round < 3; round++)
        s_poll ();
    s_watches[0].events = EPOLLPRI; // A further report would add to this
    s_poll ();
    ck_assert_ptr_eq (poll_source_take (&s_sources[0], &s_events), &s_watches[0]);
    ck_assert_uint_eq (s_events, EPOLLPRI);
    ck_assert_ptr_null (poll_source_take (&s_sources[0], &s_events));
    s_poll ();
    ck_assert_ptr_eq (poll_source_take (&s_sources[0], &s_events), &s_watches[0]);
    ck_assert (s_events & EPOLLIN);
}

TEST (a_watch_that_is_removed_during_a_wait_is_not_reported)
{
    poller_wait (s_poller, 1);
    poll_watch_remove (&s_watches[0]);
    poller_dispatch (s_poller);
    s_poll ();
    ck_assert (!poll_source_is_ready (&s_sources[0]));
    ck_assert (poll_source_is_ready (&s_sources[1]));
    poll_watch_remove (&s_watches[1]);
    ck_assert (!poll_source_is_ready (&s_sources[1]));
}
