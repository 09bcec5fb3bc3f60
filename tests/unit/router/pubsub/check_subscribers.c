//  check_subscribers: counts of topics against a plain model, under random requests of connections that come
//  and go; limits.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <string.h>

#include "lib/test.h"
#include "base/mem.h"
#include "router/pubsub/subscribers.h"

#define KEYS 6
#define NAMES 5
#define LIMIT 100

static const uint8_t s_seed[HASH_SEED_SIZE] = { 1 };
static topics_t *s_topics;
static subscribers_t *s_audience;
static uint64_t s_random, s_changes;

static uint32_t
s_next (uint32_t limit)
{
    s_random = s_random * UINT64_C (6364136223846793005) + 1;
    return (uint32_t) (s_random >> 33) % limit;
}

static void
s_changed (void *arg, topic_t *topic)
{
    (void) arg;
    (void) topic;
    s_changes++;
}

static void
s_make (bool members, bool keyless)
{
    subscribers_config_t config = { .members = members,
                                    .keyless = keyless,
                                    .listed = !members && !keyless,
                                    .subscriptions_max = LIMIT,
                                    .names_max = 5000 };
    subscribers_port_t port = { NULL, s_changed };
    s_topics = topics_new (s_seed, 1000);
    s_audience = subscribers_new (&config, s_topics, &port);
    ck_assert_ptr_nonnull (s_audience);
    s_random = 3;
    s_changes = 0;
}

static void
s_set_up (void)
{
    s_make (false, false);
}

static void
s_set_up_members (void)
{
    s_make (true, false);
}

static void
s_tear_down (void)
{
    subscribers_destroy (&s_audience);
    topics_destroy (&s_topics);
}

//  size: of the text, whose last zero byte belongs to it.
static subscriber_event_t
s_hear (uint32_t key, bool on, const char *text, size_t size)
{
    uint8_t frame[400];
    bytes_t token;
    frame[0] = on;
    memcpy (frame + 1, text, size);
    return subscribers_receive (s_audience, key, bytes_of (frame, size + 1), 0, &token);
}

#define HEAR(key, on, text) s_hear (key, on, text, sizeof text)

static const topic_t *
s_topic (topic_kind_t kind, const char *name)
{
    return topics_find (s_topics, kind, bytes_str (name));
}

//  arg: bits of the connections, each of which is called once.
static bool
s_mark (void *arg, uint32_t key, bytes_t topic, bytes_t body)
{
    (void) topic;
    (void) body;
    uint32_t *marks = arg;
    ck_assert (!(*marks & 1u << key));
    *marks |= 1u << key;
    return true;
}

