//  check_sentinel: members answer as Sentinels, and move their clients when the master changes.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/connection/gateway_impl.h"
#include "redis/topology/sentinel_events.h"

#define S_ASK "SENTINEL get-master-addr-by-name jobs"
#define S_ADDRESS(host) "*2\r\n$3\r\n" host "\r\n$4\r\n6379"
#define S_NOAUTH "-NOAUTH Authentication required."

static redis_rig_t s_rig;
static gateway_config_t s_config;
static users_t *s_users;

static void
s_set_up (void)
{
    s_config = redis_rig_config ();
    s_config.node = 1;
    s_config.sentinel_name = "jobs";
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
    users_destroy (&s_users);
}

//  Three members, of which the third is the primary of all partitions but the first.
static view_t *
s_view (node_id_t primary, node_id_t suspect)
{
    view_t *view = view_new (s_config.partitions);
    ck_assert_ptr_nonnull (view);
    for (unsigned id = 1; id <= 3; id++) {
        member_t member = { .id = id,
                            .status = id == suspect ? MEMBER_SUSPECT : MEMBER_UP,
                            .router_port = 3320,
                            .gateway_port = 6379 };
        snprintf (member.host, sizeof member.host, "[::%u]", id);
        ck_assert_ptr_nonnull (view_add_member (view, &member));
    }
    for (uint32_t at = 0; at < view->partitions; at++)
        view->parts[at] = (part_t) { .primary = at ? 3 : primary, .reps_count = 3, .reps = { 1, 2, 3 } };
    return view;
}

static void
s_apply (view_t *view)
{
    gateway_set_view (s_rig.gateway, &view);
    redis_rig_turn (&s_rig);
}

static void
s_open (void)
{
    redis_rig_open (&s_rig, &s_config);
    s_rig.parks = true;
    s_apply (s_view (1, 0));
}

static void
s_send (unsigned talk, const char *text)
{
    buf_reset (&s_rig.said[talk]);
    redis_rig_send (&s_rig, talk, bytes_str (text));
}

static bool
s_got (unsigned talk, const char *text)
{
    return s_rig.said[talk].size
           && memmem (s_rig.said[talk].data, s_rig.said[talk].size, text, strlen (text));
}

