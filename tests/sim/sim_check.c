//  sim_check: what must hold at any time. The numbers are those of the invariants in
//  doc/dev/replication.md.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "cluster/view/sound_to.h"
#include "data/partition/log_entry.h"
#include "storage/replication/replica.h"
#include "sim.h"
#include "protocol/slot.h"
#include "sim_limits.h"
#include "sim_redis.h"
#include "sim_wraps.h"

#define S_GAP_MAX 100000 // Making room for a larger gap in the log could use up the machine's memory

//  Of an entry without its TTLs and leases: they grow shorter while it waits on a disk.
static uint64_t
s_hash (bytes_t entry)
{
    buf_t copy = BUF_INIT;
    buf_add (&copy, entry.data, entry.size);
    assert (!copy.failed);
    log_entry_age (copy.data, UINT64_MAX);
    log_entry_t decoded;
    change_t change;
    bool opened = log_entry_open (buf_bytes (&copy), &decoded);
    while (opened && log_entry_next (&decoded, &change))
        if (change.kind == CHANGE_RESTORE || change.kind == CHANGE_LOCK + LOCK_GRANTED
            || change.kind == CHANGE_LOCK + LOCK_LEASED)
            log_entry_set_left (copy.data, &change, 0);
    uint64_t hash = 0xcbf29ce484222325 ^ copy.size;
    for (size_t at = 0; at < copy.size; at++)
        hash = (hash ^ copy.data[at]) * 0x100000001b3;
    buf_clear (&copy);
    return hash | 1;
}

//  Room for index `wanted` in an array of zeroed items.
static void *
s_grow (void *array, uint64_t *room, uint64_t wanted, size_t size)
{
    if (wanted < *room)
        return array;
    uint64_t more = (*room ? *room * 2 : 64) > wanted ? (*room ? *room * 2 : 64) : wanted + 1;
    array = realloc (array, more * size);
    assert (array);
    memset ((uint8_t *) array + *room * size, 0, (more - *room) * size);
    *room = more;
    return array;
}

//  ------------------------------------------------------------------------------------------------
//  Views: I1, I2

static bool
s_same_part (const part_t *a, const part_t *b)
{
    return a->epoch == b->epoch && a->primary == b->primary && a->learner == b->learner
           && a->reps_count == b->reps_count
           && memcmp (a->reps, b->reps, a->reps_count * sizeof a->reps[0]) == 0;
}

static bool
s_same_view (const view_t *a, const view_t *b)
{
    if (a->cluster != b->cluster || a->level != b->level || a->version != b->version || a->cfg != b->cfg
        || a->era != b->era || a->copies != b->copies || a->floor != b->floor
        || a->voters_count != b->voters_count || a->voters_new_count != b->voters_new_count
        || a->members_count != b->members_count || a->partitions != b->partitions
        || memcmp (a->voters, b->voters, a->voters_count * sizeof a->voters[0])
        || memcmp (a->voters_new, b->voters_new, a->voters_new_count * sizeof a->voters[0]))
        return false;
    for (uint32_t at = 0; at < a->members_count; at++)
        if (a->members[at].id != b->members[at].id || a->members[at].status != b->members[at].status
            || a->members[at].generation != b->members[at].generation)
            return false;
    for (uint32_t at = 0; at < a->partitions; at++) {
        const part_t *one = &a->parts[at], *other = &b->parts[at];
        if (!s_same_part (one, other) || one->standby != other->standby || one->electable != other->electable)
            return false;
    }
    return true;
}

static void
s_claim_epoch (sim_t *sim, uint32_t partition, uint64_t epoch, node_id_t primary)
{
    check_t *check = &sim->check;
    check->primaries[partition] = s_grow (check->primaries[partition], &check->epochs_room[partition], epoch,
                                          sizeof (node_id_t));
    node_id_t *known = &check->primaries[partition][epoch];
    if (*known && *known != primary && !check->is_forked)
        sim_fail (sim, "I2: two primaries of partition %" PRIu32 " in epoch %" PRIu64, partition, epoch);
    *known = primary;
}

static const char *
s_node (sim_t *sim, node_id_t id, char text[12])
{
    const process_t *process = id ? process_of (sim, id) : NULL;
    snprintf (text, 12, process ? "n%d%s" : "-", process ? (int) process->slot : 0,
              process && !process->alive ? "+" : "");
    return text;
}

