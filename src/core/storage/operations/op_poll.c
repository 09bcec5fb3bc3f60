//  op_poll: POLL, which opens a watch in several partitions, reads their snapshots or changes, or waits for
//  a change (data/watches/watch_poll.h, replication 17).
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>

#include "base/invariant.h"
#include "storage/writes/command_buffers.h"
#include "storage/writes/watch_notes.h"
#include "storage/feeds/poll_wait.h"
#include "storage/feeds/replica_history.h"
#include "data/collections/collection.h"
#include "storage/commit/intents.h"
#include "storage/commit/replicated_log.h"
#include "protocol/size_ceilings.h"
#include "monitoring/statistics/stats.h"
#include "data/watches/watch_lag.h"
#include "history_end.h"
#include "poll_round.h"
#include "poll_rows.h"

#define S_STEPS 16384  // Records or buckets that one poll examines, so that other requests wait little
#define S_HOLD_MS 2000 // A history outlives each poll by this long, since a router may be about to repeat it
#define S_LOOK_BACK 1024    // Recent changes of a partition that a snapshot searches for watched keys
#define S_ROWS_PER_STEP 2   // Rows of a hash that count as one step
#define S_KEEP (256u << 10) // Buffer size that is kept between polls

typedef struct {
    storage_t *storage;
    bytes_t map;
    const watch_poll_t *request;
    uint64_t now;
    uint64_t wait; // How long it may be parked
    buf_t *out;
    uint32_t changes, steps; // How many are left
    uint32_t round_steps;
    uint8_t flags;           // For the changes that are being added
    bool answers;            // There is something to report, so the poll must not wait
    bool lacks_disk;         // The start of a history cannot be committed
    uint32_t opened;         // Partitions in which it has opened a watch that begins with a snapshot
    partition_t *depends_on; // The snapshot has seen uncommitted writes of this partition
} s_poll_t;

static bool
s_is_full (const s_poll_t *self)
{
    return self->changes == 0 || self->steps == 0 || self->depends_on
           || (self->answers && self->out->size >= self->request->bytes);
}

static void
s_add_status (s_poll_t *self, const watch_span_t *span, watch_item_kind_t kind)
{
    watch_item_write (self->out, &(watch_item_t) { .span = *span, .kind = kind });
    self->answers = self->answers || kind != WATCH_ITEM_END;
}

static void
s_add_change (s_poll_t *self, const watch_span_t *span, const history_change_t *change, uint64_t version)
{
    watch_item_t item = {
        .span = *span, .kind = change->kind, .key = change->key, .value = change->value, .version = version
    };
    if (self->request->wants_commits) {
        int64_t age = change->transaction ? (int64_t) (self->now - change->time) : 0;
        item.transaction = change->transaction;
        item.age = age > 0 ? (uint32_t) sooner ((uint64_t) age, UINT32_MAX) : 0;
        item.flags = self->flags;
    }
    self->flags &= (uint8_t) ~WATCH_IS_ROWS;
    if (change->deadline)
        item.ttl = change->deadline > self->now ? change->deadline - self->now : 1;
    watch_item_write (self->out, &item);
    self->changes -= self->changes > 0;
    self->answers = true;
}

//  Adds the pieces of a hash from the span's row on, but leaves the last one in `change`, because that needs
//  the span after the hash. Returns false if the reply is full before that.
static bool
s_add_pieces (s_poll_t *self, const poll_rows_t *rows, watch_span_t *span, entry_t *entry, row_flags_t flags,
              history_change_t *change, uint64_t version)
{
    buf_t *piece = &self->storage->commands->note_text;
    for (uint64_t row = span->row == WATCH_ROW_FIRST ? 0 : span->row;; flags.reset = false) {
        flags.reset = flags.reset && row == 0;
        uint32_t count = poll_rows_read_piece (rows, entry, flags, &row, piece);
        self->steps -= (uint32_t) sooner (self->steps, count / S_ROWS_PER_STEP);
        self->out->failed |= piece->failed;
        self->flags |= WATCH_IS_ROWS;
        change->value = buf_bytes (piece);
        span->row = row;
        if (row == 0)
            return true;
        s_add_change (self, span, change, version);
        if (s_is_full (self))
            return false;
    }
}

