//  pressure: enforces memory.process: measures the process's memory, and adjusts the node's budgets and the
//  client sockets' limits. One actor of each node does it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PRESSURE_H_INCLUDED
#define PRESSURE_H_INCLUDED

#include "storage/budgets/budgets.h"
#include "actors/base/log_fn.h"

typedef struct {
    budgets_t *budgets; // NULL: not this actor
    uint64_t waiting;   // limits.waiting_bytes
    log_fn_t logger;
    uint64_t *full; // Counter: how often the limit was reached
    pressure_t state;
    uint64_t next_at;
} pressure_watch_t;

//  Returns the milliseconds until the next call; UINT64_MAX: none.
uint64_t
    pressure_turn (pressure_watch_t *self, uint64_t now);

#endif
