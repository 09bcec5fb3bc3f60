//  commit_waits: measures how long commits wait for each backup and for this member's own disk, and reports
//  long waits to the beacon (ADR 44; cluster/membership/slow_members.c draws the conclusions).
//
//  Requests pay nothing for this. The replication timer picks one log entry for each backup and one for the
//  disk, and watches how long they stay unacknowledged.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "replica.h"

#define S_SAMPLE_MS 50 // Interval between searches for entries to watch
#define S_PROBE_MS 500 // Pause between two tests of the disk
#define S_REPORTED 20  // Waits are reported from this fraction of slow_wait on

static bool
s_is_quarantined (const storage_t *self)
{
    return self->cluster.view && member_is_slow (view_member (self->cluster.view, self->cluster.self));
}

//  ------------------------------------------------------------------------------------------------
//  Samples

static void
s_begin (storage_t *self, wait_meter_t *meter, const partition_t *part, uint64_t seq, uint64_t now)
{
    if (meter->since)
        return;
    meter->since = now;
    meter->local = (uint32_t) (part - self->partitions);
    meter->epoch = part->epoch;
    meter->seq = seq;
}

//  A wait that does not end is a failure, which commit_waits.c handles, so it stops counting.
static void
s_update (wait_meter_t *meter, bool waits, uint64_t now)
{
    if (!waits)
        meter->since = 0;
    else if (now - meter->since <= WAIT_WINDOW_WAIT_MAX)
        wait_window_note (&meter->window, now - meter->since, now);
}

static bool
s_waits_for_backup (const copy_t *copy, uint64_t seq)
{
    return copy && copy->up && copy->state == FOLLOWER_STREAMING && copy->ack < seq;
}

//  The last entry that this member would commit or acknowledge if its disk had it.
static uint64_t
s_last_entry (const partition_t *part)
{
    return part->role == ROLE_PRIMARY ? part->sequence : part->follower.matched;
}

//  If the journal's queue is full, writes are rejected until the disk catches up, which counts as waiting.
static bool
s_waits_for_disk (const storage_t *self, const partition_t *part, uint64_t seq)
{
    if (!self->config.member || self->logs.halt >= HALT_FULL || !replica_is_in_sync (part)
        || !replica_is (part, REPLICA_VERIFIED) || seq > s_last_entry (part))
        return false;
    if (self->config.durable == DURABLE_ALWAYS || self->logs.halt == HALT_BEHIND)
        return part->journal->synced < seq;
    return replica_sync_limit (&self->config, part->journal) < seq;
}

bool
commit_waits_for_journal (const storage_t *self, const partition_t *part)
{
    return s_waits_for_disk (self, part, s_last_entry (part));
}

static void
s_update_samples (storage_t *self, bool paused, uint64_t now)
{
    wait_meter_t *disk = &self->replication->commit_waits.disk;
    if (disk->since)
        s_update (disk, !paused && s_waits_for_disk (self, &self->partitions[disk->local], disk->seq), now);
    for (uint32_t at = 0; at < self->replication->outbox_count; at++) {
        outbox_t *outbox = &self->replication->outboxes[at];
        partition_t *part = &self->partitions[outbox->meter.local];
        if (!outbox->meter.since)
            continue;
        bool same = !paused && part->role == ROLE_PRIMARY && part->epoch == outbox->meter.epoch;
        const copy_t *copy = same ? primary_find_copy (part, outbox->node) : NULL;
        s_update (&outbox->meter, s_waits_for_backup (copy, outbox->meter.seq), now);
    }
}

static void
s_begin_samples (storage_t *self, uint64_t now)
{
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        const partition_t *part = &self->partitions[local];
        if (commit_waits_for_journal (self, part))
            s_begin (self, &self->replication->commit_waits.disk, part, s_last_entry (part), now);
        for (unsigned at = 0; at < part->primary.others_count; at++) {
            const copy_t *copy = &part->copies->others[at];
            outbox_t *outbox = s_waits_for_backup (copy, part->sequence)
                                   ? link_monitor_outbox (self, copy->id, copy->actor)
                                   : NULL;
            if (outbox)
                s_begin (self, &outbox->meter, part, part->sequence, now);
        }
    }
}

