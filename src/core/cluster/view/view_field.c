//  view_field: see view_field.h.
//  SPDX-License-Identifier: MPL-2.0
#include "view_field.h"

#include <stddef.h>

#include "base/text/utf8.h"
#include "protocol/wire.h"
#include "view.h"

#define S_FIELD(type, number, level, kind, name, most)                                                       \
    { number, level, FIELD_##kind, offsetof (type, name), sizeof ((type *) 0)->name, 0, most, 0 },

const view_field_t view_fields[] = {
#define VIEW_FIELD(number, level, kind, name, most, purpose) S_FIELD (view_t, number, level, kind, name, most)
#define MEMBER_FIELD(number, level, kind, name, most, purpose)
#include "view_field.def"
#undef VIEW_FIELD
#undef MEMBER_FIELD
    { 0 }
};

const view_field_t member_fields[] = {
#define VIEW_FIELD(number, level, kind, name, most, purpose)
#define MEMBER_FIELD(number, level, kind, name, most, purpose)                                               \
    S_FIELD (member_t, number, level, kind, name, most)
#include "view_field.def"
#undef VIEW_FIELD
#undef MEMBER_FIELD
    { 0 }
};

enum {
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose) PLACE_##name,
#include "map_setting.def"
#undef MAP_SETTING
};

static const view_field_t s_map_settings[] = {
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose)                                    \
    { PLACE_##name + 1, level, FIELD_NUMBER, offsetof (map_settings_t, name),                                \
      sizeof (type),    least, most,         usual },
#include "map_setting.def"
#undef MAP_SETTING
    { 0 }
};

const view_field_t *const map_fields = s_map_settings + MAP_FIXED_SETTINGS;

static uint64_t
s_number (const view_field_t *field, const void *of)
{
    const uint8_t *at = (const uint8_t *) of + field->at;
    uint8_t one;
    uint16_t two;
    uint32_t four;
    uint64_t eight;
    switch (field->size) {
        case sizeof one:
            return *at;
        case sizeof two:
            memcpy (&two, at, sizeof two);
            return two;
        case sizeof four:
            memcpy (&four, at, sizeof four);
            return four;
        default:
            memcpy (&eight, at, sizeof eight);
            return eight;
    }
}

static void
s_set_number (const view_field_t *field, void *of, uint64_t number)
{
    uint8_t *at = (uint8_t *) of + field->at, one = (uint8_t) number;
    uint16_t two = (uint16_t) number;
    uint32_t four = (uint32_t) number;
    memcpy (at,
            field->size == sizeof one    ? (void *) &one
            : field->size == sizeof two  ? (void *) &two
            : field->size == sizeof four ? (void *) &four
                                         : (void *) &number,
            field->size);
}

static const char *
s_text (const view_field_t *field, const void *of)
{
    return (const char *) of + field->at;
}

//  Is part of the list.
static bool
s_is_there (const view_field_t *field, const void *of, unsigned level)
{
    if (field->level > level)
        return false;
    return field->kind == FIELD_TEXT ? *s_text (field, of) != 0 : s_number (field, of) != field->usual;
}

void
view_fields_encode (const view_field_t *list, const void *of, unsigned level, buf_t *out)
{
    uint32_t count = 0;
    for (const view_field_t *field = list; field->number; field++)
        count += s_is_there (field, of, level);
    wire_add_array (out, 2 * count);
    for (const view_field_t *field = list; field->number; field++) {
        if (!s_is_there (field, of, level))
            continue;
        wire_add_uint (out, field->number);
        if (field->kind == FIELD_TEXT)
            wire_add_text (out, s_text (field, of));
        else
            wire_add_uint (out, s_number (field, of));
    }
}

static bool
s_read (const view_field_t *field, void *of, mp_reader_t *reader)
{
    uint64_t number;
    bytes_t text;
    if (field->kind == FIELD_NUMBER) {
        if (!mp_uint (reader, &number) || number < field->least || number > field->most)
            return false;
        s_set_number (field, of, number);
        return true;
    }
    if (!mp_bytes (reader, &text) || text.size > field->most || !utf8_is_text (text))
        return false;
    char *at = (char *) of + field->at;
    if (text.size)
        memcpy (at, text.data, text.size);
    at[text.size] = 0;
    return true;
}

bool
view_fields_decode (const view_field_t *list, void *of, unsigned level, mp_reader_t *reader)
{
    uint32_t count;
    uint64_t number;
    if (!mp_array (reader, &count) || count % 2)
        return false;
    const view_field_t *field = list;
    for (; count; count -= 2, field++) {
        if (!mp_uint (reader, &number) || number == 0)
            return false;
        while (field->number && field->number < number)
            field++;
        //  Defaults are left out: each view has exactly one encoding
        if (field->number != number || !s_read (field, of, reader) || !s_is_there (field, of, level))
            return false;
    }
    return true;
}
