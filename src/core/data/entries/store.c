//  store: see store.h.
//  SPDX-License-Identifier: MPL-2.0
#include "store.h"

#include <assert.h>

#include "base/mem.h"
#include "base/string_patch.h"

store_t *
store_new (pool_t *pool)
{
    store_t *self = mem_alloc_zero (1, sizeof (store_t));
    if (!self)
        return NULL;
    self->pool = pool;
    atomic_store_explicit (&self->notes, STORE_NOTES_TIME, memory_order_relaxed);
    index_init (&self->index, pool->secret, pool->reclaim, pool->tables, &pool->index_bytes);
    self->index.all_rehashes = &pool->rehashes;
    return self;
}

static void
s_entry_free (void *owner, void *what, size_t size)
{
    slab_free (owner, what, size);
}

//  ------------------------------------------------------------------------------------------------
//  Destroying a store

#define S_FREE_SLICE 8     // Buckets
#define S_FREE_BYTES 32768 // Bytes of large blocks that take about as long as a small entry

typedef struct {
    pool_t *pool;
    uint64_t spent;
} s_forget_t;

static void
s_forget_one (void *arg, slot_t *slot, entry_t *entry)
{
    s_forget_t *forget = arg;
    size_t size = entry_size (entry);
    (void) slot;
    forget->pool->lazy_bytes -= slab_block_size (size);
    forget->spent += 1 + size / S_FREE_BYTES;
    slab_free (forget->pool->heap, entry, size);
}

//  Frees entries in memory order; sweep_place is the position.
static bool
s_free_some (lazy_t *item, uint32_t *steps)
{
    store_t *self = (store_t *) item;
    while (*steps) {
        s_forget_t forget = { self->pool, 1 };
        self->sweep_place = index_each (&self->index, self->sweep_place, S_FREE_SLICE, s_forget_one, &forget);
        lazy_spend (steps, forget.spent);
        if (self->sweep_place)
            continue;
        index_close (&self->index);
        mem_free (self);
        return true;
    }
    return false;
}

//  Called when no reader can be using the store.
static void
s_store_free (void *owner, void *what, size_t size)
{
    pool_t *pool = owner;
    store_t *self = what;
    (void) size;
    self->sweep_place = 0;
    lazy_add (&pool->lazy, &self->lazy, s_free_some);
}

static void
s_tally_entries (const store_t *self, uint64_t more)
{
    store_tally_t *tally = self->pool->tallies ? &self->pool->tallies[self->partition] : NULL;
    if (tally)
        *(self->hidden ? &tally->hidden : &tally->entries) += more;
    if (self->hidden)
        return;
    self->pool->entries += more;
    for (usage_t *at = self->tally; at; at = at->all)
        at->entries += more;
}

void
store_destroy (store_t **self_p)
{
    store_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    pool_t *pool = self->pool;
    hash_table_clear (&self->counters, mem_free);
    store_count (self, NULL);
    s_tally_entries (self, -self->index.live);
    if (pool->tallies) {
        pool->tallies[self->partition].data_bytes -= self->data_bytes;
        pool->tallies[self->partition].used_bytes -= self->used_bytes;
    }
    pool->expiring -= self->expiring;
    pool->data_bytes -= self->data_bytes;
    pool->used_bytes -= self->used_bytes;
    pool->transient_bytes -= self->transient ? self->used_bytes : 0;
    pool->lazy_bytes += self->used_bytes;
    reclaim_later (pool->reclaim, s_store_free, pool, self, 0);
}

static lookup_t
s_place_of (slot_t *slot, uint64_t hash, bytes_t key)
{
    entry_t *entry = slot ? index_entry (atomic_load_explicit (slot, memory_order_relaxed)) : NULL;
    return (lookup_t) { key, hash, slot, entry };
}

lookup_t
store_find (const store_t *self, uint64_t hash, bytes_t key)
{
    return s_place_of (index_find (&self->index, hash, key), hash, key);
}

lookup_t
store_find_hinted (const store_t *self, uint64_t hash, bytes_t key, const index_hint_t *hint)
{
    return s_place_of (index_find_hinted (&self->index, hash, key, hint), hash, key);
}

