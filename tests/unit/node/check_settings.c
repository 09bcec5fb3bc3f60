//  check_settings: names, types, ranges, the file format with its messages, the environment.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <zgrid_error.h>

#include "base/mem.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "node/settings/settings.h"

extern char **environ;

static settings_t *s_settings;
static buf_t s_why;
static char s_text[65536];

static void
s_setup (void)
{
    s_settings = settings_new ();
    assert (s_settings);
}

static void
s_teardown (void)
{
    settings_destroy (&s_settings);
    buf_clear (&s_why);
}

//  What was added to why since the last call.
static const char *
s_said (void)
{
    assert (s_why.size < sizeof s_text);
    if (s_why.size)
        memcpy (s_text, s_why.data, s_why.size);
    s_text[s_why.size] = 0;
    buf_reset (&s_why);
    return s_text;
}

static int
s_set (const char *name, const char *value)
{
    return settings_set (s_settings, name, value, &s_why);
}

static int
s_parse (const char *text)
{
    return settings_parse (s_settings, "z.conf", bytes_str (text), &s_why);
}

static void
s_expect_mistake (const char *text, const char *said)
{
    ck_assert_int_eq (s_parse (text), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), said);
}

TEST_CASE ("settings", .setup = s_setup, .teardown = s_teardown, .timeout = TEST_TIMEOUT);

TEST (the_default_name_depends_only_on_the_host_and_the_address)
{
    char first[65], other[65], process[16];
    snprintf (process, sizeof process, "-%d", (int) getpid ());
    s_set ("node.peer", "tcp://*:3330");
    settings_default_name (s_settings, "10.0.0.1", first, sizeof first);
    ck_assert_str_ne (strrchr (first, '-'), process);
    s_set ("node.client", "tcp://*:4320");
    settings_default_name (s_settings, "10.0.0.1", other, sizeof other);
    ck_assert_str_eq (first, other);
    settings_default_name (s_settings, "10.0.0.2", other, sizeof other);
    ck_assert_str_ne (first, other);
    s_set ("node.peer", "tcp://*:4330");
    settings_default_name (s_settings, "10.0.0.1", other, sizeof other);
    ck_assert_str_ne (first, other);

    s_set ("node.peer", "tcp://127.0.0.1:*");
    s_set ("node.client", "tcp://127.0.0.1:*");
    settings_default_name (s_settings, "", other, sizeof other);
    ck_assert_str_eq (strrchr (other, '-'), process);
}

TEST (every_setting_has_its_default_and_takes_its_own_value)
{
    for (int id = 0; id < SETTING_LIMIT; id++) {
        char value[5000];
        snprintf (value, sizeof value, "%s", settings_value (s_settings, (setting_t) id));
        static const char *const names[] = {
#define SETTING(section, name, scope, type, standard, min, max, unit, purpose) #section "." #name,
#include "setting.def"
#undef SETTING
        };
        static const char *const standards[] = {
#define SETTING(section, name, scope, type, standard, min, max, unit, purpose) standard,
#include "setting.def"
#undef SETTING
        };
        ck_assert_str_eq (value, standards[id]);
        ck_assert_int_eq (settings_find (names[id]), id);
        ck_assert_int_eq (s_set (names[id], value), ZGRID_OK);
        ck_assert_str_eq (settings_value (s_settings, (setting_t) id), value);
    }
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_OK);
    ck_assert_str_eq (s_said (), "");
}

TEST (numbers_take_suffixes_of_their_unit)
{
    ck_assert_int_eq (s_set ("limits.value_max", "2MiB"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_value_max), 2097152);
    ck_assert_int_eq (s_set ("memory.limit", "3GiB"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_memory_limit), UINT64_C (3221225472));
    ck_assert_int_eq (s_set ("limits.key_max", "1KiB"), ZGRID_OK);
    ck_assert_str_eq (settings_value (s_settings, SETTING_limits_key_max), "1024");
    ck_assert_int_eq (s_set ("limits.mute_for", "2m"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_mute_for), 120000);
    ck_assert_int_eq (s_set ("limits.drain", "3s"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_drain), 3000);
    ck_assert_int_eq (s_set ("limits.drain", "250ms"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_drain), 250);
    ck_assert_int_eq (s_set ("memory.limit", "4gb"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_memory_limit), UINT64_C (4) << 30);
    ck_assert_int_eq (s_set ("limits.leave", "1h"), ZGRID_OK);
    ck_assert_int_eq (s_set ("memory.entries", "10M"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_memory_entries), 10000000);
    ck_assert_int_eq (s_set ("limits.maps", "1KiB"), ZGRID_MALFORMED);
    ck_assert_int_eq (s_set ("limits.drain", "1KiB"), ZGRID_MALFORMED);
    ck_assert_int_eq (s_set ("limits.key_max", "1s"), ZGRID_MALFORMED);
}

