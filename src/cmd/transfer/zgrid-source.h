//  zgrid-source: a Redis or Olric server or cluster that `zgrid import` reads. Nothing here changes the
//  source. A function that returns false has recorded the reason in the source's error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SOURCE_H_INCLUDED
#define ZGRID_SOURCE_H_INCLUDED

#include "cmd/transfer/copy/copy_reader.h"
#include "wire/slot.h"
#include "zgrid-resp-client.h"

#define SOURCE_PAGE_KEYS 1000 // The most keys that are read with one round trip
#define SOURCE_NODES_MAX 1024

//  A Redis database or an Olric DMap.
typedef struct {
    char name[URL_WORD_MAX]; // The database's number, or the DMap's name
    uint64_t keys;           // As the servers reported it
} source_keyspace_t;

typedef struct {
    endpoint_t endpoint;
    resp_client_t *client;
    uint64_t pinged_at;
    bool primary;                // It owns keys, which the node in the URL need not do
    char selected[URL_WORD_MAX]; // The Redis database that `client` has selected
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
    //  nodes, because a scan may then have missed them.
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
    //  Redis
    bool cluster, is_zgrid;
    uint16_t slot_owners[SLOT_COUNT];
    uint64_t swaps; // A checksum of the SWAPDB counters
    //  Olric
    buf_t partition_owners; // Pairs of a partition and a node, as uint32_t
};

extern const source_ops_t source_redis, source_olric;

//  Parses the URL and connects to its server. The caller then sets `ops` and calls `inspect`. A timeout of 0
//  selects the default. Returns NULL on failure.
source_t *
source_new (const char *url, uint32_t timeout_ms, copy_error_t *error);
void
source_destroy (source_t **self_p);

//  The number of keys in all keyspaces, as of the last `inspect`.
uint64_t
source_key_count (const source_t *self);

//  Sets *exists if a Redis source has this database, which may be empty.
bool
source_redis_has_database (source_t *self, const char *database, bool *exists);

//  Adds to the key count of a keyspace, which is created if it is new. Keyspaces that the URL does not ask
//  for are ignored.
bool
source_add_keyspace (source_t *self, const char *name, uint64_t keys);

//  Pings the idle connections, because servers may be configured to close them. `busy` may be NULL, or a node
//  that has replies pending.
bool
source_keep_alive (source_t *self, const source_node_t *busy);

//  ------------------------------------------------------------------------------------------------
//  Following a Redis source (zgrid-source-tracking.c)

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

//  Records the duration of a read.
void
source_note_duration (source_t *self, uint64_t started_at);

//  zgrid-source-redis-read.c
bool
source_redis_scan (source_t *self, const source_keyspace_t *keyspace, const source_sink_t *sink);
bool
source_redis_read (source_t *self, const source_keyspace_t *keyspace, const copy_batch_t *keys,
                   const source_sink_t *sink);

//  Selects a database on a connection that has no replies pending.
bool
source_redis_select (source_node_t *node, const char *database);

#endif
