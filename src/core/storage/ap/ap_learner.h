//  ap_learner: tells a primary whether its learner has the partition's AP entries (replication 11). Those are
//  not in the snapshot. They travel as repairs, and the learner must not join the in-sync set without them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_LEARNER_H_INCLUDED
#define AP_LEARNER_H_INCLUDED

#include "ap.h"

typedef struct {
    bool is_complete;   // In this epoch, the learner has confirmed the entries of every map
    bool has_failed;    // In this epoch, a repair has been given up
    uint64_t active_at; // When entries were last on their way, or the learner last answered; 0: never
    uint64_t bytes;     // Approximately how much it has confirmed
} ap_learner_progress_t;

//  The partition's row must name a learner.
ap_learner_progress_t
ap_learner_progress (ap_t *self, uint32_t local, uint64_t now);

//  Sends the learner the digests of the maps that it has not confirmed, unless they are being repaired.
void
ap_learner_ask (ap_t *self, uint32_t local);

#endif