TEST (a_wrong_value_says_what_is_taken_and_changes_nothing)
{
    ck_assert_int_eq (s_set ("limits.key_max", "abc"), ZGRID_MALFORMED);
    ck_assert_str_eq (
        s_said (),
        "limits.key_max: \"abc\" is not a number; expected 1 to 65536 bytes (allowed suffixes: K, M, G "
        "or T, in powers of 1,024)");
    ck_assert_int_eq (s_set ("limits.key_max", "65537"), ZGRID_MALFORMED);
    ck_assert_str_eq (
        s_said (),
        "limits.key_max: \"65537\" is out of range; expected 1 to 65536 bytes (allowed suffixes: K, M, "
        "G or T, in powers of 1,024)");
    ck_assert_int_eq (s_set ("limits.drain", "601s"), ZGRID_MALFORMED);
    ck_assert_str_eq (
        s_said (),
        "limits.drain: \"601s\" is out of range; expected 0 to 600000 milliseconds (allowed suffixes: "
        "ms, s, m, h or d)");
    ck_assert_int_eq (s_set ("cluster.partitions", "0"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "cluster.partitions: \"0\" is out of range; expected 1 to 16384 partitions");
    ck_assert_int_eq (s_set ("node.insecure", "maybe"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "node.insecure: \"maybe\" is invalid; expected true or false");
    ck_assert_int_eq (s_set ("log.level", "warn"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (),
                      "log.level: \"warn\" is invalid; expected one of info, error, warning, debug");

    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_key_max), 65536);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_drain), 5000);
    ck_assert (!settings_bool (s_settings, SETTING_node_insecure));
    ck_assert_str_eq (settings_text (s_settings, SETTING_log_level), "info");
}

TEST (numbers_that_are_none_are_refused)
{
    static const char *const wrong[] = { "",
                                         "-1",
                                         "+1",
                                         "0x10",
                                         "1e3",
                                         "1.5",
                                         "18446744073709551616",
                                         "99999999999999999999999",
                                         "17179869184GiB",
                                         "1s",
                                         "1,5M",
                                         "MiB" };
    for (size_t at = 0; at < sizeof wrong / sizeof wrong[0]; at++)
        ck_assert_msg (s_set ("limits.value_max", wrong[at]) == ZGRID_MALFORMED, "taken: '%s'", wrong[at]);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_value_max), 67108864);
}

TEST (texts_are_bounded_and_text)
{
    char name[66];
    memset (name, 'n', 65);
    name[65] = 0;
    ck_assert_int_eq (s_set ("node.name", name), ZGRID_MALFORMED);
    ck_assert_ptr_nonnull (strstr (s_said (), " is 65 bytes long; expected 0 to 64"));
    name[64] = 0;
    ck_assert_int_eq (s_set ("node.name", name), ZGRID_OK);
    ck_assert_int_eq (s_set ("node.name", "a\nb"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "node.name: invalid byte 0x0a");
    ck_assert_int_eq (s_set ("node.name", "a\xff"), ZGRID_MALFORMED);
    ck_assert_int_eq (s_set ("node.name", "'a\""), ZGRID_MALFORMED);
    ck_assert_int_eq (s_set ("node.name", "gr\xc3\xbc\xc3\x9f"), ZGRID_OK);
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "gr\xc3\xbc\xc3\x9f");
}

TEST (an_unknown_name_gets_the_nearest)
{
    ck_assert_int_eq (s_set ("limits.keymax", "1"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "no such setting: \"limits.keymax\"; did you mean limits.key_max?");
    ck_assert_int_eq (s_set ("frame_max", "1"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "no such setting: \"frame_max\"; did you mean limits.frame_max?");
    ck_assert_int_eq (s_set ("node.policy", "1"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "no such setting: \"node.policy\"; did you mean memory.policy?");
    ck_assert_int_eq (s_set ("quite.different", "1"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "no such setting: \"quite.different\"");
    ck_assert_int_eq (s_set ("", "1"), ZGRID_MALFORMED);
    ck_assert_int_eq (s_set (".", "1"), ZGRID_MALFORMED);
}

TEST (a_file_sets_what_it_names)
{
    int rc = s_parse ("#  A comment\n"
                      "\n"
                      "node\n"
                      "    name = \"a # b\"   # quoted\n"
                      "    client = tcp://127.0.0.1:0\r\n"
                      "limits\n"
                      "      # any indentation\n"
                      "    key_max=256 # a comment\n"
                      "    drain   =   2s\n"
                      "log\n"
                      "    file = 'x\"y'\n"
                      "    level = debug");
    ck_assert_str_eq (s_said (), "");
    ck_assert_int_eq (rc, ZGRID_OK);
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "a # b");
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_client), "tcp://127.0.0.1:0");
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_key_max), 256);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_drain), 2000);
    ck_assert_str_eq (settings_text (s_settings, SETTING_log_file), "x\"y");
    ck_assert_str_eq (settings_text (s_settings, SETTING_log_level), "debug");
}

