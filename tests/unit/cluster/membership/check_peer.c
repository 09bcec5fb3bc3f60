//  check_peer: the bytes of every message between nodes, and which variations of them are accepted. Members
//  of the previous release read these bytes, so they must never change.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/membership/peer.h"
#include "lib/test.h"

#define RAW(text)                                                                                            \
    {                                                                                                        \
        (const uint8_t *) (text), sizeof (text) - 1                                                          \
    }
#define SAMPLE(name, expected, ...)                                                                          \
    {                                                                                                        \
        { PEER_##name, .as_##name = { __VA_ARGS__ } }, RAW (expected)                                        \
    }
#define ROW .partition = 1, .epoch = 2
#define BALLOT .ballot = { .counter = 1, .node = 2 }
#define CANDIDACY BALLOT, .accepted = { .counter = 3, .node = 4 }, .version = 5
#define MEETING .partitions = 1, .member = RAW ("m"), .known_version = 2, .promise = 3, .others = RAW ("\x90")
#define IDENTITY .level = 4, .release = RAW ("r"), .name = RAW ("n"), .keys = 5
#define BEAT .generation = 1, .sent_at = 2, .known_version = 3, .deaf = 4, .echo = 5
#define BEAT_ACK .sent_at = 1, .cfg = 2, .coordinator = 3, .clock = 4

typedef struct {
    peer_message_t message;
    bytes_t expected;
} sample_t;

static const sample_t s_samples[] = {
    SAMPLE (MEET, "\x96\x01\1\xc4\1m\2\3\x90", MEETING),
    SAMPLE (MEET_ANSWER, "\x96\x02\1\xc4\1m\2\3\x90", MEETING),
    SAMPLE (MEET, "\x9a\x01\1\xc4\1m\2\3\x90\4\xa1r\xa1n\5", MEETING, .has_identity = true,
            .identity = { IDENTITY }),
    SAMPLE (MEET_ANSWER, "\x9a\x02\1\xc4\1m\2\3\x90\4\xa1r\xa1n\5", MEETING, .has_identity = true,
            .identity = { IDENTITY }),
    SAMPLE (REFUSED, "\x92\x03\xa1w", .why = RAW ("w")),
    SAMPLE (REFUSED, "\x93\x03\xa1w\xa1p", .why = RAW ("w"), .has_endpoint = true, .endpoint = RAW ("p")),
    SAMPLE (ABOUT, "\x96\x04\1\4\xa1r\xa1n\5", .asks = 1, .identity = { IDENTITY }),
    SAMPLE (OFFER_PLEASE, "\x93\x05\1\2", ROW),
    SAMPLE (OFFER, "\x94\x06\1\2\3", ROW, .node = 3),
    SAMPLE (LINK_DOWN, "\x94\x07\1\2\3", ROW, .node = 3),
    SAMPLE (DROP_REPLICA, "\x94\x09\1\2\3", ROW, .node = 3),
    SAMPLE (COMMIT_ALONE, "\x94\x13\1\2\3", ROW, .node = 3),
    SAMPLE (RECONF, "\x94\x16\1\2\3", ROW, .node = 3),
    SAMPLE (JOIN, "\x94\x17\1\2\3", ROW, .node = 3),
    SAMPLE (HANDOVER, "\x94\x18\1\2\3", ROW, .node = 3),
    SAMPLE (DROP_LEARNER, "\x94\x19\1\2\3", ROW, .node = 3),
    SAMPLE (HANDOVER_PLEASE, "\x94\x1a\1\2\3", ROW, .node = 3),
    SAMPLE (MISSING, "\x92\x08\xc4\1n", .nodes = RAW ("n")),
    SAMPLE (PREVOTE, "\x96\x0a\1\2\3\4\5", CANDIDACY),
    SAMPLE (REQ_VOTE, "\x96\x0c\1\2\3\4\5", CANDIDACY),
    SAMPLE (PREVOTE_ANSWER, "\x93\x0b\1\2", .counter = 1, .node = 2),
    SAMPLE (VOTE, "\x93\x0d\1\2", .counter = 1, .node = 2),
    SAMPLE (NACK, "\x93\x10\1\2", .counter = 1, .node = 2),
    SAMPLE (ACCEPT, "\x95\x0e\1\2\3\xc4\1v", BALLOT, .version = 3, .view = RAW ("v")),
    SAMPLE (ACCEPT_DELTA, "\x96\x23\1\2\3\4\x90", BALLOT, .version = 3, .digest = 4, .deltas = RAW ("\x90")),
    SAMPLE (ACCEPTED, "\x94\x0f\1\2\3", BALLOT, .version = 3),
    SAMPLE (ACCEPT_WHOLE, "\x94\x24\1\2\3", BALLOT, .version = 3),
    SAMPLE (PUBLISH, "\x93\x11\1\xc4\1v", .version = 1, .view = RAW ("v")),
    SAMPLE (PUBLISH_DELTA, "\x94\x25\1\2\x90", .version = 1, .digest = 2, .deltas = RAW ("\x90")),
    SAMPLE (FETCH, "\x92\x12\xcd\1\x2c", .version = 300),
    SAMPLE (HB, "\x96\x14\1\2\3\4\5", BEAT),
    SAMPLE (HB, "\x97\x14\1\2\3\4\5\xc4\1x", BEAT, .has_doubts = true, .doubts = RAW ("x")),
    SAMPLE (HB, "\x98\x14\1\2\3\4\5\xc4\1x\1", BEAT, .has_doubts = true, .doubts = RAW ("x"),
            .has_restarted = true, .restarted = 1),
    SAMPLE (HB_ACK, "\x96\x15\1\2\3\4\5", BEAT_ACK, .wall_clock = 5),
    SAMPLE (HB_ACK, "\x97\x15\1\2\3\4\5\1", BEAT_ACK, .wall_clock = 5, .has_distrust = true, .distrusts = 1),
    SAMPLE (ADMIN, "\x93\x1b\1\x91\xa1w", .number = 1, .words = RAW ("\x91\xa1w")),
    SAMPLE (ADMIN_ANSWER, "\x94\x1c\1\2\xa1t", .number = 1, .status = 2, .text = RAW ("t")),
    SAMPLE (SWIM_PING, "\x93\x1e\1\x90", .number = 1, .updates = RAW ("\x90")),
    SAMPLE (SWIM_ACK, "\x93\x1f\1\x90", .number = 1, .updates = RAW ("\x90")),
    SAMPLE (SWIM_NACK, "\x93\x21\1\x90", .number = 1, .updates = RAW ("\x90")),
    SAMPLE (SWIM_PING_REQ, "\x94\x20\1\2\x90", .number = 1, .target = 2, .updates = RAW ("\x90")),
    SAMPLE (REPORT_PLEASE, "\x91\x26", .has_more = false),
    SAMPLE (APPLIED, "\x93\x3b\1\2", .version = 1, .awaited = 2),
    SAMPLE (SIZES, "\x92\x1d\xc4\1x", .report = RAW ("x")),
    SAMPLE (EVICT, "\x94\x3a\1\2\3", .partition = 1, .epoch = 2, .keep = 3),
    SAMPLE (EVICT, "\x95\x3a\1\2\3\4", .partition = 1, .epoch = 2, .keep = 3, .has_entries = true,
            .entries = 4),
    SAMPLE (REPORT, "\x92\x27\xc4\1x", .alarms = RAW ("x")),
    SAMPLE (REPORT, "\x96\x27\xc4\1x\1\2\3\xc4\1y", .alarms = RAW ("x"), .has_state = true, .leased = 1,
            .generation = 2, .known_version = 3, .doubts = RAW ("y")),
    SAMPLE (SETTINGS, "\x9a\x50\1\2\3\4\5\6\7\1\xc4\1r", .starts = 1, .serial = 2, .lease = 3, .detection = 4,
            .return_wait = 5, .slow_wait = 6, .ap_grace = 7, .policy = 1,
            .report = { (const uint8_t *) "r", 1 }),
    SAMPLE (STOPPING, "\x93\x51\2\1", .starts = 2, .coordinates = 1),
    SAMPLE (FINGERPRINTS, "\x9d\x52\1\2\3\4\1\xc4\1b\xc4\1h\xc4\1f\4\5\6\7", ROW, .number = 3, .commit = 4,
            .is_last = 1, .batch = RAW ("b"), .holders = RAW ("h"), .fences = RAW ("f"), .last = 4,
            .tenure = 5, .jumped_from = 6, .jumped_to = 7),
    SAMPLE (FINGERPRINTS_ACK, "\x95\x53\1\2\3\1", ROW, .number = 3, .verdict = 1),
    SAMPLE (WAITS, "\x95\x35\1\2\3\4", .node = 1, .cause = 2, .usual = 3, .peak = 4),
    SAMPLE (NEW_EPOCH, "\x96\x28\1\2\3\4\5", ROW, .tenure = 3, .tenure_start = 4, .commit = 5),
    SAMPLE (NEW_EPOCH_ACK, "\x94\x29\1\2\3", ROW, .last = 3),
    SAMPLE (REPL, "\x98\x2a\1\2\3\4\5\6\xc4\1x", ROW, .snapshot = 3, .first = 4, .count = 5, .commit = 6,
            .entries = RAW ("x")),
    SAMPLE (REPL_PART, "\x99\x2b\1\2\3\4\5\6\7\xc4\1x", ROW, .snapshot = 3, .seq = 4, .offset = 5, .total = 6,
            .commit = 7, .bytes = RAW ("x")),
    SAMPLE (REPL_PART, "\x9d\x2b\1\2\3\4\5\6\7\xc4\0\xc4\1i\xc4\1k\x08\x09", ROW, .snapshot = 3, .seq = 4,
            .offset = 5, .total = 6, .commit = 7, .is_reference = true, .intent = RAW ("i"), .key = RAW ("k"),
            .size = 8, .checksum = 9),
    SAMPLE (REPL_ACK, "\x97\x2c\1\2\3\4\5\6", ROW, .snapshot = 3, .last = 4, .bytes = 5, .commit = 6),
    SAMPLE (SNAP_BEGIN, "\x98\x2d\1\2\3\4\5\6\7", ROW, .snapshot = 3, .base = 4, .tenure = 5, .first = 6,
            .compares = 7),
    SAMPLE (SNAP_BEGIN_ACK, "\x95\x2e\1\2\3\4", ROW, .snapshot = 3, .credit = 4),
    SAMPLE (SNAP_BEGIN_ACK, "\x98\x2e\1\2\3\4\5\6\7", ROW, .snapshot = 3, .credit = 4, .next = 5, .since = 6,
            .ranges = 7, .has_next = true),
    SAMPLE (SNAP_CHUNK, "\x97\x2f\1\2\3\4\5\xc6\0\0\0\1x", ROW, .snapshot = 3, .index = 4, .flags = 5,
            .entries = RAW ("x")),
    SAMPLE (SNAP_ACK, "\x97\x30\1\2\3\4\5\6", ROW, .snapshot = 3, .index = 4, .status = 5, .credit = 6),
    SAMPLE (SNAP_ACK, "\x98\x30\1\2\3\4\5\6\xc4\1x", ROW, .snapshot = 3, .index = 4, .status = 5, .credit = 6,
            .has_differ = true, .differ = RAW ("x")),
    SAMPLE (DECLINE, "\x94\x31\1\2\3", ROW, .status = 3),
    SAMPLE (COMPARE, "\x98\x40\1\2\3\4\5\6\0", ROW, .end = { 3, 4, 5, 6, 0 }),
    SAMPLE (COMPARE_ACK, "\x98\x41\1\2\3\4\5\6\1", ROW, .end = { 3, 4, 5, 6, 1 }),
    SAMPLE (FORK, "\x94\x42\1\2\3", ROW, .node = 3),
    SAMPLE (TAKE_OVER, "\x98\x43\1\2\3\4\5\6\0", ROW, .end = { 3, 4, 5, 6, 0 }),
    SAMPLE (CLAIM, "\x94\x49\1\2\3", ROW, .node = 3),
    SAMPLE (EXTEND, "\x94\x4d\1\2\3", ROW, .node = 3),
    SAMPLE (SEAL, "\x94\x56\1\2\3", ROW, .node = 3),
    SAMPLE (JUMP, "\x94\x57\1\2\3", ROW, .node = 3),
    SAMPLE (LINGER, "\x94\x58\1\2\3", ROW, .node = 3),
    SAMPLE (STAY, "\x93\x59\2\1", .starts = 2, .is_diverged = 1),
    SAMPLE (LOADING, "\x91\x4b", .has_more = false),
    SAMPLE (RELOADING, "\x91\x4a", .has_more = false),
    SAMPLE (PROBE, "\x94\x32\1\2\xc4\1x", .actor = 1, .sent_at = 2, .padding = RAW ("x")),
    SAMPLE (PROBE_ACK, "\x94\x33\1\2\xc4\1x", .actor = 1, .sent_at = 2, .padding = RAW ("x")),
    SAMPLE (RELAY, "\x95\x34\1\2\3\xc4\1x", .node = 1, .actor = 2, .source_actor = 3, .body = RAW ("x")),
    SAMPLE (SNAP_PROBE, "\x96\x36\1\2\3\4\5", ROW, .snapshot = 3, .number = 4, .index = 5),
    SAMPLE (SNAP_GAP, "\x96\x37\1\2\3\4\5", ROW, .snapshot = 3, .number = 4, .index = 5),
    SAMPLE (AP_PROBE, "\x93\x38\1\2", .partition = 1, .number = 2),
    SAMPLE (AP_DIGEST_PLEASE, "\x93\x39\xc4\1m\1", .map = RAW ("m"), .partition = 1),
    SAMPLE (AP_PUSH, "\x94\x3c\1\xc4\1m\xc4\1x", .number = 1, .map = RAW ("m"), .entries = RAW ("x")),
    SAMPLE (AP_DIGEST, "\x95\x3d\xc4\1m\1\2\xc4\1x", .map = RAW ("m"), ROW, .digests = RAW ("x")),
    SAMPLE (AP_PULL, "\x95\x3e\xc4\1m\1\2\3", .map = RAW ("m"), ROW, .buckets = 3),
    SAMPLE (AP_PING, "\x93\x5a\1\2", .partition = 1, .number = 2),
    SAMPLE (AP_PONG, "\x93\x5b\1\2", .partition = 1, .number = 2),
    SAMPLE (SWEPT, "\x94\x5c\1\2\3", ROW, .node = 3),
    SAMPLE (CONFIRM, "\x94\x5d\1\2\3", .actor = 1, .question = 2, .standing = 3),
    SAMPLE (CONFIRMED, "\x94\x5e\1\2\3", .actor = 1, .question = 2, .standing = 3),
    SAMPLE (AP_ACK, "\x92\x3f\1", .number = 1),
    SAMPLE (DIGEST_PLEASE, "\x99\x44\1\2\3\4\5\6\7\1", ROW, .number = 3, .seq = 4, .bits = 5, .index = 6,
            .delay = 7, .scrub = 1),
    SAMPLE (DIGEST, "\x9c\x45\1\2\3\4\5\6\7\x08\x09\xc4\1t\xc4\1s", ROW, .number = 3, .bits = 4, .delay = 5,
            .sum = 6, .items = 7, .ap_written = 8, .ap_stored = 9, .ttls = RAW ("t"), .sample = RAW ("s")),
    SAMPLE (VERDICT, "\x95\x46\1\2\1\xc4\1x", ROW, .outcome = 1, .report = RAW ("x")),
};

#define SAMPLES (sizeof s_samples / sizeof *s_samples)

static bool
s_decode (bytes_t bytes, peer_message_t *message)
{
    mp_reader_t reader = mp_of (bytes);
    uint32_t count;
    peer_type_t type = peer_next (&reader, &count);
    if (type == PEER_NONE || !peer_decode (&reader, type, count, message))
        return false;
    ck_assert (mp_at_end (&reader));
    return true;
}

static void
s_expect_bytes (const peer_message_t *message, bytes_t expected)
{
    buf_t out = BUF_INIT;
    peer_encode (&out, message);
    ck_assert_msg (bytes_equal (buf_bytes (&out), expected), "%s has other bytes", peer_name (message->type));
    buf_clear (&out);
}

TEST (every_message_keeps_its_bytes)
{
    bool covered[PEER_LIMIT] = { false };
    for (const sample_t *sample = s_samples; sample < s_samples + SAMPLES; sample++) {
        peer_message_t decoded;
        s_expect_bytes (&sample->message, sample->expected);
        ck_assert (s_decode (sample->expected, &decoded));
        s_expect_bytes (&decoded, sample->expected);
        for (size_t size = 0; size < sample->expected.size; size++)
            ck_assert (!s_decode (bytes_of (sample->expected.data, size), &decoded));
        covered[sample->message.type] = true;
    }
    for (unsigned type = 0; type < PEER_LIMIT; type++)
        ck_assert_msg (covered[type] || *peer_name (type) == '?', "%s has no sample", peer_name (type));
}

TEST (fields_of_later_releases_are_skipped)
{
    peer_message_t message;
    ck_assert (s_decode (bytes_str ("\x94\x12\7\x92\1\2\xa1x"), &message));
    ck_assert_uint_eq (message.fetch.version, 7);
}

TEST (required_fields_are_checked)
{
    peer_message_t message;
    //  A VOTE must not take its missing field from the next message.
    ck_assert (!s_decode (bytes_str ("\x92\x0d\1\2"), &message));
    ck_assert (!s_decode (bytes_str ("\x93\x0d\1\xa1x"), &message));
    ck_assert (!s_decode (bytes_str ("\x93\x0d\xcf\1\1\1\1\1\1\1\1\2"), &message)); // BALLOT_COUNTER_MAX
    //  A MEET with a level, but without the release and the name.
    ck_assert (!s_decode (bytes_str ("\x97\x01\1\xc4\1m\2\3\x90\4"), &message));
    //  An HB whose optional field has the wrong type.
    ck_assert (!s_decode (bytes_str ("\x97\x14\1\2\3\4\5\6"), &message));
}

TEST (ignorable_fields_end_at_the_first_mistake)
{
    peer_message_t message;
    memset (&message, 0xff, sizeof message);
    ck_assert (s_decode (bytes_str ("\x98\x2e\1\2\3\4\5\xa1x\7"), &message));
    const snap_begin_ack_msg_t *ack = &message.snap_begin_ack;
    ck_assert (ack->credit == 4 && ack->next == 5 && ack->since == 0 && ack->ranges == 0);
    ck_assert (s_decode (bytes_str ("\x97\x15\1\2\3\4\5\xa1x"), &message));
    ck_assert (message.hb_ack.wall_clock == 5 && !message.hb_ack.has_distrust);
}
