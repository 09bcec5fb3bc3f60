//  check_cmd_acl: what users of Redis clients may do: every command without its rights, the ACL commands, and
//  who is who. The texts are those of redis-server 7.0.
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <stdlib.h>

#include "lib/redis_rig.h"
#include "lib/test.h"
#include "storage/feeds/key_event.h"
#include "protocol/message.h"
#include "protocol/topic.h"
#include "redis/protocol/command.h"

#define SECRET "77076d0a7318a57d3c16c17251b26645df4c2f87ebc0992ab177fba51db92c2a"
#define PUBLIC "8520f0098930a754748b7ddcb43ef75a0dbf3a0d26381af4eba4a98eaa9b4e6a"
#define HASH "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0$aGFzaGhhc2hoYXNoaGFzaA"

#define NO_KEY "-NOPERM this user has no permissions to access one of the keys used as arguments"
#define NO_CHANNEL "-NOPERM this user has no permissions to access one of the channels used as arguments"
#define WRONG "-WRONGPASS invalid username-password pair or user is disabled."

static redis_rig_t s_rig;
static users_t *s_users;

//  Connections are those of the new users' `default`.
static void
s_set (const char *text)
{
    redis_rig_set_users (&s_rig, &s_users, text);
}

static void
s_set_up (void)
{
    redis_rig_open (&s_rig, NULL);
}

static void
s_tear_down (void)
{
    redis_rig_close (&s_rig);
    users_destroy (&s_users);
}

//  Sends a command on a new connection, with an argument for each that it needs at least. True: refused.
static bool
s_is_refused (const command_t *command)
{
    char text[400], name[64];
    unsigned count = (unsigned) (command->arity < 0 ? -command->arity : command->arity), words = 1;
    snprintf (name, sizeof name, "%s", command->name);
    char *bar = strchr (name, '|');
    if (bar)
        *bar = ' ';
    words += bar != NULL;
    size_t size = (size_t) snprintf (text, sizeof text, "%s", name);
    for (; words < count; words++)
        size += (size_t) snprintf (text + size, sizeof text - size, " 1");
    snprintf (text + size, sizeof text - size, "\r\n");
    redis_connection_destroy (&s_rig.talks[0]);
    s_rig.talks[0] = redis_connection_new (s_rig.gateway, "127.0.0.1:50000", "127.0.0.1:6380", &s_rig);
    buf_reset (&s_rig.said[0]);
    redis_rig_send (&s_rig, 0, bytes_str (text));
    buf_t *said = &s_rig.said[0];
    return said->size > 7 && memcmp (said->data, "-NOPERM", 7) == 0;
}

static const char *const s_words[] = { " read:*",      " write:*", " lock:*", " publish:*",
                                       " subscribe:*", " monitor", " admin" };

//  Gives the last of these users the rights over everything.
static void
s_set_with (const char *users, uint32_t rights)
{
    char text[200];
    size_t size = (size_t) snprintf (text, sizeof text, "%s", users);
    for (size_t at = 0; at < sizeof s_words / sizeof s_words[0]; at++)
        if (rights & 1u << at)
            size += (size_t) snprintf (text + size, sizeof text - size, "%s", s_words[at]);
    s_set (text);
}

static void
s_allow (uint32_t rights)
{
    s_set_with ("default nopass", rights);
}

TEST_CASE ("cmd_acl", .setup = s_set_up, .teardown = s_tear_down, .timeout = TEST_TIMEOUT);

