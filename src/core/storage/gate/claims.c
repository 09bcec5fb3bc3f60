//  claims: see claims.h.
//  SPDX-License-Identifier: MPL-2.0
#include "claims.h"

#include <sys/queue.h>

#include "base/hash_table.h"
#include "base/mem.h"
#include "data/partition/intent.h"
#include "storage/commit/intents.h"

#define S_KEYS_MAX 16384
#define S_LINE_MAX 64   // Younger claimants keep trying until they get a place
#define S_SILENT_MS 250 // A claimant that has not asked for this long loses its place
#define S_RETRY_MS 2    // For each place in line
#define S_RETRY_MAX_MS 50
//  After a claim that has delayed writers, they get as much time as it took, within these bounds.
#define S_GAP_MIN_MS 3
#define S_GAP_MAX_MS 200

typedef struct {
    uint64_t ticket;
    uint64_t age; // As its request states it, which tells a resent request from a new one
    uint64_t hold_ms, asked_at;
    int64_t began_at;
} claimant_t;

typedef struct claim {
    hash_link_t link;
    TAILQ_ENTRY (claim) in_use;
    uint64_t used_at;
    claimant_t holder; // The present or last one
    uint64_t since, until;
    bool has_delayed;
    claimant_t *line; // The oldest transaction first
    uint32_t count, capacity;
} claim_t;

typedef struct claims {
    hash_table_t keys;
    TAILQ_HEAD (, claim) by_use; // The least recently requested first
} claims_t;

const size_t claims_state_size = sizeof (claims_t);

static void
s_free (void *arg)
{
    claim_t *claim = arg;
    mem_free (claim->line);
    mem_free (claim);
}

void
claims_clear (storage_t *storage)
{
    hash_table_clear (&storage->claims->keys, s_free);
}

static void
s_forget_unused (claims_t *self, uint64_t now)
{
    claim_t *oldest = self->keys.count ? TAILQ_FIRST (&self->by_use) : NULL;
    for (claim_t *next; oldest && oldest->used_at + CLAIM_HOLD_MAX_MS + S_GAP_MAX_MS < now; oldest = next) {
        next = TAILQ_NEXT (oldest, in_use);
        TAILQ_REMOVE (&self->by_use, oldest, in_use);
        hash_table_remove (&self->keys, &oldest->link);
        s_free (oldest);
    }
}

static uint64_t
s_hash (const op_context_t *call, const request_t *record)
{
    return hash_seeded (hash_key (&call->storage->secret, record->key), record->map);
}

static claim_t *
s_find (const op_context_t *call, const request_t *record)
{
    claims_t *self = call->storage->claims;
    s_forget_unused (self, call->moment.now);
    call->storage->has_claims = self->keys.count > 0;
    return (claim_t *) hash_table_find (&self->keys, s_hash (call, record));
}

//  Finds or creates the claim on the call's key. Returns NULL if there is no room for it.
static claim_t *
s_use (const op_context_t *call)
{
    claims_t *self = call->storage->claims;
    claim_t *claim = s_find (call, call->request);
    if (!self->keys.count)
        TAILQ_INIT (&self->by_use);
    if (claim)
        TAILQ_REMOVE (&self->by_use, claim, in_use);
    else {
        if (self->keys.count >= S_KEYS_MAX || !hash_table_reserve (&self->keys)
            || !(claim = mem_alloc_zero (1, sizeof *claim)))
            return NULL;
        claim->link.hash = s_hash (call, call->request);
        hash_table_add (&self->keys, &claim->link);
        call->storage->has_claims = true;
    }
    claim->used_at = call->moment.now;
    TAILQ_INSERT_TAIL (&self->by_use, claim, in_use);
    return claim;
}

//  ------------------------------------------------------------------------------------------------
//  The line

//  Removes this ticket, and everyone who has stopped asking.
static void
s_leave_line (claim_t *claim, uint64_t ticket, uint64_t now)
{
    uint32_t kept = 0;
    for (uint32_t at = 0; at < claim->count; at++)
        if (claim->line[at].ticket != ticket && now < claim->line[at].asked_at + S_SILENT_MS)
            claim->line[kept++] = claim->line[at];
    claim->count = kept;
}

static bool
s_precedes (const claimant_t *one, const claimant_t *other)
{
    return one->began_at != other->began_at ? one->began_at < other->began_at : one->ticket < other->ticket;
}

