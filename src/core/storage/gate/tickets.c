//  tickets: see tickets.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tickets.h"

#include "storage/commit/intents.h"

#define S_ORDER_MS 10   // How long a ticket with an element waits for those of other gateways before it
#define S_DELAY_MS 1000 // How long a key that never runs empty can delay other requests

//  The clients that wait for one key to hold one type. Lines whose 64-bit topics collide would be mixed up.
typedef struct {
    collection_type_t type;
    uint32_t moves;        // Tickets of blocking moves
    uint64_t wanted;       // Elements, by all tickets together
    uint64_t delays_until; // 0: no request has been delayed since the key was last empty
} ticket_line_t;

typedef struct {
    key_waiter_t waiter; // Must be first
    uint64_t call_by;    // 0: the key has had no element for it yet
    uint32_t gateway, wanted;
    bool is_called, moves;
} wait_ticket_t;

static wait_ticket_t *
s_ticket (parked_t *parked)
{
    return (void *) parked->state;
}

//  Returns 0 if the key holds another type.
static uint32_t
s_elements (storage_t *storage, const wait_line_t *line)
{
    const ticket_line_t *state = (const void *) line->state;
    const parked_t *first = TAILQ_FIRST (&line->requests);
    const entry_t *entry = first ? map_find_entry (storage, first->part, first->map, first->key) : NULL;
    if (!entry || storage_entry_type (storage, entry) != state->type)
        return 0;
    return collection_count (entry_value (entry));
}

static void
s_end_delay (storage_t *storage, ticket_line_t *state, const partition_t *part)
{
    if (state->delays_until)
        intents_wake (storage, part);
    state->delays_until = 0;
}

//  Pops from different gateways could overtake each other, so only the first gateway is called at once.
static void
s_call (storage_t *storage, wait_line_t *line, uint64_t now)
{
    parked_t *first = TAILQ_FIRST (&line->requests);
    uint64_t elements = s_elements (storage, line);
    bool is_next = true;
    if (first && !elements)
        s_end_delay (storage, (void *) line->state, first->part);
    for (parked_t *parked = first; parked && elements; parked = TAILQ_NEXT (parked, in_line)) {
        wait_ticket_t *ticket = s_ticket (parked);
        elements -= sooner (elements, ticket->wanted);
        is_next = is_next && ticket->gateway == s_ticket (first)->gateway
                  && (!parked->is_answered || ticket->is_called);
        if (parked->is_answered)
            continue;
        if (!ticket->call_by)
            ticket->call_by = now + S_ORDER_MS;
        ticket->is_called = is_next || now >= ticket->call_by;
        if (ticket->is_called)
            (void) parking_resume (storage, parked, now);
        else
            parking_wake_at (storage, parked, ticket->call_by);
    }
}

static void
s_forget (storage_t *storage, wait_line_t *line, parked_t *parked, unsigned reason, uint64_t now)
{
    ticket_line_t *state = (void *) line->state;
    const wait_ticket_t *ticket = s_ticket (parked);
    state->wanted -= ticket->wanted;
    state->moves -= ticket->moves;
    if (!state->wanted)
        s_end_delay (storage, state, parked->part);
    parking_signal (storage, line->link.hash, 0);
    if (reason != ZGRID_TIMEOUT || !ticket->is_called)
        return;
    //  A gateway that ignores a call has probably died, and each of its tickets would hold up the line again.
    for (parked_t *other = TAILQ_FIRST (&line->requests), *next; other; other = next) {
        next = TAILQ_NEXT (other, in_line);
        if (s_ticket (other)->gateway == ticket->gateway)
            parking_dismiss (storage, other, now);
    }
}

//  Lists and sorted sets have separate lines.
static const wait_rules_t s_rules[] = { { WAIT_TICKET, sizeof (ticket_line_t), s_call, s_forget },
                                        { WAIT_TICKET, sizeof (ticket_line_t), s_call, s_forget } };

static uint32_t
s_wanted (const options_t *options)
{
    return options->given & OPT_count && options->count ? (uint32_t) sooner (options->count, WIRE_TAKE_MAX)
                                                        : 1;
}

parked_t *
tickets_wait (op_context_t *call, uint64_t ms)
{
    const options_t *options = &call->options;
    bool is_sorted = options->given & OPT_type && bytes_is (options->type, "zset");
    const wait_for_t wait = { &s_rules[is_sorted], call_topic (call), ms, sizeof (wait_ticket_t) };
    parked_t *parked = call_wait (call, &wait);
    if (!parked)
        return NULL;
    wait_ticket_t *ticket = s_ticket (parked);
    ticket_line_t *line = (void *) parked->line->state;
    if (!ticket->wanted) { // The ticket is new
        *ticket = (wait_ticket_t) { .gateway = (uint32_t) (options->ticket >> 32),
                                    .wanted = s_wanted (options),
                                    .moves = !(options->given & OPT_plain) };
        line->type = is_sorted ? COLLECTION_ZSET : COLLECTION_LIST;
        line->wanted += ticket->wanted;
        line->moves += ticket->moves;
    }
    ticket->is_called = false;
    if (call->place.entry)
        parking_signal (call->storage, wait.topic, 0);
    return parked;
}

bool
tickets_is_called (const op_context_t *call)
{
    parked_t *parked = call_resumed (call, WAIT_TICKET);
    return parked && s_ticket (parked)->is_called;
}

bool
tickets_remove (op_context_t *call)
{
    parked_t *parked = parking_find_ticket (call->storage, call_topic (call), call->options.ticket);
    if (!parked)
        return false;
    parking_dismiss (call->storage, parked, call->moment.now);
    return true;
}

bool
tickets_have_line (const op_context_t *call)
{
    uint64_t topic = call_topic (call);
    return parking_find_line (call->storage, &s_rules[0], topic)
           || parking_find_line (call->storage, &s_rules[1], topic);
}

//  ------------------------------------------------------------------------------------------------
//  Other requests

//  Finds the line for which the call's key holds elements, or returns NULL.
static ticket_line_t *
s_find_supplied (const op_context_t *call, uint32_t *elements)
{
    uint64_t topic = parking_key_topic (call->storage, call->request->map, call->request->key);
    for (size_t at = 0; at < sizeof s_rules / sizeof s_rules[0]; at++) {
        wait_line_t *line = parking_find_line (call->storage, &s_rules[at], topic);
        *elements = line ? s_elements (call->storage, line) : 0;
        if (*elements)
            return (void *) line->state;
    }
    return NULL;
}

bool
tickets_are_supplied (const op_context_t *call)
{
    uint32_t elements;
    return s_find_supplied (call, &elements) != NULL;
}

bool
tickets_delay (op_context_t *call, bool holds_locks)
{
    uint32_t elements;
    ticket_line_t *line = s_find_supplied (call, &elements);
    if (!line || (holds_locks && line->moves))
        return false;
    if (!line->delays_until)
        line->delays_until = call->moment.now + S_DELAY_MS;
    return call->moment.now < line->delays_until;
}

bool
tickets_take_turn (op_context_t *call)
{
    uint32_t elements;
    if (tickets_remove (call))
        return true;
    const ticket_line_t *line = s_find_supplied (call, &elements);
    return !line || line->wanted + s_wanted (&call->options) <= elements;
}
