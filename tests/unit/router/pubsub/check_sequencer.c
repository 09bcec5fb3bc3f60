//  check_sequencer: publications wait for their predecessors, and scripts can count subscribers.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "lib/test.h"
#include "router/pubsub/pubsub.h"
#include "router/pubsub/sequencer.h"
#include "storage/maps/last_publications.h"

#define S_MEMBERS 3

typedef struct {
    audience_t *audience;
    sequencer_t *sequencer;
    uint64_t others[S_MEMBERS - 1];
    buf_t links[S_MEMBERS]; // Notes on their way to each member
    bool is_blocked[S_MEMBERS];
} test_member_t;

static test_member_t s_members[S_MEMBERS];
static char s_published[16]; // A letter for each publication
static uint64_t s_now;

static void
s_publish (void *arg, bytes_t messages, bytes_t address, uint64_t letter)
{
    (void) arg;
    (void) messages;
    ck_assert (bytes_is (address, "router"));
    s_published[strlen (s_published)] = (char) letter;
}

static void
s_send (void *arg, uint64_t member, bytes_t notes)
{
    buf_add (&((test_member_t *) arg)->links[member], notes.data, notes.size);
}

static void
s_set_up (void)
{
    static const uint8_t seed[HASH_SEED_SIZE] = { 1 };
    memset (s_published, 0, sizeof s_published);
    for (uint64_t id = 0; id < S_MEMBERS; id++) {
        test_member_t *member = &s_members[id];
        *member = (test_member_t) { audience_new (seed, NULL),
                                    .others = { (id + 1) % S_MEMBERS, (id + 2) % S_MEMBERS } };
        member->sequencer = sequencer_new (id, member->audience,
                                           &(sequencer_port_t) { member, s_publish, s_send });
        sequencer_set_members (member->sequencer, member->others, S_MEMBERS - 1);
    }
}

static void
s_tear_down (void)
{
    for (test_member_t *member = s_members; member < s_members + S_MEMBERS; member++) {
        sequencer_destroy (&member->sequencer);
        audience_destroy (&member->audience);
        for (unsigned to = 0; to < S_MEMBERS; to++)
            buf_clear (&member->links[to]);
    }
}

static void
s_expect_after (uint64_t milliseconds, const char *published)
{
    for (uint64_t end = s_now + milliseconds; s_now < end; s_now += 10)
        for (test_member_t *member = s_members; member < s_members + S_MEMBERS; member++) {
            sequencer_turn (member->sequencer, s_now);
            for (unsigned to = 0; to < S_MEMBERS; to++) {
                ck_assert (member->is_blocked[to]
                           || sequencer_receive (s_members[to].sequencer, buf_bytes (&member->links[to])));
                buf_reset (&member->links[to]);
            }
        }
    ck_assert_str_eq (s_published, published);
}

static publication_id_t
s_open (uint64_t member)
{
    return (publication_id_t) { member, audience_open (s_members[member].audience) };
}

static void
s_release (publication_id_t id, char letter, const publication_id_t *predecessor)
{
    buf_t messages = BUF_INIT;
    if (predecessor)
        publication_add_predecessors (&messages, publication_id_bytes (predecessor));
    ck_assert (sequencer_release (s_members[id.member].sequencer, id.serial, buf_bytes (&messages),
                                  bytes_str ("router"), (uint64_t) letter));
    buf_clear (&messages);
}

//  Returns the reply to a PUBLISH in a script, or its negated status.
static int64_t
s_count (const char *channel, const char *text)
{
    const request_t request = { .id = 1,
                                .op = OP_PUBLISH,
                                .key = bytes_str (channel),
                                .has_key = true,
                                .value = value_bytes (bytes_str (text)) };
    buf_t out = BUF_INIT;
    reply_t reply;
    bool is_valid = audience_answer (s_members[0].audience, &request, &out);
    mp_reader_t reader = mp_of (buf_bytes (&out));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    buf_clear (&out);
    return is_valid ? reply.value.integer : -(int64_t) reply.status;
}

