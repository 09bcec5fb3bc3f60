//  command_order: see command_order.h.
//  SPDX-License-Identifier: MPL-2.0
#include "command_order.h"

#include "announcing.h"
#include "base/text/args.h"
#include "base/fault_rules.h"
#include "base/mem.h"
#include "base/timer_heap.h"
#include "connection_impl.h"
#include "gateway_impl.h"
#include "commits.h"
#include "request_impl.h"
#include "redis/protocol/resp_error.h"
#include "storage/budgets/budgets.h"
#include "upstream.h"
#include "protocol/slot.h"

#define S_CHAIN_MAX 32            // Scripts of one connection that are prepared at a time
#define S_CHAIN_BYTES (32U << 10) // Larger arguments end a chain
#define S_HELD_BYTES (1U << 20)   // Above this, commands stall instead of being held
#define S_DISK_FAULT_MS 10000     // For this long after a MISCONF, any write is expected to get another
#define S_LARGE_WINDOWS 4         // Large writes are pipelined while fewer windows of bytes are unanswered
#define S_GROWTH_MAX (16U << 10)  // A pipelined write at an offset may lengthen its string by this much
#define S_EXTENT_MS 10000         // How long a string is assumed to keep its length
#define S_FILTER_BITS 32768

#define S_BIT(kind) (1U << (kind))
#define S_ALL (S_BIT (ORDER_KINDS) - 1)

enum { S_NO_LANE, S_NODE_LANE, S_MESSAGE_LANE, S_FIRST_PARTITION_LANE };

//  A command that is being admitted, or is held.
typedef struct {
    const command_t *command;
    const bytes_t *args;
    uint32_t count;
} s_call_t;

//  ------------------------------------------------------------------------------------------------
//  The rules

static bool
s_is_strict (const gateway_t *gateway)
{
    return gateway->context.config.partitions == 1
           || (gateway->context.config.strict_order && !LEFT_OUT (order_strict));
}

static bool
s_uses_cp_map (const redis_connection_t *connection)
{
    const view_t *view = connection->gateway->context.view;
    return !view || view_map (view, buf_bytes (&connection->map))->mode == MAP_CP;
}

//  In a cluster, a total order relies on requests that name their predecessor, which AP maps do not support.
bool
order_is_total (const redis_connection_t *connection)
{
    const gateway_t *gateway = connection->gateway;
    return gateway_is_standalone (gateway) || (s_is_strict (gateway) && s_uses_cp_map (connection));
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
    gateway->lacks_replicas = false;
    for (uint32_t at = 0; view && at < view->partitions && !gateway->lacks_replicas; at++)
        gateway->lacks_replicas = view_live (view, &view->parts[at]) < min_sync;
}

static inline bool
s_knows_of_refusals (const gateway_t *gateway)
{
    return gateway->lacks_replicas || gateway->context.moment.now < gateway->disk_fault_until;
}

//  True if a write to this partition will probably be refused. Nothing that may announce its data overlaps
//  with it then. The view does not say whose disk has failed.
static bool
s_expects_refusal (const redis_connection_t *connection, uint32_t partition)
{
    const gateway_t *gateway = connection->gateway;
    const view_t *view = gateway->context.view;
    if (!s_knows_of_refusals (gateway) || !view || !s_uses_cp_map (connection))
        return false;
    uint32_t live = view_live (view, &view->parts[partition]);
    return live == 0 || live < view_min_sync (view, buf_bytes (&connection->map))
           || gateway->context.moment.now < gateway->disk_fault_until;
}

//  Returns the kinds of earlier commands that this one waits for, unless they are in its lane.
static uint32_t
s_awaited_kinds (const command_order_t *earlier, const order_place_t *place)
{
    if (place->is_total)
        return S_ALL;
    switch (place->kind) {
        case ORDER_PLAIN:
            return LEFT_OUT (order_claims) ? 0 : S_BIT (ORDER_CLAIM);
        case ORDER_CLAIM:
            return 0;
        case ORDER_SIGNAL:
            return LEFT_OUT (order_signals) ? 0 : S_ALL & ~S_BIT (ORDER_SIGNAL);
        case ORDER_DELETE:
        case ORDER_REMOVE:
            if (LEFT_OUT (order_releases))
                return 0;
            return earlier->series[place->kind] == place->series ? S_ALL & ~S_BIT (place->kind) : S_ALL;
        default:
            return LEFT_OUT (order_releases) ? 0 : S_ALL;
    }
}

