//  op_archive: BACKUP and BARRIER, which serve `zgrid backup`, and RESTORE, which stores a backup again.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/utf8.h"
#include "storage/writes/op_context.h"
#include "storage/feeds/archive.h"
#include "data/backup_files/archive_changes.h"
#include "data/backup_files/snapshot_chunk.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/commit/barrier.h"
#include "storage/commit/fence_expiry.h"
#include "ap_execute.h"
#include "storage/maps/kept_count.h"
#include "monitoring/statistics/stats.h"
#include "protocol/slot.h"
#include "storage/commit/replicated_log.h"
#include "storage/feeds/log_tail.h"
#include "storage/feeds/replica_history.h"
#include "storage/replication/replication.h"

bool
call_may_restore (op_context_t *call)
{
    unsigned op = call->request->op;
    if (op == OP_SIZE || op == (call->storage->cluster.restoring == VIEW_EMPTIED ? OP_DESTROY : OP_RESTORE))
        return true;
    return call_refuse (call, ZGRID_UNAVAILABLE, "a backup is being restored");
}

static void
s_refuse_busy (op_context_t *call)
{
    call->storage->stats->busy++;
    call_refuse (call, ZGRID_BUSY, "another backup is in progress");
}

//  Reading changes discards the earlier ones, so only one backup at a time can follow a storage actor. False:
//  another one does, and BUSY was replied.
static bool
s_claim_tails (op_context_t *call)
{
    storage_t *self = call->storage;
    if (self->archive_follower.id != call->options.ifversion
        && call->moment.now < self->archive_follower.until) {
        s_refuse_busy (call);
        return false;
    }
    self->archive_follower.id = call->options.ifversion;
    self->archive_follower.until = call->moment.now + ARCHIVE_IDLE;
    return true;
}

static void
s_follow (op_context_t *call)
{
    if (!s_claim_tails (call))
        return;
    if (log_tail_keep (call->storage, call->partition, call->moment.now))
        call_answer (call, ZGRID_OK, value_bytes (bytes_str ("")), 0);
    else
        call_refuse_no_memory (call);
}

static void
s_read_changes (op_context_t *call, uint64_t after)
{
    buf_t changes = BUF_INIT;
    uint64_t upto;
    if (!s_claim_tails (call))
        return;
    archive_changes_add_time (&changes, call->moment.wall);
    if (!log_tail_read (call->storage, call->partition, after, ARCHIVE_CHANGES_BYTES, call->moment.now,
                        &changes, &upto))
        call_refuse (call, ZGRID_MISMATCH, "some changes were not recorded; read the partition again");
    else if (changes.failed)
        call_refuse_no_memory (call);
    else {
        call->saw = upto;
        call->storage->stats->archive_bytes += changes.size;
        call_answer (call, ZGRID_OK, value_bytes (buf_bytes (&changes)), upto);
    }
    buf_clear (&changes);
}

static void
s_stop_following (op_context_t *call)
{
    storage_t *self = call->storage;
    if (self->archive_follower.id == call->options.ifversion) {
        self->archive_follower.id = self->archive_follower.until = 0;
        for (uint32_t local = 0; local < self->local_partitions; local++)
            log_tail_end (self, &self->partitions[local]);
    }
    call_answer (call, ZGRID_OK, value_bytes (bytes_str ("")), 0);
}

static void
s_read_chunk (op_context_t *call, uint64_t number)
{
    storage_t *self = call->storage;
    uint32_t local = (uint32_t) (call->partition - self->partitions);
    bytes_t records;
    switch (archive_read (self, local, call->options.ifversion, number, call->moment, &records, &call->saw)) {
        case ARCHIVE_READ:
            call_answer (call, ZGRID_OK, value_bytes (records), call->saw);
            return;
        case ARCHIVE_BUSY:
            s_refuse_busy (call);
            return;
        case ARCHIVE_GONE:
            call_refuse (call, ZGRID_MISMATCH,
                         "the partition changed too much during the backup; read it again");
            return;
        default:
            call_refuse_no_memory (call);
    }
}

