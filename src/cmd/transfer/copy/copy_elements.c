//  copy_elements: see copy_elements.h.
//  SPDX-License-Identifier: MPL-2.0
#include "copy_elements.h"

#include <inttypes.h>
#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/text/text.h"
#include "protocol/slot.h"
#include "protocol/wire.h"

#define TAG_LETTERS 6
#define TEMPORARY_MARK "}zgrid.partial."

const copy_type_info_t copy_types[COPY_TYPES] = {
    [COPY_STRING] = { "string", NULL, NULL, 0 },    [COPY_HASH] = { "hash", "HSCAN", "HSET", 2 },
    [COPY_LIST] = { "list", "LRANGE", "RPUSH", 1 }, [COPY_SET] = { "set", "SSCAN", "SADD", 1 },
    [COPY_ZSET] = { "zset", "ZSCAN", "ZADD", 2 },   [COPY_STREAM] = { "stream", "XRANGE", "XADD", 0 },
};

const copy_group_info_t copy_group_kinds[COPY_NO_GROUP] = {
    [COPY_COUNTERS] = { "counters", 3, "sni" },
    [COPY_GROUP] = { "group", 4, "ssir" },
    [COPY_CONSUMER] = { "consumer", 4, "sssn" },
    [COPY_PENDING] = { "pending", 6, "sssinn" },
};

copy_group_kind_t
copy_group_kind (bytes_t word)
{
    copy_group_kind_t kind = COPY_COUNTERS;
    while (kind < COPY_NO_GROUP && !bytes_is (word, copy_group_kinds[kind].name))
        kind++;
    return kind;
}

copy_type_t
copy_type_find (bytes_t name)
{
    for (copy_type_t type = COPY_HASH; type < COPY_TYPES; type++)
        if (bytes_is (name, copy_types[type].name))
            return type;
    return COPY_STRING;
}

bool
copy_element_next (bytes_t *elements, copy_element_t *element)
{
    if (elements->size == 0)
        return false;
    mp_reader_t reader = element->words = mp_of (*elements);
    if (!mp_raw (&reader, &element->encoded) || !mp_array (&element->words, &element->count))
        return false;
    *elements = bytes_after (*elements, element->encoded.size);
    return true;
}

bytes_t
copy_element_word (copy_element_t *element)
{
    bytes_t word;
    return mp_bytes (&element->words, &word) ? word : bytes_str ("");
}

void
copy_score_add (buf_t *out, double score)
{
    char text[32];
    //  Servers disagree about whether they keep the sign of zero
    score = score == 0 ? 0 : score;
    snprintf (text, sizeof text, "%.15g", score);
    if (strtod (text, NULL) != score)
        snprintf (text, sizeof text, "%.17g", score);
    wire_add_bytes (out, bytes_str (text));
}

bool
copy_score_parse (bytes_t text, double *score)
{
    char copy[64], *end;
    if (text.size == 0 || text.size >= sizeof copy)
        return false;
    memcpy (copy, text.data, text.size);
    copy[text.size] = 0;
    *score = strtod (copy, &end);
    return end == copy + text.size && !isnan (*score);
}

bool
copy_number_parse (bytes_t text, uint64_t *number)
{
    *number = 0;
    for (size_t at = 0; at < text.size; at++)
        if (!text_is_digit (text.data[at]) || ckd_mul (number, *number, 10)
            || ckd_add (number, *number, text.data[at] - '0'))
            return false;
    return text.size > 0;
}

bool
copy_stream_id_parse (bytes_t text, copy_stream_id_t *id)
{
    bytes_t ms = bytes_cut (&text, '-');
    return copy_number_parse (ms, &id->ms) && copy_number_parse (text, &id->sequence);
}

//  Idle times keep changing, and Redis 6 has no counters, so neither can be compared.
static bytes_t
s_comparable_part (copy_type_t type, copy_element_t element)
{
    copy_group_kind_t kind = type == COPY_STREAM ? copy_group_kind (copy_element_word (&element))
                                                 : COPY_NO_GROUP;
    if (kind == COPY_COUNTERS)
        return bytes_of (NULL, 0);
    if (kind != COPY_CONSUMER && kind != COPY_PENDING)
        return element.encoded;
    for (uint32_t at = 2; at < element.count; at++)
        (void) copy_element_word (&element);
    return bytes_of (element.encoded.data, (size_t) (element.words.at - element.encoded.data));
}

uint64_t
copy_elements_checksum (uint64_t checksum, const copy_entry_t *page)
{
    bool ordered = page->type == COPY_LIST || page->type == COPY_STREAM;
    bytes_t elements = page->value;
    checksum = page->continued ? checksum : 0;
    for (copy_element_t element; copy_element_next (&elements, &element);) {
        bytes_t part = s_comparable_part (page->type, element);
        if (part.size)
            checksum = (ordered ? hash_mix (checksum) : checksum) + hash_bytes (part);
    }
    return checksum;
}

//  The key itself cannot serve as the tag, because it may be empty, contain a brace or be too long.
void
copy_temporary_key (char temporary[COPY_TEMPORARY_KEY_MAX], bytes_t key, uint64_t random)
{
    uint32_t slot = slot_of_key (key);
    uint8_t tag[TAG_LETTERS];
    memset (tag, 'a', sizeof tag);
    while (slot_crc16 (tag, sizeof tag) % SLOT_COUNT != slot)
        for (size_t at = 0; at < sizeof tag && ++tag[at] > 'z'; at++)
            tag[at] = 'a';
    snprintf (temporary, COPY_TEMPORARY_KEY_MAX, "{%.*s" TEMPORARY_MARK "%016" PRIx64, TAG_LETTERS,
              (const char *) tag, random);
}

bool
copy_key_is_temporary (bytes_t key)
{
    return key.size == 1 + TAG_LETTERS + strlen (TEMPORARY_MARK) + 16 && *key.data == '{'
           && memcmp (key.data + 1 + TAG_LETTERS, TEMPORARY_MARK, strlen (TEMPORARY_MARK)) == 0;
}
