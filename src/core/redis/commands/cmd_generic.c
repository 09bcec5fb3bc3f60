//  cmd_generic: commands for keys with any value: RENAME, COPY, OBJECT, MEMORY, WAIT.
//  SPDX-License-Identifier: MPL-2.0

#include <zgrid_error.h>

#include "protocol/slot.h"
#include "redis/topology/cluster_redirect.h"
#include "redis/connection/collection_reply.h"
#include "commands.h"
#include "redis/scripting/evaluation.h"
#include "redis/transactions/optimistic.h"
#include "redis/connection/far_expiry.h"
#include "base/text/args.h"
#include "replacement.h"
#include "data/partition/log_entry.h"

#define S_TRIES 1000

//  ------------------------------------------------------------------------------------------------
//  RENAME and COPY use one operation if both keys are in one partition. Otherwise they read the value, and
//  store it under the other key optimistically (optimistic.h). In maps in ap mode, and while some members
//  know no transactions across partitions, reading, storing and removing are separate steps.

typedef struct {
    optimistic_t attempt; // Set up only across partitions
    bool nx, copies;
    bool must_persist; // The separate steps have to remove a default TTL from the destination
    uint32_t database; // Destination
    unsigned tries;
} s_way_t;

static void
s_read (redis_request_t *request);

//  Replies in the form of RENAME, RENAMENX or COPY. done false: the destination exists.
static void
s_reply_end (redis_request_t *request, bool done)
{
    const s_way_t *way = request_state (request, sizeof (s_way_t));
    if (way->nx || way->copies)
        request_int (request, done);
    else
        request_ok (request);
}

static void
s_removed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_way_t *way = request_state (request, sizeof (s_way_t));
    (void) mark;
    if (reply->status == ZGRID_MISMATCH && ++way->tries < S_TRIES) {
        way->nx = false; // The destination exists now because of this command
        s_read (request);
    } else if (reply->status == ZGRID_OK || reply->status == ZGRID_NOTFOUND)
        s_reply_end (request, true);
    else
        request_fail_status (request, reply);
}

//  mark: the version that was read
static void
s_stored (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_way_t *way = request_state (request, sizeof (s_way_t));
    if (reply->status == ZGRID_EXISTS)
        s_reply_end (request, false);
    else if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND)
        request_fail_status (request, reply);
    else if (way->must_persist) {
        grid_request_t record = { .op = OP_PERSIST,
                                  .map = buf_bytes (request_scratch (request)),
                                  .key = request_arg (request, 2),
                                  .has_key = true };
        way->must_persist = false;
        request_send (request, &record, s_stored, mark);
    } else if (way->copies)
        s_reply_end (request, true);
    else {
        options_t options = { .given = OPT_ifversion, .ifversion = mark };
        grid_request_t record = { OP_DEL, request_map (request), request_arg (request, 1),
                                  true,   value_nil (),          &options };
        request_send (request, &record, s_removed, 0);
    }
}

static void
s_reply_missing (redis_request_t *request)
{
    const s_way_t *way = request_state (request, sizeof (s_way_t));
    if (way->copies)
        request_int (request, 0);
    else
        request_fail (request, "ERR no such key");
}

static void
s_got (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_way_t *way = request_state (request, sizeof (s_way_t));
    meta_t meta;
    options_t options = { .given = 0 };
    (void) mark;
    if (reply->status == ZGRID_NOTFOUND) {
        s_reply_missing (request);
        return;
    }
    if (reply->status != ZGRID_OK || !meta_decode (reply->meta, &meta)) {
        request_fail_status (request, reply);
        return;
    }
    if (!request_map_of (request, way->database, request_scratch (request))) {
        request_fail (request, REDIS_OOM);
        return;
    }
    if (meta.given & META_ttl && meta.ttl > 0) {
        options.given |= OPT_px;
        options.time = (uint64_t) meta.ttl;
    } else
        way->must_persist = request_default_ttl (request, way->database) != 0;
    options.given |= way->nx ? OPT_nx : 0;
    grid_request_t record = {
        OP_PUT, buf_bytes (request_scratch (request)), request_arg (request, 2), true, reply->value, &options
    };
    request_send (request, &record, s_stored, reply->version);
}

static void
s_read (redis_request_t *request)
{
    options_t options = { .given = OPT_withttl };
    grid_request_t record = { OP_GET, request_map (request), request_arg (request, 1),
                              true,   value_nil (),          &options };
    request_send (request, &record, s_got, 0);
}

