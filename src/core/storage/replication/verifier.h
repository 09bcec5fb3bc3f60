//  verifier: checks that the replicas of each partition are equal, and repairs them if there is evidence of
//  which ones are right (replication 20). A primary leads the comparison of its partition, which is called a
//  pass. Each storage actor runs one pass at a time.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VERIFIER_H_INCLUDED
#define VERIFIER_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"

static inline bool
verifier_handles (peer_type_t type)
{
    return type == PEER_DIGEST_PLEASE || type == PEER_DIGEST || type == PEER_VERDICT;
}

//  Returns false if the message is malformed.
bool
verifier_receive (storage_t *storage, node_id_t from, const peer_message_t *message, uint64_t now);

//  Sends the digest that the primary has requested. Call it when a backup has applied the log entry
//  follower.digest_at, before it applies the next one.
void
verifier_send_digest (storage_t *storage, partition_t *part, uint64_t now);

//  Returns the milliseconds until the next step. While idle it returns UINT64_MAX and relies on the regular
//  replication tick, so that it causes no wakeups.
uint64_t
verifier_tick (storage_t *storage, uint64_t now);

//  True if a recent pass has found that the replicas differ, so that this one may be wrong.
bool
verifier_has_doubts (const storage_t *storage, const partition_t *part, uint64_t now);

void
verifier_close (storage_t *storage);

#endif
