//  tickets: see tickets.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tickets.h"

#include "base/mem.h"
#include "calls/op_context.h"
#include "commit/intent.h"
#include "limits/storage_maps.h"

#define S_PATIENCE_MS 500 // How long a ticket lasts without a WAIT
#define S_ORDER_MS 10     // How long a ticket with an element waits for those of other gateways before it
#define S_DELAY_MS 1000   // How long a key that never runs empty can delay other requests

//  The clients that wait for one key to hold one type. Lines whose 64-bit hashes collide would be mixed up.
typedef struct ticket_line {
    hash_link_t link;
    TAILQ_HEAD (, ticket) tickets;
    LIST_ENTRY (ticket_line) in_due;
    bool is_due;
    collection_type_t type;
    partition_t *part;
    uint64_t wanted;       // Elements, by all tickets together
    uint32_t moves;        // Tickets of blocking moves
    uint64_t delays_until; // 0: no request has been delayed since the key was last empty
    bytes_t map, key;
} ticket_line_t;

struct ticket {
    hash_link_t link;
    heap_timer_t timer;
    TAILQ_ENTRY (ticket) in_line;
    ticket_line_t *line;
    ticket_holder_t *holder; // May be NULL
    uint64_t call_by;        // 0: the key has had no element for it yet
    uint32_t gateway, wanted;
    bool is_called, moves;
};

static wait_ticket_t *
s_earliest (const tickets_t *self)
{
    return (wait_ticket_t *) (void *) ((char *) self->timers.timers[0] - offsetof (wait_ticket_t, timer));
}

//  ------------------------------------------------------------------------------------------------
//  Lines

static uint64_t
s_key_hash (const storage_t *storage, bytes_t map, bytes_t key)
{
    return hash_key (&storage->secret, key) ^ hash_mix (hash_key (&storage->secret, map));
}

//  Returns 0 if the key holds another type.
static uint32_t
s_elements (storage_t *storage, const ticket_line_t *line)
{
    const map_t *map = map_find (storage, line->map);
    const store_t *store = map ? map_store (map, (uint32_t) (line->part - storage->partitions)) : NULL;
    const entry_t *entry = store ? store_find (store, hash_key (&storage->secret, line->key), line->key).entry
                                 : NULL;
    if (!entry || collection_type_of (entry_value (entry), entry_is_collection (entry)) != line->type)
        return 0;
    return collection_count (entry_value (entry));
}

//  Finds the line for which the key holds elements, or returns NULL.
static ticket_line_t *
s_find_supplied (storage_t *storage, bytes_t map, bytes_t key)
{
    hash_link_t *link = hash_table_find (&storage->tickets.lines, s_key_hash (storage, map, key));
    while (link && !(((ticket_line_t *) link)->wanted && s_elements (storage, (ticket_line_t *) link)))
        link = hash_table_next (link);
    return (ticket_line_t *) link;
}

static void
s_make_due (tickets_t *self, ticket_line_t *line)
{
    if (!line->is_due)
        LIST_INSERT_HEAD (&self->due, line, in_due);
    line->is_due = true;
}

static ticket_line_t *
s_make_line (const op_context_t *call)
{
    tickets_t *self = &call->storage->tickets;
    bytes_t map = call->request->map, key = call->request->key;
    bool is_sorted = call->options.given & OPT_type && bytes_is (call->options.type, "zset");
    collection_type_t type = is_sorted ? COLLECTION_ZSET : COLLECTION_LIST;
    uint64_t hash = s_key_hash (call->storage, map, key);
    for (hash_link_t *link = hash_table_find (&self->lines, hash); link; link = hash_table_next (link))
        if (((ticket_line_t *) link)->type == type)
            return (ticket_line_t *) link;
    size_t size = sizeof (ticket_line_t) + map.size + key.size;
    ticket_line_t *line = hash_table_reserve (&self->lines) ? mem_alloc (size) : NULL;
    if (!line)
        return NULL;
    uint8_t *names = (uint8_t *) (line + 1);
    *line = (ticket_line_t) { .link.hash = hash, .type = type, .part = call->partition };
    line->map = bytes_of (memcpy (names, map.data, map.size), map.size);
    line->key = bytes_of (key.size ? memcpy (names + map.size, key.data, key.size) : names, key.size);
    TAILQ_INIT (&line->tickets);
    hash_table_add (&self->lines, &line->link);
    self->bytes += size;
    return line;
}

bool
tickets_have_line (const op_context_t *call)
{
    uint64_t hash = s_key_hash (call->storage, call->request->map, call->request->key);
    return hash_table_find (&call->storage->tickets.lines, hash) != NULL;
}

