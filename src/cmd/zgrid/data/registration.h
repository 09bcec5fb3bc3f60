//  registration: the entry of `zgrid keep`. It is stored and removed as often as the service comes and goes,
//  without blocking, and displaces another owner only when that is allowed.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_REGISTRATION_H_INCLUDED
#define ZGRID_REGISTRATION_H_INCLUDED

#include <pthread.h>

#include "cmd/zgrid/command_line/tool.h"

typedef enum {
    REGISTRATION_OFF,      // Not wanted, and removed or left to lapse
    REGISTRATION_REMOVING,
    REGISTRATION_DOWN,     // Wanted, but not stored; `error` may say why
    REGISTRATION_TAKEN,    // Waiting for the key to become free
    REGISTRATION_UP,
    REGISTRATION_LOST      // Replaced, or invalid. This is final
} registration_state_t;

typedef struct {
    //  The caller sets these.
    const tool_t *tool;
    zgrid_bytes_t key, value;
    uint32_t ttl_ms;
    bool is_wanted;
    bool may_displace; // Applies only until the entry was first up, because any later owner is the newer one

    //  These are the results of registration_update.
    registration_state_t state;
    int error;
    char why[512];
    bool is_rejected; // The error is not a mere outage or shortage
    bool was_up;
    int fd, wait_ms; // Update again when this descriptor, which may be -1, is readable, or after this time

    zgrid_presence_t *presence;
    bool is_conditional;    // The presence takes only a free key
    uint64_t retry_at;
    pthread_t remover; // Runs in the state REGISTRATION_REMOVING
} registration_t;

void
registration_update (registration_t *self);

//  Waits for a write to the key that changes nothing, and sets `error` and `is_rejected` if it fails. Returns
//  true if the key holds an ordinary entry, which has no owner.
bool
registration_probe (registration_t *self, uint32_t timeout_ms);

//  Removes the entry, and waits up to two seconds for that.
void
registration_close (registration_t *self);

#endif
