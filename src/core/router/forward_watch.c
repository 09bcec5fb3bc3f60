//  forward_watch: CHANGES. The router decodes the cursor, gets the changes after it from its own polls or
//  from shared ones (watch_feed.h), and writes the reply (replication 17).
//
//  A reply usually comes from one poll while the others are still parked. The router therefore keeps the
//  *watcher* for a few seconds under the cursor of its last reply, and a request with that cursor continues
//  with the same polls. This is only a cache: any router can rebuild a watcher from the cursor.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "watch_commits.h"
#include "watch_monitor.h"
#include "watch_request.h"

#define S_WATCHERS_MAX 16384
#define S_TEXT_KEEP 2048   // A longer cursor is not kept while its request waits
#define S_IDLE_MS 5000     // How long a watcher is kept for the client's next request
#define S_CONFIRM_MS 500   // On an isolated member, how long the primaries have to answer
#define S_PROGRESS_MS 200  // A snapshot that finds no keys reports its progress after this time
#define S_CROWD 8          // From this many watchers on, long waits end together
#define S_WAIT_STEP_MS 250 // They then end at a multiple of this
#define S_MARKS_BYTES 2048 // A checkpoint replaces the client's cursor once its marks exceed this size
#define S_MARKS_SHARE 4 // They must also exceed this share of the rest, or long cursors would flood the reply

struct watcher {
    hash_link_t link; // While it is idle: by the hash of `text`. With `is_listed`: by that of the request's
    TAILQ_ENTRY (watcher) idle;
    size_t size;
    watch_source_t source;   // Its reader's timer says when s_advance is due, or when an idle watcher ends
    watch_commits_t commits; // It has a gate if the watch delivers whole commits
    uint64_t cluster;
    monitored_watch_t *monitored; // May be NULL
    buf_t text;                   // The client's cursor without marks, until its request arrives
    bool omits_keys;              // As of the client's cursor; see watch_summary_t
    //  The client's request
    group_t *group; // NULL: it is idle
    uint64_t id, since, until, deadline;
    uint64_t confirm_by; // The request fails unless all primaries have answered by then; UINT64_MAX: no limit
    buf_t ignored;       // meta.ignored
    bool wants_checkpoints, wants_transactions;
    bool is_listed;               // In watchers_t.waiting
    size_t base_size, marks_size; // The two parts of the cursor that the client has built so far
};

static watcher_t *
s_watcher_at (const forward_t *self, uint32_t place)
{
    uint8_t *timer = (uint8_t *) self->watchers.timers.timers[place];
    return (watcher_t *) (void *) (timer - offsetof (watcher_t, source.reader.timer));
}

static void
s_set_timer (watcher_t *watcher, uint64_t at)
{
    timer_heap_set (watcher->source.reader.timers, &watcher->source.reader.timer, at);
}

//  ------------------------------------------------------------------------------------------------
//  Watchers

//  Takes over the cursor. NULL: out of memory.
static watcher_t *
s_new_watcher (forward_t *self, bytes_t map, watch_cursor_t *cursor, option_set_t options, uint64_t now)
{
    watchers_t *all = &self->watchers;
    if (!all->spans)
        all->spans = mem_alloc (2 * self->view->partitions * sizeof *all->spans);
    watcher_t *watcher = all->spans && timer_heap_reserve (&all->timers, all->timers.count + 1)
                             ? mem_alloc_zero (1, sizeof *watcher)
                             : NULL;
    if (!watcher) {
        mem_free (cursor);
        return NULL;
    }
    watcher->cluster = cursor->cluster;
    watcher->size = sizeof *watcher + cursor->count * WATCH_SPAN_TEXT + 2 * cursor->filter.key.size;
    watcher->source.reader.timers = &all->timers;
    watcher->source.reader.options = options;
    if (!watch_source_open (self, &watcher->source, map, cursor)) {
        watch_source_close (self, &watcher->source, now);
        mem_free (watcher);
        return NULL;
    }
    all->bytes += watcher->size;
    s_set_timer (watcher, UINT64_MAX);
    return watcher;
}

static void
s_end_idling (forward_t *self, watcher_t *watcher)
{
    hash_table_remove (&self->watchers.by_cursor, &watcher->link);
    TAILQ_REMOVE (&self->watchers.idle, watcher, idle);
}

static void
s_free_watcher (forward_t *self, watcher_t *watcher, uint64_t now)
{
    watch_source_close (self, &watcher->source, now);
    watch_commits_close (self, &watcher->commits);
    timer_heap_unset (&self->watchers.timers, &watcher->source.reader.timer);
    watch_monitor_release (self, watcher->monitored, now);
    self->watchers.bytes -= watcher->size;
    buf_clear (&watcher->text);
    mem_free (watcher);
}

//  Frees idle watchers while a limit is reached. False: that was not enough.
static bool
s_make_room (forward_t *self, uint64_t now)
{
    watchers_t *all = &self->watchers;
    while (all->timers.count >= S_WATCHERS_MAX || all->bytes >= WATCH_BYTES_MAX) {
        watcher_t *oldest = TAILQ_FIRST (&all->idle);
        if (!oldest)
            return false;
        s_end_idling (self, oldest);
        s_free_watcher (self, oldest, now);
    }
    return true;
}

