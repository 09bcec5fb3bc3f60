//  check_past_versions: QUERY with the option asof reads a collection as it was.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/command_rig.h"
#include "lib/test.h"
#include "storage/maps/storage_state.h"
#include "storage/companions/past_versions.h"
#include "storage/companions/companions.h"

static rig_t s_rig;

static answer_t
s_query (uint64_t version, const char *text)
{
    char line[64];
    snprintf (line, sizeof line, "%s", text);
    rig_request_t request = rig_command_request (line);
    request.options.given |= OPT_asof;
    request.options.asof = version;
    return rig_ask (&s_rig, &request);
}

//  Returns the version of a list of 3,000 elements, which is kept.
static uint64_t
s_keep_list (uint64_t limit)
{
    rig_open (&s_rig, 1, 7);
    s_rig.storage[0]->histories.limit = limit;
    for (unsigned at = 0; at < 3000; at += 2)
        rig_command (&s_rig, "RPUSH k %u v*100", at);
    return s_query (0, "LLEN k").version;
}

static void
s_expect_list (uint64_t version)
{
    for (unsigned at = 0; at < 3000; at += 50) {
        char command[32], expected[16];
        snprintf (command, sizeof command, "LINDEX k %u", at);
        snprintf (expected, sizeof expected, "%u", at);
        answer_t answer = s_query (version, command);
        ck_assert_str_eq (answer_text (answer), expected);
        ck_assert_uint_eq (answer.version, version);
    }
}

TEST (a_version_outlives_changes_and_its_key)
{
    uint64_t version = s_keep_list (1 << 20);
    rig_command (&s_rig, "LPOP k 700");
    rig_command (&s_rig, "LSET k 1000 other");
    rig_command (&s_rig, "LTRIM k 0 1500");
    s_expect_list (version);
    rig_do (&s_rig, OP_DEL, "k", NULL, "");
    rig_settle (&s_rig);
    s_expect_list (version);
    ck_assert_uint_eq (s_query (version - 1, "LLEN k").status, ZGRID_CURSOR_EXPIRED);
    rig_close (&s_rig);
}

TEST_LOOP (a_version_expires_when_it_is_idle_or_takes_too_much_memory, 0, 2)
{
    uint64_t version = s_keep_list (_i ? 1 << 20 : 20000);
    rig_command (&s_rig, "LPOP k 2000");
    rig_settle (&s_rig);
    rig_pass (&s_rig, _i ? 2 * PAST_VERSIONS_IDLE_MS : 0);
    ck_assert_uint_eq (s_query (version, "LINDEX k 0").status, ZGRID_CURSOR_EXPIRED);
    ck_assert_uint_eq (s_rig.storage[0]->companions->past_versions.bytes, 0);
    rig_close (&s_rig);
}
