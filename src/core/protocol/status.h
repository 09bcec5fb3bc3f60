//  status: names and texts of include/zgrid_status.def, for the core.
//  SPDX-License-Identifier: MPL-2.0
#ifndef STATUS_H_INCLUDED
#define STATUS_H_INCLUDED

#include <stdbool.h>
#include <string.h>
#include <zgrid_error.h>

#define STATUS_NO_QUORUM "this member has no quorum; use another member, or run `zgrid check`"
//  The text of a MAYBE for a step that has ended an intent. Routers do not retry such a step.
#define STATUS_ENDED_BELOW_MIN_SYNC "the transaction has fewer replicas than min_sync requires"

//  Never NULL; see zgrid_status_name and zgrid_status_text.
const char *
    status_name (int status);
const char *
    status_text (int status);

//  Why a request has ended with UNAVAILABLE.
typedef enum {
    UNAVAILABLE_PARTITION, // No member serves the partition, or this one cannot reach it
    UNAVAILABLE_DISK,      // The primary rejects writes because of its disk
    UNAVAILABLE_MIN_SYNC   // It rejects them because the partition has too few replicas
} unavailable_cause_t;

//  Members tell the cause only in the text of their reply, which may be NULL.
static inline unavailable_cause_t
status_unavailable_cause (const char *text)
{
    if (text && strncmp (text, "the disk ", strlen ("the disk ")) == 0)
        return UNAVAILABLE_DISK;
    return text && strstr (text, "min_sync") ? UNAVAILABLE_MIN_SYNC : UNAVAILABLE_PARTITION;
}

#endif
