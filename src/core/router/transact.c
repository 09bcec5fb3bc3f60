//  transact: see transact.h.
//  SPDX-License-Identifier: MPL-2.0
#include "transact.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "wire/slot.h"
#include "wire/status.h"
#include "base/key_index.h"
#include "collection/job_list.h"
#include "wire/queue_keys.h"
#include "storage/intent_monitor.h"

#define S_KEEP (1U << 16) // Buffer size that is kept between replies
//  Bounds for what a push adds to the log besides its jobs: split nodes, and a link or a key for each job.
#define S_PUSH_BYTES (3 * PAGE_SIZE_MAX)
#define S_JOB_BYTES 128
#define S_PUSH_SLACK (256U << 10) // Half of what a log entry may exceed limits.value_max by

struct transact {
    transact_config_t config;
    forward_t *forward;
    committer_t *committer;
    uint32_t resolver_asks; // How many of the forwarded records are the resolver's
    uint64_t now;
    buf_t reply;
    hash_secret_t secret;
};

//  ------------------------------------------------------------------------------------------------
//  Validation. EXEC carries on when one of its records fails, so anything that could make a single record
//  fail has to be found before the transaction starts.

typedef struct {
    const view_t *view;
    uint64_t wall;
    uint32_t partition; // Of the last key, plus 1
    bool spread;        // The keys are in several partitions
    bool reads, writes;
    bool has_acks;
    uint64_t push_bytes;
    unsigned status;
    char why[WIRE_ERROR_MAX];
} s_check_t;

static bool
s_fail (s_check_t *check, unsigned status, const char *why)
{
    check->status = status;
    snprintf (check->why, sizeof check->why, "%s", why);
    return false;
}

static bool
s_check_key (s_check_t *check, bytes_t map, bytes_t key)
{
    if (bytes_equal (map, intent_map ()))
        return s_fail (check, ZGRID_MALFORMED, "the map " WIRE_INTENT_MAP " is reserved for the server");
    if (view_map (check->view, map)->mode == MAP_AP)
        return s_fail (check, ZGRID_NOT_IN_AP_MODE, "an AP map has no transactions; use a CP map");
    uint32_t partition = slot_partition (slot_of_key (key), check->view->partitions) + 1;
    check->spread = check->spread || (check->partition && check->partition != partition);
    check->partition = partition;
    return true;
}

static bool
s_check_ttl (s_check_t *check, const options_t *options)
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

static bool
s_check_push (s_check_t *check, const request_t *record, const options_t *options)
{
    const collection_command_t *command = collection_command_of (record->value);
    bool is_push = command == &collection_commands[COLLECTION_RPUSH]
                   || (command == &collection_commands[COLLECTION_LPUSH] && !(options->given & OPT_delay));
    if (!is_push || !(options->given & OPT_queue))
        return s_fail (
            check, ZGRID_MALFORMED,
            "in a transaction, UPDATE must be RPUSH, or LPUSH without a delay, with the option queue");
    collection_op_t push = { 0 };
    buf_t jobs = BUF_INIT;
    bool is_valid = collection_decode (&push, record->value, &jobs);
    buf_clear (&jobs);
    check->push_bytes += record->raw.size + S_PUSH_BYTES
                         + (uint64_t) push.count * (S_JOB_BYTES + record->map.size);
    return is_valid || s_fail (check, push.status, push.error);
}

static bool
s_check_record (s_check_t *check, const request_t *record)
{
    static const struct {
        value_kind_t value;
        uint64_t options;
        const char *usage;
    } forms[OP_LIMIT] = {
        [OP_GET] = { VALUE_NIL, OPT_watch | OPT_withttl,
                     "in a transaction, GET takes no value, and only the options watch and withttl" },
        [OP_PUT] = { VALUE_BYTES, OPT_TTLS | OPT_keepttl,
                     "in a transaction, PUT takes a bin or str value, and only TTL options" },
        [OP_DEL] = { VALUE_NIL, 0, "in a transaction, DEL takes no value and no options" },
        [OP_UPDATE] = { VALUE_TREE, OPT_queue | OPT_delay,
                        "in a transaction, UPDATE takes an array, and only the options queue and delay" },
        [OP_ACK] = { VALUE_BYTES, 0, "in a transaction, ACK takes a receipt and no options" },
    };
    options_t options;
    const char *why;
    if (record->faulty)
        return s_fail (check, record->faulty == ZGRID_TOOBIG ? ZGRID_TOOBIG : ZGRID_MALFORMED, record->fault);
    check->reads = check->reads || record->op == OP_GET;
    check->writes = check->writes || record->op != OP_GET;
    check->has_acks = check->has_acks || record->op == OP_ACK;
    if (!forms[record->op].usage || (check->reads && check->writes))
        return s_fail (check, ZGRID_MALFORMED,
                       "a transaction must contain either only PUT, DEL, pushes and ACK, or only GET");
    if (!record->has_key)
        return s_fail (check, ZGRID_MALFORMED, "the key is missing");
    if (!options_decode (record->options, &options, &why))
        return s_fail (check, ZGRID_MALFORMED, why);
    if (record->value.kind != forms[record->op].value || options.unknown
        || options.given & ~(forms[record->op].options | OPT_must))
        return s_fail (check, ZGRID_MALFORMED, forms[record->op].usage);
    return (record->op != OP_UPDATE || s_check_push (check, record, &options))
           && s_check_ttl (check, &options) && s_check_key (check, record->map, record->key);
}

