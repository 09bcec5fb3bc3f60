//  replacement: see replacement.h.
//  SPDX-License-Identifier: MPL-2.0
#include "replacement.h"

#include <stdio.h>

#include "data/collections/packed.h"
#include "redis/connection/collection_reply.h"
#include "redis/connection/far_expiry.h"
#include "data/partition/log_entry.h"
#include "storage/writes/entry_ttl.h"
#include "base/timer_heap.h"
#include "protocol/queue_keys.h"

#define S_PIECE_BYTES (UINT64_C (128) << 10)
#define S_NUMBER_SIZE 32

typedef struct {
    redis_request_t *request;
    bytes_t map, key;
    unsigned cause;
    bool is_started; // It has its first piece
    bool keeps_jobs; // It is not overwritten, so a queue with its name keeps its leased and delayed jobs
} replaced_key_t;

static bool
s_call (redis_request_t *request, const grid_request_t *record, reply_t *reply)
{
    return request_call (request, record, reply) || request_fail (request, REDIS_OOM);
}

static bool
s_change (const replaced_key_t *self, op_t op, value_t value, options_t options, unsigned cause)
{
    options = request_with_cause (options, cause);
    options.given |= self->keeps_jobs ? OPT_whole : 0;
    grid_request_t record = { op, self->map, self->key, true, value, &options };
    reply_t reply;
    return s_call (self->request, &record, &reply)
           && (reply.status == ZGRID_NOTFOUND || collection_has_result (self->request, &reply));
}

static bool
s_remove (const replaced_key_t *self, unsigned cause)
{
    return s_change (self, OP_DEL, value_nil (), (options_t) { 0 }, cause);
}

static size_t
s_piece_bytes (const redis_request_t *request)
{
    return sooner (S_PIECE_BYTES, request_config (request)->value_max / 4);
}

//  The cost of a piece decides how many share a slice, so a compact one counts with its full size.
static bool
s_add_piece (replaced_key_t *self, bytes_t piece)
{
    uint64_t cost = head_list_flags (piece) & PACKED_COMPACT
                        ? piece.size + packed_count (piece) * PACKED_ITEM_HEADER
                        : piece.size;
    const bytes_t args[] = { piece, bytes_str ("APPEND") };
    grid_request_t unpack = collection_record (self->request, COLLECTION_UNPACK, self->key, args,
                                               self->is_started ? 2 : 1, request_words (self->request));
    unsigned cause = self->is_started ? LOG_CAUSE_STEP : self->cause;
    options_t step = request_with_cause ((options_t) { 0 }, cause);
    unpack.options = &step;
    unpack.map = self->map;
    //  Only executing a piece with a huge element shows whether it is within the limits.
    if (self->is_started && unpack.value.kind == VALUE_TREE && piece.size <= 2 * s_piece_bytes (self->request)
        && request_record_only (self->request, &unpack, cost / 4 * 5))
        return true;
    self->is_started = true;
    return s_change (self, OP_UPDATE, unpack.value, (options_t) { 0 }, cause);
}

//  ------------------------------------------------------------------------------------------------
//  Results of commands

//  A small set keeps the order of insertion.
static bool
s_add_at_once (const replaced_key_t *self, const packer_t *set)
{
    buf_t *words = request_words (self->request);
    buf_reset (words);
    bool has_scores = set->type == COLLECTION_ZSET;
    wire_add_array (words, 1 + set->count * (has_scores ? 2 : 1));
    wire_add_text (words, set->type == COLLECTION_LIST ? "RPUSH" : has_scores ? "ZADD" : "SADD");
    mp_reader_t reader = mp_of (buf_bytes (&set->members));
    double score = 0;
    for (bytes_t member; packer_read_member (&reader, &member, has_scores ? &score : NULL);) {
        char text[S_NUMBER_SIZE];
        if (has_scores)
            wire_add_bytes (words, bytes_of (text, (size_t) snprintf (text, sizeof text, "%.17g", score)));
        wire_add_bytes (words, member);
    }
    if (words->failed)
        return request_fail (self->request, REDIS_OOM);
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (words) };
    return s_change (self, OP_UPDATE, value, (options_t) { 0 }, self->cause);
}

static bool
s_add_in_pieces (replaced_key_t *self, packer_t *set)
{
    buf_t piece = BUF_INIT;
    bool ok = true;
    if (request_will_run_again (self->request))
        return true;
    request_release_copies (self->request, NULL);
    while (ok && packer_next (set, s_piece_bytes (self->request), &piece))
        ok = s_add_piece (self, buf_bytes (&piece));
    ok = ok && (!piece.failed || request_fail (self->request, REDIS_OOM));
    buf_clear (&piece);
    return ok;
}

bool
replacement_store (redis_request_t *request, bytes_t key, unsigned cause, packer_t *set)
{
    replaced_key_t target = { request, request_map (request), key, .cause = cause };
    set->seed = hash_key (request_secret (request), target.key);
    bool stored = s_remove (&target, set->count ? LOG_CAUSE_STEP : OP_DEL);
    bool packs = set->members.size > (size_t) 2 * PAGE_SIZE_MAX;
    if (stored && set->count)
        stored = packs ? s_add_in_pieces (&target, set) : s_add_at_once (&target, set);
    packer_clear (set);
    return stored;
}

