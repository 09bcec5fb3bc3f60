//  parking: see parking.h.
//  SPDX-License-Identifier: MPL-2.0
#include "parking.h"

#include "base/mem.h"
#include "monitoring/statistics/stats.h"

#define S_TICKET_MS 500    // How long a ticket keeps its place after a reply, until the next request arrives
#define S_NO_LEASE_MS 1000 // A lease often returns within this time, and then nobody loses their place

TAILQ_HEAD (parked_list, parked);

typedef struct parking {
    parking_execute_fn *execute;
    hash_table_t lines, tickets;
    timer_heap_t timers; // Of all requests
    TAILQ_HEAD (, wait_line) due;
    size_t bytes[WAIT_KINDS];
    uint32_t answered; // Tickets that only keep their place
    bool had_lease, has_written;
    struct parked_list partitions[]; // By local partition, and one more for the requests that have none
} parking_t;

static struct parked_list *
s_list (const storage_t *storage, const partition_t *part)
{
    return &storage->parking
                ->partitions[part ? (uint32_t) (part - storage->partitions) : storage->local_partitions];
}

parked_t *
parking_first (const storage_t *storage, const partition_t *part)
{
    return TAILQ_FIRST (s_list (storage, part));
}

//  Returns the request after this one, or the very first for NULL.
static parked_t *
s_next (const storage_t *storage, const parked_t *parked)
{
    parked_t *next = parked ? TAILQ_NEXT (parked, in_partition) : NULL;
    const struct parked_list *list = parked ? s_list (storage, parked->part) + 1
                                            : storage->parking->partitions;
    for (; !next && !parking_is_empty (storage) && list <= s_list (storage, NULL); list++)
        next = TAILQ_FIRST (list);
    return next;
}

//  ------------------------------------------------------------------------------------------------
//  Lines

wait_line_t *
parking_find_line (const storage_t *storage, const wait_rules_t *rules, uint64_t topic)
{
    hash_link_t *link = hash_table_find (&storage->parking->lines, topic);
    while (link && ((wait_line_t *) link)->rules != rules)
        link = hash_table_next (link);
    return (wait_line_t *) link;
}

parked_t *
parking_find_ticket (const storage_t *storage, uint64_t topic, uint64_t ticket)
{
    hash_link_t *link = hash_table_find (&storage->parking->tickets, topic ^ hash_mix (ticket));
    return link ? (parked_t *) (void *) ((char *) link - offsetof (parked_t, ticket)) : NULL;
}

static wait_line_t *
s_open_line (storage_t *storage, const wait_for_t *wait)
{
    wait_line_t *line = parking_find_line (storage, wait->rules, wait->topic);
    if (line || !hash_table_reserve (&storage->parking->lines))
        return line;
    line = mem_alloc_zero (1, sizeof *line + wait->rules->line_state_size);
    if (!line)
        return NULL;
    line->link.hash = wait->topic;
    line->rules = wait->rules;
    TAILQ_INIT (&line->requests);
    hash_table_add (&storage->parking->lines, &line->link);
    return line;
}

static void
s_release_line (parking_t *self, wait_line_t *line)
{
    if (--line->users || !TAILQ_EMPTY (&line->requests))
        return;
    if (line->is_due)
        TAILQ_REMOVE (&self->due, line, in_due);
    hash_table_remove (&self->lines, &line->link);
    mem_free (line);
}

static void
s_unlink (storage_t *storage, parked_t *parked)
{
    TAILQ_REMOVE (&parked->line->requests, parked, in_line);
    parked->line = NULL;
    storage->waiting[parked->kind]--;
    if (parked->kind == WAIT_TICKET)
        hash_table_remove (&storage->parking->tickets, &parked->ticket);
}

static void
s_leave_line (storage_t *storage, parked_t *parked, unsigned reason, uint64_t now)
{
    wait_line_t *line = parked->line;
    if (!line)
        return;
    s_unlink (storage, parked);
    line->users++;
    if (line->rules->on_leave)
        line->rules->on_leave (storage, line, parked, reason, now);
    s_release_line (storage->parking, line);
}

