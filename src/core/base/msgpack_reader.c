//  msgpack_reader: see msgpack_reader.h. The format is the MessagePack specification's, "Formats".
//  SPDX-License-Identifier: MPL-2.0
#include "msgpack_reader.h"

static inline uint64_t
s_be (const uint8_t *at, size_t size)
{
    uint64_t value = 0;
#pragma GCC unroll 8
    for (size_t i = 0; i < size; i++)
        value = value << 8 | at[i];
    return value;
}

static inline size_t
s_left (const mp_reader_t *self)
{
    return (size_t) (self->end - self->at);
}

//  Reads a header of 1 + width bytes with the number of bytes, elements or pairs that follow.
static bool
s_sized (mp_reader_t *self, mp_token_t *token, mp_kind_t kind, size_t width)
{
    if (s_left (self) < 1 + width)
        return false;
    uint64_t count = s_be (self->at + 1, width);
    size_t extra = kind == MP_EXT ? 1 : 0; // The type byte
    size_t left = s_left (self) - 1 - width;
    //  Each element takes at least one byte, each pair two
    if ((kind == MP_MAP ? count * 2 : count + extra) > left)
        return false;
    token->kind = kind;
    token->integer = (int64_t) count;
    self->at += 1 + width;
    if (kind == MP_EXT)
        token->integer = (int8_t) *self->at++;
    if (kind == MP_BYTES || kind == MP_EXT) {
        token->bytes = bytes_of (self->at, (size_t) count);
        self->at += count;
    }
    return true;
}

//  Reads a header with the count in its first byte.
static bool
s_fixed (mp_reader_t *self, mp_token_t *token, mp_kind_t kind, size_t count)
{
    if ((kind == MP_MAP ? count * 2 : count) > s_left (self) - 1)
        return false;
    token->kind = kind;
    token->integer = (int64_t) count;
    self->at++;
    if (kind == MP_BYTES) {
        token->bytes = bytes_of (self->at, count);
        self->at += count;
    }
    return true;
}

static bool
s_number (mp_reader_t *self, mp_token_t *token, uint8_t head)
{
    static const uint8_t s_width[] = { 4, 8, 1, 2, 4, 8, 1, 2, 4, 8 }; // 0xca … 0xd3
    size_t width = s_width[head - 0xca];
    if (s_left (self) < 1 + width)
        return false;
    //  With a constant width, the compiler reads the number with one instruction.
    uint64_t bits = width == 8 ? s_be (self->at + 1, 8) : s_be (self->at + 1, width);
    self->at += 1 + width;
    token->kind = MP_INT;
    if (head == 0xca) {
        uint32_t half = (uint32_t) bits;
        float real;
        memcpy (&real, &half, sizeof real);
        token->kind = MP_REAL;
        token->real = real;
    } else if (head == 0xcb) {
        token->kind = MP_REAL;
        memcpy (&token->real, &bits, sizeof bits);
    } else if (head <= 0xcf) {
        token->kind = bits > INT64_MAX ? MP_UINT : MP_INT;
        token->integer = (int64_t) bits;
    } else {
        unsigned shift = (unsigned) (64 - 8 * width); // Sign-extends
        token->integer = (int64_t) (bits << shift) >> shift;
    }
    return true;
}

static bool
s_fixext (mp_reader_t *self, mp_token_t *token, size_t size)
{
    if (s_left (self) < 2 + size)
        return false;
    token->kind = MP_EXT;
    token->integer = (int8_t) self->at[1];
    token->bytes = bytes_of (self->at + 2, size);
    self->at += 2 + size;
    return true;
}

bool
mp_next (mp_reader_t *self, mp_token_t *token)
{
    if (self->at == self->end)
        return false;
    uint8_t head = *self->at;
    if (head <= 0x7f || head >= 0xe0) {
        token->kind = MP_INT;
        token->integer = (int8_t) head;
        self->at++;
        return true;
    }
    if (head <= 0x8f)
        return s_fixed (self, token, MP_MAP, head & 0x0f);
    if (head <= 0x9f)
        return s_fixed (self, token, MP_ARRAY, head & 0x0f);
    if (head <= 0xbf)
        return s_fixed (self, token, MP_BYTES, head & 0x1f);
    if (head >= 0xca && head <= 0xd3)
        return s_number (self, token, head);
    switch (head) {
        case 0xc0:
            token->kind = MP_NIL;
            self->at++;
            return true;
        case 0xc2:
        case 0xc3:
            token->kind = MP_BOOL;
            token->integer = head & 1;
            self->at++;
            return true;
        case 0xc4:
        case 0xd9:
            return s_sized (self, token, MP_BYTES, 1);
        case 0xc5:
        case 0xda:
            return s_sized (self, token, MP_BYTES, 2);
        case 0xc6:
        case 0xdb:
            return s_sized (self, token, MP_BYTES, 4);
        case 0xc7:
            return s_sized (self, token, MP_EXT, 1);
        case 0xc8:
            return s_sized (self, token, MP_EXT, 2);
        case 0xc9:
            return s_sized (self, token, MP_EXT, 4);
        case 0xd4:
        case 0xd5:
        case 0xd6:
        case 0xd7:
        case 0xd8:
            return s_fixext (self, token, (size_t) 1 << (head - 0xd4));
        case 0xdc:
            return s_sized (self, token, MP_ARRAY, 2);
        case 0xdd:
            return s_sized (self, token, MP_ARRAY, 4);
        case 0xde:
            return s_sized (self, token, MP_MAP, 2);
        case 0xdf:
            return s_sized (self, token, MP_MAP, 4);
        default: // 0xc1 is invalid
            return false;
    }
}

