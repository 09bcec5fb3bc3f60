//  script: recognises the usual lock scripts (script.def) by their text. Operations of the cluster do what
//  the script would, also where Lua is not built in.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SCRIPT_H_INCLUDED
#define SCRIPT_H_INCLUDED

#include "base/bytes.h"

//  Condition for all keys.
typedef enum {
    SCRIPT_EQUAL, // The value equals ARGV[1]
    SCRIPT_OWN,   // Keys with a value other than ARGV[1] are skipped
    SCRIPT_ABSENT // The key does not exist
} script_check_t;

//  Change applied to each key.
typedef enum {
    SCRIPT_DELETE,
    SCRIPT_EXPIRE,  // In ARGV[2] seconds
    SCRIPT_PEXPIRE, // In ARGV[2] milliseconds
    SCRIPT_ADD,     // ARGV[2] milliseconds added to the TTL; a key without TTL fails the check
    SCRIPT_PROLONG, // The same if ARGV[3] is "0", otherwise in ARGV[2] milliseconds
    SCRIPT_SET      // ARGV[1] for ARGV[2] milliseconds
} script_change_t;

//  Reply. If the check fails it is 0, or nil with SCRIPT_ABSENT and SCRIPT_STATUS.
typedef enum {
    SCRIPT_ONE,   // 1
    SCRIPT_COUNT, // Number of changed keys
    SCRIPT_STATUS // OK
} script_answer_t;

typedef struct {
    const char *name; // For doc/reference/redis.md
    script_check_t check;
    script_change_t change;
    script_answer_t answer;
    const char *text;
} script_t;

//  NULL: unknown script. Whitespace, comments, kinds of quotes, semicolons and case are ignored.
const script_t *
    script_find (bytes_t text);

#endif
