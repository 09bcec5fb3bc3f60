//  mirror_group: see mirror_group.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_group.h"

static constexpr char PREFIX[] = "\xffgrup";

typedef struct {
    uint64_t id, size;
} s_group_t;

void
mirror_group_write (mirror_transaction_t *transaction, const copy_target_t *target, const char *const *maps,
                    size_t count)
{
    const s_group_t group = { hash_key (&target->secret, bytes_str (PREFIX)), htole64 (count) };
    const bytes_t value = bytes_of (&group, sizeof group);
    for (size_t at = 0; at < count; at++) {
        mirror_record_key_t key;
        mirror_transaction_write (transaction, MIRROR_STATE_MAP, mirror_record_key (key, PREFIX, maps[at]),
                                  &value, nullptr);
    }
}

bool
mirror_group_require (mirror_transaction_t *transaction, copy_target_t *target, const char *const *maps,
                      size_t count)
{
    mirror_record_key_t room;
    int added = 0;
    zgrid_pipeline_reset (target->pipeline);
    for (size_t at = 0; added >= 0 && at < count; at++) {
        bytes_t key = mirror_record_key (room, PREFIX, maps[at]);
        added = zgrid_pipeline_get (target->pipeline, MIRROR_STATE_MAP,
                                    (zgrid_bytes_t) { key.data, key.size }, nullptr);
    }
    if (!target_execute_all (target, MIRROR_STATE_MAP, added))
        return false;
    for (size_t at = 0; at < count; at++) {
        const zgrid_entry_t *record = zgrid_pipeline_entry (target->pipeline, at);
        mirror_transaction_require (transaction, MIRROR_STATE_MAP, mirror_record_key (room, PREFIX, maps[at]),
                                    record->status == ZGRID_OK ? record->version : 0);
    }
    return true;
}

typedef struct {
    copy_target_t *target;
    const char *const *maps;
    size_t count;
    copy_batch_t records;
} s_check_t;

static bool
s_collect (void *arg, const copy_batch_t *entries)
{
    s_check_t *self = arg;
    for (uint32_t at = 0; at < entries->count; at++) {
        copy_entry_t entry = copy_batch_get (entries, at);
        if (mirror_record_map (entry.key, PREFIX) && entry.value.size == sizeof (s_group_t)
            && !copy_batch_add (&self->records, &entry))
            return copy_out_of_memory (self->target->error);
    }
    return true;
}

static bool
s_is_named (const s_check_t *self, const char *map)
{
    for (size_t at = 0; at < self->count; at++)
        if (strcmp (self->maps[at], map) == 0)
            return true;
    return false;
}

//  Counts the members of the map's group. Fails at one that would still be mirrored.
static bool
s_check_members (const s_check_t *self, const char *map, bytes_t group, uint64_t *members)
{
    for (uint32_t at = 0; at < self->records.count; at++) {
        copy_entry_t record = copy_batch_get (&self->records, at);
        const char *other = mirror_record_map (record.key, PREFIX);
        if (!bytes_equal (record.value, group))
            continue;
        ++*members;
        if (!s_is_named (self, other) && !mirror_state_has_taken_over (self->target, other))
            return copy_fail (self->target->error, ZGRID_MISMATCH,
                              "nothing has taken over, because map %s is mirrored together with map %s, and "
                              "they may share transactions; name all maps of that mirror, or none",
                              map, other);
    }
    return true;
}

bool
mirror_group_check (copy_target_t *target, const char *const *maps, size_t count, const char **left_behind)
{
    s_check_t self = { target, maps, .count = count };
    bool good = target_scan (target, MIRROR_STATE_MAP, true, s_collect, &self)
                && (copy_batch_deduplicate (&self.records, &target->secret)
                    || copy_out_of_memory (target->error));
    bytes_t checked = bytes_str (""); // The last group
    *left_behind = nullptr;
    for (size_t at = 0; good && at < count; at++) {
        mirror_record_key_t key;
        uint32_t found = self.records.count
                             ? copy_batch_find (&self.records, mirror_record_key (key, PREFIX, maps[at]))
                             : KEY_INDEX_NONE;
        if (found == KEY_INDEX_NONE)
            continue;
        bytes_t group = copy_batch_get (&self.records, found).value;
        uint64_t members = 0;
        if (bytes_equal (group, checked) || mirror_state_has_taken_over (target, maps[at]))
            continue;
        good = s_check_members (&self, maps[at], group, &members);
        if (members < bytes_load8 (group.data + offsetof (s_group_t, size)))
            *left_behind = maps[at];
        checked = group;
    }
    copy_batch_clear (&self.records);
    return good;
}
