//  pages: the nodes of one collection as a command sees them. Changes go to private copies, so a command that
//  fails has changed nothing. Each copy also records its changes as a patch for the log.
//
//      head     = type u8, height u8, flags u8, items u32, next node number u48, ID (11 bytes),
//                 hash seed u64, further fields, root node
//      further fields: 40 bytes for a stream, 8 with HEAD_INDEX_STATE, 16 with HEAD_OWNED, or none
//      node key = "{", two bytes that hash to the head's slot, "}", ID, node number u48
//      patch    = (offset u16, bytes removed u16, bytes added u16, added bytes)…
//
//  Numbers are little endian. A collection gets its ID with its first node, and never reuses a node number.
//  Stored nodes may be damaged, so every offset is checked before it is used.
//  SPDX-License-Identifier: MPL-2.0
#ifndef PAGES_H_INCLUDED
#define PAGES_H_INCLUDED

#include "base/buf.h"
#include "base/hash_table.h"

//  These numbers are stored.
typedef enum {
    COLLECTION_NONE, // A string
    COLLECTION_HASH,
    COLLECTION_LIST,
    COLLECTION_SET,
    COLLECTION_ZSET,
    COLLECTION_STREAM,
    COLLECTION_STRING // Never stored: the type of the commands in string_commands.h
} collection_type_t;

enum {
    HEAD_TYPE = 0,
    HEAD_HEIGHT = 1,
    HEAD_FLAGS = 2,
    HEAD_COUNT = 3,
    HEAD_NEXT = 7,
    HEAD_ID = 13,
    HEAD_SEED = 24,
    HEAD_JOB_SIZE = 24, // Lists need no seed, so a queue keeps the typical size of its jobs there, as a u32
    HEAD_GROUP_ITEMS = 24, // Nor do streams. With HEAD_GROUPS, a u32 counts the items that are not entries,
    HEAD_LAST_GROUP = 28,  // and another is the number of the newest group
    HEAD_SIZE = 32,
    HEAD_STALE = 32,   // Stale items in a sorted set's index, as a u32 (score_index.h)
    HEAD_UNMOVED = 36, // Members below this rank, a u32, may still have their items in the old range
    HEAD_INDEX_SIZE = 40,
    HEAD_STEP = 32,    // The `step` of an owned table's last OWN, as a u64
    HEAD_CREATED = 40, // The version from which its owner has kept it without a break, as a u64
    HEAD_OWNED_SIZE = 48,
    HEAD_STREAM_SIZE = 72
};
#define HEAD_SORTED 1u       // Set once a hash or set has given up the order of insertion
#define HEAD_QUEUE 2u        // The list is a native queue (storage/queues/queue_mark.h)
#define HEAD_EXPLICIT_TTL 4u // The list's TTL, if it has one, is not its map's default
#define HEAD_DEFAULT_TTL 8u  // The list was created with its map's default TTL
#define HEAD_INDEX_STATE 16u // The sorted set has HEAD_STALE and HEAD_UNMOVED
#define HEAD_LOW_INDEX 32u   // Its index is in the lower of the two ranges
#define HEAD_TAGGED 64u      // Items of the list may have tags (tree.h)
#define HEAD_GROUPS 128u     // The stream has consumer groups (group_items.h). For lists, see packed.h
#define HEAD_OWNED 2u        // The hash is an owned table (data/collections/owned_rows.h)
#define HEAD_LOADING 4u      // Its owner has not sent all rows yet

#define PAGES_ID_SIZE 11
//  The two highest bits of an ID's first u64. Other IDs begin with a version, which is below 2^63.
#define PAGES_ID_KIND (UINT64_C (3) << 62)
#define PAGES_ID_OWNED (UINT64_C (2) << 62)   // The collection is an owned table
#define PAGES_ID_SANDBOX (UINT64_C (3) << 62) // It exists only in a script's sandbox
#define PAGES_NUMBER_SIZE 6
#define PAGES_TAG_SIZE 4
#define PAGES_KEY_SIZE (PAGES_TAG_SIZE + PAGES_ID_SIZE + PAGES_NUMBER_SIZE)
#define LEASE_KEY_SIZE (PAGES_TAG_SIZE + sizeof (uint64_t)) // Leases share the companion with nodes
#define LEASE_HAS_ATTEMPTS 0x80 // In the first byte of a lease (storage/companions/job_lease.h)
#define LEASE_IS_BATCH 0x40     // In the same byte
#define PAGE_SIZE_MAX 2007      // With its key and the entry's header, a node then fills a block of 2 KiB
#define PAGE_ROOM 2560          // A node may exceed the maximum by one item until it is split
#define PAGE_PATCH_MAX 1024

