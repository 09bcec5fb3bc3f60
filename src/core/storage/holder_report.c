//  holder_report: see holder_report.h.
//  SPDX-License-Identifier: MPL-2.0
#include "holder_report.h"

#include "data/collections/collection.h"
#include "data/locks/keep_record.h"
#include "monitoring/statistics/stats.h"
#include "monitoring/statistics/visibility.h"
#include "storage/commit/replicated_log.h"
#include "storage/requests/holders.h"
#include "storage/maps/kept_count.h"
#include "housekeeping_impl.h"

#define S_BUCKETS_PER_PAGE 32768 // Limits the time for a table that consists mostly of fences or hidden rows
#define S_WAITERS_SHOWN 4
#define S_COUNTED_PER_MS 20

typedef struct {
    storage_t *storage;
    const partition_t *part;
    stats_table_t *table;
    const stats_request_t *request;
    uint64_t now;
    uint32_t rows, most, buckets;
    bool failed;
} s_page_t;

static bool
s_is_primary (const storage_t *storage, const partition_t *part)
{
    return storage->cluster.alone || part->role == ROLE_PRIMARY;
}

//  Like the other times, this must not reveal the millisecond of the grant.
static uint64_t
s_seconds_until (const s_page_t *page, uint64_t at)
{
    uint64_t offset = page->storage->wall_offset;
    return at > page->now ? (at + offset) / 1000 - (page->now + offset) / 1000 : 0;
}

static void
s_add_row (s_page_t *page, const lock_t *lock, cell_t *cells)
{
    holding_t holding;
    holding_describe (&holding, page->storage, page->part, lock);
    holding_fill_cells (&holding, page->now + page->storage->wall_offset, cells);
    page->failed |= !stats_table_add (page->table, cells);
    page->rows++;
}

static void
s_name_waiters (const lock_t *lock, buf_t *out)
{
    const waiter_t *waiter = TAILQ_FIRST (&lock->queue);
    for (unsigned count = 0; waiter && count < S_WAITERS_SHOWN;
         count++, waiter = TAILQ_NEXT (waiter, place)) {
        bytes_t origin = holder_load (waiter->holder).origin, user = origin_user (origin);
        bytes_t address = origin.size ? origin_address (origin) : bytes_str ("unknown");
        buf_add_text (out, count ? ", " : "");
        buf_add (out, user.data, user.size);
        buf_add_text (out, user.size ? "@" : "");
        buf_add (out, address.data, address.size);
    }
}

static void
s_add_lock (void *arg, linear_link_t *link)
{
    s_page_t *page = arg;
    const lock_t *lock = (const lock_t *) link;
    if (keep_record_is_name (lock_map (lock)) || !(lock->token || lock->waiters)
        || !visibility_of_map (page->request->viewer, lock_map (lock), true))
        return;
    buf_t waiting = BUF_INIT;
    s_name_waiters (lock, &waiting);
    const char *state = !lock->token ? "free" : holder_load (lock->holder).is_revoked ? "revoked" : "held";
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = { 0 };
    cells[CELL_locks_expires_s].number = lock->token ? s_seconds_until (page, lock->lease.at) : 0;
    cells[CELL_locks_state].bytes = bytes_str (state);
    cells[CELL_locks_waiters].number = lock->waiters;
    cells[CELL_locks_waiting].bytes = buf_bytes (&waiting);
    s_add_row (page, lock, cells);
    page->failed |= waiting.failed;
    buf_clear (&waiting);
}

static void
s_add_contended (void *arg, lock_t *lock)
{
    s_page_t *page = arg;
    if (page->rows < (page->most + 1) / 2)
        s_add_lock (page, &lock->link);
}

