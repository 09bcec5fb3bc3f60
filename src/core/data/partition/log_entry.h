//  log_entry: the effect of a write as one entry of a partition's log: a list of changes with final values,
//  and optionally the request with its result. Copies apply the changes; they evaluate no operation and read
//  no clock (replication 5).
//
//      entry   = size u32, session at u32 (0: none), change…, session
//      change  = kind u8, map size u8, reason u8, cause u8, key size u32, value size u32, left u64, map, key,
//                value
//      session = session 16 bytes, id u64, ack u64, result (a reply record) to the end
//
//  Numbers are little endian, as on x86 and ARM. left: TTL in milliseconds from now, 0: none. reason: of a
//  removal (removal_t); the collection_type_t if a PUT or PATCH stores a head; else 0. cause: for events
//  and tombstones; 0: unknown. LOG_ENTRY_WATCHED is added to the kind of a change that belongs in its map's
//  history.
//
//  The value of a PATCH is the version that it applies to (u64), followed by splices (data/tree/pages.h). If
//  an earlier change in the same log entry made that version, it is 0 and a checksum of the old value (u64)
//  follows. LOG_ENTRY_WHOLE_RESULT is added to `session at` if the result must be kept whatever its size.
//  Such a result may be a template (result_template.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_ENTRY_H_INCLUDED
#define LOG_ENTRY_H_INCLUDED

#include "base/buf.h"
#include "data/locks/lock_change.h"
#include "dedup.h"

typedef enum {
    CHANGE_PUT = 1,
    CHANGE_REMOVE,
    CHANGE_DEADLINE, // Only changes the TTL
    CHANGE_DESTROY,  // Empties the map in this partition
    CHANGE_FLOOR,    // left: the oldest era of valid sessions
    CHANGE_LOCK,     // Followed by the other kinds of lock_change.h, in order; value as there
    CHANGE_LIMIT = CHANGE_LOCK + LOCK_KINDS,
    CHANGE_RESTORE = 64, // value: entries of a backup, with their versions (replica_restore); left: `passed`
    CHANGE_WATCH, // Starts the map's history if `left` is 1, and otherwise ends it; without a map, ends all
    CHANGE_PATCH, // Changes a part of a collection's head or node
    CHANGE_STRING_PATCH, // value: as in base/string_patch.h
    //  Changes nothing, but describes the previous change for the history (storage/writes/watch_notes.h)
    CHANGE_NOTE,
    CHANGE_PUBLICATION, // key: a hash of a map and a key; value: an ID for storage/maps/last_publications.h
    //  value: the session, ID and ack of a committed transaction (data/partition/outcome.h)
    CHANGE_OUTCOME
} change_kind_t;

#define LOG_ENTRY_WATCHED 0x80u
#define LOG_ENTRY_WHOLE_RESULT 0x80000000u

//  True if `left` is the TTL that the key has afterwards.
static inline bool
change_sets_ttl (change_kind_t kind)
{
    return kind == CHANGE_PUT || kind == CHANGE_DEADLINE || kind == CHANGE_PATCH
           || kind == CHANGE_STRING_PATCH || kind == CHANGE_NOTE;
}

//  Why an entry was removed.
typedef enum {
    REMOVAL_DELETED, // By a request
    REMOVAL_EXPIRED, // Its TTL ended
    REMOVAL_IDLE,    // Unused for the map's idle time
    REMOVAL_EVICTED  // To free memory
} removal_t;

typedef struct {
    change_kind_t kind;
    removal_t reason; // For CHANGE_REMOVE
    uint8_t type;     // For CHANGE_PUT and CHANGE_PATCH: not 0 if the value is the head of a collection
    uint8_t cause;
    bool watched;
    bytes_t map, key, value;
    uint64_t left;
} change_t;

#define LOG_ENTRY_HEAD 8
#define LOG_ENTRY_CHANGE_HEAD 20
#define LOG_ENTRY_SESSION_HEAD (SESSION_SIZE + 16)

//  Size of an entry with one change and no session.
static inline size_t
log_entry_size (bytes_t map, size_t key_size, size_t value_size)
{
    return LOG_ENTRY_HEAD + LOG_ENTRY_CHANGE_HEAD + map.size + key_size + value_size;
}

//  To write an entry: begin, add changes and maybe a session, end. begin returns the entry's offset in out.
size_t
log_entry_begin (buf_t *out);
//  The value is the concatenation of first and second.
void
log_entry_change (buf_t *out, change_kind_t kind, bytes_t map, bytes_t key, bytes_t first, bytes_t second,
                  uint64_t left);
