//  store: the entries of one map in one partition: index, entries and exact accounting. It handles bytes,
//  versions and deadlines; operations are implemented above it (core/storage/operations).
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORE_H_INCLUDED
#define STORE_H_INCLUDED

#include "slab.h"
#include "index.h"
#include "base/hash_table.h"
#include "base/lazy_free.h"
#include "undo_log.h"

struct store;
struct place;

//  Totals of the stores of one partition.
typedef struct {
    uint64_t entries;
    uint64_t hidden; // Entries of hidden stores
    size_t data_bytes, used_bytes;
} store_tally_t;

//  Is told when entries come and go, whatever the cause. It must not change any store.
typedef struct {
    //  The head of a collection was stored, or is about to be removed. Being replaced is not reported.
    void (*note_head) (void *arg, struct store *store, uint64_t hash, const entry_t *head, bool exists);
    //  An entry of a hidden store was added, or is about to go. store_overwrite is not reported.
    void (*note_hidden) (void *arg, struct store *store, const entry_t *entry, bool exists);
} store_observer_t;

//  Shared by the stores of one storage actor, with their totals. Single-threaded.
typedef struct {
    slab_t *heap;   // For entries
    slab_t *tables; // For index tables
    reclaim_t *reclaim;
    const hash_secret_t *secret;
    uint64_t entries;
    uint64_t expiring;      // Entries with a TTL
    size_t data_bytes;      // Size of keys and values
    size_t used_bytes;      // Memory of the entries
    size_t hidden_growth;   // Bytes written to hidden stores minus those removed one by one; wraps around
    size_t transient_bytes; // The part of used_bytes that is in transient stores
    size_t index_bytes;     // Memory of the index tables
    uint64_t rehashes;      // Number of resizes of all tables so far
    lazy_queue_t lazy;      // Destroyed stores and other data to be freed in steps
    size_t lazy_bytes;      // Memory of their remaining entries
    store_tally_t *tallies; // Totals by local partition; NULL: not needed
    //  Called before an expired entry is removed: removes it, or returns false to keep it. NULL: always
    //  remove.
    bool (*expire) (void *arg, struct store *store, struct place *place, uint64_t now);
    void *expire_arg;
    const store_observer_t *observer; // May be NULL
    void *observer_arg;
    size_t (*queue_bytes) (bytes_t head); // For store_t.queue_bytes; may be NULL
    size_t (*node_elements) (bytes_t head); // For store_t.node_elements; NULL only if queue_bytes is
    bool (*is_table_node) (bytes_t key);    // For store_t.table_nodes; may be NULL
    undo_log_t undo;                      // While it is open, each change needs undo_log_reserve first
} pool_t;

//  Totals of some stores: of the part of a map that this actor is primary of, or of all such parts that share
//  a limit.
typedef struct tally {
    uint64_t entries;
    size_t used_bytes;
    uint64_t expiring;     // The entries that have a TTL
    size_t expiring_bytes; // Their memory, without the nodes of collections
    struct tally *all;     // A total that includes this one; may be NULL
} usage_t;

//  Moves a total out of the one that includes it, if any, and into another.
void
usage_move (usage_t *self, usage_t *to);

//  What an access records, for eviction and max idle
#define STORE_NOTES_TIME 1u // Its time
#define STORE_NOTES_HIT 2u  // A hit (entry_hit)

typedef struct store {
    lazy_t lazy; // For destroyed stores. Must be first
    pool_t *pool;
    void *map;             // The map it belongs to; set by the owner
    uint32_t partition;    // Local index; set by the owner
    bool hidden;           // Its bytes count, but its entries do not; set by the owner
    bool transient;        // It holds intents, not data; set by the owner
    _Atomic uint8_t notes; // STORE_NOTES_…
    usage_t *tally;        // See store_count; NULL: none
    index_t index;
    uint64_t expiring;
    size_t expiring_bytes; // Memory of the entries with a TTL; 0 in a hidden store
    size_t data_bytes;
    size_t used_bytes;
    //  The elements that its collections have in the companion, and those of collections with a TTL
    size_t node_elements, expiring_node_elements;
    uint64_t sample_place; // Where the search for entries with a TTL continues (storage/limits/eviction.h)
    size_t queue_bytes;    // Estimated memory of its queues, including their nodes in the companion
    //  In a hidden store, the nodes of owned tables and their memory, including those that wait to be freed
    size_t table_nodes, table_bytes;
    hash_table_t counters; // For the observer. The store frees the items
    uint64_t sweep_place;  // Position of the sweep for expired entries (index_sweep)
    uint64_t sweep_tick;   // Deadlines up to this tick were handled by the last complete round
    uint64_t sweep_next;   // Tick at which the current round began
    uint64_t sweep_rehash; // index.rehashes at that time; UINT64_MAX: during a resize
} store_t;