//  A push would fail after the decision if an earlier record had stored a string in its place.
static bool
s_check_queue_keys (s_check_t *check, const commit_request_t *commit, const hash_secret_t *secret)
{
    key_index_t strings = { .secret = secret };
    mp_reader_t reader = mp_of (commit->records.bytes);
    request_t record;
    while (!check->status && wire_next_request (&reader, &record) == WIRE_RECORD) {
        uint32_t map = (uint32_t) hash_key (secret, record.map);
        bytes_t key = queue_key_of_schedule (record.key);
        bool is_string = key_index_find (&strings, map, key) != KEY_INDEX_NONE;
        if (record.op == OP_UPDATE && is_string)
            s_fail (check, ZGRID_WRONGTYPE, "the transaction stores a string under the key of a queue");
        else if (record.op == OP_PUT && !is_string && !key_index_add (&strings, map, key, 0))
            s_fail (check, ZGRID_BUSY, "out of memory");
    }
    key_index_clear (&strings);
    return !check->status;
}

static bool
s_check_lists (s_check_t *check, const commit_request_t *commit)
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

//  Fills in the lists of `commit`.
static bool
s_check (const transact_t *self, s_check_t *check, const request_t *request, commit_request_t *commit)
{
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t parts;
    const view_t *view = forward_view (self->forward);
    if (!view || view->level < TRANSACT_LEVEL)
        return s_fail (
            check, ZGRID_BADOP,
            "transactions need format level 3; upgrade all members and run 'zgrid upgrade finish'");
    if (request->value.kind != VALUE_TREE || !mp_array (&reader, &parts) || parts != 2
        || !intent_read_list (&reader, &commit->conditions) || !intent_read_list (&reader, &commit->records))
        return s_fail (check, ZGRID_MALFORMED, "the value must be an array of conditions and requests");
    if (commit->conditions.count > TRANSACT_ITEMS_MAX || commit->records.count > TRANSACT_ITEMS_MAX)
        return s_fail (check, ZGRID_TOOBIG,
                       "a transaction may have at most 10,000 conditions and 10,000 records; split it up");
    //  Each step must fit into a frame, and a preparation contains the conditions twice.
    uint64_t size = commit->records.bytes.size + 2 * commit->conditions.bytes.size;
    if (size <= self->config.value_max && !s_check_lists (check, commit))
        return false;
    commit->options |= check->has_acks ? OPT_acks : 0;
    if ((check->push_bytes || commit->options) && view->level < FEATURE_JOBS)
        return s_fail (check, ZGRID_BADOP,
                       "queues and fences in transactions need release 0.4 on all members; "
                       "then run `zgrid upgrade finish`");
    size += check->push_bytes > S_PUSH_SLACK ? check->push_bytes - S_PUSH_SLACK : 0;
    if (size <= self->config.value_max)
        return !check->push_bytes || s_check_queue_keys (check, commit, &self->secret);
    check->status = ZGRID_TOOBIG;
    snprintf (check->why, sizeof check->why,
              "transaction of %" PRIu64 " bytes is too large; limits.value_max is %" PRIu64, size,
              self->config.value_max);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Functions for the committer

static bool
s_ask (void *arg, const commit_ask_t *ask, uint64_t tag)
{
    transact_t *self = arg;
    bool sent = forward_step (self->forward, ask, tag, self->now);
    self->resolver_asks += sent && tag < COMMITTER_RESOLVER_TAGS;
    return sent;
}

static void
s_step_replied (void *arg, uint64_t tag, const reply_t *reply)
{
    transact_t *self = arg;
    self->resolver_asks -= tag < COMMITTER_RESOLVER_TAGS;
    committer_reply (self->committer, tag, reply, self->now);
}

static void
s_answer (void *arg, committer_caller_t caller, const reply_t *outcome)
{
    transact_t *self = arg;
    char why[WIRE_ERROR_MAX];
    buf_reset (&self->reply);
    if (outcome->status != ZGRID_OK) {
        wire_reply_text (outcome, why);
        wire_reply_error (&self->reply, caller.number, outcome->status, why[0] ? why : NULL);
    } else if (outcome->value.bytes.size > self->config.value_max)
        wire_reply_error (&self->reply, caller.number, ZGRID_TOOBIG,
                          "the replies together are longer than limits.value_max; read fewer keys");
    else {
        //  Conditions alone yield an empty array, which takes one byte.
        value_t value = outcome->value.bytes.size > 1 ? outcome->value : value_nil ();
        wire_reply (&self->reply, caller.number, ZGRID_OK, value, 0, NULL);
    }
    if (!self->reply.failed) // Otherwise the record runs into its deadline
        forward_give (self->forward, caller.number, buf_bytes (&self->reply), self->now);
    buf_trim (&self->reply, S_KEEP);
}

//  ------------------------------------------------------------------------------------------------
//  Requests and time

void
transact_record (transact_t *self, group_t *group, const request_t *request, const options_t *options,
                 uint64_t now, uint64_t wall)
{
    s_check_t check = { .view = forward_view (self->forward), .wall = wall };
    committer_job_t job = { .expires = true };
    const char *why;
    job.request.options = options->given & OPT_fence;
    job.request.fence = job.request.options ? options->fence : 0;
    self->now = now;
    bool valid = forward_check_session (options, &why) ? s_check (self, &check, request, &job.request)
                                                       : s_fail (&check, ZGRID_MALFORMED, why);
    if (!valid || !check.partition) { // An empty transaction succeeds
        wire_reply_error (forward_replies (group), request->id, check.status, valid ? NULL : check.why);
        forward_answered (group, 1);
        return;
    }
    job.request.brief = check.writes;
    job.queues = check.spread; // A single EXEC holds no locks, so nothing is gained by waiting
    job.caller.number = forward_transaction (self->forward, group, request, options, &job.request, now);
    if (job.caller.number && !committer_submit (self->committer, &job, now))
        s_answer (self, job.caller, &(reply_t) { .status = ZGRID_BUSY });
}

void
transact_follow_view (transact_t *self)
{
    committer_set_view (self->committer, forward_view (self->forward));
}

void
transact_resolve (transact_t *self, bytes_t report)
{
    mp_reader_t reader = mp_of (report);
    bytes_t key;
    bool is_orphan;
    while (forward_view (self->forward) && intent_monitor_read (&reader, &key, &is_orphan))
        committer_resolve (self->committer, key, is_orphan);
}

uint64_t
transact_turn (transact_t *self, uint64_t now)
{
    self->now = now;
    forward_take_step_replies (self->forward, s_step_replied, self, now);
    uint64_t resolver = committer_turn (self->committer, now);
    uint64_t next = forward_turn (self->forward, now);
    if (forward_has_step_replies (self->forward))
        return 0;
    return resolver < next ? resolver : next;
}

bool
transact_is_drained (const transact_t *self)
{
    return committer_is_idle (self->committer) && forward_count (self->forward) <= self->resolver_asks;
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

transact_t *
transact_new (const transact_config_t *config, forward_t *forward)
{
    transact_t *self = mem_alloc_zero (1, sizeof (transact_t));
    if (!self)
        return NULL;
    self->config = *config;
    self->forward = forward;
    const uint64_t seed[HASH_SEED_SIZE / sizeof (uint64_t)] = { config->committer.random };
    hash_secret (&self->secret, (const uint8_t *) seed);
    self->committer = committer_new (&config->committer, &(committer_port_t) { self, s_ask, s_answer, NULL });
    if (!self->committer)
        transact_destroy (&self);
    return self;
}

void
transact_destroy (transact_t **self_p)
{
    transact_t *self = *self_p;
    if (!self)
        return;
    committer_destroy (&self->committer);
    buf_clear (&self->reply);
    mem_free (self);
    *self_p = NULL;
}
