//  check_queue_mark: a map's default TTL, idle timeout and eviction spare queues, leases, locks and leaders.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "lib/command_rig.h"
#include "lib/test.h"
#include "storage/companions/job_lease.h"
#include "storage/limits/storage_maps.h"

#define S_TTL 4000

typedef struct {
    char text[LEASE_RECEIPT_DIGITS + 1];
} s_receipt_t;

static rig_t s_rig;
static lease_t s_lease;
static view_t *s_view;

static void
s_configure (map_settings_t map)
{
    map.name[0] = 'm';
    map.min_sync = 1;
    ck_assert (view_set_map (s_view, &map));
    s_view->version++;
    ck_assert (storage_set_view (s_rig.storage[0], s_view, s_rig.moment.now));
}

static void
s_set_up (void)
{
    const member_t member = { .id = 1, .weight = 100, .actors = 1, .generation = 1 };
    rig_open (&s_rig, 1, 1);
    lease_set (&s_lease, LEASE_FOREVER, 1);
    storage_join (s_rig.storage[0], 1, &s_lease, &(storage_port_t) { .arg = NULL });
    s_view = view_new (1);
    ck_assert (s_view && view_add_member (s_view, &member));
    s_view->cluster = 7;
    s_view->parts[0] = (part_t) { .epoch = 1, .primary = 1, .reps_count = 1, .reps = { 1 } };
}

static void
s_tear_down (void)
{
    rig_verify (&s_rig);
    rig_close (&s_rig);
    view_destroy (&s_view);
}

static unsigned
s_update (const char *command, const char *key, const char *element)
{
    buf_t words = BUF_INIT;
    wire_add_array (&words, 2);
    wire_add_text (&words, command);
    wire_add_text (&words, element);
    rig_request_t request = rig_words (OP_UPDATE, key, NULL, "queue");
    request.value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    unsigned status = rig_ask (&s_rig, &request).status;
    buf_clear (&words);
    return status;
}

static void
s_push (const char *key, const char *job)
{
    ck_assert_uint_eq (s_update ("RPUSH", key, job), ZGRID_OK);
}

static s_receipt_t
s_take (const char *key, const char *options)
{
    s_receipt_t receipt = { "" };
    answer_t answer = rig_do (&s_rig, OP_TAKE, key, NULL, options);
    ck_assert_uint_eq (answer.status, ZGRID_OK);
    memcpy (receipt.text, answer_text (answer) + 1, LEASE_RECEIPT_DIGITS);
    return receipt;
}

//  Returns -1 for a key without a TTL, and -2 for a missing key.
static int64_t
s_ttl (const char *key)
{
    answer_t answer = rig_do (&s_rig, OP_TTL, key, NULL, "");
    return answer.status == ZGRID_OK ? answer.value.integer : -2;
}

