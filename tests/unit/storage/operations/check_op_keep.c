//  check_op_keep: when kept entries lapse, what their records cost, and how they survive a lack of memory.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#include "base/mem.h"
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "data/locks/keep_record.h"
#include "storage/maps/storage_state.h"

static rig_t s_rig;

static void
s_setup (void)
{
    rig_open (&s_rig, 1, 1);
}

static void
s_teardown (void)
{
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

static partition_t *
s_partition (void)
{
    return &s_rig.storage[0]->partitions[0];
}

static uint64_t
s_keep (const char *key)
{
    answer_t answer = rig_do (&s_rig, OP_KEEP, key, "here", "px=3000");
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    return (uint64_t) answer.value.integer;
}

static unsigned
s_ask (op_t op, const char *key, uint64_t token)
{
    char text[24];
    snprintf (text, sizeof text, "%" PRIu64, token);
    return rig_do (&s_rig, op, key, text, "").status;
}

static bool
s_exists (const char *key)
{
    return rig_do (&s_rig, OP_EXISTS, key, NULL, "").status == ZGRID_OK;
}

TEST_CASE ("kept entries", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (renewals_write_nothing_and_the_entry_lapses_one_ttl_after_the_last)
{
    uint64_t token = s_keep ("a"), sequence = s_partition ()->sequence;
    for (int round = 0; round < 5; round++) {
        rig_pass (&s_rig, 2900);
        ck_assert_uint_eq (s_ask (OP_RENEW, "a", token), ZGRID_OK);
    }
    ck_assert_uint_eq (s_partition ()->sequence, sequence);
    rig_pass (&s_rig, 2900);
    ck_assert (s_exists ("a"));
    rig_pass (&s_rig, 600);
    ck_assert (!s_exists ("a"));
    ck_assert_uint_eq (rig_stats (&s_rig).expired, 1);
}

TEST (renew_any_says_whether_an_entry_is_kept_without_renewing_it)
{
    s_keep ("a");
    s_keep ("b");
    rig_do (&s_rig, OP_PUT, "b", "plain", "");
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENEW, "b", "any", "").status, ZGRID_NOTFOUND);
    rig_pass (&s_rig, 2900);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENEW, "a", "any", "").status, ZGRID_OK);
    rig_pass (&s_rig, 600);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENEW, "a", "any", "").status, ZGRID_NOTFOUND);
}

TEST (an_entry_does_not_lapse_while_its_owner_waits_for_the_commit)
{
    static copies_t copies;
    storage_config_t config = rig_config (1, 1);
    copies_open_settled (&copies, 2, 2, &config);
    copies.cut[0][1] = true;
    copies_ask (&copies, 0, &(copies_ask_t) { OP_KEEP, .key = "a", .value = "here", .id = 1, .px = 100 });
    uint64_t sequence = copies.storage[0]->partitions[0].sequence;
    for (int step = 0; step < 40; step++) {
        copies_run (&copies, 10);
        storage_tick (copies.storage[0], copies.now);
    }
    ck_assert_ptr_null (copies_reply (&copies, 1));
    ck_assert_uint_eq (copies.storage[0]->partitions[0].sequence, sequence);
    copies_close (&copies);
}

TEST (an_entry_from_before_the_last_keep_counts_as_lapsed_unless_it_follows_a_jump)
{
    char token[24];
    snprintf (token, sizeof token, "%" PRIu64, s_keep ("a"));
    rig_request_t renewal = rig_words (OP_RENEW, "a", token, "");
    renewal.options.given |= OPT_stored;
    renewal.options.stored = rig_do (&s_rig, OP_GET, "a", NULL, "").version;
    ck_assert_uint_eq (rig_ask (&s_rig, &renewal).status, ZGRID_OK);
    renewal.options.stored += 100;
    ck_assert_uint_eq (rig_ask (&s_rig, &renewal).status, ZGRID_NOTFOUND);

    uint64_t plain = rig_do (&s_rig, OP_PUT, "b", "plain", "").version;
    renewal.key = bytes_str ("b");
    ck_assert_uint_eq (rig_ask (&s_rig, &renewal).status, ZGRID_NOTFOUND);
    s_partition ()->jumps[0].to = plain - 1;
    ck_assert_uint_eq (rig_ask (&s_rig, &renewal).status, ZGRID_REPLACED);
}

