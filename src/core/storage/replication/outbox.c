//  outbox: collects messages to other members' storage actors; see replica.h and peer.def.
//  SPDX-License-Identifier: MPL-2.0
#include "replica.h"

#define S_BODY_MAX (512u << 10) // A larger message is sent before the turn ends

buf_t *
replica_out_plain (storage_t *self, node_id_t node, uint32_t actor)
{
    const outbox_t *outbox = link_monitor_outbox (self, node, actor);
    if (!outbox)
        return NULL;
    uint32_t index = (uint32_t) (outbox - self->replication->outboxes);
    if (outbox->body.size > S_BODY_MAX)
        link_monitor_send (self, index);
    buf_t *out = &self->replication->outboxes[index].body;
    if (out->failed) // Its content is lost, like any message may be
        buf_reset (out);
    if (out->size == 0) {
        peer_head_t head = { .cluster = self->cluster.view->cluster, .from = self->cluster.self, .to = node };
        peer_begin (out, &head);
    }
    return out;
}

bool
replica_post (storage_t *self, const partition_t *part, node_id_t node, uint32_t actor,
              peer_message_t *message)
{
    buf_t *out = replica_out_plain (self, node, actor);
    message->row.partition = part->id;
    message->row.epoch = part->epoch;
    if (out)
        peer_encode (out, message);
    return out != NULL;
}

bool
replica_reply (storage_t *self, const partition_t *part, peer_message_t *message)
{
    const member_t *primary = view_member (self->cluster.view, part->primary_id);
    uint32_t actor = primary && primary->actors ? part->id % primary->actors : 0;
    return replica_post (self, part, part->primary_id, actor, message);
}

void
replica_send_request (storage_t *self, const partition_t *part, peer_type_t what, node_id_t node)
{
    //  The view keeps this as evidence of committed writes, and a jump is not one.
    uint64_t commit = part->commit == part->jumps[0].to ? part->jumps[0].from : part->commit;
    request_msg_t request = { .partition = part->id,
                              .epoch = part->epoch,
                              .node = node,
                              .has_log = true,
                              .tenure = replica_log_tenure (part, self->config.member),
                              .commit = commit };
    if (what == PEER_FORK && part->role == ROLE_PRIMARY) { // After a forced quorum (log_jump.h)
        request.tenure = part->recovery->forced.tenure;
        request.commit = part->recovery->forced.commit;
    }
    self->cluster.port.ask (self->cluster.port.arg, what, &request);
}

void
replica_decline (storage_t *self, const partition_t *part, unsigned status)
{
    if (part->role == ROLE_BACKUP)
        replica_reply (self, part, PEER_MESSAGE (DECLINE, .status = status));
}
