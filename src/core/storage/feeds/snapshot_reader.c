//  snapshot_reader: see snapshot_reader.h.
//  SPDX-License-Identifier: MPL-2.0
#include "snapshot_reader.h"

#include <stdlib.h>

#include "base/fault_rules.h"
#include "storage/maps/map.h"
#include "data/backup_files/snapshot_chunk.h"

#define S_PIECE_BUCKETS 4096 // Buckets scanned for one piece, if few entries qualify
#define S_LOCK_PIECES 2      // Pieces of the lock table that are encoded at a time
#define S_HISTORY_PIECES 2   // Pieces of history that are encoded at a time
#define S_RESULT_PIECES 4    // Pieces of results that are encoded at a time

void
snapshot_reader_begin (snapshot_reader_t *self, uint64_t base, size_t most)
{
    *self = (snapshot_reader_t) { .base = base, .newest = base, .most = most };
}

void
snapshot_reader_end (snapshot_reader_t *self)
{
    buf_clear (&self->large);
    buf_clear (&self->items);
    buf_clear (&self->omitted);
    lock_reader_close (&self->locks);
    range_sums_end (&self->ranges);
}

bool
snapshot_reader_compare (snapshot_reader_t *self, storage_t *storage, const partition_t *part, uint64_t since,
                         uint64_t wanted)
{
    self->stage = SNAPSHOT_READER_AT_SUMS;
    return range_sums_begin (&self->ranges, storage, part, since, wanted);
}

bool
snapshot_reader_narrow (snapshot_reader_t *self, bytes_t differ)
{
    if (!range_sums_accept (&self->ranges, differ))
        return false;
    self->stage = SNAPSHOT_READER_AT_ENTRIES;
    return true;
}

void
snapshot_reader_forget_large (snapshot_reader_t *self)
{
    if (self->large_at < self->large.size)
        return;
    buf_clear (&self->large);
    self->large_at = 0;
    self->large_waits = false;
}

uint64_t
snapshot_reader_estimate (storage_t *storage, const partition_t *part)
{
    uint32_t local = (uint32_t) (part - storage->partitions);
    uint64_t bytes = part->sessions.bytes + part->locks.bytes;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)); number++) {
        const store_t *store = map_store (map, local);
        if (store)
            bytes += store->data_bytes + store_entries (store) * SNAPSHOT_CHUNK_ENTRY_HEAD
                     + store->expiring * 8;
    }
    return bytes;
}

//  ------------------------------------------------------------------------------------------------
//  Reading one bucket

typedef struct {
    snapshot_reader_t *reader;
    buf_t *out;
    size_t full;        // Maximum size of out
    uint32_t buckets;   // Buckets left to scan
    uint64_t low, last; // Range of hashes, inclusive
    uint64_t now;
    const access_clock_t *ages;
    const locks_t *locks;
    bytes_t map;
    uint64_t entries;
    bool overflows;
    bool made_large;
} s_visit_t;

static inline void
s_describe (const s_visit_t *visit, const entry_t *entry, snapshot_chunk_entry_t *item)
{
    uint64_t deadline = entry_deadline (entry);
    entry_parts (entry, &item->key, &item->value);
    item->version = entry_version (entry);
    item->is_collection = entry_is_collection (entry);
    //  An expired entry gets a TTL of 1 ms: only the primary's log entry may remove it, not the copy's clock
    item->left = deadline == 0 ? 0 : deadline > visit->now ? deadline - visit->now : 1;
    item->age = (uint32_t) (access_clock_since (visit->ages, entry_access (entry))
                            >> ACCESS_CLOCK_TICK_SHIFT);
}

//  Entries changed since the snapshot began reach the learner through the log.
static bool
s_qualifies (const s_visit_t *visit, const entry_t *entry, uint64_t hash)
{
    const snapshot_reader_t *reader = visit->reader;
    uint64_t version = entry_version (entry);
    return hash >= visit->low && hash <= visit->last && version <= reader->newest
           && (reader->ranges.bits == 0 || range_sums_needs (&reader->ranges, hash, version))
           && !(reader->skips_kept
                && (keep_record_covers (visit->locks, visit->map, entry_key (entry), version)
                    || key_is_table_node (visit->map, entry_key (entry))));
}

