//  hashes: the commands of hashes and sets. An item's sort key is the hash of its field or member, which is
//  also the cursor of a scan. While all items fit into the head they stay in the order of insertion, as in
//  Redis.
//
//      payload of a hash = size of the field (u8, or 0xff and u32), field, value
//      payload of a set  = member
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>

#include "base/text/decimal.h"
#include "collection_impl.h"

#define S_LONG_FIELD 0xff

typedef struct {
    bytes_t field, value;
} s_pair_t;

//  Where a field is, or where it belongs.
typedef struct {
    tree_cursor_t cursor;
    uint64_t key;
    bool found;
    bytes_t value;
} s_place_t;

static bool
s_is_sorted (const pages_t *pages)
{
    return pages_head (pages)[HEAD_FLAGS] & HEAD_SORTED;
}

static bool
s_split (pages_t *pages, bytes_t payload, s_pair_t *pair)
{
    uint8_t first;
    *pair = (s_pair_t) { .field = payload };
    if (pages_type (pages) == COLLECTION_SET)
        return true;
    if (!bytes_take (&payload, &first, 1))
        return pages_fail (pages, PAGES_DAMAGED);
    uint32_t size = first;
    if ((first == S_LONG_FIELD && !bytes_take (&payload, &size, sizeof size)) || size > payload.size)
        return pages_fail (pages, PAGES_DAMAGED);
    *pair = (s_pair_t) { bytes_of (payload.data, size), bytes_after (payload, size) };
    return true;
}

//  Returns true if the field exists.
static bool
s_find (pages_t *pages, bytes_t field, s_place_t *place)
{
    bool sorted = s_is_sorted (pages);
    tree_cursor_t copy, *probe = sorted ? &copy : &place->cursor;
    tree_item_t item;
    s_pair_t pair;
    place->key = member_hash (pages, field);
    place->found = false;
    if (!tree_seek_key (&place->cursor, pages, sorted ? place->key : 0))
        return false;
    if (sorted)
        tree_copy_cursor (probe, &place->cursor);
    else
        tree_skip_other_keys (probe, place->key);
    for (; tree_peek (probe, &item.key) && (item.key == place->key || !sorted); tree_skip (probe))
        if (item.key == place->key && tree_read (probe, &item) && s_split (pages, item.payload, &pair)
            && bytes_equal (pair.field, field)) {
            if (sorted)
                tree_copy_cursor (&place->cursor, probe);
            place->value = pair.value;
            return place->found = true;
        }
    return false;
}

//  The items are sorted before the head has to be split.
static bool
s_store (pages_t *pages, s_place_t *place, bytes_t field, bytes_t value)
{
    uint8_t size[1 + sizeof (uint32_t)] = { field.size < S_LONG_FIELD ? (uint8_t) field.size : S_LONG_FIELD };
    memcpy (size + 1, &(uint32_t) { (uint32_t) field.size }, sizeof (uint32_t));
    size_t prefix = pages_type (pages) == COLLECTION_SET ? 0 : size[0] == S_LONG_FIELD ? sizeof size : 1;
    size_t most = sizeof place->key + 2 + prefix + field.size + value.size;
    const bytes_t parts[] = { bytes_of (size, prefix), field, value };
    if (pages->status == PAGES_OK && !s_is_sorted (pages)
        && pages->head->view.size + (most < TREE_ITEM_MAX ? most : TREE_ITEM_MAX) > PAGE_SIZE_MAX
        && tree_sort_root (pages)
        && pages_set (pages, HEAD_FLAGS, &(uint8_t) { pages_head (pages)[HEAD_FLAGS] | HEAD_SORTED }, 1))
        s_find (pages, field, place);
    return pages->status == PAGES_OK
           && (place->found ? tree_replace (&place->cursor, parts, 3)
                            : tree_insert (&place->cursor, place->key, parts, 3));
}

bool
hash_put (pages_t *pages, bytes_t field, bytes_t value)
{
    s_place_t place;
    s_find (pages, field, &place);
    return s_store (pages, &place, field, value) && !place.found;
}

bool
hash_delete (pages_t *pages, bytes_t field)
{
    s_place_t place;
    return s_find (pages, field, &place) && tree_remove (&place.cursor);
}

//  ------------------------------------------------------------------------------------------------
//  Writing

void
hash_set (collection_op_t *op)
{
    bool is_hmset = op->command->variant;
    uint32_t added = 0;
    if (op->count % 2)
        op_reject (op, is_hmset ? "wrong number of arguments for 'hmset' command"
                                : "wrong number of arguments for 'hset' command");
    if (op->count % 2 || !op_open (op))
        return;
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at += 2)
        added += hash_put (op->pages, op->args[at], op->args[at + 1]);
    if (is_hmset)
        wire_add_text (op->reply, "OK");
    else
        wire_add_uint (op->reply, added);
}

static bool
s_add (pages_t *pages, bytes_t field, bytes_t value)
{
    s_place_t place;
    return !s_find (pages, field, &place) && s_store (pages, &place, field, value);
}

