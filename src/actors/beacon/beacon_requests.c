//  beacon_requests: requests of this node's actors to the beacon, and its replies.
//  SPDX-License-Identifier: MPL-2.0
#include "beacon_impl.h"

#include "monitoring/checkup/checkup.h"

#define S_RELOAD_MS 10
#define S_WORDS_MAX 32 // More than the cluster accepts, which replies with an error

static void
s_answer (beacon_t *self, uint64_t asked, buf_t *reply)
{
    if (!reply->failed) {
        node_msg_t message = { .kind = NODE_MSG_ANSWER,
                               .number = asked / NODE_ROUTERS_MAX,
                               .record = buf_bytes (reply) };
        beacon_send_inner (self, &self->inners[self->actors + asked % NODE_ROUTERS_MAX], &message);
    }
    buf_clear (reply);
}

static void
s_refuse (beacon_t *self, uint64_t asked, uint64_t id, unsigned status, const char *text)
{
    buf_t reply = BUF_INIT;
    wire_reply_error (&reply, id, status, text);
    s_answer (self, asked, &reply);
}

static void
s_answer_cluster (beacon_t *self, const beacon_ask_t *ask)
{
    buf_t tree = BUF_INIT, reply = BUF_INIT;
    checkup_t *checkup = checkup_new (self->cluster, self->id, ask->survey, self->now);
    if (!checkup) {
        s_refuse (self, ask->asked, ask->id, ZGRID_NOMEM, "out of memory");
        return;
    }
    beacon_question_t question = { .cluster = self->cluster,
                                   .view = checkup->view,
                                   .links = peer_links_stats (self->links),
                                   .moves = self->moves.list,
                                   .moves_count = self->moves.count,
                                   .brief = ask->brief,
                                   .plan = ask->plan,
                                   .alarms = checkup->findings,
                                   .alarms_count = checkup->count,
                                   .now = self->now };
    self->words.cluster (self->words.arg, &question, &tree);
    if (!tree.failed)
        wire_reply (&reply, ask->id, ZGRID_OK, (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) },
                    0, NULL);
    else
        wire_reply_error (&reply, ask->id, ZGRID_NOMEM, "out of memory");
    checkup_destroy (&checkup);
    buf_clear (&tree);
    s_answer (self, ask->asked, &reply);
}

//  The reply must be up to date, so the members are asked first.
static void
s_begin_survey (beacon_t *self, uint64_t asked, const request_t *request)
{
    beacon_ask_t *place = NULL;
    for (size_t at = 0; at < BEACON_ASKS_MAX && !place; at++)
        if (self->asks[at].survey == 0)
            place = &self->asks[at];
    if (!place) {
        s_refuse (self, asked, request->id, ZGRID_BUSY, "too many CLUSTER requests are pending");
        return;
    }
    *place = (beacon_ask_t) { .survey = cluster_survey (self->cluster, self->now),
                              .asked = asked,
                              .id = request->id };
    if (request->value.kind == VALUE_BYTES) {
        place->brief = bytes_equal (request->value.bytes, bytes_str ("moves"));
        place->plan = bytes_equal (request->value.bytes, bytes_str ("plan"));
    }
    self->asks_open++;
}

void
beacon_end_surveys (beacon_t *self)
{
    for (size_t at = 0; self->asks_open && at < BEACON_ASKS_MAX; at++) {
        beacon_ask_t *ask = &self->asks[at];
        if (!ask->survey || !cluster_surveyed (self->cluster, ask->survey))
            continue;
        s_answer_cluster (self, ask);
        ask->survey = 0;
        self->asks_open--;
    }
}

//  Reads the words of an ADMIN record. Returns their number; 0: malformed.
static size_t
s_words (const value_t *value, bytes_t *words)
{
    mp_reader_t reader = mp_of (value->bytes);
    uint32_t count = 0;
    if (value->kind != VALUE_TREE || !mp_array (&reader, &count) || count > S_WORDS_MAX)
        return 0;
    for (uint32_t at = 0; at < count; at++)
        if (!mp_bytes (&reader, &words[at]))
            return 0;
    return count;
}

