/*  zgrid_presence.h: kept entries, which live as long as their owner.

    SPDX-License-Identifier: MPL-2.0

    A presence stores an entry and renews it after each third of its TTL, so the entry disappears within the
    TTL plus half a second if the process dies. To readers it is an ordinary value. The presence restores an
    entry that has lapsed, and retries whatever an operator can undo, such as a denial. A newer owner, or any
    other write to the key, ends it permanently.

    All of a client's presences share the thread of its renewing locks, and these functions may be called from
    any thread. Destroying the client removes the entries. A forked child can only destroy an inherited
    presence, which does not affect the entry. Kept entries need a CP map and servers of release 0.6.
*/
#ifndef ZGRID_PRESENCE_H_INCLUDED
#define ZGRID_PRESENCE_H_INCLUDED

#include <zgrid_client.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_presence zgrid_presence_t;

typedef enum {
    ZGRID_PRESENCE_DOWN = 0,     // Not stored yet, lapsed, or not renewed for a whole TTL
    ZGRID_PRESENCE_UP = 1,       // Stored and renewed
    ZGRID_PRESENCE_REPLACED = 2, // Another owner or write has taken the key. This is final
    ZGRID_PRESENCE_CLOSED = 3    // After a permanent error, or after the client was destroyed. This is final
} zgrid_presence_state_t;

//  Starts to keep an entry, without waiting for a server. The TTL is 100 to 3,600,000 ms (0: 10,000). Returns
//  ZGRID_OK; ZGRID_MALFORMED; ZGRID_TOOBIG; ZGRID_BUSY if the client has 65,536 presences; ZGRID_NOMEM. After
//  an error, *self_p is NULL and zgrid_client_error has the reason.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_new (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    zgrid_bytes_t value, uint32_t ttl_ms);

//  Like zgrid_presence_new, but never displaces another entry. If the key exists, the presence closes with
//  ZGRID_EXISTS. If its entry lapses and the key is taken meanwhile, it ends as replaced. With servers before
//  release 0.7, nothing is stored and zgrid_presence_wait returns ZGRID_BADOP.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_new_if_free (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map,
                            zgrid_bytes_t key, zgrid_bytes_t value, uint32_t ttl_ms);

//  Removes the entry if it is still this owner's, and sets *self_p to NULL. Accepts NULL. Waits for at most
//  2 s, after which the entry is left to lapse.
ZGRID_EXPORT void
zgrid_presence_destroy (zgrid_presence_t **self_p);

//  Returns a zgrid_presence_state_t.
ZGRID_EXPORT int
zgrid_presence_state (zgrid_presence_t *self);

//  Waits until the entry is up with its latest value, for up to timeout_ms or without a limit if that is -1.
//  Returns ZGRID_OK; ZGRID_TIMEOUT; ZGRID_REPLACED; ZGRID_UNAVAILABLE after the client was destroyed;
//  ZGRID_TOOBIG for a new value. Until the entry is first stored, it also returns a rejection such as
//  ZGRID_DENIED, ZGRID_NOT_IN_AP_MODE or ZGRID_BADOP, although the presence keeps trying.
ZGRID_EXPORT int
zgrid_presence_wait (zgrid_presence_t *self, int timeout_ms);

//  Changes the value in the background, or as soon as the cluster is reachable. If it is too large, the
//  previous value stays. Returns ZGRID_OK; ZGRID_MALFORMED; ZGRID_NOMEM; or, in a final state, the same as
//  zgrid_presence_wait.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_set (zgrid_presence_t *self, zgrid_bytes_t value);

//  Returns the present error or ZGRID_OK, and copies its message to `why`, which has `size` bytes. Besides
//  the errors of zgrid_presence_wait, this reports those that are being retried, such as ZGRID_NOMEM, and
//  the outage that keeps an entry down. Use zgrid_presence_state to tell whether an error is final.
ZGRID_EXPORT int
zgrid_presence_error (zgrid_presence_t *self, char *why, size_t size);

//  Returns a descriptor that is readable from a change of the state or the error until the next call of
//  zgrid_presence_state, or -1 if none can be opened. Do not read or close it.
ZGRID_EXPORT int
zgrid_presence_fd (zgrid_presence_t *self);

#ifdef __cplusplus
}
#endif

#endif
