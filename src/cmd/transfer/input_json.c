//  input_json: turns a line of JSON into an entry. A string is stored as its contents. Any other value
//  is stored exactly as it is written, so 1.10 and integers beyond 64 bits keep their digits.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/text.h"
#include "base/text/text_input.h"
#include "base/text/utf8.h"
#include "input_entry.h"

//  Jansson only validates numbers, so it must not reject large integers
#define S_FLAGS (JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL)

bool
input_entry_is_json (bytes_t text)
{
    text = text_trim (text_input_unmark (text_trim (text)));
    if (text.size == 0 || (*text.data != '{' && *text.data != '['))
        return false;
    size_t size = 0;
    while (size < text.size && text.data[size] != '\n' && text.data[size] != '\r')
        size++;
    //  A key can start with a bracket too, as in {user1}:name
    bytes_t rest = text_trim (bytes_of (text.data + 1, size - 1));
    if (rest.size && !csv_is_one_of (*rest.data, "\"'{}[]"))
        return false;
    if (!memchr (text.data, '\t', size))
        return true;
    json_t *json = json_loadb ((const char *) text.data, size, S_FLAGS, NULL);
    bool object = json_is_object (json);
    json_decref (json);
    return object;
}

//  Returns the size of the valid JSON value that the text starts with, up to the delimiter after it.
static size_t
s_value_size (bytes_t text)
{
    size_t depth = 0, at = 0;
    for (bool quoted = false; at < text.size; at++) {
        uint8_t byte = text.data[at];
        if (quoted && byte == '\\')
            at++;
        else if (quoted || byte == '"')
            quoted ^= byte == '"';
        else if (depth == 0 && (byte == ',' || byte == ':' || byte == '}'))
            break;
        else if (byte == '{' || byte == '[')
            depth++;
        else if (byte == '}' || byte == ']')
            depth--;
    }
    return at;
}

//  Returns the text of a field's value. Jansson keeps the fields of an object in the order of the line.
static bytes_t
s_field_text (json_t *object, bytes_t line, const json_t *field)
{
    const char *name;
    json_t *value;
    bytes_t rest = bytes_after (line, 1);
    json_object_foreach (object, name, value)
    {
        rest = bytes_after (rest, s_value_size (rest) + 1);
        size_t size = s_value_size (rest);
        if (value == field)
            return text_trim (bytes_of (rest.data, size));
        rest = bytes_after (rest, size + 1);
    }
    return bytes_str ("");
}

static const char *
s_read_field (input_entry_t *self, bytes_t line, const char *name, zgrid_bytes_t *bytes)
{
    json_t *field = json_object_get (self->json, name);
    if (!field)
        return input_entry_error ("missing field: expected %s", name);
    if (bytes == &self->key && !json_is_string (field) && !json_is_number (field))
        return input_entry_error ("%s must be a string or a number", name);
    if (json_is_null (field))
        return input_entry_error ("%s is null; write \"\" for an empty value, or remove the line", name);
    bytes_t text = json_is_string (field) ? bytes_of (json_string_value (field), json_string_length (field))
                                          : s_field_text (self->json, line, field);
    *bytes = (zgrid_bytes_t) { text.data, text.size };
    return NULL;
}

//  Reads one of the fields that `zgrid dump` writes: `name`, or `name64` with Base64.
static const char *
s_read_standard_field (input_entry_t *self, bytes_t line, const char *name, const char *name64,
                       zgrid_bytes_t *bytes, void **own)
{
    json_t *text = json_object_get (self->json, name), *encoded = json_object_get (self->json, name64);
    if (text && encoded)
        return input_entry_error ("%s and %s cannot be used together", name, name64);
    if (!text && !encoded)
        return input_entry_error (
            "missing field: expected %s or %s%s", name, name64,
            bytes == &self->key
                ? "; use --key-column to choose another field, or see IMPORT FORMATS in `man zgrid`"
            : json_object_get (self->json, "type") ? ", or elements for a collection"
                                                   : "");
    if (text)
        return s_read_field (self, line, name, bytes);
    if (!json_is_string (encoded))
        return input_entry_error ("%s is not a string", name64);
    return input_entry_decode (name, bytes_of (json_string_value (encoded), json_string_length (encoded)),
                               bytes, own);
}

//  Suggests what to do about a line that is not a JSON object.
static const char *
s_advice (bytes_t line)
{
    uint8_t last = line.data[line.size - 1];
    if (!utf8_is_valid (line))
        return "; save the file as UTF-8, or name its encoding with --encoding";
    if (*line.data == '[' || last == '[' || last == ',' || last == '{')
        return "; put one entry on each line, without commas (jq -c '.[]' converts an array; for an "
               "object, see IMPORT FORMATS in `man zgrid`)";
    return "";
}

static const char *
s_read_fields (input_entry_t *self, const table_options_t *options, bytes_t line)
{
    const char *key = options->key_column, *value = options->value_column;
    const char *error = key ? s_read_field (self, line, key, &self->key)
                            : s_read_standard_field (self, line, "key", "key64", &self->key, &self->own_key);
    if (error)
        return error;
    if (value ? strcmp (value, TABLE_WHOLE_ROW) == 0 : key != NULL) {
        self->value = (zgrid_bytes_t) { line.data, line.size };
        return NULL;
    }
    json_t *ttl = json_object_get (self->json, "ttl_ms");
    bool is_collection = !value && json_object_get (self->json, "elements");
    const char *type = json_string_value (json_object_get (self->json, "type"));
    self->is_marked = !is_collection && type && strcmp (type, INPUT_STRING_MARK) == 0;
    size_t fields = 1u + !is_collection + (ttl != NULL) + self->is_marked;
    error = is_collection ? input_entry_read_collection (self, &fields)
            : value       ? s_read_field (self, line, value, &self->value)
                    : s_read_standard_field (self, line, "value", "value64", &self->value, &self->own_value);
    if (!error && !is_collection && !self->is_marked)
        error = input_entry_convert_old_hash (self);
    if (!error && ttl)
        error = self->more ? "ttl_ms belongs on the last line of a collection"
                           : input_entry_set_ttl (self, s_field_text (self->json, line, ttl));
    //  A misspelled field would otherwise be lost silently
    if (!error && !value && json_object_size (self->json) != fields)
        error =
            is_collection
                ? "unknown field; expected key, key64, type, queue, elements, part, more, last_id or ttl_ms"
                : "unknown field; expected key, key64, value, value64 or ttl_ms";
    return error;
}

const char *
input_entry_from_json (input_entry_t *self, const table_options_t *options, bytes_t line)
{
    json_error_t error;
    bytes_t trimmed = text_trim (line);
    self->blank = trimmed.size == 0;
    if (self->blank)
        return NULL;
    self->json = json_loadb ((const char *) line.data, line.size, S_FLAGS | JSON_REJECT_DUPLICATES, &error);
    if (!self->json)
        return input_entry_error ("invalid JSON at column %d: %s%s", error.column, error.text,
                                  s_advice (trimmed));
    if (json_is_object (json_array_get (self->json, 0)))
        return input_entry_error ("expected an object, found an array%s", s_advice (trimmed));
    return json_is_object (self->json) ? s_read_fields (self, options, trimmed) : "not a JSON object";
}
