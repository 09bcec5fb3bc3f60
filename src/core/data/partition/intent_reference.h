//  intent_reference: keeps a transaction's large values from traveling to the backups twice (replication 5).
//
//  The log entry that executes an intent repeats the values of the intent's PUTs. The primary sends a
//  reference in place of such a value, and the backup fills it in as it receives the entry. Every log has the
//  whole entry, so nothing that reads a log later needs the intent.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INTENT_REFERENCE_H_INCLUDED
#define INTENT_REFERENCE_H_INCLUDED

#include "base/bytes.h"

static constexpr size_t INTENT_REFERENCE_MIN = 256 << 10; // Smaller values are sent as they are

typedef struct {
    bytes_t intent;      // Its key
    bytes_t key;         // That of the record
    size_t offset, size; // Of the value in the log entry
} intent_reference_t;

//  Finds the first such value that begins in the `size` bytes from `from` on of a valid log entry. Returns
//  false if there is none that is large enough.
[[nodiscard]] bool
intent_reference_find (bytes_t entry, size_t from, size_t size, intent_reference_t *reference);

//  Returns the value as a part of the encoded intent, or nothing if the intent lacks it.
[[nodiscard]] bytes_t
intent_reference_resolve (const intent_reference_t *self, uint64_t checksum, bytes_t encoded);

#endif