static void
s_add_kept (void *arg, linear_link_t *link)
{
    s_page_t *page = arg;
    const lock_t *record = (const lock_t *) link;
    if (!keep_record_is_name (lock_map (record)))
        return;
    bytes_t map = bytes_after (lock_map (record), 1);
    const entry_t *entry = kept_find_entry (page->storage, page->part, record);
    if (!entry || !visibility_of_map (page->request->viewer, map, false))
        return;
    cell_t cells[STATS_TABLE_COLUMNS_MAX] = { 0 };
    cells[CELL_kept_expires_s].number = s_seconds_until (page,
                                                         keep_record_lapses_at (&page->part->locks, record));
    cells[CELL_kept_ttl_ms].number = record->ttl;
    bool is_table = entry_is_owned_table (entry);
    cells[CELL_kept_type].bytes = bytes_str (!is_table                               ? "value"
                                             : head_is_loading (entry_value (entry)) ? "loading"
                                                                                     : "table");
    cells[CELL_kept_rows].number = is_table ? collection_count (entry_value (entry)) : 0;
    s_add_row (page, record, cells);
}

//  Each part of a cursor is a u64 with a partition in its upper half, and a position in its lower half.
//  Returns false if this storage actor has finished.
static bool
s_find_start (const storage_t *storage, bytes_t cursor, uint64_t *start)
{
    *start = 0;
    if (cursor.size == 0)
        return true;
    while (bytes_take (&cursor, start, sizeof *start))
        if ((*start >> 32) % storage->config.actors == storage->config.index)
            return true;
    return false;
}

//  Returns the position at which the page became full, or LINEAR_TABLE_END.
static uint64_t
s_add_partition (s_page_t *page, uint64_t position)
{
    const locks_t *locks = &page->part->locks;
    bool is_kept = page->request->which == TABLE_kept;
    if (!s_is_primary (page->storage, page->part)
        || !(is_kept ? locks->lapses.count : locks->held + locks->waiters))
        return LINEAR_TABLE_END;
    for (; position < LINEAR_TABLE_END && page->rows < page->most && page->buckets < S_BUCKETS_PER_PAGE;
         page->buckets++)
        position = linear_table_visit (&locks->names, position, LINEAR_TABLE_END,
                                       is_kept ? s_add_kept : s_add_lock, page);
    return position;
}

bool
holder_report_page (storage_t *storage, stats_table_t *table, const stats_request_t *request, uint64_t now)
{
    uint32_t most = stats_table_info (request->which).most, actors = storage->config.actors;
    most = request->most && request->most < most ? request->most : most;
    s_page_t page = { .storage = storage,
                      .table = table,
                      .request = request,
                      .now = now,
                      .most = (most + actors - 1) / actors };
    uint64_t start;
    if (!s_find_start (storage, request->after, &start))
        return true;
    if (!storage->cluster.alone && !replica_lease (storage, now)) { // Other members may have taken over
        stats_table_more (table);
        return true;
    }
    //  The dashboard reads only the first page, so that one begins with the locks that clients wait for.
    for (uint32_t local = 0;
         request->which == TABLE_locks && !request->after.size && local < storage->local_partitions;
         local++) {
        page.part = &storage->partitions[local];
        if (s_is_primary (storage, page.part))
            locks_visit_contended (&page.part->locks, s_add_contended, &page);
    }
    uint64_t position = start & UINT32_MAX;
    for (uint64_t local = (start >> 32) / actors; local < storage->local_partitions; local++, position = 0) {
        page.part = &storage->partitions[local];
        position = s_add_partition (&page, position);
        if (position < LINEAR_TABLE_END) {
            uint64_t next = (uint64_t) page.part->id << 32 | position;
            return stats_table_add_cursor (table, bytes_of (&next, sizeof next)) && !page.failed;
        }
    }
    return !page.failed;
}

void
holder_report_counts (storage_t *storage, uint64_t now)
{
    stats_t *stats = storage->stats;
    bool counts_kept = now >= storage->housekeeping->kept_count_at;
    uint64_t records = 0, kept = 0;
    stats->locks_held = stats->locks_waiting = 0;
    for (uint32_t local = 0; local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        if (!s_is_primary (storage, part))
            continue;
        stats->locks_held += part->locks.held;
        stats->locks_waiting += part->locks.waiters;
        records += part->locks.lapses.count;
        kept += counts_kept ? kept_count (storage, part, NULL) : 0;
    }
    stats->kept_entries = counts_kept ? kept : sooner (stats->kept_entries, records);
    if (counts_kept)
        storage->housekeeping->kept_count_at = now + records / S_COUNTED_PER_MS;
}
