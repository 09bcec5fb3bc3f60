//  mirror_impl: the state of a mirror's thread, for the files that implement mirror_session.h.
//  A function that returns false has recorded the reason in the session's error, unless the mirror is
//  stopping.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_MIRROR_IMPL_H_INCLUDED
#define ZGRID_MIRROR_IMPL_H_INCLUDED

#include <pthread.h>
#include <stdatomic.h>

#include "cmd/transfer/copy/mirror_cut.h"
#include "cmd/transfer/copy/mirror_plan.h"
#include "host/clocks.h"
#include "mirror_commit.h"
#include "mirror_session.h"
#include "mirror_state.h"

//  Of the changes and collections that wait for the rest of their transactions.
constexpr uint64_t MIRROR_HELD_MAX = 512U << 20;

typedef enum {
    MIRROR_WAITING,   // It has no watch
    MIRROR_ARRIVING,  // It is new and its changes are held, but the target does not know of it yet
    MIRROR_STREAMING, // Its snapshot is written as it arrives
    MIRROR_JOINING,   // Its changes are held, and the target may have some that have not arrived yet
    MIRROR_FOLLOWING
} mirror_phase_t;

typedef struct {
    struct mirror_session *session;
    uint32_t number;
    char name[TARGET_MAP_MAX];
    bool is_checked;
    bool is_late;        // It was discovered while the thread was running, and is empty in the target
    uint64_t extra_keys; // Counted by the check
    mirror_phase_t phase;
    zgrid_watch_t *watch;
    bool has_news;     // The watch may have a batch
    uint64_t heard_at; // When the last one arrived
    uint32_t held;     // Its changes in the session's cut
    //  The cursors have a terminating zero.
    buf_t saved, applied;
    bool is_incomplete; // The saved cursor must begin with MIRROR_COPYING
    bool is_new;        // The saved cursor must be MIRROR_NEW, and the snapshot is held like other changes
    bool had_copy;      // Before the present session
    uint64_t cursor_version, saved_at, verified_at;
    uint64_t token, finish_token;
    bool is_reserved; // This session has taken the lock
    bool wrote_without_lock;
    //  As of the beginning of the present batch: whether the map is part of it, whether its watch had caught
    //  up, and the cursor to save after it
    struct {
        bool is_part, was_current;
        buf_t cursor;
    } choice;
    //  For mirror_apply.c
    mirror_plan_t plan;
    copy_batch_t leases;
    copy_batch_t failed; // The keys whose commands the target has refused
    buf_t steps;
    struct mirror_read *reads;
    uint32_t read_count, read_room;
    key_index_t read_index;
    mirror_audit_t audit;
    bool has_reported_loss;
    mirror_status_t status;
    //  Shared with other threads
    atomic_bool is_finished;
    mirror_status_t published; // Under the session's mutex
} mirror_map_t;

struct mirror_session {
    const mirror_config_t *config;
    zgrid_client_t *source, *target_client;
    char source_id[MIRROR_ID_MAX];
    uint32_t source_partitions;
    bool divides_transactions; // The source's watches do, because of its format level
    bool has_warned_of_level;
    zgrid_pipeline_t *lookups;  // In the source
    zgrid_pipeline_t *renewals; // In the target
    copy_target_t target;
    copy_batch_t batch;
    mirror_cut_t cut;
    uint64_t read_bytes;
    bool is_overfull; // More than MIRROR_HELD_MAX is held
    size_t known;     // The maps that the thread has noticed
    uint64_t renewed_at, admits_at, audits_at;
    unsigned lease_doublings; // See mirror_locks.c
    copy_error_t error;
    //  Shared with other threads
    mirror_map_t *maps[MIRROR_MAPS_MAX];
    atomic_size_t count;
    _Atomic uint64_t stopped_at, wanted_discovery, finished_discovery;
    atomic_bool has_failed;
    pthread_mutex_t mutex;
    pthread_cond_t wants_discovery;
    pthread_t thread;
    bool is_started;
};

static inline bool
mirror_map_is_open (const mirror_map_t *self)
{
    return self->phase != MIRROR_WAITING && self->phase != MIRROR_ARRIVING;
}

static inline uint64_t
mirror_now (void)
{
    return clocks_ms (CLOCK_MONOTONIC);
}

//  mirror_locks.c ---------------------------------------------------------------------------------

