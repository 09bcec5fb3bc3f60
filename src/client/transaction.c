//  transaction: collects reads, conditions and writes, and commits them with one TRANSACT.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_transaction.h>

#include "base/hash.h"
#include "base/hash_table.h"
#include "base/mem.h"
#include "client_impl.h"
#include "base/args.h"
#include "base/timer_heap.h"

#define S_TIMEOUT_MS 30000u
#define S_PAUSE_MIN_MS 4u
#define S_PAUSE_MAX_MS 500u
//  After this many conflicts, attempts come in bursts with only the shortest pause, so that no transaction
//  keeps losing.
#define S_PATIENT_CONFLICTS 10
#define S_BURST 5
#define S_RECORDS_MAX 10000u // The servers' limit for conditions, and also for records
#define S_TTL_OPTIONS (OPT_px | OPT_pxat | OPT_keepttl)

//  A key that the transaction has used.
typedef struct transaction_key {
    hash_link_t link; // Must be first
    STAILQ_ENTRY (transaction_key) place;
    bytes_t map, key;
    zgrid_entry_t stored; // What the servers have, if `fetched`
    bool fetched;
    bool is_queue; // This attempt has pushed to it or acknowledged one of its jobs
    bool read;     // This attempt depends on `stored`
    op_t write;    // OP_NONE, OP_PUT or OP_DEL
    bytes_t value;
    uint64_t ttl_option, time;
    uint8_t names[]; // The bytes of map and key
} transaction_key_t;

struct zgrid_transaction {
    zgrid_client_t *client;
    hash_table_t index;
    STAILQ_HEAD (, transaction_key) keys; // In the order of first use
    kept_t values;                        // Copies of all values, which reads point to
    buf_t required;                       // The encoded conditions of zgrid_transaction_require
    buf_t jobs;                           // The encoded pushes and ACKs, which follow the other writes
    buf_t encoded;                        // The value of the request
    uint32_t required_count, read_count;
    uint32_t write_count, job_count; // write_count includes job_count
    uint64_t fence;
    bool scattered; // Not all reads of this attempt came from the same moment
    uint64_t until; // The deadline of zgrid_client_transact, or 0 outside of it
    int failure;    // The first error, which prevents the commit
    char error[sizeof ((zgrid_client_t *) NULL)->error];
};

//  Remembers the client's last error, and returns the status.
static int
s_remember (zgrid_transaction_t *self, int status)
{
    if (!self->failure) {
        self->failure = status;
        memcpy (self->error, self->client->error, sizeof self->error);
    }
    return status;
}

static int
s_fail (zgrid_transaction_t *self, int status, const char *why)
{
    return s_remember (self, client_fail (self->client, status, "TRANSACT", bytes_str (""), why));
}

static int
s_report_failure (const zgrid_transaction_t *self)
{
    memcpy (self->client->error, self->error, sizeof self->error);
    return self->failure;
}

static int
s_check_names (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key)
{
    if (map && (key.data || key.size == 0))
        return ZGRID_OK;
    (void) s_fail (self, ZGRID_MALFORMED, "the map and the key must not be NULL");
    return ZGRID_MALFORMED;
}

static int
s_check_conditions (zgrid_transaction_t *self)
{
    return self->required_count + self->read_count < S_RECORDS_MAX
               ? ZGRID_OK
               : s_fail (self, ZGRID_TOOBIG, "a transaction can have at most 10,000 reads and conditions");
}

//  Finds or adds a key.
static int
s_find (zgrid_transaction_t *self, const char *map_name, zgrid_bytes_t key_name, transaction_key_t **found)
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
        (void) s_fail (self, ZGRID_NOMEM, NULL);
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