//  ------------------------------------------------------------------------------------------------
//  Reports

static void
s_report (storage_t *self, node_id_t node, link_kind_t cause, wait_summary_t summary)
{
    if (summary.peak > self->config.slow_wait / S_REPORTED)
        self->cluster.port.ask (
            self->cluster.port.arg, PEER_WAITS,
            &(request_msg_t) { .epoch = wait_summary_pack (summary, cause), .node = node });
}

static void
s_report_own (storage_t *self, uint64_t now)
{
    commit_waits_t *waits = &self->replication->commit_waits;
    wait_summary_t disk = wait_window_summarize (&waits->disk.window, now);
    bool slow = disk.usual > self->config.slow_wait;
    if (slow && !waits->slow_disk)
        alarms_raise (&self->alarms, FINDING_SLOW_DISK, disk.usual, self->config.slow_wait, bytes_str (""),
                      now);
    alarms_stand (&self->alarms, FINDING_SLOW_DISK, slow);
    waits->slow_disk = slow;
    s_report (self, self->cluster.self, LINK_SLOW_DISK, disk);
    s_report (self, self->cluster.self, LINK_SLOW_ACKS, wait_window_summarize (&waits->round_trips, now));
}

//  The two slowest members are enough to tell whether one stands out, and keep a large cluster quiet.
static void
s_report_backups (storage_t *self, uint64_t now)
{
    struct {
        node_id_t node;
        wait_summary_t summary;
    } first = { 0 }, second = { 0 };
    for (uint32_t at = 0; at < self->replication->outbox_count; at++) {
        outbox_t *outbox = &self->replication->outboxes[at];
        wait_summary_t summary = wait_window_summarize (&outbox->meter.window, now);
        if (summary.peak > first.summary.peak) {
            second = outbox->node == first.node ? second : first;
            first.node = outbox->node;
            first.summary = summary;
        } else if (summary.peak > second.summary.peak && outbox->node != first.node) {
            second.node = outbox->node;
            second.summary = summary;
        }
    }
    s_report (self, first.node, LINK_SLOW_ACKS, first.summary);
    s_report (self, second.node, LINK_SLOW_ACKS, second.summary);
}

bool
commit_waits_tick (storage_t *self, bool paused)
{
    commit_waits_t *waits = &self->replication->commit_waits;
    uint64_t now = self->cluster.now;
    if (!self->config.slow_wait || !self->cluster.view || self->cluster.alone)
        return false;
    s_update_samples (self, paused, now);
    if (waits->probing && self->logs.halt != HALT_STUCK)
        wait_window_note (&waits->disk.window, now - waits->probe_at, now);
    if (now >= waits->sample_at) {
        waits->sample_at = now + S_SAMPLE_MS;
        s_begin_samples (self, now);
    }
    if (now >= waits->report_at) {
        waits->report_at = now + WAIT_REPORT_MS;
        s_report_own (self, now);
        s_report_backups (self, now);
    }
    return waits->disk.since != 0;
}

//  ------------------------------------------------------------------------------------------------
//  No commit waits for a quarantined member, so it tests its disk to learn when it has recovered

bool
storage_begin_disk_probe (storage_t *self, uint64_t now)
{
    commit_waits_t *waits = &self->replication->commit_waits;
    if (waits->probing || now < waits->probe_at || self->config.index != 0 || !s_is_quarantined (self)
        || self->logs.halt == HALT_STUCK)
        return false;
    waits->probing = true;
    waits->probe_at = now;
    return true;
}

void
storage_end_disk_probe (storage_t *self, uint64_t now)
{
    commit_waits_t *waits = &self->replication->commit_waits;
    if (waits->probing && now > waits->probe_at)
        wait_window_note (&waits->disk.window, now - waits->probe_at, now);
    waits->probing = false;
    waits->probe_at = now + S_PROBE_MS;
}

//  ------------------------------------------------------------------------------------------------
//  Commits that stand still, whatever the cause (ADR 85). This raises an alarm for the oldest one, and tells
//  the voters which member it waits for. It also times the progress of each backup, which primary.c acts on.

