//  feature: the features of the newest format level. Members use a feature only once the whole cluster has
//  reached its level (ADR 25), so test for it with `view->level >= FEATURE_NAME`. Include this file only from
//  C files, so that adding a feature rebuilds few objects.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FEATURE_H_INCLUDED
#define FEATURE_H_INCLUDED

#include "released_features.h"

enum {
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
};

#endif
