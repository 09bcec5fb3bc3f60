//  view: one version of the state that the cluster agrees on: members, voters, the partition table and the
//  maps' settings (doc/dev/replication.md 2). Immutable once published: changes are made to a copy.
//  SPDX-License-Identifier: MPL-2.0
#ifndef VIEW_H_INCLUDED
#define VIEW_H_INCLUDED

#include "base/buf.h"
#include "base/hash.h"
#include "base/msgpack_reader.h"
#include "forks.h"
#include "jumps.h"
#include "numbering.h"

//  A member: random, never 0 (ADR 31). 0: none. It belongs to a process from its start to its end, and is
//  never reused; or to a folder on disk (storage.path), and then all processes that use the folder have it
//  (ADR 31).
typedef uint64_t node_id_t;

//  The format level of a cluster determines the fields that its nodes send each other (doc/dev/formats.md).
#define VIEW_LEVEL 8 // The newest that this release supports
#define VIEW_LEVEL_OLDEST (VIEW_LEVEL - 1) // That of the previous release, which is frozen

#define VIEW_MEMBERS_MAX 1024
#define VIEW_VOTERS_MAX 5
#define VIEW_COPIES_MAX 7
#define VIEW_REPS_MAX 8 // Copies, and one more during a move
#define VIEW_FLOOR 2 // Replicas that a write needs by default
#define VIEW_FLOOR_COPIES (VIEW_FLOOR + 1) // With fewer replicas, that floor would not let a member restart
#define VIEW_ACTORS_MAX 64
#define VIEW_MAPS_MAX 1024
#define VIEW_PARTITIONS_MAX 16384
#define VIEW_NAME_MAX 64 // Bytes of a member's name and zone
#define VIEW_HOST_MAX 255
#define VIEW_RELEASE_MAX 31
#define VIEW_MAP_MAX 255
#define VIEW_TTL_MAX (UINT64_C (100) * 366 * 24 * 3600 * 1000) // Milliseconds: 100 years
#define VIEW_IDLE_MAX (UINT64_C (7) * 24 * 3600 * 1000)        // The clock of accesses wraps after 12 days
#define VIEW_TIMEOUT_MAX 60000 // Milliseconds
#define VIEW_LIMIT_MAX ((uint64_t) INT64_MAX)
#define VIEW_EPOCH_MAX ((UINT64_C (1) << 24) - 1) // So that every range of log numbers fits in 64 bits

typedef enum { MEMBER_UP, MEMBER_SUSPECT, MEMBER_LEAVING } member_status_t;

//  Whether a member's ports serve those who show a key (node.keys), and others (node.keys_optional).
typedef enum { MEMBER_KEYS_NONE, MEMBER_KEYS_OPTIONAL, MEMBER_KEYS_ONLY } member_keys_t;

//  The connections between members that can fail while heartbeats still pass, and the ways in which a member
//  can be slow.
typedef enum {
    LINK_NONE,
    LINK_REPLICATION,
    LINK_REQUESTS,
    LINK_SLOW_DISK,
    LINK_SLOW_CPU,
    LINK_SLOW_ACKS, // Other members wait for its acknowledgements
    LINK_STUCK      // Its work makes no progress at all
} link_kind_t;

//  The coordinator's verdict on a member's memory limits (member_fit.h). A member without limits needs none.
typedef enum { FIT_UNCHECKED, FIT_ENOUGH, FIT_TOO_SMALL } member_fit_t;
#define FIT_FACTOR 2 // A member is too small only if its replicas exceed a limit by more than this factor

//  Whether a member may have the only copy of committed writes (diverged_members.h).
typedef enum {
    DIVERGED_NO,
    DIVERGED_YES,
    DIVERGED_RETAINED // It has been gone for so long that nothing else keeps it in the view
} member_diverged_t;

