//  packed: see packed.h.
//  SPDX-License-Identifier: MPL-2.0
#include "packed.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "collection_impl.h"
#include "garbage.h"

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
    bytes_t items = bytes_after (piece, head_fixed_size (piece));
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
    tree_list_begin (&walk, op->pages, ranks.first, ranks.count, false);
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
           && (head_fixed_size (packed) != HEAD_INDEX_SIZE || tree_add_index_state (pages))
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
    if (head_type (packed) == COLLECTION_NONE || packed.size < head_fixed_size (packed)) {
        op_reject (op, invalid);
        return;
    }
    if (head_needs_level_4 (packed) && !op->pages->source.allows_stale_index) {
        op_reject (op, "the packed collection needs format level 4; run `zgrid upgrade finish`");
        return;
    }
    if (!(op->count == 1 ? s_start_over (op, packed) : s_open_for_appending (op, packed)))
        return;
    for (bytes_t items = bytes_after (packed, head_fixed_size (packed)); items.size && op_is_sound (op);) {
        tree_cursor_t cursor;
        tree_item_t item;
        if (!s_take_item (&items, &item)
            || (item.key && !op->pages->width && !(pages_head (op->pages)[HEAD_FLAGS] & HEAD_TAGGED)))
            op_reject (op, invalid);
        else if (tree_seek_rank (&cursor, op->pages, tree_count (op->pages), UINT64_MAX))
            tree_insert (&cursor, item.key, &item.payload, 1);
    }
    wire_add_text (op->reply, "OK");
}

//  ------------------------------------------------------------------------------------------------
//  New collections

bool
packer_read_member (mp_reader_t *reader, bytes_t *member, double *score)
{
    mp_token_t token;
    do
        if (mp_at_end (reader) || !mp_next (reader, &token))
            return false;
    while (token.kind != MP_BYTES);
    *member = token.bytes;
    if (score)
        *score = mp_next (reader, &token) && token.kind == MP_REAL ? token.real : 0;
    return true;
}

static bytes_t
s_member (const packer_t *self, uint64_t place, double *score)
{
    mp_reader_t reader = mp_of (bytes_after (self->members, (uint32_t) place));
    bytes_t member = { NULL, 0 };
    (void) packer_read_member (&reader, &member, score);
    return member;
}

static uint64_t
s_hash (const packer_t *self, bytes_t member)
{
    return hash_seeded (self->seed, member) % COLLECTION_HASH_LIMIT;
}

static bool
s_find_members (packer_t *self)
{
    mp_reader_t reader = mp_of (self->members);
    bytes_t member = { NULL, 0 };
    self->order = self->members.size <= UINT32_MAX ? mem_alloc (self->count * sizeof *self->order) : NULL;
    for (uint32_t at = 0; self->order && at < self->count; at++) {
        uint64_t offset = (uint64_t) (reader.at - self->members.data);
        (void) packer_read_member (&reader, &member, NULL);
        self->order[self->is_descending ? self->count - 1 - at : at] =
            s_hash (self, member) / (COLLECTION_HASH_LIMIT >> 32) << 32 | offset;
    }
    return self->order != NULL;
}

//  Returns 0 only for equal members.
static int
s_compare (const packer_t *self, uint64_t left, uint64_t right)
{
    if (left >> 32 != right >> 32)
        return left < right ? -1 : 1;
    bytes_t a = s_member (self, left, NULL), b = s_member (self, right, NULL);
    return s_hash (self, a) == s_hash (self, b)  ? bytes_compare (a, b)
           : s_hash (self, a) < s_hash (self, b) ? -1
                                                 : 1;
}

//  The few members whose hashes have the same top are put in order by insertion, which also finds duplicates.
static void
s_sort_by_hash (packer_t *self)
{
    uint64_t *order = self->order;
    uint32_t kept = 0;
    qsort (order, self->count, sizeof *order, bytes_compare8);
    for (uint32_t next = 0; next < self->count; next++) {
        uint64_t place = order[next];
        uint32_t at = kept;
        int comparison = -1;
        while (at && (comparison = s_compare (self, order[at - 1], place)) > 0)
            at--;
        if (comparison == 0 && !self->has_scores)
            continue;
        memmove (order + at + 1, order + at, (kept++ - at) * sizeof *order);
        order[at] = place;
    }
    self->count = kept;
}

//  A sorted set has its members first, and then the index (score_index.h).
static void
s_add_next (packer_t *self, buf_t *piece)
{
    uint64_t at = self->next++;
    double score = 0;
    if (at == (self->has_scores ? self->count : 0))
        s_sort_by_hash (self);
    bytes_t member = s_member (self, self->order[at < self->count ? at : at - self->count],
                               self->has_scores ? &score : NULL);
    uint64_t key = zset_key_of (score);
    if (!self->has_scores)
        s_add_item (piece, s_hash (self, member), member);
    else if (at < self->count)
        s_add_item (piece, key, member);
    else
        s_add_item (piece, ZSET_INDEX | s_hash (self, member), bytes_of (&key, sizeof key));
}

static void
s_add_next_element (packer_t *self, buf_t *piece)
{
    mp_reader_t reader = mp_of (bytes_after (self->members, self->offset));
    bytes_t element = { NULL, 0 };
    (void) mp_bytes (&reader, &element);
    s_add_item (piece, 0, element);
    self->offset = (size_t) (reader.at - self->members.data);
    self->next++;
}

static bool
s_is_done (const packer_t *self)
{
    return self->next == (uint64_t) self->count * (self->has_scores ? 2 : 1);
}

bool
packer_next (packer_t *self, size_t bytes, buf_t *piece)
{
    uint8_t head[HEAD_SIZE] = { [HEAD_TYPE] = self->has_scores ? COLLECTION_ZSET : COLLECTION_SET,
                                [HEAD_FLAGS] = self->has_scores || self->is_list ? 0 : HEAD_SORTED };
    if (self->is_list)
        head[HEAD_TYPE] = COLLECTION_LIST;
    buf_reset (piece);
    if (s_is_done (self))
        return false;
    if (!self->is_list && !self->order && !s_find_members (self)) {
        piece->failed = true;
        return false;
    }
    memcpy (head + HEAD_SEED, &self->seed, sizeof self->seed);
    buf_add (piece, head, sizeof head);
    do
        (self->is_list ? s_add_next_element : s_add_next) (self, piece);
    while (!s_is_done (self) && piece->size < bytes);
    return !piece->failed;
}

void
packer_clear (packer_t *self)
{
    if (self->order)
        mem_discard (self->order, self->count * sizeof *self->order);
}
