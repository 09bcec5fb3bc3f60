//  settings_assign: the types and ranges of settings; converts a text into a value, and checks it.
//  SPDX-License-Identifier: MPL-2.0
#include "settings_impl.h"

#include <assert.h>
#include <inttypes.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "base/text/quantity.h"
#include "base/text/text.h"
#include "base/text/utf8.h"

const setting_info_t settings_infos[SETTING_LIMIT] = {
#define SETTING(section, name, scope, type, standard, min, max, unit, purpose)                               \
    [SETTING_##section##_##name] = {                                                                         \
        #section, #name,  #section "." #name, SCOPE_##scope, SETTING_TYPE_##type, standard, min, max,        \
        unit,     purpose                                                                                    \
    },
#include "setting.def"
#undef SETTING
};

setting_scope_t
settings_scope (setting_t id)
{
    return settings_infos[id].scope;
}

//  Parses a number with the setting's unit.
static quantity_kind_t
s_kind (const char *unit)
{
    return strcmp (unit, "bytes") == 0          ? QUANTITY_BYTES
           : strcmp (unit, "milliseconds") == 0 ? QUANTITY_MS
           : strcmp (unit, "microseconds") == 0 ? QUANTITY_US
                                                : QUANTITY_COUNT;
}

static int
s_assign_uint (settings_t *self, setting_t id, const char *value, buf_t *why)
{
    static const char *const wrongs[] = { [QUANTITY_OK] = "out of range",
                                          [QUANTITY_NO_NUMBER] = "not a number",
                                          [QUANTITY_NO_UNIT] = "in an unknown unit",
                                          [QUANTITY_NOT_WHOLE] = "not an integer",
                                          [QUANTITY_TOO_LARGE] = "out of range" };
    const setting_info_t *info = &settings_infos[id];
    quantity_kind_t kind = s_kind (info->unit);
    uint64_t number = 0;
    quantity_status_t status = quantity_read (bytes_str (value), kind, &number);
    if (status == QUANTITY_OK && number >= info->min && number <= info->max) {
        self->numbers[id] = number;
        return ZGRID_OK;
    }
    if (status == QUANTITY_NO_NUMBER && value[strspn (value, " ")] == '-')
        status = QUANTITY_TOO_LARGE; // Or too small
    text_printf (why, "%s: ", info->full);
    text_quote (why, bytes_str (value));
    text_printf (why, " is %s; expected %" PRIu64 " to %" PRIu64 " %s", wrongs[status], info->min, info->max,
                 info->unit);
    if (kind != QUANTITY_COUNT)
        text_printf (why, " (allowed suffixes: %s)", quantity_units (kind));
    return ZGRID_MALFORMED;
}

//  Compares words, ignoring case.
static bool
s_is_among (const char *const *words, size_t count, const char *value)
{
    for (size_t at = 0; at < count; at++)
        if (text_same (bytes_str (words[at]), bytes_str (value)))
            return true;
    return false;
}

static int
s_assign_bool (settings_t *self, setting_t id, const char *value, buf_t *why)
{
    static const char *const yeses[] = { "true", "1", "yes", "on" }, *const nos[] = { "false", "0", "no",
                                                                                      "off" };
    bool yes = s_is_among (yeses, sizeof yeses / sizeof yeses[0], value);
    bool no = s_is_among (nos, sizeof nos / sizeof nos[0], value);
    if (yes || no) {
        self->numbers[id] = yes;
        return ZGRID_OK;
    }
    text_printf (why, "%s: ", settings_infos[id].full);
    text_quote (why, bytes_str (value));
    text_printf (why, " is invalid; expected true or false");
    return ZGRID_MALFORMED;
}

static int
s_store (settings_t *self, setting_t id, const char *value)
{
    char *text = mem_text (value); // Before the old one is freed: value may point to it
    if (!text)
        return ZGRID_NOMEM;
    mem_free (self->texts[id]);
    self->texts[id] = text;
    return ZGRID_OK;
}

