//  watch: follows changes with one CHANGES request at a time. The next request is sent when the program has
//  taken the last change of a batch, which bounds memory and lets a slow program set the pace.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "base/mem.h"
#include "watch_impl.h"

#define S_HEARTBEAT_MS 5000u
#define S_CHANGE_FIELDS 6u
#define S_LASTING_OPTIONS                                                                                    \
    (OPT_count | OPT_elements | OPT_skipkept | OPT_commits | OPT_rows | OPT_transactions)

static const char *const s_kinds[] = { [ZGRID_CHANGE_PUT] = "put",
                                       [ZGRID_CHANGE_DELETE] = "delete",
                                       [ZGRID_CHANGE_EXPIRE] = "expire",
                                       [ZGRID_CHANGE_EVICT] = "evict",
                                       [ZGRID_CHANGE_COLLECTION] = "collection",
                                       [ZGRID_CHANGE_ELEMENTS] = "elements",
                                       [ZGRID_CHANGE_LEASE] = "lease" };
#define S_KINDS ((int) (sizeof s_kinds / sizeof s_kinds[0]))

//  How a change moves the cursor.
typedef struct {
    bytes_t text;
    bool is_checkpoint; // The text replaces the cursor instead of extending it
} watch_mark_t;

//  A decoded reply. Everything in it points into the future.
typedef struct {
    zgrid_future_t *future;
    buf_t changes;      // Array of zgrid_change_t
    buf_t marks;        // Array of watch_mark_t
    buf_t ends;         // Array of uint32_t; see watch_commit_ends
    buf_t transactions; // Array of uint64_t, or empty
    size_t count, taken;
    bytes_t cursor; // The position after the whole batch
    bool snapshot, more, completes, reachable;
    bool unread; // The program has not reached the end of the batch, which may be empty
} watch_batch_t;

struct zgrid_watch {
    zgrid_client_t *client;
    char *map;
    buf_t key;         // The key or the prefix, which is sent only with the first request
    options_t options; // For the next request
    uint32_t heartbeat_ms;
    bool has_key, has_cursor, opened, in_snapshot;
    buf_t cursor; // A zero byte follows its last byte
    watch_batch_t batch;
    zgrid_future_t *request; // NULL while the batch is unread, and after a failure
    bool pausing;            // `request` is the timer before a retry
    bool receiving;          // The program is waiting in a receive, so it needs no callback
    int failure;             // Final unless it is ZGRID_OK
    int last_status;         // Of the last request that had to be repeated
    char reason[256];        // The server's message for either of them, or empty
    background_t *work;      // NULL unless it serves a table or an observer
    uint64_t answer_by;      // One heartbeat after the request was sent, on background_clock
    uint64_t confirmed_at;
    uint64_t wanted_sync, completed_sync; // See watch_request_sync
    uint64_t running_sync;                // The one that the option `sync` stands for, or 0
    uint64_t sync_answer_by;              // The answer_by of its first request
    zgrid_watch_fn *on_ready;
    void *arg;
};

const char *
zgrid_change_kind_name (int kind)
{
    return kind >= 0 && kind < S_KINDS ? s_kinds[kind] : "unknown";
}

bool
zgrid_cursor_expired (int status)
{
    return status == ZGRID_CURSOR_EXPIRED || status == ZGRID_CLUSTER_MISMATCH;
}

static void
s_fail (zgrid_watch_t *self, int status, const char *reason)
{
    self->failure = status;
    snprintf (self->reason, sizeof self->reason, "%s", reason ? reason : "");
}

static int
s_report (const zgrid_watch_t *self, int status)
{
    return client_fail (self->client, status, "CHANGES", bytes_str (self->map),
                        *self->reason ? self->reason : NULL);
}

