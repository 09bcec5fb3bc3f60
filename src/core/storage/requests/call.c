//  call: see call.h.
//  SPDX-License-Identifier: MPL-2.0
#include "call.h"

#include <stdckdint.h>
#include <stdio.h>

#include "base/text/args.h"
#include "data/collections/unswept_hash.h"
#include "monitoring/statistics/stats.h"

void
call_answer (op_context_t *call, unsigned status, value_t value, uint64_t version)
{
    call->status = status;
    //  Other values may not outlive the handler.
    if (call->decoded
        && (value.kind == VALUE_INT || value.kind == VALUE_NIL || call->request->op == OP_GET)) {
        *call->decoded = (reply_t) { .status = status, .value = value, .version = version };
        return;
    }
    meta_t meta = { .given = 0 };
    if (call->stale)
        call_add_age (call, &meta);
    wire_reply (call->out, call->request->id, status, value, version, call->stale ? &meta : NULL);
}

void
call_answer_tree (op_context_t *call, const buf_t *tree)
{
    if (tree->failed)
        call_refuse_no_memory (call);
    else
        call_answer (call, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, 0);
}

bool
call_refuse_with (op_context_t *call, unsigned status, refusal_t reason, const char *text)
{
    call->status = status;
    refusal_reply (call->out, call->request->id, status, reason, text);
    return false;
}

bool
call_refuse (op_context_t *call, unsigned status, const char *text)
{
    return call_refuse_with (call, status, REFUSAL_NONE, text);
}

bool
call_refuse_for (op_context_t *call, refusal_t reason)
{
    return call_refuse_with (call, refusal_status (reason), reason, refusal_text (reason));
}

void
call_note_no_memory (const op_context_t *call)
{
    alarms_raise (&call->storage->alarms, FINDING_NO_MEMORY, 0, 0, bytes_of (NULL, 0), call->moment.now);
}

bool
call_refuse_no_memory (op_context_t *call)
{
    call->storage->stats->nomem++;
    call_note_no_memory (call);
    return call_refuse_with (call, ZGRID_NOMEM, REFUSAL_NONE, "out of memory");
}

bool
call_malformed (op_context_t *call, const char *why)
{
    call->storage->stats->malformed++;
    call_refuse (call, ZGRID_MALFORMED, why);
    return false;
}

