//  gateway_config: the settings, callbacks and counters of a gateway (gateway/gateway.h).
//  SPDX-License-Identifier: MPL-2.0
#ifndef GATEWAY_CONFIG_H_INCLUDED
#define GATEWAY_CONFIG_H_INCLUDED

#include "cluster/view/view.h"
#include "base/shared_buffer.h"
#include "protocol/security/users.h"
#include "storage/storage.h"
#include "gateway_group.h"
#include "redis/protocol/resp_parser.h"

#define GATEWAY_VERSION "7.2.4" // The version of Redis that Valkey reports too

typedef struct gateway gateway_t;
struct grid_request;     // redis_request.h
struct interpreter_port; // interpreter.h
struct request;          // redis_request.h
struct script_job;       // script_runner.h
typedef struct connection redis_connection_t;

typedef enum {
    REDIRECT_AUTO,
    REDIRECT_NEVER,
    REDIRECT_ALWAYS,
    REDIRECT_ENDPOINT // As AUTO, and all clients at gateway.endpoint
} gateway_redirect_t;

//  Copied; strings must live as long as the gateway.
typedef struct {
    resp_limits_t limits; // Of requests, after AUTH
    uint64_t value_max;   // Bytes of one argument that is stored: limits.value_max
    const char *map;      // Map of database 0; database n uses "map:n"
    uint32_t databases;
    uint32_t partitions;         // Of the cluster
    uint32_t routers, actors;    // Of this node; 0 counts as 1
    gateway_redirect_t redirect; // Which clients get MOVED
    uint32_t connections_max;    // Maximum number of connections
    uint32_t requests_max;       // Unanswered commands of one connection: 4,096
    uint64_t input_max;          // Read-ahead of one connection, in bytes beyond the current command
    uint64_t output_hard, output_soft, output_soft_ms; // client-output-buffer-limit normal; 0: no limit
    uint64_t pubsub_hard, pubsub_soft, pubsub_soft_ms; // The same for pubsub
    uint64_t memory_max;     // Bytes of all buffers in the group; above it reading stops
    uint32_t window_records; // In flight to the grid; further ones are queued here
    uint64_t window_bytes;
    uint64_t deadline;          // Timeout of a record in milliseconds: 5,000
    bool orders_per_key;        // gateway.order is per-key
    uint64_t pop_lease;         // Of blocking pops, in milliseconds; 0: they have none
    uint64_t subscriptions_max; // Of one connection
    uint64_t names_max;         // Bytes of the names of all subscribed channels and patterns
    node_id_t node;
    const char *run_id;        // 40 hexadecimal digits
    const char *endpoint_host; // Address for clients; "": none
    uint32_t port;
    uint32_t cluster_port;        // With REDIRECT_AUTO: all who come to it are cluster clients; 0: none
    uint64_t started;             // timestamps_t.wall
    uint64_t started_boot;        // The same moment on the boot clock
    uint8_t seed[HASH_SEED_SIZE]; // Random
    void (*execute) (struct request *request);  // commands_execute
    bool (*start_batch) (redis_connection_t *connection); // redis_batch_start, or NULL for no batches
    const struct interpreter_port *interpreter; // NULL: only the scripts of usual locks are known
    uint64_t script_steps;                      // Most instructions of one script
    uint64_t script_bytes;                      // Most memory of scripts
    bool script_steps_grow, script_bytes_grow;  // Default limits grow with a script's work
    uint64_t script_time;                       // Milliseconds; 0: no limit
    uint64_t transaction_bytes;                 // What one job in a sandbox may read or change; 0: 1 GiB
    //  See router/pubsub/audience.h; NULL: there are no subscribers
    struct audience *audience;
    const char *version;                        // Of Redis, as reported to clients; NULL: GATEWAY_VERSION
    bool sentinel_mode, single_mode;            // gateway.mode
    uint32_t server_port;                       // The local port of gateway.endpoint
    const char *sentinel_name;                  // Of the master; NULL or "": not configured
    bool accepts_plaintext;                     // Users may log in from other hosts without TLS
    bool sentinel_anonymous;                    // Sentinel clients need no AUTH
    uint64_t (*clock) (void); // Nanoseconds, for timing commands; NULL: gateway_clock's time
    struct script_clock *script_clock; // The node's, for TIME; NULL: gateway_clock's time
    uint64_t slow;            // Threshold of the slow log in nanoseconds; 0: it is off
} gateway_config_t;

//  Result of a local read (client/transport/local.h has the same shape).
typedef struct {
    int status;          // ZGRID_OK, ZGRID_NOTFOUND, or -1: send the read to the grid
    size_t offset, size; // Position of the value in `copy`
    uint64_t version; // For a missing key, that of the partition's last removal
    int64_t ttl; // Milliseconds left; -1: no expiry
    uint64_t deadline; // When it expires, on the boot clock; 0: never
    bool is_snapshot; // In the first entry: all keys that were read had their values at one moment
} gateway_found_t;
#define GATEWAY_READS_MAX 64

typedef void (gateway_visit_fn) (void *arg, gateway_t *gateway);

