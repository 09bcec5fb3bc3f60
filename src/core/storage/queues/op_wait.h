//  op_wait: the operation WAIT. Its reply is only a hint that a TAKE or a read is worth trying.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_WAIT_H_INCLUDED
#define OP_WAIT_H_INCLUDED

#include "storage/gate/tickets.h"

//  Tells those who wait for the call's key that a delayed job is being added.
void
op_wait_reschedule (const op_context_t *call);

#endif
