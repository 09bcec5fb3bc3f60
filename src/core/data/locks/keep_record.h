//  keep_record: says who owns a kept entry (ADR 108). The records are stored in the lock table, so they are
//  replicated, moved and saved like locks, but under map names that no client can use.
//
//      owner:    map = KEEP_RECORD_MARK and the entry's map; key = the entry's key
//      replaced: map = KEEP_RECORD_MARK alone; key = the former owner's token (u64)
//
//  An owner's record is written in the same log entry as the value, so the entry is kept for as long as its
//  version equals the record's `seq`. Any other write therefore ends the keeping without knowing about it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef KEEP_RECORD_H_INCLUDED
#define KEEP_RECORD_H_INCLUDED

#include "lock.h"

#define KEEP_MAP_NAME_MAX 254
#define KEEP_STALL_GRACE_MS 1000 // For an owner to reconnect or resend after a stall

typedef struct {
    uint8_t bytes[1 + KEEP_MAP_NAME_MAX];
} keep_record_name_t;

//  Returns the name under which a map's records are stored. It points into `room`.
bytes_t
keep_record_name (bytes_t map, keep_record_name_t *room);

//  Returns the record of a key's last owner, or NULL. The entry may have been changed since.
lock_t *
keep_record_find (const locks_t *locks, bytes_t map, bytes_t key);

//  True if the key's entry, which has this version, is kept.
static inline bool
keep_record_covers (const locks_t *locks, bytes_t map, bytes_t key, uint64_t version)
{
    const lock_t *record = locks->lapses.count ? keep_record_find (locks, map, key) : NULL;
    return record && record->seq == version;
}

//  Sets when the record lapses. This is not replicated.
void
keep_record_extend (locks_t *locks, lock_t *record, uint64_t until);

//  Gives the record a whole TTL from now.
void
keep_record_renew (locks_t *locks, lock_t *record, uint64_t now);

//  Gives all records back the time that a stall has cost them. Each also gets a grace period, but only one
//  between two renewals, so that repeated stalls cannot preserve a dead owner's entry.
void
keep_record_add_stall (locks_t *locks, uint64_t lost_ms, uint64_t now);

//  Returns the record that lapses first, or NULL.
lock_t *
keep_record_next (const locks_t *locks);

//  The time from which the record may be removed. Its owner gets a whole TTL after an outage.
static inline uint64_t
keep_record_lapses_at (const locks_t *locks, const lock_t *record)
{
    uint64_t earliest = locks->served_since + record->ttl;
    return record->lease.at > earliest ? record->lease.at : earliest;
}

#endif
