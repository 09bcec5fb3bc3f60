//  lease_watch: see lease_watch.h.
//  SPDX-License-Identifier: MPL-2.0
#include "lease_watch.h"

#include <sodium.h>

static constexpr uint32_t S_BATCH = 10000;
static constexpr uint32_t S_HEARTBEAT_MS = 100;
static constexpr int S_TIMEOUT_MS = 60000;
static constexpr uint32_t S_KEYS_MAX = 10000; // Enough to say what is missing

static int
s_receive (lease_watch_t *self, zgrid_watch_t *watch)
{
    const zgrid_change_t *changes;
    size_t count;
    int status = zgrid_watch_next_batch (watch, &changes, &count, S_TIMEOUT_MS);
    for (size_t at = 0; status == ZGRID_OK && at < count && self->keys.count < S_KEYS_MAX; at++) {
        const copy_entry_t key = { .key = bytes_of (changes[at].key.data, changes[at].key.size) };
        if (changes[at].kind == ZGRID_CHANGE_LEASE && !copy_batch_add (&self->keys, &key))
            status = ZGRID_NOMEM;
    }
    return status;
}

static int
s_catch_up (lease_watch_t *self, zgrid_client_t *client, const char *map, bool (*tick) (void *arg), void *arg)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.cursor = self->cursor.size ? (const char *) self->cursor.data : nullptr;
    options.snapshot = !options.cursor;
    options.elements = true;
    options.batch = S_BATCH;
    options.heartbeat_ms = S_HEARTBEAT_MS;
    zgrid_watch_t *watch;
    int status = zgrid_watch_new (&watch, client, map, &options);
    //  The batch that opens a watch may precede the changes.
    for (unsigned batches = 0;
         status == ZGRID_OK && self->keys.count < S_KEYS_MAX && (batches < 2 || zgrid_watch_behind (watch));
         batches++)
        status = tick && !tick (arg) ? ZGRID_UNAVAILABLE : s_receive (self, watch);
    buf_reset (&self->cursor);
    if (status == ZGRID_OK)
        buf_add (&self->cursor, zgrid_watch_cursor (watch), strlen (zgrid_watch_cursor (watch)) + 1);
    zgrid_watch_destroy (&watch);
    return self->cursor.failed ? ZGRID_NOMEM : status;
}

bool
lease_watch_update (lease_watch_t *self, zgrid_client_t *client, const char *map, bool (*tick) (void *arg),
                    void *arg, copy_error_t *error)
{
    int status = s_catch_up (self, client, map, tick, arg);
    if (zgrid_cursor_expired (status))
        status = s_catch_up (self, client, map, tick, arg);
    randombytes_buf (&self->secret, sizeof self->secret);
    if (status == ZGRID_NOMEM || !copy_batch_deduplicate (&self->keys, &self->secret))
        return copy_out_of_memory (error);
    return status == ZGRID_OK || status == ZGRID_NOT_IN_AP_MODE
           || copy_fail (error, status, "cannot find out whether map %s has leased jobs: %s", map,
                         zgrid_client_error (client));
}

void
lease_watch_clear (lease_watch_t *self)
{
    buf_clear (&self->cursor);
    copy_batch_clear (&self->keys);
}