//  Adds `part` to a total and to those that include it. `sign` is 1, or -1 to subtract.
static void
s_add_usage (usage_t *total, const usage_t *part, int sign)
{
    for (usage_t *at = total; at; at = at->all) {
        at->entries += (uint64_t) sign * part->entries;
        at->used_bytes += (size_t) sign * part->used_bytes;
        at->expiring += (uint64_t) sign * part->expiring;
        at->expiring_bytes += (size_t) sign * part->expiring_bytes;
    }
}

void
usage_move (usage_t *self, usage_t *to)
{
    s_add_usage (self->all, self, -1);
    self->all = to;
    s_add_usage (to, self, 1);
}

void
store_count (store_t *self, usage_t *tally)
{
    usage_t own = { .used_bytes = self->used_bytes, .all = self->tally };
    if (!self->hidden) {
        own.entries = self->index.live;
        own.expiring = self->expiring;
        own.expiring_bytes = self->expiring_bytes;
    }
    usage_move (&own, tally);
    self->tally = tally;
}

static inline void
s_add_expiring (store_t *self, uint64_t entries, size_t bytes)
{
    self->expiring += entries;
    self->pool->expiring += entries;
    if (self->hidden)
        return;
    self->expiring_bytes += bytes;
    for (usage_t *at = self->tally; at; at = at->all) {
        at->expiring += entries;
        at->expiring_bytes += bytes;
    }
}

static inline void
s_add_up (store_t *self, size_t data, size_t used)
{
    self->data_bytes += data;
    self->used_bytes += used;
    self->pool->data_bytes += data;
    self->pool->used_bytes += used;
    self->pool->hidden_growth += self->hidden ? used : 0;
    if (self->transient)
        self->pool->transient_bytes += used;
    if (self->pool->tallies) {
        store_tally_t *tally = &self->pool->tallies[self->partition];
        tally->data_bytes += data;
        tally->used_bytes += used;
    }
    for (usage_t *at = self->tally; at; at = at->all)
        at->used_bytes += used;
}

static inline void
s_note_hidden (store_t *self, const entry_t *entry, bool exists)
{
    if (self->hidden && self->pool->observer)
        self->pool->observer->note_hidden (self->pool->observer_arg, self, entry, exists);
}

static inline void
s_note_head (store_t *self, const lookup_t *place, bool exists)
{
    if (entry_is_collection (place->entry) && self->pool->observer)
        self->pool->observer->note_head (self->pool->observer_arg, self, place->hash, place->entry, exists);
}

static inline void
s_add_table_node (store_t *self, bytes_t key, size_t nodes, size_t bytes)
{
    if (self->hidden && self->pool->is_table_node && self->pool->is_table_node (key)) {
        self->table_nodes += nodes;
        self->table_bytes += bytes;
    }
}

//  Adds an entry to the accounting, or removes it.
static void
s_account (store_t *self, const entry_t *entry, bool add)
{
    bytes_t key, value;
    entry_parts (entry, &key, &value);
    size_t sign = add ? 1 : (size_t) -1;
    size_t used = sign * slab_block_size (entry_size (entry));
    bool expires = entry_deadline (entry) != 0;
    s_add_up (self, sign * (key.size + value.size), used);
    if (expires)
        s_add_expiring (self, add ? 1 : UINT64_MAX, used);
    if (entry_is_collection (entry) && self->pool->queue_bytes) {
        size_t elements = sign * self->pool->node_elements (value);
        self->queue_bytes += sign * self->pool->queue_bytes (value);
        self->node_elements += elements;
        self->expiring_node_elements += expires ? elements : 0;
    }
    s_add_table_node (self, key, sign, used);
    s_note_hidden (self, entry, add);
}

//  True if replacing one entry with the other changes none of the totals, and no observer needs to know.
static inline bool
s_counts_the_same (const store_t *self, const entry_t *old, const entry_t *entry)
{
    return !self->hidden && !entry_is_collection (old) && !entry_is_collection (entry)
           && entry_value (old).size == entry_value (entry).size && entry_size (old) == entry_size (entry)
           && !entry_deadline (old) == !entry_deadline (entry);
}

