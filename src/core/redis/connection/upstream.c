//  upstream: see upstream.h.
//  SPDX-License-Identifier: MPL-2.0
#include "upstream.h"

#include <sys/queue.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "base/prefetch.h"
#include "base/timer_heap.h"
#include "data/collections/string_commands.h"
#include "connection_impl.h"
#include "redis/node/gateway_context.h"
#include "request_impl.h"
#include "protocol/slot.h"
#include "protocol/zmtp/zmtp_slices.h"

#define S_FIRST 1024
#define S_SPARE_MAX 16 // Batches kept for reuse
#define S_SPARE_BYTES (2 * UPSTREAM_BODY_BYTES)
#define S_LOOK_MS 500          // Interval between checks for lost records
#define S_WAIT_AGAIN_MS 100    // Delay before a refused WAIT is retried, since there may be thousands
#define S_READ_AHEAD 8         // Replies
#define S_RESERVED_MS 86400000 // How long the slot of a lost record waits for a late reply

typedef struct body body_t;

//  A queue of batches with its own window.
typedef struct {
    body_t *first, *last; // Not sent yet; the last is being filled
    uint64_t flying_records, flying_bytes;
} s_queue_t;

struct body {
    s_queue_t *queue;
    body_t *next; // The next in the queue, or spare
    LIST_ENTRY (body) all;
    buf_t bytes;
    const redis_connection_t *connection; // Of its last record; only for comparison
    uint32_t records;
    uint32_t refs; // Unanswered records
    bool is_sent;
    bool is_in_cluster;     // As of its creation, so that its weight does not change
    bool alone;             // No other record may join it
    bool waits;             // For a lock: it does not count in the window, which would be full for long
    bytes_t value;          // Of its only record, if sent as an attachment
    shared_buffer_t *owner; // Of the value; NULL: none
    uint64_t refused_bytes; // The part of its weight that has left the window to wait for a retry
};

typedef struct {
    redis_request_t *request; // NULL: free or reserved
    uint64_t
        id; // Of its last record: two flags, 31 bits of the connection, 10 of the generation, and the slot
    redis_reply_fn *then;
    uint64_t mark;
    body_t *body;
    wave_queue_t *waves;   // NULL if it is in no wave
    uint64_t offset, size; // Position of the record in the batch
    uint64_t until;        // Deadline for retries, or the end of the reservation
    uint64_t due;          // Time of the next retry; 0: none
    uint32_t next;         // In the free list or the retry queue
    uint16_t generation;   // Distinguishes successive records in this slot
    uint16_t key_wait;     // How long a WAIT may be parked, which does not extend its retries
    bool waits_for_lock;
    bool writes;
    bool is_reserved;  // Its record was given up, but the reply may still arrive
    bool is_withdrawn; // Only valid during upstream_withdraw_cancelled
    bool detached;     // A LOCK whose wait has been ended
    bool denied;       // That was because its user has lost the permission
} s_slot_t;

struct upstream {
    const gateway_config_t *config;
    gateway_stats_t *stats;
    uint32_t body_records;          // Limits of a batch with more than one record, so that it fits into…
    uint64_t body_bytes;            // …the window: the router refuses what does not
    s_slot_t *slots;                // slots[0] is unused
    uint32_t room, used;            // used: slots used at least once
    uint32_t free;                  // List of free slots; 0: empty
    uint32_t waiting, waiting_last; // Retry queue, in order
    uint32_t count;
    s_queue_t ordinary, priority;
    s_queue_t deferred;  // Stores the records of later waves, and is never sent
    s_queue_t withdrawn; // Stores cancelled records until they have failed, and is never sent
    waves_t waves;
    uint32_t cancelled;     // List of slots for upstream_fail_cancelled
    LIST_HEAD (, body) all; // With unanswered records
    body_t *spare;
    uint32_t spares;
    uint64_t bytes;
    uint64_t last_check;
    bool has_cancellations; // A record that has not been sent yet may belong to a cancelled command
    bool is_in_cluster;
    bool has_waits;    // A LOCK may be waiting
    bool must_recheck; // Its client may have disconnected or lost the permission since the last check
};

