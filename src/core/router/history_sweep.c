//  history_sweep: see history_sweep.h.
//  SPDX-License-Identifier: MPL-2.0
#include "history_sweep.h"

#include "base/fault_rules.h"
#include "forward_impl.h"

#define S_RETRY_MS 5000

static void
s_stop (history_sweep_t *sweep, uint64_t due_at)
{
    buf_clear (&sweep->names);
    *sweep = (history_sweep_t) { .due_at = due_at };
}

//  A record_done_fn. A list may have been incomplete, so a source is asked again as long as histories end.
static void
s_poll_done (forward_t *self, void *owner, unsigned status, bytes_t names, refusal_t reason, const char *why,
             uint64_t now)
{
    history_sweep_t *sweep = owner;
    (void) self;
    (void) reason;
    (void) why;
    sweep->record = NULL;
    buf_reset (&sweep->names);
    if (status != ZGRID_OK)
        s_stop (sweep, now + S_RETRY_MS);
    else if (names.size == 0 || sweep->step == WATCH_SWEEP_END) {
        sweep->source += names.size == 0;
        sweep->step = WATCH_SWEEP_LIST;
    } else {
        buf_add (&sweep->names, names.data, names.size);
        sweep->checker = sweep->step == WATCH_SWEEP_LIST ? 0 : sweep->checker + 1;
        sweep->step = LEFT_OUT (history_sweep_all) ? WATCH_SWEEP_END : WATCH_SWEEP_CHECK;
    }
}

//  Returns the number of partitions if the target is the primary of none.
static uint32_t
s_first_partition (const forward_t *self, uint32_t target)
{
    uint32_t partition = 0;
    while (partition < self->view->partitions && self->owned[partition].target != target)
        partition++;
    return partition;
}

//  Returns the target of the next poll, or the number of targets if the sweep is complete.
static uint32_t
s_next_target (const forward_t *self, history_sweep_t *sweep)
{
    uint32_t none = self->view->partitions;
    if (sweep->step == WATCH_SWEEP_CHECK) {
        for (; sweep->checker < self->targets_count; sweep->checker++)
            if (sweep->checker != sweep->source && s_first_partition (self, sweep->checker) != none)
                return sweep->checker;
        sweep->step = WATCH_SWEEP_END;
    }
    while (sweep->source < self->targets_count
           && (self->targets[sweep->source].node != self->config.self
               || s_first_partition (self, sweep->source) == none))
        sweep->source++;
    return sweep->source;
}

//  Returns false if there is no room, or if a partition has no primary that could be asked.
static bool
s_send (forward_t *self, history_sweep_t *sweep, uint32_t target, uint64_t now)
{
    buf_t *value = &self->watchers.scratch;
    buf_reset (value);
    watch_poll_begin_sweep (value, sweep->step, buf_bytes (&sweep->names));
    for (uint32_t partition = 0; partition < self->view->partitions; partition++) {
        if (self->owned[partition].target >= TARGET_PENDING)
            return false;
        if (self->owned[partition].target == target)
            watch_poll_add_span (value, &(watch_span_t) { .partition = (uint16_t) partition }, 0);
    }
    const poll_request_t request = { .map = bytes_str (WIRE_INTENT_MAP),
                                     .value = buf_bytes (value),
                                     .partition = s_first_partition (self, target),
                                     .count = 1,
                                     .timeout = self->config.deadline,
                                     .done = s_poll_done,
                                     .owner = sweep };
    sweep->record = value->failed ? NULL : record_send_poll (self, &request, now);
    return sweep->record != NULL;
}

void
history_sweep_turn (forward_t *self, uint64_t now)
{
    history_sweep_t *sweep = &self->watchers.sweep;
    if (now < sweep->due_at || sweep->record)
        return;
    if (!sweep->due_at || !self->view) {
        s_stop (sweep, now + HISTORY_SWEEP_INTERVAL_MS);
        return;
    }
    if (sweep->step == WATCH_SWEEP_NONE || sweep->view_version != self->view->version) {
        s_stop (sweep, sweep->due_at);
        sweep->step = WATCH_SWEEP_LIST;
        sweep->view_version = self->view->version;
    }
    uint32_t target = s_next_target (self, sweep);
    if (target >= self->targets_count)
        s_stop (sweep, now + HISTORY_SWEEP_INTERVAL_MS);
    else if (!s_send (self, sweep, target, now))
        s_stop (sweep, now + S_RETRY_MS);
}

void
history_sweep_clear (forward_t *self)
{
    history_sweep_t *sweep = &self->watchers.sweep;
    if (sweep->record)
        record_end (self, sweep->record, 0);
    s_stop (sweep, 0);
}
