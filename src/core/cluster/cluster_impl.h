//  cluster_impl: shared by the files of the control plane. For those files only.
//
//  cluster_dispatch.c takes messages and cluster_tick.c the time; bootstrap.c finds or founds a cluster;
//  consensus.c agrees on states; heartbeat.c learns committed ones and holds the lease; coordinator*.c
//  decides the next state; admin.c carries operators' requests.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLUSTER_IMPL_H_INCLUDED
#define CLUSTER_IMPL_H_INCLUDED

#include "base/fault_rules.h"
#include "protocol/wire.h"
#include "cluster/placement/byte_balance.h"
#include "cluster.h"
#include "cluster/membership/swim.h"
#include "cluster/health/wait_window.h"

#define CLUSTER_NEVER UINT64_MAX
#define CLUSTER_CONTACTS_MAX (VIEW_MEMBERS_MAX + CLUSTER_SEEDS_MAX) // Nodes and addresses, before joining
#define CLUSTER_OTHERS_MAX 64    // Of them in one MEET_ANSWER
#define CLUSTER_SEEDS_MAX 64
#define CLUSTER_SMALL 32 // Up to this many members, sending a whole view to each of them is cheap
#define CLUSTER_CALLS_MAX 8    // Absent addresses that a member calls in one period
#define CLUSTER_FOREIGN_MS UINT64_C (60000) // How long another cluster is spoken of
#define CLUSTER_GONE_MAX 1024  // Ids of removed members: never accepted again
#define CLUSTER_ASKS_MAX 4096  // Requests of primaries, at the coordinator
#define CLUSTER_JOINERS_MAX 64 // At the coordinator
#define CLUSTER_ADMIN_MAX 32   // Open operators' requests: of this node, and at the coordinator
#define CLUSTER_WORDS_MAX 24   // All settings of a map fit in one request
#define CLUSTER_WORD_MAX 255   // Bytes
#define CLUSTER_ADMIN_MS 5000
#define CLUSTER_PLEAS_MAX 64   // Handovers requested at the same time
#define CLUSTER_LINKS_MAX 256  // Failed links that the coordinator remembers
#define CLUSTER_BLOCKED_MAX 64 // Failed learners that wait for their next attempt
//  Ballots above are forged: there are never so many elections
#define CLUSTER_STEPS_MAX 16       // Deltas that a coordinator keeps, and that a message may have
#define CLUSTER_LEFT_VERSIONS 1000 // A refounded state is this much newer than the one it is based on

typedef ballot_msg_t ballot_t;

//  One version of the view with its encoding; reference-counted.
typedef struct {
    unsigned holders;
    view_t *view;
    buf_t bytes;
    uint64_t digest; // Of bytes
} edition_t;

//  The delta from one version to the next.
typedef struct {
    uint64_t from, to;
    buf_t bytes;
} step_t;

//  Of a message: consecutive steps, and the digest of the resulting state.
typedef struct {
    uint64_t digest;
    uint32_t count;
    bytes_t steps[CLUSTER_STEPS_MAX];
} deltas_t;

typedef struct {
    node_id_t from;
    uint64_t at;
    wait_summary_t summary;
} wait_report_t;

#define HEARTBEAT_TIME_MASK ((UINT64_C (1) << 44) - 1) // Milliseconds for 500 years, as in a lease

//  How long commits wait for a member (slow_members.c).
typedef struct {
    wait_report_t disk, cpu;   // According to itself
    wait_report_t acks[2];     // According to two members
    wait_report_t stall, stalls[2]; // For how long its work has stood still: as above
    uint64_t hold, held_until; // Coordinator: the least length of its last quarantine, and when that ends
    bool was_called_back;      // Coordinator: since then, the cluster has needed it before it had recovered
} slowness_t;

//  How long this node waits for the CPU (slow_members.c).
typedef struct {
    uint64_t due_at;     // When the next tick is due; 0: its delay has been recorded
    uint64_t blocked_at; // When it last began to wait for its disk
    uint64_t report_at;
    wait_window_t window;
} cpu_waits_t;

typedef struct {
    int64_t own, agreed; // This machine's wall clock and the cluster's, minus `now`
    bool has_own, has_agreed;
    uint64_t quorum_at;  // When a majority of the voters had first sent their clocks
    uint64_t differs_at; // When the cluster's time first contradicted the time of the load
    uint64_t backlog_until; // Until then, replies may have queued up while this process was paused
    cluster_time_state_t state;
    uint64_t announce_at; // When the next RELOADING may be sent
    uint64_t cfg;         // The set of voters for which it has last decided whether to trust its own clock
    bool is_confirmed;    // The cluster's time comes from a majority of three or more voters
    uint64_t distrusted_error, distrusted_at; // How wrong its clock was then, and when; 0: it is trusted
} cluster_clock_t;

//  What a restarted member has reported about its replicas (recovery.h).
typedef struct {
    uint64_t starts; // The start that the report describes
    buf_t sound_to;  // As in cluster_config_t; empty if all replicas are verified
} trust_report_t;

