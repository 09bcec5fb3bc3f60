//  mirror_leases: see mirror_leases.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_leases.h"

#include <stdlib.h>

#include "host/clocks.h"
#include "data/backup_files/snapshot_chunk.h"
#include "cmd/transfer/snapshots.h"
#include "mirror_jobs.h"

typedef struct {
    const copy_target_t *target;
    const char *const *maps;
    size_t count;
    copy_batch_t *leases;
    archive_part_t part;
} s_reader_t;

static bool
s_fail (const s_reader_t *self, int status, const char *why)
{
    if (status == ZGRID_DENIED)
        return copy_fail (
            self->target->error, status,
            "the target has not taken over, because the copy began without the source's leased "
            "jobs, and reading them needs the admin permission; run this command as an "
            "admin of the source, or run `zgrid promote` against the target to do without those jobs");
    return copy_fail (self->target->error, status,
                      "the target has not taken over, because the source's leased jobs cannot be read: %s; "
                      "run this command again",
                      why);
}

//  Returns the mirrored map whose leases are stored under this name, or NULL.
static const char *
s_find_owner (const s_reader_t *self, bytes_t name)
{
    for (size_t at = 0; is_companion (name) && at < self->count; at++)
        if (bytes_is (companion_owner (name), self->maps[at]))
            return self->maps[at];
    return NULL;
}

static bool
s_add_lease (s_reader_t *self, const char *map, const snapshot_chunk_entry_t *entry)
{
    job_lease_t lease;
    char receipt[LEASE_RECEIPT_DIGITS];
    if (entry->key.size != LEASE_KEY_SIZE || !lease_decode (entry->value, &lease))
        return true;
    lease_print_receipt (bytes_load8 (entry->key.data + PAGES_TAG_SIZE), receipt);
    return mirror_jobs_add (self->leases, map, bytes_of (receipt, sizeof receipt), entry->version, &lease,
                            self->target->value_max)
           || copy_out_of_memory (self->target->error);
}

static bool
s_search_chunk (s_reader_t *self, bytes_t chunk)
{
    const uint8_t *at = chunk.data;
    const char *owner = NULL;
    snapshot_chunk_map_t map;
    snapshot_chunk_entry_t entry;
    for (;;) {
        snapshot_chunk_item_t item = snapshot_chunk_next (&at, chunk.data + chunk.size, &map, &entry);
        if (item == SNAPSHOT_CHUNK_IS_MAP)
            owner = s_find_owner (self, map.name);
        else if (item != SNAPSHOT_CHUNK_IS_ENTRY)
            return item == SNAPSHOT_CHUNK_END || s_fail (self, ZGRID_MALFORMED, "a snapshot is corrupt");
        else if (owner && !s_add_lease (self, owner, &entry))
            return false;
    }
}

static bool
s_is_running (void *arg)
{
    return !tool_stop_requested () || s_fail (arg, ZGRID_TIMEOUT, "interrupted");
}

static bool
s_take_piece (void *arg, bytes_t records)
{
    s_reader_t *self = arg;
    bytes_t chunk;
    for (archive_what_t found; (found = archive_part_read (&self->part, &records, &chunk)) != ARCHIVE_END;) {
        if (found == ARCHIVE_DAMAGED)
            return s_fail (self, ZGRID_MALFORMED, "a snapshot is corrupt");
        if (found == ARCHIVE_ENTRIES && !s_search_chunk (self, chunk))
            return false;
    }
    return s_is_running (self);
}

static bool
s_read_snapshots (s_reader_t *self, snapshots_t *snapshots, uint32_t partitions)
{
    for (uint32_t partition = 0; partition < partitions; partition++)
        snapshots_enqueue (snapshots, partition);
    int status = ZGRID_OK;
    while (status == ZGRID_OK && snapshots->queued)
        status = snapshots_read_group (snapshots);
    return status == ZGRID_OK
           || (status != SNAPSHOTS_STOPPED
               && s_fail (self, status, *snapshots->error ? snapshots->error : zgrid_status_text (status)));
}

bool
mirror_leases_read (zgrid_client_t *source, const copy_target_t *target, const char *const *maps,
                    size_t count, copy_batch_t *leases)
{
    s_reader_t self = { .target = target, .maps = maps, .count = count, .leases = leases };
    int status;
    json_auto_t *tree = cluster_fetch (source, maps[0], NULL, &status);
    if (!tree)
        return s_fail (&self, status, zgrid_client_error (source));
    uint32_t partitions = (uint32_t) cluster_number (tree, "partitions");
    //  A member answers a repeated ID from its previous snapshot, so each reading needs a new one.
    snapshots_t snapshots = { .client = source,
                              .keys = cluster_partition_keys (partitions),
                              .id = clocks_ms (CLOCK_REALTIME),
                              .part = &self.part,
                              .take = s_take_piece,
                              .wait = s_is_running,
                              .arg = &self };
    bool good = snapshots.keys && snapshots_open (&snapshots, partitions)
                    ? s_read_snapshots (&self, &snapshots, partitions)
                    : copy_out_of_memory (target->error);
    snapshots_close (&snapshots);
    archive_part_end (&self.part);
    free (snapshots.keys);
    return good;
}