//  Replaces the value in place if it fits into the entry's block and no reader can be using it.
static bool
s_set_in_place (store_t *self, lookup_t *place, bytes_t first, bytes_t second, uint64_t life,
                uint64_t version)
{
    entry_t *entry = place->entry;
    size_t value_size = first.size + second.size;
    bytes_t key, value;
    entry_parts (entry, &key, &value);
    if (reclaim_deferred (self->pool->reclaim) || self->pool->undo.is_open
        || entry_is_wide (key.size, value_size) || key.data != entry->data || value_size > SLAB_SMALL_MAX
        || slab_block_size (entry_size_for (key.size, value_size)) != slab_block_size (entry_size (entry)))
        return false;
    s_account (self, entry, false);
    uint32_t marks = entry_marks (entry);
    uint8_t *at = entry_lay_out (entry, key.size, value_size) + key.size;
    entry_set_marks (entry, marks);
    if (first.size)
        memmove (at, first.data, first.size); // APPEND: first is the present value
    if (second.size)
        memcpy (at + first.size, second.data, second.size);
    atomic_store_explicit (&entry->version, version, memory_order_relaxed);
    atomic_store_explicit (&entry->life, life, memory_order_relaxed);
    s_account (self, entry, true);
    index_replace (place->slot, entry, index_code (entry_deadline (entry)));
    return true;
}

//  If `second` has a size but no data, the caller fills in those bytes.
static entry_t *
s_new_entry (store_t *self, bytes_t key, bytes_t first, bytes_t second, uint64_t life, uint64_t deadline,
             uint64_t version, uint32_t flags)
{
    size_t value_size = first.size + second.size;
    bool far = deadline > ENTRY_DEADLINE_MAX;
    size_t size = far     ? ENTRY_FAR_HEAD + key.size + value_size
                  : flags ? ENTRY_HEAD + 8 + key.size + value_size
                          : entry_size_for (key.size, value_size);
    entry_t *entry = slab_alloc (self->pool->heap, flags & ENTRY_PADDED ? entry_padded_size (size) : size);
    if (!entry)
        return NULL;
    atomic_store_explicit (&entry->version, version, memory_order_relaxed);
    atomic_store_explicit (&entry->life, life, memory_order_relaxed);
    uint8_t *at = far     ? entry_lay_out_far (entry, key.size, value_size, deadline, flags)
                  : flags ? entry_lay_out_wide (entry, key.size, value_size, flags)
                          : entry_lay_out (entry, key.size, value_size);
    if (key.size)
        memcpy (at, key.data, key.size);
    if (first.size)
        memcpy (at + key.size, first.data, first.size);
    if (second.size && second.data)
        memcpy (at + key.size + first.size, second.data, second.size);
    return entry;
}

static void
s_retire (store_t *self, entry_t *entry)
{
    reclaim_later (self->pool->reclaim, s_entry_free, self->pool->heap, entry, entry_size (entry));
}

//  A head or node that already has the new version was written since the undo log was opened. Keeping each
//  of its intermediate states would cost a whole node for every element that is added.
static bool
s_needs_undo (const store_t *self, const entry_t *old, uint64_t version)
{
    return self->pool->undo.is_open && entry_version (old) != version;
}

static void
s_note (store_t *self, undo_kind_t kind, entry_t *old)
{
    undo_log_push (&self->pool->undo, (undo_t) { .kind = kind,
                                                 .store = self,
                                                 .entry = old,
                                                 .version = entry_version (old),
                                                 .deadline = entry_deadline (old) });
}

static void
s_note_added (store_t *self, bytes_t key)
{
    undo_log_push (&self->pool->undo,
                   (undo_t) { .kind = UNDO_ADDED, .store = self, .key_size = (uint32_t) key.size });
    buf_add (&self->pool->undo.keys, key.data, key.size);
}

//  The `life` field of the new entry. Replacing an entry keeps its access data for eviction.
static uint64_t
s_life_after (const store_t *self, const lookup_t *place, uint64_t deadline, uint32_t clock)
{
    if (!place->entry)
        return entry_life (deadline, clock);
    store_touch (self, place->entry, clock);
    return entry_life (deadline, entry_access (place->entry));
}

