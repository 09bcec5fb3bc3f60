//  copy_reader: see copy_reader.h.
//  SPDX-License-Identifier: MPL-2.0
#include "copy_reader.h"

#include <inttypes.h>

#include "base/mem.h"
#include "copy_groups.h"
#include "monitoring/http/tree.h"
#include "protocol/wire.h"

#define FIRST_PAGE_ELEMENTS 256
#define PAGE_ELEMENTS_MAX 10000
#define PAGE_BYTES (1u << 20)
#define ALL_ELEMENTS 1000000000u
#define ATTEMPTS 3 // At reading a collection that is being changed
#define WORDS_MAX 5
#define PTTL_MISSING (-2)

static constexpr int S_LEASED = -1; // In place of a status: the key belongs in the option `leased`

//  The position in one collection.
typedef struct {
    copy_entry_t page; // Its `more` is set until the collection has been read
    uint32_t count;    // The number of elements to ask for
    uint64_t index;    // For a list, the next index; for a hash, set or sorted set, the cursor
    copy_stream_id_t last_id;
} s_cursor_t;

typedef struct {
    const copy_connection_t *connection;
    const copy_read_options_t *options;
    copy_entry_fn *visit;
    void *arg;
    copy_error_t *error;
    buf_t elements;
    uint32_t count; // Of those elements
} s_reader_t;

static void
s_send_words (s_reader_t *self, bytes_t key, const char *const texts[WORDS_MAX])
{
    bytes_t words[WORDS_MAX] = { { NULL, 0 } };
    uint32_t count = 0;
    for (; count < WORDS_MAX && texts[count]; count++)
        words[count] = bytes_str (texts[count]);
    self->connection->send (self->connection->arg, key, words, count);
}

#define s_send(self, key, ...) s_send_words (self, key, (const char *const[WORDS_MAX]) { __VA_ARGS__ })