#define S_SLOT_BITS 21
_Static_assert(UPSTREAM_MAX == 1u << S_SLOT_BITS, "a record's id holds its slot");

upstream_t *
upstream_new (const gateway_config_t *config, gateway_stats_t *stats)
{
    upstream_t *self = mem_alloc_zero (1, sizeof (upstream_t));
    if (!self)
        return NULL;
    self->config = config;
    self->stats = stats;
    self->body_records = config->window_records < UPSTREAM_BODY_RECORDS ? config->window_records
                                                                        : UPSTREAM_BODY_RECORDS;
    self->body_bytes = config->window_bytes / 2 < UPSTREAM_BODY_BYTES ? config->window_bytes / 2
                                                                      : UPSTREAM_BODY_BYTES;
    self->used = 1;
    self->slots = mem_alloc_zero (S_FIRST, sizeof (s_slot_t));
    self->room = S_FIRST;
    if (!self->slots)
        upstream_destroy (&self);
    return self;
}

static void
s_free_body (body_t *body)
{
    buf_clear (&body->bytes);
    shared_buffer_release (&body->owner);
    mem_free (body);
}

void
upstream_destroy (upstream_t **self_p)
{
    upstream_t *self = *self_p;
    if (!self)
        return;
    while (!LIST_EMPTY (&self->all)) {
        body_t *body = LIST_FIRST (&self->all);
        LIST_REMOVE (body, all);
        s_free_body (body);
    }
    for (body_t *body = self->spare, *next; body; body = next) {
        next = body->next;
        s_free_body (body);
    }
    mem_free (self->slots);
    mem_free (self);
    *self_p = NULL;
}

uint32_t
upstream_count (const upstream_t *self)
{
    return self->count;
}

uint64_t
upstream_bytes (const upstream_t *self)
{
    return self->bytes;
}

//  ------------------------------------------------------------------------------------------------
//  Batches

//  Bytes that count against the window. A large record would fill it, and stop all other connections until it
//  is answered. In a cluster, the router has a separate window for those (router/forward_large.c).
static uint64_t
s_weight (const body_t *body)
{
    uint64_t size = body->bytes.size + body->value.size;
    return size >= ZMTP_SLICED_MIN && body->records == 1 && body->is_in_cluster ? 0 : size;
}

//  Returns the batch that a record of about this size would join, or NULL if it needs a new one.
static body_t *
s_joinable (const upstream_t *self, const s_queue_t *queue, uint64_t size, bool alone)
{
    body_t *body = queue->last;
    if (!body || body->records == 0)
        return body;
    return !alone && !body->alone && size < self->body_bytes && body->records < self->body_records
                   && body->bytes.size < self->body_bytes
               ? body
               : NULL;
}

//  The retries of a wave must stay in one message, or the later ones could overtake the first.
static bool
s_keeps_wave_whole (const upstream_t *self, const body_t *body, const redis_request_t *request)
{
    return body && !body->alone && request->connection && body->connection == request->connection
           && request->connection->again && body->records < self->config->window_records
           && body->bytes.size < self->config->window_bytes / 2;
}

//  The batch for the next record, of about so many bytes; alone: one for this record only. NULL if out of
//  memory.
static body_t *
s_open (upstream_t *self, s_queue_t *queue, const redis_request_t *request, uint64_t size, bool alone)
{
    body_t *body = s_joinable (self, queue, size, alone);
    alone = alone || size >= self->body_bytes;
    if (!body && !alone && s_keeps_wave_whole (self, queue->last, request))
        body = queue->last;
    if (body) {
        body->alone = alone;
        body->connection = request->connection;
        return body;
    }
    body = self->spare;
    if (body) {
        self->spare = body->next;
        self->spares--;
        buf_reset (&body->bytes);
    } else if (!(body = mem_alloc_zero (1, sizeof (body_t))))
        return NULL;
    wire_begin (&body->bytes);
    if (body->bytes.failed) { // The receiver could not parse what follows
        s_free_body (body);
        return NULL;
    }
    body->next = NULL;
    LIST_INSERT_HEAD (&self->all, body, all);
    body->records = body->refs = 0;
    body->refused_bytes = 0;
    body->alone = alone;
    body->waits = false;
    body->is_sent = false;
    if (request->gateway) // Some of the server's own requests have none
        self->is_in_cluster = !gateway_is_standalone (request->gateway);
    body->is_in_cluster = self->is_in_cluster;
    body->queue = queue;
    body->connection = request->connection;
    if (queue->last)
        queue->last->next = body;
    else
        queue->first = body;
    queue->last = body;
    return body;
}

