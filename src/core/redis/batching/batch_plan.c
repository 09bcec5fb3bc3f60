//  batch_plan: looks ahead in a connection's input and chooses the commands of a batch. A command that the
//  gateway would refuse ends the batch, so that it gets its usual error.
//  SPDX-License-Identifier: MPL-2.0
#include "batch_impl.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "base/text/args.h"
#include "storage/operations/in_place.h"
#include "redis/connection/acl.h"
#include "redis/connection/route.h"
#include "redis/topology/slots.h"
#include "redis/tracking/tracking.h"
#include "redis/protocol/confinement.h"
#include "redis/scripting/batch_sender.h"
#include "protocol/slot.h"

#define S_BYTES_MAX (256U << 10)
#define S_MERGED_BYTES_MAX (2U << 20)
#define S_MERGED_REPLY_BYTES (8U << 20)                       // As estimated from earlier replies
#define S_WINDOW (GATEWAY_OUTPUT_PAUSE / GATEWAY_REPLY_LEAST) // Single commands that can be in flight
#define S_PROBE 3           // This many commands show whether a pipeline is of a kind that gains nothing
#define S_MERGED_MIN 2      // The round trips that a commit across partitions must replace
#define S_SANDBOXED_MIN 4   // The same if it has to read its keys into a sandbox first
#define S_SANDBOXED_AFTER 8 // A merge that has already saved this many round trips stays out of the sandbox
#define S_NO_SLOT UINT32_MAX
#define S_NO_PARTITION UINT32_MAX

//  The state of a scan that merges. A *unit* is a transaction, or a command outside of one.
typedef struct {
    uint32_t partition; // Of the latest key
    uint32_t previous;  // That of the previous unit, if the next command could overlap with it there
    uint32_t keys;      // Of the current unit
    bool unit_spans;    // Those are in several partitions
    bool sees_ttl, has_multi;
    uint32_t reads;
    //  Hashes of the keys to which it may push. The first `pushed_before` belong to earlier units.
    uint32_t pushed_count, pushed_before;
} s_merge_t;

typedef struct {
    const redis_connection_t *connection;
    bytes_t input, rest;
    batch_plan_t plan;
    uint32_t rights; // Of the user, on the database
    bool may_span, in_multi;
    bool is_scattered; // It has stopped at a key of another partition
    uint32_t keys;     // Of the latest command
    uint32_t direct;   // Commands that are at least as cheap alone
    s_merge_t merge;
    batch_command_t parsed;
    batch_item_t items[BATCH_COMMANDS_MAX];
    uint32_t pushed[BATCH_COMMANDS_MAX];
} s_scan_t;

static unsigned
s_connection_obstacles (const redis_connection_t *connection)
{
    const gateway_t *gateway = connection->gateway;
    const multi_t *multi = &connection->multi;
    const tracker_t *tracker = connection->tracker;
    if (multi->open || multi->watched_count || multi->unguarded || !connection->authenticated
        || connection->is_sentinel || connection->mute || connection->skip || connection->peeks
        || (tracker && (tracker_is_excepted (tracker) || tracker_options (tracker)->noloop))
        || (connection->protocol == 2 && redis_connection_is_subscribed (connection)))
        return OBSTACLE_CONNECTION_STATE;
    if (gateway_waiting (gateway) || gateway_is_isolated (gateway) || gateway_is_paused (gateway))
        return OBSTACLE_NOT_SERVING;
    return 0;
}

//  ------------------------------------------------------------------------------------------------
//  Merging

//  Blocking commands wait for lists, sorted sets and streams.
static bool
s_only_pushes (const command_t *command)
{
    return (command->flags & (COMMAND_DENYOOM | COMMAND_ALONE)) == COMMAND_DENYOOM
           && (command->group == COMMAND_GROUP_LIST || command->group == COMMAND_GROUP_SORTED_SET
               || command->group == COMMAND_GROUP_STREAM || command->group == COMMAND_GROUP_GEO);
}

