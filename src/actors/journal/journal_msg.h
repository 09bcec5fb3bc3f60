//  journal_msg: messages between the journal and the storage actors of a node, over inproc. Each storage
//  actor has one DEALER, connected to the journal's ROUTER. Records are not copied. With a journal_queue,
//  the actor sends everything but HERE and PROBE through that instead.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_MSG_H_INCLUDED
#define JOURNAL_MSG_H_INCLUDED

#include "actors/base/inner_msg.h"

typedef enum {
    //  To the journal
    JOURNAL_MSG_HERE = 1, // Once
    JOURNAL_MSG_BATCH,    // Records for the log; number: of the batch
    JOURNAL_MSG_LAZY,     // The same, but no reply waits for them yet
    JOURNAL_MSG_HURRY,    // Now a reply may be waiting for them
    JOURNAL_MSG_BEGUN,    // A snapshot of partition `number` has begun: earlier batches are in it
    JOURNAL_MSG_PIECE,    // Its next records; number: JOURNAL_PIECE_…
    JOURNAL_MSG_SETTLED,  // Partitions as in storage_settled; earlier batches have what came of them
    JOURNAL_MSG_PROBE,    // Test the disk by syncing an empty block. The journal then sends this back
    //  To a storage actor
    JOURNAL_MSG_DONE, // All batches up to `number`, of `bytes`, are written; and on disk if replies wait
    JOURNAL_MSG_HALT, // number: halt_t
    JOURNAL_MSG_CUT,  // Begin a snapshot of partition `number`
    JOURNAL_MSG_MORE  // The next piece is wanted
} journal_msg_kind_t;

//  VOID: the copy has ended, and its snapshot
enum { JOURNAL_PIECE_MORE, JOURNAL_PIECE_LAST, JOURNAL_PIECE_VOID };

//  The head of a message (inner_msg.h). Unused fields are 0, and so is the kind of an invalid message.
typedef struct {
    journal_msg_kind_t kind;
    uint32_t actor; // To the journal: the sender
    uint64_t number, bytes;
    uint64_t cut; // Serial number of a snapshot, by which late messages of an abandoned one are ignored
} journal_msg_t;

#endif
