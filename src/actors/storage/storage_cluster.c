//  storage_cluster: handles the messages of the beacon, of other members and of the rebalancer.
//  SPDX-License-Identifier: MPL-2.0
#include "storage_actor_impl.h"

#include "cluster/migration/migration.h"

//  Applies the newest view. The client sockets open with the first one that contains this node.
static void
s_adopt_view (storage_actor_t *self)
{
    const view_t *view = cluster_link_view (self->cluster_link);
    self->view_waits = !storage_set_view (self->storage, view, self->now);
    if (self->view_waits)
        return;
    migration_channel_heals (self->stream, migration_heals (view, self->node));
    push_publish_view (self->push, view);
    self->serving = self->serving || view_member (view, self->node) != NULL;
    beacon_link_confirm_view (cluster_link_beacon (self->cluster_link), view->version);
}

static void
s_receive_view (storage_actor_t *self, const node_msg_t *message)
{
    beacon_link_t *beacon = cluster_link_beacon (self->cluster_link);
    view_t *view = beacon_link_decode_view (beacon, message->view);
    if (view && node_info_set_view (&self->info, &self->info_copies, message, view)) {
        cluster_link_set_view (self->cluster_link, &view, self->node, self->now);
        s_adopt_view (self);
    } else
        beacon->view_lost = true;
    view_destroy (&view);
}

bool
storage_actor_receive_beacon (storage_actor_t *self)
{
    node_msg_t message;
    if (!cluster_link_receive_beacon (self->cluster_link, &message))
        return false;
    if (message.kind == NODE_MSG_VIEW)
        s_receive_view (self, &message);
    else if (message.kind == NODE_MSG_HAND_OVER)
        storage_hand_over (self->storage, message.partition, message.epoch, message.node);
    else if (message.kind == NODE_MSG_OFFER)
        storage_offer (self->storage, message.partition, message.epoch);
    return true;
}

bool
storage_actor_receive_data (storage_actor_t *self)
{
    bytes_t body;
    if (!cluster_link_receive (self->cluster_link, &body, self->now))
        return false;
    const char *refused = body.size ? storage_peer (self->storage, body, storage_actor_now (self)) : NULL;
    if (refused)
        cluster_link_refuse (self->cluster_link, refused);
    return true;
}

bool
storage_actor_receive_stream (storage_actor_t *self)
{
    bytes_t body;
    bool granted;
    if (!migration_channel_receive (self->stream, &body, &granted))
        return false;
    if (body.size) {
        uint64_t began = actor_nanoseconds ();
        storage_peer (self->storage, body, storage_actor_now (self));
        uint64_t now = actor_nanoseconds ();
        pace_worked (&self->pace, PACE_IN, now - began, now);
    }
    if (granted)
        storage_stream (self->storage, storage_actor_now (self));
    return true;
}

uint64_t
storage_actor_turn_cluster (storage_actor_t *self, uint64_t now)
{
    if (self->view_waits)
        s_adopt_view (self);
    uint64_t next = beacon_link_turn (cluster_link_beacon (self->cluster_link), now);
    next = sooner (next, storage_replicate (self->storage, now));
    uint64_t flush_at = storage_flush_soon (self->storage, now);
    next = sooner (next, flush_at == UINT64_MAX ? flush_at : flush_at - now);
    next = sooner (next, storage_resume (self->storage, now));
    next = sooner (next, cluster_link_turn (self->cluster_link, now));
    next = sooner (next, cluster_link_report_moves (self->cluster_link, self->storage, now));
    next = sooner (next, cluster_link_report_intents (self->cluster_link, self->storage, now));
    next = sooner (next,
                   cluster_link_report_alarms (self->cluster_link, storage_alarms (self->storage), now));
    cluster_link_report_sizes (self->cluster_link, self->storage, now);
    push_probe (self->push, CONN_ID_SIZE, client_socket_push, self->clients);
    next = sooner (next, push_turn (self->push, client_socket_push, self->clients, now));
    return self->view_waits ? sooner (next, BEACON_LINK_RETRY_MS) : next;
}

//  Returns the milliseconds until the pace allows the next migration batch.
static uint64_t
s_pace_wait_ms (const storage_actor_t *self, pace_way_t way, uint64_t now)
{
    return (pace_wait (&self->pace, way, now) + 999999) / 1000000;
}

uint64_t
storage_actor_end_round (storage_actor_t *self)
{
    uint64_t now = actor_nanoseconds (), next = UINT64_MAX;
    pace_round (&self->pace, self->asked, self->more != 0, self->round_at ? self->round_at : now, now);
    self->asked = self->round_at = 0;
    if (self->paced && pace_allows (&self->pace, PACE_OUT, now)) {
        self->paced = false;
        storage_stream (self->storage, self->now);
    }
    if (self->paced)
        next = s_pace_wait_ms (self, PACE_OUT, now);
    return pace_wait (&self->pace, PACE_IN, now) ? sooner (next, s_pace_wait_ms (self, PACE_IN, now)) : next;
}
