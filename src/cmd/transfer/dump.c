//  dump: writes a map's entries as input for `zgrid load` or `redis-cli --pipe`. The keys come from an
//  iterator. Their values and TTLs are read with a pipeline, because a page of a scan has no TTLs.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/json.h"
#include "base/text/text.h"
#include "cmd/transfer/copy/resp_dump.h"
#include "cmd/transfer/table/table_columns.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"
#include "data/old_formats/old_hash.h"
#include "host/clocks.h"
#include "monitoring/http/tree.h"
#include "protocol/feature.h"
#include "protocol/queue_keys.h"
#include "collections.h"
#include "dump_queues.h"
#include "input_entry.h"
#include "kept_note.h"
#include "lease_watch.h"
#include "zgrid_collection.h"

#define BATCH_RECORDS 512
#define TRIES 3 // Of one step of the iteration
#define WARNINGS_MAX 20

static struct {
    bool mark_queues; // They always are, but scripts pass the flag
    unsigned format;
} s_options;

enum { FORMAT_JSONL, FORMAT_CSV, FORMAT_RESP }; // In the order of --format

typedef struct {
    tool_t *tool;
    zgrid_iterator_t *iterator;
    zgrid_pipeline_t *pipeline;
    zgrid_bytes_t keys[BATCH_RECORDS]; // Own copies
    size_t count;
    uint64_t read_at; // When the batch's values were requested
    uint64_t dumped, failed;
    int first_status; // Of the first failure
    progress_t progress;
    buf_t row, base64; // For CSV
    resp_dump_t resp;
    copy_batch_t collections; // The keys of the batch that are not strings
    uint32_t part;            // The number of lines of the current collection
    uint64_t incomplete;      // Collections that were left out or may be inconsistent
    dump_queues_t queues;
    bool is_deferred;     // The current collection is among them
    bool exports_leases;  // The cluster's format level allows that
    lease_watch_t leases; // Otherwise this finds them
} dump_t;

static void
s_fail (dump_t *self, int status, const char *detail)
{
    if (self->failed++ == 0) {
        self->first_status = status;
        tool_fail (self->tool, status, detail);
    }
}

//  Keeps a key for the next batch. False without memory.
static bool
s_keep (dump_t *self, zgrid_bytes_t key)
{
    char *copy = malloc (key.size + 1);
    if (!copy)
        return false;
    if (key.size)
        memcpy (copy, key.data, key.size);
    self->keys[self->count++] = (zgrid_bytes_t) { copy, key.size };
    return true;
}

static void
s_add_base64_cell (dump_t *self, bytes_t bytes)
{
    buf_reset (&self->base64);
    json_base64 (&self->base64, bytes);
    csv_write_cell (&self->row, buf_bytes (&self->base64));
    self->row.failed |= self->base64.failed;
}

//  Prints the columns of TABLE_DUMP_HEADER. Returns false if stdout is broken.
static bool
s_print_csv (dump_t *self, bytes_t key, bytes_t value, bool is_marked, int64_t ttl_ms)
{
    buf_t *row = &self->row;
    bool key_is_text = csv_is_text (key), value_is_text = csv_is_text (value);
    buf_reset (row);
    if (key.size == 0) // A blank cell would be read as a missing key
        text_printf (row, "'");
    else if (key_is_text)
        csv_write_cell (row, key);
    text_printf (row, ",");
    if (value_is_text || is_marked)
        csv_write_cell (row, is_marked ? bytes_str (INPUT_STRING_MARK) : value);
    text_printf (row, ",");
    if (ttl_ms >= 0)
        text_printf (row, "%" PRId64, ttl_ms ? ttl_ms : 1);
    text_printf (row, ",");
    if (!key_is_text)
        s_add_base64_cell (self, key);
    text_printf (row, ",");
    if (!value_is_text)
        s_add_base64_cell (self, value);
    text_printf (row, "\r\n");
    if (!row->failed)
        return terminal_write (stdout, (zgrid_bytes_t) { row->data, row->size });
    s_fail (self, ZGRID_NOMEM, NULL);
    return true;
}

