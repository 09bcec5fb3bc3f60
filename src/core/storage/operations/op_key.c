//  op_key: reading, storing and removing one entry.
//  SPDX-License-Identifier: MPL-2.0
#include "base/fault_rules.h"
#include "data/collections/owned_rows.h"
#include "storage/writes/collection_call.h"
#include "storage/writes/load_ticket.h"
#include "storage/writes/string_write.h"
#include "storage/limits/request_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/queues/hidden_jobs.h"
#include "storage/queues/queue_mark.h"
#include "storage/maps/cache_exemption.h"
#include "storage/writes/entry_ttl.h"
#include "script_clock.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/write_set.h"
#include "operations.h"

#define S_REPLY_HEAD 64 // Enough for everything in a reply except its value

//  Remaining milliseconds, -1 without a TTL. A key that an intent has locked may outlive its deadline.
static int64_t
s_ttl (const op_context_t *call)
{
    uint64_t deadline = call_visible_deadline (call);
    return deadline == 0                 ? -1
           : deadline > call->moment.now ? storage_reported_ttl (&call->options, deadline - call->moment.now)
                                         : 1;
}

static uint64_t
s_version (const op_context_t *call)
{
    return call->place.entry ? entry_version (call->place.entry) : 0;
}

//  The present value for a reply: nil if absent; an attachment if requested and there is room. A session
//  records only the reply itself, so a retry would find a reference to an attachment that is not there.
static value_t
s_present (op_context_t *call)
{
    if (!call->place.entry)
        return value_nil ();
    request_batch_t *batch = call->batch;
    bytes_t value = entry_value (call->place.entry);
    if (!(call->options.given & OPT_attach) || value.size < call->options.attach
        || batch->attached_count == batch->attached_room || call->has_session)
        return value_bytes (value);
    if (!buf_reserve (batch->attached, value.size)) {
        batch->attached->failed = false;
        return value_bytes (value);
    }
    buf_add (batch->attached, value.data, value.size);
    batch->attached_sizes[batch->attached_count] = value.size;
    return (value_t) { .kind = VALUE_ATTACHED, .integer = (int64_t) batch->attached_count++ };
}

//  The version in the reply to a read of a missing key.
static uint64_t
s_missing_version (op_context_t *call)
{
    if (call->options.given & OPT_load)
        return load_ticket_issue (call);
    if (!(call->options.given & OPT_watch) || call->stale)
        return 0;
    return missing_keys_watch (&call->storage->missing_keys, call_missing_id (call),
                               call->partition->removed);
}

static value_t
s_type_name (const op_context_t *call)
{
    collection_type_t type = call_type (call);
    return type == COLLECTION_NONE ? value_nil () : value_bytes (bytes_str (collection_type_name (type)));
}

//  GET returns the bytes of an unswept hash, so that a dump can hold it.
static bool
s_needs_string (const op_context_t *call)
{
    switch (call->request->op) {
        case OP_APPEND:
        case OP_SETRANGE:
            return call_type (call) != COLLECTION_NONE;
        case OP_GET:
            return entry_is_collection (call->place.entry) && !(call->options.given & OPT_nodes);
        case OP_PUT:
        case OP_DEL:
            return entry_is_collection (call->place.entry) && call->options.given & (OPT_get | OPT_ifeq);
        default:
            return entry_is_collection (call->place.entry) && op_has_trait (call->request->op, TRAIT_STRING);
    }
}

//  GETEX uses the option `type` to change the TTL only of a string. A WAIT waits for its type instead.
static bool
s_has_wanted_type (const op_context_t *call)
{
    if (!(call->options.given & OPT_type) || call->request->op == OP_WAIT)
        return true;
    bool is_collection = entry_is_collection (call->place.entry);
    return bytes_is (call->options.type, is_collection ? collection_type_name (call_type (call)) : "string");
}

