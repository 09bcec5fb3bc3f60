//  log_history: describes the history of a replica, and compares two histories. This is the only place that
//  decides which log is better, and whether giving one up loses an acknowledged write (replication 14).
//
//  A log's *tenure* is the first epoch of the primary under which it last grew. Its *tail* is the entries
//  beyond its commit index. They may have been acknowledged, because a disk learns of commits late.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOG_HISTORY_H_INCLUDED
#define LOG_HISTORY_H_INCLUDED

#include "view.h"

typedef enum {
    LOG_OF_REPLICA,        // An in-sync replica, or any other that competes for the partition
    LOG_OF_FORMER_REPLICA, // A replica that has left the in-sync set
    //  The partition has continued with these two, so no other history can be ahead of them.
    LOG_OF_PRIMARY, // The log of the primary, with its jumps
    LOG_OF_VIEW     // What the partition's row records: its epoch, its forks and its last jump
} log_source_t;

//  Whatever is unknown is 0.
typedef struct {
    log_source_t source;
    uint64_t last, commit;
    uint64_t tenure;
    uint64_t checksum;        // Of the entries, if all are committed
    part_jump_t jump;         // The replica's last jump
    uint64_t earliest;        // Former replica: the epoch whose range contains its commit index
    uint64_t followed;        // Former replica: the last tenure that it is known to have taken part in
    bool is_loaded;           // Former replica: it comes from a disk, so its commit index may be late
    const part_jump_t *jumps; // Primary: its last JUMPS_MAX jumps, or NULL
    const part_t *row;        // View, and a former replica that is compared with another replica
} log_history_t;

//  How one history relates to another. From LOG_AHEAD on, giving it up may lose acknowledged writes.
typedef enum {
    LOG_SAME,    // Both have the same entries
    LOG_BEHIND,  // The other has every entry of it that can have been acknowledged
    LOG_AHEAD,   // It supersedes the other
    LOG_UNKNOWN, // The other may lack some, but an ordinary crash would leave the same evidence
    LOG_DIVERGED // The other has gone on without some of its acknowledged entries
} log_order_t;

//  `one` is a replica or a former replica. The view supplies the numbering and the number of replicas.
log_order_t
log_history_compare (const log_history_t *one, const log_history_t *other, const view_t *view);

static inline log_history_t
log_history_of_row (const part_t *row)
{
    return (log_history_t) { .source = LOG_OF_VIEW, .row = row };
}

//  True if both logs end at the same position, and their checksums prove that they differ.
bool
log_history_contents_differ (const log_history_t *one, const log_history_t *other);

//  True if the commit index is ahead of a log that ends at `other` only because it has jumped.
bool
log_history_has_only_jumped (const log_history_t *self, uint64_t other, const view_t *view);

#endif