//  A commit may wait for two syncs of a slow disk, so nobody is blamed before that time has passed.
static void
s_blame (storage_t *self, node_id_t node, uint64_t stalled)
{
    if (stalled >= REPLICA_SLOW_DISK && !LEFT_OUT (stall_reported))
        self->cluster.port.ask (
            self->cluster.port.arg, PEER_WAITS,
            &(request_msg_t) { .epoch = wait_summary_pack (wait_summary_of_stall (stalled), LINK_STUCK),
                               .node = node });
}

//  The first backup that lacks the oldest uncommitted entry, or NULL.
static const copy_t *
s_find_laggard (const partition_t *part)
{
    for (unsigned at = 0; at < part->primary.others_count; at++)
        if (!copy_is_streaming (&part->copies->others[at]) || part->copies->others[at].ack <= part->commit)
            return &part->copies->others[at];
    return NULL;
}

static void
s_report_oldest (storage_t *self, const partition_t *part, uint64_t now)
{
    const copy_t *copy = s_find_laggard (part);
    const member_t *member = copy ? view_member (self->cluster.view, copy->id) : NULL;
    bool unsynced = self->config.durable && replica_kept (self, part) <= part->commit;
    char cause[VIEW_NAME_MAX + 16];
    snprintf (cause, sizeof cause, "%s%s", member ? "member " : "",
              member     ? member->name
              : unsynced ? "its journal"
                         : "the voters");
    alarms_raise (&self->alarms, FINDING_COMMIT_WAITING, part->leading->commit_stall.stalled / 1000, part->id,
                  bytes_str (cause), now);
    //  A backup that is silent or declines is removed by other rules, which also consider the link.
    if (copy && copy->up && copy->state == FOLLOWER_STREAMING
        && now <= copy->last_heard_at + self->config.silence && now > copy->progress_at)
        s_blame (self, copy->id, sooner (part->leading->commit_stall.stalled, now - copy->progress_at));
}

//  A backup must first apply what is committed, and then acknowledge the rest. Acknowledgements alone would
//  hide one that cannot apply its log. Time counts only while it answers over a link that works, because
//  otherwise the fault may be this member's.
static void
s_time_backup (storage_t *self, const partition_t *part, copy_t *copy, uint64_t now)
{
    bool applying = copy->commit_has < part->commit;
    bool pending = copy_is_streaming (copy) && (applying || copy->ack < part->sequence)
                   && now <= copy->last_heard_at + STALL_MS && self->logs.halt < HALT_FULL;
    const outbox_t *outbox = pending ? link_monitor_outbox (self, copy->id, copy->actor) : NULL;
    uint64_t position = copy->commit_has + copy->part + (applying ? 0 : copy->ack);
    stall_timer_sample (&copy->stall, stall_counter (position, outbox && !outbox->link.relays), now);
}

void
commit_stalls_tick (storage_t *self, uint64_t now)
{
    const partition_t *oldest = NULL;
    bool awaits_journal = false;
    self->replication->commit_waits.stalls_at = now + WAIT_REPORT_MS;
    for (uint32_t local = 0; self->cluster.waits && local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        bool pending = part->role == ROLE_PRIMARY && part->commit < part->sequence;
        uint64_t stalled = stall_timer_sample (&part->leading->commit_stall,
                                               stall_counter (part->commit, pending), now);
        if (stalled >= STALL_MS && (!oldest || stalled > oldest->leading->commit_stall.stalled))
            oldest = part;
        awaits_journal = awaits_journal || commit_waits_for_journal (self, part);
        for (unsigned at = 0; part->role == ROLE_PRIMARY && at < part->primary.others_count; at++)
            s_time_backup (self, part, &part->copies->others[at], now);
    }
    if (oldest)
        s_report_oldest (self, oldest, now);
    alarms_stand (&self->alarms, FINDING_COMMIT_WAITING, oldest != NULL);
    uint64_t journal = stall_counter (self->logs.synced, awaits_journal);
    s_blame (self, self->cluster.self,
             stall_timer_sample (&self->replication->commit_waits.journal_stall, journal, now));
}