static bytes_t
s_text (const op_context_t *call)
{
    return call->request->value.kind == VALUE_BYTES ? call->request->value.bytes : bytes_str ("");
}

void
op_backup (op_context_t *call)
{
    const bytes_t text = s_text (call), after = bytes_str ("after ");
    bool reads_changes = text.size > after.size && bytes_equal (bytes_of (text.data, after.size), after);
    value_t digits = reads_changes ? value_bytes (bytes_of (text.data + after.size, text.size - after.size))
                                   : call->request->value;
    int64_t number;
    if (!(call->options.given & OPT_ifversion))
        call_malformed (call, "BACKUP requires ifversion");
    else if (bytes_equal (text, bytes_str ("follow")))
        s_follow (call);
    else if (bytes_equal (text, bytes_str ("stop")))
        s_stop_following (call);
    else if (!call_number (digits, &number) || number < 0)
        call_malformed (call, "BACKUP requires a chunk number, follow, after NUMBER or stop");
    else if (reads_changes)
        s_read_changes (call, (uint64_t) number);
    else
        s_read_chunk (call, (uint64_t) number);
}

//  ------------------------------------------------------------------------------------------------
//  BARRIER

static bool
s_is_listed (const partition_t *part, uint64_t id)
{
    return id ? barrier_covers (part, id) : part->role == ROLE_PRIMARY;
}

//  Replies with the positions of a barrier. With the ID 0, it lists the primaries and the ends of their logs.
static void
s_list_positions (op_context_t *call, uint64_t id)
{
    const storage_t *self = call->storage;
    const partition_t *end = self->partitions + self->local_partitions;
    buf_t tree = BUF_INIT;
    uint32_t count = 0;
    for (const partition_t *part = self->partitions; part < end; part++)
        count += s_is_listed (part, id);
    wire_add_array (&tree, 2 * count);
    for (const partition_t *part = self->partitions; part < end; part++)
        if (s_is_listed (part, id)) {
            wire_add_uint (&tree, part->id);
            wire_add_uint (&tree, id ? barrier_position (part) : part->sequence);
        }
    call_answer_tree (call, &tree);
    buf_clear (&tree);
}

//  Like that of a read, the reply waits until the position is committed, and needs a valid lease.
static void
s_release (op_context_t *call, uint64_t id)
{
    barrier_release (call->storage, id, call->moment.now);
    if (!barrier_covers (call->partition, id)) {
        call_refuse (call, ZGRID_MISMATCH, "the barrier timed out, or the partition has another primary");
        return;
    }
    call->saw = barrier_position (call->partition);
    call_answer (call, ZGRID_OK, value_nil (), call->saw);
}

void
op_barrier (op_context_t *call)
{
    const bytes_t step = s_text (call);
    uint64_t id = call->options.given & OPT_ifversion ? call->options.ifversion : 0;
    if (bytes_equal (step, bytes_str ("probe")))
        s_list_positions (call, 0);
    else if (id && bytes_equal (step, bytes_str ("hold"))) {
        barrier_hold (call->storage, id, call->moment.now);
        s_list_positions (call, id);
    } else if (id && bytes_equal (step, bytes_str ("release")))
        s_release (call, id);
    else
        call_malformed (call, "BARRIER requires probe, or hold or release with a nonzero ID in ifversion");
}

//  ------------------------------------------------------------------------------------------------
//  RESTORE

//  Checks that the head of a collection, or an entry of a companion, can be stored. False: replied.
static bool
s_allows_collections (op_context_t *call, bytes_t map)
{
    const view_t *view = call->storage->cluster.view;
    return !view || view_map (view, companion_owner (map))->mode != MAP_AP
           || call_refuse (call, ZGRID_NOT_IN_AP_MODE, "an AP map cannot hold collections");
}