static row_flags_t
s_flags_of_hash (const entry_t *entry)
{
    bytes_t head = entry_value (entry);
    return (row_flags_t) { .reset = true, .owned = head_is_owned (head), .loading = head_is_loading (head) };
}

//  ------------------------------------------------------------------------------------------------
//  Opening

static void
s_hold (const s_poll_t *self, map_history_t *history)
{
    uint64_t until = self->now + (self->wait > S_HOLD_MS ? self->wait : S_HOLD_MS);
    history->held_until = until > history->held_until ? until : history->held_until;
}

//  Keeps the history for the cursor that this poll hands out (history_end.h).
static void
s_note_reader (const s_poll_t *self, const partition_t *part, map_history_t *history)
{
    history->polled_at = self->now;
    history->newest_cursor = part->sequence;
    s_hold (self, history);
    if (self->request->filter.scope == WATCH_PREFIX && !self->request->wants_notes)
        history->followed_until = history->held_until;
}

static history_position_t
s_committed_end (const s_poll_t *self, const partition_t *part, const map_history_t *history)
{
    return history_position (history, history_count_upto (history, replica_visible (self->storage, part)));
}

static void
s_open (s_poll_t *self, partition_t *part, watch_span_t *span)
{
    storage_t *storage = self->storage;
    map_history_t *history = replica_history (storage, part, self->map);
    //  On a full disk, this small log entry uses the room that is reserved for removals.
    bool can_log = storage->logs.halt == HALT_NONE || storage->logs.halt == HALT_FULL;
    if (!history && can_log && !replica_full (storage, part)) {
        if (!history_end_make_room (storage, part, self->now)) {
            s_add_status (self, span, WATCH_ITEM_TOO_MANY);
            return;
        }
        if (replica_log_watch (storage, part, self->map, true, self->now))
            history = replica_history (storage, part, self->map);
        replica_advance (storage, part, self->now);
    }
    if (history)
        s_note_reader (self, part, history);
    uint64_t visible = replica_visible (storage, part);
    if (!history || history->floor.seq > visible || history->floor.seq == 0) {
        self->lacks_disk |= storage->logs.halt > HALT_FULL;
        s_add_status (self, span, WATCH_ITEM_RETRY);
        return;
    }
    watch_span_advance (span, s_committed_end (self, part, history));
    s_add_status (self, span, WATCH_ITEM_END);
    self->opened += span->in_snapshot != 0;
    self->answers = true;
}

//  ------------------------------------------------------------------------------------------------
//  The snapshot

typedef struct {
    uint64_t hash; // Must be first, for sorting
    entry_t *entry;
    bool is_lease;
} s_found_t;

typedef struct {
    const s_poll_t *poll;
    const watch_span_t *span;
    buf_t found;
    poll_rows_t rows;
    store_t *leases; // The map's companion, if they are wanted
} s_scan_t;

//  Entries that have changed since the watch was opened are delivered from the history instead. That has
//  only the changed rows of a hash, so it is applied on top of the hash as it is now.
static void
s_collect (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_scan_t *scan = arg;
    const s_poll_t *poll = scan->poll;
    (void) slot;
    if (hash >= scan->span->scan
        && (entry_version (entry) <= scan->span->seq || LEFT_OUT (watch_snapshot)
            || (poll->request->wants_rows && poll_rows_is_hash (entry) && !LEFT_OUT (follow_rows)))
        && watch_filter_matches (&poll->request->filter, entry_key (entry))
        && !entry_expired (entry, poll->now)
        && !(poll->request->skips_kept && entry_is_kept (scan->rows.part, poll->map, entry)))
        buf_add (&scan->found, &(s_found_t) { hash, entry, false }, sizeof (s_found_t));
}

