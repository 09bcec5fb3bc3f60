//  loader: zgrid_client_get_or_load. A renewing lock lets one client in the whole cluster load a missing key,
//  while the others wait in the lock's queue. If the loader's process dies, its short lease ends.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_lock.h>

#include "client_impl.h"

#define S_LOCK_PREFIX "zgrid.load:" // Shared with the clients in other languages
#define S_LEASE_MS 3000u
#define S_WAIT_MS 60000u

static int
s_load (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_loader_fn *loader, void *arg,
        const zgrid_options_t *given, zgrid_entry_t *entry)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.fresh = true;
    int status = zgrid_client_get (self, map, key, &options, entry);
    if (status != ZGRID_NOTFOUND)
        return status;
    zgrid_bytes_t value = zgrid_str ("");
    status = loader (arg, key, &value);
    if (status != ZGRID_OK) {
        *entry = entry_of (status);
        return client_fail (self, status, "GET", bytes_str (map), "the loader failed");
    }
    //  The loader's value may be a result of this client, which the next call would free
    buf_t copy = BUF_INIT;
    buf_add (&copy, value.data, value.size);
    options.fresh = false;
    options.if_absent = options.want_old = true;
    options.ttl_ms = given->ttl_ms;
    options.expire_at_ms = given->expire_at_ms;
    status = copy.failed ? client_fail (self, ZGRID_NOMEM, "PUT", bytes_str (map), NULL)
                         : zgrid_client_put (self, map, key, (zgrid_bytes_t) { copy.data, copy.size },
                                             &options, entry);
    if (status == ZGRID_OK) {
        entry->value = (zgrid_bytes_t) { kept_copy (&self->kept, buf_bytes (&copy)), copy.size };
        entry->has_value = entry->value.data != NULL;
        status = entry->has_value ? ZGRID_OK : client_fail (self, ZGRID_NOMEM, "PUT", bytes_str (map), NULL);
    } else if (status == ZGRID_EXISTS) {
        //  A value that was written in the meantime wins. The reply to a repeated request can lack it
        options = (zgrid_options_t) ZGRID_OPTIONS_INIT;
        options.fresh = true;
        status = entry->has_value ? ZGRID_OK : zgrid_client_get (self, map, key, &options, entry);
    }
    buf_clear (&copy);
    return status;
}

static int
s_get_or_load (zgrid_client_t *self, const char *map, bytes_t lock_name, zgrid_loader_fn *loader, void *arg,
               const zgrid_options_t *given, zgrid_entry_t *entry)
{
    size_t skipped = strlen (S_LOCK_PREFIX);
    zgrid_bytes_t key = { lock_name.data + skipped, lock_name.size - skipped };
    zgrid_options_t first = ZGRID_OPTIONS_INIT;
    first.timeout_ms = given->timeout_ms;
    int status = zgrid_client_get (self, map, key, &first, entry);
    if (status != ZGRID_NOTFOUND)
        return status;
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = S_LEASE_MS;
    options.wait_ms = (int) MIN (given->timeout_ms ? given->timeout_ms : S_WAIT_MS, INT_MAX);
    zgrid_lock_t *lock;
    status = zgrid_lock_acquire (&lock, self, map, (zgrid_bytes_t) { lock_name.data, lock_name.size },
                                 &options);
    if (status == ZGRID_LOCKED || status == ZGRID_MAYBE)
        return client_fail (self, ZGRID_TIMEOUT, "GET", bytes_str (map),
                            status == ZGRID_LOCKED ? "another client is still loading the key" : NULL);
    if (status != ZGRID_OK)
        return status;
    status = s_load (self, map, key, loader, arg, given, entry);
    (void) zgrid_lock_release (lock);
    zgrid_lock_destroy (&lock);
    return status;
}

int
zgrid_client_get_or_load (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_loader_fn *loader,
                          void *arg, const zgrid_options_t *options, zgrid_entry_t *entry)
{
    zgrid_options_t given = ZGRID_OPTIONS_INIT;
    if (options)
        memcpy (&given, options, MIN (options->size, sizeof given));
    bool valid = loader && (key.data || key.size == 0) && !(given.ttl_ms && given.expire_at_ms);
    //  The lock's name also serves as the copy of the key, which may be a result of the previous call
    buf_t lock_name = BUF_INIT;
    buf_add_text (&lock_name, S_LOCK_PREFIX);
    buf_add (&lock_name, key.data, valid ? key.size : 0);
    zgrid_entry_t found;
    int status;
    if (!valid)
        status = client_fail (self, ZGRID_MALFORMED, "GET", bytes_str (map),
                              "the key or the loader is NULL, or both ttl_ms and expire_at_ms are set");
    else if (lock_name.failed)
        status = client_fail (self, ZGRID_NOMEM, "GET", bytes_str (map), NULL);
    else
        status = s_get_or_load (self, map, buf_bytes (&lock_name), loader, arg, &given, &found);
    buf_clear (&lock_name);
    if (entry) {
        *entry = valid && status == ZGRID_OK ? found : entry_of (status);
        entry->status = status;
    }
    return status;
}
