//  batch_primary: executes a batch (batch_format.h) at the primary of its keys, in one write set.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BATCH_PRIMARY_H_INCLUDED
#define BATCH_PRIMARY_H_INCLUDED

#include "executor.h"

//  Buffers that a storage actor keeps between batches. Initialize with zeros.
typedef struct {
    buf_t replies, errors, messages, answer;
    buf_t queued; // The replies within the current transaction
    buf_t args;   // Of the current command
    rehearsal_log_t log;
} batch_primary_t;

//  Handles a RUN. Returns false, and does nothing, if its value is not a batch.
bool
batch_primary_run (batch_primary_t *self, executor_t *executor, script_texts_t *texts, op_context_t *call);
void
batch_primary_clear (batch_primary_t *self);

#endif
