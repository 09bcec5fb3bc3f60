//  replica_room: makes room for the data that other members send. Only primaries evict, through the log, so a
//  member either evicts from its own partitions or asks the primaries of its replicas to (replication 19).
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_ROOM_H_INCLUDED
#define REPLICA_ROOM_H_INCLUDED

#include "storage/maps/storage_state.h"

typedef enum {
    ROOM_READY,
    ROOM_LATER,  // Eviction will make room, so the data should be offered again
    ROOM_MISSING // Too little can be evicted
} room_verdict_t;

//  Makes room for a chunk of this many bytes that a learner has received.
room_verdict_t
replica_room_admit (storage_t *self, partition_t *part, uint64_t bytes, uint64_t now);

//  How many more bytes the learners of this actor could store without waiting.
uint64_t
replica_room_intake (const storage_t *self);

//  Sends a message to the partition's primary.
typedef bool (room_request_fn) (storage_t *self, const partition_t *part, peer_message_t *message);

//  Asks other primaries to evict if this actor's own partitions cannot make the room that it needs. Returns
//  true while it is short of room.
bool
replica_room_tick (storage_t *self, room_request_fn *send, uint64_t now);

//  PEER_EVICT, at the primary. UINT64_MAX keeps everything.
void
replica_room_on_request (storage_t *self, partition_t *part, room_t keep);

//  Evicts some of what other members have asked for. Returns true if there is more to do.
bool
replica_room_evict (storage_t *self, uint64_t now);

#endif