//  Trims and TTLs follow a push in many pipelines, and are meant to leave the new element.
static bool
s_may_take (const command_t *command, const batch_command_t *parsed)
{
    int64_t time;
    if (!(command->flags & (COMMAND_WRITE | COMMAND_MAY_WRITE)) || command->flags & COMMAND_TRIMS)
        return false;
    if (command->flags & COMMAND_SEES_TTL)
        return parsed->count > 2 && word_int (parsed->args[2], &time) && time <= 0;
    return !s_only_pushes (command);
}

//  A blocked client must get a pushed element before a later unit can remove it. Returns false if this
//  command could.
static bool
s_respects_blocked_clients (s_scan_t *self, const command_t *command, bytes_t key)
{
    s_merge_t *merge = &self->merge;
    bool pushes = s_only_pushes (command) || command->flags & COMMAND_ALONE;
    bool takes = merge->pushed_before && s_may_take (command, &self->parsed);
    uint32_t hash = pushes || takes ? (uint32_t) hash_bytes (key) : 0;
    for (uint32_t at = 0; takes && at < merge->pushed_before; at++)
        if (self->pushed[at] == hash)
            return false;
    if (pushes && merge->pushed_count == BATCH_COMMANDS_MAX)
        return false;
    if (pushes)
        self->pushed[merge->pushed_count++] = hash;
    return true;
}

//  A command for a partition that is down must not hold up the earlier ones, or make them fail.
static bool
s_may_merge_key (s_scan_t *self, const command_t *command, bytes_t key, uint32_t partition)
{
    s_merge_t *merge = &self->merge;
    merge->unit_spans = merge->unit_spans || (merge->keys && partition != merge->partition);
    merge->partition = partition;
    merge->keys++;
    return !order_expects_fault (self->connection, partition, self->plan.writes)
           && s_respects_blocked_clients (self, command, key);
}

static bool
s_may_merge_command (s_scan_t *self, const command_t *command)
{
    const redis_connection_t *connection = self->connection;
    batch_plan_t *plan = &self->plan;
    s_merge_t *merge = &self->merge;
    bool is_script = self->parsed.kind == BATCH_SCRIPT;
    bool computes = command->flags & (COMMAND_ALONE | COMMAND_REHEARSED | COMMAND_MOVABLEKEYS);
    bool needs_sandbox = computes || command->rights == RIGHT_PUBLISH;
    if (self->in_multi ? is_script : !order_is_atomic (connection) || (computes && !is_script))
        return false;
    if (!self->in_multi && needs_sandbox && !plan->needs_sandbox && plan->rounds >= S_SANDBOXED_AFTER)
        return false;
    if (command->flags & (COMMAND_WRITE | COMMAND_MAY_WRITE) && gateway_is_full (connection->gateway))
        return false;
    if (!self->in_multi && command->flags & COMMAND_READONLY
        && ++merge->reads * connection->expected > S_MERGED_REPLY_BYTES)
        return false;
    plan->needs_sandbox = plan->needs_sandbox || needs_sandbox;
    merge->has_multi = merge->has_multi || self->in_multi;
    merge->sees_ttl = merge->sees_ttl || is_script || command_sees_ttl (command, self->parsed.count);
    //  Records apply a default TTL at once, as single commands do. In a transaction or a sandbox, it applies
    //  at the end, which would be too late for the units that follow.
    return !merge->sees_ttl || !(merge->has_multi || plan->needs_sandbox)
           || !gateway_default_ttl (connection->gateway, connection->database);
}

