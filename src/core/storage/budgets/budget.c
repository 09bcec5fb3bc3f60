//  budget: see budget.h.
//  SPDX-License-Identifier: MPL-2.0
#include "budget.h"

#include <string.h>

#define S_BLOCKS 64 // A block is this fraction of an actor's share, so small limits are exact
#define S_FINE 16   // When nothing is left, an actor keeps at most this fraction of a block unused

void
budget_set (budget_t *self, uint64_t limit)
{
    uint64_t before = atomic_exchange (&self->limit, limit);
    if (limit != before)
        atomic_fetch_add (&self->left, (int64_t) (limit - before));
}

//  Outdated replicas must not take the process any further beyond memory.process.
static uint64_t
s_uncounted (const budget_t *self)
{
    uint64_t unsynced = BUDGET_TOTAL (self, unsynced);
    return unsynced && !atomic_load (&self->target) ? unsynced : 0;
}

budget_report_t
budget_totals (const budget_t *self)
{
    uint64_t figures[BUDGET_FIGURES];
    for (size_t at = 0; at < BUDGET_FIGURES; at++)
        figures[at] = atomic_load_explicit (&self->totals[at], memory_order_relaxed);
    budget_report_t totals;
    memcpy (&totals, figures, sizeof totals);
    if (atomic_load (&self->target)) {
        totals.fixed += totals.unsynced;
        totals.unsynced = 0;
    }
    return totals;
}

void
account_report (account_t *self, const budget_report_t *report)
{
    uint64_t before[BUDGET_FIGURES], after[BUDGET_FIGURES];
    memcpy (before, &self->report, sizeof before);
    memcpy (after, report, sizeof after);
    for (size_t at = 0; at < BUDGET_FIGURES; at++)
        if (after[at] != before[at])
            atomic_fetch_add (&self->budget->totals[at], after[at] - before[at]);
    self->report = *report;
}

static void
s_set_reserved (account_t *self, uint64_t reserved)
{
    atomic_fetch_add (&self->budget->left, (int64_t) (self->reserved - reserved));
    self->reserved = reserved;
}

void
account_close (account_t *self)
{
    account_set_share (self, 0);
    account_report (self, &(budget_report_t) { 0 });
}

void
account_set_share (account_t *self, uint64_t share)
{
    self->share = share;
    if (share == 0 && self->reserved)
        s_set_reserved (self, 0);
}

bool
account_reserve (account_t *self, uint64_t needed)
{
    int64_t more = (int64_t) (needed - self->reserved), block = (int64_t) (self->share / S_BLOCKS), take;
    int64_t left = atomic_load_explicit (&self->budget->left, memory_order_relaxed);
    do {
        if (left < more && left + (int64_t) s_uncounted (self->budget) < more)
            return false;
        take = left < block ? left : block;
        take = take < more ? more : take;
    } while (!atomic_compare_exchange_weak (&self->budget->left, &left, left - take));
    self->reserved += (uint64_t) take;
    return true;
}

void
account_settle (account_t *self, uint64_t used)
{
    if (self->share == 0)
        return;
    uint64_t spare = self->reserved - used, block = self->share / S_BLOCKS;
    if (used <= self->reserved && spare > 2 * block)
        s_set_reserved (self, used + block);
    else if (used > self->reserved
             || (spare > block / S_FINE
                 && atomic_load_explicit (&self->budget->left, memory_order_relaxed) <= 0))
        s_set_reserved (self, used);
}

int64_t
account_left (const account_t *self, uint64_t used)
{
    if (self->share == 0)
        return INT64_MAX;
    return (int64_t) (self->reserved - used + s_uncounted (self->budget)) + atomic_load (&self->budget->left);
}

uint64_t
account_node_use (const account_t *self, uint64_t used)
{
    if (self->share == 0)
        return used;
    return account_limit (self) - (uint64_t) atomic_load (&self->budget->left) - self->reserved + used;
}

uint64_t
account_capacity (const account_t *self)
{
    uint64_t limit = account_limit (self), target = atomic_load (&self->budget->target);
    return target && target < limit ? target : limit;
}
