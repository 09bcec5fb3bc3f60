//  notify: see notify.h.
//  SPDX-License-Identifier: MPL-2.0
#include "notify.h"

#include "gateway_impl.h"
#include "redis/notifications/keyspace_event.h"

unsigned
notify_events (const gateway_t *gateway)
{
    return gateway->view ? view_map (gateway->view, bytes_str (gateway->config.map))->events : 0;
}

unsigned
notify_needed_events (const gateway_t *gateway, uint32_t database, uint32_t classes)
{
    return gateway->group->watchers[database] ? MAP_EVENT_ALL : keyspace_classes_events (classes);
}

void
notify_check (gateway_t *self)
{
    notify_t *notify = &self->notify;
    bool same = notify_events (self) == notify_needed_events (self, 0, notify->classes)
                || (notify_events (self) == MAP_EVENT_ALL && self->group->has_widened_events);
    if (!notify->set || same) {
        notify->seen = same;
        return;
    }
    if (!notify->seen)
        return;
    notify->set = false;
    subscriptions_set_classes (self->subscriptions, UINT32_MAX);
}
