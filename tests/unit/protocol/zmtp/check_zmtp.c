//  check_zmtp: greeting, handshake and frames of ZeroMQ's protocol, in whatever pieces they come.
//  SPDX-License-Identifier: MPL-2.0
#include <sodium.h>

#include "lib/dice.h"
#include "lib/test.h"
#include "protocol/zmtp/zmtp.h"

static buf_t s_out;
static zmtp_t s_server;

static curve_config_t s_server_keys, s_client_keys;
static bool s_admits; // Any key

//  Differs between calls, and is the same in each run.
static void
s_random (void *data, size_t size)
{
    static uint8_t s_last;
    memset (data, ++s_last, size);
}

static bool
s_knows (void *arg, const uint8_t *user)
{
    (void) arg;
    return s_admits && memcmp (user, s_client_keys.public_key, CURVE_KEY) == 0;
}

static void
s_make_keys (void)
{
    s_server_keys = (curve_config_t) { .random = s_random, .knows = s_knows };
    s_client_keys = (curve_config_t) { .random = s_random };
    s_random (s_server_keys.secret_key, CURVE_KEY);
    s_random (s_client_keys.secret_key, CURVE_KEY);
    crypto_scalarmult_base (s_server_keys.public_key, s_server_keys.secret_key);
    crypto_scalarmult_base (s_client_keys.public_key, s_client_keys.secret_key);
    memcpy (s_client_keys.server_key, s_server_keys.public_key, CURVE_KEY);
    s_admits = true;
}

static void
s_setup (void)
{
    s_make_keys ();
    s_server = (zmtp_t) { .server = true };
    s_out = (buf_t) BUF_INIT;
}

static void
s_teardown (void)
{
    curve_destroy (&s_server.curve);
    buf_clear (&s_out);
}

//  Gives a peer what came, in pieces of `piece` bytes. Returns why it refused; NULL: it did not.
static const char *
s_feed (zmtp_t *peer, bytes_t input, size_t piece, buf_t *out)
{
    const char *fault = NULL;
    size_t used = 0;
    for (size_t there = piece; !fault && used < input.size && peer->state != ZMTP_OPEN;) {
        there = there < input.size ? there : input.size;
        size_t taken = zmtp_handshake (peer, bytes_of (input.data + used, there - used), out, &fault);
        used += taken;
        if (taken == 0 && there == input.size)
            break;
        there += taken ? 0 : piece;
    }
    return fault;
}

TEST_CASE ("zmtp", .setup = s_setup, .teardown = s_teardown);

TEST (both_ends_open_whatever_the_pieces)
{
    for (size_t piece = 1; piece < 130; piece++) {
        zmtp_t client;
        buf_t to_server = BUF_INIT, to_client = BUF_INIT;
        s_server = (zmtp_t) { .server = true };
        zmtp_connect (&client, NULL, &to_server);

        ck_assert_ptr_null (s_feed (&s_server, buf_bytes (&to_server), piece, &to_client));
        ck_assert_ptr_null (s_feed (&client, buf_bytes (&to_client), piece, &to_server));

        ck_assert_int_eq (s_server.state, ZMTP_OPEN);
        ck_assert_int_eq (client.state, ZMTP_OPEN);
        buf_clear (&to_server);
        buf_clear (&to_client);
    }
}

//  As libzmq 3.2 greets: ZMTP 2, a DEALER without an identity.
TEST (version_2_opens)
{
    static const uint8_t s_old[] = { 0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 1, 5, 0, 0 };

    ck_assert_ptr_null (s_feed (&s_server, bytes_of (s_old, sizeof s_old), 1, &s_out));

    ck_assert_int_eq (s_server.state, ZMTP_OPEN);
    ck_assert_uint_eq (s_out.size, 11 + 3); // Its greeting, its type, an empty identity
    ck_assert_uint_eq (s_out.data[11], 6);
}

//  What a subscriber sends first.
static bytes_t
s_subscriber (buf_t *greeting)
{
    zmtp_t client;
    static const uint8_t s_ready[] = "\4\x19\5READY\x0bSocket-Type\0\0\0\3SUB";
    zmtp_connect (&client, NULL, greeting);
    greeting->size = 64;
    buf_add (greeting, s_ready, sizeof s_ready - 1);
    return buf_bytes (greeting);
}

