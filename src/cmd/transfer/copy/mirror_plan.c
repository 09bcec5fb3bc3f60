//  mirror_plan: see mirror_plan.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_plan.h"

#include "base/mem.h"
#include "copy_elements.h"
#include "mirror_step.h"
#include "protocol/wire.h"

#define COPY_SETS 16384
#define COPY_WAYS 8

//  A collection in the target. When a set is full, the one that is cheapest to read again is forgotten.
typedef struct mirror_copy {
    uint64_t key_hash, source_version, target_version;
    uint64_t bytes; // An estimate. It is 0 in an unused slot
} mirror_copy_t;

struct mirror_key {
    copy_entry_t entry;
    bool must_be_read;
    uint64_t read_version; // A read has covered the changes up to this one
    buf_t commands;
};

//  The value of a change of kind "elements".
typedef struct {
    copy_type_t type;
    uint64_t previous;
    bool is_queue;
    uint32_t count;
    bytes_t commands;
} s_note_t;

static bool
s_parse_note (bytes_t encoded, s_note_t *note)
{
    mp_reader_t reader = mp_of (encoded);
    mp_token_t token;
    bytes_t name, value;
    *note = (s_note_t) { .type = COPY_STRING };
    if (!mp_next (&reader, &token) || token.kind != MP_MAP)
        return false;
    while (!mp_at_end (&reader) && mp_bytes (&reader, &name) && mp_raw (&reader, &value)) {
        mp_reader_t field = mp_of (value);
        if (bytes_is (name, "type") && mp_bytes (&field, &value))
            note->type = copy_type_find (value);
        else if (bytes_is (name, "previous"))
            (void) mp_uint (&field, &note->previous);
        else if (bytes_is (name, "queue") && mp_next (&field, &token))
            note->is_queue = token.kind == MP_BOOL && token.integer;
        else if (bytes_is (name, "commands") && mp_array (&field, &note->count))
            note->commands = bytes_of (field.at, (size_t) (field.end - field.at));
    }
    return note->type != COPY_STRING;
}

//  Returns the key's slot, or else the one that it would replace.
static mirror_copy_t *
s_find_slot (const mirror_plan_t *self, uint64_t hash)
{
    mirror_copy_t *set = &self->copies[hash % COPY_SETS * COPY_WAYS], *cheapest = set;
    for (mirror_copy_t *copy = set; copy < set + COPY_WAYS; copy++) {
        if (copy->key_hash == hash)
            return copy;
        cheapest = copy->bytes < cheapest->bytes ? copy : cheapest;
    }
    return cheapest;
}

static mirror_copy_t
s_find_copy (const mirror_plan_t *self, bytes_t key)
{
    uint64_t hash = hash_key (self->secret, key);
    const mirror_copy_t *copy = self->copies ? s_find_slot (self, hash) : NULL;
    return copy && copy->key_hash == hash ? *copy : (mirror_copy_t) { 0 };
}

void
mirror_plan_note_write (mirror_plan_t *self, const copy_entry_t *entry, uint64_t target_version)
{
    //  Without this memory, every change is copied by reading its collection.
    if (!self->copies && target_version)
        self->copies = mem_alloc_zero ((size_t) COPY_SETS * COPY_WAYS, sizeof *self->copies);
    if (!self->copies)
        return;
    uint64_t hash = hash_key (self->secret, entry->key);
    mirror_copy_t *copy = s_find_slot (self, hash);
    uint64_t earlier = entry->if_version && copy->key_hash == hash ? copy->bytes
                       : entry->continued                          ? COPY_BATCH_BYTES
                                                                   : 1;
    if (target_version)
        *copy = (mirror_copy_t) { hash, entry->version, target_version, earlier + entry->value.size };
    else if (copy->key_hash == hash)
        *copy = (mirror_copy_t) { 0 };
}

