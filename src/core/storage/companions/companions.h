//  companions: what a storage actor keeps for the companions of all its maps.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMPANIONS_H_INCLUDED
#define COMPANIONS_H_INCLUDED

#include "base/buf.h"
#include "data/tree/pages.h"
#include "data/entries/store.h"
#include "draft.h"
#include "past_versions.h"

//  companion_due.c: lists of the expired entries of companions. A lease returns its element to the queue, and
//  garbage is freed a few nodes at a time. Both change tables, so the sweep only notes them here for later.
//  The lists are hints: what is lost from them is found again by the next sweep.
typedef struct {
    uint64_t order; // Set when leases are sorted
    uint32_t map, local;
    uint8_t key[PAGES_KEY_SIZE];
    uint8_t key_size;
    uint8_t padding[2];
} companion_item_t;

typedef struct {
    buf_t leases, garbage; // Of companion_item_t
    uint64_t tidy_at;      // While there is garbage: when the other background work is due
} companion_due_t;

void
companion_note_due (struct storage *storage, const store_t *store, bytes_t key);

struct companions {
    tree_draft_t draft;   // Of the current command
    tree_draft_t cleanup; // Frees nodes, which an eviction may have to do while a command's draft is open
    uint64_t drafts;      // How many have been begun
    past_versions_t past_versions;
    companion_due_t due;
};

#endif
