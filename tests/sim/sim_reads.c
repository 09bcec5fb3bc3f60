//  sim_reads: see sim_reads.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_reads.h"

#include <assert.h>
#include <stdio.h>

#include "protocol/slot.h"
#include "protocol/status.h"
#include "storage/replication/replica.h"

static constexpr uint64_t S_ROUND_TRIP = 20000; // Microseconds, with room to spare

//  vote: as in a forwarded message, or 0.
static unsigned
s_get (actor_t *actor, uint32_t partition, uint64_t late, uint64_t vote)
{
    process_t *process = actor->process;
    buf_t request = BUF_INIT, out = BUF_INIT;
    sim_client_t client = { .index = 0 };
    script_begin (process->sim, &client);
    while (client.own.partition != partition)
        script_begin (process->sim, &client);
    bytes_t key = bytes_str (client.own.keys[0]);
    wire_begin (&request);
    wire_request (&request, 1, OP_GET, bytes_str ("map"), &key, NULL, NULL);
    wire_begin (&out);
    request_batch_t batch = { .moment = { .now = process_local (process) },
                              .body_size = request.size,
                              .vote = vote };
    bool good = wire_open (buf_bytes (&request), &batch.reader);
    bool more = storage_batch (actor->storage, &batch, &out, 1 << 20);
    assert (good && !more);
    storage_verdict_t verdict = storage_settle (actor->storage, &batch, &out, process_local (process) + late);
    reply_t reply = { .status = UINT32_MAX };
    mp_reader_t reader;
    if (verdict == STORAGE_SEND && wire_open (buf_bytes (&out), &reader))
        wire_next_reply (&reader, &reply);
    buf_clear (&request);
    buf_clear (&out);
    return reply.status;
}

unsigned
reads_get (actor_t *actor, uint32_t partition, uint64_t late)
{
    return s_get (actor, partition, late, 0);
}

static process_t *
s_primary (sim_t *sim)
{
    return process_of (sim, check_newest (sim)->parts[0].primary);
}

//  Returns the question that a new read waits for, or 0 if it is answered at once.
static uint64_t
s_read (process_t *process)
{
    storage_t *storage = process->actors[0].storage;
    uint64_t question = reads_get (&process->actors[0], 0, 0) == UINT32_MAX ? storage->replies.question : 0;
    storage_flush (storage, process_local (process));
    return question;
}

static bool
s_is_answered (const process_t *process, uint64_t question)
{
    return question <= process->actors[0].storage->replies.confirmed;
}

static bool
s_reads_within (sim_t *sim, process_t *process, uint64_t time)
{
    uint64_t question = s_read (process);
    quiet_run (sim, sim->now + time);
    return s_is_answered (process, question);
}

//  Drops all messages of one channel to and from the process.
static void
s_block (sim_t *sim, const process_t *process, channel_t channel)
{
    sim->network->impaired = true;
    sim->network->sick = process->slot;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        sim->network->impairments[channel][0][slot].loss = sim->network->impairments[channel][1][slot].loss =
            1;
}

//  Pauses the process with its clocks, and keeps it from learning any later view.
static void
s_pause_machine (process_t *process, uint64_t time)
{
    s_block (process->sim, process, CHANNEL_CONTROL);
    process->paused_until = process->sim->now + time;
    process_stop_clocks (process);
}

void
scenario_stopped_clock (sim_t *sim, char *why, size_t size)
{
    process_t *process = s_primary (sim);
    if (!s_reads_within (sim, process, S_ROUND_TRIP)) {
        snprintf (why, size, "a healthy primary does not answer a read in one round trip");
        return;
    }
    s_pause_machine (process, 4 * SIM_SECOND);
    quiet_run (sim, process->paused_until);
    if (s_primary (sim) == process
        || !replica_read_lease (process->actors[0].storage, process_local (process)))
        snprintf (why, size, "the primary was not replaced, or its clock has not stood still");
    else if (s_reads_within (sim, process, 5 * S_ROUND_TRIP))
        snprintf (why, size, "a primary that was replaced answers a read");
    else if (sim->failed)
        snprintf (why, size, "%.250s", sim->why);
}

void
scenario_read_question (sim_t *sim, char *why, size_t size)
{
    process_t *process = s_primary (sim);
    bool answers = s_reads_within (sim, process, S_ROUND_TRIP);
    network_isolate (sim, process->slot);
    if (!answers || s_reads_within (sim, process, S_ROUND_TRIP))
        snprintf (why, size, "a read is not confirmed by a new question");
}

void
scenario_read_heartbeat (sim_t *sim, char *why, size_t size)
{
    process_t *process = s_primary (sim);
    storage_t *storage = process->actors[0].storage;
    s_block (sim, process, CHANNEL_DATA);
    if (!s_reads_within (sim, process, sim->plan.timing.lease * 1000 / 4)) {
        snprintf (why, size, "no heartbeat confirms a read");
        return;
    }
    uint64_t now = process_local (process), question = s_read (process);
    lease_set_renewed_from (&process->lease, now, storage->cluster.generation);
    (void) storage_replicate (storage, now);
    if (s_is_answered (process, question))
        snprintf (why, size, "a heartbeat that may be older than a read confirms it");
}

static uint64_t
s_vote_of (const process_t *voter)
{
    return view_vote (lease_standing (&voter->lease), voter->id);
}

static process_t *
s_neighbor (const process_t *process)
{
    return process->sim->at[(process->slot + 1) % process->sim->plan.slots];
}

static bool
s_accepts_vote (process_t *process, uint32_t partition, uint64_t vote)
{
    return s_get (&process->actors[0], partition, 0, vote) == ZGRID_NOTFOUND;
}

