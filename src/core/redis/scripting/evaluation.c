//  evaluation: see evaluation.h.
//  SPDX-License-Identifier: MPL-2.0
#include "evaluation.h"

#include <stdio.h>
#include <sys/queue.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "redis/topology/cluster_redirect.h"
#include "redis/transactions/optimistic_memory.h"
#include "job_offer.h"
#include "script_log.h"
#include "storage/operations/in_place.h"
#include "protocol/slot.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_access.h"
#include "redis/connection/gateway_parts.h"
#include "redis/gateway/gateway.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/multi.h"
#include "redis/connection/route.h"
#include "redis/protocol/script_text.h"

#define S_FETCH_MAX (1U << 20) // Larger values are read between two runs, after memory has been claimed
#define S_SHORT_LISTING (256u << 10)
#define S_AWAY_MAX 16            // Scripts on the other thread, or waiting for it
#define S_AWAY_COMMANDS_MAX 1024 // The same for jobs without a script, which cannot run endlessly
#define S_RUNAWAYS 1024          // Connections with the same remainder replace each other
#define S_SPANNING 64            // Scripts that are remembered to need other partitions, and for how long
#define S_SPANNING_MS 1000

static const char s_busy[] =
    "BUSY Redis is busy running a script. Too many slow scripts are running; try again.";

struct evaluation {
    optimistic_t attempt;
    transaction_outcome_fn *then;       // NULL: a single script
    evaluation_intercept_fn *intercept; // May be NULL
    TAILQ_ENTRY (evaluation) list;      // While it is on the other thread
    LIST_ENTRY (evaluation) killable;   // From its first run there until its commit
    bool is_killable;
    uint64_t
        long_since;    // When it first went there, on a clock that stops while it waits for memory; 0: never
    bool is_long;      // An earlier run needed the other thread
    bool lacks_memory; // The last run could not claim memory for its changes
    uint32_t database; // Of the next step
    bool may_span;     // Its keys may be in several slots
    const char *fault; // Why the keys that the last run has lacked cannot be read; NULL: they can
    uint32_t progress; // See optimistic_read
    script_job_t job;
    job_offer_t offer;
    read_set_t texts;     // Of the scripts, by id. The cache may forget them meanwhile
    read_key_t only_text; // The same for a single script
    listing_t listing;
    sandbox_time_t time;
    uint32_t answered;    // Steps
    bool orders_messages; // Its keys are not in an AP map
};

//  A script that has taken long and then failed. If its connection repeats it, it goes to the other thread at
//  once: each attempt on this one would delay all clients by a millisecond. Other connections may give it
//  better arguments, so they are not concerned.
typedef struct {
    uint64_t connection; // 0: none
    char id[SCRIPT_ID_SIZE];
} s_runaway_t;

struct scripting {
    script_runner_t *runner;
    uint32_t seed; // Of the last script
    TAILQ_HEAD (, evaluation) away;
    LIST_HEAD (, evaluation) killable;
    s_runaway_t runaways[S_RUNAWAYS];
    struct {
        uint64_t hash, until; // Of the script's ID
    } spanning[S_SPANNING];
};

//  ------------------------------------------------------------------------------------------------
//  The gateway's part

bool
scripting_compile (redis_request_t *request, bytes_t text, const char *id)
{
    scripting_t *self = gateway_parts (request->gateway)->scripting;
    buf_t *why = request_scratch (request);
    bytes_t body;
    bool reads;
    buf_reset (why);
    if (script_body (text, &body, &reads, why) && script_runner_compile (self->runner, body, id, why))
        return true;
    buf_add (why, "", 1);
    return request_fail (request, why->failed ? REDIS_OOM : (const char *) why->data);
}

//  ------------------------------------------------------------------------------------------------
//  Ending

static evaluation_t *
s_of (const redis_request_t *request)
{
    return request->in_multi ? request->connection->multi.evaluation : request->memory;
}

static void
s_ignore (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) request;
    (void) reply;
    (void) mark;
}

static void
s_set_killable (evaluation_t *self, bool is_killable)
{
    if (is_killable && !self->is_killable)
        LIST_INSERT_HEAD (&gateway_parts (self->attempt.request->gateway)->scripting->killable, self,
                          killable);
    else if (self->is_killable && !is_killable)
        LIST_REMOVE (self, killable);
    self->is_killable = is_killable;
}

