//  presence_rows: the program's side of an owned table. Renewals need the same mutex as these functions,
//  which therefore hold it for a limited number of rows at a time.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "presence_impl.h"

#define S_BUCKETS 256u // Of the index, which zgrid_presence_each copies at a time

int
zgrid_presence_own (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    const zgrid_own_options_t *given)
{
    zgrid_own_options_t options = ZGRID_OWN_OPTIONS_INIT;
    *self_p = NULL;
    if (given && given->size < sizeof given->size)
        return client_fail (client, ZGRID_MALFORMED, "OWN", bytes_str (map),
                            "initialize the options with ZGRID_OWN_OPTIONS_INIT");
    if (given)
        memcpy (&options, given, MIN (given->size, sizeof options));
    presence_spec_t spec = { map, &key, 1, .ttl_ms = options.ttl_ms, .if_free = options.if_free };
    spec.has_rows = true;
    return presence_new (self_p, client, &spec);
}

//  Takes the mutex if it returns ZGRID_OK.
static int
s_enter_to_write (zgrid_presence_t *self, presence_steps_t **steps)
{
    if (!(*steps = presence_enter (self)))
        return ZGRID_UNAVAILABLE;
    int status = presence_steps_check_rows (*steps);
    if (status != ZGRID_OK)
        presence_leave (self, false);
    return status;
}

static int
s_add (zgrid_presence_t *self, const zgrid_row_t *rows, size_t count, bool is_load)
{
    row_list_t list;
    presence_steps_t *steps;
    int status = kept_rows_copy (&list, rows, count) ? s_enter_to_write (self, &steps) : ZGRID_NOMEM;
    if (status == ZGRID_OK) {
        status = kept_rows_add (steps->rows, &list, is_load) ? ZGRID_OK : ZGRID_NOMEM;
        if (status == ZGRID_OK && count)
            presence_steps_note_change (steps);
        presence_leave (self, true);
    }
    kept_rows_discard (&list);
    return status;
}

int
zgrid_presence_update (zgrid_presence_t *self, const zgrid_row_t *rows, size_t count)
{
    int status = kept_rows_check (rows, count, false);
    return status == ZGRID_OK ? s_add (self, rows, count, false) : status;
}

int
zgrid_presence_load (zgrid_presence_t *self, const zgrid_row_t *rows, size_t count)
{
    presence_steps_t *steps;
    int status = kept_rows_check (rows, count, true);
    if (status == ZGRID_OK && count <= OWNED_PIECE_ROWS)
        return s_add (self, rows, count, true);
    if (status != ZGRID_OK || (status = s_enter_to_write (self, &steps)) != ZGRID_OK)
        return status;
    steps->rows->open_loads++;
    presence_leave (self, false);
    for (size_t at = 0; status == ZGRID_OK && at < count; at += OWNED_PIECE_ROWS)
        status = s_add (self, rows + at, MIN (count - at, OWNED_PIECE_ROWS), true);
    (void) presence_enter (self);
    steps->rows->open_loads--;
    presence_leave (self, true);
    return status;
}

int
zgrid_presence_clear (zgrid_presence_t *self)
{
    presence_steps_t *steps;
    int status = s_enter_to_write (self, &steps);
    if (status != ZGRID_OK)
        return status;
    table_rows_t rows = kept_rows_detach_all (steps->rows);
    presence_steps_note_change (steps);
    presence_leave (self, true);
    table_rows_clear (&rows);
    return ZGRID_OK;
}

//  Takes the mutex, unless it returns NULL because there are no rows to read.
static const table_rows_t *
s_enter_to_read (zgrid_presence_t *self)
{
    const presence_steps_t *steps = presence_enter (self);
    if (steps && !steps->rows)
        presence_leave (self, false);
    return steps && steps->rows ? &steps->rows->rows : NULL;
}

size_t
zgrid_presence_size (zgrid_presence_t *self)
{
    const table_rows_t *rows = s_enter_to_read (self);
    if (!rows)
        return 0;
    size_t size = rows->index.count - rows->hidden;
    presence_leave (self, false);
    return size;
}

int
zgrid_presence_row (zgrid_presence_t *self, zgrid_bytes_t field, void *value, size_t *size)
{
    const table_rows_t *rows = s_enter_to_read (self);
    if (!rows)
        return ZGRID_NOTFOUND;
    const table_row_t *row = table_rows_find (rows, field);
    int status = !table_row_is_visible (row) ? ZGRID_NOTFOUND
                 : row->value_size > *size   ? ZGRID_TOOBIG
                                             : ZGRID_OK;
    if (status != ZGRID_NOTFOUND)
        *size = row->value_size;
    if (status == ZGRID_OK && *size)
        memcpy (value, table_row_value (row).data, *size);
    presence_leave (self, false);
    return status;
}

//  Copies the rows of some buckets. The index only ever doubles, which moves no row to an earlier bucket.
static bool
s_copy_buckets (const table_rows_t *rows, size_t first, row_list_t *list)
{
    for (size_t bucket = first; bucket < MIN (first + S_BUCKETS, rows->index.room); bucket++)
        for (const hash_link_t *link = rows->index.buckets[bucket]; link; link = link->next) {
            const table_row_t *row = (const table_row_t *) link;
            if (!table_row_is_visible (row))
                continue;
            table_row_t *copy = table_row_new (ROW_VALUE, table_row_key (row), table_row_value (row));
            if (!copy)
                return false;
            row_list_append (list, copy);
        }
    return true;
}

int
zgrid_presence_each (zgrid_presence_t *self, zgrid_row_fn *fn, void *arg)
{
    bool has_more = true, has_memory = true;
    const table_rows_t *rows;
    for (size_t first = 0; has_more && has_memory && (rows = s_enter_to_read (self)); first += S_BUCKETS) {
        row_list_t list;
        row_list_init (&list);
        has_memory = s_copy_buckets (rows, first, &list);
        has_more = first + S_BUCKETS < rows->index.room;
        presence_leave (self, false);
        for (const table_row_t *row = NULL; (row = row_list_next (&list, row));)
            fn (arg, table_row_key (row), table_row_value (row));
        kept_rows_discard (&list);
    }
    return has_memory ? ZGRID_OK : ZGRID_NOMEM;
}