//  ------------------------------------------------------------------------------------------------
//  COPY and RENAME

static bool
s_copy_pieces (const replaced_key_t *source, replaced_key_t *target)
{
    redis_request_t *request = source->request;
    char first[S_NUMBER_SIZE], bytes[S_NUMBER_SIZE];
    snprintf (bytes, sizeof bytes, "%zu", s_piece_bytes (request));
    for (uint32_t rank = 0, total = 1; rank < total;) {
        snprintf (first, sizeof first, "%u", rank);
        const bytes_t args[] = { bytes_str (first), bytes_str (bytes) };
        grid_request_t pack = collection_record (request, COLLECTION_PACK, source->key, args, 2,
                                                 request_words (request));
        reply_t reply;
        if (!s_call (request, &pack, &reply) || !collection_has_result (request, &reply))
            return false;
        total = bytes_load4 (reply.value.bytes.data + HEAD_COUNT);
        rank += packed_count (reply.value.bytes);
        if (!s_add_piece (target, reply.value.bytes))
            return false;
        request_release_copies (request, &source->key);
    }
    return true;
}

static bool
s_copy_ttl (const replaced_key_t *source, const replaced_key_t *target)
{
    static const options_t asked = { .given = OPT_withttl | OPT_far | OPT_nodes };
    grid_request_t get = { OP_GET, source->map, source->key, true, value_nil (), &asked };
    reply_t reply;
    meta_t meta;
    if (!s_call (source->request, &get, &reply) || !collection_has_result (source->request, &reply))
        return false;
    if (!meta_decode (reply.meta, &meta) || !(meta.given & META_ttl) || meta.ttl == -1)
        return s_change (target, OP_PERSIST, value_nil (), (options_t) { 0 }, LOG_CAUSE_STEP);
    if (meta.ttl == TTL_PENDING && bytes_equal (source->map, target->map))
        return true; // The target is new, so its TTL is pending too
    if (meta.ttl == TTL_PENDING)
        meta.ttl = (int64_t) (meta.at - request_moment (source->request).wall);
    options_t options = far_expiry_keep_ttl (meta.ttl);
    options.given &= OPT_far;
    return s_change (target, OP_PEXPIRE, value_int ((int64_t) options.time), options, LOG_CAUSE_STEP);
}

//  A sandbox moves the leased and delayed jobs of a queue itself, because later commands must see them.
static option_set_t
s_moves_jobs (const redis_request_t *request)
{
    return request_is_in_place (request) ? 0 : OPT_whole;
}

//  Executing the removal would read nodes whose copies may have been released.
static bool
s_remove_source (const replaced_key_t *source)
{
    options_t options = request_with_cause ((options_t) { .given = s_moves_jobs (source->request) },
                                            source->cause);
    grid_request_t removal = { OP_DEL, source->map, source->key, true, value_nil (), &options };
    return request_record_only (source->request, &removal, source->key.size)
           || s_change (source, OP_DEL, value_nil (), options, source->cause);
}

static bool
s_move (redis_request_t *request, const grid_request_t *record, reply_t *reply, bool *in_pieces)
{
    const options_t *options = record->options;
    replaced_key_t source = { request, record->map, record->key, .cause = record->op };
    replaced_key_t target = { request, options->given & OPT_into ? options->into : record->map,
                              record->value.bytes, .cause = record->op,
                              .keeps_jobs = options->given & OPT_nx };
    grid_request_t exists = { OP_EXISTS, target.map, target.key, true, value_nil (), NULL };
    if (!s_call (request, record, reply))
        return false;
    if (reply->status != ZGRID_TOOBIG || !(options->given & OPT_nodes))
        return true;
    if (!s_call (request, &exists, reply))
        return false;
    bool is_taken = reply->status == ZGRID_OK && options->given & OPT_nx;
    *reply = (reply_t) { .status = is_taken ? ZGRID_EXISTS : ZGRID_OK };
    *in_pieces = true;
    return is_taken
           || (s_remove (&target, LOG_CAUSE_STEP) && s_copy_pieces (&source, &target)
               && s_copy_ttl (&source, &target) && (record->op == OP_COPY || s_remove_source (&source)));
}

static bool
s_add_leased_jobs (const replaced_key_t *target, const buf_t *push)
{
    if (push->size == 0)
        return request_fail (target->request, "ERR the queue has too many leased jobs to move them; stop its "
                                              "workers, and try again when they have finished");
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (push) };
    return s_change (target, OP_UPDATE, value, (options_t) { .given = OPT_queue }, LOG_CAUSE_STEP);
}

//  The source has no entry any more, and the option plain leaves its schedule to s_move_schedule.
static bool
s_end_leases (const replaced_key_t *source)
{
    static const options_t leases_only = { .given = OPT_plain };
    const grid_request_t removal = { OP_DEL, source->map, source->key, true, value_nil (), &leases_only };
    reply_t reply;
    return s_call (source->request, &removal, &reply);
}

