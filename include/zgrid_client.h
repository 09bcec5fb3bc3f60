/*  zgrid_client.h: client access to the maps of a cluster.

    SPDX-License-Identifier: MPL-2.0

    A client handle (zgrid_client_t) and everything created from it (futures, pipelines) must be used by
    one thread at a time. Different handles are independent: create one per thread.

    Calls come in three forms: blocking, future (returns immediately; many may be in flight), and batch
    (zgrid_client_mget and similar, and zgrid_pipeline_t).

    Arguments are copied before a call returns. The contents of a zgrid_entry_t belong to the library;
    each call says how long they are valid.

    Each call has a deadline (timeout_ms). Until then the library handles failures: it follows keys that
    have moved to another member, switches to another member if one does not answer, waits while a
    partition has no owner, and retries lost requests. Servers give each handle a session, within which a
    write is executed only once, however often it is sent. If the deadline ends a call, the status says
    what is known: ZGRID_MAYBE only if a write was sent and its outcome is unknown.

    If a write is retried after a lost reply, the server may no longer have the value that it returned. The
    call then ends with ZGRID_MAYBE, although the write was executed. A blocking call that passes NULL for
    that value gets the original status instead.

    Operations on one key, including transactions, take effect in the order in which they were started on
    the handle, even if a server rejects one and it is retried. The exceptions are stale reads, writes that
    end with ZGRID_MAYBE, and retries in AP maps. A later write can also overtake a rejected TAKE, ACK or
    write without a session that was sent in the same message.

    After a fork the child may use the handles that it has inherited, unless another thread was using them at
    that moment. Each connects anew with its first call, under a session of its own and with an empty near
    cache; the parent's connections, requests and locks are not touched. Futures that were unfinished belong
    to the parent: in the child they end with ZGRID_MAYBE (writes) or ZGRID_UNAVAILABLE (reads). Handles of an
    embedded node, and of inproc endpoints, need the parent's threads: the child can only destroy them.

    Errors that every call to a server may return, besides those listed with it:
      ZGRID_TIMEOUT      no reply in time, and nothing was changed (a write was never sent, or was refused
                         each time)
      ZGRID_MAYBE        no reply in time, and a write may have been executed (writes only). Also with servers
                         without sessions, and after an outage of many minutes in which a session expired
      ZGRID_BUSY         a queue was full until the deadline; nothing was changed
      ZGRID_UNAVAILABLE  no member could serve this partition before the deadline; nothing was changed. Also,
                         immediately, after a fork, for a handle that the child cannot use
      ZGRID_MALFORMED    invalid argument
      ZGRID_TOOBIG       key, value or map name exceeds a limit; nothing was changed
      ZGRID_NOMEM        out of memory, here or at the owner; the old value is kept
      ZGRID_DENIED       the server does not allow this
      ZGRID_WRONGTYPE    the key holds another type, such as a list, or the reply violates the protocol
      ZGRID_FENCED       with fence: a later holder of the lock has already used the key
      ZGRID_NOT_IN_AP_MODE    not available for maps in ap mode, because it needs a single current value:
                         conditional writes, getput, getdel, cas, incr, append, locks, fences, read CONFIRM
      ZGRID_CLUSTER_MISMATCH  only members of another cluster answer
*/
#ifndef ZGRID_CLIENT_H_INCLUDED
#define ZGRID_CLIENT_H_INCLUDED

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <zgrid_error.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_client zgrid_client_t;
typedef struct zgrid_future zgrid_future_t;
typedef struct zgrid_pipeline zgrid_pipeline_t;

//  Bytes owned by the caller or the library. data may be NULL if size is 0.
typedef struct {
    const void *data;
    size_t size; // Bytes
} zgrid_bytes_t;

//  The result of an operation.
typedef struct {
    int status;          // zgrid_status_t
    bool has_value;      // False: the reply has no value (nil)
    zgrid_bytes_t value; // Each call says how long it is valid
    int64_t integer;     // For operations that return a number (TTL, INCR, SIZE…), otherwise 0
    uint64_t version;    // The entry's version; 0: none
    int64_t ttl_ms;      // Milliseconds left; -1: no TTL; -2: not requested
    const char *error;   // Error message, a dead letter's reason (TAKE), or NULL; valid as long as value
} zgrid_entry_t;

//  ----------------------------------------------------------------------------------------------
//  Creating a client

