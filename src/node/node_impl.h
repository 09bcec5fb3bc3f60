//  node_impl: shared by node*.c and local.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef NODE_IMPL_H_INCLUDED
#define NODE_IMPL_H_INCLUDED

#include <stdatomic.h>
#include <zgrid_node.h>
#include <zgrid_version.h>

#include "actors/journal/journal_actor.h"
#include "actors/journal/journal_load.h"
#include "actors/journal/journal_votes.h"
#include "actors/runtime/actor.h"
#include "actors/beacon/beacon_actor.h"
#include "actors/runtime/client_socket.h"
#include "actors/redis/gateway_host.h"
#include "actors/http/http_actor.h"
#include "actors/runtime/node_info.h"
#include "actors/pubsub/pubsub_actor.h"
#include "actors/rebalancer/rebalancer_actor.h"
#include "actors/router/router_actor.h"
#include "data/partition/log_positions.h"
#include "storage/budgets/budgets.h"
#include "client/transport/client_inner.h"
#include "cluster/health/link_traffic.h"
#include "host/bridge.h"
#include "log.h"
#include "node/settings/settings.h"
#include "storage/operations/script_clock.h"

#define NODE_ACTORS_MAX 64

typedef struct node_gateway node_gateway_t; // The node's side of its gateway
typedef struct node_keys node_keys_t;
typedef struct node_reload node_reload_t;

struct zgrid_node {
    settings_t *settings;
    node_reload_t *reload;
    _Atomic bool settings_reported; // The beacon has the current settings
    memory_limits_t limits; // In effect. Actors read them only when they start or are commanded to
    log_t *log;
    audit_log_t *audit;
    buf_t why; // Text of the last error; ends with a zero byte
    char *name;
    char *endpoint; // "": none
    uint32_t actors;
    uint32_t partitions;
    uint32_t found_partitions; // Of the data directory, or of a cluster that has refused this node
    context_t *context; // For the actors' sockets; NULL: the node is not running
    node_keys_t *keys;  // NULL: connections are neither encrypted nor checked
    epochs_t *epochs;
    budgets_t *budgets;       // Limits shared by the storage actors
    link_congestion_t congestion;
    _Atomic uint64_t barrier; // See storage_config_t.node_barrier
    storage_t *storages[NODE_ACTORS_MAX];
    actor_t *storage_actors[NODE_ACTORS_MAX];
    uint32_t router_count;
    actor_t *routers[NODE_ROUTERS_MAX]; // The first one listens
    actor_directory_t directory;
    actor_t *rebalancer; // NULL: a node without cluster, or a witness
    actor_t *pubsub;
    actor_t *beacon;
    actor_t *announcer; // Runs from before the data directory is loaded until the node serves
    actor_t *http; // NULL: there is none
    bridge_t *bridge;
    actor_t *limiter; // NULL: there are no public endpoints
    //  Only with storage.path
    actor_t *journal;
    journal_load_t disk;
    journal_votes_t *votes;
    journal_load_config_t disk_config;
    cluster_load_time_t load_time;
    char *journal_inproc;
    bool view_unkept; // Used by the beacon: the last view could not be written
    node_gateway_t *gateway_own;
    gateway_config_t script_config; // For the scripts that run on storage actors
    script_clock_t script_clock;
    conn_table_t *connections;
    conn_queue_t accepted, redis_clients, http_clients, subs; // Connections that the routers pass on
    char *gateway_endpoint;
    char *http_endpoint;                    // NULL: none
    char *client_inprocs[NODE_ACTORS_MAX];  // Of the storage actors, for local clients
    char *routers_inprocs[NODE_ACTORS_MAX]; // The same for routers
    char *router_inproc;
    char *beacon_inproc;
    char *moves_inproc;
    char *pubsub_inproc; // For requests; for messages of other actors; for subscribers
    char *publish_inproc;
    char *subscribe_inproc;
    char *gateway_inproc;                     // For the gateway's subscriptions
    char *endpoints[NODE_ACTORS_MAX];         // Of the storage actors, for remote clients
    char *forward_endpoints[NODE_ACTORS_MAX]; // For requests forwarded by other members; "": the same
    char *data_endpoints[NODE_ACTORS_MAX];    // For other members' storage actors; "": a node without cluster
    char own_host[256];                       // See node_find_own_host; "": none
    bool seeds_unroutable;                    // own_host is unknown because there is no route to any seed
    char *peer_endpoint;                      // Of the beacon; "": a node without cluster
    char *move_endpoint;                      // Of the rebalancer; NULL: there is none
    char *subscribe_endpoint;                 // For subscribers; "": none
    char *mesh_endpoint;                      // For other members' subscriptions; "": a node without cluster
    node_id_t id;
    char id_text[17];
    lease_t lease;
    beacon_status_t status;
    wait_reason_t waiting; // Until the node serves for the first time
    rebalancer_status_t moves;
    pubsub_status_t pubsub_status;
    struct audience *audience;
    pthread_mutex_t audience_lock;
    gateway_status_t gateway_status[NODE_ROUTERS_MAX];
    http_status_t http_status;
    journal_status_t journal_status;
    reach_t reach;
    log_positions_t *positions; // How far the partitions' logs are known to have come
    _Atomic uint64_t queued_ms; // See committer_config_t
    uint64_t left_version; // Used by the beacon: version of the view to which the number of remaining
                           // migrations belongs
    uint32_t left;
    cluster_timing_t timing;
    node_info_t info;                  // Initial information for storage actors and router
    bool has_handed_over;
    _Atomic bool interrupted;          // zgrid_node_interrupt
    void (*while_waiting) (void *arg); // Unless NULL, called repeatedly while the start waits for a cluster
    void *while_waiting_arg;
    bool maps_compared; // Used by the beacon: the configured maps were compared with the cluster's
    _Atomic unsigned local_clients;
    _Atomic bool has_orphans; // It was destroyed before its clients, which still read this field
    bool running;
    unsigned life; // Identifies the process that started it (context_life)
    bool readers;  // Storage actors expect local readers
};

