//  parking: all requests that wait at a storage actor (ADR 103). A handler that cannot answer yet names a
//  topic, and its request joins that topic's line. When the topic is signaled or the time is up, the request
//  is executed again, and either answers or keeps its place. Nothing here is replicated.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PARKING_H_INCLUDED
#define PARKING_H_INCLUDED

#include <sys/queue.h>

#include "base/hash_table.h"
#include "base/timer_heap.h"
#include "protocol/security/permission.h"
#include "call.h"

#define PARKED_MAX 65536 // Of each wait_kind_t, so that idle workers cannot crowd out locks or watches
#define PARKED_BYTES_MAX (256U << 20)
#define PARKED_FOREVER UINT64_MAX

typedef struct parked parked_t;
typedef struct wait_line wait_line_t;

//  How the requests of one feature wait. Only the kind is required.
typedef struct {
    wait_kind_t kind;
    size_t line_state_size;
    //  Calls parking_resume for the requests that a signal concerns. By default it concerns all of them.
    void (*serve) (storage_t *storage, wait_line_t *line, uint64_t now);
    //  Called when a request has left its line. The reason is OK if it was answered or dismissed, TIMEOUT,
    //  DENIED, MOVED, or UNAVAILABLE if its client has disconnected.
    void (*on_leave) (storage_t *storage, wait_line_t *line, parked_t *parked, unsigned reason, uint64_t now);
} wait_rules_t;

typedef struct {
    const wait_rules_t *rules;
    uint64_t topic, ms;
    size_t state_size;
} wait_for_t;

//  The requests with the same topic and rules, in order of arrival.
struct wait_line {
    hash_link_t link;
    TAILQ_ENTRY (wait_line) in_due;
    TAILQ_HEAD (, parked) requests;
    const wait_rules_t *rules;
    uint64_t amount; // The sum of the signals since it was last served
    uint32_t users;  // Running callbacks, which keep an empty line from being freed
    bool is_due;
    max_align_t state[]; // For the feature; starts as zeros
};

//  Features may read all fields, but change only `state`.
struct parked {
    heap_timer_t timer; // Must be first
    hash_link_t ticket;
    TAILQ_ENTRY (parked) in_line, in_partition;
    wait_line_t *line; // NULL once it has left
    partition_t *part; // NULL for WAIT_CHANGES, which spans partitions
    wait_kind_t kind;
    op_t op;
    bool stays, is_answered;
    uint64_t id, until;
    size_t size;
    bytes_t map, key;
    bytes_t record; // Empty if it cannot be executed without the rest of its message
    //  As in request_batch_t
    bytes_t session, *before;
    size_t before_count;
    uint64_t ack;
    unsigned tag;
    max_align_t state[]; // For the feature; starts as zeros
};

//  ------------------------------------------------------------------------------------------------
//  For handlers

//  Waits until the call's key changes, for `ms` in all, and then runs the handler again. Returns false if
//  the wait is over or impossible, in which case the handler has to answer. The next run finds a copy of
//  `state`, which may be empty, through call_resumed.
bool
call_wait_for_key (op_context_t *call, uint64_t ms, const void *state, size_t state_size);

//  Returns the call's request if it has been resumed from that kind of wait, and otherwise NULL.
parked_t *
call_resumed (const op_context_t *call, wait_kind_t kind);
//  False if the request's time is up, or if its sender cannot receive a late reply.
bool
call_can_wait (const op_context_t *call, wait_kind_t kind);
//  Parks the call's request. One that has been resumed keeps its place and its deadline. A WAIT_TICKET takes
//  over the place and state of the last request with the same option `ticket`, which outlive that request's
//  reply for a moment. Returns NULL, without replying, if there is no room.
parked_t *
call_wait (op_context_t *call, const wait_for_t *wait);
//  Replies BUSY after call_wait has failed.
void
call_refuse_wait (op_context_t *call);
//  Undoes call_wait.
void
call_cancel_wait (op_context_t *call, parked_t *parked);

