//  node_topic: subscribers in the process that embeds the node.
//  SPDX-License-Identifier: MPL-2.0
#include "client/subscriber_inner.h"
#include "node_impl.h"
#include "router/pubsub/queue_padding.h"

int
zgrid_node_topic (zgrid_node_t *self, zgrid_topic_t **topic_p)
{
    *topic_p = NULL;
    if (node_inherited (self))
        return ZGRID_UNAVAILABLE;
    if (!self->running) {
        node_fail (self, "the node has not been started");
        return ZGRID_UNAVAILABLE;
    }
    const queue_padding_t queue = { .limit = settings_uint (self->settings, SETTING_pubsub_queue_bytes) };
    int status = topic_new_inner (topic_p, self->subscribe_inproc, queue_padding_hwm (&queue), self->context);
    if (status != ZGRID_OK)
        node_fail (self, "cannot create a subscriber: %s", zgrid_status_text (status));
    return status;
}
