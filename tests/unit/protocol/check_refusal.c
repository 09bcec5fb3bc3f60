//  check_refusal: the reasons of errors, on the wire and in the texts of older members.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/block.h"
#include "lib/test.h"
#include "protocol/refusal.h"

TEST_CASE ("refusal", .timeout = TEST_TIMEOUT);

static const refusal_t s_sent[] = {
#define REFUSAL(name, ...) REFUSAL_##name,
#define OLDER_REFUSAL(...)
#include "protocol/refusal.def"
#undef REFUSAL
#undef OLDER_REFUSAL
};

//  Copied from the releases, and deliberately not taken from refusal.def.
static const struct {
    unsigned status;
    refusal_t reason;
    const char *text;
} s_released[] = {
    { ZGRID_UNAVAILABLE, REFUSAL_DISK, "the disk is full, and its reserve is used up" },
    { ZGRID_UNAVAILABLE, REFUSAL_MIN_SYNC, "fewer copies in sync than the map's min_sync" },
    { ZGRID_UNAVAILABLE, REFUSAL_MIN_SYNC, "fewer replicas are in sync than the map's min_sync requires" },
    { ZGRID_UNAVAILABLE, REFUSAL_NONE, "no member is serving the partition" },
    { ZGRID_BUSY, REFUSAL_NONE, "the disk is behind" },
    { ZGRID_MAYBE, REFUSAL_ENDED_BELOW_MIN_SYNC,
      "the transaction has fewer replicas than min_sync requires" },
    { ZGRID_MAYBE, REFUSAL_NONE, "the write has fewer replicas than the map's min_sync requires" },
    { ZGRID_LOCKED, REFUSAL_CLAIMED, "another transaction has claimed a key" },
    { ZGRID_TOOBIG, REFUSAL_VALUE_MAX, "value of 9 bytes is too large; limits.value_max is 8" },
    { ZGRID_TOOBIG, REFUSAL_VALUE_MAX, "the replies together are longer than limits.value_max" },
    { ZGRID_TOOBIG, REFUSAL_COLLECTION_VALUE_MAX,
      "the command changes too much of a collection at once; split it up, or raise limits.value_max" },
    { ZGRID_TOOBIG, REFUSAL_NONE, "key of 9 bytes is too large; limits.key_max is 8" },
    { ZGRID_BADOP, REFUSAL_NEEDS_COLLECTIONS,
      "hashes, lists, sets, sorted sets and streams need format level 3; run `zgrid upgrade finish`" },
    { ZGRID_BADOP, REFUSAL_NEEDS_STRING_COMMANDS,
      "bitmaps and HyperLogLogs need format level 4; run `zgrid upgrade finish`" },
    { ZGRID_WRONGTYPE, REFUSAL_NOT_A_HYPERLOGLOG, "WRONGTYPE Key is not a valid HyperLogLog string value." },
    { ZGRID_WRONGTYPE, REFUSAL_CORRUPT_HYPERLOGLOG, "INVALIDOBJ Corrupted HLL object detected" },
    { ZGRID_MISMATCH, REFUSAL_NO_GROUP, "NOGROUP No such key 'NaN' or consumer group 'overflow'" },
    { ZGRID_MISMATCH, REFUSAL_GROUP_EXISTS, "BUSYGROUP Consumer Group name already exists" },
    { ZGRID_MISMATCH, REFUSAL_INTEGER_OVERFLOW, "increment or decrement would overflow" },
    { ZGRID_MISMATCH, REFUSAL_NOT_FINITE, "resulting score is not a number (NaN)" },
    { ZGRID_TRYAGAIN, REFUSAL_AWAITS_QUORUM, "this member is waiting for a quorum: b, c" },
    { ZGRID_TRYAGAIN, REFUSAL_STARTING, "this member is replaying its data directory" },
    { ZGRID_CLUSTER_MISMATCH, REFUSAL_FORGOTTEN_BY_0_1,
      "CLUSTER_MISMATCH: the cluster has forgotten this node" },
    { ZGRID_MALFORMED, REFUSAL_NO_DELAY_IN_0_3, "the required option delay is not supported by this server" },
    { ZGRID_MALFORMED, REFUSAL_NO_KEEP_NX_IN_0_6, "KEEP cannot use the option nx" },
    { ZGRID_MALFORMED, REFUSAL_NONE, "DEL cannot use the option nx" },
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
    ck_assert_int_eq (reason, _i + 1);
    ck_assert_int_eq (s_reason_after_sending (status, refusal_meta (status, reason, NULL)), reason);
    ck_assert_int_eq (s_reason_after_sending (status, refusal_meta (status, reason, "the disk NaN")), reason);
}

TEST_LOOP (a_released_text_is_translated, 0, sizeof s_released / sizeof s_released[0])
{
    meta_t meta = { .given = META_error, .error = bytes_str (s_released[_i].text) };
    ck_assert_int_eq (s_reason_after_sending (s_released[_i].status, meta), s_released[_i].reason);
    ck_assert_int_eq (s_reason_after_sending (ZGRID_TIMEOUT, meta), REFUSAL_NONE);
}

TEST (a_claim_has_the_flag_of_release_0_6_and_the_text_of_release_0_5)
{
    meta_t meta = refusal_meta (ZGRID_LOCKED, REFUSAL_CLAIMED, refusal_text (REFUSAL_CLAIMED));
    ck_assert (meta.given & META_claimed);
    ck_assert (bytes_is (meta.error, "another transaction has claimed a key"));
    ck_assert_int_eq (s_reason_after_sending (ZGRID_LOCKED, (meta_t) { .given = META_claimed }),
                      REFUSAL_CLAIMED);
    ck_assert_int_eq (s_reason_after_sending (ZGRID_LOCKED, (meta_t) { .given = 0 }), REFUSAL_NONE);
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

TEST (a_reason_that_only_older_releases_have_is_not_sent)
{
    ck_assert_uint_eq (refusal_meta (ZGRID_MALFORMED, REFUSAL_NO_DELAY_IN_0_3, "old").given, META_error);
}
