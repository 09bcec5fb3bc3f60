//  leased_jobs: see leased_jobs.h.
//  SPDX-License-Identifier: MPL-2.0
#include "leased_jobs.h"

#include <stdlib.h>

#include "storage/companions/job_lease.h"
#include "storage/writes/collection_call.h"
#include "storage/writes/watch_notes.h"
#include "queue_mark.h"
#include "queue_tracker.h"
#include "queues_impl.h"

static constexpr size_t S_JOB_HEAD = 5; // Of a string in MessagePack

typedef struct {
    uint64_t version; // Of the TAKE. Must be first, for sorting
    uint64_t receipt;
    const entry_t *entry; // Valid until the next change
} s_found_t;

typedef struct {
    const storage_t *storage;
    bytes_t queue;
    bool is_any; // Otherwise only the leases of a native queue count
    buf_t list;
    s_found_t *found;
    size_t count;
} s_search_t;

static void
s_collect (void *arg, slot_t *slot, entry_t *entry)
{
    s_search_t *search = arg;
    job_lease_t lease;
    (void) slot;
    if (entry_key (entry).size != LEASE_KEY_SIZE || !lease_decode (entry_value (entry), &lease)
        || !(lease.is_queue || search->is_any) || !bytes_equal (lease.queue, search->queue))
        return;
    const s_found_t found = { lease_version (search->storage, entry),
                              bytes_load8 (entry_key (entry).data + PAGES_TAG_SIZE), entry };
    buf_add (&search->list, &found, sizeof found);
}

//  Returns the companion if it may hold leases of the queue.
static store_t *
s_companion (const op_context_t *call, const request_t *queue)
{
    storage_t *storage = call->storage;
    const queue_tracker_t *tracker = storage->queues->tracker;
    if (storage->sandbox.read_node || (tracker && !tracker->has_seen_leases))
        return nullptr;
    store_t *store = companion_store (storage, call->partition, queue->map);
    return store && queue_tracker_may_have_leases (storage, store, hash_key (&storage->secret, queue->key))
               ? store
               : nullptr;
}

bool
leased_jobs_may_exist (const op_context_t *call)
{
    return s_companion (call, call->request) != nullptr;
}

static s_search_t
s_search_store (const storage_t *storage, store_t *store, bytes_t queue, bool is_any)
{
    s_search_t search = { .storage = storage, .queue = queue, .is_any = is_any };
    if (store)
        store_each_expiring (store, s_collect, &search);
    search.found = (void *) search.list.data;
    search.count = search.list.failed ? 0 : search.list.size / sizeof *search.found;
    if (search.count > 1)
        qsort (search.found, search.count, sizeof *search.found, bytes_compare8);
    return search;
}

