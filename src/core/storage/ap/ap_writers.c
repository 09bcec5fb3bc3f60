//  ap_writers: see ap_writers.h.
//  SPDX-License-Identifier: MPL-2.0
#include "ap_writers.h"

#include "base/hash.h"
#include "base/mem.h"

#define S_ENTRIES 32768

void
ap_writers_clear (ap_writers_t *self)
{
    mem_free (self->entries);
    self->entries = NULL;
}

//  Sessions are random and secret, so nobody can aim at another client's entry.
ap_writer_t
ap_writer_of (bytes_t session, bytes_t map, bytes_t key, uint64_t id)
{
    if (session.size == 0)
        return (ap_writer_t) { 0 };
    return (ap_writer_t) { hash_seeded (hash_seeded (hash_bytes (session), map), key), id };
}

void
ap_writers_add (ap_writers_t *self, ap_writer_t writer)
{
    if (writer.hash && !self->entries)
        self->entries = mem_alloc_zero (S_ENTRIES, sizeof writer);
    if (writer.hash && self->entries && !ap_writers_has_later (self, writer))
        self->entries[writer.hash % S_ENTRIES] = writer;
}

bool
ap_writers_has_later (const ap_writers_t *self, ap_writer_t writer)
{
    const ap_writer_t *known = self->entries ? &self->entries[writer.hash % S_ENTRIES] : NULL;
    return known && known->hash == writer.hash && known->id > writer.id;
}