TEST (a_file_is_read_as_any_editor_saves_it)
{
    static const char *const files[] = {
        "\xef\xbb\xbfnode\r\n    name = shop\r\nlog\r\n    level = warning\r\n",
        "\xef\xbb\xbf#  By the installer\r\nNode\r\n    Name = shop\r\nLOG\r\n    Level = Warning",
        "node\r    name = shop\rlog\r    level = warning\r",
        "node\n    name = 'shop'\r\nlog\n    level = \"warning\"\n\n\n",
    };
    for (size_t at = 0; at < sizeof files / sizeof files[0]; at++) {
        settings_t *own = settings_new ();
        assert (own);
        int status = settings_parse (own, "z.conf", bytes_str (files[at]), &s_why);
        ck_assert_str_eq (s_said (), "");
        ck_assert_int_eq (status, ZGRID_OK);
        ck_assert_str_eq (settings_text (own, SETTING_node_name), "shop");
        ck_assert_str_eq (settings_text (own, SETTING_log_level), "warning");
        settings_destroy (&own);
    }
    static const char wide[] = "\xff\xfen\0o\0d\0e\0\n\0 \0 \0 \0 \0n\0a\0m\0e\0=\0x\0\n\0";
    bytes_t text = bytes_of (wide, sizeof wide - 1);
    ck_assert_int_eq (settings_parse (s_settings, "z.conf", text, &s_why), ZGRID_OK);
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "x");
    text = bytes_of (text.data + 2, text.size - 2);
    ck_assert_int_eq (settings_parse (s_settings, "z.conf", text, &s_why), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "z.conf:1: found a NUL byte: the file is not text, or is UTF-16 without a "
                                 "byte order mark; save it as UTF-8");
    s_expect_mistake ("node\r\n\r\n    name = \xe2\x80\x9cshop\xe2\x80\x9d\r\n",
                      "z.conf:3: found a typographic quote; use a plain quote, or none");
    s_expect_mistake (
        "node\n    name =\u00a0shop\n",
        "z.conf:2: the value contains a non-ASCII space; use a plain space, or put the value in quotes");
}

TEST (names_in_a_file_are_checked)
{
    s_expect_mistake ("limit\n    key_max = 1\n",
                      "z.conf:1: no such section: \"limit\"; did you mean limits?");
    s_expect_mistake (
        "\nkey_max = 1\n",
        "z.conf:2: no such section: \"key_max\"; key_max belongs in section limits, indented by 4 spaces");
    s_expect_mistake ("limits\n    key_maxx = 1\n",
                      "z.conf:2: no such setting in section limits: \"key_maxx\"; did you mean key_max?");
    s_expect_mistake (
        "node\n    policy = lru\n",
        "z.conf:2: no such setting in section node: \"policy\"; did you mean policy, in section memory?");
    s_expect_mistake ("node\n    entirely_else = 1\n",
                      "z.conf:2: no such setting in section node: \"entirely_else\"");
    s_expect_mistake ("    name = x\n", "z.conf:1: found a setting before the first section");
    s_expect_mistake ("node = 1\n", "z.conf:1: unexpected text after the section name");
    s_expect_mistake ("node\nlog\nnode\n", "z.conf:3: duplicate section node (first defined on line 1)");
    s_expect_mistake ("node\n    name = a\n    name = b\n",
                      "z.conf:3: duplicate setting node.name (first set on line 2)");
}

TEST (values_in_a_file_are_checked)
{
    s_expect_mistake ("limits\n    maps = many\n",
                      "z.conf:2: limits.maps: \"many\" is not a number; expected 1 to 65535 maps");
    s_expect_mistake ("limits\n    maps\n", "z.conf:2: expected '=' after maps");
    s_expect_mistake ("limits\n    maps 4\n", "z.conf:2: expected '=' after maps");
    s_expect_mistake ("node\n    name = a#b\n",
                      "z.conf:2: '#' inside a value starts a comment; put the value in quotes");
    s_expect_mistake ("node\n    name = #b\n",
                      "z.conf:2: '#' inside a value starts a comment; put the value in quotes");
    s_expect_mistake ("node\n    name = \"a\n", "z.conf:2: missing closing quote");
    s_expect_mistake ("node\n    name = \"a\" b\n", "z.conf:2: unexpected text after the closing quote");
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "");
}

