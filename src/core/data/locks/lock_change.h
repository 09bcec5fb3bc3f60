//  lock_change: one change of a lock, as recorded in a partition's log (log_entry.h). Times are durations in
//  milliseconds.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOCK_CHANGE_H_INCLUDED
#define LOCK_CHANGE_H_INCLUDED

#include "holder.h"

#define LOCK_SESSION_SIZE 16 // SESSION_SIZE

//  Identifies a request, as in dedup.h.
typedef struct {
    uint8_t session[LOCK_SESSION_SIZE];
    uint64_t id;
} lock_request_t;

typedef enum {
    LOCK_WAITS,   // A client waits: lease, left (of the wait), request
    LOCK_GRANTED, // token, left (of the lease); number: the waiter it is granted to, 0: granted immediately
    LOCK_FREED,   // token was released, or (over) its lease expired
    LOCK_LEASED,  // token: its lease was changed to left
    LOCK_LEFT,    // number: that waiter is removed; over: its wait timed out, otherwise it did not reconnect
    LOCK_FENCE,   // token: the new fencing floor; 0: it is removed. See also `timed`
    LOCK_KINDS
} lock_kind_t;

typedef struct {
    lock_kind_t kind;
    bytes_t map, key;
    uint64_t left;
    uint64_t token;
    uint64_t number; // For a keep record, the owner's `instance`
    uint64_t lease;
    bool over;
    //  For a LOCK_FENCE: `number` is the table's clock, `lease` is its allowance, and `over` starts the
    //  floor's last hour. Without a token, the change only records the clock and the allowance.
    bool timed;
    bool has_request;
    lock_request_t request; // For WAITS, GRANTED and LEFT
    holder_t holder;        // For WAITS, GRANTED and LEASED
} lock_change_t;

//  The value of a change in the log: flags u64 (1: over, 2: timed, 4: holder), token u64, number u64, lease
//  u64, the holder if its flag is set, and optionally the request: session 16 bytes, id u64.
#define LOCK_VALUE_WITHOUT_HOLDER 56
#define LOCK_VALUE_MAX (LOCK_VALUE_WITHOUT_HOLDER + HOLDER_ENCODED_MAX)
size_t
    lock_change_encode (const lock_change_t *change, uint8_t value[LOCK_VALUE_MAX]);
//  The caller sets map, key, kind and left. False: malformed.
bool
    lock_change_decode (bytes_t value, lock_change_t *change);

#endif
