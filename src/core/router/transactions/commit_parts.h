//  commit_parts: divides a transaction into the parts that are prepared and executed by one EXEC each. There
//  is one part per partition, unless the transaction is *sliced*: then each partition's conditions and
//  records are cut, in their order, into parts of bounded size (ADR 69).
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMIT_PARTS_H_INCLUDED
#define COMMIT_PARTS_H_INCLUDED

#include "commit.h"

typedef enum {
    PART_FREE,
    PART_PREPARED,
    PART_DOUBTFUL // It may be prepared
} commit_part_state_t;

typedef struct {
    uint32_t partition;
    uint32_t slice;  // As in intent_name_t
    uint32_t number; // In the order in which the parts were created
    uint64_t cost;   // See commit_request_t.costs
    buf_t conditions, records;
    uint32_t conditions_count, records_count;
    buf_t takeover; // The record that removes the partition's reservation, if there is one
    //  The commit's progress
    commit_part_state_t state;
    bool is_contended; // Its preparation waits for other transactions
    char key[INTENT_KEY_MAX];
    uint64_t version; // Of its intent
    buf_t replies;
    mp_reader_t reader; // Of the replies
    buf_t probes;       // See commit_probes.h
    uint32_t probes_count;
    log_position_t known; // See quiet_reads.h
} commit_part_t;

typedef struct commit_parts {
    commit_part_t *items; // Sorted by partition and slice. The first is the home
    uint32_t count, capacity;
    uint32_t *places; // The index of each record's part
    uint32_t records;
    bool writes;     // A record may change a key
    bool pins_lock;  // A record is HELD
    bool publishes;  // A record is SEQUENCE
    bool takes_over; // A part has a reservation
} commit_parts_t;

//  Returns false if the request is empty or malformed, or memory is short. `self` must be zeroed, and has to
//  be cleared in either case.
bool
commit_parts_divide (commit_parts_t *self, const commit_request_t *request, uint32_t partitions);

void
commit_parts_clear (commit_parts_t *self);

bool
commit_parts_lack_replies (const commit_parts_t *self);

//  Appends an array with the replies of all parts, in the order of the transaction's records.
void
commit_parts_merge_replies (commit_parts_t *self, buf_t *out);

#endif