void
hash_set_new (collection_op_t *op)
{
    if (op_open (op))
        wire_add_uint (op->reply, s_add (op->pages, op->args[0], op->args[1]));
}

void
set_add (collection_op_t *op)
{
    uint32_t added = 0;
    op_open (op);
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at++)
        added += s_add (op->pages, op->args[at], bytes_of (NULL, 0));
    wire_add_uint (op->reply, added);
}

void
hash_remove (collection_op_t *op)
{
    uint32_t removed = 0;
    op_open (op);
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at++)
        removed += hash_delete (op->pages, op->args[at]);
    wire_add_uint (op->reply, removed);
}

void
hash_increment (collection_op_t *op)
{
    int64_t delta, number = 0;
    char text[24];
    s_place_t place;
    if (!op_int (op, 1, &delta) || !op_open (op))
        return;
    if (s_find (op->pages, op->args[0], &place) && !word_int (place.value, &number))
        op_mismatch (op, "hash value is not an integer");
    else if (ckd_add (&number, number, delta))
        op_refuse (op, REFUSAL_INTEGER_OVERFLOW, NULL);
    else if (s_store (op->pages, &place, op->args[0], bytes_of (text, decimal_print_int (number, text))))
        wire_add_int (op->reply, number);
}

void
hash_increment_float (collection_op_t *op)
{
    long double delta, number = 0;
    double infinite;
    char text[DECIMAL_TEXT_MAX];
    s_place_t place;
    if (!decimal_parse (op->args[1], &delta)) {
        bool is_infinite = word_double (op->args[1], false, &infinite) && isinf (infinite);
        op_reject (op, is_infinite ? "value is NaN or Infinity" : "value is not a valid float");
    }
    if (op->status != ZGRID_OK || !op_open (op))
        return;
    if (s_find (op->pages, op->args[0], &place) && !decimal_parse (place.value, &number))
        op_mismatch (op, "hash value is not a float");
    else if (!isfinite (number + delta))
        op_refuse (op, REFUSAL_NOT_FINITE, "increment would produce NaN or Infinity");
    else {
        bytes_t sum = bytes_of (text, decimal_print (number + delta, text));
        s_store (op->pages, &place, op->args[0], sum);
        wire_add_bytes (op->reply, sum);
    }
}

void
set_pop (collection_op_t *op)
{
    int64_t asked = 1;
    buf_t ranks = BUF_INIT;
    if (op->count > 1)
        op_reject (op, COLLECTION_SYNTAX);
    if (op->count > 1 || (op->count && !op_count (op, 0, COLLECTION_NOT_POSITIVE, &asked)) || !op_open (op))
        return;
    uint32_t count = asked < op_length (op) ? (uint32_t) asked : op_length (op);
    if (op->count)
        wire_add_array (op->reply, count);
    else if (count == 0)
        wire_add_nil (op->reply);
    //  Starting with the highest rank keeps the others valid.
    for (bool sound = op_may_remove (op, count) && op_sample (op, count, &ranks); sound && count--;) {
        tree_cursor_t cursor;
        tree_item_t item;
        uint32_t rank = (uint32_t) bytes_load8 (ranks.data + count * sizeof (uint64_t));
        sound = tree_read_rank (&cursor, op->pages, rank, &item) && op_reply_bytes (op, item.payload)
                && tree_remove (&cursor);
    }
    buf_clear (&ranks);
}

//  ------------------------------------------------------------------------------------------------
//  Reading

static bool
s_open_lookup (collection_op_t *op)
{
    if (op_has (op, VARIANT_MANY))
        wire_add_array (op->reply, op->count);
    return op_open (op);
}

void
hash_get (collection_op_t *op)
{
    s_place_t place;
    s_open_lookup (op);
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at++)
        if (s_find (op->pages, op->args[at], &place))
            op_reply_bytes (op, place.value);
        else
            wire_add_nil (op->reply);
}

void
hash_contains (collection_op_t *op)
{
    s_place_t place;
    s_open_lookup (op);
    for (uint32_t at = 0; at < op->count && op_is_sound (op); at++)
        wire_add_uint (op->reply, s_find (op->pages, op->args[at], &place));
}

void
hash_value_size (collection_op_t *op)
{
    s_place_t place;
    if (op_open (op))
        wire_add_uint (op->reply, s_find (op->pages, op->args[0], &place) ? place.value.size : 0);
}

static uint32_t
s_results_per_item (const collection_op_t *op)
{
    return (uint32_t) op_has (op, VARIANT_FIELDS) + op_has (op, VARIANT_VALUES);
}

static bool
s_reply_pair (collection_op_t *op, const s_pair_t *pair)
{
    return (!op_has (op, VARIANT_FIELDS) || op_reply_bytes (op, pair->field))
           && (!op_has (op, VARIANT_VALUES) || op_reply_bytes (op, pair->value));
}

