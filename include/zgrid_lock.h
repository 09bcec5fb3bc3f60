/*  zgrid_lock.h: locks that renew themselves, and leader elections.

    SPDX-License-Identifier: MPL-2.0

    A zgrid_lock_t is one of the locks described in zgrid_client.h, but its lease is renewed in the
    background, every third of the lease. If no renewal succeeds, the lock is reported as lost while a tenth
    of the lease is still left, which is before another client can get it. A lost lock stays lost. A process
    that is paused cannot react in time, so make protected writes in a transaction that requires its fence.

    A client's first renewing lock starts one thread with its own connections, which serves up to 4,096 locks
    and ends with the client. The lock is therefore renewed whatever the program is doing. Any thread may call
    the functions that take a zgrid_lock_t, until the lock is destroyed. Destroying the client releases its
    locks, which then count as lost. In a forked child, the parent's locks count as lost and are not released.

    An election is a renewing lock whose holder also publishes its identity, in the entry with the lock's map
    and name. Clients in all languages can take part in the same election.
*/
#ifndef ZGRID_LOCK_H_INCLUDED
#define ZGRID_LOCK_H_INCLUDED

#include <zgrid_client.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_lock zgrid_lock_t;
typedef struct zgrid_observer zgrid_observer_t;

//  Names one holding of a lock, for zgrid_transaction_require_lock. Any process can build it from its fields.
typedef struct {
    const char *map;
    zgrid_bytes_t key;
    uint64_t token;
} zgrid_fence_t;

typedef struct {
    size_t size;          // sizeof (zgrid_lock_options_t)
    uint32_t lease_ms;    // At most an hour (0: 30,000 for a lock, and 10,000 for an election)
    int wait_ms;          // How long to wait while another client has the lock. The default, -1, is forever
    const char *identity; // Elections: what observers see, at most 1,024 bytes (NULL: "host:pid")
    uint32_t timeout_ms;  // Acquiring ends with ZGRID_TIMEOUT after this long, even if no server replies, and
                          // a late grant is released (0: up to the client's timeout after wait_ms)
} zgrid_lock_options_t;

#define ZGRID_LOCK_OPTIONS_INIT                                                                              \
    {                                                                                                        \
        sizeof (zgrid_lock_options_t), 0, -1, NULL, 0                                                        \
    }

//  ----------------------------------------------------------------------------------------------
//  Renewing locks

//  Waits for a lock, also through outages of the cluster. `options` may be NULL. Returns ZGRID_OK, or
//  ZGRID_LOCKED if the wait ran out. After an error, *self_p is NULL and zgrid_client_error has the reason.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_lock_acquire (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    const zgrid_lock_options_t *options);

//  Starts to acquire a lock and returns at once, for event loops. zgrid_lock_status reports the result.
//  Returns ZGRID_OK; ZGRID_MALFORMED; ZGRID_BUSY if the client has too many locks; ZGRID_NOMEM.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_lock_start (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                  const zgrid_lock_options_t *options);

//  Returns ZGRID_OK while the lock is held, and ZGRID_TRYAGAIN while it is being acquired. Any other status
//  is final: the reason why it could not be acquired, ZGRID_TIMEOUT if it was not renewed in time,
//  ZGRID_NOSUCHLOCK or ZGRID_FENCED if it was released or has passed on, or ZGRID_UNAVAILABLE if the client
//  was destroyed. The call sends no request, so it is cheap.
ZGRID_EXPORT int
zgrid_lock_status (zgrid_lock_t *self);

//  Waits up to timeout_ms, or without a limit if that is -1, until the lock is acquired or, if it is already
//  held, until it is lost. Returns the same as zgrid_lock_status.
ZGRID_EXPORT int
zgrid_lock_wait (zgrid_lock_t *self, int timeout_ms);

//  Returns a descriptor that becomes readable when the status changes, or -1 if none can be opened. Do not
//  read or close it. zgrid_lock_status resets it, unless the status is final.
ZGRID_EXPORT int
zgrid_lock_fd (zgrid_lock_t *self);

//  Returns the fencing token, or 0 if the lock has never been held.
ZGRID_EXPORT uint64_t
zgrid_lock_token (zgrid_lock_t *self);

