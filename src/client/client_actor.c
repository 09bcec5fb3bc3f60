//  client_actor: runs a client in a CZMQ actor. Each message on the pipe becomes a future, and each result
//  becomes a message. zgrid_czmq.h describes the frames.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_czmq.h>

#include "base/mem.h"
#include "client_impl.h"
#include "base/args.h"

#define S_TURN_REQUESTS 256 // Requests that are read before the actor looks for replies again
//  The other options belong to sessions, routing and caches, which the client manages itself
#define S_OPTIONS                                                                                            \
    (OPT_nx | OPT_xx | OPT_ex | OPT_px | OPT_exat | OPT_pxat | OPT_keepttl | OPT_ifversion | OPT_ifeq        \
     | OPT_get | OPT_gt | OPT_lt | OPT_initial | OPT_deadline | OPT_read | OPT_wait | OPT_fence | OPT_offset \
     | OPT_into | OPT_watch | OPT_newttl | OPT_release | OPT_queue)

typedef struct {
    zsock_t *pipe; // NULL after $TERM
    zgrid_client_t *client;
    size_t outstanding;  // Requests that must complete before the actor ends
    zframe_t *state_tag; // The tag for changes of the connection state, or NULL
} client_actor_t;

typedef struct {
    client_actor_t *actor;
    zframe_t *tag;
    op_t op;
} actor_request_t;

typedef enum { S_FLAG, S_UINT, S_BYTES, S_VALUE, S_NUMBER, S_LIST } option_type_t;

static const struct {
    const char *name;
    uint64_t bit;
    option_type_t type;
} s_options[] = {
#define OPTION(name, bit, type, purpose) { #name, OPT_##name, S_##type },
#include "wire/option.def"
#undef OPTION
};

//  Returns NULL, or the reason why the frame is invalid for this operation. The server parses numbers.
static const char *
s_parse_value (op_t op, bytes_t frame, value_t *value)
{
    *value = value_bytes (frame);
    if (op == OP_PUT || op == OP_GETPUT || op == OP_CAS || op == OP_APPEND || op == OP_SETRANGE
        || op == OP_PUBLISH)
        return NULL;
    zgrid_bytes_t given = { frame.data, frame.size };
    int status = request_parse_value (op, frame.size ? &given : NULL, value);
    return status == ZGRID_OK ? NULL : "the value must be encoded in MessagePack";
}

//  Encodes one option as a pair of a MessagePack map. Returns NULL, or the reason why it is invalid.
static const char *
s_encode_option (zframe_t *name, zmsg_t *message, buf_t *pairs)
{
    size_t at = 0, count = sizeof s_options / sizeof s_options[0];
    while (at < count && !((s_options[at].bit & S_OPTIONS) && zframe_streq (name, s_options[at].name)))
        at++;
    if (at == count)
        return "unknown option; options are in lowercase, and follow the value frame";
    wire_add_text (pairs, s_options[at].name);
    zframe_t *value = s_options[at].type == S_FLAG ? NULL : zmsg_next (message);
    int64_t number;
    if (s_options[at].type == S_FLAG)
        buf_add (pairs, "\xc3", 1); // MessagePack's true
    else if (!value)
        return "the last option needs a value";
    else if (s_options[at].type != S_UINT)
        wire_add_bytes (pairs, czmq_bytes (value));
    else if (word_int (czmq_bytes (value), &number) && number >= 0)
        wire_add_uint (pairs, (uint64_t) number);
    else
        return "the value of a numeric option must be a decimal integer that is not negative";
    return NULL;
}

//  Reads the remaining frames with the protocol's own decoder. The options point into `encoded`.
static const char *
s_parse_options (zmsg_t *message, buf_t *encoded, options_t *options)
{
    buf_t pairs = BUF_INIT;
    const char *why = NULL;
    uint32_t count = 0;
    for (zframe_t *name; !why && (name = zmsg_next (message)); count++)
        why = s_encode_option (name, message, &pairs);
    if (count) {
        wire_add_map (encoded, count);
        buf_add (encoded, pairs.data, pairs.size);
    }
    if (pairs.failed || encoded->failed)
        why = "out of memory";
    buf_clear (&pairs);
    return !why && options_decode (buf_bytes (encoded), options, &why) ? NULL : why;
}

