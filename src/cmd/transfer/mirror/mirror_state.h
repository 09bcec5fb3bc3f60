//  mirror_state: what a mirror keeps in its target, which `zgrid promote` reads too.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_STATE_H_INCLUDED
#define ZGRID_MIRROR_STATE_H_INCLUDED

#include <jansson.h>

#include "cmd/transfer/target.h"

//  The map in the target that has a cursor and a lock for each mirrored map, under that map's name.
#define MIRROR_STATE_MAP WIRE_MIRROR_MAP
//  Precedes a map's cursor while its copy lacks keys, or may have parts of transactions.
#define MIRROR_COPYING "copying "
//  Stands in for the cursor of a map that the source has just created. Its entries arrive in one batch with
//  the rest of their transactions, so the target is whole both before and after that.
#define MIRROR_NEW "new"
//  Replaces a map's cursor once the target has taken over, which stops every mirror of that map.
//  Further words follow (mirror_finish.c).
#define MIRROR_FINISHED "finished"
#define MIRROR_LEASE_MS 3000 // Of the lock

static inline bool
mirror_is_finished_mark (zgrid_bytes_t cursor)
{
    bytes_t text = bytes_of (cursor.data, cursor.size);
    return bytes_strip_prefix (&text, MIRROR_FINISHED);
}

//  Returns true if the map has that mark. An error counts as false.
bool
mirror_state_has_taken_over (copy_target_t *target, const char *map);

//  The key of a cursor is its map's name. All other keys start with 0xff and contain a zero byte.
static inline bool
mirror_state_is_cursor (bytes_t key)
{
    return !(key.size && *key.data == 0xff && memchr (key.data, 0, key.size));
}

//  The key of a record about a map is a prefix (0xff, four letters, 0), the map, and 0.
constexpr size_t MIRROR_PREFIX_SIZE = 6;
typedef char mirror_record_key_t[MIRROR_PREFIX_SIZE + TARGET_MAP_MAX];

bytes_t
mirror_record_key (mirror_record_key_t room, const char prefix[MIRROR_PREFIX_SIZE], const char *map);

//  Returns the map in such a key, or NULL if the key has another prefix. The result points into the key.
const char *
mirror_record_map (bytes_t key, const char prefix[MIRROR_PREFIX_SIZE]);

//  The options for a watch that resumes at a saved cursor, or that begins with a snapshot if it is empty.
zgrid_watch_options_t
mirror_watch_options (const char *saved);

//  Returns true for ZGRID_OK. Otherwise it records the failure of the last request on MIRROR_STATE_MAP.
[[nodiscard]] bool
mirror_state_check (copy_target_t *target, int status);

//  Records that someone else has changed the map's cursor. Returns false.
bool
mirror_state_fail_changed (copy_target_t *target, const char *map);

//  Returns the target's reply to HELLO, which the caller owns, or NULL after an error.
json_t *
mirror_state_hello (copy_target_t *target);

//  Returns true if a field of that reply, such as "mirrored", lists the map.
bool
mirror_state_lists (json_t *hello, const char *field, const char *map);

//  Makes the target reject other writers of a map, and waits until all partitions do. Fails with
//  ZGRID_MISMATCH if the map's cursor has another version, as it has after a promotion.
[[nodiscard]] bool
mirror_state_guard (copy_target_t *target, const char *map, uint64_t cursor_version);

//  Makes the target accept them again, and waits likewise.
[[nodiscard]] bool
mirror_state_release (copy_target_t *target, const char *map);

//  A transaction in the target. Initialize with zeros.
typedef struct {
    buf_t conditions, records;
    uint32_t condition_count, record_count;
} mirror_transaction_t;

void
mirror_transaction_require (mirror_transaction_t *self, const char *map, bytes_t key, uint64_t version);

//  Adds a PUT, or a DEL if `value` is NULL.
void
mirror_transaction_write (mirror_transaction_t *self, const char *map, bytes_t key, const bytes_t *value,
                          const options_t *options);

//  Returns the status. The client has the reason for a failure.
[[nodiscard]] int
mirror_transaction_commit (const mirror_transaction_t *self, zgrid_client_t *client);

//  Commits a transaction whose conditions are the versions of cursors, and records any failure.
[[nodiscard]] bool
mirror_transaction_commit_at_cursors (const mirror_transaction_t *self, copy_target_t *target);

void
mirror_transaction_clear (mirror_transaction_t *self);

#endif