static watcher_t *
s_find_idle (const forward_t *self, bytes_t map, bytes_t text, option_set_t options)
{
    for (hash_link_t *link = hash_table_find (&self->watchers.by_cursor, hash_key (&self->secret, text));
         link; link = hash_table_next (link)) {
        watcher_t *watcher = (watcher_t *) link;
        const watch_reader_t *reader = &watcher->source.reader;
        if (bytes_equal (buf_bytes (&watcher->text), text) && bytes_equal (reader->map, map)
            && reader->options == options && watcher->cluster == self->view->cluster)
            return watcher;
    }
    return NULL;
}

//  Completes the client's request, whose reply has been written. Keeps the watcher, or frees it.
static void
s_end_request (forward_t *self, watcher_t *watcher, bool keeps, uint64_t now)
{
    group_t *group = watcher->group;
    watcher->group = NULL;
    if (watcher->is_listed)
        hash_table_remove (&self->watchers.waiting, &watcher->link);
    watcher->is_listed = false;
    watcher->source.reader.is_awaited = false;
    buf_clear (&watcher->ignored);
    self->count--;
    self->waiting--;
    group->said++;
    group->pending--;
    group_settle (self, group, now);
    if (!keeps || !hash_table_reserve (&self->watchers.by_cursor)) {
        s_free_watcher (self, watcher, now);
        return;
    }
    watcher->link.hash = hash_key (&self->secret, buf_bytes (&watcher->text));
    hash_table_add (&self->watchers.by_cursor, &watcher->link);
    TAILQ_INSERT_TAIL (&self->watchers.idle, watcher, idle);
    s_set_timer (watcher, now + S_IDLE_MS);
}

static void
s_refuse (forward_t *self, watcher_t *watcher, unsigned status, refusal_t reason, const char *why,
          uint64_t now)
{
    self->stats.expired_cursors += status == ZGRID_CURSOR_EXPIRED;
    refusal_reply (&watcher->group->replies, watcher->id, status, reason, why && *why ? why : NULL);
    s_end_request (self, watcher, false, now);
}

