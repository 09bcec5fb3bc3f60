//  watch_notes: tells the watchers of a map which elements of a collection have changed, and which jobs are
//  leased (ADR 77). A note is logged behind its change, and takes that change's place in the history.
//
//  Each watch_note function sets call->note for the next change, if the map is watched and the log entry has
//  room. Without a note, watchers learn only that the collection has changed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_NOTES_H_INCLUDED
#define WATCH_NOTES_H_INCLUDED

#include "storage/companions/job_lease.h"
#include "op_context.h"

//  True if the map is watched in the call's partition.
bool
watch_notes_are_wanted (op_context_t *call, bytes_t map);

//  Counts bytes that only watchers need. Returns false if they would make the log entry too large.
bool
watch_notes_reserve (op_context_t *call, size_t size);

//  For the collection at the call's place. `op` is NULL if only its TTL changes.
void
watch_note_collection (op_context_t *call, const collection_op_t *op);

//  For a lease that begins or ends. One whose jobs get a new expiry time begins again.
//  The call must be at the lease.
void
watch_note_lease (op_context_t *call, const lease_address_t *address, const job_lease_t *lease, bool begins);

//  Replaces `out` by the note about a lease that has begun. `taken` is the version of its TAKE, or 0 if the
//  change has that version.
void
watch_note_encode_lease (buf_t *out, bytes_t lease_key, const job_lease_t *lease, uint64_t taken);

//  Decides how call_open logs a new TTL, and returns the kind of change. *value_p may point to *base_p.
change_kind_t
watch_encode_deadline (op_context_t *call, uint64_t *base_p, bytes_t *value_p);

//  Returns what call_record_change needs for a value that has just been stored. Watchers get the result of a
//  patch, so call->change may become CHANGE_PUT.
bytes_t
watch_recorded_value (op_context_t *call, const call_value_t *value);

#endif
