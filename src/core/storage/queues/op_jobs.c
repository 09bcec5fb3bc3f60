//  op_jobs: the operation JOBS, which counts a queue's jobs, and can list its dead letters or leased jobs.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/writes/collection_call.h"
#include "data/collections/job_list.h"
#include "storage/companions/companions.h"
#include "storage/gate/gate.h"
#include "dead_letter.h"
#include "hidden_jobs.h"
#include "job_schedule.h"
#include "queue_tracker.h"
#include "queues_impl.h"

typedef struct {
    bytes_t queue;
    uint64_t count, wall;
} lease_count_t;

static void
s_count_lease (void *arg, slot_t *slot, entry_t *entry)
{
    lease_count_t *leases = arg;
    job_lease_t lease;
    (void) slot;
    if (entry_key (entry).size == LEASE_KEY_SIZE && lease_decode (entry_value (entry), &lease)
        && bytes_equal (lease.queue, leases->queue) && !lease_job_has_expired (&lease, leases->wall))
        leases->count += lease_count (lease);
}

//  A counter would cost every TAKE and ACK another change in the log. The table shows which entries have a
//  TTL, so this does not read the nodes of collections.
static uint64_t
s_count_leases (op_context_t *call)
{
    store_t *store = companion_store (call->storage, call->partition, call->request->map);
    lease_count_t leases = { call->request->key, 0, call->moment.wall };
    if (queue_tracker_may_have_leases (call->storage, store, call->place.hash))
        store_each_expiring (store, s_count_lease, &leases);
    return leases.count;
}

static bool
s_is_sorted_set (const entry_t *entry)
{
    return entry && entry_is_collection (entry) && head_type (entry_value (entry)) == COLLECTION_ZSET;
}

static uint64_t
s_length (const op_context_t *call)
{
    const entry_t *entry = call->place.entry;
    return entry_is_list (entry) && !entry_expired (entry, call->moment.now)
               ? collection_count (entry_value (entry))
               : 0;
}

//  Leaves the call at `related`, if that can exist.
static uint64_t
s_related_length (op_context_t *call, const request_t *queue, const char *suffix, request_t *related)
{
    buf_t *key = &call->storage->queues->related_key;
    if (!queue_key_with (queue->key, suffix, key) || key->failed)
        return 0;
    related->key = buf_bytes (key);
    call_turn_to (call, related);
    return s_length (call);
}

//  Unlike the schedule, the dead letters do not share the lock of their queue. Returns false after replying
//  or parking.
static bool
s_admit_dead_letters (op_context_t *call)
{
    const request_t *queue = call->request;
    request_t dead = *queue;
    buf_t *key = &call->storage->queues->related_key;
    if (!queue_key_with (queue->key, QUEUE_DEAD, key) || key->failed)
        return true;
    dead.key = buf_bytes (key);
    if (!gate_turn_to (call, &dead))
        return false;
    call_turn_to (call, queue);
    return true;
}

static uint64_t
s_count_due (op_context_t *call)
{
    collection_op_t op = { .command = &job_commands[JOB_COUNT_DUE] };
    uint64_t count = 0;
    call_try_command (call, &op);
    mp_reader_t result = mp_of (buf_bytes (op.reply));
    return op.status == ZGRID_OK && mp_uint (&result, &count) ? count : 0;
}

static constexpr uint32_t S_SNAPSHOT_FIELDS = LEASED_JOBS_FIELDS + 2;

//  Lets QUERY read the collection at the call's place as it is now, and adds its version, or else 0.
static void
s_keep_list (op_context_t *call, bool exists, const char *name, buf_t *tree)
{
    past_versions_t *kept = &call->storage->companions->past_versions;
    const past_address_t address = { call->partition->id, call->request->map, call->request->key,
                                     exists ? entry_version (call->place.entry) : 0 };
    kept->limit = call->storage->histories.limit;
    if (exists && !past_versions_keep (kept, &address, entry_value (call->place.entry), call->moment.now))
        tree->failed = true;
    wire_add_named_uint (tree, name, address.version);
}

//  Jobs move between the list, the schedule and their leases, so an export needs all three from one moment.
static void
s_add_snapshot (op_context_t *call, buf_t *tree)
{
    const request_t *queue = call->request;
    request_t schedule = *queue;
    leased_jobs_describe (call, tree);
    s_keep_list (call, call->place.entry, "version", tree);
    s_keep_list (call, s_related_length (call, queue, QUEUE_SCHEDULE, &schedule), "schedule_version", tree);
    call_turn_to (call, queue);
}

void
op_jobs (op_context_t *call)
{
    const request_t *queue = call->request;
    request_t related = *queue;
    if (!s_admit_dead_letters (call))
        return;
    const entry_t *entry = call->place.entry;
    if (!call_has_collections (call)
        || !(call_may_hold_jobs (call) || s_is_sorted_set (entry)
             || call_refuse (call, ZGRID_WRONGTYPE, COLLECTION_WRONG_TYPE)))
        return;
    uint64_t ready = entry ? collection_count (entry_value (entry)) : 0, leased = s_count_leases (call);
    uint64_t version = entry ? entry_version (entry) : 0;
    uint64_t dead = s_related_length (call, queue, QUEUE_DEAD, &related);
    uint64_t scheduled = s_related_length (call, queue, QUEUE_SCHEDULE, &related);
    uint64_t due = scheduled ? s_count_due (call) : 0;
    const struct {
        const char *name;
        uint64_t count;
    } counts[] = {
        { "ready", ready + due }, { "leased", leased }, { "delayed", scheduled - due }, { "dead", dead }
    };
    bool lists = queue->value.kind != VALUE_NIL;
    bytes_t letters = bytes_str ("");
    call_turn_to (call, queue);
    if (lists && !dead_letter_list (call, &letters))
        return;
    buf_t *tree = &call->storage->scratch;
    buf_reset (tree);
    bool has_snapshot = call->options.given & OPT_asof;
    wire_add_map (tree, sizeof counts / sizeof counts[0] + lists + (has_snapshot ? S_SNAPSHOT_FIELDS : 0));
    for (size_t at = 0; at < sizeof counts / sizeof counts[0]; at++) {
        wire_add_text (tree, counts[at].name);
        wire_add_uint (tree, counts[at].count);
    }
    if (lists) {
        wire_add_text (tree, "dead_letters");
        buf_add (tree, letters.data, letters.size);
    }
    if (has_snapshot)
        s_add_snapshot (call, tree);
    call->saw = call->partition->sequence;
    if (tree->failed)
        call_refuse_no_memory (call);
    else
        call_answer (call, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, version);
    buf_trim (tree, 1u << 20);
}
