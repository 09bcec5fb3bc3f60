//  transaction: collects conditions and writes, and commits them with one TRANSACT.
//  SPDX-License-Identifier: MPL-2.0
#include "transaction.h"

#include <math.h>

#include "base/hash.h"
#include "base/mem.h"

#define S_RECORDS_MAX 10000u // The servers' limit for conditions, and also for records
#define S_TTL_OPTIONS (OPT_px | OPT_pxat | OPT_keepttl)

int
transaction_remember (zgrid_transaction_t *self, int status)
{
    if (!self->failure) {
        self->failure = status;
        memcpy (self->error, self->client->error, sizeof self->error);
    }
    return status;
}

int
transaction_fail (zgrid_transaction_t *self, int status, const char *why)
{
    return transaction_remember (self, client_fail (self->client, status, "TRANSACT", bytes_str (""), why));
}

int
transaction_report_failure (const zgrid_transaction_t *self)
{
    memcpy (self->client->error, self->error, sizeof self->error);
    return self->failure;
}

static int
s_check_names (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key)
{
    if (map && (key.data || key.size == 0))
        return ZGRID_OK;
    (void) transaction_fail (self, ZGRID_MALFORMED, "the map and the key must not be NULL");
    return ZGRID_MALFORMED;
}

int
transaction_check_conditions (zgrid_transaction_t *self)
{
    return self->required_count + self->read_count < S_RECORDS_MAX
               ? ZGRID_OK
               : transaction_fail (self, ZGRID_TOOBIG,
                                   "a transaction can have at most 10,000 reads and conditions");
}

int
transaction_find (zgrid_transaction_t *self, const char *map_name, zgrid_bytes_t key_name,
                  transaction_key_t **found)
{
    int status = s_check_names (self, map_name, key_name);
    if (status != ZGRID_OK)
        return status;
    bytes_t map = bytes_str (map_name), key = request_bytes (key_name);
    uint64_t hash = hash_sum (hash_bytes (map) ^ (uintptr_t) self, &key, 1);
    for (hash_link_t *link = hash_table_find (&self->index, hash); link; link = hash_table_next (link)) {
        *found = (transaction_key_t *) link;
        if (bytes_equal ((*found)->map, map) && bytes_equal ((*found)->key, key))
            return ZGRID_OK;
    }
    bool has_room = hash_table_reserve (&self->index);
    transaction_key_t *added = has_room ? mem_alloc_zero (1, sizeof *added + map.size + key.size) : NULL;
    if (!added) {
        (void) transaction_fail (self, ZGRID_NOMEM, NULL);
        return ZGRID_NOMEM;
    }
    memcpy (added->names, map.data, map.size);
    if (key.size)
        memcpy (added->names + map.size, key.data, key.size);
    added->map = bytes_of (added->names, map.size);
    added->key = bytes_of (added->names + map.size, key.size);
    added->link.hash = hash;
    hash_table_add (&self->index, &added->link);
    STAILQ_INSERT_TAIL (&self->keys, added, place);
    *found = added;
    return ZGRID_OK;
}

void
transaction_reset (zgrid_transaction_t *self, bool keep_read)
{
    transaction_key_t *key = STAILQ_FIRST (&self->keys);
    STAILQ_INIT (&self->keys);
    for (transaction_key_t *next; key; key = next) {
        next = STAILQ_NEXT (key, place);
        buf_clear (&key->records);
        if (keep_read && key->read) {
            key->fetched = key->read = key->is_queue = key->is_computed = key->claimed = false;
            key->change_count = 0;
            key->write = OP_NONE;
            STAILQ_INSERT_TAIL (&self->keys, key, place);
        } else {
            hash_table_remove (&self->index, &key->link);
            mem_free (key);
        }
    }
    kept_release (&self->values);
    buf_reset (&self->required);
    buf_reset (&self->fences);
    for (size_t at = 0; at < self->arrays.size / sizeof (buf_t); at++)
        buf_clear ((buf_t *) (void *) self->arrays.data + at);
    buf_reset (&self->arrays);
    self->required_count = self->read_count = self->write_count = self->fence_count = 0;
    self->fence = 0;
    self->ticket = 0;
    self->scattered = self->unordered = self->committed = false;
    self->failure = ZGRID_OK;
}