//  ------------------------------------------------------------------------------------------------
//  Ending a wait

static void
s_remove (storage_t *storage, parked_t *parked, unsigned reason, uint64_t now)
{
    parking_t *self = storage->parking;
    s_leave_line (storage, parked, reason, now);
    TAILQ_REMOVE (s_list (storage, parked->part), parked, in_partition);
    timer_heap_unset (&self->timers, &parked->timer);
    self->bytes[parked->kind] -= parked->size;
    self->answered -= parked->is_answered;
    mem_free (parked);
}

void
parking_remove (storage_t *storage, parked_t *parked, uint64_t now)
{
    if (parked)
        s_remove (storage, parked, ZGRID_OK, now);
}

void
parking_send (storage_t *storage, const parked_t *parked, const buf_t *body)
{
    const storage_port_t *port = &storage->cluster.port;
    bytes_t frame = buf_bytes (body);
    if (body->failed)
        storage->stats->dropped++;
    else if (!parked->is_answered)
        port->release (port->arg, parked->tag, parked->before, parked->before_count, &frame, 1, 1);
}

void
parking_refuse (storage_t *storage, parked_t *parked, unsigned status, const char *text, uint64_t now)
{
    buf_t body = BUF_INIT;
    wire_begin (&body);
    if (status == ZGRID_MOVED)
        reply_moved (storage, parked->id, parked->part->id, &body);
    else
        wire_reply_error (&body, parked->id, status, text);
    parking_send (storage, parked, &body);
    buf_clear (&body);
    s_remove (storage, parked, status, now);
}

void
parking_dismiss (storage_t *storage, parked_t *parked, uint64_t now)
{
    s_leave_line (storage, parked, ZGRID_OK, now);
    if (parked->is_answered)
        s_remove (storage, parked, ZGRID_OK, now);
    else
        parking_wake_at (storage, parked, 0);
}

void
parking_redirect (storage_t *storage, const partition_t *part, uint64_t now)
{
    for (parked_t *parked = parking_first (storage, part), *next; parked; parked = next) {
        next = TAILQ_NEXT (parked, in_partition);
        parking_refuse (storage, parked, ZGRID_MOVED, NULL, now);
    }
}

void
parking_require_renewal (storage_t *storage, uint64_t now)
{
    for (parked_t *parked = s_next (storage, NULL); parked; parked = s_next (storage, parked))
        if (parked->op == OP_WAIT) {
            parked->until = sooner (parked->until, now + WIRE_WAIT_MAX);
            parking_wake_at (storage, parked, parked->until);
        }
}

void
parking_check_connections (storage_t *storage, parking_connected_fn *is_connected, void *arg, uint64_t now)
{
    for (parked_t *parked = s_next (storage, NULL), *next; parked; parked = next) {
        next = s_next (storage, parked);
        if (parked->before_count && !is_connected (arg, parked->before[0]))
            s_remove (storage, parked, ZGRID_UNAVAILABLE, now);
    }
}

