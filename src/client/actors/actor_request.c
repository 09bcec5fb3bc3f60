//  actor_request: see actor_request.h.
//  SPDX-License-Identifier: MPL-2.0
#include "actor_request.h"

#include <stdckdint.h>
#include <sys/param.h>

#include "base/text/args.h"
#include "protocol/command_name.h"
#include "client/transaction.h"

//  The other options belong to watches, or to sessions, routing and caches, which the client manages itself.
#define S_OPTIONS                                                                                            \
    (OPT_nx | OPT_xx | OPT_TTLS | OPT_keepttl | OPT_ifversion | OPT_ifeq | OPT_get | OPT_gt | OPT_lt         \
     | OPT_initial | OPT_deadline | OPT_read | OPT_wait | OPT_fence | OPT_offset | OPT_into | OPT_watch      \
     | OPT_newttl | OPT_release | OPT_queue | OPT_withttl | OPT_count | OPT_match | OPT_regex | OPT_type     \
     | OPT_withvalues | OPT_partition | OPT_locks | OPT_delay | OPT_attempts | OPT_unseen | OPT_load)

#define S_BAD_STEP                                                                                           \
    "each step must be IF map key version, PUT map key value [TTL option], DEL map key, "                    \
    "INCR or INCRBYFLOAT map key delta, COMMAND map key count words, HELD map key token, "                   \
    "PUSH map key value [delay milliseconds], or ACK map key receipt; "                                      \
    "unordered, fence and deadline go before the steps"

typedef enum { S_FLAG, S_UINT, S_BYTES, S_VALUE, S_NUMBER, S_LIST } option_type_t;

typedef struct {
    const char *name;
    option_set_t bit;
    option_type_t type;
} option_info_t;

static const option_info_t s_options[] = {
#define OPTION(name, type, purpose) { #name, OPT_##name, S_##type },
#include "protocol/option.def"
#undef OPTION
};

typedef struct {
    zmsg_t *message;
    zframe_t *next;       // NULL at the end
    buf_t options, words; // Encoded parts, which the request points into
    const char *error;    // The first reason why the request is invalid
} parser_t;

static zframe_t *
s_take (parser_t *self)
{
    zframe_t *frame = self->next;
    if (frame)
        self->next = zmsg_next (self->message);
    return frame;
}

static void
s_require (parser_t *self, bool condition, const char *error)
{
    if (!condition && !self->error)
        self->error = error;
}

//  Frees the parser, and returns the result for a request that could not be started.
static zgrid_entry_t
s_finish (parser_t *self)
{
    buf_clear (&self->options);
    buf_clear (&self->words);
    return (zgrid_entry_t) { .status = self->error ? ZGRID_MALFORMED : ZGRID_NOMEM, .error = self->error };
}

bool
actor_request_number (zframe_t *frame, uint64_t *number)
{
    return word_uint (czmq_bytes (frame), number) && czmq_bytes (frame).size > 0;
}

static const option_info_t *
s_find_option (zframe_t *name, option_set_t allowed)
{
    for (size_t at = 0; name && at < sizeof s_options / sizeof s_options[0]; at++)
        if ((s_options[at].bit & allowed) && zframe_streq (name, s_options[at].name))
            return &s_options[at];
    return NULL;
}

static void
s_encode_option (parser_t *self, const option_info_t *option, buf_t *pairs)
{
    wire_add_str (pairs, czmq_bytes (s_take (self)));
    s_require (self, self->next || option->type == S_FLAG, "the last option needs a value");
    if (option->type == S_FLAG)
        buf_add (pairs, "\xc3", 1); // MessagePack's true
    else if (option->type == S_UINT) {
        uint64_t number;
        s_require (self, actor_request_number (s_take (self), &number),
                   "the value of a numeric option must be a decimal integer that is not negative");
        wire_add_uint (pairs, number);
    } else
        wire_add_bytes (pairs, czmq_bytes (s_take (self)));
}

//  Reads up to the first frame that is not an allowed option. The protocol's own decoder checks the options,
//  which are valid until the next call.
static options_t
s_parse_options (parser_t *self, option_set_t allowed)
{
    buf_t pairs = BUF_INIT;
    uint32_t count = 0;
    for (const option_info_t *option; (option = s_find_option (self->next, allowed)); count++)
        s_encode_option (self, option, &pairs);
    buf_reset (&self->options);
    if (count) {
        wire_add_map (&self->options, count);
        buf_add (&self->options, pairs.data, pairs.size);
    }
    s_require (self, !pairs.failed && !self->options.failed, "out of memory");
    buf_clear (&pairs);
    options_t options = { .given = 0 };
    const char *why;
    if (!self->error && !options_decode (buf_bytes (&self->options), &options, &why))
        self->error = why;
    return options;
}

static value_t
s_words (parser_t *self)
{
    s_require (self, !self->words.failed, "out of memory");
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&self->words) };
}

