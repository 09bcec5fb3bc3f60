//  sim: whole clusters of the production cores, with clients, a network and faults, on one thread, in
//  virtual time, from one seed. What the files of tests/sim share; `sim --help` says how it is used.
//
//  Times are microseconds of the simulation (`time_us`), unless they are called local: milliseconds of
//  one node's own clock, which drifts.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SIM_H_INCLUDED
#define SIM_H_INCLUDED

#include "cluster/cluster.h"
#include "router/transact.h"
#include "lib/linear.h"
#include "cluster/migration/migration.h"
#include "data/partition/session_id.h"
#include "lib/inspect.h"
#include "cluster/health/link_traffic.h"
#include "sim_chance.h"
#include "sim_config.h"
#include "sim_recipe.h"

#define SIM_SLOTS_MAX 64 // Machines; each runs one process at a time
#define SIM_ACTORS_MAX 3 // Storage actors of one process
#define SIM_PARTITIONS_MAX 16
#define SIM_CLIENTS_MAX 8
#define SIM_WINDOW_MAX 8 // Requests of one client that are open at the same time
#define SIM_KEYS_MAX 16
#define SIM_WHY_MAX 400 // Bytes of the description of a failure
#define SIM_NOBODY UINT32_MAX
#define SIM_SECOND UINT64_C (1000000)
#define SIM_BEACON_PORT 7000
#define SIM_ROUTER_PORT 6000
#define SIM_AP_CLIENT 100   // Who asks for the map in ap mode; clients are numbered below it
#define SIM_BACKUP_CLIENT 101 // Who makes backups, and restores one
#define SIM_QUIET_CLIENT 102 // Who writes in scenarios, and gets no replies
#define SIM_PIPELINE_CLIENT 103 // The client that pipelines requests for one key
#define SIM_KEPT_CLIENT 104 // The owners of kept entries
#define SIM_JOINED_CLIENT 140 // The gateways whose transactions are joined, from there on
#define SIM_TRANSACT_CLIENT 150 // The clients that send TRANSACT, from there on
#define SIM_COLLECTION_CLIENT 170 // The clients that use collections, from there on
#define SIM_LOCK_CLIENT 200 // Who asks for locks, from there on
#define SIM_COMMIT_CLIENT 300 // Who changes keys of several partitions together, from there on
#define SIM_FOLLOW_CLIENT 900 // The followers of whole commits and their writers, from there on
#define SIM_WATCH_CLIENT 1000 // The watchers and their writer, from there on

typedef struct sim sim_t;
typedef struct process process_t;
typedef struct disk disk_t;
typedef struct plan plan_t;

//  For a new session: other bytes each time, and the same ones when the schedule runs again.
void
    sim_session_random (sim_t *sim, uint8_t random[SESSION_RANDOM]);

//  ------------------------------------------------------------------------------------------------
//  Events (sim_kernel.c)

typedef struct event event_t;
typedef void (event_fn) (sim_t *sim, event_t *event);

//  Who answers whom. Travels as a frame beside a request and back with its reply.
typedef struct {
    uint32_t client; // With `via`: the index of a gateway, or SIM_NOBODY
    uint32_t via;  // Process whose router passed it on, or SIM_NOBODY
    uint64_t mark; // Then: what that router calls it
} route_t;

//  The kinds of connection between members. Each has a port of its own, and can fail on its own.
typedef enum { CHANNEL_CONTROL, CHANNEL_DATA, CHANNEL_MIGRATION, CHANNEL_REQUESTS, CHANNELS } channel_t;

//  Something that happens later. Whoever runs it owns it then, and hands it on or frees it.
struct event {
    event_t *next; // In a queue of an actor, or among free ones
    event_fn *run;
    uint64_t time;    // When
    uint32_t process; // Index into sim->processes, SIM_NOBODY: whoever is at slot and port
    uint32_t slot, port;
    uint32_t from; // Slot of the sender, SIM_NOBODY: a client
    node_id_t from_id, to_id;
    unsigned kind; // item_t; otherwise as the receiver knows
    uint32_t actor, number;
    channel_t channel;
    bool once; // The network may lose it, but does not double it
    bool is_deferred; // It waits for a thread that stands still
    uint64_t a, b;
    const view_t *view;
    route_t route;
    uint32_t room; // Of data
    uint32_t size;
    uint8_t data[]; // A body
};

//  An event with a copy of a body; everything else is 0. Never NULL.
event_t *
    event_new (event_fn *run, bytes_t body);
void
    event_free (event_t *self);
static inline bytes_t
event_body (const event_t *self)
{
    return bytes_of (self->data, self->size);
}

//  It runs at that time, after everything that was given the same time before it.
void
    sim_at (sim_t *self, uint64_t time_us, event_t *event);
//  Like sim_at, for an event that waits until a pause ends at that time.
void
    sim_defer (sim_t *self, uint64_t time_us, event_t *event);
//  Moves the deferred events that are due after that time forward to it, because all pauses end by then.
void
    kernel_end_pauses (sim_t *self, uint64_t time_us);
//  The next event, taken out; NULL: there is none.
event_t *
    kernel_take (sim_t *self);
void
    kernel_clear (sim_t *self);

//  ------------------------------------------------------------------------------------------------
//  Network (sim_network.c)

//  What is wrong with one channel of the sick machine, to or from one other machine.
typedef struct {
    double loss;
    uint64_t delay; // Microseconds, at most; at least half of it
} impairment_t;

