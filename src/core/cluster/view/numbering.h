//  numbering: assigns a range of log numbers to each epoch (ADR 90, replication 22).
//
//  A primary never uses a number beyond the range of its epoch. So a log whose end may be lost can jump to
//  the start of a later epoch's range without reusing a number. A log that does not jump simply counts on,
//  through the ranges of past epochs.
//  SPDX-License-Identifier: MPL-2.0
#ifndef NUMBERING_H_INCLUDED
#define NUMBERING_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>

#define NUMBERING_WIDE_BITS 40 // The size of a wide range, which backups also use
#define NUMBERING_BITS 30
#define NUMBERING_EXACT_MAX (UINT64_C (1) << 53) // A double holds every integer up to here
#define LOCK_EPOCH_MAX ((UINT64_C (1) << 23) - 1) // The last epoch that fits into a fencing token

//  A new epoch aborts a migration, so a log that runs out of numbers gets many ranges at once.
#define NUMBERING_EXTENSION 64

//  From `epoch` on, ranges have 2^bits numbers. Earlier ones are wide. If `epoch` is 0, all are wide.
typedef struct {
    uint64_t start; // Of that epoch's range
    uint32_t epoch;
    uint8_t bits;
} numbering_t;

struct view;

//  The position at which the epoch's range starts. The first entry after a jump has the next number.
uint64_t
numbering_start (const numbering_t *self, uint64_t epoch);

//  The epoch whose range contains the position. The entry was written in that epoch or a later one.
uint64_t
numbering_epoch_of (const numbering_t *self, uint64_t position);

//  The position at which a primary of that epoch asks for a higher one, and the position at which it stops
//  accepting writes. Both are UINT64_MAX while all ranges are wide.
uint64_t
numbering_soft_limit (const numbering_t *self, uint64_t epoch);
uint64_t
numbering_hard_limit (const numbering_t *self, uint64_t epoch);

//  A position in the first eighth of the epoch's range, chosen by `random`. A restored disk repeats epochs,
//  so only this choice keeps it from repeating numbers too.
uint64_t
numbering_jump_target (const numbering_t *self, uint64_t epoch, uint64_t random);

//  True if a log at `position` is ahead of one that ends at `other` only because it has jumped to the start
//  of a range. An entry can have that number too, but a jump skips all numbers beyond the hard limit.
bool
numbering_is_jump (const numbering_t *self, uint64_t position, uint64_t other);

//  The epoch for a backup file: the one whose wide range contains the end of the range of `epoch`.
uint64_t
numbering_backup_epoch (const numbering_t *self, uint64_t epoch);

//  Narrows the ranges of future epochs if all are still wide. Returns true if the view changed.
bool
numbering_upgrade (struct view *view);

//  Moves all partitions to one new epoch, whose range is above all numbers of this cluster and of a backup.
//  `random` shifts the ranges, so that restoring the same backup twice does not give out the same numbers.
//  Returns false, without a change, if tokens would overflow.
bool
numbering_restore (struct view *view, uint64_t backup_epoch, uint64_t random);

//  The epoch for a partition whose primary has asked for more numbers at that position.
uint64_t
numbering_extend (const numbering_t *self, uint64_t epoch, uint64_t position);

#endif