typedef struct {
    size_t size;             // sizeof (zgrid_client_options_t): lets the struct grow
    const char *endpoints;   // One or more, separated by commas: "tcp://127.0.0.1:3320". Of any members of
                             // one cluster: the others are discovered. Or a URL: "zgrid://a,b:3321",
                             // "zgrid://a/?key=app.key", "zgrids://user:secret@a/?ca=tls.crt"
    uint32_t timeout_ms;     // For calls without a timeout of their own (0: 5,000)
    uint32_t window_records; // Maximum records in flight per server endpoint (0: as announced by HELLO)
    uint32_t batch_records;  // Maximum records per message (0: 256)
    uint32_t batch_bytes;    // Approximate bytes per message (0: 65,536)
    bool indirect;           // Connect only to the given endpoints, never directly to owners or other members
    const char *key;         // File with the user's key, for servers with node.keys (NULL: none). It also
                             // has endpoints, which are used if those above are NULL
    const char *cluster;     // The cluster.name that the servers must have (NULL: the URL's, or else any)
    bool lazy;               // Do not wait for a server, but connect when the client is used
} zgrid_client_options_t;

#define ZGRID_CLIENT_OPTIONS_INIT                                                                            \
    {                                                                                                        \
        sizeof (zgrid_client_options_t), NULL, 0, 0, 0, 0, false, NULL, NULL, false                          \
    }

//  Creates a client for the servers at the endpoints, and waits until one of them has answered HELLO; the
//  others may be down. The caller owns it. Returns ZGRID_OK; ZGRID_MALFORMED if an endpoint or the key file
//  is invalid; ZGRID_DENIED if the servers want a key, do not know this one, have none, or have another one
//  than the file names; ZGRID_CLUSTER_MISMATCH if the cluster does not have the expected name, or if its
//  format level is older than that of the previous release;
//  ZGRID_TIMEOUT if no server answered within timeout_ms; ZGRID_BUSY if those that answered have no open
//  files left for another client; ZGRID_NOMEM if this process is out of memory, threads or open files.
//  *self_p is NULL unless it returned ZGRID_OK; then zgrid_client_error (NULL) has the reason.
//  With `lazy` it only checks the options, and calls time out until a server admits the client.
//  The client stays with the cluster that answered, even if all its members are replaced over time. Only if
//  no member answers any more, and another cluster does at one of these endpoints (for example because the
//  server was restarted), it switches to that one: writes in flight end with ZGRID_MAYBE, and
//  zgrid_client_error gives the reason.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_client_new (zgrid_client_t **self_p, const zgrid_client_options_t *options);

//  Reads a key file without connecting. Returns ZGRID_OK; ZGRID_MALFORMED, with the reason in `why`, which
//  has room for so many bytes.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_client_check_key (const char *file, char *why, size_t room);

//  Destroys a client, after giving its requests up to its timeout to finish. It does not wait for a lock, a
//  job or a change, and gives back the locks and jobs that unfinished futures are still granted.
//  Futures that are still unfinished end with ZGRID_MAYBE (writes that were sent) or
//  ZGRID_TIMEOUT. All futures stay valid until they are destroyed; pipelines must be destroyed before. Sets
//  *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
zgrid_client_destroy (zgrid_client_t **self_p);

//  The error message of the last failed call, with the offending name. Never NULL. Valid until the next call.
//  self NULL: that of the last zgrid_client_new that has failed on this thread.
ZGRID_EXPORT const char *
zgrid_client_error (const zgrid_client_t *self);

//  If this thread's last failed zgrid_client_new has timed out because a server was still starting, returns
//  that server's endpoint, and otherwise NULL. Sets *awaits_quorum, unless it is NULL, to whether the server
//  was waiting for a quorum. The result is valid until the thread creates another client.
ZGRID_EXPORT const char *
zgrid_client_starting_server (bool *awaits_quorum);

//  Sets the timeout for later calls that do not specify one (0: 5,000), and returns the previous one.
//  This gives a deadline to calls that take no options.
ZGRID_EXPORT uint32_t
zgrid_client_set_timeout (zgrid_client_t *self, uint32_t timeout_ms);

typedef enum {
    ZGRID_STATE_CONNECTED = 0,    // A member of the cluster answers
    ZGRID_STATE_DISCONNECTED = 1, // No member with a quorum answers, and the client keeps trying
    ZGRID_STATE_CLOSED = 2        // The client is being destroyed
} zgrid_state_t;

//  Returns "connected", "disconnected" or "closed".
ZGRID_EXPORT const char *
zgrid_state_name (int state);

//  Calls fn (arg, state) whenever the connection state changes. A new client is connected unless it is lazy.
//  A switch to another member is not a change. The client checks every 1.5 s, but only from within
//  zgrid_client_process or a call that waits, and fn runs there too. It must neither use the client nor fork.
//  If fn is NULL, the calls stop. A client of an embedded node is connected until it is closed.
typedef void (zgrid_state_fn) (void *arg, int state);
ZGRID_EXPORT void
zgrid_client_on_state (zgrid_client_t *self, zgrid_state_fn *fn, void *arg);