//  Checks the entries, and counts what they need. False: replied.
static bool
s_check_entries (op_context_t *call, bytes_t chunk, room_t *room)
{
    const storage_config_t *config = &call->storage->config;
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_item_t item;
    if (!snapshot_chunk_is_sound (chunk)) {
        call_malformed (call, "the value must be a list of entries");
        return false;
    }
    while ((item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        const char *why = NULL;
        if (item == SNAPSHOT_CHUNK_IS_MAP)
            why = companion_owner (map.name).size && utf8_is_valid (companion_owner (map.name))
                      ? NULL
                      : "a map name is empty or is not valid UTF-8";
        else if (slot_partition (slot_of_key (entry.key), config->partitions) != call->partition->id)
            why = "the keys belong to different partitions";
        if (why) {
            call_malformed (call, why);
            return false;
        }
        if (item == SNAPSHOT_CHUNK_IS_MAP)
            continue;
        bool of_collection = entry.is_collection || is_companion (map.name);
        if (of_collection && !s_allows_collections (call, map.name))
            return false;
        if (entry.key.size > config->key_max
            || entry.value.size > config->value_max + (of_collection ? DRAFT_LOG_SLACK : 0)) {
            return entry.key.size > config->key_max
                       ? call_too_big (call, "key", entry.key.size, "limits.key_max", config->key_max)
                       : call_exceeds_value_max (call, "value", entry.value.size);
        }
        room->entries += !is_companion (map.name);
        room->bytes += slab_block_size (entry_size_for (entry.key.size, entry.value.size));
    }
    return true;
}

//  True if the first map, and so all of them, are in ap mode.
static bool
s_is_ap (const op_context_t *call, bytes_t chunk)
{
    const view_t *view = call->storage->cluster.view;
    const uint8_t *at = chunk.data;
    snapshot_chunk_map_t map;
    snapshot_chunk_entry_t entry;
    return call->storage->ap && view
           && snapshot_chunk_next (&at, chunk.data + chunk.size, &map, &entry) == SNAPSHOT_CHUNK_IS_MAP
           && view_map (view, map.name)->mode == MAP_AP;
}

//  Maps in ap mode take the entries as new writes.
static void
s_write_ap (op_context_t *call, bytes_t chunk, uint64_t passed)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry = { .left = 0 };
    snapshot_chunk_item_t item;
    unsigned status = ZGRID_OK;
    buf_t answer = BUF_INIT;
    while (status == ZGRID_OK
           && (item = snapshot_chunk_next (&at, end, &map, &entry)) != SNAPSHOT_CHUNK_END) {
        if (item == SNAPSHOT_CHUNK_IS_MAP || (entry.left && entry.left <= passed))
            continue;
        uint64_t ttl = entry.left - passed, near = ttl < WIRE_TTL_MAX ? ttl : WIRE_TTL_MAX;
        const options_t options = { .given = entry.left ? OPT_px | OPT_far : 0,
                                    .time = near,
                                    .far = ttl - near };
        const request_t put = { .op = OP_PUT, .map = map.name, .key = entry.key, .has_key = true };
        const ap_call_t wanted = { .request = &put,
                                   .options = &options,
                                   .value = entry.value,
                                   .partition = call->partition->id,
                                   .moment = call->moment,
                                   .out = &answer };
        buf_reset (&answer);
        status = ap_execute (call->storage->ap, &wanted);
    }
    buf_clear (&answer);
    if (status == ZGRID_OK)
        call_answer (call, ZGRID_OK, value_nil (), 0);
    else if (status == ZGRID_NOMEM && call->storage->logs.halt) // It is the disk that took nothing
        call_refuse_halt (call);
    else
        call_refuse (call, status, NULL);
}

static bool
s_hold_map (op_context_t *call, bytes_t name, bool hold)
{
    map_t *map = hold ? NULL : map_find (call->storage, name);
    if (map)
        map->held = false;
    return !hold || call_hold_map (call, name);
}

