//  kept_rows: the rows of an owned table, and which of them the next OWN must carry. Every row is in one of
//  seven lists, so no function here takes longer than one request is large, except to grow the index.
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEPT_ROWS_H_INCLUDED
#define KEPT_ROWS_H_INCLUDED

#include <zgrid_presence.h>

#include "base/buf.h"
#include "table_rows.h"

#define OWNED_PIECE_ROWS 1000u

typedef struct {
    size_t count, bytes;
    bool resets;
    bool is_loading;  // The table is not in a whole state after it
    bool is_complete; // It leaves nothing to send
    bool ends_load;   // It is complete, and no other load has begun since it was made
    bool only_frees;  // It leaves out the updates that would need memory
} owned_request_t;

typedef struct {
    row_list_t writes;
    row_list_t removals; // They must be stored together with writes, unless the table is loading
    row_list_t ahead;    // The removals of updates that only remove rows, which can go ahead of the rest
} unstored_rows_t;

typedef struct {
    table_rows_t rows; // Includes the removals that have not been acknowledged
    row_list_t stored;
    unstored_rows_t unsent, sent; // The sent ones are in the request
    owned_request_t request;      // The last one
    bool needs_reset;
    bool is_reset_in_doubt; // It may have been stored with rows, which an empty reset would undo
    bool is_splitting; // Requests are pieces until one is complete
    bool is_full;      // The servers had no memory for the last request
    unsigned open_loads; // Calls that are still adding rows, so that the table is incomplete anyway
    size_t piece_rows;
} kept_rows_t;

//  Returns NULL if out of memory.
kept_rows_t *
kept_rows_new (void);

void
kept_rows_destroy (kept_rows_t **self_p);

//  Returns ZGRID_OK, or ZGRID_MALFORMED or ZGRID_TOOBIG if these rows cannot be an update, or a load.
int
kept_rows_check (const zgrid_row_t *rows, size_t count, bool is_load);

//  Copies checked rows into a new list. Returns false if out of memory. This needs no lock.
bool
kept_rows_copy (row_list_t *list, const zgrid_row_t *rows, size_t count);

//  Frees what is left of such a list.
void
kept_rows_discard (row_list_t *list);

//  Takes over the rows of such a list. Returns false, and changes nothing, if out of memory.
bool
kept_rows_add (kept_rows_t *self, row_list_t *list, bool is_load);

//  Empties the table. Returns its rows, so that the caller can clear them without holding a lock.
table_rows_t
kept_rows_detach_all (kept_rows_t *self);

//  Makes all rows due again, because the servers have lost the table.
void
kept_rows_restart (kept_rows_t *self);

bool
kept_rows_has_unsent (const kept_rows_t *self);

//  Returns true if the servers are full, but a request that only frees memory can be sent.
bool
kept_rows_can_free (const kept_rows_t *self);

//  Chooses the rows of the next request. One of the last three functions must follow before the next call.
void
kept_rows_begin_request (kept_rows_t *self);

//  Adds the value of that request to `out`.
void
kept_rows_encode (const kept_rows_t *self, buf_t *out);

//  The request was stored.
void
kept_rows_acknowledge (kept_rows_t *self);

//  The request has failed with this status, or was not sent.
void
kept_rows_take_back (kept_rows_t *self, int status);

typedef enum { OWNED_SPLIT, OWNED_DROPPED, OWNED_STUCK } owned_shrink_t;

//  The request was too large. Makes the next one smaller, or drops its only row, or can do neither.
owned_shrink_t
kept_rows_shrink (kept_rows_t *self);

#endif
