//  check_refusals: a refused command never lets the following ones run in the wrong state. Every command is
//  tried against a member that is starting, and against one that is stopping.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "redis/protocol/command.h"

#define S_REASON "this member is starting"
#define S_LOADING "-LOADING " S_REASON
#define S_UNGUARDED "-EXECABORT Transaction discarded because of: WATCH had failed"
#define S_HASH "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0$aGFzaGhhc2hoYXNoaGFzaA"
#define S_LINE_MAX 200

static redis_rig_t s_rig;
static users_t *s_users;

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
    s_rig.parks = true;
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
    users_destroy (&s_users);
}

static void
s_restart (void)
{
    s_tear_down ();
    s_set_up ();
}

static void
s_send (const char *text)
{
    redis_rig_send (&s_rig, 0, bytes_str (text));
}

static bool
s_has_said (const char *text)
{
    return s_rig.said[0].size && memmem (s_rig.said[0].data, s_rig.said[0].size, text, strlen (text));
}

//  Writes the command with the fewest arguments that it accepts, each of which is "1".
static const char *
s_line (const command_t *command, char line[S_LINE_MAX])
{
    int size = snprintf (line, S_LINE_MAX, "%s", command->name);
    char *bar = strchr (line, '|');
    if (bar)
        *bar = ' ';
    for (int word = bar ? 2 : 1; word < abs (command->arity); word++)
        size += snprintf (line + size, S_LINE_MAX - (size_t) size, " 1");
    snprintf (line + size, S_LINE_MAX - (size_t) size, "\r\n");
    return line;
}

static void
s_set_users (const char *text)
{
    redis_rig_set_users (&s_rig, &s_users, text);
}

