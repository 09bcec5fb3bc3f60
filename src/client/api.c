//  api: the blocking form of each operation.
//  SPDX-License-Identifier: MPL-2.0
#include "client/transport/client_impl.h"

#include <locale.h>
#include <math.h>
#include <zgrid_topic.h>

#include "base/text/args.h"
#include "data/locks/lock.h"

//  Returns `age_ms` and sets *read, or uses their defaults if the caller's struct ends before them.
static int64_t *
s_age (const zgrid_options_t *options, int *read)
{
    bool knows = options && options->size >= offsetof (zgrid_options_t, read) + sizeof options->read;
    *read = knows ? options->read : ZGRID_READ_LEASE;
    return knows ? options->age_ms : NULL;
}

static bool
s_needs_primary (const zgrid_options_t *options)
{
    size_t size = options ? options->size : 0;
    return (size >= offsetof (zgrid_options_t, fence) + sizeof options->fence && options->fence)
           || (size >= offsetof (zgrid_options_t, watch) + sizeof options->watch && options->watch);
}

//  near: the embedded node has not been tried yet.
static __attribute__ ((noinline)) int
s_get (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_options_t *options,
       zgrid_entry_t *entry, bool near)
{
    bool here = !self->inside && !fork_is_inherited (self);
    int read;
    int64_t *age = s_age (options, &read);
    if (age)
        *age = -1;
    //  Reads of an embedded node's own keys need no request
    if (near && here && read == ZGRID_READ_LEASE && !s_needs_primary (options)
        && (LIST_EMPTY (&self->open) || near_is_quiet (self))) {
        zgrid_entry_t unseen;
        zgrid_entry_t *found = entry ? entry : &unseen;
        if (near_get (self, bytes_str (map), key, options && options->want_ttl, found))
            return found->status;
    }
    bytes_t named = request_bytes (key);
    if (self->cached && here && near_cache_allows (options)) {
        zgrid_entry_t unseen;
        zgrid_entry_t *found = entry ? entry : &unseen;
        wait_pushes (self);
        if (near_cache_get (self, bytes_str (map), named, found))
            return found->status;
    }
    self->age = -1;
    int status = call_run (self, (record_t) { OP_GET, bytes_str (map), &named, NULL, NULL }, options, entry);
    if (age)
        *age = self->age;
    return status;
}

int
zgrid_client_get (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_options_t *options,
                  zgrid_entry_t *entry)
{
    //  The usual read of an embedded node: each instruction here delays the cache misses of the next one
    if (!self->near || options || !entry || self->inside || fork_is_inherited (self)
        || !LIST_EMPTY (&self->open) || near_needs_other_copy (self, key))
        return s_get (self, map, key, options, entry, self->near);
    local_entry_t found;
    bytes_t named = request_bytes (key);
    buf_reset (&self->copy);
    self->local.read (self->near, bytes_str (map), &named, 1, &self->copy, &found);
    if (found.status == LOCAL_ASK)
        return s_get (self, map, key, NULL, entry, false);
    near_fill (entry, &found, &self->copy, -2);
    return found.status;
}

zgrid_future_t *
zgrid_client_get_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key,
                         const zgrid_options_t *options)
{
    bytes_t named = request_bytes (key);
    zgrid_entry_t entry;
    if (self->cached && near_cache_allows (options) && client_claim (self)) {
        near_cache_begin (self);
        wait_pushes (self);
        if (near_cache_get (self, bytes_str (map), named, &entry))
            return future_known (self, entry);
    }
    return future_make (self, (record_t) { OP_GET, bytes_str (map), &named, NULL, NULL }, options);
}

int
zgrid_client_put (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                  const zgrid_options_t *options, zgrid_entry_t *entry)
{
    bytes_t named = request_bytes (key);
    value_t stored = value_bytes (request_bytes (value));
    return call_run (self, (record_t) { OP_PUT, bytes_str (map), &named, &stored, NULL }, options, entry);
}

int
zgrid_client_del (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_options_t *options,
                  zgrid_entry_t *entry)
{
    bytes_t named = request_bytes (key);
    return call_run (self, (record_t) { OP_DEL, bytes_str (map), &named, NULL, NULL }, options, entry);
}

