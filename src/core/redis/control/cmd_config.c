//  cmd_config: CONFIG GET reports settings under their Redis names. Those of zgrid are set through zgridd and
//  zgrid. CONFIG SET changes notify-keyspace-events, and remembers what only tunes a Redis.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/text/args.h"
#include "base/text/glob.h"
#include "base/mem.h"
#include "base/text/text.h"
#include "cluster/view/database_events.h"
#include "cluster/view/map_settings_text.h"
#include "redis/commands/commands.h"
#include "cmd_config.h"
#include "redis/connection/gateway_access.h"
#include "redis/gateway/gateway.h"
#include "redis/notifications/keyspace_event.h"
#include "protocol/feature.h"
#include "protocol/status.h"

#define S_WORDS_MAX 256 // Arguments of CONFIG GET: each is matched against all names

static const struct {
    const char *name, *value;
    bool tunes;
} s_settings[] = {
#define CONFIG(name, value) { name, value, false },
#define TUNING(name, value) { name, value, true },
#include "config.def"
#undef CONFIG
#undef TUNING
};
#define S_COUNT (sizeof s_settings / sizeof s_settings[0])
#define S_NAME_MAX 64

//  Converts a name or pattern to lower case. False: longer than any name.
static bool
s_lower (bytes_t word, char *text)
{
    if (word.size >= S_NAME_MAX)
        return false;
    for (size_t at = 0; at < word.size; at++)
        text[at] = (char) text_lower (word.data[at]);
    text[word.size] = 0;
    return true;
}

static unsigned long long
s_seconds (uint64_t milliseconds)
{
    return (unsigned long long) milliseconds / 1000;
}

static const char *
s_node_setting (const gateway_t *gateway, const char *name)
{
    const gateway_port_t *port = gateway_port (gateway);
    return port->setting ? port->setting (port->arg, name) : "";
}

//  zgrid's memory.limit, where 0 means no limit, as in Redis.
static const char *
s_memory_limit (const gateway_t *gateway)
{
    const char *text = s_node_setting (gateway, "memory.limit");
    return *text ? text : "0";
}

//  Redis's closest equivalent to the eviction policy of database 0.
static const char *
s_policy (const gateway_t *gateway)
{
    const view_t *view = gateway_view (gateway);
    uint64_t policy = view ? view_map (view, bytes_str (gateway_config (gateway)->map))->policy
                           : MAP_POLICY_NODE;
    if (policy == MAP_POLICY_NODE)
        policy = view_policy (view);
    if (policy == MAP_POLICY_NODE)
        map_setting_read (MAP_SETTING_policy, bytes_str (s_node_setting (gateway, "memory.policy")), &policy);
    return policy == MAP_POLICY_LRU            ? "allkeys-lru"
           : policy == MAP_POLICY_S3FIFO       ? "allkeys-lfu"
           : policy == MAP_POLICY_VOLATILE_LRU ? "volatile-lru"
                                               : "noeviction";
}

static const char *
s_sync (const gateway_t *gateway)
{
    if (!*s_node_setting (gateway, "storage.path"))
        return "everysec";
    const char *sync = s_node_setting (gateway, "storage.sync");
    return strcmp (sync, "second") == 0 ? "everysec" : sync;
}

//  notify-keyspace-events, or else the classes that correspond to the events of database 0.
static uint32_t
s_classes (const gateway_t *gateway)
{
    const map_settings_t *map = gateway_map_settings (gateway, 0);
    if (!map)
        return 0;
    return map->classes ? map->classes & (DATABASE_CLASSES_SET - 1U) : keyspace_classes_of (map->events);
}

