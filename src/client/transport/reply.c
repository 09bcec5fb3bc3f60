//  reply: parses received messages and delivers the results. Messages are not trusted: an unexpected reply is
//  counted and ignored, a malformed one ends only its own record.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"

#include "base/tsan_annotate.h"

#define S_REAL_SIZE 9 // Bytes of an encoded float 64
#define S_RESULT_DROPPED "the request was executed, but the server no longer has its result"

typedef struct {
    zgrid_entry_t entry;
    meta_t meta;
    uint8_t real[S_REAL_SIZE]; // For a value that is not in the reply as bytes
    bool copied;               // entry.value points to `real`
    bool is_encoded;           // entry.value is MessagePack
} answer_t;

static bool
s_fits (unsigned op, const reply_t *reply)
{
    value_kind_t kind = reply->value.kind;
    if (kind == VALUE_ATTACHED) // Attachments were not requested
        return false;
    if (reply->status != ZGRID_OK)
        return true;
    switch (op_info (op)->answer) {
        case ANSWER_BYTES:
            return kind == VALUE_BYTES;
        case ANSWER_BYTES_OR_NIL:
            return kind == VALUE_BYTES || kind == VALUE_NIL;
        case ANSWER_INT:
            return kind == VALUE_INT;
        case ANSWER_TREE:
            return kind == VALUE_TREE;
        default:
            return true;
    }
}

static void
s_read_real (answer_t *answer, double real)
{
    uint64_t bits;
    memcpy (&bits, &real, sizeof bits);
    answer->real[0] = 0xcb;
    for (int at = 0; at < 8; at++)
        answer->real[1 + at] = (uint8_t) (bits >> (56 - 8 * at));
    answer->entry.value = (zgrid_bytes_t) { answer->real, S_REAL_SIZE };
    answer->copied = true;
}

static void
s_fill_meta (answer_t *answer, unsigned op, const reply_t *reply)
{
    zgrid_entry_t *entry = &answer->entry;
    if (!meta_decode (reply->meta, &answer->meta)) {
        *entry = entry_of (ZGRID_WRONGTYPE);
        answer->meta = (meta_t) { .given = 0 };
        return;
    }
    if (answer->meta.given & META_ttl)
        entry->ttl_ms = answer->meta.ttl;
    if (op == OP_SCAN && (answer->meta.given & META_cursor))
        entry->integer = (int64_t) answer->meta.cursor;
    if (op == OP_TAKE && (answer->meta.given & META_attempts))
        entry->integer = (int64_t) answer->meta.attempts;
    if (op == OP_TAKE && (answer->meta.given & META_reason)) {
        answer->meta.given |= META_error;
        answer->meta.error = answer->meta.reason;
    }
}

static void
s_fill (answer_t *answer, unsigned op, const reply_t *reply)
{
    zgrid_entry_t *entry = &answer->entry;
    answer->copied = answer->is_encoded = false;
    answer->meta.given = 0;
    if (!s_fits (op, reply) && !(reply->value.kind == VALUE_NIL && reply_is_dropped (reply))) {
        *entry = entry_of (ZGRID_WRONGTYPE);
        return;
    }
    *entry = (zgrid_entry_t) { .status = (int) reply->status, .version = reply->version, .ttl_ms = -2 };
    entry->has_value = reply->value.kind != VALUE_NIL;
    answer->is_encoded = reply->value.kind == VALUE_TREE || reply->value.kind == VALUE_REAL;
    switch (reply->value.kind) {
        case VALUE_BYTES:
        case VALUE_TREE:
            entry->value = (zgrid_bytes_t) { reply->value.bytes.data, reply->value.bytes.size };
            break;
        case VALUE_INT:
            entry->integer = reply->value.integer;
            if (op == OP_TTL)
                entry->ttl_ms = reply->value.integer;
            break;
        case VALUE_REAL:
            s_read_real (answer, reply->value.real);
            break;
        default:
            break;
    }
    if (reply->meta.size)
        s_fill_meta (answer, op, reply);
}

