//  watch_reader: see watch_reader.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_reader.h"

#include "base/mem.h"

#define S_PARK_SLACK_MS 1000 // A parked poll whose reply is this late counts as lost
#define S_ALERT_WAIT_MS 2500 // Up to this wait, a request is alert
#define S_ALERT_PARK_MS 1000
#define S_ALERT_SLACK_MS 800
#define S_BRISK_MS 1000     // For this long after a round, polls are parked only briefly,
#define S_BRISK_PARK_MS 100 // because a cancelled one stays at its primary until its wait ends
#define S_POLL_BYTES_MIN (32u << 10)
#define S_RETRY_MOST_MS 64
#define S_GATHER_FROM 3 // After a batch with this many changes, the next ones are gathered
#define S_GATHER_MIN_MS 4
#define S_GATHER_MAX_MS 16
#define S_GATHER_PER_MS 4 // Changes in a batch that add a millisecond

//  The state of a partition in a reader.
enum {
    S_POLLED = 1,  // A poll is in flight, or its changes have not been delivered
    S_CHECKED = 2, // Its primary has answered, and had nothing further
    S_BEHIND = 4,  // Its primary has further changes
    S_PAUSED = 8   // The next one is a reread of a hash, for which the partitions take turns
};

typedef struct watch_read {
    TAILQ_ENTRY (watch_read) link;
    watch_reader_t *reader;
    forward_record_t *record; // NULL once it is answered
    buf_t items;
    bytes_t unread;
    uint64_t answered_at;
    uint64_t arrival; // The same by the router's clock
    uint64_t round;   // When the round began that it belongs to, or 0
    bool parks;
    uint32_t count;
    uint16_t spans[]; // Indexes in the cursor
} poll_t;

void
watch_reader_wake (watch_reader_t *reader, uint64_t at)
{
    if (reader->is_awaited && at < reader->timer.at)
        timer_heap_set (reader->timers, &reader->timer, at);
}

static void
s_fail (watch_reader_t *reader, unsigned status, refusal_t reason, const char *why)
{
    if (reader->is_fatal)
        return;
    reader->failure = status;
    reader->reason = reason;
    reader->is_fatal = status != ZGRID_UNAVAILABLE && status != ZGRID_TIMEOUT && status != ZGRID_BUSY
                       && status != ZGRID_NOMEM;
    size_t size = why ? strlen (why) : 0;
    size = size < WIRE_ERROR_MAX ? size : WIRE_ERROR_MAX - 1;
    memcpy (reader->why, why ? why : "", size);
    reader->why[size] = 0;
}

void
watch_reader_fail (watch_reader_t *reader, unsigned status, const char *why)
{
    s_fail (reader, status, REFUSAL_NONE, why);
}

static void
s_retry_later (watch_reader_t *reader, uint64_t now)
{
    if (reader->poll_at > now)
        return;
    uint64_t pause = UINT64_C (1) << reader->retries;
    reader->retries += pause < S_RETRY_MOST_MS;
    reader->poll_at = now + pause;
}

static void
s_free_poll (forward_t *self, watch_reads_t *list, poll_t *poll, uint64_t now)
{
    if (poll->record)
        record_end (self, poll->record, now);
    for (uint32_t at = 0; at < poll->count; at++)
        poll->reader->states[poll->spans[at]] &= (uint8_t) ~S_POLLED;
    self->watchers.bytes -= poll->items.size;
    TAILQ_REMOVE (list, poll, link);
    buf_clear (&poll->items);
    mem_free (poll);
}

static void
s_free_polls (forward_t *self, watch_reads_t *list, uint64_t now)
{
    for (poll_t *poll = TAILQ_FIRST (list), *next; poll; poll = next) {
        next = TAILQ_NEXT (poll, link);
        s_free_poll (self, list, poll, now);
    }
}

