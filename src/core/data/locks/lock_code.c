//  lock_code: encodes the locks of a partition, for another copy.
//
//      all    = seq u64, last token u64, released u64, count u32, [clock u64, allowance u64], lock…
//      lock   = map size u8, key size u32, waiters u32, token u64, seq u64, left u64, fence u64,
//               fence seq u64, [fence ends u64], {holders size u32}, map, key, waiter…, {holder…}
//      waiter = number u64, lease u64, left u64, has request u8, session 16 bytes, id u64
//
//  The top bit of `count` or `waiters` announces the fields in brackets, and the next bit of `waiters` those
//  in braces. Backups have neither. There is one holder (holder.h) for the lock, and then one for each
//  waiter.
//  For a keep record, `left` is its whole TTL, because every new primary grants that, and `fence seq` is
//  its owner's instance.
//  SPDX-License-Identifier: MPL-2.0
#include "lock_impl.h"

#include "base/fault_rules.h"

#define S_HEAD_SIZE 28
#define S_LOCK_SIZE 49 // Without its name and waiters
#define S_WAITER_SIZE 49
#define S_TIMED (1U << 31)
#define S_HOLDERS (1U << 30)
#define S_CLOCK_SIZE 16

typedef struct {
    buf_t *out;
    uint64_t now;
    locks_format_t format;
} s_encode_t;

static void
s_put64 (buf_t *out, uint64_t number)
{
    buf_add (out, &number, sizeof number);
}

static void
s_put_left (const s_encode_t *encode, uint64_t at)
{
    s_put64 (encode->out, at > encode->now ? at - encode->now : 0);
}

//  Returns 0 if neither the holder nor any waiter is known.
static uint32_t
s_holders_size (const lock_t *lock)
{
    bool is_known = lock->holder != NULL;
    size_t size = HOLDER_HEAD_SIZE + holder_load (lock->holder).origin.size;
    const waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place) {
        is_known = is_known || waiter->holder;
        size += HOLDER_HEAD_SIZE + holder_load (waiter->holder).origin.size;
    }
    return is_known ? (uint32_t) size : 0;
}

static void
s_put_holders (const lock_t *lock, buf_t *out)
{
    uint8_t encoded[HOLDER_ENCODED_MAX];
    holder_t holder = holder_load (lock->holder);
    if (lock->ttl) // A kept entry's renewals are not logged, so this time would soon be wrong
        holder.renewed = 0;
    buf_add (out, encoded, holder_encode (&holder, encoded));
    const waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place) {
        holder = holder_load (waiter->holder);
        buf_add (out, encoded, holder_encode (&holder, encoded));
    }
}

size_t
lock_encoded_size (const lock_t *lock)
{
    return S_LOCK_SIZE + sizeof lock->fence_ends + (size_t) lock->waiters * S_WAITER_SIZE + lock->map_size
           + lock->key_size + sizeof (uint32_t) + s_holders_size (lock);
}

void
lock_encode (const lock_t *lock, locks_format_t format, uint64_t now, buf_t *out)
{
    const s_encode_t *encode = &(s_encode_t) { out, now, format };
    bool timed = format != LOCKS_FOR_BACKUP && lock->fence_ends;
    uint32_t holders_size = format != LOCKS_FOR_BACKUP ? s_holders_size (lock) : 0;
    uint32_t waiters = lock->waiters | (timed ? S_TIMED : 0) | (holders_size ? S_HOLDERS : 0);
    buf_add (out, &lock->map_size, sizeof lock->map_size);
    buf_add (out, &lock->key_size, sizeof lock->key_size);
    buf_add (out, &waiters, sizeof waiters);
    s_put64 (out, lock->token);
    s_put64 (out, lock->seq);
    s_put_left (encode, lock->ttl ? now + lock->ttl : lock->token ? lock->lease.at : 0);
    s_put64 (out, lock->fence);
    s_put64 (out, lock->fence_seq);
    if (timed)
        s_put64 (out, lock->fence_ends);
    if (holders_size)
        buf_add (out, &holders_size, sizeof holders_size);
    buf_add (out, lock->name, (size_t) lock->map_size + lock->key_size);
    const waiter_t *waiter;
    TAILQ_FOREACH (waiter, &lock->queue, place) {
        uint8_t has_request = waiter->has_request;
        s_put64 (out, waiter->number);
        s_put64 (out, waiter->lease);
        s_put_left (encode, waiter->ends);
        buf_add (out, &has_request, sizeof has_request);
        buf_add (out, waiter->request.session, LOCK_SESSION_SIZE);
        s_put64 (out, waiter->request.id);
    }
    if (holders_size)
        s_put_holders (lock, out);
}

