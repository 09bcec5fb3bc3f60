//  table: a followed table. A watch delivers the changes, and a timer notices when they stop arriving.
//
//  A reply proves that all partitions have answered if it is empty or has the flag `reachable`.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_table.h>

#include "base/mem.h"
#include "client/rows/table_commit.h"
#include "watch_impl.h"

#define S_ENTRIES_MAX 1000000u
#define S_BYTES_MAX (1u << 30)
#define S_TICK_MS 500u
#define S_NO_MEMORY "this process has no memory for the table"

struct zgrid_table {
    zgrid_client_t *client;
    char *map;
    buf_t prefix;
    zgrid_table_options_t options;
    zgrid_watch_t *watch; // NULL until restart_at after an expired cursor or a lack of memory
    zgrid_future_t *timer;
    table_rows_t rows;
    table_commit_t commit; // The changes since the end of the last commit
    bool is_synced;
    int reload_status; // ZGRID_TRYAGAIN, ZGRID_NOMEM or ZGRID_WRONGTYPE if a change could not be applied
    uint64_t wanted_sync, completed_sync; // See watch_request_sync
    uint64_t caught_up_at; // When the last reply without a backlog was current, on background_clock
    uint64_t reached_at;   // When all partitions last answered
    uint64_t restart_at;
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
    table_commit_reset (&self->commit, true);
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
s_can_continue (const zgrid_table_t *self)
{
    return !background_has_ended (&self->work) && !self->reload_status;
}

//  Returns true if the table may have this size. Otherwise it fails, or is reloaded.
static bool
s_admit (zgrid_table_t *self, uint64_t entries, uint64_t bytes)
{
    if (self->commit.is_snapshot)
        return s_check_size (self, entries, bytes);
    //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
    if (entries > self->options.max_entries || bytes > self->options.max_bytes)
        self->reload_status = ZGRID_TRYAGAIN;
    return !self->reload_status;
}

//  A collection gets an entry too, so that neither its changes nor a new snapshot report it again.
static void
s_stage (zgrid_table_t *self, const zgrid_change_t *change)
{
    table_commit_t *commit = &self->commit;
    row_kind_t kind = change->kind == ZGRID_CHANGE_PUT          ? ROW_VALUE
                      : change->kind == ZGRID_CHANGE_COLLECTION ? ROW_COLLECTION
                                                                : ROW_REMOVED;
    self->reload_status = change->kind == WATCH_CHANGE_ROWS
                              ? table_commit_add_rows (commit, &self->rows, change->key,
                                                       request_bytes (change->value))
                              : table_commit_add (commit, kind, change->key, change->value);
    if (!self->reload_status)
        (void) s_admit (self, commit->is_snapshot ? commit->staged.index.count : 0, commit->staged.bytes);
}

static void
s_report_commit (const zgrid_table_t *self)
{
    const zgrid_table_change_t *changes = (const void *) self->commit.changes.data;
    size_t count = self->commit.changes.size / sizeof *changes;
    for (size_t at = 0; at < count; at++)
        if (changes[at].event != ZGRID_TABLE_ROW_SET && changes[at].event != ZGRID_TABLE_ROW_DEL)
            s_notify (self, (zgrid_table_event_t) changes[at].event, changes[at].key, changes[at].value);
    if (count && self->options.on_commit)
        self->options.on_commit (self->options.arg, changes, count);
}

static void
s_end_commit (zgrid_table_t *self)
{
    table_commit_t *commit = &self->commit;
    if (!table_commit_prepare (commit, &self->rows, self->options.on_change || self->options.on_commit))
        self->reload_status = ZGRID_NOMEM;
    if (self->reload_status || !s_admit (self, commit->entries, commit->bytes))
        return;
    if (commit->is_snapshot)
        self->reached_at = watch_confirmed_at (self->watch);
    table_commit_apply (commit, &self->rows);
    s_report_commit (self);
    table_commit_reset (commit, false);
}

static void
s_apply_commits (zgrid_table_t *self, const zgrid_change_t *changes, size_t count)
{
    size_t end_count;
    const uint32_t *ends = watch_commit_ends (self->watch, &end_count);
    for (size_t at = 0, end = 0; s_can_continue (self) && (at < count || end < end_count);)
        if (end < end_count && ends[end] == at) {
            s_end_commit (self);
            end++;
        } else
            s_stage (self, &changes[at++]);
}

static void
s_handle_batch (zgrid_table_t *self, const zgrid_change_t *changes, size_t count)
{
    uint64_t confirmed_at = watch_confirmed_at (self->watch);
    s_apply_commits (self, changes, count);
    if (!s_can_continue (self))
        return;
    self->completed_sync = MAX (self->completed_sync, watch_completed_sync (self->watch));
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
    while (s_can_continue (self)
           && (status = zgrid_watch_next_batch (watch, &changes, &count, 0)) == ZGRID_OK)
        s_handle_batch (self, changes, count);
    if (self->reload_status)
        s_reload_later (self, self->reload_status,
                        self->reload_status == ZGRID_NOMEM       ? S_NO_MEMORY
                        : self->reload_status == ZGRID_WRONGTYPE ? "the server has sent invalid rows"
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
    options.snapshot = true;
    options.heartbeat_ms = WATCH_FOLLOW_MS;
    self->watch = watch_start_commits (self->client, self->map, &options, self->options.rows);
    if (!self->watch) {
        s_reload_later (self, ZGRID_NOMEM, S_NO_MEMORY);
        return;
    }
    if (self->wanted_sync > self->completed_sync)
        watch_request_sync (self->watch, self->wanted_sync);
    //  Retries are enabled last, so that a request that cannot even be sent ends the table.
    zgrid_watch_on_ready (self->watch, s_on_ready, self);
    if (self->watch)
        watch_run_in_background (self->watch, &self->work);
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
        table_commit_reset (&self->commit, true);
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
    self->options.on_commit = options.on_commit;
    self->options.arg = options.arg;
    self->options.rows = options.rows;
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
    s_stop (self);
    table_rows_clear (&self->rows);
    buf_clear (&self->prefix);
    mem_free (self->map);
    mem_free (self);
}

uint64_t
table_begin_sync (zgrid_table_t *self)
{
    self->wanted_sync++;
    if (self->watch)
        watch_request_sync (self->watch, self->wanted_sync);
    return self->wanted_sync;
}

//  The number 0 asks only for a table that is not stale.
int
table_sync_status (const zgrid_table_t *self, uint64_t number)
{
    int status = background_wait_status (&self->work);
    bool is_done = number ? self->completed_sync >= number : !zgrid_table_stale (self);
    return status ? status : is_done ? ZGRID_OK : ZGRID_TIMEOUT;
}

static int
s_wait (zgrid_table_t *self, uint64_t sync, int timeout_ms)
{
    zgrid_client_t *client = self->client;
    uint64_t until = wait_deadline (timeout_ms);
    (void) zgrid_client_process (client);
    while (table_sync_status (self, sync) == ZGRID_TIMEOUT && !client->inside
           && !wait_is_over (client, until)) {
        wait_turn (client, until);
        client->poked = true;
        future_call (client);
    }
    return table_sync_status (self, sync);
}

int
zgrid_table_wait_synced (zgrid_table_t *self, int timeout_ms)
{
    return s_wait (self, 0, timeout_ms);
}

int
zgrid_table_sync (zgrid_table_t *self, int timeout_ms)
{
    if (self->client->inside)
        return client_fail (self->client, ZGRID_MALFORMED, "CHANGES", bytes_str (self->map),
                            "cannot wait in a callback");
    return s_wait (self, table_begin_sync (self), timeout_ms);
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

static bool
s_get (const table_rows_t *rows, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    const table_row_t *row = table_rows_find (rows, key);
    bool has_value = row && row->kind == ROW_VALUE;
    if (has_value && value)
        *value = table_row_value (row);
    return has_value;
}

bool
zgrid_table_get (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_bytes_t *value)
{
    return s_get (&self->rows, key, value);
}

size_t
zgrid_table_size (const zgrid_table_t *self)
{
    return self->rows.index.count - self->rows.hidden;
}

static void
s_each (const table_rows_t *rows, zgrid_table_event_t event, zgrid_table_fn *fn, void *arg)
{
    size_t place = 0;
    for (const table_row_t *row = NULL; (row = table_rows_next (rows, &place, row));)
        if (table_row_is_visible (row))
            fn (arg, (int) (row->hash ? ZGRID_TABLE_HASH : event), table_row_key (row),
                table_row_value (row));
}

void
zgrid_table_each (const zgrid_table_t *self, zgrid_table_fn *fn, void *arg)
{
    s_each (&self->rows, ZGRID_TABLE_SET, fn, arg);
}

static const table_hash_t *
s_find_hash (const zgrid_table_t *self, zgrid_bytes_t key)
{
    const table_row_t *entry = table_rows_find (&self->rows, key);
    return entry ? entry->hash : NULL;
}

bool
zgrid_table_hash (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_table_hash_t *hash)
{
    const table_hash_t *found = s_find_hash (self, key);
    if (found && hash)
        *hash = (zgrid_table_hash_t) { found->rows.index.count, found->is_owned, found->is_loading };
    return found != NULL;
}

bool
zgrid_table_row (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_bytes_t field, zgrid_bytes_t *value)
{
    const table_hash_t *hash = s_find_hash (self, key);
    return hash && s_get (&hash->rows, field, value);
}

void
zgrid_table_each_row (const zgrid_table_t *self, zgrid_bytes_t key, zgrid_table_fn *fn, void *arg)
{
    const table_hash_t *hash = s_find_hash (self, key);
    if (hash)
        s_each (&hash->rows, ZGRID_TABLE_ROW_SET, fn, arg);
}