static void
s_trace_view (sim_t *sim, const view_t *view)
{
    char line[600], name[12];
    int at = snprintf (line, sizeof line, "view %" PRIu64 " cfg %" PRIu64 " era %" PRIu32 " voters",
                       view->version, view->cfg, view->era);
    for (unsigned voter = 0; voter < view->voters_count; voter++)
        at += snprintf (line + at, sizeof line - (size_t) at, " %s", s_node (sim, view->voters[voter], name));
    for (unsigned voter = 0; voter < view->voters_new_count; voter++)
        at += snprintf (line + at, sizeof line - (size_t) at, "%s%s", voter ? " " : " -> ",
                        s_node (sim, view->voters_new[voter], name));
    for (uint32_t member = 0; member < view->members_count && at < 500; member++)
        at += snprintf (line + at, sizeof line - (size_t) at, "%s%s%s", member ? " " : " | ",
                        s_node (sim, view->members[member].id, name),
                        view->members[member].status == MEMBER_UP        ? ""
                        : view->members[member].status == MEMBER_SUSPECT ? "?"
                                                                         : "<");
    sim_say (sim, "%s", line);
    const view_t *last = check_newest (sim);
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        const part_t *part = &view->parts[partition];
        if (last && part->epoch == last->parts[partition].epoch)
            continue;
        at = snprintf (line, sizeof line, "  p%" PRIu32 " epoch %" PRIu64 " primary %s reps", partition,
                       part->epoch, s_node (sim, part->primary, name));
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            at += snprintf (line + at, sizeof line - (size_t) at, " %s", s_node (sim, part->reps[rep], name));
        if (part->standby)
            snprintf (line + at, sizeof line - (size_t) at, " %s %s",
                      part->electable ? "electable" : "standby", s_node (sim, part->standby, name));
        sim_say (sim, "%s learner %s", line, s_node (sim, part->learner, name));
    }
}

const view_t *
check_newest (const sim_t *sim)
{
    return sim->check.newest ? sim->check.views[sim->check.newest] : NULL;
}

const view_t *
check_view (sim_t *sim, process_t *process, const view_t *view)
{
    check_t *check = &sim->check;
    if (process->view && view->version < process->view->version)
        sim_fail (sim, "n%" PRIu32 " goes back from view %" PRIu64 " to %" PRIu64, process->slot,
                  process->view->version, view->version);
    check->views = s_grow (check->views, &check->views_room, view->version, sizeof *check->views);
    const view_t *known = check->views[view->version];
    if (known) {
        if (!s_same_view (known, view))
            sim_fail (sim, "I1: two different views of version %" PRIu64 " were committed (n%" PRIu32 ")",
                      view->version, process->slot);
        return known;
    }
    known = check->views[view->version] = view_copy (view);
    assert (known);
    check->view_times = s_grow (check->view_times, &check->view_times_room, view->version, sizeof (uint64_t));
    check->view_times[view->version] = sim->now;
    sim->totals.views++;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (view->parts[partition].primary)
            s_claim_epoch (sim, partition, view->parts[partition].epoch, view->parts[partition].primary);
    if (sim->trace)
        s_trace_view (sim, known);
    if (view->version > check->newest)
        check->newest = view->version;
    for (uint32_t partition = 0; partition < view->partitions; partition++) {
        //  Nobody reports a wipe if all members restart between its proposal and its commit.
        const part_fork_t *fork = &view->parts[partition].forks[0];
        if (view->on_lost == ON_LOST_WIPE && fork->lost && !fork->has_tail && fork->last == 0)
            sim->has_wiped = true;
        wraps_note_jump (sim, partition, &view->parts[partition].jump);
    }
    return known;
}

void
check_allow_fork (sim_t *sim)
{
    sim->check.is_forked = sim->check.ignores_logs = true;
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++)
        sim->check.cut[partition] = true;
}

void
check_wipe (sim_t *sim, uint32_t partition)
{
    if (config_value (sim, CONFIG_cluster_on_lost))
        sim->has_wiped = true;
    else if (sim->plan.is_random && !sim->check.accepted[partition])
        sim_fail (sim, "p%" PRIu32 " is reported as wiped, although nobody allowed that", partition);
}

//  ------------------------------------------------------------------------------------------------
//  What may be lost where members acknowledge what is not on disk

#define S_SECOND 300000 // As in sim_disk.c

//  The last process of a member that had started by then. It has acknowledged what was committed at that
//  time, and may have ended meanwhile.
static const process_t *
s_process_then (const sim_t *sim, node_id_t id, uint64_t time)
{
    const process_t *last = NULL;
    for (uint32_t at = 0; at < sim->processes_count; at++) {
        const process_t *process = sim->processes[at];
        if (process->id == id && !process->outdated && process->started <= time
            && (!last || process->started >= last->started))
            last = process;
    }
    return last;
}

//  A copy in sync has lost what was committed at that time only if its process has ended soon after it, and
//  had acknowledged what was not on disk.
static bool
s_may_lack (const sim_t *sim, node_id_t id, uint64_t committed)
{
    const process_t *process = s_process_then (sim, id, committed);
    const process_t *last = s_process_then (sim, id, sim->now);
    if (last->disk && disk_state (last->disk).harmed_at)
        return true;
    if (process && process->started && process->started + SIM_SECOND > committed && sim->plan.mishaps
        && s_may_lack (sim, id, process->started - 1)) // The process before it may have acknowledged it
        return true;
    if (!process || process->alive || !process->disk || !disk_is_later (sim, process->slot))
        return false;
    bool stood = process->paused_until > committed || sim->plan.full_disk > 0;
    for (uint32_t at = 0; at < process->actors_count; at++)
        stood = stood || process->actors[at].stalled_until > committed;
    return stood || sim->plan.never >> process->slot & 1
           || process->ended <= committed + S_SECOND + 2 * sim->plan.slow_sync;
}

