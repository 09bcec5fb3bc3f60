//  forks: see forks.h.
//  SPDX-License-Identifier: MPL-2.0
#include "forks.h"

#include <string.h>

#include "base/fault_rules.h"

//  A fork is encoded as three numbers: its epoch above these flags, `last`, and `tenure`.
enum { S_ALONE = 1, S_JUMPS = 2, S_HAS_TAIL = 4, S_LOST = 8, S_MERGED = 16 };
#define S_FLAG_BITS 5
#define S_FIELDS 3

//  ------------------------------------------------------------------------------------------------
//  Recording

//  Frees the first place. If the list is full, one fork stands in for the two oldest. It has the later epoch
//  and the shorter log, so it questions every replica that either of them would.
static void
s_make_room (part_fork_t forks[FORKS_MAX])
{
    part_fork_t dropped = forks[FORKS_MAX - 1], *oldest = &forks[FORKS_MAX - 1];
    memmove (forks + 1, forks, (FORKS_MAX - 1) * sizeof *forks);
    if (dropped.epoch)
        *oldest = (part_fork_t) { .last = dropped.last < oldest->last ? dropped.last : oldest->last,
                                  .epoch = oldest->epoch,
                                  .merged = true };
}

void
forks_open (part_fork_t forks[FORKS_MAX], uint32_t epoch)
{
    if (!forks_are_open (forks))
        s_make_room (forks);
    forks[0] = (part_fork_t) { .epoch = epoch, .lost = true, .merged = true };
}

void
forks_add (part_fork_t forks[FORKS_MAX], part_fork_t fork)
{
    if (forks_are_open (forks)) // The operator has accepted a loss, and the row is sealed for a jump
        fork.lost = fork.jumps = true;
    //  Repeated starts from the same log must not push the other forks out.
    else if (forks[0].last == fork.last && forks[0].tenure == fork.tenure) {
        fork.lost = fork.lost || forks[0].lost;
        fork.has_tail = fork.has_tail || forks[0].has_tail;
    } else if (!LEFT_OUT (fork_history))
        s_make_room (forks);
    forks[0] = fork;
}

//  ------------------------------------------------------------------------------------------------
//  Encoding

static uint64_t
s_flags (const part_fork_t *fork)
{
    return (fork->alone ? S_ALONE : 0) | (fork->jumps ? S_JUMPS : 0) | (fork->has_tail ? S_HAS_TAIL : 0)
           | (fork->lost ? S_LOST : 0) | (fork->merged ? S_MERGED : 0);
}

void
forks_encode (const part_fork_t forks[FORKS_MAX], buf_t *out)
{
    uint32_t count = 0;
    while (count < FORKS_MAX && forks[count].epoch)
        count++;
    wire_add_array (out, count * S_FIELDS);
    for (const part_fork_t *fork = forks; fork < forks + count; fork++) {
        wire_add_uint (out, (uint64_t) fork->epoch << S_FLAG_BITS | s_flags (fork));
        wire_add_uint (out, fork->last);
        wire_add_uint (out, fork->tenure);
    }
}

bool
forks_decode (part_fork_t forks[FORKS_MAX], uint64_t epoch, mp_reader_t *reader)
{
    uint32_t fields;
    memset (forks, 0, FORKS_MAX * sizeof *forks);
    if (!mp_array (reader, &fields) || fields % S_FIELDS || fields > FORKS_MAX * S_FIELDS)
        return false;
    for (uint32_t at = 0; at < fields / S_FIELDS; at++) {
        uint64_t head, last, tenure;
        if (!mp_uint (reader, &head) || !mp_uint (reader, &last) || !mp_uint (reader, &tenure)
            || head >> S_FLAG_BITS == 0 || head >> S_FLAG_BITS > epoch || tenure > UINT32_MAX)
            return false;
        forks[at] = (part_fork_t) { .last = last,
                                    .epoch = (uint32_t) (head >> S_FLAG_BITS),
                                    .tenure = (uint32_t) tenure,
                                    .alone = head & S_ALONE,
                                    .jumps = head & S_JUMPS,
                                    .has_tail = head & S_HAS_TAIL,
                                    .lost = head & S_LOST,
                                    .merged = head & S_MERGED };
    }
    return true;
}
