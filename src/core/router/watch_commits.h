//  watch_commits: connects a watcher's source of changes to its commit_gate, for the options `commits` and
//  `rows` (replication 17).
//  SPDX-License-Identifier: MPL-2.0
#ifndef WATCH_COMMITS_H_INCLUDED
#define WATCH_COMMITS_H_INCLUDED

#include "data/watches/commit_gate.h"
#include "watch_feed.h"

//  Initialize with zeros.
typedef struct {
    commit_gate_t *gate; // NULL: the watch does not deliver whole commits
    size_t bytes;        // What it has added to the watchers' memory
    uint64_t client;     // A hash of the route of the last request
    uint64_t sync;       // The option `sync` of the requests that the gate is catching up for, or 0
} watch_commits_t;

//  Makes the gate for a cursor, which may be new, or from a watch without these options. Returns false if out
//  of memory.
bool
watch_commits_open (forward_t *self, watch_commits_t *commits, watch_cursor_t *cursor, watch_resume_t *resume,
                    option_set_t options);
void
watch_commits_close (forward_t *self, watch_commits_t *commits);

//  A request without a wait makes the gate catch up, unless it continues one with the same option `sync`.
void
watch_commits_begin_request (forward_t *self, watch_commits_t *commits, bytes_t route,
                             const options_t *options, bool is_immediate);

//  Moves changes from the source to the gate until that has enough for a reply, and asks for the rounds that
//  it needs. Returns false if out of memory.
bool
watch_commits_fill (forward_t *self, watch_commits_t *commits, watch_source_t *source, uint64_t now);

//  True if there is a gate, and its ready changes fill a reply.
bool
watch_commits_are_enough (const watch_commits_t *commits, const watch_source_t *source);

//  Call this after taking the parts for a reply.
void
watch_commits_end_reply (forward_t *self, watch_commits_t *commits);

//  Appends the cursor after the parts that have been taken.
void
watch_commits_encode_cursor (const watch_commits_t *commits, const watch_source_t *source, buf_t *out);

#endif
