//  pages: see pages.h.
//  SPDX-License-Identifier: MPL-2.0
#include "pages.h"

#include "base/hash.h"
#include "base/mem.h"
#include "protocol/slot.h"

#define S_SPARES 64 // A pipeline of 16 commands changes about this many nodes of a large sorted set
#define S_BUCKETS_KEPT 1024
#define S_SPLICE_HEAD 6
#define S_CRC_POLYNOMIAL 0x1021u // Of the CRC16 that gives a key its slot

bool
pages_fail (pages_t *self, pages_status_t status)
{
    if (self->status == PAGES_OK)
        self->status = status;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Keys

//  The CRC of two bytes can be computed backwards. Four CRCs share a slot, and at least one of them comes
//  from two bytes without a closing brace.
void
pages_slot_tag (bytes_t key, uint8_t tag[PAGES_TAG_SIZE])
{
    tag[0] = '{';
    tag[1] = tag[2] = tag[3] = '}';
    for (uint32_t crc = slot_of_key (key); tag[1] == '}' || tag[2] == '}'; crc += SLOT_COUNT) {
        uint32_t bits = crc;
        for (int step = 0; step < 16; step++)
            bits = bits >> 1 ^ (-(bits & 1) & (0x8000u | S_CRC_POLYNOMIAL >> 1));
        tag[1] = (uint8_t) (bits >> 8);
        tag[2] = (uint8_t) bits;
    }
}

bytes_t
pages_node_key (pages_t *self, uint64_t number)
{
    if (!self->has_tag)
        pages_slot_tag (self->key, self->node_key);
    self->has_tag = true;
    memcpy (self->node_key + PAGES_TAG_SIZE, pages_head (self) + HEAD_ID, PAGES_ID_SIZE);
    memcpy (self->node_key + PAGES_TAG_SIZE + PAGES_ID_SIZE, &number, PAGES_NUMBER_SIZE);
    return bytes_of (self->node_key, PAGES_KEY_SIZE);
}

//  ------------------------------------------------------------------------------------------------
//  Memory

static tree_page_t *
s_allocate (pages_t *self, size_t room)
{
    size_t size = sizeof (tree_page_t) + room + (room == PAGE_ROOM ? PAGE_PATCH_MAX : 0);
    if ((self->memory += size) > self->source.memory_max) {
        pages_fail (self, PAGES_TOO_LARGE);
        return NULL;
    }
    tree_page_t *page = room == PAGE_ROOM ? self->spare : NULL;
    if (page) {
        self->spare = page->next;
        self->spares--;
    } else if (!(page = mem_alloc (size))) {
        pages_fail (self, PAGES_NO_MEMORY);
        return NULL;
    }
    *page = (tree_page_t) { .room = room };
    return page;
}

static void
s_release (pages_t *self, tree_page_t *page)
{
    if (page->room != PAGE_ROOM || self->spares == S_SPARES) {
        mem_free (page);
        return;
    }
    page->next = self->spare;
    self->spare = page;
    self->spares++;
}

static tree_page_t *
s_add (pages_t *self, const page_view_t *view, size_t room)
{
    if (!hash_table_reserve (&self->by_number)) {
        pages_fail (self, PAGES_NO_MEMORY);
        return NULL;
    }
    tree_page_t *page = s_allocate (self, room);
    if (!page)
        return NULL;
    page->view = *view;
    page->link.hash = hash_mix (view->number);
    hash_table_add (&self->by_number, &page->link);
    page->next = self->first;
    self->first = page;
    self->changed = true;
    return page;
}

//  hash_mix is a bijection, so the hash identifies the page.
static tree_page_t *
s_find (const pages_t *self, uint64_t number)
{
    return self->first ? (tree_page_t *) hash_table_find (&self->by_number, hash_mix (number)) : NULL;
}

void
pages_close (pages_t *self)
{
    for (tree_page_t *page; (page = self->first);) {
        self->first = page->next;
        hash_table_remove (&self->by_number, &page->link);
        s_release (self, page);
    }
    if (self->by_number.room > S_BUCKETS_KEPT)
        hash_table_clear (&self->by_number, NULL);
    if (self->head)
        s_release (self, self->head);
    self->head = NULL;
    self->status = PAGES_OK;
    self->memory = self->landmark.offset = 0;
    self->changed = self->has_tag = false;
    buf_reset (&self->garbage);
}

void
pages_clear (pages_t *self)
{
    pages_close (self);
    for (tree_page_t *page; (page = self->spare);) {
        self->spare = page->next;
        mem_free (page);
    }
    self->spares = 0;
    hash_table_clear (&self->by_number, NULL);
    buf_clear (&self->garbage);
}

//  ------------------------------------------------------------------------------------------------
//  The head

static void
s_set_layout (pages_t *self, collection_type_t type)
{
    self->root = type == COLLECTION_STREAM ? HEAD_STREAM_SIZE : HEAD_SIZE;
    self->width = type == COLLECTION_LIST ? 0 : sizeof (uint64_t);
}

bool
pages_open (pages_t *self, bytes_t key, const page_view_t *head, collection_type_t type)
{
    pages_close (self);
    self->key = key;
    tree_page_t *page = self->head = s_allocate (self, PAGE_ROOM);
    if (!page)
        return false;
    if (head) {
        page->view = *head;
        type = head_type (bytes_of (head->data, head->size));
        s_set_layout (self, type);
        self->root = head_fixed_size (bytes_of (head->data, head->size));
        return (type != COLLECTION_NONE && head->size >= self->root && head->size <= PAGE_SIZE_MAX)
               || pages_fail (self, PAGES_DAMAGED);
    }
    s_set_layout (self, type);
    page->view = (page_view_t) { .data = page->bytes, .size = self->root };
    memset (page->bytes, 0, HEAD_STREAM_SIZE);
    page->bytes[HEAD_TYPE] = (uint8_t) type;
    memcpy (page->bytes + HEAD_SEED, &self->source.seed, sizeof self->source.seed);
    return true;
}

bool
pages_reset (pages_t *self, collection_type_t type)
{
    static const uint8_t zeros[HEAD_STREAM_SIZE - HEAD_SIZE];
    const uint8_t start[HEAD_NEXT] = { [HEAD_TYPE] = (uint8_t) type };
    s_set_layout (self, type);
    return pages_set (self, 0, start, sizeof start)
           && pages_splice (self, self->head, HEAD_SIZE, self->head->view.size - HEAD_SIZE,
                            bytes_of (zeros, self->root - HEAD_SIZE));
}

//  Backups recognize the nodes of an owned table by their keys, which contain the ID.
static void
s_assign_id (pages_t *self)
{
    uint8_t id[PAGES_ID_SIZE];
    memcpy (id, self->source.id, sizeof id);
    if (head_is_owned (bytes_of (pages_head (self), self->root)))
        memcpy (id, &(uint64_t) { (bytes_load8 (id) & ~PAGES_ID_KIND) | PAGES_ID_OWNED }, sizeof (uint64_t));
    pages_set (self, HEAD_ID, id, sizeof id);
}

//  Returns 0 after a failure.
static uint64_t
s_next_number (pages_t *self)
{
    uint64_t number = pages_load6 (pages_head (self) + HEAD_NEXT) + 1;
    if (number == 1)
        s_assign_id (self);
    if (number >> 8 * PAGES_NUMBER_SIZE)
        return pages_fail (self, PAGES_EXHAUSTED);
    if (s_find (self, number))
        return pages_fail (self, PAGES_DAMAGED);
    return pages_set (self, HEAD_NEXT, &number, PAGES_NUMBER_SIZE) ? number : 0;
}

//  ------------------------------------------------------------------------------------------------
//  Nodes

bool
pages_find (pages_t *self, uint64_t number, page_view_t *view)
{
    const tree_page_t *page = s_find (self, number);
    if (page) {
        *view = page->view;
        return !page->freed;
    }
    view->number = number;
    return number && self->source.read (self->source.arg, pages_node_key (self, number), view);
}

bool
pages_read (pages_t *self, uint64_t number, page_view_t *view)
{
    return pages_charge (self, WORK_NODE)
           && (pages_find (self, number, view) || pages_fail (self, PAGES_DAMAGED));
}

tree_page_t *
pages_edit (pages_t *self, const page_view_t *view)
{
    tree_page_t *page = view->number ? s_find (self, view->number) : self->head;
    if (!page)
        return s_add (self, view, PAGE_ROOM);
    if (page->room == PAGE_ROOM && !page->freed)
        return page;
    pages_fail (self, PAGES_DAMAGED);
    return NULL;
}

static tree_page_t *
s_create (pages_t *self, page_view_t view, const bytes_t *parts, size_t count, size_t room)
{
    tree_page_t *page = view.number ? s_add (self, &view, room) : NULL;
    if (!page)
        return NULL;
    page->view.data = page->bytes;
    page->view.size = 0;
    page->patch_size = PAGE_PATCH_MAX + 1;
    for (size_t at = 0; at < count; page->view.size += parts[at++].size)
        if (parts[at].size)
            memcpy (page->bytes + page->view.size, parts[at].data, parts[at].size);
    return page;
}

tree_page_t *
pages_add_node (pages_t *self, bytes_t content)
{
    return s_create (self, (page_view_t) { .number = s_next_number (self) }, &content, 1, PAGE_ROOM);
}

static bool
s_is_lasting (const pages_t *self, bytes_t part)
{
    bytes_t lasting = self->source.lasting;
    uintptr_t offset = (uintptr_t) part.data - (uintptr_t) lasting.data;
    return offset < lasting.size && part.size <= lasting.size - offset;
}

tree_page_t *
pages_add_blob (pages_t *self, const bytes_t *parts, size_t count, const page_view_t *replaced)
{
    size_t size = 0;
    for (size_t at = 0; at < count; at++)
        size += parts[at].size;
    page_view_t view = replaced ? *replaced : (page_view_t) { .number = s_next_number (self) };
    if (count != 1 || !s_is_lasting (self, parts[0]))
        return s_create (self, view, parts, count, size);
    self->memory += size; // The limit also bounds the log entry
    tree_page_t *page = s_create (self, view, NULL, 0, 0);
    if (page) {
        page->view.data = parts[0].data;
        page->view.size = size;
    }
    return page;
}

bool
pages_free (pages_t *self, uint64_t number)
{
    tree_page_t *page = s_find (self, number);
    if (!page && !(page = s_add (self, &(page_view_t) { .number = number }, 0)))
        return false;
    page->freed = true;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Patches

//  Replaces a part of `*content`, which is either in `data` already or moves there.
static bool
s_splice (uint8_t data[PAGE_ROOM], bytes_t *content, size_t at, size_t removed, bytes_t added)
{
    const uint8_t *from = content->data;
    size_t size = content->size;
    if (at > size || removed > size - at || size - removed + added.size > PAGE_ROOM)
        return false;
    if (from != data && at)
        memcpy (data, from, at);
    if ((from != data || added.size != removed) && at + removed < size)
        memmove (data + at + added.size, from + at + removed, size - at - removed);
    if (added.size)
        memcpy (data + at, added.data, added.size);
    *content = bytes_of (data, size - removed + added.size);
    return true;
}

bool
pages_splice (pages_t *self, tree_page_t *page, size_t at, size_t removed, bytes_t added)
{
    bytes_t content = bytes_of (page->view.data, page->view.size);
    if (content.size > PAGE_ROOM || !s_splice (page->bytes, &content, at, removed, added))
        return pages_fail (self, PAGES_DAMAGED);
    page->view.data = content.data;
    page->view.size = content.size;
    self->changed = true;
    if (at < self->landmark.offset && page->view.number == self->landmark.node)
        self->landmark.offset = 0;
    size_t end = page->patch_size + S_SPLICE_HEAD + added.size;
    if (end <= PAGE_PATCH_MAX) {
        const uint16_t head[] = { (uint16_t) at, (uint16_t) removed, (uint16_t) added.size };
        uint8_t *to = page->bytes + PAGE_ROOM + page->patch_size;
        memcpy (to, head, S_SPLICE_HEAD);
        memcpy (to + S_SPLICE_HEAD, page->bytes + at, added.size);
    }
    page->counts_at = page->patch_size = end;
    return true;
}

//  Each command in a run changes the same few counts, so an earlier change in the patch is updated.
bool
pages_add_to_count (pages_t *self, tree_page_t *page, size_t at, uint32_t more)
{
    uint32_t count;
    if (at + sizeof count > page->view.size)
        return pages_fail (self, PAGES_DAMAGED);
    count = bytes_load4 (page->view.data + at) + more;
    size_t counts_at = page->counts_at, step = S_SPLICE_HEAD + sizeof count;
    bool is_current = page->view.data == page->bytes && page->patch_size > PAGE_PATCH_MAX;
    for (size_t earlier = counts_at; !is_current && earlier < page->patch_size; earlier += step) {
        uint8_t *splice = page->bytes + PAGE_ROOM + earlier;
        uint16_t offset;
        memcpy (&offset, splice, sizeof offset);
        is_current = offset == at;
        if (is_current)
            memcpy (splice + S_SPLICE_HEAD, &count, sizeof count);
    }
    if (is_current) {
        memcpy (page->bytes + at, &count, sizeof count);
        return self->changed = true;
    }
    bool is_changed = pages_splice (self, page, at, sizeof count, bytes_of (&count, sizeof count));
    page->counts_at = counts_at;
    return is_changed;
}

bytes_t
page_patch (const tree_page_t *page)
{
    bool useful = page->view.stored && page->patch_size <= PAGE_PATCH_MAX
                  && page->patch_size + 2 * sizeof (uint64_t) < page->view.size;
    return useful ? bytes_of (page->bytes + PAGE_ROOM, page->patch_size) : bytes_of (NULL, 0);
}

bool
page_apply_patch (bytes_t value, bytes_t patch, uint8_t result[PAGE_ROOM], size_t *size_p)
{
    uint16_t head[3];
    if (value.size > PAGE_ROOM)
        return false;
    if (!patch.size && value.size)
        memcpy (result, value.data, value.size);
    while (patch.size) {
        if (!bytes_take (&patch, head, sizeof head) || patch.size < head[2]
            || !s_splice (result, &value, head[0], head[1], bytes_of (patch.data, head[2])))
            return false;
        patch = bytes_after (patch, head[2]);
    }
    *size_p = value.size;
    return true;
}
