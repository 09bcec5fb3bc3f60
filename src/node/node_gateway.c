//  node_gateway: the endpoint for Redis clients in a node.
//  SPDX-License-Identifier: MPL-2.0
#include <sodium.h>
#include <sys/random.h>

#include "actors/redis/lua_machine.h"
#include "actors/redis/script_actor.h"
#include "client/transport/local.h"
#include "base/text/endpoint.h"
#include "base/mem.h"
#include "node_impl.h"
#include "redis/batching/redis_batch.h"
#include "redis/commands/commands.h"

_Static_assert(GATEWAY_READS_MAX <= LOCAL_BATCH_MAX, "one read takes as many");

_Static_assert(NODE_ROUTERS_MAX <= GATEWAY_GROUP_MAX, "each router has a gateway");

//  The argument of one gateway's callbacks.
typedef struct {
    const zgrid_node_t *node;
    settings_t *settings; // A copy, because settings_value writes into it
    local_t *reader;
} s_port_t;

struct node_gateway {
    s_port_t ports[NODE_ROUTERS_MAX];
    gateway_group_t group;
    _Atomic uint32_t clients;
    char run_id[41];
    actor_t *scripts[SCRIPT_ACTORS];
    char scripts_inprocs[SCRIPT_ACTORS][64];
};

bool
node_shares_redis (const zgrid_node_t *self)
{
    return settings_bool (self->settings, SETTING_gateway_shared) && node_listens (self)
           && strncmp (node_text (self, SETTING_node_client), "inproc:", 7) != 0;
}

bool
node_has_gateway (const zgrid_node_t *self)
{
    return *node_text (self, SETTING_gateway_endpoint) || node_shares_redis (self);
}

//  Only their port tells cluster clients from others (ADR 42). With gateway.endpoint they are sent there,
//  because a firewall may let nothing else through.
bool
node_sends_redis_to_storage (const zgrid_node_t *self)
{
    char *forward = node_forward_endpoint (self, 0);
    bool in_view = !forward; // slots_plain_port recognizes the port by that
    free (forward);
    return in_view && node_shares_redis (self) && node_has_peers (self)
           && !*node_text (self, SETTING_gateway_endpoint)
           && strcmp (node_text (self, SETTING_gateway_redirect), "auto") == 0;
}

//  0: cluster clients have no port of their own there.
static uint16_t
s_storage_port (const zgrid_node_t *self, const char *host)
{
    return node_sends_redis_to_storage (self) && node_port (self->endpoint, host)
               ? node_port (self->endpoints[0], host)
               : 0;
}

uint16_t
node_gateway_port (const zgrid_node_t *self, const char *host)
{
    uint16_t port = s_storage_port (self, host);
    return port ? port : node_port (self->gateway_endpoint, host);
}

static void
s_read (void *arg, bytes_t map, const bytes_t *keys, size_t count, size_t size_max, buf_t *copy,
        gateway_found_t *found)
{
    const s_port_t *self = arg;
    local_entry_t entries[GATEWAY_READS_MAX];
    local_limit_reads (self->reader, size_max);
    local_read (self->reader, map, keys, count, copy, entries);
    for (size_t at = 0; at < count; at++)
        found[at] = (gateway_found_t) { .status = entries[at].status,
                                        .offset = entries[at].offset,
                                        .size = entries[at].size,
                                        .version = entries[at].version | entries[at].last_removal,
                                        .ttl = entries[at].ttl_ms,
                                        .deadline = entries[at].deadline };
    found[0].is_snapshot = entries[0].is_snapshot;
}

static bool
s_exec (void *arg, bytes_t value, buf_t *reply)
{
    const s_port_t *self = arg;
    return local_exec (self->reader, value, reply);
}

static const char *
s_setting (void *arg, const char *name)
{
    const s_port_t *self = arg;
    int id = settings_find (name);
    if (id < 0)
        return "";
    node_refresh_settings (self->node, self->settings);
    return settings_value (self->settings, (setting_t) id);
}

static gateway_redirect_t
s_redirect (const char *word)
{
    return strcmp (word, "never") == 0      ? REDIRECT_NEVER
           : strcmp (word, "always") == 0   ? REDIRECT_ALWAYS
           : strcmp (word, "endpoint") == 0 ? REDIRECT_ENDPOINT
                                            : REDIRECT_AUTO;
}

static uint64_t
s_number (const zgrid_node_t *self, setting_t id)
{
    return settings_uint (self->settings, id);
}

//  All of a window may travel in one body.
static uint32_t
s_window (const zgrid_node_t *self)
{
    uint64_t window = s_number (self, SETTING_limits_window_records);
    uint64_t body = s_number (self, SETTING_limits_batch_records);
    return (uint32_t) (window < body ? window : body);
}

