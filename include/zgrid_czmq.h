/*  zgrid_czmq.h: zgrid for programs that use CZMQ.

    SPDX-License-Identifier: MPL-2.0

    Nodes, clients, subscribers, watches and locks can be actors. You talk to them with zstr_send, zmsg_recv
    and the like, pass them to zpoller_new or zloop_reader, and end them with zactor_destroy. They run their
    own timers. Destroy the clients and subscribers of a node before the node, and everything before
    zsys_shutdown. If you set a receive timeout on an actor, reset it to -1 first, because zactor_destroy
    waits no longer than that. Actors that remain when the program exits end by themselves, before any atexit
    handler that was registered earlier than the first actor; a node then stops as if it had crashed.

    The comment on each actor lists the messages on its pipe. Every actor also takes $TERM, which
    zactor_destroy sends. On the network, the actors of clients and subscribers speak the wire protocol
    (doc/reference/protocol.md) through their handles.

    The zgrid_client_t and zgrid_topic_t handles from this header work with every function in the other
    headers. In addition, once zsys_interrupted is set, their blocking calls end within about 0.1 s as if
    they had timed out: with ZGRID_TIMEOUT, or with ZGRID_MAYBE if a write was already sent.
*/
#ifndef ZGRID_CZMQ_H_INCLUDED
#define ZGRID_CZMQ_H_INCLUDED

#include <czmq.h>
#include <zgrid.h>

