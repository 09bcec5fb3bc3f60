//  mirror_status: how far the mirror of one map has come, and the same as Prometheus metrics.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MIRROR_STATUS_H_INCLUDED
#define MIRROR_STATUS_H_INCLUDED

#include "base/buf.h"

#define MIRROR_HEARTBEAT_MS 1000 // How often the source confirms that a quiet map has not changed
#define MIRROR_SILENCE_MS 2000   // After this long without a confirmation, changes may have been missed

//  Times are milliseconds on a monotonic clock.
typedef struct {
    const char *map;
    uint64_t complete_at; // The target has every change up to this time; at first, the mirror's start time
    bool idle;            // The mirror has written everything it knows of, and is waiting for the source
    bool in_snapshot;
    uint64_t changes, resyncs, rereads;
    uint64_t missing; // The target has lost at least this many keys that were copied to it
} mirror_status_t;

//  An audit finds keys that the target has evicted or deleted, by comparing the sizes of the two maps. Its
//  steps are about a second apart, and are taken only while the mirror is idle. The target is counted first,
//  so that expiry cannot make it look smaller.
typedef enum { MIRROR_COUNT_TARGET, MIRROR_COUNT_SOURCE, MIRROR_COMPARE } mirror_audit_step_t;

typedef struct {
    mirror_audit_step_t step; // The next one
    uint64_t due_at;
    uint64_t target_keys, source_keys;
    uint64_t changes;   // The number that had been applied when the target was counted
    uint64_t suspected; // The result of the previous round
} mirror_audit_t;

//  Takes the next step. `keys` is the size of the map that this step counts, and is ignored when comparing.
void
    mirror_audit_advance (mirror_audit_t *self, mirror_status_t *status, uint64_t keys, uint64_t now);

//  Records that the mirror has written every change that it knows of.
void
    mirror_status_set_idle (mirror_status_t *self, uint64_t now);

//  Returns how many milliseconds of the source's changes the target may lack. An idle mirror has no lag,
//  unless the source has been silent for too long, or the target has lost keys.
uint64_t
    mirror_status_lag (const mirror_status_t *self, uint64_t now);

//  Records that the mirror is no longer idle, so its lag grows from its present value.
void
    mirror_status_set_busy (mirror_status_t *self, uint64_t now);

//  Appends the metrics in Prometheus's text format.
void
    mirror_status_write_metrics (const mirror_status_t *maps, size_t count, uint64_t now, buf_t *out);

#endif
