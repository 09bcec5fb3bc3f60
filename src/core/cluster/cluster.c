//  cluster: creates and destroys the cluster state of a member, and answers queries; see cluster.h.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "cluster/membership/admission.h"
#include "cluster/membership/agreed_settings.h"
#include "cluster_impl.h"
#include "cluster/membership/recovery.h"

static void
s_swim_send (void *arg, node_id_t to, const peer_message_t *message)
{
    cluster_send (arg, to, message);
}

static void
s_swim_changed (void *arg, node_id_t node, swim_status_t status)
{
    cluster_t *self = arg;
    peer_t *peer = peer_find (self, node);
    if (status == SWIM_DEAD)
        cluster_gone (self, node);
    else if (peer && status == SWIM_ALIVE)
        peer->liveness.gone_at = 0;
}

static bool
s_new_swim (cluster_t *self)
{
    //  A period equals the lease, except in fast profiles: 200 ms
    uint64_t period = self->config.timing.lease < 1000 ? self->config.timing.lease * 2 / 5 : 1000;
    swim_config_t config = { .self = self->id,
                             .period = period ? period : 1,
                             .timeout = period / 3 ? period / 3 : 1,
                             .indirect = 3,
                             .random = cluster_random (self) };
    swim_port_t port = { self, s_swim_send, s_swim_changed };
    self->swim = swim_new (&config, &port, self->now);
    return self->swim != NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Construction

static bool
s_resume (cluster_t *self, const cluster_vote_t *vote)
{
    edition_t *committed = NULL;
    bool resumed = recovery_load_vote (self, vote, &committed)
                   && (!committed || heartbeat_learn (self, committed));
    edition_drop (&committed);
    admission_distrust_peers (self);
    return resumed;
}

cluster_t *
cluster_new (const cluster_config_t *config, const cluster_port_t *port, lease_t *lease, uint64_t now)
{
    if (config->self.id == 0 || config->partitions == 0 || config->partitions > VIEW_PARTITIONS_MAX)
        return NULL;
    cluster_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->config = *config;
    self->config.seeds = NULL; // Copied to contacts above
    self->config.level = config->level ? config->level : VIEW_LEVEL;
    self->config.copies = config->copies ? config->copies : 1;
    self->config.voters_max = config->voters_max >= 5 ? 5 : config->voters_max >= 3 ? 3 : 1;
    agreed_settings_init (self);
    self->port = *port;
    self->lease = lease;
    self->id = config->self.id;
    self->now = self->began_at = now;
    self->met_at = self->majority_at = CLUSTER_NEVER;
    self->heartbeat_at = self->swim_at = now;
    memcpy (&self->random, config->random + 24, sizeof self->random);
    self->heartbeat_tag = (hash_mix (~self->random) >> 1) & ~HEARTBEAT_TIME_MASK;
    lease_init (lease);
    self->listed = !port->keep;
    if (!LEFT_OUT (read_lease))
        lease_enable_read_lease (lease, config->timing.lease);
    self->cluster = config->before ? config->before->cluster : 0; // It joins no other one
    self->admin_number = config->self.generation;                 // Other numbers than before
    if (!coordinator_new (self) || !s_new_swim (self) || (config->vote && !s_resume (self, config->vote))) {
        cluster_destroy (&self);
        return NULL;
    }
    self->config.vote = NULL;
    for (uint32_t index = 0; index < config->seeds_count; index++)
        cluster_add_seed (self, config->seeds[index]);
    return self;
}

void
cluster_destroy (cluster_t **self_p)
{
    cluster_t *self = *self_p;
    if (!self)
        return;
    swim_destroy (&self->swim);
    coordinator_free (self);
    admin_free (self);
    survey_free (self);
    cluster_sizes_free (self);
    deltas_forget (self);
    edition_drop (&self->known);
    edition_drop (&self->before_upgrade);
    edition_drop (&self->reg.accepted);
    peers_free (self);
    mem_free (self->gone);
    mem_free (self->contacts);
    buf_clear (&self->settings.report);
    buf_clear (&self->list);
    buf_clear (&self->body);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Queries

const view_t *
cluster_view (const cluster_t *self)
{
    return self->known && self->listed ? self->known->view : NULL;
}

cluster_timing_t
cluster_timing (const cluster_t *self)
{
    return self->config.timing;
}

cluster_state_t
cluster_state (const cluster_t *self)
{
    return self->state;
}

uint32_t
cluster_refused_partitions (const cluster_t *self)
{
    return self->refused_partitions;
}

const char *
cluster_why (const cluster_t *self)
{
    return self->why;
}

bool
cluster_is_outdated (const cluster_t *self)
{
    return self->is_outdated;
}

node_id_t
cluster_coordinator (const cluster_t *self)
{
    return consensus_coordinates (self) ? self->id : self->coordinator;
}

bool
cluster_is_coordinator (const cluster_t *self)
{
    return consensus_coordinates (self);
}

bool
cluster_is_solitary (const cluster_t *self)
{
    const cluster_config_t *config = &self->config;
    return self->known && self->known->view->members_count == 1 && self->gone_count == 0
           && (config->seeds_count == 0 || config->bootstrap || config->expect == 1);
}

const view_t *
cluster_accepted (const cluster_t *self)
{
    return self->reg.accepted ? self->reg.accepted->view : NULL;
}

const cluster_stats_t *
cluster_stats (const cluster_t *self)
{
    return &self->stats;
}
