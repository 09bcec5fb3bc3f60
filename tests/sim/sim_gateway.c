//  sim_gateway: see sim_gateway.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_gateway.h"

#include <assert.h>
#include <stdlib.h>

#include "redis/batching/redis_batch.h"
#include "redis/commands/commands.h"
#include "redis/connection/redis_connection.h"
#include "redis/scripting/primary_script.h"
#include "sim_interpreter.h"
#include "sim_mailbox.h"
#include "sim_pubsub.h"
#include "protocol/op_options.h"

#define S_PATIENT_DEADLINE_MS 8000

enum { S_VIEW, S_REPLIES, S_PUBLISHED, S_MESSAGE, S_LONG_SCRIPT };

typedef struct {
    process_t *process;
    uint32_t index;
    mailbox_t mailbox;
    gateway_t *gateway;
    forward_t *forward;
    sim_socket_t *sockets[SIM_SOCKETS_MAX];
    bool has_more_work;
} router_t;

struct gateways {
    gateway_config_t config;
    gateway_group_t group;
    script_runner_t *long_scripts;
    uint32_t count;
    router_t routers[SIM_ROUTERS_MAX];
};

typedef struct {
    script_job_t *job;
    void *question;
} long_script_t;

//  ------------------------------------------------------------------------------------------------
//  Callbacks of forward_t and gateway_t

static bool
s_send (void *arg, node_id_t node, uint32_t actor, uint64_t mark, bytes_t body)
{
    router_t *self = arg;
    mp_reader_t reader;
    request_t request;
    bool opened = wire_open (body, &reader);
    while (opened && wire_next_request (&reader, &request) == WIRE_RECORD)
        self->process->sim->totals.redis_runs += request.op == OP_RUN;
    return router_send (self->process, self->index, node, actor, mark, body);
}

static void
s_reply (void *arg, bytes_t route, const bytes_t *envelope, size_t envelope_count, bytes_t body,
         uint64_t records)
{
    router_t *self = arg;
    (void) route;
    (void) envelope;
    (void) envelope_count;
    (void) records;
    gateway_receive (self->gateway, body);
    self->has_more_work = true;
}

static bool
s_session (void *arg, uint8_t session[SESSION_SIZE])
{
    router_t *self = arg;
    const view_t *view = forward_view (self->forward);
    uint8_t random[SESSION_RANDOM];
    sim_session_random (self->process->sim, random);
    session_make (view->cluster, view->era, random, session);
    return true;
}

static void
s_wake (void *arg, uint32_t index)
{
    router_t *self = arg;
    mailbox_wake (&self->process->gateways->routers[index].mailbox);
}

static void
s_visit (void *arg, gateway_visit_fn *fn, void *fn_arg)
{
    router_t *self = arg;
    for (uint32_t index = 0; index < self->process->gateways->count; index++) {
        fn (fn_arg, self->process->gateways->routers[index].gateway);
        s_wake (self, index);
    }
}

static void
s_follow (void *arg, bytes_t topic, bool on)
{
    router_t *self = arg;
    sim_pubsub_follow (self->process->pubsub, self->index, topic, on);
}

static void
s_random (void *arg, uint8_t *bytes, size_t size)
{
    router_t *self = arg;
    for (size_t at = 0; at < size; at++)
        bytes[at] = (uint8_t) chance_below (&self->process->sim->chance.redis, 256);
}

static const char *
s_setting (void *arg, const char *name)
{
    (void) arg;
    (void) name;
    return "";
}

