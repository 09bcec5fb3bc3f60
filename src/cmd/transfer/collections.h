//  collections: reads and writes the collections of a zgrid cluster in pages, for `dump`, `load`,
//  `import` and `mirror`. A small collection is replaced by one EXEC. A large one is built under a temporary
//  key and then renamed, so readers see either the old or the new one.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_COLLECTIONS_H_INCLUDED
#define ZGRID_COLLECTIONS_H_INCLUDED

#include <zgrid.h>

#include "cmd/transfer/copy/copy_reader.h"
#include "protocol/wire.h"

//  Opens a connection that reads from a map.
[[nodiscard]] bool
collections_connect (copy_connection_t *connection, zgrid_client_t *client, const char *map,
                     copy_error_t *error);
void
collections_disconnect (copy_connection_t *connection);

//  Reads the keys from a map (copy_reader.h). The message of an error does not name the map.
bool
collections_read (zgrid_client_t *client, const char *map, const copy_batch_t *keys,
                  copy_read_options_t options, copy_entry_fn *visit, void *arg, copy_error_t *error);

//  Set `client` and `value_max`, and initialize the rest with zeros.
typedef struct {
    zgrid_client_t *client;
    uint64_t value_max;
    bool if_absent;   // An existing key is not replaced; the status is then ZGRID_EXISTS
    bool uses_default_ttl; // A collection without a TTL gets the map's default TTL, instead of none
    char detail[512]; // The reason for the last failure
    uint64_t version;      // Of the collection that was stored last, or 0 if it has no elements
    buf_t records, words, request;
    uint32_t record_count;
    option_set_t options; // Flags that every record gets
    bool is_queue; // The list that is being written is a native queue
    //  The collection that is being built
    char map[WIRE_MAP_NAME_MAX + 1];
    char temporary[COPY_TEMPORARY_KEY_MAX]; // Empty if there is none
    int64_t default_ttl_ms; // The TTL that it gets unless it has its own, or -1
} collections_writer_t;

//  Returns true if the entry is a change or a whole collection that collections_queue accepts.
bool
    collections_is_small (const collections_writer_t *self, const copy_entry_t *entry);

//  Appends the records that store such an entry to `records`, for a caller that builds its own transaction.
void
collections_encode (collections_writer_t *self, const char *map, const copy_entry_t *entry);

//  Adds a request that stores a small collection. Returns its index, or -1 if out of memory.
int
    collections_queue (collections_writer_t *self, zgrid_pipeline_t *pipeline, const char *map,
                       const copy_entry_t *entry);

//  Returns the status of a reply to such a request or to any other write. After a failure, `detail` is set.
int
    collections_status (collections_writer_t *self, const zgrid_entry_t *reply);

//  Writes the next page of a collection of any size, and returns a status. The first page must not be empty.
//  A failure, a page that is not `present`, or the start of another collection abandons this one.
int
    collections_write (collections_writer_t *self, const char *map, const copy_entry_t *page);

//  Deletes what has been written of an unfinished collection.
void
    collections_abandon (collections_writer_t *self);

//  Does the same, and frees the memory.
void
    collections_close (collections_writer_t *self);

#endif
