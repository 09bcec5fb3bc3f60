//  transact_rig: TRANSACT at two routers that share one storage. The tests choose the order in which the
//  steps are executed, and which of them are lost.
//  SPDX-License-Identifier: MPL-2.0
#ifndef TRANSACT_RIG_H_INCLUDED
#define TRANSACT_RIG_H_INCLUDED

#include <stdio.h>

#include "base/mem.h"
#include "lib/dice.h"
#include "lib/command_rig.h"
#include "lib/test.h"
#include "router/transact.h"
#include "storage/commit/intents.h"

#define S_PARTITIONS 8
#define S_BODIES 256
#define S_IDS 600
#define S_VALUE_MAX (1U << 20)
#define S_NO_REPLY 255
#define S_ALL UINT32_MAX

typedef struct {
    forward_t *forward;
    transact_t *transact;
    _Atomic uint64_t start;
    bool stalled;            // Its steps are not executed
    bool deaf;               // It gets no replies
    uint8_t statuses[S_IDS]; // By request ID
    buf_t last;              // The last body for the client
    bool hands_off;          // It can reach the first router
} s_router_t;

typedef struct {
    s_router_t *router;
    uint64_t mark;
    buf_t bytes;
} s_body_t;

static rig_t s_rig;
static s_router_t s_routers[2], *const s_one = s_routers, *const s_two = s_routers + 1;
static s_body_t s_bodies[S_BODIES];
static uint32_t s_count;
static uint64_t s_executed, s_sessions, s_version;
static buf_t s_conditions, s_records;
static uint32_t s_conditions_count, s_records_count;
static const char *s_map;
static uint8_t s_min_sync; // Of the map "m"

static inline bool
s_send (void *arg, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body)
{
    (void) node;
    (void) actor;
    if (s_count == S_BODIES)
        return false;
    s_bodies[s_count] = (s_body_t) { .router = arg, .mark = mark };
    buf_add (&s_bodies[s_count].bytes, body.data, body.size);
    if (s_bodies[s_count].bytes.failed)
        return false;
    s_count++;
    return true;
}

static inline void
s_reply (void *arg, bytes_t route, const bytes_t *envelope, size_t count, bytes_t body, uint64_t records)
{
    s_router_t *self = arg;
    mp_reader_t reader;
    reply_t reply;
    (void) envelope;
    (void) count;
    (void) records;
    uint64_t mark;
    if (route.size == sizeof mark) {
        memcpy (&mark, route.data, sizeof mark);
        transact_receive (s_two->transact, mark, body, s_rig.moment.now);
        return;
    }
    buf_reset (&self->last);
    buf_add (&self->last, body.data, body.size);
    if (wire_open (body, &reader))
        while (wire_next_reply (&reader, &reply) == WIRE_RECORD)
            self->statuses[reply.id] = (uint8_t) reply.status;
}

static inline bool
s_is_reachable (void *arg, node_id_t node)
{
    return node == 1 && ((s_router_t *) arg)->hands_off;
}

static inline bool
s_hand_off (void *arg, node_id_t node, uint64_t mark, bytes_t body)
{
    mp_reader_t reader;
    request_t request;
    options_t options;
    const char *why;
    ck_assert (arg == s_two && node == 1 && wire_open (body, &reader));
    ck_assert_int_eq (wire_next_request (&reader, &request), WIRE_RECORD);
    ck_assert (options_decode (request.options, &options, &why));
    group_t *group = forward_open (s_one->forward, bytes_of (&mark, sizeof mark), NULL, 0);
    transact_record (s_one->transact, group, &request, &options, s_rig.moment.now, s_rig.moment.wall);
    forward_close (s_one->forward, group, s_rig.moment.now);
    return true;
}

static inline bool
s_session (void *arg, uint8_t session[SESSION_SIZE])
{
    (void) arg;
    memset (session, 1, SESSION_SIZE);
    s_sessions++;
    memcpy (session + 8, &s_sessions, sizeof s_sessions);
    return true;
}

