//  tickets: the order in which blocked Redis clients are served (ADR 57). Each has a ticket in the line of
//  its key. While the key holds elements for the line, the primary calls the first tickets, and delays other
//  requests that could remove those elements. Tickets change no data, so they are not replicated.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TICKETS_H_INCLUDED
#define TICKETS_H_INCLUDED

#include <sys/queue.h>

#include "base/hash_table.h"
#include "base/timer_heap.h"
#include "wire/wire.h"

struct storage;
struct op_context;

typedef struct ticket wait_ticket_t;

//  The part of a parked WAIT that its ticket knows. The timer is in the heap of key_waiters_t.
typedef struct {
    heap_timer_t timer;    // Must be first
    wait_ticket_t *ticket; // NULL: it has none, or has lost it
} ticket_holder_t;

//  Initialize with zeros.
typedef struct {
    hash_table_t lines, tickets;
    timer_heap_t timers;           // Of all tickets
    LIST_HEAD (, ticket_line) due; // Lines whose key or tickets have changed
    size_t bytes;
} tickets_t;

void
tickets_clear (tickets_t *self);

//  Gives a parked WAIT the ticket that it names. A new one goes to the end of the line. Returns false if
//  there is no room.
bool
tickets_attach (struct op_context *call, ticket_holder_t *holder);
//  The WAIT has ended. Its ticket keeps its place briefly, until the pop or the next WAIT arrives.
void
tickets_detach (struct storage *storage, ticket_holder_t *holder, uint64_t now);
bool
ticket_is_called (const wait_ticket_t *ticket);
//  Removes the ticket that the call names. Returns false if there is none.
bool
tickets_remove (struct op_context *call);

//  True if clients may be blocked on the call's key.
bool
tickets_have_line (const struct op_context *call);
//  To be called when the call's key has been stored.
void
tickets_note_change (struct op_context *call);
//  Checks whether a request for a single key may be executed now. Returns false after replying or parking.
bool
tickets_admit (struct op_context *call);
//  True if a record of a transaction or script has to wait for blocked clients. One that holds locks in
//  other partitions does not wait for a move, whose destination it may have locked.
bool
tickets_delay (struct op_context *call, const request_t *record, bool holds_locks);

//  Answers the holder's WAIT, and calls tickets_detach.
typedef void (ticket_answer_fn) (struct storage *storage, ticket_holder_t *holder, uint64_t now);
//  Calls and expires tickets.
void
tickets_turn (struct storage *storage, uint64_t now, ticket_answer_fn *answer);
//  Returns the milliseconds from this turn until the next.
uint64_t
tickets_next_turn (const tickets_t *self, uint64_t now);

#endif
