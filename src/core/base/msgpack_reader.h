//  msgpack_reader: a safe MessagePack reader. It does not copy or allocate, and never reads past the end; a
//  length or count that exceeds the remaining bytes is an error at once (msgpack-c allocates first:
//  msgpack-c#1013). msgpack-c is used for writing.
//  SPDX-License-Identifier: MPL-2.0
#ifndef MSGPACK_READER_H_INCLUDED
#define MSGPACK_READER_H_INCLUDED

#include <endian.h>
#include <string.h>

#include "bytes.h"

#define MP_DEPTH_MAX 16 // Maximum nesting

typedef struct {
    const uint8_t *at;
    const uint8_t *end;
} mp_reader_t;

typedef enum {
    MP_NIL,
    MP_BOOL,  // integer is 0 or 1
    MP_INT,   // integer; u64 too large for it: MP_UINT
    MP_UINT,  // integer holds the bits of a u64 above INT64_MAX
    MP_REAL,  // real
    MP_BYTES, // bin or str: bytes
    MP_EXT,   // bytes is the payload, integer the type
    MP_ARRAY, // integer is the number of elements, which follow
    MP_MAP    // integer is the number of pairs, which follow
} mp_kind_t;

typedef struct {
    mp_kind_t kind;
    int64_t integer;
    double real;
    bytes_t bytes;
} mp_token_t;

static inline mp_reader_t
mp_of (bytes_t bytes)
{
    return (mp_reader_t) { bytes.data, bytes.data + bytes.size };
}

static inline bool
mp_at_end (const mp_reader_t *self)
{
    return self->at == self->end;
}

//  Reads one token. False: incomplete, a count larger than the remaining bytes can hold, or the invalid byte
//  0xc1; the reader has not moved then.
bool
    mp_next (mp_reader_t *self, mp_token_t *token);

//  Skips one whole value. False: as mp_next, or nested deeper than MP_DEPTH_MAX.
bool
    mp_skip (mp_reader_t *self);

//  Skips one whole value and returns its encoding.
bool
    mp_raw (mp_reader_t *self, bytes_t *raw);

//  Converts a float to an integer, because languages with one number type send integers as floats. False: not
//  an integer, or too large.
bool
    mp_whole (double real, int64_t *integer);

//  Reads an unsigned integer; accepts a float with an integer value, but not nil.
bool
    mp_uint_slow (mp_reader_t *self, uint64_t *value);

//  The same, with a fast path for the unsigned formats.
static inline bool
mp_uint (mp_reader_t *self, uint64_t *value)
{
    const uint8_t *at = self->at;
    ptrdiff_t left = self->end - at;
    if (left < 1)
        return false;
    if (at[0] <= 0x7f) {
        *value = at[0];
        self->at += 1;
    } else if (at[0] == 0xcf && left >= 9) {
        *value = be64toh (bytes_load8 (at + 1));
        self->at += 9;
    } else if (at[0] == 0xce && left >= 5) {
        *value = be32toh (bytes_load4 (at + 1));
        self->at += 5;
    } else if (at[0] == 0xcd && left >= 3) {
        *value = (uint64_t) at[1] << 8 | at[2];
        self->at += 3;
    } else if (at[0] == 0xcc && left >= 2) {
        *value = at[1];
        self->at += 2;
    } else
        return mp_uint_slow (self, value);
    return true;
}

//  Reads bytes (bin or str).
bool
    mp_bytes_slow (mp_reader_t *self, bytes_t *bytes);
static inline bool
mp_bytes (mp_reader_t *self, bytes_t *bytes)
{
    const uint8_t *at = self->at;
    if (self->end - at < 2 || (at[0] != 0xc4 && (at[0] & 0xe0) != 0xa0)) // Not a short value or string
        return mp_bytes_slow (self, bytes);
    size_t size = at[0] == 0xc4 ? at[1] : at[0] & 0x1fu;
    at += at[0] == 0xc4 ? 2 : 1;
    if (size > (size_t) (self->end - at))
        return false;
    *bytes = bytes_of (at, size);
    self->at = at + size;
    return true;
}

//  Reads the header of an array or map; its elements or pairs follow.
bool
    mp_array (mp_reader_t *self, uint32_t *count);
bool
    mp_map (mp_reader_t *self, uint32_t *count);

#endif
