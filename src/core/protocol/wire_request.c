//  wire_request: decodes and encodes requests and their options.
//  SPDX-License-Identifier: MPL-2.0
#include "status.h"

#include <stdio.h>

#include "wire.h"
#include "wire_impl.h"

bool
wire_open (bytes_t body, mp_reader_t *reader)
{
    if (body.size < WIRE_SIGNATURE_SIZE || memcmp (body.data, WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE) != 0)
        return false;
    *reader = mp_of (bytes_of (body.data + WIRE_SIGNATURE_SIZE, body.size - WIRE_SIGNATURE_SIZE));
    return true;
}

//  The operation of a refusal: no name that a client would send. Its map is the text, with a final zero, and
//  its value the status.
#define S_REFUSAL "\1"

static const char s_no_op[] = "unknown operation", s_refused[] = "refused";

static void
s_fault (request_t *request, unsigned status, const char *why)
{
    if (!request->faulty) {
        request->faulty = status;
        request->fault = why;
    }
}

//  Decodes one element of the record, by its index. False: incomplete.
static bool
s_element (mp_reader_t *reader, request_t *request, uint32_t at)
{
    mp_token_t token;
    if (at == 0) {
        if (mp_uint (reader, &request->id)) {
            if (request->id == 0)
                s_fault (request, ZGRID_MALFORMED, "the id must not be 0");
            return true;
        }
        s_fault (request, ZGRID_MALFORMED, "the id must be an unsigned integer");
        return mp_skip (reader);
    }
    if (at == 4)
        return wire_value (reader, &request->value);
    const uint8_t *start = reader->at;
    if (!mp_next (reader, &token))
        return false;
    if (at == 5 && token.kind == MP_MAP) {
        reader->at = start;
        return mp_raw (reader, &request->options);
    }
    if (token.kind == MP_BYTES && at < 4) {
        if (at == 1) {
            request->op = op_find (token.bytes);
            if (request->op == OP_NONE)
                s_fault (request, ZGRID_BADOP,
                         bytes_equal (token.bytes, bytes_str (S_REFUSAL)) ? s_refused : s_no_op);
        } else if (at == 2) {
            request->map = token.bytes;
        } else {
            request->key = token.bytes;
            request->has_key = true;
        }
        return true;
    }
    if (token.kind == MP_NIL && at > 1 && at < 6)
        return true;
    static const char *const s_why[] = {
        "", "the operation must be a string", "the map name must be a string", "the key must be bin or str",
        "", "the options must be a map"
    };
    s_fault (request, ZGRID_MALFORMED, at <= 5 ? s_why[at] : "the request has more than six elements");
    reader->at = start;
    return mp_skip (reader);
}

//  Decodes bin or str with a one-byte length, or a short str. False: another type.
static inline bool
s_short_bytes (mp_reader_t *reader, bytes_t *bytes)
{
    size_t left = (size_t) (reader->end - reader->at);
    size_t head = 1, size;
    if (left < 2)
        return false;
    if ((reader->at[0] & 0xe0) == 0xa0)
        size = reader->at[0] & 0x1f;
    else if (reader->at[0] == 0xc4 || reader->at[0] == 0xd9) {
        size = reader->at[1];
        head = 2;
    } else
        return false;
    if (left - head < size)
        return false;
    *bytes = bytes_of (reader->at + head, size);
    reader->at += head + size;
    return true;
}

//  What precedes each value of options_add_session: the option's name, and for the session its size.
#define S_SESSION "\xa7session\xc4\x10"
#define S_SESSION_BYTES 16
#define S_ACK                                                                                                \
    "\xa3"                                                                                                   \
    "ack"
#define S_DEADLINE                                                                                           \
    "\xa8"                                                                                                   \
    "deadline"
#define S_LITERAL(text) bytes_of (text, sizeof text - 1)

void
options_add_session (buf_t *out, const uint8_t *session, uint64_t ack, uint64_t deadline)
{
    if (!buf_reserve (out, sizeof (S_SESSION S_ACK S_DEADLINE) + S_SESSION_BYTES + 2 * WIRE_HEAD_MAX))
        return;
    uint8_t *at = wire_poke_body (out->data + out->size, S_LITERAL (S_SESSION));
    at = wire_poke_body (at, bytes_of (session, S_SESSION_BYTES));
    at = wire_poke_uint (wire_poke_body (at, S_LITERAL (S_ACK)), ack);
    at = wire_poke_uint (wire_poke_body (at, S_LITERAL (S_DEADLINE)), deadline);
    out->size = (size_t) (at - out->data);
}

