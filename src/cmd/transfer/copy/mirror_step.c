//  mirror_step: see mirror_step.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_step.h"

#include "protocol/wire.h"

static constexpr uint32_t S_FIELDS = 8;

enum { S_PRESENT = 1, S_QUEUE = 2, S_CONTINUED = 4, S_MORE = 8, S_LEASE = 16 };

void
mirror_step_add (buf_t *steps, const mirror_step_t *step)
{
    const copy_entry_t *entry = &step->entry;
    wire_add_array (steps, S_FIELDS);
    wire_add_uint (steps, (entry->present ? S_PRESENT : 0U) | (entry->is_queue ? S_QUEUE : 0U)
                              | (entry->continued ? S_CONTINUED : 0U) | (entry->more ? S_MORE : 0U)
                              | (step->is_lease ? S_LEASE : 0U));
    wire_add_uint (steps, entry->type);
    wire_add_bytes (steps, entry->key);
    wire_add_bytes (steps, entry->value);
    wire_add_uint (steps, entry->commands);
    wire_add_uint (steps, entry->expires_at);
    wire_add_uint (steps, entry->if_version);
    wire_add_uint (steps, entry->version);
}

void
mirror_step_add_split (buf_t *steps, const copy_entry_t *entry, uint64_t bytes_max)
{
    mirror_step_t step = { .entry = *entry };
    copy_entry_t *piece = &step.entry;
    if (entry->commands) {
        mp_reader_t reader = mp_of (entry->value);
        piece->commands = 0;
        piece->value.size = 0;
        for (bytes_t command; !mp_at_end (&reader) && mp_raw (&reader, &command); piece->commands++) {
            if (piece->commands == MIRROR_STEP_COMMANDS
                || (piece->commands && piece->value.size + command.size > bytes_max)) {
                mirror_step_add (steps, &step);
                piece->if_version = MIRROR_CHAINED;
                piece->commands = 0;
                piece->value = bytes_of (command.data, 0);
            }
            piece->value.size += command.size;
        }
    }
    mirror_step_add (steps, &step);
}

bool
mirror_step_next (bytes_t *steps, mirror_step_t *step)
{
    if (steps->size == 0)
        return false;
    mp_reader_t reader = mp_of (*steps);
    copy_entry_t entry = { .present = false };
    uint32_t fields;
    uint64_t flags, type, commands;
    if (!mp_array (&reader, &fields) || fields != S_FIELDS || !mp_uint (&reader, &flags)
        || !mp_uint (&reader, &type) || type >= COPY_TYPES || !mp_bytes (&reader, &entry.key)
        || !mp_bytes (&reader, &entry.value) || !mp_uint (&reader, &commands)
        || commands > MIRROR_STEP_COMMANDS || !mp_uint (&reader, &entry.expires_at)
        || !mp_uint (&reader, &entry.if_version) || !mp_uint (&reader, &entry.version))
        return false;
    entry.present = flags & S_PRESENT;
    entry.is_queue = flags & S_QUEUE;
    entry.continued = flags & S_CONTINUED;
    entry.more = flags & S_MORE;
    entry.type = (copy_type_t) type;
    entry.commands = (uint32_t) commands;
    *step = (mirror_step_t) { entry, flags & S_LEASE };
    *steps = bytes_of (reader.at, (size_t) (reader.end - reader.at));
    return true;
}
