//  map_scan: reads one page of the selected database's keys, for SCAN and KEYS.
//
//  Visiting the partitions of a cluster one by one would take a round trip for each, even if it is empty. So
//  a page first asks for the sizes of the next partitions, and then reads those that fit into it in parallel.
//  Its cursors are those of the native SCAN, so any member can continue the scan.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MAP_SCAN_H_INCLUDED
#define MAP_SCAN_H_INCLUDED

#include "redis/connection/redis_request.h"

//  A cursor is (partition + 1) << MAP_SCAN_SHIFT | position in the partition (data/entries/index.h).
#define MAP_SCAN_SHIFT 33

//  Calls `then` with a reply like that of a native SCAN, unless the request fails first. The options must
//  include `cursor` and `count`, and what they point to must last as long as the request. Cluster clients
//  get only the keys of this member (cluster_adds_up).
//
//  It uses request_state, and temporarily appends to request_scratch.
void
map_scan_page (redis_request_t *request, const options_t *options, redis_reply_fn *then, uint64_t mark);

//  Reads the header of a page, and leaves the reader at its first key. Returns false if it is malformed.
bool
map_scan_open_page (const reply_t *reply, mp_reader_t *reader, uint32_t *count, uint64_t *cursor);

#endif
