//  check_client_rows: the data structures of followed and owned tables, against simple models.
//  SPDX-License-Identifier: MPL-2.0
#include "client/rows/kept_rows.h"
#include "client/rows/table_commit.h"
#include "lib/test.h"
#include "protocol/wire.h"

#define KEYS 4
#define FIELDS 5

TEST_CASE ("rows", .timeout = TEST_TIMEOUT);

static const char s_digits[] = "0123456789";
static uint32_t s_state = 1;

static unsigned
s_random (unsigned limit)
{
    s_state = s_state * 1664525u + 1013904223u;
    return (s_state >> 16) % limit;
}

static zgrid_bytes_t
s_digit (unsigned number)
{
    return (zgrid_bytes_t) { s_digits + number, 1 };
}

static uint8_t
s_number (const void *digit)
{
    return (uint8_t) (*(const char *) digit - '0');
}

//  Keys, fields and values are single digits. The value 0 means that there is none.
typedef struct {
    uint8_t value, is_hash, is_loading, rows[FIELDS];
} model_entry_t;

static void
s_add_rows (table_commit_t *commit, const table_rows_t *table, unsigned key, model_entry_t *entry)
{
    buf_t encoded = BUF_INIT;
    bool resets = s_random (4) == 0;
    if (resets || !entry->is_hash)
        *entry = (model_entry_t) { .is_hash = true };
    entry->is_loading = s_random (3) == 0;
    wire_add_map (&encoded, 3);
    wire_add_text (&encoded, "reset");
    buf_add_text (&encoded, resets ? "\xc3" : "\xc2");
    wire_add_text (&encoded, "loading");
    buf_add_text (&encoded, entry->is_loading ? "\xc3" : "\xc2");
    wire_add_text (&encoded, "rows");
    unsigned count = s_random (4);
    wire_add_array (&encoded, 2 * count);
    while (count--) {
        unsigned field = s_random (FIELDS), value = s_random (3);
        entry->rows[field] = (uint8_t) value;
        wire_add_bytes (&encoded, bytes_of (s_digits + field, 1));
        if (value)
            wire_add_bytes (&encoded, bytes_of (s_digits + value, 1));
        else
            wire_add_nil (&encoded);
    }
    ck_assert_int_eq (table_commit_add_rows (commit, table, s_digit (key), buf_bytes (&encoded)), ZGRID_OK);
    buf_clear (&encoded);
}

static void
s_add_change (table_commit_t *commit, const table_rows_t *table, model_entry_t *model)
{
    unsigned key = s_random (KEYS), value = s_random (3);
    if (s_random (3)) {
        s_add_rows (commit, table, key, &model[key]);
        return;
    }
    model[key] = (model_entry_t) { .value = (uint8_t) value };
    ck_assert_int_eq (table_commit_add (commit, value ? ROW_VALUE : ROW_REMOVED, s_digit (key),
                                        value ? s_digit (value) : zgrid_str ("")),
                      ZGRID_OK);
}

//  Applies the reported changes as a program would, and checks that each is a real difference.
static void
s_replay (const table_commit_t *commit, model_entry_t *copy)
{
    const zgrid_table_change_t *changes = (const void *) commit->changes.data;
    for (size_t at = 0; at < commit->changes.size / sizeof *changes; at++) {
        const zgrid_table_change_t *change = &changes[at];
        model_entry_t *entry = &copy[s_number (change->key.data)], before = *entry;
        if (change->event == ZGRID_TABLE_DEL)
            *entry = (model_entry_t) { .value = 0 };
        else if (change->event == ZGRID_TABLE_SET)
            entry->value = s_number (change->value.data);
        else if (change->event == ZGRID_TABLE_HASH) {
            entry->is_hash = true;
            entry->is_loading = change->loading;
        } else
            entry->rows[s_number (change->field.data)] = change->value.size ? s_number (change->value.data)
                                                                            : 0;
        ck_assert (memcmp (entry, &before, sizeof before) != 0);
    }
}

static uint8_t
s_value_in (const table_rows_t *rows, unsigned key)
{
    const table_row_t *row = table_rows_find (rows, s_digit (key));
    return row && row->kind == ROW_VALUE ? s_number (table_row_value (row).data) : 0;
}

