//  intents: the keys that prepared transactions have locked.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INTENTS_H_INCLUDED
#define INTENTS_H_INCLUDED

#include "storage/requests/call.h"

#define INTENTS_RETRY_MS 2 // A transaction takes about a millisecond

//  The partition's up-to-date index of intents.
const lock_index_t *
    intents_index (storage_t *self, partition_t *part);
//  True if the call's partition has intents.
bool
    intents_any (const op_context_t *call);
//  True if an intent other than the conflict's own ones locks its key.
bool
    intents_conflict (storage_t *self, partition_t *part, const intent_conflict_t *conflict);
//  Answers an EXEC that may not: TRYAGAIN, or LOCKED for one that must not wait. Returns false.
bool
    intents_refuse (op_context_t *call, bool patient);
//  True if an intent locks this key, in any map.
bool
    intents_lock (storage_t *self, partition_t *part, bytes_t key);
//  True if a prepared transaction relies on the last holder of this lock, so that nobody else may get it yet.
bool
    intents_pin (storage_t *self, partition_t *part, bytes_t map, bytes_t key);
//  Frees the index of a partition that is not served to local readers, and so would not keep it current.
void
    intents_forget (storage_t *self, partition_t *part);
//  True if DESTROY may empty its map in `count` local partitions from `first` on. False: replied.
bool
    intents_admit_destroy (op_context_t *call, uint32_t first, uint32_t count);
//  The same for a DESTROY within a transaction, which passes the locks of the two holders in `own`.
[[nodiscard]] bool
intents_admit_destroy_record (op_context_t *call, bytes_t map, const uint64_t own[2], bool patient);
//  True if one of the partition's transactions may have been acknowledged before the call arrived, and has
//  not changed the call's map yet. A request that looks at many keys must then call
//  intents_await_acknowledged.
[[nodiscard]] bool
intents_hide_acknowledged (op_context_t *call, partition_t *part);
//  Parks the call until intents have ended, or replies TRYAGAIN.
void
intents_await_acknowledged (op_context_t *call);
//  Shows local readers which keys are locked. Call it after the partition's intents have changed, and to end
//  call_lock_readers.
void
    intents_publish (storage_t *self, partition_t *part);
//  Keeps local readers from seeing a part of several changes. Where replies wait, this is not needed: readers
//  ignore changes until they are committed.
static inline void
call_lock_readers (op_context_t *call)
{
    if (!call->storage->cluster.waits)
        read_guard_lock (call->partition->shared, READ_GUARD_ALL_KEYS);
}

//  Briefly keeps new transactions from being prepared, for a request that waits for the present ones to end.
void
intents_drain (partition_t *part, uint64_t now);
//  True while that lasts.
bool
intents_are_draining (const partition_t *part, uint64_t now);

//  The room that prepared transactions have been promised.
room_t
intents_promised (const storage_t *self);

//  Lets the partition's parked requests run, in order of arrival, if their keys are free.
void
intents_wake (storage_t *self, const partition_t *part);

#endif