static void
s_clear (optimistic_t *attempt)
{
    evaluation_t *self = (evaluation_t *) attempt;
    for (uint32_t at = 0; self->then && at < self->job.count; at++) // See s_add_step
        request_reply (self->job.steps[at].request, s_ignore, &(reply_t) { .status = ZGRID_OK }, 0);
    s_set_killable (self, false);
    job_offer_clear (&self->offer, attempt->request->gateway);
    script_job_clear (&self->job);
    read_set_clear (&self->texts);
    buf_clear (&self->only_text.value);
    listing_clear (&self->listing);
}

static void
s_write_log (const evaluation_t *self)
{
    const rehearsal_log_t *log = &self->job.log;
    if (!log->lines.failed)
        script_log_write (self->attempt.request->gateway, log->count, buf_bytes (&log->lines));
}

static void
s_collect_messages (optimistic_t *attempt)
{
    const script_job_t *job = &((evaluation_t *) attempt)->job;
    for (script_step_t *step = job->steps; step < job->steps + job->count; step++)
        step->is_denied = step->messages.size
                          && !publisher_add (&attempt->publisher, attempt->request,
                                             buf_bytes (&step->messages));
}

void
evaluation_answer (redis_request_t *request)
{
    evaluation_t *self = s_of (request);
    script_step_t *step = &self->job.steps[self->answered++];
    if (step->is_denied) {
        request_refuse (request, ACL_CHANNEL);
        return;
    }
    buf_t *out = request_writer (request).out;
    gateway_counters (request->gateway)->scripts += step->is_script;
    request->timing.has_failed = step->reply.size && *step->reply.data == '-';
    gateway_counters (request->gateway)->errors += request->timing.has_failed;
    if (out->size == 0 && !out->failed
        && step->reply.size > SCRIPT_SHORT_BYTES) { // Copying would delay other clients
        buf_clear (out);
        *out = step->reply;
        step->reply = (buf_t) BUF_INIT;
    } else
        buf_add (out, step->reply.data, step->reply.size);
    request_done (request);
}

//  This and the following functions complete the request, which may free `self`.
static void
s_finish (optimistic_t *attempt, const reply_t *outcome)
{
    evaluation_t *self = (evaluation_t *) attempt;
    if (outcome->status == ZGRID_OK && self->job.log.count)
        s_write_log (self);
    if (self->intercept
        && self->intercept (attempt->request, outcome,
                            self->job.count ? buf_bytes (&self->job.steps[0].reply) : bytes_of (NULL, 0)))
        return;
    bool has_read_too_much = attempt->bytes > attempt->bytes_max && outcome->status == ZGRID_TOOBIG;
    if (self->then)
        self->then (attempt->request, outcome, has_read_too_much ? MULTI_TOO_LARGE : NULL);
    else if (has_read_too_much)
        request_fail (attempt->request, MULTI_TOO_LARGE);
    else if (outcome->status == ZGRID_OK)
        evaluation_answer (attempt->request);
    else
        request_fail_status (attempt->request, outcome);
}

static void
s_fail_status (evaluation_t *self, const reply_t *outcome)
{
    if (optimistic_retry_alone (&self->attempt))
        return;
    optimistic_end (&self->attempt);
    s_finish (&self->attempt, outcome);
}

static void
s_fail (evaluation_t *self, const char *text)
{
    if (optimistic_retry_alone (&self->attempt))
        return;
    optimistic_end (&self->attempt);
    if (self->then)
        self->then (self->attempt.request, NULL, text);
    else
        request_fail (self->attempt.request, text);
}

//  The run has exceeded a limit.
static void
s_fail_stopped (evaluation_t *self)
{
    gateway_stats_t *stats = gateway_counters (self->attempt.request->gateway);
    const buf_t *error = &self->job.error;
    char text[512];
    if (optimistic_retry_alone (&self->attempt))
        return;
    //  Without the minus sign and the line end
    snprintf (text, sizeof text, "%.*s", (int) error->size - 3, (const char *) error->data + 1);
    stats->scripts += self->job.scripts > 0;
    stats->scripts_stopped += self->job.end != SCRIPT_ENDED;
    s_write_log (self);
    s_fail (self, text);
}

//  ------------------------------------------------------------------------------------------------
//  Keys that are discovered by running

//  Why a key cannot be added to the others. NULL: it can.
static const char *
s_key_fault (const evaluation_t *self, bytes_t name)
{
    const read_set_t *keys = &self->attempt.keys;
    if (keys->count >= self->job.sandbox.keys_max)
        return MULTI_TOO_LARGE;
    if (keys->count && !self->may_span && slot_of_key (name) != slot_of_key (buf_bytes (&keys->keys[0].name)))
        return "CROSSSLOT Keys in request don't hash to the same slot";
    return NULL;
}

