//  router_visit: lets a router look at the other routers of its node, for requests that concern all of them.
//
//  The visitor holds its own turn lock while it takes those of the others, so two visitors would deadlock.
//  Therefore one visits at a time. A router that waits for its turn to visit is *parked*: it cannot continue
//  before the present visit ends, so it can be visited without its lock.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#define S_WAIT_NS 200000 // Between two checks whether a busy router has parked or stopped

//  A stuck router is left out, because a single INFO would otherwise stop the other routers too.
static void
s_visit_other (actor_directory_t *directory, uint32_t index, void (*fn) (void *arg, router_t *router),
               void *arg)
{
    directory_router_t *other = &directory->routers[index];
    router_t *borrowed = NULL, *parked = NULL;
    while (other->running && !borrowed && !(parked = other->parked)) {
        borrowed = actor_borrow (other->actor, S_WAIT_NS);
        if (directory->stuck_routers >> index & 1)
            break;
    }
    if (borrowed || parked)
        fn (arg, borrowed ? borrowed : parked);
    if (borrowed)
        actor_return (other->actor, UINT64_MAX);
}

void
router_visit (router_t *self, void (*fn) (void *arg, router_t *router), void *arg, bool wake)
{
    directory_router_t *routers = self->directory->routers;
    routers[self->index].parked = self;
    pthread_mutex_lock (&self->directory->visiting);
    routers[self->index].parked = NULL;
    for (uint32_t index = 0; index < NODE_ROUTERS_MAX; index++) {
        if (index == self->index)
            fn (arg, self);
        else if (routers[index].actor) {
            s_visit_other (self->directory, index, fn, arg);
            if (wake)
                actor_wake (routers[index].actor);
        }
    }
    pthread_mutex_unlock (&self->directory->visiting);
}
