//  port_check: see port_check.h.
//  SPDX-License-Identifier: MPL-2.0
#include "port_check.h"

#include <stdio.h>

#include "base/fault_rules.h"

#define S_INCONCLUSIVE_MAX 6 // A member that cannot be judged for this many attempts is forgotten
#define S_LIST_SIZE (PORT_CHECK_SAMPLES * sizeof "65535, ")
#define S_MORE ", and more"

//  Indices into port_target_t.ports.
enum {
    S_CONTROL,
    S_CLIENT,
    S_MIGRATION,
    S_PUBSUB,
    S_REPLICATION,
    S_REQUESTS = S_REPLICATION + PORT_CHECK_SAMPLES
};

static const struct {
    const char *name;
    unsigned first, count;
} s_settings[] = {
    { "node.peer", S_CONTROL, 1 },
    { "node.client", S_CLIENT, 1 },
    { "cluster.move_endpoint", S_MIGRATION, 1 },
    { "pubsub.mesh_endpoint", S_PUBSUB, 1 },
    { "node.storage_peer", S_REPLICATION, PORT_CHECK_SAMPLES },
    { "storage.endpoint", S_REQUESTS, PORT_CHECK_SAMPLES },
};
#define S_SETTINGS (sizeof s_settings / sizeof *s_settings)

typedef struct {
    port_check_t *check;
    const view_t *view;
    bool is_view_current;
    uint64_t now;
} s_tick_t;

//  ------------------------------------------------------------------------------------------------
//  Attempts

//  True if the member should be listening on all the ports that the view lists. One that is down, paused,
//  stopping or loading its data is not, and may return with other ports.
static bool
s_is_in_service (const s_tick_t *tick, const member_t *member)
{
    return tick->is_view_current && !member->stopping
           && (member->status != MEMBER_SUSPECT || member->quarantined);
}

static bool
s_is_heard (const s_tick_t *tick, const member_t *member)
{
    uint64_t heard_at = tick->check->io.heard_at (tick->check->io.arg, member->id);
    return !member->stopping && heard_at && heard_at + PORT_CHECK_TIMEOUT_MS > tick->now;
}

static bool
s_is_testable (const s_tick_t *tick, const member_t *member)
{
    return member->id != tick->check->own_id && (s_is_in_service (tick, member) || s_is_heard (tick, member));
}

//  A firewall rule for too short a range misses its first or last port, so those two are always tested.
static uint32_t
s_sampled_actor (uint32_t actors, uint32_t sample, uint32_t index)
{
    if (actors <= PORT_CHECK_SAMPLES || index == 0)
        return index;
    if (index == PORT_CHECK_SAMPLES - 1)
        return actors - 1;
    return 1 + (sample * (PORT_CHECK_SAMPLES - 2) + index - 1) % (actors - 2);
}

static void
s_dial (const s_tick_t *tick, port_target_t *target, const member_t *member)
{
    const port_check_io_t *io = &tick->check->io;
    uint16_t numbers[PORT_CHECK_PORTS] = { [S_CONTROL] = member->beacon_port,
                                           [S_CLIENT] = member->router_port,
                                           [S_MIGRATION] = member->move_port,
                                           [S_PUBSUB] = LEFT_OUT (ports_checked) ? 0 : member->mesh_port };
    for (uint32_t index = 0; index < PORT_CHECK_SAMPLES && index < member->actors; index++) {
        uint32_t actor = s_sampled_actor (member->actors, target->sample, index);
        numbers[S_REPLICATION + index] = member->peer_ports[actor];
        numbers[S_REQUESTS + index] = member->client_ports[actor];
    }
    bool is_testable = s_is_testable (tick, member);
    for (unsigned index = 0; index < PORT_CHECK_PORTS; index++) {
        checked_port_t *port = &target->ports[index];
        if (port->number != numbers[index])
            *port = (checked_port_t) { .number = numbers[index], .is_announced = port->is_announced };
        port->result = PORT_UNTESTED;
        port->is_pending = is_testable && port->number && io->dial (io->arg, member, port->number);
    }
    target->is_dialing = true;
    target->retry_at = tick->now + PORT_CHECK_TIMEOUT_MS;
}

static port_target_t *
s_find_target (port_check_t *self, node_id_t node)
{
    for (port_target_t *target = self->targets; target < self->targets + PORT_CHECK_TARGETS; target++)
        if (target->node == node)
            return target;
    return NULL;
}

void
port_check_on_result (port_check_t *self, node_id_t node, uint16_t number, port_result_t result)
{
    port_target_t *target = s_find_target (self, node);
    for (unsigned index = 0; target && index < PORT_CHECK_PORTS; index++) {
        checked_port_t *port = &target->ports[index];
        if (port->is_pending && port->number == number) {
            port->is_pending = false;
            port->result = result;
        }
    }
}

//  Returns false if the member is a target already, or if there is no room.
static bool
s_add_target (const s_tick_t *tick, const member_t *member)
{
    port_check_t *self = tick->check;
    port_target_t *target = s_find_target (self, member->id) ? NULL : s_find_target (self, 0);
    if (!target)
        return false;
    *target = (port_target_t) { .node = member->id,
                                .starts = member_starts (member),
                                .sample = self->rounds };
    s_dial (tick, target, member);
    return true;
}