//  Empties the transaction. With `keep_read`, the names of the keys that were read remain.
static void
s_reset (zgrid_transaction_t *self, bool keep_read)
{
    transaction_key_t *key = STAILQ_FIRST (&self->keys);
    STAILQ_INIT (&self->keys);
    for (transaction_key_t *next; key; key = next) {
        next = STAILQ_NEXT (key, place);
        if (keep_read && key->read) {
            key->fetched = key->read = key->is_queue = false;
            key->write = OP_NONE;
            STAILQ_INSERT_TAIL (&self->keys, key, place);
        } else {
            hash_table_remove (&self->index, &key->link);
            mem_free (key);
        }
    }
    kept_release (&self->values);
    buf_reset (&self->required);
    buf_reset (&self->jobs);
    self->required_count = self->read_count = self->write_count = self->job_count = 0;
    self->fence = 0;
    self->scattered = false;
    self->failure = ZGRID_OK;
}

//  Returns the options and the timeout of a request. Within zgrid_client_transact it gets all remaining time.
static options_t
s_options (const zgrid_transaction_t *self, uint64_t flags, uint32_t *timeout_ms)
{
    zgrid_options_t given = ZGRID_OPTIONS_INIT;
    options_t options;
    uint64_t now = wait_clock ();
    given.timeout_ms = !self->until ? *timeout_ms : self->until > now ? (uint32_t) (self->until - now) : 1;
    (void) request_options (self->client, &given, &options, timeout_ms);
    options.given |= flags;
    options.fence = self->fence;
    options.must_delay = flags & OPT_must;
    return options;
}

static int
s_call (zgrid_transaction_t *self, record_t record, uint64_t flags, uint32_t timeout_ms, zgrid_entry_t *entry)
{
    options_t options = s_options (self, flags, &timeout_ms);
    record.options = &options;
    int status = client_enter (self->client);
    if (status != ZGRID_OK)
        return client_fail (self->client, status, "TRANSACT", bytes_str (""), "cannot block in a callback");
    return call_wire (self->client, &record, timeout_ms, entry);
}

//  ------------------------------------------------------------------------------------------------
//  Reads

static int
s_store (zgrid_transaction_t *self, transaction_key_t *key, int status, bytes_t value, uint64_t version)
{
    key->stored = entry_of (status);
    key->stored.version = version;
    key->stored.has_value = status == ZGRID_OK;
    if (status == ZGRID_OK) {
        key->stored.value = (zgrid_bytes_t) { kept_copy (&self->values, value), value.size };
        if (!key->stored.value.data)
            return s_fail (self, ZGRID_NOMEM, NULL);
    }
    key->fetched = true;
    return ZGRID_OK;
}

static int
s_read (zgrid_transaction_t *self, transaction_key_t *key)
{
    int status = s_check_conditions (self);
    if (status == ZGRID_OK && !key->fetched) {
        zgrid_entry_t entry = entry_of (ZGRID_TRYAGAIN);
        status = s_call (self, (record_t) { OP_GET, key->map, &key->key, NULL, NULL }, OPT_watch, 0, &entry);
        if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
            return s_remember (self, status);
        status = s_store (self, key, status, request_bytes (entry.value), entry.version);
        self->scattered = true;
    }
    key->read = status == ZGRID_OK;
    self->read_count += key->read;
    return status;
}

int
zgrid_transaction_get (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_entry_t *entry)
{
    transaction_key_t *found = NULL;
    int status = s_find (self, map, key, &found);
    if (status == ZGRID_OK && !found->write && !found->read)
        status = s_read (self, found);
    zgrid_entry_t result = entry_of (status);
    if (status == ZGRID_OK && found->write == OP_PUT) {
        result.has_value = true;
        result.value = (zgrid_bytes_t) { found->value.data, found->value.size };
    } else if (status == ZGRID_OK)
        result = found->write ? entry_of (ZGRID_NOTFOUND) : found->stored;
    if (entry)
        *entry = result;
    return result.status;
}

