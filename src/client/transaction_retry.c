//  transaction_retry: repeats a transaction's function after a conflict. One that keeps losing claims the
//  keys that it reads, which makes other writers wait. Only the conditions decide whether it commits.
//  SPDX-License-Identifier: MPL-2.0
#include "transaction.h"

#include "base/hash.h"
#include "base/timer_heap.h"

#define S_TIMEOUT_MS 30000u
#define S_PAUSE_MIN_MS 4u
#define S_PAUSE_MAX_MS 500u
//  After this many conflicts, attempts come in bursts with only the shortest pause, so that no transaction
//  keeps losing.
#define S_PATIENT_CONFLICTS 10
#define S_BURST 5
#define S_CLAIM_CONFLICTS 2 // Claims begin after this many conflicts,
#define S_CLAIM_AGE_MS 250u // and at this age
#define S_CLAIM_KEYS 1000u
#define S_CLAIM_SPARE_MS 100u
#define S_RELEASE_MS 250u

typedef struct {
    zgrid_transaction_t *transaction;
    uint64_t began_at, last_start;
    uint64_t attempt_ms;      // How long the last attempt took
    uint64_t earlier_futures; // How many futures the client had started before the call
    uint64_t random, ticket, backoff, backoff_max;
    unsigned conflicts;
    int claim_status; // The result of the last claim
} attempts_t;

//  Runs the function once. Returns false after a conflict.
static bool
s_attempt (zgrid_transaction_t *self, zgrid_transaction_fn *fn, void *arg, int *result)
{
    *result = fn (self, arg);
    if (self->failure == ZGRID_MISMATCH)
        return false;
    if (reply_is_transient (self->failure)) {
        *result = transaction_report_failure (self);
        return true;
    }
    //  A function that gave up may have been misled by reads from different moments, so those are checked too
    bool aborted = *result != ZGRID_OK || self->failure;
    int status = transaction_commit (self, !aborted, 0);
    if (status == ZGRID_MISMATCH)
        return false;
    if (self->failure) {
        int failure = transaction_report_failure (self);
        *result = *result ? *result : failure;
    } else if (status != ZGRID_OK)
        *result = status;
    return true;
}

//  Sends a CLAIM for each claimed key. A failure is not the program's concern, so it keeps the last error.
static int
s_send_claims (zgrid_transaction_t *self, value_t value, options_t options, uint64_t timeout_ms)
{
    const transaction_key_t *key;
    uint32_t count = 0, id = 0;
    STAILQ_FOREACH (key, &self->keys, place)
    count += key->claimed;
    buf_reset (&self->encoded);
    wire_add_array (&self->encoded, 2);
    wire_add_array (&self->encoded, 0);
    wire_add_array (&self->encoded, count);
    STAILQ_FOREACH (key, &self->keys, place)
    if (key->claimed)
        wire_request (&self->encoded, ++id, OP_CLAIM, key->map, &key->key, &value, &options);
    if (self->encoded.failed)
        return ZGRID_NOMEM;
    char error[sizeof self->error];
    memcpy (error, self->client->error, sizeof error);
    value_t records = { .kind = VALUE_TREE, .bytes = buf_bytes (&self->encoded) };
    int status = transaction_call (self, (record_t) { .op = OP_TRANSACT, .value = &records }, OPT_ticket,
                                   (uint32_t) timeout_ms, NULL);
    memcpy (self->client->error, error, sizeof error);
    return status;
}

//  Waits for at most half of the remaining time, so that an attempt can follow even if the claim fails.
static void
s_claim (attempts_t *self)
{
    zgrid_transaction_t *transaction = self->transaction;
    transaction_key_t *key;
    uint32_t count = 0;
    STAILQ_FOREACH (key, &transaction->keys, place)
    key->claimed = count++ < S_CLAIM_KEYS;
    transaction->ticket = self->ticket;
    uint64_t now = wait_clock (), left = self->last_start > now ? self->last_start - now : 0;
    options_t hold = { .given = OPT_px, .px = 2 * self->attempt_ms + S_CLAIM_SPARE_MS };
    self->claim_status = s_send_claims (transaction, value_int ((int64_t) (now - self->began_at)), hold,
                                        left / 2 + 1);
}

