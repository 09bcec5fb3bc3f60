//  execute: executes a batch of records.
//
//  Records are decoded in groups. Each group first prefetches the buckets of its keys, then the entries, and
//  only then executes, so that the cache misses of a group overlap.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <stdio.h>

#include "base/text/utf8.h"
#include "storage/feeds/replica_history.h"
#include "cluster/view/map_change.h"
#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "storage/limits/request_limits.h"
#include "storage/commit/barrier.h"
#include "storage/commit/replicated_log.h"
#include "storage/operations/ap_execute.h"
#include "storage/operations/in_place.h"
#include "storage/operations/operations.h"
#include "storage/gate/gate.h"
#include "storage/gate/mirrored_maps.h"
#include "monitoring/statistics/stats.h"
#include "storage/commit/intents.h"
#include "protocol/op_options.h"
#include "protocol/slot.h"
#include "storage.h"

#define S_GROUP 16

//  By operation: its handler in op.def. NULL: an unused number.
static op_fn *const s_handlers[OP_LIMIT] = {
#define OP(name, number, routing, writes, repeatable, handler, ...) [number] = handler,
#include "protocol/op.def"
#undef OP
};

//  The router answers it, or EXEC as a whole (op_exec.c).
void
op_elsewhere (op_context_t *call)
{
    call_refuse (call, ZGRID_BADOP, "storage actors do not execute this operation");
}

//  A member without scripts declines, and the gateway then runs the script itself.
void
op_run (op_context_t *call)
{
    storage_t *self = call->storage;
    if (self->config.scripts.run)
        self->config.scripts.run (call, self->config.scripts.arg, &self->scripts);
    else
        call_answer (call, ZGRID_MISMATCH, value_nil (), 0);
}

//  A request of the group, and the location of its key.
typedef struct {
    request_t request;
    uint64_t hash;
    uint32_t partition;
    map_t *map;
    store_t *store;
    index_hint_t hint; // Of that store
    //  When it was executed
    unsigned status;
    uint64_t bytes_out;
} s_item_t;

//  ------------------------------------------------------------------------------------------------
//  Executing

//  The records of EXEC or PROBE.
static mp_reader_t
s_parts_of (const request_t *request)
{
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t parts, conditions, records;
    bool valid = request->value.kind == VALUE_TREE && mp_array (&reader, &parts)
                 && mp_array (&reader, &conditions);
    for (uint32_t at = 0; valid && at < conditions; at++)
        valid = mp_skip (&reader);
    return valid && mp_array (&reader, &records) ? reader : mp_of (bytes_of (NULL, 0));
}

//  The key of a PROBE only leads to its partition, so its first record, usually the only one, stands in.
static const request_t *
s_subject (const request_t *request, request_t *first)
{
    if (request->op != OP_PROBE)
        return request;
    mp_reader_t records = s_parts_of (request);
    return wire_next_request (&records, first) == WIRE_RECORD && !first->faulty ? first : request;
}

//  Finds map, partition and store, and prefetches the bucket.
static void
s_prepare (storage_t *self, s_item_t *item)
{
    const request_t *request = &item->request;
    item->map = NULL;
    item->store = NULL;
    if (request->faulty || !request->has_key || op_info (request->op)->routing != ROUTING_KEY)
        return;
    uint32_t slot = slot_of_key (request->key);
    item->partition = slot_partition (slot, self->config.partitions);
    request_t first;
    request = s_subject (request, &first);
    item->hash = hash_key (&self->secret, request->key);
    if (item->partition % self->config.actors != self->config.index)
        return;
    map_t *map = self->last_map;
    if (!map || map->name_size != request->map.size
        || memcmp (map->name, request->map.data, request->map.size) != 0)
        map = map_find (self, request->map);
    if (!map)
        return;
    self->last_map = map;
    item->map = map;
    item->store = map_store (map, item->partition / self->config.actors);
    if (item->store)
        index_prefetch_bucket (&item->store->index, item->hash, &item->hint);
}

