//  check_ap_writers: an attempt that its own session has overtaken does not undo the later write.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/ap_net.h"
#include "lib/test.h"
#include "protocol/status.h"

static unsigned
s_write (uint32_t node, const char *session, uint64_t id, op_t op, const char *key, const char *text,
         option_set_t more)
{
    const options_t options = { .given = OPT_session | more, .session = value_bytes (bytes_str (session)) };
    ap_net.request_id = id;
    return ap_net_ask (node, op, key, text ? value_bytes (bytes_str (text)) : value_nil (), &options).status;
}

static void
s_put (uint32_t node, const char *session, uint64_t id, const char *key, const char *text)
{
    ck_assert_uint_eq (s_write (node, session, id, OP_PUT, key, text, 0), ZGRID_OK);
}

static void
s_start (void)
{
    ap_net_start (2, 1);
}

TEST_CASE ("overtaken writes", .setup = s_start, .teardown = ap_net_stop);

TEST_LOOP (an_earlier_write_is_skipped_at_every_replica, 0, 2)
{
    s_put (0, "ann", 6, "k", "second");
    ap_net_run (100);
    s_put ((uint32_t) _i, "ann", 5, "k", "first");
    ck_assert_uint_eq (s_write ((uint32_t) _i, "ann", 4, OP_DEL, "k", NULL, 0), ZGRID_OK);
    ap_net_run (100);
    ap_net_expect_everywhere (2, "k", "second");
}

TEST (other_sessions_and_keys_are_not_affected)
{
    s_put (0, "ann", 6, "k", "ann's");
    s_put (0, "ann", 5, "other", "ann's");
    s_put (0, "bob", 5, "k", "bob's");
    ap_net_expect (0, "other", "ann's");
    ap_net_expect (0, "k", "bob's");
}

TEST (deleting_a_missing_key_overtakes_the_write_that_was_to_create_it)
{
    ck_assert_uint_eq (s_write (0, "ann", 6, OP_DEL, "k", NULL, 0), ZGRID_NOTFOUND);
    s_put (0, "ann", 5, "k", "first");
    ap_net_expect (0, "k", NULL);
}

TEST (a_write_that_depends_on_the_entry_does_not_replace_an_earlier_one)
{
    s_put (0, "ann", 4, "k", "old");
    ck_assert_uint_eq (s_write (0, "ann", 6, OP_PERSIST, "k", NULL, 0), ZGRID_OK);
    ck_assert_uint_eq (s_write (0, "ann", 7, OP_PUT, "k", "kept", OPT_keepttl), ZGRID_OK);
    s_put (0, "ann", 5, "k", "new");
    ap_net_expect (0, "k", "new");
}

//  The second replica is cut off, so it executes the repeated start of the pipeline with a newer version.
TEST (repeating_the_last_write_of_a_pipeline_makes_it_win_again)
{
    ap_net_cut (0, 1, true);
    s_put (0, "ann", 5, "k", "first");
    s_put (0, "ann", 6, "k", "second");
    ap_net_run (600);
    s_put (1, "ann", 5, "k", "first");
    ap_net_run (600);
    s_put (0, "ann", 6, "k", "second");
    ap_net_cut (0, 1, false);
    ap_net_run (25000);
    ap_net_expect_everywhere (2, "k", "second");
}
