//  score_index: see score_index.h.
//  SPDX-License-Identifier: MPL-2.0
#include "score_index.h"

#include "collection_impl.h"
#include "data/tree/garbage.h"

#define S_LOW_RANGE (ZSET_INDEX - COLLECTION_HASH_LIMIT)
#define S_REMOVALS_MAX 1024  // Members of a range that are removed one by one
#define S_REINDEXED_MAX 8192 // Remaining members that get a new index at once
#define S_MOVES_PER_WRITE 2  // More than the one member that a write can add to the work

typedef enum { S_CURRENT, S_OLD } s_generation_t;

static bool
s_has_state (const pages_t *pages)
{
    return pages->root == HEAD_INDEX_SIZE;
}

static uint32_t
s_state (const pages_t *pages, size_t field)
{
    return s_has_state (pages) ? bytes_load4 (pages_head (pages) + field) : 0;
}

static uint32_t
s_length (const pages_t *pages)
{
    return (tree_count (pages) - s_state (pages, HEAD_STALE)) / 2;
}

static bool
s_set_state (pages_t *pages, size_t field, uint32_t value)
{
    return value == s_state (pages, field) || pages_set (pages, field, &value, sizeof value);
}

static bool
s_is_moving (const pages_t *pages)
{
    return s_state (pages, HEAD_UNMOVED) != 0;
}

//  ------------------------------------------------------------------------------------------------
//  Items

static uint64_t
s_range (const pages_t *pages, s_generation_t generation)
{
    bool is_low = pages_head (pages)[HEAD_FLAGS] & HEAD_LOW_INDEX;
    return is_low == (generation == S_CURRENT) ? S_LOW_RANGE : ZSET_INDEX;
}

//  The first sort key of the low range belongs to the score +inf.
static uint64_t
s_index_key (const pages_t *pages, s_generation_t generation, uint64_t hash)
{
    uint64_t index_key = s_range (pages, generation) | hash;
    return index_key + (index_key == S_LOW_RANGE);
}

static bool
s_seek (tree_cursor_t *cursor, pages_t *pages, uint64_t index_key)
{
    return tree_seek_uniform (cursor, pages, index_key, S_LOW_RANGE, sizeof (uint64_t));
}

//  Reads the payload of the item at the cursor. Returns false if that item has another sort key.
static bool
s_read_item (tree_cursor_t *cursor, uint64_t index_key, uint64_t *key_p)
{
    tree_item_t item;
    if (!tree_read (cursor, &item) || item.key != index_key)
        return false;
    return (bytes_take (&item.payload, key_p, sizeof *key_p) && item.payload.size == 0)
           || pages_fail (cursor->pages, PAGES_DAMAGED);
}

static bool
s_add_item (pages_t *pages, uint64_t hash, uint64_t key)
{
    uint64_t index_key = s_index_key (pages, S_CURRENT, hash);
    tree_cursor_t cursor;
    return s_seek (&cursor, pages, index_key)
           && tree_insert (&cursor, index_key, &(bytes_t) { (uint8_t *) &key, sizeof key }, 1);
}

