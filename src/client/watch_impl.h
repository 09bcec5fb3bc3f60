//  watch_impl: the internal functions of watches, and of the observers and tables that are built on them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_IMPL_H_INCLUDED
#define WATCH_IMPL_H_INCLUDED

#include "background.h"

#define WATCH_FOLLOW_MS 1500u // The heartbeat of tables and observers
#define WATCH_STALE_MS 3000u  // Well below 5 s, because a router notices a silent partition only later

//  The kind of a change to a hash in a watch with rows. Its value is a MessagePack map.
#define WATCH_CHANGE_ROWS (ZGRID_CHANGE_LEASE + 1)

//  Like zgrid_watch_start, but asks for whole commits, and for the rows of hashes if `rows` is true.
zgrid_watch_t *
watch_start_commits (zgrid_client_t *client, const char *map, const zgrid_watch_options_t *options,
                     bool rows);

//  Returns the positions in the last batch at which commits end, as numbers of changes before them.
const uint32_t *
watch_commit_ends (const zgrid_watch_t *self, size_t *count);

//  Asks without waiting until a batch proves that all writes before this call have been delivered. Each call
//  has a higher number than the last one. The callback may run within this call.
void
watch_request_sync (zgrid_watch_t *self, uint64_t number);

//  Returns the highest of those numbers for which the batches so far have that proof, or 0.
uint64_t
watch_completed_sync (const zgrid_watch_t *self);

//  Makes the watch retry every failure that is neither final nor an expired cursor. `work` is not owned.
void
watch_run_in_background (zgrid_watch_t *self, background_t *work);

//  Returns when the last reply was current, however late it was read, or 0 if there was none.
uint64_t
watch_confirmed_at (const zgrid_watch_t *self);

//  Returns true if that is more than WATCH_STALE_MS ago.
bool
watch_is_stale (const zgrid_watch_t *self);

zgrid_client_t *
watch_client (const zgrid_watch_t *self);
zgrid_client_t *
observer_client (const zgrid_observer_t *self);

//  Returns true if the watch's last request is overdue, or has failed and is being repeated.
bool
watch_is_failing (const zgrid_watch_t *self);

//  Returns true if the last reply says that every partition has answered.
bool
watch_is_reachable (const zgrid_watch_t *self);

//  Makes later requests wait so briefly that watch_is_failing shows an outage within 5 s.
void
watch_shorten_heartbeat (zgrid_watch_t *self);

//  Finds and logs the reason why an observer is stale, as zgrid_observer_next does while it waits.
void
observer_check (zgrid_observer_t *self);

//  Returns true once the servers have accepted the observer.
bool
observer_has_started (const zgrid_observer_t *self);

//  Returns true if this result of the last zgrid_observer_next is final.
bool
observer_has_failed (const zgrid_observer_t *self, int status);

//  The two halves of zgrid_table_sync. The first returns a number for the second, which does not wait.
uint64_t
table_begin_sync (zgrid_table_t *self);
int
table_sync_status (const zgrid_table_t *self, uint64_t number);

//  Changes the limits, where 0 means the default. The table fails if it already exceeds them.
void
table_set_limits (zgrid_table_t *self, uint64_t max_entries, uint64_t max_bytes);

//  Returns true if the table is stale for another reason than an outage, and is still trying.
bool
table_is_blocked (const zgrid_table_t *self);

#endif
