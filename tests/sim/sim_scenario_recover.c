//  sim_scenario_recover: emergency procedures. An operator recovers a partition from a former replica after
//  its last in-sync replica is lost (durability 20), turns a copied data directory into a new member, or
//  forces a quorum.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "sim.h"
#include "protocol/slot.h"
#include "protocol/status.h"

#define S_NEVER (1000 * SIM_SECOND) // Until a process starts again by itself
#define S_KEY "key"
#define S_ABSENT (-1)

typedef struct {
    int64_t value;
    uint64_t version;
} s_entry_t;

static void
s_run_for (sim_t *sim, uint64_t time_us)
{
    quiet_run (sim, sim->now + time_us);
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

static process_t *
s_primary (sim_t *sim)
{
    return process_of (sim, s_row (sim)->primary);
}

static process_t *
s_backup (sim_t *sim)
{
    const part_t *row = s_row (sim);
    return process_of (sim, row->reps[row->reps[0] == row->primary]);
}

static actor_t *
s_actor (process_t *process)
{
    return &process->actors[s_partition (process->sim) % process->actors_count];
}

//  ------------------------------------------------------------------------------------------------
//  What clients and operators do

//  Executes a request at the primary. late: its reply may wait for others, and is not needed.
static void
s_call (sim_t *sim, op_t op, const value_t *value, const options_t *options, bool late, buf_t *out)
{
    const route_t route = { .client = SIM_QUIET_CLIENT, .via = SIM_NOBODY };
    const bytes_t key = bytes_str (S_KEY);
    uint64_t end = sim->now + SIM_SECOND;
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, op, bytes_str ("map"), &key, value, options);
    while (!sim->failed
           && !actor_call (s_actor (s_primary (sim)), buf_bytes (&body), 0, late ? &route : NULL, out)) {
        s_run_for (sim, 100);
        if (sim->now > end)
            sim_fail (sim, "the partition does not serve");
    }
    buf_clear (&body);
}

static void
s_add (sim_t *sim)
{
    const value_t one = value_int (1);
    buf_t out = BUF_INIT;
    s_call (sim, OP_INCR, &one, nullptr, true, &out);
    buf_clear (&out);
}