static void
s_reply (const client_actor_t *self, zframe_t *tag, op_t op, const zgrid_entry_t *entry)
{
    if (!self->pipe)
        return;
    char digits[24];
    zgrid_bytes_t value = entry->value;
    bool is_integer = !entry->value.data && (entry->has_value || op_info (op)->answer == ANSWER_INT);
    if (is_integer && entry->status == ZGRID_OK)
        value = (zgrid_bytes_t) { digits,
                                  (size_t) snprintf (digits, sizeof digits, "%" PRId64, entry->integer) };
    const char *error = entry->error ? entry->error : entry->status ? zgrid_status_text (entry->status) : "";
    zsock_send (self->pipe, "bsb8s", czmq_bytes (tag).data, czmq_bytes (tag).size,
                zgrid_status_name (entry->status), value.data, value.size, entry->version, error);
}

//  The actor does not delay its end for these requests.
static bool
s_may_wait (op_t op)
{
    return op == OP_LOCK || op == OP_WAIT;
}

static void
s_complete (zgrid_future_t *future, void *arg)
{
    actor_request_t *request = arg;
    s_reply (request->actor, request->tag, request->op, zgrid_future_entry (future));
    request->actor->outstanding -= !s_may_wait (request->op);
    zframe_destroy (&request->tag);
    mem_free (request);
    zgrid_future_destroy (&future);
}

static bool
s_parse_number (zframe_t *frame, uint64_t *number)
{
    bytes_t digits = czmq_bytes (frame);
    *number = 0;
    for (size_t at = 0; at < digits.size; at++)
        if (!isdigit (digits.data[at]) || __builtin_mul_overflow (*number, 10, number)
            || __builtin_add_overflow (*number, digits.data[at] - '0', number))
            return false;
    return digits.size > 0;
}

//  Adds the step that starts at *frame, and moves past it. Returns false if it is incomplete or unknown.
static bool
s_add_step (zgrid_transaction_t *transaction, zmsg_t *message, zframe_t **frame)
{
    zframe_t *step = *frame, *map_frame = zmsg_next (message);
    zframe_t *key_frame = map_frame ? zmsg_next (message) : NULL;
    bool deletes = zframe_streq (step, "DEL"), puts = zframe_streq (step, "PUT");
    zframe_t *operand = key_frame && !deletes ? zmsg_next (message) : NULL;
    if (!key_frame || (!deletes && !operand) || memchr (zframe_data (map_frame), 0, zframe_size (map_frame)))
        return false;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    uint64_t version = 0;
    *frame = zmsg_next (message);
    if (puts && *frame && zframe_streq (*frame, "px")) {
        if (!s_parse_number (zmsg_next (message), &options.ttl_ms) || !options.ttl_ms)
            return false;
        *frame = zmsg_next (message);
    }
    if (!deletes && !puts && !(zframe_streq (step, "IF") && s_parse_number (operand, &version)))
        return false;
    //  The commit reports the errors of these calls
    char *map = zframe_strdup (map_frame);
    zgrid_bytes_t key = { zframe_data (key_frame), zframe_size (key_frame) };
    if (deletes)
        (void) zgrid_transaction_del (transaction, map, key);
    else if (puts)
        (void) zgrid_transaction_put (transaction, map, key,
                                      (zgrid_bytes_t) { zframe_data (operand), zframe_size (operand) },
                                      &options);
    else
        (void) zgrid_transaction_require (transaction, map, key, version);
    zstr_free (&map);
    return true;
}

static zgrid_future_t *
s_start_transaction (zgrid_client_t *client, zmsg_t *message, zgrid_entry_t *failure)
{
    zgrid_transaction_t *transaction = zgrid_transaction_new (client);
    zframe_t *frame = zmsg_first (message);
    bool valid = transaction != NULL;
    while (valid && frame)
        valid = s_add_step (transaction, message, &frame);
    if (transaction && !valid)
        *failure = (zgrid_entry_t) { .status = ZGRID_MALFORMED,
                                     .error = "each step must be IF map key version, PUT map key value "
                                              "[px milliseconds], or DEL map key" };
    zgrid_future_t *future = valid ? zgrid_transaction_commit_future (transaction, 0) : NULL;
    zgrid_transaction_destroy (&transaction);
    return future;
}

