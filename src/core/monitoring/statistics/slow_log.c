//  slow_log: see slow_log.h.
//  SPDX-License-Identifier: MPL-2.0
#include "slow_log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/mem.h"
#include "base/text/printable.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "stats_request.h"
#include "visibility.h"

#define S_LINE_MAX 400 // Once the column `command` has this many bytes, further arguments are left out

struct slow_log {
    uint64_t added;
    slow_log_record_t *records[SLOW_LOG_ROOM]; // Oldest first. Each is followed by its bytes
};

slow_log_t *
slow_log_new (void)
{
    return mem_alloc_zero (1, sizeof (slow_log_t));
}

void
slow_log_destroy (slow_log_t **self_p)
{
    for (uint32_t at = 0; at < slow_log_count (*self_p); at++)
        mem_free ((*self_p)->records[at]);
    mem_free (*self_p);
    *self_p = NULL;
}

//  Up to half of the log is spared, so that many slightly slow commands cannot displace a very slow one.
static void
s_make_room (slow_log_t *self, uint64_t took)
{
    uint32_t victim = 0;
    while (victim < SLOW_LOG_ROOM / 2 && slow_log_stands_out (self->records[victim]->took, took))
        victim++;
    victim = victim < SLOW_LOG_ROOM / 2 ? victim : 0;
    mem_free (self->records[victim]);
    for (; victim + 1 < SLOW_LOG_ROOM; victim++)
        self->records[victim] = self->records[victim + 1];
}

void
slow_log_add (slow_log_t *self, const slow_log_record_t *record)
{
    slow_log_record_t copy = *record;
    const struct {
        bytes_t *bytes;
        size_t limit;
    } fields[] = { { &copy.op, SLOW_LOG_TEXT_MAX },
                   { &copy.status, SLOW_LOG_TEXT_MAX },
                   { &copy.map, SLOW_LOG_NAME_MAX },
                   { &copy.key, SLOW_LOG_PREFIX },
                   { &copy.client, SLOW_LOG_CLIENT_MAX },
                   { &copy.address, SLOW_LOG_TEXT_MAX },
                   { &copy.user, SLOW_LOG_TEXT_MAX },
                   { &copy.name, SLOW_LOG_TEXT_MAX },
                   { &copy.script, SLOW_LOG_TEXT_MAX },
                   { &copy.source, SLOW_LOG_TEXT_MAX },
                   { &copy.words, SLOW_LOG_WORDS_MAX * (2 + UINT8_MAX) } };
    size_t count = sizeof fields / sizeof *fields, size = sizeof copy;
    copy.number = copy.number ? copy.number : self->added + 1;
    copy.key_size = copy.key_size ? copy.key_size : copy.key.size;
    for (size_t at = 0; at < count; at++) {
        fields[at].bytes->size = MIN (fields[at].bytes->size, fields[at].limit);
        size += fields[at].bytes->size;
    }
    slow_log_record_t *kept = mem_alloc (size);
    if (!kept)
        return;
    uint8_t *to = (uint8_t *) (kept + 1);
    for (size_t at = 0; at < count; at++) {
        bytes_t *bytes = fields[at].bytes;
        if (bytes->size)
            memcpy (to, bytes->data, bytes->size);
        bytes->data = to;
        to += bytes->size;
    }
    *kept = copy;
    uint32_t place = slow_log_count (self);
    if (place == SLOW_LOG_ROOM) {
        s_make_room (self, copy.took);
        place--;
    }
    self->records[place] = kept;
    self->added++;
}

uint32_t
slow_log_count (const slow_log_t *self)
{
    return self ? (uint32_t) MIN (self->added, SLOW_LOG_ROOM) : 0;
}

slow_log_record_t
slow_log_at (const slow_log_t *self, uint32_t at)
{
    assert (at < slow_log_count (self));
    return *self->records[slow_log_count (self) - 1 - at];
}

//  ------------------------------------------------------------------------------------------------
//  Arguments. Each is stored as a byte that marks it as private, a byte with its size, and its text.

void
slow_log_add_word (buf_t *words, bytes_t prefix, uint64_t size, bool is_private)
{
    char rest[48] = "";
    size_t kept = MIN (prefix.size, SLOW_LOG_TEXT_MAX);
    if (size > kept)
        snprintf (rest, sizeof rest, "... (%" PRIu64 " more bytes)", size - kept);
    const uint8_t head[] = { is_private, (uint8_t) (kept + strlen (rest)) };
    buf_add (words, head, sizeof head);
    buf_add (words, prefix.data, kept);
    buf_add_text (words, rest);
}

