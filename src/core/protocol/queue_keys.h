//  queue_keys: the keys of a queue's dead-letter queue and of its schedule of delayed jobs. They are in the
//  queue's slot, so moving a job takes one log entry. The queue `q` has `{q}.dead`, and a queue with a
//  hash tag, such as `{a}q`, has `{a}q:dead`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef QUEUE_KEYS_H_INCLUDED
#define QUEUE_KEYS_H_INCLUDED

#include "base/buf.h"

#define QUEUE_DEAD "dead"
#define QUEUE_SCHEDULE "zgrid-delayed" // No existing application can have meant anything else by this
#define QUEUE_SCAN_TYPE "leased"       // With this type, SCAN returns the queue of each leased job
#define QUEUE_SCAN_ALL "withleased"    // With this one, all keys, even if all their elements are leased
#define QUEUE_BAD_NAME                                                                                       \
    "a queue with delays or dead letters needs a name that is not empty, and has } only in a hash tag"

//  True if a SCAN for this type can find keys in a partition that has only leases.
static inline bool
queue_scan_reads_leases (bytes_t type)
{
    return bytes_is (type, QUEUE_SCAN_TYPE) || bytes_is (type, QUEUE_SCAN_ALL);
}

//  Replaces the content of `out` with the key. Returns false if the queue's name cannot become a hash tag.
bool
queue_key_with (bytes_t queue, const char *suffix, buf_t *out);

//  Returns the queue if the key ends like one with that suffix, and otherwise the key itself.
bytes_t
queue_key_without (bytes_t key, const char *suffix);
//  Returns the queue if the key is a schedule, and otherwise the key itself.
bytes_t
queue_key_of_schedule (bytes_t key);

#endif
