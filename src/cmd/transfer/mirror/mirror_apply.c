//  mirror_apply: turns changes into writes to the target, and reads the collections that changes do not
//  describe; see mirror_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "base/mem.h"
#include "base/text/text.h"
#include "cmd/transfer/copy/mirror_step.h"
#include "mirror_impl.h"
#include "mirror_jobs.h"

static constexpr size_t SHOWN_KEY_MAX = 200;

//  A collection that was read for the chosen changes. It is ahead of them, so the cut has to catch up.
typedef struct mirror_read {
    copy_entry_t state; // Without a value. The key is that of a chosen change
    bool is_valid;
    buf_t steps;
} mirror_read_t;

static mirror_part_t
s_part (mirror_map_t *map)
{
    return (mirror_part_t) { map->name, buf_bytes (&map->steps), map->cursor_version,
                             mirror_keep_lock_for_write, .arg = map };
}

static bool
s_add_key (mirror_map_t *map, copy_batch_t *keys, bytes_t key)
{
    return copy_batch_add (keys, &(copy_entry_t) { .key = key }) || copy_out_of_memory (&map->session->error);
}

//  A change fails if the target's copy has expired, or was evicted or destroyed. The rest of its batch is
//  written all the same, so the copy is incomplete until the key has been read.
bool
mirror_apply_outcome (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome)
{
    mirror_map_t *map = arg;
    int status = outcome->status;
    mirror_plan_note_write (&map->plan, entry, status == ZGRID_OK ? outcome->version : 0);
    if (copy_entry_is_change (entry)
        && (status == ZGRID_MISMATCH || status == ZGRID_TOOBIG || status == ZGRID_MALFORMED
            || status == ZGRID_WRONGTYPE || status == ZGRID_BADOP))
        return s_add_key (map, &map->failed, entry->key) && mirror_map_mark_incomplete (map);
    return status == ZGRID_OK || target_fail (&map->session->target, status, map->name, outcome->detail);
}

