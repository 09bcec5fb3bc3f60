//  committer_queue: the queues of transactions that share keys, and the choice of those that share a commit.
//  SPDX-License-Identifier: MPL-2.0
#include "committer_impl.h"

#include "protocol/queue_keys.h"
#include "protocol/slot.h"
#include "commit_parts.h"
#include "data/partition/outcome.h"

#define S_JOINED_MAX 64
#define S_JOINED_NATIVE_MAX 256 // These have no replies, whose size would be hard to foresee
#define S_JOINED_ITEMS 4096

//  A Redis transaction's `join_bytes` allows for records that log far more than their size. A brief one has
//  only plain PUTs, which do not.
constexpr uint64_t S_BRIEF_BYTES_FACTOR = 16;
constexpr uint32_t S_READY_SEARCHED = 128; // Keeps the search for unrelated runs from taking quadratic time
constexpr uint32_t S_MEMBERS_MAX = 32;     // Each takes two bits of run_t.members
constexpr uint64_t S_BACKUP = 1;
constexpr uint64_t S_PRIMARY = 3; // It includes the bit of a backup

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
    run->members = 0;
}

//  ------------------------------------------------------------------------------------------------
//  The members that a run needs

//  Returns false if the key's partition is known to be impaired.
static bool
s_add_members (const committer_t *self, bytes_t key, uint64_t *members)
{
    const view_t *view = self->view;
    const part_t *part = &view->parts[slot_partition (slot_of_key (key), view->partitions)];
    for (uint32_t at = 0; at < part->reps_count; at++) {
        const member_t *member = view_member (view, part->reps[at]);
        if (!member || member->status == MEMBER_SUSPECT)
            return false;
        *members |= (member->id == part->primary ? S_PRIMARY : S_BACKUP) << 2 * (member - view->members);
    }
    return part->reps_count >= self->largest_min_sync && !part->sealed;
}

//  Reads stay out, because one key that is not quiet would cost all of them a second round.
uint64_t
run_members (const run_t *run)
{
    const committer_t *self = run->committer;
    const commit_request_t *request = &run->job.request;
    if (request->is_native || request->parts || !run->writes || !run->job.queues || !run->job.join_bytes
        || run->count >= RUN_PLACES_MAX || !committer_tries_all (self)
        || self->view->members_count > S_MEMBERS_MAX)
        return 0;
    uint64_t members = 0;
    mp_reader_t reader = mp_of (request->conditions.bytes);
    for (bytes_t map, key; intent_next_condition (&reader, &map, &key);)
        if (!s_add_members (self, key, &members))
            return 0;
    reader = mp_of (request->records.bytes);
    for (request_t record; wire_next_request (&reader, &record) == WIRE_RECORD;)
        if (!s_add_members (self, record.key, &members))
            return 0;
    return members;
}

//  ------------------------------------------------------------------------------------------------
//  Joining

typedef struct {
    run_t *leader, *last;
    uint64_t now, bytes;
    uint64_t members; // Once it takes unrelated runs, all further ones must need exactly these; otherwise 0
    uint32_t runs, items;
} joined_runs_t;

//  All conditions are checked before the first record runs, so none may depend on an earlier run's change.
static bool
s_uses_collide (unsigned earlier, unsigned own)
{
    return (earlier & USE_CHANGE && own & (USE_CONDITION | USE_EXCLUSIVE))
           || (earlier & USE_EXCLUSIVE && own & USE_CHANGE);
}

static uint64_t
s_bytes (const run_t *run)
{
    return run->job.request.records.bytes.size + run->job.extra_bytes;
}

//  Runs that have just passed a screening stay among themselves, so that newcomers cannot fail them again.
static bool
s_suits_native_group (const joined_runs_t *group, const run_t *run)
{
    const commit_request_t *own = &run->job.request, *first = &group->leader->job.request;
    return group->runs < S_JOINED_NATIVE_MAX && group->now < own->until
           && group->bytes + s_bytes (run) <= run->job.join_bytes
           && !((own->options ^ first->options) & OPT_fence) && own->fence == first->fence
           && !run->suspicions == !group->leader->suspicions;
}

//  A run with conditions joins only unrelated runs, because one that it waits for may change those keys.
static bool
s_suits_redis_group (const joined_runs_t *group, const run_t *run)
{
    const commit_request_t *own = &run->job.request, *first = &group->leader->job.request;
    return group->runs < S_JOINED_MAX && own->options == first->options && own->brief == first->brief
           && group->bytes + s_bytes (run) <= run->job.join_bytes * (own->brief ? S_BRIEF_BYTES_FACTOR : 1)
           && (!own->conditions.count || (run->members && !run->blocked))
           && (!group->members || run->members == group->members)
           && contention_may_join (own, !own->brief && committer_tries_all (run->committer));
}

//  A run may join if it waits for nobody but the group.
static bool
s_join (joined_runs_t *group, run_t *run)
{
    const commit_request_t *request = &run->job.request;
    uint32_t items = request->conditions.count + request->records.count;
    if (run->commit || run->leader || run->count >= RUN_PLACES_MAX || group->items + items > S_JOINED_ITEMS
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
    group->bytes += s_bytes (run);
    group->items += items;
    group->runs++;
    return true;
}

//  Joins the runs that wait for `first`, or for a later run of the group.
static void
s_join_waiting (joined_runs_t *group, const run_t *first)
{
    for (const run_t *run = first; run; run = run->next_joined)
        for (const place_t *place = run->places; place < run->places + run->count; place++)
            if (place->next)
                (void) s_join (group, place->next->run);
}

//  A member that stops answering must not hold up transactions that do not need it. So an unrelated run joins
//  only if it needs the same members as the group, in the same roles.
static void
s_join_unrelated (joined_runs_t *group)
{
    committer_t *self = group->leader->committer;
    const run_t *last_related = group->last;
    for (const run_t *run = group->leader; run; run = run->next_joined) {
        if (!run->members)
            return;
        group->members |= run->members;
    }
    run_t *run = TAILQ_FIRST (&self->ready), *next;
    for (uint32_t left = S_READY_SEARCHED; run && left; run = next, left--) {
        next = TAILQ_NEXT (run, in_ready);
        if (s_join (group, run))
            TAILQ_REMOVE (&self->ready, run, in_ready);
    }
    group->leader->is_mixed = group->last != last_related;
    s_join_waiting (group, last_related->next_joined);
}

void
run_gather (run_t *leader, uint64_t now)
{
    joined_runs_t group = { .leader = leader, .now = now };
    if (!leader->lists.size || !s_join (&group, leader))
        return;
    //  If a Redis transaction's conditions failed, those behind it would have to commit one by one.
    if (leader->job.request.is_native || !leader->job.request.conditions.count)
        s_join_waiting (&group, leader);
    s_join_unrelated (&group);
    if (!leader->next_joined)
        leader->leader = NULL;
}