typedef struct {
    node_id_t id;
    char name[VIEW_NAME_MAX + 1];
    char zone[VIEW_NAME_MAX + 1]; // "": none
    char host[VIEW_HOST_MAX + 1]; // The host that others connect to
    uint32_t weight;              // 1 … 1,000; 100 is the default
    bool witness;                 // Votes, holds no data; actors is 0 then
    uint8_t status;               // member_status_t
    uint64_t generation;          // +1 each time it comes back from SUSPECT (replication 4); member_starts
    uint16_t router_port;         // The public client endpoint; 0: none
    uint16_t beacon_port;
    uint16_t move_port;                     // Receives batches of migrations (PULL); 0: a witness
    uint16_t pubsub_port;                   // Where subscribers connect; 0: none
    uint16_t mesh_port;                     // Receives other members' publications; 0: none
    uint16_t gateway_port;                  // Where Redis clients connect; 0: none
    uint16_t actors;                        // Storage actors: partition p is at index p mod actors
    uint16_t client_ports[VIEW_ACTORS_MAX]; // For forwarded requests of other members; clients: member_port
    uint16_t peer_ports[VIEW_ACTORS_MAX];
    //  Of view_field.def
    char release[VIEW_RELEASE_MAX + 1]; // "": not known
    uint8_t keys;                       // member_keys_t
    uint8_t quarantined; // link_kind_t: it is SUSPECT because these connections to it fail, or it is slow
    uint8_t fit;         // member_fit_t
    uint8_t syncs;       // It has a data directory, and storage.sync is always
    uint8_t stopping;    // It is handing over its work, and will return with its data (planned_stop.h)
    uint8_t diverged;    // member_diverged_t
    bool unleased;       // Only in an observed view (health.h): it reports that it has no lease
    bool heard;          // Only in an observed view: its heartbeats arrive, even if it is SUSPECT
} member_t;

//  The upper half of a generation counts the starts of the member's folder, so that a view tells which of
//  them it knows (durability 15); 0: it has no folder.
#define MEMBER_STARTS_SHIFT 32
static inline uint64_t
member_starts (const member_t *self)
{
    return self->generation >> MEMBER_STARTS_SHIFT;
}

//  True if the member is quarantined for being slow or stuck. Accepts NULL.
static inline bool
member_is_slow (const member_t *self)
{
    return self && self->quarantined >= LINK_SLOW_DISK;
}

static inline bool
member_is_too_small (const member_t *self)
{
    return self && self->fit == FIT_TOO_SMALL;
}

//  True if the member's replicas are to move to other members. Accepts NULL.
static inline bool
member_gives_up_replicas (const member_t *self)
{
    return self && (self->status == MEMBER_LEAVING || member_is_too_small (self));
}

static inline bool
member_takes_replicas (const member_t *self)
{
    return self->status == MEMBER_UP && !self->witness && !self->stopping && !member_is_too_small (self);
}

//  True if the member must not be forgotten until an operator gives up the writes in its data directory.
static inline bool
member_has_diverged_disk (const member_t *self)
{
    return self->diverged && member_starts (self) != 0;
}

//  True for a SUSPECT member that the cluster still expects back.
static inline bool
member_is_missing (const member_t *self)
{
    return self->status == MEMBER_SUSPECT && self->diverged != DIVERGED_RETAINED;
}

static inline bool
member_pauses_balancing (const member_t *self)
{
    return !self->witness && (self->status == MEMBER_SUSPECT ? member_is_missing (self) : self->stopping);
}

//  The lower half, for people.
static inline uint32_t
member_returns (const member_t *self)
{
    return (uint32_t) self->generation;
}

//  The port of a storage actor that may be shown to clients; 0: none. If a member has separate hosts for
//  clients and members, its client_ports are for members only, and router_port is 0.
static inline uint16_t
member_port (const member_t *self, uint32_t actor)
{
    return self->router_port && actor < self->actors ? self->client_ports[actor] : 0;
}