TEST (every_command_is_refused_without_its_rights)
{
    for (uint32_t at = 0; at < commands_count; at++) {
        const command_t *command = &commands[at];
        if (!command_has_handler (command))
            continue;
        bool changes = command->flags & COMMAND_WRITE;
        ck_assert_msg (!changes || command->rights & (RIGHT_WRITE | RIGHT_LOCK), "%s writes", command->name);
        ck_assert_msg (!(command->flags & COMMAND_ADMIN) || command->rights
                           || strstr (command->name, "NO-EVICT")
                           || strncmp (command->name, "CLUSTER|", 8) == 0,
                       "%s", command->name);
        for (uint32_t right = 1; right < RIGHT_ADMIN; right <<= 1) {
            if (!(command->rights & right))
                continue;
            s_allow ((RIGHT_ADMIN - 1) & ~right);
            uint64_t records = s_rig.records;
            ck_assert_msg (s_is_refused (command), "%s without%s", command->name,
                           s_words[__builtin_ctz (right)]);
            ck_assert_uint_eq (s_rig.records, records);
        }
        if (command->rights & RIGHT_ADMIN) {
            s_allow (RIGHT_ADMIN - 1);
            ck_assert_msg (s_is_refused (command), "%s without admin", command->name);
        }
        s_allow (command->rights);
        ck_assert_msg (!s_is_refused (command), "%s: %.*s", command->name, (int) s_rig.said[0].size,
                       (char *) s_rig.said[0].data);
        redis_rig_pass (&s_rig, 10); // CLIENT PAUSE 1
    }
}

//  Each kind of push. The test then writes the key "secret" in database 0, and publishes the message
//  "secret".
static const struct {
    const char *commands;
    const char *topic, *channel; // Of the published message; NULL: none
    uint32_t rights;             // All of these are needed
    bool redirected;             // The commands are sent by another connection, whose user is `admin`
} s_pushes[] = {
    { "CLIENT TRACKING ON\r\nGET secret", NULL, NULL, RIGHT_READ, false },
    { "CLIENT TRACKING ON OPTIN\r\nCLIENT CACHING YES\r\nGET secret", NULL, NULL, RIGHT_READ, false },
    { "CLIENT TRACKING ON OPTOUT\r\nMULTI\r\nGET secret\r\nEXEC", NULL, NULL, RIGHT_READ, false },
    { "CLIENT TRACKING ON\r\nEVALSHA 0 1 secret", NULL, NULL, RIGHT_READ, false },
    { "CLIENT TRACKING ON BCAST", NULL, NULL, RIGHT_READ, false },
    { "SELECT 1\r\nCLIENT TRACKING ON BCAST PREFIX s\r\nSELECT 0", NULL, NULL, RIGHT_READ, false },
    { "HELLO 2\r\nCLIENT TRACKING ON BCAST REDIRECT 1\r\nSUBSCRIBE __redis__:invalidate", NULL, NULL,
      RIGHT_READ, false },
    { "CLIENT TRACKING ON REDIRECT 1\r\nGET secret", NULL, NULL, RIGHT_READ, true },
    { "CLIENT TRACKING ON BCAST REDIRECT 1", NULL, NULL, RIGHT_READ, true },
    { "SUBSCRIBE __keyevent@0__:set", NULL, NULL, RIGHT_READ, false },
    { "PSUBSCRIBE __keyspace@0__:*", NULL, NULL, RIGHT_READ, false },
    { "PSUBSCRIBE __key*", NULL, NULL, RIGHT_READ, false },
    { "SUBSCRIBE zgrid.events.default", NULL, NULL, RIGHT_READ, false },
    { "SUBSCRIBE zgrid.alive.default", "czgrid.alive.default", "zgrid.alive.default", RIGHT_READ, false },
    { "PSUBSCRIBE zgrid.events.*", "pzgrid.events.*", "zgrid.events.default", RIGHT_READ, false },
    { "SUBSCRIBE zgrid.events", "czgrid.events", "zgrid.events", RIGHT_MONITOR, false },
    { "SUBSCRIBE news", "cnews", "news", RIGHT_SUBSCRIBE, false },
    { "SSUBSCRIBE news", "c\1news", "\1news", RIGHT_SUBSCRIBE, false },
    { "SSUBSCRIBE __keyspace@0__:a", "c\1__keyspace@0__:a", "\1__keyspace@0__:a", RIGHT_SUBSCRIBE, false },
    { "PSUBSCRIBE *", "p*", "news", RIGHT_SUBSCRIBE, false },
    { "SUBSCRIBE __redis__:invalidate", "c__redis__:invalidate", "__redis__:invalidate", RIGHT_SUBSCRIBE,
      false },
    { "PSUBSCRIBE __keyb*", "p__keyb*", "__keyboard", RIGHT_READ | RIGHT_SUBSCRIBE, false },
};

