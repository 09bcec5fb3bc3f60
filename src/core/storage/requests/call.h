//  call: a record that is being executed, its arguments and its reply.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CALL_H_INCLUDED
#define CALL_H_INCLUDED

#include "data/collections/collection.h"
#include "data/partition/log_entry.h"
#include "storage/maps/map.h"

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
    //  Copies and sessions. The fields from here to `result_room` start as zero.
    unsigned status;  // Of the last reply
    size_t out_at;    // Offset of the reply in `out`
    size_t out_first; // The same for the first reply
    uint64_t before;  // The partition's sequence when it began
    uint64_t saw;     // Version of what was looked up, or of the last removal
    bool has_session;
    bool open;              // An entry is open in the partition's log
    bool settled;           // The reply waits only for `saw`: nothing was executed
    bool stale;             // A read that a backup may answer, and answers
    bool parked;            // The request waits, and is answered later
    bool lock_moves;        // A waiter may get the lock now
    bool grouped;           // Several changes share one log entry and version (write_set.h)
    bool watched;           // The change that call_open began belongs in the map's history
    const change_t *note;   // What the history gets in place of that change (watch_notes.h); may be NULL
    change_kind_t change;   // The kind with which it is logged
    bool decided;           // It ends a transaction that has been decided: nothing may prevent that
    bool is_below_min_sync; // Valid with `decided`: one of its maps has too few replicas
    bool only_reads;        // It is an EXEC that needs no min_sync
    bool moves_oversize;    // It is an EXEC with the option `oversize` (request_limits.h)
    bool frees;             // It frees space, so a full disk does not prevent it
    bool is_quiet;          // The change does not concern the requests that wait for its key
    bool keeps_result;      // It pops, so its result is kept whole even without an ack
    bool has_overwritten;   // It is an EXEC that may have replaced or removed a value
    bool forgets_result;    // A retry rebuilds the result, so it is not recorded
    uint8_t command;        // The cause of the changes, if it is not the operation (LOG_CAUSE_COLLECTION)
    uint8_t type;           // For call_open: the collection_type_t of the value
    uint64_t group_version; // Then: that version; 0: no change so far
    uint64_t group_bytes;   // Then: total size of stored values
    uint64_t group_copies;  // And of the strings that were copied only to make them mutable
    bool logs_values;       // Then: a new TTL is logged with its value for watchers, as far as there is room
    bool has_logged_value;
    timestamps_t as_of;     // See call_as_of; zeros: its own moment
    size_t change_at;       // Then: offset of the last change in the log
    size_t entry_at;        // Offset of the entry in the log
    size_t result_room;     // Space reserved for the result in the entry
    request_key_t request_key;
    intent_conflict_t conflict; // What a request that waits at the gate is waiting for
    void (*const *handlers) (struct op_context *call); // For RUN: those of op.def, by operation
} op_context_t;

typedef void (op_fn) (op_context_t *call);

//  Updates the counters of the storage actor, and of the map if there is one.
#define CALL_COUNT(call, field)                                                                              \
    do {                                                                                                     \
        (call)->storage->stats->field++;                                                                     \
        if ((call)->map)                                                                                     \
            (call)->map->counts->field++;                                                                    \
    } while (0)

void
call_answer (op_context_t *call, unsigned status, value_t value, uint64_t version);
//  Answers OK with a MessagePack value, or NOMEM if the buffer could not be filled.
void
call_answer_tree (op_context_t *call, const buf_t *tree);
//  This and the other functions that refuse a call return false, for the caller to return.
bool
call_refuse (op_context_t *call, unsigned status, const char *text);
//  Names a reason, on which the receiver may act (protocol/refusal.h).
bool
call_refuse_with (op_context_t *call, unsigned status, refusal_t reason, const char *text);
//  The same for a reason whose text does not vary.
bool
call_refuse_for (op_context_t *call, refusal_t reason);
//  For a failed allocation, as opposed to a limit that has been reached.
bool
call_refuse_no_memory (op_context_t *call);
//  Raises the alarm for a failed allocation, without replying.
void
call_note_no_memory (const op_context_t *call);

