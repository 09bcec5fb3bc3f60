//  batch_sender: sends Redis commands to the primary of their keys (batch_format.h), and publishes their
//  messages after the commit. It repeats the RUN if the primary lacks a script, or finds that it writes.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BATCH_SENDER_H_INCLUDED
#define BATCH_SENDER_H_INCLUDED

#include "batch_format.h"
#include "redis/transactions/publisher.h"

typedef struct {
    //  Sets the commands, flags and watched keys, and returns the key that routes them. If `texts` is not
    //  NULL, it also adds each script with batch_sender_add_text.
    bytes_t (*describe) (redis_request_t *request, batch_request_t *batch, buf_t *texts);
    //  Called once, unless the client disconnects. With OK, `result` is valid during the call. MISMATCH means
    //  that nothing was done, and its value is an in_place_outcome_t.
    void (*finish) (redis_request_t *request, const reply_t *outcome);
} batch_sender_ops_t;

//  Initialize with zeros, and set the first three fields. It must live as long as the request.
typedef struct batch_sender {
    const batch_sender_ops_t *ops;
    bool writes;    // A guess. Otherwise the RUN is tried as a read, which needs no log entry
    bool publishes; // The commands may include PUBLISH
    bool has_sent_texts;
    batch_result_t result;
    buf_t kept_result;
    publisher_t publisher;
} batch_sender_t;

//  Returns the rights on its database that a connection can use in a RUN, or 0 if it cannot send one.
uint32_t
batch_sender_rights (const redis_connection_t *connection);

void
batch_sender_start (batch_sender_t *self, redis_request_t *request);
//  Adds a script unless it is there already.
void
batch_sender_add_text (buf_t *texts, bytes_t text);
void
batch_sender_clear (batch_sender_t *self, const gateway_t *gateway);

#endif
