/*  zgrid_presence.h: kept entries and owned tables, which live as long as their owner.

    SPDX-License-Identifier: MPL-2.0

    A presence stores an entry and renews it after each third of its TTL, so the entry disappears within the
    TTL plus half a second if the process dies. To readers it is an ordinary value. The presence restores an
    entry that has lapsed, and retries whatever an operator can undo, such as a denial. A newer owner, or any
    other write to the key, ends it permanently.

    An owned table is a presence that has rows in place of a value. To readers it is a hash, which only its
    owner can change. One renewal covers all rows, and they disappear together.

    All of a client's presences share the thread of its renewing locks, and these functions may be called from
    any thread. Destroying the client removes the entries. A forked child can only destroy an inherited
    presence, which does not affect the entry. Kept entries need a CP map.
*/
#ifndef ZGRID_PRESENCE_H_INCLUDED
#define ZGRID_PRESENCE_H_INCLUDED

#include <zgrid_client.h>
#include <zgrid_lock.h>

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
//  ZGRID_EXISTS. If its entry lapses and the key is taken meanwhile, it ends as replaced.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_new_if_free (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map,
                            zgrid_bytes_t key, zgrid_bytes_t value, uint32_t ttl_ms);

//  Like zgrid_presence_new_if_free, but takes the first free key of a list, such as a rank or a shard. After
//  zgrid_presence_wait has succeeded, zgrid_presence_key says which, and the presence stays with that key. If
//  all keys are taken, it closes with ZGRID_EXISTS.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_claim (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map,
                      const zgrid_bytes_t *keys, size_t count, zgrid_bytes_t value, uint32_t ttl_ms);

//  Removes the entry if it is still this owner's, and sets *self_p to NULL. Accepts NULL. Waits for at most
//  2 s, after which the entry is left to lapse.
ZGRID_EXPORT void
zgrid_presence_destroy (zgrid_presence_t **self_p);

//  Returns a zgrid_presence_state_t.
ZGRID_EXPORT int
zgrid_presence_state (zgrid_presence_t *self);

//  Waits until the entry is up and all earlier changes to it are stored, for up to timeout_ms or without a
//  limit if that is -1. Returns ZGRID_OK; ZGRID_TIMEOUT; ZGRID_REPLACED; ZGRID_EXISTS; ZGRID_UNAVAILABLE
//  after the client was destroyed; ZGRID_TOOBIG if the servers have rejected a new value or row. Until the
//  entry is first stored, it also returns a rejection such as ZGRID_DENIED or ZGRID_NOT_IN_AP_MODE,
//  although the presence keeps trying.
ZGRID_EXPORT int
zgrid_presence_wait (zgrid_presence_t *self, int timeout_ms);

//  Changes the value in the background, or as soon as the cluster is reachable. If it is too large, the
//  previous value stays. Returns ZGRID_OK; ZGRID_MALFORMED; ZGRID_NOMEM; ZGRID_WRONGTYPE for an owned table;
//  or, in a final state, the same as zgrid_presence_wait.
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

//  Returns the key, which is followed by a zero byte and is valid until the presence is destroyed.
ZGRID_EXPORT zgrid_bytes_t
zgrid_presence_key (zgrid_presence_t *self);

//  Returns the owner's token, or 0 until the entry is first stored. An entry that takes only a free key gets
//  a new token after a lapse, and its tokens grow from owner to owner.
ZGRID_EXPORT uint64_t
zgrid_presence_token (zgrid_presence_t *self);

//  Returns the map, the key and the present token. With zgrid_transaction_require_lock, a transaction then
//  commits only while the entry is this owner's.
ZGRID_EXPORT zgrid_fence_t
zgrid_presence_fence (zgrid_presence_t *self);

//  ----------------------------------------------------------------------------------------------
//  Owned tables. The functions above apply to them too. Those below return ZGRID_WRONGTYPE for a presence
//  that has a value, or find no rows in it.

#define ZGRID_UPDATE_ROWS_MAX 10000u    // The most rows in one update, including removed ones
#define ZGRID_UPDATE_BYTES_MAX 8388608u // The largest total size of their fields and values

typedef struct {
    size_t size;     // sizeof (zgrid_own_options_t)
    uint32_t ttl_ms; // As for zgrid_presence_new
    bool if_free;    // Never displace another entry; see zgrid_presence_new_if_free
} zgrid_own_options_t;

#define ZGRID_OWN_OPTIONS_INIT                                                                               \
    {                                                                                                        \
        sizeof (zgrid_own_options_t), 0, false                                                               \
    }

typedef struct {
    zgrid_bytes_t field, value;
    bool remove; // Remove the row if it exists, and ignore the value
} zgrid_row_t;

//  Starts to own a table, which is empty at first and is up even without rows. After a lapse, the presence
//  stores all rows again. `options` may be NULL. Returns as zgrid_presence_new does.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_own (zgrid_presence_t **self_p, zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                    const zgrid_own_options_t *options);

//  Sets and removes rows, in order. They change locally at once, and are stored in the background in one
//  commit, which zgrid_presence_wait waits for. Updates that are waiting to be sent share a commit, or become
//  a load if they do not fit into one. Returns as zgrid_presence_set does, or ZGRID_TOOBIG beyond the limits
//  above; use zgrid_presence_load then. Nothing changes after an error.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_update (zgrid_presence_t *self, const zgrid_row_t *rows, size_t count);

//  Like zgrid_presence_update, but takes any number of rows and stores them in pieces. Followers see the
//  table as loading, and get the rows when all are stored. They then read the whole table again, so prefer
//  an update where it fits. ZGRID_TOOBIG is for a single row. After ZGRID_NOMEM, some rows may have changed.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_load (zgrid_presence_t *self, const zgrid_row_t *rows, size_t count);

//  Removes all rows in one small commit. Returns as zgrid_presence_set does.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_presence_clear (zgrid_presence_t *self);

//  Returns the number of rows. This and the next two functions read the local rows, which include changes
//  that are not stored yet.
ZGRID_EXPORT size_t
zgrid_presence_size (zgrid_presence_t *self);

//  Copies a row's value to `value`, which has *size bytes, and sets *size to the size of the value. Returns
//  ZGRID_OK; ZGRID_NOTFOUND; ZGRID_TOOBIG if it does not fit, in which case nothing is copied.
ZGRID_EXPORT int
zgrid_presence_row (zgrid_presence_t *self, zgrid_bytes_t field, void *value, size_t *size);

//  Calls fn for each row, in no particular order. The bytes are valid during the call, and each is followed
//  by a zero byte. fn may use the presence, but if rows are added meanwhile, it can get a row twice. Returns
//  ZGRID_OK or ZGRID_NOMEM.
typedef void (zgrid_row_fn) (void *arg, zgrid_bytes_t field, zgrid_bytes_t value);
ZGRID_EXPORT int
zgrid_presence_each (zgrid_presence_t *self, zgrid_row_fn *fn, void *arg);

#ifdef __cplusplus
}
#endif

#endif
