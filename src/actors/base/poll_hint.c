//  poll_hint: see poll_hint.h.
//  SPDX-License-Identifier: MPL-2.0
#include "poll_hint.h"

static _Thread_local poll_hint_t *s_current;

poll_hint_t *
poll_hint_enter (poll_hint_t *hint)
{
    poll_hint_t *previous = s_current;
    s_current = hint;
    return previous;
}

void
poll_hint_set (const void *socket)
{
    poll_hint_t *hint = s_current;
    for (size_t index = 0; hint && index < hint->count; index++)
        if (hint->sockets[index] == socket)
            hint->used |= 1u << index;
}
