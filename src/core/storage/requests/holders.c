//  holders: see holders.h.
//  SPDX-License-Identifier: MPL-2.0
#include "holders.h"

_Static_assert(CELL_locks_idle_s == CELL_kept_idle_s && CELL_locks_idle_s == CELL_lapses_idle_s,
               "the three tables must begin with the same columns");

holder_t
holders_identify (const op_context_t *call, origin_room_t *room)
{
    holder_t holder = { .acquired = 0 };
    bytes_t claimed = call->options.given & OPT_origin ? call->options.origin : bytes_of (NULL, 0);
    if (call->batch->origin)
        holder.origin = call->batch->origin (call->batch->origin_arg, claimed, room);
    holder.acquired = holder.renewed = call->moment.now + call->storage->wall_offset;
    return holder;
}

holder_t
holders_renew (const op_context_t *call, const lock_t *lock, origin_room_t *room)
{
    holder_t holder = holder_load (lock->holder);
    if (!holder.origin.size)
        holder.origin = holders_identify (call, room).origin;
    holder.renewed = call->moment.now + call->storage->wall_offset;
    return holder;
}

void
holders_note_renewal (const op_context_t *call, lock_t *record)
{
    if (!record)
        return;
    origin_room_t room;
    const holder_t holder = holders_renew (call, record, &room);
    if (holder_is_known (&holder)) // Without memory, the owner stays unknown until its next renewal
        (void) locks_set_holder (&call->partition->locks, &record->holder, &holder);
}

void
holding_describe (holding_t *self, const storage_t *storage, const partition_t *part, const lock_t *lock)
{
    holder_t holder = holder_load (lock->holder);
    self->is_kept = keep_record_is_name (lock_map (lock));
    bytes_t map = bytes_after (lock_map (lock), self->is_kept ? 1 : 0);
    //  Another primary may have received renewals since this member last saw one.
    bool is_outdated = self->is_kept && !storage->cluster.alone
                       && holder.renewed < part->primary.since + storage->wall_offset;
    self->acquired = holder.acquired;
    self->renewed = is_outdated ? 0 : holder.renewed;
    self->tag = lock->key_size > HOLDERS_KEY_MAX ? hash_bytes (lock_key (lock)) >> 16 : 0;
    self->key_size = lock->key_size;
    self->map_size = (uint8_t) map.size;
    self->origin_size = (uint8_t) holder.origin.size;
    memcpy (self->map, map.data, map.size);
    memcpy (self->key, lock_key (lock).data, sooner (lock->key_size, HOLDERS_KEY_MAX));
    if (holder.origin.size)
        memcpy (self->origin, holder.origin.data, holder.origin.size);
}

//  Times are whole seconds, because a token can be computed from the millisecond in which it was granted.
void
holding_fill_cells (const holding_t *self, uint64_t wall, cell_t *cells)
{
    bytes_t origin = bytes_of (self->origin, self->origin_size);
    uint64_t now = wall / 1000, acquired = self->acquired / 1000, renewed = self->renewed / 1000;
    cells[CELL_locks_map].bytes = bytes_of (self->map, self->map_size);
    cells[CELL_locks_key].bytes = bytes_of (self->key, sooner (self->key_size, HOLDERS_KEY_MAX));
    cells[CELL_locks_key_size].number = self->key_size;
    cells[CELL_locks_tag].number = self->tag;
    cells[CELL_locks_user].bytes = origin_user (origin);
    cells[CELL_locks_address].bytes = origin_address (origin);
    cells[CELL_locks_acquired_at].number = acquired;
    cells[CELL_locks_renewed_at].number = renewed;
    cells[CELL_locks_age_s].number = acquired && now > acquired ? now - acquired : 0;
    cells[CELL_locks_idle_s].number = renewed && now > renewed ? now - renewed : 0;
}
