//  exec_value: the value of the grid's EXEC (op.def) and of its reply: sends conditions and records as one
//  request, and reads the replies to the records out of the one that comes back.
//  SPDX-License-Identifier: MPL-2.0
#ifndef EXEC_VALUE_H_INCLUDED
#define EXEC_VALUE_H_INCLUDED

#include "router/transactions/commit_parts.h"
#include "redis_request.h"

//  Initialise with the number of partitions, and otherwise zeros.
typedef struct {
    uint32_t partitions;
    uint32_t partition; // Of the keys, plus 1; 0: no keys so far
    bool takes_job;     // See collection_takes_job
    bool has_oversize;  // The records may move a stored value that exceeds limits.value_max
    bool is_whole;      // No record may hit a limit on its own, as for the changes of a sandbox
    bool has_flush;     // See exec_value_flush
    bool spread;        // They are in several partitions
    buf_t conditions, records;
    buf_t takeovers; // Records that remove reservations. They are the gateway's own, not the client's
    uint32_t conditions_count, records_count, takeovers_count;
    uint32_t plain_puts; // The records whose reply can only be OK
    buf_t costs; // As in commit_request_t
    uint64_t total_cost, largest_record;
    size_t costed_size; // Of the records that have a cost
    bool is_sliced; // See commit_parts.h
    commit_parts_t *slices; // After exec_value_slice
} exec_value_t;

//  The key must have this version; 0: the key must not exist.
void
    exec_value_condition (exec_value_t *self, bytes_t map, bytes_t key, uint64_t version);
void
    exec_value_record (exec_value_t *self, const grid_request_t *record);
//  Adds a DESTROY of the map. It needs FEATURE_ATOMIC_FLUSH and a single partition, and cannot be sliced.
void
exec_value_flush (exec_value_t *self, bytes_t map);
//  Adds a SEQUENCE with the ID of a publication (protocol/publication.h).
void
    exec_value_sequence (exec_value_t *self, bytes_t map, bytes_t key, bytes_t id);
//  Adds a record that was sent elsewhere.
void
    exec_value_repeat (exec_value_t *self, const request_t *request);
//  Notes how many bytes the changes and the reply of the last record will take.
void
    exec_value_set_cost (exec_value_t *self, uint64_t bytes);

//  Takes over the locks of the reservation with that key.
void
    exec_value_take_over (exec_value_t *self, bytes_t key);
//  Moves the conditions, records and takeovers into slices. Returns false if out of memory.
bool
    exec_value_slice (exec_value_t *self, uint64_t value_max);
//  Returns the obstacles (route.h) that its keys and records put in the way of a commit.
unsigned
    exec_value_obstacles (const exec_value_t *self);
//  Appends the encoded value to `out`, without the takeovers. False: out of memory, now or earlier.
bool
    exec_value_write (const exec_value_t *self, buf_t *out);
//  Empties it, but keeps small buffers for the next use.
void
    exec_value_reset (exec_value_t *self);
void
    exec_value_clear (exec_value_t *self);

//  Positions reader at the first of at least `count` replies. False: the reply does not contain them,
//  though the records may have been executed.
bool
    exec_value_open (const reply_t *reply, uint32_t count, mp_reader_t *reader);
//  Reads the next reply; MAYBE if it cannot be decoded.
void
    exec_value_next (mp_reader_t *reader, reply_t *reply);

#endif