//  Returns true if the entry points into the reply.
static bool
s_finish_batch (zgrid_client_t *client, const client_request_t *item, answer_t *answer)
{
    batch_t *batch = client->batch;
    zgrid_entry_t *entry = &batch->entries[item->index];
    *entry = answer->entry;
    client->age = answer->meta.given & META_age ? (int64_t) answer->meta.age : -1;
    client->is_encoded = answer->is_encoded;
    batch->left--;
    if (entry->status != ZGRID_OK && entry->status != ZGRID_NOTFOUND)
        batch->failed++;
    if (answer->copied)
        entry->value.data = kept_copy (batch->kept, bytes_of (answer->real, S_REAL_SIZE));
    if (answer->meta.given & META_error)
        entry->error = kept_copy (batch->kept, answer->meta.error);
    bool points = entry->value.data && !answer->copied;
    if ((answer->copied && !entry->value.data) || (points && client->roomless)) {
        *entry = entry_of (ZGRID_NOMEM);
        batch->failed++;
        points = false;
    }
    return points;
}

bool
reply_read (zgrid_client_t *client, op_t op, bytes_t body, zgrid_entry_t *entry)
{
    mp_reader_t reader;
    reply_t reply;
    answer_t answer;
    //  It was executed, and there was no memory for the reply
    if (!wire_open (body, &reader) || wire_next_reply (&reader, &reply) != WIRE_RECORD) {
        *entry = entry_of (op_info (op)->writes ? ZGRID_MAYBE : ZGRID_NOMEM);
        return true;
    }
    if (refuse_wants (reply.status))
        return false;
    s_fill (&answer, op, &reply);
    *entry = answer.entry;
    client->age = answer.meta.given & META_age ? (int64_t) answer.meta.age : -1;
    client->is_encoded = answer.is_encoded;
    if (answer.copied)
        entry->value.data = kept_copy (&client->kept, bytes_of (answer.real, S_REAL_SIZE));
    if (answer.copied && !entry->value.data)
        *entry = entry_of (ZGRID_NOMEM);
    if (answer.meta.given & META_error)
        entry->error = kept_copy (&client->kept, answer.meta.error);
    return true;
}

//  Finishes an item that is no longer SENT. Returns true if the result points into the reply.
static bool
s_finish (zgrid_client_t *client, client_request_t *item, answer_t *answer)
{
    if (client->cached)
        near_cache_answered (client, item, &answer->entry);
    if (item->settles)
        client->track_acks (client, item, answer->entry.status);
    if (item->ticket)
        order_end (client, item);
    item->is_encoded = answer->is_encoded;
    pending_remove (&client->pending, item);
    item_set_state (item, ITEM_DONE);
    if (answer->entry.status == ZGRID_WRONGTYPE && !answer->meta.given)
        client->counters.wrong++;
    if (item->kind == ITEM_OF_BATCH)
        return s_finish_batch (client, item, answer);
    if (item->kind == ITEM_OF_FUTURE) {
        bytes_t error = answer->meta.given & META_error ? answer->meta.error : bytes_of (NULL, 0);
        future_finish (client, item, &answer->entry, error);
        return false;
    }
    client->scouting.cycles = 0;
    bytes_t tree = bytes_of (answer->entry.value.data, answer->entry.value.size);
    if (item->kind == ITEM_OF_SCOUT)
        scout_answered (client, item, answer->entry.status, tree);
    else if (answer->entry.status == ZGRID_OK && tree.size)
        (item->kind == ITEM_OF_HELLO ? learn_hello : learn_routes) (client, item->connection, tree);
    return false;
}

static bool
s_fail (zgrid_client_t *client, client_request_t *item, int status)
{
    answer_t answer = { .entry = entry_of (status) };
    return s_finish (client, item, &answer);
}

void
reply_fail (zgrid_client_t *client, client_request_t *item, int status, const char *why)
{
    answer_t answer = { .entry = entry_of (status),
                        .meta = { .given = META_error, .error = bytes_str (why) } };
    s_finish (client, item, &answer);
}

//  Returns true if the request has left on a connection that has ended since.
static bool
s_is_lost (const client_request_t *item)
{
    const stream_t *stream = item->connection->stream;
    return stream && stream_last_open (stream) == item->sent_on && stream_number (stream) != item->sent_on;
}

void
reply_end_lost_writes (zgrid_client_t *client)
{
    for (size_t at = 0; client->pending.used && at < client->pending.size; at++) {
        client_request_t *item = client->pending.slots[at];
        if (!item || item->state != ITEM_SENT || retry_safe (client, item) || !s_is_lost (item))
            continue;
        if (item->connection == client->connections[0])
            scout_begin (client, true);
        else
            connection_silent (client, item->connection);
        connection_land (client, item);
        reply_fail (client, item, ZGRID_MAYBE,
                    "the connection ended before the reply; the request may have been executed");
    }
}

