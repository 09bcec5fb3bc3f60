//  order: see order.h.
//  SPDX-License-Identifier: MPL-2.0
#include "base/hash.h"
#include "base/mem.h"
#include "client_impl.h"

//  A key is known only by its hash, because a collision merely makes a request wait longer.
typedef struct {
    hash_link_t link; // Must be first
    TAILQ_HEAD (, order_claim) waiting;
    size_t admitted;
    order_mode_t mode;            // The mode of the admitted requests
    const order_ticket_t *newest; // Detects a key that one request names twice
} order_key_t;

typedef struct order_claim {
    TAILQ_ENTRY (order_claim) place;
    order_ticket_t *ticket;
    order_key_t *key;
    bool admitted;
} order_claim_t;

struct order_ticket {
    TAILQ_ENTRY (order_ticket) place;
    client_request_t *item;
    order_mode_t mode;
    bool held;
    size_t count, blocked; // The number of claims, and of those that still wait
    order_claim_t claims[];
};

static bool
s_is_ordered (const client_request_t *item)
{
    return item->order != ORDER_NONE && (item->op == OP_TRANSACT || op_keeps_order (item->op));
}

static void
s_add_hash (buf_t *hashes, bytes_t map, bytes_t key)
{
    uint64_t hash = hash_seeded (hash_bytes (map), key);
    buf_add (hashes, &hash, sizeof hash);
}

//  The server rejects a malformed transaction, so the rest of its keys do not matter.
static void
s_hash_transaction (bytes_t value, buf_t *hashes)
{
    mp_reader_t reader = mp_of (value);
    uint32_t fields, count;
    request_t record;
    if (!mp_array (&reader, &fields) || !mp_array (&reader, &count))
        return;
    while (count-- && mp_array (&reader, &fields) && mp_bytes (&reader, &record.map)
           && mp_bytes (&reader, &record.key) && mp_skip (&reader))
        s_add_hash (hashes, record.map, record.key);
    count = request_open_transaction (value, &reader);
    while (count-- && wire_next_request (&reader, &record) == WIRE_RECORD)
        if (record.op != OP_HELD)
            s_add_hash (hashes, record.map, record.key);
}

static void
s_hash_keys (const client_request_t *item, buf_t *hashes)
{
    mp_reader_t reader = mp_of (bytes_of (item->data, item->size));
    request_t request;
    options_t options;
    const char *why;
    if (wire_next_request (&reader, &request) != WIRE_RECORD)
        return;
    if (request.has_key)
        s_add_hash (hashes, request.map, request.key);
    if ((item->op == OP_TRANSACT || item->op == OP_EXEC) && request.value.kind == VALUE_TREE)
        s_hash_transaction (request.value.bytes, hashes);
    if (op_has_trait (item->op, TRAIT_COPIES) && request.value.kind == VALUE_BYTES
        && options_decode (request.options, &options, &why))
        s_add_hash (hashes, options.given & OPT_into ? options.into : request.map, request.value.bytes);
}

static bool
s_is_free_for (const order_key_t *key, order_mode_t mode)
{
    return key->admitted == 0 || (mode == key->mode && mode != ORDER_EXCLUSIVE);
}

static void
s_admit (order_claim_t *claim)
{
    claim->admitted = true;
    claim->key->admitted++;
    claim->key->mode = claim->ticket->mode;
}

static bool
s_claim (key_order_t *self, order_ticket_t *ticket, uint64_t hash)
{
    order_key_t *key = (order_key_t *) hash_table_find (&self->keys, hash);
    if (!key) {
        key = hash_table_reserve (&self->keys) ? mem_alloc_zero (1, sizeof *key) : NULL;
        if (!key)
            return false;
        key->link.hash = hash;
        TAILQ_INIT (&key->waiting);
        hash_table_add (&self->keys, &key->link);
    }
    if (key->newest == ticket)
        return true;
    key->newest = ticket;
    order_claim_t *claim = &ticket->claims[ticket->count++];
    *claim = (order_claim_t) { .ticket = ticket, .key = key };
    if (TAILQ_EMPTY (&key->waiting) && s_is_free_for (key, ticket->mode))
        s_admit (claim);
    else {
        TAILQ_INSERT_TAIL (&key->waiting, claim, place);
        ticket->blocked++;
    }
    return true;
}

