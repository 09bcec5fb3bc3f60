//  draft: see draft.h.
//  SPDX-License-Identifier: MPL-2.0
#include "draft.h"

#include "storage/feeds/archive.h"
#include "data/collections/collection.h"
#include "data/tree/garbage.h"
#include "storage/maps/accepted_sizes.h"
#include "storage/maps/map.h"
#include "storage/commit/write_set.h"
#include "companions.h"

#define S_FREED_AT_ONCE 8         // Nodes that the removal of a head frees itself
#define S_CACHED_ENTRIES 512      // With fewer, all nodes are likely to be in the processor's cache
#define S_MEMORY_SLACK (4u << 20) // For the private copies, on top of twice limits.value_max

static const bytes_t s_nothing = { NULL, 0 };

store_t *
companion_store (storage_t *storage, const partition_t *part, bytes_t map)
{
    companion_name_t name;
    return map_find_store (storage, part, companion_name (map, &name));
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static lookup_t
s_find (const tree_draft_t *self, bytes_t key)
{
    return store_find (self->store, hash_key (&self->storage->secret, key), key);
}

static void
s_trace (draft_trace_t *trace, const page_view_t *view)
{
    bytes_t key = entry_key (view->stored);
    if (key_index_find (&trace->seen, 0, key) != KEY_INDEX_NONE)
        return;
    bool is_listed = trace->has_page && trace->nodes.size + view->size > trace->page_bytes;
    if (trace->nodes.size + (is_listed ? 0 : view->size) > trace->bytes_max
        || !key_index_add (&trace->seen, 0, key, 0)) {
        trace->is_incomplete = true;
        return;
    }
    wire_add_uint (&trace->nodes, view->number);
    if (is_listed)
        wire_add_nil (&trace->nodes);
    else
        wire_add_bytes (&trace->nodes, bytes_of (view->data, view->size));
    trace->has_page = trace->page_bytes != 0;
    trace->count++;
}

static void
s_trace_subtree (void *arg, uint64_t number, unsigned level)
{
    draft_trace_t *trace = ((tree_draft_t *) arg)->trace;
    wire_add_uint (&trace->nodes, number);
    wire_add_uint (&trace->nodes, level);
    trace->count++;
    trace->is_incomplete = trace->is_incomplete || trace->nodes.size > trace->bytes_max;
}

void
draft_trace_subtrees (tree_draft_t *self)
{
    self->pages.source.note_subtree = s_trace_subtree;
}

//  A sandbox holds only the nodes that it has changed. The others belong to the real partition.
static bool
s_read_outside (tree_draft_t *self, bytes_t key, page_view_t *view)
{
    const storage_sandbox_t *sandbox = &self->storage->sandbox;
    bytes_t value = s_nothing;
    node_answer_t answer = sandbox->read_node ? sandbox->read_node (sandbox->arg, self->map, key, &value)
                                              : NODE_ABSENT;
    self->lacks = self->lacks || answer == NODE_UNKNOWN;
    *view = (page_view_t) { .number = view->number, .data = value.data, .size = value.size };
    return answer == NODE_FOUND;
}

//  Loading the whole node before its key is compared lets all its cache misses overlap.
static entry_t *
s_find_node (const tree_draft_t *self, bytes_t key)
{
    uint64_t hash = hash_key (&self->storage->secret, key);
    if (self->storage->pool.entries > S_CACHED_ENTRIES)
        index_prefetch_block (&self->store->index, hash, entry_size_for (PAGES_KEY_SIZE, PAGE_SIZE_MAX));
    return store_find (self->store, hash, key).entry;
}

static bool
s_read (void *arg, bytes_t key, page_view_t *view)
{
    tree_draft_t *self = arg;
    if (!self->store)
        self->store = companion_store (self->storage, self->part, self->map);
    entry_t *entry = self->store ? s_find_node (self, key) : NULL;
    if (!entry) {
        view->data = NULL;
        return self->past ? past_version_read (self->past, view) : s_read_outside (self, key, view);
    }
    bytes_t value = entry_value (entry);
    *view = (page_view_t) { view->number, value.data, value.size, entry_version (entry), entry };
    if (self->trace)
        s_trace (self->trace, view);
    return !self->past || past_version_read (self->past, view);
}

page_view_t
draft_view (entry_t *head)
{
    bytes_t value = entry_value (head);
    return (page_view_t) { 0, value.data, value.size, entry_version (head), head };
}

//  Versions are never reused, and the counter tells apart the collections of one log entry.
void
draft_begin (tree_draft_t *self, storage_t *storage, partition_t *part, bytes_t map, uint64_t version)
{
    pages_source_t *source = &self->pages.source;
    uint64_t id[] = { version | (storage->sandbox.read_node ? PAGES_ID_SANDBOX : 0),
                      ++storage->companions->drafts };
    self->storage = storage;
    self->part = part;
    self->map = companion_owner (companion_name (map, &self->name));
    self->store = NULL;
    self->trace = NULL;
    self->lacks = false;
    source->read = s_read;
    source->note_subtree = NULL;
    source->arg = self;
    source->lasting = s_nothing;
    source->budget = storage->sandbox.budget;
    source->is_rehearsal = storage->sandbox.read_node != NULL;
    source->seed = hash_key (&storage->secret, bytes_of (id, sizeof id));
    source->memory_max = 2 * accepted_value_max (storage) + S_MEMORY_SLACK;
    memcpy (source->id, id, PAGES_ID_SIZE);
}

//  The nodes of a head that cannot be read are lost, but the key can still be deleted.
bool
draft_free_nodes (tree_draft_t *self, entry_t *head)
{
    page_view_t view = draft_view (head);
    pages_t *pages = &self->pages;
    if (pages_open (pages, entry_key (head), &view, COLLECTION_NONE)
        && garbage_add_all (pages, pages_type (pages)) && garbage_settle (pages, S_FREED_AT_ONCE)) {
        (void) pages_node_key (pages, 0); // Computes the tag while the head's key still exists
        return true;
    }
    bool is_damaged = pages->status == PAGES_DAMAGED;
    pages_close (pages);
    return is_damaged;
}

//  ------------------------------------------------------------------------------------------------
//  Sizes and patches

static bool
s_has_nodes (const entry_t *entry)
{
    return entry_is_collection (entry) && head_may_have_nodes (entry_value (entry));
}

//  The head only knows how many nodes were ever created, which in a queue is far more than still exist.
uint64_t
draft_guess_size (const entry_t *entry)
{
    bytes_t value = entry_value (entry);
    uint64_t size = entry_key (entry).size + value.size;
    if (!s_has_nodes (entry))
        return size;
    uint64_t created = pages_load6 (value.data + HEAD_NEXT), elements = collection_count (value);
    if (head_type (value) == COLLECTION_STREAM) // Its pending entries take room too
        elements = bytes_load4 (value.data + HEAD_COUNT);
    return size + (created < elements ? created : elements) * PAGE_SIZE_MAX;
}

uint64_t
draft_measure_size (storage_t *storage, partition_t *part, bytes_t map, entry_t *entry)
{
    uint64_t size = draft_guess_size (entry);
    if (!s_has_nodes (entry))
        return size;
    tree_draft_t draft = { 0 };
    page_view_t head = draft_view (entry);
    draft_begin (&draft, storage, part, map, 0);
    if (pages_open (&draft.pages, entry_key (entry), &head, COLLECTION_NONE)) {
        uint64_t measured = collection_estimate_bytes (&draft.pages);
        size = draft.pages.status == PAGES_OK ? measured : size;
    }
    pages_clear (&draft.pages);
    return size;
}

size_t
draft_growth (const tree_draft_t *self)
{
    size_t added = 0, removed = 0;
    for (const tree_page_t *page = self->pages.first; page; page = page->next) {
        added += page->freed ? 0 : slab_block_size (entry_size_for (PAGES_KEY_SIZE, page->view.size));
        removed += page->view.stored ? slab_block_size (entry_size (page->view.stored)) : 0;
    }
    return added > removed ? added - removed : 0;
}

//  A snapshot omits what has changed since it began, so a learner could not apply a patch. But if the same
//  log entry has changed the node before, every replica has it.
static bytes_t
s_patch (const tree_draft_t *self, const tree_page_t *page, uint64_t version)
{
    bool is_needed_whole = page->view.version != version && replica_snapshot_running (self->part)
                           && !LEFT_OUT (patch_whole);
    return is_needed_whole ? s_nothing : page_patch (page);
}

void
draft_describe (const tree_draft_t *self, const tree_page_t *page, uint64_t version, draft_change_t *change)
{
    bytes_t patch = primary_logs_writes (&self->part->primary) ? s_patch (self, page, version) : s_nothing;
    change->is_patch = patch.size != 0;
    change->first = bytes_of (page->view.data, page->view.size);
    change->second = patch;
    if (!change->is_patch)
        return;
    bool is_repeated = page->view.stored && page->view.version == version;
    change->header[0] = is_repeated ? 0 : page->view.version;
    change->header[1] = is_repeated ? hash_bytes (entry_value (page->view.stored)) : 0;
    change->first = bytes_of (change->header, is_repeated ? sizeof change->header : sizeof change->header[0]);
}

static size_t
s_logged_size (const tree_draft_t *self, const tree_page_t *page, uint64_t version)
{
    size_t patch = s_patch (self, page, version).size;
    return patch ? 2 * sizeof (uint64_t) + patch : page->view.size;
}

size_t
draft_head_log_size (const tree_draft_t *self, uint64_t version)
{
    return LOG_ENTRY_CHANGE_HEAD + self->map.size + self->pages.key.size
           + s_logged_size (self, self->pages.head, version);
}

size_t
draft_log_size (const tree_draft_t *self, uint64_t version)
{
    size_t size = 0;
    for (const tree_page_t *page = self->pages.first; page; page = page->next) {
        size += LOG_ENTRY_CHANGE_HEAD + 1 + self->map.size + PAGES_KEY_SIZE;
        size += page->freed ? 0 : s_logged_size (self, page, version);
    }
    return size;
}

//  ------------------------------------------------------------------------------------------------
//  Writing

static bytes_t
s_value (const tree_page_t *page)
{
    return bytes_of (page->view.data, page->view.size);
}

//  A new node is stored at once, because nothing refers to it yet. Garbage has already expired, which is how
//  the sweep of any later primary finds it.
static bool
s_reserve_page (tree_draft_t *self, tree_page_t *page, uint64_t version, uint64_t now)
{
    entry_t *spare = NULL;
    if (page->freed)
        return true;
    if (page->view.stored) {
        bool reserved = store_reserve (self->store, page->view.stored, page->view.size, version, &spare);
        page->reserved = spare;
        return reserved;
    }
    lookup_t place = s_find (self, pages_node_key (&self->pages, page->view.number));
    if (!store_set (self->store, &place, s_value (page), s_nothing, version, page->is_garbage ? now | 1 : 0,
                    0))
        return false;
    page->reserved = place.entry;
    return true;
}

//  draft_cancel may remove each node that was added, and the head is changed too.
static bool
s_reserve_undo (const tree_draft_t *self)
{
    undo_log_t *undo = &self->storage->pool.undo;
    size_t count = 0;
    for (const tree_page_t *page = self->pages.first; page && undo->is_open; page = page->next)
        count++;
    return undo_log_reserve (undo, 2 * count + 1, count * PAGES_KEY_SIZE + self->pages.key.size);
}

bool
draft_reserve (tree_draft_t *self, uint64_t version, uint64_t now)
{
    if (self->pages.first && !self->store
        && !(self->store = companion_store (self->storage, self->part, self->map)))
        pages_close (&self->pages); // A damaged collection is being removed, and none of its nodes exist
    if (!s_reserve_undo (self))
        return false;
    for (tree_page_t *page = self->pages.first; page; page = page->next)
        if (!s_reserve_page (self, page, version, now)) {
            draft_cancel (self);
            return false;
        }
    return true;
}

void
draft_cancel (tree_draft_t *self)
{
    for (tree_page_t *page = self->pages.first; page; page = page->next) {
        if (page->reserved && page->view.stored)
            store_unreserve (self->store, page->reserved);
        else if (page->reserved) {
            lookup_t place = s_find (self, entry_key (page->reserved));
            store_remove (self->store, &place);
        }
        page->reserved = NULL;
    }
}

static void
s_log (tree_draft_t *self, const tree_page_t *page, bytes_t key, uint64_t version, uint64_t now)
{
    change_t change = { .kind = page->freed ? CHANGE_REMOVE : CHANGE_PUT,
                        .map = bytes_of (self->name.bytes, 1 + self->map.size),
                        .key = key,
                        .value = page->freed ? s_nothing : s_value (page),
                        .left = page->is_garbage && !page->freed };
    draft_change_t logged = { .is_patch = false };
    if (self->part->tail)
        write_set_record_change (self->storage, self->part, &change, version, now);
    if (!primary_logs_writes (&self->part->primary))
        return;
    if (!page->freed)
        draft_describe (self, page, version, &logged);
    buf_t *out = oplog_bytes (&self->part->log);
    size_t at = out->size;
    log_entry_change (out, logged.is_patch ? CHANGE_PATCH : change.kind, change.map, key, logged.first,
                      logged.second, change.left);
    if (!page->freed && !page->view.stored)
        log_entry_cause (out, at, LOG_CAUSE_CREATED);
}

void
draft_publish (tree_draft_t *self, uint64_t version, uint64_t now)
{
    storage_t *storage = self->storage;
    for (tree_page_t *page = self->pages.first; page; page = page->next) {
        bytes_t key = pages_node_key (&self->pages, page->view.number);
        lookup_t place = { .entry = page->view.stored };
        if (page->freed || (page->view.stored && page->reserved))
            place = s_find (self, key);
        if (page->freed && !place.entry)
            continue;
        s_log (self, page, key, version, now);
        if (page->is_garbage)
            budgets_report_garbage (storage->config.budgets, now);
        if (place.entry && storage->archive)
            archive_keep (storage, self->store, place.entry);
        if (place.entry && storage->companions->past_versions.count)
            past_versions_save_node (&storage->companions->past_versions, self->part->id, key,
                                     entry_value (place.entry), entry_version (place.entry));
        if (page->freed)
            store_remove (self->store, &place);
        else if (place.entry)
            store_overwrite (self->store, &place, page->reserved, s_value (page), version);
        else if (page->is_garbage)
            companion_note_due (storage, self->store, key);
    }
    pages_close (&self->pages);
}
