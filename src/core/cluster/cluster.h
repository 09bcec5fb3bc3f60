//  cluster: one node's part in agreeing on the view: founding or joining, consensus among voters, the
//  coordinator's decisions if it is this node, the lease, and SWIM. A function of its state, the messages and
//  the time passed to it; the caller owns sockets and clocks. doc/dev/replication.md explains the protocol.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLUSTER_H_INCLUDED
#define CLUSTER_H_INCLUDED

#include "cluster/membership/event.h"
#include "cluster/health/health.h"
#include "cluster/view/lease.h"
#include "cluster/membership/peer.h"

typedef struct cluster cluster_t;

//  Milliseconds.
typedef struct {
    uint64_t lease;     // 1,000; heartbeats are an eighth of it
    uint64_t detection; // 1,000: after so much silence a member becomes SUSPECT
    uint64_t forget;    // 60,000: then a SUSPECT member without partitions is removed
    uint64_t era;       // 600,000
    uint64_t meet;      // 30,000: founding without progress starts again (CLUSTER_STUCK)
} cluster_timing_t;

//  What a member with a folder keeps on disk, so that it votes after a restart as if it had only paused
//  (durability 1).
typedef struct {
    uint64_t promised[2], accepted[2]; // Ballots: counter and node
    uint64_t accepted_version;
    bool voted; // The view is the accepted state; else a committed one on which it has not voted
    bool committed; // It was a member: before that there is nothing to return to
    bool adopted; // Read at the start: the folder is a copy, and perhaps not of the newest state
    uint64_t listed; // The newest start of its folder that the cluster has listed
    const view_t *view;
    bytes_t encoded; // The same
    uint8_t level; // The highest format level that the node has accepted or learned of
} cluster_vote_t;

#define CLUSTER_RELOADS_MAX 3 // A member then starts anyway, because the voters' clocks keep changing

//  The time by which a returning member has loaded its data directory (replication 10).
typedef struct {
    uint64_t last_write; // The Unix time of the directory's last write; 0: nothing was loaded
    int64_t offset;      // The assumed Unix time minus the boot clock
    unsigned reloads;    // How often this start has reached CLUSTER_TIME_RELOAD
} cluster_load_time_t;

typedef enum {
    CLUSTER_TIME_UNKNOWN, // The member must not use its data yet
    CLUSTER_TIME_KNOWN,
    CLUSTER_TIME_RELOAD // Its data was loaded by a wrong clock, so it must load it again
} cluster_time_state_t;

typedef struct {
    member_t self; // id, name, addresses…; status is ignored, and of generation all but member_starts
    uint32_t partitions;
    char name[VIEW_NAME_MAX + 1]; // Of the cluster; "": none
    uint8_t level;                // VIEW_LEVEL_OLDEST to act as the previous release; 0: VIEW_LEVEL
    uint8_t copies;               // Used when this node founds the cluster
    uint8_t floor;                // The floor that such a cluster wants; 0: VIEW_FLOOR
    uint8_t voters_max;
    uint8_t on_lost;
    bool bootstrap;           // Found a cluster of one, even with seeds, if none of them knows a cluster
    bool is_standalone;       // It has no peer endpoint, so no member can join it
    bool found_at_once;       // No other node can know this address: do not wait for calls
    bool awaits_restore;      // A cluster that this node bootstraps keeps clients out until it is restored
    bool join_only;           // Never bootstrap an empty cluster, whatever the other fields say
    bool has_joined;          // It has lost its data, so only `zgrid init` lets it bootstrap a cluster
    uint32_t expect;          // Found a cluster of so many nodes; 0: do not
    const char *const *seeds; // Beacon endpoints; none: found a cluster of one
    uint32_t seeds_count;
    uint32_t moves_max; // Learners that a member may have, and may feed, at the same time
    uint64_t move_rate; // Bytes a second; used when this node founds the cluster
    uint64_t restart_wait; // Milliseconds for which partitions wait for a member after all have restarted
    uint64_t return_wait; // Milliseconds for which missing copies wait for a member with a folder
    uint64_t slow_wait;   // A member for which commits keep waiting longer is slow; 0: none is
    uint64_t ap_grace;    // storage.ap_grace, which the storage actors take from the view
    const view_t
        *before; // Of a node alone that has its data from the disk: the view that it had; NULL: none.
                 // Must live as long
    const cluster_vote_t *vote; // As it was kept last; NULL: it was never a member. Copied
    //  With a vote: for each partition, up to when its disk has all that it had acknowledged (milliseconds
    //  since 1970); 0: it has all. NULL: of all partitions. Must live as long
    const uint64_t *sound_to;
    cluster_load_time_t load_time;
    const map_settings_t *maps; // Declared when this node bootstraps a cluster. Must live as long
    uint32_t maps_count;
    cluster_timing_t timing;
    numbering_t numbering; // For a cluster that this node bootstraps; all 0 selects the default
    uint8_t random[48]; // From the system: cluster id, hash seed, timeouts
} cluster_config_t;

