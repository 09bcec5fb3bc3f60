//  archive_cut: see archive_cut.h.
//  SPDX-License-Identifier: MPL-2.0
#include "archive_cut.h"

#include "archive_changes.h"
#include "base/hash.h"
#include "base/hash_table.h"
#include "base/mem.h"
#include "protocol/companion_name.h"
#include "data/partition/intent.h"
#include "snapshot_chunk.h"

#define S_NO_BARRIER UINT64_MAX

typedef struct {
    bool followed;
    uint64_t position; // All changes up to here have been selected
    uint64_t barrier;
    uint64_t searched;   // Beyond the barrier: how far the log has been searched for unfinished parts
    uint32_t unfinished; // Number of those parts
    uint64_t time;
} s_partition_t;

//  An intent of a transaction that writes.
typedef struct {
    hash_link_t link;
    uint32_t partition;
    bool committed;    // It is a home that has decided to commit
    bool unfinished;   // At the barrier it was still prepared, and its transaction may have been acknowledged
    uint32_t parts;    // Of a prepared home with `by_parts`: how many its transaction has. Otherwise 0
    uint32_t prepared; // And how many of those were prepared at the barrier
    char key[INTENT_KEY_MAX], home[INTENT_KEY_MAX];
} s_intent_t;

struct archive_cut {
    bytes_t map;
    hash_table_t intents;
    bool finishing; // All partitions have reached the barrier
    uint32_t count;
    s_partition_t partitions[];
};

archive_cut_t *
archive_cut_new (uint32_t partitions, bytes_t map)
{
    archive_cut_t *self = mem_alloc_zero (1, sizeof *self + partitions * sizeof (s_partition_t));
    if (self) {
        self->map = map;
        self->count = partitions;
    }
    return self;
}

void
archive_cut_destroy (archive_cut_t **self_p)
{
    archive_cut_t *self = *self_p;
    if (!self)
        return;
    hash_table_clear (&self->intents, mem_free);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Intents

static s_intent_t *
s_find (const archive_cut_t *self, bytes_t key)
{
    hash_link_t *link = hash_table_find (&self->intents, hash_bytes (key));
    while (link && !bytes_equal (bytes_str (((s_intent_t *) link)->key), key))
        link = hash_table_next (link);
    return (s_intent_t *) link;
}

static void
s_remove (archive_cut_t *self, s_intent_t *intent)
{
    hash_table_remove (&self->intents, &intent->link);
    mem_free (intent);
}

static void
s_remove_all (archive_cut_t *self, uint32_t partition)
{
    size_t place = 0;
    for (hash_link_t *link = hash_table_each (&self->intents, &place, NULL); link;) {
        s_intent_t *intent = (s_intent_t *) link;
        link = hash_table_each (&self->intents, &place, link);
        if (intent->partition == partition)
            s_remove (self, intent);
    }
}

//  Records the present value of an intent, which is empty if it was removed. False if out of memory.
static bool
s_note (archive_cut_t *self, uint32_t partition, bytes_t key, bytes_t value)
{
    s_intent_t *known = s_find (self, key);
    intent_name_t name = intent_name (key);
    intent_t intent;
    bytes_t home;
    if (known)
        s_remove (self, known);
    if (!name.owner || name.read_only || !intent_read (value, &intent) || intent.state == INTENT_ABORTED)
        return true;
    mp_reader_t parts = mp_of (intent.parts.bytes);
    if (!mp_bytes (&parts, &home) || home.size >= INTENT_KEY_MAX)
        return true;
    known = hash_table_reserve (&self->intents) ? mem_alloc_zero (1, sizeof *known) : NULL;
    if (!known)
        return false;
    known->link.hash = hash_bytes (key);
    known->partition = partition;
    known->committed = intent.state == INTENT_COMMITTED;
    known->parts = intent.by_parts && !known->committed && bytes_equal (home, key) ? intent.parts.count : 0;
    memcpy (known->key, key.data, key.size);
    memcpy (known->home, home.data, home.size);
    hash_table_add (&self->intents, &known->link);
    return true;
}

static bool
s_track (archive_cut_t *self, uint32_t partition, const change_t *change)
{
    if (change->kind == CHANGE_DESTROY)
        s_remove_all (self, partition);
    return change->kind > CHANGE_REMOVE || s_note (self, partition, change->key, change->value);
}

//  ------------------------------------------------------------------------------------------------
//  Snapshots

void
archive_cut_begin (archive_cut_t *self, uint32_t partition, uint64_t position, uint64_t time)
{
    archive_cut_drop (self, partition);
    self->partitions[partition] = (s_partition_t) {
        .followed = true, .position = position, .barrier = S_NO_BARRIER, .time = time
    };
}

bool
archive_cut_scan (archive_cut_t *self, uint32_t partition, bytes_t chunk)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry;
    for (;;) {
        snapshot_chunk_item_t item = snapshot_chunk_next (&at, end, &map, &entry);
        if (item == SNAPSHOT_CHUNK_END || item == SNAPSHOT_CHUNK_BROKEN)
            return true;
        if (item == SNAPSHOT_CHUNK_IS_ENTRY && bytes_equal (map.name, intent_map ())
            && !s_note (self, partition, entry.key, entry.value))
            return false;
    }
}

