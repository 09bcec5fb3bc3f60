//  cmd_blocking: BLPOP, BRPOP, BZPOPMIN, BZPOPMAX, BLMOVE and BRPOPLPUSH. In a transaction or script they run
//  in a sandbox, and never block.
//  SPDX-License-Identifier: MPL-2.0
#include <math.h>
#include <zgrid_error.h>

#include "base/decimal.h"
#include "combined.h"
#include "commands.h"
#include "redis/connection/blocking.h"
#include "redis/connection/delivery.h"
#include "redis/scripting/evaluation.h"

#define S_SECONDS_MAX 9e15L

//  The timeout is the last argument. False: an error was sent.
static bool
s_read_timeout (redis_request_t *request, uint64_t *timeout_p)
{
    long double seconds;
    if (!decimal_parse (request_arg (request, request_count (request) - 1), &seconds) || !isfinite (seconds))
        return request_fail (request, "ERR timeout is not a float or out of range");
    if (seconds < 0 || seconds > S_SECONDS_MAX)
        return request_fail (request,
                             seconds < 0 ? "ERR timeout is negative" : "ERR timeout is out of range");
    *timeout_p = seconds > 0 ? (uint64_t) (seconds * 1000 + 0.999L) : BLOCKING_FOREVER;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Pops

//  The name without its B is that of the plain pop.
static collection_command_id_t
s_pop_of (const redis_request_t *request)
{
    return (collection_command_id_t) (collection_find (bytes_str (request_command (request)->name + 1))
                                      - collection_commands);
}

typedef struct {
    uint32_t left;
    uint32_t first; // The first argument that is an existing key; 0: none
    unsigned failure;
} s_probe_t;

//  mark: the index of the key among the arguments.
static void
s_probed (redis_request_t *request, const reply_t *reply, uint64_t mark)
{
    s_probe_t *probe = request_state (request, sizeof (s_probe_t));
    if (reply->status == ZGRID_OK && (probe->first == 0 || mark < probe->first))
        probe->first = (uint32_t) mark;
    else if (reply->status != ZGRID_OK && reply->status != ZGRID_NOTFOUND)
        probe->failure = reply->status;
    if (--probe->left)
        return;
    const reply_t failure = { .status = probe->failure };
    if (probe->first)
        delivery_take (request, s_pop_of (request), request_arg (request, probe->first));
    else if (failure.status == ZGRID_OK)
        blocking_wait (request, NULL);
    else if (!blocking_retry (request, &failure))
        request_fail_status (request, &failure);
}

//  A TAKE is a replicated write even if it finds nothing, so keys that are probably empty are read first.
static void
s_attempt_pop (redis_request_t *request)
{
    uint32_t keys = request_count (request) - 2;
    if (keys == 1 && !blocking_is_behind (request)) {
        delivery_take (request, s_pop_of (request), request_arg (request, 1));
        return;
    }
    s_probe_t *probe = request_state (request, sizeof *probe);
    if (!probe)
        return;
    *probe = (s_probe_t) { .left = keys };
    for (uint32_t at = 1; at <= keys; at++) {
        grid_request_t exists = { OP_EXISTS, request_map (request), request_arg (request, at),
                                  true,      value_nil (),          NULL };
        if (!request_send (request, &exists, s_probed, at))
            return;
    }
}

static void
s_pop_in_sandbox (redis_request_t *request)
{
    collection_command_id_t pop = s_pop_of (request);
    bool has_score = collection_commands[pop].type == COLLECTION_ZSET;
    const bytes_t one = bytes_str ("1");
    for (uint32_t at = 1; at + 1 < request_count (request); at++) {
        value_t popped;
        uint32_t count;
        if (!combined_call (request, pop, request_arg (request, at), &one, !has_score, &popped))
            return;
        mp_reader_t result = mp_of (popped.bytes);
        if (popped.kind == VALUE_TREE && mp_array (&result, &count) && count) {
            delivery_write (request_writer (request), request_arg (request, at), result, has_score);
            request_done (request);
            return;
        }
    }
    resp_write_nil_array (request_writer (request));
    request_done (request);
}

void
cmd_blocking_pop (redis_request_t *request)
{
    uint64_t timeout = 0;
    if (!s_read_timeout (request, &timeout))
        return;
    if (!request_in_multi (request))
        blocking_begin (request, 1, request_count (request) - 2, timeout, s_attempt_pop);
    else if (combined_enter (request))
        s_pop_in_sandbox (request);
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
s_attempt_move (redis_request_t *request)
{
    evaluation_run_command (request, s_move_ended);
}

static void
s_move (redis_request_t *request, bool from_left, bool to_left)
{
    uint64_t timeout = 0;
    if (!s_read_timeout (request, &timeout))
        return;
    if (!request_in_multi (request))
        blocking_begin (request, 1, 1, timeout, s_attempt_move);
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
