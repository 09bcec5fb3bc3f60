//  get_collection: see get_collection.h.
//  SPDX-License-Identifier: MPL-2.0
#include "get_collection.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <zgrid_collection.h>

#define S_DEFAULT_COUNT 100
#define S_PAGE_MAX 1000
#define S_TERMINAL_BYTES 1024 // A terminal shows this much of each value
#define S_POSITION_SIZE 64

static const struct {
    const char *length; // The command that counts the elements
    const char *noun;
} s_types[COPY_TYPES] = { [COPY_HASH] = { "HLEN", "fields" },
                          [COPY_LIST] = { "LLEN", "elements" },
                          [COPY_SET] = { "SCARD", "members" },
                          [COPY_ZSET] = { "ZCARD", "members" },
                          [COPY_STREAM] = { "XLEN", "entries" } };

typedef struct {
    const tool_t *tool;
    const zgrid_options_t *options;
    copy_type_t type;
    uint64_t shown, limit;
    char position[S_POSITION_SIZE]; // The cursor of a scan, or the start of a stream's next page
    bool is_at_end;
    bool has_cut_values;
    json_t *elements; // With --json
} s_reader_t;

static int
s_call (const s_reader_t *self, const char *const *words, zgrid_reply_t *reply)
{
    zgrid_bytes_t args[8];
    size_t count = 0;
    for (; words[count]; count++)
        args[count] = zgrid_str (words[count]);
    return zgrid_client_command (self->tool->client, self->tool->map, zgrid_str (self->tool->operands[0]),
                                 args, count, self->options, reply);
}

//  Returns a number or a string as text. A score gets the fewest digits that represent it exactly.
static zgrid_bytes_t
s_text (const zgrid_reply_t *word, char room[S_POSITION_SIZE])
{
    if (word->type == ZGRID_REPLY_BYTES)
        return word->bytes;
    snprintf (room, S_POSITION_SIZE, "%" PRId64, word->integer);
    for (int digits = 15; word->type == ZGRID_REPLY_REAL && digits <= 17; digits++) {
        snprintf (room, S_POSITION_SIZE, "%.*g", digits, word->real);
        if (strtod (room, NULL) == word->real)
            break;
    }
    return zgrid_str (room);
}

//  Adds the words of an element, however they are nested, to a JSON array, or else prints them.
static void
s_add_words (s_reader_t *self, const zgrid_reply_t *word, json_t *array, const char **separator)
{
    char room[S_POSITION_SIZE];
    if (word->type == ZGRID_REPLY_ARRAY) {
        for (size_t at = 0; at < word->count; at++)
            s_add_words (self, &word->elements[at], array, separator);
        return;
    }
    zgrid_bytes_t text = s_text (word, room);
    if (self->elements) {
        json_array_append_new (array, json_of_bytes (text));
        return;
    }
    size_t size = terminal_is_attached (stdout) ? MIN (text.size, S_TERMINAL_BYTES) : text.size;
    fputs (*separator, stdout);
    *separator = "\t";
    tool_print_escaped ((zgrid_bytes_t) { text.data, size });
    if (size < text.size)
        printf ("... (%zu more bytes)", text.size - size);
    self->has_cut_values = self->has_cut_values || size < text.size;
}

static void
s_show_element (s_reader_t *self, const zgrid_reply_t *words, size_t count)
{
    const char *separator = "";
    bool is_single = self->type == COPY_LIST || self->type == COPY_SET;
    json_t *array = self->elements && !is_single ? json_array () : NULL;
    for (size_t at = 0; at < count; at++)
        s_add_words (self, &words[at], is_single ? self->elements : array, &separator);
    if (array)
        json_array_append_new (self->elements, array);
    if (!self->elements)
        putchar ('\n');
    self->shown++;
}

static int
s_request_page (const s_reader_t *self, uint64_t size, zgrid_reply_t *reply)
{
    char count[24], first[24], last[24];
    snprintf (count, sizeof count, "%" PRIu64, size);
    snprintf (first, sizeof first, "%" PRIu64, self->shown);
    snprintf (last, sizeof last, "%" PRIu64, self->shown + size - 1);
    const char *const commands[COPY_TYPES][6] = { [COPY_HASH] = { "HSCAN", self->position, "COUNT", count },
                                                  [COPY_SET] = { "SSCAN", self->position, "COUNT", count },
                                                  [COPY_LIST] = { "LRANGE", first, last },
                                                  [COPY_ZSET] = { "ZRANGE", first, last, "WITHSCORES" },
                                                  [COPY_STREAM] = { "XRANGE", self->position, "+", "COUNT",
                                                                    count } };
    return s_call (self, commands[self->type], reply);
}