//  What voters learn from a member's heartbeats. A pause of this node shifts `heard_at`, so it serves failure
//  detection only and must never bound a lease.
typedef struct {
    uint64_t heard_at;            // The last heartbeat, or when the wait for one began
    bool heard;                   // True if `heard_at` is the time of a heartbeat
    uint64_t gone_at;             // When SWIM or a refused connection reported it gone; 0 once it is back
    uint64_t deaf;                // How long it had been without a lease, by its last heartbeat
    uint64_t fresh_at;            // The latest reading of our clock that it has echoed
    uint64_t met_at;              // Its last MEET or answer to one, or 0
    uint64_t message_at;          // Its last message of any kind, or 0
    uint64_t lives_at;            // Its last heartbeat as a process that the view lists, or 0
    uint64_t loading_since, loading_at; // Its first and latest LOADING since it last ran, or 0
    uint64_t starts, restarted_at; // Its start number, and when this node saw that change; 0 if it has not
    uint64_t reported_restart_at;  // When its heartbeat last said that it has restarted recently, or 0
    uint64_t reloading_at;        // When it last announced that it will reload its data, or 0
    uint64_t later, later_at;     // A later start of its data directory, and when we first heard of that
    bool earlier_runs;            // A process of an earlier start has proved that it was alive after that
    uint64_t missed_since;        // Since when heartbeats with it have been failing, or 0
    uint64_t missed_elsewhere_at; // When another voter last reported the same, or 0
    uint64_t renewed_at;          // This node has not renewed its lease since then (renewals.h)
} peer_liveness_t;

//  A member in its role as a voter.
typedef struct {
    uint64_t clock;                // Its time, as in its last answer to a heartbeat
    uint64_t ack_sent_at, ack_cfg; // Its newest renewal of our lease
    uint64_t accepted_counter, accepted_version, accepted_at; // Its last ACCEPTED for one of our ballots
    uint64_t offered_version, offered_at; // The last version that we proposed as deltas, and since when
    uint64_t whole_version;               // It has requested this version in full
} peer_voter_t;

typedef enum { MARK_UNCHANGED, MARK_SET, MARK_CLEAR } mark_request_t;

//  What only the coordinator tracks about a member.
typedef struct {
    uint64_t suspect_at;            // When it saw the status SUSPECT committed; 0 for any other status
    uint64_t needed_at;             // When a partition last needed the member as its standby
    uint64_t asked_since;           // Since when it could be asked without interruption
    uint64_t suspect_version;       // The view with that status, or a later one
    uint64_t reported_renewal;      // The latest renewal by the voters that have accepted the proposal
    uint64_t last_renewal;          // That time at `suspect_at`. No lease of the member began later
    uint64_t awaited_until; // No fork is recorded before this time, because the member is starting
    uint64_t repeated_start; // The last start number that it listed in the same block as the one before
    uint64_t listed_at;             // When it listed a new start of the member, or 0
    uint64_t returned_at; // The same, or when the member last stopped being SUSPECT
    uint64_t linger_until; // A leaving member without replicas stays in the view until then; 0: not set yet
    mark_request_t mark_request; // Its latest STAY, until a proposal has used it
    uint64_t deaf_hold, held_until; // How long a flapping member stays SUSPECT, and until when
    bool stops;                     // The member itself has asked to leave
    uint32_t offered;               // One bit for each operator's request that it has answered with OFFER
} peer_coordinator_t;

//  A member's answers to health surveys, which are numbered from 1.
typedef struct {
    uint64_t asked, surveyed; // The last survey in which it was asked, and the last that it answered
    uint64_t reported;        // The last survey in which it sent a report
    bool unleased;            // That report said that it has no lease
} peer_survey_t;

//  A member's configuration (agreed_settings.h).
typedef struct {
    agreed_settings_t requested;
    uint64_t starts, serial; // Which start and which reload this describes
    uint64_t expires_at;     // When the request lapses unless it is repeated; 0 before the first one
    buf_t report;            // See settings_report.h
} member_settings_t;

//  When a member first and last announced that it is stopping (planned_stop.h), or 0.
typedef struct {
    uint64_t since, at;
} peer_stop_t;

typedef struct {
    uint64_t leased_at;  // When this start got its first lease, or 0
    uint64_t learned_at; // When it was last receiving a missing replica
    bool is_complete;
} catch_up_t;

//  What this node knows of a member, itself included. Peers are sorted by ID.
typedef struct {
    node_id_t id;
    peer_liveness_t liveness;
    peer_voter_t voter;
    peer_coordinator_t coord;
    peer_survey_t survey;
    peer_stop_t stop;
    trust_report_t trust;
    slowness_t slowness;
    member_settings_t settings;
    uint64_t known_version; // As in its last heartbeat
    uint64_t applied_version, awaited_version; // As in its APPLIED (view_barrier.h)
    uint64_t published_at, published_version;
    bool published_delta;           // That version was sent as deltas
    uint64_t view_sent_at, view_due_at; // See cluster_view_in_transit
    uint64_t fetched_at;            // When FETCH was last sent to it
    about_t about;                  // Its level is 0 until it has answered
    uint64_t about_at, about_pause; // When it is asked next
    bool is_unverified;             // It is known only from the stored view, so it may run any release
    uint64_t verify_at;             // When admission.c may next send it a question
    bool needs_meet;                // Its last message left open what its view is, which MEET finds out
    int64_t wall_offset;            // Its wall clock minus our `now`
    uint64_t wall_at;               // When that was measured, or 0
    uint64_t wall_cfg;              // The set of voters that it knew then
    bool distrusts_clock;           // It has sent the cluster's time, and not its wall clock
    bool has_sizes;                 // It has sent a report (sizes.h)
    size_limit_t limit;             // As in that report
    char endpoint[CLUSTER_ENDPOINT_MAX];
} peer_t;

