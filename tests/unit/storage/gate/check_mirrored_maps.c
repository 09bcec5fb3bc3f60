//  check_mirrored_maps: a mirrored map accepts its mirror, locks and kept entries, and nothing else.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/command_rig.h"
#include "lib/test.h"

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
s_do (op_t op, const char *key, const char *value, const char *options)
{
    return rig_do (&s_rig, op, key, value, options).status;
}

TEST_CASE ("mirrored_maps", .setup = s_set_up, .teardown = s_tear_down);

TEST (the_mirror_and_other_writers_take_turns)
{
    s_configure ((map_settings_t) { .mirrored = 0 });
    ck_assert_uint_eq (s_do (OP_PUT, "key", "1", "mirror"), ZGRID_TRYAGAIN);
    s_configure ((map_settings_t) { .mirrored = 1 });
    ck_assert_uint_eq (s_do (OP_PUT, "key", "1", "mirror"), ZGRID_OK);
    const op_t writes[] = { OP_PUT,  OP_DEL,  OP_INCR,    OP_EXPIRE, OP_RENAME,
                            OP_COPY, OP_TAKE, OP_REQUEUE, OP_DESTROY };
    for (size_t at = 0; at < sizeof writes / sizeof *writes; at++)
        ck_assert_uint_eq (s_do (writes[at], "key", "2", ""), ZGRID_DENIED);
    ck_assert_uint_eq (s_do (OP_COPY, "key", "key", "into=other"), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_RENAME, "key", "key", "into=other"), ZGRID_DENIED);
    s_configure ((map_settings_t) { .mirrored = 0 });
    ck_assert_uint_eq (s_do (OP_DEL, "key", nullptr, ""), ZGRID_OK);
}

TEST (a_kept_entry_cannot_replace_a_mirrored_one)
{
    s_configure ((map_settings_t) { .mirrored = 1 });
    ck_assert_uint_eq (s_do (OP_PUT, "key", "1", "mirror"), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_KEEP, "key", "2", "px=1000"), ZGRID_DENIED);
    ck_assert_uint_eq (s_do (OP_TRYLOCK, "key", nullptr, "px=1000"), ZGRID_OK);
    for (unsigned owner = 0; owner < 2; owner++)
        ck_assert_uint_eq (s_do (OP_KEEP, "worker", "here", "px=1000"), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_UNKEEP, "worker", "any", ""), ZGRID_OK);
}

TEST (a_mirrored_entry_gets_no_default_ttl)
{
    s_configure ((map_settings_t) { .mirrored = 1, .ttl = 1000 });
    ck_assert_uint_eq (s_do (OP_PUT, "key", "1", "mirror"), ZGRID_OK);
    rig_pass (&s_rig, 2000);
    ck_assert_uint_eq (s_do (OP_GET, "key", nullptr, ""), ZGRID_OK);
}

TEST (idle_timeouts_begin_at_the_promotion)
{
    s_configure ((map_settings_t) { .mirrored = 1, .idle = 5000 });
    ck_assert_uint_eq (s_do (OP_PUT, "used", "1", "mirror"), ZGRID_OK);
    ck_assert_uint_eq (s_do (OP_PUT, "unused", "1", "mirror"), ZGRID_OK);
    rig_pass (&s_rig, 20000);
    s_configure ((map_settings_t) { .idle = 5000 });
    rig_pass (&s_rig, 3000);
    ck_assert_uint_eq (s_do (OP_GET, "used", nullptr, ""), ZGRID_OK);
    rig_pass (&s_rig, 4000);
    ck_assert_uint_eq (s_do (OP_GET, "unused", nullptr, ""), ZGRID_NOTFOUND);
}

TEST (a_mirrored_map_does_not_evict)
{
    const char *const keys[] = { "a", "b", "c", "d", "e", "f" };
    s_configure ((map_settings_t) { .mirrored = 1, .max_entries = 2, .policy = MAP_POLICY_LRU });
    for (size_t at = 0; at < sizeof keys / sizeof *keys; at++)
        ck_assert_uint_eq (s_do (OP_PUT, keys[at], "1", "mirror"), ZGRID_OK);
    rig_pass (&s_rig, 2000);
    for (size_t at = 0; at < sizeof keys / sizeof *keys; at++)
        ck_assert_uint_eq (s_do (OP_GET, keys[at], nullptr, ""), ZGRID_OK);
}