static void
s_extend_cursor (zgrid_watch_t *self, bytes_t text)
{
    buf_add (&self->cursor, text.data, text.size);
    if (buf_reserve (&self->cursor, 1))
        self->cursor.data[self->cursor.size] = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Requests

//  All requests of one sync carry the same number, so that the server can ignore the writes after the first.
static void
s_add_sync (zgrid_watch_t *self)
{
    if (!self->running_sync && self->opened && self->wanted_sync > self->completed_sync) {
        self->running_sync = self->wanted_sync;
        self->sync_answer_by = background_clock () + self->heartbeat_ms;
        self->options.sync = background_random_id ();
    }
    if (self->running_sync && (self->options.given & OPT_wait)) {
        self->options.given |= OPT_sync;
        self->options.wait = 0;
    }
}

static zgrid_future_t *
s_send (zgrid_watch_t *self)
{
    bytes_t key = buf_bytes (&self->key);
    value_t cursor = self->has_cursor ? value_bytes (buf_bytes (&self->cursor)) : value_nil ();
    record_t record = { OP_CHANGES, bytes_str (self->map), self->has_key ? &key : NULL, &cursor, NULL };
    s_add_sync (self);
    uint32_t timeout_ms = (uint32_t) self->options.wait + CLIENT_TIMEOUT_MS;
    self->answer_by = background_clock () + self->heartbeat_ms;
    return future_start (self->client, record, &self->options, timeout_ms, ZGRID_OK);
}

static void
s_on_done (zgrid_future_t *future, void *arg);

static bool
s_should_repeat (const zgrid_watch_t *self, int status)
{
    if (!self->work)
        return reply_is_transient (status);
    return status != ZGRID_OK && background_classify (status) != FAILURE_FINAL
           && !(self->has_cursor && zgrid_cursor_expired (status));
}

//  Returns the pause before the next attempt.
static uint32_t
s_note_failure (zgrid_watch_t *self, const zgrid_entry_t *entry)
{
    self->last_status = entry->status;
    snprintf (self->reason, sizeof self->reason, "%s", entry->error ? entry->error : "");
    //  The router may still answer HELLO although it has lost contact with the other members
    if (entry->status == ZGRID_TIMEOUT)
        scout_begin (self->client, false);
    if (!self->work)
        return CLIENT_REPEAT_MS;
    uint32_t pause_ms = background_retry (self->work, self->client, entry->status, entry->error, 0);
    if (watch_is_stale (self))
        background_check (self->work, self->client, true);
    self->options.wait = 0; // The first reply ends the stale state, so the server must not hold it
    return pause_ms;
}

//  Repeats a request that has failed but may succeed later. Returns true if there is something to receive.
static bool
s_is_ready (zgrid_watch_t *self)
{
    if (self->batch.unread || self->failure)
        return true;
    while (self->request && zgrid_future_done (self->request)) {
        const zgrid_entry_t *entry = zgrid_future_entry (self->request);
        if (!self->pausing && !s_should_repeat (self, entry->status))
            return true;
        uint32_t pause_ms = self->pausing ? 0 : s_note_failure (self, entry);
        zgrid_future_destroy (&self->request);
        self->pausing = !self->pausing;
        self->request = self->pausing ? future_timer (self->client, pause_ms) : s_send (self);
    }
    if (self->request)
        zgrid_future_then (self->request, s_on_done, self);
    else
        s_fail (self, self->client->closing ? ZGRID_UNAVAILABLE : ZGRID_NOMEM, NULL);
    return self->failure != ZGRID_OK;
}

static void
s_on_done (zgrid_future_t *future, void *arg)
{
    zgrid_watch_t *self = arg;
    if (future == self->request && s_is_ready (self) && self->on_ready && !self->receiving)
        self->on_ready (self, self->arg);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static bool
s_skip (mp_reader_t *reader, uint32_t count)
{
    while (count && mp_skip (reader))
        count--;
    return count == 0;
}

static bool
s_parse_change (mp_reader_t *reader, bool has_rows, zgrid_change_t *change, watch_mark_t *mark)
{
    uint32_t fields;
    bytes_t kind, key, encoded;
    mp_token_t value, ttl;
    if (!mp_array (reader, &fields) || fields < S_CHANGE_FIELDS || !mp_bytes (reader, &kind)
        || !mp_bytes (reader, &key) || !mp_raw (reader, &encoded) || !mp_uint (reader, &change->version)
        || !mp_next (reader, &ttl) || !mp_bytes (reader, &mark->text))
        return false;
    mp_reader_t rest = *reader, inner = mp_of (encoded);
    if (!mp_next (&inner, &value))
        return false;
    if (value.kind == MP_MAP)
        value = (mp_token_t) { MP_BYTES, .bytes = encoded };
    bytes_t checkpoint;
    mark->is_checkpoint = fields > S_CHANGE_FIELDS && mp_bytes (&rest, &checkpoint);
    if (mark->is_checkpoint)
        mark->text = checkpoint;
    if (!s_skip (reader, fields - S_CHANGE_FIELDS))
        return false;
    change->kind = 0;
    while (change->kind < S_KINDS && !bytes_equal (kind, bytes_str (s_kinds[change->kind])))
        change->kind++;
    bool is_rows = has_rows && bytes_is (kind, "rows");
    if (is_rows)
        change->kind = WATCH_CHANGE_ROWS;
    change->key = (zgrid_bytes_t) { key.data, key.size };
    change->value = value.kind == MP_BYTES ? (zgrid_bytes_t) { value.bytes.data, value.bytes.size }
                                           : zgrid_str ("");
    change->ttl_ms = ttl.kind == MP_INT ? ttl.integer : -1;
    return (change->kind < S_KINDS || is_rows) && (value.kind == MP_BYTES || value.kind == MP_NIL)
           && (ttl.kind == MP_INT || ttl.kind == MP_NIL);
}

static bool
s_parse_ends (bytes_t encoded, watch_batch_t *batch, uint32_t changes)
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t count, previous = 0;
    if (!mp_array (&reader, &count))
        return false;
    while (count--) {
        uint64_t end;
        if (!mp_uint (&reader, &end) || end < previous || end > changes)
            return false;
        previous = (uint32_t) end;
        buf_add (&batch->ends, &previous, sizeof previous);
    }
    return true;
}

static bool
s_parse_transactions (bytes_t encoded, watch_batch_t *batch, uint32_t changes)
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t count;
    uint64_t name;
    if (!mp_array (&reader, &count) || count != changes)
        return false;
    for (; count && mp_uint (&reader, &name); count--)
        buf_add (&batch->transactions, &name, sizeof name);
    return count == 0;
}