int
zgrid_client_exists (zgrid_client_t *self, const char *map, zgrid_bytes_t key)
{
    bytes_t named = request_bytes (key);
    return call_run (self, (record_t) { OP_EXISTS, bytes_str (map), &named, NULL, NULL }, NULL, NULL);
}

int
zgrid_client_ttl (zgrid_client_t *self, const char *map, zgrid_bytes_t key, int64_t *ttl_ms)
{
    bytes_t named = request_bytes (key);
    zgrid_entry_t entry;
    int status = call_run (self, (record_t) { OP_TTL, bytes_str (map), &named, NULL, NULL }, NULL, &entry);
    *ttl_ms = status == ZGRID_OK ? entry.integer : -1;
    return status;
}

int
zgrid_client_expire (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_options_t *options)
{
    bytes_t named = request_bytes (key);
    zgrid_options_t given = ZGRID_OPTIONS_INIT;
    if (options)
        memcpy (&given, options, options->size < sizeof given ? options->size : sizeof given);
    given.size = sizeof given;
    bool at = given.expire_at_ms != 0;
    uint64_t time = at ? given.expire_at_ms : given.ttl_ms;
    if ((at && given.ttl_ms) || time == 0 || time > INT64_MAX)
        return client_fail (self, ZGRID_MALFORMED, "EXPIRE", bytes_str (map),
                            "set exactly one of ttl_ms and expire_at_ms");
    //  The TTL is the request's value
    given.ttl_ms = given.expire_at_ms = 0;
    value_t value = value_int ((int64_t) time);
    return call_run (self,
                     (record_t) { at ? OP_PEXPIREAT : OP_PEXPIRE, bytes_str (map), &named, &value, NULL },
                     &given, NULL);
}

int
zgrid_client_persist (zgrid_client_t *self, const char *map, zgrid_bytes_t key)
{
    bytes_t named = request_bytes (key);
    return call_run (self, (record_t) { OP_PERSIST, bytes_str (map), &named, NULL, NULL }, NULL, NULL);
}

int
zgrid_client_touch (zgrid_client_t *self, const char *map, zgrid_bytes_t key)
{
    bytes_t named = request_bytes (key);
    return call_run (self, (record_t) { OP_TOUCH, bytes_str (map), &named, NULL, NULL }, NULL, NULL);
}

int
zgrid_client_incr (zgrid_client_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                   const zgrid_options_t *options, int64_t *result)
{
    bytes_t named = request_bytes (key);
    value_t added = value_int (delta);
    zgrid_entry_t entry;
    int status = call_run (self, (record_t) { OP_INCR, bytes_str (map), &named, &added, NULL }, options,
                           result ? &entry : NULL);
    if (result)
        *result = entry.integer;
    return status;
}

void
client_print_real (double number, char text[CLIENT_REAL_SIZE])
{
    for (int digits = 15; digits <= 17; digits++) {
        snprintf (text, CLIENT_REAL_SIZE, "%.*g", digits, number);
        if (strtod (text, NULL) == number)
            break;
    }
    const char *point = localeconv ()->decimal_point;
    char *found = strcmp (point, ".") == 0 || !*point ? NULL : strstr (text, point);
    if (found) {
        *found = '.';
        memmove (found + 1, found + strlen (point), strlen (found + strlen (point)) + 1);
    }
}

int
zgrid_client_incr_float (zgrid_client_t *self, const char *map, zgrid_bytes_t key, double delta,
                         const zgrid_options_t *options, zgrid_entry_t *entry)
{
    if (!isfinite (delta)) {
        if (entry)
            *entry = entry_of (ZGRID_OVERFLOW);
        return client_fail (self, ZGRID_OVERFLOW, "INCRBYFLOAT", bytes_str (map), "the number is not finite");
    }
    char text[CLIENT_REAL_SIZE];
    client_print_real (delta, text);
    bytes_t named = request_bytes (key);
    value_t added = value_bytes (bytes_str (text));
    return call_run (self, (record_t) { OP_INCRBYFLOAT, bytes_str (map), &named, &added, NULL }, options,
                     entry);
}

int
zgrid_client_getput (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                     const zgrid_options_t *options, zgrid_entry_t *entry)
{
    bytes_t named = request_bytes (key);
    value_t stored = value_bytes (request_bytes (value));
    return call_run (self, (record_t) { OP_GETPUT, bytes_str (map), &named, &stored, NULL }, options, entry);
}

