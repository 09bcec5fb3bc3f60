//  held_replies: sends the replies that have waited for a commit, or for the voters.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HELD_REPLIES_H_INCLUDED
#define HELD_REPLIES_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

#define REPLICA_LATE 20        // Milliseconds until a reply is sent without its uncommitted records
#define REPLICA_GIVE_UP 5000 // Milliseconds until the outcome of uncommitted records is reported as unknown

//  The number of a question to the voters (read_quorum.h) is its millisecond, and then a counter.
static constexpr unsigned QUESTION_TIME_SHIFT = 10;

//  True if this member can confirm a reply on the spot, because it is the only voter.
[[nodiscard]] bool
replica_votes_alone (const storage_t *self);
//  Returns the question that a reply has to wait for if its request had arrived by `now`.
[[nodiscard]] uint64_t
replica_next_question (storage_t *self, uint64_t now);

//  Sends the ready records of the replies that are split (request_batch_t.split).
void
replica_send_ready_replies (storage_t *self);
//  Sends late replies without their uncommitted records, and gives up those that are very late.
void
replica_late (storage_t *self, uint64_t now);
//  Releases the replies that waited for what is committed.
void
replica_answer (storage_t *self, partition_t *part);
//  Fails all waiting replies of the partition: their outcome will not become known here.
void
replica_abandon (storage_t *self, partition_t *part);
//  Releases the replies that waited for that question to the voters, or for an earlier one.
void
replica_confirm_reads (storage_t *self, uint64_t question);
//  Fails all replies that wait for the voters: reads with TRYAGAIN, and writes with MAYBE.
void
replica_abandon_reads (storage_t *self);
void
replica_release (storage_t *self, pending_reply_t *reply);

#endif
