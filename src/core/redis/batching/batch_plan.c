//  batch_plan: looks ahead in a connection's input and chooses the commands of a batch. A command that the
//  gateway would refuse ends the batch, so that it gets its usual error.
//  SPDX-License-Identifier: MPL-2.0
#include "batch_impl.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "storage/operations/in_place.h"
#include "redis/connection/acl.h"
#include "redis/connection/route.h"
#include "redis/topology/cluster_redirect.h"
#include "redis/topology/slots.h"
#include "redis/protocol/confinement.h"
#include "redis/scripting/batch_sender.h"
#include "protocol/slot.h"

#define S_BYTES_MAX (256U << 10)
#define S_WINDOW (GATEWAY_OUTPUT_PAUSE / GATEWAY_REPLY_LEAST) // Single commands that can be in flight
#define S_PROBE 3      // This many commands show whether a pipeline is of a kind that gains nothing
#define S_MERGED_MIN 4 // Fewer transactions are faster one by one than in a commit across partitions
#define S_FILTER_BITS 4096
#define S_NO_SLOT UINT32_MAX

typedef struct {
    const redis_connection_t *connection;
    bytes_t input, rest;
    batch_plan_t plan;
    uint32_t rights; // Of the user, on the database
    bool may_span, in_multi;
    bool is_scattered; // It has stopped at a key of another partition
    uint32_t direct;   // Commands that are at least as cheap alone
    batch_command_t parsed;
    batch_item_t items[BATCH_COMMANDS_MAX];
    //  When merging: the slots to which earlier transactions, and all commands so far, may have pushed.
    uint8_t pushed_before[S_FILTER_BITS / 8], pushed[S_FILTER_BITS / 8];
} s_scan_t;

static unsigned
s_connection_obstacles (const redis_connection_t *connection)
{
    const gateway_t *gateway = connection->gateway;
    const multi_t *multi = &connection->multi;
    if (multi->open || multi->watched_count || multi->unguarded || !connection->authenticated
        || connection->is_sentinel || connection->tracker || connection->subscriber || connection->mute
        || connection->skip || connection->peeks)
        return OBSTACLE_CONNECTION_STATE;
    if (gateway_waiting (gateway) || gateway_is_isolated (gateway) || gateway_is_paused (gateway))
        return OBSTACLE_NOT_SERVING;
    return 0;
}

//  A blocked client must get a pushed element before a later transaction can remove it.
static bool
s_may_merge_key (s_scan_t *self, const command_t *command, uint32_t slot)
{
    uint32_t at = slot % S_FILTER_BITS / 8, bit = 1U << slot % 8;
    if (command->order == ORDER_SIGNAL || command->flags & COMMAND_ALONE)
        self->pushed[at] |= (uint8_t) bit;
    return command->order == ORDER_SIGNAL || !(command->flags & COMMAND_WRITE)
           || !(self->pushed_before[at] & bit);
}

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
        return s_may_merge_key (self, command, slot);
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
    if (plan->is_merged || !gateway_config (gateway)->interpreter || ++plan->scripts > BATCH_SCRIPTS_MAX
        || batch_find_script (&self->parsed, gateway_texts (gateway), &step) != ZGRID_OK)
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
        if (plan->is_merged)
            memcpy (self->pushed_before, self->pushed, sizeof self->pushed);
        plan->transactions += kind == BATCH_EXEC;
        self->in_multi = !self->in_multi;
        return self->in_multi == (kind == BATCH_MULTI);
    }
    if (plan->is_merged && !self->in_multi)
        return false;
    //  A default TTL applies when its transaction ends, and merged transactions end together.
    if (plan->is_merged && command_sees_ttl (command, self->parsed.count)
        && gateway_default_ttl (self->connection->gateway, self->connection->database))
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
        || !s_add (self, command))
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
    uint32_t limit = self->connection->batching.commands_max;
    batch_plan_t complete = self->plan = (batch_plan_t) { .slot = S_NO_SLOT,
                                                          .flags = flags,
                                                          .is_merged = is_merged };
    self->rest = self->input;
    self->in_multi = self->is_scattered = false;
    self->direct = 0;
    while (s_scan_command (self)) {
        if (self->in_multi)
            continue;
        complete = self->plan;
        if ((limit && complete.count >= limit) || (complete.count >= S_PROBE && s_is_better_alone (self)))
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

//  Returns what a scan without merging has found.
static unsigned
s_pipeline_obstacles (const s_scan_t *self)
{
    const batch_plan_t *plan = &self->plan;
    const gateway_t *gateway = self->connection->gateway;
    node_id_t node = gateway_config (gateway)->node;
    unsigned obstacles = 0;
    bool ends_in_transaction = self->is_scattered && self->in_multi;
    if (!ends_in_transaction || self->items[0].kind != BATCH_MULTI || plan->transactions >= S_MERGED_MIN)
        obstacles |= OBSTACLE_NOTHING_TO_MERGE;
    if (gateway_is_full (gateway))
        obstacles |= OBSTACLE_MEMORY_FULL;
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
    memset (self->pushed, 0, sizeof self->pushed);
    s_scan (self, flags, true);
    if (self->plan.transactions >= S_MERGED_MIN)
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
    scan.input = batch_input (connection);
    scan.input.size = sooner (
        sooner (scan.input.size, S_BYTES_MAX),
        sooner (gateway_config (gateway)->value_max / 2, connection->limits.request_max));
    scan.may_span = gateway_is_standalone (gateway) && gateway_may_span (gateway);
    scan.items[0].kind = BATCH_PLAIN;
    uint32_t flags = cluster_is_aware (connection) ? BATCH_ONE_SLOT : 0U;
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
