//  client_stats: see client_stats.h.
//  SPDX-License-Identifier: MPL-2.0
#include "client_stats.h"

#include <assert.h>

#include "base/hash.h"
#include "base/hash_table.h"
#include "base/mem.h"

typedef struct {
    hash_link_t link;
    uint64_t touched; // The number of its last touch
    client_stat_t stat;
} s_client_t;

struct client_stats {
    uint32_t most, count;
    uint32_t hand; // Next candidate for eviction
    uint32_t last; // Result of the last search: messages of one client often come in a row
    uint64_t touches;
    s_client_t *clients; // 0 … count - 1
    //  Routing ids are assigned by this process or its members, so clients cannot make them collide.
    hash_table_t by_route;
};

client_stats_t *
client_stats_new (uint32_t most)
{
    assert (most > 0);
    client_stats_t *self = mem_alloc_zero (1, sizeof (client_stats_t));
    if (!self)
        return NULL;
    self->most = most;
    self->clients = mem_alloc (most * sizeof (s_client_t));
    if (!self->clients || !hash_table_reserve (&self->by_route))
        client_stats_destroy (&self);
    return self;
}

void
client_stats_destroy (client_stats_t **self_p)
{
    client_stats_t *self = *self_p;
    if (!self)
        return;
    hash_table_clear (&self->by_route, NULL);
    mem_free (self->clients);
    mem_free (self);
    *self_p = NULL;
}

static bytes_t
s_route (const client_stat_t *client)
{
    return bytes_of (client->route, client->route_size);
}

client_stat_t *
client_stats_find (client_stats_t *self, bytes_t route)
{
    if (self->last < self->count && bytes_equal (s_route (&self->clients[self->last].stat), route))
        return &self->clients[self->last].stat;
    for (hash_link_t *link = hash_table_find (&self->by_route, hash_bytes (route)); link;
         link = hash_table_next (link)) {
        s_client_t *client = (s_client_t *) link;
        if (bytes_equal (s_route (&client->stat), route)) {
            self->last = (uint32_t) (client - self->clients);
            return &client->stat;
        }
    }
    return NULL;
}

static void
s_link (client_stats_t *self, uint32_t at)
{
    hash_link_t *link = &self->clients[at].link;
    link->hash = hash_bytes (s_route (&self->clients[at].stat));
    hash_table_reserve (&self->by_route);
    hash_table_add (&self->by_route, link);
}

//  Selects a client without requests in flight; after some tries, any client. One that was touched recently
//  is never selected, because its message may still be waiting in a batch that points to its row.
static uint32_t
s_choose_victim (client_stats_t *self)
{
    uint64_t recent = self->most > CLIENT_STATS_RECENT ? CLIENT_STATS_RECENT : 0;
    for (unsigned tries = 0;; tries++) {
        self->hand = (self->hand + 1) % self->count;
        const s_client_t *client = &self->clients[self->hand];
        if (self->touches - client->touched >= recent && (client->stat.in_flight == 0 || tries >= 16))
            break;
    }
    hash_table_remove (&self->by_route, &self->clients[self->hand].link);
    return self->hand;
}

client_stat_t *
client_stats_touch (client_stats_t *self, bytes_t route, uint64_t now)
{
    client_stat_t *client = client_stats_find (self, route);
    if (!client && route.size <= sizeof client->route) {
        uint32_t at = self->count < self->most ? self->count++ : s_choose_victim (self);
        client = &self->clients[at].stat;
        memset (client, 0, sizeof *client);
        client->route_size = (uint8_t) route.size;
        if (route.size)
            memcpy (client->route, route.data, route.size);
        client->first = now;
        s_link (self, at);
        self->last = at;
    }
    if (client) {
        client->last = now;
        self->clients[self->last].touched = ++self->touches;
    }
    return client;
}

//  Removes a client and moves the last one to its index.
static void
s_forget (client_stats_t *self, uint32_t at)
{
    hash_table_remove (&self->by_route, &self->clients[at].link);
    uint32_t end = --self->count;
    if (at == end)
        return;
    hash_table_remove (&self->by_route, &self->clients[end].link);
    self->clients[at] = self->clients[end];
    s_link (self, at);
}

const client_stat_t *
client_stats_at (client_stats_t *self, uint32_t number, uint64_t now)
{
    while (number < self->count) {
        const client_stat_t *client = &self->clients[number].stat;
        if (now < client->last || now - client->last < CLIENT_STATS_SILENT_MS)
            return client;
        s_forget (self, number);
    }
    return NULL;
}