TEST (the_form_of_a_file_is_checked)
{
    s_expect_mistake ("node\n\tname = a\n",
                      "z.conf:2: found a tab in the indentation; indent settings by 4 spaces");
    s_expect_mistake (
        "node\n  name = a\n",
        "z.conf:2: indented by 2 spaces; do not indent sections, and indent settings by 4 spaces");
    s_expect_mistake (
        "node\n        name = a\n",
        "z.conf:2: indented by 8 spaces; do not indent sections, and indent settings by 4 spaces");
    s_expect_mistake ("node\n    = a\n", "z.conf:2: expected a name or '#' at the start of the line");
    s_expect_mistake ("node\n    name = a\x01\n", "z.conf:2: invalid byte 0x01 in column 13");
    s_expect_mistake ("node\n    name = a\x1f\n", "z.conf:2: invalid byte 0x1f in column 13");
    s_expect_mistake ("node\n    name = a\x7f\n", "z.conf:2: invalid byte 0x7f in column 13");
    s_expect_mistake ("node\n    name = \xc3(\n",
                      "z.conf:2: invalid byte 0xc3 in column 12; save the file as UTF-8");
    ck_assert_int_eq (settings_parse (s_settings, "z.conf", bytes_of ("node\n\0", 6), &s_why),
                      ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "z.conf:2: invalid byte 0x00 in column 1");
}

TEST (lines_files_and_mistakes_are_bounded)
{
    size_t size = 1024 * 1024 + 1;
    char *text = malloc (size + 1);
    assert (text);
    memset (text, 'x', size);
    text[size] = 0;
    s_expect_mistake (text, "z.conf:1: the file is larger than 1048576 bytes");
    text[8193] = 0;
    s_expect_mistake (text, "z.conf:1: the line is 8193 bytes long; the maximum is 8192");
    for (size_t at = 0; at < 4000; at += 2)
        memcpy (text + at, "y\n", 3);
    ck_assert_int_eq (s_parse (text), ZGRID_MALFORMED);
    const char *said = s_said ();
    ck_assert_ptr_nonnull (strstr (said, "\nz.conf:50: no such section"));
    ck_assert_ptr_nonnull (strstr (said, "\nz.conf:51: too many errors; the rest are not shown"));
    ck_assert_ptr_null (strstr (said, "z.conf:52"));
    free (text);
}

TEST (every_mistake_is_told_and_nothing_changes)
{
    s_expect_mistake (
        "node\n    name = good\n    nam = x\nlogs\n    level = debug\nlimits\n    maps = 0\n",
        "z.conf:3: no such setting in section node: \"nam\"; did you mean name?\nz.conf:4: no such "
        "section: \"logs\"; did you mean log?\nz.conf:7: limits.maps: \"0\" is out of range; expected 1 "
        "to 65535 maps");
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "");
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_maps), 1024);
}

TEST (what_is_printed_can_be_read_again)
{
    ck_assert_int_eq (s_set ("node.name", "it's # 1"), ZGRID_OK);
    ck_assert_int_eq (s_set ("log.file", " \"spaces\" "), ZGRID_OK);
    ck_assert_int_eq (s_set ("limits.drain", "7s"), ZGRID_OK);
    ck_assert_int_eq (s_set ("node.insecure", "true"), ZGRID_OK);
    buf_t first = BUF_INIT, second = BUF_INIT;
    settings_print (s_settings, &first);
    settings_t *other = settings_new ();
    assert (other);

    int rc = settings_parse (other, "printed", buf_bytes (&first), &s_why);

    ck_assert_str_eq (s_said (), "");
    ck_assert_int_eq (rc, ZGRID_OK);
    settings_print (other, &second);
    ck_assert (bytes_equal (buf_bytes (&first), buf_bytes (&second)));
    for (int id = 0; id < SETTING_LIMIT; id++) {
        char value[5000];
        snprintf (value, sizeof value, "%s", settings_value (other, (setting_t) id));
        ck_assert_str_eq (settings_value (s_settings, (setting_t) id), value);
    }
    settings_destroy (&other);
    buf_clear (&first);
    buf_clear (&second);
}

