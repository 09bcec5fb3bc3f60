//  check_commit_receive: a commit survives any replies from other members, and never trips an assertion.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "base/mem.h"
#include "protocol/feature.h"
#include "protocol/refusal.h"
#include "protocol/status.h"
#include "router/transactions/commit.h"
#include "lib/dice.h"
#include "lib/test.h"

#define S_PARTITIONS 8
#define S_RECORDS_MAX 6
#define S_TIME_MS 1000
#define S_REPLIES_MAX 100000 // A commit that needs more would never end

//  A request that is waiting for its reply.
typedef struct {
    uint32_t mark, records;
    bool has_result, checks_min_sync, is_lazy;
    uint64_t result;
} s_pending_t;

static dice_t s_dice;
static s_pending_t s_pending[S_RECORDS_MAX];
static uint32_t s_pending_count;
static uint32_t s_fault_odds; // One in this many steps goes wrong

static bool
s_one_in (uint32_t odds)
{
    return dice_roll (&s_dice, odds) == 0;
}

static bool
s_ask (void *arg, const commit_ask_t *ask, uint32_t mark)
{
    (void) arg;
    if (s_one_in (4 * s_fault_odds))
        return false;
    mp_reader_t reader = mp_of (ask->value.bytes);
    s_pending_t pending = { .mark = mark };
    uint32_t lists;
    ck_assert (mp_array (&reader, &lists) && mp_skip (&reader) && mp_array (&reader, &pending.records));
    if (ask->options && ask->options->given & OPT_result) {
        pending.has_result = true;
        pending.result = ask->options->result;
    }
    pending.checks_min_sync = ask->options && ask->options->given & OPT_minsync;
    pending.is_lazy = ask->options && ask->options->given & OPT_lazy;
    ck_assert_uint_lt (s_pending_count, S_RECORDS_MAX);
    s_pending[s_pending_count++] = pending;
    return true;
}

static unsigned
s_random_status (void)
{
    static const unsigned statuses[] = { ZGRID_OK,       ZGRID_LOCKED,    ZGRID_LOCKED,        ZGRID_LOCKED,
                                         ZGRID_MISMATCH, ZGRID_MAYBE,     ZGRID_TIMEOUT,       ZGRID_EXISTS,
                                         ZGRID_TOOBIG,   ZGRID_WRONGTYPE, ZGRID_STALE_REQUEST, ZGRID_NOMEM };
    return statuses[dice_roll (&s_dice, sizeof statuses / sizeof *statuses)];
}

//  Returns the request's own result, that of another attempt, or a recorded failure.
static value_t
s_random_result (const s_pending_t *pending)
{
    uint64_t other = s_one_in (2) ? UINT64_C (1) << 62 : s_random_status ();
    return (value_t) { .kind = VALUE_INT, .integer = (int64_t) (s_one_in (2) ? pending->result : other) };
}

static void
s_write_reply (buf_t *out, const s_pending_t *pending)
{
    static const meta_t metas[] = { { .given = 0 },
                                    { .given = META_refusal, .refusal = REFUSAL_CLAIMED },
                                    { .given = META_refusal, .refusal = REFUSAL_ENDED_BELOW_MIN_SYNC } };
    if (s_one_in (s_fault_odds)) {
        unsigned status = s_random_status ();
        wire_reply (out, 1, status, value_nil (), 0, &metas[dice_roll (&s_dice, 3)]);
    } else if (pending->has_result)
        wire_reply (out, 1, ZGRID_OK, s_random_result (pending), 0, NULL);
    else {
        buf_t tree = BUF_INIT;
        wire_add_array (&tree, pending->records);
        for (uint32_t at = 0; at < pending->records; at++)
            wire_reply (&tree, at + 1, s_one_in (4 * s_fault_odds) ? s_random_status () : ZGRID_OK,
                        value_nil (), 7, NULL);
        wire_reply (out, 1, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, 0, NULL);
        buf_clear (&tree);
    }
}

