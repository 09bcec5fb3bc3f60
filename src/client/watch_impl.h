//  watch_impl: the internal functions of watches, and of the observers and tables that are built on them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_IMPL_H_INCLUDED
#define WATCH_IMPL_H_INCLUDED

#include "background.h"

#define WATCH_FOLLOW_MS 1500u // The heartbeat of tables and observers
#define WATCH_STALE_MS 3000u  // Well below 5 s, because a router notices a silent partition only later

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

//  Returns true if the last reply says that every partition has answered. Servers before release 0.6 never
//  say so.
bool
watch_is_reachable (const zgrid_watch_t *self);

//  Makes later requests wait so briefly that watch_is_failing shows an outage within 5 s.
void
watch_shorten_heartbeat (zgrid_watch_t *self);

//  Changes the limits, where 0 means the default. The table fails if it already exceeds them.
void
table_set_limits (zgrid_table_t *self, uint64_t max_entries, uint64_t max_bytes);

//  Returns true if the table is stale for another reason than an outage, and is still trying.
bool
table_is_blocked (const zgrid_table_t *self);

#endif