//  A former member.
typedef struct {
    node_id_t id;
    uint64_t at; // When it was removed
    uint64_t published_at;
    char endpoint[CLUSTER_ENDPOINT_MAX];
} gone_t;

//  A node met before there is a cluster, or an address to contact.
typedef struct {
    node_id_t id;      // 0: a seed that has not answered yet
    uint64_t heard_at; // 0: never
    uint64_t added_at;
    node_id_t promise; // The node it would found a cluster with; 0: none yet
    uint64_t seed_bit;   // Stands for this seed in `reached_by` and `own_seeds`
    uint64_t reached_by; // The seeds that are other addresses of this node
    bool seed;
    bool invites;    // It has been told to bootstrap a cluster, and takes along those that promise it
    uint8_t level;   // The newest format level that it knows
    member_t member; // Once it has answered
    char endpoint[CLUSTER_ENDPOINT_MAX];
} contact_t;

typedef enum { CONSENSUS_IDLE, CONSENSUS_ASKING, CONSENSUS_CANDIDATE,
    CONSENSUS_COORDINATOR } consensus_role_t;

//  The voters that support a ballot of this node.
typedef struct {
    node_id_t ids[2 * VIEW_VOTERS_MAX];
    uint8_t count;
} tally_t;

//  replication 2 and 3. accepted is NULL on nodes that are not voters.
typedef struct {
    ballot_t promised, accepted_ballot, mine;
    uint64_t counter_seen;
    edition_t *accepted;
    uint64_t accepted_version; // Kept, with its ballot, when the state is dropped
    consensus_role_t role;
    bool barrier; // Coordinator: a state is committed under this ballot
    bool pending; // Coordinator: accepted is proposed, not committed
    bool unkept;  // What is on disk is older
    uint64_t dirty_since; // When the disk first did not take it in time; 0: the disk is up to date
    ballot_t owed_vote;   // This vote is sent once it is on disk; node 0: none
    tally_t prevotes, votes;
    ballot_t campaign;       // The ballot for which `votes` are counted; node 0: none
    uint8_t campaigns;       // How often it has asked for votes since it last knew a coordinator
    uint64_t others_done_at; // Coordinator: since when only its own disk holds up a commit, or 0
    uint64_t heard_at; // From a coordinator
    uint64_t election_at;
    bool deferred; // election_at was postponed, so that other voters stand first
    uint64_t rounds; // Failed elections in a row
    //  Called on the coordinator after a commit; before: the previous known state, or NULL; first: the first
    //  commit under its ballot
    void (*on_elected) (cluster_t *self);
    void (*on_deposed) (cluster_t *self);
    void (*on_committed) (cluster_t *self, const view_t *before, bool first);
} consensus_t;

typedef struct {
    peer_type_t what;
    uint32_t partition;
    uint64_t epoch;
    node_id_t from, node;
    uint64_t tenure, commit; // Of the sender's log; 0 if unknown
    bool adopted; // The sender's data directory is an adopted copy
} coordinator_request_t;

typedef struct {
    member_t member;
    uint8_t level; // The newest format level that it knows
} joiner_t;

//  An operator's request at the coordinator.
typedef enum { REQUEST_FREE, REQUEST_WAITING, REQUEST_PROPOSED, REQUEST_ANSWERED } order_state_t;
typedef struct {
    order_state_t state;
    node_id_t from;
    uint64_t number, at;
    buf_t words;       // Encoded array
    bool waits;        // Cannot be decided yet: checked again later
    uint64_t asked_at; // When a primary was asked to do it, or members for offers; 0: never
    struct {
        uint32_t partition;
        uint64_t epoch; // In which offers are collected; 0: none are
        node_id_t best;
        uint64_t offer, tenure; // Of that member, and of its log
    } recovery;
    unsigned status;
    char text[CLUSTER_TEXT_MAX];
} order_t;

//  An operator's request at the node that received it.
typedef struct {
    uint64_t number; // 0: free
    uint64_t sent_at, until;
    uint64_t barrier; // The version that a "barrier" request waits for, or 0
    bool answered;
    unsigned status;
    buf_t words;
    char text[CLUSTER_TEXT_MAX];
} admin_t;

//  A learner that failed.
typedef struct {
    uint32_t partition;
    node_id_t node;
    uint64_t until;
    uint64_t pause;
} blocked_t;

//  A member has reported that another one does not answer its probes.
typedef struct {
    node_id_t from, to;
    uint64_t since, at; // The first and the last report
    uint8_t kind;       // link_kind_t
} failed_link_t;

//  A primary was asked to hand over in that epoch.
typedef struct {
    uint32_t partition;
    uint64_t epoch;
    node_id_t node;
    uint64_t at; // The last time; 0: free
} plea_t;