static void
s_begin_round (const s_tick_t *tick, const member_t *own)
{
    port_check_t *self = tick->check;
    const member_t *members = tick->view->members;
    uint32_t count = tick->view->members_count, own_index = (uint32_t) (own - members);
    for (port_target_t *target = self->targets; target < self->targets + PORT_CHECK_TARGETS; target++)
        if (target->node && !target->is_dialing && !target->retry_at)
            s_dial (tick, target, view_member (tick->view, target->node));
    for (uint32_t step = 1; step < count; step++) {
        const member_t *next = &members[(own_index + step) % count];
        if (s_is_testable (tick, next)) {
            s_add_target (tick, next);
            if (next->status != MEMBER_SUSPECT)
                break;
        }
    }
    //  A member whose control port is blocked is SUSPECT, and only the voters still hear it.
    for (const member_t *member = members; member < members + count; member++)
        if (member->status == MEMBER_SUSPECT && s_is_testable (tick, member))
            s_add_target (tick, member);
    for (uint32_t step = 0; step < count; step++) {
        self->cursor = (self->cursor + 1) % count;
        const member_t *member = &members[(own_index + self->cursor) % count];
        if (s_is_testable (tick, member) && s_add_target (tick, member))
            break;
    }
    self->rounds++;
}

//  ------------------------------------------------------------------------------------------------
//  Verdicts

static bool
s_is_blocked (const checked_port_t *port)
{
    return port->is_judged && port->failures == PORT_CHECK_ATTEMPTS;
}

static bool
s_has_accepted (const checked_port_t *port)
{
    return port->result == PORT_ACCEPTED;
}

static bool
s_is_pending (const checked_port_t *port)
{
    return port->is_pending;
}

static bool
s_is_unconfirmed (const checked_port_t *port)
{
    return port->failures && port->failures < PORT_CHECK_ATTEMPTS;
}

static bool
s_has_recovered (const checked_port_t *port)
{
    return port->is_announced && port->result == PORT_ACCEPTED;
}

static bool
s_needs_watching (const checked_port_t *port)
{
    return port->number && (port->failures || port->is_announced);
}

static bool
s_any_port (const port_target_t *target, bool (*matches) (const checked_port_t *port))
{
    for (unsigned index = 0; index < PORT_CHECK_PORTS; index++)
        if (matches (&target->ports[index]))
            return true;
    return false;
}

//  Lists the matching ports of one setting, and returns how many there are.
static unsigned
s_list_ports (const port_target_t *target, unsigned setting, bool (*matches) (const checked_port_t *port),
              char list[S_LIST_SIZE])
{
    unsigned count = 0;
    size_t size = 0;
    *list = 0;
    for (unsigned index = 0; index < s_settings[setting].count; index++) {
        const checked_port_t *port = &target->ports[s_settings[setting].first + index];
        if (matches (port))
            size += (size_t) snprintf (list + size, S_LIST_SIZE - size, "%s%u", count++ ? ", " : "",
                                       port->number);
    }
    return count;
}

//  `counts` says whether a failure of these ports can be blamed on them.
static void
s_judge_setting (const port_check_io_t *io, port_target_t *target, const member_t *member, unsigned setting,
                 bool counts)
{
    bool is_newly_blocked = false;
    char list[S_LIST_SIZE];
    if (s_list_ports (target, setting, s_has_recovered, list))
        io->announce (io->arg, member, s_settings[setting].name, list, false);
    for (unsigned index = 0; index < s_settings[setting].count; index++) {
        checked_port_t *port = &target->ports[s_settings[setting].first + index];
        port->is_judged = port->result == PORT_ACCEPTED || (counts && port->result == PORT_FAILED);
        if (port->result == PORT_ACCEPTED) {
            port->failures = 0;
            port->is_announced = false;
        } else if (port->is_judged && port->failures < PORT_CHECK_ATTEMPTS
                   && ++port->failures == PORT_CHECK_ATTEMPTS)
            is_newly_blocked = port->is_announced = true;
    }
    if (is_newly_blocked && s_list_ports (target, setting, s_is_blocked, list))
        io->announce (io->arg, member, s_settings[setting].name, list, true);
}

//  A member that keeps restarting may be down at every attempt, so only failures within one start add up.
static void
s_note_restart (port_target_t *target, const member_t *member)
{
    if (target->starts == member_starts (member))
        return;
    target->starts = member_starts (member);
    for (checked_port_t *port = target->ports; port < target->ports + PORT_CHECK_PORTS; port++)
        if (port->failures < PORT_CHECK_ATTEMPTS)
            port->failures = 0;
}

//  If this member was paused during the attempts, their failures say nothing about the present.
static void
s_discard_stale_failures (const s_tick_t *tick, port_target_t *target)
{
    if (tick->now <= target->retry_at + PORT_CHECK_TIMEOUT_MS)
        return;
    for (checked_port_t *port = target->ports; port < target->ports + PORT_CHECK_PORTS; port++)
        if (port->result == PORT_FAILED && port->failures < PORT_CHECK_ATTEMPTS) {
            port->result = PORT_UNTESTED;
            port->failures = 0;
        }
}

