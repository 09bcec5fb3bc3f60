//  resp_dump: see resp_dump.h.
//  SPDX-License-Identifier: MPL-2.0
#include "resp_dump.h"

#include <inttypes.h>
#include <stdio.h>

#include "redis/protocol/resp_writer.h"

#define COMMAND_ELEMENTS 1000 // Keeps each command from blocking Redis for long
#define GROUP_WORDS_MAX 5

static resp_writer_t
s_writer (resp_dump_t *self)
{
    return (resp_writer_t) { &self->out, 2 };
}

static void
s_write_words (resp_dump_t *self, const bytes_t *words, size_t count)
{
    resp_write_array (s_writer (self), count);
    for (size_t at = 0; at < count; at++)
        resp_write_bulk (s_writer (self), words[at]);
}

#define s_write(self, ...)                                                                                   \
    s_write_words (self, (const bytes_t[]) { __VA_ARGS__ },                                                  \
                   sizeof ((const bytes_t[]) { __VA_ARGS__ }) / sizeof (bytes_t))

static void
s_begin_command (resp_dump_t *self, const char *command, bytes_t key, uint64_t arguments)
{
    resp_write_array (s_writer (self), 2 + arguments);
    resp_write_text (s_writer (self), command);
    resp_write_bulk (s_writer (self), key);
}

static void
s_add_elements (resp_dump_t *self, const copy_entry_t *page)
{
    const copy_type_info_t *type = &copy_types[page->type];
    copy_element_t element;
    for (bytes_t rest = page->value;;) {
        uint64_t count = 0;
        for (bytes_t ahead = rest; count < COMMAND_ELEMENTS && copy_element_next (&ahead, &element);)
            count++;
        if (count == 0)
            return;
        s_begin_command (self, type->write, page->key, count * type->words);
        while (count-- && copy_element_next (&rest, &element)) {
            bytes_t first = copy_element_word (&element);
            if (page->type == COPY_ZSET) // The score comes first
                resp_write_bulk (s_writer (self), copy_element_word (&element));
            resp_write_bulk (s_writer (self), first);
            if (page->type == COPY_HASH)
                resp_write_bulk (s_writer (self), copy_element_word (&element));
        }
    }
}

//  See copy_elements.h for the words that follow the kind.
static void
s_add_group_element (resp_dump_t *self, bytes_t key, copy_group_kind_t kind, copy_element_t element)
{
    bytes_t words[GROUP_WORDS_MAX], xgroup = bytes_str ("XGROUP");
    for (size_t at = 0; at < GROUP_WORDS_MAX; at++)
        words[at] = at + 1 < element.count ? copy_element_word (&element) : bytes_str ("");
    if (kind == COPY_COUNTERS) {
        char id[48];
        snprintf (id, sizeof id, "%" PRIu64 "-%" PRIu64, self->last_id.ms, self->last_id.sequence);
        s_write (self, bytes_str ("XSETID"), key, bytes_str (id), bytes_str ("ENTRIESADDED"), words[0],
                 bytes_str ("MAXDELETEDID"), words[1]);
    } else if (kind == COPY_GROUP)
        s_write (self, xgroup, bytes_str ("CREATE"), key, words[0], words[1], bytes_str ("ENTRIESREAD"),
                 words[2]);
    else if (kind == COPY_CONSUMER)
        s_write (self, xgroup, bytes_str ("CREATECONSUMER"), key, words[0], words[1]);
    else
        s_write (self, bytes_str ("XCLAIM"), key, words[0], words[1], bytes_str ("0"), words[2],
                 bytes_str ("RETRYCOUNT"), words[3], bytes_str ("IDLE"), words[4], bytes_str ("FORCE"),
                 bytes_str ("JUSTID"));
}

//  MKSTREAM is the only way to create a stream without using up an ID.
static void
s_create_empty_stream (resp_dump_t *self, bytes_t key)
{
    bytes_t xgroup = bytes_str ("XGROUP"), group = bytes_str ("zgrid.dump");
    s_write (self, xgroup, bytes_str ("CREATE"), key, group, bytes_str ("0"), bytes_str ("MKSTREAM"));
    s_write (self, xgroup, bytes_str ("DESTROY"), key, group);
}

static void
s_add_stream_elements (resp_dump_t *self, const copy_entry_t *page)
{
    bytes_t rest = page->value;
    for (copy_element_t element; copy_element_next (&rest, &element); self->stream_exists = true) {
        bytes_t first = copy_element_word (&element);
        copy_group_kind_t kind = copy_group_kind (first);
        bool is_entry = kind == COPY_NO_GROUP && element.count > 1;
        if (!is_entry && !self->stream_exists)
            s_create_empty_stream (self, page->key);
        if (kind != COPY_NO_GROUP) {
            s_add_group_element (self, page->key, kind, element);
            continue;
        }
        (void) copy_stream_id_parse (first, &self->last_id); // The reader has checked it
        s_begin_command (self, is_entry ? "XADD" : "XSETID", page->key, element.count);
        resp_write_bulk (s_writer (self), first);
        while (--element.count)
            resp_write_bulk (s_writer (self), copy_element_word (&element));
    }
}

void
resp_dump_add (resp_dump_t *self, const copy_entry_t *entry, uint64_t now, uint64_t unix_now)
{
    bool is_first_page = entry->present && entry->type != COPY_STRING && !entry->continued;
    if (is_first_page || (!entry->present && entry->continued)) {
        s_write (self, bytes_str ("DEL"), entry->key);
        self->stream_exists = false;
        self->last_id = (copy_stream_id_t) { 0, 0 };
    }
    if (!entry->present)
        return;
    if (entry->type == COPY_STRING)
        s_write (self, bytes_str (self->is_marked ? "MSET" : "SET"), entry->key, entry->value);
    else if (entry->type == COPY_STREAM)
        s_add_stream_elements (self, entry);
    else
        s_add_elements (self, entry);
    if (entry->expires_at && !entry->more) {
        char time[24];
        snprintf (time, sizeof time, "%" PRIu64, unix_now + entry->expires_at - now);
        s_write (self, bytes_str ("PEXPIREAT"), entry->key, bytes_str (time));
    }
}