static bool
s_receive_reply (zgrid_client_t *client, connection_t *connection, const reply_t *reply)
{
    client_request_t *item = pending_find (&client->pending, reply->id);
    //  A reply to an earlier sending may arrive before the item is sent again. A LOCK may have been sent to
    //  several members, and the last one replies
    bool elsewhere = item && item->waits && connection->state != CONNECTION_FOREIGN
                     && !refuse_wants (reply->status);
    if (!item || (item->connection != connection && !elsewhere) || item->state != ITEM_SENT) {
        client->counters.ignored++;
        return false;
    }
    connection_land (client, item);
    if (refuse_wants (reply->status) && item->kind != ITEM_OF_SCOUT) {
        int status = refuse_receive (client, item, reply);
        if (status < 0)
            return false;
        if (status != (int) reply->status)
            return s_fail (client, item, status);
    }
    answer_t answer;
    s_fill (&answer, item->op, reply);
    if (answer.meta.given & META_dropped && !item->ignores_value
        && wire_expects_value (bytes_of (item->data, item->size), reply->status)) {
        reply_fail (client, item, ZGRID_MAYBE, S_RESULT_DROPPED);
        return false;
    }
    return s_finish (client, item, &answer);
}

//  [0, "EVENT", json, version, nil], from the value on.
static void
s_receive_event (zgrid_client_t *client, mp_reader_t *walk, uint32_t count)
{
    bytes_t json;
    uint64_t version = 0;
    client->counters.events++;
    if (client->on_event && count >= 3 && mp_bytes (walk, &json) && (count < 4 || mp_uint (walk, &version)))
        client->on_event (client->event_arg, (zgrid_bytes_t) { json.data, json.size }, version);
}

//  Handles [0, "VIEW", routers, version, nil], from the value on. The endpoints help a client that was idle
//  for long to find another router.
static void
s_adopt_view (zgrid_client_t *client, const connection_t *connection, mp_reader_t walk, uint32_t count)
{
    uint64_t version;
    mp_reader_t routers = walk;
    client->counters.pushes++;
    bool told = count >= 4 && mp_skip (&walk) && mp_uint (&walk, &version);
    if (told && !client->indirect && connection == client->connections[0]
        && connection->state != CONNECTION_FOREIGN)
        routes_read_routers (client, &routers, version);
    if (!told || version != client->routes.epoch)
        learn_soon (client);
}

//  Handles [0, "event", value, version, meta]: a new view has new routes. Ignores unknown events.
static bool
s_receive_push (zgrid_client_t *client, connection_t *connection, mp_reader_t *reader)
{
    mp_reader_t walk = *reader;
    uint32_t count;
    uint64_t id;
    bytes_t event;
    if (!mp_array (&walk, &count) || !mp_uint (&walk, &id) || id != 0 || !mp_bytes (&walk, &event)
        || !mp_skip (reader))
        return false;
    if (bytes_equal (event, bytes_str ("VIEW")))
        s_adopt_view (client, connection, walk, count);
    else if (bytes_equal (event, bytes_str ("EVENT")))
        s_receive_event (client, &walk, count);
    else if (client->cached && bytes_equal (event, bytes_str ("INVALIDATE")))
        near_cache_pushed (client, connection, walk, count);
    return true;
}

//  Delivers the replies of a body. True if a result points into it.
static bool
s_receive_body (zgrid_client_t *client, connection_t *connection, bytes_t body)
{
    mp_reader_t reader;
    bool held = false;
    if (!wire_open (body, &reader)) {
        client->counters.foreign++;
        return false;
    }
    for (;;) {
        reply_t reply;
        mp_reader_t before = reader;
        wire_step_t step = wire_next_reply (&reader, &reply);
        if (step == WIRE_RECORD) {
            held = s_receive_reply (client, connection, &reply) || held;
            continue;
        }
        if (step == WIRE_END)
            return held;
        reader = before;
        if (s_receive_push (client, connection, &reader))
            continue;
        client->counters.broken++;
        client_request_t *item = pending_find (&client->pending, reply.id);
        if (item && item->connection == connection && item->state == ITEM_SENT) {
            connection_land (client, item);
            s_fail (client, item, ZGRID_WRONGTYPE);
        }
        return held;
    }
}