//  A failure counts against a port only if there is proof that its member is running. The control port opens
//  after a member has loaded its data, so it is the proof for the other ports. It also shows that the path to
//  the member is not simply congested.
static void
s_judge (const s_tick_t *tick, port_target_t *target, const member_t *member)
{
    s_note_restart (target, member);
    s_discard_stale_failures (tick, target);
    bool is_in_service = s_is_in_service (tick, member);
    bool has_control = s_has_accepted (&target->ports[S_CONTROL]);
    bool is_running = s_is_heard (tick, member)
                      || (is_in_service && !member->quarantined && s_any_port (target, s_has_accepted));
    for (unsigned setting = 0; setting < S_SETTINGS; setting++)
        s_judge_setting (&tick->check->io, target, member, setting,
                         s_settings[setting].first == S_CONTROL ? is_running : has_control && is_in_service);
    for (unsigned index = 0; !has_control && !is_running && index < PORT_CHECK_PORTS; index++)
        if (s_is_unconfirmed (&target->ports[index]))
            target->ports[index].failures = 0;
    bool is_conclusive = has_control ? is_in_service : target->ports[S_CONTROL].is_judged;
    target->inconclusive = is_conclusive ? 0 : target->inconclusive + 1;
    target->is_dialing = false;
    if (!s_any_port (target, s_is_unconfirmed))
        target->retry_at = 0;
    if (target->inconclusive == S_INCONCLUSIVE_MAX || !s_any_port (target, s_needs_watching))
        target->node = 0;
}

//  Describes the blocked ports, as many as fit into an alarm.
static void
s_describe (const s_tick_t *tick, char text[VIEW_MAP_MAX + 1])
{
    size_t size = 0;
    *text = 0;
    for (unsigned at = 0; at < PORT_CHECK_TARGETS; at++) {
        const port_target_t *target = &tick->check->targets[at];
        for (unsigned setting = 0; target->node && setting < S_SETTINGS; setting++) {
            char list[S_LIST_SIZE];
            unsigned count = s_list_ports (target, setting, s_is_blocked, list);
            if (!count)
                continue;
            size_t room = VIEW_MAP_MAX + 1 - strlen (S_MORE) - size;
            size_t added = (size_t) snprintf (
                text + size, room, "%sport%s %s (%s) of member %s", size ? ", " : "", count > 1 ? "s" : "",
                list, s_settings[setting].name, view_member (tick->view, target->node)->name);
            if (added >= room) {
                memcpy (text + size, S_MORE, sizeof S_MORE);
                return;
            }
            size += added;
        }
    }
}

static void
s_update_alarm (const s_tick_t *tick, alarms_t *alarms)
{
    const alarm_t *alarm = &alarms->list[FINDING_BLOCKED_PORT - ALARM_FIRST];
    char text[VIEW_MAP_MAX + 1];
    s_describe (tick, text);
    if (*text && (!alarm->stands || strcmp (text, alarm->map) != 0))
        alarms_raise (alarms, FINDING_BLOCKED_PORT, 0, 0, bytes_str (text), tick->now);
    alarms_stand (alarms, FINDING_BLOCKED_PORT, *text != 0);
}

uint64_t
port_check_tick (port_check_t *self, const view_t *view, bool has_lease, bool has_coordinator,
                 alarms_t *alarms, uint64_t now)
{
    const member_t *own = view ? view_member (view, self->own_id) : NULL;
    //  A quarantined member has no lease, but still receives views. Its own firewall may be the cause.
    const s_tick_t tick = { self, view, own && has_coordinator && (has_lease || own->quarantined), now };
    port_target_t *const end = self->targets + PORT_CHECK_TARGETS;
    for (port_target_t *target = self->targets; target < end; target++) {
        const member_t *member = own && target->node ? view_member (view, target->node) : NULL;
        if (!member)
            target->node = 0;
        else if (target->is_dialing && !s_any_port (target, s_is_pending))
            s_judge (&tick, target, member);
        if (target->node && !target->is_dialing && target->retry_at && now >= target->retry_at)
            s_dial (&tick, target, member);
    }
    s_update_alarm (&tick, alarms);
    if (!own || view->members_count < 2)
        return UINT64_MAX;
    if (!self->round_at) // The other members of a new cluster need a moment to join
        self->round_at = now + PORT_CHECK_ROUND_MS / 2;
    if (now >= self->round_at) {
        self->round_at = now + PORT_CHECK_ROUND_MS;
        s_begin_round (&tick, own);
    }
    uint64_t next = self->round_at;
    for (const port_target_t *target = self->targets; target < end; target++) {
        if (target->node && target->is_dialing && !s_any_port (target, s_is_pending))
            next = now; // No attempt could be started, so no result will come
        else if (target->node && !target->is_dialing && target->retry_at && target->retry_at < next)
            next = target->retry_at;
    }
    return next - now;
}
