//  forward: records that the router passes to the owners of their partitions, until they are answered or
//  their deadline has passed (doc/dev/replication.md 8). A function of its state, the messages and the time
//  passed to it.
//
//  A client's message becomes a group of records. Each is kept, sent to its owner, and sent again when it was
//  refused, when the owner changes, and when neither a reply nor a sign of progress arrives. Writes bear a
//  session, so that none runs twice.
//
//  Most requests never need a record, because their first attempt is part of a batch (forward_batch.c).
//
//  Records of one client for one partition are sent in order of arrival, but do not wait for an earlier one
//  that is being retried. Records for the same key form a *run* of writes followed by reads. Each names the
//  write before it in the option `after`, so that the primary keeps their order (ADR 72). A write after a
//  read waits for the read's reply, because a resent read would see it.
//
//  Other clients' records may pass a large record on its way (ADR 112). It is not part of any run, and its
//  own client's later records for the partition wait for its reply.
//
//  A LOCK that may wait is answered late: it delays no other record, and is sent again at once when owner or
//  epoch change, so that it keeps its place.
//
//  A node without other members has nowhere else to send a record, and its own storage actors receive
//  records in order. There, records *pass through*: they are sent once, without waiting for each other, and
//  any reply goes to the client.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FORWARD_H_INCLUDED
#define FORWARD_H_INCLUDED

#include "cluster/view/lease.h"
#include "cluster/view/view.h"
#include "router/transactions/commit.h"
#include "data/partition/dedup.h"
#include "protocol/security/permission.h"
#include "monitoring/statistics/slow_log.h"
#include "protocol/wire.h"

typedef struct forward forward_t;
typedef struct group group_t;

//  Milliseconds, records, bytes. 0: the default, which follows the colon.
typedef struct {
    node_id_t self;          // This node; never 0
    uint32_t records_max;    // In flight, of all clients: 65,536
    uint64_t bytes_max;      // Their bytes: 256 MiB
    uint64_t window_records; // Of one client: 8,192
    uint64_t window_bytes;   // Of one client, unless it is a single record: 4 MiB. Also limits the replies in
                             // one message
    uint32_t body_records;   // Records in one message: 1,024
    uint64_t body_bytes;     // 1 MiB, unless it is a single record
    uint64_t deadline;       // Of a record without one: 5,000
    uint64_t gateway_deadline; // The same for the client with an empty route: as `deadline`
    uint64_t silence;        // Until a record without reply is sent again: 500
    uint64_t patience;       // How long UNAVAILABLE is expected during a failover: 3,000
    uint64_t linger;         // How long replies wait for others of their group: 2
    uint64_t slow;           // Requests that take this long are passed to forward_port_t.slow. 0: none is
    uint8_t seed[HASH_SEED_SIZE]; // Random
    const lease_t *lease;         // This member's. nullptr: forwarded reads carry no vote
} forward_config_t;

//  This many scripts in one batch take far longer than waking their storage actor, so the router leaves them
//  to that thread and serves its connections meanwhile.
#define FORWARD_MANY_SCRIPTS 64

//  In place of a storage actor: the router of that member, at its public endpoint.
#define FORWARD_ROUTER VIEW_ACTORS_MAX

//  The mark of a body that may stay unanswered for seconds although its connection works.
#define FORWARD_PARKED (UINT64_MAX - 1)

