//  wire_reply: decodes and encodes replies and their meta.
//  SPDX-License-Identifier: MPL-2.0
#include "wire.h"

#include <zgrid_error.h>
#include "wire_impl.h"

#define S_TAIL_ROOM 16 // For the version and an empty meta

static void
s_times (msgpack_packer *packer, const meta_t *meta)
{
    if (meta->given & META_at) {
        wire_pack_str (packer, "at");
        msgpack_pack_uint64 (packer, meta->at);
    }
    if (meta->given & META_clock) {
        wire_pack_str (packer, "clock");
        msgpack_pack_uint64 (packer, meta->clock);
    }
}

static void
s_error (msgpack_packer *packer, const meta_t *meta)
{
    if (meta->given & META_error) {
        wire_pack_str (packer, "error");
        wire_pack_text (packer, meta->error);
    }
    if (meta->given & META_refusal) {
        wire_pack_str (packer, "refusal");
        msgpack_pack_uint8 (packer, meta->refusal);
    }
}

//  Appends the meta map.
static void
s_meta (msgpack_packer *packer, buf_t *out, const meta_t *meta)
{
    msgpack_pack_map (packer, (size_t) __builtin_popcount (meta->given));
    if (meta->given & (META_error | META_refusal))
        s_error (packer, meta);
    if (meta->given & META_ttl) {
        wire_pack_str (packer, "ttl");
        msgpack_pack_int64 (packer, meta->ttl);
    }
    if (meta->given & META_cursor) {
        wire_pack_str (packer, "cursor");
        msgpack_pack_uint64 (packer, meta->cursor);
    }
    if (meta->given & META_retry) {
        wire_pack_str (packer, "retry");
        msgpack_pack_uint64 (packer, meta->retry);
    }
    if (meta->given & META_epoch) {
        wire_pack_str (packer, "epoch");
        msgpack_pack_uint64 (packer, meta->epoch);
    }
    if (meta->given & META_owner) {
        wire_pack_str (packer, "owner");
        wire_pack_text (packer, meta->owner);
    }
    if (meta->given & META_missed) {
        wire_pack_str (packer, "missed");
        buf_add (out, meta->missed.data, meta->missed.size);
    }
    if (meta->given & META_dropped) {
        wire_pack_str (packer, "dropped");
        msgpack_pack_true (packer);
    }
    if (meta->given & META_park) {
        wire_pack_str (packer, "park");
        msgpack_pack_true (packer);
    }
    if (meta->given & META_claimed) {
        wire_pack_str (packer, "claimed");
        msgpack_pack_true (packer);
    }
    if (meta->given & META_seq) {
        wire_pack_str (packer, "seq");
        msgpack_pack_uint64 (packer, meta->seq);
    }
    if (meta->given & META_attempts) {
        wire_pack_str (packer, "attempts");
        msgpack_pack_uint64 (packer, meta->attempts);
    }
    if (meta->given & META_reason) {
        wire_pack_str (packer, "reason");
        wire_pack_text (packer, meta->reason);
    }
    if (meta->given & META_age) {
        wire_pack_str (packer, "age");
        msgpack_pack_uint64 (packer, meta->age);
    }
    if (meta->given & META_ignored) {
        wire_pack_str (packer, "ignored");
        buf_add (out, meta->ignored.data, meta->ignored.size);
    }
    s_times (packer, meta);
}

static void
s_head (msgpack_packer *packer, uint64_t id, unsigned status)
{
    msgpack_pack_array (packer, 5);
    msgpack_pack_uint64 (packer, id);
    msgpack_pack_uint32 (packer, status);
}

static void
s_tail (msgpack_packer *packer, buf_t *out, uint64_t version, const meta_t *meta)
{
    msgpack_pack_uint64 (packer, version);
    if (meta && meta->given)
        s_meta (packer, out, meta);
    else
        msgpack_pack_nil (packer);
}

