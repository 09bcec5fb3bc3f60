//  committer_queue: the queues of transactions that share keys, and the choice of those that share a commit.
//  SPDX-License-Identifier: MPL-2.0
#include "committer_impl.h"

#include "protocol/queue_keys.h"
#include "commit_parts.h"
#include "data/partition/outcome.h"

#define S_JOINED_MAX 32
#define S_JOINED_NATIVE_MAX 256 // These have no replies, whose size would be hard to foresee
#define S_JOINED_NATIVE_ITEMS 4096

//  ------------------------------------------------------------------------------------------------
//  Queues

uint16_t
committer_hash (bytes_t key)
{
    return (uint16_t) hash_bytes (key);
}

static void
s_enqueue_hash (run_t *run, uint16_t hash, uint8_t uses)
{
    place_t *last = run->committer->tails[hash];
    if (last && last->run == run) {
        last->uses |= uses;
        return;
    }
    place_t *place = &run->places[run->count++];
    *place = (place_t) { .previous = last, .run = run, .hash = hash, .uses = uses };
    if (last) {
        last->next = place;
        run->blocked++;
    }
    run->committer->tails[hash] = place;
}

static void
s_enqueue_key (run_t *run, bytes_t key, uint8_t uses)
{
    //  A delayed push changes the schedule without naming it, so that collision would go unnoticed.
    if (run->job.request.is_native && queue_key_of_schedule (key).size != key.size)
        run->job.join_bytes = 0;
    s_enqueue_hash (run, committer_hash (key), uses);
}

//  The writes of a commit share a version. Two PUTs of one key must not, and a push must not meet a string
//  that another transaction has stored. A receipt is queued like a key, because only one ACK may succeed.
static void
s_enqueue_record (run_t *run, const request_t *record)
{
    bytes_t keys[2];
    bool replaces = record->op == OP_PUT || record->op == OP_DEL;
    run->writes = run->writes || op_info (record->op)->writes;
    for (uint32_t at = intent_keys_of (record, keys); at--;)
        s_enqueue_key (run, keys[at], USE_CHANGE | (replaces ? USE_EXCLUSIVE : 0));
    if (record->op == OP_CLAIM)
        s_enqueue_key (run, record->key, 0);
    else if (record->op == OP_ACK)
        s_enqueue_key (run, record->value.bytes, USE_CHANGE | USE_EXCLUSIVE);
}

static void
s_enqueue_lists (run_t *run, bytes_t conditions, bytes_t records)
{
    mp_reader_t reader = mp_of (conditions);
    bytes_t map, key;
    request_t record;
    while (run->count < RUN_PLACES_MAX && intent_next_condition (&reader, &map, &key))
        s_enqueue_key (run, key, USE_CONDITION);
    reader = mp_of (records);
    while (run->count < RUN_PLACES_MAX && wire_next_request (&reader, &record) == WIRE_RECORD)
        s_enqueue_record (run, &record);
}

//  A large run has not been looked through to its end.
static bool
s_only_reads (const run_t *run)
{
    return !run->writes && run->count < RUN_PLACES_MAX;
}

//  Reads do not disturb each other, so waiting would only add a round. A read still waits behind a queued
//  write, which therefore cannot starve.
static bool
s_may_read_at_once (const run_t *run)
{
    if (!s_only_reads (run))
        return false;
    for (const place_t *place = run->places; place < run->places + run->count; place++)
        if (place->previous && !(place->previous->run->commit && s_only_reads (place->previous->run)))
            return false;
    return true;
}

void
run_enqueue (run_t *run)
{
    const commit_parts_t *parts = run->job.request.parts;
    //  Two attempts of one request must never share a commit.
    if (run->job.request.has_session && run->job.join_bytes)
        s_enqueue_hash (run, (uint16_t) outcome_hash (&run->job.request.request_key),
                        USE_CHANGE | USE_EXCLUSIVE);
    if (!parts)
        s_enqueue_lists (run, run->job.request.conditions.bytes, run->job.request.records.bytes);
    for (uint32_t at = 0; parts && at < parts->count; at++)
        s_enqueue_lists (run, buf_bytes (&parts->items[at].conditions),
                         buf_bytes (&parts->items[at].records));
    if (run->blocked && s_may_read_at_once (run))
        run->job.queues = false;
    run->committer->large_runs += run->count >= RUN_PLACES_MAX;
    if (run->count >= RUN_PLACES_MAX && run->committer->config.locks) {
        run->committer->config.locks->large_runs++;
        run->committer->config.locks->any = true;
    }
}

