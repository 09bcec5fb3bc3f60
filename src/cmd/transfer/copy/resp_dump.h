//  resp_dump: turns entries into the commands that recreate them in Redis, for `zgrid dump --format resp`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESP_DUMP_H_INCLUDED
#define RESP_DUMP_H_INCLUDED

#include "copy_elements.h"

//  Initialize with zeros. The caller takes the commands from `out`, and frees it.
typedef struct {
    buf_t out;
    //  The next string only looks like an old hash. It is written with MSET, which tells that to `zgrid load`
    bool is_marked;
    //  The stream that is being written
    bool stream_exists;
    copy_stream_id_t last_id;
} resp_dump_t;

//  Appends the commands for a string or for one page of a collection. A first page replaces the key, and a
//  page that withdraws a collection deletes it. Expiry times are written as Unix times, so `now` is the time
//  on the entry's clock and `unix_now` the same moment in Unix milliseconds.
void
resp_dump_add (resp_dump_t *self, const copy_entry_t *entry, uint64_t now, uint64_t unix_now);

#endif
