//  map_history: see map_history.h.
//  SPDX-License-Identifier: MPL-2.0
#include "map_history.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/prefetch.h"

#define S_RING_MIN 8
#define S_RECORDS_MAX (1u << 30)         // Of one history, so that the ring's size fits 32 bits
#define S_TIME_BIAS (UINT64_C (1) << 62) // Makes negative times sort before the others
#define S_BLOCK_MAX 16384
#define S_BLOCK_SHARE 16  // A block holds this share of a map's history, so little space is unused
#define S_SLACK_SHARE 256 // Trimming in batches may go this share below the limit
#define S_BATCH_SHARE 64  // One batch spans at most this share of the history's age
#define S_CACHE_LINE 64
#define S_WRITE_AHEAD 384 // Bytes that are prefetched after a new record
#define S_READ_AHEAD 32   // Records that are prefetched for a reader
#define S_DROP_AHEAD 8    // Records that are prefetched while older ones are removed

//  Records are allocated in blocks, because they come and go in order. They follow this header. All
//  partitions of a map append to the same block, since a block for each would cost a cache miss per write.
typedef struct history_block {
    uint32_t size, used;
    uint32_t records;   // Those that have not been removed
    uint32_t discarded; // The weight of records that were removed early; it counts until the block is freed
} history_block_t;

typedef struct watched_map {
    hash_link_t link;
    heap_timer_t size; // In histories_t.by_size
    uint64_t bytes;
    timer_heap_t by_oldest; // Its histories that have records
    uint32_t count;
    history_block_t *block; // The one that appended records go into; NULL: none
    bytes_t name;
    map_history_t *histories[]; // By partition; the name follows
} watched_map_t;

//  ------------------------------------------------------------------------------------------------
//  Maps

static watched_map_t *
s_find_map (histories_t *self, bytes_t name)
{
    if (self->last_map && bytes_equal (self->last_map->name, name))
        return self->last_map;
    for (hash_link_t *link = hash_table_find (&self->maps, hash_bytes (name)); link;
         link = hash_table_next (link))
        if (bytes_equal (((watched_map_t *) link)->name, name))
            return self->last_map = (watched_map_t *) link;
    return NULL;
}

static watched_map_t *
s_new_map (histories_t *self, bytes_t name)
{
    if (!hash_table_reserve (&self->maps) || !timer_heap_reserve (&self->by_size, self->maps.count + 1))
        return NULL;
    size_t size = sizeof (watched_map_t) + self->partition_count * sizeof (map_history_t *);
    watched_map_t *map = mem_alloc_zero (1, size + name.size);
    if (!map)
        return NULL;
    memcpy ((uint8_t *) map + size, name.data, name.size);
    map->name = bytes_of ((uint8_t *) map + size, name.size);
    map->link.hash = hash_bytes (name);
    hash_table_add (&self->maps, &map->link);
    timer_heap_set (&self->by_size, &map->size, UINT64_MAX);
    return map;
}

static void
s_free_map_if_unused (histories_t *self, watched_map_t *map)
{
    if (map->count)
        return;
    hash_table_remove (&self->maps, &map->link);
    timer_heap_unset (&self->by_size, &map->size);
    self->last_map = NULL;
    mem_free (map->by_oldest.timers);
    mem_free (map);
}

static const watched_map_t *
s_map_at (const histories_t *self, uint32_t number)
{
    uint8_t *timer = (uint8_t *) self->by_size.timers[number];
    return (watched_map_t *) (void *) (timer - offsetof (watched_map_t, size));
}

bytes_t
histories_map_at (const histories_t *self, uint32_t number)
{
    return s_map_at (self, number)->name;
}

bytes_t
history_map_name (const map_history_t *self)
{
    return self->map->name;
}

//  ------------------------------------------------------------------------------------------------
//  Records

static uint64_t
s_weight (const history_record_t *record)
{
    return (uint64_t) HISTORY_RECORD_OVERHEAD + record->key_size + record->value_size;
}

//  For a removal, `bytes` is negative modulo 2^64.
static void
s_account (histories_t *self, const map_history_t *history, uint64_t bytes)
{
    watched_map_t *map = history->map;
    self->bytes += bytes;
    map->bytes += bytes;
    timer_heap_set (&self->by_size, &map->size, UINT64_MAX - map->bytes);
}

