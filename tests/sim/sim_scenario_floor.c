//  sim_scenario_floor: a cluster with the default three replicas loses no acknowledged write if a disk dies
//  during a planned restart, and keeps accepting writes wherever two replicas can have them.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_scenario_floor.h"

#include <inttypes.h>
#include <stdio.h>

#include "protocol/slot.h"
#include "protocol/status.h"

#define S_KEY "key"
static constexpr uint64_t s_return_wait_ms = 60000;

//  Scenarios run one after the other, so one state is enough.
static struct {
    uint64_t acknowledged; // Increments of the key
    int64_t read;          // The last value that was read, or -1
} s_state;

enum { S_INCREMENT = 1, S_READ }; // Request IDs

void
floor_scenario_on_reply (bytes_t body)
{
    mp_reader_t reader;
    reply_t reply;
    if (!wire_open (body, &reader) || wire_next_reply (&reader, &reply) != WIRE_RECORD
        || reply.status != ZGRID_OK)
        return;
    if (reply.id == S_INCREMENT)
        s_state.acknowledged++;
    else if (reply.id == S_READ && reply.value.kind == VALUE_BYTES && reply.value.bytes.size == 1)
        s_state.read = reply.value.bytes.data[0] - '0';
}

static void
s_run_for (sim_t *sim, uint64_t seconds)
{
    quiet_run (sim, sim->now + seconds * SIM_SECOND);
}

static uint32_t
s_partition (const sim_t *sim)
{
    return slot_partition (slot_of_key (bytes_str (S_KEY)), sim->plan.partitions);
}

static const part_t *
s_row (const sim_t *sim)
{
    return &check_newest (sim)->parts[s_partition (sim)];
}

//  Sends one request to the primary, and gives it a second.
static void
s_ask (sim_t *sim, uint64_t id)
{
    const process_t *primary = process_of (sim, s_row (sim)->primary);
    const bytes_t key = bytes_str (S_KEY);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, id, id == S_READ ? OP_GET : OP_INCR, bytes_str ("map"), &key, nullptr, nullptr);
    if (primary->alive) {
        event_t *event = event_new (actor_on_item, buf_bytes (&body));
        event->kind = ITEM_CLIENT;
        event->process = primary->index;
        event->actor = s_partition (sim) % primary->actors_count;
        event->route = (route_t) { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
        sim_at (sim, sim->now, event);
    }
    buf_clear (&body);
    s_run_for (sim, 1);
}

static void
s_expect_write (sim_t *sim, const char *when)
{
    uint64_t before = s_state.acknowledged;
    s_ask (sim, S_INCREMENT);
    if (s_state.acknowledged == before)
        sim_fail (sim, "a write is rejected %s", when);
}

static void
s_expect_nothing_lost (sim_t *sim)
{
    s_state.read = -1;
    s_ask (sim, S_READ);
    if (s_state.read < (int64_t) s_state.acknowledged)
        sim_fail (sim, "%" PRIu64 " increments were acknowledged, but a read gives %" PRId64,
                  s_state.acknowledged, s_state.read);
}

static void
s_stop (sim_t *sim, process_t *process)
{
    process->stays_down = true;
    process_stop (process);
    s_run_for (sim, 4);
    if (process->alive)
        sim_fail (sim, "the planned stop has not ended");
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios. `holders` are the partition's three replicas, in every order.

static void
s_dead_disk (sim_t *sim, process_t **holders)
{
    s_stop (sim, holders[0]);
    s_expect_write (sim, "during a planned restart");
    process_lose_machine (holders[1]);
    s_ask (sim, S_INCREMENT);
    process_start (sim, holders[0]->slot);
    s_run_for (sim, 10);
    s_expect_nothing_lost (sim);
    s_expect_write (sim, "after the restart");
}

//  A pause leaves the doomed disk with the only replica, and no rebuild gets through before it dies.
static void
s_dead_last_disk (sim_t *sim, process_t **holders)
{
    s_stop (sim, holders[0]);
    sim->network->sick = holders[2]->slot;
    sim->network->impaired = true;
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        sim->network->impairments[CHANNEL_MIGRATION][0][slot].loss = 1;
    holders[1]->paused_until = sim->now + 7 * SIM_SECOND;
    s_run_for (sim, 5);
    if (s_row (sim)->reps_count != 1)
        sim_fail (sim, "the partition is not down to one replica");
    s_ask (sim, S_INCREMENT);
    process_lose_machine (holders[2]);
    sim->network->impaired = false;
    process_start (sim, holders[0]->slot);
    s_run_for (sim, 15);
    s_expect_nothing_lost (sim);
}

static void
s_rebuild (sim_t *sim, process_t **holders)
{
    s_stop (sim, holders[0]);
    process_lose_machine (holders[1]);
    s_run_for (sim, 6);
    s_expect_write (sim, "although there are members to rebuild a replica on");
    s_expect_nothing_lost (sim);
}

static const struct {
    const char *rule;
    void (*run) (sim_t *sim, process_t **holders);
    uint32_t members;
} s_scenarios[] = { { "restart_and_dead_disk", s_dead_disk, 3 },
                    { "replica_floor", s_dead_last_disk, 5 },
                    { "floor_rebuild", s_rebuild, 5 } };
static constexpr size_t s_scenario_count = sizeof s_scenarios / sizeof s_scenarios[0];

static void
s_play (size_t index, unsigned order, char *why, size_t size)
{
    static sim_t sim;
    memset (&sim, 0, sizeof sim);
    s_state.acknowledged = 0;
    quiet_plan (&sim, s_scenarios[index].members);
    sim.plan.copies = VIEW_FLOOR_COPIES;
    sim.plan.has_floor = sim.plan.disks = sim.plan.mishaps = true;
    sim.plan.return_wait = s_return_wait_ms;
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        why[0] = 0;
        process_t *holders[VIEW_FLOOR_COPIES];
        for (unsigned at = 0; at < VIEW_FLOOR_COPIES; at++)
            holders[at] = process_of (&sim, s_row (&sim)->reps[(order / 2 + at * (1 + order % 2)) % 3]);
        s_expect_write (&sim, "by a healthy cluster");
        s_scenarios[index].run (&sim, holders);
    }
    if (sim.failed)
        snprintf (why, size, "order %u: %.240s", order, sim.why);
    quiet_tear_down (&sim);
}

bool
floor_scenario_run (const char *rule, char *why, size_t size)
{
    size_t index = 0;
    while (index < s_scenario_count && strcmp (s_scenarios[index].rule, rule) != 0)
        index++;
    if (index == s_scenario_count)
        return false;
    why[0] = 0;
    for (unsigned order = 0; order < 6 && !why[0]; order++)
        s_play (index, order, why, size);
    return true;
}

bool
floor_scenarios_run (void)
{
    bool right = true;
    for (size_t index = 0; index < s_scenario_count; index++) {
        char why[300];
        floor_scenario_run (s_scenarios[index].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[index].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    return right;
}
