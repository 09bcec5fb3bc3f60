//  pending_replies: replies that wait for commits. A reply message contains several records, each of which
//  may wait for a log entry of its partition. The message is sent when all are committed; if some are late,
//  the others are sent without them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PENDING_REPLIES_H_INCLUDED
#define PENDING_REPLIES_H_INCLUDED

#include "base/buf.h"

//  Describes one reply record of a message; recorded during execution.
typedef struct {
    uint32_t offset, end; // Position in the message
    uint32_t partition;   // Local index
    uint8_t kind;         // reply_dep_kind_t
    bool confirms; // The voters must confirm it
    bool is_lazy;  // It may be sent before the commit, once its entry has a place in the log
    uint64_t id;          // Request id
    uint64_t seq;         // Log entry that must be committed before the reply may be sent; 0: none
} reply_dep_t;

typedef enum {
    REPLY_DEP_READ,   // Returned data: also needs a valid lease
    REPLY_DEP_WRITE,  // Changed data without a session
    REPLY_DEP_SESSION // Recorded in a session: the client can retry it
} reply_dep_kind_t;

typedef struct pending_reply pending_reply_t;

//  A waiting record, in the queue of its partition.
typedef struct {
    uint64_t seq;
    pending_reply_t *reply;
    uint32_t item;
} wait_t;

//  The waiting records of one partition, oldest first.
typedef struct {
    wait_t *waits; // A ring buffer; the size is a power of two
    uint32_t room, first, count;
} waits_t;

void
    waits_clear (waits_t *self);

//  All waiting replies of a storage, oldest first.
typedef struct {
    pending_reply_t *first, *last;
    uint64_t count;
    size_t bytes;
} pending_replies_t;

//  State of a waiting record.
typedef enum {
    PENDING_REPLIES_WAITS,
    PENDING_REPLIES_DONE,    // Committed: the reply is valid
    PENDING_REPLIES_REPLACE, // The outcome will not become known here
    PENDING_REPLIES_SENT     // Already sent
} pending_replies_state_t;

//  Copies body and frames. The marks whose `waits` (same index) is true become items. NULL if out of memory.
pending_reply_t *
    pending_replies_new (pending_replies_t *list, unsigned tag, const bytes_t *before, size_t before_count,
                         const buf_t *body, const reply_dep_t *marks, uint32_t mark_count, const bool *waits,
                         uint64_t records, uint64_t now);
void
    pending_replies_destroy (pending_replies_t *list, pending_reply_t *self);

//  Reserves space for `more` records. False: out of memory.
bool
    waits_reserve (waits_t *self, uint32_t more);
//  Records of a partition are released in order: a smaller seq is raised to that of the previous record.
void
    waits_add (waits_t *self, uint64_t seq, pending_reply_t *reply, uint32_t item);

//  Sets the state of an item that left its queue, unless it was given up before. True if it was the last.
bool
    pending_replies_settle (pending_reply_t *self, uint32_t item, pending_replies_state_t state);

//  Sets the question to the voters for the items whose mark has `confirms`.
void
    pending_replies_set_question (pending_reply_t *self, uint64_t question);
//  Returns that question, or 0 if the item needs none.
uint64_t
    pending_replies_question (const pending_reply_t *self, uint32_t item);

//  Makes the reply due whenever some of its records are ready, instead of when all are.
void
    pending_replies_split (pending_reply_t *self);
bool
    pending_replies_is_due (const pending_reply_t *self);

//  True if some records cannot be sent yet.
bool
    pending_replies_is_partial (const pending_reply_t *self);

//  Marks waiting items as PENDING_REPLIES_REPLACE. The reply is kept until its items have left their queues.
void
    pending_replies_give_up (pending_reply_t *self);

uint64_t
    pending_replies_since (const pending_reply_t *self);
pending_reply_t *
    pending_replies_next (const pending_reply_t *self);

//  Builds a message of all records that can be sent now: those that do not wait, committed ones, and
//  replacements, which `replace` appends. Each record is sent once. The message is in the empty buffer `out`
//  or in the reply itself, and is empty if there is nothing to send.
typedef void (pending_replies_replace_fn) (void *arg, const reply_dep_t *mark, buf_t *out);
bytes_t
    pending_replies_build (pending_reply_t *self, pending_replies_replace_fn *replace, void *arg, buf_t *out);

//  The frames in front of the body (the envelope). frames: room for PENDING_REPLIES_FRAMES_MAX; they point
//  into the reply.
#define PENDING_REPLIES_FRAMES_MAX 16
size_t
    pending_replies_before (const pending_reply_t *self, bytes_t *frames);
unsigned
    pending_replies_tag (const pending_reply_t *self);
uint64_t
    pending_replies_records (const pending_reply_t *self);

#endif