typedef struct {
    uint64_t decide_at; // NEVER: nothing to decide
    uint64_t check_at;  // No member can reach the silence limit before that
    uint64_t since;     // When its first state was committed
    uint64_t era_at;      // When `era` ends. Every member keeps these two, in case it is elected
    uint32_t era;
    bool has_resumed_era; // Since the election, era_at has been checked against the view's era_began
    bool resigns;  // It is slow or its links fail, and only another coordinator can quarantine it
    bool restless; // A decision depends on time: decide again at…
    uint64_t restless_at;
    uint64_t even_version; // Primaries and copies are balanced in this version
    uint64_t moves_left_version; // The last proposal, whose plan had moves_left moves
    uint32_t moves_left;
    bool move_waits;            // A move for balancing bytes is due, but has not begun
    uint64_t strain_changed_at; // Since when the other way of balancing would be right; 0: it would not
    uint64_t hurry_until;       // An operator is waiting, so until then such a change takes effect at once
    uint32_t cursor;       // The partition to start with next time
    plea_t pleas[CLUSTER_PLEAS_MAX];
    node_id_t target[VIEW_VOTERS_MAX]; // The voters there should be, and since when
    uint8_t target_count;
    uint64_t target_at;
    coordinator_request_t *asks; // Room for CLUSTER_ASKS_MAX, or NULL
    uint32_t asks_count;
    uint16_t *asked; // By partition: index in asks + 1
    edition_t *restart_view; // The first view that listed a restart, for cluster.restart_wait; otherwise NULL
    uint64_t restart_at;     // When it was learned. Every member keeps these two (late_members.h)
    uint64_t *deferred_at; // By partition: when a fork or claim last had to wait for a late member, or 0
    uint8_t *lost;   // By partition: 1: has no live copy, and that was reported
    uint32_t deferred_rebuilds[REBUILD_WAIT_LIMIT]; // Partitions, as of the last decision
    node_id_t *former; // By partition: the member with a folder whose copy is missing; 0: none is known
    struct swept_partition *swept; // By partition, once a primary has reported a sweep; otherwise NULL
    joiner_t *joiners;
    uint32_t joiners_count;
    blocked_t blocked[CLUSTER_BLOCKED_MAX];
    failed_link_t links[CLUSTER_LINKS_MAX];
    uint32_t links_count;
    order_t requests[CLUSTER_ADMIN_MAX];
} coordinator_t;

//  Pings to all members: one survey at a time serves all that wait.
typedef struct {
    uint64_t number; // Of the last one started; 0: none
    uint64_t wanted; // The last one that is waited for
    uint64_t begun_at;
    uint64_t repeat_at; // When silent members are asked again; 0: never
    bool open;
    buf_t report;                  // Of this node
    buf_t reports, reports_before; // Of others, in this survey and in the previous one: [node, report]…
    uint64_t mark;                 // Added to make the number of a ping: those of SWIM start elsewhere
} survey_t;

//  The sizes of partitions (cluster_sizes.c).
typedef struct {
    partition_size_t *parts;    // By partition; NULL before the first report
    node_id_t *reporters;       // By partition: the member whose report is in `parts`
    buf_t own[VIEW_ACTORS_MAX]; // The latest report of each storage actor
    bool unsent;                // One of those is newer than what the coordinator has
    node_id_t sent_to;
    uint64_t sent_at;
    bool changed; // Since the coordinator last reviewed them
    uint64_t review_at;
} cluster_sizes_t;

struct cluster {
    cluster_config_t config; // Its agreed settings follow the view
    member_settings_t settings;
    cluster_port_t port;
    lease_t *lease;
    node_id_t id;
    uint64_t cluster; // 0: knows none
    cluster_state_t state;
    char why[CLUSTER_TEXT_MAX];
    bool is_outdated;
    uint32_t refused_partitions; // See cluster_refused_partitions
    uint64_t random;
    uint64_t now, ticked_at;
    bool ticked;
    uint64_t meet_cluster; // From the head of the message being handled
    swim_t *swim;
    uint64_t swim_at;
    consensus_t reg;
    coordinator_t coord;

    step_t steps[CLUSTER_STEPS_MAX]; // Coordinator: consecutive
    uint32_t steps_count;
    edition_t *known;       // The newest committed view, or NULL
    edition_t *before_upgrade; // The last one before the format level rose, or NULL
    uint64_t known_at;      // When it was learned
    uint64_t applied_version; // See cluster_set_applied
    uint64_t generation_at; // When this generation began: older acknowledgements do not count
    uint64_t heartbeat_at;  // The next one
    uint64_t sent_at;       // The last one
    uint64_t heartbeat_tag; // Random bits above HEARTBEAT_TIME_MASK, sent with the time of each heartbeat
    uint64_t leased_until;
    uint64_t leased_at;    // When it last had a lease, or started to wait for one
    uint64_t unleased_at;  // When it last had none, or was suspended
    uint32_t rotation;     // The next one to ask while there is no lease
    node_id_t coordinator; // The last known one
    uint64_t coordinator_at;
    bool returns; // It was a member before it started, and has its folder still
    bool adopted; // Its data directory was a copy at this start
    uint64_t abstains_until; // That is a copy: until then it votes only if the cluster lists this start
    uint64_t alone_until;    // As the only voter, it waits until then for another member's answer; 0: no wait
    bool listed;  // The known view lists this start; always true without a folder
    bool leaving; // This process is shutting down
    bool stopping; // Likewise, but it will return with its data directory
    catch_up_t catch_up;
    struct {
        uint64_t until, ask_at; // Until when this member counts as diverged, and when STAY may be repeated
    } diverged;
    bool drained; // An operator drained it, and has not cancelled that

