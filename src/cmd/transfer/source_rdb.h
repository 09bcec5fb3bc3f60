//  source_rdb: serves an RDB or append-only file to `zgrid import`. The format changes with every major
//  release of Redis and Valkey, so an installed server reads it. That server gets a copy of the file in a
//  private directory, and listens only on a Unix socket there. Both disappear however this process ends.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SOURCE_RDB_H_INCLUDED
#define ZGRID_SOURCE_RDB_H_INCLUDED

#include "cmd/transfer/copy/copy_error.h"

typedef struct source_rdb source_rdb_t;

//  Returns true if the operand of `zgrid import` names a file instead of a server.
bool
source_rdb_is_file (const char *operand);

//  Starts the server, and waits until it has loaded the file. Returns NULL on failure. Call it from the main
//  thread, because the server ends with the calling thread.
source_rdb_t *
source_rdb_new (const char *path, copy_error_t *error);
void
source_rdb_destroy (source_rdb_t **self_p);

const char *
source_rdb_socket (const source_rdb_t *self);

#endif
