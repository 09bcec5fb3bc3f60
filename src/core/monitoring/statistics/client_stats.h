//  client_stats: statistics per client of a client socket. Limited in number: clients that were silent for
//  long are removed; if there are too many, one without requests in flight is replaced.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_STATS_H_INCLUDED
#define CLIENT_STATS_H_INCLUDED

#include "base/bytes.h"
#include "protocol/security/keys.h"

#define CLIENT_STATS_SILENT_MS 600000
#define CLIENT_STATS_ADDRESS_MAX 63
#define CLIENT_STATS_MEMBER "(member)" // Stands for another member in lists. No user can have this name

typedef struct {
    uint64_t messages, records, bytes_in, bytes_out;
    uint64_t in_flight;
    uint64_t first, last; // Milliseconds: times of the first and the last message
    uint8_t route_size;
    uint8_t route[255]; // Its routing id
    char address[CLIENT_STATS_ADDRESS_MAX + 1];
    char user[KEYS_USER_MAX + 1]; // "": unauthenticated
    bool is_member;               // It has authenticated as another member
} client_stat_t;

#define CLIENT_STATS_RECENT 128 // In a larger table, a row outlasts this many further touches

typedef struct client_stats client_stats_t;

//  most: maximum number of clients. NULL if out of memory. The caller owns it.
client_stats_t *
    client_stats_new (uint32_t most);
void
    client_stats_destroy (client_stats_t **self_p);

//  Finds a client by its routing id; NULL: unknown. Valid until client_stats_touch.
client_stat_t *
    client_stats_find (client_stats_t *self, bytes_t route);

//  The same when a message was received; adds an unknown client, without address and messages.
client_stat_t *
    client_stats_touch (client_stats_t *self, bytes_t route, uint64_t now);

//  Iterates over all clients in no particular order: number 0, 1… NULL: no more. Removes clients that were
//  silent for too long.
const client_stat_t *
    client_stats_at (client_stats_t *self, uint32_t number, uint64_t now);

#endif
