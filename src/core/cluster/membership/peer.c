//  peer: see peer.h.
//  SPDX-License-Identifier: MPL-2.0
#include "peer.h"

#include <assert.h>

#include "protocol/wire_impl.h"

static const char *const s_names[PEER_LIMIT] = {
#define LAYOUT(name, fields)
#define PEER(name, number, plane, layout, purpose) [PEER_##name] = #name,
#include "peer.def"
};

void
peer_begin (buf_t *out, const peer_head_t *head)
{
    buf_add (out, PEER_SIGNATURE, PEER_SIGNATURE_SIZE);
    wire_add_array (out, 3);
    wire_add_uint (out, head->cluster);
    wire_add_uint (out, head->from);
    wire_add_uint (out, head->to);
}

bool
peer_open (bytes_t body, peer_head_t *head, mp_reader_t *reader)
{
    if (body.size < PEER_SIGNATURE_SIZE || memcmp (body.data, PEER_SIGNATURE, PEER_SIGNATURE_SIZE) != 0)
        return false;
    *reader = mp_of (bytes_of (body.data + PEER_SIGNATURE_SIZE, body.size - PEER_SIGNATURE_SIZE));
    uint32_t count;
    return mp_array (reader, &count) && count == 3 && mp_uint (reader, &head->cluster)
           && mp_uint (reader, &head->from) && mp_uint (reader, &head->to) && head->from != 0;
}

peer_type_t
peer_next (mp_reader_t *reader, uint32_t *count)
{
    *count = 0;
    if (mp_at_end (reader))
        return PEER_NONE;
    uint32_t fields;
    uint64_t type;
    *count = 1;
    if (!mp_array (reader, &fields) || fields == 0 || !mp_uint (reader, &type) || type >= PEER_LIMIT
        || !s_names[type])
        return PEER_NONE;
    *count = fields - 1;
    return (peer_type_t) type;
}

const char *
peer_name (unsigned type)
{
    return type < PEER_LIMIT && s_names[type] ? s_names[type] : "?";
}

//  ------------------------------------------------------------------------------------------------
//  Encoding. Each s_write_… returns the number of array elements that it has written.

//  Replication writes about twenty numbers for each entry, so this must not be a call.
static inline unsigned
s_write_uint (buf_t *out, const uint64_t *value)
{
    if (buf_reserve (out, WIRE_HEAD_MAX))
        out->size = (size_t) (wire_poke_uint (out->data + out->size, *value) - out->data);
    return 1;
}

#define s_write_counter s_write_uint
#define s_write_bytes(out, value) (wire_add_bytes (out, *(value)), 1)
#define s_write_text(out, value) (wire_add_str (out, *(value)), 1)
#define s_write_list(out, value) (buf_add (out, (value)->data, (value)->size), 1)

static unsigned
s_write_bin32 (buf_t *out, const bytes_t *value)
{
    uint32_t size = htobe32 ((uint32_t) value->size);
    buf_add (out, "\xc6", 1);
    buf_add (out, &size, sizeof size);
    return s_write_list (out, value);
}

// clang-format off
#define FIELD(type, kind, name) count += s_write_##kind (out, &self->name);
#define OPTIONAL(flag) if (!self->flag) return count;
#define IGNORABLE OPTIONAL
#define LAYOUT(name, fields) \
    static inline unsigned s_write_##name (buf_t *out, const name##_msg_t *self) \
    { unsigned count = 0; fields return count; }
#define PEER(name, number, plane, layout, purpose)
#include "peer.def"
// clang-format on

static_assert (PEER_LIMIT <= 128, "a type must fit in one byte");

void
peer_encode (buf_t *out, const peer_message_t *message)
{
    size_t start = out->size;
    unsigned count = 0;
    const uint8_t head[] = { 0x91, (uint8_t) message->type }; // An array of one number below 128
    buf_add (out, head, sizeof head);
    switch ((unsigned) message->type) {
#define LAYOUT(name, fields)
#define PEER(name, number, plane, layout, purpose)                                                           \
    case number:                                                                                             \
        count = s_write_##layout (out, &message->layout);                                                    \
        break;
#include "peer.def"
        default:
            break;
    }
    //  An array of up to 15 elements has its length in the low bits of its first byte.
    assert (count < 15);
    if (!out->failed)
        out->data[start] += (uint8_t) count;
}

//  ------------------------------------------------------------------------------------------------
//  Decoding

typedef struct {
    mp_reader_t reader;
    uint32_t left;   // Fields that have not been read
    bool *ignorable; // The flag of IGNORABLE, once the required fields have been read
} s_input_t;

#define s_read_uint(in, value) ((in)->left-- && mp_uint (&(in)->reader, value))
#define s_read_counter(in, value) (s_read_uint (in, value) && *(value) < BALLOT_COUNTER_MAX)
#define s_read_bytes(in, value) ((in)->left-- && mp_bytes (&(in)->reader, value))
#define s_read_text s_read_bytes
#define s_read_bin32 s_read_bytes
#define s_read_list(in, value) ((in)->left-- && mp_raw (&(in)->reader, value))

// clang-format off
#define FIELD(type, kind, name) if (!s_read_##kind (in, &self->name)) return false;
#define OPTIONAL(flag) self->flag = in->left > 0; if (!self->flag) return true;
#define IGNORABLE(flag) OPTIONAL (flag) in->ignorable = &self->flag;
#define LAYOUT(name, fields) \
    static inline bool s_read_##name (s_input_t *in, name##_msg_t *self) \
    { memset (self, 0, sizeof *self); fields return true; }
#define PEER(name, number, plane, layout, purpose)
#include "peer.def"
// clang-format on

bool
peer_decode (mp_reader_t *reader, peer_type_t type, uint32_t count, peer_message_t *message)
{
    s_input_t in = { *reader, count, NULL };
    bool complete = false;
    message->type = type;
    switch ((unsigned) type) {
#define LAYOUT(name, fields)
#define PEER(name, number, plane, layout, purpose)                                                           \
    case number:                                                                                             \
        complete = s_read_##layout (&in, &message->layout);                                                  \
        break;
#include "peer.def"
        default: // An unknown type is incomplete
            break;
    }
    if (complete) {
        *reader = in.reader;
        count = in.left;
    } else if (in.ignorable)
        *in.ignorable = false; // The reader is still at the first field, so all of them are skipped below.
    else
        return false;
    while (count && mp_skip (reader))
        count--;
    return count == 0;
}
