//  check_permission: every operation needs its rights, also inside EXEC, with `into`, and when a write tells
//  a value.
//  SPDX-License-Identifier: MPL-2.0
#include "lib/test.h"

#include <stdio.h>

#include "protocol/security/permission.h"
#include "protocol/status.h"

static buf_t s_body, s_out, s_value;
static denial_t s_denial;

//  A user with these rights over `carts`, and over all channels.
static users_t *
s_user (uint32_t rights)
{
    static const char *const words[] = { "read:carts",  "write:carts", "lock:carts", "publish:*",
                                         "subscribe:*", "monitor",     "admin" };
    char line[200] = "app nopass";
    for (size_t at = 0; at < sizeof words / sizeof words[0]; at++)
        if (rights & 1u << at)
            snprintf (line + strlen (line), sizeof line - strlen (line), " %s", words[at]);
    users_t *users = users_read ("users", bytes_str (line), NULL);
    ck_assert_ptr_nonnull (users);
    return users;
}

//  Records the request as the body, and returns how many records the user is refused.
static uint32_t
s_ask (uint32_t rights, op_t op, const value_t *value, const options_t *options)
{
    users_t *users = s_user (rights);
    bytes_t key = bytes_str ("k");
    buf_reset (&s_body);
    buf_reset (&s_out);
    wire_begin (&s_body);
    wire_request (&s_body, 7, op, bytes_str ("carts"), &key, value, options);
    mp_reader_t reader;
    ck_assert (wire_open (buf_bytes (&s_body), &reader));
    uint32_t refused = permission_filter (users_at (users, 0), reader, &s_out, &s_denial);
    users_destroy (&users);
    return refused;
}

//  With exactly these rights it is allowed, and without any one of them refused.
static void
s_needs (uint32_t rights, op_t op, const value_t *value, const options_t *options)
{
    ck_assert_msg (s_ask (rights, op, value, options) == 0, "%s: %s", op_info (op)->name, s_denial.text);
    ck_assert_uint_eq (s_out.size, 0);
    for (uint32_t right = 1; right <= RIGHT_ADMIN; right <<= 1) {
        if (!(rights & right))
            continue;
        uint32_t others = (RIGHT_ADMIN - 1) & ~right;
        ck_assert_msg (s_ask (others, op, value, options) == 1, "%s without right %u", op_info (op)->name,
                       right);
        ck_assert_uint_eq (s_denial.right, right);
    }
    ck_assert_uint_eq (s_ask (RIGHT_ADMIN, op, value, options), 0);
}

TEST (every_operation_needs_its_rights)
{
    static const op_t open[] = { OP_HELLO, OP_ROUTES, OP_PING, OP_WITH, OP_EXEC, OP_TRANSACT, OP_BYE };
    for (unsigned op = 1; op < OP_LIMIT; op++) {
        if (!op_info (op)->name)
            continue;
        bool free = false;
        for (size_t at = 0; at < sizeof open / sizeof open[0]; at++)
            free = free || open[at] == op;
        ck_assert_msg (free == !op_info (op)->rights, "%s", op_info (op)->name);
        ck_assert_msg (!op_info (op)->writes || op_info (op)->rights & ~(uint32_t) RIGHT_READ || op == OP_EXEC
                           || op == OP_TRANSACT || op == OP_BYE,
                       "%s writes", op_info (op)->name);
        const value_t empty_lists = { .kind = VALUE_TREE, .bytes = bytes_str ("\x92\x90\x90") };
        if (op != OP_EXEC && op != OP_TRANSACT)
            s_needs (op_info (op)->rights, (op_t) op, op_has_trait (op, TRAIT_RECORDS) ? &empty_lists : NULL,
                     NULL);
    }
}

TEST (an_update_that_returns_stored_data_needs_the_right_to_read)
{
    static const struct {
        uint32_t rights;
        const char *words[6];
    } cases[] = { { RIGHT_WRITE, { "RPUSH", "a" } },
                  { RIGHT_BOTH, { "LPOP" } },
                  { RIGHT_WRITE, { "ZADD", "XX", "1", "INCR" } },
                  { RIGHT_BOTH, { "ZADD", "XX", "incr", "0", "member" } } };
    for (size_t at = 0; at < sizeof cases / sizeof cases[0]; at++) {
        uint32_t count = 0;
        while (cases[at].words[count])
            count++;
        buf_reset (&s_value);
        wire_add_array (&s_value, count);
        for (uint32_t word = 0; word < count; word++)
            wire_add_text (&s_value, cases[at].words[word]);
        s_needs (cases[at].rights, OP_UPDATE,
                 &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&s_value) }, NULL);
    }
}

TEST (nobody_may_do_anything)
{
    for (unsigned op = 1; op < OP_LIMIT; op++) {
        request_t request = { .op = op };
        if (op_info (op)->name)
            ck_assert_msg (!permission_check (NULL, &request, &s_denial), "%s", op_info (op)->name);
    }
}

TEST (a_writer_cannot_pose_as_a_mirror)
{
    static const char words[] = "\x94\xa3map\xa5"
                                "carts\xa8mirrored\xa3off";
    const value_t order = { .kind = VALUE_TREE, .bytes = bytes_str (words) };
    ck_assert_uint_eq (s_ask (RIGHT_ADMIN - 1, OP_ADMIN, &order, NULL), 1);
    ck_assert_str_eq (s_denial.text, "user app may not write map zgrid.mirror");
    ck_assert_uint_eq (s_ask (RIGHT_ADMIN - 1, OP_PUT, NULL, &(options_t) { .given = OPT_mirror }), 1);
    ck_assert_uint_eq (s_ask (RIGHT_ADMIN, OP_ADMIN, &order, NULL), 0);
}

