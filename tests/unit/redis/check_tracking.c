//  check_tracking: clients that keep what they have read are told of changes, by the events of maps, which
//  this test writes.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "storage/feeds/key_event.h"
#include "protocol/message.h"
#include "protocol/topic.h"

static redis_rig_t s_rig;
static uint64_t s_number;

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
    s_rig.local = true;
    s_rig.obeys = true;
    s_number = 0;
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

//  A key was stored. skipped: events that are lost before.
static void
s_changed (const char *key, uint64_t version, uint64_t skipped)
{
    static const key_event_source_t source = { "node \"one\"", 1, 1700000000000 };
    char channel[KEY_EVENT_CHANNEL_MAX];
    uint8_t topic[TOPIC_SIZE_MAX];
    buf_t json = BUF_INIT, body = BUF_INIT;
    size_t size;
    change_feed_change_t change = { .kind = CHANGE_FEED_PUT,
                                    .version = version,
                                    .number = s_number += 1 + skipped,
                                    .map = bytes_str ("default"),
                                    .key = bytes_str (key) };
    key_event_encode (&change, &source, &json);
    ck_assert (key_event_channel_with (KEY_EVENT_TRACKING_CHANNEL, change.map, channel, &size));
    message_t message = {
        .publisher = 1, .channel = bytes_of (channel, size), .number = 1, .message = buf_bytes (&json)
    };
    message_add (&body, &message);
    size = topic_write (TOPIC_CHANNEL, bytes_of (channel, size), topic);
    gateway_message (s_rig.gateway, bytes_of (topic, size), buf_bytes (&body));
    gateway_turn (s_rig.gateway);
    redis_rig_turn (&s_rig);
    buf_clear (&json);
    buf_clear (&body);
}

static void
s_hears (unsigned talk, const char *wanted)
{
    buf_add (&s_rig.said[talk], "", 1);
    ck_assert_str_eq ((const char *) s_rig.said[talk].data, wanted);
    buf_reset (&s_rig.said[talk]);
}

static void
s_says (unsigned talk, const char *request, const char *reply)
{
    redis_rig_send (&s_rig, talk, bytes_str (request));
    s_hears (talk, reply);
}

//  A connection with RESP3 and tracking, whose events have begun long ago.
static void
s_begin (const char *words)
{
    char text[200];
    redis_rig_send (&s_rig, 0, bytes_str ("HELLO 3\r\n"));
    buf_reset (&s_rig.said[0]);
    snprintf (text, sizeof text, "CLIENT TRACKING ON%s\r\n", words);
    s_says (0, text, "+OK\r\n");
    redis_rig_pass (&s_rig, 5000);
}

#define TOLD(key) ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\n" key "\r\n"
#define TOLD_ALL ">2\r\n$10\r\ninvalidate\r\n_\r\n"

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down);

TEST (a_reader_is_told_once)
{
    s_begin ("");
    s_changed ("a", 1, 0);
    s_hears (0, "");
    s_says (0, "GET a\r\nGET b\r\n", "_\r\n_\r\n");
    s_changed ("a", 2, 0);
    s_hears (0, TOLD ("a"));
    s_changed ("a", 3, 0);
    s_hears (0, "");
    s_changed ("b", 4, 0);
    s_hears (0, TOLD ("b"));
    s_says (0, "GET a\r\n", "_\r\n");
    s_says (0, "CLIENT TRACKING OFF\r\n", "+OK\r\n");
    s_changed ("a", 5, 0);
    s_hears (0, "");
}

//  The reply may be older than the event.
TEST (a_change_during_a_read_is_told_after_it)
{
    s_begin ("");
    redis_rig_warm (&s_rig, 0);
    s_rig.local = false;
    s_rig.refuse = 1;
    redis_rig_send (&s_rig, 0, bytes_str ("GET a\r\n"));
    s_changed ("a", 1, 0);
    s_hears (0, "");
    redis_rig_pass (&s_rig, 10);
    s_hears (0, "_\r\n" TOLD ("a"));
}

TEST (lost_events_concern_all_keys)
{
    s_begin ("");
    s_changed ("x", 1, 0);
    s_says (0, "GET a\r\n", "_\r\n");
    s_changed ("x", 3, 1);
    s_hears (0, TOLD_ALL);
}

//  Each costs the members a message.
TEST (events_end_when_nobody_tracks)
{
    s_begin ("");
    s_changed ("x", 1, 0);
    s_says (0, "CLIENT TRACKING OFF\r\n", "+OK\r\n");
    redis_rig_pass (&s_rig, 11000);
    s_changed ("x", 2, 0); // Does not arrive
    s_begin ("");
    s_says (0, "GET a\r\n", "_\r\n");
    s_changed ("x", 3, 5);
    s_hears (0, "");
    s_changed ("a", 4, 0);
    s_hears (0, TOLD ("a"));
}

