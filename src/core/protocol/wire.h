//  wire: the codec of protocol 1, specified in doc/reference/protocol.md.
//
//  A body is the signature "ZG\1" and one or more records, each a MessagePack array:
//    request  [id, op, map, key, value, options]   trailing elements may be missing
//    reply    [id, status, value, version, meta]
//  Decoding does not copy: a decoded record points into the body and is valid as long as that. Encoding uses
//  msgpack-c and writes to a buf_t, which remembers a failure.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WIRE_H_INCLUDED
#define WIRE_H_INCLUDED

#include "base/buf.h"
#include "base/msgpack_reader.h"
#include "op_trait.h"
#include "right.h"

#define WIRE_SIGNATURE "ZG\1"
#define WIRE_SIGNATURE_SIZE 3
#define WIRE_ENVELOPE_MAX 8             // Maximum number of envelope frames
#define WIRE_ATTACHED 1                 // MessagePack ext type: the value is in an attachment frame
#define WIRE_MAP_NAME_MAX 255           // Bytes
#define WIRE_MIRROR_MAP "zgrid.mirror" // Map in which `zgrid mirror` keeps its cursors and the leased jobs
#define WIRE_INTENT_MAP "zgrid.intents" // Map of the prepared parts of transactions (data/partition/intent.h)

//  Bits in the ID of a request from a Redis gateway, whose upper half identifies the connection. Requests
//  with both bits keep their order within a partition, as if they all had the same key.
#define WIRE_ID_GATEWAY (UINT64_C (1) << 63)
#define WIRE_ID_IN_ORDER (UINT64_C (1) << 31)

static inline bool
wire_id_is_in_order (uint64_t id)
{
    return id & WIRE_ID_GATEWAY && id & WIRE_ID_IN_ORDER;
}

typedef enum {
    OP_NONE = 0, // Unknown
#define OP(name, number, ...) OP_##name = number,
#include "op.def"
#undef OP
    OP_LIMIT // The largest number plus 1
} op_t;

typedef enum { ROUTING_KEY, ROUTING_PART, ROUTING_NODE } routing_t;

//  Type of the value in a reply with status OK.
typedef enum { ANSWER_ANY, ANSWER_BYTES, ANSWER_BYTES_OR_NIL, ANSWER_INT, ANSWER_TREE } answer_kind_t;

typedef struct {
    const char *name; // NULL for unused numbers
    size_t name_size;
    routing_t routing;
    bool writes;
    bool repeatable;
    uint32_t traits; // TRAIT_… bits
    answer_kind_t answer;
    uint32_t rights; // RIGHT_… bits
    const char *arguments, *reply, *statuses, *purpose;
} op_info_t;

extern const op_info_t op_infos[OP_LIMIT];

//  Never NULL; unknown numbers give the entry of OP_NONE.
static inline const op_info_t *
op_info (unsigned op)
{
    return &op_infos[op < OP_LIMIT ? op : OP_NONE];
}

//  True if the operation has any of these traits.
static inline bool
op_has_trait (unsigned op, uint32_t traits)
{
    return op_info (op)->traits & traits;
}

//  OP_NONE if unknown.
op_t
op_find (bytes_t name);

//  A set of options, such as OPT_nx | OPT_px. The wire has only their names. The lower alignment keeps the
//  structs that contain a set from needing more than the allocators provide.
typedef unsigned __int128 option_set_t __attribute__ ((aligned (8)));

enum {
#define OPTION(name, type, purpose) OPTION_INDEX_##name,
#include "option.def"
#undef OPTION
    OPTION_COUNT
};

_Static_assert (OPTION_COUNT <= 128, "option_set_t has no bit left for another option");

//  Options take their bits from the top down. Code that keeps a set in a narrower variable therefore loses
//  the most common options, which any test notices, and not just the newest ones.
#define OPTION_BIT(index) ((option_set_t) 1 << (127 - (index)))

#define OPTION(name, type, purpose) static const option_set_t OPT_##name = OPTION_BIT (OPTION_INDEX_##name);
#include "option.def"
#undef OPTION

static inline unsigned
option_set_count (option_set_t set)
{
    return (unsigned) (__builtin_popcountll ((uint64_t) (set >> 64)) + __builtin_popcountll ((uint64_t) set));
}

#define OPT_TTLS (OPT_ex | OPT_px | OPT_exat | OPT_pxat)

//  A value of a request or reply.
typedef enum {
    VALUE_NIL,
    VALUE_BYTES,
    VALUE_INT,
    VALUE_REAL,
    VALUE_TREE,    // Any other MessagePack value: bytes contains its encoding
    VALUE_ATTACHED // In attachment frame number `integer`, from 0
} value_kind_t;

typedef struct {
    value_kind_t kind;
    bytes_t bytes;
    int64_t integer;
    double real;
} value_t;

static inline value_t
value_nil (void)
{
    return (value_t) { .kind = VALUE_NIL };
}

static inline value_t
value_bytes (bytes_t bytes)
{
    return (value_t) { .kind = VALUE_BYTES, .bytes = bytes };
}

