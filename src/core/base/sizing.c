//  sizing: see sizing.h and ADR 101.
//  SPDX-License-Identifier: MPL-2.0
#include "sizing.h"

#include <sys/param.h>

//  Measured, with a reserve
#define S_FILES 70
#define S_FILES_ACTOR 15
#define S_FILES_ROUTER 24

//  Each router connects to each storage actor of the other members, so their product has to be limited.
#define S_PAIRS_PER_CORE 4
#define S_PAIRS_LEAST 16

uint64_t
sizing_files (thread_counts_t counts, uint32_t peers)
{
    //  Forwarding, replication and detours all have connections in both directions.
    uint64_t per_peer = 2 * ((uint64_t) counts.actors * counts.routers + counts.actors + counts.routers);
    return S_FILES + S_FILES_ACTOR * counts.actors + S_FILES_ROUTER * counts.routers + peers * per_peer;
}

//  Half of the descriptors are left for clients, and for a program that embeds the node.
static bool
s_fits (const sizing_t *self, thread_counts_t counts)
{
    uint32_t pairs = S_PAIRS_PER_CORE * self->cores;
    return sizing_files (counts, self->peers) <= self->files / 2
           && (!self->peers
               || counts.actors * counts.routers <= (pairs > S_PAIRS_LEAST ? pairs : S_PAIRS_LEAST));
}

thread_counts_t
sizing_choose (const sizing_t *self)
{
    const thread_counts_t *configured = &self->configured;
    uint32_t actors = configured->actors ? configured->actors : MIN (self->cores, SIZING_ACTORS_MAX);
    thread_counts_t counts = { .actors = MIN (actors, self->partitions) };
    //  With a busy router on every core, any other thread makes one of them wait for a whole scheduler tick.
    bool leaves_core = counts.actors > 1 && !configured->actors;
    counts.routers = configured->routers ? configured->routers
                                         : MIN (counts.actors - leaves_core, SIZING_ROUTERS_MAX);
    while (!s_fits (self, counts)) {
        bool may_drop_actor = !configured->actors && counts.actors > 1;
        bool may_drop_router = !configured->routers && counts.routers > 1;
        if (may_drop_actor && (counts.actors > counts.routers || !may_drop_router))
            counts.actors--;
        else if (may_drop_router)
            counts.routers--;
        else
            break;
    }
    return counts;
}
