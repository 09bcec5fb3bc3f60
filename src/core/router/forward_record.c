//  forward_record: stores clients' records while they are in flight, in the table and in queues.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"
#include "base/mem.h"
#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "protocol/op_options.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "protocol/wire_impl.h"
#include "protocol/zmtp/zmtp_slices.h"
#include "base/fault_rules.h"

#define S_BYTES_HEAD 5   // The type and the length of an inserted value
#define S_SMALL_MAX 2048 // Larger records use malloc, because nothing trims the router's slab allocator

//  ------------------------------------------------------------------------------------------------
//  Storing a request

forward_record_t *
record_copy (forward_t *self, const forward_record_t *model, size_t data_size)
{
    size_t size = sizeof *model + data_size;
    //  Unlike mem_alloc, mem_resize asks for huge pages for a large block.
    forward_record_t *record = size <= S_SMALL_MAX ? slab_alloc (self->slab, size) : mem_resize (NULL, size);
    if (record) {
        *record = *model;
        record->slab_size = size <= S_SMALL_MAX ? (uint16_t) size : 0;
    }
    return record;
}

void
record_free (forward_t *self, forward_record_t *record)
{
    if (record && record->slab_size)
        slab_free (self->slab, record, record->slab_size);
    else
        mem_free (record);
}

//  Options that the router sets itself, or handles itself. attach: replies are joined, so numbers of
//  attachments would collide.
static bool
s_is_own_option (bytes_t name, const forward_record_t *record)
{
    static const char *const s_names[] = { "session", "ack",  "deadline", "fwd",  "attach", "epoch",
                                           "relayed", "park", "after",    "sent", "origin", "announce" };
    for (size_t at = 0; at < sizeof s_names / sizeof s_names[0]; at++)
        if (bytes_equal (name, bytes_str (s_names[at])))
            return true;
    return (record->by_partition && bytes_equal (name, bytes_str ("partition")))
           || (record->by_cursor && bytes_equal (name, bytes_str ("cursor")))
           || (record->policy.blocks && bytes_equal (name, bytes_str ("wait")));
}

//  Copies the options that are forwarded unchanged. Returns their number.
static uint32_t
s_copy_pairs (bytes_t options, const forward_record_t *record, buf_t *out)
{
    mp_reader_t reader = mp_of (options);
    uint32_t count, kept = 0;
    if (options.size == 0 || !mp_map (&reader, &count))
        return 0;
    while (count-- > 0) {
        const uint8_t *start = reader.at;
        bytes_t name;
        if (!mp_bytes (&reader, &name) || !mp_skip (&reader))
            break;
        if (!s_is_own_option (name, record)) {
            buf_add (out, start, (size_t) (reader.at - start));
            kept++;
        }
    }
    return kept;
}

uint8_t
record_find_elements (const request_t *request, bool with_value, bytes_t *elements)
{
    mp_reader_t reader = mp_of (request->raw);
    uint32_t count = 1;
    uint64_t id;
    if (!mp_array (&reader, &count) || !mp_uint (&reader, &id))
        count = 1;
    const uint8_t *start = reader.at;
    if (with_value) // A sixth element without options is nil
        reader.at = reader.end - (count < 6 ? 0 : request->options.size ? request->options.size : 1);
    else
        for (int skipped = 0; skipped < 3; skipped++)
            (void) mp_skip (&reader);
    *elements = bytes_of (start, (size_t) (reader.at - start));
    return (uint8_t) (count < 6 ? count - 1 : 4);
}

uint64_t
record_timeout (const forward_t *self, const group_t *group, const options_t *options)
{
    uint64_t within = (options->given & OPT_deadline) ? options->deadline : group->deadline;
    if (within == 0)
        within = group->client->route_size ? self->config.deadline : self->config.gateway_deadline;
    return within < DEADLINE_MOST_MS ? within : DEADLINE_MOST_MS;
}