//  Encodes a reply without meta whose value is nil, bytes or an integer that is not negative.
static void
s_plain (buf_t *out, uint64_t id, unsigned status, const value_t *value, uint64_t version)
{
    size_t size = value->kind == VALUE_BYTES ? value->bytes.size : 0;
    if (!buf_reserve (out, 4 * WIRE_HEAD_MAX + 2 + size))
        return;
    uint8_t *at = out->data + out->size;
    *at++ = 0x95; // Array of 5
    at = wire_poke_uint (at, id);
    at = wire_poke_uint (at, status);
    if (value->kind == VALUE_BYTES)
        at = wire_poke_bytes (at, value->bytes);
    else if (value->kind == VALUE_INT)
        at = wire_poke_uint (at, (uint64_t) value->integer);
    else
        *at++ = 0xc0;
    at = wire_poke_uint (at, version);
    *at++ = 0xc0;
    out->size = (size_t) (at - out->data);
}

void
wire_reply (buf_t *out, uint64_t id, unsigned status, value_t value, uint64_t version, const meta_t *meta)
{
    bool is_plain = value.kind == VALUE_BYTES ? value.bytes.size <= UINT32_MAX
                    : value.kind == VALUE_INT ? value.integer >= 0
                                              : value.kind == VALUE_NIL;
    if (is_plain && !(meta && meta->given)) {
        s_plain (out, id, status, &value, version);
        return;
    }
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    s_head (&packer, id, status);
    wire_pack_value (&packer, out, value);
    s_tail (&packer, out, version, meta);
}

void
wire_reply_and_discard (buf_t *out, uint64_t id, buf_t *tree, uint64_t version)
{
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    s_head (&packer, id, ZGRID_OK);
    (void) buf_reserve (out, tree->size + S_TAIL_ROOM);
    buf_add_and_release (out, buf_bytes (tree));
    buf_discard (tree);
    s_tail (&packer, out, version, NULL);
}

void
wire_add_bytes (buf_t *out, bytes_t bytes)
{
    if (!buf_reserve (out, WIRE_HEAD_MAX + bytes.size))
        return;
    uint8_t *body = wire_poke_bytes_head (out->data + out->size, bytes.size);
    out->size = (size_t) (body - out->data) + bytes.size;
    wire_poke_body (body, bytes);
}

void
wire_add_uint (buf_t *out, uint64_t number)
{
    if (buf_reserve (out, WIRE_HEAD_MAX))
        out->size = (size_t) (wire_poke_uint (out->data + out->size, number) - out->data);
}

//  Appends a type byte and the lowest `width` bytes of a number.
static inline void
s_add_head (buf_t *out, uint8_t type, uint64_t number, unsigned width)
{
    if (buf_reserve (out, 1 + width))
        out->size = (size_t) (wire_poke_big (out->data + out->size, type, number, width) - out->data);
}

void
wire_add_int (buf_t *out, int64_t number)
{
    if (number >= 0)
        wire_add_uint (out, (uint64_t) number);
    else if (number >= -32)
        s_add_head (out, (uint8_t) number, 0, 0);
    else {
        unsigned order = number >= INT8_MIN ? 0 : number >= INT16_MIN ? 1 : number >= INT32_MIN ? 2 : 3;
        s_add_head (out, (uint8_t) (0xd0 + order), (uint64_t) number, 1u << order);
    }
}

void
wire_add_real (buf_t *out, double number)
{
    s_add_head (out, 0xcb, bytes_load8 ((const uint8_t *) &number), sizeof number);
}

void
wire_add_nil (buf_t *out)
{
    s_add_head (out, 0xc0, 0, 0);
}

void
wire_add_str (buf_t *out, bytes_t text)
{
    if (text.size <= UINT8_MAX) {
        if (buf_reserve (out, WIRE_HEAD_MAX + text.size))
            out->size = (size_t) (wire_poke_text (out->data + out->size, text) - out->data);
        return;
    }
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    wire_pack_text (&packer, text);
}

//  Arrays and maps have one type byte that includes a small count, and two others for 16 and 32 bits.
static inline void
s_add_container (buf_t *out, uint8_t small_type, uint8_t type16, uint32_t count)
{
    if (count < 16)
        s_add_head (out, (uint8_t) (small_type | count), 0, 0);
    else if (count <= UINT16_MAX)
        s_add_head (out, type16, count, 2);
    else
        s_add_head (out, (uint8_t) (type16 + 1), count, 4);
}