//  Reads a command of `wanted` words, or all remaining frames if that is 0.
static value_t
s_parse_command (parser_t *self, uint64_t wanted, op_t *op)
{
    *op = command_name_operation (czmq_bytes (self->next));
    s_require (self, *op != OP_NONE, "expected options and then a collection command, such as HGET");
    buf_t words = BUF_INIT;
    uint32_t count = 0;
    for (; self->next && (!wanted || count < wanted); count++)
        wire_add_bytes (&words, czmq_bytes (s_take (self)));
    s_require (self, !words.failed, "out of memory");
    s_require (self, count >= wanted, "the command has fewer words than its count says");
    buf_reset (&self->words);
    wire_add_array (&self->words, count);
    buf_add (&self->words, words.data, words.size);
    buf_clear (&words);
    return s_words (self);
}

//  ------------------------------------------------------------------------------------------------
//  Transactions

static zgrid_options_t
s_parse_ttl (parser_t *self)
{
    options_t given = s_parse_options (self, OPT_TTLS | OPT_keepttl);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    uint64_t unit = given.given & (OPT_ex | OPT_exat) ? 1000 : 1;
    uint64_t *time = given.given & (OPT_ex | OPT_px) ? &options.ttl_ms : &options.expire_at_ms;
    options.keep_ttl = given.given & OPT_keepttl;
    if (given.given & OPT_TTLS)
        s_require (self, given.time && !ckd_mul (time, given.time, unit), "the TTL is 0 or too large");
    return options;
}

static char *
s_copy_text (parser_t *self, zframe_t *frame)
{
    char *text = zframe_strdup (frame);
    s_require (self, strlen (text) == zframe_size (frame), "a map name or a receipt contains a zero byte");
    return text;
}

static void
s_add_command (parser_t *self, zgrid_transaction_t *transaction, const char *map, zgrid_bytes_t key,
               uint64_t count)
{
    op_t op;
    value_t words = s_parse_command (self, count, &op);
    s_require (self, count && op == OP_UPDATE, "a COMMAND step needs a count and a command that writes");
    options_t options = s_parse_options (self, OPT_ex | OPT_px);
    if (!self->error)
        (void) transaction_add_record (transaction, map, key, op, words, options);
}

//  The commit reports the errors of the transaction's functions.
static void
s_add_step (parser_t *self, zgrid_transaction_t *transaction)
{
    zframe_t *step = s_take (self), *map_frame = s_take (self), *key_frame = s_take (self);
    zframe_t *last = zframe_streq (step, "DEL") ? key_frame : s_take (self);
    s_require (self, last, S_BAD_STEP);
    if (!last)
        return;
    char *map = s_copy_text (self, map_frame);
    zgrid_bytes_t key = { zframe_data (key_frame), zframe_size (key_frame) };
    zgrid_bytes_t value = { zframe_data (last), zframe_size (last) };
    uint64_t number;
    bool is_number = actor_request_number (last, &number);
    if (zframe_streq (step, "DEL"))
        (void) zgrid_transaction_del (transaction, map, key);
    else if (zframe_streq (step, "PUT")) {
        zgrid_options_t options = s_parse_ttl (self);
        (void) zgrid_transaction_put (transaction, map, key, value, &options);
    } else if (zframe_streq (step, "PUSH"))
        (void) zgrid_transaction_push (transaction, map, key, value, s_parse_options (self, OPT_delay).delay);
    else if (zframe_streq (step, "ACK")) {
        char *receipt = s_copy_text (self, last);
        (void) zgrid_transaction_ack (transaction, map, key, receipt);
        zstr_free (&receipt);
    } else if (zframe_streq (step, "INCR") || zframe_streq (step, "INCRBYFLOAT")) {
        options_t options = s_parse_options (self, OPT_initial | OPT_ex | OPT_px | OPT_newttl);
        if (!self->error)
            (void) transaction_add_record (transaction, map, key, op_find (czmq_bytes (step)),
                                           value_bytes (czmq_bytes (last)), options);
    } else if (zframe_streq (step, "COMMAND") && is_number)
        s_add_command (self, transaction, map, key, number);
    else if (zframe_streq (step, "HELD") && is_number)
        (void) zgrid_transaction_require_lock (transaction, (zgrid_fence_t) { map, key, number });
    else if (zframe_streq (step, "IF") && is_number)
        (void) zgrid_transaction_require (transaction, map, key, number);
    else
        s_require (self, false, S_BAD_STEP);
    zstr_free (&map);
}

zgrid_future_t *
actor_request_commit (zgrid_transaction_t *transaction, zmsg_t *message, zgrid_entry_t *failure)
{
    parser_t parser = { .message = message, .next = zmsg_first (message) };
    if (transaction && parser.next && zframe_streq (parser.next, "unordered")) {
        (void) s_take (&parser);
        zgrid_transaction_set_unordered (transaction);
    }
    options_t options = s_parse_options (&parser, OPT_fence | OPT_deadline);
    if (transaction && (options.given & OPT_fence))
        s_require (&parser, zgrid_transaction_fence (transaction, options.fence) == ZGRID_OK,
                   "the fence must be the token of a lock");
    while (transaction && parser.next && !parser.error)
        s_add_step (&parser, transaction);
    zgrid_future_t *future = NULL;
    if (transaction && !parser.error)
        future = zgrid_transaction_commit_future (transaction, (uint32_t) MIN (options.deadline, INT32_MAX));
    zgrid_transaction_destroy (&transaction);
    *failure = s_finish (&parser);
    return future;
}

