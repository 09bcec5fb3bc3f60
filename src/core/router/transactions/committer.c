//  committer: see committer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "committer_impl.h"

#include <stdatomic.h>

#include "base/fault_rules.h"
#include "base/mem.h"
#include "protocol/feature.h"
#include "protocol/status.h"
#include "base/timer_heap.h"
#include "data/partition/outcome.h"

#define S_INDEXES (UINT64_C (2) * COMMITTER_GATEWAYS_MAX)
#define S_MARK_BITS 16       // A tag holds a run's number above the mark of its commit
#define S_KEEP (1U << 16)    // Buffer size that is kept between outcomes
#define S_STALE_SEARCHED 256 // Waiting transactions that are checked in vain after each outcome
#define S_SUSPICIONS_MAX 2   // After this many screenings, a transaction commits alone
#define S_YIELDS_MAX 3       // This leaves time for the connection to the other router to open
#define S_RETRIES_MAX 64     // Attempts that can wait for one run

//  With more runs than this, a new one may find others to share a commit with.
constexpr uint32_t S_IDLE_RUNS = 3;
//  For each run of a failed mixed commit, this many stay out of mixed commits. That bounds the wasted work.
constexpr uint32_t S_UNMIXED_PER_FAILED = 8;

_Static_assert(COMMITTER_NUMBER_MAX == UINT64_MAX / S_INDEXES / COMMIT_ATTEMPTS, "serials must not overflow");

//  Numbers start again at 1 after years, when no intent can have that number any more.
static uint64_t
s_next_number (committer_t *self)
{
    self->last_number = self->last_number < COMMITTER_NUMBER_MAX ? self->last_number + 1 : 1;
    return self->last_number;
}

//  The serial in the name of an intent tells which committer of the node it belongs to.
static uint64_t
s_serial (const committer_t *self, uint64_t number)
{
    return number * S_INDEXES + self->config.index;
}

//  ------------------------------------------------------------------------------------------------
//  The resolver

static bool
s_ask_for_resolver (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    const committer_t *self = arg;
    return self->port.ask (self->port.arg, ask, mark);
}

static bool
s_is_gone (void *arg, const intent_name_t *name)
{
    const committer_t *self = arg;
    uint64_t serial = name->serial / COMMIT_ATTEMPTS;
    if (name->owner != self->config.node) {
        const member_t *member = self->view ? view_member (self->view, name->owner) : NULL;
        return !member || member->status == MEMBER_SUSPECT;
    }
    //  A member with a data directory keeps its ID when it restarts.
    if (name->start != self->start)
        return true;
    //  Another committer of this node tells its own resolver if it abandons an intent.
    if (serial % S_INDEXES != self->config.index)
        return false;
    return !hash_table_find (&self->runs, serial / S_INDEXES)
           && !(self->port.is_claimed && self->port.is_claimed (self->port.arg, name));
}

void
committer_resolve (committer_t *self, bytes_t key, bool is_orphan)
{
    resolver_add (self->resolver, key, is_orphan);
}

void
committer_scan (committer_t *self, uint64_t now)
{
    resolver_scan (self->resolver, now);
}

bool
committer_is_resolving (const committer_t *self)
{
    return resolver_is_busy (self->resolver);
}

//  In a new view, the partitions of the waiting runs may have other members.
static void
s_forget_members (const committer_t *self)
{
    size_t place = 0;
    for (hash_link_t *link = nullptr; (link = hash_table_each (&self->runs, &place, link));)
        ((run_t *) link)->members = 0;
}

void
committer_set_view (committer_t *self, const view_t *view)
{
    if (view != self->view)
        s_forget_members (self);
    self->view = view;
    if (self->losers) // A restore or a recovery can bring old versions back
        memset (self->losers, 0, sizeof *self->losers);
    self->largest_min_sync = view ? view_largest_min_sync (view) : 1;
}

//  A standalone node keeps pipelines in order by knowing which keys are locked, until their reply.
bool
committer_has_one_round (const committer_t *self)
{
    return self->view && self->view->level >= FEATURE_ONE_ROUND && self->view->members_count > 1;
}

//  ------------------------------------------------------------------------------------------------
//  Locked keys

static bool
s_shares_locks (const committer_t *self)
{
    return self->config.locks && (!self->view || self->view->members_count < 2);
}