static void
s_same (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_NOTFOUND)
        request_fail (request, "ERR no such key");
    else if (reply->status == ZGRID_OK)
        s_reply_end (request, false);
    else
        request_fail_status (request, reply);
}

static bool
s_same_partition (const redis_request_t *request)
{
    uint32_t partitions = request_config (request)->partitions;
    return slot_partition (slot_of_key (request_arg (request, 1)), partitions)
           == slot_partition (slot_of_key (request_arg (request, 2)), partitions);
}

static void
s_moved (redis_request_t *request, const reply_t *reply, uint64_t may_use_pieces)
{
    const s_way_t *way = request_state (request, sizeof (s_way_t));
    if (reply->status == ZGRID_TOOBIG && may_use_pieces)
        evaluation_run_command (request, NULL);
    else if (reply->status == ZGRID_NOT_IN_AP_MODE && way->copies && !way->nx && !request_in_multi (request))
        s_read (request); // Maps in ap mode cannot do this atomically
    else if (reply->status == ZGRID_NOTFOUND)
        s_reply_missing (request);
    else if (reply->status == ZGRID_OK || reply->status == ZGRID_EXISTS)
        s_reply_end (request, reply->status == ZGRID_OK);
    else
        request_fail_status (request, reply);
}

static void
s_move (redis_request_t *request)
{
    const s_way_t *way = request_state (request, sizeof (s_way_t));
    options_t options = { .given = way->nx ? OPT_nx : 0 };
    if (way->database != request_database (request)) {
        if (!request_map_of (request, way->database, request_scratch (request))) {
            request_fail (request, REDIS_OOM);
            return;
        }
        options.given |= OPT_into;
        options.into = buf_bytes (request_scratch (request));
    }
    grid_request_t record = { way->copies ? OP_COPY : OP_RENAME,
                              request_map (request),
                              request_arg (request, 1),
                              true,
                              value_bytes (request_arg (request, 2)),
                              &options };
    reply_t reply;
    //  A plain MULTI has no sandbox to fall back on.
    bool may_use_pieces = request_in_sandbox (request) || !request_in_multi (request);
    options.given |= may_use_pieces ? OPT_nodes : 0;
    if (!request_in_sandbox (request))
        request_send (request, &record, s_moved, may_use_pieces);
    else if (replacement_move (request, &record, &reply))
        s_moved (request, &reply, 0);
}

//  The source is the first key. The destination is the second, and is only read if it must not exist.
static void
s_compute (optimistic_t *attempt)
{
    const s_way_t *way = (s_way_t *) attempt;
    redis_request_t *request = attempt->request;
    const read_key_t *source = &attempt->keys.keys[0];
    int64_t ttl = read_key_ttl (source, request_moment (request).wall);
    options_t options = request_with_cause (far_expiry_keep_ttl (ttl), way->copies ? OP_COPY : OP_RENAME);
    options_t renamed = request_with_cause ((options_t) { 0 }, OP_RENAME);
    value_t value = value_bytes (buf_bytes (&source->value));
    buf_t *map = request_scratch (request);
    int64_t number;
    options.given |= way->nx ? OPT_whole : 0; // A queue without an entry keeps its jobs
    //  Only a sandbox can read all nodes of a collection, or move a value that exceeds the limit.
    if (source->is_collection || source->value.size > request_config (request)->value_max) {
        optimistic_end (attempt);
        evaluation_run_command (request, NULL);
        return;
    }
    if (source->is_integer && word_int (value.bytes, &number))
        value = value_int (number);
    if (source->version && !(way->nx && attempt->keys.keys[1].version)) {
        attempt->changes.records.failed = !request_map_of (request, way->database, map);
        grid_request_t put = { OP_PUT, buf_bytes (map), request_arg (request, 2), true, value, &options },
                       removal = { OP_DEL, request_map (request), request_arg (request, 1),
                                   true,   value_nil (),          &renamed };
        exec_value_record (&attempt->changes, &put);
        options_t step = request_with_cause ((options_t) { 0 }, LOG_CAUSE_STEP);
        if (ttl < 0) // The PUT would give it the map's default TTL
            exec_value_record (&attempt->changes,
                               &(grid_request_t) { OP_PERSIST, put.map, put.key, true, value_nil (), &step });
        if (!way->copies)
            exec_value_record (&attempt->changes, &removal);
    }
    optimistic_commit (attempt);
}

