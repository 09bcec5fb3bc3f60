//  source_redis_read: reads values and TTLs from Redis. Keys are read as strings first, and only those
//  that are not strings cost further round trips.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>

#include "host/clocks.h"
#include "cmd/transfer/copy/queue_reader.h"
#include "cmd/transfer/copy/source_format.h"
#include "protocol/queue_keys.h"
#include "protocol/wire.h"
#include "redis/protocol/resp_error.h"
#include "source.h"

#define PTTL_NONE (-1)
#define PTTL_MISSING (-2)
//  A reply may exceed the largest element that can be copied by this much. A collection that is being written
//  has to fit into one.
#define REPLY_BYTES (512u << 20)

//  The reads from one database of one node.
typedef struct {
    source_t *source;
    source_node_t *node;
    resp_client_t *client;
    const char *database;
    const source_sink_t *sink;
    bool has_ttls;    // The database is known to have keys with TTLs
    uint64_t sent_at; // When the replies that are being read were requested
    uint64_t bytes;
    buf_t ttls; // An int64_t for each requested key
    //  Keys that need another round trip: strings that must be read with their TTLs, and keys that are not
    //  strings
    copy_batch_t strings, others;
    buf_t reply;            // The last reply about a collection, as MessagePack
    const uint64_t *pinned; // The version that ZGRID.EXPORT reads, or NULL
} s_reader_t;

//  A request for the values of some keys.
typedef struct {
    copy_batch_t keys;
    //  A PTTL for each key costs Redis more than the values do, so a scan does without as long as INFO says
    //  that the database has no TTLs.
    bool with_ttls;
    bool with_scan; // It also asks for the keys of the next page
    uint64_t sent_at;
} s_request_t;

static void
s_reader_clear (s_reader_t *self)
{
    copy_batch_clear (&self->strings);
    buf_clear (&self->ttls);
    copy_batch_clear (&self->others);
    buf_clear (&self->reply);
}

bool
source_redis_select (source_node_t *node, const char *database)
{
    resp_token_t token;
    if (strcmp (node->selected, database) == 0)
        return true;
    snprintf (node->selected, sizeof node->selected, "%s", database);
    resp_client_command (node->client, "SELECT", database);
    return resp_client_expect (node->client, TOKEN_STRING, "SELECT", &token);
}

static void
s_queue_for_each (s_reader_t *self, const char *command, const copy_batch_t *keys)
{
    resp_writer_t writer = resp_client_writer (self->client);
    for (uint32_t at = 0; at < keys->count; at++) {
        resp_write_array (writer, 2);
        resp_write_text (writer, command);
        resp_write_bulk (writer, copy_batch_get (keys, at).key);
    }
}

static bool
s_emit_value (s_reader_t *self, bytes_t key, bytes_t value, int64_t ttl)
{
    copy_entry_t entry = { .key = key,
                           .value = value,
                           .present = ttl != PTTL_MISSING,
                           .expires_at = copy_expiry (ttl, self->sent_at) };
    self->bytes += key.size + value.size;
    return self->sink->entry (self->sink->arg, &entry, NULL);
}

static bool
s_postpone (s_reader_t *self, copy_batch_t *list, bytes_t key)
{
    return copy_batch_add (list, &(copy_entry_t) { .key = key })
           || copy_out_of_memory (self->source->config.error);
}

static bool
s_is_wrong_type (const resp_token_t *token)
{
    return token->type == TOKEN_ERROR && resp_error_of (token->text) == RESP_ERROR_WRONGTYPE;
}

static bool
s_receive_ttls (s_reader_t *self, uint32_t count)
{
    buf_reset (&self->ttls);
    for (uint32_t at = 0; at < count; at++) {
        resp_token_t token;
        if (!resp_client_expect (self->client, TOKEN_INTEGER, "PTTL", &token))
            return false;
        buf_add (&self->ttls, &token.number, sizeof token.number);
    }
    return !self->ttls.failed || copy_out_of_memory (self->source->config.error);
}

