//  node_files: file descriptors and threads: checks before the start that the settings can be met, and
//  reserves some descriptors that clients cannot use.
//  SPDX-License-Identifier: MPL-2.0
#include "actors/runtime/limiter.h"
#include "base/sizing.h"
#include "host/files.h"
#include "host/threads.h"
#include "cores.h"
#include "node_impl.h"

#define S_THREADS 9 // Without routers and storage actors: three of ZeroMQ, two of CZMQ, and the other actors
#define S_THREADS_DISK 3 // The journal, and its threads for files and for votes

//  A cluster may grow later, so even a founder leaves room for two peers.
static uint32_t
s_expected_peers (const zgrid_node_t *self)
{
    uint32_t expect = (uint32_t) settings_uint (self->settings, SETTING_cluster_expect);
    return !node_has_peers (self) ? 0 : expect > 3 ? expect - 1 : 2;
}

void
node_count_actors (zgrid_node_t *self)
{
    self->partitions = (uint32_t) settings_uint (self->settings, SETTING_cluster_partitions);
    sizing_t sizing = { .configured = { (uint32_t) settings_uint (self->settings, SETTING_storage_actors),
                                        (uint32_t) settings_uint (self->settings, SETTING_node_routers) },
                        .cores = cores_allowed (),
                        .partitions = self->partitions,
                        .files = (uint32_t) files_limit (),
                        .peers = s_expected_peers (self) };
    if (settings_bool (self->settings, SETTING_node_witness))
        sizing.configured.actors = 1; // It holds no data, but answers requests
    if (!node_listens (self) && !node_has_gateway (self))
        sizing.configured.routers = 1; // There are no connections to deal out
    thread_counts_t counts = sizing_choose (&sizing);
    self->actors = counts.actors;
    self->router_count = counts.routers;
}

bool
node_has_means (zgrid_node_t *self)
{
    size_t needed = sizing_files ((thread_counts_t) { self->actors, self->router_count }, 0);
    uint32_t threads = S_THREADS + self->actors + self->router_count
                       + (node_has_disk (self) ? S_THREADS_DISK : 0);
    bool files = files_allow (needed);
    if (files && threads_allow (threads))
        return true;
    if (files)
        return node_fail (self, "cannot start %u threads for %u storage actors: %s", threads, self->actors,
                          strerror (errno));
    return node_fail (
        self,
        "%u storage actors need about %zu file descriptors, but the process limit is %d and some are in "
        "use; raise ulimit -n or lower storage.actors",
        self->actors, needed, files_limit ());
}

bool
node_start_limiter (zgrid_node_t *self)
{
    log_fn_t logger = node_log_fn (self);
    if (!node_listens (self))
        return true;
    self->limiter = node_start_actor (self, "limiter", &limiter_spec, &logger);
    return self->limiter != NULL;
}
