//  restore.h: what the restore of a whole cluster and the restore of one map share.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_RESTORE_H_INCLUDED
#define ZGRID_RESTORE_H_INCLUDED

#include "cmd/transfer/evictions.h"
#include "archive.h"

//  What is known about a restore. With --map, everything refers to that map only.
typedef struct {
    const char *directory;
    const archive_manifest_t *manifest;
    bool merge, allows_eviction, is_confirmed; // --merge, --allow-eviction and --yes
    json_t *cluster;  // The reply to CLUSTER before the restore
    json_t *settings; // With --map, the settings that the map will have, or NULL for the defaults
    bytes_t order;    // With --map, the request that declares the map, if the cluster needs it
    json_t *hidden;   // The maps for restore_is_hidden, each with the number of entries that are left out
    bool idles;       // A map deletes idle entries, so entries may disappear during the restore
    bool evicts_volatile; // A map has the policy volatile-lru
    uint64_t value_max; // Of the cluster
    evictions_t evictions;
    bool omits_hidden; // Entries in `hidden` are left out
} restore_plan_t;

//  restore_plan.c: verifies the backup, and checks that the cluster can take it. It changes nothing,
//  and returns an exit code. The caller sets the first five fields, and clears the plan afterward.
int
restore_check (tool_t *tool, restore_plan_t *plan);
void
restore_plan_clear (restore_plan_t *plan);

//  True for the entries that a map had before it was declared AP. An AP map cannot hold them, so they are
//  left out. `map` may be a companion, and `from_ap_file` says whether they are in the backup's AP file.
bool
restore_is_hidden (const restore_plan_t *plan, bytes_t map, bool from_ap_file);

//  Says what has to change before a restore that failed with this status can succeed. The text is to be
//  followed by "rerun this command".
const char *
restore_remedy (int status);

//  Prints the result, and returns the exit code. `kept` counts the entries that --merge left as they were.
int
restore_sum_up (const tool_t *tool, const restore_plan_t *plan, uint64_t entries, uint64_t kept,
                double seconds);

//  restore_map.c: restores the map named by --map while the cluster serves. Returns an exit code.
int
restore_map (tool_t *tool, restore_plan_t *plan);

#endif