static inline bool
s_set (store_t *self, lookup_t *place, bytes_t first, bytes_t second, uint64_t version, uint64_t deadline,
       uint32_t clock, uint32_t flags)
{
    uint64_t life = s_life_after (self, place, deadline, clock);
    if (place->entry && !flags && deadline <= ENTRY_DEADLINE_MAX
        && s_set_in_place (self, place, first, second, life, version))
        return true;
    entry_t *entry = s_new_entry (self, place->key, first, second, life, deadline, version, flags);
    if (!entry)
        return false;
    bool changes_totals = !place->entry || !s_counts_the_same (self, place->entry, entry);
    if (place->entry) {
        entry_set_marks (entry, entry_marks (place->entry));
        if (changes_totals)
            s_account (self, place->entry, false);
        index_replace (place->slot, entry, index_code (deadline));
        if (self->pool->undo.is_open
            && (!entry_is_collection (place->entry) || s_needs_undo (self, place->entry, version)))
            s_note (self, UNDO_REPLACED, place->entry);
        else
            s_retire (self, place->entry);
    } else {
        if (!index_add (&self->index, place->hash, entry, index_code (deadline))) {
            slab_free (self->pool->heap, entry, entry_size (entry));
            return false;
        }
        if (self->pool->undo.is_open)
            s_note_added (self, place->key);
        s_tally_entries (self, 1);
        place->slot = NULL; // Rarely needed; the next search finds it
    }
    place->entry = entry;
    if (changes_totals)
        s_account (self, entry, true);
    return true;
}

bool
store_set (store_t *self, lookup_t *place, bytes_t first, bytes_t second, uint64_t version, uint64_t deadline,
           uint32_t clock)
{
    return s_set (self, place, first, second, version, deadline, clock, 0);
}

bool
store_set_typed (store_t *self, lookup_t *place, bytes_t value, bool is_collection, uint64_t version,
                 uint64_t deadline, uint32_t clock)
{
    if (!s_set (self, place, value, bytes_of (NULL, 0), version, deadline, clock,
                is_collection ? ENTRY_COLLECTION : 0))
        return false;
    s_note_head (self, place, true);
    return true;
}

bool
store_reserve (store_t *self, const entry_t *entry, size_t value_size, uint64_t version, entry_t **spare_p)
{
    size_t key_size = entry_key (entry).size, size = entry_size_for (key_size, value_size);
    *spare_p = NULL;
    if (slab_block_size (size) == slab_block_size (entry_size (entry))
        && entry_key (entry).data == entry->data && !s_needs_undo (self, entry, version))
        return true;
    if ((*spare_p = slab_alloc (self->pool->heap, size)))
        entry_lay_out (*spare_p, key_size, value_size);
    return *spare_p != NULL;
}

void
store_unreserve (store_t *self, entry_t *spare)
{
    slab_free (self->pool->heap, spare, entry_size (spare));
}

void
store_overwrite (store_t *self, lookup_t *place, entry_t *spare, bytes_t value, uint64_t version)
{
    entry_t *old = place->entry, *entry = spare ? spare : old;
    bytes_t key = entry_key (old);
    uint64_t deadline = entry_deadline (old);
    size_t old_size = entry_value (old).size, old_block = slab_block_size (entry_size (old));
    uint8_t *at = entry_lay_out (entry, key.size, value.size);
    memcpy (at + key.size, value.data, value.size);
    atomic_store_explicit (&entry->version, version, memory_order_relaxed);
    if (spare) {
        memcpy (at, key.data, key.size);
        atomic_store_explicit (&entry->life, entry_life (deadline, 0), memory_order_relaxed);
        index_replace (place->slot, entry, index_code (deadline));
        if (s_needs_undo (self, old, version))
            s_note (self, UNDO_REPLACED, old);
        else
            slab_free (self->pool->heap, old, entry_size (old));
    }
    place->entry = entry;
    size_t growth = spare ? slab_block_size (entry_size (entry)) - old_block : 0;
    s_add_up (self, value.size - old_size, growth);
    if (growth)
        s_add_table_node (self, entry_key (entry), 0, growth);
}