//  The routers are members 1 and 2, and member 1 is the primary of all partitions.
static inline void
s_set_view (s_router_t *self, uint32_t members)
{
    view_t *view = view_new (S_PARTITIONS);
    map_settings_t eventual = *view_map (view, bytes_str ("ap"));
    view->version = ++s_version;
    view->members = mem_alloc_zero (members, sizeof (member_t));
    for (; view->members_count < members; view->members_count++)
        view->members[view->members_count] = (member_t) { .id = 1 + view->members_count, .actors = 1 };
    for (uint32_t at = 0; at < S_PARTITIONS; at++)
        view->parts[at].primary = 1;
    eventual.mode = MAP_AP;
    snprintf (eventual.name, sizeof eventual.name, "ap");
    ck_assert (view_set_map (view, &eventual));
    if (s_min_sync) {
        map_settings_t durable = *view_map (view, bytes_str ("m"));
        durable.min_sync = s_min_sync;
        snprintf (durable.name, sizeof durable.name, "m");
        ck_assert (view_set_map (view, &durable));
    }
    forward_set_view (self->forward, &view);
    transact_follow_view (self->transact);
}

//  Transactions on a map that needs more replicas than the cluster are answered only after their last step.
static inline void
s_decide_at_home (void)
{
    s_min_sync = 2;
    s_set_view (s_one, 2);
    s_set_view (s_two, 2);
}

static inline void
s_open_router (s_router_t *self)
{
    node_id_t node = self == s_one ? 1 : 2;
    forward_port_t port = { .arg = self, .send = s_send, .reply = s_reply, .session = s_session };
    transact_config_t config = {
        .committer = { .node = node, .partitions = S_PARTITIONS, .start = &self->start, .random = 1 },
        .value_max = S_VALUE_MAX,
        .routers = { self, s_is_reachable, s_hand_off }
    };
    *self = (s_router_t) { .forward = forward_new (&(forward_config_t) { .self = node }, &port) };
    self->transact = transact_new (&config, self->forward);
    ck_assert_ptr_nonnull (self->transact);
    s_set_view (self, 2);
}

static inline void
s_close_router (s_router_t *self)
{
    transact_destroy (&self->transact);
    forward_destroy (&self->forward);
    buf_clear (&self->last);
}

static inline void
s_clear (void)
{
    buf_clear (&s_conditions);
    buf_clear (&s_records);
    s_conditions_count = s_records_count = 0;
    s_map = "m";
}

static inline void
s_open_with (const storage_config_t *config)
{
    ck_assert (rig_open_with (&s_rig, config, NULL));
    s_min_sync = 0;
    s_open_router (s_one);
    s_open_router (s_two);
    s_clear ();
}

static inline void
s_set_up (void)
{
    storage_config_t config = rig_config (1, S_PARTITIONS);
    s_open_with (&config);
}

static inline void
s_tear_down (void)
{
    mem_fail_at (0);
    while (s_count)
        buf_clear (&s_bodies[--s_count].bytes);
    s_close_router (s_one);
    s_close_router (s_two);
    s_clear ();
    rig_verify (&s_rig);
    rig_close (&s_rig);
}

static inline void
s_reset (void)
{
    s_tear_down ();
    s_set_up ();
}

//  ------------------------------------------------------------------------------------------------
//  Executing the steps

static inline void
s_turn (void)
{
    for (s_router_t *router = s_one; router <= s_two; router++)
        while (!router->stalled && transact_turn (router->transact, s_rig.moment.now) == 0)
            ;
}

static inline void
s_execute (uint32_t at)
{
    s_body_t body = s_bodies[at];
    buf_t replies = BUF_INIT;
    memmove (s_bodies + at, s_bodies + at + 1, (--s_count - at) * sizeof body);
    buf_clear (&s_rig.body);
    s_rig.body = body.bytes;
    s_executed += rig_run (&s_rig, 0);
    wire_begin (&replies);
    buf_add (&replies, s_rig.out.data, s_rig.out.size);
    if (!body.router->deaf && !replies.failed && !s_rig.lost)
        forward_receive (body.router->forward, body.mark, buf_bytes (&replies), s_rig.moment.now);
    buf_clear (&replies);
}

