//  check_tree_edit: random changes of a tree agree with a plain array. The nodes are kept as a replica would
//  keep them, by applying patches, and none may be left when the tree has been freed.
//  SPDX-License-Identifier: MPL-2.0
#include "data/tree/garbage.h"
#include "data/tree/tree.h"
#include "lib/dice.h"
#include "lib/test.h"

#define S_ITEMS_MAX 30000
#define S_NODES_MAX (1u << 20)
#define S_PAYLOAD_MAX 3000

typedef struct {
    uint64_t key;
    uint16_t size;
    uint8_t letter;
} s_item_t;

typedef struct {
    buf_t value;
    bool exists, is_garbage;
} s_node_t;

static s_item_t s_items[S_ITEMS_MAX];
static uint32_t s_count;
static s_node_t *s_nodes; // By number; 0 is the head
static uint64_t s_live, s_patches;
static unsigned s_tallest;
static pages_t s_pages;
static collection_type_t s_type;
static dice_t s_dice;
static uint32_t s_changes_max; // Between two commits
static bool s_is_dense;        // All items are short, so a leaf holds hundreds

static void
s_view (uint64_t number, page_view_t *view)
{
    *view = (page_view_t) { number, s_nodes[number].value.data, s_nodes[number].value.size, 1,
                            &s_nodes[number] };
}

static bool
s_read (void *arg, bytes_t key, page_view_t *view)
{
    uint64_t number = pages_load6 (key.data + PAGES_KEY_SIZE - PAGES_NUMBER_SIZE);
    (void) arg;
    ck_assert (number > 0 && number < S_NODES_MAX);
    s_view (number, view);
    return s_nodes[number].exists;
}

static void
s_open (void)
{
    page_view_t head;
    s_view (0, &head);
    ck_assert (pages_open (&s_pages, bytes_str ("key"), head.size ? &head : NULL, s_type));
}

static void
s_store (const tree_page_t *page)
{
    s_node_t *node = &s_nodes[page->view.number];
    bytes_t patch = page->freed ? bytes_of (NULL, 0) : page_patch (page);
    bytes_t value = bytes_of (page->view.data, page->view.size);
    uint8_t patched[PAGE_ROOM];
    size_t size;
    if (patch.size) {
        ck_assert (page_apply_patch (buf_bytes (&node->value), patch, patched, &size));
        ck_assert (bytes_equal (bytes_of (patched, size), value));
        s_patches++;
    }
    if (page->view.number)
        s_live += (uint64_t) (!page->freed - node->exists);
    buf_t copy = BUF_INIT; // An unchanged head still points into the old value
    if (!page->freed)
        buf_add (&copy, value.data, value.size);
    buf_clear (&node->value);
    node->value = copy;
    node->exists = !page->freed;
    node->is_garbage = node->exists && (node->is_garbage || page->is_garbage);
}

static void
s_commit (void)
{
    ck_assert (!s_pages.garbage.size || garbage_settle (&s_pages, 8));
    ck_assert_int_eq (s_pages.status, PAGES_OK);
    ck_assert_uint_le (s_pages.head->view.size, PAGE_SIZE_MAX);
    s_tallest = pages_head (&s_pages)[HEAD_HEIGHT] > s_tallest ? pages_head (&s_pages)[HEAD_HEIGHT]
                                                               : s_tallest;
    for (const tree_page_t *page = s_pages.first; page; page = page->next)
        s_store (page);
    s_store (s_pages.head);
    s_open ();
}

static void
s_collect_garbage (void)
{
    uint8_t key[PAGES_KEY_SIZE];
    for (uint64_t number = 1; number < S_NODES_MAX; number++)
        while (s_nodes[number].is_garbage) {
            memcpy (key, pages_node_key (&s_pages, number).data, sizeof key);
            ck_assert (garbage_continue (&s_pages, bytes_of (key, sizeof key), 32));
            for (const tree_page_t *page = s_pages.first; page; page = page->next)
                s_store (page);
            s_open ();
        }
}

//  ------------------------------------------------------------------------------------------------
//  The model