typedef struct {
    double loss, duplication, stragglers; // Probabilities
    bool calm; // The faults are over: nothing is late by more than heartbeats stand
    uint64_t latency_max;
    uint64_t carried[CHANNELS]; // Bytes that members have sent each other, without link probes
    //  By channel and machines: when the link will have sent what it has. Only with plan_t.bandwidth.
    uint64_t busy_until[CHANNELS][SIM_SLOTS_MAX + 1][SIM_SLOTS_MAX + 1];
    uint64_t queued[SIM_SLOTS_MAX + 1][SIM_SLOTS_MAX + 1]; // Bytes given to the links of CHANNEL_DATA
    bool in_order; // Links keep the order, as TCP does; else everything overtakes everything
    bool refuses;      // Messages to a dead process come back as "connection refused"
    uint32_t queue_max; // Messages under way from one machine to another; more are dropped
    //  By machine; clients are the last one
    bool cut[SIM_SLOTS_MAX + 1][SIM_SLOTS_MAX + 1];
    uint32_t under_way[SIM_SLOTS_MAX + 1][SIM_SLOTS_MAX + 1];
    uint64_t last[SIM_SLOTS_MAX + 1][SIM_SLOTS_MAX + 1]; // Arrival of the last message, if in order
    uint64_t touched[SIM_SLOTS_MAX];                     // When it was last cut off from somebody, or was so
    bool any_cut;
    bool impaired; // Of machine `sick`: by channel, direction (0: outgoing) and other machine
    uint32_t sick;
    impairment_t impairments[CHANNELS][2][SIM_SLOTS_MAX];
} network_t;

//  Sends an event from one machine to another (SIM_NOBODY: the clients). It is consumed.
void
    network_send (sim_t *self, uint32_t from, uint32_t to, event_t *event);
//  Sends a request to the partition's primary, and ignores the reply.
void
    network_send_quietly (sim_t *sim, const view_t *view, uint32_t partition, bytes_t body);
//  The traffic between the storage actors of two machines. Only with plan_t.bandwidth.
link_traffic_t
    network_traffic (const sim_t *self, uint32_t from, uint32_t to);
//  True if all requests from one member's machine to another are lost, and so are their replies.
bool
    network_drops_requests (const sim_t *self, uint32_t from, uint32_t to);
//  True while requests of one machine to another, or replies to them, are waiting for bandwidth.
bool
    network_is_sending_requests (const sim_t *self, uint32_t from, uint32_t to);
//  To be called when an event that was sent arrives.
void
    network_arrived (sim_t *self, const event_t *event);
void
    network_heal (sim_t *self);
void
    network_cut (sim_t *self, uint32_t from, uint32_t to);
//  Cuts a machine off from all members, in both directions.
void
    network_isolate (sim_t *self, uint32_t slot);
//  Remembers who is cut off now, before that changes.
void
    network_mark (sim_t *self);
//  True if the machine is cut off from somebody, or was within the last second.
bool
    network_troubled (const sim_t *self, uint32_t slot);
//  Reads "tcp://nSLOT:PORT". False: something else.
bool
    network_address (bytes_t endpoint, uint32_t *slot, uint32_t *port);

//  ------------------------------------------------------------------------------------------------
//  Processes (sim_process.c, sim_actor.c, sim_router.c)

//  What a storage actor receives.
typedef enum { ITEM_PEER, ITEM_CLIENT, ITEM_VIEW, ITEM_HAND_OVER, ITEM_SESSION, ITEM_WAKE,
               ITEM_STREAM, ITEM_SYNCED, ITEM_CUT, ITEM_HALT, ITEM_OFFER, ITEM_PROBED } item_t;

//  A client's body between its execution and its settling.
typedef struct {
    event_t *event;
    request_batch_t batch;
    bytes_t before;
    buf_t out;
} served_t;

#define SIM_TURN_MAX 16 // Items that one turn takes

typedef struct {
    process_t *process;
    uint32_t index;
    storage_t *storage;
    event_t *first, *last;                       // What has arrived
    bool turning;                                // A turn is on its way, or stopped between its halves
    uint64_t stalled_until;                      // Its thread does not run
    uint64_t turn_now;                           // The clock, as it was when the turn began
    bool resumes;                                // The turn has begun already
    uint32_t asked;                              // Messages of this process's router that are on their way
    bool dirty;                                  // Something ran since the invariants were checked
    served_t served;                             // event: NULL, nothing is between its halves
    uint64_t tick_at;                            // Local: storage_tick
    uint64_t wake_at;                            // Time of the wake event that is meant; others are stale
    const view_t *view;                          // The newest it was given
    partition_state_t state[SIM_PARTITIONS_MAX]; // As of the last check
    uint64_t stored[SIM_PARTITIONS_MAX];         // The last entry that its disk had at the start
    //  The channel for batches, if it has a pace
    uint64_t room;
    bool room_asked; // It takes more later, and says so
    buf_t mangled;   // The last one, to come again
    node_id_t batch_to;
    uint32_t batch_actor;
    migration_state_t moves[SIM_PARTITIONS_MAX]; // As far as they have come
    buf_t journal; // For the disk
    uint64_t batch;
    uint64_t halt_told_at; // When the disk sent the newest ITEM_HALT
    uint64_t synced; // The highest batch that the disk has reported
    bool cuts; // It writes a snapshot
    uint64_t limit; // The limit of its member that sim_full.c has given it
    buf_t parked; // The requests that sim_parked.c expects replies to
} actor_t;