void
check_note_replicas (const actor_t *actor)
{
    uint64_t *replicated = actor->process->sim->check.replicated;
    for (uint32_t local = 0; local < actor->storage->local_partitions; local++) {
        const partition_t *part = &actor->storage->partitions[local];
        if ((part->role == ROLE_BACKUP || part->role == ROLE_LEARNER)
            && part->sequence > replicated[part->id])
            replicated[part->id] = part->sequence;
    }
}

//  The nemesis spares the last replica, so a write that one dead disk could take with it counts as lost here.
//  The floor rises only when earlier writes have been replicated too, so the newest view decides.
void
check_acknowledged (sim_t *sim, uint32_t partition, uint64_t version)
{
    if (view_floor (check_newest (sim)) > 1 && version > sim->check.replicated[partition])
        sim_fail (sim, "p%" PRIu32 " acknowledges entry %" PRIu64 ", which only one member has", partition,
                  version);
}

static void
s_begin_anew (check_t *check, uint32_t partition, uint64_t base)
{
    if (check->room[partition])
        memset (check->log[partition], 0, check->room[partition] * sizeof (committed_t));
    check->last[partition] = 0;
    check->base[partition] = base;
}

//  Follows a jump that the replicas have made together. It must continue from the last committed entry.
static void
s_follow_jump (sim_t *sim, uint32_t partition, const part_jump_t *jump)
{
    check_t *check = &sim->check;
    uint64_t end = check->base[partition] + check->last[partition];
    if (jump->from != end)
        sim_fail (sim, "I3: p%" PRIu32 " jumps from %" PRIu64 ", but its committed entries end at %" PRIu64,
                  partition, jump->from, end);
    check->kept[partition] = jump->from;
    s_begin_anew (check, partition, jump->to);
}

//  Returns the last view in which the partition's epoch was lower, or 0.
static uint64_t
s_version_before (const check_t *check, uint32_t partition, uint64_t epoch)
{
    uint64_t version = check->newest;
    while (version && (!check->views[version] || check->views[version]->parts[partition].epoch >= epoch))
        version--;
    return version;
}

//  A restarted replica serves nothing before its fork, so it is judged by the set that it returned to.
static uint64_t
s_version_of_return (const check_t *check, uint32_t partition, uint64_t version)
{
    while (version && check->views[version]->parts[partition].reps_count == 1) {
        const part_t *part = &check->views[version]->parts[partition];
        uint64_t earlier = s_version_before (check, partition, part->epoch);
        if (!earlier || !part_has (&check->views[earlier]->parts[partition], part->primary)
            || member_starts (view_member (check->views[earlier], part->primary))
                   != member_starts (view_member (check->views[version], part->primary)))
            break;
        version = earlier;
    }
    return version;
}

//  True if on_lost=wipe had waited long enough for that member when the view of that version was replaced.
static bool
s_was_given_up (sim_t *sim, node_id_t id, uint64_t version)
{
    const check_t *check = &sim->check;
    uint64_t next = version + 1, missing_since = sim->now;
    while (next < check->newest && !check->views[next])
        next++;
    if (check->views[version]->on_lost != ON_LOST_WIPE || next > check->newest)
        return false;
    //  It waits only for members with a disk, although an unreachable one without may still be running.
    if (!process_of (sim, id)->disk && member_is (check->views[next], id, MEMBER_SUSPECT))
        return true;
    for (; version && (!check->views[version] || member_is (check->views[version], id, MEMBER_SUSPECT));
         version--)
        missing_since = check->views[version] ? check->view_times[version] : missing_since;
    uint64_t wait = sim->plan.timing.forget * 1000;
    return missing_since + wait - wait / 50 <= check->view_times[next]; // Clocks drift by 1%
}

//  True if the view's last fork has not been judged yet. A later view may number the log differently, because
//  of a restore.
static bool
s_has_new_fork (const check_t *check, const view_t *view, uint32_t partition)
{
    return numbering_start (&view->numbering, view->parts[partition].forks[0].epoch) > check->base[partition];
}