    peer_t *peers;
    uint32_t peers_count;
    gone_t *gone; // A ring buffer
    uint32_t gone_count, gone_next;
    contact_t *contacts;
    uint32_t contacts_count, contacts_room, seeds_count;
    uint64_t own_seeds; // The seeds that have turned out to be addresses of this node
    bool is_init_requested;
    uint64_t meet_at;
    uint64_t began_at;
    uint64_t called_at;                 // Last call by a member of a cluster: no new cluster is founded then
    uint64_t joining_at;                // While JOINING: the last answer of a member of that cluster
    uint32_t call_next;                 // The next absent address to call
    char foreign[CLUSTER_ENDPOINT_MAX]; // The last known address of another cluster
    uint64_t foreign_at, foreign_told_at;
    node_id_t promise;
    uint64_t met_at, majority_at; // When enough nodes had met, and enough had promised to found with this
                                  // one; or NEVER
    uint64_t promised_at;
    bool founding; // It has proposed v = 1

    admin_t admins[CLUSTER_ADMIN_MAX];
    uint64_t admin_number;
    uint64_t leave_at;
    uint64_t drain_number; // Of the repeated drain request after it was SUSPECT; 0: none

    buf_t body, list; // The message being sent, and its LIST field
    survey_t survey;
    cluster_sizes_t sizes;
    cpu_waits_t cpu_waits;
    cluster_clock_t clock;
    cluster_stats_t stats;
    uint32_t under_replicated; // As coordinator: partitions in the last view
    uint64_t refused_at;       // The last EVENT_REFUSED: at most one a second
    bool refused_once;
};

//  The next state, made from the known one. Each partition is changed at most once.
typedef struct {
    cluster_t *cluster;
    const view_t *base;
    view_t *view;
    bool changed;
    placement_loads_t loads; // For placement_anyone
} draft_t;

//  ------------------------------------------------------------------------------------------------
//  cluster_tick.c: advances self->now, which stays monotonic even if the caller's clock is not.
void
    cluster_set_now (cluster_t *self, uint64_t now);

//  ------------------------------------------------------------------------------------------------
//  cluster_state.c

//  True for a member with persistence that is stopping, or has been away for less than cluster.return_wait.
bool
    coordinator_awaits (const cluster_t *self, const member_t *member);
//  The same for any missing member, even one that is quarantined or has its replicas only in memory.
bool
    coordinator_hopes_for (const cluster_t *self, const member_t *member);
//  A member does not answer, or its process has ended: the coordinator checks it soon.
void
    cluster_gone (cluster_t *self, node_id_t node);

//  A pseudorandom number, seeded by the configuration.
uint64_t
    cluster_random (cluster_t *self);
uint64_t
    cluster_heartbeat (const cluster_t *self);
//  Two heartbeats and the network's delay: silence up to this is normal.
uint64_t
    cluster_recent (const cluster_t *self);
//  Counts a refused message, and reports at most one a second.
void
    cluster_refuse (cluster_t *self, node_id_t from, const char *why);
void
    cluster_event (cluster_t *self, cluster_event_t event, uint32_t partition, node_id_t node,
                   const char *text);
//  The process must end.
void
    cluster_end (cluster_t *self, cluster_state_t state, const char *why);
const member_t *
    heartbeat_self (const cluster_t *self); // As in the known view; NULL: not a member
bool
    consensus_votes (const cluster_t *self); // In its own accepted state
//  True while this member runs on an adopted copy of a data directory that may turn out to be outdated.
bool
    consensus_abstains (const cluster_t *self);
//  The latest start of this member that `voted` or the known view lists.
uint64_t
    cluster_listed_starts (const cluster_t *self, const view_t *voted);
//  True if the view lists this very start, and not another one that has the same number (start_number.h).
bool
    cluster_lists_this_start (const cluster_t *self, const view_t *view);
bool
    consensus_coordinates (const cluster_t *self); // Is coordinator, and its first state is committed
//  Silence of the coordinator after which an election may begin.
uint64_t
    consensus_patience (const cluster_t *self);
void
    consensus_await (cluster_t *self); // Restarts the wait for a coordinator
void
    consensus_step_down (cluster_t *self);
//  The coordinator steps down because another voter is better connected. Does nothing if it is the only one.
void
    consensus_resign (cluster_t *self);
//  That member says that it does not coordinate. If it did so far, an election begins at once.
void
    consensus_note_resignation (cluster_t *self, node_id_t node);
//  There may soon be something to decide.
void
    coordinator_wake (cluster_t *self);
//  Was heard within two heartbeats, and had received something from this node shortly before that. Excludes
//  delayed messages, and members that can send but not receive.
bool
    coordinator_is_responsive (const cluster_t *self, node_id_t id);
//  True if heartbeats with that member work in both directions. Can be passed to view_quorum.
bool
    cluster_hears (const void *cluster, node_id_t id);