//  Prints a string or a page of a collection as Redis commands. Returns false if that fails.
static bool
s_print_resp (dump_t *self, const copy_entry_t *entry)
{
    buf_t *out = &self->resp.out;
    buf_reset (out);
    resp_dump_add (&self->resp, entry, clocks_ms (CLOCK_MONOTONIC), clocks_ms (CLOCK_REALTIME));
    if (!out->failed)
        return out->size == 0 || terminal_write (stdout, (zgrid_bytes_t) { out->data, out->size });
    s_fail (self, ZGRID_NOMEM, NULL);
    return false;
}

static bool
s_print_string_as_resp (dump_t *self, bytes_t key, bytes_t value, bool is_old_hash, int64_t ttl_ms)
{
    buf_t elements = BUF_INIT;
    if (is_old_hash)
        old_hash_to_elements (value, &elements);
    if (elements.failed)
        s_fail (self, ZGRID_NOMEM, nullptr);
    bool good = !elements.failed
                && s_print_resp (self, &(copy_entry_t) { .key = key,
                                                         .value = is_old_hash ? buf_bytes (&elements) : value,
                                                         .type = is_old_hash ? COPY_HASH : COPY_STRING,
                                                         .present = true,
                                                         .expires_at = copy_expiry (ttl_ms, self->read_at) });
    buf_clear (&elements);
    return good;
}

//  Only the server knows whether a value that looks like an old hash still counts as one. Returns ZGRID_OK
//  if it does, and ZGRID_WRONGTYPE if it is a string.
static int
s_ask_if_hash (const dump_t *self, zgrid_bytes_t key)
{
    return zgrid_client_command (self->tool->client, self->tool->map, key, &(zgrid_bytes_t) { "HLEN", 4 }, 1,
                                 nullptr, nullptr);
}

static bool
s_print (dump_t *self, zgrid_bytes_t key, const zgrid_entry_t *entry)
{
    bytes_t name = bytes_of (key.data, key.size), value = bytes_of (entry->value.data, entry->value.size);
    bool looks_like_hash = old_hash_matches (value);
    int status = looks_like_hash ? s_ask_if_hash (self, key) : ZGRID_WRONGTYPE;
    bool is_old_hash = status == ZGRID_OK, is_marked = looks_like_hash && !is_old_hash;
    if (!is_old_hash && status != ZGRID_WRONGTYPE && status != ZGRID_NOT_IN_AP_MODE) {
        s_fail (self, status, nullptr);
        return true;
    }
    self->resp.is_marked = is_marked;
    if (s_options.format == FORMAT_RESP)
        return s_print_string_as_resp (self, name, value, is_old_hash, entry->ttl_ms);
    if (s_options.format == FORMAT_CSV)
        return s_print_csv (self, name, value, is_marked, entry->ttl_ms);
    json_auto_t *object = json_object ();
    bool good = object && json_set_bytes (object, "key", key)
                && (!is_marked || json_object_set_new (object, "type", json_string (INPUT_STRING_MARK)) == 0)
                && json_set_bytes (object, "value", entry->value)
                && (entry->ttl_ms < 0
                    || json_object_set_new (object, "ttl_ms", json_integer (entry->ttl_ms)) == 0);
    if (good)
        return tool_print_json (json_incref (object)) == EXIT_DONE;
    s_fail (self, ZGRID_NOMEM, NULL);
    return true;
}

static void
s_warn (dump_t *self, bytes_t key, const char *problem, const char *reason)
{
    if (self->incomplete++ >= WARNINGS_MAX)
        return;
    buf_t quoted = BUF_INIT;
    text_quote (&quoted, key);
    tool_warn (self->tool, "%.*s %s: %s%s", (int) quoted.size, quoted.size ? (const char *) quoted.data : "",
               problem, reason, self->incomplete == WARNINGS_MAX ? " (further warnings are not shown)" : "");
    buf_clear (&quoted);
}