bool
call_again (op_context_t *call, uint64_t retry)
{
    meta_t meta = { .given = META_retry, .retry = retry };
    call->storage->stats->tryagain++;
    call->status = ZGRID_TRYAGAIN;
    wire_reply (call->out, call->request->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
    return false;
}

bool
call_refuse_min_sync (op_context_t *call, bytes_t map)
{
    storage_t *self = call->storage;
    alarms_raise (&self->alarms, FINDING_MIN_SYNC, 1, view_min_sync (self->cluster.view, map), map,
                  call->moment.now);
    return call_refuse_with (call, ZGRID_UNAVAILABLE, REFUSAL_MIN_SYNC,
                             "fewer replicas are in sync than min_sync requires");
}

static bool
s_refuse_size (op_context_t *call, refusal_t reason, const char *what, uint64_t size, const char *limit,
               uint64_t most)
{
    char text[128];
    snprintf (text, sizeof text, "%s of %llu bytes is too large; %s is %llu", what, (unsigned long long) size,
              limit, (unsigned long long) most);
    call->storage->stats->toobig++;
    return call_refuse_with (call, ZGRID_TOOBIG, reason, text);
}

bool
call_too_big (op_context_t *call, const char *what, uint64_t size, const char *limit, uint64_t most)
{
    return s_refuse_size (call, REFUSAL_NONE, what, size, limit, most);
}

bool
call_exceeds_value_max (op_context_t *call, const char *what, uint64_t size)
{
    return s_refuse_size (call, REFUSAL_VALUE_MAX, what, size, "limits.value_max",
                          call->storage->config.value_max);
}

bool
call_fits_read_limit (op_context_t *call, uint64_t size)
{
    if (!(call->options.given & OPT_count) || size <= call->options.count)
        return true;
    call_answer (call, ZGRID_OVERFLOW, value_int ((int64_t) size), 0);
    return false;
}

bool
call_value (op_context_t *call, bytes_t *value)
{
    const value_t *given = &call->request->value;
    if (given->kind == VALUE_BYTES)
        *value = given->bytes;
    else if (given->kind == VALUE_ATTACHED && (uint64_t) given->integer < call->batch->attachment_count)
        *value = call->batch->attachments[given->integer];
    else
        return call_malformed (call, given->kind == VALUE_ATTACHED ? "no such attachment"
                                                                   : "the value must be bin or str");
    return true;
}

bool
call_number (value_t value, int64_t *number)
{
    if (value.kind == VALUE_INT) {
        *number = value.integer;
        return true;
    }
    if (value.kind == VALUE_REAL)
        return mp_whole (value.real, number);
    return value.kind == VALUE_BYTES && word_int (value.bytes, number);
}

bool
call_deadline (op_context_t *call, uint64_t otherwise, uint64_t *deadline, bool *past)
{
    const options_t *options = &call->options;
    uint64_t time = options->time;
    *past = false;
    *deadline = otherwise;
    if (!(options->given & (OPT_ex | OPT_px | OPT_exat | OPT_pxat)))
        return true;
    if (options->given & (OPT_ex | OPT_exat) && ckd_mul (&time, time, UINT64_C (1000)))
        time = UINT64_MAX;
    bool is_absolute = options->given & (OPT_exat | OPT_pxat);
    if (is_absolute) {
        if (time <= call_as_of (call).wall) {
            *past = true;
            return true;
        }
        time = time > call->moment.wall ? time - call->moment.wall : 1;
    } else if (time == 0)
        return call_malformed (call, "the TTL must be greater than 0");
    if (time > WIRE_TTL_MAX) {
        call->storage->stats->toobig++;
        return call_refuse (call, ZGRID_TOOBIG, "the TTL is longer than 100 years");
    }
    time = storage_extend_ttl (options, time, call->moment.wall);
    *deadline = is_absolute ? call->moment.now + time : call_deadline_after (call, time);
    return true;
}

void
reply_moved (storage_t *self, uint64_t id, uint32_t partition, buf_t *out)
{
    const view_t *view = self->cluster.view;
    meta_t meta = { .given = META_epoch, .epoch = view ? view->version : 1 };
    char text[VIEW_HOST_MAX + 16];
    const member_t *owner = view ? view_member (view, view->parts[partition].primary) : NULL;
    uint16_t port = owner && owner->actors ? member_port (owner, partition % owner->actors) : 0;
    if (port) {
        snprintf (text, sizeof text, "tcp://%s:%u", owner->host, port);
        meta.given |= META_owner;
        meta.owner = bytes_str (text);
    }
    self->stats->moved++;
    wire_reply (out, id, ZGRID_MOVED, value_nil (), 0, &meta);
}

void
call_moved (op_context_t *call, uint32_t partition)
{
    call->status = ZGRID_MOVED;
    reply_moved (call->storage, call->request->id, partition, call->out);
}

bool
call_is_over (const op_context_t *call, removal_t *reason)
{
    const entry_t *entry = call->place.entry;
    *reason = REMOVAL_EXPIRED;
    if (entry_expired (entry, call->moment.now))
        return true;
    *reason = REMOVAL_IDLE;
    return !call->stale && entry_is_idle (call->storage, call->map, call->partition, entry, call->moment.now);
}

void
call_turn_to (op_context_t *call, const request_t *request)
{
    storage_t *self = call->storage;
    uint32_t local = (uint32_t) (call->partition - self->partitions);
    uint64_t hash = hash_key (&self->secret, request->key);
    call->request = request;
    call->map = map_find (self, request->map);
    call->store = call->map ? map_store (call->map, local) : NULL;
    call->place = (lookup_t) { request->key, hash, NULL, NULL };
    if (call->store)
        call->place = store_find (call->store, hash, request->key);
}

//  The table is not replicated, so what it has from an earlier tenure of this primary must not be found.
uint64_t
call_missing_id (const op_context_t *call)
{
    uint64_t map = hash_key (&call->storage->secret, call->request->map);
    return call->place.hash ^ hash_mix (map + call->partition->tenure);
}

void
storage_sample_key (storage_t *self, bytes_t map, bytes_t key, bool writes, uint64_t now)
{
    uint64_t hash = hash_key (&self->secret, key) ^ hash_key (&self->secret, map) * 0x9e3779b97f4a7c15;
    hot_keys_add (self->op_stats->hot, map, key, hash, writes, now);
}

void
call_add_age (const op_context_t *call, meta_t *meta)
{
    const partition_t *part = call->partition;
    uint64_t now = call->moment.now;
    meta->given |= META_epoch | META_seq | META_age;
    meta->epoch = part->epoch;
    meta->seq = part->commit;
    meta->age = now > part->follower.heard_at ? now - part->follower.heard_at : 0;
}

collection_type_t
storage_entry_type (const storage_t *self, const entry_t *entry)
{
    if (entry_is_collection (entry))
        return collection_type_of (entry_value (entry));
    return storage_format (self).has_old_hashes && unswept_hash_matches (entry_value (entry))
               ? COLLECTION_HASH
               : COLLECTION_NONE;
}

collection_type_t
call_type (const op_context_t *call)
{
    return call->place.entry ? storage_entry_type (call->storage, call->place.entry) : COLLECTION_NONE;
}

bool
call_has_collections (op_context_t *call)
{
    if (call->request->map.size >= WIRE_MAP_NAME_MAX)
        return call_too_big (call, "map name", call->request->map.size, "the limit for collections",
                             WIRE_MAP_NAME_MAX - 1);
    return !bytes_is (call->request->map, WIRE_INTENT_MAP) || call_malformed (call, "this map is internal");
}

bool
call_keeps_whole_result (const op_context_t *call)
{
    return call->keeps_result || call->request_key.ack;
}

bool
call_reserve_result (op_context_t *call, size_t size)
{
    if (!call->has_session || call->forgets_result
        || (size > SESSION_RESULT_MAX && !call_keeps_whole_result (call)))
        return true;
    call->result_room = size;
    return dedup_spare_reserve (&call->storage->spare_result, size)
           && (!call->open || oplog_extend (&call->partition->log, LOG_ENTRY_SESSION_HEAD + size));
}