//  Each member reads its own folder, so nobody else is asked.
static void
s_begin_reload (beacon_t *self, uint64_t asked, const request_t *request)
{
    if (!self->ring)
        s_refuse (self, asked, request->id, ZGRID_UNAVAILABLE,
                  "this member does not use authentication (node.keys is not set)");
    else if (!keyring_begin (self->ring))
        s_refuse (self, asked, request->id, ZGRID_BUSY, "the credentials are already being reloaded");
    else
        self->reload = (beacon_admin_t) { .number = 1, .asked = asked, .id = request->id };
}

uint64_t
beacon_end_reload (beacon_t *self)
{
    bool good;
    char text[KEYRING_TEXT_MAX];
    if (!self->reload.number)
        return UINT64_MAX;
    if (!keyring_end (self->ring, &good, text))
        return S_RELOAD_MS;
    const char *const pairs[] = { good ? "digest" : "why", text, NULL };
    self->words.logger.line (self->words.logger.arg, good ? LOG_FN_INFO : LOG_FN_ERROR,
                             good ? "reloaded credentials and users"
                                  : "cannot reload credentials and users; keeping the previous ones",
                             pairs);
    buf_t reply = BUF_INIT;
    if (good)
        wire_reply (&reply, self->reload.id, ZGRID_OK, value_bytes (bytes_str (text)), 0, NULL);
    else
        wire_reply_error (&reply, self->reload.id, ZGRID_MALFORMED, text);
    s_answer (self, self->reload.asked, &reply);
    self->reload.number = 0;
    return UINT64_MAX;
}

static void
s_begin_config_reload (beacon_t *self, uint64_t asked, const request_t *request)
{
    if (self->words.begin_reload && self->words.begin_reload (self->words.arg))
        self->config_reload = (beacon_admin_t) { .number = 1, .asked = asked, .id = request->id };
    else
        s_refuse (self, asked, request->id, ZGRID_BUSY, "the configuration is already being reloaded");
}

uint64_t
beacon_end_config_reload (beacon_t *self)
{
    if (!self->config_reload.number)
        return UINT64_MAX;
    const buf_t *tree = self->words.end_reload (self->words.arg);
    if (!tree)
        return S_RELOAD_MS;
    buf_t reply = BUF_INIT;
    if (tree->failed)
        wire_reply_error (&reply, self->config_reload.id, ZGRID_NOMEM, "out of memory");
    else
        wire_reply (&reply, self->config_reload.id, ZGRID_OK,
                    (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (tree) }, 0, NULL);
    s_answer (self, self->config_reload.asked, &reply);
    self->config_reload.number = 0;
    return UINT64_MAX;
}

static void
s_begin_admin (beacon_t *self, uint64_t asked, const request_t *request)
{
    bytes_t words[S_WORDS_MAX];
    size_t count = s_words (&request->value, words);
    beacon_admin_t *place = NULL;
    for (size_t at = 0; at < BEACON_ADMIN_MAX && !place; at++)
        if (self->admins[at].number == 0)
            place = &self->admins[at];
    if (count == 0) {
        s_refuse (self, asked, request->id, ZGRID_MALFORMED,
                  "the value must be a non-empty array of strings");
        return;
    }
    if (count == 1 && bytes_equal (words[0], bytes_str ("reload"))) {
        s_begin_reload (self, asked, request);
        return;
    }
    if (count == 2 && bytes_equal (words[0], bytes_str ("reload"))
        && bytes_equal (words[1], bytes_str ("config"))) {
        s_begin_config_reload (self, asked, request);
        return;
    }
    uint64_t number = place ? cluster_admin (self->cluster, words, count, self->now) : 0;
    if (number == 0) {
        s_refuse (self, asked, request->id, ZGRID_BUSY, "too many ADMIN requests are pending");
        return;
    }
    *place = (beacon_admin_t) { .number = number, .asked = asked, .id = request->id };
    self->admins_open++;
}

//  A client's next request can overtake a view that is still in an actor's queue, so a change is acknowledged
//  only when all storage actors and routers have applied it. They receive a view after it is on disk.
static uint64_t
s_applied_version (const beacon_t *self)
{
    uint64_t version = UINT64_MAX;
    for (uint32_t at = 0; at < self->actors + self->routers; at++)
        version = self->inners[at].applied < version ? self->inners[at].applied : version;
    return version;
}