TEST (a_subscriber_meets_a_publisher_where_it_may_come)
{
    static const uint8_t s_xpub[] = "\4\x1a\5READY\x0bSocket-Type\0\0\0\4XPUB";
    buf_t greeting = BUF_INIT;
    ck_assert_ptr_nonnull (s_feed (&s_server, s_subscriber (&greeting), 200, &s_out));

    for (size_t piece = 1; piece < 100; piece++) {
        buf_reset (&s_out);
        s_server = (zmtp_t) { .server = true, .takes_sub = true };
        ck_assert_ptr_null (s_feed (&s_server, buf_bytes (&greeting), piece, &s_out));
        ck_assert_int_eq (s_server.state, ZMTP_OPEN);
        ck_assert (s_server.is_sub);
        ck_assert_uint_eq (s_out.size, 64 + sizeof s_xpub - 1);
        ck_assert_mem_eq (s_out.data + 64, s_xpub, sizeof s_xpub - 1);
    }
    buf_clear (&greeting);
}

TEST (clients_that_wait_for_the_server_meet_a_router)
{
    static const uint8_t s_router[] = "\4\x1c\5READY\x0bSocket-Type\0\0\0\6ROUTER";
    zmtp_t client;
    buf_t greeting = BUF_INIT;
    zmtp_connect (&client, NULL, &greeting);
    greeting.size = 64;
    for (int late = 0; late < 2; late++) { // Its greeting is there by then, or not
        buf_reset (&s_out);
        s_server = (zmtp_t) { .server = true, .takes_sub = true };
        if (!late)
            ck_assert_ptr_null (s_feed (&s_server, buf_bytes (&greeting), 200, &s_out));
        ck_assert (zmtp_go_first (&s_server, &s_out) == !late);
        ck_assert (!zmtp_go_first (&s_server, &s_out));
        if (late)
            ck_assert_ptr_null (s_feed (&s_server, buf_bytes (&greeting), 200, &s_out));
        ck_assert_uint_eq (s_out.size, 64 + sizeof s_router - 1);
        ck_assert_mem_eq (s_out.data + 64, s_router, sizeof s_router - 1);
        ck_assert_ptr_null (s_feed (&s_server, bytes_of (s_router, sizeof s_router - 1), 200, &s_out));
        ck_assert_int_eq (s_server.state, ZMTP_OPEN);
        ck_assert_uint_eq (s_out.size, 64 + sizeof s_router - 1);
    }
    buf_clear (&greeting);
}

TEST (others_meet_a_router_there)
{
    zmtp_t client;
    buf_t greeting = BUF_INIT;
    zmtp_connect (&client, NULL, &greeting);
    s_server.takes_sub = true;
    ck_assert_ptr_null (s_feed (&s_server, buf_bytes (&greeting), 200, &s_out));
    ck_assert (!s_server.is_sub);
    ck_assert_ptr_null (s_feed (&client, buf_bytes (&s_out), 200, &greeting));
    ck_assert_int_eq (client.state, ZMTP_OPEN);
    buf_clear (&greeting);
}

static const struct {
    const char *why;
    size_t at; // In the greeting that a client sends
    uint8_t byte;
} s_faults[] = {
    { "not ZMTP", 0, 'G' },
    { "not ZMTP", 9, 0x7e },
    { "ZMTP versions before 2.0 are not supported", 10, 0 },
    { "the security mechanism is not NULL", 12, 'P' },
    { "invalid ZMTP handshake", 64, 0 },
    { "rejected by the peer", 67, 'X' },
    { "the socket type is not REQ, DEALER or ROUTER", 88, 'S' },
};

TEST_LOOP (a_faulty_greeting_is_refused, 0, sizeof s_faults / sizeof *s_faults)
{
    zmtp_t client;
    buf_t greeting = BUF_INIT;
    zmtp_connect (&client, NULL, &greeting);
    greeting.data[s_faults[_i].at] = s_faults[_i].byte;

    const char *why = s_feed (&s_server, buf_bytes (&greeting), greeting.size, &s_out);

    ck_assert_ptr_nonnull (why);
    ck_assert_str_eq (why, s_faults[_i].why);
    buf_clear (&greeting);
}

