//  mirror_state: see mirror_state.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_state.h"

#include <inttypes.h>
#include <poll.h>
#include <stdlib.h>

#include "cmd/transfer/copy/mirror_status.h"
#include "cmd/zgrid/queries/cluster.h"
#include "host/clocks.h"

static constexpr uint64_t GUARD_WAIT_MS = 30000;
static constexpr int GUARD_PAUSE_MS = 20;

bool
mirror_state_has_taken_over (copy_target_t *target, const char *map)
{
    zgrid_entry_t saved;
    return zgrid_client_get (target->client, MIRROR_STATE_MAP, zgrid_str (map), nullptr, &saved) == ZGRID_OK
           && mirror_is_finished_mark (saved.value);
}

bytes_t
mirror_record_key (mirror_record_key_t room, const char prefix[MIRROR_PREFIX_SIZE], const char *map)
{
    size_t size = strnlen (map, TARGET_MAP_MAX - 1);
    memcpy (room, prefix, MIRROR_PREFIX_SIZE);
    memcpy (room + MIRROR_PREFIX_SIZE, map, size);
    room[MIRROR_PREFIX_SIZE + size] = 0;
    return bytes_of (room, MIRROR_PREFIX_SIZE + size + 1);
}

const char *
mirror_record_map (bytes_t key, const char prefix[MIRROR_PREFIX_SIZE])
{
    bool matches = key.size > MIRROR_PREFIX_SIZE && key.data[key.size - 1] == 0
                   && memcmp (key.data, prefix, MIRROR_PREFIX_SIZE) == 0;
    return matches ? (const char *) key.data + MIRROR_PREFIX_SIZE : nullptr;
}

zgrid_watch_options_t
mirror_watch_options (const char *saved)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    if (strncmp (saved, MIRROR_COPYING, strlen (MIRROR_COPYING)) == 0)
        saved += strlen (MIRROR_COPYING);
    if (strcmp (saved, MIRROR_NEW) == 0)
        saved = "";
    options.cursor = *saved ? saved : nullptr;
    options.snapshot = !*saved;
    options.batch = COPY_BATCH_ENTRIES;
    options.heartbeat_ms = MIRROR_HEARTBEAT_MS;
    options.elements = options.transactions = true;
    return options;
}

bool
mirror_state_check (copy_target_t *target, int status)
{
    return status == ZGRID_OK
           || target_fail (target, status, MIRROR_STATE_MAP, zgrid_client_error (target->client));
}

bool
mirror_state_fail_changed (copy_target_t *target, const char *map)
{
    return copy_fail (target->error, ZGRID_MISMATCH, "the saved cursor of map %s was changed or deleted",
                      map);
}

json_t *
mirror_state_hello (copy_target_t *target)
{
    zgrid_entry_t reply;
    int status = zgrid_client_call (target->client, "HELLO", "default", nullptr, nullptr, nullptr, &reply);
    if (!mirror_state_check (target, status))
        return nullptr;
    json_t *hello = tree_to_json (reply.value);
    if (!hello)
        (void) copy_out_of_memory (target->error);
    return hello;
}