//  Allocates from *block_p, or from a new block that suits a history of that many bytes.
static history_record_t *
s_allocate (history_block_t **block_p, size_t size, uint64_t history_bytes)
{
    history_block_t *block = *block_p;
    size = (size + 7) & ~(size_t) 7;
    if (!block || block->size - block->used < size) {
        uint64_t wanted = history_bytes / S_BLOCK_SHARE;
        size_t records = (size_t) (wanted < S_BLOCK_MAX ? wanted : S_BLOCK_MAX) / size;
        size_t block_size = sizeof *block + size * (records ? records : 1);
        block = mem_alloc (block_size);
        if (!block)
            return NULL;
        *block = (history_block_t) { .size = (uint32_t) block_size, .used = sizeof *block };
        *block_p = block;
    }
    history_record_t *record = (history_record_t *) (void *) ((uint8_t *) block + block->used);
    record->offset = (uint16_t) block->used;
    block->used += (uint32_t) size;
    block->records++;
    //  The next records go into memory that was last used a whole history ago
    for (uint32_t at = block->used; at < block->used + S_WRITE_AHEAD && at < block->size; at += S_CACHE_LINE)
        __builtin_prefetch ((uint8_t *) block + at, 1);
    return record;
}

//  Returns the bytes that no longer count toward the limit. A record that goes `early`, before the records
//  of other partitions around it, frees no memory yet.
static uint64_t
s_free (map_history_t *history, history_record_t *record, bool early)
{
    history_block_t *block = (history_block_t *) (void *) ((uint8_t *) record - record->offset);
    uint64_t weight = s_weight (record);
    if (--block->records) {
        block->discarded += early ? (uint32_t) weight : 0;
        return early ? 0 : weight;
    }
    if (history->map->block == block)
        history->map->block = NULL;
    if (history->prepend_block == block)
        history->prepend_block = NULL;
    weight += block->discarded;
    mem_free (block);
    return weight;
}

static void
s_note_oldest (map_history_t *history)
{
    timer_heap_t *heap = &history->map->by_oldest;
    if (history->count)
        timer_heap_set (heap, &history->oldest, history_record (history, 0)->time + S_TIME_BIAS);
    else
        timer_heap_unset (heap, &history->oldest);
}

static bool
s_resize_ring (map_history_t *history, uint32_t room)
{
    history_record_t **ring = mem_alloc (room * sizeof (history_record_t *));
    if (!ring)
        return false;
    for (uint32_t at = 0; at < history->count; at++)
        ring[at] = history->ring[(history->first + at) & (history->room - 1)];
    mem_free (history->ring);
    history->ring = ring;
    history->room = room;
    history->first = 0;
    return true;
}

//  Also makes room for the record in the ring. NULL: out of memory.
static history_record_t *
s_new_record (map_history_t *history, bool appends, history_position_t position,
              const history_change_t *change)
{
    if (history->count == history->room
        && (history->count == S_RECORDS_MAX
            || !s_resize_ring (history, history->room ? 2 * history->room : S_RING_MIN)))
        return NULL;
    size_t size = sizeof (history_record_t) + change->key.size + change->value.size;
    size += change->transaction ? sizeof change->transaction : 0;
    history_record_t *record = appends ? s_allocate (&history->map->block, size, history->map->bytes)
                                       : s_allocate (&history->prepend_block, size, history->count * size);
    if (!record)
        return NULL;
    *record = (history_record_t) { .offset = record->offset,
                                   .seq = position.seq,
                                   .index = position.index,
                                   .deadline = change->deadline,
                                   .time = change->time,
                                   .key_size = (uint32_t) change->key.size,
                                   .value_size = (uint32_t) change->value.size,
                                   .kind = (uint8_t) (change->kind
                                                      | (change->transaction ? HISTORY_IN_TRANSACTION : 0)) };
    if (change->key.size)
        memcpy (record->data, change->key.data, change->key.size);
    if (change->value.size)
        memcpy (record->data + change->key.size, change->value.data, change->value.size);
    if (change->transaction)
        memcpy (record->data + change->key.size + change->value.size, &change->transaction,
                sizeof change->transaction);
    return record;
}

//  Prefetches the fields of a record, if there is one with that number. They may span two cache lines.
PREFETCH_INLINE void
s_prefetch_record (const map_history_t *history, uint32_t number)
{
    if (number >= history->count)
        return;
    __builtin_prefetch (history_record (history, number));
    __builtin_prefetch (&history_record (history, number)->kind);
}

