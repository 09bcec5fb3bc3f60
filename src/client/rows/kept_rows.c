//  kept_rows: see kept_rows.h.
//  SPDX-License-Identifier: MPL-2.0
#include "kept_rows.h"

#include "base/mem.h"
#include "protocol/wire.h"

#define S_PIECE_BYTES (256u << 10)

_Static_assert(ZGRID_UPDATE_ROWS_MAX == WIRE_OWN_ROWS_MAX && ZGRID_UPDATE_BYTES_MAX == WIRE_OWN_BYTES_MAX,
               "the public limits are those of the protocol");

static void
s_init_unstored (unstored_rows_t *lists)
{
    row_list_init (&lists->writes);
    row_list_init (&lists->removals);
    row_list_init (&lists->ahead);
}

static void
s_init_lists (kept_rows_t *self)
{
    row_list_init (&self->stored);
    s_init_unstored (&self->unsent);
    s_init_unstored (&self->sent);
}

kept_rows_t *
kept_rows_new (void)
{
    kept_rows_t *self = mem_alloc_zero (1, sizeof *self);
    if (self) {
        s_init_lists (self);
        self->needs_reset = true;
        self->piece_rows = OWNED_PIECE_ROWS;
    }
    return self;
}

void
kept_rows_destroy (kept_rows_t **self_p)
{
    if (*self_p)
        table_rows_clear (&(*self_p)->rows);
    mem_free (*self_p);
    *self_p = NULL;
}

static zgrid_bytes_t
s_value (const zgrid_row_t *row)
{
    return row->remove ? (zgrid_bytes_t) { NULL, 0 } : row->value;
}

int
kept_rows_check (const zgrid_row_t *rows, size_t count, bool is_load)
{
    size_t bytes = 0;
    if (count && !rows)
        return ZGRID_MALFORMED;
    if (!is_load && count > ZGRID_UPDATE_ROWS_MAX)
        return ZGRID_TOOBIG;
    for (size_t at = 0; at < count; at++) {
        zgrid_bytes_t field = rows[at].field, value = s_value (&rows[at]);
        if ((field.size && !field.data) || (value.size && !value.data))
            return ZGRID_MALFORMED;
        bytes = (is_load ? 0 : bytes) + field.size + value.size;
        if (field.size > ZGRID_UPDATE_BYTES_MAX || value.size > ZGRID_UPDATE_BYTES_MAX
            || bytes > ZGRID_UPDATE_BYTES_MAX)
            return ZGRID_TOOBIG;
    }
    return ZGRID_OK;
}

bool
kept_rows_copy (row_list_t *list, const zgrid_row_t *rows, size_t count)
{
    row_list_init (list);
    for (size_t at = 0; at < count; at++) {
        table_row_t *row = table_row_new (rows[at].remove ? ROW_REMOVED : ROW_VALUE, rows[at].field,
                                          s_value (&rows[at]));
        if (!row)
            return false;
        row_list_append (list, row);
    }
    return true;
}

void
kept_rows_discard (row_list_t *list)
{
    for (table_row_t *row = row_list_next (list, NULL), *next; row; row = next) {
        next = row_list_next (list, row);
        table_row_free (row);
    }
    row_list_init (list);
}

static bool
s_only_removes (const row_list_t *list)
{
    const table_row_t *row = row_list_next (list, NULL);
    while (row && row->kind == ROW_REMOVED)
        row = row_list_next (list, row);
    return !row;
}

//  A removed row has been set again, so the remaining removals may be only a part of an update.
static void
s_hold_back_removals (kept_rows_t *self)
{
    row_list_prepend_all (&self->unsent.removals, &self->unsent.ahead);
    row_list_prepend_all (&self->sent.removals, &self->sent.ahead);
}

static void
s_begin_load (kept_rows_t *self)
{
    self->is_splitting = true;
    self->request.ends_load = false;
}

bool
kept_rows_add (kept_rows_t *self, row_list_t *list, bool is_load)
{
    if (!table_rows_reserve (&self->rows))
        return false;
    if (is_load && !row_list_is_empty (list))
        s_begin_load (self);
    bool only_removes = s_only_removes (list);
    row_list_t *removals = only_removes ? &self->unsent.ahead : &self->unsent.removals;
    for (table_row_t *row = row_list_next (list, NULL), *next; row; row = next) {
        next = row_list_next (list, row);
        if (row->kind == ROW_REMOVED) {
            const table_row_t *same = table_rows_find_same (&self->rows, row);
            if (!same || (same->kind == ROW_REMOVED && !only_removes))
                continue; // The servers do not have it either, or its removal is already pending
        }
        table_row_t *old = table_rows_put (&self->rows, row);
        if (old)
            row_list_remove (old);
        if (old && old->kind == ROW_REMOVED && row->kind != ROW_REMOVED)
            s_hold_back_removals (self);
        table_row_free (old);
        row_list_append (row->kind == ROW_REMOVED ? removals : &self->unsent.writes, row);
    }
    return true;
}

static void
s_require_reset (kept_rows_t *self)
{
    self->needs_reset = true;
    self->is_reset_in_doubt = false;
    self->request.resets = false; // A reset in flight is too early to count
}

table_rows_t
kept_rows_detach_all (kept_rows_t *self)
{
    table_rows_t rows = self->rows;
    self->rows = (table_rows_t) { .bytes = 0 };
    s_init_lists (self);
    s_require_reset (self);
    self->is_splitting = false;
    return rows;
}

void
kept_rows_restart (kept_rows_t *self)
{
    kept_rows_take_back (self, ZGRID_NOTFOUND);
    row_list_prepend_all (&self->unsent.writes, &self->stored);
    s_require_reset (self);
    s_begin_load (self);
}

