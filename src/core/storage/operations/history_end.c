//  history_end: see history_end.h.
//  SPDX-License-Identifier: MPL-2.0
#include "history_end.h"

#include "storage/companions/draft.h"
#include "storage/feeds/poll_wait.h"
#include "storage/feeds/replica_history.h"
#include "storage/commit/replicated_log.h"

#define S_REVIEW_MS 500
#define S_ENDS_PER_REVIEW 1024
#define S_UNUSED_MS 600000 // At the limit of watched maps, one that was not read for this long gives way
#define S_SWEEP_MAPS 64    // Maps in one step of a sweep, so that other requests wait little

static partition_histories_t *
s_histories_of (storage_t *self, const partition_t *part)
{
    return &self->histories.partitions[part - self->partitions];
}

//  No history ends during a migration, because the learner could receive it after the entry that ends it.
static bool
s_can_end (const storage_t *self, const partition_t *part)
{
    return replica_serves (self, part) && !part->primary.snapshot && !self->logs.halt
           && !self->cluster.restoring && !replica_full (self, part);
}

static bool
s_end (storage_t *self, partition_t *part, const map_history_t *history, uint64_t now)
{
    if (!s_can_end (self, part) || !replica_log_watch (self, part, history_map_name (history), false, now))
        return false;
    self->histories.ended++;
    replica_advance (self, part, now);
    return true;
}

//  Times from before a restart may be negative.
static bool
s_is_older (uint64_t time, uint64_t age, uint64_t now)
{
    return (int64_t) (now - time) >= (int64_t) age;
}

//  Reads are not logged, so a primary assumes that its predecessor served one at the last moment.
static bool
s_is_unread (const partition_t *part, const map_history_t *history, uint64_t age, uint64_t now)
{
    return s_is_older (history->polled_at, age, now) && s_is_older (part->primary.since, age, now);
}

bool
history_end_make_room (storage_t *self, partition_t *part, uint64_t now)
{
    const partition_histories_t *all = s_histories_of (self, part);
    const map_history_t *history, *stalest = NULL;
    if (all->count < self->config.maps_max)
        return true;
    TAILQ_FOREACH (history, &all->by_age, by_age)
        if (!stalest || s_is_older (history->polled_at, 1, stalest->polled_at))
            stalest = history;
    return stalest && s_is_unread (part, stalest, S_UNUSED_MS, now) && s_end (self, part, stalest, now);
}

//  ------------------------------------------------------------------------------------------------
//  Histories that have outrun their cursors

//  Earlier primaries may have handed out any position up to the start of this tenure.
static bool
s_has_outrun_cursors (const partition_t *part, const map_history_t *history)
{
    return HOLDS (history_end_cursor, history->floor.seq > history->newest_cursor)
           && HOLDS (history_end_tenure, history->floor.seq > part->tenure_start);
}

static void
s_review (storage_t *self, partition_t *part, uint64_t now)
{
    partition_histories_t *all = s_histories_of (self, part);
    all->has_new_floor = false;
    for (map_history_t *history = TAILQ_FIRST (&all->by_age), *next; history; history = next) {
        next = TAILQ_NEXT (history, by_age);
        if (s_has_outrun_cursors (part, history)
            && (now < history->held_until || !s_end (self, part, history, now)))
            all->has_new_floor = true;
    }
}

void
history_end_tick (storage_t *self, uint64_t now)
{
    histories_t *histories = &self->histories;
    if (histories->count == 0 || now < histories->review_at)
        return;
    histories->review_at = now + S_REVIEW_MS;
    //  A parked poll skips the changes of other keys when it wakes, so its cursor is newer than it looks
    poll_wait_wake (self, now);
    uint64_t ended_before = histories->ended;
    uint32_t most = 0;
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_histories_t *all = &histories->partitions[local];
        partition_t *part = &self->partitions[local];
        if (all->has_new_floor && histories->ended - ended_before < S_ENDS_PER_REVIEW
            && s_can_end (self, part))
            s_review (self, part, now);
        most = all->count > most ? all->count : most;
    }
    alarms_check_limit (&self->alarms, most, self->config.maps_max,
                        "watched maps; raise limits.maps, or idle cursors will expire", now);
}

