//  cluster_dispatch: checks the messages of other members and passes each to its handler.
//  SPDX-License-Identifier: MPL-2.0
#include "cluster/membership/admission.h"
#include "cluster/membership/agreed_settings.h"
#include "cluster_impl.h"
#include "cluster/consensus/diverged_members.h"
#include "cluster/consensus/planned_stop.h"
#include "cluster/membership/recovery.h"
#include "cluster/membership/view_barrier.h"

static bool
s_on_hand_over (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    const request_msg_t *request = &message->request;
    if (request->partition >= self->config.partitions)
        return false;
    if (!peer_find (self, from))
        cluster_refuse (self, from, "a request from a non-member");
    else
        self->port.hand_over (self->port.arg, (uint32_t) request->partition, request->epoch, request->node);
    return true;
}

static bool
s_on_gossip (cluster_t *self, node_id_t from, const peer_message_t *message)
{
    if (message->type == PEER_SWIM_ACK)
        survey_answered (self, from, message->swim.number);
    return !peer_find (self, from) || swim_receive (self->swim, from, message, self->now);
}

static cluster_handler_fn *const s_handlers[PEER_LIMIT] = {
    [PEER_MEET] = bootstrap_on_meet,
    [PEER_MEET_ANSWER] = bootstrap_on_meet_answer,
    [PEER_REFUSED] = bootstrap_on_refused,
    [PEER_ABOUT] = admission_on_about,
    [PEER_PREVOTE] = consensus_on_prevote,
    [PEER_PREVOTE_ANSWER] = consensus_on_prevote_answer,
    [PEER_REQ_VOTE] = consensus_on_req_vote,
    [PEER_VOTE] = consensus_on_vote,
    [PEER_ACCEPT] = consensus_on_accept,
    [PEER_ACCEPT_DELTA] = consensus_on_accept_delta,
    [PEER_ACCEPT_WHOLE] = consensus_on_accept_whole,
    [PEER_ACCEPTED] = consensus_on_accepted,
    [PEER_NACK] = consensus_on_nack,
    [PEER_PUBLISH] = heartbeat_on_publish,
    [PEER_PUBLISH_DELTA] = heartbeat_on_publish_delta,
    [PEER_FETCH] = heartbeat_on_fetch,
    [PEER_HB] = heartbeat_on_hb,
    [PEER_HB_ACK] = heartbeat_on_hb_ack,
    [PEER_MISSING] = second_opinion_on_missing,
    [PEER_WAITS] = slow_members_on_waits,
    [PEER_OFFER_PLEASE] = recovery_on_request,
    [PEER_HANDOVER_PLEASE] = s_on_hand_over,
    [PEER_ADMIN] = admin_on_request,
    [PEER_ADMIN_ANSWER] = admin_on_answer,
    [PEER_APPLIED] = view_barrier_on_message,
    [PEER_REPORT_PLEASE] = survey_on_report_please,
    [PEER_REPORT] = survey_on_report,
    [PEER_SIZES] = cluster_sizes_on_report,
    [PEER_STOPPING] = planned_stop_on_message,
    [PEER_SETTINGS] = agreed_settings_on_message,
    [PEER_SWIM_PING] = s_on_gossip,
    [PEER_SWIM_ACK] = s_on_gossip,
    [PEER_SWIM_PING_REQ] = s_on_gossip,
    [PEER_SWIM_NACK] = s_on_gossip,
    [PEER_RECONF] = coordinator_on_request,
    [PEER_JOIN] = coordinator_on_request,
    [PEER_HANDOVER] = coordinator_on_request,
    [PEER_DROP_LEARNER] = coordinator_on_request,
    [PEER_DROP_REPLICA] = coordinator_on_request,
    [PEER_COMMIT_ALONE] = coordinator_on_request,
    [PEER_FORK] = coordinator_on_request,
    [PEER_SEAL] = coordinator_on_request,
    [PEER_JUMP] = coordinator_on_request,
    [PEER_LINGER] = coordinator_on_request,
    [PEER_STAY] = diverged_members_on_message,
    [PEER_EXTEND] = coordinator_on_request,
    [PEER_SWEPT] = swept_partitions_on_report,
    [PEER_CLAIM] = coordinator_on_request,
    [PEER_LOADING] = recovery_on_loading,
    [PEER_RELOADING] = recovery_on_reloading,
    [PEER_LINK_DOWN] = coordinator_on_request,
    [PEER_OFFER] = coordinator_on_request,
};