void
scenario_read_vote (sim_t *sim, char *why, size_t size)
{
    process_t *process = s_primary (sim), *sender = s_neighbor (process);
    if (!s_accepts_vote (process, 0, s_vote_of (sender)))
        snprintf (why, size, "a read that a voter has forwarded waits for a question");
    else if (!s_read (process))
        snprintf (why, size, "a vote confirms a read in another message");
    else if (s_accepts_vote (process, 0, s_vote_of (process)))
        snprintf (why, size, "the primary's own vote counts twice");
    s_pause_machine (process, 4 * SIM_SECOND);
    quiet_run (sim, process->paused_until);
    if (s_accepts_vote (process, 0, s_vote_of (sender)))
        snprintf (why, size, "a primary that was replaced answers a forwarded read");
}

//  ------------------------------------------------------------------------------------------------
//  Writes that no backup acknowledges

enum { S_FIRST_PUT = 1, S_HOLDER, S_WAITER, S_LATE_PUT, S_REQUESTS }; // Request IDs

static struct {
    uint8_t session[SESSION_SIZE];
    unsigned successes[S_REQUESTS], doubts[S_REQUESTS];
} s_writes;

void
reads_on_reply (bytes_t body)
{
    mp_reader_t reader;
    reply_t reply;
    bool is_open = wire_open (body, &reader);
    while (is_open && wire_next_reply (&reader, &reply) == WIRE_RECORD)
        if (reply.id < S_REQUESTS) {
            s_writes.successes[reply.id] += reply.status == ZGRID_OK;
            s_writes.doubts[reply.id] += reply.status == ZGRID_MAYBE;
        }
}

static uint32_t
s_written_partition (const sim_t *sim)
{
    return slot_partition (slot_of_key (bytes_str ("key")), sim->plan.partitions);
}

//  Sends a write under a session, and leaves time for its reply.
static void
s_write (process_t *process, op_t op, uint64_t id)
{
    sim_t *sim = process->sim;
    const bytes_t key = bytes_str ("key");
    const value_t value = op == OP_PUT ? value_bytes (key) : value_nil ();
    const options_t options = { .given = OPT_session | (op == OP_LOCK ? OPT_px | OPT_wait : 0),
                                .session = value_bytes (bytes_of (s_writes.session, SESSION_SIZE)),
                                .time = 200,
                                .wait = 5000 };
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, id, op, bytes_str ("map"), &key, &value, &options);
    event_t *event = event_new (actor_on_item, buf_bytes (&body));
    event->kind = ITEM_CLIENT;
    event->process = process->index;
    event->route = (route_t) { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    sim_at (sim, sim->now, event);
    buf_clear (&body);
    quiet_run (sim, sim->now + S_ROUND_TRIP);
}

static void
s_order (sim_t *sim, const char *first, const char *second, const char *third)
{
    const bytes_t words[] = { bytes_str (first), bytes_str (second), bytes_str (third) };
    process_admin (nemesis_coordinator (sim), words, 3);
    quiet_run (sim, sim->now + 5 * SIM_SECOND);
}

static void
s_replace_lone_replica (process_t *process)
{
    sim_t *sim = process->sim;
    char number[12];
    snprintf (number, sizeof number, "%u", (unsigned) s_written_partition (sim));
    check_allow_fork (sim);
    s_pause_machine (process, 12 * SIM_SECOND);
    quiet_run (sim, sim->now + 5 * SIM_SECOND);
    s_order (sim, "recover", number, "accept-data-loss");
    quiet_run (sim, process->paused_until);
}

void
scenario_lone_write (sim_t *sim, char *why, size_t size)
{
    uint8_t random[SESSION_RANDOM];
    memset (&s_writes, 0, sizeof s_writes);
    s_order (sim, "set", "copies", "1");
    const view_t *view = check_newest (sim);
    sim_session_random (sim, random);
    session_make (view->cluster, view->era, random, s_writes.session);
    process_t *process = process_of (sim, view->parts[s_written_partition (sim)].primary);
    s_write (process, OP_PUT, S_FIRST_PUT);
    s_write (process, OP_LOCK, S_HOLDER);
    s_write (process, OP_LOCK, S_WAITER); // It is granted by a timer, soon after the pause
    uint64_t old_vote = s_vote_of (s_neighbor (process));
    s_replace_lone_replica (process);
    s_write (process, OP_PUT, S_LATE_PUT);
    s_write (process, OP_PUT, S_LATE_PUT); // The retry is answered from the session
    bool shows_data = s_accepts_vote (process, s_written_partition (sim), old_vote);
    quiet_run (sim, sim->now + 2 * SIM_SECOND);
    if (!s_writes.successes[S_FIRST_PUT] || !s_writes.successes[S_HOLDER])
        snprintf (why, size, "a healthy lone replica does not acknowledge a write");
    else if (part_has (&check_newest (sim)->parts[s_written_partition (sim)], process->id))
        snprintf (why, size, "the lone replica was not replaced");
    else if (s_writes.successes[S_LATE_PUT] || s_writes.successes[S_WAITER])
        snprintf (why, size, "a replaced replica acknowledges %u writes and grants %u locks",
                  s_writes.successes[S_LATE_PUT], s_writes.successes[S_WAITER]);
    else if (shows_data)
        snprintf (why, size, "a replaced replica answers a read that was forwarded before its pause");
    else if (s_writes.doubts[S_LATE_PUT] != 2 || s_writes.doubts[S_WAITER] != 1)
        snprintf (why, size, "a write that was not confirmed does not get MAYBE");
    else if (sim->failed)
        snprintf (why, size, "%.250s", sim->why);
}