//  Kept entries, tables, observers, renewing locks and jobs write a line to standard error for each reason
//  why they cannot work. If you report these yourself, call this with true before you create them.
ZGRID_EXPORT void
zgrid_client_set_quiet (zgrid_client_t *self, bool is_quiet);

//  ----------------------------------------------------------------------------------------------
//  Options of single operations. NULL: none. A field with 0 is absent, unless stated otherwise.

//  Consistency of a GET.
typedef enum {
    ZGRID_READ_LEASE = 0,   // From the owner: never older than the last acknowledged write
    ZGRID_READ_CONFIRM = 1, // The same, and asks the voters even with cluster.read=lease
    ZGRID_READ_STALE = 2    // From any copy, even if the owner is down; may be outdated
} zgrid_read_t;

typedef struct {
    size_t size;                   // sizeof (zgrid_options_t)
    uint64_t ttl_ms;               // EX, PX: time to live
    uint64_t expire_at_ms;         // EXAT, PXAT: Unix time in milliseconds
    bool keep_ttl;                 // PUT: keep the entry's TTL
    bool if_absent;                // NX
    bool if_present;               // XX
    bool if_greater;               // EXPIRE family: GT
    bool if_less;                  // EXPIRE family: LT
    bool want_old;                 // PUT: return the old value
    bool want_ttl;                 // GET: return the TTL
    const uint64_t *if_version;    // IFVERSION; NULL: absent; pointing to 0: only if there is no entry
    const zgrid_bytes_t *if_equal; // IFEQ; NULL: absent
    const char *initial;           // INCR family: value of a missing key, as text; NULL: 0
    uint32_t timeout_ms;           // Timeout of this call, including retries; 0: the client's
    uint64_t fence;                // The token of the lock that protects the key; see below
    bool fresh;                    // GET: bypass the near cache; see zgrid_client_near_cache
    int64_t *age_ms; // zgrid_client_get: set to the time since the replying copy last heard from
                     // the owner; -1: the owner replied. NULL: not requested
    int read;        // GET: zgrid_read_t
    int reserved;    // Padding, which is ignored
    bool ttl_if_new; // INCR family: apply the TTL only if the call creates the counter
    bool watch;      // GET: give a missing key a version too, for zgrid_transaction_require
    const uint64_t *as_of; // QUERY: read this version of a collection. Pointing to 0: keep the present one
} zgrid_options_t;

#define ZGRID_OPTIONS_INIT                                                                                   \
    {                                                                                                        \
        sizeof (zgrid_options_t), 0, 0, false, false, false, false, false, false, false, NULL, NULL, NULL,   \
            0, 0, false, NULL, 0, 0, false, false, NULL                                                      \
    }

//  ----------------------------------------------------------------------------------------------
//  Blocking calls. entry may be NULL if only the status matters; its contents are valid until the next call
//  on the same client. The return value is entry->status.

//  Reads an entry. Returns ZGRID_OK or ZGRID_NOTFOUND.
ZGRID_EXPORT int
zgrid_client_get (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_options_t *options,
                  zgrid_entry_t *entry);

//  Computes the value of a missing key and returns ZGRID_OK, or returns any other number to fail. The bytes
//  of *value must stay valid until zgrid_client_get_or_load returns. A loader may use the client.
typedef int (zgrid_loader_fn) (void *arg, zgrid_bytes_t key, zgrid_bytes_t *value);

//  Reads an entry. If it is missing, one caller in the whole cluster runs its loader and stores the result
//  with options->ttl_ms or expire_at_ms, while the others wait. options->timeout_ms (0: 60,000) limits the
//  whole call, except for the time in the caller's own loader. A value that was stored in the meantime wins.
//  If the key was deleted in the meantime, the loaded value is returned but not stored. If a loader fails,
//  the threads of its process that were waiting for it fail too, and a caller in another process loads next.
//  A miss takes a renewing lock (zgrid_lock.h), so it needs the `lock` permission.
//  Returns ZGRID_OK; the number with which the loader failed; ZGRID_TIMEOUT.
ZGRID_EXPORT int
zgrid_client_get_or_load (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_loader_fn *loader,
                          void *arg, const zgrid_options_t *options, zgrid_entry_t *entry);