//  Removes the oldest record, and further ones up to a time while they total less than `most` bytes.
//  With UINT64_MAX as the time, it discards the whole history.
static void
s_drop_oldest (histories_t *self, map_history_t *history, uint64_t until, uint64_t most)
{
    uint64_t bytes = 0;
    for (uint32_t number = 1; number < S_DROP_AHEAD; number++)
        s_prefetch_record (history, number);
    do {
        history_record_t *record = history->ring[history->first];
        s_prefetch_record (history, S_DROP_AHEAD);
        history->floor = (history_position_t) { record->seq, record->index };
        history->first = (history->first + 1) & (history->room - 1);
        history->count--;
        self->records--;
        bytes += s_free (history, record, until == UINT64_MAX);
    } while (history->count && history_record (history, 0)->time + S_TIME_BIAS <= until
             && bytes + s_weight (history_record (history, 0)) < most);
    s_account (self, history, 0 - bytes);
    s_note_oldest (history);
    uint32_t room = history->room;
    while (room > S_RING_MIN && history->count < room / 4)
        room /= 2;
    if (room < history->room)
        (void) s_resize_ring (history, room);
}

static void
s_drop_all (histories_t *self, map_history_t *history)
{
    if (history->count)
        s_drop_oldest (self, history, UINT64_MAX, UINT64_MAX);
}

void
histories_trim (histories_t *self)
{
    while (self->bytes > self->limit) {
        const watched_map_t *map = s_map_at (self, 0); // The largest
        map_history_t *history = (map_history_t *) map->by_oldest.timers[0];
        if (self->bytes - s_weight (history_record (history, 0)) < self->limit)
            return;
        uint64_t oldest = history->oldest.at, latest = self->time + S_TIME_BIAS, records = self->records;
        s_drop_oldest (self, history, oldest + (latest > oldest ? (latest - oldest) / S_BATCH_SHARE : 0),
                       self->limit / S_SLACK_SHARE);
        self->partitions[history->local].has_new_floor = true;
        self->dropped += records - self->records;
    }
}

static void
s_note_change (histories_t *self, map_history_t *history)
{
    partition_histories_t *partition = &self->partitions[history->local];
    if (TAILQ_FIRST (&partition->by_change) == history)
        return;
    TAILQ_REMOVE (&partition->by_change, history, by_change);
    TAILQ_INSERT_HEAD (&partition->by_change, history, by_change);
}

static history_position_t
s_next_position (const map_history_t *history, uint64_t seq)
{
    history_position_t last = history_position (history, history->count);
    return (history_position_t) { seq, last.seq == seq ? last.index + 1 : 1 };
}

void
histories_append (histories_t *self, map_history_t *history, uint64_t seq, const history_change_t *change)
{
    history_position_t position = s_next_position (history, seq);
    history_record_t *record = s_new_record (history, true, position, change);
    if (!record) {
        histories_skip (self, history, seq);
        return;
    }
    history->last = position;
    history->ring[(history->first + history->count++) & (history->room - 1)] = record;
    self->records++;
    //  Reading the sizes from the record would wait until it has been written
    uint64_t weight = (uint64_t) HISTORY_RECORD_OVERHEAD + change->key.size + change->value.size;
    s_account (self, history, weight);
    self->appended += weight;
    if (history->count == 1)
        s_note_oldest (history);
    s_note_change (self, history);
    self->time = change->time;
    if (self->bytes > self->limit)
        histories_trim (self);
}

void
histories_prepend (histories_t *self, map_history_t *history, const history_change_t *change,
                   history_position_t previous)
{
    history_record_t *record = s_new_record (history, false, history->floor, change);
    if (!record)
        return;
    history->first = (history->first - 1) & (history->room - 1);
    history->ring[history->first] = record;
    if (history->count++ == 0)
        history->last = history->floor;
    history->floor = previous;
    self->records++;
    s_account (self, history, s_weight (record));
    s_note_oldest (history);
}

void
histories_restart (histories_t *self, map_history_t *history, history_position_t floor)
{
    s_drop_all (self, history);
    history->floor = floor;
    self->partitions[history->local].has_new_floor = true;
    s_note_change (self, history);
}

void
histories_skip (histories_t *self, map_history_t *history, uint64_t seq)
{
    histories_restart (self, history, s_next_position (history, seq));
}

//  The number of records up to and including a position. Readers are usually near the end, so the search
//  starts there, with steps that double.
static uint32_t
s_count_upto (const map_history_t *self, history_position_t position)
{
    uint32_t low = 0, high = self->count;
    for (uint64_t step = 1; low < high; step = step < high ? 2 * step : step) {
        uint32_t half = (high - low + 1) / 2, probe = high - (step < half ? (uint32_t) step : half);
        history_position_t found = history_position (self, probe + 1);
        if (found.seq < position.seq || (found.seq == position.seq && found.index <= position.index))
            low = probe + 1;
        else
            high = probe;
    }
    return low;
}

uint32_t
history_count_upto (const map_history_t *self, uint64_t seq)
{
    return s_count_upto (self, (history_position_t) { seq, UINT32_MAX });
}

