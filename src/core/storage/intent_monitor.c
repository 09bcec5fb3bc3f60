//  intent_monitor: see intent_monitor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "intent_monitor.h"

#include "commit/intent.h"
#include "log/replicated_log.h"
#include "transactions/intents.h"
#include "housekeeping_impl.h"

#define S_INTERVAL_MS 100
#define S_REPEAT_MS 1000
#define S_REPORT_BYTES 65536
#define S_QUARANTINED_MS 1000  // A quarantined member still runs its clients' transactions
#define S_RESERVATION_MS 20000 // A reservation shows no progress while a long script runs

typedef struct {
    const view_t *view;
    const partition_t *part;
    uint64_t commit, now;
    buf_t *report;
    const open_intent_t *oldest; // Of those that lock keys
    uint32_t oldest_partition;
} sweep_t;

//  An intent from this member's disk may have outlived a restart of its owner that nobody here has seen.
static bool
s_is_orphan (const sweep_t *sweep, const open_intent_t *intent, const member_t *owner)
{
    if (!owner || member_starts (owner) != intent->owner_starts
        || intent->version <= sweep->part->recovery.last_before_start)
        return true;
    return owner->status == MEMBER_SUSPECT
           && (!owner->quarantined || sweep->now >= intent->seen_at + S_QUARANTINED_MS);
}

static void
s_inspect (void *arg, open_intent_t *intent)
{
    sweep_t *sweep = arg;
    if (intent->version > sweep->commit) // Its owner is still waiting for the reply
        return;
    intent_name_t name = intent_name (intent->key);
    const member_t *owner = view_member (sweep->view, name.owner);
    if (!intent->seen_at) {
        intent->seen_at = sweep->now;
        intent->owner_starts = owner ? member_starts (owner) : 0;
    }
    if (intent->locks_keys && (!sweep->oldest || intent->seen_at < sweep->oldest->seen_at)) {
        sweep->oldest = intent;
        sweep->oldest_partition = sweep->part->id;
    }
    bool is_orphan = s_is_orphan (sweep, intent, owner);
    bool is_old = sweep->now >= intent->seen_at + (name.reserves ? S_RESERVATION_MS : INTENT_PATIENCE_MS);
    bool is_abandoned = is_orphan ? !LEFT_OUT (intent_monitor) : is_old && !LEFT_OUT (intent_patience);
    if (!is_abandoned || sweep->now < intent->report_at || sweep->report->size >= S_REPORT_BYTES)
        return;
    intent->report_at = sweep->now + S_REPEAT_MS;
    wire_add_bytes (sweep->report, intent->key);
    wire_add_uint (sweep->report, is_orphan);
}

static void
s_update_alarm (alarms_t *alarms, const sweep_t *sweep)
{
    const alarm_t *alarm = &alarms->list[FINDING_LOCKED_KEYS - ALARM_FIRST];
    uint64_t age = sweep->oldest ? sweep->now - sweep->oldest->seen_at : 0;
    bool stands = age >= INTENT_MONITOR_ALARM_MS;
    if (stands && (!alarm->stands || alarm->number != age / 1000))
        alarms_raise (alarms, FINDING_LOCKED_KEYS, age / 1000, sweep->oldest_partition, sweep->oldest->key,
                      sweep->now);
    alarms_stand (alarms, FINDING_LOCKED_KEYS, stands);
}

uint64_t
intent_monitor_turn (storage_t *self, uint64_t now, buf_t *report)
{
    if (now < self->housekeeping->intent_monitor_at)
        return self->housekeeping->intent_monitor_at - now;
    sweep_t sweep = { .view = self->cluster.view, .now = now, .report = report };
    bool has_intents = sweep.view && self->intents && self->intents->tally.entries > 0;
    for (uint32_t local = 0; has_intents && local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        sweep.part = part;
        sweep.commit = self->cluster.waits ? part->commit : UINT64_MAX;
        if (replica_serves (self, part))
            lock_index_visit (intents_index (self, part), s_inspect, &sweep);
    }
    s_update_alarm (&self->alarms, &sweep);
    if (!has_intents)
        return UINT64_MAX;
    self->housekeeping->intent_monitor_at = now + S_INTERVAL_MS;
    return S_INTERVAL_MS;
}

bool
intent_monitor_read (mp_reader_t *report, bytes_t *key, bool *is_orphan)
{
    uint64_t flag;
    if (!mp_bytes (report, key) || !mp_uint (report, &flag))
        return false;
    *is_orphan = flag != 0;
    return true;
}
