//  cmd_xread: XREAD and XREADGROUP query each stream separately. With BLOCK they repeat that whenever a
//  stream changes. XREADGROUP then takes entries from the streams that have some, one after another. It
//  therefore delivers nothing if any group is missing, and seldom writes while it is idle.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "base/text/args.h"
#include "base/mem.h"
#include "redis/connection/collection_reply.h"
#include "commands.h"
#include "redis/blocking/blocking.h"

#define S_ID_MAX 48

typedef struct {
    uint8_t id[S_ID_MAX]; // What `$` turned out to mean, once it has been read
    uint8_t id_size;
    xready_t readiness;
    size_t offset, size; // Of its entries in the request's scratch buffer; the size is 0 if it has no result
} s_stream_t;

typedef struct {
    bytes_t most;
    int64_t timeout;
    uint32_t group; // The index of the group among the arguments, or 0 for XREAD
    bool no_ack;
} s_options_t;

typedef struct {
    s_options_t options;
    uint32_t first, count; // The keys among the arguments
    uint32_t left, found;
    bool blocks, has_waited, has_other_type;
    unsigned failure; // A status that is worth a retry
    struct {
        uint32_t index;
        unsigned status;
    } invalid; // The first stream that XREADGROUP cannot read. The scratch buffer holds the reply's meta
    s_stream_t *streams;
    uint64_t versions[];
} s_read_t;

static bytes_t
s_given_id (const redis_request_t *request, const s_read_t *self, uint64_t index)
{
    return request_arg (request, self->first + self->count + (uint32_t) index);
}

static bool
s_send (redis_request_t *request, uint32_t index, collection_command_id_t command, const bytes_t *args,
        uint32_t count, redis_reply_fn *then)
{
    const s_read_t *self = request_state (request, sizeof (s_read_t));
    grid_request_t record = collection_record (request, command, request_arg (request, self->first + index),
                                               args, count, request_words (request));
    return request_send (request, &record, then, index);
}

//  ------------------------------------------------------------------------------------------------
//  The reply

static void
s_keep_entries (redis_request_t *request, s_read_t *self, uint64_t index, bytes_t entries, bool even_if_empty)
{
    mp_reader_t header = mp_of (entries);
    uint32_t count;
    if (!mp_array (&header, &count) || (count == 0 && !even_if_empty))
        return;
    self->streams[index].offset = request_scratch (request)->size;
    self->streams[index].size = entries.size;
    self->found++;
    buf_add (request_scratch (request), entries.data, entries.size);
}

//  A pending entry that has been deleted has a nil array in place of its fields.
static void
s_write_entries (resp_writer_t writer, mp_reader_t entries)
{
    uint32_t count = 0, parts;
    (void) mp_array (&entries, &count);
    resp_write_array (writer, count);
    while (count-- && mp_array (&entries, &parts)) {
        resp_write_array (writer, 2);
        collection_write_next (writer, &entries);
        mp_reader_t fields = entries;
        if (mp_array (&fields, &parts))
            collection_write_next (writer, &entries);
        else if (mp_skip (&entries))
            resp_write_nil_array (writer);
    }
}

static void
s_write_reply (redis_request_t *request, const s_read_t *self)
{
    resp_writer_t writer = request_writer (request);
    if (self->found == 0)
        resp_write_nil_array (writer);
    else if (writer.protocol < 3)
        resp_write_array (writer, self->found);
    else
        resp_write_map (writer, self->found);
    for (uint32_t at = 0; at < self->count; at++) {
        const s_stream_t *stream = &self->streams[at];
        if (stream->size == 0)
            continue;
        if (writer.protocol < 3)
            resp_write_array (writer, 2);
        resp_write_bulk (writer, request_arg (request, self->first + at));
        s_write_entries (writer,
                         mp_of (bytes_of (request_scratch (request)->data + stream->offset, stream->size)));
    }
    request_done (request);
}

static void
s_end_attempt (redis_request_t *request, s_read_t *self)
{
    const reply_t failure = { .status = self->failure };
    if (request_scratch (request)->failed)
        request_fail (request, REDIS_OOM);
    else if (failure.status != ZGRID_OK) {
        if (!self->blocks || !blocking_retry (request, &failure))
            request_fail_status (request, &failure);
    } else if (self->found == 0 && self->blocks) {
        self->has_waited = true;
        blocking_wait (request, self->versions);
    } else
        s_write_reply (request, self);
}

static bool
s_is_transient (const reply_t *reply)
{
    return reply->status == ZGRID_TIMEOUT || reply->status == ZGRID_UNAVAILABLE;
}

//  ------------------------------------------------------------------------------------------------
//  XREAD

