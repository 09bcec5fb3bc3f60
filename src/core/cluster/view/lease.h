//  lease: until when this node may act as a primary (replication 4).
//
//  The beacon renews it; storage actors and local readers compare it with the boot clock. The word also holds
//  the member's generation: a lease renewed in a generation newer than the reader's view does not cover that
//  view.
//
//  The first 3/8 of it are the *read lease*. An in-sync backup may take over once that has ended, so a
//  primary with such a backup must then have its reads confirmed.
//
//  A member that has had no lease for a few seconds is *isolated*, and sends its clients elsewhere.
//  SPDX-License-Identifier: MPL-2.0
#ifndef LEASE_H_INCLUDED
#define LEASE_H_INCLUDED

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define LEASE_GENERATION_BITS 20
#define LEASE_GENERATION_MASK ((UINT64_C (1) << LEASE_GENERATION_BITS) - 1)

//  Written by one thread, read by many.
typedef struct {
    _Atomic uint64_t word;        // until (milliseconds of the boot clock) << 20 | generation
    _Atomic uint64_t isolated_at; // When the member becomes isolated unless the lease is renewed; 0: never
    _Atomic uint64_t read_word;   // Like `word`, for the read lease
    _Atomic uint64_t sent_word;   // Like `word`, for when the heartbeat that renewed it was sent
    _Atomic uint64_t standing;    // view_standing of this voter's accepted view; 0: it does not vote
    uint64_t read_gap;            // The next read lease ends this much earlier. Only the writer uses it
} lease_t;

//  For lease_valid: a node alone in its cluster always has a lease.
#define LEASE_FOREVER (UINT64_MAX >> LEASE_GENERATION_BITS)

#define LEASE_ISOLATION_MS 3000     // The shortest time without a lease that counts as isolation
#define LEASE_ISOLATION_POLL_MS 100 // How often the actors of an isolated member check for a new lease

static inline uint64_t
lease_read_length (uint64_t length)
{
    return length * 3 / 8;
}

//  Clocks may drift, so the holder subtracts this margin of 2% from a lease, and the coordinator adds it.
static inline uint64_t
lease_margin (uint64_t length)
{
    return (length * 2 + 99) / 100;
}

static inline void
lease_enable_read_lease (lease_t *self, uint64_t length)
{
    uint64_t read = lease_read_length (length);
    self->read_gap = length - lease_margin (length) - (read - lease_margin (read));
}

static inline void
lease_init (lease_t *self)
{
    atomic_store (&self->word, 0);
    atomic_store (&self->read_word, 0);
    atomic_store (&self->sent_word, 0);
    atomic_store (&self->standing, 0);
    self->read_gap = 0;
    atomic_store (&self->isolated_at, 0);
}

//  Each lease has its own word, so that a reader never combines an end and a gap of different lease lengths.
static inline void
lease_set (lease_t *self, uint64_t until, uint64_t generation)
{
    uint64_t read_until = until > self->read_gap ? until - self->read_gap : 0;
    generation &= LEASE_GENERATION_MASK;
    atomic_store_explicit (&self->word, until << LEASE_GENERATION_BITS | generation, memory_order_release);
    atomic_store_explicit (&self->read_word, read_until << LEASE_GENERATION_BITS | generation,
                           memory_order_release);
}

static inline void
lease_set_renewed_from (lease_t *self, uint64_t sent_at, uint64_t generation)
{
    atomic_store (&self->sent_word, sent_at << LEASE_GENERATION_BITS | (generation & LEASE_GENERATION_MASK));
}

//  Returns when the newest heartbeat of that generation that a quorum has acknowledged was sent, or 0.
static inline uint64_t
lease_renewed_from (const lease_t *self, uint64_t generation)
{
    uint64_t word = atomic_load (&((lease_t *) (uintptr_t) self)->sent_word);
    return (word ^ generation) & LEASE_GENERATION_MASK ? 0 : word >> LEASE_GENERATION_BITS;
}

static inline uint64_t
lease_standing (const lease_t *self)
{
    return atomic_load (&((lease_t *) (uintptr_t) self)->standing);
}