static s_search_t
s_search (const op_context_t *call, const request_t *queue)
{
    return s_search_store (call->storage, s_companion (call, queue), queue->key, false);
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static void
s_add_job (leased_jobs_t *self, bytes_t job, uint64_t expires_at)
{
    if (!self->count || (self->expires_at && (!expires_at || expires_at > self->expires_at)))
        self->expires_at = expires_at;
    buf_add (&self->jobs, &job, sizeof job);
    self->count += !self->jobs.failed;
    self->bytes += S_JOB_HEAD + job.size;
}

leased_jobs_t
leased_jobs_find (op_context_t *call, const request_t *queue)
{
    s_search_t search = s_search (call, queue);
    leased_jobs_t self = { .jobs.failed = search.list.failed };
    for (size_t at = 0; at < search.count; at++) {
        job_lease_t lease, single;
        if (!lease_decode (entry_value (search.found[at].entry), &lease)
            || lease_job_has_expired (&lease, call->moment.wall))
            continue;
        if (!lease.is_batch)
            s_add_job (&self, lease.element, lease.expires_at);
        while (lease.is_batch && lease_split (&lease, &single))
            s_add_job (&self, single.element, lease.expires_at);
    }
    buf_clear (&search.list);
    return self;
}

bytes_t
leased_jobs_get (const leased_jobs_t *self, uint32_t index)
{
    bytes_t job;
    memcpy (&job, self->jobs.data + index * sizeof job, sizeof job);
    return job;
}

void
leased_jobs_clear (leased_jobs_t *self)
{
    buf_clear (&self->jobs);
}

static void
s_encode_push (const leased_jobs_t *self, buf_t *push)
{
    wire_add_array (push, 1 + self->count);
    wire_add_text (push, "LPUSH");
    for (uint32_t at = self->count; at--;)
        wire_add_bytes (push, leased_jobs_get (self, at));
}

uint64_t
leased_jobs_condition_of (bytes_t push)
{
    return LEASED_JOBS_CONDITION | (push.size ? hash_bytes (push) % UINT32_MAX + 1 : 0);
}

uint64_t
leased_jobs_condition (op_context_t *call)
{
    leased_jobs_t leased = leased_jobs_find (call, call->request);
    buf_t push = BUF_INIT;
    if (leased.count)
        s_encode_push (&leased, &push);
    uint64_t version = leased.jobs.failed || push.failed ? 0 : leased_jobs_condition_of (buf_bytes (&push));
    buf_clear (&push);
    leased_jobs_clear (&leased);
    return version;
}

void
leased_jobs_export (const leased_jobs_t *self, uint64_t limit, buf_t *out)
{
    out->failed |= self->jobs.failed;
    if (!self->count)
        return;
    buf_t push = BUF_INIT;
    if (self->bytes <= limit)
        s_encode_push (self, &push);
    wire_add_uint (out, 0);
    wire_add_bytes (out, push.size ? buf_bytes (&push) : bytes_str (""));
    out->failed |= push.failed;
    buf_clear (&push);
}

typedef struct {
    buf_t elements;
    uint32_t count, from_back, omitted;
    uint64_t limit, expires_at;
    bool has_type, is_sorted_set, is_queue;
} s_description_t;

static void
s_describe_element (s_description_t *self, const job_lease_t *lease)
{
    if (lease_has_score (lease->command) != self->is_sorted_set
        || self->elements.size + lease->element.size > self->limit) {
        self->omitted++;
        return;
    }
    if (!self->count || (self->expires_at && (!lease->expires_at || lease->expires_at > self->expires_at)))
        self->expires_at = lease->expires_at;
    lease_encode_elements (lease, &self->elements);
    self->count++;
    self->from_back += lease->command == COLLECTION_RPOP;
}

static void
s_describe_leases (s_description_t *self, const s_search_t *search, uint64_t wall, bool from_back)
{
    for (size_t at = 0; at < search->count; at++) {
        job_lease_t lease, single;
        if (!lease_decode (entry_value (search->found[at].entry), &lease)
            || lease_job_has_expired (&lease, wall) || (lease.command == COLLECTION_RPOP) != from_back)
            continue;
        self->is_sorted_set = self->has_type ? self->is_sorted_set : lease_has_score (lease.command);
        self->has_type = true;
        self->is_queue |= lease.is_queue;
        if (!lease.is_batch)
            s_describe_element (self, &lease);
        while (lease.is_batch && lease_split (&lease, &single))
            s_describe_element (self, &single);
    }
}

void
leased_jobs_describe (op_context_t *call, buf_t *tree)
{
    storage_t *storage = call->storage;
    const entry_t *entry = call->place.entry;
    store_t *store = companion_store (storage, call->partition, call->request->map);
    s_search_t search = s_search_store (
        storage, queue_tracker_may_have_leases (storage, store, call->place.hash) ? store : nullptr,
        call->request->key, true);
    s_description_t self = { .limit = storage->config.value_max,
                             .has_type = entry,
                             .is_sorted_set = entry && !entry_is_list (entry),
                             .is_queue = entry_is_queue (entry) };
    s_describe_leases (&self, &search, call->moment.wall, false);
    s_describe_leases (&self, &search, call->moment.wall, true);
    uint64_t end = entry ? entry_deadline (entry) : self.expires_at;
    uint64_t now = entry ? call->moment.now : call->moment.wall;
    wire_add_named_text (tree, "type", self.is_sorted_set ? "zset" : "list");
    wire_add_named_uint (tree, "queue", self.is_queue && !self.is_sorted_set);
    wire_add_named_uint (tree, "ttl_ms", end ? end - now : 0);
    wire_add_named_uint (tree, "omitted", self.omitted);
    wire_add_named_uint (tree, "from_back", self.from_back);
    wire_add_text (tree, "leased_jobs");
    wire_add_array (tree, self.count);
    buf_add (tree, self.elements.data, self.elements.size);
    tree->failed |= search.list.failed || self.elements.failed;
    buf_clear (&self.elements);
    buf_clear (&search.list);
}

//  ------------------------------------------------------------------------------------------------
//  Changing

bool
leased_jobs_copy (op_context_t *call, const request_t *queue, const request_t *list)
{
    leased_jobs_t leased = leased_jobs_find (call, queue);
    bytes_t *jobs = (void *) leased.jobs.data;
    bool good = !leased.jobs.failed || call_refuse_no_memory (call);
    for (uint32_t front = 0, back = leased.count; front + 1 < back; front++) { // LPUSH reverses them again
        bytes_t job = jobs[front];
        jobs[front] = jobs[--back];
        jobs[back] = job;
    }
    if (good && leased.count) {
        collection_op_t push = { .command = &collection_commands[COLLECTION_LPUSH],
                                 .args = jobs,
                                 .count = leased.count };
        uint64_t version;
        call_turn_to (call, list);
        call->command = LOG_CAUSE_COLLECTION + COLLECTION_LPUSH;
        good = call_run_command (call, &push)
               && call_commit_command (call, &push, queue_mark_apply (call, &push, true), &version);
        call->command = 0;
    }
    leased_jobs_clear (&leased);
    call_turn_to (call, queue);
    return good;
}

//  The call is at the lease.
typedef bool (s_change_fn) (op_context_t *call, const lease_address_t *address, job_lease_t *lease,
                            uint64_t expires_at);

static bool
s_change_each (op_context_t *call, const request_t *queue, s_change_fn *change, uint64_t expires_at)
{
    s_search_t search = s_search (call, queue);
    bool good = !search.list.failed || call_refuse_no_memory (call);
    for (size_t at = 0; good && at < search.count; at++) {
        lease_address_t address;
        job_lease_t lease;
        call->request = queue;
        if (!lease_find (call, &address, search.found[at].receipt, &lease))
            continue;
        lease.queue = queue->key; // The lease's own copy is freed with its entry
        good = change (call, &address, &lease, expires_at);
    }
    buf_clear (&search.list);
    call_turn_to (call, queue);
    return good;
}

static bool
s_count_change (op_context_t *call, size_t value_size)
{
    size_t size = LOG_ENTRY_CHANGE_HEAD + call->request->map.size + LEASE_KEY_SIZE + value_size;
    return call_count_change (call, "the change of the queue's leased jobs", size, DRAFT_LOG_SLACK);
}

static bool
s_discard (op_context_t *call, const lease_address_t *address, job_lease_t *lease, uint64_t expires_at)
{
    (void) expires_at;
    if (!s_count_change (call, 0))
        return false;
    watch_note_lease (call, address, lease, false);
    bool has_ended = call_erase (call, nullptr, nullptr);
    call->note = nullptr;
    return has_ended;
}

bool
leased_jobs_discard (op_context_t *call, const request_t *queue)
{
    return s_change_each (call, queue, s_discard, 0);
}

//  A job that has expired belongs to an earlier queue with this name.
static bool
s_set_expiry (op_context_t *call, const lease_address_t *address, job_lease_t *lease, uint64_t expires_at)
{
    if (lease->expires_at == expires_at || lease_job_has_expired (lease, call->moment.wall))
        return true;
    buf_t value = BUF_INIT;
    uint64_t version;
    lease->expires_at = expires_at;
    lease_encode_head (lease, &value);
    buf_add (&value, lease->element.data, lease->element.size);
    bool is_stored = (!value.failed || call_refuse_no_memory (call)) && s_count_change (call, value.size);
    if (is_stored) {
        watch_note_lease (call, address, lease, true);
        is_stored = call_put (call, &(call_value_t) { .first = buf_bytes (&value) },
                              entry_deadline (call->place.entry), &version);
        call->note = nullptr;
    }
    buf_clear (&value);
    return is_stored;
}

bool
leased_jobs_set_expiry (op_context_t *call, const request_t *queue, uint64_t expires_at)
{
    return s_change_each (call, queue, s_set_expiry, expires_at);
}