//  All copies in sync have ended, and the partition goes on from what one disk has (durability 18, 19). What
//  is lost may be lost.
static void
s_check_recovery (const actor_t *actor, uint32_t partition, uint64_t epoch, uint64_t base)
{
    sim_t *sim = actor->process->sim;
    check_t *check = &sim->check;
    const view_t *view = check->views[s_version_before (check, partition, epoch + 1)];
    const part_fork_t *fork = &view->parts[partition].forks[0];
    bool forked = fork->alone && s_has_new_fork (check, view, partition);
    uint64_t version = s_version_before (check, partition, forked ? fork->epoch : epoch);
    //  A former replica that has claimed the partition must have everything that the in-sync ones must have.
    bool claimed = forked && version
                   && !part_has (&check->views[version]->parts[partition], actor->process->id);
    if (claimed && fork->lost && !fork->has_tail && (check->accepted[partition] || fork->last == 0)) {
        forked = claimed = false; // This fork records a recovery or a wipe
        version = s_version_before (check, partition, epoch);
    }
    uint64_t stored = claimed ? fork->last : actor->stored[partition];
    const part_jump_t *jump = &view->parts[partition].jump;
    if (jump->to > check->base[partition] && stored >= jump->from) // Nothing has been committed since
        s_follow_jump (sim, partition, jump);
    uint64_t kept = stored > check->base[partition] ? stored - wraps_base_of (sim, partition, stored) : 0;
    if (forked)
        version = s_version_of_return (check, partition, version);
    if (check->accepted[partition] && check->accepted[partition] < version) // It may have skipped views
        version = check->accepted[partition];
    const part_t *part = version ? &check->views[version]->parts[partition] : NULL;
    TRACE (sim, "p%" PRIu32 " goes on from n%" PRIu32 ", with %" PRIu64 " of %" PRIu64 " entries", partition,
           actor->process->slot, kept, check->last[partition]);
    const disk_t *disk = actor->process->disk;
    uint64_t sound_to = disk ? disk_state (disk).sound_to[partition] : SOUND_WHOLE;
    bool holes = sound_to == SOUND_DAMAGED || sound_to == SOUND_ACCEPTED;
    bool in_sync = part && part_has (part, actor->process->id);
    if (holes && !check->accepted[partition])
        sim_fail (sim, "p%" PRIu32 " goes on from the damaged disk of n%" PRIu32, partition,
                  actor->process->slot);
    if (sim->plan.mishaps && !in_sync && !claimed && !check->accepted[partition])
        sim_fail (sim, "p%" PRIu32 " goes on from n%" PRIu32 ", which was not in sync", partition,
                  actor->process->slot);
    uint64_t sure = holes || (check->accepted[partition] && !in_sync && !claimed) ? 0 : kept;
    for (uint64_t seq = sure + 1; part && seq <= check->last[partition]; seq++)
        for (unsigned rep = 0; rep < part->reps_count; rep++)
            if (!s_may_lack (sim, part->reps[rep], check->log[partition][seq].at)
                && !s_was_given_up (sim, part->reps[rep], version))
                sim_fail (sim,
                          "p%" PRIu32 " goes on from n%" PRIu32 " without entry %" PRIu64
                          ", committed at %.3f, which n%" PRIu32 " must have",
                          partition, actor->process->slot, seq, (double) check->log[partition][seq].at / 1e6,
                          process_of (sim, part->reps[rep])->slot);
    sim->totals.recovered++;
    sim->totals.cut_off += sure < check->last[partition];
    check->cut[partition] = check->cut[partition] || holes || !in_sync || sure < check->last[partition];
    check->kept[partition] = check->base[partition] + kept;
    s_begin_anew (check, partition, base);
}

//  The numbers of a partition may have jumped to that base.
static void
s_check_base (const actor_t *actor, uint32_t partition, uint64_t epoch, uint64_t base)
{
    sim_t *sim = actor->process->sim;
    uint64_t restored = wraps_range_start (sim, check_newest (sim)->restored);
    if (base >= restored && restored > sim->check.base[partition]) { // Clients were kept out so far
        sim->check.kept[partition] = restored;
        s_begin_anew (&sim->check, partition, restored);
    }
    if (base <= sim->check.base[partition])
        return;
    const part_jump_t *jump = wraps_find_jump (sim, partition, base);
    if (jump && jump->tenure) {
        s_follow_jump (sim, partition, jump);
        return;
    }
    //  A member without a disk can only continue from a claim, which records a fork.
    const view_t *view = sim->check.views[s_version_before (&sim->check, partition, epoch + 1)];
    if (actor->process->disk
        || (view && view->parts[partition].forks[0].last && s_has_new_fork (&sim->check, view, partition)))
        s_check_recovery (actor, partition, epoch, base);
}

//  ------------------------------------------------------------------------------------------------
//  Logs: I3

//  An entry from the disk of a member that was not in sync when a loss was accepted: others may have
//  committed another one in its place.
static bool
s_is_left_over (const actor_t *actor, uint32_t partition, uint64_t seq)
{
    const check_t *check = &actor->process->sim->check;
    uint64_t version = check->accepted[partition];
    return version && seq <= actor->stored[partition]
           && wraps_base_of (actor->process->sim, partition, seq) <= check->base[partition]
           && !part_has (&check->views[version]->parts[partition], actor->process->id);
}