void
committer_announce (const committer_t *self, uint16_t hash, uint64_t now)
{
    committer_locks_t *locks = self->config.locks;
    if (!s_shares_locks (self))
        return;
    uint16_t until = (uint16_t) ((now + self->config.locks_linger) / 1000 + 1);
    locks->until[hash] = until ? until : 1; // Zero would mean that the key was never locked
    if (!locks->any)
        locks->any = true;
}

bool
committer_may_lock_any (const committer_t *self)
{
    return self->runs.count || (s_shares_locks (self) && self->config.locks->any);
}

bool
committer_may_lock (const committer_t *self, uint16_t hash, uint64_t now)
{
    if (self->large_runs || (self->tails && self->tails[hash]))
        return true;
    if (s_shares_locks (self) && (self->config.locks->large_runs || now < self->config.locks->large_until))
        return true;
    uint16_t until = s_shares_locks (self) ? self->config.locks->until[hash] : 0;
    return until && (uint16_t) (until - now / 1000) <= self->config.locks_linger / 1000 + 3;
}

//  ------------------------------------------------------------------------------------------------
//  Retries. A client resends a slow transaction. If the copy were queued, it would fail its shared commit,
//  and so make more transactions slow.

static uint64_t
s_request_hash (const commit_request_t *request)
{
    return request->is_native && request->has_session ? outcome_hash (&request->request_key) | 1 : 0;
}

//  Returns true if the job will get the outcome of an earlier attempt.
static bool
s_add_retry (const committer_t *self, const committer_job_t *job)
{
    hash_link_t *link = hash_table_find (&self->requests, s_request_hash (&job->request));
    if (!link)
        return false;
    run_t *run = (run_t *) (void *) ((uint8_t *) link - offsetof (run_t, in_requests));
    const request_key_t *own = &job->request.request_key, *earlier = &run->job.request.request_key;
    if (own->id != earlier->id || memcmp (own->session, earlier->session, SESSION_SIZE) != 0
        || run->retries.size == S_RETRIES_MAX * sizeof job->caller)
        return false;
    run->job.may_move = run->job.may_move && job->may_move;
    buf_add (&run->retries, &job->caller, sizeof job->caller);
    return !run->retries.failed;
}