//  Skipping the entry would leave the target with a part of its transaction.
static bool
s_check_storable (mirror_map_t *map, const copy_entry_t *entry, const char *unsupported)
{
    const char *refusal = unsupported ? unsupported : target_refusal (&map->session->target, entry);
    if (!refusal)
        return true;
    buf_t quoted = BUF_INIT;
    text_quote (&quoted, bytes_of (entry->key.data, MIN (entry->key.size, SHOWN_KEY_MAX)));
    (void) copy_fail (
        &map->session->error, ZGRID_TOOBIG,
        "cannot copy %.*s into map %s: %s; give the target the source's limits, or remove the key "
        "from the source, and run this command again",
        (int) quoted.size, quoted.size ? (const char *) quoted.data : "", map->name, refusal);
    buf_clear (&quoted);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  From changes to steps

static void
s_begin_plan (mirror_map_t *map)
{
    mirror_plan_reset (&map->plan);
    copy_batch_reset (&map->leases);
    buf_reset (&map->steps);
}

static bool
s_add_change (mirror_map_t *map, const zgrid_change_t *change, uint64_t received_at)
{
    return (change->kind == ZGRID_CHANGE_LEASE
                ? mirror_jobs_add_change (&map->leases, map->name, change, map->session->target.value_max)
                : mirror_plan_add (&map->plan, change, received_at))
           || copy_out_of_memory (&map->session->error);
}

static mirror_read_t *
s_find_read (const mirror_map_t *map, bytes_t key)
{
    uint32_t at = map->read_count ? key_index_find (&map->read_index, 0, key) : KEY_INDEX_NONE;
    return at == KEY_INDEX_NONE ? nullptr : &map->reads[at];
}

//  Returns false if the key has to be read from the source.
static bool
s_planned_entry (const mirror_map_t *map, uint32_t position, copy_entry_t *entry)
{
    return mirror_plan_get (&map->plan, position, entry)
           && !(entry->commands && !entry->if_version && map->failed.count
                && copy_batch_find (&map->failed, entry->key) != KEY_INDEX_NONE);
}

static bool
s_add_planned_steps (mirror_map_t *map, mirror_old_hashes_t *old_hashes)
{
    copy_target_t *target = &map->session->target;
    for (uint32_t at = 0; at < map->plan.count; at++) {
        copy_entry_t entry;
        if (!s_planned_entry (map, at, &entry) || (!entry.present && entry.key.size > target->key_max))
            continue;
        const mirror_read_t *read = entry.if_version == MIRROR_CHAINED ? s_find_read (map, entry.key)
                                                                       : nullptr;
        if (read)
            buf_add (&map->steps, read->steps.data, read->steps.size);
        if (read && entry.version == read->state.version)
            continue;
        if (!mirror_convert_old_hash (map, old_hashes, &entry) || !s_check_storable (map, &entry, nullptr))
            return false;
        mirror_step_add_split (&map->steps, &entry, map->plan.bytes_max / 4);
    }
    return true;
}

//  Leaves out the keys that have to be read.
static bool
s_make_steps (mirror_map_t *map)
{
    copy_target_t *target = &map->session->target;
    mirror_old_hashes_t old_hashes = { .has_asked = false };
    bool is_planned = s_add_planned_steps (map, &old_hashes);
    buf_clear (&old_hashes.elements);
    if (!is_planned)
        return false;
    bool good = copy_batch_deduplicate (&map->leases, &target->secret);
    for (uint32_t at = 0; good && at < map->leases.count; at++)
        mirror_step_add (&map->steps,
                         &(mirror_step_t) { copy_batch_get (&map->leases, at), .is_lease = true });
    return (good && !map->steps.failed) || copy_out_of_memory (target->error);
}

static bool
s_read_collections (mirror_map_t *map, const copy_batch_t *keys, copy_entry_fn *visit)
{
    mirror_session_t *session = map->session;
    if (keys->count == 0)
        return true;
    const char *refusal = target_collection_refusal (&session->target, map->name);
    if (refusal)
        return copy_fail (&session->error, ZGRID_BADOP, "map %s: %s", map->name, refusal);
    map->status.rereads += keys->count;
    return collections_read (session->source, map->name, keys,
                             (copy_read_options_t) { .element_max = session->target.value_max }, visit, map,
                             &session->error);
}

void
mirror_apply_forget (mirror_map_t *map)
{
    while (map->read_count) {
        buf_t *steps = &map->reads[--map->read_count].steps;
        map->session->read_bytes -= steps->size;
        buf_clear (steps);
    }
    key_index_clear (&map->read_index);
    copy_batch_reset (&map->failed);
    s_begin_plan (map);
    buf_trim (&map->steps, COPY_BATCH_BYTES);
}

//  ------------------------------------------------------------------------------------------------
//  Incomplete copies

static bool
s_write_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    mirror_map_t *map = arg;
    copy_target_t *target = &map->session->target;
    if (mirror_is_stopping (map->session) || !mirror_keep_locks (map->session))
        return false;
    if (!page->present && (!unsupported || page->changed)) {
        //  The key has changed again, which the watch will report. Until then the target keeps its older
        //  state.
        collections_abandon (&target->collections);
        mirror_plan_note_write (&map->plan, page, 0);
        return true;
    }
    if (!s_check_storable (map, page, unsupported)) {
        collections_abandon (&target->collections);
        return false;
    }
    bool good = target_add (target, map->name, page);
    return mirror_keep_lock_for_write (map) && good;
}

//  The present state of a collection is at least as new as the changes in the plan, so it is written last.
static bool
s_stream_plan (mirror_map_t *map)
{
    mirror_session_t *session = map->session;
    copy_batch_t *keys = &session->batch;
    if (!s_make_steps (map))
        return false;
    mirror_part_t part = s_part (map);
    bool good = mirror_keep_locks (session) && mirror_commit_piecemeal (&session->target, &part);
    copy_batch_reset (keys);
    for (uint32_t at = 0; good && at < map->failed.count; at++)
        good = s_add_key (map, keys, copy_batch_get (&map->failed, at).key);
    copy_entry_t entry;
    for (uint32_t at = 0; good && at < map->plan.count; at++)
        good = mirror_plan_get (&map->plan, at, &entry) || s_add_key (map, keys, entry.key);
    good = good
           && (copy_batch_deduplicate (keys, &session->target.secret) || copy_out_of_memory (&session->error))
           && s_read_collections (map, keys, s_write_page) && target_flush (&session->target, map->name);
    mirror_apply_forget (map);
    return mirror_keep_lock_for_write (map) && good;
}

bool
mirror_apply_stream (mirror_map_t *map, const zgrid_change_t *changes, size_t count, uint64_t now)
{
    for (size_t at = 0; at < count; at++)
        if (!s_add_change (map, &changes[at], now))
            return false;
    return count == 0 || s_stream_plan (map);
}

static bool
s_add_chosen (mirror_session_t *session)
{
    for (uint32_t at = 0; at < session->cut.count; at++) {
        const mirror_change_t *held = session->cut.changes[at];
        if (held->is_chosen && !s_add_change (session->maps[held->map], &held->change, held->received_at))
            return false;
    }
    return true;
}

