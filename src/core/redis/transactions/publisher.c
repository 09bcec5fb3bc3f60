//  publisher: see publisher.h.
//  SPDX-License-Identifier: MPL-2.0
#include "publisher.h"

#include "router/pubsub/audience.h"
#include "redis/connection/acl.h"
#include "redis/connection/connection_impl.h"
#include "redis/connection/gateway_parts.h"
#include "redis/connection/request_impl.h"
#include "redis/connection/upstream.h"

bool
publisher_is_ordered (const gateway_t *gateway)
{
    return gateway_config (gateway)->audience != NULL;
}

void
publisher_open (publisher_t *self, const redis_request_t *request, options_t *options)
{
    const gateway_t *gateway = request->gateway;
    const user_t *user = request->connection->user;
    if (user && user != &user_member)
        memcpy (self->user, user->name, sizeof self->user);
    if (self->id.serial == 0 && publisher_is_ordered (gateway))
        self->id = (publication_id_t) { gateway_config (gateway)->node,
                                        audience_open (gateway_config (gateway)->audience) };
    if (self->id.serial && options) {
        options->given |= OPT_publication;
        options->publication = publication_id_bytes (&self->id);
    }
}

static bool
s_may_publish (const publisher_t *self, const redis_request_t *request, bytes_t channel)
{
    const users_t *users = gateway_users (request->gateway);
    if (!users)
        return true;
    const user_t *user = request->connection ? request->connection->user
                         : self->user[0]     ? users_find (users, bytes_str (self->user))
                                             : users_guest (users);
    return acl_check_record (user, &(grid_request_t) { .op = OP_PUBLISH, .key = channel }) == ACL_ALLOWED;
}

bool
publisher_add (publisher_t *self, const redis_request_t *request, bytes_t messages)
{
    mp_reader_t reader = mp_of (messages);
    bool is_allowed = true;
    for (request_t record; wire_next_request (&reader, &record) == WIRE_RECORD;) {
        if (record.op == OP_PUBLISH)
            is_allowed = is_allowed && s_may_publish (self, request, record.key);
        if (is_allowed || record.op == OP_SEQUENCE)
            buf_add (&self->messages, record.raw.data, record.raw.size);
    }
    return is_allowed;
}

bool
publisher_send (publisher_t *self, redis_request_t *request, redis_reply_fn *then)
{
    //  A record that waits travels alone and outside the window, so it cannot hold up its predecessors.
    static const options_t waits = { .given = OPT_wait, .wait = PUBLICATION_WAIT_MS };
    gateway_t *gateway = request->gateway;
    const grid_request_t release = { .op = OP_RELEASE,
                                     .key = publication_id_bytes (&self->id),
                                     .has_key = true,
                                     .value = value_bytes (buf_bytes (&self->messages)),
                                     .options = &waits };
    if (self->messages.size == 0
        || !upstream_add_priority (gateway_parts (gateway)->upstream, request, &release, then, 0,
                                   gateway_now (gateway))) {
        publisher_close (self, gateway);
        return false;
    }
    request->pending++;
    buf_clear (&self->messages);
    return true;
}

void
publisher_close (publisher_t *self, const gateway_t *gateway)
{
    if (self->id.serial)
        audience_close (gateway_config (gateway)->audience, self->id.serial);
    self->id.serial = 0;
    buf_clear (&self->messages);
}
