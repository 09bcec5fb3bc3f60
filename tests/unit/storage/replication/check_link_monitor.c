//  check_link_monitor: three storages, of which two are in sync, while the links between them fail.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/test.h"
#include "protocol/wire.h"
#include "cluster/health/link_traffic.h"

enum { PRIMARY, BACKUP, THIRD };

static copies_t s_copies;

static void
s_set_up (void)
{
    const storage_config_t config = {
        .actors = 1, .partitions = 1, .maps_max = 8, .key_max = 100, .value_max = 1000, .batch_max = 100
    };
    copies_open_settled (&s_copies, 3, 2, &config);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
}

static void
s_put (uint64_t id)
{
    copies_ask (&s_copies, PRIMARY,
                &(copies_ask_t) { .op = OP_PUT, .map = "m", .key = "k", .value = "v", .id = id });
}

static bool
s_is_acknowledged (uint64_t id)
{
    const copies_reply_t *reply = copies_reply (&s_copies, id);
    return reply && reply->status == ZGRID_OK;
}

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (the_log_is_relayed_while_a_link_fails_in_either_direction, 1, 4)
{
    s_copies.cut[PRIMARY][BACKUP] = (_i & 1) != 0;
    s_copies.cut[BACKUP][PRIMARY] = (_i & 2) != 0;
    s_put (1);
    copies_run (&s_copies, 3000);
    ck_assert (s_is_acknowledged (1));
    ck_assert_uint_gt (s_copies.asked[PEER_LINK_DOWN], 0);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[BACKUP], 0).last,
                       storage_partition_state (s_copies.storage[PRIMARY], 0).last);
    s_put (2);
    copies_pump (&s_copies);
    ck_assert (s_is_acknowledged (2));

    memset (s_copies.cut, 0, sizeof s_copies.cut);
    copies_run (&s_copies, 1000);
    unsigned reports = s_copies.asked[PEER_LINK_DOWN];
    s_copies.cut[PRIMARY][THIRD] = s_copies.cut[BACKUP][THIRD] = true;
    s_put (3);
    copies_pump (&s_copies);
    ck_assert (s_is_acknowledged (3));
    copies_run (&s_copies, 3000);
    ck_assert_uint_eq (s_copies.asked[PEER_LINK_DOWN], reports);
}

//  The primary's link to the backup while no probe is answered. Rates are in bytes per millisecond.
static const struct {
    uint64_t backlog, send_rate, receive_rate;
    bool is_healthy;
} s_links[] = {
    { 4000000, 400, 0, true },  // The probe waits behind a large entry
    { 0, 400, 400, true },      // Its answer does
    { 4000000, 125, 0, true },  // Ten connections share 10 Mbit/s
    { 4000000, 0, 0, false },   // Nothing moves
    { 4000000, 20, 0, false },  // Data only trickles
    { 4000000, 0, 400, false }, // Only the other direction works
    { 0, 400, 0, false },       // The kernel accepts data for a thread that hangs
    { 0, 400, 64, false },      // Nothing but probes arrives
};
static int s_link;
static uint64_t s_probed_since;

static link_traffic_t
s_traffic (void *arg, node_id_t node, uint32_t actor)
{
    (void) arg, (void) actor;
    if (node != BACKUP + 1)
        return (link_traffic_t) { 0 };
    s_probed_since = s_probed_since ? s_probed_since : s_copies.now;
    uint64_t passed = s_copies.now - s_probed_since, sent = passed * s_links[s_link].send_rate;
    return (link_traffic_t) { 4096 + s_links[s_link].backlog + sent, sent,
                              passed * s_links[s_link].receive_rate };
}

TEST_LOOP (a_probe_may_wait_only_behind_data_that_moves, 0, sizeof s_links / sizeof s_links[0])
{
    s_link = _i;
    s_probed_since = 0;
    storage_measure_links (s_copies.storage[PRIMARY], s_traffic, NULL);
    s_copies.cut[PRIMARY][BACKUP] = true;
    s_put (1);
    uint64_t last = storage_partition_state (s_copies.storage[PRIMARY], 0).last;
    if (s_links[_i].is_healthy) {
        copies_run (&s_copies, 8000);
        ck_assert_uint_lt (storage_partition_state (s_copies.storage[BACKUP], 0).last, last); // No relay
        ck_assert_uint_eq (s_copies.asked[PEER_LINK_DOWN] + s_copies.asked[PEER_RECONF], 0);
        ck_assert_uint_lt (s_copies.cut_bytes, 16 * 4096);             // Probes leave the link to the data
        storage_measure_links (s_copies.storage[PRIMARY], NULL, NULL); // Now the transfer stops
    }
    copies_run (&s_copies, 1600);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[BACKUP], 0).last, last);
    ck_assert_uint_gt (s_copies.asked[PEER_LINK_DOWN], 0);
}

//  The link itself moves nothing. The other transfer ends after three seconds, or never.
TEST_LOOP (a_slow_transfer_of_another_actor_excuses_a_starved_link_for_a_while, 0, 2)
{
    link_congestion_t congestion = { _i ? UINT64_MAX : s_copies.now + 3000 };
    storage_measure_links (s_copies.storage[PRIMARY], NULL, &congestion);
    s_copies.cut[PRIMARY][BACKUP] = true;
    s_put (1);
    uint64_t last = storage_partition_state (s_copies.storage[PRIMARY], 0).last;
    copies_run (&s_copies, _i ? 6000 : 3000);
    ck_assert_uint_lt (storage_partition_state (s_copies.storage[BACKUP], 0).last, last);
    ck_assert_uint_eq (s_copies.asked[PEER_LINK_DOWN] + s_copies.asked[PEER_RECONF], 0);
    copies_run (&s_copies, 1800);
    ck_assert_uint_eq (storage_partition_state (s_copies.storage[BACKUP], 0).last, last);
    ck_assert_uint_gt (s_copies.asked[PEER_LINK_DOWN], 0);
}