//  A LOCK can be answered while the record that would end its wait is still queued.
static void
s_unqueue (body_t *body)
{
    s_queue_t *queue = body->queue;
    body_t *previous = NULL, **link = &queue->first;
    while (*link != body) {
        previous = *link;
        link = &previous->next;
    }
    *link = body->next;
    if (queue->last == body)
        queue->last = previous;
}

//  A record of the batch is completed.
static void
s_release (upstream_t *self, body_t *body)
{
    if (--body->refs)
        return;
    if (!body->is_sent)
        s_unqueue (body);
    else if (!body->waits) {
        body->queue->flying_records -= body->records;
        body->queue->flying_bytes -= s_weight (body) - body->refused_bytes;
    }
    self->bytes -= body->bytes.size;
    if (body->owner)
        self->bytes -= shared_buffer_room (body->owner);
    shared_buffer_release (&body->owner);
    body->value = bytes_of (NULL, 0);
    LIST_REMOVE (body, all);
    if (self->spares < S_SPARE_MAX && body->bytes.room <= S_SPARE_BYTES) {
        body->next = self->spare;
        self->spare = body;
        self->spares++;
    } else
        s_free_body (body);
}

static bool
s_take_body (upstream_t *self, s_queue_t *queue, gateway_body_t *body)
{
    body_t *first = queue->first;
    if (!first || first->records == 0)
        return false;
    if (queue->flying_records && !first->waits
        && (queue->flying_records + first->records > self->config->window_records
            || queue->flying_bytes + s_weight (first) > self->config->window_bytes))
        return false;
    first->is_sent = true;
    queue->first = first->next;
    if (!queue->first)
        queue->last = NULL;
    if (!first->waits) {
        queue->flying_records += first->records;
        queue->flying_bytes += s_weight (first);
    }
    self->stats->asked += first->records;
    *body = (gateway_body_t) { buf_bytes (&first->bytes), first->records, first->value, first->owner };
    return true;
}

bool
upstream_body (upstream_t *self, gateway_body_t *body)
{
    return s_take_body (self, &self->priority, body) || s_take_body (self, &self->ordinary, body);
}

//  ------------------------------------------------------------------------------------------------
//  Records

PREFETCH_INLINE void
s_prefetch_slot (const upstream_t *self, uint32_t slot)
{
    __builtin_prefetch (&self->slots[slot], 1);
    __builtin_prefetch (&self->slots[slot].next, 1);
}

static uint32_t
s_take_slot (upstream_t *self)
{
    uint32_t slot = self->free;
    if (slot) {
        self->free = self->slots[slot].next;
        s_prefetch_slot (self, self->free);
        return slot;
    }
    if (self->used == self->room) {
        if (self->room >= UPSTREAM_MAX)
            return 0;
        s_slot_t *slots = mem_resize (self->slots, 2 * self->room * sizeof (s_slot_t));
        if (!slots)
            return 0;
        self->slots = slots;
        memset (slots + self->room, 0, self->room * sizeof (s_slot_t));
        self->room *= 2;
    }
    return self->used++;
}

static void
s_recycle_slot (upstream_t *self, uint32_t slot)
{
    self->slots[slot].is_reserved = false;
    self->slots[slot].generation++;
    self->slots[slot].next = self->free;
    self->free = slot;
}

