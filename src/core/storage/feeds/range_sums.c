//  range_sums: see range_sums.h.
//  SPDX-License-Identifier: MPL-2.0
#include "range_sums.h"

#include <stdlib.h>

#include "storage/maps/map.h"
#include "monitoring/statistics/stats.h"
#include "entry_walk.h"
#include "slice_digest.h"

#define S_RANGE_ENTRIES 64
#define S_RANGE_BYTES 16384 // Of keys and values
#define S_SUMS_HEAD 12
#define S_REMOVAL_HEAD 12
#define S_FILTER 512 // Words of the filter in front of the search for names
#define S_WORDS 4096 // Sums and TTLs in one chunk; sorting that many takes less than a millisecond

static bool
s_bit (const buf_t *bits, uint32_t range)
{
    return bits->data[range / 8] >> range % 8 & 1;
}

static void
s_set_bit (buf_t *bits, uint32_t range)
{
    bits->data[range / 8] |= (uint8_t) (1u << range % 8);
}

//  False: out of memory.
static bool
s_make_bits (buf_t *bits, uint32_t log2)
{
    size_t size = (size_t) 1 << (log2 - 3);
    buf_clear (bits);
    if (!buf_reserve (bits, size))
        return false;
    memset (bits->data, 0, size);
    bits->size = size;
    return true;
}

void
range_sums_end (range_sums_t *self)
{
    buf_clear (&self->differ);
    buf_clear (&self->newer);
    buf_clear (&self->distrusted);
}

uint64_t
range_sums_wanted (storage_t *storage, const partition_t *part)
{
    uint64_t entries = 0, bytes = 0;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)) != NULL; number++) {
        const store_t *store = map_store (map, (uint32_t) (part - storage->partitions));
        entries += store ? store_entries (store) : 0;
        bytes += store ? store->data_bytes : 0;
    }
    uint64_t by_entries = entries / S_RANGE_ENTRIES, by_bytes = bytes / S_RANGE_BYTES;
    return 1 + (by_entries > by_bytes ? by_entries : by_bytes);
}

//  ------------------------------------------------------------------------------------------------
//  Visiting the entries of some ranges

typedef struct {
    uint64_t since;
    uint32_t bits, first, count;
    const hash_secret_t *secret;
    uint64_t *sums;
    buf_t *newer; // Primary: as in range_sums_t; the names are appended to `out`
    buf_t *out;
    size_t room;            // For so many more
    bytes_t names;          // Learner
    const uint64_t *filter; // A bit for the end of each of them
    bool has_ttls;
    uint64_t now;
    uint64_t ttl_counts[RANGE_SUMS_SPAN];
    buf_t ttls; // A sort key and a TTL for each summed entry with a deadline
} s_span_t;

static void
s_visit (s_span_t *span, storage_t *storage, const partition_t *part, entry_walk_fn *visit)
{
    uint64_t low = (uint64_t) span->first << (32 - span->bits);
    uint64_t high = (uint64_t) (span->first + span->count) << (32 - span->bits);
    entry_walk_t walk = entry_walk_begin (storage, part, low, high, visit, span);
    span->secret = &storage->secret;
    span->now = storage->cluster.now;
    entry_walk_finish (&walk);
}

//  Counted from the first one.
static uint32_t
s_range (const s_span_t *span, uint64_t hash)
{
    return (uint32_t) (hash >> (64 - span->bits)) - span->first;
}

static uint64_t
s_name (const entry_walk_t *walk, uint64_t hash)
{
    return hash_mix (hash ^ walk->map_hash);
}

//  The value counts too: after all copies have lost the end of their logs, a version may have named another
//  value on one of them.
static uint64_t
s_term (const s_span_t *span, const entry_t *entry, uint64_t name)
{
    uint64_t state = entry_version (entry) * 2 + (entry_deadline (entry) != 0);
    return hash_mix (name + state + ((uint64_t) entry_is_collection (entry) << 63))
           ^ hash_key (span->secret, entry_value (entry));
}

static void
s_add_entry (s_span_t *span, uint32_t range, const entry_t *entry, uint64_t name)
{
    span->sums[range] += s_term (span, entry, name);
    if (!span->has_ttls || !entry_deadline (entry))
        return;
    uint64_t pair[2] = { (uint64_t) range << 56 | name >> 8, slice_ttl (entry, span->now) };
    buf_add (&span->ttls, pair, sizeof pair);
    span->ttl_counts[range]++;
}

