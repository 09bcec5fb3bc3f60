//  sim_pipeline: see sim_pipeline.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_pipeline.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/status.h"

#define S_PIPELINES 40
#define S_LENGTH 10

typedef struct {
    bool increments, is_answered;
    unsigned status;
    int64_t value;
} command_t;

struct pipeline_side {
    command_t commands[S_PIPELINES][S_LENGTH]; // Each pipeline has its own counter
};

static void
s_on_send (sim_t *sim, event_t *event)
{
    uint32_t number = event->number;
    event_free (event);
    process_t *process = process_at (sim, chance_below (&sim->chance.pipelines, sim->plan.slots));
    //  A lone member relies on the order of its inproc sockets, which the simulated network does not keep.
    if (!process || process->paused_until > sim->now || !process->view || process->view->members_count == 1)
        return;
    char name[24];
    (void) snprintf (name, sizeof name, "pipeline%" PRIu32, number);
    const bytes_t key = bytes_str (name);
    const value_t one = value_int (1);
    buf_t body = BUF_INIT;
    wire_begin (&body);
    for (uint32_t index = 0; index < S_LENGTH; index++) {
        bool increments = chance_of (&sim->chance.pipelines, 0.75);
        sim->pipelines->commands[number][index].increments = increments;
        wire_request (&body, number * S_LENGTH + index + 1, increments ? OP_INCR : OP_GET,
                      bytes_str ("pipelines"), &key, increments ? &one : NULL, NULL);
        if (index == S_LENGTH - 1 || chance_of (&sim->chance.pipelines, 0.3)) {
            router_submit (process, SIM_PIPELINE_CLIENT, buf_bytes (&body));
            buf_reset (&body);
            wire_begin (&body);
        }
    }
    buf_clear (&body);
}

void
pipeline_side_start (sim_t *sim)
{
    if (!sim->plan.pipelines)
        return;
    sim->pipelines = calloc (1, sizeof *sim->pipelines);
    assert (sim->pipelines);
    for (uint32_t number = 0; number < S_PIPELINES; number++) {
        event_t *event = event_new (s_on_send, bytes_of (NULL, 0));
        event->number = number;
        sim_at (sim, chance_between (&sim->chance.pipelines, SIM_SECOND, sim->plan.quiet), event);
    }
}

//  A reply must count every earlier increment that succeeded, and may count those that ended with MAYBE.
static void
s_check (sim_t *sim, const command_t *commands, uint64_t number)
{
    int64_t certain = 0, possible = 0;
    for (const command_t *command = commands; command < commands + S_LENGTH && command->is_answered;
         command++) {
        bool succeeded = command->status == ZGRID_OK || command->status == ZGRID_NOTFOUND;
        certain += command->increments && succeeded;
        possible += command->increments && (succeeded || command->status == ZGRID_MAYBE);
        if (succeeded && (command->value < certain || command->value > possible))
            sim_fail (sim, "pipeline %" PRIu64 ": command %td sees %" PRId64 " instead of %" PRId64, number,
                      command - commands, command->value, certain);
    }
}

static int64_t
s_number (value_t value)
{
    int64_t number = value.kind == VALUE_INT ? value.integer : 0;
    for (size_t at = 0; value.kind == VALUE_BYTES && at < value.bytes.size; at++)
        number = number * 10 + (value.bytes.data[at] - '0');
    return number;
}

void
pipeline_side_deliver (sim_t *sim, bytes_t body)
{
    mp_reader_t reader;
    reply_t reply;
    bool opened = wire_open (body, &reader);
    while (opened && wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        uint64_t number = (reply.id - 1) / S_LENGTH;
        command_t *command = &sim->pipelines->commands[number][(reply.id - 1) % S_LENGTH];
        command->is_answered = true;
        command->status = reply.status;
        command->value = s_number (reply.value);
        sim->totals.pipelined += reply.status == ZGRID_OK;
        s_check (sim, sim->pipelines->commands[number], number);
    }
}