//  Returns the size of a common value without elements, or 0 for any other. It may exceed `left`, which is at
//  least 1.
static inline size_t
s_scalar_size (const uint8_t *at, size_t left)
{
    if ((*at & 0xe0) == 0xa0) // A short string
        return 1 + (*at & 0x1fu);
    if (*at == 0xc4 && left >= 2) // A short binary value
        return 2u + at[1];
    if (*at >= 0xcc && *at <= 0xcf) // An unsigned integer
        return 1 + (1u << (*at - 0xcc));
    if (*at == 0xcb) // A double
        return 9;
    return *at < 0x80 || *at == 0xc0 || *at == 0xc2 || *at == 0xc3; // A small number, nil or a Boolean
}

bool
mp_skip (mp_reader_t *self)
{
    uint64_t outer[MP_DEPTH_MAX], values = 1; // Still to be skipped at each outer depth, and at this one
    int depth = 0;
    const uint8_t *at = self->at, *end = self->end;
    while (values || depth) {
        if (!values) {
            values = outer[--depth];
            continue;
        }
        values--;
        size_t left = (size_t) (end - at), size = left ? s_scalar_size (at, left) : 1;
        if (size > left)
            return false;
        if (size) {
            at += size;
            continue;
        }
        mp_reader_t rest = { at, end };
        mp_token_t token;
        if (!mp_next (&rest, &token))
            return false;
        at = rest.at;
        if (token.kind == MP_ARRAY || token.kind == MP_MAP) {
            if (depth == MP_DEPTH_MAX)
                return false;
            outer[depth++] = values;
            values = (uint64_t) token.integer * (token.kind == MP_MAP ? 2 : 1);
        }
    }
    self->at = at;
    return true;
}

bool
mp_raw (mp_reader_t *self, bytes_t *raw)
{
    const uint8_t *start = self->at;
    if (!mp_skip (self))
        return false;
    *raw = bytes_of (start, (size_t) (self->at - start));
    return true;
}

bool
mp_whole (double real, int64_t *integer)
{
    if (!(real >= -0x1p63 && real < 0x1p63) || real != (double) (int64_t) real)
        return false;
    *integer = (int64_t) real;
    return true;
}

bool
mp_uint_slow (mp_reader_t *self, uint64_t *value)
{
    const uint8_t *before = self->at;
    mp_token_t token;
    bool read = mp_next (self, &token);
    if (read && ((token.kind == MP_INT && token.integer >= 0) || token.kind == MP_UINT)) {
        *value = (uint64_t) token.integer;
        return true;
    }
    if (read && token.kind == MP_REAL && mp_whole (token.real, &token.integer) && token.integer >= 0) {
        *value = (uint64_t) token.integer;
        return true;
    }
    self->at = before;
    return false;
}

bool
mp_bytes_slow (mp_reader_t *self, bytes_t *bytes)
{
    const uint8_t *before = self->at;
    mp_token_t token;
    if (mp_next (self, &token) && token.kind == MP_BYTES) {
        *bytes = token.bytes;
        return true;
    }
    self->at = before;
    return false;
}

static bool
s_container (mp_reader_t *self, mp_kind_t kind, uint32_t *count)
{
    const uint8_t *before = self->at;
    mp_token_t token;
    if (!mp_at_end (self) && (*before & 0xf0) == (kind == MP_MAP ? 0x80 : 0x90)
            ? s_fixed (self, &token, kind, *before & 0x0fu)
            : mp_next (self, &token) && token.kind == kind) {
        *count = (uint32_t) token.integer;
        return true;
    }
    self->at = before;
    return false;
}

bool
mp_array (mp_reader_t *self, uint32_t *count)
{
    return s_container (self, MP_ARRAY, count);
}

bool
mp_map (mp_reader_t *self, uint32_t *count)
{
    return s_container (self, MP_MAP, count);
}
