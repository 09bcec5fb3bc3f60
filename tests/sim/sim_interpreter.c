//  sim_interpreter: see sim_interpreter.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_interpreter.h"

#include <stdlib.h>

#include "redis/protocol/resp_writer.h"
#include "redis/scripting/script_runner.h"

//  The machine is just the buffer in which a script collects its replies.
static void *
s_create (uint64_t memory)
{
    (void) memory;
    return calloc (1, sizeof (buf_t));
}

static void
s_destroy (void **machine_p)
{
    if (*machine_p)
        buf_clear (*machine_p);
    free (*machine_p);
    *machine_p = NULL;
}

static bool
s_compile (void *machine, bytes_t text, const char *id, buf_t *why)
{
    (void) machine;
    (void) text;
    (void) id;
    (void) why;
    return true;
}

static script_end_t
s_run (void *machine, const script_run_t *run, buf_t *out)
{
    buf_t *replies = machine;
    const resp_writer_t writer = { out, run->protocol };
    uint32_t count = 0, first = 0;
    buf_reset (replies);
    for (uint32_t at = 0; at < run->argv_count; at++) {
        bytes_t reply;
        if (!bytes_is (run->argv[at], ";"))
            continue;
        if (!run->call (run->arg, run->argv + first, at - first, &reply))
            return SCRIPT_LEFT;
        buf_add (replies, reply.data, reply.size);
        first = at + 1;
        count++;
    }
    if (run->lacks && *run->lacks)
        return SCRIPT_LEFT;
    if (bytes_is (run->text, SIM_SCRIPT_LONG) && run->steps <= SCRIPT_SHORT_STEPS) {
        resp_write_error (writer, "ERR the script has too many steps");
        return SCRIPT_LONG;
    }
    resp_write_array (writer, count);
    buf_add (out, replies->data, replies->size);
    return SCRIPT_ENDED;
}

const interpreter_port_t sim_interpreter = {
    .create = s_create, .destroy = s_destroy, .compile = s_compile, .run = s_run
};
