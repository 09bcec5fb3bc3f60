//  command_order: see command_order.h.
//  SPDX-License-Identifier: MPL-2.0
#include "command_order.h"

#include "base/text/args.h"
#include "base/fault_rules.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "commits.h"
#include "request_impl.h"
#include "redis/protocol/confinement.h"
#include "storage/budgets/budgets.h"
#include "upstream.h"
#include "protocol/slot.h"

#define S_CHAIN_MAX 32            // Scripts of one connection that are prepared at a time
#define S_CHAIN_BYTES (32U << 10) // Larger arguments end a chain
#define S_LARGE_WINDOWS 4         // Large writes are pipelined while fewer windows of bytes are unanswered
#define S_GROWTH_MAX (16U << 10)  // A pipelined write at an offset may lengthen its string by this much
#define S_EXTENT_MS 10000         // How long a string is assumed to keep its length

#define S_BIT(kind) (1U << (kind))

enum { S_NO_LANE, S_NODE_LANE, S_FIRST_PARTITION_LANE };

//  A command that is being admitted.
typedef struct {
    const command_t *command;
    const bytes_t *args;
    uint32_t count;
} s_call_t;

//  ------------------------------------------------------------------------------------------------
//  The rules

static bool
s_is_cp_map (const gateway_t *gateway, bytes_t map)
{
    const view_t *view = gateway->context.view;
    return !view || view_map (view, map)->mode == MAP_CP;
}

//  An order across keys relies on requests that name their predecessor, and on transactions. AP maps have
//  neither. With one partition, both cost nothing.
static bool
s_is_strict (const gateway_t *gateway, bytes_t map)
{
    const gateway_config_t *config = &gateway->context.config;
    return (config->partitions == 1 || !(config->orders_per_key || LEFT_OUT (order_strict)))
           && s_is_cp_map (gateway, map);
}

static order_scope_t
s_scope (const redis_connection_t *connection, bytes_t map)
{
    const gateway_t *gateway = connection->gateway;
    if (gateway_is_standalone (gateway))
        return ORDER_TOTAL;
    if (!s_is_strict (gateway, map))
        return ORDER_PER_KEY;
    return gateway->context.config.partitions > 1 && redis_connection_is_cluster_client (connection)
               ? ORDER_PER_SLOT
               : ORDER_TOTAL;
}

order_scope_t
order_scope (const redis_connection_t *connection)
{
    return s_scope (connection, buf_bytes (&connection->map));
}

bool
order_is_atomic (const redis_connection_t *connection)
{
    return s_is_strict (connection->gateway, buf_bytes (&connection->map)) && !LEFT_OUT (order_atomic);
}

void
order_note_view (gateway_t *gateway)
{
    const view_t *view = gateway->context.view;
    uint32_t min_sync = view ? view_largest_min_sync (view) : 1;
    gateway->has_evicting_maps = false;
    for (uint32_t at = 0; view && at < view->maps_count; at++) {
        const map_settings_t *map = &view->maps[at];
        gateway->has_evicting_maps |= map->policy != MAP_POLICY_NODE && map->policy != MAP_POLICY_NONE;
    }
    gateway->has_faults = false;
    for (uint32_t at = 0; view && at < view->partitions && !gateway->has_faults; at++) {
        uint32_t live = view_live (view, &view->parts[at]);
        gateway->has_faults = live < min_sync || live < view->parts[at].reps_count;
    }
}

//  A write needs all in-sync replicas, so it waits until a suspected one has been removed.
bool
order_expects_fault (const redis_connection_t *connection, uint32_t partition, bool writes)
{
    const view_t *view = connection->gateway->context.view;
    if (!connection->gateway->has_faults)
        return false;
    const part_t *part = &view->parts[partition];
    const member_t *primary = view_member (view, part->primary);
    uint32_t live = view_live (view, part);
    return live == 0 || !primary || primary->status == MEMBER_SUSPECT
           || (writes
               && (live < part->reps_count || live < view_min_sync (view, buf_bytes (&connection->map))));
}

static inline bool
s_must_wait (const command_order_t *earlier, const order_place_t *place)
{
    bool follows_plain = earlier->kinds & S_BIT (ORDER_PLAIN);
    if (place->kind == ORDER_MESSAGE)
        return follows_plain && !LEFT_OUT (order_messages);
    return place->scope == ORDER_TOTAL
           && (earlier->kinds & S_BIT (ORDER_MESSAGE)
               || (follows_plain && (place->lane == S_NO_LANE || place->lane != earlier->lane)));
}