struct process {
    sim_t *sim;
    uint32_t index; // In sim->processes
    uint32_t slot;
    node_id_t id;
    bool alive;
    bool stop_in_turn; // The next turn with records stops between its halves
    bool stop_actor;   // Then: only that actor, not the process
    bool stop_early;   // Then: before the records, when the clock was read
    uint64_t stop_for;
    uint64_t paused_until;
    uint64_t clock_stops_at, clock_resumes_at; // The last time that its clocks stood still
    uint64_t lost_earlier;                     // How long they had stood still before that
    uint64_t started, ended;
    double rate;     // Of its clock
    uint64_t offset; // Of its clock, microseconds
    uint32_t port;   // First of its ports
    char beacon[64]; // Endpoint
    char host[16];
    member_t self;
    lease_t lease;
    cluster_t *cluster;
    uint64_t beacon_wake;
    disk_t *disk;       // Of its machine; NULL: it keeps nothing
    forward_t *forward; // Its router
    transact_t *transact;
    struct gateways *gateways; // Its routers for Redis clients; NULL: it has none
    struct sim_pubsub *pubsub;
    struct budgets *budgets; // The limits that its storage actors share; NULL: each has its own
    link_congestion_t congestion;
    _Atomic uint64_t commit_start;
    struct log_positions *positions;
    uint64_t router_wake;
    uint64_t unanswered_since[SIM_SLOTS_MAX]; // By machine: since when its router's requests are lost, or 0
    const view_t *view; // The newest its beacon showed
    uint8_t level;      // The newest format level that its release supports
    bool leaving, stopping;
    bool stays_down;   // When it ends, no other process is started automatically
    bool is_duplicate; // It was started from a copy of a running member's disk
    bool was_refused;  // It has ended because the cluster rejected it
    bool owns_disk;    // Its machine has lost the disk, which is freed with the process
    bool outdated; // It was started with an older copy of its machine's disk
    uint32_t actors_count;
    actor_t actors[SIM_ACTORS_MAX];
};

uint64_t
    process_local (const process_t *self); // Its clock, now
uint64_t
    process_local_us (const process_t *self);
uint64_t
    process_time (const process_t *self, uint64_t local); // When its clock will show that
//  Makes its clocks stand still from now until paused_until, as when a hypervisor pauses the machine.
void
process_stop_clocks (process_t *self);
//  How long its clocks have stood still so far. Its leases and timers last longer by that much.
uint64_t
process_lost_time (const process_t *self);
//  Starts a process on a machine, which must have none.
process_t *
    process_start (sim_t *sim, uint32_t slot);
//  Ends it at once; later another one starts there.
void
    process_kill (process_t *self, uint64_t again_after);
//  Ends it at once, and destroys its disk. The machine stays down until process_start.
void
    process_lose_machine (process_t *self);
//  Replaces the disk of a process that has ended with a copy, whose next start is one with --adopt.
void
    process_move_disk (process_t *self);
void
    process_destroy (process_t *self);
//  Executes a body as another thread of the process does (storage_answers). since: when that thread last
//  read the clock. late: where replies go that wait for others, NULL: the thread cannot wait. `out` stays
//  empty then. False: it has to be sent.
bool
    actor_call (actor_t *self, bytes_t body, uint64_t since, const route_t *late, buf_t *out);
//  The process on a machine, NULL if none is alive.
process_t *
    process_at (sim_t *sim, uint32_t slot);
process_t *
    process_of (sim_t *sim, node_id_t id); // Alive or not; NULL: never was
bool
    process_is_up (const process_t *self); // Alive and not paused
//  If the process of the event is stopped, puts the event off until it goes on, and returns true.
bool
    process_defer (process_t *self, event_t *event);

//  sim_disk.c
disk_t *
    disk_new (uint64_t id);
void
    disk_destroy (disk_t **self_p);
//  A process of that machine begins to use it, as the so many-th one. Returns its vote, and sets the id;
//  NULL: it is not a member yet, and has a new id. sound_to: as in cluster_config_t.
const cluster_vote_t *
    disk_start (const sim_t *sim, uint32_t slot, uint64_t *id, uint64_t *starts, const uint64_t **sound_to);
//  The machine's process acknowledges what is not on disk.
bool
    disk_is_later (const sim_t *sim, uint32_t slot);
//  The cluster's hash seed.
const uint8_t *
    disk_seed (const disk_t *self);
//  The process ends, as if its machine lost power, or in order.
void
    disk_stop (process_t *process);
//  Gives what is there to the process's storages, before they join the cluster. No disk: does nothing.
void
    disk_read (process_t *process);
//  A cluster_port_t.keep.
bool
    disk_keep (void *arg, const cluster_vote_t *vote);
//  While it hangs no sync returns, and no vote is stored. After five seconds the member notices.
void
    disk_hang (process_t *process, bool hangs);
//  The same, but the member does not notice. disk_hang ends it.
void
    disk_stop_journal (process_t *process);
//  From now on each sync takes that many microseconds; 0: the disk is fast again.
void
    disk_slow_down (process_t *process, uint64_t sync_time);
//  Tests the disk if the storage asks for that.
void
    disk_probe (actor_t *actor);