TEST (a_new_value_that_is_refused_still_renews_the_entry)
{
    rig_request_t change = rig_words (OP_KEEP, "a", "new", "px=1");
    change.options.given |= OPT_owner;
    change.options.owner = s_keep ("a");
    for (int round = 0; round < 3; round++) {
        rig_pass (&s_rig, 2000);
        ck_assert_uint_eq (rig_ask (&s_rig, &change).status, ZGRID_MALFORMED);
        ck_assert (s_exists ("a"));
    }
}

TEST (a_pause_of_the_node_grants_a_whole_ttl)
{
    (void) s_keep ("a");
    rig_pass (&s_rig, 2000);
    s_rig.moment.now += 60000;
    rig_pass (&s_rig, 2500);
    ck_assert (s_exists ("a"));
    rig_pass (&s_rig, 1000);
    ck_assert (!s_exists ("a"));
}

TEST_LOOP (a_stall_of_400_ms_is_noticed_whenever_it_begins, 0, 5)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_KEEP, "a", "here", "px=500").status, ZGRID_OK);
    rig_pass (&s_rig, 150 + 50 * (unsigned) _i);
    s_rig.moment.now += 400;
    rig_pass (&s_rig, 50);
    ck_assert (s_exists ("a"));
}

TEST (repeated_stalls_add_their_length_and_one_second)
{
    uint64_t token = s_keep ("live");
    (void) s_keep ("dead");
    for (unsigned served = 500; served <= 4500; served += 500) {
        rig_pass (&s_rig, 500);
        ck_assert (served > 3000 || s_exists ("dead"));
        if (served % 2500 == 0)
            ck_assert_uint_eq (s_ask (OP_RENEW, "live", token), ZGRID_OK);
        s_rig.moment.now += 2000;
        rig_verify (&s_rig);
    }
    ck_assert (!s_exists ("dead") && s_exists ("live"));
}

TEST (a_flush_is_a_lapse_except_for_owners_that_a_write_has_dismissed)
{
    uint64_t kept = s_keep ("a"), deleted = s_keep ("b"), overwritten = s_keep ("c");
    (void) rig_do (&s_rig, OP_DEL, "b", NULL, "");
    (void) rig_do (&s_rig, OP_PUT, "c", "plain", "");
    rig_request_t other = rig_words (OP_KEEP, "a", "here", "");
    other.map = bytes_str ("other");
    uint64_t version = rig_ask (&s_rig, &other).version;
    rig_request_t flush = { .op = OP_DESTROY, .map = bytes_str ("m") };
    ck_assert_int_eq (rig_ask (&s_rig, &flush).value.integer, 2);
    ck_assert_uint_eq (s_ask (OP_RENEW, "a", kept), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_ask (OP_RENEW, "b", deleted), ZGRID_REPLACED);
    ck_assert_uint_eq (s_ask (OP_RENEW, "c", overwritten), ZGRID_REPLACED);
    ck_assert (keep_record_covers (&s_partition ()->locks, other.map, other.key, version));
}

TEST (keep_with_nx_displaces_nothing_and_gets_a_new_token_after_a_lapse)
{
    (void) rig_do (&s_rig, OP_PUT, "plain", "value", "");
    ck_assert_uint_eq (rig_do (&s_rig, OP_KEEP, "plain", "mine", "nx").status, ZGRID_EXISTS);
    rig_request_t older = rig_words (OP_KEEP, "a", "older", "px=3000");
    older.options.given |= OPT_owner;
    older.options.owner = s_keep ("a");
    rig_request_t claim = rig_words (OP_KEEP, "a", "mine", "px=3000 nx");
    ck_assert_uint_eq (rig_ask (&s_rig, &claim).status, ZGRID_EXISTS);
    rig_pass (&s_rig, 3500);
    claim.options.owner = (uint64_t) rig_ask (&s_rig, &claim).value.integer;
    claim.options.given |= OPT_owner;
    ck_assert_uint_eq ((uint64_t) rig_ask (&s_rig, &claim).value.integer, claim.options.owner);
    rig_pass (&s_rig, 3500);
    ck_assert_uint_gt ((uint64_t) rig_ask (&s_rig, &claim).value.integer, claim.options.owner);
    rig_pass (&s_rig, 3500);
    ck_assert_uint_eq (rig_ask (&s_rig, &older).status, ZGRID_OK);
    ck_assert_uint_eq (rig_ask (&s_rig, &claim).status, ZGRID_REPLACED);
}

