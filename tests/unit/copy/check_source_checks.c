//  check_source_checks: when `zgrid import` trusts its source, and which commands it reports.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/source_checks.h"
#include "lib/test.h"

#define PRIMARY "role:master\r\nrun_id:1\r\n"
#define REPLICA "role:slave\r\nmaster_link_status:up\r\nrun_id:1\r\n"

TEST (missing_keys_are_found_whatever_hides_them)
{
    static const struct {
        source_census_t census;
        source_tally_t tally;
        uint64_t stored, missing;
    } cases[] = {
        { { 100, 0, 0, 0 }, { 100, 100, 0 }, 100, 0 },
        { { 100, 100, 0, 0 }, { 70, 70, 0 }, 70, 30 },
        { { 100, 0, 0, 0 }, { 100, 100, 0 }, 70, 30 },                // Repeated keys
        { { 100, 0, 0, 0 }, { 100, 100, 30 }, 70, 0 },                // Skipped keys are reported already
        { { 100, 0, 0, 0 }, { 120, 70, 0 }, SOURCE_NOT_COUNTED, 30 }, // Keys that have expired since
        { { 100, 40, 40, 0 }, { 70, 60, 0 }, 70, 0 },                 // A replica counts expired keys
        { { 100, 40, 40, 0 }, { 90, 50, 0 }, 90, 10 },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++)
        ck_assert_uint_eq (source_missing_keys (&cases[at].census, &cases[at].tally, cases[at].stored),
                           cases[at].missing);
}

TEST (replicas_and_paused_servers_keep_expired_keys)
{
    ck_assert (source_keeps_expired_keys (bytes_str (REPLICA)));
    ck_assert (source_keeps_expired_keys (bytes_str (PRIMARY "paused_actions:write\r\n")));
    ck_assert (!source_keeps_expired_keys (bytes_str (PRIMARY "paused_actions:none\r\n")));
}

TEST (a_source_must_keep_its_role_link_and_data_set)
{
    static const char *const cases[][3] = {
        { PRIMARY "master_replid:a", PRIMARY "master_replid2:000\r\nmaster_replid:b", NULL },
        { PRIMARY "master_replid:a", PRIMARY "master_replid2:00c\r\nmaster_replid:b", "replication ID" },
        { PRIMARY "master_replid:a", "role:master\r\nrun_id:2\r\nmaster_replid:b", "restarted" },
        { PRIMARY, REPLICA, "has become a replica" },
        { REPLICA, PRIMARY, "no longer a replica" },
        { REPLICA, "role:slave\r\nmaster_link_status:down", "link" },
        { REPLICA "master_replid:a", REPLICA "master_replid2:000\r\nmaster_replid:b", "replication ID" },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
        source_role_t role = { .is_known = false };
        ck_assert_pstr_eq (source_role_update (&role, bytes_str (cases[at][0])), NULL);
        ck_assert (source_role_is_same (&role, bytes_str (cases[at][0])));
        ck_assert (!source_role_is_same (&role, bytes_str (cases[at][1])));
        const char *problem = source_role_update (&role, bytes_str (cases[at][1]));
        ck_assert_msg (cases[at][2] ? problem && strstr (problem, cases[at][2]) : !problem, "case %zu", at);
    }
}

TEST (commands_are_looked_up_with_their_subcommands)
{
    static const struct {
        const char *name;
        source_command_support_t support;
    } cases[] = {
        { "get", SOURCE_COMMAND_WORKS },
        { "client", SOURCE_COMMAND_WORKS },
        { "client|list", SOURCE_COMMAND_WORKS },
        { "command|docs", SOURCE_COMMAND_WORKS },
        { "client|new", SOURCE_COMMAND_LACKING },
        { "function|load", SOURCE_COMMAND_LACKING },
        { "json.set", SOURCE_COMMAND_LACKING },
        { "script|debug", SOURCE_COMMAND_LACKING },
        { "psync", SOURCE_COMMAND_ADMINISTRATIVE },
        { "acl|setuser", SOURCE_COMMAND_ADMINISTRATIVE },
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++)
        ck_assert_msg (source_command_support (bytes_str (cases[at].name)) == cases[at].support, "%s",
                       cases[at].name);
}
