//  presence_steps: the state machine of a kept entry or an owned table. The renewer's thread runs it for
//  zgrid_presence_t, and the presence actor runs it on its own client. Times are on background_clock.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PRESENCE_STEPS_H_INCLUDED
#define PRESENCE_STEPS_H_INCLUDED

#include <zgrid_presence.h>

#include "background.h"
#include "client/rows/kept_rows.h"

#define PRESENCE_CLOSE_MS 2000u

typedef struct {
    zgrid_future_t *future; // NULL unless it is in flight
    uint64_t sent_at, due_at;
} presence_request_t;

//  What to keep.
typedef struct {
    const char *map;
    const zgrid_bytes_t *keys; // With if_free, it takes the first one that is free
    size_t key_count;
    zgrid_bytes_t value;
    uint32_t ttl_ms;
    bool if_free, has_rows;
} presence_spec_t;

typedef struct {
    char *map;
    zgrid_bytes_t *keys; // One block, which also has their bytes
    size_t key_count, key_index;
    kept_rows_t *rows; // NULL unless this is an owned table, which uses these in place of the three values
    buf_t value;   // The last one that the servers have accepted, or else the first one
    buf_t offered; // A new value that has been sent
    buf_t wanted;  // A newer one that has not
    bool has_offered, has_wanted;
    bool is_stored; // As of the last reply
    bool is_finished;
    bool if_free;         // It never displaces another entry
    bool has_failed;      // The last write has failed, so a successful renewal does not clear the error
    bool may_have_reset;  // An OWN with `reset` is unacknowledged, so a renewal may name an outdated table
    uint64_t instance;    // Lets the servers recognize this owner even if it has missed a reply
    uint64_t step;        // Of the last OWN
    //  The program's changes are numbered from 1, which stands for the first contents.
    uint64_t last_change, sent_change, stored_change;
    uint32_t ttl_ms;
    uint64_t token, version; // From the last write; 0 until one has succeeded
    presence_request_t write, renewal; // KEEP, OWN or UNKEEP; RENEW, which does not wait for a slow write
    bool is_removing;                  // UNKEEP has been sent
    zgrid_client_t *writer;            // Sends all writes from a large one until one succeeds, or NULL
    uint64_t fallback_at;              // When a large write stops waiting for the side client, or 0
    uint64_t lapses_at;
    uint64_t close_by; // 0 until the entry is to be removed
    zgrid_presence_state_t state;
    background_t work;
    int reason;      // The last result of presence_steps_error that `revision` covers
    int value_error; // Why the servers have rejected the latest value or a row, or ZGRID_OK
    char value_why[200];
    uint64_t error_count; // Counts rejected values and the final failure
    uint64_t revision;    // Changes whenever a waiting thread should look again
} presence_steps_t;

//  Initializes a zeroed state machine. After an error, it is finished and has the reason.
int
presence_steps_init (presence_steps_t *self, const zgrid_client_t *client, const presence_spec_t *spec);

//  Frees its memory. It must be finished, or never have been advanced.
void
presence_steps_clear (presence_steps_t *self);

//  Returns as zgrid_presence_set does.
int
presence_steps_set (presence_steps_t *self, zgrid_bytes_t value);

//  Returns ZGRID_OK if the program may change the rows, and otherwise as zgrid_presence_update does.
int
presence_steps_check_rows (const presence_steps_t *self);

//  Notes that the program has changed the value or the rows.
void
presence_steps_note_change (presence_steps_t *self);

static inline zgrid_bytes_t
presence_steps_key (const presence_steps_t *self)
{
    return self->keys ? self->keys[self->key_index] : zgrid_str ("");
}

//  Begins to remove the entry, which takes at most PRESENCE_CLOSE_MS.
void
presence_steps_close (presence_steps_t *self);

//  Marks the entry as down if it has not been renewed for a TTL.
void
presence_steps_check (presence_steps_t *self, uint64_t now);

//  Returns as zgrid_presence_wait does without waiting, for the changes up to this one.
int
presence_steps_status (const presence_steps_t *self, uint64_t change);

//  Returns as zgrid_presence_error does.
int
presence_steps_error (const presence_steps_t *self, char *why, size_t size);

//  Makes the next request due, because a server that has restarted may have lost the entry.
void
presence_steps_renew_now (presence_steps_t *self);

//  Handles a reply and sends what is due. Returns when to call it again, unless a reply arrives earlier.
uint64_t
presence_steps_advance (presence_steps_t *self, zgrid_client_t *client, uint64_t now);

#endif
