//  zgrid-restore-map: restores one map into a cluster that is in use. The entries are stored by ordinary
//  writes, so they get new versions, and client caches and subscribers learn about them. A key that already
//  exists is never overwritten, because it may hold a write that was acknowledged during the restore.
//  SPDX-License-Identifier: MPL-2.0
#include <sodium.h>
#include <string.h>

#include "host/clocks.h"
#include "cmd/transfer/copy/archive_collections.h"
#include "cluster/map_settings_text.h"
#include "collection/companion_name.h"
#include "cmd/zgrid/zgrid-cluster.h"
#include "cmd/transfer/zgrid-collections.h"
#include "zgrid-restore.h"

#define BATCH_ENTRIES 1024
#define BATCH_BYTES (1u << 20)

typedef struct {
    size_t offset, key_size, value_size; // In the batch's data
    uint64_t expires_at;                 // Unix time in milliseconds, or 0
    bool wanted;                         // It takes part in the next step
} s_item_t;

typedef struct {
    tool_t *tool;
    zgrid_pipeline_t *pipeline;
    bool ap, default_ttl;
    s_item_t items[BATCH_ENTRIES];
    size_t count;
    buf_t data;
    archive_collections_t collections; // Of the current file
    collections_writer_t writer;
    size_t queued_bytes; // Of the small collections in the pipeline
    bool skips;          // The key of the current large collection exists
    uint64_t restored, kept, bytes;
    int status; // Of the first failure
    progress_t progress;
} s_restore_t;

//  AP maps have no conditional writes, so existing keys are looked up first. A write gives an entry the map's
//  default TTL, which has to be removed again if the entry had none.
typedef enum { S_LOOK_UP, S_STORE, S_REMOVE_TTL } s_step_t;

static bool
s_fail (s_restore_t *self, int status, const char *why)
{
    self->status = status;
    tool_fail (self->tool, status, why);
    return false;
}

static int
s_request (s_restore_t *self, s_step_t step, const s_item_t *item)
{
    const char *map = self->tool->map;
    zgrid_bytes_t key = { self->data.data + item->offset, item->key_size };
    zgrid_bytes_t value = { self->data.data + item->offset + item->key_size, item->value_size };
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    if (step != S_STORE)
        return zgrid_pipeline_call (self->pipeline, step == S_LOOK_UP ? "TTL" : "PERSIST", map, &key, NULL,
                                    NULL);
    options.if_absent = !self->ap;
    options.expire_at_ms = item->expires_at;
    return zgrid_pipeline_put (self->pipeline, map, key, value, &options);
}

static bool
s_accept_reply (s_restore_t *self, s_step_t step, s_item_t *item, const zgrid_entry_t *reply)
{
    int expected = step == S_STORE ? ZGRID_EXISTS : ZGRID_NOTFOUND;
    if (reply->status != ZGRID_OK && reply->status != expected)
        return s_fail (self, reply->status, reply->error);
    bool ok = reply->status == ZGRID_OK;
    if (step == S_LOOK_UP) {
        self->kept += ok;
        item->wanted = !ok;
    } else if (step == S_STORE) {
        self->kept += !ok;
        self->restored += ok;
        item->wanted = ok && item->expires_at == 0;
    }
    return true;
}

static bool
s_run_step (s_restore_t *self, s_step_t step)
{
    zgrid_pipeline_reset (self->pipeline);
    for (size_t at = 0; at < self->count; at++)
        if (self->items[at].wanted && s_request (self, step, &self->items[at]) < 0)
            return s_fail (self, ZGRID_NOMEM, NULL);
    if (zgrid_pipeline_count (self->pipeline))
        (void) zgrid_pipeline_execute (self->pipeline, 0); // Each request has its own status
    for (size_t at = 0, reply = 0; at < self->count; at++)
        if (self->items[at].wanted
            && !s_accept_reply (self, step, &self->items[at], zgrid_pipeline_entry (self->pipeline, reply++)))
            return false;
    return true;
}

static bool
s_flush (s_restore_t *self)
{
    bool good = (!self->ap || s_run_step (self, S_LOOK_UP)) && s_run_step (self, S_STORE)
                && (!self->default_ttl || s_run_step (self, S_REMOVE_TTL));
    self->count = 0;
    buf_reset (&self->data);
    return good;
}

static bool
s_add (s_restore_t *self, const snapshot_chunk_entry_t *entry, uint64_t expires_at)
{
    size_t size = entry->key.size + entry->value.size;
    if ((self->count == BATCH_ENTRIES || self->data.size + size > BATCH_BYTES) && !s_flush (self))
        return false;
    if (!buf_reserve (&self->data, size + 1))
        return s_fail (self, ZGRID_NOMEM, NULL);
    self->items[self->count++] = (s_item_t) { self->data.size, entry->key.size, entry->value.size, expires_at,
                                              true };
    buf_add (&self->data, entry->key.data, entry->key.size);
    buf_add (&self->data, entry->value.data, entry->value.size);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Collections

static bool
s_count_collection (s_restore_t *self, int status)
{
    self->restored += status == ZGRID_OK;
    self->kept += status == ZGRID_EXISTS;
    return status == ZGRID_OK || status == ZGRID_EXISTS || s_fail (self, status, self->writer.detail);
}

static bool
s_flush_collections (s_restore_t *self)
{
    size_t count = zgrid_pipeline_count (self->pipeline);
    bool good = true;
    if (count)
        (void) zgrid_pipeline_execute (self->pipeline, 0); // Each request has its own status
    for (size_t at = 0; good && at < count; at++)
        good = s_count_collection (
            self, collections_status (&self->writer, zgrid_pipeline_entry (self->pipeline, at)));
    zgrid_pipeline_reset (self->pipeline);
    self->queued_bytes = 0;
    return good;
}

//  The writer would refuse an existing key too, but only after it has stored a second copy of the collection.
static bool
s_write_large (s_restore_t *self, const copy_entry_t *page)
{
    zgrid_bytes_t key = { page->key.data, page->key.size };
    zgrid_entry_t reply;
    if (!page->continued)
        self->skips = zgrid_client_call (self->tool->client, "TTL", self->tool->map, &key, NULL, NULL, &reply)
                      == ZGRID_OK;
    int status = self->skips ? ZGRID_EXISTS : collections_write (&self->writer, self->tool->map, page);
    return (page->more && (self->skips || status == ZGRID_OK)) || s_count_collection (self, status);
}

static bool
s_write_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    s_restore_t *self = arg;
    if (unsupported)
        return s_fail (self, ZGRID_TOOBIG, unsupported);
    if (!collections_is_small (&self->writer, page))
        return s_write_large (self, page);
    if (collections_queue (&self->writer, self->pipeline, self->tool->map, page) < 0)
        return s_fail (self, ZGRID_NOMEM, NULL);
    self->queued_bytes += page->key.size + page->value.size;
    return (zgrid_pipeline_count (self->pipeline) < BATCH_ENTRIES && self->queued_bytes < BATCH_BYTES)
           || s_flush_collections (self);
}

