//  forward_batch: sends the simple requests for one storage actor together, with one allocation, one timer
//  and one range of IDs for all of them (ADR 93).
//
//  A batch covers only the first attempt of requests that need not wait for each other. Everything else is
//  left to records: as soon as a request is refused, is late, or is followed by one that depends on it, its
//  lane is *split*, which turns the lane's items into the records that they would otherwise have been. A lane
//  is the requests of one connection for one partition.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

#include "base/fault_rules.h"
#include "base/mem.h"
#include "data/partition/intent.h"
#include "protocol/op_options.h"
#include "protocol/slot.h"
#include "protocol/wire_impl.h"

#define S_ITEMS_MAX 256
#define S_REQUEST_MAX 2048 // Bytes. The cost of a larger request is mostly that of copying it
#define S_ITEM_OVERHEAD 72 // The most that an ID and a session add to a request
#define S_BATCHES_MAX 512  // While a router has this many, further requests become records
#define S_SPARE_MAX 16

//  The router acts on these options, or replaces them.
#define S_ROUTER_OPTIONS                                                                                     \
    (OPT_session | OPT_ack | OPT_after | OPT_deadline | OPT_fwd | OPT_relayed | OPT_attach | OPT_announce    \
     | OPT_epoch | OPT_park | OPT_read | OPT_wait | OPT_detach | OPT_origin)

typedef struct {
    hash_link_t link;      // By lane
    session_write_t write; // Only while a write is sent and unanswered
    group_t *group;        // NULL once it has been answered or split
    forward_batch_t *batch;
    uint64_t client_id;
    uint64_t serial; // Its order of arrival
    uint8_t session[SESSION_SIZE];
    uint32_t offset; // Of the request in the batch's data. The next four are relative to that
    uint16_t elements_at, elements_size, pairs_at, size;
    uint16_t op, pair_count, slot, partition;
    uint8_t elements;
    bool writes;
} s_item_t;

struct forward_batch {
    TAILQ_ENTRY (forward_batch) place; // Among the unsent or the spare batches
    target_t *target;                  // A new view replaces the targets, but splits all batches first
    uint64_t opened_at, sent_at;
    uint64_t first_id; // The other items have the following IDs. It is 0 until the batch is sent
    uint32_t message;  // As forward_record_t.last_message
    uint32_t count, pending;
    buf_t data; // The requests as their clients sent them
    s_item_t items[S_ITEMS_MAX];
};

//  ------------------------------------------------------------------------------------------------
//  Batches and their items

//  Returns the place of the last sent batch whose first ID is at most `id`. There must be one.
static uint32_t
s_place_of (const forward_batches_t *batches, uint64_t id)
{
    uint32_t low = 0, high = batches->sent_count;
    while (high - low > 1) {
        uint32_t middle = low + (high - low) / 2;
        *(batches->sent[middle]->first_id <= id ? &low : &high) = middle;
    }
    return low;
}

static void
s_free (forward_batch_t *batch)
{
    buf_clear (&batch->data);
    mem_free (batch);
}

static void
s_release (forward_t *self, forward_batch_t *batch)
{
    forward_batches_t *batches = &self->batches;
    if (batch->first_id) {
        uint32_t place = s_place_of (batches, batch->first_id);
        memmove (&batches->sent[place], &batches->sent[place + 1],
                 (--batches->sent_count - place) * sizeof (forward_batch_t *));
    } else
        TAILQ_REMOVE (&batches->unsent, batch, place);
    if (batch->target->batch == batch)
        batch->target->batch = NULL;
    if (batches->last_answered == batch)
        batches->last_answered = NULL;
    batches->count--;
    if (batches->spare_count == S_SPARE_MAX)
        s_free (batch);
    else {
        TAILQ_INSERT_HEAD (&batches->spare, batch, place);
        batches->spare_count++;
    }
}

static bool
s_has_space (const forward_t *self, const forward_batch_t *batch, size_t size)
{
    uint64_t bytes = batch->data.size + size + (uint64_t) (batch->count + 2) * S_ITEM_OVERHEAD;
    return batch->count < sooner (S_ITEMS_MAX, self->config.body_records)
           && bytes <= sooner (EXECUTE_BYTES_MAX, self->config.body_bytes);
}

