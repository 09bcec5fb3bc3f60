//  intents: a prepared intent (data/partition/intent.h) locks the keys of its conditions and records until
//  its transaction ends. Nothing else reads, changes, expires or evicts a locked key. This is two-phase
//  locking, so transactions and single commands together are strictly serializable.
//
//  The locks are the intents in the partition's store, and lock_index.h finds them by key. The partition's
//  read guard holds a 64-bit summary of them for local readers.
//  SPDX-License-Identifier: MPL-2.0
#include "intents.h"

#include "base/fault_rules.h"
#include "data/partition/intent.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"
#include "transactions_impl.h"

const size_t transactions_state_size = sizeof (struct transactions);
const size_t partition_transactions_size = sizeof (struct partition_transactions);

#define S_DRAIN_MS 50 // How long a waiting request keeps new transactions out; it is retried much sooner

//  The partition's intents; NULL: none.
static store_t *
s_store (const storage_t *self, const partition_t *part)
{
    store_t *store = self->intents ? map_store (self->intents, (uint32_t) (part - self->partitions)) : NULL;
    return store && store_entries (store) ? store : NULL;
}

static void
s_withdraw_promises (storage_t *self, const partition_t *part)
{
    self->transactions->promised.entries -= part->locked_keys.promised.entries;
    self->transactions->promised.bytes -= part->locked_keys.promised.bytes;
}

static const lock_index_t *
s_update_index (storage_t *self, partition_t *part)
{
    store_t *store = s_store (self, part);
    if (store || part->locked_keys.intents.room || part->locked_keys.is_incomplete) {
        s_withdraw_promises (self, part);
        lock_index_update (&part->locked_keys, store, &self->secret);
        self->transactions->promised.entries += part->locked_keys.promised.entries;
        self->transactions->promised.bytes += part->locked_keys.promised.bytes;
    }
    return &part->locked_keys;
}

//  Changes of intents are published only while the partition is served to local readers.
const lock_index_t *
intents_index (storage_t *self, partition_t *part)
{
    bool is_current = read_guard_is_served (part->shared) && !part->locked_keys.is_incomplete;
    return is_current ? &part->locked_keys : s_update_index (self, part);
}

void
intents_forget (storage_t *self, partition_t *part)
{
    s_withdraw_promises (self, part);
    lock_index_clear (&part->locked_keys);
    intents_wake (self, part);
}

//  ------------------------------------------------------------------------------------------------
//  Local readers

void
intents_publish (storage_t *self, partition_t *part)
{
    read_guard_lock (part->shared, s_update_index (self, part)->summary);
    intents_wake (self, part);
}

//  ------------------------------------------------------------------------------------------------
//  Locked keys

bool
intents_conflict (storage_t *self, partition_t *part, const intent_conflict_t *conflict)
{
    return s_store (self, part) && !LEFT_OUT (intent_keys)
           && lock_index_conflicts (intents_index (self, part), conflict->key_hash, conflict->own);
}

bool
intents_lock (storage_t *self, partition_t *part, bytes_t key)
{
    return s_store (self, part)
           && intents_conflict (self, part,
                                &(intent_conflict_t) { .key_hash = lock_index_hash (&self->secret, key) });
}

bool
intents_pin (storage_t *self, partition_t *part, bytes_t map, bytes_t key)
{
    return s_store (self, part)
           && intents_conflict (
               self, part, &(intent_conflict_t) { .key_hash = lock_index_pin (&self->secret, map, key) });
}

bool
intents_any (const op_context_t *call)
{
    return s_store (call->storage, call->partition) != NULL;
}

bool
intents_refuse (op_context_t *call, bool patient)
{
    if (patient)
        return call_again (call, INTENTS_RETRY_MS);
    return call_refuse (call, ZGRID_LOCKED, "another transaction uses these keys");
}

//  ------------------------------------------------------------------------------------------------
//  Requests that look at many keys. They remember when they arrived, so later transactions cannot starve
//  them.

static constexpr uint64_t S_ANY_PARTITION = UINT64_MAX; // A topic for parking_signal
static const wait_rules_t s_listing_rules = { .kind = WAIT_TRANSACTION };

static uint64_t
s_arrival (const op_context_t *call)
{
    const parked_t *parked = call_resumed (call, WAIT_TRANSACTION);
    uint64_t time = call->moment.now;
    if (parked)
        memcpy (&time, parked->state, sizeof time);
    return time;
}

bool
intents_hide_acknowledged (op_context_t *call, partition_t *part)
{
    storage_t *self = call->storage;
    bytes_t map = call->request->map;
    return s_store (self, part) && !call->stale && !bytes_equal (map, intent_map ())
           && !LEFT_OUT (parts_listed)
           && lock_index_may_be_acknowledged (intents_index (self, part), hash_key (&self->secret, map),
                                              s_arrival (call));
}

//  The wait ends well before a router would take the silence for a broken link.
void
intents_await_acknowledged (op_context_t *call)
{
    uint64_t arrival = s_arrival (call);
    const wait_for_t wait = { &s_listing_rules, S_ANY_PARTITION, call->storage->config.silence / 2,
                              sizeof arrival };
    parked_t *parked = call_can_wait (call, WAIT_TRANSACTION) ? call_wait (call, &wait) : nullptr;
    if (parked)
        memcpy (parked->state, &arrival, sizeof arrival);
    else
        call_again (call, INTENTS_RETRY_MS);
}

//  ------------------------------------------------------------------------------------------------
//  DESTROY

void
intents_drain (partition_t *part, uint64_t now)
{
    part->transactions->drain_until = now + S_DRAIN_MS;
}

bool
intents_are_draining (const partition_t *part, uint64_t now)
{
    return now < part->transactions->drain_until;
}

bool
intents_admit_destroy (op_context_t *call, uint32_t first, uint32_t count)
{
    storage_t *self = call->storage;
    uint64_t map = hash_key (&self->secret, call->request->map);
    bool locked = false;
    for (uint32_t local = first; local < first + count && !locked; local++)
        locked = lock_index_has_map (s_update_index (self, &self->partitions[local]), map);
    if (!locked || LEFT_OUT (intent_destroy))
        return true;
    //  Overlapping transactions could otherwise keep some key locked forever
    for (uint32_t local = first; local < first + count; local++)
        intents_drain (&self->partitions[local], call->moment.now);
    return call_again (call, INTENTS_RETRY_MS);
}

bool
intents_admit_destroy_record (op_context_t *call, bytes_t map, const uint64_t own[2], bool patient)
{
    //  The index lists an intent under the inverted hash of each of its maps.
    const intent_conflict_t conflict = { ~hash_key (&call->storage->secret, map), { own[0], own[1] } };
    if (!intents_conflict (call->storage, call->partition, &conflict))
        return true;
    intents_drain (call->partition, call->moment.now);
    return intents_refuse (call, patient);
}

room_t
intents_promised (const storage_t *self)
{
    return self->transactions->promised;
}

void
intents_wake (storage_t *self, const partition_t *part)
{
    if (!self->waiting[WAIT_TRANSACTION])
        return;
    parking_signal (self, part->id, 0);
    parking_signal (self, S_ANY_PARTITION, 0);
}
