//  fuzz_users: the input is read as a users file, as a cluster's key file and as a client's key file. An
//  accepted file must mean the same when it is written and read again. An error must name the file, and must
//  not show a key.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>

#include "base/text/text.h"
#include "fuzz.h"
#include "protocol/security/users.h"

static void
s_check_error (buf_t *why)
{
    bytes_t text = buf_bytes (why);
    size_t digits = 0;
    for (size_t at = 0; at < text.size; at++) {
        digits = text.data[at] && strchr ("0123456789abcdefABCDEF", text.data[at]) ? digits + 1 : 0;
        assert (digits < 2 * KEYS_SIZE);
    }
    assert (text.size > 2 && memcmp (text.data, "f:", 2) == 0);
    buf_clear (why);
}

static void
s_write_users (const users_t *users, buf_t *out)
{
    const user_t *user;
    for (uint32_t at = 0; (user = users_at (users, at)); at++) {
        char key[KEYS_HEX_MAX];
        keys_to_hex (user->key.bytes, key);
        text_printf (out, "%s%s%s%s%s%s ", user->name, user->has_key ? " key=" : "", user->has_key ? key : "",
                     user->password ? " password=" : "", user->password ? user->password : "",
                     user->nopass ? " nopass" : "");
        users_describe (user, out);
        buf_add (out, "\n", 1);
    }
}

static void
s_check_user (const users_t *users, const user_t *user)
{
    assert (users_find (users, bytes_str (user->name)) == user);
    assert (!user->has_key || users_find_key (users, &user->key) == user);
    assert (user->nopass != (user->has_key || user->password));
    assert (user->rules_count > 0 || !users_may (user, RIGHT_READ, bytes_str ("m")));
    for (const user_rule_t *rule = user->rules; rule < user->rules + user->rules_count; rule++) {
        bool is_literal = users_literal (rule->pattern) == rule->pattern.size;
        bool is_allowed = users_may (user, rule->rights, rule->pattern);
        assert (is_allowed || !is_literal);
    }
}

static void
s_read_users (bytes_t file)
{
    buf_t why = BUF_INIT, written = BUF_INIT, rewritten = BUF_INIT;
    users_t *users = users_read ("f", file, &why);
    if (!users) {
        s_check_error (&why);
        return;
    }
    for (uint32_t at = 0; users_at (users, at); at++)
        s_check_user (users, users_at (users, at));
    s_write_users (users, &written);
    users_t *again = users_read ("f", buf_bytes (&written), &why);
    assert (again);
    s_write_users (again, &rewritten);
    assert (bytes_equal (buf_bytes (&written), buf_bytes (&rewritten)));
    users_destroy (&users);
    users_destroy (&again);
    buf_clear (&written);
    buf_clear (&rewritten);
}

static void
s_read_cluster_keys (bytes_t file)
{
    cluster_keys_t keys, again;
    buf_t why = BUF_INIT, written = BUF_INIT;
    if (!keys_read_cluster (&keys, "f", file, &why)) {
        s_check_error (&why);
        return;
    }
    keys_write_cluster (&keys, &written);
    bool is_read = keys_read_cluster (&again, "f", buf_bytes (&written), &why);
    assert (is_read && keys.server_count > 0 && keys.member_count > 0);
    assert (again.server_count == keys.server_count && again.member_count == keys.member_count);
    assert (memcmp (again.server, keys.server, sizeof keys.server) == 0);
    assert (memcmp (again.member, keys.member, sizeof keys.member) == 0);
    buf_clear (&written);
}

static void
s_read_client_key (bytes_t file)
{
    client_key_t key, again;
    buf_t why = BUF_INIT, written = BUF_INIT;
    if (!keys_read_client (&key, "f", file, &why)) {
        s_check_error (&why);
        return;
    }
    keys_write_client (&key, &written);
    bool is_read = keys_read_client (&again, "f", buf_bytes (&written), &why);
    assert (is_read && strcmp (again.user, key.user) == 0 && strcmp (again.endpoints, key.endpoints) == 0);
    assert (memcmp (&again.secret, &key.secret, sizeof key.secret) == 0);
    assert (again.server_count == key.server_count
            && memcmp (again.server, key.server, sizeof key.server) == 0);
    buf_clear (&written);
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    s_read_users (bytes_of (data, size));
    s_read_cluster_keys (bytes_of (data, size));
    s_read_client_key (bytes_of (data, size));
    return 0;
}
