//  resync_base: decides how much of its old data a learner can keep, so that it fetches only the difference
//  (replication 9). The data may have come from the disk, or stayed in memory while its member was silent.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESYNC_BASE_H_INCLUDED
#define RESYNC_BASE_H_INCLUDED

#include "replica.h"
#include "storage/feeds/range_sums.h"

//  Call when a replica leaves the in-sync set or stops learning, before its role and state change.
void
resync_base_on_leave (storage_t *self, partition_t *part, bool is_from_disk, uint64_t now);

//  True if the learner needs nothing but the log that the primary offers.
bool
resync_base_needs_only_log (const partition_t *part, const snap_begin_msg_t *begin);

//  True if the learner can keep its entries, except in ranges whose checksums differ (durability 22).
bool
resync_base_may_compare (const storage_t *self, const partition_t *part, const snap_begin_msg_t *begin);

//  Call before such a comparison. A former primary has applied entries that were not committed, so this
//  removes their results and marks their keys in `ranges`. Returns false if memory runs out.
bool
resync_base_undo_tail (storage_t *self, const partition_t *part, range_sums_t *ranges);

#endif
