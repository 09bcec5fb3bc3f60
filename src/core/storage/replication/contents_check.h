//  contents_check: before a replica outside the in-sync set is replaced or dropped, this finds out whether it
//  has anything that its primary should have too (replication 20). If so, it is saved (diverged.h).
//
//  The replica sends a fingerprint of each committed entry, one batch at a time. The primary keeps no state.
//  It reports a conflict if the replica's commit index is beyond its log or in a range that it has skipped
//  (cluster/view/jumps.h), if it has other contents under the same version, or if it lacks a key although it
//  has removed nothing since. Entries that are merely older, and deadlines, never conflict. The holders of
//  locks and the fencing floors are compared in the same way, with the log entry that set them as their
//  version. If the primary does not answer a replica that has moved, an in-sync backup is asked instead.
//
//      batch       = group…
//      group       = name size u32, count u32, the map's name, fingerprint…
//      fingerprint = key hash u64, the lower half of the version u32, checksum of the value and type u32
//
//  `holders` and `fences` are lists of fingerprints, whose checksums cover the lock's name and the token.
//  Numbers are little endian.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONTENTS_CHECK_H_INCLUDED
#define CONTENTS_CHECK_H_INCLUDED

#include "replica.h"

static inline bool
contents_check_handles (peer_type_t type)
{
    return type == PEER_FINGERPRINTS || type == PEER_FINGERPRINTS_ACK;
}

//  Returns true if the replica's data may be discarded now. Otherwise it starts the check if necessary.
bool
contents_check_allows_discard (storage_t *self, partition_t *part, uint64_t now);

//  Call after diverged_on_leave if nothing else needs the replica, as after a move. Returns true if it must
//  stay until it has been checked.
bool
contents_check_keeps_surplus (const storage_t *self, partition_t *part);

//  Asks about an unanswered batch, and keeps a leaving member in the view until the replica has
//  been checked or saved. Call it regularly for each replica outside the in-sync set.
void
contents_check_tick (storage_t *self, partition_t *part, uint64_t now);

//  Returns false if the message is malformed.
bool
contents_check_receive (storage_t *self, node_id_t from, const peer_message_t *message, uint64_t now);

#endif