static void
s_reply_to_any (commit_t *commit, uint64_t now)
{
    ck_assert_uint_gt (s_pending_count, 0);
    uint32_t at = dice_roll (&s_dice, s_pending_count);
    s_pending_t pending = s_pending[at];
    s_pending[at] = s_pending[--s_pending_count];
    buf_t encoded = BUF_INIT;
    s_write_reply (&encoded, &pending);
    mp_reader_t reader = mp_of (buf_bytes (&encoded));
    reply_t reply;
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    commit_reply (commit, &reply, pending.mark, now);
    buf_clear (&encoded);
}

static commit_request_t
s_random_request (buf_t *records, const view_t *view)
{
    commit_request_t request = { .until = S_TIME_MS };
    bool writes = !s_one_in (4);
    request.records.count = 1 + dice_roll (&s_dice, S_RECORDS_MAX);
    for (uint32_t at = 0; at < request.records.count; at++) {
        char name[16];
        snprintf (name, sizeof name, "key%u", dice_roll (&s_dice, 20));
        bytes_t key = bytes_str (name);
        wire_request (records, at + 1, writes ? OP_DEL : OP_GET, bytes_str ("map"), &key, NULL, NULL);
    }
    request.records.bytes = buf_bytes (records);
    request.brief = writes && s_one_in (2);
    request.has_session = request.brief && !s_one_in (4);
    request.is_native = request.brief || s_one_in (2);
    request.defers = !request.is_native && s_one_in (2);
    request.is_stale = s_one_in (20);
    request.slice_bytes = s_one_in (4);
    request.view = s_one_in (3) ? view : NULL;
    if (s_one_in (5))
        request.mode = s_one_in (2) ? COMMIT_SCREEN : COMMIT_CLAIM;
    return request;
}

//  Returns the status of the outcome.
static unsigned
s_run_to_end (commit_t *commit)
{
    uint64_t now = 0;
    for (unsigned replies = 0; !commit_is_over (commit); replies++) {
        ck_assert_uint_lt (replies, S_REPLIES_MAX);
        now += dice_roll (&s_dice, s_one_in (10) ? S_TIME_MS / 2 : 3);
        if (s_one_in (100))
            commit_yield (commit);
        s_reply_to_any (commit, now);
    }
    ck_assert (commit_is_answered (commit) && s_pending_count == 0);
    buf_t room = BUF_INIT;
    reply_t outcome = commit_outcome (commit, &room);
    buf_clear (&room);
    return outcome.status;
}

TEST (a_commit_ends_whatever_its_replies_are)
{
    uint32_t *tags = intent_tags (S_PARTITIONS);
    view_t *view = view_new (S_PARTITIONS);
    ck_assert (view_set_map (view, &(map_settings_t) { .name = "map", .min_sync = 2 }));
    commit_port_t port = { .ask = s_ask, .partitions = S_PARTITIONS, .tags = tags, .owner = 1 };
    unsigned successes = 0, doubts = 0;
    s_dice.seed = dice_seed (1);
    for (uint64_t serial = 0; serial < dice_rounds (5000); serial++) {
        buf_t records = BUF_INIT;
        s_fault_odds = 2 + dice_roll (&s_dice, 12);
        commit_request_t request = s_random_request (&records, view);
        request.largest_min_sync = request.view ? view_largest_min_sync (view) : 1;
        commit_t *commit = commit_new (&port, serial, &request, 0);
        ck_assert_ptr_nonnull (commit);
        unsigned status = s_run_to_end (commit);
        successes += status == ZGRID_OK;
        doubts += status == ZGRID_MAYBE;
        commit_destroy (&commit);
        buf_clear (&records);
    }
    ck_assert (successes > 0 && doubts > 0);
    view_destroy (&view);
    mem_free (tags);
}

static void
s_reply_to_last (commit_t *commit, reply_t reply)
{
    commit_reply (commit, &reply, s_pending[--s_pending_count].mark, 0);
}

