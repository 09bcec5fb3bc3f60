//  input_settings.h: recognizes configuration files, which must be converted before they can be loaded.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_INPUT_SETTINGS_H_INCLUDED
#define ZGRID_INPUT_SETTINGS_H_INCLUDED

#include "base/buf.h"

typedef struct {
    const char *advice;          // What the file is, and what to do with the command
    const char *modules, *parse; // Python's imports, and its expression that reads standard input into a dict
} input_settings_t;

//  Examines the name and the beginning of a file. Returns NULL unless it is a single JSON object, a .env file
//  or a YAML mapping. With `expects_table`, text that is also a plausible table counts as one. Otherwise,
//  `is_certain` is set to false for such text.
const input_settings_t *
input_settings_detect (const char *path, bytes_t text, bool expects_table, bool *is_certain);

//  Appends a shell command that prints the file as JSON Lines. If `path` is NULL, it reads standard input.
void
input_settings_command (const input_settings_t *self, const char *path, buf_t *out);

#endif
