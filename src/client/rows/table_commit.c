//  table_commit: see table_commit.h.
//  SPDX-License-Identifier: MPL-2.0
#include "table_commit.h"

#include "base/msgpack_reader.h"

#define S_EMPTY ((zgrid_bytes_t) { "", 0 })

typedef struct {
    bool resets, is_owned, is_loading;
    bytes_t rows; // The encoded array of fields and values
} rows_change_t;

void
table_commit_reset (table_commit_t *self, bool is_snapshot)
{
    table_rows_clear (&self->staged);
    buf_clear (&self->changes);
    row_list_init (&self->order);
    self->is_snapshot = is_snapshot;
}

//  ------------------------------------------------------------------------------------------------
//  Collecting

static void
s_discard (table_row_t *row)
{
    if (row)
        row_list_remove (row);
    table_row_free (row);
}

//  Adds a row to `rows`, and to `order` unless that is NULL. Only partial contents must remember a removal.
static int
s_stage (table_rows_t *rows, row_list_t *order, bool is_partial, table_row_t *row)
{
    if (!row || !table_rows_reserve (rows)) {
        table_row_free (row);
        return ZGRID_NOMEM;
    }
    s_discard (table_rows_put (rows, row));
    if (row->kind == ROW_REMOVED && !is_partial) {
        table_rows_detach (rows, row);
        table_row_free (row);
    } else if (order)
        row_list_append (order, row);
    return ZGRID_OK;
}

int
table_commit_add (table_commit_t *self, row_kind_t kind, zgrid_bytes_t key, zgrid_bytes_t value)
{
    return s_stage (&self->staged, &self->order, !self->is_snapshot, table_row_new (kind, key, value));
}

static bool
s_parse_rows_change (bytes_t encoded, rows_change_t *change)
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t pairs;
    if (!mp_map (&reader, &pairs))
        return false;
    while (pairs--) {
        bytes_t name, value;
        if (!mp_bytes (&reader, &name) || !mp_raw (&reader, &value))
            return false;
        bool is_true = bytes_is (value, "\xc3");
        if (bytes_is (name, "reset"))
            change->resets = is_true;
        else if (bytes_is (name, "owned"))
            change->is_owned = is_true;
        else if (bytes_is (name, "loading"))
            change->is_loading = is_true;
        else if (bytes_is (name, "rows"))
            change->rows = value;
    }
    return change->rows.size > 0;
}

static int
s_stage_rows (table_hash_t *hash, bytes_t encoded)
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t count;
    int status = mp_array (&reader, &count) && count % 2 == 0 ? ZGRID_OK : ZGRID_WRONGTYPE;
    for (; status == ZGRID_OK && count; count -= 2) {
        bytes_t name;
        mp_token_t token;
        if (!mp_bytes (&reader, &name) || !mp_next (&reader, &token)
            || (token.kind != MP_BYTES && token.kind != MP_NIL))
            return ZGRID_WRONGTYPE;
        zgrid_bytes_t field = { name.data, name.size };
        table_row_t *row = token.kind == MP_NIL
                               ? table_row_new (ROW_REMOVED, field, S_EMPTY)
                               : table_row_new (ROW_VALUE, field,
                                                (zgrid_bytes_t) { token.bytes.data, token.bytes.size });
        status = s_stage (&hash->rows, NULL, hash->is_partial, row);
    }
    return status;
}

int
table_commit_add_rows (table_commit_t *self, const table_rows_t *table, zgrid_bytes_t key, bytes_t encoded)
{
    rows_change_t change = { .resets = false };
    if (!s_parse_rows_change (encoded, &change))
        return ZGRID_WRONGTYPE;
    table_row_t *entry = table_rows_find (&self->staged, key);
    if (entry && entry->hash && !change.resets)
        table_rows_detach (&self->staged, entry); // It is staged again below, with its new size
    else {
        const table_row_t *old = entry || change.resets || self->is_snapshot ? NULL
                                                                             : table_rows_find (table, key);
        if (!(entry = table_row_new (ROW_HASH, key, S_EMPTY)))
            return ZGRID_NOMEM;
        entry->hash->is_partial = old && old->hash;
    }
    entry->hash->is_owned = change.is_owned;
    entry->hash->is_loading = change.is_loading;
    int status = s_stage_rows (entry->hash, change.rows);
    return s_stage (&self->staged, &self->order, true, entry) == ZGRID_OK ? status : ZGRID_NOMEM;
}

//  ------------------------------------------------------------------------------------------------
//  Comparing

//  `row` is NULL for a change of the entry itself.
static void
s_list (buf_t *changes, zgrid_table_event_t event, const table_row_t *entry, const table_row_t *row)
{
    bool is_removal = event == ZGRID_TABLE_DEL || event == ZGRID_TABLE_ROW_DEL;
    const table_hash_t *hash = event == ZGRID_TABLE_DEL ? NULL : entry->hash;
    zgrid_table_change_t change = { .event = (int) event,
                                    .owned = hash && hash->is_owned,
                                    .loading = hash && hash->is_loading,
                                    .key = table_row_key (entry),
                                    .field = row ? table_row_key (row) : S_EMPTY,
                                    .value = is_removal ? S_EMPTY : table_row_value (row ? row : entry) };
    buf_add (changes, &change, sizeof change);
}

static bool
s_differs (const table_row_t *old, const table_row_t *row)
{
    if (!old || row->kind == ROW_REMOVED)
        return old || row->kind != ROW_REMOVED;
    return old->kind != row->kind || old->value_size != row->value_size
           || memcmp (table_row_value (old).data, table_row_value (row).data, row->value_size) != 0;
}

