//  sim_scenario: what chance meets too rarely, put together by hand in a cluster at rest.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "cluster/cluster_impl.h"
#include "cluster/view/view_delta.h"
#include "sim.h"
#include "sim_fences.h"
#include "sim_gateway.h"
#include "sim_idle.h"
#include "sim_limits.h"
#include "sim_reads.h"
#include "sim_settings.h"
#include "sim_stalls.h"
#include "sim_verify.h"
#include "protocol/status.h"

static process_t *
s_coordinator (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        if (cluster_is_coordinator (sim->at[slot]->cluster))
            return sim->at[slot];
    return NULL;
}

//  Finds a message of that type on its way from one process to another.
static bool
s_find_message (const sim_t *sim, const process_t *from, const process_t *to, peer_type_t type,
                peer_message_t *message)
{
    for (uint32_t at = 0; at < sim->heap_count; at++) {
        const event_t *event = sim->heap[at].event;
        peer_head_t head;
        mp_reader_t reader;
        uint32_t count;
        if (event->size && event->slot == to->slot && peer_open (event_body (event), &head, &reader)
            && head.from == from->id && head.to == to->id && peer_next (&reader, &count) == type)
            return peer_decode (&reader, type, count, message);
    }
    return false;
}

static bool
s_is_under_way (const sim_t *sim, const process_t *from, const process_t *to, peer_type_t type)
{
    peer_message_t message;
    return s_find_message (sim, from, to, type, &message);
}

//  Replication 3: a voter promises upwards only. A REQ_VOTE of a lower ballot than the one that it has
//  promised, from a candidate with the newest state, comes late.
static void
s_single_vote (sim_t *sim, char *why, size_t size)
{
    process_t *coordinator = s_coordinator (sim), *voter = NULL, *candidate = NULL;
    assert (coordinator);
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++)
        if (sim->at[slot] != coordinator)
            *(voter ? &candidate : &voter) = sim->at[slot];
    const view_t *view = cluster_accepted (candidate->cluster);
    buf_t body = BUF_INIT;
    peer_begin (&body, &(peer_head_t) { view->cluster, candidate->id, voter->id });
    wire_add_array (&body, 6);
    wire_add_uint (&body, PEER_REQ_VOTE);
    wire_add_uint (&body, 0); // Ballot: below every other
    wire_add_uint (&body, candidate->id);
    wire_add_uint (&body, 1000); // What it has accepted: newer than anything
    wire_add_uint (&body, candidate->id);
    wire_add_uint (&body, view->version + 1);
    cluster_receive (voter->cluster, buf_bytes (&body), process_local (voter));
    cluster_tick (voter->cluster, process_local (voter));
    buf_clear (&body);
    if (s_is_under_way (sim, voter, candidate, PEER_VOTE))
        snprintf (why, size, "a voter promised downwards");
    else if (!s_is_under_way (sim, voter, candidate, PEER_NACK))
        snprintf (why, size, "the voter did not answer");
}

//  Any member but the coordinator.
static process_t *
s_follower (sim_t *sim)
{
    return sim->at[sim->at[0] == s_coordinator (sim)];
}

//  Cuts the process off, and forges the voters' answers to a recent heartbeat. Returns true if they extend
//  its lease.
static bool
s_forged_answers_renew (sim_t *sim, process_t *process, uint64_t tag, uint64_t cfg)
{
    network_isolate (sim, process->slot);
    quiet_run (sim, sim->now + 300000);
    const uint64_t cluster = cluster_view (process->cluster)->cluster;
    const uint64_t before = atomic_load (&process->lease.word);
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        if (sim->at[slot] == process)
            continue;
        buf_t body = BUF_INIT;
        peer_begin (&body, &(peer_head_t) { cluster, sim->at[slot]->id, process->id });
        peer_encode (&body, PEER_MESSAGE (HB_ACK, .sent_at = tag | process->cluster->sent_at, .cfg = cfg));
        cluster_receive (process->cluster, buf_bytes (&body), process_local (process));
        buf_clear (&body);
    }
    return atomic_load (&process->lease.word) > before;
}

//  Replication 4: acknowledgements count with the configuration of the view that the node knows. Voters of
//  another one renew the lease of a node that is cut off and does not know it yet.
static void
s_lease_cfg (sim_t *sim, char *why, size_t size)
{
    process_t *process = s_follower (sim);
    if (s_forged_answers_renew (sim, process, process->cluster->heartbeat_tag, check_newest (sim)->cfg + 1))
        snprintf (why, size, "voters of another configuration have renewed a lease");
}