static bool
s_parse_state (mp_reader_t *reader, watch_batch_t *batch, uint32_t changes)
{
    uint32_t pairs;
    batch->snapshot = batch->more = batch->completes = batch->reachable = false;
    buf_reset (&batch->ends);
    buf_reset (&batch->transactions);
    if (!mp_map (reader, &pairs))
        return false;
    while (pairs--) {
        bytes_t name, value;
        if (!mp_bytes (reader, &name) || !mp_raw (reader, &value))
            return false;
        bool is_true = bytes_equal (value, bytes_str ("\xc3"));
        if (bytes_equal (name, bytes_str ("snapshot")))
            batch->snapshot = is_true;
        else if (bytes_equal (name, bytes_str ("more")))
            batch->more = is_true;
        else if (bytes_equal (name, bytes_str ("completes")))
            batch->completes = is_true;
        else if (bytes_equal (name, bytes_str ("reachable")))
            batch->reachable = is_true;
        else if ((bytes_is (name, "ends") && !s_parse_ends (value, batch, changes))
                 || (bytes_is (name, "transactions") && !s_parse_transactions (value, batch, changes)))
            return false;
    }
    return true;
}

//  Also reserves the memory for every cursor within the batch, so that taking a change cannot fail.
static int
s_parse_batch (zgrid_watch_t *self, bytes_t reply)
{
    watch_batch_t *batch = &self->batch;
    mp_reader_t reader = mp_of (reply);
    uint32_t parts, count;
    size_t marks_size = 0;
    buf_reset (&batch->changes);
    buf_reset (&batch->marks);
    if (!mp_array (&reader, &parts) || parts < 3 || !mp_bytes (&reader, &batch->cursor)
        || !mp_array (&reader, &count))
        return ZGRID_WRONGTYPE;
    for (uint32_t at = 0; at < count; at++) {
        zgrid_change_t change;
        watch_mark_t mark;
        if (!s_parse_change (&reader, (self->options.given & OPT_rows) != 0, &change, &mark))
            return ZGRID_WRONGTYPE;
        buf_add (&batch->changes, &change, sizeof change);
        buf_add (&batch->marks, &mark, sizeof mark);
        marks_size += mark.text.size;
    }
    if (!s_parse_state (&reader, batch, count))
        return ZGRID_WRONGTYPE;
    if (batch->changes.failed || batch->marks.failed || batch->ends.failed || batch->transactions.failed
        || !buf_reserve (&self->cursor, marks_size + batch->cursor.size + 1))
        return ZGRID_NOMEM;
    batch->count = count;
    return ZGRID_OK;
}