//  Takes what an actor's storage has given to the disk.
void
    disk_take (actor_t *actor);
//  Begins a snapshot; writes its next piece. False: there is none.
void
    disk_cut (actor_t *actor, uint32_t partition);
bool
    disk_cut_on (actor_t *actor);

//  What may happen to a disk that no process uses. It loses a byte of its log, or the end of a snapshot.
//  False: there is nothing to damage.
bool
    disk_damage (sim_t *sim, disk_t *self);
//  Its next start is one with --accept-data-loss.
void
    disk_accept_loss (disk_t *self);
//  It is never used again.
void
    disk_lose (sim_t *sim, disk_t *self);
//  Returns a copy, whose next start is one with --adopt. The caller owns it.
disk_t *
    disk_copy (const disk_t *self);
//  The same for a disk that a process is using.
disk_t *
    disk_copy_running (const disk_t *self);
//  That copy's next start is one with --new-member, which gives it this id.
void
    disk_renew (disk_t *self, uint64_t member);
typedef struct {
    uint64_t member, starts;
    const view_t *view; // Of its vote; NULL: none
    uint64_t harmed_at; // When it was damaged last, or lost; 0: never
    bool lost, full, copied;
    bool is_slow; // Or it hangs
    bool harmed;              // It has damage that no start has found, or a copy is in doubt for it
    const uint64_t *sound_to; // As of its last start
} disk_state_t;
disk_state_t
    disk_state (const disk_t *self);
//  How long the process's disk has spent in slow syncs so far.
uint64_t
    disk_slow_time (const process_t *process);

//  What storage actors and operators ask of its beacon.
void
    process_ask (process_t *self, peer_type_t what, const request_msg_t *request);
void
    process_leave (process_t *self);
//  A planned stop. The process starts again a little later.
void
    process_stop (process_t *self);
uint64_t
    process_admin (process_t *self, const bytes_t *words, size_t count);

//  sim_actor.c
//  returns: what its disk has was kept by this member; sound_to: as in cluster_config_t. Then disk_read, then
//  actor_join.
void
    actor_start (actor_t *self, process_t *process, uint32_t index, bool returns, const uint64_t *sound_to);
void
    actor_join (actor_t *self);
void
    actor_destroy (actor_t *self);
//  Adds an item to what has arrived.
void
    actor_receive (actor_t *self, event_t *item);
//  An event with item_t in kind that is for an actor of this process.
event_fn actor_on_item;

//  Both clocks, now.
timestamps_t
    actor_moment (const actor_t *self);
timestamps_t
    process_moment (const process_t *self);

//  sim_router.c: a record of a client goes to its owner, the reply back the same way.
event_fn router_on_request, router_on_reply;
void
    router_start (process_t *process);
void
    router_learn (process_t *process, const view_t *view);
//  Hands a request to the router without using the network.
void
    router_submit (process_t *self, uint32_t client, bytes_t body);
//  Sends a body to a storage actor. The replies go to that gateway, or to the plain router for SIM_NOBODY.
bool
    router_send (process_t *self, uint32_t gateway, node_id_t node, uint32_t actor, uint64_t mark,
                 bytes_t body);
//  Sends a reply body where the route says.
void
    route_reply (process_t *from, const route_t *route, bytes_t body);

//  ------------------------------------------------------------------------------------------------
//  Clients (sim_client.c, sim_script.c)

typedef struct {
    bool open;
    bool own;       // On a key that only this client uses
    bool exec;      // Then: an EXEC; expected is its kind
    linear_op_t op; // Of shared keys
    op_t wire;
    uint32_t key;
    uint32_t partition;
    int64_t expected, value;
    uint64_t ttl;     // Milliseconds, 0: none
    uint32_t padding; // Bytes after the number
    bool confirm;     // A read with read=confirm
    bool in_doubt;    // It was sent at least once
    uint64_t id;
    uint32_t session; // Number of the client's session
    uint64_t called;
    uint32_t sends;
    uint32_t timer; // Number of the timer that is meant
} pending_t;

//  What a client knows of the keys that only it uses: a key with a TTL, and a map of its own.
typedef enum { OWN_ABSENT, OWN_PRESENT, OWN_UNKNOWN } own_state_t;
typedef struct {
    own_state_t ttl_state;
    int64_t ttl_value;
    int64_t ttl_late_value; // Of a PUT that ended with MAYBE and may still take effect once; 0: none
    uint64_t ttl_not_before; // Earliest time at which it may expire
    uint64_t ttl_counter;
    bool ttl_put;       // The last operation was PUT
    uint64_t present;   // Bits: keys of its own map that exist
    uint64_t unknown;   // Bits: of which it does not know
    uint64_t doubtful;  // Bits: of which it will never know: something may still happen to them
    uint32_t partition; // In which it does this
    char keys[8][24];   // Names that fall into the partition
    uint32_t step;
    int64_t pair_value; // Of the two keys that EXEC changes; 0: absent
    bool pair_unknown, pair_doubtful;
} own_keys_t;