//  Reads an undeclared key from this node's memory, so that the run need not be repeated.
static read_key_t *
s_fetch (void *arg, uint32_t database, bytes_t name)
{
    evaluation_t *self = arg;
    gateway_found_t found;
    buf_t copy = BUF_INIT;
    read_key_t *key = NULL;
    //  A run must know of a value above the limit before it begins.
    uint64_t size_max = sooner (S_FETCH_MAX, gateway_config (self->attempt.request->gateway)->value_max);
    if (!s_key_fault (self, name)
        && optimistic_read_local (&self->attempt, database, name, size_max, &copy, &found)
        && optimistic_try_claim (&self->attempt, found.size))
        key = read_set_add (&self->attempt.keys, database, name);
    if (key)
        (void) read_key_store (key, buf_bytes (&copy), found.version,
                               optimistic_expiry_of (&self->attempt, &found));
    buf_clear (&copy);
    return key && key->known ? key : NULL;
}

static bool
s_claim_changes (void *arg, uint64_t bytes)
{
    evaluation_t *self = arg;
    self->lacks_memory = !optimistic_try_claim_changes (&self->attempt, bytes);
    return !self->lacks_memory;
}

static void
s_run_again (evaluation_t *self)
{
    optimistic_read (&self->attempt, self->progress + self->listing.pages.count);
}

static void
s_page_fetched (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    evaluation_t *self = s_of (request);
    reply_t outcome = *reply;
    (void) mark;
    outcome.status = listing_store (&self->listing, reply, gateway_config (request->gateway)->memory_max / 4);
    if (outcome.status == ZGRID_TOOBIG)
        s_fail (self, "ERR too many keys to list in a script or transaction; use SCAN outside it");
    else if (outcome.status != ZGRID_OK)
        s_fail_status (self, &outcome);
    else if (self->listing.query.size)
        listing_fetch (&self->listing, request, s_page_fetched);
    else
        s_run_again (self);
}

static bool
s_has_unknown_keys (const read_set_t *keys)
{
    for (uint32_t at = 0; at < keys->count; at++)
        if (!keys->keys[at].known)
            return true;
    return false;
}

//  The run continued without the first missing key, so the later ones are only guesses. Guesses of earlier
//  runs that this one has not used are dropped, and therefore never count against the limit.
static void
s_add_missing (evaluation_t *self)
{
    mp_reader_t names = mp_of (buf_bytes (&self->job.missing));
    read_set_t *keys = &self->attempt.keys;
    bool can_retry = self->job.missing.size || self->listing.query.size || self->lacks_memory
                     || s_has_unknown_keys (keys);
    const char *why = can_retry ? NULL : REDIS_OOM;
    uint64_t database;
    bytes_t name;
    read_set_prune (keys);
    for (bool first = true;
         !why && !mp_at_end (&names) && mp_uint (&names, &database) && mp_bytes (&names, &name);
         first = false) {
        const char *fault = s_key_fault (self, name);
        if (fault)
            why = first ? fault : NULL;
        else if (!read_set_add (keys, (uint32_t) database, name))
            why = REDIS_OOM;
    }
    self->fault = why;
    self->progress = keys->count + keys->pauses;
    for (uint32_t at = 0; at < keys->count; at++)
        self->progress += node_cache_wanted (keys->keys[at].nodes);
    buf_discard (&self->job.missing);
}

static void
s_fetch_missing (evaluation_t *self)
{
    if (self->fault)
        s_fail (self, self->fault);
    else if (self->listing.query.size) {
        optimistic_unlock (&self->attempt);
        listing_fetch (&self->listing, self->attempt.request, s_page_fetched);
    } else
        s_run_again (self);
}

static void
s_conflict (optimistic_t *attempt)
{
    evaluation_t *self = (evaluation_t *) attempt;
    gateway_counters (attempt->request->gateway)->scripts_again += self->job.scripts > 0;
    self->time = (sandbox_time_t) { 0 };
    listing_clear (&self->listing);
}

//  ------------------------------------------------------------------------------------------------
//  Running

