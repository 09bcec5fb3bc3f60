//  future: an asynchronous operation. One block of memory contains the future, the encoded request, and later
//  the value if it fits.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_topic.h>

#include "client_impl.h"
#include "base/mem.h"

#define S_TRANSFER_MOST_MS 120000 // The longest time for which a transfer keeps a CHANGES open

struct zgrid_future {
    client_request_t item;           // Must be first: an item of kind ITEM_OF_FUTURE is a future
    zgrid_client_t *client;          // Valid until it is finished
    LIST_ENTRY (zgrid_future) place; // In the client's list of open or ready futures
    uint64_t until;
    uint64_t number; // How many futures the client had started before it
    zgrid_entry_t entry;
    zgrid_future_fn *fn;
    void *arg;
    bool orphan;    // Destroyed by the caller, but not finished
    bool abandoned; // Created by future_give_up, without a caller
    uint8_t *held;  // The reply's data if it did not fit
    size_t room;    // Size of data
    uint8_t data[]; // The encoded record, then the reply's data
};

static void
s_unlink (zgrid_future_t *self)
{
    if (self->place.le_prev) {
        LIST_REMOVE (self, place);
        self->place.le_prev = NULL;
    }
}

static void
s_free (zgrid_future_t *self)
{
    mem_free (self->held);
    mem_free (self);
}

//  Finishes a future whose entry is complete.
static void
s_done (zgrid_client_t *client, zgrid_future_t *self)
{
    s_unlink (self);
    client->finished++;
    client->abandoned -= self->abandoned;
    if (self->orphan)
        s_free (self);
    else if (self->fn)
        LIST_INSERT_HEAD (&client->ready, self, place);
}

//  Copies the data that the entry points to.
static void
s_hold (zgrid_future_t *self, bytes_t error)
{
    zgrid_entry_t *entry = &self->entry;
    size_t size = entry->value.size + (error.size ? error.size + 1 : 0);
    uint8_t *place = self->data;
    if (size > self->room) {
        place = self->held = mem_alloc (size);
        if (!place) {
            self->entry = entry_of (ZGRID_NOMEM);
            return;
        }
    }
    if (entry->value.data) {
        memcpy (place, entry->value.data, entry->value.size);
        entry->value.data = place;
    }
    if (error.size) {
        memcpy (place + entry->value.size, error.data, error.size);
        place[size - 1] = 0;
        entry->error = (const char *) place + entry->value.size;
    }
}

static bool
s_acquires (const client_request_t *item)
{
    return item->op == OP_LOCK || item->op == OP_TRYLOCK || item->op == OP_TAKE;
}

//  Releases the lock or the job that a late reply has granted.
static void
s_give_back (zgrid_client_t *client, const client_request_t *item, const zgrid_entry_t *entry)
{
    mp_reader_t reader = mp_of (bytes_of (item->data, item->size));
    request_t request;
    if (wire_next_request (&reader, &request) != WIRE_RECORD || request.faulty || client->closing)
        return;
    value_t held = value_int (entry->integer);
    record_t record = { OP_UNLOCK, request.map, &request.key, &held, NULL };
    options_t options = { .given = OPT_deadline, .deadline = client->timeout_ms };
    zgrid_job_t job;
    if (item->op == OP_TAKE) {
        if (!reply_parse_job (entry, &job))
            return;
        record.op = OP_ACK;
        held = value_bytes (bytes_str (job.receipt));
        options.given |= OPT_release | OPT_unseen;
    }
    zgrid_future_t *future = future_start (client, record, &options, client->timeout_ms, ZGRID_OK);
    zgrid_future_destroy (&future);
}

void
future_finish (zgrid_client_t *client, client_request_t *item, const zgrid_entry_t *entry, bytes_t error)
{
    zgrid_future_t *self = (zgrid_future_t *) item;
    self->entry = *entry;
    if (!self->orphan)
        s_hold (self, error);
    else if (s_acquires (item) && entry->status == ZGRID_OK)
        s_give_back (client, item, entry);
    s_done (client, self);
}

