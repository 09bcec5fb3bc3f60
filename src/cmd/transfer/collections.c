//  collections: see collections.h.
//  SPDX-License-Identifier: MPL-2.0
#include "collections.h"

#include <assert.h>
#include <sodium.h>

#include "base/mem.h"
#include "host/clocks.h"

//  An EXEC is limited to 1,024 records, and its reply to limits.value_max. Counting each stream entry as
//  larger than it is keeps a request within both.
#define REQUEST_BYTES 60000
#define RECORD_BYTES 64
#define TEMPORARY_TTL_MS 600000 // Removes the temporary key if this process is killed

static zgrid_bytes_t
s_public (bytes_t bytes)
{
    return (zgrid_bytes_t) { bytes.data, bytes.size };
}

//  ------------------------------------------------------------------------------------------------
//  Reading

typedef struct {
    zgrid_pipeline_t *pipeline;
    const char *map;
    copy_error_t *error;
    buf_t words;
    size_t received;
    uint64_t sent_at;
    uint64_t held_version; // 0: queries read the present state
    bool is_holding, is_pinned, out_of_memory;
} s_connection_t;

static void
s_send (void *arg, bytes_t key, const bytes_t *words, uint32_t count)
{
    s_connection_t *self = arg;
    if (self->received)
        zgrid_pipeline_reset (self->pipeline);
    self->received = 0;
    const char *op = bytes_is (*words, "TYPE") ? "EXISTS" : bytes_is (*words, "PTTL") ? "TTL" : NULL;
    bool is_jobs = bytes_is (*words, "JOBS");
    buf_reset (&self->words);
    wire_add_array (&self->words, count);
    while (count--)
        wire_add_bytes (&self->words, *words++);
    zgrid_bytes_t name = s_public (key), value = s_public (buf_bytes (&self->words));
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.as_of = self->is_holding && !op && (!is_jobs || self->is_pinned) ? &self->held_version : NULL;
    op = is_jobs ? "JOBS" : op;
    self->out_of_memory |= self->words.failed
                           || zgrid_pipeline_call (self->pipeline, op ? op : "QUERY", self->map, &name,
                                                   op ? NULL : &value, &options)
                                  < 0;
}

static bool
s_receive (void *arg, const char *command, copy_reply_t *reply)
{
    s_connection_t *self = arg;
    if (self->out_of_memory)
        return copy_out_of_memory (self->error);
    if (self->received == 0) {
        self->sent_at = clocks_ms (CLOCK_MONOTONIC);
        (void) zgrid_pipeline_execute (self->pipeline, 0); // Each request has its own status
    }
    const zgrid_entry_t *entry = zgrid_pipeline_entry (self->pipeline, self->received++);
    int status = copy_reply_status (command, entry->status, entry->version);
    *reply = (copy_reply_t) { status, bytes_of (entry->value.data, entry->value.size), entry->integer,
                              entry->version, self->sent_at };
    return status == ZGRID_OK || status == ZGRID_NOTFOUND || status == ZGRID_TOOBIG
           || status == ZGRID_CURSOR_EXPIRED
           || copy_fail (self->error, status, "cannot read a collection: %s",
                         entry->error ? entry->error : zgrid_status_text (status));
}

static bool
s_hold (void *arg, bytes_t key, bool *is_held)
{
    s_connection_t *self = arg;
    copy_reply_t reply;
    *is_held = self->is_holding = true;
    self->held_version = 0;
    s_send (self, key, (const bytes_t[]) { bytes_str ("USAGE") }, 1);
    if (!s_receive (self, "USAGE", &reply))
        return false;
    self->held_version = reply.status == ZGRID_OK ? reply.version : 0;
    return true;
}

static bool
s_release (void *arg, bool *is_intact)
{
    ((s_connection_t *) arg)->is_holding = false;
    *is_intact = true;
    return true;
}

static void
s_pin (void *arg, const uint64_t *version)
{
    s_connection_t *self = arg;
    self->is_holding = self->is_pinned = version != nullptr;
    self->held_version = version ? *version : 0;
}

bool
collections_connect (copy_connection_t *connection, zgrid_client_t *client, const char *map,
                     copy_error_t *error)
{
    s_connection_t *self = mem_alloc (sizeof *self);
    if (!self)
        return copy_out_of_memory (error);
    *self = (s_connection_t) { .pipeline = zgrid_pipeline_new (client), .map = map, .error = error };
    *connection = (copy_connection_t) { s_send, s_receive, self, s_hold, s_release, false, s_pin };
    if (self->pipeline)
        return true;
    mem_free (self);
    return copy_out_of_memory (error);
}

