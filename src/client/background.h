//  background: classifies the failures of work that runs while no caller waits, paces its retries, and
//  reports its reasons. "Background work" in doc/dev/client-design.md is the contract.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BACKGROUND_H_INCLUDED
#define BACKGROUND_H_INCLUDED

#include "client/transport/client_impl.h"

#define BACKGROUND_WHY_SIZE 320
#define BACKGROUND_CHECK_MS 1000u // Work that is down calls background_check about this often

typedef enum { FAILURE_OUTAGE, FAILURE_OBSTACLE, FAILURE_REJECTION, FAILURE_FINAL } failure_class_t;

//  All times are on background_clock.
typedef struct {
    char name[128]; // Identifies the work in the log
    bool is_quiet, has_succeeded;
    int error; // The last failure since the last success, or ZGRID_OK
    failure_class_t failure;
    char why[BACKGROUND_WHY_SIZE];
    uint64_t reported[FAILURE_FINAL + 1]; // A bit for each status that was reported since the last success
    unsigned doublings;
    uint64_t started_at;
    uint64_t down_since; // 0 unless background_check has found the work down
} background_t;

//  Leases run on while this machine is suspended, so the clock must too.
static inline uint64_t
background_clock (void)
{
    return clocks_ms (CLOCK_BOOTTIME);
}

//  Returns a random number from 1 to 2^53 - 1, by which the servers can recognize a series of requests.
uint64_t
background_random_id (void);

failure_class_t
background_classify (int status);

//  `kind` is a noun such as "lock", and `client` is the program's.
void
background_init (background_t *self, const zgrid_client_t *client, const char *kind, const char *map,
                 bytes_t key);

void
background_succeed (background_t *self);

//  Records a failed attempt that will be repeated, and returns the pause in milliseconds. `why` may be NULL.
//  `lease_ms` is the length of a lease that is still running, or 0.
uint32_t
background_retry (background_t *self, const zgrid_client_t *client, int status, const char *why,
                  uint32_t lease_ms);

//  Records why a renewal in flight cannot reach a server, because its lease may end before it times out.
void
background_note_pending (background_t *self, const zgrid_client_t *client);

//  Finds and reports the reason for work that is down or stale, without waiting for its request to time out.
void
background_check (background_t *self, const zgrid_client_t *client, bool is_down);

//  Records the final failure, unless there already is one. `why` may be NULL.
void
background_end (background_t *self, int status, const char *why);

//  Ends the work with ZGRID_TIMEOUT, and a reason that says why its last renewal failed.
void
background_lose_lease (background_t *self);

//  Logs the current failure unless it has been reported. Only a final one needs this call.
void
background_report (background_t *self);

//  Returns the error that ends a wait for the work, or ZGRID_OK.
int
background_wait_status (const background_t *self);

//  Returns the reason for the work's state or ZGRID_OK, and copies its message.
int
background_reason (const background_t *self, bool is_down, char *why, size_t size);

static inline bool
background_has_ended (const background_t *self)
{
    return self->failure == FAILURE_FINAL;
}

//  Returns true if the last attempt has failed for another reason than an outage.
static inline bool
background_is_blocked (const background_t *self)
{
    return self->failure != FAILURE_OUTAGE;
}

#endif
