//  beacon_log: logs events of the cluster. Events of single partitions come in hundreds, so they are counted,
//  with one line a second.
//  SPDX-License-Identifier: MPL-2.0
#ifndef BEACON_LOG_H_INCLUDED
#define BEACON_LOG_H_INCLUDED

#include "cluster/cluster.h"
#include "actors/runtime/reject_log.h"

#define BEACON_LOG_LATE_MAX 32
#define BEACON_LOG_SUMMARIES 11

typedef struct {
    log_fn_t logger;
    reject_log_t reject_log;
    uint64_t counts[BEACON_LOG_SUMMARIES]; // Since the last line
    uint32_t first[BEACON_LOG_SUMMARIES];  // The first partition among them
    char refused[160];                     // Reason of the last refused message
    uint64_t next_parts;
    struct {
        cluster_event_t event;
        node_id_t node;
    } late[BEACON_LOG_LATE_MAX]; // Events of members whose names are not known yet
    uint32_t late_count;
} beacon_log_t;

//  view: for the names of members; may be NULL.
void
    beacon_log_event (beacon_log_t *self, const view_t *view, cluster_event_t event, uint32_t partition,
                      node_id_t node, const char *text);

//  Counts refused messages: one EVENT_REFUSED a second, with the reason. address: of the sender, NULL:
//  unknown. node: as stated in the message.
void
    beacon_log_refused (beacon_log_t *self, uint64_t count, const char *address, node_id_t node);

//  Counts a message of another protocol.
void
    beacon_log_foreign (beacon_log_t *self, const char *address);

//  Writes the summaries that are due. view: the newest, or NULL. Returns the milliseconds until the next;
//  UINT64_MAX: none.
uint64_t
    beacon_log_turn (beacon_log_t *self, const view_t *view, uint64_t now);

#endif
