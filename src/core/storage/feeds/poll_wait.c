//  poll_wait: see poll_wait.h.
//  SPDX-License-Identifier: MPL-2.0
#include "poll_wait.h"

#include "capture_impl.h"

#define S_REFRESH_SHARE 4 // Cursors are refreshed whenever this share of the history has been replaced
#define S_REFRESH_MS 50
#define S_REFRESH_POLL_MS 4 // Each parked poll adds this delay, which limits the CPU time for refreshes
#define S_WHOLE_KEY SIZE_MAX

//  How many polls watch a prefix of this length, or S_WHOLE_KEY.
typedef struct {
    size_t length, polls;
} filter_use_t;

typedef struct {
    size_t length, count;
    watch_span_t spans[];
} waiting_poll_t;

static filter_use_t *
s_filters (const storage_t *self, size_t *count)
{
    *count = self->capture->filters.size / sizeof (filter_use_t);
    return (void *) self->capture->filters.data;
}

static uint64_t
s_topic (const storage_t *self, bytes_t map, bytes_t key, size_t length)
{
    return parking_key_topic (self, map, bytes_of (key.data, sooner (length, key.size)))
           + (length == S_WHOLE_KEY ? 1 : 2);
}

//  No visible change has matched a waiting poll, so it skips them all. That saves reading them, and keeps a
//  watcher of quiet keys from expiring while other keys fill the history.
static void
s_skip_changes (storage_t *self, wait_line_t *line, parked_t *parked, unsigned reason, uint64_t now)
{
    waiting_poll_t *poll = (void *) parked->state;
    size_t count;
    filter_use_t *use = s_filters (self, &count);
    (void) line, (void) reason, (void) now;
    while (use->length != poll->length)
        use++;
    use->polls--;
    for (watch_span_t *span = poll->spans; span < poll->spans + poll->count; span++) {
        uint32_t local = span->partition / self->config.actors;
        const partition_t *part = &self->partitions[local];
        map_history_t *history = histories_find (&self->histories, parked->map, local);
        uint64_t visible = LEFT_OUT (watch_committed) ? part->sequence : replica_visible (self, part);
        if (!history || history->floor.seq > visible)
            continue;
        watch_span_advance (span, history_position (history, history_count_upto (history, visible)));
        history->newest_cursor = part->sequence;
    }
}

static const wait_rules_t s_rules = { WAIT_CHANGES, .on_leave = s_skip_changes };

//  Also forgets the lengths that are no longer in use. Returns NULL if out of memory.
static filter_use_t *
s_use_filter (storage_t *self, size_t length)
{
    buf_t *filters = &self->capture->filters;
    bool has_room = buf_reserve (filters, sizeof (filter_use_t));
    filters->failed = false;
    if (!has_room)
        return NULL;
    size_t count, kept = 0;
    filter_use_t *all = s_filters (self, &count), found = { length, 0 };
    for (size_t at = 0; at < count; at++) {
        if (all[at].length == length)
            found = all[at];
        else if (all[at].polls)
            all[kept++] = all[at];
    }
    all[kept] = found;
    filters->size = (kept + 1) * sizeof found;
    return &all[kept];
}

void
poll_wait_begin (op_context_t *call, const watch_poll_t *request)
{
    size_t length = request->filter.scope == WATCH_KEY ? S_WHOLE_KEY : request->filter.key.size;
    size_t spans = request->count * sizeof (watch_span_t);
    const wait_for_t wait = { &s_rules,
                              s_topic (call->storage, call->request->map, request->filter.key, length),
                              call->options.wait, sizeof (waiting_poll_t) + spans };
    filter_use_t *use = s_use_filter (call->storage, length);
    parked_t *parked = use ? call_wait (call, &wait) : NULL;
    if (!parked) {
        call_refuse_wait (call);
        return;
    }
    waiting_poll_t *poll = (void *) parked->state;
    *poll = (waiting_poll_t) { length, request->count };
    for (uint32_t at = 0; at < request->count; at++)
        poll->spans[at] = watch_poll_span (request, at);
    use->polls++;
}

const watch_span_t *
poll_wait_spans (const parked_t *parked)
{
    const waiting_poll_t *poll = (const void *) parked->state;
    return poll->spans;
}

void
poll_wait_wake_key (storage_t *self, bytes_t map, bytes_t key)
{
    size_t count;
    const filter_use_t *all = s_filters (self, &count);
    for (size_t at = 0; at < count; at++) {
        if (!all[at].polls || (all[at].length > key.size && all[at].length != S_WHOLE_KEY))
            continue;
        uint64_t topic = s_topic (self, map, key, all[at].length);
        for (const wait_line_t *line; (line = parking_find_line (self, &s_rules, topic));)
            parking_dismiss (self, TAILQ_FIRST (&line->requests), self->cluster.now);
    }
}

void
poll_wait_wake (storage_t *self, uint64_t until)
{
    parked_t *parked = self->waiting[WAIT_CHANGES] ? parking_first (self, NULL) : NULL;
    for (; parked; parked = TAILQ_NEXT (parked, in_partition))
        if (parked->until <= until)
            parking_dismiss (self, parked, self->cluster.now);
}

//  If the whole history is replaced even within the delay, the polls stay parked, because they could expire
//  on their way back.
uint64_t
poll_wait_refresh (storage_t *self, uint64_t now)
{
    uint64_t appended = self->histories.appended - self->capture->refresh.appended,
             due = self->capture->refresh.due;
    if (!due && appended <= self->histories.limit / S_REFRESH_SHARE)
        return UINT64_MAX;
    if (now < due)
        return due - now;
    self->capture->refresh.appended = self->histories.appended;
    if (due && appended < self->histories.limit) {
        self->capture->refresh.due = 0;
        poll_wait_wake (self, UINT64_MAX);
        return UINT64_MAX;
    }
    self->capture->refresh.due = now + S_REFRESH_MS
                                 + (uint64_t) self->waiting[WAIT_CHANGES] * S_REFRESH_POLL_MS;
    return self->capture->refresh.due - now;
}

void
poll_wait_close (storage_t *self)
{
    buf_clear (&self->capture->filters);
}