typedef enum { S_FROM_THE_START, S_AFTER_RELOAD, S_AFTER_AUTH, S_MOMENTS } s_moment_t;

static void
s_publish (const char *topic, const char *channel, bytes_t text)
{
    buf_t body = BUF_INIT;
    message_add (&body, &(message_t) { 1, bytes_str (channel), 1, text });
    gateway_message (s_rig.gateway, bytes_of (topic, strlen (topic) + 1), buf_bytes (&body));
    buf_clear (&body);
}

static void
s_write_secret (void)
{
    static const key_event_source_t source = { "one", 1, 1700000000000 };
    change_feed_change_t change = { .kind = CHANGE_FEED_PUT,
                                    .version = 1,
                                    .number = 1,
                                    .map = bytes_str ("default"),
                                    .key = bytes_str ("secret") };
    buf_t json = BUF_INIT;
    key_event_encode (&change, &source, &json);
    s_publish ("czgrid.events.default", "zgrid.events.default", buf_bytes (&json));
    s_publish ("c" KEY_EVENT_TRACKING_CHANNEL "default", KEY_EVENT_TRACKING_CHANNEL "default",
               buf_bytes (&json));
    buf_clear (&json);
}

//  `app` has these rights everywhere, and can always read database 1.
static void
s_set_app (uint32_t rights)
{
    s_set_with ("default nopass admin\napp nopass read:default:1", rights);
}

static bool
s_is_pushed (size_t row, uint32_t rights, s_moment_t moment)
{
    char text[200];
    s_tear_down ();
    s_set_up ();
    s_rig.obeys = true;
    s_set_app (moment == S_AFTER_RELOAD ? RIGHT_ADMIN - 1 : rights);
    redis_rig_send (&s_rig, 0, bytes_str (moment == S_AFTER_AUTH ? "HELLO 3\r\n" : "HELLO 3 AUTH app x\r\n"));
    snprintf (text, sizeof text, "%s\r\n", s_pushes[row].commands);
    //  Keys are tracked only after the events have flowed for a while, so everything is sent twice
    for (int round = 0; round < 2; round++) {
        redis_rig_send (&s_rig, s_pushes[row].redirected, bytes_str (text));
        redis_rig_pass (&s_rig, 5000);
    }
    redis_rig_send (&s_rig, 2, bytes_str ("CLIENT TRACKING ON BCAST\r\n"));
    if (moment == S_AFTER_RELOAD)
        s_set_app (rights);
    if (moment == S_AFTER_AUTH)
        redis_rig_send (&s_rig, 0, bytes_str ("AUTH app x\r\n"));
    buf_reset (&s_rig.said[0]);
    if (s_pushes[row].topic)
        s_publish (s_pushes[row].topic, s_pushes[row].channel, bytes_str ("secret"));
    else
        s_write_secret ();
    redis_rig_pass (&s_rig, 1);
    buf_add (&s_rig.said[0], "", 1);
    return strstr ((const char *) s_rig.said[0].data, "secret") != NULL;
}

TEST_LOOP (every_push_needs_its_rights, 0, sizeof s_pushes / sizeof *s_pushes)
{
    uint32_t needed = s_pushes[_i].rights;
    //  A subscribed RESP2 connection cannot send AUTH
    s_moment_t moments = strstr (s_pushes[_i].commands, "HELLO 2") ? S_AFTER_AUTH : S_MOMENTS;
    for (s_moment_t moment = 0; moment < moments; moment++) {
        ck_assert_msg (s_is_pushed ((size_t) _i, needed, moment), "%s, moment %d", s_pushes[_i].commands,
                       moment);
        for (uint32_t right = 1; right < RIGHT_ADMIN; right <<= 1) {
            //  An existing pattern keeps receiving the channels that the new user may subscribe to
            bool stays = moment == S_AFTER_AUTH && needed & RIGHT_SUBSCRIBE && right != RIGHT_SUBSCRIBE;
            ck_assert_msg (
                s_is_pushed ((size_t) _i, (RIGHT_ADMIN - 1) & ~right, moment) == (stays || !(needed & right)),
                "%s, moment %d, without%s", s_pushes[_i].commands, moment, s_words[__builtin_ctz (right)]);
        }
    }
}

