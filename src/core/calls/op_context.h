//  op_context: a record that is being executed, and the functions that the handlers of operations share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_CONTEXT_H_INCLUDED
#define OP_CONTEXT_H_INCLUDED

#include "collection/collection.h"
#include "partition/log_entry.h"
#include "state/map.h"

//  A record being executed.
typedef struct op_context {
    storage_t *storage;
    request_batch_t *batch;
    const request_t *request;
    options_t options;
    timestamps_t moment;
    map_t *map; // NULL: there is no such map
    partition_t *partition;
    store_t *store; // NULL: the map has nothing in this partition
    lookup_t place; // The key's place, also if absent; never an expired entry
    buf_t *out;
    reply_t *decoded; // If not NULL, simple replies are stored here instead of being encoded
    //  Copies and sessions
    unsigned status;  // Of the last reply
    size_t out_at;    // Offset of the reply in `out`
    size_t out_first; // The same for the first reply
    uint64_t before;  // The partition's sequence when it began
    uint64_t saw;     // Version of what was looked up, or of the last removal
    bool has_session;
    bool open;              // An entry is open in the partition's log
    bool settled;           // The reply waits only for `saw`: nothing was executed
    bool stale;             // A read that a backup may answer, and answers
    bool parked;            // The reply is delayed until the lock is granted
    bool lock_moves;        // A waiter may get the lock now
    bool grouped;           // Several changes share one log entry and version (write_set.h)
    bool watched;           // The change that call_open began belongs in the map's history
    const change_t *note;   // What the history gets in place of that change (watch_notes.h); may be NULL
    change_kind_t change;   // The kind with which it is logged
    bool decided;           // It ends a transaction that has been decided: nothing may prevent that
    bool is_below_min_sync; // Valid with `decided`: one of its maps has too few replicas
    bool frees;             // It frees space, so a full disk does not prevent it
    bool keeps_result;      // A retry needs the result whatever its size, because it cannot be read again
    bool forgets_result;    // A retry rebuilds the result, so it is not recorded
    uint8_t command;        // The cause of the changes, if it is not the operation (LOG_CAUSE_COLLECTION)
    uint8_t type;           // For call_open: the collection_type_t of the value
    uint64_t group_version; // Then: that version; 0: no change so far
    uint64_t group_bytes;   // Then: total size of stored values
    uint64_t group_copies;  // And of the strings that were copied only to make them mutable
    bool logs_values;       // Then: a new TTL is logged with its value for watchers, as far as there is room
    bool has_logged_value;
    size_t change_at;       // Then: offset of the last change in the log
    size_t entry_at;        // Offset of the entry in the log
    size_t result_room;     // Space reserved for the result in the entry
    request_key_t request_key;
    intent_conflict_t conflict; // Set when intents_allow returns false
    void (*const *handlers) (struct op_context *call); // For RUN: those of op.def, by operation
} op_context_t;

typedef void (op_fn) (op_context_t *call);

//  Updates the counters of the storage actor, and of the map if there is one.
#define CALL_COUNT(call, field)                                                                              \
    do {                                                                                                     \
        (call)->storage->stats.field++;                                                                      \
        if ((call)->map)                                                                                     \
            (call)->map->counts->field++;                                                                    \
    } while (0)

//  Counts a read of a key that does not exist, even if this actor has no entry of the map.
void
    call_count_miss (op_context_t *call);