static void
s_visit_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_visit_t *visit = arg;
    (void) slot;
    if (visit->overflows || !s_qualifies (visit, entry, hash))
        return;
    snapshot_chunk_entry_t item;
    s_describe (visit, entry, &item);
    visit->overflows = visit->out->size + snapshot_chunk_entry_size (&item) > visit->full;
    if (visit->overflows)
        return;
    snapshot_chunk_add_entry (visit->out, &item);
    visit->entries++;
}

//  If a bucket does not fit into one piece, its entries are sent sorted by hash.

typedef struct {
    uint64_t hash; // Must be first, for sorting
    const entry_t *entry;
} s_item_t;

static void
s_collect_one (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_visit_t *visit = arg;
    s_item_t item = { hash, entry };
    (void) slot;
    if (s_qualifies (visit, entry, hash))
        buf_add (&visit->reader->items, &item, sizeof item);
}

//  Appends groups of entries with equal hashes as long as they fit. If the first group is too large, it goes
//  into cut->large. Returns the last hash appended; *any: whether there was one.
static uint64_t
s_add_items (s_visit_t *visit, const snapshot_chunk_map_t *map, bool *any)
{
    snapshot_reader_t *reader = visit->reader;
    const s_item_t *items = (const s_item_t *) (const void *) reader->items.data;
    size_t count = reader->items.size / sizeof *items;
    uint64_t last = 0;
    *any = false;
    for (size_t at = 0, next; at < count; at = next) {
        snapshot_chunk_entry_t item;
        size_t size = 0;
        for (next = at; next < count && items[next].hash == items[at].hash; next++) {
            s_describe (visit, items[next].entry, &item);
            size += snapshot_chunk_entry_size (&item);
        }
        buf_t *out = visit->out;
        if (out->size + size > visit->full) {
            if (*any || reader->large.size)
                break;
            out = &reader->large;
            visit->made_large = true;
            buf_reserve (out, SNAPSHOT_CHUNK_MAP_HEAD + map->name.size + size); // All at once, it may be
                                                                                // large
            snapshot_chunk_add_map (out, map);
        }
        for (size_t i = at; i < next; i++) {
            s_describe (visit, items[i].entry, &item);
            snapshot_chunk_add_entry (out, &item);
            visit->entries++;
        }
        last = items[at].hash;
        *any = true;
        if (visit->made_large)
            break;
    }
    return last;
}

//  Returns the hash to continue at; *any: whether there was anything to read. Its first group may go into
//  cut->large, or must wait until that is free.
static uint64_t
s_split_bucket (s_visit_t *visit, store_t *store, const snapshot_chunk_map_t *map, bool *any)
{
    snapshot_reader_t *reader = visit->reader;
    buf_reset (&reader->items);
    index_visit (&store->index, visit->low >> 32, s_collect_one, visit);
    if (reader->items.failed) {
        visit->out->failed = true;
        return visit->low;
    }
    size_t count = reader->items.size / sizeof (s_item_t);
    if (count)
        qsort (reader->items.data, count, sizeof (s_item_t), bytes_compare8);
    uint64_t last = s_add_items (visit, map, any);
    return *any ? last + 1 : visit->low; // After the highest hash: 0
}

//  ------------------------------------------------------------------------------------------------
//  Reading one map

//  Reads from place->hash until out is full or the map ends; then place->hash is 0. True if the map has more.
static bool
s_read_map (s_visit_t *visit, store_t *store, const snapshot_chunk_map_t *map, snapshot_reader_place_t *place)
{
    buf_t *out = visit->out;
    const range_sums_t *ranges = &visit->reader->ranges;
    visit->low = place->hash;
    while ((ranges->bits == 0 || range_sums_skip (ranges, &visit->low)) && visit->low <= visit->last) {
        size_t before = out->size;
        uint64_t entries = visit->entries;
        visit->overflows = false;
        uint64_t next = index_visit (&store->index, visit->low >> 32, s_visit_one, visit);
        if (visit->overflows) {
            out->size = before;
            visit->entries = entries;
            bool any = false;
            if (entries == 0) { // Otherwise the next piece begins with this bucket
                visit->low = s_split_bucket (visit, store, map, &any);
                visit->reader->large_waits = !any;
            }
            place->hash = visit->low;
            return !any || visit->low != 0;
        }
        if (next == INDEX_END)
            break;
        visit->low = next << 32;
        if (--visit->buckets == 0 && visit->low <= visit->last) {
            place->hash = visit->low;
            return true;
        }
    }
    place->hash = 0;
    return false;
}

