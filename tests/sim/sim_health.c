//  sim_health: see sim_health.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_health.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/stall_timer.h"
#include "monitoring/checkup/checkup.h"
#include "monitoring/checkup/stuck_threads.h"
#include "sim_checks.h"
#include "sim_ports.h"
#include "sim_stalls.h"
#include "sim_tool.h"
#include "sim_trouble.h"
#include "cluster/health/alarm.h"
#include "protocol/status.h"
#include "storage/replication/replica.h"

#define S_STEP SIM_SECOND
#define S_PATIENCE (30 * SIM_SECOND)
#define S_PROBE_AFTER (15 * SIM_SECOND) // Probes add log entries, so they are rare while they succeed
#define S_RETRIES (10 * SIM_SECOND) // A check may see the end of an outage this long before all clients do
#define S_LASTING (S_PATIENCE + S_RETRIES)

enum { S_READ, S_WRITE, S_COMMIT, S_PROBES };

//  Schedules run one after the other, so one state is enough.
static struct {
    uint64_t served_at[SIM_PARTITIONS_MAX][S_PROBES];
    struct {
        uint64_t epoch, seq;
    } entries[SIM_PARTITIONS_MAX]; // The last that a probe has appended
    uint64_t denied_at;            // When a check first said healthy during the current outage, or 0
    bool formed;                   // All members have joined, and the partitions are spread over them
    uint32_t turn;                 // The machine that is asked next
    process_t *asked;              // The member whose survey is running, or NULL
    uint64_t survey, asked_at;
    struct {
        stall_timer_t timers[SIM_ACTORS_MAX];
        alarms_t alarms;
    } watchdogs[SIM_SLOTS_MAX];
} s_state;

//  ------------------------------------------------------------------------------------------------
//  Availability

//  Other workloads can keep a tiny log full, so that an unlucky client gets BUSY every time.
static bool
s_may_starve (const sim_t *sim)
{
    return sim->plan.log_records || sim->plan.log_bytes;
}

//  Appends an empty log entry, and notes whether the previous one was committed.
static void
s_probe_commit (sim_t *sim, const process_t *primary, uint32_t partition)
{
    storage_t *storage = primary->actors[partition % primary->actors_count].storage;
    partition_t *part = replica_find (storage, partition);
    auto entry = &s_state.entries[partition];
    if (!process_is_up (primary) || !replica_serves (storage, part) || storage->logs.halt)
        return;
    bool is_full = replica_full (storage, part);
    if (!primary_logs_writes (&part->primary) || (is_full && s_may_starve (sim))
        || (entry->epoch && entry->epoch <= part->epoch && part->commit >= entry->seq))
        s_state.served_at[partition][S_COMMIT] = sim->now;
    else if (entry->epoch == part->epoch)
        return;
    entry->epoch = 0;
    if (s_state.served_at[partition][S_COMMIT] < sim->now && !is_full && replica_append (storage, part, NULL))
        *entry = (typeof (*entry)) { part->epoch, part->sequence };
}

//  No probe changes data, which would confuse the other judges. The read needs the voters, and the delete of
//  a missing key meets everything that rejects writes, except for the configured limits.
static void
s_probe (sim_t *sim, const view_t *view, uint32_t partition)
{
    const process_t *primary = process_of (sim, view->parts[partition].primary);
    if (!primary || !primary->alive || !primary->actors_count)
        return;
    s_probe_commit (sim, primary, partition);
    char name[TOOL_KEY_MAX];
    tool_key (sim, "probe", partition, name);
    const bytes_t map = bytes_str ("probes"), key = bytes_str (name);
    const options_t confirm = { .given = OPT_read, .read = bytes_str ("confirm") };
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, 1 + S_READ, OP_GET, map, &key, NULL, &confirm);
    wire_request (&body, 1 + S_WRITE, OP_DEL, map, &key, NULL, NULL);
    event_t *event = event_new (actor_on_item, buf_bytes (&body));
    event->kind = ITEM_CLIENT;
    event->process = primary->index;
    event->actor = partition % primary->actors_count;
    event->route = (route_t) { .client = SIM_HEALTH_CLIENT, .via = SIM_NOBODY, .mark = partition };
    sim_at (sim, sim->now, event);
    buf_clear (&body);
}

void
health_judge_on_reply (sim_t *sim, const route_t *route, bytes_t body)
{
    mp_reader_t reader;
    reply_t reply;
    bool opened = wire_open (body, &reader);
    assert (opened);
    while (wire_next_reply (&reader, &reply) == WIRE_RECORD)
        if (reply.status == ZGRID_OK || reply.status == ZGRID_NOTFOUND
            || (reply.status == ZGRID_BUSY && s_may_starve (sim)))
            s_state.served_at[route->mark][reply.id - 1] = sim->now;
        else
            TRACE (sim, "a probe of p%" PRIu64 " gets %s", route->mark, status_name ((int) reply.status));
}