//  A LOCK with a wait gets its reply after that wait.
bool
record_set_times (const forward_t *self, const group_t *group, const options_t *options, uint64_t now,
                  forward_record_t *record)
{
    uint64_t within = record_timeout (self, group, options);
    uint64_t wait = within < LOCK_WAIT_MAX ? within : LOCK_WAIT_MAX;
    if (options->given & OPT_wait)
        wait = options->wait;
    if (op_has_trait (record->op, TRAIT_WAITS))
        wait = sooner (options->given & OPT_wait ? wait : WIRE_WAIT_MAX,
                       options->given & (OPT_ticket | OPT_plain) ? WIRE_GATEWAY_WAIT_MAX : WIRE_WAIT_MAX);
    //  A POLL arrives here only if another router has relayed it.
    bool parks = op_has_trait (record->op, TRAIT_WAITS)
                 || (record->op == OP_POLL && (options->given & OPT_wait));
    bool blocks = (record->op == OP_LOCK || parks) && wait > 0 && wait <= LOCK_WAIT_MAX;
    record->mark = parks && blocks ? FORWARD_PARKED : 0;
    if (blocks && within < wait + WAIT_SLACK_MS)
        within = wait + WAIT_SLACK_MS;
    record->arrived = blocks || group->step || record->op == OP_POLL ? 0 : now;
    record->wait_until = now + wait;
    record->deadline = now + within;
    record->margin = within / 8 < MARGIN_MOST_MS ? within / 8 : MARGIN_MOST_MS;
    record->skip_until = now + (within / 4 < SKIP_MOST_MS ? within / 4 : SKIP_MOST_MS);
    return blocks;
}

void
record_set_session (const group_t *group, const options_t *options, forward_record_t *record)
{
    //  A session in the options does not inherit the ack of WITH, and nil means no session
    bool own = options->given & OPT_session;
    if (own ? options->session.kind == VALUE_BYTES : group->with_session) {
        record->session_owner = SESSION_OWNER_CLIENT;
        memcpy (record->session, own ? options->session.bytes.data : group->session, SESSION_SIZE);
        record->ack = (options->given & OPT_ack) ? options->ack : own ? 0 : group->ack;
    }
}

static record_kind_t
s_kind (const forward_t *self, const group_t *group, const request_t *request, const op_info_t *info,
        bool blocks)
{
    if (self->alone && group->client->ordered == 0 && !blocks && !group->step)
        return RECORD_PASS_THROUGH;
    if ((info->routing == ROUTING_KEY || request->op == OP_SCAN) && bytes_equal (request->map, intent_map ()))
        return blocks ? RECORD_INTERNAL_BLOCKING : RECORD_INTERNAL;
    return blocks ? RECORD_BLOCKING : RECORD_ORDINARY;
}

static record_served_by_t
s_served_by (const forward_t *self, const request_t *request, const options_t *options, bool writes)
{
    if (view_map (self->view, request->map)->mode == MAP_AP && request->op != OP_BYE)
        return SERVED_BY_ANY;
    bool is_stale = !writes && (options->given & (OPT_read | OPT_fence | OPT_load)) == OPT_read
                    && bytes_equal (options->read, bytes_str ("stale"));
    return is_stale ? SERVED_BY_BACKUP : SERVED_BY_PRIMARY;
}

//  Returns the client's option `sent` if a write has arrived late, and otherwise 0. Time in this router's
//  queue must not count, or the end of a pipeline could be refused after its start had been executed.
static uint64_t
s_delayed_since (const forward_t *self, const group_t *group, const options_t *options)
{
    uint64_t sent = options->given & OPT_sent ? options->sent : group->sent;
    return sent < self->wall && self->wall - sent > WIRE_SENT_AGE_MAX ? sent : 0;
}

//  Writes the value as MessagePack's bin 32, straight into the record, because it may be large.
static void
s_insert_value (uint8_t *to, bytes_t value)
{
    *to++ = 0xc6;
    for (int shift = 24; shift >= 0; shift -= 8)
        *to++ = (uint8_t) (value.size >> shift);
    if (value.size)
        memcpy (to, value.data, value.size);
}

//  Forwards the origin that the router has determined, in place of any that the client has sent.
static void
s_add_origin (const options_t *options, forward_record_t *record, buf_t *pairs)
{
    if (!(options->given & OPT_origin) || !op_has_trait (record->op, TRAIT_ORIGIN))
        return;
    size_t before = pairs->size;
    wire_add_text (pairs, "origin");
    wire_add_bytes (pairs, options->origin);
    record->pair_count++;
    record->origin_size = (uint8_t) (pairs->size - before);
}

