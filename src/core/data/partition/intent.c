//  intent: see intent.h.
//  SPDX-License-Identifier: MPL-2.0
#include "intent.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "data/collections/collection.h"
#include "protocol/slot.h"

#define S_PATIENT 1U
#define S_NATIVE 2U
#define S_BY_PARTS 4U

void
intent_add_list (buf_t *out, const intent_list_t *list)
{
    wire_add_array (out, list->count);
    buf_add (out, list->bytes.data, list->bytes.size);
}

void
intent_write (buf_t *out, const intent_t *intent)
{
    wire_add_array (out, 5 + intent->by_parts);
    wire_add_uint (out, intent->state);
    wire_add_uint (out, (intent->patient ? S_PATIENT : 0) | (intent->is_native ? S_NATIVE : 0)
                            | (intent->by_parts ? S_BY_PARTS : 0));
    intent_add_list (out, &intent->parts);
    intent_add_list (out, &intent->conditions);
    intent_add_list (out, &intent->records);
    if (!intent->by_parts)
        return;
    wire_add_uint (out, UINT64_MAX); // The widest encoding leaves room for any time
    intent_set_wall (out, intent->wall);
}

void
intent_set_wall (buf_t *value, uint64_t wall)
{
    uint64_t encoded = htobe64 (wall);
    if (!value->failed)
        memcpy (value->data + value->size - sizeof encoded, &encoded, sizeof encoded);
}

bool
intent_read_list (mp_reader_t *reader, intent_list_t *list)
{
    if (!mp_array (reader, &list->count))
        return false;
    const uint8_t *begin = reader->at;
    for (uint32_t at = 0; at < list->count; at++)
        if (!mp_skip (reader))
            return false;
    list->bytes = bytes_of (begin, (size_t) (reader->at - begin));
    return true;
}

bool
intent_read (bytes_t value, intent_t *intent)
{
    mp_reader_t reader = mp_of (value);
    uint32_t fields;
    uint64_t state, flags;
    if (!mp_array (&reader, &fields) || !mp_uint (&reader, &state) || !mp_uint (&reader, &flags)
        || fields != (flags & S_BY_PARTS ? 6 : 5) || state > INTENT_ABORTED
        || !intent_read_list (&reader, &intent->parts) || !intent_read_list (&reader, &intent->conditions)
        || !intent_read_list (&reader, &intent->records))
        return false;
    intent->state = (intent_state_t) state;
    intent->patient = flags & S_PATIENT;
    intent->is_native = flags & S_NATIVE;
    intent->by_parts = flags & S_BY_PARTS;
    intent->wall = 0;
    return !intent->by_parts
           || (reader.end - reader.at == 1 + sizeof intent->wall && mp_uint (&reader, &intent->wall));
}

bool
intent_of_preparation (const request_t *record, intent_t *intent)
{
    return record->op == OP_PUT && bytes_equal (record->map, intent_map ())
           && record->value.kind == VALUE_BYTES && intent_read (record->value.bytes, intent)
           && intent->state == INTENT_PREPARED;
}

void
intent_add_condition (buf_t *out, bytes_t map, bytes_t key, uint64_t version)
{
    wire_add_array (out, 3);
    wire_add_bytes (out, map);
    wire_add_bytes (out, key);
    wire_add_uint (out, version);
}

bool
intent_read_condition (mp_reader_t *reader, intent_condition_t *condition)
{
    uint32_t fields;
    return !mp_at_end (reader) && mp_array (reader, &fields) && fields == 3
           && mp_bytes (reader, &condition->map) && mp_bytes (reader, &condition->key)
           && mp_uint (reader, &condition->version);
}

bool
intent_next_condition (mp_reader_t *reader, bytes_t *map, bytes_t *key)
{
    intent_condition_t condition;
    if (!intent_read_condition (reader, &condition))
        return false;
    *map = condition.map;
    *key = condition.key;
    return true;
}

uint32_t
intent_keys_of (const request_t *record, bytes_t keys[2])
{
    keys[0] = record->key;
    keys[1] = record->value.bytes;
    if (record->op == OP_HELD || record->op == OP_CLAIM)
        return 0;
    return op_has_trait (record->op, TRAIT_COPIES) && record->value.kind == VALUE_BYTES ? 2 : 1;
}

uint32_t *
intent_tags (uint32_t partitions)
{
    uint32_t *tags = mem_alloc_zero (partitions, sizeof (uint32_t));
    char digits[12];
    for (uint32_t number = 1, left = partitions; tags && left; number++) {
        int size = snprintf (digits, sizeof digits, "%u", number);
        uint32_t slot = slot_of_key (bytes_of (digits, (size_t) size));
        uint32_t *tag = &tags[slot_partition (slot, partitions)];
        left -= *tag == 0;
        *tag = *tag ? *tag : number;
    }
    return tags;
}

