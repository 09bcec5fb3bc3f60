//  data_dir: the data directory that zgridd uses if none is configured.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DATA_DIR_H_INCLUDED
#define DATA_DIR_H_INCLUDED

#include <stddef.h>

constexpr size_t DATA_DIR_MAX = 320;

//  Writes a name such as zgrid-127.0.0.1-3320 for a node with these listen addresses. It comes from the peer
//  address only if there is no client address. The name is empty if the address changes with each start,
//  since the next start could not find the directory.
void
data_dir_name (const char *client, const char *peer, char name[DATA_DIR_MAX]);

//  Prints the field of the ready line. Spaces, control characters, = and % are percent-encoded.
void
data_dir_print (const char *path);

#endif