//  call.c: replies, arguments, and the key of a call
void
call_answer (op_context_t *call, unsigned status, value_t value, uint64_t version);
//  Answers OK with a MessagePack value, or NOMEM if the buffer could not be filled.
void
call_answer_tree (op_context_t *call, const buf_t *tree);
//  This and the other functions that refuse a call return false, for the caller to return.
bool
call_refuse (op_context_t *call, unsigned status, const char *text);
bool
call_refuse_no_memory (op_context_t *call);
//  Counts a malformed request and refuses it.
bool
call_malformed (op_context_t *call, const char *why);
//  Replies TRYAGAIN: nothing was done, and it is worth repeating after `retry` milliseconds. Returns false.
bool
call_again (op_context_t *call, uint64_t retry);
//  The type of the entry at the call's place, as clients see it.
collection_type_t
call_type (const op_context_t *call);
//  Checks that the format level and the map allow collections. False: replied.
bool
call_has_collections (op_context_t *call);
//  Refuses a write to a map that has too few copies. Returns false.
bool
call_refuse_min_sync (op_context_t *call, bytes_t map);
//  True if the state of the disk forbids this change. A full disk still takes removals, which make room.
bool
call_is_halted (const op_context_t *call);
//  Refuses a change because it cannot be logged: for lack of memory, or as storage_halt says. Returns false.
bool
call_refuse_halt (op_context_t *call);
//  With config.durable ALWAYS the reply to this change of a map in ap mode waits until the disk has it.
void
call_await_disk (op_context_t *call);
//  Replies MOVED with the endpoint of the partition's owner.
void
reply_moved (storage_t *self, uint64_t id, uint32_t partition, buf_t *out);
//  Replies with it.
void
call_moved (op_context_t *call, uint32_t partition);
//  Replies TOOBIG with a text that has `size` and the limit.
bool
call_too_big (op_context_t *call, const char *what, uint64_t size, const char *limit, uint64_t most);
//  Replies with the size and returns false if a gateway's GET has not claimed the memory for that many bytes.
bool
call_fits_read_limit (op_context_t *call, uint64_t size);
//  Adds to a backup's reply how stale it may be.
void
call_add_age (const op_context_t *call, meta_t *meta);

//  The request's value, also if it is an attachment. False, and replied, if it is not bytes.
bool
call_value (op_context_t *call, bytes_t *value);
//  Parses a whole number from the request's value: integer or decimal text. False: neither.
bool
call_number (value_t value, int64_t *number);
//  The deadline from the options, or `otherwise`. False, and replied, if it is 0 or beyond the limit. *past:
//  it is already over.
bool
call_deadline (op_context_t *call, uint64_t otherwise, uint64_t *deadline, bool *past);
//  Continues the call with another record: its map, store and place; the entry may have expired.
void
call_turn_to (op_context_t *call, const request_t *request);
//  True if the entry at the place has expired or is idle; only the primary can tell the latter.
bool
call_is_over (const op_context_t *call, removal_t *reason);

//  Identifies the key at the call's place in storage_t.missing_keys.
uint64_t
call_missing_id (const op_context_t *call);

//  op_context.c: changes of the entry
//  Stores the value at the call's place with the next version, *version_p. If the deadline is `past`, removes
//  the entry instead. False, and replied, if the value is too large or memory is short.
bool
call_store (op_context_t *call, bytes_t first, bytes_t second, uint64_t deadline, bool past,
            uint64_t *version_p);
//  The part of call_store that checks no limits, and needs the store to exist.
typedef struct {
    bytes_t first, second;       // The value is their concatenation. A head has only the first
    collection_type_t type;      // Not COLLECTION_NONE for the head of a collection
    tree_draft_t *draft;         // The nodes that change with it. NULL: those of the old value are freed
    const draft_change_t *patch; // Logged instead of the value; may be NULL
    bool is_string_patch;        // `first` is not the value but a patch to it (string_write.h)
} call_value_t;
bool
call_put (op_context_t *call, const call_value_t *value, uint64_t deadline, uint64_t *version_p);
//  Like call_remove, but changes only the nodes in `draft`, which may be NULL.
bool
call_erase (op_context_t *call, tree_draft_t *draft, uint64_t *version_p);
//  The version that the next change gets, unless an eviction comes first.
uint64_t
call_next_version (const op_context_t *call);
//  Evicts entries so that a value of that size can be stored at the call's place. False, and replied, if
//  there is no room. Grouped calls do it before their first change, because an eviction has its own log
//  entry.
bool
call_make_room (op_context_t *call, size_t value_size);
//  Removes the entry if there is one; *version_p (may be NULL): the version of the removal. False, and
//  replied, without memory for the log entry.
bool
call_remove (op_context_t *call, uint64_t *version_p);
//  Sets the entry's deadline; 0: none. False as call_remove.
bool
call_set_deadline (op_context_t *call, uint64_t deadline);