//  The second step, when the buckets have arrived: entries, and the logs and histories of writes.
static inline void
s_prefetch (storage_t *self, s_item_t *items, unsigned count)
{
    for (unsigned at = 0; at < count; at++)
        if (items[at].store)
            index_prefetch_entry (&items[at].store->index, items[at].hash, &items[at].hint);
    for (unsigned at = 0; count > 1 && self->cluster.flushes && at < count; at++)
        if (items[at].store && op_info (items[at].request.op)->writes) {
            const partition_t *part = &self->partitions[items[at].store->partition];
            oplog_prefetch (&part->log);
            dedup_prefetch (&part->sessions);
            replica_prefetch_history (self, part, items[at].request.map);
        }
}

static bool
s_is_read (bytes_t word)
{
    return bytes_equal (word, bytes_str ("lease")) || bytes_equal (word, bytes_str ("confirm"))
           || bytes_equal (word, bytes_str ("stale"));
}

static bool
s_check_options (op_context_t *call, const char **why)
{
    options_t *options = &call->options;
    if ((options->given & OPT_read) && !s_is_read (options->read)) {
        *why = "read is none of lease, confirm and stale";
        return false;
    }
    return op_options_check (call->request->op, options, why)
           && (!(options->given & OPT_track) || call->batch->track
               || op_options_ignore (call->request->op, options, OPT_track, why));
}

//  Common checks for operations on entries. False: failed, and replied.
static bool
s_check (op_context_t *call)
{
    storage_t *self = call->storage;
    const request_t *request = call->request;
    const char *why = NULL;
    if (request->faulty) {
        (*(request->faulty == ZGRID_BADOP    ? &self->stats->badop
           : request->faulty == ZGRID_TOOBIG ? &self->stats->toobig
                                             : &self->stats->malformed))++;
        return call_refuse (call, request->faulty, request->fault);
    }
    if (call->batch->options)
        call->options = *call->batch->options;
    else
        (void) options_decode (request->options, &call->options, &why);
    if (why || (call->options.given && !s_check_options (call, &why)))
        ;
    else if (op_info (request->op)->routing == ROUTING_NODE || request->op == OP_BYE)
        return true;
    else if (is_companion (request->map)
             || (!call->map && (request->map.size == 0 || !utf8_is_valid (request->map))))
        why = "the map's name is empty or not UTF-8";
    else if (op_info (request->op)->routing == ROUTING_KEY && !request->has_key)
        why = "the key is missing";
    if (why) {
        self->stats->malformed++;
        return call_refuse (call, ZGRID_MALFORMED, why);
    }
    if (!request_limits_allow_key (call, request))
        return call_too_big (call, "key", request->key.size, "limits.key_max", self->config.key_max);
    return true;
}

//  Looks up the key and passes the gate. Returns false after replying or parking the request.
static bool
s_enter (op_context_t *call, uint64_t hash, const index_hint_t *hint)
{
    call->place = (lookup_t) { call->request->key, hash, NULL, NULL };
    if (call->store)
        call->place = store_find_hinted (call->store, hash, call->request->key, hint);
    if (!gate_is_open (call) && !gate_admit_request (call)) {
        if (call->status == ZGRID_NOTFOUND) // This answer is final, so the session records it
            call_finish (call);
        return false;
    }
    call->saw = call->place.entry             ? entry_version (call->place.entry)
                : LEFT_OUT (absent_committed) ? 0
                                              : call->partition->removed;
    call->before = call->partition->sequence;
    return true;
}