void
tickets_note_change (op_context_t *call)
{
    ticket_line_t *line = s_find_supplied (call->storage, call->request->map, call->request->key);
    if (line)
        s_make_due (&call->storage->tickets, line);
}

//  ------------------------------------------------------------------------------------------------
//  Tickets

static uint64_t
s_ticket_hash (const op_context_t *call)
{
    return s_key_hash (call->storage, call->request->map, call->request->key)
           ^ hash_mix (call->options.ticket);
}

static wait_ticket_t *
s_find_ticket (const op_context_t *call)
{
    return (wait_ticket_t *) hash_table_find (&call->storage->tickets.tickets, s_ticket_hash (call));
}

static uint32_t
s_wanted (const options_t *options)
{
    return options->given & OPT_count && options->count ? (uint32_t) sooner (options->count, WIRE_TAKE_MAX)
                                                        : 1;
}

static wait_ticket_t *
s_new_ticket (const op_context_t *call)
{
    tickets_t *self = &call->storage->tickets;
    if (self->bytes > WAITER_BYTES_MAX || !hash_table_reserve (&self->tickets)
        || !timer_heap_reserve (&self->timers, self->timers.count + 1))
        return NULL;
    wait_ticket_t *ticket = mem_alloc (sizeof *ticket);
    ticket_line_t *line = ticket ? s_make_line (call) : NULL;
    if (!line) {
        mem_free (ticket);
        return NULL;
    }
    *ticket = (wait_ticket_t) { .link.hash = s_ticket_hash (call),
                                .line = line,
                                .gateway = (uint32_t) (call->options.ticket >> 32),
                                .moves = !(call->options.given & OPT_plain),
                                .wanted = s_wanted (&call->options) };
    hash_table_add (&self->tickets, &ticket->link);
    TAILQ_INSERT_TAIL (&line->tickets, ticket, in_line);
    line->wanted += ticket->wanted;
    line->moves += ticket->moves;
    self->bytes += sizeof *ticket;
    return ticket;
}

//  Its WAIT is answered with NOTFOUND.
static void
s_dismiss_holder (storage_t *storage, const wait_ticket_t *ticket)
{
    if (!ticket->holder)
        return;
    ticket->holder->ticket = NULL;
    timer_heap_set (&storage->waiters.timers, &ticket->holder->timer, 0);
}

static void
s_remove (storage_t *storage, wait_ticket_t *ticket)
{
    tickets_t *self = &storage->tickets;
    s_dismiss_holder (storage, ticket);
    TAILQ_REMOVE (&ticket->line->tickets, ticket, in_line);
    ticket->line->wanted -= ticket->wanted;
    ticket->line->moves -= ticket->moves;
    s_make_due (self, ticket->line);
    hash_table_remove (&self->tickets, &ticket->link);
    timer_heap_unset (&self->timers, &ticket->timer);
    self->bytes -= sizeof *ticket;
    mem_free (ticket);
}

bool
tickets_attach (op_context_t *call, ticket_holder_t *holder)
{
    wait_ticket_t *ticket = s_find_ticket (call);
    ticket = ticket ? ticket : s_new_ticket (call);
    if (!ticket)
        return false;
    s_dismiss_holder (call->storage, ticket);
    ticket->holder = holder;
    ticket->is_called = false;
    holder->ticket = ticket;
    timer_heap_set (&call->storage->tickets.timers, &ticket->timer, UINT64_MAX);
    s_make_due (&call->storage->tickets, ticket->line);
    return true;
}

void
tickets_detach (storage_t *storage, ticket_holder_t *holder, uint64_t now)
{
    if (!holder->ticket)
        return;
    timer_heap_set (&storage->tickets.timers, &holder->ticket->timer, now + S_PATIENCE_MS);
    holder->ticket->holder = NULL;
    holder->ticket = NULL;
}

bool
ticket_is_called (const wait_ticket_t *ticket)
{
    return ticket && ticket->is_called;
}