static bool
s_is_behind (const snapshot_reader_place_t *place, const snapshot_reader_place_t *end)
{
    return end && (place->map > end->map || (place->map == end->map && place->hash >= end->hash));
}

//  Reads up to `end`, if given.
static void
s_read (storage_t *storage, const partition_t *part, snapshot_reader_place_t *place,
        const snapshot_reader_place_t *end, s_visit_t *visit)
{
    uint32_t local = (uint32_t) (part - storage->partitions);
    buf_t *out = visit->out;
    for (bool more = false; !more && !out->failed && !visit->made_large; place->map += !more) {
        map_t *map = map_numbered (storage, place->map);
        if (!map || s_is_behind (place, end))
            return;
        store_t *store = map_store (map, local);
        if (!store || store_entries (store) == 0) {
            place->hash = 0;
            continue;
        }
        snapshot_chunk_map_t item = { map_name (map), store_entries (store) };
        size_t before = out->size;
        if (visit->entries && before + SNAPSHOT_CHUNK_MAP_HEAD + item.name.size >= visit->full)
            return;
        snapshot_chunk_add_map (out, &item);
        size_t begin = out->size;
        visit->last = end && end->map == place->map ? end->hash - 1 : UINT64_MAX;
        visit->locks = &part->locks;
        visit->map = item.name;
        more = s_read_map (visit, store, &item, place);
        if (out->size == begin)
            out->size = before; // Discard it
        if (end && end->map == place->map)
            return;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Pieces

static bool
s_read_entries (snapshot_reader_t *self, storage_t *storage, partition_t *part, buf_t *out,
                snapshot_reader_piece_t *piece, uint64_t now)
{
    size_t begin = out->size;
    s_visit_t visit = { .reader = self,
                        .out = out,
                        .full = begin + self->most,
                        .buckets = S_PIECE_BUCKETS,
                        .now = now,
                        .ages = &storage->ages };
    *piece = (snapshot_reader_piece_t) { .kind = SNAPSHOT_READER_ENTRIES,
                                         .from = self->place,
                                         .to = self->place };
    self->large_waits = false;
    s_read (storage, part, &piece->to, NULL, &visit);
    if (out->failed || self->large.failed)
        return false;
    self->place = piece->to;
    self->entries += visit.entries;
    self->tired = visit.buckets == 0 && out->size == begin && !visit.made_large;
    if (out->size == begin && !visit.made_large && !self->large_waits && !self->tired)
        self->stage = SNAPSHOT_READER_AT_LOCKS;
    return out->size > begin;
}

static void
s_read_sums (snapshot_reader_t *self, storage_t *storage, const partition_t *part, buf_t *out,
             snapshot_reader_piece_t *piece)
{
    range_sums_t *ranges = &self->ranges;
    *piece = (snapshot_reader_piece_t) { .kind = SNAPSHOT_READER_SUMS,
                                         .flags = CHUNK_SUMS,
                                         .first = ranges->next };
    ranges->next = range_sums_write (ranges, storage, part, ranges->next, self->most, out);
    if (range_sums_done (ranges))
        self->stage = SNAPSHOT_READER_AT_DIFFERENCES;
}

static void
s_read_large (snapshot_reader_t *self, buf_t *out, snapshot_reader_piece_t *piece)
{
    size_t left = self->large.size - self->large_at;
    size_t size = left < self->most ? left : self->most;
    bool continues = size < left || lock_reader_is_open (&self->locks);
    *piece = (snapshot_reader_piece_t) {
        .kind = SNAPSHOT_READER_LARGE,
        .flags = (continues ? CHUNK_MORE : 0) | (self->stage == SNAPSHOT_READER_AT_LOCKS ? CHUNK_LOCKS : 0)
                 | (self->stage == SNAPSHOT_READER_AT_HISTORY ? CHUNK_HISTORY : 0)
                 | (self->stage == SNAPSHOT_READER_AT_RESULTS ? CHUNK_RESULTS : 0),
        .begin = self->large_at,
        .end = self->large_at + size
    };
    buf_add (out, self->large.data + piece->begin, size);
    if (out->failed)
        return;
    self->large_at = piece->end;
    if (self->stage == SNAPSHOT_READER_AT_LOCKS && !continues)
        self->stage = SNAPSHOT_READER_AT_HISTORY;
}

//  The last log entry whose effect is in the tables.
static uint64_t
s_applied (const partition_t *part)
{
    return part->role == ROLE_PRIMARY ? part->sequence : part->commit;
}

//  Locks cannot be read a second time, so they stay in the buffer for large entries until they have arrived.
static void
s_load_locks (snapshot_reader_t *self, partition_t *part, uint64_t now)
{
    if (self->large.size)
        self->large_waits = self->large_at == self->large.size;
    else if (LEFT_OUT (locks_move))
        locks_encode (&(locks_t) { .held = 0 }, s_applied (part), LOCKS_FOR_REPLICA, now, &self->large);
    else if (lock_reader_is_open (&self->locks)
             || lock_reader_open (&self->locks, &part->locks, s_applied (part), LOCKS_FOR_REPLICA, now))
        lock_reader_read (&self->locks, S_LOCK_PIECES * self->most, &self->large);
    else
        self->large.failed = true;
    self->tired = self->large.size == 0 && !self->large.failed;
}

//  The history is sent through the same buffer, because one change may be larger than a piece.
static void
s_load_history (snapshot_reader_t *self, const storage_t *storage, const partition_t *part, uint64_t now)
{
    uint32_t local = (uint32_t) (part - storage->partitions);
    if (storage->histories.partitions[local].count && !LEFT_OUT (history_moves)) {
        self->large_waits = self->large.size != 0;
        if (self->large_waits)
            return;
        //  A member's checkpoint has values that are newer than its base. Replay cannot tell from those what
        //  an earlier edit produced, so the history must reach as far as they do.
        uint64_t recorded = storage->histories.partitions[local].applied;
        if (!self->history.upto && self->newest > self->base && !LEFT_OUT (history_checkpoint))
            self->history.upto = recorded > s_applied (part) ? recorded : s_applied (part);
        history_chunk_write (&storage->histories, local, self->base, &self->history,
                             S_HISTORY_PIECES * self->most, now, &self->large);
        if (self->large.size || self->large.failed)
            return;
    }
    self->stage = SNAPSHOT_READER_AT_SESSIONS;
}

//  Returns the position after the sessions that it has appended to out.
static uint64_t
s_write_sessions (snapshot_reader_t *self, const partition_t *part, const snapshot_reader_piece_t *piece,
                  size_t most, buf_t *out)
{
    uint64_t next = dedup_encode (&part->sessions, piece->first, piece->next, most, out,
                                  LEFT_OUT (large_results_move) ? NULL : &self->omitted);
    out->failed = out->failed || self->omitted.failed;
    self->omitted.failed = false;
    return next;
}

//  Replication 9, rule 3: sessions come last.
static void
s_read_sessions (snapshot_reader_t *self, const partition_t *part, buf_t *out, snapshot_reader_piece_t *piece)
{
    *piece = (snapshot_reader_piece_t) { .kind = SNAPSHOT_READER_SESSIONS,
                                         .flags = CHUNK_SESSIONS,
                                         .first = self->sessions_at };
    if (LEFT_OUT (sessions_move))
        dedup_encode (&(dedup_t) { .floor = part->sessions.floor }, 0, 0, 1, out, NULL);
    else
        piece->next = s_write_sessions (self, part, piece, self->most, out);
    if (out->failed)
        return;
    self->sessions_at = piece->next;
    if (piece->next == 0)
        self->stage = SNAPSHOT_READER_AT_LAST;
}

static int
s_compare_requests (const void *one, const void *other)
{
    return memcmp (one, other, sizeof (request_key_t));
}

//  A piece of sessions that was read again has listed its requests again, and a large result must not be sent
//  twice. The list is final once the learner has all of those pieces.
static void
s_begin_results (snapshot_reader_t *self)
{
    request_key_t *requests = (request_key_t *) self->omitted.data;
    size_t count = self->omitted.size / sizeof *requests, unique = 1;
    qsort (requests, count, sizeof *requests, s_compare_requests);
    for (size_t at = 1; at < count; at++)
        if (s_compare_requests (&requests[at], &requests[unique - 1]) != 0)
            requests[unique++] = requests[at];
    self->omitted.size = unique * sizeof *requests;
    self->stage = SNAPSHOT_READER_AT_RESULTS;
}

//  A result can be as large as an element, so results are sent through the buffer for large entries too.
static void
s_load_results (snapshot_reader_t *self, const partition_t *part)
{
    self->large_waits = self->large.size != 0;
    if (self->large_waits)
        return;
    const request_key_t *requests = (const request_key_t *) self->omitted.data;
    size_t left = self->omitted.size / sizeof *requests - self->omitted_at;
    size_t done = dedup_encode_results (&part->sessions, requests + self->omitted_at, left,
                                        S_RESULT_PIECES * self->most, &self->large);
    if (self->large.failed)
        return;
    self->omitted_at += done;
    if (self->large.size)
        return;
    buf_clear (&self->omitted);
    self->stage = SNAPSHOT_READER_AT_LAST;
}

static void
s_write_last (const partition_t *part, buf_t *out)
{
    dedup_encode (&(dedup_t) { .floor = part->sessions.floor }, 0, 0, 1, out, NULL);
    if (!LEFT_OUT (jumps_move))
        jumps_encode (part->jumps, out);
}

//  Sent only when all other pieces have arrived.
static void
s_read_last (snapshot_reader_t *self, const partition_t *part, buf_t *out, snapshot_reader_piece_t *piece)
{
    *piece = (snapshot_reader_piece_t) { .kind = SNAPSHOT_READER_LAST, .flags = CHUNK_SESSIONS | CHUNK_LAST };
    s_write_last (part, out);
    if (!out->failed)
        self->stage = SNAPSHOT_READER_AT_END;
}

bool
snapshot_reader_next (snapshot_reader_t *self, storage_t *storage, partition_t *part, buf_t *out,
                      snapshot_reader_piece_t *piece, bool all_there, uint64_t now)
{
    size_t begin = out->size;
    self->upto = part->sequence;
    if (self->stage == SNAPSHOT_READER_AT_SUMS)
        s_read_sums (self, storage, part, out, piece);
    if (self->large_at == self->large.size && self->stage == SNAPSHOT_READER_AT_ENTRIES)
        s_read_entries (self, storage, part, out, piece, now);
    if (self->stage == SNAPSHOT_READER_AT_LOCKS && !out->failed && out->size == begin)
        s_load_locks (self, part, now);
    if (self->stage == SNAPSHOT_READER_AT_HISTORY && self->large_at == self->large.size)
        s_load_history (self, storage, part, now);
    if (self->stage == SNAPSHOT_READER_AT_LAST && all_there && self->omitted.size)
        s_begin_results (self);
    if (self->stage == SNAPSHOT_READER_AT_RESULTS && self->large_at == self->large.size)
        s_load_results (self, part);
    if (self->large.failed) {
        buf_clear (&self->large);
        out->failed = true;
    }
    if (!out->failed && out->size == begin && self->large_at < self->large.size)
        s_read_large (self, out, piece);
    else if (!out->failed && out->size == begin && self->stage == SNAPSHOT_READER_AT_SESSIONS)
        s_read_sessions (self, part, out, piece);
    else if (!out->failed && self->stage == SNAPSHOT_READER_AT_LAST && all_there)
        s_read_last (self, part, out, piece);
    piece->bytes = out->size - begin;
    return !out->failed && out->size > begin;
}

void
snapshot_reader_again (snapshot_reader_t *self, storage_t *storage, partition_t *part, buf_t *out,
                       const snapshot_reader_piece_t *piece, uint64_t now)
{
    s_visit_t visit = { .reader = self,
                        .out = out,
                        .full = SIZE_MAX,
                        .buckets = UINT32_MAX,
                        .now = now,
                        .ages = &storage->ages };
    snapshot_reader_place_t place = piece->from;
    self->upto = part->sequence;
    if (piece->kind == SNAPSHOT_READER_ENTRIES)
        s_read (storage, part, &place, &piece->to, &visit);
    else if (piece->kind == SNAPSHOT_READER_SUMS)
        range_sums_write (&self->ranges, storage, part, (uint32_t) piece->first, self->most, out);
    else if (piece->kind == SNAPSHOT_READER_LARGE)
        buf_add (out, self->large.data + piece->begin, piece->end - piece->begin);
    else if (piece->kind == SNAPSHOT_READER_SESSIONS)
        s_write_sessions (self, part, piece, SIZE_MAX, out);
    else
        s_write_last (part, out);
}

//  The checkpoint of a cluster member includes entries that change while it is written.
bool
replica_snapshot_needs_value (const storage_t *self, const partition_t *part, uint64_t version)
{
    if (part->disk_state == DISK_CHECKPOINTING && !self->config.member && version <= self->logs.cut->base)
        return true;
    return part->primary.snapshot && part->primary.move.state <= MOVE_SNAPSHOT
           && version <= part->primary.snapshot->base;
}