//  Ends the item; the caller sweeps queues.
static void
s_overdue (zgrid_client_t *client, zgrid_future_t *self)
{
    client_request_t *item = &self->item;
    self->entry = entry_of (reply_overdue (item));
    if (item->state == ITEM_SENT)
        connection_silent (client, item->connection);
    if (self->abandoned)
        connection_end (client, item);
    else {
        future_give_up (client, item);
        s_hold (self, reply_cause (client, item, self->entry.status)); // Overwrites the record
    }
    client->counters.expired++;
}

//  Futures must leave all queues before they are freed.
static void
s_finish_ended (zgrid_client_t *client, struct futures *ended)
{
    if (!LIST_EMPTY (ended))
        wait_sweep (client);
    while (!LIST_EMPTY (ended))
        s_done (client, LIST_FIRST (ended));
}

//  A watch would ask for the same changes again and might never get them, so it waits for a transfer.
static void
s_extend_for_transfer (zgrid_future_t *self, uint64_t now)
{
    const client_request_t *item = &self->item;
    if (item->op != OP_CHANGES || item->state != ITEM_SENT || now >= item->sent_at + S_TRANSFER_MOST_MS)
        return;
    uint64_t until = connection_transfer_until (item->connection);
    self->until = until > self->until ? until : self->until;
}

static void
s_end_overdue (zgrid_client_t *client, uint64_t now)
{
    struct futures ended = LIST_HEAD_INITIALIZER (ended);
    for (zgrid_future_t *self = LIST_FIRST (&client->open), *next; self; self = next) {
        next = LIST_NEXT (self, place);
        if (self->until <= now)
            s_extend_for_transfer (self, now);
        if (self->until > now) {
            if (self->until < client->expire_at)
                client->expire_at = self->until;
            continue;
        }
        s_overdue (client, self);
        s_unlink (self);
        LIST_INSERT_HEAD (&ended, self, place);
    }
    s_finish_ended (client, &ended);
}

void
future_expire (zgrid_client_t *client, uint64_t now)
{
    client->expire_at = TIME_NEVER;
    s_end_overdue (client, now);
}

void
future_call_ready (zgrid_client_t *client)
{
    while (!LIST_EMPTY (&client->ready) && !client->inside) {
        //  The list has the newest first; functions are called oldest first
        struct futures calling = LIST_HEAD_INITIALIZER (calling);
        while (!LIST_EMPTY (&client->ready)) {
            zgrid_future_t *self = LIST_FIRST (&client->ready);
            s_unlink (self);
            LIST_INSERT_HEAD (&calling, self, place);
        }
        while (!LIST_EMPTY (&calling)) {
            zgrid_future_t *self = LIST_FIRST (&calling);
            zgrid_future_fn *fn = self->fn;
            s_unlink (self);
            self->fn = NULL;
            client->inside = true;
            fn (self, self->arg);
            client->inside = false;
        }
    }
}

bool
future_any_worth_waiting (const zgrid_client_t *client, bool with_abandoned)
{
    const zgrid_future_t *self;
    LIST_FOREACH (self, &client->open, place) {
        const client_request_t *item = &self->item;
        //  Delivering this would list an owner that is gone, and could displace a live one.
        if (self->orphan && (item->op == OP_KEEP || item->op == OP_OWN))
            continue;
        if (self->orphan && s_acquires (item) && (self->abandoned || item->waits)) {
            if (with_abandoned)
                return true;
        } else if (item->op != OP_NONE && !item->waits && (item->writes || !self->orphan))
            return true;
    }
    return false;
}

bool
future_any_earlier (const zgrid_client_t *client, uint64_t count)
{
    const zgrid_future_t *self;
    LIST_FOREACH (self, &client->open, place)
        if (self->number < count && !self->abandoned && (self->item.in_run || self->item.op == OP_TRANSACT))
            return true;
    return false;
}

