//  packed: see packed.h.
//  SPDX-License-Identifier: MPL-2.0
#include "packed.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "collection_impl.h"
#include "garbage.h"

typedef struct packed_hash {
    uint64_t hash; // Must be first, for bytes_compare8
    uint32_t member;
} packed_hash_t;

static size_t
s_head_size (bytes_t packed)
{
    return head_type (packed) == COLLECTION_STREAM ? HEAD_STREAM_SIZE : HEAD_SIZE;
}

static void
s_add_item (buf_t *out, uint64_t key, bytes_t payload)
{
    buf_add (out, &key, sizeof key);
    buf_add (out, &(uint32_t) { (uint32_t) payload.size }, sizeof (uint32_t));
    buf_add (out, payload.data, payload.size);
}

static bool
s_take_item (bytes_t *items, tree_item_t *item)
{
    uint32_t size;
    if (!bytes_take (items, &item->key, sizeof item->key) || !bytes_take (items, &size, sizeof size)
        || size > items->size)
        return false;
    item->payload = bytes_of (items->data, size);
    *items = bytes_after (*items, size);
    return true;
}

uint32_t
packed_count (bytes_t piece)
{
    bytes_t items = bytes_after (piece, s_head_size (piece));
    uint32_t count = 0;
    for (tree_item_t item; s_take_item (&items, &item);)
        count++;
    return count;
}

void
collection_pack (collection_op_t *op)
{
    static const uint8_t bin32 = 0xc6;
    buf_t *out = op->reply;
    int64_t rank = 0, bytes = INT64_MAX;
    tree_walk_t walk;
    tree_item_t item;
    if (op->count != 0
        && (op->count != 2 || !op_count (op, 0, COLLECTION_SYNTAX, &rank)
            || !op_count (op, 1, COLLECTION_SYNTAX, &bytes)))
        op_reject (op, COLLECTION_SYNTAX);
    if (op->status != ZGRID_OK || !op_open (op))
        return;
    ranks_t ranks = ranks_between (rank, -1, tree_count (op->pages));
    size_t begin = op_begin_array (op);
    buf_add (out, pages_head (op->pages), op->pages->root);
    size_t items = out->size;
    tree_walk_begin (&walk, op->pages, ranks.first, ranks.count, false);
    while (op_reply_fits (op) && tree_walk_next (&walk, &item)
           && (out->size == items || out->size - items + item.payload.size <= (uint64_t) bytes))
        if (!op->omits_elements)
            s_add_item (out, item.key, item.payload);
    //  A bin has the same header as an array, except for its first byte.
    op_end_array (op, begin, (uint32_t) (out->size - begin - 1 - sizeof (uint32_t)));
    if (!out->failed)
        out->data[begin] = bin32;
}

//  Replaces whatever the key holds by an empty collection with the packed head.
static bool
s_start_over (collection_op_t *op, bytes_t packed)
{
    pages_t *pages = op->pages;
    return pages_open (pages, op->key, op->stored.is_collection ? &op->stored.value : NULL,
                       head_type (packed))
           && garbage_add_all (pages, head_type (packed))
           && pages_set (pages, HEAD_FLAGS, packed.data + HEAD_FLAGS, 1)
           && pages_set (pages, HEAD_SEED, packed.data + HEAD_SEED, pages->root - HEAD_SEED);
}

static bool
s_open_for_appending (collection_op_t *op, bytes_t packed)
{
    if (op->count != 2 || !word_is (op->args[1], "APPEND"))
        return op_reject (op, COLLECTION_SYNTAX);
    return op_open (op)
           && ((op->stored.is_collection && pages_type (op->pages) == head_type (packed))
               || op_mismatch (op, "the piece belongs to another collection"));
}

void
collection_unpack (collection_op_t *op)
{
    static const char invalid[] = "the argument is not a packed collection";
    bytes_t packed = op->args[0];
    if (head_type (packed) == COLLECTION_NONE || packed.size < s_head_size (packed)) {
        op_reject (op, invalid);
        return;
    }
    if (!(op->count == 1 ? s_start_over (op, packed) : s_open_for_appending (op, packed)))
        return;
    for (bytes_t items = bytes_after (packed, s_head_size (packed)); items.size && op_is_sound (op);) {
        tree_cursor_t cursor;
        tree_item_t item;
        if (!s_take_item (&items, &item))
            op_reject (op, invalid);
        else if (tree_seek_rank (&cursor, op->pages, tree_count (op->pages), UINT64_MAX))
            tree_insert (&cursor, item.key, &item.payload, 1);
    }
    wire_add_text (op->reply, "OK");
}

//  ------------------------------------------------------------------------------------------------
//  New sets

static bool
s_sort_by_hash (packer_t *self)
{
    self->hashes = mem_alloc (self->count * sizeof *self->hashes);
    if (!self->hashes)
        return false;
    for (uint32_t at = 0; at < self->count; at++)
        self->hashes[at] = (packed_hash_t) {
            hash_seeded (self->seed, self->members[at]) % COLLECTION_HASH_LIMIT, at
        };
    qsort (self->hashes, self->count, sizeof *self->hashes, bytes_compare8);
    return true;
}

//  A sorted set has its members first, and then the index (sorted_set.c).
static void
s_add_next (packer_t *self, buf_t *piece)
{
    uint64_t at = self->next++;
    if (!self->scores)
        s_add_item (piece, self->hashes[at].hash, self->members[self->hashes[at].member]);
    else if (at < self->count)
        s_add_item (piece, zset_key_of (self->scores[at]), self->members[at]);
    else {
        const packed_hash_t *indexed = &self->hashes[at - self->count];
        uint64_t key = zset_key_of (self->scores[indexed->member]);
        s_add_item (piece, ZSET_INDEX | indexed->hash, bytes_of (&key, sizeof key));
    }
}

bool
packer_next (packer_t *self, size_t bytes, buf_t *piece)
{
    uint64_t items = (uint64_t) self->count * (self->scores ? 2 : 1);
    uint8_t head[HEAD_SIZE] = { [HEAD_TYPE] = self->scores ? COLLECTION_ZSET : COLLECTION_SET,
                                [HEAD_FLAGS] = self->scores ? 0 : HEAD_SORTED };
    buf_reset (piece);
    if (self->next == items)
        return false;
    if (!self->hashes && !s_sort_by_hash (self)) {
        piece->failed = true;
        return false;
    }
    memcpy (head + HEAD_SEED, &self->seed, sizeof self->seed);
    buf_add (piece, head, sizeof head);
    do
        s_add_next (self, piece);
    while (self->next < items && piece->size < bytes);
    return !piece->failed;
}

void
packer_clear (packer_t *self)
{
    mem_free (self->hashes);
}
