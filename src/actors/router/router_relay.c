//  router_relay: passes a request for another member (member_request.h) on to that member's router.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#include "router/member_request.h"

#define S_TIMEOUT_MS 2000
#define S_ADMIN_TIMEOUT_MS 10000 // A reload reads files
#define S_RETRY_MS 10
#define S_UNSENT_BYTES (1U << 20)

//  An item of router_t.relays. Its body follows.
typedef struct {
    node_id_t member;
    uint64_t deadline;
    size_t size;
} s_unsent_t;

static const member_t *
s_find_member (const view_t *view, bytes_t name)
{
    for (uint32_t at = 0; view && at < view->members_count; at++)
        if (bytes_is (name, view->members[at].name))
            return &view->members[at];
    return NULL;
}

//  The other member sees this member's key, so the request has to say whose it is. With the option `relayed`,
//  the map field names the user; without a name, the reply reveals only what any monitoring user may see.
//  A client that may do everything needs neither.
static void
s_encode (const router_t *self, const client_msg_t *arrival, const request_t *request, uint64_t id,
          buf_t *body)
{
    //  The dashboard shows the reply to its own users
    bool is_proxy = proxy_route_connection (arrival->route).size != CONN_ID_SIZE;
    bool is_user = arrival->user && arrival->user != &user_member;
    wire_begin (body);
    member_request_encode (request, id, bytes_str (is_user ? arrival->user->name : ""), is_proxy || is_user,
                           body);
}

const user_t *
router_acting_user (router_t *self, const client_msg_t *arrival, const request_t *request, bool *is_named)
{
    bytes_t name = member_request_user (request);
    *is_named = name.size && arrival->user == &user_member;
    return *is_named ? client_socket_find_user (self->clients, name) : arrival->user;
}

void
router_relay (router_t *self, group_t *group, const client_msg_t *arrival, bytes_t name,
              const request_t *request)
{
    const member_t *member = s_find_member (forward_view (self->forward), name);
    if (!member) {
        router_refuse_in_group (self, group, request->id, ZGRID_NOTFOUND,
                                "there is no member with that name; see zgrid members");
        return;
    }
    uint64_t timeout = request->op == OP_ADMIN ? S_ADMIN_TIMEOUT_MS : S_TIMEOUT_MS;
    uint64_t number = forward_outside (self->forward, group, request, timeout, false, self->now);
    if (number == 0)
        return;
    buf_t body = BUF_INIT;
    s_encode (self, arrival, request, number, &body);
    const s_unsent_t unsent = { member->id, self->now + S_TIMEOUT_MS, body.size };
    if (body.failed || self->relays.size > S_UNSENT_BYTES
        || !buf_reserve (&self->relays, sizeof unsent + body.size)) {
        self->relays.failed = false;
        router_give_busy (self, number, "too many requests are waiting for other members");
    } else {
        buf_add (&self->relays, &unsent, sizeof unsent);
        buf_add (&self->relays, body.data, body.size);
        self->maintenance_due = true;
    }
    buf_clear (&body);
}

//  A connection accepts messages only once it is open, so the first requests for a member have to wait.
uint64_t
router_send_relays (router_t *self)
{
    size_t kept = 0;
    s_unsent_t unsent;
    for (size_t at = 0; at < self->relays.size; at += sizeof unsent + unsent.size) {
        memcpy (&unsent, self->relays.data + at, sizeof unsent);
        bytes_t body = bytes_of (self->relays.data + at + sizeof unsent, unsent.size);
        if (self->now >= unsent.deadline
            || (router_open_line (self, unsent.member, FORWARD_ROUTER)
                && owner_connections_send (self->owners, unsent.member, FORWARD_ROUTER, ROUTER_RELAY_MARK,
                                           body, self->now)))
            continue;
        memmove (self->relays.data + kept, self->relays.data + at, sizeof unsent + unsent.size);
        kept += sizeof unsent + unsent.size;
    }
    self->relays.size = kept;
    return kept ? S_RETRY_MS : UINT64_MAX;
}

void
router_receive_relayed (router_t *self, bytes_t body)
{
    mp_reader_t reader;
    reply_t reply;
    if (!wire_open (body, &reader))
        return;
    const uint8_t *start = reader.at;
    if (wire_next_reply (&reader, &reply) == WIRE_RECORD)
        forward_give (self->forward, reply.id, bytes_of (start, (size_t) (reader.at - start)), self->now);
}
