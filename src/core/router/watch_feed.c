//  watch_feed: see watch_feed.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_feed.h"

#include "base/mem.h"

#define S_PREFIXES_MIN 4 // From this many different prefixes on, the whole map is read for them
#define S_KEEP_MS 2000   // A subscriber that has not taken a change by then reads alone
#define S_KEEP_BYTES (4u << 20)
#define S_VERIFY_MS (WATCH_PARK_MS + 2000) // By then, every poll of a feed has been answered
#define S_GATHER_MAX_MS 45
#define S_GATHER_EACH_MS 5 // Each further watcher that gets changes adds this
#define S_LEAD_MS 5        // The polls are sent this long before a crowd is woken
//  The time that a change books if several watchers get it; see s_book_time. These are several times the
//  real costs, so that most of the router's time is left for requests.
#define S_BOOK_FEW_US 250    // For each further watcher of a few
#define S_BOOK_CROWD_US 4000 // For a crowd,
#define S_BOOK_EACH_US 40    // and for each watcher in it
#define S_BURST_US 40000     // The router is short of time once it is booked further ahead than this
//  Reading an unwanted change costs about as much as this many of its bytes. A prefix that waits alone
//  for WATCH_PARK_MS costs as much as S_UNWANTED_EACH such changes.
#define S_CHANGE_BYTES 4096
#define S_UNWANTED_EACH 64
#define S_NOISY_MS 30000

struct watch_feed {
    hash_link_t link;
    watch_reader_t reader; // Started while the feed is running
    watch_filter_t filter;
    watch_feed_t *parent;        // For a prefix, the feed of the whole map
    uint32_t watchers, children; // Those with this filter, and the feeds whose parent this is
    TAILQ_HEAD (, watch_source) subscribers;
    recent_changes_t recent;
    watch_summary_t summary;
    uint64_t wake_at;     // When the subscribers were woken last, or will be
    uint32_t crowd;       // How many of them have got changes for that time
    uint64_t gather_ms;   // The interval between wakes
    uint64_t review_at;   // See s_review
    uint64_t unwanted;    // Changes since then that no subscriber has taken, weighted by size
    uint64_t noisy_until; // Prefixes do not use this feed before then
    uint64_t round_end;   // The number of the first change after its last round
    uint8_t names[];      // The map and the filter's key
};

static size_t
s_size (bytes_t map, const watch_filter_t *filter)
{
    return sizeof (watch_feed_t) + map.size + filter->key.size;
}

static bool
s_is_running (const watch_feed_t *feed)
{
    return feed->reader.states != NULL;
}

//  ------------------------------------------------------------------------------------------------
//  The table of feeds

static void
s_free_if_unused (forward_t *self, watch_feed_t *feed)
{
    while (feed && !feed->watchers && !feed->children && !s_is_running (feed)) {
        watch_feed_t *parent = feed->parent;
        hash_table_remove (&self->watchers.feeds, &feed->link);
        self->watchers.bytes -= s_size (feed->reader.map, &feed->filter);
        mem_free (feed);
        if (parent)
            parent->children--;
        feed = parent;
    }
}

//  Returns NULL if out of memory.
static watch_feed_t *
s_find_or_add (forward_t *self, bytes_t map, const watch_filter_t *filter, option_set_t options)
{
    hash_table_t *feeds = &self->watchers.feeds;
    uint64_t hash = table_hash (hash_key (&self->secret, map), hash_key (&self->secret, filter->key));
    for (hash_link_t *link = hash_table_find (feeds, hash); link; link = hash_table_next (link)) {
        watch_feed_t *feed = (watch_feed_t *) link;
        if (bytes_equal (feed->reader.map, map) && watch_filter_equal (&feed->filter, filter)
            && feed->reader.options == options)
            return feed;
    }
    watch_feed_t *feed = hash_table_reserve (feeds) ? mem_alloc_zero (1, s_size (map, filter)) : NULL;
    if (!feed)
        return NULL;
    memcpy (feed->names, map.data, map.size);
    if (filter->key.size)
        memcpy (feed->names + map.size, filter->key.data, filter->key.size);
    feed->filter = (watch_filter_t) { filter->scope, bytes_of (feed->names + map.size, filter->key.size) };
    feed->reader.map = bytes_of (feed->names, map.size);
    feed->reader.options = options;
    TAILQ_INIT (&feed->subscribers);
    feed->link.hash = hash;
    hash_table_add (feeds, &feed->link);
    self->watchers.bytes += s_size (map, filter);
    return feed;
}