static void
s_free_slot (upstream_t *self, uint32_t slot)
{
    if (self->slots[slot].waves)
        waves_finish (self->slots[slot].waves);
    self->slots[slot].waves = NULL;
    self->slots[slot].request = NULL;
    self->count--;
    if (!self->slots[slot].is_reserved)
        s_recycle_slot (self, slot);
}

//  Attaches the value without copying it, as the batch's only record.
static void
s_attach (upstream_t *self, body_t *body, bytes_t value, shared_buffer_t *owner)
{
    shared_buffer_retain (owner);
    body->value = value;
    body->owner = owner;
    self->bytes += shared_buffer_room (owner);
}

//  How long the operation itself may wait (LOCK).
static uint64_t
s_wait_of (const grid_request_t *record)
{
    return record->options && record->options->given & OPT_wait ? record->options->wait : 0;
}

//  Without its options, and the names of its parts.
static uint64_t
s_size_of (const grid_request_t *record)
{
    bool sized = record->value.kind == VALUE_BYTES || record->value.kind == VALUE_TREE;
    return record->map.size + (record->has_key ? record->key.size : 0)
           + (sized ? record->value.bytes.size : 0);
}

//  Returns the slot, or 0 if there is no room.
static uint32_t
s_add (upstream_t *self, s_queue_t *queue, redis_request_t *request, const grid_request_t *record,
       shared_buffer_t *owner, redis_reply_fn *then, uint64_t mark, uint64_t now)
{
    uint32_t slot = s_take_slot (self);
    bool waits = s_wait_of (record) > 0;
    body_t *body = slot ? s_open (self, queue, request, s_size_of (record), owner || waits) : NULL;
    static const value_t attached = { .kind = VALUE_ATTACHED };
    if (!slot)
        return 0;
    self->count++;
    s_slot_t *it = &self->slots[slot];
    uint64_t connection = (request->connection ? request->connection->id : request->lane) & INT32_MAX;
    uint64_t id = WIRE_ID_GATEWAY | connection << 32 | (uint64_t) (it->generation & 0x3ff) << S_SLOT_BITS
                  | slot | (request->order.scope != ORDER_PER_KEY ? WIRE_ID_IN_ORDER : 0);
    if (body) {
        size_t before = body->bytes.size;
        wire_request (&body->bytes, id, record->op, record->map, record->has_key ? &record->key : NULL,
                      owner ? &attached : &record->value, record->options);
        if (!body->bytes.failed) {
            *it = (s_slot_t) { .request = request,
                               .id = id,
                               .then = then,
                               .mark = mark,
                               .body = body,
                               .offset = before,
                               .size = body->bytes.size - before,
                               .until = now + self->config->deadline + s_wait_of (record),
                               .generation = it->generation,
                               .key_wait = record->op == OP_WAIT ? (uint16_t) s_wait_of (record) : 0,
                               .waits_for_lock = waits && record->op == OP_LOCK,
                               .writes = op_info (record->op)->writes };
            body->records++;
            body->refs++;
            body->waits = waits;
            self->has_waits = self->has_waits || it->waits_for_lock;
            if (owner)
                s_attach (self, body, record->value.bytes, owner);
            self->bytes += it->size + (before == WIRE_SIGNATURE_SIZE ? before : 0);
            return slot;
        }
        body->bytes.size = before;
        body->bytes.failed = false;
    }
    s_free_slot (self, slot);
    return 0;
}

//  Deferred records keep their place even if the node has joined a cluster meanwhile.
static bool
s_needs_waves (const upstream_t *self, const redis_request_t *request, const grid_request_t *record)
{
    if (self->config->routers < 2 || !request->connection || !record->has_key || record->op == OP_PUBLISH)
        return false;
    const wave_queue_t *waves = request->connection->waves;
    return (request->order.scope == ORDER_TOTAL && gateway_is_standalone (request->gateway))
           || (waves && waves->end < waves->count);
}

