//  copy_elements: the elements of a hash, list, set, sorted set or stream, as the value of a copy_entry_t.
//
//  The value is a series of MessagePack arrays of bin, one for each element: [field, value] for a hash,
//  [value] for a list or set, [member, score] for a sorted set, and [ID, field, value, ...] for a stream.
//  After its entries, a stream has [ID], which is the last ID that it has generated. If it has consumer
//  groups, the arguments of XRESTORE follow:
//
//      ["counters", entries added, highest deleted ID]
//      ["group", name, last delivered ID, entries read or -1]
//      ["consumer", group, name, idle milliseconds]
//      ["pending", group, consumer, ID, deliveries, idle milliseconds]
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPY_ELEMENTS_H_INCLUDED
#define COPY_ELEMENTS_H_INCLUDED

#include "base/msgpack_reader.h"
#include "copy_batch.h"

typedef struct {
    const char *name;  // As TYPE returns it
    const char *read;  // The command that reads a page
    const char *write; // The command that adds elements
    uint32_t words;    // In each element, or 0 if that varies
} copy_type_info_t;

extern const copy_type_info_t copy_types[COPY_TYPES];

//  Returns COPY_STRING unless the name is that of a collection type.
copy_type_t
    copy_type_find (bytes_t name);

typedef struct {
    uint32_t count;
    mp_reader_t words;
    bytes_t encoded;
} copy_element_t;

//  Removes the first element. Returns false if there is none.
bool
    copy_element_next (bytes_t *elements, copy_element_t *element);

//  Returns the element's next word.
bytes_t
    copy_element_word (copy_element_t *element);

typedef enum { COPY_COUNTERS, COPY_GROUP, COPY_CONSUMER, COPY_PENDING, COPY_NO_GROUP } copy_group_kind_t;

typedef struct {
    const char *name;
    uint32_t words;
    const char *types; // Of the words: s for a string, i for an ID, n for a count, and r for a count or -1
} copy_group_info_t;

extern const copy_group_info_t copy_group_kinds[COPY_NO_GROUP];

//  Classifies an element of a stream by its first word.
copy_group_kind_t
    copy_group_kind (bytes_t word);

//  Appends a score in a form that does not depend on who has printed it. It must not be NaN.
void
    copy_score_add (buf_t *out, double score);

//  Returns false unless the text is a number or an infinity.
bool
    copy_score_parse (bytes_t text, double *score);

//  Returns false unless the text is an unsigned decimal number of 64 bits.
bool
    copy_number_parse (bytes_t text, uint64_t *number);

typedef struct {
    uint64_t ms, sequence;
} copy_stream_id_t;

//  Returns false unless the text is a complete ID, such as 1700000000000-0.
bool
    copy_stream_id_parse (bytes_t text, copy_stream_id_t *id);

static inline bool
copy_stream_id_is_less (copy_stream_id_t a, copy_stream_id_t b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.sequence < b.sequence);
}

//  Returns the checksum of a collection up to and including this page, given that of the earlier pages. It
//  does not depend on how the elements are divided into pages, nor on their order in an unordered type.
uint64_t
    copy_elements_checksum (uint64_t checksum, const copy_entry_t *page);

//  The keys under which collections are built are in the same hash slot as their final keys, so that renaming
//  them is cheap.
#define COPY_TEMPORARY_KEY_MAX 48
void
    copy_temporary_key (char temporary[COPY_TEMPORARY_KEY_MAX], bytes_t key, uint64_t random);
bool
    copy_key_is_temporary (bytes_t key);

#endif