void
collections_disconnect (copy_connection_t *connection)
{
    s_connection_t *self = connection->arg;
    zgrid_pipeline_destroy (&self->pipeline);
    buf_clear (&self->words);
    mem_free (self);
}

bool
collections_read (zgrid_client_t *client, const char *map, const copy_batch_t *keys,
                  copy_read_options_t options, copy_entry_fn *visit, void *arg, copy_error_t *error)
{
    copy_connection_t connection;
    if (keys->count == 0)
        return true;
    if (!collections_connect (&connection, client, map, error))
        return false;
    options.finds_queues = true;
    bool good = copy_read_collections (&connection, keys, &options, visit, arg, error);
    collections_disconnect (&connection);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Encoding an EXEC

//  The ID of a record says whether its key must exist, or what its reply is needed for.
enum { ID_OPTIONAL = 1, ID_REQUIRED, ID_DEFAULT_TTL, ID_VERSION };

static void
s_add_record (collections_writer_t *self, op_t op, bytes_t key, value_t value, uint64_t id)
{
    //  A queue's schedule is copied as a separate key, so replacing the queue must leave it alone.
    option_set_t own = op != OP_UPDATE ? OPT_plain : self->is_queue ? OPT_queue : 0;
    const options_t options = { .given = self->options | own };
    wire_request (&self->records, id, op, bytes_str (self->map), &key, &value,
                  options.given ? &options : nullptr);
    self->record_count++;
}

static void
s_begin_update (collections_writer_t *self, const char *command, uint32_t arguments)
{
    buf_reset (&self->words);
    wire_add_array (&self->words, 1 + arguments);
    wire_add_text (&self->words, command);
}

static void
s_end_update (collections_writer_t *self, bytes_t key)
{
    self->records.failed |= self->words.failed;
    s_add_record (self, OP_UPDATE, key, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&self->words) },
                  ID_REQUIRED);
}

static void
s_add_stream_entries (collections_writer_t *self, bytes_t key, bytes_t elements, bool exists)
{
    for (copy_element_t element; copy_element_next (&elements, &element); exists = true) {
        //  Only XADD creates a stream, so an empty one needs an entry that is trimmed at once
        if (element.count == 1 && !exists) {
            static const char *const words[] = { "MAXLEN", "0", "0-1", "", "" };
            s_begin_update (self, "XADD", sizeof words / sizeof *words);
            for (size_t at = 0; at < sizeof words / sizeof *words; at++)
                wire_add_text (&self->words, words[at]);
            s_end_update (self, key);
        }
        copy_element_t first = element;
        bool is_group = copy_group_kind (copy_element_word (&first)) != COPY_NO_GROUP;
        s_begin_update (self, is_group ? "XRESTORE" : element.count == 1 ? "XSETID" : "XADD", element.count);
        while (element.count--)
            wire_add_bytes (&self->words, copy_element_word (&element));
        s_end_update (self, key);
    }
}

static void
s_add_elements (collections_writer_t *self, copy_type_t type, bytes_t key, bytes_t elements, bool exists)
{
    if (type == COPY_STREAM || elements.size == 0) {
        s_add_stream_entries (self, key, elements, exists);
        return;
    }
    copy_element_t element;
    uint32_t arguments = 0;
    for (bytes_t rest = elements; copy_element_next (&rest, &element);)
        arguments += element.count;
    s_begin_update (self, copy_types[type].write, arguments);
    while (copy_element_next (&elements, &element)) {
        bytes_t first = copy_element_word (&element);
        if (type == COPY_ZSET)
            wire_add_bytes (&self->words, copy_element_word (&element));
        wire_add_bytes (&self->words, first);
        if (type == COPY_HASH)
            wire_add_bytes (&self->words, copy_element_word (&element));
    }
    s_end_update (self, key);
}

//  PERSIST undoes the map's default TTL.
static void
s_add_expiry (collections_writer_t *self, bytes_t key, uint64_t expires_at, uint64_t id)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    if (expires_at)
        s_add_record (self, OP_PEXPIRE, key, value_int (expires_at > now ? (int64_t) (expires_at - now) : 1),
                      id);
    else
        s_add_record (self, OP_PERSIST, key, value_nil (), id);
}