TEST_CASE ("sequencer", .setup = s_set_up, .teardown = s_tear_down);

TEST (only_related_publications_wait)
{
    publication_id_t a = s_open (0), b = s_open (0);
    s_release (s_open (0), 'c', &b);
    s_release (b, 'b', &a);
    s_release (s_open (0), 'x', NULL);
    audience_close (s_members[0].audience, b.serial); // Its gateway has stopped waiting for the reply
    s_expect_after (1000, "x");
    s_release (a, 'a', NULL);
    s_expect_after (0, "xabc");
}

TEST (a_remote_predecessor_must_reach_every_member)
{
    publication_id_t a = s_open (0);
    s_release (s_open (1), 'b', &a);
    s_expect_after (2 * SEQUENCER_SILENCE_MS, "");
    s_members[0].is_blocked[2] = true;
    s_release (a, 'a', NULL);
    s_expect_after (1000, "a");
    s_members[0].is_blocked[2] = false;
    s_expect_after (1000, "ab");
    s_release (s_open (1), 'c', &a);
    s_expect_after (0, "abc");
}

TEST (no_wait_lasts_forever)
{
    publication_id_t abandoned = s_open (0), stuck = s_open (0), silent = s_open (1), dead = s_open (2);
    s_members[1].is_blocked[0] = true;
    s_release (s_open (0), 'd', &stuck);
    s_release (s_open (0), 'c', &silent);
    s_release (s_open (0), 'b', &dead);
    s_release (s_open (0), 'a', &abandoned);
    audience_close (s_members[0].audience, abandoned.serial);
    s_expect_after (100, "a");
    sequencer_set_members (s_members[0].sequencer, s_members[0].others, 1);
    s_expect_after (100, "ab");
    s_expect_after (SEQUENCER_SILENCE_MS, "abc");
    s_expect_after (PUBLICATION_WAIT_MS, "abcd");
    ck_assert_uint_eq (sequencer_turn (s_members[0].sequencer, s_now), UINT64_MAX);
    ck_assert (!sequencer_receive (s_members[0].sequencer, bytes_str ("too short")));
}

TEST (scripts_count_channels_and_patterns)
{
    audience_t *audience = s_members[0].audience;
    audience_set_message_max (audience, 4);
    audience_set_count (audience, TOPIC_CHANNEL, bytes_str ("news"), 2);
    audience_set_count (audience, TOPIC_PATTERN, bytes_str ("n*"), 3);
    ck_assert_int_eq (s_count ("news", "text"), 5);
    ck_assert_int_eq (s_count ("other", "text"), 0);
    audience_set_count (audience, TOPIC_PATTERN, bytes_str ("n*"), 0);
    ck_assert_int_eq (s_count ("news", "text"), 2);
    ck_assert_int_eq (s_count ("news", "too long"), -ZGRID_TOOBIG);
    ck_assert_int_eq (s_count (PUBSUB_EVENTS, "text"), -ZGRID_DENIED);
}

TEST (a_key_remembers_the_last_publication_of_each_member)
{
    const publication_id_t ids[] = { { 1, 10 }, { 2, 20 }, { 1, 11 } };
    const uint64_t key = 7;
    publication_id_t found[LAST_PUBLICATIONS_WAYS];
    last_publications_t table = { NULL };
    for (unsigned at = 0; at < 3; at++)
        last_publications_add (&table, 0, bytes_of (&key, sizeof key), publication_id_bytes (&ids[at]), at);
    ck_assert_uint_eq (last_publications_find (&table, key, 3, found), 2);
    ck_assert (publication_id_equal (found[0], ids[2]) && publication_id_equal (found[1], ids[1]));
    ck_assert_uint_eq (last_publications_find (&table, key + 1, 3, found), 0);
    ck_assert_uint_eq (last_publications_find (&table, key, PUBLICATION_WAIT_MS + 2, found), 0);
    last_publications_clear (&table);
}