static bool
s_receive (s_reader_t *self, const char *command, copy_reply_t *reply)
{
    return self->connection->receive (self->connection->arg, command, reply);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static bool
s_add_word (s_reader_t *self, mp_reader_t *reply, bool is_score)
{
    mp_token_t token;
    if (!mp_next (reply, &token))
        return false;
    if (!is_score && token.kind == MP_BYTES)
        wire_add_bytes (&self->elements, token.bytes);
    else if (is_score
             && (token.kind == MP_REAL
                 || (token.kind == MP_BYTES && copy_score_parse (token.bytes, &token.real))))
        copy_score_add (&self->elements, token.real);
    else
        return false;
    return true;
}

static bool
s_parse_words (s_reader_t *self, s_cursor_t *cursor, mp_reader_t *reply)
{
    uint32_t words = copy_types[cursor->page.type].words, count;
    if (!mp_array (reply, &count) || count % words)
        return false;
    for (uint32_t at = 0; at < count; at++) {
        if (at % words == 0)
            wire_add_array (&self->elements, words);
        if (!s_add_word (self, reply, cursor->page.type == COPY_ZSET && at % 2))
            return false;
    }
    self->count = count / words;
    return true;
}

static bool
s_parse_scan (s_reader_t *self, s_cursor_t *cursor, mp_reader_t *reply)
{
    uint32_t count;
    bytes_t next;
    if (!mp_array (reply, &count) || !mp_bytes (reply, &next) || !copy_number_parse (next, &cursor->index))
        return false;
    cursor->page.more = cursor->index != 0;
    return s_parse_words (self, cursor, reply);
}

static bool
s_parse_stream (s_reader_t *self, s_cursor_t *cursor, mp_reader_t *reply)
{
    if (!mp_array (reply, &self->count))
        return false;
    for (uint32_t at = 0; at < self->count; at++) {
        uint32_t count;
        bytes_t id;
        if (!mp_array (reply, &count) || !mp_bytes (reply, &id)
            || !copy_stream_id_parse (id, &cursor->last_id) || !mp_array (reply, &count) || count == 0)
            return false;
        wire_add_array (&self->elements, 1 + count);
        wire_add_bytes (&self->elements, id);
        while (count--)
            if (!s_add_word (self, reply, false))
                return false;
    }
    bool has_successor = cursor->last_id.ms < UINT64_MAX || cursor->last_id.sequence < UINT64_MAX;
    cursor->page.more = self->count == cursor->count && has_successor;
    return true;
}

static bool
s_parse_page (s_reader_t *self, s_cursor_t *cursor, bytes_t value)
{
    mp_reader_t reply = mp_of (value);
    if (cursor->page.type == COPY_STREAM)
        return s_parse_stream (self, cursor, &reply);
    if (cursor->page.type != COPY_LIST)
        return s_parse_scan (self, cursor, &reply);
    bool good = s_parse_words (self, cursor, &reply);
    cursor->index += self->count;
    cursor->page.more = self->count == cursor->count;
    return good;
}

static bool
s_parse_stream_info (s_reader_t *self, s_cursor_t *cursor, bytes_t value)
{
    mp_reader_t reply = mp_of (value);
    mp_token_t token;
    bytes_t name, text;
    if (!mp_next (&reply, &token) || (token.kind != MP_ARRAY && token.kind != MP_MAP))
        return false;
    while (mp_bytes (&reply, &name)) {
        mp_reader_t field = reply;
        copy_stream_id_t id;
        uint64_t groups;
        if (!mp_skip (&reply))
            return false;
        if (bytes_is (name, "groups") && mp_uint (&field, &groups))
            cursor->page.has_groups = groups > 0;
        //  The ID is too low if the stream has been replaced since its entries were read
        if (bytes_is (name, "last-generated-id") && mp_bytes (&field, &text)
            && copy_stream_id_parse (text, &id) && !copy_stream_id_is_less (id, cursor->last_id)) {
            wire_add_array (&self->elements, 1);
            wire_add_bytes (&self->elements, text);
        }
    }
    if (cursor->page.has_groups)
        copy_groups_add_counters (&self->elements, value);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Pages

static bool
s_may_be_queue (const s_reader_t *self, const copy_entry_t *page)
{
    return page->type == COPY_LIST && self->options->finds_queues;
}

static bool
s_may_have_leases (const s_reader_t *self, const copy_entry_t *page)
{
    return (page->type == COPY_LIST || page->type == COPY_ZSET) && self->options->leased;
}

static void
s_request_page (s_reader_t *self, const s_cursor_t *cursor)
{
    const copy_entry_t *page = &cursor->page;
    const char *command = copy_types[page->type].read;
    char from[48], count[24];
    snprintf (from, sizeof from, "%" PRIu64, cursor->index);
    snprintf (count, sizeof count, "%" PRIu64,
              page->type == COPY_LIST ? cursor->index + cursor->count - 1 : cursor->count);
    if (page->type == COPY_LIST)
        s_send (self, page->key, command, from, count);
    else if (page->type != COPY_STREAM)
        s_send (self, page->key, command, from, "COUNT", count);
    else {
        //  Exclusive ranges would need Redis 6.2. No entry has the ID 0-0.
        uint64_t sequence = cursor->last_id.sequence + 1;
        snprintf (from, sizeof from, "%" PRIu64 "-%" PRIu64, cursor->last_id.ms + (sequence == 0), sequence);
        s_send (self, page->key, command, from, "+", "COUNT", count);
        s_send (self, page->key, "XINFO", "STREAM");
    }
    if (s_may_be_queue (self, page))
        s_send (self, page->key, "ISQUEUE");
    s_send (self, page->key, "PTTL");
    if (s_may_have_leases (self, page))
        s_send (self, page->key, "JOBS");
}

//  A collection is whole if it has no leases at a moment when it still has the version that is being read.
static bool
s_receive_jobs (s_reader_t *self, const copy_entry_t *page, int *status)
{
    copy_reply_t reply;
    if (!s_receive (self, "JOBS", &reply))
        return false;
    if (reply.status != ZGRID_OK)
        return true;
    bool has_leases = tree_number (reply.value, "leased");
    bool is_left = has_leases || (page->is_queue && self->options->leaves_queues);
    if (*status == ZGRID_NOTFOUND
            ? has_leases || tree_number (reply.value, "ready") || tree_number (reply.value, "delayed")
            : *status == ZGRID_OK && !page->continued && (is_left || reply.version != page->version))
        *status = S_LEASED;
    return true;
}

//  Receives the reply to PTTL, which also shows whether the key still exists.
static bool
s_finish_page (s_reader_t *self, copy_entry_t *page, int *status)
{
    copy_reply_t reply;
    if (!s_receive (self, "PTTL", &reply))
        return false;
    if (reply.status != ZGRID_OK || reply.integer == PTTL_MISSING)
        *status = ZGRID_NOTFOUND;
    page->expires_at = copy_expiry (reply.integer, reply.sent_at);
    page->value = buf_bytes (&self->elements);
    return !self->elements.failed || copy_out_of_memory (self->error);
}

//  Receives the replies for s_request_page, and advances the cursor. *status is that of copy_reply_t.
static bool
s_receive_page (s_reader_t *self, s_cursor_t *cursor, int *status)
{
    copy_entry_t *page = &cursor->page;
    const char *command = copy_types[page->type].read;
    copy_reply_t reply;
    buf_reset (&self->elements);
    self->count = 0;
    if (!s_receive (self, command, &reply))
        return false;
    *status = reply.status;
    if (*status == ZGRID_OK && !s_parse_page (self, cursor, reply.value))
        return copy_fail_reply (self->error, command);
    page->version = page->continued ? page->version : reply.version;
    page->changed |= *status == ZGRID_OK && reply.version != page->version;
    if (page->type == COPY_STREAM) {
        if (!s_receive (self, "XINFO", &reply))
            return false;
        *status = *status == ZGRID_OK ? reply.status : *status;
        page->changed |= *status == ZGRID_OK && reply.version != page->version;
        if (*status == ZGRID_OK && !page->more && !s_parse_stream_info (self, cursor, reply.value))
            return copy_fail_reply (self->error, "XINFO");
    }
    if (s_may_be_queue (self, page)) {
        if (!s_receive (self, "ISQUEUE", &reply))
            return false;
        page->is_queue = reply.status == ZGRID_OK && reply.integer == 1;
    }
    return s_finish_page (self, page, status)
           && (!s_may_have_leases (self, page) || s_receive_jobs (self, page, status));
}

static bool
s_has_oversized_element (bytes_t elements, uint64_t limit)
{
    for (copy_element_t element; limit && elements.size > limit && copy_element_next (&elements, &element);)
        while (element.count--)
            if (copy_element_word (&element).size > limit)
                return true;
    return false;
}

static bool
s_leave_leased (s_reader_t *self, copy_entry_t *page)
{
    page->present = false;
    page->more = true;
    bool good = !page->continued || self->visit (self->arg, page, NULL);
    page->more = false;
    return good
           && (copy_batch_add (self->options->leased, &(copy_entry_t) { .key = page->key })
               || copy_out_of_memory (self->error));
}

static bool
s_emit_page (s_reader_t *self, s_cursor_t *cursor, int status)
{
    copy_entry_t *page = &cursor->page;
    if (status == S_LEASED)
        return s_leave_leased (self, page);
    const char *unsupported = status == ZGRID_TOOBIG ? "an element is too large for a reply from the server"
                                                     : NULL;
    if (status == ZGRID_OK && s_has_oversized_element (page->value, self->options->element_max))
        unsupported = "an element is larger than the target's limits.value_max";
    page->present = status == ZGRID_OK && !unsupported;
    page->more &= page->present;
    if (page->more && page->value.size == 0) // A scan can return empty pages
        return true;
    bool good = self->visit (self->arg, page, unsupported);
    page->continued = true;
    return good;
}

//  Chooses the number of elements for the next page from the size of the last one.
static uint32_t
s_next_count (const s_reader_t *self, uint32_t count, int status, uint32_t limit)
{
    if (status == ZGRID_TOOBIG)
        return count == ALL_ELEMENTS ? PAGE_ELEMENTS_MAX : (count + 3) / 4;
    uint64_t fitting = self->count ? (uint64_t) self->count * PAGE_BYTES / self->elements.size + 1 : limit;
    limit = limit < PAGE_ELEMENTS_MAX ? limit : PAGE_ELEMENTS_MAX;
    return fitting < limit ? (uint32_t) fitting : limit;
}

typedef struct {
    s_reader_t *reader;
    s_cursor_t *cursor;
} s_stream_t;

//  Once a page has turned out to be unsupported, the rest is discarded.
static bool
s_flush_groups (void *arg)
{
    const s_stream_t *stream = arg;
    s_reader_t *self = stream->reader;
    if (self->elements.failed)
        return copy_out_of_memory (self->error);
    if (self->elements.size < PAGE_BYTES)
        return true;
    stream->cursor->page.value = buf_bytes (&self->elements);
    bool good = !stream->cursor->page.more || s_emit_page (self, stream->cursor, ZGRID_OK);
    buf_reset (&self->elements);
    return good;
}

//  Adds a stream's groups to its last entries. Leaves `present` false if the stream has turned out to be
//  unsupported, which has been reported.
static bool
s_read_groups (s_reader_t *self, s_cursor_t *cursor, int *status)
{
    copy_entry_t *page = &cursor->page;
    s_stream_t stream = { self, cursor };
    copy_reply_t reply;
    page->more = true;
    if (!copy_groups_read (&(copy_groups_t) { self->connection, page->key, &self->elements, s_flush_groups,
                                              &stream, self->error }))
        return false;
    if (!page->more)
        return true;
    page->more = false;
    //  A state that is still held now has been held while the groups were read.
    s_send (self, page->key, "XLEN");
    s_send (self, page->key, "PTTL");
    if (!s_receive (self, "XLEN", &reply))
        return false;
    *status = reply.status;
    page->changed |= reply.status == ZGRID_OK && reply.version != page->version;
    return s_finish_page (self, page, status);
}

//  Emits all pages but the last, which remains in the cursor unless `present` is false.
static bool
s_read_pages (s_reader_t *self, s_cursor_t *cursor, int *status, bool *is_one_page)
{
    for (*is_one_page = true; cursor->page.present;) {
        s_cursor_t before = *cursor;
        s_request_page (self, cursor);
        if (!s_receive_page (self, cursor, status))
            return false;
        if (*status == ZGRID_OK && cursor->page.has_groups)
            return s_read_groups (self, cursor, status);
        if (*status == ZGRID_TOOBIG && cursor->count > 1)
            *cursor = before;
        else if (*status != ZGRID_OK || !cursor->page.more)
            return true;
        else if (s_emit_page (self, cursor, *status))
            *is_one_page = false;
        else
            return false;
        cursor->count = s_next_count (self, cursor->count, *status, 2 * cursor->count);
    }
    return true;
}

//  Sets `changed` if the pages do not belong to one state.
static bool
s_attempt (s_reader_t *self, s_cursor_t *cursor, bool is_first, int *status)
{
    const copy_connection_t *connection = self->connection;
    bool is_held = false, is_intact = true, is_one_page;
    if (connection->hold && !connection->hold (connection->arg, cursor->page.key, &is_held))
        return false;
    if (connection->reads_whole && !(is_first && is_held))
        cursor->count = ALL_ELEMENTS;
    if (!s_read_pages (self, cursor, status, &is_one_page)
        || (is_held && !connection->release (connection->arg, &is_intact)))
        return false;
    cursor->page.changed |= *status == ZGRID_CURSOR_EXPIRED || (!is_intact && !is_one_page);
    cursor->page.changed &= *status == ZGRID_OK || *status == ZGRID_CURSOR_EXPIRED;
    return true;
}

static bool
s_read_large (s_reader_t *self, const s_cursor_t *start)
{
    if (self->options->deferred)
        return copy_batch_add (self->options->deferred, &(copy_entry_t) { .key = start->page.key })
               || copy_out_of_memory (self->error);
    for (unsigned attempt = 1;; attempt++) {
        s_cursor_t cursor = *start;
        copy_entry_t *page = &cursor.page;
        int status = ZGRID_OK;
        if (!s_attempt (self, &cursor, attempt == 1, &status))
            return false;
        if (!page->present)
            return true;
        if (!page->changed || (attempt == ATTEMPTS && status == ZGRID_OK && self->options->accepts_changed))
            return s_emit_page (self, &cursor, status);
        page->present = false;
        page->more = attempt < ATTEMPTS;
        if (!page->more)
            return self->visit (self->arg, page, "it changes too quickly to be read whole; stop its writers");
        if (page->continued && !self->visit (self->arg, page, NULL))
            return false;
    }
}

//  A large collection starts over with a page of full size, which often holds all of it at one moment.
static bool
s_receive_first_page (s_reader_t *self, s_cursor_t *cursor)
{
    s_cursor_t start = *cursor;
    int status;
    if (!s_receive_page (self, cursor, &status))
        return false;
    if (status == ZGRID_NOTFOUND || status == S_LEASED
        || (status == ZGRID_OK && !cursor->page.more && !cursor->page.changed && !cursor->page.has_groups))
        return s_emit_page (self, cursor, status);
    *cursor = start;
    cursor->count = s_next_count (self, start.count, status, PAGE_ELEMENTS_MAX);
    return true;
}

static bool
s_receive_type (s_reader_t *self, bytes_t key, s_cursor_t *cursor)
{
    copy_reply_t reply;
    char reason[80];
    if (!s_receive (self, "TYPE", &reply))
        return false;
    copy_type_t type = copy_type_find (reply.value);
    bool may_be_leased = self->options->leased && (reply.value.size == 0 || bytes_is (reply.value, "none"));
    type = may_be_leased ? COPY_LIST : type;
    cursor->page = (copy_entry_t) { .key = key, .present = type != COPY_STRING, .type = type };
    cursor->page.more = may_be_leased || (cursor->page.present && !self->options->keys_only);
    cursor->count = FIRST_PAGE_ELEMENTS;
    if (cursor->page.more)
        return true;
    if (type != COPY_STRING || reply.value.size == 0 || bytes_is (reply.value, "none")
        || bytes_is (reply.value, "string"))
        return self->visit (self->arg, &cursor->page, NULL);
    snprintf (reason, sizeof reason, "unsupported type %.*s", (int) reply.value.size,
              (const char *) reply.value.data);
    return self->visit (self->arg, &cursor->page, reason);
}

bool
copy_read_collections (const copy_connection_t *connection, const copy_batch_t *keys,
                       const copy_read_options_t *options, copy_entry_fn *visit, void *arg,
                       copy_error_t *error)
{
    if (keys->count == 0)
        return true;
    s_reader_t self = { connection, options, visit, arg, error, BUF_INIT, 0 };
    s_cursor_t *cursors = mem_alloc_zero (keys->count, sizeof *cursors);
    bool good = cursors || copy_out_of_memory (error);
    for (uint32_t at = 0; good && at < keys->count; at++)
        s_send (&self, copy_batch_get (keys, at).key, "TYPE");
    for (uint32_t at = 0; good && at < keys->count; at++)
        good = s_receive_type (&self, copy_batch_get (keys, at).key, &cursors[at]);
    for (uint32_t at = 0; good && at < keys->count; at++)
        if (cursors[at].page.more)
            s_request_page (&self, &cursors[at]);
    for (uint32_t at = 0; good && at < keys->count; at++)
        good = !cursors[at].page.more || s_receive_first_page (&self, &cursors[at]);
    for (uint32_t at = 0; good && at < keys->count; at++)
        good = !cursors[at].page.more || s_read_large (&self, &cursors[at]);
    buf_clear (&self.elements);
    mem_free (cursors);
    return good;
}