//  ------------------------------------------------------------------------------------------------
//  Classifying a command

static bool
s_publishes (const command_t *command)
{
    return command->rights == RIGHT_PUBLISH;
}

static bool
s_uses_data (const command_t *command)
{
    return command->rights & (RIGHT_READ | RIGHT_WRITE | RIGHT_LOCK) || s_publishes (command);
}

//  Olric's commands name their map in an argument.
static bytes_t
s_map (const redis_connection_t *connection, const s_call_t *call)
{
    uint32_t position = call->command->map_position;
    return position && position < call->count ? call->args[position] : buf_bytes (&connection->map);
}

static uint32_t
s_partition_lane (const gateway_t *gateway, const s_call_t *call)
{
    command_keys_t keys;
    uint32_t lane = S_NO_LANE;
    command_keys (call->command, call->args, call->count, &keys);
    for (uint32_t at = 0; at < keys.count; at++) {
        bytes_t key = call->args[command_key_at (&keys, at)];
        uint32_t own = S_FIRST_PARTITION_LANE
                       + slot_partition (slot_of_key (key), gateway->context.config.partitions);
        if (at && own != lane)
            return S_NO_LANE;
        lane = own;
    }
    return lane;
}

static bool
s_has_several_keys (const s_call_t *call)
{
    const command_t *command = call->command;
    return command->last < 0 && !command->map_position
           && call->count > (uint32_t) (command->first + command->step);
}

static bool
s_may_meet_lock (const gateway_t *gateway, const s_call_t *call)
{
    command_keys_t keys;
    command_keys (call->command, call->args, call->count, &keys);
    for (uint32_t at = 0; at < keys.count; at++)
        if (commits_may_lock (gateway->parts.commits,
                              committer_hash (call->args[command_key_at (&keys, at)])))
            return true;
    return false;
}

//  The offset of a bit, or of a field if it begins with "#". A field has at most eight bytes.
static uint64_t
s_bit_offset_in_bytes (bytes_t word)
{
    uint64_t number;
    if (word.size && word.data[0] == '#')
        return word_uint (bytes_of (word.data + 1, word.size - 1), &number) ? sooner (number, UINT32_MAX) * 8
                                                                            : 0;
    return word_uint (word, &number) ? number / 8 : 0;
}

//  The highest offset at which a command writes into a string, in bytes. It is 0 for all other commands.
static uint64_t
s_reach (const s_call_t *call)
{
    uint64_t reach = 0;
    if (call->command->group != COMMAND_GROUP_BITMAP)
        return word_is (call->args[0], "SETRANGE") && word_uint (call->args[2], &reach) ? reach : 0;
    if (word_is (call->args[0], "SETBIT"))
        return s_bit_offset_in_bytes (call->args[2]);
    for (uint32_t at = 2; at + 2 < call->count; at++) {
        bool writes = word_is (call->args[at], "SET") || word_is (call->args[at], "INCRBY");
        uint64_t offset = writes ? s_bit_offset_in_bytes (call->args[at + 2]) : 0;
        reach = offset > reach ? offset : reach;
    }
    return reach;
}

//  Returns the record of the command's string. It starts over if it is too old, or was another string's.
static order_extent_t *
s_extent (const redis_connection_t *connection, const s_call_t *call)
{
    gateway_t *gateway = connection->gateway;
    uint64_t hash = hash_key (&gateway->context.secret, call->args[1]) + connection->database;
    order_extent_t *extent = &gateway->extents[hash % ORDER_EXTENTS];
    if (extent->hash != hash || gateway->context.moment.now >= extent->until)
        *extent = (order_extent_t) { .hash = hash, .until = gateway->context.moment.now + S_EXTENT_MS };
    return extent;
}

//  Any map with a policy can be made to evict, because all maps share the node's limit.
static bool
s_may_evict (const gateway_t *gateway)
{
    return gateway->has_evicting_maps || budgets_evict (gateway->context.group->working_memory.budgets);
}

//  A write that has to wait for evictions is sent back, which is only safe if nothing follows it. A pipelined
//  write is stored instead, and borrows its room (storage/limits/storage_limits.h). This function keeps that
//  debt bounded: it returns true if the command must run alone.
static bool
s_may_store_too_much (const redis_connection_t *connection, const s_call_t *call)
{
    const gateway_t *gateway = connection->gateway;
    uint64_t bytes = 0, reach = s_reach (call);
    for (uint32_t at = 1; at < call->count; at++)
        bytes += call->args[at].size;
    if (bytes < ORDER_LARGE_WRITE && reach < ORDER_LARGE_WRITE)
        return false;
    if (gateway->is_evicting || !gateway_is_standalone (gateway) || !s_may_evict (gateway))
        return gateway->is_evicting;
    return upstream_bytes (gateway->parts.upstream) + bytes
               > S_LARGE_WINDOWS * gateway->context.config.window_bytes
           || (reach > S_GROWTH_MAX && reach - S_GROWTH_MAX > s_extent (connection, call)->length);
}