typedef struct {
    uint32_t index;
    uint8_t session[SESSION_SIZE];
    uint32_t session_number; // 0: none yet
    uint64_t step_at;        // Time of the step event that is meant
    bool asking;             // For a session
    uint64_t asked;          // How often
    bool expired;            // It needs a new one
    uint64_t next_id;
    uint32_t window;
    uint32_t issued, wanted;
    uint32_t open;
    pending_t pending[SIM_WINDOW_MAX];
    uint8_t pending_session[SIM_WINDOW_MAX][SESSION_SIZE];
    uint32_t hint_slot[SIM_PARTITIONS_MAX], hint_port[SIM_PARTITIONS_MAX]; // SIM_NOBODY: not known
    bool plain; // Has no session, and asks a router once
    bool patient; // Waits long before it asks again
    bool judge; // Reads everything in the end
    own_keys_t own;
} sim_client_t;

void
    clients_start (sim_t *sim);
//  The clients finish the operations that they have begun, and begin no more.
void
    clients_stop (sim_t *sim);
bool
    clients_done (const sim_t *sim);
//  In the end: one client more, that reads all keys.
void
    clients_judge (sim_t *sim);
event_fn client_on_reply, client_on_session;

//  sim_script.c: what a client does next, and whether an answer can be right.
void
    script_next (sim_t *sim, sim_client_t *client, pending_t *pending);
void
    script_trace (const sim_t *sim, const sim_client_t *client, const pending_t *pending);
void
    script_request (sim_t *sim, const sim_client_t *client, const pending_t *pending, buf_t *out);
//  The answer of an operation that is over.
void
    script_answer (sim_t *sim, sim_client_t *client, pending_t *pending, const reply_t *reply);
//  An operation of which nobody knows whether it happened.
void
    script_doubt (sim_t *sim, sim_client_t *client, pending_t *pending);
void
    script_begin (sim_t *sim, sim_client_t *client);

#include "sim_sides.h"

//  ------------------------------------------------------------------------------------------------
//  Disks that are lost, damaged or copied, and operators who accept losses (sim_mishap.c)

void
    mishap_start (sim_t *sim);
//  A process has ended.
void
    mishap_on_end (process_t *process);
void
    mishap_destroy (sim_t *sim);

//  ------------------------------------------------------------------------------------------------
//  One sick member instead of the faults below (sim_partial.c), if the plan has one

void
    partial_plan (plan_t *plan, bool slow, uint64_t seed);
void
    partial_start (sim_t *sim);
//  Scenarios for the rules of standbys. False: there is none of that name.
bool
    standby_scenario_run (const char *rule, char *why, size_t size);
bool
    standby_scenarios_run (void);

//  ------------------------------------------------------------------------------------------------
//  Faults (sim_nemesis.c)

//  The cluster can do without that process and its disk; only the voters are asked about, unless `copies`.
bool
    nemesis_may_lose (sim_t *sim, const process_t *victim, bool copies);
void
    nemesis_black_out (sim_t *sim);
//  Scales the usual length of a fault. In some schedules all faults are short, and in some they are long.
uint64_t
    nemesis_scale (const sim_t *sim, uint64_t length);
//  Freezes the process for about as long as a lease lasts, unless it has only just thawed.
void
    nemesis_stutter (process_t *victim);

void
    nemesis_start (sim_t *sim);
void
    nemesis_stop (sim_t *sim);
//  A move has taken a step: now and then its source, its target or the coordinator is struck.
void
    nemesis_on_move (sim_t *sim, const process_t *source, const migration_info_t *move);
//  Does one of them something.
typedef enum { STRIKE_KILL, STRIKE_PAUSE, STRIKE_CUT, STRIKE_STALL, STRIKES } strike_t;
typedef enum { STRIKE_SOURCE, STRIKE_TARGET, STRIKE_COORDINATOR, STRIKE_ROLES } strike_role_t;
bool
    nemesis_strike (sim_t *sim, process_t *victim, strike_t strike, uint32_t partition);
process_t *
    nemesis_coordinator (sim_t *sim);

//  ------------------------------------------------------------------------------------------------
//  Invariants (sim_check.c)

//  A log entry that was committed, by its place.
typedef struct {
    uint64_t content; // Hash; 0: none yet
    uint64_t epoch;   // Of its first commit
    uint64_t at;      // Time of that
} committed_t;

typedef struct {
    committed_t *log[SIM_PARTITIONS_MAX];
    uint64_t room[SIM_PARTITIONS_MAX], last[SIM_PARTITIONS_MAX], base[SIM_PARTITIONS_MAX];
    const view_t **views; // By version; copies
    uint64_t views_room, newest;
    uint64_t *view_times, view_times_room; // By version: when the first member had it
    node_id_t *primaries[SIM_PARTITIONS_MAX]; // By epoch
    bool cut[SIM_PARTITIONS_MAX]; // Its end was lost, as may be: clients miss what they were told
    uint64_t accepted[SIM_PARTITIONS_MAX]; // Version of the view when a loss was accepted; 0: none
    uint64_t kept[SIM_PARTITIONS_MAX]; // The last entry that was not, before it went on with other numbers
    uint64_t replicated[SIM_PARTITIONS_MAX]; // The last entry that a backup or learner has ever had
    uint64_t epochs_room[SIM_PARTITIONS_MAX];
    buf_t jumps[SIM_PARTITIONS_MAX]; // Of part_jump_t; `tenure` is 0 for the jump of a lone primary
    bool ignores_logs; // A scenario has destroyed committed entries, so I3 and I4 are not checked
    bool is_forked;    // See check_allow_fork
    bool saved[SIM_PARTITIONS_MAX]; // One of its replicas was saved as diverged
} check_t;

//  A view that a beacon shows as committed. Returns the one copy of it that all share.
const view_t *
    check_view (sim_t *sim, process_t *process, const view_t *view);
