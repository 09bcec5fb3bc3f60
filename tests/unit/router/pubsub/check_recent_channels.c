//  check_recent_channels: when a channel or pattern last had a message.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/test.h"
#include "router/pubsub/recent_channels.h"

static recent_channels_t s_recent;

static uint64_t
s_last (topic_kind_t kind, const char *name)
{
    return recent_channels_last (&s_recent, kind, bytes_str (name), TALLY_ALL);
}

TEST_CASE ("channels");

TEST (a_pattern_finds_the_newest_channel_that_it_receives)
{
    recent_channels_add (&s_recent, bytes_str ("news"), 10);
    recent_channels_add (&s_recent, bytes_str ("notes"), 20);
    recent_channels_add (&s_recent, bytes_str ("zgrid.events.default"), 30);
    ck_assert_uint_eq (s_last (TOPIC_CHANNEL, "news"), 10);
    ck_assert_uint_eq (s_last (TOPIC_PATTERN, "*"), 20);
    ck_assert_uint_eq (s_last (TOPIC_PATTERN, "x*"), 0);
}

TEST (a_pattern_finds_a_channel_whose_name_is_too_long_to_keep)
{
    char name[200];
    snprintf (name, sizeof name, "%0150dx", 1);
    recent_channels_add (&s_recent, bytes_str (name), 35);
    ck_assert_uint_eq (s_last (TOPIC_PATTERN, "*x"), 35);
}

TEST (a_full_table_hides_no_messages)
{
    char name[20];
    recent_channels_add (&s_recent, bytes_str ("early"), 40);
    for (int at = 0; at < 20 * RECENT_CHANNELS_SLOTS; at++) {
        snprintf (name, sizeof name, "%d", at);
        recent_channels_add (&s_recent, bytes_str (name), 50);
    }
    ck_assert_uint_eq (s_last (TOPIC_CHANNEL, name), 50);
    ck_assert_uint_ge (s_last (TOPIC_CHANNEL, "early"), 40);
    ck_assert_uint_ge (s_last (TOPIC_PATTERN, "e*"), 40);
}