//  Stores an entry; entry->version is the new version. Returns ZGRID_OK; or, if nothing was stored,
//  ZGRID_EXISTS (if_absent), ZGRID_NOTFOUND (if_present) or ZGRID_MISMATCH (if_version, if_equal).
ZGRID_EXPORT int
zgrid_client_put (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                  const zgrid_options_t *options, zgrid_entry_t *entry);

//  Removes an entry. Returns ZGRID_OK; ZGRID_NOTFOUND; ZGRID_MISMATCH.
ZGRID_EXPORT int
zgrid_client_del (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_options_t *options,
                  zgrid_entry_t *entry);

//  Checks whether an entry exists. Returns ZGRID_OK or ZGRID_NOTFOUND.
ZGRID_EXPORT int
zgrid_client_exists (zgrid_client_t *self, const char *map, zgrid_bytes_t key);

//  Sets *ttl_ms to the milliseconds left; -1: no TTL. Returns ZGRID_OK or ZGRID_NOTFOUND.
ZGRID_EXPORT int
zgrid_client_ttl (zgrid_client_t *self, const char *map, zgrid_bytes_t key, int64_t *ttl_ms);

//  Sets the TTL from options->ttl_ms or expire_at_ms, subject to the conditions in options. A time in the
//  past removes the entry. Returns ZGRID_OK; ZGRID_NOTFOUND; ZGRID_MISMATCH if a condition fails.
ZGRID_EXPORT int
zgrid_client_expire (zgrid_client_t *self, const char *map, zgrid_bytes_t key,
                     const zgrid_options_t *options);

//  Removes the TTL. Returns ZGRID_OK, whether or not there was one, or ZGRID_NOTFOUND.
ZGRID_EXPORT int
zgrid_client_persist (zgrid_client_t *self, const char *map, zgrid_bytes_t key);

//  Marks the entry as recently used. Returns ZGRID_OK or ZGRID_NOTFOUND.
ZGRID_EXPORT int
zgrid_client_touch (zgrid_client_t *self, const char *map, zgrid_bytes_t key);

//  Adds delta (may be negative) to an integer; a missing key counts as 0 or options->initial; the TTL is
//  kept. Sets *result, unless NULL, to the new value. Returns ZGRID_OK; ZGRID_WRONGTYPE if the value is not
//  an integer; ZGRID_OVERFLOW. After an error the value is unchanged.
ZGRID_EXPORT int
zgrid_client_incr (zgrid_client_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                   const zgrid_options_t *options, int64_t *result);

//  The same for decimal numbers; entry->value is the new value as text.
ZGRID_EXPORT int
zgrid_client_incr_float (zgrid_client_t *self, const char *map, zgrid_bytes_t key, double delta,
                         const zgrid_options_t *options, zgrid_entry_t *entry);

//  Stores a value and returns the old one (entry->has_value is false if there was none). Keeps the TTL unless
//  options set another. Returns ZGRID_OK.
ZGRID_EXPORT int
zgrid_client_getput (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                     const zgrid_options_t *options, zgrid_entry_t *entry);

//  Removes an entry and returns its value. Returns ZGRID_OK or ZGRID_NOTFOUND.
ZGRID_EXPORT int
zgrid_client_getdel (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_entry_t *entry);

//  Stores value if the present value equals *old, or, with old NULL, if there is no entry. Returns ZGRID_OK;
//  ZGRID_MISMATCH, with the present value in entry (has_value false if there is none).
ZGRID_EXPORT int
zgrid_client_cas (zgrid_client_t *self, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *old,
                  zgrid_bytes_t value, const zgrid_options_t *options, zgrid_entry_t *entry);

//  Appends bytes to a value; a missing key counts as empty. Sets *length, unless NULL, to the new length in
//  bytes. Returns ZGRID_OK.
ZGRID_EXPORT int
zgrid_client_append (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                     uint64_t *length);

//  Counts the entries of a map in all partitions, in parallel. Returns ZGRID_OK; ZGRID_PARTIAL if some
//  partitions did not answer (*count then covers the others).
ZGRID_EXPORT int
zgrid_client_size (zgrid_client_t *self, const char *map, uint64_t *count);

//  Removes all entries of a map, partition by partition. Sets *count, unless NULL, to the number removed.
//  Returns ZGRID_OK; ZGRID_PARTIAL.
ZGRID_EXPORT int
zgrid_client_destroy_map (zgrid_client_t *self, const char *map, uint64_t *count);