//  A lease that has run out still holds its job. Its entry's version may be that of an extension.
static void
s_collect_lease (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    s_scan_t *scan = arg;
    job_lease_t lease;
    (void) slot;
    if (hash >= scan->span->scan && entry_key (entry).size == LEASE_KEY_SIZE
        && lease_version (scan->poll->storage, entry) <= scan->span->seq
        && lease_decode (entry_value (entry), &lease)
        && watch_filter_matches (&scan->poll->request->filter, lease.queue))
        buf_add (&scan->found, &(s_found_t) { hash, entry, true }, sizeof (s_found_t));
}

//  Returns false if the reply is full in the middle of a hash.
static bool
s_add_entry (s_poll_t *self, const poll_rows_t *rows, watch_span_t *span, const s_found_t *found)
{
    history_change_t change = { .kind = HISTORY_PUT, .deadline = entry_deadline (found->entry) };
    uint64_t version = entry_version (found->entry);
    buf_t *note = &self->storage->commands->note_text;
    job_lease_t lease;
    entry_parts (found->entry, &change.key, &change.value);
    if (found->is_lease && lease_decode (change.value, &lease)) {
        version = lease_version (self->storage, found->entry);
        watch_note_encode_lease (note, change.key, &lease, 0);
        self->out->failed |= note->failed;
        change = (history_change_t) { .kind = HISTORY_COLLECTION,
                                      .key = lease.queue,
                                      .value = buf_bytes (note),
                                      .deadline = change.deadline };
    } else if (entry_is_collection (found->entry)) {
        change.kind = HISTORY_COLLECTION;
        change.value = bytes_str (collection_type_name (collection_type_of (change.value)));
    }
    bool has_rows = self->request->wants_rows && poll_rows_is_hash (found->entry);
    span->row = has_rows && span->scan == found->hash ? span->row : 0;
    span->scan = found->hash;
    if (has_rows
        && !s_add_pieces (self, rows, span, found->entry, s_flags_of_hash (found->entry), &change, version))
        return false;
    span->scan = found->hash + 1;
    span->in_snapshot = span->scan != 0;
    s_add_change (self, span, &change, version);
    return true;
}

//  Adds the collected entries below an index position, in the order of their hashes. False: the reply is
//  full, and some are left.
static bool
s_add_found (s_poll_t *self, s_scan_t *scan, watch_span_t *span, uint64_t end)
{
    buf_t *list = &scan->found;
    s_found_t *found = (s_found_t *) (void *) list->data;
    size_t count = list->size / sizeof *found;
    self->out->failed = self->out->failed || list->failed;
    if (count > 1)
        qsort (found, count, sizeof *found, bytes_compare8);
    for (size_t at = 0; at < count && index_position (found[at].hash) < end; at++)
        if (s_is_full (self) || !s_add_entry (self, &scan->rows, span, &found[at]))
            return false;
    span->row = 0; // The hash that was being read may be gone
    buf_reset (list);
    return true;
}

//  Either store may be NULL. Their buckets differ in size, so each step ends with the smaller one.
static void
s_scan_stores (s_poll_t *self, store_t *store, s_scan_t *scan, watch_span_t *span)
{
    const watch_filter_t *filter = &self->request->filter;
    if (filter->scope == WATCH_KEY && store && !scan->leases) {
        lookup_t place = store_find (store, hash_key (&self->storage->secret, filter->key), filter->key);
        if (place.entry)
            s_collect (scan, place.slot, place.entry, place.hash);
        if (scan->found.size
            && entry_version (place.entry) <= span->seq) // The only key is unchanged, so nothing is omitted
            span->seen = 0;
        span->in_snapshot = !s_add_found (self, scan, span, INDEX_END);
        return;
    }
    while (span->in_snapshot && !s_is_full (self)) {
        uint64_t at = index_position (span->scan);
        uint64_t next = store ? index_visit (&store->index, at, s_collect, scan) : INDEX_END;
        if (scan->leases)
            next = sooner (next, index_visit (&scan->leases->index, at, s_collect_lease, scan));
        if (!s_add_found (self, scan, span, next))
            return;
        span->in_snapshot = next < INDEX_END;
        span->scan = next << 32;
        self->steps -= self->steps > 0;
    }
}

