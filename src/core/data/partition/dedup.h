//  dedup: remembers the requests that a partition has executed, so that a retry is not executed again
//  (replication 8; Lee et al., "Implementing linearizability at large scale and low latency" (RIFL), 2015).
//  All copies of a partition hold the same sessions, because only log entries change them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DEDUP_H_INCLUDED
#define DEDUP_H_INCLUDED

#include "base/buf.h"
#include "base/prefetch.h"
#include "base/lazy_free.h"

#ifndef SESSION_SIZE
#    define SESSION_SIZE 16 // session_id.h; must equal the one in storage.h
#endif
#define SESSION_RANDOM 10
#define SESSION_WINDOW 65536           // Unacknowledged requests per session and partition
#define SESSION_ENDED UINT64_MAX       // As an ack, it ends the session
#define SESSION_RESULT_INLINE 24       // Results up to this size are always stored
#define SESSION_RESULT_SMALL 256       // Results up to this size are not worth freeing before their requests
#define SESSION_RESULT_MAX 65536       // Larger results are stored only by dedup_record_whole
#define SESSION_RESULTS_MAX (1u << 20) // Of all results of one session
#define SESSION_TOTAL_MAX (3840u << 20) // Including whole results, so that the sum fits in 32 bits

//  Identifies a request; a retry has the same key.
typedef struct {
    uint8_t session[SESSION_SIZE];
    uint64_t id;
    uint64_t ack; // All ids below it are answered
} request_key_t;

typedef struct dedup {
    struct session_table **tables; // One for each era that has sessions, oldest first
    uint32_t tables_count, tables_room;
    //  The session that was changed last, and its table. A router sends all its writes under one session.
    struct session *recent;
    struct session_table *recent_table;
    uint32_t floor; // Sessions of older eras have been dropped
    uint64_t count; // Sessions, including those that have ended
    size_t bytes;       // Total memory
    lazy_queue_t *lazy; // Frees memory in the background; NULL: immediately
} dedup_t;

//  Loads what the next write will probably need.
PREFETCH_INLINE void
dedup_prefetch (const dedup_t *self)
{
    __builtin_prefetch (self->recent_table, 1);
    for (uintptr_t line = 0; line < 3; line++)
        __builtin_prefetch ((const void *) ((uintptr_t) self->recent + line * 64), 1);
}

static inline uint32_t
dedup_era (const uint8_t session[SESSION_SIZE])
{
    return (uint32_t) session[0] << 24 | (uint32_t) session[1] << 16 | (uint32_t) session[2] << 8
           | session[3];
}

//  Removes all sessions; keeps `lazy`.
void
dedup_clear (dedup_t *self);

typedef enum {
    REQUEST_NEW,
    REQUEST_KNOWN,   // Already executed: see request_done_t
    REQUEST_STALE,   // The client has already acknowledged the reply
    REQUEST_EXPIRED, // The session has ended, or is too old and may have been dropped
    REQUEST_FULL     // The session has too many unacknowledged requests
} request_verdict_t;

//  result is valid until the sessions change. Empty: it was too large to store; seq is valid.
typedef struct {
    uint64_t seq; // Of its log entry
    bytes_t result;
    bool has_room;   // For REQUEST_NEW: dedup_reserve is not needed
    uint32_t stored; // For REQUEST_NEW: the size of the session's results, before this request's ack
} request_done_t;

//  Looks up a request. Requests acknowledged by this one no longer count against the limits.
request_verdict_t
dedup_find (const dedup_t *self, const request_key_t *request, request_done_t *done);

//  The results that a session keeps even after a request's ack has been applied.
typedef struct {
    uint64_t bytes;
    bool has_earlier; // Some of them belong to requests with lower IDs
} dedup_backlog_t;

dedup_backlog_t
dedup_backlog (const dedup_t *self, const request_key_t *request);

//  Reserves memory, so that recording this request needs more only for its result. False: out of memory.
bool
dedup_reserve (dedup_t *self, const request_key_t *request);

//  The same for `count` requests of this request's session.
bool
dedup_reserve_many (dedup_t *self, const request_key_t *request, uint32_t count);

//  True if the limits allow dedup_record to store a result of this size.
bool
dedup_has_room (const dedup_t *self, const request_key_t *request, size_t size);