//  Returns a batch for this target with room for a request, or NULL.
static forward_batch_t *
s_open (forward_t *self, target_t *target, size_t size, uint64_t now)
{
    forward_batches_t *batches = &self->batches;
    if (target->batch && s_has_space (self, target->batch, size))
        return buf_reserve (&target->batch->data, size) ? target->batch : NULL;
    if (!batches->sent)
        batches->sent = mem_alloc (S_BATCHES_MAX * sizeof (forward_batch_t *));
    if (!batches->sent || batches->count == S_BATCHES_MAX)
        return NULL;
    forward_batch_t *batch = TAILQ_FIRST (&batches->spare);
    if (batch) {
        TAILQ_REMOVE (&batches->spare, batch, place);
        batches->spare_count--;
        buf_reset (&batch->data);
    } else if ((batch = mem_alloc (sizeof *batch)))
        batch->data = (buf_t) BUF_INIT;
    else
        return NULL;
    if (!buf_reserve (&batch->data, size)) {
        s_free (batch);
        return NULL;
    }
    batch->target = target;
    batch->opened_at = now;
    batch->first_id = batch->count = batch->pending = 0;
    batches->count++;
    TAILQ_INSERT_TAIL (&batches->unsent, batch, place);
    return target->batch = batch;
}

//  An item counts against the limits exactly as its record would, so splitting never exceeds them.
static inline void
s_count (forward_t *self, const s_item_t *item, uint64_t one)
{
    uint64_t size = (uint64_t) item->elements_size + item->size - item->pairs_at;
    item->batch->pending += (uint32_t) one;
    forward_count_request (self, item->group, record_policies[RECORD_ORDINARY], one, size, true);
}

//  Removes an item, and its batch if it was the last one there.
static inline void
s_remove (forward_t *self, s_item_t *item)
{
    forward_batch_t *batch = item->batch;
    hash_table_remove (&self->batches.lanes, &item->link);
    if (item->writes && batch->first_id)
        TAILQ_REMOVE (&self->owned[item->partition].own[false].writes, &item->write, place);
    s_count (self, item, UINT64_MAX);
    item->group = NULL;
    if (batch->pending == 0)
        s_release (self, batch);
}

static inline bytes_t
s_elements (const s_item_t *item)
{
    return bytes_of (item->batch->data.data + item->offset + item->elements_at, item->elements_size);
}

static inline bool
s_is_in_lane (const s_item_t *item, const lane_t *lane)
{
    return item->group->client == lane->client && item->partition == lane->partition
           && lane_connection (lane->client, item->client_id) == lane->connection;
}

//  ------------------------------------------------------------------------------------------------
//  Splitting

static uint64_t
s_id_of (const s_item_t *item)
{
    return item->batch->first_id + (uint64_t) (item - item->batch->items);
}

//  Replaces an item with a record in the same state. Returns false if out of memory.
static bool
s_split_item (forward_t *self, s_item_t *item)
{
    const forward_batch_t *batch = item->batch;
    mp_reader_t reader = mp_of (bytes_of (batch->data.data + item->offset, item->size));
    request_t request;
    options_t options;
    const char *why;
    (void) wire_next_request (&reader, &request);
    (void) op_options_decode (&request, &options, &why);
    group_t without_with = { .client = item->group->client }; // A later WITH does not apply to this request
    forward_record_t *record = record_new (self, &without_with, &request, &options, NULL, 0,
                                           batch->opened_at);
    if (record) {
        record->group = item->group;
        record->serial = item->serial;
    }
    if (!record || !record_adopt (self, record)) {
        record_free (self, record);
        return false;
    }
    if (!batch->first_id)
        record_due (self, record);
    else {
        record_set_id (self, record, s_id_of (item));
        record_note_sent (self, record, batch->target, batch->message, batch->sent_at);
    }
    if (batch->first_id && item->writes) {
        memcpy (record->session, item->session, SESSION_SIZE);
        record->session_owner = SESSION_OWNER_ROUTER;
        record->in_own.id = record->wire_id;
        TAILQ_INSERT_BEFORE (&item->write, &record->in_own, place);
    }
    s_remove (self, item);
    return true;
}