bool
mirror_state_lists (json_t *hello, const char *field, const char *map)
{
    JSON_EACH (name, json_object_get (hello, field))
        if (json_is_string (name) && strcmp (json_string_value (name), map) == 0)
            return true;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  The guard against other writers

//  Sends each partition a write that can change nothing. Returns the first reply that is a refusal, or NULL.
static const zgrid_entry_t *
s_probe_partitions (copy_target_t *target, const char *map, partition_key_t *keys)
{
    static const zgrid_entry_t no_memory = { .status = ZGRID_NOMEM };
    const uint64_t absent = 0;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.if_version = &absent;
    zgrid_pipeline_reset (target->pipeline);
    for (uint32_t at = 0; at < target->partitions; at++)
        if (!keys || zgrid_pipeline_del (target->pipeline, map, zgrid_str (keys[at]), &options) < 0)
            return &no_memory;
    target_execute (target);
    for (uint32_t at = 0; at < target->partitions; at++) {
        const zgrid_entry_t *reply = zgrid_pipeline_entry (target->pipeline, at);
        if (reply->status != ZGRID_NOTFOUND && reply->status != ZGRID_MISMATCH
            && reply->status != ZGRID_NOT_IN_AP_MODE && reply->status != ZGRID_OK)
            return reply;
    }
    return nullptr;
}

//  The coordinator replies before the other members know. Until then, they delay a mirror's writes, or still
//  reject those of others.
static bool
s_await_members (copy_target_t *target, const char *map)
{
    partition_key_t *keys = cluster_partition_keys (target->partitions);
    uint64_t deadline = clocks_ms (CLOCK_MONOTONIC) + GUARD_WAIT_MS;
    const zgrid_entry_t *refusal;
    while ((refusal = s_probe_partitions (target, map, keys)) && refusal->status == ZGRID_DENIED
           && clocks_ms (CLOCK_MONOTONIC) < deadline)
        poll (nullptr, 0, GUARD_PAUSE_MS);
    free ((void *) keys);
    return !refusal || target_fail (target, refusal->status, map, refusal->error);
}

//  Turns the state on if `epoch` is given, and otherwise off. Returns the status.
static int
s_set_mirrored (copy_target_t *target, const char *map, const char *epoch)
{
    const char *const words[] = { "map", map, "mirrored", epoch ? "on" : "off", epoch };
    uint32_t count = epoch ? 5 : 4;
    buf_t order = BUF_INIT;
    wire_add_array (&order, count);
    for (uint32_t at = 0; at < count; at++)
        wire_add_text (&order, words[at]);
    zgrid_client_act_as_mirror (target->client, epoch != nullptr);
    int status = order.failed
                     ? ZGRID_NOMEM
                     : zgrid_client_call (target->client, "ADMIN", map, nullptr,
                                          &(zgrid_bytes_t) { order.data, order.size }, nullptr, nullptr);
    buf_clear (&order);
    return status;
}

//  A promotion replaces the cursor and then changes the view. Reading the two in the opposite order ensures
//  that either this function or the coordinator notices it.
bool
mirror_state_guard (copy_target_t *target, const char *map, uint64_t cursor_version)
{
    uint64_t deadline = clocks_ms (CLOCK_MONOTONIC) + GUARD_WAIT_MS;
    for (;; poll (nullptr, 0, GUARD_PAUSE_MS)) {
        json_auto_t *hello = mirror_state_hello (target);
        if (!hello || mirror_state_lists (hello, "mirrored", map))
            return hello;
        zgrid_entry_t cursor;
        int status = zgrid_client_get (target->client, MIRROR_STATE_MAP, zgrid_str (map), nullptr, &cursor);
        if (status == ZGRID_NOTFOUND || (status == ZGRID_OK && cursor.version != cursor_version))
            return mirror_state_fail_changed (target, map);
        if (!mirror_state_check (target, status))
            return false;
        char epoch[24];
        snprintf (epoch, sizeof epoch, "%" PRIu64, (uint64_t) cluster_number (hello, "epoch"));
        status = s_set_mirrored (target, map, epoch);
        if (status == ZGRID_OK)
            return s_await_members (target, map);
        if (status != ZGRID_MISMATCH || clocks_ms (CLOCK_MONOTONIC) >= deadline)
            return target_fail (target, status, map, zgrid_client_error (target->client));
    }
}

bool
mirror_state_release (copy_target_t *target, const char *map)
{
    int status = s_set_mirrored (target, map, nullptr);
    return status == ZGRID_OK ? s_await_members (target, map)
                              : target_fail (target, status, map, zgrid_client_error (target->client));
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

void
mirror_transaction_require (mirror_transaction_t *self, const char *map, bytes_t key, uint64_t version)
{
    wire_add_array (&self->conditions, 3);
    wire_add_text (&self->conditions, map);
    wire_add_bytes (&self->conditions, key);
    wire_add_uint (&self->conditions, version);
    self->condition_count++;
}

void
mirror_transaction_write (mirror_transaction_t *self, const char *map, bytes_t key, const bytes_t *value,
                          const options_t *options)
{
    value_t stored = value ? value_bytes (*value) : value_nil ();
    wire_request (&self->records, 1, value ? OP_PUT : OP_DEL, bytes_str (map), &key, &stored, options);
    self->record_count++;
}

int
mirror_transaction_commit (const mirror_transaction_t *self, zgrid_client_t *client)
{
    buf_t request = BUF_INIT;
    wire_add_array (&request, 2);
    wire_add_array (&request, self->condition_count);
    buf_add (&request, self->conditions.data, self->conditions.size);
    wire_add_array (&request, self->record_count);
    buf_add (&request, self->records.data, self->records.size);
    int status = request.failed || self->conditions.failed || self->records.failed
                     ? ZGRID_NOMEM
                     : zgrid_client_call (client, "TRANSACT", MIRROR_STATE_MAP, nullptr,
                                          &(zgrid_bytes_t) { request.data, request.size }, nullptr, nullptr);
    buf_clear (&request);
    return status;
}

bool
mirror_transaction_commit_at_cursors (const mirror_transaction_t *self, copy_target_t *target)
{
    int status = mirror_transaction_commit (self, target->client);
    return status == ZGRID_MISMATCH
               ? copy_fail (target->error, status, "a saved cursor was changed or deleted")
               : mirror_state_check (target, status);
}

void
mirror_transaction_clear (mirror_transaction_t *self)
{
    buf_clear (&self->conditions);
    buf_clear (&self->records);
    *self = (mirror_transaction_t) { .record_count = 0 };
}
