//  check_parking: the order and deadlines of parked requests, and what ends them early.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/copies.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/requests/parking.h"

static copies_t s_copies;

static void
s_set_up (void)
{
    const storage_config_t config = rig_config (1, 1);
    copies_open_settled (&s_copies, 2, 2, &config);
}

static void
s_tear_down (void)
{
    copies_close (&s_copies);
}

static void
s_ask (copies_ask_t ask)
{
    ask.key = "k";
    copies_ask (&s_copies, 0, &ask);
    copies_run (&s_copies, 20);
}

//  Returns -1 if the request is still waiting.
static int
s_status (uint64_t id)
{
    storage_resume (s_copies.storage[0], s_copies.now);
    copies_run (&s_copies, 20);
    const copies_reply_t *reply = copies_reply (&s_copies, id);
    return reply ? (int) reply->status : -1;
}

static bool
s_rejects_secret (void *arg, bytes_t route, uint32_t rights, bytes_t name, denial_t *denial)
{
    (void) arg, (void) route, (void) rights;
    *denial = (denial_t) { .status = ZGRID_DENIED, .text = "no longer" };
    return !bytes_is (name, "secret");
}

TEST_CASE ("parking", .setup = s_set_up, .teardown = s_tear_down);

TEST (only_the_waits_that_lost_their_permission_end)
{
    for (uint64_t id = 1; id <= 20; id++)
        s_ask ((copies_ask_t) { .op = OP_WAIT, .id = id, .map = id % 3 ? "secret" : "open" });
    parking_check_permissions (s_copies.storage[0], s_rejects_secret, NULL, s_copies.now);
    for (uint64_t id = 1; id <= 20; id++)
        ck_assert_int_eq (s_status (id), id % 3 ? ZGRID_DENIED : -1);
}

TEST (a_denied_waiter_never_gets_the_lock)
{
    s_ask ((copies_ask_t) { .op = OP_LOCK, .id = 1, .map = "secret", .px = 500 });
    s_ask (
        (copies_ask_t) { .op = OP_LOCK, .id = 2, .map = "secret", .px = 9000, .wait = 9000, .session = 1 });
    parking_check_permissions (s_copies.storage[0], s_rejects_secret, NULL, s_copies.now);
    ck_assert_int_eq (s_status (2), ZGRID_DENIED);
    copies_run (&s_copies, 600);
    s_ask ((copies_ask_t) { .op = OP_TRYLOCK, .id = 3, .map = "secret", .px = 500 });
    ck_assert_int_eq (s_status (3), ZGRID_OK);
}

TEST (a_member_without_a_lease_never_reports_an_empty_queue)
{
    s_ask ((copies_ask_t) { .op = OP_WAIT, .id = 1 });
    lease_set (&s_copies.lease[0], 0, 1);
    copies_run (&s_copies, WIRE_WAIT_MAX);
    ck_assert_int_eq (s_status (1), ZGRID_TRYAGAIN);
    lease_postpone_isolation (&s_copies.lease[0], 0, 1000, s_copies.now);
    copies_run (&s_copies, LEASE_ISOLATION_MS);
    s_ask ((copies_ask_t) { .op = OP_TAKE, .id = 2 });
    ck_assert_int_eq (s_status (2), ZGRID_UNAVAILABLE);
}

TEST (a_new_view_removes_the_tickets_that_are_not_renewed)
{
    for (uint64_t id = 1; id <= 3; id++)
        s_ask ((copies_ask_t) { .op = OP_WAIT, .id = id, .ticket = id << 32, .wait = WIRE_GATEWAY_WAIT_MAX });
    copies_run (&s_copies, WIRE_WAIT_MAX);
    ck_assert_int_eq (s_status (1), -1);
    copies_publish (&s_copies, -1);
    copies_run (&s_copies, WIRE_WAIT_MAX);
    ck_assert_int_eq (s_status (1), ZGRID_NOTFOUND);
    s_ask ((copies_ask_t) { .op = OP_WAIT, .id = 4, .ticket = 2ULL << 32, .wait = WIRE_GATEWAY_WAIT_MAX });
    copies_run (&s_copies, WIRE_WAIT_MAX);
    ck_assert_int_eq (s_status (4), -1);
    ck_assert_uint_eq (s_copies.storage[0]->waiting[WAIT_TICKET], 1);
}

static bool
s_is_never_connected (void *arg, bytes_t route)
{
    (void) arg, (void) route;
    return false;
}

TEST (a_client_that_has_gone_leaves_nothing_behind)
{
    s_ask ((copies_ask_t) { .op = OP_LOCK, .id = 1, .px = 9000 });
    s_ask ((copies_ask_t) { .op = OP_LOCK, .id = 2, .px = 9000, .wait = 9000 });
    s_ask ((copies_ask_t) { .op = OP_WAIT, .id = 3 });
    ck_assert_uint_gt (storage_stats (s_copies.storage[0])->waiter_bytes, 0);
    parking_check_connections (s_copies.storage[0], s_is_never_connected, NULL, s_copies.now);
    ck_assert (parking_is_empty (s_copies.storage[0]));
    ck_assert_uint_eq (storage_stats (s_copies.storage[0])->waiter_bytes, 0);
}

TEST (a_waiter_that_is_woken_in_vain_keeps_its_place_and_its_deadline)
{
    s_ask ((copies_ask_t) { .op = OP_WAIT, .id = 1, .wait = 1000 });
    s_ask ((copies_ask_t) { .op = OP_WAIT, .id = 2, .wait = 1000 });
    const parked_t *first = parking_first (s_copies.storage[0], s_copies.storage[0]->partitions);
    uint64_t until = first->until;
    s_ask ((copies_ask_t) { .op = OP_PUT, .id = 3, .value = "v" });
    s_ask ((copies_ask_t) { .op = OP_DEL, .id = 4 });
    ck_assert_int_eq (s_status (1), -1);
    ck_assert_uint_eq (first->until, until);
    s_ask ((copies_ask_t) { .op = OP_PUT, .id = 5, .value = "v" });
    ck_assert_int_eq (s_status (1), ZGRID_OK);
    ck_assert_ptr_null (copies_reply (&s_copies, 2));
    ck_assert_int_eq (s_status (2), ZGRID_OK);
}

TEST (a_lost_lease_ends_a_wait_before_its_deadline)
{
    s_ask ((copies_ask_t) { .op = OP_WAIT, .id = 1 });
    lease_set (&s_copies.lease[0], 0, 1);
    ck_assert_int_eq (s_status (1), -1);
    copies_run (&s_copies, WIRE_WAIT_MAX / 2);
    ck_assert_int_eq (s_status (1), ZGRID_TRYAGAIN);
}
