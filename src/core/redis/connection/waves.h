//  waves: keeps a connection's requests in order across the storage actors of a standalone node (ADR 72).
//
//  A *wave* is a connection's consecutive requests for one actor in one message, or those of one command. The
//  next wave is sent once the previous one has been executed. It need not have been answered, so a pipeline
//  does not wait for the disk after each wave. The waves of all connections travel together.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WAVES_H_INCLUDED
#define WAVES_H_INCLUDED

#include <sys/queue.h>

#include "base/bytes.h"

typedef struct {
    uint32_t slot;     // The caller's name for the request
    uint16_t key_hash; // See committer_hash
    uint8_t actor;
    bool continues; // Set by waves_add: it belongs to the same command as the previous one
} wave_item_t;

//  The requests of one connection. They are still sent after the connection has closed.
typedef struct wave_queue {
    LIST_ENTRY (wave_queue) list; // Linked while some requests are deferred
    wave_item_t *items;           // The current wave is from `begin` to `end`, and deferred requests follow
    uint32_t begin, end, count, capacity;
    uint32_t unanswered;
    uint32_t refused; // The caller counts the requests that wait for a retry here
    uint64_t actors;  // A bit for each actor of the current wave
    const void *last_command;
    bool is_one_command, is_closed;
} wave_queue_t;

typedef LIST_HEAD (, wave_queue) waves_t;

typedef struct {
    void *arg;
    uint64_t busy_actors; // A bit for each actor that may not have executed all that was sent
    bool (*may_be_locked) (void *arg, uint16_t key_hash); // NULL if no key can be locked
    bool (*would_follow) (void *arg, uint32_t slot);      // See waves_must_defer
    bool (*send) (void *arg, uint32_t slot);              // Returns false if out of memory
} waves_port_t;

//  Creates the queue if necessary, and makes room for one waves_add. Returns false if out of memory.
bool
waves_reserve (wave_queue_t **queue_p);
//  True if the next request has to wait for waves_advance. `would_follow` says that it would travel directly
//  behind the previous one, so that the actor refuses it if it refuses that one.
bool
waves_must_defer (const wave_queue_t *queue, const void *command, uint32_t actor, bool would_follow);
void
waves_add (waves_t *self, wave_queue_t *queue, const void *command, wave_item_t item, bool defers);
//  Sends the next wave of each connection that is ready for it.
void
waves_advance (waves_t *self, const waves_port_t *port);
//  Called once for each request, when it has been answered or given up.
void
waves_finish (wave_queue_t *queue);
//  The queue is freed once all its requests have finished. Accepts NULL.
void
waves_close (wave_queue_t **queue_p);

#endif
