//  in_place_scope: extends a run (in_place.h) to the actors and partitions of its keys, or gives it up.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "storage/limits/storage_limits.h"
#include "storage/commit/barrier.h"
#include "storage/commit/intents.h"
#include "storage/commit/write_set.h"
#include "protocol/slot.h"
#include "in_place_impl.h"

#define S_CACHED_ENTRIES 8192 // Fewer are likely to be in the processor's cache

bool
in_place_is_running (const in_place_t *self)
{
    return self->outcome == IN_PLACE_DONE;
}

bool
in_place_give_up (in_place_t *self, in_place_outcome_t reason)
{
    if (in_place_is_running (self))
        self->outcome = reason;
    return false;
}

static bool
s_refuse (in_place_t *self, unsigned status, refusal_t reason, const char *error)
{
    if (!in_place_is_running (self) || (self->job->is_pipeline && status != ZGRID_TRYAGAIN))
        return in_place_give_up (self, IN_PLACE_DECLINED);
    self->refusal = status;
    self->reason = reason;
    snprintf (self->error, sizeof self->error, "%s", error);
    return in_place_give_up (self, IN_PLACE_REFUSED);
}

bool
in_place_refuse (in_place_t *self, unsigned status, const char *error)
{
    return s_refuse (self, status, REFUSAL_NONE, error);
}

bool
in_place_refuse_like (in_place_t *self, const reply_t *reply)
{
    char error[WIRE_ERROR_MAX];
    wire_reply_text (reply, error);
    return s_refuse (self, reply->status, refusal_of (reply), error);
}

bool
in_place_refuse_no_memory (in_place_t *self)
{
    call_note_no_memory (self->call);
    return in_place_refuse (self, ZGRID_NOMEM, "out of memory");
}

//  ------------------------------------------------------------------------------------------------
//  Actors and partitions

//  A cache is always full. Without some headroom, each of its runs would be rolled back once.
void
in_place_begin_write_set (in_place_t *self, in_place_actor_t *actor)
{
    op_context_t *call = actor->call;
    call->map = map_find (call->storage, self->request.map);
    if (in_place_has_limits (call) && !self->only_reads)
        limits_make_headroom (call->storage, call->map, actor->growth, call->moment.now);
    actor->before = in_place_usage (call->storage);
    actor->adds = false;
    actor->expired = actor->idled = 0;
    call->request = &self->request;
    call->before = call->partition->sequence;
    call->storage->sandbox.budget = &self->work;
    write_set_begin (call);
}

void
in_place_join (in_place_t *self, op_context_t *call)
{
    in_place_actor_t *actor = &self->actors[call->storage->config.index];
    actor->call = call;
    actor->granted = (room_t) { 0, 0 };
    self->joined[self->joined_count++] = actor;
}

//  Waiting only in ascending order keeps two runs from waiting for each other.
static bool
s_borrow (in_place_t *self, uint32_t index)
{
    request_batch_t *batch = self->call->batch;
    in_place_actor_t *actor = &self->actors[index];
    timestamps_t moment;
    bool may_wait = true;
    for (uint32_t at = 0; at < self->joined_count; at++)
        may_wait = may_wait && self->joined[at] < actor;
    storage_t *storage = batch->lender->borrow (batch->node_arg, index, may_wait, &moment);
    if (!storage)
        return false;
    //  A backup's barrier must fall on the same side of the run in all actors.
    uint64_t barrier = storage_node_barrier (storage);
    if (!in_place_has_no_logs (storage) || (barrier && barrier != self->call->storage->logs.barrier.id)) {
        batch->lender->give_back (batch->node_arg, index);
        return false;
    }
    storage->cluster.now = moment.now;
    access_clock_time (&storage->ages, moment.now);
    storage_follow_barrier (storage, barrier);
    actor->borrowed = (op_context_t) { .storage = storage,
                                       .batch = batch,
                                       .moment = moment,
                                       .partition = storage->partitions,
                                       .handlers = self->call->handlers };
    in_place_join (self, &actor->borrowed);
    in_place_begin_write_set (self, actor);
    return true;
}

static bool
s_borrow_up_to (in_place_t *self, uint32_t index)
{
    const storage_config_t *config = &self->call->storage->config;
    bool is_ascending = self->job->is_pipeline && config->actors <= IN_PLACE_FEW_ACTORS;
    for (uint32_t at = config->index + 1; is_ascending && at < index; at++)
        if (!self->actors[at].call && !s_borrow (self, at))
            return false;
    return s_borrow (self, index);
}

op_context_t *
in_place_enter (in_place_t *self, bytes_t key)
{
    const storage_config_t *config = &self->call->storage->config;
    uint32_t slot = config->partitions > 1 || self->job->one_slot ? slot_of_key (key) : 0;
    uint32_t id = slot_partition (slot, config->partitions), index = id % config->actors;
    if (self->job->one_slot ? slot != self->slot : id != self->home->id && !self->may_span) {
        in_place_give_up (self, IN_PLACE_SPANS);
        return NULL;
    }
    if (!self->actors[index].call && !s_borrow_up_to (self, index)) {
        in_place_give_up (self, IN_PLACE_DECLINED);
        return NULL;
    }
    op_context_t *call = self->actors[index].call;
    const in_place_partition_t *before = &self->partitions[id];
    partition_t *part = call->partition = &call->storage->partitions[id / config->actors];
    call->store = call->map ? map_store (call->map, id / config->actors) : NULL;
    call->group_version = before->part && before->sequence != part->sequence ? part->sequence : 0;
    return call;
}

bool
in_place_wants_prefetch (const in_place_t *self)
{
    return self->call->storage->pool.entries > S_CACHED_ENTRIES;
}

//  Returns NULL if the run cannot use the key, or its store does not exist yet.
static const op_context_t *
s_find_store (in_place_t *self, bytes_t key, store_t **store_p)
{
    const storage_config_t *config = &self->call->storage->config;
    uint32_t id = config->partitions > 1 ? slot_partition (slot_of_key (key), config->partitions) : 0;
    uint32_t index = id % config->actors;
    if ((id != self->home->id && (!self->may_span || self->job->one_slot))
        || (!self->actors[index].call && !s_borrow (self, index)))
        return NULL;
    const op_context_t *call = self->actors[index].call;
    *store_p = call->map ? map_store (call->map, id / config->actors) : NULL;
    return *store_p ? call : NULL;
}

void
in_place_prefetch (in_place_t *self, const bytes_t *keys, uint32_t count)
{
    struct {
        store_t *store;
        uint64_t hash;
        index_hint_t hint;
    } found[IN_PLACE_PREFETCHED], *end = found;
    for (uint32_t at = 0; at < count; at++) {
        const op_context_t *call = s_find_store (self, keys[at], &end->store);
        if (!call)
            continue;
        end->hash = hash_key (&call->storage->secret, keys[at]);
        index_prefetch_bucket (&end->store->index, end->hash, &end->hint);
        end++;
    }
    for (ptrdiff_t at = 0; at < end - found; at++)
        index_prefetch_entry (&found[at].store->index, found[at].hash, &found[at].hint);
}

void
in_place_prepare_write (in_place_t *self, op_context_t *call)
{
    partition_t *part = call->partition;
    in_place_partition_t *before = &self->partitions[part->id];
    if (before->part)
        return;
    *before = (in_place_partition_t) { self->written, call->storage, part, part->sequence, part->removed };
    self->written = before;
    call_lock_readers (call);
}