void
wire_add_array (buf_t *out, uint32_t count)
{
    s_add_container (out, 0x90, 0xdc, count);
}

void
wire_add_map (buf_t *out, uint32_t pairs)
{
    s_add_container (out, 0x80, 0xde, pairs);
}

void
wire_reply_array (buf_t *out, uint64_t id, uint32_t count, bytes_t encoded, const meta_t *meta)
{
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    s_head (&packer, id, 0);
    msgpack_pack_array (&packer, count);
    buf_add (out, encoded.data, encoded.size);
    s_tail (&packer, out, 0, meta);
}

void
wire_reply_error (buf_t *out, uint64_t id, unsigned status, const char *text)
{
    meta_t meta = { .given = text ? META_error : 0, .error = bytes_str (text) };
    wire_reply (out, id, status, value_nil (), 0, &meta);
}

void
wire_reply_text (const reply_t *reply, char text[WIRE_ERROR_MAX])
{
    meta_t meta;
    bool told = meta_decode (reply->meta, &meta) && meta.given & META_error;
    size_t size = told ? meta.error.size : 0;
    size = size < WIRE_ERROR_MAX ? size : WIRE_ERROR_MAX - 1;
    if (size)
        memcpy (text, meta.error.data, size);
    text[size] = 0;
}

//  Fast path for nearly all replies: five elements, with bytes or no value, and without meta. False: another
//  format; the reader has not moved.
static bool
s_plain_reply (mp_reader_t *reader, reply_t *reply)
{
    mp_reader_t walk = *reader;
    uint64_t status;
    if (mp_at_end (&walk) || *walk.at++ != 0x95 || !mp_uint (&walk, &reply->id) || !mp_uint (&walk, &status)
        || status > UINT16_MAX || mp_at_end (&walk))
        return false;
    reply->value = value_nil ();
    if (*walk.at == 0xc0)
        walk.at++;
    else if (mp_bytes (&walk, &reply->value.bytes))
        reply->value.kind = VALUE_BYTES;
    else
        return false;
    if (!mp_uint (&walk, &reply->version) || mp_at_end (&walk) || *walk.at++ != 0xc0)
        return false;
    reply->status = (unsigned) status;
    reply->meta = bytes_of (NULL, 0);
    reader->at = walk.at;
    return true;
}

wire_step_t
wire_next_reply (mp_reader_t *reader, reply_t *reply)
{
    if (s_plain_reply (reader, reply))
        return WIRE_RECORD;
    *reply = (reply_t) { .value = { .kind = VALUE_NIL } };
    if (mp_at_end (reader))
        return WIRE_END;
    uint32_t count;
    uint64_t status = 0;
    if (!mp_array (reader, &count) || count < 2 || count > 16 || !mp_uint (reader, &reply->id)
        || !mp_uint (reader, &status) || status > UINT16_MAX)
        return WIRE_BROKEN;
    reply->status = (unsigned) status;
    for (uint32_t at = 2; at < count; at++) {
        bool read = at == 2   ? wire_value (reader, &reply->value)
                    : at == 3 ? mp_uint (reader, &reply->version)
                    : at == 4 ? mp_raw (reader, &reply->meta)
                              : mp_skip (reader);
        if (!read)
            return WIRE_BROKEN;
    }
    if (reply->meta.size == 1 && reply->meta.data[0] == 0xc0) // nil
        reply->meta.size = 0;
    return WIRE_RECORD;
}

//  A number that does not fit into meta_t stands for no particular reason.
static bool
s_read_refusal (mp_reader_t *reader, meta_t *meta)
{
    uint64_t number;
    if (!mp_uint (reader, &number))
        return false;
    meta->given |= META_refusal;
    meta->refusal = number <= UINT8_MAX ? (uint8_t) number : 0;
    return true;
}

