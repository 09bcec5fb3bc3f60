//  sim_checks: see sim_checks.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_checks.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "data/partition/intent.h"
#include "protocol/feature.h"
#include "protocol/status.h"
#include "sim_operator.h"
#include "sim_ports.h"
#include "sim_pubsub.h"
#include "sim_tool.h"
#include "sim_trouble.h"

#define S_MAP "probes"
#define S_STEP 50000
#define S_CHECK_INTERVAL 250000
#define S_PROBE_INTERVAL (2 * SIM_SECOND) // While the checks keep saying "healthy"
#define S_TTL_MS 500
#define S_ABANDONED (INTENT_PATIENCE_MS * SIM_SECOND / 1000)
//  How long the probes may take:
#define S_WITHOUT_FAULTS (3 * SIM_SECOND)
#define S_FAILOVER (10 * SIM_SECOND)    // The documented time for the loss of one member
#define S_UNNOTICED (15 * SIM_SECOND)   // During a fault that no check has reported
#define S_UNDELIVERED (30 * SIM_SECOND) // The documented time to report a blocked port

//  Schedules run one after the other, so one state is enough.
static struct {
    chance_t chance;
    health_report_t latest;
    uint64_t reported_at, check_at, probe_at, publish_at;
    uint64_t probing_since; // 0 while no probe is running
    uint64_t claimed_at;    // When the check began that the probes are testing
    bool is_retracted;      // A later check has reported a fault
    bool has_finished;      // The last probes have begun; other judges wait until their locks are gone
    bool wants_victim;
    process_t *victim;         // Until the probes have succeeded without it
    uint64_t leave_pending_at; // Checks that began before this time may have missed a member's leave
} s_state;

//  ------------------------------------------------------------------------------------------------
//  Probes

static tool_request_t *
s_add_probe (sim_t *sim, op_t op, const char *prefix, uint32_t partition)
{
    tool_request_t *request = tool_add (TOOL_OF_PROBES, op, S_MAP);
    tool_key (sim, prefix, partition, request->key);
    if (op == OP_PUT || op == OP_KEEP)
        request->value = value_bytes (bytes_str ("value"));
    if (op == OP_PUT || op == OP_KEEP || op == OP_TRYLOCK || op == OP_TAKE || op == OP_OWN)
        request->options = (options_t) { .given = OPT_px, .time = S_TTL_MS };
    return request;
}

static value_t
s_tree (bytes_t encoded)
{
    return (value_t) { .kind = VALUE_TREE, .bytes = encoded };
}

//  Writes a key in the first and in the last partition.
static void
s_add_transaction (sim_t *sim)
{
    static uint8_t s_encoded[200];
    const value_t value = value_bytes (bytes_str ("value"));
    buf_t tree = BUF_INIT;
    wire_add_array (&tree, 2);
    wire_add_array (&tree, 0);
    wire_add_array (&tree, 2);
    for (uint32_t at = 0; at < 2; at++) {
        char name[TOOL_KEY_MAX];
        tool_key (sim, "account", at * (sim->plan.partitions - 1), name);
        const bytes_t key = bytes_str (name);
        wire_request (&tree, at + 1, OP_PUT, bytes_str (S_MAP), &key, &value, NULL);
    }
    assert (tree.size <= sizeof s_encoded);
    memcpy (s_encoded, tree.data, tree.size);
    tool_add (TOOL_OF_PROBES, OP_TRANSACT, S_MAP)->value = s_tree (bytes_of (s_encoded, tree.size));
    buf_clear (&tree);
}

//  The router actor reports broken links for forwarded requests, and the simulator does not run it. A check
//  therefore cannot see such a link here, and requests that span members may fail.
static bool
s_can_forward (const sim_t *sim)
{
    for (uint32_t slot = 0; sim->network->impaired && slot < sim->plan.slots_max; slot++)
        for (unsigned way = 0; way < 2; way++) {
            const impairment_t *impairment = &sim->network->impairments[CHANNEL_REQUESTS][way][slot];
            if (impairment->loss > 0 || impairment->delay)
                return false;
        }
    return true;
}

