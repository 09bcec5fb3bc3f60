//  journal_queue: one connection to the journal that all storage actors of a standalone node share. The
//  journal reads separate connections in any order. With this one, the log has the batches of all actors in
//  the order in which they were sent, which lets a transaction do with one sync (ADR 126).
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_QUEUE_H_INCLUDED
#define JOURNAL_QUEUE_H_INCLUDED

#include "journal_msg.h"

typedef struct journal_queue journal_queue_t;

//  Returns NULL without memory or sockets.
[[nodiscard]] journal_queue_t *
journal_queue_new (const char *inproc);

//  Accepts NULL.
void
journal_queue_destroy (journal_queue_t **self_p);

//  Like inner_msg_send, but any thread may call it.
[[nodiscard]] bool
journal_queue_send (journal_queue_t *self, const journal_msg_t *head, zmq_msg_t *body);

#endif
