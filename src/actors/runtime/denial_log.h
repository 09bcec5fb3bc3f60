//  denial_log: tells in the node's log what users were refused: for each of them one line a second at most.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DENIAL_LOG_H_INCLUDED
#define DENIAL_LOG_H_INCLUDED

#include <stdint.h>

#include "log_fn.h"

typedef struct denial_log denial_log_t;

//  Thread-safe. NULL without memory.
denial_log_t *
    denial_log_new (const log_fn_t *logger);
//  Accepts NULL.
void
    denial_log_destroy (denial_log_t **self_p);

//  what: a sentence that names the right. address: of the client. now: milliseconds of the boot clock.
//  Accepts NULL.
void
    denial_log_add (denial_log_t *self, const char *user, const char *what, const char *address,
                    uint64_t count, uint64_t now);

#endif