//  The value of a setting; text has CONFIG_ROOM.
static const char *
s_value (const gateway_t *gateway, size_t place, char *text)
{
    const gateway_config_t *config = gateway_config (gateway);
    const char *name = s_settings[place].name;
    const char *tuned = gateway_tuned_value (gateway, place);
    if (tuned)
        return tuned;
    if (strcmp (name, "notify-keyspace-events") == 0)
        return keyspace_classes_write (s_classes (gateway), text);
    if (strcmp (name, "slowlog-log-slower-than") == 0) {
        const char *slow = s_node_setting (gateway, "stats.slow");
        return *slow && strcmp (slow, "0") != 0 ? slow : "-1";
    }
    if (s_settings[place].value)
        return s_settings[place].value;
    uint64_t number = 0;
    if (strcmp (name, "bind") == 0)
        return config->endpoint_host;
    if (strcmp (name, "maxmemory-policy") == 0)
        return s_policy (gateway);
    if (strcmp (name, "appendonly") == 0)
        return *s_node_setting (gateway, "storage.path") ? "yes" : "no";
    if (strcmp (name, "appendfsync") == 0)
        return s_sync (gateway);
    if (strcmp (name, "cluster-enabled") == 0)
        return config->redirect == REDIRECT_NEVER ? "no" : "yes";
    if (strcmp (name, "client-output-buffer-limit") == 0) {
        snprintf (text, CONFIG_ROOM, "normal %llu %llu %llu slave 0 0 0 pubsub %llu %llu %llu",
                  (unsigned long long) config->output_hard, (unsigned long long) config->output_soft,
                  s_seconds (config->output_soft_ms), (unsigned long long) config->pubsub_hard,
                  (unsigned long long) config->pubsub_soft, s_seconds (config->pubsub_soft_ms));
        return text;
    }
    if (strcmp (name, "client-query-buffer-limit") == 0)
        number = config->limits.request_max;
    else if (strcmp (name, "proto-max-bulk-len") == 0)
        number = config->value_max;
    else if (strcmp (name, "databases") == 0)
        number = config->databases;
    else if (strcmp (name, "maxclients") == 0)
        number = config->connections_max;
    else if (strcmp (name, "port") == 0)
        number = config->port;
    else
        return s_memory_limit (gateway);
    snprintf (text, CONFIG_ROOM, "%llu", (unsigned long long) number);
    return text;
}

//  Marks the settings that a name or pattern selects.
static void
s_mark (bytes_t word, uint8_t *marks)
{
    char text[S_NAME_MAX];
    uint64_t steps = 0;
    if (!s_lower (word, text))
        return;
    for (size_t at = 0; at < S_COUNT; at++)
        if (glob_match (bytes_str (text), bytes_str (s_settings[at].name), &steps))
            marks[at] = 1;
}

void
cmd_config_get (redis_request_t *request)
{
    const gateway_t *gateway = request_gateway (request);
    uint8_t marks[S_COUNT] = { 0 };
    char text[CONFIG_ROOM];
    uint32_t found = 0;
    if (request_count (request) > 2 + S_WORDS_MAX) {
        request_fail (request, "ERR too many patterns");
        return;
    }
    for (uint32_t at = 2; at < request_count (request); at++)
        s_mark (request_arg (request, at), marks);
    for (size_t at = 0; at < S_COUNT; at++)
        found += marks[at];
    resp_write_map (request_writer (request), found);
    for (size_t at = 0; at < S_COUNT; at++)
        if (marks[at]) {
            resp_write_text (request_writer (request), s_settings[at].name);
            resp_write_text (request_writer (request), s_value (gateway, at, text));
        }
    request_done (request);
}

const char *
gateway_setting (const gateway_t *self, const char *name, char *room)
{
    for (size_t at = 0; at < S_COUNT; at++)
        if (strcmp (s_settings[at].name, name) == 0)
            return s_value (self, at, room);
    return "";
}

//  ------------------------------------------------------------------------------------------------
//  CONFIG SET

static void
s_fail_set (redis_request_t *request, size_t place, const char *why)
{
    char behind[WIRE_ERROR_MAX + 8];
    snprintf (behind, sizeof behind, "') - %s", why);
    request_fail_word (request, "ERR CONFIG SET failed (possibly related to argument '",
                       bytes_str (s_settings[place].name), behind);
}

//  What is wrong with a value of a setting that tunes, by the kind of its default; NULL: nothing.
static const char *
s_tuning_fault (size_t place, bytes_t value)
{
    const char *usual = s_settings[place].value;
    int64_t number;
    if (usual && strcmp (usual, "notice") == 0) {
        bool level = word_is (value, "DEBUG") || word_is (value, "VERBOSE") || word_is (value, "NOTICE")
                     || word_is (value, "WARNING");
        return level ? NULL : "argument(s) must be one of the following: debug, verbose, notice, warning";
    }
    if (usual && (strcmp (usual, "yes") == 0 || strcmp (usual, "no") == 0))
        return word_is (value, "YES") || word_is (value, "NO") ? NULL : "argument must be 'yes' or 'no'";
    return word_int (value, &number) ? NULL : "argument couldn't be parsed into an integer";
}