void
future_cancel_acquisitions (zgrid_client_t *client)
{
    struct futures ended = LIST_HEAD_INITIALIZER (ended);
    for (zgrid_future_t *self = LIST_FIRST (&client->open), *next; self; self = next) {
        client_request_t *item = &self->item;
        next = LIST_NEXT (self, place);
        if (self->orphan || !(item->op == OP_TAKE || (item->op == OP_LOCK && item->waits)))
            continue;
        self->entry = entry_of (reply_overdue (item));
        future_give_up (client, item);
        s_unlink (self);
        LIST_INSERT_HEAD (&ended, self, place);
    }
    s_finish_ended (client, &ended);
}

void
future_abandon (zgrid_client_t *client)
{
    s_end_overdue (client, TIME_NEVER - 1);
    future_call (client);
}

void
future_disown (zgrid_client_t *client, const char *why)
{
    zgrid_future_t *self;
    LIST_FOREACH (self, &client->open, place) {
        //  The parent also sends what is still queued
        self->entry = entry_of (self->item.writes ? ZGRID_MAYBE : ZGRID_UNAVAILABLE);
        self->entry.error = why;
        connection_end (client, &self->item);
    }
    wait_sweep (client);
    while (!LIST_EMPTY (&client->open))
        s_done (client, LIST_FIRST (&client->open));
}

//  ------------------------------------------------------------------------------------------------

//  The reason why a future cannot be queued; NULL: it can.
static const char *
s_refuse (const zgrid_client_t *client, const client_request_t *item, size_t queued, size_t queued_bytes)
{
    if (item->waits && client->pending.waiting >= (size_t) client->window_records * CLIENT_QUEUE_WINDOWS)
        return "this client has too many futures waiting for locks";
    if (queued >= CLIENT_QUEUE_RECORDS || queued_bytes >= CLIENT_QUEUE_BYTES)
        return "this client has too many futures waiting to be sent";
    return NULL;
}

//  Finishes a future that is not sent.
static void
s_end (zgrid_future_t *self, zgrid_entry_t entry)
{
    item_set_state (&self->item, ITEM_DONE);
    self->entry = entry;
}

//  Queues the future, or finishes it at once if it cannot wait.
static void
s_start (zgrid_client_t *client, zgrid_future_t *self)
{
    if (!client_claim (client) || client->closing) {
        s_end (self, entry_of (ZGRID_UNAVAILABLE));
        return;
    }
    connection_t *connection = routes_of (client, &self->item);
    size_t queued = connection->queued + client->later_count + client->order.held;
    size_t queued_bytes = connection->queued_bytes + client->later_bytes + client->order.held_bytes;
    const char *why = s_refuse (client, &self->item, queued, queued_bytes);
    if (why) {
        s_end (self, entry_of (ZGRID_BUSY));
        self->entry.error = why;
        return;
    }
    if (queued >= (size_t) client->window_records * CLIENT_QUEUE_WINDOWS
        || queued_bytes >= client->window_bytes * CLIENT_QUEUE_WINDOWS)
        self->item.refused = ZGRID_BUSY;
    LIST_INSERT_HEAD (&client->open, self, place);
    if (self->until < client->expire_at)
        client->expire_at = self->until;
    wait_start (client, &self->item);
    retry_flush (client, connection, false);
}

static zgrid_future_t *
s_new (zgrid_client_t *client, bytes_t encoded)
{
    zgrid_future_t *self = mem_alloc (sizeof *self + encoded.size);
    if (!self)
        return NULL;
    memset (self, 0, sizeof *self);
    self->client = client;
    self->entry = entry_of (ZGRID_TRYAGAIN);
    self->room = encoded.size;
    self->item.kind = ITEM_OF_FUTURE;
    if (encoded.size)
        memcpy (self->data, encoded.data, encoded.size);
    return self;
}

zgrid_future_t *
future_start (zgrid_client_t *client, record_t record, const options_t *options, uint32_t timeout_ms,
              int status)
{
    record.options = options;
    return future_start_as (client, record, ORDER_SHARED, timeout_ms, status);
}

