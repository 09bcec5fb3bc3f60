//  sim_reads: see sim_reads.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_reads.h"

#include <assert.h>
#include <stdio.h>

#include "base/mem.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "storage/replication/replica.h"
#include "sim_gateway.h"
#include "sim_tool.h"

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

//  ------------------------------------------------------------------------------------------------
//  The reads of one Redis connection

static void
s_keep_data (void *replies, bytes_t data)
{
    buf_add (replies, data.data, data.size);
}

static void
s_ignore_close (void *)
{
}

static void
s_send_command (sim_t *sim, sim_socket_t *socket, const char *command)
{
    gateways_write (socket, bytes_str (command));
    quiet_run (sim, sim->now + 2 * S_ROUND_TRIP);
}

void
scenario_read_order (sim_t *sim, char *why, size_t size)
{
    const view_t *view = check_newest (sim);
    uint32_t partition = slot_partition (slot_of_key (bytes_str ("key")), view->partitions);
    process_t *primary = process_of (sim, view->parts[partition].primary);
    process_t *other = sim->at[(primary->slot + 1) % sim->plan.slots];
    buf_t replies = BUF_INIT, ignored = BUF_INIT;
    sim_socket_t reader = { .index = 0, .arg = &replies, .on_data = s_keep_data, .on_close = s_ignore_close };
    sim_socket_t writer = { .index = 1, .arg = &ignored, .on_data = s_keep_data, .on_close = s_ignore_close };
    gateways_connect (other, &reader);
    gateways_connect (primary, &writer);
    s_send_command (sim, &writer, "SET key old\r\n");
    s_block (sim, primary, CHANNEL_REQUESTS);
    s_send_command (sim, &reader, "GET key\r\n");
    sim->network->impaired = false;
    s_send_command (sim, &reader, "GET key\r\n");
    s_send_command (sim, &writer, "SET key new\r\n");
    quiet_run (sim, sim->now + 2 * SIM_SECOND);
    if (!bytes_is (buf_bytes (&replies), "$3\r\nnew\r\n$3\r\nnew\r\n"))
        snprintf (why, size, "a read has overtaken an earlier one whose request was lost");
    gateways_disconnect (&reader);
    gateways_disconnect (&writer);
    buf_clear (&replies);
    buf_clear (&ignored);
}

//  ------------------------------------------------------------------------------------------------
//  Reads of several partitions

//  Executes a request at the primary in the newest view. Leaves its reply in `out`, even if that has to wait.
static void
s_execute (sim_t *sim, uint32_t partition, bytes_t record, buf_t *out)
{
    process_t *primary = process_of (sim, check_newest (sim)->parts[partition].primary);
    request_batch_t batch = { .reader = mp_of (record), .moment = { .now = process_local (primary) } };
    buf_reset (out);
    (void) storage_batch (primary->actors[0].storage, &batch, out, SIZE_MAX);
    storage_flush (primary->actors[0].storage, batch.moment.now);
}

static void
s_add_record (sim_t *sim, op_t op, uint32_t partition, buf_t *out)
{
    char text[TOOL_KEY_MAX];
    tool_key (sim, "read", partition, text);
    const bytes_t key = bytes_str (text);
    wire_request (out, 1, op, bytes_str ("map"), &key, nullptr, nullptr);
}

static void
s_increment (sim_t *sim, uint32_t partition)
{
    buf_t record = BUF_INIT, out = BUF_INIT;
    s_add_record (sim, OP_INCR, partition, &record);
    s_execute (sim, partition, buf_bytes (&record), &out);
    buf_clear (&record);
    buf_clear (&out);
}

//  `arg` has a buffer for each part.
static bool
s_keep_ask (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    buf_t *record = (buf_t *) arg + mark;
    buf_reset (record);
    wire_request (record, 1, ask->op, intent_map (), &ask->key, &ask->value, ask->options);
    return true;
}

static void
s_answer_part (sim_t *sim, commit_t *commit, uint32_t partition, const buf_t *asks, uint32_t mark)
{
    buf_t out = BUF_INIT;
    reply_t reply;
    s_execute (sim, partition, buf_bytes (&asks[mark]), &out);
    mp_reader_t reader = mp_of (buf_bytes (&out));
    if (wire_next_reply (&reader, &reply) != WIRE_RECORD || reply.status != ZGRID_OK)
        sim_fail (sim, "a probe has failed");
    else
        commit_reply (commit, &reply, mark, 0);
    buf_clear (&out);
}

void
scenario_read_across_wipe (sim_t *sim, char *why, size_t size)
{
    process_t *victim = s_primary (sim);
    const part_t *rows = check_newest (sim)->parts;
    uint32_t other = 1;
    while (other + 1 < sim->plan.partitions && rows[other].primary == victim->id)
        other++;
    process_t *reader = process_of (sim, rows[other].primary);
    const bytes_t wipe[] = { bytes_str ("set"), bytes_str ("on_lost"), bytes_str ("wipe") };
    process_admin (reader, wipe, 3);
    s_increment (sim, 0);
    quiet_run (sim, sim->now + SIM_SECOND);

    buf_t records = BUF_INIT, asks[2] = { BUF_INIT, BUF_INIT };
    s_add_record (sim, OP_GET, 0, &records);
    s_add_record (sim, OP_GET, other, &records);
    uint32_t *tags = intent_tags (sim->plan.partitions);
    const commit_port_t port = {
        .ask = s_keep_ask, .arg = asks, .partitions = sim->plan.partitions, .tags = tags
    };
    const commit_request_t request = { .records = { 2, buf_bytes (&records) },
                                       .positions = reader->positions };
    commit_t *commit = commit_new (&port, 1, &request, 0);
    assert (commit);
    s_answer_part (sim, commit, other, asks, 1);
    s_increment (sim, other);
    sim->check.ignores_logs = true; // The data is meant to be lost
    process_lose_machine (victim);
    quiet_run (sim, sim->now + 10 * SIM_SECOND);
    if (s_primary (sim) && s_primary (sim) != victim)
        s_answer_part (sim, commit, 0, asks, 0);
    else
        sim_fail (sim, "the partition was not wiped");
    if (sim->failed)
        snprintf (why, size, "%.250s", sim->why);
    else if (commit_is_answered (commit))
        snprintf (why, size, "a read sees a wipe, but not a write that preceded it");
    commit_destroy (&commit);
    mem_free (tags);
    buf_clear (&records);
    buf_clear (&asks[0]);
    buf_clear (&asks[1]);
}

//  ------------------------------------------------------------------------------------------------
//  Votes that travel with a read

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
