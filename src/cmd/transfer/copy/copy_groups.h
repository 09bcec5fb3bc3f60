//  copy_groups: reads the consumer groups of a stream as elements (copy_elements.h). A group's position is
//  read before its pending entries, so a concurrent delivery may be repeated in the copy, but is not lost.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPY_GROUPS_H_INCLUDED
#define COPY_GROUPS_H_INCLUDED

#include "copy_connection.h"
#include "copy_error.h"

typedef struct {
    const copy_connection_t *connection;
    bytes_t key;
    buf_t *elements;
    //  Called between replies. It may pass the elements on and empty the buffer. Returns false to stop.
    bool (*flush) (void *arg);
    void *arg;
    copy_error_t *error;
} copy_groups_t;

//  Adds the element `counters`, if the reply to XINFO STREAM has them.
void
    copy_groups_add_counters (buf_t *elements, bytes_t info);

//  Returns false after recording an error, or if `flush` did.
bool
    copy_groups_read (const copy_groups_t *self);

#endif