//  Wraps the records in the value of an EXEC. `stored` is the entry that they store, or NULL if they change
//  only the temporary key. Returns false if out of memory.
static bool
s_end_request (collections_writer_t *self, const copy_entry_t *stored, zgrid_bytes_t *value)
{
    if (stored)
        s_add_record (self, OP_EXISTS, stored->key, value_nil (), ID_VERSION);
    buf_reset (&self->request);
    wire_add_array (&self->request, 2);
    bool is_conditional = stored && (self->if_absent || stored->if_version);
    wire_add_array (&self->request, is_conditional);
    if (is_conditional) {
        wire_add_array (&self->request, 3);
        wire_add_text (&self->request, self->map);
        wire_add_bytes (&self->request, stored->key);
        wire_add_uint (&self->request, stored->if_version);
    }
    wire_add_array (&self->request, self->record_count);
    buf_add (&self->request, self->records.data, self->records.size);
    bool good = !self->records.failed && !self->request.failed;
    buf_reset (&self->records);
    self->record_count = 0;
    *value = s_public (buf_bytes (&self->request));
    return good;
}

//  Returns the leading elements that fit in one request, and at least one.
static bytes_t
s_leading_elements (const collections_writer_t *self, const copy_entry_t *page, bytes_t elements)
{
    //  Every record repeats the key
    size_t overhead = page->type == COPY_STREAM ? RECORD_BYTES + page->key.size : 0, cost = 0;
    uint64_t limit = self->value_max / 2 < REQUEST_BYTES ? self->value_max / 2 : REQUEST_BYTES;
    bytes_t leading = bytes_of (elements.data, 0);
    for (copy_element_t element; copy_element_next (&elements, &element);) {
        cost += element.encoded.size + overhead;
        if (cost > limit && leading.size)
            break;
        leading.size += element.encoded.size;
    }
    return leading;
}

//  ------------------------------------------------------------------------------------------------
//  Writing

static bool
s_has_groups (const copy_entry_t *entry)
{
    bytes_t rest = entry->value;
    for (copy_element_t element; entry->type == COPY_STREAM && copy_element_next (&rest, &element);)
        if (copy_group_kind (copy_element_word (&element)) != COPY_NO_GROUP)
            return true;
    return false;
}

bool
collections_is_small (const collections_writer_t *self, const copy_entry_t *entry)
{
    if (copy_entry_is_change (entry))
        return true;
    //  If the server refused an oversized element or a group, the EXEC would already have deleted the old
    //  value.
    return !entry->continued && !entry->more && entry->value.size <= self->value_max && !s_has_groups (entry)
           && s_leading_elements (self, entry, entry->value).size == entry->value.size;
}

static void
s_add_commands (collections_writer_t *self, const copy_entry_t *entry)
{
    mp_reader_t reader = mp_of (entry->value);
    for (bytes_t command; !mp_at_end (&reader) && mp_raw (&reader, &command);)
        s_add_record (self, OP_UPDATE, entry->key, (value_t) { .kind = VALUE_TREE, .bytes = command },
                      ID_OPTIONAL);
}

void
collections_encode (collections_writer_t *self, const char *map, const copy_entry_t *entry)
{
    snprintf (self->map, sizeof self->map, "%s", map);
    self->is_queue = entry->is_queue;
    if (!entry->if_version)
        s_add_record (self, OP_DEL, entry->key, value_nil (), ID_OPTIONAL);
    if (copy_entry_is_change (entry))
        s_add_commands (self, entry);
    else
        s_add_elements (self, entry->type, entry->key, entry->value, false);
    if (entry->expires_at || !self->uses_default_ttl)
        s_add_expiry (self, entry->key, entry->expires_at, ID_OPTIONAL);
}

int
collections_queue (collections_writer_t *self, zgrid_pipeline_t *pipeline, const char *map,
                   const copy_entry_t *entry)
{
    zgrid_bytes_t key = s_public (entry->key), value;
    collections_abandon (self);
    collections_encode (self, map, entry);
    return s_end_request (self, entry, &value)
               ? zgrid_pipeline_call (pipeline, "EXEC", map, &key, &value, NULL)
               : -1;
}

static int
s_fail (collections_writer_t *self, int status, bytes_t detail)
{
    detail = detail.size ? detail : bytes_str (zgrid_status_text (status));
    snprintf (self->detail, sizeof self->detail, "%.*s", (int) detail.size, (const char *) detail.data);
    return status;
}

