//  archive_changes: see archive_changes.h.
//  SPDX-License-Identifier: MPL-2.0
#include "archive_changes.h"

#define S_NUMBER sizeof (uint64_t)

void
archive_changes_add_time (buf_t *out, uint64_t time)
{
    const uint64_t item[] = { 0, time };
    buf_add (out, item, sizeof item);
}

static void
s_advance (archive_changes_t *self, size_t size)
{
    self->item = bytes_of (self->rest.data, size);
    self->rest = bytes_of (self->rest.data + size, self->rest.size - size);
}

bool
archive_changes_next (archive_changes_t *self)
{
    while (self->rest.size >= 2 * S_NUMBER && bytes_load8 (self->rest.data) == 0) {
        self->time = bytes_load8 (self->rest.data + S_NUMBER);
        s_advance (self, 2 * S_NUMBER);
    }
    log_entry_t entry;
    if (self->rest.size < S_NUMBER
        || !log_entry_open (bytes_of (self->rest.data + S_NUMBER, self->rest.size - S_NUMBER), &entry)
        || !log_entry_next (&entry, &self->change))
        return false;
    self->number = bytes_load8 (self->rest.data);
    s_advance (self, S_NUMBER + entry.entry.size);
    return true;
}
