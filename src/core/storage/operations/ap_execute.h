//  ap_execute: executes operations on AP maps.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AP_EXECUTE_H_INCLUDED
#define AP_EXECUTE_H_INCLUDED

#include "storage/ap/ap.h"
#include "storage/requests/call.h"

//  Executes the record and appends its reply. Returns the reply's status; ZGRID_MOVED if this member has no
//  replica of the partition: then the caller must reply.
unsigned
    ap_execute (ap_t *self, const ap_call_t *call);
//  Maps are numbered from 0 to below this count. A vacant number has an empty name.
uint32_t
ap_map_count (const ap_t *self);
bytes_t
    ap_map_name (const ap_t *self, uint32_t number);
ap_map_info_t
    ap_map_info (const ap_t *self, uint32_t number);
bool
    ap_try_execute (ap_t *self, const view_t *view, struct op_context *call);

#endif
