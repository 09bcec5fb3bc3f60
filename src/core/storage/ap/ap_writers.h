//  ap_writers: remembers the latest request with which each session has replaced the value of a key in an AP
//  map. IDs increase within a session, so a write with a lower ID is an attempt that has been overtaken, and
//  it must not undo the later one (ADR 116).
//
//  The table has a fixed size, and new entries displace others. It needs to cover only about two seconds,
//  because older attempts are recognized by the option `sent`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_WRITERS_H_INCLUDED
#define AP_WRITERS_H_INCLUDED

#include "base/bytes.h"

typedef struct {
    uint64_t hash; // Of a session, a map and a key; 0 if the write has no session
    uint64_t id;
} ap_writer_t;

//  Initialize with zeros. The table is allocated on first use.
typedef struct {
    ap_writer_t *entries;
} ap_writers_t;

void
ap_writers_clear (ap_writers_t *self);

//  The result is the same on all members.
ap_writer_t
ap_writer_of (bytes_t session, bytes_t map, bytes_t key, uint64_t id);

//  Without memory, nothing is remembered.
void
ap_writers_add (ap_writers_t *self, ap_writer_t writer);

bool
ap_writers_has_later (const ap_writers_t *self, ap_writer_t writer);

#endif