forward_record_t *
record_new (forward_t *self, group_t *group, const request_t *request, const options_t *options,
            const bytes_t *attachments, size_t attachment_count, uint64_t now)
{
    const op_info_t *info = op_info (request->op);
    bool whole = info->routing == ROUTING_PART && !(options->given & OPT_partition);
    forward_record_t made = {
        .group = group,
        .client_id = request->id,
        .op = (uint16_t) request->op,
        .write = info->writes,
        .returns_old = options->given & OPT_get
                       || (op_has_trait (request->op, TRAIT_SHOWS) && op_info (request->op)->writes),
        .served_by = (uint8_t) s_served_by (self, request, options, info->writes),
        .path = options->given & OPT_fwd       ? PATH_LOCAL
                : options->given & OPT_relayed ? PATH_DIRECT
                                               : PATH_ANY,
        .slow = info->routing == ROUTING_PART || op_has_trait (request->op, TRAIT_ARCHIVE),
        .by_cursor = whole && request->op == OP_SCAN
    };
    bool blocks = record_set_times (self, group, options, now, &made);
    record_set_kind (&made, s_kind (self, group, request, info, blocks));
    made.is_pipelined = made.kind == RECORD_ORDINARY && !group->client->route_size
                        && !(options->given & OPT_deadline);
    made.by_partition = whole && made.kind != RECORD_PASS_THROUGH;
    //  An attached value is inserted. An invalid reference stays, and the primary reports it
    bool attached = request->value.kind == VALUE_ATTACHED
                    && (uint64_t) request->value.integer < attachment_count;
    bytes_t elements;
    buf_t *rest = &self->body; // It is empty between messages
    buf_reset (rest);
    made.elements = record_find_elements (request, !attached, &elements);
    made.elements_size = elements.size;
    if (attached)
        made.elements_size += S_BYTES_HEAD + attachments[request->value.integer].size;
    made.pair_count = s_copy_pairs (request->options, &made, rest);
    s_add_origin (options, &made, rest);
    made.pairs_size = rest->size;
    size_t size = made.elements_size + made.pairs_size;
    //  Later records of its queue wait for one that is marked `again`, so none of them can pass it.
    if (size >= ZMTP_SLICED_MIN && made.kind != RECORD_PASS_THROUGH)
        made.is_large = made.again = true;
    forward_record_t *record = rest->failed ? NULL : record_copy (self, &made, size);
    if (!record)
        return NULL;
    memcpy (record->data, elements.data, elements.size);
    if (attached)
        s_insert_value (record->data + elements.size, attachments[request->value.integer]);
    if (rest->size)
        memcpy (record->data + made.elements_size, rest->data, rest->size);
    if (info->routing == ROUTING_KEY) {
        record->partition = slot_partition (slot_of_key (request->key), self->view->partitions);
        bool is_in_order = !group->client->route_size && wire_id_is_in_order (request->id)
                           && !LEFT_OUT (order_partition);
        record->key = is_in_order ? 1 : (uint32_t) hash_key (&self->secret, request->key) | 1;
    } else if (!whole)
        record->partition = (uint32_t) options->partition;
    record_set_session (group, options, record);
    if (record->served_by == SERVED_BY_ANY && record->write)
        record->delayed_since = s_delayed_since (self, group, options);
    if ((options->given & OPT_after) && record->session_owner == SESSION_OWNER_CLIENT
        && record->served_by == SERVED_BY_PRIMARY)
        record->after = options->after;
    //  As a write it would get a session, and recording its result would take a log entry.
    if (record->session_owner != SESSION_OWNER_CLIENT
        && (request->op == OP_EXEC ? intent_exec_only_reads (request->value)
                                   : request->op == OP_RUN && options->given & OPT_read))
        record->write = false;
    return record;
}

forward_record_t *
record_send_own (forward_t *self, const forward_record_t *model, record_kind_t kind)
{
    const buf_t *data = &self->body;
    forward_record_t *record = data->failed ? NULL : record_copy (self, model, data->size);
    if (!record)
        return NULL;
    record_set_kind (record, kind);
    memcpy (record->data, data->data, data->size);
    if (record_place (self, record))
        return record;
    record_free (self, record);
    return NULL;
}

