//  replica_feed: reports committed changes to a feed (change_feed.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef REPLICA_FEED_H_INCLUDED
#define REPLICA_FEED_H_INCLUDED

#include "data/partition/partition.h"
#include "storage/maps/storage_types.h"
#include "change_feed.h"

//  Call these only if storage_t.feeding. Reports a change; sets its partition and number.
void
replica_feed (storage_t *self, const partition_t *part, change_feed_change_t change);
//  Reports all changes of a log entry.
void
replica_feed_entry (storage_t *self, const partition_t *part, uint64_t seq, bytes_t entry);
//  Reports that another member now owns the partition.
void
replica_feed_gone (storage_t *self, const partition_t *part);
//  Checks in a new view whether any member needs the changes.
void
replica_feed_view (storage_t *self);

//  Tells a new primary that its predecessor has reported the changes up to that log entry.
void
replica_feed_skip (partition_t *part, uint64_t seq);
//  Tells it that the changes up to that log entry may have been reported.
void
replica_feed_mark_repeats (partition_t *part, uint64_t seq);

//  True if anybody waits for reports of changes. Ask only after readers can see the change, or a client could
//  subscribe and cache the old value in between.
bool
replica_feed_is_wanted (const storage_t *self);

//  Writes committed changes to a feed (change_feed.h), in order: those of maps with events, and with `all`
//  those of all maps, for clients that track keys. The feed lives until the storage is destroyed or another
//  one (NULL: none) replaces it. Maps in ap mode write nothing.
void
storage_feed (storage_t *self, change_feed_t *feed);

void
storage_feed_all (storage_t *self, bool all);

//  While *topics is 0, nobody subscribes to changes, so none are reported for CLIENT TRACKING. Another thread
//  must raise it before it confirms a subscription. NULL: there are always subscribers.
void
storage_feed_topics (storage_t *self, const _Atomic uint64_t *topics);

#endif
