//  storage_limits: enforces the limits on memory and entries of the node and its maps, and raises alarms.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STORAGE_LIMITS_H_INCLUDED
#define STORAGE_LIMITS_H_INCLUDED

#include "map_limits.h"
#include "storage/budgets/room_verdict.h"
#include "storage/requests/call.h"

//  Makes room for an entry of `needed` bytes under the call's key, whose present entry is not evicted.
//
//  A write that cannot evict enough within its turn borrows the rest, if later ticks can evict that. While
//  more than a sixteenth of the limit is borrowed, the next such write gets ROOM_LATER. The exception is a
//  pipelined Redis command on a standalone node (`is_in_order` below), because the next command would
//  overtake it. The gateway limits how much of those it sends (command_order.c).
room_verdict_t
storage_make_room (const op_context_t *call, size_t needed);
//  The same for several entries at once, by their total growth: one function for the map's limits, one for
//  the node's.
room_verdict_t
storage_make_room_of_map (storage_t *self, const map_t *map, room_t room, bool is_in_order, uint64_t now);
room_verdict_t
storage_make_room_of_node (storage_t *self, room_t room, bool is_in_order, uint64_t now);
//  The same for an AP record from another member or the disk, which need not leave room for metadata, and
//  may exceed the limits by a sixteenth.
room_verdict_t
storage_make_room_for_merge (storage_t *self, room_t room, uint64_t now);
//  Replies TRYAGAIN for ROOM_LATER, and NOMEM for the other refusals. Returns false.
bool
call_refuse_room (op_context_t *call, room_verdict_t verdict);
//  Evicts, where the policies allow it, until there is this much room or a small fraction of each limit. The
//  map may be NULL, here and in the next function.
void
limits_make_headroom (storage_t *self, const map_t *map, room_t room, uint64_t now);
//  True if the limits still hold after a write set has added this many bytes. Evicts nothing.
bool
limits_admit_growth (storage_t *self, const map_t *map, uint64_t bytes, uint64_t now);
//  How much of the workers' reserve a transaction may use, in halves.
typedef enum { RESERVE_NONE, RESERVE_HALF, RESERVE_WHOLE } reserve_share_t;
//  True if this growth exceeds no limit by more than that share of the workers' reserve, which is a
//  sixteenth. In a cluster, the whole reserve of the node is twice as large. The map may be NULL.
bool
storage_fits_worker_reserve (const storage_t *self, const map_t *map, room_t room, reserve_share_t share);
//  The same for growth that adds no entries, whose limits may therefore be exceeded already.
bool
storage_bytes_fit_reserve (const storage_t *self, const map_t *map, uint64_t bytes, reserve_share_t share);
//  True if every limit on the map's bytes is enforced by eviction, and eviction is keeping up.
bool
storage_can_evict_later (storage_t *self, const map_t *map);
//  True while a large commit's excess over a limit is going away, because what it replaced is being freed.
bool
storage_is_returning_to_limits (const storage_t *self, uint64_t now);
//  Evicts nothing. Names the limit that this many new bytes would exceed even after eviction.
room_verdict_t
storage_check_evictable (storage_t *self, const map_t *map, uint64_t bytes, uint64_t now);
//  Records that a limit of the node has refused this many bytes.
void
storage_alarm_full (storage_t *self, uint64_t bytes, uint64_t now);
//  Records that there is no room for a partition's copy.
void
storage_alarm_copy (storage_t *self, uint64_t now);
//  Checks whether it would still be refused. Called once a tick.
void
storage_review_alarms (storage_t *self);

//  What the node's limit leaves for this actor: negative if it is exceeded, and INT64_MAX without a limit.
//  What large writes have borrowed counts as free, or one of them would make the node look full.
int64_t
limits_bytes_left (const storage_t *self);
//  Asks all actors for a grace (budgets.h) while this one takes part in a large commit. Called once a turn.
void
limits_report_intents (storage_t *self, uint64_t now);

//  Makes room for a chunk of this many bytes that a learner has received.
room_verdict_t
limits_admit_chunk (storage_t *self, const partition_t *part, uint64_t bytes, uint64_t now);
//  How many more bytes the learners of this actor could store without waiting.
uint64_t
limits_intake (const storage_t *self);
//  True if this many bytes may be stored without room, because other actors or members can evict as much and
//  are not far behind in doing so.
bool
limits_can_borrow (storage_t *self, uint64_t bytes, uint64_t now);

//  This actor's share of the memory that the node's limit leaves unused. It is huge if there is no limit.
uint64_t
limits_spare_bytes (const storage_t *self);

//  Creates and destroys the eviction state of maps.
void
limits_open (storage_t *self);
void
limits_close (storage_t *self);
//  Applies the view's settings of maps and partitions.
void
limits_refresh (storage_t *self);
//  The same for a new map. False without memory.
bool
limits_begin_map (storage_t *self, map_t *map);

//  The node's eviction policy.
map_policy_t
limits_policy (const storage_t *self);
//  True if the node or any map has a limit.
bool
limits_exist (const storage_t *self);
//  The most bytes that this actor could ever hold.
uint64_t
limits_most_bytes (const storage_t *self);
//  Repeats a limits_refresh that ran out of memory.
void
limits_retry_refresh (storage_t *self);
//  Tells the other actors what this one uses. Called once a turn.
void
limits_turn (storage_t *self, uint64_t now);

//  True if the node exceeds its memory limit by more than an actor may borrow from the others.
bool
limits_is_far_over (const storage_t *self);

#endif