//  Once a write has lengthened a string, further writes into that string can be pipelined. While the node is
//  behind with its evictions, the write may be sent back, or the string may soon be gone.
static void
s_note_reach (const redis_connection_t *connection, const s_call_t *call)
{
    bool may_write = call->command->flags & COMMAND_DENYOOM && command_has_arity (call->command, call->count);
    uint64_t reach = may_write ? s_reach (call) : 0;
    if (reach <= S_GROWTH_MAX || reach >= connection->gateway->context.config.value_max
        || !connection->authenticated || connection->gateway->is_evicting)
        return;
    order_extent_t *extent = s_extent (connection, call);
    extent->length = reach > extent->length ? reach : extent->length;
}

//  Cluster clients split a command by slot, and pipeline the pieces. Each is one EXEC, which the router keeps
//  in order like any other request. All others may take several steps.
static bool
s_is_one_request (const s_call_t *call, const order_place_t *place)
{
    return !place->is_atomic || (place->scope == ORDER_PER_SLOT && call->count <= EXEC_RECORDS_SMALL);
}

//  A standalone node refuses a request for a locked key, and later ones would overtake its retry. The same
//  goes for a large write that has to wait for evictions.
static bool
s_may_be_retried (const redis_connection_t *connection, const s_call_t *call)
{
    const gateway_t *gateway = connection->gateway;
    return (call->command->flags & COMMAND_DENYOOM && s_may_store_too_much (connection, call))
           || (gateway_is_standalone (gateway) && commits_may_lock_any (gateway->parts.commits)
               && s_may_meet_lock (gateway, call));
}

static void
s_classify (const redis_connection_t *connection, const s_call_t *call, order_place_t *place)
{
    const gateway_t *gateway = connection->gateway;
    if (call->command->flags & COMMAND_ALONE) {
        place->kind = ORDER_BARRIER;
        return;
    }
    if (!s_uses_data (call->command) || !command_has_arity (call->command, call->count))
        return;
    place->scope = (uint8_t) s_scope (connection, s_map (connection, call));
    place->kind = s_publishes (call->command) ? ORDER_MESSAGE : ORDER_PLAIN;
    if (place->kind == ORDER_MESSAGE || place->scope == ORDER_PER_KEY)
        return;
    place->is_atomic = s_has_several_keys (call) && order_is_atomic (connection);
    if (!s_is_one_request (call, place) || s_may_be_retried (connection, call)) {
        place->kind = ORDER_BARRIER;
        place->scope = ORDER_PER_KEY;
    } else if (gateway_is_standalone (gateway))
        place->lane = S_NODE_LANE;
    else if (gateway->context.config.partitions == 1)
        place->lane = S_FIRST_PARTITION_LANE;
    else if (place->scope == ORDER_TOTAL)
        place->lane = s_partition_lane (gateway, call);
}

//  ------------------------------------------------------------------------------------------------
//  Admission

//  True if the next command begins before this offset in the input stream.
static bool
s_is_input_before (const redis_connection_t *connection, uint64_t end)
{
    return end && connection->order.received - (connection->input.size - connection->read) < end;
}

static bool
s_script_may_add (gateway_t *gateway, const s_call_t *call)
{
    char id[SCRIPT_ID_SIZE + 1];
    if (call->command->flags & COMMAND_READONLY)
        return false;
    if (call->count < 2)
        return true;
    bytes_t text = call->args[1];
    bool has_text = call->command->size == strlen ("EVAL")
                    || script_texts_find (&gateway->texts, call->args[1], &text, id);
    return !has_text || script_may_add (text);
}

static bool
s_may_add (gateway_t *gateway, const s_call_t *call)
{
    if (call->command->flags & COMMAND_CHAINS)
        return s_script_may_add (gateway, call);
    return command_may_add (call->command)
           && (call->command->id != COMMAND_ID_SORT
               || command_writes (call->command, call->args, call->count));
}