static inline bool
s_must_wait (const command_order_t *earlier, const order_place_t *place)
{
    for (uint32_t kinds = earlier->kinds & s_awaited_kinds (earlier, place); kinds; kinds &= kinds - 1)
        if (place->lane == S_NO_LANE || earlier->lanes[__builtin_ctz (kinds)] != place->lane)
            return true;
    return false;
}

static void
s_count (command_order_t *self, const order_place_t *place)
{
    if (self->counts[place->kind]++ == 0) {
        self->kinds |= S_BIT (place->kind);
        self->lanes[place->kind] = place->lane;
        self->series[place->kind] = place->series;
    } else if (self->lanes[place->kind] != place->lane)
        self->lanes[place->kind] = S_NO_LANE;
}

//  ------------------------------------------------------------------------------------------------
//  Classifying a command

static bool
s_uses_data (const command_t *command)
{
    return command->rights & (RIGHT_READ | RIGHT_WRITE | RIGHT_LOCK) || command->order != ORDER_NONE;
}

static order_kind_t
s_kind (const s_call_t *call)
{
    for (uint32_t at = 3; at < call->count && call->command->id == COMMAND_ID_SET; at++)
        if (word_is (call->args[at], "NX"))
            return ORDER_CLAIM;
        else if (word_is (call->args[at], "IFEQ")) // The value that follows may look like an option
            break;
    return call->command->order != ORDER_NONE ? call->command->order : ORDER_PLAIN;
}