//  A former replica that claims a partition may bring its own tail in place of entries that the in-sync
//  replicas were allowed to lose.
static bool
s_replaces_lost_entry (const actor_t *actor, uint32_t partition, uint64_t epoch, const committed_t *lost)
{
    sim_t *sim = actor->process->sim;
    const part_t *claim = NULL, *part = NULL;
    //  The claimant may take its role several epochs later, for example after a restart.
    for (uint64_t version = s_version_before (&sim->check, partition, epoch + 1); version;
         version = s_version_before (&sim->check, partition, claim->epoch)) {
        part = &sim->check.views[version]->parts[partition];
        if (part->reps_count != 1 || part->primary != actor->process->id)
            break;
        claim = part;
    }
    if (!claim || claim->forks[0].epoch != claim->epoch)
        return false;
    for (unsigned rep = 0; rep < part->reps_count; rep++)
        if (part->reps[rep] == actor->process->id || !s_may_lack (sim, part->reps[rep], lost->at))
            return false;
    return true;
}

void
check_committed (void *arg, uint32_t partition, uint64_t epoch, uint64_t seq, bytes_t entry)
{
    const actor_t *actor = arg;
    sim_t *sim = actor->process->sim;
    check_t *check = &sim->check;
    wraps_note_lone_jump (actor, partition);
    uint64_t base = wraps_base_of (sim, partition, seq);
    if (check->ignores_logs || s_is_left_over (actor, partition, seq))
        return;
    s_check_base (actor, partition, epoch, base);
    if (base < check->base[partition] && seq <= check->kept[partition])
        return; // A former primary, late
    if (check->last[partition] && check->base[partition] != base)
        sim_fail (sim, "I3: p%" PRIu32 " begins anew, entries up to %" PRIu64 " were committed", partition,
                  check->last[partition]);
    check->base[partition] = base;
    seq -= base;
    if (seq > check->last[partition] + S_GAP_MAX) {
        sim_fail (sim, "I3: p%" PRIu32 " commits entry %" PRIu64 " after %" PRIu64, partition, seq,
                  check->last[partition]);
        return;
    }
    check->log[partition] = s_grow (check->log[partition], &check->room[partition], seq,
                                    sizeof (committed_t));
    committed_t *place = &check->log[partition][seq];
    limits_side_end_shortage (sim);
    uint64_t content = s_hash (entry);
    bool differs = place->content && place->content != content;
    if (differs && s_replaces_lost_entry (actor, partition, epoch, place))
        check->cut[partition] = true;
    else if (differs)
        sim_fail (sim,
                  "I3: p%" PRIu32 " entry %" PRIu64 " committed with two contents (epochs %" PRIu64
                  ", %" PRIu64 ")",
                  partition, seq, place->epoch, epoch);
    if (seq > 1 && !check->log[partition][seq - 1].content)
        sim_fail (sim, "I3: p%" PRIu32 " entry %" PRIu64 " committed, the one before it is not", partition,
                  seq);
    if (sim->trace > 1)
        sim_say (sim, "n%" PRIu32 " commits p%" PRIu32 " epoch %" PRIu64 " entry %" PRIu64 "%s",
                 actor->process->slot, partition, epoch, seq, place->content ? " again" : "");
    if (!place->content) {
        *place = (committed_t) { content, epoch, sim->now };
        watch_side_committed (sim, partition, base + seq, entry);
        lock_side_committed (sim, partition, base + seq, entry);
        collection_side_committed (sim, partition, base + seq, entry);
        backup_side_committed (sim, partition, base + seq, entry);
        redis_side_committed (sim, entry);
    }
    if (seq > check->last[partition])
        check->last[partition] = seq;
}

//  ------------------------------------------------------------------------------------------------
//  Roles: I2, I4, I5

static void
s_check_primary (actor_t *actor, uint32_t partition, const partition_state_t *before,
                 const partition_state_t *now)
{
    sim_t *sim = actor->process->sim;
    check_t *check = &sim->check;
    if (before->role == ROLE_PRIMARY && before->epoch == now->epoch)
        return;
    s_claim_epoch (sim, partition, now->epoch, actor->process->id);
    if (before->role == ROLE_PRIMARY || check->ignores_logs)
        return;
    sim->totals.takeovers++;
    uint64_t base = wraps_base_of (sim, partition, now->last);
    s_check_base (actor, partition, now->epoch, base);
    uint64_t seq = check->last[partition];
    bool empty = !actor->process->disk && !before->leftover
                 && (before->role == ROLE_NONE || (before->role == ROLE_LEARNER && !before->complete));
    while (seq && check->log[partition][seq].epoch >= now->tenure)
        seq--;
    if (seq && empty)
        sim_fail (sim, "I4: n%" PRIu32 " takes over p%" PRIu32 " in epoch %" PRIu64 " without data",
                  actor->process->slot, partition, now->epoch);
    if (seq && now->last - base < seq)
        sim_fail (sim,
                  "I4: n%" PRIu32 " takes over p%" PRIu32 " in epoch %" PRIu64 " with entries up to %" PRIu64
                  ", committed were %" PRIu64,
                  actor->process->slot, partition, now->epoch, now->last, seq);
}