//  Every partition gets a read and a write, and a random one gets the other features.
static void
s_begin_probes (sim_t *sim)
{
    uint32_t partition = chance_below (&s_state.chance, sim->plan.partitions);
    tool_begin (TOOL_OF_PROBES);
    for (uint32_t at = 0; at < sim->plan.partitions; at++) {
        s_add_probe (sim, OP_GET, "value", at);
        s_add_probe (sim, OP_PUT, "value", at);
    }
    s_add_probe (sim, OP_INCR, "counter", partition);
    //  The judge of backups expects no other locks and queues than its own.
    if (!sim->plan.backup) {
        s_add_probe (sim, OP_TRYLOCK, "lock", partition);
        s_add_probe (sim, OP_UPDATE, "queue", partition)->value = s_tree (bytes_str ("\x92\xa5RPUSH\xa3job"));
        s_add_probe (sim, OP_TAKE, "queue", partition);
    }
    if (!sim->plan.kept && !sim->plan.backup) { // The same goes for kept entries
        s_add_probe (sim, OP_KEEP, "kept", partition);
        tool_request_t *request = s_add_probe (sim, OP_OWN, "table", partition);
        request->value = s_tree (bytes_str ("\x92\xa3row\xa3one"));
        request->options.given |= OPT_reset | OPT_instance | OPT_step;
        request->options.instance = request->options.step = 1;
    }
    if (s_can_forward (sim)) {
        tool_add (TOOL_OF_PROBES, OP_SIZE, S_MAP);
        tool_add (TOOL_OF_PROBES, OP_CHANGES, S_MAP);
    }
    if (sim->ap && ap_side_is_served (sim) && !sim->plan.backup) {
        s_add_probe (sim, OP_PUT, "probe", partition)->map = SIM_AP_MAP;
        s_add_probe (sim, OP_GET, "probe", partition)->map = SIM_AP_MAP;
    }
    if (s_can_forward (sim))
        s_add_transaction (sim);
    s_state.probing_since = sim->now;
    s_state.probe_at = sim->now + S_PROBE_INTERVAL;
    s_state.is_retracted = false;
}

//  A write may be rejected for lack of memory only where the schedule makes memory scarce.
static const tool_request_t *
s_find_rejected (const sim_t *sim)
{
    bool is_scarce = sim->plan.memory_limit || sim->plan.full || sim->plan.allocations;
    const tool_request_t *request;
    for (uint32_t at = 0; (request = tool_request (TOOL_OF_PROBES, at)) != NULL; at++)
        if (request->status == ZGRID_DENIED || (request->status == ZGRID_NOMEM && !is_scarce))
            return request;
    return NULL;
}

