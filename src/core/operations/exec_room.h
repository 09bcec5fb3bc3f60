//  exec_room: makes room for everything that a transaction will store, before any of it is executed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef EXEC_ROOM_H_INCLUDED
#define EXEC_ROOM_H_INCLUDED

#include "calls/op_context.h"

//  Adds the estimated growth to *promise. Returns NULL, or the limit that prevents it. Changes call->request.
const char *
exec_make_room (op_context_t *call, const exec_item_t *records, uint32_t count, bool is_slice,
                promise_t *promise);

#endif
