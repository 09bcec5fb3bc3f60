//  check_old_view: a view of every old level converts to the same view as today's encoder would write. The
//  directories in tests/release have views that the releases wrote themselves.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/view/view.h"
#include "data/old_formats/old_view.h"
#include "lib/test.h"
#include "protocol/wire.h"

static buf_t s_stored, s_converted;

static void
s_teardown (void)
{
    buf_clear (&s_stored);
    buf_clear (&s_converted);
}

static void
s_add_numbers (const uint64_t *numbers, size_t count)
{
    for (size_t at = 0; at < count; at++)
        wire_add_uint (&s_stored, numbers[at]);
}

#define S_ADD(...) s_add_numbers ((uint64_t[]) { __VA_ARGS__ }, sizeof (uint64_t[]) { __VA_ARGS__ } / 8)

static void
s_add_member (unsigned level, node_id_t id)
{
    wire_add_array (&s_stored, level > 1 ? 17 : 16);
    S_ADD (id);
    wire_add_text (&s_stored, "name");
    wire_add_text (&s_stored, "");
    wire_add_text (&s_stored, "host");
    S_ADD (100, 0, MEMBER_UP, 5, 3320, 3321, 3322, 0, 0, 0);
    for (unsigned list = 0; list < 2; list++) {
        wire_add_array (&s_stored, 1);
        S_ADD (4000 + list);
    }
    if (level > 1) {
        wire_add_array (&s_stored, 2);
        S_ADD (2, MEMBER_KEYS_ONLY);
    }
}

//  Member 22 is the primary and the only replica. Member 11 is the standby, where the level has one.
static void
s_add_row (unsigned level)
{
    wire_add_array (&s_stored, 4 + (level >= 3) + (level >= 4) + 2 * (level >= 5) + 3 * (level >= 6));
    S_ADD (9, 0, 0);
    if (level >= 3)
        S_ADD (1 << 1 | 1);
    if (level >= 4)
        S_ADD (1);
    if (level >= 5) {
        S_ADD (77);
        wire_add_array (&s_stored, 0);
    }
    if (level >= 6)
        S_ADD (8 << 1, 10, 20);
    S_ADD (1);
}

static void
s_store (unsigned level)
{
    wire_add_array (&s_stored, level > 1 ? 18 : 16);
    S_ADD (1234, 56, 2);
    wire_add_array (&s_stored, 1);
    S_ADD (11);
    wire_add_array (&s_stored, 0);
    S_ADD (3, 2, ON_LOST_REFUSE, 7);
    wire_add_bytes (&s_stored, bytes_str ("0123456789abcdef"));
    S_ADD (0, 0, 0);
    if (level > 1) {
        S_ADD (level);
        wire_add_array (&s_stored, 2);
        S_ADD (1);
        wire_add_text (&s_stored, "shop");
    }
    wire_add_array (&s_stored, 2);
    s_add_member (level, 11);
    s_add_member (level, 22);
    wire_add_array (&s_stored, 1);
    s_add_row (level);
    wire_add_array (&s_stored, 1);
    wire_add_array (&s_stored, level > 1 ? 10 : 9);
    wire_add_text (&s_stored, "sessions");
    S_ADD (MAP_CP, 2, 60000, 0, 0, 0, MAP_POLICY_LRU, 0);
    if (level > 1)
        wire_add_array (&s_stored, 0);
}

TEST_CASE ("old views", .teardown = s_teardown);

TEST_LOOP (a_converted_view_keeps_what_its_level_had, 1, VIEW_LEVEL_OLDEST)
{
    const char *why = "";
    s_store ((unsigned) _i);
    ck_assert_int_eq (old_view_level (buf_bytes (&s_stored)), _i);
    ck_assert (old_view_convert (buf_bytes (&s_stored), &s_converted));
    view_t *view = view_decode (buf_bytes (&s_converted), &why);
    ck_assert_msg (view, "%s", why);
    const part_t *row = view->parts;
    ck_assert (view->level == VIEW_LEVEL_OLDEST && view->cluster == 1234 && view->version == 56);
    ck_assert_str_eq (view->name, _i > 1 ? "shop" : "");
    ck_assert_int_eq (view->members[1].keys, _i > 1 ? MEMBER_KEYS_ONLY : MEMBER_KEYS_NONE);
    ck_assert (row->epoch == 9 && row->primary == 22 && row->reps_count == 1);
    ck_assert (row->standby == (_i >= 3 ? 11 : 0) && row->electable == (_i >= 3) && row->pinned == (_i >= 4));
    ck_assert (row->committed == (_i >= 5 ? 77 : 0) && row->jump.to == (_i >= 6 ? 20 : 0));
    ck_assert (view->maps_count == 1 && view->maps->ttl == 60000 && view->maps->min_sync == 2);
    buf_reset (&s_stored);
    view_encode (view, &s_stored);
    ck_assert (bytes_equal (buf_bytes (&s_stored), buf_bytes (&s_converted)));
    view_destroy (&view);
}

TEST_LOOP (a_truncated_view_is_not_converted, 1, VIEW_LEVEL_OLDEST)
{
    s_store ((unsigned) _i);
    for (size_t size = 0; size < s_stored.size; size++)
        ck_assert (!old_view_convert (bytes_of (s_stored.data, size), &s_converted));
}

TEST_LOOP (a_supported_or_later_view_is_not_converted, VIEW_LEVEL_OLDEST, VIEW_LEVEL + 2)
{
    s_store ((unsigned) _i);
    ck_assert_int_eq (old_view_level (buf_bytes (&s_stored)), _i);
    ck_assert (!old_view_convert (buf_bytes (&s_stored), &s_converted));
}