int
zgrid_client_getdel (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_entry_t *entry)
{
    bytes_t named = request_bytes (key);
    return call_run (self, (record_t) { OP_GETDEL, bytes_str (map), &named, NULL, NULL }, NULL, entry);
}

int
zgrid_client_cas (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *old,
                  zgrid_bytes_t value, const zgrid_options_t *options, zgrid_entry_t *entry)
{
    options_t wire;
    uint32_t timeout_ms;
    int status = client_enter (self);
    if (status == ZGRID_OK)
        status = request_options (self, options, &wire, &timeout_ms);
    if (status == ZGRID_OK && old && old->size && !old->data)
        status = ZGRID_MALFORMED;
    if (status != ZGRID_OK) {
        if (entry)
            *entry = entry_of (status);
        return client_fail (self, status, "CAS", bytes_str (map), "invalid or conflicting arguments");
    }
    wire.given |= OPT_ifeq;
    wire.ifeq = old ? value_bytes (request_bytes (*old)) : value_nil ();
    bytes_t named = request_bytes (key);
    value_t stored = value_bytes (request_bytes (value));
    record_t record = { OP_CAS, bytes_str (map), &named, &stored, &wire };
    return call_wire (self, &record, timeout_ms, entry);
}

int
zgrid_client_append (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                     uint64_t *length)
{
    bytes_t named = request_bytes (key);
    value_t added = value_bytes (request_bytes (value));
    zgrid_entry_t entry;
    int status = call_run (self, (record_t) { OP_APPEND, bytes_str (map), &named, &added, NULL }, NULL,
                           length ? &entry : NULL);
    if (length)
        *length = (uint64_t) entry.integer;
    return status;
}

int
zgrid_client_call (zgrid_client_t *self, const char *op, const char *map, const zgrid_bytes_t *key,
                   const zgrid_bytes_t *value, const zgrid_options_t *options, zgrid_entry_t *entry)
{
    op_t known = op_find (bytes_str (op));
    if (known == OP_NONE) {
        if (entry)
            *entry = entry_of (ZGRID_BADOP);
        return client_fail (self, ZGRID_BADOP, op, bytes_str (map), NULL);
    }
    bytes_t named = key ? request_bytes (*key) : bytes_of (NULL, 0);
    value_t given;
    if (request_parse_value (known, value, &given) != ZGRID_OK) {
        if (entry)
            *entry = entry_of (ZGRID_MALFORMED);
        return client_fail (self, ZGRID_MALFORMED, op, bytes_str (map),
                            "the value is not a MessagePack value");
    }
    record_t record = { known, bytes_str (map), key ? &named : NULL, &given, NULL };
    return call_run (self, record, options, entry);
}

//  ------------------------------------------------------------------------------------------------
//  Sends one record and waits for the reply.

static int
s_call_wire (zgrid_client_t *self, const record_t *record, order_mode_t order, uint32_t timeout_ms,
             zgrid_entry_t *entry, bool ignores_value)
{
    batch_t *one = &self->one;
    zgrid_entry_t unseen;
    one->entries = entry ? entry : &unseen;
    one->entries[0] = entry_of (ZGRID_NOMEM);
    batch_reset (one);
    bool added = batch_reserve (one, 1) && batch_add (one, self, 0, record);
    client_forget (self);
    if (added) {
        item_set_order (one->items, order);
        one->items->ignores_value = ignores_value;
        batch_run (one, self, timeout_ms);
    }
    return client_result (self, op_info (record->op)->name, record->map, one->entries);
}

int
call_wire (zgrid_client_t *self, const record_t *record, uint32_t timeout_ms, zgrid_entry_t *entry)
{
    return s_call_wire (self, record, ORDER_SHARED, timeout_ms, entry, !entry);
}

int
call_wire_as (zgrid_client_t *self, const record_t *record, order_mode_t order, uint32_t timeout_ms,
              zgrid_entry_t *entry)
{
    return s_call_wire (self, record, order, timeout_ms, entry, !entry);
}

