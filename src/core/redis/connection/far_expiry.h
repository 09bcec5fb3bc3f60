//  far_expiry: Redis accepts any expiry time that fits into 63 bits, while a native request is limited to 100
//  years. The rest travels in the option `far`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FAR_EXPIRY_H_INCLUDED
#define FAR_EXPIRY_H_INCLUDED

#include "redis_request.h"

//  Returns the record itself, or a version in `adapted` and `room` that sets or reports a far expiry time.
//  `adapted` may be the record. request_send does this itself.
const grid_request_t *
    far_expiry_adapt (const gateway_t *gateway, const grid_request_t *record, grid_request_t *adapted,
                      options_t *room);

//  The options of a PUT that keeps the remaining TTL of a key that was read; a negative TTL means none.
options_t
    far_expiry_keep_ttl (int64_t ttl);

#endif
