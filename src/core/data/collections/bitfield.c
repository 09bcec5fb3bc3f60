//  bitfield: see bitfield.h.
//  SPDX-License-Identifier: MPL-2.0
#include "bitfield.h"

#include <stdckdint.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/string_patch.h"
#include "collection_impl.h"

#define S_WORD_SIZE sizeof (uint64_t)
#define S_WORD_BITS 64
#define S_OFFSET_LIMIT (INT64_C (1) << 32) // The bits in Redis's longest string

typedef enum { S_GET, S_SET, S_INCRBY, S_OVERFLOW } s_action_t;
typedef enum { S_WRAP, S_SATURATE, S_FAIL } s_overflow_t;

//  One subcommand
typedef struct {
    s_action_t action;
    s_overflow_t overflow; // Carries over to the following subcommands
    bool is_signed;
    unsigned width;
    uint64_t offset;
    int64_t operand;
} s_step_t;

static bool
s_writes (const s_step_t *step)
{
    return step->action == S_SET || step->action == S_INCRBY;
}

//  ------------------------------------------------------------------------------------------------
//  Arguments. The parsers return an error message, or NULL.

static const char *
s_parse_field (bytes_t type, bytes_t offset, s_step_t *step)
{
    int64_t width, position;
    step->is_signed = type.size && type.data[0] == 'i';
    if (!type.size || (!step->is_signed && type.data[0] != 'u')
        || !word_int (bytes_of (type.data + 1, type.size - 1), &width) || width < 1
        || width > (step->is_signed ? 64 : 63))
        return "Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";
    bool is_index = offset.size && offset.data[0] == '#';
    if (!word_int (is_index ? bytes_of (offset.data + 1, offset.size - 1) : offset, &position) || position < 0
        || position >= S_OFFSET_LIMIT || (is_index && position * width >= S_OFFSET_LIMIT))
        return "bit offset is not an integer or out of range";
    step->width = (unsigned) width;
    step->offset = (uint64_t) (is_index ? position * width : position);
    return NULL;
}

//  Parses the subcommand at argument *next, and moves past it.
static const char *
s_parse_step (const bitfield_t *self, uint32_t *next, s_step_t *step)
{
    static const char *const actions[] = { "GET", "SET", "INCRBY", "OVERFLOW" };
    static const uint32_t lengths[] = { 3, 4, 4, 2 };
    static const char *const overflows[] = { "WRAP", "SAT", "FAIL" };
    const bytes_t *args = self->args + *next;
    step->action = S_GET;
    while (step->action < S_OVERFLOW && !word_is (args[0], actions[step->action]))
        step->action++;
    *next += lengths[step->action];
    if (!word_is (args[0], actions[step->action]) || *next > self->count)
        return COLLECTION_SYNTAX;
    if (step->action == S_OVERFLOW) {
        for (step->overflow = S_WRAP; step->overflow <= S_FAIL; step->overflow++)
            if (word_is (args[1], overflows[step->overflow]))
                return NULL;
        return "Invalid OVERFLOW type specified";
    }
    const char *error = s_parse_field (args[1], args[2], step);
    if (!error && s_writes (step) && !word_int (args[3], &step->operand))
        return "value is not an integer or out of range";
    return error;
}

const char *
bitfield_parse (bitfield_t *self, const bytes_t *args, uint32_t count, bool may_write)
{
    s_step_t step = { .overflow = S_WRAP };
    *self = (bitfield_t) { .args = args, .count = count };
    for (uint32_t next = 0; next < count;) {
        const char *error = s_parse_step (self, &next, &step);
        if (error)
            return error;
        self->results += step.action != S_OVERFLOW;
        size_t end = (size_t) ((step.offset + step.width + 7) / 8);
        if (s_writes (&step) && end > self->size)
            self->size = end;
    }
    return self->size && !may_write ? "BITFIELD_RO only supports the GET subcommand" : NULL;
}

//  Moves to the next subcommand that has a field. Returns false at the end.
static bool
s_next_field (const bitfield_t *self, uint32_t *next, s_step_t *step)
{
    while (*next < self->count && !s_parse_step (self, next, step))
        if (step->action != S_OVERFLOW)
            return true;
    return false;
}

//  ------------------------------------------------------------------------------------------------
//  Words. Subcommands must see each other's writes before the string changes, so they work on copies of the
//  words that they touch. These are sorted, so the two words of a field that spans a boundary are adjacent.

typedef struct {
    size_t offset; // In bytes
    uint8_t bytes[S_WORD_SIZE];
} word_t;

static size_t
s_word_offset (uint64_t bit)
{
    return (size_t) (bit / S_WORD_BITS * S_WORD_SIZE);
}

//  Bytes beyond the end of the value are zero.
static word_t
s_read_word (bytes_t value, size_t offset)
{
    word_t word = { .offset = offset };
    for (size_t at = 0; at < S_WORD_SIZE && offset + at < value.size; at++)
        word.bytes[at] = value.data[offset + at];
    return word;
}

