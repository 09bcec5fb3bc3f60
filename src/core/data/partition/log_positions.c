//  log_positions: see log_positions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "log_positions.h"

#include <stdatomic.h>

#include "base/mem.h"

//  The table is an array of these seqlocks. `updates` is odd while one is being written.
struct log_positions {
    _Atomic uint64_t updates, epoch, sequence;
};

log_positions_t *
log_positions_new (uint32_t partitions)
{
    return mem_alloc_zero (partitions, sizeof (log_positions_t));
}

void
log_positions_destroy (log_positions_t **self_p)
{
    mem_free (*self_p);
    *self_p = nullptr;
}

//  Returns false if the position may be torn.
static bool
s_read (const log_positions_t *slot, uint64_t *updates, log_position_t *position)
{
    *updates = atomic_load_explicit (&slot->updates, memory_order_acquire);
    position->epoch = atomic_load_explicit (&slot->epoch, memory_order_acquire);
    position->sequence = atomic_load_explicit (&slot->sequence, memory_order_acquire);
    return *updates % 2 == 0 && atomic_load_explicit (&slot->updates, memory_order_relaxed) == *updates;
}

static bool
s_is_later (log_position_t one, log_position_t other)
{
    return one.epoch != other.epoch ? one.epoch > other.epoch : one.sequence > other.sequence;
}

void
log_positions_note (log_positions_t *self, uint32_t partition, log_position_t position)
{
    log_positions_t *slot = &self[partition];
    uint64_t updates;
    log_position_t known;
    if (!s_read (slot, &updates, &known) || !s_is_later (position, known)
        || !atomic_compare_exchange_strong (&slot->updates, &updates, updates + 1))
        return;
    atomic_store_explicit (&slot->epoch, position.epoch, memory_order_release);
    atomic_store_explicit (&slot->sequence, position.sequence, memory_order_release);
    atomic_store_explicit (&slot->updates, updates + 2, memory_order_release);
}

log_position_t
log_positions_get (const log_positions_t *self, uint32_t partition)
{
    uint64_t updates;
    log_position_t known;
    return s_read (&self[partition], &updates, &known) ? known : (log_position_t) { 0 };
}
