//  input_elements: parses the fields of a line of JSON that holds a collection, or a part of one.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/json.h"
#include "protocol/wire.h"
#include "input_entry.h"

static const char *const s_shapes[COPY_TYPES] = {
    [COPY_HASH] = "expected [FIELD, VALUE]",
    [COPY_LIST] = "expected a string",
    [COPY_SET] = "expected a string",
    [COPY_ZSET] = "expected [MEMBER, SCORE]",
    [COPY_STREAM] = "expected [ID, FIELD, VALUE, ...]",
};

//  The result is empty if the value is not a string.
static bytes_t
s_text (const json_t *value)
{
    return bytes_of (json_string_value (value), json_string_length (value));
}

static const char *
s_add_word (buf_t *out, const json_t *word)
{
    if (json_is_string (word)) {
        wire_add_bytes (out, s_text (word));
        return NULL;
    }
    const json_t *base64 = json_object_size (word) == 1 ? json_object_get (word, "base64") : NULL;
    if (!json_is_string (base64))
        return "expected a string in quotes, or {\"base64\":...}";
    buf_t decoded = BUF_INIT;
    bool valid = json_base64_decode (&decoded, s_text (base64));
    wire_add_bytes (out, buf_bytes (&decoded));
    buf_clear (&decoded);
    return valid ? NULL : "invalid base64";
}

static const char *
s_add_score (buf_t *out, const json_t *word)
{
    double score = json_number_value (word);
    if (!json_is_number (word) && !copy_score_parse (s_text (word), &score))
        return "the score must be a number, \"inf\" or \"-inf\"";
    copy_score_add (out, score);
    return NULL;
}

static const char *
s_add_element (input_entry_t *self, const json_t *element, copy_stream_id_t *last_id)
{
    uint32_t words = copy_types[self->type].words;
    size_t size = words == 1 ? 1 : json_array_size (element);
    if (words ? size != words : size < 3 || size % 2 == 0)
        return s_shapes[self->type];
    if (self->type == COPY_STREAM) {
        copy_stream_id_t previous = *last_id;
        if (!copy_stream_id_parse (s_text (json_array_get (element, 0)), last_id)
            || !copy_stream_id_is_less (previous, *last_id))
            return "expected an ID such as \"1700000000000-0\" that is greater than the previous one";
    }
    wire_add_array (&self->elements, (uint32_t) size);
    const char *error = NULL;
    for (size_t at = 0; !error && at < size; at++) {
        const json_t *word = words == 1 ? element : json_array_get (element, at);
        error = (self->type == COPY_ZSET && at == 1 ? s_add_score : s_add_word) (&self->elements, word);
    }
    return error;
}

bool
input_entry_has_type (bytes_t word, char type)
{
    copy_stream_id_t id;
    uint64_t number;
    if (type == 's' || (type == 'r' && bytes_is (word, "-1")))
        return true;
    return type == 'i' ? copy_stream_id_parse (word, &id)
                       : copy_number_parse (word, &number) && number <= INT64_MAX;
}

static const char *
s_add_group_row (buf_t *out, const json_t *row)
{
    copy_group_kind_t kind = copy_group_kind (s_text (json_array_get (row, 0)));
    if (kind == COPY_NO_GROUP)
        return "expected an array that starts with counters, group, consumer or pending";
    const copy_group_info_t *info = &copy_group_kinds[kind];
    const char *error = json_array_size (row) == info->words ? NULL : "wrong number of values";
    wire_add_array (out, info->words);
    for (size_t at = 0; !error && at < info->words; at++) {
        const json_t *word = json_array_get (row, at);
        error = input_entry_has_type (s_text (word), info->types[at])
                    ? s_add_word (out, word)
                    : "expected valid IDs and numbers, in quotes";
    }
    return error;
}

static const char *
s_read_elements (input_entry_t *self, const json_t *elements, const json_t *last, const json_t *groups)
{
    copy_stream_id_t id = { 0, 0 }, last_id;
    if (!json_is_array (elements))
        return "elements must be an array";
    for (size_t at = 0; at < json_array_size (elements); at++) {
        const char *error = s_add_element (self, json_array_get (elements, at), &id);
        if (error)
            return input_entry_error ("element %zu: %s", at + 1, error);
    }
    if (last && (self->type != COPY_STREAM || (self->more && !groups)))
        return "last_id belongs only on the last line of a stream";
    if (last && (!copy_stream_id_parse (s_text (last), &last_id) || copy_stream_id_is_less (last_id, id)))
        return "last_id must be an ID such as \"1700000000000-0\" that is not less than those of the entries";
    if (last) {
        wire_add_array (&self->elements, 1);
        wire_add_bytes (&self->elements, s_text (last));
    }
    if (groups && (self->type != COPY_STREAM || !json_is_array (groups)))
        return "groups must be an array, and needs the type stream";
    for (size_t at = 0; at < json_array_size (groups); at++) {
        const char *error = s_add_group_row (&self->elements, json_array_get (groups, at));
        if (error)
            return input_entry_error ("row %zu of groups: %s", at + 1, error);
    }
    self->value = (zgrid_bytes_t) { self->elements.data, self->elements.size };
    return self->elements.failed ? "out of memory" : NULL;
}

const char *
input_entry_read_collection (input_entry_t *self, size_t *fields)
{
    const json_t *part = json_object_get (self->json, "part"), *more = json_object_get (self->json, "more");
    const json_t *last_id = json_object_get (self->json, "last_id");
    const json_t *queue = json_object_get (self->json, "queue");
    const json_t *groups = json_object_get (self->json, "groups");
    double number = json_number_value (part);
    *fields += 2u + (part != NULL) + (more != NULL) + (last_id != NULL) + (queue != NULL) + (groups != NULL);
    self->type = copy_type_find (s_text (json_object_get (self->json, "type")));
    if (self->type == COPY_STRING)
        return "type must be hash, list, set, zset or stream";
    if (part && (number < 1 || number > UINT32_MAX || number != (uint32_t) number))
        return "part must be a whole number, starting at 1";
    if (more && (!json_is_boolean (more) || !part))
        return "more must be true or false, and needs the field part";
    if (queue && (!json_is_boolean (queue) || self->type != COPY_LIST))
        return "queue must be true or false, and needs the type list";
    self->is_queue = json_is_true (queue);
    self->part = (uint32_t) number;
    self->more = json_is_true (more);
    const char *error = s_read_elements (self, json_object_get (self->json, "elements"), last_id, groups);
    return !error && self->more && self->value.size == 0 ? "only the last part can be empty" : error;
}