//  Executes a record whose key belongs to this actor.
static void
s_execute_key (op_context_t *call, s_item_t *item)
{
    storage_t *self = call->storage;
    uint32_t local = item->partition / self->config.actors;
    //  An earlier record of the group may have created the map or the store
    if (!call->map)
        call->map = map_find (self, item->request.map);
    call->store = call->map ? map_store (call->map, local) : NULL;
    call->partition = &self->partitions[local];
    if (item->request.op == OP_KEEP || item->request.op == OP_OWN)
        call_renew_by_keep (call);
    if ((self->config.durable == DURABLE_LATER && !replica_admit_step (call)) || !call_admit (call))
        return;
    ++*(op_info (item->request.op)->writes ? &call->partition->writes : &call->partition->reads);
    if (op_has_trait (item->request.op, TRAIT_LOCK) || item->request.op == OP_HELD) {
        //  The token of a HELD may be that of a kept entry, which a transaction can replace.
        if (item->request.op != OP_HELD
            || gate_obey (call, gate_admit (call, &(gate_access_t) { .exempt = KEY_EXPIRED })))
            lock_operation (call, s_handlers[item->request.op]);
        return;
    }
    if (op_has_trait (item->request.op, TRAIT_RECORDS)) {
        call->handlers = s_handlers;
        if (call->batch->spanning)
            in_place_exec (call->batch->spanning, call);
        else
            exec_operation (call, s_handlers);
        return;
    }
    if (op_has_trait (item->request.op, TRAIT_ARCHIVE) || item->request.op == OP_RUN) {
        call->handlers = s_handlers;
        s_handlers[item->request.op](call);
        call_finish (call);
        return;
    }
    //  The hint belongs to the store of the group's beginning
    if (!s_enter (call, item->hash, call->store == item->store ? &item->hint : NULL))
        return;
    if (!(call->options.given & OPT_fence) || call_fence (call))
        call_dispatch (call, s_handlers[item->request.op]);
    if (self->intents && call->map == self->intents && op_info (item->request.op)->writes)
        intents_publish (self, call->partition);
    call_finish (call);
}

//  WITH: options for the following records.
static void
s_with (op_context_t *call)
{
    request_batch_t *batch = call->batch;
    const options_t *options = &call->options;
    if (options->given & OPT_session)
        batch->session = options->session.kind == VALUE_BYTES ? options->session.bytes : bytes_of (NULL, 0);
    if (options->given & OPT_ack)
        batch->ack = options->ack;
    if (options->given & OPT_deadline)
        batch->deadline = options->deadline;
    if (options->given & OPT_sent)
        batch->sent = options->sent;
    if (options->given & OPT_vote)
        batch->vote = options->vote;
    if (options->given & OPT_split)
        batch->split = true;
}

static void
s_perform (op_context_t *call, s_item_t *item)
{
    storage_t *self = call->storage;
    request_batch_t *batch = call->batch;
    if (!s_check (call))
        return;
    const op_info_t *info = op_info (item->request.op);
    if (item->request.op == OP_WITH) {
        s_with (call);
        return;
    }
    if (info->routing == ROUTING_NODE) {
        batch->node (batch->node_arg, &item->request, call->out);
        return;
    }
    if (self->cluster.restoring && !call_may_restore (call))
        return;
    if (item->request.op == OP_DESTROY && self->cluster.view
        && view_map (self->cluster.view, item->request.map)->protected) {
        call_refuse (call, ZGRID_DENIED, MAP_PROTECTED_ERROR);
        return;
    }
    if (!mirrored_maps_admit (call, &item->request, call->options.given & OPT_mirror))
        return;
    if (self->ap && !op_has_trait (item->request.op, TRAIT_ARCHIVE) && item->request.op != OP_POLL
        && item->request.op != OP_BYE && ap_try_execute (self->ap, self->cluster.view, call))
        return;
    if (info->routing == ROUTING_KEY) {
        if (item->partition % self->config.actors != self->config.index) {
            call_moved (call, item->partition);
            return;
        }
        s_execute_key (call, item);
        return;
    }
    if (!call->map && item->request.map.size)
        call->map = map_find (self, item->request.map);
    s_handlers[item->request.op](call);
}

//  Notes the reply's offsets if it has to wait for a commit.
static void
s_name_ignored (op_context_t *call, const request_t *request)
{
    storage_t *storage = call->storage;
    reply_dep_t *mark = storage->replies.mark_count ? &storage->replies.marks[storage->replies.mark_count - 1]
                                                    : NULL;
    bool marked = mark && mark->offset == call->out_first && mark->end == call->out->size;
    op_options_report (request, &call->options, call->out, call->out_first);
    if (marked)
        mark->end = (uint32_t) call->out->size;
}

