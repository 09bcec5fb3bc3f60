//  check_result_template: a template gives the original result or none, whatever the replica holds.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "data/partition/result_template.h"

static buf_t s_encoded, s_result;

static bytes_t
s_lookup (void *stored, bytes_t map, bytes_t key)
{
    return bytes_is (map, "map") && bytes_is (key, "key") ? *(bytes_t *) stored : bytes_of (NULL, 0);
}

static bool
s_expand (size_t size, const char *stored)
{
    bytes_t value = bytes_str (stored);
    buf_reset (&s_result);
    return result_template_expand (bytes_of (s_encoded.data, size), s_lookup, &value, &s_result);
}

static void
s_setup (void)
{
    result_template_begin (&s_encoded);
    result_template_add_bytes (&s_encoded, bytes_str ("head "));
    result_template_add_value (&s_encoded, bytes_str ("map"), bytes_str ("key"), bytes_str ("value"));
    result_template_add_bytes (&s_encoded, bytes_str (" tail"));
}

static void
s_teardown (void)
{
    buf_clear (&s_encoded);
    buf_clear (&s_result);
}

TEST_CASE ("result_template", .setup = s_setup, .teardown = s_teardown);

TEST (the_stored_value_is_inserted)
{
    ck_assert (result_is_template (buf_bytes (&s_encoded)));
    ck_assert (s_expand (s_encoded.size, "value"));
    ck_assert (bytes_is (buf_bytes (&s_result), "head value tail"));
}

TEST (another_value_is_rejected)
{
    ck_assert (!s_expand (s_encoded.size, "VALUE"));
    ck_assert (!s_expand (s_encoded.size, ""));
}

TEST (a_template_can_only_end_between_pieces)
{
    unsigned accepted = 0;
    for (size_t size = 1; size < s_encoded.size; size++)
        accepted += s_expand (size, "value");
    ck_assert_uint_eq (accepted, 3);
}
