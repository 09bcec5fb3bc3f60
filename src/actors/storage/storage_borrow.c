//  storage_borrow: executes requests on the caller's thread while it has borrowed the storage actor.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_actor_impl.h"

#include "storage/operations/in_place.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"

#define S_ROUTER_WAIT_NS 1000000 // After this time, a router sends a message instead
#define S_HOST_WAIT_NS 100000    // The same for an embedded client
#define S_SPIN_ONLY_NS 1         // actor_borrow spins briefly before its timeout begins

//  Reads the clocks after locking, so that time never goes back.
static timestamps_t
s_read_clocks (storage_actor_t *self)
{
    timestamps_t moment = actor_moment ();
    storage_actor_set_time (self, moment.now);
    self->wall = storage_actor_wall (self, &moment);
    moment = (timestamps_t) { self->now, self->wall };
    storage_clocks (self->storage, moment);
    return moment;
}

static execute_outcome_t
s_execute (storage_actor_t *self, bytes_t client, const client_msg_t *message, const timestamps_t *moment,
           const reply_route_t *back, storage_output_t *output)
{
    if (self->op_stats) {
        op_stats_begin (self->op_stats, client);
        self->op_stats->sender = message->sender;
        self->op_stats->clients = back->clients;
        self->op_stats->is_forwarded = back->way == REPLY_TO_ROUTER && client.size == 0;
    }
    execute_outcome_t outcome = storage_actor_execute (self, message, moment, back, output);
    if (self->op_stats) // Resumed requests are executed without op_stats_begin
        self->op_stats->clients = NULL;
    storage_actor_read_feed (self);
    storage_turn (self->storage, self->now);
    self->counters->borrowed += output->records;
    self->idle = false;
    return outcome;
}

//  ------------------------------------------------------------------------------------------------
//  For routers and the journal

execute_outcome_t
storage_actor_execute_for_router (actor_t *actor, bytes_t client, const client_msg_t *message,
                                  const reply_route_t *back, storage_output_t *output)
{
    execute_outcome_t outcome = EXECUTE_BUSY;
    storage_actor_t *self = actor_borrow (actor, S_ROUTER_WAIT_NS);
    if (!self)
        return outcome;
    if (self->serving && (!back->clients || storage_is_alone (self->storage))) {
        timestamps_t moment = s_read_clocks (self);
        outcome = s_execute (self, client, message, &moment, back, output);
        self->flush_due = true;
    }
    actor_return (actor, UINT64_MAX);
    return outcome;
}

//  Returns the time of the actor's next turn.
static uint64_t
s_finish_round (storage_actor_t *self, bool holds_router)
{
    self->holds_router = holds_router;
    uint64_t next = self->flush_due ? storage_actor_finish_round (self) : UINT64_MAX;
    self->holds_router = false;
    return next == UINT64_MAX ? next : self->now + next;
}

//  There is no need to wait for a busy actor, because every thread that holds it sees to flush_due.
void
storage_actor_flush (actor_t *actor)
{
    storage_actor_t *self = actor_borrow (actor, 0);
    if (self)
        actor_return (actor, s_finish_round (self, true));
}