static inline bool
s_skip_literal (mp_reader_t *reader, bytes_t literal)
{
    if ((size_t) (reader->end - reader->at) < literal.size
        || memcmp (reader->at, literal.data, literal.size) != 0)
        return false;
    reader->at += literal.size;
    return true;
}

//  Reads a map with only the pairs of options_add_session. For any other, it returns false and does not move.
static inline bool
s_session_options (mp_reader_t *reader, bytes_t *session, uint64_t *ack, uint64_t *deadline)
{
    mp_reader_t walk = *reader;
    if (!s_skip_literal (&walk, S_LITERAL ("\x83" S_SESSION)) || walk.end - walk.at < S_SESSION_BYTES)
        return false;
    *session = bytes_of (walk.at, S_SESSION_BYTES);
    walk.at += S_SESSION_BYTES;
    if (!s_skip_literal (&walk, S_LITERAL (S_ACK)) || !mp_uint (&walk, ack)
        || !s_skip_literal (&walk, S_LITERAL (S_DEADLINE)) || !mp_uint (&walk, deadline))
        return false;
    *reader = walk;
    return true;
}

static inline bool
s_raw_options (mp_reader_t *reader, bytes_t *options)
{
    const uint8_t *start = reader->at;
    bytes_t session;
    uint64_t ack, deadline;
    if (!s_session_options (reader, &session, &ack, &deadline) && !mp_skip (reader))
        return false;
    *options = bytes_of (start, (size_t) (reader->at - start));
    return true;
}

//  Fast path for nearly all records: short elements, and perhaps options. False: another format; the reader
//  has not moved.
static bool
s_plain_request (mp_reader_t *reader, request_t *request)
{
    mp_reader_t walk = *reader;
    bytes_t op;
    if (walk.end - walk.at < 4 || walk.at[0] < 0x94 || walk.at[0] > 0x96)
        return false;
    unsigned elements = *walk.at++ & 0x0fu;
    if (!mp_uint (&walk, &request->id) || request->id == 0 || !s_short_bytes (&walk, &op)
        || !s_short_bytes (&walk, &request->map) || !s_short_bytes (&walk, &request->key))
        return false;
    request->value.kind = VALUE_NIL;
    request->value.bytes = bytes_of (NULL, 0); // Callers may make a reader of it before they check the kind
    if (elements > 4 && s_short_bytes (&walk, &request->value.bytes))
        request->value.kind = VALUE_BYTES;
    else if (elements > 4 && !mp_at_end (&walk) && (*walk.at & 0xf0) == 0x90) { // A short array
        request->value = (value_t) { .kind = VALUE_TREE };
        if (!mp_raw (&walk, &request->value.bytes))
            return false;
    } else if (elements > 4 && (mp_at_end (&walk) || *walk.at++ != 0xc0))
        return false;
    request->options = bytes_of (NULL, 0);
    if (elements > 5
        && (mp_at_end (&walk) || (*walk.at & 0xf0) != 0x80 || !s_raw_options (&walk, &request->options)))
        return false;
    request->op = op_find (op);
    if (request->op == OP_NONE)
        return false;
    request->faulty = 0;
    request->fault = NULL;
    request->has_key = true;
    request->raw = bytes_of (reader->at, (size_t) (walk.at - reader->at));
    reader->at = walk.at;
    return true;
}

static void
s_refusal (request_t *request)
{
    unsigned status = request->value.kind == VALUE_INT ? (unsigned) request->value.integer : 0;
    bytes_t text = request->map;
    if ((status != ZGRID_DENIED && status != ZGRID_MALFORMED) || !text.size || text.data[text.size - 1])
        return;
    request->faulty = status;
    request->fault = (const char *) text.data;
    request->map = bytes_of (NULL, 0);
    request->value = value_nil ();
}

void
wire_refusal (buf_t *out, uint64_t id, unsigned status, const char *text)
{
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    msgpack_pack_array (&packer, 5);
    msgpack_pack_uint64 (&packer, id);
    wire_pack_str (&packer, S_REFUSAL);
    wire_pack_text (&packer, bytes_of (text, strlen (text) + 1));
    msgpack_pack_nil (&packer);
    msgpack_pack_uint64 (&packer, status);
}

