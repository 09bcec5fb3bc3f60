//  cluster.h: reads the reply to CLUSTER.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_CLUSTER_H_INCLUDED
#define ZGRID_CLUSTER_H_INCLUDED

#include "cluster/view/view.h"
#include "cmd/zgrid/command_line/tool.h"


//  Requests the cluster's state: a map; doc/reference/protocol.md has the names. NULL: reported, and *code is
//  the exit code. The caller owns it. A starting member does not know its cluster yet, so this waits for it
//  up to the client's timeout.
json_t *
    cluster_read (tool_t *self, int *code);

//  Like cluster_read, but also accepts the reply of a starting member, which has no members, partitions or
//  health, but only `ready`, `safe` and `findings`.
json_t *
    cluster_read_findings (tool_t *self, int *code);

//  Like cluster_read with another client, for a part of it ("moves", "plan"; NULL: all). NULL, and the
//  status, without a reply; prints nothing.
json_t *
    cluster_fetch (zgrid_client_t *client, const char *map, const char *part, int *status);

//  Like cluster_read and cluster_fetch, but a node that has left the cluster passes the request on to a
//  member. Its own reply is out of date.
json_t *
    cluster_read_current (tool_t *self, int *code);
json_t *
    cluster_fetch_current (zgrid_client_t *client, const char *map, int *status);

//  Returns a key for each partition, to select it in requests, or NULL if out of memory. The caller frees it.
typedef char partition_key_t[12];
partition_key_t *
cluster_partition_keys (uint32_t partitions);

//  map_list.c: all maps of a reply to CLUSTER, declared or not: their names, settings and sizes. The
//  caller owns it. If a member did not answer, sizes are left out, undeclared maps may be missing, and
//  *complete (which may be NULL) is false.
json_t *
    map_list (const tool_t *tool, json_t *tree, bool *complete);

//  map_list.c: adds up the entries that the members have evicted from a map. False if one did not answer.
[[nodiscard]] bool
map_count_evictions (const tool_t *tool, json_t *tree, const char *map, uint64_t *count);

//  True for the maps that zgrid keeps for itself, which lists leave out unless --all is given.
bool
map_is_internal (zgrid_bytes_t name);

//  A setting of a map in that reply, by its number in map_setting.def.
uint64_t
    map_setting_value (json_t *map, unsigned number);

//  All settings of such a map, without its name.
map_settings_t
map_settings_of (json_t *map);

//  Sends an operator's request: an array of words. Returns ZGRID_OK, and the reply's text in `entry`; or
//  another status for tool_fail.
int
    cluster_order (tool_t *self, const char *const *words, size_t count, zgrid_entry_t *entry);

//  Sends an operator's request and prints the result. Returns an exit code.
int
    cluster_carry_out (tool_t *self, const char *const *words, size_t count);

//  Prints why a request was refused. Returns the exit code.
int
    cluster_refused (const tool_t *self, int status, const zgrid_entry_t *entry);

//  The map `health`, or an empty map: never NULL for the functions below.
json_t *
    cluster_health (json_t *tree);

//  True if the reply lists a finding with this name (finding.def).
bool
    cluster_has_finding (json_t *tree, const char *name);

//  A member of a map with the expected type; 0, false, "" or "-" if it is missing.
json_int_t
    cluster_number (json_t *map, const char *name);
bool
    cluster_flag (json_t *map, const char *name);
const char *
    cluster_text (json_t *map, const char *name);
const char *
cluster_text_at (json_t *array, size_t index);

//  Returns the release of a member, or "unknown" if it has not reported one yet.
const char *
    upgrade_release (json_t *member);

//  True if strings in the encoding of data/old_formats/old_hash.h still count as hashes in that cluster.
bool
cluster_has_old_hashes (json_t *tree);

//  Waits until the cluster has converted its old data after an upgrade or a restore. If that takes too long,
//  it says so and returns, because the cluster is fully usable meanwhile.
void
cluster_await_conversion (tool_t *self);

//  Shows the progress of migrations until the process is ended (moves.c).
int
    moves_watch (tool_t *self, uint64_t wait_ms);

//  Names the members that have saved a replica for an operator to review, on stderr (verify.c).
//  If `member` is not NULL, it names only that one, but also for unconfirmed writes.
void
verify_warn_about_saved_replicas (const tool_t *tool, const char *member);

//  Returns false if the other members do not hear from this one. A slow member is SUSPECT, but still answers.
bool
cluster_member_responds (json_t *member);

#endif
