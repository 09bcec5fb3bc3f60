//  refusal: see refusal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "refusal.h"

#include <assert.h>

static const char *const s_texts[REFUSAL_SENT_MAX + 1] = {
#define REFUSAL(name, number, status, text, meaning) [number] = text,
#include "refusal.def"
#undef REFUSAL
};

const char *
refusal_text (refusal_t self)
{
    assert (s_texts[self]);
    return s_texts[self];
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
    if (reason == REFUSAL_NONE || !s_fits (reason, status))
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
