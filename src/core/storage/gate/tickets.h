//  tickets: the order in which blocked Redis clients are served (ADR 57). Each has a ticket in the line of
//  its key. While the key holds elements for the line, the primary calls the first tickets, and delays other
//  requests that could remove those elements. Tickets change no data, so they are not replicated.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TICKETS_H_INCLUDED
#define TICKETS_H_INCLUDED

#include "storage/requests/parking.h"

//  The start of the state of every parked WAIT, for the statistics of queues.
typedef struct {
    uint32_t clients; // A gateway shares one WAIT among the readers of a stream
    bool pops_list;   // It waits for an element of a list
    bool takes;       // It will send a native TAKE, which also finds delayed jobs
} key_waiter_t;

//  Parks a WAIT with the ticket that it names. Returns NULL if there is no room.
parked_t *
tickets_wait (op_context_t *call, uint64_t ms);
//  True if the call is a WAIT that has been resumed because its turn has come.
bool
tickets_is_called (const op_context_t *call);
//  Removes the ticket that the call names. Returns false if there is none.
bool
tickets_remove (op_context_t *call);
//  True if clients may be blocked on the call's key.
bool
tickets_have_line (const op_context_t *call);
//  True if the call's key holds elements for blocked clients.
bool
tickets_are_supplied (const op_context_t *call);
//  True if a request that could remove those elements has to wait. One that holds locks in other partitions
//  does not wait for a move, whose destination it may have locked.
bool
tickets_delay (op_context_t *call, bool holds_locks);
//  True if the pop of a blocking command may run, which uses up its ticket. One that has not waited yet may
//  take only the elements that the line does not need.
bool
tickets_take_turn (op_context_t *call);

#endif