//  ------------------------------------------------------------------------------------------------
//  Waking. Nothing is executed before the end of the turn, so these may be called in the middle of a change.

static inline uint64_t
parking_key_topic (const storage_t *storage, bytes_t map, bytes_t key)
{
    return hash_key (&storage->secret, key) ^ hash_mix (hash_key (&storage->secret, map));
}

static inline uint64_t
call_topic (const op_context_t *call)
{
    return parking_key_topic (call->storage, call->request->map, call->request->key);
}

static inline bool
parking_has_key_waits (const storage_t *storage)
{
    return storage->waiting[WAIT_KEY] | storage->waiting[WAIT_TICKET];
}

//  Has all lines of the topic served. For a key, the amount is the number of new elements.
void
parking_signal (storage_t *storage, uint64_t topic, uint32_t amount);
//  Signals all keys of a map in one partition.
void
parking_signal_map (storage_t *storage, const partition_t *part, bytes_t map);
//  Resumes a request no later than that time. Accepts NULL.
void
parking_wake_at (storage_t *storage, parked_t *parked, uint64_t at);
//  Ends a wait early. The request leaves its line, and is executed once more without the chance to wait.
void
parking_dismiss (storage_t *storage, parked_t *parked, uint64_t now);

//  ------------------------------------------------------------------------------------------------
//  For features with special rules

//  These three return NULL if there is none.
wait_line_t *
parking_find_line (const storage_t *storage, const wait_rules_t *rules, uint64_t topic);
parked_t *
parking_find_ticket (const storage_t *storage, uint64_t topic, uint64_t ticket);
//  The others follow through `in_partition`.
parked_t *
parking_first (const storage_t *storage, const partition_t *part);

//  Executes a request now, and returns true if it keeps waiting. Only wait_rules_t.serve may call this.
bool
parking_resume (storage_t *storage, parked_t *parked, uint64_t now);
//  Sends a reply to the request's sender.
void
parking_send (storage_t *storage, const parked_t *parked, const buf_t *body);
//  Frees a request without replying. Accepts NULL.
void
parking_remove (storage_t *storage, parked_t *parked, uint64_t now);
//  Replies with an error, and frees the request. The text may be NULL.
void
parking_refuse (storage_t *storage, parked_t *parked, unsigned status, const char *text, uint64_t now);

//  ------------------------------------------------------------------------------------------------
//  For the storage actor

typedef void (parking_execute_fn) (storage_t *storage, parked_t *parked, uint64_t now);

//  Returns false if out of memory.
bool
parking_open (storage_t *storage, parking_execute_fn *execute);
void
parking_close (storage_t *storage);

//  Resumes the requests that are due. Returns the milliseconds until the next call, which is 0 if there may
//  be new log entries to send.
uint64_t
parking_turn (storage_t *storage, bool has_lease, uint64_t now);
bool
parking_is_due (const storage_t *storage);
bool
parking_is_empty (const storage_t *storage);

//  Sends a partition's requests to its new primary.
void
parking_redirect (storage_t *storage, const partition_t *part, uint64_t now);
//  Ends long WAITs soon. Live gateways renew them, and those of a member that has gone silent expire.
void
parking_require_renewal (storage_t *storage, uint64_t now);
//  These two end the requests whose client has gone or has lost its permission. The callbacks receive the
//  first frame of request_batch_t.before.
typedef bool (parking_connected_fn) (void *arg, bytes_t route);
void
parking_check_connections (storage_t *storage, parking_connected_fn *is_connected, void *arg, uint64_t now);
void
parking_check_permissions (storage_t *storage, permission_fn *may, void *arg, uint64_t now);

bool
parking_is_full (const storage_t *storage, wait_kind_t kind);
size_t
parking_bytes (const storage_t *storage, wait_kind_t kind);
void
parking_report (const storage_t *storage, stats_t *stats);

#endif
