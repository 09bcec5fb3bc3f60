//  read_quorum: confirms reads without trusting a clock (replication 6).
//
//  A member whose clock has stood still cannot notice that it was replaced, so it asks. One question covers
//  all reads of a turn, and is sent after them. A voter answers it if its accepted view has the same
//  *standing* (view_standing) as the asker's. A failover changes the standing at a majority of the voters
//  first, so the answers of a majority prove that none had happened when the reads arrived.
//
//  A heartbeat that was sent after the reads proves the same once it has renewed the lease. That is slower,
//  but needs no storage actor at the voters, which a witness lacks.
//
//  A write that no backup acknowledges is confirmed in the same way, and counts as a read here.
//  SPDX-License-Identifier: MPL-2.0
#ifndef READ_QUORUM_H_INCLUDED
#define READ_QUORUM_H_INCLUDED

#include "cluster/membership/peer.h"
#include "storage/maps/storage_types.h"

//  Call after each new view. was_suspected: this member may have been replaced since the previous one.
void
read_quorum_follow_view (storage_t *self, bool was_suspected);

//  True if this member and the one that has forwarded a message with this `vote` are a majority. That
//  confirms only the reads in that message, because others may have begun after the vote was cast.
[[nodiscard]] bool
read_quorum_is_reached_by (const storage_t *self, uint64_t vote);

//  True if reads wait for a question that has not been sent yet.
[[nodiscard]] bool
read_quorum_must_ask (const storage_t *self);

//  Sends the question for the reads of this turn, if there were any.
void
read_quorum_ask (storage_t *self, uint64_t now);

//  Handles CONFIRM and CONFIRMED. Returns false if the message is malformed.
[[nodiscard]] bool
read_quorum_receive (storage_t *self, node_id_t from, const peer_message_t *message);

//  Looks at the lease, and repeats a question that is late. Returns the milliseconds until the next call.
[[nodiscard]] uint64_t
read_quorum_tick (storage_t *self, uint64_t now);

#endif
