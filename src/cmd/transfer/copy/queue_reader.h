//  queue_reader: reads lists and sorted sets together with their leased elements, for `dump` and `import`. A
//  collection, its leases and its schedule are read as of one moment, so a job that moves between them
//  appears exactly once. Leased elements of a list return to the end that they were taken from.
//  SPDX-License-Identifier: MPL-2.0
#ifndef QUEUE_READER_H_INCLUDED
#define QUEUE_READER_H_INCLUDED

#include "copy_reader.h"

typedef enum {
    SCHEDULE_SEPARATE, // The schedule follows its queue as a second list
    SCHEDULE_MERGED,   // Delayed jobs become the last elements of the queue
    SCHEDULE_IGNORED   // The caller copies the schedule like any other key
} queue_schedule_t;

typedef struct {
    const copy_connection_t *connection; // It must have `pin`
    const hash_secret_t *secret;
    queue_schedule_t schedule;
    uint64_t element_max; // As in copy_read_options_t
    copy_entry_fn *visit;
    void *arg;
    copy_error_t *error;
} queue_reader_t;

//  Returns the queue if the key is a schedule, and otherwise the key itself.
bytes_t
queue_reader_name (bytes_t key);

//  Passes the keys to `visit`, as copy_read_collections does, but in any order. Up to 256 small keys share
//  their round trips. Returns false after an error, or if `visit` has.
[[nodiscard]] bool
queue_reader_read (const queue_reader_t *self, const copy_batch_t *keys);

//  For keys that have leases. Reports those that now hold another type as unsupported, and adds the native
//  queues to `queues`, which may be NULL.
[[nodiscard]] bool
queue_reader_examine (const queue_reader_t *self, const copy_batch_t *keys, copy_batch_t *queues);

#endif
