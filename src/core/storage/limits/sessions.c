//  sessions: see sessions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sessions.h"

#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "protocol/size_ceilings.h"
#include "storage/commit/replicated_log.h"
#include "limits_impl.h"
#include "storage_limits.h"

#define S_ERAS_AHEAD 64          // No primary's view lags this far, and such a session might never expire
#define S_ALWAYS_ADMITTED 1024   // A partition with fewer sessions is not the reason why memory is full
#define S_OVERDRAFT 16           // Sessions may exceed the memory limit by one part in this many
#define S_SESSION_BYTES 100      // About what a new session takes
#define S_BACKLOG_MAX (1u << 30) // The bytes of results that a session may hold while memory is plentiful
#define S_SHED_INTERVAL_MS 1000

//  A partition raises its floor only if it has sessions to drop, so the view has to be checked as well.
bool
sessions_is_current (const op_context_t *call, const uint8_t session[SESSION_SIZE])
{
    const view_t *view = call->storage->cluster.view;
    uint64_t era = dedup_era (session);
    return !view || (era + 1 >= view->era && era <= (uint64_t) view->era + S_ERAS_AHEAD);
}

//  False for requests that may free memory or be needed for that, such as locks and steps of transactions.
static bool
s_only_stores (const request_t *request)
{
    if (request->op == OP_UPDATE) {
        const collection_command_t *command = collection_command_of (request->value);
        return command && !(command->access & ACCESS_REMOVES);
    }
    return (op_has_trait (request->op, TRAIT_STORES) || request->op == OP_COPY)
           && !bytes_equal (request->map, intent_map ());
}

static bool
s_have_room (const op_context_t *call)
{
    storage_t *self = call->storage;
    const dedup_t *sessions = &call->partition->sessions;
    if (sessions->count < S_ALWAYS_ADMITTED)
        return true;
    if (metadata_crowds_out_cache (self, METADATA_SESSIONS_PERCENT))
        return dedup_is_open (sessions, call->request_key.session) || !s_only_stores (call->request);
    int64_t left = limits_bytes_left (self);
    uint64_t excess = metadata_excess (self, left, 0), now = call->moment.now;
    if (excess == 0 || dedup_is_open (sessions, call->request_key.session)
        || metadata_admit_write (self, left, S_SESSION_BYTES, now))
        return true;
    return excess <= account_limit (&limits_node (self)->bytes.account) / S_OVERDRAFT
           || !s_only_stores (call->request) || excess <= budgets_grace (self->config.budgets, now);
}

bool
sessions_admit (const op_context_t *call)
{
    if (s_have_room (call))
        return true;
    storage_alarm_full (call->storage, S_SESSION_BYTES, call->moment.now);
    return false;
}

bool
sessions_returns_value (const op_context_t *call)
{
    return op_has_trait (call->request->op, TRAIT_SHOWS) || call->options.given & OPT_get;
}

static bool
s_may_keep_large_result (const op_context_t *call)
{
    const request_t *request = call->request;
    if (sessions_returns_value (call))
        return call_keeps_whole_result (call);
    if (!op_has_trait (request->op, TRAIT_COLLECTION))
        return op_has_trait (request->op, TRAIT_POPS);
    const collection_command_t *command = collection_command_of (request->value);
    return command && command->access & ACCESS_REVEALS;
}

//  One session may take half of the room that results have outside memory.limit. Pops are exempt, because
//  they need no ack at all, and released programs rely on their higher limit.
static bool
s_fills_actor (const op_context_t *call)
{
    const dedup_backlog_t backlog = large_results_backlog (&call->storage->large_results, &call->request_key);
    return backlog.has_earlier && !op_has_trait (call->request->op, TRAIT_COLLECTION)
           && backlog.bytes >= sooner (metadata_uncounted_results (call->storage) / 2, S_BACKLOG_MAX);
}

bool
sessions_admit_result (const op_context_t *call)
{
    if (!s_may_keep_large_result (call))
        return true;
    if (s_fills_actor (call))
        return false;
    const dedup_backlog_t backlog = dedup_backlog (&call->partition->sessions, &call->request_key);
    //  A client cannot acknowledge later requests before this one is answered, so refusing it would deadlock.
    if (!backlog.has_earlier)
        return backlog.bytes + entry_size_max (KEY_CEILING, VALUE_CEILING) <= SESSION_TOTAL_MAX;
    if (backlog.bytes < SESSIONS_BACKLOG_MIN)
        return true;
    //  One session must leave at least half of the free memory to the others.
    return backlog.bytes < S_BACKLOG_MAX
           && metadata_excess (call->storage, limits_bytes_left (call->storage), backlog.bytes) == 0;
}

bool
sessions_shed_results (storage_t *self, uint64_t now)
{
    //  The first sum is cheap, but still includes what BYE has freed.
    uint64_t allowed = sooner (metadata_uncounted_results (self), SESSIONS_BACKLOG_MIN);
    if (self->large_results.sheddable <= allowed || metadata_measure (self).results <= allowed)
        return false;
    if (now >= self->limits->shed_results_at) {
        large_results_shed (&self->large_results, now);
        self->limits->shed_results_at = now + S_SHED_INTERVAL_MS;
    }
    return true;
}

//  Returns false if the partition cannot take a log entry now.
static bool
s_raise_floor (storage_t *self, partition_t *part, uint32_t era, uint64_t now)
{
    if (part->role != ROLE_PRIMARY || !replica_serves (self, part) || replica_full (self, part))
        return false;
    if (!primary_logs_writes (&part->primary))
        part->sequence++;
    else if (!replica_append (self, part, &(change_t) { .kind = CHANGE_FLOOR, .left = era }))
        return false;
    dedup_raise_floor (&part->sessions, era);
    replica_advance (self, part, now);
    return true;
}

bool
sessions_expire (storage_t *self, uint64_t now)
{
    const view_t *view = self->cluster.view;
    if (!view || view->era < 2 || self->limits->sessions_checked == view->version)
        return false;
    bool must_wait = false;
    self->cluster.now = now;
    large_results_raise_floor (&self->large_results, view->era - 1);
    for (uint32_t local = 0; local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        if (view->parts[part->id].primary == self->cluster.self
            && dedup_has_older (&part->sessions, view->era - 1))
            must_wait |= !s_raise_floor (self, part, view->era - 1, now);
    }
    if (!must_wait)
        self->limits->sessions_checked = view->version;
    return must_wait;
}