static void
s_judge_probes (sim_t *sim)
{
    const tool_request_t *failed = tool_run (sim, TOOL_OF_PROBES);
    failed = failed ? failed : s_find_rejected (sim);
    bool is_undisturbed = trouble_last () < s_state.claimed_at && !operator_keeps_clients_out (sim);
    //  Tiny logs make writes queue up, especially behind the slow syncs that come with the faults.
    //  A transaction may have to wait for those of other workloads, and any message for a late one before it.
    //  On a thin link, each of their values of over 1 MB takes up to a second.
    bool has_tiny_log = sim->plan.log_records || sim->plan.log_bytes;
    bool is_congested = sim->plan.ingredients & WITH (thin) && (sim->plan.limits || sim->plan.allocations);
    //  A listing waits for the transaction of a stopped member. If the partition moves after that member has
    //  restarted, the new primary does not know of the restart, and waits for progress.
    bool may_meet_intent = failed && (failed->op == OP_SIZE || failed->op == OP_CHANGES)
                           && s_state.probing_since < trouble_last () + S_ABANDONED;
    bool is_quick = !has_tiny_log && !is_congested && !may_meet_intent && sim->plan.is_punctual
                    && !(sim->faults_on && sim->plan.disks) && !(failed && failed->op == OP_TRANSACT);
    //  Behind a tiny log, a transaction can outlast a session of a second or two, and must then start over.
    bool may_start_over = has_tiny_log && sim->plan.sessions_short && failed && failed->op == OP_TRANSACT;
    uint64_t limit = may_start_over    ? 2 * S_FAILOVER
                     : s_state.victim  ? S_FAILOVER
                     : !is_undisturbed ? S_UNNOTICED
                     : is_quick        ? S_WITHOUT_FAULTS
                                       : S_FAILOVER;
    //  A check that gets no answer does not claim that the cluster is healthy either.
    bool is_retracted = s_state.is_retracted || sim->now > s_state.reported_at + S_FAILOVER;
    //  During a fault, the other workloads can keep a tiny log full.
    bool is_crowded_out = has_tiny_log && failed && failed->status == ZGRID_BUSY;
    //  The link for forwarded requests may have been impaired after the probes began.
    bool is_cut_off = failed && !s_can_forward (sim)
                      && (failed->op == OP_SIZE || failed->op == OP_CHANGES || failed->op == OP_TRANSACT);
    if (!failed || (!s_state.victim && !is_undisturbed && (is_retracted || is_crowded_out || is_cut_off))) {
        sim->totals.probes += !failed;
        s_state.probing_since = 0;
        if (s_state.victim && !process_at (sim, s_state.victim->slot)) // A mishap may have restarted it
            process_start (sim, s_state.victim->slot);
        s_state.victim = NULL;
    } else if (sim->now > s_state.probing_since + limit)
        sim_fail (sim, "I13: check said %s at %.3f, but %s %s still gets %s",
                  s_state.victim ? "safe" : "healthy", (double) s_state.probing_since / 1e6,
                  op_info (failed->op)->name, failed->key, status_name ((int) failed->status));
}

//  ------------------------------------------------------------------------------------------------
//  Pub/sub

static process_t *
s_member_at (const sim_t *sim, uint32_t slot)
{
    process_t *process = sim->at[slot];
    const view_t *view = check_newest (sim);
    return process && process->alive && view && view_member (view, process->id) ? process : NULL;
}

//  Messages are not retried, so every member publishes all the time instead of only after a check.
static void
s_publish (sim_t *sim)
{
    s_state.publish_at = sim->now + SIM_SECOND;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (s_member_at (sim, slot))
            sim_pubsub_publish_probe (process_at (sim, slot)->pubsub);
}

//  Returns true if there are two members between which no message has been delivered since that time.
static bool
s_find_undelivered (const sim_t *sim, uint64_t since, uint32_t *from, uint32_t *to)
{
    for (*from = 0; *from < sim->plan.slots_max; ++*from)
        for (*to = 0; *to < sim->plan.slots_max; ++*to) {
            const process_t *publisher = s_member_at (sim, *from), *subscriber = s_member_at (sim, *to);
            if (publisher && subscriber && publisher != subscriber
                && sim_pubsub_probe_arrival (subscriber->pubsub, publisher) <= since)
                return true;
        }
    return false;
}

static void
s_judge_deliveries (sim_t *sim, uint64_t claimed_at)
{
    uint32_t from, to;
    //  Members test their ports only while the cluster has a coordinator.
    if (claimed_at > trouble_last () + S_UNDELIVERED && claimed_at > trouble_leaderless_at () + S_UNDELIVERED
        && s_find_undelivered (sim, claimed_at - S_UNDELIVERED, &from, &to))
        sim_fail (sim,
                  "I13: check said healthy at %.3f, but no message of n%" PRIu32 " has reached n%" PRIu32
                  " for 30 s",
                  (double) claimed_at / 1e6, from, to);
}

//  ------------------------------------------------------------------------------------------------
//  Reports

static bool
s_is_quiet (const sim_t *sim)
{
    return !sim->faults_on && sim->now >= sim->plan.quiet && operator_is_done (sim)
           && !(sim->plan.ingredients & WITH (permanent));
}

//  This waits for the end of the other faults, so that whatever is lost or unavailable is its consequence.
static void
s_destroy_member (sim_t *sim)
{
    process_t *victim = process_at (sim, chance_below (&s_state.chance, sim->plan.slots_max));
    if (!victim || !s_is_quiet (sim) || !view_member (check_newest (sim), victim->id) || victim->outdated)
        return;
    TRACE (sim, "n%" PRIu32 " is destroyed, because that is said to be safe", victim->slot);
    sim->totals.safe_kills++;
    process_lose_machine (victim);
    s_state.victim = victim;
    s_state.wants_victim = false;
    s_begin_probes (sim);
}

