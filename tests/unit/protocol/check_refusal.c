//  check_refusal: the reasons of errors on the wire.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/block.h"
#include "lib/test.h"
#include "protocol/refusal.h"

TEST_CASE ("refusal", .timeout = TEST_TIMEOUT);

static const refusal_t s_sent[] = {
#define REFUSAL(name, ...) REFUSAL_##name,
#include "protocol/refusal.def"
#undef REFUSAL
};

static refusal_t
s_reason_after_sending (unsigned status, meta_t meta)
{
    buf_t out = BUF_INIT;
    reply_t reply;
    wire_reply (&out, 1, status, value_nil (), 0, &meta);
    mp_reader_t reader = mp_of (buf_bytes (&out));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    refusal_t reason = refusal_of (&reply);
    ck_assert (!refusal_status (reason) || refusal_is (&reply, reason));
    buf_clear (&out);
    return reason;
}

TEST (a_refusal_has_these_bytes)
{
    buf_t out = BUF_INIT;
    refusal_reply (&out, 2, ZGRID_TOOBIG, REFUSAL_VALUE_MAX, "no");
    bytes_t expected = block_hex ("95 02 12 c0 00 82 a5 6572726f72 a2 6e6f a7 7265667573616c 06");
    ck_assert (bytes_equal (buf_bytes (&out), expected));
    block_free (expected);
    buf_clear (&out);
}

TEST_LOOP (a_reason_arrives_whatever_the_text_says, 0, sizeof s_sent / sizeof s_sent[0])
{
    refusal_t reason = s_sent[_i];
    unsigned status = refusal_status (reason);
    ck_assert (_i == 0 || reason > s_sent[_i - 1]);
    ck_assert_int_eq (s_reason_after_sending (status, refusal_meta (status, reason, NULL)), reason);
    ck_assert_int_eq (s_reason_after_sending (status, refusal_meta (status, reason, "the disk NaN")), reason);
}

TEST (a_text_alone_is_no_reason)
{
    meta_t meta = { .given = META_error, .error = bytes_str (refusal_text (REFUSAL_CLAIMED)) };
    ck_assert_int_eq (s_reason_after_sending (ZGRID_LOCKED, meta), REFUSAL_NONE);
}

TEST (a_claim_also_has_the_documented_flag)
{
    ck_assert (refusal_meta (ZGRID_LOCKED, REFUSAL_CLAIMED, NULL).given & META_claimed);
}

TEST (a_reason_counts_only_with_its_status)
{
    ck_assert_uint_eq (refusal_meta (ZGRID_TIMEOUT, REFUSAL_DISK, "late").given, META_error);
    meta_t meta = refusal_meta (ZGRID_UNAVAILABLE, REFUSAL_DISK, "the disk is full");
    ck_assert_int_eq (s_reason_after_sending (ZGRID_TIMEOUT, meta), REFUSAL_NONE);
    ck_assert_int_eq (s_reason_after_sending (ZGRID_OK, meta), REFUSAL_NONE);
}

TEST (a_reason_of_a_newer_release_is_passed_on)
{
    meta_t meta = refusal_meta (ZGRID_UNAVAILABLE, 200, "the disk is on fire");
    ck_assert_int_eq (s_reason_after_sending (ZGRID_UNAVAILABLE, meta), 200);
}

TEST (a_number_that_is_too_large_is_no_reason)
{
    bytes_t encoded = block_hex ("81 a7 7265667573616c cd 0101");
    meta_t meta;
    ck_assert (meta_decode (encoded, &meta));
    ck_assert_int_eq (refusal_from_meta (ZGRID_UNAVAILABLE, &meta), REFUSAL_NONE);
    block_free (encoded);
}