//  Each member visits its entries in a different order, so this sorts the TTLs. It removes the sort keys.
static void
s_sort_ttls (buf_t *ttls)
{
    size_t count = ttls->size / 16;
    if (count)
        qsort (ttls->data, count, 16, bytes_compare8);
    for (size_t at = 0; at < count; at++)
        memcpy (ttls->data + at * 8, ttls->data + at * 16 + 8, 8);
    ttls->size = count * 8;
}

//  ------------------------------------------------------------------------------------------------
//  Primary

static uint64_t
s_count_expiring (storage_t *storage, const partition_t *part)
{
    uint64_t count = 0;
    map_t *map;
    for (uint32_t number = 0; (map = map_numbered (storage, number)) != NULL; number++) {
        const store_t *store = map_store (map, (uint32_t) (part - storage->partitions));
        count += store ? store->expiring : 0;
    }
    return count;
}

bool
range_sums_begin (range_sums_t *self, storage_t *storage, const partition_t *part, uint64_t since,
                  uint64_t wanted)
{
    uint64_t own = range_sums_wanted (storage, part);
    *self = (range_sums_t) { .since = since, .bits = RANGE_SUMS_BITS_MIN };
    while (self->bits < RANGE_SUMS_BITS_MAX && UINT64_C (1) << self->bits < (own > wanted ? own : wanted))
        self->bits++;
    if (!LEFT_OUT (range_deadlines))
        self->expiring = s_count_expiring (storage, part);
    return s_make_bits (&self->differ, self->bits) && s_make_bits (&self->newer, self->bits);
}

static void
s_sum_or_name (void *arg, const entry_walk_t *walk, lookup_t *found)
{
    s_span_t *span = arg;
    uint32_t range = s_range (span, found->hash);
    uint64_t name = s_name (walk, found->hash);
    if (entry_version (found->entry) <= span->since) {
        s_add_entry (span, range, found->entry, name);
        return;
    }
    s_set_bit (span->newer, span->first + range);
    if (span->room) {
        span->room--;
        buf_add (span->out, &name, sizeof name);
    }
}

uint64_t
range_sums_total (storage_t *storage, const partition_t *part)
{
    uint64_t halves[2] = { 0, 0 };
    s_span_t span = { .since = UINT64_MAX, .bits = 1, .count = 2, .sums = halves };
    s_visit (&span, storage, part, s_sum_or_name);
    return halves[0] + halves[1];
}

uint32_t
range_sums_write (range_sums_t *self, storage_t *storage, const partition_t *part, uint32_t first,
                  size_t most, buf_t *out)
{
    uint64_t sums[RANGE_SUMS_SPAN] = { 0 };
    size_t fit = most / 2 / sizeof *sums + 1; // Half for the sums, half for the names
    uint64_t range_words = self->expiring ? 2 + (self->expiring >> self->bits) : 1;
    uint32_t count = (uint32_t) sooner (sooner (fit - 1, S_WORDS) / range_words + 1, RANGE_SUMS_SPAN);
    uint32_t left = (1u << self->bits) - first;
    s_span_t span = { .since = self->since,
                      .bits = self->bits,
                      .first = first,
                      .count = count < left ? count : left,
                      .sums = sums,
                      .newer = &self->newer,
                      .out = out,
                      .has_ttls = self->expiring != 0,
                      .room = fit < RANGE_SUMS_NAMES ? fit : RANGE_SUMS_NAMES };
    uint32_t head[] = { span.bits | (span.has_ttls ? RANGE_SUMS_TTLS : 0), span.first, span.count };
    buf_add (out, head, sizeof head);
    size_t sums_size = span.count * sizeof *sums, counts_size = span.has_ttls ? sums_size : 0;
    size_t sums_at = out->size, names_at = sums_at + sums_size + counts_size;
    buf_add (out, sums, sums_size);
    buf_add (out, span.ttl_counts, counts_size);
    s_visit (&span, storage, part, s_sum_or_name);
    out->failed = out->failed || span.ttls.failed;
    if (!out->failed) {
        memcpy (out->data + sums_at, sums, sums_size);
        memcpy (out->data + sums_at + sums_size, span.ttl_counts, counts_size);
        qsort (out->data + names_at, (out->size - names_at) / sizeof *sums, sizeof *sums, bytes_compare8);
        s_sort_ttls (&span.ttls);
        buf_add (out, span.ttls.data, span.ttls.size);
    }
    buf_clear (&span.ttls);
    return out->failed ? first : first + span.count;
}