static s_entry_t
s_get (sim_t *sim)
{
    s_entry_t entry = { S_ABSENT, 0 };
    buf_t out = BUF_INIT;
    mp_reader_t reader;
    reply_t reply;
    s_call (sim, OP_GET, NULL, nullptr, false, &out);
    if (wire_open (buf_bytes (&out), &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD
        && reply.status == ZGRID_OK)
        entry = (s_entry_t) { reply.value.bytes.data[0] - '0', reply.version };
    buf_clear (&out);
    return entry;
}

//  Adds one to the key, and waits until that is committed, also if a copy has to be removed first.
static s_entry_t
s_write (sim_t *sim)
{
    s_add (sim);
    s_run_for (sim, 2500000);
    return s_get (sim);
}

static uint64_t
s_order (sim_t *sim, const char *first, const char *second, const char *third)
{
    const bytes_t words[] = { bytes_str (first), bytes_str (second), bytes_str (third ? third : "") };
    return process_admin (nemesis_coordinator (sim), words, third ? 3 : 2);
}

static void
s_lose (sim_t *sim, process_t *victim)
{
    process_kill (victim, S_NEVER);
    disk_lose (sim, victim->disk);
}

static uint64_t
s_recover (sim_t *sim)
{
    char number[12];
    s_run_for (sim, 5 * SIM_SECOND);
    snprintf (number, sizeof number, "%" PRIu32, s_partition (sim));
    sim->check.accepted[s_partition (sim)] = sim->check.newest;
    return s_order (sim, "recover", number, "accept-data-loss");
}

static void
s_restart (sim_t *sim, process_t *process)
{
    process_kill (process, 1000);
    s_run_for (sim, 5 * SIM_SECOND);
}

//  The partition serves that value, and its next version is above all earlier ones.
static void
s_expect (sim_t *sim, int64_t value, s_entry_t lost, char *why, size_t size)
{
    s_run_for (sim, 3 * SIM_SECOND);
    s_entry_t found = s_get (sim), next = s_write (sim);
    if (found.value != value)
        snprintf (why, size, "the partition goes on with %" PRId64 ", not with %" PRId64, found.value, value);
    else if (next.version <= lost.version)
        snprintf (why, size, "version %" PRIu64 " is given after %" PRIu64, next.version, lost.version);
}

//  ------------------------------------------------------------------------------------------------
//  Scenarios

//  Two members end one after the other, and return when the third one is lost. The older copy answers last.
//  The operator comes after the minute for which a head start is kept.
void
scenario_offer_best (sim_t *sim, char *why, size_t size)
{
    s_order (sim, "set", "copies", "3");
    s_run_for (sim, 10 * SIM_SECOND);
    s_write (sim);
    process_t *older = s_backup (sim);
    process_kill (older, S_NEVER);
    s_write (sim);
    process_t *newer = s_backup (sim);
    process_kill (newer, S_NEVER);
    s_entry_t lost = s_write (sim);
    s_lose (sim, s_primary (sim));
    process_start (sim, older->slot);
    process_start (sim, newer->slot);
    s_run_for (sim, 61 * SIM_SECOND);
    s_actor (sim->at[newer->slot])->stalled_until = sim->now + 10 * SIM_SECOND;
    uint64_t number = s_recover (sim);
    unsigned status;
    const char *text;
    s_run_for (sim, 4800000);
    process_t *via = nemesis_coordinator (sim);
    if (!cluster_answer (via->cluster, number, &status, &text, process_local (via))
        || status != ZGRID_TRYAGAIN)
        sim_fail (sim, "the coordinator does not wait for a member that has not answered");
    s_recover (sim);
    s_actor (sim->at[older->slot])->stalled_until = sim->now + 300000;
    s_expect (sim, 2, lost, why, size);
}

//  A primary is cut off with a write that it cannot commit, and never ends. It has applied that write once.
void
scenario_offer_living (sim_t *sim, char *why, size_t size)
{
    process_t *former = s_primary (sim);
    s_write (sim);
    network_isolate (sim, former->slot);
    s_add (sim);
    s_run_for (sim, 4 * SIM_SECOND);
    s_write (sim);
    s_entry_t lost = s_write (sim);
    s_lose (sim, s_primary (sim));
    network_heal (sim);
    s_recover (sim);
    s_expect (sim, 2, lost, why, size);
    s_restart (sim, former);
    s_expect (sim, 3, lost, why, size);
}

//  The member ends after it was chosen, before it learns of that.
void
scenario_only_jumps (sim_t *sim, char *why, size_t size)
{
    s_write (sim);
    process_t *left = s_backup (sim);
    process_kill (left, S_NEVER);
    s_write (sim);
    s_entry_t lost = s_write (sim);
    s_lose (sim, s_primary (sim));
    left = process_start (sim, left->slot);
    s_recover (sim);
    for (uint64_t end = sim->now + SIM_SECOND; !sim->failed && sim->now < end && s_primary (sim) != left;)
        s_run_for (sim, 1);
    s_restart (sim, left);
    s_expect (sim, 1, lost, why, size);
}

//  A copy from before a backup was restored is none, and versions grow although nothing is left.
void
scenario_recover_restored (sim_t *sim, char *why, size_t size)
{
    s_write (sim);
    process_t *left = s_backup (sim);
    process_kill (left, S_NEVER);
    s_run_for (sim, 2 * SIM_SECOND);
    s_order (sim, "restore", "begin", "2");
    s_order (sim, "restore", "empty", "7");
    s_run_for (sim, 500000);
    s_order (sim, "restore", "end", NULL);
    s_run_for (sim, 500000);
    s_entry_t lost = s_write (sim);
    s_lose (sim, s_primary (sim));
    process_start (sim, left->slot);
    s_recover (sim);
    s_expect (sim, S_ABSENT, lost, why, size);
}

//  The last in-sync replica is given up, but returns after the recovery. `missed`: the writes that only it
//  has. `wipes`: the older replica stays away too, so the partition starts again empty.
static void
s_return_after_recovery (sim_t *sim, int64_t missed, bool wipes, char *why, size_t size)
{
    s_entry_t lost = s_write (sim);
    process_t *left = s_backup (sim), *last = s_primary (sim);
    process_kill (left, S_NEVER);
    s_run_for (sim, 3 * SIM_SECOND);
    for (int64_t count = 0; count < missed; count++)
        lost = s_write (sim);
    if (s_row (sim)->reps_count != 1)
        sim_fail (sim, "the partition has been copied to another member");
    //  The simulator allows a loss only together with a disk, so the member returns with a copy of it.
    disk_t *given_up = last->disk, *copy = disk_copy (given_up);
    s_lose (sim, last);
    if (!wipes)
        process_start (sim, left->slot);
    s_recover (sim);
    s_expect (sim, wipes ? S_ABSENT : 1, lost, why, size);
    sim->disks[sim->plan.slots] = given_up; // To be destroyed with the others
    sim->disks[last->slot] = copy;
    process_start (sim, last->slot);
    s_run_for (sim, 10 * SIM_SECOND);
    if ((sim->totals.diverged > 0) != (missed > 0))
        snprintf (why, size, "%" PRIu64 " replicas were saved", sim->totals.diverged);
}

void
scenario_recovery_fork (sim_t *sim, char *why, size_t size)
{
    s_return_after_recovery (sim, 1, false, why, size);
}

void
scenario_recovery_wipe (sim_t *sim, char *why, size_t size)
{
    s_return_after_recovery (sim, 1, true, why, size);
}

void
scenario_recovery_complete (sim_t *sim, char *why, size_t size)
{
    s_return_after_recovery (sim, 0, false, why, size);
}

//  The last in-sync replica returns from a corrupt disk. What is left of it is saved before it is dropped.
void
scenario_recovery_corrupt (sim_t *sim, char *why, size_t size)
{
    s_write (sim);
    process_t *left = s_backup (sim), *last = s_primary (sim);
    process_kill (left, S_NEVER);
    s_write (sim);
    s_entry_t lost = s_write (sim);
    process_kill (last, S_NEVER);
    disk_damage (sim, last->disk);
    process_start (sim, left->slot);
    process_start (sim, last->slot);
    s_recover (sim);
    s_expect (sim, 1, lost, why, size);
    if (sim->totals.diverged == 0)
        snprintf (why, size, "the corrupt replica was not saved");
}

//  A copied directory is started with --new-member beside its original, on a machine that has lost its
//  disk.
void
scenario_new_folder (sim_t *sim, char *why, size_t size)
{
    s_write (sim);
    process_t *original = s_primary (sim), *other = s_backup (sim);
    process_kill (original, 1000);
    disk_t *copy = disk_copy (original->disk), *lost = other->disk;
    s_run_for (sim, 5 * SIM_SECOND);
    s_entry_t last = s_write (sim);
    s_lose (sim, other);
    disk_renew (copy, original->id + 2);
    sim->disks[other->slot] = copy;
    process_t *renewed = process_start (sim, other->slot);
    s_run_for (sim, 15 * SIM_SECOND);
    if (check_settled (sim, why, size)) {
        why[0] = 0;
        s_expect (sim, 2, last, why, size);
    }
    if (!view_member (check_newest (sim), original->id) || !view_member (check_newest (sim), renewed->id))
        snprintf (why, size, "the original and its copy are not both members");
    sim->disks[sim->plan.slots] = lost; // To be destroyed with the others
}

//  Replication 14, rule 28: only the key's two replicas survive, and a quorum is forced. The backup is cut
//  off as soon as it has the empty entry that precedes the jump. On its return it must not report lost
//  writes.
void
scenario_seal_tenure (sim_t *sim, char *why, size_t size)
{
    const s_entry_t written = s_write (sim);
    s_restart (sim, s_primary (sim)); // Only a tenure without entries needs the empty one
    process_t *primary = s_primary (sim), *backup = s_backup (sim);
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        if (sim->at[slot] != primary && sim->at[slot] != backup)
            s_lose (sim, sim->at[slot]);
    s_run_for (sim, 5 * SIM_SECOND);
    const partition_state_t *state = &s_actor (backup)->state[s_partition (sim)];
    const uint64_t last = state->last, deadline = sim->now + 10 * SIM_SECOND;
    process_admin (primary, (bytes_t[]) { bytes_str ("refound"), bytes_str ("accept-data-loss") }, 2);
    while (state->last == last && sim->now < deadline && !sim->failed)
        s_run_for (sim, 10);
    if (state->last != last + 1 || !s_row (sim)->sealed) {
        snprintf (why, size, "the backup has not received the empty entry");
        return;
    }
    network_isolate (sim, backup->slot);
    s_run_for (sim, 5 * SIM_SECOND);
    if (part_has (s_row (sim), backup->id))
        snprintf (why, size, "the backup has not been removed");
    network_heal (sim);
    s_run_for (sim, 15 * SIM_SECOND);
    if (!part_has (s_row (sim), backup->id) || s_get (sim).value != written.value)
        snprintf (why, size, "the partition has not recovered");
}

//  Replication 9: a write returns a large old value, and its partition is then rebuilt from a snapshot. A
//  retry at the new replica must still get that value.
void
scenario_large_result (sim_t *sim, char *why, size_t size)
{
    static char s_bytes[200000];
    uint8_t session[SESSION_SIZE];
    session_make (check_newest (sim)->cluster, 1, (uint8_t[SESSION_RANDOM]) { 1 }, session);
    const value_t large = value_bytes (bytes_of (s_bytes, sizeof s_bytes)),
                  small = value_bytes (bytes_str ("1"));
    const options_t swap = { .given = OPT_get | OPT_session | OPT_ack,
                             .session = value_bytes (bytes_of (session, sizeof session)),
                             .ack = 1 };
    buf_t out = BUF_INIT;
    s_call (sim, OP_PUT, &large, nullptr, true, &out);
    s_run_for (sim, SIM_SECOND);
    s_call (sim, OP_PUT, &small, &swap, true, &out);
    s_run_for (sim, SIM_SECOND);
    process_kill (s_backup (sim), S_NEVER);
    s_run_for (sim, 20 * SIM_SECOND);
    process_kill (s_primary (sim), S_NEVER);
    s_run_for (sim, 3 * SIM_SECOND);
    buf_reset (&out);
    s_call (sim, OP_PUT, &small, &swap, true, &out);
    mp_reader_t reader;
    reply_t reply;
    if (!wire_open (buf_bytes (&out), &reader) || wire_next_reply (&reader, &reply) != WIRE_RECORD
        || reply.status != ZGRID_OK || reply.value.bytes.size != sizeof s_bytes)
        snprintf (why, size, "a retry has got a reply of %zu bytes instead of the large result", out.size);
    buf_clear (&out);
}
