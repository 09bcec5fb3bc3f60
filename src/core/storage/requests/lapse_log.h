//  lapse_log: remembers the locks and kept entries that ended without their holders releasing them. Each of
//  the two kinds has separate limits, so that locks that routinely expire do not hide a dead worker.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LAPSE_LOG_H_INCLUDED
#define LAPSE_LOG_H_INCLUDED

#include "holders.h"

#define LAPSE_LOG_ROOM 128
#define LAPSE_LOG_BURST 32
#define LAPSE_LOG_PER_SECOND 2

typedef enum {
    LAPSE_NOT_RENEWED,
    LAPSE_REVOKED,
    LAPSE_FLUSHED,
    LAPSE_NEW_OWNER,
    LAPSE_OVERWRITTEN,
    LAPSE_DELETED
} lapse_cause_t;

//  Above the rate limit, the lapse is only counted.
void
lapse_log_add (storage_t *storage, const holding_t *holding, lapse_cause_t cause, uint64_t now);

//  The same for a keep record that still exists, unless its lapse has been added before.
void
lapse_log_add_record (storage_t *storage, const partition_t *part, const lock_t *record, lapse_cause_t cause,
                      uint64_t now);

//  Adds the rows of the table `lapses` that the user may see. Returns false if out of memory.
bool
lapse_log_report (const storage_t *storage, const struct user *viewer, stats_table_t *table);

#endif
