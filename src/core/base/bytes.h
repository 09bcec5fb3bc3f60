//  bytes: a pointer and size that refer to bytes owned by others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BYTES_H_INCLUDED
#define BYTES_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

typedef struct {
    const uint8_t *data; // May be NULL if size is 0
    size_t size;
} bytes_t;

static inline bytes_t
bytes_of (const void *data, size_t size)
{
    return (bytes_t) { (const uint8_t *) data, size };
}

static inline bytes_t
bytes_str (const char *text)
{
    return (bytes_t) { (const uint8_t *) text, text ? strlen (text) : 0 };
}

static inline uint64_t
bytes_load8 (const uint8_t *at)
{
    uint64_t word;
    memcpy (&word, at, sizeof word);
    return word;
}

static inline uint32_t
bytes_load4 (const uint8_t *at)
{
    uint32_t word;
    memcpy (&word, at, sizeof word);
    return word;
}

//  Names and keys are short: comparing them inline beats a call. The last word overlaps the previous one.
static inline bool
bytes_equal (bytes_t a, bytes_t b)
{
    size_t size = a.size;
    if (size != b.size)
        return false;
    if (size > 64)
        return memcmp (a.data, b.data, size) == 0;
    if (size >= 8) {
        for (size_t at = 0; at + 8 < size; at += 8)
            if (bytes_load8 (a.data + at) != bytes_load8 (b.data + at))
                return false;
        return bytes_load8 (a.data + size - 8) == bytes_load8 (b.data + size - 8);
    }
    if (size >= 4)
        return bytes_load4 (a.data) == bytes_load4 (b.data)
               && bytes_load4 (a.data + size - 4) == bytes_load4 (b.data + size - 4);
    for (size_t at = 0; at < size; at++)
        if (a.data[at] != b.data[at])
            return false;
    return true;
}

static inline bool
bytes_is (bytes_t bytes, const char *text)
{
    return bytes_equal (bytes, bytes_str (text));
}

//  Orders like memcmp. A prefix comes before the longer bytes.
static inline int
bytes_compare (bytes_t a, bytes_t b)
{
    size_t size = a.size < b.size ? a.size : b.size;
    int order = size ? memcmp (a.data, b.data, size) : 0;
    return order ? order : (a.size > b.size) - (a.size < b.size);
}

//  Orders 64-bit numbers for qsort.
static inline int
bytes_compare8 (const void *a, const void *b)
{
    return (bytes_load8 (a) > bytes_load8 (b)) - (bytes_load8 (a) < bytes_load8 (b));
}

//  Returns what follows the first `size` bytes, which must exist.
static inline bytes_t
bytes_after (bytes_t bytes, size_t size)
{
    return bytes_of (bytes.data + size, bytes.size - size);
}

//  Copies the first `size` bytes and removes them. Returns false if there are fewer.
static inline bool
bytes_take (bytes_t *bytes, void *to, size_t size)
{
    if (bytes->size < size)
        return false;
    memcpy (to, bytes->data, size);
    *bytes = bytes_after (*bytes, size);
    return true;
}

//  Removes the prefix. Returns false, and changes nothing, if the bytes do not start with it.
static inline bool
bytes_strip_prefix (bytes_t *bytes, const char *prefix)
{
    size_t size = strlen (prefix);
    if (bytes->size < size || memcmp (bytes->data, prefix, size) != 0)
        return false;
    *bytes = bytes_after (*bytes, size);
    return true;
}

static inline bool
bytes_has_prefix (bytes_t bytes, const char *prefix)
{
    return bytes_strip_prefix (&bytes, prefix);
}

//  Returns the part before the first separator, or everything, and removes that part and the separator.
static inline bytes_t
bytes_cut (bytes_t *bytes, int separator)
{
    const uint8_t *found = bytes->size ? memchr (bytes->data, separator, bytes->size) : NULL;
    bytes_t part = bytes_of (bytes->data, found ? (size_t) (found - bytes->data) : bytes->size);
    *bytes = bytes_after (*bytes, part.size + (found != NULL));
    return part;
}

#endif
