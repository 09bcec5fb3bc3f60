//  table: a followed table. A watch delivers the changes, and a timer notices when they stop arriving.
//
//  A reply proves that all partitions have answered if it is empty or has the flag `reachable`. On a busy
//  map, a server before release 0.6 may never send either, so the table then asks for the map's size, which
//  also needs every partition.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_table.h>

#include "base/mem.h"
#include "table_rows.h"
#include "watch_impl.h"

#define S_ENTRIES_MAX 1000000u
#define S_BYTES_MAX (1u << 30)
#define S_PROBE_MS 1500u // How long the table goes without such a reply before it probes the partitions
#define S_TICK_MS 500u
#define S_NO_MEMORY "this process has no memory for the table"

struct zgrid_table {
    zgrid_client_t *client;
    char *map;
    buf_t prefix;
    zgrid_table_options_t options;
    zgrid_watch_t *watch; // NULL until restart_at after an expired cursor or a lack of memory
    zgrid_future_t *timer, *probe;
    table_rows_t rows;
    table_rows_t snapshot; // Replaces the rows when it is complete
    bool is_loading, is_synced;
    int reload_status;     // ZGRID_TRYAGAIN or ZGRID_NOMEM if a change could not be applied
    uint64_t caught_up_at; // When the last reply without a backlog was current, on background_clock
    uint64_t reached_at;   // When all partitions last answered
    uint64_t probed_at, restart_at;
    background_t work;
};

static void
s_notify (const zgrid_table_t *self, zgrid_table_event_t event, zgrid_bytes_t key, zgrid_bytes_t value)
{
    if (self->options.on_change)
        self->options.on_change (self->options.arg, (int) event, key, value);
}

static void
s_set_synced (zgrid_table_t *self, bool is_synced)
{
    if (self->is_synced == is_synced)
        return;
    self->is_synced = is_synced;
    s_notify (self, is_synced ? ZGRID_TABLE_SYNCED : ZGRID_TABLE_STALE, zgrid_str (""), zgrid_str (""));
}

static bool
s_is_confirmed (const zgrid_table_t *self)
{
    uint64_t confirmed_at = MIN (self->caught_up_at, self->reached_at);
    return confirmed_at && background_clock () < confirmed_at + WATCH_STALE_MS
           && !background_is_blocked (&self->work);
}

static void
s_stop (zgrid_table_t *self)
{
    zgrid_watch_destroy (&self->watch);
    table_rows_clear (&self->snapshot);
    self->caught_up_at = 0;
}

static void
s_fail (zgrid_table_t *self, int status, const char *why)
{
    if (background_has_ended (&self->work))
        return;
    background_end (&self->work, status, why);
    if (!self->options.on_change)
        background_report (&self->work);
    s_stop (self);
    s_set_synced (self, false);
    s_notify (self, ZGRID_TABLE_FAILED, zgrid_str (""), zgrid_str (""));
}

//  Fails the table unless it may have this size.
static bool
s_check_size (zgrid_table_t *self, uint64_t entries, uint64_t bytes)
{
    char why[160];
    bool too_many = entries > self->options.max_entries;
    if (!too_many && bytes <= self->options.max_bytes)
        return true;
    (void) snprintf (why, sizeof why,
                     "the table exceeds its limit of %" PRIu64 " %s; raise the limit or use a longer prefix",
                     too_many ? self->options.max_entries : self->options.max_bytes,
                     too_many ? "entries" : "bytes");
    s_fail (self, ZGRID_TOOBIG, why);
    return false;
}

void
table_set_limits (zgrid_table_t *self, uint64_t max_entries, uint64_t max_bytes)
{
    self->options.max_entries = max_entries ? max_entries : S_ENTRIES_MAX;
    self->options.max_bytes = max_bytes ? max_bytes : S_BYTES_MAX;
    (void) s_check_size (self, self->rows.index.count, self->rows.bytes);
}

static bool
s_has_value (const table_row_t *row, zgrid_bytes_t value, bool is_collection)
{
    return row && row->is_collection == is_collection
           && bytes_equal (request_bytes (row->value), request_bytes (value));
}