//  Records that a request was executed as log entry seq, and drops requests below its ack. The result is not
//  stored if it is too large. No effect if the request is known or its session expired.
//  False: out of memory, and the request is not recorded.
bool
dedup_record (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result);

//  The same for a result that cannot be read again, such as a popped element. It is stored whatever its
//  size. A primary refuses such requests before a session can exceed SESSION_TOTAL_MAX.
bool
dedup_record_whole (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result);

//  A request without a result is replayed as OK. So a failure whose result might not be kept is recorded as
//  its status alone, which fits in `room` and is kept even when memory is full.
bytes_t
dedup_status_only (uint64_t id, unsigned status, uint8_t room[SESSION_RESULT_INLINE]);

//  Frees the result of a request, which stays known with its status.
void
dedup_drop_result (dedup_t *self, const uint8_t session[SESSION_SIZE], uint64_t id);

//  Notes that a stored result holds no popped element, so that snapshots can pass that on.
void
dedup_mark_old_value (dedup_t *self, const request_key_t *request);

//  The part of `bytes` that results take, apart from those that are stored inline.
size_t
dedup_result_bytes (const dedup_t *self);

//  A primary cannot undo a request whose result it fails to store. So it sets memory aside beforehand, which
//  the result takes if its own allocation fails. Initialize with zeros.
typedef struct {
    uint8_t *block;
    size_t size;
} dedup_spare_t;

bool
dedup_spare_grow (dedup_spare_t *self, size_t size);
void
dedup_spare_clear (dedup_spare_t *self);

//  Makes the spare large enough for a result of this size. False: out of memory.
static inline bool
dedup_spare_reserve (dedup_spare_t *self, size_t size)
{
    return size <= self->size || dedup_spare_grow (self, size);
}

//  Like dedup_record, or like dedup_record_whole if `whole` is set. It cannot fail after dedup_reserve.
bool
dedup_record_with_spare (dedup_t *self, const request_key_t *request, uint64_t seq, bytes_t result,
                         bool whole, dedup_spare_t *spare);

//  Like dedup_record, for the value of a CHANGE_OUTCOME. The result is that of a committed transaction.
bool
dedup_record_commit (dedup_t *self, bytes_t outcome, uint64_t seq);

//  True if the session is known and has not ended.
bool
dedup_is_open (const dedup_t *self, const uint8_t session[SESSION_SIZE]);

//  True if dedup_raise_floor would drop something.
bool
dedup_has_older (const dedup_t *self, uint32_t era);

//  Drops the sessions of older eras. With `lazy`, the time does not depend on their number.
void
dedup_raise_floor (dedup_t *self, uint32_t era);

//  Encodes sessions for another replica to merge, from position `from` up to `to` (0 for the end), or until
//  it has added `most` bytes. Returns the next position, or 0 at the end. Positions survive all changes.
//  A session must fit in one chunk, so results beyond the usual limits are left out. Their requests are
//  appended to `omitted` as request_key_t, unless that is NULL.
uint64_t
dedup_encode (const dedup_t *self, uint64_t from, uint64_t to, size_t most, buf_t *out, buf_t *omitted);
//  False: malformed (some sessions may be merged), or out of memory.
bool
dedup_merge (dedup_t *self, bytes_t encoded);

//  Encodes the results of omitted requests: as many as fit in `most` bytes, but at least one. It skips those
//  that have been acknowledged. Returns the number of requests that it has dealt with.
size_t
dedup_encode_results (const dedup_t *self, const request_key_t *requests, size_t count, size_t most,
                      buf_t *out);
bool
dedup_results_are_sound (bytes_t encoded);

//  Adds such results to the requests that are known without them, and changes nothing else. So the remains of
//  a damaged chunk can do no harm. `added`, unless it is NULL, is called for each result that it has stored.
//  Returns false if out of memory.
typedef void (dedup_added_fn) (void *arg, const request_key_t *request, size_t size, bool is_old_value);
bool
dedup_merge_results (dedup_t *self, bytes_t encoded, dedup_added_fn *added, void *arg);

//  Equal for equal content.
uint64_t
dedup_digest (const dedup_t *self);

#endif
