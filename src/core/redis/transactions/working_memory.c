//  working_memory: see working_memory.h.
//  SPDX-License-Identifier: MPL-2.0
#include "working_memory.h"

#define S_SMALL_BYTES (UINT64_C (1) << 20) // Smaller commands never wait

bool
working_memory_resize (working_memory_t *self, working_share_t *share, uint64_t bytes, uint64_t pool_bytes)
{
    if (bytes < S_SMALL_BYTES && share->bytes == 0)
        return true;
    uint64_t growth = bytes - share->bytes; // Modulo 2^64
    share->bytes = bytes;
    budgets_add_working (self->budgets, growth);
    if (share->is_oversized || atomic_fetch_add (&self->pooled_bytes, growth) + growth <= pool_bytes)
        return true;
    if (atomic_exchange (&self->has_oversized, true)) {
        working_memory_release (self, share);
        return false;
    }
    share->is_oversized = true;
    self->pooled_bytes -= bytes;
    return true;
}

void
working_memory_release (working_memory_t *self, working_share_t *share)
{
    budgets_add_working (self->budgets, -share->bytes);
    if (share->is_oversized)
        self->has_oversized = false;
    else if (share->bytes)
        self->pooled_bytes -= share->bytes;
    *share = (working_share_t) { 0 };
}
