//  forward_large: decides when a large record is sent (ADR 112). It first waits until the memory for its body
//  has been touched.
//
//  The large records of a gateway also have a separate window. In the window that all its connections
//  share, one such record would stop the others. Without any window, large records would compete for the
//  network and the disk until they all time out. So they are sent in order of arrival, a few megabytes or one
//  at a time. gateway.memory limits how many can wait.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

#include "base/prefault.h"

#define S_BODY_MORE 1024 // Bytes that a body has beyond its record, at most

static forward_record_t **
s_records (const forward_t *self, size_t *count)
{
    *count = self->large.size / sizeof (forward_record_t *);
    return (forward_record_t **) (void *) self->large.data;
}

//  A record that waits for its own connection takes no room yet. The first of the others always fits.
static bool
s_fits (const forward_t *self, const forward_record_t *record)
{
    size_t count;
    forward_record_t **records = s_records (self, &count);
    uint64_t before = 0;
    for (size_t at = 0; at < count; at++) {
        if (records[at] == record)
            return before == 0 || before + record->elements_size <= self->config.window_bytes;
        before += records[at]->state == RECORD_WAITING ? 0 : records[at]->elements_size;
    }
    return true;
}

bool
large_count (forward_t *self, forward_record_t *record, bool in)
{
    self->large_count += in ? 1 : UINT32_MAX;
    if (self->large_count == 0)
        buf_clear (&self->prepared);
    if (record->group->client->route_size || record->group->step)
        return false;
    if (in) {
        buf_add (&self->large, &record, sizeof (forward_record_t *));
        self->large.failed = false; // A record that is missing from the list is sent at once
        return true;
    }
    size_t count, kept = 0;
    forward_record_t **records = s_records (self, &count);
    for (size_t at = 0; at < count; at++) {
        if (records[at] == record)
            continue;
        if (records[at]->awaits_window)
            timer_heap_set (&self->wakes, &records[at]->wake, 1); // It is due in the next turn
        records[kept++] = records[at];
    }
    self->large.size = kept * sizeof (forward_record_t *);
    return true;
}

//  Takes the next step in preparing memory for the record's body. Returns true if no further one is needed.
static bool
s_prepare_body (forward_t *self, const forward_record_t *record)
{
    size_t size = record->elements_size + record->pairs_size + S_BODY_MORE;
    return size < PREFAULT_MIN || prefault_buffer (&self->prepared, size, size);
}

uint64_t
large_delay (forward_t *self, forward_record_t *record, uint64_t now)
{
    record->awaits_window = record->last_attempt == ATTEMPT_NONE && !s_fits (self, record);
    if (!record->awaits_window)
        return s_prepare_body (self, record) ? 0 : now + 1;
    record->is_behind = record->is_pipelined && !record->keeps_deadline;
    return record->deadline;
}

void
large_use_prepared (forward_t *self)
{
    if (!self->prepared.size)
        return;
    buf_clear (&self->body);
    self->body = self->prepared;
    self->prepared = (buf_t) BUF_INIT;
}
