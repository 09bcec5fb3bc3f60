//  copy_reader: reads collections in pages, from Redis or from zgrid. Small collections cost two round trips
//  for all of them together. A large one is read alone, in pages of about 1 MiB, which together
//  are a state that it really had (ADR 77).
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPY_READER_H_INCLUDED
#define COPY_READER_H_INCLUDED

#include "copy_connection.h"
#include "copy_elements.h"
#include "copy_error.h"

//  Receives an entry, or a page of a collection. `unsupported` says why an existing key cannot be copied, or
//  is NULL. A collection that disappears or cannot be copied ends with a page that is not `present`. If
//  such a page has `more`, the collection starts over. If it has `changed`, no consistent state could be
//  read. Returns false to stop the reading.
typedef bool (copy_entry_fn) (void *arg, const copy_entry_t *entry, const char *unsupported);

typedef struct {
    bool keys_only;         // Collections are reported without their elements and TTLs
    bool finds_queues;      // The connection supports zgrid's ISQUEUE
    bool accepts_changed;   // If no consistent state can be read, a mixed one is delivered as `changed`
    uint64_t element_max;   // A collection with a larger element is unsupported; 0 for no limit
    copy_batch_t *deferred; // If set, it receives the keys of large collections, which are not read
    //  If set, it receives the keys that may have leased elements, which are left for queue_reader.h.
    copy_batch_t *leased;
    bool leaves_queues; // It also receives the native queues without leases
} copy_read_options_t;

//  Reads the keys. Those that hold strings are reported as missing.
bool
    copy_read_collections (const copy_connection_t *connection, const copy_batch_t *keys,
                           const copy_read_options_t *options, copy_entry_fn *visit, void *arg,
                           copy_error_t *error);

#endif