static void
s_drop_cursor (watch_reader_t *reader)
{
    mem_free (reader->cursor);
    reader->cursor = NULL;
}

static void
s_start (forward_t *self, watch_feed_t *feed, const watch_cursor_t *cursor, uint64_t now)
{
    timer_heap_t *timers = &self->watchers.feed_timers;
    watch_reader_t *reader = &feed->reader;
    *reader = (watch_reader_t) { .timers = timers,
                                 .is_awaited = true,
                                 .map = reader->map,
                                 .options = reader->options,
                                 .most = WATCH_COUNT_DEFAULT,
                                 .phase = WATCH_FOLLOWING,
                                 .cursor = watch_cursor_copy (cursor, &feed->filter) };
    if (!reader->cursor || !timer_heap_reserve (timers, timers->count + 1)
        || !recent_changes_init (&feed->recent, reader->cursor) || !watch_reader_start (self, reader)) {
        recent_changes_clear (&feed->recent);
        s_drop_cursor (reader);
        return;
    }
    self->watchers.bytes += feed->recent.bytes;
    feed->summary = watch_reader_summary (reader);
    feed->review_at = now + WATCH_PARK_MS;
    feed->unwanted = 0;
    timer_heap_set (timers, &reader->timer, now);
}

static void
s_stop (forward_t *self, watch_feed_t *feed, uint64_t now)
{
    for (watch_source_t *source; (source = TAILQ_FIRST (&feed->subscribers));)
        watch_source_unshare (self, source, now);
    watch_reader_stop (self, &feed->reader, now);
    timer_heap_unset (feed->reader.timers, &feed->reader.timer);
    self->watchers.bytes -= feed->recent.bytes;
    recent_changes_clear (&feed->recent);
    s_drop_cursor (&feed->reader);
    s_free_if_unused (self, feed);
}

//  ------------------------------------------------------------------------------------------------
//  Subscriptions

typedef enum {
    S_OUTSIDE, // The feed cannot continue from the cursor
    S_WITHIN,  // The feed has every change between the cursor and its head
    S_AHEAD    // The same, except in partitions where the cursor is beyond the head
} s_fit_t;

//  A log jumps to another range whenever it may have lost writes. Only the primary can tell whether a
//  position in an earlier range than the head's is one of those.
static s_fit_t
s_fit (const forward_t *self, const watch_feed_t *feed, const watch_cursor_t *cursor)
{
    const numbering_t *numbering = &self->view->numbering;
    const watch_cursor_t *head = feed->recent.head;
    s_fit_t fit = S_WITHIN;
    if (cursor->cluster != head->cluster || cursor->count != head->count)
        return S_OUTSIDE;
    for (uint32_t at = 0; at < cursor->count; at++) {
        history_position_t own = watch_span_position (&cursor->spans[at]);
        history_position_t newest = watch_span_position (&head->spans[at]);
        if (history_position_less (newest, own))
            fit = S_AHEAD;
        else if (!history_position_equal (own, newest)
                 && (history_position_less (own, feed->recent.floors[at])
                     || numbering_epoch_of (numbering, own.seq)
                            != numbering_epoch_of (numbering, newest.seq)))
            return S_OUTSIDE;
    }
    return fit;
}

static void
s_find_changes (watch_source_t *source, uint64_t from)
{
    const recent_changes_t *recent = &source->feed->recent;
    source->next = recent_changes_find (recent, from, &source->filter, source->reader.cursor);
    source->has_changes = source->next < recent->end;
}

