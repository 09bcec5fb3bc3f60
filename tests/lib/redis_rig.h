//  redis_rig: a gateway whose records are executed by a storage in the same thread: what a Redis client sends
//  goes in, what it is told comes out. Time is what the test says it is.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REDIS_RIG_H_INCLUDED
#define REDIS_RIG_H_INCLUDED

#include "redis/gateway/gateway.h"

#define REDIS_RIG_TALKS 4

typedef struct {
    gateway_t *gateway;
    storage_t *storage;
    redis_connection_t *talks[REDIS_RIG_TALKS];
    buf_t said[REDIS_RIG_TALKS]; // What each was told since it was last asked
    timestamps_t moment;
    bool local;      // Reads find what they look for without asking the grid
    unsigned refuse; // So many records are refused with BUSY before one is executed
    unsigned hold;   // Records with this operation are refused with BUSY
    bool threads;    // Set before redis_rig_open: scripts that take long are the test's to run: `job`, then
                     // gateway_evaluated
    bool runs_at_primary; // Set before redis_rig_open: the storage executes RUN
    struct script_job *job;
    uint64_t version;        // In the last reply of the storage that had one
    uint64_t records, reads; // Executed; looked for without asking
    void *question;          // A password that is being checked: gateway_proven answers
    char asked[160];         // Its hash
    buf_t logged;            // Lines of scripts, with their level
    uint64_t dice;           // The state of the gateway's random numbers; 0: they are all the same
    bool obeys;              // ADMIN succeeds, and does nothing
    uint32_t index, count;   // Its position in a group, and the size of that
    unsigned visits, wakes;  // Visits that it has made; times that it was woken
    bool parks;              // Requests may wait at the storage, as WAIT does
    buf_t released;          // Their replies, which the gateway has not received yet
    bool loses_waits, loses_released; // WAITs that park or release, or those replies, never arrive
    uint64_t messages; // From the gateway
    uint64_t in_transit;     // This many of the last bytes written to each client have not arrived
    unsigned resets;         // Connections that were reset
    gateway_config_t config;
    bytes_t rows; // Of every table of STATS, encoded
} redis_rig_t;

//  What a gateway has without settings.
gateway_config_t
redis_rig_config (void);
//  config NULL: that.
void
redis_rig_open (redis_rig_t *self, const gateway_config_t *config);
//  Opens gateways that form one node, with one storage. They must be closed in reverse order.
void
redis_rig_open_group (redis_rig_t *rigs, uint32_t count, gateway_group_t *group,
                      const gateway_config_t *config);
void
redis_rig_close (redis_rig_t *self);

//  Gives the gateway a view with the members 1, 2 and so on.
void
redis_rig_set_view (redis_rig_t *self, uint64_t version, uint32_t members);

//  Gives the gateway the users in this text, which replace *users_p. The caller destroys the last ones.
void
redis_rig_set_users (redis_rig_t *self, users_t **users_p, const char *text);

//  Bytes of a client; then turns until nothing happens any more.
void
redis_rig_send (redis_rig_t *self, unsigned talk, bytes_t bytes);
//  Small replies, until the talk begins many commands before the first is answered.
void
redis_rig_warm (redis_rig_t *self, unsigned talk);
//  Turns alone.
void
redis_rig_turn (redis_rig_t *self);
void
redis_rig_pass (redis_rig_t *self, uint64_t milliseconds);

//  Claims a key of the default map for 2 seconds, as a router would.
void
redis_rig_claim (redis_rig_t *self, const char *name);

//  Sends and compares: the first talk. Asserts.
void
redis_rig_says (redis_rig_t *self, const char *request, const char *reply);
//  The same with words separated by single spaces, as an array; 'reply' without the last line end.
void
redis_rig_words (redis_rig_t *self, const char *words, const char *reply);

//  The same line by line.
typedef struct {
    const char *words, *reply;
} redis_line_t;
void
redis_rig_play (redis_rig_t *self, const redis_line_t *lines, size_t count);
#define REDIS_PLAY(rig, lines) redis_rig_play (rig, lines, sizeof lines / sizeof lines[0])

#endif
