//  check_port_check: which failed connections are reported as blocked ports, how soon, and at what cost.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "cluster/health/port_check.h"
#include "lib/test.h"

enum { CLIENT = 3320, CONTROL = 3330, MIGRATION, PUBSUB, REPLICATION = 3400, REQUESTS = 3500, ANY = 0 };
#define S_STEP_MS 100
#define S_PROMISE_MS 23000

static struct {
    view_t view;
    member_t members[VIEW_MEMBERS_MAX];
    port_check_t check;
    alarms_t alarms;
    uint64_t now;
    node_id_t node; // Its ports from `first` to `last` fail. With ANY, those of all members do.
    uint16_t first, last;
    port_result_t failure;
    bool hears, has_lease, has_coordinator;
    struct {
        node_id_t node;
        uint16_t port;
        port_result_t result;
        uint64_t due;
    } attempts[PORT_CHECK_TARGETS * PORT_CHECK_PORTS];
    unsigned pending, dials, warnings, recoveries;
} s_world;

static bool
s_dial (void *arg, const member_t *member, uint16_t port)
{
    (void) arg;
    bool fails = (s_world.node == ANY || member->id == s_world.node) && port >= s_world.first
                 && port <= s_world.last;
    unsigned at = s_world.pending++;
    if (at == PORT_CHECK_TARGETS * PORT_CHECK_PORTS)
        ck_abort_msg ("too many attempts at once");
    s_world.attempts[at].node = member->id;
    s_world.attempts[at].port = port;
    s_world.attempts[at].result = fails ? s_world.failure : PORT_ACCEPTED;
    s_world.attempts[at].due = s_world.now + (fails ? PORT_CHECK_TIMEOUT_MS : 0);
    s_world.dials++;
    return true;
}

static uint64_t
s_heard_at (void *arg, node_id_t node)
{
    (void) arg;
    return s_world.hears && node == s_world.node ? s_world.now : 0;
}

static void
s_announce (void *arg, const member_t *member, const char *setting, const char *ports, bool blocked)
{
    (void) arg, (void) member, (void) setting, (void) ports;
    ++*(blocked ? &s_world.warnings : &s_world.recoveries);
}

static void
s_open (uint32_t members, uint16_t actors)
{
    memset (&s_world, 0, sizeof s_world);
    s_world.view = (view_t) { .members = s_world.members, .members_count = members };
    for (uint32_t at = 0; at < members; at++) {
        member_t *member = &s_world.members[at];
        *member = (member_t) { .id = at + 1,
                               .status = MEMBER_UP,
                               .actors = actors,
                               .router_port = CLIENT,
                               .beacon_port = CONTROL,
                               .move_port = MIGRATION,
                               .mesh_port = PUBSUB };
        (void) snprintf (member->name, sizeof member->name, "n%u", at + 1);
        for (uint16_t actor = 0; actor < actors; actor++) {
            member->peer_ports[actor] = REPLICATION + actor;
            member->client_ports[actor] = REQUESTS + actor;
        }
    }
    s_world.check = (port_check_t) { .io = { NULL, s_dial, s_heard_at, s_announce }, .own_id = 1 };
    s_world.now = 1000;
    s_world.has_lease = s_world.has_coordinator = true;
    s_world.failure = PORT_FAILED;
}

static void
s_block (node_id_t node, uint16_t first, uint16_t last)
{
    s_world.node = node;
    s_world.first = first;
    s_world.last = last;
}

//  Returns the text of the alarm after that time, or "" if there is none.
static const char *
s_run (uint64_t duration)
{
    for (uint64_t end = s_world.now + duration; s_world.now < end; s_world.now += S_STEP_MS) {
        for (unsigned at = s_world.pending; at-- > 0;)
            if (s_world.attempts[at].due <= s_world.now) {
                port_check_on_result (&s_world.check, s_world.attempts[at].node, s_world.attempts[at].port,
                                      s_world.attempts[at].result);
                s_world.attempts[at] = s_world.attempts[--s_world.pending];
            }
        port_check_tick (&s_world.check, &s_world.view, s_world.has_lease, s_world.has_coordinator,
                         &s_world.alarms, s_world.now);
    }
    const alarm_t *alarm = &s_world.alarms.list[FINDING_BLOCKED_PORT - ALARM_FIRST];
    return alarm_is_on (alarm, s_world.now) ? alarm->map : "";
}

TEST_CASE ("ports", .timeout = TEST_TIMEOUT);

TEST_LOOP (a_blocked_port_is_announced_once_whenever_it_begins, 0, 10)
{
    s_open (3, 2);
    s_run (20000 + (uint64_t) _i * 1000);
    s_block (3, PUBSUB, PUBSUB);
    ck_assert_str_eq (s_run (S_PROMISE_MS), "port 3332 (pubsub.mesh_endpoint) of member n3");
    ck_assert_str_ne (s_run (300000), "");
    s_block (ANY, 0, 0);
    ck_assert_str_eq (s_run (15000), "");
    ck_assert_uint_eq (s_world.warnings, 1);
    ck_assert_uint_eq (s_world.recoveries, 1);
}

TEST (short_outages_do_not_add_up)
{
    s_open (3, 2);
    for (unsigned round = 0; round < 50; round++) {
        s_block (ANY, MIGRATION, MIGRATION);
        s_run (7000);
        s_block (ANY, 0, 0);
        s_run (4300);
    }
    ck_assert_uint_eq (s_world.warnings, 0);
}

