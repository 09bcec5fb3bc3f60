//  source: a Redis or Olric server or cluster that `zgrid import` reads. Nothing here changes the
//  source. A function that returns false has recorded the reason in the source's error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SOURCE_H_INCLUDED
#define ZGRID_SOURCE_H_INCLUDED

#include "cmd/transfer/copy/copy_reader.h"
#include "cmd/transfer/copy/source_checks.h"
#include "protocol/slot.h"
#include "resp_client.h"
#include "source_rdb.h"

#define SOURCE_PAGE_KEYS 1000 // The most keys that are read with one round trip
#define SOURCE_NODES_MAX 1024
#define SOURCE_DATABASES_MAX 1024 // The most that a gateway can serve

//  A Redis database or an Olric DMap.
typedef struct {
    char name[URL_WORD_MAX]; // The database's number, or the DMap's name
    //  As the servers reported it at the last `inspect`
    source_census_t census;
    uint64_t table_size; // For source_olric_next_cursor
} source_keyspace_t;

typedef struct {
    endpoint_t endpoint;
    resp_client_t *client;
    uint64_t pinged_at;
    bool primary;                // It owns keys, which the node in the URL need not do
    char selected[URL_WORD_MAX]; // The Redis database that `client` has selected
    //  The role of a Redis server is checked on a separate connection, which never has replies pending
    resp_client_t *role_client;
    source_role_t role;
    //  Only while following
    resp_client_t *tracking;
    int64_t unread_keys; // In the invalidation message that is being read
    uint32_t markers;    // Markers that have not come back yet
    uint64_t marked_at;
} source_node_t;

//  Receives what is read. A callback returns false to stop the reading.
typedef struct {
    copy_entry_fn *entry;
    //  A scan calls this between its pages.
    bool (*page) (void *arg);
    //  Lets a scan request the next page before it calls `page`, which must then not use the source.
    bool read_ahead;
    void *arg;
    copy_read_options_t collections;
} source_sink_t;

typedef struct source source_t;

typedef struct {
    //  Finds the nodes and the keyspaces. Later calls add new keyspaces, and fail if keys have moved between
    //  nodes, because a scan may then have missed them, or if a node's role has changed.
    bool (*inspect) (source_t *self);
    //  Reads every key that exists during the whole scan, at least once.
    bool (*scan) (source_t *self, const source_keyspace_t *keyspace, const source_sink_t *sink);
    //  Reads the given keys, whether or not they exist.
    bool (*read) (source_t *self, const source_keyspace_t *keyspace, const copy_batch_t *keys,
                  const source_sink_t *sink);
} source_ops_t;

struct source {
    const source_ops_t *ops;
    url_source_t address;
    resp_client_config_t config;
    source_node_t *nodes; // The server in the URL comes first
    uint32_t node_count;
    source_keyspace_t *keyspaces;
    uint32_t keyspace_count, keyspace_room;
    uint64_t layout;     // A checksum of which node has which keys
    uint64_t revision;   // `inspect` finds another value after any write; 0 if the servers do not tell
    uint64_t slowest_ms; // The longest read, which limits the precision of TTLs
    uint64_t listed;     // The keys that all scans have listed, including repetitions
    //  Redis
    source_rdb_t *rdb; // Set if the source is a file
    uint64_t roles_checked_at;
    bool cluster, is_zgrid;
    bool exports_leases; // It is a zgrid server that accepts ZGRID.EXPORT
    uint16_t slot_owners[SLOT_COUNT];
    uint64_t swaps; // A checksum of the SWAPDB counters
    //  Olric
    buf_t partition_owners; // Pairs of a partition and a node, as uint32_t
};

extern const source_ops_t source_redis, source_olric;

//  Connects to the server in a URL, or starts one for an RDB file. The caller then sets `ops` and calls
//  `inspect`. A timeout of 0 selects the default. Returns NULL on failure.
source_t *
source_new (const char *url_or_path, uint32_t timeout_ms, copy_error_t *error);
void
source_destroy (source_t **self_p);

//  The number of keys in all keyspaces, as of the last `inspect`.
uint64_t
source_key_count (const source_t *self);

//  Sets *exists if a Redis source has this database, which may be empty.
bool
source_redis_has_database (source_t *self, const char *database, bool *exists);

//  Adds to the census of a keyspace, which is created if it is new. Keyspaces that the URL does not ask for
//  are ignored.
bool
source_add_keyspace (source_t *self, const source_keyspace_t *found);

