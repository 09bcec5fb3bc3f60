//  history_chunk: see history_chunk.h.
//  SPDX-License-Identifier: MPL-2.0
#include "history_chunk.h"

#include "base/fault_rules.h"

typedef struct __attribute__ ((packed)) {
    uint64_t seq;
    uint32_t index, count;
    uint8_t name_size;
} s_section_t;

typedef struct __attribute__ ((packed)) {
    uint64_t seq;
    uint32_t index;
    uint8_t kind;
    uint32_t key_size, value_size;
    uint64_t left, age;
} s_record_t;

//  Appends the last of the first `count` records.
static void
s_write_record (const map_history_t *history, uint32_t count, uint64_t now, buf_t *out)
{
    const history_record_t *record = history_record (history, count - 1);
    history_position_t previous = history_position (history, count - 1);
    s_record_t head = { .seq = previous.seq,
                        .index = previous.index,
                        .kind = LEFT_OUT (follow_named_moves) ? record->kind & ~HISTORY_IN_TRANSACTION
                                                              : record->kind,
                        .key_size = record->key_size,
                        .value_size = record->value_size,
                        .left = !record->deadline        ? 0
                                : record->deadline > now ? record->deadline - now
                                                         : 1,
                        .age = (int64_t) (now - record->time) > 0 ? now - record->time : 0 };
    buf_add (out, &head, sizeof head);
    buf_add (out, record->data,
             (size_t) record->key_size + record->value_size
                 + (head.kind & HISTORY_IN_TRANSACTION ? sizeof (uint64_t) : 0));
}

//  Appends the first `count` records, backward, until `out` has `full` bytes. Returns how many are left.
static uint32_t
s_write_section (const map_history_t *history, history_position_t position, uint32_t count, size_t full,
                 uint64_t now, buf_t *out)
{
    bytes_t name = history_map_name (history);
    s_section_t section = { position.seq, position.index, 0, (uint8_t) name.size };
    size_t section_at = out->size;
    buf_add (out, &section, sizeof section);
    buf_add (out, name.data, name.size);
    for (; count && (section.count == 0 || out->size < full); count--, section.count++)
        s_write_record (history, count, now, out);
    if (!out->failed)
        memcpy (out->data + section_at, &section, sizeof section);
    return count;
}

void
history_chunk_write (const histories_t *self, uint32_t local, uint64_t base, history_chunk_place_t *place,
                     size_t most, uint64_t now, buf_t *out)
{
    size_t full = out->size + most;
    history_chunk_place_t reached = *place;
    const map_history_t *history;
    base = place->upto > base ? place->upto : base;
    TAILQ_FOREACH (history, &self->partitions[local].by_age, by_age) {
        uint32_t count;
        if (out->size >= full || out->failed)
            break;
        if (history->serial > reached.serial)
            count = history_count_upto (history, base);
        else if (history->serial < reached.serial || !history_seek (history, reached.next, &count))
            continue;
        history_position_t position = history_position (history, count);
        //  If nothing up to the base is left, the history starts at a position that no cursor can have
        if (position.seq > base)
            position = (history_position_t) { base, UINT32_MAX };
        count = s_write_section (history, position, count, full, now, out);
        reached.serial = history->serial;
        reached.next = count ? history_position (history, count) : (history_position_t) { 0, 0 };
    }
    if (!out->failed)
        *place = reached;
}

static bool
s_take (bytes_t *rest, size_t size, bytes_t *taken)
{
    if (rest->size < size)
        return false;
    *taken = bytes_of (rest->data, size);
    *rest = bytes_of (rest->data + size, rest->size - size);
    return true;
}

static bool
s_read_record (bytes_t *rest, uint64_t now, history_change_t *change, history_position_t *previous)
{
    s_record_t head;
    bytes_t encoded;
    if (!s_take (rest, sizeof head, &encoded))
        return false;
    memcpy (&head, encoded.data, sizeof head);
    int64_t deadline = (int64_t) (now + head.left); // While the disk is read, `now` may be negative
    bool has_transaction = head.kind & HISTORY_IN_TRANSACTION;
    head.kind &= (uint8_t) ~HISTORY_IN_TRANSACTION;
    change->kind = (history_kind_t) head.kind;
    change->transaction = 0;
    change->deadline = !head.left ? 0 : deadline > 0 ? (uint64_t) deadline : 1;
    change->time = now - head.age;
    *previous = (history_position_t) { head.seq, head.index };
    return ((head.kind >= HISTORY_PUT && head.kind <= HISTORY_COLLECTION) || head.kind == HISTORY_KEEP)
           && s_take (rest, head.key_size, &change->key) && s_take (rest, head.value_size, &change->value)
           && (!has_transaction || bytes_take (rest, &change->transaction, sizeof change->transaction));
}

static history_chunk_result_t
s_read_section (histories_t *self, uint32_t local, bytes_t *rest, uint64_t now)
{
    s_section_t section;
    bytes_t encoded, name;
    if (!s_take (rest, sizeof section, &encoded))
        return HISTORY_CHUNK_MALFORMED;
    memcpy (&section, encoded.data, sizeof section);
    if (section.name_size == 0 || !s_take (rest, section.name_size, &name))
        return HISTORY_CHUNK_MALFORMED;
    map_history_t *history = histories_open (self, name, local, now);
    if (!history)
        return HISTORY_CHUNK_NO_MEMORY;
    history_position_t position = { section.seq, section.index }, previous;
    partition_histories_t *partition = &self->partitions[local];
    if (position.seq > partition->applied) {
        partition->applied = position.seq;
        partition->applied_changes = 0;
    }
    if (history->floor.seq == 0)
        history->floor = position;
    for (uint32_t at = 0; at < section.count; at++, position = previous) {
        history_change_t change;
        if (!s_read_record (rest, now, &change, &previous))
            return HISTORY_CHUNK_MALFORMED;
        //  Otherwise the limit has removed newer records already, or this one was added before
        if (history_position_equal (history->floor, position))
            histories_prepend (self, history, &change, previous);
    }
    return HISTORY_CHUNK_READ;
}

history_chunk_result_t
history_chunk_read (histories_t *self, uint32_t local, bytes_t chunk, uint64_t now)
{
    history_chunk_result_t result = HISTORY_CHUNK_READ;
    while (chunk.size && result == HISTORY_CHUNK_READ)
        result = s_read_section (self, local, &chunk, now);
    histories_trim (self);
    return result;
}