static void
s_finish (optimistic_t *attempt, const reply_t *outcome)
{
    reply_t reply = *outcome;
    if (reply.status == ZGRID_OK && attempt->changes.records_count == 0)
        reply.status = attempt->keys.keys[0].version ? ZGRID_EXISTS : ZGRID_NOTFOUND;
    s_moved (attempt->request, &reply, 0);
}

static void
s_move_optimistically (redis_request_t *request)
{
    static const optimistic_ops_t ops = { .compute = s_compute, .finish = s_finish };
    s_way_t asked = *(s_way_t *) request_state (request, sizeof (s_way_t));
    s_way_t *way = optimistic_new (request, &ops, sizeof (s_way_t));
    if (!way)
        return;
    asked.attempt = way->attempt;
    *way = asked;
    optimistic_declare (&way->attempt, request_database (request), request_arg (request, 1));
    if (way->nx)
        optimistic_declare (&way->attempt, way->database, request_arg (request, 2));
    optimistic_start (&way->attempt, optimistic_queue_of (&way->attempt, request_arg (request, 1)));
}

static void
s_go (redis_request_t *request)
{
    if (!request_keep (request))
        return;
    if (s_same_partition (request))
        s_move (request);
    else if (cluster_spans (request))
        s_move_optimistically (request);
    else
        s_read (request);
}

static void
s_rename (redis_request_t *request, bool nx)
{
    s_way_t *way = request_state (request, sizeof (s_way_t));
    if (!way)
        return;
    way->nx = nx;
    way->database = request_database (request);
    if (bytes_equal (request_arg (request, 1), request_arg (request, 2))) {
        grid_request_t record = { OP_EXISTS, request_map (request), request_arg (request, 1),
                                  true,      value_nil (),          NULL };
        request_send (request, &record, s_same, 0);
    } else
        s_go (request);
}

void
cmd_rename (redis_request_t *request)
{
    s_rename (request, false);
}

void
cmd_renamenx (redis_request_t *request)
{
    s_rename (request, true);
}

void
cmd_copy (redis_request_t *request)
{
    s_way_t *way = request_state (request, sizeof (s_way_t));
    int64_t database;
    if (!way)
        return;
    way->copies = way->nx = true;
    way->database = request_database (request);
    for (uint32_t at = 3; at < request_count (request); at++) {
        bytes_t word = request_arg (request, at);
        if (word_is (word, "REPLACE"))
            way->nx = false;
        else if (word_is (word, "DB") && at + 1 < request_count (request)) {
            if (!word_int (request_arg (request, ++at), &database)) {
                request_fail_integer (request);
                return;
            }
            if (database < 0 || database >= (int64_t) request_config (request)->databases) {
                request_fail (request, "ERR DB index is out of range");
                return;
            }
            way->database = (uint32_t) database;
        } else {
            request_fail_syntax (request);
            return;
        }
    }
    if (way->database == request_database (request)
        && bytes_equal (request_arg (request, 1), request_arg (request, 2)))
        request_fail (request, "ERR source and destination objects are the same");
    else
        s_go (request);
}

//  ------------------------------------------------------------------------------------------------
//  OBJECT, MEMORY

//  As in Redis, examining a key is not an access.
static void
s_peek (redis_request_t *request, grid_request_t record, redis_reply_fn *then, uint64_t mark)
{
    static const options_t peek = { .given = OPT_peek };
    record.options = &peek;
    request_send (request, &record, then, mark);
}

static void
s_peek_at_value (redis_request_t *request, redis_reply_fn *then, uint64_t mark)
{
    grid_request_t get = { OP_GET, request_map (request), request_arg (request, 2),
                           true,   value_nil (),          nullptr };
    s_peek (request, get, then, mark);
}

//  The encoding that Redis would use: int, embstr or raw.
static void
s_encoding (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    int64_t number;
    (void) mark;
    if (reply->status == ZGRID_NOTFOUND)
        resp_write_nil (request_writer (request));
    else if (reply_found_collection (reply))
        resp_write_text (request_writer (request), bytes_is (reply->value.bytes, "list")     ? "quicklist"
                                                   : bytes_is (reply->value.bytes, "zset")   ? "skiplist"
                                                   : bytes_is (reply->value.bytes, "stream") ? "stream"
                                                                                             : "hashtable");
    else if (reply->status != ZGRID_OK) {
        request_fail_status (request, reply);
        return;
    } else if (reply->value.kind == VALUE_INT || word_int (reply->value.bytes, &number))
        resp_write_text (request_writer (request), "int");
    else
        resp_write_text (request_writer (request), reply->value.bytes.size <= 44 ? "embstr" : "raw");
    request_done (request);
}