bool
range_sums_accept (range_sums_t *self, bytes_t differ)
{
    if (differ.size != self->differ.size)
        return false;
    memcpy (self->differ.data, differ.data, differ.size);
    return true;
}

bool
range_sums_needs (const range_sums_t *self, uint64_t hash, uint64_t version)
{
    return version > self->since || s_bit (&self->differ, (uint32_t) (hash >> (64 - self->bits)));
}

bool
range_sums_skip (const range_sums_t *self, uint64_t *hash)
{
    uint32_t own = (uint32_t) (*hash >> (64 - self->bits));
    for (uint32_t range = own; range < 1u << self->bits; range = (range | 7) + 1) {
        unsigned marked = (unsigned) (self->differ.data[range / 8] | self->newer.data[range / 8])
                          >> range % 8;
        if (!marked)
            continue;
        range += (uint32_t) __builtin_ctz (marked);
        if (range != own)
            *hash = (uint64_t) range << (64 - self->bits);
        return true;
    }
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Learner

static bool
s_bits_are_sound (uint32_t bits)
{
    return bits >= RANGE_SUMS_BITS_MIN && bits <= RANGE_SUMS_BITS_MAX;
}

typedef struct {
    uint32_t bits, first, count;
    bytes_t sums, ttl_counts, names, ttls;
} s_chunk_t;

//  Removes that many 8-byte words from the front, and returns them.
static bytes_t
s_take_words (bytes_t *rest, size_t count)
{
    bytes_t taken = bytes_of (rest->data, count * 8);
    if (count)
        *rest = bytes_of (rest->data + taken.size, rest->size - taken.size);
    return taken;
}

//  Returns false if the sizes do not fit together.
static bool
s_parse (bytes_t bytes, s_chunk_t *chunk)
{
    if (bytes.size < S_SUMS_HEAD || (bytes.size - S_SUMS_HEAD) % 8 != 0)
        return false;
    chunk->bits = bytes_load4 (bytes.data) & ~RANGE_SUMS_TTLS;
    chunk->first = bytes_load4 (bytes.data + 4);
    chunk->count = bytes_load4 (bytes.data + 8);
    size_t counts = bytes_load4 (bytes.data) & RANGE_SUMS_TTLS ? chunk->count : 0;
    bytes_t rest = bytes_of (bytes.data + S_SUMS_HEAD, bytes.size - S_SUMS_HEAD);
    if (chunk->count < 1 || chunk->count > RANGE_SUMS_SPAN || chunk->count + counts > rest.size / 8)
        return false;
    chunk->sums = s_take_words (&rest, chunk->count);
    chunk->ttl_counts = s_take_words (&rest, counts);
    size_t names = rest.size / 8;
    for (size_t at = 0; at < counts; at++) {
        uint64_t ttls = bytes_load8 (chunk->ttl_counts.data + at * 8);
        if (ttls > names)
            return false;
        names -= ttls;
    }
    chunk->names = s_take_words (&rest, names);
    chunk->ttls = rest;
    return names <= RANGE_SUMS_NAMES;
}

bool
range_sums_distrust (range_sums_t *self, uint64_t hash)
{
    buf_add (&self->distrusted, &hash, sizeof hash);
    return !self->distrusted.failed;
}

//  The first sums tell how many ranges there are. Returns false if memory runs out.
static bool
s_begin_comparison (range_sums_t *self, uint32_t bits)
{
    if (!s_make_bits (&self->differ, bits))
        return false;
    self->bits = bits;
    for (size_t at = 0; at < self->distrusted.size; at += 8)
        s_set_bit (&self->differ, (uint32_t) (bytes_load8 (self->distrusted.data + at) >> (64 - bits)));
    buf_clear (&self->distrusted);
    return true;
}

bool
range_sums_are_sound (const range_sums_t *self, bytes_t sums)
{
    s_chunk_t chunk;
    return s_parse (sums, &chunk) && s_bits_are_sound (chunk.bits)
           && (self->bits == 0 || chunk.bits == self->bits) && chunk.first == self->next
           && chunk.count <= (1u << chunk.bits) - chunk.first;
}

static bool
s_is_named (const s_span_t *span, uint64_t name)
{
    if (!(span->filter[name / 64 % S_FILTER] >> name % 64 & 1))
        return false;
    size_t low = 0, high = span->names.size / 8;
    while (low < high) {
        size_t middle = (low + high) / 2;
        uint64_t there = bytes_load8 (span->names.data + middle * 8);
        if (there == name)
            return true;
        if (there < name)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

//  A named entry is replaced later, by a chunk or by the log.
static void
s_sum_unnamed (void *arg, const entry_walk_t *walk, lookup_t *found)
{
    s_span_t *span = arg;
    uint64_t name = s_name (walk, found->hash);
    if (entry_version (found->entry) <= span->since && !s_is_named (span, name))
        s_add_entry (span, s_range (span, found->hash), found->entry, name);
}

bool
range_sums_compare (range_sums_t *self, storage_t *storage, const partition_t *part, bytes_t sums,
                    buf_t *removal)
{
    uint64_t own[RANGE_SUMS_SPAN] = { 0 }, filter[S_FILTER] = { 0 };
    s_chunk_t chunk;
    if (!s_parse (sums, &chunk))
        return false;
    s_span_t span = { .since = self->since,
                      .bits = chunk.bits,
                      .first = self->next,
                      .count = chunk.count,
                      .names = chunk.names,
                      .has_ttls = !LEFT_OUT (range_deadlines),
                      .sums = own,
                      .filter = filter };
    if (!buf_reserve (removal, S_REMOVAL_HEAD + span.count * sizeof span.first)
        || (self->bits == 0 && !s_begin_comparison (self, span.bits)))
        return false;
    for (size_t at = 0; at < span.names.size; at += 8) {
        uint64_t name = bytes_load8 (span.names.data + at);
        filter[name / 64 % S_FILTER] |= UINT64_C (1) << name % 64;
    }
    s_visit (&span, storage, part, s_sum_unnamed);
    s_sort_ttls (&span.ttls);
    bytes_t own_ttls = buf_bytes (&span.ttls);
    bool complete = !span.ttls.failed;
    for (uint32_t at = 0; complete && at < span.count; at++, self->next++) {
        size_t count = chunk.ttl_counts.size ? bytes_load8 (chunk.ttl_counts.data + at * sizeof *own) : 0;
        //  Unlike the verifier, this adds nothing for delays and drift, because a mistake only costs a copy.
        bool ttls_equal = slice_ttls_equal (s_take_words (&own_ttls, span.ttl_counts[at]),
                                            s_take_words (&chunk.ttls, count), RANGE_SUMS_TOLERANCE_MS);
        if (ttls_equal && !s_bit (&self->differ, self->next)
            && own[at] == bytes_load8 (chunk.sums.data + at * sizeof *own)) {
            storage->stats->ranges_equal++;
            continue;
        }
        if (removal->size == 0) {
            buf_add (removal, &self->bits, sizeof self->bits);
            buf_add (removal, &self->since, sizeof self->since);
        }
        buf_add (removal, &self->next, sizeof self->next);
        s_set_bit (&self->differ, self->next);
        storage->stats->ranges_replaced++;
    }
    buf_clear (&span.ttls);
    return complete;
}

static void
s_remove_old (void *arg, const entry_walk_t *walk, lookup_t *found)
{
    const s_span_t *span = arg;
    if (entry_version (found->entry) <= span->since)
        store_remove (walk->store, found);
}

bool
range_sums_remove (storage_t *storage, const partition_t *part, bytes_t removal)
{
    if (removal.size < S_REMOVAL_HEAD || removal.size % 4 != 0
        || !s_bits_are_sound (bytes_load4 (removal.data)))
        return false;
    s_span_t span = { .bits = bytes_load4 (removal.data), .since = bytes_load8 (removal.data + 4) };
    for (size_t at = S_REMOVAL_HEAD; at < removal.size;) {
        span.first = bytes_load4 (removal.data + at);
        span.count = 0;
        for (; at < removal.size && bytes_load4 (removal.data + at) == span.first + span.count; at += 4)
            span.count++; // Neighbours are visited together
        if ((uint64_t) span.first + span.count > UINT64_C (1) << span.bits)
            return false;
        s_visit (&span, storage, part, s_remove_old);
    }
    return true;
}