//  True if a record would directly follow one of its connection in the same batch.
static bool
s_follows_in_batch (const upstream_t *self, const redis_request_t *request, uint64_t size, bool alone)
{
    const body_t *body = s_joinable (self, &self->ordinary, size, alone);
    return body && body->records && body->connection == request->connection;
}

bool
upstream_add (upstream_t *self, redis_request_t *request, const grid_request_t *record,
              shared_buffer_t *owner, redis_reply_fn *then, uint64_t mark, uint64_t now)
{
    if (!s_needs_waves (self, request, record))
        return s_add (self, &self->ordinary, request, record, owner, then, mark, now);
    if (!waves_reserve (&request->connection->waves))
        return false;
    wave_queue_t *waves = request->connection->waves;
    uint32_t actor = slot_partition (slot_of_key (record->key), self->config->partitions)
                     % self->config->actors;
    bool defers = waves_must_defer (
        waves, request, actor,
        s_follows_in_batch (self, request, s_size_of (record), owner || s_wait_of (record)));
    uint32_t slot = s_add (self, defers ? &self->deferred : &self->ordinary, request, record, owner, then,
                           mark, now);
    if (!slot)
        return false;
    self->slots[slot].waves = waves;
    waves_add (&self->waves, waves, request,
               (wave_item_t) { slot, committer_hash (record->key), (uint8_t) actor, false }, defers);
    return true;
}

bool
upstream_add_priority (upstream_t *self, redis_request_t *request, const grid_request_t *record,
                       redis_reply_fn *then, uint64_t mark, uint64_t now)
{
    return s_add (self, &self->priority, request, record, NULL, then, mark, now);
}

static bytes_t
s_record_of (const s_slot_t *it)
{
    return bytes_of (it->body->bytes.data + it->offset, it->size);
}

//  Moves a slot's record, or one that replaces it, to a new batch. Returns false if out of memory.
static bool
s_move (upstream_t *self, s_queue_t *queue, s_slot_t *it, bytes_t record)
{
    body_t *body = s_open (self, queue, it->request, record.size, it->body->owner || it->body->waits);
    if (!body)
        return false;
    size_t before = body->bytes.size;
    buf_add (&body->bytes, record.data, record.size);
    if (body->bytes.failed) {
        body->bytes.failed = false;
        return false;
    }
    it->size = record.size;
    self->bytes += it->size + (before == WIRE_SIGNATURE_SIZE ? before : 0);
    body->records++;
    body->refs++;
    body->waits = it->body->waits;
    if (it->body->owner)
        s_attach (self, body, it->body->value, it->body->owner);
    s_release (self, it->body);
    it->body = body;
    it->offset = before;
    return true;
}

static bool
s_retry (upstream_t *self, s_slot_t *it, bytes_t record)
{
    bool is_moved = s_move (self, it->body->queue, it, record);
    self->stats->again += is_moved;
    self->has_cancellations |= it->request->order.is_cancelled;
    return is_moved;
}

bool
upstream_has_unsent (const upstream_t *self)
{
    return self->ordinary.first && self->ordinary.first->records;
}

waves_t *
upstream_waves (upstream_t *self)
{
    return &self->waves;
}

static void
s_answer (upstream_t *self, uint32_t slot, const reply_t *reply, upstream_reply_fn *fn)
{
    s_slot_t it = self->slots[slot];
    s_free_slot (self, slot);
    s_release (self, it.body);
    fn (it.request, it.then, reply, it.mark);
}

//  Retries keep their order: records may be for the same key.
static void
s_append (upstream_t *self, uint32_t slot)
{
    self->slots[slot].next = 0;
    if (self->waiting)
        self->slots[self->waiting_last].next = slot;
    else
        self->waiting = slot;
    self->waiting_last = slot;
}

static uint64_t
s_retry_delay (const reply_t *reply)
{
    meta_t meta;
    bool is_given = meta_decode (reply->meta, &meta) && meta.given & META_retry;
    return is_given && meta.retry < 1000 ? meta.retry : UPSTREAM_AGAIN_MS;
}

