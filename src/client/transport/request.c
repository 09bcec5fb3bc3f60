//  request: encodes the arguments of a call as a record.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"
#include "data/locks/lock.h"
#include "protocol/slot.h"

#define S_ID_ROOM UINT64_MAX // Encoded in nine bytes, as request_copy expects
#define S_RECORD_MORE 2048   // Upper bound for a record without key, value and map name
#define S_OPTIONS_MAX 4096   // Largest plausible size of the options; more is an error

//  TTL and expiry time.
static int
s_times (const zgrid_options_t *given, options_t *options)
{
    if (given->ttl_ms && given->expire_at_ms)
        return ZGRID_MALFORMED;
    if (given->ttl_ms || given->expire_at_ms) {
        options->given |= given->ttl_ms ? OPT_px : OPT_pxat;
        options->time = given->ttl_ms ? given->ttl_ms : given->expire_at_ms;
    }
    return ZGRID_OK;
}

static int
s_conditions (const zgrid_options_t *given, options_t *options)
{
    if (given->if_version) {
        options->given |= OPT_ifversion;
        options->ifversion = *given->if_version;
    }
    if (given->if_equal) {
        if (given->if_equal->size && !given->if_equal->data)
            return ZGRID_MALFORMED;
        options->given |= OPT_ifeq;
        options->ifeq = value_bytes (request_bytes (*given->if_equal));
    }
    if (given->initial) {
        options->given |= OPT_initial;
        options->initial = value_bytes (bytes_str (given->initial));
    }
    return ZGRID_OK;
}

//  Returns false if the caller's struct is larger than ours, and sets a field that we do not know.
static bool
s_has_known_fields (const zgrid_options_t *given)
{
    if (given->size < sizeof given->size || given->size > S_OPTIONS_MAX)
        return false;
    for (size_t at = sizeof *given; at < given->size; at++)
        if (((const uint8_t *) given)[at])
            return false;
    return true;
}

//  The consistency of a read.
static int
s_read (int read, options_t *options)
{
    static const char *const s_words[] = { "lease", "confirm", "stale" };
    if (read == ZGRID_READ_LEASE)
        return ZGRID_OK;
    if (read < 0 || read > ZGRID_READ_STALE)
        return ZGRID_MALFORMED;
    options->given |= OPT_read;
    options->read = bytes_str (s_words[read]);
    return ZGRID_OK;
}

int
request_options (const zgrid_client_t *client, const zgrid_options_t *given, options_t *options,
                 uint32_t *timeout_ms)
{
    *options = (options_t) { .given = 0 };
    *timeout_ms = client->timeout_ms;
    int status = ZGRID_OK;
    zgrid_options_t same = ZGRID_OPTIONS_INIT;
    if (given && given->size != sizeof same) {
        //  The caller was compiled with another version of the header. Missing fields count as not set.
        if (!s_has_known_fields (given))
            return ZGRID_MALFORMED;
        memcpy (&same, given, given->size < sizeof same ? given->size : sizeof same);
        given = &same;
    }
    if (given) {
        options->given = (given->keep_ttl ? OPT_keepttl : 0) | (given->if_absent ? OPT_nx : 0)
                         | (given->if_present ? OPT_xx : 0) | (given->if_greater ? OPT_gt : 0)
                         | (given->if_less ? OPT_lt : 0) | (given->want_old ? OPT_get : 0)
                         | (given->want_ttl ? OPT_withttl : 0) | (given->watch ? OPT_watch : 0)
                         | (given->ttl_if_new ? OPT_newttl : 0);
        status = s_times (given, options);
        if (status == ZGRID_OK)
            status = s_conditions (given, options);
        if (given->fence) {
            options->given |= OPT_fence;
            options->fence = given->fence;
        }
        if (given->as_of) {
            options->given |= OPT_asof;
            options->asof = *given->as_of;
        }
        if (given->fresh) { // The default without a near cache; with one it bypasses the copies
            options->given |= OPT_read;
            options->read = bytes_str ("lease");
        }
        if (status == ZGRID_OK)
            status = s_read (given->read, options);
        if (given->timeout_ms)
            *timeout_ms = given->timeout_ms;
    }
    options->given |= client->is_mirror ? OPT_mirror : 0;
    //  The server uses the same deadline
    if (*timeout_ms != CLIENT_TIMEOUT_MS) {
        options->given |= OPT_deadline;
        options->deadline = *timeout_ms;
    }
    return status;
}