bool
slow_log_next_word (bytes_t *words, bool reveals, bytes_t *word)
{
    if (words->size < 2 || words->size - 2 < words->data[1])
        return false;
    *word = words->data[0] && !reveals ? bytes_str (SLOW_LOG_REDACTED)
                                       : bytes_of (words->data + 2, words->data[1]);
    *words = bytes_after (*words, 2 + (size_t) words->data[1]);
    return true;
}

bool
slow_log_reveals (slow_log_viewer_t viewer, const slow_log_record_t *record)
{
    return !viewer.is_proxy && (!viewer.user || visibility_of_map (viewer.user, record->map, false));
}

//  ------------------------------------------------------------------------------------------------
//  The table

//  Appends bytes as one line of printable UTF-8.
static void
s_add_printable (buf_t *out, bytes_t text)
{
    for (size_t at = 0; at < text.size;) {
        size_t size = utf8_sequence (text.data + at, text.size - at);
        if (text_is_space (text.data[at])) {
            if (at == 0 || !text_is_space (text.data[at - 1]))
                buf_add_text (out, " ");
        } else if (printable (text.data + at, size))
            buf_add (out, text.data + at, size);
        else {
            text_printf (out, "\\x%02x", text.data[at]);
            size = 1;
        }
        at += size ? size : 1;
    }
}

static void
s_add_command (buf_t *out, const slow_log_record_t *record, bool reveals)
{
    bytes_t words = record->words, word;
    if (!words.size) {
        buf_add (out, record->op.data, record->op.size);
        buf_add_text (out, record->key.size ? " " : "");
        s_add_printable (out, record->key);
    }
    for (unsigned at = 0; out->size < S_LINE_MAX && slow_log_next_word (&words, reveals, &word); at++) {
        if (at == 1 && record->script.size) // Its text has a separate column
            word = record->script;
        buf_add_text (out, out->size ? " " : "");
        s_add_printable (out, word.size ? word : bytes_str ("\"\""));
    }
    buf_add_text (out, words.size ? " ..." : "");
}

static bool
s_add_row (const slow_log_record_t *record, uint32_t actor, slow_log_viewer_t viewer, stats_table_t *table)
{
    char client[2 * SLOW_LOG_CLIENT_MAX + 1];
    buf_t command = BUF_INIT, source = BUF_INIT;
    bool reveals = slow_log_reveals (viewer, record);
    s_add_command (&command, record, reveals);
    if (reveals || !viewer.user)
        s_add_printable (&source, record->source);
    const cell_t cells[STATS_TABLE_COLUMNS_MAX] = {
        [CELL_slow_at] = { .number = record->at },
        [CELL_slow_actor] = { .number = actor },
        [CELL_slow_number] = { .number = record->number },
        [CELL_slow_op] = { .bytes = record->op },
        [CELL_slow_map] = { .bytes = utf8_is_valid (record->map) ? record->map : bytes_of (NULL, 0) },
        [CELL_slow_key] = { .bytes = record->key },
        [CELL_slow_key_size] = { .number = record->key_size },
        [CELL_slow_status] = { .bytes = record->status },
        [CELL_slow_took_ns] = { .number = record->took },
        [CELL_slow_group] = { .number = record->group },
        [CELL_slow_bytes_in] = { .number = record->bytes_in },
        [CELL_slow_bytes_out] = { .number = record->bytes_out },
        [CELL_slow_client] = { .bytes = bytes_str (
                                   stats_request_hex (record->client, client, sizeof client)) },
        [CELL_slow_protocol] = { .bytes = bytes_str (record->words.size ? "redis" : "native") },
        [CELL_slow_address] = { .bytes = record->address },
        [CELL_slow_user] = { .bytes = record->user },
        [CELL_slow_name] = { .bytes = record->name },
        [CELL_slow_command] = { .bytes = buf_bytes (&command) },
        [CELL_slow_script] = { .bytes = record->script },
        [CELL_slow_source] = { .bytes = buf_bytes (&source) }
    };
    bool added = !command.failed && !source.failed && stats_table_add (table, cells);
    buf_clear (&command);
    buf_clear (&source);
    return added;
}

bool
slow_log_report (const slow_log_t *self, uint32_t actor, slow_log_viewer_t viewer, stats_table_t *table)
{
    for (uint32_t at = 0; at < slow_log_count (self); at++)
        if (!s_add_row (self->records[at], actor, viewer, table))
            return false;
    return true;
}