//  Returns the claimant's position.
static uint32_t
s_join_line (claim_t *claim, claimant_t claimant)
{
    //  A router repeats a request unchanged, so only its first arrival tells when the transaction began.
    for (uint32_t at = 0; at < claim->count; at++)
        if (claim->line[at].ticket == claimant.ticket && claim->line[at].age == claimant.age)
            claimant.began_at = claim->line[at].began_at;
    s_leave_line (claim, claimant.ticket, claimant.asked_at);
    uint32_t position = 0;
    while (position < claim->count && s_precedes (&claim->line[position], &claimant))
        position++;
    if (position == S_LINE_MAX)
        return position;
    claim->count -= claim->count == S_LINE_MAX;
    if (mem_reserve (&claim->line, &claim->capacity, claim->count, sizeof claimant)) {
        memmove (claim->line + position + 1, claim->line + position,
                 (claim->count++ - position) * sizeof claimant);
        claim->line[position] = claimant;
    }
    return position;
}

static bool
s_is_available (const claim_t *claim, uint64_t now)
{
    uint64_t gap = sooner (claim->until - claim->since + S_GAP_MIN_MS, S_GAP_MAX_MS);
    return now >= claim->until + (claim->has_delayed ? gap : 0);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

bool
claims_request (op_context_t *call, uint64_t *retry)
{
    uint64_t now = call->moment.now, ticket = call->options.given & OPT_ticket ? call->options.ticket : 0;
    options_t options;
    const char *why;
    int64_t age;
    if (!ticket || !options_decode (call->request->options, &options, &why))
        return call_malformed (call, "CLAIM needs a transaction with the option ticket");
    if (options.given & OPT_release) {
        claims_end (call, call->request, ticket);
        return true;
    }
    if (!(options.given & OPT_px) || !call_number (call->request->value, &age) || age < 0)
        return call_malformed (call, "CLAIM needs the transaction's age and the option px");
    claim_t *claim = s_use (call);
    if (!claim || (claim->holder.ticket == ticket && claim->holder.age == (uint64_t) age))
        return true;
    if (claim->holder.ticket == ticket) // Its last attempt is over, although the release has not arrived
        claim->until = sooner (claim->until, now);
    uint64_t position = s_join_line (claim, (claimant_t) { .ticket = ticket,
                                                           .age = (uint64_t) age,
                                                           .hold_ms = sooner (options.px, CLAIM_HOLD_MAX_MS),
                                                           .asked_at = now,
                                                           .began_at = (int64_t) now - age });
    uint64_t pause = sooner ((position + 1) * S_RETRY_MS, S_RETRY_MAX_MS);
    if ((position || !s_is_available (claim, now)) && pause > *retry)
        *retry = pause;
    return true;
}

void
claims_grant (op_context_t *call, const request_t *record)
{
    claim_t *claim = s_find (call, record);
    if (!claim || !claim->count || claim->line->ticket != call->options.ticket)
        return;
    claim->holder = *claim->line;
    claim->since = call->moment.now;
    claim->until = claim->since + claim->holder.hold_ms;
    claim->has_delayed = false;
    s_leave_line (claim, claim->holder.ticket, call->moment.now);
}

bool
claims_delay (op_context_t *call, uint64_t ticket)
{
    claim_t *claim = s_find (call, call->request);
    if (!claim || call->moment.now >= claim->until || claim->holder.ticket == ticket)
        return false;
    claim->has_delayed = true;
    return true;
}

bool
claims_refuse (op_context_t *call)
{
    return call_refuse_for (call, REFUSAL_CLAIMED);
}

void
claims_end (op_context_t *call, const request_t *record, uint64_t ticket)
{
    claim_t *claim = s_find (call, record);
    if (!claim)
        return;
    s_leave_line (claim, ticket, call->moment.now);
    if (claim->holder.ticket == ticket && call->moment.now < claim->until) {
        claim->until = call->moment.now;
        intents_wake (call->storage, call->partition);
    }
}

//  An EXEC has dealt with its CLAIM records before it began.
void
op_claim (op_context_t *call)
{
    if (call->grouped)
        call_answer (call, ZGRID_OK, value_nil (), 0);
    else
        call_malformed (call, "CLAIM must be a record of a TRANSACT");
}