TEST_CASE ("refusals", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (a_starting_member_answers_every_command_without_its_store)
{
    char line[S_LINE_MAX];
    for (const command_t *command = commands; command < commands + commands_count; command++) {
        s_restart ();
        gateway_set_waiting (s_rig.gateway, S_REASON);
        s_send (s_line (command, line));
        ck_assert_msg (s_rig.said[0].size && s_rig.records == 0, "%s", line);
        if (command_has_handler (command) && command->flags & (COMMAND_WRITE | COMMAND_READONLY))
            ck_assert_msg (s_has_said (S_LOADING), "%s", line);
    }
}

TEST (a_transaction_that_began_while_the_member_was_starting_is_not_torn)
{
    char line[S_LINE_MAX];
    for (const command_t *command = commands; command < commands + commands_count; command++) {
        if (command->flags & COMMAND_IN_MULTI && strcmp (command->name, "WATCH") != 0)
            continue;
        s_restart ();
        gateway_set_waiting (s_rig.gateway, S_REASON);
        s_send ("MULTI\r\n");
        s_send (s_line (command, line));
        bool is_queued = s_has_said ("+OK\r\n+QUEUED");
        gateway_set_waiting (s_rig.gateway, NULL);
        s_send ("SET second half\r\n");
        ck_assert_msg (s_rig.records == 0, "%s", line);
        s_send ("EXEC\r\n");
        ck_assert_msg (is_queued || s_rig.records == 0, "%s", line);
    }
}

TEST (an_exec_that_is_refused_ends_the_transaction)
{
    gateway_set_waiting (s_rig.gateway, S_REASON);
    redis_rig_says (&s_rig, "MULTI\r\nECHO a\r\nEXEC\r\n",
                    "+OK\r\n+QUEUED\r\n-EXECABORT Transaction discarded because of: LOADING " S_REASON
                    "\r\n");
    gateway_set_waiting (s_rig.gateway, NULL);
    redis_rig_words (&s_rig, "SET k v", "+OK");
}

TEST (the_setup_of_a_connection_survives_the_start)
{
    gateway_set_waiting (s_rig.gateway, S_REASON);
    s_send ("HELLO 3\r\nSELECT 2\r\nCLIENT SETNAME early\r\n");
    gateway_set_waiting (s_rig.gateway, NULL);
    s_send ("CLIENT INFO\r\n");
    ck_assert (s_has_said ("name=early") && s_has_said ("db=2") && s_has_said ("resp=3"));
}

TEST (a_client_whose_tracking_was_refused_cannot_go_on_to_read)
{
    gateway_set_waiting (s_rig.gateway, S_REASON);
    redis_rig_says (&s_rig, "CLIENT TRACKING ON\r\nECHO late\r\n", S_LOADING "\r\n");
    ck_assert_ptr_null (s_rig.talks[0]);
}

TEST (a_stopping_member_answers_every_command_or_disconnects)
{
    char line[S_LINE_MAX];
    for (const command_t *command = commands; command < commands + commands_count; command++) {
        s_restart ();
        gateway_stop (s_rig.gateway);
        s_send (s_line (command, line));
        redis_rig_pass (&s_rig, 1);
        ck_assert_msg (s_rig.said[0].size || !s_rig.talks[0], "%s", line);
        ck_assert_msg (gateway_is_idle (s_rig.gateway), "%s", line);
    }
}

TEST (a_stopping_member_runs_nothing_after_a_pop_that_it_has_interrupted)
{
    s_send ("BLPOP q 0\r\nSET popped yes\r\n");
    gateway_stop (s_rig.gateway);
    redis_rig_pass (&s_rig, 1);
    redis_rig_send (&s_rig, 1, bytes_str ("EXISTS popped\r\n"));
    ck_assert (!s_rig.talks[0] && bytes_is (buf_bytes (&s_rig.said[1]), ":0\r\n"));
}

//  The member is starting, the key's partition does not answer, or the user may not read the key.
static void
s_fail_watch (int reason)
{
    gateway_set_waiting (s_rig.gateway, reason == 0 ? S_REASON : NULL);
    s_rig.hold = reason == 1 ? OP_EXISTS : 0;
    s_set_users (reason == 2 ? "default nopass write:*" : "default nopass read,write:*");
    s_send ("WATCH a b\r\n");
    for (unsigned step = 0; step < 60; step++)
        redis_rig_pass (&s_rig, 100);
    ck_assert (s_rig.said[0].size && s_rig.said[0].data[0] == '-');
    buf_reset (&s_rig.said[0]);
    gateway_set_waiting (s_rig.gateway, NULL);
    s_rig.hold = 0;
    s_set_users ("default nopass read,write:*");
}

TEST_LOOP (a_transaction_does_not_commit_without_its_watch, 0, 3)
{
    s_fail_watch (_i);
    redis_rig_words (&s_rig, "WATCH other", "+OK");
    redis_rig_says (&s_rig, "MULTI\r\nSET a 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n" S_UNGUARDED "\r\n");
    redis_rig_says (&s_rig, "MULTI\r\nGET a\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n");
}

TEST_LOOP (a_failed_watch_can_be_repeated_or_withdrawn, 0, 6)
{
    s_fail_watch (_i / 2);
    redis_rig_words (&s_rig, _i % 2 ? "WATCH a b" : "UNWATCH", "+OK");
    redis_rig_says (&s_rig, "MULTI\r\nSET a 1\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
}

TEST (a_reload_does_not_admit_the_rest_of_a_refused_transaction)
{
    s_set_users ("app nopass read,write:*");
    redis_rig_words (&s_rig, "MULTI", "-NOAUTH Authentication required.");
    s_set_users ("default nopass read,write:*");
    ck_assert_ptr_null (s_rig.talks[0]);
    ck_assert_ptr_nonnull (s_rig.talks[1]);
}

TEST (commands_after_an_interrupted_login_do_not_run_as_the_previous_user)
{
    static const char users[] = "default nopass read,write:*\napp password=" S_HASH " read:*";
    s_set_users (users);
    s_send ("AUTH app correct\r\nSET k v\r\n");
    s_set_users ("default nopass read,write:*\napp password=" S_HASH "x read:*");
    gateway_proven (s_rig.gateway, s_rig.question, true);
    redis_rig_turn (&s_rig);
    ck_assert (!s_rig.talks[0] && s_rig.records == 0);
}
