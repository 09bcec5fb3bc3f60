//  input_resp: turns the commands of `zgrid dump --format resp` back into entries. It accepts only the forms
//  that copy/resp_dump.c writes, because these are known to replace their keys.
//  SPDX-License-Identifier: MPL-2.0
#include <stdlib.h>

#include "base/text/text.h"
#include "protocol/wire.h"
#include "input_entry.h"

static const char s_foreign[] = "`zgrid dump` does not write this command here; send other Redis commands "
                                "with `redis-cli --pipe`, and copy an append-only file with `zgrid import`";

//  The commands that complete a stream. In a form, a single letter is a type of copy_group_info_t.
static const struct {
    const char *form;
    copy_group_kind_t kind;
    const char *positions; // Of the words that make up the element; 0 stands for the number 0
} s_stream_commands[] = {
    { "XSETID s i", COPY_NO_GROUP, "2" },
    { "XSETID s i ENTRIESADDED n MAXDELETEDID i", COPY_COUNTERS, "46" },
    { "XGROUP CREATE s s i ENTRIESREAD r", COPY_GROUP, "346" },
    { "XGROUP CREATECONSUMER s s s", COPY_CONSUMER, "340" },
    { "XCLAIM s s s 0 i RETRYCOUNT n IDLE n FORCE JUSTID", COPY_PENDING, "23579" },
    { "XGROUP CREATE s zgrid.dump 0 MKSTREAM", COPY_NO_GROUP, "" },
    { "XGROUP DESTROY s zgrid.dump", COPY_NO_GROUP, "" },
};

bool
input_entry_is_resp (bytes_t text)
{
    uint64_t count;
    return bytes_strip_prefix (&text, "*") && copy_number_parse (bytes_cut (&text, '\r'), &count)
           && bytes_has_prefix (text, "\n$");
}

static bool
s_has_form (input_command_t command, const char *form)
{
    bytes_t rest = bytes_str (form);
    uint32_t at = 0;
    for (; rest.size && at < command.count; at++) {
        bytes_t wanted = bytes_cut (&rest, ' '), word = command.words[at];
        bool is_type = wanted.size == 1 && !text_is_digit (*wanted.data);
        if (is_type ? !input_entry_has_type (word, (char) *wanted.data) : !bytes_equal (word, wanted))
            return false;
    }
    return rest.size == 0 && at == command.count;
}

static bool
s_starts_entry (input_command_t command)
{
    return s_has_form (command, "SET s s") || s_has_form (command, "MSET s s")
           || s_has_form (command, "DEL s");
}

input_relation_t
input_entry_relation (const input_entry_t *self, input_command_t command)
{
    uint32_t at = command.count && bytes_is (command.words[0], "XGROUP") ? 2 : 1;
    if (!self->own_key || at >= command.count
        || !bytes_equal (command.words[at], bytes_of (self->key.data, self->key.size)))
        return INPUT_UNRELATED;
    if (s_starts_entry (command))
        return INPUT_REPLACES;
    return bytes_is (command.words[0], "PEXPIREAT") ? INPUT_ENDS : INPUT_EXTENDS;
}

static bool
s_copy (bytes_t word, zgrid_bytes_t *bytes, void **own)
{
    *own = malloc (word.size + 1);
    *bytes = (zgrid_bytes_t) { *own, *own ? word.size : 0 };
    if (bytes->size)
        memcpy (*own, word.data, word.size);
    return *own != nullptr;
}

static const char *
s_start (input_entry_t *self, input_command_t command)
{
    self->blank = command.count == 2; // The next command gives the type of the collection
    if (!s_copy (command.words[1], &self->key, &self->own_key)
        || (!self->blank && !s_copy (command.words[2], &self->value, &self->own_value)))
        return "out of memory";
    self->is_marked = bytes_is (command.words[0], "MSET");
    return self->blank || self->is_marked ? nullptr : input_entry_convert_old_hash (self);
}

static bool
s_add_elements (buf_t *out, copy_type_t type, const bytes_t *words, uint32_t count)
{
    copy_stream_id_t id;
    uint32_t size = type == COPY_STREAM ? count : copy_types[type].words;
    if (count == 0 || count % size
        || (type == COPY_STREAM && (count < 3 || count % 2 == 0 || !copy_stream_id_parse (*words, &id))))
        return false;
    for (const bytes_t *end = words + count; words < end; words += size) {
        double score;
        wire_add_array (out, size);
        if (type != COPY_ZSET)
            for (uint32_t at = 0; at < size; at++)
                wire_add_bytes (out, words[at]);
        else if (copy_score_parse (words[0], &score)) {
            wire_add_bytes (out, words[1]);
            copy_score_add (out, score);
        } else
            return false;
    }
    return true;
}

static bool
s_add_stream_command (buf_t *out, input_command_t command)
{
    for (size_t at = 0; at < sizeof s_stream_commands / sizeof *s_stream_commands; at++) {
        const char *position = s_stream_commands[at].positions;
        copy_group_kind_t kind = s_stream_commands[at].kind;
        if (!s_has_form (command, s_stream_commands[at].form))
            continue;
        if (*position)
            wire_add_array (out, (uint32_t) strlen (position) + (kind != COPY_NO_GROUP));
        if (kind != COPY_NO_GROUP)
            wire_add_bytes (out, bytes_str (copy_group_kinds[kind].name));
        for (; *position; position++)
            wire_add_bytes (out, *position == '0' ? bytes_str ("0") : command.words[*position - '0']);
        return true;
    }
    return false;
}

static const char *
s_extend (input_entry_t *self, input_command_t command)
{
    copy_type_t type = COPY_HASH;
    while (type < COPY_STREAM && !bytes_is (command.words[0], copy_types[type].write))
        type++;
    bool adds_elements = type != COPY_STREAM || bytes_is (command.words[0], "XADD");
    if (self->own_value || (!self->blank && type != self->type)
        || !(adds_elements ? s_add_elements (&self->elements, type, command.words + 2, command.count - 2)
                           : s_add_stream_command (&self->elements, command)))
        return s_foreign;
    self->blank = false;
    self->type = type;
    self->value = (zgrid_bytes_t) { self->elements.data, self->elements.size };
    return self->elements.failed ? "out of memory" : nullptr;
}

const char *
input_entry_add_command (input_entry_t *self, input_command_t command, uint64_t unix_now)
{
    uint64_t expires_at;
    input_relation_t relation = input_entry_relation (self, command);
    if (!self->own_key && s_starts_entry (command))
        return s_start (self, command);
    if (relation == INPUT_EXTENDS)
        return s_extend (self, command);
    if (relation != INPUT_ENDS || self->blank || !s_has_form (command, "PEXPIREAT s n")
        || !copy_number_parse (command.words[2], &expires_at))
        return s_foreign;
    self->ttl_ms = expires_at > unix_now ? expires_at - unix_now : 1;
    return nullptr;
}