forward_record_t *
record_send_poll (forward_t *self, const poll_request_t *request, uint64_t now)
{
    static const uint8_t nil = 0xc0;
    buf_t *data = &self->body;
    buf_reset (data);
    wire_add_text (data, op_info (OP_POLL)->name);
    wire_add_str (data, request->map);
    buf_add (data, &nil, 1);
    wire_add_bytes (data, request->value);
    size_t elements_size = data->size;
    wire_add_named_uint (data, "count", request->count);
    const forward_record_t model = { .done = request->done,
                                     .owner = request->owner,
                                     .late = request->late,
                                     .mark = request->wait ? FORWARD_PARKED : 0,
                                     .deadline = now + request->timeout,
                                     .wait_until = now + request->wait,
                                     .partition = request->partition,
                                     .op = OP_POLL,
                                     .slow = request->slow,
                                     .by_partition = true,
                                     .elements = 4,
                                     .pair_count = 1,
                                     .elements_size = elements_size,
                                     .pairs_size = data->size - elements_size };
    return record_send_own (self, &model, request->wait ? RECORD_INTERNAL_BLOCKING : RECORD_INTERNAL);
}

//  What it takes of its client's window: not more than the client counts (doc/reference/protocol.md, R43).
static uint64_t
s_size (const forward_record_t *record)
{
    return record->elements_size + record->pairs_size - record->origin_size;
}

//  ------------------------------------------------------------------------------------------------
//  Queues

//  Finds or creates the queue of a record for a partition. NULL without memory.
static partition_queue_t *
s_order (forward_t *self, const forward_record_t *record, uint32_t partition)
{
    const lane_t lane = lane_of (record->group->client, record->client_id, partition);
    for (hash_link_t *link = hash_table_find (&self->orders, lane.hash); link;
         link = hash_table_next (link)) {
        partition_queue_t *order = (partition_queue_t *) link;
        if (order->client == lane.client && order->connection == lane.connection
            && order->partition == lane.partition)
            return order;
    }
    partition_queue_t *order = hash_table_reserve (&self->orders)
                                   ? slab_alloc_zero (self->slab, sizeof *order)
                                   : NULL;
    if (!order)
        return NULL;
    order->link.hash = lane.hash;
    TAILQ_INIT (&order->records);
    order->client = lane.client;
    order->connection = lane.connection;
    order->partition = lane.partition;
    hash_table_add (&self->orders, &order->link);
    return order;
}

//  True if two records must keep their order: they concern the same key, and one of them writes.
static bool
s_collide (const forward_record_t *one, const forward_record_t *other)
{
    return (one->write || other->write) && (one->key == other->key || one->key == 0 || other->key == 0);
}

static const forward_record_t *
s_previous (const forward_record_t *record)
{
    return TAILQ_PREV (record, forward_records, in_order);
}

//  A run needs the primary's sessions, which AP maps lack. A read-only EXEC or RUN would be logged if it
//  named a session. A run of old values could exceed the results that a session keeps for retries.
static bool
s_fits_run (const forward_record_t *record)
{
    return record->key && record->served_by == SERVED_BY_PRIMARY && !record->policy.blocks
           && !record->returns_old && record->write == op_info (record->op)->writes;
}

//  True if a record may be sent while earlier ones, all active, have no reply. One that is being retried
//  blocks all whose order matters.
static bool
s_may_send (const partition_queue_t *order, forward_record_t *record)
{
    if (order->active >= ORDER_ACTIVE_MAX)
        return false;
    const forward_record_t *nearest = NULL;
    for (const forward_record_t *before = s_previous (record); before; before = s_previous (before)) {
        if (before->again && (before->write || record->write))
            return false;
        if (!nearest && s_collide (before, record) && !(LEFT_OUT (run_reads_last) && !before->write))
            nearest = before;
    }
    record->follows = nearest && nearest->write && s_fits_run (nearest) && s_fits_run (record)
                      && !record->is_large;
    return !nearest || record->follows;
}

const forward_record_t *
record_predecessor (const forward_record_t *record)
{
    const forward_record_t *before = record->follows ? s_previous (record) : NULL;
    while (before && !(before->write && before->key == record->key))
        before = s_previous (before);
    return before;
}