bool
store_add (store_run_t *run, uint64_t hash, const index_hint_t *hint, bytes_t data, size_t key_size,
           uint64_t version, uint64_t deadline, uint32_t clock)
{
    store_t *self = run->store;
    size_t value_size = data.size - key_size, size = entry_size_for (key_size, value_size);
    slot_t *slot = deadline <= ENTRY_DEADLINE_MAX ? index_vacancy (&self->index, hash, hint) : NULL;
    entry_t *entry = slot ? slab_alloc (self->pool->heap, size) : NULL;
    if (!entry)
        return false;
    atomic_store_explicit (&entry->version, version, memory_order_relaxed);
    atomic_store_explicit (&entry->life, entry_life (deadline, clock), memory_order_relaxed);
    uint8_t *at = entry_lay_out (entry, key_size, value_size);
    if (data.size)
        memcpy (at, data.data, data.size);
    index_fill (&self->index, slot, hash, entry, index_code (deadline));
    s_note_hidden (self, entry, true);
    s_add_table_node (self, bytes_of (at, key_size), 1, slab_block_size (size));
    run->entries++;
    run->expiring += deadline != 0;
    run->expiring_bytes += deadline ? slab_block_size (size) : 0;
    run->data_bytes += data.size;
    run->used_bytes += slab_block_size (size);
    return true;
}

void
store_end_run (store_run_t *run)
{
    store_t *self = run->store;
    s_tally_entries (self, run->entries);
    s_add_up (self, run->data_bytes, run->used_bytes);
    s_add_expiring (self, run->expiring, run->expiring_bytes);
    *run = (store_run_t) { .store = self };
}

static void
s_retime (store_t *self, const lookup_t *place, uint64_t version, uint64_t deadline)
{
    entry_t *entry = place->entry;
    s_account (self, entry, false);
    atomic_store_explicit (&entry->version, version, memory_order_relaxed);
    //  A local reader that sees the deadline also sees its version
    atomic_store_explicit (&entry->life, entry_life (deadline, entry_access (entry)), memory_order_release);
    s_account (self, entry, true);
    index_replace (place->slot, entry, index_code (deadline));
}

bool
store_set_deadline (store_t *self, lookup_t *place, uint64_t version, uint64_t deadline)
{
    entry_t *entry = place->entry;
    assert (entry);
    bool is_undoable = self->pool->undo.is_open;
    //  A far deadline needs a larger entry, and s_needs_undo relies on old heads keeping their versions.
    if (deadline > ENTRY_DEADLINE_MAX || (is_undoable && entry_is_collection (entry))) {
        if (store_set_typed (self, place, entry_value (entry), entry_is_collection (entry), version, deadline,
                             entry_access (entry)))
            return true;
        if (is_undoable)
            return false;
        deadline = ENTRY_DEADLINE_MAX; // Without memory, 139 years must do
    }
    if (is_undoable)
        s_note (self, UNDO_RETIMED, entry);
    s_retime (self, place, version, deadline);
    return true;
}

static size_t
s_value_offset (const entry_t *entry)
{
    return (size_t) (entry_value (entry).data - (const uint8_t *) entry);
}

bool
store_patch_fits (const entry_t *entry, size_t size, uint64_t deadline)
{
    size_t after = s_value_offset (entry) + size;
    if (entry_has_flag (entry, ENTRY_PADDED))
        after = entry_padded_size (after);
    return deadline <= ENTRY_DEADLINE_MAX && slab_block_size (after) == slab_block_size (entry_size (entry));
}

//  Small strings need no padding, because their size classes leave about as much room.
bool
store_patch_pads (const entry_t *entry, size_t size, uint64_t deadline)
{
    return size > SLAB_SMALL_MAX && size > entry_value (entry).size
           && !store_patch_fits (entry, size, deadline);
}

static void
s_patch_in_place (store_t *self, const lookup_t *place, bytes_t patch, uint64_t version, uint64_t deadline)
{
    entry_t *entry = place->entry;
    size_t before = entry_value (entry).size, after = string_patch_size (patch);
    string_patch_apply (patch, (uint8_t *) entry + s_value_offset (entry), before);
    entry_resize_value (entry, (uint32_t) after);
    s_add_up (self, after - before, 0);
    s_retime (self, place, version, deadline);
}