TEST_LOOP (only_a_link_that_keeps_up_reports_congestion, 0, sizeof s_links / sizeof s_links[0])
{
    s_link = _i;
    s_probed_since = 0;
    link_congestion_t congestion = { 0 };
    storage_measure_links (s_copies.storage[PRIMARY], s_traffic, &congestion);
    s_copies.cut[PRIMARY][BACKUP] = true;
    s_put (1);
    copies_run (&s_copies, 4000);
    ck_assert ((congestion.until > s_copies.now) == s_links[_i].is_healthy);
}

TEST_LOOP (a_failure_is_forgotten_when_either_member_returns, PRIMARY, THIRD)
{
    s_copies.cut[PRIMARY][BACKUP] = s_copies.cut[PRIMARY][THIRD] = true;
    s_put (1);
    copies_run (&s_copies, 3000);
    view_member (s_copies.view, (node_id_t) _i + 1)->generation++;
    s_copies.cut[PRIMARY][THIRD] = false;
    copies_run (&s_copies, 300);
    copies_publish (&s_copies, -1);
    unsigned reports = s_copies.asked[PEER_LINK_DOWN];
    ck_assert_uint_gt (reports, 0);
    copies_run (&s_copies, 900);
    ck_assert_uint_eq (s_copies.asked[PEER_LINK_DOWN], reports);
}

TEST (a_backup_with_a_full_disk_declines)
{
    storage_halt (s_copies.storage[BACKUP], HALT_FULL, s_copies.now);
    s_put (1);
    copies_run (&s_copies, 3000);
    ck_assert_uint_gt (s_copies.asked[PEER_DROP_REPLICA], 0);
    ck_assert_uint_eq (s_copies.asked[PEER_LINK_DOWN], 0);
}

static void
s_leave_primary_alone (bool electable)
{
    part_t *row = copies_part (&s_copies);
    row->epoch++;
    row->reps_count = 1;
    row->standby = BACKUP + 1;
    row->electable = electable;
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, 200);
}

TEST (nothing_is_committed_without_an_electable_standby)
{
    s_leave_primary_alone (true);
    ck_assert (storage_partition_state (s_copies.storage[BACKUP], 0).leftover);
    ck_assert_uint_eq (s_copies.asked[PEER_COMMIT_ALONE], 0);
    s_put (1);
    copies_run (&s_copies, 200);
    ck_assert (!s_is_acknowledged (1));
    ck_assert_uint_gt (s_copies.asked[PEER_COMMIT_ALONE], 0);
    s_leave_primary_alone (false);
    ck_assert (s_is_acknowledged (1));
}

TEST (a_waiting_write_is_not_acknowledged_below_min_sync)
{
    ck_assert (view_set_map (s_copies.view, &(map_settings_t) { .name = "m", .min_sync = 2 }));
    copies_publish (&s_copies, -1);
    s_copies.cut[PRIMARY][BACKUP] = true;
    s_put (1);
    s_leave_primary_alone (false);
    ck_assert_ptr_nonnull (copies_reply (&s_copies, 1));
    ck_assert_uint_eq (copies_reply (&s_copies, 1)->status, ZGRID_MAYBE);
}

static void
s_add_relay (buf_t *out, node_id_t from, node_id_t to, node_id_t target, bytes_t body)
{
    peer_begin (out, &(peer_head_t) { .cluster = s_copies.view->cluster, .from = from, .to = to });
    wire_add_array (out, 5);
    wire_add_uint (out, PEER_RELAY);
    wire_add_uint (out, target);
    wire_add_uint (out, 0);
    wire_add_uint (out, 0);
    wire_add_bytes (out, body);
}

TEST (malformed_relayed_messages_are_rejected)
{
    buf_t inner = BUF_INIT, middle = BUF_INIT, outer = BUF_INIT;
    storage_t *backup = s_copies.storage[BACKUP];
    peer_begin (&inner, &(peer_head_t) { .cluster = s_copies.view->cluster, .from = 1, .to = 2 });
    s_add_relay (&middle, 3, 2, 2, buf_bytes (&inner));
    ck_assert_ptr_null (storage_peer (backup, buf_bytes (&middle), s_copies.now));
    ck_assert_ptr_nonnull (storage_peer (backup, bytes_of (middle.data, middle.size - 1), s_copies.now));
    s_add_relay (&outer, 3, 2, 2, buf_bytes (&middle));
    ck_assert_ptr_nonnull (storage_peer (backup, buf_bytes (&outer), s_copies.now));
    buf_reset (&outer);
    s_add_relay (&outer, 3, 2, 1, buf_bytes (&inner)); // The body is addressed to another member
    ck_assert_ptr_nonnull (storage_peer (backup, buf_bytes (&outer), s_copies.now));
    buf_clear (&inner);
    buf_clear (&middle);
    buf_clear (&outer);
}