static int64_t
s_ttl (const s_reader_t *self, uint32_t position)
{
    return (int64_t) bytes_load8 (self->ttls.data + position * sizeof (int64_t));
}

//  ------------------------------------------------------------------------------------------------
//  Keys that are not strings

//  The reads of lists and sorted sets in zgrid need their versions.
static bool
s_is_exported (const s_reader_t *self, bytes_t command)
{
    return self->source->exports_leases
           && (bytes_is (command, "JOBS") || bytes_is (command, "LRANGE") || bytes_is (command, "ISQUEUE")
               || bytes_is (command, "ZSCAN") || bytes_is (command, "ZRANGE"));
}

static void
s_send_export (s_reader_t *self, bytes_t key, const bytes_t *words, uint32_t count)
{
    resp_writer_t writer = resp_client_writer (self->client);
    char version[24] = "NOW";
    if (self->pinned)
        snprintf (version, sizeof version, "%" PRId64, (int64_t) *self->pinned);
    resp_write_array (writer, 3 + (uint64_t) count);
    resp_write_text (writer, "ZGRID.EXPORT");
    resp_write_bulk (writer, key);
    resp_write_text (writer, version);
    while (count--)
        resp_write_bulk (writer, *words++);
}

static bool
s_receive_export (s_reader_t *self, const char *command, const resp_token_t *array, copy_reply_t *reply)
{
    static const char name[] = "ZGRID.EXPORT";
    resp_token_t status, version, value;
    if (array->type != TOKEN_ARRAY || array->number != 3)
        return resp_client_reject (self->client, name, array);
    if (!resp_client_expect (self->client, TOKEN_INTEGER, name, &status)
        || !resp_client_expect (self->client, TOKEN_INTEGER, name, &version)
        || !resp_client_next (self->client, &value))
        return false;
    *reply = (copy_reply_t) { copy_reply_status (command, (int) status.number, (uint64_t) version.number),
                              value.text, value.number, (uint64_t) version.number, self->sent_at };
    self->bytes += value.text.size;
    return true;
}

static void
s_pin (void *arg, const uint64_t *version)
{
    ((s_reader_t *) arg)->pinned = version;
}

static void
s_send (void *arg, bytes_t key, const bytes_t *words, uint32_t count)
{
    s_reader_t *self = arg;
    resp_writer_t writer = resp_client_writer (self->client);
    self->sent_at = clocks_ms (CLOCK_MONOTONIC);
    if (s_is_exported (self, *words)) {
        s_send_export (self, key, words, count);
        return;
    }
    size_t before_key = bytes_is (*words, "XINFO") ? 2 : 1;
    resp_write_array (writer, count + 1);
    for (size_t at = 0; at < count; at++) {
        resp_write_bulk (writer, words[at]);
        if (at + 1 == before_key)
            resp_write_bulk (writer, key);
    }
}

//  Converts an array to MessagePack. If a page turns out to be very large, it is discarded and read again in
//  smaller pieces.
static bool
s_receive_array (s_reader_t *self, resp_token_t token, copy_reply_t *reply)
{
    buf_t *out = &self->reply;
    buf_reset (out);
    for (int64_t left = 0;; left--) {
        left += token.type == TOKEN_ARRAY ? token.number : 0;
        if (out->size > REPLY_BYTES + self->sink->collections.element_max) {
            reply->status = ZGRID_TOOBIG;
            return resp_client_skip (self->client, left);
        }
        if (token.type == TOKEN_ARRAY)
            wire_add_array (out, (uint32_t) token.number);
        else if (token.type == TOKEN_INTEGER)
            wire_add_uint (out, (uint64_t) token.number);
        else
            wire_add_bytes (out, token.text);
        if (left == 0)
            break;
        if (!resp_client_next (self->client, &token))
            return false;
    }
    self->bytes += out->size;
    reply->value = buf_bytes (out);
    return !out->failed || copy_out_of_memory (self->source->config.error);
}