//  Returns false if out of memory.
static bool
s_set_elements (json_t *line, const copy_entry_t *page)
{
    json_t *array = json_array ();
    bool good = json_object_set_new (line, "elements", array) == 0;
    bytes_t rest = page->present ? page->value : bytes_str ("");
    for (copy_element_t element; good && copy_element_next (&rest, &element);) {
        if (page->type == COPY_STREAM && element.count == 1) {
            bytes_t id = copy_element_word (&element);
            good = json_set_bytes (line, "last_id", (zgrid_bytes_t) { id.data, id.size });
            continue;
        }
        copy_element_t first = element;
        if (page->type == COPY_STREAM && copy_group_kind (copy_element_word (&first)) != COPY_NO_GROUP
            && !json_object_get (line, "groups")
            && json_object_set_new (line, "groups", array = json_array ()) != 0)
            return false;
        json_t *words = element.count == 1 ? array : json_array ();
        good = words == array || json_array_append_new (array, words) == 0;
        while (good && element.count--) {
            bytes_t word = copy_element_word (&element);
            good = json_array_append_new (words, json_of_bytes ((zgrid_bytes_t) { word.data, word.size }))
                   == 0;
        }
    }
    return good;
}

//  A collection that disappears or starts over after its first line is withdrawn by a line without elements.
static bool
s_print_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    dump_t *self = arg;
    bool last = page->present && !page->more;
    if (unsupported)
        s_warn (self, page->key, "was left out", unsupported);
    if (last && page->changed)
        s_warn (self, page->key, "may have missing or repeated elements",
                "it was written during the dump; stop its writers, or use `zgrid backup`");
    if (!page->present && !page->continued)
        return true;
    self->part = !page->present ? 0 : page->continued ? self->part + 1 : page->more;
    if (s_options.format == FORMAT_RESP) {
        self->dumped += last;
        return s_print_resp (self, page);
    }
    json_t *line = json_object ();
    bool good = line && json_set_bytes (line, "key", (zgrid_bytes_t) { page->key.data, page->key.size })
                && json_object_set_new (line, "type", json_string (copy_types[page->type].name)) == 0
                && (!page->is_queue || json_object_set_new (line, "queue", json_true ()) == 0)
                && (!self->part || json_object_set_new (line, "part", json_integer (self->part)) == 0)
                && (!page->more || !page->present || json_object_set_new (line, "more", json_true ()) == 0)
                && s_set_elements (line, page);
    if (good && last && page->expires_at) {
        json_int_t ttl_ms = (json_int_t) page->expires_at - (json_int_t) clocks_ms (CLOCK_MONOTONIC);
        good = json_object_set_new (line, "ttl_ms", json_integer (ttl_ms > 0 ? ttl_ms : 1)) == 0;
    }
    self->dumped += good && last;
    if (good)
        return tool_print_json (line) == EXIT_DONE;
    json_decref (line);
    s_fail (self, ZGRID_NOMEM, NULL);
    return false;
}

static void
s_reject_for_csv (dump_t *self, bytes_t key)
{
    s_warn (self, key, "was left out",
            "CSV cannot hold a hash, list, set, sorted set or stream; use --format jsonl");
}

//  Queues are printed last, with their leased jobs.
static bool
s_print_or_defer (void *arg, const copy_entry_t *page, const char *unsupported)
{
    dump_t *self = arg;
    if (s_options.format == FORMAT_CSV) {
        if (page->present && !page->continued)
            s_reject_for_csv (self, page->key);
        return true;
    }
    if (!page->continued)
        self->is_deferred = dump_queues_accepts (page);
    if (!self->is_deferred)
        return s_print_page (self, page, unsupported);
    if (page->continued || dump_queues_add (&self->queues, page->key))
        return true;
    s_fail (self, ZGRID_NOMEM, nullptr);
    return false;
}

