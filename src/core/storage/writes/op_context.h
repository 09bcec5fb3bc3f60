//  op_context: admits a call, changes its entry, and logs the change.
//  SPDX-License-Identifier: MPL-2.0
#ifndef OP_CONTEXT_H_INCLUDED
#define OP_CONTEXT_H_INCLUDED

#include "storage/companions/draft.h"
#include "storage/requests/call.h"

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
//  True if replicas accept the call's log entry together with a result of this size.
bool
call_can_log_result (const op_context_t *call, size_t size);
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

//  Adds a change to the size of the log entry, which may exceed limits.value_max by `slack`. Returns false
//  after replying that `what` is too large.
bool
call_count_change (op_context_t *call, const char *what, uint64_t bytes, uint64_t slack);

//  True if the state of the disk forbids this change. A full disk still takes removals, which make room.
bool
call_is_halted (const op_context_t *call);
//  Refuses a change because it cannot be logged: for lack of memory, or as storage_halt says. Returns false.
bool
call_refuse_halt (op_context_t *call);
//  With config.durable ALWAYS the reply to this change of a map in ap mode waits until the disk has it.
void
call_await_disk (op_context_t *call);
//  The session of the record, or else of the WITH before it. It is empty if there is none.
bytes_t
call_session (const op_context_t *call);

//  A condition or record of an EXEC.
typedef struct {
    request_t request; // Of a condition: its map and key
    uint64_t version;  // Of a condition
} exec_item_t;

#endif