static bytes_t
s_payload (const s_item_t *item)
{
    static uint8_t s_bytes[S_PAYLOAD_MAX];
    return bytes_of (memset (s_bytes, item->letter, item->size), item->size);
}

static void
s_choose_payload (s_item_t *item)
{
    uint32_t kind = s_is_dense ? 19 : dice_roll (&s_dice, 20);
    item->letter = (uint8_t) dice_roll (&s_dice, 256);
    item->size = (uint16_t) dice_roll (&s_dice, kind == 0   ? S_PAYLOAD_MAX
                                                : kind < 12 ? TREE_INLINE_MAX + 2
                                                            : 9);
}

static uint32_t
s_choose_rank (uint32_t limit)
{
    uint32_t kind = dice_roll (&s_dice, 4);
    return kind == 0 ? 0 : kind == 1 ? limit - 1 : dice_roll (&s_dice, limit);
}

//  Sort keys repeat often, so that runs of equal keys span several leaves.
static void
s_insert (void)
{
    tree_cursor_t cursor;
    s_item_t item = { .key = s_type == COLLECTION_LIST ? 0 : dice_roll (&s_dice, 300) };
    uint32_t rank = s_type == COLLECTION_LIST ? s_choose_rank (s_count + 1) : 0;
    s_choose_payload (&item);
    while (s_type != COLLECTION_LIST && rank < s_count && s_items[rank].key < item.key)
        rank++;
    ck_assert (s_type == COLLECTION_LIST ? tree_seek_rank (&cursor, &s_pages, rank, 0)
                                         : tree_seek_key (&cursor, &s_pages, item.key));
    ck_assert_uint_eq (tree_rank (&cursor), rank);
    const bytes_t payload = s_payload (&item);
    ck_assert (tree_insert (&cursor, item.key, &payload, 1));
    memmove (&s_items[rank + 1], &s_items[rank], (s_count++ - rank) * sizeof item);
    s_items[rank] = item;
}

static void
s_expect (const tree_item_t *item, uint32_t rank)
{
    ck_assert (s_type == COLLECTION_LIST || item->key == s_items[rank].key);
    ck_assert (bytes_equal (item->payload, s_payload (&s_items[rank])));
}

static void
s_forget (uint32_t rank, uint32_t count)
{
    s_count -= count;
    memmove (&s_items[rank], &s_items[rank + count], (s_count - rank) * sizeof s_items[0]);
}

static void
s_change (bool grows)
{
    uint32_t kind = dice_roll (&s_dice, 1000);
    if (s_count == 0 || (kind < (grows ? 800u : 200u) && s_count < S_ITEMS_MAX)) {
        s_insert ();
        return;
    }
    uint32_t rank = s_choose_rank (s_count);
    tree_cursor_t cursor;
    tree_item_t item;
    ck_assert (tree_read_rank (&cursor, &s_pages, rank, &item));
    s_expect (&item, rank);
    if (kind % 3 == 0) {
        s_choose_payload (&s_items[rank]);
        const bytes_t payload = s_payload (&s_items[rank]);
        ck_assert (tree_replace (&cursor, &payload, 1));
    } else if (kind > 990 && !grows) {
        uint32_t count = 1 + dice_roll (&s_dice, (uint32_t) sooner (s_count - rank, 2500));
        ck_assert (tree_remove_range (&s_pages, rank, count));
        s_forget (rank, count);
    } else {
        ck_assert (tree_remove (&cursor));
        s_forget (rank, 1);
    }
}

static void
s_compare (void)
{
    static tree_walk_t s_walk;
    tree_item_t item;
    ck_assert_uint_eq (tree_count (&s_pages), s_count);
    for (int backward = 0; backward < 2 && s_count; backward++) {
        uint32_t seen = 0;
        tree_walk_begin (&s_walk, &s_pages, backward ? s_count - 1 : 0, s_count, backward);
        for (; tree_walk_next (&s_walk, &item); seen++)
            s_expect (&item, backward ? s_count - 1 - seen : seen);
        ck_assert_uint_eq (seen, s_count);
    }
    size_t step = 1 + dice_roll (&s_dice, 5000), bytes = 0;
    tree_walk_begin (&s_walk, &s_pages, 0, s_count, false);
    for (uint32_t rank = 0; rank < s_count; rank++)
        if ((bytes += s_items[rank].size) >= step) {
            ck_assert (tree_walk_skip_bytes (&s_walk, step) && s_walk.rank == rank + 1);
            bytes = 0;
        }
    ck_assert (!tree_walk_skip_bytes (&s_walk, step));
}