static void
s_wait (upstream_t *self, uint32_t slot, uint64_t due)
{
    s_slot_t *it = &self->slots[slot];
    const s_slot_t *previous = &self->slots[self->waiting ? self->waiting_last : 0];
    bool follows = self->waiting && previous->id >> 32 == it->id >> 32 && previous->due > due;
    it->due = follows ? previous->due : due;
    body_t *body = it->body;
    if (body->is_sent
        && !body->waits) { // A large record would otherwise stop all connections until its retry
        uint64_t bytes = sooner (it->size + body->value.size, s_weight (body) - body->refused_bytes);
        body->refused_bytes += bytes;
        body->queue->flying_bytes -= bytes;
    }
    s_append (self, slot);
    if (it->request->connection)
        it->request->connection->again++;
    if (it->waves)
        it->waves->refused++;
}

static void
s_cancel (upstream_t *self, uint32_t slot)
{
    self->slots[slot].next = self->cancelled;
    self->cancelled = slot;
}

//  A barrier may take several steps, which must all happen once it has begun.
static bool
s_may_withdraw (const upstream_t *self, const s_slot_t *it)
{
    const order_place_t *place = it->request ? &it->request->order : NULL;
    return place && place->is_cancelled && place->kind != ORDER_BARRIER && place->kind != ORDER_NONE
           && !it->body->is_sent && it->body->queue == &self->ordinary;
}

//  Moves the records of a batch back to the ordinary queue, except for those of cancelled commands.
static void
s_requeue (upstream_t *self, body_t *body)
{
    mp_reader_t reader;
    request_t record;
    body->refs++;                                        // Otherwise its last record would free it
    self->bytes += body->records ? 0 : body->bytes.size; // Only a batch with records has been counted
    for (bool is_open = wire_open (buf_bytes (&body->bytes), &reader);
         is_open && wire_next_request (&reader, &record) == WIRE_RECORD;) {
        uint32_t slot = (uint32_t) (record.id & (UPSTREAM_MAX - 1));
        s_slot_t *it = &self->slots[slot];
        if (it->request && it->body == body && body->bytes.data + it->offset + it->size == reader.at
            && (it->is_withdrawn || !s_move (self, &self->ordinary, it, s_record_of (it))))
            s_cancel (self, slot);
    }
    s_release (self, body);
}

void
upstream_note_cancellation (upstream_t *self)
{
    self->has_cancellations = true;
}

//  The router cancels the records that it has. These are still waiting for room in its window.
void
upstream_withdraw_cancelled (upstream_t *self)
{
    bool any = false;
    if (self->has_cancellations && upstream_has_unsent (self))
        for (s_slot_t *it = self->slots + 1; it < self->slots + self->used; it++)
            any |= it->is_withdrawn = s_may_withdraw (self, it);
    self->has_cancellations = false;
    if (!any)
        return;
    body_t *unsent = self->ordinary.first;
    self->ordinary.first = self->ordinary.last = NULL;
    for (body_t *body; (body = unsent);) {
        unsent = body->next;
        body->queue = &self->withdrawn;
        body->next = self->withdrawn.first;
        self->withdrawn.first = body;
        s_requeue (self, body);
    }
}

bool
upstream_fail_cancelled (upstream_t *self, upstream_reply_fn *fn)
{
    bool any = self->cancelled;
    for (uint32_t slot; (slot = self->cancelled);) {
        self->cancelled = self->slots[slot].next;
        bool is_refused = self->slots[slot].request->order.is_refused;
        s_answer (self, slot, &(reply_t) { .status = is_refused ? ZGRID_UNAVAILABLE : ZGRID_TIMEOUT }, fn);
    }
    return any;
}

bool
upstream_would_follow (const upstream_t *self, uint32_t slot)
{
    const s_slot_t *it = &self->slots[slot];
    return s_follows_in_batch (self, it->request, it->size, it->body->owner || it->body->waits);
}

