//  op_wait: see op_wait.h.
//  SPDX-License-Identifier: MPL-2.0
#include "op_wait.h"

#include "job_schedule.h"
#include "storage/gate/tickets.h"

#define S_RECHECK_MS 10
#define S_SKIPPED_MAX 64 // Behind more Redis clients, a worker finds a due job only with its next WAIT

//  The one waiter of a line that wakes up for delayed jobs, so that they do not all compete for each.
static parked_t *
s_first_taker (const wait_line_t *line)
{
    parked_t *parked = line ? TAILQ_FIRST (&line->requests) : NULL;
    for (unsigned skipped = 0; parked && skipped <= S_SKIPPED_MAX; skipped++) {
        const key_waiter_t *waiter = (void *) parked->state;
        if (waiter->takes)
            return parked;
        parked = TAILQ_NEXT (parked, in_line);
    }
    return NULL;
}

//  A woken waiter may have gone away, so the next one soon looks whether an element is left.
static void
s_recheck (storage_t *storage, wait_line_t *line, parked_t *parked, unsigned reason, uint64_t now)
{
    (void) parked, (void) reason;
    parking_wake_at (storage, TAILQ_FIRST (&line->requests), now + S_RECHECK_MS);
}

static void
s_resume_one_per_element (storage_t *storage, wait_line_t *line, uint64_t now)
{
    for (uint64_t left = line->amount; left && !TAILQ_EMPTY (&line->requests); left--)
        if (parking_resume (storage, TAILQ_FIRST (&line->requests), now))
            return;
    s_recheck (storage, line, NULL, ZGRID_OK, now);
}

static const wait_rules_t s_for_element = { WAIT_KEY, .serve = s_resume_one_per_element,
                                            .on_leave = s_recheck };

void
op_wait_reschedule (const op_context_t *call)
{
    const wait_line_t *line = parking_find_line (call->storage, &s_for_element, call_topic (call));
    parking_wake_at (call->storage, s_first_taker (line), 0);
}

static key_waiter_t
s_describe (const options_t *options)
{
    bool is_shared = (options->given & (OPT_count | OPT_ticket)) == OPT_count;
    bool is_list = !(options->given & OPT_type) || bytes_is (options->type, "list");
    return (key_waiter_t) { .clients = is_shared ? (uint32_t) sooner (options->count, PARKED_MAX) : 1,
                            .pops_list = is_list && !(options->given & OPT_ifversion),
                            .takes = !(options->given & (OPT_ifversion | OPT_plain | OPT_ticket)) };
}

//  `due` is the time until the next delayed job.
static void
s_park (op_context_t *call, const key_waiter_t *waiter, uint64_t ms, uint64_t due)
{
    const wait_for_t wait = { &s_for_element, call_topic (call), ms, sizeof *waiter };
    parked_t *parked = call->options.given & OPT_ticket ? tickets_wait (call, ms) : call_wait (call, &wait);
    if (!parked) {
        call_refuse_wait (call);
        return;
    }
    memcpy (parked->state, waiter, sizeof *waiter);
    if (due < ms && parked == s_first_taker (parked->line))
        parking_wake_at (call->storage, parked, call->moment.now + due);
    else if (!waiter->takes && parked->line->rules == &s_for_element && call->batch->resumed)
        parking_wake_at (call->storage, s_first_taker (parked->line), call->moment.now + S_RECHECK_MS);
}

//  Waiting for a key to exist is waiting for a version other than 0.
void
op_wait (op_context_t *call)
{
    const options_t *options = &call->options;
    const entry_t *entry = call->place.entry;
    const key_waiter_t waiter = s_describe (options);
    uint64_t version = entry ? entry_version (entry) : 0;
    uint64_t longest = options->given & (OPT_ticket | OPT_plain) ? WIRE_GATEWAY_WAIT_MAX : WIRE_WAIT_MAX;
    uint64_t ms = options->given & OPT_wait ? sooner (options->wait, longest) : WIRE_WAIT_MAX;
    wait_kind_t kind = options->given & OPT_ticket ? WAIT_TICKET : WAIT_KEY;
    if (!call_has_collections (call))
        return;
    if (call_resumed (call,
                      kind)) // A hint need not wait for the commit, which can overlap with the next request
        call->saw = 0;
    uint64_t due = entry || !waiter.takes
                       ? UINT64_MAX
                       : job_schedule_wait (call->storage, call->partition, call->request->map,
                                            call->request->key, call->moment.wall);
    bool releases = kind == WAIT_TICKET && options->given & OPT_release;
    if (releases)
        (void) tickets_remove (call);
    if (kind == WAIT_TICKET ? tickets_is_called (call)
                            : version != (options->given & OPT_ifversion ? options->ifversion : 0))
        call_answer (call, ZGRID_OK, value_int (entry_elements (entry)), version);
    else if (due == 0)
        call_answer (call, ZGRID_OK, value_int (1), 0);
    else if (ms == 0 || releases || !call_can_wait (call, kind))
        call_answer (call, ZGRID_NOTFOUND, value_nil (), version);
    else if (kind == WAIT_KEY && options->given & OPT_ifversion)
        (void) call_wait_for_key (call, ms, &waiter, sizeof waiter);
    else
        s_park (call, &waiter, ms, due);
}
