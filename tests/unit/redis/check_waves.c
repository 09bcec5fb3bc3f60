//  check_waves: a request for another storage actor waits until the earlier ones have been executed.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"
#include "redis/connection/waves.h"

static waves_t s_waves;
static wave_queue_t *s_queue;
static uint32_t s_added, s_sent, s_locked;
static bool s_is_message_full;

static bool
s_send (void *arg, uint32_t slot)
{
    (void) arg;
    ck_assert_uint_eq (slot, ++s_sent);
    return true;
}

static bool
s_may_be_locked (void *arg, uint16_t key_hash)
{
    (void) arg;
    return key_hash == s_locked;
}

static bool
s_would_follow (void *arg, uint32_t slot)
{
    (void) arg;
    (void) slot;
    return !s_is_message_full;
}

//  Each digit is the actor of a request.
static void
s_add (const char *actors, bool is_one_command)
{
    for (const char *at = actors; *at; at++) {
        const void *command = is_one_command ? actors : at;
        s_added++;
        wave_item_t item = { s_added, (uint16_t) s_added, (uint8_t) (*at - '0'), false };
        ck_assert (waves_reserve (&s_queue));
        bool defers = waves_must_defer (s_queue, command, item.actor, !s_is_message_full);
        if (!defers)
            s_send (NULL, item.slot);
        waves_add (&s_waves, s_queue, command, item, defers);
    }
}

static uint32_t
s_advance (uint64_t busy_actors)
{
    waves_advance (&s_waves, &(waves_port_t) { NULL, busy_actors, s_may_be_locked, s_would_follow, s_send });
    return s_sent;
}

static void
s_set_up (void)
{
    s_added = s_sent = s_locked = 0;
    s_is_message_full = false;
}

static void
s_tear_down (void)
{
    wave_queue_t *queue = s_queue;
    uint32_t unanswered = queue->unanswered;
    waves_close (&s_queue);
    while (unanswered--)
        waves_finish (queue);
    ck_assert (LIST_EMPTY (&s_waves));
}

TEST_CASE ("waves", .setup = s_set_up, .teardown = s_tear_down);

TEST (a_wave_waits_only_for_the_actor_of_the_previous_one)
{
    s_add ("001102", false);
    ck_assert_uint_eq (s_advance (1), 2);
    ck_assert_uint_eq (s_advance (2), 4);
    ck_assert_uint_eq (s_advance (2), 4);
    ck_assert_uint_eq (s_advance (0), 5);
}

TEST (a_wave_ends_with_its_message)
{
    s_is_message_full = true;
    s_add ("000", false);
    ck_assert_uint_eq (s_advance (1), 1);
    ck_assert_uint_eq (s_advance (0), 2);
}

TEST (the_requests_of_one_command_share_a_wave)
{
    s_add ("0123", true);
    s_add ("30", false);
    ck_assert_uint_eq (s_advance (2), 4);
    ck_assert_uint_eq (s_advance (0), 5);
}

TEST (a_request_that_may_be_refused_must_be_answered_first)
{
    s_add ("010", false);
    s_locked = 2;
    ck_assert_uint_eq (s_advance (0), 2);
    waves_finish (s_queue);
    ck_assert_uint_eq (s_advance (0), 2);
    waves_finish (s_queue);
    ck_assert_uint_eq (s_advance (0), 3);
}

TEST (a_queue_that_never_drains_stays_small)
{
    for (int round = 0; round < 10000; round++) {
        s_add ("01", false);
        s_advance (0);
        ck_assert_uint_eq (s_advance (0), s_added);
    }
    ck_assert_uint_le (s_queue->capacity, 64);
}
