//  mode_guard: holds back an ADMIN request that would change a map's mode until the map is known to be empty.
//  CP and AP entries are stored separately, so those of the previous mode would become unreachable. The check
//  is made at the router, because the coordinator does not know the sizes of maps.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MODE_GUARD_H_INCLUDED
#define MODE_GUARD_H_INCLUDED

#include "forward.h"

#define MODE_GUARD_MS 3000 // The longest time that counting the entries may take
#define MODE_GUARD_CHECKS_MAX 32

//  Receives a request that may proceed, with its number from forward_outside.
typedef void (mode_guard_pass_fn) (void *arg, uint64_t number, bytes_t record);

typedef struct {
    forward_t *forward;
    mode_guard_pass_fn *pass;
    void *arg;
    struct {
        uint64_t number; // 0 if the slot is free
        bool is_ap;      // The map's current mode
        buf_t record;
    } checks[MODE_GUARD_CHECKS_MAX];
} mode_guard_t;

//  Returns the map whose mode an ADMIN request would change, or an empty name. Without a view, every request
//  that might do so counts.
bytes_t
mode_guard_find_map (const view_t *view, const request_t *request);

//  Counts the map's entries, and later either passes the request on or answers it through forward_give. There
//  must be a view. Returns false if too many checks are pending or memory is short.
bool
mode_guard_check (mode_guard_t *self, uint64_t number, const request_t *request, bytes_t map, uint64_t now);

//  Frees the pending checks. Their forward_t must not be used afterward.
void
mode_guard_clear (mode_guard_t *self);

#endif