//  A node that has been read. The data is valid until the node is changed.
typedef struct {
    uint64_t number; // 0: the head
    const uint8_t *data;
    size_t size;
    uint64_t version; // Of the stored node; 0: it is new
    void *stored;     // For the source's own use; NULL: it is new
} page_view_t;

//  A node that has been changed, created or freed.
typedef struct page {
    hash_link_t link;
    struct page *next;
    page_view_t view;
    size_t room;
    size_t patch_size; // Above PAGE_PATCH_MAX if there is no complete patch
    size_t counts_at;  // From this offset on, the patch only overwrites counts
    bool freed;
    bool is_garbage; // A list of subtrees that are to be freed (garbage.h)
    void *reserved;  // For the code that stores the page
    uint8_t bytes[]; // `room` bytes for the data; then the patch, if `room` is PAGE_ROOM
} tree_page_t;

typedef enum { PAGES_OK, PAGES_NO_MEMORY, PAGES_TOO_LARGE, PAGES_EXHAUSTED, PAGES_DAMAGED } pages_status_t;

typedef struct {
    //  Fills in the data, size, version and `stored` of a node. Returns false if it does not exist.
    bool (*read) (void *arg, bytes_t key, page_view_t *view);
    void *arg;
    uint8_t id[PAGES_ID_SIZE]; // Used if the collection has none yet. Must be unique within the slot
    uint64_t seed;             // Used if the collection is new
    size_t memory_max;         // For all changed pages together
    bytes_t lasting;           // Memory that outlives the changes, so a blob within it needs no copy
    int64_t *budget;           // Work that is left, in items read; below 0, commands fail. May be NULL
    bool is_rehearsal;         // The changes will be discarded, so housekeeping would only waste work
    //  Notes that a command needs a whole subtree, with a level as in garbage.h. May be NULL.
    void (*note_subtree) (void *arg, uint64_t number, unsigned level);
} pages_source_t;

//  Initialize with zeros, and then set `source` before each use.
typedef struct {
    pages_source_t source;
    pages_status_t status; // The first failure. After one, the pages must not be stored
    bytes_t key;           // Of the collection
    tree_page_t *head;
    bool changed;
    size_t root;  // Offset of the root node in the head
    size_t width; // Bytes of a sort key: 8, or 0 for a list
    tree_page_t *first, *spare;
    uint32_t spares;
    hash_table_t by_number;
    size_t memory;
    bool has_tag;
    uint8_t node_key[PAGES_KEY_SIZE];
    //  A known position in a leaf, from which a search by rank can start. Its offset is 0 if there is none.
    struct {
        uint64_t node;
        uint32_t rank, offset;
    } landmark;
    buf_t garbage; // Detached subtrees (garbage.h)
} pages_t;

//  Begins with a stored head, or with an empty collection of that type if `head` is NULL. Forgets the
//  previous collection. Like the other functions that return bool or a pointer, it sets `status` if it fails.
bool
pages_open (pages_t *self, bytes_t key, const page_view_t *head, collection_type_t type);
//  Forgets the collection, and keeps a little memory for the next one.
void
pages_close (pages_t *self);
void
pages_clear (pages_t *self);

//  Records the first failure, and returns false.
bool
pages_fail (pages_t *self, pages_status_t status);

//  Takes work from the budget. Visiting a node and changing an item take as long as reading several items.
enum { WORK_READ = 1, WORK_NODE = 8, WORK_CHANGE = 32 };
static inline bool
pages_charge (pages_t *self, int64_t work)
{
    return !self->source.budget || (*self->source.budget -= work) >= 0 || pages_fail (self, PAGES_TOO_LARGE);
}

//  Valid until the next call.
bytes_t
pages_node_key (pages_t *self, uint64_t number);
//  Writes a hash tag that puts a key into the same slot as `key`.
void
pages_slot_tag (bytes_t key, uint8_t tag[PAGES_TAG_SIZE]);

//  Returns false, without setting `status`, if the node does not exist.
bool
pages_find (pages_t *self, uint64_t number, page_view_t *view);
bool
pages_read (pages_t *self, uint64_t number, page_view_t *view);
//  Returns the private copy of a tree node.
tree_page_t *
pages_edit (pages_t *self, const page_view_t *view);
//  Creates a tree node.
tree_page_t *
pages_add_node (pages_t *self, bytes_t content);
//  Creates a page that is never edited, from the concatenated parts. If `replaced` is not NULL, it takes that
//  node's place.
tree_page_t *
pages_add_blob (pages_t *self, const bytes_t *parts, size_t count, const page_view_t *replaced);
bool
pages_free (pages_t *self, uint64_t number);

