//  denial_log: logs denied requests and failed handshakes, at most once a second for each user or reason.
//  SPDX-License-Identifier: MPL-2.0
#ifndef DENIAL_LOG_H_INCLUDED
#define DENIAL_LOG_H_INCLUDED

#include <stdbool.h>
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

//  The same for a handshake. Does nothing if the reason is NULL.
void
    denial_log_handshake (denial_log_t *self, const char *protocol, const char *reason,
                          const char *address, uint64_t now);

//  Ignores failed ZeroMQ handshakes while the node causes them itself, by testing its ports.
void
    denial_log_expect_failures (denial_log_t *self, bool expected);

#endif
