//  string_commands: see string_commands.h. Arguments are checked in the order that Redis checks them.
//  SPDX-License-Identifier: MPL-2.0
#include "string_commands.h"

#include <limits.h>

#include "base/string_patch.h"
#include "bitfield.h"
#include "collection_impl.h"
#include "hyperloglog.h"

#define S_WORD_BITS 64
#define S_FIRST_BIT 0x80U
#define S_SPARSE_EMPTY 18 // Bytes of an empty HyperLogLog
#define S_SPARSE_GROWTH 3 // The most bytes that an element adds to a sparse one

static bytes_t
s_value (const collection_op_t *op)
{
    return bytes_of (op->stored.value.data, op->stored.value.size);
}

static bool
s_fail_wrong_type (collection_op_t *op)
{
    op->status = ZGRID_WRONGTYPE;
    op->refusal = REFUSAL_NONE;
    op->error = COLLECTION_WRONG_TYPE;
    return false;
}

static bool
s_merge_counter (collection_op_t *op, hyperloglog_t *counter, bytes_t value)
{
    refusal_t reason = hyperloglog_merge (counter, value);
    return !reason || op_refuse (op, reason, NULL);
}

static bool
s_is_string (collection_op_t *op)
{
    return (!op->stored.is_collection && !op->stored.is_unswept_hash) || s_fail_wrong_type (op);
}

static int64_t
s_clamp (int64_t index, int64_t length, int64_t most)
{
    if (index < 0)
        index = index < -length ? 0 : index + length;
    return index < most ? index : most;
}

//  ------------------------------------------------------------------------------------------------
//  Substrings

void
string_length (collection_op_t *op)
{
    if (s_is_string (op))
        wire_add_uint (op->reply, s_value (op).size);
}

bytes_t
string_range (bytes_t value, int64_t first, int64_t last)
{
    int64_t size = (int64_t) value.size;
    int64_t start = s_clamp (first, size, size), end = s_clamp (last, size, size - 1) + 1;
    if (start >= end || (first < 0 && last < first))
        return bytes_str ("");
    return bytes_of (value.data + start, (size_t) (end - start));
}

void
string_get_range (collection_op_t *op)
{
    int64_t first, last;
    if (op_int (op, 0, &first) && op_int (op, 1, &last) && s_is_string (op))
        wire_add_bytes (op->reply, string_range (s_value (op), first, last));
}

//  ------------------------------------------------------------------------------------------------
//  Bitmaps

static bool
s_parse_offset (bytes_t word, int64_t *offset)
{
    return word_int (word, offset) && *offset >= 0 && *offset <= UINT32_MAX;
}

static bool
s_read_offset (collection_op_t *op, int64_t *offset)
{
    return s_parse_offset (op->args[0], offset)
           || op_reject (op, "bit offset is not an integer or out of range");
}

static bool
s_bit (bytes_t value, int64_t offset)
{
    size_t index = (size_t) (offset / CHAR_BIT);
    return index < value.size && value.data[index] & S_FIRST_BIT >> (uint64_t) offset % CHAR_BIT;
}

void
bitmap_get (collection_op_t *op)
{
    int64_t offset = 0;
    if (s_read_offset (op, &offset) && s_is_string (op))
        wire_add_uint (op->reply, s_bit (s_value (op), offset));
}

void
bitmap_set (collection_op_t *op)
{
    int64_t offset = 0;
    bool bit = bytes_is (op->args[1], "1");
    if (!s_read_offset (op, &offset)
        || !(bit || bytes_is (op->args[1], "0") || op_reject (op, "bit is not an integer or out of range"))
        || !s_is_string (op))
        return;
    bytes_t value = s_value (op);
    size_t index = (size_t) (offset / CHAR_BIT);
    bool old = s_bit (value, offset), grows = index >= value.size;
    wire_add_uint (op->reply, old);
    if (old == bit && !grows)
        return;
    uint8_t byte = grows ? 0 : value.data[index];
    if (old != bit)
        byte ^= (uint8_t) (S_FIRST_BIT >> offset % CHAR_BIT);
    string_patch_begin (op->patch, op->stored.value.version, grows ? index + 1 : value.size);
    string_patch_add (op->patch, index, bytes_of (&byte, 1));
}

