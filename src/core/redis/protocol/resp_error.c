//  resp_error: see resp_error.h.
//  SPDX-License-Identifier: MPL-2.0
#include "resp_error.h"

static const char *const s_first_words[RESP_ERRORS] = {
    [RESP_ERROR_ASK] = "ASK",
    [RESP_ERROR_BUSY] = "BUSY",
    [RESP_ERROR_CLUSTERDOWN] = "CLUSTERDOWN",
    [RESP_ERROR_DENIED] = "DENIED",
    [RESP_ERROR_KEYNOTFOUND] = "KEYNOTFOUND",
    [RESP_ERROR_LOADING] = "LOADING",
    [RESP_ERROR_MASTERDOWN] = "MASTERDOWN",
    [RESP_ERROR_MAYBE] = "MAYBE",
    [RESP_ERROR_MISCONF] = "MISCONF",
    [RESP_ERROR_MOVED] = "MOVED",
    [RESP_ERROR_NOAUTH] = "NOAUTH",
    [RESP_ERROR_NOGROUP] = "NOGROUP",
    [RESP_ERROR_NOPERM] = "NOPERM",
    [RESP_ERROR_OOM] = "OOM",
    [RESP_ERROR_TIMEOUT] = "TIMEOUT",
    [RESP_ERROR_TRYAGAIN] = "TRYAGAIN",
    [RESP_ERROR_WRONGTYPE] = "WRONGTYPE",
    [RESP_ERROR_BAD_DATABASE] = "ERR DB index",
    [RESP_ERROR_NO_SUCH_KEY] = "ERR no such key",
    [RESP_ERROR_TOO_MANY_CLIENTS] = "ERR max number of clients",
    [RESP_ERROR_UNKNOWN_COMMAND] = "ERR unknown",
};

resp_error_t
resp_error_of (bytes_t text)
{
    for (unsigned error = RESP_ERROR_OTHER + 1; error < RESP_ERRORS; error++) {
        bytes_t rest = text;
        if (bytes_strip_prefix (&rest, s_first_words[error])
            && (rest.size == 0 || rest.data[0] == ' ' || rest.data[0] == '\r'))
            return (resp_error_t) error;
    }
    return RESP_ERROR_OTHER;
}
