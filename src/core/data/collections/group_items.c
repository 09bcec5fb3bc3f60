//  group_items: see group_items.h.
//  SPDX-License-Identifier: MPL-2.0
#include "group_items.h"

#define S_FIRST_KIND 16 // Greater than the first byte of any entry, so that even the highest ID comes earlier
#define S_NUMBERS_MAX 8
#define S_AT(field) offsetof (group_item_t, field)
#define S_ID S_AT (id.time), S_AT (id.sequence)

typedef struct {
    unsigned keys; // The number of leading fields by which items are ordered
    bool is_ordered_by_name;
    size_t fields[S_NUMBERS_MAX + 1]; // Ends with 0
} s_layout_t;

static const s_layout_t s_layouts[ITEM_KINDS] = {
    [ITEM_GROUP] = { 0,
                     true,
                     { S_AT (group), S_AT (consumer), S_ID, S_AT (entries_read), S_AT (stale),
                       S_AT (swept.time), S_AT (swept.sequence) } },
    [ITEM_CONSUMER] = { 1, true, { S_AT (group), S_AT (consumer), S_AT (time) } },
    [ITEM_NAME] = { 2, false, { S_AT (group), S_AT (consumer) } },
    [ITEM_PENDING] = { 3, false, { S_AT (group), S_ID, S_AT (consumer), S_AT (time), S_AT (deliveries) } },
    [ITEM_OWNED] = { 4, false, { S_AT (group), S_AT (consumer), S_ID } }
};

static uint64_t
s_field (const group_item_t *item, size_t offset)
{
    return bytes_load8 ((const uint8_t *) item + offset);
}

static bool
s_decode (bytes_t payload, group_item_t *item)
{
    if (payload.size == 0 || payload.data[0] < S_FIRST_KIND || payload.data[0] >= S_FIRST_KIND + ITEM_KINDS)
        return false;
    item->kind = (group_item_kind_t) (payload.data[0] - S_FIRST_KIND);
    payload = bytes_after (payload, 1);
    for (const size_t *field = s_layouts[item->kind].fields; *field; field++) {
        uint64_t number;
        if (!stream_take_number (&payload, &number))
            return false;
        memcpy ((uint8_t *) item + *field, &number, sizeof number);
    }
    item->name = item->kind <= ITEM_NAME ? payload : bytes_of (NULL, 0);
    return true;
}

static int
s_compare (const group_item_t *one, const group_item_t *other)
{
    const s_layout_t *layout = &s_layouts[one->kind];
    if (one->kind != other->kind)
        return one->kind < other->kind ? -1 : 1;
    for (unsigned at = 0; at < layout->keys; at++) {
        uint64_t left = s_field (one, layout->fields[at]), right = s_field (other, layout->fields[at]);
        if (left != right)
            return left < right ? -1 : 1;
    }
    return layout->is_ordered_by_name ? bytes_compare (one->name, other->name) : 0;
}

//  ------------------------------------------------------------------------------------------------
//  Reading

void
group_items_begin (group_items_t *self, collection_op_t *op)
{
    self->pages = op->pages;
    self->first = op_length (op);
    for (unsigned kind = 0; kind < ITEM_KINDS; kind++)
        self->positions[kind].has_rank = self->positions[kind].has_cursor = false;
}

static bool
s_read (group_items_t *self, item_position_t *position, uint32_t rank, group_item_t *item)
{
    tree_item_t stored;
    *item = (group_item_t) { .kind = ITEM_GROUP };
    if (rank < self->first || rank >= tree_count (self->pages))
        return false;
    bool is_near = position->has_cursor && rank - position->rank <= 1;
    if (is_near && rank != position->rank)
        tree_skip (&position->cursor);
    position->has_cursor = is_near ? tree_read (&position->cursor, &stored)
                                   : tree_read_rank (&position->cursor, self->pages, rank, &stored);
    position->rank = rank;
    position->has_rank = true;
    return (position->has_cursor && s_decode (stored.payload, item))
           || pages_fail (self->pages, PAGES_DAMAGED);
}

bool
group_items_read (group_items_t *self, group_item_kind_t kind, uint32_t rank, group_item_t *item)
{
    return s_read (self, &self->positions[kind], rank, item) && item->kind == kind;
}

//  The search takes growing steps from its starting point until it has passed the key, and then bisects.
uint32_t
group_items_rank (group_items_t *self, const group_item_t *key)
{
    item_position_t *position = &self->positions[key->kind];
    int64_t low = self->first, high = tree_count (self->pages), step = 1;
    int64_t next = position->has_rank ? position->rank : key->kind <= ITEM_NAME ? low : high - 1;
    next = next < high ? next : high - 1;
    for (group_item_t item; low < high; step *= step < UINT32_MAX ? 2 : 1) {
        if (next < low || next >= high) {
            next = low + (high - low) / 2;
            step = UINT32_MAX;
        }
        int order = s_read (self, position, (uint32_t) next, &item) ? s_compare (&item, key) : 0;
        if (order == 0)
            return (uint32_t) next;
        if (order < 0)
            low = next + 1;
        else
            high = next;
        next += order < 0 ? step : -step;
    }
    return (uint32_t) low;
}

