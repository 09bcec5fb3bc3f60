//  resolver: ends transactions whose gateway is gone, or has lost an answer (replication 13). It looks
//  through the map of intents. An intent that its gateway has abandoned, or that has been there for too
//  long, is executed if its transaction was decided at its home, and removed otherwise. First it makes sure
//  at the home that the decision cannot change. Several resolvers may do this at the same time.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESOLVER_H_INCLUDED
#define RESOLVER_H_INCLUDED

#include "commit.h"

#define RESOLVER_PATIENCE_MS 6000 // An intent is left alone for so long, unless it is known to be abandoned
#define RESOLVER_WORKERS 8 // Intents that are ended in parallel
#define RESOLVER_ROUND_MS 1000    // Between two rounds, while there are intents
#define RESOLVER_HURRY_MS 100     // Before the first round, and between rounds that find abandoned intents
#define RESOLVER_LIST_MAX 1024    // Intents that are remembered; others follow in later rounds

//  True if no gateway works on that transaction any more. A wrong answer may abort it, but never tears it.
typedef bool (resolver_gone_fn) (void *arg, const intent_name_t *name);

typedef struct resolver resolver_t;

//  NULL without memory.
resolver_t *
    resolver_new (commit_ask_fn *ask, resolver_gone_fn *gone, void *arg);
//  Accepts NULL.
void
    resolver_destroy (resolver_t **self_p);

//  Something may have been left behind: looks soon, and again until nothing is found.
void
    resolver_wake (resolver_t *self, uint64_t now);
//  Starts a round if one is due. Returns the milliseconds until the next call; UINT64_MAX: after the next
//  reply or resolver_wake.
uint64_t
    resolver_turn (resolver_t *self, uint64_t now);
//  The reply to the request with that mark.
void
    resolver_reply (resolver_t *self, const reply_t *reply, uint32_t mark, uint64_t now);

//  True from resolver_wake until a round has found no abandoned intent, and during every round.
bool
    resolver_is_busy (const resolver_t *self);

//  Transactions that it has ended so far.
uint64_t
    resolver_ended (const resolver_t *self);

#endif
