//  dump_queues: collects the keys that `zgrid dump` has to read with their leased and delayed jobs.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_DUMP_QUEUES_H_INCLUDED
#define ZGRID_DUMP_QUEUES_H_INCLUDED

#include <zgrid.h>

#include "cmd/transfer/copy/queue_reader.h"

//  Set the first three fields, and initialize the rest with zeros.
typedef struct {
    zgrid_client_t *client;
    const char *map;
    queue_schedule_t schedule;
    copy_batch_t names;
    copy_batch_t leased;  // Keys with leases. Those that are not native queues have already been read
    hash_secret_t secret; // For the indexes of both
} dump_queues_t;

//  True for the first page of a queue or of a schedule.
bool
dump_queues_accepts (const copy_entry_t *page);
//  Notes the queue that such a key belongs to, or any other list or sorted set. False: out of memory.
[[nodiscard]] bool
dump_queues_add (dump_queues_t *self, bytes_t key);

//  Passes the noted keys to `visit`, as copy_read_collections does. It first scans for queues once more,
//  because before level 8 a scan misses those whose jobs are moving.
[[nodiscard]] bool
dump_queues_read (dump_queues_t *self, copy_entry_fn *visit, void *arg, copy_error_t *error);

void
dump_queues_close (dump_queues_t *self);

#endif
