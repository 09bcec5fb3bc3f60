//  row_change: the value of a change of the kind `rows` (R116), and the notes about hashes that it is made
//  from (storage/writes/watch_notes.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef ROW_CHANGE_H_INCLUDED
#define ROW_CHANGE_H_INCLUDED

#include "base/buf.h"
#include "map_history.h"

typedef struct {
    bool reset, owned, loading;
} row_flags_t;

typedef struct {
    row_flags_t flags;
    bool has_commands;
    bool is_partial;  // It does not describe the change, so a follower has to read the hash
    bytes_t commands; // The encoded array; empty in a partial note
    bytes_t result;   // Of an increment, encoded
} hash_note_t;

//  Returns false unless the change has written a hash. A change without a note counts as partial.
bool
hash_note_read (const history_change_t *change, hash_note_t *note);

//  What the history records for a write to an owned table that has no note.
bytes_t
hash_note_of_owned_table (void);

//  Replaces `out` with the beginning of a value. The caller appends fields and values, and then passes the
//  result to row_change_end.
size_t
row_change_begin (buf_t *out, row_flags_t flags);
void
row_change_end (buf_t *out, size_t begin, uint32_t rows);

//  Replaces `out` with the value for a note.
void
row_change_of_note (buf_t *out, const hash_note_t *note);

#endif