//  Adds a Redis database without counting any keys.
bool
source_add_database (source_t *self, const char *number);

//  Adds the databases of a zgrid source that have leased elements. `inspect` misses those without keys.
[[nodiscard]] bool
source_redis_add_leased_databases (source_t *self);

//  Reports the keys that have leased elements but now hold another type, as unsupported.
[[nodiscard]] bool
source_redis_find_displaced (source_t *self, const source_keyspace_t *keyspace, const source_sink_t *sink);

//  Fails if a Redis server is a replica without a link, or no longer has the same role and data set. If it
//  succeeds, everything that has been read so far came from the original data. It can be called while replies
//  are pending, and does nothing if the last check is younger than max_age_ms.
bool
source_check_roles (source_t *self, uint64_t max_age_ms);

//  Sends INFO. `section` may be NULL. The result is valid until the client's next token is read.
bool
source_redis_info (resp_client_t *client, const char *section, bytes_t *info);

//  Calls `found` for each hash in a Redis database that has a field with a TTL (source_field_ttls.c).
typedef void (source_key_fn) (void *arg, bytes_t key);
bool
source_find_field_ttls (source_t *self, const source_keyspace_t *keyspace, source_key_fn *found, void *arg);

//  Pings the idle connections, because servers may be configured to close them. `busy` may be NULL, or a node
//  that has replies pending.
bool
source_keep_alive (source_t *self, const source_node_t *busy);

//  ------------------------------------------------------------------------------------------------
//  Following a Redis source (source_tracking.c)

typedef struct {
    copy_batch_t keys; // They have changed in at least one database
    bool flushed;      // Any key may have been deleted
    bool lost;         // Any key may have changed
} source_changes_t;

//  Asks every primary to report changes from now on.
bool
source_follow (source_t *self);
void
source_unfollow (source_t *self);

//  Adds about SOURCE_PAGE_KEYS changed keys at most. If there are none, it waits up to wait_ms for some to
//  arrive, and leaves them for the next call.
bool
source_take_changes (source_t *self, int wait_ms, source_changes_t *changes);

//  Sends a marker through the streams of changes. Once source_has_markers returns false, every change that
//  was made before the marker has been taken.
void
source_mark (source_t *self);
bool
source_has_markers (const source_t *self);

//  Sets *swapped if SWAPDB has run since the last call. Redis reports no changed keys for it.
bool
source_check_swaps (source_t *self, bool *swapped);

//  ------------------------------------------------------------------------------------------------
//  For the implementations

//  Finds the node with the address HOST:PORT, and connects to it if it is new.
bool
source_add_node (source_t *self, bytes_t host, int64_t port, uint32_t *index);

//  Stores the layout, or fails if it differs from the one found before.
bool
source_set_layout (source_t *self, uint64_t layout);

typedef struct {
    char cursor[32];
    char count[16]; // The COUNT for the next request
    uint32_t size;  // The same as a number
    bool last;
    copy_batch_t keys;
} source_page_t;

//  The first page is small, in case the values are large.
#define SOURCE_PAGE_INIT                                                                                     \
    {                                                                                                        \
        .cursor = "0", .count = "16", .size = 16                                                             \
    }

//  Reads a reply to SCAN or DM.SCAN into the page.
bool
source_read_page (source_t *self, resp_client_t *client, const char *command, source_page_t *page);

//  Chooses the size of the next page from the bytes in the last one, to keep the server's reply buffer small.
void
source_resize_page (source_page_t *page, uint32_t keys, uint64_t bytes);

//  Checks a node's role in its complete INFO, and includes the node in source_check_roles from now on.
bool
source_watch_role (source_t *self, source_node_t *node, bytes_t info);

//  Records the duration of a read.
void
source_note_duration (source_t *self, uint64_t started_at);

//  source_redis_read.c
bool
source_redis_scan (source_t *self, const source_keyspace_t *keyspace, const source_sink_t *sink);
bool
source_redis_read (source_t *self, const source_keyspace_t *keyspace, const copy_batch_t *keys,
                   const source_sink_t *sink);

//  Reads the next page of the keys that have leases in the selected database.
[[nodiscard]] bool
source_redis_scan_leases (source_t *self, source_node_t *node, source_page_t *page);

//  Selects a database on a connection that has no replies pending.
bool
source_redis_select (source_node_t *node, const char *database);

//  Keeps this connection's reads from counting as accesses. Servers before Redis 7.2 reject that, which is no
//  failure.
[[nodiscard]] bool
source_redis_stop_touching (resp_client_t *client);

#endif