void
intent_key (char key[INTENT_KEY_MAX], uint32_t tag, const intent_name_t *name)
{
    const char *kind = name->reserves ? ".l" : name->read_only ? ".r" : "";
    //  With a precision of zero, slice 0 prints as nothing.
    snprintf (key, INTENT_KEY_MAX, "%.0u{%u}%016llx.%x.%llx%s", name->slice, tag,
              (unsigned long long) name->owner, (unsigned) name->start, (unsigned long long) name->serial,
              kind);
}

intent_name_t
intent_name (bytes_t key)
{
    intent_name_t name = { .owner = 0 };
    char text[INTENT_KEY_MAX], *end;
    if (key.size == 0 || key.size >= sizeof text)
        return name;
    memcpy (text, key.data, key.size);
    text[key.size] = 0;
    const char *digits = strchr (text, '}');
    if (!digits)
        return name;
    uint64_t owner = strtoull (digits + 1, &end, 16);
    if (end != digits + 17 || *end != '.')
        return name;
    name.owner = owner;
    name.slice = (uint16_t) strtoul (text, NULL, 10);
    name.start = strtoull (end + 1, &end, 16);
    name.serial = *end == '.' ? strtoull (end + 1, &end, 16) : 0;
    name.reserves = strcmp (end, ".l") == 0;
    name.read_only = name.reserves || strcmp (end, ".r") == 0;
    return name;
}

uint64_t
intent_transaction (bytes_t key)
{
    (void) bytes_cut (&key, '}');
    return hash_bytes (key) | 1;
}

bytes_t
intent_key_without_slice (bytes_t key)
{
    const uint8_t *tag = memchr (key.data, '{', key.size);
    return tag ? bytes_after (key, (size_t) (tag - key.data)) : key;
}

void
intent_slice_key (char key[INTENT_KEY_MAX], bytes_t sibling, uint32_t slice)
{
    bytes_t shared = intent_key_without_slice (sibling);
    snprintf (key, INTENT_KEY_MAX, "%.0u%.*s", slice, (int) shared.size, (const char *) shared.data);
}

bool
intent_exec_only_reads (value_t value)
{
    mp_reader_t reader = mp_of (value.bytes);
    uint32_t count;
    if (value.kind != VALUE_TREE || !mp_array (&reader, &count) || count != 2 || !mp_skip (&reader)
        || !mp_array (&reader, &count))
        return false;
    for (request_t record; count; count--)
        if (wire_next_request (&reader, &record) != WIRE_RECORD || op_info (record.op)->writes)
            return false;
    return true;
}

bool
intent_is_push (const request_t *record)
{
    const collection_command_t *command = record->op == OP_UPDATE ? collection_command_of (record->value)
                                                                  : NULL;
    options_t options;
    const char *why;
    return (command == &collection_commands[COLLECTION_RPUSH]
            || command == &collection_commands[COLLECTION_LPUSH])
           && options_decode (record->options, &options, &why)
           && (options.given & (OPT_queue | OPT_TTLS)) == OPT_queue;
}

bool
intent_ends_reservation (const request_t *record)
{
    return record->op == OP_DEL && bytes_equal (record->map, intent_map ())
           && intent_name (record->key).reserves;
}

void
intent_exec (buf_t *out, const intent_under_t *under, const intent_list_t *conditions, const buf_t *first,
             const intent_list_t *records)
{
    static const intent_list_t none = { .count = 0 };
    conditions = conditions ? conditions : &none;
    records = records ? records : &none;
    wire_add_array (out, 2);
    wire_add_array (out, conditions->count + (under->key.size != 0));
    if (under->key.size)
        intent_add_condition (out, intent_map (), under->key, under->version);
    buf_add (out, conditions->bytes.data, conditions->bytes.size);
    wire_add_array (out, records->count + 1);
    buf_add (out, first->data, first->size);
    buf_add (out, records->bytes.data, records->bytes.size);
    out->failed = out->failed || first->failed;
}

static void
s_note_map (const view_t *view, bytes_t name, strictest_map_t *strictest)
{
    uint32_t needed = view_min_sync (view, name);
    if (needed > strictest->min_sync)
        *strictest = (strictest_map_t) { needed, name };
}

void
intent_find_strictest_map (const view_t *view, bytes_t conditions, bytes_t records, uint32_t enough,
                           strictest_map_t *strictest)
{
    mp_reader_t reader = mp_of (conditions);
    for (bytes_t map, key; intent_next_condition (&reader, &map, &key);)
        s_note_map (view, map, strictest);
    reader = mp_of (records);
    for (request_t record;
         strictest->min_sync < enough && wire_next_request (&reader, &record) == WIRE_RECORD;) {
        bytes_t keys[2];
        options_t options;
        const char *why;
        s_note_map (view, record.map, strictest);
        if (intent_keys_of (&record, keys) == 2 && options_decode (record.options, &options, &why)
            && options.given & OPT_into)
            s_note_map (view, options.into, strictest);
    }
}
