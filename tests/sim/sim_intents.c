//  sim_intents: see sim_intents.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_intents.h"

#include <inttypes.h>
#include <stdio.h>

#include "storage/replication/replica.h"
#include "storage/intent_monitor.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"

uint64_t
intents_side_turn (actor_t *actor, uint64_t local)
{
    sim_t *sim = actor->process->sim;
    buf_t report = BUF_INIT;
    uint64_t next = intent_monitor_turn (actor->storage, local, &report);
    if (report.size
        && !(sim->faults_on && chance_of (&sim->chance.threads, 0.1))) { // A full queue loses the report
        event_t *event = event_new (router_on_intents, buf_bytes (&report));
        event->process = actor->process->index;
        sim_at (sim, sim->now + chance_between (&sim->chance.threads, 20, sim->plan.inner_delay), event);
    }
    buf_clear (&report);
    return next;
}

static void
s_find_open (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    intent_t intent;
    (void) slot;
    (void) hash;
    if (intent_read (entry_value (entry), &intent) && intent.state != INTENT_ABORTED)
        *(bytes_t *) arg = entry_key (entry);
}

static void
s_find_oldest (void *arg, slot_t *slot, entry_t *entry, uint64_t hash)
{
    oldest_lock_t *oldest = arg;
    intent_t intent;
    (void) slot;
    (void) hash;
    if (intent_read (entry_value (entry), &intent) && intent.state == INTENT_PREPARED
        && (!oldest->version || entry_version (entry) < oldest->version))
        *oldest = (oldest_lock_t) { entry_version (entry), intent_name (entry_key (entry)).slice > 0,
                                    entry_key (entry) };
}

oldest_lock_t
intents_side_oldest_lock (const process_t *process, uint32_t partition)
{
    storage_t *storage = process->actors[partition % process->actors_count].storage;
    store_t *store = storage->intents ? map_store (storage->intents, partition / process->actors_count)
                                      : NULL;
    oldest_lock_t oldest = { .version = 0 };
    for (uint64_t cursor = 0; store && cursor < INDEX_END;)
        cursor = index_visit (&store->index, cursor, s_find_oldest, &oldest);
    return oldest;
}

//  This reads the stores, because the index that the monitor uses might be wrong.
static bytes_t
s_open_intent (storage_t *storage)
{
    bytes_t key = { 0 };
    for (uint32_t local = 0; storage->intents && local < storage->local_partitions; local++) {
        store_t *store = map_store (storage->intents, local);
        if (store && replica_is_in_sync (&storage->partitions[local]))
            for (uint64_t cursor = 0; cursor < INDEX_END;)
                cursor = index_visit (&store->index, cursor, s_find_open, &key);
    }
    return key;
}

bool
intents_side_settled (sim_t *sim, char *why, size_t size)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && process_is_up (process) && at < process->actors_count; at++) {
            bytes_t key = s_open_intent (process->actors[at].storage);
            if (key.size) {
                snprintf (why, size, "the intent %.*s stays on n%" PRIu32, (int) key.size, key.data, slot);
                return false;
            }
        }
    }
    return true;
}
