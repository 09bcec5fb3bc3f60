//  health: problems of a cluster as one member sees it now, and whether a member may be stopped. Source of
//  CLUSTER, `zgrid check` and `zgrid safe`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef HEALTH_H_INCLUDED
#define HEALTH_H_INCLUDED

#include "cluster/view/view.h"

typedef enum {
#define FINDING(NAME, name, level, unsafe, sentence) FINDING_##NAME,
#include "finding.def"
#undef FINDING
    FINDING_LIMIT
} finding_kind_t;

typedef enum { FINDING_FAULT, FINDING_HINT, FINDING_QUIET } finding_level_t;

//  Fields that a kind does not need are 0 or NULL.
typedef struct {
    finding_kind_t kind;
    node_id_t node;         // The member concerned
    uint64_t number, limit; // How many partitions, copies…; and out of how many
    const char *map;
    const char *sentence; // Replaces the sentence in finding.def where its advice does not apply
} finding_t;

typedef struct {
    const char *name, *sentence;
    finding_level_t level;
    bool unsafe;
} finding_info_t;
const finding_info_t *
finding_info (finding_kind_t kind);

//  Adds a sentence without a full stop.
void
finding_describe (const finding_t *self, const view_t *view, buf_t *out);

//  What an operator should check on a member that is slow for that reason.
const char *
health_slow_part (link_kind_t cause);

//  The view with this member's own observations: members that do not answer are SUSPECT even if not yet by
//  agreement; and a process whose name another one has taken is called NAME#ID. NULL without memory. The
//  caller owns it.
typedef bool (health_answers_fn) (const void *arg, node_id_t node);
view_t *
health_observe (const view_t *view, health_answers_fn *answers, const void *arg);

typedef struct {
    const view_t *view;      // As observed
    node_id_t node;          // This member
    node_id_t coordinator;   // 0: not known
    bool gone;               // This node is no longer a member: the view is the last one it knew
    bool leased;             // This member has a lease
    bool solitary;           // It was started alone, and there was never another member
    bool standalone;         // It has no peer endpoint, so no member can join it
    const char *foreign;     // Address of another cluster that answers; "" or NULL: none
    uint32_t level_known;    // By all members
    const finding_t *alarms; // Of all members, and those of cluster_find_slowness
    uint32_t alarms_count;
} health_t;

//  Reports all findings, the most urgent first.
typedef void (health_fn) (void *arg, const finding_t *finding);
void
health_find (const health_t *self, health_fn *report, void *arg);

typedef enum {
    HEALTH_STOP_ANY,    // The member may crash and never return
    HEALTH_STOP_ORDERLY // It shuts down: it hands over its vote, or returns with the vote on its disk
} health_stop_t;

//  True if any one member may stop now in that way without costing data or the quorum.
bool
health_is_safe (const health_t *self, health_stop_t stop);

//  True if an in-sync replica of the partition is on a member with persistence. Such a partition is not lost
//  when its members are down: it returns with them.
bool
health_is_on_disk (const view_t *view, const part_t *part);

//  True if the partition answers requests: its primary is reachable, has a lease, may use its replica, and is
//  not waiting after a restart of all members.
bool
health_is_serving (const view_t *view, const part_t *part);

//  The number of partitions that do not answer requests.
uint32_t
health_count_unavailable (const view_t *view);

#endif