wire_step_t
wire_next_request (mp_reader_t *reader, request_t *request)
{
    if (s_plain_request (reader, request))
        return WIRE_RECORD;
    *request = (request_t) { .value = { .kind = VALUE_NIL } };
    if (mp_at_end (reader))
        return WIRE_END;
    const uint8_t *start = reader->at;
    uint32_t count;
    if (!mp_array (reader, &count)) {
        if (!mp_skip (reader))
            return WIRE_BROKEN;
        s_fault (request, ZGRID_MALFORMED, "the request must be an array");
        request->raw = bytes_of (start, (size_t) (reader->at - start));
        return WIRE_RECORD;
    }
    if (count < 2)
        s_fault (request, ZGRID_MALFORMED, "the request has fewer than two elements");
    for (uint32_t at = 0; at < count; at++)
        if (!s_element (reader, request, at))
            return WIRE_BROKEN;
    request->raw = bytes_of (start, (size_t) (reader->at - start));
    if (request->fault == s_refused)
        s_refusal (request);
    if (request->faulty == 0 && request->map.size > WIRE_MAP_NAME_MAX)
        s_fault (request, ZGRID_TOOBIG, "the map name is longer than 255 bytes");
    return WIRE_RECORD;
}

//  A DEALER behind a proxy has only routing IDs before its body. Those from libzmq begin with a zero
//  byte. Other frames could belong to an envelope that ends with an empty frame, so that takes precedence.
int
wire_find_body (const bytes_t *frames, size_t count)
{
    int proxied = 0;
    bool has_delimiter = false;
    for (size_t at = 0; at < count && at <= WIRE_ENVELOPE_MAX; at++) {
        has_delimiter = has_delimiter || frames[at].size == 0;
        if (frames[at].size <= 4 || frames[at].data[0] != 'Z' || frames[at].data[1] != 'G')
            continue;
        if (at == 0 || frames[at - 1].size == 0)
            return (int) at;
        if (has_delimiter || proxied)
            continue;
        proxied = (int) at;
        if (frames[at - 1].data[0] == 0)
            break;
    }
    return proxied ? proxied : count > WIRE_ENVELOPE_MAX + 1 ? -2 : -1;
}

void
wire_begin (buf_t *out)
{
    buf_add (out, WIRE_SIGNATURE, WIRE_SIGNATURE_SIZE);
}

//  Encodes a request for one key, without options, and with bytes or no value.
static void
s_plain (buf_t *out, uint64_t id, const op_info_t *info, bytes_t map, bytes_t key, const bytes_t *value)
{
    if (!buf_reserve (out,
                      5 * WIRE_HEAD_MAX + info->name_size + map.size + key.size + (value ? value->size : 0)))
        return;
    uint8_t *at = out->data + out->size;
    *at++ = value ? 0x95 : 0x94; // Array of 5 or 4
    at = wire_poke_uint (at, id);
    at = wire_poke_text (at, bytes_of (info->name, info->name_size));
    at = wire_poke_text (at, map);
    at = wire_poke_bytes (at, key);
    if (value)
        at = wire_poke_bytes (at, *value);
    out->size = (size_t) (at - out->data);
}

void
wire_request (buf_t *out, uint64_t id, op_t op, bytes_t map, const bytes_t *key, const value_t *value,
              const options_t *options)
{
    bool plain = !value || value->kind == VALUE_NIL || value->kind == VALUE_BYTES;
    if (plain && key && !(options && options->given) && map.size <= 0xff) {
        s_plain (out, id, op_info (op), map, *key,
                 value && value->kind == VALUE_BYTES ? &value->bytes : NULL);
        return;
    }
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    bool with_options = options && options->given;
    bool with_value = value && value->kind != VALUE_NIL;
    uint32_t count = with_options ? 6 : with_value ? 5 : key ? 4 : map.size ? 3 : 2;
    msgpack_pack_array (&packer, count);
    msgpack_pack_uint64 (&packer, id);
    wire_pack_str (&packer, op_info (op)->name);
    if (count > 2)
        wire_pack_text (&packer, map);
    if (count > 3) {
        if (key)
            wire_pack_bytes (&packer, *key);
        else
            msgpack_pack_nil (&packer);
    }
    if (count > 4)
        wire_pack_value (&packer, out, with_value ? *value : value_nil ());
    if (count > 5)
        options_encode (out, options);
}

//  ------------------------------------------------------------------------------------------------
//  Decoding and encoding of options; the list is option.def.

#define S_SHOWN 48       // Bytes of an unknown name quoted in an error message
#define S_IGNORED_MAX 16 // Unknown names listed in a reply