static void
s_reply_error (forward_t *self, watcher_t *watcher, unsigned status, const char *why, uint64_t now)
{
    s_refuse (self, watcher, status, REFUSAL_NONE, why, now);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static void
s_add_code (buf_t *out, uint8_t code)
{
    buf_add (out, &code, 1);
}

enum { S_NIL = 0xc0, S_FALSE = 0xc2, S_TRUE = 0xc3, S_MINUS_ONE = 0xff }; // MessagePack

//  Returns the router's buffer, with the whole cursor or with the mark of one span.
static const buf_t *
s_encode (forward_t *self, const watcher_t *watcher, const watch_span_t *mark)
{
    buf_t *text = &self->watchers.text;
    buf_reset (text);
    if (mark)
        watch_cursor_encode_mark (watcher->source.reader.cursor, mark, text);
    else if (watcher->commits.gate)
        watch_commits_encode_cursor (&watcher->commits, &watcher->source, text);
    else
        watch_cursor_encode_with (watch_source_positions (&watcher->source), &watcher->source.filter, text);
    return text;
}

//  Returns the size of the text.
static size_t
s_write_text (const buf_t *text, buf_t *out)
{
    out->failed = out->failed || text->failed;
    wire_add_str (out, buf_bytes (text));
    return text->size;
}

static void
s_keep_text (forward_t *self, watcher_t *watcher)
{
    const buf_t *text = s_encode (self, watcher, NULL);
    watch_cursor_keep_text (&watcher->text, buf_bytes (text));
    watcher->text.failed = watcher->text.failed || text->failed;
}

//  The item must have been applied to the cursor.
static void
s_write_change (forward_t *self, watcher_t *watcher, const watch_item_t *item, uint64_t age, buf_t *out)
{
    static const char *const kinds[] = { [HISTORY_PUT] = "put",
                                         [HISTORY_DELETE] = "delete",
                                         [HISTORY_EXPIRE] = "expire",
                                         [HISTORY_EVICT] = "evict",
                                         [HISTORY_COLLECTION] = "collection" };
    bool has_checkpoint = watcher->wants_checkpoints && !watcher->commits.gate
                          && watcher->marks_size > S_MARKS_BYTES
                          && watcher->marks_size > watcher->base_size / S_MARKS_SHARE;
    wire_add_array (out, has_checkpoint ? 7 : 6);
    bool is_rows = item->flags & WATCH_IS_ROWS;
    bytes_t type = { 0 }, note = is_rows                            ? item->value
                                 : item->kind == HISTORY_COLLECTION ? history_split_note (item->value, &type)
                                                                    : bytes_of (NULL, 0);
    wire_add_text (out, is_rows ? "rows" : !note.size ? kinds[item->kind] : type.size ? "elements" : "lease");
    wire_add_bytes (out, item->key);
    if (note.size)
        buf_add (out, note.data, note.size);
    else if (item->kind == HISTORY_PUT || item->kind == HISTORY_COLLECTION)
        wire_add_bytes (out, item->value);
    else
        s_add_code (out, S_NIL);
    wire_add_uint (out, item->version);
    uint64_t ttl = item->ttl > age ? item->ttl - age : 1;
    if (item->ttl)
        wire_add_uint (out, ttl < WIRE_TTL_MAX ? ttl : WIRE_TTL_MAX);
    else
        s_add_code (out, S_MINUS_ONE);
    if (watcher->commits.gate)
        wire_add_text (out, "");
    else
        watcher->marks_size += s_write_text (s_encode (self, watcher, &item->span), out);
    if (has_checkpoint) {
        watcher->base_size = s_write_text (s_encode (self, watcher, NULL), out);
        watcher->marks_size = 0;
    }
}

//  Moves changes from the source to `out`, and advances the cursor. Returns their number.
static uint32_t
s_take_changes (forward_t *self, watcher_t *watcher, uint64_t now, buf_t *out)
{
    watch_reader_t *reader = &watcher->source.reader;
    watch_change_t change;
    uint32_t count = 0;
    for (; watch_source_peek (self, &watcher->source, &change, now); count++) {
        const watch_item_t *item = &change.item;
        bool is_same_entry = reader->options & OPT_elements && reader->phase != WATCH_IN_SNAPSHOT
                             && watch_cursor_span (reader->cursor, item->span.partition)->seq
                                    == item->span.seq;
        if (!is_same_entry
            && (count >= reader->most || (count && out->size + item->value.size > WATCH_REPLY_BYTES)))
            break;
        watch_source_pop (&watcher->source, &change);
        s_write_change (self, watcher, item, now - change.received_at, out);
    }
    return count;
}

//  What a reply says besides its cursor and its changes.
typedef struct {
    uint32_t count; // Of the changes
    bool is_incomplete, completes, more, is_reachable;
    uint32_t ends_count;
    buf_t ends;
    buf_t transactions; // One for each change, if the client wants them
} s_report_t;

static bool
s_is_immediate (const watcher_t *watcher)
{
    return watcher->until == watcher->since;
}

static watch_summary_t
s_report_changes (forward_t *self, watcher_t *watcher, uint64_t now, buf_t *out, s_report_t *report)
{
    const watch_source_t *source = &watcher->source;
    report->count = s_take_changes (self, watcher, now, out);
    watch_summary_t summary = watch_source_summary (source);
    report->is_incomplete = summary.in_snapshot || summary.omits_keys;
    report->completes = (source->reader.phase == WATCH_IN_SNAPSHOT || watcher->omits_keys)
                        && !report->is_incomplete;
    report->is_reachable = report->count && summary.checked;
    //  Partitions that finished their snapshots early have not been polled since, which R90 would require.
    report->more = report->is_incomplete || summary.behind || watch_source_has_changes (source)
                   || (report->completes && report->count == 0 && s_is_immediate (watcher)
                       && !summary.checked);
    return summary;
}

//  Moves parts from the gate to `out`. The reply stops at the end of a snapshot, and once it confirms a sync.
static void
s_take_commits (forward_t *self, watcher_t *watcher, uint64_t now, buf_t *out, s_report_t *report)
{
    commit_gate_t *gate = watcher->commits.gate;
    bool in_snapshot = commit_gate_state (gate).in_snapshot;
    for (const watch_part_t *part; (part = commit_gate_peek (gate)) && !commit_gate_state (gate).is_synced;) {
        if (report->count && part->count
            && (report->count + part->count > watcher->source.reader.most
                || out->size + part->items.size > WATCH_REPLY_BYTES))
            return;
        watch_item_t item;
        for (bytes_t rest = part->items; watch_item_next (&rest, &item); report->count++) {
            s_write_change (self, watcher, &item, now - part->received_at, out);
            if (watcher->wants_transactions)
                wire_add_uint (&report->transactions, item.transaction & INT64_MAX);
        }
        bool ends = part->ends;
        commit_gate_pop (gate);
        if (!ends)
            continue;
        wire_add_uint (&report->ends, report->count);
        report->ends_count++;
        report->completes = in_snapshot;
        if (in_snapshot)
            return;
    }
}

static watch_summary_t
s_report_commits (forward_t *self, watcher_t *watcher, uint64_t now, buf_t *out, s_report_t *report)
{
    const watch_source_t *source = &watcher->source;
    const commit_gate_t *gate = watcher->commits.gate;
    s_take_commits (self, watcher, now, out, report);
    watch_summary_t summary = watch_source_summary (source);
    commit_gate_state_t state = commit_gate_state (gate);
    report->is_incomplete = state.in_snapshot;
    report->is_reachable = report->count && (summary.checked || state.is_synced);
    if (s_is_immediate (watcher) && source->reader.phase != WATCH_OPENING)
        report->more = !state.is_synced;
    else
        report->more = state.is_open || state.is_waiting || commit_gate_peek (gate)
                       || commit_gate_is_overdue (gate, now) || summary.behind
                       || watch_source_has_changes (source) || (report->count == 0 && !summary.checked);
    watch_commits_end_reply (self, &watcher->commits);
    return summary;
}

static void
s_add_flag (buf_t *out, const char *name, bool value)
{
    wire_add_text (out, name);
    s_add_code (out, value ? S_TRUE : S_FALSE);
}

//  Appends what follows the changes in a reply.
static void
s_write_report (const watcher_t *watcher, const s_report_t *report, buf_t *out)
{
    wire_add_map (out, 2u + report->completes + report->is_reachable + (watcher->commits.gate != NULL)
                           + (report->transactions.size > 0));
    s_add_flag (out, "snapshot", report->is_incomplete);
    s_add_flag (out, "more", report->more);
    if (report->completes)
        s_add_flag (out, "completes", true);
    if (report->is_reachable)
        s_add_flag (out, "reachable", true);
    if (watcher->commits.gate) {
        wire_add_text (out, "ends");
        wire_add_array (out, report->ends_count);
        buf_add (out, report->ends.data, report->ends.size);
    }
    if (report->transactions.size) {
        wire_add_text (out, "transactions");
        wire_add_array (out, report->count);
        buf_add (out, report->transactions.data, report->transactions.size);
    }
}

//  Everything that a subscriber's reply depends on, besides the feed's changes and the time.
typedef struct {
    const watch_feed_t *feed; // NULL if the reply cannot be shared
    const watch_feed_t *home;
    uint64_t next;
    uint32_t most;
    size_t base_size, marks_size;
} s_position_t;

static s_position_t
s_position (const watcher_t *watcher)
{
    const watch_source_t *source = &watcher->source;
    const commit_gate_t *gate = watcher->commits.gate;
    if (!watch_source_has_company (source) || !source->has_changes || source->reader.cursor
        || s_is_immediate (watcher) || watcher->omits_keys || watcher->wants_transactions
        || (gate && !commit_gate_is_idle (gate)))
        return (s_position_t) { .feed = NULL };
    bool has_checkpoints = watcher->wants_checkpoints && !gate;
    return (s_position_t) { .feed = source->feed,
                            .home = source->home,
                            .next = source->next,
                            .most = source->reader.most,
                            .base_size = has_checkpoints ? watcher->base_size : 0,
                            .marks_size = has_checkpoints ? watcher->marks_size : SIZE_MAX };
}

//  An encoded reply, without the parts that belong to one request. A feed wakes its subscribers together, so
//  those that were at the same position get copies of the first one's.
typedef struct {
    s_position_t from;
    uint64_t next;        // The feed's first change after the reply
    buf_t *cursor, *rest; // The rest is the changes and the report
    uint32_t count;
    bool more;
    watch_summary_t summary;
} s_reply_t;

static bool
s_can_copy (const s_reply_t *reply, const s_position_t *to)
{
    const s_position_t *from = &reply->from;
    return from->feed && from->feed == to->feed && from->home == to->home && from->next == to->next
           && from->most == to->most && from->base_size == to->base_size
           && from->marks_size == to->marks_size;
}

//  The record is written in place, because the changes may be large.
static void
s_write_reply (const watcher_t *watcher, const s_reply_t *reply)
{
    buf_t *out = &watcher->group->replies;
    size_t from = out->size;
    wire_add_array (out, 5);
    wire_add_uint (out, watcher->id);
    wire_add_uint (out, ZGRID_OK);
    wire_add_array (out, 3);
    wire_add_str (out, buf_bytes (&watcher->text));
    wire_add_array (out, reply->count);
    buf_add (out, reply->rest->data, reply->rest->size);
    wire_add_uint (out, 0);
    s_add_code (out, S_NIL);
    wire_add_ignored (out, from, watcher->id, buf_bytes (&watcher->ignored));
}

//  A request without a wait needs new polls, and so does a member that may be cut off. A barrier must not
//  wait for the transactions of a feed's other prefixes.
static void
s_share (forward_t *self, watcher_t *watcher, bool is_immediate, uint64_t now)
{
    if (watcher->commits.gate && commit_gate_state (watcher->commits.gate).is_waiting)
        watch_source_unshare (self, &watcher->source, now);
    else if (watcher->source.reader.phase == WATCH_FOLLOWING && !watcher->omits_keys && !is_immediate
             && !self->watchers.is_isolated)
        watch_source_share (self, &watcher->source, now);
}

static void
s_send_reply (forward_t *self, watcher_t *watcher, const s_reply_t *reply, uint64_t now)
{
    watch_source_t *source = &watcher->source;
    watch_phase_t phase = source->reader.phase;
    if (reply->rest->failed || watcher->text.failed) {
        s_reply_error (self, watcher, ZGRID_NOMEM, "out of memory", now);
        return;
    }
    s_write_reply (watcher, reply);
    self->stats.changes += reply->count;
    source->gather_at = reply->more || phase == WATCH_IN_SNAPSHOT ? 0 : now + watch_gather_ms (reply->count);
    source->reader.phase = reply->summary.in_snapshot ? WATCH_IN_SNAPSHOT : WATCH_FOLLOWING;
    watcher->omits_keys = reply->summary.omits_keys;
    s_share (self, watcher, s_is_immediate (watcher) && phase != WATCH_OPENING, now);
    watch_monitor_note_reply (watcher->monitored, buf_bytes (&watcher->text),
                              source->feed && reply->summary.checked && !reply->more, now);
    s_end_request (self, watcher, true, now);
}

//  Encodes the watcher's reply into `reply`, and sends it. `from` is its position before it took any changes.
static void
s_reply (forward_t *self, watcher_t *watcher, const s_position_t *from, s_reply_t *reply, uint64_t now)
{
    watch_source_t *source = &watcher->source;
    const commit_gate_t *gate = watcher->commits.gate;
    s_report_t report = { .count = 0 };
    if (!watch_source_begin_reply (source)) {
        s_reply_error (self, watcher, ZGRID_NOMEM, "out of memory", now);
        return;
    }
    buf_reset (reply->rest);
    reply->summary = gate ? s_report_commits (self, watcher, now, reply->rest, &report)
                          : s_report_changes (self, watcher, now, reply->rest, &report);
    s_keep_text (self, watcher);
    watch_source_end_reply (source);
    s_write_report (watcher, &report, reply->rest);
    reply->rest->failed |= report.ends.failed || report.transactions.failed;
    buf_clear (&report.ends);
    buf_clear (&report.transactions);
    reply->count = report.count;
    reply->more = report.more;
    reply->next = source->next;
    //  A copy would leave out whatever this watcher still has in its source or its gate.
    bool is_shared = from->feed && !source->has_changes && (!gate || commit_gate_is_idle (gate));
    buf_reset (reply->cursor);
    if (is_shared)
        buf_add (reply->cursor, watcher->text.data, watcher->text.size);
    is_shared = is_shared && !reply->cursor->failed && !watcher->text.failed;
    reply->from = is_shared ? *from : (s_position_t) { .feed = NULL };
    s_send_reply (self, watcher, reply, now);
}

static void
s_copy_reply (forward_t *self, watcher_t *watcher, const s_reply_t *reply, uint64_t now)
{
    watch_cursor_keep_text (&watcher->text, buf_bytes (reply->cursor));
    watch_source_end_copied_reply (&watcher->source, reply->next);
    self->stats.copied_replies++;
    s_send_reply (self, watcher, reply, now);
}

//  A snapshot that finds no keys still reports its progress.
static bool
s_has_progress (const watcher_t *watcher, uint64_t now)
{
    const watch_reader_t *reader = &watcher->source.reader;
    return reader->has_progress && !reader->failure && now >= watcher->since + S_PROGRESS_MS;
}

//  The cursor that the client has saved could expire before the wait ends.
static bool
s_refreshes (const watcher_t *watcher)
{
    return watcher->wants_checkpoints && watcher->source.reader.has_skipped;
}

//  Changes are of no use to the client before their commit ends, so it gets them in few replies.
static bool
s_can_reply_with_commits (const watcher_t *watcher, uint64_t now)
{
    const commit_gate_t *gate = watcher->commits.gate;
    commit_gate_state_t state = commit_gate_state (gate);
    if (state.is_synced)
        return true;
    if (commit_gate_peek (gate))
        return !state.is_waiting || watch_commits_are_enough (&watcher->commits, &watcher->source)
               || now >= sooner (watcher->since + S_PROGRESS_MS, watcher->deadline);
    if (watcher->source.reader.phase == WATCH_IN_SNAPSHOT)
        return s_has_progress (watcher, now);
    return !state.is_waiting && !commit_gate_is_overdue (gate, now)
           && (now >= watcher->until || s_refreshes (watcher))
           && watch_source_summary (&watcher->source).checked;
}

static bool
s_can_reply (const watcher_t *watcher, uint64_t now)
{
    const watch_reader_t *reader = &watcher->source.reader;
    if (reader->phase == WATCH_OPENING)
        return watch_source_summary (&watcher->source).opened;
    if (watcher->commits.gate)
        return s_can_reply_with_commits (watcher, now);
    //  A request without a wait hears all primaries first, so that it finds out if its cursor has expired
    if (watch_source_has_changes (&watcher->source))
        return watcher->until > watcher->since || TAILQ_EMPTY (&reader->sent) || now >= watcher->deadline;
    watch_summary_t summary = watch_source_summary (&watcher->source);
    if (reader->phase == WATCH_IN_SNAPSHOT)
        return !summary.in_snapshot || s_has_progress (watcher, now);
    bool completes_snapshot = watcher->omits_keys && !summary.omits_keys;
    return summary.checked && (now >= watcher->until || s_refreshes (watcher) || completes_snapshot);
}

//  Passes the changes that have arrived through the gate. Returns false if out of memory.
static bool
s_fill_gate (forward_t *self, watcher_t *watcher, uint64_t now)
{
    watch_source_t *source = &watcher->source;
    if (!watcher->commits.gate || source->reader.phase == WATCH_OPENING)
        return true;
    if (!watch_commits_fill (self, &watcher->commits, source, now))
        return false;
    watch_summary_t summary = watch_source_summary (source);
    source->reader.phase = summary.in_snapshot ? WATCH_IN_SNAPSHOT : WATCH_FOLLOWING;
    watcher->omits_keys = summary.omits_keys;
    return true;
}

static void
s_reply_timeout (forward_t *self, watcher_t *watcher, uint64_t now)
{
    const watch_reader_t *polling = watch_source_reader (&watcher->source);
    if (polling->failure)
        s_refuse (self, watcher, polling->failure, polling->reason, polling->why, now);
    else if (watcher->commits.gate && polling->round.last.unfinished.size)
        s_reply_error (self, watcher, ZGRID_TIMEOUT,
                       "timed out waiting for a transaction on the watched keys to finish", now);
    else
        s_reply_error (self, watcher, ZGRID_TIMEOUT, "timed out waiting for the map's primaries", now);
}

//  This is reported before the deadline, because a client with the same timeout would never get the reason.
static bool
s_lacks_disk_to_open (const watch_reader_t *reader)
{
    return reader->phase == WATCH_OPENING && reader->failure == ZGRID_UNAVAILABLE
           && reader->reason == REFUSAL_DISK;
}

//  An error would discard the changes that are arriving, and the next request would fetch them again.
static void
s_extend_for_transfer (const forward_t *self, watcher_t *watcher, uint64_t now)
{
    const watch_reader_t *polling = watch_source_reader (&watcher->source);
    if (now < watcher->deadline || polling->failure || now >= watcher->until + TRANSFER_MOST_MS)
        return;
    uint64_t until = watch_reader_transfer_until (self, polling);
    watcher->deadline = until > now ? until : watcher->deadline;
}

//  Replies to the watcher's request if possible. Otherwise it sends the missing polls, and sets the timer.
//  `reply` is the last one that was encoded since the feeds have run.
static void
s_advance (forward_t *self, watcher_t *watcher, s_reply_t *reply, uint64_t now)
{
    watch_source_t *source = &watcher->source;
    watch_reader_t *reader = &source->reader;
    bool is_immediate = s_is_immediate (watcher);
    s_share (self, watcher, is_immediate, now);
    if (reader->is_fatal) {
        s_refuse (self, watcher, reader->failure, reader->reason, reader->why, now);
        return;
    }
    if (watcher->confirm_by != UINT64_MAX && watch_source_summary (source).checked)
        watcher->confirm_by = UINT64_MAX;
    if (!is_immediate && now < source->gather_at) {
        s_set_timer (watcher, source->gather_at);
        return;
    }
    const s_position_t position = s_position (watcher);
    if (s_can_copy (reply, &position)) {
        s_copy_reply (self, watcher, reply, now);
        return;
    }
    if (!s_fill_gate (self, watcher, now)) {
        s_reply_error (self, watcher, ZGRID_NOMEM, "out of memory", now);
        return;
    }
    bool replies = s_can_reply (watcher, now);
    //  Polls that are sent with a reply run while the client reads it
    if (!source->feed && !(replies && is_immediate && !watcher->commits.gate))
        watch_reader_poll (self, reader, watcher->until > now, now);
    s_extend_for_transfer (self, watcher, now);
    const watch_reader_t *polling = watch_source_reader (source);
    uint64_t next = sooner (now < watcher->until ? watcher->until : watcher->deadline,
                            sooner (watcher->confirm_by, source->verify_at));
    if (watcher->commits.gate && commit_gate_peek (watcher->commits.gate))
        next = sooner (next, watcher->since + S_PROGRESS_MS);
    if (replies)
        s_reply (self, watcher, &position, reply, now);
    else if (now >= watcher->confirm_by)
        s_reply_error (self, watcher, ZGRID_UNAVAILABLE, STATUS_NO_QUORUM, now);
    else if (now >= watcher->deadline || s_lacks_disk_to_open (polling))
        s_reply_timeout (self, watcher, now);
    else
        s_set_timer (watcher, sooner (watch_reader_due_at (reader, now), next));
}

static void
s_run_due_watchers (forward_t *self, uint64_t now)
{
    const timer_heap_t *timers = &self->watchers.timers;
    s_reply_t reply = { .cursor = &self->watchers.reply_cursor, .rest = &self->watchers.reply_rest };
    while (timers->count && timers->timers[0]->at <= now) {
        watcher_t *watcher = s_watcher_at (self, 0);
        if (watcher->group)
            s_advance (self, watcher, &reply, now);
        else {
            s_end_idling (self, watcher);
            s_free_watcher (self, watcher, now);
        }
    }
    buf_trim (reply.rest, 2 * WATCH_REPLY_BYTES);
}

void
forward_watch_turn (forward_t *self, uint64_t now)
{
    const timer_heap_t *timers = &self->watchers.timers, *feed_timers = &self->watchers.feed_timers;
    do {
        watch_feeds_turn (self, now);
        if (timers->count)
            s_run_due_watchers (self, now);
    } while (feed_timers->count && feed_timers->timers[0]->at <= now); // A feed has started or become unused
    if (self->watchers.bytes >= WATCH_BYTES_MAX)
        s_make_room (self, now);
    self->stats.watchers = timers->count;
    history_sweep_turn (self, now);
}

//  Forgets which primaries have answered, and makes the watcher ask them all again.
static void
s_poll_again (forward_t *self, watcher_t *watcher, uint64_t now)
{
    watch_source_unshare (self, &watcher->source, now);
    watch_reader_ask_again (self, &watcher->source.reader, now);
    if (self->watchers.is_isolated)
        watcher->confirm_by = now + S_CONFIRM_MS;
}

void
forward_set_isolated (forward_t *self, bool is_isolated, uint64_t now)
{
    watchers_t *all = &self->watchers;
    bool begins = is_isolated && !all->is_isolated;
    all->is_isolated = is_isolated;
    for (uint32_t at = 0; begins && at < all->timers.count; at++) {
        watcher_t *watcher = s_watcher_at (self, at);
        if (!watcher->group)
            continue;
        s_poll_again (self, watcher, now);
        s_set_timer (watcher, 0); // It moves among those that were examined
    }
}

void
forward_watch_end (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now)
{
    watchers_t *all = &self->watchers;
    for (uint32_t at = 0; at < all->timers.count; at++) {
        watcher_t *watcher = s_watcher_at (self, at);
        const forward_client_t *client = watcher->group ? watcher->group->client : NULL;
        if (is_connected && (!client || is_connected (arg, bytes_of (client->route, client->route_size))))
            continue;
        watch_reader_fail (&watcher->source.reader, ZGRID_UNAVAILABLE,
                           "this member is shutting down, or the connection was closed");
        watcher->source.reader.is_fatal = true;
        s_set_timer (watcher, 0); // It moves among those that were examined
    }
    forward_watch_turn (self, now);
}

//  An idle watcher needs no check, because the request that continues it is checked when it arrives.
void
forward_watch_check (forward_t *self, permission_fn *may, void *arg, uint64_t now)
{
    watchers_t *all = &self->watchers;
    denial_t denial;
    for (uint32_t at = 0; at < all->timers.count; at++) {
        watcher_t *watcher = s_watcher_at (self, at);
        const forward_client_t *client = watcher->group ? watcher->group->client : NULL;
        if (!client
            || may (arg, bytes_of (client->route, client->route_size), RIGHT_READ, watcher->source.reader.map,
                    &denial))
            continue;
        watch_reader_fail (&watcher->source.reader, denial.status, denial.text);
        s_set_timer (watcher, 0); // It moves among those that were examined
    }
    forward_watch_turn (self, now);
}

void
forward_watch_clear (forward_t *self)
{
    forward_watch_end (self, NULL, NULL, 0);
    watch_monitor_clear (self);
    history_sweep_clear (self);
    hash_table_clear (&self->watchers.by_cursor, NULL);
    hash_table_clear (&self->watchers.waiting, NULL);
    hash_table_clear (&self->watchers.feeds, NULL);
    mem_free (self->watchers.timers.timers);
    mem_free (self->watchers.feed_timers.timers);
    buf_clear (&self->watchers.text);
    mem_free (self->watchers.spans);
    buf_clear (&self->watchers.scratch);
    buf_clear (&self->watchers.reply_cursor);
    buf_clear (&self->watchers.reply_rest);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static unsigned
s_open_watcher (forward_t *self, const request_t *request, const options_t *options, uint64_t now,
                watcher_t **watcher_p, const char **why)
{
    bool opens = request->value.kind == VALUE_NIL;
    watch_cursor_t *cursor = NULL;
    watch_resume_t resume = { .flags = 0 };
    option_set_t poll_options = watch_request_poll_options (options);
    *watcher_p = opens ? NULL : s_find_idle (self, request->map, request->value.bytes, poll_options);
    if (*watcher_p) {
        unsigned status = watch_request_check_filter (request, options, &(*watcher_p)->source.filter, why);
        if (status == ZGRID_OK)
            s_end_idling (self, *watcher_p);
        return status;
    }
    if (!s_make_room (self, now)) {
        *why = "too many watches are open at this member";
        return ZGRID_BUSY;
    }
    unsigned status = watch_request_make_cursor (self->view, request, options, &cursor, &resume, why);
    if (status == ZGRID_OK && !opens)
        status = watch_request_check_resume (&resume, poll_options, why);
    watch_commits_t commits = { .gate = NULL };
    if (status == ZGRID_OK && (poll_options & OPT_commits)
        && !watch_commits_open (self, &commits, cursor, &resume, poll_options))
        status = ZGRID_NOMEM;
    buf_clear (&resume.overtaken);
    if (status != ZGRID_OK) {
        mem_free (cursor);
        return status;
    }
    watcher_t *watcher = *watcher_p = s_new_watcher (self, request->map, cursor, poll_options, now);
    if (!watcher) {
        watch_commits_close (self, &commits);
        return ZGRID_NOMEM;
    }
    watcher->commits = commits;
    watch_summary_t summary = watch_source_summary (&watcher->source);
    watcher->source.reader.phase = opens                 ? WATCH_OPENING
                                   : summary.in_snapshot ? WATCH_IN_SNAPSHOT
                                                         : WATCH_FOLLOWING;
    watcher->omits_keys = summary.omits_keys;
    if (!opens)
        s_keep_text (self, watcher);
    return ZGRID_OK;
}

//  Only the monitor needs to know that a watch has ended. A request that is still waiting runs its course.
static unsigned
s_close (forward_t *self, group_t *group, const request_t *request, const options_t *options, uint64_t now,
         const char **why)
{
    static const uint8_t empty_array = 0x90;
    watch_cursor_t *cursor = NULL;
    if (request->value.kind != VALUE_BYTES) {
        *why = "release needs the watch's cursor";
        return ZGRID_MALFORMED;
    }
    watch_resume_t resume = { .flags = 0 };
    unsigned status = watch_request_make_cursor (self->view, request, options, &cursor, &resume, why);
    buf_clear (&resume.overtaken);
    if (status == ZGRID_OK) {
        watch_monitor_note_close (self, bytes_of (group->client->route, group->client->route_size),
                                  request->map, &cursor->filter, now);
        wire_reply (&group->replies, request->id, ZGRID_OK,
                    (value_t) { .kind = VALUE_TREE, .bytes = bytes_of (&empty_array, 1) }, 0, NULL);
        group->said++;
    }
    mem_free (cursor);
    return status;
}

//  Waking up costs the router more than an empty reply does, so a crowd's waits end at the same moments.
//  Only a client that has asked for checkpoints expects a reply before the end of its wait.
static uint64_t
s_end_of_wait (const forward_t *self, const options_t *options, uint64_t wait, uint64_t now)
{
    bool may_end_early = (options->given & OPT_checkpoints) && wait >= 4 * S_WAIT_STEP_MS
                         && self->watchers.timers.count >= S_CROWD;
    return now + wait - (may_end_early ? (now + wait) % S_WAIT_STEP_MS : 0);
}

//  To sync, a client abandons its waiting request, and sends one without a wait and with the same cursor. The
//  abandoned ones would fill its window if they ran their course.
static void
s_replace_waiting (forward_t *self, watcher_t *watcher, bytes_t cursor, uint64_t now)
{
    hash_table_t *waiting = &self->watchers.waiting;
    uint64_t hash = hash_key (&self->secret, cursor) ^ watcher->commits.client;
    if (!s_is_immediate (watcher)) {
        watcher->link.hash = hash;
        watcher->is_listed = hash_table_reserve (waiting);
        if (watcher->is_listed)
            hash_table_add (waiting, &watcher->link);
        return;
    }
    for (hash_link_t *link = hash_table_find (waiting, hash); link; link = hash_table_next (link)) {
        watcher_t *other = (watcher_t *) link;
        uint64_t until = sooner (other->until, now > other->since ? now : other->since + 1);
        other->deadline -= other->until - until;
        other->until = until;
        watch_reader_wake (&other->source.reader, now);
    }
}

void
forward_watch_request (forward_t *self, group_t *group, const request_t *request, const options_t *options,
                       uint64_t now)
{
    const char *why = "out of memory";
    watcher_t *watcher = NULL;
    unsigned status = watch_request_check (self->view, request, options, &why);
    if (status == ZGRID_OK)
        status = options->given & OPT_release ? s_close (self, group, request, options, now, &why)
                                              : s_open_watcher (self, request, options, now, &watcher, &why);
    if (status != ZGRID_OK)
        group_reply_error (group, request->id, status, why);
    if (status != ZGRID_OK || !watcher)
        return;
    watch_reader_t *reader = &watcher->source.reader;
    uint64_t wait = (options->given & OPT_wait) && reader->phase != WATCH_OPENING ? options->wait : 0;
    //  Clients have closed their watches for as long as they have asked for checkpoints.
    const watch_progress_t progress = { .route = bytes_of (group->client->route, group->client->route_size),
                                        .map = reader->map,
                                        .filter = watcher->source.filter,
                                        .cursor = buf_bytes (&watcher->text),
                                        .in_snapshot = reader->phase == WATCH_IN_SNAPSHOT
                                                       || watcher->omits_keys,
                                        .can_close = options->given & OPT_checkpoints };
    watch_monitor_note_request (self, &watcher->monitored, &progress, now);
    buf_trim (&watcher->text, S_TEXT_KEEP);
    reader->is_awaited = true;
    watch_reader_note_wait (reader, wait, now);
    watcher->group = group;
    watcher->id = request->id;
    options_list_ignored (request->options, options, &watcher->ignored);
    reader->most = options->given & OPT_count ? (uint32_t) options->count : WATCH_COUNT_DEFAULT;
    watcher->since = now;
    watcher->until = s_end_of_wait (self, options, wait, now);
    watcher->deadline = watcher->until + record_timeout (self, group, options);
    reader->has_progress = false;
    watcher->wants_checkpoints = options->given & OPT_checkpoints;
    watcher->wants_transactions = options->given & OPT_transactions;
    bytes_t sent = request->value.kind == VALUE_BYTES ? request->value.bytes : bytes_of (NULL, 0);
    watcher->base_size = watch_cursor_base_size (sent);
    watcher->marks_size = sent.size - watcher->base_size;
    reader->failure = reader->is_fatal ? reader->failure : ZGRID_OK;
    group->pending++;
    self->count++;
    self->waiting++;
    watcher->confirm_by = UINT64_MAX;
    if (options->given & (OPT_commits | OPT_rows) && reader->phase != WATCH_OPENING) {
        watch_commits_begin_request (self, &watcher->commits, progress.route, options, wait == 0);
        s_replace_waiting (self, watcher, sent, now);
    }
    //  Only new polls show that every earlier write has been delivered. A gate asks for them itself.
    if ((wait == 0 && !watcher->commits.gate) || self->watchers.is_isolated)
        s_poll_again (self, watcher, now);
    s_set_timer (watcher, now);
}