void
checks_on_report (sim_t *sim, const health_report_t *report)
{
    bool was_healthy = !s_state.latest.fault;
    s_state.latest = *report;
    s_state.reported_at = sim->now;
    s_state.is_retracted |= report->fault != NULL;
    if (report->false_blame)
        sim_fail (sim, "I13: check reports \"%s\" about n%" PRIu32 ", which is not at fault",
                  report->false_blame, report->blamed_slot);
    if (!report->fault)
        s_judge_deliveries (sim, report->began);
    if (!report->fault && !s_state.probing_since && !s_state.has_finished
        && (!was_healthy || sim->now >= s_state.probe_at)) {
        s_state.has_finished = s_is_quiet (sim) && !s_state.wants_victim;
        s_state.claimed_at = report->began;
        s_begin_probes (sim);
    }
}

bool
checks_say_safe (const sim_t *sim, uint64_t since)
{
    const health_report_t *report = &s_state.latest;
    return !report->unsafe && report->began > since && s_state.reported_at + S_CHECK_INTERVAL > sim->now;
}

//  No check can be run then, and the real command would report that it reaches no member.
static bool
s_are_all_down (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot))
            return false;
    return true;
}

//  A check cannot foresee a request to leave that is still on its way to the coordinator.
static bool
s_is_leave_pending (const sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        const process_t *process = s_member_at (sim, slot);
        if (process && process->leaving
            && view_member (check_newest (sim), process->id)->status != MEMBER_LEAVING)
            return true;
    }
    return false;
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    trouble_observe (sim);
    if (s_is_leave_pending (sim))
        s_state.leave_pending_at = sim->now + S_STEP; // It may be committed at any time until the next step
    s_state.is_retracted |= s_are_all_down (sim);
    if (s_state.wants_victim && checks_say_safe (sim, trouble_last ())
        && s_state.latest.began > s_state.leave_pending_at)
        s_destroy_member (sim);
    if (s_state.probing_since)
        s_judge_probes (sim);
    if (sim->now >= s_state.publish_at)
        s_publish (sim);
    if (sim->now >= s_state.check_at && health_begin_check (sim))
        s_state.check_at = sim->now + chance_between (&s_state.chance, 0, S_CHECK_INTERVAL);
    sim_at (sim, sim->now + S_STEP, event);
}

void
checks_start (sim_t *sim)
{
    if (!(sim->plan.ingredients & WITH (checks)))
        return;
    memset (&s_state, 0, sizeof s_state);
    s_state.chance = chance_named (sim->seed, "checks");
    s_state.latest.fault = s_state.latest.unsafe = "not checked";
    s_state.wants_victim = sim->plan.copies > 1 && !(sim->plan.ingredients & WITH (permanent))
                           && choose_if (sim->seed, "kill when safe", 0.6);
    trouble_reset ();
    sim_at (sim, S_STEP, event_new (s_on_step, bytes_of (NULL, 0)));
}

bool
checks_settled (const sim_t *sim, char *why, size_t size)
{
    if (!(sim->plan.ingredients & WITH (checks)))
        return true;
    uint32_t from, to;
    if (ports_have_firewall ()) {
        (void) snprintf (why, size, "no check has reported the firewall");
        return false;
    }
    if (s_find_undelivered (sim, sim->now - MIN (sim->now, S_PROBE_INTERVAL), &from, &to)) {
        (void) snprintf (why, size, "messages of n%" PRIu32 " do not reach n%" PRIu32, from, to);
        return false;
    }
    const char *unsafe = sim->plan.copies > 1 ? s_state.latest.unsafe : NULL;
    if (unsafe)
        (void) snprintf (why, size, "the cluster has recovered, but safe says no because of \"%s\"", unsafe);
    else if (s_state.probing_since || s_state.wants_victim)
        (void) snprintf (why, size, "the health check has not been tested yet");
    return !unsafe && !s_state.probing_since && !s_state.wants_victim;
}