TEST (losing_a_permission_empties_caches_and_ends_subscriptions)
{
    s_rig.obeys = true;
    s_set ("default nopass read:* subscribe:*");
    redis_rig_send (&s_rig, 0, bytes_str ("HELLO 3\r\nCLIENT TRACKING ON\r\n"));
    redis_rig_send (&s_rig, 1, bytes_str ("SUBSCRIBE news.a other\r\n"));
    redis_rig_send (&s_rig, 2, bytes_str ("PSUBSCRIBE news.*\r\n"));
    buf_reset (&s_rig.said[0]);
    s_set ("default nopass subscribe:news.*");
    redis_rig_says (&s_rig, "", ">2\r\n$10\r\ninvalidate\r\n_\r\n");
    ck_assert_ptr_null (s_rig.talks[1]);
    ck_assert_ptr_nonnull (s_rig.talks[2]);
    redis_rig_words (&s_rig, "CLIENT TRACKING OFF", "+OK");
    redis_rig_words (&s_rig, "CLIENT TRACKING ON BCAST", NO_KEY);
}

TEST (a_queued_publish_needs_the_rights_at_exec)
{
    s_set ("default nopass publish:*");
    redis_rig_says (&s_rig, "MULTI\r\nPUBLISH other 1\r\n", "+OK\r\n+QUEUED\r\n");
    s_set ("default nopass publish:news");
    redis_rig_words (&s_rig, "EXEC", "*1\r\n" NO_CHANNEL);
}

TEST (rights_hold_in_a_map)
{
    static const redis_line_t lines[] = {
        { "GET k", "$-1" },
        { "SET k 1", "+OK" },
        { "GETSET k 2", "$1\r\n1" },
        { "COPY k j DB 1", NO_KEY },
        { "FLUSHALL", NO_KEY },
        { "GET k", "$1\r\n2" },
        { "SELECT 1", "+OK" },
        { "GET j", NO_KEY },
        { "EXISTS j", NO_KEY },
        { "DM.GET default k", "$1\r\n2" },
        { "DM.GET other k", NO_KEY },
        { "SELECT 2", "+OK" },
        { "GET k", "$-1" },
        { "SET k 1", NO_KEY },
        { "MULTI", "+OK" },
        { "GET k", "+QUEUED" },
        { "SET k 1", NO_KEY },
        { "EXEC", "-EXECABORT Transaction discarded because of previous errors." },
        { "CONFIG SET a b", "-NOPERM this user has no permissions to run the 'config|set' command" },
        { "PUBLISH other 1", NO_CHANNEL },
        { "SUBSCRIBE news.a other", NO_CHANNEL },
        { "PSUBSCRIBE *", NO_CHANNEL },
        { "SUBSCRIBE __keyspace@1__:j", NO_CHANNEL },
        { "SUBSCRIBE zgrid.events.default:1", NO_CHANNEL },
    };
    s_set ("default nopass read,write:default read:default:2 publish,subscribe:news.*");
    REDIS_PLAY (&s_rig, lines);
}