//  The keys of the schedules that belong to the source and the target. A name that cannot have one is empty.
typedef struct {
    buf_t source, target;
} schedules_t;

static bool
s_load_schedule (redis_request_t *request, bytes_t queue, bool loads, buf_t *key)
{
    bool is_valid = queue_key_with (queue, QUEUE_SCHEDULE, key);
    key->size = is_valid ? key->size : 0;
    return (!key->failed && (!is_valid || !loads || request_load_key (request, buf_bytes (key))))
           || request_fail (request, REDIS_OOM);
}

//  Sets *is_list, and prepares the schedules if `key` is a list. Any list can have leased and delayed jobs,
//  even if it is not marked as a queue, because it may have taken the key while no job was ready.
static bool
s_examine (const replaced_key_t *key, const grid_request_t *record, schedules_t *schedules, bool *is_list)
{
    redis_request_t *request = key->request;
    grid_request_t query = collection_record (request, COLLECTION_LLEN, key->key, nullptr, 0,
                                              request_words (request));
    reply_t reply;
    query.map = key->map;
    if (!s_call (request, &query, &reply))
        return false;
    *is_list = reply.status == ZGRID_OK && reply.value.kind == VALUE_INT && reply.value.integer;
    return !*is_list
           || (s_load_schedule (request, record->key, true, &schedules->source)
               && s_load_schedule (request, record->value.bytes, !(record->options->given & OPT_into),
                                   &schedules->target));
}

//  The destination then counts as taken, because its delayed jobs would be overwritten.
static bool
s_check_collision (const replaced_key_t *source, const replaced_key_t *target, const schedules_t *schedules,
                   bool *collides)
{
    const grid_request_t probes[] = {
        { OP_EXISTS, source->map, buf_bytes (&schedules->source), true, value_nil (), nullptr },
        { OP_EXISTS, target->map, buf_bytes (&schedules->target), true, value_nil (), nullptr },
    };
    *collides = schedules->source.size && schedules->target.size;
    for (size_t at = 0; *collides && at < sizeof probes / sizeof probes[0]; at++) {
        reply_t reply;
        if (!s_call (source->request, &probes[at], &reply))
            return false;
        *collides = reply.status == ZGRID_OK;
    }
    return true;
}

static bool
s_move_schedule (const replaced_key_t *target, grid_request_t record, const schedules_t *schedules)
{
    redis_request_t *request = target->request;
    options_t options = *record.options;
    reply_t reply = { .status = ZGRID_NOTFOUND };
    bool in_pieces;
    options.given &= ~OPT_nx;
    record.options = &options;
    record.key = buf_bytes (&schedules->source);
    record.value.bytes = buf_bytes (&schedules->target);
    const grid_request_t exists = { OP_EXISTS, record.map, record.key, true, value_nil (), nullptr };
    const replaced_key_t replaced = { request, target->map, record.value.bytes, .cause = OP_DEL };
    if (record.key.size && !s_call (request, &exists, &reply))
        return false;
    if (reply.status != ZGRID_OK)
        return !replaced.key.size || target->keeps_jobs || s_remove (&replaced, OP_DEL);
    if (!replaced.key.size)
        return request_fail (request, "ERR " QUEUE_BAD_NAME);
    return s_move (request, &record, &reply, &in_pieces) && collection_has_result (request, &reply);
}

//  In place, the storage moves a queue's leased and delayed jobs too, unless it has to be copied in pieces.
bool
replacement_move (redis_request_t *request, const grid_request_t *record, reply_t *reply)
{
    options_t options = *record->options;
    grid_request_t move = *record;
    const replaced_key_t source = { request, record->map, record->key, .cause = record->op };
    const replaced_key_t target = { request, options.given & OPT_into ? options.into : record->map,
                                    record->value.bytes, .cause = record->op,
                                    .keeps_jobs = options.given & OPT_nx };
    schedules_t schedules = { BUF_INIT, BUF_INIT };
    bool is_in_place = request_is_in_place (request), in_pieces = false, is_list = false, collides = false;
    options.given |= s_moves_jobs (request);
    move.options = &options;
    bool good = (is_in_place || s_examine (&source, &move, &schedules, &is_list))
                && (!is_list || !target.keeps_jobs
                    || s_check_collision (&source, &target, &schedules, &collides));
    *reply = (reply_t) { .status = ZGRID_EXISTS };
    good = good && (collides || s_move (request, &move, reply, &in_pieces));
    if (good && reply->status == ZGRID_OK && is_in_place && in_pieces)
        good = s_examine (&target, &move, &schedules, &is_list);
    if (good && reply->status == ZGRID_OK && is_list) {
        const buf_t *push = request_leased_jobs (request, source.key);
        good = (!push || s_add_leased_jobs (&target, push)) && s_move_schedule (&target, move, &schedules)
               && (!push || record->op == OP_COPY || s_end_leases (&source));
        *reply = (reply_t) { .status = ZGRID_OK };
    }
    buf_clear (&schedules.source);
    buf_clear (&schedules.target);
    return good;
}