TEST_CASE ("subscribers", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (counts_are_those_of_a_plain_model)
{
    bool open[KEYS] = { false }, wants[KEYS][NAMES] = { { false } };
    for (int round = 0; round < 100000; round++) {
        uint32_t key = s_next (KEYS), name = s_next (NAMES), what = s_next (20);
        char text[] = "c0";
        text[1] = (char) ('a' + name);
        if (what == 0) {
            subscribers_close (s_audience, key, 0);
            open[key] = false;
            memset (wants[key], 0, sizeof wants[key]);
        } else if (what == 1) {
            subscribers_open (s_audience, key);
            open[key] = true;
        } else {
            bytes_t token;
            uint8_t frame[4] = { what % 2, 'c', (uint8_t) text[1], 0 };
            //  Far apart, so that it is no flood
            subscribers_receive (s_audience, key, bytes_of (frame, 4), (uint64_t) round * 100, &token);
            wants[key][name] = open[key] && what % 2;
        }
        for (uint32_t at = 0; at < NAMES; at++) {
            uint32_t count = 0, marks = 0, found = 0;
            for (uint32_t other = 0; other < KEYS; other++) {
                count += wants[other][at];
                marks |= (uint32_t) wants[other][at] << other;
            }
            text[1] = (char) ('a' + at);
            subscribers_send (s_audience, bytes_of (text, 3), bytes_str (""),
                              &(subscribers_outlet_t) { &found, .send = s_mark });
            ck_assert_uint_eq (found, marks);
            const topic_t *topic = s_topic (TOPIC_CHANNEL, text + 1);
            assert ((topic ? topic->here : 0) == count);
        }
    }
    uint64_t sum = 0;
    for (uint32_t key = 0; key < KEYS; key++)
        subscribers_close (s_audience, key, 0);
    for (uint32_t at = 0; at < NAMES; at++) {
        char name[2] = { (char) ('a' + at), 0 };
        const topic_t *topic = s_topic (TOPIC_CHANNEL, name);
        sum += topic ? topic->here : 0;
    }
    ck_assert_uint_eq (sum, 0);
    ck_assert_uint_eq (subscribers_stats (s_audience)->subscriptions, 0);
    ck_assert_uint_eq (subscribers_stats (s_audience)->connections, 0);
    ck_assert_uint_gt (s_changes, 1000);
}

TEST (who_subscribes_twice_counts_once)
{
    subscribers_open (s_audience, 5);
    HEAR (5, true, "cnews");
    HEAR (5, true, "cnews");
    HEAR (5, true, "pnews");
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->here, 1);
    ck_assert_uint_eq (s_topic (TOPIC_PATTERN, "news")->here, 1);
    HEAR (6, true, "cnews"); // Nobody
    HEAR (5, false, "cother");
    subscribers_close (s_audience, 5, 0);
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->here, 0);
}

//  Also for a while after the last subscriber, who may come back and sees then what was missed.
TEST (it_is_known_whether_events_of_keys_are_wanted)
{
    static const struct {
        topic_kind_t kind;
        const char *name;
        bool wants;
    } rows[] = { { TOPIC_CHANNEL, "zgrid.events.m", true }, { TOPIC_CHANNEL, "zgrid.events", false },
                 { TOPIC_CHANNEL, "news", false },          { TOPIC_PATTERN, "*", true },
                 { TOPIC_PATTERN, "zgrid.[a-f]*", true },   { TOPIC_PATTERN, "zgrid.events.x*", true },
                 { TOPIC_PATTERN, "news.*", false },        { TOPIC_PATTERN, "__key*", false } };
    for (size_t at = 0; at < sizeof rows / sizeof rows[0]; at++) {
        uint64_t first = topics_add (s_topics, TOPIC_CHANNEL, bytes_str ("other"))->number;
        const topic_t *topic = topics_add (s_topics, rows[at].kind, bytes_str (rows[at].name));
        ck_assert_msg (topics_stats (s_topics)->key_events == rows[at].wants, "%s", rows[at].name);
        ck_assert_uint_eq (topic->number > first, rows[at].wants); // Some may have been left out before
        topics_destroy (&s_topics);
        s_topics = topics_new (s_seed, 1000);
        topics_add (s_topics, rows[at].kind, bytes_str (rows[at].name));
        topics_sweep (s_topics, TOPICS_KEEP_MS);
        ck_assert_uint_eq (topics_stats (s_topics)->key_events, 0);
    }
    subscribers_destroy (&s_audience);
    topics_destroy (&s_topics);
    s_make (false, false);
}

TEST (a_connection_has_a_limit_of_subscriptions)
{
    char text[16] = "c";
    subscribers_open (s_audience, 1);
    subscribers_open (s_audience, 2);
    for (int at = 0; at < LIMIT; at++) {
        int size = snprintf (text, sizeof text, "c%d", at);
        ck_assert_int_eq (s_hear (1, true, text, (size_t) size + 1), SUB_EVENT_OK);
    }
    ck_assert_int_eq (HEAR (1, true, "c7"), SUB_EVENT_OK); // It has that one
    ck_assert_int_eq (HEAR (2, true, "c7"), SUB_EVENT_OK);
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "7")->here, 2);
    ck_assert_int_eq (HEAR (1, true, "cone more"), SUB_EVENT_EXCESS);
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "7")->here, 1);
    ck_assert (!subscribers_is_open (s_audience, 1));
    ck_assert_int_eq (HEAR (1, true, "c7"), SUB_EVENT_OK); // Not heard any more
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "7")->here, 1);
    ck_assert_uint_eq (subscribers_stats (s_audience)->subscriptions, 1);
}