//  Callbacks. They must not call functions of the gateway.
typedef struct {
    void *arg;
    //  The node's gateways, and this one's position among them. NULL: there is only this one, and then
    //  `visit` and `wake` are NULL too.
    gateway_group_t *group;
    uint32_t index;
    //  Calls a function once for each gateway of the group, including this one, with exclusive access to it.
    //  The others then take a turn. It blocks briefly, so it is for rare commands only. Must not be nested.
    void (*visit) (void *arg, gateway_visit_fn *fn, void *fn_arg);
    //  Makes another gateway take a turn, without waiting for it.
    void (*wake) (void *arg, uint32_t index);
    //  Returns a bit for each storage actor that has not executed all of this router's requests. May be NULL.
    uint64_t (*busy_actors) (void *arg);
    //  Returns true if this router's connections to that member have broken. May be NULL.
    bool (*is_disconnected) (void *arg, node_id_t node);
    //  Reads entries directly from this node's memory, where possible, except for values that are larger than
    //  size_max. NULL: not available.
    void (*read) (void *arg, bytes_t map, const bytes_t *keys, size_t count, size_t size_max, buf_t *copy,
                  gateway_found_t *found);
    //  Executes the value of an EXEC on keys of any partitions directly, if possible
    //  (client/transport/local.h: local_exec). NULL: not available.
    bool (*exec) (void *arg, bytes_t value, buf_t *reply);
    //  Only in a sandbox: executes a record at once. The reply is valid until the next call. False: out of
    //  memory.
    bool (*call) (void *arg, const struct grid_request *record, reply_t *reply);
    //  Only for an executor, which also has `call` and `spend`: the same for a collection_command_id_t.
    bool (*call_collection) (void *arg, unsigned command, bytes_t key, const bytes_t *args, uint32_t count,
                             reply_t *reply);
    //  Only in a sandbox: adds a record that cannot fail to the changes without executing it, if nothing will
    //  read its key any more. `cost` estimates its size in the log. False: it has to be executed.
    bool (*record_only) (void *arg, const struct grid_request *record, uint64_t cost);
    //  Only in a sandbox: the command is done with the part of a collection that it has walked through, or
    //  with all collections if `key` is NULL. Their copies are freed, unless something else may need them.
    void (*release_copies) (void *arg, const bytes_t *key);
    //  Only in a sandbox: true if the run has lacked data, so that its results will be thrown away.
    bool (*will_run_again) (void *arg);
    //  Only in a sandbox: the keys of a run that consists of this command alone, which may then release their
    //  nodes and pause (read_set_pause). Otherwise NULL.
    struct read_set *(*own_keys) (void *arg);
    //  Only in a sandbox: read_key_t.leased of a key that the run has read.
    const buf_t *(*leased_jobs) (void *arg, bytes_t queue);
    //  Only in a sandbox: see request_load_key and request_spend.
    bool (*load_key) (void *arg, bytes_t key);
    bool (*spend) (void *arg, int64_t work);
    //  Only in a sandbox or an executor: the current script's Unix time in microseconds.
    uint64_t (*time) (void *arg);
    //  Adds or removes a ZeroMQ subscription at the node's pubsub actor (subscriptions.h). NULL: there is
    //  none.
    void (*follow) (void *arg, bytes_t topic, bool on);
    //  Returns the node's number of unprocessed subscription changes (router/pubsub/backlog.h). May be NULL.
    uint64_t (*backlog) (void *arg);
    //  Returns an upper bound for the written bytes that have not reached the client. NULL: all have.
    uint64_t (*in_transit) (void *arg, const redis_connection_t *connection);
    //  Discards those bytes when the connection is closed. May be NULL.
    void (*reset) (void *arg, const redis_connection_t *connection);
    //  Returns the connection's ID in the table `clients`. May be NULL.
    bytes_t (*identify) (void *arg, const redis_connection_t *connection);
    //  Random bytes.
    void (*random) (void *arg, uint8_t *bytes, size_t size);
    //  Writes a line of a script to the node's log. level: 2: a notice, 3: a warning. NULL: there is no log.
    void (*log) (void *arg, unsigned level, const char *text);
    //  Called when a client first asks this standalone node about its cluster. May be NULL.
    void (*probed) (void *arg);
    //  Called when notify-keyspace-events cannot reach all databases (database_events.h). May be NULL.
    void (*events_left_out) (void *arg);
    //  A value for INFO or CONFIG that only the node knows, by name. "": unknown. Valid until the next call.
    const char *(*setting) (void *arg, const char *name);
    //  Checks a password, which takes long: LATER: on another thread, then gateway_proven is called once with
    //  the question. The password must be copied. address: of the client. NULL: no user has a password.
    user_proof_t (*prove) (void *arg, void *question, bytes_t password, const char *hash,
                           const char *address);
    //  Runs a script that takes long (script_runner.h) on another thread, then gateway_evaluated is called
    //  once with the question. The job lives until then. False: impossible now. NULL: there is no such
    //  thread.
    bool (*evaluate) (void *arg, struct script_job *job, void *question);
    //  Changes the bytes held for a client that has not authenticated. False: the client is to be refused.
    //  NULL: there is no limit.
    bool (*hold) (void *arg, uint64_t *held, uint64_t bytes);
    //  Tells that a user may not do something. NULL: nobody is told.
    void (*denied) (void *arg, const char *user, const char *what, const char *address);
    //  Tells of an administrative or destructive command. user NULL: unauthenticated. NULL: nobody is told.
    void (*audit) (void *arg, const char *user, const bytes_t *words, size_t count, const char *address);
} gateway_port_t;

//  The answer to gateway_port_t.prove.
void
gateway_proven (gateway_t *self, void *question, bool good);

//  The answer to gateway_port_t.evaluate.
void
gateway_evaluated (gateway_t *self, void *question);

//  A message for the router, valid until its records have been answered. The upper half of each record's ID
//  identifies its connection, so that the router keeps the order only within a connection.
typedef struct {
    bytes_t body;
    uint64_t records;       // Number of records in body
    bytes_t value;          // The message's only attachment, of its only record
    shared_buffer_t *owner; // Owns the value; NULL: no attachment
} gateway_body_t;

//  The counters of gateway_stat.def, for INFO and STATS.
typedef struct {
#define STAT(name, kind, unit, purpose) uint64_t name;
#include "gateway_stat.def"
#undef STAT
} gateway_stats_t;

#endif