TEST (the_records_of_replaced_owners_are_freed_and_other_values_stay)
{
    (void) s_keep ("a");
    (void) s_keep ("a");
    (void) s_keep ("b");
    (void) rig_do (&s_rig, OP_PUT, "b", "plain", "");
    rig_request_t size = { .op = OP_SIZE, .map = bytes_str ("m"), .options.given = OPT_skipkept };
    ck_assert_int_eq (rig_ask (&s_rig, &size).value.integer, 1);
    ck_assert_uint_eq (rig_stats (&s_rig).locks, 0);
    rig_pass (&s_rig, 3500);
    ck_assert (!s_exists ("a") && s_exists ("b"));
    ck_assert_uint_eq (s_partition ()->locks.bytes, 0);
}

TEST (another_replica_gets_the_owner_and_the_whole_ttl)
{
    uint64_t token = s_keep ("a"), version = s_partition ()->sequence;
    locks_t copy = { .secret = s_partition ()->locks.secret };
    buf_t encoded = BUF_INIT;
    locks_encode (&s_partition ()->locks, version, LOCKS_FOR_REPLICA, s_rig.moment.now + 2000, &encoded);
    ck_assert_int_eq (locks_decode (&copy, buf_bytes (&encoded), 7), LOCKS_DECODED);
    ck_assert (keep_record_covers (&copy, bytes_str ("m"), bytes_str ("a"), version));
    ck_assert_uint_eq (keep_record_next (&copy)->token, token);
    ck_assert_uint_eq (keep_record_lapses_at (&copy, keep_record_next (&copy)), 3007);
    locks_verify (&copy);
    ck_assert_uint_eq (locks_digest (&copy), locks_digest (&s_partition ()->locks));
    locks_clear (&copy);
    buf_clear (&encoded);
}

TEST (the_digest_tells_records_apart_by_their_ttls_and_versions)
{
    (void) s_keep ("a");
    lock_t *record = keep_record_next (&s_partition ()->locks);
    uint64_t digest = locks_digest (&s_partition ()->locks);
    record->ttl++;
    ck_assert_uint_ne (locks_digest (&s_partition ()->locks), digest);
    record->ttl--;
    record->seq--;
    ck_assert_uint_ne (locks_digest (&s_partition ()->locks), digest);
}

TEST_LOOP_SIGNAL (the_inspector_finds_a_damaged_record, SIGABRT, 0, 2)
{
    (void) s_keep ("a");
    (void) s_keep ("b");
    lock_t *first = keep_record_next (&s_partition ()->locks);
    if (_i == 0)
        first->lease.at += 1000; // The heap is now out of order
    else
        first->seq += 1000; // The record is now newer than its entry
    rig_verify (&s_rig);
}

//  A value without its record would never lapse.
TEST (a_failed_allocation_leaves_no_entry_without_an_owner)
{
    for (uint64_t countdown = 1; countdown < 20; countdown++) {
        rig_close (&s_rig);
        s_setup ();
        (void) s_exists ("a");
        mem_fail_at (countdown);
        (void) rig_do (&s_rig, OP_KEEP, "a", "here", "px=3000");
        mem_fail_at (0);
        ck_assert_uint_eq (s_exists ("a"), s_partition ()->locks.lapses.count);
        rig_verify (&s_rig);
        rig_pass (&s_rig, 3500);
        ck_assert (!s_exists ("a"));
    }
}
