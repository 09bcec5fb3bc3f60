//  queue_mark: see queue_mark.h.
//  SPDX-License-Identifier: MPL-2.0
#include "queue_mark.h"

#include "data/tree/tree.h"
#include "storage/companions/companions.h"
#include "storage/companions/job_lease.h"
#include "storage/limits/storage_limits.h"
#include "storage/limits/storage_maps.h"
#include "storage/writes/entry_ttl.h"

//  A placeholder outlasts every lease by at least the margin. It is renewed well ahead, so that a busy queue
//  rarely has to log it.
#define S_MARGIN_MS 2000
#define S_AHEAD_MS 5000

#define S_TTL_DRIFT_MS 60000 // How much a TTL may have grown through replication, restarts and clock changes

//  ------------------------------------------------------------------------------------------------
//  Placeholders

static const entry_t *
s_find_placeholder (op_context_t *call, const request_t *queue, uint8_t key[PAGES_KEY_SIZE])
{
    const store_t *store = companion_store (call->storage, call->partition, queue->map);
    lease_placeholder_key (queue->key, key);
    bytes_t name = bytes_of (key, PAGES_KEY_SIZE);
    return store ? store_find (store, hash_key (&call->storage->secret, name), name).entry : NULL;
}

//  A companion without any TTL has no placeholder, which spares most new lists the lookup.
static bool
s_has_placeholder (op_context_t *call)
{
    uint8_t key[PAGES_KEY_SIZE];
    const store_t *store = companion_store (call->storage, call->partition, call->request->map);
    return store && store->expiring && s_find_placeholder (call, call->request, key);
}

bool
queue_mark_keep (op_context_t *call, const request_t *queue, uint64_t deadline)
{
    uint8_t key[PAGES_KEY_SIZE];
    const entry_t *entry = s_find_placeholder (call, queue, key);
    if (entry && entry_deadline (entry) >= deadline + S_MARGIN_MS)
        return true;
    if (!companion_make_store (call->storage, call->partition, queue->map))
        return call_refuse_no_memory (call);
    companion_name_t name;
    request_t placeholder = *queue;
    uint64_t version;
    placeholder.map = companion_name (queue->map, &name);
    placeholder.key = bytes_of (key, sizeof key);
    call_turn_to (call, &placeholder);
    call->command = entry ? 0 : LOG_CAUSE_CREATED;
    bool stored = call_put (call, &(call_value_t) { .type = COLLECTION_NONE },
                            deadline + S_MARGIN_MS + S_AHEAD_MS, &version);
    call->command = 0;
    call->request = queue;
    return stored;
}

//  ------------------------------------------------------------------------------------------------
//  The head

static void
s_add_flag (pages_t *pages, unsigned flag)
{
    const uint8_t flags = (uint8_t) (pages_head (pages)[HEAD_FLAGS] | flag);
    if (flags != pages_head (pages)[HEAD_FLAGS])
        pages_set (pages, HEAD_FLAGS, &flags, sizeof flags);
}

//  Sampling reads several nodes, so it is repeated only when the length reaches a power of two. `before` is
//  the length before the command, or 0 for a new queue.
static void
s_sample_job_size (pages_t *pages, uint32_t before)
{
    const page_view_t *head = &pages->head->view;
    uint32_t length = tree_count (pages), stored = bytes_load4 (head->data + HEAD_JOB_SIZE), size = 0;
    bool has_nodes = head_may_have_nodes (bytes_of (head->data, head->size));
    bool has_doubled = length > before && (length ^ before) > before;
    if (!has_doubled && (stored || !has_nodes))
        return;
    if (has_nodes && length)
        size = (uint32_t) (collection_estimate_bytes (pages) / length);
    pages->status = PAGES_OK; // A damaged node that only the sample has read must not fail the command
    if (size != stored)
        pages_set (pages, HEAD_JOB_SIZE, &size, sizeof size);
}

//  A list from a script or from an old file can have neither flag. Its TTL then counts as explicit if the
//  map's default is too short to explain it.
static bool
s_has_explicit_ttl (const op_context_t *call)
{
    const entry_t *entry = call->place.entry;
    if (!entry || !entry_is_collection (entry))
        return false;
    unsigned flags = head_list_flags (entry_value (entry));
    if (flags & (HEAD_EXPLICIT_TTL | HEAD_DEFAULT_TTL))
        return flags & HEAD_EXPLICIT_TTL;
    uint64_t by_default = call_usual_deadline (call);
    return !by_default || entry_deadline (entry) > by_default + S_TTL_DRIFT_MS;
}

uint64_t
queue_mark_deadline (const op_context_t *call)
{
    const entry_t *entry = call->place.entry;
    return entry_is_queue (entry) || s_has_explicit_ttl (call) ? entry_deadline (entry) : 0;
}

uint64_t
queue_mark_apply (op_context_t *call, const collection_op_t *op, bool marks)
{
    const entry_t *entry = call->place.entry;
    pages_t *pages = op->pages;
    uint64_t deadline = call_kept_deadline (call);
    bool is_sandbox = call->storage->sandbox.read_node;
    if (!op->changed || op->emptied || pages_type (pages) != COLLECTION_LIST || (is_sandbox && !marks))
        return deadline;
    if (!(marks || pages_head (pages)[HEAD_FLAGS] & HEAD_QUEUE || (!entry && s_has_placeholder (call)))) {
        if (call->request->op == OP_UPDATE && call->options.given & OPT_TTLS)
            s_add_flag (pages, HEAD_EXPLICIT_TTL);
        else if (!entry && deadline)
            s_add_flag (pages, HEAD_DEFAULT_TTL);
        return deadline;
    }
    bool was_queue = entry_is_queue (entry);
    s_add_flag (pages, HEAD_QUEUE);
    if (!is_sandbox) // It may lack the nodes
        s_sample_job_size (pages, was_queue ? collection_count (entry_value (entry)) : 0);
    return queue_mark_deadline (call);
}

bool
queue_mark_explicit_ttl (op_context_t *call, collection_op_t *op)
{
    storage_t *storage = call->storage;
    entry_t *entry = call->place.entry;
    if (!entry_is_collection (entry) || head_type (entry_value (entry)) != COLLECTION_LIST
        || head_list_flags (entry_value (entry)) & (HEAD_QUEUE | HEAD_EXPLICIT_TTL)
        || storage->sandbox.read_node)
        return false;
    page_view_t head = draft_view (entry);
    *op = (collection_op_t) { .pages = &storage->companions->draft.pages, .changed = true };
    draft_begin (&storage->companions->draft, storage, call->partition, call->request->map,
                 call_next_version (call));
    if (!pages_open (op->pages, call->request->key, &head, COLLECTION_NONE))
        return false;
    s_add_flag (op->pages, HEAD_EXPLICIT_TTL);
    return true;
}