//  One row of the partition table.
typedef struct {
    uint64_t epoch;
    node_id_t primary; // Is in reps
    node_id_t learner; // 0: none
    uint8_t reps_count;
    node_id_t reps[VIEW_REPS_MAX]; // The in-sync set, primary included
    //  The replica whose removal left the primary alone. It keeps its data until another one is in sync.
    node_id_t standby; // 0: none
    bool electable;    // Nothing was committed without the standby, so it may become the primary
    uint8_t unusable;  // Only in an observed view (health.h): a bit for each of `reps` that may not serve
    bool is_delayed;   // Only in an observed view: it is waiting for a late member (late_members.h)
    node_id_t replaced; // The replica that is removed once the learner is in sync; 0: placement decides
    bool pinned;        // An operator has placed its replicas, so balancing leaves them alone
    uint64_t committed; // The highest commit index that a primary has reported with a request
    part_fork_t forks[FORKS_MAX]; // The newest comes first
    part_jump_t jump; // The last one that its replicas have made together
    bool sealed;      // Another jump is due, and the partition does not serve until then
} part_t;

typedef enum { MAP_CP, MAP_AP } map_mode_t;

typedef enum {
    MAP_POLICY_NODE,
    MAP_POLICY_NONE,
    MAP_POLICY_LRU,
    MAP_POLICY_S3FIFO,
    MAP_POLICY_VOLATILE_LRU
} map_policy_t;

//  True if the policy may evict entries that have no TTL.
static inline bool
map_policy_evicts_all (uint64_t policy)
{
    return policy == MAP_POLICY_LRU || policy == MAP_POLICY_S3FIFO;
}

//  True if `policy` never evicts some entries that `other` may evict.
static inline bool
map_policy_keeps_more (uint64_t policy, uint64_t other)
{
    return map_policy_evicts_all (other) ? !map_policy_evicts_all (policy)
                                         : other == MAP_POLICY_VOLATILE_LRU && policy == MAP_POLICY_NONE;
}

#define MAP_EVENT_PUT 1u
#define MAP_EVENT_DELETE 2u
#define MAP_EVENT_EXPIRE 4u // Idle ones as well
#define MAP_EVENT_EVICT 8u
#define MAP_EVENT_ALL 15u

//  A declared map; others have the default settings and name "". The fields are those of map_setting.def:
//  uint64_t ttl, idle (ms), max_entries, max_bytes (0: none); uint8_t mode (map_mode_t), min_sync, policy
//  (map_policy_t), events (mask of MAP_EVENT_…).
typedef struct {
    char name[VIEW_MAP_MAX + 1];
#define MAP_SETTING(type, name, level, kind, least, most, usual, purpose) type name;
#include "map_setting.def"
#undef MAP_SETTING
} map_settings_t;

//  The first settings of map_setting.def have fixed positions in an encoded map. The others are numbered.
#define MAP_FIXED_SETTINGS 8

typedef enum { ON_LOST_REFUSE, ON_LOST_WIPE } on_lost_t;

//  The settings with the scope AGREED (agreed_settings.h).
typedef struct {
    //  In milliseconds. If a view's `lease` is 0, none of these is agreed yet, and each member uses its own.
    uint64_t lease, detection, return_wait, slow_wait, ap_grace;
    uint64_t policy; // A map_policy_t. In a view, MAP_POLICY_NODE means that each member uses its own
} agreed_settings_t;