//  Returns the last log entry that may have changed a watched key since the watch was opened, or 0.
static uint64_t
s_last_watched_change (const s_poll_t *self, const map_history_t *history, uint32_t next)
{
    for (uint32_t end = history->count; end > next; end--) {
        bytes_t key = history_record_change (history_record (history, end - 1)).key;
        if (history->count - end == S_LOOK_BACK || watch_filter_matches (&self->request->filter, key))
            return history_record (history, end - 1)->seq;
    }
    return 0;
}

static void
s_read_snapshot (s_poll_t *self, partition_t *part, const map_history_t *history, uint32_t next,
                 watch_span_t *span)
{
    storage_t *storage = self->storage;
    if (s_is_full (self)) {
        s_add_status (self, span, WATCH_ITEM_MORE);
        return;
    }
    store_t *store = map_find_store (storage, part, self->map);
    uint64_t last = history_position (history, history->count).seq;
    s_scan_t scan = { .poll = self,
                      .span = span,
                      .rows = { storage, part, history, &self->request->filter } };
    span->seen = s_last_watched_change (self, history, next);
    self->flags = WATCH_IS_LIVE;
    scan.leases = self->request->wants_notes ? companion_store (storage, part, self->map) : NULL;
    if (store || scan.leases)
        s_scan_stores (self, store, &scan, span);
    else
        span->in_snapshot = false;
    buf_clear (&scan.found);
    if (!span->in_snapshot && self->request->wants_rows)
        span->batch_end = span->row = 0;
    //  If such a write were lost in a failover, the key that it hides would never be delivered
    if (last > replica_visible (storage, part))
        self->depends_on = part;
    s_add_status (self, span, span->in_snapshot || span->seen ? WATCH_ITEM_MORE : WATCH_ITEM_END);
    self->answers = true;
}

//  ------------------------------------------------------------------------------------------------
//  Changes

//  Removes a note that the watcher has not asked for, and hides kept entries if it wants that. Returns false
//  if the change does not concern it.
static bool
s_select (const s_poll_t *self, history_change_t *change)
{
    const watch_poll_t *request = self->request;
    bytes_t type;
    hash_note_t note;
    if (!watch_filter_matches (&request->filter, change->key))
        return false;
    bool is_hash = (request->skips_kept || request->wants_notes || request->wants_rows)
                   && hash_note_read (change, &note);
    if (request->skips_kept && (change->kind == HISTORY_KEEP || (is_hash && note.flags.owned)))
        *change = (history_change_t) { .kind = HISTORY_DELETE, // It may have replaced an ordinary value
                                       .key = change->key,
                                       .time = change->time,
                                       .transaction = change->transaction };
    else if (change->kind == HISTORY_KEEP)
        change->kind = HISTORY_PUT;
    //  A note that lacks only the result of an increment is still good for the option `elements`.
    bool keeps_note = is_hash ? request->wants_rows || (request->wants_notes && note.has_commands)
                              : request->wants_notes;
    if (change->kind != HISTORY_COLLECTION || keeps_note)
        return true;
    (void) history_split_note (change->value, &type);
    change->value = type;
    return type.size != 0;
}

//  Reads a hash from the table in place of a change that does not describe it. Later changes may be in it, so
//  the span depends on them as a snapshot does. Returns false if the reply is full before its last piece.
static bool
s_reread (s_poll_t *self, const poll_rows_t *rows, uint32_t number, watch_span_t *span,
          history_change_t *change)
{
    uint64_t seq = history_record (rows->history, number)->seq;
    entry_t *entry = (entry_t *) map_find_entry (self->storage, rows->part, self->map, change->key);
    bool is_load = self->flags & WATCH_IS_PIECE;
    if (!poll_rows_is_hash (entry) || (is_load && !head_is_owned (entry_value (entry))))
        entry = NULL;
    row_flags_t flags = entry ? s_flags_of_hash (entry)
                              : (row_flags_t) { .reset = !is_load, .owned = is_load };
    if (!entry || entry_version (entry) != seq) {
        uint64_t seen = s_last_watched_change (self, rows->history, number);
        span->seen = seen > span->seen ? seen : span->seen;
        flags.loading = flags.owned; // The last of those changes clears it
        if (seen > replica_visible (self->storage, rows->part))
            self->depends_on = rows->part;
    }
    return s_add_pieces (self, rows, span, entry, flags, change, seq);
}

