//  cmd_blocking: the blocking pops and moves, and LMPOP and ZMPOP. In a transaction or script they run in a
//  sandbox, and never block.
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <stdio.h>
#include <zgrid_error.h>

#include "base/text/args.h"
#include "base/text/decimal.h"
#include "combined.h"
#include "commands.h"
#include "redis/blocking/blocking.h"
#include "redis/blocking/delivery.h"
#include "redis/scripting/evaluation.h"

#define S_SECONDS_MAX 9e15L

//  Returns false after sending an error.
static bool
s_read_timeout (redis_request_t *request, uint32_t position, uint64_t *timeout_p)
{
    long double seconds;
    if (!decimal_parse (request_arg (request, position), &seconds) || !isfinite (seconds))
        return request_fail (request, "ERR timeout is not a float or out of range");
    if (seconds < 0 || seconds > S_SECONDS_MAX)
        return request_fail (request,
                             seconds < 0 ? "ERR timeout is negative" : "ERR timeout is out of range");
    *timeout_p = seconds > 0 ? (uint64_t) (seconds * 1000 + 0.999L) : BLOCKING_FOREVER;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Pops

typedef struct {
    delivery_pop_t pop;
    uint32_t first, count; // The keys among the arguments
    //  Of the current probe
    uint32_t left;
    uint32_t found; // The first argument that is an existing key; 0: none
    unsigned failure;
} pop_state_t;

//  Asks whether a key has anything beyond what earlier clients are waiting for.
static bool
s_probe (redis_request_t *request, uint32_t position, redis_reply_fn *then)
{
    options_t options = { 0 };
    blocking_add_ticket (request, &options);
    const grid_request_t exists = { OP_EXISTS, request_map (request), request_arg (request, position),
                                    true,      value_nil (),          &options };
    return request_send (request, &exists, then, position);
}

static void
s_wait_or_fail (redis_request_t *request, const reply_t *reply)
{
    if (reply->status == ZGRID_NOTFOUND)
        blocking_wait (request, NULL);
    else if (!blocking_retry (request, reply))
        request_fail_status (request, reply);
}

//  mark: the index of the key among the arguments.
static void
s_probed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    pop_state_t *self = request_state (request, sizeof *self);
    if (reply->status == ZGRID_OK && (self->found == 0 || mark < self->found))
        self->found = (uint32_t) mark;
    else if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND)
        self->failure = reply->status;
    if (--self->left)
        return;
    if (self->found)
        delivery_take (request, self->pop, request_arg (request, self->found));
    else
        s_wait_or_fail (request, &(reply_t) { .status = self->failure });
}

//  A TAKE is a replicated write even if it finds nothing, so keys that are probably empty are read first.
static void
s_attempt_pop (redis_request_t *request)
{
    pop_state_t *self = request_state (request, sizeof *self);
    uint32_t called = blocking_called_key (request);
    if (called || (self->count == 1 && blocking_has_backlog (request))) {
        delivery_take (request, self->pop, request_arg (request, called ? called : self->first));
        return;
    }
    self->left = self->count;
    self->found = 0;
    self->failure = ZGRID_NOTFOUND;
    for (uint32_t at = self->first, end = at + self->count; at < end; at++)
        if (!s_probe (request, at, s_probed))
            return;
}

static void
s_pop_in_sandbox (redis_request_t *request, const pop_state_t *self)
{
    char digits[12];
    const bytes_t count = bytes_of (digits, (size_t) snprintf (digits, sizeof digits, "%u", self->pop.count));
    for (uint32_t at = self->first; at < self->first + self->count; at++) {
        value_t popped;
        uint32_t items;
        if (!combined_call (request, self->pop.command, request_arg (request, at), &count, 1, &popped))
            return;
        mp_reader_t result = mp_of (popped.bytes);
        if (popped.kind == VALUE_TREE && mp_array (&result, &items) && items) {
            delivery_write (request_writer (request), self->pop, request_arg (request, at), result, items);
            request_done (request);
            return;
        }
    }
    resp_write_nil_array (request_writer (request));
    request_done (request);
}

//  A timeout of 0 means that the command does not block.
static void
s_pop (redis_request_t *request, const pop_state_t *parsed, uint64_t timeout)
{
    if (!timeout || request_in_multi (request)) {
        if (combined_enter (request))
            s_pop_in_sandbox (request, parsed);
        return;
    }
    pop_state_t *self = request_state (request, sizeof *self);
    if (!self)
        return;
    *self = *parsed;
    self->pop.count = (uint32_t) sooner (self->pop.count, WIRE_TAKE_MAX);
    const blocking_command_t pop = {
        s_attempt_pop, self->first, self->count, self->pop.count, collection_commands[self->pop.command].type,
        .moves = false
    };
    blocking_begin (request, pop, timeout);
}