//  Gives the request a ticket. Returns false if out of memory.
static bool
s_track (zgrid_client_t *client, client_request_t *item, order_mode_t mode)
{
    buf_t hashes = BUF_INIT;
    s_hash_keys (item, &hashes);
    size_t count = hashes.size / sizeof (uint64_t);
    order_ticket_t *ticket = mem_alloc_zero (1, sizeof *ticket + count * sizeof ticket->claims[0]);
    bool good = ticket && !hashes.failed;
    if (ticket) {
        ticket->item = item;
        ticket->mode = mode;
        item->ticket = ticket;
        client->order.tracked++;
    }
    for (size_t at = 0; good && at < count; at++)
        good = s_claim (&client->order, ticket, ((const uint64_t *) (const void *) hashes.data)[at]);
    if (ticket && !good)
        order_end (client, item);
    buf_clear (&hashes);
    return good;
}

static bool
s_track_earlier (zgrid_client_t *client, client_request_t *item)
{
    return !item || item->ticket || !item_is_open (item) || !s_is_ordered (item)
           || s_track (client, item, ORDER_SHARED);
}

static bool
s_track_list (zgrid_client_t *client, struct items *list)
{
    client_request_t *item = STAILQ_FIRST (list);
    while (item && s_track_earlier (client, item))
        item = STAILQ_NEXT (item, place);
    return !item;
}

//  Tracks the requests that are already under way.
static bool
s_activate (zgrid_client_t *client)
{
    bool good = true;
    for (size_t at = 0; good && client->pending.used && at < client->pending.size; at++)
        good = s_track_earlier (client, client->pending.slots[at]);
    for (size_t at = 0; good && at < client->connection_count; at++)
        good = s_track_list (client, &client->connections[at]->queue);
    for (retry_queue_t *lane = client->waiting; good && lane; lane = lane->next)
        good = s_track_list (client, &lane->items);
    client->order.active = good;
    return good;
}

bool
order_admit (zgrid_client_t *client, client_request_t *item)
{
    key_order_t *self = &client->order;
    bool is_only_request = client->batch == &client->one && LIST_EMPTY (&client->open);
    if (is_only_request || !s_is_ordered (item))
        return true;
    if (!(self->active || s_activate (client)) || !s_track (client, item, (order_mode_t) item->order))
        return false;
    if (!item->ticket->blocked)
        return true;
    item->ticket->held = true;
    self->held++;
    self->held_bytes += item->size;
    return false;
}

static void
s_stop_holding (key_order_t *self, order_ticket_t *ticket)
{
    if (!ticket->blocked)
        TAILQ_REMOVE (&self->ready, ticket, place);
    ticket->held = false;
    self->held--;
    self->held_bytes -= ticket->item->size;
}

client_request_t *
order_next (key_order_t *self)
{
    order_ticket_t *ticket = TAILQ_FIRST (&self->ready);
    if (ticket)
        s_stop_holding (self, ticket);
    return ticket ? ticket->item : NULL;
}

//  Admits the next requests for a key.
static void
s_advance (zgrid_client_t *client, order_key_t *key)
{
    for (order_claim_t *claim; (claim = TAILQ_FIRST (&key->waiting));) {
        order_ticket_t *ticket = claim->ticket;
        if (!s_is_free_for (key, ticket->mode))
            return;
        TAILQ_REMOVE (&key->waiting, claim, place);
        s_admit (claim);
        if (--ticket->blocked == 0)
            TAILQ_INSERT_TAIL (&client->order.ready, ticket, place);
    }
}

void
order_end (zgrid_client_t *client, client_request_t *item)
{
    key_order_t *self = &client->order;
    order_ticket_t *ticket = item->ticket;
    if (ticket->held)
        s_stop_holding (self, ticket);
    for (order_claim_t *claim = ticket->claims; claim < ticket->claims + ticket->count; claim++) {
        order_key_t *key = claim->key;
        key->newest = NULL;
        if (claim->admitted)
            key->admitted--;
        else
            TAILQ_REMOVE (&key->waiting, claim, place);
        s_advance (client, key);
        if (key->admitted == 0) {
            hash_table_remove (&self->keys, &key->link);
            mem_free (key);
        }
    }
    item->ticket = NULL;
    mem_free (ticket);
    if (--self->tracked == 0)
        self->active = false;
}
