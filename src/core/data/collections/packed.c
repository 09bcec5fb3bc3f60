//  packed: see packed.h.
//  SPDX-License-Identifier: MPL-2.0
#include "packed.h"

#include "base/text/utf8.h"
#include "collection_impl.h"
#include "data/tree/garbage.h"

void
packed_add_item (buf_t *out, tree_item_t item, bool is_compact)
{
    if (is_compact)
        wire_add_bytes (out, item.payload);
    else if (buf_reserve (out, PACKED_ITEM_HEADER + item.payload.size)) {
        packed_write_item (out->data + out->size, item);
        out->size += PACKED_ITEM_HEADER + item.payload.size;
    }
}

static bool
s_has_notes (const pages_t *pages)
{
    return !pages->width && pages_head (pages)[HEAD_FLAGS] & TREE_HAS_NOTES;
}

static bool
s_take_note (bytes_t *items, bytes_t *note)
{
    mp_reader_t reader = mp_of (*items);
    if (mp_at_end (&reader) || !mp_bytes (&reader, note))
        return false;
    *items = bytes_after (*items, (size_t) (reader.at - items->data));
    return note->size <= TREE_NOTE_MAX && utf8_is_valid (*note);
}

static bool
s_take_item (bytes_t packed, bytes_t *items, tree_item_t *item, bytes_t *note)
{
    mp_reader_t reader = mp_of (*items);
    if (head_list_flags (packed) & PACKED_COMPACT) {
        item->key = 0;
        if (mp_at_end (&reader) || !mp_bytes (&reader, &item->payload))
            return false;
    } else if (items->size < PACKED_ITEM_HEADER
               || (*item = packed_read_item (items->data)).payload.size > items->size - PACKED_ITEM_HEADER)
        return false;
    *items = bytes_after (*items, (size_t) (item->payload.data + item->payload.size - items->data));
    *note = bytes_str ("");
    return !(head_list_flags (packed) & TREE_HAS_NOTES) || s_take_note (items, note);
}

uint32_t
packed_count (bytes_t piece)
{
    bytes_t items = bytes_after (piece, head_fixed_size (piece)), note;
    uint32_t count = 0;
    for (tree_item_t item; s_take_item (piece, &items, &item, &note);)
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
    bool is_compact = op->count && !op->pages->width && !(pages_head (op->pages)[HEAD_FLAGS] & HEAD_TAGGED);
    if (is_compact && !out->failed)
        out->data[out->size - op->pages->root + HEAD_FLAGS] |= PACKED_COMPACT;
    //  Compact items count with their full size, because they take no less time to unpack.
    uint64_t size = 0;
    tree_list_begin (&walk, op->pages, ranks.first, ranks.count, false);
    while (op_reply_fits (op) && tree_walk_next (&walk, &item)
           && (size == 0 || size + item.payload.size <= (uint64_t) bytes))
        if (!op->omits_elements) {
            packed_add_item (out, item, is_compact);
            bytes_t note = tree_read_note (&walk.cursor);
            if (s_has_notes (op->pages))
                wire_add_bytes (out, note);
            size += PACKED_ITEM_HEADER + item.payload.size + note.size;
        }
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
    const uint8_t flags = packed.data[HEAD_FLAGS] & ~(head_list_flags (packed) & PACKED_COMPACT);
    return pages_open (pages, op->key, op->stored.is_collection ? &op->stored.value : NULL,
                       head_type (packed))
           && garbage_add_all (pages, head_type (packed))
           && (head_fixed_size (packed) != HEAD_INDEX_SIZE || tree_add_index_state (pages))
           && pages_set (pages, HEAD_FLAGS, &flags, 1)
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
    if (head_type (packed) == COLLECTION_NONE || packed.size < head_fixed_size (packed)
        || head_is_owned (packed)) { // Such a table would have no owner, and could never be changed
        op_reject (op, invalid);
        return;
    }
    if (!(op->count == 1 ? s_start_over (op, packed) : s_open_for_appending (op, packed)))
        return;
    for (bytes_t items = bytes_after (packed, head_fixed_size (packed)); items.size && op_is_sound (op);) {
        tree_cursor_t cursor;
        tree_item_t item;
        bytes_t note;
        if (!s_take_item (packed, &items, &item, &note) || (note.size && !s_has_notes (op->pages))
            || (item.key && !op->pages->width && !(pages_head (op->pages)[HEAD_FLAGS] & HEAD_TAGGED)))
            op_reject (op, invalid);
        else if (tree_seek_rank (&cursor, op->pages, tree_count (op->pages), UINT64_MAX))
            tree_insert_with_note (&cursor, item.key, &item.payload, 1, note);
    }
    wire_add_text (op->reply, "OK");
}