static mirror_key_t *
s_add_key (mirror_plan_t *self, bytes_t name, const mirror_copy_t *copy)
{
    if (!mem_reserve (&self->keys, &self->room, self->count, sizeof *self->keys)
        || !key_index_add (&self->index, 0, name, self->count))
        return NULL;
    mirror_key_t *key = &self->keys[self->count++];
    *key = (mirror_key_t) { .entry = { .key = name,
                                       .present = copy->target_version != 0,
                                       .if_version = copy->target_version,
                                       .version = copy->source_version } };
    return key;
}

static void
s_add_note (mirror_plan_t *self, mirror_key_t *key, const s_note_t *note)
{
    copy_entry_t *entry = &key->entry;
    if (note->previous == 0) {
        buf_reset (&key->commands);
        entry->commands = 0;
        entry->if_version = 0;
        key->must_be_read = false;
    } else if (note->previous != entry->version || !(entry->if_version || entry->commands))
        key->must_be_read = true;
    entry->present = true;
    entry->type = note->type;
    entry->is_queue = note->is_queue;
    key->must_be_read |= note->commands.size > self->bytes_max;
    if (key->must_be_read)
        return;
    buf_add (&key->commands, note->commands.data, note->commands.size);
    entry->commands += note->count;
}

bool
mirror_plan_add_read (mirror_plan_t *self, const copy_entry_t *state)
{
    self->index.secret = self->secret;
    const mirror_copy_t copy = { .source_version = state->version,
                                 .target_version = state->present ? MIRROR_CHAINED : 0 };
    mirror_key_t *key = s_add_key (self, state->key, &copy);
    if (key) {
        key->entry.type = state->present ? state->type : COPY_STRING;
        key->read_version = state->version;
    }
    return key;
}

bool
mirror_plan_add (mirror_plan_t *self, const zgrid_change_t *change, uint64_t now)
{
    bytes_t name = bytes_of (change->key.data, change->key.size),
            value = bytes_of (change->value.data, change->value.size);
    self->index.secret = self->secret;
    uint32_t position = key_index_find (&self->index, 0, name);
    mirror_copy_t copy = s_find_copy (self, name);
    s_note_t note;
    //  A collection that was read from the source can be ahead of the watch.
    if (copy_key_is_temporary (name)
        || change->version
               <= (position == KEY_INDEX_NONE ? copy.source_version : self->keys[position].read_version))
        return true;
    mirror_key_t *key = position == KEY_INDEX_NONE ? s_add_key (self, name, &copy) : &self->keys[position];
    if (!key)
        return false;
    if (change->kind == ZGRID_CHANGE_ELEMENTS && s_parse_note (value, &note))
        s_add_note (self, key, &note);
    else {
        key->must_be_read = change->kind == ZGRID_CHANGE_ELEMENTS || change->kind == ZGRID_CHANGE_COLLECTION;
        key->entry = (copy_entry_t) { name, value, .present = change->kind == ZGRID_CHANGE_PUT };
    }
    key->entry.version = change->version;
    key->entry.expires_at = copy_expiry (change->ttl_ms, now);
    return !key->commands.failed;
}

bool
mirror_plan_get (const mirror_plan_t *self, uint32_t position, copy_entry_t *entry)
{
    const mirror_key_t *key = &self->keys[position];
    *entry = key->entry;
    if (entry->type != COPY_STRING)
        entry->value = buf_bytes (&key->commands);
    return !key->must_be_read && (entry->type == COPY_STRING || entry->if_version || entry->commands);
}

void
mirror_plan_reset (mirror_plan_t *self)
{
    while (self->count)
        buf_clear (&self->keys[--self->count].commands);
    key_index_reset (&self->index);
}

void
mirror_plan_clear (mirror_plan_t *self)
{
    mirror_plan_reset (self);
    key_index_clear (&self->index);
    mem_free (self->keys);
    mem_free (self->copies);
    *self = (mirror_plan_t) { self->secret, .bytes_max = self->bytes_max };
}