TEST (a_gateway_of_this_node_says_how_many_it_speaks_for)
{
    subscribers_config_t config = { .keyless = true, .counts = true, .subscriptions_max = 100 };
    subscribers_port_t port = { NULL, s_changed };
    subscribers_t *gateway = subscribers_new (&config, s_topics, &port);
    //  Gateway 0 has three more, gateway 1 has two more, and gateway 0 has three fewer
    static const char count[] = "\1ncnews\0002097155", other[] = "\1ncnews\0006291458",
                      back[] = "\1ncnews\0002097149";
    bytes_t token;
    subscribers_open (s_audience, 1);
    HEAR (1, true, "cnews");
    ck_assert_int_eq (s_hear (1, true, count + 1, sizeof count - 2), SUB_EVENT_JUNK); // Only a gateway does
    subscribers_receive (gateway, 0, bytes_of ("\1cnews", 7), 0, &token);
    mem_fail_at (1); // What cannot be heard takes nothing else away
    ck_assert_int_eq (subscribers_receive (gateway, 0, bytes_of ("\1cother", 8), 0, &token),
                      SUB_EVENT_EXCESS);
    mem_fail_at (0);
    ck_assert_int_eq (subscribers_receive (gateway, 0, bytes_of ("\1cmore", 7), 0, &token), SUB_EVENT_OK);
    const topic_t *topic = s_topic (TOPIC_CHANNEL, "news");
    ck_assert_uint_eq (topic->here, 2);
    ck_assert_int_eq (subscribers_receive (gateway, 0, bytes_of (count, sizeof count - 1), 0, &token),
                      SUB_EVENT_OK);
    ck_assert_uint_eq (topic->here, 4);
    subscribers_receive (gateway, 0, bytes_of (other, sizeof other - 1), 0, &token);
    ck_assert_uint_eq (topic->here, 6);
    subscribers_receive (gateway, 0, bytes_of (back, sizeof back - 1), 0, &token);
    ck_assert_uint_eq (topic->here, 3);
    subscribers_receive (gateway, 0, bytes_of ("\0cnews", 7), 0, &token);
    ck_assert_uint_eq (topic->here, 1);
    ck_assert_uint_eq (topic->there, 0);
    subscribers_destroy (&gateway);
}

TEST (names_have_a_limit_together)
{
    char text[TOPIC_SHORT_NAME_MAX + 2];
    memset (text, 'x', sizeof text);
    subscriber_event_t heard = SUB_EVENT_OK;
    for (uint32_t key = 0; key < 30; key++) {
        subscribers_open (s_audience, key);
        text[0] = 'c';
        text[1] = (char) ('a' + key);
        text[sizeof text - 1] = 0;
        heard = s_hear (key, true, text, sizeof text);
        if (heard != SUB_EVENT_OK)
            break;
    }
    ck_assert_int_eq (heard, SUB_EVENT_EXCESS);
    ck_assert_uint_le (topics_stats (s_topics)->names, 5000);
    ck_assert_uint_ge (topics_stats (s_topics)->names, 5000 - TOPIC_SHORT_NAME_MAX);
}

