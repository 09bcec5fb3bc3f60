//  check_backup: a backup whose log is truncated must not keep changes that it has applied from that part.
//  SPDX-License-Identifier: MPL-2.0
#include "base/mem.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/maps/storage_state.h"

static copies_t s_copies;

static void
s_close (void)
{
    copies_close (&s_copies);
}

static void
s_set_primary (node_id_t primary)
{
    part_t *row = copies_part (&s_copies);
    *row = (part_t) { .epoch = row->epoch + 1, .primary = primary, .reps_count = 2, .reps = { 2, 3 } };
}

//  Member 2 receives two writes that member 3 lacks, and is promoted while allocations fail from that one on.
//  Returns true if it has applied only the first write.
static bool
s_promote_partly (uint64_t allocation)
{
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 3, 3, &config);
    s_copies.cut[0][2] = true;
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 1, .map = "one", .key = "key", .value = "value" });
    copies_ask (&s_copies, 0,
                &(copies_ask_t) { .op = OP_PUT, .id = 2, .map = "two", .key = "key", .value = "value" });
    copies_pump (&s_copies);
    s_set_primary (2);
    s_copies.view->version++;
    mem_fail_at (allocation);
    storage_set_view (s_copies.storage[1], s_copies.view, s_copies.now);
    mem_fail_at (0);
    return s_copies.storage[1]->tallies[0].entries == 1;
}

TEST_CASE ("backup", .teardown = s_close, .timeout = TEST_TIMEOUT);

static void
s_fail_promotion (void)
{
    for (uint64_t allocation = 1; !s_promote_partly (allocation); allocation++) {
        ck_assert_uint_lt (allocation, 100);
        s_close ();
    }
}

TEST (a_failed_promotion_commits_nothing)
{
    s_fail_promotion ();
    partition_state_t state = storage_partition_state (s_copies.storage[1], 0);
    ck_assert_uint_eq (state.commit + 2, state.last);
}

TEST (a_failed_promotion_leaves_no_discarded_write_in_the_in_sync_set)
{
    s_fail_promotion ();
    s_set_primary (3);
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    copies_ask (&s_copies, 2, &(copies_ask_t) { .op = OP_PUT, .id = 3, .key = "later", .value = "value" });
    copies_run (&s_copies, 2000);
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_REPLICA], 0);
    ck_assert_uint_eq (s_copies.asked_node, 2);
    ck_assert_ptr_null (copies_reply (&s_copies, 3));
}

//  The first member is the primary, and the others are backups.
TEST_LOOP (a_founder_that_missed_the_first_view_replicates_at_once, 0, 2)
{
    storage_config_t config = rig_config (1, 1);
    copies_open (&s_copies, 3, 3, &config);
    copies_return (&s_copies, _i, storage_new (&config, NULL));
    copies_part (&s_copies)->epoch++;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 100);
    copies_ask (&s_copies, 0, &(copies_ask_t) { .op = OP_PUT, .id = 1, .key = "key", .value = "value" });
    copies_run (&s_copies, 100);
    ck_assert_ptr_nonnull (copies_reply (&s_copies, 1));
    ck_assert_uint_eq (copies_reply (&s_copies, 1)->status, ZGRID_OK);
    ck_assert_uint_eq (s_copies.asked[PEER_DROP_REPLICA], 0);
}
