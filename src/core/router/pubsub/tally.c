//  tally: see tally.h.
//  SPDX-License-Identifier: MPL-2.0
#include "tally.h"

static constexpr uint64_t NATIVE_PATTERN = 'P'; // The kind of an entry with TALLY_NATIVE

void
tally_add_entry (buf_t *report, const tally_entry_t *entry)
{
    wire_add_uint (report, entry->scope == TALLY_NATIVE ? NATIVE_PATTERN : entry->kind);
    wire_add_bytes (report, entry->name);
    wire_add_uint (report, entry->count);
    wire_add_uint (report, entry->since_join);
    wire_add_uint (report, entry->before_join_age);
    wire_add_uint (report, entry->last_age);
}

bool
tally_next_entry (mp_reader_t *report, tally_entry_t *entry)
{
    uint64_t kind;
    if (!mp_uint (report, &kind)
        || (kind != TOPIC_CHANNEL && kind != TOPIC_PATTERN && kind != NATIVE_PATTERN))
        return false;
    entry->kind = kind == TOPIC_CHANNEL ? TOPIC_CHANNEL : TOPIC_PATTERN;
    entry->scope = kind == NATIVE_PATTERN ? TALLY_NATIVE : TALLY_ALL;
    return mp_bytes (report, &entry->name) && topic_name_valid (entry->name)
           && mp_uint (report, &entry->count) && mp_uint (report, &entry->since_join)
           && mp_uint (report, &entry->before_join_age) && mp_uint (report, &entry->last_age);
}

bool
tally_shows_loss (message_tally_t *self, uint64_t process, uint64_t count)
{
    bool is_lost = self->process == process && self->count != count;
    *self = (message_tally_t) { process, count };
    return is_lost;
}

bool
tally_shows_early_loss (const tally_entry_t *first, uint64_t received)
{
    //  If another member has joined since this one, nobody knows whether the earlier messages have all
    //  arrived, so they count as lost.
    return (received < first->since_join ? first->last_age : first->before_join_age) != 0;
}
