//  redis_rig: see redis_rig.h.
//  SPDX-License-Identifier: MPL-2.0
#include "redis_rig.h"

#include "base/mem.h"
#include "redis/commands/commands.h"
#include "redis/scripting/primary_script.h"
#include "storage/maps/storage_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <zgrid_error.h>

#include "test.h"

#define S_REPLY_MAX (64u << 20)

gateway_config_t
redis_rig_config (void)
{
    return (gateway_config_t) {
        .execute = commands_execute,
        .limits = { .bulk_max = 128u << 20, .request_max = 128u << 20, .args_max = RESP_ARGS_MAX },
        .value_max = 64u << 20,
        .map = "default",
        .databases = 16,
        .partitions = 16,
        .connections_max = REDIS_RIG_TALKS,
        .requests_max = 4096,
        .input_max = 1u << 20,
        .memory_max = 1u << 30,
        .transaction_bytes = 1u << 30,
        .window_records = 8192,
        .window_bytes = 4u << 20,
        .deadline = 5000,
        .subscriptions_max = 100,
        .names_max = 10000,
        .run_id = "0123456789012345678901234567890123456789",
        .endpoint_host = "",
        .port = 6380
    };
}

//  What the node itself answers: STATS, in part.
static void
s_node (void *arg, const request_t *request, buf_t *out)
{
    const redis_rig_t *self = arg;
    buf_t tree = BUF_INIT;
    wire_add_map (&tree, self->rows.size ? 3 : 2);
    if (self->rows.size) {
        wire_add_text (&tree, "rows");
        buf_add (&tree, self->rows.data, self->rows.size);
    }
    wire_add_text (&tree, "used_bytes");
    wire_add_uint (&tree, 4096);
    wire_add_text (&tree, "pid");
    wire_add_uint (&tree, 77);
    if (request->op == OP_STATS)
        wire_reply (out, request->id, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) },
                    0, NULL);
    else if (request->op == OP_ADMIN && self->obeys)
        wire_reply (out, request->id, ZGRID_OK, value_nil (), 0, NULL);
    else
        wire_reply_error (out, request->id, ZGRID_BADOP, "not here");
    buf_clear (&tree);
}

//  A router would resend a lost WAIT that only looks at its key.
static bool
s_is_check (const request_t *wait)
{
    options_t options;
    const char *why;
    return options_decode (wait->options, &options, &why) && !options.wait && !(options.given & OPT_release);
}

//  Asks the storage as an actor would.
static void
s_execute (redis_rig_t *self, bytes_t body, const bytes_t *attached, buf_t *out)
{
    request_batch_t batch = { .moment = self->moment,
                              .body_size = body.size,
                              .node = s_node,
                              .node_arg = self,
                              .attachments = attached,
                              .attachment_count = attached != NULL };
    const bytes_t route = bytes_str ("gateway");
    batch.before = self->parks ? &route : NULL;
    batch.before_count = self->parks;
    ck_assert (wire_open (body, &batch.reader));
    buf_reset (out);
    wire_begin (out);
    request_t first;
    mp_reader_t reader = batch.reader;
    bool has_first = wire_next_request (&reader, &first) == WIRE_RECORD;
    bool held = self->hold && has_first && first.op == self->hold;
    if (self->loses_waits && has_first && first.op == OP_WAIT && !s_is_check (&first))
        return;
    if (self->refuse || held) {
        self->refuse -= !held;
        storage_refuse (self->storage, &batch, out, ZGRID_BUSY, "not now");
        return;
    }
    while (storage_batch (self->storage, &batch, out, S_REPLY_MAX))
        ;
    reply_t reply;
    reader = mp_of (bytes_of (out->data + WIRE_SIGNATURE_SIZE, out->size - WIRE_SIGNATURE_SIZE));
    while (wire_next_reply (&reader, &reply) == WIRE_RECORD)
        self->version = reply.version ? reply.version : self->version;
    self->records += batch.records;
    storage_turn (self->storage, self->moment.now);
}

