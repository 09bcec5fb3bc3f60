//  write_set: makes the changes of one request all or nothing (ADR 32). They share a version and a log entry,
//  and are made in the stores right away, so each sees the ones before it. But nobody else learns of them
//  until the set is published, and until then they can be rolled back without allocating.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WRITE_SET_H_INCLUDED
#define WRITE_SET_H_INCLUDED

#include "base/buf.h"
#include "storage/feeds/change_feed.h"
#include "data/partition/log_entry.h"

struct map;
struct op_context;
struct partition;
struct storage;

//  Initialize with zeros.
typedef struct write_set {
    struct partition *part;     // Where the set began
    uint64_t sequence, removed; // The partition's, before the first change
    buf_t notices;              // What watches, backups and key events will be told
    buf_t dropped;              // See write_set_drop_store
    removal_t reason;           // Why entries are being removed
    bool is_trial;              // The changes will be rolled back, so they must not wake anyone or be counted
} write_set_t;

void
write_set_clear (struct storage *storage);

//  replica_remove must not be called until the set has ended, because it writes a separate log entry.
void
write_set_begin (struct op_context *call);

//  Publishes the changes if the call's reply is OK, and otherwise rolls them back. If memory was too short to
//  publish them, the reply becomes NOMEM.
void
write_set_end (struct op_context *call);

//  Ends the set without a reply. It may be published only if `notices` has not failed.
void
write_set_close (struct op_context *call, bool publishes);
//  Restores the versions of a partition after a rollback. The set does so for the partition where it began.
void
write_set_rewind (struct partition *part, uint64_t sequence, uint64_t removed);

//  Like map_drop_store, but an open set can still restore the store. It needs write_set_reserve_drops first.
void
write_set_drop_store (struct storage *storage, struct map *map, uint32_t local);
//  Returns false if out of memory.
[[nodiscard]] bool
write_set_reserve_drops (struct storage *storage, size_t count);

//  Like replica_record_change and replica_feed, but delayed while a set is open.
void
write_set_record_change (struct storage *storage, struct partition *part, const change_t *change,
                         uint64_t version, uint64_t now);
void
write_set_feed (struct storage *storage, struct partition *part, const change_feed_change_t *event);

#endif