//  A small process should refuse a huge command, and not be killed for it.
static uint64_t
s_transaction_bytes (const zgrid_node_t *self)
{
    const uint64_t least = UINT64_C (64) << 20, half = node_memory_ceiling (self) / 2;
    uint64_t bytes = s_number (self, SETTING_gateway_transaction_bytes);
    if (!half || !settings_is_default (self->settings, SETTING_gateway_transaction_bytes))
        return bytes;
    return sooner (bytes, half > least ? half : least);
}

gateway_config_t
node_gateway_config (zgrid_node_t *self)
{
    bool sentinel_mode = settings_are_for_sentinel (self->settings);
    bool single_mode = settings_are_for_single (self->settings);
    return (gateway_config_t) {
        .limits = { .bulk_max = s_number (self, SETTING_gateway_request_bytes),
                    .request_max = s_number (self, SETTING_gateway_request_bytes),
                    .args_max = RESP_ARGS_MAX },
        .value_max = s_number (self, SETTING_limits_value_max),
        .map = node_text (self, SETTING_gateway_map),
        .partitions = self->partitions,
        .routers = self->router_count,
        .actors = self->actors,
        .databases = (uint32_t) s_number (self, SETTING_gateway_databases),
        .redirect = sentinel_mode || single_mode ? REDIRECT_NEVER
                                                 : s_redirect (node_text (self, SETTING_gateway_redirect)),
        .accepts_plaintext = settings_bool (self->settings, SETTING_gateway_plaintext),
        .requests_max = (uint32_t) s_number (self, SETTING_gateway_pipeline),
        .input_max = s_number (self, SETTING_gateway_input_bytes),
        .output_hard = s_number (self, SETTING_gateway_output_hard),
        .output_soft = s_number (self, SETTING_gateway_output_soft),
        .output_soft_ms = s_number (self, SETTING_gateway_output_soft_time),
        .pubsub_hard = s_number (self, SETTING_gateway_pubsub_hard),
        .pubsub_soft = s_number (self, SETTING_gateway_pubsub_soft),
        .pubsub_soft_ms = s_number (self, SETTING_gateway_pubsub_soft_time),
        .memory_max = s_number (self, SETTING_gateway_memory),
        .window_records = s_window (self),
        .window_bytes = s_number (self, SETTING_limits_window_bytes),
        .orders_per_key = strcmp (node_text (self, SETTING_gateway_order), "per-key") == 0,
        .deadline = s_number (self, SETTING_gateway_deadline),
        .pop_lease = s_number (self, SETTING_gateway_pop_lease),
        .version = node_text (self, SETTING_gateway_version),
        .sentinel_mode = sentinel_mode,
        .single_mode = single_mode,
        .sentinel_name = node_text (self, SETTING_gateway_sentinel_names),
        .sentinel_anonymous = settings_bool (self->settings, SETTING_gateway_sentinel_anonymous),
        .clock = actor_nanoseconds,
        .script_clock = &self->script_clock,
        .slow = s_number (self, SETTING_stats_slow) * 1000,
        .execute = commands_execute,
        .start_batch = redis_batch_start,
        .interpreter = lua_interpreter (),
        .script_steps = s_number (self, SETTING_gateway_script_steps),
        .script_bytes = s_number (self, SETTING_gateway_script_bytes),
        .script_steps_grow = settings_is_default (self->settings, SETTING_gateway_script_steps),
        .script_bytes_grow = settings_is_default (self->settings, SETTING_gateway_script_bytes),
        .script_time = s_number (self, SETTING_gateway_script_time),
        .transaction_bytes = s_transaction_bytes (self),
        .audience = self->audience,
        .subscriptions_max = s_number (self, SETTING_pubsub_subscriptions),
        .names_max = s_number (self, SETTING_pubsub_names_bytes),
        .node = self->id,
        .run_id = self->gateway_own ? self->gateway_own->run_id : "",
        .endpoint_host = "", // Until node_attach_gateway
        .started = actor_moment ().wall,
        .started_boot = actor_boot ()
    };
}

//  Prepares what the gateways share. False: node_fail was called.
static bool
s_make_own (zgrid_node_t *self)
{
    uint8_t random[20];
    node_gateway_t *own = self->gateway_own = mem_alloc_zero (1, sizeof (node_gateway_t));
    bool good = own != NULL;
    for (uint32_t index = 0; good && index < self->router_count; index++) {
        own->ports[index] = (s_port_t) { self, settings_clone (self->settings), local_new (self) };
        good = own->ports[index].settings && own->ports[index].reader;
    }
    if (!good)
        return node_fail (self, "out of memory");
    if (getrandom (random, sizeof random, 0) != (ssize_t) sizeof random)
        return node_fail (self, "cannot get random bytes from the operating system");
    own->group.working_memory.budgets = self->budgets;
    //  A sandbox holds up to four copies of what it has claimed.
    own->group.working_memory.pool_max = node_memory_ceiling (self) / 16;
    sodium_bin2hex (own->run_id, sizeof own->run_id, random, sizeof random);
    own->group.queued_ms = &self->queued_ms;
    own->group.positions = self->positions;
    return true;
}