//  Another router may lock a key after a gateway has checked it. A standalone node has no sessions that would
//  keep the connection's later requests from overtaking the retry, so they are refused too.
static void
s_perform_in_order (op_context_t *call, s_item_t *item)
{
    uint32_t connection = (uint32_t) (item->request.id >> 32);
    if (connection == call->batch->delayed_connection) {
        const meta_t meta = { .given = META_retry, .retry = INTENTS_RETRY_MS };
        call->status = ZGRID_TRYAGAIN;
        wire_reply (call->out, item->request.id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
        return;
    }
    s_perform (call, item);
    if (call->status == ZGRID_TRYAGAIN && !call->parked)
        call->batch->delayed_connection = connection;
}

static void
s_execute (storage_t *self, request_batch_t *batch, s_item_t *item, buf_t *out)
{
    op_context_t call; // Not cleared as a whole: it is large, and there are many records
    call.storage = self;
    call.batch = batch;
    call.request = &item->request;
    call.moment = batch->moment;
    call.map = item->map;
    call.partition = NULL;
    call.store = item->store;
    call.place = (lookup_t) { .entry = NULL };
    call.out = out;
    call.decoded = NULL;
    call.options.given = call.options.ignored = call.options.unknown = 0;
    //  The flags and counters are cleared as one range, so that a new one cannot be forgotten.
    _Static_assert(ZGRID_OK == 0, "the status starts as OK");
    memset ((uint8_t *) &call + offsetof (op_context_t, status), 0,
            offsetof (op_context_t, request_key) - offsetof (op_context_t, status));
    call.out_at = call.out_first = out->size;
    self->stats->records++;
    batch->records++;
    if (wire_id_is_in_order (item->request.id) && self->cluster.alone)
        s_perform_in_order (&call, item);
    else
        s_perform (&call, item);
    if (item->request.options.size && (call.options.unknown || call.options.ignored))
        s_name_ignored (&call, &item->request);
    item->status = call.status;
    item->bytes_out = out->size - call.out_first;
}

void
storage_execute_own (storage_t *self, const request_t *request, const options_t *options, uint64_t now)
{
    request_batch_t batch = { .options = options, .moment = { now, now + self->wall_offset } };
    s_item_t item = { .request = *request };
    buf_t reply = BUF_INIT;
    self->cluster.now = now;
    s_prepare (self, &item);
    s_execute (self, &batch, &item, &reply);
    self->replies.mark_count = 0;
    buf_clear (&reply);
}

//  ------------------------------------------------------------------------------------------------
//  Statistics

//  Samples which keys are used.
static void
s_sample (storage_t *self, const s_item_t *item, uint64_t now)
{
    const request_t *request = &item->request;
    if (request->faulty || item->status == ZGRID_MALFORMED || !request->has_key
        || op_info (request->op)->routing != ROUTING_KEY || op_has_trait (request->op, TRAIT_ARCHIVE)
        || request->op == OP_RUN)
        return;
    request_t first;
    request = s_subject (request, &first);
    if (request->op != OP_PROBE)
        storage_sample_key (self, request->map, request->key, op_info (request->op)->writes, now);
}

//  Time is measured for groups, not records: the largest record represents the group.
static void
s_slow (storage_t *self, const request_batch_t *batch, const s_item_t *items, unsigned count, uint64_t took)
{
    const s_item_t *largest = NULL;
    unsigned group = 0; // WITH does not count as one of its records
    for (const s_item_t *item = items; item < items + count; item++) {
        if (item->request.op == OP_WITH)
            continue;
        uint64_t bytes = item->request.raw.size + item->bytes_out;
        if (group++ == 0 || bytes > largest->request.raw.size + largest->bytes_out)
            largest = item;
    }
    assert (largest); // A group of WITH records only is not timed
    //  These are steps of commands, which are logged where their clients are connected.
    const request_t *request = &largest->request;
    if (request->op == OP_RUN || request->op == OP_POLL || bytes_equal (request->map, intent_map ()))
        return;
    const char *name = op_info (request->op < OP_LIMIT ? request->op : OP_NONE)->name;
    slow_log_record_t record = { .op = bytes_str (name ? name : "unknown"),
                                 .status = bytes_str (status_name ((int) largest->status)),
                                 .bytes_in = largest->request.raw.size,
                                 .bytes_out = largest->bytes_out,
                                 .map = largest->request.map,
                                 .key = largest->request.key };
    op_stats_choose_client (self->op_stats, batch->records - count + (size_t) (largest - items));
    op_stats_slow (self->op_stats, &record, took, group, batch->moment.wall);
}

//  Counts the executed records of the group. Consecutive records of the same operation are counted together,
//  which takes half the instructions.
static void
s_count (storage_t *self, const request_batch_t *batch, const s_item_t *items, unsigned count)
{
    op_stats_t *op_stats = self->op_stats;
    if (!op_stats || count == 0 || batch->resumed)
        return;
    for (unsigned at = 0; at < count;) {
        op_stats_run_t run = { .op = items[at].request.op };
        unsigned from = at;
        do {
            run.failed += !op_stats_is_decided (items[at].status);
            run.bytes_in += items[at].request.raw.size;
            run.bytes_out += items[at].bytes_out;
        } while (++at < count && items[at].request.op == run.op);
        run.records = at - from;
        op_stats_add (op_stats, &run);
    }
    for (uint32_t at = 0, step; (step = op_stats_sample (op_stats, count - at)) > 0;) {
        at += step;
        s_sample (self, &items[at - 1], batch->moment.now);
    }
    uint64_t took = op_stats_lap (op_stats);
    if (took)
        s_slow (self, batch, items, count, took);
}

//  Returns the number of executed records: fewer than all if the replies have reached reply_max bytes.
static unsigned
s_execute_group (storage_t *self, request_batch_t *batch, s_item_t *items, unsigned count, buf_t *out,
                 size_t reply_max)
{
    unsigned at = 0, counted = 0;
    uint64_t gone = atomic_load_explicit (&self->maps_gone, memory_order_relaxed);
    for (; at < count && (at == 0 || out->size < reply_max); at++) {
        bool alone = op_info (items[at].request.op)->routing == ROUTING_PART; // It may take long
        if (alone) {
            s_count (self, batch, items + counted, at - counted);
            counted = at;
        }
        if (op_has_trait (items[at].request.op, TRAIT_AUDITED) && batch->audit)
            batch->audit (batch->audit_arg, &items[at].request);
        s_execute (self, batch, &items[at], out);
        if (alone) {
            s_count (self, batch, &items[at], 1);
            counted = at + 1;
        }
        //  An empty map may have given up its name to a new one
        uint64_t now_gone = atomic_load_explicit (&self->maps_gone, memory_order_relaxed);
        for (unsigned rest = at + 1; gone != now_gone && rest < count; rest++) {
            items[rest].map = NULL;
            items[rest].store = NULL;
            items[rest].hint.slot = NULL;
        }
        gone = now_gone;
        //  Destroying a map frees its tables, and others may reuse the memory
        for (unsigned rest = at + 1; items[at].request.op == OP_DESTROY && rest < count; rest++)
            items[rest].hint.slot = NULL;
    }
    s_count (self, batch, items + counted, at - counted);
    return at;
}

//  The rest of the body is malformed.
static void
s_broken (storage_t *self, request_batch_t *batch, const request_t *request, buf_t *out)
{
    char text[96];
    size_t left = (size_t) (batch->reader.end - batch->reader.at);
    snprintf (text, sizeof text, "cannot be read from byte %zu of the body on", batch->body_size - left);
    self->stats->malformed++;
    wire_reply_error (out, request->id, ZGRID_MALFORMED, text);
    batch->reader.at = batch->reader.end;
}

static inline wire_step_t
s_next (request_batch_t *batch, request_t *request)
{
    if (!batch->request_count)
        return wire_next_request (&batch->reader, request);
    *request = *batch->requests++;
    batch->request_count--;
    return WIRE_RECORD;
}

static inline bool
s_is_at_end (const request_batch_t *batch)
{
    return !batch->request_count && mp_at_end (&batch->reader);
}

bool
storage_batch (storage_t *self, request_batch_t *batch, buf_t *out, size_t reply_max)
{
    s_item_t items[S_GROUP];
    if (batch->records == 0) {
        self->replies.mark_count = 0;
        self->replies.marks_lost = false;
        self->cluster.now = batch->moment.now;
        access_clock_time (&self->ages, batch->moment.now);
        storage_follow_barrier (self, storage_node_barrier (self));
        if (self->ap)
            ap_clock (self->ap, batch->moment);
        if (self->cluster.waits)
            batch->attached_room = 0; // Replies that wait contain their values
    }
    if (batch->records == 0 && s_is_at_end (batch)) {
        self->stats->malformed++;
        wire_reply_error (out, 0, ZGRID_MALFORMED, "the body holds no record");
        return false;
    }
    for (;;) {
        if (out->size >= reply_max && !s_is_at_end (batch))
            return true;
        //  The WITH that a router puts before forwarded requests must not take the place of one of them.
        uint64_t records_max = self->config.batch_max + (batch->vote || batch->split);
        if (batch->records >= records_max && !s_is_at_end (batch)) {
            storage_refuse (self, batch, out, ZGRID_BUSY, "more records than limits.batch_records");
            return false;
        }
        unsigned count = 0;
        wire_step_t step = WIRE_RECORD;
        const uint8_t *starts[S_GROUP];
        while (count < S_GROUP && (batch->records + count < records_max || s_is_at_end (batch))) {
            starts[count] = batch->reader.at;
            step = s_next (batch, &items[count].request);
            if (step != WIRE_RECORD)
                break;
            s_prepare (self, &items[count++]);
        }
        s_prefetch (self, items, count);
        unsigned executed = s_execute_group (self, batch, items, count, out, reply_max);
        if (executed < count) { // Large values: the rest of the group follows in the next call
            batch->reader.at = starts[executed];
            if (batch->requests) {
                batch->requests -= count - executed;
                batch->request_count += count - executed;
            }
            return true;
        }
        if (step == WIRE_BROKEN)
            s_broken (self, batch, &items[count].request, out);
        if (step != WIRE_RECORD)
            return false;
    }
}

void
storage_refuse (storage_t *self, request_batch_t *batch, buf_t *out, unsigned status, const char *text)
{
    request_t request;
    wire_step_t step;
    while ((step = s_next (batch, &request)) == WIRE_RECORD) {
        self->stats->busy++;
        wire_reply_error (out, request.id, status, text);
    }
    if (step == WIRE_BROKEN)
        s_broken (self, batch, &request, out);
}

//  ------------------------------------------------------------------------------------------------
//  Large entries

static bool
s_is_large (storage_t *self, const request_t *request)
{
    s_item_t item = { .request = *request };
    s_prepare (self, &item);
    if (!item.store)
        return false;
    const entry_t *entry = store_find_hinted (item.store, item.hash, request->key, &item.hint).entry;
    return entry && entry_size (entry) > SLAB_SMALL_MAX;
}

bool
storage_is_slow_for (storage_t *self, const request_t *request)
{
    request_t part;
    if (self->logs.orders_steps && bytes_equal (request->map, intent_map ()))
        return true;
    if (slab_large_blocks (self->pool.heap) == 0)
        return false;
    if (request->op != OP_EXEC && request->op != OP_PROBE)
        return s_is_large (self, request);
    mp_reader_t parts = s_parts_of (request);
    while (wire_next_request (&parts, &part) == WIRE_RECORD)
        if (s_is_large (self, &part))
            return true;
    return false;
}

bool
storage_is_slow (storage_t *self, mp_reader_t records)
{
    request_t request;
    if (slab_large_blocks (self->pool.heap) == 0 && !self->logs.orders_steps)
        return false;
    while (wire_next_request (&records, &request) == WIRE_RECORD)
        if (storage_is_slow_for (self, &request))
            return true;
    return false;
}