//  In all callbacks, the mark is the index of the stream.
static void
s_entries_read (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_read_t *self = request_state (request, sizeof (s_read_t));
    s_stream_t *stream = &self->streams[mark];
    mp_reader_t result = mp_of (reply->value.bytes);
    bytes_t id, entries;
    uint32_t count;
    if (s_is_transient (reply))
        self->failure = reply->status;
    else if (reply->status == ZGRID_WRONGTYPE && self->has_waited)
        self->has_other_type = true;
    else if (!collection_has_result (request, reply))
        return;
    else if (mp_array (&result, &count) && mp_bytes (&result, &id) && id.size <= S_ID_MAX
             && mp_raw (&result, &entries)) {
        if (bytes_is (s_given_id (request, self, mark), "$"))
            memcpy (stream->id, id.data, stream->id_size = (uint8_t) id.size);
        self->versions[mark] = reply->version;
        s_keep_entries (request, self, mark, entries, false);
    }
    if (request_scratch (request)->size > 2 * request_config (request)->value_max)
        request_fail (request, "ERR the reply is too large; use COUNT");
    else if (--self->left == 0) {
        //  An error has no version to wait for, so the command polls while a key holds another type.
        if (self->has_other_type && self->found == 0)
            self->failure = ZGRID_UNAVAILABLE;
        s_end_attempt (request, self);
    }
}

static bool
s_read_entries (redis_request_t *request, const s_read_t *self, uint32_t index)
{
    const s_stream_t *stream = &self->streams[index];
    const bytes_t args[] = { stream->id_size ? bytes_of (stream->id, stream->id_size)
                                             : s_given_id (request, self, index),
                             self->options.most };
    return s_send (request, index, COLLECTION_XAFTER, args, 2, s_entries_read);
}

//  ------------------------------------------------------------------------------------------------
//  XREADGROUP

static redis_reply_fn s_taken;

static void
s_take_next (redis_request_t *request, s_read_t *self, uint32_t index)
{
    while (index < self->count && self->streams[index].readiness == XREADY_NOTHING)
        index++;
    if (index == self->count || self->failure != ZGRID_OK
        || request_scratch (request)->size > request_config (request)->value_max
        || (self->blocks && blocking_is_abandoned (request))) {
        s_end_attempt (request, self);
        return;
    }
    const bytes_t *names = request_args (request) + self->options.group;
    const bytes_t args[] = { names[0], names[1], s_given_id (request, self, index), self->options.most,
                             bytes_str ("NOACK") };
    s_send (request, index, COLLECTION_XREADGROUP, args, self->options.no_ack ? 5 : 4, s_taken);
}

static void
s_taken (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_read_t *self = request_state (request, sizeof (s_read_t));
    //  A reader that has nothing to read must not fail because its attempt could not be recorded.
    if (self->streams[mark].readiness == XREADY_ATTEMPT
        && (s_is_transient (reply) || reply->status == ZGRID_NOMEM))
        s_take_next (request, self, (uint32_t) mark + 1);
    //  What earlier streams have delivered must reach the client, even if this one fails.
    else if (self->found && reply->status != ZGRID_OK)
        s_end_attempt (request, self);
    else if (s_is_transient (reply)) {
        self->failure = reply->status;
        s_end_attempt (request, self);
    } else if (collection_has_result (request, reply)) {
        s_keep_entries (request, self, mark, reply->value.bytes,
                        !bytes_is (s_given_id (request, self, mark), ">"));
        s_take_next (request, self, (uint32_t) mark + 1);
    }
}

static void
s_explain_missing_group (redis_request_t *request, const reply_t *length, uint64_t mark)
{
    (void) mark;
    request_fail (request, length->status == ZGRID_OK && length->version
                               ? "NOGROUP the consumer group this client was blocked on no longer exists"
                               : "UNBLOCKED the stream key no longer exists");
}

#define S_MEANINGLESS(id)                                                                                    \
    "ERR The " id " ID is meaningless in the context of XREADGROUP: you want to read the history of this "   \
    "consumer by specifying a proper ID, or use the > ID to get new messages. The " id " ID would just "     \
    "return an empty result set."

static void
s_report_invalid (redis_request_t *request, const s_read_t *self)
{
    unsigned status = self->invalid.status;
    bytes_t id = s_given_id (request, self, self->invalid.index);
    if (self->has_waited && (status == ZGRID_MISMATCH || status == ZGRID_WRONGTYPE))
        s_send (request, self->invalid.index, COLLECTION_XLEN, NULL, 0, s_explain_missing_group);
    else if (status == ZGRID_MALFORMED && (bytes_is (id, "$") || bytes_is (id, "+")))
        request_fail (request, bytes_is (id, "$") ? S_MEANINGLESS ("$") : S_MEANINGLESS ("+"));
    else
        collection_has_result (
            request, &(reply_t) { .status = status, .meta = buf_bytes (request_scratch (request)) });
}

