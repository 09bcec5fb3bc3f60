//  quantity: see quantity.h.
//  SPDX-License-Identifier: MPL-2.0
#include "quantity.h"

#include <stdbool.h>
#include <stdckdint.h>
#include <stdio.h>

#include "text.h"

typedef struct {
    const char *name; // In lower case, except those that are printed
    uint64_t factor;
    bool shown; // Used by quantity_print
} unit_t;

static const unit_t s_counts[] = {
    { "K", 1000, true }, { "M", 1000000, true }, { "G", 1000000000, true }, { "T", 1000000000000, true }
};

static const unit_t s_bytes[] = { { "B", 1, false },
                                  { "K", UINT64_C (1) << 10, true },
                                  { "M", UINT64_C (1) << 20, true },
                                  { "G", UINT64_C (1) << 30, true },
                                  { "T", UINT64_C (1) << 40, true },
                                  { "KB", UINT64_C (1) << 10, false },
                                  { "MB", UINT64_C (1) << 20, false },
                                  { "GB", UINT64_C (1) << 30, false },
                                  { "TB", UINT64_C (1) << 40, false },
                                  { "Ki", UINT64_C (1) << 10, false }, // As Kubernetes writes them
                                  { "Mi", UINT64_C (1) << 20, false },
                                  { "Gi", UINT64_C (1) << 30, false },
                                  { "Ti", UINT64_C (1) << 40, false },
                                  { "KiB", UINT64_C (1) << 10, false },
                                  { "MiB", UINT64_C (1) << 20, false },
                                  { "GiB", UINT64_C (1) << 30, false },
                                  { "TiB", UINT64_C (1) << 40, false } };

//  In microseconds; QUANTITY_MS starts with the second
static const unit_t s_times[] = { { "us", 1, true },
                                  { "ms", 1000, true },
                                  { "s", 1000000, true },
                                  { "m", 60000000, true },
                                  { "h", UINT64_C (3600000000), true },
                                  { "d", UINT64_C (86400000000), true },
                                  { "msec", 1000, false },
                                  { "sec", 1000000, false },
                                  { "secs", 1000000, false },
                                  { "second", 1000000, false },
                                  { "seconds", 1000000, false },
                                  { "min", 60000000, false },
                                  { "mins", 60000000, false },
                                  { "minute", 60000000, false },
                                  { "minutes", 60000000, false },
                                  { "hour", UINT64_C (3600000000), false },
                                  { "hours", UINT64_C (3600000000), false },
                                  { "day", UINT64_C (86400000000), false },
                                  { "days", UINT64_C (86400000000), false } };

#define COUNT_OF(list) (sizeof (list) / sizeof (list)[0])

typedef struct {
    const unit_t *units;
    size_t count;
    uint64_t base; // Unit of the factors
    const char *names;
} kind_t;

static const kind_t s_kinds[] = {
    [QUANTITY_COUNT] = { s_counts, COUNT_OF (s_counts), 1, "K, M, G or T" },
    [QUANTITY_BYTES] = { s_bytes, COUNT_OF (s_bytes), 1, "K, M, G or T, in powers of 1,024" },
    [QUANTITY_MS] = { s_times + 1, COUNT_OF (s_times) - 1, 1000, "ms, s, m, h or d" },
    [QUANTITY_US] = { s_times, COUNT_OF (s_times), 1, "us, ms, s, m, h or d" }
};

//  0: unknown unit.
static uint64_t
s_factor (const kind_t *kind, bytes_t word)
{
    if (word.size == 0)
        return 1;
    //  It could mean months or minutes
    if (kind->units != s_counts && kind->units != s_bytes && word.size == 1 && word.data[0] == 'M')
        return 0;
    for (size_t at = 0; at < kind->count; at++)
        if (text_is (word, kind->units[at].name))
            return kind->units[at].factor / kind->base;
    return 0;
}

static bool
s_is_digit (bytes_t text, size_t at)
{
    return at < text.size && text.data[at] >= '0' && text.data[at] <= '9';
}

//  Parses a fraction such as ".25": *part of *whole. False: a point without digits, or too many digits.
static bool
s_fraction (bytes_t text, size_t *at, uint64_t *part, uint64_t *whole)
{
    *part = 0;
    *whole = 1;
    if (*at == text.size || text.data[*at] != '.')
        return true;
    size_t begin = ++*at;
    for (; s_is_digit (text, *at); ++*at) {
        if (*at - begin == 15)
            return false;
        *part = *part * 10 + (uint64_t) (text.data[*at] - '0');
        *whole *= 10;
    }
    return *at > begin;
}

quantity_status_t
quantity_read (bytes_t text, quantity_kind_t kind, uint64_t *value)
{
    text = text_trim (text);
    size_t at = 0;
    uint64_t number = 0, part, whole, rest;
    bool too_large = false;
    for (; s_is_digit (text, at); at++)
        too_large |= ckd_mul (&number, number, UINT64_C (10))
                     || ckd_add (&number, number, (uint64_t) (text.data[at] - '0'));
    if (at == 0 || !s_fraction (text, &at, &part, &whole))
        return QUANTITY_NO_NUMBER;
    bytes_t unit = text_trim (bytes_of (text.data + at, text.size - at));
    for (size_t letter = 0; letter < unit.size; letter++)
        if (text_lower (unit.data[letter]) < 'a' || text_lower (unit.data[letter]) > 'z')
            return QUANTITY_NO_NUMBER;
    uint64_t factor = s_factor (&s_kinds[kind], unit);
    if (factor == 0)
        return QUANTITY_NO_UNIT;
    too_large |= ckd_mul (&number, number, factor);
    if (too_large || ckd_mul (&rest, part, factor))
        return QUANTITY_TOO_LARGE;
    if (rest % whole)
        return QUANTITY_NOT_WHOLE;
    if (ckd_add (&number, number, rest / whole))
        return QUANTITY_TOO_LARGE;
    *value = number;
    return QUANTITY_OK;
}

const char *
quantity_units (quantity_kind_t kind)
{
    return s_kinds[kind].names;
}

const char *
quantity_print (uint64_t value, quantity_kind_t kind, char text[QUANTITY_TEXT_MAX])
{
    const kind_t *self = &s_kinds[kind];
    const char *unit = "";
    uint64_t factor = 0;
    for (size_t at = 0; at < self->count; at++) {
        uint64_t own = self->units[at].factor / self->base;
        if (self->units[at].shown && own > factor && value % own == 0) {
            unit = self->units[at].name;
            factor = own;
        }
    }
    snprintf (text, QUANTITY_TEXT_MAX, "%llu%s", (unsigned long long) (factor ? value / factor : value),
              unit);
    return text;
}