TEST (a_file_is_read_from_disk)
{
    char path[] = "/tmp/check_settings_XXXXXX";
    int fd = mkstemp (path);
    assert (fd >= 0);
    static const char text[] = "node\n    name = from-disk\n";
    assert (write (fd, text, sizeof text - 1) == (ssize_t) sizeof text - 1);
    close (fd);

    ck_assert_int_eq (settings_load (s_settings, path, &s_why), ZGRID_OK);

    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "from-disk");
    unlink (path);
    ck_assert_int_eq (settings_load (s_settings, path, &s_why), ZGRID_NOTFOUND);
    ck_assert_ptr_nonnull (strstr (s_said (), ": No such file or directory"));
    ck_assert_int_eq (settings_load (s_settings, "/", &s_why), ZGRID_NOTFOUND);
    ck_assert_str_eq (s_said (), "/: Is a directory");
    ck_assert_int_eq (settings_load (s_settings, "/dev/zero", &s_why), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "/dev/zero:1: the file is larger than 1048576 bytes");
}

static int
s_environment (const char *a, const char *b)
{
    char first[200], second[200];
    snprintf (first, sizeof first, "%s", a);
    snprintf (second, sizeof second, "%s", b);
    char *variables[] = { first, second, NULL };
    char **old = environ;
    environ = variables;
    int rc = settings_environment (s_settings, &s_why);
    environ = old;
    return rc;
}

TEST (the_environment_sets_by_the_same_names)
{
    ck_assert_int_eq (s_environment ("ZGRID_LIMITS_KEY_MAX=1KiB", "ZGRID_NODE_NAME=a=b"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_key_max), 1024);
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "a=b");
    ck_assert_int_eq (s_environment ("ZGRID_LIMITS_KEY_MAX=", "OTHER_NODE_NAME=x"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_key_max), 1024);
}

TEST (removed_settings_and_values_are_rejected_with_their_lines)
{
    const char *text = "gateway\n    password = sesame\n    sentinel_names = a,b\n";
    ck_assert_int_eq (settings_parse (s_settings, "z.conf", bytes_str (text), &s_why), ZGRID_MALFORMED);
    const char *said = s_said ();
    ck_assert (strstr (said, "z.conf:2: gateway.password: ") && strstr (said, "node.keys")
               && strstr (said, "\nz.conf:3: gateway.sentinel_names: ") && !strstr (said, "sesame"));
    ck_assert_int_eq (s_environment ("ZGRID_GATEWAY_PASSWORD=sesame", "A=b"), ZGRID_MALFORMED);
    ck_assert_ptr_nonnull (strstr (s_said (), "ZGRID_GATEWAY_PASSWORD: gateway.password: "));
    text = "gateway\n    password = \"\"\n"; // As --print-config wrote it
    ck_assert_int_eq (settings_parse (s_settings, "z.conf", bytes_str (text), &s_why), ZGRID_OK);
}

TEST (ignoring_the_error_about_a_password_does_not_help)
{
    ck_assert_int_eq (s_set ("node.client", "none"), ZGRID_OK);
    ck_assert_int_eq (s_set ("Gateway.Password", "sesame"), ZGRID_MALFORMED);
    ck_assert_int_eq (s_environment ("ZGRID_NODE_NAME=x", "A=b"), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
    ck_assert_int_eq (s_set ("gateway.password", ""), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_OK);
}

TEST (an_unknown_variable_is_a_mistake)
{
    ck_assert_int_eq (s_environment ("ZGRID_LIMITS_KEYMAX=1", "ZGRID_NODE_NAME=x"), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (),
                      "\"ZGRID_LIMITS_KEYMAX\": no such setting; did you mean ZGRID_LIMITS_KEY_MAX?");
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "");
    ck_assert_int_eq (s_environment ("ZGRID_NODENAME=1", "ZGRID_LIMITS_MAPS=x"), ZGRID_MALFORMED);
    ck_assert_str_eq (
        s_said (), "\"ZGRID_NODENAME\": no such setting; did you mean ZGRID_NODE_NAME?\nZGRID_LIMITS_MAPS: "
                   "limits.maps: \"x\" is not a number; expected 1 to 65535 maps");
}