//  Executes up to `most` bodies while time stands still. Returns false if there were fewer.
static inline bool
s_run (uint32_t most)
{
    for (; most; most--) {
        uint32_t at = 0;
        s_turn ();
        while (at < s_count && s_bodies[at].router->stalled)
            at++;
        if (at == s_count)
            return false;
        s_execute (at);
    }
    s_turn ();
    return true;
}

static inline void
s_pass (uint64_t milliseconds)
{
    for (uint64_t passed = 0; !s_run (S_ALL) && passed < milliseconds; passed += 20)
        rig_pass (&s_rig, 20);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static inline void
s_if (const char *key, uint64_t version)
{
    intent_add_condition (&s_conditions, bytes_str (s_map), bytes_str (key), version);
    s_conditions_count++;
}

static inline void
s_add (op_t op, const char *key, const char *value, const char *options)
{
    rig_request_t ask = rig_words (op, key, value, options);
    wire_request (&s_records, 100 + ++s_records_count, op, bytes_str (s_map), key ? &ask.key : NULL,
                  &ask.value, &ask.options);
}

//  The keys a, b and c are in three different partitions.
static inline void
s_put_all (const char *value)
{
    s_add (OP_PUT, "a", value, "");
    s_add (OP_PUT, "b", value, "");
    s_add (OP_PUT, "c", value, "");
}

static inline void
s_submit_with (s_router_t *self, uint64_t id, options_t options)
{
    buf_t tree = BUF_INIT;
    wire_add_array (&tree, 2);
    intent_add_list (&tree, &(intent_list_t) { s_conditions_count, buf_bytes (&s_conditions) });
    intent_add_list (&tree, &(intent_list_t) { s_records_count, buf_bytes (&s_records) });
    request_t request = { .id = id, .op = OP_TRANSACT, .value = { VALUE_TREE, buf_bytes (&tree), 0, 0 } };
    group_t *group = tree.failed ? NULL : forward_open (self->forward, bytes_str ("client"), NULL, 0);
    self->statuses[id] = S_NO_REPLY;
    if (group) {
        transact_record (self->transact, group, &request, &options, s_rig.moment.now, s_rig.moment.wall);
        forward_close (self->forward, group, s_rig.moment.now);
    }
    buf_clear (&tree);
}

static inline options_t
s_in_session (uint64_t ack)
{
    return (options_t) { .given = OPT_session | OPT_ack,
                         .session = value_bytes (bytes_str ("0123456789abcdef")),
                         .ack = ack };
}

static inline void
s_submit (s_router_t *self, uint64_t id)
{
    s_submit_with (self, id, s_in_session (0));
}

static inline unsigned
s_ask (s_router_t *self, uint64_t id)
{
    s_submit (self, id);
    s_pass (100);
    return self->statuses[id];
}

static inline reply_t
s_last (const s_router_t *self)
{
    mp_reader_t reader;
    reply_t reply;
    ck_assert (wire_open (buf_bytes (&self->last), &reader));
    ck_assert_int_eq (wire_next_reply (&reader, &reply), WIRE_RECORD);
    return reply;
}

static inline void
s_expect_error (unsigned status, const char *part)
{
    static uint64_t id = 0;
    char text[WIRE_ERROR_MAX];
    ck_assert_uint_eq (s_ask (s_one, ++id), status);
    reply_t reply = s_last (s_one);
    wire_reply_text (&reply, text);
    ck_assert_msg (strstr (text, part), "\"%s\" lacks \"%s\"", text, part);
    ck_assert_uint_eq (rig_do (&s_rig, OP_GET, "a", NULL, "").status, ZGRID_NOTFOUND);
    s_clear ();
}

static inline bool
s_has (const char *key, const char *value)
{
    answer_t answer = rig_do (&s_rig, OP_GET, key, NULL, "");
    return value ? answer_is (&answer, value) : answer.status == ZGRID_NOTFOUND;
}

static inline bool
s_all_have (const char *value)
{
    return s_has ("a", value) && s_has ("b", value) && s_has ("c", value);
}

static inline void
s_delete_all (void)
{
    ck_assert_uint_eq (rig_do (&s_rig, OP_DESTROY, NULL, NULL, "").status, ZGRID_OK);
}

#endif