#ifdef __cplusplus
extern "C" {
#endif

//  ----------------------------------------------------------------------------------------------
//  The node

//  A node for zactor_new, with the defaults of zgrid_node_new. `config` is NULL, or a zconfig_t as for
//  zgrid_node_configure, which you may destroy when zactor_new has returned. If it has an error, every START
//  fails.
//
//    zactor_t *node = zactor_new (zgrid_node_actor, NULL);
//    zstr_sendx (node, "SET", "node.client", "tcp://127.0.0.1:0", NULL);
//    zstr_send (node, "START");
//    if (zsock_wait (node) == 0) {
//        zstr_send (node, "ENDPOINT");
//        char *endpoint = zstr_recv (node);
//    }
//
//  These commands have no reply. If one fails or lacks a frame, START fails until you send another SET or
//  LOAD. A file with an error is not applied at all, so correct it and LOAD it again.
//
//    SET name value   Changes a setting. "node/client" is the same as "node.client"
//    LOAD file        Reads a configuration file
//    VERBOSE          Sets log.level to info
//
//  These commands reply with a signal. zsock_wait returns it as a zgrid_status_t:
//
//    START            Starts the node. Fails with ZGRID_TIMEOUT if zsys_interrupted
//                     is set while the node is waiting for its cluster
//    STATE            ZGRID_OK while the node is serving; see zgrid_node_state
//    RELOAD           Reopens the log, and rereads the configuration file and the keys
//    anything else    Fails with ZGRID_BADOP
//
//  These commands reply with one string, which is empty if there is nothing to report:
//
//    ERROR            The reason for the most recent failure
//    ENDPOINT         The endpoint for clients, with the actual port
//    PEER             The endpoint for other members
//    GET name         The value of a setting
//
//  $CLIENT and $TOPIC are internal. zgrid_czmq_node_client and zgrid_czmq_node_topic send them, and the reply
//  is "$HANDLE" and a pointer. The actor itself has no other socket; the node's own actors serve the network.
//
//  Commands are executed in order, so they wait behind a START. The exception is $TERM, which zactor_destroy
//  sends: it cancels a START that is waiting for a cluster. Read every signal before you call zactor_destroy,
//  because it would take an unread one for the end of the actor and return while the node is still stopping.
//  If Ctrl-C makes zsock_wait return -1, the signal still arrives, and would be read in place of a string.
ZGRID_EXPORT void
zgrid_node_actor (zsock_t *pipe, void *config);

//  Applies the settings below `config`, which has the layout of the configuration file and may be a subtree
//  of your own configuration. Returns ZGRID_OK; ZGRID_MALFORMED, with one line for each invalid setting in
//  zgrid_node_error; ZGRID_DENIED after the start; ZGRID_NOMEM. Nothing changes after an error.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_node_configure (zgrid_node_t *self, zconfig_t *config);

//  Like zgrid_node_start, but creates each of the node's actors with zactor_new. Their pipes are then in
//  CZMQ's context, so the node must be destroyed before zsys_shutdown or the end of the program. Like any use
//  of CZMQ, this installs its signal handlers unless zsys_handler_set (NULL) was called. It raises the
//  default stack size of new threads to 8 MiB if that is smaller.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_node_start_actors (zgrid_node_t *self);

//  ----------------------------------------------------------------------------------------------
//  Handles that obey zsys_interrupted

//  Creates a client of a started zgrid_node_actor, as zgrid_node_client does. Like zsock_wait, it discards
//  unread replies. Returns NULL if it was interrupted, or if it failed, in which case ERROR has the reason.
ZGRID_EXPORT zgrid_client_t *
zgrid_czmq_node_client (zactor_t *node);

//  Creates a subscriber in the same way.
ZGRID_EXPORT zgrid_topic_t *
zgrid_czmq_node_topic (zactor_t *node);

//  Like zgrid_client_new. If `cert` is not NULL, it is used instead of a key file; see zgrid_cert_load.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_czmq_client_new (zgrid_client_t **self_p, const zgrid_client_options_t *options, zcert_t *cert);

//  Like zgrid_topic_new, with `cert` as above.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_czmq_topic_new (zgrid_topic_t **self_p, const zgrid_topic_options_t *options, zcert_t *cert);

//  ----------------------------------------------------------------------------------------------
//  Clients and subscribers as actors

//  Turns a client into an actor, which owns it from then on, even after a failure. Returns NULL if `client`
//  is NULL, or if the process is out of threads, file descriptors or CZMQ's sockets. An actor takes two of
//  those, and there are 1,024 unless you call zsys_set_max_sockets first.
//
//    request   operation, tag, map, key, value, options...
//    reply     tag, status, value, version, error message
//
//    zstr_sendx (client, "PUT", "1", "sessions", "ann", "data", "nx", "ex", "60", NULL);
//    zstr_sendx (client, "GET", "2", "sessions", "ann", NULL);
//    zstr_recvx (client, &tag, &status, &value, NULL);
//
//  Operations have their names from doc/reference/protocol.md, and numbers are decimal text. The actor
//  accepts the protocol's options, except those for watches, sessions, routing and caches. An option other
//  than a flag is followed by its value; `deadline` is the request's timeout in milliseconds. Leave a frame
//  empty if the operation does not use it, or omit it at the end. PUBLISH takes the channel as its key. Use
//  zgrid_czmq_watch_actor instead of CHANGES.
//
//  QUERY, UPDATE and TAKE use MessagePack, and the following requests replace them. The first result on the
//  right is in the reply's value frame, and the others follow the error message:
//
//    "PUSH", tag, map, key, job, options...                      The length of the queue
//    "JOB", tag, map, key, "", options...                        The job that was taken, receipt, attempts
//    "JOBS", tag, map, key                                       Ready, leased, delayed and dead jobs
//    "REQUEUE", tag, map, key, "", options...                    Dead letters that were moved, and the rest
//    "GET", tag, map, key, "", "withttl"                         Value, TTL in milliseconds or -1
//    "SCAN", tag, map, cursor, options...                        Next cursor, keys...
//    "COMMAND", tag, map, key, options..., name, arguments...    Result, or shape and elements...
//
//  For a dead letter, JOB has one more frame with the reason. To give one, end the options of an ACK that has
//  "release" with "reason" and a text. REQUEUE moves a limited batch, so repeat it for the rest.
//
//  A scan starts and ends with the cursor 0. With "withvalues", each key is followed by its value. COMMAND
//  works like zgrid_client_command, but reports a nil result as "NOTFOUND". The shape of an array has a
//  letter for each frame: s for bytes, i for an integer, f for a score and z for nil, as in "[[sf][sf]]".
//
//  TRANSACT is followed by its tag, optionally by "unordered" (see zgrid_transaction_set_unordered), then
//  optionally by "fence" and "deadline" with their values, and then by any number of these steps.
//  It replies as zgrid_transaction_commit does:
//
//    "IF", map, key, version           A condition. The version 0 means that the key is absent
//    "PUT", map, key, value            Can be followed by the option ex, px, exat, pxat or keepttl
//    "DEL", map, key
//    "PUSH", map, key, job             Can be followed by the option delay
//    "ACK", map, key, receipt
//    "HELD", map, key, token           The status is "FENCED" unless this lock or entry has this token
//    "INCR", map, key, delta           Can be followed by the options initial, ex, px and newttl
//    "INCRBYFLOAT", map, key, delta    The same
//    "COMMAND", map, key, n, words...  A write to a collection in n words. Can be followed by ex or px
//
//  STATE with a tag subscribes to the connection state. The present state and each change are sent as
//  replies with that tag, the status "OK" and the value "connected" or "disconnected".
//
//  The actor also runs any number of tasks, so that one actor can serve a whole program. A task has the tag
//  of the request that starts it. It sends the same messages as the actor for such work below, each preceded
//  by that tag, and "STOPPED" as its last. After that, the tag is free again.
//
//    "PRESENCE", tag, map, key, value, options...    Keeps an entry, like zgrid_czmq_presence_actor
//    "OWN", tag, map, key, options...                Owns a table, with the same messages
//    "FOLLOW", tag, map, prefix, options...          Follows a table, like zgrid_czmq_table_actor
//    "ELECT", tag, map, name, identity, options...   Stands for election, like zgrid_czmq_lock_actor
//    "OBSERVE", tag, map, name                       Observes one, like zgrid_czmq_observer_actor
//    "STOP", tag                                     Ends a task. It removes its entry or resigns first
//
//  The options "ex" and "px" set the TTL or the lease. "if_free" makes PRESENCE and OWN take only a free key,
//  and ends the task with "ERROR" and "EXISTS" otherwise. For PRESENCE, it is the last option, and may be
//  followed by more keys to try in order. "UP" is followed by the key and the token, for the step HELD.
//  An empty map is "elections" for ELECT and OBSERVE, and an empty identity is "host:pid". An observer sends
//  "STATE" whenever that changes. FOLLOW takes "max_entries" and "max_bytes" with a number, "commits" to get
//  "COMMIT" after the messages of each commit, and "rows" to get these as well:
//
//    tag, "HASH", key, owned, loading    A new hash, or a change of these flags, which are "0" or "1"
//    tag, "ROW", key, field, value       The row is new, or has a different value
//    tag, "DELROW", key, field           When a whole hash is removed, there is only "DEL"
//
//  Send the commands of those actors with the tag as their second frame: SET, SYNC, LIMIT, COMMITS and AGAIN.
//  An owned table takes SYNC and the following. Each step is "SET", field, value or "DEL", field:
//
//    "ROWS", tag, steps...               Changes rows in one commit; see zgrid_presence_update
//    "LOAD", tag, steps...               Changes any number of rows in pieces; see zgrid_presence_load
//    "CLEAR", tag                        Removes all rows
//
//  These have no reply, except for tag, "ERROR", status and error message if they are rejected. An error is
//  final only if "STOPPED" follows. Entries and leases are renewed by one more thread, even while the pipe is
//  full. zactor_destroy stops all tasks, after the requests have finished.
//
//  Every other request gets one reply, even if it is invalid. Replies for different keys can arrive in any
//  order, so each carries the tag of its request, which can be any bytes. The status is a name such as "OK"
//  or "NOTFOUND". Do not send more than 1,048,576 requests without reading replies.
//  Requests for one key, including ordered transactions, take effect in the order in which you sent them.
//
//  zactor_destroy cancels LOCK, WAIT, TAKE and JOB, and waits for the other requests. If zsys_interrupted is
//  set, it waits no longer than the client's timeout. A job whose reply is already in the pipe keeps its
//  lease, even if you never read it; the worker actor releases those too.
ZGRID_EXPORT zactor_t *
zgrid_czmq_client_actor (zgrid_client_t *client);

//  Turns a subscriber into an actor in the same way. It keeps its subscriptions. The commands are SUBSCRIBE
//  and UNSUBSCRIBE with a channel, and PSUBSCRIBE and PUNSUBSCRIBE with a pattern. You receive:
//
//    command, channel or pattern, status, error message
//    "MESSAGE", channel, message, pattern, lost, gap
//
//  The first form answers a command; a subscription is active after the status "OK". The second has the
//  fields of zgrid_message_t, with `lost` as a decimal number and `gap` as "0" or "1". In a gap notice, the
//  channel is empty. The pipe holds 20,000 unread messages in addition to the subscriber's own queue.
ZGRID_EXPORT zactor_t *
zgrid_czmq_topic_actor (zgrid_topic_t *topic);

//  ----------------------------------------------------------------------------------------------
//  Queue workers

typedef struct {
    size_t size;           // sizeof (zgrid_worker_options_t)
    uint32_t lease_ms;     // The lease of each job (0: 30,000)
    uint32_t max_attempts; // As for zgrid_take_counted (0: no limit)
    uint32_t max_jobs;     // How many unfinished jobs you can have at a time (0: 1; at most 1,000)
    uint32_t reserved;     // Padding, which is ignored
    bool renew;            // Renew each job's lease, after each third of it, until you finish the job
} zgrid_worker_options_t;

#define ZGRID_WORKER_OPTIONS_INIT                                                                            \
    {                                                                                                        \
        sizeof (zgrid_worker_options_t), 0, 0, 0, 0, false                                                   \
    }

//  Creates an actor that delivers the jobs of a queue, and keeps trying through outages. It owns the client,
//  even after a failure. `options` may be NULL. Returns NULL as zgrid_czmq_client_actor does, or if an
//  argument is invalid. You send:
//
//    "ACK", receipt                    Removes the job
//    "ACK", receipt, steps...          Does that in one transaction with the options and steps of TRANSACT
//    "RELEASE", receipt, delay         Returns the job, after a delay in milliseconds if you give one
//    "RELEASE", receipt, delay, why    Also gives the reason that the job keeps as a dead letter
//    "EXTEND", receipt, lease          Renews the lease, by default for lease_ms
//
//  You receive:
//
//    "JOB", receipt, value, attempts              For a dead letter, its reason follows
//    "LOST", receipt, status, error message       With `renew`; see zgrid_delivery_status. Still finish it
//    command, receipt, status, error message      The status is "NOTFOUND" if the lease has ended
//    "ERROR", status, error message               The actor takes no more jobs
//
//  A denial is an "ERROR" only at the start. Later, the actor retries it and logs it to standard error.
//
//  Finish every job with ACK or RELEASE, because the actor waits for that. After a failed transaction or a
//  rejected command, the job is still unfinished unless the status is "NOTFOUND". With a client from this
//  header, no job is taken while zsys_interrupted is set. zactor_destroy waits up to the client's timeout for
//  your commands, and releases the unfinished jobs without counting their attempt.
ZGRID_EXPORT zactor_t *
zgrid_czmq_worker_actor (zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                         const zgrid_worker_options_t *options);

//  ----------------------------------------------------------------------------------------------
//  Watches, observers and locks as actors

//  Turns a watch into an actor, which owns both the watch and its client from then on, even after a failure.
//  Returns NULL as zgrid_czmq_client_actor does. The actor pauses the watch while its pipe is full. To save
//  your progress while nothing changes, send it "CURSOR" from time to time. You receive:
//
//    "CHANGE", kind, key, value, version, TTL, cursor
//    "SYNCED", cursor                  The snapshot is complete
//    "CURSOR", cursor                  The position after all earlier messages
//    "STATE", state                    "connected" or "disconnected". Sent only after you have sent "STATE"
//    "ERROR", status, error message    The watch has ended
//
//  The kind is "put", "delete", "expire", "evict" or "collection", and the TTL is in milliseconds or -1.
//  After the status "CURSOR_EXPIRED" or "CLUSTER_MISMATCH", start again from a snapshot.
//  The command STATE reports the present state and each change. The watch counts as disconnected while no
//  member with a quorum answers, or while its requests fail because a partition is unreachable.
ZGRID_EXPORT zactor_t *
zgrid_czmq_watch_actor (zgrid_watch_t *watch);

//  Turns an observer and its client into an actor in the same way. You receive "ERROR" as above, or:
//
//    "LEADER", token, identity         The token is 0 if there is no leader
//    "STATE", state                    As above. An observer that is retrying a denial is "disconnected"
//
//  With a lazy client and zgrid_observer_start, it starts while the cluster is down.
ZGRID_EXPORT zactor_t *
zgrid_czmq_observer_actor (zgrid_observer_t *observer);

//  Turns a renewing lock or a candidate in an election into an actor, which owns the lock but not its client.
//  The lock may still be waiting. zactor_destroy releases it. You receive each of these at most once a term:
//
//    "HELD", token
//    "LOST", status, error message     The lock was lost, or could not be acquired
//
//  After "LOST", stop the work that the lock has protected. You can then send "AGAIN" to wait for another
//  term, without a time limit. At other times, that command does nothing.
ZGRID_EXPORT zactor_t *
zgrid_czmq_lock_actor (zgrid_lock_t *lock);

//  ----------------------------------------------------------------------------------------------
//  Kept entries and followed tables as actors. Each owns its client, even after a failure, and returns NULL
//  as zgrid_czmq_client_actor does. With a lazy client, they start while the cluster is down. They retry
//  whatever an operator can undo, and write the reason to standard error; see zgrid_client_set_quiet.

//  Keeps an entry as zgrid_presence.h describes, with the same TTL. It is down at first, which is reported
//  only if the servers reject it. To change the value, send "SET" and the new one. zactor_destroy removes the
//  entry, and waits for at most 2 s. You receive:
//
//    "UP"                              The entry is stored
//    "DOWN"                            It has lapsed or was not renewed for a TTL, and will be restored
//    "REPLACED"                        Another owner or write has taken the key. This is final
//    "ERROR", status, error message    Final, unless a command or its value was rejected
//    "SYNC", status, error message     Answers "SYNC", with the result of zgrid_presence_wait
ZGRID_EXPORT zactor_t *
zgrid_czmq_presence_actor (zgrid_client_t *client, const char *map, const char *key, const char *value,
                           uint32_t ttl_ms);

//  Follows the keys with a prefix, or the whole map if that is NULL, as zgrid_table.h describes. The actor
//  pauses while its pipe is full. To replace the default limits, send "LIMIT" with the maximum numbers of
//  entries and of bytes. Send "COMMITS" to learn where commits end, which is answered by a first "COMMIT".
//  You receive:
//
//    "SET", key, value                 The key is new, or has a different value
//    "DEL", key
//    "SYNCED"                          The messages so far add up to the present contents
//    "STALE"                           They may be outdated, until the next "SYNCED"
//    "SKIPPED", key, type              The key holds a collection, and is left out
//    "COMMIT"                          The messages so far contain only whole transactions
//    "SYNC", status, error message     Answers "SYNC", with the result of zgrid_table_sync
//    "ERROR", status, error message    Final, unless a command was rejected
ZGRID_EXPORT zactor_t *
zgrid_czmq_table_actor (zgrid_client_t *client, const char *map, const char *prefix);

//  ----------------------------------------------------------------------------------------------
//  Credentials

//  Reads a user's key file as a certificate, which the caller owns. It has the user's key pair and this
//  metadata, all of which zcert_save and zcert_load preserve:
//
//    server-key   The cluster's public key in Z85, for zsock_set_curve_serverkey
//    user         The name of the user
//    endpoints    The servers, separated by commas
//
//  A client needs only the secret key and server-key, if its options name the endpoints. Returns NULL after
//  an error, with the reason in `why`, which has `size` bytes.
ZGRID_EXPORT zcert_t *
zgrid_cert_load (const char *key_file, char *why, size_t size);

//  Writes a certificate with all of this metadata as a new key file, for the zgrid tool and the other
//  clients. Returns ZGRID_OK; ZGRID_MALFORMED if the certificate is incomplete; ZGRID_UNAVAILABLE if the file
//  exists or cannot be written. `why` receives the reason.
ZGRID_EXPORT ZGRID_CHECKED int
zgrid_cert_save (zcert_t *cert, const char *key_file, char *why, size_t size);

#ifdef __cplusplus
}
#endif

#endif
