//  cmd_lcs: LCS: the longest common subsequence of two values, by the dynamic programming table of Wagner and
//  Fischer ("The string-to-string correction problem", 1974): a cell holds the length for two prefixes.
//  SPDX-License-Identifier: MPL-2.0

#include <zgrid_error.h>

#include "base/mem.h"
#include "commands.h"
#include "base/text/args.h"

#define S_CELLS_MAX (UINT64_C (1) << 24) // 64 MiB, and about 50 ms

typedef struct {
    bool length, ranges, with_length; // LEN, IDX, WITHMATCHLEN
    int64_t least;                    // MINMATCHLEN
    uint32_t left;                    // Values not received yet
    size_t first_size;
    bool swapped; // The second value arrived first
} s_lcs_t;

typedef struct {
    bytes_t first, second;
    uint32_t *cells; // (first.size + 1) rows of second.size + 1
} s_table_t;

static uint32_t *
s_cell (const s_table_t *table, size_t row, size_t column)
{
    return table->cells + row * (table->second.size + 1) + column;
}

static void
s_fill (const s_table_t *table)
{
    for (size_t row = 1; row <= table->first.size; row++) {
        const uint32_t *above = s_cell (table, row - 1, 0);
        uint32_t *cell = s_cell (table, row, 0);
        uint8_t letter = table->first.data[row - 1];
        for (size_t at = 1; at <= table->second.size; at++)
            cell[at] = letter == table->second.data[at - 1] ? above[at - 1] + 1
                       : above[at] > cell[at - 1]           ? above[at]
                                                            : cell[at - 1];
    }
}

//  A common run of bytes, by the index of its first byte in each value.
typedef struct {
    size_t first, second, size;
} s_run_t;

//  Finds the next run, going backwards; *row and *column are the lengths still to search. False: no more.
static bool
s_next (const s_table_t *table, size_t *row, size_t *column, s_run_t *run)
{
    *run = (s_run_t) { .size = 0 };
    while (*row && *column) {
        if (table->first.data[*row - 1] == table->second.data[*column - 1]) {
            --*row;
            --*column;
            *run = (s_run_t) { *row, *column, run->size + 1 };
            continue;
        }
        if (run->size)
            return true;
        //  On a tie shorten the second value, as Redis does
        if (*s_cell (table, *row - 1, *column) > *s_cell (table, *row, *column - 1))
            --*row;
        else
            --*column;
    }
    return run->size != 0;
}

static void
s_write_text (resp_writer_t writer, const s_table_t *table, buf_t *text)
{
    size_t row = table->first.size, column = table->second.size, end = *s_cell (table, row, column);
    s_run_t run;
    bytes_t common = bytes_of (text->data, end);
    while (s_next (table, &row, &column, &run)) {
        end -= run.size;
        memcpy (text->data + end, table->first.data + run.first, run.size);
    }
    resp_write_bulk (writer, common);
}

static void
s_write_range (resp_writer_t writer, size_t first, size_t size)
{
    resp_write_array (writer, 2);
    resp_write_int (writer, (int64_t) first);
    resp_write_int (writer, (int64_t) (first + size - 1));
}

static void
s_write_ranges (resp_writer_t writer, const s_table_t *table, const s_lcs_t *lcs)
{
    size_t rows = table->first.size, columns = table->second.size, row = rows, column = columns;
    uint64_t count = 0;
    s_run_t run;
    while (s_next (table, &row, &column, &run))
        count += (int64_t) run.size >= lcs->least;
    resp_write_map (writer, 2);
    resp_write_text (writer, "matches");
    resp_write_array (writer, count);
    row = rows;
    column = columns;
    while (s_next (table, &row, &column, &run)) {
        if ((int64_t) run.size < lcs->least)
            continue;
        resp_write_array (writer, lcs->with_length ? 3 : 2);
        s_write_range (writer, run.first, run.size);
        s_write_range (writer, run.second, run.size);
        if (lcs->with_length)
            resp_write_int (writer, (int64_t) run.size);
    }
    resp_write_text (writer, "len");
    resp_write_int (writer, *s_cell (table, rows, columns));
}

static const char s_too_long[] =
    "ERR values are too long for LCS: the product of their lengths is above 16,777,216";

static void
s_compare (redis_request_t *request, const s_lcs_t *lcs)
{
    buf_t *both = request_scratch (request), text = BUF_INIT;
    if (both->failed) {
        request_fail (request, REDIS_OOM);
        return;
    }
    bytes_t one = bytes_of (both->data, lcs->first_size);
    bytes_t other = bytes_of (both->data + lcs->first_size, both->size - lcs->first_size);
    s_table_t table = { lcs->swapped ? other : one, lcs->swapped ? one : other, NULL };
    uint64_t cells = ((uint64_t) one.size + 1) * (other.size + 1);
    if (cells > S_CELLS_MAX) {
        request_fail (request, s_too_long);
        return;
    }
    table.cells = mem_alloc_zero (cells, sizeof (uint32_t));
    if (!table.cells || !buf_reserve (&text, one.size + 1)) {
        mem_free (table.cells);
        request_fail (request, REDIS_OOM);
        return;
    }
    s_fill (&table);
    if (lcs->length)
        resp_write_int (request_writer (request), *s_cell (&table, table.first.size, table.second.size));
    else if (lcs->ranges)
        s_write_ranges (request_writer (request), &table, lcs);
    else
        s_write_text (request_writer (request), &table, &text);
    mem_free (table.cells);
    buf_clear (&text);
    request_done (request);
}

//  mark: 0 for the first key, 1 for the second.
static void
s_value (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    char room[24];
    s_lcs_t *lcs = request_state (request, sizeof (s_lcs_t));
    buf_t *both = request_scratch (request);
    bytes_t value = request_value (&reply->value, room);
    if (reply_found_collection (reply)) {
        request_fail (request, "ERR The specified keys must contain string values");
        return;
    }
    if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND) {
        request_fail_status (request, reply);
        return;
    }
    if (value.size > S_CELLS_MAX) { // Too large in any case
        request_fail (request, s_too_long);
        return;
    }
    if (lcs->left == 2)
        lcs->swapped = mark == 1;
    if (reply->status == ZGRID_OK)
        buf_add (both, value.data, value.size);
    if (lcs->left == 2)
        lcs->first_size = both->size;
    if (--lcs->left == 0)
        s_compare (request, lcs);
}

//  False: an error was sent.
static bool
s_options (redis_request_t *request, s_lcs_t *lcs)
{
    for (uint32_t at = 3; at < request_count (request); at++) {
        bytes_t word = request_arg (request, at);
        if (word_is (word, "IDX"))
            lcs->ranges = true;
        else if (word_is (word, "LEN"))
            lcs->length = true;
        else if (word_is (word, "WITHMATCHLEN"))
            lcs->with_length = true;
        else if (word_is (word, "MINMATCHLEN") && at + 1 < request_count (request)) {
            if (!word_int (request_arg (request, ++at), &lcs->least))
                return request_fail_integer (request);
        } else
            return request_fail_syntax (request);
    }
    if (lcs->length && lcs->ranges)
        request_fail (request, "ERR If you want both the length and indexes, please just use IDX.");
    return !(lcs->length && lcs->ranges);
}

void
cmd_lcs (redis_request_t *request)
{
    s_lcs_t *lcs = request_state (request, sizeof (s_lcs_t));
    if (!lcs || !s_options (request, lcs))
        return;
    lcs->left = 2;
    for (uint32_t at = 0; at < 2 && !request_is_done (request); at++)
        if (!request_read (request, request_arg (request, at + 1), s_value, at))
            return;
}