TEST_CASE ("queue_mark", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (only_a_native_push_or_take_escapes_the_default_ttl)
{
    s_configure ((map_settings_t) { .ttl = S_TTL });
    s_push ("pushed", "a");
    RIG_EXPECT (&s_rig, "2", "RPUSH taken a b");
    RIG_EXPECT (&s_rig, "2", "RPUSH popped a b");
    RIG_EXPECT (&s_rig, "1", "RPUSH joined a");
    s_take ("taken", "");
    s_take ("popped", "plain");
    s_push ("joined", "b");
    ck_assert_int_eq (s_ttl ("popped"), S_TTL);
    rig_pass (&s_rig, 2 * (uint64_t) S_TTL);
    RIG_EXPECT (&s_rig, "2", "RPUSH pushed b");
    ck_assert_int_eq (s_ttl ("pushed"), -1);
    ck_assert_int_eq (s_ttl ("taken"), -1);
    ck_assert_int_eq (s_ttl ("joined"), -1);
    ck_assert_int_eq (s_ttl ("popped"), -2);
}

TEST (an_explicit_ttl_applies_whether_it_is_set_before_or_after_the_mark)
{
    s_configure ((map_settings_t) { .ttl = S_TTL });
    RIG_EXPECT (&s_rig, "3", "RPUSH before a b*3000 c");
    s_push ("after", "a");
    rig_do (&s_rig, OP_PEXPIRE, "before", "700", "");
    rig_do (&s_rig, OP_PEXPIRE, "after", "900", "");
    s_take ("before", "");
    s_push ("after", "b");
    RIG_EXPECT (&s_rig, "c", "LINDEX before 1");
    ck_assert_int_eq (s_ttl ("before"), 700);
    ck_assert_int_eq (s_ttl ("after"), 900);
    rig_pass (&s_rig, 1000);
    ck_assert_int_eq (s_ttl ("after"), -2);
}

TEST (a_queue_keeps_its_mark_while_all_its_jobs_are_leased)
{
    s_configure ((map_settings_t) { .ttl = S_TTL });
    s_push ("q", "a");
    s_receipt_t receipt = s_take ("q", "px=1000");
    ck_assert_int_eq (s_ttl ("q"), -2);
    ck_assert_uint_eq (rig_do (&s_rig, OP_ACK, "q", receipt.text, "px=60000").status, ZGRID_OK);
    rig_pass (&s_rig, 59000);
    RIG_EXPECT (&s_rig, "1", "RPUSH q b");
    RIG_EXPECT (&s_rig, "1", "RPUSH other b");
    ck_assert_int_eq (s_ttl ("q"), -1);
    ck_assert_int_eq (s_ttl ("other"), S_TTL);
    s_take ("q", "plain px=1000");
    rig_pass (&s_rig, 20000);
    RIG_EXPECT (&s_rig, "2", "LLEN q");
    ck_assert_uint_eq (rig_companion_entries (&s_rig), 0);
    RIG_EXPECT (&s_rig, "OK", "LTRIM q 1 0");
    RIG_EXPECT (&s_rig, "1", "RPUSH q c");
    ck_assert_int_eq (s_ttl ("q"), S_TTL);
}

TEST (the_mark_follows_a_rename_and_a_copy)
{
    s_configure ((map_settings_t) { .idle = 1000 });
    s_push ("q", "a");
    RIG_EXPECT (&s_rig, "2", "RPUSH q b*5000");
    ck_assert_uint_eq (rig_do (&s_rig, OP_COPY, "q", "copy", "").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_RENAME, "q", "renamed", "").status, ZGRID_OK);
    rig_pass (&s_rig, 10000);
    RIG_EXPECT (&s_rig, "2", "LLEN copy");
    RIG_EXPECT (&s_rig, "2", "LLEN renamed");
}

TEST_LOOP (idleness_and_eviction_remove_only_cached_data, 0, 3)
{
    const map_settings_t settings[] = { { .idle = 1000 },
                                        { .max_entries = 20, .policy = MAP_POLICY_LRU },
                                        { .max_entries = 20, .policy = MAP_POLICY_S3FIFO } };
    char text[40];
    s_configure (settings[_i]);
    s_push ("q", "a");
    s_push ("q", "b");
    s_receipt_t receipt = s_take ("q", "px=600000");
    RIG_EXPECT (&s_rig, "1", "RPUSH list a");
    int64_t token = rig_do (&s_rig, OP_TRYLOCK, "boss", NULL, "px=600000").value.integer;
    (void) snprintf (text, sizeof text, "%" PRId64 " ann", token);
    rig_do (&s_rig, OP_PUT, "boss", text, "px=600000");
    rig_do (&s_rig, OP_TRYLOCK, "locked", NULL, "px=600000");
    rig_do (&s_rig, OP_PUT, "locked", "1 cached value", "px=600000");
    for (int at = 0; at < 1000; at++) {
        (void) snprintf (text, sizeof text, "key%d", at);
        ck_assert_uint_eq (rig_do (&s_rig, OP_PUT, text, "v", "").status, ZGRID_OK);
        rig_pass (&s_rig, 10);
    }
    ck_assert_int_eq (s_ttl ("list"), -2);
    ck_assert_int_eq (s_ttl ("locked"), -2);
    ck_assert_int_gt (s_ttl ("boss"), 0);
    RIG_EXPECT (&s_rig, "[b]", "LRANGE q 0 -1");
    ck_assert_uint_eq (rig_do (&s_rig, OP_ACK, "q", receipt.text, "").status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&s_rig, OP_TRYLOCK, "locked", NULL, "px=1").status, ZGRID_LOCKED);
}