static uint64_t
s_served_at (uint32_t partition)
{
    const uint64_t *times = s_state.served_at[partition];
    return sooner (sooner (times[S_READ], times[S_WRITE]), times[S_COMMIT]);
}

//  Returns a partition that has failed its probes for too long, or has kept a client waiting for one of its
//  keys. Returns SIM_NOBODY if there is none.
static uint32_t
s_find_unavailable (const sim_t *sim)
{
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++)
        if (s_served_at (partition) + S_PATIENCE <= sim->now)
            return partition;
    for (uint32_t client = 0; !s_may_starve (sim) && client < sim->clients_count; client++)
        for (uint32_t at = 0; at < SIM_WINDOW_MAX; at++) {
            const pending_t *pending = &sim->clients[client].pending[at];
            if (pending->open && pending->called + S_PATIENCE <= sim->now)
                return pending->partition;
        }
    return SIM_NOBODY;
}

//  ------------------------------------------------------------------------------------------------
//  Health checks

//  Does the part of the watchdog, for which a stalled storage actor has work that does not advance.
static void
s_watch_threads (process_t *process)
{
    uint64_t now = process_local (process), longest = 0;
    for (uint32_t actor = 0; actor < process->actors_count; actor++) {
        uint64_t counter = stall_counter (process->index,
                                          process->actors[actor].stalled_until > process->sim->now);
        uint64_t stalled = stall_timer_sample (&s_state.watchdogs[process->slot].timers[actor], counter, now);
        longest = stalled >= STALL_MS && stalled > longest ? stalled : longest;
    }
    stuck_threads_report (process->cluster, process->id, &s_state.watchdogs[process->slot].alarms, longest,
                          "storage", now);
}

//  Does the part of the beacon actor, which sums up the alarms of the member's storage actors.
static void
s_pass_alarms (process_t *process)
{
    alarms_t sum = s_state.watchdogs[process->slot].alarms;
    for (uint32_t actor = 0; actor < process->actors_count; actor++) {
        const alarms_t *alarms = storage_alarms (process->actors[actor].storage);
        for (unsigned at = 0; at < ALARM_COUNT; at++)
            if (alarms->list[at].count)
                alarm_add (&sum.list[at], &alarms->list[at]);
    }
    sum.list[FINDING_BLOCKED_PORT - ALARM_FIRST] = *ports_alarm (process);
    char names[VIEW_MAP_MAX + 1];
    uint64_t left = 0;
    uint32_t delayed = cluster_late_members (process->cluster, names, sizeof names, &left);
    if (delayed)
        alarms_raise (&sum, FINDING_LATE_MEMBERS, delayed, left / 1000, bytes_str (names),
                      process_local (process));
    buf_t report = BUF_INIT;
    alarms_encode (&sum, process_local (process), &report);
    cluster_set_report (process->cluster, buf_bytes (&report));
    buf_clear (&report);
}

bool
health_begin_check (sim_t *sim)
{
    if (s_state.asked && process_is_up (s_state.asked))
        return false;
    assert (sim->plan.slots_max);
    process_t *asked = process_at (sim, s_state.turn++ % sim->plan.slots_max);
    if (!asked || !process_is_up (asked) || !asked->view)
        return false;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot))
            s_pass_alarms (process_at (sim, slot));
    s_state.asked = asked;
    s_state.survey = cluster_survey (asked->cluster, process_local (asked));
    s_state.asked_at = sim->now;
    return true;
}

typedef struct {
    process_t *asked;
    health_report_t report;
} s_result_t;

static void
s_note_finding (void *arg, const finding_t *finding)
{
    process_t *asked = ((s_result_t *) arg)->asked;
    health_report_t *result = &((s_result_t *) arg)->report;
    const finding_info_t *info = finding_info (finding->kind);
    //  These hints describe how the schedule has set up its cluster.
    bool is_intended = finding->kind == FINDING_IN_MEMORY || finding->kind == FINDING_VOTERS_IN_MEMORY
                       || finding->kind == FINDING_ZONE_QUORUM || finding->kind == FINDING_ZONE_REPLICAS
                       || finding->kind == FINDING_NO_FLOOR || finding->kind == FINDING_ZONE_FLOOR
                       || (finding->kind == FINDING_UPGRADE && asked->sim->plan.levels);
    if (info->level == FINDING_FAULT)
        result->fault = info->name;
    else if (info->level == FINDING_HINT && !is_intended)
        result->hint = info->name;
    if (finding->kind == FINDING_BLOCKED_PORT)
        ports_on_finding (asked->sim);
    if (info->unsafe)
        result->unsafe = info->name;
    if (asked->sim->plan.ingredients & WITH (checks) && trouble_is_false_blame (asked, finding)) {
        result->false_blame = info->name;
        result->blamed_slot = process_of (asked->sim, finding->node)->slot;
    }
}