TEST (options_need_rights_of_their_own)
{
    options_t get = { .given = OPT_get }, locks = { .given = OPT_locks }, events = { .given = OPT_events };
    s_needs (RIGHT_BOTH, OP_PUT, NULL, &get);
    s_needs (RIGHT_WRITE | RIGHT_LOCK, OP_DESTROY, NULL, &locks);
    s_needs (RIGHT_MONITOR, OP_HELLO, NULL, &events);
    options_t into = { .given = OPT_into, .into = bytes_str ("carts") };
    s_needs (RIGHT_BOTH, OP_RENAME, NULL, &into);
    into.into = bytes_str ("other");
    for (op_t op = OP_RENAME; op <= OP_COPY; op++) {
        ck_assert_uint_eq (s_ask (RIGHT_BOTH, op, NULL, &into), 1);
        ck_assert_str_eq (s_denial.text, "user app may not write map other");
    }
}

//  The value of an EXEC with a condition on a key of `map`, and one record.
static value_t
s_exec (const char *map, op_t op, const options_t *options)
{
    bytes_t key = bytes_str ("k");
    buf_reset (&s_value);
    wire_add_array (&s_value, 2);
    wire_add_array (&s_value, *map != 0);
    if (*map) {
        wire_add_array (&s_value, 3);
        wire_add_text (&s_value, map);
        wire_add_bytes (&s_value, key);
        wire_add_uint (&s_value, 1);
    }
    wire_add_array (&s_value, 1);
    wire_request (&s_value, 1, op, bytes_str ("carts"), &key, NULL, options);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&s_value) };
}

TEST_LOOP (a_transaction_needs_all_rights_of_its_records, 0, 2)
{
    op_t op = _i ? OP_TRANSACT : OP_EXEC;
    options_t get = { .given = OPT_get };
    value_t value = s_exec ("", OP_GET, NULL);
    s_needs (RIGHT_READ, op, &value, NULL);
    value = s_exec ("", OP_PUT, &get);
    s_needs (RIGHT_BOTH, op, &value, NULL);
    value = s_exec ("carts", OP_DEL, NULL);
    s_needs (RIGHT_BOTH, op, &value, NULL);
    value = s_exec ("other", OP_PUT, NULL);
    ck_assert_uint_eq (s_ask (RIGHT_BOTH, op, &value, NULL), 1);
    ck_assert_str_eq (s_denial.text, "user app may not read map other");
    //  Nothing that cannot be read is let through
    value.bytes.size = 1;
    value = (value_t) { .kind = VALUE_TREE, .bytes = bytes_of ("\x92\xc0\xc0", 3) };
    ck_assert_uint_eq (s_ask (RIGHT_BOTH, op, &value, NULL), 1);
    ck_assert_uint_eq (s_denial.status, ZGRID_MALFORMED);
}

TEST (a_refusal_stands_in_the_place_of_its_record)
{
    users_t *users = s_user (RIGHT_READ);
    bytes_t key = bytes_str ("k");
    buf_reset (&s_body);
    buf_reset (&s_out);
    wire_begin (&s_body);
    for (uint64_t id = 1; id <= 5; id++)
        wire_request (&s_body, id, id % 2 ? OP_GET : OP_DEL, bytes_str ("carts"), &key, NULL, NULL);
    buf_add (&s_body, "\xc1", 1); // What cannot be read stays behind them
    mp_reader_t reader;
    ck_assert (wire_open (buf_bytes (&s_body), &reader));
    ck_assert_uint_eq (permission_filter (users_at (users, 0), reader, &s_out, &s_denial), 2);
    request_t request;
    ck_assert (wire_open (buf_bytes (&s_out), &reader));
    for (uint64_t id = 1; id <= 5; id++) {
        ck_assert_int_eq (wire_next_request (&reader, &request), WIRE_RECORD);
        ck_assert_uint_eq (request.id, id);
        ck_assert_uint_eq (request.faulty, id % 2 ? 0 : ZGRID_DENIED);
        if (request.faulty)
            ck_assert_str_eq (request.fault, "user app may not write map carts");
    }
    ck_assert_int_eq (wire_next_request (&reader, &request), WIRE_BROKEN);
    users_destroy (&users);
}

TEST (nobody_can_forge_a_status)
{
    //  [1, "\1", "x\0", nil, 0]: OK would count as a valid request
    static const char forged[] = "\x95\x01\xa1\x01\xa2x\0\xc0\x00";
    mp_reader_t reader = mp_of (bytes_of (forged, sizeof forged - 1));
    request_t request;
    ck_assert_int_eq (wire_next_request (&reader, &request), WIRE_RECORD);
    ck_assert_uint_eq (request.faulty, ZGRID_BADOP);
    //  Without the final zero the text would have no end
    static const char endless[] = "\x95\x01\xa1\x01\xa2xy\xc0\x15";
    reader = mp_of (bytes_of (endless, sizeof endless - 1));
    ck_assert_int_eq (wire_next_request (&reader, &request), WIRE_RECORD);
    ck_assert_uint_eq (request.faulty, ZGRID_BADOP);
}

TEST (a_name_is_shown_as_text)
{
    char name[255];
    memset (name, 'n', sizeof name);
    memcpy (name, "a\xff\n\xc3\xa9", 5);
    users_t *users = s_user (0);
    ck_assert (!permission_has (users_at (users, 0), RIGHT_READ, bytes_of (name, 6), &s_denial));
    ck_assert_str_eq (s_denial.text, "user app may not read map a??\xc3\xa9n");
    ck_assert (!permission_has (users_at (users, 0), RIGHT_READ, bytes_of (name, 255), &s_denial));
    ck_assert_uint_eq (strlen (s_denial.text), strlen ("user app may not read map ") + 80);
    users_destroy (&users);
}
