//  client_failover: searches for another router. A part of client_impl.h, in its middle.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_FAILOVER_H_INCLUDED
#define CLIENT_FAILOVER_H_INCLUDED

//  The content of HELLO. Points into the reply.
typedef struct {
    cluster_id_t cluster;
    bytes_t session;          // Empty: none
    bytes_t node, pubsub;     // The same; pubsub: endpoint for subscribers
    uint64_t era, epoch, partitions;
    uint64_t clock;    // The cluster's time, or 0 if it has no AP maps
    uint64_t isolated; // 1 if the member has had no quorum for a while
} hello_t;

//  The search for another router. It proceeds in rounds of a few candidates; a cycle has asked all of them.
typedef struct {
    client_request_t items[CLIENT_SCOUTS]; // HELLO to the candidates of this round
    uint8_t data[48];
    uint64_t until;     // End of the round; 0: none is running
    uint64_t begun;
    bool silent;        // The present router does not answer; otherwise it refuses requests
    bool wanted, wanted_silent; // scout_begin was called; for which reason
    connection_t *stranger;     // Of another cluster that has taken the place of this one: to be adopted
    bool whole;         // All candidates have been asked with this round
    bool chosen;        // The view of `best` is not outdated
    connection_t *best; // Of this round; NULL: no answer yet
    uint64_t best_epoch;
    size_t told_turn, own_turn; // Next candidate in the learned list, and in the caller's
    size_t asked;               // In this cycle
    uint64_t cycle_begun;
    bool alone;                 // There is no other candidate
    bool ours;                  // A member of the cluster has answered in this cycle
    uint8_t barren;             // Consecutive cycles without such an answer
    uint8_t cycles;             // Complete cycles since a router answered
    uint8_t doublings;
    uint64_t lingers_until;              // Connections to candidates stay open until this time
    uint64_t refused_from, refused_last; // 0: no refusal
} scouting_t;

//  ------------------------------------------------------------------------------------------------
//  discovery.c

//  Parses the value of a HELLO reply. False: malformed.
bool
    hello_read (bytes_t tree, hello_t *hello);

//  ------------------------------------------------------------------------------------------------
//  discovery.c

//  Counts a refusal that another router might not give. If they continue, the search begins.
void
    scout_refused (zgrid_client_t *client);

//  A candidate has answered or refused.
void
    scout_answered (zgrid_client_t *client, const client_request_t *item, int status, bytes_t tree);

//  Switches to the router that was found, or asks further candidates when it is time.
void
    scout_turn (zgrid_client_t *client, uint64_t now);

//  adopt.c: the cluster is gone, and another one answers at an endpoint that the caller gave: switches to
//  that one. Unanswered writes that were sent end with MAYBE and are not repeated. If it has another name,
//  the client stays with its own cluster, and the waiting requests fail.
void
    adopt (zgrid_client_t *client, connection_t *connection);

#endif