//  Takes or renews a map's lock.
[[nodiscard]] bool
mirror_lock (mirror_map_t *map);
void
mirror_unlock (mirror_map_t *map);
void
mirror_unlock_all (mirror_session_t *session);

//  Renews all locks if that is due.
[[nodiscard]] bool
mirror_keep_locks (mirror_session_t *session);
//  The same for a map that is being written, as mirror_part_t needs it.
[[nodiscard]] bool
mirror_keep_lock_for_write (void *map);

//  Returns true if `zgrid mirror --finish` is running for the map.
bool
mirror_is_being_finished (mirror_map_t *map);

//  mirror_map.c -----------------------------------------------------------------------------------

//  A first copy gets a moment to end, because the target cannot be promoted before that.
bool
mirror_is_stopping (const mirror_session_t *session);

//  Connects to both clusters.
[[nodiscard]] bool
mirror_open_clusters (mirror_session_t *session);

void
mirror_map_publish (mirror_map_t *self);

[[nodiscard]] bool
mirror_map_check_source (mirror_map_t *self, int status);

//  Reads the saved cursor, and sets `is_finished` if the target has taken over while this mirror was
//  responsible.
[[nodiscard]] bool
mirror_map_load (mirror_map_t *self);

//  Checks that the map can be mirrored, without changing anything.
[[nodiscard]] bool
mirror_map_check (mirror_map_t *self, bool *removes_most);

//  Starts to hold the changes of a map that the source has just created. It does not involve the target.
[[nodiscard]] bool
mirror_map_watch_new (mirror_map_t *self);

//  Adds the map's part to the transaction that records its group. That fails if the map has taken over, and
//  gives it a cursor if it has none, so that `promote` finds every member of a group.
[[nodiscard]] bool
mirror_map_enroll (mirror_map_t *self, mirror_transaction_t *transaction);

//  Starts to follow the source, from the saved cursor or with a new copy. The map must be enrolled.
[[nodiscard]] bool
mirror_map_open (mirror_map_t *self);

//  Saves the applied cursor, or checks that the saved one is still there.
[[nodiscard]] bool
mirror_map_save (mirror_map_t *self);

//  Keeps the target from being promoted until the end of the next batch. The argument is a map.
[[nodiscard]] bool
mirror_map_mark_incomplete (void *map);

//  Ends that state after a batch.
[[nodiscard]] bool
mirror_map_mark_whole (mirror_map_t *self);

//  Replaces a cursor.
[[nodiscard]] bool
mirror_map_set_cursor (mirror_map_t *self, buf_t *cursor, bytes_t text);

//  Looks for keys that the target has lost, if that is due.
[[nodiscard]] bool
mirror_map_audit (mirror_map_t *self);

//  mirror_old_hashes.c ----------------------------------------------------------------------------

//  Valid for the changes that had arrived when it was initialized with zeros. The caller clears `elements`.
typedef struct {
    bool has_asked, source_has_them;
    buf_t elements;
} mirror_old_hashes_t;

//  Turns a string into a hash if the source treats it as one. The entry then points into the state. Fails for
//  a string that only the target would treat as a hash.
[[nodiscard]] bool
mirror_convert_old_hash (mirror_map_t *map, mirror_old_hashes_t *state, copy_entry_t *entry);

//  mirror_apply.c ---------------------------------------------------------------------------------

//  The target's `outcome`, with a map as its argument.
bool
mirror_apply_outcome (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome);

//  Writes changes to a map whose copy is incomplete, without regard for transactions.
[[nodiscard]] bool
mirror_apply_stream (mirror_map_t *map, const zgrid_change_t *changes, size_t count, uint64_t now);

//  Does the same with all changes in the session's cut, but does not remove them.
[[nodiscard]] bool
mirror_apply_stream_held (mirror_session_t *session);

//  Turns the chosen changes into steps. If it has had to read collections, they are not ready before another
//  round.
[[nodiscard]] bool
mirror_apply_prepare (mirror_session_t *session, bool *is_ready);

//  Commits those steps. It is not done if the target has refused commands, whose keys then have to be read.
[[nodiscard]] bool
mirror_apply_commit (mirror_session_t *session, bool *is_done);

//  Frees what was prepared for the chosen changes.
void
mirror_apply_forget (mirror_map_t *map);

#endif