//  Counts the round trip that the unit would take alone. Returns false if it has to stay out.
static bool
s_end_unit (s_scan_t *self)
{
    s_merge_t *merge = &self->merge;
    //  Scripts on several partitions share their commits with those of other connections (optimistic.h).
    if (self->parsed.kind == BATCH_SCRIPT && merge->unit_spans)
        return false;
    bool overlaps = self->parsed.kind == BATCH_PLAIN && merge->keys == 1;
    uint32_t lane = !overlaps                                           ? S_NO_PARTITION
                    : gateway_is_standalone (self->connection->gateway) ? 0
                                                                        : merge->partition;
    self->plan.rounds += !overlaps || lane != merge->previous;
    merge->previous = lane;
    merge->keys = 0;
    merge->unit_spans = false;
    merge->pushed_before = merge->pushed_count;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Scanning

//  A batch runs at the storage actor of its key, and can wait only for higher ones (in_place_scope.c). Where
//  other routers compete for them, it should therefore start at the lowest actor that it needs.
static bool
s_may_start_lower (const s_scan_t *self)
{
    const gateway_config_t *config = gateway_config (self->connection->gateway);
    return config->routers > 1 && self->may_span && !self->plan.is_merged
           && !(self->plan.flags & BATCH_ONE_SLOT) && self->plan.partition % config->actors != 0;
}

static bool
s_add_key (s_scan_t *self, const command_t *command, bytes_t key)
{
    const gateway_config_t *config = gateway_config (self->connection->gateway);
    batch_plan_t *plan = &self->plan;
    uint32_t slot = slot_of_key (key), partition = slot_partition (slot, config->partitions);
    bool is_first = plan->slot == S_NO_SLOT, is_elsewhere = !is_first && partition != plan->partition;
    if (is_first
        || (s_may_start_lower (self) && partition % config->actors < plan->partition % config->actors)) {
        plan->slot = slot;
        plan->partition = partition;
        plan->key_offset = (uint32_t) (key.data - self->input.data);
        plan->key_size = (uint32_t) key.size;
    }
    if (plan->is_merged)
        return s_may_merge_key (self, command, key, partition);
    plan->spans = plan->spans || is_elsewhere;
    self->is_scattered = plan->flags & BATCH_ONE_SLOT ? slot != plan->slot : plan->spans && !self->may_span;
    return !self->is_scattered;
}

static bool
s_add_keys (s_scan_t *self, const command_t *command)
{
    const batch_plan_t *plan = &self->plan;
    command_keys_t keys;
    command_keys (command, self->parsed.args, self->parsed.count, &keys);
    self->keys = keys.count;
    bool takes_any_key = (plan->spans && !s_may_start_lower (self))
                         || (gateway_config (self->connection->gateway)->partitions == 1
                             && plan->slot != S_NO_SLOT && !(plan->flags & BATCH_ONE_SLOT));
    for (uint32_t at = 0; at < keys.count && !takes_any_key; at++)
        if (!s_add_key (self, command, self->parsed.args[command_key_at (&keys, at)]))
            return false;
    return keys.count > 0;
}

//  A script that the gateway does not know yet runs alone, which compiles and stores it.
static bool
s_add_script (s_scan_t *self)
{
    gateway_t *gateway = self->connection->gateway;
    batch_plan_t *plan = &self->plan;
    script_step_t step;
    if (!gateway_config (gateway)->interpreter || ++plan->scripts > BATCH_SCRIPTS_MAX
        || batch_find_script (&self->parsed, gateway_texts (gateway), &step) != ZGRID_OK
        || (plan->is_merged && !script_texts_is_confined (gateway_texts (gateway), step.id)))
        return false;
    plan->publishes = true;
    plan->writes = plan->writes || !(step.reads || script_seems_read_only (step.source));
    return !plan->writes || self->rights == RIGHT_BOTH;
}

static bool
s_add_plain (s_scan_t *self, const command_t *command)
{
    batch_plan_t *plan = &self->plan;
    bool writes = command->flags & COMMAND_WRITE;
    if (command->flags
            & (COMMAND_NOSCRIPT | COMMAND_BLOCKING | COMMAND_PUBSUB | COMMAND_ADMIN | COMMAND_NO_MULTI)
        || command->rights & ~self->rights || command->group == COMMAND_GROUP_OLRIC
        || command->id == COMMAND_ID_COPY)
        return false;
    self->direct += !writes && command->group == COMMAND_GROUP_STRING;
    plan->has_waits = plan->has_waits
                      || (writes && plan->reads && !gateway_is_standalone (self->connection->gateway));
    plan->reads = plan->reads || !writes;
    plan->writes = plan->writes || writes;
    return true;
}

static bool
s_add (s_scan_t *self, const command_t *command)
{
    batch_plan_t *plan = &self->plan;
    batch_kind_t kind = self->parsed.kind;
    plan->has_waits = plan->has_waits || command->flags & (COMMAND_ALONE | COMMAND_PUBSUB);
    if (kind == BATCH_MULTI || kind == BATCH_EXEC) {
        plan->transactions += kind == BATCH_EXEC;
        self->in_multi = !self->in_multi;
        return self->in_multi == (kind == BATCH_MULTI);
    }
    if (plan->is_merged && !s_may_merge_command (self, command))
        return false;
    if (command->rights == RIGHT_PUBLISH && !command->first) {
        plan->publishes = plan->writes = true; // The order of messages is recorded in the log
        return self->rights == RIGHT_BOTH
               && (!gateway_users (self->connection->gateway)
                   || users_may (self->connection->user, RIGHT_PUBLISH, self->parsed.args[1]));
    }
    return (kind == BATCH_SCRIPT ? s_add_script (self) : s_add_plain (self, command))
           && s_add_keys (self, command);
}

static bool
s_scan_command (s_scan_t *self)
{
    const batch_command_t *parsed = &self->parsed;
    if (self->plan.count == BATCH_COMMANDS_MAX || !batch_next_command (&self->rest, &self->parsed))
        return false;
    const command_t *command = command_find (parsed->args[0]);
    if (!command || !command_has_handler (command) || !command_has_arity (command, parsed->count)
        || !s_add (self, command) || (self->plan.is_merged && !self->in_multi && !s_end_unit (self)))
        return false;
    self->items[self->plan.count++] = (batch_item_t) { .command = command,
                                                       .end = (uint32_t) (self->input.size - self->rest.size),
                                                       .kind = (uint8_t) parsed->kind,
                                                       .is_queued = self->in_multi
                                                                    && parsed->kind != BATCH_MULTI };
    return true;
}

//  GET reads memory directly. Other plain commands hold the actors that other routers need. That is cheaper
//  than waves for writes (ADR 72), but would leave most cores of a larger machine idle.
static bool
s_is_better_alone (const s_scan_t *self)
{
    const batch_plan_t *plan = &self->plan;
    const gateway_config_t *config = gateway_config (self->connection->gateway);
    bool may_hold = config->routers < 2 || (plan->writes && config->actors <= IN_PLACE_FEW_ACTORS);
    return self->direct >= plan->count || (plan->spans && !plan->has_waits && !may_hold);
}

//  Takes as many whole commands and transactions as possible.
static void
s_scan (s_scan_t *self, uint32_t flags, bool is_merged)
{
    const redis_connection_t *connection = self->connection;
    uint32_t limit = connection->batching.commands_max;
    batch_plan_t complete = self->plan = (batch_plan_t) { .slot = S_NO_SLOT,
                                                          .flags = flags,
                                                          .is_merged = is_merged };
    self->input = batch_input (connection);
    self->input.size = sooner (
        sooner (self->input.size, is_merged ? S_MERGED_BYTES_MAX : S_BYTES_MAX),
        sooner (gateway_config (connection->gateway)->value_max / 2, connection->limits.request_max));
    self->rest = self->input;
    self->merge = (s_merge_t) { .previous = S_NO_PARTITION };
    self->in_multi = self->is_scattered = false;
    self->direct = 0;
    while (s_scan_command (self)) {
        if (self->in_multi)
            continue;
        complete = self->plan;
        if (!is_merged
            && ((limit && complete.count >= limit)
                || (complete.count >= S_PROBE && s_is_better_alone (self))))
            break;
    }
    self->plan = complete;
}

//  Nothing overlaps with a batch, so it must not replace commands that would overlap with many others.
static bool
s_is_worthwhile (const s_scan_t *self)
{
    const batch_plan_t *plan = &self->plan;
    if (plan->count < 2 || s_is_better_alone (self))
        return false;
    if (self->is_scattered)
        return plan->transactions || plan->scripts > 1 || plan->count >= S_WINDOW;
    return plan->has_waits || self->items[plan->count - 1].end / plan->count <= S_BYTES_MAX / S_WINDOW;
}

//  True if a scan without merging has stopped at a command that would have to wait for those before it, and
//  these are too few for a separate batch.
static bool
s_may_gain_by_merging (const s_scan_t *self)
{
    const batch_plan_t *plan = &self->plan;
    const redis_connection_t *connection = self->connection;
    if (!self->is_scattered || plan->transactions + plan->scripts >= S_SANDBOXED_MIN
        || plan->count >= S_WINDOW)
        return false;
    return self->in_multi
           || (order_is_atomic (connection)
               && (self->keys > 1 || !gateway_is_standalone (connection->gateway)));
}

//  Returns what a scan without merging has found.
static unsigned
s_pipeline_obstacles (const s_scan_t *self)
{
    const batch_plan_t *plan = &self->plan;
    const gateway_t *gateway = self->connection->gateway;
    node_id_t node = gateway_config (gateway)->node;
    unsigned obstacles = 0;
    if (!s_may_gain_by_merging (self))
        obstacles |= OBSTACLE_NOTHING_TO_MERGE;
    if (self->connection->tracker || self->connection->subscriber)
        obstacles |= OBSTACLE_GETS_PUSHES;
    if (plan->flags & BATCH_ONE_SLOT)
        obstacles |= OBSTACLE_CLUSTER_CLIENT;
    if (plan->slot == S_NO_SLOT)
        obstacles |= OBSTACLE_NO_KEYS;
    else if (!s_is_worthwhile (self))
        obstacles |= OBSTACLE_CHEAPER_ALONE;
    else if (plan->flags & BATCH_ONE_SLOT
             && slots_master (gateway_view (gateway), node, plan->partition) != node)
        obstacles |= OBSTACLE_REDIRECTED;
    return obstacles;
}

//  Leaves the commands that take the returned route in the plan.
static route_t
s_plan (s_scan_t *self, uint32_t flags)
{
    s_scan (self, flags, false);
    unsigned obstacles = s_pipeline_obstacles (self);
    route_t route = route_choose (ROUTE_MERGED, obstacles);
    if (route != ROUTE_MERGED)
        return route;
    s_scan (self, flags, true);
    if (self->plan.slot != S_NO_SLOT
        && self->plan.rounds >= (self->plan.needs_sandbox ? S_SANDBOXED_MIN : S_MERGED_MIN))
        return route;
    s_scan (self, flags, false);
    return route_after (route, obstacles);
}

redis_batch_t *
batch_plan (redis_connection_t *connection)
{
    const gateway_t *gateway = connection->gateway;
    if (batch_offset (connection) < connection->batching.resume_at) // These commands have their route
        return NULL;
    if (route_choose (ROUTE_MERGED, s_connection_obstacles (connection)) == ROUTE_QUEUE)
        return NULL;
    s_scan_t scan; // Too large to be zeroed for every pipeline
    bytes_t args[BATCH_ARGS_MAX];
    scan.parsed = (batch_command_t) { .capacity = BATCH_ARGS_MAX, .args = args };
    scan.connection = connection;
    scan.rights = batch_sender_rights (connection);
    if (route_choose (ROUTE_MERGED, scan.rights ? 0 : OBSTACLE_NO_RUN) == ROUTE_QUEUE)
        return NULL;
    scan.may_span = gateway_is_standalone (gateway) && gateway_may_span (gateway);
    scan.items[0].kind = BATCH_PLAIN;
    uint32_t flags = redis_connection_is_cluster_client (connection) ? BATCH_ONE_SLOT : 0U;
    route_t route = s_plan (&scan, flags);
    if (route != ROUTE_QUEUE && !order_may_start_batch (connection))
        route = route_choose (route, OBSTACLE_WOULD_OVERTAKE);
    size_t size = scan.plan.count * sizeof (batch_item_t);
    redis_batch_t *self = route != ROUTE_QUEUE ? mem_alloc (sizeof *self + size) : NULL;
    if (self) {
        *self = (redis_batch_t) { .plan = scan.plan };
        memcpy (self->items, scan.items, size);
    } else if (scan.plan.count)
        connection->batching.resume_at = batch_offset (connection) + scan.items[scan.plan.count - 1].end;
    return self;
}