//  This may run on the other thread, so it must not use the connection.
static void
s_digest (void *arg)
{
    evaluation_t *self = arg;
    const script_job_t *job = &self->job;
    if (job->end == SCRIPT_LEFT)
        s_add_missing (self);
    else if (job->end == SCRIPT_ENDED && job->status == ZGRID_OK && job->error.size == 0) {
        read_set_prune (&self->attempt.keys);
        if (self->orders_messages && script_job_has_messages (job))
            optimistic_sequence (&self->attempt, job->sandbox.user);
        if (self->attempt.changes.is_sliced)
            optimistic_slice (&self->attempt, job->sandbox.user);
    }
}

//  Only a run can tell how large its replies are. If they do not fit now, they are dropped, and the job runs
//  again once it has claimed that much.
static bool
s_claim_results (evaluation_t *self)
{
    script_step_t *steps = self->job.steps;
    uint64_t bytes = 0;
    for (uint32_t at = 0; at < self->job.count; at++)
        bytes += steps[at].reply.size + steps[at].messages.size;
    if (optimistic_claim_results (&self->attempt, bytes))
        return true;
    script_job_discard_results (&self->job);
    return false;
}

static void
s_after_run (evaluation_t *self)
{
    if (self->job.allowance.is_killed)
        s_fail (self, SCRIPT_KILLED);
    else if (self->job.end == SCRIPT_LEFT)
        s_fetch_missing (self);
    else if (self->job.status != ZGRID_OK)
        s_fail_status (self, &(reply_t) { .status = self->job.status });
    else if (self->job.error.size)
        s_fail_stopped (self);
    else if (s_claim_results (self)) {
        s_set_killable (self, false);
        optimistic_commit (&self->attempt);
    }
}

//  Gives the job to the other thread. False: that has too much to do, or there is none.
static bool
s_send_away (evaluation_t *self)
{
    gateway_t *gateway = self->attempt.request->gateway;
    gateway_group_t *group = gateway_group (gateway);
    const gateway_port_t *port = gateway_port (gateway);
    scripting_t *scripting = gateway_parts (gateway)->scripting;
    self->job.sandbox.fetch = NULL;
    self->job.sandbox.work = 0;
    self->job.allowance.is_stopping = &group->is_stopping;
    //  The result if the other thread has no memory
    self->job.end = SCRIPT_ENDED;
    self->job.status = ZGRID_NOMEM;
    if (group->long_scripts++ >= (self->job.scripts ? S_AWAY_MAX : S_AWAY_COMMANDS_MAX) || !port->evaluate
        || group->is_stopping || !script_job_keep_user (&self->job)
        || !port->evaluate (port->arg, &self->job, self)) {
        group->long_scripts--;
        return false;
    }
    self->attempt.request->pending++;
    TAILQ_INSERT_HEAD (&scripting->away, self, list);
    gateway_counters (gateway)->scripts_long++;
    s_set_killable (self, self->job.scripts > 0);
    if (!self->long_since)
        self->long_since = gateway_now (gateway) - self->attempt.memory_wait.total_ms;
    return true;
}

static s_runaway_t *
s_runaway (const evaluation_t *self)
{
    const redis_request_t *request = self->attempt.request;
    return &gateway_parts (request->gateway)->scripting->runaways[request->connection->id % S_RUNAWAYS];
}

static bool
s_is_runaway (const evaluation_t *self)
{
    const s_runaway_t *runaway = s_runaway (self);
    return self->job.count == 1 && runaway->connection == self->attempt.request->connection->id
           && memcmp (runaway->id, self->job.steps[0].id, sizeof runaway->id) == 0;
}

static void
s_mark_runaway (const evaluation_t *self)
{
    s_runaway_t *runaway = s_runaway (self);
    if (self->job.count != 1)
        return;
    runaway->connection = self->attempt.request->connection->id;
    memcpy (runaway->id, self->job.steps[0].id, sizeof runaway->id);
}

//  A redis_reply_fn.
static void
s_came_back (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    evaluation_t *self = s_of (request);
    const buf_t *first = self->job.count ? &self->job.steps[0].reply : &self->job.error;
    (void) reply;
    (void) mark;
    if (self->job.end != SCRIPT_LEFT && first->size && *first->data == '-')
        s_mark_runaway (self);
    else if (s_is_runaway (self))
        s_runaway (self)->connection = 0;
    if (self->job.time_left)
        optimistic_renew_deadline (&self->attempt);
    s_after_run (self);
}

static void
s_take_back (evaluation_t *self)
{
    gateway_t *gateway = self->attempt.request->gateway;
    TAILQ_REMOVE (&gateway_parts (gateway)->scripting->away, self, list);
    gateway_group (gateway)->long_scripts--;
    request_reply (self->attempt.request, s_came_back, &(reply_t) { .status = ZGRID_OK }, 0);
}

