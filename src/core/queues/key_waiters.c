//  key_waiters: the operation WAIT; see key_waiters.h.
//  SPDX-License-Identifier: MPL-2.0
#include "key_waiters.h"

#include "base/mem.h"
#include "calls/op_context.h"
#include "limits/storage_maps.h"
#include "log/replicated_log.h"
#include "stats/stats.h"
#include "waiting/key_waiter_queues.h"
#include "job_schedule.h"

//  A woken waiter may have gone away. The next one therefore looks after this long whether an element is
//  left.
#define S_RECHECK_MS 10
#define S_SKIPPED_MAX                                                                                        \
    64 // Behind more Redis clients than this, a worker finds a due job only with its next WAIT

static uint64_t
s_queue_hash (const op_context_t *call, bool has_version)
{
    return waiter_queue_hash (call->storage, call->request->map, call->place.hash, has_version);
}

static size_t
s_size (bytes_t map, bytes_t key)
{
    return sizeof (key_waiter_t) + map.size + key.size;
}

static void
s_remove (key_waiters_t *self, key_waiter_t *waiter)
{
    waiter_queue_leave (self, waiter);
    timer_heap_unset (&self->timers, &waiter->holder.timer);
    lock_waiters_destroy (&self->envelopes, &waiter->envelope);
    self->bytes -= s_size (waiter->map, waiter->key);
    mem_free (waiter);
}

void
key_waiters_clear (key_waiters_t *self)
{
    while (self->timers.count)
        s_remove (self, (key_waiter_t *) self->timers.timers[0]);
    hash_table_clear (&self->queues, NULL);
    mem_free (self->timers.timers);
}

void
key_waiters_each (const key_waiters_t *self, uint32_t most,
                  void (*visit) (void *arg, const key_waiter_info_t *), void *arg)
{
    for (uint32_t at = 0; at < self->timers.count && at < most; at++) {
        const key_waiter_t *waiter = (const key_waiter_t *) self->timers.timers[at];
        visit (arg, &(key_waiter_info_t) { waiter->part, waiter->map, waiter->key, waiter->clients,
                                           waiter->pops_list, waiter->takes });
    }
}

//  ------------------------------------------------------------------------------------------------
//  Parking

static waiter_queue_t *
s_make_queue (key_waiters_t *self, uint64_t hash)
{
    waiter_queue_t *queue = (waiter_queue_t *) hash_table_find (&self->queues, hash);
    if (queue || !hash_table_reserve (&self->queues) || !(queue = mem_alloc (sizeof *queue)))
        return queue;
    queue->link.hash = hash;
    TAILQ_INIT (&queue->waiters);
    hash_table_add (&self->queues, &queue->link);
    return queue;
}

static bool
s_takes (const op_context_t *call)
{
    return !(call->options.given & (OPT_ifversion | OPT_plain | OPT_ticket));
}

//  The one waiter of a queue that wakes up for delayed jobs, so that they do not all compete for each.
static key_waiter_t *
s_first_taker (key_waiter_t *waiter)
{
    for (unsigned skipped = 0; waiter && !waiter->takes && skipped < S_SKIPPED_MAX; skipped++)
        waiter = TAILQ_NEXT (waiter, link);
    return waiter;
}

//  `due` is the result of job_schedule_wait.
static bool
s_park (op_context_t *call, uint64_t wait, uint64_t due)
{
    key_waiters_t *self = &call->storage->waiters;
    const request_batch_t *batch = call->batch;
    bytes_t map = call->request->map, key = call->request->key;
    bool has_version = call->options.given & OPT_ifversion;
    if (lock_waiters_full (&self->envelopes) || self->bytes > WAITER_BYTES_MAX
        || !timer_heap_reserve (&self->timers, self->timers.count + 1))
        return false;
    key_waiter_t *waiter = mem_alloc_zero (1, s_size (map, key));
    if (!waiter)
        return false;
    uint8_t *names = (uint8_t *) (waiter + 1);
    waiter->map = bytes_of (memcpy (names, map.data, map.size), map.size);
    waiter->key = bytes_of (key.size ? memcpy (names + map.size, key.data, key.size) : names, key.size);
    waiter->part = call->partition;
    waiter->until = call->moment.now + wait;
    waiter->has_version = has_version;
    waiter->takes = s_takes (call);
    bool is_shared = (call->options.given & (OPT_count | OPT_ticket)) == OPT_count;
    waiter->clients = is_shared ? (uint32_t) sooner (call->options.count, LOCK_WAITERS_ALL_MAX) : 1;
    waiter->pops_list = !has_version
                        && (!(call->options.given & OPT_type) || bytes_is (call->options.type, "list"));
    waiter->version = has_version ? call->options.ifversion : 0;
    self->bytes += s_size (map, key);
    timer_heap_set (&self->timers, &waiter->holder.timer, waiter->until);
    waiter->envelope = lock_waiters_new (&self->envelopes, batch->tag, batch->before, batch->before_count,
                                         call->request->id);
    waiter->has_ticket = call->options.given & OPT_ticket;
    if (waiter->has_ticket && waiter->envelope && tickets_attach (call, &waiter->holder))
        return true;
    waiter->queue = waiter->envelope && !waiter->has_ticket
                        ? s_make_queue (self, s_queue_hash (call, has_version))
                        : NULL;
    if (!waiter->queue) {
        s_remove (self, waiter);
        return false;
    }
    TAILQ_INSERT_TAIL (&waiter->queue->waiters, waiter, link);
    if (due < wait && waiter == s_first_taker (TAILQ_FIRST (&waiter->queue->waiters)))
        timer_heap_set (&self->timers, &waiter->holder.timer, call->moment.now + due);
    return true;
}

