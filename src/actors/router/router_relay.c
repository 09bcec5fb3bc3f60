//  router_relay: passes a request for another member's statistics table on to that member's router.
//  SPDX-License-Identifier: MPL-2.0
#include "router_impl.h"

#define S_TIMEOUT_MS 2000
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

//  The request arrives with a member's permissions, so the option `relayed` asks for nothing that needs more
//  than the permission to monitor.
void
router_relay_stats (router_t *self, group_t *group, const request_t *request, const stats_request_t *report)
{
    const member_t *member = s_find_member (forward_view (self->forward), report->member);
    if (!member) {
        router_refuse_in_group (self, group, request->id, ZGRID_NOTFOUND,
                                "there is no member with that name; see zgrid members");
        return;
    }
    uint64_t number = forward_outside (self->forward, group, request, S_TIMEOUT_MS, false, self->now);
    if (number == 0)
        return;
    const options_t options = { .given = OPT_relayed | (report->most ? OPT_count : 0),
                                .count = report->most };
    value_t word = value_bytes (bytes_str (stats_table_info (report->which).word));
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, number, OP_STATS, bytes_of (NULL, 0), report->after.size ? &report->after : NULL,
                  &word, &options);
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
