//  watch_feed: lets the watchers of a map share their polls (replication 17, ADR 110).
//
//  A *feed* has one reader, and keeps the changes that it has read for a moment. A watcher that is up to date
//  subscribes to a feed, and takes its changes from there. It reads separately while it opens, takes a
//  snapshot or lags, and if it is alone, so that no watcher ever waits for a slower one.
//
//  Watchers with the same filter share a feed with that filter. If a map has several different prefixes, they
//  share a feed of the whole map, unless that brings many changes that nobody wants.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_FEED_H_INCLUDED
#define WATCH_FEED_H_INCLUDED

#include "watch_reader.h"

typedef struct watch_feed watch_feed_t;

//  Where a watcher gets its changes.
typedef struct watch_source {
    //  It is stopped during a subscription. It then has a cursor only while a reply is written, or while the
    //  cursor differs from the feed's positions. Without a subscription, only a failed reader has none.
    watch_reader_t reader;
    watch_filter_t filter;
    watch_feed_t *home; // The feed for its own filter, which need not be running
    watch_feed_t *feed; // The one that it has subscribed to, or NULL
    TAILQ_ENTRY (watch_source) link;
    bool has_changes;     // In the feed
    uint64_t next;        // The number of the first of them
    uint64_t gather_at;   // A request that may wait gets no reply before this time
    uint64_t verify_at;   // When it leaves a feed that has still not reached its cursor; UINT64_MAX: never
    bool is_passed_over;  // The feed has read changes of other keys since its last reply
    bool awaits_round;    // It is due when the feed's next round ends
    bool borrows_cursor;  // The reader's cursor was made for the present reply
} watch_source_t;

//  Takes over the cursor, also if it fails for lack of memory. The source must be zeroed, and the caller sets
//  the reader's `timers` and `options` first.
bool
watch_source_open (forward_t *self, watch_source_t *source, bytes_t map, watch_cursor_t *cursor);
void
watch_source_close (forward_t *self, watch_source_t *source, uint64_t now);

//  Subscribes to a feed if there is one that fits, or checks that the present one still does. The cursor must
//  be past its snapshot.
void
watch_source_share (forward_t *self, watch_source_t *source, uint64_t now);
//  Ends the subscription, if there is one. The reader fails if there is no room for it.
void
watch_source_unshare (forward_t *self, watch_source_t *source, uint64_t now);

bool
watch_source_has_changes (const watch_source_t *source);
watch_summary_t
watch_source_summary (const watch_source_t *source);
//  The reader that is polling for the source.
const watch_reader_t *
watch_source_reader (const watch_source_t *source);

//  A reply begins, takes its changes one by one, and ends. If there are any, the reader has a cursor in
//  between, which each of them advances. Beginning fails if memory runs out.
bool
watch_source_begin_reply (watch_source_t *source);
//  How far the source has read. The filter of the result may be that of the feed.
const watch_cursor_t *
watch_source_positions (const watch_source_t *source);
bool
watch_source_peek (forward_t *self, watch_source_t *source, watch_change_t *change, uint64_t now);
void
watch_source_pop (watch_source_t *source, const watch_change_t *change);
void
watch_source_end_reply (watch_source_t *source);

//  Ends a reply that was copied from another subscriber, and has its changes before number `next`.
void
watch_source_end_copied_reply (watch_source_t *source, uint64_t next);
//  True if the source has subscribed to a feed, and another watcher has the same filter.
bool
watch_source_has_company (const watch_source_t *source);

//  Ends the taking of changes, like the end of a reply, for a watcher that keeps them for a later one.
void
watch_source_end_taking (watch_source_t *source);

//  The last round whose changes have all been taken, or NULL.
const watch_round_result_t *
watch_source_round (watch_source_t *source, uint64_t now);
//  Asks for a round that begins after that reading of the router's clock. Does nothing for 0.
void
watch_source_want_round (watch_source_t *source, uint64_t after, uint64_t now);

//  Runs the feeds that are due, which may make watchers due.
void
watch_feeds_turn (forward_t *self, uint64_t now);

#endif