//  Replication 4: answers that were delayed across a reboot have a time that is recent by the new clock.
static void
s_heartbeat_tag (sim_t *sim, char *why, size_t size)
{
    const uint32_t slot = s_follower (sim)->slot;
    const uint64_t earlier_tag = sim->at[slot]->cluster->heartbeat_tag;
    process_kill (sim->at[slot], 1000);
    quiet_run (sim, sim->now + 5 * SIM_SECOND);
    process_t *process = sim->at[slot];
    const uint64_t cfg = check_newest (sim)->cfg;
    if (s_forged_answers_renew (sim, process, earlier_tag, cfg))
        snprintf (why, size, "the answers to an earlier process have renewed a lease");
    else if (!s_forged_answers_renew (sim, process, process->cluster->heartbeat_tag, cfg))
        snprintf (why, size, "the answers to this process have not renewed its lease");
}

//  Replication 4: the beacon has renewed the lease in a generation of which the storage actor has not
//  heard: it may be a primary no more.
static void
s_lease_view (sim_t *sim, char *why, size_t size)
{
    const part_t *part = &check_newest (sim)->parts[0];
    process_t *process = process_of (sim, part->primary);
    actor_t *actor = &process->actors[0];
    uint64_t generation = view_member (check_newest (sim), process->id)->generation;
    lease_set (&process->lease, process_local (process) + 1000, generation);
    unsigned before = reads_get (actor, 0, 0);
    lease_set (&process->lease, process_local (process) + 1000, generation + 1);
    unsigned after = reads_get (actor, 0, 0);
    if (before != ZGRID_NOTFOUND)
        snprintf (why, size, "under a lease a read is answered %s", status_name ((int) before));
    else if (after != ZGRID_TRYAGAIN)
        snprintf (why, size, "under another generation's lease a read is answered %s",
                  status_name ((int) after));
}

//  Replication 6: the process is stopped between the lookup and its reply, until the lease has ended.
static void
s_lease_after (sim_t *sim, char *why, size_t size)
{
    const part_t *part = &check_newest (sim)->parts[0];
    process_t *process = process_of (sim, part->primary);
    uint64_t generation = view_member (check_newest (sim), process->id)->generation;
    lease_set (&process->lease, process_local (process) + 50, generation);
    unsigned status = reads_get (&process->actors[0], 0, 100);
    if (status != ZGRID_TRYAGAIN)
        snprintf (why, size, "a read whose lease has ended meanwhile is answered %s",
                  status_name ((int) status));
}

//  Replication 6: the full lease lasts, but a backup may have taken over.
static void
s_read_confirm (sim_t *sim, char *why, size_t size)
{
    process_t *process = process_of (sim, check_newest (sim)->parts[0].primary);
    lease_set (&process->lease, process_local (process) + 500,
               view_member (check_newest (sim), process->id)->generation);
    if (reads_get (&process->actors[0], 0, 0) != UINT32_MAX)
        snprintf (why, size, "a read after the read lease does not wait for the backups");
}

//  Asks a voter to suspect the coordinator, and returns the age of the renewal that it reports.
static uint64_t
s_reported_age (sim_t *sim, const process_t *suspect, bool changes_voters)
{
    process_t *voter = sim->at[(suspect->slot + 1) % 3], *proposer = sim->at[(suspect->slot + 2) % 3];
    view_t *view = view_copy (check_newest (sim));
    assert (view);
    view->version++;
    view->cfg += changes_voters;
    view_member (view, suspect->id)->status = MEMBER_SUSPECT;
    buf_t encoded = BUF_INIT, body = BUF_INIT;
    view_encode (view, &encoded);
    peer_begin (&body, &(peer_head_t) { view->cluster, proposer->id, voter->id });
    peer_encode (&body, PEER_MESSAGE (ACCEPT, .ballot = { 1000, proposer->id }, .version = view->version,
                                      .view = buf_bytes (&encoded)));
    cluster_receive (voter->cluster, buf_bytes (&body), process_local (voter));
    buf_clear (&body);
    buf_clear (&encoded);
    view_destroy (&view);
    peer_message_t answer;
    bool reports = s_find_message (sim, voter, proposer, PEER_ACCEPTED, &answer)
                   && answer.accepted.renewals.size;
    return reports ? bytes_load8 (answer.accepted.renewals.data) : UINT64_MAX;
}

//  Replication 4: a voter restarts just after it has renewed a lease.
static void
s_renewal_restart (sim_t *sim, char *why, size_t size)
{
    const process_t *suspect = s_coordinator (sim);
    uint32_t voter = (suspect->slot + 1) % 3;
    network_cut (sim, suspect->slot, voter);
    uint64_t killed_at = sim->now;
    process_kill (sim->at[voter], 10000);
    quiet_run (sim, sim->now + 100000);
    uint64_t age = s_reported_age (sim, suspect, false);
    if (age > (sim->now - killed_at) / 1000)
        snprintf (why, size, "a voter that has just started reports an age of %" PRIu64, age);
}

