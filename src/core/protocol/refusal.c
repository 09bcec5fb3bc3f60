//  refusal: see refusal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "refusal.h"

#include <assert.h>

#include "base/text/glob.h"

static const struct {
    refusal_t reason;
    unsigned status;
    const char *text;
} s_refusals[] = {
#define OLDER_REFUSAL(name, status, text) { REFUSAL_##name, ZGRID_##status, text },
#define REFUSAL(name, number, status, text, meaning) OLDER_REFUSAL (name, status, text)
#include "refusal.def"
#undef REFUSAL
#undef OLDER_REFUSAL
};

#define S_COUNT (sizeof s_refusals / sizeof s_refusals[0])

const char *
refusal_text (refusal_t self)
{
    size_t at = 0;
    while (at < S_COUNT && s_refusals[at].reason != self)
        at++;
    assert (at < S_COUNT && s_refusals[at].text);
    return s_refusals[at].text;
}

refusal_t
refusal_from_text (unsigned status, bytes_t text)
{
    uint64_t steps = 0;
    for (size_t at = 0; at < S_COUNT; at++)
        if (s_refusals[at].status == status && s_refusals[at].text
            && glob_match (bytes_str (s_refusals[at].text), text, &steps))
            return s_refusals[at].reason;
    return REFUSAL_NONE;
}

//  An unknown number is taken to fit any error.
static bool
s_fits (refusal_t reason, unsigned status)
{
    unsigned own = refusal_status (reason);
    return status != ZGRID_OK && (own == status || own == ZGRID_OK);
}

refusal_t
refusal_from_meta (unsigned status, const meta_t *meta)
{
    return meta->given & META_refusal && s_fits (meta->refusal, status) ? meta->refusal : REFUSAL_NONE;
}

refusal_t
refusal_of (const reply_t *reply)
{
    meta_t meta;
    return meta_decode (reply->meta, &meta) ? refusal_from_meta (reply->status, &meta) : REFUSAL_NONE;
}

meta_t
refusal_meta (unsigned status, refusal_t reason, const char *text)
{
    meta_t meta = { .given = text ? META_error : 0, .error = bytes_str (text) };
    if (reason == REFUSAL_NONE || reason > REFUSAL_SENT_MAX || !s_fits (reason, status))
        return meta;
    meta.given |= META_refusal | (reason == REFUSAL_CLAIMED ? META_claimed : 0);
    meta.refusal = (uint8_t) reason;
    return meta;
}

void
refusal_reply (buf_t *out, uint64_t id, unsigned status, refusal_t reason, const char *text)
{
    const meta_t meta = refusal_meta (status, reason, text);
    wire_reply (out, id, status, value_nil (), 0, &meta);
}