static void
s_move_to_end (zgrid_watch_t *self)
{
    self->batch.taken = self->batch.count;
    self->in_snapshot = self->batch.snapshot;
    self->has_cursor = true;
    buf_reset (&self->cursor);
    s_extend_cursor (self, self->batch.cursor);
}

//  A reply may have waited in the socket for any length of time, so its age is counted from the request.
static void
s_note_success (zgrid_watch_t *self)
{
    const watch_batch_t *batch = &self->batch;
    uint64_t now = background_clock ();
    self->confirmed_at = MIN (now, self->answer_by);
    if (self->running_sync && !batch->snapshot && !batch->more && (!batch->count || batch->reachable)) {
        self->completed_sync = self->running_sync;
        self->running_sync = 0;
        self->confirmed_at = MIN (self->confirmed_at, self->sync_answer_by);
    }
    bool is_late = self->work && now > self->confirmed_at + CLIENT_SILENCE_MS;
    self->options.wait = is_late ? 0 : self->heartbeat_ms;
    //  Changes from some partitions do not end an outage of the others.
    bool is_partial = batch->count && !batch->reachable && !batch->snapshot && !batch->more;
    if (self->work && (!is_partial || background_is_blocked (self->work)))
        background_succeed (self->work);
}

//  Makes the finished request the current batch.
static void
s_accept_reply (zgrid_watch_t *self)
{
    watch_batch_t *batch = &self->batch;
    zgrid_future_destroy (&batch->future);
    batch->future = self->request;
    batch->count = batch->taken = 0;
    self->last_status = ZGRID_OK;
    self->request = NULL;
    zgrid_future_then (batch->future, s_on_done, self); // Runs now, and so cancels a pending callback
    const zgrid_entry_t *entry = zgrid_future_entry (batch->future);
    int status = entry->status ? entry->status : s_parse_batch (self, request_bytes (entry->value));
    if (status != ZGRID_OK) {
        s_fail (self, status, entry->error);
        return;
    }
    batch->unread = self->opened = true;
    self->has_key = false;
    self->options.given = (self->options.given & S_LASTING_OPTIONS) | OPT_wait | OPT_checkpoints;
    s_note_success (self);
    self->in_snapshot = self->in_snapshot || batch->snapshot || batch->completes;
    if (batch->count == 0)
        s_move_to_end (self);
}

//  Requests the next batch, which can then arrive while the program is still working on this one.
static void
s_finish_batch (zgrid_watch_t *self)
{
    s_move_to_end (self);
    self->batch.unread = false;
    self->request = s_send (self);
    if (!s_is_ready (self))
        zgrid_client_flush (self->client);
}

//  Waits for an unread batch. Returns ZGRID_OK, ZGRID_TIMEOUT or the watch's failure.
static int
s_await_batch (zgrid_watch_t *self, uint64_t until)
{
    zgrid_client_t *client = self->client;
    if (self->batch.unread)
        return ZGRID_OK;
    if (!client_claim (client))
        return s_report (self, ZGRID_UNAVAILABLE);
    self->receiving = true;
    for (bool over = client->inside; !s_is_ready (self) && !over;) {
        over = wait_is_over (client, until);
        if (over)
            zgrid_client_process (client);
        else {
            wait_turn (client, until);
            client->poked = true;
            future_call (client);
        }
    }
    self->receiving = false;
    if (!s_is_ready (self))
        return ZGRID_TIMEOUT;
    if (!self->failure)
        s_accept_reply (self);
    return self->failure ? s_report (self, self->failure) : ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------

static void
s_configure (zgrid_watch_t *self, const zgrid_watch_options_t *given)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    if (given)
        memcpy (&options, given, given->size < sizeof options ? given->size : sizeof options);
    zgrid_bytes_t key = options.prefix.data ? options.prefix : options.key;
    self->has_key = key.data != NULL;
    if (self->has_key)
        buf_add (&self->key, key.data, key.size);
    self->has_cursor = options.cursor != NULL;
    s_extend_cursor (self, bytes_str (options.cursor));
    self->in_snapshot = options.snapshot && !options.cursor;
    self->heartbeat_ms = options.heartbeat_ms ? options.heartbeat_ms : S_HEARTBEAT_MS;
    self->options.count = options.batch;
    self->options.given = (options.prefix.data ? OPT_prefix : 0) | (self->in_snapshot ? OPT_snapshot : 0)
                          | (options.batch ? OPT_count : 0) | (options.elements ? OPT_elements : 0)
                          | (self->client->skips_kept ? OPT_skipkept : 0) | OPT_checkpoints
                          | (options.transactions ? OPT_commits | OPT_transactions : 0);
    if (given && given->size < sizeof given->size)
        s_fail (self, ZGRID_MALFORMED, "initialize the options with ZGRID_WATCH_OPTIONS_INIT");
    else if (options.key.data && options.prefix.data)
        s_fail (self, ZGRID_MALFORMED, "set either a key or a prefix, but not both");
}

