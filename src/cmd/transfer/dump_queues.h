//  dump_queues: reads native queues for `zgrid dump`. A queue's list, its leased jobs and its schedule are
//  read as of one moment, so a job that moves between them appears exactly once. Leased jobs become the first
//  elements of the list.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_DUMP_QUEUES_H_INCLUDED
#define ZGRID_DUMP_QUEUES_H_INCLUDED

#include <zgrid.h>

#include "cmd/transfer/copy/copy_reader.h"

//  Set the first three fields, and initialize the rest with zeros.
typedef struct {
    zgrid_client_t *client;
    const char *map;
    bool drops_delays; // Delayed jobs become the last elements of the list, instead of a separate one
    copy_batch_t names;
    hash_secret_t secret; // For their index
} dump_queues_t;

//  True for the first page of a queue or of a schedule.
bool
dump_queues_accepts (const copy_entry_t *page);
//  Notes the queue that such a key belongs to. Returns false if out of memory.
[[nodiscard]] bool
dump_queues_add (dump_queues_t *self, bytes_t key);
//  Notes the queues that SCAN returns for this type.
[[nodiscard]] bool
dump_queues_find (dump_queues_t *self, const char *type, copy_error_t *error);

//  Passes the noted queues to `visit`, as copy_read_collections does.
[[nodiscard]] bool
dump_queues_read (dump_queues_t *self, copy_entry_fn *visit, void *arg, copy_error_t *error);
//  Passes only their keys.
[[nodiscard]] bool
dump_queues_list (dump_queues_t *self, copy_entry_fn *visit, void *arg, copy_error_t *error);

void
dump_queues_close (dump_queues_t *self);

#endif
