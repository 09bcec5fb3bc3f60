//  consumer_attempts: see consumer_attempts.h.
//  SPDX-License-Identifier: MPL-2.0
#include "consumer_attempts.h"

#include "base/mem.h"

#define S_ROUND_MS 1000
//  These limits keep a round's writes short. The round ends early at half of either limit. Once it is full,
//  readers record their own attempts.
#define S_ITEMS_MAX 768
#define S_BYTES_MAX (256u << 10)

//  A group, or one of its consumers. Only hashes are compared, because a collision merely loses an attempt.
typedef struct {
    hash_link_t link;
    uint32_t count; // Of a group's deferred consumers
    size_t map_size, key_size;
    buf_t text; // The map and the key, followed by the group and the consumers in MessagePack
} s_item_t;

struct consumer_attempts {
    hash_table_t items;
    size_t bytes;
    uint64_t ends_at;
};

static uint64_t
s_extend_hash (const storage_t *storage, uint64_t hash, bytes_t name)
{
    return hash_mix (hash) ^ hash_key (&storage->secret, name);
}

static bool
s_add_item (struct consumer_attempts *self, uint64_t hash)
{
    if (self->items.count >= S_ITEMS_MAX / 2 || self->bytes >= S_BYTES_MAX / 2)
        self->ends_at = 0;
    bool has_room = self->items.count < S_ITEMS_MAX && hash_table_reserve (&self->items);
    s_item_t *item = has_room ? mem_alloc_zero (1, sizeof *item) : NULL;
    if (!item)
        return false;
    item->link.hash = hash;
    hash_table_add (&self->items, &item->link);
    return true;
}

bool
consumer_attempts_defer (storage_t *storage, const request_t *request, bytes_t group, bytes_t consumer,
                         uint64_t now)
{
    if (!storage->attempts && (storage->attempts = mem_alloc_zero (1, sizeof *storage->attempts)))
        storage->attempts->ends_at = now + S_ROUND_MS;
    struct consumer_attempts *self = storage->attempts;
    if (!self)
        return false;
    uint64_t stream_hash = s_extend_hash (storage, hash_key (&storage->secret, request->map), request->key);
    uint64_t group_hash = s_extend_hash (storage, stream_hash, group);
    uint64_t consumer_hash = s_extend_hash (storage, group_hash, consumer);
    s_item_t *item = (s_item_t *) hash_table_find (&self->items, group_hash);
    if (!item) {
        (void) s_add_item (self, group_hash);
        return false;
    }
    if (hash_table_find (&self->items, consumer_hash))
        return !item->text.failed;
    size_t size = consumer.size + (item->count ? 0 : request->map.size + request->key.size + group.size);
    if (self->bytes + size > S_BYTES_MAX || !s_add_item (self, consumer_hash))
        return false;
    self->bytes += size;
    if (item->count++ == 0) {
        buf_add (&item->text, request->map.data, item->map_size = request->map.size);
        buf_add (&item->text, request->key.data, item->key_size = request->key.size);
        wire_add_bytes (&item->text, group);
    }
    wire_add_bytes (&item->text, consumer);
    return !item->text.failed;
}

static void
s_record (storage_t *storage, const s_item_t *group, own_request_fn *execute, uint64_t now)
{
    bytes_t names = bytes_after (buf_bytes (&group->text), group->map_size + group->key_size);
    buf_t words = BUF_INIT;
    wire_add_array (&words, 3 + group->count);
    wire_add_text (&words, "XRESTORE");
    wire_add_text (&words, "seen");
    buf_add (&words, names.data, names.size);
    const request_t request = { .id = 1,
                                .op = OP_UPDATE,
                                .map = bytes_of (group->text.data, group->map_size),
                                .key = bytes_of (group->text.data + group->map_size, group->key_size),
                                .has_key = true,
                                .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&words) } };
    if (!words.failed)
        execute (storage, &request, &(options_t) { .given = 0 }, now);
    buf_clear (&words);
}

static void
s_free_item (void *arg)
{
    s_item_t *item = arg;
    buf_clear (&item->text);
    mem_free (item);
}

void
consumer_attempts_tick (storage_t *storage, own_request_fn *execute, uint64_t now)
{
    const struct consumer_attempts *self = storage->attempts;
    if (!self || now < self->ends_at)
        return;
    size_t place = 0;
    for (const hash_link_t *link = NULL; (link = hash_table_each (&self->items, &place, link));) {
        const s_item_t *item = (const s_item_t *) link;
        if (item->count && !item->text.failed)
            s_record (storage, item, execute, now);
    }
    consumer_attempts_clear (storage);
}

void
consumer_attempts_clear (storage_t *storage)
{
    if (storage->attempts)
        hash_table_clear (&storage->attempts->items, s_free_item);
    mem_free (storage->attempts);
    storage->attempts = NULL;
}
