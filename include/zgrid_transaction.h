/*  zgrid_transaction.h: transactions over any keys and maps.

    SPDX-License-Identifier: MPL-2.0

    A transaction collects conditions and writes in the client, and commits them with one request. If every
    condition holds, all writes happen at one moment and exactly once. Otherwise nothing happens. Reading a
    key through the transaction adds the condition that the key has not changed since.

    zgrid_client_transact runs a function in a transaction and repeats it after a conflict. To commit only
    once, or without blocking, use zgrid_transaction_new.

    A transaction can have 10,000 conditions and 10,000 writes, and its values together must fit within the
    servers' limits.value_max. A larger one fails with ZGRID_TOOBIG, and one that uses a map in AP mode fails
    with ZGRID_NOT_IN_AP_MODE. After a read, a write or a condition has failed with an error, the commit
    returns that error and changes nothing, so it is enough to check the commit. zgrid_client_error has the
    reason for every error.

    If an increment or a write to a collection cannot be applied, the commit returns ZGRID_WRONGTYPE,
    ZGRID_OVERFLOW or ZGRID_MALFORMED, and changes nothing.

    A transaction uses its client's thread, and must be destroyed before the client.
*/
#ifndef ZGRID_TRANSACTION_H_INCLUDED
#define ZGRID_TRANSACTION_H_INCLUDED

#include <zgrid_client.h>
#include <zgrid_collection.h>
#include <zgrid_lock.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_transaction zgrid_transaction_t;

//  Reads and writes through `transaction`, and returns ZGRID_OK to commit or any other number to abort. It
//  can run several times, and an attempt that is going to be repeated may see keys from different moments,
//  so it should have no other effects.
typedef int (zgrid_transaction_fn) (zgrid_transaction_t *transaction, void *arg);

//  Calls fn (transaction, arg) and commits, repeating both for up to timeout_ms (0: 30,000) while other
//  clients change the keys that fn has read. Returns ZGRID_OK; the number with which fn aborted, after
//  checking that its reads were consistent; ZGRID_MISMATCH if every attempt had a conflict; ZGRID_MAYBE if
//  the outcome of the commit is unknown. Nothing was written unless it returns ZGRID_OK or ZGRID_MAYBE.
//  After two conflicts and 250 ms, each attempt makes other writers of the keys that it reads wait for up to
//  2 s, so that a slow function gets its turn. It can then overtake futures that began during this call.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_client_transact (zgrid_client_t *self, zgrid_transaction_fn *fn, void *arg, uint32_t timeout_ms);

//  ----------------------------------------------------------------------------------------------
//  Reads, writes and conditions

//  Reads a key from its primary, and blocks to do so. Later reads return the same result, or the
//  transaction's own write, which has version 0. The entry stays valid until the transaction ends, and may be
//  NULL. Returns ZGRID_OK or ZGRID_NOTFOUND; ZGRID_MISMATCH as zgrid_transaction_command does.
ZGRID_EXPORT int
zgrid_transaction_get (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_entry_t *entry);

//  Adds a write, which replaces any earlier write to the key. `options` may be NULL, and can set only ttl_ms,
//  expire_at_ms or keep_ttl.
ZGRID_EXPORT int
zgrid_transaction_put (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                       const zgrid_options_t *options);

//  Adds a deletion. The key does not have to exist.
ZGRID_EXPORT int
zgrid_transaction_del (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key);

//  Reads a decimal integer. Returns ZGRID_OK; ZGRID_NOTFOUND, with *value 0; ZGRID_WRONGTYPE.
ZGRID_EXPORT int
zgrid_transaction_get_int (zgrid_transaction_t *self, const char *map, const char *key, int64_t *value);

//  Writes a decimal integer.
ZGRID_EXPORT int
zgrid_transaction_put_int (zgrid_transaction_t *self, const char *map, const char *key, int64_t value);

//  Adds `delta` to a counter at the commit. This does not read the key, so it causes no conflict. `options`
//  may be NULL, and can set only initial, ttl_ms and ttl_if_new.
ZGRID_EXPORT int
zgrid_transaction_add (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, int64_t delta,
                       const zgrid_options_t *options);
