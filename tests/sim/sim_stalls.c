//  sim_stalls: see sim_stalls.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_stalls.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "storage/replication/replica.h"
#include "protocol/slot.h"

#define S_KEY "key"
#define S_STALL_MS 18000 // Just before the primary has the backup removed

void
stalls_check (const process_t *process)
{
    for (uint32_t id = 0; process->actors_count && id < process->sim->plan.partitions; id++) {
        const partition_t *part = replica_find (process->actors[id % process->actors_count].storage, id);
        for (unsigned at = 0; at < part->primary.others_count; at++) {
            const copy_t *copy = &part->copies->others[at];
            //  A backup that declines hides nothing. It stays this long only while no view can be committed.
            bool is_outdated = copy->state == FOLLOWER_STRUGGLING
                               && copy->declined_at + S_STALL_MS < process_local (process);
            if (copy->stall.stalled >= S_STALL_MS
                && (!follower_state_has_declined (copy->state) || is_outdated))
                sim_fail (process->sim,
                          "a backup of p%" PRIu32 " is stuck: it has acknowledged %" PRIu64
                          " and applied %" PRIu64 " of %" PRIu64,
                          id, copy->ack, copy->commit_has, part->sequence);
        }
    }
}

static void
s_write (sim_t *sim, uint32_t partition)
{
    const bytes_t key = bytes_str (S_KEY);
    const value_t value = value_bytes (key);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1, OP_PUT, bytes_str ("map"), &key, &value, NULL);
    network_send_quietly (sim, check_newest (sim), partition, buf_bytes (&body));
    buf_clear (&body);
    quiet_run (sim, sim->now + SIM_SECOND / 10);
}

//  The primary counts an acknowledgement of an entry that the backup lacks, so it never resends that entry.
static void
s_miscount (sim_t *sim, uint32_t partition)
{
    process_t *primary = process_of (sim, check_newest (sim)->parts[partition].primary);
    partition_t *part = replica_find (primary->actors[partition % primary->actors_count].storage, partition);
    assert (part);
    copy_t *copy = part->copies->others;
    network_cut (sim, primary->slot, process_of (sim, copy->id)->slot);
    s_write (sim, partition);
    copy->ack = copy->sent = part->sequence;
    network_heal (sim);
}

//  In the first round a later write waits for the backup. In the second, nothing does.
void
scenario_backup_stall (sim_t *sim, char *why, size_t size)
{
    uint32_t partition = slot_partition (slot_of_key (bytes_str (S_KEY)), sim->plan.partitions);
    for (unsigned round = 0; round < 2 && !why[0]; round++) {
        s_miscount (sim, partition);
        if (round == 0)
            s_write (sim, partition);
        quiet_run (sim, sim->now + 25 * SIM_SECOND);
        if (quiet_settle (sim, why, size))
            why[0] = 0;
        if (sim->failed)
            (void) snprintf (why, size, "%.200s", sim->why);
    }
}