static void
s_run (bool grows, unsigned commands)
{
    for (unsigned command = 0; command < commands; command++) {
        for (uint32_t changes = 1 + dice_roll (&s_dice, s_changes_max); changes--;)
            s_change (grows);
        s_commit ();
        if (command % 500 == 0)
            s_compare ();
    }
    s_compare ();
}

TEST_CASE ("tree", .timeout = TEST_TIMEOUT);

static void
s_begin (int run)
{
    s_type = run % 2 ? COLLECTION_LIST : COLLECTION_ZSET;
    s_dice.seed = dice_seed (1) + (unsigned) run;
    s_nodes = calloc (S_NODES_MAX, sizeof *s_nodes);
    s_pages.source = (pages_source_t) { .read = s_read, .id = { 7 }, .memory_max = 64u << 20 };
    s_open ();
}

//  No node may be left once the tree has been freed.
static void
s_end (void)
{
    s_commit ();
    s_collect_garbage ();
    ck_assert_uint_eq (s_live, 0);
    buf_clear (&s_nodes[0].value);
    free (s_nodes);
    pages_clear (&s_pages);
}

TEST_LOOP (random_changes_agree_with_an_array, 0, 4)
{
    s_changes_max = 3;
    s_is_dense = false;
    s_begin (_i);
    s_run (true, 6000);
    s_run (false, 1500);
    s_run (true, 3000);
    ck_assert_uint_ge (s_tallest, 2);
    ck_assert_uint_gt (s_patches, 10000);

    //  Half of the runs free the tree at once, and the others item by item.
    if (_i < 2)
        ck_assert (garbage_add_all (&s_pages, s_type));
    while (_i >= 2 && s_count) {
        ck_assert (tree_remove_range (&s_pages, s_choose_rank (s_count--), 1));
        s_commit ();
    }
    s_end ();
}

//  A batch keeps a tree open for many commands, which then share a landmark and update each other's patches.
TEST_LOOP (many_changes_share_a_commit, 0, 2)
{
    s_changes_max = 100;
    s_is_dense = true;
    s_begin (_i);
    s_run (true, 500);
    s_run (false, 100);
    s_run (true, 200);
    ck_assert_uint_gt (s_patches, 1000);
    ck_assert (garbage_add_all (&s_pages, s_type));
    s_count = 0;
    s_end ();
}

TEST (only_a_blob_within_lasting_memory_is_not_copied)
{
    static const uint8_t memory[3000];
    const bytes_t inside = bytes_of (memory + 1000, 1000);
    const bytes_t others[] = { bytes_of (memory + 999, 1000), bytes_of (memory + 1001, 1000) };
    s_begin (1);
    s_pages.source.lasting = inside;
    const tree_page_t *blob = pages_add_blob (&s_pages, &inside, 1, NULL);
    ck_assert (blob->view.data == inside.data && blob->view.size == inside.size);
    for (size_t at = 0; at < 2; at++) {
        blob = pages_add_blob (&s_pages, &others[at], 1, NULL);
        ck_assert (blob->view.data == blob->bytes && blob->view.size == others[at].size);
    }
    blob = pages_add_blob (&s_pages, (const bytes_t[]) { inside, inside }, 2, NULL);
    ck_assert (blob->view.data == blob->bytes && blob->view.size == 2 * inside.size);

    //  It still counts toward the limit on changes.
    s_pages.source.memory_max = s_pages.memory + inside.size - 1;
    ck_assert_ptr_null (pages_add_blob (&s_pages, &inside, 1, NULL));
    ck_assert_int_eq (s_pages.status, PAGES_TOO_LARGE);
    free (s_nodes);
    pages_clear (&s_pages);
}