//  Sends any request of the protocol, for tools and for operations without a function of their own: op is its
//  name in the protocol ("STATS", "ROUTES", "PING"). key and value may be NULL. Requests without a session
//  ("ADMIN", or "DESTROY" of all partitions at once) are not retried: without a reply they return
//  ZGRID_MAYBE. If the reply's value is neither bytes nor an integer, entry->value is its MessagePack
//  encoding. ADMIN, QUERY and UPDATE take an array of words, and EXEC one of conditions and of records
//  (protocol.md, 10.9): value is its MessagePack encoding. WAIT waits for the timeout, but at most 2 s.
//  Returns the reply's status; ZGRID_BADOP if the server does not know the operation.
ZGRID_EXPORT int
zgrid_client_call (zgrid_client_t *self, const char *op, const char *map, const zgrid_bytes_t *key,
                   const zgrid_bytes_t *value, const zgrid_options_t *options, zgrid_entry_t *entry);

//  ----------------------------------------------------------------------------------------------
//  Locks. A lock is named by a map and a key, in a table of its own: it is independent of entries, their TTL
//  and eviction. Waiting clients are served in order of arrival. A granted lock has a token, larger than all
//  earlier ones of the same name, and a lease of lease_ms milliseconds (0: 30,000; at most an hour). When the
//  lease ends, another client can get the lock, even if the holder does not know. So a holder should pass its
//  token with its reads and writes (zgrid_options_t.fence). A request returns ZGRID_FENCED and changes
//  nothing if the entry has seen a larger token, or if the lock with the entry's own map and key has passed
//  on; see examples/lock.c. Operations without options here (getdel, append, persist) accept a fence through
//  zgrid_client_call.
//
//  These locks expire unless the program renews them. zgrid_lock.h has locks that renew themselves.
//
//  To cancel a wait, destroy its future. A wait also ends when the client's connection closes.
//
//  Locks and queues survive the failure of members. But if an outage ends a call (ZGRID_MAYBE), or a future
//  is destroyed before it is done, the lock may be held without a holder. While the client is used, it keeps
//  asking about such a lock for a minute and releases it; otherwise the lock is free when its lease ends.
//  Maps in ap mode have no locks: ZGRID_NOT_IN_AP_MODE.

//  Acquires a lock, waiting up to wait_ms milliseconds, plus at most the client's timeout_ms for the reply. A
//  wait of more than 60,000 is split into several, each of which starts at the end of the queue. Returns
//  ZGRID_OK, and *token; ZGRID_LOCKED if it was not free in that time; ZGRID_BUSY if the queue was full
//  (4,096) all that time; ZGRID_TOOBIG for a lease of more than an hour.
ZGRID_EXPORT int
zgrid_client_lock (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                   uint32_t wait_ms, uint64_t *token);

//  The same without waiting.
ZGRID_EXPORT int
zgrid_client_trylock (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                      uint64_t *token);

//  Releases a lock. Returns ZGRID_OK; ZGRID_NOSUCHLOCK if it is not, or no longer, held with this token.
ZGRID_EXPORT int
zgrid_client_unlock (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token);

//  Changes the lease to end lease_ms from now, whether that is later or earlier than before. Returns
//  ZGRID_OK; ZGRID_NOSUCHLOCK; ZGRID_TOOBIG.
ZGRID_EXPORT int
zgrid_client_lease (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token,
                    uint32_t lease_ms);

//  ----------------------------------------------------------------------------------------------
//  Several keys in one call. Results are in the order of the keys, each with its own status. The contents of
//  entries are valid until the next call on the same client. Not atomic. Return ZGRID_OK if each record's
//  status is ZGRID_OK or ZGRID_NOTFOUND, otherwise ZGRID_PARTIAL.

ZGRID_EXPORT int
zgrid_client_mget (zgrid_client_t *self, const char *map, const zgrid_bytes_t *keys, size_t count,
                   zgrid_entry_t *entries);

//  options apply to every record. entries may be NULL.
ZGRID_EXPORT int
zgrid_client_mput (zgrid_client_t *self, const char *map, const zgrid_bytes_t *keys,
                   const zgrid_bytes_t *values, size_t count, const zgrid_options_t *options,
                   zgrid_entry_t *entries);

//  Sets *removed to the number of entries removed.
ZGRID_EXPORT int
zgrid_client_mdel (zgrid_client_t *self, const char *map, const zgrid_bytes_t *keys, size_t count,
                   uint64_t *removed);

//  ----------------------------------------------------------------------------------------------
//  Typed helpers: strings without the terminating zero byte, and integers as decimal text.

ZGRID_EXPORT zgrid_bytes_t
zgrid_str (const char *text);

ZGRID_EXPORT int
zgrid_client_put_str (zgrid_client_t *self, const char *map, const char *key, const char *value);