void
locks_encode_head (const locks_t *self, uint64_t seq, locks_format_t format, uint32_t names, buf_t *out)
{
    s_put64 (out, seq);
    bool whole = self->last >= LOCK_CLOCK_BASE;
    s_put64 (out, whole ? self->last : self->last & LOCK_COUNT_MAX);
    s_put64 (out, self->released);
    bool timed = format != LOCKS_FOR_BACKUP && self->clock.seq;
    uint32_t count = names | (timed ? S_TIMED : 0);
    buf_add (out, &count, sizeof count);
    if (timed) {
        s_put64 (out, self->clock.value);
        s_put64 (out, self->allowance);
    }
}

static void
s_encode_lock (void *arg, lock_t *lock)
{
    const s_encode_t *encode = arg;
    lock_encode (lock, encode->format, encode->now, encode->out);
}

void
locks_encode (const locks_t *self, uint64_t seq, locks_format_t format, uint64_t now, buf_t *out)
{
    s_encode_t encode = { out, now, format };
    locks_encode_head (self, seq, format, self->names.count, out);
    locks_visit (self, s_encode_lock, &encode);
}

static bool
s_read_name (bytes_t *from, bytes_t *name, size_t size)
{
    if (from->size < size)
        return false;
    *name = bytes_of (from->data, size);
    *from = bytes_of (from->data + size, from->size - size);
    return true;
}

static locks_decode_result_t
s_decode_waiter (locks_t *self, lock_t *lock, bytes_t *from, uint64_t now)
{
    uint64_t number, lease, left;
    uint8_t has_request;
    lock_request_t request = { .id = 0 };
    if (!bytes_take (from, &number, 8) || !bytes_take (from, &lease, 8) || !bytes_take (from, &left, 8)
        || !bytes_take (from, &has_request, 1) || !bytes_take (from, request.session, LOCK_SESSION_SIZE)
        || !bytes_take (from, &request.id, 8) || left > LOCK_WAIT_MAX || lease > LOCK_LEASE_MAX
        || (lock->waiters && TAILQ_LAST (&lock->queue, waiters)->number >= number))
        return LOCKS_MALFORMED;
    waiter_t *waiter = lock_add_waiter (self, lock, number, has_request ? &request : NULL);
    if (!waiter)
        return LOCKS_NO_MEMORY;
    waiter->lease = lease;
    waiter->ends = now + left;
    timer_heap_set (&self->timers, &waiter->timer, waiter->ends);
    return LOCKS_DECODED;
}

static locks_decode_result_t
s_decode_holder (locks_t *self, stored_holder_t **stored_p, bytes_t *from)
{
    holder_t holder;
    if (!holder_decode (from, &holder))
        return LOCKS_MALFORMED;
    return locks_set_holder (self, stored_p, &holder) ? LOCKS_DECODED : LOCKS_NO_MEMORY;
}

static locks_decode_result_t
s_decode_holders (locks_t *self, lock_t *lock, bytes_t *from, uint32_t size)
{
    bytes_t holders;
    if (!s_read_name (from, &holders, size))
        return LOCKS_MALFORMED;
    if (size == 0 || !lock)
        return LOCKS_DECODED;
    locks_decode_result_t result = s_decode_holder (self, &lock->holder, &holders);
    for (waiter_t *waiter = TAILQ_FIRST (&lock->queue); waiter && result == LOCKS_DECODED;
         waiter = TAILQ_NEXT (waiter, place))
        result = s_decode_holder (self, &waiter->holder, &holders);
    return result == LOCKS_DECODED && holders.size ? LOCKS_MALFORMED : result;
}

static locks_decode_result_t
s_decode_lock (locks_t *self, bytes_t *from, uint64_t now)
{
    uint8_t map_size;
    uint32_t key_size, waiters, holders_size = 0;
    uint64_t token, seq, left, fence, fence_seq, ends = 0;
    bytes_t map, key;
    if (!bytes_take (from, &map_size, 1) || !bytes_take (from, &key_size, 4)
        || !bytes_take (from, &waiters, 4) || !bytes_take (from, &token, 8) || !bytes_take (from, &seq, 8)
        || !bytes_take (from, &left, 8) || !bytes_take (from, &fence, 8) || !bytes_take (from, &fence_seq, 8)
        || ((waiters & S_TIMED) && !bytes_take (from, &ends, 8))
        || ((waiters & S_HOLDERS) && !bytes_take (from, &holders_size, 4)))
        return LOCKS_MALFORMED;
    waiters &= ~(S_TIMED | S_HOLDERS);
    if ((ends && !fence) || !s_read_name (from, &map, map_size) || !s_read_name (from, &key, key_size)
        || (!token && !fence && !waiters) || waiters > LOCK_WAITERS_MAX || left > LOCK_LEASE_MAX)
        return LOCKS_MALFORMED;
    if (keep_record_is_name (map)) {
        const lock_change_t record = {
            .map = map, .key = key, .token = token, .number = fence_seq, .lease = left
        };
        if (!token || !left || fence || waiters)
            return LOCKS_MALFORMED;
        return HOLDS (keep_moved, lock_store_keep_record (self, &record, seq, now))
                   ? s_decode_holders (self, locks_find (self, map, key), from, holders_size)
                   : LOCKS_NO_MEMORY;
    }
    lock_t *lock = lock_make (self, map, key);
    if (!lock)
        return LOCKS_NO_MEMORY;
    if (lock->token || lock->waiters) // The name occurs twice
        return LOCKS_MALFORMED;
    lock->token = token;
    lock->seq = seq;
    if (fence_seq >= lock->fence_seq || LEFT_OUT (fence_newer))
        lock_set_fence (self, lock, fence, ends, fence_seq, now);
    self->held += token != 0;
    if (token || waiters)
        timer_heap_set (&self->timers, &lock->lease, now + left);
    locks_decode_result_t taken = LOCKS_DECODED;
    while (waiters-- && taken == LOCKS_DECODED)
        taken = s_decode_waiter (self, lock, from, now);
    return taken == LOCKS_DECODED ? s_decode_holders (self, lock, from, holders_size) : taken;
}