//  True if a command must fail like a refused one before it, because it could make others look for data that
//  was never stored. `call->count` is 0 if the arguments are gone.
static bool
s_shares_refusal (const redis_connection_t *connection, const s_call_t *call)
{
    gateway_t *gateway = connection->gateway;
    bytes_t map = s_map (connection, call);
    if (s_publishes (call->command))
        return true;
    if (!s_is_cp_map (gateway, map)
        || !(call->command->flags & COMMAND_ALONE || s_scope (connection, map) == ORDER_TOTAL))
        return false;
    if (call->command->id != COMMAND_ID_EXEC)
        return s_may_add (gateway, call);
    for (const queued_t *queued = connection->multi.first; queued; queued = queued->next)
        if (s_may_add (gateway, &(s_call_t) { queued->command, queued->args, queued->count }))
            return true;
    return false;
}

//  Commands that only set up the connection still run, or later ones would find it in the wrong state.
static bool
s_is_cancellable (const redis_connection_t *connection, const command_t *command)
{
    return s_uses_data (command) || command->flags & COMMAND_CHAINS
           || (command->id == COMMAND_ID_EXEC && connection->multi.open);
}

static inline order_verdict_t
s_verdict (const redis_connection_t *connection, const s_call_t *call, const order_place_t *place)
{
    const command_order_t *self = &connection->order;
    const redis_request_t *last = connection->last;
    if (!last)
        return ORDER_START;
    if (!call->command)
        return ORDER_STALL;
    if (place->kind == ORDER_BARRIER) {
        bool chains = call->command->flags & COMMAND_CHAINS && last->order.is_chained
                      && connection->requests < S_CHAIN_MAX && last->kept.size <= S_CHAIN_BYTES;
        return chains ? ORDER_START : ORDER_STALL;
    }
    if (self->kinds & S_BIT (ORDER_BARRIER))
        return ORDER_STALL;
    return place->kind != ORDER_NONE && s_must_wait (self, place) ? ORDER_STALL : ORDER_START;
}

//  A command's key matters if it determines the lane or may be locked.
static void
s_cache (redis_connection_t *connection, const s_call_t *call, const order_place_t *place)
{
    command_order_t *self = &connection->order;
    const gateway_t *gateway = connection->gateway;
    bool ignores_key = place->scope != ORDER_TOTAL  ? true
                       : place->lane == S_NODE_LANE ? !commits_may_lock_any (gateway->parts.commits)
                                                    : gateway->context.config.partitions == 1;
    if (call->count > 3 || call->command->map_position || !ignores_key)
        return;
    self->cached_command = call->command;
    self->cached_count = call->count;
    self->cached_place = *place;
}

order_verdict_t
order_decide (redis_connection_t *connection, const command_t *command, const bytes_t *args, uint32_t count,
              order_place_t *place)
{
    const s_call_t call = { command, args, count };
    *place = (order_place_t) { 0 };
    connection->order.cached_count = 0;
    if (command && s_is_input_before (connection, connection->order.cancel_end)
        && s_is_cancellable (connection, command))
        return ORDER_CANCEL;
    if (command && s_is_input_before (connection, connection->order.refusal_end)
        && s_shares_refusal (connection, &call)) {
        place->is_refused = true;
        return ORDER_CANCEL;
    }
    if (command)
        s_classify (connection, &call, place);
    order_verdict_t verdict = s_verdict (connection, &call, place);
    if (verdict == ORDER_START && place->kind == ORDER_PLAIN)
        s_cache (connection, &call, place);
    else if (verdict == ORDER_START && place->kind == ORDER_BARRIER && command)
        s_note_reach (connection, &call);
    return verdict;
}

void
order_start (redis_request_t *request, const order_place_t *place)
{
    command_order_t *self = &request->connection->order;
    request->order = *place;
    if (place->kind == ORDER_NONE)
        return;
    if (place->kind == ORDER_PLAIN)
        self->lane = !self->counts[ORDER_PLAIN] || self->lane == place->lane ? place->lane : S_NO_LANE;
    self->counts[place->kind]++;
    self->kinds |= S_BIT (place->kind);
}

void
order_clear (command_order_t *self)
{
    mem_free (self->refusal);
}

void
order_make_barrier (redis_request_t *request)
{
    if (request->order.kind == ORDER_BARRIER)
        return;
    order_finish (&request->connection->order, &request->order);
    order_start (request, &(order_place_t) { .kind = ORDER_BARRIER,
                                             .scope = request->order.scope,
                                             .is_atomic = request->order.is_atomic });
}

//  The commands of a batch that fails may run again one by one, so the batch decides what to cancel.
static bool
s_cancels_others (const redis_request_t *request)
{
    return request->connection && !request->in_multi && !request->connection->batching.current;
}