static zgrid_watch_t *
s_start (zgrid_client_t *client, const char *map, const zgrid_watch_options_t *options, option_set_t flags)
{
    zgrid_watch_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->client = client;
    self->map = mem_text (map ? map : "");
    s_configure (self, options);
    self->options.given |= flags;
    if (!self->map || self->key.failed || self->cursor.failed) {
        zgrid_watch_destroy (&self);
        return NULL;
    }
    if (!self->failure)
        self->request = s_send (self);
    (void) s_is_ready (self);
    return self;
}

zgrid_watch_t *
zgrid_watch_start (zgrid_client_t *client, const char *map, const zgrid_watch_options_t *options)
{
    return s_start (client, map, options, 0);
}

zgrid_watch_t *
watch_start_commits (zgrid_client_t *client, const char *map, const zgrid_watch_options_t *options, bool rows)
{
    return s_start (client, map, options, OPT_commits | (rows ? OPT_rows : 0));
}

int
zgrid_watch_new (zgrid_watch_t **self_p, zgrid_client_t *client, const char *map,
                 const zgrid_watch_options_t *options)
{
    *self_p = NULL;
    if (client->inside)
        return client_fail (client, ZGRID_MALFORMED, "CHANGES", bytes_str (map),
                            "cannot wait in a callback; use zgrid_watch_start");
    zgrid_watch_t *self = zgrid_watch_start (client, map, options);
    if (!self)
        return client_fail (client, ZGRID_NOMEM, "CHANGES", bytes_str (map), NULL);
    int status = s_await_batch (self, wait_clock () + client->timeout_ms);
    if (status == ZGRID_TIMEOUT)
        status = s_report (self, self->last_status ? self->last_status : ZGRID_TIMEOUT);
    if (status != ZGRID_OK)
        zgrid_watch_destroy (&self);
    *self_p = self;
    return status;
}

//  Otherwise the server would report the watch as hung.
static void
s_announce_close (zgrid_watch_t *self)
{
    if (!self->opened || self->client->closing || fork_is_inherited (self->client))
        return;
    self->options = (options_t) { .given = OPT_release };
    zgrid_future_t *future = s_send (self);
    zgrid_future_destroy (&future);
    zgrid_client_flush (self->client);
}

void
zgrid_watch_destroy (zgrid_watch_t **self_p)
{
    zgrid_watch_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    zgrid_future_destroy (&self->request);
    zgrid_future_destroy (&self->batch.future);
    s_announce_close (self);
    buf_clear (&self->batch.changes);
    buf_clear (&self->batch.marks);
    buf_clear (&self->batch.ends);
    buf_clear (&self->batch.transactions);
    buf_clear (&self->cursor);
    buf_clear (&self->key);
    mem_free (self->map);
    mem_free (self);
}

static const zgrid_change_t *
s_first_unread (const watch_batch_t *batch)
{
    return batch->count ? (const zgrid_change_t *) (const void *) batch->changes.data + batch->taken : NULL;
}