//  Removes spaces around addresses and after the commas of a list, which sockets do not accept.
static void
s_tidy (char *text)
{
    char *to = text;
    for (const char *at = text; *at; at++) {
        char next = at[strspn (at, " \t")];
        bool inside = to > text && to[-1] != ',' && next && next != ',';
        if ((*at != ' ' && *at != '\t') || inside)
            *to++ = *at;
    }
    *to = 0;
}

//  A setting's unit tells whether it is an address.
static bool
s_is_address (const setting_info_t *info)
{
    return strstr (info->unit, "endpoint") || strcmp (info->unit, "host") == 0;
}

static int
s_assign_text (settings_t *self, setting_t id, const char *value, buf_t *why)
{
    const setting_info_t *info = &settings_infos[id];
    size_t size = strlen (value);
    if (size < info->min || size > info->max) {
        text_printf (why, "%s: ", info->full);
        text_quote (why, bytes_str (value));
        text_printf (why, " is %zu bytes long; expected %" PRIu64 " to %" PRIu64, size, info->min, info->max);
        return ZGRID_MALFORMED;
    }
    //  Refuses what the file format cannot represent
    const uint8_t *bytes = (const uint8_t *) value;
    for (size_t at = 0; at < size;) {
        size_t sequence = utf8_sequence (bytes + at, size - at);
        if (sequence == 0 || bytes[at] < 0x20 || bytes[at] == 0x7f) {
            text_printf (why, "%s: invalid byte 0x%02x%s", info->full, (unsigned) bytes[at],
                         bytes[at] == '\r' ? " (a Windows line ending)" : "");
            return ZGRID_MALFORMED;
        }
        at += sequence;
    }
    if (strchr (value, '"') && strchr (value, '\'')) {
        text_printf (why, "%s: a value cannot contain both single and double quotes", info->full);
        return ZGRID_MALFORMED;
    }
    bool nowhere = id == SETTING_node_client && text_same (bytes_str (value), bytes_str ("none"));
    int rc = s_store (self, id, nowhere ? "none" : value);
    if (rc == ZGRID_OK && s_is_address (info))
        s_tidy (self->texts[id]);
    return rc;
}

//  Returns the next word of a list. False: its end.
static bool
s_next_word (const char **list, bytes_t *word)
{
    const char *start = *list + strspn (*list, " ");
    size_t size = strcspn (start, " ");
    *list = start + size;
    *word = bytes_of (start, size);
    return size > 0;
}

static int
s_assign_choice (settings_t *self, setting_t id, const char *value, buf_t *why)
{
    const setting_info_t *info = &settings_infos[id];
    const char *list = info->unit;
    bytes_t word;
    while (s_next_word (&list, &word))
        if (text_same (word, bytes_str (value))) {
            char own[64] = "";
            assert (word.size < sizeof own);
            memcpy (own, word.data, word.size);
            return s_store (self, id, own);
        }
    text_printf (why, "%s: ", info->full);
    text_quote (why, bytes_str (value));
    text_printf (why, " is invalid; expected one of");
    list = info->unit;
    for (const char *before = " "; s_next_word (&list, &word); before = ", ")
        text_printf (why, "%s%.*s", before, (int) word.size, (const char *) word.data);
    return ZGRID_MALFORMED;
}

int
settings_assign (settings_t *self, setting_t id, const char *value, buf_t *why)
{
    assert (self && id < SETTING_LIMIT && value);
    if (settings_reject_removed (settings_infos[id].full, value, why))
        return ZGRID_MALFORMED;
    self->assigned[id] = true;
    self->configured[id] = true;
    switch (settings_infos[id].type) {
        case SETTING_TYPE_UINT:
            return s_assign_uint (self, id, value, why);
        case SETTING_TYPE_BOOL:
            return s_assign_bool (self, id, value, why);
        case SETTING_TYPE_TEXT:
            return s_assign_text (self, id, value, why);
        case SETTING_TYPE_CHOICE:
            return s_assign_choice (self, id, value, why);
    }
    assert (!"a type that is not in the list");
    return ZGRID_MALFORMED;
}
