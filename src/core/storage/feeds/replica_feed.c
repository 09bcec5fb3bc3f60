//  replica_feed: reports committed changes (change_feed.h): immediately without copies, otherwise when the
//  log entry is committed. After a failover the new primary reports the entries that were in flight; it
//  cannot know whether the old one did too, so it marks them (repeat).
//  SPDX-License-Identifier: MPL-2.0
#include "replica_feed.h"

#include "protocol/companion_name.h"
#include "data/partition/log_entry.h"
#include "key_event.h"
#include "storage/maps/map.h"
#include "capture_impl.h"

const size_t capture_state_size = sizeof (struct capture);
const size_t partition_capture_size = sizeof (struct partition_capture);

bool
replica_feed_is_wanted (const storage_t *self)
{
    return self->feeding
           && (!self->capture->feed_only_tracking || !self->capture->feed_topics
               || *self->capture->feed_topics);
}

void
replica_feed (storage_t *self, const partition_t *part, change_feed_change_t change)
{
    const view_t *view = self->cluster.view;
    //  A removal can get here while readers still see the entry, which is too early to ask who wants it.
    if ((change.kind == CHANGE_FEED_PUT && !replica_feed_is_wanted (self)) || is_companion (change.map))
        return;
    const map_settings_t *settings = view && view->maps_count ? view_map (view, change.map) : NULL;
    bool event = settings && (settings->events & key_event_mask (&change));
    bool tracked = settings && settings->tracking;
    if (!event && !tracked && !self->capture->feed_all)
        return;
    map_t *map = event || tracked ? map_find (self, change.map) : NULL;
    if (map && event)
        change.number = ++map->told;
    if (map && tracked)
        change.tracking_number = ++map->tracked;
    change.partition = part->id;
    change_feed_add (self->capture->feed, &change);
}

void
replica_feed_entry (storage_t *self, const partition_t *part, uint64_t seq, bytes_t entry)
{
    log_entry_t decoded;
    change_t change;
    if (seq <= part->capture->reported || !replica_feed_is_wanted (self) || !log_entry_open (entry, &decoded))
        return;
    while (log_entry_next (&decoded, &change)) {
        if (change.kind > CHANGE_DESTROY && change.kind != CHANGE_PATCH && change.kind != CHANGE_STRING_PATCH)
            continue;
        change_feed_kind_t kind = change.kind == CHANGE_REMOVE    ? CHANGE_FEED_REMOVE
                                  : change.kind == CHANGE_DESTROY ? CHANGE_FEED_DESTROY
                                                                  : CHANGE_FEED_PUT;
        replica_feed (self, part,
                      (change_feed_change_t) { .kind = (uint8_t) kind,
                                               .reason = (uint8_t) change.reason,
                                               .cause = change.cause,
                                               .repeat = seq <= part->capture->maybe_reported,
                                               .version = seq,
                                               .map = change.map,
                                               .key = change.key });
    }
}

void
replica_feed_skip (partition_t *part, uint64_t seq)
{
    part->capture->reported = seq;
}

void
replica_feed_mark_repeats (partition_t *part, uint64_t seq)
{
    part->capture->maybe_reported = seq;
}

void
replica_feed_gone (storage_t *self, const partition_t *part)
{
    change_feed_change_t gone = { .kind = CHANGE_FEED_GONE,
                                  .partition = part->id,
                                  .version = part->sequence };
    if (self->capture->feed_all)
        change_feed_add (self->capture->feed, &gone);
}

//  ------------------------------------------------------------------------------------------------

void
replica_feed_view (storage_t *self)
{
    const view_t *view = self->cluster.view;
    bool wanted = self->capture->feed_all, tracked = false, was_wanted = replica_feed_is_wanted (self);
    for (uint32_t at = 0; view && at < view->maps_count; at++) {
        wanted = wanted || view->maps[at].events;
        tracked = tracked || view->maps[at].tracking;
    }
    //  Changes that are being gathered for the journal came before that
    for (uint32_t at = 0; !was_wanted && self->logs.gather_until && at < self->logs.dirty_count; at++) {
        partition_t *part = &self->partitions[self->logs.dirty[at]];
        part->capture->reported = part->sequence;
    }
    self->feeding = self->capture->feed && (wanted || tracked);
    self->capture->feed_only_tracking = !wanted;
}

void
storage_feed (storage_t *self, change_feed_t *feed)
{
    self->capture->feed = feed;
    replica_feed_view (self);
}

void
storage_feed_all (storage_t *self, bool all)
{
    self->capture->feed_all = all;
    replica_feed_view (self);
}

void
storage_feed_topics (storage_t *self, const _Atomic uint64_t *topics)
{
    self->capture->feed_topics = topics;
}
