//  lock_change: see lock_change.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lock_change.h"

#define S_OVER 1u // Flags
#define S_TIMED 2u
#define S_HOLDER 4u
#define S_FIXED 32

size_t
lock_change_encode (const lock_change_t *change, uint8_t value[LOCK_VALUE_MAX])
{
    uint64_t flags = (change->over ? S_OVER : 0) | (change->timed ? S_TIMED : 0)
                     | (holder_is_known (&change->holder) ? S_HOLDER : 0);
    uint64_t numbers[4] = { flags, change->token, change->number, change->lease };
    memcpy (value, numbers, S_FIXED);
    size_t size = S_FIXED + (flags & S_HOLDER ? holder_encode (&change->holder, value + S_FIXED) : 0);
    if (!change->has_request)
        return size;
    memcpy (value + size, change->request.session, LOCK_SESSION_SIZE);
    memcpy (value + size + LOCK_SESSION_SIZE, &change->request.id, sizeof change->request.id);
    return size + LOCK_SESSION_SIZE + sizeof change->request.id;
}

bool
lock_change_decode (bytes_t value, lock_change_t *change)
{
    uint64_t numbers[4];
    change->holder = (holder_t) { .acquired = 0 };
    if (!bytes_take (&value, numbers, S_FIXED)
        || (numbers[0] & S_HOLDER && !holder_decode (&value, &change->holder)))
        return false;
    change->over = numbers[0] & S_OVER;
    change->timed = numbers[0] & S_TIMED;
    change->token = numbers[1];
    change->number = numbers[2];
    change->lease = numbers[3];
    change->has_request = value.size > 0;
    memset (&change->request, 0, sizeof change->request);
    return !change->has_request
           || (bytes_take (&value, change->request.session, LOCK_SESSION_SIZE)
               && bytes_take (&value, &change->request.id, sizeof change->request.id) && value.size == 0);
}