void
request_wait (const zgrid_client_t *client, op_t op, options_t *options, uint32_t *timeout_ms)
{
    if (op != OP_LOCK && !op_has_trait (op, TRAIT_WAITS))
        return;
    if (!(options->given & OPT_wait))
        options->wait = *timeout_ms < LOCK_WAIT_MAX ? *timeout_ms : LOCK_WAIT_MAX;
    if (op_has_trait (op, TRAIT_WAITS) && options->wait > CLIENT_KEY_WAIT_MS)
        options->wait = CLIENT_KEY_WAIT_MS;
    uint64_t within = options->wait + client->timeout_ms;
    if (options->wait <= LOCK_WAIT_MAX && *timeout_ms < within)
        *timeout_ms = within < UINT32_MAX ? (uint32_t) within : UINT32_MAX;
    options->given |= OPT_wait | OPT_deadline;
    options->deadline = *timeout_ms;
}

int
request_parse_value (op_t op, const zgrid_bytes_t *given, value_t *value)
{
    *value = given ? value_bytes (request_bytes (*given)) : value_nil ();
    bool takes_array = op_has_trait (op, TRAIT_RECORDS | TRAIT_COLLECTION) || op == OP_ADMIN
                       || op == OP_NUMSUB;
    if (!given || !takes_array)
        return ZGRID_OK;
    if (!given->data)
        return ZGRID_MALFORMED;
    mp_reader_t reader = mp_of (value->bytes);
    value->kind = VALUE_TREE;
    return mp_skip (&reader) && mp_at_end (&reader) ? ZGRID_OK : ZGRID_MALFORMED;
}

int
request_check (const zgrid_client_t *client, const record_t *record)
{
    const bytes_t *key = record->key;
    const bytes_t none = { NULL, 0 };
    bool sized = record->value && (record->value->kind == VALUE_BYTES || record->value->kind == VALUE_TREE);
    const bytes_t *value = sized ? &record->value->bytes : &none;
    size_t room = client->frame_max - S_RECORD_MORE;
    if ((key && key->size && !key->data) || (value->size && !value->data))
        return ZGRID_MALFORMED;
    if (record->map.size > WIRE_MAP_NAME_MAX || (key && key->size > room)
        || value->size > room - (key ? key->size : 0))
        return ZGRID_TOOBIG;
    return ZGRID_OK;
}

void
request_encode (buf_t *out, const record_t *record)
{
    size_t at = out->size;
    wire_request (out, S_ID_ROOM, record->op, record->map, record->key, record->value, record->options);
    //  request_copy depends on this layout: an array head of one byte, then a number of nine
    assert (out->failed || ((out->data[at] & 0xf0) == 0x90 && out->data[at + 1] == 0xcf));
}

static uint16_t
s_slot (const zgrid_client_t *client, const record_t *record)
{
    const op_info_t *info = op_info (record->op);
    if ((info->routing == ROUTING_KEY || record->op == OP_PUBLISH) && record->key)
        return (uint16_t) slot_of_key (*record->key);
    //  Represents the partition
    uint64_t partitions = client->routes.partitions;
    if (info->routing == ROUTING_PART && record->options && (record->options->given & OPT_partition)
        && record->options->partition < partitions)
        return (uint16_t) ((record->options->partition * SLOT_COUNT + partitions - 1) / partitions);
    return SLOT_NONE;
}

uint32_t
request_open_transaction (bytes_t value, mp_reader_t *reader)
{
    uint32_t parts, count;
    *reader = mp_of (value);
    return value.size && mp_array (reader, &parts) && parts >= 2 && mp_skip (reader)
                   && mp_array (reader, &count)
               ? count
               : 0;
}

//  Apart from its fences, a transaction is all reads, all writes or all claims, so the first other record
//  tells which. That record's key gives it a lane for its retries, apart from those of HELLO and ROUTES.
static void
s_classify_transaction (const record_t *record, client_request_t *item)
{
    mp_reader_t reader;
    request_t first = { .op = OP_HELD };
    bool is_tree = record->value && record->value->kind == VALUE_TREE;
    uint32_t count = is_tree ? request_open_transaction (record->value->bytes, &reader) : 0;
    item->slot = 0;
    item->routed = true;
    while (first.op == OP_HELD && count-- && wire_next_request (&reader, &first) == WIRE_RECORD
           && !first.faulty) {
        item->slot = (uint16_t) slot_of_key (first.key);
        item->guarded = op_info (first.op)->writes;
        item->waits = first.op == OP_CLAIM;
    }
    item->writes = item->guarded;
}

static bool
s_is_renewal (const record_t *record)
{
    const options_t *options = record->options;
    return record->op == OP_RENEW || record->op == OP_LEASE
           || ((record->op == OP_KEEP || record->op == OP_OWN) && options && (options->given & OPT_owner))
           || (record->op == OP_ACK && options && (options->given & OPT_px));
}

