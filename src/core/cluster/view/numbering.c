//  numbering: see numbering.h.
//  SPDX-License-Identifier: MPL-2.0
#include "numbering.h"

#include "base/fault_rules.h"
#include "view.h"

static uint64_t
s_min (uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

static uint64_t
s_max (uint64_t one, uint64_t other)
{
    return one > other ? one : other;
}

static uint64_t
s_range_size (const numbering_t *self)
{
    return UINT64_C (1) << (self->epoch ? self->bits : NUMBERING_WIDE_BITS);
}

//  A restore replaces the numbering. The ranges before it are then unknown, but none starts after it.
uint64_t
numbering_start (const numbering_t *self, uint64_t epoch)
{
    uint64_t wide = epoch << NUMBERING_WIDE_BITS;
    if (!self->epoch)
        return wide;
    return epoch < self->epoch ? s_min (wide, self->start)
                               : self->start + ((epoch - self->epoch) << self->bits);
}

uint64_t
numbering_epoch_of (const numbering_t *self, uint64_t position)
{
    if (!self->epoch || position < self->start)
        return position >> NUMBERING_WIDE_BITS;
    return self->epoch + ((position - self->start) >> self->bits);
}

uint64_t
numbering_soft_limit (const numbering_t *self, uint64_t epoch)
{
    return self->epoch ? numbering_hard_limit (self, epoch) - s_range_size (self) / 4 : UINT64_MAX;
}

uint64_t
numbering_hard_limit (const numbering_t *self, uint64_t epoch)
{
    return self->epoch ? numbering_start (self, epoch + 1) - s_range_size (self) / 2 : UINT64_MAX;
}

//  This leaves another eighth of the range before the soft limit.
uint64_t
numbering_jump_target (const numbering_t *self, uint64_t epoch, uint64_t random)
{
    return numbering_start (self, epoch) + (LEFT_OUT (jump_random) ? 0 : random % (s_range_size (self) / 8));
}

//  A few entries, such as the empty one of a new primary, may pass the hard limit. A jump therefore counts as
//  skipping a quarter of a range, not half.
bool
numbering_is_jump (const numbering_t *self, uint64_t position, uint64_t other)
{
    uint64_t size = s_range_size (self), first = position >= self->start ? self->start : 0;
    return (position - first) % size == 0 && position > other && position - other >= size / 4;
}

uint64_t
numbering_backup_epoch (const numbering_t *self, uint64_t epoch)
{
    return s_max (1, (numbering_start (self, epoch + 1) - 1) >> NUMBERING_WIDE_BITS);
}

static uint64_t
s_next_epoch (const view_t *view)
{
    uint64_t highest = 0;
    for (uint32_t at = 0; at < view->partitions; at++)
        highest = s_max (highest, view->parts[at].epoch);
    return highest + 1;
}

//  The ranges of all existing epochs stay as they are, so members with older views agree about them.
bool
numbering_upgrade (view_t *view)
{
    if (view->numbering.epoch)
        return false;
    uint64_t epoch = s_min (s_next_epoch (view), VIEW_EPOCH_MAX);
    view->numbering = (numbering_t) { epoch << NUMBERING_WIDE_BITS, (uint32_t) epoch, NUMBERING_BITS };
    return true;
}

bool
numbering_restore (view_t *view, uint64_t backup_epoch, uint64_t random)
{
    numbering_t *self = &view->numbering;
    uint64_t next = s_next_epoch (view), epoch = s_max (next, backup_epoch + 1);
    if (backup_epoch >= LOCK_EPOCH_MAX || epoch > LOCK_EPOCH_MAX)
        return false;
    if (self->epoch) {
        uint64_t above_backup = LEFT_OUT (range_restore) ? 0 : (backup_epoch + 1) << NUMBERING_WIDE_BITS;
        self->start = s_max (numbering_start (self, next), above_backup);
        self->epoch = (uint32_t) epoch;
        self->start = numbering_jump_target (self, epoch, random);
    }
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at].epoch = epoch;
    view->restored = (uint32_t) epoch;
    return true;
}

//  The position can be far beyond the epoch's range, because a log with wide ranges had no limit.
uint64_t
numbering_extend (const numbering_t *self, uint64_t epoch, uint64_t position)
{
    uint64_t reached = s_max (epoch, s_min (numbering_epoch_of (self, position), VIEW_EPOCH_MAX));
    return s_min (reached + NUMBERING_EXTENSION, VIEW_EPOCH_MAX);
}