//  At level 8, a primary below min_sync answers an EXEC without writes unless it has the option `minsync`.
//  The cluster can reach that level while a commit from the previous one is still running.
TEST_LOOP (a_duplicate_asks_its_parts_for_min_sync_at_any_level, 0, 2)
{
    uint32_t *tags = intent_tags (S_PARTITIONS);
    view_t *view = view_new (S_PARTITIONS);
    ck_assert (view_set_map (view, &(map_settings_t) { .name = "map", .min_sync = 2 }));
    view->level = _i ? FEATURE_ONE_ROUND : FEATURE_ONE_ROUND - 1;
    const commit_port_t port = { .ask = s_ask, .partitions = S_PARTITIONS, .tags = tags, .owner = 1 };
    const bytes_t keys[] = { bytes_str ("a"), bytes_str ("b") };
    buf_t records = BUF_INIT;
    for (uint32_t at = 0; at < 2; at++)
        wire_request (&records, at + 1, OP_DEL, bytes_str ("map"), &keys[at], nullptr, nullptr);
    const commit_request_t request = { .until = S_TIME_MS,
                                       .records = { 2, buf_bytes (&records) },
                                       .brief = true,
                                       .has_session = true,
                                       .is_native = true,
                                       .view = view,
                                       .largest_min_sync = 2 };
    s_dice.seed = 1;
    s_fault_odds = UINT32_MAX / 4;
    commit_t *commit = commit_new (&port, 0, &request, 0);
    while (s_pending_count && !s_pending[0].has_result)
        s_reply_to_last (commit, (reply_t) { .status = ZGRID_MISMATCH });
    ck_assert_uint_eq (s_pending_count, 1);
    s_reply_to_last (commit, (reply_t) { .value = value_int (ZGRID_OK) }); // Another attempt has committed
    ck_assert_uint_eq (s_pending_count, 2);
    ck_assert (s_pending[0].checks_min_sync && s_pending[1].checks_min_sync);
    while (s_pending_count)
        s_reply_to_last (commit, (reply_t) { .status = ZGRID_UNAVAILABLE });
    ck_assert_uint_eq (s_run_to_end (commit), ZGRID_MAYBE);
    commit_destroy (&commit);
    buf_clear (&records);
    view_destroy (&view);
    mem_free (tags);
}

TEST_LOOP (a_lazy_decision_counts_only_once_a_part_has_confirmed_a_sync, 0, 3)
{
    static const unsigned finishes[] = { ZGRID_OK, ZGRID_MAYBE, ZGRID_MISMATCH };
    uint32_t *tags = intent_tags (S_PARTITIONS);
    view_t *view = view_new (S_PARTITIONS);
    ck_assert (view_add_member (view, &(member_t) { .id = 1, .syncs = true }));
    const commit_port_t port = { .ask = s_ask, .partitions = S_PARTITIONS, .tags = tags, .owner = 1 };
    const bytes_t keys[] = { bytes_str ("a"), bytes_str ("b") };
    buf_t records = BUF_INIT, stored = BUF_INIT;
    for (uint32_t at = 0; at < 2; at++)
        wire_request (&records, at + 1, OP_DEL, bytes_str ("map"), &keys[at], nullptr, nullptr);
    wire_add_array (&stored, 1);
    wire_reply (&stored, 1, ZGRID_OK, value_nil (), 7, nullptr);
    const commit_request_t request = {
        .until = S_TIME_MS, .records = { 2, buf_bytes (&records) }, .brief = true, .view = view
    };
    s_dice.seed = 1;
    s_fault_odds = UINT32_MAX / 4;
    commit_t *commit = commit_new (&port, 0, &request, 0);
    for (int step = 0; step < 3; step++) { // Two preparations, and the decision
        ck_assert (s_pending_count && s_pending[s_pending_count - 1].is_lazy);
        value_t tree = { .kind = VALUE_TREE, .bytes = buf_bytes (&stored) };
        s_reply_to_last (commit, (reply_t) { .value = step < 2 ? tree : value_int (ZGRID_OK) });
    }
    ck_assert (s_pending_count == 1 && !s_pending[0].is_lazy && !commit_is_answered (commit));
    s_reply_to_last (commit, (reply_t) { .status = finishes[_i] });
    ck_assert_uint_eq (s_run_to_end (commit), _i ? ZGRID_MAYBE : ZGRID_OK);
    commit_destroy (&commit);
    buf_clear (&records);
    buf_clear (&stored);
    view_destroy (&view);
    mem_free (tags);
}