static void
s_forget_request (run_t *run)
{
    if (run->in_requests.hash)
        hash_table_remove (&run->committer->requests, &run->in_requests);
    run->in_requests.hash = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

static void
s_free (void *arg)
{
    run_t *run = arg;
    commit_destroy (&run->commit);
    buf_clear (&run->lists);
    buf_clear (&run->retries);
    mem_free (run);
}

static void
s_remove (run_t *run)
{
    run_dequeue (run);
    s_forget_request (run);
    hash_table_remove (&run->committer->runs, &run->link);
    s_free (run);
}

static bool
s_ask (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    const run_t *run = arg;
    const committer_port_t *port = &run->committer->port;
    return port->ask (port->arg, ask, run->link.hash << S_MARK_BITS | mark);
}

//  The runs still have their places in the queues. They will take their turns one by one, except that those
//  of a yielding or mixed commit may again be joined with others that share their keys.
static void
s_disband (run_t *leader)
{
    committer_t *self = leader->committer;
    for (run_t *run = leader, *next; run; run = next) {
        next = run->next_joined;
        run->leader = run->next_joined = NULL;
        run->members = 0;
        if (leader->is_mixed)
            self->unmixed_runs += S_UNMIXED_PER_FAILED;
        else if (!leader->is_yielding)
            run->job.join_bytes = 0;
        if (run != leader && !run->blocked)
            TAILQ_INSERT_TAIL (&self->ready, run, in_ready);
    }
    leader->is_mixed = false;
}

static void
s_count_wait (run_t *run, uint64_t now)
{
    _Atomic uint64_t *total = run->committer->config.queued_ms;
    if (total && run->queued_at && now > run->queued_at)
        *total += now - run->queued_at;
    run->queued_at = 0;
}

//  Combines the lists of a leader and its followers, and adds their OUTCOMEs. Returns false if out of memory.
static bool
s_combine (const run_t *leader, commit_request_t *request, buf_t *conditions, buf_t *records)
{
    request->conditions.count = request->records.count = 0;
    for (const run_t *run = leader; run; run = run->next_joined) {
        const commit_request_t *own = &run->job.request;
        buf_add (conditions, own->conditions.bytes.data, own->conditions.bytes.size);
        buf_add (records, own->records.bytes.data, own->records.bytes.size);
        if (own->has_session)
            outcome_add_record (records, run->committer->tags[run->job.home], &own->request_key);
        request->conditions.count += own->conditions.count;
        request->records.count += own->records.count + own->has_session;
        request->until = sooner (request->until, own->until);
        if (own->is_native) // A producer must not use the memory that is reserved for workers
            request->options &= own->options;
    }
    request->conditions.bytes = buf_bytes (conditions);
    request->records.bytes = buf_bytes (records);
    return !conditions->failed && !records->failed;
}

static void
s_begin (run_t *run, uint64_t now)
{
    committer_t *self = run->committer;
    commit_port_t port = { s_ask, run, self->config.partitions, self->tags, self->config.node, self->start };
    commit_request_t request = run->job.request;
    buf_t conditions = BUF_INIT, records = BUF_INIT;
    run_gather (run, now);
    bool has_lists = (!run->leader && request.mode != COMMIT_SCREEN)
                     || s_combine (run, &request, &conditions, &records);
    if (run->leader && request.is_native) {
        if (!self->contended_until)
            self->contended_until = mem_alloc_zero (self->config.partitions, sizeof (uint64_t));
        request.contended_until = self->contended_until;
        request.has_session = false;
    }
    //  Ticket 0 asks the primaries to report claims. A series of claims must not use up all of its time.
    if (request.is_native && now < run->defers_until)
        request.options |= OPT_ticket;
    if (!self->view || self->view->level >= FEATURE_QUIET_READS)
        request.positions = self->config.positions;
    request.view = self->view;
    request.may_answer_early = committer_has_one_round (self) && !run->job.needs_versions;
    //  A limit on the whole commit must not fail only the transactions that have joined it last.
    if (run->leader && !request.is_native && request.may_answer_early)
        request.options |= OPT_whole;
    request.largest_min_sync = self->largest_min_sync;
    for (run_t *member = run; member; member = member->next_joined) {
        s_count_wait (member, now);
        member->contention = contention_of (&member->job.request);
        for (uint32_t at = 0; at < member->count; at++)
            committer_announce (self, member->places[at].hash, now);
    }
    if (has_lists)
        run->commit = commit_new (&port, s_serial (self, run->link.hash), &request, now);
    buf_clear (&conditions);
    buf_clear (&records);
    if (!run->commit)
        s_disband (run);
    else if (run->is_mixed) // A locked key must hold up only the run that needs it
        commit_yield (run->commit);
    if (!run->leader && !request.is_native)
        buf_clear (&run->lists);
    if (request.mode == COMMIT_CLAIM) // It was queued only so that its keys are announced
        run_dequeue (run);
}

//  Transactions that are certain to fail leave the queue, and those that are likely to fail leave it to be
//  screened. If each took its turn, those behind them would be stale as well by the time they had theirs.
static void
s_reject_stale (const run_t *ended, unsigned status)
{
    unsigned in_vain = 0;
    for (const place_t *own = ended->places; own < ended->places + ended->count; own++)
        for (const place_t *place = own->uses & USE_CONDITION ? own->next : NULL, *next;
             place && in_vain < S_STALE_SEARCHED; place = next) {
            run_t *run = place->run;
            bool is_affected = !run->commit && !run->leader && run->job.queues && place->uses & USE_CONDITION;
            next = place->next;
            if (is_affected && contention_is_stale (&ended->contention, status, &run->job.request))
                run->job.request.is_stale = true;
            else if (is_affected && status == ZGRID_MISMATCH && run->job.request.is_native
                     && run->suspicions < S_SUSPICIONS_MAX) {
                run->suspicions++;
                run->job.request.mode = COMMIT_SCREEN;
            } else {
                in_vain++;
                continue;
            }
            run_dequeue (run);
            TAILQ_INSERT_TAIL (&run->committer->ready, run, in_ready);
        }
}

static void
s_answer (run_t *run, const reply_t *outcome)
{
    const committer_port_t *port = &run->committer->port;
    run->answered = true;
    if (run->job.request.is_native && run->committer->losers)
        contention_remember (run->committer->losers, &run->contention, outcome->status, &run->job.request);
    s_reject_stale (run, outcome->status);
    s_forget_request (run);
    committer_caller_t caller = run->job.caller;
    bytes_t retries = buf_bytes (&run->retries);
    do
        port->answer (port->arg, caller, outcome);
    while (bytes_take (&retries, &caller, sizeof caller));
}

//  Lets the next transactions begin, once their preparations can no longer arrive before the keys are
//  unlocked.
static void
s_leave_queues (run_t *leader)
{
    run_dequeue (leader);
    for (run_t *run = leader->next_joined, *next; run; run = next) {
        next = run->next_joined;
        s_remove (run);
    }
    leader->next_joined = nullptr;
}

//  Gives each run its share of the replies.
static void
s_answer_joined (run_t *leader, const reply_t *outcome)
{
    mp_reader_t replies = mp_of (outcome->value.bytes);
    buf_t share = BUF_INIT;
    uint32_t count;
    bool has_replies = outcome->status == ZGRID_OK && outcome->value.kind == VALUE_TREE
                       && mp_array (&replies, &count);
    for (run_t *run = leader; run; run = run->next_joined) {
        reply_t own = { .status = run->job.request.brief ? outcome->status : ZGRID_MAYBE };
        bytes_t reply;
        buf_reset (&share);
        wire_add_array (&share, run->job.request.records.count);
        for (uint32_t at = 0; has_replies && at < run->job.request.records.count && mp_raw (&replies, &reply);
             at++)
            buf_add (&share, reply.data, reply.size);
        if (has_replies && !share.failed)
            own = (reply_t) { .status = ZGRID_OK,
                              .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&share) } };
        s_answer (run, &own);
    }
    buf_clear (&share);
}