//  Replication 4: former voters may have renewed a lease that this voter knows nothing about.
static void
s_renewal_voters (sim_t *sim, char *why, size_t size)
{
    const process_t *suspect = s_coordinator (sim);
    network_cut (sim, suspect->slot, (suspect->slot + 1) % 3);
    quiet_run (sim, sim->now + 100000);
    if (s_reported_age (sim, suspect, true) > 0)
        snprintf (why, size, "a voter vouches for the time before a change of voters");
}

//  It needs a cluster of its own, with disks.
static void
s_head_start (sim_t *sim, char *why, size_t size)
{
    (void) sim;
    head_start_run (why, size);
}

typedef void (s_scenario_fn) (sim_t *sim, char *why, size_t size);

static const struct {
    const char *rule;
    s_scenario_fn *run;
    bool disks;
} s_scenarios[] = { { "single_vote", s_single_vote, false },
                    { "range_replaced", s_head_start, false },
                    { "range_logged", s_head_start, false },
                    { "lock_preserved", scenario_moving_fences, false },
                    { "fence_clock", scenario_fence_clock, true },
                    { "fence_revived", scenario_fence_revived, true },
                    { "lease_view", s_lease_view, false },
                    { "lease_cfg", s_lease_cfg, false },
                    { "heartbeat_tag", s_heartbeat_tag, true },
                    { "lease_after", s_lease_after, false },
                    { "access_sweep", scenario_access_sweep, false },
                    { "idle_untimed", scenario_idle_untimed, false },
                    { "agreed_renewal", scenario_agreed_renewal, true },
                    { "agreed_former_lease", scenario_agreed_former_lease, true },
                    { "agreed_policy", scenario_agreed_policy, true },
                    { "too_small", scenario_too_small, true },
                    { "implausible_limit", scenario_implausible_limit, true },
                    { "accepted_entry", scenario_accepted_entry, true },
                    { "part_withdrawn", scenario_part_withdrawn, true },
                    { "backup_stall", scenario_backup_stall, true },
                    { "read_confirm", s_read_confirm, true },
                    { "read_quorum", scenario_stopped_clock, false },
                    { "read_standing", scenario_stopped_clock, true },
                    { "read_question", scenario_read_question, false },
                    { "read_heartbeat", scenario_read_heartbeat, false },
                    { "quiet_epoch", scenario_read_across_wipe, false },
                    { "read_vote", scenario_read_vote, false },
                    { "order_reads", scenario_read_order, false },
                    { "lone_vote", scenario_lone_write, false },
                    { "lone_write", scenario_lone_write, false },
                    { "lone_commit", scenario_lone_write, true },
                    { "replay_quorum", scenario_lone_write, false },
                    { "renewal_restart", s_renewal_restart, true },
                    { "renewal_voters", s_renewal_voters, true } };

bool
scenario_run (const char *rule, char *why, size_t size)
{
    static sim_t sim;
    size_t at = 0;
    while (at < sizeof s_scenarios / sizeof s_scenarios[0] && strcmp (s_scenarios[at].rule, rule) != 0)
        at++;
    if (at == sizeof s_scenarios / sizeof s_scenarios[0])
        return disk_scenario_run (rule, why, size) || standby_scenario_run (rule, why, size)
               || verify_scenario_run (rule, why, size);
    memset (&sim, 0, sizeof sim);
    why[0] = 0;
    quiet_plan (&sim, 3);
    sim.plan.disks = s_scenarios[at].disks;
    s_scenario_fn *run = s_scenarios[at].run;
    sim.plan.trusts_leases = run == s_lease_view || run == s_lease_after || run == s_read_confirm;
    sim.plan.copies = run == scenario_read_across_wipe ? 1 : sim.plan.copies;
    if (run == scenario_read_order)
        gateways_plan (&sim);
    quiet_start (&sim);
    if (quiet_settle (&sim, why, size)) {
        why[0] = 0;
        run (&sim, why, size);
    }
    quiet_tear_down (&sim);
    return true;
}

bool
scenarios_run (void)
{
    bool right = true;
    for (size_t at = 0; at < sizeof s_scenarios / sizeof s_scenarios[0]; at++) {
        char why[300];
        scenario_run (s_scenarios[at].rule, why, sizeof why);
        printf ("scenario %s: %s\n", s_scenarios[at].rule, why[0] ? why : "right");
        right = right && !why[0];
    }
    right = verify_scenarios_run () && right;
    right = standby_scenarios_run () && right;
    return disk_scenarios_run () && right;
}