//  Makes a member SUSPECT for a time that doubles with each occasion, so that it does not flap.
void
    member_hold (const cluster_t *self, peer_t *peer);

//  ------------------------------------------------------------------------------------------------
//  cluster_peers.c

//  Takes the view, even on failure: NULL without memory. bytes: its encoding; empty: not made yet.
edition_t *
    edition_new (view_t *view, bytes_t bytes);
edition_t *
    edition_hold (edition_t *self);
void
    edition_drop (edition_t **self_p);
//  The edition with that encoding: an existing one, or decoded. NULL: not a view, or no memory.
edition_t *
    edition_of (cluster_t *self, bytes_t bytes, const char **why);

peer_t *
    peer_find (const cluster_t *self, node_id_t id);
//  Sets peers to the members of the known and the accepted view. False without memory.
bool
    peers_follow (cluster_t *self, const edition_t *known, const edition_t *accepted);
void
    peers_free (cluster_t *self);
bool
    gone_has (const cluster_t *self, node_id_t id);
gone_t *
    gone_find (const cluster_t *self, node_id_t id);
void
    gone_add (cluster_t *self, node_id_t id, const char *endpoint);

//  ------------------------------------------------------------------------------------------------
//  cluster_send.c: a message to this node itself, or to an unknown one, is dropped

void
    cluster_send (cluster_t *self, node_id_t to, const peer_message_t *message);
//  Sends a view or deltas, which must not be repeated while cluster_view_in_transit is true.
void
    cluster_send_view (cluster_t *self, peer_t *peer, const peer_message_t *message);
bool
    cluster_view_in_transit (const cluster_t *self, const peer_t *peer);
void
    cluster_send_at (cluster_t *self, node_id_t to, const char *endpoint, uint64_t cluster,
                     const peer_message_t *message);
//  Copies a text of a message into a string. False: it does not fit, or is not UTF-8.
bool
    cluster_copy_text (bytes_t text, char *copy, size_t capacity);

//  ------------------------------------------------------------------------------------------------
//  about.c

//  The name of this node's cluster: as in the view, or else as configured.
const char *
    about_name (const cluster_t *self);
//  This node's identity for a message, and the checked copy of another node's. False: malformed.
identity_msg_t
    about_identity (const cluster_t *self);
bool
    about_read (const identity_msg_t *identity, about_t *about);
void
    about_ask (cluster_t *self, node_id_t node);
//  Asks members whose fields are missing, at growing intervals.
void
    about_tick (cluster_t *self);
//  The newest level that all members of that view know. If it is not above the view's own, text lists the
//  members that know no newer one, and they are asked again.
uint8_t
    about_level (cluster_t *self, const view_t *view, char text[CLUSTER_TEXT_MAX]);

//  ------------------------------------------------------------------------------------------------
//  consensus.c. Handlers return false if the message was malformed.

typedef bool (cluster_handler_fn) (cluster_t *self, node_id_t from, const peer_message_t *message);

cluster_handler_fn consensus_on_prevote, consensus_on_prevote_answer, consensus_on_req_vote,
    consensus_on_vote, consensus_on_accept, consensus_on_accept_delta, consensus_on_accept_whole,
    consensus_on_accepted, consensus_on_nack;
void
    consensus_tick (cluster_t *self);
uint64_t
    consensus_next (const cluster_t *self);
//  Each heartbeat: tells the voters that this node is still the coordinator.
void
    consensus_heartbeat (cluster_t *self);
//  Proposes a state; takes it. False without memory: nothing happened.
bool
    consensus_propose (cluster_t *self, view_t *view);
//  Proposes the first state of a cluster that this node founds.
bool
    consensus_found (cluster_t *self, view_t *view);
//  Continues alone with that state. False without memory: nothing happened.
bool
    consensus_refound (cluster_t *self, const view_t *from);

//  ------------------------------------------------------------------------------------------------
//  second_opinion.c: voters tell each other which members they miss

cluster_handler_fn second_opinion_on_missing;
//  Called with each heartbeat.
void
    second_opinion_tick (cluster_t *self);
//  True if another voter misses that member too, or if there is no voter to ask.
bool
    second_opinion_confirms (const cluster_t *self, const peer_t *peer);
//  True if this voter has long had no lease, or missed a member that no other voter is known to miss.
bool
    second_opinion_contradicts (const cluster_t *self);

//  ------------------------------------------------------------------------------------------------
//  quarantine.c: the coordinator finds the member at fault when links between members fail

//  PEER_LINK_DOWN.
void
    quarantine_on_report (cluster_t *self, const coordinator_request_t *report);
//  Makes the member at fault SUSPECT, if the reports identify one.
void
    quarantine_decide (draft_t *draft);
//  True while a quarantined member's links still fail, or it is still slow.
bool
    quarantine_lasts (const cluster_t *self, node_id_t id);
//  True if the member has the only usable replica of a partition. Such a member serves, however badly.
bool
    quarantine_exempts (const view_t *view, node_id_t id);

//  ------------------------------------------------------------------------------------------------
//  slow_members.c: the coordinator quarantines a member that holds up the others