TEST (variables_of_others_are_left_alone)
{
    ck_assert_int_eq (s_environment ("ZGRID_BUILD=/b", "ZGRID_SOURCE=/s"), ZGRID_OK);
    ck_assert_int_eq (s_environment ("ZGRID_PORT_3320_TCP_ADDR=10.0.0.1", "ZGRID_SERVICE_HOST=10.0.0.1"),
                      ZGRID_OK);
    ck_assert_int_eq (s_environment ("ZGRID_PORT=tcp://10.0.0.1:3320", "ZGRID="), ZGRID_OK);
    //  Of services called zgrid-cache, zgrid-node and zgrid-discover, and of a container that is linked
    static const char *const s_others[] = { "ZGRID_CACHE_SERVICE_HOST=10.0.0.1",
                                            "ZGRID_CACHE_SERVICE_PORT=3320",
                                            "ZGRID_CACHE_SERVICE_PORT_METRICS=9121",
                                            "ZGRID_CACHE_PORT=tcp://10.0.0.1:3320",
                                            "ZGRID_CACHE_PORT_3320_TCP=tcp://10.0.0.1:1",
                                            "ZGRID_CACHE_PORT_53_UDP_PROTO=udp",
                                            "ZGRID_NODE_SERVICE_HOST=10.0.0.1",
                                            "ZGRID_DISCOVER_PORT=tcp://10.0.0.1:3320",
                                            "ZGRID_MY_CACHE_PORT=udp://10.0.0.1:3320",
                                            "ZGRID_CACHE_ENV_HOME=/root",
                                            "ZGRID_CACHE_NAME=/web/cache" };
    for (size_t at = 0; at < sizeof s_others / sizeof s_others[0]; at++)
        ck_assert_msg (s_environment (s_others[at], "ZGRID=") == ZGRID_OK, "%s: %s", s_others[at], s_said ());
    ck_assert_int_eq (s_environment ("ZGRID_DISCOVER_PORT=4000", "ZGRID_NODE_NAME=a_PORT_1"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_discover_port), 4000);
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "a_PORT_1");
    ck_assert_str_eq (s_said (), "");
}

TEST (settings_that_contradict_each_other_are_found)
{
    ck_assert_int_eq (s_set ("limits.value_max", "1MiB"), ZGRID_OK);
    ck_assert_int_eq (s_set ("limits.frame_max", "2097151"), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
    ck_assert_str_eq (
        s_said (),
        "limits.frame_max: 2097151 bytes is too small for a limits.value_max of 1048576; set it to at "
        "least 2097152 (1 MiB more), or leave it unset");
    ck_assert_int_eq (s_set ("limits.frame_max", "2MiB"), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_OK);
}

TEST (the_default_frame_limit_grows_with_the_value_limit)
{
    ck_assert_int_eq (s_set ("limits.value_max", "256MiB"), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_frame_max), 257 << 20);
    ck_assert_str_eq (settings_value (s_settings, SETTING_limits_frame_max), "269484032");
    ck_assert_int_eq (s_set ("limits.value_max", "1MiB"), ZGRID_OK);
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_limits_frame_max), 65 << 20);
    ck_assert_int_eq (s_set ("limits.frame_max", "100MiB"), ZGRID_OK);
    ck_assert_int_eq (s_set ("limits.value_max", "256MiB"), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
}

TEST (endpoints_that_cannot_be_are_found)
{
    static const char *const good[] = {
        "none",         "tcp://127.0.0.1:*", "tcp://127.0.0.1:0", "tcp://[::1]:65535",
        "tcp://*:3320", "ipc:///tmp/zgrid",  "inproc://zgrid"
    };
    static const char *const bad[] = { "127.0.0.1:3320",        "tcp://127.0.0.1",  "tcp://:3320",
                                       "tcp://127.0.0.1:65536", "tcp://127.0.0.1:", "tcp://127.0.0.1:12x",
                                       "udp://127.0.0.1:1",     "ipc://",           "" };
    for (size_t at = 0; at < sizeof good / sizeof good[0]; at++) {
        ck_assert_int_eq (s_set ("node.client", good[at]), ZGRID_OK);
        ck_assert_msg (settings_check (s_settings, &s_why) == ZGRID_OK, "refused: %s", good[at]);
    }
    for (size_t at = 0; at < sizeof bad / sizeof bad[0]; at++) {
        ck_assert_int_eq (s_set ("node.client", bad[at]), ZGRID_OK);
        ck_assert_msg (settings_check (s_settings, &s_why) == ZGRID_MALFORMED, "taken: %s", bad[at]);
    }
}

