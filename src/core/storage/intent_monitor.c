//  intent_monitor: see intent_monitor.h.
//  SPDX-License-Identifier: MPL-2.0
#include "intent_monitor.h"

#include "data/partition/intent.h"
#include "storage/commit/replicated_log.h"
#include "storage/maps/map.h"
#include "storage/commit/intents.h"
#include "housekeeping_impl.h"

#define S_INTERVAL_MS 100
#define S_REPEAT_MS 1000
#define S_REPORT_BYTES 65536
#define S_QUARANTINED_MS 1000  // A quarantined member still runs its clients' transactions
#define S_RESERVATION_MS 20000 // A reservation ends after this time even if its owner still renews it
#define S_BACKUP_MS 500        // How often a backup looks at its intents, and how much longer it waits

typedef struct {
    storage_t *storage;
    const view_t *view;
    const partition_t *part;
    uint64_t commit, now;
    buf_t *report;
    const open_intent_t *oldest; // Of those that lock keys
    uint32_t oldest_partition;
    bool has_open; // A backup has an intent that has not ended
} sweep_t;

//  An intent from this member's disk may have outlived a restart of its owner that nobody here has seen.
static bool
s_is_orphan (const sweep_t *sweep, const open_intent_t *intent, const member_t *owner)
{
    if (!owner || member_starts (owner) != intent->owner_starts
        || intent->version <= sweep->part->last_before_start)
        return true;
    return owner->status == MEMBER_SUSPECT
           && (!owner->quarantined || sweep->now >= intent->seen_at + S_QUARANTINED_MS);
}

static uint64_t
s_patience (const intent_name_t *name)
{
    return name->reserves ? S_RESERVATION_MS : INTENT_PATIENCE_MS;
}

static uint64_t
s_idle_time (const sweep_t *sweep, const entry_t *entry)
{
    access_clock_time (&sweep->storage->ages, sweep->now);
    return access_clock_since (&sweep->storage->ages, entry_access (entry));
}

//  An owner that is up but cannot reach this member could not release its reservation either.
static bool
s_lacks_renewal (const sweep_t *sweep, const open_intent_t *intent)
{
    if (sweep->now < intent->seen_at + INTENT_PATIENCE_MS)
        return false;
    const store_t *store = map_store (sweep->storage->intents,
                                      (uint32_t) (sweep->part - sweep->storage->partitions));
    const entry_t *entry =
        store_find (store, hash_key (&sweep->storage->secret, intent->key), intent->key).entry;
    return entry && s_idle_time (sweep, entry) >= INTENT_PATIENCE_MS;
}

//  Returns false if the report is full.
static bool
s_report (sweep_t *sweep, bytes_t key, bool is_orphan)
{
    if (sweep->report->size >= S_REPORT_BYTES)
        return false;
    wire_add_bytes (sweep->report, key);
    wire_add_uint (sweep->report, is_orphan);
    return true;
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
    bool is_old = sweep->now >= intent->seen_at + s_patience (&name) || s_lacks_renewal (sweep, intent);
    bool is_abandoned = is_orphan ? !LEFT_OUT (intent_monitor) : is_old && !LEFT_OUT (intent_patience);
    if (is_abandoned && sweep->now >= intent->report_at && s_report (sweep, intent->key, is_orphan))
        intent->report_at = sweep->now + S_REPEAT_MS;
}

//  The resolver on the primary's member may be unable to reach the transaction's home, so a backup reports
//  the intents that have outlasted it. A backup keeps no index of them, and nothing but a write changes their
//  access times there. Only the record of an abort has a TTL.
static void
s_inspect_at_backup (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    sweep_t *sweep = arg;
    if (entry_deadline (entry) || LEFT_OUT (intent_patience) || LEFT_OUT (intent_monitor))
        return;
    sweep->has_open = true;
    intent_name_t name = intent_name (entry_key (entry));
    if (s_idle_time (sweep, entry) >= s_patience (&name) + S_BACKUP_MS)
        (void) s_report (sweep, entry_key (entry), false);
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

static uint64_t
s_sweep_primaries (storage_t *self, uint64_t now, buf_t *report)
{
    if (now < self->housekeeping->intent_monitor_at)
        return self->housekeeping->intent_monitor_at - now;
    sweep_t sweep = { .storage = self, .view = self->cluster.view, .now = now, .report = report };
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

static uint64_t
s_sweep_backups (storage_t *self, uint64_t now, buf_t *report)
{
    if (!self->intents || !self->cluster.view || self->cluster.view->members_count == 1)
        return UINT64_MAX;
    if (now < self->housekeeping->backup_intents_at)
        return self->housekeeping->backup_intents_at - now;
    self->housekeeping->backup_intents_at = now + S_BACKUP_MS;
    sweep_t sweep = { .storage = self, .now = now, .report = report };
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        store_t *store = map_store (self->intents, local);
        if (self->partitions[local].role == ROLE_BACKUP && store && store_entries (store))
            for (uint64_t cursor = 0; cursor < INDEX_END;)
                cursor = index_visit (&store->index, cursor, s_inspect_at_backup, &sweep);
    }
    return sweep.has_open ? S_BACKUP_MS : UINT64_MAX;
}

uint64_t
intent_monitor_turn (storage_t *self, uint64_t now, buf_t *report)
{
    uint64_t next = s_sweep_primaries (self, now, report);
    return sooner (next, s_sweep_backups (self, now, report));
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