//  Applies what a reply says about its partitions. Returns true if it contains changes.
static bool
s_note_statuses (watch_reader_t *reader, bytes_t items, uint64_t now)
{
    bool has_changes = false, retries = false;
    watch_item_t item;
    while (watch_item_next (&items, &item)) {
        uint8_t *state = &reader->states[item.span.partition - reader->cursor->first];
        has_changes = has_changes || item.kind < WATCH_ITEM_END;
        retries = retries || item.kind == WATCH_ITEM_RETRY;
        reader->has_paused |= item.kind == WATCH_ITEM_PAUSED;
        if (item.kind == WATCH_ITEM_PAUSED)
            *state = S_POLLED | S_BEHIND | S_PAUSED;
        else if (item.kind > WATCH_ITEM_END && item.kind < WATCH_ITEM_PAUSED)
            *state = item.kind == WATCH_ITEM_MORE ? S_POLLED | S_BEHIND : S_POLLED;
        if (item.kind == WATCH_ITEM_EXPIRED)
            watch_reader_fail (
                reader, ZGRID_CURSOR_EXPIRED,
                "open a new watch with a snapshot and no cursor. If the watcher fell behind, raise "
                "memory.history");
        if (item.kind == WATCH_ITEM_TOO_MANY)
            watch_reader_fail (reader, ZGRID_TOOBIG,
                               "cannot watch another map: as many as limits.maps are being watched");
    }
    if (retries)
        s_retry_later (reader, now);
    else
        reader->retries = 0;
    return has_changes;
}

//  True if all items are well-formed, and concern the reader's partitions.
static bool
s_are_valid (const watch_reader_t *reader, bytes_t items)
{
    watch_item_t item;
    while (watch_item_next (&items, &item))
        if (item.span.partition - reader->cursor->first >= reader->cursor->count)
            return false;
    return items.size == 0;
}

//  A poll that opens its partitions may also read their snapshots. Those changes wait for the client's next
//  request, but its first cursor needs the positions that precede them.
static void
s_take_openings (watch_reader_t *reader, poll_t *poll)
{
    watch_item_t item;
    for (uint32_t at = 0; at < poll->count && watch_item_next (&poll->unread, &item); at++)
        *watch_cursor_span (reader->cursor, item.span.partition) = item.span;
}

//  Returns false if the poll is finished, because it has no changes to deliver.
static bool
s_accept_items (forward_t *self, poll_t *poll, bytes_t items, uint64_t now)
{
    watch_reader_t *reader = poll->reader;
    watch_item_t item;
    reader->has_progress = true;
    for (uint32_t at = 0; at < poll->count; at++)
        reader->states[poll->spans[at]] = S_POLLED | S_CHECKED;
    if (reader->options & OPT_commits)
        watch_round_note_reply (&reader->round, reader->cursor, poll->round, poll->spans, poll->count, items);
    if (!s_note_statuses (reader, items, now)) {
        while (watch_item_next (&items, &item)) {
            *watch_cursor_span (reader->cursor, item.span.partition) = item.span;
            reader->has_skipped |= poll->parks && item.kind == WATCH_ITEM_END;
        }
        return false;
    }
    buf_add (&poll->items, items.data, items.size);
    if (poll->items.failed) {
        for (uint32_t at = 0; at < poll->count; at++)
            reader->states[poll->spans[at]] = S_POLLED;
        watch_reader_fail (reader, ZGRID_NOMEM, "out of memory");
        s_retry_later (reader, now);
        return false;
    }
    self->watchers.bytes += items.size;
    poll->unread = buf_bytes (&poll->items);
    if (reader->phase == WATCH_OPENING)
        s_take_openings (reader, poll);
    poll->answered_at = now;
    poll->arrival = ++self->watchers.clock;
    TAILQ_REMOVE (&reader->sent, poll, link);
    TAILQ_INSERT_TAIL (&reader->answered, poll, link);
    return true;
}