//  A new number gives the next attempt's intents new names.
static void
s_restart (run_t *run)
{
    committer_t *self = run->committer;
    commit_destroy (&run->commit);
    run->yields += run->is_yielding;
    run->is_yielding = false;
    hash_table_remove (&self->runs, &run->link);
    run->link.hash = s_next_number (self);
    hash_table_add (&self->runs, &run->link);
    if (!run->blocked || !run->job.queues)
        TAILQ_INSERT_TAIL (&self->ready, run, in_ready);
}

//  True for the failures of a native commit whose cause a screening can find or wait for.
static bool
s_needs_screening (const run_t *run, unsigned status)
{
    if (!run->job.request.is_native)
        return false;
    return status == ZGRID_LOCKED
           || (run->leader && status != ZGRID_OK && status != ZGRID_MAYBE && status != ZGRID_NOMEM);
}

//  The runs are screened side by side and outside the queues, where one that waits would hold up all others.
static void
s_screen_all (run_t *leader, unsigned status)
{
    for (run_t *run = leader, *next; run; run = next) {
        next = run->next_joined;
        run_dequeue (run);
        run->leader = run->next_joined = NULL;
        run->job.request.mode = COMMIT_SCREEN;
        if (status != ZGRID_LOCKED && ++run->suspicions >= S_SUSPICIONS_MAX)
            run->job.join_bytes = 0;
        if (run != leader) // s_settle restarts the leader
            TAILQ_INSERT_TAIL (&run->committer->ready, run, in_ready);
    }
}

//  A joined commit that has changed nothing may have failed because of any one run, so none is answered.
static void
s_report (run_t *run, const reply_t *outcome, uint64_t now)
{
    if (run->job.request.mode == COMMIT_SCREEN && commit_has_passed (run->commit)) {
        run->job.request.mode = COMMIT_EXECUTE;
        run_enqueue (run);
    } else if (run->is_yielding && outcome->status == ZGRID_LOCKED)
        s_disband (run);
    else if (s_needs_screening (run, outcome->status))
        s_screen_all (run, outcome->status);
    else if (!run->leader)
        s_answer (run, outcome);
    else if (outcome->status == ZGRID_OK || (outcome->status == ZGRID_MAYBE && !LEFT_OUT (joined_unknown)))
        s_answer_joined (run, outcome);
    else {
        s_disband (run);
        if (LEFT_OUT (joined_failure))
            s_answer (run, outcome);
        else if (now >= run->job.request.until)
            s_answer (run, &(reply_t) { .status = ZGRID_TIMEOUT });
    }
}

