//  answerer: what actors share that answer questions of this process, one after the other: a ROUTER bound to
//  an inproc endpoint. It is the first member of their state.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ANSWERER_H_INCLUDED
#define ANSWERER_H_INCLUDED

#include "actor.h"
#include "actors/base/multipart.h"

typedef struct {
    void *socket;
    multipart_t frames; // Of the present question
} answerer_t;

//  self: all zero. False: see zmq_errno; answerer_close is still needed.
bool
    answerer_open (answerer_t *self, const char *endpoint);
void
    answerer_close (answerer_t *self);

//  For actor_spec_t.
size_t
    answerer_sockets (void *arg, void **sockets);

#endif