//  Starts the request in the frames after the tag. Returns NULL after setting `failure`.
static zgrid_future_t *
s_start (zgrid_client_t *client, op_t op, zmsg_t *message, zgrid_entry_t *failure)
{
    if (op == OP_NONE || op == OP_WITH || op == OP_SCAN || op == OP_CHANGES) {
        *failure = entry_of (ZGRID_BADOP);
        return NULL;
    }
    if (op == OP_TRANSACT)
        return s_start_transaction (client, message, failure);
    //  zmsg_next would return to the first frame after the last one
    bool has_key = zmsg_size (message) >= 2;
    while (zmsg_size (message) < 3)
        zmsg_addmem (message, NULL, 0);
    bytes_t map = czmq_bytes (zmsg_first (message)), key = czmq_bytes (zmsg_next (message));
    value_t value;
    options_t options = { .given = 0 };
    buf_t encoded = BUF_INIT;
    const char *why = s_parse_value (op, czmq_bytes (zmsg_next (message)), &value);
    if (!why)
        why = s_parse_options (message, &encoded, &options);
    if (!why && !has_key && op_info (op)->routing == ROUTING_KEY)
        why = "a request needs these frames: operation, tag, map and key";
    uint32_t timeout_ms = !options.deadline              ? client->timeout_ms
                          : options.deadline < INT32_MAX ? (uint32_t) options.deadline
                                                         : INT32_MAX;
    request_wait (client, op, &options, &timeout_ms);
    if (options.given & OPT_newttl)
        options.given |= OPT_must;
    record_t record = { op, map, key.size || op_info (op)->routing == ROUTING_KEY ? &key : NULL, &value,
                        NULL };
    zgrid_future_t *future = why ? NULL : future_start (client, record, &options, timeout_ms, ZGRID_OK);
    buf_clear (&encoded);
    *failure = (zgrid_entry_t) { .status = why ? ZGRID_MALFORMED : ZGRID_NOMEM, .error = why };
    return future;
}

static void
s_on_state (void *arg, int state)
{
    const client_actor_t *self = arg;
    s_reply (self, self->state_tag, OP_NONE,
             &(zgrid_entry_t) { .value = zgrid_str (zgrid_state_name (state)) });
}

static void
s_handle_request (client_actor_t *self, zmsg_t *message)
{
    zframe_t *name = zmsg_pop (message), *tag = zmsg_pop (message);
    if (zframe_streq (name, "STATE")) {
        zframe_destroy (&name);
        zframe_destroy (&self->state_tag);
        self->state_tag = tag;
        zgrid_client_on_state (self->client, s_on_state, self);
        s_on_state (self, (int) self->client->state);
        return;
    }
    op_t op = op_find (czmq_bytes (name));
    zgrid_entry_t failure = entry_of (ZGRID_NOMEM);
    actor_request_t *request = mem_alloc (sizeof *request);
    zgrid_future_t *future = request ? s_start (self->client, op, message, &failure) : NULL;
    zframe_destroy (&name);
    if (future) {
        *request = (actor_request_t) { self, tag, op };
        self->outstanding += !s_may_wait (op);
        zgrid_future_then (future, s_complete, request);
        return;
    }
    s_reply (self, tag, op, &failure);
    zframe_destroy (&tag);
    mem_free (request);
}

static void
s_stop (client_actor_t *self)
{
    self->pipe = NULL;
    czmq_actor_stopping ();
}

static void
s_run (zsock_t *pipe, void *client)
{
    client_actor_t self = { .pipe = pipe, .client = client };
    czmq_actor_begin (pipe);
    zsock_signal (pipe, 0);
    while (self.pipe || (self.outstanding && !czmq_interrupted ())) {
        int timeout_ms = zgrid_client_timeout (client);
        if (!self.pipe && (timeout_ms < 0 || timeout_ms > CZMQ_INTERRUPT_MS))
            timeout_ms = CZMQ_INTERRUPT_MS;
        if (!czmq_actor_wait (self.pipe, zgrid_client_fd (client), timeout_ms))
            s_stop (&self);
        zmsg_t *message;
        for (int count = 0; self.pipe && count < S_TURN_REQUESTS && (message = czmq_actor_receive (pipe));
             count++) {
            if (zframe_streq (zmsg_first (message), "$TERM"))
                s_stop (&self);
            else
                s_handle_request (&self, message);
            zmsg_destroy (&message);
        }
        zgrid_client_process (client);
    }
    zgrid_client_destroy (&self.client);
    zframe_destroy (&self.state_tag);
    czmq_actor_end ();
}

zactor_t *
zgrid_czmq_client_actor (zgrid_client_t *client)
{
    zactor_t *self = client && zgrid_client_fd (client) >= 0 ? czmq_actor_new (s_run, client) : NULL;
    if (!self)
        zgrid_client_destroy (&client);
    return self;
}
