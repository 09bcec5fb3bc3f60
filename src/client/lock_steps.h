//  lock_steps: the state machine of a renewing lock or an election, with one request in flight at a time.
//
//      ACQUIRE -> [RENEW] -> ANNOUNCE -> held: RENEW <-> EXTEND -> ended: WITHDRAW -> UNLOCK -> FINISHED
//
//  The callers of these functions hold the mutex of the lock's renewer.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LOCK_STEPS_H_INCLUDED
#define LOCK_STEPS_H_INCLUDED

#include <pthread.h>

#include "background.h"

#define LOCK_STEPS_IDENTITY_MAX 1024u

//  The request that a lock sends next, or whose reply it is waiting for. Only elections announce, extend and
//  withdraw the entry with the leader's identity.
typedef enum {
    LOCK_STEP_ACQUIRE,
    LOCK_STEP_RENEW,
    LOCK_STEP_ANNOUNCE,
    LOCK_STEP_EXTEND,
    LOCK_STEP_WITHDRAW,
    LOCK_STEP_UNLOCK,
    LOCK_STEP_FINISHED
} lock_step_t;

//  All times are on background_clock.
struct zgrid_lock {
    renewer_t *renewer;
    pthread_cond_t *changed; // The renewer's, which is signalled when the status changes
    LIST_ENTRY (zgrid_lock) place;
    char *map;
    buf_t key;
    char *identity; // NULL unless this is an election
    uint32_t lease_ms, timeout_ms;
    bool is_quiet; // The setting of the program's client
    uint64_t wait_until;
    uint64_t give_up_at; // Acquiring ends then, even without a reply

    int status;         // As zgrid_lock_status returns it
    int seen_status;    // The status that the program was told last
    bool was_held;      // The status has been ZGRID_OK
    bool lost;          // It ended while it was held, and not because it was released
    bool unwanted;      // The program has released or destroyed it, or has destroyed the client
    bool destroyed;     // The thread frees it when it has finished
    int release_status; // The result of UNLOCK
    background_t work;
    descriptor_t event; // An eventfd, which is opened on request

    lock_step_t step;
    zgrid_future_t *request; // NULL until due_at
    uint64_t due_at, sent_at;
    uint64_t token;
    uint64_t renewed_at;    // When the last successful LOCK or LEASE was sent. The lease began after that
    uint64_t release_until; // The deadline for withdrawing and unlocking, or 0 before that begins
};

//  Marks a held lock as lost if its lease is about to end, and stops acquiring at the timeout.
void
lock_steps_check_lease (zgrid_lock_t *self);

//  Makes the status final unless it already is. The thread then releases the lock.
void
lock_steps_end (zgrid_lock_t *self, int status, const char *why);

//  Handles the lock's reply and sends its next request. Returns when to call again if no reply arrives.
uint64_t
lock_steps_advance (zgrid_lock_t *self, zgrid_client_t *client);

void
lock_steps_free (zgrid_lock_t *self);

#endif