//  Returns false if there is none.
static bool
s_remove_item (pages_t *pages, s_generation_t generation, uint64_t hash, uint64_t key)
{
    uint64_t index_key = s_index_key (pages, generation, hash), found = 0;
    tree_cursor_t cursor;
    if (!s_seek (&cursor, pages, index_key))
        return false;
    for (; s_read_item (&cursor, index_key, &found); tree_skip (&cursor))
        if (found == key)
            return tree_remove (&cursor);
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Discarding stale items

static bool
s_cut_old_range (pages_t *pages)
{
    uint32_t length = s_length (pages), middle = tree_rank_of_key (pages, ZSET_INDEX);
    bool is_low = s_range (pages, S_OLD) == S_LOW_RANGE;
    uint32_t first = is_low ? length : middle, count = (is_low ? middle : tree_count (pages)) - first;
    if (middle < length || count > s_state (pages, HEAD_STALE))
        return pages_fail (pages, PAGES_DAMAGED);
    return tree_remove_range (pages, first, count)
           && s_set_state (pages, HEAD_STALE, s_state (pages, HEAD_STALE) - count);
}

//  Works from the highest rank downward, so that removals need not adjust HEAD_UNMOVED.
static bool
s_move_items (pages_t *pages, uint32_t unmoved)
{
    tree_cursor_t cursor;
    tree_item_t item;
    for (unsigned moves = 0; moves < S_MOVES_PER_WRITE && unmoved; moves++) {
        if (!tree_read_rank (&cursor, pages, --unmoved, &item))
            return false;
        uint64_t hash = member_hash (pages, item.payload);
        if (s_remove_item (pages, S_OLD, hash, item.key))
            s_add_item (pages, hash, item.key);
    }
    return pages->status == PAGES_OK && s_set_state (pages, HEAD_UNMOVED, unmoved)
           && (unmoved || s_cut_old_range (pages));
}

//  Follows every change.
static bool
s_compact (pages_t *pages)
{
    if (!s_has_state (pages))
        return true;
    uint32_t length = s_length (pages), unmoved = s_state (pages, HEAD_UNMOVED);
    if (length == 0)
        return garbage_add_all (pages, COLLECTION_ZSET);
    if (pages->source.is_rehearsal || (unmoved == 0 && s_state (pages, HEAD_STALE) <= length / 2))
        return true;
    if (unmoved)
        return s_move_items (pages, unmoved < length ? unmoved : length);
    uint8_t flags = pages_head (pages)[HEAD_FLAGS] ^ HEAD_LOW_INDEX;
    return pages_set (pages, HEAD_FLAGS, &flags, sizeof flags) && s_move_items (pages, length);
}

//  ------------------------------------------------------------------------------------------------
//  Members

static bool
s_find_in (pages_t *pages, s_generation_t generation, bytes_t member, member_place_t *place)
{
    uint64_t index_key = s_index_key (pages, generation, place->hash);
    tree_cursor_t probe;
    bool found = false;
    if (!s_seek (&place->index, pages, index_key))
        return false;
    for (tree_copy_cursor (&probe, &place->index); s_read_item (&probe, index_key, &place->key);
         tree_skip (&probe))
        if (tree_seek_item (&place->member, pages, (tree_item_t) { place->key, member }, &found) && found) {
            tree_copy_cursor (&place->index, &probe);
            return true;
        }
    return false;
}

bool
score_index_find (pages_t *pages, bytes_t member, member_place_t *place)
{
    place->hash = member_hash (pages, member);
    return (s_is_moving (pages) && s_find_in (pages, S_OLD, member, place))
           || s_find_in (pages, S_CURRENT, member, place);
}

static bool
s_insert_member (pages_t *pages, uint64_t key, bytes_t member)
{
    uint32_t unmoved = s_state (pages, HEAD_UNMOVED);
    tree_cursor_t cursor;
    bool found;
    if (!tree_seek_item (&cursor, pages, (tree_item_t) { key, member }, &found))
        return false;
    unmoved += unmoved && tree_rank (&cursor) < unmoved;
    return tree_insert (&cursor, key, &member, 1) && s_set_state (pages, HEAD_UNMOVED, unmoved)
           && s_compact (pages);
}

//  Two members may have equal items. Taking the old one first leaves the other member an item that lasts.
static bool
s_remove_member (tree_cursor_t *cursor, const tree_item_t *item)
{
    pages_t *pages = cursor->pages;
    uint64_t hash = member_hash (pages, item->payload);
    return tree_remove (cursor)
           && ((s_is_moving (pages) && s_remove_item (pages, S_OLD, hash, item->key))
               || s_remove_item (pages, S_CURRENT, hash, item->key) || pages_fail (pages, PAGES_DAMAGED));
}

bool
score_index_add (pages_t *pages, member_place_t *place, uint64_t key, bytes_t member)
{
    return pages->status == PAGES_OK
           && tree_insert (&place->index, s_index_key (pages, S_CURRENT, place->hash),
                           &(bytes_t) { (uint8_t *) &key, sizeof key }, 1)
           && s_insert_member (pages, key, member);
}

bool
score_index_rescore (pages_t *pages, member_place_t *place, uint64_t key, bytes_t member)
{
    if (s_is_moving (pages)) // The new rank may be one that has already been moved
        return s_remove_member (&place->member, &(tree_item_t) { place->key, member })
               && s_add_item (pages, place->hash, key) && s_insert_member (pages, key, member);
    //  The index item keeps its size, so the member's cursor stays valid.
    return tree_replace (&place->index, &(bytes_t) { (uint8_t *) &key, sizeof key }, 1)
           && tree_remove (&place->member) && s_insert_member (pages, key, member);
}

bool
score_index_remove (tree_cursor_t *cursor, const tree_item_t *item)
{
    return s_remove_member (cursor, item) && s_compact (cursor->pages);
}

//  ------------------------------------------------------------------------------------------------
//  Ranges

static bool
s_reindex (pages_t *pages, uint32_t length)
{
    tree_cursor_t cursor;
    tree_item_t item;
    bool sound = tree_remove_range (pages, length, tree_count (pages) - length);
    for (uint32_t rank = 0; sound && rank < length; rank++)
        sound = tree_read_rank (&cursor, pages, rank, &item)
                && s_add_item (pages, member_hash (pages, item.payload), item.key);
    return sound && s_set_state (pages, HEAD_STALE, 0) && s_set_state (pages, HEAD_UNMOVED, 0);
}

bool
score_index_remove_range (pages_t *pages, uint32_t first, uint32_t count)
{
    uint32_t left = s_length (pages) - count;
    tree_cursor_t cursor;
    tree_item_t item;
    if (count == 0)
        return true;
    if (left == 0)
        return garbage_add_all (pages, COLLECTION_ZSET);
    if (count > S_REMOVALS_MAX && left > S_REINDEXED_MAX)
        return tree_remove_range (pages, first, count) && tree_add_index_state (pages)
               && s_set_state (pages, HEAD_STALE, s_state (pages, HEAD_STALE) + count);
    if (left / 2 < count)
        return tree_remove_range (pages, first, count) && s_reindex (pages, left);
    while (count--)
        if (!tree_read_rank (&cursor, pages, first, &item) || !s_remove_member (&cursor, &item))
            return false;
    return s_compact (pages);
}

bool
score_index_walk_begin (index_walk_t *self, pages_t *pages, uint64_t hash)
{
    self->count = s_is_moving (pages) ? 2 : 1;
    for (s_generation_t generation = S_CURRENT; generation < self->count; generation++)
        if (!tree_seek_key (&self->ranges[generation], pages, s_index_key (pages, generation, hash)))
            return false;
    return true;
}

bool
score_index_walk_next (index_walk_t *self, uint64_t *hash_p, uint64_t *key_p)
{
    tree_cursor_t *lowest = NULL;
    uint64_t index_key, lowest_key = 0;
    *hash_p = COLLECTION_HASH_LIMIT;
    for (s_generation_t generation = S_CURRENT; generation < self->count; generation++) {
        tree_cursor_t *cursor = &self->ranges[generation];
        uint64_t range = s_range (cursor->pages, generation);
        if (tree_peek (cursor, &index_key) && index_key - range < *hash_p) {
            *hash_p = index_key - range;
            lowest_key = index_key;
            lowest = cursor;
        }
    }
    if (!lowest || !s_read_item (lowest, lowest_key, key_p))
        return false;
    tree_skip (lowest);
    return true;
}
