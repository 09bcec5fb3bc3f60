//  watch_monitor: see watch_monitor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_monitor.h"

#include <sys/param.h>

#include "base/mem.h"
#include "forward_impl.h"
#include "monitoring/statistics/stats_request.h"
#include "monitoring/statistics/warnings.h"
#include "data/watches/watch_lag.h"

#define S_BYTES_MAX (64u << 20)
#define S_SILENT_MAX 1024
#define S_PROBES_PER_ROUND 64
#define S_PARKED_MS 100 // A request that has waited for this long has found no changes
#define S_LAG_MS 10000  // From this lag on a watch is behind
#define S_EXPIRY 50     // It is also behind from this percentage on
#define S_KEY_SHOWN 64
#define S_ROWS_MAX 1000 // Watches without lag that one router reports

//  A POLL that measures the partitions of one storage actor.
typedef struct probe {
    LIST_ENTRY (probe) link;
    monitored_watch_t *watch;
    forward_record_t *record;
} s_probe_t;

struct monitored_watch {
    hash_link_t link; // By client, map and filter
    TAILQ_ENTRY (monitored_watch) by_turn, by_release;
    LIST_HEAD (, probe) probes;
    size_t size;
    uint64_t number, opened_at;
    uint64_t continued_at;          // When its present watcher took it over
    uint64_t asked_at, answered_at; // The last request, and the last reply
    uint64_t measured_at;           // 0: never
    bool is_waiting, is_released, is_closed;
    bool can_close;  // Its client announces the end of a watch
    bool has_gap;    // A probe of the present measurement has failed
    bool was_behind; // When it last asked
    watch_lag_t lag, partial;
    bool in_snapshot;
    uint64_t current_until; // It needs no measurement before this time
    buf_t cursor;           // Empty until the watch is open
    bytes_t route, map;
    watch_filter_t filter;
};

//  ------------------------------------------------------------------------------------------------
//  Watches

static void
s_free (forward_t *self, monitored_watch_t *watch, uint64_t now)
{
    watch_monitor_t *all = &self->monitor;
    for (s_probe_t *probe = LIST_FIRST (&watch->probes), *next; probe; probe = next) {
        next = LIST_NEXT (probe, link);
        record_end (self, probe->record, now);
        mem_free (probe);
    }
    if (watch->is_released) {
        TAILQ_REMOVE (&all->by_release, watch, by_release);
        all->released--;
    }
    hash_table_remove (&all->by_identity, &watch->link);
    TAILQ_REMOVE (&all->by_turn, watch, by_turn);
    all->bytes -= watch->size;
    buf_clear (&watch->cursor);
    mem_free (watch);
}

static uint64_t
s_hash (const forward_t *self, bytes_t route, bytes_t map, const watch_filter_t *filter)
{
    uint64_t hash = table_hash (hash_key (&self->secret, route), hash_key (&self->secret, map));
    return table_hash (hash, hash_key (&self->secret, filter->key) + filter->scope);
}

static bytes_t
s_copy (uint8_t **to_p, bytes_t from)
{
    bytes_t copy = bytes_of (from.size ? memcpy (*to_p, from.data, from.size) : *to_p, from.size);
    *to_p += from.size;
    return copy;
}

static monitored_watch_t *
s_new (forward_t *self, const watch_progress_t *progress, uint64_t now)
{
    watch_monitor_t *all = &self->monitor;
    const watch_filter_t *filter = &progress->filter;
    size_t size = sizeof (monitored_watch_t) + progress->route.size + progress->map.size + filter->key.size;
    monitored_watch_t *watch = all->bytes < S_BYTES_MAX && hash_table_reserve (&all->by_identity)
                                   ? mem_alloc_zero (1, size)
                                   : NULL;
    if (!watch)
        return NULL;
    uint8_t *names = (uint8_t *) (watch + 1);
    watch->map = s_copy (&names, progress->map);
    watch->route = s_copy (&names, progress->route);
    watch->filter = (watch_filter_t) { filter->scope, s_copy (&names, filter->key) };
    watch->size = size + 2 * filter->key.size
                  + (filter->scope == WATCH_KEY ? 1 : self->view->partitions) * WATCH_SPAN_TEXT;
    watch->number = ++all->last_number;
    watch->opened_at = watch->continued_at = now;
    watch->link.hash = s_hash (self, watch->route, watch->map, filter);
    hash_table_add (&all->by_identity, &watch->link);
    TAILQ_INSERT_HEAD (&all->by_turn, watch, by_turn);
    all->bytes += watch->size;
    return watch;
}

