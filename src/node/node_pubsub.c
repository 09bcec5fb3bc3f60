//  node_pubsub: publish/subscribe in a node.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/random.h>

#include "node_impl.h"
#include "router/pubsub/pubsub.h"

void
node_name_pubsub (zgrid_node_t *self)
{
    self->pubsub_inproc = zsys_sprintf ("inproc://zgrid-%p-pubsub", (void *) self);
    self->publish_inproc = zsys_sprintf ("inproc://zgrid-%p-publish", (void *) self);
    self->subscribe_inproc = zsys_sprintf ("inproc://zgrid-%p-subscribe", (void *) self);
    self->gateway_inproc = zsys_sprintf ("inproc://zgrid-%p-gateway", (void *) self);
}

static bool
s_start (zgrid_node_t *self, const char *endpoint, const char *mesh_endpoint)
{
    const settings_t *settings = self->settings;
    pubsub_actor_args_t args = {
        .node = self->id,
        .endpoint = endpoint,
        .clients = &self->subs,
        .connections = self->connections,
        .mesh_endpoint = mesh_endpoint,
        .local_inproc = self->subscribe_inproc,
        .gateway_inproc = self->gateway_inproc,
        .inproc = self->pubsub_inproc,
        .feed_inproc = self->publish_inproc,
        .beacon_inproc = self->beacon_inproc,
        .mesh_affinity = node_peer_affinity (self),
        .keyring = node_keyring (self),
        .message_max = settings_uint (settings, SETTING_pubsub_message_max),
        .curve = node_listens_with (self),
        .queue_max = settings_uint (settings, SETTING_pubsub_queue_bytes),
        .subscriptions_max = settings_uint (settings, SETTING_pubsub_subscriptions),
        .names_max = settings_uint (settings, SETTING_pubsub_names_bytes),
        .lease = &self->lease,
        .audience = self->audience,
        .sentinel_mode = settings_are_for_sentinel (settings),
        .status = &self->pubsub_status,
        .logger = node_log_fn (self),
    };
    if (getrandom (args.seed, sizeof args.seed, 0) != (ssize_t) sizeof args.seed)
        return node_fail (self, "cannot get random bytes from the operating system");
    self->pubsub = node_start_actor (self, "pubsub", &pubsub_actor_spec, &args);
    return self->pubsub != NULL;
}

bool
node_start_pubsub (zgrid_node_t *self)
{
    char *endpoint = node_subscribe_endpoint (self), *mesh_endpoint = node_mesh_endpoint (self);
    bool started = s_start (self, endpoint, mesh_endpoint);
    free (endpoint);
    free (mesh_endpoint);
    if (!started)
        return false;
    self->subscribe_endpoint = node_bound (self, self->pubsub, "ENDPOINT");
    self->mesh_endpoint = node_bound (self, self->pubsub, "MESH");
    return self->subscribe_endpoint && self->mesh_endpoint;
}