TEST_CASE ("sentinel", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (the_master_follows_the_first_available_partition)
{
    s_open ();
    redis_rig_words (&s_rig, S_ASK, S_ADDRESS ("::1"));
    s_apply (s_view (2, 2));
    redis_rig_words (&s_rig, S_ASK, "*-1");
    view_t *lost = s_view (2, 2);
    lost->parts[0] = (part_t) { .primary = 2, .reps_count = 1, .reps = { 2 } };
    s_apply (lost);
    redis_rig_words (&s_rig, S_ASK, S_ADDRESS ("::3"));
    view_t *without_port = s_view (1, 0);
    without_port->members[0].gateway_port = 0;
    s_apply (without_port);
    redis_rig_words (&s_rig, S_ASK, S_ADDRESS ("::2"));
}

TEST (the_port_for_cluster_clients_is_avoided)
{
    s_config.redirect = REDIRECT_ENDPOINT;
    s_open ();
    redis_rig_words (&s_rig, S_ASK, "*2\r\n$3\r\n::1\r\n$4\r\n3320");
}

TEST (lists_and_errors)
{
    s_open ();
    s_apply (s_view (1, 3));
    s_send (1, "SENTINEL masters\r\n");
    ck_assert (s_got (1, "*1\r\n*40\r\n") && s_got (1, "\njobs\r") && s_got (1, "sentinels\r\n$1\r\n2"));
    s_send (1, "HELLO 3\r\nSENTINEL slaves jobs\r\n");
    ck_assert (s_got (1, "%21\r\n$4\r\nname\r\n$8\r\n::2:6379"));
    s_send (1, "SENTINEL sentinels jobs\r\n");
    ck_assert (s_got (1, "::2") && s_got (1, "s_down") && !s_got (1, "::1"));
    s_send (1, "SENTINEL reset jobs\r\nSENTINEL master\r\nSENTINEL other\r\n");
    ck_assert (s_got (1, "`zgrid`") && s_got (1, "wrong number") && s_got (1, "unknown subcommand"));
}

TEST (failover_is_an_admin_request_to_the_cluster)
{
    s_open ();
    s_rig.obeys = true;
    redis_rig_words (&s_rig, "SENTINEL failover jobs", "+OK");
    s_rig.obeys = false;
    s_send (1, "SENTINEL failover jobs\r\n");
    ck_assert (s_got (1, "-ERR "));
}

TEST_LOOP (no_master_is_named_without_a_lease_or_while_starting, 0, 2)
{
    s_open ();
    gateway_set_leased (s_rig.gateway, _i);
    gateway_set_waiting (s_rig.gateway, _i ? "replaying" : NULL);
    redis_rig_words (&s_rig, S_ASK, "*-1");
    redis_rig_words (&s_rig, "SENTINEL masters", "*0");
    s_send (1, "SENTINEL master jobs\r\nHELLO 3\r\n");
    ck_assert (s_got (1, "-NOQUORUM") && s_got (1, _i ? "-LOADING" : "proto"));
}

TEST (events_name_only_the_configured_master)
{
    s_open ();
    s_send (1, S_ASK "\r\nSUBSCRIBE +switch-master\r\n");
    s_send (2, "PSUBSCRIBE [-+]sdown +slave\r\n");
    s_send (3, "SENTINEL master 'jobs a 1 forged 2'\r\n");
    s_apply (s_view (1, 1));
    ck_assert (!s_got (1, "message"));
    s_apply (s_view (2, 1));
    ck_assert (s_got (1, "\njobs ::1 6379 ::2 6379\r") && !s_got (1, "mymaster") && !s_got (1, "forged"));
    ck_assert (s_got (2, "slave ::1:6379 ::1 6379 @ jobs ::2 6379"));
    s_apply (s_view (2, 3));
    ck_assert (s_got (2, "\n+sdown") && s_got (2, "\n-sdown"));
}

TEST_LOOP (only_one_name_is_answered, 0, 2)
{
    ck_assert (sentinel_name_is_valid (bytes_str ("")) && !sentinel_name_is_valid (bytes_str ("a b")));
    s_config.sentinel_name = _i ? "jobs" : "";
    s_open ();
    redis_rig_words (&s_rig, S_ASK, _i ? S_ADDRESS ("::1") : "*-1");
    redis_rig_words (&s_rig, "SENTINEL get-master-addr-by-name mymaster", _i ? "*-1" : S_ADDRESS ("::1"));
    static const redis_line_t lines[] = { { "SENTINEL master cache", "-ERR No such master with that name" },
                                          { "SENTINEL replicas cache", "-ERR No such master with that name" },
                                          { "SENTINEL failover cache",
                                            "-ERR No such master with that name" } };
    REDIS_PLAY (&s_rig, lines);
}

TEST (other_deployments_notice_nothing)
{
    s_config.sentinel_name = "";
    s_open ();
    s_send (1, "PSUBSCRIBE *\r\n");
    s_apply (s_view (2, 0));
    ck_assert (s_rig.talks[0] && s_rig.talks[1] && !s_got (1, "pmessage"));
}

TEST (a_replaced_master_keeps_only_sentinel_connections)
{
    s_open ();
    s_send (1, "BRPOP q 0\r\n");
    s_send (2, "SUBSCRIBE +switch-master\r\n");
    s_send (3, S_ASK "\r\n");
    s_apply (s_view (2, 0));
    ck_assert (!s_rig.talks[0] && !s_rig.talks[1] && s_rig.talks[2] && s_rig.talks[3]);
}

TEST (an_isolated_master_does_not_wait_for_deadlines)
{
    s_open ();
    s_rig.hold = OP_PUT;
    s_send (1, "SET k v\r\n");
    gateway_set_isolated (s_rig.gateway, true);
    redis_rig_turn (&s_rig);
    ck_assert (!s_rig.talks[0] && !s_rig.talks[1]);
}

TEST (a_password_is_required_by_default)
{
    s_open ();
    redis_rig_set_users (&s_rig, &s_users, "app nopass");
    static const redis_line_t lines[] = { { S_ASK, S_NOAUTH },
                                          { "SUBSCRIBE +switch-master", S_NOAUTH },
                                          { "AUTH app x", "+OK" },
                                          { S_ASK, S_ADDRESS ("::1") } };
    REDIS_PLAY (&s_rig, lines);
}

TEST (anonymous_clients_can_only_find_the_master)
{
    s_config.sentinel_anonymous = true;
    s_open ();
    redis_rig_set_users (&s_rig, &s_users, "");
    static const redis_line_t lines[] = {
        { S_ASK, S_ADDRESS ("::1") }, { "CLIENT SETNAME app", "+OK" },
        { "INFO", S_NOAUTH },         { "SUBSCRIBE +switch-master news", S_NOAUTH },
        { "PSUBSCRIBE *", S_NOAUTH }, { "PUBLISH +slave x", S_NOAUTH }
    };
    REDIS_PLAY (&s_rig, lines);
    s_send (1, "HELLO 3\r\nSUBSCRIBE +switch-master\r\nGET k\r\n");
    s_apply (s_view (2, 0));
    ck_assert (s_got (1, S_NOAUTH) && s_got (1, ">3\r\n$7\r\nmessage"));
}

//  The rig's connections arrive at port 6380.
static void
s_open_in_sentinel_mode (bool at_sentinel)
{
    s_config.sentinel_mode = true;
    s_config.redirect = REDIRECT_NEVER;
    s_config.server_port = at_sentinel ? 6379 : 6380;
    s_open ();
}

TEST (a_promoted_replica_answers_what_has_begun_and_then_disconnects)
{
    s_config.node = 2;
    s_config.sentinel_mode = true;
    s_config.server_port = 6380;
    redis_rig_open (&s_rig, &s_config);
    //  As after a start, which precedes all connections
    gateway_parts (s_rig.gateway)->sentinel_events->is_replica = true;
    s_apply (s_view (1, 0));
    s_apply (s_view (3, 0));
    ck_assert (s_rig.talks[0] && s_rig.talks[1]);
    s_rig.hold = OP_PUT;
    s_send (1, "SET k v\r\n");
    s_apply (s_view (2, 0));
    ck_assert (!s_rig.talks[0] && s_rig.talks[1]);
    s_rig.hold = 0;
    redis_rig_pass (&s_rig, 1000);
    ck_assert (s_got (1, "+OK") && !s_rig.talks[1]);
}

static const char *const s_probes[] = { "HELLO 3\r\n", "PING\r\n", "SUBSCRIBE +switch-master\r\n" };

TEST_LOOP (a_cut_off_member_disconnects_instead_of_sending_clusterdown, 0, 2 * 3)
{
    s_open_in_sentinel_mode (_i % 2);
    s_rig.gateway->context.isolated = true; // As for a connection that was accepted at the same moment
    s_send (0, s_probes[_i / 2]);
    ck_assert (!s_rig.talks[0] && s_rig.said[0].size == 0);
}

TEST (a_starting_sentinel_disconnects_instead_of_sending_loading)
{
    s_open_in_sentinel_mode (true);
    gateway_set_waiting (s_rig.gateway, "starting");
    s_send (0, "HELLO 3\r\n");
    ck_assert (!s_rig.talks[0] && s_rig.said[0].size == 0);
}

TEST (an_anonymous_client_can_turn_on_tracking_at_a_sentinel_but_tracks_nothing)
{
    s_config.sentinel_anonymous = true;
    s_open_in_sentinel_mode (true);
    redis_rig_set_users (&s_rig, &s_users, "");
    static const redis_line_t lines[] = { { "CLIENT TRACKING ON OPTIN", "+OK" },
                                          { "CLIENT CACHING YES", "+OK" },
                                          { "CLIENT TRACKING ON BCAST", "+OK" },
                                          { "SENTINEL get-primary-addr-by-name jobs", S_ADDRESS ("::1") } };
    REDIS_PLAY (&s_rig, lines);
    ck_assert_ptr_null (s_rig.gateway->parts.tracking);
}
