//  check_endpoint: endpoints and hosts as people write them are taken, or named with what to write instead.
//  SPDX-License-Identifier: MPL-2.0
#include "base/text/endpoint.h"
#include "base/text/port_map.h"
#include "lib/test.h"

static endpoint_t s_endpoint;

static const char *
s_read (const char *text)
{
    return endpoint_read (bytes_str (text), &s_endpoint);
}

static endpoint_t
s_of (const char *text)
{
    ck_assert_msg (s_read (text) == NULL, "refused: %s", text);
    return s_endpoint;
}

TEST_CASE ("all");

TEST (endpoints_are_taken_apart_and_written_again)
{
    static const struct {
        const char *text;
        endpoint_kind_t kind;
        const char *host;
        uint16_t port;
        const char *again;
    } s_good[] = {
        { "tcp://127.0.0.1:3320", ENDPOINT_IPV4, "127.0.0.1", 3320, "tcp://127.0.0.1:3320" },
        { "tcp://127.0.0.1:*", ENDPOINT_IPV4, "127.0.0.1", 0, "tcp://127.0.0.1:*" },
        { "tcp://127.0.0.1:0", ENDPOINT_IPV4, "127.0.0.1", 0, "tcp://127.0.0.1:*" },
        { "tcp://[::1]:65535", ENDPOINT_IPV6, "[::1]", 65535, "tcp://[::1]:65535" },
        { "tcp://[fe80::1%eth0]:1", ENDPOINT_IPV6, "[fe80::1%eth0]", 1, "tcp://[fe80::1%eth0]:1" },
        { "tcp://*:1", ENDPOINT_ALL, "*", 1, "tcp://*:1" },
        { "tcp://cache-1.example:1", ENDPOINT_NAME, "cache-1.example", 1, "tcp://cache-1.example:1" },
        { "tcp://eth0:1", ENDPOINT_NAME, "eth0", 1, "tcp://eth0:1" },
    };
    for (size_t at = 0; at < sizeof s_good / sizeof s_good[0]; at++) {
        char again[ENDPOINT_HOST_MAX + 16];
        endpoint_t endpoint = s_of (s_good[at].text);
        ck_assert_int_eq (endpoint.kind, s_good[at].kind);
        ck_assert_str_eq (endpoint.host, s_good[at].host);
        ck_assert_uint_eq (endpoint.port, s_good[at].port);
        ck_assert (endpoint_write (&endpoint, again, sizeof again));
        ck_assert_str_eq (again, s_good[at].again);
        ck_assert (!endpoint_write (&endpoint, again, strlen (s_good[at].again)));
    }
    ck_assert_int_eq (s_of ("ipc:///tmp/zgrid").kind, ENDPOINT_INSIDE);
    ck_assert_int_eq (s_of ("inproc://zgrid").kind, ENDPOINT_INSIDE);
}

TEST (what_cannot_be_is_told_with_what_can)
{
    static const char *const s_bad[][2] = {
        { "", "start with tcp://" },
        { "127.0.0.1:3320", "start with tcp://" },
        { "redis://127.0.0.1:1", "start with tcp://" },
        { "TCP://127.0.0.1:1", "lowercase" },
        { "tcp://a:1 tcp://b:1", "several endpoints" },
        { "tcp://a:1;tcp://b:1", "several endpoints" },
        { "tcp://a:b@c:1", "expected tcp://" },
        { "ipc://", "no name" },
        { "tcp://", "expected tcp://" },
        { "tcp://127.0.0.1", "expected tcp://" },
        { "tcp://:3320", "expected tcp://" },
        { "tcp://[::1]", "expected tcp://" },
        { "tcp://::1:3320", "brackets" },
        { "tcp://[127.0.0.1]:1", "brackets" },
        { "tcp://[::1::]:1", "invalid IPv6 address" },
        { "tcp://[1:2:3]:1", "invalid IPv6 address" },
        { "tcp://[1:2:3:4:5:6:7:8:9]:1", "invalid IPv6 address" },
        { "tcp://[12345::]:1", "invalid IPv6 address" },
        { "tcp://[::1%]:1", "invalid IPv6 address" },
        { "tcp://[::1%a,b]:1", "invalid IPv6 address" },
        { "tcp://[::1%a@b]:1", "invalid IPv6 address" },
        { "tcp://300.0.0.1:1", "invalid IPv4 address" },
        { "tcp://10.0.1:1", "invalid IPv4 address" },
        { "tcp://cache 1:1", "invalid characters" },
        { "tcp://-x:1", "invalid characters" },
        { "tcp://a..b:1", "invalid characters" },
        { "tcp://127.0.0.1:", "port" },
        { "tcp://127.0.0.1:65536", "port" },
        { "tcp://127.0.0.1:4294967297", "port" },
        { "tcp://127.0.0.1:12x", "port" },
        { "tcp://127.0.0.1:-1", "port" },
    };
    for (size_t at = 0; at < sizeof s_bad / sizeof s_bad[0]; at++) {
        const char *fault = s_read (s_bad[at][0]);
        ck_assert_msg (fault && strstr (fault, s_bad[at][1]), "%s: %s", s_bad[at][0],
                       fault ? fault : "taken");
    }
    ck_assert_ptr_nonnull (endpoint_read (bytes_of ("tcp://a\0b:1", 11), &s_endpoint));
    static const char *const s_nowhere[] = { "tcp://a:*", "tcp://a:0", "tcp://*:1", "tcp://0.0.0.0:1",
                                             "ipc:///x" };
    for (size_t at = 0; at < sizeof s_nowhere / sizeof s_nowhere[0]; at++)
        ck_assert_ptr_nonnull (endpoint_read_remote (bytes_str (s_nowhere[at]), &s_endpoint));
    ck_assert_ptr_null (endpoint_read_remote (bytes_str ("tcp://a:1"), &s_endpoint));
}

