//  keep_record: see keep_record.h.
//  SPDX-License-Identifier: MPL-2.0
#include "keep_record.h"

bytes_t
keep_record_name (bytes_t map, keep_record_name_t *room)
{
    room->bytes[0] = KEEP_RECORD_MARK;
    if (map.size)
        memcpy (room->bytes + 1, map.data, map.size);
    return bytes_of (room->bytes, 1 + map.size);
}

lock_t *
keep_record_find (const locks_t *locks, bytes_t map, bytes_t key)
{
    keep_record_name_t room;
    return map.size <= KEEP_MAP_NAME_MAX ? locks_find (locks, keep_record_name (map, &room), key) : NULL;
}

void
keep_record_extend (locks_t *locks, lock_t *record, uint64_t until)
{
    timer_heap_set (&locks->lapses, &record->lease, until);
}

void
keep_record_renew (locks_t *locks, lock_t *record, uint64_t now)
{
    record->had_grace = false;
    keep_record_extend (locks, record, now + record->ttl);
}

void
keep_record_add_stall (locks_t *locks, uint64_t lost_ms, uint64_t now)
{
    //  A postponed timer only moves toward the end of the heap, so walking backward visits each once.
    for (uint32_t at = locks->lapses.count; at-- > 0;) {
        lock_t *record = lock_timer_lock (locks->lapses.timers[at]);
        uint64_t grace = record->had_grace ? 0 : KEEP_STALL_GRACE_MS, whole = now + record->ttl;
        uint64_t until = keep_record_lapses_at (locks, record) + lost_ms + grace;
        //  Otherwise the owner has just renewed, and keeps its grace period for the next stall.
        if (until - grace < whole)
            record->had_grace = true;
        if (record->lease.at < whole)
            keep_record_extend (locks, record, until < whole ? until : whole);
    }
}

lock_t *
keep_record_next (const locks_t *locks)
{
    return locks->lapses.count ? lock_timer_lock (locks->lapses.timers[0]) : NULL;
}