//  Turns a change of a hash into rows. Returns false if the reply is full before they end.
static bool
s_convert (s_poll_t *self, const poll_rows_t *rows, uint32_t number, watch_span_t *span,
           history_change_t *change)
{
    buf_t *value = &self->storage->commands->note_text;
    hash_note_t note;
    if (!hash_note_read (change, &note))
        return true;
    if (hash_note_needs_reread (&note) && !(self->flags & WATCH_IS_POSTPONED))
        return s_reread (self, rows, number, span, change);
    //  A table that was read later than this change is a mixture until the history has caught up with it.
    note.flags.loading |= note.is_partial
                          || (note.flags.owned && poll_rows_changes_again (rows, number, span->seen, false));
    row_change_of_note (value, &note);
    self->out->failed |= value->failed;
    self->flags |= WATCH_IS_ROWS;
    change->value = buf_bytes (value);
    return true;
}

//  Chooses the flags for the changes of a log entry. Returns false if it has to wait for the partition's
//  turn: the commit of a reread stays open, so it would never end if the partitions' rereads could overlap.
static bool
s_plan_entry (s_poll_t *self, const poll_rows_t *rows, uint32_t number, watch_span_t *span)
{
    const map_history_t *history = rows->history;
    uint64_t seq = history_record (history, number)->seq;
    reread_t reread = poll_rows_classify (rows, number);
    self->flags = reread == REREAD_LOAD ? WATCH_IS_PIECE : reread == REREAD_OTHER ? WATCH_IS_LIVE : 0;
    if (reread == REREAD_LOAD && self->request->skips_kept)
        self->flags = 0;
    if (self->flags == 0)
        span->row = 0;
    if (self->flags == 0 || span->row || seq == span->seq)
        return true;
    //  An owner can finish loads faster than they are read, so each batch reads a table only once.
    if (seq > span->batch_end)
        span->batch_end = s_committed_end (self, rows->part, history).seq;
    if (reread != REREAD_LOAD || !poll_rows_changes_again (rows, number, span->batch_end, true))
        return false;
    //  The table lacks rows until the later load is read, so the changes before that must not clear
    //  `loading`.
    if (span->batch_end > span->seen && !LEFT_OUT (follow_skipped))
        span->seen = span->batch_end;
    self->flags = WATCH_IS_POSTPONED;
    return true;
}

//  One log entry can change several keys, and a snapshot that has seen it needs all of them.
static void
s_pass_record (const map_history_t *history, uint32_t number, watch_span_t *span)
{
    uint64_t seen = span->seen;
    watch_span_advance (span, history_position (history, number + 1));
    if (number + 1 < history->count && history_record (history, number + 1)->seq == seen)
        span->seen = seen;
}

