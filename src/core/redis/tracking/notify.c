//  notify: see notify.h.
//  SPDX-License-Identifier: MPL-2.0
#include "notify.h"

#include "redis/connection/gateway_access.h"
#include "redis/connection/gateway_parts.h"
#include "redis/notifications/keyspace_event.h"

unsigned
notify_events (const gateway_t *gateway)
{
    return gateway_view (gateway)
               ? view_map (gateway_view (gateway), bytes_str (gateway_config (gateway)->map))->events
               : 0;
}

void
notify_check (gateway_t *self)
{
    notify_t *notify = gateway_parts (self)->notify;
    bool same = notify_events (self) == keyspace_classes_events (notify->classes);
    if (!notify->set || same) {
        notify->seen = same;
        return;
    }
    if (!notify->seen)
        return;
    notify->set = false;
    subscriptions_set_classes (gateway_subscriptions (self), UINT32_MAX);
}

void
notify_set_classes (gateway_t *gateway, uint32_t classes)
{
    *gateway_parts (gateway)->notify = (notify_t) { .set = true, .classes = classes };
    subscriptions_set_classes (gateway_subscriptions (gateway), classes);
    notify_check (gateway);
}

void
notify_settle (gateway_t *gateway)
{
    gateway_parts (gateway)->notify->seen = true;
}

uint32_t
notify_classes (const gateway_t *gateway)
{
    const notify_t *notify = gateway_parts (gateway)->notify;
    return notify->set ? notify->classes : keyspace_classes_of (notify_events (gateway));
}
