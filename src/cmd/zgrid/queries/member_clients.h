//  member_clients.h: a link to each member of a cluster, for data that only the member itself has. A
//  member that cannot be reached at its advertised address is asked through the tool's own connection.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MEMBER_CLIENTS_H_INCLUDED
#define ZGRID_MEMBER_CLIENTS_H_INCLUDED

#include "member_link.h"

#define MEMBER_CLIENTS_MAX 64 // Most members; further ones are ignored

typedef struct {
    char *endpoint;
    char *name;
    member_link_t link;     // Its client belongs to the tool if the link is relayed
    double again_at;        // Time of the next attempt
    int64_t streamed;       // Bytes sent in migrations
    double parts;           // Progress of its migrations, added up
} member_clients_ship_t;

typedef struct {
    member_clients_ship_t ships[MEMBER_CLIENTS_MAX];
    size_t count;
    const tool_t *tool;
    bool prefers_relay; // A member could only be reached that way, so it is tried first for the others
} member_clients_t;

//  Creates clients for new members in a reply to CLUSTER, and removes those of others. A member that does not
//  answer within the timeout is tried again later.
void
    member_clients_follow (member_clients_t *self, json_t *tree);

//  Asks all members for their migrations: bytes sent since their start, and progress. Without an answer the
//  old values stay.
void
    member_clients_request (member_clients_t *self, int64_t *streamed, double *parts);

//  Removes a client; the last one takes its index.
void
    member_clients_leave (member_clients_t *self, size_t at);

void
    member_clients_end (member_clients_t *self);

//  Returns the link to a member. Its client is NULL if there is no connection.
member_link_t
member_clients_find (const member_clients_t *self, const char *name);

#endif
