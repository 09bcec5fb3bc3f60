//  check_origin: building, splitting and validating origins.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "protocol/origin.h"

TEST_CASE ("origin", .timeout = TEST_TIMEOUT);

TEST (an_origin_splits_into_its_user_and_address)
{
    origin_room_t room;
    bytes_t origin = origin_make (bytes_str ("ann"), bytes_str ("::1"), &room);
    ck_assert (bytes_is (origin_user (origin), "ann") && bytes_is (origin_address (origin), "::1"));
    origin = origin_make (bytes_str (""), bytes_str ("local"), &room);
    ck_assert (origin_user (origin).size == 0 && bytes_is (origin_address (origin), "local"));
    ck_assert_uint_eq (origin_address (bytes_of (NULL, 0)).size, 0);
}

TEST (an_origin_is_short_and_printable)
{
    origin_room_t room;
    uint8_t text[ORIGIN_MAX + 1];
    memset (text, 'a', sizeof text);
    ck_assert (!origin_is_valid (bytes_of (text, sizeof text)) && !origin_is_valid (bytes_str ("a\n")));
    ck_assert (origin_is_valid (origin_make (bytes_str ("a\n"), bytes_of (text, sizeof text), &room)));
}