int
collections_status (collections_writer_t *self, const zgrid_entry_t *reply)
{
    uint32_t count;
    reply_t record;
    meta_t meta;
    self->version = 0;
    if (reply->status == ZGRID_MISMATCH && self->if_absent)
        return ZGRID_EXISTS;
    if (reply->status != ZGRID_OK)
        return s_fail (self, reply->status, bytes_str (reply->error));
    if (reply->value.size == 0)
        return ZGRID_OK;
    mp_reader_t reader = mp_of (bytes_of (reply->value.data, reply->value.size));
    for (bool valid = mp_array (&reader, &count);
         valid && wire_next_reply (&reader, &record) == WIRE_RECORD;) {
        if (record.status == ZGRID_OK && record.id == ID_DEFAULT_TTL)
            self->default_ttl_ms = record.value.integer;
        if (record.status == ZGRID_OK && record.id == ID_VERSION)
            self->version = record.version;
        if (record.status == ZGRID_NOTFOUND && record.id == ID_REQUIRED)
            return s_fail (self, ZGRID_MISMATCH,
                           bytes_str ("an unfinished collection has expired, or was evicted or deleted"));
        if (record.status != ZGRID_OK && record.status != ZGRID_NOTFOUND)
            return s_fail (self, (int) record.status,
                           meta_decode (record.meta, &meta) && meta.given & META_error ? meta.error
                                                                                       : bytes_str (""));
    }
    return ZGRID_OK;
}

static int
s_execute (collections_writer_t *self, const copy_entry_t *stored)
{
    zgrid_bytes_t key = zgrid_str (self->temporary), value;
    zgrid_entry_t reply = { .status = ZGRID_NOMEM };
    if (s_end_request (self, stored, &value))
        (void) zgrid_client_call (self->client, "EXEC", self->map, &key, &value, NULL, &reply);
    return collections_status (self, &reply);
}

int
collections_write (collections_writer_t *self, const char *map, const copy_entry_t *page)
{
    if (!page->continued || !page->present)
        collections_abandon (self);
    if (!page->present)
        return ZGRID_OK;
    bool exists = page->continued;
    assert (exists == (*self->temporary != 0));
    if (!exists) {
        uint64_t random;
        randombytes_buf (&random, sizeof random);
        copy_temporary_key (self->temporary, page->key, random);
        snprintf (self->map, sizeof self->map, "%s", map);
        self->default_ttl_ms = -1;
    }
    self->is_queue = page->is_queue;
    bytes_t temporary = bytes_str (self->temporary);
    int status = ZGRID_OK;
    for (bytes_t rest = page->value; status == ZGRID_OK && rest.size; exists = true) {
        bytes_t leading = s_leading_elements (self, page, rest);
        rest = bytes_after (rest, leading.size);
        //  Adding elements would silently create a key that has been lost
        if (exists)
            s_add_record (self, OP_PEXPIRE, temporary, value_int (TEMPORARY_TTL_MS), ID_REQUIRED);
        s_add_elements (self, page->type, temporary, leading, exists);
        //  The new key has the map's default TTL until the next record replaces it.
        if (!exists && self->uses_default_ttl)
            s_add_record (self, OP_TTL, temporary, value_nil (), ID_DEFAULT_TTL);
        if (!exists)
            s_add_record (self, OP_PEXPIRE, temporary, value_int (TEMPORARY_TTL_MS), ID_REQUIRED);
        status = s_execute (self, NULL);
    }
    if (status == ZGRID_OK && !page->more) {
        uint64_t by_default = page->is_queue
                                  ? 0
                                  : copy_expiry (self->default_ttl_ms, clocks_ms (CLOCK_MONOTONIC));
        s_add_expiry (self, temporary, page->expires_at ? page->expires_at : by_default, ID_REQUIRED);
        s_add_record (self, OP_RENAME, temporary, value_bytes (page->key), ID_REQUIRED);
        status = s_execute (self, page);
        if (status == ZGRID_OK)
            *self->temporary = 0;
    }
    if (status != ZGRID_OK)
        collections_abandon (self);
    return status;
}

void
collections_abandon (collections_writer_t *self)
{
    if (*self->temporary) // If this fails, the key expires
        (void) zgrid_client_del (self->client, self->map, zgrid_str (self->temporary), NULL, NULL);
    *self->temporary = 0;
}

void
collections_close (collections_writer_t *self)
{
    collections_abandon (self);
    buf_clear (&self->records);
    buf_clear (&self->words);
    buf_clear (&self->request);
}