TEST (frames_come_out_as_they_went_in)
{
    static uint8_t s_large[70000];
    const bytes_t frames[] = { bytes_of (NULL, 0), bytes_of (s_large, 255), bytes_of (s_large, 256),
                               bytes_of (s_large, sizeof s_large) };
    zmtp_write (&s_out, frames, 4);
    size_t at = 0;
    for (size_t number = 0; number < 4; number++) {
        zmtp_frame_t frame;
        ck_assert (!zmtp_frame (bytes_of (s_out.data + at, 1), &frame));
        ck_assert (zmtp_frame (bytes_of (s_out.data + at, s_out.size - at), &frame));
        ck_assert_uint_eq (frame.size, frames[number].size);
        ck_assert_int_eq (frame.more, number < 3);
        ck_assert (!frame.command);
        at += frame.header + frame.size;
    }
    ck_assert_uint_eq (at, s_out.size);
}

TEST (a_ping_is_answered_with_its_context)
{
    ck_assert (zmtp_command (&s_server, bytes_of ("\4PING\0\1abc", 10), &s_out));
    ck_assert_uint_eq (s_out.size, 2 + 5 + 3);
    ck_assert_mem_eq (s_out.data + 2, "\4PONGabc", 8);
    ck_assert (!zmtp_command (&s_server, bytes_of ("\5ERROR\0", 7), &s_out));
}

//  Shakes hands in pieces; both have keys, or one of them. Returns why one of them refused; NULL: both are
//  open.
static const char *
s_meet (zmtp_t *client, bool client_has_keys, bool server_has_keys, size_t piece)
{
    buf_t to_server = BUF_INIT, to_client = BUF_INIT;
    size_t sent = 0, answered = 0;
    const char *fault = NULL;
    curve_destroy (&s_server.curve);
    s_server = (zmtp_t) { .server = true,
                          .curve = server_has_keys ? curve_new (&s_server_keys, true) : NULL };
    zmtp_connect (client, client_has_keys ? curve_new (&s_client_keys, false) : NULL, &to_server);
    while (!fault && (sent < to_server.size || answered < to_client.size)) {
        size_t end = to_server.size;
        fault = s_feed (&s_server, bytes_of (to_server.data + sent, end - sent), piece, &to_client);
        sent = end;
        end = to_client.size;
        const char *other = s_feed (client, bytes_of (to_client.data + answered, end - answered), piece,
                                    &to_server);
        fault = fault ? fault : other;
        answered = end;
    }
    buf_clear (&to_server);
    buf_clear (&to_client);
    return fault;
}

TEST (both_ends_open_with_keys_whatever_the_pieces)
{
    for (size_t piece = 1; piece < 300; piece += 7) {
        zmtp_t client;
        ck_assert_ptr_null (s_meet (&client, true, true, piece));
        ck_assert (s_server.state == ZMTP_OPEN && s_server.sealed);
        ck_assert (client.state == ZMTP_OPEN && client.sealed);
        curve_destroy (&client.curve);
    }
}

TEST (who_has_no_key_or_an_unknown_one_is_refused)
{
    zmtp_t client;
    ck_assert_str_eq (s_meet (&client, false, true, 1000), "no encryption");
    ck_assert_str_eq (s_meet (&client, true, false, 1000), "the security mechanism is not NULL");
    curve_destroy (&client.curve);
    s_admits = false;
    ck_assert_str_eq (s_meet (&client, true, true, 1000), "unknown key");
    curve_destroy (&client.curve);
    s_client_keys.server_key[0] ^= 1;
    ck_assert_str_eq (s_meet (&client, true, true, 1000), "the client expects a different server key");
    curve_destroy (&client.curve);
}