//  Holds the entries' maps, or ends that. The owner of a companion is created too, so that an aborted restore
//  finds it in the list of maps. False: replied.
static bool
s_hold_maps (op_context_t *call, bytes_t chunk, bool hold)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t name;
    snapshot_chunk_entry_t entry;
    snapshot_chunk_item_t item;
    while ((item = snapshot_chunk_next (&at, end, &name, &entry)) != SNAPSHOT_CHUNK_END)
        if (item == SNAPSHOT_CHUNK_IS_MAP
            && (!s_hold_map (call, companion_owner (name.name), hold) || !s_hold_map (call, name.name, hold)))
            return false;
    return true;
}

static void
s_restore_entries (op_context_t *call, bytes_t chunk)
{
    storage_t *self = call->storage;
    partition_t *part = call->partition;
    uint64_t now = call->moment.now, wall = call->moment.wall, since = call->options.time;
    uint64_t passed = (call->options.given & OPT_pxat) && since < wall ? wall - since : 0;
    room_t room = { 0, 0 };
    bytes_t none = bytes_of (NULL, 0);
    if (!s_check_entries (call, chunk, &room))
        return;
    if (s_is_ap (call, chunk)) {
        s_write_ap (call, chunk, passed);
        return;
    }
    room_verdict_t verdict = storage_make_room_of_node (self, room, false, now);
    if (verdict != ROOM_READY) {
        call_refuse_room (call, verdict);
        return;
    }
    //  What is in the log has to fit, here and on every copy
    bool fits = s_hold_maps (call, chunk, true);
    s_hold_maps (call, chunk, false);
    if (!fits || !call_open (call, CHANGE_RESTORE, chunk, none, now + passed))
        return;
    //  Without memory a part of them may be stored. The log has all, so copies stay equal once it is repeated
    bool stored = replica_restore (self, part, chunk, passed, now);
    part->sequence++;
    if (stored)
        call_answer (call, ZGRID_OK, value_nil (), 0);
    else
        call_refuse_no_memory (call);
}

//  With px the lock is held, else the token is the smallest that a write may carry.
static void
s_restore_lock (op_context_t *call)
{
    const options_t *options = &call->options;
    bytes_t map = call->request->map, key = call->request->key;
    lock_change_t change = {
        .kind = LOCK_GRANTED, .map = map, .key = key, .token = options->fence, .left = options->time
    };
    if (!(options->given & OPT_px))
        change = fence_change (call->partition, map, key, options->fence, call->moment.now);
    if (change.left > LOCK_LEASE_MAX || ((options->given & OPT_px) && change.left == 0))
        call_malformed (call, "a lease must be between 1 and 3,600,000 ms");
    else if (call_change_lock (call, &change))
        call_answer (call, ZGRID_OK, value_nil (), 0);
}

void
op_restore (op_context_t *call)
{
    const storage_t *self = call->storage;
    const store_tally_t *tally = &self->tallies[call->partition - self->partitions];
    bool counts = call->request->value.kind == VALUE_NIL && !(call->options.given & OPT_fence);
    //  Maybe the view is late. What is stored before the partition begins anew would be lost
    if (!self->cluster.restoring || !(counts || self->cluster.restoring & VIEW_EMPTIED))
        call_refuse (call, ZGRID_UNAVAILABLE, "no restore is in progress");
    else if (call->options.given & OPT_fence)
        s_restore_lock (call);
    else if (call->request->value.kind == VALUE_BYTES)
        s_restore_entries (call, call->request->value.bytes);
    else if (!counts)
        call_malformed (call, "the value must be a list of entries");
    else
        call_answer (call, ZGRID_OK,
                     value_int ((int64_t) (tally->entries + tally->hidden
                                           - kept_count (call->storage, call->partition, NULL)
                                           - kept_count_nodes (call->storage, call->partition))),
                     0);
}