static void
s_check_state (actor_t *actor, uint32_t partition, const partition_state_t *before,
               const partition_state_t *now)
{
    sim_t *sim = actor->process->sim;
    uint32_t slot = actor->process->slot;
    bool had = before->role == ROLE_PRIMARY || before->role == ROLE_BACKUP;
    bool has = now->role == ROLE_PRIMARY || now->role == ROLE_BACKUP;
    wraps_note_lone_jump (actor, partition);
    wraps_check_position (actor, partition, now);
    if (now->commit > now->last)
        sim_fail (sim, "I5: n%" PRIu32 " p%" PRIu32 ": commit %" PRIu64 " is after the last entry %" PRIu64,
                  slot, partition, now->commit, now->last);
    if (had && has && now->commit < before->commit)
        sim_fail (sim, "I5: n%" PRIu32 " p%" PRIu32 ": commit goes back from %" PRIu64 " to %" PRIu64, slot,
                  partition, before->commit, now->commit);
    //  A replica that lacks the memory to become primary steps back by one epoch, so that it tries again.
    bool retries = sim->plan.allocations && now->role != ROLE_PRIMARY && now->epoch + 1 == before->epoch;
    if (now->epoch < before->epoch && !retries)
        sim_fail (sim, "n%" PRIu32 " p%" PRIu32 ": the epoch goes back", slot, partition);
    if (before->role == ROLE_PRIMARY && now->role == ROLE_BACKUP && now->epoch == before->epoch + 1
        && before->last != before->commit)
        sim_fail (sim, "I5: n%" PRIu32 " p%" PRIu32 ": handed over with entries that are not committed", slot,
                  partition);
    if (now->role == ROLE_PRIMARY)
        s_check_primary (actor, partition, before, now);
    bool claimed = before->role == ROLE_PRIMARY && !before->sealed;
    bool claims = now->role == ROLE_PRIMARY && !now->sealed;
    sim->claims[partition] += (uint32_t) claims - (uint32_t) claimed;
    sim->contested += (claims && !claimed && sim->claims[partition] == 2)
                      - (claimed && !claims && sim->claims[partition] == 1);
    if (sim->trace
        && (before->role != now->role || before->epoch != now->epoch || before->sealed != now->sealed)) {
        static const char *const s_roles[] = { "nothing", "primary", "backup", "learner" };
        sim_say (sim,
                 "n%" PRIu32 " p%" PRIu32 " epoch %" PRIu64 ": %s -> %s%s, last %" PRIu64 " -> %" PRIu64
                 ", commit %" PRIu64 " -> %" PRIu64 ", tenure %" PRIu64 " from %" PRIu64,
                 slot, partition, now->epoch, s_roles[before->role], s_roles[now->role],
                 now->sealed ? " sealed" : "", before->last, now->last, before->commit, now->commit,
                 now->tenure, now->tenure_start);
    }
}

void
check_actor (actor_t *actor)
{
    uint32_t step = actor->process->actors_count;
    collection_check_actor (actor);
    for (uint32_t partition = actor->index; partition < actor->process->sim->plan.partitions;
         partition += step) {
        partition_state_t now = storage_partition_state (actor->storage, partition);
        partition_state_t *before = &actor->state[partition];
        if (now.epoch == before->epoch && now.role == before->role && now.last == before->last
            && now.commit == before->commit && now.sealed == before->sealed
            && now.complete == before->complete)
            continue;
        s_check_state (actor, partition, before, &now);
        *before = now;
    }
}

void
check_forget (actor_t *actor)
{
    sim_t *sim = actor->process->sim;
    for (uint32_t partition = 0; partition < SIM_PARTITIONS_MAX; partition++) {
        const partition_state_t *state = &actor->state[partition];
        if (state->role == ROLE_PRIMARY && !state->sealed && --sim->claims[partition] == 1)
            sim->contested--;
    }
}

//  The actor would answer reads of this partition now.
static bool
s_serves (const process_t *process, uint32_t partition)
{
    const actor_t *actor = &process->actors[partition % process->actors_count];
    const partition_state_t *state = &actor->state[partition];
    if (state->role != ROLE_PRIMARY || state->sealed || !actor->view)
        return false;
    //  In the middle of a turn it may know a newer view than what was looked at last
    partition_state_t live = storage_partition_state (actor->storage, partition);
    const member_t *member = view_member (actor->view, process->id);
    return live.role == ROLE_PRIMARY && !live.sealed && member
           && lease_valid (&process->lease, member->generation, process_local (process));
}

