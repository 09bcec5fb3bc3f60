//  released_features: the features of released format levels, which never change. New ones go in feature.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RELEASED_FEATURES_H_INCLUDED
#define RELEASED_FEATURES_H_INCLUDED

enum {
    //  Release 0.2
    FEATURE_CLUSTER_NAME = 2,
    FEATURE_CROSS_SLOT = 2, // Redis transactions across slots
    FEATURE_RESTORE = 2,

    //  Release 0.3
    FEATURE_BACKUP_BARRIERS = 3,
    FEATURE_BACKUP_TIME = 3,  // The view records the last backup
    FEATURE_CLOCK_TOKENS = 3, // Fencing tokens follow the clock (ADR 48)
    FEATURE_COLLECTIONS = 3,
    FEATURE_EVENT_HEARTBEATS = 3,     // Every member sends heartbeats with its key events
    FEATURE_EXPIRY_COUNTS = 3,        // SIZE can count the entries that have a TTL
    FEATURE_FAR_EXPIRY = 3,           // TTLs beyond 100 years
    FEATURE_FEWER_VOTERS = 3,         // Three voters in place of five where zones require it
    FEATURE_LARGE_EXEC = 3,           // More than 1,024 records in an EXEC
    FEATURE_LARGE_MESSAGES = 3,       // Published messages of 16 MiB
    FEATURE_MISSING_KEY_VERSIONS = 3, // The option `watch`, which reads without locks need
    FEATURE_QUARANTINE = 3,           // Also standby replicas and relaying (ADR 44)
    FEATURE_RESERVATIONS = 3,
    FEATURE_SPLIT_REPLIES = 3, // The option `split`
    FEATURE_TRANSACT = 3,      // Native transactions, and the option `result`
    FEATURE_WATCHES = 3,

    //  Release 0.4
    FEATURE_MOVES = 4,           // Pinned partitions, and moves that name the replica to drop (ADR 68)
    FEATURE_QUEUE_MARK = 4,      // Queues survive TTLs and eviction
    FEATURE_SIZE_REPORTS = 4,    // Members report sizes, and ask each other to evict
    FEATURE_SLOW_QUARANTINE = 4, // Slow members are quarantined (ADR 44)
    FEATURE_TRACKING_SWITCH = 4, // The map setting `tracking` (ADR 62)
    FEATURE_SLICES = 4,          // Large commits in bounded steps (ADR 69)
    FEATURE_NODE_PAGES = 4,      // A GET with `nodes` lists the nodes that do not fit into its reply
    FEATURE_CAUSES = 4,          // The option `cause`, and UNPACK in pieces
    FEATURE_SORTING = 4,         // SORT, ZUNION, ZINTER and ZDIFF, and their log causes
    FEATURE_PARKING = 4,         // The option `park`, and RUN with the option `read`
    FEATURE_READ_LEASE = 4,      // A failover waits only for the read lease (ADR 71)
    FEATURE_TICKETS = 4,         // Blocked clients wait in line, and leases hold several elements (ADR 57)
    FEATURE_CONSUMER_GROUPS = 4, // Also trimming steps that are bounded in bytes (ADR 76)
    FEATURE_STRING_PATCHES = 4,  // Bitmaps and HyperLogLogs
    FEATURE_WATCH_LAG = 4,       // A POLL can measure a watch's lag (ADR 79)
    FEATURE_RUNS = 4,            // The option `after` (ADR 72)
    FEATURE_STALE_INDEX = 4,     // Index items of removed members may remain (ADR 73)
    FEATURE_ELEMENT_CHANGES = 4, // Watches report the changes of elements, and leases (ADR 77)
    FEATURE_JOBS = 4, // Attempts, delays and dead letters; queues and fences in transactions (ADR 74)
};

#endif
