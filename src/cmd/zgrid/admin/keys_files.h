//  keys_files: file operations that the subcommands of `zgrid keys` share. On failure, they return false
//  with the reason in `why`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_KEYS_FILES_H_INCLUDED
#define ZGRID_KEYS_FILES_H_INCLUDED

#include "cmd/zgrid/command_line/context.h"

#define KEYS_CONFIG_DIR "/etc/zgrid"

bool
keys_path (buf_t *why, char path[PATH_ROOM], const char *directory, const char *name, const char *ending);

//  Creates a secret file for the members. If root creates it, the zgrid group can read it, because the
//  systemd service runs as that user.
bool
keys_create_shared (buf_t *why, const char *path, bytes_t text);

//  Every command calls this before it replaces a secret. It does nothing if the file does not exist.
bool
keys_keep_copy (const tool_t *self, buf_t *why, const char *path);

#endif