typedef enum {
    CLUSTER_MEETING, // Knows no cluster yet
    CLUSTER_JOINING, // Knows one, is not a member yet
    CLUSTER_MEMBER,
    CLUSTER_REFUSED, // Another cluster or partition count, or removed: the process must end
    CLUSTER_STUCK,   // Founding made no progress: start again with a new id
    CLUSTER_LEFT     // Has left as requested; nothing depends on it any more
} cluster_state_t;

//  The functions below call these, which must not call them in turn.
typedef struct {
    void *arg;
    //  Sends a body to a node. endpoint: its beacon ("tcp://host:port"). Messages may be lost.
    void (*send) (void *arg, node_id_t to, const char *endpoint, bytes_t body);
    //  An event for the log and for subscribers. partition is UINT32_MAX if it concerns none; node may be 0,
    //  text NULL.
    void (*event) (void *arg, cluster_event_t event, uint32_t partition, node_id_t node, const char *text);
    //  PEER_HANDOVER_PLEASE from the coordinator (or this node as coordinator): the storage actor that owns
    //  the partition shall seal it and hand it over (storage_hand_over).
    void (*hand_over) (void *arg, uint32_t partition, uint64_t epoch, node_id_t node);
    //  Puts that on disk, before others learn of it. False: it is not there. NULL: this node has no folder.
    bool (*keep) (void *arg, const cluster_vote_t *vote);
    //  PEER_OFFER_PLEASE, as hand_over: storage_offer shall be called. May be NULL.
    void (*offer) (void *arg, uint32_t partition, uint64_t epoch);
    //  The number of machines that a seed's host name stands for. May be NULL, which means one.
    uint32_t (*count_hosts) (void *arg, const char *endpoint);
} cluster_port_t;

//  config is copied, seeds included. The lease is written to `lease`, which must live as long. NULL without
//  memory. The caller owns it.
cluster_t *
    cluster_new (const cluster_config_t *config, const cluster_port_t *port, lease_t *lease, uint64_t now);
void
    cluster_destroy (cluster_t **self_p);

//  A body from another node's beacon. Invalid ones are counted and change nothing.
void
    cluster_receive (cluster_t *self, bytes_t body, uint64_t now);

//  One more address to contact while it has no cluster (from discovery). Copied; ignored if known or too
//  many.
void
    cluster_add_seed (cluster_t *self, const char *endpoint);

//  Lists the nodes that keep a persistent cluster from being bootstrapped, each with the reason.
void
    cluster_describe_seeds (const cluster_t *self, char *text, size_t room);

//  Its address refused a connection, or another process answered there: counts as silence for `detection`
//  (replication 4).
void
    cluster_unreachable (cluster_t *self, node_id_t node, uint64_t now);

//  Writes the endpoint of a member's beacon, in at most CLUSTER_ENDPOINT_MAX bytes.
void
    member_endpoint (const member_t *member, char *endpoint);

//  From a storage actor of this node, the partition's primary: PEER_RECONF, PEER_DROP_REPLICA,
//  PEER_COMMIT_ALONE, PEER_JOIN, PEER_HANDOVER or PEER_DROP_LEARNER. The caller repeats it until the epoch
//  changes. Or PEER_OFFER, once, with the offer as `node`. Or PEER_LINK_DOWN, with a link_kind_t as `epoch`,
//  four times in each `detection` for as long as `node` does not answer. Or PEER_WAITS, with
//  wait_summary_pack as `epoch`, every WAIT_REPORT_MS for as long as commits wait long for `node`.
void
    cluster_request (cluster_t *self, peer_type_t what, uint32_t partition, uint64_t epoch, node_id_t node,
                 uint64_t now);
//  The same for a request that may also describe the replica's log.
void
cluster_submit (cluster_t *self, peer_type_t what, const request_msg_t *request, uint64_t now);

//  All storage actors and routers of this node have applied that version of the view.
void
cluster_set_applied (cluster_t *self, uint64_t version);