void
    check_committed (void *arg, uint32_t partition, uint64_t epoch, uint64_t seq, bytes_t entry);
//  Notes which entries an actor has as a backup or learner.
void
check_note_replicas (const actor_t *actor);
//  A client has been told that its write, with this version, has succeeded.
void
check_acknowledged (sim_t *sim, uint32_t partition, uint64_t version);
//  A member has announced that the partition starts empty.
void
    check_wipe (sim_t *sim, uint32_t partition);
//  The cluster is going to have two histories, of which an operator gives up one.
void
    check_allow_fork (sim_t *sim);
//  After a turn of an actor.
void
    check_actor (actor_t *actor);
//  An actor ends.
void
    check_forget (actor_t *actor);
//  After any event, while two actors call themselves primary of the same partition.
void
    check_leases (sim_t *sim);
void
    check_takeover_times (const process_t *coordinator);
//  All copies are there and equal, everybody agrees. why: what is missing.
bool
    check_settled (sim_t *sim, char *why, size_t size);
//  Asserts that the totals and the owners' records of every storage actor match its entries.
void
    check_storages (sim_t *sim);
void
    check_history (sim_t *sim);
void
    check_destroy (sim_t *sim);
const view_t *
    check_newest (const sim_t *sim);

//  ------------------------------------------------------------------------------------------------
//  One schedule (sim_run.c)

//  Totals, in the order in which they are printed.
#define SIM_TOTALS \
    TOTAL (operations) TOTAL (retries) TOTAL (deduplicated) TOTAL (moved) TOTAL (refused) TOTAL (in_doubt) \
    TOTAL (sessions) TOTAL (expired_sessions) TOTAL (forwarded) TOTAL (called) TOTAL (called_late) \
    TOTAL (detours) \
    TOTAL (confirmed) TOTAL (destroyed) TOTAL (health_checks) \
    TOTAL (probes) TOTAL (safe_kills) TOTAL (procedures) TOTAL (slips) TOTAL (repeated_commands) \
    TOTAL (forced_quorums) \
    TOTAL (elections) TOTAL (views) TOTAL (failovers) TOTAL (joins) TOTAL (handovers) TOTAL (removals) \
    TOTAL (upgrades) TOTAL (voter_swaps) TOTAL (suspects) TOTAL (takeovers) TOTAL (kills) TOTAL (pauses) \
    TOTAL (pauses_in_turn) TOTAL (stalls) TOTAL (isolations) TOTAL (cuts) TOTAL (role_cuts) \
    TOTAL (weather) TOTAL (leaves) TOTAL (planned_stops) TOTAL (arrivals) \
    TOTAL (moves) TOTAL (messages) TOTAL (lost_messages) TOTAL (full_queues) TOTAL (events) TOTAL (seconds) \
    TOTAL (ap_writes) TOTAL (ap_reads) TOTAL (ap_merged) TOTAL (ap_retries) TOTAL (ap_outdated) \
    TOTAL (locks_granted) TOTAL (locks_passed) TOTAL (locks_expired) TOTAL (locks_refused) \
    TOTAL (locks_lost) TOTAL (locks_fenced) TOTAL (execs) \
    TOTAL (commits) TOTAL (commits_changed) TOTAL (commits_refused) TOTAL (commits_lost) \
    TOTAL (commits_quiet) TOTAL (commits_validated) \
    TOTAL (commits_resolved) TOTAL (commits_mixed) TOTAL (commits_undecided) \
    TOTAL (parked_reads) TOTAL (parked_writes) TOTAL (parked_execs) \
    TOTAL (transacts) TOTAL (transacts_repeated) TOTAL (commits_joined) TOTAL (pipelined) \
    TOTAL (messages_heard) TOTAL (gaps_reported) \
    TOTAL (redis_commands) TOTAL (redis_runs) TOTAL (redis_timeouts) TOTAL (redis_messages) \
    TOTAL (collection_requests) TOTAL (collection_retries) TOTAL (collections_expired) TOTAL (leases_ended) \
    TOTAL (garbage_steps) TOTAL (inner_nodes) TOTAL (blobs) TOTAL (restored_nodes) \
    TOTAL (syncs) TOTAL (snapshots) TOTAL (torn) TOTAL (restarts) TOTAL (blackouts) TOTAL (full_disks) \
    TOTAL (recovered) TOTAL (cut_off) TOTAL (ranges_equal) TOTAL (ranges_replaced) \
    TOTAL (lost_disks) TOTAL (damages) TOTAL (moved_disks) TOTAL (outdated_disks) TOTAL (accepted_losses) \
    TOTAL (rollbacks) TOTAL (diverged) TOTAL (unconfirmed) \
    TOTAL (renewed_disks) TOTAL (quarantines) TOTAL (bad_links) TOTAL (slow_members) TOTAL (hung_disks) \
    TOTAL (slow_disks) TOTAL (stutters) TOTAL (stopped_clocks) TOTAL (repairs) TOTAL (permanent_faults) \
    TOTAL (evictions) \
    TOTAL (failed_allocations) \
    TOTAL (barriers) TOTAL (kept_renewals) TOTAL (kept_lapses) TOTAL (kept_replaced) \
    TOTAL (owned_commits) TOTAL (owned_reloads) TOTAL (fenced_writes) \
    TOTAL (saved_partitions) TOTAL (restored_entries) TOTAL (restored_locks) TOTAL (restored_ap) \
    TOTAL (watch_changes) TOTAL (watch_resumed) TOTAL (watch_expired) \
    TOTAL (followed_commits) TOTAL (followed_syncs) \
    TOTAL (histories_outrun) TOTAL (histories_swept) \
    TOTAL (deltas_sent) TOTAL (deltas_applied) TOTAL (asked_for_whole) TOTAL (delta_bytes_saved)

