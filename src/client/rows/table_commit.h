//  table_commit: collects the changes of one commit apart from a followed table, and then applies them in a
//  step that cannot fail. It keeps only the last state of each key and row, so a commit that spans many
//  replies needs no more memory than its result. A snapshot is a commit that replaces the whole table.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TABLE_COMMIT_H_INCLUDED
#define TABLE_COMMIT_H_INCLUDED

#include <zgrid_table.h>

#include "base/buf.h"
#include "table_rows.h"

typedef struct {
    table_rows_t staged; // Once the commit is applied, this keeps whatever `changes` still points into
    row_list_t order;    // The staged entries, in the order of their last changes
    bool is_snapshot;
    //  table_commit_prepare sets the rest.
    buf_t changes;           // Array of zgrid_table_change_t
    uint64_t entries, bytes; // The size of the table after the commit
} table_commit_t;

//  Frees the previous commit, and begins an empty one. `self` must be zeroed at first, and must not move.
void
table_commit_reset (table_commit_t *self, bool is_snapshot);

//  Adds a change of any kind but ROW_HASH. Returns ZGRID_OK or ZGRID_NOMEM.
int
table_commit_add (table_commit_t *self, row_kind_t kind, zgrid_bytes_t key, zgrid_bytes_t value);

//  Adds a change of the kind `rows`, with its encoded value. Also returns ZGRID_WRONGTYPE if that is invalid.
int
table_commit_add_rows (table_commit_t *self, const table_rows_t *table, zgrid_bytes_t key, bytes_t encoded);

//  Compares the commit with the table, whose contents do not change. It lists the differences if `lists` is
//  true. Returns false if out of memory.
bool
table_commit_prepare (table_commit_t *self, table_rows_t *table, bool lists);

//  Applies a prepared commit. Its changes stay valid until it is reset, which must come next.
void
table_commit_apply (table_commit_t *self, table_rows_t *table);

#endif
