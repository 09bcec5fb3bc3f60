//  last_publications: remembers for each key the last publication (wire/publication.h) of each member. One
//  for each key would not do, because a member that dies would break the chain between the others. The table
//  has a fixed size, and the oldest entries make way.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LAST_PUBLICATIONS_H_INCLUDED
#define LAST_PUBLICATIONS_H_INCLUDED

#include "wire/publication.h"

#define LAST_PUBLICATIONS_WAYS 16 // The most entries that one key can have

//  Initialize with zeros. The table is allocated on first use.
typedef struct {
    struct last_publication *entries;
} last_publications_t;

void
last_publications_clear (last_publications_t *self);

//  Takes the key and the value of a CHANGE_PUBLICATION. Without memory, nothing is remembered.
void
last_publications_add (last_publications_t *self, bytes_t key_hash, bytes_t id, uint64_t now);

//  Returns the number of IDs that it has found.
uint32_t
last_publications_find (const last_publications_t *self, uint64_t key_hash, uint64_t now,
                        publication_id_t found[LAST_PUBLICATIONS_WAYS]);

#endif