static bool
s_is_visible (const table_row_t *row)
{
    return row && !row->is_collection;
}

static void
s_report_row (const zgrid_table_t *self, const table_row_t *row, bool was_visible)
{
    if (was_visible && row->is_collection)
        s_notify (self, ZGRID_TABLE_DEL, row->key, zgrid_str (""));
    s_notify (self, row->is_collection ? ZGRID_TABLE_SKIPPED : ZGRID_TABLE_SET, row->key, row->value);
}

//  A collection gets a row too, so that neither its changes nor a new snapshot report it again.
static void
s_apply (zgrid_table_t *self, const zgrid_change_t *change)
{
    table_rows_t *rows = self->is_loading ? &self->snapshot : &self->rows;
    table_row_t *old = table_rows_find (rows, change->key);
    bool was_visible = s_is_visible (old), is_collection = change->kind == ZGRID_CHANGE_COLLECTION;
    if (change->kind != ZGRID_CHANGE_PUT && !is_collection) {
        if (old)
            table_rows_remove (rows, old);
        if (was_visible && !self->is_loading)
            s_notify (self, ZGRID_TABLE_DEL, change->key, zgrid_str (""));
        return;
    }
    uint64_t bytes = (old ? rows->bytes - old->value.size : rows->bytes + change->key.size)
                     + change->value.size;
    uint64_t entries = (uint64_t) rows->index.count + !old;
    if (s_has_value (old, change->value, is_collection))
        return;
    //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
    if (!self->is_loading && (entries > self->options.max_entries || bytes > self->options.max_bytes)) {
        self->reload_status = ZGRID_TRYAGAIN;
        return;
    }
    if (!s_check_size (self, entries, bytes))
        return;
    const table_row_t *row = table_rows_put (rows, change->key, change->value, is_collection);
    if (!row)
        self->reload_status = ZGRID_NOMEM;
    else if (!self->is_loading)
        s_report_row (self, row, was_visible);
}

static void
s_swap_in_snapshot (zgrid_table_t *self)
{
    table_rows_t old = self->rows;
    size_t place = 0;
    self->rows = self->snapshot;
    self->snapshot = (table_rows_t) { .bytes = 0 };
    self->is_loading = false;
    for (const table_row_t *row = NULL; (row = table_rows_next (&old, &place, row));)
        if (!row->is_collection && !table_rows_find (&self->rows, row->key))
            s_notify (self, ZGRID_TABLE_DEL, row->key, zgrid_str (""));
    place = 0;
    for (const table_row_t *row = NULL; (row = table_rows_next (&self->rows, &place, row));) {
        const table_row_t *before = table_rows_find (&old, row->key);
        if (!s_has_value (before, row->value, row->is_collection))
            s_report_row (self, row, s_is_visible (before));
    }
    table_rows_clear (&old);
}

static void
s_handle_batch (zgrid_table_t *self, const zgrid_change_t *changes, size_t count)
{
    uint64_t confirmed_at = watch_confirmed_at (self->watch);
    for (size_t at = 0; at < count && !background_has_ended (&self->work) && !self->reload_status; at++)
        s_apply (self, &changes[at]);
    if (background_has_ended (&self->work) || self->reload_status || zgrid_watch_in_snapshot (self->watch))
        return;
    if (self->is_loading) {
        self->reached_at = confirmed_at;
        s_swap_in_snapshot (self);
    }
    if (zgrid_watch_behind (self->watch))
        return;
    self->caught_up_at = confirmed_at;
    if (count == 0 || watch_is_reachable (self->watch))
        self->reached_at = confirmed_at;
    if (s_is_confirmed (self))
        background_succeed (&self->work);
    s_set_synced (self, s_is_confirmed (self));
}

static void
s_reload_later (zgrid_table_t *self, int status, const char *why)
{
    self->restart_at = background_clock () + background_retry (&self->work, self->client, status, why, 0);
    self->reload_status = ZGRID_OK;
    s_stop (self);
    s_set_synced (self, false);
}

