//  sim_commit: gateways that change keys of several partitions together (router/transactions/commit.h), if
//  the schedule has them. All keys always get the same value, so together they are one register: nobody may
//  ever read two values, and its history has to be linearizable. Gateways die with their members, or leave in
//  the middle; resolvers of others end what they have begun. This also holds across power cuts, with any
//  storage.sync. Further gateways mix transactions with single commands on other keys (sim_mixed.h).
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "protocol/feature.h"
#include "router/transactions/commit_impl.h"
#include "router/transactions/resolver.h"
#include "sim_mixed.h"
#include "protocol/status.h"
#include "storage/maps/storage_state.h"

#define S_GATEWAYS SERIAL_CLIENTS
#define S_MIXED 4          // Gateways from this one on run the mixed workload
#define S_MIXED_ROUNDS 150 // Operations of such a gateway, at most
#define S_CALM_ROUNDS 24   // Operations of those with transactions after the faults, which leave little done
#define S_KEYS 5
#define S_ROUNDS 25
#define S_ASKS 256                  // Requests of one gateway that are under way
#define S_DEADLINE (5 * SIM_SECOND) // A refused request is repeated for so long,
#define S_LOST (8 * SIM_SECOND)     // and one without an answer given up

typedef enum { S_READ, S_WRITE, S_CHANGE, S_REMOVE, S_KINDS } s_kind_t;

typedef enum { S_FOR_COMMIT, S_FOR_RESOLVER, S_FOR_COMMAND } s_asker_t;

typedef struct {
    uint64_t id; // 0: free
    op_t op;
    buf_t key, value;
    value_kind_t kind;
    options_t options;
    uint32_t mark;
    s_asker_t asker;
    uint64_t until;
} s_ask_t;

typedef struct {
    sim_t *sim;
    uint32_t index;
    process_t *process; // NULL: none
    uint64_t start;
    commit_t *commit;
    resolver_t *resolver;
    s_kind_t kind;
    linear_event_t event;
    bool open;  // Its outcome is not known
    bool known; // What the last read has seen
    int64_t seen;
    uint64_t versions[S_KEYS];
    uint32_t rounds;
    mixed_client_t mixed;
    s_ask_t asks[S_ASKS];
} s_gateway_t;

struct commit_side {
    chance_t chance; // Of its own
    s_gateway_t gateways[S_GATEWAYS];
    uint32_t *tags;
    uint64_t last_id, last_start, last_serial;
    bool read, read_mixed; // A read of all keys has succeeded after the faults
    mixed_history_t mixed;
    uint32_t calm_rounds;
    linear_event_t *history;
    uint32_t count, room;
};

static event_fn s_on_step, s_on_again, s_on_lost;

static void
s_event_in (sim_t *sim, event_fn *run, const s_gateway_t *self, const s_ask_t *ask, uint64_t delay)
{
    event_t *event = event_new (run, bytes_of (NULL, 0));
    event->number = self->index;
    event->actor = ask ? (uint32_t) (ask - self->asks) : 0;
    event->a = ask ? ask->id : 0;
    sim_at (sim, sim->now + delay, event);
}

static uint64_t
s_now (const s_gateway_t *self)
{
    return self->sim->now / 1000;
}

//  ------------------------------------------------------------------------------------------------
//  Requests: through the router of the gateway's member

static void
s_send (s_gateway_t *self, s_ask_t *ask)
{
    sim_t *sim = self->sim;
    bytes_t key = buf_bytes (&ask->key);
    value_t value = { .kind = ask->kind, .bytes = buf_bytes (&ask->value) };
    buf_t body = BUF_INIT;
    ask->id = ++sim->commits->last_id;
    wire_begin (&body);
    bytes_t map = ask->asker == S_FOR_COMMAND ? bytes_str (MIXED_MAP) : intent_map ();
    wire_request (&body, ask->id, ask->op, map, key.size ? &key : NULL, &value, &ask->options);
    event_t *event = event_new (router_on_request, buf_bytes (&body));
    event->kind = ITEM_CLIENT;
    event->once = true; // Without a session, each arrival is another request
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = SIM_COMMIT_CLIENT + self->index, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, self->process->slot, event);
    s_event_in (sim, s_on_lost, self, ask, S_LOST);
    buf_clear (&body);
}

