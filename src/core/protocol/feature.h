//  feature: the features of the newest format level. Members use one only once the whole cluster has reached
//  that level (ADR 25), so test for it with `view->level >= FEATURE_NAME`. Opening the next level deletes all
//  of these. Include this file only from C files, so that adding a feature rebuilds few objects.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FEATURE_H_INCLUDED
#define FEATURE_H_INCLUDED

enum {
    FEATURE_HASH_SWEEP = 8, // The view field `hash_sweep` and SWEPT; afterward, any bytes can be a string
    FEATURE_KEYSPACE_CLASSES = 8, // The map setting `classes`, and the message APPLIED
    FEATURE_SOLE_MASTER = 8, // All members name one master to Redis Cluster clients that share a port
    FEATURE_LEASE_EXPORT = 8, // SCAN and JOBS report leased elements for exports
    FEATURE_ATOMIC_COMMANDS = 8, // An MGET is answered below min_sync, and an MSET needs no replies
    FEATURE_QUEUE_EXPIRY = 8, // Leases and schedules expire with their queue
    FEATURE_QUEUE_MOVES = 8, // A gateway moves leased jobs, and marks writes that keep a queue's jobs
    FEATURE_REPLICA_FLOOR = 8, // The view fields `floor` and `floor_wanted`
    FEATURE_QUIET_READS = 8, // PROBE
    FEATURE_MIRRORED_MAPS = 8, // The map setting `mirrored`, and the option `mirror`
    FEATURE_READ_QUORUM = 8, // CONFIRM, CONFIRMED and the option vote; reads are confirmed by default
    FEATURE_ONE_ROUND = 8,   // Intents that are decided by parts; the options `execute` and `minsync`
    FEATURE_NATIVE_TALLY = 8, // Reports also count the messages that only native patterns receive
    FEATURE_ATOMIC_FLUSH = 8, // With one partition, a gateway's EXEC may contain DESTROY
    FEATURE_INTENT_REFERENCES = 8, // A REPL_PART may refer to a value in an intent
};

#endif