bool
tickets_remove (op_context_t *call)
{
    wait_ticket_t *ticket = s_find_ticket (call);
    if (!ticket)
        return false;
    s_remove (call->storage, ticket);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Other requests

bool
tickets_delay (op_context_t *call, const request_t *record, bool holds_locks)
{
    bytes_t keys[2];
    options_t options;
    const char *why;
    for (uint32_t at = 0, count = intent_keys_of (record, keys); at < count; at++) {
        ticket_line_t *line = s_find_supplied (call->storage, record->map, keys[at]);
        if (!line || (holds_locks && line->moves) || !collection_may_lose_elements (record->op, record->value)
            || (options_decode (record->options, &options, &why) && options.given & OPT_ticket))
            continue;
        if (!line->delays_until)
            line->delays_until = call->moment.now + S_DELAY_MS;
        call->conflict = (intent_conflict_t) { 0 };
        if (call->moment.now < line->delays_until)
            return true;
    }
    return false;
}

//  A blocking command that has not waited yet sees only the elements that the line does not need.
static bool
s_admit_newcomer (op_context_t *call)
{
    const ticket_line_t *line = s_find_supplied (call->storage, call->request->map, call->request->key);
    if (!line || line->wanted + s_wanted (&call->options) <= s_elements (call->storage, line))
        return true;
    call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
    return false;
}

//  On a standalone node no router keeps a pipeline in order, so the sender has to allow a delay.
bool
tickets_admit (op_context_t *call)
{
    if (call->options.given & OPT_ticket)
        return call->request->op == OP_WAIT || tickets_remove (call) || s_admit_newcomer (call);
    const view_t *view = call->storage->cluster.view;
    bool may_wait = (view && view->members_count > 1) || call->options.given & OPT_yield;
    return !may_wait || !op_info (call->request->op)->writes || !tickets_delay (call, call->request, false)
           || intent_waiters_add (call);
}

//  ------------------------------------------------------------------------------------------------
//  Calling

//  Pops from different gateways could overtake each other, so only the first gateway is called at once.
static void
s_call (storage_t *storage, const ticket_line_t *line, uint64_t elements, uint64_t now,
        ticket_answer_fn *answer)
{
    bool is_next = true;
    for (wait_ticket_t *ticket = TAILQ_FIRST (&line->tickets); ticket && elements;
         ticket = TAILQ_NEXT (ticket, in_line)) {
        elements -= sooner (elements, ticket->wanted);
        is_next = is_next && ticket->gateway == TAILQ_FIRST (&line->tickets)->gateway
                  && (ticket->holder || ticket->is_called);
        if (!ticket->holder || ticket->is_called)
            continue;
        if (!ticket->call_by)
            ticket->call_by = now + S_ORDER_MS;
        ticket->is_called = is_next || now >= ticket->call_by;
        if (ticket->is_called)
            answer (storage, ticket->holder, now);
        else
            timer_heap_set (&storage->tickets.timers, &ticket->timer, ticket->call_by);
    }
}

static void
s_free_line (tickets_t *self, ticket_line_t *line)
{
    hash_table_remove (&self->lines, &line->link);
    self->bytes -= sizeof *line + line->map.size + line->key.size;
    mem_free (line);
}

static void
s_update (storage_t *storage, ticket_line_t *line, uint64_t now, ticket_answer_fn *answer)
{
    uint32_t elements = line->wanted ? s_elements (storage, line) : 0;
    LIST_REMOVE (line, in_due);
    line->is_due = false;
    if (!elements && line->delays_until) {
        line->delays_until = 0;
        intent_waiters_wake (storage, line->part);
    }
    if (line->wanted)
        s_call (storage, line, elements, now, answer);
    else
        s_free_line (&storage->tickets, line);
}

//  A gateway that ignores a call has probably died, and its other tickets would each hold up the line again.
static void
s_remove_gateway (storage_t *storage, const ticket_line_t *line, uint32_t gateway)
{
    for (wait_ticket_t *ticket = TAILQ_FIRST (&line->tickets), *next; ticket; ticket = next) {
        next = TAILQ_NEXT (ticket, in_line);
        if (ticket->gateway == gateway)
            s_remove (storage, ticket);
    }
}

void
tickets_turn (storage_t *storage, uint64_t now, ticket_answer_fn *answer)
{
    tickets_t *self = &storage->tickets;
    while (self->timers.count && s_earliest (self)->timer.at <= now) {
        wait_ticket_t *ticket = s_earliest (self);
        if (ticket->holder) {
            timer_heap_set (&self->timers, &ticket->timer, UINT64_MAX);
            s_make_due (self, ticket->line);
        } else if (ticket->is_called)
            s_remove_gateway (storage, ticket->line, ticket->gateway);
        else
            s_remove (storage, ticket);
    }
    for (ticket_line_t *line = LIST_FIRST (&self->due), *next; line; line = next) {
        next = LIST_NEXT (line, in_due);
        s_update (storage, line, now, answer);
    }
}

uint64_t
tickets_next_turn (const tickets_t *self, uint64_t now)
{
    uint64_t at = self->timers.count ? s_earliest (self)->timer.at : UINT64_MAX;
    return at == UINT64_MAX ? at : at - now;
}

void
tickets_clear (tickets_t *self)
{
    hash_table_clear (&self->tickets, mem_free);
    hash_table_clear (&self->lines, mem_free);
    mem_free (self->timers.timers);
}