//  A record_done_fn.
static void
s_poll_done (forward_t *self, void *owner, unsigned status, bytes_t value, refusal_t reason, const char *why,
             uint64_t now)
{
    poll_t *poll = owner;
    watch_reader_t *reader = poll->reader;
    poll->record = NULL;
    watch_reader_wake (reader, now);
    if (status != ZGRID_OK || !s_are_valid (reader, value)) {
        for (uint32_t at = 0; at < poll->count; at++)
            reader->states[poll->spans[at]] = S_POLLED;
        s_fail (reader, status ? status : ZGRID_UNAVAILABLE, reason,
                status ? why : "a member sent an invalid reply");
        s_retry_later (reader, now);
    } else if (s_accept_items (self, poll, value, now))
        return;
    s_free_poll (self, &reader->sent, poll, now);
}

//  A record_late_fn. The reply may hold changes, so the watch must not claim to be up to date meanwhile.
static void
s_poll_late (void *owner, uint64_t now)
{
    poll_t *poll = owner;
    for (uint32_t at = 0; at < poll->count; at++)
        poll->reader->states[poll->spans[at]] &= (uint8_t) ~S_CHECKED;
    watch_reader_wake (poll->reader, now);
}

uint64_t
watch_reader_transfer_until (const forward_t *self, const watch_reader_t *reader)
{
    uint64_t latest = 0;
    const poll_t *poll;
    TAILQ_FOREACH (poll, &reader->sent, link) {
        uint64_t until = poll->record ? record_transfer_until (self, poll->record) : 0;
        latest = until > latest ? until : latest;
    }
    return latest;
}

//  Sends a poll for the spans in a list. False: there is no room for it.
static bool
s_send_poll (forward_t *self, watch_reader_t *reader, const uint16_t *spans, uint32_t count, bool may_wait,
             uint64_t now)
{
    const watch_cursor_t *cursor = reader->cursor;
    uint32_t share = WATCH_REPLY_BYTES / (cursor->count > 1 ? self->targets_count : 1);
    bool parks = may_wait && reader->phase == WATCH_FOLLOWING;
    buf_t *value = &self->watchers.scratch;
    bool is_round = false;
    for (uint32_t at = 0; at < count && reader->round.began; at++)
        is_round = is_round || watch_round_awaits (&reader->round, spans[at]);
    buf_reset (value);
    watch_poll_begin (value, &cursor->filter, share > S_POLL_BYTES_MIN ? share : S_POLL_BYTES_MIN,
                      reader->options | (is_round ? OPT_sync : 0), reader->stops_at_large);
    for (uint32_t at = 0; at < count; at++) {
        watch_poll_add_span (value, &cursor->spans[spans[at]], reader->options);
        parks = parks && !is_round && reader->states[spans[at]] & S_CHECKED;
    }
    poll_t *poll = value->failed ? NULL : mem_alloc (sizeof *poll + count * sizeof *spans);
    if (!poll)
        return false;
    *poll = (poll_t) {
        .reader = reader, .round = is_round ? reader->round.began : 0, .parks = parks, .count = count
    };
    bool is_alert = now < reader->alert_until;
    uint64_t wait = now < reader->brisk_until ? S_BRISK_PARK_MS : is_alert ? S_ALERT_PARK_MS : WATCH_PARK_MS;
    uint64_t timeout = wait + (is_alert ? S_ALERT_SLACK_MS : S_PARK_SLACK_MS);
    poll_request_t request = { .map = reader->map,
                               .value = buf_bytes (value),
                               .partition = cursor->first + spans[0],
                               .count = reader->most,
                               .wait = parks ? wait : 0,
                               .timeout = parks ? timeout : self->config.deadline,
                               .slow = reader->phase == WATCH_IN_SNAPSHOT,
                               .done = s_poll_done,
                               .late = s_poll_late,
                               .owner = poll };
    poll->record = record_send_poll (self, &request, now);
    if (!poll->record) {
        mem_free (poll);
        return false;
    }
    memcpy (poll->spans, spans, count * sizeof *spans);
    for (uint32_t at = 0; at < count; at++)
        reader->states[spans[at]] |= S_POLLED;
    TAILQ_INSERT_TAIL (&reader->sent, poll, link);
    return true;
}

