//  tamper: changes one item of a MessagePack value, and keeps the encoding valid, so that the change gets
//  past the decoder. Byte strings that hold MessagePack themselves, such as views, are entered too.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TAMPER_H_INCLUDED
#define TAMPER_H_INCLUDED

#include "base/buf.h"

typedef enum {
    //  For integers
    EDIT_SET,
    EDIT_ADD, // The sum wraps, so this subtracts too
    //  For byte strings, at `offset`. Numbers in them are little-endian.
    EDIT_SET8,
    EDIT_SET32,
    EDIT_SET64,
    EDIT_ADD8,
    EDIT_CUT,
    EDIT_GROW, // Inserts value % EDIT_GROW_MAX bytes
    //  For any item
    EDIT_DROP,
    EDIT_TWICE,
    EDIT_REPLACE, // By nil, an integer, an empty string or an empty array
    EDIT_KINDS
} edit_kind_t;

#define EDIT_GROW_MAX 600

extern const char *const edit_names[EDIT_KINDS];

//  `item` counts only the items that this kind applies to. It wraps around, as does `offset`.
typedef struct {
    edit_kind_t kind;
    uint64_t item, value, offset;
} edit_t;

//  Appends a changed copy of valid MessagePack.
void
tamper (bytes_t encoded, const edit_t *edit, buf_t *out);

//  Returns a pseudorandom number below `bound`, or of any size if that is 0.
uint64_t
tamper_random (uint64_t *state, uint64_t bound);

//  Returns an edit that prefers small numbers and those near a power of two.
edit_t
tamper_random_edit (uint64_t *state);

#endif