static void
s_on_ready (zgrid_watch_t *watch, void *arg)
{
    zgrid_table_t *self = arg;
    const zgrid_change_t *changes;
    size_t count;
    int status = ZGRID_OK;
    while (!background_has_ended (&self->work) && !self->reload_status
           && (status = zgrid_watch_next_batch (watch, &changes, &count, 0)) == ZGRID_OK)
        s_handle_batch (self, changes, count);
    if (self->reload_status)
        s_reload_later (self, self->reload_status,
                        self->reload_status == ZGRID_NOMEM ? S_NO_MEMORY
                                                           : "reloading the table to check its size");
    else if (zgrid_cursor_expired (status))
        s_reload_later (self, ZGRID_CURSOR_EXPIRED, NULL);
    else if (status == ZGRID_TOOBIG || background_classify (status) == FAILURE_FINAL)
        //  The watch retries a server's TOOBIG, so this one is about the map's name or the prefix.
        s_fail (self, status, zgrid_client_error (self->client));
    else if (status != ZGRID_OK && status != ZGRID_TIMEOUT)
        s_reload_later (self, status, zgrid_client_error (self->client));
}

static void
s_start_watch (zgrid_table_t *self)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.prefix = (zgrid_bytes_t) { self->prefix.data, self->prefix.size };
    options.snapshot = self->is_loading = true;
    options.heartbeat_ms = WATCH_FOLLOW_MS;
    self->watch = zgrid_watch_start (self->client, self->map, &options);
    if (!self->watch) {
        s_reload_later (self, ZGRID_NOMEM, S_NO_MEMORY);
        return;
    }
    //  Retries are enabled last, so that a request that cannot even be sent ends the table.
    zgrid_watch_on_ready (self->watch, s_on_ready, self);
    if (self->watch)
        watch_run_in_background (self->watch, &self->work);
}

static void
s_on_probe (zgrid_future_t *future, void *arg)
{
    zgrid_table_t *self = arg;
    int status = zgrid_future_entry (future)->status;
    if (status != ZGRID_PARTIAL && !reply_is_transient (status))
        self->reached_at = MAX (self->reached_at, self->probed_at);
    zgrid_future_destroy (&self->probe);
}

static void
s_probe (zgrid_table_t *self)
{
    options_t options = { .given = OPT_deadline, .deadline = S_PROBE_MS };
    record_t record = { OP_SIZE, bytes_str (self->map), NULL, NULL, NULL };
    self->probed_at = background_clock ();
    self->probe = future_start (self->client, record, &options, S_PROBE_MS, ZGRID_OK);
    if (self->probe)
        zgrid_future_then (self->probe, s_on_probe, self);
}

static void
s_on_tick (zgrid_future_t *future, void *arg);

static void
s_schedule (zgrid_table_t *self, uint32_t delay_ms)
{
    self->timer = future_timer (self->client, delay_ms);
    if (self->timer)
        zgrid_future_then (self->timer, s_on_tick, self);
    else
        s_fail (self, self->client->closing ? ZGRID_UNAVAILABLE : ZGRID_NOMEM, NULL);
}

static void
s_on_tick (zgrid_future_t *future, void *arg)
{
    zgrid_table_t *self = arg;
    (void) future;
    zgrid_future_destroy (&self->timer);
    if (background_has_ended (&self->work))
        return;
    background_check (&self->work, self->client, !s_is_confirmed (self));
    if (!s_is_confirmed (self))
        s_set_synced (self, false);
    if (!self->watch && background_clock () >= self->restart_at)
        s_start_watch (self);
    else if (self->watch && !self->probe && !watch_is_reachable (self->watch)
             && self->caught_up_at > self->reached_at && background_clock () >= self->reached_at + S_PROBE_MS)
        s_probe (self);
    uint64_t now = background_clock (),
             stale_at = MIN (self->caught_up_at, self->reached_at) + WATCH_STALE_MS;
    s_schedule (self, stale_at > now ? (uint32_t) MIN (stale_at - now, S_TICK_MS) : S_TICK_MS);
}