//  Sets *value to a new string, to be freed with free (). Returns ZGRID_OK or ZGRID_NOTFOUND; ZGRID_WRONGTYPE
//  if the value contains a zero byte (*value is then NULL).
ZGRID_EXPORT int
zgrid_client_get_str (zgrid_client_t *self, const char *map, const char *key, char **value);

ZGRID_EXPORT int
zgrid_client_put_int (zgrid_client_t *self, const char *map, const char *key, int64_t value);

//  Returns ZGRID_OK or ZGRID_NOTFOUND; ZGRID_WRONGTYPE if the value is not a decimal integer.
ZGRID_EXPORT int
zgrid_client_get_int (zgrid_client_t *self, const char *map, const char *key, int64_t *value);

//  ----------------------------------------------------------------------------------------------
//  Futures. Each call returns immediately; NULL only if out of memory. The caller owns the future. Requests
//  are sent when the client next waits, when a batch is full, or by zgrid_client_flush. Requests beyond the
//  servers' windows are queued in the client; one that could not be sent before its deadline ends with
//  ZGRID_BUSY. So does, immediately, a new request if 1,048,576 futures or 256 MiB are already queued for one
//  server.

ZGRID_EXPORT zgrid_future_t *
zgrid_client_get_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key,
                         const zgrid_options_t *options);
ZGRID_EXPORT zgrid_future_t *
zgrid_client_put_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                         const zgrid_options_t *options);
ZGRID_EXPORT zgrid_future_t *
zgrid_client_del_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key,
                         const zgrid_options_t *options);
ZGRID_EXPORT zgrid_future_t *
zgrid_client_incr_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                          const zgrid_options_t *options);
//  Locks. The entry's integer is the token, its ttl_ms the lease. A wait of more than 60,000 returns
//  ZGRID_TOOBIG. ZGRID_BUSY immediately if four windows of them are already waiting for locks.
ZGRID_EXPORT zgrid_future_t *
zgrid_client_lock_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                          uint32_t wait_ms);
ZGRID_EXPORT zgrid_future_t *
zgrid_client_trylock_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint32_t lease_ms);
ZGRID_EXPORT zgrid_future_t *
zgrid_client_unlock_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token);
ZGRID_EXPORT zgrid_future_t *
zgrid_client_lease_future (zgrid_client_t *self, const char *map, zgrid_bytes_t key, uint64_t token,
                           uint32_t lease_ms);
//  Any operation; see zgrid_client_call.
ZGRID_EXPORT zgrid_future_t *
zgrid_client_call_future (zgrid_client_t *self, const char *op, const char *map, const zgrid_bytes_t *key,
                          const zgrid_bytes_t *value, const zgrid_options_t *options);

//  Waits until the future is done, or for timeout_ms (0: until its own deadline). Returns true if it is done.
//  Other futures of the client make progress too.
ZGRID_EXPORT bool
zgrid_future_wait (zgrid_future_t *self, uint32_t timeout_ms);

//  True once the result, or its failure, is known.
ZGRID_EXPORT bool
zgrid_future_done (const zgrid_future_t *self);

//  The result; valid until the future is destroyed. Before it is done, the status is ZGRID_TRYAGAIN. Never
//  NULL.
ZGRID_EXPORT const zgrid_entry_t *
zgrid_future_entry (const zgrid_future_t *self);

//  Calls fn (future, arg) once when the future is done, from within zgrid_client_process,
//  zgrid_client_destroy, or any call that waits on this client; immediately if it is done already. fn may
//  destroy the future and start new ones; blocking calls return ZGRID_MALFORMED there.
typedef void (zgrid_future_fn) (zgrid_future_t *future, void *arg);
ZGRID_EXPORT void
zgrid_future_then (zgrid_future_t *self, zgrid_future_fn *fn, void *arg);

//  Destroys a future, done or not. An unfinished operation may still be executed, but a lock or a job that
//  it gets is released. Accepts NULL.
ZGRID_EXPORT void
zgrid_future_destroy (zgrid_future_t **self_p);

//  Sends queued requests, as far as the windows allow. Waits for at most 20 ms, and only while a connection
//  is being made.
ZGRID_EXPORT void
zgrid_client_flush (zgrid_client_t *self);

//  ----------------------------------------------------------------------------------------------
//  Integration in other event loops. The descriptor becomes readable when there may be something to do: then
//  call zgrid_client_process, and at the latest after zgrid_client_timeout milliseconds. In the child of a
//  fork the descriptor is closed, and zgrid_client_fd returns a new one.

ZGRID_EXPORT int
zgrid_client_fd (zgrid_client_t *self);