TEST (a_client_learns_why_it_is_refused)
{
    static const uint8_t s_wants[] = { 0xff, 0, 0, 0,   0,   0,   0,   0,   1,
                                       0x7f, 3, 0, 'C', 'U', 'R', 'V', 'E', [63] = 0 };
    zmtp_t client;
    zmtp_connect (&client, NULL, &s_out);
    ck_assert_str_eq (s_feed (&client, bytes_of (s_wants, sizeof s_wants), 1, &s_out), ZMTP_WANTS_KEY);

    static const uint8_t s_refuses[] = "\4\12\5ERROR\3"
                                       "400";
    zmtp_connect (&client, curve_new (&s_client_keys, false), &s_out);
    ck_assert_ptr_null (s_feed (&client, bytes_of (s_wants, sizeof s_wants), 1, &s_out));
    ck_assert_str_eq (s_feed (&client, bytes_of (s_refuses, 12), 1, &s_out), ZMTP_REFUSED_KEY);
    curve_destroy (&client.curve);
}

static bool
s_admits_secret (void *arg, bytes_t name, bytes_t secret, uint8_t user[CURVE_KEY])
{
    (void) arg;
    memset (user, 7, CURVE_KEY);
    return bytes_equal (name, bytes_str ("app")) && bytes_equal (secret, bytes_str ("sesame"));
}

//  What a client sends that names its user by PLAIN. Returns why it is refused.
static const char *
s_name_user (bool covered, const char *hello, size_t size)
{
    static const uint8_t greeting[64] = { 0xff, 0, 0, 0, 0, 0, 0, 0, 1, 0x7f, 3, 0, 'P', 'L', 'A', 'I', 'N' };
    static const uint8_t initiate[] = "\4\x1f\10INITIATE\xbSocket-Type\0\0\0\6DEALER";
    buf_t input = BUF_INIT;
    buf_add (&input, greeting, sizeof greeting);
    buf_add (&input, hello, size);
    buf_add (&input, initiate, sizeof initiate - 1);
    curve_destroy (&s_server.curve);
    s_server_keys.admits = s_admits_secret;
    s_server = (zmtp_t) { .server = true, .covered = covered, .curve = curve_new (&s_server_keys, true) };
    buf_reset (&s_out);
    const char *fault = s_feed (&s_server, buf_bytes (&input), 1, &s_out);
    buf_clear (&input);
    return fault;
}

TEST (plain_names_a_user_inside_tls_alone)
{
    static const char s_right[] = "\4\21\5HELLO\3app\6sesame", s_wrong[] = "\4\21\5HELLO\3app\6sesami";
    static const char s_short[] = "\4\21\5HELLO\3app\7sesame", s_long[] = "\4\21\5HELLO\3app\5sesame";
    ck_assert_ptr_null (s_name_user (true, s_right, sizeof s_right - 1));
    ck_assert_ptr_nonnull (zmtp_user (&s_server));
    ck_assert_uint_eq (zmtp_user (&s_server)[0], 7);
    ck_assert (!s_server.sealed);
    ck_assert_ptr_nonnull (memmem (s_out.data, s_out.size, "\4\10\7WELCOME\4", 11));

    ck_assert_str_eq (s_name_user (false, s_right, sizeof s_right - 1), "no encryption");
    ck_assert_ptr_null (zmtp_user (&s_server));
    ck_assert_str_eq (s_name_user (true, s_wrong, sizeof s_wrong - 1), "unknown user or wrong secret");
    ck_assert_ptr_nonnull (memmem (s_out.data, s_out.size, "\5ERROR\003400", 10));
    ck_assert_str_eq (s_name_user (true, s_short, sizeof s_short - 1), "invalid PLAIN handshake");
    ck_assert_str_eq (s_name_user (true, s_long, sizeof s_long - 1), "invalid PLAIN handshake");
    ck_assert_str_eq (s_name_user (true, "", 0), "invalid PLAIN handshake");
}

TEST (keys_can_be_optional)
{
    zmtp_t client;
    s_server_keys.optional = true;
    ck_assert_ptr_null (s_meet (&client, false, true, 1));
    ck_assert (s_server.state == ZMTP_OPEN && !s_server.sealed);
    ck_assert_ptr_null (s_meet (&client, true, true, 1));
    ck_assert (s_server.state == ZMTP_OPEN && s_server.sealed);
    curve_destroy (&client.curve);
}