//  These would turn the rows of an owned table into ordinary data. The collection itself refuses UPDATE.
static bool
s_would_detach_rows (const op_context_t *call)
{
    unsigned op = call->request->op;
    return entry_is_owned_table (call->place.entry)
           && (op_has_trait (op, TRAIT_EXPIRES | TRAIT_COPIES) || op == OP_PERSIST)
           && !LEFT_OUT (own_protected);
}

void
call_dispatch (op_context_t *call, op_fn *handler)
{
    if (call_has_idle_timer (call) && write_counts_as_access (call->request->op, call->options.given))
        call_restart_idle_timer (call);
    if (!call->place.entry || (!s_needs_string (call) && s_has_wanted_type (call))) {
        if (s_would_detach_rows (call))
            call_refuse_for (call, REFUSAL_OWNED_TABLE);
        else if (hidden_jobs_are_affected (call))
            hidden_jobs_follow (call, handler);
        else
            handler (call);
        return;
    }
    const meta_t meta = { .given = META_error,
                          .error = bytes_str (s_needs_string (call)
                                                  ? "the key holds a collection, not a string"
                                                  : "the key holds another type") };
    call->status = ZGRID_WRONGTYPE;
    wire_reply (call->out, call->request->id, ZGRID_WRONGTYPE, s_type_name (call), s_version (call), &meta);
}

//  A script that runs on a gateway's copy takes its time from the primary (sandbox_time.h). On a standalone
//  node, the gateway shares that clock.
static void
s_add_clock (const op_context_t *call, meta_t *meta)
{
    const storage_t *storage = call->storage;
    if (storage->cluster.alone || !storage->config.scripts.clock)
        return;
    meta->given |= META_clock;
    meta->clock = script_clock_take (storage->config.scripts.clock, call->moment, 0);
}

static void
s_answer_miss (op_context_t *call)
{
    call_count_miss (call);
    if (!(call->options.given & OPT_nodes) || call->stale) {
        call_answer (call, ZGRID_NOTFOUND, value_nil (), s_missing_version (call));
        return;
    }
    meta_t meta = { .given = 0 };
    s_add_clock (call, &meta);
    call->status = ZGRID_NOTFOUND;
    uint64_t version = s_missing_version (call);
    if (!call_export_leased_jobs (call, version, &meta))
        wire_reply (call->out, call->request->id, ZGRID_NOTFOUND, value_nil (), version, &meta);
}

//  A gateway's copy needs the exact expiry time.
static void
s_describe_for_copy (const op_context_t *call, meta_t *meta)
{
    s_add_clock (call, meta);
    if (call_ttl_is_pending (call)) {
        meta->given |= META_at;
        meta->ttl = TTL_PENDING;
        meta->at = call->moment.wall + (call_final_deadline (call) - call->moment.now);
    } else if (meta->ttl >= 0) {
        meta->given |= META_at;
        meta->at = call->moment.wall + (uint64_t) meta->ttl;
    }
}

void
op_get (op_context_t *call)
{
    if ((call->options.given & (OPT_load | OPT_watch)) == (OPT_load | OPT_watch)) {
        call_malformed (call, "load and watch exclude each other");
        return;
    }
    if ((call->options.given & OPT_track) && call->batch->track && !call->stale)
        call->batch->track (call->batch->node_arg, call->request->map, call->request->key, call->place.hash,
                            call->partition->id);
    if (!call->place.entry) {
        s_answer_miss (call);
        return;
    }
    CALL_COUNT (call, get_hits);
    if (!(call->options.given & OPT_peek))
        store_touch (call->store, call->place.entry, storage_access_clock (call->storage));
    bool is_collection = entry_is_collection (call->place.entry);
    if (!(call->options.given & OPT_withttl) && !is_collection) {
        call_answer (call, ZGRID_OK, s_present (call), s_version (call));
        return;
    }
    meta_t meta = { .given = META_ttl, .ttl = s_ttl (call) };
    if (call->options.given & OPT_nodes)
        s_describe_for_copy (call, &meta);
    call->status = ZGRID_OK;
    if (call->stale)
        call_add_age (call, &meta);
    if (is_collection)
        call_export_collection (call, &meta);
    else if (!(call->options.given & OPT_nodes && call_export_leased_jobs (call, s_version (call), &meta))
             && call_fits_read_limit (call, entry_value (call->place.entry).size))
        wire_reply (call->out, call->request->id, ZGRID_OK, s_present (call), s_version (call), &meta);
}