static void
s_unsubscribe (watch_source_t *source, uint64_t now)
{
    watch_feed_t *feed = source->feed;
    TAILQ_REMOVE (&feed->subscribers, source, link);
    if (TAILQ_EMPTY (&feed->subscribers))
        watch_reader_wake (&feed->reader, now);
    source->feed = NULL;
    source->verify_at = UINT64_MAX;
}

static watch_cursor_t *
s_make_cursor (const watch_source_t *source)
{
    const recent_changes_t *recent = &source->feed->recent;
    return recent_changes_cursor (recent, source->has_changes ? source->next : recent->end, &source->filter);
}

void
watch_source_unshare (forward_t *self, watch_source_t *source, uint64_t now)
{
    watch_reader_t *reader = &source->reader;
    if (!source->feed)
        return;
    if (!reader->cursor && self->watchers.bytes < WATCH_BYTES_MAX)
        reader->cursor = s_make_cursor (source);
    s_unsubscribe (source, now);
    if (!reader->cursor || !watch_reader_start (self, reader)) {
        watch_reader_fail (reader, ZGRID_BUSY, "too many watches are open at this member");
        reader->is_fatal = true;
    }
    watch_reader_wake (reader, now);
}

//  True if watchers of prefixes may use this feed of a whole map.
static bool
s_admits_prefixes (const watch_feed_t *feed, uint64_t now)
{
    return feed->children && now >= feed->noisy_until;
}

//  Returns the feed that the source should use, which may not be running yet, or NULL.
static watch_feed_t *
s_choose (const forward_t *self, const watch_source_t *source, uint64_t now)
{
    watch_feed_t *home = source->home, *parent = home->parent;
    if (s_is_running (home))
        return home;
    if (parent && parent->children >= S_PREFIXES_MIN && s_admits_prefixes (parent, now))
        return parent;
    return home->watchers > 1 ? home : NULL;
}

//  A cursor may be ahead of the feed, or start one, only if the primaries have just confirmed it.
static void
s_subscribe (forward_t *self, watch_source_t *source, uint64_t now)
{
    watch_reader_t *reader = &source->reader;
    watch_feed_t *feed = s_choose (self, source, now);
    if (!feed || reader->is_fatal)
        return;
    bool is_current = watch_reader_summary (reader).checked;
    if (!s_is_running (feed) && is_current)
        s_start (self, feed, reader->cursor, now);
    s_fit_t fit = s_is_running (feed) ? s_fit (self, feed, reader->cursor) : S_OUTSIDE;
    if (fit == S_OUTSIDE || (fit == S_AHEAD && !(is_current && feed->summary.checked)))
        return;
    watch_reader_stop (self, reader, now);
    reader->failure = ZGRID_OK;
    source->feed = feed;
    source->verify_at = now + S_VERIFY_MS;
    TAILQ_INSERT_TAIL (&feed->subscribers, source, link);
    s_find_changes (source, feed->recent.first);
}

