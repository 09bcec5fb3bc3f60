//  transact: see transact.h.
//  SPDX-License-Identifier: MPL-2.0
#include "transact.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "wire/slot.h"
#include "wire/status.h"

#define S_KEEP (1U << 16) // Buffer size that is kept between replies
#define S_TIMES (OPT_ex | OPT_px | OPT_exat | OPT_pxat)

struct transact {
    transact_config_t config;
    forward_t *forward;
    committer_t *committer;
    uint32_t resolver_asks; // How many of the forwarded records are the resolver's
    uint64_t now;
    buf_t reply;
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
    if (!(options->given & S_TIMES))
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
s_check_record (s_check_t *check, const request_t *record)
{
    options_t options;
    const char *why;
    uint64_t allowed = record->op == OP_PUT   ? S_TIMES | OPT_keepttl
                       : record->op == OP_GET ? OPT_watch | OPT_withttl
                                              : 0;
    if (record->faulty)
        return s_fail (check, record->faulty == ZGRID_TOOBIG ? ZGRID_TOOBIG : ZGRID_MALFORMED, record->fault);
    check->reads = check->reads || record->op == OP_GET;
    check->writes = check->writes || record->op != OP_GET;
    if ((record->op != OP_GET && record->op != OP_PUT && record->op != OP_DEL)
        || (check->reads && check->writes))
        return s_fail (check, ZGRID_MALFORMED,
                       "a transaction must contain either only PUT and DEL, or only GET");
    if (!record->has_key)
        return s_fail (check, ZGRID_MALFORMED, "the key is missing");
    if (record->value.kind != (record->op == OP_PUT ? VALUE_BYTES : VALUE_NIL))
        return s_fail (check, ZGRID_MALFORMED,
                       "in a transaction, the value must be bin or str for PUT, and nil for GET and DEL");
    if (!options_decode (record->options, &options, &why))
        return s_fail (check, ZGRID_MALFORMED, why);
    if (options.unknown || options.given & ~(allowed | OPT_must))
        return s_fail (check, ZGRID_MALFORMED,
                       "in a transaction, PUT accepts only the options ex, px, exat, pxat and keepttl, GET "
                       "only watch and withttl, and DEL none");
    return s_check_ttl (check, &options) && s_check_key (check, record->map, record->key);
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
    if (size <= self->config.value_max)
        return s_check_lists (check, commit);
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
transact_follow_view (transact_t *self, uint64_t now)
{
    committer_set_view (self->committer, forward_view (self->forward), self->config.resolves, now);
}

uint64_t
transact_turn (transact_t *self, uint64_t now)
{
    self->now = now;
    forward_take_step_replies (self->forward, s_step_replied, self);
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
