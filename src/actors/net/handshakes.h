//  handshakes: decides whose handshake a server works on next. Steps of TLS and CURVE take between 0.1 and 10
//  ms each, so a turn has room for only a few. Handshakes that have begun go before new ones, which start in
//  the order of their arrival. A burst therefore costs no more than the same clients one at a time.
//
//  A machine with many clients may be slower than the server, and would miss its deadlines if it got all the
//  answers at once. So TLS handshakes start at most a window ahead of the latest one that has finished.
//  Clients that stop answering cannot hold the window shut, because it advances after a short timeout.
//
//  The length of the queues is limited by the number of descriptors.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HANDSHAKES_H_INCLUDED
#define HANDSHAKES_H_INCLUDED

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

#define HANDSHAKES_BEGUN_STEPS 16 // Per turn, for handshakes that have begun
#define HANDSHAKES_STARTS 4       // Per turn, for each kind of new handshake
#define HANDSHAKES_PASSED_TURNS 8 // After this many turns without room, one of each kind starts anyway
#define HANDSHAKES_WINDOW 128
#define HANDSHAKES_WINDOW_MS 100

//  CURVE has its own queue, because it is so much cheaper than TLS.
typedef enum { HANDSHAKE_BEGUN, HANDSHAKE_NEW_CURVE, HANDSHAKE_NEW_TLS, HANDSHAKE_KINDS } handshake_kind_t;

//  A member of a connection. All zero: it does not wait.
typedef struct handshake {
    bool waits;
    handshake_kind_t kind; // Of the queue that it is in
    uint64_t number; // TLS handshakes are numbered as they start, from 1
    TAILQ_ENTRY (handshake) link;
} handshake_t;

typedef struct {
    TAILQ_HEAD (, handshake) queues[HANDSHAKE_KINDS];
    uint32_t steps[HANDSHAKE_KINDS]; // In this turn
    uint32_t passed_turns;           // Consecutive turns that left begun handshakes waiting
    uint64_t started, window_begin; // Numbers of TLS handshakes
    uint64_t started_at; // When the latest one started
} handshakes_t;

void
handshakes_init (handshakes_t *self);

//  Queues a handshake whose client has sent something. It must not be waiting already.
void
handshakes_add (handshakes_t *self, handshake_t *handshake, handshake_kind_t kind);

//  Accepts a handshake that does not wait.
void
handshakes_remove (handshakes_t *self, handshake_t *handshake);

//  Removes and returns the handshake to work on. NULL: there are no more in this turn. may_start_tls: there
//  is time and memory for a new TLS handshake.
handshake_t *
handshakes_take (handshakes_t *self, bool may_start_tls, uint64_t now);

//  Reports that a TLS handshake needs nothing more from its client.
void
handshakes_finish (handshakes_t *self, const handshake_t *handshake);

//  True if the window has room for another TLS handshake.
bool
handshakes_window_is_open (const handshakes_t *self, uint64_t now);

bool
handshakes_wait (const handshakes_t *self, handshake_kind_t kind);

void
handshakes_end_turn (handshakes_t *self);

#endif
