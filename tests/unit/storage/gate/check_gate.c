//  check_gate: every route applies the same rules to locked, claimed and expired keys. The tests of blocked
//  clients are in check_blocking.
//  SPDX-License-Identifier: MPL-2.0
#include "data/partition/intent.h"
#include "lib/rig.h"
#include "lib/test.h"
#include "storage/operations/in_place.h"
#include "storage/storage.h"

typedef enum { ALONE, IN_EXEC, IN_PLACE, ROUTES } test_route_t;

static rig_t s_rig;
static in_place_t *s_run;

static void
s_set_up (void)
{
    rig_open (&s_rig, 1, 1);
    s_run = in_place_new (s_rig.storage[0]);
    rig_do (&s_rig, OP_PUT, "source", "1", "");
}

static void
s_tear_down (void)
{
    in_place_destroy (&s_run);
    rig_close (&s_rig);
}

//  Returns the status of the record, or that of its EXEC if the record was not executed.
static unsigned
s_send (test_route_t route, const rig_request_t *ask, const options_t *exec_options)
{
    buf_t records = BUF_INIT, body = BUF_INIT, out = BUF_INIT;
    wire_begin (&body);
    wire_add_array (&records, 2);
    wire_add_array (&records, 0);
    wire_add_array (&records, 1);
    wire_request (route == ALONE ? &body : &records, 1, ask->op, ask->map, &ask->key, &ask->value,
                  &ask->options);
    if (route != ALONE)
        wire_request (&body, 1, OP_EXEC, ask->map, &ask->key,
                      &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&records) }, exec_options);
    request_batch_t batch = { .moment = s_rig.moment,
                              .body_size = body.size,
                              .spanning = route == IN_PLACE ? s_run : NULL };
    ck_assert (wire_open (buf_bytes (&body), &batch.reader));
    ck_assert (!storage_batch (s_rig.storage[0], &batch, &out, SIZE_MAX));
    mp_reader_t reader = mp_of (buf_bytes (&out));
    reply_t reply;
    uint32_t count;
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    if (route != ALONE && reply.status == ZGRID_OK) {
        reader = mp_of (reply.value.bytes);
        ck_assert (mp_array (&reader, &count) && wire_next_reply (&reader, &reply) == WIRE_RECORD);
    }
    buf_clear (&records);
    buf_clear (&body);
    buf_clear (&out);
    return reply.status;
}

static unsigned
s_do (test_route_t route, op_t op, const char *key, const char *value, const char *options)
{
    rig_request_t ask = rig_words (op, key, value, options);
    return s_send (route, &ask, NULL);
}

static void
s_lock (const char *key)
{
    buf_t condition = BUF_INIT, intent = BUF_INIT, parts = BUF_INIT;
    intent_add_condition (&condition, bytes_str ("m"), bytes_str (key), 0);
    wire_add_text (&parts, "intent");
    intent_write (&intent, &(intent_t) { .parts = { 1, buf_bytes (&parts) },
                                         .conditions = { 1, buf_bytes (&condition) } });
    rig_request_t ask = rig_words (OP_PUT, "intent", NULL, "");
    ask.map = intent_map ();
    ask.value = value_bytes (buf_bytes (&intent));
    ck_assert_uint_eq (s_send (ALONE, &ask, NULL), ZGRID_OK);
    buf_clear (&condition);
    buf_clear (&parts);
    buf_clear (&intent);
}

static void
s_unlock (void)
{
    rig_request_t ask = rig_words (OP_DEL, "intent", NULL, "");
    ask.map = intent_map ();
    ck_assert_uint_eq (s_send (ALONE, &ask, NULL), ZGRID_OK);
}

static void
s_claim (const char *key, uint64_t milliseconds)
{
    rig_request_t ask = rig_words (OP_CLAIM, key, NULL, "");
    ask.value = value_int (300);
    ask.options = (options_t) { .given = OPT_px, .px = milliseconds };
    ck_assert_uint_eq (s_send (IN_EXEC, &ask, &(options_t) { .given = OPT_ticket, .ticket = 7 }), ZGRID_OK);
}

//  Unlike rig_pass, this runs no ticks, which would remove the expired entries.
static void
s_advance (uint64_t milliseconds)
{
    s_rig.moment.now += milliseconds;
    s_rig.moment.wall += milliseconds;
}

