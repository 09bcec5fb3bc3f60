//  overview: see overview.h.
//  SPDX-License-Identifier: MPL-2.0
#include "overview.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text/json.h"
#include "base/mem.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "cluster/view/view.h"
#include "monitoring/statistics/slow_log.h"
#include "monitoring/statistics/visibility.h"
#include "monitoring/statistics/warnings.h"
#include "tree.h"
#include "protocol/status.h"

#define S_MEMBERS_MAX 128
#define S_NEWEST_SLOW 10 // Older slow commands are written only if they stand out
#define S_INTERNAL_MAPS "zgrid."

static const struct {
    stats_table_id_t which;
    uint32_t rows; // That each member is asked for, and that are written
} s_tables[] = { { TABLE_usage, S_MEMBERS_MAX },
                 { TABLE_queues, 100 },
                 { TABLE_watchers, 20 },
                 { TABLE_slow, 4 * SLOW_LOG_ROOM },
                 { TABLE_maps, 100 },
                 { TABLE_hot, 20 },
                 { TABLE_big, 20 },
                 { TABLE_locks, 100 },
                 { TABLE_kept, 100 },
                 { TABLE_lapses, 20 } };
#define S_TABLES (sizeof s_tables / sizeof *s_tables)

typedef struct {
    char name[VIEW_NAME_MAX + 1];
    unsigned waiting; // One bit for each table
    bool is_incomplete;
} s_member_t;

struct overview {
    uint64_t round, deadline, fresh_until;
    bool has_requests;
    uint32_t member_count, waiting;
    s_member_t members[S_MEMBERS_MAX];
    stats_table_t *tables[S_TABLES]; // NULL: out of memory
    uint32_t rows[S_TABLES];
};

overview_t *
overview_new (void)
{
    overview_t *self = mem_alloc_zero (1, sizeof *self);
    if (self)
        self->deadline = UINT64_MAX;
    return self;
}

