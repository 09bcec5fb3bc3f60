//  dump_queues: see dump_queues.h.
//  SPDX-License-Identifier: MPL-2.0
#include "dump_queues.h"

#include <sodium.h>

#include "protocol/queue_keys.h"
#include "collections.h"

bool
dump_queues_accepts (const copy_entry_t *page)
{
    return page->present && page->type == COPY_LIST
           && (page->is_queue || queue_reader_name (page->key).size < page->key.size);
}

bool
dump_queues_add (dump_queues_t *self, bytes_t key)
{
    return copy_batch_add (&self->names, &(copy_entry_t) { .key = queue_reader_name (key) });
}

static bool
s_scan (dump_queues_t *self, const char *type, copy_batch_t *names, copy_error_t *error)
{
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    options.type = type;
    zgrid_iterator_t *iterator = zgrid_iterator_open (self->client, self->map, &options);
    int status = iterator ? ZGRID_OK : ZGRID_NOMEM;
    for (zgrid_bytes_t key;
         status == ZGRID_OK && (status = zgrid_iterator_next (iterator, &key, nullptr)) == ZGRID_OK;) {
        const copy_entry_t name = { .key = queue_reader_name (bytes_of (key.data, key.size)) };
        status = copy_key_is_temporary (name.key) || copy_batch_add (names, &name) ? ZGRID_OK : ZGRID_NOMEM;
    }
    zgrid_iterator_destroy (&iterator);
    if (status != ZGRID_NOTFOUND && status != ZGRID_NOMEM)
        return copy_fail (error, status, "%s", zgrid_client_error (self->client));
    return (status == ZGRID_NOTFOUND && copy_batch_deduplicate (names, &self->secret))
           || copy_out_of_memory (error);
}

static bool
s_read_all (dump_queues_t *self, const queue_reader_t *reader)
{
    copy_batch_t others = { .count = 0 };
    bool good = true;
    for (uint32_t at = 0; good && at < self->leased.count; at++) {
        const copy_entry_t entry = copy_batch_get (&self->leased, at);
        if (!self->names.count || copy_batch_find (&self->names, entry.key) == KEY_INDEX_NONE)
            good = copy_batch_add (&others, &entry) || copy_out_of_memory (reader->error);
    }
    good = good && queue_reader_examine (reader, &others, &self->names)
           && queue_reader_read (reader, &self->names);
    copy_batch_clear (&others);
    return good;
}

bool
dump_queues_read (dump_queues_t *self, copy_entry_fn *visit, void *arg, copy_error_t *error)
{
    copy_connection_t connection;
    randombytes_buf (&self->secret, sizeof self->secret);
    if (!s_scan (self, "queue", &self->names, error) || !s_scan (self, QUEUE_SCAN_TYPE, &self->leased, error)
        || !collections_connect (&connection, self->client, self->map, error))
        return false;
    bool good = s_read_all (
        self, &(queue_reader_t) { &connection, &self->secret, self->schedule, 0, visit, arg, error });
    collections_disconnect (&connection);
    return good;
}

void
dump_queues_close (dump_queues_t *self)
{
    copy_batch_clear (&self->names);
    copy_batch_clear (&self->leased);
}