static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    s_reader_t *self = arg;
    resp_token_t token;
    if (!source_keep_alive (self->source, self->node) || !resp_client_next (self->client, &token))
        return false;
    source_note_duration (self->source, self->sent_at);
    if (s_is_exported (self, bytes_str (command)))
        return s_receive_export (self, command, &token, reply);
    *reply = (copy_reply_t) { .value = token.text, .integer = token.number, .sent_at = self->sent_at };
    if (token.type == TOKEN_ARRAY)
        return s_receive_array (self, token, reply);
    if (token.type != TOKEN_ERROR)
        return true;
    reply->status = ZGRID_NOTFOUND;
    const resp_error_t error = resp_error_of (token.text);
    return error == RESP_ERROR_WRONGTYPE || error == RESP_ERROR_NO_SUCH_KEY || error == RESP_ERROR_NOGROUP
           || resp_client_reject (self->client, command, &token);
}

//  Redis cannot keep a state, but WATCH tells whether it has changed. The user may lack that command.
static bool
s_hold (void *arg, bytes_t key, bool *is_held)
{
    s_reader_t *self = arg;
    resp_token_t token;
    s_send (self, key, (const bytes_t[]) { bytes_str ("WATCH") }, 1);
    if (!resp_client_next (self->client, &token))
        return false;
    *is_held = token.type != TOKEN_ERROR;
    return true;
}

static bool
s_release (void *arg, bool *is_intact)
{
    s_reader_t *self = arg;
    resp_token_t token;
    resp_client_command (self->client, "MULTI");
    resp_client_command (self->client, "EXEC");
    if (!resp_client_skip (self->client, 1) || !resp_client_next (self->client, &token))
        return false;
    *is_intact = token.type == TOKEN_ARRAY && token.number == 0;
    return true;
}

static copy_connection_t
s_connection (s_reader_t *self)
{
    return (copy_connection_t) { s_send, s_receive, self, s_hold, s_release, true, s_pin };
}