//  Answers a run when its outcome is known, and frees it when nothing is left to do.
static void
s_settle (run_t *run, uint64_t now)
{
    committer_t *self = run->committer;
    if (!run->answered && commit_is_answered (run->commit)) {
        if (run->count >= RUN_PLACES_MAX && self->config.locks)
            self->config.locks->large_until = now + self->config.locks_linger;
        reply_t outcome = commit_outcome (run->commit, &self->outcome);
        if (self->outcome.failed) // It was executed, but the replies are lost
            outcome = (reply_t) { .status = ZGRID_MAYBE };
        self->is_stalled = outcome.status == ZGRID_TIMEOUT || outcome.status == ZGRID_UNAVAILABLE
                           || outcome.status == ZGRID_MAYBE;
        s_report (run, &outcome, now);
        buf_trim (&self->outcome, S_KEEP);
    }
    if (run->answered && !commit_keeps_keys (run->commit))
        s_leave_queues (run);
    if (!commit_is_over (run->commit))
        return;
    bytes_t key;
    for (uint32_t position = 0; commit_next_leftover (run->commit, &position, &key);)
        resolver_add (self->resolver, key, true);
    if (run->answered)
        s_remove (run);
    else
        s_restart (run);
}

static bool
s_may_move (const run_t *run)
{
    return run->job.may_move && run->job.request.mode == COMMIT_EXECUTE && !run->job.request.is_stale;
}

//  Offers the run's attempts to another router, the latest first. Returns true if none is left.
static bool
s_move (run_t *run)
{
    const committer_port_t *port = &run->committer->port;
    committer_job_t retry = run->job;
    for (; run->retries.size; run->retries.size -= sizeof retry.caller) {
        memcpy (&retry.caller, run->retries.data + run->retries.size - sizeof retry.caller,
                sizeof retry.caller);
        if (!port->move (port->arg, &retry))
            return false;
    }
    return port->move (port->arg, &run->job);
}

static void
s_begin_ready (committer_t *self, uint64_t now)
{
    while (!TAILQ_EMPTY (&self->ready)) {
        run_t *run = TAILQ_FIRST (&self->ready);
        bool expired = (run->job.expires || self->is_stalled) && now >= run->job.request.until;
        TAILQ_REMOVE (&self->ready, run, in_ready);
        s_count_wait (run, now);
        if (s_may_move (run) && s_move (run)) {
            s_remove (run);
            continue;
        }
        if (!expired)
            s_begin (run, now);
        if (run->commit)
            s_settle (run, now);
        else {
            s_answer (run, &(reply_t) { .status = expired ? ZGRID_TIMEOUT : ZGRID_NOMEM });
            s_remove (run);
        }
    }
}

//  Makes the job refer to a copy of its lists. Returns false if out of memory.
static bool
s_copy_lists (run_t *run)
{
    bytes_t *conditions = &run->job.request.conditions.bytes, *records = &run->job.request.records.bytes;
    buf_add (&run->lists, conditions->data, conditions->size);
    buf_add (&run->lists, records->data, records->size);
    buf_add (&run->lists, run->job.request.costs.data, run->job.request.costs.size);
    if (run->lists.failed)
        return false;
    conditions->data = run->lists.data;
    records->data = run->lists.data + conditions->size;
    run->job.request.costs.data = records->data + records->size;
    return true;
}

//  True if the transaction is likely to fail, and so does not queue.
static bool
s_is_likely_loser (committer_t *self, commit_request_t *request)
{
    if (!request->is_native || !request->conditions.count)
        return false;
    if (!self->losers)
        self->losers = mem_alloc_zero (1, sizeof *self->losers);
    return self->losers && contention_recall (self->losers, request);
}

//  Under load, a run that could share a mixed commit waits in `ready` for the others that arrive in this
//  turn. Returns true if it has to.
static bool
s_awaits_turn (run_t *run)
{
    committer_t *self = run->committer;
    if (self->unmixed_runs)
        self->unmixed_runs--;
    else if (self->runs.count > S_IDLE_RUNS)
        run->members = run_members (run);
    return run->members && !run->blocked;
}