//  The place of the setting that a word names. S_COUNT: there is none.
static size_t
s_find (bytes_t word)
{
    char name[S_NAME_MAX];
    size_t at = 0;
    bool is_name = s_lower (word, name);
    while (at < S_COUNT && (!is_name || strcmp (name, s_settings[at].name) != 0))
        at++;
    return at;
}

//  Checks one pair. Setting the present value succeeds: some programs do so to be sure. False: an error was
//  sent.
static bool
s_check_pair (redis_request_t *request, uint32_t word)
{
    char text[CONFIG_ROOM];
    uint32_t classes;
    size_t place = s_find (request_arg (request, word));
    bytes_t value = request_arg (request, word + 1);
    const char *why = NULL;
    if (place == S_COUNT)
        return request_fail_word (request, "ERR Unknown option or number of arguments for CONFIG SET - '",
                                  request_arg (request, word), "'");
    for (uint32_t before = 2; before < word; before += 2)
        if (s_find (request_arg (request, before)) == place)
            why = "duplicate parameter";
    if (why)
        ;
    else if (strcmp (s_settings[place].name, "notify-keyspace-events") == 0)
        why = keyspace_classes_read (value, &classes)
                  ? NULL
                  : "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
    else if (s_settings[place].tunes)
        why = s_tuning_fault (place, value);
    else if (!bytes_equal (value, bytes_str (s_value (request_gateway (request), place, text))))
        why = "can't set immutable config";
    if (why)
        s_fail_set (request, place, why);
    return !why;
}

typedef struct {
    size_t place;
    bytes_t value;
    bool failed;
} s_tuning_t;

static void
s_tune (void *arg, gateway_t *gateway)
{
    s_tuning_t *tuning = arg;
    if (!gateway_tune (gateway, tuning->place, S_COUNT, tuning->value)) {
        tuning->failed = true;
        return;
    }
    int64_t slow; // A negative threshold turns the slow log off
    if (strcmp (s_settings[tuning->place].name, "slowlog-log-slower-than") == 0
        && word_int (tuning->value, &slow))
        gateway_command_stats (gateway)->threshold = (uint64_t) slow < UINT64_MAX / 1000
                                                         ? (uint64_t) slow * 1000
                                                         : UINT64_MAX;
}

static void
s_fail_reply (redis_request_t *request, const reply_t *reply, size_t place)
{
    char why[WIRE_ERROR_MAX];
    wire_reply_text (reply, why);
    s_fail_set (request, place, *why ? why : status_text ((int) reply->status));
}

static void
s_reached_members (redis_request_t *request, const reply_t *reply, uint64_t place)
{
    if (reply->status == ZGRID_OK)
        request_ok (request);
    else
        s_fail_reply (request, reply, place);
}

//  The client's next write may go to any member. This is also needed if the command has changed nothing,
//  because another client may have sent the same one a moment earlier.
static void
s_await_members (redis_request_t *request, size_t place)
{
    if (gateway_is_standalone (request_gateway (request))) {
        request_ok (request);
        return;
    }
    buf_t *words = request_scratch (request);
    buf_reset (words);
    wire_add_array (words, 1);
    wire_add_text (words, "barrier");
    grid_request_t record = { .op = OP_ADMIN, .value = { .kind = VALUE_TREE, .bytes = buf_bytes (words) } };
    if (words->failed)
        request_fail (request, "ERR out of memory");
    else
        request_send (request, &record, s_reached_members, place);
}

//  The cluster's answer to one request for events.
static void
s_notified (redis_request_t *request, const reply_t *reply, uint64_t place)
{
    if (reply->status != ZGRID_OK)
        s_fail_reply (request, reply, place);
    else if (request_pending (request) == 0)
        s_await_members (request, place);
}

