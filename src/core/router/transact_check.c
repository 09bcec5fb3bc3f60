//  transact_check: see transact_check.h.
//  SPDX-License-Identifier: MPL-2.0
#include "transact_check.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/key_index.h"
#include "data/collections/job_list.h"
#include "data/collections/collection_impl.h"
#include "protocol/queue_keys.h"
#include "protocol/slot.h"
#include "protocol/status.h"

//  Bounds for what a push adds to the log besides its jobs: split nodes, and a link or a key for each job.
#define S_PUSH_BYTES (3 * PAGE_SIZE_MAX)
#define S_JOB_BYTES 128
#define S_PUSH_SLACK (256U << 10) // Half of what a log entry may exceed limits.value_max by

static bool
s_fail (transact_check_t *check, unsigned status, const char *why)
{
    check->status = status;
    snprintf (check->why, sizeof check->why, "%s", why);
    return false;
}

static bool
s_check_key (transact_check_t *check, bytes_t map, bytes_t key)
{
    if (bytes_equal (map, intent_map ()))
        return s_fail (check, ZGRID_MALFORMED, "the map " WIRE_INTENT_MAP " is reserved for the server");
    if (view_map (check->view, map)->mode == MAP_AP)
        return s_fail (check, ZGRID_NOT_IN_AP_MODE, "an AP map has no transactions; use a CP map");
    uint32_t partition = slot_partition (slot_of_key (key), check->view->partitions) + 1;
    check->spread = check->spread || (check->partition && check->partition != partition);
    if (!check->partition || partition < check->partition)
        check->partition = partition;
    return true;
}

static bool
s_check_ttl (transact_check_t *check, const options_t *options)
{
    if (!(options->given & OPT_TTLS))
        return true;
    bool absolute = options->given & (OPT_exat | OPT_pxat);
    uint64_t longest = WIRE_TTL_MAX + (absolute ? check->wall : 0);
    if (!absolute && options->time == 0)
        return s_fail (check, ZGRID_MALFORMED, "the TTL must be greater than 0");
    if (options->time > (options->given & (OPT_ex | OPT_exat) ? longest / 1000 : longest))
        return s_fail (check, ZGRID_TOOBIG, "the TTL is longer than 100 years");
    return true;
}

//  A trial must predict the real execution, so a command may not depend on chance or on the clock.
static void
s_check_predictable (transact_check_t *check, const collection_op_t *op)
{
    collection_command_id_t id = (collection_command_id_t) (op->command - collection_commands);
    if (id == COLLECTION_XADD) {
        uint32_t at = stream_id_position (op->args, op->count);
        *(at < op->count && bytes_is (op->args[at], "*") ? &check->has_clock_ids
                                                         : &check->has_given_ids) = true;
        if (check->has_clock_ids && check->has_given_ids)
            s_fail (check, ZGRID_MALFORMED, "in a transaction, either all XADDs use the ID * or none does");
        return;
    }
    bool is_allowed = op->command->type == COLLECTION_STREAM
                          ? id == COLLECTION_XDEL || id == COLLECTION_XTRIM || id == COLLECTION_XACK
                          : id != COLLECTION_SPOP && id != COLLECTION_UNPACK;
    if (!is_allowed) {
        check->status = ZGRID_MALFORMED;
        snprintf (check->why, sizeof check->why, "%s cannot be part of a transaction; send it separately",
                  op->command->name);
    }
}

static bool
s_check_update (transact_check_t *check, const request_t *record, const options_t *options)
{
    collection_op_t op = { 0 };
    buf_t words = BUF_INIT;
    if (!collection_decode (&op, record->value, &words))
        s_fail (check, op.status, op.error);
    else if (op.command->access == ACCESS_READS)
        s_fail (check, ZGRID_MALFORMED, "this command only reads; send it with QUERY");
    else if (options->given & OPT_delay && op.command != &collection_commands[COLLECTION_RPUSH])
        s_fail (check, ZGRID_MALFORMED, "the option delay needs RPUSH and the option queue");
    else if (intent_is_push (record))
        check->push_bytes += record->raw.size + S_PUSH_BYTES
                             + (uint64_t) op.count * (S_JOB_BYTES + record->map.size);
    else
        s_check_predictable (check, &op);
    buf_clear (&words);
    return !check->status;
}