//  The first one waits until all members know that events are wanted, and others read meanwhile.
TEST (who_begins_with_the_first_one_is_told_of_all)
{
    map_settings_t settings = { .name = "default", .min_sync = 1, .tracking = true };
    view_t *view = view_new (16);
    ck_assert (view && view_set_map (view, &settings));
    view->version = 1;
    gateway_set_view (s_rig.gateway, &view);
    redis_rig_send (&s_rig, 1, bytes_str ("CLIENT TRACKING ON\r\n"));
    redis_rig_send (&s_rig, 0, bytes_str ("HELLO 3\r\n"));
    buf_reset (&s_rig.said[0]);
    s_says (0, "CLIENT TRACKING ON\r\nGET a\r\n", "+OK\r\n_\r\n" TOLD ("a"));
    redis_rig_pass (&s_rig, 1100);
    s_says (0, "GET a\r\n", "_\r\n");
}

//  Resetting the map turns its switch off.
TEST (events_that_somebody_ends_begin_again)
{
    map_settings_t settings = { .name = "default", .min_sync = 1, .tracking = true };
    view_t *view = view_new (16), *next;
    s_begin ("");
    s_says (0, "GET a\r\n", "_\r\n");
    ck_assert (view && view_set_map (view, &settings));
    view->version = 1;
    next = view_copy (view);
    gateway_set_view (s_rig.gateway, &view);
    redis_rig_pass (&s_rig, 1);
    s_hears (0, TOLD_ALL); // There are owners for the first time
    s_says (0, "GET a\r\n", "_\r\n");
    settings.tracking = false;
    ck_assert (next && view_set_map (next, &settings));
    next->version = 2;
    gateway_set_view (s_rig.gateway, &next);
    redis_rig_turn (&s_rig);
    redis_rig_pass (&s_rig, 1);
    s_hears (0, TOLD_ALL);
    s_says (0, "GET a\r\n", "_\r\n" TOLD ("a")); // Members may learn of it late
}

//  Members may learn late that they have to tell.
TEST (reads_just_after_the_beginning_are_not_kept)
{
    redis_rig_send (&s_rig, 0, bytes_str ("HELLO 3\r\n"));
    buf_reset (&s_rig.said[0]);
    s_says (0, "CLIENT TRACKING ON\r\nGET a\r\n", "+OK\r\n_\r\n" TOLD ("a"));
}

TEST (some_commands_are_chosen)
{
    s_begin (" OPTIN");
    s_says (0, "CLIENT CACHING YES\r\n", "+OK\r\n");
    redis_rig_pass (&s_rig, 5000);
    s_says (0, "GET a\r\n", "_\r\n");
    s_says (0, "GET b\r\n", "_\r\n");
    s_changed ("a", 1, 0);
    s_changed ("b", 2, 0);
    s_hears (0, TOLD ("a"));
    s_says (0, "CLIENT CACHING YES\r\nMULTI\r\nPTTL a\r\nGET a\r\nEXEC\r\nGET b\r\n",
            "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:-2\r\n_\r\n_\r\n");
    s_changed ("b", 3, 0);
    s_changed ("a", 4, 0);
    s_hears (0, TOLD ("a"));
}

TEST (prefixes_need_no_reads)
{
    s_begin (" BCAST PREFIX a PREFIX b");
    s_changed ("a", 1, 0);
    s_changed ("c", 2, 0);
    s_hears (0, TOLD ("a"));
    s_says (0, "CLIENT TRACKING ON BCAST PREFIX ab\r\n",
            "-ERR Prefix 'ab' overlaps with an existing prefix 'a'. "
            "Prefixes for a single client must not overlap.\r\n");
}

//  A member that has not heard of the tracking yet would change the key without an event.
TEST (broadcast_invalidates_early_reads)
{
    redis_rig_send (&s_rig, 0, bytes_str ("HELLO 3\r\n"));
    buf_reset (&s_rig.said[0]);
    s_says (0, "CLIENT TRACKING ON BCAST\r\n", "+OK\r\n");
    s_says (0, "GET a\r\n", "_\r\n" TOLD ("a"));
    redis_rig_pass (&s_rig, 5000);
    s_says (0, "GET a\r\n", "_\r\n");
}

