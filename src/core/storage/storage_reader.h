//  storage_reader: reads the entries of a node's storage actors on another thread, without a lock.
//
//  Within an epoch everything found stays readable (reclaim.h); values are copied before it ends. The actor
//  handles the difficult cases (an expired entry, a table being resized), and whatever this member may not
//  answer: partitions of others, uncommitted entries, an expired lease (doc/dev/replication.md 6). Hence the
//  order: the partition's read guard, the entry, the guard again, and finally the lease.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_READER_H_INCLUDED
#define STORAGE_READER_H_INCLUDED

#include "base/buf.h"

struct storage;
struct epochs;

typedef struct storage_reader storage_reader_t; // For one thread at a time

typedef struct {
    int status;    // ZGRID_OK, ZGRID_NOTFOUND, or LOCAL_ASK
    bool is_snapshot; // In the first entry: all keys that were read had their values at one moment
    size_t offset; // Offset of the value in `copy`
    size_t size;   // Bytes of the value
    uint64_t version;
    uint64_t last_removal; // For a missing key, the version of the partition's last removal; otherwise 0
    int64_t ttl_ms; // -1: none
    uint64_t deadline; // When it expires, on the boot clock; 0: never
} local_entry_t;

#define LOCAL_ASK (-1)     // Not possible locally: send the request to the storage actor
#define LOCAL_BATCH_MAX 64 // Keys of one call

//  storages: one for each actor; partition p belongs to number p mod actors. now () returns the boot clock;
//  it is called only for entries with a deadline, and for a lease that ends. NULL: out of memory, or the
//  epochs have no place for another reader.
storage_reader_t *
    storage_reader_new (struct storage *const *storages, uint32_t actors, uint32_t partitions,
                        struct epochs *epochs, uint64_t (*now) (void));

//  Accepts NULL.
void
    storage_reader_destroy (storage_reader_t **self_p);

//  Larger values are not copied, and get LOCAL_ASK. At first there is no limit.
void
    storage_reader_set_limit (storage_reader_t *self, size_t size_max);

//  Reads a key of a map. Its value is appended to copy; without memory the result is LOCAL_ASK.
void
    storage_reader_get (storage_reader_t *self, bytes_t map, const bytes_t *key, buf_t *copy,
                        local_entry_t *entry);

//  The same for several keys, whose cache misses overlap. The entries are in the order of the keys.
void
    storage_reader_get_many (storage_reader_t *self, bytes_t map, const bytes_t *keys, size_t count,
                             buf_t *copy, local_entry_t *entries);

#endif