#define S_NIL (1U << VALUE_NIL)
#define S_BYTES (1U << VALUE_BYTES)
#define S_TREE (1U << VALUE_TREE)
#define S_NUMBER (1U << VALUE_INT | 1U << VALUE_REAL | S_BYTES)
#define S_TTL (OPT_ex | OPT_px | OPT_keepttl)
#define S_INCREMENT (S_TTL | OPT_initial | OPT_newttl)
#define S_INCREMENT_USAGE "a number, and only the options initial, ex, px and newttl"

static const struct {
    unsigned values; // A bit for each value_kind_t
    option_set_t options;
    const char *usage;
} s_forms[OP_LIMIT] = {
    [OP_GET] = { S_NIL, OPT_watch | OPT_withttl, "no value, and only the options watch and withttl" },
    [OP_EXISTS] = { S_NIL, OPT_watch, "no value, and only the option watch" },
    [OP_QUERY] = { S_TREE, 0, "an array and no options" },
    [OP_PUT] = { S_BYTES, OPT_TTLS | OPT_keepttl, "a bin or str value, and only TTL options" },
    [OP_DEL] = { S_NIL, 0, "no value and no options" },
    [OP_INCR] = { S_NUMBER | S_NIL, S_INCREMENT, S_INCREMENT_USAGE },
    [OP_DECR] = { S_NUMBER | S_NIL, S_INCREMENT, S_INCREMENT_USAGE },
    [OP_INCRBYFLOAT] = { S_NUMBER, S_INCREMENT, S_INCREMENT_USAGE },
    [OP_UPDATE] = { S_TREE, S_TTL | OPT_queue | OPT_delay,
                    "an array, and only the options queue, delay, ex and px" },
    [OP_ACK] = { S_BYTES, 0, "a receipt and no options" },
    [OP_HELD] = { S_NUMBER, 0, "a token and no options" },
    [OP_CLAIM] = { S_NUMBER | S_NIL, OPT_px | OPT_release, "an age, and only the options px and release" },
};

//  A mirror repeats writes that its source has made predictable, and the trial of each part checks the rest.
static bool
s_is_from_mirror (const request_t *record)
{
    options_t options;
    const char *why;
    return op_has_trait (record->op, TRAIT_ENTRY) && !op_has_trait (record->op, TRAIT_COPIES)
           && op_info (record->op)->writes && record->has_key
           && options_decode (record->options, &options, &why) && options.given & OPT_mirror;
}

static bool
s_check_record (transact_check_t *check, const request_t *record)
{
    options_t options;
    const char *why;
    if (record->faulty)
        return s_fail (check, record->faulty == ZGRID_TOOBIG ? ZGRID_TOOBIG : ZGRID_MALFORMED, record->fault);
    const op_info_t *info = op_info (record->op);
    check->reads = check->reads || (!info->writes && record->op != OP_HELD);
    check->writes = check->writes || info->writes;
    check->claims += record->op == OP_CLAIM;
    check->has_acks = check->has_acks || record->op == OP_ACK;
    if (!check->reads && s_is_from_mirror (record))
        return s_check_key (check, record->map, record->key);
    if (!s_forms[record->op].usage || (check->reads && check->writes))
        return s_fail (check, ZGRID_MALFORMED,
                       "a transaction must contain either only PUT, DEL, increments, UPDATE and ACK, "
                       "or only GET, EXISTS and QUERY");
    if (!record->has_key)
        return s_fail (check, ZGRID_MALFORMED, "the key is missing");
    if (!options_decode (record->options, &options, &why))
        return s_fail (check, ZGRID_MALFORMED, why);
    if (!(s_forms[record->op].values & 1U << record->value.kind) || options.unknown
        || options.given & ~(s_forms[record->op].options | OPT_must)) {
        check->status = ZGRID_MALFORMED;
        snprintf (check->why, sizeof check->why, "in a transaction, %s takes %s", info->name,
                  s_forms[record->op].usage);
        return false;
    }
    return (record->op != OP_UPDATE || s_check_update (check, record, &options))
           && s_check_ttl (check, &options) && s_check_key (check, record->map, record->key);
}

