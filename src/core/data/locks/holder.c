//  holder: see holder.h.
//  SPDX-License-Identifier: MPL-2.0
#include "holder.h"

#include <assert.h>

#include "base/mem.h"

bool
holder_store (const holder_t *self, stored_holder_t **stored_p)
{
    *stored_p = NULL;
    if (!holder_is_known (self))
        return true;
    stored_holder_t *stored = mem_alloc (sizeof *stored + self->origin.size);
    if (!stored)
        return false;
    *stored = (stored_holder_t) { .acquired = self->acquired,
                                  .renewed = self->renewed,
                                  .is_revoked = self->is_revoked,
                                  .origin_size = (uint8_t) self->origin.size };
    if (self->origin.size)
        memcpy (stored->origin, self->origin.data, self->origin.size);
    *stored_p = stored;
    return true;
}

holder_t
holder_load (const stored_holder_t *stored)
{
    if (!stored)
        return (holder_t) { .acquired = 0 };
    return (holder_t) { stored->acquired, stored->renewed, bytes_of (stored->origin, stored->origin_size),
                        stored->is_revoked };
}

size_t
holder_encode (const holder_t *self, uint8_t out[HOLDER_ENCODED_MAX])
{
    assert (self->origin.size <= ORIGIN_MAX);
    memcpy (out, &self->acquired, 8);
    memcpy (out + 8, &self->renewed, 8);
    out[16] = self->is_revoked;
    out[17] = (uint8_t) self->origin.size;
    if (self->origin.size)
        memcpy (out + HOLDER_HEAD_SIZE, self->origin.data, self->origin.size);
    return HOLDER_HEAD_SIZE + self->origin.size;
}

bool
holder_decode (bytes_t *from, holder_t *self)
{
    uint8_t is_revoked, size;
    if (!bytes_take (from, &self->acquired, 8) || !bytes_take (from, &self->renewed, 8)
        || !bytes_take (from, &is_revoked, 1) || !bytes_take (from, &size, 1) || size > ORIGIN_MAX
        || size > from->size)
        return false;
    self->is_revoked = is_revoked != 0;
    self->origin = bytes_of (from->data, size);
    *from = bytes_after (*from, size);
    return true;
}