#define INFO_FLAGS(count, flags) "%3\r\n$5\r\nflags\r\n~" #count "\r\n$2\r\non\r\n" flags
#define INFO_PREFIXES "$8\r\nredirect\r\n:0\r\n$8\r\nprefixes\r\n"

TEST (trackinginfo_matches_redis)
{
    s_begin (" OPTIN");
    s_says (0, "CLIENT CACHING YES\r\nCLIENT TRACKINGINFO\r\n",
            "+OK\r\n" INFO_FLAGS (3, "$5\r\noptin\r\n$11\r\ncaching-yes\r\n") INFO_PREFIXES "*0\r\n");
    s_says (0, "PING\r\nCLIENT TRACKINGINFO\r\n",
            "+PONG\r\n" INFO_FLAGS (2, "$5\r\noptin\r\n") INFO_PREFIXES "*0\r\n");
    s_says (0, "CLIENT CACHING YES\r\nGET\r\nCLIENT TRACKINGINFO\r\n",
            "+OK\r\n-ERR wrong number of arguments for 'get' command\r\n" INFO_FLAGS (2, "$5\r\noptin\r\n")
                INFO_PREFIXES "*0\r\n");
    s_says (0, "CLIENT TRACKING OFF\r\nCLIENT TRACKING ON BCAST\r\nCLIENT TRACKINGINFO\r\n",
            "+OK\r\n+OK\r\n" INFO_FLAGS (2, "$5\r\nbcast\r\n") INFO_PREFIXES "*1\r\n$0\r\n\r\n");
    s_says (0, "CLIENT TRACKING OFF\r\nCLIENT TRACKING ON BCAST PREFIX b PREFIX a\r\n", "+OK\r\n+OK\r\n");
    s_says (
        0, "CLIENT TRACKING ON BCAST PREFIX c PREFIX cd\r\n",
        "-ERR Prefix 'c' overlaps with another provided prefix 'cd'. Prefixes for a single client must not "
        "overlap.\r\n");
    s_says (0, "CLIENT TRACKINGINFO\r\n",
            INFO_FLAGS (2, "$5\r\nbcast\r\n") INFO_PREFIXES "*2\r\n$1\r\na\r\n$1\r\nb\r\n");
    redis_rig_send (&s_rig, 0, bytes_str ("CLIENT INFO\r\n"));
    buf_add (&s_rig.said[0], "", 1);
    ck_assert_ptr_nonnull (strstr ((const char *) s_rig.said[0].data, " flags=tB "));
    ck_assert_ptr_nonnull (strstr ((const char *) s_rig.said[0].data, " redir=0 "));
}

TEST (select_starts_the_events_of_its_database)
{
    s_says (0, "SELECT 1\r\n", "+OK\r\n");
    s_begin (" BCAST");
    s_says (0, "SELECT 0\r\n", "+OK\r\n");
    s_changed ("a", 1, 0);
    s_hears (0, TOLD ("a"));
}

TEST (own_changes_may_be_left_out)
{
    s_begin (" NOLOOP");
    s_says (0, "GET a\r\nSET a 1\r\nGET a\r\n", "_\r\n+OK\r\n$1\r\n1\r\n");
    uint64_t version = s_rig.version;
    s_changed ("a", version, 0);
    s_hears (0, "");
    s_changed ("a", version + 1, 0); // It has read the key after its own change
    s_hears (0, TOLD ("a"));
}

//  Clients with RESP2 have a second connection for that.
TEST (another_connection_is_told)
{
    char text[100];
    s_says (1, "SUBSCRIBE __redis__:invalidate\r\n",
            "*3\r\n$9\r\nsubscribe\r\n$20\r\n__redis__:invalidate\r\n:1\r\n");
    snprintf (text, sizeof text, "CLIENT TRACKING ON REDIRECT %u\r\n", 2);
    s_says (0, text, "+OK\r\n");
    s_says (0, "CLIENT GETREDIR\r\n", ":2\r\n");
    redis_rig_pass (&s_rig, 5000);
    s_says (0, "GET a\r\n", "$-1\r\n");
    s_changed ("a", 1, 0);
    s_hears (0, "");
    s_hears (1, "*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\na\r\n");
    s_says (0, "GET a\r\n", "$-1\r\n");
    redis_connection_destroy (&s_rig.talks[1]);
    s_changed ("a", 2, 0);
    s_says (0, "CLIENT TRACKINGINFO\r\n",
            "*6\r\n$5\r\nflags\r\n*2\r\n$2\r\non\r\n$15\r\nbroken_redirect\r\n"
            "$8\r\nredirect\r\n:2\r\n$8\r\nprefixes\r\n*0\r\n");
}