bool
upstream_send_deferred (upstream_t *self, uint32_t slot, uint64_t now)
{
    s_slot_t *it = &self->slots[slot];
    if (it->request->order.is_cancelled) {
        s_cancel (self, slot);
        return true;
    }
    if (it->until < now + self->config->deadline)
        it->until = now + self->config->deadline;
    return s_move (self, &self->ordinary, it, s_record_of (it));
}

static uint32_t
s_slot_of (const upstream_t *self, const reply_t *reply)
{
    uint32_t slot = (uint32_t) (reply->id & (UPSTREAM_MAX - 1));
    return slot < self->used ? slot : 0;
}

//  A record may be queued behind others of its connection, so it is not late while those make progress.
static uint64_t
s_deadline (const upstream_t *self, const s_slot_t *it)
{
    const redis_connection_t *connection = it->request->connection;
    uint64_t renewed = connection ? connection->progress_at + self->config->deadline : 0;
    return renewed > it->until ? renewed : it->until;
}

//  True if the command needs a value that the server did not keep for a retry. DM.CAS only uses the status,
//  and the senders of EXEC and RUN know for themselves which of their commands need a result.
static bool
s_has_lost_value (const s_slot_t *it, const reply_t *reply)
{
    if (!it->writes || reply->value.kind != VALUE_NIL || !reply_is_dropped (reply))
        return false;
    mp_reader_t reader = mp_of (s_record_of (it));
    request_t record;
    return wire_next_request (&reader, &record) == WIRE_RECORD && record.op != OP_CAS
           && !op_has_trait (record.op, TRAIT_POPS) && wire_expects_value (s_record_of (it), reply->status);
}

static void
s_receive (upstream_t *self, reply_t *reply, upstream_reply_fn *fn, uint64_t now)
{
    uint32_t slot = s_slot_of (self, reply);
    const s_slot_t *it = &self->slots[slot];
    if (!it->request || it->id != reply->id || it->due) {
        if (it->is_reserved && it->id == reply->id)
            s_recycle_slot (self, slot);
        self->stats->late += reply->id != 0;
        return;
    }
    if (it->denied && reply->status == ZGRID_LOCKED)
        reply->status = ZGRID_DENIED;
    if (s_has_lost_value (it, reply))
        reply->status = ZGRID_MAYBE;
    bool is_temporary = reply->status == ZGRID_BUSY || reply->status == ZGRID_TRYAGAIN;
    if (is_temporary && now + it->key_wait < it->until) {
        s_wait (self, slot, now + (it->key_wait ? S_WAIT_AGAIN_MS : s_retry_delay (reply)));
        return;
    }
    if (is_temporary)
        reply->status = ZGRID_TIMEOUT; // The deadline has passed without execution
    else if (it->request->connection && it->request->connection->first == it->request)
        it->request->connection->progress_at = now;
    s_answer (self, slot, reply, fn);
}

//  Replies are read in small groups, so that the cache misses for their slots and requests overlap.
void
upstream_receive (upstream_t *self, bytes_t body, upstream_reply_fn *fn, uint64_t now)
{
    mp_reader_t reader;
    reply_t replies[S_READ_AHEAD];
    wire_step_t step = wire_open (body, &reader) ? WIRE_RECORD : WIRE_BROKEN;
    while (step == WIRE_RECORD) {
        size_t count = 0;
        while (count < S_READ_AHEAD && (step = wire_next_reply (&reader, &replies[count])) == WIRE_RECORD)
            s_prefetch_slot (self, s_slot_of (self, &replies[count++]));
        for (size_t at = 0; at < count; at++)
            request_prefetch (self->slots[s_slot_of (self, &replies[at])].request,
                              offsetof (redis_request_t, timing.words));
        for (size_t at = 0; at < count; at++)
            request_prefetch_reply (self->slots[s_slot_of (self, &replies[at])].request);
        for (size_t at = 0; at < count; at++)
            s_receive (self, &replies[at], fn, now);
    }
    self->stats->broken += step == WIRE_BROKEN;
}