static inline bool
lease_word_is_valid (const _Atomic uint64_t *shared, uint64_t generation, uint64_t now)
{
    uint64_t word = atomic_load_explicit ((_Atomic uint64_t *) (uintptr_t) shared, memory_order_acquire);
    return (word & LEASE_GENERATION_MASK) == (generation & LEASE_GENERATION_MASK)
           && now < word >> LEASE_GENERATION_BITS;
}

//  Read `now` after the data that the lease shall protect.
static inline bool
lease_valid (const lease_t *self, uint64_t generation, uint64_t now)
{
    return lease_word_is_valid (&self->word, generation, now);
}

//  As lease_valid, for the read lease.
static inline bool
lease_covers_reads (const lease_t *self, uint64_t generation, uint64_t now)
{
    return lease_word_is_valid (&self->read_word, generation, now);
}

static inline uint64_t
lease_read_end (const lease_t *self)
{
    return atomic_load (&((lease_t *) (uintptr_t) self)->read_word) >> LEASE_GENERATION_BITS;
}

static inline uint64_t
lease_end (const lease_t *self)
{
    uint64_t word = atomic_load_explicit (&((lease_t *) (uintptr_t) self)->word, memory_order_acquire);
    return word >> LEASE_GENERATION_BITS;
}

//  True if the lease has not expired, whichever generation it belongs to.
static inline bool
lease_is_current (const lease_t *self, uint64_t now)
{
    return now < lease_end (self);
}

//  True if the lease is valid without reading a clock: the node is alone in its cluster.
static inline bool
lease_is_endless (const lease_t *self)
{
    uint64_t word = atomic_load_explicit (&((lease_t *) (uintptr_t) self)->word, memory_order_acquire);
    return word >> LEASE_GENERATION_BITS == LEASE_FOREVER;
}

//  The same for a lease of one generation.
static inline bool
lease_is_forever (const lease_t *self, uint64_t generation)
{
    uint64_t word = atomic_load_explicit (&((lease_t *) (uintptr_t) self)->word, memory_order_acquire);
    return word == (LEASE_FOREVER << LEASE_GENERATION_BITS | (generation & LEASE_GENERATION_MASK));
}

//  Postpones isolation after a renewal. `until` is the end of the lease, or 0 if there is none, and `length`
//  is the full lease time. A member without any lease so far counts from the first call.
//
//  Voters renew leases, so a failover normally interrupts none. The exception is a coordinator that dies
//  during a change of voters, and two more lease times cover the election of its successor.
static inline void
lease_postpone_isolation (lease_t *self, uint64_t until, uint64_t length, uint64_t now)
{
    uint64_t grace = 2 * length > LEASE_ISOLATION_MS ? 2 * length : LEASE_ISOLATION_MS;
    uint64_t current = atomic_load (&self->isolated_at);
    if (until == LEASE_FOREVER)
        atomic_store (&self->isolated_at, 0);
    else if (current == 0)
        atomic_store (&self->isolated_at, (until > now ? until : now) + grace);
    else if (until + grace > current && until > now)
        atomic_store (&self->isolated_at, until + grace);
}

//  True if the member has had no quorum for a few seconds. It is false on a standalone node, on a member that
//  has not joined yet, and again as soon as the lease is renewed.
static inline bool
lease_is_isolated (const lease_t *self, uint64_t now)
{
    uint64_t at = atomic_load_explicit (&((lease_t *) (uintptr_t) self)->isolated_at, memory_order_relaxed);
    return at && now >= at;
}

//  Returns the milliseconds after which lease_is_isolated should be asked again, because no message announces
//  a change. UINT64_MAX means not before the next view.
static inline uint64_t
lease_isolation_wait (const lease_t *self, uint64_t now)
{
    uint64_t at = atomic_load_explicit (&((lease_t *) (uintptr_t) self)->isolated_at, memory_order_relaxed);
    return !at ? UINT64_MAX : now >= at ? LEASE_ISOLATION_POLL_MS : at - now;
}

#endif