//  The result of the conditions ifversion and ifeq: OK or MISMATCH.
static unsigned
s_conditions (const op_context_t *call)
{
    const options_t *options = &call->options;
    if ((options->given & OPT_ifversion) && options->ifversion != s_version (call)
        && !(options->given & OPT_load && load_ticket_is_valid (call, options->ifversion)))
        return ZGRID_MISMATCH;
    if (options->given & OPT_ifeq) {
        bool same = options->ifeq.kind == VALUE_NIL
                        ? !call->place.entry
                        : call->place.entry
                              && bytes_equal (options->ifeq.bytes, entry_value (call->place.entry));
        if (!same)
            return ZGRID_MISMATCH;
    }
    return ZGRID_OK;
}

//  A retry needs the value that is about to be replaced or removed. Returns false after refusing the request.
static bool
s_reserve_old_value (op_context_t *call)
{
    return call->grouped || call_reserve_result (call, entry_value (call->place.entry).size + S_REPLY_HEAD)
           || call_refuse_no_memory (call);
}

//  Copies the old value before it is overwritten, because the reply has it together with the new version.
static void
s_store_and_reply (op_context_t *call, bytes_t value, uint64_t deadline, bool past, bool show_old)
{
    value_t old = value_nil ();
    buf_t *scratch = &call->storage->scratch;
    if (show_old && call->place.entry) {
        if (!s_reserve_old_value (call))
            return;
        bytes_t present = entry_value (call->place.entry);
        buf_reset (scratch);
        buf_add (scratch, present.data, present.size);
        if (scratch->failed) {
            call_refuse_no_memory (call);
            return;
        }
        old = value_bytes (buf_bytes (scratch));
    }
    uint64_t version;
    if (call_store (call, value, bytes_of (NULL, 0), deadline, past, &version))
        call_answer (call, ZGRID_OK, old, version);
    buf_trim (scratch, 1u << 20);
}

void
op_put (op_context_t *call)
{
    option_set_t given = call->options.given;
    bool exists = call->place.entry != NULL;
    bytes_t value;
    uint64_t deadline;
    bool past;
    if (!call_value (call, &value))
        return;
    if ((given & OPT_nx) && (given & OPT_xx)) {
        call_malformed (call, "nx and xx exclude each other");
        return;
    }
    if ((given & (OPT_load | OPT_ifversion)) == OPT_load) {
        call_malformed (call, "the option load needs the ticket in ifversion");
        return;
    }
    if (!call_write_deadline (call, &deadline, &past))
        return;
    unsigned status = (given & OPT_nx) && exists    ? ZGRID_EXISTS
                      : (given & OPT_xx) && !exists ? ZGRID_NOTFOUND
                                                    : s_conditions (call);
    if (status != ZGRID_OK) {
        call_answer (call, status, given & OPT_get ? s_present (call) : value_nil (), s_version (call));
        return;
    }
    uint64_t version;
    if (!(given & OPT_nodes) || !call->storage->sandbox.read_node)
        s_store_and_reply (call, value, deadline, past, given & OPT_get);
    else if (call_make_store (call)
             && call_put (call, &(call_value_t) { value, .type = collection_type_of (value) }, deadline,
                          &version))
        call_answer (call, ZGRID_OK, value_nil (), version);
}

void
op_getput (op_context_t *call)
{
    bytes_t value;
    uint64_t deadline;
    bool past;
    if (call_value (call, &value) && call_write_deadline (call, &deadline, &past))
        s_store_and_reply (call, value, deadline, past, true);
}

