//  holder_report: lists and counts the locks and kept entries of the partitions that a storage actor is the
//  primary for. A page follows the order of the lock tables, so its cost does not depend on their size.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HOLDER_REPORT_H_INCLUDED
#define HOLDER_REPORT_H_INCLUDED

#include "storage.h"

//  Adds one page of the table `locks` or `kept`. Returns false if out of memory.
bool
holder_report_page (storage_t *storage, stats_table_t *table, const stats_request_t *request, uint64_t now);

//  Updates the gauges. Counting kept entries takes a lookup for each, so it runs less often if
//  there are many.
void
holder_report_counts (storage_t *storage, uint64_t now);

#endif