void
upstream_end (upstream_t *self, upstream_reply_fn *fn)
{
    for (uint32_t slot = 1; slot < self->used; slot++) {
        s_slot_t it = self->slots[slot];
        if (!it.request)
            continue;
        reply_t lost = { .status = it.writes ? ZGRID_MAYBE : ZGRID_TIMEOUT };
        s_free_slot (self, slot); // Its batch is freed with all others
        fn (it.request, it.then, &lost, it.mark);
    }
}

//  Ends the wait of a LOCK whose client has disconnected, or whose user has lost the permission. The router
//  then answers the LOCK, with its token if it has been granted already.
static void
s_detach (upstream_t *self, s_slot_t *it)
{
    static const options_t detach = { .given = OPT_detach };
    const redis_connection_t *connection = it->request->connection;
    mp_reader_t reader = mp_of (s_record_of (it));
    request_t lock;
    if (it->detached || wire_next_request (&reader, &lock) != WIRE_RECORD)
        return;
    bool is_connected = connection && !connection->finished;
    it->denied = is_connected && gateway_users (connection->gateway)
                 && !(connection->user && users_may (connection->user, RIGHT_LOCK, lock.map));
    if ((is_connected && !it->denied) || !it->body->is_sent)
        return;
    buf_t record = BUF_INIT;
    wire_request (&record, lock.id, OP_LOCK, lock.map, &lock.key, NULL, &detach);
    it->detached = !record.failed && s_retry (self, it, buf_bytes (&record));
    buf_clear (&record);
}

void
upstream_note_disconnect (upstream_t *self, const redis_connection_t *connection)
{
    self->must_recheck = self->must_recheck || (self->has_waits && connection->writes);
}

void
upstream_note_new_users (upstream_t *self)
{
    self->must_recheck = self->has_waits;
}

//  Fails sent records that got no reply in time, and ends the lock waits that must not continue.
static void
s_find_lost (upstream_t *self, upstream_reply_fn *fn, uint64_t now)
{
    self->last_check = now;
    self->must_recheck = self->has_waits = false;
    for (uint32_t slot = 1; slot < self->used && self->count; slot++) {
        s_slot_t *it = &self->slots[slot];
        if (it->is_reserved && now >= it->until)
            s_recycle_slot (self, slot);
        bool waits = it->request && it->waits_for_lock;
        self->has_waits = self->has_waits || waits;
        if (waits && !it->due)
            s_detach (self, it);
        if (!it->request || it->due || now < it->until || now < s_deadline (self, it) + UPSTREAM_LINGER_MS)
            continue;
        reply_t lost = { .status = it->writes ? ZGRID_MAYBE : ZGRID_TIMEOUT };
        if (!it->body->is_sent)
            continue; // The window is full: sent records must be answered first
        //  A busy slot repeats its IDs within milliseconds, so it must not be used until the reply is in.
        it->is_reserved = true;
        it->until = now + S_RESERVED_MS;
        s_answer (self, slot, &lost, fn);
    }
}

uint64_t
upstream_turn (upstream_t *self, upstream_reply_fn *fn, uint64_t now)
{
    uint64_t next = UINT64_MAX;
    uint32_t list = self->waiting;
    self->waiting = 0;
    while (list) {
        uint32_t slot = list;
        s_slot_t *it = &self->slots[slot];
        list = it->next;
        if (it->due > now || !s_retry (self, it, s_record_of (it))) {
            uint64_t wait = it->due > now ? it->due - now : UPSTREAM_AGAIN_MS;
            s_append (self, slot);
            next = wait < next ? wait : next;
        } else {
            it->due = 0;
            if (it->request->connection)
                it->request->connection->again--;
            if (it->waves)
                it->waves->refused--;
        }
    }
    if (self->count == 0)
        return next;
    if (self->must_recheck || now - self->last_check >= S_LOOK_MS)
        s_find_lost (self, fn, now);
    return next < S_LOOK_MS ? next : S_LOOK_MS;
}