ranks_t
group_items_range (group_items_t *self, group_item_kind_t kind, uint64_t group, uint64_t consumer)
{
    group_item_t key = { .kind = kind, .group = group, .consumer = consumer };
    uint32_t first = group_items_rank (self, &key);
    if (kind == ITEM_GROUP)
        key = (group_item_t) { .kind = ITEM_CONSUMER };
    else if (consumer)
        key.consumer++;
    else
        key.group++;
    uint32_t end = group_items_rank (self, &key);
    return (ranks_t) { first, end > first ? end - first : 0 };
}

//  If the item exists, the cursor of its kind is left there.
static bool
s_seek (group_items_t *self, const group_item_t *key, uint32_t *rank_p, group_item_t *found)
{
    *rank_p = group_items_rank (self, key);
    return group_items_read (self, key->kind, *rank_p, found) && s_compare (found, key) == 0;
}

bool
group_items_find (group_items_t *self, group_item_t *item)
{
    group_item_t found;
    uint32_t rank;
    if (!s_seek (self, item, &rank, &found))
        return false;
    if (s_layouts[item->kind].is_ordered_by_name)
        found.name = item->name;
    *item = found;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Writing

static bool
s_set_flags (pages_t *pages, unsigned flags)
{
    return pages_set (pages, HEAD_FLAGS, &(uint8_t) { (uint8_t) flags }, 1);
}

//  A stream that has lost its last group also loses the flag HEAD_GROUPS.
static bool
s_end_change (group_items_t *self)
{
    pages_t *pages = self->pages;
    uint32_t count = tree_count (pages) - self->first;
    for (unsigned kind = 0; kind < ITEM_KINDS; kind++)
        self->positions[kind].has_cursor = false;
    if (count == 0)
        return s_set_flags (pages, pages_head (pages)[HEAD_FLAGS] & ~HEAD_GROUPS);
    return count == bytes_load4 (pages_head (pages) + HEAD_GROUP_ITEMS)
           || pages_set (pages, HEAD_GROUP_ITEMS, &count, sizeof count);
}

bool
group_items_put (group_items_t *self, const group_item_t *item)
{
    uint8_t numbers[1 + S_NUMBERS_MAX * STREAM_NUMBER_MAX] = { (uint8_t) (S_FIRST_KIND + item->kind) };
    tree_cursor_t *cursor = &self->positions[item->kind].cursor;
    group_item_t found;
    uint32_t rank;
    size_t size = 1;
    for (const size_t *field = s_layouts[item->kind].fields; *field; field++)
        size += stream_encode_number (s_field (item, *field), numbers + size).size;
    const bytes_t parts[] = { bytes_of (numbers, size), item->name };
    bool is_stored = s_seek (self, item, &rank, &found)
                         ? tree_replace (cursor, parts, 2)
                         : tree_seek_rank (cursor, self->pages, rank, UINT64_MAX)
                               && tree_insert (cursor, UINT64_MAX, parts, 2);
    return s_end_change (self) && is_stored;
}

bool
group_items_remove (group_items_t *self, const group_item_t *key)
{
    group_item_t found;
    uint32_t rank;
    if (!s_seek (self, key, &rank, &found))
        return pages_fail (self->pages, PAGES_DAMAGED);
    bool is_removed = tree_remove (&self->positions[key->kind].cursor);
    return s_end_change (self) && is_removed;
}

bool
group_items_remove_range (group_items_t *self, ranks_t ranks)
{
    bool is_removed = tree_remove_range (self->pages, ranks.first, ranks.count);
    return s_end_change (self) && is_removed;
}

uint64_t
group_items_new_number (group_items_t *self)
{
    pages_t *pages = self->pages;
    unsigned flags = pages_head (pages)[HEAD_FLAGS];
    uint32_t number = flags & HEAD_GROUPS ? bytes_load4 (pages_head (pages) + HEAD_LAST_GROUP) + 1 : 1;
    const uint32_t fields[] = { tree_count (pages) - self->first, number };
    if (number == 0)
        return pages_fail (pages, PAGES_EXHAUSTED);
    return s_set_flags (pages, flags | HEAD_GROUPS)
                   && pages_set (pages, HEAD_GROUP_ITEMS, fields, sizeof fields)
               ? number
               : 0;
}