static bool
s_is_decided (beacon_t *self, beacon_admin_t *admin)
{
    const char *text = NULL;
    if (!admin->decided && cluster_answer (self->cluster, admin->number, &admin->status, &text, self->now)) {
        const view_t *view = cluster_view (self->cluster);
        admin->decided = true;
        admin->version = admin->status == ZGRID_OK && view && self->view ? view->version : 0;
        snprintf (admin->text, sizeof admin->text, "%s", text ? text : "");
    }
    return admin->decided;
}

void
beacon_end_admins (beacon_t *self)
{
    for (size_t at = 0; self->admins_open && at < BEACON_ADMIN_MAX; at++) {
        beacon_admin_t *admin = &self->admins[at];
        if (!admin->number || !s_is_decided (self, admin) || s_applied_version (self) < admin->version)
            continue;
        buf_t reply = BUF_INIT;
        if (admin->status == ZGRID_OK)
            wire_reply (&reply, admin->id, ZGRID_OK, value_bytes (bytes_str (admin->text)), 0, NULL);
        else
            wire_reply_error (&reply, admin->id, admin->status, admin->text);
        s_answer (self, admin->asked, &reply);
        admin->number = 0;
        self->admins_open--;
    }
}

static void
s_record (beacon_t *self, const node_msg_t *message)
{
    mp_reader_t reader = mp_of (message->record);
    request_t request;
    if (wire_next_request (&reader, &request) != WIRE_RECORD)
        return;
    if (!request.faulty && request.op == OP_CLUSTER)
        s_begin_survey (self, message->number, &request);
    else if (!request.faulty && request.op == OP_ADMIN)
        s_begin_admin (self, message->number, &request);
    else
        s_refuse (self, message->number, request.id, ZGRID_BADOP,
                  "the beacon handles only CLUSTER and ADMIN");
}

static void
s_update_actor (beacon_t *self, bytes_t route, const node_msg_t *message)
{
    uint32_t index = message->index;
    uint32_t at = index - NODE_MSG_ROUTER < self->routers ? self->actors + index - NODE_MSG_ROUTER
                  : index == NODE_MSG_REBALANCER          ? self->rebalancer
                  : index == NODE_MSG_PUBSUB              ? self->pubsub
                  : index < self->actors                  ? index
                                                          : UINT32_MAX;
    if (at >= self->inners_count || route.size > BEACON_ROUTE_MAX)
        return;
    beacon_inner_t *inner = &self->inners[at];
    if (message->kind == NODE_MSG_APPLIED) {
        inner->applied = message->number;
        cluster_set_applied (self->cluster, s_applied_version (self));
        return;
    }
    memcpy (inner->route, route.data, route.size);
    inner->route_size = route.size;
    inner->version = 0;
}

bool
beacon_receive_inner (beacon_t *self)
{
    node_msg_t message;
    if (!node_msg_receive (self->inner, &self->frames, true, &message))
        return false;
    switch (message.kind) {
        case NODE_MSG_HERE:
        case NODE_MSG_APPLIED:
            s_update_actor (self, self->frames.frames[0], &message);
            break;
        case NODE_MSG_ASK:
            cluster_submit (self->cluster, message.what, &message.request, self->now);
            break;
        case NODE_MSG_RECORD:
            message.number = message.number * NODE_ROUTERS_MAX + (message.index - NODE_MSG_ROUTER);
            s_record (self, &message);
            break;
        case NODE_MSG_INTENTS:
            beacon_send_inner (self, &self->inners[self->actors + message.index % self->routers], &message);
            break;
        case NODE_MSG_ALARMS:
            beacon_receive_alarms (self, message.index, message.record);
            break;
        case NODE_MSG_SIZES:
            cluster_set_sizes (self->cluster, message.index, message.record);
            break;
        case NODE_MSG_MOVED:
            beacon_moved (self, &message);
            break;
        case NODE_MSG_VIEW:
        case NODE_MSG_HAND_OVER:
        case NODE_MSG_OFFER:
        case NODE_MSG_ANSWER:
        case NODE_MSG_EVENTS:
        default: // Not for the beacon
            break;
    }
    return true;
}
