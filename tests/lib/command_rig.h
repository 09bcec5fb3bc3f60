//  command_rig: runs commands on collections in a rig, and shows their results as text.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COMMAND_RIG_H_INCLUDED
#define COMMAND_RIG_H_INCLUDED

#include "rig.h"

//  Sends a line such as "LPUSH key a b" to map "m", as a QUERY or an UPDATE. The word "a*500" stands for 500
//  times that letter.
answer_t
rig_command (rig_t *rig, const char *format, ...) __attribute__ ((format (printf, 2, 3)));
//  Makes that request without sending it. It points into the line, and is valid until the next call.
rig_request_t
rig_command_request (char *line);
//  Returns text such as "[a [b 1.5] nil]", or the name of the status. It is valid until the next call.
const char *
answer_text (answer_t answer);
//  The number of nodes, leases and garbage lists in the companion of map "m".
uint64_t
rig_companion_entries (rig_t *rig);

#define RIG_EXPECT(rig, expected, ...)                                                                       \
    ck_assert_str_eq (answer_text (rig_command (rig, __VA_ARGS__)), expected)

#endif
