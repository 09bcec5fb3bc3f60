//  restore_map: restores one map into a cluster that is in use. The entries are stored by ordinary
//  writes, so they get new versions, and client caches and subscribers learn about them. A key that already
//  exists is never overwritten, because it may hold a write that was acknowledged during the restore. Only
//  a kept entry gives way, as it does to any other write.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <string.h>

#include "host/clocks.h"
#include "cmd/transfer/copy/archive_collections.h"
#include "data/old_formats/old_hash.h"
#include "protocol/companion_name.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/transfer/target.h"
#include "restore.h"

typedef struct {
    tool_t *tool;
    const restore_plan_t *plan;
    copy_target_t target;
    copy_error_t error;
    archive_collections_t collections; // Of the current file
    uint64_t restored, kept, bytes;
    progress_t progress;
} s_restore_t;

static bool
s_on_outcome (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome)
{
    s_restore_t *self = arg;
    (void) entry;
    self->restored += outcome->status == ZGRID_OK;
    self->kept += outcome->status == ZGRID_EXISTS;
    return outcome->status == ZGRID_OK || outcome->status == ZGRID_EXISTS
           || copy_fail (&self->error, outcome->status, "%s", outcome->detail);
}

static bool
s_write (void *arg, const copy_entry_t *entry, const char *unsupported)
{
    s_restore_t *self = arg;
    return unsupported ? copy_fail (&self->error, ZGRID_TOOBIG, "%s", unsupported)
                       : target_add (&self->target, self->tool->map, entry);
}

static bool
s_write_string (s_restore_t *self, const snapshot_chunk_entry_t *entry, uint64_t expires_at)
{
    copy_entry_t copy = { entry->key, entry->value, true, .expires_at = expires_at };
    buf_t elements = BUF_INIT;
    if (self->plan->manifest->has_old_hashes && self->target.mode != TARGET_MERGE_AP
        && old_hash_matches (entry->value)) {
        old_hash_to_elements (entry->value, &elements);
        copy.type = COPY_HASH;
        copy.value = buf_bytes (&elements);
    }
    bool good = elements.failed ? copy_fail (&self->error, ZGRID_NOMEM, "out of memory")
                                : s_write (self, &copy, nullptr);
    buf_clear (&elements);
    return good;
}

static bool
s_write_collections (s_restore_t *self)
{
    bool good = archive_collections_read (&self->collections, &self->target.secret, archive_now (), s_write,
                                          self, &self->error);
    archive_collections_clear (&self->collections);
    return good;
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
        if (item != SNAPSHOT_CHUNK_IS_ENTRY || !bytes_equal (companion_owner (map.name), wanted)
            || restore_is_hidden (self->plan, map.name, part->row.partition == ARCHIVE_AP))
            continue;
        uint64_t deadline = entry.left ? part->moment + entry.left : 0;
        uint64_t expires_at = copy_expiry (deadline ? (int64_t) (deadline - now) : -1, monotonic);
        if (is_companion (map.name))
            archive_collections_add_companion (&self->collections, &entry);
        else if (deadline && deadline <= now)
            continue;
        else if (entry.is_collection)
            archive_collections_add_head (&self->collections, entry, expires_at);
        else if (!s_write_string (self, &entry, expires_at))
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
    //  The AP file is the last one. It is read first, because its entries are newer than any hidden ones.
    uint32_t first = files && archive_row (plan->manifest, files - 1).partition == ARCHIVE_AP ? files - 1 : 0;
    for (uint32_t done = 0; good && done < files; done++) {
        uint32_t at = (first + done) % files;
        //  Strings come first, so that a leased job cannot recreate a queue that a string has replaced.
        good = archive_read_file (self->tool, plan->directory, plan->manifest, at, s_add_chunk, self)
               && s_write_collections (self);
        self->bytes += archive_row (plan->manifest, at).size;
    }
    return good && target_flush (&self->target, self->tool->map);
}

static int
s_declare (const tool_t *tool, bytes_t order)
{
    zgrid_entry_t entry;
    zgrid_bytes_t value = { order.data, order.size };
    int status = zgrid_client_call (tool->client, "ADMIN", tool->map, NULL, &value, NULL, &entry);
    if (status == ZGRID_OK)
        return EXIT_DONE;
    int code = cluster_refused (tool, status, &entry);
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
    s_restore_t self = { .tool = tool, .plan = plan };
    bool good = target_init (&self.target, tool->client, &self.error);
    self.target.mode = strcmp (cluster_text (plan->settings, "mode"), "ap") == 0 ? TARGET_MERGE_AP
                                                                                 : TARGET_MERGE;
    self.target.outcome = s_on_outcome;
    self.target.arg = &self;
    self.target.collections.value_max = plan->value_max;
    plan->evictions = evictions_begin (tool);
    good = good && s_copy (&self, plan);
    double seconds = progress_end (&self.progress);
    if (self.target.unkept)
        tool_warn (tool,
                   "%" PRIu64 " kept entries were replaced by saved values; their owners no longer keep them",
                   self.target.unkept);
    archive_collections_clear (&self.collections);
    target_close (&self.target);
    if (good) {
        evictions_await (&plan->evictions, tool);
        return restore_sum_up (tool, plan, self.restored, self.kept, seconds);
    }
    if (self.error.status != ZGRID_OK)
        tool_fail (tool, self.error.status, self.error.text);
    tool_complain (tool, "map %s is only partly restored; %s rerun this command with --merge", tool->map,
                   restore_remedy (self.error.status));
    return self.restored ? EXIT_PARTLY : EXIT_REFUSED;
}
