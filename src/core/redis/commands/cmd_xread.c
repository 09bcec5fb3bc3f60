//  cmd_xread: XREAD reads each stream separately. With BLOCK it repeats that whenever a stream changes.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "base/args.h"
#include "base/mem.h"
#include "collection_reply.h"
#include "commands.h"
#include "redis/connection/blocking.h"

#define S_ID_MAX 48

typedef struct {
    uint8_t id[S_ID_MAX]; // What `$` turned out to mean, once it has been read
    uint8_t id_size;
    size_t offset, size; // Of its entries in the request's scratch buffer; the size is 0 if there are none
} s_stream_t;

typedef struct {
    uint32_t first, count; // The keys among the arguments
    uint32_t left;
    bytes_t most;
    bool blocks;
    unsigned failure; // A status that is worth a retry
    s_stream_t *streams;
    uint64_t versions[];
} s_read_t;

static void
s_write_reply (redis_request_t *request, const s_read_t *self, uint32_t found)
{
    resp_writer_t writer = request_writer (request);
    if (found == 0)
        resp_write_nil_array (writer);
    else if (writer.protocol < 3)
        resp_write_array (writer, found);
    else
        resp_write_map (writer, found);
    for (uint32_t at = 0; at < self->count; at++) {
        if (self->streams[at].size == 0)
            continue;
        mp_reader_t entries = mp_of (
            bytes_of (request_scratch (request)->data + self->streams[at].offset, self->streams[at].size));
        if (writer.protocol < 3)
            resp_write_array (writer, 2);
        resp_write_bulk (writer, request_arg (request, self->first + at));
        collection_write_next (writer, &entries);
    }
    request_done (request);
}

static void
s_end_round (redis_request_t *request, const s_read_t *self)
{
    const reply_t failure = { .status = self->failure };
    uint32_t found = 0;
    for (uint32_t at = 0; at < self->count; at++)
        found += self->streams[at].size != 0;
    if (request_scratch (request)->failed)
        request_fail (request, REDIS_OOM);
    else if (failure.status != ZGRID_OK) {
        if (!self->blocks || !blocking_retry (request, &failure))
            request_fail_status (request, &failure);
    } else if (found == 0 && self->blocks)
        blocking_wait (request, self->versions);
    else
        s_write_reply (request, self, found);
}

//  mark: the index of the stream.
static void
s_replied (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_read_t *self = request_state (request, sizeof (s_read_t));
    s_stream_t *stream = &self->streams[mark];
    mp_reader_t result = mp_of (reply->value.bytes);
    bytes_t id, entries;
    uint32_t count;
    stream->size = 0;
    if (reply->status == ZGRID_TIMEOUT || reply->status == ZGRID_UNAVAILABLE)
        self->failure = reply->status;
    else if (!collection_has_result (request, reply))
        return;
    else if (mp_array (&result, &count) && mp_bytes (&result, &id) && id.size <= S_ID_MAX
             && mp_raw (&result, &entries)) {
        mp_reader_t header = mp_of (entries);
        memcpy (stream->id, id.data, stream->id_size = (uint8_t) id.size);
        self->versions[mark] = reply->version;
        stream->offset = request_scratch (request)->size;
        stream->size = mp_array (&header, &count) && count ? entries.size : 0;
        buf_add (request_scratch (request), entries.data, stream->size);
    }
    if (request_scratch (request)->size > 2 * request_config (request)->value_max)
        request_fail (request, "ERR the reply is too large; use COUNT");
    else if (--self->left == 0)
        s_end_round (request, self);
}

static void
s_attempt (redis_request_t *request)
{
    s_read_t *self = request_state (request, sizeof (s_read_t));
    self->left = self->count;
    self->failure = ZGRID_OK;
    buf_reset (request_scratch (request));
    for (uint32_t at = 0, count = self->count; at < count; at++) {
        const s_stream_t *stream = &self->streams[at];
        const bytes_t args[] = { stream->id_size ? bytes_of (stream->id, stream->id_size)
                                                 : request_arg (request, self->first + count + at),
                                 self->most };
        grid_request_t record = collection_record (request, COLLECTION_XAFTER,
                                                   request_arg (request, self->first + at), args, 2,
                                                   request_words (request));
        if (!request_send (request, &record, s_replied, at))
            return;
    }
}

//  Reads the options before STREAMS. Returns the index of the first key, or 0 if an error was sent.
static uint32_t
s_read_options (redis_request_t *request, bytes_t *most, int64_t *timeout_p)
{
    const bytes_t *args = request_args (request);
    int64_t count;
    for (uint32_t at = 1; at + 1 < request_count (request); at += 2)
        if (word_is (args[at], "STREAMS"))
            return (request_count (request) - at) % 2
                       ? at + 1
                       : request_fail (request, "ERR Unbalanced XREAD list of streams: for each stream "
                                                "key an ID or '$' must be specified.");
        else if (word_is (args[at], "COUNT")) {
            if (!word_int (*most = args[at + 1], &count))
                return request_fail_integer (request);
        } else if (!word_is (args[at], "BLOCK"))
            break;
        else if (!word_int (args[at + 1], timeout_p))
            return request_fail (request, "ERR timeout is not an integer or out of range");
        else if (*timeout_p < 0)
            return request_fail (request, "ERR timeout is negative");
    return request_fail_syntax (request);
}

void
cmd_xread (redis_request_t *request)
{
    bytes_t most = bytes_str ("0");
    int64_t timeout = -1;
    uint32_t first = collection_is_available (request) && request_keep (request)
                         ? s_read_options (request, &most, &timeout)
                         : 0;
    uint32_t count = (request_count (request) - first) / 2;
    s_read_t *self = first ? request_state (request,
                                            sizeof *self + count * (sizeof (uint64_t) + sizeof (s_stream_t)))
                           : NULL;
    if (!self)
        return;
    self->first = first;
    self->count = count;
    self->most = most;
    self->blocks = timeout >= 0 && !request_in_multi (request);
    self->streams = (s_stream_t *) (void *) (self->versions + count);
    if (self->blocks)
        blocking_begin (request, first, count, timeout ? (uint64_t) timeout : BLOCKING_FOREVER, s_attempt);
    else
        s_attempt (request);
}