void
op_cas (op_context_t *call)
{
    bytes_t value;
    uint64_t deadline;
    bool past;
    if (!(call->options.given & OPT_ifeq)) {
        call_malformed (call, "CAS needs the option ifeq");
        return;
    }
    if (!call_value (call, &value) || !call_write_deadline (call, &deadline, &past))
        return;
    if (s_conditions (call) != ZGRID_OK)
        call_answer (call, ZGRID_MISMATCH, s_present (call), s_version (call));
    else
        s_store_and_reply (call, value, deadline, past, false);
}

void
op_append (op_context_t *call)
{
    bytes_t value;
    uint64_t deadline, version;
    bool past;
    if (!call_value (call, &value) || !call_write_deadline (call, &deadline, &past))
        return;
    bytes_t present = call->place.entry ? entry_value (call->place.entry) : bytes_of (NULL, 0);
    int64_t length = (int64_t) (present.size + value.size);
    if (past ? call_store (call, present, value, deadline, true, &version)
             : call_write_range (call, present.size, value, deadline, &version))
        call_answer (call, ZGRID_OK, value_int (length), version);
}

void
op_set_range (op_context_t *call)
{
    bytes_t value;
    uint64_t deadline, version, offset = call->options.given & OPT_offset ? call->options.offset : 0;
    bool past; // Never set, because the operation accepts no TTL
    if (!call_value (call, &value) || !call_write_deadline (call, &deadline, &past))
        return;
    bytes_t present = call->place.entry ? entry_value (call->place.entry) : bytes_of (NULL, 0);
    if (value.size == 0) {
        call_answer (call, ZGRID_OK, value_int ((int64_t) present.size), s_version (call));
        return;
    }
    if (offset > VALUE_CEILING || !request_limits_allow_value (call, offset + value.size)) {
        call->storage->stats->toobig++;
        call_refuse_with (call, ZGRID_TOOBIG, REFUSAL_VALUE_MAX,
                          "the value would be longer than limits.value_max");
        return;
    }
    size_t size = offset + value.size > present.size ? offset + value.size : present.size;
    if (call_write_range (call, offset, value, deadline, &version))
        call_answer (call, ZGRID_OK, value_int ((int64_t) size), version);
}

