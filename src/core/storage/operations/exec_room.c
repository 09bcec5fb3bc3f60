//  exec_room: see operations.h.
//  SPDX-License-Identifier: MPL-2.0
#include "base/key_index.h"
#include "data/collections/string_commands.h"
#include "data/partition/intent.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "operations.h"

#define S_NUMBER_SIZE 24 // The most bytes that a number takes as a value

//  An element takes a little more room than its arguments, and a sorted set has an index besides.
static room_t
s_room_of_update (const op_context_t *call, const request_t *request)
{
    const collection_command_t *command = collection_command_of (request->value);
    if (!command || !(command->access & ACCESS_ADDS))
        return (room_t) { 0, 0 };
    size_t head = call->place.entry ? 0 : entry_size_for (request->key.size, HEAD_STREAM_SIZE);
    return (room_t) { .entries = !call->place.entry, .bytes = head + request->value.bytes.size * 3 / 2 };
}

typedef struct {
    size_t value, block;
} string_size_t;

//  The sizes that strings will have after the records so far, because many SETBITs grow a string only once.
typedef struct {
    key_index_t keys;
    buf_t sizes; // string_size_t
} string_sizes_t;

static bool
s_patches_string (const request_t *request)
{
    if (request->op == OP_APPEND || request->op == OP_SETRANGE)
        return true;
    const collection_command_t *command = request->op == OP_UPDATE ? collection_command_of (request->value)
                                                                   : NULL;
    return command && command->type == COLLECTION_STRING && command->access != ACCESS_READS;
}

static size_t
s_value_size (const request_t *request)
{
    return request->value.kind == VALUE_BYTES ? request->value.bytes.size : S_NUMBER_SIZE;
}

static uint64_t
s_size_after_patch (const request_t *request, size_t before)
{
    options_t options;
    const char *why;
    if (request->op == OP_UPDATE)
        return string_command_size_after (request->value, before);
    uint64_t end = s_value_size (request);
    if (request->op == OP_APPEND)
        return before + end;
    if (end && options_decode (request->options, &options, &why) && options.given & OPT_offset)
        end += sooner (options.offset, UINT32_MAX);
    return end > before ? end : before;
}

//  Without memory for `strings`, the estimate is merely less exact.
static room_t
s_room_of_patch (op_context_t *call, const request_t *request, string_sizes_t *strings)
{
    const entry_t *entry = call->place.entry;
    string_size_t before = { 0, 0 };
    uint32_t offset = key_index_find (&strings->keys, 0, request->key);
    uint8_t *known = offset < strings->sizes.size ? strings->sizes.data + offset : NULL;
    if (known)
        memcpy (&before, known, sizeof before);
    else if (entry)
        before = (string_size_t) { entry_value (entry).size, slab_block_size (entry_size (entry)) };
    uint64_t size = s_size_after_patch (request, before.value);
    if (size > call->storage->config.value_max) // It will be refused
        return (room_t) { 0, 0 };
    string_size_t after = { (size_t) size, before.block };
    size_t needed = entry_size_for (request->key.size, after.value);
    if (needed > before.block)
        after.block = slab_block_size (before.block && size > SLAB_SMALL_MAX ? entry_padded_size (needed)
                                                                             : needed);
    if (known)
        memcpy (known, &after, sizeof after);
    else if (buf_reserve (&strings->sizes, sizeof after)
             && key_index_add (&strings->keys, 0, request->key, (uint32_t) strings->sizes.size))
        buf_add (&strings->sizes, &after, sizeof after);
    return (room_t) { !before.block, after.block - before.block };
}

//  Estimated growth of the map by the record at the call's place.
static room_t
s_room_of (op_context_t *call, const request_t *request)
{
    room_t room = { 0, 0 };
    if (bytes_equal (request->map, intent_map ())) // Its records count instead
        return room;
    size_t present = call->place.entry ? entry_value (call->place.entry).size : 0;
    size_t taken = call->place.entry ? slab_block_size (entry_size (call->place.entry)) : 0;
    size_t size = s_value_size (request);
    if (request->op == OP_UPDATE)
        return s_room_of_update (call, request);
    if (op_has_trait (request->op, TRAIT_COPIES)) {
        size = present;
        taken = 0;
    } else if (!op_has_trait (request->op, TRAIT_STORES))
        return room;
    size_t needed = slab_block_size (entry_size_for (request->key.size, size));
    room.entries = taken ? 0 : 1;
    room.bytes = needed > taken ? needed - taken : 0;
    return room;
}

//  Subtracts what a DESTROY of the map frees.
static void
s_subtract_map (op_context_t *call, bytes_t map, promise_t *growth)
{
    const store_t *store = map_find_store (call->storage, call->partition, map);
    const store_t *nodes = companion_store (call->storage, call->partition, map);
    uint64_t bytes = (store ? store->used_bytes : 0) + (nodes ? nodes->used_bytes : 0);
    growth->entries -= sooner (growth->entries, store ? store_entries (store) : 0);
    growth->bytes -= sooner (growth->bytes, bytes);
}

