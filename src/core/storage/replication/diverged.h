//  diverged: finds replicas with entries that their partition has continued without, and keeps them in
//  memory and on disk until they have been saved (replication 14). Replicas with other contents than their
//  primary (contents_check.h) are saved in the same way.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DIVERGED_H_INCLUDED
#define DIVERGED_H_INCLUDED

#include "data/backup_files/archive_file.h"
#include "storage/feeds/archive.h"
#include "cluster/view/log_history.h"

#define DIVERGED_NONE UINT32_MAX

struct partition;

//  Call when a replica with data leaves the in-sync set, before its role and state change.
void
diverged_on_leave (storage_t *self, struct partition *part);

//  Call for each row that does not list the replica as in sync. Returns true while it must be kept.
bool
diverged_detect (storage_t *self, struct partition *part, const part_t *row);

//  Has a replica outside the in-sync set saved. A member without a data directory only raises the alarm.
void
diverged_mark (storage_t *self, struct partition *part, log_order_t order);

//  Call when a backup leaves the in-sync set because a patch did not fit. That proves other contents than the
//  primary's, but not which side is wrong, so a member with a data directory saves the replica.
void
diverged_keep_broken (storage_t *self, struct partition *part);

//  Returns a partition that waits to be saved, or DIVERGED_NONE. Unconfirmed ones come last.
uint32_t
diverged_next (storage_t *self);

//  True if that replica is saved only as a precaution (LOG_UNKNOWN), which is not a fault.
bool
diverged_is_unconfirmed (storage_t *self, uint32_t partition);

//  Returns the empty manifest of a backup that begins with that partition, at a Unix time in milliseconds.
archive_manifest_t
diverged_manifest (const storage_t *self, uint32_t partition, uint64_t wall);

//  Reads a piece of that partition as archive_read does. It includes the entries beyond the commit index,
//  because those may have been acknowledged too.
archive_answer_t
diverged_read (storage_t *self, uint32_t partition, uint64_t piece, timestamps_t moment, bytes_t *records);

//  Call once all pieces are on disk. The replica can then be rebuilt.
void
diverged_release (storage_t *self, uint32_t partition);

#endif