static uint64_t
s_lane (const gateway_t *gateway, const s_call_t *call, bool is_total)
{
    command_keys_t keys;
    uint64_t lane = S_NO_LANE;
    command_keys (call->command, call->args, call->count, &keys);
    for (uint32_t at = 0; at < keys.count; at++) {
        bytes_t key = call->args[command_key_at (&keys, at)];
        uint64_t own = is_total ? S_FIRST_PARTITION_LANE
                                      + slot_partition (slot_of_key (key), gateway->context.config.partitions)
                                : hash_key (&gateway->context.secret, key);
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

static void
s_classify_total (const redis_connection_t *connection, const s_call_t *call, order_place_t *place)
{
    const gateway_t *gateway = connection->gateway;
    bool is_standalone = gateway_is_standalone (gateway);
    place->is_atomic = s_has_several_keys (call) && s_is_strict (gateway) && s_uses_cp_map (connection)
                       && !LEFT_OUT (order_atomic);
    //  A standalone node refuses a request for a locked key, and later ones would overtake its retry. The
    //  same goes for a large write that has to wait for evictions.
    if (place->is_atomic
        || (call->command->flags & COMMAND_DENYOOM && s_may_store_too_much (connection, call))
        || (is_standalone && commits_may_lock_any (gateway->parts.commits)
            && s_may_meet_lock (gateway, call))) {
        place->kind = ORDER_BARRIER;
        place->is_total = false;
        return;
    }
    place->kind = ORDER_PLAIN;
    place->lane = is_standalone                             ? S_NODE_LANE
                  : gateway->context.config.partitions == 1 ? S_FIRST_PARTITION_LANE
                                                            : s_lane (gateway, call, true);
}

static void
s_classify (const redis_connection_t *connection, const s_call_t *call, order_place_t *place)
{
    const command_order_t *self = &connection->order;
    const gateway_t *gateway = connection->gateway;
    if (call->command->flags & COMMAND_ALONE) {
        place->kind = ORDER_BARRIER;
        return;
    }
    if (!s_uses_data (call->command) || !command_has_arity (call->command, call->count))
        return;
    place->is_total = order_is_total (connection);
    if (call->command->order == ORDER_MESSAGE) {
        place->kind = ORDER_MESSAGE;
        place->lane = S_MESSAGE_LANE;
    } else if (place->is_total)
        s_classify_total (connection, call, place);
    else {
        place->kind = (uint8_t) s_kind (call);
        const redis_request_t *last = connection->last;
        place->series = last && last->order.kind == place->kind ? last->order.series
                                                                : (uint32_t) connection->commands;
        place->has_short_reply = place->kind == ORDER_SIGNAL;
        if (place->kind == ORDER_SIGNAL && s_knows_of_refusals (gateway)
            && s_expects_refusal (connection, slot_partition (slot_of_key (call->args[call->command->first]),
                                                              gateway->context.config.partitions)))
            place->kind = ORDER_ACK; // Later pushes wait for that kind
        //  A pipeline of plain commands on different keys has no use for lanes, so its keys are not hashed.
        if (place->kind != ORDER_PLAIN || self->kinds != S_BIT (ORDER_PLAIN) || self->lanes[ORDER_PLAIN])
            place->lane = s_lane (gateway, call, false);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Held commands

static bool
s_filter_hash (uint64_t *filter, uint64_t hash, bool adds)
{
    bool is_present = true;
    for (int probe = 0; probe < 3; probe++, hash /= S_FILTER_BITS) {
        uint64_t *word = &filter[hash % S_FILTER_BITS / 64], bit = UINT64_C (1) << hash % 64;
        is_present = is_present && *word & bit;
        *word |= adds ? bit : 0;
    }
    return is_present;
}

//  Returns true if a held command may use one of this command's keys. With `adds`, these then count as held.
static bool
s_filter_keys (const redis_connection_t *connection, const s_call_t *call, uint64_t lane, bool adds)
{
    uint64_t *filter = connection->order.held_keys;
    command_keys_t keys;
    bool is_present = false;
    if (LEFT_OUT (order_held_keys))
        return false;
    if (lane != S_NO_LANE)
        return s_filter_hash (filter, lane, adds);
    command_keys (call->command, call->args, call->count, &keys);
    for (uint32_t at = 0; at < keys.count; at++)
        is_present |= s_filter_hash (
            filter, hash_key (&connection->gateway->context.secret, call->args[command_key_at (&keys, at)]),
            adds);
    return is_present;
}

static bool
s_make_room_to_hold (command_order_t *self, const s_call_t *call)
{
    uint64_t bytes = self->held_bytes;
    for (uint32_t at = 0; at < call->count; at++)
        bytes += call->args[at].size + sizeof (bytes_t);
    if (bytes <= S_HELD_BYTES && !self->held_keys)
        self->held_keys = mem_alloc_zero (1, S_FILTER_BITS / 8);
    return bytes <= S_HELD_BYTES && self->held_keys;
}

static uint64_t
s_held_size (const redis_request_t *request)
{
    return request->kept.size + request->count * sizeof (bytes_t);
}

void
order_hold (redis_request_t *request, const order_place_t *place)
{
    command_order_t *self = &request->connection->order;
    order_start (request, place);
    request->order.is_held = true;
    request->state = REQUEST_UNSTARTED;
    self->held++;
    self->held_bytes += s_held_size (request);
    s_filter_keys (request->connection, &(s_call_t) { request->command, request->args, request->count },
                   place->lane, true);
}

//  Returns the first held request from here on that can leave, and counts all before it in `earlier`.
static redis_request_t *
s_next_to_release (redis_request_t *request, command_order_t *earlier)
{
    for (; request; request = request->next) {
        const order_place_t *place = &request->order;
        const s_call_t call = { request->command, request->args, request->count };
        if (place->kind == ORDER_NONE)
            continue;
        bool leaves = place->is_held
                      && (place->is_cancelled
                          || (!s_must_wait (earlier, place)
                              && !s_filter_keys (request->connection, &call, place->lane, false)));
        s_count (earlier, place);
        if (leaves)
            return request;
        if (place->is_held)
            s_filter_keys (request->connection, &call, place->lane, true);
    }
    return NULL;
}

void
order_release (redis_connection_t *connection, command_fn *resume)
{
    command_order_t *self = &connection->order, earlier = { 0 };
    if (!self->held || !self->has_changed)
        return;
    self->has_changed = false;
    //  A held command must not overtake one that awaits its retry. This runs again when that has finished.
    if (connection->state == CONNECTION_DEAD || connection->again)
        return;
    memset (self->held_keys, 0, S_FILTER_BITS / 8);
    redis_request_t *next = s_next_to_release (connection->first, &earlier);
    while (next) {
        //  A handler can free its own request and the finished ones after it, but never a held one.
        redis_request_t *request = next;
        next = s_next_to_release (request->next, &earlier);
        request->order.is_held = false;
        self->held--;
        self->held_bytes -= s_held_size (request);
        resume (request);
    }
    if (self->held)
        return;
    mem_free (self->held_keys);
    self->held_keys = NULL;
}

void
order_clear (command_order_t *self)
{
    mem_free (self->held_keys);
    mem_free (self->refusal);
}

//  ------------------------------------------------------------------------------------------------
//  Admission

//  True if the next command begins before this offset in the input stream.
static bool
s_is_input_before (const redis_connection_t *connection, uint64_t end)
{
    return end && connection->order.received - (connection->input.size - connection->read) < end;
}

//  Returns true if a command must fail like the refused ones before it, which it then joins.
static bool
s_shares_refusal (redis_connection_t *connection, const s_call_t *call)
{
    command_order_t *self = &connection->order;
    order_kind_t kind = call->command->order != ORDER_NONE ? call->command->order : ORDER_BARRIER;
    //  Pushes do not wait for pushes, nor messages for messages.
    uint32_t awaited = kind == ORDER_SIGNAL || kind == ORDER_MESSAGE ? S_ALL & ~S_BIT (kind) : S_ALL;
    if (!(self->refused_kinds & awaited)
        || !command_may_announce (connection, call->command, call->args, call->count))
        return false;
    self->refused_kinds |= S_BIT (kind);
    return true;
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
    if (place->kind == ORDER_NONE)
        return self->held ? ORDER_STALL : ORDER_START;
    bool waits = s_must_wait (self, place);
    if (place->is_total || (!call->command->first && place->kind != ORDER_MESSAGE))
        return waits || self->held ? ORDER_STALL : ORDER_START;
    return waits || (self->held && s_filter_keys (connection, call, place->lane, false)) ? ORDER_HOLD
                                                                                         : ORDER_START;
}

//  Options can change a command's kind, and its key matters if it determines the lane or may be locked.
static void
s_cache (redis_connection_t *connection, const s_call_t *call, const order_place_t *place)
{
    command_order_t *self = &connection->order;
    const gateway_t *gateway = connection->gateway;
    bool ignores_key = !place->is_total             ? place->lane == S_NO_LANE
                       : place->lane == S_NODE_LANE ? !commits_may_lock_any (gateway->parts.commits)
                                                    : gateway->context.config.partitions == 1;
    if (call->count > 3 || self->held || !ignores_key)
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
    return verdict == ORDER_HOLD && !s_make_room_to_hold (&connection->order, &call) ? ORDER_STALL : verdict;
}

void
order_start (redis_request_t *request, const order_place_t *place)
{
    command_order_t *self = &request->connection->order;
    request->order = *place;
    self->short_replies += place->has_short_reply;
    if (place->kind != ORDER_NONE)
        s_count (self, place);
}

void
order_make_barrier (redis_request_t *request)
{
    if (request->order.kind == ORDER_BARRIER)
        return;
    order_finish (&request->connection->order, &request->order);
    order_start (request, &(order_place_t) { .kind = ORDER_BARRIER, .is_total = request->order.is_total });
}

void
order_note_timeout (redis_request_t *request)
{
    if (!request->connection || request->in_multi || LEFT_OUT (order_cancels))
        return;
    request->connection->order.cancel_end = request->connection->order.received;
    request->connection->order.cached_count = 0;
    for (redis_request_t *later = request->next; later; later = later->next)
        later->order.is_cancelled = true;
    upstream_note_cancellation (request->gateway->parts.upstream);
}

//  The commands of a batch that is refused run again one by one, and then get their own errors.
void
order_note_refusal (redis_request_t *request, const char *error)
{
    redis_connection_t *connection = request->connection;
    if (resp_error_of (bytes_str (error)) == RESP_ERROR_MISCONF)
        request->gateway->disk_fault_until = request->gateway->context.moment.now + S_DISK_FAULT_MS;
    if (!connection || request->in_multi || connection->batching.current || LEFT_OUT (order_refusals))
        return;
    command_order_t *self = &connection->order;
    if (!s_is_input_before (connection, self->refusal_end))
        self->refused_kinds = 0;
    self->refused_kinds |= S_BIT (request->order.kind);
    self->refusal_end = self->received;
    self->cached_count = 0;
    mem_free (self->refusal);
    self->refusal = mem_text (error);
    for (redis_request_t *later = request->next; later; later = later->next) {
        const s_call_t call = { later->command, later->args, later->kept_args ? later->count : 0 };
        if (later->order.kind != ORDER_NONE && !later->order.is_cancelled
            && s_shares_refusal (connection, &call))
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
    if (script->order.only_partition && s_expects_refusal (connection, script->order.only_partition - 1U))
        script->order.only_partition = 0;
    uint32_t partition = order_is_total (connection) ? 0 : script->order.only_partition;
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
    if (!request->order.is_total && view) {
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