bool
history_seek (const map_history_t *self, history_position_t position, uint32_t *next)
{
    //  A reader that keeps up needs about one record per log entry. Prefetching overlaps those cache misses
    uint64_t behind = self->last.seq - position.seq;
    for (uint32_t back = 0; behind && behind < S_READ_AHEAD && back <= behind && back < self->count; back++)
        s_prefetch_record (self, self->count - 1 - back);
    *next = s_count_upto (self, position);
    return position.seq && history_position_equal (history_position (self, *next), position);
}

static uint32_t
s_count_since (const map_history_t *self, uint64_t time)
{
    uint32_t low = 0, high = self->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (history_record (self, middle)->time + S_TIME_BIAS < time + S_TIME_BIAS)
            low = middle + 1;
        else
            high = middle;
    }
    return self->count - low;
}

//  A map can grow into the free space, and at the cost of the largest map until the two are equal.
unsigned
histories_percent_since (const histories_t *self, const map_history_t *history, uint64_t time)
{
    const watched_map_t *map = history->map;
    uint64_t all = 0, newer = 0, largest = UINT64_MAX - self->by_size.timers[0]->at;
    for (uint32_t at = 0; at < map->by_oldest.count; at++) {
        const map_history_t *other = (const map_history_t *) map->by_oldest.timers[at];
        all += other->count;
        newer += s_count_since (other, time);
    }
    uint64_t unused = self->limit > self->bytes ? self->limit - self->bytes : 0;
    uint64_t room = sooner (map->bytes + unused + (largest - map->bytes) / 2, self->limit);
    return all && room
               ? (unsigned) (100 * (double) newer / (double) all * (double) map->bytes / (double) room)
               : 0;
}

//  ------------------------------------------------------------------------------------------------
//  Histories

bool
histories_init (histories_t *self, uint32_t partitions, uint64_t limit)
{
    *self = (histories_t) { .limit = limit,
                            .abandoned_ms = HISTORY_ABANDONED_MS,
                            .sweep_above = limit / sizeof (map_history_t) };
    self->partitions = mem_alloc_zero (partitions + 1, sizeof (partition_histories_t));
    if (!self->partitions)
        return false;
    self->partition_count = partitions;
    for (uint32_t local = 0; local < partitions; local++) {
        TAILQ_INIT (&self->partitions[local].by_age);
        TAILQ_INIT (&self->partitions[local].by_change);
    }
    return true;
}

void
histories_clear (histories_t *self)
{
    for (uint32_t local = 0; local < self->partition_count; local++)
        histories_remove_partition (self, local);
    hash_table_clear (&self->maps, NULL);
    mem_free (self->by_size.timers);
    mem_free (self->partitions);
    *self = (histories_t) { .limit = 0 };
}

map_history_t *
histories_find (histories_t *self, bytes_t map, uint32_t local)
{
    const watched_map_t *found = self->maps.count ? s_find_map (self, map) : NULL;
    return found ? found->histories[local] : NULL;
}

map_history_t *
histories_open (histories_t *self, bytes_t name, uint32_t local, uint64_t now)
{
    watched_map_t *map = s_find_map (self, name);
    if (map && map->histories[local])
        return map->histories[local];
    if (!map && !(map = s_new_map (self, name)))
        return NULL;
    map_history_t *history = timer_heap_reserve (&map->by_oldest, map->count + 1)
                                 ? mem_alloc (sizeof *history)
                                 : NULL;
    if (!history) {
        s_free_map_if_unused (self, map);
        return NULL;
    }
    *history = (map_history_t) { .map = map, .local = local, .serial = ++self->serial, .polled_at = now };
    partition_histories_t *partition = &self->partitions[local];
    TAILQ_INSERT_TAIL (&partition->by_age, history, by_age);
    TAILQ_INSERT_TAIL (&partition->by_change, history, by_change);
    self->count++;
    partition->count++;
    map->count++;
    return map->histories[local] = history;
}

void
histories_remove (histories_t *self, map_history_t *history)
{
    partition_histories_t *partition = &self->partitions[history->local];
    watched_map_t *map = history->map;
    s_drop_all (self, history);
    TAILQ_REMOVE (&partition->by_age, history, by_age);
    TAILQ_REMOVE (&partition->by_change, history, by_change);
    self->count--;
    partition->count--;
    map->histories[history->local] = NULL;
    map->count--;
    mem_free (history->ring);
    mem_free (history);
    s_free_map_if_unused (self, map);
}

void
histories_remove_partition (histories_t *self, uint32_t local)
{
    for (map_history_t *history = TAILQ_FIRST (&self->partitions[local].by_age), *next; history;
         history = next) {
        next = TAILQ_NEXT (history, by_age);
        histories_remove (self, history);
    }
}