void
record_hold (forward_t *self, forward_record_t *record)
{
    record->state = RECORD_HELD;
    record->is_behind = record->is_pipelined && !record->keeps_deadline;
    record->was_held = record->again = record->order->has_held = record->order->has_retried = true;
    record_wake (self, record, record->deadline);
}

//  Sends the rest of each interrupted run again, in order.
static void
s_release_held (forward_t *self, partition_queue_t *order)
{
    order->has_held = false;
    for (forward_record_t *record = TAILQ_FIRST (&order->records); record != order->waiting;
         record = TAILQ_NEXT (record, in_order))
        if (record->state == RECORD_HELD) {
            record->again = false;
            record_due (self, record);
        }
}

static void
s_unlink (partition_queue_t *order, forward_record_t *record)
{
    TAILQ_REMOVE (&order->records, record, in_order);
    record->order = NULL;
}

//  A LOCK that waits has reached the owner when it is sent, so later ones do not wait for it.
static void
s_activate (forward_t *self, partition_queue_t *order)
{
    forward_record_t *record = order->waiting;
    while (record && s_may_send (order, record)) {
        forward_record_t *next = TAILQ_NEXT (record, in_order);
        record_due (self, record);
        if (record->policy.blocks)
            s_unlink (order, record);
        else
            order->active++;
        record = next;
    }
    order->waiting = record;
    if (!TAILQ_EMPTY (&order->records))
        return;
    hash_table_remove (&self->orders, &order->link);
    slab_free (self->slab, order, sizeof *order);
}

static void
s_append (forward_t *self, partition_queue_t *order, forward_record_t *record)
{
    record->order = order;
    TAILQ_INSERT_TAIL (&order->records, record, in_order);
    record->state = RECORD_WAITING;
    if (order->waiting)
        return;
    order->waiting = record;
    s_activate (self, order);
}

//  Removes a record; those that it blocked may continue.
static void
s_leave (forward_t *self, partition_queue_t *order, forward_record_t *record)
{
    if (record->state != RECORD_WAITING)
        order->active--;
    if (order->waiting == record)
        order->waiting = TAILQ_NEXT (record, in_order);
    s_unlink (order, record);
    if (order->has_held)
        s_release_held (self, order);
    s_activate (self, order);
}