typedef struct {
#define TOTAL(name) uint64_t name;
    SIM_TOTALS
#undef TOTAL
    //  Of moves, by their state: steps into it, ends in it that are no success, strikes at it
    uint64_t entered[MIGRATION_STATES], ended[MIGRATION_STATES], struck[MIGRATION_STATES];
    uint64_t variations[CONFIGS]; // How often each setting had an unusual value
} totals_t;

void
    totals_add (totals_t *sum, const totals_t *more);

typedef enum { MODE_DEFAULT, MODE_SINGLE, MODE_SENTINEL } gateway_mode_t; // As in setting.def

//  What a schedule is like; made from the seed.
struct plan {
    ingredients_t ingredients;
    bool is_random; // The seed has made this plan, and not a scenario
    bool trusts_leases; // cluster.read=lease on all members
    uint32_t slots, slots_max; // Machines at first; and those that may come later
    uint32_t copies;
    bool has_floor; // The cluster keeps its default min_sync. Otherwise a lone replica accepts writes
    uint32_t partitions;
    uint32_t voters_max;
    uint32_t witnesses; // Machines that only vote: the last ones
    uint32_t actors[SIM_SLOTS_MAX];
    bool expect; // Founded together, not by one
    uint32_t clients, operations, window;
    uint32_t plain;   // Clients without a session: the last ones
    uint32_t patient; // Clients that wait long: the first ones
    uint32_t keys;
    uint64_t think;       // Microseconds between a client's operations, at most
    uint64_t inner_delay; // Between the actors of a process, at most
    uint64_t memory_limit, log_records, log_bytes;
    uint64_t move_bytes; // Of one batch of a move; 0: as much as may be
    uint64_t bandwidth;  // Bytes per second of each connection; 0: unlimited
    uint64_t distance;   // Microseconds that every message between members takes in addition
    uint64_t pace;       // Bytes that the channel for batches takes at a time; 0: it has no pace
    double mangled;      // Probability that a batch comes cut off, or once more much later
    bool sessions_short; // Eras follow each other quickly
    bool sessions_end;   // Clients end their sessions
    bool same_port;      // A process that starts again uses the same ports
    cluster_timing_t timing;
    uint64_t quiet; // Microseconds of faults
    bool faultless; // Nothing goes wrong
    bool lasting;   // The usual faults are followed by some that last
    bool ap;        // A map in ap mode is used, too
    bool locks;     // Locks are used, too
    bool exec;      // Clients change keys together
    bool watches;   // A map is watched, too
    bool followers; // Some clients follow a bank and owned tables
    uint64_t history_bytes; // 0: enough for all its changes
    bool commits;   // Some change keys of several partitions together
    bool levels;    // Some members have the previous release (sim_upgrade.h)
    bool pipelines; // A client pipelines requests for one key
    bool kept;      // Some clients keep entries
    bool owned;     // Some clients own tables
    bool gateways;  // Members serve Redis clients
    bool orders_per_key;
    gateway_mode_t gateway_mode;
    uint64_t gateway_deadline; // Milliseconds
    bool joined;    // Some gateways join their transactions
    bool shared;    // Native transactions share commits
    bool transacts; // Some clients send TRANSACT
    bool collections;       // Some clients use collections and queues
    bool large_collections; // One of them has inner nodes, and some elements exceed SESSION_RESULT_MAX
    bool calls;     // Routers execute some requests themselves
    bool disks;     // Members keep their data; and on these machines they do not
    uint64_t without_disk;
    uint64_t later, never; // Machines that acknowledge what is not on disk: storage.sync second, and no
    uint64_t slow_sync; // Microseconds that a sync may take
    double full_disk;   // Probability that a disk is full when it shall sync
    bool rollbacks;     // Disks are shortened or restored from snapshots
    bool mishaps;       // Disks are lost, damaged and copied;
    bool reckless;      // also those with the last copy
    uint64_t restart_wait; // cluster.restart_wait
    uint64_t return_wait; // cluster.return_wait
    numbering_t numbering; // All 0 selects the default
    bool backup;        // Backups are made, or one is restored
    uint64_t zones;     // Four bits for each slot, which choose its zone; 0: there are no zones
    bool reorders;    // Messages overtake each other during the faults
    bool is_punctual; // Messages are late only in bad weather
    bool on_time;   // No faults, no drift: for figures
    bool settings;      // Members are configured with different leases
    bool limits;        // Members start with random limits
    bool allocations;   // Some allocations fail
    bool full;          // A cache keeps the members at their memory limits
    uint64_t slow_wait; // As in cluster_config_t
    bool partial;   // One member is sick, and nothing else goes wrong
};

typedef enum { VERDICT_RIGHT, VERDICT_WRONG, VERDICT_OUTSIDE } verdict_t;

