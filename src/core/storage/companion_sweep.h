//  companion_sweep: handles the expired entries of companions. A lease returns its element to the queue, and
//  garbage is freed a few nodes at a time. Both change tables, so the sweep only notes them for later.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMPANION_SWEEP_H_INCLUDED
#define COMPANION_SWEEP_H_INCLUDED

#include "base/buf.h"
#include "store/store.h"

struct storage;

//  These lists are only hints: what is lost from them is found again by the next sweep.
typedef struct {
    buf_t leases, garbage;
} companion_due_t;

void
companion_note_due (struct storage *storage, const store_t *store, bytes_t key);
//  Does one small step of the noted work. Returns true if there is more.
bool
companion_work (struct storage *storage, uint64_t now);
//  Frees some garbage, in a log entry of its own. Returns false if it could not free any.
bool
companion_free_garbage (struct storage *storage, uint64_t now);

#endif
