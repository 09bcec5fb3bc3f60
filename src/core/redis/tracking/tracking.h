//  tracking: tells connections that keys which they have read were changed, for caches in clients (CLIENT
//  TRACKING). It learns of changes from a feed of events (tracking_feed.h), a moment later. Where events
//  may be missing, clients are told to forget all.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRACKING_H_INCLUDED
#define TRACKING_H_INCLUDED

#include "redis/connection/redis_request.h"

#define TRACKING_KEYS_MAX 1000000u // A key counts for each connection; the one read longest ago makes room
#define TRACKING_BYTES_MAX (192u << 20)
#define TRACKING_PREFIXES_MAX 256 // Of one connection

typedef struct tracking tracking_t; // Of a gateway
typedef struct tracker tracker_t;   // Of a connection

//  A connection that receives the invalidations of others, which may belong to other gateways. It lives until
//  that connection and all of those trackers have released it.
typedef struct redirect {
    uint64_t id;
    uint32_t gateway;          // Its index
    _Atomic uint64_t readable; // Bit mask of the databases that the connection's user may read
    _Atomic uint32_t references;
    _Atomic bool closed;
} redirect_t;

//  Finds a connection in any gateway. The caller must release the result. NULL: there is no such connection,
//  or no memory.
redirect_t *
    redirect_find (gateway_t *gateway, uint64_t id);
//  Both accept NULL. The second is for the connection itself.
void
    redirect_release (redirect_t **self_p);
void
    redirect_close (redirect_t **self_p);

typedef enum { TRACKER_ALL, TRACKER_OPTIN, TRACKER_OPTOUT, TRACKER_BCAST } tracker_mode_t;

typedef struct {
    tracker_mode_t mode;
    bool noloop;       // Own changes are not told
    redirect_t *redirect; // The connection that is told; NULL: the same
} tracker_options_t;

//  Accepts NULL.
void
    tracking_destroy (tracking_t **self_p);

typedef struct {
    uint64_t clients, prefixes;
    uint64_t keys, items; // Tracked keys: counted once, and counted for each client
    uint64_t sources;     // See event_heartbeat_source_t
} tracking_stats_t;

//  Accepts NULL.
tracking_stats_t
    tracking_stats (const gateway_t *gateway);

//  Invalidations name only keys that both the tracking and the receiving connection may read. Call these
//  after the users have been reloaded, and after one connection has changed its user.
void
    tracking_users_changed (gateway_t *gateway);
void
    tracking_user_changed (redis_connection_t *connection);

//  Begins, or changes the options. False: out of memory.
bool
    tracker_set (redis_connection_t *connection, const tracker_options_t *options);
//  With BCAST: all keys that begin with it. The empty one: all keys.
bool
    tracker_add_prefix (tracker_t *self, bytes_t prefix);
//  The number of a prefix, from 0. False: there are fewer.
bool
    tracker_prefix (const tracker_t *self, uint32_t number, bytes_t *prefix);
//  Accepts NULL.
void
    tracker_destroy (tracker_t **self_p);
const tracker_options_t *
    tracker_options (const tracker_t *self);
//  As CLIENT GETREDIR replies: 0 without redirection, and -1 if self is NULL.
int64_t
    tracker_redirect_id (const tracker_t *self);
//  CLIENT CACHING: the next command is an exception from the mode.
void
    tracker_except (tracker_t *self);
//  A command was refused before it began. As in Redis, it uses up the exception.
void
    tracker_refused (redis_connection_t *connection);
bool
    tracker_is_excepted (const tracker_t *self);
bool
    tracker_is_broken (const tracker_t *self); // The connection that should be told is gone

//  The events of a database arrive from now on, until nobody has tracked anything for some seconds. fresh:
//  its members have just been asked to send them, and some may be late: everything read in the next seconds
//  is told as changed.
void
    tracking_watch (gateway_t *gateway, uint32_t database, bool fresh);
bool
    tracking_watches (const gateway_t *gateway, uint32_t database);

//  A command begins, or is queued between MULTI and EXEC.
void
    tracker_begin (redis_request_t *request, bool queued);
//  A script of the connection has given a key this version.
void
    tracker_note_write (tracker_t *self, bytes_t key, uint64_t version);
//  A body from the pubsub actor. Invalidates the changed keys, and checks message numbers and heartbeats for
//  lost changes.
void
    tracking_message (tracking_t *self, bytes_t topic, bytes_t body);
//  Delivers the invalidations that other gateways have redirected to connections of this one.
void
    tracking_receive (gateway_t *gateway);
//  Some events may be missing.
void
    tracking_lost (tracking_t *self);
//  The gateway has a new view. It turns a map's `tracking` switch on again if that has been reset.
void
    tracking_set_view (tracking_t *self);
//  Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
    tracking_turn (tracking_t *self, uint64_t now);

#endif