typedef struct {
    int64_t first, last;
    int64_t unit; // In bits
} bit_range_t;

static const bit_range_t s_everything = { 0, -1, CHAR_BIT };

static bool
s_read_unit (collection_op_t *op, uint32_t index, bit_range_t *range)
{
    if (index >= op->count || word_is (op->args[index], "BYTE"))
        return true;
    range->unit = 1;
    return word_is (op->args[index], "BIT") || op_reject (op, COLLECTION_SYNTAX);
}

//  Converts a range to offsets of bits within the value. It is empty if `first` is above `last`.
static bit_range_t
s_resolve (bit_range_t range, bytes_t value)
{
    int64_t length = (int64_t) value.size * CHAR_BIT / range.unit;
    return (bit_range_t) { s_clamp (range.first, length, length) * range.unit,
                           (s_clamp (range.last, length, length - 1) + 1) * range.unit - 1, 1 };
}

static bool
s_starts_with_word (bit_range_t range)
{
    return range.first % CHAR_BIT == 0 && range.first + S_WORD_BITS - 1 <= range.last;
}

static uint64_t
s_count_ones (bytes_t value, bit_range_t range)
{
    uint64_t count = 0;
    while (range.first <= range.last)
        if (s_starts_with_word (range)) {
            count += (uint64_t) __builtin_popcountll (bytes_load8 (value.data + range.first / CHAR_BIT));
            range.first += S_WORD_BITS;
        } else
            count += s_bit (value, range.first++);
    return count;
}

void
bitmap_count (collection_op_t *op)
{
    bit_range_t range = s_everything;
    bool has_start = op->count > 0, has_end = op->count > 1;
    if (op->count > 3)
        op_reject (op, COLLECTION_SYNTAX);
    if (op->count > 3 || (has_start && !op_int (op, 0, &range.first))
        || (has_end && !op_int (op, 1, &range.last)) || !s_read_unit (op, 2, &range) || !s_is_string (op))
        return;
    if (!op->stored.exists || (range.first < 0 && range.last < range.first))
        wire_add_uint (op->reply, 0);
    else
        wire_add_uint (op->reply, s_count_ones (s_value (op), s_resolve (range, s_value (op))));
}

//  A range without an explicit end is followed by zeros.
static int64_t
s_find_bit (bytes_t value, bit_range_t range, bool bit, bool has_end)
{
    if (range.first > range.last)
        return -1;
    while (range.first <= range.last && s_bit (value, range.first) != bit) {
        bool skips_word = s_starts_with_word (range)
                          && bytes_load8 (value.data + range.first / CHAR_BIT) == (bit ? 0 : UINT64_MAX);
        range.first += skips_word ? S_WORD_BITS : 1;
    }
    return range.first <= range.last || (!bit && !has_end) ? range.first : -1;
}

void
bitmap_find (collection_op_t *op)
{
    bit_range_t range = s_everything;
    int64_t bit;
    bool has_start = op->count > 1, has_end = op->count > 2;
    if (!op_int (op, 0, &bit) || !(bit == 0 || bit == 1 || op_reject (op, "The bit argument must be 1 or 0."))
        || !s_is_string (op))
        return;
    if (!op->stored.exists)
        wire_add_int (op->reply, bit ? -1 : 0);
    else if (op->count > 4)
        op_reject (op, COLLECTION_SYNTAX);
    else if ((!has_start || op_int (op, 1, &range.first)) && s_read_unit (op, 3, &range)
             && (!has_end || op_int (op, 2, &range.last)))
        wire_add_int (op->reply, s_find_bit (s_value (op), s_resolve (range, s_value (op)), bit, has_end));
}

