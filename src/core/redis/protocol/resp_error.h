//  resp_error: the typed reason of a Redis error. RESP has no field for it: the first word of the text is the
//  error's code. This module alone reads that text, whether it comes from a gateway or from another server.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RESP_ERROR_H_INCLUDED
#define RESP_ERROR_H_INCLUDED

#include "base/bytes.h"

typedef enum {
    RESP_ERROR_OTHER = 0, // No code depends on it
    RESP_ERROR_ASK,
    RESP_ERROR_BUSY,
    RESP_ERROR_CLUSTERDOWN,
    RESP_ERROR_DENIED,
    RESP_ERROR_KEYNOTFOUND, // Olric
    RESP_ERROR_LOADING,
    RESP_ERROR_MASTERDOWN,
    RESP_ERROR_MAYBE,
    RESP_ERROR_MISCONF,
    RESP_ERROR_MOVED,
    RESP_ERROR_NOAUTH,
    RESP_ERROR_NOGROUP,
    RESP_ERROR_NOPERM,
    RESP_ERROR_OOM,
    RESP_ERROR_TIMEOUT,
    RESP_ERROR_TRYAGAIN,
    RESP_ERROR_WRONGTYPE,

    //  Redis gives these the general code ERR, so only the next words tell them apart.
    RESP_ERROR_BAD_DATABASE,
    RESP_ERROR_NO_SUCH_KEY,
    RESP_ERROR_TOO_MANY_CLIENTS,
    RESP_ERROR_UNKNOWN_COMMAND,
    RESP_ERRORS
} resp_error_t;

//  `text` is an error without its leading minus sign.
resp_error_t
resp_error_of (bytes_t text);

//  The same for an encoded reply of any type.
static inline resp_error_t
resp_error_of_reply (bytes_t reply)
{
    return reply.size && reply.data[0] == '-' ? resp_error_of (bytes_after (reply, 1)) : RESP_ERROR_OTHER;
}

#endif