//  A client that reads slowly comes back after its watcher has ended, and continues the same watch.
static monitored_watch_t *
s_resume (forward_t *self, const watch_progress_t *progress, uint64_t now)
{
    watch_monitor_t *all = &self->monitor;
    hash_link_t *link = hash_table_find (&all->by_identity,
                                         s_hash (self, progress->route, progress->map, &progress->filter));
    for (; link; link = hash_table_next (link)) {
        monitored_watch_t *watch = (monitored_watch_t *) link;
        if (!watch->is_released)
            continue;
        TAILQ_REMOVE (&all->by_release, watch, by_release);
        all->released--;
        watch->is_released = false;
        watch->continued_at = now;
        return watch;
    }
    return NULL;
}

//  True if the client has opened the same watch again since its last request for this one.
static bool
s_is_replaced (const forward_t *self, const monitored_watch_t *watch)
{
    hash_link_t *link = hash_table_find (&self->monitor.by_identity, watch->link.hash);
    for (; link; link = hash_table_next (link))
        if (link != &watch->link && ((monitored_watch_t *) link)->continued_at >= watch->asked_at)
            return true;
    return false;
}

static uint64_t
s_lag_ms (const monitored_watch_t *watch, uint64_t now)
{
    bool has_asked_since = watch->asked_at > watch->measured_at;
    return watch->lag.age_ms + (watch->lag.changes && !has_asked_since ? now - watch->measured_at : 0);
}

void
watch_monitor_note_request (forward_t *self, monitored_watch_t **watch_p, const watch_progress_t *progress,
                            uint64_t now)
{
    if (*watch_p && !bytes_equal ((*watch_p)->route, progress->route)) { // Another connection continues it
        s_free (self, *watch_p, now);
        *watch_p = NULL;
    }
    if (!*watch_p && !(*watch_p = s_resume (self, progress, now))
        && !(*watch_p = s_new (self, progress, now)))
        return;
    monitored_watch_t *watch = *watch_p;
    if (!progress->cursor.size)
        watch->lag = (watch_lag_t) { 0 };
    watch->was_behind = s_lag_ms (watch, now) >= S_LAG_MS;
    watch->asked_at = now;
    watch->is_waiting = true;
    watch->is_closed = false;
    watch->in_snapshot = progress->in_snapshot;
    watch->can_close = progress->can_close;
    watch_cursor_keep_text (&watch->cursor, progress->cursor);
}

void
watch_monitor_note_close (forward_t *self, bytes_t route, bytes_t map, const watch_filter_t *filter,
                          uint64_t now)
{
    hash_link_t *link = hash_table_find (&self->monitor.by_identity, s_hash (self, route, map, filter));
    while (link) {
        monitored_watch_t *watch = (monitored_watch_t *) link;
        link = hash_table_next (link);
        if (watch->is_released)
            s_free (self, watch, now);
        else
            watch->is_closed = true;
    }
}

static void
s_note_current (monitored_watch_t *watch, uint64_t now)
{
    watch->lag = (watch_lag_t) { 0 };
    watch->measured_at = now;
}

void
watch_monitor_note_reply (monitored_watch_t *watch, bytes_t cursor, bool is_current, uint64_t now)
{
    if (!watch)
        return;
    watch->is_waiting = false;
    watch->answered_at = now;
    if (!watch->cursor.size) // It has just been opened
        watch_cursor_keep_text (&watch->cursor, cursor);
    if (is_current) {
        s_note_current (watch, now);
        watch->current_until = now + WATCH_MONITOR_ROUND_MS;
    }
}

void
watch_monitor_release (forward_t *self, monitored_watch_t *watch, uint64_t now)
{
    watch_monitor_t *all = &self->monitor;
    if (!watch)
        return;
    bool has_opened = watch->answered_at && watch->cursor.size; // Otherwise nobody will close it
    if (watch->is_waiting)                                      // Its request has failed
        watch->answered_at = now;
    watch->is_waiting = false;
    if (watch->is_closed || !has_opened || s_is_replaced (self, watch)) {
        s_free (self, watch, now);
        return;
    }
    watch->is_released = true;
    TAILQ_INSERT_TAIL (&all->by_release, watch, by_release);
    if (++all->released > S_SILENT_MAX || all->bytes >= S_BYTES_MAX / 2)
        s_free (self, TAILQ_FIRST (&all->by_release), now);
}