bool
record_aim (forward_t *self, forward_record_t *record, uint32_t partition)
{
    partition_queue_t *from = record->order;
    partition_queue_t *to = from ? s_order (self, record, partition) : NULL;
    if (from && !to)
        return false;
    hash_table_remove (&self->sent, &record->link);
    record->wire_id = 0;
    record->hint = 0;
    record->tries = record->hops = 0;
    record->again = false;
    record->partition = partition;
    if (!from)
        record_due (self, record);
    else {
        if (record->state == RECORD_DUE)
            TAILQ_REMOVE (&self->due, record, in_due);
        from->active--; // It was sent, so it does not wait
        s_unlink (from, record);
        //  `from` may be `to`. An empty queue is freed, so the record must be inserted first
        s_append (self, to, record);
        s_activate (self, from);
    }
    record_wake (self, record, record->deadline);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The table

static bool
s_has_room (const forward_t *self, const forward_record_t *record)
{
    if (!record->group)
        return self->watchers.polls < POLLS_MAX;
    if (record->kind == RECORD_PASS_THROUGH || record->group->step) // See forward_is_full and forward_step
        return true;
    //  The gateway has its own window, and a later command of the connection would overtake a retry.
    if ((record->is_pipelined && !record->sum)
        || (record->op == OP_PUBLISH && !record->group->client->route_size))
        return true;
    if (!forward_has_room (self, s_size (record)))
        return false;
    if (record->sum)
        return true;
    const forward_client_t *client = record->group->client;
    if (record->policy.blocks) // A gateway waits for thousands of clients, but must leave room for others
        return client->waiting
               < (client->route_size ? self->config.window_records : self->config.records_max / 4 * 3);
    return window_has_room (self, client, record->policy.window, s_size (record));
}

static void
s_count (forward_t *self, forward_record_t *record, bool in)
{
    uint64_t one = in ? 1 : UINT64_MAX; // Modulo 2^64
    if (!record->group) {
        self->watchers.polls += (uint32_t) one;
        return;
    }
    record_policy_t policy = record->policy;
    if (record->sum)
        policy.window = WINDOW_NONE;
    bool has_own_window = record->is_large && large_count (self, record, in);
    forward_count_request (self, record->group, policy, one, s_size (record), !has_own_window);
}

//  A message with an envelope needs a separate reply, so its LOCK cannot share one.
static bool
s_is_resendable (const forward_record_t *record)
{
    return record->kind == RECORD_BLOCKING && record->op == OP_LOCK
           && record->session_owner == SESSION_OWNER_CLIENT && !record->group->whole;
}

static uint64_t
s_lock_hash (const forward_t *self, const forward_record_t *record)
{
    return table_hash ((uintptr_t) record->group->client
                           ^ hash_key (&self->secret, bytes_of (record->session, SESSION_SIZE)),
                       record->client_id);
}

bool
record_merge_resend (forward_t *self, const forward_record_t *resend)
{
    if (!s_is_resendable (resend))
        return false;
    for (hash_link_t *link = hash_table_find (&self->locks, s_lock_hash (self, resend)); link;
         link = hash_table_next (link)) {
        forward_record_t *record = (void *) ((uint8_t *) link - offsetof (forward_record_t, in_locks));
        if (record->group->client != resend->group->client || record->client_id != resend->client_id
            || memcmp (record->session, resend->session, SESSION_SIZE) != 0
            || record->withdrawal != WITHDRAWAL_NONE)
            continue;
        record->wait_until = sooner (record->wait_until, resend->wait_until);
        if (record->state != RECORD_WAITING)
            record_due (self, record);
        return true;
    }
    return false;
}

static bool
s_reserve (forward_t *self)
{
    return timer_heap_reserve (&self->wakes, self->wakes.count + 1) && hash_table_reserve (&self->sent);
}

bool
record_adopt (forward_t *self, forward_record_t *record)
{
    partition_queue_t *order = s_reserve (self) ? s_order (self, record, record->partition) : NULL;
    if (!order)
        return false;
    s_count (self, record, true);
    timer_heap_set (&self->wakes, &record->wake, record_until (record));
    record->order = order;
    TAILQ_INSERT_TAIL (&order->records, record, in_order);
    order->active++;
    return true;
}

bool
record_place (forward_t *self, forward_record_t *record)
{
    if (!s_has_room (self, record) || !s_reserve (self))
        return false;
    partition_queue_t *order = NULL;
    if (record->policy.is_queued && !(order = s_order (self, record, record->partition)))
        return false;
    record->serial = ++self->last_serial;
    record->is_resendable = s_is_resendable (record) && hash_table_reserve (&self->locks);
    if (record->is_resendable) {
        record->in_locks.hash = s_lock_hash (self, record);
        hash_table_add (&self->locks, &record->in_locks);
    }
    s_count (self, record, true);
    timer_heap_set (&self->wakes, &record->wake, record_until (record));
    if (order)
        s_append (self, order, record);
    else if (record->kind != RECORD_DELEGATED)
        record_due (self, record);
    record->is_behind = record->is_pipelined && record->state == RECORD_WAITING && !LEFT_OUT (order_deadline);
    return true;
}

void
own_remove (forward_t *self, forward_record_t *record)
{
    if (record->session_owner != SESSION_OWNER_ROUTER)
        return;
    TAILQ_REMOVE (&self->owned[record->partition].own[record->policy.blocks].writes, &record->in_own, place);
    record->session_owner = SESSION_OWNER_NONE;
}

void
record_end (forward_t *self, forward_record_t *record, uint64_t now)
{
    group_t *group = record->group;
    if (record->state == RECORD_DUE)
        TAILQ_REMOVE (&self->due, record, in_due);
    if (record->wire_id)
        hash_table_remove (&self->sent, &record->link);
    if (record->is_resendable)
        hash_table_remove (&self->locks, &record->in_locks);
    own_remove (self, record);
    timer_heap_unset (&self->wakes, &record->wake);
    if (record->order)
        s_leave (self, record->order, record);
    s_count (self, record, false);
    mem_free (record->why);
    record_free (self, record);
    if (group)
        group_settle (self, group, now);
}

void
forward_report_slow (const forward_t *self, const forward_client_t *client, unsigned op, bytes_t elements,
                     unsigned status, uint64_t took)
{
    slow_log_record_t slow = { .op = bytes_str (op_info (op)->name),
                               .status = bytes_str (status_name ((int) status)),
                               .took = took * 1000000,
                               .group = 1,
                               .bytes_in = elements.size,
                               .client = bytes_of (client->route, client->route_size) };
    mp_reader_t reader = mp_of (bytes_of (elements.data, op == OP_TRANSACT ? 0 : elements.size));
    bytes_t name;
    if (mp_skip (&reader) && mp_bytes (&reader, &name)) {
        slow.map = name;
        slow.key = mp_bytes (&reader, &name) ? name : bytes_of (NULL, 0);
    }
    if (op != OP_RUN && !bytes_equal (slow.map, intent_map ()))
        self->port.slow (self->port.arg, op, &slow);
}

void
record_check_slow (const forward_t *self, const forward_record_t *record, unsigned status, uint64_t now)
{
    if (record->arrived && forward_is_slow (self, record->group->client, record->arrived, now))
        forward_report_slow (self, record->group->client,
                             record->kind == RECORD_DELEGATED ? OP_TRANSACT : record->op,
                             bytes_of (record->data, record->elements_size), status, now - record->arrived);
}

//  The router's counterpart of command_may_add, for the Redis commands that have already reached it.
static bool
s_may_add (const forward_record_t *record)
{
    mp_reader_t elements = mp_of (bytes_of (record->data, record->elements_size));
    value_t value;
    if (record->op != OP_UPDATE)
        return op_has_trait (record->op, TRAIT_STORES);
    if (!mp_skip (&elements) || !mp_skip (&elements) || !mp_skip (&elements)
        || !wire_value (&elements, &value))
        return false;
    const collection_command_t *command = collection_command_of (value);
    return command && (command->access & ACCESS_ADDS || command == &collection_commands[COLLECTION_XACK]);
}

//  After TIMEOUT or MAYBE, the records of a Redis connection that have waited for this one fail too. After
//  UNAVAILABLE, those that may add data do, with the same error. If the whole partition is
//  unavailable, so do all writes, because the gateway may close the connection instead of reporting the
//  error. A later write must then not succeed alone when the partition returns.
//  They end through their timers, because the caller may be walking through a list of them.
static void
s_cancel_dependents (forward_t *self, const forward_record_t *failed, unsigned status, refusal_t reason,
                     const char *text, uint64_t now)
{
    bool cancels = (status == ZGRID_TIMEOUT || status == ZGRID_MAYBE) && !LEFT_OUT (order_cancels);
    bool is_down = reason != REFUSAL_DISK && reason != REFUSAL_MIN_SYNC;
    for (forward_record_t *later = TAILQ_NEXT (failed, in_order); later;
         later = TAILQ_NEXT (later, in_order)) {
        if (!later->is_pipelined || !(later->state == RECORD_WAITING || later->key == failed->key))
            continue;
        //  If each got a new deadline, a pipeline could take minutes to fail.
        later->keeps_deadline = true;
        later->is_behind = false;
        bool is_refused = status == ZGRID_UNAVAILABLE && ((is_down && later->write) || s_may_add (later))
                          && !LEFT_OUT (order_refusals);
        if (is_refused) {
            mem_free (later->why);
            later->why = text ? mem_text (text) : NULL;
            later->last_status = (uint16_t) status;
            later->last_reason = (uint16_t) reason;
        }
        if (cancels || is_refused) {
            later->is_pipelined = false; // It need not cancel the same records again
            later->deadline = now;
            later->margin = 0;
            record_wake (self, later, now);
        }
    }
}

void
record_refuse (forward_t *self, forward_record_t *record, unsigned status, refusal_t reason, const char *text,
               uint64_t now)
{
    if (record->is_pipelined) {
        s_cancel_dependents (self, record, status, reason, text, now);
        //  Until the gateway knows of the failure, it would start commands that must be cancelled.
        record->group->is_urgent = true;
    }
    if (record->done)
        record->done (self, record->owner, status, bytes_of (NULL, 0), reason, text, now);
    else if (record->sum && record->sum->scan)
        record->sum->note_failure (record->sum->scan, record->partition, status, reason, text);
    else if (record->sum)
        sum_answer (record->sum, record->partition, NULL);
    else
        group_reply_refusal (record->group, record->client_id, status, reason, text);
    record_check_slow (self, record, status, now);
    record_end (self, record, now);
}

void
record_fail (forward_t *self, forward_record_t *record, unsigned status, const char *text, uint64_t now)
{
    record_refuse (self, record, status, REFUSAL_NONE, text, now);
}

void
record_due (forward_t *self, forward_record_t *record)
{
    if (record->state == RECORD_DUE) // A reply and the deadline in the same turn
        return;
    record->state = RECORD_DUE;
    TAILQ_INSERT_TAIL (&self->due, record, in_due);
}

//  A merge sort on the list itself, so that it cannot fail for lack of memory.
static void
s_sort (forward_records_t *records, uint32_t count)
{
    if (count < 2)
        return;
    forward_records_t front = TAILQ_HEAD_INITIALIZER (front);
    for (uint32_t moved = 0; moved < count / 2; moved++) {
        forward_record_t *record = TAILQ_FIRST (records);
        TAILQ_REMOVE (records, record, in_due);
        TAILQ_INSERT_TAIL (&front, record, in_due);
    }
    s_sort (&front, count / 2);
    s_sort (records, count - count / 2);
    forward_record_t *later = TAILQ_FIRST (records);
    for (forward_record_t *record; (record = TAILQ_FIRST (&front));) {
        TAILQ_REMOVE (&front, record, in_due);
        while (later && later->serial < record->serial)
            later = TAILQ_NEXT (later, in_due);
        if (later)
            TAILQ_INSERT_BEFORE (later, record, in_due);
        else
            TAILQ_INSERT_TAIL (records, record, in_due);
    }
}

void
records_sort_due (forward_t *self)
{
    uint32_t count = 0;
    const forward_record_t *record;
    TAILQ_FOREACH (record, &self->due, in_due)
        count++;
    s_sort (&self->due, count);
}

void
record_delay (forward_t *self, forward_record_t *record, uint64_t until)
{
    if (record->state != RECORD_DISCONNECTED) // A late refusal does not bring the connection back
        record->state = RECORD_DELAYED;
    record->again = true;
    record_wake (self, record, until);
}

void
record_wake (forward_t *self, forward_record_t *record, uint64_t at)
{
    uint64_t until = record_until (record);
    timer_heap_set (&self->wakes, &record->wake, at < until ? at : until);
}

//  ------------------------------------------------------------------------------------------------
//  Lock waits of clients that have disconnected

//  Sends a waiting LOCK again to end its wait. The reply ends the record as usual.
static void
s_abandon (forward_t *self, forward_record_t *record, uint64_t now)
{
    if (record->withdrawal != WITHDRAWAL_NONE || record->wait_until <= now)
        return;
    if (record->session_owner == SESSION_OWNER_CLIENT)
        record->withdrawal = WITHDRAWAL_DETACHED;
    else
        record->wait_until = now;
    if (record->state != RECORD_WAITING)
        record_due (self, record);
}

void
records_abandon_waits (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now)
{
    for (uint32_t at = 0; self->waiting && at < self->wakes.count; at++) {
        forward_record_t *record = record_at (self, at);
        const forward_client_t *client = record->policy.blocks && record->group ? record->group->client
                                                                                : NULL;
        if (client && !is_connected (arg, bytes_of (client->route, client->route_size)))
            s_abandon (self, record, now);
    }
}

bool
record_abandon (forward_t *self, const forward_client_t *client, uint64_t id, uint64_t now)
{
    for (uint32_t at = 0; client->waiting && at < self->wakes.count; at++) {
        forward_record_t *record = record_at (self, at);
        if (record->policy.blocks && record->session_owner != SESSION_OWNER_CLIENT && record->client_id == id
            && record->group && record->group->client == client) {
            s_abandon (self, record, now);
            return true;
        }
    }
    return false;
}