TEST (acl_tells_who_may_do_what)
{
    static const redis_line_t lines[] = {
        { "ACL WHOAMI", "$5\r\nadmin" },
        { "ACL USERS", "*3\r\n$5\r\nadmin\r\n$3\r\napp\r\n$7\r\ndefault" },
        { "ACL LIST", "*3\r\n$32\r\nuser admin on nopass ~* &* +@all\r\n"
                      "$73\r\nuser app on %R~* &news.* -@all +@connection +@transaction +@read +@pubsub\r\n"
                      "$69\r\nuser default on nopass resetchannels -@all +@connection +@transaction" },
        { "ACL GETUSER nobody", "$-1" },
        { "ACL GETUSER app",
          "*12\r\n$5\r\nflags\r\n*1\r\n$2\r\non\r\n$9\r\npasswords\r\n*0\r\n$8\r\ncommands\r\n$48\r\n"
          "-@all +@connection +@transaction +@read +@pubsub\r\n$4\r\nkeys\r\n$4\r\n%R~*\r\n"
          "$8\r\nchannels\r\n$7\r\n&news.*\r\n$9\r\nselectors\r\n*0" },
        { "ACL DRYRUN nobody get x", "-ERR User 'nobody' not found" },
        { "ACL DRYRUN app foo x", "-ERR Command 'foo' not found" },
        { "ACL DRYRUN app get", "-ERR wrong number of arguments for 'get' command" },
        { "ACL DRYRUN app config", "-ERR wrong number of arguments for 'config' command" },
        { "ACL DRYRUN app get x", "+OK" },
        { "ACL DRYRUN app set x 1", "$53\r\nThis user has no permissions to run the 'set' command" },
        { "ACL DRYRUN app config get x",
          "$60\r\nThis user has no permissions to run the 'config|get' command" },
        { "ACL DRYRUN app publish x y", "$57\r\nThis user has no permissions to run the 'publish' command" },
        { "ACL DRYRUN app subscribe x", "$54\r\nThis user has no permissions to access the 'x' channel" },
        { "ACL CAT xx", "-ERR Unknown category 'xx'" },
        { "ACL CAT transaction",
          "*5\r\n$5\r\nmulti\r\n$4\r\nexec\r\n$7\r\ndiscard\r\n$5\r\nwatch\r\n$7\r\nunwatch" },
    };
    s_set ("default nopass\nadmin nopass admin\napp key=" PUBLIC " read:* subscribe:news.*");
    redis_rig_words (&s_rig, "ACL USERS",
                     "-NOPERM this user has no permissions to run the 'acl|users' command");
    redis_rig_words (&s_rig, "AUTH admin x", "+OK");
    REDIS_PLAY (&s_rig, lines);
}

TEST (a_secret_key_is_a_password)
{
    s_set ("app key=" PUBLIC " read:*\nother key=" SECRET);
    redis_rig_words (&s_rig, "GET k", "-NOAUTH Authentication required.");
    redis_rig_words (&s_rig, "AUTH app " SECRET, "+OK");
    redis_rig_words (&s_rig, "GET k", "$-1");
    redis_rig_words (&s_rig, "ACL WHOAMI", "$3\r\napp");
    //  What does not fit leaves the connection as it was. The public half proves nothing
    redis_rig_send (&s_rig, 0, bytes_str ("AUTH other " SECRET "\r\n"));
    ck_assert_ptr_nonnull (s_rig.question);
    gateway_proven (s_rig.gateway, s_rig.question, false);
    redis_rig_turn (&s_rig);
    redis_rig_says (&s_rig, "", WRONG "\r\n");
    redis_rig_words (&s_rig, "ACL WHOAMI", "$3\r\napp");
    redis_rig_words (&s_rig, "RESET", "+RESET");
    redis_rig_words (&s_rig, "GET k", "-NOAUTH Authentication required.");
}

TEST (a_password_is_checked_elsewhere)
{
    s_set ("app password=" HASH " read:*");
    //  Commands behind it wait
    redis_rig_send (&s_rig, 0, bytes_str ("AUTH app open\r\nGET k\r\n"));
    ck_assert_str_eq (s_rig.asked, HASH);
    ck_assert_uint_eq (s_rig.said[0].size, 0);
    redis_rig_send (&s_rig, 1, bytes_str ("PING\r\n"));
    ck_assert_uint_gt (s_rig.said[1].size, 0); // Others do not
    gateway_proven (s_rig.gateway, s_rig.question, true);
    redis_rig_turn (&s_rig);
    redis_rig_says (&s_rig, "", "+OK\r\n$-1\r\n");
    //  An unknown user takes as long, and is told the same
    redis_rig_send (&s_rig, 2, bytes_str ("HELLO 3 AUTH nobody open\r\n"));
    ck_assert_str_ne (s_rig.asked, HASH);
    gateway_proven (s_rig.gateway, s_rig.question, true);
    redis_rig_turn (&s_rig);
    ck_assert (bytes_equal (buf_bytes (&s_rig.said[2]), bytes_str (WRONG "\r\n")));
    //  The client has gone meanwhile, or the user has another password
    redis_rig_send (&s_rig, 2, bytes_str ("AUTH app open\r\n"));
    redis_connection_destroy (&s_rig.talks[2]);
    gateway_proven (s_rig.gateway, s_rig.question, true);
    buf_reset (&s_rig.said[3]);
    redis_rig_send (&s_rig, 3, bytes_str ("HELLO 2 AUTH app open SETNAME me\r\n"));
    s_set ("app password=" HASH "x read:*");
    gateway_proven (s_rig.gateway, s_rig.question, true);
    redis_rig_turn (&s_rig);
    ck_assert (bytes_equal (buf_bytes (&s_rig.said[3]), bytes_str (WRONG "\r\n")));
}