static bool
s_evaluate (void *arg, script_job_t *job, void *question)
{
    router_t *self = arg;
    long_script_t script = { job, question };
    mailbox_post (&self->mailbox, S_LONG_SCRIPT, bytes_of (&script, sizeof script));
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Connections

void
gateways_connect (process_t *process, sim_socket_t *socket)
{
    socket->process = process;
    socket->router = chance_below (&process->sim->chance.redis, process->gateways->count);
    router_t *self = &process->gateways->routers[socket->router];
    socket->connection = redis_connection_new (self->gateway, "client:1", "member:6379", socket);
    assert (socket->connection);
    self->sockets[socket->index] = socket;
}

void
gateways_write (sim_socket_t *socket, bytes_t data)
{
    buf_add (&socket->unread, data.data, data.size);
    mailbox_wake (&socket->process->gateways->routers[socket->router].mailbox);
}

void
gateways_disconnect (sim_socket_t *socket)
{
    router_t *self = &socket->process->gateways->routers[socket->router];
    self->sockets[socket->index] = NULL;
    redis_connection_destroy (&socket->connection);
    buf_clear (&socket->unread);
    socket->process = NULL;
    socket->on_close (socket->arg);
    mailbox_wake (&self->mailbox);
}

static void
s_read_sockets (router_t *self)
{
    for (uint32_t index = 0; index < SIM_SOCKETS_MAX; index++) {
        sim_socket_t *socket = self->sockets[index];
        if (!socket || !socket->unread.size || !redis_connection_wants (socket->connection))
            continue;
        size_t room;
        uint8_t *space = redis_connection_room (socket->connection, &room);
        assert (room >= socket->unread.size);
        memcpy (space, socket->unread.data, socket->unread.size);
        redis_connection_read (socket->connection, socket->unread.size);
        buf_reset (&socket->unread);
    }
}

static void
s_write_sockets (router_t *self)
{
    for (redis_connection_t *connection; (connection = gateway_ready (self->gateway));) {
        sim_socket_t *socket = redis_connection_owner (connection);
        //  Like the real server, it discards the output of a dead connection, where replies may be missing.
        bool is_dead = redis_connection_end (connection) == REDIS_CONNECTION_DEAD;
        for (bytes_t output; !is_dead && (output = redis_connection_output (connection)).size;) {
            socket->on_data (socket->arg, output);
            redis_connection_wrote (connection, output.size);
        }
        if (redis_connection_end (connection) != REDIS_CONNECTION_OPEN)
            gateways_disconnect (socket);
        self->has_more_work = true;
    }
}

//  ------------------------------------------------------------------------------------------------
//  Turns

static void
s_pass_to_pubsub (router_t *self, group_t *group, const request_t *request, uint64_t now)
{
    uint64_t within = 5000 + (request->op == OP_RELEASE ? PUBLICATION_WAIT_MS : 0);
    uint64_t number = forward_outside (self->forward, group, request, within, op_info (request->op)->writes,
                                       now);
    if (!number)
        return;
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, number, (op_t) request->op, request->map, request->has_key ? &request->key : NULL,
                  &request->value, NULL);
    sim_pubsub_request (self->process->pubsub, self->index, buf_bytes (&body));
    buf_clear (&body);
}

static void
s_submit (router_t *self, const gateway_body_t *body, uint64_t now)
{
    mp_reader_t reader;
    request_t request;
    group_t *group = forward_open (self->forward, bytes_of (NULL, 0), NULL, 0);
    bool opened = wire_open (body->body, &reader);
    assert (group && opened);
    while (wire_next_request (&reader, &request) == WIRE_RECORD) {
        options_t options;
        const char *why = request.fault;
        if (request.faulty || !op_options_decode (&request, &options, &why))
            sim_fail (self->process->sim, "gateway: the router rejects a request: %s", why);
        else if (request.op == OP_PUBLISH || request.op == OP_RELEASE || request.op == OP_NUMSUB)
            s_pass_to_pubsub (self, group, &request, now);
        else if (request.op == OP_WITH)
            forward_with (group, &options);
        else
            forward_record (self->forward, group, &request, &options, &body->value, body->owner != NULL, now);
    }
    forward_close (self->forward, group, now);
}

static uint64_t
s_read_clock (router_t *self)
{
    timestamps_t moment = process_moment (self->process);
    gateway_clock (self->gateway, moment);
    forward_set_wall_clock (self->forward, moment.wall);
    return moment.now;
}

static uint64_t
s_turn (void *arg)
{
    router_t *self = arg;
    uint64_t now = s_read_clock (self);
    if (!forward_view (self->forward))
        return UINT64_MAX;
    self->has_more_work = false;
    gateway_set_leased (self->gateway, lease_is_current (&self->process->lease, now));
    gateway_set_isolated (self->gateway, lease_is_isolated (&self->process->lease, now));
    s_read_sockets (self);
    gateway_settle (self->gateway);
    uint64_t next = gateway_turn (self->gateway);
    for (gateway_body_t body; gateway_body (self->gateway, &body);)
        s_submit (self, &body, now);
    next = sooner (next, forward_turn (self->forward, now));
    s_write_sockets (self);
    return self->has_more_work ? 0 : next;
}

