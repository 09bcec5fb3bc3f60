//  check_intent_monitor: when a primary and its backup report the intent of a third member.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent.h"
#include "lib/copies.h"
#include "lib/test.h"
#include "cluster/health/alarm.h"
#include "storage/intent_monitor.h"

enum { PRIMARY, BACKUP, OWNER };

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

TEST_CASE ("all", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

static void
s_store (intent_state_t state, bool reserves)
{
    char text[INTENT_KEY_MAX];
    buf_t condition = BUF_INIT, encoded = BUF_INIT, put = BUF_INIT, exec = BUF_INIT;
    intent_key (text, 1, &(intent_name_t) { .owner = OWNER + 1, .reserves = reserves });
    intent_add_condition (&condition, bytes_str ("m"), bytes_str ("k"), 0);
    intent_write (&encoded, &(intent_t) { .state = state, .conditions = { 1, buf_bytes (&condition) } });
    bytes_t key = bytes_str (text);
    value_t value = value_bytes (buf_bytes (&encoded));
    wire_request (&put, 1, OP_PUT, intent_map (), &key, &value, NULL);
    intent_exec (&exec, &(intent_under_t) { 0 }, NULL, &put, NULL);
    copies_ask (&s_copies, PRIMARY,
                &(copies_ask_t) {
                    .op = OP_EXEC, .map = WIRE_INTENT_MAP, .key = text, .id = 1, .tree = buf_bytes (&exec) });
    buf_clear (&condition);
    buf_clear (&encoded);
    buf_clear (&put);
    buf_clear (&exec);
}

//  Counts a member's reports during that time, and checks what they say about the owner.
static unsigned
s_reports_of (int member, uint64_t ms, bool expects_orphan)
{
    unsigned count = 0;
    for (; ms; ms -= 100) {
        buf_t report = BUF_INIT;
        bytes_t key;
        bool is_orphan;
        copies_run (&s_copies, 100);
        intent_monitor_turn (s_copies.storage[member], s_copies.now, &report);
        for (mp_reader_t reader = mp_of (buf_bytes (&report));
             intent_monitor_read (&reader, &key, &is_orphan); count++)
            ck_assert (is_orphan == expects_orphan && intent_name (key).owner == OWNER + 1);
        buf_clear (&report);
    }
    return count;
}

static unsigned
s_reports (uint64_t ms, bool expects_orphan)
{
    return s_reports_of (PRIMARY, ms, expects_orphan);
}

TEST (an_intent_that_arrives_after_its_owner_has_failed_is_reported_until_it_ends)
{
    s_copies.view->members[OWNER].status = MEMBER_SUSPECT;
    copies_publish (&s_copies, -1);
    ck_assert_uint_eq (s_reports (10000, true), 0);
    s_store (INTENT_PREPARED, false);
    ck_assert_uint_eq (s_reports (100, true), 1);
    ck_assert_uint_eq (s_reports (3000, true), 3);
    s_store (INTENT_ABORTED, false);
    ck_assert_uint_eq (s_reports (10000, true), 0);
}

TEST (a_restart_of_the_owner_orphans_its_intents)
{
    s_store (INTENT_COMMITTED, false);
    ck_assert_uint_eq (s_reports (200, true), 0);
    s_copies.view->members[OWNER].generation += UINT64_C (1) << 32;
    copies_publish (&s_copies, -1);
    ck_assert_uint_eq (s_reports (100, true), 1);
}

TEST (an_owner_that_is_up_gets_time)
{
    s_store (INTENT_PREPARED, false);
    ck_assert_uint_eq (s_reports (INTENT_PATIENCE_MS, false), 0);
    ck_assert_uint_eq (s_reports (200, false), 1);
}

TEST_LOOP (a_reservation_lasts_while_it_is_renewed_but_not_forever, 0, 3)
{
    static const unsigned renewals[] = { 0, 3, 9 };
    char key[INTENT_KEY_MAX];
    intent_key (key, 1, &(intent_name_t) { .owner = OWNER + 1, .reserves = true });
    s_store (INTENT_PREPARED, true);
    for (unsigned at = 0; at < renewals[_i]; at++) {
        ck_assert_uint_eq (s_reports (2000, false), 0);
        copies_ask (&s_copies, PRIMARY,
                    &(copies_ask_t) { .op = OP_TOUCH, .map = WIRE_INTENT_MAP, .key = key, .id = 2 + at });
    }
    ck_assert_uint_eq (s_reports (_i == 2 ? 2000 : INTENT_PATIENCE_MS - 300, false), 0);
    ck_assert_uint_eq (s_reports (900, false), 1);
}

//  The primary's own resolver may be unable to reach the transaction's home.
TEST_LOOP (a_backup_reports_an_intent_that_the_primary_has_not_ended, 0, 2)
{
    s_store (_i ? INTENT_COMMITTED : INTENT_PREPARED, false);
    ck_assert_uint_eq (s_reports_of (BACKUP, INTENT_PATIENCE_MS + 200, false), 0);
    ck_assert_uint_ge (s_reports_of (BACKUP, 1500, false), 1);
    ck_assert_uint_eq (s_reports_of (BACKUP, 2000, false), 4);
}

TEST (the_alarm_stands_while_keys_stay_locked)
{
    const alarm_t *alarm =
        &storage_alarms (s_copies.storage[PRIMARY])->list[FINDING_LOCKED_KEYS - ALARM_FIRST];
    s_store (INTENT_PREPARED, false);
    s_reports (INTENT_MONITOR_ALARM_MS, false);
    ck_assert (!alarm_is_on (alarm, s_copies.now));
    s_reports (2500, false);
    ck_assert (alarm->stands && alarm->number == 12);
    s_store (INTENT_COMMITTED, false);
    s_reports (100, false);
    ck_assert (!alarm_is_on (alarm, s_copies.now));
}