//  Sends and receives without blocking, completes futures and calls their functions. Returns the number of
//  futures completed.
ZGRID_EXPORT size_t
zgrid_client_process (zgrid_client_t *self);

//  Milliseconds until zgrid_client_process should be called even if the descriptor is not readable; -1: not
//  needed.
ZGRID_EXPORT int
zgrid_client_timeout (const zgrid_client_t *self);

//  ----------------------------------------------------------------------------------------------
//  Cluster events, as seen by the server that this client is connected to. Each is a JSON object;
//  doc/reference/protocol-admin.md lists them.

//  json is valid during the call, which must neither use the client nor fork.
typedef void (zgrid_event_fn) (void *arg, zgrid_bytes_t json, uint64_t version);

//  Calls fn (arg, json, version) for each event from now on, from within zgrid_client_process or any call
//  that waits on this client. If the client switches to another server, it subscribes there; events in
//  between are missed. fn NULL: unsubscribes.
ZGRID_EXPORT void
zgrid_client_on_event (zgrid_client_t *self, zgrid_event_fn *fn, void *arg);

//  ----------------------------------------------------------------------------------------------
//  Near cache: local copies of what this client has read, including missing keys. GET (blocking, future,
//  mget, in a pipeline; without options other than timeout_ms) then returns such a copy if it is younger than
//  max_age_ms; otherwise the owner is asked, which notifies the client when the key changes.
//
//  Such a read is not linearizable. It normally lags by the latency of a message, and during failures by at
//  most max_age_ms or 2 s, whichever is less: each owner is asked for one key about every 2 s, to confirm
//  its copies. The client always sees its own writes. `fresh` in zgrid_options_t bypasses the cache.
//  With `indirect`, and for maps in ap mode, there are no notifications: copies last max_age_ms.

typedef struct {
    size_t size;             // sizeof (zgrid_near_cache_t)
    uint64_t max_bytes;      // Memory for copies (0: 64 MiB)
    uint32_t max_entries;    // Maximum number of copies (0: 100,000)
    uint32_t max_age_ms;     // Milliseconds since the request (0: 1,000; at most 3,600,000)
    const char *const *maps; // Only cache these maps, at most 64, terminated by NULL; copied. NULL: all maps
} zgrid_near_cache_t;

#define ZGRID_NEAR_CACHE_INIT                                                                                \
    {                                                                                                        \
        sizeof (zgrid_near_cache_t), 0, 0, 0, NULL                                                           \
    }

//  Enables the near cache, or empties it; options NULL: disables it. Returns ZGRID_OK; ZGRID_MALFORMED;
//  ZGRID_NOMEM, and then it is disabled.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_client_near_cache (zgrid_client_t *self, const zgrid_near_cache_t *options);

typedef struct {
    size_t size;             // sizeof (zgrid_near_cache_stats_t), set by the caller
    uint64_t hits, misses;   // GETs answered from a copy, or not
    uint64_t invalidations;  // Copies dropped because their entry was, or may have been, changed
    uint64_t entries, bytes; // Present copies
} zgrid_near_cache_stats_t;

//  All 0 without a near cache.
ZGRID_EXPORT void
zgrid_client_near_cache_stats (const zgrid_client_t *self, zgrid_near_cache_stats_t *stats);

//  ----------------------------------------------------------------------------------------------
//  Pipeline: a batch of any operations. Add records, execute, read the results by index. The fastest way;
//  records are grouped by the storage actor that owns them.

//  The caller owns it. NULL if out of memory.
ZGRID_EXPORT zgrid_pipeline_t *
zgrid_pipeline_new (zgrid_client_t *client);
ZGRID_EXPORT void
zgrid_pipeline_destroy (zgrid_pipeline_t **self_p);

//  Each adds one record, copies its arguments, and returns its index (0, 1, 2…), or -1 if out of memory.
ZGRID_EXPORT int
zgrid_pipeline_get (zgrid_pipeline_t *self, const char *map, zgrid_bytes_t key,
                    const zgrid_options_t *options);
ZGRID_EXPORT int
zgrid_pipeline_put (zgrid_pipeline_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                    const zgrid_options_t *options);
ZGRID_EXPORT int
zgrid_pipeline_del (zgrid_pipeline_t *self, const char *map, zgrid_bytes_t key,
                    const zgrid_options_t *options);
ZGRID_EXPORT int
zgrid_pipeline_incr (zgrid_pipeline_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                     const zgrid_options_t *options);
//  Any operation with a key; see zgrid_client_call.
ZGRID_EXPORT int
zgrid_pipeline_call (zgrid_pipeline_t *self, const char *op, const char *map, const zgrid_bytes_t *key,
                     const zgrid_bytes_t *value, const zgrid_options_t *options);