int
call_run_as (zgrid_client_t *self, record_t record, const zgrid_options_t *given, zgrid_entry_t *entry,
             bool ignores_value)
{
    options_t options;
    uint32_t timeout_ms;
    const char *why = "cannot be called from a future's callback";
    int status = client_enter (self);
    if (status == ZGRID_OK) {
        why = "the options conflict, or this release does not support them";
        status = request_options (self, given, &options, &timeout_ms);
        request_wait (self, record.op, &options, &timeout_ms);
    }
    if (status != ZGRID_OK) {
        if (entry)
            *entry = entry_of (status);
        return client_fail (self, status, op_info (record.op)->name, record.map, why);
    }
    if (self->skips_kept)
        options.given |= record.op == OP_SIZE ? OPT_skipkept : request_peek_option (record.op);
    record.options = &options;
    zgrid_entry_t unseen;
    zgrid_entry_t *found = entry ? entry : &unseen;
    if (self->near && near_call (self, &record, found)) {
        client_forget (self);
        future_call (self);
        return client_result (self, op_info (record.op)->name, record.map, found);
    }
    return s_call_wire (self, &record, ORDER_SHARED, timeout_ms, entry, ignores_value);
}

int
call_run (zgrid_client_t *self, record_t record, const zgrid_options_t *given, zgrid_entry_t *entry)
{
    return call_run_as (self, record, given, entry, !entry);
}

//  ------------------------------------------------------------------------------------------------
//  Text and integers.

zgrid_bytes_t
zgrid_str (const char *text)
{
    return (zgrid_bytes_t) { text, text ? strlen (text) : 0 };
}

int
zgrid_client_put_str (zgrid_client_t *self, const char *map, const char *key, const char *value)
{
    return zgrid_client_put (self, map, zgrid_str (key), zgrid_str (value), NULL, NULL);
}

int
zgrid_client_get_str (zgrid_client_t *self, const char *map, const char *key, char **value)
{
    *value = NULL;
    zgrid_entry_t entry;
    int status = zgrid_client_get (self, map, zgrid_str (key), NULL, &entry);
    if (status != ZGRID_OK)
        return status;
    if (entry.value.size && memchr (entry.value.data, 0, entry.value.size))
        return client_fail (self, ZGRID_WRONGTYPE, "GET", bytes_str (map), "the value contains a zero byte");
    char *text = malloc (entry.value.size + 1); // The caller frees it
    if (!text)
        return client_fail (self, ZGRID_NOMEM, "GET", bytes_str (map), NULL);
    if (entry.value.size)
        memcpy (text, entry.value.data, entry.value.size);
    text[entry.value.size] = 0;
    *value = text;
    return ZGRID_OK;
}

int
zgrid_client_put_int (zgrid_client_t *self, const char *map, const char *key, int64_t value)
{
    char text[24];
    int size = snprintf (text, sizeof text, "%lld", (long long) value);
    zgrid_bytes_t bytes = { text, (size_t) size };
    return zgrid_client_put (self, map, zgrid_str (key), bytes, NULL, NULL);
}

int
zgrid_client_get_int (zgrid_client_t *self, const char *map, const char *key, int64_t *value)
{
    *value = 0;
    zgrid_entry_t entry;
    int status = zgrid_client_get (self, map, zgrid_str (key), NULL, &entry);
    if (status == ZGRID_OK && !word_int (request_bytes (entry.value), value))
        return client_fail (self, ZGRID_WRONGTYPE, "GET", bytes_str (map),
                            "the value is not a decimal integer");
    return status;
}

//  ------------------------------------------------------------------------------------------------
//  Publishing, and queries about subscribers, through the router.

int
zgrid_client_publish (zgrid_client_t *self, zgrid_bytes_t channel, zgrid_bytes_t message, uint64_t *receivers)
{
    bytes_t named = request_bytes (channel);
    value_t said = value_bytes (request_bytes (message));
    zgrid_entry_t entry;
    int status = call_run (self, (record_t) { .op = OP_PUBLISH, .key = &named, .value = &said }, NULL,
                           &entry);
    if (receivers)
        *receivers = (uint64_t) entry.integer;
    return status;
}

//  Sends a query for an array. Returns the status; the reader is at the first of the array's `count` values.
static int
s_call_array (zgrid_client_t *self, op_t op, const value_t *value, mp_reader_t *reader, uint32_t *count)
{
    zgrid_entry_t entry;
    int status = call_run (self, (record_t) { .op = op, .value = value }, NULL, &entry);
    *count = 0;
    *reader = mp_of (request_bytes (entry.value));
    if ((status == ZGRID_OK || status == ZGRID_PARTIAL) && !mp_array (reader, count))
        return client_fail (self, ZGRID_WRONGTYPE, op_info (op)->name, bytes_of (NULL, 0), NULL);
    return status;
}