static void
s_expect_contents (const table_rows_t *table, const model_entry_t *model)
{
    model_entry_t found[KEYS] = { { .value = 0 } };
    uint64_t bytes = 0;
    for (unsigned key = 0; key < KEYS; key++) {
        const table_row_t *entry = table_rows_find (table, s_digit (key));
        found[key].value = s_value_in (table, key);
        found[key].is_hash = entry && entry->hash;
        found[key].is_loading = entry && entry->hash && entry->hash->is_loading;
        bytes += !entry ? 0 : entry->hash ? 1 : 2;
        for (unsigned field = 0; entry && entry->hash && field < FIELDS; field++)
            bytes += (found[key].rows[field] = s_value_in (&entry->hash->rows, field)) ? 2 : 0;
    }
    ck_assert (memcmp (found, model, sizeof found) == 0 && table->bytes == bytes && table->hidden == 0);
}

TEST (a_commit_is_invisible_until_applied_and_reports_exactly_its_differences)
{
    table_rows_t table = { .bytes = 0 };
    table_commit_t commit = { .is_snapshot = false };
    model_entry_t model[KEYS] = { { .value = 0 } }, copy[KEYS] = { { .value = 0 } };
    for (int round = 0; round < 3000; round++) {
        table_commit_reset (&commit, s_random (10) == 0);
        if (commit.is_snapshot)
            memset (model, 0, sizeof model);
        for (unsigned count = s_random (8); count; count--)
            s_add_change (&commit, &table, model);
        ck_assert (table_commit_prepare (&commit, &table, true));
        s_expect_contents (&table, copy);
        table_commit_apply (&commit, &table);
        s_expect_contents (&table, model);
        ck_assert (commit.entries == table.index.count && commit.bytes == table.bytes);
        s_replay (&commit, copy);
        ck_assert (memcmp (copy, model, sizeof copy) == 0);
    }
    table_commit_reset (&commit, false);
    table_rows_clear (&table);
}

TEST_LOOP (invalid_rows_are_rejected, 0, 4)
{
    static const char *const values[] = { "\x01", "\x80", "\x81\xa4rows\x91\xa1x",
                                          "\x81\xa4rows\x92\xa1x\x07" };
    table_rows_t table = { .bytes = 0 };
    table_commit_t commit = { .is_snapshot = false };
    table_commit_reset (&commit, false);
    ck_assert_int_eq (table_commit_add_rows (&commit, &table, zgrid_str ("k"), bytes_str (values[_i])),
                      ZGRID_WRONGTYPE);
    table_commit_reset (&commit, false);
}

//  ------------------------------------------------------------------------------------------------

#define ROUNDS 20000

//  The owner's rows after each of its calls, since the server last had all of them.
static struct {
    uint8_t rows[FIELDS];
    unsigned removed; // The fields of an update that sets no rows, as bits
} s_calls[4 * ROUNDS];
static size_t s_last_call;

static void
s_add (kept_rows_t *rows, const zgrid_row_t *changes, size_t count, bool is_load)
{
    row_list_t list;
    ck_assert (kept_rows_copy (&list, changes, count) && kept_rows_add (rows, &list, is_load));
    kept_rows_discard (&list);
}

static void
s_change_rows (kept_rows_t *rows)
{
    zgrid_row_t changes[3];
    unsigned count = 1 + s_random (3), removed = 0;
    bool sets_rows = false;
    s_calls[s_last_call + 1] = s_calls[s_last_call];
    s_last_call++;
    for (unsigned at = 0; at < count; at++) {
        unsigned field = s_random (FIELDS), value = s_random (2) ? 0 : 1 + s_random (9);
        changes[at] = (zgrid_row_t) { s_digit (field), s_digit (value), value == 0 };
        s_calls[s_last_call].rows[field] = (uint8_t) value;
        removed |= 1u << field;
        sets_rows = sets_rows || value;
    }
    s_calls[s_last_call].removed = sets_rows ? 0 : removed;
    s_add (rows, changes, count, s_random (30) == 0);
}

