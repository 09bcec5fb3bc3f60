//  write_set: see write_set.h.
//  SPDX-License-Identifier: MPL-2.0
#include "write_set.h"

#include "storage/feeds/archive.h"
#include "storage/feeds/replica_feed.h"
#include "storage/feeds/replica_history.h"
#include "storage/maps/map.h"
#include "intents.h"

#define S_KEEP (256U << 10) // Buffer size that is kept between sets

//  The bytes of its map, key and value follow it.
typedef struct {
    partition_t *part;
    bool is_event;
    change_feed_change_t event;
    change_t change;
    uint64_t version, now;
} notice_t;

void
write_set_clear (storage_t *storage)
{
    buf_clear (&storage->write_set->notices);
    buf_clear (&storage->write_set->dropped);
    buf_clear (&storage->pool.undo.items);
    buf_clear (&storage->pool.undo.keys);
}

void
write_set_begin (op_context_t *call)
{
    write_set_t *self = call->storage->write_set;
    call->grouped = call->logs_values = true;
    call->has_logged_value = false;
    call->group_version = call->group_bytes = call->group_copies = 0;
    call->storage->pool.undo.is_open = true;
    self->part = call->partition;
    self->sequence = call->partition->sequence;
    self->removed = call->partition->removed;
    if (call->storage->archive)
        archive_checkpoint (call->storage);
}

//  ------------------------------------------------------------------------------------------------
//  Notices

static void
s_delay (storage_t *storage, const notice_t *notice)
{
    buf_t *notices = &storage->write_set->notices;
    buf_add (notices, notice, sizeof *notice);
    buf_add (notices, notice->change.map.data, notice->change.map.size);
    buf_add (notices, notice->change.key.data, notice->change.key.size);
    buf_add (notices, notice->change.value.data, notice->change.value.size);
}

void
write_set_record_change (storage_t *storage, partition_t *part, const change_t *change, uint64_t version,
                         uint64_t now)
{
    if (storage->pool.undo.is_open)
        s_delay (storage, &(notice_t) { .part = part, .change = *change, .version = version, .now = now });
    else
        replica_record_change (storage, part, change, version, now);
}

void
write_set_feed (storage_t *storage, partition_t *part, const change_feed_change_t *event)
{
    if (storage->pool.undo.is_open)
        s_delay (storage, &(notice_t) { .part = part,
                                        .is_event = true,
                                        .event = *event,
                                        .change = { .map = event->map, .key = event->key } });
    else
        replica_feed (storage, part, *event);
}

static bytes_t
s_take (const buf_t *notices, size_t *offset, size_t size)
{
    *offset += size;
    return bytes_of (notices->data + *offset - size, size);
}

static void
s_send_notices (storage_t *storage)
{
    const buf_t *notices = &storage->write_set->notices;
    for (size_t offset = 0; offset < notices->size;) {
        notice_t notice;
        memcpy (&notice, s_take (notices, &offset, sizeof notice).data, sizeof notice);
        notice.event.map = notice.change.map = s_take (notices, &offset, notice.change.map.size);
        notice.event.key = notice.change.key = s_take (notices, &offset, notice.change.key.size);
        notice.change.value = s_take (notices, &offset, notice.change.value.size);
        if (notice.is_event)
            replica_feed (storage, notice.part, notice.event);
        else
            replica_record_change (storage, notice.part, &notice.change, notice.version, notice.now);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Dropped stores

typedef struct {
    map_t *map;
    store_t *store;
    bool was_held;
} dropped_store_t;

bool
write_set_reserve_drops (storage_t *storage, size_t count)
{
    buf_t *dropped = &storage->write_set->dropped;
    bool has_room = !storage->pool.undo.is_open || buf_reserve (dropped, count * sizeof (dropped_store_t));
    dropped->failed = false;
    return has_room;
}

void
write_set_drop_store (storage_t *storage, map_t *map, uint32_t local)
{
    if (!storage->pool.undo.is_open) {
        map_drop_store (map, local);
        return;
    }
    const dropped_store_t dropped = { map, map_store (map, local), map->held };
    buf_add (&storage->write_set->dropped, &dropped, sizeof dropped);
    map->held = true; // It looks empty now, so a new map could take its place
    atomic_store_explicit (&map->stores[local], nullptr, memory_order_release);
}

//  The undo log refers to these stores, so it has to be closed first.
static void
s_end_drops (storage_t *storage, bool restores)
{
    for (buf_t *list = &storage->write_set->dropped; list->size;) {
        dropped_store_t dropped;
        list->size -= sizeof dropped;
        memcpy (&dropped, list->data + list->size, sizeof dropped);
        dropped.map->held = dropped.was_held;
        if (!restores) {
            store_destroy (&dropped.store);
            continue;
        }
        uint32_t local = dropped.store->partition;
        map_drop_store (dropped.map, local);
        atomic_store_explicit (&dropped.map->stores[local], dropped.store, memory_order_release);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Ending

void
write_set_rewind (partition_t *part, uint64_t sequence, uint64_t removed)
{
    part->sequence = sequence;
    part->removed = removed;
    read_guard_remove (part->shared, removed);
}

//  The version will be used again, so a local read that has found one of the changes must become invalid.
static void
s_roll_back (storage_t *storage)
{
    const write_set_t *self = storage->write_set;
    partition_t *part = self->part->sequence != self->sequence ? self->part : NULL;
    if (storage->archive)
        archive_roll_back (storage);
    if (part)
        read_guard_lock (part->shared, READ_GUARD_ALL_KEYS);
    store_roll_back (&storage->pool);
    s_end_drops (storage, true);
    if (!part)
        return;
    write_set_rewind (part, self->sequence, self->removed);
    intents_publish (storage, part);
}

static void
s_close (storage_t *storage, bool publishes)
{
    if (publishes) {
        store_keep_changes (&storage->pool);
        s_end_drops (storage, false);
        s_send_notices (storage);
    } else
        s_roll_back (storage);
    buf_reset (&storage->write_set->notices);
    buf_trim (&storage->write_set->notices, S_KEEP);
    buf_trim (&storage->write_set->dropped, S_KEEP);
    buf_trim (&storage->pool.undo.items, S_KEEP);
    buf_trim (&storage->pool.undo.keys, S_KEEP);
}

void
write_set_end (op_context_t *call)
{
    if (call->storage->write_set->notices.failed
        || (call->status == ZGRID_OK && !call_reserve_result (call, call->out->size - call->out_at))) {
        call->out->size = call->out_at;
        call_refuse_no_memory (call);
    }
    write_set_close (call, call->status == ZGRID_OK || LEFT_OUT (write_set_whole));
}

void
write_set_close (op_context_t *call, bool publishes)
{
    if (!publishes) {
        if (call->open)
            oplog_cancel (&call->partition->log);
        call->open = false;
        call->group_version = 0;
    }
    s_close (call->storage, publishes);
}