typedef struct view {
    uint8_t level;    // VIEW_LEVEL_OLDEST or VIEW_LEVEL
    uint64_t cluster; // Its id: random, never 0
    uint64_t version;
    uint64_t cfg;                           // +1 with each change of voters
    uint8_t voters_count, voters_new_count; // voters_new: only during a joint swap
    node_id_t voters[VIEW_VOTERS_MAX], voters_new[VIEW_VOTERS_MAX];
    uint8_t voters_max; // Wanted: 1, 3 or 5
    uint8_t copies; // Wanted, primary included
    uint8_t on_lost; // on_lost_t
    uint32_t era; // Raised every ten minutes (replication 8)
    uint64_t move_rate; // Bytes a second that a member may send for migration; 0: no limit
    uint8_t moves_paused; // 1: nothing is moved for balance; missing copies are still replaced
    uint32_t moves_total; // Moves of the present rebalancing when it started or grew; 0: none is running
    uint8_t seed[HASH_SEED_SIZE]; // Of hash_secret, the same on every member
    uint32_t members_count;
    member_t *members; // By id, ascending
    uint32_t partitions;
    part_t *parts; // `partitions` of them
    uint32_t maps_count;
    map_settings_t *maps; // By name, ascending
    //  Of view_field.def
    char name[VIEW_NAME_MAX + 1]; // The cluster's; "": none
    uint32_t restored;            // All partitions began anew in that epoch, for a backup (replica_view.c)
    uint64_t restoring;           // A backup is being restored: its id, and VIEW_EMPTIED; 0: none is
    uint64_t last_backup;         // When the last complete backup began, in Unix seconds; 0: unknown
    uint64_t era_began;           // In Unix milliseconds of the cluster's time, or 0 if unknown
    uint8_t by_bytes;             // 1: replicas are balanced by byte_balance.h instead of placement.h
    agreed_settings_t agreed;
    uint64_t former_lease;  // A longer lease that some member may still hold, or 0
    uint64_t lease_version; // The version that replaced it
    numbering_t numbering;
    uint64_t hash_sweep; // Identifies the sweep for old hashes that is running (storage/hash_sweep.c), or 0
    uint8_t floor;       // See replica_floor.h, and read it through view_floor
    uint8_t floor_wanted; // 1 or VIEW_FLOOR; 0 if the cluster was created without a floor
} view_t;

//  What requests need to know about a cluster's format, even where they run without a view.
typedef struct {
    uint8_t level;
    bool has_old_hashes; // Some strings count as hashes (data/collections/unswept_hash.h)
} view_format_t;

view_format_t
    view_format (const view_t *self);

//  Raises the format level, and starts any conversion of the data that the new level requires.
void
    view_raise_level (view_t *self, uint8_t level);

//  Starts a sweep for old hashes, if the level has that. Otherwise it follows when the level rises.
void
    view_begin_hash_sweep (view_t *self);

//  The memory.policy in force, or MAP_POLICY_NODE if this member's own applies. Accepts NULL. An only member
//  does not wait for a new view, so a reload changes its limits and its policy at the same moment.
static inline map_policy_t
view_policy (const view_t *self)
{
    return self && self->members_count > 1 ? (map_policy_t) self->agreed.policy : MAP_POLICY_NODE;
}

//  `restoring`: the partitions have begun anew. Without an id: what was restored is being removed
#define VIEW_EMPTIED UINT64_C (1)
//  `restoring`: the cluster was bootstrapped with cluster.await_restore, and has never served. Without an
//  id, no restore has begun yet.
#define VIEW_AWAITS_RESTORE (UINT64_C (1) << 62)

//  Version 0, the newest level, no members, no copies. NULL without memory. The caller owns it.
view_t *
    view_new (uint32_t partitions);

//  NULL without memory. The caller owns it.
view_t *
    view_copy (const view_t *self);

//  Accepts NULL.
void
    view_destroy (view_t **self_p);

//  Adds the whole view as one MessagePack array, in the format of its level.
void
    view_encode (const view_t *self, buf_t *out);

//  Reads what view_encode wrote, and checks everything: counts, sizes, order, that reps are members and
//  include the primary, that voters are members, that names are UTF-8 without a zero byte. NULL and *why (a
//  sentence) if it is not a view; "out of memory" without memory. The caller owns it.
view_t *
    view_decode (bytes_t encoded, const char **why);

//  One member, as in a view of that level: an array. False, and *why, if it is not a member (the reader's
//  position is then undefined).
void
    member_encode (const member_t *self, unsigned level, buf_t *out);
bool
    member_decode (mp_reader_t *reader, unsigned level, member_t *member, const char **why);