static void
s_receive (void *arg, const event_t *event)
{
    router_t *self = arg;
    uint64_t now = s_read_clock (self);
    bytes_t body = event_body (event);
    if (event->kind == S_VIEW) {
        view_t *view = view_copy (event->view);
        gateway_set_view (self->gateway, &view);
        view = view_copy (event->view);
        forward_set_view (self->forward, &view);
    } else if (event->kind == S_REPLIES)
        forward_receive (self->forward, event->a, body, now);
    else if (event->kind == S_PUBLISHED)
        forward_give (self->forward, event->a, body, now);
    else if (event->kind == S_MESSAGE)
        gateway_message (self->gateway, bytes_of (body.data, event->number),
                         bytes_after (body, event->number));
    else {
        long_script_t script;
        memcpy (&script, body.data, sizeof script);
        script_runner_run (self->process->gateways->long_scripts, script.job);
        gateway_evaluated (self->gateway, script.question);
    }
}

void
gateways_set_view (process_t *process, const view_t *view)
{
    for (uint32_t index = 0; process->gateways && index < process->gateways->count; index++)
        mailbox_post (&process->gateways->routers[index].mailbox, S_VIEW, bytes_of (NULL, 0))->view = view;
    if (process->pubsub)
        sim_pubsub_set_view (process->pubsub, view);
}

void
gateways_receive (process_t *process, uint32_t router, uint64_t mark, bytes_t body)
{
    mailbox_post (&process->gateways->routers[router].mailbox, S_REPLIES, body)->a = mark;
}

void
gateways_receive_published (process_t *process, uint32_t router, uint64_t number, bytes_t record)
{
    mailbox_post (&process->gateways->routers[router].mailbox, S_PUBLISHED, record)->a = number;
}

void
gateways_receive_message (process_t *process, uint32_t router, bytes_t message, uint32_t topic_size)
{
    mailbox_post (&process->gateways->routers[router].mailbox, S_MESSAGE, message)->number = topic_size;
}

//  ------------------------------------------------------------------------------------------------
//  Creation and destruction

void
gateways_plan (sim_t *sim)
{
    plan_t *plan = &sim->plan;
    plan->gateways = true;
    plan->gateway_deadline = config_value (sim, CONFIG_gateway_deadline);
    if (plan->ingredients & WITH (faultless)) // No call may fail, and contended keys can take a second
        plan->gateway_deadline = S_PATIENT_DEADLINE_MS;
    plan->orders_per_key = config_value (sim, CONFIG_gateway_order);
    plan->gateway_mode = (gateway_mode_t) config_value (sim, CONFIG_gateway_mode);
}

static gateway_config_t
s_config (const process_t *process)
{
    const plan_t *plan = &process->sim->plan;
    return (gateway_config_t) {
        .limits = { .bulk_max = 1U << 20, .request_max = 1U << 20, .args_max = RESP_ARGS_MAX },
        .value_max = 1000000,
        .map = SIM_GATEWAY_MAP,
        .databases = 1,
        .partitions = plan->partitions,
        .routers = process->gateways->count,
        .actors = process->actors_count,
        .redirect = REDIRECT_NEVER,
        .connections_max = SIM_SOCKETS_MAX,
        .requests_max = (uint32_t) config_value_at (process->sim, CONFIG_gateway_pipeline, process->slot),
        .input_max = 1U << 20,
        .memory_max = 1U << 28,
        .window_records = config_value_at (process->sim, CONFIG_limits_window_records, process->slot),
        .window_bytes = config_value_at (process->sim, CONFIG_limits_window_bytes, process->slot),
        .deadline = plan->gateway_deadline,
        .orders_per_key = plan->orders_per_key,
        .single_mode = plan->gateway_mode == MODE_SINGLE,
        .sentinel_mode = plan->gateway_mode == MODE_SENTINEL,
        .server_port = 6379,
        .subscriptions_max = 16,
        .names_max = 65536,
        .node = process->id,
        .run_id = "",
        .endpoint_host = "",
        .execute = commands_execute,
        //  Some schedules have no batches, so that whole pipelines take the path of declined ones.
        .start_batch = choose_if (process->sim->seed, "Redis batches", 0.67) ? redis_batch_start : NULL,
        .interpreter = &sim_interpreter,
        .script_steps = 100000000,
        .script_bytes = 64U << 20,
    };
}

