/*  zgrid_node.h: runs a node within a program.

    SPDX-License-Identifier: MPL-2.0

    A node is a set of actors on threads of its own. It does not touch the program's signal handlers,
    stdout, allocator, locale, limits and use of CZMQ; signals interrupt no call. The functions of one
    zgrid_node_t must be called by one thread at a time; each client created from it belongs to one
    thread. A signal handler must not leave a function of this library by longjmp or pthread_exit.

    Each connection needs a file descriptor. A program that expects many clients must raise its limit
    (RLIMIT_NOFILE) itself before the start; the last eighth, at most 512, is not available to clients. If
    a standard stream is closed, /dev/null is opened in its place, so that no connection gets its number.

    After a fork the new process has none of these threads. The node, its clients and all subscribers return
    ZGRID_UNAVAILABLE there, and can be destroyed; the new process can create its own. Clients over tcp or
    ipc connect anew (zgrid_client.h). Ports and connections of the node remain with the parent.
*/
#ifndef ZGRID_NODE_H_INCLUDED
#define ZGRID_NODE_H_INCLUDED

#include <zgrid_client.h>
#include <zgrid_error.h>
#include <zgrid_topic.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef struct zgrid_node zgrid_node_t;

//  Creates a node with default settings, except that it has no client endpoint (node.client is "none") and
//  logs only warnings and errors (log.level). It is not started. The caller owns it. NULL if out of memory.
ZGRID_EXPORT zgrid_node_t *
    zgrid_node_new (void);

//  Stops and frees a node. Destroy its clients first, because using or destroying one afterward aborts the
//  program. Other members take over its data (limits.leave), and received requests are answered before it
//  returns. Sets *self_p to NULL. Accepts NULL.
ZGRID_EXPORT void
    zgrid_node_destroy (zgrid_node_t **self_p);

//  Changes a setting by its name ("node.client", "storage.actors"); see doc/reference/settings.md. Returns
//  ZGRID_OK; ZGRID_MALFORMED if the name is unknown or the value invalid, with the reason in
//  zgrid_node_error; ZGRID_DENIED after the start.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_set (zgrid_node_t *self, const char *name, const char *value);

//  Reads settings from a configuration file. Returns ZGRID_OK; ZGRID_NOTFOUND if it cannot be read;
//  ZGRID_MALFORMED if it contains errors, which zgrid_node_error lists, one per line, as "FILE:LINE: text";
//  ZGRID_DENIED after the start.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_load (zgrid_node_t *self, const char *file);

//  Reads settings from environment variables: ZGRID_NODE_CLIENT sets node.client, and so on. Returns
//  ZGRID_OK; ZGRID_MALFORMED if a value is invalid or a variable of that form is unknown, with a list in
//  zgrid_node_error, one per line; ZGRID_DENIED after the start.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_environment (zgrid_node_t *self);

//  Checks that the settings are consistent and suit this machine, as zgrid_node_start does first. Returns
//  ZGRID_OK, or what zgrid_node_start would return, with a list of errors in zgrid_node_error, one per line.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_check (zgrid_node_t *self);

//  The value of a setting as text, in the format of zgrid_node_set; NULL if the name is unknown. Valid until
//  the next call.
ZGRID_EXPORT const char *
    zgrid_node_setting (const zgrid_node_t *self, const char *name);

//  All settings with comments, in the format of zgrid_node_load. The caller frees the text with free (). NULL
//  if out of memory.
ZGRID_EXPORT char *
    zgrid_node_print_settings (const zgrid_node_t *self);

//  Starts the actors. With node.peer it first waits until the node is a member of a cluster, without a time
//  limit. Returns ZGRID_OK once the node serves; ZGRID_DENIED for an address beyond loopback without
//  node.insecure; ZGRID_MALFORMED if zgrid_node_check finds errors; ZGRID_UNAVAILABLE if something could not
//  be started (an address in use; no memory, threads or open files); ZGRID_CLUSTER_MISMATCH if the cluster
//  refuses this node; ZGRID_TIMEOUT if it was interrupted; zgrid_node_error gives the reason. After an error
//  nothing runs, and the call may be repeated.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_start (zgrid_node_t *self);

//  The endpoint for clients, with the actual port; "" if there is none. Valid until the node is destroyed.
ZGRID_EXPORT const char *
    zgrid_node_endpoint (const zgrid_node_t *self);