//  Replies arrive in any order, and the error of the first stream is the one to report.
static void
s_checked (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_read_t *self = request_state (request, sizeof (s_read_t));
    self->versions[mark] = reply->version;
    self->streams[mark].readiness = reply->value.kind == VALUE_INT ? (xready_t) reply->value.integer
                                                                   : XREADY_NOTHING;
    if (s_is_transient (reply))
        self->failure = reply->status;
    else if (reply->status != ZGRID_OK && (self->invalid.status == ZGRID_OK || mark < self->invalid.index)) {
        self->invalid.index = (uint32_t) mark;
        self->invalid.status = reply->status;
        buf_reset (request_scratch (request));
        buf_add (request_scratch (request), reply->meta.data, reply->meta.size);
    }
    if (--self->left)
        return;
    if (self->invalid.status != ZGRID_OK)
        s_report_invalid (request, self);
    else
        s_take_next (request, self, 0);
}

static bool
s_check_group (redis_request_t *request, const s_read_t *self, uint32_t index)
{
    const bytes_t *names = request_args (request) + self->options.group;
    const bytes_t args[] = { names[0], s_given_id (request, self, index), names[1] };
    bool is_attempt = !self->has_waited;
    return s_send (request, index, COLLECTION_XREADY, args, is_attempt ? 3 : 2, s_checked);
}

//  ------------------------------------------------------------------------------------------------
//  The commands

static void
s_attempt (redis_request_t *request)
{
    s_read_t *self = request_state (request, sizeof (s_read_t));
    self->left = self->count;
    self->found = 0;
    self->failure = ZGRID_OK;
    self->has_other_type = false;
    buf_reset (request_scratch (request));
    for (uint32_t at = 0, count = self->count; at < count; at++) {
        self->streams[at].size = 0;
        if (!(self->options.group ? s_check_group : s_read_entries) (request, self, at))
            return;
    }
}

static bool
s_read_timeout (redis_request_t *request, bytes_t word, int64_t *timeout_p)
{
    if (!word_int (word, timeout_p))
        return request_fail (request, "ERR timeout is not an integer or out of range");
    return *timeout_p >= 0 || request_fail (request, "ERR timeout is negative");
}

static bool
s_fail_group_option (redis_request_t *request, const char *option)
{
    return request_fail_word (request, "ERR The ", bytes_str (option),
                              " option is only supported by XREADGROUP. You called XREAD instead.");
}

//  Reads the options before STREAMS. Returns the index of the first key, or 0 if an error was sent.
static uint32_t
s_read_options (redis_request_t *request, bool has_group, s_options_t *options)
{
    const bytes_t *args = request_args (request);
    int64_t count;
    for (uint32_t at = 1; at < request_count (request); at++) {
        uint32_t rest = request_count (request) - at - 1;
        bool is_valid;
        if (rest && word_is (args[at], "STREAMS"))
            return rest % 2 == 0
                       ? at + 1
                       : request_fail (request, "ERR Unbalanced XREAD list of streams: for each stream "
                                                "key an ID or '$' must be specified.");
        if (rest && word_is (args[at], "COUNT"))
            is_valid = word_int (options->most = args[++at], &count) || request_fail_integer (request);
        else if (rest && word_is (args[at], "BLOCK"))
            is_valid = s_read_timeout (request, args[++at], &options->timeout);
        else if (rest >= 2 && word_is (args[at], "GROUP")) {
            options->group = at + 1;
            at += 2;
            is_valid = has_group || s_fail_group_option (request, "GROUP");
        } else if (word_is (args[at], "NOACK")) {
            options->no_ack = true;
            is_valid = has_group || s_fail_group_option (request, "NOACK");
        } else
            break;
        if (!is_valid)
            return 0;
    }
    return request_fail_syntax (request);
}

static void
s_begin (redis_request_t *request, bool has_group)
{
    s_options_t options = { .most = bytes_str ("0"), .timeout = -1 };
    uint32_t first = request_keep (request) ? s_read_options (request, has_group, &options) : 0;
    if (!first)
        return;
    if (has_group && !options.group) {
        request_fail (request, "ERR Missing GROUP option for XREADGROUP");
        return;
    }
    uint32_t count = (request_count (request) - first) / 2;
    s_read_t *self = request_state (request,
                                    sizeof *self + count * (sizeof (uint64_t) + sizeof (s_stream_t)));
    if (!self)
        return;
    self->options = options;
    self->first = first;
    self->count = count;
    self->blocks = options.timeout >= 0 && !request_in_multi (request);
    self->streams = (s_stream_t *) (void *) (self->versions + count);
    if (self->blocks)
        blocking_begin (request, (blocking_command_t) { s_attempt, first, count, .elements = 0 },
                        options.timeout ? (uint64_t) options.timeout : BLOCKING_FOREVER);
    else
        s_attempt (request);
}

void
cmd_xread (redis_request_t *request)
{
    s_begin (request, false);
}

void
cmd_xreadgroup (redis_request_t *request)
{
    s_begin (request, true);
}