//  Each allocation in turn fails: the answer is NOMEM, nothing changes, nothing leaks.
TEST (settings_of_a_cluster_are_checked)
{
    static const struct {
        const char *name, *value, *said;
    } wrong[] = {
        { "node.peer", "ipc:///x",
          "node.peer: \"ipc:///x\" must start with tcp://, as in tcp://127.0.0.1:3320" },
        { "node.peer", "tcp://x", "node.peer: \"tcp://x\" is not a valid address: expected tcp://HOST:PORT" },
        { "node.storage_peer", "inproc://x",
          "node.storage_peer: \"inproc://x\" must start with tcp://, as in tcp://127.0.0.1:3320" },
        { "cluster.seeds", "tcp://a:1,b:2",
          "cluster.seeds: \"b:2\" must start with tcp://, as in tcp://127.0.0.1:3320" },
        { "cluster.seeds", "tcp://a:1,,tcp://b:2", "cluster.seeds: \"\" is not a valid endpoint" },
        { "cluster.seeds", "tcp://a:*",
          "cluster.seeds: \"tcp://a:*\" is not a valid address: expected tcp://HOST:PORT" },
        { "node.advertise", "10.0.0.5:3320",
          "node.advertise: \"10.0.0.5:3320\" is not a valid host; give it without a port, such as "
          "10.0.0.5, cache1.example or ::1, and set node.advertise_ports for mapped ports" },
        { "node.advertise_ports", "1=2,1=3", "node.advertise_ports: \"1=2,1=3\" lists a port twice" },
        { "pubsub.endpoint", "inproc://x",
          "pubsub.endpoint: \"inproc://x\" is an inproc endpoint; use zgrid_node_topic for in-process "
          "subscribers" },
        { "pubsub.endpoint", "tcp://::1:1",
          "pubsub.endpoint: \"tcp://::1:1\" needs brackets around the IPv6 address, as in tcp://[::1]:3320" },
        { "cluster.voters", "2",
          "cluster.voters: must be 1, 3 or 5; an even number adds no fault tolerance" },
    };
    for (size_t at = 0; at < sizeof wrong / sizeof wrong[0]; at++) {
        s_teardown ();
        s_setup ();
        ck_assert_int_eq (s_set ("node.peer", "tcp://127.0.0.1:*"), ZGRID_OK);
        ck_assert_int_eq (s_set (wrong[at].name, wrong[at].value), ZGRID_OK);
        ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
        ck_assert_str_eq (s_said (), wrong[at].said);
    }
    char many[10 * (SETTINGS_SEEDS_MAX + 1) + 1] = "";
    for (size_t at = 0; at < SETTINGS_SEEDS_MAX; at++)
        strcat (many, "tcp://a:1,");
    s_teardown ();
    s_setup ();
    ck_assert_int_eq (s_set ("node.peer", "tcp://127.0.0.1:*"), ZGRID_OK);
    ck_assert_int_eq (s_set ("cluster.seeds", many), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_OK);
    ck_assert_int_eq (s_set ("cluster.seeds", strcat (many, "tcp://b:2")), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "cluster.seeds: \"tcp://b:2\" exceeds the limit of 64 seeds");
    static const char *const needy[][2] = { { "cluster.seeds", "tcp://a:1" },
                                            { "cluster.expect", "3" },
                                            { "node.witness", "true" },
                                            { "node.storage_peer", "tcp://127.0.0.1:*" },
                                            { "discover.interface", "eth0" } };
    for (size_t at = 0; at < sizeof needy / sizeof needy[0]; at++) {
        char said[100];
        s_teardown ();
        s_setup ();
        ck_assert_int_eq (s_set (needy[at][0], needy[at][1]), ZGRID_OK);
        ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
        snprintf (said, sizeof said, "%s: requires node.peer, the address where other members connect",
                  needy[at][0]);
        ck_assert_str_eq (s_said (), said);
        ck_assert_int_eq (s_set ("node.peer", "tcp://127.0.0.1:*"), ZGRID_OK);
        ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_OK);
    }
    ck_assert_int_eq (s_set ("cluster.expect", "3"), ZGRID_OK);
    ck_assert_int_eq (s_set ("cluster.bootstrap", "true"), ZGRID_OK);
    ck_assert_int_eq (settings_check (s_settings, &s_why), ZGRID_MALFORMED);
    ck_assert_str_eq (s_said (), "cluster.expect: cannot be combined with cluster.bootstrap");
}

TEST (addresses_have_no_spaces_around_them)
{
    static const char *const given[][3] = {
        { "node.client", " tcp://127.0.0.1:1 ", "tcp://127.0.0.1:1" },
        { "node.client", "None", "none" },
        { "node.client", "ipc:///my folder/x", "ipc:///my folder/x" },
        { "node.advertise", "10.0.0.5 ", "10.0.0.5" },
        { "cluster.seeds", " tcp://a:1 , tcp://b:1,  tcp://c:1 ", "tcp://a:1,tcp://b:1,tcp://c:1" },
        { "node.name", " of a node ", " of a node " },
    };
    for (size_t at = 0; at < sizeof given / sizeof given[0]; at++) {
        ck_assert_int_eq (s_set (given[at][0], given[at][1]), ZGRID_OK);
        ck_assert_str_eq (settings_text (s_settings, (setting_t) settings_find (given[at][0])), given[at][2]);
    }
}