//  Lets other members take over the work of a member with storage.path, which may take up to 90 seconds. The
//  node must be destroyed next. If a voter has failed and the quorum needs this member, it also waits for
//  that voter. zgrid_node_destroy hands over too, but cannot be interrupted, and so never waits for a voter.
ZGRID_EXPORT void
    zgrid_node_hand_over (zgrid_node_t *self);

//  Makes zgrid_node_start or zgrid_node_hand_over stop waiting. May be called from a signal handler or
//  another thread.
ZGRID_EXPORT void
    zgrid_node_interrupt (zgrid_node_t *self);

//  The endpoint for other members, with the actual port; "" if the node is not in a cluster. Valid until the
//  node is destroyed.
ZGRID_EXPORT const char *
    zgrid_node_peer (const zgrid_node_t *self);

//  The endpoint for Redis clients, with the actual port: gateway.endpoint, or the one for all clients; "" if
//  there is none. Valid until the node is destroyed.
ZGRID_EXPORT const char *
    zgrid_node_redis (const zgrid_node_t *self);

//  The endpoint for monitoring, http.endpoint, with the actual port; "" if there is none. Valid until the
//  node is destroyed.
ZGRID_EXPORT const char *
    zgrid_node_http (const zgrid_node_t *self);

//  The node's id: 16 hexadecimal digits; "" before the start. It is new at each start, but stays that of a
//  member with storage.path. Valid until the node is destroyed.
ZGRID_EXPORT const char *
    zgrid_node_id (const zgrid_node_t *self);

//  The state of the node. Returns ZGRID_OK while it serves; ZGRID_UNAVAILABLE before the start, and without
//  contact to a majority of voters; ZGRID_CLUSTER_MISMATCH if the cluster has removed it, for example after a
//  long silence: it must be destroyed. zgrid_node_error gives the reason.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_state (zgrid_node_t *self);

//  Reopens log.file, for example after it was renamed. Returns ZGRID_OK; ZGRID_UNAVAILABLE if it cannot be
//  opened: logging continues in the old file. Has no effect before the start or without log.file.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_reopen_log (zgrid_node_t *self);

//  Rereads the file that was last given to zgrid_node_load. Changes to log.level and to the section `memory`
//  take effect at once; all others are logged as needing a restart. Settings that were set after the file was
//  loaded keep overriding it. Returns as zgrid_node_load, and nothing changes after an error. Has no effect
//  before the start or without a regular file.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_reload_config (zgrid_node_t *self);

//  Reloads the node.keys directory: new users are accepted, and removed ones are disconnected. Rotating the
//  member key takes three calls on every member; `zgrid reload` makes them where it can (doc/security.md). A
//  new server key takes effect at the next start. Returns ZGRID_OK; ZGRID_MALFORMED if a file has an error,
//  in which case nothing changes. Has no effect before the start or without node.keys.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_reload_keys (zgrid_node_t *self);

//  Logs an administrative action that the program takes for someone, such as a reload after a signal, in the
//  same form as the actions of clients (doc/security.md). No argument may be NULL. Has no effect before the
//  start.
ZGRID_EXPORT void
    zgrid_node_audit (zgrid_node_t *self, const char *user, const char *address, const char *action);

//  Creates a client of this node, which reads keys owned by this process directly. Call it on the node's
//  thread; the client may be used on another one. Returns ZGRID_OK; ZGRID_UNAVAILABLE before the start;
//  ZGRID_BUSY beyond limits.local_clients; ZGRID_NOMEM. *client_p is NULL unless ZGRID_OK.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_client (zgrid_node_t *self, zgrid_client_t **client_p);

//  Creates a subscriber at this node. Call it on the thread that uses the node; the subscriber may be used on
//  another one, and must be destroyed before the node. Subscribers of one process to the same channel count
//  as one. Returns ZGRID_OK; ZGRID_UNAVAILABLE before the start; ZGRID_NOMEM. *topic_p is NULL unless
//  ZGRID_OK.
ZGRID_EXPORT ZGRID_CHECKED int
    zgrid_node_topic (zgrid_node_t *self, zgrid_topic_t **topic_p);

//  The error message of the last failed call. Never NULL. Valid until the next call.
ZGRID_EXPORT const char *
    zgrid_node_error (const zgrid_node_t *self);

#ifdef __cplusplus
}
#endif

#endif