//  A push would fail after the decision if an earlier record had stored a string in its place.
static bool
s_check_queue_keys (transact_check_t *check, const commit_request_t *commit, const hash_secret_t *secret)
{
    key_index_t strings = { .secret = secret };
    mp_reader_t reader = mp_of (commit->records.bytes);
    request_t record;
    while (!check->status && wire_next_request (&reader, &record) == WIRE_RECORD) {
        uint32_t map = (uint32_t) hash_key (secret, record.map);
        bytes_t key = queue_key_of_schedule (record.key);
        bool is_string = key_index_find (&strings, map, key) != KEY_INDEX_NONE;
        if (is_string && intent_is_push (&record))
            s_fail (check, ZGRID_WRONGTYPE, "the transaction stores a string under the key of a queue");
        else if (record.op == OP_PUT && !is_string && !key_index_add (&strings, map, key, 0))
            s_fail (check, ZGRID_BUSY, "out of memory");
    }
    key_index_clear (&strings);
    return !check->status;
}

static bool
s_check_lists (transact_check_t *check, const commit_request_t *commit)
{
    mp_reader_t reader = mp_of (commit->conditions.bytes);
    bytes_t map, key;
    request_t record;
    for (uint32_t at = 0; at < commit->conditions.count; at++) {
        if (!intent_next_condition (&reader, &map, &key))
            return s_fail (check, ZGRID_MALFORMED, "a condition must be an array of map, key and version");
        if (!s_check_key (check, map, key))
            return false;
    }
    reader = mp_of (commit->records.bytes);
    for (uint32_t at = 0; at < commit->records.count; at++) {
        if (wire_next_request (&reader, &record) != WIRE_RECORD)
            return s_fail (check, ZGRID_MALFORMED, "cannot parse a record of the transaction");
        if (!s_check_record (check, &record))
            return false;
    }
    return true;
}

bool
transact_check (transact_check_t *check, const request_t *request, commit_request_t *commit)
{
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t parts;
    if (!check->view)
        return s_fail (check, ZGRID_TRYAGAIN, "this node has not joined a cluster yet");
    if (request->value.kind != VALUE_TREE || !mp_array (&reader, &parts) || parts != 2
        || !intent_read_list (&reader, &commit->conditions) || !intent_read_list (&reader, &commit->records))
        return s_fail (check, ZGRID_MALFORMED, "the value must be an array of conditions and requests");
    if (commit->conditions.count > TRANSACT_ITEMS_MAX || commit->records.count > TRANSACT_ITEMS_MAX)
        return s_fail (check, ZGRID_TOOBIG, TRANSACT_TOO_MANY);
    //  Each step must fit into a frame, and a preparation contains the conditions twice.
    uint64_t size = commit->records.bytes.size + 2 * commit->conditions.bytes.size;
    if (size <= check->value_max && !s_check_lists (check, commit))
        return false;
    if (check->claims && (check->claims != commit->records.count || commit->conditions.count))
        return s_fail (check, ZGRID_MALFORMED, "a transaction with CLAIM must contain nothing else");
    commit->options |= check->has_acks ? OPT_acks : 0;
    size += check->push_bytes > S_PUSH_SLACK ? check->push_bytes - S_PUSH_SLACK : 0;
    if (size <= check->value_max)
        return !check->push_bytes || s_check_queue_keys (check, commit, check->secret);
    check->status = ZGRID_TOOBIG;
    check->reason = REFUSAL_VALUE_MAX;
    snprintf (check->why, sizeof check->why,
              "transaction of %" PRIu64 " bytes is too large; limits.value_max is %" PRIu64, size,
              check->value_max);
    return false;
}