static bool
s_needs_poll (const watch_reader_t *reader, uint32_t at, bool may_wait)
{
    uint8_t state = reader->states[at];
    if (state & S_POLLED)
        return false;
    if (reader->phase == WATCH_OPENING)
        return reader->cursor->spans[at].seq == 0;
    if (reader->phase == WATCH_IN_SNAPSHOT)
        return reader->cursor->spans[at].in_snapshot;
    return watch_round_awaits (&reader->round, at)
           || (!(state & S_PAUSED) && (!(state & S_CHECKED) || may_wait));
}

//  Groups the partitions that need a poll by their primaries. The first partition varies, because a poll
//  that fills up does not reach the last ones. Returns false if some have to be tried again.
static bool
s_send_polls (forward_t *self, watch_reader_t *reader, bool may_wait, uint64_t now)
{
    uint32_t total = reader->cursor->count, left = 0;
    uint32_t start = (uint32_t) (hash_mix (++self->last_number) % total);
    uint16_t *todo = self->watchers.spans, *taken = todo + self->view->partitions;
    const owned_t *owned = self->owned + reader->cursor->first;
    for (uint32_t step = 0, at = start; step < total; step++, at = at + 1 < total ? at + 1 : 0)
        if (s_needs_poll (reader, at, may_wait))
            todo[left++] = (uint16_t) at;
    bool complete = true;
    while (left) {
        uint32_t target = owned[todo[0]].target, count = 0, rest = 0;
        for (uint32_t at = 0; at < left; at++)
            if (owned[todo[at]].target == target)
                taken[count++] = todo[at];
            else
                todo[rest++] = todo[at];
        left = rest;
        if (target < TARGET_PENDING && s_send_poll (self, reader, taken, count, may_wait, now))
            continue;
        for (uint32_t at = 0; at < count; at++)
            reader->states[taken[at]] = 0;
        if (target < TARGET_PENDING)
            watch_reader_fail (reader, ZGRID_BUSY, "too many watches are open at this member");
        else
            watch_reader_fail (reader, ZGRID_UNAVAILABLE, "a partition of the map has no reachable primary");
        complete = false;
    }
    return complete;
}

//  A parked poll would not answer the round.
static bool
s_begin_round (forward_t *self, watch_reader_t *reader, uint64_t now)
{
    if (!watch_round_begin (&reader->round, reader->cursor, ++self->watchers.clock))
        return false;
    reader->brisk_until = now + S_BRISK_MS;
    for (poll_t *poll = TAILQ_FIRST (&reader->sent), *next; poll; poll = next) {
        next = TAILQ_NEXT (poll, link);
        if (poll->parks)
            s_free_poll (self, &reader->sent, poll, now);
    }
    return true;
}

//  Lets the next paused partition reread its hash, unless one is doing so.
static void
s_give_turn (watch_reader_t *reader)
{
    watch_cursor_t *cursor = reader->cursor;
    uint32_t chosen = UINT32_MAX, paused = 0;
    for (uint32_t step = 1; step <= cursor->count; step++) {
        uint32_t at = (reader->last_turn + step) % cursor->count;
        if (cursor->spans[at].row)
            return;
        paused += (reader->states[at] & S_PAUSED) != 0;
        if (chosen == UINT32_MAX && (reader->states[at] & (S_PAUSED | S_POLLED)) == S_PAUSED)
            chosen = at;
    }
    reader->has_paused = paused != 0;
    if (chosen == UINT32_MAX)
        return;
    reader->states[chosen] = S_BEHIND;
    cursor->spans[chosen].row = WATCH_ROW_FIRST;
    reader->last_turn = chosen;
}

void
watch_reader_poll (forward_t *self, watch_reader_t *reader, bool may_wait, uint64_t now)
{
    if (now < reader->poll_at)
        return;
    if (reader->has_paused)
        s_give_turn (reader);
    bool needs_round = reader->phase == WATCH_FOLLOWING && now >= watch_round_due_at (&reader->round);
    if ((needs_round && !s_begin_round (self, reader, now)) || !s_send_polls (self, reader, may_wait, now))
        s_retry_later (reader, now);
}