TEST_LOOP (eviction_spares_the_state_of_a_mirror, MAP_POLICY_LRU, MAP_POLICY_S3FIFO + 1)
{
    rig_t rig;
    storage_config_t config = rig_config (1, 1);
    config.entries_limit = 20;
    config.policy = (map_policy_t) _i;
    rig_open_with (&rig, &config, NULL);
    rig_request_t request = rig_words (OP_PUT, "job", "leased", "");
    request.map = bytes_str (WIRE_MIRROR_MAP);
    ck_assert_uint_eq (rig_ask (&rig, &request).status, ZGRID_OK);
    for (int at = 0; at < 1000; at++) {
        char key[16];
        (void) snprintf (key, sizeof key, "key%d", at);
        ck_assert_uint_eq (rig_do (&rig, OP_PUT, key, "v", "").status, ZGRID_OK);
        rig_pass (&rig, 10);
    }
    request = rig_words (OP_GET, "job", NULL, "");
    request.map = bytes_str (WIRE_MIRROR_MAP);
    ck_assert_uint_eq (rig_ask (&rig, &request).status, ZGRID_OK);
    ck_assert_uint_eq (rig_do (&rig, OP_GET, "key0", NULL, "").status, ZGRID_NOTFOUND);
    rig_close (&rig);
}

TEST (a_cache_that_is_full_of_queues_rejects_a_push)
{
    s_configure ((map_settings_t) { .max_entries = 2, .policy = MAP_POLICY_LRU });
    s_push ("a", "job");
    s_push ("b", "job");
    ck_assert_uint_eq (s_update ("RPUSH", "c", "job"), ZGRID_NOMEM);
    RIG_EXPECT (&s_rig, "1", "LLEN a");
}

TEST (the_option_is_rejected_for_other_types)
{
    s_configure ((map_settings_t) { .ttl = 0 });
    ck_assert_uint_eq (s_update ("SADD", "set", "a"), ZGRID_MALFORMED);
}

TEST (a_table_estimates_the_bytes_of_its_queues)
{
    s_configure ((map_settings_t) { .ttl = 0 });
    s_push ("q", "a");
    for (int at = 0; at < 3000; at++) {
        rig_command (&s_rig, "RPUSH q j*200");
        rig_command (&s_rig, "RPUSH list j*200");
    }
    const store_t *store = map_store (map_find (s_rig.storage[0], bytes_str ("m")), 0);
    ck_assert_uint_gt (store->queue_bytes, 550000);
    ck_assert_uint_lt (store->queue_bytes, 700000);
    rig_do (&s_rig, OP_DEL, "q", NULL, "");
    ck_assert_uint_eq (store->queue_bytes, 0);
}

//  Leaves the list as a script would have stored it.
static void
s_clear_ttl_flags (const char *key)
{
    storage_t *storage = s_rig.storage[0];
    const entry_t *entry = map_find_entry (storage, storage->partitions, bytes_str ("m"), bytes_str (key));
    uint8_t *head = (uint8_t *) (uintptr_t) entry_value (entry).data;
    head[HEAD_FLAGS] &= (uint8_t) ~(HEAD_EXPLICIT_TTL | HEAD_DEFAULT_TTL);
}

TEST (a_ttl_of_unknown_origin_is_kept_unless_it_could_be_the_default)
{
    s_configure ((map_settings_t) { .ttl = S_TTL });
    RIG_EXPECT (&s_rig, "2", "RPUSH default a b");
    RIG_EXPECT (&s_rig, "2", "RPUSH longer a b");
    RIG_EXPECT (&s_rig, "2", "RPUSH shorter a b");
    rig_do (&s_rig, OP_PEXPIRE, "longer", "600000", "");
    rig_do (&s_rig, OP_PEXPIRE, "shorter", "700", "");
    s_clear_ttl_flags ("default");
    s_clear_ttl_flags ("longer");
    s_clear_ttl_flags ("shorter");
    s_take ("default", "");
    s_take ("longer", "");
    s_push ("longer", "c");
    ck_assert_int_eq (s_ttl ("default"), -1);
    ck_assert_int_eq (s_ttl ("longer"), 600000);
    s_configure ((map_settings_t) { .ttl = 0 });
    s_push ("shorter", "c");
    ck_assert_int_eq (s_ttl ("shorter"), 700);
}

TEST (a_default_ttl_is_dropped_even_if_the_map_no_longer_has_it)
{
    s_configure ((map_settings_t) { .ttl = S_TTL });
    RIG_EXPECT (&s_rig, "2", "RPUSH q a b");
    s_configure ((map_settings_t) { .ttl = 0 });
    s_take ("q", "");
    ck_assert_int_eq (s_ttl ("q"), -1);
}
