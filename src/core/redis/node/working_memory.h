//  working_memory: bounds what the scripts and commands in a node's sandboxes read and build. They share a
//  pool. One at a time may outgrow it, so that any command within gateway.transaction_bytes can finish.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WORKING_MEMORY_H_INCLUDED
#define WORKING_MEMORY_H_INCLUDED

#include "storage/budgets/budgets.h"

#define WORKING_MEMORY_SMALL (32U << 10) // Commands that need no more never wait

//  Shared by the node's gateways. Initialize with zeros.
typedef struct {
    _Atomic uint64_t pooled_bytes;
    _Atomic bool has_oversized;
    _Atomic uint64_t oldest_wait; // When the longest known wait began; 0: none
    uint64_t pool_max;            // Limits the pool of a small process; 0: no limit
    budgets_t *budgets; // May be NULL
} working_memory_t;

//  What one command holds. Initialize with zeros.
typedef struct {
    uint64_t bytes;
    uint64_t since; // When the command first asked for memory; the caller sets it
    bool is_oversized;
} working_share_t;

//  Sets the size of a share. Returns false after releasing it if the command has to wait. It must then ask
//  again every few milliseconds, or call working_memory_release.
bool
working_memory_resize (working_memory_t *self, working_share_t *share, uint64_t bytes, uint64_t pool_bytes);

void
working_memory_release (working_memory_t *self, working_share_t *share);

#endif
