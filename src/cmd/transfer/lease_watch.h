//  lease_watch: finds the keys with leased elements in a cluster whose format level does not allow exporting
//  them yet. Only a watch reports them there, and its snapshot costs another read of the whole map.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_LEASE_WATCH_H_INCLUDED
#define ZGRID_LEASE_WATCH_H_INCLUDED

#include <zgrid.h>

#include "cmd/transfer/copy/copy_batch.h"
#include "cmd/transfer/copy/copy_error.h"

#define LEASE_WATCH_ADVICE                                                                                   \
    "stop the workers and wait until no job is leased, complete the source's upgrade, or use "               \
    "`zgrid backup` or `zgrid mirror`"

//  Initialize with zeros.
typedef struct {
    buf_t cursor;
    copy_batch_t keys; // Each one once
    hash_secret_t secret;
} lease_watch_t;

//  Call this before and after the map is read. `keys` then has every key that had a lease in between, or, if
//  the members no longer have all those changes, at either time. `tick` may be NULL; it is called for each
//  batch, and returns false after an error.
[[nodiscard]] bool
lease_watch_update (lease_watch_t *self, zgrid_client_t *client, const char *map, bool (*tick) (void *arg),
                    void *arg, copy_error_t *error);

void
lease_watch_clear (lease_watch_t *self);

#endif
