//  poll_rows: reads hashes for the watches with the option `rows` (replication 17).
//
//  Most changes of a hash have a note that says which rows they changed. After the others, such as RENAME or
//  the end of an owner's load, the watch *rereads* the hash from the table, as a snapshot does.
//  SPDX-License-Identifier: MPL-2.0
#ifndef POLL_ROWS_H_INCLUDED
#define POLL_ROWS_H_INCLUDED

#include "data/watches/row_change.h"
#include "data/watches/watch_poll.h"
#include "storage/maps/storage_state.h"

typedef struct {
    storage_t *storage;
    partition_t *part;
    const map_history_t *history;
    const watch_filter_t *filter;
} poll_rows_t;

typedef enum {
    REREAD_NONE,  // The notes suffice, or a small hash is still as the log entry has left it
    REREAD_LOAD,  // The log entry ends an owner's load
    REREAD_OTHER, // It has replaced a hash, which later transactions may have changed
} reread_t;

static inline bool
hash_note_needs_reread (const hash_note_t *note)
{
    return note->is_partial && !note->flags.loading;
}

bool
poll_rows_is_hash (const entry_t *entry);

//  What the log entry of record `number` needs, from that record on.
reread_t
poll_rows_classify (const poll_rows_t *self, uint32_t number);

//  True if the key of record `number` changes again up to log entry `until`. With `only_rereads`, other
//  changes do not count, and it may give up early.
bool
poll_rows_changes_again (const poll_rows_t *self, uint32_t number, uint64_t until, bool only_rereads);

//  Replaces `out` with the piece of a hash that begins at *row_p, and advances that, to 0 after the last
//  piece. The entry may be NULL, which counts as empty. Returns the number of rows.
uint32_t
poll_rows_read_piece (const poll_rows_t *self, entry_t *entry, row_flags_t flags, uint64_t *row_p,
                      buf_t *out);

#endif