bool
committer_submit (committer_t *self, const committer_job_t *job, uint64_t now)
{
    size_t places = sooner (1 + job->request.conditions.count + (size_t) 2 * job->request.records.count,
                            RUN_PLACES_MAX + 1);
    if (s_add_retry (self, job))
        return true;
    if (!self->tails)
        self->tails = mem_alloc_zero (UINT16_MAX + 1, sizeof (place_t *));
    run_t *run = self->tails && committer_tags (self) && hash_table_reserve (&self->runs)
                     ? mem_alloc (sizeof (run_t) + places * sizeof (place_t))
                     : NULL;
    if (!run)
        return false;
    *run = (run_t) { .link.hash = s_next_number (self), .committer = self, .job = *job, .queued_at = now };
    run->defers_until = now / 2 + job->request.until / 2;
    hash_table_add (&self->runs, &run->link);
    uint64_t request_hash = s_request_hash (&job->request);
    if (request_hash && hash_table_reserve (&self->requests)) {
        run->in_requests.hash = request_hash;
        hash_table_add (&self->requests, &run->in_requests);
    }
    if (!s_is_likely_loser (self, &run->job.request))
        run_enqueue (run);
    bool awaits_turn = s_awaits_turn (run);
    bool waits = awaits_turn || (run->blocked && run->job.queues);
    bool needs_copy = job->request.is_native || (waits && !job->request.parts);
    bool has_lists = !needs_copy || s_copy_lists (run);
    if (has_lists && awaits_turn)
        TAILQ_INSERT_TAIL (&self->ready, run, in_ready);
    if (has_lists && !waits)
        s_begin (run, now);
    if (waits ? has_lists : run->commit && !commit_is_answered (run->commit))
        return true;
    s_remove (run);
    return false;
}

void
committer_reply (committer_t *self, uint64_t tag, const reply_t *reply, uint64_t now)
{
    if (tag < COMMITTER_RESOLVER_TAGS) {
        resolver_reply (self->resolver, reply, (uint32_t) tag, now);
        return;
    }
    run_t *run = (run_t *) hash_table_find (&self->runs, tag >> S_MARK_BITS);
    if (reply->status == ZGRID_LOCKED && s_may_move (run) && run->yields < S_YIELDS_MAX
        && self->port.conflict (self->port.arg, &run->job)) {
        run->is_yielding = true;
        commit_yield (run->commit);
    }
    commit_reply (run->commit, reply, (uint32_t) tag & ((1U << S_MARK_BITS) - 1), now);
    s_settle (run, now);
    s_begin_ready (self, now);
}

uint64_t
committer_turn (committer_t *self, uint64_t now)
{
    s_begin_ready (self, now);
    return resolver_turn (self->resolver, now);
}

bool
committer_is_idle (const committer_t *self)
{
    return self->runs.count == 0;
}

const uint32_t *
committer_tags (committer_t *self)
{
    if (!self->tags)
        self->tags = intent_tags (self->config.partitions);
    return self->tags;
}

intent_name_t
committer_name_reservation (committer_t *self)
{
    return (intent_name_t) { .owner = self->config.node,
                             .start = self->start,
                             .serial = s_serial (self, s_next_number (self)) * COMMIT_ATTEMPTS,
                             .reserves = true };
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

committer_t *
committer_new (const committer_config_t *config, const committer_port_t *port)
{
    committer_t *self = mem_alloc_zero (1, sizeof (committer_t));
    if (!self)
        return NULL;
    uint64_t unset = 0;
    atomic_compare_exchange_strong (config->start, &unset, config->random);
    self->start = *config->start >> 32;
    self->config = *config;
    self->last_number = config->last_number;
    self->port = *port;
    TAILQ_INIT (&self->ready);
    self->resolver = resolver_new (s_ask_for_resolver, s_is_gone, self);
    if (!self->resolver)
        committer_destroy (&self);
    return self;
}

void
committer_destroy (committer_t **self_p)
{
    committer_t *self = *self_p;
    if (!self)
        return;
    resolver_destroy (&self->resolver);
    hash_table_clear (&self->requests, NULL);
    hash_table_clear (&self->runs, s_free);
    mem_free (self->tags);
    mem_free (self->tails);
    mem_free (self->losers);
    mem_free (self->contended_until);
    buf_clear (&self->outcome);
    mem_free (self);
    *self_p = NULL;
}