void
run_dequeue (run_t *run)
{
    committer_t *self = run->committer;
    for (const place_t *place = run->places; place < run->places + run->count; place++) {
        place_t *next = place->next;
        if (next)
            next->previous = place->previous;
        else
            self->tails[place->hash] = place->previous;
        if (place->previous)
            place->previous->next = next;
        else if (next && --next->run->blocked == 0 && next->run->job.queues && !next->run->leader)
            TAILQ_INSERT_TAIL (&self->ready, next->run, in_ready);
    }
    self->large_runs -= run->count >= RUN_PLACES_MAX;
    if (run->count >= RUN_PLACES_MAX && self->config.locks)
        self->config.locks->large_runs--;
    run->count = run->blocked = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Joining

typedef struct {
    run_t *leader, *last;
    uint64_t now, bytes;
    uint32_t runs, items;
} joined_runs_t;

//  All conditions are checked before the first record runs, so none may depend on an earlier run's change.
static bool
s_uses_collide (unsigned earlier, unsigned own)
{
    return (earlier & USE_CHANGE && own & (USE_CONDITION | USE_EXCLUSIVE))
           || (earlier & USE_EXCLUSIVE && own & USE_CHANGE);
}

//  Runs that have just passed a screening stay among themselves, so that newcomers cannot fail them again.
static bool
s_suits_native_group (const joined_runs_t *group, const run_t *run)
{
    const commit_request_t *own = &run->job.request, *first = &group->leader->job.request;
    return group->runs < S_JOINED_NATIVE_MAX && group->now < own->until
           && group->items + own->conditions.count + own->records.count <= S_JOINED_NATIVE_ITEMS
           && !((own->options ^ first->options) & OPT_fence) && own->fence == first->fence
           && !run->suspicions == !group->leader->suspicions;
}

static bool
s_suits_redis_group (const joined_runs_t *group, const run_t *run)
{
    const commit_request_t *own = &run->job.request, *first = &group->leader->job.request;
    return group->runs < S_JOINED_MAX && own->options == first->options && own->brief == first->brief
           && contention_may_join (own, !own->brief && committer_tries_all (run->committer));
}

//  A run may join if it waits for nobody but the group.
static bool
s_join (joined_runs_t *group, run_t *run)
{
    const commit_request_t *request = &run->job.request;
    uint64_t bytes = request->records.bytes.size + run->job.extra_bytes;
    if (run->commit || run->leader || run->count >= RUN_PLACES_MAX
        || group->bytes + bytes > run->job.join_bytes
        || request->is_native != group->leader->job.request.is_native)
        return false;
    for (place_t *place = run->places; place < run->places + run->count; place++) {
        const place_t *previous = place->previous;
        if (previous
            && (previous->run->leader != group->leader
                || (request->is_native && s_uses_collide (previous->joined_uses, place->uses))))
            return false;
        place->joined_uses = (uint8_t) (place->uses | (previous ? previous->joined_uses : 0));
    }
    if (!(request->is_native ? s_suits_native_group (group, run) : s_suits_redis_group (group, run)))
        return false;
    if (group->last)
        group->last->next_joined = run;
    run->leader = group->leader;
    group->last = run;
    group->bytes += bytes;
    group->items += request->conditions.count + request->records.count;
    group->runs++;
    return true;
}

void
run_gather (run_t *leader, uint64_t now)
{
    joined_runs_t group = { .leader = leader, .now = now };
    if (!leader->lists.size || !s_join (&group, leader))
        return;
    for (const run_t *run = leader; run; run = run->next_joined)
        for (const place_t *place = run->places; place < run->places + run->count; place++)
            if (place->next)
                (void) s_join (&group, place->next->run);
    if (!leader->next_joined)
        leader->leader = NULL;
}