zgrid_future_t *
future_start_as (zgrid_client_t *client, record_t record, order_mode_t order, uint32_t timeout_ms, int status)
{
    if (status == ZGRID_OK)
        status = record.op == OP_NONE ? ZGRID_BADOP : request_check (client, &record);
    buf_reset (&client->scratch);
    options_t tracked;
    uint32_t stamp = client->cached && status == ZGRID_OK ? near_cache_request (client, &record, &tracked)
                                                          : 0;
    if (status == ZGRID_OK) {
        request_encode (&client->scratch, &record);
        if (client->scratch.failed)
            return NULL;
        if (client->scratch.size + WIRE_SIGNATURE_SIZE + CLIENT_CHARGE_GUARD > client->frame_max)
            status = ZGRID_TOOBIG;
    }
    zgrid_future_t *self = s_new (client,
                                  status == ZGRID_OK ? buf_bytes (&client->scratch) : bytes_of (NULL, 0));
    if (!self)
        return NULL;
    if (status != ZGRID_OK) {
        s_end (self, entry_of (status));
        return self;
    }
    request_item (client, &record, bytes_of (self->data, self->room), &self->item);
    item_set_order (&self->item, order);
    self->number = client->futures_started++;
    self->item.stamp = stamp;
    self->until = session_begin_call (client) + timeout_ms;
    s_start (client, self);
    return self;
}

//  Sets the wait of an encoded LOCK to one millisecond, without changing the record's size. Sending it again
//  then takes it out of the queue.
static void
s_end_wait (client_request_t *item)
{
    mp_reader_t reader = mp_of (bytes_of (item->data, item->size));
    request_t request;
    uint32_t count;
    bytes_t name;
    if (!item->waits || wire_next_request (&reader, &request) != WIRE_RECORD)
        return;
    reader = mp_of (request.options);
    if (!mp_map (&reader, &count))
        return;
    while (count-- > 0 && mp_bytes (&reader, &name)) {
        uint8_t *number = item->data + (reader.at - item->data);
        if (!mp_skip (&reader))
            return;
        if (!bytes_equal (name, bytes_str ("wait")))
            continue;
        size_t size = (size_t) (reader.at - number); // A type byte and big-endian digits, or a single byte
        memset (number + 1, 0, size - 1);
        number[size - 1] = 1;
        item->wait_until = wait_clock ();
    }
}

void
future_give_up (zgrid_client_t *client, client_request_t *item)
{
    client_request_t kept = *item;
    //  A program's last writes after SIGTERM must not be lost just because their calls return early.
    bool interrupted = item->kind == ITEM_OF_BATCH && client->batch == &client->one && item->op != OP_TRANSACT
                       && wait_is_over (client, TIME_NEVER);
    bool asked = (s_acquires (item) || interrupted) && reply_overdue (item) == ZGRID_MAYBE
                 && retry_safe (client, item) && !client->closing && client->abandoned < CLIENT_FORSAKEN_MAX;
    connection_end (client, item);
    zgrid_future_t *self = asked ? s_new (client, bytes_of (kept.data, kept.size)) : NULL;
    if (!self)
        return;
    self->orphan = self->abandoned = true;
    self->until = wait_clock () + (s_acquires (&kept) ? CLIENT_FORSAKEN_MS : client->timeout_ms);
    self->item = kept;
    self->item.ticket = NULL;
    self->item.settles = false;
    self->item.run.le_prev = NULL;
    self->item.kind = ITEM_OF_FUTURE;
    self->item.data = self->data;
    self->item.sends = self->item.tries = 0;
    self->item.doubt = true;
    s_end_wait (&self->item);
    LIST_INSERT_HEAD (&client->open, self, place);
    client->abandoned++;
    if (self->until < client->expire_at)
        client->expire_at = self->until;
    //  With the same id it gets the reply to the first sending
    pending_restore (&client->pending, &self->item, kept.id);
    retry_later (client, &self->item, 0);
}

zgrid_future_t *
future_make (zgrid_client_t *client, record_t record, const zgrid_options_t *given)
{
    options_t options;
    uint32_t timeout_ms;
    int status = request_options (client, given, &options, &timeout_ms);
    request_wait (client, record.op, &options, &timeout_ms);
    return future_start (client, record, &options, timeout_ms, status);
}