static bool
s_start_scripts (zgrid_node_t *self, gateway_host_args_t *host, buf_t *why)
{
    node_gateway_t *own = self->gateway_own;
    for (int at = 0; at < SCRIPT_ACTORS; at++) {
        script_actor_args_t args = { own->scripts_inprocs[at], host->config };
        host->script_inprocs[at] = args.endpoint;
        if (own->scripts[at])
            continue;
        snprintf (own->scripts_inprocs[at], sizeof own->scripts_inprocs[at], "inproc://zgrid-%p-scripts-%d",
                  (void *) self, at);
        if (!(own->scripts[at] = actor_new (&script_actor_spec, &args, why)))
            return false;
    }
    return true;
}

bool
node_prepare_gateway (zgrid_node_t *self, uint32_t index, gateway_host_args_t *args)
{
    if (index == 0 && !(node_can_serve (self, SETTING_gateway_endpoint) && s_make_own (self)))
        return false;
    node_gateway_t *own = self->gateway_own;
    const char *endpoint = node_text (self, SETTING_gateway_endpoint);
    *args = (gateway_host_args_t) {
        .config = node_gateway_config (self),
        .server = { .endpoint = *endpoint && index == 0 ? endpoint : NULL,
                    .backlog = (int) s_number (self, SETTING_gateway_backlog),
                    .passed = &self->redis_clients,
                    .lane = index,
                    .shared = self->router_count > 1 ? &self->redis_clients : NULL,
                    .clients = &own->clients,
                    .clients_max = (uint32_t) s_number (self, SETTING_gateway_clients),
                    .table = self->connections,
                    .denials = node_denials (self) },
        .port = { .arg = &own->ports[index],
                  .group = &own->group,
                  .index = index,
                  .read = s_read,
                  .exec = s_exec,
                  .setting = s_setting },
        .logger = node_log_fn (self),
        .xpub_inproc = self->gateway_inproc,
        .pubsub = &self->pubsub_status,
        .audit = self->audit,
        .ring = node_keyring (self),
        .denials = node_denials (self),
        .password_inproc = node_passwords (self),
        .status = &self->gateway_status[index],
        .waiting = &self->waiting,
        .lease = &self->lease
    };
    if (*endpoint && index > 0) {
        char *bound = actor_command (self->routers[0], GATEWAY_ENDPOINT);
        args->config.port = endpoint_port (self->gateway_endpoint);
        args->config.server_port = bound ? endpoint_port (bound) : 0;
        free (bound);
        if (!args->config.server_port)
            return node_fail (self, "out of memory");
    }
    buf_t why = BUF_INIT;
    bool started = s_start_scripts (self, args, &why);
    if (!started)
        node_fail (self, "gateway.endpoint: %.*s", (int) why.size, (const char *) why.data);
    buf_clear (&why);
    return started;
}

bool
node_attach_gateway (zgrid_node_t *self)
{
    char host[VIEW_HOST_MAX + 1], command[sizeof host + 32];
    if (!self->gateway_own)
        return true;
    node_gateway_host (self, host, sizeof host);
    uint16_t port = *node_text (self, SETTING_gateway_endpoint) ? endpoint_port (self->gateway_endpoint)
                                                                : node_port (self->endpoint, host);
    snprintf (command, sizeof command, GATEWAY_ADDRESS "%u %u %s", s_storage_port (self, host), port, host);
    node_expect_readers (self);
    for (uint32_t index = 0; index < self->router_count; index++) {
        free (actor_command (self->routers[index], command));
        if (!local_attach (self->gateway_own->ports[index].reader))
            return false;
    }
    return true;
}

void
node_list_script_threads (const zgrid_node_t *self, watchdog_t *watchdog)
{
    watched_thread_t thread = { .name = "scripts", .has_long_steps = true };
    for (int at = 0; self->gateway_own && at < SCRIPT_ACTORS; at++) {
        thread.actor = self->gateway_own->scripts[at];
        watchdog_add (watchdog, &thread);
    }
}

void
node_stop_scripts (zgrid_node_t *self)
{
    if (!self->gateway_own)
        return;
    //  The threads use memory of the gateways, so they have to stop first.
    self->gateway_own->group.is_stopping = true;
    for (int at = 0; at < SCRIPT_ACTORS; at++)
        actor_destroy (&self->gateway_own->scripts[at], 0);
}

void
node_close_gateway (zgrid_node_t *self)
{
    node_gateway_t *own = self->gateway_own;
    for (uint32_t index = 0; own && index < self->router_count; index++) {
        local_close (&own->ports[index].reader);
        settings_destroy (&own->ports[index].settings);
    }
    if (own)
        gateway_group_clear (&own->group);
    mem_free (own);
    self->gateway_own = NULL;
    free (self->gateway_endpoint);
    self->gateway_endpoint = NULL;
}

const char *
zgrid_node_redis (const zgrid_node_t *self)
{
    return self->gateway_endpoint ? self->gateway_endpoint : "";
}