int
zgrid_client_channels (zgrid_client_t *self, const char *match, const zgrid_bytes_t **channels, size_t *count)
{
    value_t glob = match ? value_bytes (bytes_str (match)) : value_nil ();
    mp_reader_t reader;
    uint32_t found;
    *channels = NULL;
    *count = 0;
    int status = s_call_array (self, OP_CHANNELS, &glob, &reader, &found);
    if (status != ZGRID_OK && status != ZGRID_PARTIAL)
        return status;
    buf_reset (&self->listed);
    for (uint32_t at = 0; at < found; at++) {
        bytes_t name;
        if (!mp_bytes (&reader, &name))
            return client_fail (self, ZGRID_WRONGTYPE, "CHANNELS", bytes_of (NULL, 0), NULL);
        zgrid_bytes_t channel = { name.data, name.size };
        buf_add (&self->listed, &channel, sizeof channel);
    }
    if (self->listed.failed)
        return client_fail (self, ZGRID_NOMEM, "CHANNELS", bytes_of (NULL, 0), NULL);
    *channels = (const zgrid_bytes_t *) (const void *) self->listed.data;
    *count = found;
    return status;
}

int
zgrid_client_numsub (zgrid_client_t *self, const zgrid_bytes_t *channels, size_t count, uint64_t *counts)
{
    mp_reader_t reader;
    uint32_t found = 0;
    buf_t *encoded = &self->listed;
    buf_reset (encoded);
    wire_add_array (encoded, (uint32_t) count);
    for (size_t at = 0; at < count; at++)
        wire_add_bytes (encoded, request_bytes (channels[at]));
    memset (counts, 0, count * sizeof *counts);
    if (encoded->failed || count > UINT32_MAX / 2)
        return client_fail (self, ZGRID_NOMEM, "NUMSUB", bytes_of (NULL, 0), NULL);
    value_t names = { .kind = VALUE_TREE, .bytes = buf_bytes (encoded) };
    int status = s_call_array (self, OP_NUMSUB, &names, &reader, &found);
    for (size_t at = 0; status == ZGRID_OK && at < count; at++) {
        bytes_t name;
        if (found != 2 * count || !mp_bytes (&reader, &name)
            || !bytes_equal (name, request_bytes (channels[at])) || !mp_uint (&reader, &counts[at]))
            status = client_fail (self, ZGRID_WRONGTYPE, "NUMSUB", bytes_of (NULL, 0), NULL);
    }
    return status;
}

int
zgrid_client_numpat (zgrid_client_t *self, uint64_t *patterns)
{
    zgrid_entry_t entry;
    int status = call_run (self, (record_t) { .op = OP_NUMPAT }, NULL, &entry);
    *patterns = (uint64_t) entry.integer;
    return status;
}

//  ------------------------------------------------------------------------------------------------
//  Acquires locks, waits for them, and releases those that are no longer wanted.

#define S_SESSION_MS 250 // A handle's first LOCK waits so long for its own session

//  The arguments of a lock operation: lease, wait, token.
typedef struct {
    bytes_t key;
    value_t token;
    options_t options;
    uint32_t timeout_ms;
    record_t record;
} s_call_t;

//  Fills the call in place, because its record points into it.
static void
s_fill (const zgrid_client_t *client, op_t op, bytes_t map, bytes_t key, uint64_t token, uint32_t lease_ms,
        uint32_t wait_ms, s_call_t *call)
{
    bool held = op == OP_UNLOCK || op == OP_LEASE;
    *call = (s_call_t) { .key = key, .token = value_int ((int64_t) token) };
    request_options (client, NULL, &call->options, &call->timeout_ms);
    if (lease_ms) {
        call->options.given |= OPT_px;
        call->options.time = lease_ms;
    }
    if (op == OP_LOCK) {
        call->options.given |= OPT_wait;
        call->options.wait = wait_ms;
        request_wait (client, op, &call->options, &call->timeout_ms);
    }
    call->record = (record_t) { op, map, &call->key, held ? &call->token : NULL, &call->options };
}

