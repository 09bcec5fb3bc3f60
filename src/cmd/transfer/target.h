//  target: the zgrid cluster that `import`, `mirror`, `load` and `restore --map` write to, and their
//  pipeline of writes. A function that returns false has recorded the reason in the target's error.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_TARGET_H_INCLUDED
#define ZGRID_TARGET_H_INCLUDED

#include <zgrid.h>

#include "collections.h"

#define TARGET_MAP_MAX 256 // Bytes of a map name with its terminating zero

typedef enum {
    TARGET_REPLACE, // An entry gets exactly its own TTL, and one that is absent or has expired is deleted
    TARGET_LOAD,    // An entry without a TTL gets the map's default
    TARGET_MERGE,   // An entry gets exactly its own TTL, and an ordinary entry stays, with ZGRID_EXISTS
    TARGET_MERGE_AP // The same for an AP map, which has no conditional writes
} target_mode_t;

typedef struct {
    int status;
    const char *detail; // After a failure
    uint64_t version;   // Of a collection in the target, or 0 if it does not exist
} target_outcome_t;

//  Receives the outcome for each entry. For a large collection, that is the last page or the one that has
//  failed. Returns false after recording an error.
typedef bool (target_outcome_fn) (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome);

typedef struct {
    //  These three may be set before the first write. Without `outcome`, every failure is an error.
    target_mode_t mode;
    target_outcome_fn *outcome;
    void *arg;
    zgrid_client_t *client;
    zgrid_pipeline_t *pipeline;
    copy_error_t *error;
    collections_writer_t collections;
    hash_secret_t secret;
    char gateway_map[TARGET_MAP_MAX]; // The map of Redis database 0
    uint64_t key_max, value_max;
    uint32_t partitions;
    unsigned level;      // The cluster's format level
    bool changed;        // Something may have been written
    uint64_t deleted;    // Keys that existed and were deleted
    uint64_t unkept;     // Kept entries that TARGET_MERGE has removed to store an entry
    uint64_t slowest_ms; // The longest request, which limits the precision of TTLs
    //  Whether the map that was last written gives its entries a default TTL
    char probed_map[TARGET_MAP_MAX];
    uint64_t probed_at;
    bool default_ttl;
    copy_batch_t batch;  // What target_add has not written yet
    buf_t steps;         // A byte for each entry that is being written
    bool discards_pages; // The outcome of the present large collection has been reported
} copy_target_t;

//  The client must outlive the target. Call target_close even if this fails.
bool
target_init (copy_target_t *self, zgrid_client_t *client, copy_error_t *error);
//  Asks for the size limits, which writing collections and TARGET_REPLACE need.
bool
target_read_limits (copy_target_t *self);
//  Does both.
bool
target_open (copy_target_t *self, zgrid_client_t *client, copy_error_t *error);
void
target_close (copy_target_t *self);

//  Records a failed request on a map, with advice. `detail` may be NULL. Returns false.
bool
target_fail (copy_target_t *self, int status, const char *map, const char *detail);

//  Checks that the map can be read and written, without changing it, and counts its entries.
bool
target_check_map (copy_target_t *self, const char *map, uint64_t *size);

//  Fails if the map is protected. The server cannot tell a replacement from ordinary deletions, so the
//  commands that make a map equal to its source must check this.
bool
target_check_replaceable (copy_target_t *self, const char *map);

//  Returns the reason why the map cannot store collections, or NULL if it can or the target does not say.
const char *
target_collection_refusal (copy_target_t *self, const char *map);

//  Returns the reason why the target cannot store an entry, or NULL.
const char *
target_refusal (const copy_target_t *self, const copy_entry_t *entry);

//  Executes the pipeline.
void
target_execute (copy_target_t *self);
//  Also fails if a request has. `added` is the result of adding the last one.
bool
target_execute_all (copy_target_t *self, const char *map, int added);

//  Writes an entry or a page of a collection, now or with the next batch. Entries with the same key take
//  effect in order. The map may change only after target_flush.
bool
target_add (copy_target_t *self, const char *map, const copy_entry_t *entry);
bool
target_flush (copy_target_t *self, const char *map);

//  Writes a batch of strings, small collections and changes at once.
bool
target_write (copy_target_t *self, const char *map, copy_batch_t *batch);

//  Returns true for a large collection or a page of one, which must not go into a batch for target_write.
bool
target_needs_pages (const copy_target_t *self, const copy_entry_t *entry);

//  Writes such an entry (collections_write).
bool
target_write_page (copy_target_t *self, const char *map, const copy_entry_t *page);

//  Reads the batch's keys from the target, and calls `differs` for each that does not match (copy_compare).
//  The value of a collection in the batch is its checksum (copy_elements_checksum).
typedef void (target_differs_fn) (void *arg, bytes_t key, const char *how);
bool
target_compare (copy_target_t *self, const char *map, const copy_batch_t *batch, uint64_t tolerance_ms,
                target_differs_fn *differs, void *arg);

//  Passes the map's entries to `visit` in batches, without their TTLs and elements. Unfinished collections
//  are left out. `visit` returns false to stop.
typedef bool (target_visit_fn) (void *arg, const copy_batch_t *batch);
bool
target_scan (copy_target_t *self, const char *map, bool with_values, target_visit_fn *visit, void *arg);

//  Counts the entries that have a TTL.
bool
target_count_ttls (copy_target_t *self, const char *map, uint64_t *count);

#endif