//  I2: while a member serves a partition, no former primary reads it without confirmation.
void
check_leases (sim_t *sim)
{
    for (uint32_t partition = 0; partition < sim->plan.partitions; partition++) {
        uint64_t newest = 0, oldest_reading = UINT64_MAX;
        uint32_t server = 0, reader = 0;
        for (uint32_t slot = 0; slot < sim->plan.slots_max && sim->claims[partition] > 1; slot++) {
            const process_t *process = process_at (sim, slot);
            if (!process || !process->actors_count || !s_serves (process, partition))
                continue;
            storage_t *storage = process->actors[partition % process->actors_count].storage;
            uint64_t epoch = storage_partition_state (storage, partition).epoch;
            if (epoch >= newest) {
                newest = epoch;
                server = slot;
            }
            if (epoch < oldest_reading && !process_lost_time (process)
                && storage_reads_locally (storage, partition, process_local (process))) {
                oldest_reading = epoch;
                reader = slot;
            }
        }
        if (oldest_reading <= newest && reader != server)
            sim_fail (sim, "I2: n%" PRIu32 " still reads p%" PRIu32 ", which n%" PRIu32 " serves", reader,
                      partition, server);
    }
}

//  I12: a SUSPECT member's read lease ends before the coordinator would promote its backups. This finds a
//  wait that is too short even if no failover follows.
void
check_takeover_times (const process_t *coordinator)
{
    sim_t *sim = coordinator->sim;
    const view_t *view = cluster_is_coordinator (coordinator->cluster) ? cluster_view (coordinator->cluster)
                                                                       : NULL;
    for (uint32_t index = 0; view && index < view->members_count; index++) {
        const member_t *member = &view->members[index];
        const process_t *holder = member->status == MEMBER_SUSPECT ? process_of (sim, member->id) : NULL;
        uint64_t takeover = holder && holder->alive ? cluster_takeover_time (coordinator->cluster, member->id)
                                                    : UINT64_MAX;
        //  Only a deposed coordinator can have missed a start that has a lease, and it cannot commit.
        if (takeover == UINT64_MAX || member_starts (&holder->self) > member_starts (member)
            || process_lost_time (holder))
            continue;
        uint64_t then_us = holder->offset
                           + (uint64_t) ((double) process_time (coordinator, takeover) * holder->rate);
        if (lease_covers_reads (&holder->lease, member->generation, then_us / 1000))
            sim_fail (sim, "I12: n%" PRIu32 " would replace n%" PRIu32 " during its read lease",
                      coordinator->slot, holder->slot);
    }
}

//  ------------------------------------------------------------------------------------------------
//  The end: I6, I7, I8

static bool
s_partition_settled (sim_t *sim, const view_t *view, uint32_t partition, char *why, size_t size)
{
    const part_t *part = &view->parts[partition];
    uint64_t digest = 0;
    uint32_t wanted = view_copies (view);
    if (part->reps_count != wanted || part->learner || !part->primary) {
        snprintf (why, size, "p%" PRIu32 " has %u of %" PRIu32 " copies%s", partition, part->reps_count,
                  wanted, part->learner ? ", a learner" : "");
        return false;
    }
    partition_state_t first = { .role = ROLE_NONE };
    for (unsigned rep = 0; rep < part->reps_count; rep++) {
        //  The primary first
        node_id_t id = rep == 0                           ? part->primary
                       : part->reps[rep] == part->primary ? part->reps[0]
                                                          : part->reps[rep];
        const process_t *process = process_of (sim, id);
        if (!process || !process->alive) {
            snprintf (why, size, "p%" PRIu32 ": a copy is dead", partition);
            return false;
        }
        storage_t *storage = process->actors[partition % process->actors_count].storage;
        partition_state_t state = storage_partition_state (storage, partition);
        uint64_t mine = storage_partition_digest (storage, partition);
        //  A replica that knows of its damage is about to be replaced.
        bool damaged = replica_is (replica_find (storage, partition), REPLICA_DAMAGED);
        if (damaged || state.role != (rep ? ROLE_BACKUP : ROLE_PRIMARY) || state.epoch != part->epoch
            || state.commit != state.last || state.sealed || state.waiting
            || (rep && state.last != first.last)) {
            snprintf (why, size,
                      "p%" PRIu32 " at n%" PRIu32 ": role %d epoch %" PRIu64 " of %" PRIu64 " commit %" PRIu64
                      " of %" PRIu64 " waiting %" PRIu64 "%s",
                      partition, process->slot, state.role, state.epoch, part->epoch, state.commit,
                      rep ? first.last : state.last, state.waiting, state.sealed ? " sealed" : "");
            return false;
        }
        if (rep && mine != digest)
            sim_fail (sim, "I6: p%" PRIu32 ": the copies at n%" PRIu32 " and its primary differ", partition,
                      process->slot);
        first = state;
        digest = mine;
    }
    return true;
}