//  A successful commit has already ended the claims on the keys that it named.
static void
s_release_claims (const attempts_t *self)
{
    zgrid_transaction_t *transaction = self->transaction;
    if (!transaction->ticket)
        return;
    const transaction_key_t *key;
    bool remain = !transaction->committed || self->claim_status != ZGRID_OK;
    STAILQ_FOREACH (key, &transaction->keys, place)
    remain = remain || (key->claimed && !key->read);
    if (remain)
        (void) s_send_claims (transaction, value_nil (), (options_t) { .given = OPT_release }, S_RELEASE_MS);
}

//  An attempt with claims overtakes the client's futures, so those from before the call must have finished.
static bool
s_should_claim (const attempts_t *self)
{
    const zgrid_client_t *client = self->transaction->client;
    return self->claim_status != ZGRID_DENIED && self->transaction->read_count
           && self->conflicts >= S_CLAIM_CONFLICTS && wait_clock () - self->began_at >= S_CLAIM_AGE_MS
           && !future_any_earlier (client, self->earlier_futures);
}

//  Returns false if there would be no time for another attempt.
static bool
s_back_off (attempts_t *self)
{
    zgrid_client_t *client = self->transaction->client;
    bool in_burst = self->conflicts > S_PATIENT_CONFLICTS && self->conflicts % S_BURST;
    uint64_t pause = in_burst ? S_PAUSE_MIN_MS : self->backoff;
    uint64_t resume_at = wait_clock () + pause - hash_random (&self->random) % (pause / 2 + 1);
    self->backoff = sooner (4 * self->backoff, self->backoff_max);
    while (resume_at < self->last_start && !wait_is_over (client, resume_at))
        wait_turn (client, resume_at);
    return resume_at < self->last_start;
}

//  Prepares the attempt after a conflict. Returns false if it is too late for one.
static bool
s_prepare (attempts_t *self)
{
    zgrid_transaction_t *transaction = self->transaction;
    self->conflicts++;
    bool claims = s_should_claim (self);
    //  A claim replaces the pause, unless claims fail or the conflict may come from an explicit condition.
    bool pauses = !claims || self->claim_status != ZGRID_OK || transaction->required_count;
    if ((pauses && !s_back_off (self)) || wait_is_over (transaction->client, self->last_start))
        return false;
    transaction_reset (transaction, true);
    if (claims)
        s_claim (self);
    return true;
}

static int
s_run (attempts_t *self, zgrid_transaction_fn *fn, void *arg)
{
    do {
        uint64_t start = wait_clock ();
        int result;
        if (self->conflicts)
            transaction_prefetch (self->transaction);
        bool is_final = s_attempt (self->transaction, fn, arg, &result);
        self->attempt_ms = wait_clock () - start;
        s_release_claims (self);
        if (is_final)
            return result;
    } while (s_prepare (self));
    return client_fail (self->transaction->client, ZGRID_MISMATCH, "TRANSACT", bytes_str (""),
                        "other clients changed its keys during every attempt until the timeout");
}

int
zgrid_client_transact (zgrid_client_t *self, zgrid_transaction_fn *fn, void *arg, uint32_t timeout_ms)
{
    zgrid_transaction_t *transaction = zgrid_transaction_new (self);
    if (!transaction)
        return client_fail (self, ZGRID_NOMEM, "TRANSACT", bytes_str (""), NULL);
    timeout_ms = timeout_ms ? timeout_ms : S_TIMEOUT_MS;
    attempts_t attempts = { .transaction = transaction,
                            .began_at = wait_clock (),
                            .earlier_futures = self->futures_started,
                            .random = clocks_ns (CLOCK_MONOTONIC) ^ (uintptr_t) transaction,
                            .backoff = S_PAUSE_MIN_MS,
                            .backoff_max = sooner (S_PAUSE_MAX_MS, timeout_ms / 20) };
    transaction->until = attempts.began_at + timeout_ms;
    //  An attempt that began just before the deadline would turn a plain conflict into ZGRID_MAYBE
    attempts.last_start = transaction->until - timeout_ms / 10;
    attempts.ticket = hash_random (&attempts.random) >> 11 | 1; // The protocol takes 53 bits, and not 0
    int result = s_run (&attempts, fn, arg);
    zgrid_transaction_destroy (&transaction);
    return result;
}
