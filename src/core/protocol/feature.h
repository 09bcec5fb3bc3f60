//  feature: the features of the newest format level. Members use a feature only once the whole cluster has
//  reached its level (ADR 25), so test for it with `view->level >= FEATURE_NAME`. Include this file only from
//  C files, so that adding a feature rebuilds few objects.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FEATURE_H_INCLUDED
#define FEATURE_H_INCLUDED

#include "released_features.h"

enum {
    //  Release 0.6
    FEATURE_CLAIM_FLAG = 6, // A flag in the meta of a reply says that a key is claimed
    FEATURE_DISTRUSTED_CLOCKS = 6, // A voter says when it votes with the cluster's time, not its own clock
    FEATURE_RENEWED_RESERVATIONS = 6, // A reservation ends early unless its gateway keeps touching it
    FEATURE_LONGEST_TTL = 6, // Restarted replicas compare the longest TTLs that they have loaded
    FEATURE_CONTENTS_CHECK = 6, // A replica is compared with its primary before it is replaced or dropped
    FEATURE_READ_CLOCK = 6, // The reply to a GET with `nodes` has the primary's time in microseconds
    FEATURE_ACCEPTED_SIZES = 6, // Replicas take log entries that exceed their own limits.value_max
    FEATURE_JOINT_JUMP = 6, // Replicas that have all restarted skip log numbers together
    FEATURE_RANDOM_RESTORE = 6, // After a restore, the ranges of log numbers start at a random position
    FEATURE_RESTART_FLAG = 6, // A heartbeat says that its sender has restarted recently
    FEATURE_OVERSIZE_MOVES = 6, // EXEC has the option `oversize`, and members' frames have no limit
    FEATURE_POLL_STOPS = 6, // A POLL can stop at a large value
    FEATURE_SLICED_MESSAGES = 6, // Large forwarded requests and their replies travel in slices
    FEATURE_MOVABLE_MASTER = 6, // `handover P MEMBER master|replica`, and a pin also holds that role
    FEATURE_PEEK = 6, // GET has the option `peek`
    FEATURE_AWAITED_RESTORE = 6, // A new cluster can keep clients out until a backup has been restored
    FEATURE_KEPT_ENTRIES = 6, // KEEP, RENEW and UNKEEP, their records in the lock table, and `skipkept`
    FEATURE_VOLATILE_LRU = 6, // The eviction policy volatile-lru, in the view and in SETTINGS
    FEATURE_SEND_TIMES = 6, // HELLO has `clock`, and writes to AP maps have the option `sent`
    FEATURE_AP_WRITERS = 6, // AP_PUSH says which request has made a write
    FEATURE_MESSAGE_TALLIES = 6, // Members report how many messages they have sent to each topic
    FEATURE_DATABASE_EVENTS = 6, // ADMIN "events" changes all Redis databases at once
    FEATURE_EVICT_ENTRIES = 6, // EVICT can name a number of entries
};

#endif