cluster_handler_fn slow_members_on_waits;
//  This node waits long for that member, which may be itself.
void
    slow_members_report (cluster_t *self, node_id_t node, link_kind_t cause, wait_summary_t summary);
//  Sends this node's current reports to a member that checks the cluster's health.
void
    slow_members_repeat (cluster_t *self, node_id_t to);
//  Call it whenever the time advances, and slow_members_tick with each heartbeat.
void
    slow_members_note_time (cluster_t *self);
void
    slow_members_tick (cluster_t *self);
void
    slow_members_decide (draft_t *draft);
//  True while a member that was quarantined for being slow or stuck must stay out.
bool
    slow_members_holds (const cluster_t *self, node_id_t id);

//  ------------------------------------------------------------------------------------------------
//  standby.c: the replica whose removal has left a primary alone

//  Call after that member was removed from the in-sync set for not answering.
void
    standby_appoint (draft_t *draft, uint32_t partition, node_id_t id);
//  True if the standby may take over, provided that it still has its data.
bool
    standby_may_lead (const draft_t *draft, uint32_t partition);
//  Dismisses the standbys that the draft has made useless. Call it last.
void
    standby_review (draft_t *draft);

//  ------------------------------------------------------------------------------------------------
//  clock.c

//  This node's wall clock, 0: not known; and the reading of another node's.
uint64_t
    clock_wall (const cluster_t *self);
void
    clock_note (cluster_t *self, peer_t *peer, const hb_ack_msg_t *ack);
//  Fills in the time that this voter votes for.
void
    clock_add_vote (cluster_t *self, hb_ack_msg_t *ack);

//  ------------------------------------------------------------------------------------------------
//  survey.c

//  A member has answered the ping of that number, which may be one of SWIM's.
void
    survey_answered (cluster_t *self, node_id_t from, uint64_t number);
//  Ends a survey and starts the next one when due. Returns when it wants to be called again.
uint64_t
    survey_tick (cluster_t *self);
void
    survey_free (cluster_t *self);
cluster_handler_fn survey_on_report_please, survey_on_report;

//  ------------------------------------------------------------------------------------------------
//  cluster_sizes.c

cluster_handler_fn cluster_sizes_on_report;
//  Sends this member's report, if it has one. `to` may be this member itself.
void
    cluster_sizes_send (cluster_t *self, node_id_t to);
//  Called with each heartbeat.
void
    cluster_sizes_tick (cluster_t *self);
//  The loads under that view, which the caller owns. Returns NULL if no sizes are known, or without memory.
loads_t *
    cluster_sizes_loads (const cluster_t *self, const view_t *view);
void
    cluster_sizes_free (cluster_t *self);

//  ------------------------------------------------------------------------------------------------
//  coordinator_bytes.c

//  An operator has asked for rebalancing, and should not have to wait for the sizes to prove steady.
void
    coordinator_hurry (cluster_t *self);
//  Sets the view's `by_bytes` according to the target that counting would lead to. Returns false while a
//  change is waiting to prove steady.
bool
    coordinator_choose_balance (draft_t *draft, loads_t *loads, const placement_t *by_count);
//  The member for a missing replica: the planned one unless its memory is tight. Returns 0 if it fits
//  nowhere.
node_id_t
    coordinator_fit (loads_t *loads, uint32_t partition, node_id_t planned, placement_barred_fn *barred,
                     const void *arg);
//  Returns false if the partition cannot be changed in this draft.
bool
    coordinator_begin_move (draft_t *draft, const byte_move_t *move);
//  Begins an operator's move and pins the partition, or refuses the request.
void
    coordinator_move (draft_t *draft, order_t *request, const byte_move_t *move);

//  ------------------------------------------------------------------------------------------------
//  cluster_deltas.c

//  Stores the delta from one state to the next; drops all of them.
void
    deltas_add (cluster_t *self, const edition_t *before, const edition_t *after);
void
    deltas_forget (cluster_t *self);
//  Sends the edition as ACCEPT_DELTA or PUBLISH_DELTA. False, and nothing is sent: there are no deltas from
//  the peer's version, or none shorter than the whole state.
bool
    deltas_send (cluster_t *self, peer_type_t type, peer_t *peer, const edition_t *edition);
//  Reads the list of deltas in such a message. False: malformed.
bool
    deltas_open (uint64_t digest, bytes_t list, deltas_t *deltas);
//  The result of the deltas, applied to the known or accepted state. NULL: they do not apply, or no memory.
edition_t *
    deltas_edition (cluster_t *self, const deltas_t *deltas, uint64_t version);

//  ------------------------------------------------------------------------------------------------
//  heartbeat.c

cluster_handler_fn heartbeat_on_hb, heartbeat_on_hb_ack, heartbeat_on_publish, heartbeat_on_publish_delta,
    heartbeat_on_fetch;
void
    heartbeat_tick (cluster_t *self);
//  Lets the storage actors confirm reads in this voter's name. Must be called before an acceptance counts.
void
    heartbeat_share_standing (cluster_t *self);
//  Makes a committed state the known one. False: older, or without memory.
bool
    heartbeat_learn (cluster_t *self, edition_t *edition);
//  Unless it was sent a moment ago.
void
    heartbeat_publish (cluster_t *self, peer_t *peer);
