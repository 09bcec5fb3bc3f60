//  tracking: see tracking.h.
//
//  The table of keys is that of storage actors (router/clients/invalidation.h); a connection is a client
//  whose route is its number. A reply may have been on its way when the event of a later change arrived. So
//  each event is counted, and a table of hashes tells which keys have changed since a command began: their
//  readers are told at once.
//
//  Events can be lost on their way, and nothing may follow that would show the gap. So this gateway also
//  subscribes to the members' heartbeats, and flushes all caches when one reports a loss or fails to arrive.
//  SPDX-License-Identifier: MPL-2.0
#include "tracking.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "router/clients/invalidation.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/gateway_parts.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/upstream.h"
#include "redis/connection/multi.h"
#include "redis/notifications/keyspace_event.h"
#include "prefix_table.h"
#include "protocol/event_heartbeat.h"
#include "storage/feeds/key_event.h"
#include "protocol/message.h"
#include "redis/notifications/subscriptions_impl.h"
#include "tracking_feed.h"
#include "monitoring/statistics/stats.h"

#define S_RECENT 65536 // Places of the table of hashes
#define S_OWN 64       // Own changes that a connection remembers
#define S_SOURCES 1024 // Storage actors whose events are counted; a power of two
#define S_FRESH_MS 3000
#define S_LINGER_MS 10000 // Events go on for so long without a tracker: clients connect again
#define S_SILENCE_MS 1250 // Without a heartbeat; leaves time to flush within 2 s
#define S_REFLUSH_MS 1000 // Interval of further flushes for as long as the silence lasts

typedef struct {
    uint64_t hash, version;
} s_change_t;

//  The last event of a storage actor.
typedef struct {
    uint64_t source, seq;
} s_source_t;

//  A database whose events are watched.
typedef struct {
    uint64_t map_hash;
    uint64_t began_at;
    uint64_t barrier; // Clients are told that tracking is on when this barrier is answered
} s_watch_t;

struct tracker {
    tracking_t *tracking;
    redis_connection_t *connection;
    LIST_ENTRY (tracker) list;
    tracker_options_t options;
    bool excepted, broken;
    uint64_t readable; // Bit mask of the databases that both its user and the receiver's user may read
    s_change_t own[S_OWN];
    uint64_t own_next;
    buf_t queued;              // Keys of commands between MULTI and EXEC: a size, then the key
    prefix_entry_t **prefixes; // Sorted, as Redis lists them
    uint32_t prefixes_count, prefixes_room;
};

struct tracking {
    gateway_t *gateway;
    invalidation_t *keys;
    stats_t counters;
    LIST_HEAD (, tracker) trackers;
    uint64_t trackers_count;
    prefix_table_t prefixes;
    uint64_t left_at;      // When there was a tracker last
    uint64_t watched;      // Databases, as a bit mask
    uint64_t asked;        // Those whose maps are asked to publish their changes again
    redis_request_t asker; // Receives the replies
    uint64_t fresh_until;  // Boot clock
    uint64_t events;       // So far
    s_change_t present;    // The event that is being told
    tracker_t *writer;     // Has made it with NOLOOP, and tracks the key
    bool lost;
    s_watch_t watches[64];
    event_heartbeat_monitor_t heartbeats;
    uint64_t check_at;            // When to look for missing heartbeats
    uint64_t restored, restoring; // As in the last view
    uint64_t recent[S_RECENT];    // By hash: the number of the last event
    s_source_t sources[S_SOURCES];
    buf_t key;
};

static uint64_t
s_hash (const tracking_t *self, bytes_t key)
{
    return hash_key (&gateway_subscriptions (self->gateway)->secret, key);
}

static uint64_t
s_id_hash (uint64_t id)
{
    return id * UINT64_C (0x9e3779b97f4a7c15);
}

//  ------------------------------------------------------------------------------------------------
//  Sizes and keys in a row

static void
s_add_name (buf_t *row, bytes_t name)
{
    uint32_t size = (uint32_t) name.size;
    if (!buf_reserve (row, sizeof size + size))
        return;
    buf_add (row, &size, sizeof size);
    buf_add (row, name.data, size);
}