TEST_CASE ("gate", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST_LOOP (a_lock_delays_reads_writes_and_copies_to_its_key, 0, ROUTES)
{
    s_lock ("key");
    ck_assert_uint_eq (s_do (_i, OP_GET, "key", NULL, ""), ZGRID_TRYAGAIN);
    ck_assert_uint_eq (s_do (_i, OP_PUT, "key", "2", ""), ZGRID_TRYAGAIN);
    ck_assert_uint_eq (s_do (_i, OP_RENAME, "source", "key", ""), ZGRID_TRYAGAIN);
    ck_assert_uint_eq (s_do (_i, OP_GET, "source", NULL, ""), ZGRID_OK);
    s_unlock ();
    ck_assert_uint_eq (s_do (_i, OP_RENAME, "source", "key", "nx"), ZGRID_OK);
}

TEST_LOOP (a_claim_delays_writes_and_copies_to_its_key_but_no_reads, 0, ROUTES)
{
    s_claim ("key", 100);
    ck_assert_uint_eq (s_do (_i, OP_GET, "key", NULL, ""), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_do (_i, OP_PUT, "key", "2", ""), ZGRID_TRYAGAIN);
    ck_assert_uint_eq (s_do (_i, OP_COPY, "source", "key", ""), ZGRID_TRYAGAIN);
    s_advance (100);
    ck_assert_uint_eq (s_do (_i, OP_COPY, "source", "key", "nx"), ZGRID_OK);
}

TEST_LOOP (an_expired_key_or_destination_is_removed_as_expired, 0, ROUTES)
{
    rig_do (&s_rig, OP_PUT, "key", "2", "px=10");
    rig_do (&s_rig, OP_PUT, "destination", "3", "px=10");
    s_advance (10);
    ck_assert_uint_eq (s_do (_i, OP_GET, "key", NULL, ""), ZGRID_NOTFOUND);
    ck_assert_uint_eq (s_do (_i, OP_RENAME, "source", "destination", "nx"), ZGRID_OK);
    ck_assert_uint_eq (rig_stats (&s_rig).expired, 2);
    answer_t moved = rig_do (&s_rig, OP_GET, "destination", NULL, "");
    ck_assert (answer_is (&moved, "1"));
}

TEST_LOOP (a_locked_key_does_not_expire, 0, ROUTES)
{
    rig_do (&s_rig, OP_PUT, "key", "2", "px=10");
    s_lock ("key");
    s_advance (10);
    ck_assert_uint_eq (s_do (_i, OP_GET, "key", NULL, ""), ZGRID_TRYAGAIN);
    ck_assert_uint_eq (rig_stats (&s_rig).expired, 0);
    s_unlock ();
    ck_assert_uint_eq (s_do (_i, OP_GET, "key", NULL, ""), ZGRID_NOTFOUND);
}

//  A run declines with TRYAGAIN. Some of these requests lack a value, but they must fail alike on each route.
TEST (the_trait_of_an_operation_decides_on_which_routes_it_runs)
{
    for (unsigned op = 1; op < OP_LIMIT; op++) {
        if (!op_info (op)->name || op_has_trait (op, TRAIT_GUARD | TRAIT_STEP))
            continue;
        bool is_entry = op_has_trait (op, TRAIT_ENTRY);
        unsigned statuses[ROUTES] = { [IN_EXEC] = ZGRID_MALFORMED, [IN_PLACE] = ZGRID_TRYAGAIN };
        for (test_route_t route = is_entry ? ALONE : IN_EXEC; route < ROUTES; route++) {
            rig_do (&s_rig, OP_PUT, "source", "1", "");
            unsigned status = s_do (route, op, "source", "500", "");
            if (route == ALONE)
                statuses[IN_EXEC] = statuses[IN_PLACE] = status;
            else
                ck_assert_msg (status == statuses[route], "%s on route %d: %s", op_info (op)->name, route,
                               status_name ((int) status));
        }
    }
}

TEST (the_traits_of_an_operation_agree_with_each_other)
{
    const uint32_t kinds = TRAITS_IN_EXEC | TRAIT_LOCK | TRAIT_ARCHIVE | TRAIT_RECORDS;
    const uint32_t changes = TRAIT_STORES | TRAIT_EXPIRES | TRAIT_EMPTIES | TRAIT_COPIES;
    for (unsigned op = 1; op < OP_LIMIT; op++) {
        const op_info_t *info = op_info (op);
        ck_assert_msg (__builtin_popcount (info->traits & kinds) <= 1, "%s has several kinds", info->name);
        ck_assert_msg (!(info->traits & TRAITS_IN_EXEC) || info->routing == ROUTING_KEY, "%s needs a key",
                       info->name);
        ck_assert_msg (!(info->traits & changes) || (info->writes && info->traits & TRAIT_ENTRY),
                       "%s must be a write with TRAIT_ENTRY", info->name);
        ck_assert_msg ((info->traits & (TRAIT_WAITS | TRAIT_ENTRY)) != (TRAIT_WAITS | TRAIT_ENTRY),
                       "%s cannot wait inside EXEC, so it must not have TRAIT_ENTRY", info->name);
    }
}