//  Frames after the body: attachments were not requested.
static void
s_drop_rest (connection_t *connection)
{
    zmq_msg_t rest;
    zmq_msg_init (&rest);
    while (connection->more && connection_receive (connection, &rest, 0))
        ;
    zmq_msg_close (&rest);
}

bool
reply_receive (zgrid_client_t *client, connection_t *connection, int wait_ms)
{
    kept_t *kept = client->batch ? client->batch->kept : &client->kept;
    zmq_msg_t *message = kept_slot (kept);
    zmq_msg_t spare;
    client->roomless = message == NULL;
    if (client->roomless) {
        zmq_msg_init (&spare);
        message = &spare;
    }
    uint64_t stream = connection->received_on;
    bool received = connection_receive (connection, message, wait_ms);
    //  No reply will come for the requests that were sent on the previous connection.
    if (connection->flying && stream != connection->received_on)
        client->look_at = 0;
    if (stream && stream != connection->received_on && connection == client->connections[0])
        client->is_router_lost = true;
    if (client->on_state && stream != connection->received_on && connection == client->connections[0])
        learn_soon (client);
    if (stream != connection->received_on)
        session_check_connections (client);
    if (client->cached)
        near_cache_received (client, connection);
    if (!received)
        return false;
    connection->heard_at = wait_clock ();
    connection->doubt_until = 0;
    if (connection->more)
        s_drop_rest (connection);
    tsan_acquire (zmq_msg_data (message));
    bytes_t body = bytes_of (zmq_msg_data (message), zmq_msg_size (message));
    bool held = s_receive_body (client, connection, body);
    if (held)
        kept_hold (kept);
    else {
        zmq_msg_close (message);
        zmq_msg_init (message);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Refusals. If the server did not execute the request, it is sent again; if an earlier sending without a
//  reply may have been executed, the result says so.

#define S_AGAIN (-1)

//  A pause that doubles with each try.
static uint64_t
s_pause (client_request_t *item, uint64_t first, uint64_t most)
{
    uint64_t pause = first << (item->tries < 8 ? item->tries : 8);
    item->tries += item->tries < UINT8_MAX;
    return pause < most ? pause : most;
}

//  The connection to the owner named by MOVED; NULL: not usable, or from an older table than the client's.
static connection_t *
s_owner (zgrid_client_t *client, const meta_t *meta)
{
    char endpoint[256];
    bool older = (meta->given & META_epoch) && meta->epoch < client->routes.epoch;
    if (client->indirect || older || !(meta->given & META_owner) || !routes_usable (meta->owner)
        || meta->owner.size >= sizeof endpoint)
        return NULL;
    memcpy (endpoint, meta->owner.data, meta->owner.size);
    endpoint[meta->owner.size] = 0;
    return connection_to (client, endpoint);
}

//  Sends the record to that owner; after several MOVED, or without a usable owner, through the router.
static int
s_move (zgrid_client_t *client, client_request_t *item, const meta_t *meta)
{
    item->moves += item->moves < UINT8_MAX;
    client->counters.moved++;
    learn_soon (client);
    if (item->moves > CLIENT_MOVES_DIRECT) {
        retry_later (client, item, s_pause (item, 1, CLIENT_BACKOFF_MS));
        return S_AGAIN;
    }
    connection_t *owner = s_owner (client, meta);
    if (owner)
        routes_correct (client, item->slot, meta->given & META_epoch ? meta->epoch : 0, owner);
    //  The lane puts it back before later requests for its key.
    if (item->in_run
        && (runs_may_follow (client, item) || retry_waits (client, item->slot)
            || runs_queued_on (client, item->slot)))
        retry_later (client, item, 0);
    else
        runs_queue (client, owner ? owner : client->connections[0], item);
    return S_AGAIN;
}

//  It was not executed, so if no earlier sending was, it can get a new id.
static int
s_rename (zgrid_client_t *client, client_request_t *item)
{
    if (item->doubt)
        return ZGRID_MAYBE;
    pending_remove (&client->pending, item);
    item->guard = 0;
    item->apart = false;
    client->counters.retried++;
    retry_later (client, item, s_pause (item, 1, CLIENT_BACKOFF_MS));
    return S_AGAIN;
}

static int
s_expired (zgrid_client_t *client, client_request_t *item)
{
    session_expired (client, item->guard);
    //  The member may no longer be the one in the table
    connection_silent (client, item->connection);
    learn_soon (client);
    return s_rename (client, item);
}

//  The text for the error at the deadline.
static void
s_note (zgrid_client_t *client, unsigned status, const meta_t *meta)
{
    size_t size = meta->given & META_error ? meta->error.size : 0;
    size = size < sizeof client->cause ? size : sizeof client->cause - 1;
    client->cause_status = (uint8_t) status;
    if (size)
        memcpy (client->cause, meta->error.data, size);
    client->cause[size] = 0;
}

//  Milliseconds during which a LOCK is retried while the queue is full: as long as it may wait.
static uint64_t
s_patience (const client_request_t *item)
{
    uint64_t now = wait_clock ();
    return item->wait_until > now ? item->wait_until - now : 0;
}

//  A write that is still parked at its deadline would end as MAYBE, so the last attempts do not park.
static bool
s_may_park (const zgrid_client_t *client, const client_request_t *item)
{
    uint64_t until = client->batch_until;
    if (item->kind == ITEM_OF_FUTURE)
        (void) future_client ((const zgrid_future_t *) item, &until);
    return (item->in_run || op_has_trait (item->op, TRAIT_WAITS))
           && item->connection != client->connections[0]
           && wait_clock () + UINT64_C (4) * WIRE_PARK_MS < until;
}

//  Handles BUSY, TRYAGAIN, UNAVAILABLE, MAYBE.
static int
s_wait (zgrid_client_t *client, client_request_t *item, unsigned status, const meta_t *meta, bool was_parked)
{
    uint64_t pause = status == ZGRID_UNAVAILABLE ? s_pause (item, 8, CLIENT_ABSENCE_MS)
                                                 : s_pause (item, 1, CLIENT_BACKOFF_MS);
    if (meta->given & META_retry)
        pause = meta->retry < CLIENT_RETRY_MS ? meta->retry : CLIENT_RETRY_MS;
    if (item->waits && status == ZGRID_BUSY) {
        uint64_t left = s_patience (item);
        pause = pause < left ? pause : left;
    }
    if (item->parks) {
        //  An endpoint that ignores the option repeats its offer at once, which must not cause a busy loop.
        uint64_t passed = wait_clock () - item->sent_at;
        pause = was_parked && passed < pause ? pause - passed : 0;
    }
    if (status == ZGRID_UNAVAILABLE || status == ZGRID_MAYBE)
        learn_soon (client);
    if (status != ZGRID_BUSY)
        scout_refused (client);
    client->counters.retried++;
    retry_later (client, item, pause);
    return S_AGAIN;
}

int
refuse_receive (zgrid_client_t *client, client_request_t *item, const reply_t *reply)
{
    meta_t meta;
    //  These two go to the router but depend on partitions, so they are retried like requests for a key
    bool node = op_info (item->op)->routing == ROUTING_NODE && item->op != OP_CHANGES
                && item->op != OP_TRANSACT;
    unsigned status = reply->status;
    if (!meta_decode (reply->meta, &meta))
        return ZGRID_WRONGTYPE;
    item->sends = 0;
    bool was_parked = item->parks;
    item->parks = status == ZGRID_TRYAGAIN && meta.given & META_park && s_may_park (client, item);
    switch (status) {
        case ZGRID_TIMEOUT:
            return item->doubt ? ZGRID_MAYBE : ZGRID_TIMEOUT;
        case ZGRID_MAYBE:
            if (node || !retry_safe (client, item))
                return ZGRID_MAYBE;
            item->doubt = item->writes;
            return s_wait (client, item, status, &meta, was_parked);
        case ZGRID_SESSION_EXPIRED:
        case ZGRID_STALE_REQUEST:
            if (!item->guard)
                return (int) status;
            item->refused = (uint8_t) status;
            return status == ZGRID_STALE_REQUEST ? s_rename (client, item) : s_expired (client, item);
        case ZGRID_UNAVAILABLE:
            if (node)
                return (int) status;
            break;
        case ZGRID_TRYAGAIN:
            //  Only the first write of a run is told that the session has expired.
            if (item->in_run && item->guard && !item->doubt && session_find (client, item->guard)->expired)
                return s_rename (client, item);
            break;
        case ZGRID_BUSY:
            if (item->waits && s_patience (item) == 0)
                return (int) status;
            break;
        default:
            break;
    }
    item->refused = (uint8_t) status;
    s_note (client, status, &meta);
    return status == ZGRID_MOVED ? s_move (client, item, &meta)
                                 : s_wait (client, item, status, &meta, was_parked);
}
