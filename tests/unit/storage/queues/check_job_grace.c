//  check_job_grace: a job lease that ends during an outage can still be acknowledged afterward.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/queues/job_grace.h"
#include "storage/companions/job_lease.h"

#define S_LEASE_MS 500

static copies_t s_copies;
static int s_primary;
static uint64_t s_id;

static const copies_reply_t *
s_ask (copies_ask_t ask)
{
    ask.key = "jobs";
    ask.id = ++s_id;
    copies_ask (&s_copies, s_primary, &ask);
    copies_run (&s_copies, 20);
    ck_assert (copies_reply (&s_copies, s_id));
    return copies_reply (&s_copies, s_id);
}

static int64_t
s_command (op_t op, const char *encoded)
{
    return s_ask ((copies_ask_t) { .op = op, .tree = bytes_str (encoded) })->number;
}

static int64_t
s_length (void)
{
    return s_command (OP_QUERY, "\x91\xa4LLEN");
}

static void
s_pass (uint64_t milliseconds)
{
    for (uint64_t end = s_copies.now + milliseconds; s_copies.now < end;) {
        storage_tick (s_copies.storage[s_primary], s_copies.now);
        copies_run (&s_copies, 20);
    }
}

//  Returns the receipt as a number.
static uint64_t
s_take (void)
{
    const copies_reply_t *reply = s_ask ((copies_ask_t) { .op = OP_TAKE, .px = S_LEASE_MS });
    ck_assert_uint_eq (reply->status, ZGRID_OK);
    return lease_receipt (s_copies.storage[s_primary], reply->version);
}

static unsigned
s_ack (uint64_t receipt)
{
    char text[LEASE_RECEIPT_DIGITS + 1];
    (void) snprintf (text, sizeof text, "%016llx", (unsigned long long) receipt);
    return s_ask ((copies_ask_t) { .op = OP_ACK, .value = text })->status;
}

static void
s_set_up (void)
{
    const storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 2, 2, &config);
    s_primary = 0;
    ck_assert_int_eq (s_command (OP_UPDATE, "\x94\xa5RPUSH\xa1x\xa1y\xa1z"), 3);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
}

static void
s_set_min_sync (uint8_t replicas)
{
    ck_assert (view_set_map (s_copies.view, &(map_settings_t) { .name = "map", .min_sync = replicas }));
    copies_publish (&s_copies, -1);
}

static void
s_fail_over (void)
{
    part_t *part = copies_part (&s_copies);
    *part = (part_t) { .epoch = part->epoch + 1, .primary = 2, .reps_count = 1, .reps = { 2 } };
    s_copies.now += 30000;
    s_primary = 1;
    copies_publish (&s_copies, 1);
}

static void
s_lose_quorum (void)
{
    uint64_t word = atomic_exchange (&s_copies.lease[0].word, 0);
    s_pass (30000);
    atomic_store (&s_copies.lease[0].word, word);
}

//  No tick sees the member without its lease.
static void
s_pause (void)
{
    uint64_t word = atomic_load (&s_copies.lease[0].word);
    lease_set (&s_copies.lease[0], s_copies.now + 1000, word & LEASE_GENERATION_MASK);
    s_pass (20);
    s_copies.now += 30000;
    atomic_store (&s_copies.lease[0].word, word);
}

static void
s_lack_replicas (void)
{
    s_set_min_sync (3);
    s_pass (30000);
    s_set_min_sync (2);
}

TEST_CASE ("job_grace", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_lease_outlasts_an_outage_by_the_grace_period, 0, 4)
{
    void (*const outages[]) (void) = { s_fail_over, s_lose_quorum, s_pause, s_lack_replicas };
    uint64_t finished = s_take (), abandoned = s_take ();
    outages[_i]();
    s_pass (JOB_GRACE_MS - 2000);
    ck_assert_uint_eq (s_ack (finished), ZGRID_OK);
    ck_assert_int_eq (s_length (), 1);
    s_pass (4000);
    ck_assert_int_eq (s_length (), 2);
    ck_assert_uint_eq (s_ack (abandoned), ZGRID_NOTFOUND);
}

TEST_LOOP (a_lease_that_is_granted_after_the_outage_ends_on_time, 0, 2)
{
    (_i ? s_lose_quorum : s_fail_over) ();
    s_take ();
    s_pass (S_LEASE_MS + 1500);
    ck_assert_int_eq (s_length (), 3);
}