//  Changes all databases in one request, because the coordinator queues only a few. Returns false if an error
//  was sent.
static bool
s_notify_all (redis_request_t *request, size_t place, const database_events_t *change)
{
    map_settings_t map;
    uint32_t database = 0;
    const gateway_port_t *port = gateway_port (request_gateway (request));
    //  Applications send this command at startup, so it succeeds even if not all databases fit in the view.
    if (port->events_left_out && !database_events_fit (change, request_view (request)))
        port->events_left_out (port->arg);
    while (database < change->count
           && !database_events_change (change, request_view (request), database, &map))
        database++;
    if (database == change->count)
        return true;
    grid_request_t record = { .op = OP_ADMIN,
                              .value = database_events_write (change, request_scratch (request)) };
    return request_send (request, &record, s_notified, place);
}

//  Makes the databases publish the events, and answers the command. Those that were used here publish no
//  others afterward.
static void
s_notify (redis_request_t *request, size_t place, uint32_t classes)
{
    gateway_t *gateway = request_gateway (request);
    gateway_group_t *group = gateway_group (gateway);
    const view_t *view = request_view (request);
    const map_settings_t *first = gateway_map_settings (gateway, 0);
    bool has_classes = view && view->level >= FEATURE_KEYSPACE_CLASSES;
    const database_events_t change = { .name = bytes_str (gateway_config (gateway)->map),
                                       .count = gateway_config (gateway)->databases,
                                       .before = first ? first->events : 0,
                                       .after = keyspace_classes_events (classes),
                                       .classes = has_classes ? (uint16_t) (classes | DATABASE_CLASSES_SET)
                                                              : 0 };
    uint16_t stored = view ? database_events_classes (&change, view, change.after) : 0;
    buf_t name = BUF_INIT;
    bool good = !view || s_notify_all (request, place, &change);
    for (uint32_t at = 0; good && at < 64 && at < change.count; at++) {
        if (!(group->used >> at & 1) || !gateway_map (gateway, at, &name))
            continue;
        map_settings_t map;
        bool is_changed = view && database_events_change (&change, view, at, &map);
        if (view && (is_changed ? &map : view_map (view, buf_bytes (&name)))->events == change.after)
            continue;
        grid_request_t record = { .op = OP_ADMIN,
                                  .value = keyspace_event_order (buf_bytes (&name), change.after, stored,
                                                                 request_scratch (request)) };
        good = request_send (request, &record, s_notified, place);
    }
    buf_clear (&name);
    if (good && request_pending (request) == 0)
        s_await_members (request, place);
}

void
cmd_config_set (redis_request_t *request)
{
    uint32_t count = request_count (request), classes = 0;
    size_t events_place = S_COUNT;
    if (count % 2 || count > 2 + 2 * S_COUNT) {
        request_fail_syntax (request);
        return;
    }
    for (uint32_t word = 2; word < count; word += 2)
        if (!s_check_pair (request, word))
            return;
    for (uint32_t word = 2; word < count; word += 2) {
        size_t place = s_find (request_arg (request, word));
        bytes_t value = request_arg (request, word + 1);
        s_tuning_t tuning = { place, value, false };
        if (s_settings[place].tunes)
            gateway_visit (request_gateway (request), s_tune, &tuning);
        if (tuning.failed) {
            request_fail (request, "ERR out of memory");
            return;
        }
        if (strcmp (s_settings[place].name, "notify-keyspace-events") == 0
            && keyspace_classes_read (value, &classes))
            events_place = place;
    }
    if (events_place < S_COUNT)
        s_notify (request, events_place, classes);
    else
        request_ok (request);
}

static void
s_reset_stats (void *arg, gateway_t *gateway)
{
    (void) arg;
    gateway_reset_stats (gateway);
}

void
cmd_config_resetstat (redis_request_t *request)
{
    gateway_visit (request_gateway (request), s_reset_stats, NULL);
    request_ok (request);
}

void
cmd_config_rewrite (redis_request_t *request)
{
    request_fail (request, "ERR The server is running without a config file");
}

void
cmd_config_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "GET <pattern> [<pattern> ...]",
        "    Return the settings that match.",
        "SET <name> <value> [<name> <value> ...]",
        "    Change notify-keyspace-events or the slowlog settings. Other tuning parameters have no effect.",
        "RESETSTAT",
        "    Reset the INFO counters.",
        "REWRITE",
        "    Not supported."
    };
    request_help (request, "CONFIG", lines, sizeof lines / sizeof lines[0]);
}
