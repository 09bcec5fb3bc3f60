//  sim_tool: sends a batch of requests as the `zgrid` tool would, and retries each until it has a definite
//  answer. It reaches any running member directly, so only the faults between members affect it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_TOOL_H_INCLUDED
#define SIM_TOOL_H_INCLUDED

#include "sim.h"

#define SIM_TOOL_CLIENT 130 // One client number for each tool_user_t, from there on
#define TOOL_REQUESTS_MAX (2 * SIM_PARTITIONS_MAX + 16)
#define TOOL_KEY_MAX 32

typedef enum { TOOL_OF_PROBES, TOOL_OF_OPERATOR, TOOL_OF_OLD_HASHES, TOOL_USERS } tool_user_t;

typedef struct {
    op_t op;
    const char *map;
    char key[TOOL_KEY_MAX]; // Empty if the operation has none
    value_t value;          // Must stay valid until the next batch begins
    options_t options;
    bool is_answered;
    unsigned status; // Of the last reply, even if the request is retried
} tool_request_t;

void
    tools_reset (void);

//  Abandons the user's previous batch.
void
    tool_begin (tool_user_t user);
tool_request_t *
    tool_add (tool_user_t user, op_t op, const char *map);
//  Sends what is due. Returns a request that has no definite answer yet, or NULL.
const tool_request_t *
    tool_run (sim_t *sim, tool_user_t user);
//  Returns NULL after the last request of the batch.
const tool_request_t *
    tool_request (tool_user_t user, uint32_t index);
void
    tool_on_reply (const sim_t *sim, tool_user_t user, bytes_t body);

//  Writes a key with that prefix that belongs to the partition.
void
    tool_key (const sim_t *sim, const char *prefix, uint32_t partition, char key[TOOL_KEY_MAX]);

#endif
