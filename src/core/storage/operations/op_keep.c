//  op_keep: KEEP, RENEW and UNKEEP, for entries that live as long as their owner (ADR 108).
//  SPDX-License-Identifier: MPL-2.0
#include "op_keep.h"

#include "base/fault_rules.h"
#include "data/collections/owned_rows.h"
#include "storage/limits/request_limits.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "data/locks/keep_record.h"
#include "storage/commit/replica_lock.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/write_set.h"
#include "storage/commit/intents.h"
#include "storage/maps/cache_exemption.h"
#include "storage/maps/kept_count.h"
#include "storage/requests/lapse_log.h"
#include "operations.h"

#define S_TTL_DEFAULT 10000
#define S_TTL_MIN 100
#define S_REPLACED "another owner or write has replaced the entry"

//  ------------------------------------------------------------------------------------------------
//  Arguments. Each function returns false after replying.

static bool
s_check_map (op_context_t *call)
{
    bytes_t map = call->request->map;
    if (map.size > KEEP_MAP_NAME_MAX)
        return call_too_big (call, "map name", map.size, "the limit for kept entries", KEEP_MAP_NAME_MAX);
    return !bytes_is (map, WIRE_INTENT_MAP) || call_malformed (call, "this map is internal");
}

static bool
s_read_ttl (op_context_t *call, uint64_t *ttl)
{
    const options_t *options = &call->options;
    uint64_t unit = options->given & OPT_ex ? 1000 : 1;
    *ttl = options->given & (OPT_ex | OPT_px) ? sooner (options->time, LOCK_LEASE_MAX + 1) * unit
                                              : S_TTL_DEFAULT;
    return (*ttl >= S_TTL_MIN && *ttl <= LOCK_LEASE_MAX)
           || call_malformed (call, "the TTL of a kept entry must be between 100 ms and one hour");
}