//  Returns the options and the timeout of a request. Within zgrid_client_transact, the default is all
//  remaining time.
static options_t
s_options (const zgrid_transaction_t *self, option_set_t flags, uint32_t *timeout_ms)
{
    zgrid_options_t given = ZGRID_OPTIONS_INIT;
    options_t options;
    uint64_t now = wait_clock ();
    given.timeout_ms = !self->until || *timeout_ms ? *timeout_ms
                       : self->until > now         ? (uint32_t) (self->until - now)
                                                   : 1;
    (void) request_options (self->client, &given, &options, timeout_ms);
    options.given |= flags;
    options.fence = self->fence;
    options.ticket = self->ticket;
    return options;
}

//  An attempt that has claimed its keys must not wait for this client's futures, which may be waiting for it.
static order_mode_t
s_order (const zgrid_transaction_t *self, op_t op)
{
    if (self->ticket)
        return ORDER_NONE;
    return self->unordered && op == OP_TRANSACT ? ORDER_CONCURRENT : ORDER_SHARED;
}

int
transaction_call (zgrid_transaction_t *self, record_t record, option_set_t flags, uint32_t timeout_ms,
                  zgrid_entry_t *entry)
{
    options_t options = s_options (self, flags, &timeout_ms);
    record.options = &options;
    int status = client_enter (self->client);
    if (status != ZGRID_OK)
        return client_fail (self->client, status, "TRANSACT", bytes_str (""), "cannot block in a callback");
    return call_wire_as (self->client, &record, s_order (self, record.op), timeout_ms, entry);
}

//  ------------------------------------------------------------------------------------------------
//  Writes and conditions

static int
s_check_records (zgrid_transaction_t *self)
{
    return self->write_count + self->fence_count < S_RECORDS_MAX
               ? ZGRID_OK
               : transaction_fail (self, ZGRID_TOOBIG, "a transaction can have at most 10,000 writes");
}

int
transaction_append (zgrid_transaction_t *self, transaction_key_t *key, op_t op, value_t value,
                    const options_t *options)
{
    int status = s_check_records (self);
    if (status != ZGRID_OK)
        return status;
    if (op == OP_ACK || (options->given & OPT_queue))
        key->is_queue = true;
    else
        key->is_computed = true;
    key->change_count += op != OP_ACK;
    wire_request (&key->records, ++self->write_count + self->fence_count, op, key->map, &key->key, &value,
                  options);
    return key->records.failed ? transaction_fail (self, ZGRID_NOMEM, NULL) : ZGRID_OK;
}

bool
transaction_parse_options (const zgrid_transaction_t *self, const zgrid_options_t *given,
                           option_set_t allowed, options_t *options)
{
    uint32_t timeout_ms;
    int status = request_options (self->client, given, options, &timeout_ms);
    options->given &= ~OPT_deadline;
    return status == ZGRID_OK && !(options->given & ~allowed);
}

static int
s_write (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, op_t op, bytes_t value,
         const options_t *options)
{
    transaction_key_t *found = NULL;
    int status = transaction_find (self, map, key, &found);
    if (status != ZGRID_OK)
        return status;
    if (found->is_queue)
        return transaction_fail (self, ZGRID_MALFORMED, "cannot replace or delete a queue after using it");
    if (found->is_computed)
        return transaction_append (self, found, op, op == OP_PUT ? value_bytes (value) : value_nil (),
                                   options);
    if (!found->write && s_check_records (self) != ZGRID_OK)
        return ZGRID_TOOBIG;
    const char *copy = op == OP_PUT ? kept_copy (&self->values, value) : "";
    if (!copy)
        return transaction_fail (self, ZGRID_NOMEM, NULL);
    //  After an earlier write to the key, the TTL to keep is the one that this write has left
    if (!found->write || !(options->given & OPT_keepttl)) {
        found->ttl_option = options->given & S_TTL_OPTIONS;
        found->time = options->time;
    }
    if (!found->write)
        found->write_id = ++self->write_count + self->fence_count;
    found->write = op;
    found->value = bytes_of (copy, value.size);
    return ZGRID_OK;
}

int
zgrid_transaction_put (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                       const zgrid_options_t *options)
{
    options_t wire;
    if (!transaction_parse_options (self, options, S_TTL_OPTIONS, &wire)
        || option_set_count (wire.given & S_TTL_OPTIONS) > 1)
        return transaction_fail (self, ZGRID_MALFORMED,
                                 "a write can set only one of ttl_ms, expire_at_ms and keep_ttl");
    if (value.size && !value.data)
        return transaction_fail (self, ZGRID_MALFORMED, "the value must not be NULL");
    return s_write (self, map, key, OP_PUT, request_bytes (value), &wire);
}

