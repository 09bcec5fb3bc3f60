//  delivery: see delivery.h.
//  SPDX-License-Identifier: MPL-2.0
#include "delivery.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "collection_reply.h"
#include "gateway_impl.h"

#define S_RECEIPT_MAX 32
#define S_ACK_LANE (1u << 30) // A connection's next TAKE need not wait for its last ACK

//  It outlives its connection, so that an element that arrives too late can be released.
typedef struct delivery {
    redis_request_t asker; // Receives the reply to TAKE
    TAILQ_ENTRY (delivery) by_time, by_connection;
    uint64_t connection_id;
    bool has_score;
    uint64_t end; // Position after the reply in the connection's output
    uint64_t due;
    bytes_t map, key, receipt;
    uint8_t receipt_bytes[S_RECEIPT_MAX];
} s_delivery_t;

static void
s_ignore (redis_request_t *asker, const reply_t *reply, uint64_t mark)
{
    (void) reply;
    (void) mark;
    mem_free (asker);
}

//  If it is lost, the lease ends and the element is delivered again.
static void
s_send_ack (const s_delivery_t *self, uint64_t flags)
{
    gateway_t *gateway = self->asker.gateway;
    const options_t options = { .given = flags, .time = gateway->config.pop_lease };
    const grid_request_t ack = {
        OP_ACK, self->map, self->key, true, value_bytes (self->receipt), flags ? &options : NULL
    };
    redis_request_t *asker = gateway->upstream ? mem_alloc (sizeof *asker) : NULL;
    if (asker)
        *asker = (redis_request_t) { .system = true, .lane = self->asker.lane ^ S_ACK_LANE };
    if (asker && !upstream_add (gateway->upstream, asker, &ack, NULL, s_ignore, 0, gateway->moment.now))
        mem_free (asker);
}

static void
s_end (s_delivery_t *self, redis_connection_t *connection)
{
    s_send_ack (self, connection->sent >= self->end ? 0 : OPT_release);
    TAILQ_REMOVE (&connection->gateway->deliveries, self, by_time);
    TAILQ_REMOVE (&connection->deliveries, self, by_connection);
    mem_free (self);
}

void
delivery_settle (redis_connection_t *connection, bool is_closing)
{
    for (s_delivery_t *self = TAILQ_FIRST (&connection->deliveries), *next;
         self && (is_closing || connection->sent >= self->end); self = next) {
        next = TAILQ_NEXT (self, by_connection);
        s_end (self, connection);
    }
}

static void
s_schedule (s_delivery_t *self)
{
    gateway_t *gateway = self->asker.gateway;
    self->due = gateway->moment.now + (gateway->config.pop_lease + 1) / 2;
    TAILQ_INSERT_TAIL (&gateway->deliveries, self, by_time);
}

uint64_t
delivery_turn (gateway_t *gateway)
{
    s_delivery_t *self = TAILQ_FIRST (&gateway->deliveries);
    if (!self || self->due > gateway->moment.now)
        return self ? self->due - gateway->moment.now : UINT64_MAX;
    redis_connection_t *connection = gateway_connection (gateway, self->connection_id);
    if (connection->sent >= self->end)
        s_end (self, connection);
    else { // The client is slow to read
        s_send_ack (self, OPT_px);
        TAILQ_REMOVE (&gateway->deliveries, self, by_time);
        s_schedule (self);
    }
    return 0;
}

//  ------------------------------------------------------------------------------------------------
//  Taking

void
delivery_write (resp_writer_t writer, bytes_t key, mp_reader_t result, bool has_score)
{
    resp_write_array (writer, has_score ? 3 : 2);
    resp_write_bulk (writer, key);
    collection_write_next (writer, &result);
    if (has_score)
        collection_write_next (writer, &result);
}