//  True if a retry gets the result whatever its size. Without an ack that is limited to pops, because a
//  client that never sends one would fill the memory with old values.
bool
call_keeps_whole_result (const op_context_t *call);
//  Reserves the memory that keeps a reply of this size for retries. To be called while the change can still
//  be undone. Returns false if out of memory, without replying.
bool
call_reserve_result (op_context_t *call, size_t size);
//  Counts a malformed request and refuses it.
bool
call_malformed (op_context_t *call, const char *why);
//  Replies TRYAGAIN: nothing was done, and it is worth repeating after `retry` milliseconds. Returns false.
bool
call_again (op_context_t *call, uint64_t retry);
//  The type of an entry, as clients see it.
collection_type_t
storage_entry_type (const storage_t *self, const entry_t *entry);
//  The same for the entry at the call's place, which may be missing.
collection_type_t
call_type (const op_context_t *call);
//  Checks that the map can hold collections. False: replied.
bool
call_has_collections (op_context_t *call);
//  Refuses a write to a map that has too few copies. Returns false.
bool
call_refuse_min_sync (op_context_t *call, bytes_t map);
//  Replies MOVED with the endpoint of the partition's owner.
void
reply_moved (storage_t *self, uint64_t id, uint32_t partition, buf_t *out);
//  Replies with it.
void
call_moved (op_context_t *call, uint32_t partition);
//  Replies TOOBIG with a text that has `size` and the limit.
bool
call_too_big (op_context_t *call, const char *what, uint64_t size, const char *limit, uint64_t most);
//  The same for limits.value_max.
bool
call_exceeds_value_max (op_context_t *call, const char *what, uint64_t size);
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
//  The moment from which a write's TTLs, delays and stream IDs count. For a transaction that was acknowledged
//  when it was prepared, that is the earlier moment of its preparation.
static inline timestamps_t
call_as_of (const op_context_t *call)
{
    return call->as_of.wall ? call->as_of : call->moment;
}
//  The deadline for a TTL from that moment. It is never over yet, so that later records still see the entry.
static inline uint64_t
call_deadline_after (const op_context_t *call, uint64_t ttl)
{
    uint64_t deadline = call_as_of (call).now + ttl;
    return deadline > call->moment.now ? deadline : call->moment.now + 1;
}
//  Continues the call with another record: its map, store and place; the entry may have expired.
void
call_turn_to (op_context_t *call, const request_t *request);
//  True if the entry at the place has expired or is idle; only the primary can tell the latter.
bool
call_is_over (const op_context_t *call, removal_t *reason);

//  A write counts as an access even if it changes nothing, as in Redis.
static inline bool
call_has_idle_timer (const op_context_t *call)
{
    return call->place.entry && atomic_load_explicit (&call->map->idle, memory_order_relaxed);
}
static inline void
call_restart_idle_timer (op_context_t *call)
{
    entry_touch (call->place.entry, storage_access_clock (call->storage));
}

//  Identifies the key at the call's place in storage_t.missing_keys.
uint64_t
call_missing_id (const op_context_t *call);

//  op_*.c: the handlers of op.def.
#define OP(name, number, routing, writes, repeatable, handler, ...) op_fn handler;
#include "protocol/op.def"
#undef OP

//  Adds a use of a key to the statistics of hot keys.
void
storage_sample_key (storage_t *self, bytes_t map, bytes_t key, bool writes, uint64_t now);

//  A string counts as one element, and a missing entry as none.
static inline uint32_t
entry_elements (const entry_t *entry)
{
    return !entry ? 0 : entry_is_collection (entry) ? collection_count (entry_value (entry)) : 1;
}

#endif
