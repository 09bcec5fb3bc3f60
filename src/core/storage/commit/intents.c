//  intents: a prepared intent (data/partition/intent.h) locks the keys of its conditions and records until
//  its transaction ends. Nothing else reads, changes, expires or evicts a locked key. This is two-phase
//  locking, so transactions and single commands together are strictly serializable.
//
//  The locks are the intents in the partition's store, and lock_index.h finds them by key. The partition's
//  read guard holds a 64-bit summary of them for local readers.
//  SPDX-License-Identifier: MPL-2.0
#include "intents.h"

#include "base/fault_rules.h"
#include "monitoring/statistics/stats.h"
#include "storage/requests/parking.h"
#include "transactions_impl.h"

const size_t transactions_state_size = sizeof (struct transactions);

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
//  Single keys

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
intents_admit (op_context_t *call, bytes_t key)
{
    bool writes = op_info (call->request->op)->writes;
    //  These get only a hint, and must keep their place in line.
    if (call->request->op == OP_WAIT && (call->options.given & OPT_ticket || call_resumed (call, WAIT_KEY)))
        return true;
    if (op_has_trait (call->request->op, TRAIT_PASSES_LOCKS))
        return true;
    if (call->stale || (writes ? LEFT_OUT (intent_writes) : LEFT_OUT (intent_reads)))
        return true;
    return intents_allow (call, NULL, &key, 1) || intents_wait (call);
}

//  ------------------------------------------------------------------------------------------------
//  The keys of an EXEC

bool
intents_any (const op_context_t *call)
{
    return s_store (call->storage, call->partition) != NULL;
}

bool
intents_allow (op_context_t *call, const bytes_t *own, const bytes_t *keys, uint32_t count)
{
    if (!intents_any (call))
        return true;
    const lock_index_t *index = intents_index (call->storage, call->partition);
    intent_conflict_t *conflict = &call->conflict;
    for (unsigned at = 0; at < 2; at++)
        conflict->own[at] = own ? lock_index_holder (own[at]) : 0;
    for (uint32_t at = 0; at < count && !LEFT_OUT (intent_keys); at++) {
        conflict->key_hash = lock_index_hash (&call->storage->secret, keys[at]);
        if (lock_index_conflicts (index, conflict->key_hash, conflict->own))
            return false;
    }
    return true;
}

bool
intents_refuse (op_context_t *call, bool patient)
{
    if (patient)
        return call_again (call, INTENTS_RETRY_MS);
    return call_refuse (call, ZGRID_LOCKED, "another transaction uses these keys");
}

//  ------------------------------------------------------------------------------------------------
//  DESTROY

void
intents_drain (partition_t *part, uint64_t now)
{
    part->primary.drain_until = now + S_DRAIN_MS;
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

room_t
intents_promised (const storage_t *self)
{
    return self->transactions->promised;
}

//  ------------------------------------------------------------------------------------------------
//  Waiting for a locked key

static void
s_resume_unlocked (storage_t *self, wait_line_t *line, uint64_t now)
{
    for (parked_t *parked = TAILQ_FIRST (&line->requests), *next; parked; parked = next) {
        next = TAILQ_NEXT (parked, in_line);
        if (!intents_conflict (self, parked->part, (void *) parked->state))
            (void) parking_resume (self, parked, now);
    }
}

//  A sender accepts the offer to park at once, so the offer is not repeated when parking has failed.
bool
intents_wait (op_context_t *call)
{
    static const wait_rules_t rules = { WAIT_TRANSACTION, .serve = s_resume_unlocked };
    const wait_for_t wait = { &rules, call->partition->id, WIRE_PARK_MS, sizeof call->conflict };
    bool asks = call->options.given & (OPT_park | OPT_yield) && !call->batch->resumed;
    parked_t *parked = asks && call_can_wait (call, WAIT_TRANSACTION) ? call_wait (call, &wait) : NULL;
    call->status = ZGRID_TRYAGAIN;
    if (parked) {
        memcpy (parked->state, &call->conflict, sizeof call->conflict);
        return false;
    }
    bool offers = !asks && storage_level (call->storage) >= FEATURE_PARKING;
    meta_t meta = { .given = META_retry | (offers ? META_park : 0), .retry = INTENTS_RETRY_MS };
    call->storage->stats->tryagain++;
    wire_reply (call->out, call->request->id, ZGRID_TRYAGAIN, value_nil (), 0, &meta);
    return false;
}

void
intents_wake (storage_t *self, const partition_t *part)
{
    if (self->waiting[WAIT_TRANSACTION])
        parking_signal (self, part->id, 0);
}