//  What stands in the place of a sealed message can be read as plain frames.
TEST (sealed_frames_become_plain_ones)
{
    static uint8_t s_content[70000];
    static const size_t s_sizes[] = { 0, 1, 222, 223, 255, 256, sizeof s_content };
    bytes_t frames[7];
    zmtp_t client;
    zmtp_frame_t frame;
    memset (s_content, 'x', sizeof s_content);
    ck_assert_ptr_null (s_meet (&client, true, true, 1000));
    for (size_t at = 0; at < 7; at++)
        frames[at] = bytes_of (s_content, s_sizes[at]);
    zmtp_write_sealed (&client, &s_out, frames, 7);
    for (size_t at = 0; at < s_out.size; at += frame.header + frame.size) {
        ck_assert (zmtp_frame (bytes_of (s_out.data + at, s_out.size - at), &frame));
        ck_assert (!frame.command && !frame.more);
        ck_assert (zmtp_unseal (&s_server, s_out.data + at, &frame));
    }
    size_t number = 0;
    for (size_t at = 0; at < s_out.size; at += frame.header + frame.size) {
        ck_assert (zmtp_frame (bytes_of (s_out.data + at, s_out.size - at), &frame));
        if (frame.command)
            continue;
        ck_assert_uint_eq (frame.size, s_sizes[number]);
        ck_assert_int_eq (frame.more, number < 6);
        ck_assert_mem_eq (s_out.data + at + frame.header, s_content, frame.size);
        number++;
    }
    ck_assert_uint_eq (number, 7);
    curve_destroy (&client.curve);
}

TEST (a_ping_is_answered_sealed)
{
    zmtp_t client;
    zmtp_frame_t frame;
    ck_assert_ptr_null (s_meet (&client, true, true, 1000));
    ck_assert (zmtp_command (&s_server, bytes_of ("\4PING\0\1abc", 10), &s_out));
    ck_assert (zmtp_frame (buf_bytes (&s_out), &frame));
    ck_assert (zmtp_unseal (&client, s_out.data, &frame));
    ck_assert (frame.command && frame.size == 8);
    ck_assert_mem_eq (s_out.data + frame.header, "\4PONGabc", 8);
    curve_destroy (&client.curve);
}

TEST (sealed_commands_have_the_flag_of_libzmq)
{
    zmtp_t client;
    zmtp_frame_t frame;
    uint8_t flags, sealed[2 + CURVE_SEAL + 7] = { 0, CURVE_SEAL + 7 };
    ck_assert_ptr_null (s_meet (&client, true, true, 1000));
    curve_seal (client.curve, 2, bytes_of ("\4PING\0\1", 7), sealed + 2);
    ck_assert (zmtp_frame (bytes_of (sealed, sizeof sealed), &frame));
    ck_assert (zmtp_unseal (&s_server, sealed, &frame) && frame.command && !frame.more);
    ck_assert (zmtp_command (&s_server, bytes_of (sealed + frame.header, frame.size), &s_out));
    ck_assert (curve_open (client.curve, s_out.data + 2, s_out.size - 2, &flags));
    ck_assert_uint_eq (flags, 2);
    curve_destroy (&client.curve);
}

//  Random bytes behind a good beginning: it refuses or wants more, and reads nothing beyond them
//  (AddressSanitizer looks).
TEST (random_bytes_do_no_harm)
{
    dice_t dice = { .seed = dice_seed (7) };
    for (int round = 0; round < 20000; round++) {
        zmtp_t client;
        buf_t greeting = BUF_INIT, out = BUF_INIT;
        zmtp_connect (&client, NULL, &greeting);
        size_t keep = dice_roll (&dice, (uint32_t) greeting.size + 1);
        for (size_t at = keep; at < greeting.size; at++)
            greeting.data[at] = (uint8_t) dice_roll (&dice, 256);
        uint8_t *exact = malloc (greeting.size);
        assert (exact);
        memcpy (exact, greeting.data, greeting.size);
        s_server = (zmtp_t) { .server = true };
        s_feed (&s_server, bytes_of (exact, greeting.size), 1 + dice_roll (&dice, 120), &out);
        ck_assert_uint_lt (out.size, 200);
        free (exact);
        buf_clear (&greeting);
        buf_clear (&out);
    }
}