//  NULL without memory.
store_t *
store_new (pool_t *pool);

//  Removes the store at once. Its entries are freed in steps by lazy_work (&pool->lazy), when no local reader
//  can be using them. Sets *self_p to NULL.
void
store_destroy (store_t **self_p);

//  The result of a search: an entry, or the place for a new one.
typedef struct place {
    bytes_t key;
    uint64_t hash;
    slot_t *slot;   // NULL if not found
    entry_t *entry; // NULL if not found
} lookup_t;

//  Finds expired entries too: see entry_expired. A place is valid until the store changes.
lookup_t
store_find (const store_t *self, uint64_t hash, bytes_t key);

//  The same with a hint from index_prefetch_entry.
lookup_t
store_find_hinted (const store_t *self, uint64_t hash, bytes_t key, const index_hint_t *hint);

//  Stores a value at a place. The value is the concatenation of first and second (for APPEND). Replacing an
//  entry counts as an access. deadline: as in entry.h. False: out of memory, nothing changed. Afterwards the
//  place refers to the new entry.
bool
store_set (store_t *self, lookup_t *place, bytes_t first, bytes_t second, uint64_t version, uint64_t deadline,
           uint32_t clock);

//  The same for a value that may be the head of a collection.
bool
store_set_typed (store_t *self, lookup_t *place, bytes_t value, bool is_collection, uint64_t version,
                 uint64_t deadline, uint32_t clock);

//  The same for a patch (base/string_patch.h) to an existing string. The first patch copies the string into
//  an entry that local readers avoid, and later ones change it in place if they fit.
bool
store_patch (store_t *self, lookup_t *place, bytes_t patch, uint64_t version, uint64_t deadline,
             uint32_t clock);
bool
store_patch_fits (const entry_t *entry, size_t size, uint64_t deadline);
//  True if such a patch moves the string to a block with room for further growth (ENTRY_PADDED).
bool
store_patch_pads (const entry_t *entry, size_t size, uint64_t deadline);

//  Replace a value in two steps, of which only the first can fail. They are for narrow entries without a far
//  deadline, in stores that local readers never look at. *spare_p is set to a new block, or to NULL if the
//  present one fits; in that case store_overwrite needs only place->entry.
bool
store_reserve (store_t *self, const entry_t *entry, size_t value_size, uint64_t version, entry_t **spare_p);
void
store_unreserve (store_t *self, entry_t *spare);
void
store_overwrite (store_t *self, lookup_t *place, entry_t *spare, bytes_t value, uint64_t version);

//  Adds many entries, with one accounting for all: begin with { .store = … }, and call store_end_run before
//  any other function.
typedef struct {
    store_t *store;
    uint64_t entries, expiring;
    size_t data_bytes, used_bytes, expiring_bytes;
} store_run_t;

//  data: key and value. hint: from index_prefetch_bucket. False: not added, because a search is needed first,
//  or there is no memory: use store_set.
bool
store_add (store_run_t *run, uint64_t hash, const index_hint_t *hint, bytes_t data, size_t key_size,
           uint64_t version, uint64_t deadline, uint32_t clock);
void
store_end_run (store_run_t *run);

//  Sets version and deadline of an existing entry. It can fail only while the undo log is open.
bool
store_set_deadline (store_t *self, lookup_t *place, uint64_t version, uint64_t deadline);

//  Removes an existing entry.
void
store_remove (store_t *self, lookup_t *place);

//  Close the undo log, and keep or revert its changes. Neither can fail.
void
store_keep_changes (pool_t *pool);
void
store_roll_back (pool_t *pool);

//  Adds the store to another total, or to none.
void
store_count (store_t *self, usage_t *tally);

//  Records an access to an entry. Any thread may call it.
static inline void
store_touch (const store_t *self, entry_t *entry, uint32_t clock)
{
    unsigned notes = atomic_load_explicit (&((store_t *) (uintptr_t) self)->notes, memory_order_relaxed);
    if (notes & STORE_NOTES_TIME)
        entry_touch (entry, clock);
    if (notes & STORE_NOTES_HIT)
        entry_hit (entry);
}

static inline uint64_t
store_entries (const store_t *self)
{
    return self->index.live;
}

//  Scans about `buckets` buckets and removes up to `most` expired entries; returns how many. Large entries
//  count as several. Adds the number of scanned buckets to *looked. A complete round finds every entry that
//  had expired when it began.
size_t
store_sweep (store_t *self, uint64_t now, uint32_t buckets, size_t most, uint32_t *looked);

//  Visits every entry that has a TTL. The function must not change the store.
void
store_each_expiring (store_t *self, index_sweep_fn *visit, void *arg);

//  Moves the entries of `buckets` buckets, from *position on (see index_visit), from sparse pages to others.
//  Returns how many it moved.
size_t
store_compact (store_t *self, uint64_t *position, uint32_t buckets);

#endif
