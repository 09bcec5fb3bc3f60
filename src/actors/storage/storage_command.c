//  storage_command: the commands that the node sends to a storage actor (actor_command).
//  SPDX-License-Identifier: MPL-2.0
#include "storage_actor_impl.h"

static void
s_apply_limits (storage_actor_t *self)
{
    if (self->pressure.budgets)
        budgets_set_limits (self->pressure.budgets, self->limits);
    storage_set_limits (self->storage, self->limits);
    self->applied_limits = *self->limits;
    self->pressure.next_at = 0;
    self->tick_at = 0; // A lower limit may call for evictions
}

const char *
storage_actor_command (void *arg, const char *name)
{
    storage_actor_t *self = arg;
    if (strcmp (name, "ENDPOINT") == 0)
        return client_socket_endpoint (self->clients, 0);
    if (strcmp (name, "FORWARD") == 0)
        return client_socket_endpoint (self->clients, 2);
    if (strcmp (name, "DATA") == 0)
        return cluster_link_endpoint (self->cluster_link);
    if (strcmp (name, "READERS") == 0) // Local readers are expected
        storage_set_readers (self->storage, true);
    if (strcmp (name, "LIMITS") == 0)
        s_apply_limits (self);
    return NULL;
}