void
bitmap_fields (collection_op_t *op)
{
    bitfield_t command;
    const char *error = bitfield_parse (&command, op->args, op->count, op->command->access != ACCESS_READS);
    if (error)
        op_reject (op, error);
    else if (s_is_string (op))
        bitfield_execute (&command, s_value (op), op->stored.value.version, op->reply,
                          command.size ? op->patch : NULL);
}

//  ------------------------------------------------------------------------------------------------
//  HyperLogLogs

static bool
s_load (collection_op_t *op, hyperloglog_t *counter)
{
    hyperloglog_init (counter);
    return !op->stored.exists || (s_is_string (op) && s_merge_counter (op, counter, s_value (op)));
}

static void
s_save (collection_op_t *op, hyperloglog_t *counter)
{
    string_patch_between (op->patch, op->stored.value.version, s_value (op), hyperloglog_encode (counter));
}

static bool
s_has_header (const collection_op_t *op)
{
    return !op->stored.is_collection && hyperloglog_has_header (s_value (op));
}

void
distinct_add (collection_op_t *op)
{
    hyperloglog_t counter;
    bool has_changed = !op->stored.exists;
    if (op->count || !s_has_header (op)) {
        if (!s_load (op, &counter))
            return;
        for (uint32_t at = 0; at < op->count; at++)
            has_changed |= hyperloglog_add (&counter, op->args[at]);
        if (has_changed)
            s_save (op, &counter);
    }
    wire_add_uint (op->reply, has_changed);
}

void
distinct_merge (collection_op_t *op)
{
    hyperloglog_t counter;
    if (!s_load (op, &counter) || !s_merge_counter (op, &counter, op->args[0]))
        return;
    s_save (op, &counter);
    wire_add_nil (op->reply);
}

//  Unlike Redis, this does not cache its result in the string, because a read must add nothing to the log.
void
distinct_count (collection_op_t *op)
{
    hyperloglog_t counter;
    int64_t count;
    if (s_has_header (op) && hyperloglog_cached_count (s_value (op), &count))
        wire_add_int (op->reply, count);
    else if (s_load (op, &counter))
        wire_add_int (op->reply, hyperloglog_count (&counter));
}

//  ------------------------------------------------------------------------------------------------

static size_t
s_bitfield_size (bytes_t first, mp_reader_t rest)
{
    buf_t args = BUF_INIT;
    bitfield_t command;
    buf_add (&args, &first, sizeof first);
    for (bytes_t word; mp_bytes (&rest, &word);)
        buf_add (&args, &word, sizeof word);
    uint32_t count = (uint32_t) (args.size / sizeof first);
    bool is_valid = !args.failed && !bitfield_parse (&command, (const void *) args.data, count, true);
    buf_clear (&args);
    return is_valid ? command.size : 0;
}

size_t
string_command_size_after (value_t words, size_t size)
{
    mp_reader_t reader = mp_of (words.bytes);
    bytes_t name, first = bytes_str ("");
    uint32_t count;
    int64_t offset;
    if (!mp_array (&reader, &count) || !mp_bytes (&reader, &name)
        || (count > 1 && !mp_bytes (&reader, &first)))
        return size;
    size_t needed;
    if (word_is (name, "SETBIT"))
        needed = s_parse_offset (first, &offset) ? (size_t) (offset / CHAR_BIT) + 1 : 0;
    else if (word_is (name, "BITFIELD"))
        needed = s_bitfield_size (first, reader);
    else {
        needed = (size ? size : S_SPARSE_EMPTY)
                 + (word_is (name, "PFADD") ? (size_t) count * S_SPARSE_GROWTH : first.size);
        needed = needed > HYPERLOGLOG_SPARSE_MAX ? HYPERLOGLOG_DENSE_SIZE : needed;
    }
    return needed > size ? needed : size;
}
