//  gateway_parts: where the modules of a gateway find their own state. Each pointer is opaque to all files
//  that do not include that module's header. Handlers call the modules, and may not include this.
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_PARTS_H_INCLUDED
#define GATEWAY_PARTS_H_INCLUDED

#include "redis/node/gateway_context.h"

//  Functions of scripts (evaluation.c) that the gateway calls.
typedef struct {
    bool (*is_idle) (const gateway_t *gateway);
    void (*end) (gateway_t *gateway); // All connections are gone, and no other thread runs scripts any more
} script_player_t;

typedef struct {
    struct upstream *upstream;
    struct commits *commits;
    struct blocking *blocking;
    struct deliveries *deliveries;
    struct celery_results *celery_results;
    struct sentinel_events *sentinel_events;
    struct tracking *tracking;     // NULL while no client uses it
    struct scripting *scripting;   // NULL until a script or sandbox needs it
    const script_player_t *player; // Set together with `scripting`
} gateway_parts_t;

//  The parts follow the context in the gateway, so that reaching one costs no more than reading a field.
static inline gateway_parts_t *
gateway_parts (const gateway_t *self)
{
    return (gateway_parts_t *) (uintptr_t) (gateway_context (self) + 1);
}

#endif