//  The cause of a change: an operation, and whether the request gave a TTL.
#define LOG_CAUSE_TTL 0x80u
#define LOG_CAUSE_COLLECTION 64 // Instead of an operation: this plus a collection_command_id_t
enum { LOG_CAUSE_SETBIT = 110, LOG_CAUSE_PFADD, LOG_CAUSE_PFMERGE, LOG_CAUSE_KEEP };
//  Commands that a gateway executes with several records. Only one of those has the command as its cause, and
//  the others are a STEP.
enum {
    LOG_CAUSE_SORT = 118,
    LOG_CAUSE_ZUNIONSTORE,
    LOG_CAUSE_ZINTERSTORE,
    LOG_CAUSE_ZDIFFSTORE,
    LOG_CAUSE_SUNIONSTORE = 122,
    LOG_CAUSE_SINTERSTORE,
    LOG_CAUSE_SDIFFSTORE,
    LOG_CAUSE_ZRANGESTORE,
    LOG_CAUSE_STEP
};
#define LOG_CAUSE_CREATED 127   // Instead of an operation: the PUT creates an entry of a companion
//  Operations numbered 64 and above are logged without a cause, because those values stand for commands.
static inline uint8_t
log_entry_cause_of (unsigned op, bool has_ttl)
{
    return (uint8_t) (op < LOG_CAUSE_COLLECTION ? op | (has_ttl ? LOG_CAUSE_TTL : 0) : 0);
}
//  Sets the cause of the change that begins at that offset of out.
void
log_entry_cause (buf_t *out, size_t at, uint8_t cause);
//  Sets change_t.type for the change that begins at that offset.
void
log_entry_set_type (buf_t *out, size_t at, unsigned type);
//  The same for the reason of a removal, which takes the place of the type.
static inline void
log_entry_set_reason (buf_t *out, size_t at, removal_t reason)
{
    log_entry_set_type (out, at, reason);
}
//  Sets LOG_ENTRY_WATCHED for the change that begins at that offset.
void
log_entry_set_watched (buf_t *out, size_t at);
//  Adds a change of a lock.
void
log_entry_lock (buf_t *out, const lock_change_t *change);
//  Converts it back. False: not a change of a lock.
bool
log_entry_lock_change (const change_t *change, lock_change_t *lock);
//  Adds a CHANGE_REMOVE with a reason; log_entry_change sets REMOVAL_DELETED.
void
log_entry_remove (buf_t *out, bytes_t map, bytes_t key, removal_t reason);
void
log_entry_session (buf_t *out, size_t begin, const request_key_t *request, bytes_t result);
//  Sets LOG_ENTRY_WHOLE_RESULT, after log_entry_session.
void
log_entry_keep_result (buf_t *out, size_t begin);
void
log_entry_end (buf_t *out, size_t begin);

//  Shortens the TTLs of a valid entry by the milliseconds that have passed since it was written. Leases of
//  locks stay: their holders could not extend them.
void
log_entry_age (uint8_t *entry, uint64_t passed);

//  Replaces `left` of a change that was read from that entry.
void
log_entry_set_left (uint8_t *entry, const change_t *change, uint64_t left);

//  True if two valid entries say the same, but for times to live.
bool
log_entry_agrees (bytes_t one, bytes_t other);

//  Reads the first entry in some bytes; false if incomplete or malformed.
typedef struct {
    bytes_t entry;           // The whole entry
    const uint8_t *at, *end; // Changes still to read
    bool has_session, whole_result;
    request_key_t request; // Valid if has_session
    bytes_t result;
} log_entry_t;
bool
log_entry_open (bytes_t bytes, log_entry_t *decoded);
//  The same for an entry that log_entry_open has accepted before. Its changes are not checked in advance.
bool
log_entry_reopen (bytes_t bytes, log_entry_t *decoded);

//  True if the first change of a valid entry is in this map. Much faster than log_entry_open.
static inline bool
log_entry_begins_with_map (bytes_t entry, bytes_t map)
{
    const size_t at = LOG_ENTRY_HEAD + LOG_ENTRY_CHANGE_HEAD;
    return entry.size >= at + map.size && entry.data[LOG_ENTRY_HEAD + 1] == map.size
           && memcmp (entry.data + at, map.data, map.size) == 0;
}

//  The next change; false when there is none.
bool
log_entry_next (log_entry_t *decoded, change_t *change);

#endif