//  Tokens are positive as signed numbers.
static int
s_check (op_t op, const char *map, uint64_t token)
{
    if (!map)
        return ZGRID_MALFORMED;
    return (op == OP_UNLOCK || op == OP_LEASE) && (token == 0 || token > INT64_MAX) ? ZGRID_NOSUCHLOCK
                                                                                    : ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  Blocking

static int
s_run (zgrid_client_t *self, op_t op, const char *map, zgrid_bytes_t key, uint64_t token, uint32_t lease_ms,
       uint32_t wait_ms, zgrid_entry_t *entry)
{
    s_call_t call;
    int status = s_check (op, map, token);
    const char *why = status == ZGRID_OK ? "cannot be called from a future's callback" : NULL;
    *entry = entry_of (status);
    if (status == ZGRID_OK)
        status = client_enter (self);
    if (status != ZGRID_OK)
        return client_fail (self, status, op_info (op)->name, bytes_str (map ? map : ""), why);
    s_fill (self, op, bytes_str (map), request_bytes (key), token, lease_ms, wait_ms, &call);
    return call_wire (self, &call.record, call.timeout_ms, entry);
}

//  HELLO returns one session at a time; LOCK uses the second one.
static void
s_await_session (zgrid_client_t *self)
{
    uint64_t until = session_begin_call (self) + S_SESSION_MS;
    if (!client_claim (self) || self->inside || self->guard_apart || self->asked_apart
        || !(self->guard || self->awaits_session))
        return;
    self->asked_apart = true;
    while (!self->guard_apart && !wait_is_over (self, until)) {
        if (!learn_busy (self))
            learn_soon (self);
        wait_turn (self, until);
    }
}

int
zgrid_client_lock (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                   uint32_t wait_ms, uint64_t *token)
{
    zgrid_entry_t entry;
    int status;
    s_await_session (self);
    for (uint32_t left = wait_ms;; left -= LOCK_WAIT_MAX) {
        uint32_t wait = left < LOCK_WAIT_MAX ? left : LOCK_WAIT_MAX;
        status = s_run (self, OP_LOCK, map, key, 0, lease_ms, wait, &entry);
        if (status != ZGRID_LOCKED || left <= LOCK_WAIT_MAX)
            break;
    }
    *token = status == ZGRID_OK ? (uint64_t) entry.integer : 0;
    return status;
}

int
zgrid_client_trylock (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                      uint64_t *token)
{
    zgrid_entry_t entry;
    int status = s_run (self, OP_TRYLOCK, map, key, 0, lease_ms, 0, &entry);
    *token = status == ZGRID_OK ? (uint64_t) entry.integer : 0;
    return status;
}

int
zgrid_client_unlock (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token)
{
    zgrid_entry_t entry;
    return s_run (self, OP_UNLOCK, map, key, token, 0, 0, &entry);
}

int
zgrid_client_lease (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token,
                    uint32_t lease_ms)
{
    zgrid_entry_t entry;
    return s_run (self, OP_LEASE, map, key, token, lease_ms, 0, &entry);
}

//  ------------------------------------------------------------------------------------------------
//  Futures

static zgrid_future_t *
s_start (zgrid_client_t *self, op_t op, const char *map, zgrid_bytes_t key, uint64_t token, uint32_t lease_ms,
         uint32_t wait_ms)
{
    s_call_t call;
    s_fill (self, op, bytes_str (map ? map : ""), request_bytes (key), token, lease_ms, wait_ms, &call);
    return future_start (self, call.record, &call.options, call.timeout_ms, s_check (op, map, token));
}

zgrid_future_t *
zgrid_client_lock_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                          uint32_t wait_ms)
{
    if (!self->guard_apart && self->guard)
        learn_soon (self); // For the following ones
    return s_start (self, OP_LOCK, map, key, 0, lease_ms, wait_ms);
}

zgrid_future_t *
zgrid_client_trylock_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms)
{
    return s_start (self, OP_TRYLOCK, map, key, 0, lease_ms, 0);
}

zgrid_future_t *
zgrid_client_unlock_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token)
{
    return s_start (self, OP_UNLOCK, map, key, token, 0, 0);
}

zgrid_future_t *
zgrid_client_lease_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token,
                           uint32_t lease_ms)
{
    return s_start (self, OP_LEASE, map, key, token, lease_ms, 0);
}
