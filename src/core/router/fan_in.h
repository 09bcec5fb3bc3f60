//  fan_in: joins replies of several storage actors: for a batch whose replies must come in one message (REQ),
//  and for SCAN, SIZE, DESTROY and STATS over all of them.
//
//  A ticket represents a client message. Each storage actor that gets a part of it replies once; the ticket
//  is complete when all have replied, or at its deadline.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FAN_IN_H_INCLUDED
#define FAN_IN_H_INCLUDED

#include "base/buf.h"
#include "storage/storage.h"

typedef struct fan_in fan_in_t;
typedef struct ticket ticket_t;

//  tickets_max: maximum number of open tickets. NULL without memory.
fan_in_t *
    fan_in_new (uint32_t tickets_max, uint32_t actors, uint32_t partitions);
void
    fan_in_destroy (fan_in_t **self_p);

//  Opens a ticket for a message with these frames before its body (routing id first). NULL: too many are
//  open, or no memory.
ticket_t *
    fan_in_open (fan_in_t *self, const bytes_t *frames, size_t count, uint64_t deadline);

//  The number sent with the parts.
uint64_t
    ticket_id (const ticket_t *self);

//  The buffer for replies of the router itself, as encoded records.
buf_t *
    ticket_replies (ticket_t *self);

//  Records that a part was sent to a storage actor, whose reply is then expected.
void
    ticket_expect (ticket_t *self, uint32_t actor);

//  Adds a record that several actors answer: SIZE and DESTROY are summed; a SCAN is sent to one actor, and
//  the returned cursor continues with the next. False: out of memory, or too many such records in one
//  message.
bool
    ticket_add_sum (ticket_t *self, uint64_t id, op_t op, uint32_t actor);

//  The same for STATS: of a table, or of counters (which: STATS_TABLE_NONE).
bool
    ticket_add_stats (ticket_t *self, uint64_t id, stats_table_id_t which, uint32_t most);

//  Adds the reply body of a storage actor. Returns the ticket if it is complete now, else NULL. Unknown
//  tickets are ignored.
ticket_t *
    fan_in_receive (fan_in_t *self, uint64_t id, uint32_t actor, bytes_t body);

//  A ticket past its deadline, or NULL. To be finished like a complete one.
ticket_t *
    fan_in_expired (fan_in_t *self, uint64_t now);

//  True if no reply is expected.
bool
    ticket_complete (const ticket_t *self);

//  Completes the ticket's replies: sums, and PARTIAL with the missing partitions if an actor has not replied.
//  stats_reply encodes the value of a STATS reply: of the table, if that is not NULL, or of the sum of all
//  counters.
typedef void (fan_in_stats_fn) (void *arg, const stats_t *sum, const stats_t *parts, stats_table_t *table,
                                buf_t *out);
void
    ticket_finish (ticket_t *self, fan_in_stats_fn *stats_reply, void *arg);

//  The owner of the replies besides the client: a number of forward.h; 0: none.
void
    ticket_set_owner (ticket_t *self, uint64_t owner);
uint64_t
    ticket_owner (const ticket_t *self);

//  The frames given to fan_in_open.
size_t
    ticket_frames (const ticket_t *self, bytes_t *frames, size_t room);

void
    fan_in_close (fan_in_t *self, ticket_t **ticket_p);

uint32_t
    fan_in_count (const fan_in_t *self);

#endif
