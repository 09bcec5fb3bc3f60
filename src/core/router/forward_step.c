//  forward_step: forwards the steps of the router's own transactions. Each step has a group to itself, which
//  holds the reply until it is taken, so that a lack of memory cannot leave a step unanswered.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

//  ZeroMQ reserves routing IDs that begin with a zero byte.
static const uint8_t s_route[] = { 0, 't' };

//  Encodes the record into self->step and decodes it from there. Returns false if out of memory.
static bool
s_make_request (forward_t *self, const commit_ask_t *ask, bytes_t map, request_t *request)
{
    options_t options = ask->options ? *ask->options : (options_t) { .given = 0 };
    options.given &= ~(OPT_session | OPT_ack); // They are added each time the record is sent
    buf_reset (&self->step);
    wire_request (&self->step, ask->id ? ask->id : 1, ask->op, map, ask->key.size ? &ask->key : NULL,
                  &ask->value, &options);
    mp_reader_t reader = mp_of (buf_bytes (&self->step));
    return !self->step.failed && wire_next_request (&reader, request) == WIRE_RECORD;
}

//  Returns the step's group, which is valid until its reply is taken, or NULL if out of memory.
static group_t *
s_add (forward_t *self, const commit_ask_t *ask, bytes_t map, uint64_t tag, uint64_t now)
{
    static const options_t none = { .given = 0 };
    request_t request;
    group_t *group = s_make_request (self, ask, map, &request)
                         ? forward_open (self, bytes_of (s_route, sizeof s_route), NULL, 0)
                         : NULL;
    if (!group)
        return NULL;
    group->step = true;
    group->repeatable = ask->repeatable;
    group->tag = tag;
    if (ask->until && ask->until < now + self->config.deadline)
        group->deadline = ask->until > now ? ask->until - now : 1;
    forward_record (self, group, &request, ask->options ? ask->options : &none, NULL, 0, now);
    buf_trim (&self->step, self->config.body_bytes);
    if (group->pending == 0) {
        group_destroy (self, group);
        return NULL;
    }
    forward_close (self, group, now);
    return group;
}

bool
forward_step (forward_t *self, const commit_ask_t *ask, uint64_t tag, uint64_t now)
{
    return s_add (self, ask, intent_map (), tag, now) != NULL;
}

bool
forward_ask_size (forward_t *self, const forward_size_ask_t *ask, uint64_t now)
{
    static const options_t with_leases = { .given = OPT_nodes };
    bool counts_leases = view_map (self->view, ask->map)->mode == MAP_CP;
    const commit_ask_t size = { .op = OP_SIZE,
                                .value = value_nil (),
                                .options = counts_leases ? &with_leases : NULL,
                                .until = now + ask->within };
    group_t *group = s_add (self, &size, ask->map, ask->tag, now);
    if (!group)
        return false;
    group->size_done = ask->done;
    group->size_arg = ask->arg;
    return true;
}

bool
forward_has_step_replies (const forward_t *self)
{
    return !TAILQ_EMPTY (&self->answered_steps);
}

void
forward_take_step_replies (forward_t *self, forward_step_fn *fn, void *arg, uint64_t now)
{
    while (forward_has_step_replies (self)) {
        group_t *group = TAILQ_FIRST (&self->answered_steps);
        mp_reader_t reader;
        reply_t reply;
        TAILQ_REMOVE (&self->answered_steps, group, place);
        if (group->replies.failed || !wire_open (buf_bytes (&group->replies), &reader)
            || wire_next_reply (&reader, &reply) != WIRE_RECORD)
            reply = (reply_t) { .status = ZGRID_MAYBE };
        if (group->size_done)
            group->size_done (group->size_arg, group->tag, &reply, now);
        else
            fn (arg, group->tag, &reply);
        group_destroy (self, group);
    }
}
