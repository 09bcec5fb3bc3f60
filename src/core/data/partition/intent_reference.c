//  intent_reference: see intent_reference.h.
//  SPDX-License-Identifier: MPL-2.0
#include "intent_reference.h"

#include "base/hash.h"
#include "intent.h"
#include "log_entry.h"

//  Other commands compute their values, or log them in another form.
static bool
s_is_large_put (const change_t *change)
{
    return change->kind == CHANGE_PUT && !change->type && (change->cause & ~LOG_CAUSE_TTL) == OP_PUT
           && change->value.size >= INTENT_REFERENCE_MIN && !bytes_equal (change->map, intent_map ());
}

bool
intent_reference_find (bytes_t entry, size_t from, size_t size, intent_reference_t *reference)
{
    log_entry_t decoded;
    change_t first, change;
    if (!log_entry_begins_with_map (entry, intent_map ()) || !log_entry_reopen (entry, &decoded)
        || !log_entry_next (&decoded, &first))
        return false;
    while (log_entry_next (&decoded, &change)) {
        size_t offset = (size_t) (change.value.data - entry.data);
        if (offset >= from + size)
            break;
        if (offset >= from && s_is_large_put (&change)) {
            *reference = (intent_reference_t) { first.key, change.key, offset, change.value.size };
            return true;
        }
    }
    return false;
}

bytes_t
intent_reference_resolve (const intent_reference_t *self, uint64_t checksum, bytes_t encoded)
{
    intent_t intent;
    if (!intent_read (encoded, &intent))
        return bytes_of (nullptr, 0);
    mp_reader_t records = mp_of (intent.records.bytes);
    for (request_t record; wire_next_request (&records, &record) == WIRE_RECORD;)
        if (record.op == OP_PUT && record.value.kind == VALUE_BYTES && record.value.bytes.size == self->size
            && bytes_equal (record.key, self->key) && hash_bytes (record.value.bytes) == checksum)
            return record.value.bytes;
    return bytes_of (nullptr, 0);
}