//  The same without the fields of view_field.def. MEET uses this layout, which is the same at every level.
void
    member_encode_fixed (const member_t *self, buf_t *out);
bool
    member_decode_fixed (mp_reader_t *reader, member_t *member, const char **why);

//  The member of that id, or NULL.
member_t *
    view_member (const view_t *self, node_id_t id);

//  Adds a member; NULL if there are too many, it is there already, or without memory.
member_t *
    view_add_member (view_t *self, const member_t *member);
void
    view_remove_member (view_t *self, node_id_t id);

//  True if it is in voters or voters_new.
bool
    view_is_voter (const view_t *self, node_id_t id);

//  All of voters and voters_new, each once. Returns how many (at most 2 * VIEW_VOTERS_MAX).
size_t
    view_voters (const view_t *self, node_id_t *ids);

//  True if `has` is true for a majority of voters and, during a swap, for a majority of voters_new as well
//  (joint consensus: Ongaro, Ousterhout, "In search of an understandable consensus algorithm", 2014, section
//  6).
typedef bool (view_has_fn) (const void *arg, node_id_t id);
bool
    view_quorum (const view_t *self, view_has_fn *has, const void *arg);

//  A digest, never 0, that changes with the voters, and whenever a member joins, is suspected or returns.
uint64_t
    view_standing (const view_t *self);

//  The option `vote`, by which a voter says that its accepted view has this standing. It is never 0.
static inline uint64_t
view_vote (uint64_t standing, node_id_t voter)
{
    return hash_mix (standing + voter) | 1;
}

//  The role of a node in a partition.
typedef enum { ROLE_NONE, ROLE_PRIMARY, ROLE_BACKUP, ROLE_LEARNER } role_t;
role_t
    part_role (const part_t *self, node_id_t id);
bool
    part_has (const part_t *self, node_id_t id); // In reps
void
    part_remove (part_t *self, node_id_t id); // From reps

//  Settings of a map, declared or not. Never NULL.
const map_settings_t *
    view_map (const view_t *self, bytes_t name);

//  The cluster's min_sync, which applies to every CP map.
static inline uint32_t
view_floor (const view_t *self)
{
    return self->floor ? self->floor : 1;
}

//  The in-sync replicas that a write to this map needs: the cluster's floor or the map's min_sync, whichever
//  is larger. Intents need only one, so that a transaction can always be aborted.
uint32_t
    view_min_sync (const view_t *self, bytes_t map);

//  The largest view_min_sync of any map, declared or not.
uint32_t
    view_largest_min_sync (const view_t *self);

//  Declares a map, or changes what was declared. False if there are too many, or without memory.
bool
    view_set_map (view_t *self, const map_settings_t *settings);

//  Removes the declaration, if there is one.
void
    view_remove_map (view_t *self, bytes_t name);

//  Copies possible at present: as configured, but at most the members that hold data and are not leaving.
uint32_t
    view_copies (const view_t *self);

//  Usable in-sync replicas on members that are not SUSPECT.
uint32_t
    view_live (const view_t *self, const part_t *part);

//  Of partition p: members that are in sync and UP. For `safe`, `status` and the like.
typedef struct {
    uint32_t under_replicated; // Partitions with fewer copies than view_copies
    uint32_t copies_missing;   // How many copies they need
    uint32_t lost;             // With no rep that is UP or LEAVING
    uint32_t moving;           // With a learner, or more copies than wanted
    uint32_t suspects;         // Members
    uint32_t voters_suspect;
    bool swapping; // voters_new is set
} view_health_t;
view_health_t
    view_health (const view_t *self);

static inline bool
node_is_among (const node_id_t *nodes, size_t count, node_id_t node)
{
    for (size_t at = 0; at < count; at++)
        if (nodes[at] == node)
            return true;
    return false;
}

static inline bool
member_is (const view_t *view, node_id_t id, member_status_t status)
{
    const member_t *member = view_member (view, id);
    return member && member->status == status;
}

#endif