void
parking_check_permissions (storage_t *storage, permission_fn *may, void *arg, uint64_t now)
{
    for (parked_t *parked = s_next (storage, NULL), *next; parked; parked = next) {
        uint32_t rights = op_info (parked->op)->rights | (parked->kind == WAIT_TICKET ? RIGHT_WRITE : 0U);
        denial_t denial;
        next = s_next (storage, parked);
        if (parked->kind == WAIT_TRANSACTION) // It may involve several maps, and a retry is checked in full
            parking_refuse (storage, parked, ZGRID_TRYAGAIN, NULL, now);
        else if (parked->before_count && !may (arg, parked->before[0], rights, parked->map, &denial))
            parking_refuse (storage, parked, denial.status, denial.text, now);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Beginning a wait

static bytes_t
s_copy (uint8_t **to, bytes_t from)
{
    bytes_t copy = bytes_of (*to, from.size);
    if (from.size)
        memcpy (*to, from.data, from.size);
    *to += from.size;
    return copy;
}

static parked_t *
s_copy_request (const op_context_t *call, const wait_for_t *wait)
{
    const request_batch_t *batch = call->batch;
    const request_t *request = call->request;
    wait_kind_t kind = wait->rules->kind;
    bool has_attachment = batch->attachment_count && !op_has_trait (request->op, TRAIT_WAITS)
                          && request->op != OP_POLL;
    //  A KEEP or OWN needs its message to find out who has sent it.
    bool needs_message = batch->options || has_attachment || call->options.given & OPT_track
                         || request->op == OP_KEEP || request->op == OP_OWN;
    bytes_t record = needs_message ? bytes_of (NULL, 0) : request->raw;
    size_t state_units = (wait->state_size + sizeof (max_align_t) - 1) / sizeof (max_align_t);
    size_t size = sizeof (parked_t) + state_units * sizeof (max_align_t) + request->map.size
                  + request->key.size + record.size + batch->session.size;
    for (size_t at = 0; at < batch->before_count; at++)
        size += sizeof (bytes_t) + batch->before[at].size;
    parked_t *self = mem_alloc (size);
    if (!self)
        return NULL;
    *self = (parked_t) { .part = kind == WAIT_CHANGES ? NULL : call->partition,
                         .kind = kind,
                         .op = request->op,
                         .id = request->id,
                         .until = wait->ms == PARKED_FOREVER ? PARKED_FOREVER : call->moment.now + wait->ms,
                         .size = size,
                         .before = (void *) (self->state + state_units),
                         .before_count = batch->before_count,
                         .ack = batch->ack,
                         .tag = batch->tag };
    memset (self->state, 0, wait->state_size);
    uint8_t *to = (uint8_t *) (self->before + batch->before_count);
    for (size_t at = 0; at < batch->before_count; at++)
        self->before[at] = s_copy (&to, batch->before[at]);
    self->map = s_copy (&to, request->map);
    self->key = s_copy (&to, request->key);
    self->record = s_copy (&to, record);
    self->session = s_copy (&to, batch->session);
    return self;
}

static parked_t *
s_add (const op_context_t *call, const wait_for_t *wait)
{
    storage_t *storage = call->storage;
    parking_t *self = storage->parking;
    bool has_ticket = wait->rules->kind == WAIT_TICKET;
    parked_t *earlier = has_ticket ? parking_find_ticket (storage, wait->topic, call->options.ticket) : NULL;
    if ((!(earlier && earlier->is_answered) && parking_is_full (storage, wait->rules->kind))
        || !timer_heap_reserve (&self->timers, self->timers.count + 1)
        || (has_ticket && !hash_table_reserve (&self->tickets)))
        return NULL;
    parked_t *parked = s_copy_request (call, wait);
    if (!parked)
        return NULL;
    parked->line = earlier ? earlier->line : s_open_line (storage, wait);
    if (!parked->line) {
        mem_free (parked);
        return NULL;
    }
    TAILQ_INSERT_TAIL (s_list (storage, parked->part), parked, in_partition);
    if (earlier) {
        TAILQ_INSERT_BEFORE (earlier, parked, in_line);
        memcpy (parked->state, earlier->state, wait->state_size);
        s_unlink (storage, earlier);
        parking_dismiss (storage, earlier, call->moment.now);
    } else
        TAILQ_INSERT_TAIL (&parked->line->requests, parked, in_line);
    if (has_ticket) {
        parked->ticket.hash = wait->topic ^ hash_mix (call->options.ticket);
        hash_table_add (&self->tickets, &parked->ticket);
    }
    storage->waiting[parked->kind]++;
    self->bytes[parked->kind] += parked->size;
    self->had_lease = true;
    return parked;
}

parked_t *
call_resumed (const op_context_t *call, wait_kind_t kind)
{
    parked_t *parked = call->batch->resumed;
    return parked && parked->kind == kind ? parked : NULL;
}

bool
call_can_wait (const op_context_t *call, wait_kind_t kind)
{
    const parked_t *parked = call_resumed (call, kind);
    if (parked)
        return parked->line && call->moment.now < parked->until;
    return call->batch->before && call->batch->before_count && !call->stale
           && !(call->options.given & OPT_detach);
}

parked_t *
call_wait (op_context_t *call, const wait_for_t *wait)
{
    parked_t *parked = call_resumed (call, wait->rules->kind);
    if (!parked)
        parked = s_add (call, wait);
    if (!parked)
        return NULL;
    timer_heap_set (&call->storage->parking->timers, &parked->timer, parked->until);
    parked->stays = call->parked = true;
    call->batch->parked++;
    return parked;
}

void
call_refuse_wait (op_context_t *call)
{
    call->storage->stats->busy++;
    call_refuse (call, ZGRID_BUSY, "too many requests are waiting at this member");
}

void
call_cancel_wait (op_context_t *call, parked_t *parked)
{
    call->parked = false;
    call->batch->parked--;
    parking_remove (call->storage, parked, call->moment.now);
}

bool
call_wait_for_key (op_context_t *call, uint64_t ms, const void *state, size_t state_size)
{
    static const wait_rules_t rules = { .kind = WAIT_KEY };
    uint64_t topic = call_topic (call);
    if (ms == 0 || call->grouped || !call_can_wait (call, WAIT_KEY))
        return false;
    parked_t *parked = call_wait (call, &(wait_for_t) { &rules, topic, ms, state_size });
    if (!parked)
        call_refuse_wait (call);
    else if (state_size)
        memmove (parked->state, state, state_size);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Waking

void
parking_signal (storage_t *storage, uint64_t topic, uint32_t amount)
{
    parking_t *self = storage->parking;
    for (hash_link_t *link = hash_table_find (&self->lines, topic); link; link = hash_table_next (link)) {
        wait_line_t *line = (wait_line_t *) link;
        if (!line->is_due)
            TAILQ_INSERT_TAIL (&self->due, line, in_due);
        line->is_due = true;
        line->amount += amount;
    }
}

void
parking_signal_map (storage_t *storage, const partition_t *part, bytes_t map)
{
    const parked_t *parked;
    TAILQ_FOREACH (parked, s_list (storage, part), in_partition)
        if (parked->kind == WAIT_KEY && parked->line && bytes_equal (parked->map, map))
            parking_signal (storage, parked->line->link.hash, 0);
}

void
parking_wake_at (storage_t *storage, parked_t *parked, uint64_t at)
{
    if (parked && at < parked->timer.at)
        timer_heap_set (&storage->parking->timers, &parked->timer, at);
}

bool
parking_resume (storage_t *storage, parked_t *parked, uint64_t now)
{
    parking_t *self = storage->parking;
    const partition_t *part = parked->part;
    uint64_t sequence = part ? part->sequence : 0;
    parked->stays = false;
    self->execute (storage, parked, now);
    self->has_written |= op_info (parked->op)->writes || (part && part->sequence != sequence);
    if (parked->stays)
        return true;
    if (parked->kind == WAIT_TICKET && parked->line) {
        parked->is_answered = true;
        self->answered++;
        timer_heap_set (&self->timers, &parked->timer, now + S_TICKET_MS);
    } else
        s_remove (storage, parked, ZGRID_OK, now);
    return false;
}

static void
s_serve (storage_t *storage, wait_line_t *line, uint64_t now)
{
    TAILQ_REMOVE (&storage->parking->due, line, in_due);
    line->is_due = false;
    line->users++;
    uint64_t amount = line->amount;
    if (line->rules->serve)
        line->rules->serve (storage, line, now);
    else
        for (parked_t *parked = TAILQ_FIRST (&line->requests), *next; parked; parked = next) {
            next = TAILQ_NEXT (parked, in_line);
            (void) parking_resume (storage, parked, now);
        }
    line->amount -= amount;
    s_release_line (storage->parking, line);
}

static void
s_run_timer (storage_t *storage, parked_t *parked, uint64_t now)
{
    if (parked->is_answered) {
        s_remove (storage, parked, ZGRID_TIMEOUT, now);
        return;
    }
    if (now >= parked->until && parked->kind != WAIT_TICKET)
        s_leave_line (storage, parked, ZGRID_TIMEOUT, now);
    (void) parking_resume (storage, parked, now);
}

//  Another member may become the primary and change the keys. Executing the requests again tells their
//  senders to look for it.
static void
s_note_lost_lease (storage_t *storage, uint64_t now)
{
    for (parked_t *parked = s_next (storage, NULL); parked; parked = s_next (storage, parked))
        if (parked->kind == WAIT_KEY || parked->kind == WAIT_TICKET)
            parking_wake_at (storage, parked, now + S_NO_LEASE_MS);
}

static uint64_t
s_next_timer (const parking_t *self)
{
    return self->timers.count ? self->timers.timers[0]->at : PARKED_FOREVER;
}

uint64_t
parking_turn (storage_t *storage, bool has_lease, uint64_t now)
{
    parking_t *self = storage->parking;
    if (self->had_lease && !has_lease)
        s_note_lost_lease (storage, now);
    self->had_lease = has_lease;
    self->has_written = false;
    while (!TAILQ_EMPTY (&self->due) || s_next_timer (self) <= now) {
        if (TAILQ_EMPTY (&self->due))
            s_run_timer (storage, (parked_t *) self->timers.timers[0], now);
        else
            s_serve (storage, TAILQ_FIRST (&self->due), now);
    }
    if (self->has_written)
        return 0;
    return s_next_timer (self) == PARKED_FOREVER ? UINT64_MAX : s_next_timer (self) - now;
}

//  ------------------------------------------------------------------------------------------------
//  The storage actor

bool
parking_open (storage_t *storage, parking_execute_fn *execute)
{
    size_t lists = (size_t) storage->local_partitions + 1;
    parking_t *self = mem_alloc_zero (1, sizeof *self + lists * sizeof (struct parked_list));
    if (!self)
        return false;
    self->execute = execute;
    TAILQ_INIT (&self->due);
    for (size_t at = 0; at < lists; at++)
        TAILQ_INIT (&self->partitions[at]);
    storage->parking = self;
    return true;
}

void
parking_close (storage_t *storage)
{
    parking_t *self = storage->parking;
    if (!self)
        return;
    hash_table_clear (&self->tickets, NULL);
    hash_table_clear (&self->lines, mem_free);
    for (uint32_t at = 0; at < self->timers.count; at++)
        mem_free (self->timers.timers[at]);
    mem_free (self->timers.timers);
    mem_free (self);
    storage->parking = NULL;
    memset (storage->waiting, 0, sizeof storage->waiting);
}

bool
parking_is_due (const storage_t *storage)
{
    return !TAILQ_EMPTY (&storage->parking->due) || s_next_timer (storage->parking) == 0;
}

bool
parking_is_empty (const storage_t *storage)
{
    return storage->parking->timers.count == 0;
}

bool
parking_is_full (const storage_t *storage, wait_kind_t kind)
{
    return storage->waiting[kind] >= PARKED_MAX || parking_bytes (storage, kind) >= PARKED_BYTES_MAX;
}

size_t
parking_bytes (const storage_t *storage, wait_kind_t kind)
{
    return storage->parking->bytes[kind];
}

void
parking_report (const storage_t *storage, stats_t *stats)
{
    stats->parked = storage->waiting[WAIT_LOCK];
    stats->watch_polls = storage->waiting[WAIT_CHANGES];
    stats->key_waiters = storage->waiting[WAIT_KEY] + storage->waiting[WAIT_TICKET]
                         - storage->parking->answered;
    stats->waiter_bytes = 0;
    for (wait_kind_t kind = 0; kind < WAIT_KINDS; kind++)
        stats->waiter_bytes += kind == WAIT_CHANGES ? 0 : parking_bytes (storage, kind);
}