//  ------------------------------------------------------------------------------------------------
//  node_state.c

//  Sets the error text: a format as printf's.
//  Returns false.
bool
node_fail (zgrid_node_t *self, const char *format, ...) __attribute__ ((format (printf, 2, 3)));
//  On failure, returns NULL and sets an error text that starts with the subject.
actor_t *
node_start_actor (zgrid_node_t *self, const char *subject, const actor_spec_t *spec, const void *args);

//  node_watchdog.c: adds the node's running threads to the watchdog.
void
node_list_threads (zgrid_node_t *self, watchdog_t *watchdog);
//  Its parts in node_gateway.c and node_keys.c.
void
node_list_script_threads (const zgrid_node_t *self, watchdog_t *watchdog);
void
node_list_login_threads (const zgrid_node_t *self, watchdog_t *watchdog);

//  The text of a setting.
const char *
node_text (const zgrid_node_t *self, setting_t id);

//  For the node's actors: writes to its log.
log_fn_t
node_log_fn (zgrid_node_t *self);

//  True if this process was forked from the one that runs the node: none of its threads exist here. Sets the
//  error text.
bool
node_inherited (zgrid_node_t *self);

//  The configured number of storage actors and partitions.
void
node_count_actors (zgrid_node_t *self);

//  The I/O threads for connections between members, so that clients' traffic cannot delay them.
int
node_peer_affinity (const zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_reload.c

//  Returns NULL if there is no memory.
node_reload_t *
node_reload_new (void);
void
node_reload_destroy (node_reload_t **self_p);

//  Loads a configuration file as settings_load does, and remembers it for reloads.
int
node_load_file (zgrid_node_t *node, const char *file);

//  Records the settings that the node starts with, and sets its `limits`. False: node_fail was called.
bool
node_prepare_reloads (zgrid_node_t *node);

//  Reloads send commands to the storage and HTTP actors, so they are allowed only while those run. Waits for
//  a reload that is in progress.
void
node_allow_reloads (zgrid_node_t *node, bool allow);

//  Lets storage actors delay freeing memory for local readers; called before the first one.
void
node_expect_readers (zgrid_node_t *self);

//  Waits for the thread of node_begin_reload. Call it after the beacon has stopped.
void
node_join_reload (zgrid_node_t *node);

//  Copies the settings that a reload can change into `settings`. Thread-safe.
void
node_refresh_settings (const zgrid_node_t *node, settings_t *settings);
//  For beacon_words_t.settings.
void
node_report_settings (void *arg, cluster_t *cluster);

//  A beacon_words_t.begin_reload, and .end_reload.
bool
node_begin_reload (void *arg);
const buf_t *
node_end_reload (void *arg);

//  ------------------------------------------------------------------------------------------------
//  node_files.c

//  True if the system allows as many descriptors and threads as the settings need.
bool
node_has_means (zgrid_node_t *self);

//  Starts the limiter (limiter.h) if the node has a port.
bool
node_start_limiter (zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_keys.c

//  Whether this process can read the folder node.keys, and finds no mistake there. ZGRID_OK, or an error
//  (node_fail was called).
int
node_check_keys (zgrid_node_t *self);

//  Reads the folder node.keys, and gives its keys to the node's context, before any port is open. False:
//  node_fail was called.
bool
node_open_keys (zgrid_node_t *self);

//  Tries ports as a stranger: those that answer at once, or those that answer once this node is a member.
//  False: one of them is open, and node_fail was called.
bool
node_test_ports (zgrid_node_t *self, bool member);

//  After all actors with ports, and before their context ends; then after it.
void
node_stop_keys (zgrid_node_t *self);
void
node_close_keys (zgrid_node_t *self);

//  Creates self->audit (node_audit.c).
bool
node_open_audit (zgrid_node_t *self);

//  NULL: the node has no keys.
keyring_t *
node_keyring (const zgrid_node_t *self);
//  What users were refused; NULL: the node has no keys.
denial_log_t *
node_denials (const zgrid_node_t *self);
//  Of the password actor; NULL: the node has no keys.
const char *
node_passwords (const zgrid_node_t *self);
//  With keys, clients that do not speak ZeroMQ are served unencrypted on this machine, and others over TLS.
//  id: the setting with their endpoint. False: that takes a certificate, there is none, and node_fail was
//  called.
bool
node_can_serve (zgrid_node_t *self, setting_t id);
const curve_config_t *
node_listens_with (const zgrid_node_t *self);
const curve_config_t *
node_connects_with (const zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_bridge.c

//  Makes inproc:// endpoints available in CZMQ's context, if there are any.
bool
node_start_bridge (zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_address.c

//  True if there are endpoints for remote clients.
bool
node_listens (const zgrid_node_t *self);
//  True if HTTP is served at the router's port as well.
bool
node_shares_http (const zgrid_node_t *self);
//  False: http.endpoint names the port of node.client.
bool
node_has_http_port (const zgrid_node_t *self);

//  True if there are endpoints for other members.
bool
node_has_peers (const zgrid_node_t *self);

//  The endpoints to bind: of storage actor `index` for clients, for forwarded requests (NULL: as for
//  clients), and for other members' storage actors; of the rebalancer; of the pubsub actor for subscribers,
//  and for other members. NULL: none. The caller frees it.
char *
node_storage_endpoint (const zgrid_node_t *self, uint32_t index);
char *
node_forward_endpoint (const zgrid_node_t *self, uint32_t index);
char *
node_data_endpoint (const zgrid_node_t *self, uint32_t index);
char *
node_move_endpoint (const zgrid_node_t *self);
char *
node_subscribe_endpoint (const zgrid_node_t *self);
char *
node_mesh_endpoint (const zgrid_node_t *self);

//  Chooses the host to advertise when node.peer is a wildcard address and node.advertise is empty: the seed
//  that refers to this machine, or else the address from which this machine reaches the seeds.
void
node_find_own_host (zgrid_node_t *self);

//  Applies node.advertise_ports to a bound port.
uint16_t
node_advertised_port (const zgrid_node_t *self, uint16_t port);

//  The advertised form of a bound endpoint. The caller frees it.
char *
node_advertised (const zgrid_node_t *self, const char *endpoint);

//  The advertised host of this node's data endpoints; "": none.
void
node_host (const zgrid_node_t *self, char *host, size_t room);

//  The address advertised to Redis clients.
void
node_gateway_host (const zgrid_node_t *self, char *host, size_t room);

//  The port of a TCP endpoint if it can be reached under that host; else 0.
uint16_t
node_port (const char *endpoint, const char *host);

//  Checks the addresses. ZGRID_OK, or an error.
int
node_check_addresses (zgrid_node_t *self);

//  The advertised form of an actor's bound endpoint. The caller frees it.
char *
node_bound (const zgrid_node_t *self, actor_t *actor, const char *command);

//  ------------------------------------------------------------------------------------------------
//  node_migration.c

//  Starts the rebalancer, if the node can have other members.
bool
node_start_rebalancer (zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_pubsub.c

//  Creates the inproc names for other actors, before the pubsub actor starts.
void
node_name_pubsub (zgrid_node_t *self);
//  Starts the pubsub actor; must precede the actors that publish.
bool
node_start_pubsub (zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_gateway.c

//  True if there is an endpoint for Redis clients.
bool
node_has_gateway (const zgrid_node_t *self);
gateway_config_t
node_gateway_config (zgrid_node_t *self);
//  True if Redis clients may come to the router's port.
bool
node_shares_redis (const zgrid_node_t *self);
//  True if Redis Cluster clients are sent to the port of the first storage actor.
bool
node_sends_redis_to_storage (const zgrid_node_t *self);
//  The port that Redis Cluster clients are told with this host; 0: none.
uint16_t
node_gateway_port (const zgrid_node_t *self, const char *host);
//  Prepares the arguments of the gateway, and starts the script actor. False: node_fail was called.
bool
node_prepare_gateway (zgrid_node_t *self, uint32_t index, gateway_host_args_t *args);
//  Gives the gateway access to the storage actors, once they run. False: out of memory.
bool
node_attach_gateway (zgrid_node_t *self);
//  Before the routers stop, and after they have stopped. Both do nothing if there is no gateway.
void
node_stop_scripts (zgrid_node_t *self);
void
node_close_gateway (zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_http.c

//  Starts the HTTP endpoint, if configured, after the router.
bool
node_start_http (zgrid_node_t *self);
//  Does nothing if there is none.
void
node_stop_http (zgrid_node_t *self, uint64_t drain);

//  ------------------------------------------------------------------------------------------------
//  node_disk.c. Without storage.path these do nothing.

bool
node_has_disk (const zgrid_node_t *self);
durable_t
node_durable (const zgrid_node_t *self);
//  Opens the folder, before the storages are made; reads it into them; and takes it into use, before the
//  storage actors start. False: node_fail was called.
bool
node_open_disk (zgrid_node_t *self);
bool
node_read_disk (zgrid_node_t *self);
//  node_maps.c: keeps the configuration from declaring a map AP if the node has loaded entries of it. It must
//  run before the storage actors start. Returns false if out of memory.
bool
node_keep_maps_visible (zgrid_node_t *self);
//  node_maps.c: warns once about configured map settings that the cluster overrides, or that have no effect.
void
node_compare_maps (zgrid_node_t *self, const view_t *view);
//  If the data directory was loaded by a wrong clock, makes the next load use the cluster's time and returns
//  true.
bool
    node_correct_load_time (zgrid_node_t *self);
bool
node_start_journal (zgrid_node_t *self);
//  As in cluster_config_t.
const uint64_t *
node_sound_to (const zgrid_node_t *self);
//  After the storage actors have ended; kept: the journal was given everything that they had. And after the
//  beacon.
void
node_stop_journal (zgrid_node_t *self, uint64_t drain, bool kept);
void
node_close_disk (zgrid_node_t *self);
//  A new node id, or the one that the folder has.
void
node_set_id (zgrid_node_t *self, node_id_t id);
//  A beacon_words_t.keep, and .vote.
bool
node_keep_view (void *arg, const view_t *view, bytes_t encoded);
bool
node_keep_vote (void *arg, const cluster_vote_t *vote);
//  Marks the data directory if the cluster has rejected it as an older copy. Accepts NULL.
void
node_note_rejection (zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_joined.c

//  True if the data directory is empty although cluster.joined_file says that this node has served before.
bool
node_has_lost_data (const zgrid_node_t *self);
//  Creates cluster.joined_file, if it is configured and this node has a data directory.
void
node_note_joined (const zgrid_node_t *self);

//  ------------------------------------------------------------------------------------------------
//  node_cluster.c

//  Creates a new node id, and sets the timing from the settings.
bool
node_begin_life (zgrid_node_t *self);

//  node_old_members.c: returns false, after node_fail, if another member of this stored view answers at a
//  format level that is no longer supported. `id` is this member's.
[[nodiscard]] bool
node_check_old_members (zgrid_node_t *self, const view_t *view, node_id_t id);

//  Starts the load announcer, if this is a returning member whose data directory may be used.
bool
node_start_announcer (zgrid_node_t *self);

//  Starts the beacon, after storage actors and router, whose ports it advertises.
bool
node_start_beacon (zgrid_node_t *self);

//  Records what a node that has not looked for other members yet is waiting for.
void
node_begin_waiting (zgrid_node_t *self);

//  Waits until the node can serve: ZGRID_OK; ZGRID_TRYAGAIN: start again with a new id; otherwise an error
//  (node_fail was called).
int
node_await_cluster (zgrid_node_t *self);

//  Leaves the cluster: waits until other members have taken over this node's data, for at most limits.leave.
void
node_leave_cluster (zgrid_node_t *self);

//  As zgrid_node_hand_over, but it waits for a failed voter only if `may_keep_quorum` is set.
void
node_hand_over (zgrid_node_t *self, bool may_keep_quorum);

//  The memory that the process must stay within: memory.process, or else its cgroup's limit. 0 means none.
uint64_t
node_memory_ceiling (const zgrid_node_t *self);

//  The size of a buffer. Its default shrinks to one `share`th of the cgroup's memory limit, down to `least`.
uint64_t
node_buffer_bytes (const zgrid_node_t *self, setting_t id, uint64_t share, uint64_t least);

//  Sleeps briefly between two looks at the beacon's status. `since` is when the wait began.
void
node_pause (uint64_t since);

//  Redirects clients that have not received the new view yet, instead of leaving them without a reply.
void
node_farewell (void);

//  ------------------------------------------------------------------------------------------------
//  node_describe.c: for beacon_words_t; arg is the node

uint32_t
node_describe_hello (void *arg, const view_t *view, buf_t *out);
void
node_describe_routes (void *arg, const view_t *view, buf_t *out);
void
node_describe_cluster (void *arg, const beacon_question_t *question, buf_t *out);
//  For router_actor_args_t.
void
node_describe_replay (void *arg, buf_t *out);

//  ------------------------------------------------------------------------------------------------
//  local.c

//  local_open is local_new followed by local_attach. Actors that start before the storage actors take the two
//  steps separately, and must not use the result in between. They fail if memory or readers run out.
local_t *
local_new (zgrid_node_t *node);
bool
local_attach (local_t *self);
local_t *
local_open (zgrid_node_t *node);

//  Sets has_orphans if a client from local_open still exists. A program may forget such a client, but using
//  or destroying it aborts.
void
local_orphan_clients (zgrid_node_t *node);

#endif
