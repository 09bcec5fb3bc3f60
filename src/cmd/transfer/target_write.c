//  target_write: the pipeline of writes; see target.h.
//  SPDX-License-Identifier: MPL-2.0
#include "host/clocks.h"
#include "target.h"

#define PROBE_INTERVAL_MS 1000 // A map's settings can change at any time

//  What happens to an entry of a batch.
enum { S_STORE, S_DELETE, S_KEEP_EXISTING, S_NOTHING, S_NEEDS_NO_TTL };

static zgrid_bytes_t
s_public (bytes_t bytes)
{
    return (zgrid_bytes_t) { bytes.data, bytes.size };
}

static bool
s_merges (const copy_target_t *self)
{
    return self->mode == TARGET_MERGE || self->mode == TARGET_MERGE_AP;
}

static void
s_configure_writer (copy_target_t *self)
{
    self->collections.if_absent = s_merges (self);
    self->collections.uses_default_ttl = self->mode == TARGET_LOAD;
    self->changed = true;
}

static bool
s_report (copy_target_t *self, const char *map, const copy_entry_t *entry, int status)
{
    target_outcome_t outcome = { status, self->collections.detail, self->collections.version };
    return self->outcome ? self->outcome (self->arg, entry, &outcome)
                         : status == ZGRID_OK || target_fail (self, status, map, outcome.detail);
}

//  ------------------------------------------------------------------------------------------------
//  Default TTLs

//  Finds out whether a key that was just stored without a TTL has got one. Reading the map's settings would
//  need the `monitor` permission.
static bool
s_probe_default_ttl (copy_target_t *self, const char *map, bytes_t key)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    int64_t ttl = -1;
    if (now - self->probed_at < PROBE_INTERVAL_MS && strcmp (map, self->probed_map) == 0)
        return true;
    int status = zgrid_client_ttl (self->client, map, s_public (key), &ttl);
    if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
        return target_fail (self, status, map, zgrid_client_error (self->client));
    self->default_ttl = status == ZGRID_NOTFOUND || ttl >= 0;
    self->probed_at = now;
    snprintf (self->probed_map, sizeof self->probed_map, "%s", map);
    return true;
}

static bool
s_remove_default_ttls (copy_target_t *self, const char *map, const copy_batch_t *batch)
{
    int added = 0;
    bool probed = false;
    zgrid_pipeline_reset (self->pipeline);
    for (uint32_t at = 0; added >= 0 && at < batch->count; at++) {
        bytes_t key = copy_batch_get (batch, at).key;
        if (self->steps.data[at] != S_NEEDS_NO_TTL)
            continue;
        if (!probed && !s_probe_default_ttl (self, map, key))
            return false;
        if (!self->default_ttl)
            return true;
        probed = true;
        added = zgrid_pipeline_call (self->pipeline, "PERSIST", map, &(zgrid_bytes_t) { key.data, key.size },
                                     NULL, NULL);
    }
    return target_execute_all (self, map, added);
}

//  ------------------------------------------------------------------------------------------------
//  Kept entries. A merge must not yield to one, because the key would be gone as soon as its owner leaves.

static const zgrid_bytes_t s_any_owner = { "any", 3 };

static bool
s_count_unkept (copy_target_t *self, const char *map, const zgrid_entry_t *reply)
{
    self->unkept += reply->status == ZGRID_OK;
    return reply->status == ZGRID_OK || reply->status == ZGRID_NOTFOUND
           || target_fail (self, reply->status, map, reply->error);
}

//  Removes the kept entries among the existing keys. The conditional writes then decide about all keys.
static bool
s_remove_kept (copy_target_t *self, const char *map, const copy_batch_t *batch)
{
    zgrid_pipeline_reset (self->pipeline);
    for (uint32_t at = 0; at < batch->count; at++) {
        zgrid_bytes_t key = s_public (copy_batch_get (batch, at).key);
        if (self->steps.data[at] != S_KEEP_EXISTING)
            continue;
        self->steps.data[at] = S_STORE;
        if (zgrid_pipeline_call (self->pipeline, "UNKEEP", map, &key, &s_any_owner, NULL) < 0)
            return copy_out_of_memory (self->error);
    }
    target_execute (self);
    bool good = true;
    for (size_t at = 0; good && at < zgrid_pipeline_count (self->pipeline); at++)
        good = s_count_unkept (self, map, zgrid_pipeline_entry (self->pipeline, at));
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Batches

static bool
s_find_existing (copy_target_t *self, const char *map, const copy_batch_t *batch)
{
    int added = 0;
    zgrid_pipeline_reset (self->pipeline);
    for (uint32_t at = 0; added >= 0 && at < batch->count; at++) {
        zgrid_bytes_t key = s_public (copy_batch_get (batch, at).key);
        added = zgrid_pipeline_call (self->pipeline, "TTL", map, &key, NULL, NULL);
    }
    if (!target_execute_all (self, map, added))
        return false;
    for (uint32_t at = 0; at < batch->count; at++)
        if (zgrid_pipeline_entry (self->pipeline, at)->status == ZGRID_OK)
            self->steps.data[at] = S_KEEP_EXISTING;
    return true;
}

static bool
s_choose_steps (copy_target_t *self, const char *map, const copy_batch_t *batch, uint64_t now)
{
    buf_reset (&self->steps);
    for (uint32_t at = 0; at < batch->count; at++) {
        copy_entry_t entry = copy_batch_get (batch, at);
        bool has_expired = self->mode == TARGET_REPLACE && entry.expires_at && entry.expires_at <= now;
        uint8_t step = entry.present && !has_expired     ? S_STORE
                       : entry.key.size <= self->key_max ? S_DELETE
                                                         : S_NOTHING;
        buf_add (&self->steps, &step, 1);
    }
    return (!self->steps.failed || copy_out_of_memory (self->error))
           && (!s_merges (self) || s_find_existing (self, map, batch))
           && (self->mode != TARGET_MERGE || s_remove_kept (self, map, batch));
}

static bool
s_send (copy_target_t *self, const char *map, const copy_batch_t *batch, uint64_t now)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    int added = 0;
    options.if_absent = self->mode == TARGET_MERGE;
    zgrid_pipeline_reset (self->pipeline);
    for (uint32_t at = 0; added >= 0 && at < batch->count; at++) {
        copy_entry_t entry = copy_batch_get (batch, at);
        options.ttl_ms = entry.expires_at > now ? entry.expires_at - now : entry.expires_at != 0;
        if (self->steps.data[at] == S_DELETE)
            added = zgrid_pipeline_del (self->pipeline, map, s_public (entry.key), NULL);
        else if (self->steps.data[at] == S_STORE && entry.type != COPY_STRING)
            added = collections_queue (&self->collections, self->pipeline, map, &entry);
        else if (self->steps.data[at] == S_STORE)
            added = zgrid_pipeline_put (self->pipeline, map, s_public (entry.key), s_public (entry.value),
                                        &options);
    }
    if (added < 0)
        return copy_out_of_memory (self->error);
    target_execute (self);
    return true;
}