static inline value_t
value_int (int64_t integer)
{
    return (value_t) { .kind = VALUE_INT, .integer = integer };
}

//  ------------------------------------------------------------------------------------------------
//  Requests

typedef struct {
    uint64_t id;
    unsigned op;       // op_t
    unsigned faulty;   // 0, or the status to reply with, because the record is invalid
    const char *fault; // The reason, as a text
    bytes_t map;
    bytes_t key;
    bool has_key; // False: nil
    value_t value;
    bytes_t options; // The encoded map, or empty; see options_decode
    bytes_t raw;     // The whole encoded record
} request_t;

#define WIRE_TTL_MAX (UINT64_C (100) * 366 * 24 * 3600 * 1000) // 100 years, without the option `far`
#define WIRE_WAIT_MAX 2000                                     // Milliseconds that a WAIT is parked at most
#define WIRE_TAKE_MAX 1000 // Elements of one blocking pop
//  The longest `wait` of a WAIT with the option `ticket` or `plain`, which only gateways send.
#define WIRE_GATEWAY_WAIT_MAX 60000

//  A write to an AP map counts as delayed if its option `sent` is this many milliseconds in the past. That is
//  well above the differences between members' clocks and the delays of healthy links.
#define WIRE_SENT_AGE_MAX 2000

//  The most rows that one OWN may set or remove, and the most bytes of their fields and values.
#define WIRE_OWN_ROWS_MAX 10000
#define WIRE_OWN_BYTES_MAX (8u << 20)

//  Options of one record, decoded.
typedef struct {
    option_set_t given;    // The options that are present (for a flag: and true)
    uint32_t unknown;      // Number of unknown options
    option_set_t ignored;  // Known options that do not apply (op_options.h)
    option_set_t required; // The options that `must` lists, after decoding
    union {
        uint64_t time, ex, px, exat, pxat; // At most one of these options is given
    };
    uint64_t ifversion;
    value_t ifeq;    // VALUE_NIL or VALUE_BYTES
    value_t initial; // VALUE_INT or VALUE_BYTES
    uint64_t cursor, count, partition, deadline, ack, attach, epoch;
    bytes_t match, read, regex, into, type, publication, origin;
    uint64_t wait, sync;
    uint64_t fence, offset, far, result, cause, after, delay, attempts, ticket, asof, owner, stored, sent;
    uint64_t instance, step, vote;
    value_t session;
} options_t;

static inline uint64_t
options_delay (const options_t *options)
{
    return options->given & OPT_delay ? options->delay : 0;
}

typedef enum {
    WIRE_RECORD, // Decoded; check `faulty`
    WIRE_END,    // No more
    WIRE_BROKEN  // The rest of the body is malformed; id is set if it could be decoded, otherwise 0
} wire_step_t;

//  Checks the signature, and positions the reader after it. False: not protocol 1.
bool
wire_open (bytes_t body, mp_reader_t *reader);

//  Decodes the next request. Sets faulty if it is valid MessagePack but an invalid request: MALFORMED (id
//  missing or 0, wrong types, too many elements) or BADOP.
wire_step_t
wire_next_request (mp_reader_t *reader, request_t *request);

//  Decodes an encoded options map. Unknown options are ignored unless listed in the option `must`. False if a
//  value has the wrong type, or more than one of ex, px, exat, pxat is given; *why is then a sentence.
bool
options_decode (bytes_t encoded, options_t *options, const char **why);

//  The name of one of the options in a set, which must not be empty.
const char *
option_name (option_set_t set);

//  Writes the value of meta.ignored to an empty buffer. It stays empty if no option is unknown or ignored.
void
options_list_ignored (bytes_t encoded, const options_t *options, buf_t *names);

//  Appends the signature, with which a body begins.
void
wire_begin (buf_t *out);

//  Appends a request. options may be NULL. A value of kind VALUE_ATTACHED is encoded as a reference to the
//  attachment.
void
wire_request (buf_t *out, uint64_t id, op_t op, bytes_t map, const bytes_t *key, const value_t *value,
              const options_t *options);

//  Appends a record for the place of a request that must not be executed: who decodes it finds it faulty,
//  with this status, DENIED or MALFORMED, and this text.
void
wire_refusal (buf_t *out, uint64_t id, unsigned status, const char *text);

//  ------------------------------------------------------------------------------------------------
//  Replies

typedef struct {
    uint64_t id;
    unsigned status;
    value_t value;
    uint64_t version;
    bytes_t meta; // The encoded map, or empty; see meta_decode
} reply_t;

//  The contents of meta; all fields are optional.
typedef struct {
    uint32_t given;    // META_… bits
    uint8_t refusal;   // The reason of an error; read it through refusal.h
    bytes_t error;     // Error message
    int64_t ttl;       // Milliseconds left; -1: no TTL
    uint64_t cursor;   // SCAN: position of the next page, 0: at the end
    uint64_t retry;    // Milliseconds to wait before a retry
    uint64_t epoch;    // MOVED: of the partition table; stale reads: of the partition
    bytes_t owner;     // MOVED: endpoint
    bytes_t missed;    // PARTIAL: encoded array of partitions without a reply
    uint64_t seq;      // Stale reads: last write that the backup knows to be committed
    uint64_t age;      // Stale reads: milliseconds since the backup last heard from its primary
    bytes_t ignored;   // Encoded array of the names of ignored options
    uint64_t at;       // TTL: when the entry expires, Unix time in milliseconds by the owner's clock
    uint64_t attempts; // TAKE: deliveries of the job including this one, if there was an earlier one
    bytes_t reason;    // TAKE: why the job became a dead letter
    uint64_t clock;    // GET with `nodes`: the primary's Unix time in microseconds
} meta_t;

