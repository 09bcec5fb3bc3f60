//  check_mode_guard: recognizes the ADMIN requests that would change a map's mode.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "router/mode_guard.h"

static view_t *s_view;

static void
s_setup (void)
{
    s_view = view_new (1);
    ck_assert (view_set_map (s_view, &(map_settings_t) { .name = "loose", .mode = MAP_AP }));
}

static void
s_teardown (void)
{
    view_destroy (&s_view);
}

//  The words are separated by single spaces.
static bool
s_is_guarded (const view_t *view, const char *words)
{
    buf_t tree = BUF_INIT;
    uint32_t count = 1;
    for (const char *at = words; *at; at++)
        count += *at == ' ';
    wire_add_array (&tree, count);
    for (const char *at = words; count--; at += strcspn (at, " ") + 1)
        wire_add_bytes (&tree, bytes_of (at, strcspn (at, " ")));
    const request_t request = { .op = OP_ADMIN, .value = { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) } };
    bool is_guarded = mode_guard_find_map (view, &request).size > 0;
    buf_clear (&tree);
    return is_guarded;
}

TEST_CASE ("mode_guard", .setup = s_setup, .teardown = s_teardown);

TEST (changes_of_mode_are_guarded)
{
    ck_assert (s_is_guarded (s_view, "map users mode ap"));
    ck_assert (s_is_guarded (s_view, "map users ttl 5 mode cp mode ap"));
    ck_assert (s_is_guarded (s_view, "map loose revert"));
    ck_assert (s_is_guarded (NULL, "map loose mode ap"));
}

TEST (other_requests_pass)
{
    ck_assert (!s_is_guarded (s_view, "map loose mode ap ttl 5"));
    ck_assert (!s_is_guarded (s_view, "map users mode ap mode cp"));
    ck_assert (!s_is_guarded (s_view, "map users revert"));
    ck_assert (!s_is_guarded (s_view, "map loose reset"));
    ck_assert (!s_is_guarded (s_view, "set name mode ap"));
    ck_assert (!s_is_guarded (s_view, "map users"));
}
