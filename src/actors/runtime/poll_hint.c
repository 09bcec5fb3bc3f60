//  poll_hint: see poll_hint.h.
//  SPDX-License-Identifier: MPL-2.0
#include "poll_hint.h"

static _Thread_local bool s_touched;

void
poll_hint_set (void)
{
    s_touched = true;
}

bool
poll_hint_take (void)
{
    bool touched = s_touched;
    s_touched = false;
    return touched;
}
