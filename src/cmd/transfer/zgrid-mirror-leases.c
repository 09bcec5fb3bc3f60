//  zgrid-mirror-leases: see zgrid-mirror-leases.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-mirror-leases.h"

#include <inttypes.h>
#include <stdlib.h>

#include "host/clocks.h"
#include "archive/archive_file.h"
#include "replication/snapshot_chunk.h"
#include "cmd/zgrid/zgrid-cluster.h"
#include "zgrid-mirror-jobs.h"

typedef struct {
    zgrid_client_t *source;
    const copy_target_t *target;
    const char *const *maps;
    size_t count;
    copy_batch_t *leases;
    uint64_t archive_id;
} s_reader_t;

static bool
s_fail (const s_reader_t *self, int status, const char *why)
{
    if (status == ZGRID_DENIED)
        return copy_fail (
            self->target->error, status,
            "the target has not taken over, because the copy began below format level 4 or with "
            "release 0.3, and reading its leased jobs needs the admin permission; run this command as an "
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
s_read_piece (s_reader_t *self, archive_part_t *part, const char *key, uint64_t number)
{
    char text[24];
    snprintf (text, sizeof text, "%" PRIu64, number);
    zgrid_bytes_t name = zgrid_str (key), value = zgrid_str (text);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t reply;
    options.if_version = &self->archive_id;
    int status = zgrid_client_call (self->source, "BACKUP", "backup", &name, &value, &options, &reply);
    if (status != ZGRID_OK && status != ZGRID_MISMATCH)
        return s_fail (self, status, zgrid_client_error (self->source));
    if (status == ZGRID_MISMATCH || !archive_part_continues (part, reply.version))
        return s_fail (self, ZGRID_MISMATCH, "a member has restarted its snapshot");
    bytes_t records = bytes_of (reply.value.data, reply.value.size), chunk;
    for (archive_what_t found; (found = archive_part_read (part, &records, &chunk)) != ARCHIVE_END;) {
        if (found == ARCHIVE_DAMAGED)
            return s_fail (self, ZGRID_MALFORMED, "a snapshot is corrupt");
        if (found == ARCHIVE_ENTRIES && !s_search_chunk (self, chunk))
            return false;
    }
    return true;
}

static bool
s_read_partition (s_reader_t *self, uint32_t partition, const char *key)
{
    archive_part_t part;
    bool good = true;
    archive_part_begin (&part, self->archive_id, partition);
    for (uint64_t number = 0; good && !part.whole; number++)
        good = tool_stop_requested () ? s_fail (self, ZGRID_TIMEOUT, "interrupted")
                                      : s_read_piece (self, &part, key, number);
    archive_part_end (&part);
    return good;
}

bool
mirror_leases_read (zgrid_client_t *source, const copy_target_t *target, const char *const *maps,
                    size_t count, copy_batch_t *leases)
{
    //  A member answers a repeated ID from its previous snapshot, so each reading needs a new one.
    s_reader_t self = { source, target, maps, count, leases, clocks_ms (CLOCK_REALTIME) };
    int status;
    json_t *tree = cluster_fetch (source, maps[0], NULL, &status);
    if (!tree)
        return s_fail (&self, status, zgrid_client_error (source));
    uint32_t partitions = (uint32_t) cluster_number (tree, "partitions");
    json_decref (tree);
    partition_key_t *keys = cluster_partition_keys (partitions);
    if (!keys)
        return copy_out_of_memory (target->error);
    bool good = true;
    for (uint32_t partition = 0; good && partition < partitions; partition++)
        good = s_read_partition (&self, partition, keys[partition]);
    free (keys);
    return good;
}