//  Bit 0 of _i chooses HELLO, bit 1 a large argument instead of many, and bit 2 a wrong password.
TEST_LOOP (the_limits_of_a_pipelined_command_follow_from_the_login, 0, 8)
{
    static const char large[RESP_NOAUTH_BULK_MAX + 1];
    buf_t input = BUF_INIT;
    s_set ("app password=" HASH " read:*");
    buf_add_text (&input, _i & 1 ? "HELLO 2 AUTH app open\r\n" : "AUTH app open\r\n");
    if (_i & 2) {
        buf_add_text (&input, "*2\r\n$6\r\nEXISTS\r\n$16385\r\n");
        buf_add (&input, large, sizeof large);
        buf_add_text (&input, "\r\n");
    } else
        buf_add_text (&input, "*11\r\n$6\r\nEXISTS\r\n");
    for (unsigned at = 0; !(_i & 2) && at < 10; at++)
        buf_add_text (&input, "$1\r\nk\r\n");
    redis_rig_send (&s_rig, 0, buf_bytes (&input));
    ck_assert (s_rig.said[0].size == 0 && !redis_connection_wants (s_rig.talks[0]));
    gateway_proven (s_rig.gateway, s_rig.question, !(_i & 4));
    redis_rig_turn (&s_rig);
    buf_add (&s_rig.said[0], "", 1);
    ck_assert_ptr_nonnull (strstr ((const char *) s_rig.said[0].data,
                                   _i & 4 ? WRONG "\r\n-ERR Protocol error: unauthenticated" : "\r\n:0\r\n"));
    ck_assert (_i & 4 ? !s_rig.talks[0] : redis_connection_wants (s_rig.talks[0]));
    buf_clear (&input);
}

TEST (a_reload_does_not_fail_a_login_whose_password_is_unchanged)
{
    s_set ("app password=" HASH " read:*");
    redis_rig_send (&s_rig, 0, bytes_str ("AUTH app open\r\n"));
    s_set ("other nopass read:*\napp password=" HASH " read:*");
    gateway_proven (s_rig.gateway, s_rig.question, true);
    redis_rig_turn (&s_rig);
    redis_rig_says (&s_rig, "", "+OK\r\n");
}

TEST (a_changed_user_has_the_new_rights_and_a_removed_one_is_disconnected)
{
    s_set ("a nopass read:*\nb nopass read:*\nc key=" PUBLIC);
    redis_rig_words (&s_rig, "AUTH a x", "+OK");
    redis_rig_send (&s_rig, 1, bytes_str ("AUTH b x\r\n"));
    redis_rig_send (&s_rig, 2, bytes_str ("AUTH c " SECRET "\r\n"));
    redis_rig_words (&s_rig, "SET k 1", "-NOPERM this user has no permissions to run the 'set' command");
    s_set ("a nopass read,write:*\nc key=" SECRET);
    redis_rig_words (&s_rig, "SET k 1", "+OK");
    ck_assert_ptr_null (s_rig.talks[1]);
    ck_assert_ptr_null (s_rig.talks[2]);
    ck_assert_ptr_nonnull (s_rig.talks[3]);
}

