//  loader: zgrid_client_get_or_load. A renewing lock lets one client in the whole cluster load a missing key,
//  while the others wait in the lock's queue. If the loader's process dies, its short lease ends.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_lock.h>

#include "shared_load.h"

#define S_LOCK_PREFIX "zgrid.load:" // Shared with the clients in other languages
#define S_LEASE_MS 3000u
#define S_WAIT_MS 60000u
#define S_STILL_LOADING "timed out while waiting for the key to be loaded"

typedef struct {
    zgrid_client_t *client;
    const char *map;
    zgrid_bytes_t key, lock_name;
    zgrid_loader_fn *loader;
    void *arg;
    const zgrid_options_t *given;
    uint64_t until;
    int failure; // The number with which the loader failed
    zgrid_entry_t *entry;
} load_call_t;

static int
s_fail (const load_call_t *self, int status, const char *why)
{
    return client_fail (self->client, status, "GET", bytes_str (self->map), why);
}

//  Sends a request that bypasses the near cache, and ends by the deadline.
static int
s_call (const load_call_t *self, op_t op, value_t value, options_t options)
{
    uint64_t now = wait_clock (), left = self->until > now ? self->until - now : 1;
    bytes_t key = request_bytes (self->key);
    options.given |= OPT_deadline | (op == OP_GET ? OPT_read : 0);
    options.read = bytes_str ("lease");
    options.deadline = self->given->timeout_ms ? left : self->client->timeout_ms;
    record_t record = { op, bytes_str (self->map), &key, &value, &options };
    int status = client_enter (self->client);
    return status == ZGRID_OK ? call_wire (self->client, &record, (uint32_t) options.deadline, self->entry)
                              : s_fail (self, status, NULL);
}

static int
s_get (const load_call_t *self, option_set_t flags)
{
    return s_call (self, OP_GET, value_nil (), (options_t) { .given = flags });
}

//  The ticket makes the PUT fail if the key was stored or deleted since.
static int
s_store (const load_call_t *self, bytes_t value, uint64_t ticket)
{
    const zgrid_options_t *given = self->given;
    options_t options = { .given = OPT_load | OPT_ifversion,
                          .ifversion = ticket,
                          .time = given->ttl_ms ? given->ttl_ms : given->expire_at_ms };
    if (options.time)
        options.given |= given->ttl_ms ? OPT_px : OPT_pxat;
    int status = s_call (self, OP_PUT, value_bytes (value), options);
    if (status == ZGRID_MISMATCH) {
        status = s_get (self, 0);
        if (status != ZGRID_NOTFOUND)
            return status;
        *self->entry = entry_of (ZGRID_OK);
    } else if (status != ZGRID_OK)
        return status;
    self->entry->value = (zgrid_bytes_t) { kept_copy (&self->client->kept, value), value.size };
    self->entry->has_value = true;
    return self->entry->value.data ? ZGRID_OK : s_fail (self, ZGRID_NOMEM, NULL);
}

static int
s_load (load_call_t *self)
{
    int status = s_get (self, OPT_load);
    if (status != ZGRID_NOTFOUND)
        return status;
    uint64_t ticket = self->entry->version, start = wait_clock ();
    zgrid_bytes_t value = zgrid_str ("");
    self->failure = self->loader (self->arg, self->key, &value);
    self->until += wait_clock () - start; // Otherwise a slow loader could never store its value
    if (self->failure)
        return self->failure;
    //  The loader's value may be a result of this client, which the next call would free
    buf_t copy = BUF_INIT;
    buf_add (&copy, value.data, value.size);
    status = copy.failed ? s_fail (self, ZGRID_NOMEM, NULL) : s_store (self, buf_bytes (&copy), ticket);
    buf_clear (&copy);
    return status;
}

static int
s_lock_and_load (load_call_t *self)
{
    zgrid_lock_options_t options = ZGRID_LOCK_OPTIONS_INIT;
    options.lease_ms = S_LEASE_MS;
    zgrid_lock_t *lock;
    int status = lock_acquire_until (&lock, self->client, self->map, self->lock_name, &options, self->until);
    if (status != ZGRID_OK)
        return status == ZGRID_TIMEOUT ? s_fail (self, status, S_STILL_LOADING) : status;
    status = s_load (self);
    (void) lock_release_until (lock, self->until, true);
    zgrid_lock_destroy (&lock);
    return status;
}

//  Reads what another thread has loaded from the server, because the key may have been deleted meanwhile.
static int
s_await_other_thread (load_call_t *self, shared_load_t *shared)
{
    while (!wait_is_over (self->client, self->until)) {
        uint64_t soon = wait_clock () + CZMQ_INTERRUPT_MS;
        if (shared_load_wait (shared, MIN (soon, self->until), &self->failure))
            return self->failure ? self->failure : s_get (self, 0);
        if (!LIST_EMPTY (&self->client->open))
            (void) zgrid_client_process (self->client);
    }
    return s_fail (self, ZGRID_TIMEOUT, S_STILL_LOADING);
}

static int
s_get_or_load (load_call_t *self)
{
    zgrid_options_t first = ZGRID_OPTIONS_INIT;
    first.timeout_ms = self->given->timeout_ms;
    self->until = wait_clock () + (first.timeout_ms ? first.timeout_ms : S_WAIT_MS);
    int status = zgrid_client_get (self->client, self->map, self->key, &first, self->entry);
    while (status == ZGRID_NOTFOUND && !self->failure) {
        bool is_first;
        shared_load_t *shared = shared_load_join (self->client, bytes_str (self->map),
                                                  request_bytes (self->key), &is_first);
        if (!shared)
            return s_fail (self, ZGRID_NOMEM, NULL);
        status = is_first ? s_lock_and_load (self) : s_await_other_thread (self, shared);
        if (is_first)
            shared_load_finish (shared, self->failure);
        shared_load_leave (shared);
    }
    return self->failure ? s_fail (self, status, "the loader failed") : status;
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
        status = s_get_or_load (&(load_call_t) { .client = self,
                                                 .map = map,
                                                 .key = { lock_name.data + strlen (S_LOCK_PREFIX), key.size },
                                                 .lock_name = { lock_name.data, lock_name.size },
                                                 .loader = loader,
                                                 .arg = arg,
                                                 .given = &given,
                                                 .entry = &found });
    buf_clear (&lock_name);
    if (entry) {
        *entry = valid && status == ZGRID_OK ? found : entry_of (status);
        entry->status = status;
    }
    return status;
}