static bool
s_note_patched (store_t *self, entry_t *entry, bytes_t patch)
{
    undo_log_t *undo = &self->pool->undo;
    size_t start = undo->keys.size;
    string_patch_invert (&undo->keys, patch, entry_value (entry));
    if (undo->keys.failed) {
        undo->keys.failed = false;
        undo->keys.size = start;
        return false;
    }
    undo_log_push (undo, (undo_t) { UNDO_PATCHED, (uint32_t) (undo->keys.size - start), self, entry,
                                    entry_version (entry), entry_deadline (entry) });
    return true;
}

bool
store_patch (store_t *self, lookup_t *place, bytes_t patch, uint64_t version, uint64_t deadline,
             uint32_t clock)
{
    if (entry_has_flag (place->entry, ENTRY_MUTABLE)
        && store_patch_fits (place->entry, string_patch_size (patch), deadline)) {
        if (self->pool->undo.is_open && !s_note_patched (self, place->entry, patch))
            return false;
        store_touch (self, place->entry, clock);
        s_patch_in_place (self, place, patch, version, deadline);
        return true;
    }
    size_t size = string_patch_size (patch);
    bytes_t kept = entry_value (place->entry);
    kept.size = kept.size < size ? kept.size : size;
    uint32_t flags = ENTRY_MUTABLE | (store_patch_pads (place->entry, size, deadline) ? ENTRY_PADDED : 0);
    if (!s_set (self, place, kept, (bytes_t) { .size = size - kept.size }, version, deadline, clock, flags))
        return false;
    //  Local readers can already find the new entry, but they never read a mutable value.
    string_patch_apply (patch, (uint8_t *) place->entry + s_value_offset (place->entry), kept.size);
    return true;
}

