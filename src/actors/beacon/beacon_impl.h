//  beacon_impl: shared by beacon_*.c; not for others.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BEACON_IMPL_H_INCLUDED
#define BEACON_IMPL_H_INCLUDED

#include "monitoring/statistics/queue_watch.h"
#include "cluster/health/alarm.h"
#include "cluster/health/port_check.h"
#include "beacon_actor.h"
#include "beacon_log.h"
#include "discover.h"
#include "cluster/migration/leave.h"
#include "probe.h"

#define BEACON_STORAGE_MAX 64
#define BEACON_ADMIN_MAX 64
#define BEACON_ASKS_MAX 256
#define BEACON_ROUTE_MAX 32

//  An actor of this node.
typedef struct {
    uint8_t route[BEACON_ROUTE_MAX];
    size_t route_size; // 0: not connected yet
    uint64_t version;  // Of the last view sent to it
    uint64_t applied;  // Of the last view that it has confirmed
} beacon_inner_t;

//  A pending request of an operator.
typedef struct {
    uint64_t number; // From cluster_admin; 0: unused
    uint64_t asked;  // The router's number times NODE_ROUTERS_MAX, plus the router's index
    uint64_t id;     // Of the record
    bool decided;    // The following fields are set
    unsigned status;
    char text[CLUSTER_TEXT_MAX];
    uint64_t version; // The reply waits until this view is in effect
} beacon_admin_t;

//  A CLUSTER record that waits for members' replies.
typedef struct {
    uint64_t survey; // From cluster_survey; 0: unused
    uint64_t asked;  // The router's number times NODE_ROUTERS_MAX, plus the router's index
    uint64_t id;     // Of the record
    bool brief, plan;
} beacon_ask_t;

//  Alarms of the storage actors.
typedef struct {
    bool any; // There was an alarm
    alarms_t actors[BEACON_STORAGE_MAX], sum;
    alarms_t own; // Alarms of the beacon itself
    queue_watch_t transactions;
    bool skewed;
    int64_t skew;       // Last reported value
    uint64_t skew_at;   // Since when it is different; 0: it is not
    uint64_t link_report_at; // When the coordinator is next told of unreachable members
    uint64_t stay_at; // When STAY may be sent again
    uint32_t unreached; // Last reported number of members
    uint64_t certificates_at, keyring_version; // When they are checked next, and the state last checked
    alarm_voice_t voices[ALARM_COUNT];
    uint64_t report_at;
} beacon_alarms_t;

//  The last message of a member.
typedef struct {
    node_id_t node;
    uint64_t heard, probed;
} beacon_seen_t;

//  Events of this turn, for the router.
typedef struct {
    uint64_t number;     // Of the last event
    buf_t events;        // In the format of NODE_MSG_EVENTS
    uint64_t refused_at; // Time of the last REFUSED event
} beacon_events_t;

//  Migrations from this node.
#define BEACON_MOVES_MAX 1024
typedef struct {
    uint32_t count;
    migration_info_t list[BEACON_MOVES_MAX];
} beacon_moves_t;

typedef struct {
    cluster_t *cluster;
    char missing[1000]; // Answer to a command
    cluster_timing_t timing;
    node_id_t id;
    char name[VIEW_NAME_MAX + 1];
    lease_t *lease;
    beacon_status_t *status;
    _Atomic uint64_t *queued_ms;
    const reach_t *reach;
    beacon_words_t words;
    void *peers; // NULL: a node without cluster
    char *peer_endpoint; // The bound endpoint
    void *inner;
    peer_links_t *links;
    multipart_t frames;
    uint32_t actors, routers;
    uint32_t inners_count;
    uint32_t rebalancer, pubsub;          // Their indices; UINT32_MAX: there is no such actor
    beacon_inner_t inners[BEACON_STORAGE_MAX + NODE_ROUTERS_MAX + 2]; // Storage actors, routers, and those
    beacon_admin_t admins[BEACON_ADMIN_MAX];
    uint32_t admins_open;
    keyring_t *ring;       // NULL: the node has no keys
    beacon_admin_t config_reload; // Waits for the configuration file to be reread
    beacon_admin_t reload; // Its folder is being read anew
    beacon_ask_t asks[BEACON_ASKS_MAX];
    uint32_t asks_open;
    beacon_alarms_t alarms;
    watchdog_t watchdog;
    uint64_t watchdog_at; // Time of its next sample
    bool leased;                  // Last logged state
    uint64_t lease_at;            // Since when it is different; 0: it is not
    view_t *view;                 // The newest view given to the node's actors; this node is in it
    buf_t encoded, hello, routes; // Made from it
    uint32_t hello_pairs;
    beacon_seen_t *heard; // By member of the view
    discover_t *discover;  // NULL: only seeds
    probes_t probes;
    uint64_t probe_at;
    port_check_t port_check;
    probes_t port_probes;
    beacon_log_t log;
    beacon_events_t news;
    beacon_moves_t moves;
    leave_t leave; // While leaving
    uint64_t now;
    uint64_t wall; // Unix time in milliseconds
} beacon_t;

