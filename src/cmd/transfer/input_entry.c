//  input_entry: what the parsers of all import formats share. See input_entry.h.
//  SPDX-License-Identifier: MPL-2.0
#include "input_entry.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/text/json.h"
#include "data/old_formats/old_hash.h"

const char *
input_entry_error (const char *format, ...)
{
    static char text[400];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    return text;
}

const char *
input_entry_set_ttl (input_entry_t *self, bytes_t number)
{
    json_t *parsed = json_loadb ((const char *) number.data, number.size, JSON_DECODE_ANY, NULL);
    json_int_t ttl_ms = json_integer_value (parsed);
    //  Some programs write integers as 5000.0 or 5e3
    double real = json_real_value (parsed);
    if (json_is_real (parsed) && real >= -1 && real < 9e15 && (double) (json_int_t) real == real)
        ttl_ms = (json_int_t) real;
    json_decref (parsed);
    if (ttl_ms != -1 && ttl_ms < 1)
        return "ttl_ms must be a positive number of milliseconds, or -1";
    self->ttl_ms = ttl_ms > 0 ? (uint64_t) ttl_ms : 0;
    return NULL;
}

const char *
input_entry_decode (const char *name, bytes_t base64, zgrid_bytes_t *bytes, void **own)
{
    buf_t decoded = BUF_INIT;
    bool valid = json_base64_decode (&decoded, base64);
    *own = decoded.data;
    *bytes = (zgrid_bytes_t) { decoded.size ? (const char *) decoded.data : "", decoded.size };
    return valid ? NULL : input_entry_error ("%s64 is not valid base64", name);
}

const char *
input_entry_convert_old_hash (input_entry_t *self)
{
    bytes_t value = bytes_of (self->value.data, self->value.size);
    if (!old_hash_matches (value))
        return nullptr;
    old_hash_to_elements (value, &self->elements);
    self->type = COPY_HASH;
    self->value = (zgrid_bytes_t) { self->elements.data, self->elements.size };
    return self->elements.failed ? "out of memory" : nullptr;
}

void
input_entry_clear (input_entry_t *self)
{
    json_decref (self->json);
    free (self->own_key);
    free (self->own_value);
    buf_clear (&self->elements);
    *self = (input_entry_t) { .blank = false };
}