//  ------------------------------------------------------------------------------------------------
//  Other requests

//  The server parses numbers.
static value_t
s_parse_value (parser_t *self, op_t op, bool pushes)
{
    bytes_t frame = czmq_bytes (self->next);
    zgrid_bytes_t given = { frame.data, frame.size };
    value_t value = value_bytes (frame);
    s_require (self, s_take (self) || !pushes, "PUSH needs a value");
    if (pushes) {
        queue_encode_command (&self->words, "RPUSH", &given, 1);
        return s_words (self);
    }
    if ((!op_has_trait (op, TRAIT_STORES) || op_has_trait (op, TRAIT_INCREMENTS)) && op != OP_PUBLISH)
        s_require (self, request_parse_value (op, frame.size ? &given : NULL, &value) == ZGRID_OK,
                   "the value must be encoded in MessagePack");
    return value;
}

//  Adds the reason, which may follow the options of a release, to its receipt.
static void
s_parse_reason (parser_t *self, value_t *value)
{
    if (!self->next || !zframe_streq (self->next, "reason"))
        return;
    (void) s_take (self);
    s_require (self, self->next, "the last option needs a value");
    int status = queue_encode_release (&self->words, value->bytes, czmq_bytes (s_take (self)), value);
    s_require (self, status == ZGRID_OK, status == ZGRID_NOMEM ? "out of memory" : QUEUE_BAD_REASON);
}

static actor_form_t
s_form_of (zframe_t *name)
{
    op_t op = op_find (czmq_bytes (name));
    if (op != OP_NONE)
        return (actor_form_t) { op, op == OP_SCAN      ? FRAMES_PAGE
                                    : op == OP_JOBS    ? FRAMES_STATS
                                    : op == OP_REQUEUE ? FRAMES_LIST
                                                       : FRAMES_PLAIN };
    if (zframe_streq (name, "COMMAND"))
        return (actor_form_t) { OP_QUERY, FRAMES_RESULT };
    if (zframe_streq (name, "JOB"))
        return (actor_form_t) { OP_TAKE, FRAMES_JOB };
    return (actor_form_t) { zframe_streq (name, "PUSH") ? OP_UPDATE : OP_NONE, FRAMES_PLAIN };
}

zgrid_future_t *
actor_request_start (zgrid_client_t *client, zframe_t *name, zmsg_t *message, actor_form_t *form,
                     zgrid_entry_t *failure)
{
    *form = s_form_of (name);
    op_t op = form->op;
    if (op == OP_NONE || op == OP_WITH || op == OP_CHANGES) {
        *failure = entry_of (ZGRID_BADOP);
        return NULL;
    }
    if (op == OP_TRANSACT)
        return actor_request_commit (zgrid_transaction_new (client), message, failure);
    parser_t parser = { .message = message, .next = zmsg_first (message) };
    bool has_key = op_info (op)->routing == ROUTING_KEY, is_command = form->frames == FRAMES_RESULT;
    bool pushes = op == OP_UPDATE && zframe_streq (name, "PUSH");
    s_require (&parser, !has_key || zmsg_size (message) >= 2,
               "a request needs these frames: operation, tag, map and key");
    bytes_t map = czmq_bytes (s_take (&parser)), key = czmq_bytes (s_take (&parser));
    value_t value = is_command || op == OP_SCAN ? value_nil () : s_parse_value (&parser, op, pushes);
    options_t options = s_parse_options (&parser, S_OPTIONS);
    if (is_command)
        value = s_parse_command (&parser, 0, &op);
    if (op == OP_ACK && (options.given & OPT_release))
        s_parse_reason (&parser, &value);
    s_require (&parser, !parser.next, "unknown option; options are in lowercase, and follow the value frame");
    if (op == OP_SCAN) {
        s_require (&parser, word_uint (key, &options.cursor), "the cursor must be a decimal number");
        options.given |= OPT_cursor;
        key.size = 0;
    }
    if ((options.given & OPT_withttl) && op != OP_SIZE) {
        s_require (&parser, op == OP_GET, "only GET and SIZE accept the option withttl");
        form->frames = FRAMES_TTL;
    }
    options.given |= pushes ? OPT_queue : 0;
    uint32_t timeout_ms = options.deadline ? (uint32_t) MIN (options.deadline, INT32_MAX)
                                           : client->timeout_ms;
    request_wait (client, op, &options, &timeout_ms);
    record_t record = { op, map, has_key || key.size ? &key : NULL, &value, NULL };
    zgrid_future_t *future = parser.error ? NULL
                                          : future_start (client, record, &options, timeout_ms, ZGRID_OK);
    *failure = s_finish (&parser);
    return future;
}
