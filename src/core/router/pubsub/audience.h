//  audience: the part of a node's pub/sub state that other threads use. A script cannot wait for the pubsub
//  actor, so it validates its messages and counts their subscribers here. Gateways also register here which
//  publications (protocol/publication.h) they may still release. All functions are thread-safe.
//  SPDX-License-Identifier: MPL-2.0
#ifndef AUDIENCE_H_INCLUDED
#define AUDIENCE_H_INCLUDED

#include "base/hash.h"
#include "protocol/publication.h"
#include "protocol/message.h"
#include "protocol/topic.h"

typedef struct audience audience_t;

//  A mutex, which the core cannot create itself.
typedef struct {
    void (*set) (void *arg, bool is_locked);
    void *arg;
} audience_lock_t;

//  The seed must differ for each start of a member. The lock may be NULL if there is only one thread. Returns
//  NULL if out of memory.
audience_t *
audience_new (const uint8_t seed[HASH_SEED_SIZE], const audience_lock_t *lock);
//  Accepts NULL.
void
audience_destroy (audience_t **self_p);

//  Sets the size limit for message_check.
void
audience_set_message_max (audience_t *self, uint64_t message_max);
//  Sets the number of subscribers that a channel or pattern has in the whole cluster.
void
audience_set_count (audience_t *self, topic_kind_t kind, bytes_t name, uint64_t count);

//  Appends the reply to a PUBLISH, or to a NUMSUB of one channel, without sending anything. Returns true for
//  a valid PUBLISH. NULL stands for an audience without subscribers.
bool
audience_answer (audience_t *self, const request_t *request, buf_t *out);

//  Returns the serial of a new publication, or 0 if too many are open.
uint64_t
audience_open (audience_t *self);
//  The publication has been sent, or never will be. Closing it again has no effect.
void
audience_close (audience_t *self, uint64_t serial);
bool
audience_is_open (const audience_t *self, uint64_t serial);

#endif
