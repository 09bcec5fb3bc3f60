//  transact: see transact.h.
//  SPDX-License-Identifier: MPL-2.0
#include "transact.h"

#include "base/mem.h"
#include "base/timer_heap.h"
#include "protocol/status.h"
#include "storage/intent_monitor.h"
#include "transact_check.h"

#define S_KEEP (1U << 16) // Buffer size that is kept between replies
#define S_OUTCOME_BYTES 128
#define S_JOIN_BYTES (4U << 20)         // A larger shared commit would hold up its storage actors
#define S_IN_DOUBT (UINT64_C (1) << 63) // In a caller's number: another router may be running it too

struct transact {
    transact_config_t config;
    forward_t *forward;
    committer_t *committer;
    handoff_t *handoff;
    uint32_t resolver_asks; // How many of the forwarded records are the resolver's
    uint64_t now;
    buf_t reply;
    hash_secret_t secret;
};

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

static bool
s_note_conflict (void *arg, const committer_job_t *job)
{
    transact_t *self = arg;
    return handoff_note_conflict (self->handoff, job, forward_view (self->forward), self->now);
}

static bool
s_move (void *arg, const committer_job_t *job)
{
    transact_t *self = arg;
    return handoff_offer (self->handoff, job, forward_view (self->forward), self->now);
}

//  True for the outcomes that are always recorded under the session, so that all attempts have the same one.
static bool
s_is_decision (unsigned status)
{
    return status == ZGRID_OK || status == ZGRID_MISMATCH || status == ZGRID_FENCED
           || status == ZGRID_NOTFOUND || status == ZGRID_WRONGTYPE || status == ZGRID_OVERFLOW
           || status == ZGRID_MALFORMED;
}

//  A single value above the limit was stored before the limit was lowered, and does not count.
static bool
s_are_replies_too_long (const transact_t *self, bytes_t replies)
{
    mp_reader_t reader = mp_of (replies);
    uint64_t size = replies.size, most = self->config.value_max;
    uint32_t count;
    reply_t reply;
    if (size > most && mp_array (&reader, &count))
        while (count-- && wire_next_reply (&reader, &reply) == WIRE_RECORD)
            size -= reply.value.bytes.size > most ? reply.value.bytes.size : 0;
    return size > most;
}

static void
s_answer (void *arg, committer_caller_t caller, const reply_t *outcome)
{
    transact_t *self = arg;
    char why[WIRE_ERROR_MAX];
    buf_reset (&self->reply);
    bool is_in_doubt = caller.number & S_IN_DOUBT && !s_is_decision (outcome->status);
    caller.number &= ~S_IN_DOUBT;
    if (is_in_doubt)
        wire_reply_error (&self->reply, caller.number, ZGRID_MAYBE, NULL);
    else if (outcome->status != ZGRID_OK) {
        wire_reply_text (outcome, why);
        refusal_reply (&self->reply, caller.number, outcome->status, refusal_of (outcome),
                       why[0] ? why : NULL);
    } else if (s_are_replies_too_long (self, outcome->value.bytes))
        refusal_reply (&self->reply, caller.number, ZGRID_TOOBIG, REFUSAL_VALUE_MAX,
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

static void
s_describe_job (const transact_check_t *check, const options_t *options, committer_job_t *job)
{
    commit_request_t *request = &job->request;
    if (options->given & OPT_ticket) {
        request->options |= OPT_ticket;
        request->ticket = options->ticket;
    }
    request->mode = check->claims ? COMMIT_CLAIM : COMMIT_EXECUTE;
    request->brief = check->writes;
    request->is_native = check->writes && check->spread;
    //  A single EXEC holds no locks, so nothing is gained by waiting. A claimant has already waited.
    job->queues = check->spread && !request->ticket;
    job->home = check->partition - 1;
    job->extra_bytes = check->push_bytes + 2 * request->conditions.bytes.size + S_OUTCOME_BYTES;
    job->may_move = request->is_native && !(options->given & OPT_relayed);
    if (request->is_native && job->queues)
        job->join_bytes = sooner (S_JOIN_BYTES, check->value_max / 2);
}

static void
s_run_here (void *arg, const committer_job_t *given, bool is_in_doubt)
{
    transact_t *self = arg;
    committer_job_t job = *given;
    job.caller.number |= is_in_doubt ? S_IN_DOUBT : 0;
    if (!committer_submit (self->committer, &job, self->now))
        s_answer (self, job.caller, &(reply_t) { .status = ZGRID_BUSY });
}

void
transact_record (transact_t *self, group_t *group, const request_t *request, const options_t *options,
                 uint64_t now, uint64_t wall)
{
    transact_check_t check = { .view = forward_view (self->forward),
                               .secret = &self->secret,
                               .wall = wall,
                               .value_max = self->config.value_max };
    committer_job_t job = { .expires = true };
    const char *why = NULL;
    job.request.options = options->given & OPT_fence;
    job.request.fence = job.request.options ? options->fence : 0;
    self->now = now;
    if (!forward_check_session (options, &why))
        check.status = ZGRID_MALFORMED;
    else if (!transact_check (&check, request, &job.request))
        why = check.why;
    if (check.status || !check.partition) { // An empty transaction succeeds
        refusal_reply (forward_replies (group), request->id, check.status, check.reason,
                       check.status ? why : NULL);
        forward_answered (group, 1);
        return;
    }
    s_describe_job (&check, options, &job);
    job.caller.number = forward_transaction (self->forward, group, request, options, &job.request, now);
    if (job.caller.number && !s_move (self, &job))
        s_run_here (self, &job, false);
}

void
transact_receive (transact_t *self, uint64_t mark, bytes_t body, uint64_t now)
{
    self->now = now;
    handoff_receive (self->handoff, mark, body);
}

void
transact_note_reconnect (transact_t *self, node_id_t node)
{
    handoff_note_reconnect (self->handoff, node);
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
    uint64_t handoff = handoff_turn (self->handoff, forward_view (self->forward), now);
    uint64_t resolver = committer_turn (self->committer, now);
    uint64_t next = forward_turn (self->forward, now);
    if (forward_has_step_replies (self->forward))
        return 0;
    return sooner (next, sooner (resolver, handoff));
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
    self->committer = committer_new (
        &config->committer, &(committer_port_t) { self, s_ask, s_answer, NULL, s_note_conflict, s_move });
    self->handoff = handoff_new (
        &(handoff_config_t) { config->committer.node, config->routers, self, s_answer, s_run_here });
    if (!self->committer || !self->handoff)
        transact_destroy (&self);
    return self;
}

void
transact_destroy (transact_t **self_p)
{
    transact_t *self = *self_p;
    if (!self)
        return;
    handoff_destroy (&self->handoff);
    committer_destroy (&self->committer);
    buf_clear (&self->reply);
    mem_free (self);
    *self_p = NULL;
}
