//  watch_lag: see watch_lag.h.
//  SPDX-License-Identifier: MPL-2.0
#include "watch_lag.h"

#define S_SKIPPED_MAX 4096 // Changes of other keys that one measurement looks past

static uint64_t
s_age (const map_history_t *history, uint32_t number, uint64_t now)
{
    int64_t age = (int64_t) (now - history_record (history, number)->time);
    return age > 0 ? (uint64_t) age : 0;
}

void
watch_lag_add (watch_lag_t *self, const watch_lag_t *other)
{
    self->changes += other->changes;
    self->age_ms = other->age_ms > self->age_ms ? other->age_ms : self->age_ms;
    self->expiry = other->expiry > self->expiry ? other->expiry : self->expiry;
}

//  A cursor expires with its oldest unread change, even if the filter does not match that.
watch_lag_t
watch_lag_measure (const histories_t *histories, const watch_poll_t *poll, watch_lag_find_fn *find, void *arg,
                   uint64_t now)
{
    watch_lag_t lag = { 0 };
    const map_history_t *history, *oldest = NULL;
    uint32_t skipped = 0, next, oldest_next = 0;
    for (uint32_t at = 0; at < poll->count; at++) {
        watch_span_t span = watch_poll_span (poll, at);
        if (span.seq == 0 || !find (arg, span.partition, &history))
            continue;
        if (!history || !history_seek (history, watch_span_position (&span), &next)) {
            lag.expiry = WATCH_LAG_EXPIRED;
            next = 0;
        }
        if (!history || next == history->count)
            continue;
        if (!oldest || s_age (history, next, now) > s_age (oldest, oldest_next, now)) {
            oldest = history;
            oldest_next = next;
        }
        for (; next < history->count && skipped < S_SKIPPED_MAX; next++, skipped++)
            if (watch_filter_matches (&poll->filter,
                                      history_record_change (history_record (history, next)).key))
                break;
        if (next < history->count)
            watch_lag_add (&lag, &(watch_lag_t) { history->count - next, s_age (history, next, now), 0 });
    }
    if (oldest && lag.expiry < WATCH_LAG_EXPIRED) {
        uint64_t time = history_record (oldest, oldest_next)->time;
        lag.expiry = (uint8_t) sooner (histories_percent_since (histories, oldest, time),
                                       WATCH_LAG_EXPIRED - 1);
    }
    return lag;
}
