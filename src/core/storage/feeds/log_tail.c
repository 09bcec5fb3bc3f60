//  log_tail: see log_tail.h.
//  SPDX-License-Identifier: MPL-2.0
#include "log_tail.h"

#include "base/mem.h"
#include "storage/maps/cache_exemption.h"
#include "capture_impl.h"

#define S_HEAD 16 // Each item starts with its log number and the time of the change

struct log_tail {
    buf_t items;
    size_t head;    // Offset of the first item that has not been discarded
    uint64_t floor; // All changes after this log entry are recorded
    uint64_t until;
};

bool
log_tail_keep (storage_t *self, partition_t *part, uint64_t now)
{
    if (!part->tail) {
        part->tail = mem_alloc_zero (1, sizeof (struct log_tail));
        if (!part->tail)
            return false;
        part->tail->floor = part->sequence;
        self->capture->tail_count++;
    }
    part->tail->until = now + LOG_TAIL_IDLE;
    return true;
}

void
log_tail_end (storage_t *self, partition_t *part)
{
    if (!part->tail)
        return;
    self->capture->tail_bytes -= part->tail->items.size - part->tail->head;
    self->capture->tail_count--;
    buf_clear (&part->tail->items);
    mem_free (part->tail);
    part->tail = NULL;
}

void
log_tail_tick (storage_t *self, uint64_t now)
{
    for (uint32_t local = 0; self->capture->tail_count && local < self->local_partitions; local++) {
        partition_t *part = &self->partitions[local];
        if (part->tail && now >= part->tail->until)
            log_tail_end (self, part);
    }
}

static size_t
s_begin_item (buf_t *items, uint64_t seq, uint64_t now)
{
    const uint64_t head[] = { seq, now };
    buf_add (items, head, sizeof head);
    return log_entry_begin (items);
}

//  The item that crosses the limit is still accepted, so that a value of any size can be recorded.
static void
s_end_item (storage_t *self, partition_t *part, size_t size_before, size_t entry_at)
{
    buf_t *items = &part->tail->items;
    bool full = self->capture->tail_bytes > LOG_TAIL_BYTES_MAX;
    log_entry_end (items, entry_at);
    self->capture->tail_bytes += items->size - size_before;
    if (full || items->failed)
        log_tail_end (self, part);
}

void
log_tail_add (storage_t *self, partition_t *part, const change_t *change, uint64_t seq, uint64_t now)
{
    if (key_is_table_node (change->map, change->key))
        return;
    buf_t *items = &part->tail->items;
    bytes_t none = bytes_of (NULL, 0);
    size_t size = items->size, entry_at = s_begin_item (items, seq, now);
    if (change->kind == CHANGE_REMOVE)
        log_entry_remove (items, change->map, change->key, change->reason);
    else if (change->cause == LOG_CAUSE_KEEP) // A backup omits the kept entry, and the value that it replaces
        log_entry_remove (items, change->map, change->key, REMOVAL_DELETED);
    else if (change->kind == CHANGE_DESTROY)
        log_entry_change (items, CHANGE_DESTROY, change->map, none, none, none, 0);
    else {
        change_kind_t kind = change->kind == CHANGE_STRING_PATCH ? CHANGE_STRING_PATCH : CHANGE_PUT;
        log_entry_change (items, kind, change->map, change->key, change->value, none, change->left);
        log_entry_set_type (items, entry_at + LOG_ENTRY_HEAD, change->type);
    }
    s_end_item (self, part, size, entry_at);
}

void
log_tail_add_lock (storage_t *self, partition_t *part, const lock_change_t *change, uint64_t seq,
                   uint64_t now)
{
    buf_t *items = &part->tail->items;
    size_t size = items->size, entry_at = s_begin_item (items, seq, now);
    lock_change_t saved = *change;
    saved.holder = (holder_t) { .acquired = 0 }; // Backups contain no holders
    log_entry_lock (items, &saved);
    s_end_item (self, part, size, entry_at);
}

static size_t
s_item_size (const uint8_t *item)
{
    return S_HEAD + bytes_load4 (item + S_HEAD);
}

static void
s_discard (storage_t *self, struct log_tail *tail, uint64_t upto)
{
    buf_t *items = &tail->items;
    while (tail->head < items->size && bytes_load8 (items->data + tail->head) <= upto) {
        size_t size = s_item_size (items->data + tail->head);
        tail->head += size;
        self->capture->tail_bytes -= size;
    }
    tail->floor = upto;
    if (tail->head <= items->size / 2)
        return;
    items->size -= tail->head;
    memmove (items->data, items->data + tail->head, items->size);
    tail->head = 0;
    if (items->size == 0)
        buf_clear (items);
}

bool
log_tail_read (storage_t *self, partition_t *part, uint64_t after, size_t most, uint64_t now, buf_t *out,
               uint64_t *upto)
{
    struct log_tail *tail = part->tail;
    if (!tail || after < tail->floor || after > part->sequence)
        return false;
    tail->until = now + LOG_TAIL_IDLE;
    s_discard (self, tail, after);
    size_t begin = out->size;
    *upto = after;
    for (size_t at = tail->head; at < tail->items.size; at += s_item_size (tail->items.data + at)) {
        const uint8_t *item = tail->items.data + at;
        uint64_t seq = bytes_load8 (item), made_at = bytes_load8 (item + 8);
        if (seq > *upto && out->size > begin && out->size - begin >= most)
            return true;
        *upto = seq;
        buf_add (out, &seq, sizeof seq);
        size_t entry_at = out->size;
        buf_add (out, item + S_HEAD, s_item_size (item) - S_HEAD);
        if (!out->failed && now > made_at)
            log_entry_age (out->data + entry_at, now - made_at);
    }
    *upto = part->sequence;
    return true;
}
