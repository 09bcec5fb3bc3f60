//  past_versions: keeps collections readable as they were, so that a client can read one in pages while it
//  changes (the option `asof` of QUERY, ADR 77). A past version is a copy of the head, and copies of the
//  nodes that have been changed or freed since. Only the primary has it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PAST_VERSIONS_H_INCLUDED
#define PAST_VERSIONS_H_INCLUDED

#include "data/tree/pages.h"

#define PAST_VERSIONS_MAX 64
#define PAST_VERSIONS_IDLE_MS 30000

typedef struct past_version past_version_t;

//  Set the limit, and initialize the rest with zeros.
typedef struct {
    uint64_t limit, bytes;
    uint32_t count;
    past_version_t *items[PAST_VERSIONS_MAX]; // The one that was read last comes last
} past_versions_t;

typedef struct {
    uint32_t partition;
    bytes_t map, key;
    uint64_t version;
} past_address_t;

//  Keeps the present version of a collection, unless that has been done. Returns false if out of memory.
bool
past_versions_keep (past_versions_t *self, const past_address_t *address, bytes_t head, uint64_t now);

//  Returns NULL if that version is not kept. The result is valid until the next change of any collection.
const past_version_t *
past_versions_find (past_versions_t *self, const past_address_t *address, uint64_t now);

//  To be called before a stored node is changed or freed. Above the limit, versions are dropped.
void
past_versions_save_node (past_versions_t *self, uint32_t partition, bytes_t key, bytes_t value,
                         uint64_t version);

//  Drops the versions that nobody has read for a while.
void
past_versions_expire (past_versions_t *self, uint64_t now);

void
past_versions_clear (past_versions_t *self);

page_view_t
past_version_head (const past_version_t *self);

//  Replaces the present view of a node, whose data is NULL if it is gone, by the past one. Returns false if
//  that is unknown.
bool
past_version_read (const past_version_t *self, page_view_t *view);

#endif