//  Sends all records and waits for all replies. timeout_ms 0: the client's. Returns ZGRID_OK if each record's
//  status is ZGRID_OK or ZGRID_NOTFOUND, otherwise ZGRID_PARTIAL. Must be called at most once before
//  zgrid_pipeline_reset.
ZGRID_EXPORT int
zgrid_pipeline_execute (zgrid_pipeline_t *self, uint32_t timeout_ms);

//  The number of records.
ZGRID_EXPORT size_t
zgrid_pipeline_count (const zgrid_pipeline_t *self);

//  The result of one record; valid until the pipeline is reset or destroyed. Never NULL: an invalid index
//  gives ZGRID_MALFORMED; before execute, ZGRID_TRYAGAIN.
ZGRID_EXPORT const zgrid_entry_t *
zgrid_pipeline_entry (const zgrid_pipeline_t *self, size_t index);

//  Empties the pipeline for reuse; keeps its memory.
ZGRID_EXPORT void
zgrid_pipeline_reset (zgrid_pipeline_t *self);

//  ----------------------------------------------------------------------------------------------
//  Iterator: all keys of a map, partition by partition.

typedef struct zgrid_iterator zgrid_iterator_t;

//  Options of an iterator. Every key that exists from the first call to the last is returned at least once,
//  even if members join, leave or fail meanwhile; expired keys are not returned. Iterating does not count as
//  access (idle time, eviction).
typedef struct {
    size_t size;       // sizeof (zgrid_iterator_options_t)
    const char *match; // Glob pattern for keys, at most 512 bytes; NULL: all
    const char *regex; // Regular expression (PCRE2) to be found in the key; NULL: all. The first step
                       // fails with ZGRID_BADOP if a server does not support it, and with ZGRID_TOOBIG if
                       // it takes too long
    bool with_values;
    uint32_t page;     // Approximate entries per page (0: 1,000)
    uint32_t parallel; // Pages per request (0: 16). A request covers at most 10,000 entries, and may take
                       // 1 MiB of memory here, and the largest value
    const char *type;  // Only keys of this type, such as "hash"; NULL: all. With "leased", the iterator
                       // returns a queue's key once for each of its leased jobs
} zgrid_iterator_options_t;

#define ZGRID_ITERATOR_OPTIONS_INIT                                                                          \
    {                                                                                                        \
        sizeof (zgrid_iterator_options_t), NULL, NULL, false, 0, 0, NULL                                     \
    }

//  Makes iterators, zgrid_client_size and new watches leave out kept entries, so that a program can copy a
//  map. A watch then reports the storing of a kept entry as a removal, and zgrid_pipeline_del spares them.
//  That call also spares a queue's delayed jobs, which are copied as a separate key. The client's reads no
//  longer count as accesses for idle timeouts and eviction.
ZGRID_EXPORT void
zgrid_client_skip_kept (zgrid_client_t *self, bool skips);

//  Marks the client's requests as those of a mirror. They can then change mirrored maps, but no others except
//  "zgrid.mirror". It needs the `write` and `lock` permissions on that map, and `admin` to destroy a map.
ZGRID_EXPORT void
zgrid_client_act_as_mirror (zgrid_client_t *self, bool is_mirror);

//  options NULL: defaults. Everything is copied. The caller owns it. NULL if out of memory.
ZGRID_EXPORT zgrid_iterator_t *
zgrid_iterator_open (zgrid_client_t *client, const char *map, const zgrid_iterator_options_t *options);

//  match: glob pattern, or NULL. page: approximate entries per page (0: 1,000). The caller owns it. NULL
//  if out of memory.
ZGRID_EXPORT zgrid_iterator_t *
zgrid_iterator_new (zgrid_client_t *client, const char *map, const char *match, bool with_values,
                    uint32_t page);
ZGRID_EXPORT void
zgrid_iterator_destroy (zgrid_iterator_t **self_p);

//  Returns the next key (and value), valid until the next call on this iterator. Returns ZGRID_OK;
//  ZGRID_NOTFOUND at the end; any other status is an error of this step, and the call may be repeated.
ZGRID_EXPORT int
zgrid_iterator_next (zgrid_iterator_t *self, zgrid_bytes_t *key, zgrid_bytes_t *value);

//  Returns true if the key that zgrid_iterator_next returned last holds a hash, list, set, sorted set or
//  stream. Its value is then empty, but not NULL. Always false for an iterator without values.
ZGRID_EXPORT bool
zgrid_iterator_is_collection (const zgrid_iterator_t *self);

#ifdef __cplusplus
}
#endif

#endif
