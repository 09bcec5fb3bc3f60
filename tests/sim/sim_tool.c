//  sim_tool: see sim_tool.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_tool.h"

#include <assert.h>
#include <stdio.h>

#include "protocol/slot.h"
#include "protocol/status.h"

#define S_RETRY SIM_SECOND
#define S_WINDOW 8 // Requests that are sent together. A router with a small window would reject more

typedef struct {
    uint8_t session[SESSION_SIZE];
    bool has_session;
    uint64_t last_id; // Of the previous batch
    uint64_t retry_at;
    uint32_t turn; // The machine that is tried next
    uint32_t count;
    uint32_t awaited; // Replies to the last attempt that have not come yet
    tool_request_t requests[TOOL_REQUESTS_MAX];
} s_tool_t;

//  Schedules run one after the other, so one state is enough.
static s_tool_t s_tools[TOOL_USERS];

void
tools_reset (void)
{
    memset (s_tools, 0, sizeof s_tools);
}

void
tool_begin (tool_user_t user)
{
    s_tool_t *self = &s_tools[user];
    self->last_id += self->count;
    self->count = 0;
    self->retry_at = 0;
}

tool_request_t *
tool_add (tool_user_t user, op_t op, const char *map)
{
    s_tool_t *self = &s_tools[user];
    assert (self->count < TOOL_REQUESTS_MAX);
    tool_request_t *request = &self->requests[self->count++];
    *request = (tool_request_t) { .op = op, .map = map, .value = value_nil (), .status = ZGRID_TIMEOUT };
    return request;
}

const tool_request_t *
tool_request (tool_user_t user, uint32_t index)
{
    return index < s_tools[user].count ? &s_tools[user].requests[index] : NULL;
}

static void
s_send (process_t *via, tool_user_t user)
{
    s_tool_t *self = &s_tools[user];
    if (!self->has_session) {
        uint8_t random[SESSION_RANDOM];
        sim_session_random (via->sim, random);
        session_make (via->view->cluster, via->view->era, random, self->session);
        self->has_session = true;
    }
    buf_t body = BUF_INIT;
    wire_begin (&body);
    self->awaited = 0;
    for (uint32_t at = 0; at < self->count && self->awaited < S_WINDOW; at++) {
        const tool_request_t *request = &self->requests[at];
        if (request->is_answered)
            continue;
        self->awaited++;
        const bytes_t key = bytes_str (request->key);
        options_t options = request->options;
        options.given |= OPT_session | OPT_ack;
        options.session = value_bytes (bytes_of (self->session, SESSION_SIZE));
        options.ack = self->last_id + 1;
        wire_request (&body, self->last_id + 1 + at, request->op, bytes_str (request->map),
                      key.size ? &key : NULL, &request->value, &options);
    }
    if (via->sim->trace > 1)
        sim_say (via->sim, "tool %d sends %u requests through n%u", user, self->awaited, via->slot);
    router_submit (via, SIM_TOOL_CLIENT + user, buf_bytes (&body));
    buf_clear (&body);
}

const tool_request_t *
tool_run (sim_t *sim, tool_user_t user)
{
    s_tool_t *self = &s_tools[user];
    const tool_request_t *open = self->requests, *end = self->requests + self->count;
    while (open < end && open->is_answered)
        open++;
    if (open == end)
        return NULL;
    assert (sim->plan.slots_max);
    process_t *via = sim->now >= self->retry_at ? process_at (sim, self->turn++ % sim->plan.slots_max) : NULL;
    if (via && process_is_up (via) && via->view) {
        self->retry_at = sim->now + S_RETRY;
        s_send (via, user);
    }
    return open;
}

static bool
s_is_definite (unsigned status)
{
    return status == ZGRID_OK || status == ZGRID_NOTFOUND || status == ZGRID_LOCKED || status == ZGRID_DENIED
           || status == ZGRID_NOMEM;
}

void
tool_on_reply (const sim_t *sim, tool_user_t user, bytes_t body)
{
    s_tool_t *self = &s_tools[user];
    mp_reader_t reader;
    reply_t reply;
    bool opened = wire_open (body, &reader);
    assert (opened);
    while (wire_next_reply (&reader, &reply) == WIRE_RECORD) {
        tool_request_t *request = reply.id > self->last_id ? &self->requests[reply.id - self->last_id - 1]
                                                           : NULL;
        if (!request || request->is_answered)
            continue;
        if (self->awaited && --self->awaited == 0)
            self->retry_at = 0;
        request->status = reply.status;
        if (sim->trace > 1)
            sim_say (sim, "tool %d: %s %s in map %s gets %s", user, op_info (request->op)->name, request->key,
                     request->map, status_name ((int) reply.status));
        request->is_answered = s_is_definite (reply.status);
        if (reply.status == ZGRID_SESSION_EXPIRED)
            self->has_session = false;
    }
}

void
tool_key (const sim_t *sim, const char *prefix, uint32_t partition, char key[TOOL_KEY_MAX])
{
    unsigned number = 0;
    do
        (void) snprintf (key, TOOL_KEY_MAX, "%s%u", prefix, number++);
    while (slot_partition (slot_of_key (bytes_str (key)), sim->plan.partitions) != partition);
}