static __attribute__ ((noinline)) void
s_classify (const zgrid_client_t *client, const record_t *record, client_request_t *item)
{
    item->slot = s_slot (client, record);
    item->writes = op_info (record->op)->writes;
    //  These requests go through the router: several owners execute them, or any copy may answer
    item->routed = record->op == OP_PUBLISH
                   || (record->options && (record->options->given & OPT_read)
                       && bytes_equal (record->options->read, bytes_str ("stale")));
    uint64_t wait = record->options ? record->options->wait : 0;
    item->waits = item_is_long_poll (item) || (record->op == OP_LOCK && wait);
    if (item->waits)
        item->wait_until = wait_clock () + wait;
    item->renewal_at = s_is_renewal (record) ? wait_clock () : 0;
    item->guarded = item->writes && item->slot != SLOT_NONE && !item->routed;
    item->in_run = record->key && !item->routed && op_keeps_order (record->op);
    if (record->op == OP_TRANSACT || record->op == OP_EXEC || op_has_trait (record->op, TRAIT_COPIES))
        item->order = ORDER_EXCLUSIVE;
    if (record->op == OP_TRANSACT)
        s_classify_transaction (record, item);
}

void
request_item (const zgrid_client_t *client, const record_t *record, bytes_t encoded, client_request_t *item)
{
    op_t op = record->op;
    item->data = (uint8_t *) (uintptr_t) encoded.data;
    item->size = (uint32_t) encoded.size;
    item->op = (uint8_t) op;
    //  The most common requests need none of the checks in s_classify.
    if ((op == OP_GET || op == OP_PUT || op == OP_DEL || op == OP_INCR) && record->key
        && !(record->options && (record->options->given & OPT_read))) {
        item->writes = item->guarded = op != OP_GET;
        item->in_run = true;
        item->slot = (uint16_t) slot_of_key (*record->key);
    } else
        s_classify (client, record, item);
    uint32_t added = (item->guarded ? CLIENT_CHARGE_GUARD : 0) + (item->in_run ? RUNS_OPTIONS_MAX : 0);
    item->charge = item->waits ? 0 : item->size + CLIENT_CHARGE + added;
}

int
client_fail (zgrid_client_t *self, int status, const char *what, bytes_t map, const char *why)
{
    int size = map.size < WIRE_MAP_NAME_MAX ? (int) map.size : WIRE_MAP_NAME_MAX;
    if (fork_is_refused (self))
        why = CLIENT_INHERITED;
    snprintf (self->error, sizeof self->error, "%s%s%.*s: %s", what ? what : "?", size ? " " : "", size,
              size ? (const char *) map.data : "", why ? why : status_text (status));
    return status;
}

int
client_result (zgrid_client_t *self, const char *what, bytes_t map, const zgrid_entry_t *entry)
{
    switch (entry->status) {
        case ZGRID_OK:
        case ZGRID_NOTFOUND:
        case ZGRID_EXISTS:
        case ZGRID_MISMATCH:
            return entry->status;
        default:
            return client_fail (self, entry->status, what, map, entry->error);
    }
}

bytes_t
reply_cause (const zgrid_client_t *client, const client_request_t *item, int status)
{
    bool said = item->refused && item->refused == client->cause_status && status != ZGRID_MAYBE;
    //  A lazy client holds its writes back until it has accepted a cluster, so nothing has refused them.
    bool was_rejected = client->awaits_hello && client->cause_status == ZGRID_CLUSTER_MISMATCH
                        && connection_rejected (client->connections[0]);
    if (said || was_rejected)
        return bytes_str (client->cause);
    //  The keys of a server may change while a handle lives
    return bytes_str (item->connection ? connection_denial (item->connection) : client_first_denial (client));
}

bool
reply_parse_job (const zgrid_entry_t *entry, zgrid_job_t *job)
{
    if (entry->status != ZGRID_OK || !entry->value.data)
        return false;
    mp_reader_t reader = mp_of (request_bytes (entry->value));
    uint32_t count;
    bytes_t receipt, value;
    if (!mp_array (&reader, &count) || count < 2 || !mp_bytes (&reader, &receipt)
        || receipt.size >= sizeof job->receipt || !mp_bytes (&reader, &value))
        return false;
    *job = (zgrid_job_t) { .value = { value.data, value.size }, .lease_ms = entry->ttl_ms };
    memcpy (job->receipt, receipt.data, receipt.size);
    return true;
}

int
reply_overdue (const client_request_t *item)
{
    if (item->writes && (item->doubt || item->state == ITEM_SENT))
        return ZGRID_MAYBE;
    if (item->state == ITEM_QUEUED && item->connection->state == CONNECTION_FOREIGN)
        return ZGRID_CLUSTER_MISMATCH;
    if (item->refused == ZGRID_UNAVAILABLE)
        return ZGRID_UNAVAILABLE;
    return item->refused == ZGRID_BUSY && item->state != ITEM_SENT ? ZGRID_BUSY : ZGRID_TIMEOUT;
}