struct sim {
    uint64_t seed;
    plan_t plan;
    streams_t chance;
    uint64_t now;
    uint64_t wall; // Milliseconds that wall clocks are ahead: an earlier cluster has lived that long
    uint64_t serial;
    uint64_t sessions; // Given so far
    struct heap_item {
        uint64_t time, serial;
        event_t *event;
    } *heap;
    uint32_t heap_count, heap_room;
    network_t *network;
    process_t **processes;
    uint32_t processes_count, processes_room;
    process_t *at[SIM_SLOTS_MAX]; // The last process of each machine
    disk_t *disks[SIM_SLOTS_MAX];
    sim_client_t clients[SIM_CLIENTS_MAX + 1];
    uint32_t clients_count;
    char keys[SIM_KEYS_MAX][24];
    int64_t recent[SIM_KEYS_MAX]; // A value that a key had lately
    linear_event_t *history;
    uint32_t history_count, history_room;
    check_t check;
    ap_side_t *ap;      // NULL: no map in ap mode
    struct ap_retry *ap_retry; // NULL: its writes are not repeated
    lock_side_t *locks; // NULL: no locks
    struct pipeline_side *pipelines;
    struct full_side *full; // NULL: no cache
    struct kept_side *kept; // NULL: no kept entries
    struct owned_side *owned; // NULL: no owned tables
    struct redis_side *redis;
    struct subscribers_side *subscribers; // NULL: nobody looks for lost messages
    struct joined_side *joined; // NULL: no transactions are joined
    transact_side_t *transacts; // NULL: no client sends TRANSACT
    collection_side_t *collections; // NULL: no collections
    commit_side_t *commits; // NULL: no transactions over several partitions
    backup_side_t *backup;  // NULL: no backups
    watch_side_t *watches;  // NULL: no watches
    struct follow_side *followers; // NULL: nobody follows whole commits
    struct mishaps *mishaps; // NULL: none
    totals_t totals;
    bool faults_on;
    uint64_t faults_ended_at; // Later than plan.quiet if there had been too few faults by then
    bool is_working; // The workloads run, which they also do while a single member is sick
    uint64_t cut_until;
    peer_type_t lost_request; // In a scenario: no request of this type reaches the coordinator
    uint32_t claims[SIM_PARTITIONS_MAX]; // Actors that call themselves primary and are not sealed
    int contested;                       // Partitions with more than one such actor
    bool failed;
    bool has_wiped; // cluster.on_lost has discarded a partition, which ends the schedule
    char why[SIM_WHY_MAX];
    unsigned trace;
    void (*on_move) (struct sim *sim, process_t *source, const migration_info_t *move); // NULL: nobody asks
};

//  Runs one schedule, and adds its counters to `totals`.
verdict_t
    sim_run (uint64_t seed, const recipe_t *recipe, unsigned trace, totals_t *totals, char why[SIM_WHY_MAX]);

//  The simulation has found something. The first report counts.
void
    sim_fail (sim_t *self, const char *format, ...) __attribute__ ((format (printf, 2, 3)));
void
    sim_say (const sim_t *self, const char *format, ...) __attribute__ ((format (printf, 2, 3)));
#define TRACE(sim, ...) \
    do { \
        if ((sim)->trace) \
            sim_say ((sim), __VA_ARGS__); \
    } while (0)

//  sim_plan.c: makes the plan for the schedule's seed. With 0 copies, the seed chooses their number too.
void
    plan_make (sim_t *sim, ingredients_t with, uint32_t copies);

//  sim_scale.c: a cluster at rest: without faults, delays or drift.
void
    quiet_set_up (sim_t *sim, uint32_t members);
//  The same in two steps, between which the plan may be changed.
void
    quiet_plan (sim_t *sim, uint32_t members);
void
    quiet_start (sim_t *sim);
void
    quiet_run (sim_t *sim, uint64_t time_us);
//  Runs until all is well. False: it never is.
bool
    quiet_settle (sim_t *sim, char *why, size_t size);
void
    quiet_tear_down (sim_t *sim);

//  sim_scenario.c: what chance meets too rarely, put together by hand. Each of them is about one rule, by
//  whose name it is called. False: there is no such scenario. why: empty if all was right.
bool
    scenario_run (const char *rule, char *why, size_t size);
//  All of them.
bool
    scenarios_run (void);

//  sim_head_start.c: the scenario of the rules for copies that come back from a disk.
void
    head_start_run (char *why, size_t size);

//  sim_scenario_disk.c: the same for members with disks.
bool
    disk_scenario_run (const char *rule, char *why, size_t size);
bool
    disk_scenarios_run (void);

//  sim_scenario_recover.c: those of them in which the last copies in sync are lost, or a folder is copied.
typedef void (scenario_fn) (sim_t *sim, char *why, size_t size);
scenario_fn scenario_recovery_fork, scenario_recovery_wipe, scenario_recovery_complete,
    scenario_recovery_corrupt;
scenario_fn scenario_offer_best, scenario_offer_living, scenario_only_jumps,
    scenario_recover_restored, scenario_new_folder, scenario_seal_tenure, scenario_large_result;

//  sim_moves.c: in each state of a move, its source, its target and the coordinator die, stop, are cut off,
//  one after the other.
bool
    moves_run (void);
//  Fences change while their partition migrates. The scenario starts a separate cluster.
void
    scenario_moving_fences (sim_t *unused, char *why, size_t size);

//  How many messages a member sends and receives, by the size of the cluster. False: they
//  grow more than they may.
bool
    scale_run (void);

#endif
