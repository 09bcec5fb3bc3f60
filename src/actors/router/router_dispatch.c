//  router_dispatch: handles the records of a message that is not executed at once. The router answers those
//  about the node, passes some to the beacon or the pubsub actor, and forwards the rest (forward.h).
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include "host/files.h"
#include "router/member_request.h"
#include "protocol/op_options.h"

//  Checks a record and its options. 0: valid.
static unsigned
s_fault (router_t *self, const request_t *request, options_t *options, const char **why)
{
    unsigned status = request->faulty;
    *why = request->fault;
    if (!status
        && (!op_options_decode (request, options, why)
            || (request->op == OP_WITH && !forward_check_session (options, why))))
        status = ZGRID_MALFORMED;
    if (status)
        ++*(status == ZGRID_BADOP    ? &self->counters.badop
            : status == ZGRID_TOOBIG ? &self->counters.toobig
                                     : &self->counters.malformed);
    return status;
}

//  Handles the end of a malformed or empty body; false: it was valid.
static bool
s_broken (router_t *self, const client_msg_t *arrival, const mp_reader_t *reader, wire_step_t step,
          uint64_t count, uint64_t id, buf_t *out)
{
    char text[96] = "the message body contains no requests";
    if (step != WIRE_BROKEN && count)
        return false;
    if (step == WIRE_BROKEN)
        snprintf (text, sizeof text, "cannot parse the message body at byte %zu",
                  arrival->body.size - (size_t) (reader->end - reader->at));
    self->counters.malformed++;
    router_refuse (self, out, id, ZGRID_MALFORMED, text);
    return true;
}

//  HELLO, ROUTES and PING.
static void
s_answer_node (router_t *self, const client_msg_t *arrival, const request_t *request, buf_t *out)
{
    self->here_ops[request->op]++;
    if (request->op != OP_HELLO) {
        node_info_reply (&self->info, request, out);
        return;
    }
    if (arrival->first && !files_serve_another ()) {
        files_count_refused (1);
        router_refuse (self, out, request->id, ZGRID_BUSY,
                       "the server has no file descriptors left for another client");
        return;
    }
    uint8_t session[SESSION_SIZE];
    bool is_proxied = proxy_route_has_hops (arrival->route);
    node_info_hello (&self->info, request, router_make_session (self, session) ? session : NULL,
                     arrival->user, forward_view (self->forward), self->wall, is_proxied, out);
    option_set_t wants = node_info_wants (request);
    self->maintenance_due = true;
    //  A proxy does not report that a client has left, so its clients would crowd out the others.
    if (wants & OPT_views && !is_proxied)
        push_add (self->push, arrival->route, arrival->envelope, arrival->envelope_count,
                  self->info.view_version);
    if (wants & OPT_events)
        push_add (self->listeners, arrival->route, arrival->envelope, arrival->envelope_count,
                  event_log_last (self->events));
}

//  Answers CLUSTER and ADMIN in place of the beacon, which starts after the replay. False: it is not needed.
static bool
s_answer_during_replay (const router_t *self, group_t *group, const request_t *request)
{
    char text[WAIT_TEXT_MAX];
    if (self->serving || !self->waiting || wait_reason_text (self->waiting, text) != FINDING_REPLAYING)
        return false;
    buf_t tree = BUF_INIT;
    if (request->op == OP_CLUSTER)
        self->describe_replay (self->describe_arg, &tree);
    if (tree.size && !tree.failed) {
        value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
        wire_reply (forward_replies (group), request->id, ZGRID_OK, value, 0, NULL);
        forward_answered (group, 1);
    } else
        router_too_early (self, group, request->id);
    buf_clear (&tree);
    return true;
}

//  CLUSTER and ADMIN go to the beacon.
static void
s_pass_to_beacon (router_t *self, group_t *group, const request_t *request)
{
    self->here_ops[request->op]++;
    if (s_answer_during_replay (self, group, request))
        return;
    bytes_t guarded = mode_guard_find_map (forward_view (self->forward), request);
    if (guarded.size && !self->serving) {
        router_too_early (self, group, request->id);
        return;
    }
    uint64_t within = ROUTER_BEACON_MS + (guarded.size ? MODE_GUARD_MS : 0);
    uint64_t number = forward_outside (self->forward, group, request, within, false, self->now);
    if (number == 0)
        return;
    if (guarded.size == 0)
        router_send_to_beacon (self, number, request->raw);
    else if (!mode_guard_check (&self->mode_guard, number, request, guarded, self->now))
        router_give_busy (self, number, "too many pending cluster requests");
}

//  ADMIN with "disconnect" and a client's number concerns this member only. False: another request.
static bool
s_disconnect (router_t *self, group_t *group, const request_t *request)
{
    mp_reader_t reader = mp_of (request->value.bytes);
    uint32_t count;
    bytes_t word, client;
    if (request->value.kind != VALUE_TREE || !mp_array (&reader, &count) || count != 2
        || !mp_bytes (&reader, &word) || !bytes_equal (word, bytes_str ("disconnect"))
        || !mp_bytes (&reader, &client))
        return false;
    if (conn_table_disconnect (self->connections, client)) {
        wire_reply (forward_replies (group), request->id, ZGRID_OK, value_nil (), 0, NULL);
        forward_answered (group, 1);
    } else
        router_refuse_in_group (self, group, request->id, ZGRID_NOTFOUND,
                                "no client with that ID is connected to this member; see zgrid clients");
    return true;
}

