//  mirror_cut: see mirror_cut.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_cut.h"

#include "base/mem.h"

typedef struct {
    uint32_t map;
    bytes_t key;
    uint64_t version;
} s_requirement_t;

//  What the chosen changes need.
typedef struct {
    key_index_t commits, keys;
    uint64_t *versions; // The newest one of each key
    uint32_t room;
} s_needs_t;

static size_t
s_size (const mirror_change_t *held)
{
    return sizeof *held + held->change.key.size + held->change.value.size;
}

static bytes_t
s_key (const mirror_change_t *held)
{
    return bytes_of (held->change.key.data, held->change.key.size);
}

static bytes_t
s_commit (const mirror_change_t *held)
{
    return bytes_of (&held->commit, sizeof held->commit);
}

bool
mirror_cut_add (mirror_cut_t *self, const mirror_change_t *change)
{
    if (!mem_reserve ((void *) &self->changes, &self->room, self->count, sizeof (mirror_change_t *)))
        return false;
    mirror_change_t *held = mem_alloc (s_size (change));
    if (!held)
        return false;
    zgrid_bytes_t key = change->change.key, value = change->change.value;
    uint8_t *data = (uint8_t *) (held + 1);
    *held = *change;
    held->round = self->round;
    held->is_chosen = false;
    held->change.key.data = key.size ? memcpy (data, key.data, key.size) : data;
    held->change.value.data = value.size ? memcpy (data + key.size, value.data, value.size) : data;
    self->changes[self->count++] = held;
    self->bytes += s_size (held);
    return true;
}

void
mirror_cut_choose_all (mirror_cut_t *self)
{
    for (uint32_t at = 0; at < self->count; at++)
        self->changes[at]->is_chosen = true;
}

void
mirror_cut_require (mirror_cut_t *self, uint32_t map, bytes_t key, uint64_t version)
{
    buf_add (&self->requirements, &(s_requirement_t) { map, key, version }, sizeof (s_requirement_t));
}

void
mirror_cut_begin_round (mirror_cut_t *self)
{
    self->round++;
}

static bool
s_need_key (s_needs_t *needs, uint32_t map, bytes_t key, uint64_t version)
{
    uint32_t at = key_index_find (&needs->keys, map, key);
    if (at == KEY_INDEX_NONE) {
        at = needs->keys.count;
        if (!mem_reserve ((void *) &needs->versions, &needs->room, at, sizeof *needs->versions)
            || !key_index_add (&needs->keys, map, key, at))
            return false;
    } else if (needs->versions[at] > version)
        return true;
    needs->versions[at] = version;
    return true;
}

static bool
s_choose (s_needs_t *needs, mirror_change_t *held)
{
    held->is_chosen = true;
    return s_need_key (needs, held->map, s_key (held), held->change.version)
           && (key_index_find (&needs->commits, 0, s_commit (held)) != KEY_INDEX_NONE
               || key_index_add (&needs->commits, 0, s_commit (held), 0));
}

static bool
s_is_needed (const s_needs_t *needs, const mirror_change_t *held)
{
    uint32_t at = key_index_find (&needs->keys, held->map, s_key (held));
    return (at != KEY_INDEX_NONE && needs->versions && held->change.version <= needs->versions[at])
           || key_index_find (&needs->commits, 0, s_commit (held)) != KEY_INDEX_NONE;
}

static bool
s_extend (mirror_cut_t *self, s_needs_t *needs)
{
    s_requirement_t required;
    for (bytes_t rest = buf_bytes (&self->requirements); bytes_take (&rest, &required, sizeof required);)
        if (!s_need_key (needs, required.map, required.key, required.version))
            return false;
    for (uint32_t at = 0; at < self->count; at++)
        if (self->changes[at]->is_chosen && !s_choose (needs, self->changes[at]))
            return false;
    //  A change mostly needs earlier ones, so going backward takes few passes.
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        for (uint32_t at = self->count; at-- > 0;) {
            mirror_change_t *held = self->changes[at];
            if (held->is_chosen || !s_is_needed (needs, held))
                continue;
            if (!s_choose (needs, held))
                return false;
            has_grown = true;
        }
    }
    return true;
}

bool
mirror_cut_end_round (mirror_cut_t *self, bool *is_whole)
{
    s_needs_t needs = { .commits.secret = self->secret, .keys.secret = self->secret };
    bool has_others = false;
    for (uint32_t at = 0; at < self->count; at++)
        has_others |= !self->changes[at]->is_chosen;
    bool good = !self->requirements.failed && (!has_others || s_extend (self, &needs));
    key_index_clear (&needs.commits);
    key_index_clear (&needs.keys);
    mem_free (needs.versions);
    buf_reset (&self->requirements);
    *is_whole = good;
    for (uint32_t at = 0; at < self->count; at++)
        *is_whole &= !self->changes[at]->is_chosen || self->changes[at]->round < self->round;
    return good;
}

void
mirror_cut_remove_chosen (mirror_cut_t *self)
{
    uint32_t left = 0;
    for (uint32_t at = 0; at < self->count; at++) {
        mirror_change_t *held = self->changes[at];
        if (held->is_chosen) {
            self->bytes -= s_size (held);
            mem_free (held);
        } else
            self->changes[left++] = held;
    }
    self->count = left;
    buf_reset (&self->requirements);
}

void
mirror_cut_clear (mirror_cut_t *self)
{
    mirror_cut_choose_all (self);
    mirror_cut_remove_chosen (self);
    mem_free ((void *) self->changes);
    buf_clear (&self->requirements);
    *self = (mirror_cut_t) { .secret = self->secret };
}
