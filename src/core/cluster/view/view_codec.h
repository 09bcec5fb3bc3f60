//  view_codec: the parts of a view's encoding, for view_delta.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VIEW_CODEC_H_INCLUDED
#define VIEW_CODEC_H_INCLUDED

#include "view.h"

#define VIEW_HEAD_FIELDS 15 // Before the lists of members, partitions and maps; cluster and version first
#define VIEW_LISTS 3
#define VIEW_HEAD_LEVEL 13  // The place of the level

//  Records why decoding has failed, and returns false.
static inline bool
view_invalid (const char **why, const char *text)
{
    *why = text;
    return false;
}

//  The fields of the head, one after the other, without an array around them.
void
    view_head_encode (const view_t *self, buf_t *out);
bool
    view_head_decode (view_t *self, mp_reader_t *reader, const char **why);

//  A row of the table: refers to members by their index in that view's list. Decoding accepts only members
//  that hold data, each once.
void
    part_encode (const view_t *self, const part_t *part, buf_t *out);
bool
    part_decode (const view_t *self, part_t *part, mp_reader_t *reader);

void
    map_encode (const map_settings_t *self, unsigned level, buf_t *out);
bool
    map_decode (mp_reader_t *reader, unsigned level, map_settings_t *map);

#endif