int
zgrid_transaction_put_int (zgrid_transaction_t *self, const char *map, const char *key, int64_t value)
{
    char text[24];
    (void) snprintf (text, sizeof text, "%" PRId64, value);
    return zgrid_transaction_put (self, map, zgrid_str (key), zgrid_str (text), NULL);
}

int
zgrid_transaction_del (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key)
{
    return s_write (self, map, key, OP_DEL, bytes_str (""), &(options_t) { .given = 0 });
}

int
transaction_add_record (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, op_t op, value_t value,
                        options_t options)
{
    transaction_key_t *found = NULL;
    int status = transaction_find (self, map, key, &found);
    return status == ZGRID_OK ? transaction_append (self, found, op, value, &options) : status;
}

static int
s_increment (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, op_t op, value_t delta,
             const zgrid_options_t *given)
{
    options_t options;
    if (!transaction_parse_options (self, given, OPT_px | OPT_newttl | OPT_initial, &options))
        return transaction_fail (self, ZGRID_MALFORMED,
                                 "an increment can set only initial, ttl_ms and ttl_if_new");
    return transaction_add_record (self, map, key, op, delta, options);
}

int
zgrid_transaction_add (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                       const zgrid_options_t *options)
{
    return s_increment (self, map, key, OP_INCR, value_int (delta), options);
}

int
zgrid_transaction_add_float (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, double delta,
                             const zgrid_options_t *options)
{
    char text[CLIENT_REAL_SIZE];
    if (!isfinite (delta))
        return transaction_fail (self, ZGRID_OVERFLOW, "the number is not finite");
    client_print_real (delta, text);
    return s_increment (self, map, key, OP_INCRBYFLOAT, value_bytes (bytes_str (text)), options);
}

int
zgrid_transaction_push (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                        uint64_t delay_ms)
{
    if (value.size && !value.data)
        return transaction_fail (self, ZGRID_MALFORMED, "the value must not be NULL");
    buf_reset (&self->encoded);
    queue_encode_command (&self->encoded, "RPUSH", &value, 1);
    if (self->encoded.failed)
        return transaction_fail (self, ZGRID_NOMEM, NULL);
    value_t words = { .kind = VALUE_TREE, .bytes = buf_bytes (&self->encoded) };
    return transaction_add_record (self, map, key, OP_UPDATE, words,
                                   queue_delay_options (OPT_queue, delay_ms));
}

int
zgrid_transaction_ack (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, const char *receipt)
{
    return transaction_add_record (self, map, key, OP_ACK, value_bytes (bytes_str (receipt)),
                                   (options_t) { .given = 0 });
}

int
zgrid_transaction_fence (zgrid_transaction_t *self, uint64_t token)
{
    if (!token || (self->fence && self->fence != token))
        return transaction_fail (self, ZGRID_MALFORMED,
                                 "a transaction takes one fence, the token of a held lock");
    self->fence = token;
    return ZGRID_OK;
}

int
zgrid_transaction_require_lock (zgrid_transaction_t *self, zgrid_fence_t fence)
{
    int status = s_check_names (self, fence.map, fence.key);
    if (status == ZGRID_OK)
        status = s_check_records (self);
    if (status != ZGRID_OK)
        return status;
    if (fence.token == 0 || fence.token > INT64_MAX)
        return transaction_fail (self, ZGRID_MALFORMED,
                                 "the fence must have the token of a lock that was held");
    bytes_t key = request_bytes (fence.key);
    value_t token = value_int ((int64_t) fence.token);
    wire_request (&self->fences, self->write_count + ++self->fence_count, OP_HELD, bytes_str (fence.map),
                  &key, &token, NULL);
    return self->fences.failed ? transaction_fail (self, ZGRID_NOMEM, NULL) : ZGRID_OK;
}

void
zgrid_transaction_set_unordered (zgrid_transaction_t *self)
{
    self->unordered = true;
}

static void
s_add_condition (buf_t *out, bytes_t map, bytes_t key, uint64_t version)
{
    wire_add_array (out, 3);
    wire_add_str (out, map);
    wire_add_bytes (out, key);
    wire_add_uint (out, version);
}