static void
s_read (void *arg, bytes_t map, const bytes_t *keys, size_t count, size_t size_max, buf_t *copy,
        gateway_found_t *found)
{
    redis_rig_t *self = arg;
    options_t options = { .given = OPT_withttl | OPT_far };
    buf_t body = BUF_INIT, out = BUF_INIT;
    for (size_t at = 0; at < count; at++) {
        mp_reader_t reader;
        reply_t reply;
        meta_t meta;
        value_t nil = value_nil ();
        found[at] = (gateway_found_t) { .status = -1 };
        if (!self->local)
            continue;
        self->reads++;
        buf_reset (&body);
        wire_begin (&body);
        wire_request (&body, 1, OP_GET, map, &keys[at], &nil, &options);
        unsigned refuse = self->refuse;
        self->refuse = 0;
        s_execute (self, buf_bytes (&body), NULL, &out);
        self->refuse = refuse;
        ck_assert (wire_open (buf_bytes (&out), &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD);
        ck_assert (meta_decode (reply.meta, &meta));
        if (reply.value.kind == VALUE_INT || reply.status == ZGRID_TRYAGAIN
            || reply.value.bytes.size > size_max)
            continue; // Only the grid tells numbers, and waits for locked keys
        found[at] = (gateway_found_t) { .status = (int) reply.status,
                                        .offset = copy->size,
                                        .size = reply.value.bytes.size,
                                        .version = reply.version,
                                        .ttl = meta.ttl,
                                        .deadline = meta.ttl > 0 ? self->moment.now + (uint64_t) meta.ttl
                                                                 : 0 };
        buf_add (copy, reply.value.bytes.data, reply.value.bytes.size);
    }
    buf_clear (&body);
    buf_clear (&out);
}

static uint64_t
s_in_transit (void *arg, const redis_connection_t *connection)
{
    (void) connection;
    return ((const redis_rig_t *) arg)->in_transit;
}

static void
s_reset (void *arg, const redis_connection_t *connection)
{
    (void) connection;
    ((redis_rig_t *) arg)->resets++;
}

static void
s_random (void *arg, uint8_t *bytes, size_t size)
{
    redis_rig_t *self = arg;
    for (size_t at = 0; at < size; at++)
        bytes[at] = self->dice ? (uint8_t) (hash_random (&self->dice) >> 32) : 0x5a;
}

static const char *
s_setting (void *arg, const char *name)
{
    (void) arg;
    (void) name;
    return "";
}

static user_proof_t
s_prove (void *arg, void *question, bytes_t password, const char *hash, const char *address)
{
    redis_rig_t *self = arg;
    ck_assert (password.size && *address);
    self->question = question;
    snprintf (self->asked, sizeof self->asked, "%s", hash);
    return USER_PROOF_LATER;
}

static bool
s_evaluate (void *arg, struct script_job *job, void *question)
{
    redis_rig_t *self = arg;
    self->job = job;
    self->question = question;
    return true;
}

static void
s_log (void *arg, unsigned level, const char *text)
{
    redis_rig_t *self = arg;
    char head[16];
    buf_add (&self->logged, head, (size_t) snprintf (head, sizeof head, "%u ", level));
    buf_add (&self->logged, text, strlen (text));
    buf_add (&self->logged, "\n", 1);
}

static void
s_visit (void *arg, gateway_visit_fn *fn, void *fn_arg)
{
    redis_rig_t *self = arg;
    self->visits++;
    for (uint32_t at = 0; at < self->count; at++)
        fn (fn_arg, (self - self->index)[at].gateway);
}

static void
s_wake (void *arg, uint32_t index)
{
    redis_rig_t *self = arg;
    (self - self->index)[index].wakes++;
}

static void
s_release (void *arg, unsigned tag, const bytes_t *before, size_t before_count, const bytes_t *frames,
           size_t count, uint64_t records)
{
    redis_rig_t *self = arg;
    (void) tag;
    (void) before;
    (void) records;
    ck_assert (before_count == 1 && count == 1);
    bytes_t replies = self->released.size ? bytes_after (frames[0], WIRE_SIGNATURE_SIZE) : frames[0];
    if (!self->loses_released)
        buf_add (&self->released, replies.data, replies.size);
}

static void
s_open (redis_rig_t *self, const gateway_config_t *config, gateway_group_t *group, uint32_t index)
{
    bool threads = self->threads, runs_at_primary = self->runs_at_primary;
    gateway_config_t usual = redis_rig_config ();
    storage_config_t storage = { .actors = 1,
                                 .partitions = config ? config->partitions : usual.partitions,
                                 .maps_max = 100,
                                 .key_max = 65536,
                                 .value_max = 64u << 20,
                                 .batch_max = 65536 };
    gateway_port_t port = {
        .arg = self, .read = s_read, .random = s_random, .log = s_log, .setting = s_setting, .prove = s_prove
    };
    port.in_transit = s_in_transit;
    port.reset = s_reset;
    port.evaluate = threads ? s_evaluate : NULL;
    *self = (redis_rig_t) { .moment = { 1000000, UINT64_C (1700000000000) } };
    port.group = group;
    port.index = self->index = index;
    port.visit = group ? s_visit : NULL;
    port.wake = group ? s_wake : NULL;
    self->config = config ? *config : usual;
    if (runs_at_primary)
        storage.scripts = primary_script_functions (&self->config);
    self->storage = index ? (self - index)->storage : storage_new (&storage, NULL);
    self->gateway = gateway_new (config ? config : &usual, &port);
    ck_assert (self->storage && self->gateway);
    if (index == 0)
        self->storage->cluster.port = (storage_port_t) { .arg = self, .release = s_release };
    gateway_clock (self->gateway, self->moment);
    for (unsigned at = 0; at < REDIS_RIG_TALKS; at++) {
        self->talks[at] = redis_connection_new (self->gateway, "127.0.0.1:50000", "127.0.0.1:6380", self);
        ck_assert_ptr_nonnull (self->talks[at]);
    }
}

void
redis_rig_open (redis_rig_t *self, const gateway_config_t *config)
{
    s_open (self, config, NULL, 0);
}

void
redis_rig_open_group (redis_rig_t *rigs, uint32_t count, gateway_group_t *group,
                      const gateway_config_t *config)
{
    gateway_config_t own = *config;
    *group = (gateway_group_t) { .last_id = 0 };
    for (uint32_t at = 0; at < count; at++) {
        own.seed[7]++;
        s_open (&rigs[at], &own, group, at);
        rigs[at].count = count;
    }
}

void
redis_rig_close (redis_rig_t *self)
{
    for (unsigned at = 0; at < REDIS_RIG_TALKS; at++) {
        redis_connection_destroy (&self->talks[at]);
        buf_clear (&self->said[at]);
    }
    gateway_destroy (&self->gateway);
    if (self->index == 0)
        storage_destroy (&self->storage);
    buf_clear (&self->logged);
    buf_clear (&self->released);
}

void
redis_rig_set_view (redis_rig_t *self, uint64_t version, uint32_t members)
{
    view_t *view = view_new (self->config.partitions);
    ck_assert_ptr_nonnull (view);
    view->version = version;
    view->members = mem_alloc_zero (members, sizeof (member_t));
    for (; view->members_count < members; view->members_count++)
        view->members[view->members_count].id = 1 + view->members_count;
    gateway_set_view (self->gateway, &view);
}

static void
s_take_output (redis_rig_t *self)
{
    for (redis_connection_t *talk = gateway_ready (self->gateway); talk; talk = gateway_ready (self->gateway))
        for (unsigned at = 0; at < REDIS_RIG_TALKS; at++) {
            if (self->talks[at] != talk)
                continue;
            bytes_t output = redis_connection_output (talk);
            buf_add (&self->said[at], output.data, output.size);
            redis_connection_wrote (talk, output.size);
            if (redis_connection_end (talk) != REDIS_CONNECTION_OPEN)
                redis_connection_destroy (&self->talks[at]);
        }
}

void
redis_rig_turn (redis_rig_t *self)
{
    buf_t out = BUF_INIT;
    gateway_body_t body;
    for (bool more = true; more;) {
        more = false;
        gateway_settle (self->gateway);
        while (gateway_body (self->gateway, &body)) {
            more = true;
            self->messages++;
            s_execute (self, body.body, body.owner ? &body.value : NULL, &out);
            gateway_receive (self->gateway, buf_bytes (&out));
        }
        if (self->parks)
            storage_resume (self->storage, self->moment.now);
        if (self->released.size) {
            more = true;
            gateway_receive (self->gateway, buf_bytes (&self->released));
            buf_reset (&self->released);
        }
        gateway_settle (self->gateway);
        s_take_output (self);
    }
    buf_clear (&out);
}

void
redis_rig_warm (redis_rig_t *self, unsigned talk)
{
    for (unsigned count = 0; count < 30; count++)
        redis_rig_send (self, talk, bytes_str ("GET nothing\r\n"));
    buf_reset (&self->said[talk]);
}

void
redis_rig_pass (redis_rig_t *self, uint64_t milliseconds)
{
    self->moment.now += milliseconds;
    self->moment.wall += milliseconds;
    gateway_clock (self->gateway, self->moment);
    if (self->parks)
        storage_tick (self->storage, self->moment.now);
    gateway_turn (self->gateway);
    redis_rig_turn (self);
}

void
redis_rig_send (redis_rig_t *self, unsigned talk, bytes_t bytes)
{
    while (bytes.size && self->talks[talk]) {
        size_t room;
        uint8_t *at = redis_connection_room (self->talks[talk], &room);
        room = room < bytes.size ? room : bytes.size;
        ck_assert_uint_gt (room, 0);
        memcpy (at, bytes.data, room);
        redis_connection_read (self->talks[talk], room);
        bytes = bytes_of (bytes.data + room, bytes.size - room);
    }
    redis_rig_turn (self);
}

void
redis_rig_says (redis_rig_t *self, const char *request, const char *reply)
{
    redis_rig_send (self, 0, bytes_str (request));
    buf_add (&self->said[0], "", 1);
    ck_assert_str_eq ((const char *) self->said[0].data, reply);
    buf_reset (&self->said[0]);
}

void
redis_rig_words (redis_rig_t *self, const char *words, const char *reply)
{
    buf_t request = BUF_INIT, told = BUF_INIT;
    char head[32];
    unsigned count = 1;
    for (const char *at = words; *at; at++)
        count += *at == ' ';
    buf_add (&request, head, (size_t) snprintf (head, sizeof head, "*%u\r\n", count));
    for (const char *at = words; count--;) {
        size_t size = strcspn (at, " ");
        buf_add (&request, head, (size_t) snprintf (head, sizeof head, "$%zu\r\n", size));
        buf_add (&request, at, size);
        buf_add (&request, "\r\n", 2);
        at += size + 1;
    }
    buf_add (&request, "", 1);
    buf_add (&told, reply, strlen (reply));
    buf_add (&told, "\r\n", 3);
    redis_rig_says (self, (const char *) request.data, (const char *) told.data);
    buf_clear (&request);
    buf_clear (&told);
}

void
redis_rig_play (redis_rig_t *self, const redis_line_t *lines, size_t count)
{
    for (size_t at = 0; at < count; at++)
        redis_rig_words (self, lines[at].words, lines[at].reply);
}

void
redis_rig_set_users (redis_rig_t *self, users_t **users_p, const char *text)
{
    users_t *before = *users_p;
    *users_p = users_read ("users", bytes_str (text), NULL);
    ck_assert_ptr_nonnull (*users_p);
    gateway_set_users (self->gateway, *users_p);
    redis_rig_turn (self);
    users_destroy (&before);
}

void
redis_rig_claim (redis_rig_t *self, const char *name)
{
    buf_t records = BUF_INIT, body = BUF_INIT, out = BUF_INIT;
    const bytes_t map = bytes_str ("default"), key = bytes_str (name);
    const value_t age = value_int (300);
    wire_add_array (&records, 2);
    wire_add_array (&records, 0);
    wire_add_array (&records, 1);
    wire_request (&records, 1, OP_CLAIM, map, &key, &age, &(options_t) { .given = OPT_px, .px = 2000 });
    wire_begin (&body);
    wire_request (&body, 1, OP_EXEC, map, &key,
                  &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&records) },
                  &(options_t) { .given = OPT_ticket, .ticket = self->moment.now });
    request_batch_t batch = { .moment = self->moment, .body_size = body.size };
    bool is_done = wire_open (buf_bytes (&body), &batch.reader)
                   && !storage_batch (self->storage, &batch, &out, SIZE_MAX);
    assert (is_done);
    buf_clear (&records);
    buf_clear (&body);
    buf_clear (&out);
}
