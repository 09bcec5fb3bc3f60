//  queue_mark: turns lists into native queues, which a map's cache settings do not affect (ADR 57).
//
//  The mark is a flag in the list's head. A list that runs empty has no head, so while jobs are leased a
//  *placeholder* in the map's companion passes the mark on to the next list with that key. A placeholder has
//  the form of an empty garbage list (data/tree/garbage.h) that expires after the last lease.
//  SPDX-License-Identifier: MPL-2.0
#ifndef QUEUE_MARK_H_INCLUDED
#define QUEUE_MARK_H_INCLUDED

#include "storage/writes/op_context.h"

//  To be called between running a command and committing it. Marks the list if `marks` is set or the key has
//  a placeholder, and returns the deadline with which the collection must be stored.
uint64_t
queue_mark_apply (op_context_t *call, const collection_op_t *op, bool marks);

//  The deadline that the list at the call's place keeps as a queue, or 0.
uint64_t
queue_mark_deadline (const op_context_t *call);

//  Makes the placeholder of `queue` outlast a lease that ends at `deadline`. The call's changes must be
//  grouped, and it must turn to its next record afterward. Returns false after replying with an error.
bool
queue_mark_keep (op_context_t *call, const request_t *queue, uint64_t deadline);

//  True if the entry at the call's place is a list that has to record that its TTL is explicit, so that it
//  keeps the TTL if it becomes a queue. If so, this prepares the change for call_commit_command.
bool
queue_mark_explicit_ttl (op_context_t *call, collection_op_t *op);

#endif
