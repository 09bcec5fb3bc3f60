//  check_tracking_feed: CLIENT TRACKING gets a map's changes without touching the operator's settings.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/view/database_events.h"
#include "cluster/view/map_settings_text.h"
#include "lib/redis_rig.h"
#include "lib/test.h"
#include "storage/feeds/key_event.h"
#include "protocol/message.h"
#include "protocol/topic.h"
#include "redis/notifications/keyspace_event.h"
#include "redis/tracking/tracking_feed.h"
#include "protocol/security/permission.h"

#define S_INVALIDATED ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\nk\r\n"
#define S_CLASSES(text) "*2\r\n$22\r\nnotify-keyspace-events\r\n$2\r\n" text

static redis_rig_t s_rig;
static map_settings_t s_map;
static uint64_t s_version;

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
    s_rig.obeys = true;
    s_map = (map_settings_t) { .name = "default", .min_sync = 1, .events = MAP_EVENT_EXPIRE };
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
}

static void
s_publish_view (void)
{
    view_t *view = view_new (redis_rig_config ().partitions);
    ck_assert (view && view_set_map (view, &s_map));
    view->version = ++s_version;
    gateway_set_view (s_rig.gateway, &view);
    redis_rig_pass (&s_rig, 1);
}

//  Applies the gateway's request to the map, as the coordinator would.
static void
s_apply_request (void)
{
    buf_t tree = BUF_INIT;
    bytes_t words[4];
    uint32_t count;
    char why[MAP_SENTENCE_MAX];
    mp_reader_t reader = mp_of (tracking_feed_request (bytes_str ("default"), &tree).value.bytes);
    ck_assert (mp_array (&reader, &count) && count == 4);
    for (uint32_t at = 0; at < count; at++)
        ck_assert (mp_bytes (&reader, &words[at]));
    ck_assert_uint_eq (map_settings_change (&s_map, 1, words + 2, 2, why), 0);
    buf_clear (&tree);
}

//  The second client reads the key, which then changes. Returns true if the client gets an invalidation.
static bool
s_is_invalidated_through (const char *prefix)
{
    char name[KEY_EVENT_CHANNEL_MAX];
    uint8_t topic[TOPIC_SIZE_MAX];
    buf_t json = BUF_INIT, body = BUF_INIT;
    size_t size;
    change_feed_change_t change = { .number = 1, .map = bytes_str ("default"), .key = bytes_str ("k") };
    redis_rig_pass (&s_rig, 5000);
    redis_rig_send (&s_rig, 1, bytes_str ("GET k\r\n"));
    buf_reset (&s_rig.said[1]);
    key_event_encode (&change, &(key_event_source_t) { .node = "n1" }, &json);
    ck_assert (key_event_channel_with (prefix, change.map, name, &size));
    message_t message = { 1, bytes_of (name, size), 1, buf_bytes (&json) };
    message_add (&body, &message);
    size = topic_write (TOPIC_CHANNEL, message.channel, topic);
    gateway_message (s_rig.gateway, bytes_of (topic, size), buf_bytes (&body));
    redis_rig_pass (&s_rig, 1);
    buf_clear (&json);
    buf_clear (&body);
    return bytes_is (buf_bytes (&s_rig.said[1]), S_INVALIDATED);
}

TEST_CASE ("feed", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (the_switch_changes_no_setting)
{
    const map_settings_t before = s_map;
    s_publish_view ();
    s_apply_request ();
    ck_assert (s_map.tracking && map_settings_equal (&before, &s_map));
    ck_assert_uint_eq (map_settings_find (bytes_str (MAP_TRACKING_NAME)), MAP_SETTINGS);
    map_settings_reset (&s_map);
    ck_assert (!s_map.tracking);
}

TEST (the_notification_classes_outlast_a_tracking_client)
{
    s_map.classes = DATABASE_CLASSES_SET | KEYSPACE_KEYSPACE | KEYSPACE_EXPIRED;
    s_publish_view ();
    s_apply_request ();
    s_publish_view ();
    redis_rig_words (&s_rig, "CONFIG GET notify-keyspace-events", S_CLASSES ("xK"));
}

TEST (tracking_listens_only_to_its_own_channel)
{
    s_publish_view ();
    s_apply_request ();
    s_publish_view ();
    redis_rig_send (&s_rig, 1, bytes_str ("HELLO 3\r\nCLIENT TRACKING ON\r\n"));
    ck_assert (!s_is_invalidated_through (KEY_EVENT_CHANNEL));
    ck_assert (s_is_invalidated_through (KEY_EVENT_TRACKING_CHANNEL));
}

TEST (subscribing_to_the_channel_needs_permission_to_read_the_map)
{
    denial_t denial;
    users_t *users = users_read ("users", bytes_str ("app nopass subscribe:* read:mine"), NULL);
    const user_t *app = users_find (users, bytes_str ("app"));
    ck_assert (permission_subscribe (app, bytes_str (KEY_EVENT_TRACKING_CHANNEL "mine"), false, &denial));
    ck_assert (!permission_subscribe (app, bytes_str (KEY_EVENT_TRACKING_CHANNEL "other"), false, &denial));
    users_destroy (&users);
}