int
zgrid_table_new (zgrid_table_t **self_p, zgrid_client_t *client, const char *map,
                 const zgrid_table_options_t *given)
{
    zgrid_table_options_t options = ZGRID_TABLE_OPTIONS_INIT;
    *self_p = NULL;
    if (given)
        memcpy (&options, given, MIN (given->size, sizeof options));
    if (!map || (options.prefix.size && !options.prefix.data) || (given && given->size < sizeof given->size))
        return client_fail (client, ZGRID_MALFORMED, "CHANGES", bytes_str (map),
                            "the map, prefix or options are not set");
    zgrid_table_t *self = mem_alloc_zero (1, sizeof *self);
    if (self) {
        self->client = client;
        background_init (&self->work, client, "table", map, request_bytes (options.prefix));
        self->map = mem_text (map);
        buf_add (&self->prefix, options.prefix.data, options.prefix.size);
        table_set_limits (self, options.max_entries, options.max_bytes);
        //  The first tick opens the watch, so that no callback runs before the caller has the handle.
        if (self->map && !self->prefix.failed)
            s_schedule (self, 1);
    }
    if (!self || !self->timer) {
        zgrid_table_destroy (&self);
        return client_fail (client, ZGRID_NOMEM, "CHANGES", bytes_str (map), NULL);
    }
    self->options.on_change = options.on_change;
    self->options.arg = options.arg;
    *self_p = self;
    return ZGRID_OK;
}

void
zgrid_table_destroy (zgrid_table_t **self_p)
{
    zgrid_table_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    zgrid_future_destroy (&self->timer);
    zgrid_future_destroy (&self->probe);
    s_stop (self);
    table_rows_clear (&self->rows);
    buf_clear (&self->prefix);
    mem_free (self->map);
    mem_free (self);
}

int
zgrid_table_wait_synced (zgrid_table_t *self, int timeout_ms)
{
    zgrid_client_t *client = self->client;
    uint64_t until = wait_deadline (timeout_ms);
    (void) zgrid_client_process (client);
    while (!background_wait_status (&self->work) && zgrid_table_stale (self) && !client->inside
           && !wait_is_over (client, until)) {
        wait_turn (client, until);
        client->poked = true;
        future_call (client);
    }
    int status = background_wait_status (&self->work);
    return status ? status : zgrid_table_stale (self) ? ZGRID_TIMEOUT : ZGRID_OK;
}

bool
zgrid_table_stale (const zgrid_table_t *self)
{
    return !self->is_synced || !s_is_confirmed (self);
}

int
zgrid_table_error (const zgrid_table_t *self, char *why, size_t size)
{
    //  Programs may treat any error here as fatal, so outages and obstacles are left out.
    bool has_error = self->work.failure >= FAILURE_REJECTION;
    (void) snprintf (why, size, "%s", has_error ? self->work.why : "");
    return has_error ? self->work.error : ZGRID_OK;
}

int
zgrid_table_stale_reason (const zgrid_table_t *self, char *why, size_t size)
{
    return background_reason (&self->work, zgrid_table_stale (self), why, size);
}

bool
table_is_blocked (const zgrid_table_t *self)
{
    return background_is_blocked (&self->work) && !background_has_ended (&self->work);
}

bool
zgrid_table_get (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    const table_row_t *row = table_rows_find (&self->rows, key);
    if (s_is_visible (row) && value)
        *value = row->value;
    return s_is_visible (row);
}

size_t
zgrid_table_size (const zgrid_table_t *self)
{
    return self->rows.index.count - self->rows.collections;
}

void
zgrid_table_each (const zgrid_table_t *self, zgrid_table_fn *fn, void *arg)
{
    size_t place = 0;
    for (const table_row_t *row = NULL; (row = table_rows_next (&self->rows, &place, row));)
        if (!row->is_collection)
            fn (arg, ZGRID_TABLE_SET, row->key, row->value);
}