TEST (a_host_stands_alone)
{
    static const char *const s_good[][2] = { { "10.0.0.5", "10.0.0.5" },
                                             { "cache1.example", "cache1.example" },
                                             { "::1", "[::1]" },
                                             { "[2001:db8::5]", "[2001:db8::5]" } };
    static const char *const s_bad[] = { "",        "127.0.0.9:13320", "tcp://127.0.0.9",
                                         "cache 1", "[::1]:1",         "cache1:1",
                                         "[]",      "10.0.0" };
    for (size_t at = 0; at < sizeof s_good / sizeof s_good[0]; at++) {
        ck_assert_ptr_null (endpoint_read_host (bytes_str (s_good[at][0]), &s_endpoint));
        ck_assert_str_eq (s_endpoint.host, s_good[at][1]);
    }
    for (size_t at = 0; at < sizeof s_bad / sizeof s_bad[0]; at++)
        ck_assert_msg (endpoint_read_host (bytes_str (s_bad[at]), &s_endpoint) != NULL, "%s", s_bad[at]);
}

TEST (who_can_connect_is_known)
{
    static const char *const s_loopback[] = {
        "tcp://127.0.0.1:1",          "tcp://127.9.9.9:1", "tcp://[::1]:1", "tcp://[0:0:0:0:0:0:0:1]:1",
        "tcp://[::ffff:127.0.0.1]:1", "tcp://localhost:1", "ipc:///x",      "inproc://x",
        "tcp://LocalHost:1"
    };
    static const char *const s_open[] = { "tcp://*:1",        "tcp://0.0.0.0:1", "tcp://[::]:1",
                                          "tcp://10.0.0.1:1", "tcp://[::2]:1",   "tcp://[::ffff:10.0.0.1]:1",
                                          "tcp://a:1" };
    for (size_t at = 0; at < sizeof s_loopback / sizeof s_loopback[0]; at++) {
        endpoint_t endpoint = s_of (s_loopback[at]);
        ck_assert_msg (endpoint_is_loopback (&endpoint) && !endpoint_is_wildcard (&endpoint), "%s",
                       s_loopback[at]);
    }
    for (size_t at = 0; at < sizeof s_open / sizeof s_open[0]; at++) {
        endpoint_t endpoint = s_of (s_open[at]);
        ck_assert_msg (!endpoint_is_loopback (&endpoint), "%s", s_open[at]);
        ck_assert_int_eq (endpoint_is_wildcard (&endpoint), at < 3);
    }
}

TEST (one_address_covers_another)
{
    static const struct {
        const char *one, *other;
        bool covers, back;
    } s_pairs[] = { { "tcp://*:1", "tcp://10.0.0.1:2", true, false },
                    { "tcp://*:1", "tcp://[::1]:2", false, false },
                    { "tcp://[::]:1", "tcp://10.0.0.1:2", true, false },
                    { "tcp://[::]:1", "tcp://[::1]:2", true, false },
                    { "tcp://127.0.0.1:1", "tcp://localhost:2", true, true },
                    { "tcp://127.0.0.1:1", "tcp://127.0.0.2:2", false, false },
                    { "tcp://[::1]:1", "tcp://[0::1]:2", true, true },
                    { "tcp://[::1]:1", "tcp://127.0.0.1:2", false, false },
                    { "tcp://a:1", "tcp://a:2", true, true },
                    { "tcp://a:1", "tcp://b:2", false, false },
                    { "ipc:///x", "tcp://a:2", false, false } };
    for (size_t at = 0; at < sizeof s_pairs / sizeof s_pairs[0]; at++) {
        endpoint_t one = s_of (s_pairs[at].one), other = s_of (s_pairs[at].other);
        ck_assert_msg (endpoint_covers (&one, &other) == s_pairs[at].covers, "%s", s_pairs[at].one);
        ck_assert_msg (endpoint_covers (&other, &one) == s_pairs[at].back, "%s", s_pairs[at].other);
    }
}

TEST (listed_ports_and_ranges_are_mapped)
{
    static const char map[] = "3320=13320, 3500-3502 = 65533,13320=3320";
    static const uint16_t pairs[][2] = { { 3320, 13320 }, { 13320, 3320 }, { 3499, 3499 }, { 3500, 65533 },
                                         { 3502, 65535 }, { 3503, 3503 },  { 0, 0 } };
    ck_assert_ptr_null (port_map_check (map));
    ck_assert_ptr_null (port_map_check (""));
    for (size_t at = 0; at < sizeof pairs / sizeof pairs[0]; at++)
        ck_assert_uint_eq (port_map_apply (map, pairs[at][0]), pairs[at][1]);
}

TEST (invalid_port_maps_are_rejected)
{
    static const char *const maps[] = { "3320",    "13320:3320",  "0=1",       "1=0",         "1=65536",
                                        "5-4=1",   "1-2=65535",   "1=2;3=4",   ",",           "1=2 3=4",
                                        "1-3=7-9", "1-3=11,3=20", "1-3=7,5=9", "4294967297=1" };
    for (size_t at = 0; at < sizeof maps / sizeof maps[0]; at++)
        ck_assert_msg (port_map_check (maps[at]), "accepted: %s", maps[at]);
}