bool
storage_actor_confirm (actor_t *actor, const journal_msg_t *done)
{
    storage_actor_t *self = actor_borrow (actor, 0);
    if (!self)
        return false;
    s_read_clocks (self);
    journal_link_confirm (self->journal, self->storage, done, self->now);
    self->flush_due = true;
    actor_return (actor, s_finish_round (self, false));
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  For embedded clients, whose threads neither wait for commits nor serve other clients

//  Gives new log entries to the journal, and to other members. Returns the time of the actor's next turn.
static uint64_t
s_flush_lent (storage_actor_t *self)
{
    uint64_t flush_at = storage_flush_soon (self->storage, self->now);
    if (cluster_link_is_opening (self->cluster_link))
        return self->now;
    uint64_t due = self->journal ? sooner (flush_at, journal_link_due (self->journal)) : UINT64_MAX;
    return sooner (sooner (due, self->tick_at), storage_replicates_at (self->storage));
}

//  Appends the replies to `reply`, and lowers *due to the time of the actor's next turn. Returns false if the
//  message has to be sent instead.
static bool
s_run_borrowed (storage_actor_t *self, const client_msg_t *message, buf_t *reply, uint64_t *due)
{
    static const reply_route_t back = { .way = REPLY_TO_ROUTER };
    timestamps_t moment = s_read_clocks (self);
    bool alone = storage_is_alone (self->storage);
    if (message->requests ? storage_is_slow_for (self->storage, message->requests)
                          : storage_is_slow (self->storage, message->records))
        return false;
    if (!alone && !storage_answers (self->storage, message->records, self->now))
        return false;
    execute_outcome_t outcome = s_execute (self, bytes_of (NULL, 0), message, &moment, &back, &self->output);
    if (outcome == EXECUTE_ANSWERED)
        buf_add (reply, self->output.body.data, self->output.body.size);
    storage_output_trim (&self->output, STORAGE_OUTPUT_KEEP);
    *due = sooner (*due, storage_has_unsent (self->storage) ? s_flush_lent (self) : self->tick_at);
    return alone || outcome == EXECUTE_ANSWERED; // In a cluster it has only read, which can be repeated
}

//  Replies to other clients, and key events, leave with the actor's next turn.
static void
s_return_from_host (actor_t *actor, const storage_actor_t *self, uint64_t due)
{
    bool soon = self->flush_due || self->replies_due || self->publish_count || self->tracking
                || client_socket_wants_turn (self->clients) || parking_is_due (self->storage);
    actor_return (actor, soon ? 0 : due);
}

bool
storage_actor_run (actor_t *actor, bytes_t body, const mp_reader_t *records, buf_t *reply)
{
    uint64_t due = UINT64_MAX;
    storage_actor_t *self = actor_borrow (actor, S_HOST_WAIT_NS);
    if (!self)
        return false;
    const client_msg_t message = { .body = body, .records = *records };
    bool executed = self->serving && s_run_borrowed (self, &message, reply, &due);
    s_return_from_host (actor, self, due);
    return executed;
}

bool
storage_actor_call (actor_t *actor, const request_t *request, const options_t *options, buf_t *reply)
{
    uint64_t due = UINT64_MAX;
    storage_actor_t *self = actor_borrow (actor, S_HOST_WAIT_NS);
    if (!self)
        return false;
    client_msg_t message = { .requests = request, .request_count = 1, .options = options };
    if (request->op == OP_EXEC)
        message.spanning = self->spanning = self->spanning ? self->spanning : in_place_new (self->storage);
    bool executed = self->serving && !self->journal && storage_is_alone (self->storage)
                    && (request->op != OP_EXEC || message.spanning)
                    && s_run_borrowed (self, &message, reply, &due);
    s_return_from_host (actor, self, due);
    return executed;
}

//  ------------------------------------------------------------------------------------------------
//  For a RUN that needs the keys of another storage actor

static storage_t *
s_borrow_for_run (void *arg, uint32_t index, bool may_wait, timestamps_t *moment_p)
{
    storage_actor_t *self = arg;
    actor_t *actor = self->directory->storages[index];
    storage_actor_t *other = actor_borrow (actor, may_wait ? S_ROUTER_WAIT_NS : S_SPIN_ONLY_NS);
    if (!other)
        return NULL;
    if (!other->serving) {
        actor_return (actor, UINT64_MAX);
        return NULL;
    }
    self->borrowed[index] = other;
    *moment_p = s_read_clocks (other);
    return other->storage;
}

static void
s_return_from_run (void *arg, uint32_t index)
{
    const storage_actor_t *self = arg;
    storage_actor_t *other = self->borrowed[index];
    storage_actor_read_feed (other);
    storage_turn (other->storage, other->now);
    other->idle = false;
    //  A router has left this for the end of its round. Waking the actor's thread for it would cost more.
    uint64_t next = s_finish_round (other, true);
    uint64_t due = storage_has_unsent (other->storage) ? s_flush_lent (other) : other->tick_at;
    s_return_from_host (self->directory->storages[index], other, sooner (due, next));
}

const storage_lender_t storage_actor_lender = { s_borrow_for_run, s_return_from_run };