static void
s_start_router (process_t *process, uint32_t index)
{
    router_t *self = &process->gateways->routers[index];
    self->process = process;
    self->index = index;
    self->mailbox = (mailbox_t) { .process = process, .arg = self, .receive = s_receive, .turn = s_turn };
    gateway_config_t config = process->gateways->config;
    s_random (self, config.seed, sizeof config.seed);
    gateway_port_t port = { .arg = self,
                            .group = &process->gateways->group,
                            .index = index,
                            .visit = s_visit,
                            .wake = s_wake,
                            .follow = s_follow,
                            .random = s_random,
                            .setting = s_setting,
                            .evaluate = s_evaluate };
    self->gateway = gateway_new (&config, &port);
    forward_config_t forward = { .self = process->id,
                                 .window_records = config.window_records,
                                 .window_bytes = config.window_bytes,
                                 .gateway_deadline = config.deadline,
                                 .silence = 200,
                                 .patience = 1500 };
    s_random (self, forward.seed, sizeof forward.seed);
    forward_port_t forward_port = { .arg = self, .send = s_send, .reply = s_reply, .session = s_session };
    self->forward = forward_new (&forward, &forward_port);
    assert (self->gateway && self->forward);
}

void
gateways_start (process_t *process)
{
    if (!process->sim->plan.gateways) {
        process->pubsub = sim_pubsub_is_planned (&process->sim->plan) ? sim_pubsub_new (process, NULL) : NULL;
        return;
    }
    struct gateways *self = process->gateways = calloc (1, sizeof *self);
    assert (self);
    //  With a single router, a standalone node orders what clients see, but not the commits that are judged.
    self->count = (uint32_t) chance_between (&process->sim->chance.redis,
                                             process->sim->plan.slots == 1 ? 2 : 1, SIM_ROUTERS_MAX + 1);
    uint8_t seed[HASH_SEED_SIZE];
    for (size_t at = 0; at < sizeof seed; at++)
        seed[at] = (uint8_t) chance_below (&process->sim->chance.redis, 256);
    self->config = s_config (process);
    self->group.positions = process->positions;
    self->config.audience = audience_new (seed, NULL);
    assert (self->config.audience);
    process->pubsub = sim_pubsub_new (process, self->config.audience);
    self->long_scripts = script_runner_new (&self->config, self->config.script_steps,
                                            self->config.script_bytes);
    assert (self->long_scripts);
    for (uint32_t index = 0; index < self->count; index++)
        s_start_router (process, index);
    process->commit_start = self->group.start; // Otherwise the resolver takes their intents for abandoned
}

void
gateways_configure_storage (const process_t *process, storage_config_t *config)
{
    if (process->gateways)
        config->scripts = primary_script_functions (&process->gateways->config);
}

void
gateways_destroy (process_t *process)
{
    struct gateways *self = process->gateways;
    if (!process->pubsub)
        return;
    sim_pubsub_stop (process->pubsub);
    if (!self) {
        sim_pubsub_destroy (&process->pubsub);
        return;
    }
    for (router_t *router = self->routers; router < self->routers + self->count; router++) {
        for (uint32_t index = 0; index < SIM_SOCKETS_MAX; index++)
            if (router->sockets[index])
                gateways_disconnect (router->sockets[index]);
        forward_destroy (&router->forward);
        gateway_destroy (&router->gateway);
        mailbox_clear (&router->mailbox);
    }
    script_runner_destroy (&self->long_scripts);
    sim_pubsub_destroy (&process->pubsub);
    audience_destroy (&self->config.audience);
    gateway_group_clear (&self->group);
    free (self);
    process->gateways = NULL;
}
