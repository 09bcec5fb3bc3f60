//  draft: connects the pages of a collection to a partition. It reads nodes from the map's companion, and
//  writes the changed ones to it and to the log. Writing has two steps, so that running out of memory cannot
//  leave half a split behind: draft_reserve may fail but changes nothing visible, and draft_publish cannot
//  fail. The head is an entry of the map itself, which the caller stores between the two.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DRAFT_H_INCLUDED
#define DRAFT_H_INCLUDED

#include "base/key_index.h"
#include "protocol/companion_name.h"
#include "data/tree/pages.h"
#include "data/entries/store.h"

#define DRAFT_LOG_SLACK (512u << 10) // The changes in a log entry may exceed limits.value_max by this much

//  Collects the nodes that are read, as pairs of a number and a value.
typedef struct {
    buf_t nodes;
    uint32_t count;
    key_index_t seen;
    size_t bytes_max; // Nodes that would exceed it are left out
    size_t page_bytes; // Nodes that would exceed it get nil for a value; 0: none does
    bool has_page;     // Every page has at least one node, however large
    bool is_incomplete;
} draft_trace_t;

typedef struct draft {
    pages_t pages;
    struct storage *storage;
    struct partition *part;
    bytes_t map;
    companion_name_t name;
    store_t *store;       // The companion's; NULL: not looked up, or there is none
    draft_trace_t *trace; // May be NULL
    const struct past_version *past; // If not NULL, nodes are read as they were then
    bool lacks;           // In a sandbox: a node has not been fetched yet
} tree_draft_t;

//  Prepares `pages` for a collection of that map. `version` is the earliest that its changes can get.
void
draft_begin (tree_draft_t *self, struct storage *storage, struct partition *part, bytes_t map,
             uint64_t version);
//  Lets the trace name a whole subtree, by its root's number and level, instead of reading it.
void
draft_trace_subtrees (tree_draft_t *self);
//  Guesses the bytes of an entry, including a collection's nodes, without reading them.
uint64_t
draft_guess_size (const entry_t *entry);
//  The same, but samples a collection's elements as MEMORY USAGE does.
uint64_t
draft_measure_size (struct storage *storage, struct partition *part, bytes_t map, entry_t *entry);
//  A head as pages_open needs it.
page_view_t
draft_view (entry_t *head);
//  True if removing or replacing this entry leaves nodes behind.
static inline bool
draft_has_nodes (const entry_t *entry)
{
    return entry && entry_is_collection (entry) && head_may_have_nodes (entry_value (entry));
}
//  Makes the draft free the nodes of a head. Returns false if out of memory.
bool
draft_free_nodes (tree_draft_t *self, entry_t *head);

//  The memory that the changed nodes add.
size_t
draft_growth (const tree_draft_t *self);
//  The most that they add to the log entry with that version.
size_t
draft_log_size (const tree_draft_t *self, uint64_t version);

//  The same for the head.
size_t
draft_head_log_size (const tree_draft_t *self, uint64_t version);

//  A page as it is logged: either a patch with its header, or whole.
typedef struct {
    bool is_patch;
    bytes_t first, second;
    uint64_t header[2];
} draft_change_t;
void
draft_describe (const tree_draft_t *self, const tree_page_t *page, uint64_t version, draft_change_t *change);

//  The companion must exist if the draft adds to a collection. Returns false if out of memory. Otherwise one
//  of the next two functions must follow.
bool
draft_reserve (tree_draft_t *self, uint64_t version, uint64_t now);
void
draft_cancel (tree_draft_t *self);
//  The log entry must be open and have room, if the partition has a log.
void
draft_publish (tree_draft_t *self, uint64_t version, uint64_t now);

//  Finds the store of a map's companion. NULL: there is none.
store_t *
companion_store (struct storage *storage, const struct partition *part, bytes_t map);

#endif