static bool
s_starts_with_whole_lock (bytes_t from)
{
    if (from.size < S_LOCK_SIZE)
        return false;
    uint64_t key_size = bytes_load4 (from.data + 1), waiters = bytes_load4 (from.data + 5);
    uint64_t size = S_LOCK_SIZE + (waiters & S_TIMED ? sizeof (uint64_t) : 0);
    if (waiters & S_HOLDERS) {
        if (from.size < size + sizeof (uint32_t))
            return false;
        size += sizeof (uint32_t) + bytes_load4 (from.data + size);
    }
    return from.size >= size + from.data[0] + key_size + (waiters & ~(S_TIMED | S_HOLDERS)) * S_WAITER_SIZE;
}

//  Does nothing until the whole head has arrived.
static void
s_decode_head (locks_t *self, locks_decoder_t *decoder, bytes_t *from, uint64_t now)
{
    if (from->size < S_HEAD_SIZE)
        return;
    decoder->timed = bytes_load4 (from->data + S_HEAD_SIZE - sizeof (uint32_t)) & S_TIMED;
    if (decoder->timed && from->size < S_HEAD_SIZE + S_CLOCK_SIZE)
        return;
    decoder->has_head = bytes_take (from, &self->snapshot, 8) && bytes_take (from, &self->last, 8)
                        && bytes_take (from, &self->released, 8) && bytes_take (from, &decoder->left, 4);
    decoder->left &= ~S_TIMED;
    uint64_t clock, allowance;
    if (decoder->timed && bytes_take (from, &clock, 8) && bytes_take (from, &allowance, 8))
        locks_set_clock (self, (locks_clock_t) { clock, self->snapshot, now }, allowance);
}

//  Decodes all that is complete, and leaves the remainder in `from`.
static locks_decode_result_t
s_decode_some (locks_t *self, locks_decoder_t *decoder, bytes_t *from, bool is_last, uint64_t now)
{
    if (!decoder->has_head)
        s_decode_head (self, decoder, from, now);
    uint32_t floors = self->floors;
    for (; decoder->left && s_starts_with_whole_lock (*from); decoder->left--) {
        locks_decode_result_t result = s_decode_lock (self, from, now);
        if (result != LOCKS_DECODED)
            return result;
    }
    if (!decoder->timed && self->floors > floors)
        locks_inherit (self, self->bytes);
    bool is_complete = decoder->has_head && decoder->left == 0;
    return (is_complete ? from->size > 0 : is_last) ? LOCKS_MALFORMED : LOCKS_DECODED;
}

locks_decode_result_t
locks_decode_piece (locks_t *self, locks_decoder_t *decoder, bytes_t piece, bool is_last, uint64_t now)
{
    buf_t *rest = &decoder->rest;
    if (decoder->result != LOCKS_DECODED)
        return decoder->result;
    buf_add (rest, piece.data, piece.size);
    bytes_t from = buf_bytes (rest);
    decoder->result = rest->failed ? LOCKS_NO_MEMORY : s_decode_some (self, decoder, &from, is_last, now);
    rest->size = from.size;
    if (from.size)
        memmove (rest->data, from.data, from.size);
    else
        buf_clear (rest);
    return decoder->result;
}

locks_decode_result_t
locks_decode (locks_t *self, bytes_t encoded, uint64_t now)
{
    locks_decoder_t decoder = { .left = 0 };
    locks_clear (self);
    locks_decode_result_t result = s_decode_some (self, &decoder, &encoded, true, now);
    if (result != LOCKS_DECODED)
        locks_clear (self);
    return result;
}