//  With three zones or more, no zone may hold a quorum. Lowers the expected number of voters to three where
//  five cannot achieve that, which is when two of three zones have a single member each.
static bool
s_voters_follow_zones (const view_t *view, uint32_t *voters, char *why, size_t size)
{
    uint32_t members[4] = { 0 }, votes[4] = { 0 }, zones = 0, seats = 0;
    for (uint32_t at = 0; at < view->members_count; at++) {
        int zone = view->members[at].zone[0] - 'a';
        zones += members[zone] == 0;
        seats += ++members[zone] <= 2;
        votes[zone] += view_is_voter (view, view->members[at].id);
    }
    if (zones < 3)
        return true;
    if (seats < 5)
        *voters = 3;
    for (int zone = 0; zone < 4; zone++)
        if (2 * votes[zone] > view->voters_count) {
            snprintf (why, size, "zone %c has %" PRIu32 " of %u voters", 'a' + zone, votes[zone],
                      view->voters_count);
            return false;
        }
    return true;
}

bool
check_settled (sim_t *sim, char *why, size_t size)
{
    const view_t *view = check_newest (sim);
    if (!view) {
        snprintf (why, size, "no cluster");
        return false;
    }
    view_health_t health = view_health (view);
    uint32_t up = 0;
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        const process_t *process = sim->at[slot];
        if (!process)
            continue;
        const member_t *member = process->alive ? view_member (view, process->id) : NULL;
        if (!member || member->status != MEMBER_UP || process->view != view) {
            snprintf (why, size, "n%" PRIu32 " is %s", slot,
                      !process->alive ? "dead"
                      : !member       ? "no member"
                                      : "behind");
            return false;
        }
        up++;
    }
    uint32_t voters = sim->plan.voters_max < up ? sim->plan.voters_max : up;
    voters -= voters % 2 == 0;
    if (sim->plan.zones && view->members_count == up && !s_voters_follow_zones (view, &voters, why, size))
        return false;
    if (health.suspects || health.swapping || view->members_count != up || view->voters_count != voters) {
        snprintf (why, size,
                  "%" PRIu32 " suspects, %" PRIu32 " members of %" PRIu32 ", %u voters of %" PRIu32 "%s",
                  health.suspects, view->members_count, up, view->voters_count, voters,
                  health.swapping ? ", swapping" : "");
        return false;
    }
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        if (!s_partition_settled (sim, view, partition, why, size))
            return false;
    return true;
}

//  The counter is what was added to it: at most what is in doubt more than what was answered.
static void
s_check_counter (sim_t *sim)
{
    int64_t least = 0, most = 0, last = LINEAR_ABSENT;
    uint64_t newest = 0;
    for (uint32_t at = 0; at < sim->history_count; at++) {
        const linear_event_t *event = &sim->history[at];
        if (event->key)
            continue;
        if (event->op == LINEAR_INCR) {
            least += event->returned != LINEAR_NEVER;
            most++;
        } else if (event->called > newest) { // The judge's read is the last one
            newest = event->called;
            last = event->status == LINEAR_OK ? event->result : 0;
        }
    }
    if (newest && (last < least || last > most))
        sim_fail (sim, "the counter is %" PRId64 ", not %" PRId64 " to %" PRId64, last, least, most);
}

//  Clients were told of changes to this key that are lost.
static bool
s_is_cut (const sim_t *sim, uint32_t key)
{
    uint32_t slot = slot_of_key (bytes_str (sim->keys[key]));
    return sim->check.cut[slot_partition (slot, sim->plan.partitions)];
}

void
check_storages (sim_t *sim)
{
    for (uint32_t slot = 0; slot < sim->plan.slots_max; slot++) {
        const process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++) {
            storage_verify (process->actors[at].storage);
            storage_verify_owners (process->actors[at].storage);
        }
    }
}

void
check_history (sim_t *sim)
{
    uint32_t key = 0;
    size_t stuck = 0;
    if (!s_is_cut (sim, 0))
        s_check_counter (sim);
    uint32_t count = 0;
    for (uint32_t at = 0; at < sim->history_count; at++)
        if (!s_is_cut (sim, sim->history[at].key))
            sim->history[count++] = sim->history[at];
    sim->history_count = count;
    linear_verdict_t verdict = linear_check (sim->history, sim->history_count, 50000000, &key, &stuck);
    if (verdict == LINEAR_YES)
        return;
    char text[200];
    linear_print (&sim->history[stuck], text, sizeof text);
    sim_fail (sim, "I7: %s: %s", verdict == LINEAR_NO ? "not linearizable" : "undecided", text);
    for (uint32_t at = 0; at < sim->history_count && sim->trace; at++)
        if (sim->history[at].key == key) {
            linear_print (&sim->history[at], text, sizeof text);
            sim_say (sim, "%s", text);
        }
}

void
check_destroy (sim_t *sim)
{
    check_t *check = &sim->check;
    for (uint32_t partition = 0; partition < SIM_PARTITIONS_MAX; partition++) {
        free (check->log[partition]);
        free (check->primaries[partition]);
        buf_clear (&check->jumps[partition]);
    }
    for (uint64_t version = 0; version < check->views_room; version++) {
        view_t *view = (view_t *) (uintptr_t) check->views[version];
        view_destroy (&view);
    }
    free (check->views);
    free (check->view_times);
    free (sim->history);
}