//  Returns the oldest item of a lane, or NULL.
static s_item_t *
s_oldest (const forward_t *self, const lane_t *lane)
{
    s_item_t *oldest = NULL;
    for (hash_link_t *link = hash_table_find (&self->batches.lanes, lane->hash); link;
         link = hash_table_next (link)) {
        s_item_t *item = (s_item_t *) link;
        if (s_is_in_lane (item, lane) && (!oldest || item->serial < oldest->serial))
            oldest = item;
    }
    return oldest;
}

bool
batches_make_way (forward_t *self, const forward_record_t *record, uint32_t partition)
{
    if (!self->batches.count || !record->policy.is_queued || LEFT_OUT (batch_split))
        return true;
    const lane_t lane = lane_of (record->group->client, record->client_id, partition);
    for (s_item_t *item; (item = s_oldest (self, &lane));)
        if (!s_split_item (self, item))
            return false;
    return true;
}

//  Splits an item's lane, or ends the item if there is no memory for that. No record can be waiting for it,
//  because a lane takes no new record until it has been split.
static void
s_split_or_fail (forward_t *self, s_item_t *item, uint64_t now)
{
    group_t *group = item->group;
    lane_t lane = lane_of (group->client, item->client_id, item->partition);
    uint64_t serial = item->serial;
    s_item_t *oldest;
    bool is_split = false;
    while ((oldest = s_oldest (self, &lane))) {
        bool is_it = oldest->serial == serial; // Splitting may free the item
        if (!s_split_item (self, oldest))
            break;
        is_split |= is_it;
    }
    if (is_split)
        return;
    bool is_in_doubt = item->writes && item->batch->first_id;
    ++*(is_in_doubt ? &self->stats.maybes : &self->stats.timeouts);
    group_reply_error (group, item->client_id, is_in_doubt ? ZGRID_MAYBE : ZGRID_TIMEOUT,
                       "the member has no memory to send the request again");
    s_remove (self, item);
    group_settle (self, group, now);
}

static void
s_split_batch (forward_t *self, forward_batch_t *batch, uint64_t now)
{
    batch->pending++; // The batch must outlive its last item
    for (s_item_t *item = batch->items; item < batch->items + batch->count; item++)
        if (item->group)
            s_split_or_fail (self, item, now);
    s_release (self, batch);
}

void
batches_split_all (forward_t *self)
{
    forward_batches_t *batches = &self->batches;
    while (batches->count) {
        forward_batch_t *batch = batches->sent_count ? batches->sent[0] : TAILQ_FIRST (&batches->unsent);
        s_split_batch (self, batch, batch->opened_at);
    }
}

void
batches_clear (forward_t *self)
{
    forward_batches_t *batches = &self->batches;
    batches_split_all (self);
    for (forward_batch_t *batch = TAILQ_FIRST (&batches->spare), *next; batch; batch = next) {
        next = TAILQ_NEXT (batch, place);
        s_free (batch);
    }
    hash_table_clear (&batches->lanes, NULL);
    mem_free (batches->sent);
}

//  ------------------------------------------------------------------------------------------------
//  Adding requests

//  True for a small request on one key that goes to its primary, and that the router passes on unchanged.
static bool
s_is_simple (const forward_t *self, const group_t *group, const request_t *request, const options_t *options)
{
    unsigned op = request->op;
    if (self->alone || group->step || group->with_session || group->deadline
        || (options->given & S_ROUTER_OPTIONS) || options->unknown || options->ignored
        || request->raw.size > S_REQUEST_MAX || request->value.kind == VALUE_ATTACHED)
        return false;
    if (op_info (op)->routing != ROUTING_KEY || op == OP_LOCK || op == OP_EXEC || op == OP_RUN
        || op == OP_REVOKE || op_has_trait (op, TRAIT_WAITS | TRAIT_ARCHIVE))
        return false;
    if (!group->client->route_size && wire_id_is_in_order (request->id))
        return false;
    return !bytes_equal (request->map, intent_map ()) && view_map (self->view, request->map)->mode != MAP_AP;
}