void
watch_monitor_clear (forward_t *self)
{
    for (monitored_watch_t *watch = TAILQ_FIRST (&self->monitor.by_turn), *next; watch; watch = next) {
        next = TAILQ_NEXT (watch, by_turn);
        s_free (self, watch, 0);
    }
    hash_table_clear (&self->monitor.by_identity, NULL);
}

//  ------------------------------------------------------------------------------------------------
//  Measuring

//  A record_done_fn. If some partitions are missing, the others still give a lower bound.
static void
s_probe_done (forward_t *self, void *owner, unsigned status, bytes_t value, refusal_t reason, const char *why,
              uint64_t now)
{
    s_probe_t *probe = owner;
    monitored_watch_t *watch = probe->watch;
    watch_lag_t lag;
    (void) self;
    (void) reason;
    (void) why;
    if (status == ZGRID_OK && value.size == sizeof lag)
        watch_lag_add (&watch->partial, memcpy (&lag, value.data, sizeof lag));
    else
        watch->has_gap = true;
    LIST_REMOVE (probe, link);
    mem_free (probe);
    if (!LIST_EMPTY (&watch->probes) || (watch->has_gap && !watch->partial.changes))
        return;
    //  The history no longer has the oldest unread change of an expired cursor.
    if (watch->partial.expiry == WATCH_LAG_EXPIRED && watch->asked_at <= watch->measured_at)
        watch->partial.age_ms = MAX (watch->partial.age_ms, s_lag_ms (watch, now));
    watch->lag = watch->partial;
    watch->measured_at = now;
}

//  Sends one POLL for the span at `first` and the later ones that have the same primary, and marks them.
static void
s_send_probe (forward_t *self, monitored_watch_t *watch, const watch_cursor_t *cursor, uint32_t first,
              uint16_t *is_sent, uint64_t now)
{
    const owned_t *owned = self->owned + cursor->first;
    buf_t *value = &self->watchers.scratch;
    buf_reset (value);
    watch_poll_begin_measuring (value, &cursor->filter);
    for (uint32_t at = first; at < cursor->count; at++)
        if (owned[at].target == owned[first].target) {
            watch_poll_add_span (value, &cursor->spans[at], 0);
            is_sent[at] = true;
        }
    s_probe_t *probe = owned[first].target < TARGET_PENDING && !value->failed ? mem_alloc (sizeof *probe)
                                                                              : NULL;
    const poll_request_t request = { .map = watch->map,
                                     .value = buf_bytes (value),
                                     .partition = cursor->first + first,
                                     .count = 1,
                                     .timeout = WATCH_MONITOR_ROUND_MS,
                                     .done = s_probe_done,
                                     .owner = probe };
    if (probe && (probe->record = record_send_poll (self, &request, now))) {
        probe->watch = watch;
        LIST_INSERT_HEAD (&watch->probes, probe, link);
    } else {
        watch->has_gap = true;
        mem_free (probe);
    }
}

static void
s_measure (forward_t *self, monitored_watch_t *watch, uint64_t now)
{
    watch_cursor_t *cursor;
    if (watch_cursor_decode (buf_bytes (&watch->cursor), &cursor) != ZGRID_OK)
        return;
    uint16_t *is_sent = memset (self->watchers.spans, 0, cursor->count * sizeof *is_sent);
    watch->partial = (watch_lag_t) { 0 };
    watch->has_gap = false;
    for (uint32_t at = 0; at < cursor->count; at++)
        if (!is_sent[at])
            s_send_probe (self, watch, cursor, at, is_sent, now);
    mem_free (cursor);
}