//  `moved` is true if the span advanced while the poll was parked, so it is reported even without changes.
static void
s_read_changes (s_poll_t *self, partition_t *part, const map_history_t *history, uint32_t next,
                watch_span_t *span, bool moved)
{
    const watch_poll_t *request = self->request;
    const poll_rows_t rows = { self->storage, part, history, &request->filter };
    uint64_t visible = LEFT_OUT (watch_committed) ? part->sequence : replica_visible (self->storage, part);
    self->flags = 0;
    for (uint32_t first = next; next < history->count && history_record (history, next)->seq <= visible;
         next++) {
        //  I11: a watcher gets only committed changes.
        assert_costly (history_record (history, next)->seq <= replica_visible (self->storage, part));
        uint64_t seq = history_record (history, next)->seq;
        bool is_same_entry = (request->wants_notes || request->wants_commits) && seq == span->seq
                             && !span->row;
        history_change_t change = history_record_change (history_record (history, next));
        bool is_too_large = request->stops_at_large && change.value.size > request->bytes;
        if ((s_is_full (self) || is_too_large) && !is_same_entry) {
            s_add_status (self, span, WATCH_ITEM_MORE);
            return;
        }
        if (request->wants_rows && (next == first || seq != span->seq)
            && !s_plan_entry (self, &rows, next, span)) {
            s_add_status (self, span, WATCH_ITEM_PAUSED);
            return;
        }
        moved = !s_select (self, &change);
        if (!moved && request->wants_rows && !s_convert (self, &rows, next, span, &change)) {
            s_add_status (self, span, WATCH_ITEM_MORE);
            return;
        }
        s_pass_record (history, next, span);
        if (next + 1 == history->count || history_record (history, next + 1)->seq != seq)
            span->row = 0;
        if (moved)
            self->steps -= self->steps > 0;
        else
            s_add_change (self, span, &change, seq);
    }
    if (moved)
        s_add_status (self, span, WATCH_ITEM_END);
}

static bool
s_has_entry (const map_history_t *history, uint64_t seq)
{
    return history_position (history, history_count_upto (history, seq)).seq == seq;
}

static void
s_read_partition (s_poll_t *self, watch_span_t *span, bool moved)
{
    storage_t *storage = self->storage;
    partition_t *part = replica_find (storage, span->partition);
    //  A new primary may not know yet how far its predecessor had committed
    if (!part || !replica_serves (storage, part)
        || !replica_reads_locally (storage, part, storage->cluster.now) || storage->cluster.restoring
        || replica_visible (storage, part) < part->tenure_start) {
        s_add_status (self, span, WATCH_ITEM_RETRY);
        return;
    }
    if (span->seq == 0) {
        s_open (self, part, span);
        return;
    }
    map_history_t *history = replica_history (storage, part, self->map);
    uint32_t next;
    if (!history || !history_seek (history, watch_span_position (span), &next)
        || (span->seen && !s_has_entry (history, span->seen))) {
        s_add_status (self, span, WATCH_ITEM_EXPIRED);
        return;
    }
    s_note_reader (self, part, history);
    if (span->in_snapshot)
        s_read_snapshot (self, part, history, next, span);
    else
        s_read_changes (self, part, history, next, span, moved);
    if (self->request->is_round)
        poll_round_report (storage, part, history, &self->request->filter, span, &self->round_steps,
                           self->out);
}