//  `old` is the hash that the entry has had, or NULL.
static void
s_list_rows (buf_t *changes, const table_hash_t *old, const table_row_t *entry)
{
    const table_hash_t *hash = entry->hash;
    size_t place = 0;
    if (!old)
        s_list (changes, ZGRID_TABLE_HASH, entry, NULL);
    else if (!hash->is_partial)
        for (const table_row_t *row = NULL; (row = table_rows_next (&old->rows, &place, row));)
            if (!table_rows_find_same (&hash->rows, row))
                s_list (changes, ZGRID_TABLE_ROW_DEL, entry, row);
    place = 0;
    for (const table_row_t *row = NULL; (row = table_rows_next (&hash->rows, &place, row));)
        if (s_differs (old ? table_rows_find_same (&old->rows, row) : NULL, row))
            s_list (changes, row->kind == ROW_REMOVED ? ZGRID_TABLE_ROW_DEL : ZGRID_TABLE_ROW_SET, entry,
                    row);
    //  The end of a load is reported after its rows, for programs that handle one change at a time.
    if (old && (old->is_loading != hash->is_loading || old->is_owned != hash->is_owned))
        s_list (changes, ZGRID_TABLE_HASH, entry, NULL);
}

static void
s_list_entry (buf_t *changes, const table_row_t *old, const table_row_t *entry)
{
    if (table_row_is_visible (old) && old->kind != entry->kind)
        s_list (changes, ZGRID_TABLE_DEL, entry, NULL);
    if (entry->hash)
        s_list_rows (changes, old ? old->hash : NULL, entry);
    else if (entry->kind != ROW_REMOVED && s_differs (old, entry))
        s_list (changes, entry->kind == ROW_VALUE ? ZGRID_TABLE_SET : ZGRID_TABLE_SKIPPED, entry, NULL);
}

static bool
s_is_partial (const table_row_t *entry)
{
    return entry->hash && entry->hash->is_partial;
}

//  Returns the size that the entry will have in the table.
static uint64_t
s_bytes_after (const table_row_t *old, const table_row_t *entry)
{
    if (!s_is_partial (entry))
        return entry->kind == ROW_REMOVED ? 0 : table_row_bytes (entry);
    uint64_t bytes = table_row_bytes (old);
    size_t place = 0;
    for (const table_row_t *row = NULL; (row = table_rows_next (&entry->hash->rows, &place, row));) {
        bytes -= table_row_bytes (table_rows_find_same (&old->hash->rows, row));
        bytes += row->kind == ROW_REMOVED ? 0 : table_row_bytes (row);
    }
    return bytes;
}

bool
table_commit_prepare (table_commit_t *self, table_rows_t *table, bool lists)
{
    size_t place = 0;
    if (self->is_snapshot && lists)
        for (const table_row_t *old = NULL; (old = table_rows_next (table, &place, old));)
            if (table_row_is_visible (old) && !table_rows_find_same (&self->staged, old))
                s_list (&self->changes, ZGRID_TABLE_DEL, old, NULL);
    self->entries = self->is_snapshot ? self->staged.index.count : table->index.count;
    self->bytes = self->is_snapshot ? self->staged.bytes : table->bytes;
    for (const table_row_t *entry = NULL; (entry = row_list_next (&self->order, entry));) {
        const table_row_t *old = table_rows_find_same (table, entry);
        if (lists)
            s_list_entry (&self->changes, old, entry);
        if (self->is_snapshot)
            continue;
        if (s_is_partial (entry) && !table_rows_reserve (&old->hash->rows))
            return false;
        self->entries = self->entries + (entry->kind != ROW_REMOVED) - (old != NULL);
        self->bytes = self->bytes + s_bytes_after (old, entry) - table_row_bytes (old);
    }
    return !self->changes.failed && table_rows_reserve (table);
}

//  ------------------------------------------------------------------------------------------------
//  Applying

static void
s_remove_same (table_rows_t *rows, const table_row_t *removal)
{
    table_row_t *old = table_rows_find_same (rows, removal);
    if (old)
        table_rows_detach (rows, old);
    table_row_free (old);
}

static void
s_merge (table_hash_t *hash, table_hash_t *changes)
{
    size_t place = 0;
    for (table_row_t *row = table_rows_next (&changes->rows, &place, NULL), *next; row; row = next) {
        next = table_rows_next (&changes->rows, &place, row);
        if (row->kind == ROW_REMOVED)
            s_remove_same (&hash->rows, row);
        else {
            table_rows_detach (&changes->rows, row);
            table_row_free (table_rows_put (&hash->rows, row));
        }
    }
    hash->is_owned = changes->is_owned;
    hash->is_loading = changes->is_loading;
}

static void
s_apply_entry (table_commit_t *self, table_rows_t *table, table_row_t *entry)
{
    if (entry->kind == ROW_REMOVED)
        s_remove_same (table, entry);
    else if (s_is_partial (entry)) {
        table_row_t *old = table_rows_find_same (table, entry);
        table->bytes -= table_row_bytes (old);
        s_merge (old->hash, entry->hash);
        table->bytes += table_row_bytes (old);
    } else {
        table_rows_detach (&self->staged, entry);
        table_row_t *old = table_rows_put (table, entry);
        if (old) // The changes name the rows that an old hash has lost
            (void) table_rows_put (&self->staged, old);
    }
}

void
table_commit_apply (table_commit_t *self, table_rows_t *table)
{
    if (self->is_snapshot) {
        table_rows_t old = *table;
        *table = self->staged;
        self->staged = old;
        return;
    }
    for (table_row_t *entry = NULL; (entry = row_list_next (&self->order, entry));)
        s_apply_entry (self, table, entry);
}