//  Called by the functions below; must not call them.
typedef struct {
    void *arg;
    //  Sends a body to the client endpoint of a storage actor. Its replies have the same mark. False: nothing
    //  was sent.
    bool (*send) (void *arg, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body);
    //  Sends replies to a client.
    void (*reply) (void *arg, bytes_t route, const bytes_t *envelope, size_t envelope_count, bytes_t body,
                   uint64_t records);
    //  Creates a session (session_id.h). False: not possible.
    bool (*session) (void *arg, uint8_t session[SESSION_SIZE]);
    //  False: the connection is not known to work; forward_ready is called when it is. NULL: always true.
    bool (*ready) (void *arg, node_id_t node, uint32_t actor);
    //  A member whose router can pass records on while the connection to `node` fails; 0: none. May be NULL.
    node_id_t (*detour) (void *arg, node_id_t node);
    //  Like `send`, for a body for this node that takes little time. If it returns false, `send` is used. May
    //  be NULL.
    bool (*execute) (void *arg, uint32_t actor, uint64_t mark, bytes_t body);
    //  Sends each record of a body as a message. Needed only for forward_reply_singly.
    void (*reply_singly) (void *arg, bytes_t route, bytes_t body, uint64_t records);
    //  Reports a slow request of a client that has a route. Needed only with forward_config_t.slow.
    void (*slow) (void *arg, unsigned op, slow_log_record_t *record);
    //  Like `send`, for a body with one large record. It may take the buffer over. may_be_passed: later
    //  bodies may arrive before it. NULL: `send` is used.
    bool (*send_large) (void *arg, node_id_t node, uint32_t actor, uint64_t mark, buf_t *body,
                        bool may_be_passed);
    //  True while a large request or reply is on its way to or from that storage actor. May be NULL.
    bool (*is_slicing) (void *arg, node_id_t node, uint32_t actor);
    //  Discards the bodies for that storage actor that the network is failing to deliver, so that they cannot
    //  arrive later. May be NULL.
    void (*discard_stuck) (void *arg, node_id_t node, uint32_t actor);
    //  When a transfer to or from that storage actor last advanced, or 0. No request is sent again while
    //  one does, because it or its reply may be part of the transfer or wait behind it. May be NULL.
    uint64_t (*progress_at) (void *arg, node_id_t node, uint32_t actor);
} forward_port_t;

//  NULL without memory. The caller owns it.
forward_t *
forward_new (const forward_config_t *config, const forward_port_t *port);
void
forward_destroy (forward_t **self_p);

//  Applies a view; takes it over, and ignores older ones.
void
forward_set_view (forward_t *self, view_t **view_p);

//  Says whether this member is isolated (cluster/view/lease.h). While it is, a watch fails quickly unless all
//  its primaries answer, instead of waiting for changes that cannot arrive.
void
forward_set_isolated (forward_t *self, bool is_isolated, uint64_t now);

//  Sets the cluster's time, which dates the writes to AP maps.
void
forward_set_wall_clock (forward_t *self, uint64_t wall);

//  NULL before the first one.
const view_t *
forward_view (const forward_t *self);

//  "tcp://host:port" of a storage actor's client endpoint, or of FORWARD_ROUTER. False: unknown member or
//  actor.
bool
forward_endpoint (const forward_t *self, node_id_t node, uint32_t actor, char *text, size_t room);

//  ------------------------------------------------------------------------------------------------
//  Requests (forward_group.c)

//  Begins a group: the records of a client's message. With an envelope all replies are sent in one message
//  (REQ). An empty route stands for many clients, which the upper half of each record's ID tells apart: they
//  wait neither for each other's records nor for each other's replies. NULL without memory.
group_t *
forward_open (forward_t *self, bytes_t route, const bytes_t *envelope, size_t envelope_count);

//  The group's records came in separate messages, so each reply is sent as a separate message.
void
forward_reply_singly (group_t *group);

//  False, and *why: an invalid session.
bool
forward_check_session (const options_t *options, const char **why);

//  Applies a WITH record to the following ones. Its session is valid.
void
forward_with (group_t *group, const options_t *options);

//  Adds a record that names a key or partitions, or a CHANGES. options: its own, decoded. If there is no
//  room, or it cannot be sent, it is answered at once. Returns false if it gets no separate reply, because it
//  only changes a LOCK that is waiting.
bool
forward_record (forward_t *self, group_t *group, const request_t *request, const options_t *options,
                const bytes_t *attachments, size_t attachment_count, uint64_t now);

//  Adds a record that another actor answers, through forward_give with the returned number, within so many
//  milliseconds; otherwise the reply is TIMEOUT, or MAYBE if it `writes`. 0: no room, and BUSY was replied.
uint64_t
forward_outside (forward_t *self, group_t *group, const request_t *request, uint64_t within, bool writes,
                 uint64_t now);

//  Like forward_outside, for a TRANSACT, which counts against its client's window. Sets the time limit and
//  the session in *commit.
uint64_t
forward_transaction (forward_t *self, group_t *group, const request_t *request, const options_t *options,
                     commit_request_t *commit, uint64_t now);