ZGRID_EXPORT int
zgrid_transaction_add_float (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, double delta,
                             const zgrid_options_t *options);

//  Reads or changes a collection, with words as for zgrid_client_command. A read blocks, sees up to 1,023
//  earlier writes of the transaction to that key, and adds a condition. A write runs at the commit. If
//  `reply` is NULL, it neither blocks nor causes a conflict. Otherwise it also counts as a read, which is how
//  a pop gets its element. The reply stays valid until the transaction ends.
//  All writes to hashes, lists, sets and sorted sets except SPOP are allowed, and so are XDEL, XTRIM, XACK
//  and, without a reply, XADD. `options` may be NULL, and can set only ttl_ms, for a write.
//  Returns ZGRID_OK, or ZGRID_MISMATCH if the key has changed since an earlier read, which is a conflict.
ZGRID_EXPORT int
zgrid_transaction_command (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key,
                           const zgrid_bytes_t *words, size_t count, const zgrid_options_t *options,
                           zgrid_reply_t *reply);

//  Adds a job to a queue (zgrid_queue.h), which is ready delay_ms after the commit. The transaction cannot
//  put or delete the queue's key afterward.
ZGRID_EXPORT int
zgrid_transaction_push (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, zgrid_bytes_t value,
                        uint64_t delay_ms);

//  Acknowledges a job with the commit, so that its results are stored exactly once. If its lease has ended,
//  the commit returns ZGRID_NOTFOUND, changes nothing and is not repeated.
ZGRID_EXPORT int
zgrid_transaction_ack (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, const char *receipt);

//  Makes the commit fail with ZGRID_FENCED if a key that it writes has seen a larger token. The token 0, of a
//  lock that was never held, is ZGRID_MALFORMED. Set the fence again for each commit. The keys remember the
//  token, so they can be used with only one lock. zgrid_transaction_require_lock has no such limit.
ZGRID_EXPORT int
zgrid_transaction_fence (zgrid_transaction_t *self, uint64_t token);

//  Makes the commit fail with ZGRID_FENCED unless the lock is still held with this token, even if the
//  transaction writes nothing. It needs the `lock` permission, and counts toward the limit for writes. A
//  transaction can require several locks. The token 0 is ZGRID_MALFORMED. The fence can also be that of a
//  kept entry or an owned table; see zgrid_presence_fence.
ZGRID_EXPORT int
zgrid_transaction_require_lock (zgrid_transaction_t *self, zgrid_fence_t fence);

//  Adds the condition that the key has this version, or is absent if the version is 0. To detect that a
//  missing key was created and deleted again, take its version from a GET with the option `watch`.
ZGRID_EXPORT int
zgrid_transaction_require (zgrid_transaction_t *self, const char *map, zgrid_bytes_t key, uint64_t version);

//  ----------------------------------------------------------------------------------------------
//  Committing once

//  Returns an empty transaction, which the caller owns, or NULL if out of memory.
ZGRID_EXPORT zgrid_transaction_t *
zgrid_transaction_new (zgrid_client_t *client);

//  Discards anything that was not committed, and sets *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
zgrid_transaction_destroy (zgrid_transaction_t **self_p);

//  Commits, waiting up to timeout_ms (0: the client's timeout), and leaves the transaction empty for reuse.
//  Returns ZGRID_OK, or ZGRID_MISMATCH if a condition failed.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_transaction_commit (zgrid_transaction_t *self, uint32_t timeout_ms);

//  Commits without blocking. The transaction can be reused or destroyed at once. The commit takes effect
//  after the client's earlier requests for its keys, and before later ones. Returns NULL if out of memory.
ZGRID_EXPORT zgrid_future_t *
zgrid_transaction_commit_future (zgrid_transaction_t *self, uint32_t timeout_ms);

//  Lets the next commit be in flight together with the client's other unordered commits, even if they use the
//  same queue or counter, so that the servers can share disk syncs among them. They then take effect in any
//  order, but keep their place among all other requests for their keys.
ZGRID_EXPORT void
zgrid_transaction_set_unordered (zgrid_transaction_t *self);

#ifdef __cplusplus
}
#endif

#endif
