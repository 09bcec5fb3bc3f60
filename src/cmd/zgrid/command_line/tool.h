//  tool.h: shared by the files of the command-line tool.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_TOOL_H_INCLUDED
#define ZGRID_TOOL_H_INCLUDED

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>
#include <zgrid.h>

#include "cmd/zgrid/terminal/terminal.h"

//  4 is unused
enum {
    EXIT_DONE = 0,
    EXIT_NO = 1,          // The answer is no: not found, a condition failed
    EXIT_USAGE = 2,       // Wrong use
    EXIT_UNREACHABLE = 3, // No answer in time
    EXIT_REFUSED = 5,     // Denied, above a limit, busy, wrong type
    EXIT_PARTLY = 6       // Only a part was done
};

//  `check --nagios`
enum { PLUGIN_OK, PLUGIN_WARNING, PLUGIN_CRITICAL, PLUGIN_UNKNOWN };

//  What every command receives. Each command keeps the values of its options in its source file.
typedef struct {
    const char *endpoint;
    const char *context;  // The context that is in use, or NULL
    const char *map;
    bool map_named; // events: those of this map
    bool map_explicit; // --map is part of this command, and does not come from a context or the shell
    uint32_t timeout_ms;
    const char *key; // A key file, or NULL
    bool json;       // Results and errors are printed as JSON
    bool nagios;     // They are printed as a monitoring plugin would
    const char **operands;
    int operand_count;
    zgrid_client_t *client;
    zgrid_client_options_t client_options; // Those with which it was created
} tool_t;

//  The exit code for a status.
int
    tool_exit_code (int status);

//  Prints a status to stderr. detail: from the server or the library, or NULL. Returns the exit code. With
//  `nagios` this and the next two print a plugin's line to stdout, and return its exit code.
int
    tool_fail (const tool_t *self, int status, const char *detail);

//  The same with another text instead of the status's.
int
    tool_report (const tool_t *self, int status, const char *sentence);

//  tool_fail with the client's last error as the detail.
#define tool_fail_client(self, status) tool_fail (self, status, zgrid_client_error ((self)->client))

//  Prints an error that does not come from a server, without a full stop. Returns EXIT_USAGE.
int
    tool_complain (const tool_t *self, const char *format, ...) __attribute__ ((format (printf, 2, 3)));

//  The same, but yields false. A macro, so that static analysis sees the result.
#define tool_reject(self, ...) (tool_complain (self, __VA_ARGS__), false)

//  Prints a warning to stderr, with --json as {"warning":...}.
void
    tool_warn (const tool_t *self, const char *format, ...) __attribute__ ((format (printf, 2, 3)));

//  Prints a value as one line of JSON to stdout, and releases it. NULL: no memory. Returns an exit code.
int
    tool_print_json (json_t *value);

//  These end a command with the status of its request. They report a failure, or else print the result, and
//  return the exit code. `name` labels the integer in JSON.
int
tool_finish (const tool_t *self, int status);
int
tool_finish_integer (const tool_t *self, int status, const char *name, int64_t value);

//  Flushes stdout. Returns code, or EXIT_PARTLY on failure.
int
    tool_flush (int code);

//  Makes SIGINT and SIGTERM ask the command to finish, which tool_stop_requested then reports. A second
//  signal ends the process at once.
void
    tool_catch_stop_signals (void);
bool
    tool_stop_requested (void);

//  Parses a decimal integer. False: invalid, or out of range.
bool
    tool_integer (const char *text, int64_t min, int64_t max, int64_t *value);

//  Parses a time in milliseconds, or a size in bytes, with or without a unit (quantity.h). False: invalid, or
//  out of range.
bool
    tool_time (const char *text, uint64_t min, uint64_t max, uint64_t *value);
bool
    tool_size (const char *text, uint64_t max, uint64_t *value);

//  Rejects a valid time other than 0 that has no unit, and then returns false. Other tools take plain numbers
//  as seconds, so reading them as milliseconds would end a TTL or a lease a thousand times too early.
[[nodiscard]] bool
tool_check_time_unit (const tool_t *self, const char *text);

//  The value of an operand: itself, or all of stdin for "-". *own: memory to free. False: cannot be read, and
//  reported.
bool
    tool_value (const tool_t *self, const char *operand, zgrid_bytes_t *value, char **own);

//  Prints data as text: control characters, backslashes and what is not UTF-8 as \xNN. On a terminal, so are
//  direction marks and invisible characters.
void
    tool_write_escaped (FILE *out, zgrid_bytes_t text);
//  To stdout.
void
    tool_print_escaped (zgrid_bytes_t text);

//  ----------------------------------------------------------------------------------------------
//  Adds bytes to a JSON object: text under `name`, other data as base64 under `name`64.

//  False without memory.
bool
    json_set_bytes (json_t *object, const char *name, zgrid_bytes_t bytes);

//  Loops over a JSON array, which may be NULL. It declares `item`.
#define JSON_EACH(item, array)                                                                               \
    for (size_t item##_at = 0, item##_once = 1; item##_once; item##_once = 0)                                \
        for (json_t *item; (item = json_array_get (array, item##_at)); item##_at++)

//  Returns a string for text, {"base64":...} for other data, or NULL if out of memory.
json_t *
    json_of_bytes (zgrid_bytes_t bytes);

//  ----------------------------------------------------------------------------------------------
//  MessagePack, as in replies to STATS and ROUTES

//  NULL: malformed, or out of memory.
json_t *
    tree_to_json (zgrid_bytes_t encoded);

//  Prints names and values in columns, nested ones as "name.inner" and "name[3]".
void
    tree_print (json_t *tree);

//  ----------------------------------------------------------------------------------------------
//  Events and messages

//  events.c: prints an event as a line of text or JSON.
void
    tool_print_event (const tool_t *self, json_t *event);

typedef struct {
    uint64_t count, wait_ms; // Zero means no limit
    bool pattern;            // The names are glob patterns
    const char *pubsub;      // A proxy, or NULL
} receive_options_t;

//  events.c: prints the key events of the tool's map. Returns the exit code.
int
tool_follow_key_events (const tool_t *self, uint64_t count, uint64_t wait_ms);

//  topics.c: subscribes and prints messages until there were enough, the time is over, or stdout is
//  closed. Returns the exit code.
typedef int (tool_message_fn) (const tool_t *self, const zgrid_message_t *message);
int
tool_receive (const tool_t *self, const receive_options_t *receive, const char *const *names, int count,
              tool_message_fn *print);

#endif
