//  inflight_replies: see inflight_replies.h. Only clients with large replies in flight are stored.
//
//  A client's counter is shared with libzmq's I/O threads, which subtract; the last user frees it.
//  SPDX-License-Identifier: MPL-2.0
#include "inflight_replies.h"

#include <stdatomic.h>

#include "base/mem.h"

typedef struct replies_client {
    struct replies_client *next;
    _Atomic uint64_t bytes;
    _Atomic uint32_t holders; // References: the list, and each message in flight
    size_t id_size;
    uint8_t id[255];
} replies_client_t;

//  Header in front of a message's data.
typedef struct {
    replies_client_t *client;
    size_t size;
} s_head_t;

#define S_LISTS 256
#define S_RESERVE 8 // Fraction of the common limit reserved for replies to accepted requests

struct inflight_replies {
    uint64_t most;
    replies_client_t *clients[S_LISTS]; // By routing id
};

//  Static, because messages may outlive their node. Its atomic operations order the writing and the freeing
//  of a message's data, also for tools that do not see into libzmq
static waiting_t s_waiting = { .most = UINT64_MAX };

waiting_t *
inflight_replies_waiting (void)
{
    return &s_waiting;
}

static replies_client_t **
s_list (inflight_replies_t *self, bytes_t route)
{
    unsigned sum = 0;
    for (size_t at = 0; at < route.size; at++)
        sum = sum * 31 + route.data[at];
    return &self->clients[sum % S_LISTS];
}

inflight_replies_t *
inflight_replies_new (uint64_t most)
{
    inflight_replies_t *self = mem_alloc_zero (1, sizeof (inflight_replies_t));
    if (self)
        self->most = most;
    return self;
}

static void
s_release (replies_client_t *client)
{
    if (atomic_fetch_sub (&client->holders, 1) == 1)
        mem_free (client);
}

void
inflight_replies_destroy (inflight_replies_t **self_p)
{
    inflight_replies_t *self = *self_p;
    if (!self)
        return;
    for (unsigned list = 0; list < S_LISTS; list++)
        while (self->clients[list]) {
            replies_client_t *client = self->clients[list];
            self->clients[list] = client->next;
            s_release (client);
        }
    mem_free (self);
    *self_p = NULL;
}

//  Finds a client by routing id, and removes clients without messages in flight.
static replies_client_t *
s_find (inflight_replies_t *self, bytes_t route)
{
    replies_client_t *found = NULL;
    for (replies_client_t **link = s_list (self, route); *link;) {
        replies_client_t *client = *link;
        if (bytes_equal (bytes_of (client->id, client->id_size), route))
            found = client;
        else if (atomic_load (&client->bytes) == 0) {
            *link = client->next;
            s_release (client);
            continue;
        }
        link = &client->next;
    }
    return found;
}

bool
inflight_replies_fits (inflight_replies_t *self, bytes_t route, uint64_t bytes)
{
    replies_client_t *client = s_find (self, route);
    uint64_t present = client ? atomic_load (&client->bytes) : 0;
    return present == 0
           || (present + bytes <= self->most
               && atomic_load (&s_waiting.bytes) + bytes <= atomic_load (&s_waiting.most));
}

bool
inflight_replies_refuses (inflight_replies_t *self, bytes_t route)
{
    uint64_t most = atomic_load_explicit (&s_waiting.most, memory_order_relaxed);
    if (atomic_load_explicit (&s_waiting.bytes, memory_order_relaxed) <= most - most / S_RESERVE)
        return false;
    replies_client_t *client = s_find (self, route);
    return client && atomic_load (&client->bytes) > 0;
}

static replies_client_t *
s_make (inflight_replies_t *self, bytes_t route)
{
    replies_client_t *client = route.size <= 255 ? mem_alloc_zero (1, sizeof (replies_client_t)) : NULL;
    if (!client)
        return NULL;
    memcpy (client->id, route.data, route.size);
    client->id_size = route.size;
    atomic_store (&client->holders, 1);
    replies_client_t **list = s_list (self, route);
    client->next = *list;
    return *list = client;
}

//  Called on an I/O thread, or where libzmq drops the message.
static void
s_left (void *data, void *hint)
{
    (void) data;
    (void) atomic_load (&s_waiting.bytes); // Before accessing the block
    s_head_t *head = hint;
    replies_client_t *client = head->client;
    atomic_fetch_sub (&client->bytes, head->size);
    atomic_fetch_sub (&s_waiting.bytes, head->size);
    mem_free (head);
    s_release (client);
}

bool
inflight_replies_message (inflight_replies_t *self, bytes_t route, bytes_t frame, zmq_msg_t *message)
{
    replies_client_t *client = s_find (self, route);
    if (!client && !(client = s_make (self, route)))
        return false;
    s_head_t *head = mem_alloc (sizeof (s_head_t) + frame.size);
    if (!head)
        return false;
    head->client = client;
    head->size = frame.size;
    memcpy (head + 1, frame.data, frame.size);
    atomic_fetch_add (&client->bytes, frame.size);
    atomic_fetch_add (&client->holders, 1);
    atomic_fetch_add (&s_waiting.bytes, frame.size);
    if (zmq_msg_init_data (message, head + 1, frame.size, s_left, head) == 0)
        return true;
    s_left (head + 1, head);
    return false;
}