void
store_remove (store_t *self, lookup_t *place)
{
    s_note_head (self, place, false);
    s_account (self, place->entry, false);
    s_tally_entries (self, -UINT64_C (1));
    index_remove (&self->index, place->slot);
    if (self->pool->undo.is_open) {
        s_note (self, UNDO_REMOVED, place->entry);
        self->index.returning++;
    } else
        s_retire (self, place->entry);
    place->slot = NULL;
    place->entry = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Closing the undo log

void
store_keep_changes (pool_t *pool)
{
    undo_t item;
    pool->undo.is_open = false;
    while (undo_log_pop (&pool->undo, &item)) {
        item.store->index.returning -= item.kind == UNDO_REMOVED;
        if (item.kind == UNDO_REPLACED && item.store->hidden) // Local readers never look there
            slab_free (pool->heap, item.entry, entry_size (item.entry));
        else if (item.kind == UNDO_REPLACED || item.kind == UNDO_REMOVED)
            s_retire (item.store, item.entry);
    }
}

static void
s_put_back (store_t *self, const lookup_t *place, entry_t *old)
{
    unsigned code = index_code (entry_deadline (old));
    if (place->entry) {
        s_account (self, place->entry, false);
        index_replace (place->slot, old, code);
        s_retire (self, place->entry);
    } else {
        index_restore (&self->index, place->hash, old, code);
        s_tally_entries (self, 1);
        s_note_head (self, &(lookup_t) { .hash = place->hash, .entry = old }, true);
    }
    s_account (self, old, true);
}

void
store_roll_back (pool_t *pool)
{
    undo_t item;
    pool->undo.is_open = false;
    while (undo_log_pop (&pool->undo, &item)) {
        bytes_t key = undo_log_key (&pool->undo, &item);
        lookup_t place = store_find (item.store, hash_key (pool->secret, key), key);
        assert (place.entry || item.kind == UNDO_REMOVED);
        if (item.kind == UNDO_ADDED)
            store_remove (item.store, &place);
        else if (item.kind == UNDO_RETIMED)
            s_retime (item.store, &place, item.version, item.deadline);
        else if (item.kind == UNDO_PATCHED)
            s_patch_in_place (item.store, &place,
                              bytes_of (pool->undo.keys.data + pool->undo.keys.size, item.key_size),
                              item.version, item.deadline);
        else
            s_put_back (item.store, &place, item.entry);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Expiry

typedef struct {
    store_t *store;
    uint64_t now;
    size_t removed;
} s_sweep_t;

static void
s_sweep_one (void *arg, slot_t *slot, entry_t *entry)
{
    s_sweep_t *sweep = arg;
    if (!entry_expired (entry, sweep->now))
        return;
    lookup_t place = { .slot = slot, .entry = entry };
    pool_t *pool = sweep->store->pool;
    size_t size = entry_size (entry);
    if (pool->expire && !pool->expire (pool->expire_arg, sweep->store, &place, sweep->now)) {
        sweep->store->sweep_rehash = UINT64_MAX; // Not removed: the next round must start from the same time
        return;
    }
    if (place.entry)
        store_remove (sweep->store, &place);
    sweep->removed += 1 + size / S_FREE_BYTES; // Large entries take longer
}

void
store_each_expiring (store_t *self, index_sweep_fn *visit, void *arg)
{
    uint64_t place = 0;
    do
        place = index_sweep (&self->index, place, 1u << 16, (index_codes_t) { 0, 254 }, visit, arg);
    while (place);
}

size_t
store_sweep (store_t *self, uint64_t now, uint32_t buckets, size_t most, uint32_t *looked)
{
    s_sweep_t sweep = { self, now, 0 };
    if (self->expiring == 0) {
        self->sweep_place = 0;
        self->sweep_tick = now >> 12;
        return 0;
    }
    uint32_t slice = 16; // Buckets between checks of the number removed
    while (buckets && sweep.removed < most) {
        if (self->sweep_place == 0) {
            self->sweep_next = now >> 12;
            self->sweep_rehash = index_moving (&self->index) ? UINT64_MAX : self->index.rehashes;
        }
        //  A deadline set during the last round, in a part already swept, may be one tick older
        uint64_t first = self->sweep_tick ? self->sweep_tick - 1 : 0;
        uint64_t span = (now >> 12) - first;
        index_codes_t codes = { (unsigned) (first % 255), span > 254 ? 254 : (unsigned) span };
        uint32_t count = buckets < slice ? buckets : slice;
        self->sweep_place = index_sweep (&self->index, self->sweep_place, count, codes, s_sweep_one, &sweep);
        buckets -= count;
        *looked += count;
        if (self->sweep_place == 0) {
            //  Entries moved during the round may have been missed: start from the same time again
            if (self->sweep_rehash == self->index.rehashes)
                self->sweep_tick = self->sweep_next;
            break;
        }
    }
    return sweep.removed;
}

//  ------------------------------------------------------------------------------------------------
//  Compaction

typedef struct {
    store_t *store;
    size_t moved;
} s_compact_t;

static void
s_compact_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_compact_t *compact = arg;
    pool_t *pool = compact->store->pool;
    size_t size = entry_size (entry);
    (void) hash;
    if (!slab_is_sparse (pool->heap, entry, size))
        return;
    entry_t *copy = slab_alloc (pool->heap, size);
    if (!copy)
        return;
    bytes_t key, value;
    entry_parts (entry, &key, &value);
    atomic_store_explicit (&copy->version, entry_version (entry), memory_order_relaxed);
    atomic_store_explicit (&copy->life, entry_life (entry_deadline (entry), entry_access (entry)),
                           memory_order_relaxed);
    atomic_store_explicit (&copy->sizes, atomic_load_explicit (&entry->sizes, memory_order_relaxed),
                           memory_order_relaxed);
    memcpy (copy->data, entry->data, size - ENTRY_HEAD);
    index_replace (slot, copy, index_code (entry_deadline (entry)));
    s_retire (compact->store, entry);
    compact->moved++;
}

size_t
store_compact (store_t *self, uint64_t *position, uint32_t buckets)
{
    s_compact_t compact = { self, 0 };
    while (buckets-- && *position < INDEX_END)
        *position = index_visit (&self->index, *position, s_compact_one, &compact);
    return compact.moved;
}