//  A relayed request has no more permissions than its user would have on a connection to this member.
static void
s_answer_for_member (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request)
{
    bool is_named;
    denial_t denial;
    const user_t *user = router_acting_user (self, arrival, request, &is_named);
    if (is_named && !user)
        router_refuse_in_group (
            self, group, request->id, ZGRID_DENIED,
            "this member does not know the user; copy the key directory to it, and reload it "
            "with SIGHUP or as another user");
    else if (is_named && !permission_check (user, request, &denial))
        router_refuse_in_group (self, group, request->id, denial.status, denial.text);
    else if (request->op == OP_STATS)
        router_request_stats (self, group, arrival, request);
    else if (request->op == OP_CLUSTER || !s_disconnect (self, group, request))
        s_pass_to_beacon (self, group, request);
}

//  STATS, CLUSTER and ADMIN can name the member that is to answer them.
static void
s_route_to_member (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request)
{
    bytes_t name;
    request_t inner;
    buf_t record = BUF_INIT;
    if (!member_request_split (request, &name, &inner, &record))
        s_answer_for_member (self, group, arrival, request);
    else if (inner.faulty)
        router_refuse_in_group (self, group, request->id, inner.faulty, inner.fault);
    else if (bytes_is (name, self->info.name))
        s_answer_for_member (self, group, arrival, &inner);
    else if (self->serving)
        router_relay (self, group, arrival, name, &inner);
    else
        router_too_early (self, group, request->id);
    buf_clear (&record);
}

//  The primary sees only this router, so a request for a lock or a kept entry has to name its client.
static bool
s_forward (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request,
           const options_t *options)
{
    origin_room_t room;
    options_t with_origin;
    if (op_has_trait (request->op, TRAIT_ORIGIN)) {
        bytes_t claimed = options->given & OPT_origin ? options->origin : bytes_of (NULL, 0);
        with_origin = *options;
        with_origin.given |= OPT_origin;
        with_origin.origin = client_msg_origin (arrival, claimed, &room);
        options = &with_origin;
    }
    return forward_record (self->forward, group, request, options, arrival->attachments,
                           arrival->attachment_count, self->now);
}

//  Returns false if the record gets no reply.
static bool
s_dispatch (router_t *self, group_t *group, const client_msg_t *arrival, const request_t *request)
{
    options_t options;
    const char *why;
    unsigned status = s_fault (self, request, &options, &why);
    if (status) {
        router_refuse_in_group (self, group, request->id, status, why);
        return true;
    }
    if (op_has_trait (request->op, TRAIT_AUDITED) && arrival->route.size) // The gateway logs its own commands
        client_socket_audit (self->clients, request);
    if (options.given & OPT_announce)
        client_socket_announce (self->clients, arrival->route);
    bool open = self->serving;
    size_t from = forward_replies (group)->size;
    switch (request->op) {
        case OP_CLUSTER:
        case OP_ADMIN:
        case OP_STATS:
            s_route_to_member (self, group, arrival, request);
            break;
        case OP_PUBLISH:
        case OP_RELEASE:
        case OP_CHANNELS:
        case OP_NUMSUB:
        case OP_NUMPAT:
            if (open)
                router_pubsub_add (self, group, arrival, request, &options);
            else
                router_too_early (self, group, request->id);
            break;
        case OP_TRANSACT:
            self->here_ops[request->op] += !(options.given & OPT_relayed);
            if (open)
                transact_record (self->transact, group, request, &options, self->now, self->wall);
            else
                router_too_early (self, group, request->id);
            break;
        case OP_WITH:
            forward_with (group, &options);
            return false;
        case OP_HELLO:
        case OP_ROUTES:
        case OP_PING:
            if (!open && request->op != OP_PING) {
                router_too_early (self, group, request->id);
                break;
            }
            s_answer_node (self, arrival, request, forward_replies (group));
            forward_answered (group, 1);
            break;
        default:
            if (request->op == OP_CHANGES) // The watch monitor may be idle
                self->maintain_at = sooner (self->maintain_at, self->now + WATCH_MONITOR_ROUND_MS);
            if (!open)
                router_too_early (self, group, request->id);
            else if (!s_forward (self, group, arrival, request, &options))
                return false;
    }
    if (options.unknown || options.ignored)
        op_options_report (request, &options, forward_replies (group), from);
    return true;
}

void
router_dispatch (router_t *self, const client_msg_t *arrival, bool series)
{
    mp_reader_t reader = arrival->records;
    request_t request;
    wire_step_t step;
    uint64_t count = 0, unanswered = 0;
    group_t *group = forward_open (self->forward, arrival->route, arrival->envelope, arrival->envelope_count);
    if (!group) {
        self->counters.dropped++;
        return;
    }
    if (series)
        forward_reply_singly (group);
    while ((step = wire_next_request (&reader, &request)) == WIRE_RECORD) {
        if (arrival->busy)
            router_refuse_in_group (self, group, request.id, ZGRID_BUSY,
                                    "too many unread replies; read them before sending more requests");
        else if (count >= self->batch_max)
            router_refuse_in_group (self, group, request.id, ZGRID_BUSY,
                                    "the message has more requests than limits.batch_records allows");
        else if (!s_dispatch (self, group, arrival, &request))
            unanswered++;
        count++;
    }
    if (arrival->route.size)
        client_socket_records (self->clients, count);
    client_socket_flight (self->clients, arrival->route, (int64_t) (count - unanswered));
    if (s_broken (self, arrival, &reader, step, count, request.id, forward_replies (group)))
        forward_answered (group, 1);
    if (self->pubsub_body.size > ROUTER_PUBSUB_MAX)
        router_pubsub_send (self);
    forward_close (self->forward, group, self->now);
}
