//  sim_large: clusters of up to 1,024 members and 16,384 partitions in virtual time.
//
//  Every member runs the production cluster core (cluster_t). Thousands of storage actors would not fit in
//  one process, so the storage actors are modeled: every 100 ms, primaries report their learners as complete,
//  carry out requested handovers, and ask to remove replicas on SUSPECT members. The network delivers each
//  message after 0.2 to 2 ms and has unlimited bandwidth.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_LARGE_H_INCLUDED
#define SIM_LARGE_H_INCLUDED

#include "cluster/cluster.h"

#define LARGE_ZONES 3 // Member i is in zone i % LARGE_ZONES
#define LARGE_VOTERS 5

typedef struct large large_t;

//  The work of one member. Messages and bytes are those sent plus those received.
typedef struct {
    uint64_t messages, bytes;
    uint64_t cpu_ns, longest_ns; // CPU time in the cluster core: in all, and of the longest single call
} large_load_t;

//  No member is running yet. A SUSPECT member is forgotten after ten seconds; other settings are defaults.
large_t *
large_new (uint32_t partitions, uint64_t seed);
void
large_destroy (large_t **self_p);

//  Starts the next member with that cluster.expect. Its seeds are members 0, 1 and 2.
void
large_start (large_t *self, uint32_t expect);
//  The number of the coordinator, which must exist.
uint32_t
large_coordinator (const large_t *self);
//  The machine fails silently: connections to it are not refused.
void
large_kill (large_t *self, uint32_t member);
//  NULL if that member is not running.
const cluster_t *
large_member (const large_t *self, uint32_t member);

//  Conditions, each of which includes the previous one.
typedef enum {
    LARGE_SERVING,    // Every running member has a lease, and knows a running primary of every partition
    LARGE_REPLICATED, // Every partition has all its replicas on running members
    LARGE_SETTLED,    // Failed members are forgotten, there are five voters, and nothing is left to move
    LARGE_NEVER
} large_goal_t;

//  Runs until the goal is reached, or for at most that long. Returns true if it was reached.
bool
large_run (large_t *self, large_goal_t goal, uint64_t milliseconds);

uint64_t
large_now (const large_t *self); // Milliseconds
const view_t *
large_view (const large_t *self); // The newest committed view, or NULL; valid until the cluster runs on
uint64_t
large_lost_views (const large_t *self); // Views and deltas that were sent to failed members

//  The highest value of each counter among the voters, or among the other members, since the last reset. CPU
//  time is measured only for voters and for nodes that have not joined yet.
large_load_t
large_load (const large_t *self, bool voters);
void
large_reset_load (large_t *self);

#endif