static void
s_set_position (s_reader_t *self, const char *prefix, const zgrid_reply_t *word)
{
    char room[S_POSITION_SIZE];
    zgrid_bytes_t text = s_text (word, room);
    snprintf (self->position, sizeof self->position, "%s%.*s", prefix, (int) MIN (text.size, 48),
              (const char *) text.data);
}

static void
s_show_page (s_reader_t *self, const zgrid_reply_t *page)
{
    self->is_at_end = page->count == 0;
    if ((self->type == COPY_HASH || self->type == COPY_SET) && page->count == 2) {
        s_set_position (self, "", &page->elements[0]);
        self->is_at_end = strcmp (self->position, "0") == 0;
        page = &page->elements[1];
    } else if (self->type == COPY_STREAM && page->count && page->elements[page->count - 1].count)
        s_set_position (self, "(", &page->elements[page->count - 1].elements[0]);
    bool is_nested = page->count && page->elements[0].type == ZGRID_REPLY_ARRAY;
    size_t step = is_nested ? 1 : MAX (copy_types[self->type].words, 1);
    for (size_t at = 0; at + step <= page->count && self->shown < self->limit; at += step)
        s_show_element (self, &page->elements[at], step);
}

static int
s_read (s_reader_t *self)
{
    for (uint64_t size = MIN (self->limit, S_PAGE_MAX); self->shown < self->limit && !self->is_at_end;) {
        zgrid_reply_t page;
        int status = s_request_page (self, MIN (size, self->limit - self->shown), &page);
        if (status == ZGRID_TOOBIG && size > 1)
            size /= 2;
        else if (status == ZGRID_OK)
            s_show_page (self, &page);
        else
            return status;
    }
    return ZGRID_OK;
}

static int
s_print_json (const s_reader_t *self, const zgrid_reply_t *length, bool has_more)
{
    zgrid_bytes_t key = zgrid_str (self->tool->operands[0]);
    int64_t ttl_ms = -1;
    json_t *object = json_object ();
    json_set_bytes (object, "key", key);
    json_object_update_new (object,
                            json_pack ("{s:s, s:I, s:O, s:b, s:I}", "type", copy_types[self->type].name,
                                       "length", (json_int_t) length->integer, "elements", self->elements,
                                       "more", has_more, "version", (json_int_t) length->version));
    if (zgrid_client_ttl (self->tool->client, self->tool->map, key, &ttl_ms) == ZGRID_OK && ttl_ms >= 0)
        json_object_set_new (object, "ttl_ms", json_integer (ttl_ms));
    return tool_print_json (object);
}

//  The notes go to stderr, so that a pipe gets only elements.
static int
s_show (s_reader_t *self)
{
    const tool_t *tool = self->tool;
    const char *noun = s_types[self->type].noun;
    zgrid_reply_t length;
    int status = s_call (self, (const char *[]) { s_types[self->type].length, NULL }, &length);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    self->limit = MIN (self->limit ? self->limit : S_DEFAULT_COUNT, (uint64_t) length.integer);
    if (!tool->json && terminal_is_attached (stdout))
        fprintf (stderr, "(%s, length %" PRId64 ")\n",
                 self->type == COPY_ZSET ? "sorted set" : copy_types[self->type].name, length.integer);
    if ((status = s_read (self)) != ZGRID_OK) {
        int code = tool_fail_client (tool, status);
        return self->shown && !tool->json ? EXIT_PARTLY : code;
    }
    bool has_more = self->limit < (uint64_t) length.integer;
    if (tool->json)
        return s_print_json (self, &length, has_more);
    fflush (stdout);
    if (has_more)
        tool_warn (tool, "showing %" PRIu64 " of %" PRId64 " %s; use --count %" PRId64 " to see all of them",
                   self->shown, length.integer, noun, length.integer);
    if (self->has_cut_values)
        tool_warn (tool, "long values were shortened; use --json or a pipe to see all of them");
    return EXIT_DONE;
}

int
get_collection (const tool_t *tool, copy_type_t type, const zgrid_options_t *options, uint64_t count)
{
    s_reader_t self = { .tool = tool, .options = options, .type = type, .limit = count };
    self.position[0] = type == COPY_STREAM ? '-' : '0';
    if (tool->json && !(self.elements = json_array ()))
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    int code = s_show (&self);
    json_decref (self.elements);
    return code;
}
