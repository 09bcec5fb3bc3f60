//  archive_merge: see archive_merge.h.
//  SPDX-License-Identifier: MPL-2.0
#include "archive_merge.h"

#include "base/string_patch.h"
#include "protocol/companion_name.h"
#include "data/partition/intent.h"
#include "data/locks/lock.h"
#include "snapshot_chunk.h"

#define S_HASHES (UINT64_C (1) << 32)
#define S_DESTROYED 0 // The index scope for map names. For keys, the scope is the length of their map's name

typedef struct {
    buf_t list;             // bytes_t
    uint64_t version, left; // After the last patch
} patches_t;

static patches_t *
s_patches_at (const archive_merge_t *self, uint32_t position)
{
    return (patches_t *) (void *) self->patches.data + position;
}

static void
s_forget_patches (archive_merge_t *self)
{
    for (uint32_t at = 0; at < self->patched.count; at++)
        buf_clear (&s_patches_at (self, at)->list);
    key_index_clear (&self->patched);
    buf_clear (&self->patches);
}

void
archive_merge_clear (archive_merge_t *self)
{
    s_forget_patches (self);
    buf_clear (&self->value);
    key_index_clear (&self->index);
    buf_clear (&self->latest);
    buf_clear (&self->name);
}

//  ------------------------------------------------------------------------------------------------
//  The index

static bool
s_keeps_map (const archive_merge_t *self, bytes_t map)
{
    return self->map.size ? bytes_equal (companion_owner (map), self->map)
                          : !bytes_equal (map, intent_map ());
}

static bool
s_is_in_pass (const archive_merge_t *self, bytes_t name)
{
    return self->span == S_HASHES || (hash_key (self->secret, name) >> 32) - self->first < self->span;
}

//  In a log entry, the key directly follows the map's name.
static bytes_t
s_name_of (const change_t *change)
{
    return bytes_of (change->map.data, change->map.size + change->key.size);
}

//  The last change with that name, or NULL.
static const uint8_t *
s_latest (const archive_merge_t *self, uint32_t scope, bytes_t name)
{
    const uint8_t *item = NULL;
    uint32_t position = key_index_find (&self->index, scope, name);
    if (position != KEY_INDEX_NONE)
        memcpy (&item, self->latest.data + position * sizeof item, sizeof item);
    return item;
}

static void
s_set_latest (archive_merge_t *self, uint32_t scope, bytes_t name, const uint8_t *item)
{
    uint32_t position = key_index_find (&self->index, scope, name);
    if (position != KEY_INDEX_NONE) {
        memcpy (self->latest.data + position * sizeof item, &item, sizeof item);
        return;
    }
    buf_add (&self->latest, &item, sizeof item);
    self->failed = self->latest.failed || !key_index_add (&self->index, scope, name, self->index.count);
}

//  The TTL of the current change, counted from the snapshot's time.
static uint64_t
s_left (const archive_merge_t *self, const archive_changes_t *reader)
{
    uint64_t expiry = reader->time + reader->change.left;
    if (!reader->change.left)
        return 0;
    return expiry > self->moment ? expiry - self->moment : 1;
}

static void
s_index_key (archive_merge_t *self, const archive_changes_t *reader)
{
    const change_t *change = &reader->change;
    uint32_t scope = (uint32_t) change->map.size;
    uint32_t position = key_index_find (&self->patched, scope, s_name_of (change));
    if (change->kind != CHANGE_STRING_PATCH) {
        if (position != KEY_INDEX_NONE)
            buf_clear (&s_patches_at (self, position)->list);
        s_set_latest (self, scope, s_name_of (change), reader->item.data);
        return;
    }
    if (position == KEY_INDEX_NONE) {
        position = self->patched.count;
        buf_add (&self->patches, &(patches_t) { .list = BUF_INIT }, sizeof (patches_t));
        self->failed = self->patches.failed
                       || !key_index_add (&self->patched, scope, s_name_of (change), position);
        if (self->failed)
            return;
    }
    patches_t *patches = s_patches_at (self, position);
    buf_add (&patches->list, &change->value, sizeof change->value);
    patches->version = reader->number;
    patches->left = s_left (self, reader);
    self->failed = patches->list.failed;
}

//  Returns false if the pass has too many keys.
static bool
s_build_index (archive_merge_t *self)
{
    archive_changes_t reader = { .rest = self->changes };
    const change_t *change = &reader.change;
    uint32_t maps = 0;
    key_index_reset (&self->index);
    buf_reset (&self->latest);
    s_forget_patches (self);
    while (!self->failed && archive_changes_next (&reader)) {
        if ((change->kind > CHANGE_DESTROY && change->kind != CHANGE_STRING_PATCH)
            || !s_keeps_map (self, change->map))
            continue;
        if (change->kind == CHANGE_DESTROY) {
            maps += !s_latest (self, S_DESTROYED, change->map);
            s_set_latest (self, S_DESTROYED, change->map, reader.item.data);
        } else if (s_is_in_pass (self, s_name_of (change)))
            s_index_key (self, &reader);
        if (self->index.count + self->patched.count - maps >= self->keys_max && self->span > 1)
            return false;
    }
    self->failed = self->failed || reader.rest.size;
    return true;
}