//  Reads the receipt, and leaves the reader at the element. Returns false if there is no element.
static bool
s_open_result (s_delivery_t *self, const reply_t *reply, mp_reader_t *result)
{
    uint32_t count;
    bytes_t receipt;
    *result = mp_of (reply->value.bytes);
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_TREE || !mp_array (result, &count)
        || count == 0)
        return false;
    if (self->asker.gateway->config.pop_lease && mp_bytes (result, &receipt) && receipt.size <= S_RECEIPT_MAX)
        self->receipt = bytes_of (memcpy (self->receipt_bytes, receipt.data, receipt.size), receipt.size);
    return true;
}

//  A TAKE in doubt can be repeated, because its element returns when the lease ends.
static void
s_found_nothing (redis_request_t *request, reply_t reply)
{
    if (reply.status == ZGRID_MAYBE && request->gateway->config.pop_lease)
        reply.status = ZGRID_TIMEOUT;
    if (reply.status == ZGRID_NOTFOUND
        || (!blocking_retry (request, &reply) && collection_has_result (request, &reply)))
        blocking_wait (request, NULL);
}

static void
s_taken (redis_request_t *asker, const reply_t *reply, uint64_t mark)
{
    s_delivery_t *self = asker->memory;
    redis_connection_t *connection = gateway_connection (asker->gateway, self->connection_id);
    redis_request_t *request = connection ? connection->first : NULL;
    mp_reader_t result;
    bool found = s_open_result (self, reply, &result);
    (void) mark;
    if (!found || !request || (self->receipt.size && blocking_is_abandoned (request))) {
        if (self->receipt.size)
            s_send_ack (self, OPT_release);
        mem_free (self);
        if (request)
            s_found_nothing (request, found ? (reply_t) { .status = ZGRID_NOTFOUND } : *reply);
        return;
    }
    delivery_write (request_writer (request), self->key, result, self->has_score);
    self->end = connection->sent + redis_connection_output (connection).size;
    if (self->receipt.size) {
        TAILQ_INSERT_TAIL (&connection->deliveries, self, by_connection);
        s_schedule (self);
    } else
        mem_free (self);
    request_done (request);
}

//  Without a lease, a count makes a pop reply with an array like TAKE's.
static grid_request_t
s_record (redis_request_t *request, collection_command_id_t pop, bytes_t key, bool has_score,
          options_t *options)
{
    const bytes_t one = bytes_str ("1");
    *options = (options_t) { .given = OPT_px | OPT_plain, .time = request->gateway->config.pop_lease };
    if (options->time == 0)
        return collection_record (request, pop, key, &one, !has_score, request_scratch (request));
    return (grid_request_t) {
        OP_TAKE, request_map (request), key, true, value_bytes (bytes_str (collection_commands[pop].name)),
        options
    };
}

void
delivery_take (redis_request_t *request, collection_command_id_t pop, bytes_t key)
{
    gateway_t *gateway = request->gateway;
    bool has_score = collection_commands[pop].type == COLLECTION_ZSET;
    options_t options;
    grid_request_t record = s_record (request, pop, key, has_score, &options);
    acl_verdict_t verdict = gateway->users ? acl_check_record (request->connection->user, &record)
                                           : ACL_ALLOWED;
    if (verdict != ACL_ALLOWED) {
        request_refuse (request, verdict);
        return;
    }
    s_delivery_t *self = mem_alloc_zero (1, sizeof *self + record.map.size + key.size);
    if (self) {
        uint8_t *names = (uint8_t *) (self + 1);
        self->asker = (redis_request_t) {
            .gateway = gateway, .system = true, .memory = self, .lane = (uint32_t) request->connection->id
        };
        self->connection_id = request->connection->id;
        self->has_score = has_score;
        self->map = bytes_of (memcpy (names, record.map.data, record.map.size), record.map.size);
        self->key = bytes_of (memcpy (names + record.map.size, key.data, key.size), key.size);
    }
    if (!self
        || !upstream_add (gateway->upstream, &self->asker, &record, NULL, s_taken, 0, gateway->moment.now)) {
        mem_free (self);
        request_fail (request, REDIS_OOM);
    }
}