void
gateway_evaluated (gateway_t *gateway, void *question)
{
    (void) gateway;
    s_take_back (question);
}

static bool
s_is_large (const evaluation_t *self)
{
    return self->job.scripts > SCRIPT_SHORT_SCRIPTS || self->job.count > EXEC_RECORDS_SMALL
           || self->attempt.keys.count > EXEC_RECORDS_SMALL || self->listing.bytes > S_SHORT_LISTING
           || self->attempt.bytes > SCRIPT_SHORT_BYTES;
}

static void
s_run (optimistic_t *attempt)
{
    evaluation_t *self = (evaluation_t *) attempt;
    gateway_t *gateway = attempt->request->gateway;
    const view_t *view = gateway_view (gateway);
    const gateway_port_t *port = gateway_port (gateway);
    script_job_t *job = &self->job;
    job->sandbox.user = gateway_users (gateway) ? attempt->request->connection->user : &user_member;
    self->may_span = cluster_spans (attempt->request);
    self->orders_messages = !view || view_map (view, request_map (attempt->request))->mode != MAP_AP;
    publisher_open (&attempt->publisher, attempt->request, NULL);
    self->lacks_memory = false;
    job->sandbox.moment = *gateway_moment (gateway);
    //  A key that has expired since it was read still exists for the script, so its clock must agree.
    job->sandbox.moment.wall = read_set_last_valid (&attempt->keys, gateway_moment (gateway)->wall);
    sandbox_time_prepare (&self->time, &attempt->keys, gateway_config (gateway)->script_clock,
                          *gateway_moment (gateway), job->scripts);
    job->sandbox.format = gateway_format (gateway);
    uint64_t limit = gateway_config (gateway)->script_time,
             spent = self->long_since
                         ? gateway_now (gateway) - attempt->memory_wait.total_ms - self->long_since
                         : 0;
    if (limit && spent >= limit) {
        s_fail (self, SCRIPT_LATE);
        return;
    }
    job->time_left = limit ? limit - spent : 0;
    self->is_long = self->is_long || s_is_runaway (self);
    if (!self->is_long) {
        if (s_is_large (self) && (optimistic_retry_alone (attempt) || s_send_away (self)))
            return;
        job->sandbox.fetch = s_fetch;
        job->sandbox.work = port->evaluate ? SCRIPT_SHORT_WORK : 0;
        job->allowance.until = job->allowance.memory_max = 0;
        script_runner_run (gateway_parts (gateway)->scripting->runner, job);
        bool is_long = port->evaluate && (job->end == SCRIPT_LONG || job->end == SCRIPT_LARGE);
        if (is_long && optimistic_retry_alone (attempt))
            return;
        self->is_long = is_long;
    }
    if (!self->is_long)
        s_after_run (self);
    else if (!s_send_away (self)) {
        s_mark_runaway (self);
        s_fail (self, s_busy);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Joining

static uint64_t
s_script_hash (const evaluation_t *self)
{
    return hash_bytes (bytes_str (self->job.steps[0].id));
}

//  True if the script has recently needed an undeclared key of another partition.
static bool
s_is_known_to_span (const evaluation_t *self)
{
    const gateway_t *gateway = self->attempt.request->gateway;
    const scripting_t *scripting = gateway_parts (gateway)->scripting;
    uint64_t hash = s_script_hash (self);
    return scripting->spanning[hash % S_SPANNING].hash == hash
           && gateway_now (gateway) < scripting->spanning[hash % S_SPANNING].until;
}

//  Returns the first obstacle, or 0.
static unsigned
s_obstacles (const evaluation_t *self)
{
    if (self->attempt.failure != ZGRID_OK)
        return OBSTACLE_FAILED;
    unsigned obstacles = job_offer_obstacles (self->attempt.request, &self->job);
    if (obstacles)
        return obstacles;
    if (s_is_large (self) || s_is_runaway (self))
        return OBSTACLE_LONG_RUNNING;
    if (!self->then && !self->job.scripts && !job_offer_may_write (&self->job))
        return OBSTACLE_ONLY_READS;
    return s_is_known_to_span (self) ? OBSTACLE_OUT_OF_REACH : 0;
}

static route_t
s_route (const evaluation_t *self)
{
    return route_choose (ROUTE_IN_PLACE, s_obstacles (self));
}

static bool
s_may_join (const evaluation_t *self)
{
    const redis_request_t *request = self->attempt.request;
    const redis_connection_t *connection = request->connection;
    return !self->then && !self->is_long && !s_is_runaway (self) && !s_is_large (self) && !connection->tracker
           && self->attempt.failure == ZGRID_OK && cluster_spans (request)
           && (!gateway_users (request->gateway)
               || (connection->user && users_may (connection->user, RIGHT_BOTH, request_map (request))));
}

//  Joining unrelated scripts would only spread their commit over more partitions.
static bool
s_is_related (const evaluation_t *self, const evaluation_t *other)
{
    const read_set_t *keys = &other->attempt.keys;
    if (keys->count > 1 && s_route (other) == ROUTE_SANDBOX) // It would need its own commit across partitions
        return true;
    for (uint32_t at = 0; at < keys->count; at++)
        if (read_set_find (&self->attempt.keys, keys->keys[at].database, buf_bytes (&keys->keys[at].name)))
            return true;
    return false;
}

//  COPY may name another database, for which the user may lack the permission.
static bool
s_join (optimistic_t *attempt, optimistic_t *follower)
{
    evaluation_t *self = (evaluation_t *) attempt;
    const evaluation_t *other = (evaluation_t *) follower;
    script_job_t *job = &self->job;
    if (!s_may_join (self) || !s_may_join (other) || follower->request->command->flags & COMMAND_TOGETHER
        || attempt->request->connection->user != follower->request->connection->user
        || self->database != other->database || job->protocol != other->job.protocol
        || (!follower->has_begun && !s_is_related (self, other))
        || !mem_reserve (&job->steps, &job->capacity, job->count, sizeof *job->steps))
        return false;
    script_step_t *step = &job->steps[job->count++];
    *step = other->job.steps[0];
    step->reply = step->messages = (buf_t) BUF_INIT;
    job->scripts += step->is_script;
    for (uint32_t at = 0; at < follower->keys.count; at++)
        optimistic_declare (attempt, follower->keys.keys[at].database,
                            buf_bytes (&follower->keys.keys[at].name));
    return true;
}

static void
s_separate (optimistic_t *attempt, optimistic_t *follower)
{
    script_job_t *job = &((evaluation_t *) attempt)->job;
    script_step_t *step = ((evaluation_t *) follower)->job.steps;
    buf_clear (&step->reply);
    buf_clear (&step->messages);
    *step = job->steps[--job->count];
    job->scripts -= step->is_script;
}

//  ------------------------------------------------------------------------------------------------
//  Running at the primary

static job_offer_fn s_offer_ended;

static void
s_take_route (evaluation_t *self, route_t route)
{
    const read_set_t *keys = &self->attempt.keys;
    if (route == ROUTE_IN_PLACE) {
        job_offer_start (&self->offer, self->attempt.request, &self->job, s_offer_ended);
        return;
    }
    //  Scripts whose first keys share a hash tag tend to share undeclared keys too, so they take turns.
    optimistic_start (&self->attempt,
                      keys->count ? slot_of_key (buf_bytes (&keys->keys[0].name)) + 1 : OPTIMISTIC_NO_QUEUE);
}

static void
s_note_decline (evaluation_t *self, int64_t reason)
{
    gateway_t *gateway = self->attempt.request->gateway;
    uint64_t hash = s_script_hash (self);
    if (reason == IN_PLACE_SPANS && cluster_spans (self->attempt.request))
        gateway_suspend_spanning (gateway, S_SPANNING_MS);
    if (reason == IN_PLACE_SPANS && self->job.steps[0].is_script) {
        gateway_parts (gateway)->scripting->spanning[hash % S_SPANNING].hash = hash;
        gateway_parts (gateway)->scripting->spanning[hash % S_SPANNING].until = gateway_now (gateway)
                                                                                + S_SPANNING_MS;
    }
    self->is_long = reason == IN_PLACE_IS_LONG && gateway_port (gateway)->evaluate;
}

//  A job that only reads still works in a sandbox while the primary refuses writes.
static void
s_offer_ended (redis_request_t *request, const reply_t *outcome)
{
    evaluation_t *self = s_of (request);
    bool is_final = outcome->status == ZGRID_OK || outcome->status == ZGRID_MAYBE
                    || outcome->status == ZGRID_TIMEOUT;
    if (outcome->status == ZGRID_MISMATCH)
        s_note_decline (self, outcome->value.integer);
    else if (is_final || job_offer_may_write (&self->job)) {
        s_finish (&self->attempt, outcome);
        return;
    }
    s_take_route (self, route_after (ROUTE_IN_PLACE, 0));
}

//  ------------------------------------------------------------------------------------------------
//  Creation

//  All connections are gone, so nobody is answered.
static void
s_end (gateway_t *gateway)
{
    scripting_t *self = gateway_parts (gateway)->scripting;
    while (!TAILQ_EMPTY (&self->away))
        s_take_back (TAILQ_FIRST (&self->away));
    while (!LIST_EMPTY (&self->killable))
        s_set_killable (LIST_FIRST (&self->killable), false);
    script_runner_destroy (&self->runner);
    mem_free (self);
    gateway_parts (gateway)->scripting = NULL;
    gateway_parts (gateway)->player = NULL;
}

static bool
s_is_idle (const gateway_t *gateway)
{
    return TAILQ_EMPTY (&gateway_parts (gateway)->scripting->away);
}

bool
scripting_kill (gateway_t *gateway, const char *user)
{
    bool any = false;
    for (evaluation_t *self = gateway_parts (gateway)->scripting
                                  ? LIST_FIRST (&gateway_parts (gateway)->scripting->killable)
                                  : NULL;
         self; self = LIST_NEXT (self, killable))
        if (!user || (self->job.own_user && strcmp (self->job.own_user->name, user) == 0))
            self->job.allowance.is_killed = any = true;
    return any;
}

static scripting_t *
s_scripting (gateway_t *gateway)
{
    const gateway_port_t *port = gateway_port (gateway);
    static const script_player_t player = { s_is_idle, s_end };
    const gateway_config_t *config = gateway_config (gateway);
    if (gateway_parts (gateway)->scripting)
        return gateway_parts (gateway)->scripting;
    scripting_t *self = mem_alloc_zero (1, sizeof (scripting_t));
    uint64_t steps = config->script_steps, bytes = config->script_bytes;
    if (self && port->random)
        port->random (port->arg, (uint8_t *) &self->seed, sizeof self->seed);
    if (port->evaluate) {
        steps = steps < SCRIPT_SHORT_STEPS ? steps : SCRIPT_SHORT_STEPS;
        bytes = bytes < SCRIPT_SHORT_BYTES ? bytes : SCRIPT_SHORT_BYTES;
    }
    if (self && !(self->runner = script_runner_new (config, steps, bytes))) {
        mem_free (self);
        self = NULL;
    }
    if (self)
        TAILQ_INIT (&self->away);
    gateway_parts (gateway)->player = self ? &player : NULL;
    return gateway_parts (gateway)->scripting = self;
}

scripting_t *
scripting_of (gateway_t *gateway)
{
    return gateway_config (gateway)->interpreter ? s_scripting (gateway) : NULL;
}

static void
s_begin (optimistic_t *attempt)
{
    evaluation_start ((evaluation_t *) attempt);
}

evaluation_t *
evaluation_new (redis_request_t *exec, transaction_outcome_fn *then)
{
    static const optimistic_ops_t ops = { s_run,  s_finish,   s_conflict, s_clear,
                                          s_join, s_separate, s_begin,    s_collect_messages };
    gateway_t *gateway = exec->gateway;
    const gateway_config_t *config = gateway_config (gateway);
    evaluation_t *self = optimistic_new (exec, &ops, sizeof (evaluation_t));
    if (!self)
        return NULL;
    self->then = then;
    self->job.is_transaction = then != NULL;
    self->job.digest = s_digest;
    self->database = exec->connection->database;
    self->texts.index.secret = self->listing.pages.index.secret = gateway_secret (gateway);
    self->job.protocol = exec->connection->protocol;
    uint32_t keys_max = (uint32_t) (config->transaction_bytes / OPTIMISTIC_KEY_BYTES);
    self->job.sandbox = (rehearsal_script_t) { .keys = &self->attempt.keys,
                                               .listing = &self->listing,
                                               .time = &self->time,
                                               .keys_max = keys_max,
                                               .changes = &self->attempt.changes,
                                               .claim = s_claim_changes,
                                               .arg = self };
    self->attempt.bytes_max = config->transaction_bytes;
    if (s_scripting (gateway))
        self->job.seed = ++gateway_parts (gateway)->scripting->seed * 2654435761u;
    else
        optimistic_fail_later (&self->attempt, ZGRID_NOMEM);
    return self;
}

void
evaluation_select (evaluation_t *self, uint32_t database)
{
    self->database = database;
}

//  Adds a step and declares its keys. Returns NULL if out of memory.
static script_step_t *
s_add_step (evaluation_t *self, redis_request_t *request)
{
    script_job_t *job = &self->job;
    command_keys_t keys = { .count = 0 };
    if (!request_keep (request)
        || !mem_reserve (&job->steps, &job->capacity, job->count, sizeof *job->steps)) {
        optimistic_fail_later (&self->attempt, ZGRID_NOMEM);
        return NULL;
    }
    //  The other thread may still need the arguments after the connection has closed
    request->pending += self->then != NULL;
    const map_settings_t *settings = gateway_map_settings (request->gateway, self->database);
    //  A single command accesses all of its keys, but scripts and transactions may only ask about some.
    if (settings && settings->idle && (self->then || request->command->flags & COMMAND_CHAINS))
        self->attempt.keys.peeks = true;
    job->steps[job->count] = (script_step_t) { .request = request,
                                               .args = request->args,
                                               .count = request->count,
                                               .database = self->database,
                                               .default_ttl = settings ? settings->ttl : 0 };
    if (!(request->command->flags & COMMAND_PUBSUB)) // A shard channel is not a key
        command_keys (request->command, request->args, request->count, &keys);
    for (uint32_t at = 0; at < keys.count && self->attempt.keys.count <= job->sandbox.keys_max; at++)
        optimistic_declare (&self->attempt, self->database, request->args[command_key_at (&keys, at)]);
    return &job->steps[job->count++];
}

void
evaluation_add_command (evaluation_t *self, redis_request_t *command)
{
    (void) s_add_step (self, command);
}

//  A transaction may call one script thousands of times, so it keeps each text only once.
static bool
s_keep_text (evaluation_t *self, const evaluation_script_t *script, bytes_t *copy)
{
    read_key_t *text = self->then ? read_set_add (&self->texts, 0, bytes_str (script->id)) : &self->only_text;
    if (!text || (!text->known && !read_key_store (text, script->text, 1, 0)))
        return false;
    *copy = buf_bytes (&text->value);
    return true;
}

static void
s_add_script (evaluation_t *self, redis_request_t *request, const evaluation_script_t *script)
{
    script_step_t *step = s_add_step (self, request);
    buf_t why = BUF_INIT;
    if (!step || !s_keep_text (self, script, &step->source)) {
        optimistic_fail_later (&self->attempt, ZGRID_NOMEM);
        return;
    }
    (void) script_body (step->source, &step->text, &step->reads, &why); // Checked when it was loaded
    buf_clear (&why);
    step->is_script = true;
    step->reads = step->reads || script->reads;
    step->keys_count = script->keys;
    memcpy (step->id, script->id, sizeof step->id);
    self->job.scripts++;
}

void
evaluation_watch (evaluation_t *self, uint32_t database, bytes_t key, uint64_t version)
{
    read_key_t *watched = optimistic_declare (&self->attempt, database, key);
    if (watched) {
        watched->watched = true;
        watched->watched_version = version;
    }
}

void
evaluation_start (evaluation_t *self)
{
    const redis_request_t *request = self->attempt.request;
    const read_set_t *keys = &self->attempt.keys;
    uint32_t slot = keys->count ? slot_of_key (buf_bytes (&keys->keys[0].name)) : 0;
    const char *why = keys->count > self->job.sandbox.keys_max ? MULTI_TOO_LARGE : NULL;
    for (uint32_t at = 1; !why && at < keys->count && !cluster_spans (request); at++)
        if (slot_of_key (buf_bytes (&keys->keys[at].name)) != slot)
            why = "CROSSSLOT Keys in request don't hash to the same slot";
    if (why)
        s_fail (self, why);
    else
        s_take_route (self, s_route (self));
}

void
evaluation_run (redis_request_t *request, const evaluation_script_t *script)
{
    if (request->in_multi) {
        s_add_script (s_of (request), request, script);
        return;
    }
    evaluation_t *self = evaluation_new (request, NULL);
    if (!self)
        return;
    s_add_script (self, request, script);
    if (request_is_done (request))
        return;
    if (script_texts_is_confined (gateway_texts (request->gateway), script->id))
        optimistic_confine (&self->attempt);
    request->order.runs_in_place = s_route (self) == ROUTE_IN_PLACE;
    optimistic_chain (&self->attempt);
}

void
evaluation_run_command (redis_request_t *request, evaluation_intercept_fn *intercept)
{
    evaluation_t *self = evaluation_new (request, NULL);
    if (!self)
        return;
    self->intercept = intercept;
    evaluation_add_command (self, request);
    evaluation_start (self);
}
