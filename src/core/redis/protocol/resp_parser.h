//  resp_parser: parses requests of Redis clients (RESP, "Redis serialization protocol specification",
//  sections "Sending commands to a Redis server" and "Inline commands"). Input may be split anywhere; no byte
//  is parsed twice.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESP_PARSER_H_INCLUDED
#define RESP_PARSER_H_INCLUDED

#include "base/buf.h"

#define RESP_INLINE_MAX 65536   // Bytes of an inline command, or of a line with a count or size
#define RESP_ARGS_MAX 1048576   // Arguments of one command
#define RESP_NOAUTH_ARGS_MAX 10 // The same before AUTH, as in Redis
#define RESP_NOAUTH_BULK_MAX 16384

//  Before AUTH, RESP_NOAUTH_ARGS_MAX and RESP_NOAUTH_BULK_MAX apply; errors then say "unauthenticated".
typedef struct {
    uint64_t bulk_max;    // Bytes of one argument
    uint64_t request_max; // Bytes of a whole command
    uint32_t args_max;    // At most RESP_ARGS_MAX
} resp_limits_t;

typedef struct resp resp_t;

//  NULL if out of memory. The caller owns it. The limits are read for each command and must live as long.
resp_t *
    resp_new (const resp_limits_t *limits);
//  Accepts NULL.
void
    resp_destroy (resp_t **self_p);

typedef enum {
    RESP_MORE,    // Incomplete
    RESP_COMMAND, // See resp_args; an empty command (count 0) gets no reply
    RESP_BAD,     // Malformed: send resp_error, then close the connection
    RESP_HOSTILE, // "POST" or "Host:", an HTTP request: close the connection without a reply
    RESP_NOMEM    // Close the connection
} resp_step_t;

//  Parses the next command at the beginning of `input`, which may only have grown since RESP_MORE. *used: the
//  bytes consumed, set only with RESP_COMMAND; arguments point into `input` and are valid as long as these
//  bytes stay in place.
resp_step_t
    resp_next (resp_t *self, bytes_t input, size_t *used);

//  Arguments of the parsed command; valid until the next call. Quoted words of an inline command are in the
//  parser's own memory, all others in `input`.
const bytes_t *
    resp_args (const resp_t *self, uint32_t *count);

//  Redis's error text, without "-" and line end: "ERR Protocol error: …".
bytes_t
    resp_error (const resp_t *self);

//  Minimum number of bytes missing from the command, to size a buffer. 0: unknown.
uint64_t
    resp_wanted (const resp_t *self);

#endif
