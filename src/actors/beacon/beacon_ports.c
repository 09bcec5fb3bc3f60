//  beacon_ports: does the I/O for the check of other members' ports (cluster/health/port_check.h).
//  SPDX-License-Identifier: MPL-2.0
#include "beacon_impl.h"

_Static_assert(PROBES_MAX >= (PORT_CHECK_TARGETS * PORT_CHECK_PORTS), "all attempts of a round run at once");

static bool
s_dial (void *arg, const member_t *member, uint16_t port)
{
    beacon_t *self = arg;
    return probes_begin (&self->port_probes, member->id, member->host, port, PORT_CHECK_TIMEOUT_MS,
                         self->now);
}

static uint64_t
s_heard_at (void *arg, node_id_t node)
{
    const beacon_seen_t *seen = beacon_last_seen (arg, node);
    return seen ? seen->heard : 0;
}

static void
s_announce (void *arg, const member_t *member, const char *setting, const char *ports, bool blocked)
{
    beacon_t *self = arg;
    const char *const pairs[] = { "member", member->name, "host",  member->host, "port",
                                  ports,    "setting",    setting, NULL };
    const log_fn_t *logger = &self->words.logger;
    logger->line (logger->arg, blocked ? LOG_FN_WARNING : LOG_FN_INFO,
                  blocked ? "cannot connect to a port of a member" : "a port of a member is reachable again",
                  pairs);
}

static void
s_on_outcome (void *arg, node_id_t node, uint16_t port, probe_outcome_t outcome, uint64_t now)
{
    beacon_t *self = arg;
    (void) now;
    port_check_on_result (&self->port_check, node, port,
                          outcome == PROBE_ACCEPTED  ? PORT_ACCEPTED
                          : outcome == PROBE_UNTRIED ? PORT_UNTESTED
                                                     : PORT_FAILED);
}

void
beacon_ports_init (beacon_t *self)
{
    self->port_check = (port_check_t) { .io = { self, s_dial, s_heard_at, s_announce }, .own_id = self->id };
}

uint64_t
beacon_look_at_ports (beacon_t *self)
{
    const member_t *own = self->view ? view_member (self->view, self->id) : NULL;
    bool has_lease = own && lease_valid (self->lease, own->generation, self->now);
    bool has_coordinator = cluster_active_coordinator (self->cluster);
    const alarm_t *alarm = &self->alarms.own.list[FINDING_BLOCKED_PORT - ALARM_FIRST];
    uint64_t raised = alarm->count;
    bool stood = alarm->stands;
    uint64_t next = probes_turn (&self->port_probes, s_on_outcome, self, self->now);
    uint32_t running = self->port_probes.count;
    next = sooner (next, port_check_tick (&self->port_check, self->view, has_lease, has_coordinator,
                                          &self->alarms.own, self->now));
    if (alarm->count != raised || alarm->stands != stood)
        beacon_publish_own_alarm (self, FINDING_BLOCKED_PORT);
    return self->port_probes.count > running ? 0 : next;
}