void
op_del (op_context_t *call)
{
    if (call->options.given & OPT_skipkept && call->place.entry
        && entry_is_kept (call->partition, call->request->map, call->place.entry)) {
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    if (!call->place.entry) {
        load_ticket_revoke (call);
        if (!call->storage->write_set->is_trial)
            CALL_COUNT (call, del_misses);
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    if (s_conditions (call) != ZGRID_OK) {
        call_answer (call, ZGRID_MISMATCH, value_nil (), s_version (call));
        return;
    }
    uint64_t version;
    if (!call_remove (call, &version))
        return;
    if (!call->storage->write_set->is_trial)
        CALL_COUNT (call, del_hits);
    call_answer (call, ZGRID_OK, value_nil (), version);
}

void
op_getdel (op_context_t *call)
{
    if (!call->place.entry) {
        load_ticket_revoke (call);
        CALL_COUNT (call, del_misses);
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    if (!s_reserve_old_value (call))
        return;
    //  The reply copies the value before the entry is removed; if that fails, the entry stays
    if (!buf_reserve (call->out, entry_size (call->place.entry) + S_REPLY_HEAD)) {
        call->out->failed = false;
        call_refuse_no_memory (call);
        return;
    }
    size_t begin = call->out->size;
    call_answer (call, ZGRID_OK, s_present (call), call->partition->sequence + 1);
    size_t end = call->out->size;
    if (call_remove (call, NULL)) {
        CALL_COUNT (call, del_hits);
        return;
    }
    //  Only the refusal is returned
    memmove (call->out->data + begin, call->out->data + end, call->out->size - end);
    call->out->size -= end - begin;
}

void
op_exists (op_context_t *call)
{
    if (call->place.entry)
        call_answer (call, ZGRID_OK, call->request->op == OP_EXISTS ? s_type_name (call) : value_nil (),
                     s_version (call));
    else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), s_missing_version (call));
}

void
op_touch (op_context_t *call)
{
    if (call->place.entry)
        store_touch (call->store, call->place.entry, storage_access_clock (call->storage));
    op_exists (call);
}

void
op_ttl (op_context_t *call)
{
    if (!call->place.entry) {
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    int64_t ttl = s_ttl (call);
    if (!(call->options.given & OPT_withttl) || ttl < 0) {
        call_answer (call, ZGRID_OK, value_int (ttl), s_version (call));
        return;
    }
    meta_t meta = { .given = META_at, .at = call->moment.wall + (uint64_t) ttl };
    call->status = ZGRID_OK;
    wire_reply (call->out, call->request->id, ZGRID_OK, value_int (ttl), s_version (call), &meta);
}

void
op_idle (op_context_t *call)
{
    if (!call->place.entry) {
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    uint64_t idle = entry_idle (call->storage, call->partition, call->place.entry, call->moment.now);
    call_answer (call, ZGRID_OK, value_int ((int64_t) idle), s_version (call));
}

void
op_persist (op_context_t *call)
{
    if (!call->place.entry) {
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    bool had = call_visible_deadline (call) != 0;
    if (!entry_deadline (call->place.entry) || call_set_deadline (call, 0))
        call_answer (call, ZGRID_OK, value_int (had), s_version (call));
}

//  Converts the request's number into option ex, px, exat or pxat. False: invalid, and replied.
static bool
s_expire_time (op_context_t *call, bool *past)
{
    int64_t number;
    if (!call_number (call->request->value, &number)) {
        call_malformed (call, "the value is not a whole number");
        return false;
    }
    *past = number <= 0;
    call->options.time = number > 0 ? (uint64_t) number : 0;
    call->options.given &= ~(OPT_ex | OPT_px | OPT_exat | OPT_pxat);
    switch (call->request->op) {
        case OP_EXPIRE:
            call->options.given |= OPT_ex;
            break;
        case OP_PEXPIRE:
            call->options.given |= OPT_px;
            break;
        case OP_EXPIREAT:
            call->options.given |= OPT_exat;
            break;
        default:
            call->options.given |= OPT_pxat;
            break;
    }
    return true;
}

static bool
s_set_explicit_deadline (op_context_t *call, uint64_t deadline)
{
    collection_op_t op;
    uint64_t version;
    return queue_mark_explicit_ttl (call, &op) ? call_commit_command (call, &op, deadline, &version)
                                               : call_set_deadline (call, deadline);
}

void
op_expire (op_context_t *call)
{
    bool past, over = false;
    uint64_t deadline = 0;
    if (!s_expire_time (call, &past) || (!past && !call_deadline (call, 0, &deadline, &over)))
        return;
    past = past || over;
    if (!call->place.entry) {
        if (past)
            load_ticket_revoke (call);
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    //  No TTL: the entry never expires
    uint64_t present = call_visible_deadline (call) ? call_visible_deadline (call) : UINT64_MAX;
    uint64_t wanted = past ? call->moment.now : deadline;
    option_set_t given = call->options.given;
    if (((given & OPT_nx) && present != UINT64_MAX) || ((given & OPT_xx) && present == UINT64_MAX)
        || ((given & OPT_gt) && wanted <= present) || ((given & OPT_lt) && wanted >= present)) {
        call_answer (call, ZGRID_MISMATCH, value_nil (), s_version (call));
        return;
    }
    if (past) {
        uint64_t version;
        if (!call_remove (call, &version))
            return;
        CALL_COUNT (call, del_hits);
        call_answer (call, ZGRID_OK, value_nil (), version);
        return;
    }
    if (s_set_explicit_deadline (call, deadline))
        call_answer (call, ZGRID_OK, value_nil (), s_version (call));
}