TEST (patterns_that_explode_have_a_limit_together)
{
    char text[TOPIC_SHORT_NAME_MAX + 2];
    memset (text, 'a', sizeof text);
    subscribers_destroy (&s_audience);
    subscribers_config_t config = { .subscriptions_max = 100000, .names_max = 1 << 30 };
    subscribers_port_t port = { NULL, s_changed };
    s_audience = subscribers_new (&config, s_topics, &port);
    subscribers_open (s_audience, 0);
    text[0] = 'p';
    text[1] = '*';
    text[sizeof text - 1] = 0;
    subscriber_event_t heard = SUB_EVENT_OK;
    int count = 0;
    for (; heard == SUB_EVENT_OK && count < 100000; count++) {
        snprintf (text + 2, 8, "%06d", count);
        text[8] = 'a';
        heard = s_hear (0, true, text, sizeof text);
    }
    ck_assert_int_eq (heard, SUB_EVENT_EXCESS);
    ck_assert_int_lt (count, 200);
    ck_assert_uint_eq (topics_stats (s_topics)->costs, 0); // It has lost all of them
}

TEST (floods_of_requests_and_nonsense_end_a_connection)
{
    subscribers_open (s_audience, 1);
    subscriber_event_t heard = SUB_EVENT_OK;
    int count = 0;
    for (; heard == SUB_EVENT_OK && count < 10000; count++)
        heard = s_hear (1, count % 2 == 0, "cx", 3);
    ck_assert_int_eq (heard, SUB_EVENT_EXCESS);
    ck_assert_int_lt (count, 10000);
    subscribers_open (s_audience, 2);
    ck_assert_int_eq (s_hear (2, true, "", 0), SUB_EVENT_JUNK);
    ck_assert_int_eq (s_hear (2, true, "c", 1), SUB_EVENT_JUNK);
    ck_assert_int_eq (s_hear (2, true, "cno end", 7), SUB_EVENT_JUNK);
    ck_assert_int_eq (HEAR (2, true, "m0123456789abcdef"), SUB_EVENT_JUNK); // Only members say that
    bytes_t token;
    ck_assert_int_eq (subscribers_receive (s_audience, 2, bytes_of ("\5hello", 6), 0, &token),
                      SUB_EVENT_JUNK);
    for (count = 0; heard != SUB_EVENT_JUNK && count < 1000; count++)
        heard = s_hear (2, true, "", 0);
    for (count = 0; heard == SUB_EVENT_JUNK && count < 1000; count++)
        heard = s_hear (2, true, "", 0);
    ck_assert_int_eq (heard, SUB_EVENT_EXCESS);
}

TEST (a_token_comes_back_behind_what_was_asked_before)
{
    bytes_t token = bytes_of (NULL, 0);
    subscribers_open (s_audience, 1);
    ck_assert_int_eq (subscribers_receive (s_audience, 1, bytes_of ("\1stoken", 8), 0, &token),
                      SUB_EVENT_SYNC);
    ck_assert (bytes_equal (token, bytes_of ("stoken", 7)));
    ck_assert_int_eq (subscribers_receive (s_audience, 1, bytes_of ("\0stoken", 8), 0, &token), SUB_EVENT_OK);
    ck_assert_uint_eq (subscribers_stats (s_audience)->subscriptions, 0);
}

TEST (without_memory_a_connection_ends)
{
    subscribers_open (s_audience, 1);
    HEAR (1, true, "cnews");
    for (uint64_t countdown = 1; countdown < 6; countdown++) {
        mem_fail_at (countdown);
        subscribers_open (s_audience, 100 + (uint32_t) countdown * 64);
        s_hear (100 + (uint32_t) countdown * 64, true, "cother", 7);
        mem_fail_at (0);
    }
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->here, 1);
    mem_fail_at (1);
    subscribers_config_t config = { .keyless = true };
    subscribers_port_t port = { NULL, s_changed };
    ck_assert_ptr_null (subscribers_new (&config, s_topics, &port));
    mem_fail_at (0);
}