static bool
s_print_collections (dump_t *self)
{
    copy_error_t error = { .status = ZGRID_OK };
    copy_batch_t leased = { .count = 0 };
    const copy_read_options_t options = { .keys_only = s_options.format == FORMAT_CSV,
                                          .accepts_changed = true,
                                          .leased = self->exports_leases ? &leased : nullptr,
                                          .leaves_queues = true };
    bool good = collections_read (self->tool->client, self->tool->map, &self->collections, options,
                                  s_print_or_defer, self, &error);
    for (uint32_t at = 0; good && at < leased.count; at++) {
        bytes_t key = copy_batch_get (&leased, at).key;
        if (s_options.format == FORMAT_CSV)
            s_reject_for_csv (self, key);
        else
            good = dump_queues_add (&self->queues, key) || copy_out_of_memory (&error);
    }
    copy_batch_clear (&leased);
    if (error.status != ZGRID_OK)
        s_fail (self, error.status, error.text);
    return good;
}

static void
s_note_collection (dump_t *self, bytes_t key)
{
    if (!copy_key_is_temporary (key) && !copy_batch_add (&self->collections, &(copy_entry_t) { .key = key }))
        s_fail (self, ZGRID_NOMEM, NULL);
}

//  Requests the entries of the stored keys, and prints those that still exist. False if stdout is broken, or
//  no member answers.
static bool
s_batch (dump_t *self)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.want_ttl = true;
    bool good = true;
    size_t silent = 0;
    for (size_t at = 0; at < self->count; at++)
        if (zgrid_pipeline_get (self->pipeline, self->tool->map, self->keys[at], &options) != (int) at) {
            s_fail (self, ZGRID_NOMEM, NULL);
            good = false;
            break;
        }
    size_t count = zgrid_pipeline_count (self->pipeline);
    self->read_at = clocks_ms (CLOCK_MONOTONIC);
    if (count)
        (void) zgrid_pipeline_execute (self->pipeline, 0); // Each record has its own status
    for (size_t at = 0; at < count && good; at++) {
        const zgrid_entry_t *entry = zgrid_pipeline_entry (self->pipeline, at);
        if (entry->status == ZGRID_OK) {
            good = s_print (self, self->keys[at], entry);
            self->dumped++;
        } else if (entry->status == ZGRID_WRONGTYPE
                   || (entry->status == ZGRID_NOTFOUND && self->exports_leases)) // It may be leased
            s_note_collection (self, bytes_of (self->keys[at].data, self->keys[at].size));
        else if (entry->status != ZGRID_NOTFOUND) { // Removed since the scan
            s_fail (self, entry->status, entry->error);
            silent += tool_exit_code (entry->status) == EXIT_UNREACHABLE;
        }
    }
    if (count && silent == count) {
        tool_complain (self->tool, "stopped because no server is responding");
        good = false;
    }
    zgrid_pipeline_reset (self->pipeline);
    good = good && s_print_collections (self);
    copy_batch_reset (&self->collections);
    for (size_t at = 0; at < self->count; at++)
        free ((char *) (uintptr_t) self->keys[at].data);
    self->count = 0;
    progress_show (&self->progress, self->dumped, 0);
    return good;
}

//  Returns false if there is no point in reading further.
static bool
s_print_keys (dump_t *self)
{
    int tries = 0;
    bool good = true;
    while (good) {
        zgrid_bytes_t key, value;
        int status = zgrid_iterator_next (self->iterator, &key, &value);
        if (status == ZGRID_NOTFOUND)
            break;
        if (status != ZGRID_OK) {
            if (++tries < TRIES)
                continue;
            s_fail (self, status, zgrid_client_error (self->tool->client));
            good = false;
            break;
        }
        tries = 0;
        good = s_keep (self, key);
        if (!good)
            s_fail (self, ZGRID_NOMEM, NULL);
        else if (self->count == BATCH_RECORDS)
            good = s_batch (self);
    }
    return s_batch (self) && good;
}

