//  resp_writer: writes replies to Redis clients in RESP2 or RESP3 (Redis serialization protocol
//  specification). Types that RESP2 lacks are converted as in Redis 7.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESP_WRITER_H_INCLUDED
#define RESP_WRITER_H_INCLUDED

#include "base/buf.h"

//  The error of Redis for a lack of memory. Clients match its text.
#define REDIS_OOM "OOM command not allowed when used memory > 'maxmemory'."
#define REDIS_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"

typedef struct {
    buf_t *out;
    unsigned protocol; // 2 or 3
} resp_writer_t;

//  +text and -text; line ends become spaces. An error begins with its code ("ERR …").
void
resp_write_status (resp_writer_t writer, const char *text);
void
resp_write_error (resp_writer_t writer, const char *text);
void
resp_write_error_bytes (resp_writer_t writer, bytes_t text);
//  Truncated to 1,023 bytes.
__attribute__ ((format (printf, 2, 3))) void
resp_write_errorf (resp_writer_t writer, const char *format, ...);
void
resp_write_int (resp_writer_t writer, int64_t number);
void
resp_write_bulk (resp_writer_t writer, bytes_t bytes);
void
resp_write_text (resp_writer_t writer, const char *text); // A bulk
//  RESP2: $-1. Of an array: *-1. RESP3: _ for both.
void
resp_write_nil (resp_writer_t writer);
void
resp_write_nil_array (resp_writer_t writer);
//  RESP2: 1 and 0
void
resp_write_bool (resp_writer_t writer, bool yes);
//  Seventeen digits, as in Redis 7. RESP2: a bulk
void
resp_write_double (resp_writer_t writer, double number);
//  A bulk in RESP2. Line ends become spaces.
void
resp_write_big_number (resp_writer_t writer, bytes_t digits);
//  A bulk in RESP2. format: three letters, "txt" or "mkd"
void
resp_write_verbatim (resp_writer_t writer, const char *format, bytes_t text);
//  Headers: `count` elements follow; for a map, `pairs` pairs (RESP2: an array of twice as many)
void
resp_write_array (resp_writer_t writer, uint64_t count);
void
resp_write_map (resp_writer_t writer, uint64_t pairs);
void
resp_write_set (resp_writer_t writer, uint64_t count);
//  RESP2: an array
void
resp_write_push (resp_writer_t writer, uint64_t count);

#endif