//  As deltas the first time, if possible.
void
    heartbeat_publish_now (cluster_t *self, peer_t *peer);
//  Sends the whole state to a node that is not a member, or not at this address.
void
    heartbeat_publish_at (cluster_t *self, node_id_t to, const char *endpoint);
//  Sends a view without that former member, which knows `version` and supports `level`. False, and nothing
//  is sent, if there is none that it can read.
bool
    heartbeat_tell_removed (cluster_t *self, node_id_t to, const char *endpoint, uint64_t version,
                            unsigned level);
//  Asks for a newer state, once a heartbeat.
void
    heartbeat_fetch (cluster_t *self, peer_t *peer);
//  A large cluster's first view travels down a tree, as the founder's traffic would otherwise grow with the
//  square of the members. A member that it misses gets it in reply to its MEET. False: it is another view.
bool
    heartbeat_relay_first_view (cluster_t *self);

//  ------------------------------------------------------------------------------------------------
//  bootstrap.c

cluster_handler_fn bootstrap_on_meet, bootstrap_on_meet_answer, bootstrap_on_refused;
void
    bootstrap_tick (cluster_t *self);
uint64_t
    bootstrap_next (const cluster_t *self);
//  Handles a message that this node has sent to itself through one of its seeds.
void
    bootstrap_on_own_message (cluster_t *self, mp_reader_t *reader);
//  Carries out `zgrid init`. Returns a status, and sets *why to the reason for it.
[[nodiscard]] unsigned
    bootstrap_init (cluster_t *self, const char **why);
//  Sends MEET to one address.
void
    bootstrap_meet (cluster_t *self, node_id_t to, const char *endpoint);
//  A member calls addresses where restarted nodes may be that know no cluster, or found another one.
void
    bootstrap_call (cluster_t *self);
//  Without a lease for long, a member asks others for the state, or for their ids.
void
    bootstrap_query_members (cluster_t *self);
//  A member that has started again asks the coordinator to list that start, with each heartbeat.
void
    bootstrap_return (cluster_t *self);

//  ------------------------------------------------------------------------------------------------
//  coordinator*.c

//  The partition's epoch: +1, if there is one left (cluster_state.c).
bool
    part_raise (draft_t *draft, uint32_t partition);

bool
    coordinator_new (cluster_t *self);
void
    coordinator_free (cluster_t *self);
void
    coordinator_tick (cluster_t *self);
uint64_t
    coordinator_next (const cluster_t *self);
cluster_handler_fn coordinator_on_request;
void
    coordinator_accept (cluster_t *self, const coordinator_request_t *ask);
void
    coordinator_join (cluster_t *self, const member_t *member, uint8_t level);
void
    coordinator_members (draft_t *draft);
//  era.c: starts the timer if the known view has a new era, and begins the next era when it is due.
void
    era_follow_view (cluster_t *self);
void
    era_decide (draft_t *draft);
void
    coordinator_parts (draft_t *draft);
//  The primary cannot go on, and serves no more: another copy in sync takes over, if there is one.
void
    coordinator_relieve (draft_t *draft, uint32_t partition);
//  The standby has confirmed that it has its data: it takes over if the primary is still away.
void
    coordinator_promote_standby (draft_t *draft, uint32_t partition);
//  The in-sync replica that should replace the primary, or 0. `primaries` counts those of each member.
node_id_t
    coordinator_successor (const draft_t *draft, uint32_t partition, const uint32_t *primaries);
//  Requests a handover and remembers it. Returns false if one is in progress there, or too many elsewhere.
bool
    coordinator_request_handover (cluster_t *self, uint32_t partition, node_id_t node);
bool
    coordinator_has_handovers (const cluster_t *self);
//  Missing and surplus copies, and balance. coordinator_copies.c
void
    coordinator_copies (draft_t *draft);
//  The total number of moves, for progress reports.
void
    coordinator_total (draft_t *draft);
//  Asks the primary of a partition to hand it over.
void
    coordinator_plea (cluster_t *self, uint32_t partition, node_id_t node);
//  That learner failed: no retry for a while.
void
    coordinator_block (cluster_t *self, uint32_t partition, node_id_t node);
//  That member has completed a copy.
void
    coordinator_unblock (cluster_t *self, node_id_t node);
void
    coordinator_voters (draft_t *draft);
void
    coordinator_events (cluster_t *self, const view_t *before, const view_t *after);

//  swept_partitions.c
bool
    swept_partitions_on_report (cluster_t *self, node_id_t from, const peer_message_t *message);
//  Ends the sweep for old hashes if it is complete. Call it after the draft's epochs are final.
void
    swept_partitions_decide (draft_t *draft);

//  ------------------------------------------------------------------------------------------------
//  admin.c

cluster_handler_fn admin_on_request, admin_on_answer;
//  At the coordinator
void
    coordinator_requests (draft_t *draft);
void
    coordinator_requests_committed (cluster_t *self);
void
    coordinator_requests_drop (cluster_t *self);
//  The proposal failed.
void
    coordinator_requests_again (cluster_t *self);
void
    admin_tick (cluster_t *self);
void
    admin_free (cluster_t *self);
//  Sends the message to the coordinator, or to all voters if it is not known.
void
    admin_post (cluster_t *self, const peer_message_t *message);

#endif