zgrid_future_t *
future_timer (zgrid_client_t *client, uint32_t delay_ms)
{
    zgrid_future_t *self = client->closing ? NULL : s_new (client, bytes_of (NULL, 0));
    if (!self)
        return NULL;
    self->until = wait_clock () + delay_ms;
    LIST_INSERT_HEAD (&client->open, self, place);
    if (self->until < client->expire_at)
        client->expire_at = self->until;
    return self;
}

zgrid_future_t *
future_known (zgrid_client_t *client, zgrid_entry_t entry)
{
    zgrid_future_t *self = s_new (client, request_bytes (entry.value));
    if (!self)
        return NULL;
    s_end (self, entry);
    if (entry.value.data)
        self->entry.value.data = self->data;
    return self;
}

zgrid_future_t *
zgrid_client_put_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                         const zgrid_options_t *options)
{
    bytes_t named = request_bytes (key);
    value_t stored = value_bytes (request_bytes (value));
    return future_make (self, (record_t) { OP_PUT, bytes_str (map), &named, &stored, NULL }, options);
}

zgrid_future_t *
zgrid_client_del_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key,
                         const zgrid_options_t *options)
{
    bytes_t named = request_bytes (key);
    return future_make (self, (record_t) { OP_DEL, bytes_str (map), &named, NULL, NULL }, options);
}

zgrid_future_t *
zgrid_client_incr_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                          const zgrid_options_t *options)
{
    bytes_t named = request_bytes (key);
    value_t added = value_int (delta);
    return future_make (self, (record_t) { OP_INCR, bytes_str (map), &named, &added, NULL }, options);
}

zgrid_future_t *
zgrid_client_call_future (zgrid_client_t *self, const char *op, const char *map, const zgrid_bytes_t *key,
                          const zgrid_bytes_t *value, const zgrid_options_t *options)
{
    bytes_t named = key ? request_bytes (*key) : bytes_of (NULL, 0);
    value_t given;
    record_t record = { op_find (bytes_str (op)), bytes_str (map), key ? &named : NULL, &given, NULL };
    if (request_parse_value (record.op, value, &given) != ZGRID_OK)
        return future_known (self, entry_of (ZGRID_MALFORMED));
    return future_make (self, record, options);
}

zgrid_future_t *
zgrid_client_publish_future (zgrid_client_t *self, zgrid_bytes_t channel, zgrid_bytes_t message)
{
    bytes_t named = request_bytes (channel);
    value_t said = value_bytes (request_bytes (message));
    return future_make (self, (record_t) { .op = OP_PUBLISH, .key = &named, .value = &said }, NULL);
}

bool
zgrid_future_done (const zgrid_future_t *self)
{
    return self->item.state == ITEM_DONE;
}

bool
future_is_encoded (const zgrid_future_t *self)
{
    return self->item.is_encoded && self->entry.value.data;
}

zgrid_client_t *
future_client (const zgrid_future_t *self, uint64_t *until)
{
    *until = self->until;
    return self->client;
}

const zgrid_entry_t *
zgrid_future_entry (const zgrid_future_t *self)
{
    return &self->entry;
}

void
zgrid_future_then (zgrid_future_t *self, zgrid_future_fn *fn, void *arg)
{
    self->fn = fn;
    self->arg = arg;
    if (!zgrid_future_done (self) || !fn)
        return;
    s_unlink (self); // It may be in the list for another function
    self->fn = NULL;
    fn (self, arg);
}

//  Without a session a second sending would be a new request, so then the wait runs its course.
static void
s_cancel_wait (zgrid_client_t *client, client_request_t *item)
{
    if (!item->waits || item->op != OP_LOCK || fork_is_inherited (client))
        return;
    s_end_wait (item);
    if (item->state == ITEM_SENT && retry_safe (client, item))
        retry_resend (client, item);
}

void
zgrid_future_destroy (zgrid_future_t **self_p)
{
    zgrid_future_t *self = *self_p;
    if (self) {
        *self_p = NULL;
        if (zgrid_future_done (self)) {
            s_unlink (self);
            s_free (self);
        } else {
            self->orphan = true;
            self->fn = NULL;
            s_cancel_wait (self->client, &self->item);
        }
    }
}