bool
archive_cut_replay (archive_cut_t *self, uint32_t partition, bytes_t selected)
{
    archive_changes_t reader = { .rest = selected };
    while (archive_changes_next (&reader))
        if (bytes_equal (reader.change.map, intent_map ()) && !s_track (self, partition, &reader.change))
            return false;
    return true;
}

void
archive_cut_drop (archive_cut_t *self, uint32_t partition)
{
    if (self->partitions[partition].followed)
        s_remove_all (self, partition);
    self->partitions[partition].followed = false;
}

bool
archive_cut_follows (const archive_cut_t *self, uint32_t partition)
{
    return self->partitions[partition].followed;
}

//  ------------------------------------------------------------------------------------------------
//  Changes

void
archive_cut_set_barrier (archive_cut_t *self, const uint64_t *positions)
{
    self->finishing = false;
    for (uint32_t partition = 0; partition < self->count; partition++)
        self->partitions[partition].barrier = positions ? positions[partition] : S_NO_BARRIER;
}

bool
archive_cut_wants (const archive_cut_t *self, uint32_t partition, uint64_t *after)
{
    const s_partition_t *part = &self->partitions[partition];
    *after = self->finishing ? part->searched : part->position;
    return part->followed && (self->finishing ? part->unfinished > 0 : part->position < part->barrier);
}

//  The log entry that ends a part begins by removing its intent, or by replacing it with the decision.
static bool
s_finishes_part (archive_cut_t *self, uint32_t partition, const change_t *change)
{
    bool ends = change->kind <= CHANGE_REMOVE && bytes_equal (change->map, intent_map ());
    s_intent_t *intent = ends ? s_find (self, change->key) : NULL;
    if (!intent || !intent->unfinished || intent->partition != partition)
        return false;
    self->partitions[partition].unfinished--;
    s_remove (self, intent);
    return true;
}

static bool
s_is_selected (const archive_cut_t *self, const change_t *change)
{
    if (change->kind > CHANGE_DESTROY && change->kind != CHANGE_STRING_PATCH)
        return self->map.size == 0 && !self->finishing;
    return self->map.size == 0 || bytes_equal (companion_owner (change->map), self->map)
           || bytes_equal (change->map, intent_map ());
}

bool
archive_cut_take (archive_cut_t *self, uint32_t partition, bytes_t changes, uint64_t upto, buf_t *out)
{
    s_partition_t *part = &self->partitions[partition];
    archive_changes_t reader = { .rest = changes };
    uint64_t finishing_entry = 0;
    size_t empty = out->size;
    while (archive_changes_next (&reader)) {
        const change_t *change = &reader.change;
        if (self->finishing && s_finishes_part (self, partition, change))
            finishing_entry = reader.number;
        if (self->finishing ? reader.number != finishing_entry : reader.number > part->barrier)
            continue;
        if (!self->finishing && bytes_equal (change->map, intent_map ())
            && !s_track (self, partition, change))
            return false;
        if (!s_is_selected (self, change))
            continue;
        if (out->size == empty)
            archive_changes_add_time (out, reader.time);
        buf_add (out, reader.item.data, reader.item.size);
    }
    if (self->finishing)
        part->searched = upto;
    else {
        part->position = upto < part->barrier ? upto : part->barrier;
        part->time = reader.time;
    }
    return reader.rest.size == 0 && !out->failed;
}

static void
s_find_unfinished (archive_cut_t *self)
{
    size_t place = 0;
    for (uint32_t partition = 0; partition < self->count; partition++) {
        self->partitions[partition].searched = self->partitions[partition].position;
        self->partitions[partition].unfinished = 0;
    }
    for (hash_link_t *link = NULL; (link = hash_table_each (&self->intents, &place, link));)
        ((s_intent_t *) link)->prepared = 0;
    place = 0;
    for (hash_link_t *link = NULL; (link = hash_table_each (&self->intents, &place, link));) {
        s_intent_t *home = s_find (self, bytes_str (((s_intent_t *) link)->home));
        if (home)
            home->prepared++;
    }
    place = 0;
    for (hash_link_t *link = NULL; (link = hash_table_each (&self->intents, &place, link));) {
        s_intent_t *intent = (s_intent_t *) link;
        const s_intent_t *home = intent->committed ? NULL : s_find (self, bytes_str (intent->home));
        intent->unfinished = home && (home->committed || home->prepared == home->parts);
        self->partitions[intent->partition].unfinished += intent->unfinished;
    }
}

static bool
s_wants_nothing (const archive_cut_t *self)
{
    uint64_t after;
    for (uint32_t partition = 0; partition < self->count; partition++)
        if (!self->partitions[partition].followed || archive_cut_wants (self, partition, &after))
            return false;
    return true;
}

bool
archive_cut_settle (archive_cut_t *self)
{
    if (!self->finishing && s_wants_nothing (self)) {
        self->finishing = true;
        s_find_unfinished (self);
    }
    return s_wants_nothing (self);
}

uint64_t
archive_cut_position (const archive_cut_t *self, uint32_t partition, uint64_t *time)
{
    *time = self->partitions[partition].time;
    return self->partitions[partition].position;
}