enum {
    META_error = 1u << 0,
    META_ttl = 1u << 1,
    META_cursor = 1u << 2,
    META_retry = 1u << 3,
    META_epoch = 1u << 4,
    META_owner = 1u << 5,
    META_missed = 1u << 6,
    META_dropped = 1u << 7, // A retried request whose result was not stored
    META_seq = 1u << 8,
    META_age = 1u << 9,
    META_ignored = 1u << 10,
    META_at = 1u << 11,
    META_attempts = 1u << 13,
    META_reason = 1u << 14,
    META_clock = 1u << 16,
    META_refusal = 1u << 17,
    META_claimed = 1u << 15, // Accompanies REFUSAL_CLAIMED
    META_park = 1u << 12 // TRYAGAIN: the request may be repeated at once with the option `park`
};

#define WIRE_PARK_MS 100 // The longest wait with that option; a router would resend after a longer silence

//  Decodes the next reply. WIRE_BROKEN also if it is not a valid reply.
wire_step_t
wire_next_reply (mp_reader_t *reader, reply_t *reply);

//  False: not a map, or a known field has the wrong type. Empty bytes count as an empty map.
bool
meta_decode (bytes_t encoded, meta_t *meta);

//  Appends a reply; meta may be NULL. For VALUE_TREE the bytes are copied as they are.
void
wire_reply (buf_t *out, uint64_t id, unsigned status, value_t value, uint64_t version, const meta_t *meta);
//  The same for a successful reply with a large encoded value, which is freed while it is being copied.
void
    wire_reply_and_discard (buf_t *out, uint64_t id, buf_t *tree, uint64_t version);

//  Adds the result of options_list_ignored to the reply with this ID, if that is the only one at out[from…].
void
wire_add_ignored (buf_t *out, size_t from, uint64_t id, bytes_t names);

//  For merging several replies into one: keeps the ignored options of the first meta that has any.
void
meta_keep_ignored (bytes_t encoded, buf_t *kept);

//  Appends a value of type bin.
void
wire_add_bytes (buf_t *out, bytes_t bytes);

//  Append parts of a tree: a number, nil, a text, the header of an array or map.
void
wire_add_uint (buf_t *out, uint64_t number);
void
wire_add_int (buf_t *out, int64_t number);
void
wire_add_real (buf_t *out, double number);
void
wire_add_nil (buf_t *out);
void
wire_add_str (buf_t *out, bytes_t text);
static inline void
wire_add_text (buf_t *out, const char *text)
{
    wire_add_str (out, bytes_str (text));
}
void
wire_add_array (buf_t *out, uint32_t count);
void
wire_add_map (buf_t *out, uint32_t pairs);

//  These append one pair of a map.
static inline void
wire_add_named_uint (buf_t *out, const char *name, uint64_t number)
{
    wire_add_text (out, name);
    wire_add_uint (out, number);
}
static inline void
wire_add_named_text (buf_t *out, const char *name, const char *text)
{
    wire_add_text (out, name);
    wire_add_text (out, text);
}

//  Appends an OK reply whose value is an array of `count` encoded values.
void
wire_reply_array (buf_t *out, uint64_t id, uint32_t count, bytes_t encoded, const meta_t *meta);

//  Appends a reply without value and with an error message in meta.error. text may be NULL.
void
wire_reply_error (buf_t *out, uint64_t id, unsigned status, const char *text);

//  Extracts that error message as text; empty if there is none.
#define WIRE_ERROR_MAX 160 // Longer ones are truncated
void
wire_reply_text (const reply_t *reply, char text[WIRE_ERROR_MAX]);

//  ------------------------------------------------------------------------------------------------
//  Envelopes

//  Finds the body among the frames of a message (without the routing id that a ROUTER prepends): the first
//  frame that begins with "ZG", is longer than 4 bytes, and is either the first or follows an empty one.
//  Returns its index; -1: not this protocol; -2: more than WIRE_ENVELOPE_MAX frames before it. count: number
//  of frames.
int
wire_find_body (const bytes_t *frames, size_t count);

//  True if the reply repeats the status of an earlier execution, whose value was not kept.
static inline bool
reply_is_dropped (const reply_t *reply)
{
    meta_t meta;
    return reply->meta.size && meta_decode (reply->meta, &meta) && meta.given & META_dropped;
}

//  True if a reply to this encoded write has a value when its status is `status`. If such a value was
//  dropped, passing on the nil would claim that there was none.
bool
wire_expects_value (bytes_t record, unsigned status);

#endif
