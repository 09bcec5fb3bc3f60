//  forward_attempt: the parts of sending a request that records and batches have in common.
//  SPDX-License-Identifier: MPL-2.0
#include "forward_impl.h"

#include "protocol/feature.h"

#define S_WITH_ID INT64_MAX // No record has this ID, so a refusal of WITH is ignored

bool
session_prepare (forward_t *self, router_session_t *own)
{
    own->delivered = 0; // The write that needs the session carries an ack
    if (own->has_session && own->era == self->view->era)
        return true;
    if (!self->port.session (self->port.arg, own->session))
        return false;
    own->has_session = true;
    own->era = self->view->era;
    return true;
}

void
record_set_id (forward_t *self, forward_record_t *record, uint64_t id)
{
    record->wire_id = id;
    record->link.hash = table_hash (record->mark, id);
    hash_table_add (&self->sent, &record->link);
}

//  With up to three voters, this member's vote and the primary's own are a majority, so the primary need not
//  ask anybody (replication 6). It is cast now, after the reads have arrived. Returns 0 if it would not help.
static uint64_t
s_vote (const forward_t *self, const target_t *target)
{
    if (!self->config.lease || target->node == self->config.self || self->view->voters_count > 3
        || self->view->level < FEATURE_READ_QUORUM)
        return 0;
    uint64_t standing = lease_standing (self->config.lease);
    return standing ? view_vote (standing, self->config.self) : 0;
}

void
body_begin (forward_t *self, const target_t *target, bool is_mixed, bool has_reads)
{
    uint64_t vote = has_reads ? s_vote (self, target) : 0;
    buf_reset (&self->body);
    wire_begin (&self->body);
    if (!is_mixed && !vote)
        return;
    //  No client should wait for another one's commit.
    const options_t options = { .given = (is_mixed ? OPT_split : 0) | (vote ? OPT_vote : 0), .vote = vote };
    wire_request (&self->body, S_WITH_ID, OP_WITH, bytes_of (NULL, 0), NULL, NULL, &options);
}

bool
body_send (forward_t *self, const target_t *target, node_id_t detour, uint64_t mark, bool is_slow)
{
    bytes_t body = buf_bytes (&self->body);
    bool executes = self->port.execute && target->node == self->config.self && !is_slow
                    && body.size <= EXECUTE_BYTES_MAX;
    bool taken = !self->body.failed
                 && ((executes && self->port.execute (self->port.arg, target->actor, mark, body))
                     || self->port.send (self->port.arg, detour ? detour : target->node,
                                         detour ? FORWARD_ROUTER : target->actor, mark, body));
    self->stats.bodies += taken;
    return taken;
}

void
record_note_sent (forward_t *self, forward_record_t *record, const target_t *target, uint32_t message,
                  uint64_t now)
{
    record->last_message = message;
    if (!record->first_message)
        record->first_message = record->last_message;
    else if (record->order)
        record->order->has_retried = true;
    self->stats.resent += record->last_attempt != ATTEMPT_NONE;
    record->last_attempt = ATTEMPT_SENT;
    record->epoch = self->view->parts[record->partition].epoch;
    record->unknown++;
    record->sent_to = target->node;
    record->sent_actor = target->actor;
    record->hint = 0;
    record->state = RECORD_SENT;
    unsigned shift = record->tries < 3 ? record->tries : 3;
    bool sent_once = !record->policy.is_retried || record->mark == FORWARD_PARKED;
    record_wake (self, record, sent_once ? record->deadline : now + (self->config.silence << shift));
}

uint64_t
record_transfer_until (const forward_t *self, const forward_record_t *record)
{
    if (record->state != RECORD_SENT || !self->port.progress_at)
        return 0;
    uint64_t at = record->detour
                      ? self->port.progress_at (self->port.arg, record->detour, FORWARD_ROUTER)
                      : self->port.progress_at (self->port.arg, record->sent_to, record->sent_actor);
    return at ? at + self->config.silence : 0;
}