uint64_t
watch_reader_due_at (const watch_reader_t *reader, uint64_t now)
{
    if (reader->poll_at > now)
        return reader->poll_at;
    uint64_t round_at = watch_round_due_at (&reader->round);
    return round_at > now ? round_at : UINT64_MAX;
}

void
watch_reader_note_wait (watch_reader_t *reader, uint64_t wait, uint64_t now)
{
    if (wait && wait <= S_ALERT_WAIT_MS)
        reader->alert_until = now + 2 * S_ALERT_WAIT_MS;
}

void
watch_reader_ask_again (forward_t *self, watch_reader_t *reader, uint64_t now)
{
    s_free_polls (self, &reader->sent, now);
    for (uint32_t at = 0; reader->states && at < reader->cursor->count; at++)
        reader->states[at] &= (uint8_t) ~S_CHECKED;
}

//  The cursor and the polls hold the spans and the key, and so do the storage actors while the polls wait.
static size_t
s_size (const watch_cursor_t *cursor)
{
    return 3 * (cursor->count * sizeof (watch_span_t) + cursor->filter.key.size);
}

bool
watch_reader_start (forward_t *self, watch_reader_t *reader)
{
    TAILQ_INIT (&reader->sent);
    TAILQ_INIT (&reader->answered);
    reader->states = mem_alloc_zero (1, reader->cursor->count);
    if (reader->states)
        self->watchers.bytes += s_size (reader->cursor);
    return reader->states != NULL;
}

void
watch_reader_stop (forward_t *self, watch_reader_t *reader, uint64_t now)
{
    if (!reader->states)
        return;
    s_free_polls (self, &reader->sent, now);
    s_free_polls (self, &reader->answered, now);
    self->watchers.bytes -= s_size (reader->cursor);
    mem_free (reader->states);
    reader->states = NULL;
    reader->poll_at = 0;
    reader->has_paused = false;
    watch_round_clear (&reader->round);
}

bool
watch_reader_peek (forward_t *self, watch_reader_t *reader, watch_change_t *change, uint64_t now)
{
    for (poll_t *poll = TAILQ_FIRST (&reader->answered), *next; poll; poll = next) {
        watch_item_t *item = &change->item;
        next = TAILQ_NEXT (poll, link);
        change->received_at = poll->answered_at;
        change->arrival = poll->arrival;
        for (bytes_t rest = poll->unread; watch_item_next (&rest, item); poll->unread = rest) {
            if (item->kind < WATCH_ITEM_END)
                return true;
            *watch_cursor_span (reader->cursor, item->span.partition) = item->span;
        }
        s_free_poll (self, &reader->answered, poll, now);
    }
    return false;
}

void
watch_reader_pop (watch_reader_t *reader)
{
    watch_item_t item;
    (void) watch_item_next (&TAILQ_FIRST (&reader->answered)->unread, &item);
}

watch_summary_t
watch_reader_summary (const watch_reader_t *reader)
{
    watch_summary_t summary = { .opened = true, .checked = true };
    for (uint32_t at = 0; at < reader->cursor->count; at++) {
        const watch_span_t *span = &reader->cursor->spans[at];
        uint8_t state = reader->states ? reader->states[at] : 0;
        summary.opened &= span->seq != 0;
        summary.in_snapshot |= span->in_snapshot != 0;
        summary.omits_keys |= span->seen != 0 || span->row != 0;
        summary.checked &= (state & S_CHECKED) != 0;
        summary.behind |= (state & S_BEHIND) != 0;
    }
    return summary;
}

uint64_t
watch_gather_ms (uint32_t changes)
{
    return changes < S_GATHER_FROM ? 0
                                   : sooner (S_GATHER_MIN_MS + changes / S_GATHER_PER_MS, S_GATHER_MAX_MS);
}