static bool
s_has_removals (const unstored_rows_t *lists)
{
    return !row_list_is_empty (&lists->removals) || !row_list_is_empty (&lists->ahead);
}

bool
kept_rows_has_unsent (const kept_rows_t *self)
{
    return !row_list_is_empty (&self->unsent.writes) || s_has_removals (&self->unsent);
}

//  During a load, followers wait for its end anyway, so every removal can go first.
static bool
s_can_remove_first (const kept_rows_t *self)
{
    return self->is_splitting ? s_has_removals (&self->unsent) : !row_list_is_empty (&self->unsent.ahead);
}

bool
kept_rows_can_free (const kept_rows_t *self)
{
    //  A reset frees the old rows only once. After that, the request could only be repeated without end.
    return self->is_full && !self->request.only_frees && (self->needs_reset || s_can_remove_first (self));
}

//  Moves rows into the request while they fit. The first row always does.
static void
s_fill (owned_request_t *request, row_list_t *to, row_list_t *from, size_t count_max, size_t bytes_max)
{
    for (table_row_t *row; request->count < count_max && (row = row_list_next (from, NULL));) {
        if (request->count && request->bytes + table_row_bytes (row) > bytes_max)
            return;
        request->count++;
        request->bytes += table_row_bytes (row);
        row_list_append (to, row);
    }
}

static void
s_fill_request (kept_rows_t *self, bool only_frees)
{
    size_t count_max = self->is_splitting ? self->piece_rows : ZGRID_UPDATE_ROWS_MAX;
    size_t bytes_max = self->is_splitting ? S_PIECE_BYTES : ZGRID_UPDATE_BYTES_MAX;
    self->request = (owned_request_t) { .resets = self->needs_reset, .only_frees = only_frees };
    s_fill (&self->request, &self->sent.ahead, &self->unsent.ahead, count_max, bytes_max);
    if (!only_frees || self->is_splitting)
        s_fill (&self->request, &self->sent.removals, &self->unsent.removals, count_max, bytes_max);
    if (!only_frees)
        s_fill (&self->request, &self->sent.writes, &self->unsent.writes, count_max, bytes_max);
    self->request.is_complete = self->request.ends_load = !self->open_loads && !kept_rows_has_unsent (self);
    self->request.is_loading = !self->request.is_complete && (self->open_loads || self->is_splitting);
}

void
kept_rows_begin_request (kept_rows_t *self)
{
    bool only_frees = kept_rows_can_free (self);
    self->is_splitting = self->is_splitting || (only_frees && self->needs_reset && self->is_reset_in_doubt);
    s_fill_request (self, only_frees);
    //  A backlog that exceeds one request is sent in small pieces, which keep other clients waiting less.
    if (!self->is_splitting && (only_frees ? s_can_remove_first (self) : kept_rows_has_unsent (self))) {
        kept_rows_take_back (self, ZGRID_OK);
        self->is_splitting = true;
        s_fill_request (self, only_frees);
    }
}

static void
s_encode_list (const row_list_t *list, buf_t *out)
{
    for (const table_row_t *row = NULL; (row = row_list_next (list, row));) {
        wire_add_bytes (out, bytes_of (row->data, row->key_size));
        if (row->kind == ROW_REMOVED)
            wire_add_nil (out);
        else
            wire_add_bytes (out, bytes_of (table_row_value (row).data, row->value_size));
    }
}

void
kept_rows_encode (const kept_rows_t *self, buf_t *out)
{
    wire_add_array (out, (uint32_t) (2 * self->request.count));
    s_encode_list (&self->sent.ahead, out);
    s_encode_list (&self->sent.removals, out);
    s_encode_list (&self->sent.writes, out);
}

void
kept_rows_acknowledge (kept_rows_t *self)
{
    row_list_prepend_all (&self->sent.removals, &self->sent.ahead);
    for (table_row_t *row = NULL; (row = row_list_next (&self->sent.removals, row));)
        table_rows_detach (&self->rows, row);
    kept_rows_discard (&self->sent.removals);
    row_list_prepend_all (&self->stored, &self->sent.writes);
    self->needs_reset = self->needs_reset && !self->request.resets;
    self->is_full = false;
    if (self->request.ends_load) {
        self->is_splitting = false;
        self->piece_rows = OWNED_PIECE_ROWS;
    }
}

void
kept_rows_take_back (kept_rows_t *self, int status)
{
    row_list_prepend_all (&self->unsent.writes, &self->sent.writes);
    row_list_prepend_all (&self->unsent.removals, &self->sent.removals);
    row_list_prepend_all (&self->unsent.ahead, &self->sent.ahead);
    self->is_full = status == ZGRID_NOMEM;
    self->is_reset_in_doubt = self->is_reset_in_doubt || (self->request.resets && !self->is_full);
}

owned_shrink_t
kept_rows_shrink (kept_rows_t *self)
{
    table_row_t *row = row_list_next (&self->sent.writes, NULL);
    bool is_stuck = !self->request.count || (self->request.count == 1 && s_has_removals (&self->sent));
    kept_rows_take_back (self, ZGRID_TOOBIG);
    if (self->request.count > 1) {
        self->is_splitting = true;
        self->piece_rows = self->request.count / 2 < self->piece_rows ? self->request.count / 2
                                                                      : self->piece_rows;
    }
    if (self->request.count > 1 || !row) // The program may have replaced the only row meanwhile
        return is_stuck ? OWNED_STUCK : OWNED_SPLIT;
    //  The servers may have an earlier value of the row, so it becomes a removal.
    table_rows_detach (&self->rows, row);
    row->kind = ROW_REMOVED;
    row->value_size = 0;
    (void) table_rows_put (&self->rows, row);
    row_list_append (&self->unsent.removals, row);
    return OWNED_DROPPED;
}