//  An operator's request, carried to the coordinator if that is another node:
//    "upgrade" "finish": raises the format level to the newest one that all members know
//    "set" "copies" N | "set" "on_lost" "refuse"|"wipe" | "set" "voters" N
//    "map" NAME SETTING VALUE… (map_setting.def) | "map" NAME "reset" | "map" NAME "revert"
//    "events" NAME COUNT BEFORE AFTER [CLASSES] (database_events.h)
//    "barrier": answered when the other members have applied the view that this one knows (view_barrier.h)
//    "drain" MEMBER | "drain" MEMBER "cancel" | "handover" P MEMBER | "learner" P MEMBER
//    "move" P MEMBER MEMBER | "unpin" P
//    "rebalance" | "rebalance" "pause"|"resume" | "rebalance" "rate" BYTES_A_SECOND: the text of the answer
//    says how many moves are planned
//    "recover" P|"all" "accept-data-loss" | "refound" "accept-data-loss" (this node alone)
//    "init": this node bootstraps an empty cluster without waiting for its seeds
//  Returns a number that cluster_answer is asked for; 0: refused at once (too many are open).
uint64_t
    cluster_admin (cluster_t *self, const bytes_t *words, size_t count, uint64_t now);

//  True once the request was done or refused; status is a ZGRID_… number, text the reason (valid until the
//  next call of any function). Each number is answered once. After 5 s without an answer: TIMEOUT.
#define CLUSTER_ENDPOINT_MAX (VIEW_HOST_MAX + 16)
#define CLUSTER_TEXT_MAX 200 // Bytes of the text
bool
    cluster_answer (cluster_t *self, uint64_t number, unsigned *status, const char **text, uint64_t now);

//  Pings every member, and asks the coordinator for a newer view. Returns a number. When cluster_surveyed
//  returns true for it, cluster_answers tells which members have answered since the call; this node always
//  counts.
uint64_t
    cluster_survey (cluster_t *self, uint64_t now);
bool
    cluster_surveyed (const cluster_t *self, uint64_t survey);
bool
    cluster_answers (const cluster_t *self, uint64_t survey, node_id_t node);

//  The view with what a finished survey has shown (health_observe), including which members have no lease and
//  which replicas may not serve. NULL without a view or without memory. The caller owns it.
view_t *
    cluster_observe (cluster_t *self, uint64_t survey);

//  True if a member of such a view is slow but not quarantined. Then *finding says so, and points to `text`.
bool
    cluster_find_slowness (cluster_t *self, view_t *view, const member_t *member, finding_t *finding,
                           char *text, size_t room);

//  This node's reply when another one asks for a report. Copied.
void
    cluster_set_report (cluster_t *self, bytes_t report);
//  A member's report in a finished survey; empty: none. Valid until the next call of any function.
bytes_t
    cluster_report (const cluster_t *self, uint64_t survey, node_id_t node);

//  The latest storage_encode_sizes of one of this node's storage actors. Copied.
void
    cluster_set_sizes (cluster_t *self, uint32_t actor, bytes_t report);
//  Reports the findings of capacity.h for a view from health_observe. A survey brings the sizes up to date.
void
    cluster_find_capacity (cluster_t *self, const view_t *observed, health_fn *report, void *arg);

//  Sets this member's memory.policy and its settings report (settings_report.h), at the start and after each
//  reload. Returns false if there is no memory to copy the report.
bool
    cluster_set_settings (cluster_t *self, map_policy_t policy, bytes_t report);
//  Reports differing and implausible settings after a survey. A finding's text is valid only during the call.
void
    cluster_find_settings (const cluster_t *self, const view_t *observed, health_fn *report, void *arg);
//  The timing in force, which can differ from the configured one.
cluster_timing_t
    cluster_timing (const cluster_t *self);

//  Both clocks, whenever they are read: `now` in milliseconds, and milliseconds since 1970.
void
    cluster_clock (cluster_t *self, uint64_t now, uint64_t wall);
//  Milliseconds by which this node's wall clock is ahead of the cluster's (negative: behind). 0: they agree,
//  or it is not known.
int64_t
    cluster_skew (const cluster_t *self);
//  On the coordinator, lists the members that partitions wait for after a restart of all (late_members.h).
//  Returns the number of those partitions, and the milliseconds until they continue anyway.
uint32_t
    cluster_late_members (const cluster_t *self, char *names, size_t room, uint64_t *left);
//  Why a rebuild waits for a member: that has the replica on disk, or the rebuild would evict entries.
typedef enum { REBUILD_WAIT_DISK, REBUILD_WAIT_EVICTION, REBUILD_WAIT_LIMIT } rebuild_wait_t;
//  Like cluster_late_members, for the rebuilds that wait up to cluster.return_wait for that reason.
uint32_t
    cluster_deferred_rebuilds (const cluster_t *self, rebuild_wait_t why, char *names, size_t room,
                               uint64_t *left);