TEST (failures_from_before_a_pause_are_not_reported_after_it)
{
    s_open (3, 2);
    s_block (3, PUBSUB, PUBSUB);
    (void) s_run (PORT_CHECK_ROUND_MS / 2 + (PORT_CHECK_ATTEMPTS - 1) * PORT_CHECK_TIMEOUT_MS + 1000);
    ck_assert_uint_gt (s_world.pending, 0);
    s_block (ANY, 0, 0);
    s_world.now += 40000;
    ck_assert_str_eq (s_run (30000), "");
    ck_assert_uint_eq (s_world.warnings, 0);
}

TEST_LOOP (a_member_that_may_not_be_running_is_not_blamed, 0, 6)
{
    s_open (3, 2);
    s_block (2, _i == 0 ? CLIENT : _i < 3 ? CONTROL : MIGRATION, UINT16_MAX);
    s_world.members[1].status = _i >= 1 && _i <= 3 ? MEMBER_SUSPECT : MEMBER_UP;
    s_world.members[1].quarantined = _i == 2 ? LINK_REPLICATION : LINK_NONE;
    s_world.members[1].stopping = _i == 4;
    s_world.has_lease = _i != 5;
    s_world.hears = _i >= 3; // It may have restarted with other ports than the view lists
    ck_assert_str_eq (s_run (100000), "");
    ck_assert_uint_eq (s_world.warnings, 0);
}

TEST (a_member_that_keeps_restarting_is_not_blamed)
{
    s_open (3, 2);
    s_block (2, CONTROL, CONTROL);
    s_world.hears = true;
    for (unsigned start = 0; start < 20; start++) {
        s_world.members[1].generation += UINT64_C (1) << 32;
        ck_assert_str_eq (s_run (5000), "");
    }
    ck_assert_uint_eq (s_world.warnings, 0);
    ck_assert_str_eq (s_run (S_PROMISE_MS), "port 3330 (node.peer) of member n2");
}

TEST (a_lack_of_descriptors_is_no_blocked_port)
{
    s_open (3, 2);
    s_world.failure = PORT_UNTESTED;
    s_block (ANY, MIGRATION, UINT16_MAX);
    ck_assert_str_eq (s_run (100000), "");
}

TEST (the_control_port_of_a_suspect_is_reported_while_it_is_heard)
{
    s_open (100, 2);
    s_world.members[49].status = MEMBER_SUSPECT;
    s_world.hears = true;
    s_block (50, CLIENT, UINT16_MAX);
    ck_assert_str_eq (s_run (S_PROMISE_MS), "port 3330 (node.peer) of member n50");
    s_world.hears = false;
    ck_assert_str_eq (s_run (15000), "");
    ck_assert_uint_eq (s_world.recoveries, 0);
}

TEST (a_quarantined_member_reports_its_own_firewall)
{
    s_open (2, 2);
    s_world.members[0].quarantined = LINK_REPLICATION;
    s_world.has_lease = false;
    s_block (ANY, REPLICATION, REPLICATION + 1);
    ck_assert_str_eq (s_run (S_PROMISE_MS), "ports 3400, 3401 (node.storage_peer) of member n2");
    s_world.view.members_count = 1;
    ck_assert_str_eq (s_run (S_STEP_MS), "");
}

//  The other member may have restarted with new ports, which no view can list until the quorum is back.
TEST (a_quarantined_member_blames_no_firewall_without_a_coordinator)
{
    s_open (2, 2);
    s_world.members[0].quarantined = LINK_REPLICATION;
    s_world.has_lease = s_world.has_coordinator = false;
    s_world.hears = true;
    s_block (ANY, REPLICATION, REPLICATION + 1);
    ck_assert_str_eq (s_run (100000), "");
}

TEST_LOOP (every_port_of_a_range_is_tested_and_its_ends_at_once, 0, 16)
{
    char expected[80];
    (void) snprintf (expected, sizeof expected, "port %d (storage.endpoint) of member n2", REQUESTS + _i);
    s_open (3, 16);
    s_block (2, (uint16_t) (REQUESTS + _i), (uint16_t) (REQUESTS + _i));
    ck_assert_str_eq (s_run (S_PROMISE_MS + (_i % 15 ? 6 * PORT_CHECK_ROUND_MS : 0)), expected);
}

TEST (the_cost_is_bounded_in_the_largest_cluster)
{
    s_open (VIEW_MEMBERS_MAX, VIEW_ACTORS_MAX);
    s_run (10 * PORT_CHECK_ROUND_MS);
    ck_assert_uint_eq (s_world.dials, 10 * 2 * PORT_CHECK_PORTS);
    s_block (ANY, MIGRATION, UINT16_MAX);
    ck_assert_ptr_nonnull (strstr (s_run (S_PROMISE_MS), "of member n2, and more"));
    s_run (30 * PORT_CHECK_ROUND_MS);
    ck_assert_uint_eq (s_world.warnings, 4 * PORT_CHECK_TARGETS);
}

TEST (every_member_gets_its_turn)
{
    s_open (20, 1);
    s_block (20, PUBSUB, PUBSUB);
    ck_assert_str_ne (s_run (18 * PORT_CHECK_ROUND_MS + S_PROMISE_MS), "");
}