void
cmd_object_encoding (redis_request_t *request)
{
    s_peek_at_value (request, s_encoding, 0);
}

//  Sends an operation that does not count as an access.
static void
s_inspect (redis_request_t *request, op_t op, redis_reply_fn *then, uint64_t mark)
{
    grid_request_t record = { op, request_map (request), request_arg (request, 2), true, value_nil (), NULL };
    request_send (request, &record, then, mark);
}

//  An existing key has one reference. mark: it is not asked for references, but for its idle time.
static void
s_inspected (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    if (reply->status == ZGRID_NOTFOUND) {
        resp_write_nil (request_writer (request));
        request_done (request);
    } else if (reply->status != ZGRID_OK)
        request_fail_status (request, reply);
    else if (!mark)
        request_int (request, 1);
    else
        request_int (request, reply->value.kind == VALUE_INT ? reply->value.integer / 1000 : 0);
}

void
cmd_object_refcount (redis_request_t *request)
{
    s_inspect (request, OP_EXISTS, s_inspected, 0);
}

void
cmd_object_idletime (redis_request_t *request)
{
    s_inspect (request, OP_IDLE, s_inspected, 1);
}

//  There is no access counter: existing keys get the error of a server without an LFU policy.
static void
s_frequency (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_NOTFOUND) {
        resp_write_nil (request_writer (request));
        request_done (request);
    } else if (reply->status == ZGRID_OK)
        request_fail (
            request, "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note "
                     "that when switching between policies at runtime LRU and LFU data will take some time "
                     "to adjust.");
    else
        request_fail_status (request, reply);
}

void
cmd_object_freq (redis_request_t *request)
{
    s_inspect (request, OP_EXISTS, s_frequency, 0);
}

void
cmd_object_help (redis_request_t *request)
{
    static const char *const lines[] = {
        "ENCODING <key>", "    Return the encoding that Redis would use.",
        "FREQ <key>",     "    Not supported: access frequency is not tracked.",
        "IDLETIME <key>", "    Seconds since the key was last used.",
        "REFCOUNT <key>", "    Return 1 if the key exists."
    };
    request_help (request, "OBJECT", lines, sizeof lines / sizeof lines[0]);
}

#define S_ENTRY_BYTES 32 // Approximate overhead of an entry besides key and value (doc/benchmarks.md)

static void
s_usage (redis_request_t *request, const reply_t *reply, uint64_t key_size)
{
    if (reply_found_collection (reply)) {
        grid_request_t record = collection_record (request, COLLECTION_USAGE, request_arg (request, 2), NULL,
                                                   0, request_scratch (request));
        s_peek (request, record, request_reply_int, 0);
        return;
    }
    if (reply->status == ZGRID_NOTFOUND)
        resp_write_nil (request_writer (request));
    else if (reply->status == ZGRID_OK)
        resp_write_int (request_writer (request),
                        (int64_t) (key_size + S_ENTRY_BYTES
                                   + (reply->value.kind == VALUE_BYTES ? reply->value.bytes.size : 8)));
    else {
        request_fail_status (request, reply);
        return;
    }
    request_done (request);
}

void
cmd_memory_usage (redis_request_t *request)
{
    uint32_t count = request_count (request);
    int64_t samples;
    if (count != 3 && (count != 5 || !word_is (request_arg (request, 3), "SAMPLES")))
        request_fail_syntax (request);
    else if (count == 5 && !word_int (request_arg (request, 4), &samples))
        request_fail_integer (request);
    else if (count == 5 && samples < 0)
        request_fail_syntax (request);
    else if (request_keep (request))
        s_peek_at_value (request, s_usage, request_arg (request, 2).size);
}

void
cmd_memory_help (redis_request_t *request)
{
    static const char *const lines[] = { "USAGE <key> [SAMPLES <count>]",
                                         "    Estimate the memory usage of a key." };
    request_help (request, "MEMORY", lines, sizeof lines / sizeof lines[0]);
}