TEST_CASE ("members", .setup = s_set_up_members, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (members_say_how_many_subscribers_they_have)
{
    subscribers_open (s_audience, 1);
    subscribers_open (s_audience, 2);
    HEAR (1, true, "cnews");
    const topic_t *topic = s_topic (TOPIC_CHANNEL, "news");
    ck_assert_uint_eq (topic->there, 1);
    ck_assert_uint_eq (topic->members, 1);
    ck_assert_int_eq (s_hear (1, true,
                              "ncnews\0"
                              "5",
                              8),
                      SUB_EVENT_OK);
    ck_assert_uint_eq (topic->there, 5);
    HEAR (2, true, "cnews");
    ck_assert_uint_eq (topic->there, 6);
    s_hear (1, true,
            "ncnews\0"
            "4000000000",
            17);
    s_hear (1, false,
            "ncnews\0"
            "5",
            8); // The one before is taken back behind it
    ck_assert_uint_eq (topic->there, 4000000001);
    s_hear (1, false,
            "ncnews\0"
            "4000000000",
            17);
    ck_assert_uint_eq (topic->there, 2);
    s_hear (1, true,
            "ncnews\0"
            "9",
            8);
    HEAR (1, false, "cnews");
    ck_assert_uint_eq (topic->there, 1); // It does not want it any more, whatever it said
    subscribers_close (s_audience, 1, 0);
    subscribers_close (s_audience, 2, 0);
    ck_assert_uint_eq (topic->there, 0);
    ck_assert_uint_eq (topic->members, 0);
    ck_assert_uint_eq (topic->here, 0);
}

TEST (counts_of_members_that_are_none_are_refused)
{
    subscribers_open (s_audience, 1);
    HEAR (1, true, "cnews");
    static const struct {
        const char *text;
        size_t size;
    } wrong[] = { { "n", 1 },
                  { "ncnews", 6 },
                  { "ncnews\0", 7 },
                  { "ncnews\0"
                    "0",
                    8 },
                  { "ncnews\0"
                    "x",
                    8 },
                  { "ncnews\0"
                    "-1",
                    9 },
                  { "nc\0"
                    "1",
                    4 },
                  { "nxnews\0"
                    "1",
                    8 },
                  { "nsnews\0"
                    "1",
                    8 },
                  { "m123\0", 5 },
                  { "ncnews\0"
                    "4294967295",
                    17 },
                  { "ncnews\0"
                    "99999999999",
                    18 },
                  { "m0123456789abcdeg\0", 18 } };
    for (size_t at = 0; at < sizeof wrong / sizeof wrong[0]; at++)
        ck_assert_int_eq (s_hear (1, true, wrong[at].text, wrong[at].size), SUB_EVENT_JUNK);
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->there, 1);
}

TEST (members_that_have_gone_do_not_count)
{
    view_t *view = view_new (4);
    member_t member = { .id = 0x22, .name = "two", .host = "127.0.0.1", .weight = 100, .actors = 1 };
    view_add_member (view, &member);
    view_t *earlier = view_copy (view);
    member = (member_t) { .id = 0x33, .name = "three", .host = "127.0.0.1", .weight = 100, .actors = 1 };
    view_add_member (earlier, &member);
    subscribers_keep (s_audience, earlier, 0);
    view_destroy (&earlier);
    subscribers_open (s_audience, 1);
    subscribers_open (s_audience, 2);
    subscribers_open (s_audience, 3);
    ck_assert_int_eq (HEAR (1, true, "m0000000000000022"), SUB_EVENT_OK);
    ck_assert_int_eq (HEAR (2, true, "m0000000000000033"), SUB_EVENT_OK);
    for (uint32_t key = 1; key <= 3; key++)
        HEAR (key, true, "cnews");
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->there, 3);
    subscribers_keep (s_audience, view, 0);
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->there, 2);
    HEAR (2, true, "cnews");
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->there, 2);
    view_destroy (&view);
}

TEST (a_new_member_keeps_its_subscriptions_when_an_older_view_arrives)
{
    view_t *view = view_new (4);
    subscribers_open (s_audience, 1);
    ck_assert_int_eq (HEAR (1, true, "m0000000000000022"), SUB_EVENT_OK);
    HEAR (1, true, "cnews");
    subscribers_keep (s_audience, view, 0);
    ck_assert_uint_eq (s_topic (TOPIC_CHANNEL, "news")->there, 1);
    view_destroy (&view);
}