//  True if nothing in the lane is ordered before a request for this slot. Comparing slots saves hashing the
//  key, and a false match only makes the request a record.
static bool
s_is_independent (const forward_t *self, const lane_t *lane, uint32_t slot)
{
    uint32_t count = 0;
    for (const hash_link_t *link = hash_table_find (&self->batches.lanes, lane->hash); link;
         link = hash_table_next (link))
        if ((((const s_item_t *) link)->slot == slot && !LEFT_OUT (batch_keys))
            || ++count == ORDER_ACTIVE_MAX)
            return false;
    return !hash_table_find (&self->orders, lane->hash) || LEFT_OUT (batch_queues);
}

bool
batches_add (forward_t *self, group_t *group, const request_t *request, const options_t *options,
             uint64_t now)
{
    if (!s_is_simple (self, group, request, options))
        return false;
    uint32_t slot = slot_of_key (request->key), partition = slot_partition (slot, self->view->partitions);
    uint32_t target = self->owned[partition].target, pair_count = 0;
    lane_t lane = lane_of (group->client, request->id, partition);
    if (target >= TARGET_PENDING || !s_is_independent (self, &lane, slot))
        return false;
    bytes_t elements;
    uint8_t element_count = record_find_elements (request, true, &elements);
    mp_reader_t pairs = mp_of (request->options);
    if (request->options.size)
        (void) mp_map (&pairs, &pair_count);
    size_t pairs_size = (size_t) (pairs.end - pairs.at), size = elements.size + pairs_size;
    if (group->client->route_size // The gateway has its own window
        && !(forward_has_room (self, size) && window_has_room (self, group->client, WINDOW_REQUESTS, size)))
        return false;
    forward_batch_t *batch = hash_table_reserve (&self->batches.lanes)
                                 ? s_open (self, &self->targets[target], request->raw.size, now)
                                 : NULL;
    if (!batch)
        return false;
    s_item_t *item = &batch->items[batch->count++];
    item->link.hash = lane.hash;
    item->group = group;
    item->batch = batch;
    item->client_id = request->id;
    item->serial = ++self->last_serial;
    item->offset = (uint32_t) batch->data.size;
    item->elements_at = (uint16_t) (elements.data - request->raw.data);
    item->elements_size = (uint16_t) elements.size;
    item->pairs_at = (uint16_t) (request->raw.size - pairs_size);
    item->size = (uint16_t) request->raw.size;
    item->op = (uint16_t) request->op;
    item->pair_count = (uint16_t) pair_count;
    item->slot = (uint16_t) slot;
    item->partition = (uint16_t) partition;
    item->elements = element_count;
    item->writes = op_info (request->op)->writes;
    buf_add (&batch->data, request->raw.data, request->raw.size);
    hash_table_add (&self->batches.lanes, &item->link);
    s_count (self, item, 1);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Sending

//  A batch has no timer for deadlines, so it is split well before the earliest of them.
static uint64_t
s_lifetime (const forward_t *self)
{
    return sooner (self->config.silence, sooner (self->config.deadline, self->config.gateway_deadline) / 2);
}

//  Returns false if a write has no session. `out` has room for the whole batch.
static bool
s_encode (forward_t *self, s_item_t *item, uint64_t id, uint64_t age, buf_t *out)
{
    const uint8_t *request = item->batch->data.data + item->offset;
    forward_encode_request (out, id, s_elements (item), item->elements,
                            bytes_of (request + item->pairs_at, (size_t) item->size - item->pairs_at),
                            item->pair_count + (item->writes ? 3U : 0U));
    if (!item->writes)
        return true;
    router_session_t *own = &self->owned[item->partition].own[false];
    if (!session_prepare (self, own))
        return false;
    memcpy (item->session, own->session, SESSION_SIZE);
    item->write.id = id;
    TAILQ_INSERT_TAIL (&own->writes, &item->write, place);
    uint64_t within = item->group->client->route_size ? self->config.deadline : self->config.gateway_deadline;
    options_add_session (out, own->session, LEFT_OUT (batch_ack) ? id : TAILQ_FIRST (&own->writes)->id,
                         sooner (within, DEADLINE_MOST_MS) - age);
    return true;
}

static bool
s_has_reads (const forward_batch_t *batch)
{
    for (const s_item_t *item = batch->items; item < batch->items + batch->count; item++)
        if (!item->writes)
            return true;
    return false;
}

//  Returns false, and leaves the batch as it was, if it cannot be sent now.
static bool
s_send (forward_t *self, forward_batch_t *batch, uint64_t now)
{
    const target_t *target = batch->target;
    uint64_t age = now - batch->opened_at, first_id = self->last_number + 1;
    if (age >= s_lifetime (self)
        || (self->port.ready && !self->port.ready (self->port.arg, target->node, target->actor)))
        return false;
    body_begin (self, target, batch->pending > 1, s_has_reads (batch));
    if (!buf_reserve (&self->body, batch->data.size + (size_t) batch->count * S_ITEM_OVERHEAD))
        return false;
    self->last_number += batch->count;
    uint32_t encoded = 0;
    for (s_item_t *item = batch->items; encoded < batch->count; item++, encoded++)
        if (item->group && !s_encode (self, item, first_id + encoded, age, &self->body))
            break;
    if (encoded < batch->count || !body_send (self, target, 0, 0, false)) {
        for (s_item_t *item = batch->items; item < batch->items + encoded; item++)
            if (item->group && item->writes)
                TAILQ_REMOVE (&self->owned[item->partition].own[false].writes, &item->write, place);
        return false;
    }
    batch->first_id = first_id;
    batch->sent_at = now;
    batch->message = body_number (self);
    self->stats.sent += batch->pending;
    return true;
}

void
batches_send (forward_t *self, uint64_t now)
{
    forward_batches_t *batches = &self->batches;
    for (forward_batch_t *batch; (batch = TAILQ_FIRST (&batches->unsent));) {
        if (!s_send (self, batch, now)) {
            s_split_batch (self, batch, now);
            continue;
        }
        TAILQ_REMOVE (&batches->unsent, batch, place);
        batches->sent[batches->sent_count++] = batch;
        batch->target->has_detour = false;
        if (batch->target->batch == batch)
            batch->target->batch = NULL;
    }
}

uint64_t
batches_wake (forward_t *self, uint64_t now)
{
    forward_batches_t *batches = &self->batches;
    while (batches->sent_count) {
        uint64_t until = batches->sent[0]->opened_at + s_lifetime (self);
        if (now < until)
            return until - now;
        s_split_batch (self, batches->sent[0], now);
    }
    return UINT64_MAX;
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static s_item_t *
s_find (forward_batches_t *batches, uint64_t id)
{
    forward_batch_t *batch = batches->last_answered;
    if (!batch || id - batch->first_id >= batch->count) {
        batch = batches->sent_count ? batches->sent[s_place_of (batches, id)] : NULL;
        if (!batch || id - batch->first_id >= batch->count)
            return NULL;
        batches->last_answered = batch;
    }
    s_item_t *item = &batch->items[id - batch->first_id];
    if (item + 2 < batch->items + batch->count) { // Replies usually arrive in order
        __builtin_prefetch (&item[2].link, 1);
        __builtin_prefetch (&item[2].writes, 1);
        hash_table_prefetch (&batches->lanes, item[1].link.hash);
    }
    return item->group ? item : NULL;
}

bool
batches_answer (forward_t *self, const reply_t *reply, bytes_t raw, uint64_t now)
{
    s_item_t *item = s_find (&self->batches, reply->id);
    if (!item)
        return false;
    group_t *group = item->group;
    const forward_batch_t *batch = item->batch;
    if (!status_is_final (reply->status)) {
        s_split_or_fail (self, item, now);
        return false;
    }
    if (forward_is_slow (self, group->client, batch->opened_at, now))
        forward_report_slow (self, group->client, item->op, s_elements (item), reply->status,
                             now - batch->opened_at);
    target_note_silence (self, batch->target, false, now);
    if (raw.size > SESSION_RESULT_SMALL && item->writes)
        release_note_result (self, &self->owned[item->partition].own[false], raw.size, now);
    group_reply_raw (self, group, item->client_id, raw, !item->writes);
    s_remove (self, item);
    group_settle (self, group, now);
    return true;
}
