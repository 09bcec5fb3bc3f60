//  sim_sides: the optional workloads of a schedule. Include sim.h, which declares the types that they use.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_SIDES_H_INCLUDED
#define SIM_SIDES_H_INCLUDED

//  ------------------------------------------------------------------------------------------------
//  A cache at the members' limits (sim_full.c), if the plan has one

void
    full_side_plan (sim_t *sim);
//  These two give a new storage actor the budgets that it shares with the others, and then its limits.
void
    full_side_configure (process_t *process, storage_config_t *config);
void
    full_side_start_actor (actor_t *actor);
void
    full_side_start (sim_t *sim);
//  This stands in for the messages from the storage actors to their beacon.
void
    full_side_report_sizes (process_t *process);
bool
    full_side_settled (sim_t *sim, char *why, size_t size);

//  ------------------------------------------------------------------------------------------------
//  A map in ap mode (sim_ap.c), if the plan has one

typedef struct ap_side ap_side_t;

void
    ap_side_start (sim_t *sim);
void
    ap_side_destroy (sim_t *sim);
event_fn ap_side_on_reply;
//  True once every storage actor knows the map's mode.
bool
    ap_side_is_served (const sim_t *sim);
//  Reads a key from the process's own replica. The reply points into `out`.
bool
    ap_side_read (const process_t *process, bytes_t key, buf_t *out, reply_t *reply);
//  All copies of it are equal. why: what is missing.
bool
    ap_side_is_replicated (sim_t *sim, char *why, size_t size);
//  The same, and no repeated write is in transit.
bool
    ap_side_settled (sim_t *sim, char *why, size_t size);
//  Then: nothing was invented, nothing deleted is back, nothing is lost that a living member wrote.
void
    ap_side_check (sim_t *sim);

#define SIM_AP_MAP "anywhere"
#define SIM_AP_KEYS 6

//  An entry of that map in a backup.
typedef struct {
    char key[16], value[24];
    uint64_t version; // 0: there is none
    uint32_t process; // That has acknowledged its restoring; SIM_NOBODY: not known
} saved_ap_t;

//  Reads the entries, as `zgrid backup` does.
void
    ap_side_save (sim_t *sim, saved_ap_t saved[SIM_AP_KEYS]);
//  Orders the map's mode. True: the newest view has it.
bool
    ap_side_declare (sim_t *sim);
//  Every copy has these entries with greater versions, and no others.
void
    ap_side_check_restored (sim_t *sim, const saved_ap_t saved[SIM_AP_KEYS]);

//  ------------------------------------------------------------------------------------------------
//  Watches (sim_watch.c), if the plan has them

typedef struct watch_side watch_side_t;

void
    watch_side_start (sim_t *sim);
void
    watch_side_destroy (sim_t *sim);
event_fn watch_side_on_reply;
//  Call it when a log entry is committed for the first time.
void
    watch_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry);
//  True if every watcher's copy equals the map. why: the first difference.
bool
    watch_side_settled (sim_t *sim, char *why, size_t size);

//  ------------------------------------------------------------------------------------------------
//  Locks (sim_lock.c, sim_lock_check.c), if the plan has them

typedef struct lock_side lock_side_t;

void
    lock_side_start (sim_t *sim);
void
    lock_side_destroy (sim_t *sim);
event_fn lock_side_on_reply;
//  An entry of the log is committed, for the first time.
void
    lock_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry);
//  Everybody has been answered, and nothing is held any more. why: what is missing.
bool
    lock_side_settled (sim_t *sim, char *why, size_t size);
//  Then: what was told can be explained.
void
    lock_side_check (sim_t *sim);

#define SIM_LOCK_MAP "locks"

//  A lock in a backup.
typedef struct {
    char key[16];
    uint64_t token, left; // 0: it is not held
    uint64_t fence;       // The smallest token that a write may carry
} saved_lock_t;

//  Its restoring is requested, perhaps not for the first time; and it is acknowledged.
void
    lock_side_restoring (sim_t *sim, const saved_lock_t *saved);
void
    lock_side_restored (sim_t *sim, const saved_lock_t *saved);
//  Lockers begin. Those who hold a restored lock go on with it.
void
    lock_side_begin (sim_t *sim);

//  ------------------------------------------------------------------------------------------------
//  Transactions over several partitions (sim_commit.c), if the plan has them

typedef struct commit_side commit_side_t;

void
    commit_side_start (sim_t *sim);
void
    commit_side_destroy (sim_t *sim);
event_fn commit_side_on_reply;
//  Whatever members that are gone have left behind is over. why: what is missing.
bool
    commit_side_settled (sim_t *sim, char *why, size_t size);
void
    commit_side_check (sim_t *sim);

//  ------------------------------------------------------------------------------------------------
//  Clients that send each TRANSACT several times (sim_transact.c), if the plan has them

typedef struct transact_side transact_side_t;

void
    transact_side_start (sim_t *sim);
void
    transact_side_destroy (sim_t *sim);
event_fn transact_side_on_reply;
//  True if every client has read its keys after the faults. why: what is missing.
bool
    transact_side_settled (sim_t *sim, char *why, size_t size);

//  ------------------------------------------------------------------------------------------------
//  Collections and queues (sim_collection.c, sim_collection_nodes.c), if the plan has them

typedef struct collection_side collection_side_t;
struct collection_model;

//  Takes ownership of `restored`, which is what a backup will bring. NULL: the cluster starts empty.
void
    collection_side_start (sim_t *sim, struct collection_model *restored);
//  Starts the clients.
void
    collection_side_begin (sim_t *sim);
void
    collection_side_destroy (sim_t *sim);
event_fn collection_side_on_reply;
//  Call it when a log entry is committed for the first time.
void
    collection_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry);
//  True if the clients have read every key, all leases have ended, and all garbage is freed.
bool
    collection_side_settled (sim_t *sim, char *why, size_t size);
//  Returns what a backup up to these log entries must contain. The caller frees it.
struct collection_model *
    collection_side_save (const sim_t *sim, const uint64_t upto[SIM_PARTITIONS_MAX]);
//  Fails if the primary lacks a node. Returns how many entries of the companion belong to no collection.
uint64_t
    collection_check_nodes (sim_t *sim, uint32_t partition);
//  Fails if a command or a patch has found damage.
void
    collection_check_actor (const actor_t *actor);

//  ------------------------------------------------------------------------------------------------
//  Backups, and their restoring into another cluster (sim_backup.c), if the plan has them

typedef struct backup_side backup_side_t;

//  Makes backups; or restores the one that sim->backup has already, and starts the clients then.
void
    backup_side_start (sim_t *sim);
bool
    backup_side_restores (const sim_t *sim);
//  True if the backup contains that key.
bool
    backup_side_has (const sim_t *sim, const char *map, bytes_t key);
void
    backup_side_destroy (backup_side_t **self_p);
event_fn backup_side_on_reply;
//  An entry of the log is committed, for the first time.
void
    backup_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry);
//  Each partition is saved, or restored. why: what is missing.
bool
    backup_side_settled (sim_t *sim, char *why, size_t size);
//  Then: saves the map in ap mode; or checks that a restored cluster has what the backup has.
void
    backup_side_check (sim_t *sim);

#endif