//  Replaces `removed` bytes at an offset. Every change of a page goes through this or the next function.
bool
pages_splice (pages_t *self, tree_page_t *page, size_t at, size_t removed, bytes_t added);
//  Adds to a count of items, which is a u32 outside the leaves' items.
bool
pages_add_to_count (pages_t *self, tree_page_t *page, size_t at, uint32_t more);
//  Empties the root, and gives the collection another type.
bool
pages_reset (pages_t *self, collection_type_t type);

//  Returns the page's patch, or no bytes if the whole page has to be logged.
bytes_t
page_patch (const tree_page_t *page);
//  Applies a patch to a stored value. Returns false if it does not fit the value.
bool
page_apply_patch (bytes_t value, bytes_t patch, uint8_t result[PAGE_ROOM], size_t *size_p);

static inline uint64_t
pages_load6 (const uint8_t *at)
{
    uint64_t number = 0;
    memcpy (&number, at, PAGES_NUMBER_SIZE);
    return number;
}

static inline const uint8_t *
pages_head (const pages_t *self)
{
    return self->head->view.data;
}

static inline collection_type_t
pages_type (const pages_t *self)
{
    return (collection_type_t) pages_head (self)[HEAD_TYPE];
}

//  Overwrites a field of the head.
static inline bool
pages_set (pages_t *self, size_t at, const void *field, size_t size)
{
    return pages_splice (self, self->head, at, size, bytes_of (field, size));
}

//  COLLECTION_NONE if the head is damaged.
static inline collection_type_t
head_type (bytes_t head)
{
    bool valid = head.size >= HEAD_SIZE && head.data[HEAD_TYPE] <= COLLECTION_STREAM;
    return valid ? (collection_type_t) head.data[HEAD_TYPE] : COLLECTION_NONE;
}

static inline bool
head_is_owned (bytes_t head)
{
    return head_type (head) == COLLECTION_HASH && head.data[HEAD_FLAGS] & HEAD_OWNED;
}

static inline bool
head_is_loading (bytes_t head)
{
    return head_is_owned (head) && head.data[HEAD_FLAGS] & HEAD_LOADING;
}

//  True if this key of a companion is that of an owned table's node.
static inline bool
pages_key_is_owned (bytes_t key)
{
    return key.size == PAGES_KEY_SIZE
           && (bytes_load8 (key.data + PAGES_TAG_SIZE) & PAGES_ID_KIND) == PAGES_ID_OWNED;
}

//  The offset of the root node.
static inline size_t
head_fixed_size (bytes_t head)
{
    if (head_type (head) == COLLECTION_ZSET && head.data[HEAD_FLAGS] & HEAD_INDEX_STATE)
        return HEAD_INDEX_SIZE;
    if (head_is_owned (head))
        return HEAD_OWNED_SIZE;
    return head_type (head) == COLLECTION_STREAM ? HEAD_STREAM_SIZE : HEAD_SIZE;
}

//  Returns 0 for other types.
static inline unsigned
head_list_flags (bytes_t head)
{
    return head_type (head) == COLLECTION_LIST ? head.data[HEAD_FLAGS] : 0;
}

static inline bool
head_is_queue (bytes_t head)
{
    return head_list_flags (head) & HEAD_QUEUE;
}

//  Estimates the memory of a queue and its nodes without reading them. Returns 0 for other collections.
static inline size_t
head_queue_bytes (bytes_t head)
{
    if (!head_is_queue (head))
        return 0;
    size_t jobs = bytes_load4 (head.data + HEAD_COUNT);
    return head.size + jobs * bytes_load4 (head.data + HEAD_JOB_SIZE);
}

//  False if the head is the whole collection, and always has been.
static inline bool
head_may_have_nodes (bytes_t head)
{
    return head.size >= HEAD_SIZE && pages_load6 (head.data + HEAD_NEXT) != 0;
}

//  The number of elements that a collection has in nodes. Queues count as 0, because of head_queue_bytes.
static inline size_t
head_node_elements (bytes_t head)
{
    return head_may_have_nodes (head) && !head_is_queue (head) ? bytes_load4 (head.data + HEAD_COUNT) : 0;
}

#endif