//  Sums the records for the first record's map. The pieces of a collection often replace data that the same
//  transaction deletes, perhaps in another partition, so evicting for them in advance would be needless.
static promise_t
s_growth_of_map (op_context_t *call, const exec_item_t *records, uint32_t count, bool may_defer)
{
    promise_t sum = { 0 };
    string_sizes_t strings = { .keys.secret = &call->storage->secret };
    const request_t *creator = NULL; // The last UPDATE that creates its key
    bool is_flushed = false;
    for (uint32_t at = 0; at < count; at++) {
        const request_t *request = &records[at].request;
        if (!bytes_equal (request->map, records->request.map))
            continue;
        is_flushed = is_flushed || request->op == OP_DESTROY;
        call_turn_to (call, request);
        if (is_flushed)
            call->place.entry = nullptr;
        room_t more = s_patches_string (request) ? s_room_of_patch (call, request, &strings)
                                                 : s_room_of (call, request);
        //  Successive additions to a new collection create only one entry.
        if (request->op == OP_UPDATE && more.entries) {
            more.entries = !creator || !bytes_equal (creator->key, request->key);
            creator = request;
        }
        sum.entries += more.entries;
        if (may_defer && request->op == OP_UPDATE
            && collection_command_of (request->value) == &collection_commands[COLLECTION_UNPACK])
            sum.deferred_bytes += more.bytes;
        else
            sum.bytes += more.bytes;
    }
    if (is_flushed)
        s_subtract_map (call, records->request.map, &sum);
    key_index_clear (&strings.keys);
    buf_clear (&strings.sizes);
    return sum;
}

//  Workers must be able to store the results of a backlog that has filled the memory. The space that their
//  jobs free is often in another partition, where it cannot be counted.
static bool
s_may_overdraw (const op_context_t *call, const map_t *map, promise_t growth, reserve_share_t share)
{
    return share != RESERVE_NONE
           && storage_fits_worker_reserve (call->storage, map, (room_t) { growth.entries, growth.bytes },
                                           share);
}

//  The records have not run yet, so a command such as ZREM may turn out to remove nothing. A producer that
//  sends one must leave room for the workers.
static reserve_share_t
s_reserve_share (op_context_t *call, const exec_item_t *records, uint32_t count)
{
    reserve_share_t share = RESERVE_NONE;
    if (call->options.given & OPT_acks)
        return RESERVE_WHOLE;
    for (const exec_item_t *record = records; record < records + count; record++) {
        const request_t *request = &record->request;
        const collection_command_t *command = request->op == OP_UPDATE
                                                  ? collection_command_of (request->value)
                                                  : NULL;
        if (collection_keeps_job (command, request->key))
            return RESERVE_WHOLE;
        if (share != RESERVE_NONE || !collection_takes_job (command))
            continue;
        call_turn_to (call, request);
        share = call->place.entry ? RESERVE_HALF : RESERVE_NONE;
    }
    return share;
}

//  A map's limits apply to all slices of a transaction together, although the earlier ones are not stored
//  yet.
static room_verdict_t
s_make_map_room (op_context_t *call, const map_t *map, promise_t growth, bool is_slice, bool is_in_order)
{
    storage_t *storage = call->storage;
    bool defers = growth.deferred_bytes;
    if (is_slice && (defers || (map->eviction && (growth.entries || growth.bytes)))) {
        uint64_t hash = hash_key (&storage->secret, map_name (map));
        for (uint32_t local = 0; local < storage->local_partitions; local++)
            lock_index_add_promises (&storage->partitions[local].locked_keys, hash, &growth);
    }
    uint64_t now = call->moment.now;
    room_verdict_t room = defers ? storage_check_evictable (storage, map, growth.deferred_bytes, now)
                                 : ROOM_READY;
    if (room != ROOM_READY)
        return room;
    return storage_make_room_of_map (storage, map, (room_t) { growth.entries, growth.bytes }, is_in_order,
                                     now);
}

room_verdict_t
exec_make_room (op_context_t *call, const exec_item_t *records, uint32_t count, bool is_slice,
                bool is_in_order, promise_t *promise)
{
    storage_t *storage = call->storage;
    if (!limits_exist (storage))
        return ROOM_READY;
    reserve_share_t share = s_reserve_share (call, records, count);
    key_index_t seen_maps = { .secret = &storage->secret };
    room_verdict_t room = ROOM_READY;
    for (uint32_t first = 0; first < count && room == ROOM_READY; first++) {
        bytes_t name = records[first].request.map;
        if (key_index_find (&seen_maps, 0, name) != KEY_INDEX_NONE)
            continue;
        const map_t *map = map_find (storage, name);
        promise_t growth = s_growth_of_map (call, records + first, count - first,
                                            map && storage_can_evict_later (storage, map));
        promise->entries += growth.entries;
        promise->bytes += growth.bytes;
        promise->deferred_bytes += growth.deferred_bytes;
        if (!key_index_add (&seen_maps, 0, name, first)) {
            call_note_no_memory (call);
            room = ROOM_NO_MEMORY;
        } else if (map && !s_may_overdraw (call, map, growth, share))
            room = s_make_map_room (call, map, growth, is_slice, is_in_order);
    }
    key_index_clear (&seen_maps);
    if (room != ROOM_READY || s_may_overdraw (call, NULL, *promise, share))
        return room;
    return storage_make_room_of_node (storage, (room_t) { promise->entries, promise->bytes }, is_in_order,
                                      call->moment.now);
}