//  beacon_requests.c

//  Receives a message of an actor of this node. False: there is none.
bool
    beacon_receive_inner (beacon_t *self);

//  Replies to operators' requests that were decided.
void
    beacon_end_admins (beacon_t *self);

//  Replies to a request to read the keys anew. Returns the milliseconds until the next call; UINT64_MAX:
//  none.
uint64_t
    beacon_end_reload (beacon_t *self);
//  The same for the configuration file.
uint64_t
    beacon_end_config_reload (beacon_t *self);

//  Replies to CLUSTER records once the members have been asked.
void
    beacon_end_surveys (beacon_t *self);

//  beacon_alarms.c

//  Receives a storage actor's alarms.
void
    beacon_receive_alarms (beacon_t *self, uint32_t actor, bytes_t encoded);
//  Gives the cluster's time to this node, and checks its own clock. Called once a turn.
void
    beacon_look_at_clock (beacon_t *self);
//  Reports to other members which ones this node cannot reach. Called once a turn.
void
    beacon_look_at_reach (beacon_t *self);
//  Raises an alarm on the coordinator while partitions wait for members after a restart of all.
void
    beacon_look_at_late_members (beacon_t *self);
//  Checks whether a TLS certificate has expired or will soon, and whether one covers the advertised host.
//  Returns the milliseconds until the next check, or UINT64_MAX if there is none.
uint64_t
    beacon_look_at_certificates (beacon_t *self);
//  Reports stuck threads. Returns the milliseconds until the next call.
uint64_t
    beacon_look_at_threads (beacon_t *self);
//  Raises or ends the hint about hash tags. Returns the milliseconds until the next call.
uint64_t
    beacon_look_at_contention (beacon_t *self);
//  Passes a change of one of the beacon's own alarms on to health checks and events, but not to the log.
void
    beacon_publish_own_alarm (beacon_t *self, finding_kind_t kind);
//  Reports changes. Returns the milliseconds until the next report; UINT64_MAX: none.
uint64_t
    beacon_alarms_turn (beacon_t *self);

//  beacon_ports.c

void
    beacon_ports_init (beacon_t *self);
//  Tests the ports of other members. Returns the milliseconds until the next call, or UINT64_MAX.
uint64_t
    beacon_look_at_ports (beacon_t *self);

//  beacon_view.c

//  Sends to an actor of this node without blocking. False: it is not connected, or its queue is full.
bool
    beacon_send_inner (beacon_t *self, const beacon_inner_t *inner, const node_msg_t *message);

//  Records an event; the router gets it at the end of the turn.
void
    beacon_happened (beacon_t *self, cluster_event_t kind, uint32_t partition, node_id_t node,
                     const char *text);

//  A storage actor reports the state of a migration.
void
    beacon_moved (beacon_t *self, const node_msg_t *message);

//  Sends the events of this turn to router and pubsub actor. If their queues are full, events are lost.
void
    beacon_send_events (beacon_t *self);

//  The last message of a member of the view; NULL: not a member.
beacon_seen_t *
    beacon_last_seen (beacon_t *self, node_id_t node);

//  Checks for a newer view, and encodes it for the other actors.
void
    beacon_update_view (beacon_t *self);

//  Sends the view to the actors that do not have it. False: some queues were full.
bool
    beacon_publish (beacon_t *self);

//  Updates the state that the node reads.
void
    beacon_export_status (beacon_t *self);

#endif
