//  feature: the features of the newest format level. Members use a feature only once the whole cluster has
//  reached its level (ADR 25), so test for it with `view->level >= FEATURE_NAME`. Include this file only from
//  C files, so that adding a feature rebuilds few objects.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FEATURE_H_INCLUDED
#define FEATURE_H_INCLUDED

#include "released_features.h"

enum {
    //  Release 0.7
    FEATURE_KEEP_IF_FREE = 7,   // KEEP has the option `nx`
    FEATURE_FLUSH_LAPSES = 7,   // DESTROY also removes the records of the map's kept entries
    FEATURE_CONSUMER_TIMES = 7, // A stream's consumer has the times of its last attempt and its last delivery
    FEATURE_HOLDERS = 7,        // Locks and kept entries name their holders, and can be listed and revoked
    FEATURE_OWNED_TABLES = 7,   // OWN, and hashes with HEAD_OWNED
    FEATURE_KEPT_INSTANCES = 7, // The record of a kept entry holds the option `instance`
    FEATURE_KEPT_FENCES = 7,    // HELD accepts the token of a kept entry
    FEATURE_WHOLE_COMMITS = 7,  // Histories name transactions, and CHANGES has `commits` and `rows`
    FEATURE_RESEND_PROBES = 7,  // SNAP_PROBE, SNAP_GAP, AP_PROBE and AP_DIGEST_PLEASE
    FEATURE_SCAN_VERSIONS = 7,  // SCAN has the option `withversions`
    FEATURE_LARGE_RESULTS = 7,  // Snapshots contain the results that exceed the usual limits of a session
    FEATURE_WHOLE_RESULTS = 7,  // A request with `ack` has its result kept whole, and BYE has `release`
    FEATURE_AP_LEARNERS = 7,    // A learner answers AP_DIGEST even if it sees no difference
    FEATURE_AP_PINGS = 7,       // AP_PING and AP_PONG; AP_DIGEST and AP_PULL have `stranding`
    FEATURE_START_NONCE = 7, // A member's generation keeps the nonce with which it has asked to be listed
};

#endif