TEST (connections_belong_to_users)
{
    s_set ("default nopass admin\napp nopass read:*");
    redis_rig_send (&s_rig, 1, bytes_str ("AUTH app x\r\nCLIENT INFO\r\n"));
    buf_add (&s_rig.said[1], "", 1);
    ck_assert_ptr_nonnull (strstr ((const char *) s_rig.said[1].data, " user=app "));
    redis_rig_words (&s_rig, "CLIENT KILL USER nobody", "-ERR No such user 'nobody'");
    redis_rig_words (&s_rig, "CLIENT KILL USER default", ":2");
    ck_assert_ptr_nonnull (s_rig.talks[1]);
    redis_rig_words (&s_rig, "CLIENT KILL USER app", ":1");
    ck_assert_ptr_null (s_rig.talks[1]);
}

TEST (every_olric_command_is_checked_against_the_map_that_it_names)
{
    for (uint32_t at = 0; at < commands_count; at++) {
        const command_t *command = &commands[at];
        if (strncmp (command->name, "DM.", 3) != 0)
            continue;
        char words[100];
        int size = snprintf (words, sizeof words, "ACL DRYRUN app %s %s", command->name,
                             strcmp (command->name, "DM.SCAN") == 0 ? "0 orders 0" : "orders");
        for (int count = 2; command->first && count < abs (command->arity); count++)
            size += snprintf (words + size, sizeof words - (size_t) size, " 0");
        s_set ("default nopass admin\napp nopass read,write,lock:orders");
        redis_rig_words (&s_rig, words, "+OK");
        s_set ("default nopass admin\napp nopass read,write,lock:0");
        redis_rig_words (&s_rig, words,
                         command->first ? "$50\r\nThis user has no permissions to access the '0' key"
                                        : "$55\r\nThis user has no permissions to access the 'orders' key");
    }
    s_set ("default nopass read:orders");
    redis_rig_words (&s_rig, "DM.SCAN 0 orders 0", "*2\r\n$1\r\n0\r\n*0");
    redis_rig_words (&s_rig, "DM.SCAN 0 users 0", NO_KEY);
}

static const struct {
    const char *before, *waits, *wakes;
} s_waits[] = { { "", "BLPOP k 0\r\n", "RPUSH k secret\r\n" },
                { "", "BLMOVE k {k}to LEFT LEFT 0\r\n", "RPUSH k secret\r\n" },
                { "", "BRPOPLPUSH k elsewhere 0\r\n", "RPUSH k secret\r\n" },
                { "", "BZPOPMIN k 0\r\n", "ZADD k 1 secret\r\n" },
                { "", "XREAD BLOCK 0 STREAMS k $\r\n", "XADD k * field secret\r\n" },
                { "CLIENT PAUSE 9000 WRITE\r\n", "GETDEL k\r\n", "CLIENT UNPAUSE\r\n" } };

TEST_LOOP (a_waiting_command_loses_a_permission_that_a_reload_removes, 0, sizeof s_waits / sizeof *s_waits)
{
    s_rig.parks = true;
    s_set ("default nopass admin\napp nopass read,write:*");
    redis_rig_words (&s_rig, "AUTH app x", "+OK");
    redis_rig_send (&s_rig, 1, bytes_str (s_waits[_i].before));
    redis_rig_says (&s_rig, s_waits[_i].waits, "");
    s_set ("default nopass admin\napp nopass read,write:other");
    redis_rig_send (&s_rig, 1, bytes_str (s_waits[_i].wakes));
    redis_rig_says (&s_rig, "", NO_KEY "\r\n");
}

TEST_LOOP (a_reload_ends_a_blocked_command_before_its_key_changes, 0, 5)
{
    s_rig.parks = true;
    s_set ("default nopass read,write:*");
    redis_rig_says (&s_rig, s_waits[_i].waits, "");
    s_set ("default nopass read,write:default");
    redis_rig_says (&s_rig, "", "");
    s_set ("default nopass read,write:other");
    redis_rig_says (&s_rig, "", NO_KEY "\r\n");
}