//  The buffer for immediate replies; forward_answered must follow, with their count.
buf_t *
forward_replies (group_t *group);
void
forward_answered (group_t *group, uint64_t records);

//  Ends the message. The group must not be used after this.
void
forward_close (forward_t *self, group_t *group, uint64_t now);

//  ------------------------------------------------------------------------------------------------
//  Steps of the transactions that this router coordinates (forward_step.c)

//  Adds a step. It is retried like any record, even on a node without other members. It needs no room,
//  because its transaction has been admitted. Returns false if out of memory.
bool
forward_step (forward_t *self, const commit_ask_t *ask, uint64_t tag, uint64_t now);

//  Adds a SIZE for a whole map as a step. forward_take_step_replies passes its reply to `done`. Returns false
//  if out of memory.
typedef void (forward_size_fn) (void *arg, uint64_t tag, const reply_t *reply, uint64_t now);
typedef struct {
    bytes_t map;
    uint64_t within; // Milliseconds
    forward_size_fn *done;
    void *arg;
    uint64_t tag;
} forward_size_ask_t;
bool
forward_ask_size (forward_t *self, const forward_size_ask_t *ask, uint64_t now);

//  True if forward_take_step_replies has something to pass on.
bool
forward_has_step_replies (const forward_t *self);

//  Passes on the replies to steps, each once. The function may call any function of this module.
typedef void (forward_step_fn) (void *arg, uint64_t tag, const reply_t *reply);
void
forward_take_step_replies (forward_t *self, forward_step_fn *fn, void *arg, uint64_t now);

//  ------------------------------------------------------------------------------------------------
//  Replies (forward_answer.c), and time (forward_send.c)

//  Handles a body with replies to bodies with this mark. Malformed ones are counted and change nothing.
void
forward_receive (forward_t *self, uint64_t mark, bytes_t body, uint64_t now);

//  The connection to a storage actor works.
void
forward_ready (forward_t *self, node_id_t node, uint32_t actor);

//  Handles the reply to a record of forward_outside.
void
forward_give (forward_t *self, uint64_t number, bytes_t record, uint64_t now);

//  Sends what is due and ends records past their deadline. Called at the end of a turn. Returns the
//  milliseconds until the next call; UINT64_MAX: after the next event.
uint64_t
forward_turn (forward_t *self, uint64_t now);

//  Number of records in flight.
uint32_t
forward_count (const forward_t *self);

//  Those among them that may wait for a lock or for a change.
uint32_t
forward_waiting (const forward_t *self);

//  Ends all of these, with MAYBE if they were sent, because this node stops.
void
forward_dismiss (forward_t *self, uint64_t now);

//  Ends the lock waits and watches of the clients that have disconnected.
typedef bool (forward_connected_fn) (void *arg, bytes_t route);
void
forward_abandon_waits (forward_t *self, forward_connected_fn *is_connected, void *arg, uint64_t now);

//  Ends the watches, waits and unsent requests that `may` rejects, with DENIED (forward_permission.c).
void
forward_check_permissions (forward_t *self, permission_fn *may, void *arg, uint64_t now);

//  True if this client's next records pass through: the node has no other members, and none of the client's
//  earlier records may have to be sent again.
bool
forward_passes_through (const forward_t *self, bytes_t route);

//  True if forward_turn has records to send.
bool
forward_has_due (const forward_t *self);

//  True if no more messages should be read, because records that pass through are never refused for lack of
//  space.
bool
forward_is_full (const forward_t *self);

typedef struct {
    uint64_t bodies;   // Sent
    uint64_t sent;     // Records in them
    uint64_t resent;   // Records sent again
    uint64_t moved;    // MOVED replies
    uint64_t busy;     // Records refused for lack of room
    uint64_t timeouts; // Records that reached their deadline and were not executed
    uint64_t maybes;   // Writes that reached their deadline and may have been executed
    uint64_t late;     // Replies that came too late
    uint64_t broken;   // Malformed bodies
    uint64_t bytes;    // Present size
    uint64_t watchers; // Present number
    uint64_t changes;  // Delivered to watchers
    uint64_t copied_replies; // Replies to watchers that were copied instead of encoded
    uint64_t expired_cursors;
} forward_stats_t;
const forward_stats_t *
forward_stats (const forward_t *self);

#endif