void
order_note_timeout (redis_request_t *request)
{
    if (!s_cancels_others (request) || LEFT_OUT (order_cancels))
        return;
    request->connection->order.cancel_end = request->connection->order.received;
    request->connection->order.cached_count = 0;
    for (redis_request_t *later = request->next; later; later = later->next)
        later->order.is_cancelled = true;
    upstream_note_cancellation (request->gateway->parts.upstream);
}

void
order_note_refusal (redis_request_t *request, const char *error)
{
    if (!s_cancels_others (request) || LEFT_OUT (order_refusals))
        return;
    command_order_t *self = &request->connection->order;
    self->refusal_end = self->received;
    self->cached_count = 0;
    mem_free (self->refusal);
    self->refusal = mem_text (error);
    for (redis_request_t *later = request->next; later; later = later->next) {
        const s_call_t call = { later->command, later->args, later->kept_args ? later->count : 0 };
        if (later->order.kind != ORDER_NONE && !later->order.is_cancelled
            && s_shares_refusal (request->connection, &call))
            later->order.is_cancelled = later->order.is_refused = true;
    }
    upstream_note_cancellation (request->gateway->parts.upstream);
}

const char *
order_cancellation_error (const redis_connection_t *connection, const order_place_t *place)
{
    if (!place->is_refused)
        return ORDER_CANCELLED;
    return connection->order.refusal ? connection->order.refusal : REDIS_CLUSTERDOWN;
}

//  ------------------------------------------------------------------------------------------------
//  Batches and scripts

bool
order_may_start_batch (const redis_connection_t *connection)
{
    return !connection->first && !s_is_input_before (connection, connection->order.cancel_end)
           && !s_is_input_before (connection, connection->order.refusal_end);
}

//  In a sandbox, the scripts of a chain share a commit. Those that run in place do better in a batch, for
//  which they must stay in the input, unless they can overlap because they use different partitions.
bool
order_chain (redis_request_t *script)
{
    const redis_connection_t *connection = script->connection;
    uint32_t partition = order_scope (connection) == ORDER_TOTAL ? 0 : script->order.only_partition;
    const redis_request_t *previous = NULL;
    bool overtakes = partition && connection->first != script;
    for (const redis_request_t *earlier = connection->first; earlier != script; earlier = earlier->next) {
        overtakes = overtakes && earlier->order.only_partition && earlier->order.only_partition != partition;
        previous = earlier;
    }
    bool is_scattered = partition && (!previous || previous->order.only_partition != partition);
    script->order.is_chained = !connection->tracker && (!script->order.runs_in_place || is_scattered);
    return overtakes;
}

//  ------------------------------------------------------------------------------------------------
//  Local reads

void
order_note_sent_read (redis_request_t *request, bytes_t key)
{
    command_order_t *self = &request->connection->order;
    const view_t *view = request->gateway->context.view;
    uint64_t slots = UINT64_MAX;
    if (request->order.kind != ORDER_PLAIN || LEFT_OUT (order_reads))
        return;
    if (request->order.scope != ORDER_TOTAL && view) {
        uint32_t slot = slot_of_key (key);
        if (view->parts[slot_partition (slot, view->partitions)].primary
            != request->gateway->context.config.node)
            return; // Later reads of this key will be sent too
        slots = UINT64_C (1) << slot % 64;
    }
    self->read_slots = slots | (self->sent_reads ? self->read_slots : 0);
    self->sent_reads += !request->order.has_sent_read;
    request->order.has_sent_read = true;
}

//  A single router needs no waves. Each actor executes its requests in the order in which they were sent, so
//  its clients see one order unless a read bypasses an actor's queue.
uint64_t
order_unreadable_actors (const gateway_t *gateway)
{
    bool applies = gateway->context.config.routers < 2 && gateway->context.config.actors > 1
                   && gateway_is_standalone (gateway);
    return applies && gateway->context.port.busy_actors
               ? gateway->context.port.busy_actors (gateway->context.port.arg)
               : 0;
}

bool
order_may_read_locally (const redis_connection_t *connection, bytes_t key, uint64_t unreadable_actors)
{
    const gateway_config_t *config = &connection->gateway->context.config;
    uint32_t slot = slot_of_key (key);
    if (unreadable_actors
        && unreadable_actors >> slot_partition (slot, config->partitions) % config->actors & 1)
        return false;
    return !connection->order.sent_reads || !(connection->order.read_slots >> slot % 64 & 1);
}