static bool
s_read_others (s_reader_t *self)
{
    const source_sink_t *sink = self->sink;
    const copy_connection_t connection = s_connection (self);
    copy_error_t *error = self->source->config.error;
    copy_batch_t leased = { .count = 0 };
    copy_read_options_t options = sink->collections;
    options.finds_queues = self->source->exports_leases;
    options.leased = self->source->exports_leases ? &leased : nullptr;
    bool good = copy_read_collections (&connection, &self->others, &options, sink->entry, sink->arg, error);
    hash_secret_t secret;
    if (leased.count)
        randombytes_buf (&secret, sizeof secret);
    const queue_reader_t reader = { &connection, &secret, SCHEDULE_IGNORED, options.element_max, sink->entry,
                                    sink->arg,   error };
    good = good && queue_reader_read (&reader, &leased);
    copy_batch_clear (&leased);
    copy_batch_reset (&self->others);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Strings

//  A cluster allows MGET only within one slot, and zgrid limits the size of its reply.
static bool
s_uses_mget (const s_reader_t *self)
{
    return !self->source->cluster && !self->source->is_zgrid;
}

static void
s_request_strings (s_reader_t *self, s_request_t *request)
{
    const copy_batch_t *keys = &request->keys;
    resp_writer_t writer = resp_client_writer (self->client);
    request->sent_at = clocks_ms (CLOCK_MONOTONIC);
    request->with_ttls = self->has_ttls;
    if (keys->count == 0)
        return;
    if (request->with_ttls)
        s_queue_for_each (self, "PTTL", keys);
    else
        resp_client_command (self->client, "INFO", "keyspace");
    if (!s_uses_mget (self)) {
        s_queue_for_each (self, "GET", keys);
        return;
    }
    resp_write_array (writer, 1 + (uint64_t) keys->count);
    resp_write_text (writer, "MGET");
    for (uint32_t at = 0; at < keys->count; at++)
        resp_write_bulk (writer, copy_batch_get (keys, at).key);
}

static bool
s_receive_keyspace_info (s_reader_t *self)
{
    resp_token_t token;
    if (!resp_client_expect (self->client, TOKEN_STRING, "INFO", &token))
        return false;
    unsigned long number = strtoul (self->database, NULL, 10);
    for (source_database_t database; source_info_next_database (&token.text, &database);)
        self->has_ttls |= database.number == number && database.has_ttls;
    return true;
}

static bool
s_receive_string (s_reader_t *self, bytes_t key, int64_t ttl)
{
    resp_token_t token;
    if (!resp_client_next (self->client, &token))
        return false;
    if (token.type == TOKEN_STRING)
        return s_emit_value (self, key, token.text, ttl);
    if (token.type != TOKEN_NIL && !s_is_wrong_type (&token))
        return resp_client_reject (self->client, "GET", &token);
    //  A key is missing while all its elements are leased.
    return ttl == PTTL_MISSING && !self->source->exports_leases
               ? s_emit_value (self, key, bytes_str (""), ttl)
               : s_postpone (self, &self->others, key);
}

static bool
s_receive_strings (s_reader_t *self, const s_request_t *request)
{
    const copy_batch_t *keys = &request->keys;
    resp_token_t token;
    bool uses_mget = s_uses_mget (self);
    self->sent_at = request->sent_at;
    if (keys->count == 0)
        return true;
    if (request->with_ttls ? !s_receive_ttls (self, keys->count) : !s_receive_keyspace_info (self))
        return false;
    if (self->has_ttls && !request->with_ttls) {
        for (uint32_t at = 0; at < keys->count; at++)
            if (!s_postpone (self, &self->strings, copy_batch_get (keys, at).key))
                return false;
        return resp_client_skip (self->client, uses_mget ? 1 : keys->count);
    }
    if (uses_mget && !resp_client_expect (self->client, TOKEN_ARRAY, "MGET", &token))
        return false;
    if (uses_mget && token.number != keys->count)
        return resp_client_reject (self->client, "MGET", &token);
    for (uint32_t at = 0; at < keys->count; at++)
        if (!s_receive_string (self, copy_batch_get (keys, at).key,
                               request->with_ttls ? s_ttl (self, at) : PTTL_NONE))
            return false;
    source_note_duration (self->source, self->sent_at);
    return true;
}

//  Reads the keys that were postponed. No replies may be pending.
static bool
s_read_postponed (s_reader_t *self)
{
    s_request_t request = { .keys = self->strings };
    s_request_strings (self, &request);
    bool good = s_receive_strings (self, &request) && s_read_others (self);
    copy_batch_reset (&self->strings);
    return good;
}

static s_reader_t
s_reader (source_t *source, uint32_t node, const source_keyspace_t *keyspace, const source_sink_t *sink)
{
    return (s_reader_t) { .source = source,
                          .node = &source->nodes[node],
                          .client = source->nodes[node].client,
                          .database = keyspace->name,
                          .sink = sink };
}

bool
source_redis_read (source_t *source, const source_keyspace_t *keyspace, const copy_batch_t *keys,
                   const source_sink_t *sink)
{
    bool good = true;
    for (uint32_t node = 0; good && node < source->node_count; node++) {
        s_reader_t self = s_reader (source, node, keyspace, sink);
        self.has_ttls = true;
        for (uint32_t at = 0; good && at < keys->count; at++) {
            bytes_t key = copy_batch_get (keys, at).key;
            if (source->slot_owners[slot_of_key (key)] == node)
                good = s_postpone (&self, &self.strings, key);
        }
        if (good && self.strings.count)
            good = source_redis_select (self.node, self.database) && s_read_postponed (&self);
        s_reader_clear (&self);
    }
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Scanning

//  Requests the keys of the next page, and the values of the keys in this one.
static bool
s_request_page (s_reader_t *self, source_page_t *page, s_request_t *request)
{
    copy_batch_t spare = request->keys;
    request->keys = page->keys;
    page->keys = spare;
    request->with_scan = !page->last;
    if (!source_redis_select (self->node, self->database))
        return false;
    if (request->with_scan && self->source->exports_leases)
        resp_client_command (self->client, "SCAN", page->cursor, "COUNT", page->count, "TYPE",
                             QUEUE_SCAN_ALL);
    else if (request->with_scan)
        resp_client_command (self->client, "SCAN", page->cursor, "COUNT", page->count);
    s_request_strings (self, request);
    return resp_client_progress (self->client, NULL);
}

//  Receives the replies to `current`, and sends `next`. Redis is the slowest of the programs involved, so it
//  gets the next request as early as possible.
static bool
s_scan_step (s_reader_t *self, source_page_t *page, const s_request_t *current, s_request_t *next)
{
    const source_sink_t *sink = self->sink;
    bool more = current->with_scan;
    bool early = more && sink->read_ahead && self->strings.count + self->others.count == 0;
    self->bytes = 0;
    if ((more && !source_read_page (self->source, self->client, "SCAN", page))
        || (early && !s_request_page (self, page, next)) || !s_receive_strings (self, current)
        || (!early && !s_read_postponed (self)))
        return false;
    source_resize_page (page, current->keys.count, self->bytes);
    if (!sink->read_ahead && !sink->page (sink->arg))
        return false;
    if (more && !early && !s_request_page (self, page, next))
        return false;
    return (!sink->read_ahead || sink->page (sink->arg)) && source_keep_alive (self->source, self->node);
}

static bool
s_scan_node (s_reader_t *self)
{
    source_page_t page = SOURCE_PAGE_INIT;
    s_request_t requests[2] = { { .sent_at = 0 }, { .sent_at = 0 } };
    bool good = s_request_page (self, &page, &requests[0]);
    for (bool more = true, odd = false; good && more; odd = !odd) {
        more = requests[odd].with_scan;
        good = s_scan_step (self, &page, &requests[odd], &requests[!odd]);
    }
    copy_batch_clear (&requests[0].keys);
    copy_batch_clear (&requests[1].keys);
    copy_batch_clear (&page.keys);
    return good;
}

bool
source_redis_scan (source_t *source, const source_keyspace_t *keyspace, const source_sink_t *sink)
{
    bool good = true;
    for (uint32_t node = 0; good && node < source->node_count; node++) {
        s_reader_t self = s_reader (source, node, keyspace, sink);
        self.has_ttls = source->is_zgrid; // Its INFO has to count the keys of the whole cluster
        good = !self.node->primary || s_scan_node (&self);
        s_reader_clear (&self);
    }
    return good;
}

bool
source_redis_scan_leases (source_t *self, source_node_t *node, source_page_t *page)
{
    resp_client_command (node->client, "SCAN", page->cursor, "COUNT", "10000", "TYPE", QUEUE_SCAN_TYPE);
    return source_read_page (self, node->client, "SCAN", page) && source_keep_alive (self, nullptr);
}

bool
source_redis_find_displaced (source_t *source, const source_keyspace_t *keyspace, const source_sink_t *sink)
{
    hash_secret_t secret;
    randombytes_buf (&secret, sizeof secret);
    bool good = true;
    for (uint32_t node = 0; good && node < source->node_count; node++) {
        s_reader_t self = s_reader (source, node, keyspace, sink);
        const copy_connection_t connection = s_connection (&self);
        const queue_reader_t reader = { &connection, &secret,   SCHEDULE_IGNORED,    0,
                                        sink->entry, sink->arg, source->config.error };
        source_page_t page = SOURCE_PAGE_INIT;
        good = !self.node->primary || source_redis_select (self.node, self.database);
        while (good && self.node->primary && !page.last) {
            good = source_redis_scan_leases (source, self.node, &page)
                   && (copy_batch_deduplicate (&page.keys, &secret) || copy_out_of_memory (reader.error))
                   && queue_reader_examine (&reader, &page.keys, nullptr);
        }
        copy_batch_clear (&page.keys);
        s_reader_clear (&self);
    }
    return good;
}
