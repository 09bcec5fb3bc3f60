//  renewer: the thread that renews and releases one client's locks, deliveries and kept entries. It has a
//  separate client, because the program's client makes progress only while the program calls it.
//
//  The renewer's mutex protects all of these. It is never held while waiting for a reply.
//  SPDX-License-Identifier: MPL-2.0
#ifndef RENEWER_H_INCLUDED
#define RENEWER_H_INCLUDED

#include "base/timer_heap.h"
#include "delivery_steps.h"
#include "lock_steps.h"

struct renewer {
    pthread_mutex_t mutex;
    pthread_cond_t changed; // A lock or a delivery has changed its status or has finished
    pthread_t thread;
    descriptor_t wake;              // An eventfd that tells the thread to look at the locks
    descriptor_t event;             // See renewer_fd
    zgrid_client_t *client;         // Used only by the thread
    LIST_HEAD (, zgrid_lock) locks; // Those that have not finished
    LIST_HEAD (, zgrid_delivery) deliveries;
    timer_heap_t presences; // Each unfinished presence has a timer here, even if it only waits for a reply
    //  Set by the first presence. It advances those that are due, and returns when the next one is.
    uint64_t (*advance_presences) (renewer_t *self);
    size_t lock_count, delivery_count;
    size_t references; // The program's client, and each of these objects that the program has not destroyed
    unsigned forks;    // Identifies the process in which the thread runs
    bool interruptible, stopping;
};

//  Returns the client's renewer, and starts it if necessary. Returns NULL if out of resources.
renewer_t *
renewer_of (zgrid_client_t *client);

//  Tells the thread to look at the locks. The caller holds the mutex.
void
renewer_wake (renewer_t *self);

//  Returns an eventfd that becomes readable whenever a lock or a presence has changed, or -1 if none can be
//  opened. It serves an actor that looks after many of them, and which resets it.
int
renewer_fd (renewer_t *self);

//  Wakes the threads that wait for a change. The caller holds the mutex.
void
renewer_announce (renewer_t *self);

//  Returns true if a wait with this deadline must end now.
bool
renewer_is_over (const renewer_t *self, uint64_t until);

//  Waits for a change, or until it is time to look at zsys_interrupted. The caller holds the mutex.
void
renewer_sleep (renewer_t *self, uint64_t until);

//  Drops a reference and unlocks the mutex.
void
renewer_unlock_and_release (renewer_t *self);

#endif