static bool
s_report_batch (copy_target_t *self, const char *map, const copy_batch_t *batch)
{
    bool good = true;
    for (uint32_t at = 0, request = 0; at < batch->count; at++) {
        copy_entry_t entry = copy_batch_get (batch, at);
        uint8_t *step = &self->steps.data[at];
        int status = *step == S_KEEP_EXISTING ? ZGRID_EXISTS : ZGRID_OK;
        if (*step == S_STORE || *step == S_DELETE)
            status = collections_status (&self->collections,
                                         zgrid_pipeline_entry (self->pipeline, request++));
        if (*step == S_DELETE && status == ZGRID_NOTFOUND)
            status = ZGRID_OK;
        else if (*step == S_DELETE)
            self->deleted += status == ZGRID_OK;
        else if (*step == S_STORE && status == ZGRID_OK && entry.type == COPY_STRING && !entry.expires_at)
            *step = S_NEEDS_NO_TTL;
        good = good && s_report (self, map, &entry, status);
    }
    return good;
}

bool
target_write (copy_target_t *self, const char *map, copy_batch_t *batch)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    if (batch->count == 0)
        return true;
    //  Removing a default TTL must not affect a later entry with the same key.
    if (self->mode == TARGET_REPLACE && !copy_batch_deduplicate (batch, &self->secret))
        return copy_out_of_memory (self->error);
    s_configure_writer (self);
    if (!s_choose_steps (self, map, batch, now) || !s_send (self, map, batch, now))
        return false;
    //  Even after a failure, an entry that has been stored must not keep a TTL that it never had.
    bool good = s_report_batch (self, map, batch);
    return (self->mode == TARGET_LOAD || s_remove_default_ttls (self, map, batch)) && good;
}

//  ------------------------------------------------------------------------------------------------
//  Large collections

bool
target_needs_pages (const copy_target_t *self, const copy_entry_t *entry)
{
    return entry->continued
           || (entry->present && entry->type != COPY_STRING
               && !collections_is_small (&self->collections, entry));
}

bool
target_write_page (copy_target_t *self, const char *map, const copy_entry_t *page)
{
    int64_t ttl;
    if (page->continued && self->discards_pages)
        return true;
    s_configure_writer (self);
    if (self->mode == TARGET_MERGE && !page->continued) {
        zgrid_entry_t reply;
        zgrid_bytes_t key = s_public (page->key);
        (void) zgrid_client_call (self->client, "UNKEEP", map, &key, &s_any_owner, NULL, &reply);
        if (!s_count_unkept (self, map, &reply))
            return false;
    }
    //  The writer would refuse an existing key too, but only after it has stored a second copy.
    bool exists = s_merges (self) && !page->continued
                  && zgrid_client_ttl (self->client, map, s_public (page->key), &ttl) == ZGRID_OK;
    int status = exists ? ZGRID_EXISTS : collections_write (&self->collections, map, page);
    self->discards_pages = status != ZGRID_OK;
    return (status == ZGRID_OK && (page->more || !page->present)) || s_report (self, map, page, status);
}

//  ------------------------------------------------------------------------------------------------

bool
target_flush (copy_target_t *self, const char *map)
{
    bool good = target_write (self, map, &self->batch);
    copy_batch_reset (&self->batch);
    return good;
}

bool
target_add (copy_target_t *self, const char *map, const copy_entry_t *entry)
{
    //  The batch may hold an older value of the same key.
    if (target_needs_pages (self, entry))
        return target_flush (self, map) && target_write_page (self, map, entry);
    if (self->batch.data.size + entry->key.size + entry->value.size > COPY_BATCH_BYTES
        && !target_flush (self, map))
        return false;
    return (copy_batch_add (&self->batch, entry) || copy_out_of_memory (self->error))
           && (!copy_batch_is_full (&self->batch) || target_flush (self, map));
}