int
zgrid_watch_next (zgrid_watch_t *self, zgrid_change_t *change, int timeout_ms)
{
    watch_batch_t *batch = &self->batch;
    uint64_t until = wait_deadline (timeout_ms);
    int status;
    while ((status = s_await_batch (self, until)) == ZGRID_OK && batch->count == 0)
        s_finish_batch (self);
    if (status != ZGRID_OK)
        return status;
    *change = *s_first_unread (batch);
    watch_mark_t mark = ((const watch_mark_t *) (const void *) batch->marks.data)[batch->taken++];
    if (mark.is_checkpoint)
        buf_reset (&self->cursor);
    s_extend_cursor (self, mark.text);
    if (batch->taken == batch->count)
        s_finish_batch (self);
    return ZGRID_OK;
}

int
zgrid_watch_next_batch (zgrid_watch_t *self, const zgrid_change_t **changes, size_t *count, int timeout_ms)
{
    int status = s_await_batch (self, wait_deadline (timeout_ms));
    *changes = status == ZGRID_OK ? s_first_unread (&self->batch) : NULL;
    *count = status == ZGRID_OK ? self->batch.count - self->batch.taken : 0;
    if (status == ZGRID_OK)
        s_finish_batch (self);
    return status;
}

const char *
zgrid_watch_cursor (const zgrid_watch_t *self)
{
    return (const char *) self->cursor.data;
}

bool
zgrid_watch_in_snapshot (const zgrid_watch_t *self)
{
    return self->in_snapshot;
}

bool
zgrid_watch_behind (const zgrid_watch_t *self)
{
    return !self->opened || self->in_snapshot || self->batch.more || self->batch.taken < self->batch.count;
}

const uint64_t *
zgrid_watch_transactions (const zgrid_watch_t *self)
{
    const buf_t *names = &self->batch.transactions;
    return names->size ? (const uint64_t *) (const void *) names->data : nullptr;
}

void
zgrid_watch_sync (zgrid_watch_t *self)
{
    watch_request_sync (self, self->wanted_sync + 1);
}

bool
zgrid_watch_is_synced (const zgrid_watch_t *self)
{
    return self->completed_sync == self->wanted_sync && !self->batch.unread;
}

void
zgrid_watch_on_ready (zgrid_watch_t *self, zgrid_watch_fn *fn, void *arg)
{
    self->on_ready = fn;
    self->arg = arg;
    if (fn && s_is_ready (self))
        fn (self, arg);
}

const uint32_t *
watch_commit_ends (const zgrid_watch_t *self, size_t *count)
{
    *count = self->batch.ends.size / sizeof (uint32_t);
    return (const uint32_t *) (const void *) self->batch.ends.data;
}

void
watch_request_sync (zgrid_watch_t *self, uint64_t number)
{
    self->wanted_sync = number;
    if (!self->request || self->pausing || !self->options.wait || zgrid_future_done (self->request))
        return;
    //  The server is holding the request. Its reply can be ignored, because the cursor has not moved.
    zgrid_future_destroy (&self->request);
    self->request = s_send (self);
    if (s_is_ready (self) && self->on_ready)
        self->on_ready (self, self->arg);
}

uint64_t
watch_completed_sync (const zgrid_watch_t *self)
{
    return self->completed_sync;
}

void
watch_run_in_background (zgrid_watch_t *self, background_t *work)
{
    self->work = work;
}

uint64_t
watch_confirmed_at (const zgrid_watch_t *self)
{
    return self->confirmed_at;
}

bool
watch_is_stale (const zgrid_watch_t *self)
{
    return !self->confirmed_at || background_clock () >= self->confirmed_at + WATCH_STALE_MS;
}

bool
watch_is_failing (const zgrid_watch_t *self)
{
    uint64_t until = TIME_NEVER;
    if (self->request && !zgrid_future_done (self->request))
        (void) future_client (self->request, &until);
    //  A request has CLIENT_TIMEOUT_MS beyond its wait, and counts as overdue after half of that.
    return self->last_status != ZGRID_OK || wait_clock () + CLIENT_TIMEOUT_MS / 2 >= until;
}

bool
watch_is_reachable (const zgrid_watch_t *self)
{
    return self->batch.reachable;
}

void
watch_shorten_heartbeat (zgrid_watch_t *self)
{
    if (self->heartbeat_ms > CLIENT_WATCH_MS)
        self->heartbeat_ms = CLIENT_WATCH_MS;
}

zgrid_client_t *
watch_client (const zgrid_watch_t *self)
{
    return self->client;
}