typedef enum { FLAG, UINT, BYTES, VALUE, NUMBER, LIST } s_type_t;

typedef struct {
    const char *name;
    size_t size;
    option_set_t bit;
    s_type_t type;
    size_t offset; // Of the field with the option's name in options_t; flags and lists have none
} s_option_t;

#define S_OFFSET_FLAG(name) 0
#define S_OFFSET_LIST(name) 0
#define S_OFFSET_UINT(name) offsetof (options_t, name)
#define S_OFFSET_BYTES S_OFFSET_UINT
#define S_OFFSET_VALUE S_OFFSET_UINT
#define S_OFFSET_NUMBER S_OFFSET_UINT

static const s_option_t s_options[] = {
#define OPTION(name, type, purpose)                                                                          \
    { #name, sizeof #name - 1, OPTION_BIT (OPTION_INDEX_##name), type, S_OFFSET_##type (name) },
#include "option.def"
#undef OPTION
};

#define S_TIMES (OPT_ex | OPT_px | OPT_exat | OPT_pxat)

//  Unlike a loop over the table, this lets the compiler compare with constants.
static const s_option_t *
s_find (bytes_t text)
{
    const s_option_t *option = s_options;
#define OPTION(name, type, purpose)                                                                          \
    if (text.size == sizeof #name - 1 && memcmp (text.data, #name, sizeof #name - 1) == 0)                   \
        return option;                                                                                       \
    option++;
#include "option.def"
#undef OPTION
    return NULL;
}

//  The reason why an option was refused, as a sentence. Valid until the next one on this thread.
static _Thread_local char s_why[160];

//  Makes a name printable, and truncates it.
static const char *
s_shown (bytes_t name, char text[S_SHOWN + 1])
{
    size_t size = name.size < S_SHOWN ? name.size : S_SHOWN;
    for (size_t at = 0; at < size; at++)
        text[at] = name.data[at] >= ' ' && name.data[at] <= '~' ? (char) name.data[at] : '?';
    text[size] = 0;
    return text;
}

//  False, and s_why: one of the names is unknown.
static bool
s_must (bytes_t list, option_set_t *required)
{
    mp_reader_t reader = mp_of (list);
    uint32_t count;
    char text[S_SHOWN + 1];
    snprintf (s_why, sizeof s_why, "the must option requires an array of names");
    if (!mp_array (&reader, &count))
        return false;
    for (uint32_t at = 0; at < count; at++) {
        bytes_t name;
        if (!mp_bytes (&reader, &name))
            return false;
        const s_option_t *option = s_find (name);
        if (!option) {
            snprintf (s_why, sizeof s_why, "the required option %s is not supported by this server",
                      s_shown (name, text));
            return false;
        }
        *required |= option->bit;
    }
    return true;
}

//  true and false are one-byte trees; 1 and 0 are accepted too. False: neither.
static bool
s_flag (value_t value, bool *on)
{
    bool tree = value.kind == VALUE_TREE && value.bytes.size == 1;
    *on = (tree && value.bytes.data[0] == 0xc3) || (value.kind == VALUE_INT && value.integer == 1);
    return *on || value.kind == VALUE_NIL || (tree && value.bytes.data[0] == 0xc2)
           || (value.kind == VALUE_INT && value.integer == 0);
}

static bool
s_uint (value_t value, uint64_t *number)
{
    if (value.kind == VALUE_INT && value.integer >= 0) {
        *number = (uint64_t) value.integer;
        return true;
    }
    mp_reader_t reader = mp_of (value.bytes); // A number above INT64_MAX
    return value.kind == VALUE_TREE && value.bytes.size == 9 && value.bytes.data[0] == 0xcf
           && mp_uint (&reader, number);
}

//  False: wrong type for the option.
static bool
s_set_option (options_t *options, const s_option_t *option, value_t value)
{
    option_set_t bit = option->bit;
    void *field = (uint8_t *) options + option->offset;
    bool on;
    if (value.kind == VALUE_REAL && mp_whole (value.real, &value.integer))
        value.kind = VALUE_INT;
    switch (option->type) {
        case FLAG:
            if (!s_flag (value, &on))
                return false;
            bit = on ? bit : 0;
            break;
        case UINT:
            if (!s_uint (value, field))
                return false;
            break;
        case BYTES:
            if (value.kind != VALUE_BYTES)
                return false;
            *(bytes_t *) field = value.bytes;
            break;
        case VALUE:
            if (value.kind != VALUE_BYTES && value.kind != VALUE_NIL)
                return false;
            *(value_t *) field = value;
            break;
        case NUMBER:
            if (value.kind != VALUE_INT && value.kind != VALUE_BYTES && value.kind != VALUE_REAL)
                return false;
            options->initial = value;
            break;
        case LIST: // Already checked by s_must
            if (value.kind != VALUE_TREE)
                return false;
            break;
    }
    options->given |= bit;
    return true;
}

//  Decodes one pair of the map. False, and s_why: invalid.
static bool
s_pair (options_t *options, bytes_t name, value_t value)
{
    static const char *const s_type_texts[] = { [FLAG] = "true or false", [UINT] = "a non-negative integer",
                                                [BYTES] = "text",         [VALUE] = "bytes or nil",
                                                [NUMBER] = "a number",    [LIST] = "an array of names" };
    const s_option_t *option = s_find (name);
    if (!option)
        options->unknown++;
    else if (options->given & option->bit)
        snprintf (s_why, sizeof s_why, "the option %s is given twice", option->name);
    else if ((option->bit & S_TIMES) && (options->given & S_TIMES))
        snprintf (s_why, sizeof s_why, "the option %s cannot be combined with another TTL option",
                  option->name);
    else if (option->type == LIST && value.kind == VALUE_TREE && !s_must (value.bytes, &options->required))
        return false;
    else if (s_set_option (options, option, value))
        return true;
    else
        snprintf (s_why, sizeof s_why, "the option %s must be %s", option->name, s_type_texts[option->type]);
    return !option;
}

bool
options_decode (bytes_t encoded, options_t *options, const char **why)
{
    options->given = 0; // Other fields are only valid if their bit is set
    options->unknown = 0;
    options->ignored = 0;
    if (encoded.size == 0)
        return true;
    mp_reader_t reader = mp_of (encoded);
    if (s_session_options (&reader, &options->session.bytes, &options->ack, &options->deadline)) {
        options->session.kind = VALUE_BYTES;
        options->given = OPT_session | OPT_ack | OPT_deadline;
        return true;
    }
    *options = (options_t) { .given = 0 };
    uint32_t count;
    if (!mp_map (&reader, &count)) {
        *why = "the options must be a map";
        return false;
    }
    for (uint32_t at = 0; at < count; at++) {
        bytes_t name;
        value_t value = value_nil ();
        if (!mp_bytes (&reader, &name)) {
            *why = "option names must be strings";
            return false;
        }
        if (!wire_value (&reader, &value)) {
            *why = "cannot parse an option value";
            return false;
        }
        if (!s_pair (options, name, value)) {
            *why = s_why;
            return false;
        }
    }
    return true;
}

//  The option that option.def lists first, of a set that is not empty.
static const s_option_t *
s_first_option (option_set_t set)
{
    uint64_t high = (uint64_t) (set >> 64);
    return &s_options[high ? __builtin_clzll (high) : 64 + __builtin_clzll ((uint64_t) set)];
}

const char *
option_name (option_set_t set)
{
    return s_first_option (set)->name;
}

void
options_list_ignored (bytes_t encoded, const options_t *options, buf_t *names)
{
    mp_reader_t reader = mp_of (encoded);
    uint32_t pairs, count = 0;
    bytes_t found[S_IGNORED_MAX], name;
    if (!encoded.size || !(options->unknown || options->ignored) || !mp_map (&reader, &pairs))
        return;
    while (pairs-- && count < S_IGNORED_MAX && mp_bytes (&reader, &name) && mp_skip (&reader)) {
        const s_option_t *option = s_find (name);
        if (!option || option->bit & options->ignored)
            found[count++] = name;
    }
    wire_add_array (names, count);
    for (uint32_t at = 0; at < count; at++) {
        char text[S_SHOWN + 1];
        wire_add_text (names, s_shown (found[at], text));
    }
    if (names->failed || count == 0)
        buf_clear (names);
}

void
wire_add_ignored (buf_t *out, size_t from, uint64_t id, bytes_t names)
{
    bytes_t raw;
    uint32_t elements, pairs = 0;
    uint64_t replied;
    meta_t present;
    if (names.size == 0 || out->failed || out->size <= from)
        return;
    mp_reader_t reader = mp_of (bytes_of (out->data + from, out->size - from));
    bool read = mp_array (&reader, &elements) && elements == 5 && mp_uint (&reader, &replied)
                && replied == id;
    for (int at = 1; read && at < 4; at++)
        read = mp_raw (&reader, &raw);
    size_t meta = (size_t) (reader.at - out->data);
    if (!read || !mp_raw (&reader, &raw) || !mp_at_end (&reader)
        || (meta_decode (raw, &present) && present.given & META_ignored))
        return;
    buf_t kept = BUF_INIT;
    reader = mp_of (raw);
    if (mp_map (&reader, &pairs)) // Otherwise nil
        buf_add (&kept, reader.at, (size_t) (reader.end - reader.at));
    out->size = meta;
    wire_add_map (out, pairs + 1);
    buf_add (out, kept.data, kept.size);
    wire_add_text (out, "ignored");
    buf_add (out, names.data, names.size);
    out->failed = out->failed || kept.failed;
    buf_clear (&kept);
}

static void
s_encode_one (msgpack_packer *packer, buf_t *out, const options_t *options, const s_option_t *option)
{
    const void *field = (const uint8_t *) options + option->offset;
    switch (option->type) {
        case FLAG:
            msgpack_pack_true (packer);
            break;
        case UINT:
            msgpack_pack_uint64 (packer, *(const uint64_t *) field);
            break;
        case BYTES:
            wire_pack_bytes (packer, *(const bytes_t *) field);
            break;
        case VALUE:
            wire_pack_value (packer, out, *(const value_t *) field);
            break;
        case NUMBER:
            wire_pack_value (packer, out, options->initial);
            break;
        case LIST: // Of `must`: a server that ignored newttl would give a wrong result
            msgpack_pack_array (packer, options->given & OPT_newttl ? 1 : 0);
            if (options->given & OPT_newttl)
                wire_pack_str (packer, "newttl");
            break;
    }
}

void
options_encode (buf_t *out, const options_t *options)
{
    msgpack_packer packer;
    msgpack_packer_init (&packer, out, wire_write);
    msgpack_pack_map (&packer, option_set_count (options->given));
    for (option_set_t left = options->given; left;) {
        const s_option_t *option = s_first_option (left);
        wire_pack_text (&packer, bytes_of (option->name, option->size));
        s_encode_one (&packer, out, options, option);
        left &= ~option->bit;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Lookup of operations and statuses.

#define KEY ROUTING_KEY
#define PART ROUTING_PART
#define NODE ROUTING_NODE

const op_info_t op_infos[OP_LIMIT] = {
#define OP(name, number, routing, writes, repeatable, handler, answer, right, traits, options, ...)          \
    [number] = { #name,  sizeof #name - 1, routing,       writes,     repeatable,                            \
                 traits, ANSWER_##answer,  RIGHT_##right, __VA_ARGS__ },
#include "op.def"
#undef OP
};

//  Unlike a loop over the table, this lets the compiler compare with constants.
op_t
op_find (bytes_t text)
{
#define OP(name, number, ...)                                                                                \
    if (text.size == sizeof #name - 1 && memcmp (text.data, #name, sizeof #name - 1) == 0)                   \
        return (op_t) number;
#include "op.def"
#undef OP
    return OP_NONE;
}

typedef struct {
    const char *name, *text;
} s_status_t;

static const s_status_t s_status[ZGRID_STATUS_LIMIT] = {
#define STATUS(name, number, text, advice) [number] = { #name, text },
#include <zgrid_status.def>
#undef STATUS
};

const char *
status_name (int status)
{
    return status >= 0 && status < ZGRID_STATUS_LIMIT ? s_status[status].name : "UNKNOWN";
}

const char *
status_text (int status)
{
    return status >= 0 && status < ZGRID_STATUS_LIMIT ? s_status[status].text : "Unknown status";
}

static bool
s_asks_for_old_value (const request_t *request)
{
    options_t options;
    const char *why;
    return options_decode (request->options, &options, &why) && options.given & OPT_get;
}

bool
wire_expects_value (bytes_t record, unsigned status)
{
    mp_reader_t reader = mp_of (record);
    request_t request;
    if (wire_next_request (&reader, &request) != WIRE_RECORD)
        return false;
    switch (request.op) {
        case OP_PUT:
            return (status == ZGRID_OK || status == ZGRID_EXISTS || status == ZGRID_MISMATCH)
                   && s_asks_for_old_value (&request);
        case OP_CAS:
            return status == ZGRID_MISMATCH;
        case OP_PERSIST:
        case OP_SETRANGE:
        case OP_UPDATE:
        case OP_EXEC:
            return status == ZGRID_OK;
        default:
            return status == ZGRID_OK && op_info (request.op)->answer != ANSWER_ANY;
    }
}