//  Checks whether a record may be executed here and now. False: a refusal, or the recorded result, was sent.
bool
call_admit (op_context_t *call);
//  Starts the log entry of a change, before the data is changed. False: out of memory, an error was sent.
bool
call_open (op_context_t *call, change_kind_t kind, bytes_t first, bytes_t second, uint64_t deadline);
//  Reserves `bytes` more in the log entry after call_open. False: out of memory; the change is discarded, and
//  an error was sent.
bool
call_extend (op_context_t *call, size_t bytes);
//  Adds the change that call_open began to the history and the log tail, once it has its version.
void
call_record_change (op_context_t *call, bytes_t value, uint64_t deadline);
//  Changes a lock within the record's log entry. False: out of memory, and an error was sent.
bool
call_change_lock (op_context_t *call, const lock_change_t *change);
//  Closes the current group as a separate entry. This is a fault that tests inject (rule exec_whole).
void
call_split_group (op_context_t *call);
//  Completes the log entry, if one is open, before the call continues with another partition.
void
call_close (op_context_t *call);
//  Call after the operation: records the request in its session, closes its log entry, and marks what its
//  reply must wait for.
void
call_finish (op_context_t *call);
//  The same for an operation on all partitions of a standalone node.
void
call_finish_all (op_context_t *call);

//  storage_maps.c
//  Finds or creates the store of the call's map and partition. False: replied.
bool
call_make_store (op_context_t *call);
//  The same for another map. It is `held` until the caller ends that.
bool
call_hold_map (op_context_t *call, bytes_t name);
//  The deadline of an entry stored without a TTL: a new one, or one that keeps its TTL.
uint64_t
call_usual_deadline (const op_context_t *call);
uint64_t
call_kept_deadline (const op_context_t *call);

//  op_*.c: the handlers of op.def.
#define OP(name, number, routing, writes, repeatable, handler, answer, right, arguments, reply, statuses,    \
           purpose)                                                                                          \
    op_fn handler;
#include "wire/op.def"
#undef OP

//  op_key.c: calls the handler of the call's operation, unless it needs a string and finds a collection.
void
call_dispatch (op_context_t *call, op_fn *handler);

//  op_exec.c: checks that another map and key belong to the call's partition. False: replied.
bool
exec_check_place (op_context_t *call, const request_t *request);
//  Executes EXEC or PREVIEW, after call_admit.
void
exec_operation (op_context_t *call, op_fn *const handlers[OP_LIMIT]);

//  op_sequence.c: logs a change of a write set that concerns no entry. Returns false after replying.
bool
call_log_change (op_context_t *call, const change_t *change);

//  replica_lock.c: repeats the reply of log entry `seq` if it was not recorded for lack of memory.
void
lock_replay (op_context_t *call, uint64_t seq);
//  op_lock.c: executes LOCK and the related operations, after call_admit.
void
lock_operation (op_context_t *call, op_fn *handler);
//  Checks the call's HELD. Returns false after replying.
bool
call_check_holder (op_context_t *call);
//  Checks the option fence before the operation. False: replied, and it must not be executed.
bool
call_fence (op_context_t *call);
//  The same for the entry of another key of the partition.
bool
call_fence_key (op_context_t *call, bytes_t map, bytes_t key);
//  op_archive.c: whether the operation is possible while a backup is restored. False: replied.
bool
call_may_restore (op_context_t *call);
static inline bool
op_is_lock (unsigned op)
{
    return op >= OP_LOCK && op <= OP_LEASE;
}

//  Adds a change to the size of the log entry, which may exceed limits.value_max by `slack`. Returns false
//  after replying that `what` is too large.
bool
call_count_change (op_context_t *call, const char *what, uint64_t bytes, uint64_t slack);

#endif
