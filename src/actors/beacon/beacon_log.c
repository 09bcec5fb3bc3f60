//  beacon_log: see beacon_log.h.
//  SPDX-License-Identifier: MPL-2.0
#include "beacon_log.h"

#include <inttypes.h>
#include <stdio.h>

#define S_PARTS_MS 1000 // Interval of lines of the same kind

//  Events of single partitions, and the name of their summary.
static const struct {
    cluster_event_t event;
    log_fn_level_t level;
    const char *text;
} s_parts[BEACON_LOG_SUMMARIES] = {
    { EVENT_FAILOVER, LOG_FN_WARNING, "partitions have a new primary" },
    { EVENT_LEARNER, LOG_FN_INFO, "partitions started copying to a new replica" },
    { EVENT_JOINED, LOG_FN_INFO, "partitions gained a replica" },
    { EVENT_REMOVED, LOG_FN_WARNING, "partitions have one replica fewer" },
    { EVENT_REMOVED, LOG_FN_INFO, "partitions dropped a surplus replica" },
    { EVENT_HANDOVER, LOG_FN_INFO, "partitions were handed over" },
    { EVENT_PARTITION_LOST, LOG_FN_ERROR, "partitions have no reachable replica and none on disk" },
    { EVENT_PARTITION_UNAVAILABLE, LOG_FN_WARNING,
      "partitions are waiting for members that have them on disk" },
    { EVENT_PARTITION_BACK, LOG_FN_INFO, "partitions are available again" },
    { EVENT_PARTITION_RECOVERED, LOG_FN_WARNING,
      "partitions were recovered from disk; the last writes before the stop may be missing" },
    { EVENT_PARTITION_WIPED, LOG_FN_ERROR, "lost partitions were recreated empty" },
};
#define S_PARTS (sizeof s_parts / sizeof s_parts[0])

//  A removal has a text if the replica was surplus, and then counts in the second of its two rows.
static int
s_part (cluster_event_t event, const char *text)
{
    for (size_t at = 0; at < S_PARTS; at++)
        if (s_parts[at].event == event)
            return (int) at + (event == EVENT_REMOVED && text);
    return -1;
}

static void
s_line (const beacon_log_t *self, log_fn_level_t level, const char *event, const char *name,
        const char *value, const char *name2, const char *value2)
{
    const char *const pairs[] = { name, value, name2, value2, NULL };
    self->logger.line (self->logger.arg, level, event, pairs);
}

static void
s_member (const beacon_log_t *self, const view_t *view, cluster_event_t event, node_id_t node)
{
    char id[24];
    snprintf (id, sizeof id, "%016" PRIx64, node);
    const member_t *member = view ? view_member (view, node) : NULL;
    bool failed = event == EVENT_MEMBER_SUSPECT || event == EVENT_MEMBER_QUARANTINED;
    s_line (self, failed ? LOG_FN_WARNING : LOG_FN_INFO, event_name (event), "member",
            member ? member->name : "", "id", id);
}

//  A member that is still starting has no view, so it can only give the ID.
static void
s_unsupported (const beacon_log_t *self, const view_t *view, node_id_t node, const char *why)
{
    char id[24];
    snprintf (id, sizeof id, "%016" PRIx64, node);
    const member_t *member = view ? view_member (view, node) : NULL;
    s_line (self, LOG_FN_ERROR, "ignoring a member whose release is too old", "member",
            member ? member->name : id, "why", why);
}

void
beacon_log_event (beacon_log_t *self, const view_t *view, cluster_event_t event, uint32_t partition,
                  node_id_t node, const char *text)
{
    if (event == EVENT_FOREIGN)
        s_line (self, LOG_FN_WARNING, "found a different cluster", "address", text ? text : "", NULL, NULL);
    else if (event == EVENT_LEVEL)
        s_line (self, LOG_FN_INFO, "format level changed", "format_level", text ? text : "", NULL, NULL);
    else if (event == EVENT_MEMBER_UNSUPPORTED)
        s_unsupported (self, view, node, text ? text : "");
    else if (event == EVENT_FOUNDED)
        s_line (self, LOG_FN_INFO, "bootstrapped a new, empty cluster", "cluster", text ? text : "", NULL,
                NULL);
    if (event > EVENT_ADMIN && event != EVENT_MEMBER_QUARANTINED)
        return;
    int row = s_part (event, text);
    if (event == EVENT_REFUSED)
        snprintf (self->refused, sizeof self->refused, "%s", text ? text : "");
    else if (row >= 0) {
        if (self->counts[row]++ == 0)
            self->first[row] = partition;
    } else if (event == EVENT_VOTERS)
        s_line (self, LOG_FN_INFO, "voters changed", "how", text ? text : "", NULL, NULL);
    else if (event == EVENT_ADMIN)
        s_line (self, LOG_FN_WARNING, "admin request executed", "request", text ? text : "", NULL, NULL);
    else if (view && view_member (view, node))
        s_member (self, view, event, node);
    else if (self->late_count < BEACON_LOG_LATE_MAX) {
        self->late[self->late_count].event = event;
        self->late[self->late_count++].node = node;
    }
}

void
beacon_log_refused (beacon_log_t *self, uint64_t count, const char *address, node_id_t node)
{
    reject_log_add (&self->reject_log, count, self->refused, address, node);
}

void
beacon_log_foreign (beacon_log_t *self, const char *address)
{
    reject_log_add (&self->reject_log, 1, REFUSED_FOREIGN, address, 0);
}

static bool
s_waits (const beacon_log_t *self)
{
    for (size_t at = 0; at < S_PARTS; at++)
        if (self->counts[at])
            return true;
    return false;
}

uint64_t
beacon_log_turn (beacon_log_t *self, const view_t *view, uint64_t now)
{
    char count[24], first[24];
    for (uint32_t at = 0; at < self->late_count; at++)
        s_member (self, view, self->late[at].event, self->late[at].node);
    self->late_count = 0;
    bool parts = s_waits (self);
    if (parts && now >= self->next_parts) {
        for (size_t at = 0; at < S_PARTS; at++) {
            if (self->counts[at] == 0)
                continue;
            snprintf (count, sizeof count, "%" PRIu64, self->counts[at]);
            snprintf (first, sizeof first, "%u", self->first[at]);
            s_line (self, s_parts[at].level, s_parts[at].text, "count", count, "first", first);
            self->counts[at] = 0;
        }
        self->next_parts = now + S_PARTS_MS;
        parts = false;
    }
    uint64_t parts_in = parts ? self->next_parts - now : UINT64_MAX;
    uint64_t refused_in = reject_log_turn (&self->reject_log, &self->logger, "beacon", now);
    return parts_in < refused_in ? parts_in : refused_in;
}
