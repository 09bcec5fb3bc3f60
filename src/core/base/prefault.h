//  prefault: touches fresh memory in steps before a large value is copied into it. Page faults take most of
//  the time of such a copy, and unlike the copy, they can be spread over several turns (ADR 112).
//  SPDX-License-Identifier: MPL-2.0
#ifndef PREFAULT_H_INCLUDED
#define PREFAULT_H_INCLUDED

#include "buf.h"

#define PREFAULT_MIN (8U << 20)  // Smaller blocks take too little time to be worth it
#define PREFAULT_STEP (2U << 20) // Bytes for each turn
#define PREFAULT_PAGE 4096U

//  Writes zeros into the pages of the next step after the first `done` bytes, but not beyond `end`. Returns
//  the number of bytes that are then done.
static inline size_t
prefault_step (uint8_t *block, size_t done, size_t end)
{
    for (size_t stop = done + PREFAULT_STEP; done < stop && done < end; done += PREFAULT_PAGE)
        block[done] = 0;
    return done;
}

//  The same for a buffer that is to hold `size` bytes, of which the first `end` are wanted now. The buffer's
//  size is the number of bytes that are done. Returns true if no further step would help.
static inline bool
prefault_buffer (buf_t *buffer, size_t size, size_t end)
{
    if (buffer->room < size) {
        buf_clear (buffer);
        if (!buf_reserve (buffer, size)) {
            buf_clear (buffer);
            return true;
        }
    }
    size_t done = prefault_step (buffer->data, buffer->size, end);
    buffer->size = done < buffer->room ? done : buffer->room;
    return done >= end;
}

#endif