static bool
s_ask (s_gateway_t *self, const commit_ask_t *asked, uint32_t mark, s_asker_t asker)
{
    uint32_t at = 0;
    while (self->asks[at].id)
        at++;
    assert (at < S_ASKS);
    s_ask_t *ask = &self->asks[at];
    *ask = (s_ask_t) { .op = asked->op,
                       .kind = asked->value.kind,
                       .mark = mark,
                       .asker = asker,
                       .until = self->sim->now + S_DEADLINE };
    buf_add (&ask->key, asked->key.data, asked->key.size);
    buf_add (&ask->value, asked->value.bytes.data, asked->value.bytes.size);
    if (asked->options)
        ask->options = *asked->options;
    //  A late read leaves time for a whole transaction between the reads of two partitions.
    chance_t *chance = &self->sim->commits->chance;
    if (asker == S_FOR_COMMIT && intent_exec_only_reads (asked->value) && chance_of (chance, 0.1)) {
        ask->id = ++self->sim->commits->last_id;
        s_event_in (self->sim, s_on_again, self, ask, chance_between (chance, 1, SIM_SECOND / 4));
    } else
        s_send (self, ask);
    return true;
}

static bool
s_ask_for_commit (void *arg, const commit_ask_t *asked, uint32_t mark)
{
    return s_ask (arg, asked, mark, S_FOR_COMMIT);
}

static bool
s_ask_for_resolver (void *arg, const commit_ask_t *asked, uint32_t mark)
{
    return s_ask (arg, asked, mark, S_FOR_RESOLVER);
}

static void
s_free (s_ask_t *ask)
{
    buf_clear (&ask->key);
    buf_clear (&ask->value);
    *ask = (s_ask_t) { .id = 0 };
}