static bool
s_next_name (const buf_t *row, size_t *at, bytes_t *name)
{
    uint32_t size;
    if (*at >= row->size)
        return false;
    memcpy (&size, row->data + *at, sizeof size);
    *name = bytes_of (row->data + *at + sizeof size, size);
    *at += sizeof size + size;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Telling connections

static invalidation_client_t
s_client (const tracker_t *self)
{
    return (invalidation_client_t) { bytes_of (&self->connection->id, sizeof self->connection->id), NULL, 0 };
}

//  keys: an encoded array, or nothing: all keys.
static void
s_send (redis_connection_t *to, bool redirected, bytes_t keys)
{
    buf_t text = BUF_INIT;
    resp_writer_t writer = { &text, to->protocol };
    if (to->protocol == 3) {
        resp_write_push (writer, 2);
        resp_write_text (writer, "invalidate");
    } else if (redirected
               && subscriber_has (to->subscriber, SUBSCRIPTION_CHANNEL, bytes_str (TRACKING_CHANNEL))) {
        resp_write_array (writer, 3);
        resp_write_text (writer, "message");
        resp_write_text (writer, TRACKING_CHANNEL);
    } else
        return; // RESP2 has no pushes
    if (keys.size)
        buf_add (&text, keys.data, keys.size);
    else
        resp_write_nil (writer);
    if (text.failed) // Its cache would be stale without the client knowing it
        redis_connection_close (to, CONNECTION_DEAD);
    else
        redis_connection_push (to, buf_bytes (&text));
    buf_clear (&text);
}

static void
s_invalidate (tracker_t *self, bytes_t keys)
{
    const gateway_t *gateway = self->tracking->gateway;
    const gateway_port_t *port = gateway_port (gateway);
    const redirect_t *redirect = self->options.redirect;
    char text[80];
    if (!redirect)
        s_send (self->connection, false, keys);
    else if (redirect->closed) {
        snprintf (text, sizeof text, ">2\r\n$21\r\ntracking-redir-broken\r\n:%" PRIu64 "\r\n", redirect->id);
        if (!self->broken && self->connection->protocol == 3)
            redis_connection_push (self->connection, bytes_str (text));
        self->broken = true;
    } else if (redirect->gateway == port->index)
        s_send (gateway_connection (gateway, redirect->id), true, keys);
    else if (gateway_inbox_post (&gateway_group (gateway)->inboxes[redirect->gateway], redirect->id,
                                 self->readable, keys))
        port->wake (port->arg, redirect->gateway);
}

void
tracking_receive (gateway_t *gateway)
{
    gateway_inbox_t *inbox = &gateway_group (gateway)->inboxes[gateway_port (gateway)->index];
    redis_connection_t *to;
    for (gateway_notice_t *notice = gateway_inbox_take (inbox), *next; notice; notice = next) {
        next = notice->next;
        //  The receiver may have lost a permission since the notice was posted
        if ((to = gateway_connection (gateway, notice->connection)))
            s_send (to, true,
                    bytes_of (notice->keys, notice->databases & ~to->redirect->readable ? 0 : notice->size));
        mem_free (notice);
    }
    if (inbox->overflowed && atomic_exchange (&inbox->overflowed, false))
        GATEWAY_EACH_CONNECTION (to, gateway)
            if (to->redirect)
                s_send (to, true, bytes_of (NULL, 0));
}

static void
s_invalidate_key (tracker_t *self, bytes_t key)
{
    buf_t keys = BUF_INIT;
    resp_write_array ((resp_writer_t) { &keys, 2 }, 1);
    resp_write_bulk ((resp_writer_t) { &keys, 2 }, key);
    if (!keys.failed)
        s_invalidate (self, buf_bytes (&keys));
    buf_clear (&keys);
}

static bool
s_is_own (const tracker_t *self, const s_change_t *change)
{
    if (self->options.noloop && change->version)
        for (uint32_t at = 0; at < S_OWN; at++)
            if (self->own[at].hash == change->hash && self->own[at].version == change->version)
                return true;
    return false;
}

//  A backpressure_send_fn: reads the records that storage actors push to clients of the grid.
static backpressure_sent_t
s_push (void *arg, bytes_t route, const bytes_t *frames, size_t count)
{
    tracking_t *self = arg;
    mp_reader_t reader;
    uint64_t id;
    memcpy (&id, route.data, sizeof id);
    const redis_connection_t *connection = gateway_connection (self->gateway, id);
    tracker_t *tracker = connection ? connection->tracker : NULL;
    if (!tracker)
        return BACKPRESSURE_GONE;
    if (s_is_own (tracker, &self->present))
        self->writer = tracker;
    if (count != 1 || !wire_open (frames[0], &reader) || self->writer == tracker)
        return BACKPRESSURE_SENT;
    while (!mp_at_end (&reader)) {
        uint32_t parts, names;
        bytes_t name;
        buf_t keys = BUF_INIT;
        mp_token_t token;
        if (!mp_array (&reader, &parts) || !mp_skip (&reader) || !mp_skip (&reader))
            break;
        if (reader.at < reader.end && *reader.at != 0xc0 && mp_array (&reader, &names)
            && mp_bytes (&reader, &name)) {
            resp_write_array ((resp_writer_t) { &keys, 2 }, names - 1);
            for (uint32_t at = 1; at < names && mp_bytes (&reader, &name); at++)
                resp_write_bulk ((resp_writer_t) { &keys, 2 }, name);
        } else
            (void) mp_next (&reader, &token); // nil: all keys
        s_invalidate (tracker, keys.failed ? bytes_of (NULL, 0) : buf_bytes (&keys));
        buf_clear (&keys);
        if (!mp_skip (&reader) || !mp_skip (&reader))
            break;
    }
    return BACKPRESSURE_SENT;
}

//  ------------------------------------------------------------------------------------------------
//  Permissions

static bool
s_may_read (const tracker_t *self, uint32_t database)
{
    return database < 64 ? self->readable >> database & 1 : !gateway_users (self->tracking->gateway);
}

static uint64_t
s_readable (const redis_connection_t *connection)
{
    uint64_t readable = 0;
    for (uint32_t database = 0; database < 64 && database < gateway_config (connection->gateway)->databases;
         database++)
        readable |= (uint64_t) acl_may_read (connection->gateway, connection->user, database) << database;
    return readable;
}

//  A client that loses access to a database will miss its changes, so it must empty its cache. Its tracked
//  keys are dropped as well, which is why invalidations of tracked keys need no further check.
static void
s_check_permissions (tracker_t *self)
{
    const redirect_t *redirect = self->options.redirect;
    uint64_t before = self->readable;
    self->readable = s_readable (self->connection) & (redirect ? redirect->readable : UINT64_MAX);
    if (before & ~self->readable) {
        invalidation_forget (self->tracking->keys, s_client (self).route);
        s_invalidate (self, bytes_of (NULL, 0));
    }
}

static void
s_check_trackers (void *arg, gateway_t *gateway)
{
    tracker_t *tracker;
    (void) arg;
    if (gateway_parts (gateway)->tracking)
        LIST_FOREACH (tracker, &gateway_parts (gateway)->tracking->trackers, list)
            s_check_permissions (tracker);
}

//  Returns true if the connection receives redirected invalidations, and its permissions have changed.
static bool
s_update_redirect (const redis_connection_t *connection)
{
    if (!connection->redirect)
        return false;
    uint64_t readable = s_readable (connection);
    return atomic_exchange (&connection->redirect->readable, readable) != readable;
}

void
tracking_users_changed (gateway_t *gateway)
{
    const redis_connection_t *connection;
    bool changed = false;
    GATEWAY_EACH_CONNECTION (connection, gateway)
        changed = s_update_redirect (connection) || changed;
    if (changed)
        gateway_visit (gateway, s_check_trackers, NULL);
    else
        s_check_trackers (NULL, gateway);
}

void
tracking_user_changed (redis_connection_t *connection)
{
    if (s_update_redirect (connection))
        gateway_visit (connection->gateway, s_check_trackers, NULL);
    else if (connection->tracker)
        s_check_permissions (connection->tracker);
}

//  ------------------------------------------------------------------------------------------------
//  Redirection

typedef struct {
    uint64_t id;
    redirect_t *found;
} s_search_t;

static void
s_search (void *arg, gateway_t *gateway)
{
    s_search_t *search = arg;
    redis_connection_t *to = gateway_connection (gateway, search->id);
    if (to && !to->redirect && (to->redirect = mem_alloc (sizeof (redirect_t))))
        *to->redirect = (redirect_t) { to->id, gateway_port (gateway)->index, s_readable (to), 1, false };
    if (to && (search->found = to->redirect))
        search->found->references++;
}

redirect_t *
redirect_find (gateway_t *gateway, uint64_t id)
{
    s_search_t search = { id, NULL };
    gateway_visit (gateway, s_search, &search);
    return search.found;
}

void
redirect_release (redirect_t **self_p)
{
    if (*self_p && --(*self_p)->references == 0)
        mem_free (*self_p);
    *self_p = NULL;
}

void
redirect_close (redirect_t **self_p)
{
    if (*self_p)
        (*self_p)->closed = true;
    redirect_release (self_p);
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

static tracking_t *
s_tracking (gateway_t *gateway)
{
    const view_t *view = gateway_view (gateway);
    invalidation_config_t config = { TRACKING_KEYS_MAX, TRACKING_BYTES_MAX,
                                     gateway_config (gateway)->connections_max };
    if (gateway_parts (gateway)->tracking)
        return gateway_parts (gateway)->tracking;
    tracking_t *self = gateway_parts (gateway)->tracking = mem_alloc_zero (1, sizeof (tracking_t));
    if (!self)
        return NULL;
    self->gateway = gateway;
    self->prefixes.secret = &gateway_subscriptions (gateway)->secret;
    self->restored = view ? view->restored : 0;
    self->restoring = view ? view->restoring : 0;
    self->asker.system = true;
    self->asker.memory = self;
    self->keys = invalidation_new (&config, &self->counters);
    if (!self->keys)
        tracking_destroy (&gateway_parts (gateway)->tracking);
    return gateway_parts (gateway)->tracking;
}

void
tracking_destroy (tracking_t **self_p)
{
    tracking_t *self = *self_p;
    if (!self)
        return;
    invalidation_destroy (&self->keys);
    prefix_table_clear (&self->prefixes);
    event_heartbeat_monitor_clear (&self->heartbeats);
    buf_clear (&self->key);
    mem_free (self);
    *self_p = NULL;
}

void
tracker_destroy (tracker_t **self_p)
{
    tracker_t *self = *self_p;
    if (!self)
        return;
    LIST_REMOVE (self, list);
    self->tracking->trackers_count--;
    invalidation_forget (self->tracking->keys, s_client (self).route);
    self->tracking->left_at = gateway_now (self->tracking->gateway);
    redirect_release (&self->options.redirect);
    buf_clear (&self->queued);
    for (uint32_t at = 0; at < self->prefixes_count; at++)
        prefix_table_remove (&self->tracking->prefixes, self->prefixes[at]);
    mem_free (self->prefixes);
    mem_free (self);
    *self_p = NULL;
}

bool
tracker_add_prefix (tracker_t *self, bytes_t prefix)
{
    uint32_t at = 0;
    int order = 1;
    while (at < self->prefixes_count
           && (order = bytes_compare (prefix, prefix_entry_bytes (self->prefixes[at]))) > 0)
        at++;
    if (order == 0)
        return true;
    if (!mem_reserve (&self->prefixes, &self->prefixes_room, self->prefixes_count, sizeof (prefix_entry_t *)))
        return false;
    prefix_entry_t *entry = prefix_table_add (&self->tracking->prefixes, prefix, self);
    if (!entry)
        return false;
    memmove (self->prefixes + at + 1, self->prefixes + at,
             (self->prefixes_count++ - at) * sizeof (prefix_entry_t *));
    self->prefixes[at] = entry;
    return true;
}

bool
tracker_prefix (const tracker_t *self, uint32_t number, bytes_t *prefix)
{
    if (number >= self->prefixes_count)
        return false;
    *prefix = prefix_entry_bytes (self->prefixes[number]);
    return true;
}

tracking_stats_t
tracking_stats (const gateway_t *gateway)
{
    const tracking_t *self = gateway_parts (gateway)->tracking;
    if (!self)
        return (tracking_stats_t) { .clients = 0 };
    return (tracking_stats_t) { .clients = self->trackers_count,
                                .keys = invalidation_distinct_keys (self->keys),
                                .items = invalidation_keys (self->keys),
                                .sources = self->heartbeats.sources.count,
                                .prefixes = self->prefixes.prefixes.count };
}

int64_t
tracker_redirect_id (const tracker_t *self)
{
    return !self ? -1 : self->options.redirect ? (int64_t) self->options.redirect->id : 0;
}

const tracker_options_t *
tracker_options (const tracker_t *self)
{
    return &self->options;
}

void
tracker_except (tracker_t *self)
{
    self->excepted = true;
}

void
tracker_refused (redis_connection_t *connection)
{
    if (connection->tracker && !connection->multi.open)
        connection->tracker->excepted = false;
}

bool
tracker_is_excepted (const tracker_t *self)
{
    return self->excepted;
}

bool
tracker_is_broken (const tracker_t *self)
{
    return self->broken;
}

//  Subscribes to the events of a database and to their heartbeats, or unsubscribes.
static void
s_follow (tracking_t *self, uint32_t database, bool on)
{
    gateway_t *gateway = self->gateway;
    buf_t map = BUF_INIT;
    gateway_map (gateway, database, &map);
    self->watches[database] = (s_watch_t) { .map_hash = hash_bytes (buf_bytes (&map)),
                                            .began_at = gateway_now (gateway),
                                            .barrier = gateway_subscriptions (gateway)->sent + 1 };
    tracking_feed_follow (gateway, map.failed ? bytes_str ("") : buf_bytes (&map), on);
    buf_clear (&map);
}

void
tracking_watch (gateway_t *gateway, uint32_t database, bool fresh)
{
    tracking_t *self = gateway_parts (gateway)->tracking;
    bool begins = database < 64 && !(self->watched >> database & 1);
    //  Others may read keys before all members know that this one wants the events
    uint64_t until = gateway_now (gateway) + (fresh ? S_FRESH_MS : SUBSCRIPTIONS_BARRIER_MS);
    if ((fresh || begins) && until > self->fresh_until)
        self->fresh_until = until;
    if (!begins)
        return;
    self->watched |= UINT64_C (1) << database;
    s_follow (self, database, true);
}

//  The next one that tracks has to ask for events again.
static void
s_unwatch (tracking_t *self, uint64_t databases)
{
    for (uint32_t database = 0; database < 64; database++)
        if (self->watched & databases & UINT64_C (1) << database)
            s_follow (self, database, false);
    self->watched &= ~databases;
    memset (self->sources, 0, sizeof self->sources); // Numbers go on meanwhile
    event_heartbeat_monitor_clear (&self->heartbeats);
}

bool
tracking_watches (const gateway_t *gateway, uint32_t database)
{
    return gateway_parts (gateway)->tracking && database < 64
           && gateway_parts (gateway)->tracking->watched >> database & 1;
}

//  ------------------------------------------------------------------------------------------------
//  Commands

//  As in Redis 7.0, a script counts as reading the keys in KEYS. rueidislock waits for their invalidation.
static bool
s_reads (const command_t *command)
{
    return (command->flags & COMMAND_READONLY || command->group == COMMAND_GROUP_SCRIPTING)
           && multi_has_keys (command);
}

//  BCAST needs no list of reads, except while some members may not publish events yet.
static bool
s_tracks (const tracker_t *self, const command_t *command)
{
    bool fresh = gateway_now (self->tracking->gateway) < self->tracking->fresh_until;
    return s_reads (command)
           && (self->options.mode == TRACKER_ALL || (self->options.mode == TRACKER_BCAST && fresh)
               || (self->options.mode == TRACKER_OPTIN && self->excepted)
               || (self->options.mode == TRACKER_OPTOUT && !self->excepted));
}

void
tracker_begin (redis_request_t *request, bool queued)
{
    tracker_t *self = request->connection->tracker;
    const command_t *command = request->command;
    bool executes = command->id == COMMAND_ID_EXEC;
    bool ends = executes || command->id == COMMAND_ID_DISCARD;
    command_keys_t keys;
    if (s_tracks (self, command)) {
        command_keys (command, request->args, request->count, &keys);
        if (!queued && request_keep (request))
            request->tracked = self->tracking->events + 1;
        for (uint32_t at = 0; queued && at < keys.count; at++)
            s_add_name (&self->queued, request->args[command_key_at (&keys, at)]);
    } else if (executes)
        request->tracked = self->tracking->events + 1;
    else if (ends)
        buf_reset (&self->queued);
    else if (self->options.noloop && command->flags & COMMAND_WRITE && command->first)
        request->tracked = s_hash (self->tracking, request->args[command->first]);
    //  CLIENT CACHING concerns the next command other than CLIENT, or all up to EXEC
    if (!(command->flags & COMMAND_KEEPS_CACHING) && (ends || !request->connection->multi.open))
        self->excepted = false;
}

//  False: there is no room for it.
static bool
s_add_reader (const tracker_t *self, bytes_t map, bytes_t key, uint64_t hash)
{
    invalidation_client_t client = s_client (self);
    return invalidation_add (self->tracking->keys, &client, map, key, hash, 0);
}

static void
s_register (tracker_t *self, bytes_t key, uint64_t began)
{
    tracking_t *tracking = self->tracking;
    const redis_connection_t *connection = self->connection;
    if (!s_may_read (self, connection->database)) {
        //  If only the receiver lacks permission, the read has succeeded, and must not stay in the cache
        if (acl_may_read (connection->gateway, connection->user, connection->database))
            s_invalidate (self, bytes_of (NULL, 0));
        return;
    }
    uint64_t hash = s_hash (tracking, key);
    bool late = tracking->recent[hash % S_RECENT] >= began
                || gateway_now (connection->gateway) < tracking->fresh_until
                || !tracking_watches (connection->gateway, connection->database);
    bool listed = self->options.mode != TRACKER_BCAST;
    if (late || (listed && !s_add_reader (self, buf_bytes (&connection->map), key, hash)))
        s_invalidate_key (self, key);
}

static void
s_replied (redis_request_t *request)
{
    tracker_t *self = request->connection->tracker;
    const command_t *command = request->command;
    command_keys_t keys;
    bytes_t key;
    size_t at = 0;
    if (command->id == COMMAND_ID_EXEC) {
        while (s_next_name (&self->queued, &at, &key))
            s_register (self, key, request->tracked);
        buf_reset (&self->queued);
        return;
    }
    if (!s_reads (command) || !request->kept_args)
        return;
    command_keys (command, request->args, request->count, &keys);
    for (uint32_t index = 0; index < keys.count; index++)
        s_register (self, request->args[command_key_at (&keys, index)], request->tracked);
}

static void
s_wrote (const redis_request_t *request, uint64_t version)
{
    tracker_t *self = request->connection->tracker;
    if (self->options.noloop && request->tracked && request->command->flags & COMMAND_WRITE)
        self->own[self->own_next++ % S_OWN] = (s_change_t) { request->tracked, version };
}

void
tracker_note_write (tracker_t *self, bytes_t key, uint64_t version)
{
    if (self->options.noloop)
        self->own[self->own_next++ % S_OWN] = (s_change_t) { s_hash (self->tracking, key), version };
}

bool
tracker_set (redis_connection_t *connection, const tracker_options_t *options)
{
    static const listener_t listener = { s_replied, s_wrote };
    tracking_t *tracking = s_tracking (connection->gateway);
    tracker_t *self = connection->tracker;
    if (!tracking)
        return false;
    if (!self) {
        if (!(self = connection->tracker = mem_alloc_zero (1, sizeof (tracker_t))))
            return false;
        self->tracking = tracking;
        connection->listener = &listener;
        self->connection = connection;
        LIST_INSERT_HEAD (&tracking->trackers, self, list);
        tracking->trackers_count++;
    }
    if (options->redirect)
        options->redirect->references++;
    redirect_release (&self->options.redirect);
    self->options = *options;
    self->broken = false;
    s_check_permissions (self);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Events

//  Each storage actor numbers the events of a map. Returns false if one has been skipped.
static bool
s_is_next (tracking_t *self, uint32_t database, const key_event_t *event)
{
    uint64_t source = s_id_hash (event->actor << 32 | database) ^ hash_bytes (event->node);
    s_source_t *place = &self->sources[source % S_SOURCES];
    bool next = place->source != source || event->seq == place->seq + 1;
    *place = (s_source_t) { source, event->seq };
    return next;
}

typedef struct {
    uint32_t database;
    bytes_t key;
} s_broadcast_t;

static void
s_broadcast (void *arg, void *owner)
{
    const s_broadcast_t *change = arg;
    tracker_t *tracker = owner;
    if (s_may_read (tracker, change->database) && !s_is_own (tracker, &tracker->tracking->present))
        s_invalidate_key (tracker, change->key);
}

static void
s_apply_change (tracking_t *self, uint32_t database, bytes_t json)
{
    key_event_t event;
    keyspace_event_t change;
    buf_t map = BUF_INIT;
    if (!key_event_decode (json, &self->key, &event) || !s_is_next (self, database, &event)
        || !keyspace_event_translate (&event, &change) || !gateway_map (self->gateway, database, &map)) {
        self->lost = true; // Or the map was emptied
        buf_clear (&map);
        return;
    }
    self->present = (s_change_t) { s_hash (self, change.key), event.version };
    self->recent[self->present.hash % S_RECENT] = ++self->events;
    change_feed_change_t gone = { .kind = CHANGE_FEED_PUT, .map = buf_bytes (&map), .key = change.key };
    invalidation_change (self->keys, &gone, self->present.hash);
    (void) invalidation_turn (self->keys, s_push, self);
    //  The event comes after the reply, and the writer may have read the key since
    if (self->writer && !s_add_reader (self->writer, gone.map, change.key, self->present.hash))
        s_invalidate_key (self->writer, change.key);
    self->writer = NULL;
    s_broadcast_t broadcast = { database, change.key };
    prefix_table_match (&self->prefixes, change.key, s_broadcast, &broadcast);
    self->present.version = 0;
    buf_clear (&map);
}

//  Finds the watched database whose channel this is.
static bool
s_database_of (const tracking_t *self, bytes_t channel, const char *prefix, uint32_t *database)
{
    bytes_t map;
    if (!event_heartbeat_map_of (channel, prefix, &map))
        return false;
    uint64_t hash = hash_bytes (map);
    for (*database = 0; *database < 64; ++*database)
        if (self->watched >> *database & 1 && self->watches[*database].map_hash == hash)
            return true;
    return false;
}

//  Returns false if events may have been lost.
static bool
s_check_heartbeat (tracking_t *self, event_heartbeat_source_t source, bytes_t message)
{
    event_heartbeat_t heartbeat;
    if (!event_heartbeat_decode (message, &heartbeat))
        return false;
    event_heartbeat_result_t result = event_heartbeat_monitor_receive (&self->heartbeats, source, heartbeat,
                                                                       gateway_now (self->gateway));
    bool in_use = gateway_subscriptions (self->gateway)->answered >= self->watches[source.map].barrier;
    return result == EVENT_HEARTBEAT_COMPLETE || (result == EVENT_HEARTBEAT_FIRST && !in_use);
}

void
tracking_message (tracking_t *self, bytes_t topic, bytes_t body)
{
    bytes_t channel;
    mp_reader_t reader;
    message_t message;
    uint32_t database;
    bool broken;
    if (!self->watched || topic_read (topic, &channel) != TOPIC_CHANNEL || !message_open (body, &reader))
        return;
    bool heartbeats = s_database_of (self, channel, EVENT_HEARTBEAT_TRACKING_CHANNEL, &database);
    if (!heartbeats && !s_database_of (self, channel, KEY_EVENT_TRACKING_CHANNEL, &database))
        return;
    while (message_next (&reader, &message, &broken)) {
        event_heartbeat_source_t source = { message.publisher, database };
        if (heartbeats ? !s_check_heartbeat (self, source, message.message)
                       : !event_heartbeat_monitor_count (&self->heartbeats, source, message.number))
            self->lost = true;
        if (!heartbeats)
            s_apply_change (self, database, message.message);
    }
}

static bool
s_is_silent (const tracking_t *self, node_id_t member, uint64_t now)
{
    for (uint32_t database = 0; database < 64; database++) {
        if (!(self->watched >> database & 1))
            continue;
        uint64_t heard_at = self->watches[database].began_at;
        event_heartbeat_source_t source = { member, database };
        (void) event_heartbeat_monitor_heard (&self->heartbeats, source, &heard_at);
        if (now >= heard_at + S_SILENCE_MS)
            return true;
    }
    return false;
}

static bool
s_is_primary (const view_t *view, node_id_t member)
{
    for (uint32_t at = 0; at < view->partitions; at++)
        if (view->parts[at].primary == member)
            return true;
    return false;
}

//  Events come from primaries. This member's own heartbeats stop when it is cut off from the cluster. Returns
//  the milliseconds until the next check.
static uint64_t
s_check_silence (tracking_t *self, uint64_t now)
{
    const view_t *view = gateway_view (self->gateway);
    if (!self->watched || !view || !gateway_port (self->gateway)->follow)
        return UINT64_MAX;
    if (now < self->check_at)
        return self->check_at - now;
    bool silent = false;
    for (uint32_t at = 0; at < view->members_count && !silent; at++) {
        node_id_t member = view->members[at].id;
        silent = s_is_silent (self, member, now)
                 && (member == gateway_config (self->gateway)->node || s_is_primary (view, member));
    }
    self->lost = self->lost || silent;
    self->check_at = now + (silent ? S_REFLUSH_MS : EVENT_HEARTBEAT_MS);
    return self->check_at - now;
}

void
tracking_lost (tracking_t *self)
{
    if (self)
        self->lost = true;
}

//  A redis_reply_fn: a map publishes its changes again, or it does not.
static void
s_requested_again (redis_request_t *asker, const reply_t *reply, uint64_t database)
{
    tracking_t *self = asker->memory;
    self->asked &= ~(UINT64_C (1) << database);
    self->lost = true;
    if (reply->status == ZGRID_OK)
        self->fresh_until = gateway_now (self->gateway) + S_FRESH_MS;
    else
        s_unwatch (self, UINT64_C (1) << database);
}

void
tracking_set_view (tracking_t *self)
{
    gateway_t *gateway = self->gateway;
    buf_t map = BUF_INIT, tree = BUF_INIT;
    const view_t *view = gateway_view (gateway);
    if (view && (view->restored != self->restored || view->restoring != self->restoring)) {
        self->restored = view->restored;
        self->restoring = view->restoring;
        self->lost = true; // A restore replaces entries without events
    }
    for (uint32_t database = 0; view && database < 64; database++) {
        uint64_t bit = UINT64_C (1) << database;
        if (!(self->watched & ~self->asked & bit) || !gateway_map (gateway, database, &map)
            || view_map (view, buf_bytes (&map))->tracking)
            continue;
        grid_request_t record = tracking_feed_request (buf_bytes (&map), &tree);
        self->lost = true;
        if (upstream_add (gateway_parts (gateway)->upstream, &self->asker, &record, NULL, s_requested_again,
                          database, gateway_now (gateway)))
            self->asked |= bit;
        else
            s_unwatch (self, bit);
    }
    buf_clear (&map);
    buf_clear (&tree);
}

//  Ends the events if nobody has needed them for a while. Returns the milliseconds until then.
static uint64_t
s_rest (tracking_t *self, uint64_t now)
{
    if (self->trackers_count || !self->watched || self->asked)
        return UINT64_MAX;
    if (now - self->left_at < S_LINGER_MS)
        return S_LINGER_MS - (now - self->left_at);
    s_unwatch (self, UINT64_MAX);
    self->lost = true; // What is still known of readers is forgotten
    return UINT64_MAX;
}

uint64_t
tracking_turn (tracking_t *self, uint64_t now)
{
    if (!self)
        return UINT64_MAX;
    uint64_t rest = s_rest (self, now), check = s_check_silence (self, now);
    rest = check < rest ? check : rest;
    if (self->lost) {
        self->lost = false;
        self->events++;
        for (size_t at = 0; at < S_RECENT; at++)
            self->recent[at] = self->events;
        invalidation_lost (self->keys);
        (void) invalidation_turn (self->keys, s_push, self);
        tracker_t *tracker;
        LIST_FOREACH (tracker, &self->trackers, list)
            if (tracker->options.mode == TRACKER_BCAST && tracker->readable)
                s_invalidate (tracker, bytes_of (NULL, 0));
    }
    return invalidation_turn (self->keys, s_push, self) == UINT64_MAX || now == 0 ? rest
                                                                                  : INVALIDATION_RETRY_MS;
}