//  A feed that never reaches the cursor shows that the cursor's writes were lost.
void
watch_source_share (forward_t *self, watch_source_t *source, uint64_t now)
{
    //  Changes that it has read alone are delivered first, so that they are not delayed.
    if (!source->feed && !watch_source_has_changes (source))
        s_subscribe (self, source, now);
    if (source->feed && source->reader.alert_until > source->feed->reader.alert_until)
        source->feed->reader.alert_until = source->reader.alert_until;
    if (!source->feed || !source->reader.cursor)
        return;
    s_fit_t fit = s_fit (self, source->feed, source->reader.cursor);
    if (fit == S_OUTSIDE || (fit == S_AHEAD && now >= source->verify_at))
        watch_source_unshare (self, source, now);
    else if (fit == S_WITHIN) {
        source->verify_at = UINT64_MAX;
        if (!source->has_changes)
            s_drop_cursor (&source->reader);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Sources

bool
watch_source_open (forward_t *self, watch_source_t *source, bytes_t map, watch_cursor_t *cursor)
{
    static const watch_filter_t whole_map = { .scope = WATCH_PREFIX };
    watch_reader_t *reader = &source->reader;
    reader->cursor = cursor;
    source->verify_at = UINT64_MAX;
    watch_feed_t *home = source->home = s_find_or_add (self, map, &cursor->filter, reader->options);
    if (!home)
        return false;
    home->watchers++;
    source->filter = home->filter;
    reader->map = home->reader.map;
    if (!home->parent && home->filter.scope == WATCH_PREFIX && home->filter.key.size) {
        home->parent = s_find_or_add (self, map, &whole_map, reader->options);
        if (home->parent)
            home->parent->children++;
    }
    return watch_reader_start (self, reader);
}

void
watch_source_close (forward_t *self, watch_source_t *source, uint64_t now)
{
    if (source->feed)
        s_unsubscribe (source, now);
    watch_reader_stop (self, &source->reader, now);
    s_drop_cursor (&source->reader);
    if (source->home)
        source->home->watchers--;
    s_free_if_unused (self, source->home);
}

bool
watch_source_has_changes (const watch_source_t *source)
{
    return source->feed ? source->has_changes : !TAILQ_EMPTY (&source->reader.answered);
}

watch_summary_t
watch_source_summary (const watch_source_t *source)
{
    return source->feed ? source->feed->summary : watch_reader_summary (&source->reader);
}

const watch_reader_t *
watch_source_reader (const watch_source_t *source)
{
    return source->feed ? &source->feed->reader : &source->reader;
}

bool
watch_source_begin_reply (watch_source_t *source)
{
    source->borrows_cursor = !source->reader.cursor && source->has_changes;
    if (source->borrows_cursor)
        source->reader.cursor = s_make_cursor (source);
    return !source->borrows_cursor || source->reader.cursor;
}

const watch_cursor_t *
watch_source_positions (const watch_source_t *source)
{
    return source->reader.cursor ? source->reader.cursor : source->feed->recent.head;
}

bool
watch_source_peek (forward_t *self, watch_source_t *source, watch_change_t *change, uint64_t now)
{
    if (!source->feed)
        return watch_reader_peek (self, &source->reader, change, now);
    if (source->has_changes)
        *change = recent_changes_at (&source->feed->recent, source->next)->change;
    else if (source->reader.cursor)
        recent_changes_catch_up (&source->feed->recent, source->reader.cursor);
    return source->has_changes;
}

void
watch_source_pop (watch_source_t *source, const watch_change_t *change)
{
    *watch_cursor_span (source->reader.cursor, change->item.span.partition) = change->item.span;
    if (source->feed) {
        recent_changes_at (&source->feed->recent, source->next)->is_delivered = true;
        s_find_changes (source, source->next + 1);
    } else
        watch_reader_pop (&source->reader);
}

void
watch_source_end_reply (watch_source_t *source)
{
    source->reader.has_skipped = source->is_passed_over = false;
    watch_source_end_taking (source);
}

void
watch_source_end_copied_reply (watch_source_t *source, uint64_t next)
{
    s_find_changes (source, next);
    watch_source_end_reply (source);
}

bool
watch_source_has_company (const watch_source_t *source)
{
    return source->feed && source->home->watchers > 1;
}

void
watch_source_end_taking (watch_source_t *source)
{
    if (source->borrows_cursor)
        s_drop_cursor (&source->reader);
    source->borrows_cursor = false;
}

const watch_round_result_t *
watch_source_round (watch_source_t *source, uint64_t now)
{
    const watch_feed_t *feed = source->feed;
    if (feed)
        return !source->has_changes || source->next >= feed->round_end ? &feed->reader.round.last : NULL;
    (void) watch_round_try_end (&source->reader.round, source->reader.cursor, now);
    return &source->reader.round.last;
}

void
watch_source_want_round (watch_source_t *source, uint64_t after, uint64_t now)
{
    watch_reader_t *reader = source->feed ? &source->feed->reader : &source->reader;
    source->awaits_round = source->feed && after;
    watch_round_want (&reader->round, after);
    uint64_t due_at = watch_round_due_at (&reader->round);
    if (source->awaits_round && due_at != UINT64_MAX)
        watch_reader_wake (reader, due_at > now ? due_at : now);
}

//  ------------------------------------------------------------------------------------------------
//  Running a feed

//  Copies the changes that the polls have brought. Returns false if out of memory.
static bool
s_collect (forward_t *self, watch_feed_t *feed, uint64_t now)
{
    watch_change_t change;
    bool has_room = true;
    self->watchers.bytes -= feed->recent.bytes;
    while (has_room && watch_reader_peek (self, &feed->reader, &change, now)) {
        has_room = recent_changes_add (&feed->recent, &change);
        watch_reader_pop (&feed->reader);
    }
    self->watchers.bytes += feed->recent.bytes;
    return has_room;
}

//  Books the time that it takes to deliver changes one by one, and returns true if the router is short of it.
//  Gathered changes count in full, or gathering would end as soon as it had any effect.
static bool
s_book_time (watchers_t *all, uint64_t changes, uint64_t crowd, uint64_t now)
{
    uint64_t now_us = now * 1000, start = all->booked_until_us > now_us ? all->booked_until_us : now_us;
    uint64_t each = sooner ((crowd - 1) * S_BOOK_FEW_US, S_BOOK_CROWD_US + crowd * S_BOOK_EACH_US);
    all->booked_until_us = sooner (start + changes * each, now_us + 3 * S_BURST_US);
    return all->booked_until_us > now_us + S_BURST_US;
}

//  Tells the subscribers about the changes from number `from` on. Each reply has a fixed cost, so while the
//  router is short of time, the more of them there are, the longer they gather changes. The first change
//  after a pause is not delayed.
static void
s_announce (forward_t *self, watch_feed_t *feed, uint64_t from, uint64_t now)
{
    watch_source_t *source;
    if (now > feed->wake_at) {
        uint64_t earliest = feed->wake_at + feed->gather_ms;
        feed->wake_at = earliest > now && !feed->summary.behind ? earliest : now;
        feed->crowd = 0;
    }
    TAILQ_FOREACH (source, &feed->subscribers, link) {
        if (source->has_changes)
            continue;
        s_find_changes (source, from);
        source->is_passed_over = true;
        if (!source->has_changes)
            continue;
        feed->crowd++;
        source->gather_at = source->gather_at > feed->wake_at ? source->gather_at : feed->wake_at;
        watch_reader_wake (&source->reader, source->gather_at);
    }
    bool gathers = feed->crowd > 1
                   && s_book_time (&self->watchers, feed->recent.end - from, feed->crowd, now);
    feed->gather_ms = gathers ? sooner ((feed->crowd - 1) * S_GATHER_EACH_MS, S_GATHER_MAX_MS) : 0;
}

//  Polls are as costly as replies, so they follow the same rhythm, just ahead of each wake.
static void
s_delay_polls (watch_feed_t *feed, uint32_t changes, uint64_t now)
{
    uint64_t wake_at = feed->wake_at > now + S_LEAD_MS ? feed->wake_at : feed->wake_at + feed->gather_ms;
    uint64_t poll_at = feed->gather_ms > S_LEAD_MS ? wake_at - S_LEAD_MS : now + watch_gather_ms (changes);
    if (!feed->summary.behind && feed->reader.poll_at <= now)
        feed->reader.poll_at = poll_at;
}

//  Drops old changes. A subscriber that still needs one of them continues alone.
static void
s_trim (forward_t *self, watch_feed_t *feed, uint64_t now)
{
    recent_changes_t *recent = &feed->recent;
    size_t bytes = recent->bytes, limit = self->watchers.bytes < WATCH_BYTES_MAX ? S_KEEP_BYTES : 0;
    uint64_t first = recent->first;
    for (; first < recent->end; first++) {
        const recent_change_t *change = recent_changes_at (recent, first);
        if (bytes <= limit && now < change->change.received_at + S_KEEP_MS)
            break;
        bytes -= recent_change_size (change);
        feed->unwanted += change->is_delivered ? 0 : 1 + recent_change_size (change) / S_CHANGE_BYTES;
    }
    if (first == recent->first)
        return;
    for (watch_source_t *source = TAILQ_FIRST (&feed->subscribers), *next; source; source = next) {
        next = TAILQ_NEXT (source, link);
        if (source->has_changes && source->next < first)
            watch_source_unshare (self, source, now);
    }
    self->watchers.bytes -= recent->bytes - bytes;
    while (recent->first < first)
        recent_changes_drop_oldest (recent);
}

//  Other keys' changes must neither delay a watcher of a prefix, nor cost more than its own polls would.
static void
s_check_noise (forward_t *self, watch_feed_t *feed, uint64_t now)
{
    if (!feed->children || (!feed->summary.behind && feed->unwanted <= feed->children * S_UNWANTED_EACH))
        return;
    feed->noisy_until = now + S_NOISY_MS;
    for (watch_source_t *source = TAILQ_FIRST (&feed->subscribers), *next; source; source = next) {
        next = TAILQ_NEXT (source, link);
        if (source->home != feed)
            watch_source_unshare (self, source, now);
    }
}

//  Wakes the subscribers that may owe their clients an empty reply: because all primaries have answered at
//  last, or because the cursor has moved on and the client's copy could expire.
static void
s_review (watch_feed_t *feed, bool was_checked, uint64_t now)
{
    watch_source_t *source;
    bool is_due = now >= feed->review_at, is_confirmed = feed->summary.checked && !was_checked;
    if (!is_due && !is_confirmed && !feed->reader.has_skipped)
        return;
    TAILQ_FOREACH (source, &feed->subscribers, link) {
        source->reader.has_skipped |= feed->reader.has_skipped || (is_due && source->is_passed_over);
        if (is_confirmed || source->reader.has_skipped)
            watch_reader_wake (&source->reader, now);
    }
    feed->reader.has_skipped = false;
    if (is_due) {
        feed->review_at = now + WATCH_PARK_MS;
        feed->unwanted = 0;
    }
}

static void
s_announce_round (watch_feed_t *feed, uint64_t now)
{
    watch_source_t *source;
    feed->round_end = feed->recent.end;
    TAILQ_FOREACH (source, &feed->subscribers, link)
        if (source->awaits_round)
            watch_reader_wake (&source->reader, now);
}

//  After a fatal error, each subscriber asks alone, because the error may not apply to its cursor. Each also
//  rereads a hash alone, at its own pace.
static void
s_advance (forward_t *self, watch_feed_t *feed, uint64_t now)
{
    watch_reader_t *reader = &feed->reader;
    const recent_changes_t *recent = &feed->recent;
    uint64_t from = recent->end;
    bool was_checked = feed->summary.checked;
    bool has_failed = !s_collect (self, feed, now) || reader->is_fatal || reader->has_paused;
    feed->summary = watch_reader_summary (reader);
    if (recent->end > from) {
        s_announce (self, feed, from, now);
        s_delay_polls (feed, (uint32_t) (recent->end - from), now);
    }
    s_trim (self, feed, now);
    s_check_noise (self, feed, now);
    if (has_failed || TAILQ_EMPTY (&feed->subscribers)) {
        s_stop (self, feed, now);
        return;
    }
    if (watch_round_try_end (&reader->round, reader->cursor, now))
        s_announce_round (feed, now);
    reader->stops_at_large = s_admits_prefixes (feed, now);
    watch_reader_poll (self, reader, true, now);
    feed->summary = watch_reader_summary (reader);
    reader->failure = feed->summary.checked ? ZGRID_OK : reader->failure;
    s_review (feed, was_checked, now);
    timer_heap_set (reader->timers, &reader->timer,
                    sooner (watch_reader_due_at (reader, now), feed->review_at));
}

void
watch_feeds_turn (forward_t *self, uint64_t now)
{
    const timer_heap_t *timers = &self->watchers.feed_timers;
    while (timers->count && timers->timers[0]->at <= now) {
        uint8_t *timer = (uint8_t *) timers->timers[0];
        s_advance (self, (watch_feed_t *) (void *) (timer - offsetof (watch_feed_t, reader.timer)), now);
    }
}
