//  resolver: ends abandoned intents (replication 13). An intent is executed if its transaction was decided at
//  its home, and removed otherwise, after the home has recorded the abort. Several resolvers may work on one
//  transaction, even while its committer still does: that may abort it, but never tears it.
//
//  An undecided transaction with `by_parts` may have been acknowledged. The resolver commits it if all parts
//  are prepared, and aborts it only after making sure that one of them never will be (ADR 126).
//
//  Each intent is retried on its own until it is gone, so an unavailable partition delays only its own
//  transactions.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESOLVER_H_INCLUDED
#define RESOLVER_H_INCLUDED

#include "commit.h"

#define RESOLVER_RETRY_MS 100  // The first pause between two tries; it grows to a second
#define RESOLVER_LIST_MAX 1024 // Intents that it works on. Their primaries report the others again

//  True if no committer works on that transaction any more.
typedef bool (resolver_gone_fn) (void *arg, const intent_name_t *name);

typedef struct resolver resolver_t;

//  Returns NULL if out of memory.
resolver_t *
resolver_new (commit_ask_fn *ask, resolver_gone_fn *gone, void *arg);

//  Accepts NULL.
void
resolver_destroy (resolver_t **self_p);

//  Makes it end the intent with this key, from the next turn on. Unless `is_orphan` says that the committer
//  is gone, a sliced transaction is left alone for as long as it keeps preparing slices.
void
resolver_add (resolver_t *self, bytes_t key, bool is_orphan);

//  Makes it list all intents once, and add those whose committer is gone. Primaries report such intents
//  anyway, so this is only for a caller that has to know when none is left.
void
resolver_scan (resolver_t *self, uint64_t now);

//  Sends the requests that are due. Returns the milliseconds until the next call; UINT64_MAX: after the next
//  call of another function.
uint64_t
resolver_turn (resolver_t *self, uint64_t now);

//  Receives the reply to the request with that mark.
void
resolver_reply (resolver_t *self, const reply_t *reply, uint32_t mark, uint64_t now);

//  True while it scans or has intents to end.
bool
resolver_is_busy (const resolver_t *self);

//  The number of intents that it has ended.
uint64_t
resolver_ended (const resolver_t *self);

#endif
