//  sim_reads: see sim_reads.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_reads.h"

#include <assert.h>
#include <stdio.h>

#include "storage/replication/replica.h"

static constexpr uint64_t S_ROUND_TRIP = 20000; // Microseconds, with room to spare

unsigned
reads_get (actor_t *actor, uint32_t partition, uint64_t late)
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
    request_batch_t batch = { .moment = { .now = process_local (process) }, .body_size = request.size };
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

void
scenario_stopped_clock (sim_t *sim, char *why, size_t size)
{
    process_t *process = s_primary (sim);
    if (!s_reads_within (sim, process, S_ROUND_TRIP)) {
        snprintf (why, size, "a healthy primary does not answer a read in one round trip");
        return;
    }
    uint64_t stopped_at = process_local_us (process);
    s_block (sim, process, CHANNEL_CONTROL); // It must not learn the new view
    process->paused_until = sim->now + 5 * SIM_SECOND;
    quiet_run (sim, process->paused_until - SIM_SECOND);
    process->offset -= process_local_us (process) - stopped_at;
    process->has_lost_time = true;
    process->paused_until = sim->now;
    kernel_end_pauses (sim, sim->now);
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
