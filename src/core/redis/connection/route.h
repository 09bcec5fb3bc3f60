//  route: chooses how a transaction is executed. Scripts, pipelines and commands on several keys use the same
//  routes. ADR 33 has what each of them gains.
//
//  A transaction passes through up to three stages. In each, it takes the first route that no obstacle rules
//  out. A route may still decline, without having changed anything, and the search then continues below it.
//  The other modules only report obstacles, and follow the route that they get.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ROUTE_H_INCLUDED
#define ROUTE_H_INCLUDED

typedef enum {
    //  Stage 1: how the commands leave the connection's input (batching/batch_plan.c).
    ROUTE_MERGED, // Consecutive commands and transactions become one, which continues with stage 2
    ROUTE_BATCH,  // The primary executes the pipeline as one RUN, which needs no further stage
    ROUTE_QUEUE,  // The commands are queued one by one, and EXEC continues with stage 2

    //  Stage 2: where the commands run (multi.c, scripting/evaluation.c).
    ROUTE_RECORDS,  // Each command becomes native requests, which stage 3 commits
    ROUTE_IN_PLACE, // The primary executes the commands as one RUN, which needs no further stage
    ROUTE_SANDBOX,  // The gateway runs them on copies of their keys, and stage 3 commits the changes

    //  Stage 3: how the records are committed (transactions/transaction.c, commits.c).
    ROUTE_EXEC,       // One EXEC, which travels like any other request of the connection
    ROUTE_LARGE_EXEC, // One EXEC on the map of intents, where the limits for clients do not apply
    ROUTE_DIRECT,     // A standalone node borrows all the storage actors that it needs
    ROUTE_COMMITTER,  // The committer locks the keys with intents, and commits in several steps
    ROUTE_COUNT
} route_t;

enum {
    //  The node and the connection
    OBSTACLE_NOT_SERVING = 1 << 0,         // The node is starting, has no quorum, or has paused its clients
    OBSTACLE_NO_RUN = 1 << 1,              // An AP map or the user's permissions forbid RUN
    OBSTACLE_NO_BORROWING = 1 << 2,        // The gateway has no access to the storage actors
    OBSTACLE_WOULD_OVERTAKE = 1 << 3,      // Earlier commands or commits have to end first
    OBSTACLE_CONNECTION_STATE = 1 << 4,    // It watches keys, for example
    OBSTACLE_GETS_PUSHES = 1 << 5,         // It tracks or subscribes
    OBSTACLE_CLUSTER_CLIENT = 1 << 6,      // The client expects CROSSSLOT and MOVED
    OBSTACLE_NOLOOP = 1 << 7,              // Tracking with NOLOOP needs the version of each written key

    //  The pipeline
    OBSTACLE_NOTHING_TO_MERGE = 1 << 8,    // Its commands need not wait for other partitions
    OBSTACLE_CHEAPER_ALONE = 1 << 9,       // Its commands are at least as fast one by one
    OBSTACLE_REDIRECTED = 1 << 10,         // They must be answered with MOVED

    //  The commands
    OBSTACLE_COMPUTES = 1 << 11,           // A script, or a command that combines keys
    OBSTACLE_PUBLISHES = 1 << 12,          // A message must be ordered with the commit
    OBSTACLE_LISTS_KEYS = 1 << 13,         // A listing of keys must not see a later write
    OBSTACLE_SEES_DEFAULT_TTL = 1 << 14,   // A command must not see the default TTL of an earlier write
    OBSTACLE_ONLY_READS = 1 << 15,         // A single command that can read local memory instead
    OBSTACLE_LONG_RUNNING = 1 << 16,       // They would occupy a storage actor for too long
    OBSTACLE_FAILED = 1 << 17,             // Preparing them has failed, which the sandbox reports

