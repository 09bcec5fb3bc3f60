//  stats_table: see stats_table.h.
//  SPDX-License-Identifier: MPL-2.0
#include "stats_table.h"

#include <assert.h>
#include <stdlib.h>

#include "base/mem.h"
#include "protocol/wire.h"
#include "stats.h"

#define S_ROWS_MAX 65536 // Limit for one table

static const column_t s_columns[] = {
#define TABLE(word, most, direction, order, purpose)
#define COLUMN(word, name, kind, unit, purpose) { #name, CELL_##kind, unit, purpose },
#include "stats_table.def"
#undef TABLE
#undef COLUMN
};

enum { UP, DOWN };

static const struct {
    const char *word;
    uint32_t most;
    unsigned begin, order;
    int direction;
    const char *purpose;
} s_tables[] = {
#define TABLE(word, most, direction, order, purpose)                                                         \
    { #word, most, CELL_##word##_begin, CELL_##word##_##order, direction, purpose },
#define COLUMN(word, name, kind, unit, purpose)
#include "stats_table.def"
#undef TABLE
#undef COLUMN
    { NULL, 0, CELLS_ALL, 0, UP, NULL }
};

typedef struct row {
    const column_t *columns;
    unsigned columns_count, order;
    bool down;
    bool is_last;     // It is the first to be dropped, whatever the order
    size_t text_size; // Of all cells
    cell_t cells[];
} row_t;

struct stats_table {
    stats_table_id_t which;
    stats_table_info_t info;
    uint32_t most;
    row_t **rows;
    uint32_t count, room;
    bool more;
    buf_t cursor;
    stats_table_filter_fn *filter;
    void *filter_arg;
    row_t *bound; // Smallest last row among the parts that have more rows; rows after it may be incomplete
};

stats_table_info_t
stats_table_info (stats_table_id_t which)
{
    assert (which >= 0 && which < STATS_TABLES);
    return (stats_table_info_t) { .word = s_tables[which].word,
                                  .most = s_tables[which].most,
                                  .order = s_tables[which].order,
                                  .down = s_tables[which].direction == DOWN,
                                  .purpose = s_tables[which].purpose,
                                  .columns = s_columns + s_tables[which].begin,
                                  .columns_count = s_tables[which + 1].begin - s_tables[which].begin };
}

stats_table_id_t
stats_table_find (bytes_t word)
{
    for (int which = 0; which < STATS_TABLES; which++)
        if (bytes_equal (word, bytes_str (s_tables[which].word)))
            return (stats_table_id_t) which;
    return STATS_TABLE_NONE;
}

stats_table_t *
stats_table_new (stats_table_id_t which, uint32_t most)
{
    stats_table_t *self = mem_alloc_zero (1, sizeof (stats_table_t));
    if (!self)
        return NULL;
    self->which = which;
    self->info = stats_table_info (which);
    assert (self->info.columns_count <= STATS_TABLE_COLUMNS_MAX);
    bool own = most == UINT32_MAX || (most && most < self->info.most);
    self->most = stats_table_has_cursor (which) ? UINT32_MAX : own ? most : self->info.most;
    return self;
}

void
stats_table_destroy (stats_table_t **self_p)
{
    stats_table_t *self = *self_p;
    if (!self)
        return;
    for (uint32_t at = 0; at < self->count; at++)
        mem_free (self->rows[at]);
    mem_free (self->rows);
    buf_clear (&self->cursor);
    mem_free (self->bound);
    mem_free (self->filter_arg);
    mem_free (self);
    *self_p = NULL;
}

stats_table_id_t
stats_table_which (const stats_table_t *self)
{
    return self->which;
}

//  ------------------------------------------------------------------------------------------------
//  Rows

//  Copies a row and everything its cells point to into one allocation.
static row_t *
s_copy (const stats_table_t *self, const cell_t *cells)
{
    unsigned count = self->info.columns_count;
    size_t head = sizeof (row_t) + count * sizeof (cell_t), size = head;
    size_t histogram = sizeof (histogram_t) + STATS_TABLE_ROOM * sizeof (uint64_t);
    for (unsigned at = 0; at < count; at++)
        size += self->info.columns[at].kind == CELL_HISTOGRAM ? histogram : cells[at].bytes.size;
    row_t *row = mem_alloc (size);
    if (!row)
        return NULL;
    row->columns = self->info.columns;
    row->columns_count = count;
    row->order = self->info.order;
    row->down = self->info.down;
    row->is_last = self->which == TABLE_clients && cells[CELL_clients_closed].number;
    row->text_size = size - head;
    uint8_t *to = (uint8_t *) row + head;
    for (unsigned at = 0; at < count; at++) {
        row->cells[at] = (cell_t) { .number = cells[at].number };
        if (self->info.columns[at].kind != CELL_HISTOGRAM)
            continue;
        histogram_t *own = (histogram_t *) (void *) to; // Histograms first, for alignment
        histogram_init (own, STATS_TABLE_BITS, STATS_TABLE_TOP,
                        (uint64_t *) (void *) (to + sizeof (histogram_t)));
        if (cells[at].histogram)
            histogram_merge (own, cells[at].histogram);
        row->cells[at].histogram = own;
        to += histogram;
    }
    for (unsigned at = 0; at < count; at++) {
        if (self->info.columns[at].kind == CELL_HISTOGRAM)
            continue;
        row->cells[at].bytes = bytes_of (to, cells[at].bytes.size);
        if (cells[at].bytes.size)
            memcpy (to, cells[at].bytes.data, cells[at].bytes.size);
        to += cells[at].bytes.size;
    }
    return row;
}

bool
stats_table_row_is_hidden (stats_table_id_t which, const cell_t *cells)
{
    stats_table_info_t info = stats_table_info (which);
    for (unsigned at = 0; which != TABLE_maps && at < info.columns_count; at++)
        if (bytes_is (cells[at].bytes, STATS_TABLE_HIDDEN) && strcmp (info.columns[at].name, "map") == 0)
            return true;
    return false;
}

void
stats_table_set_filter (stats_table_t *self, stats_table_filter_fn *filter, void *arg)
{
    mem_free (self->filter_arg);
    self->filter = filter;
    self->filter_arg = arg;
}

bool
stats_table_add (stats_table_t *self, const cell_t *cells)
{
    cell_t filtered[STATS_TABLE_COLUMNS_MAX];
    if (self->filter) {
        cells = memcpy (filtered, cells, self->info.columns_count * sizeof *cells);
        if (!self->filter (self->filter_arg, self->which, filtered))
            return true;
    }
    if (self->count == S_ROWS_MAX || !mem_reserve (&self->rows, &self->room, self->count, sizeof (row_t *)))
        return false;
    row_t *row = s_copy (self, cells);
    if (row)
        self->rows[self->count++] = row;
    return row != NULL;
}

void
stats_table_more (stats_table_t *self)
{
    self->more = true;
}

bool
stats_table_add_cursor (stats_table_t *self, bytes_t part)
{
    self->more = true;
    buf_add (&self->cursor, part.data, part.size);
    return !self->cursor.failed;
}

bytes_t
stats_table_cursor (const stats_table_t *self)
{
    return buf_bytes (&self->cursor);
}

//  ------------------------------------------------------------------------------------------------
//  Order

static int
s_compare_numbers (uint64_t one, uint64_t other)
{
    return one < other ? -1 : one > other;
}

static int
s_compare_ids (const row_t *one, const row_t *other)
{
    int order = 0;
    for (unsigned at = 0; at < one->columns_count && order == 0; at++) {
        cell_kind_t kind = one->columns[at].kind;
        if (kind == CELL_ID_NUMBER)
            order = s_compare_numbers (one->cells[at].number, other->cells[at].number);
        else if (kind == CELL_ID_TEXT || kind == CELL_ID_BYTES)
            order = bytes_compare (one->cells[at].bytes, other->cells[at].bytes);
    }
    return order;
}

//  A merged row has the texts of the first of its parts, so that has to be the one that knows the most.
static int
s_by_id (const void *one_p, const void *other_p)
{
    const row_t *one = *(row_t *const *) one_p, *other = *(row_t *const *) other_p;
    int order = s_compare_ids (one, other);
    return order ? order : s_compare_numbers (other->text_size, one->text_size);
}

static int
s_by_order (const void *one_p, const void *other_p)
{
    const row_t *one = *(row_t *const *) one_p, *other = *(row_t *const *) other_p;
    if (one->is_last != other->is_last)
        return one->is_last ? 1 : -1;
    const cell_t *a = &one->cells[one->order], *b = &other->cells[other->order];
    int order = bytes_compare (a->bytes, b->bytes);
    order = order ? order : s_compare_numbers (a->number, b->number);
    order = one->down ? -order : order;
    return order ? order : s_compare_ids (one, other);
}

//  Merges a row with another one with the same ids.
static void
s_join (row_t *to, const row_t *from)
{
    for (unsigned at = 0; at < to->columns_count; at++) {
        cell_t *cell = &to->cells[at];
        uint64_t number = from->cells[at].number;
        if (to->columns[at].kind == CELL_SUM)
            cell->number += number;
        else if (to->columns[at].kind == CELL_MOST)
            cell->number = number > cell->number ? number : cell->number;
        else if (to->columns[at].kind == CELL_HISTOGRAM)
            histogram_merge ((histogram_t *) (uintptr_t) cell->histogram, from->cells[at].histogram);
    }
}

uint32_t
stats_table_settle (stats_table_t *self)
{
    uint32_t count = 0;
    if (self->count)
        qsort (self->rows, self->count, sizeof (row_t *), s_by_id);
    for (uint32_t at = 0; at < self->count; at++) {
        row_t *row = self->rows[at];
        bool beyond = self->bound && s_compare_ids (row, self->bound) > 0;
        bool same = count && s_compare_ids (self->rows[count - 1], row) == 0
                    && !stats_table_row_is_hidden (self->which, row->cells);
        if (same && !beyond)
            s_join (self->rows[count - 1], row);
        self->more = self->more || beyond;
        if (same || beyond)
            mem_free (row);
        else
            self->rows[count++] = row;
    }
    if (count)
        qsort (self->rows, count, sizeof (row_t *), s_by_order);
    while (count > self->most) {
        mem_free (self->rows[--count]);
        self->more = true;
    }
    return self->count = count;
}

const cell_t *
stats_table_row (const stats_table_t *self, uint32_t row)
{
    assert (row < self->count);
    return self->rows[row]->cells;
}

bool
stats_table_has_more (const stats_table_t *self)
{
    return self->more;
}

//  ------------------------------------------------------------------------------------------------
//  Encoding

static void
s_add_flag (buf_t *out, bool flag)
{
    buf_add (out, flag ? "\xc3" : "\xc2", 1);
}

//  str; map names are UTF-8 and may contain any byte except zero.
static void
s_add_string (buf_t *out, bytes_t text)
{
    uint8_t head[3] = { 0xda, (uint8_t) (text.size >> 8), (uint8_t) text.size };
    assert (text.size <= UINT16_MAX);
    buf_add (out, head, sizeof head);
    buf_add (out, text.data, text.size);
}

static void
s_add_histogram (buf_t *out, const histogram_t *histogram)
{
    static const struct {
        const char *name;
        double percent;
    } percents[] = { { "p50", 50 }, { "p90", 90 }, { "p99", 99 }, { "p999", 99.9 } };
    size_t percents_count = sizeof percents / sizeof percents[0];
    wire_add_map (out, (uint32_t) (5 + percents_count));
    wire_add_named_uint (out, "count", histogram->count);
    wire_add_named_uint (out, "sum", (uint64_t) histogram->sum);
    wire_add_named_uint (out, "min", histogram->count ? histogram->min : 0);
    wire_add_named_uint (out, "max", histogram->max);
    for (size_t at = 0; at < percents_count; at++) {
        wire_add_text (out, percents[at].name);
        wire_add_uint (out, histogram_percentile (histogram, percents[at].percent));
    }
    uint32_t used = 0;
    for (unsigned bucket = 0; bucket < STATS_TABLE_ROOM; bucket++)
        used += histogram->buckets[bucket] != 0;
    wire_add_text (out, "buckets");
    wire_add_array (out, 2 * used);
    for (unsigned bucket = 0; bucket < STATS_TABLE_ROOM; bucket++)
        if (histogram->buckets[bucket]) {
            wire_add_uint (out, histogram_low (histogram, bucket));
            wire_add_uint (out, histogram->buckets[bucket]);
        }
}

static void
s_add_cell (buf_t *out, const column_t *column, const cell_t *cell)
{
    wire_add_text (out, column->name);
    switch (column->kind) {
        case CELL_ID_TEXT:
        case CELL_TEXT:
            s_add_string (out, cell->bytes);
            break;
        case CELL_ID_BYTES:
        case CELL_BYTES:
            wire_add_bytes (out, cell->bytes);
            break;
        case CELL_HISTOGRAM:
            s_add_histogram (out, cell->histogram);
            break;
        default:
            wire_add_uint (out, cell->number);
            break;
    }
}

void
stats_table_encode (stats_table_t *self, buf_t *out)
{
    uint32_t count = stats_table_settle (self);
    wire_add_text (out, "rows");
    wire_add_array (out, count);
    for (uint32_t row = 0; row < count; row++) {
        wire_add_map (out, self->info.columns_count);
        for (unsigned at = 0; at < self->info.columns_count; at++)
            s_add_cell (out, &self->info.columns[at], &self->rows[row]->cells[at]);
    }
    wire_add_text (out, "more");
    s_add_flag (out, self->more);
}

//  ------------------------------------------------------------------------------------------------
//  Decoding

//  Rebuilds a histogram from its encoded buckets; only bounds and sum are taken as they are.
static bool
s_merge_histogram (mp_reader_t *reader, histogram_t *histogram)
{
    uint32_t pairs, count;
    uint64_t sum = 0, min = 0, max = 0, low, times, number;
    if (!mp_map (reader, &pairs))
        return false;
    for (; pairs; pairs--) {
        bytes_t name;
        if (!mp_bytes (reader, &name))
            return false;
        if (!bytes_equal (name, bytes_str ("buckets"))) {
            if (!mp_uint (reader, &number))
                return false;
            sum = bytes_equal (name, bytes_str ("sum")) ? number : sum;
            min = bytes_equal (name, bytes_str ("min")) ? number : min;
            max = bytes_equal (name, bytes_str ("max")) ? number : max;
            continue;
        }
        if (!mp_array (reader, &count) || count % 2)
            return false;
        for (; count; count -= 2) {
            if (!mp_uint (reader, &low) || !mp_uint (reader, &times))
                return false;
            histogram_add_many (histogram, low, times);
        }
    }
    histogram->sum = (double) sum;
    histogram->min = histogram->count ? min : UINT64_MAX;
    histogram->max = max;
    return true;
}

static bool
s_merge_row (stats_table_t *self, mp_reader_t *reader, histogram_t *histograms,
             uint64_t (*buckets)[STATS_TABLE_ROOM])
{
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = { 0 };
    uint32_t pairs;
    if (!mp_map (reader, &pairs))
        return false;
    for (; pairs; pairs--) {
        bytes_t name;
        unsigned at = 0;
        if (!mp_bytes (reader, &name))
            return false;
        while (at < self->info.columns_count && !bytes_equal (name, bytes_str (self->info.columns[at].name)))
            at++;
        if (at == self->info.columns_count) { // Added by a later version
            if (!mp_skip (reader))
                return false;
            continue;
        }
        cell_kind_t kind = self->info.columns[at].kind;
        bool text = kind == CELL_ID_TEXT || kind == CELL_TEXT || kind == CELL_ID_BYTES || kind == CELL_BYTES;
        bool taken;
        if (kind == CELL_HISTOGRAM) {
            histogram_init (&histograms[at], STATS_TABLE_BITS, STATS_TABLE_TOP, buckets[at]);
            cells[at].histogram = &histograms[at];
            taken = s_merge_histogram (reader, &histograms[at]);
        } else
            taken = text ? mp_bytes (reader, &cells[at].bytes) && cells[at].bytes.size <= UINT16_MAX
                         : mp_uint (reader, &cells[at].number);
        if (!taken)
            return false;
    }
    return stats_table_add (self, cells);
}

//  With several parts, rows are complete only up to the smallest last row.
static bool
s_merge_bound (stats_table_t *self, bool any)
{
    const row_t *last = any ? self->rows[self->count - 1] : NULL;
    self->more = true;
    if (self->info.down || stats_table_has_cursor (self->which)
        || (last && self->bound && s_compare_ids (last, self->bound) >= 0))
        return true;
    if (!last) // Nothing is known of that part: no row is complete
        return true;
    row_t *bound = s_copy (self, last->cells);
    mem_free (self->bound);
    self->bound = bound;
    return bound != NULL;
}

static bool
s_merge_rows (stats_table_t *self, mp_reader_t *reader)
{
    //  One for each column; only tables with few rows contain histograms
    histogram_t histograms[STATS_TABLE_COLUMNS_MAX];
    uint64_t (*buckets)[STATS_TABLE_ROOM] = NULL;
    for (unsigned at = 0; at < self->info.columns_count && !buckets; at++)
        if (self->info.columns[at].kind == CELL_HISTOGRAM)
            if (!(buckets = mem_alloc (STATS_TABLE_COLUMNS_MAX * sizeof *buckets)))
                return false;
    uint32_t count = 0;
    bool whole = mp_array (reader, &count);
    for (uint32_t row = 0; whole && row < count; row++)
        whole = s_merge_row (self, reader, histograms, buckets);
    mem_free (buckets);
    return whole;
}

bool
stats_table_merge (stats_table_t *self, bytes_t encoded)
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t pairs, before = self->count;
    bool found = false;
    if (!mp_map (&reader, &pairs))
        return false;
    for (; pairs; pairs--) {
        bytes_t name;
        mp_token_t token;
        if (!mp_bytes (&reader, &name))
            return false;
        if (bytes_equal (name, bytes_str ("rows"))) {
            if (found || !s_merge_rows (self, &reader))
                return false;
            found = true;
        } else if (bytes_equal (name, bytes_str ("more"))) {
            if (!mp_next (&reader, &token) || token.kind != MP_BOOL)
                return false;
            if (token.integer && found && !s_merge_bound (self, self->count > before))
                return false;
        } else if (bytes_is (name, "cursor")) {
            bytes_t part;
            if (!mp_bytes (&reader, &part) || !stats_table_add_cursor (self, part))
                return false;
        } else if (!mp_skip (&reader))
            return false;
    }
    return found;
}