int
zgrid_transaction_get_int (zgrid_transaction_t *self, const char *map, const char *key, int64_t *value)
{
    zgrid_entry_t entry;
    int status = zgrid_transaction_get (self, map, zgrid_str (key), &entry);
    *value = 0;
    if (status == ZGRID_OK && !word_int (request_bytes (entry.value), value))
        return s_fail (self, ZGRID_WRONGTYPE, "the value is not a decimal integer");
    return status;
}

//  Reads the keys of the previous attempt at one moment, so that a function that only reads cannot conflict
//  again. If that fails, the function reads them one by one.
static void
s_prefetch (zgrid_transaction_t *self)
{
    const options_t watch = { .given = OPT_watch };
    transaction_key_t *key;
    uint32_t count = 0;
    buf_reset (&self->encoded);
    wire_add_array (&self->encoded, 2);
    wire_add_array (&self->encoded, 0);
    wire_add_array (&self->encoded, self->index.count);
    STAILQ_FOREACH (key, &self->keys, place)
    wire_request (&self->encoded, ++count, OP_GET, key->map, &key->key, NULL, &watch);
    value_t records = { .kind = VALUE_TREE, .bytes = buf_bytes (&self->encoded) };
    zgrid_entry_t entry = entry_of (ZGRID_TRYAGAIN);
    if (count < 2 || self->encoded.failed
        || s_call (self, (record_t) { .op = OP_TRANSACT, .value = &records }, 0, 0, &entry) != ZGRID_OK)
        return;
    mp_reader_t reader = mp_of (request_bytes (entry.value));
    if (!mp_array (&reader, &count) || count != self->index.count)
        return;
    STAILQ_FOREACH (key, &self->keys, place)
    {
        reply_t reply;
        if (wire_next_reply (&reader, &reply) != WIRE_RECORD)
            return;
        if (reply.status == ZGRID_NOTFOUND || (reply.status == ZGRID_OK && reply.value.kind == VALUE_BYTES))
            (void) s_store (self, key, (int) reply.status, reply.value.bytes, reply.version);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Writes and conditions

static int
s_write (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, op_t op, bytes_t value,
         const options_t *options)
{
    transaction_key_t *found = NULL;
    int status = s_find (self, map, key, &found);
    if (status != ZGRID_OK)
        return status;
    if (found->is_queue)
        return s_fail (self, ZGRID_MALFORMED, "cannot replace or delete a queue after using it");
    if (!found->write && self->write_count == S_RECORDS_MAX)
        return s_fail (self, ZGRID_TOOBIG, "a transaction can have at most 10,000 writes");
    const char *copy = op == OP_PUT ? kept_copy (&self->values, value) : "";
    if (!copy)
        return s_fail (self, ZGRID_NOMEM, NULL);
    //  After an earlier write to the key, the TTL to keep is the one that this write has left
    if (!found->write || !(options->given & OPT_keepttl)) {
        found->ttl_option = options->given & S_TTL_OPTIONS;
        found->time = options->time;
    }
    self->write_count += !found->write;
    found->write = op;
    found->value = bytes_of (copy, value.size);
    return ZGRID_OK;
}

int
zgrid_transaction_put (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                       const zgrid_options_t *options)
{
    options_t wire;
    uint32_t timeout_ms;
    if (request_options (self->client, options, &wire, &timeout_ms) != ZGRID_OK
        || (wire.given & ~(uint64_t) (S_TTL_OPTIONS | OPT_deadline))
        || __builtin_popcountll (wire.given & S_TTL_OPTIONS) > 1)
        return s_fail (self, ZGRID_MALFORMED,
                       "a write can set only one of ttl_ms, expire_at_ms and keep_ttl");
    if (value.size && !value.data)
        return s_fail (self, ZGRID_MALFORMED, "the value must not be NULL");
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

static int
s_add_job (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, op_t op, value_t value,
           options_t options)
{
    transaction_key_t *found = NULL;
    int status = s_find (self, map, key, &found);
    if (status != ZGRID_OK)
        return status;
    if (self->write_count == S_RECORDS_MAX)
        return s_fail (self, ZGRID_TOOBIG, "a transaction can have at most 10,000 writes");
    found->is_queue = true;
    self->write_count++;
    wire_request (&self->jobs, ++self->job_count, op, found->map, &found->key, &value, &options);
    return self->jobs.failed ? s_fail (self, ZGRID_NOMEM, NULL) : ZGRID_OK;
}

int
zgrid_transaction_push (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                        uint64_t delay_ms)
{
    if (value.size && !value.data)
        return s_fail (self, ZGRID_MALFORMED, "the value must not be NULL");
    buf_reset (&self->encoded);
    queue_encode_command (&self->encoded, "RPUSH", &value, 1);
    if (self->encoded.failed)
        return s_fail (self, ZGRID_NOMEM, NULL);
    value_t words = { .kind = VALUE_TREE, .bytes = buf_bytes (&self->encoded) };
    return s_add_job (self, map, key, OP_UPDATE, words, queue_delay_options (OPT_queue, delay_ms));
}

int
zgrid_transaction_ack (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, const char *receipt)
{
    return s_add_job (self, map, key, OP_ACK, value_bytes (bytes_str (receipt)), (options_t) { .given = 0 });
}

int
zgrid_transaction_fence (zgrid_transaction_t *self, uint64_t token)
{
    if (!token || (self->fence && self->fence != token))
        return s_fail (self, ZGRID_MALFORMED, "a transaction takes one fence, the token of a held lock");
    self->fence = token;
    return ZGRID_OK;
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
        status = s_check_conditions (self);
    if (status != ZGRID_OK)
        return status;
    s_add_condition (&self->required, bytes_str (map), request_bytes (key), version);
    self->required_count++;
    return self->required.failed ? s_fail (self, ZGRID_NOMEM, NULL) : ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  Committing

//  Returns the value of a TRANSACT, which is nil if there is no memory for it.
static value_t
s_encode (zgrid_transaction_t *self, bool with_writes)
{
    buf_t *out = &self->encoded;
    const transaction_key_t *key;
    uint32_t id = self->job_count;
    buf_reset (out);
    wire_add_array (out, 2);
    wire_add_array (out, self->required_count + self->read_count);
    buf_add (out, self->required.data, self->required.size);
    STAILQ_FOREACH (key, &self->keys, place)
    if (key->read)
        s_add_condition (out, key->map, key->key, key->stored.version);
    wire_add_array (out, with_writes ? self->write_count : 0);
    STAILQ_FOREACH (key, &self->keys, place)
    {
        options_t options = { .given = key->ttl_option, .time = key->time };
        value_t value = key->write == OP_PUT ? value_bytes (key->value) : value_nil ();
        if (with_writes && key->write)
            wire_request (out, ++id, key->write, key->map, &key->key, &value, &options);
    }
    if (with_writes)
        buf_add (out, self->jobs.data, self->jobs.size);
    return out->failed ? value_nil () : (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (out) };
}

static uint64_t
s_commit_flags (const zgrid_transaction_t *self)
{
    return (self->fence && self->write_count ? OPT_fence : 0) | (self->job_count ? OPT_must : 0);
}

static int
s_commit (zgrid_transaction_t *self, bool with_writes, uint32_t timeout_ms)
{
    bool consistent = self->read_count <= 1 || !self->scattered;
    if (self->until && consistent && !self->required_count && !(with_writes && self->write_count))
        return ZGRID_OK;
    value_t value = s_encode (self, with_writes);
    if (value.kind == VALUE_NIL)
        return s_fail (self, ZGRID_NOMEM, NULL);
    int status = s_call (self, (record_t) { .op = OP_TRANSACT, .value = &value },
                         with_writes ? s_commit_flags (self) : 0, timeout_ms, NULL);
    return status == ZGRID_NOTFOUND ? s_fail (self, status, QUEUE_LEASE_ENDED) : status;
}

static int
s_refuse_commit (zgrid_transaction_t *self)
{
    return s_fail (self, ZGRID_MALFORMED, "zgrid_client_transact commits when its function returns");
}

int
zgrid_transaction_commit (zgrid_transaction_t *self, uint32_t timeout_ms)
{
    if (self->until)
        return s_refuse_commit (self);
    int status = self->failure ? s_report_failure (self) : s_commit (self, true, timeout_ms);
    s_reset (self, false);
    return status;
}

zgrid_future_t *
zgrid_transaction_commit_future (zgrid_transaction_t *self, uint32_t timeout_ms)
{
    if (self->until)
        return future_known (self->client, entry_of (s_refuse_commit (self)));
    options_t options = s_options (self, s_commit_flags (self), &timeout_ms);
    value_t value = s_encode (self, true);
    int status = self->failure ? s_report_failure (self) : value.kind == VALUE_NIL ? ZGRID_NOMEM : ZGRID_OK;
    zgrid_future_t *future = future_start (self->client, (record_t) { .op = OP_TRANSACT, .value = &value },
                                           &options, timeout_ms, status);
    s_reset (self, false);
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
    hash_table_clear (&self->index, mem_free);
    kept_clear (&self->values);
    buf_clear (&self->required);
    buf_clear (&self->jobs);
    buf_clear (&self->encoded);
    mem_free (self);
}

//  ------------------------------------------------------------------------------------------------
//  Repeating after a conflict

//  Runs the function once. Returns false after a conflict.
static bool
s_attempt (zgrid_transaction_t *self, zgrid_transaction_fn *fn, void *arg, int *result)
{
    *result = fn (self, arg);
    if (reply_is_transient (self->failure)) {
        *result = s_report_failure (self);
        return true;
    }
    //  A function that gave up may have been misled by reads from different moments, so those are checked too
    bool aborted = *result != ZGRID_OK || self->failure;
    int status = s_commit (self, !aborted, 0);
    if (status == ZGRID_MISMATCH)
        return false;
    if (self->failure) {
        int failure = s_report_failure (self);
        *result = *result ? *result : failure;
    } else if (status != ZGRID_OK)
        *result = status;
    return true;
}

int
zgrid_client_transact (zgrid_client_t *self, zgrid_transaction_fn *fn, void *arg, uint32_t timeout_ms)
{
    zgrid_transaction_t *transaction = zgrid_transaction_new (self);
    if (!transaction)
        return client_fail (self, ZGRID_NOMEM, "TRANSACT", bytes_str (""), NULL);
    timeout_ms = timeout_ms ? timeout_ms : S_TIMEOUT_MS;
    transaction->until = wait_clock () + timeout_ms;
    //  An attempt that began just before the deadline would turn a plain conflict into ZGRID_MAYBE
    uint64_t last_start = transaction->until - timeout_ms / 10;
    uint64_t random = clocks_ns (CLOCK_MONOTONIC) ^ (uintptr_t) transaction, backoff = S_PAUSE_MIN_MS;
    int result;
    for (unsigned conflicts = 1; !s_attempt (transaction, fn, arg, &result); conflicts++) {
        uint64_t pause = conflicts > S_PATIENT_CONFLICTS && conflicts % S_BURST ? S_PAUSE_MIN_MS : backoff;
        uint64_t resume_at = wait_clock () + pause - hash_random (&random) % (pause / 2 + 1);
        backoff = sooner (4 * backoff, sooner (S_PAUSE_MAX_MS, timeout_ms / 20));
        while (resume_at < last_start && !wait_is_over (self, resume_at))
            wait_turn (self, resume_at);
        if (resume_at >= last_start || wait_is_over (self, last_start)) {
            result = client_fail (self, ZGRID_MISMATCH, "TRANSACT", bytes_str (""),
                                  "other clients changed its keys during every attempt until the timeout");
            break;
        }
        s_reset (transaction, true);
        s_prefetch (transaction);
    }
    zgrid_transaction_destroy (&transaction);
    return result;
}