uint64_t
watch_monitor_turn (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now)
{
    watch_monitor_t *all = &self->monitor;
    if (now < all->round_at)
        return all->round_at - now;
    if (all->by_identity.count == 0)
        return UINT64_MAX;
    all->round_at = now + WATCH_MONITOR_ROUND_MS;
    uint32_t probes = S_PROBES_PER_ROUND;
    monitored_watch_t *watch = TAILQ_FIRST (&all->by_turn), *next;
    for (uint32_t left = all->by_identity.count; watch && left; left--, watch = next) {
        next = TAILQ_NEXT (watch, by_turn);
        bool has_expired = watch->is_released && watch->lag.expiry == WATCH_LAG_EXPIRED;
        uint64_t kept_ms = watch->can_close ? WATCH_MONITOR_SILENT_MS : WATCH_MONITOR_UNCLOSED_MS;
        if (watch->is_released && (now >= watch->answered_at + kept_ms || !is_connected (arg, watch->route)))
            s_free (self, watch, now);
        else if (watch->is_waiting && now >= watch->asked_at + S_PARKED_MS)
            s_note_current (watch, now);
        else if (probes && !has_expired && now >= watch->current_until && LIST_EMPTY (&watch->probes)) {
            probes--;
            s_measure (self, watch, now);
            TAILQ_REMOVE (&all->by_turn, watch, by_turn);
            TAILQ_INSERT_TAIL (&all->by_turn, watch, by_turn);
        }
    }
    return WATCH_MONITOR_ROUND_MS;
}

//  ------------------------------------------------------------------------------------------------
//  The table

//  Watches of one key are often short-lived. If its client cannot close it, one that was keeping up until its
//  last request has most likely ended.
static bool
s_has_probably_ended (const monitored_watch_t *watch, uint64_t lag_ms, uint64_t idle_ms)
{
    return !watch->can_close && watch->filter.scope == WATCH_KEY && !watch->was_behind
           && lag_ms < idle_ms + S_LAG_MS / 2;
}

static const char *
s_state (const monitored_watch_t *watch, uint64_t lag_ms, uint64_t idle_ms)
{
    bool lags = lag_ms >= S_LAG_MS, is_at_risk = watch->lag.expiry >= S_EXPIRY;
    if (idle_ms >= WATCHER_SILENT_MS)
        return (lags || is_at_risk) && !s_has_probably_ended (watch, lag_ms, idle_ms) ? WATCHER_BEHIND
                                                                                      : WATCHER_SILENT;
    if (!watch->measured_at)
        return "unknown";
    if (!is_at_risk && watch->in_snapshot)
        return "snapshot";
    return lags || is_at_risk ? WATCHER_BEHIND : "current";
}

bool
watch_monitor_report (const forward_t *self, watch_monitor_client_fn *describe, void *arg,
                      stats_table_t *table, uint64_t now)
{
    const monitored_watch_t *watch;
    uint32_t current = 0;
    TAILQ_FOREACH (watch, &self->monitor.by_turn, by_turn) {
        const watch_filter_t *filter = &watch->filter;
        uint64_t lag_ms = s_lag_ms (watch, now), idle_ms = watch->is_waiting ? 0 : now - watch->answered_at;
        if (watch->is_closed || (!watch->is_waiting && s_is_replaced (self, watch)))
            continue;
        if (!lag_ms && ++current > S_ROWS_MAX) {
            stats_table_more (table);
            continue;
        }
        char client[2 * UINT8_MAX + 1];
        const char *scope = filter->scope == WATCH_KEY ? "key" : filter->key.size ? "prefix" : "map";
        cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
            [CELL_watchers_client] = { .bytes = bytes_str (
                                           stats_request_hex (watch->route, client, sizeof client)) },
            [CELL_watchers_watch] = { .number = watch->number },
            [CELL_watchers_map] = { .bytes = watch->map },
            [CELL_watchers_scope] = { .bytes = bytes_str (scope) },
            [CELL_watchers_key] = { .bytes = bytes_of (filter->key.data,
                                                       sooner (filter->key.size, S_KEY_SHOWN)) },
            [CELL_watchers_state] = { .bytes = bytes_str (s_state (watch, lag_ms, idle_ms)) },
            [CELL_watchers_lag_ms] = { .number = lag_ms },
            [CELL_watchers_changes] = { .number = watch->lag.changes },
            [CELL_watchers_expiry_percent] = { .number = watch->lag.expiry },
            [CELL_watchers_idle_ms] = { .number = idle_ms },
            [CELL_watchers_age_ms] = { .number = now - watch->opened_at }
        };
        describe (arg, watch->route, cells);
        if (!stats_table_add (table, cells))
            return false;
    }
    return true;
}
