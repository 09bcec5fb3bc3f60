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

    //  Release 0.5
    FEATURE_HISTORY_CHECK = 5,    // Replicas compare their logs after a restart
    FEATURE_VERIFY = 5,           // Replicas compare digests of their data
    FEATURE_CLUSTER_TIME = 5,     // Deadlines on disk follow the voters' clocks
    FEATURE_CLUSTER_SETTINGS = 5, // Settings that safety rests on have one value in force
    FEATURE_STALL_REPORTS = 5,    // Members report work that stands still
    FEATURE_SESSION_END = 5,      // Clients end their sessions, whose number only memory limits
    FEATURE_MESSAGE_ORDER = 5,    // Messages follow the order of commits (ADR 95)
    FEATURE_ADOPTED_PARTITIONS = 5, // MEET_ANSWER tells a node the right number of partitions
    FEATURE_READ_LIMITS = 5,      // `count` limits the size of a GET with the option `nodes`
    FEATURE_MANY_FENCES = 5,      // Only memory limits the number of locks and fences
    FEATURE_HISTORY_END = 5,      // A map's history ends when no cursor can resume
    FEATURE_STRING_EDITS = 5,     // A watched map logs only the edit of a string
    FEATURE_WIDE_NUMBERS = 5,     // Versions and tokens no longer grow with every epoch
    FEATURE_PLANNED_STOP = 5,     // A member with persistence hands over its work before it stops
    FEATURE_BATCHES = 5,          // A RUN can carry a pipeline (ADR 93)
    FEATURE_NEWER_FORMS = 5,      // Forms of commands that Redis 7.0 lacks, such as ZRANK with WITHSCORE
    FEATURE_LONG_CHANNELS = 5,    // Channel names and patterns of more than 255 bytes
    FEATURE_MAP_REVERT = 5,       // An AP map can become a CP map again (ADR 98)
    FEATURE_RELAYED_USERS = 5,    // A request that is relayed to another member names its user
    FEATURE_SHARED_COMMITS = 5,   // HELD, PREVIEW, CLAIM and OUTCOME; increments and collections in TRANSACT
    FEATURE_DEAD_REASONS = 5,     // A dead letter records why it failed, and REQUEUE returns it
    FEATURE_GAP_REPORTS = 5,      // Log entries are resent only if the replica reports a gap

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
