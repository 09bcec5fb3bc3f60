//  gateway_context: the conditions under which a gateway's commands run, such as its settings, the time and
//  the view of the cluster. Any handler or module may read them through the functions below, but only the
//  gateway changes them. The functions are inline because every command uses them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_CONTEXT_H_INCLUDED
#define GATEWAY_CONTEXT_H_INCLUDED

#include "gateway_config.h"

//  CLIENT PAUSE delays the commands of all connections, or only those that write.
typedef struct {
    uint64_t until; // Milliseconds of timestamps_t.now; 0: no pause
    bool all;
} pause_t;

//  The first member of a gateway. The functions below explain the fields.
typedef struct {
    gateway_config_t config;
    gateway_port_t port;
    gateway_group_t *group;
    gateway_stats_t stats;
    timestamps_t moment;
    view_t *view;
    node_id_t sole_master;
    const users_t *users;
    uint64_t users_changes;
    hash_secret_t secret;
    const char *waiting;
    pause_t pause;
    uint64_t full_until, no_spanning_until;
    bool isolated, lacks_lease;
    view_format_t format; // It applies while there is no view, as in a sandbox
} gateway_context_t;

//  Only for the functions of this header and of gateway_parts.h.
static inline const gateway_context_t *
gateway_context (const gateway_t *self)
{
    return (const gateway_context_t *) self;
}

static inline const gateway_config_t *
gateway_config (const gateway_t *self)
{
    return &gateway_context (self)->config;
}

static inline const gateway_port_t *
gateway_port (const gateway_t *self)
{
    return &gateway_context (self)->port;
}

//  The state that all gateways of the node share.
static inline gateway_group_t *
gateway_group (const gateway_t *self)
{
    return gateway_context (self)->group;
}

//  The counters, which any module may increase. The gauges among them are current only after gateway_stats.
static inline gateway_stats_t *
gateway_counters (gateway_t *self)
{
    return &((gateway_context_t *) self)->stats;
}

//  The time of the current turn (gateway_clock).
static inline const timestamps_t *
gateway_moment (const gateway_t *self)
{
    return &gateway_context (self)->moment;
}

//  The same in milliseconds, for deadlines.
static inline uint64_t
gateway_now (const gateway_t *self)
{
    return gateway_context (self)->moment.now;
}

//  Returns NULL if this node is alone, and in a sandbox.
static inline const view_t *
gateway_view (const gateway_t *self)
{
    return gateway_context (self)->view;
}

//  The master of all slots according to cluster_choose_sole_master, or 0 if each primary is a master.
static inline node_id_t
gateway_sole_master (const gateway_t *self)
{
    return gateway_context (self)->sole_master;
}

//  Returns NULL if there are no users, in which case no client has to log in.
static inline const users_t *
gateway_users (const gateway_t *self)
{
    return gateway_context (self)->users;
}

//  A number that changes whenever the users are replaced.
static inline uint64_t
gateway_users_changes (const gateway_t *self)
{
    return gateway_context (self)->users_changes;
}

//  The seed for hash tables whose keys a client chooses.
static inline const hash_secret_t *
gateway_secret (const gateway_t *self)
{
    return &gateway_context (self)->secret;
}

//  Returns the reason why the node does not serve yet, or NULL if it serves.
static inline const char *
gateway_waiting (const gateway_t *self)
{
    return gateway_context (self)->waiting;
}

//  True while the member has no quorum.
static inline bool
gateway_is_isolated (const gateway_t *self)
{
    return gateway_context (self)->isolated;
}

//  True while the member has no lease, so that its view may be outdated.
static inline bool
gateway_lacks_lease (const gateway_t *self)
{
    return gateway_context (self)->lacks_lease;
}

//  True while CLIENT PAUSE is in effect.
static inline bool
gateway_is_paused (const gateway_t *self)
{
    return gateway_context (self)->pause.until != 0;
}

//  False for a while after a standalone node has declined a batch for several partitions.
static inline bool
gateway_may_span (const gateway_t *self)
{
    return gateway_now (self) >= gateway_context (self)->no_spanning_until;
}

//  See gateway_port_t.visit. While it runs, other gateways may visit this one.
static inline void
gateway_visit (gateway_t *self, gateway_visit_fn *fn, void *arg)
{
    const gateway_port_t *port = gateway_port (self);
    if (port->visit)
        port->visit (port->arg, fn, arg);
    else
        fn (arg, self);
}

static inline bool
gateway_is_standalone (const gateway_t *self)
{
    const view_t *view = gateway_view (self);
    return !view || view->members_count < 2;
}

//  True if it presents itself as a Redis server without cluster support.
static inline bool
gateway_hides_cluster (const gateway_t *self)
{
    const gateway_config_t *config = gateway_config (self);
    return config->sentinel_mode || config->single_mode;
}

static inline const char *
gateway_version (const gateway_t *self)
{
    const gateway_config_t *config = gateway_config (self);
    return config->version ? config->version : GATEWAY_VERSION;
}

//  True if a write was recently refused for lack of memory. Commands then share no commits, or producers
//  would use up the reserve of the workers whom they join (collection_takes_job).
static inline bool
gateway_is_full (const gateway_t *self)
{
    return gateway_now (self) < gateway_context (self)->full_until;
}

static inline view_format_t
gateway_format (const gateway_t *self)
{
    const view_t *view = gateway_view (self);
    return view ? view_format (view) : gateway_context (self)->format;
}

//  Writes the name of a database's map into `name`. False: out of memory.
bool
gateway_map (const gateway_t *self, uint32_t database, buf_t *name);
//  Returns the settings of a database's map, or NULL if no map has any.
const map_settings_t *
gateway_map_settings (const gateway_t *self, uint32_t database);

//  Returns the default TTL of a database's map, or 0 if it has none.
static inline uint64_t
gateway_default_ttl (const gateway_t *self, uint32_t database)
{
    const map_settings_t *settings = gateway_map_settings (self, database);
    return settings ? settings->ttl : 0;
}

#endif
