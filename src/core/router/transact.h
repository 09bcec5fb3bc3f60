//  transact: serves TRANSACT at a router. It validates the request and hands it to a committer
//  (router/transactions/committer.h), whose steps travel through the router's forward_t.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRANSACT_H_INCLUDED
#define TRANSACT_H_INCLUDED

#include "router/transactions/committer.h"
#include "forward.h"
#include "handoff.h"


typedef struct transact transact_t;

typedef struct {
    committer_config_t committer;
    uint64_t value_max; // limits.value_max
    handoff_port_t routers; // Its functions are NULL if there are no other routers
} transact_config_t;

//  `forward` must outlive it. Returns NULL if out of memory.
transact_t *
transact_new (const transact_config_t *config, forward_t *forward);

//  Accepts NULL.
void
transact_destroy (transact_t **self_p);

//  Must be called after each forward_set_view.
void
transact_follow_view (transact_t *self);

//  Resolves the intents in a report of intent_monitor_turn.
void
transact_resolve (transact_t *self, bytes_t report);

//  Adds a TRANSACT to a group, like forward_record. There must be a view. `wall` is the Unix time in
//  milliseconds.
void
transact_record (transact_t *self, group_t *group, const request_t *request, const options_t *options,
                 uint64_t now, uint64_t wall);

//  Handles the reply to a transaction that was sent through `routers`.
void
transact_receive (transact_t *self, uint64_t mark, bytes_t body, uint64_t now);

//  See handoff_note_reconnect.
void
transact_note_reconnect (transact_t *self, node_id_t node);

//  Advances the transactions and then calls forward_turn. Returns the milliseconds until the next call;
//  UINT64_MAX: after the next event.
uint64_t
transact_turn (transact_t *self, uint64_t now);

//  True if the forward_t has no records left, except for the resolver's, which a stopping node need not wait
//  for.
bool
transact_is_drained (const transact_t *self);

#endif