static bool
s_write_collections (s_restore_t *self)
{
    copy_error_t error = { .status = ZGRID_OK };
    uint8_t seed[HASH_SEED_SIZE];
    hash_secret_t secret;
    randombytes_buf (seed, sizeof seed);
    hash_secret (&secret, seed);
    zgrid_pipeline_reset (self->pipeline);
    bool good = archive_collections_read (&self->collections, &secret, archive_now (), s_write_page, self,
                                          &error)
                && s_flush_collections (self);
    archive_collections_clear (&self->collections);
    return error.status == ZGRID_OK ? good : s_fail (self, error.status, error.text);
}

//  ------------------------------------------------------------------------------------------------
//  Files

static bool
s_add_chunk (void *arg, const archive_part_t *part, archive_what_t what, bytes_t chunk)
{
    s_restore_t *self = arg;
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    const bytes_t wanted = bytes_str (self->tool->map);
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_item_t item;
    uint64_t now = archive_now (), monotonic = clocks_ms (CLOCK_MONOTONIC);
    progress_show (&self->progress, self->restored, self->bytes + part->row.size);
    while (what == ARCHIVE_ENTRIES
           && (item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        if (item != SNAPSHOT_CHUNK_IS_ENTRY || !bytes_equal (companion_owner (map.name), wanted))
            continue;
        uint64_t expires_at = entry.left ? part->moment + entry.left : 0;
        if (is_companion (map.name))
            archive_collections_add_companion (&self->collections, &entry);
        else if (expires_at && expires_at <= now)
            continue;
        else if (entry.is_collection)
            archive_collections_add_head (
                &self->collections, entry,
                copy_expiry (expires_at ? (int64_t) (expires_at - now) : -1, monotonic));
        else if (!s_add (self, &entry, expires_at))
            return false;
    }
    return true;
}

static bool
s_copy (s_restore_t *self, const restore_plan_t *plan)
{
    uint32_t files = archive_rows (plan->manifest);
    uint64_t total = 0;
    for (uint32_t at = 0; at < files; at++)
        total += archive_row (plan->manifest, at).size;
    progress_begin (&self->progress, "restored", total, self->tool->json);
    bool good = true;
    for (uint32_t at = 0; good && at < files; at++) {
        //  Strings come first, so that a leased job cannot recreate a queue that a string has replaced.
        good = archive_read_file (self->tool, plan->directory, plan->manifest, at, s_add_chunk, self)
               && s_flush (self) && s_write_collections (self);
        self->bytes += archive_row (plan->manifest, at).size;
    }
    return good;
}

static int
s_declare (const tool_t *tool, bytes_t order)
{
    zgrid_entry_t entry;
    zgrid_bytes_t value = { order.data, order.size };
    int status = zgrid_client_call (tool->client, "ADMIN", tool->map, NULL, &value, NULL, &entry);
    if (status == ZGRID_OK)
        return EXIT_DONE;
    int code = tool_fail (tool, status, entry.error);
    tool_complain (tool,
                   "cannot apply the settings of map %s; create it with `zgrid map create %s` to restore it "
                   "without them, and give it any setting if clients track it. Nothing was restored",
                   tool->map, tool->map);
    return code;
}

int
restore_map (tool_t *tool, restore_plan_t *plan)
{
    int code = plan->order.size ? s_declare (tool, plan->order) : EXIT_DONE;
    if (code != EXIT_DONE)
        return code;
    s_restore_t self = {
        .tool = tool,
        .pipeline = zgrid_pipeline_new (tool->client),
        .writer = { .client = tool->client, .value_max = plan->value_max, .if_absent = true },
        .ap = strcmp (cluster_text (plan->settings, "mode"), "ap") == 0,
        .default_ttl = map_setting_value (plan->settings, map_settings_find (bytes_str ("ttl"))) > 0
    };
    if (!self.pipeline)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    bool good = s_copy (&self, plan);
    double seconds = progress_end (&self.progress);
    zgrid_pipeline_destroy (&self.pipeline);
    buf_clear (&self.data);
    archive_collections_clear (&self.collections);
    collections_close (&self.writer);
    if (good) {
        restore_count_evictions (tool, plan);
        return restore_sum_up (tool, plan, self.restored, self.kept, seconds);
    }
    tool_complain (tool, "map %s is only partly restored; %s rerun this command with --merge", tool->map,
                   restore_remedy (self.status));
    return self.restored ? EXIT_PARTLY : EXIT_REFUSED;
}
