//  router_slow: logs the slow requests that the router forwards for native clients. The storage actor that
//  executes such a request does not know who has sent it.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#define S_QUIET_MS 100 // One stall delays many requests, which must not push its cause out of the log

void
router_log_slow (void *arg, unsigned op, slow_log_record_t *record)
{
    router_t *self = arg;
    const client_stat_t *sender = client_socket_find (self->clients, record->client);
    if ((sender && sender->is_member) || self->now < self->slow_quiet_until[op]
        || (!self->slow && !(self->slow = slow_log_new ())))
        return;
    self->slow_quiet_until[op] = self->now + S_QUIET_MS;
    record->at = self->wall;
    record->address = bytes_str (sender ? sender->address : "");
    record->user = bytes_str (sender ? sender->user : "");
    slow_log_add (self->slow, record);
}