void
hash_list (collection_op_t *op)
{
    tree_walk_t walk;
    tree_item_t items[TREE_WALK_BATCH];
    s_pair_t pair;
    if (!op_open (op))
        return;
    wire_add_array (op->reply, op_length (op) * s_results_per_item (op));
    tree_list_begin (&walk, op->pages, 0, op_length (op), false);
    for (uint32_t count; (count = tree_walk_read (&walk, items, TREE_WALK_BATCH));)
        for (uint32_t at = 0; at < count; at++)
            if (!s_split (op->pages, items[at].payload, &pair) || !s_reply_pair (op, &pair))
                return;
}

static bool
s_reply_field (collection_op_t *op, const tree_item_t *item, bool as_pair)
{
    s_pair_t pair;
    if (as_pair)
        wire_add_array (op->reply, 2);
    return s_split (op->pages, item->payload, &pair) && op_reply_bytes (op, pair.field)
           && (!as_pair || op_reply_bytes (op, pair.value));
}

void
hash_random_fields (collection_op_t *op)
{
    op_reply_random (op, op->command->type == COLLECTION_HASH ? "WITHVALUES" : NULL, s_reply_field);
}

//  A page never ends between equal hashes, because the cursor could not tell them apart.
void
hash_scan (collection_op_t *op)
{
    op_scan_t scan;
    tree_cursor_t cursor;
    tree_item_t item;
    s_pair_t pair;
    uint64_t last = 0, next = 0;
    if (!op_begin_scan (op, &scan))
        return;
    bool sorted = s_is_sorted (op->pages);
    if (!tree_seek_key (&cursor, op->pages, sorted ? scan.cursor : 0))
        return;
    for (uint64_t seen = 0; op_is_sound (op) && tree_read (&cursor, &item); seen++, tree_skip (&cursor)) {
        if (sorted && item.key != last && (seen >= scan.count || op->reply->size > op->reply_max / 2)) {
            next = item.key;
            break;
        }
        last = item.key;
        if (s_split (op->pages, item.payload, &pair) && op_scan_matches (op, &scan, pair.field)
            && (scan.only_names ? op_reply_bytes (op, pair.field) : s_reply_pair (op, &pair)))
            scan.results += scan.only_names ? 1 : s_results_per_item (op);
    }
    op_end_scan (op, &scan, next);
}

//  Raises *key_p to the lowest sort key at or above it in an unsorted hash. Returns false if there is none.
static bool
s_next_key (pages_t *pages, uint64_t *key_p)
{
    tree_cursor_t cursor;
    uint64_t key, lowest = UINT64_MAX;
    bool is_found = false;
    if (!tree_seek_key (&cursor, pages, 0))
        return false;
    for (; tree_peek (&cursor, &key); tree_skip (&cursor))
        if (key >= *key_p && key <= lowest) {
            lowest = key;
            is_found = true;
        }
    *key_p = lowest;
    return is_found;
}

//  The few items of an unsorted hash can refer to values of megabytes each, so they need pieces too. Reading
//  them by sort key keeps the cursor valid if the hash changes, or becomes sorted, between two pieces.
static uint32_t
s_read_unsorted_rows (pages_t *pages, uint64_t *cursor_p, size_t full, buf_t *out)
{
    tree_cursor_t cursor;
    tree_item_t item;
    s_pair_t pair;
    uint64_t key = *cursor_p;
    uint32_t count = 0;
    *cursor_p = 0;
    while (s_next_key (pages, &key) && tree_seek_key (&cursor, pages, 0)) {
        if (out->size >= full) {
            *cursor_p = key;
            break;
        }
        for (; tree_peek (&cursor, &item.key); tree_skip (&cursor))
            if (item.key == key && tree_read (&cursor, &item) && s_split (pages, item.payload, &pair)) {
                wire_add_bytes (out, pair.field);
                wire_add_bytes (out, pair.value);
                count++;
            }
        if (key++ == UINT64_MAX)
            break;
    }
    return count;
}

uint32_t
hash_read_rows (pages_t *pages, uint64_t *cursor_p, uint32_t most, size_t most_bytes, buf_t *out)
{
    tree_cursor_t cursor;
    tree_item_t item;
    s_pair_t pair;
    uint64_t last = 0;
    uint32_t count = 0;
    size_t full = out->size + most_bytes;
    bool is_sorted = s_is_sorted (pages);
    if (!is_sorted && head_may_have_nodes (bytes_of (pages_head (pages), HEAD_SIZE)))
        return s_read_unsorted_rows (pages, cursor_p, full, out);
    bool has_place = tree_seek_key (&cursor, pages, is_sorted ? *cursor_p : 0);
    *cursor_p = 0;
    for (; has_place && tree_read (&cursor, &item) && s_split (pages, item.payload, &pair); count++) {
        if (is_sorted && item.key != last && (count >= most || out->size >= full)) {
            *cursor_p = item.key;
            break;
        }
        last = item.key;
        wire_add_bytes (out, pair.field);
        wire_add_bytes (out, pair.value);
        tree_skip (&cursor);
    }
    return count;
}
