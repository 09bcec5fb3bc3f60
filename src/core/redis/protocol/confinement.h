//  confinement: proves from a script's text that it uses only the keys that it declares. Such scripts need
//  not wait for each other in a pipeline if their partitions differ (ADR 72).
//  SPDX-License-Identifier: MPL-2.0
#ifndef CONFINEMENT_H_INCLUDED
#define CONFINEMENT_H_INCLUDED

#include "base/buf.h"

//  True if every call has the form `redis.call('COMMAND', KEYS[1], …)` with a command on one key. A variable
//  from `local key = KEYS[1]` may stand in for the key. Any other use of `redis`, `KEYS` or such a variable
//  fails the proof, even in a comment or string.
bool
    script_is_confined (bytes_t text);

//  Guesses from the commands that the script names. A wrong guess only costs time.
bool
script_seems_read_only (bytes_t text);

//  False if every call names its command in a literal string, and command_may_add is false for all of them.
//  The usual script that releases a lock is of that kind.
bool
script_may_add (bytes_t text);

#endif