//  Decodes one pair of the meta map.
static bool
s_pair (mp_reader_t *reader, meta_t *meta, bytes_t name)
{
    mp_token_t token;
    if (bytes_is (name, "error")) {
        meta->given |= META_error;
        return mp_bytes (reader, &meta->error);
    }
    if (bytes_is (name, "ttl")) {
        meta->given |= META_ttl;
        bool read = mp_next (reader, &token) && token.kind == MP_INT;
        meta->ttl = read ? token.integer : 0;
        return read;
    }
    if (bytes_is (name, "cursor")) {
        meta->given |= META_cursor;
        return mp_uint (reader, &meta->cursor);
    }
    if (bytes_is (name, "retry")) {
        meta->given |= META_retry;
        return mp_uint (reader, &meta->retry);
    }
    if (bytes_is (name, "epoch")) {
        meta->given |= META_epoch;
        return mp_uint (reader, &meta->epoch);
    }
    if (bytes_is (name, "owner")) {
        meta->given |= META_owner;
        return mp_bytes (reader, &meta->owner);
    }
    if (bytes_is (name, "missed")) {
        meta->given |= META_missed;
        return mp_raw (reader, &meta->missed);
    }
    if (bytes_is (name, "seq")) {
        meta->given |= META_seq;
        return mp_uint (reader, &meta->seq);
    }
    if (bytes_is (name, "attempts")) {
        meta->given |= META_attempts;
        return mp_uint (reader, &meta->attempts);
    }
    if (bytes_is (name, "reason")) {
        meta->given |= META_reason;
        return mp_bytes (reader, &meta->reason);
    }
    if (bytes_is (name, "age")) {
        meta->given |= META_age;
        return mp_uint (reader, &meta->age);
    }
    if (bytes_is (name, "at") || bytes_is (name, "clock")) {
        bool is_at = bytes_is (name, "at");
        meta->given |= is_at ? META_at : META_clock;
        return mp_uint (reader, is_at ? &meta->at : &meta->clock);
    }
    if (bytes_is (name, "ignored")) {
        meta->given |= META_ignored;
        return mp_raw (reader, &meta->ignored);
    }
    unsigned flag = bytes_is (name, "dropped")   ? META_dropped
                    : bytes_is (name, "park")    ? META_park
                    : bytes_is (name, "claimed") ? META_claimed
                                                 : 0;
    if (flag) {
        bool read = mp_next (reader, &token) && token.kind == MP_BOOL;
        meta->given |= read && token.integer ? flag : 0;
        return read;
    }
    return bytes_is (name, "refusal") ? s_read_refusal (reader, meta) : mp_skip (reader);
}

void
meta_keep_ignored (bytes_t encoded, buf_t *kept)
{
    meta_t meta;
    if (kept->size == 0 && encoded.size && meta_decode (encoded, &meta) && (meta.given & META_ignored))
        buf_add (kept, meta.ignored.data, meta.ignored.size);
}

bool
meta_decode (bytes_t encoded, meta_t *meta)
{
    *meta = (meta_t) { .given = 0 };
    if (encoded.size == 0)
        return true;
    mp_reader_t reader = mp_of (encoded);
    uint32_t count;
    if (!mp_map (&reader, &count))
        return false;
    for (uint32_t at = 0; at < count; at++) {
        bytes_t name;
        if (!mp_bytes (&reader, &name) || !s_pair (&reader, meta, name))
            return false;
    }
    return true;
}

bool
wire_value (mp_reader_t *reader, value_t *value)
{
    const uint8_t *start = reader->at;
    mp_token_t token;
    if (!mp_next (reader, &token))
        return false;
    switch (token.kind) {
        case MP_BYTES:
            value->kind = VALUE_BYTES;
            value->bytes = token.bytes;
            return true;
        case MP_NIL:
            value->kind = VALUE_NIL;
            return true;
        case MP_INT:
            value->kind = VALUE_INT;
            value->integer = token.integer;
            return true;
        case MP_REAL:
            value->kind = VALUE_REAL;
            value->real = token.real;
            return true;
        case MP_EXT:
            if (token.integer == WIRE_ATTACHED && token.bytes.size >= 1 && token.bytes.size <= 4) {
                value->kind = VALUE_ATTACHED;
                value->integer = 0;
                for (size_t at = 0; at < token.bytes.size; at++)
                    value->integer = value->integer << 8 | token.bytes.data[at];
                return true;
            }
            break;
        default:
            break;
    }
    reader->at = start;
    value->kind = VALUE_TREE;
    return mp_raw (reader, &value->bytes);
}