//  Returns the lock's map, key and token. The names are valid until the lock is destroyed.
ZGRID_EXPORT zgrid_fence_t
zgrid_lock_fence (zgrid_lock_t *self);

//  Returns the milliseconds left of the lease that was last confirmed. After a loss by ZGRID_TIMEOUT, this is
//  how long the program has to stop before another client can get the lock.
ZGRID_EXPORT uint32_t
zgrid_lock_remaining (zgrid_lock_t *self);

//  Returns the reason for a final status, or an empty string. It is valid until the lock is destroyed.
ZGRID_EXPORT const char *
zgrid_lock_error (zgrid_lock_t *self);

//  Releases the lock or stops waiting for it, and waits up to the client's timeout for the servers to
//  confirm. A leader resigns. Returns ZGRID_OK, the error of the release, or the final status of a lock that
//  was already lost. The lock must still be destroyed.
ZGRID_EXPORT int
zgrid_lock_release (zgrid_lock_t *self);

//  Destroys the handle without blocking, and sets *self_p to NULL. A lock that is still held is released in
//  the background, and zgrid_client_destroy waits for that. Accepts NULL.
ZGRID_EXPORT void
zgrid_lock_destroy (zgrid_lock_t **self_p);

//  ----------------------------------------------------------------------------------------------
//  Elections

//  Waits until this client is the leader, and otherwise behaves like zgrid_lock_acquire. If `map` is NULL,
//  here and below, the map is "elections". A candidate needs the `lock` and `write` permissions on it.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_election_campaign (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, const char *name,
                         const zgrid_lock_options_t *options);

//  Becomes a candidate and returns at once, like zgrid_lock_start.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_election_start (zgrid_lock_t **self_p, zgrid_client_t *client, const char *map, const char *name,
                      const zgrid_lock_options_t *options);

typedef struct {
    uint64_t token;         // 0 if there is no leader
    zgrid_bytes_t identity; // Valid until the next call on the client or the observer
} zgrid_leader_t;

//  Reads the current leader. Returns ZGRID_OK; ZGRID_NOTFOUND if there is none; ZGRID_WRONGTYPE if the entry
//  was not written by an election.
ZGRID_EXPORT int
zgrid_election_leader (zgrid_client_t *client, const char *map, const char *name, zgrid_leader_t *leader);

//  Starts to follow an election, which needs only the `read` permission. An observer is a watch, with the
//  same rules and errors as in zgrid_watch.h, except that it automatically recovers from an expired cursor.
//  Once it has started, it also retries whatever an operator can undo, such as a denial.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_observer_new (zgrid_observer_t **self_p, zgrid_client_t *client, const char *map, const char *name);

//  Like zgrid_observer_new, but does not wait for a server, so it works while the cluster is down. Returns
//  ZGRID_OK or ZGRID_NOMEM. Until the servers have first accepted the observer, zgrid_observer_next also
//  returns their rejection, such as ZGRID_DENIED, although the observer keeps trying.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_observer_start (zgrid_observer_t **self_p, zgrid_client_t *client, const char *map, const char *name);

//  Sets *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
zgrid_observer_destroy (zgrid_observer_t **self_p);

//  Receives the current leader first, and then each change of leader, including to none. Waits and returns as
//  zgrid_watch_next does.
ZGRID_EXPORT int
zgrid_observer_next (zgrid_observer_t *self, zgrid_leader_t *leader, int timeout_ms);

//  Returns ZGRID_OK if the servers have confirmed the observer within the last 5 s. Otherwise returns why its
//  leader may be outdated, and copies the message to `why`, which has `size` bytes.
ZGRID_EXPORT int
zgrid_observer_stale_reason (const zgrid_observer_t *self, char *why, size_t size);

//  Sets a callback for event loops, with the same rules as zgrid_watch_on_ready.
typedef void (zgrid_observer_fn) (zgrid_observer_t *observer, void *arg);
ZGRID_EXPORT void
zgrid_observer_on_ready (zgrid_observer_t *self, zgrid_observer_fn *fn, void *arg);

#ifdef __cplusplus
}
#endif

#endif