//  Saves the router a round trip by appending the start of the snapshot to the reply that opens a watch. The
//  router keeps those changes until every partition is open, so none of this poll's may need another try.
static void
s_read_ahead (s_poll_t *self)
{
    const watch_poll_t *request = self->request;
    if (!request->wants_commits || self->opened < request->count)
        return;
    for (uint32_t at = 0; at < request->count && !s_is_full (self); at++) {
        watch_span_t span = watch_poll_span (request, at);
        partition_t *part = replica_find (self->storage, span.partition);
        watch_span_advance (&span,
                            s_committed_end (self, part, replica_history (self->storage, part, self->map)));
        s_read_partition (self, &span, false);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Requests

//  A watch_lag_find_fn.
static bool
s_find_history (void *arg, uint32_t partition, const map_history_t **history_p)
{
    const s_poll_t *self = arg;
    partition_t *part = replica_find (self->storage, partition);
    if (!part || !replica_serves (self->storage, part))
        return false;
    map_history_t *history = replica_history (self->storage, part, self->map);
    if (history) // The next measurement can then tell how far an expired watcher is behind
        s_hold (self, history);
    *history_p = history;
    return true;
}

static bool
s_check_request (op_context_t *call, watch_poll_t *request)
{
    const options_t *options = &call->options;
    const option_set_t needed = OPT_partition | OPT_count;
    if (call->request->value.kind != VALUE_BYTES || !watch_poll_decode (call->request->value.bytes, request)
        || request->count == 0 || request->count > call->storage->config.partitions
        || (options->given & needed) != needed || options->partition >= call->storage->config.partitions
        || options->count == 0 || options->count > WATCH_COUNT_MAX || request->bytes > WATCH_REPLY_BYTES
        || ((options->given & OPT_wait) && options->wait > WATCH_WAIT_MAX)
        || (request->sweep && !bytes_is (call->request->map, WIRE_INTENT_MAP)))
        return call_malformed (call, "POLL is internal; send CHANGES to a public endpoint instead");
    if (!request->sweep && request->filter.key.size > KEY_CEILING)
        return call_too_big (call, "key", request->filter.key.size, "limits.key_max", KEY_CEILING);
    const view_t *view = call->storage->cluster.view;
    if (view && !request->sweep && view_map (view, call->request->map)->mode == MAP_AP)
        return call_refuse (call, ZGRID_NOT_IN_AP_MODE, "a map in AP mode cannot be watched");
    call->partition = replica_find (call->storage, options->partition);
    if (!call->partition)
        call_moved (call, (uint32_t) options->partition);
    return call->partition != NULL;
}

//  A watch that opens, or claims to be up to date, must come after the transactions that were acknowledged.
//  With whole commits, the router waits for them (replication 17, rule 28). Returns false after replying or
//  parking.
static bool
s_pass_intents (op_context_t *call, const watch_poll_t *request)
{
    if (request->wants_commits || request->measures || request->sweep)
        return true;
    bool may_wait = call->options.given & OPT_wait && call->options.wait;
    for (uint32_t at = 0; at < request->count; at++) {
        watch_span_t span = watch_poll_span (request, at);
        partition_t *part = replica_find (call->storage, span.partition);
        if (part && (!may_wait || span.seq == 0) && replica_serves (call->storage, part)
            && intents_hide_acknowledged (call, part)) {
            intents_await_acknowledged (call);
            return false;
        }
    }
    return true;
}

void
op_poll (op_context_t *call)
{
    storage_t *storage = call->storage;
    watch_poll_t request = { .count = 0 };
    //  A poll that has waited must deliver its advanced spans, and reports each partition's state itself.
    const parked_t *resumed = call_resumed (call, WAIT_CHANGES);
    if (!s_check_request (call, &request)
        || (!resumed && !(call_admit (call) && s_pass_intents (call, &request))))
        return;
    s_poll_t poll = { .storage = storage,
                      .map = call->request->map,
                      .request = &request,
                      .now = call->moment.now,
                      .wait = call->options.given & OPT_wait && !resumed ? call->options.wait : 0,
                      .out = &storage->scratch,
                      .changes = (uint32_t) call->options.count,
                      .steps = S_STEPS,
                      .round_steps = POLL_ROUND_STEPS };
    buf_reset (poll.out);
    if (request.measures) {
        watch_lag_t lag = watch_lag_measure (&storage->histories, &request, s_find_history, &poll, poll.now);
        buf_add (poll.out, &lag, sizeof lag);
        poll.answers = true;
    } else if (request.sweep) {
        history_end_sweep (storage, &request, poll.now, poll.out);
        poll.answers = true;
    } else {
        for (uint32_t at = 0; at < request.count; at++) {
            const watch_span_t asked = watch_poll_span (&request, at);
            watch_span_t span = resumed ? poll_wait_spans (resumed)[at] : asked;
            s_read_partition (
                &poll, &span,
                resumed
                    && !history_position_equal (watch_span_position (&span), watch_span_position (&asked)));
        }
        s_read_ahead (&poll);
    }
    if (poll.out->failed)
        call_refuse_no_memory (call);
    else if (poll.lacks_disk)
        call_refuse_halt (call);
    else if (poll.wait && !poll.answers && call_can_wait (call, WAIT_CHANGES))
        poll_wait_begin (call, &request);
    else
        call_answer (call, ZGRID_OK, value_bytes (buf_bytes (poll.out)), 0);
    buf_trim (poll.out, S_KEEP);
    if (resumed)
        return;
    if (poll.depends_on) {
        call->partition = poll.depends_on;
        call->saw = poll.depends_on->sequence;
    }
    call->before = call->partition->sequence;
    call_finish (call);
}