static health_report_t
s_end_check (process_t *process)
{
    uint64_t now = process_local (process);
    s_result_t result = { process, { .began = s_state.asked_at } };
    checkup_t *checkup = checkup_new (process->cluster, process->id, s_state.survey, now);
    assert (checkup && checkup->view);
    const member_t *own = view_member (checkup->view, process->id);
    const health_t health = { .view = checkup->view,
                              .node = process->id,
                              .coordinator = cluster_coordinator (process->cluster),
                              .leased = own && lease_valid (&process->lease, own->generation, now),
                              .alarms = checkup->findings,
                              .alarms_count = checkup->count };
    health_find (&health, s_note_finding, &result);
    if (health_is_safe (&health, HEALTH_STOP_ANY))
        result.report.unsafe = NULL;
    else if (!result.report.unsafe)
        result.report.unsafe = "no finding";
    checkup_destroy (&checkup);
    return result.report;
}

void
health_judge_after_beacon (process_t *process)
{
    sim_t *sim = process->sim;
    if (process != s_state.asked || !cluster_surveyed (process->cluster, s_state.survey))
        return;
    s_state.asked = NULL;
    if (sim->plan.ingredients & WITH (checks))
        trouble_observe (sim);
    health_report_t result = s_end_check (process);
    sim->totals.health_checks++;
    TRACE (sim, "check at n%" PRIu32 ": %s", process->slot, result.fault ? result.fault : "healthy");
    //  A burst of writes can outrun the evictions of a tiny cache, which then rightly reports that.
    if (sim->plan.faultless && !sim->plan.full && (result.fault || result.hint))
        sim_fail (sim, "I13: check reports \"%s\" in a run without faults",
                  result.fault ? result.fault : result.hint);
    if (!result.fault && !s_state.denied_at && s_find_unavailable (sim) != SIM_NOBODY)
        s_state.denied_at = sim->now;
    if (sim->plan.ingredients & WITH (checks))
        checks_on_report (sim, &result);
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    const view_t *view = check_newest (sim);
    uint32_t unavailable = s_find_unavailable (sim);
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
        if (process_at (sim, slot) && process_is_up (process_at (sim, slot))) {
            s_watch_threads (process_at (sim, slot));
            stalls_check (process_at (sim, slot));
        }
    if (unavailable == SIM_NOBODY)
        s_state.denied_at = 0;
    else if (s_state.denied_at && sim->now > s_state.denied_at + S_RETRIES)
        sim_fail (sim, "I13: a key of p%" PRIu32 " was unavailable for 30 s, but check said healthy at %.3f",
                  unavailable, (double) s_state.denied_at / 1e6);
    for (uint32_t partition = 0; view && partition < view->partitions; partition++)
        if (sim->now >= s_served_at (partition) + S_PROBE_AFTER)
            s_probe (sim, view, partition);
    char why[300];
    if (sim->plan.faultless && !s_state.formed)
        s_state.formed = view && !view->moves_total && sim->now > 5 * SIM_SECOND
                         && check_settled (sim, why, sizeof why);
    if (unavailable != SIM_NOBODY || s_state.formed)
        (void) health_begin_check (sim);
    sim_at (sim, sim->now + S_STEP, event);
}

void
health_judge_start (sim_t *sim)
{
    memset (&s_state, 0, sizeof s_state);
    sim_at (sim, S_STEP, event_new (s_on_step, bytes_of (NULL, 0)));
}

//  ------------------------------------------------------------------------------------------------
//  Faults that last

uint64_t
health_judge_prolong_faults (sim_t *sim)
{
    uint64_t end = sim->now + S_LASTING;
    network_t *network = sim->network;
    chance_t *chance = &sim->chance.faults;
    nemesis_stop (sim);
    for (uint32_t faults = 1 + chance_below (chance, 2); faults; faults--) {
        process_t *victim = process_at (sim, chance_below (chance, sim->plan.slots));
        uint32_t other = chance_below (chance, sim->plan.slots), kind = chance_below (chance, 4);
        if (!victim)
            continue;
        TRACE (sim, "n%" PRIu32 " gets lasting fault %" PRIu32, victim->slot, kind);
        if (kind == 0)
            network_cut (sim, victim->slot, other);
        else if (kind == 1 && victim->actors_count)
            victim->actors[other % victim->actors_count].stalled_until = end;
        else if (kind == 2)
            victim->paused_until = end;
        else {
            network->impaired = true;
            network->sick = victim->slot;
            for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++)
                network->impairments[CHANNEL_DATA][other % 2][slot].loss = 1;
        }
    }
    return end;
}