//  The name without its B is that of the plain pop.
void
cmd_blocking_pop (redis_request_t *request)
{
    const collection_command_t *plain = collection_find (bytes_str (request_command (request)->name + 1));
    const pop_state_t parsed = { .pop = { (collection_command_id_t) (plain - collection_commands), 1, false },
                                 .first = 1,
                                 .count = request_count (request) - 2 };
    uint64_t timeout = 0;
    if (s_read_timeout (request, request_count (request) - 1, &timeout))
        s_pop (request, &parsed, timeout);
}

//  Reads the arguments from `numkeys` on. Returns false after sending an error.
static bool
s_read_mpop (redis_request_t *request, pop_state_t *self)
{
    const bytes_t *args = request_args (request);
    bool is_list = request_command (request)->group == COMMAND_GROUP_LIST;
    int64_t keys, count = 1;
    self->first = request_command (request)->numkeys_position + 1U;
    if (!word_int (args[self->first - 1], &keys) || keys < 1)
        return request_fail (request, "ERR numkeys should be greater than 0");
    if (keys >= request_count (request) - self->first)
        return request_fail_syntax (request);
    self->count = (uint32_t) keys;
    uint32_t at = self->first + self->count, rest = request_count (request) - at - 1;
    if (word_is (args[at], is_list ? "LEFT" : "MIN"))
        self->pop.command = is_list ? COLLECTION_LPOP : COLLECTION_ZPOPMIN;
    else if (word_is (args[at], is_list ? "RIGHT" : "MAX"))
        self->pop.command = is_list ? COLLECTION_RPOP : COLLECTION_ZPOPMAX;
    else
        return request_fail_syntax (request);
    bool has_count = rest >= 2 && word_is (args[at + 1], "COUNT");
    if (has_count && (!word_int (args[at + 2], &count) || count < 1))
        return request_fail (request, "ERR count should be greater than 0");
    self->pop.count = (uint32_t) sooner ((uint64_t) count, UINT32_MAX);
    return rest == (has_count ? 2 : 0) || request_fail_syntax (request);
}

void
cmd_mpop (redis_request_t *request)
{
    pop_state_t parsed = { .pop.is_nested = true };
    uint64_t timeout = 0;
    if (s_read_mpop (request, &parsed)
        && (!(request_command (request)->flags & COMMAND_BLOCKING) || s_read_timeout (request, 1, &timeout)))
        s_pop (request, &parsed, timeout);
}

//  ------------------------------------------------------------------------------------------------
//  Moves need no lease, because the element is never outside a list.

static bool
s_move_ended (redis_request_t *request, const reply_t *outcome, bytes_t reply)
{
    if (outcome->status != ZGRID_OK)
        return blocking_retry (request, outcome);
    if (!bytes_is (reply, "$-1\r\n") && !bytes_is (reply, "_\r\n"))
        return false;
    blocking_wait (request, NULL);
    return true;
}

static void
s_source_probed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    (void) mark;
    if (reply->status == ZGRID_OK)
        evaluation_run_command (request, s_move_ended);
    else
        s_wait_or_fail (request, reply);
}

//  The primary lets every blocking move through, so one that was not called has to ask first.
static void
s_attempt_move (redis_request_t *request)
{
    if (blocking_called_key (request))
        evaluation_run_command (request, s_move_ended);
    else
        (void) s_probe (request, 1, s_source_probed);
}

static void
s_move (redis_request_t *request, bool from_left, bool to_left)
{
    uint64_t timeout = 0;
    if (!s_read_timeout (request, request_count (request) - 1, &timeout))
        return;
    if (!request_in_multi (request))
        blocking_begin (request,
                        (blocking_command_t) { s_attempt_move, 1, 1, 1, COLLECTION_LIST, .moves = true },
                        timeout);
    else if (combined_enter (request))
        combined_move (request, from_left, to_left);
}

void
cmd_blmove (redis_request_t *request)
{
    bool from_left, to_left;
    if (combined_read_ends (request, &from_left, &to_left))
        s_move (request, from_left, to_left);
}

void
cmd_brpoplpush (redis_request_t *request)
{
    s_move (request, false, true);
}