static bool
s_is_gone (void *arg, const intent_name_t *name)
{
    const s_gateway_t *self = arg;
    const view_t *view = self->process->view;
    const member_t *member = view ? view_member (view, name->owner) : NULL;
    if (name->owner != self->process->id)
        return view && (!member || member->status == MEMBER_SUSPECT);
    //  A real member has one gateway, so it knows which of its own transactions are abandoned
    for (uint32_t index = 0; index < S_GATEWAYS; index++) {
        const s_gateway_t *other = &self->sim->commits->gateways[index];
        if (other->commit && other->start == name->start)
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

static void
s_record (commit_side_t *side, const linear_event_t *event)
{
    if (side->count == side->room) {
        side->room = side->room ? side->room * 2 : 128;
        side->history = realloc (side->history, side->room * sizeof *side->history);
        assert (side->history);
    }
    side->history[side->count++] = *event;
}

static void
s_end_mixed (s_gateway_t *self, const reply_t *reply)
{
    commit_side_t *side = self->sim->commits;
    mixed_end (self->sim, &side->mixed, &self->mixed, reply);
    if (reply->status == ZGRID_OK && side->calm_rounds == S_CALM_ROUNDS
        && self->mixed.records_count == SERIAL_KEYS)
        side->read_mixed = true;
    self->open = false;
}

//  Nobody will learn the outcome: it may happen at any time.
static void
s_doubt (s_gateway_t *self)
{
    if (self->index >= S_MIXED) {
        s_end_mixed (self, &(reply_t) { .status = ZGRID_MAYBE });
        return;
    }
    self->event.returned = LINEAR_NEVER;
    if (self->kind != S_READ)
        s_record (self->sim->commits, &self->event);
    self->open = self->known = false;
    self->sim->totals.commits_lost++;
}

static void
s_commit (s_gateway_t *self, const intent_list_t *conditions, const intent_list_t *records)
{
    commit_side_t *side = self->sim->commits;
    commit_port_t port = { s_ask_for_commit,  self,       self->sim->plan.partitions, side->tags,
                           self->process->id, self->start };
    commit_request_t request = { .conditions = *conditions,
                                 .records = *records,
                                 .until = s_now (self) + 5000 };
    const view_t *view = self->process->view;
    request.may_answer_early = view->level >= FEATURE_ONE_ROUND && side->last_serial % 5 != 0;
    request.slice_bytes = side->last_serial % 3 == 0; // One condition or record each
    if (self->process->view->level >= FEATURE_QUIET_READS)
        request.positions = self->process->positions;
    self->commit = commit_new (&port, side->last_serial, &request, s_now (self));
    assert (self->commit);
}

static void
s_begin_mixed (s_gateway_t *self, bool final)
{
    commit_side_t *side = self->sim->commits;
    const mixed_client_t *mixed = &self->mixed;
    mixed_begin (self->sim, &side->chance, &side->mixed, &self->mixed, final);
    intent_list_t conditions = { mixed->conditions_count, buf_bytes (&mixed->conditions) },
                  records = { mixed->records_count, buf_bytes (&mixed->records) };
    self->open = true;
    side->last_serial++;
    if (records.count)
        s_commit (self, &conditions, &records);
    else
        s_ask (self, &mixed->command, 0, S_FOR_COMMAND);
}

static void
s_begin (s_gateway_t *self, s_kind_t kind)
{
    sim_t *sim = self->sim;
    commit_side_t *side = sim->commits;
    static const op_t s_ops[] = { OP_GET, OP_PUT, OP_PUT, OP_DEL };
    static const linear_op_t s_events[] = { LINEAR_GET, LINEAR_PUT, LINEAR_CAS, LINEAR_DEL };
    buf_t conditions = BUF_INIT, records = BUF_INIT;
    intent_list_t first = { .count = 0 }, second = { .count = S_KEYS };
    char text[24];
    self->kind = kind;
    self->open = true;
    self->event = (linear_event_t) { .client = self->index,
                                     .op = s_events[kind],
                                     .expected = self->seen,
                                     .value = (int64_t) ++side->last_serial,
                                     .called = sim->now };
    snprintf (text, sizeof text, "%" PRId64, self->event.value);
    value_t value = kind == S_READ || kind == S_REMOVE ? value_nil () : value_bytes (bytes_str (text));
    for (uint32_t at = 0; at < S_KEYS; at++) {
        char name[16];
        snprintf (name, sizeof name, "part%" PRIu32, at);
        bytes_t map = bytes_str ("together"), key = bytes_str (name);
        wire_request (&records, at + 1, s_ops[kind], map, &key, &value, NULL);
        if (kind != S_CHANGE)
            continue;
        wire_add_array (&conditions, 3);
        wire_add_bytes (&conditions, map);
        wire_add_bytes (&conditions, key);
        wire_add_uint (&conditions, self->versions[at]);
        first.count++;
    }
    first.bytes = buf_bytes (&conditions);
    second.bytes = buf_bytes (&records);
    s_commit (self, &first, &second);
    TRACE (sim, "gateway %" PRIu32 " of n%" PRIu32 ": %s %" PRId64, self->index, self->process->slot,
           op_info (s_ops[kind])->name, self->event.value);
    buf_clear (&conditions);
    buf_clear (&records);
}

//  What all records have answered: they agree on it, or the transaction was none.
static bool
s_agree (s_gateway_t *self, const reply_t *outcome, unsigned *status, int64_t *value)
{
    mp_reader_t reader = mp_of (outcome->value.bytes);
    uint32_t count;
    bool agree = mp_array (&reader, &count) && count == S_KEYS;
    for (uint32_t at = 0; agree && at < count; at++) {
        reply_t reply;
        char text[24] = "";
        if (wire_next_reply (&reader, &reply) != WIRE_RECORD || reply.value.bytes.size >= sizeof text)
            return false;
        if (reply.value.kind == VALUE_BYTES)
            memcpy (text, reply.value.bytes.data, reply.value.bytes.size);
        int64_t number = *text ? strtoll (text, NULL, 10) : LINEAR_ABSENT;
        self->versions[at] = reply.status == ZGRID_OK ? reply.version : 0;
        agree = at == 0 || reply.status == ZGRID_MAYBE || *status == ZGRID_MAYBE
                || (reply.status == *status && number == *value);
        *status = at && *status == ZGRID_MAYBE ? *status : reply.status;
        *value = number;
    }
    return agree;
}

//  Just after a transaction its steps are in different logs, and the least likely to be synced.
static void
s_on_power_cut (sim_t *sim, event_t *event)
{
    event_free (event);
    if (sim->faults_on)
        nemesis_black_out (sim);
}

static void
s_judge (s_gateway_t *self)
{
    sim_t *sim = self->sim;
    buf_t room = BUF_INIT;
    unsigned status = ZGRID_MAYBE;
    int64_t value = LINEAR_ABSENT;
    reply_t outcome = commit_outcome (self->commit, &room);
    TRACE (sim, "gateway %" PRIu32 " -> %s", self->index, status_name ((int) outcome.status));
    self->known = false;
    if (outcome.status == ZGRID_OK && self->commit->reads)
        ++*(self->commit->is_quiet && !self->commit->has_conflict ? &sim->totals.commits_quiet
                                                                  : &sim->totals.commits_validated);
    if (self->index >= S_MIXED)
        s_end_mixed (self, &outcome);
    else if (outcome.status == ZGRID_MAYBE)
        s_doubt (self);
    else if (outcome.status == ZGRID_MISMATCH && self->kind == S_CHANGE)
        sim->totals.commits_changed++;
    else if (outcome.status == ZGRID_TIMEOUT || outcome.status == ZGRID_UNAVAILABLE
             || outcome.status == ZGRID_BUSY || (outcome.status == ZGRID_NOMEM && sim->plan.full))
        sim->totals.commits_refused++;
    else if (outcome.status != ZGRID_OK)
        sim_fail (sim, "commit: unexpected status %s", status_name ((int) outcome.status));
    else if (!s_agree (self, &outcome, &status, &value))
        sim_fail (sim, "commit: gateway %" PRIu32 " sees a part of a transaction", self->index);
    else if (status != ZGRID_MAYBE || self->kind != S_READ) {
        self->event.returned = sim->now;
        self->event.status = status == ZGRID_NOTFOUND ? LINEAR_NOTFOUND : LINEAR_OK;
        self->event.result = value;
        if (status == ZGRID_MAYBE && self->kind == S_REMOVE)
            self->event.returned = LINEAR_NEVER; // Whether there was something is not known
        s_record (sim->commits, &self->event);
        self->known = self->kind == S_READ;
        self->seen = value;
        sim->totals.commits++;
        if (sim->plan.later && self->kind != S_READ && chance_of (&sim->commits->chance, 0.7))
            s_event_in (sim, s_on_power_cut, self, NULL, chance_between (&sim->commits->chance, 1, 60000));
        sim->commits->read = sim->commits->read || (self->known && !sim->is_working);
    }
    self->open = false;
    buf_clear (&room);
}

static void
s_tidy (s_gateway_t *self)
{
    if (self->commit && self->open && commit_is_answered (self->commit))
        s_judge (self);
    if (!self->commit || !commit_is_over (self->commit))
        return;
    bytes_t key;
    for (uint32_t position = 0; commit_next_leftover (self->commit, &position, &key);)
        resolver_add (self->resolver, key, true);
    commit_destroy (&self->commit);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static void
s_answer (s_gateway_t *self, s_ask_t *ask, const reply_t *reply)
{
    uint32_t mark = ask->mark;
    s_asker_t asker = ask->asker;
    s_free (ask);
    if (asker == S_FOR_COMMAND)
        s_end_mixed (self, reply);
    else if (asker == S_FOR_RESOLVER)
        resolver_reply (self->resolver, reply, mark, s_now (self));
    else
        commit_reply (self->commit, reply, mark, s_now (self));
    s_tidy (self);
}

static s_ask_t *
s_find (s_gateway_t *self, uint64_t id)
{
    for (uint32_t at = 0; at < S_ASKS; at++)
        if (id && self->asks[at].id == id)
            return &self->asks[at];
    return NULL;
}

static void
s_on_again (sim_t *sim, event_t *event)
{
    s_gateway_t *self = &sim->commits->gateways[event->number];
    s_ask_t *ask = s_find (self, event->a);
    event_free (event);
    if (ask)
        s_send (self, ask);
}

static void
s_on_lost (sim_t *sim, event_t *event)
{
    s_gateway_t *self = &sim->commits->gateways[event->number];
    s_ask_t *ask = s_find (self, event->a);
    event_free (event);
    if (!ask)
        return;
    reply_t lost = { .status = op_info (ask->op)->writes ? ZGRID_MAYBE : ZGRID_TIMEOUT };
    s_answer (self, ask, &lost);
}

void
commit_side_on_reply (sim_t *sim, event_t *event)
{
    s_gateway_t *self = &sim->commits->gateways[event->number - SIM_COMMIT_CLIENT];
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    bool opened = wire_open (event_body (event), &reader);
    s_ask_t *ask = opened && wire_next_reply (&reader, &reply) == WIRE_RECORD && self->process
                           && self->process->alive
                       ? s_find (self, reply.id)
                       : NULL;
    bool again = ask
                 && (reply.status == ZGRID_TRYAGAIN || reply.status == ZGRID_BUSY
                     || reply.status == ZGRID_MOVED);
    if (again && sim->now < ask->until)
        s_event_in (sim, s_on_again, self, ask, 5000);
    else if (ask) {
        if (again)
            reply = (reply_t) { .status = ZGRID_TIMEOUT };
        s_answer (self, ask, &reply);
    }
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  Life

//  The gateway is gone. What it has sent may still arrive.
static void
s_leave (s_gateway_t *self)
{
    if (self->open)
        s_doubt (self);
    commit_destroy (&self->commit);
    if (self->resolver)
        self->sim->totals.commits_resolved += resolver_ended (self->resolver);
    resolver_destroy (&self->resolver);
    for (uint32_t at = 0; at < S_ASKS; at++)
        s_free (&self->asks[at]);
    self->process = NULL;
}

static void
s_arrive (s_gateway_t *self)
{
    sim_t *sim = self->sim;
    process_t *process = process_at (sim, chance_below (&sim->commits->chance, sim->plan.slots));
    if (!process || !process->view)
        return;
    self->process = process;
    self->start = ++sim->commits->last_start;
    self->resolver = resolver_new (s_ask_for_resolver, s_is_gone, self);
    assert (self->resolver);
    if (choose_if (sim->seed, "resolver",
                   0.5)) // In the other schedules, only the primaries find what a gateway has left behind
        resolver_scan (self->resolver, s_now (self));
}

static void
s_next (s_gateway_t *self)
{
    sim_t *sim = self->sim;
    chance_t *chance = &sim->commits->chance;
    if (self->index >= S_MIXED) {
        commit_side_t *side = sim->commits;
        bool final = side->calm_rounds == S_CALM_ROUNDS, counts = mixed_has_transactions (&self->mixed);
        side->calm_rounds += !final && counts && !sim->is_working;
        if (final ? counts && !side->read_mixed
                  : (counts && !sim->is_working) || self->rounds++ < S_MIXED_ROUNDS)
            s_begin_mixed (self, final);
        return;
    }
    if (!sim->is_working || self->rounds == S_ROUNDS) {
        if (!sim->is_working && !sim->commits->read)
            s_begin (self, S_READ);
        return;
    }
    self->rounds++;
    s_kind_t kind = (s_kind_t) chance_below (chance, S_KINDS);
    s_begin (self, kind == S_CHANGE && !self->known ? S_READ : kind);
}

//  Quiet reads rely on this: no member knows a position that is not committed yet.
static void
s_check_positions (sim_t *sim, const process_t *knower)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        const process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++) {
            const storage_t *storage = process->actors[at].storage;
            for (uint32_t local = 0; local < storage->local_partitions; local++) {
                const partition_t *part = &storage->partitions[local];
                log_position_t known = log_positions_get (knower->positions, part->id);
                if (part->role == ROLE_PRIMARY && known.epoch == part->epoch && known.sequence > part->commit
                    && known.sequence > sim->check.base[part->id] + sim->check.last[part->id])
                    sim_fail (sim, "commit: n%" PRIu32 " is ahead of the commits of partition %" PRIu32,
                              knower->slot, part->id);
            }
        }
    }
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    commit_side_t *side = sim->commits;
    s_gateway_t *self = &side->gateways[event->number];
    event_free (event);
    //  The mixed workload takes quick steps, so that single commands arrive in the middle of transactions
    bool quick = self->index >= S_MIXED && !side->read_mixed;
    //  Beside a sick member, a gateway that vanishes would be a second fault.
    double leaves = !sim->is_working || sim->plan.partial ? 0 : self->index >= S_MIXED ? 0.001 : 0.01;
    if (self->process && (!self->process->alive || chance_of (&side->chance, leaves)))
        s_leave (self);
    if (!self->process)
        s_arrive (self);
    if (self->process) {
        s_check_positions (sim, self->process);
        resolver_turn (self->resolver, s_now (self));
        if (!self->commit && !self->open)
            s_next (self);
    }
    s_event_in (sim, s_on_step, self, NULL, chance_between (&side->chance, 1000, quick ? 40000 : 200000));
}

void
commit_side_start (sim_t *sim)
{
    if (!sim->plan.commits)
        return;
    commit_side_t *self = sim->commits = calloc (1, sizeof *self);
    assert (self);
    self->chance = chance_named (sim->seed, "stream commits");
    self->tags = intent_tags (sim->plan.partitions);
    for (uint32_t index = 0; index < S_GATEWAYS; index++) {
        self->gateways[index].sim = sim;
        self->gateways[index].index = self->gateways[index].mixed.event.client = index;
        s_event_in (sim, s_on_step, &self->gateways[index], NULL,
                    chance_between (&self->chance, 200000, 900000));
    }
}

void
commit_side_destroy (sim_t *sim)
{
    commit_side_t *self = sim->commits;
    if (!self)
        return;
    for (uint32_t index = 0; index < S_GATEWAYS; index++) {
        s_leave (&self->gateways[index]);
        buf_clear (&self->gateways[index].mixed.conditions);
        buf_clear (&self->gateways[index].mixed.records);
    }
    free (self->mixed.events);
    mem_free (self->tags);
    free (self->history);
    free (self);
    sim->commits = NULL;
}

bool
commit_side_settled (sim_t *sim, char *why, size_t size)
{
    commit_side_t *self = sim->commits;
    if (!self)
        return true;
    for (uint32_t index = 0; index < S_GATEWAYS; index++)
        if (self->gateways[index].commit || self->gateways[index].open) {
            snprintf (why, size, "gateway %" PRIu32 " has a transaction", index);
            return false;
        }
    if (!self->read || !self->read_mixed)
        snprintf (why, size, "keys of a transaction cannot be read");
    return self->read && self->read_mixed;
}

void
commit_side_check (sim_t *sim)
{
    commit_side_t *self = sim->commits;
    uint32_t key = 0;
    size_t stuck = 0;
    if (self)
        mixed_check (sim, &self->mixed);
    if (!self || linear_check (self->history, self->count, 2000000, &key, &stuck) != LINEAR_NO)
        return;
    char text[200];
    linear_print (&self->history[stuck], text, sizeof text);
    sim_fail (sim, "commit: not linearizable: %s", text);
    for (uint32_t at = 0; at < self->count && sim->trace; at++) {
        linear_print (&self->history[at], text, sizeof text);
        sim_say (sim, "%s", text);
    }
}
