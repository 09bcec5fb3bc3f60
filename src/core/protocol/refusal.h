//  refusal: the typed reason of an error, for code that must tell apart two errors with the same status.
//  The text of an error is only for people.
//  SPDX-License-Identifier: MPL-2.0
#ifndef REFUSAL_H_INCLUDED
#define REFUSAL_H_INCLUDED

#include <zgrid_error.h>
#include "wire.h"

//  A value may also be a number from a newer release, which routers pass on.
typedef enum {
    REFUSAL_NONE = 0, // The status says all that code needs to know
#define REFUSAL(name, number, ...) REFUSAL_##name = number,
#include "refusal.def"
#undef REFUSAL
    REFUSAL_SENT_MAX = UINT8_MAX
} refusal_t;

//  Every reason belongs to one status. Returns OK for REFUSAL_NONE and for unknown numbers.
static inline unsigned
refusal_status (refusal_t self)
{
#define REFUSAL(name, number, status, text, meaning) self == REFUSAL_##name ? ZGRID_##status:
    return
#include "refusal.def"
        ZGRID_OK;
#undef REFUSAL
}

//  The text of a reason whose text does not vary.
const char *
refusal_text (refusal_t self);

//  The reason of a reply, given its decoded meta.
refusal_t
refusal_from_meta (unsigned status, const meta_t *meta);

//  The same for a reply whose meta has not been decoded.
refusal_t
refusal_of (const reply_t *reply);

//  This costs one comparison if the reply has another status.
static inline bool
refusal_is (const reply_t *reply, refusal_t reason)
{
    return reply->status == refusal_status (reason) && refusal_of (reply) == reason;
}

//  The meta of an error. `text` may be NULL. A reason that belongs to another status is left out, so code
//  that passes on an error under a different status need not check for that.
meta_t
refusal_meta (unsigned status, refusal_t reason, const char *text);

//  Appends a reply with that meta.
void
refusal_reply (buf_t *out, uint64_t id, unsigned status, refusal_t reason, const char *text);

#endif
