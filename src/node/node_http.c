//  node_http: the HTTP endpoint of a node.
//  SPDX-License-Identifier: MPL-2.0
#include "node_impl.h"

bool
node_start_http (zgrid_node_t *self)
{
    const char *endpoint = node_text (self, SETTING_http_endpoint);
    if (!*endpoint)
        return true;
    if (!node_can_serve (self, SETTING_http_endpoint))
        return false;
    http_actor_args_t args = { .limits = &self->limits,
                               .endpoint = endpoint,
                               .listens = node_has_http_port (self),
                               .passed = node_shares_http (self) ? &self->http_clients : NULL,
                               .connections = self->connections,
                               .router_inproc = self->router_inproc,
                               .denials = node_denials (self),
                               .keyring = node_keyring (self),
                               .password_inproc = node_passwords (self),
                               .status = &self->http_status };
    self->http = node_start_actor (self, "http.endpoint", &http_actor_spec, &args);
    if (!self->http)
        return false;
    self->http_endpoint = args.listens ? actor_command (self->http, "ENDPOINT") : strdup (self->endpoint);
    return self->http_endpoint != NULL;
}

void
node_stop_http (zgrid_node_t *self, uint64_t drain)
{
    actor_destroy (&self->http, drain);
    free (self->http_endpoint);
    self->http_endpoint = NULL;
}

const char *
zgrid_node_http (const zgrid_node_t *self)
{
    return self->http_endpoint ? self->http_endpoint : "";
}