//  Only cluster_clock changes this. A member that is never given a wall clock does not wait for the time.
cluster_time_state_t
    cluster_time_state (const cluster_t *self);

//  True if the cluster never had and never expected another member: no seeds, or configured to start alone.
bool
    cluster_is_solitary (const cluster_t *self);

//  Does all that is due. Returns when it wants to be called again (milliseconds of the same clock); earlier
//  calls do no harm. The functions above may make that earlier: call it after them, too.
uint64_t
    cluster_tick (cluster_t *self, uint64_t now);

//  The newest committed view, NULL before there is one; for a member that has started again, before there
//  is one that lists this start. Valid until the next call of any function.
const view_t *
    cluster_view (const cluster_t *self);
cluster_state_t
    cluster_state (const cluster_t *self);
//  Why it was refused; "" otherwise.
const char *
    cluster_why (const cluster_t *self);
//  True if it was refused because its data directory is an older copy.
bool
    cluster_is_outdated (const cluster_t *self);
//  The cluster's number of partitions if this node was refused for having another; otherwise 0.
uint32_t
    cluster_refused_partitions (const cluster_t *self);
//  For a member that has started again: it may have to give up copies that lack their end.
bool
    cluster_doubts (const cluster_t *self);
//  For a member that has started again: which voters it waits for. "": a majority is back.
void
    cluster_missing (const cluster_t *self, char *text, size_t room);
node_id_t
    cluster_coordinator (const cluster_t *self); // The last known one; 0: none
//  The coordinator that this member, or a voter that it hears, has heard from within a lease. Otherwise 0.
node_id_t
    cluster_active_coordinator (const cluster_t *self);
bool
    cluster_is_coordinator (const cluster_t *self); // And its first state is committed

//  When this coordinator may promote the in-sync backups of a SUSPECT member. UINT64_MAX in any other case.
uint64_t
    cluster_takeover_time (const cluster_t *self, node_id_t id);

//  Starts leaving: status LEAVING, primaries and copies move away, then CLUSTER_LEFT.
void
    cluster_leave (cluster_t *self, uint64_t now);

//  Begins a planned stop. The member keeps serving until cluster_stop_work says that it is done.
void
    cluster_stop (cluster_t *self, uint64_t now);

//  What a stopping member is still waiting for, in partitions.
typedef struct {
    uint32_t primaries;     // Another replica can take over
    uint32_t only_replicas; // Another member has to catch up first
    uint32_t backups;       // Their primaries still wait for this member
    bool is_done;           // Waiting longer would not help
    bool is_handed_over;    // Also, the cluster continues without it
} cluster_stop_t;
cluster_stop_t
    cluster_stop_work (const cluster_t *self);

//  True if the cluster would lose its quorum without this stopping member, only because another member has
//  failed. The member should then stay, whatever cluster_stop_work says.
bool
    cluster_stop_breaks_quorum (const cluster_t *self);

//  True if a member of the observed view has been told to stop, and is still running.
bool
    cluster_is_stopping (const cluster_t *self, const member_t *member);

//  True once this start has got back the replicas that the cluster was missing. It then stays true.
bool
    cluster_has_caught_up (const cluster_t *self);

//  What a member has sent about itself. False: nothing yet; level is 0 then, and release may be known
//  from the view.
typedef struct {
    uint8_t level;                      // The newest format level that it knows
    char release[VIEW_RELEASE_MAX + 1]; // "": not known
    char name[VIEW_NAME_MAX + 1];       // Of its cluster
    uint8_t keys;                       // member_keys_t
    uint8_t syncs;                      // As in member_t
} about_t;
bool
    cluster_about (const cluster_t *self, node_id_t node, about_t *about);

//  Where another cluster has answered or called within the last minute; "" if none has. Valid until the next
//  call of any function.
const char *
    cluster_foreign (const cluster_t *self);

//  For the simulator's invariants: the accepted state, NULL if this node has none.
const view_t *
    cluster_accepted (const cluster_t *self);

typedef struct {
    uint64_t sent, received, refused; // Messages; refused: foreign, forged, malformed
    uint64_t elections, commits, failovers, joins, handovers, removals, voter_swaps, suspects;
    //  States sent as deltas; received as deltas; received deltas that did not apply, so that the whole state
    //  was requested; bytes saved by sending deltas.
    uint64_t deltas_sent, deltas_applied, deltas_refused, delta_bytes_saved;
} cluster_stats_t;
const cluster_stats_t *
    cluster_stats (const cluster_t *self);

#endif