TEST (a_wrong_address_is_told_with_its_line)
{
    static const char text[] = "node\n    client = tcp://127.0.0.1:1;\ncluster\n    seeds = tcp://a:1, b:1\n";
    ck_assert_int_eq (settings_parse (s_settings, "z.conf", bytes_str (text), &s_why), ZGRID_MALFORMED);
    ck_assert_str_eq (
        s_said (),
        "z.conf:2: node.client: \"tcp://127.0.0.1:1;\" has an invalid port: expected 0 to 65535, or "
        "*\nz.conf:4: cluster.seeds: \"b:1\" must start with tcp://, as in tcp://127.0.0.1:3320");
}

//  A container gets its variables as they stand in a file, which no shell has read.
TEST (variables_may_have_quotation_marks_and_carriage_returns)
{
    setenv ("ZGRID_NODE_NAME", "\"my node\"\r", 1);
    setenv ("ZGRID_NODE_CLIENT", "'tcp://127.0.0.1:1'", 1);
    setenv ("ZGRID_MEMORY_LIMIT", "4G\r", 1);
    int rc = settings_environment (s_settings, &s_why);
    unsetenv ("ZGRID_NODE_NAME");
    unsetenv ("ZGRID_NODE_CLIENT");
    unsetenv ("ZGRID_MEMORY_LIMIT");
    ck_assert_int_eq (rc, ZGRID_OK);
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "my node");
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_client), "tcp://127.0.0.1:1");
    ck_assert_uint_eq (settings_uint (s_settings, SETTING_memory_limit), UINT64_C (4) << 30);
}

TEST (failing_allocations_change_nothing)
{
    static const char text[] = "node\n    name = new\nlog\n    level = debug\n    wrong\n";
    bool succeeded = false;
    for (unsigned at = 1; !succeeded; at++) {
        ck_assert_uint_lt (at, 1000);
        mem_fail_at (at);
        int rc = settings_parse (s_settings, "z.conf", bytes_of (text, sizeof text - 11), &s_why);
        mem_fail_at (0);
        succeeded = rc == ZGRID_OK;
        if (!succeeded) {
            ck_assert_int_eq (rc, ZGRID_NOMEM);
            ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "");
        }
    }
    ck_assert_str_eq (settings_text (s_settings, SETTING_node_name), "new");
    for (unsigned at = 1;; at++) {
        ck_assert_uint_lt (at, 1000);
        mem_fail_at (at);
        settings_t *other = settings_new ();
        mem_fail_at (0);
        if (!other)
            continue;
        settings_destroy (&other);
        break;
    }
}

TEST (distances_count_single_changes)
{
    ck_assert_uint_eq (text_distance (bytes_str ("level"), bytes_str ("level")), 0);
    ck_assert_uint_eq (text_distance (bytes_str ("level"), bytes_str ("LeVel")), 0);
    ck_assert_uint_eq (text_distance (bytes_str ("level"), bytes_str ("leevl")), 1);
    ck_assert_uint_eq (text_distance (bytes_str ("level"), bytes_str ("levels")), 1);
    ck_assert_uint_eq (text_distance (bytes_str ("level"), bytes_str ("")), 5);
    ck_assert_uint_eq (text_distance (bytes_str ("kitten"), bytes_str ("sitting")), 3);
    char long_one[65];
    memset (long_one, 'a', 64);
    ck_assert_uint_eq (text_distance (bytes_of (long_one, 64), bytes_str ("a")), TEXT_FAR);
}

TEST (sequences_are_utf8_and_nothing_else)
{
    struct {
        const char *bytes;
        size_t size, expected;
    } cases[] = { { "a", 1, 1 },
                  { "\xc3\xbc", 2, 2 },
                  { "\xe2\x82\xac", 3, 3 },
                  { "\xf0\x9f\x98\x80", 4, 4 },
                  { "\xf4\x8f\xbf\xbf", 4, 4 },
                  { "\xf4\x90\x80\x80", 4, 0 },
                  { "\xc0\x80", 2, 0 },
                  { "\xe0\x9f\xbf", 3, 0 },
                  { "\xf0\x8f\xbf\xbf", 4, 0 },
                  { "\xed\xa0\x80", 3, 0 },
                  { "\x80", 1, 0 },
                  { "\xc3", 1, 0 },
                  { "\xe2\x82", 2, 0 },
                  { "\xff", 1, 0 },
                  { "", 0, 0 } };
    for (size_t at = 0; at < sizeof cases / sizeof cases[0]; at++)
        ck_assert_uint_eq (utf8_sequence ((const uint8_t *) cases[at].bytes, cases[at].size),
                           cases[at].expected);
}