static value_t
s_count (const entry_t *entry)
{
    return value_int (!entry ? 0 : entry_is_collection (entry) ? collection_count (entry_value (entry)) : 1);
}

//  Waiting for a key to exist is waiting for a version other than 0.
void
op_wait (op_context_t *call)
{
    const options_t *options = &call->options;
    const entry_t *entry = call->place.entry;
    uint64_t version = entry ? entry_version (entry) : 0;
    uint64_t wait = options->given & OPT_wait && options->wait < WIRE_WAIT_MAX ? options->wait
                                                                               : WIRE_WAIT_MAX;
    if (!call_has_collections (call))
        return;
    uint64_t due = entry || !s_takes (call)
                       ? UINT64_MAX
                       : job_schedule_wait (call->storage, call->partition, call->request->map,
                                            call->request->key, call->moment.wall);
    bool has_ticket = options->given & OPT_ticket;
    if (has_ticket && options->given & OPT_release) {
        (void) tickets_remove (call);
        call_answer (call, ZGRID_NOTFOUND, value_nil (), version);
    } else if (!has_ticket && version != (options->given & OPT_ifversion ? options->ifversion : 0))
        call_answer (call, ZGRID_OK, s_count (entry), version);
    else if (due == 0)
        call_answer (call, ZGRID_OK, value_int (1), 0);
    else if (wait == 0 || options->given & OPT_detach || call->stale || !call->batch->before_count)
        call_answer (call, ZGRID_NOTFOUND, value_nil (), version);
    else if (s_park (call, wait, due)) {
        call->batch->parked++;
        call->parked = true;
    } else {
        call->storage->stats->busy++;
        call_refuse (call, ZGRID_BUSY, "too many clients are waiting at this member");
    }
}

//  ------------------------------------------------------------------------------------------------
//  Waking

static void
s_recheck (key_waiters_t *self, key_waiter_t *waiter, uint64_t now)
{
    if (waiter && now + S_RECHECK_MS < waiter->holder.timer.at)
        timer_heap_set (&self->timers, &waiter->holder.timer, now + S_RECHECK_MS);
}

void
key_waiters_wake (op_context_t *call, uint32_t added)
{
    key_waiters_t *self = &call->storage->waiters;
    waiter_queue_wake (self, s_queue_hash (call, true), UINT32_MAX);
    s_recheck (self, waiter_queue_wake (self, s_queue_hash (call, false), added), call->moment.now);
}

//  Moving a timer to the front only moves those before it, which have been checked already.
void
key_waiters_note_destruction (op_context_t *call, const partition_t *part)
{
    timer_heap_t *timers = &call->storage->waiters.timers;
    for (uint32_t at = 0; at < timers->count; at++) {
        key_waiter_t *waiter = (key_waiter_t *) timers->timers[at];
        if (waiter->part == part && waiter->version && bytes_equal (waiter->map, call->request->map))
            timer_heap_set (timers, &waiter->holder.timer, 0);
    }
}

void
key_waiters_reschedule (op_context_t *call)
{
    key_waiters_t *self = &call->storage->waiters;
    const waiter_queue_t *queue = (waiter_queue_t *) hash_table_find (&self->queues,
                                                                      s_queue_hash (call, false));
    key_waiter_t *waiter = queue ? s_first_taker (TAILQ_FIRST (&queue->waiters)) : NULL;
    if (waiter)
        timer_heap_set (&self->timers, &waiter->holder.timer, 0);
}

