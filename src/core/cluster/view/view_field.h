//  view_field: the numbered fields of views, members and maps, as an extensible list: [number, value,
//  number, value…], ordered by number. Defaults are left out.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VIEW_FIELD_H_INCLUDED
#define VIEW_FIELD_H_INCLUDED

#include "base/buf.h"
#include "base/msgpack_reader.h"

typedef enum { FIELD_NUMBER, FIELD_TEXT } view_field_kind_t;

//  A field of a struct. A list of them ends with number 0.
typedef struct {
    uint8_t number, level;
    view_field_kind_t kind;
    size_t at, size;             // In the struct
    uint64_t least, most, usual; // TEXT: most is in bytes, and "" is usual
} view_field_t;

extern const view_field_t view_fields[], member_fields[];
extern const view_field_t *const map_fields;

//  Adds the list of the fields that a cluster of that level has.
void
    view_fields_encode (const view_field_t *list, const void *of, unsigned level, buf_t *out);

//  Reads one; missing fields get their default. False: malformed, out of range, or of a later level.
bool
    view_fields_decode (const view_field_t *list, void *of, unsigned level, mp_reader_t *reader);

#endif