static bool
s_read_token (op_context_t *call, uint64_t *token)
{
    int64_t number;
    if (!call_number (call->request->value, &number) || number <= 0)
        return call_malformed (call, "the value must be the token that KEEP has returned");
    *token = (uint64_t) number;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Ownership

static lock_t *
s_find_record (const op_context_t *call)
{
    return keep_record_find (&call->partition->locks, call->request->map, call->request->key);
}

static bool
s_is_kept (const op_context_t *call, const lock_t *record)
{
    return record && call->place.entry && entry_version (call->place.entry) == record->seq;
}

//  True if the entry is older than the owner's last KEEP, which means that the disks were restored from
//  snapshots. Versions after the log's last jump say nothing, because they can be below lost ones.
static bool
s_is_rolled_back (const op_context_t *call)
{
    if (!(call->options.given & OPT_stored) || !call->place.entry)
        return false;
    const view_t *view = call->storage->cluster.view;
    uint64_t version = entry_version (call->place.entry), jumped_to = call->partition->jumps[0].to;
    bool is_from_backup = view && version < replica_range_start (call->storage, view->restored);
    return version < call->options.stored && !(jumped_to && version > jumped_to) && !is_from_backup;
}

//  True if the table has lapsed since the owner's last OWN, and a late copy of an old request has created it
//  again. It then lacks the rows that the owner has sent in between.
static bool
s_is_recreated (const op_context_t *call)
{
    return call->options.given & OPT_stored && entry_is_owned_table (call->place.entry)
           && call->options.stored < owned_head_number (entry_value (call->place.entry), HEAD_CREATED)
           && !LEFT_OUT (own_created);
}

//  Writes do not know that they end a keeping, so that lapse is listed when the record is next looked at.
static void
s_list_if_overwritten (const op_context_t *call, const lock_t *record)
{
    if (record && !s_is_kept (call, record))
        lapse_log_add_record (call->storage, call->partition, record,
                              call->place.entry ? LAPSE_OVERWRITTEN : LAPSE_DELETED, call->moment.now);
}

//  Returns OK if the owner has the entry, NOTFOUND if it may restore it, and otherwise REPLACED. If two
//  owners restore one entry, the newer one wins, in whichever order they arrive.
static unsigned
s_standing (op_context_t *call, const lock_t *record, uint64_t owner)
{
    if (s_is_kept (call, record)
        && (record->token == owner || (call->request->op == OP_UNKEEP && LEFT_OUT (keep_owner))))
        return s_is_rolled_back (call) ? ZGRID_NOTFOUND : ZGRID_OK;
    call->saw = call->partition->sequence; // The other answers depend on records that may be uncommitted
    if (keep_record_find (&call->partition->locks, bytes_str (""), bytes_of (&owner, sizeof owner)))
        return ZGRID_REPLACED;
    if (record && record->token >= owner)
        return ZGRID_REPLACED;
    bool is_overwritten = call->place.entry && !s_is_kept (call, record) && !s_is_rolled_back (call);
    return is_overwritten ? ZGRID_REPLACED : ZGRID_NOTFOUND;
}

//  The reply with the owner's token may have been lost, so its instance identifies it too.
static uint64_t
s_find_token (const op_context_t *call, const lock_t *record)
{
    const options_t *options = &call->options;
    if (record && record->instance && options->given & OPT_instance && options->instance == record->instance
        && !LEFT_OUT (keep_instance))
        return record->token;
    return options->given & OPT_owner ? options->owner : 0;
}

bool
keep_identify (op_context_t *call, keeper_t *keeper)
{
    if (!s_check_map (call) || !s_read_ttl (call, &keeper->ttl))
        return false;
    const lock_t *record = s_find_record (call);
    s_list_if_overwritten (call, record);
    keeper->token = s_find_token (call, record);
    keeper->has_entry = s_is_kept (call, record) && record->token == keeper->token;
    return true;
}

static bool
s_require_entry (op_context_t *call, const lock_t *record, uint64_t token)
{
    unsigned status = s_standing (call, record, token);
    if (status == ZGRID_OK && s_is_recreated (call))
        status = ZGRID_NOTFOUND;
    if (status == ZGRID_OK)
        return true;
    s_list_if_overwritten (call, record);
    return call_refuse (call, status, status == ZGRID_REPLACED ? S_REPLACED : NULL);
}

bool
keep_require_entry (op_context_t *call, const keeper_t *keeper)
{
    return s_require_entry (call, s_find_record (call), keeper->token);
}

//  With `nx`, the request displaces nothing, and *owner becomes 0 after a lapse, because others may have had
//  the key with newer tokens since. Returns false after replying.
static bool
s_may_keep (op_context_t *call, const lock_t *record, uint64_t *owner)
{
    unsigned standing = *owner ? s_standing (call, record, *owner) : ZGRID_NOTFOUND;
    if (standing == ZGRID_REPLACED)
        return call_refuse (call, ZGRID_REPLACED, S_REPLACED);
    if (standing == ZGRID_OK || !(call->options.given & OPT_nx))
        return true;
    if (call->place.entry && !*owner)
        return call_refuse (call, ZGRID_EXISTS, NULL);
    if (call->place.entry && !s_is_rolled_back (call))
        return call_refuse (call, ZGRID_REPLACED, S_REPLACED);
    *owner = 0;
    return true;
}

//  A prepared transaction with HELD relies on the last owner's token until it is decided. Returns false after
//  replying.
static bool
s_await_transactions (op_context_t *call, const lock_t *record)
{
    if (!intents_pin (call->storage, call->partition, call->request->map, call->request->key)
        || LEFT_OUT (keep_pinned))
        return true;
    if (s_is_kept (call, record)) // The live owner's transactions could otherwise overlap forever
        intents_drain (call->partition, call->moment.now);
    return call_again (call, INTENTS_RETRY_MS);
}

bool
keep_choose_token (op_context_t *call, keeper_t *keeper)
{
    const lock_t *record = s_find_record (call);
    uint64_t owner = keeper->token;
    if (!s_may_keep (call, record, &owner))
        return false;
    //  A token from the future, such as one of another cluster, would make this partition skip its own.
    uint64_t next = replica_lock_token (call->storage, call->partition, call->moment.now);
    keeper->token = owner ? sooner (owner, next) : next;
    keeper->has_entry = keeper->has_entry && record->token == keeper->token;
    if (!keeper->token)
        return call_refuse (call, ZGRID_OVERFLOW, "the partition has run out of tokens");
    return keeper->has_entry || s_await_transactions (call, record);
}

//  Remembers the former owner for one TTL. It could otherwise take the key for lapsed, and restore it, if the
//  new owner is gone before its next renewal. Returns false after replying.
static bool
s_dismiss (op_context_t *call, const lock_t *record)
{
    keep_record_name_t room;
    uint64_t token = record->token;
    const lock_change_t change = { .kind = LOCK_GRANTED,
                                   .map = keep_record_name (bytes_str (""), &room),
                                   .key = bytes_of (&token, sizeof token),
                                   .token = token,
                                   .lease = record->ttl };
    if (!call_admit_lock_name (call, change.map, change.key))
        return false;
    if (!replica_lock_log (call->storage, call->partition, &change, call->moment.now))
        return call_refuse_halt (call);
    lapse_log_add_record (call->storage, call->partition, record, LAPSE_NEW_OWNER, call->moment.now);
    return true;
}

//  Adds a change of the key's record to the open write set. It has to come last, because it cannot be rolled
//  back. Returns false after replying.
static bool
s_change_record (op_context_t *call, lock_change_t change, uint64_t version)
{
    keep_record_name_t room;
    change.map = keep_record_name (call->request->map, &room);
    change.key = call->request->key;
    if (!call_extend (call, LOG_ENTRY_CHANGE_HEAD + change.map.size + change.key.size + LOCK_VALUE_MAX))
        return false;
    if (call->open)
        log_entry_lock (oplog_bytes (&call->partition->log), &change);
    return (!call->storage->write_set->notices.failed
            && replica_lock_change (call->storage, call->partition, &change, version, call->moment.now))
           || call_refuse_no_memory (call);
}

//  ------------------------------------------------------------------------------------------------
//  Operations

//  A node that evicts lets a write exceed its limit, and expects to evict something later. That is impossible
//  if its memory is full of kept entries. Returns false after replying.
static bool
s_check_overdraft (op_context_t *call, size_t size)
{
    storage_t *storage = call->storage;
    size_t present = call->place.entry ? entry_value (call->place.entry).size : 0;
    if (call->place.entry && size <= present)
        return true;
    if (storage_fits_worker_reserve (storage, NULL, (room_t) { 0, 0 }, RESERVE_WHOLE)
        && (!storage->config.memory_limit || limits_can_borrow (storage, size - present, call->moment.now)))
        return true;
    storage->stats->nomem++;
    storage_alarm_full (storage, size - present, call->moment.now);
    return call_refuse (call, ZGRID_NOMEM,
                        "reached memory.limit or memory.entries, and kept entries cannot be evicted");
}

bool
keep_make_room (op_context_t *call, size_t size)
{
    return call_make_store (call) && call_make_room (call, size) && s_check_overdraft (call, size);
}

bool
keep_prepare_record (op_context_t *call, const keeper_t *keeper)
{
    const lock_t *record = s_find_record (call);
    keep_record_name_t room;
    bool is_ready = record ? record->token == keeper->token || LEFT_OUT (keep_dismissed)
                                 || s_dismiss (call, record)
                           : call_admit_lock_name (call, keep_record_name (call->request->map, &room),
                                                   call->request->key);
    call->before = call->partition->sequence; // Evictions and the dismissal have separate log entries
    return is_ready;
}

void
keep_answer (op_context_t *call, const keeper_t *keeper, uint64_t version)
{
    const meta_t meta = { .given = META_ttl, .ttl = (int64_t) keeper->ttl };
    call->status = ZGRID_OK;
    wire_reply (call->out, call->request->id, ZGRID_OK, value_int ((int64_t) keeper->token), version, &meta);
}

void
keep_store_record (op_context_t *call, const keeper_t *keeper, uint64_t version)
{
    locks_t *locks = &call->partition->locks;
    const lock_t *record = s_find_record (call);
    origin_room_t room;
    lock_change_t change = { .kind = LOCK_GRANTED,
                             .token = keeper->token,
                             .lease = keeper->ttl,
                             .holder = holders_identify (call, &room) };
    if (call->options.given & OPT_instance)
        change.number = call->options.instance;
    change.holder.renewed = 0; // Only the primary knows about renewals
    if (record && record->token == keeper->token && holder_is_known (&change.holder))
        change.holder.acquired = holder_load (record->holder).acquired;
    if (!s_change_record (call, change, version))
        return;
    keep_answer (call, keeper, version);
    holders_note_renewal (call, s_find_record (call));
    locks->served_since = locks->served_since ? locks->served_since : call->moment.now;
}

void
call_renew_by_keep (op_context_t *call)
{
    lock_t *record = s_find_record (call);
    if (record && record->token == s_find_token (call, record)
        && kept_find_entry (call->storage, call->partition, record))
        keep_record_renew (&call->partition->locks, record, call->moment.now);
}

void
op_keep (op_context_t *call)
{
    bytes_t value;
    keeper_t keeper;
    uint64_t version;
    if (!keep_identify (call, &keeper) || !call_value (call, &value) || !keep_choose_token (call, &keeper))
        return;
    if (!request_limits_allow_value (call, value.size)) { // Nothing may be evicted for such a value
        call_exceeds_value_max (call, "value", value.size);
        return;
    }
    if (!keep_make_room (call, value.size) || !keep_prepare_record (call, &keeper))
        return;
    call->command = LOG_CAUSE_KEEP;
    write_set_begin (call);
    if (call_store (call, value, bytes_of (NULL, 0), 0, false, &version))
        keep_store_record (call, &keeper, version);
    write_set_end (call);
}

//  Returns the record if the request's token owns the entry. Otherwise it replies, and returns NULL.
static lock_t *
s_find_own (op_context_t *call)
{
    uint64_t token = 0;
    if (!s_check_map (call) || !s_read_token (call, &token))
        return NULL;
    lock_t *record = s_find_record (call);
    return s_require_entry (call, record, token) ? record : NULL;
}

static bool
s_names_any_owner (const op_context_t *call)
{
    return call->request->value.kind == VALUE_BYTES && bytes_is (call->request->value.bytes, "any");
}

//  Lets a writer find out whether it is about to dismiss an owner. Nothing is renewed.
static void
s_answer_whether_kept (op_context_t *call)
{
    if (s_check_map (call))
        call_answer (call, s_is_kept (call, s_find_record (call)) ? ZGRID_OK : ZGRID_NOTFOUND, value_nil (),
                     0);
}

void
op_renew (op_context_t *call)
{
    if (s_names_any_owner (call)) {
        s_answer_whether_kept (call);
        return;
    }
    lock_t *record = s_find_own (call);
    if (!record)
        return;
    if (!LEFT_OUT (keep_renewed))
        keep_record_renew (&call->partition->locks, record, call->moment.now);
    holders_note_renewal (call, record);
    call_answer (call, ZGRID_OK, value_nil (), record->seq);
}

//  The record stays, as it does after any other write, so the owner learns that it has been replaced.
static void
s_unkeep_any (op_context_t *call)
{
    if (!s_check_map (call))
        return;
    call->frees = true;
    call->command = OP_DEL;
    if (s_is_kept (call, s_find_record (call)))
        op_del (call);
    else
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
}

//  The primary sends this itself when an entry lapses (kept_lapses.c).
void
op_unkeep (op_context_t *call)
{
    if (s_names_any_owner (call)) {
        s_unkeep_any (call);
        return;
    }
    const lock_t *record = s_find_own (call);
    if (!record)
        return;
    const lock_change_t change = { .kind = LOCK_FREED, .token = record->token };
    const locks_t *locks = &call->partition->locks;
    write_set_t *write_set = call->storage->write_set;
    bool has_lapsed = locks->served_since && keep_record_lapses_at (locks, record) <= call->moment.now;
    holding_t holding;
    holding_describe (&holding, call->storage, call->partition, record);
    uint64_t version;
    call->frees = true;
    call->command = OP_DEL;
    write_set_begin (call);
    write_set->reason = has_lapsed ? REMOVAL_EXPIRED : REMOVAL_DELETED;
    if (call_remove (call, &version) && s_change_record (call, change, version)) {
        call_answer (call, ZGRID_OK, value_nil (), version);
        if (has_lapsed) {
            CALL_COUNT (call, expired);
            call->storage->stats->kept_lapsed++;
            lapse_log_add (call->storage, &holding, LAPSE_NOT_RENEWED, call->moment.now);
        }
    }
    write_set->reason = REMOVAL_DELETED;
    write_set_end (call);
}