int
zgrid_transaction_require (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, uint64_t version)
{
    int status = s_check_names (self, map, key);
    if (status == ZGRID_OK)
        status = transaction_check_conditions (self);
    if (status != ZGRID_OK)
        return status;
    s_add_condition (&self->required, bytes_str (map), request_bytes (key), version);
    self->required_count++;
    return self->required.failed ? transaction_fail (self, ZGRID_NOMEM, NULL) : ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  Committing

void
transaction_encode_write (buf_t *out, const transaction_key_t *key)
{
    options_t options = { .given = key->ttl_option, .time = key->time };
    value_t value = key->write == OP_PUT ? value_bytes (key->value) : value_nil ();
    if (key->write)
        wire_request (out, key->write_id, key->write, key->map, &key->key, &value, &options);
}

//  Returns the value of a TRANSACT, which is nil if there is no memory for it.
static value_t
s_encode (zgrid_transaction_t *self, bool with_writes)
{
    buf_t *out = &self->encoded;
    const transaction_key_t *key;
    buf_reset (out);
    wire_add_array (out, 2);
    wire_add_array (out, self->required_count + self->read_count);
    buf_add (out, self->required.data, self->required.size);
    STAILQ_FOREACH (key, &self->keys, place)
    if (key->read)
        s_add_condition (out, key->map, key->key, key->stored.version);
    wire_add_array (out, with_writes ? self->write_count + self->fence_count : 0);
    if (with_writes) {
        STAILQ_FOREACH (key, &self->keys, place)
        transaction_encode_write (out, key);
        STAILQ_FOREACH (key, &self->keys, place)
        buf_add (out, key->records.data, key->records.size);
        buf_add (out, self->fences.data, self->fences.size);
    }
    return out->failed ? value_nil () : (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (out) };
}

static option_set_t
s_commit_flags (const zgrid_transaction_t *self)
{
    return self->fence && self->write_count ? OPT_fence : 0;
}

int
transaction_commit (zgrid_transaction_t *self, bool with_writes, uint32_t timeout_ms)
{
    bool consistent = self->read_count <= 1 || !self->scattered;
    bool has_records = with_writes && (self->write_count || self->fence_count);
    if (self->until && consistent && !self->required_count && !has_records)
        return ZGRID_OK;
    value_t value = s_encode (self, with_writes);
    if (value.kind == VALUE_NIL)
        return transaction_fail (self, ZGRID_NOMEM, NULL);
    option_set_t flags = (with_writes ? s_commit_flags (self) : 0) | (self->ticket ? OPT_ticket : 0);
    int status = transaction_call (self, (record_t) { .op = OP_TRANSACT, .value = &value }, flags, timeout_ms,
                                   NULL);
    self->committed = status == ZGRID_OK;
    return status == ZGRID_NOTFOUND ? transaction_fail (self, status, QUEUE_LEASE_ENDED) : status;
}

static int
s_refuse_commit (zgrid_transaction_t *self)
{
    return transaction_fail (self, ZGRID_MALFORMED,
                             "zgrid_client_transact commits when its function returns");
}

int
zgrid_transaction_commit (zgrid_transaction_t *self, uint32_t timeout_ms)
{
    if (self->until)
        return s_refuse_commit (self);
    int status = self->failure ? transaction_report_failure (self)
                               : transaction_commit (self, true, timeout_ms);
    transaction_reset (self, false);
    return status;
}

zgrid_future_t *
zgrid_transaction_commit_future (zgrid_transaction_t *self, uint32_t timeout_ms)
{
    if (self->until)
        return future_known (self->client, entry_of (s_refuse_commit (self)));
    options_t options = s_options (self, s_commit_flags (self), &timeout_ms);
    value_t value = s_encode (self, true);
    int status = self->failure             ? transaction_report_failure (self)
                 : value.kind == VALUE_NIL ? ZGRID_NOMEM
                                           : ZGRID_OK;
    record_t record = { .op = OP_TRANSACT, .value = &value, .options = &options };
    zgrid_future_t *future = future_start_as (self->client, record, s_order (self, OP_TRANSACT), timeout_ms,
                                              status);
    transaction_reset (self, false);
    return future;
}

zgrid_transaction_t *
zgrid_transaction_new (zgrid_client_t *client)
{
    zgrid_transaction_t *self = mem_alloc_zero (1, sizeof *self);
    if (self) {
        self->client = client;
        STAILQ_INIT (&self->keys);
    }
    return self;
}

void
zgrid_transaction_destroy (zgrid_transaction_t **self_p)
{
    zgrid_transaction_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    transaction_reset (self, false);
    hash_table_clear (&self->index, NULL);
    kept_clear (&self->values);
    buf_clear (&self->required);
    buf_clear (&self->fences);
    buf_clear (&self->arrays);
    buf_clear (&self->encoded);
    mem_free (self);
}