//  Writes the waiter's reply. Returns false if it should keep waiting.
static bool
s_write_reply (storage_t *storage, const key_waiter_t *waiter, uint64_t now, buf_t *out)
{
    uint64_t id = lock_waiters_id (waiter->envelope);
    if (waiter->part->role != ROLE_PRIMARY) {
        reply_moved (storage, id, waiter->part->id, out);
        return true;
    }
    const map_t *map = map_find (storage, waiter->map);
    const store_t *store = map ? map_store (map, (uint32_t) (waiter->part - storage->partitions)) : NULL;
    const entry_t *entry =
        store ? store_find (store, hash_key (&storage->secret, waiter->key), waiter->key).entry : NULL;
    uint64_t version = entry ? entry_version (entry) : 0;
    if (waiter->has_ticket ? ticket_is_called (waiter->holder.ticket) : version != waiter->version)
        wire_reply (out, id, ZGRID_OK, s_count (entry), version, NULL);
    else if (replica_reads_locally (storage, waiter->part, now))
        wire_reply (out, id, ZGRID_NOTFOUND, value_nil (), version, NULL);
    else // Another member may have become the primary and accepted jobs
        wire_reply_error (out, id, ZGRID_TRYAGAIN, NULL);
    return version != waiter->version || !waiter->queue || now >= waiter->until;
}

static void
s_answer (storage_t *storage, ticket_holder_t *holder, uint64_t now)
{
    key_waiter_t *waiter = (key_waiter_t *) holder;
    key_waiters_t *self = &storage->waiters;
    buf_t *body = &storage->cluster.body;
    buf_reset (body);
    wire_begin (body);
    uint64_t due = !waiter->takes || !waiter->queue || waiter->part->role != ROLE_PRIMARY
                       ? UINT64_MAX
                       : job_schedule_wait (storage, waiter->part, waiter->map, waiter->key,
                                            now + storage->wall_offset);
    if (due == 0)
        wire_reply (body, lock_waiters_id (waiter->envelope), ZGRID_OK, value_int (1), 0, NULL);
    else if (!s_write_reply (storage, waiter, now, body)) {
        timer_heap_set (&self->timers, &waiter->holder.timer, now + sooner (due, waiter->until - now));
        if (!waiter->takes && !waiter->has_version && waiter == TAILQ_FIRST (&waiter->queue->waiters))
            s_recheck (self, s_first_taker (waiter), now);
        return;
    }
    bytes_t before[LOCK_WAITERS_FRAMES_MAX], frame = buf_bytes (body);
    size_t count = lock_waiters_before (waiter->envelope, before);
    if (body->failed)
        storage->stats->dropped++;
    else
        storage->cluster.port.release (storage->cluster.port.arg, lock_waiters_tag (waiter->envelope), before,
                                       count, &frame, 1, 1);
    s_recheck (self, waiter_queue_leave (self, waiter), now);
    tickets_detach (storage, holder, now);
    s_remove (self, waiter);
}

//  Removing a timer moves others in the heap, so a pass can miss some. The next waiter of a key checks for an
//  element, in case the dropped one had been woken for it.
void
key_waiters_drop (storage_t *storage, key_waiters_fn *answers, void *arg)
{
    key_waiters_t *self = &storage->waiters;
    for (bool has_dropped = true; has_dropped;) {
        has_dropped = false;
        for (uint32_t at = self->timers.count; at-- > 0;) {
            key_waiter_t *waiter = (key_waiter_t *) self->timers.timers[at];
            if (!answers (arg, waiter->envelope, waiter->map))
                continue;
            s_recheck (self, waiter_queue_leave (self, waiter), 0);
            tickets_detach (storage, &waiter->holder, 0);
            s_remove (self, waiter);
            has_dropped = true;
        }
    }
}

//  Moving a timer to the front only moves those before it, which have been checked already.
static void
s_wake_moved (key_waiters_t *self)
{
    for (uint32_t at = 0; at < self->timers.count; at++)
        if (((const key_waiter_t *) self->timers.timers[at])->part->role != ROLE_PRIMARY)
            timer_heap_set (&self->timers, self->timers.timers[at], 0);
}

uint64_t
key_waiters_answer (storage_t *storage, uint64_t now)
{
    key_waiters_t *self = &storage->waiters;
    const view_t *view = storage->cluster.view;
    if (self->timers.count == 0 && storage->tickets.lines.count == 0)
        return UINT64_MAX;
    tickets_turn (storage, now, s_answer);
    if (view && view->version != self->view)
        s_wake_moved (self);
    self->view = view ? view->version : 0;
    while (self->timers.count && self->timers.timers[0]->at <= now)
        s_answer (storage, (ticket_holder_t *) self->timers.timers[0], now);
    return sooner (self->timers.count ? self->timers.timers[0]->at - now : UINT64_MAX,
                   tickets_next_turn (&storage->tickets, now));
}