void
overview_destroy (overview_t **self_p)
{
    for (size_t table = 0; *self_p && table < S_TABLES; table++)
        stats_table_destroy (&(*self_p)->tables[table]);
    mem_free (*self_p);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Collecting

void
overview_begin (overview_t *self, bytes_t state, uint64_t now)
{
    uint32_t count;
    mp_reader_t members = tree_array (state, "members", &count);
    self->round++;
    self->deadline = now + OVERVIEW_WAIT_MS;
    self->fresh_until = self->member_count = self->waiting = 0;
    for (bytes_t row; count && self->member_count < S_MEMBERS_MAX && mp_raw (&members, &row); count--) {
        bytes_t name = tree_text (row, "name");
        if (!name.size || name.size > VIEW_NAME_MAX || tree_number (row, "witness"))
            continue;
        s_member_t *member = &self->members[self->member_count++];
        bool is_reachable = !bytes_is (tree_text (row, "status"), "SUSPECT") || tree_number (row, "slow");
        *member = (s_member_t) { .waiting = is_reachable ? (1U << S_TABLES) - 1 : 0,
                                 .is_incomplete = !is_reachable };
        memcpy (member->name, name.data, name.size);
        self->waiting += is_reachable;
    }
    for (size_t table = 0; table < S_TABLES; table++) {
        stats_table_destroy (&self->tables[table]);
        self->tables[table] = stats_table_new (s_tables[table].which, UINT32_MAX);
        self->rows[table] = 0;
    }
    self->has_requests = self->waiting > 0;
}

static uint64_t
s_first_id (const overview_t *self)
{
    return OVERVIEW_FIRST_ID + self->round * S_MEMBERS_MAX * S_TABLES;
}

void
overview_add_requests (overview_t *self, buf_t *body)
{
    if (!self->has_requests)
        return;
    self->has_requests = false;
    if (body->size == 0)
        wire_begin (body);
    for (size_t at = 0; at < self->member_count * S_TABLES; at++) {
        const s_member_t *member = &self->members[at / S_TABLES];
        const options_t options = { .given = OPT_count, .count = s_tables[at % S_TABLES].rows };
        char word[2 * VIEW_NAME_MAX];
        snprintf (word, sizeof word, "%.32s@%s", stats_table_info (s_tables[at % S_TABLES].which).word,
                  member->name);
        value_t value = value_bytes (bytes_str (word));
        if (member->waiting)
            wire_request (body, s_first_id (self) + at, OP_STATS, bytes_of (NULL, 0), NULL, &value, &options);
    }
}

void
overview_receive (overview_t *self, const reply_t *reply)
{
    uint64_t at = reply->id - s_first_id (self);
    if (self->deadline == UINT64_MAX || at >= self->member_count * S_TABLES)
        return;
    s_member_t *member = &self->members[at / S_TABLES];
    stats_table_t *table = self->tables[at % S_TABLES];
    unsigned bit = 1U << at % S_TABLES;
    if (!(member->waiting & bit))
        return;
    member->waiting &= ~bit;
    self->waiting -= !member->waiting;
    if (!table || reply->value.kind != VALUE_TREE || !stats_table_merge (table, reply->value.bytes)
        || reply->status != ZGRID_OK)
        member->is_incomplete = true;
}

uint64_t
overview_deadline (const overview_t *self)
{
    return self->deadline;
}

bool
overview_finish (overview_t *self, uint64_t now)
{
    if (self->deadline == UINT64_MAX || (self->waiting && now < self->deadline))
        return false;
    for (size_t table = 0; table < S_TABLES; table++)
        self->rows[table] = self->tables[table] ? stats_table_settle (self->tables[table]) : 0;
    self->deadline = UINT64_MAX;
    self->fresh_until = now + OVERVIEW_FRESH_MS;
    return true;
}

bool
overview_is_fresh (const overview_t *self, uint64_t now)
{
    return now < self->fresh_until;
}

//  ------------------------------------------------------------------------------------------------
//  Writing

//  Returns NULL if the table's rows are not about maps.
static const bytes_t *
s_map_of (const stats_table_info_t *info, const cell_t *cells)
{
    for (unsigned at = 0; at < info->columns_count; at++)
        if (strcmp (info->columns[at].name, "map") == 0)
            return &cells[at].bytes;
    return NULL;
}

static void
s_write_bytes (bytes_t bytes, buf_t *out)
{
    if (utf8_is_valid (bytes)) {
        json_text (out, bytes);
        return;
    }
    buf_add_text (out, "{\"base64\":\"");
    json_base64 (out, bytes);
    buf_add_text (out, "\"}");
}

static void
s_write_row (const stats_table_info_t *info, const cell_t *cells, bool shows_names, buf_t *out)
{
    text_printf (out, "{\"hidden\":%s", shows_names ? "false" : "true");
    for (unsigned at = 0; at < info->columns_count; at++) {
        const column_t *column = &info->columns[at];
        if (column->kind == CELL_ID_NUMBER || column->kind >= CELL_NUMBER)
            text_printf (out, ",\"%s\":%" PRIu64, column->name, cells[at].number);
        else if (shows_names || visibility_is_public (column)) {
            text_printf (out, ",\"%s\":", column->name);
            s_write_bytes (cells[at].bytes, out);
        }
    }
    buf_add_text (out, "}");
}

static void
s_write_table (const overview_t *self, size_t table, const user_t *viewer, buf_t *out)
{
    stats_table_info_t info = stats_table_info (s_tables[table].which);
    uint32_t row = 0, written = 0, hidden = 0;
    uint64_t slowest = 0;
    text_printf (out, ",\"%s\":{\"rows\":[", info.word);
    for (; row < self->rows[table] && written < s_tables[table].rows; row++) {
        const cell_t *cells = stats_table_row (self->tables[table], row);
        const bytes_t *map = s_map_of (&info, cells);
        stats_table_id_t which = s_tables[table].which;
        bool shows_names = visibility_of_row (viewer, which, cells);
        if (map && bytes_has_prefix (*map, S_INTERNAL_MAPS) && !visibility_keeps_rows (which))
            continue;
        if (s_tables[table].which == TABLE_slow) {
            uint64_t took = cells[CELL_slow_took_ns].number;
            if (written >= S_NEWEST_SLOW && !slow_log_stands_out (took, slowest))
                continue;
            slowest = took > slowest ? took : slowest;
        }
        hidden += !shows_names;
        if (!shows_names && !visibility_keeps_rows (which))
            continue;
        buf_add_text (out, written++ ? "," : "");
        s_write_row (&info, cells, shows_names, out);
    }
    bool has_more = row < self->rows[table]
                    || (self->tables[table] && stats_table_has_more (self->tables[table]));
    text_printf (out, "],\"hidden\":%" PRIu32 ",\"more\":%s}", hidden, has_more ? "true" : "false");
}

static void
s_write_warnings (const overview_t *self, const user_t *viewer, buf_t *out)
{
    buf_t text = BUF_INIT;
    const char *separator = "";
    buf_add_text (out, ",\"warnings\":[");
    for (size_t table = 0; table < S_TABLES; table++) {
        for (uint32_t row = 0, written = 0; row < self->rows[table] && written < WARNINGS_PER_TABLE; row++) {
            const cell_t *cells = stats_table_row (self->tables[table], row);
            buf_reset (&text);
            warning_t warning = warning_write (s_tables[table].which, cells,
                                               visibility_of_row (viewer, s_tables[table].which, cells),
                                               &text);
            if (warning == WARNING_NONE || text.failed)
                continue;
            text_printf (out, "%s{\"certain\":%s,\"text\":", separator,
                         warning == WARNING_CERTAIN ? "true" : "false");
            json_text (out, buf_bytes (&text));
            buf_add_text (out, "}");
            separator = ",";
            written++;
        }
    }
    buf_add_text (out, "]");
    buf_clear (&text);
}

void
overview_write (const overview_t *self, const user_t *viewer, buf_t *out)
{
    const char *separator = "";
    buf_add_text (out, "{\"incomplete\":[");
    for (const s_member_t *member = self->members; member < self->members + self->member_count; member++)
        if (member->waiting || member->is_incomplete) {
            buf_add_text (out, separator);
            s_write_bytes (bytes_str (member->name), out);
            separator = ",";
        }
    buf_add_text (out, "]");
    for (size_t table = 0; table < S_TABLES; table++)
        s_write_table (self, table, viewer, out);
    s_write_warnings (self, viewer, out);
    buf_add_text (out, "}\n");
}