//  ------------------------------------------------------------------------------------------------
//  Histories of abandoned maps

static bool
s_is_idle (const storage_t *self, const partition_t *part, const map_history_t *history, uint64_t now)
{
    uint64_t age = self->histories.abandoned_ms;
    return s_is_unread (part, history, age, now) && now >= history->held_until
           && (history->count == 0
               || s_is_older (history_record (history, history->count - 1)->time, age, now));
}

//  A queue whose jobs are all leased has entries only in the map's companion.
static bool
s_is_empty (storage_t *self, const partition_t *part, bytes_t name)
{
    const store_t *store = map_find_store (self, part, name);
    const store_t *companion = companion_store (self, part, name);
    return !(store && store_entries (store)) && !(companion && store_entries (companion));
}

//  True if the map is empty and idle in all partitions of the request. Only one that has a history in some of
//  them is worth listing.
static bool
s_is_abandoned (storage_t *self, const watch_poll_t *request, bytes_t map, uint64_t now)
{
    bool has_history = false;
    for (uint32_t at = 0; at < request->count; at++) {
        const partition_t *part = replica_find (self, watch_poll_span (request, at).partition);
        if (!part || !replica_serves (self, part))
            return false;
        const map_history_t *history = replica_history (self, part, map);
        if ((history && !s_is_idle (self, part, history, now)) || !s_is_empty (self, part, map))
            return false;
        has_history |= history != NULL;
    }
    return has_history || request->sweep != WATCH_SWEEP_LIST;
}

//  Returns true if it has ended any.
static bool
s_end_all (storage_t *self, const watch_poll_t *request, bytes_t map, uint64_t now)
{
    bool has_ended = false;
    for (uint32_t at = 0; at < request->count; at++) {
        partition_t *part = replica_find (self, watch_poll_span (request, at).partition);
        const map_history_t *history = replica_history (self, part, map);
        has_ended |= history && s_end (self, part, history, now);
    }
    return has_ended;
}

static void
s_add_name (buf_t *out, bytes_t name)
{
    buf_add (out, &(uint8_t) { (uint8_t) name.size }, 1);
    buf_add (out, name.data, name.size);
}

static bool
s_take_name (bytes_t *names, bytes_t *name)
{
    uint8_t size;
    if (!bytes_take (names, &size, 1) || size == 0 || size > names->size)
        return false;
    *name = bytes_of (names->data, size);
    *names = bytes_after (*names, size);
    return true;
}

//  The start varies, or maps that have their entries elsewhere could fill the list every time.
static void
s_list_abandoned (storage_t *self, const watch_poll_t *request, uint64_t now, buf_t *out)
{
    uint32_t count = self->histories.maps.count, listed = 0;
    for (uint32_t at = 0; at < count && listed < S_SWEEP_MAPS; at++) {
        bytes_t map = histories_map_at (&self->histories, (uint32_t) ((hash_mix (now) % count + at) % count));
        if (s_is_abandoned (self, request, map, now)) {
            s_add_name (out, map);
            listed++;
        }
    }
}

void
history_end_sweep (storage_t *self, const watch_poll_t *request, uint64_t now, buf_t *out)
{
    if (request->sweep == WATCH_SWEEP_LIST) {
        if (self->histories.count > self->histories.sweep_above)
            s_list_abandoned (self, request, now, out);
        return;
    }
    bytes_t names = request->filter.key, map;
    for (unsigned count = 0; count < S_SWEEP_MAPS && s_take_name (&names, &map); count++)
        if (s_is_abandoned (self, request, map, now)
            && (request->sweep == WATCH_SWEEP_CHECK || s_end_all (self, request, map, now)))
            s_add_name (out, map);
}