static int
s_by_offset (const void *one, const void *other)
{
    size_t left = ((const word_t *) one)->offset, right = ((const word_t *) other)->offset;
    return left < right ? -1 : left > right;
}

//  `words` has room for two words per field. Returns the number of distinct ones.
static size_t
s_copy_words (const bitfield_t *self, bytes_t value, word_t *words)
{
    s_step_t step = { .overflow = S_WRAP };
    size_t count = 0, distinct = 0;
    for (uint32_t next = 0; s_next_field (self, &next, &step);) {
        words[count++].offset = s_word_offset (step.offset);
        words[count++].offset = s_word_offset (step.offset + step.width - 1);
    }
    qsort (words, count, sizeof *words, s_by_offset);
    for (size_t at = 0; at < count; at++)
        if (distinct == 0 || words[at].offset != words[distinct - 1].offset)
            words[distinct++] = s_read_word (value, words[at].offset);
    return distinct;
}

//  The byte that holds a bit of a field, given the field's first word.
static uint8_t *
s_byte_of (word_t *first, uint64_t bit)
{
    size_t index = (size_t) (bit / 8) - first->offset;
    return &first[index / S_WORD_SIZE].bytes[index % S_WORD_SIZE];
}

//  ------------------------------------------------------------------------------------------------
//  Fields

static int64_t
s_maximum (const s_step_t *step)
{
    return (int64_t) ((UINT64_C (1) << (step->width - step->is_signed)) - 1);
}

//  The number that the lowest bits represent in this field.
static int64_t
s_wrap (const s_step_t *step, uint64_t bits)
{
    uint64_t magnitude = (uint64_t) s_maximum (step);
    return (int64_t) (step->is_signed && bits & (magnitude + 1) ? bits | ~magnitude : bits & magnitude);
}

static int64_t
s_load (const s_step_t *step, word_t *first)
{
    uint64_t bits = 0;
    for (uint64_t bit = step->offset; bit < step->offset + step->width; bit++)
        bits = bits << 1 | ((*s_byte_of (first, bit) & 0x80U >> bit % 8) != 0);
    return s_wrap (step, bits);
}

static void
s_store (const s_step_t *step, word_t *first, int64_t number)
{
    uint64_t bits = (uint64_t) number;
    for (uint64_t bit = step->offset + step->width; bit-- > step->offset; bits >>= 1) {
        unsigned mask = 0x80U >> bit % 8;
        uint8_t *byte = s_byte_of (first, bit);
        *byte = (uint8_t) (bits & 1 ? *byte | mask : *byte & ~mask);
    }
}

//  Computes what SET or INCRBY stores. Returns false if that does not fit and the step is to fail.
static bool
s_calculate (const s_step_t *step, int64_t old, int64_t *result)
{
    int64_t maximum = s_maximum (step), minimum = step->is_signed ? -maximum - 1 : 0;
    bool overflowed = ckd_add (result, step->action == S_SET ? 0 : old, step->operand);
    if (!overflowed && *result >= minimum && *result <= maximum)
        return true;
    //  For Redis, a negative number in an unsigned SET is a very large one
    bool too_large = step->operand > 0 || (step->action == S_SET && !step->is_signed);
    *result = step->overflow == S_WRAP ? s_wrap (step, (uint64_t) *result) : too_large ? maximum : minimum;
    return step->overflow != S_FAIL;
}

static void
s_execute_step (const s_step_t *step, word_t *first, buf_t *reply)
{
    int64_t old = s_load (step, first), result;
    if (!s_writes (step))
        wire_add_int (reply, old);
    else if (s_calculate (step, old, &result)) {
        s_store (step, first, result);
        wire_add_int (reply, step->action == S_SET ? old : result);
    } else
        wire_add_nil (reply);
}

void
bitfield_execute (const bitfield_t *self, bytes_t value, uint64_t version, buf_t *reply, buf_t *patch)
{
    word_t *words = mem_alloc ((2 * (size_t) self->results + 1) * sizeof *words);
    if (!words) {
        reply->failed = true;
        return;
    }
    size_t count = s_copy_words (self, value, words),
           size = self->size > value.size ? self->size : value.size;
    s_step_t step = { .overflow = S_WRAP };
    wire_add_array (reply, self->results);
    for (uint32_t next = 0; s_next_field (self, &next, &step);) {
        const word_t wanted = { .offset = s_word_offset (step.offset) };
        s_execute_step (&step, bsearch (&wanted, words, count, sizeof *words, s_by_offset), reply);
    }
    if (size > value.size) // As in Redis, even a write that fails extends the string
        string_patch_begin (patch, version, size);
    for (const word_t *word = words; patch && word < words + count; word++) {
        const word_t old = s_read_word (value, word->offset);
        if (memcmp (old.bytes, word->bytes, S_WORD_SIZE) == 0)
            continue;
        if (patch->size == 0)
            string_patch_begin (patch, version, size);
        size_t left = size - word->offset;
        string_patch_add (patch, word->offset,
                          bytes_of (word->bytes, left < S_WORD_SIZE ? left : S_WORD_SIZE));
    }
    mem_free (words);
}