    //  The keys and records
    OBSTACLE_NO_KEYS = 1 << 18,            // No key says which primary to ask
    OBSTACLE_SEVERAL_DATABASES = 1 << 19,  // A RUN has only one
    OBSTACLE_OUT_OF_REACH = 1 << 20,       // Some are in partitions that the primary cannot borrow
    OBSTACLE_SEVERAL_PARTITIONS = 1 << 21, // No single log entry can hold the changes
    OBSTACLE_MANY_RECORDS = 1 << 22,       // More than EXEC_RECORDS_SMALL
    OBSTACLE_MANY_CONDITIONS = 1 << 23,    // Likewise
    OBSTACLE_OVERSIZE = 1 << 24,           // A stored value may exceed limits.value_max
    OBSTACLE_SLICED = 1 << 25,             // The changes need several messages (ADR 69)
    OBSTACLE_RESERVED = 1 << 26,           // The commit takes over the locks of a reservation
    OBSTACLE_FLUSHES = 1 << 27,            // It empties a database, which needs a single partition
};

#define OBSTACLES_TO_LOOKING_AHEAD                                                                           \
    (OBSTACLE_NOT_SERVING | OBSTACLE_NO_RUN | OBSTACLE_WOULD_OVERTAKE | OBSTACLE_CONNECTION_STATE)

//  What rules out each route. The last route of a stage takes everything.
// clang-format off
static const unsigned route_ruled_out_by[ROUTE_COUNT] = {
    [ROUTE_MERGED]     = OBSTACLES_TO_LOOKING_AHEAD | OBSTACLE_NOTHING_TO_MERGE | OBSTACLE_CLUSTER_CLIENT,
    [ROUTE_BATCH]      = OBSTACLES_TO_LOOKING_AHEAD | OBSTACLE_NO_KEYS | OBSTACLE_CHEAPER_ALONE
                       | OBSTACLE_REDIRECTED | OBSTACLE_GETS_PUSHES,
    [ROUTE_QUEUE]      = 0,

    [ROUTE_RECORDS]    = OBSTACLE_COMPUTES | OBSTACLE_PUBLISHES | OBSTACLE_LISTS_KEYS
                       | OBSTACLE_SEES_DEFAULT_TTL | OBSTACLE_OVERSIZE,
    [ROUTE_IN_PLACE]   = OBSTACLE_NO_RUN | OBSTACLE_NO_KEYS | OBSTACLE_SEVERAL_DATABASES | OBSTACLE_NOLOOP
                       | OBSTACLE_OUT_OF_REACH | OBSTACLE_LONG_RUNNING | OBSTACLE_ONLY_READS
                       | OBSTACLE_FAILED | OBSTACLE_FLUSHES,
    [ROUTE_SANDBOX]    = 0,

    [ROUTE_EXEC]       = OBSTACLE_SEVERAL_PARTITIONS | OBSTACLE_SLICED | OBSTACLE_MANY_RECORDS
                       | OBSTACLE_MANY_CONDITIONS | OBSTACLE_OVERSIZE | OBSTACLE_RESERVED | OBSTACLE_FLUSHES,
    [ROUTE_LARGE_EXEC] = OBSTACLE_SEVERAL_PARTITIONS | OBSTACLE_SLICED,
    [ROUTE_DIRECT]     = OBSTACLE_NO_BORROWING | OBSTACLE_WOULD_OVERTAKE | OBSTACLE_SLICED
                       | OBSTACLE_MANY_RECORDS | OBSTACLE_OVERSIZE | OBSTACLE_RESERVED,
    [ROUTE_COMMITTER]  = 0,
};
// clang-format on

//  Returns the first route, from `first` on, that none of the obstacles rules out. Further obstacles can only
//  lead to a later route, so a caller may ask with those that are cheap to find, and then ask again.
//  It is inline because every pipelined command may pass through it.
static inline route_t
route_choose (route_t first, unsigned obstacles)
{
    route_t route = first;
    while (route_ruled_out_by[route] & obstacles)
        route++;
    return route;
}

//  Returns the route to take after a decline. Only these routes decline:
//
//    MERGED    if it would save too few round trips
//    IN_PLACE  if the run is too long or too large, needs another partition, or only reads and is rejected
//    DIRECT    if the node has replicas or a data directory, or cannot execute the records at once
//
//  A BATCH or MERGED that fails after it has been sent leaves its commands in the input, and they take
//  ROUTE_QUEUE (batching/batch_reply.c).
static inline route_t
route_after (route_t declined, unsigned obstacles)
{
    return route_choose (declined + 1, obstacles);
}

#endif
