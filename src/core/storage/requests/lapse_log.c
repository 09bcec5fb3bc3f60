//  lapse_log: see lapse_log.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lapse_log.h"

#include "base/mem.h"
#include "base/token_bucket.h"
#include "monitoring/statistics/visibility.h"

typedef struct {
    holding_t holding;
    uint64_t wall, omitted;
    lapse_cause_t cause;
} s_lapse_t;

typedef struct {
    token_bucket_t rate;
    uint64_t count; // Including those that have been overwritten
    s_lapse_t lapses[LAPSE_LOG_ROOM];
} s_ring_t;

struct lapse_log {
    s_ring_t locks, kept;
};

static const char *const s_causes[] = {
    [LAPSE_NOT_RENEWED] = "not renewed", [LAPSE_REVOKED] = "revoked",         [LAPSE_FLUSHED] = "flushed",
    [LAPSE_NEW_OWNER] = "new owner",     [LAPSE_OVERWRITTEN] = "overwritten", [LAPSE_DELETED] = "deleted"
};

void
lapse_log_add (storage_t *storage, const holding_t *holding, lapse_cause_t cause, uint64_t now)
{
    if (!storage->lapses)
        storage->lapses = mem_alloc_zero (1, sizeof *storage->lapses);
    if (!storage->lapses)
        return;
    s_ring_t *ring = holding->is_kept ? &storage->lapses->kept : &storage->lapses->locks;
    if (ring->count == 0)
        token_bucket_init (&ring->rate, LAPSE_LOG_PER_SECOND, LAPSE_LOG_BURST, now);
    if (token_bucket_take (&ring->rate, 1, 1, now))
        ring->lapses[ring->count++ % LAPSE_LOG_ROOM] = (s_lapse_t) { *holding, now + storage->wall_offset, 0,
                                                                     cause };
    else
        ring->lapses[(ring->count - 1) % LAPSE_LOG_ROOM].omitted++;
}

void
lapse_log_add_record (storage_t *storage, const partition_t *part, const lock_t *record, lapse_cause_t cause,
                      uint64_t now)
{
    //  Only a holder can remember that it was listed. The record of a dismissed owner has none, which matters
    //  because its key is a token.
    if (!record->holder || record->holder->has_lapsed)
        return;
    record->holder->has_lapsed = true;
    holding_t holding;
    holding_describe (&holding, storage, part, record);
    lapse_log_add (storage, &holding, cause, now);
}

static bool
s_report (const s_ring_t *ring, const struct user *viewer, stats_table_t *table)
{
    for (uint64_t number = ring->count - sooner (ring->count, LAPSE_LOG_ROOM); number < ring->count;
         number++) {
        const s_lapse_t *lapse = &ring->lapses[number % LAPSE_LOG_ROOM];
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = { 0 };
        holding_fill_cells (&lapse->holding, lapse->wall, cells);
        //  The exact time would reveal the token of the next holder.
        cells[CELL_lapses_at].number = lapse->wall / 1000;
        cells[CELL_lapses_number].number = number;
        cells[CELL_lapses_type].bytes = bytes_str (lapse->holding.is_kept ? "kept" : "lock");
        cells[CELL_lapses_cause].bytes = bytes_str (s_causes[lapse->cause]);
        cells[CELL_lapses_omitted].number = lapse->omitted;
        if (visibility_of_row (viewer, TABLE_lapses, cells) && !stats_table_add (table, cells))
            return false;
    }
    return true;
}

bool
lapse_log_report (const storage_t *storage, const struct user *viewer, stats_table_t *table)
{
    const struct lapse_log *self = storage->lapses;
    return !self || (s_report (&self->locks, viewer, table) && s_report (&self->kept, viewer, table));
}