//  Checks the head for that type (replication 1: a message for another id is dropped).
static const char *
s_wrong_head (const cluster_t *self, const peer_head_t *head, peer_type_t type)
{
    bool meeting = type == PEER_MEET || type == PEER_MEET_ANSWER || type == PEER_REFUSED;
    if (head->to != self->id && (head->to != 0 || type != PEER_MEET))
        return "a message for another node";
    if (head->cluster == 0 && !meeting)
        return "a message without a cluster";
    if (head->cluster != 0 && self->cluster != 0 && head->cluster != self->cluster && !meeting)
        return "a message from another cluster";
    return NULL;
}

void
cluster_receive (cluster_t *self, bytes_t body, uint64_t now)
{
    cluster_set_now (self, now);
    self->stats.received++;
    peer_head_t head;
    mp_reader_t reader;
    if (!peer_open (body, &head, &reader)) {
        cluster_refuse (self, 0, "not a valid peer message");
        return;
    }
    if (head.from == self->id) {
        bootstrap_on_own_message (self, &reader);
        return;
    }
    peer_t *sender = head.cluster == self->cluster ? peer_find (self, head.from) : NULL;
    if (sender)
        sender->liveness.message_at = self->now;
    while (self->state <= CLUSTER_MEMBER) {
        uint32_t count;
        peer_type_t type = peer_next (&reader, &count);
        if (type == PEER_NONE) {
            if (count)
                cluster_refuse (self, head.from, "malformed");
            return;
        }
        const char *wrong = s_wrong_head (self, &head, type);
        peer_message_t message;
        self->meet_cluster = head.cluster;
        if (!wrong && !admission_allows (self, head.from, type))
            return;
        if (wrong || !s_handlers[type] || !peer_decode (&reader, type, count, &message)
            || !s_handlers[type](self, head.from, &message)) {
            cluster_refuse (self, head.from, wrong ? wrong : "malformed");
            return;
        }
        sender = peer_find (self, head.from); // The handler may have replaced the list of peers
        if (sender && sender->needs_meet) {
            sender->needs_meet = false;
            bootstrap_meet (self, sender->id, sender->endpoint);
        }
    }
}

void
cluster_unreachable (cluster_t *self, node_id_t node, uint64_t now)
{
    cluster_set_now (self, now);
    cluster_gone (self, node);
}

void
cluster_submit (cluster_t *self, peer_type_t what, const request_msg_t *request, uint64_t now)
{
    cluster_set_now (self, now);
    if (self->state != CLUSTER_MEMBER || request->partition >= self->config.partitions)
        return;
    if (what == PEER_WAITS) {
        unsigned cause;
        wait_summary_t summary = wait_summary_unpack (request->epoch, &cause);
        slow_members_report (self, request->node, (link_kind_t) cause, summary);
        return;
    }
    if (what == PEER_HB) { // Reads are waiting for it (storage/commit/read_quorum.h)
        if (self->now > self->sent_at)
            heartbeat_tick (self);
        return;
    }
    if (what == PEER_STAY) {
        diverged_members_note (self);
        return;
    }
    peer_message_t message = { what, .request = *request };
    message.request.adopted = self->adopted;
    if (!consensus_coordinates (self))
        admin_post (self, &message);
    else if (what == PEER_SWEPT)
        swept_partitions_on_report (self, self->id, &message);
    else
        coordinator_on_request (self, self->id, &message);
}

void
cluster_request (cluster_t *self, peer_type_t what, uint32_t partition, uint64_t epoch, node_id_t node,
                 uint64_t now)
{
    cluster_submit (self, what, &(request_msg_t) { .partition = partition, .epoch = epoch, .node = node },
                    now);
}
