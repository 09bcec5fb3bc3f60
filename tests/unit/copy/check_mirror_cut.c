//  check_mirror_cut: a choice grows until it divides no transaction, and no further.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/transfer/copy/mirror_cut.h"
#include "lib/test.h"

static const hash_secret_t s_secret;

static void
s_add (mirror_cut_t *cut, uint32_t map, const char *key, uint64_t version, uint64_t commit)
{
    const mirror_change_t change = { .change = { .key = { key, strlen (key) }, .version = version },
                                     .map = map,
                                     .commit = commit };
    ck_assert (mirror_cut_add (cut, &change));
}

static bool
s_end_round (mirror_cut_t *cut, const char *expected)
{
    char chosen[16] = "";
    bool is_whole;
    ck_assert (mirror_cut_end_round (cut, &is_whole));
    for (uint32_t at = 0; at < cut->count; at++)
        chosen[at] = cut->changes[at]->is_chosen ? '+' : '-';
    ck_assert_str_eq (chosen, expected);
    mirror_cut_begin_round (cut);
    return is_whole;
}

static mirror_cut_t
s_begin (void)
{
    mirror_cut_t cut = { .secret = &s_secret };
    s_add (&cut, 0, "a", 10, 1);
    mirror_cut_choose_all (&cut);
    mirror_cut_begin_round (&cut);
    return cut;
}

TEST (later_changes_do_not_delay_the_choice)
{
    mirror_cut_t cut = s_begin ();
    s_add (&cut, 0, "a", 11, 2);
    s_add (&cut, 1, "a", 5, 3);
    ck_assert (s_end_round (&cut, "+--"));
    mirror_cut_remove_chosen (&cut);
    ck_assert (cut.count == 2 && cut.changes[0]->change.version == 11);
    mirror_cut_clear (&cut);
}

TEST (a_part_in_another_map_brings_the_earlier_transactions_of_its_key)
{
    mirror_cut_t cut = s_begin ();
    s_add (&cut, 1, "b", 20, 2);
    s_add (&cut, 1, "c", 7, 2);
    s_add (&cut, 1, "b", 21, 1);
    s_add (&cut, 1, "b", 22, 3);
    ck_assert (!s_end_round (&cut, "++++-"));
    s_add (&cut, 2, "d", 3, 2);
    ck_assert (!s_end_round (&cut, "++++-+"));
    ck_assert (s_end_round (&cut, "++++-+"));
    mirror_cut_clear (&cut);
}

TEST (a_read_brings_the_transactions_that_it_has_seen)
{
    mirror_cut_t cut = s_begin ();
    mirror_cut_require (&cut, 0, bytes_str ("a"), 11);
    s_add (&cut, 1, "b", 4, 2);
    s_add (&cut, 0, "a", 11, 2);
    s_add (&cut, 0, "a", 12, 3);
    ck_assert (!s_end_round (&cut, "+++-"));
    ck_assert (s_end_round (&cut, "+++-"));
    mirror_cut_clear (&cut);
}

TEST (a_requirement_lasts_for_one_round)
{
    mirror_cut_t cut = s_begin ();
    mirror_cut_require (&cut, 0, bytes_str ("a"), UINT64_MAX);
    s_add (&cut, 0, "a", 11, 2);
    ck_assert (!s_end_round (&cut, "++"));
    s_add (&cut, 0, "a", 12, 3);
    ck_assert (s_end_round (&cut, "++-"));
    mirror_cut_clear (&cut);
}