static bool
s_watch_leases (dump_t *self, copy_error_t *error)
{
    return self->exports_leases
           || lease_watch_update (&self->leases, self->tool->client, self->tool->map, nullptr, nullptr,
                                  error);
}

static void
s_dump (dump_t *self)
{
    copy_error_t error = { .status = ZGRID_OK };
    //  Without the byte order mark, Excel would not read the file as UTF-8
    if (s_options.format == FORMAT_CSV)
        fputs ("\xef\xbb\xbf" TABLE_DUMP_HEADER "\r\n", stdout);
    (void) s_watch_leases (self, &error); // After a failure, the keys are still worth having
    if (s_print_keys (self)
        && (s_options.format == FORMAT_CSV || dump_queues_read (&self->queues, s_print_page, self, &error))
        && error.status == ZGRID_OK)
        (void) s_watch_leases (self, &error);
    for (uint32_t at = 0; at < self->leases.keys.count; at++)
        s_warn (self, copy_batch_get (&self->leases.keys, at).key, "may lack its leased jobs",
                LEASE_WATCH_ADVICE);
    if (error.status != ZGRID_OK)
        s_fail (self, error.status, error.text);
}

COMMAND (dump, HELP_MAPS + 5, 0, 0, "[--format jsonl|csv|resp] [--mark-queues]",
         "Export a map as JSON Lines, CSV or Redis commands", .uses_map = true, .skips_kept = true,
         .is_long = true, .examples = "--map users dump > users.jsonl",
         OPTIONS (CHOICE ("format", "jsonl|csv|resp", s_options.format, "Output format"),
                  FLAG ("mark-queues", s_options.mark_queues,
                        "Record which lists are native queues (the default)")))
{
    if (s_options.format == FORMAT_RESP && s_options.mark_queues)
        return tool_complain (tool,
                              "Redis has no native queues; remove --mark-queues, or use --format jsonl");
    zgrid_entry_t reply;
    int status = zgrid_client_call (tool->client, "HELLO", tool->map, nullptr, nullptr, nullptr, &reply);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    dump_t *self = calloc (1, sizeof *self);
    if (!self)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    self->tool = tool;
    self->exports_leases = tree_number (bytes_of (reply.value.data, reply.value.size), "level")
                           >= FEATURE_LEASE_EXPORT;
    self->queues = (dump_queues_t) { tool->client, tool->map,
                                     .schedule = s_options.format == FORMAT_RESP ? SCHEDULE_MERGED
                                                                                 : SCHEDULE_SEPARATE };
    zgrid_iterator_options_t options = ZGRID_ITERATOR_OPTIONS_INIT;
    options.type = self->exports_leases ? QUEUE_SCAN_ALL : nullptr;
    self->iterator = zgrid_iterator_open (tool->client, tool->map, &options);
    self->pipeline = zgrid_pipeline_new (tool->client);
    progress_begin (&self->progress, "dumped", 0, tool->json);
    int code = EXIT_DONE;
    if (self->iterator && self->pipeline) {
        s_dump (self);
        progress_end (&self->progress);
        if (!self->failed)
            kept_note_print (tool, tool->map);
        if (self->failed)
            code = self->dumped ? EXIT_PARTLY : tool_exit_code (self->first_status);
        else if (self->incomplete)
            code = EXIT_PARTLY;
    } else
        code = tool_fail (tool, ZGRID_NOMEM, NULL);
    zgrid_pipeline_destroy (&self->pipeline);
    zgrid_iterator_destroy (&self->iterator);
    copy_batch_clear (&self->collections);
    dump_queues_close (&self->queues);
    lease_watch_clear (&self->leases);
    buf_clear (&self->resp.out);
    buf_clear (&self->row);
    buf_clear (&self->base64);
    free (self);
    return code;
}