bool
mirror_apply_stream_held (mirror_session_t *session)
{
    for (size_t at = 0; at < session->known; at++)
        mirror_apply_forget (session->maps[at]);
    mirror_cut_choose_all (&session->cut);
    bool good = s_add_chosen (session);
    for (size_t at = 0; good && at < session->known; at++)
        good = !session->maps[at]->held || s_stream_plan (session->maps[at]);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Whole transactions

static bool
s_hold_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    mirror_map_t *map = arg;
    mirror_session_t *session = map->session;
    mirror_read_t *read = s_find_read (map, page->key);
    if (!s_check_storable (map, page, page->changed ? nullptr : unsupported))
        return false;
    session->read_bytes -= read->steps.size;
    if (!page->continued)
        buf_reset (&read->steps);
    if (page->present)
        mirror_step_add (&read->steps, &(mirror_step_t) { .entry = *page });
    session->read_bytes += read->steps.size;
    read->is_valid = !page->more && (page->present || !page->changed);
    if (read->is_valid) {
        read->state.present = page->present;
        read->state.type = page->type;
        //  A key that is gone has no version. The watch will report its removal, and what has happened since.
        read->state.version = page->present ? page->version : read->state.version;
        mirror_cut_require (&session->cut, map->number, read->state.key,
                            page->present ? page->version : UINT64_MAX);
    }
    session->is_overfull = session->cut.bytes + session->read_bytes > MIRROR_HELD_MAX;
    return (!read->steps.failed || copy_out_of_memory (&session->error)) && !session->is_overfull
           && !mirror_is_stopping (session) && mirror_keep_locks (session);
}

static bool
s_begin_read (mirror_map_t *map, const copy_entry_t *planned)
{
    mirror_read_t *read = s_find_read (map, planned->key);
    if (!read) {
        map->read_index.secret = &map->session->target.secret;
        if (!mem_reserve ((void *) &map->reads, &map->read_room, map->read_count, sizeof *map->reads)
            || !key_index_add (&map->read_index, 0, planned->key, map->read_count))
            return copy_out_of_memory (&map->session->error);
        read = &map->reads[map->read_count++];
        read->steps = (buf_t) BUF_INIT;
    }
    read->state = (copy_entry_t) { .key = planned->key, .version = planned->version };
    read->is_valid = false;
    return s_add_key (map, &map->session->batch, planned->key);
}

static bool
s_read_unknown (mirror_map_t *map, bool *is_ready)
{
    copy_batch_t *keys = &map->session->batch;
    copy_entry_t entry;
    copy_batch_reset (keys);
    for (uint32_t at = 0; at < map->plan.count; at++)
        if (!s_planned_entry (map, at, &entry) && !s_begin_read (map, &entry))
            return false;
    *is_ready &= keys->count == 0;
    return s_read_collections (map, keys, s_hold_page);
}

bool
mirror_apply_prepare (mirror_session_t *session, bool *is_ready)
{
    bool good = true;
    *is_ready = true;
    for (size_t number = 0; number < session->known; number++) {
        mirror_map_t *map = session->maps[number];
        s_begin_plan (map);
        for (uint32_t at = 0; good && at < map->read_count; at++)
            good = !map->reads[at].is_valid || mirror_plan_add_read (&map->plan, &map->reads[at].state)
                   || copy_out_of_memory (&session->error);
    }
    good = good && s_add_chosen (session);
    for (size_t at = 0; good && at < session->known; at++)
        good = s_read_unknown (session->maps[at], is_ready);
    for (size_t at = 0; good && *is_ready && at < session->known; at++)
        good = s_make_steps (session->maps[at]);
    return good;
}

bool
mirror_apply_commit (mirror_session_t *session, bool *is_done)
{
    mirror_part_t *parts = mem_alloc_zero (session->known + 1, sizeof *parts);
    size_t count = 0;
    for (size_t at = 0; parts && at < session->known; at++) {
        copy_batch_reset (&session->maps[at]->failed);
        if (session->maps[at]->steps.size)
            parts[count++] = s_part (session->maps[at]);
    }
    bool good = (parts || copy_out_of_memory (&session->error)) && mirror_keep_locks (session)
                && mirror_commit (&session->target, parts, count);
    mem_free (parts);
    *is_done = true;
    for (size_t number = 0; good && number < session->known; number++) {
        mirror_map_t *map = session->maps[number];
        *is_done &= map->failed.count == 0;
        for (uint32_t at = 0; at < map->failed.count; at++) {
            copy_entry_t entry = copy_batch_get (&map->failed, at);
            mirror_read_t *read = s_find_read (map, entry.key);
            mirror_plan_note_write (&map->plan, &entry, 0); // A later step of the key may have succeeded
            if (read)
                read->is_valid = false;
        }
        good = copy_batch_deduplicate (&map->failed, &session->target.secret)
               || copy_out_of_memory (&session->error);
    }
    return good;
}
