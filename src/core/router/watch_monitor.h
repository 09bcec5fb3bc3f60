//  watch_monitor: follows the watches that clients read through a router, and asks the primaries how far each
//  one is behind (ADR 79). A watch's position is the cursor that its client has last sent.
//
//  A watch that is no longer read keeps falling behind until its client closes it or disconnects. It is
//  forgotten after a while even so, because a program may abandon a watch without closing it. That happens
//  sooner if the client does not use the option `checkpoints`, because such clients do not close watches.
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_MONITOR_H_INCLUDED
#define WATCH_MONITOR_H_INCLUDED

#include "forward.h"
#include "monitoring/statistics/stats_table.h"
#include "data/watches/watch_cursor.h"

#define WATCH_MONITOR_ROUND_MS 1000
#define WATCH_MONITOR_SILENT_MS 3600000
#define WATCH_MONITOR_UNCLOSED_MS 600000

typedef struct monitored_watch monitored_watch_t;

typedef struct {
    bytes_t route, map;
    watch_filter_t filter;
    bytes_t cursor; // Its text, which is far smaller than its spans. Empty while the watch is opened
    bool in_snapshot;
    bool can_close; // The client announces the end of a watch
} watch_progress_t;

//  A client has sent a request. *watch_p is NULL for a new watcher, and stays NULL if there is no room.
void
watch_monitor_note_request (forward_t *self, monitored_watch_t **watch_p, const watch_progress_t *progress,
                            uint64_t now);
//  A client has closed a watch. Any identical one of that client is listed again after its next request.
void
watch_monitor_note_close (forward_t *self, bytes_t route, bytes_t map, const watch_filter_t *filter,
                          uint64_t now);
//  These two accept NULL. `is_current` says that the reply has left no change unread, which saves a
//  measurement. After the second, the watch belongs to the monitor.
void
watch_monitor_note_reply (monitored_watch_t *watch, bytes_t cursor, bool is_current, uint64_t now);
void
watch_monitor_release (forward_t *self, monitored_watch_t *watch, uint64_t now);

//  Starts measurements, and forgets silent watches. Returns the milliseconds until the next call, or
//  UINT64_MAX if there are no watches.
uint64_t
watch_monitor_turn (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now);

//  Fills in the columns that identify a client. The texts must stay valid until the next call.
typedef void (watch_monitor_client_fn) (void *arg, bytes_t route, cell_t *cells);
//  Adds the rows of the table `watchers`. Returns false if out of memory.
bool
watch_monitor_report (const forward_t *self, watch_monitor_client_fn *describe, void *arg,
                      stats_table_t *table, uint64_t now);

void
watch_monitor_clear (forward_t *self);

#endif