//  A whole state is that after some call, plus any of the later updates that only remove rows.
static bool
s_is_whole (const uint8_t *stored)
{
    unsigned missing = 0, removed = 0;
    for (unsigned field = 0; field < FIELDS; field++)
        missing |= stored[field] ? 0 : 1u << field;
    for (size_t call = s_last_call + 1; call--;) {
        unsigned field = 0;
        while (field < FIELDS && (stored[field] == s_calls[call].rows[field] || removed & 1u << field))
            field++;
        if (field == FIELDS)
            return true;
        removed |= s_calls[call].removed & ~missing ? 0 : s_calls[call].removed;
    }
    return false;
}

static void
s_execute_request (const kept_rows_t *rows, uint8_t *stored)
{
    buf_t encoded = BUF_INIT;
    uint32_t count;
    kept_rows_encode (rows, &encoded);
    mp_reader_t reader = mp_of (buf_bytes (&encoded));
    if (rows->request.resets)
        memset (stored, 0, FIELDS);
    ck_assert (mp_array (&reader, &count));
    for (; count; count -= 2) {
        bytes_t field;
        mp_token_t value;
        ck_assert (mp_bytes (&reader, &field) && mp_next (&reader, &value));
        stored[s_number (field.data)] = value.kind == MP_NIL ? 0 : s_number (value.bytes.data);
    }
    ck_assert (mp_at_end (&reader));
    buf_clear (&encoded);
}

TEST (the_server_is_loading_or_has_whole_updates_whatever_came_before)
{
    kept_rows_t *rows = kept_rows_new ();
    uint8_t stored[FIELDS] = { 0 };
    int complete = 0, ahead = 0;
    for (int round = 0; round < ROUNDS; round++) {
        rows->piece_rows = 2;
        kept_rows_begin_request (rows);
        bool is_executed = s_random (rows->request.only_frees ? 8 : 2) != 0;
        if (is_executed)
            s_execute_request (rows, stored);
        if (is_executed && rows->request.is_complete) {
            ck_assert (!rows->request.is_loading && memcmp (stored, s_calls[s_last_call].rows, FIELDS) == 0);
            s_calls[0] = s_calls[s_last_call];
            s_last_call = 0;
            complete++;
        } else if (is_executed && !rows->request.is_loading) {
            ck_assert_msg (s_is_whole (stored), "round %d stores a part of an update", round);
            ahead++;
        }
        //  The program and the renewals continue while the request is in flight.
        if (s_random (20) == 0) {
            table_rows_t old = kept_rows_detach_all (rows);
            table_rows_clear (&old);
            memset (&s_calls[++s_last_call], 0, sizeof *s_calls);
        }
        for (unsigned count = s_random (3); count; count--)
            s_change_rows (rows);
        if (s_random (20) == 0) {
            memset (stored, 0, FIELDS);
            kept_rows_restart (rows);
        }
        if (is_executed && s_random (4))
            kept_rows_acknowledge (rows);
        else
            kept_rows_take_back (rows, is_executed ? ZGRID_MAYBE : ZGRID_NOMEM);
    }
    ck_assert_int_gt (complete, 1000);
    ck_assert_int_gt (ahead, 500);
    kept_rows_destroy (&rows);
}

TEST (on_a_full_server_only_whole_removals_go_ahead)
{
    zgrid_row_t first[] = { { .field = zgrid_str ("a") }, { .field = zgrid_str ("b") } };
    zgrid_row_t swap[] = { { .field = zgrid_str ("new") }, { .field = zgrid_str ("a"), .remove = true } };
    zgrid_row_t removal = { .field = zgrid_str ("b"), .remove = true };
    kept_rows_t *rows = kept_rows_new ();
    s_add (rows, first, 2, false);
    kept_rows_begin_request (rows);
    kept_rows_acknowledge (rows);
    s_add (rows, swap, 2, false);
    kept_rows_begin_request (rows);
    ck_assert (rows->request.count == 2 && !rows->request.is_loading);
    kept_rows_take_back (rows, ZGRID_NOMEM);
    ck_assert (!kept_rows_can_free (rows));
    s_add (rows, &removal, 1, false);
    ck_assert (kept_rows_can_free (rows));
    kept_rows_begin_request (rows);
    ck_assert (rows->request.count == 1 && !rows->request.is_loading && !rows->request.is_complete);
    kept_rows_take_back (rows, ZGRID_NOMEM);
    ck_assert (!kept_rows_can_free (rows));
    kept_rows_destroy (&rows);
}
