//  interpreter: what the gateway needs of a language for scripts. The core has none:
//  actors/redis/lua_machine.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INTERPRETER_H_INCLUDED
#define INTERPRETER_H_INCLUDED

#include "base/buf.h"

#define SCRIPT_KILLED "ERR Script killed by user with SCRIPT KILL, or because the server is stopping"
#define SCRIPT_LATE "ERR Script killed: it ran longer than gateway.script_time allows"

//  What applies to a script on the thread for long ones. Others have zeros.
typedef struct {
    bool renews_steps;      // Each command restarts the count of instructions
    uint64_t memory_max;    // The replies of commands raise the limit on memory up to this
    uint64_t until;         // In nanoseconds of the monotonic clock
    _Atomic bool is_killed; // Set by the gateway's thread
    const _Atomic bool *is_stopping;
} script_allowance_t;

//  One run of a script.
typedef struct {
    bytes_t text;
    const char *id;             // The SHA-1 of the text, for errors
    const bytes_t *keys, *argv; // KEYS and ARGV
    uint32_t keys_count, argv_count;
    unsigned protocol;  // Of the reply
    uint32_t seed;      // Of random numbers
    uint64_t steps;     // Most instructions
    uint64_t reply_max; // Most bytes of the reply
    bool may_relay;     // It may end with SCRIPT_AGAIN
    void *arg;
    //  redis.call: executes a command. *reply: in RESP, valid until the next call. False: the script must end
    //  at once, because its result would be of no use.
    bool (*call) (void *arg, const bytes_t *args, uint32_t count, bytes_t *reply);
    //  True: the result is of no use already. The script goes on for a while, to show what else it needs.
    const bool *lacks;
    //  redis.acl_check_cmd: returns NULL, or an error text if the command is invalid.
    const char *(*permits) (void *arg, const bytes_t *args, uint32_t count, bool *allowed);
    //  redis.setresp: the protocol of these replies, 2 or 3.
    void (*speak) (void *arg, unsigned protocol);
    //  redis.log: level 0 (debug) to 3 (warning). NULL: there is no log.
    void (*log) (void *arg, unsigned level, bytes_t text);
    //  Returns the bytes that the commands have stored or copied so far, for which the script gets extra
    //  time. May be NULL.
    uint64_t (*stored_bytes) (void *arg);
    const script_allowance_t *allowance; // May be NULL
} script_run_t;

typedef enum {
    SCRIPT_ENDED, // Its result, or its error, is the reply
    SCRIPT_LEFT,  // `call` has ended it
    SCRIPT_AGAIN, // It reads a reply that was to bypass the interpreter, and must run without may_relay
    SCRIPT_LONG,  // More instructions than allowed, or probably so; the reply is the error
    SCRIPT_LARGE  // More memory than allowed; the same
} script_end_t;

typedef struct interpreter_port {
    //  memory: most bytes that scripts may use. NULL: out of memory.
    void *(*create) (uint64_t memory);
    void (*destroy) (void **machine_p); // Accepts NULL
    //  False: the text is no program, and `why` says where. A text that is too large to check quickly passes.
    bool (*compile) (void *machine, bytes_t text, const char *id, buf_t *why);
    //  Adds the reply in RESP.
    script_end_t (*run) (void *machine, const script_run_t *run, buf_t *reply);
    //  Makes every machine drop its compiled scripts at its next use. Any thread may call it. May be NULL.
    void (*flush) (void);
} interpreter_port_t;

#endif
