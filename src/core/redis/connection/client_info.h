//  client_info: what a client told about itself (CLIENT SETNAME, SETINFO), and its line in CLIENT LIST.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_INFO_H_INCLUDED
#define CLIENT_INFO_H_INCLUDED

#include "base/buf.h"

#define CLIENT_NAME_MAX 4096 // Bytes of a name: it is stored as long as the connection

typedef struct {
    buf_t name, library, library_version; // Empty: not set
} client_info_t;

//  One line of CLIENT LIST: the fields of Redis 7.0 and the two of 7.2.
typedef struct {
    uint64_t id;
    const char *address, *local;
    uint64_t age, idle; // Seconds
    char flags[8];      // Letters, such as P for subscribed; N if none applies
    int64_t redirect;   // As CLIENT GETREDIR
    uint32_t database;
    uint64_t channels, patterns, shards;
    int64_t queued; // Commands queued since MULTI; -1: not in a transaction
    uint64_t input, input_free, output, memory;
    const char *command; // In lower case; "": none
    const char *user;
    unsigned protocol;
} client_line_t;

//  Resets all fields.
void
    client_info_clear (client_info_t *self);

//  Sets the name; an empty one removes it. Returns NULL, or Redis's error text.
const char *
    client_info_name (client_info_t *self, bytes_t name);

//  Checks a name without setting it. Returns NULL, or the error text.
const char *
    client_info_check (bytes_t name);

//  The same for CLIENT SETINFO: `what` is "lib-name" or "lib-ver".
const char *
    client_info_library (client_info_t *self, bytes_t text, const char *what);

//  Appends the line, with its line end.
void
    client_info_line (const client_info_t *self, const client_line_t *line, buf_t *out);

#endif
