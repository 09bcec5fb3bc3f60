//  kept_note: tells the user of an export that it omits kept entries and owned tables.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_KEPT_NOTE_H_INCLUDED
#define ZGRID_KEPT_NOTE_H_INCLUDED

#include "cmd/zgrid/command_line/commands.h"

//  Prints nothing if the map has none. The tool's client must skip kept entries.
void
kept_note_print (const tool_t *tool, const char *map);

#endif