bool
archive_merge_next_pass (archive_merge_t *self)
{
    self->first += self->span;
    self->span = self->span ? self->span : S_HASHES;
    self->index.secret = self->patched.secret = self->secret;
    self->reader = (archive_changes_t) { .rest = self->changes };
    if (self->first >= S_HASHES)
        return false;
    while (!s_build_index (self))
        self->span /= 2;
    return !self->failed;
}

//  ------------------------------------------------------------------------------------------------
//  Entries

//  The entry's new value is valid until the next call.
static void
s_apply_patches (archive_merge_t *self, bytes_t map, bytes_t name, snapshot_chunk_entry_t *entry)
{
    uint32_t position = key_index_find (&self->patched, (uint32_t) map.size, name);
    const patches_t *patches = position == KEY_INDEX_NONE ? NULL : s_patches_at (self, position);
    if (!patches || !patches->list.size)
        return;
    buf_reset (&self->value);
    buf_add (&self->value, entry->value.data, entry->value.size);
    for (bytes_t list = buf_bytes (&patches->list), patch;
         !self->failed && bytes_take (&list, &patch, sizeof patch);)
        self->failed = !string_patch_apply_to_buffer (patch, &self->value);
    entry->value = buf_bytes (&self->value);
    entry->version = patches->version;
    entry->left = patches->left;
}

//  *current is the map that the output has named last.
static void
s_add_entry (bytes_t map, const snapshot_chunk_entry_t *entry, bytes_t *current, buf_t *out)
{
    if (!bytes_equal (map, *current))
        snapshot_chunk_add_map (out, &(snapshot_chunk_map_t) { map, 0 });
    *current = map;
    snapshot_chunk_add_entry (out, entry);
}

//  Patches do not count. Leaves the map and key in self->name if there are any changes.
static bool
s_is_unchanged (archive_merge_t *self, bytes_t map, bytes_t key)
{
    if (self->changes.size == 0)
        return true;
    buf_reset (&self->name);
    buf_add (&self->name, map.data, map.size);
    buf_add (&self->name, key.data, key.size);
    self->failed = self->failed || self->name.failed;
    bytes_t name = buf_bytes (&self->name);
    return s_is_in_pass (self, name) && !s_latest (self, (uint32_t) map.size, name);
}

void
archive_merge_filter (archive_merge_t *self, bytes_t chunk, buf_t *out)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry;
    snapshot_chunk_item_t item;
    bytes_t current = { NULL, 0 };
    bool keeps = false;
    while (!self->failed && (item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        if (item == SNAPSHOT_CHUNK_BROKEN)
            self->failed = true;
        else if (item == SNAPSHOT_CHUNK_IS_MAP)
            keeps = s_keeps_map (self, map.name) && !s_latest (self, S_DESTROYED, map.name);
        else if (keeps && s_is_unchanged (self, map.name, entry.key)) {
            s_apply_patches (self, map.name, buf_bytes (&self->name), &entry);
            s_add_entry (map.name, &entry, &current, out);
        }
    }
}

bool
archive_merge_add_changed (archive_merge_t *self, size_t most, buf_t *out)
{
    archive_changes_t *reader = &self->reader;
    const change_t *change = &reader->change;
    bytes_t current = { NULL, 0 };
    size_t begin = out->size;
    while (out->size - begin < most && archive_changes_next (reader)) {
        if (change->kind != CHANGE_PUT
            || s_latest (self, (uint32_t) change->map.size, s_name_of (change)) != reader->item.data)
            continue;
        const uint8_t *destroyed = s_latest (self, S_DESTROYED, change->map);
        if (destroyed && destroyed > reader->item.data)
            continue;
        snapshot_chunk_entry_t entry = { .key = change->key,
                                         .value = change->value,
                                         .version = reader->number,
                                         .is_collection = change->type != 0 };
        entry.left = s_left (self, reader);
        s_apply_patches (self, change->map, s_name_of (change), &entry);
        s_add_entry (change->map, &entry, &current, out);
    }
    return out->size > begin;
}

//  ------------------------------------------------------------------------------------------------
//  Locks

//  No lease may start after `now`, because it could then exceed the longest lease that can be decoded.
void
archive_merge_locks (archive_merge_t *self, bytes_t encoded, uint64_t number, uint64_t now, buf_t *out)
{
    locks_t locks = { .secret = self->secret };
    archive_changes_t reader = { .rest = self->changes };
    lock_change_t change;
    bool good = locks_decode (&locks, encoded, self->moment < now ? self->moment : now) == LOCKS_DECODED;
    while (good && archive_changes_next (&reader))
        if (log_entry_lock_change (&reader.change, &change))
            good = locks_apply (&locks, &change, reader.number, reader.time < now ? reader.time : now);
    if (good)
        locks_encode (&locks, number, LOCKS_FOR_BACKUP, now, out);
    locks_clear (&locks);
    self->failed = self->failed || !good;
}
