//  client_retry: routes and sessions, retries and resends. A part of client_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CLIENT_RETRY_H_INCLUDED
#define CLIENT_RETRY_H_INCLUDED

#include "client_runs.h"

//  ------------------------------------------------------------------------------------------------
//  discovery.c

//  Requests routes and a session with the next turn, or after the minimum interval.
static inline void
learn_soon (zgrid_client_t *client)
{
    if (client->learn_at == TIME_NEVER)
        client->learn_at = client->learned_at + CLIENT_LEARN_MS;
}

//  Looks for a router after a lost connection, even if no request needs one. Returns true once after each
//  success.
static inline bool
learn_reconnect (zgrid_client_t *client)
{
    bool has_reconnected = client->has_reconnected;
    client->has_reconnected = false;
    if (client->is_router_lost)
        learn_soon (client);
    return has_reconnected;
}

static inline bool
item_is_open (const client_request_t *item)
{
    return item->state != ITEM_NEW && item->state != ITEM_DONE;
}

//  True until both are answered or have timed out.
static inline bool
learn_busy (const zgrid_client_t *client)
{
    return item_is_open (&client->learning[0]) || item_is_open (&client->learning[1]);
}

//  Returns true if the client must notice soon that its router is gone, although no reply is due.
static inline bool
learn_is_vigilant (const zgrid_client_t *client)
{
    return client->pending.waiting || client->on_state;
}

//  When the router's cluster is checked again.
static inline uint64_t
learn_confirm_at (const zgrid_client_t *client)
{
    uint64_t interval = learn_is_vigilant (client) ? CLIENT_WATCH_MS : CLIENT_CONFIRM_MS;
    return client->inner ? TIME_NEVER : client->learned_at + interval;
}

//  True if learn_turn has something to do. An embedded client's keys may change at any time.
static inline bool
learn_due (const zgrid_client_t *client, uint64_t now)
{
    return now >= (learn_busy (client) ? client->learning_until : client->learn_at)
           || now >= learn_confirm_at (client) || client->scouting.wanted
           || (client->scouting.until && now >= client->scouting.until) || (client->inner && client->keys);
}

//  The next turn starts searching for another router: the present one is silent, or refuses requests.
static inline void
scout_begin (zgrid_client_t *client, bool silent)
{
    client->scouting.wanted = true;
    client->scouting.wanted_silent = client->scouting.wanted_silent || silent;
}

//  A newer view has arrived: requests that were refused may be accepted now.
static inline void
scout_content (zgrid_client_t *client)
{
    client->scouting.refused_from = 0;
    client->scouting.doublings = 0;
}

//  The router has answered and belongs to the known cluster.
static inline void
scout_ours (zgrid_client_t *client)
{
    client->scouting.ours = true;
    client->scouting.barren = 0;
}

//  Sends these requests when due, and ends those that take too long.
void
    learn_turn (zgrid_client_t *client, uint64_t now);

//  Handles the replies to HELLO and ROUTES.
void
    learn_hello (zgrid_client_t *client, connection_t *connection, bytes_t tree);
void
    learn_routes (zgrid_client_t *client, connection_t *connection, bytes_t tree);

//  Switches to this router.
void
    learn_from (zgrid_client_t *client, connection_t *other);

//  ------------------------------------------------------------------------------------------------
//  session.c, session_end.c

//  Stores a session, if it is valid, and newer than the present one or that has expired.
void
    session_accept (zgrid_client_t *client, const hello_t *hello);

//  Tells the router that the current sessions have ended. It never connects or waits, because a session
//  expires anyway if the message is lost.
void
    session_end_all (zgrid_client_t *client);

//  Finds a session by number; NULL: none, or forgotten.
static inline const client_session_t *
session_find (const zgrid_client_t *client, uint16_t number)
{
    //  A number is not reused while an item has it
    return number ? &client->guards[number % CLIENT_GUARDS] : NULL;
}

//  A server has forgotten the session, or may have. If it is a current one, writes wait for the next HELLO.
void
    session_expired (zgrid_client_t *client, uint16_t number);

//  Makes writes wait for the next HELLO if all connections have ended. A write that is handed to a closed
//  connection counts as sent, so it would end with MAYBE if the outage lasts or another cluster takes over.
void
    session_check_connections (zgrid_client_t *client);

//  Ends such a wait because another cluster has answered, so that requests can fail with CLUSTER_MISMATCH.
void
    session_stop_waiting (zgrid_client_t *client);

//  Returns the current time. After a long pause, it also makes writes wait for a new session: the old one
//  may have expired, and a write that was first sent on a dead connection could then only end with MAYBE.
static inline uint64_t
session_begin_call (zgrid_client_t *client)
{
    uint64_t now = wait_clock ();
    if (now > client->learned_at + CLIENT_IDLE_MS && client->guard && !client->inner) {
        client->awaits_session = true;
        client->guard_apart = 0;
        client->asked_apart = false;
        learn_soon (client);
    }
    return now;
}

//  Writes the WITH record for a body, and returns its end. `send_time` is the cluster's time, which lets
//  AP maps recognize a write that has been delayed, or 0.
uint8_t *
session_write (const client_session_t *self, pending_t *pending, uint64_t send_time, uint8_t *at);

//  The session for an item.
static inline uint16_t
session_of (const zgrid_client_t *client, const client_request_t *item)
{
    if (!item->guarded || item->guard)
        return item->guard;
    return item->waits && client->guard_apart ? client->guard_apart : client->guard;
}

//  The destination of an item.
static inline connection_t *
routes_of (zgrid_client_t *client, const client_request_t *item)
{
    return routes_connection (client, item->routed ? SLOT_NONE : item->slot);
}

//  ------------------------------------------------------------------------------------------------
//  retry.c, reply.c

//  Lets an item wait for a retry, together with its lane.
void
    retry_later (zgrid_client_t *client, client_request_t *item, uint64_t pause_ms);

//  True if an item of this slot waits, so that later ones must wait too.
static inline bool
retry_waits (const zgrid_client_t *client, uint16_t slot)
{
    return client->waiting && slot != SLOT_NONE
           && !STAILQ_EMPTY (&client->lanes[slot / (16384u / CLIENT_LANES)].items);
}

//  Returns the time until which a transfer explains missing replies on a connection. It may be in the past.
static inline uint64_t
connection_transfer_until (const connection_t *self)
{
    uint64_t at = self->stream ? stream_progress_at (self->stream) : 0;
    return at ? at + CLIENT_SILENCE_MS : 0;
}

//  Schedules the check for a missing reply to an item that was sent.
static inline void
retry_expect (zgrid_client_t *client, const client_request_t *item, uint64_t now)
{
    uint64_t wait = item->kind == ITEM_OF_ROUTES || item->kind == ITEM_OF_HELLO ? CLIENT_SILENCE_LEARN_MS
                                                                                 : CLIENT_SILENCE_MS;
    if (now + wait < client->look_at)
        client->look_at = now + wait;
}

//  Queues items whose pause is over.
void
    retry_due (zgrid_client_t *client, uint64_t now);

//  Ends the pauses of all lanes.
void
    retry_now (zgrid_client_t *client);

//  Resends items whose reply is overdue, and drops connections that do not answer.
void
    retry_look (zgrid_client_t *client, uint64_t now);

//  Returns the cluster with another name that the connection has found, or NULL.
static inline const cluster_id_t *
connection_rejected (const connection_t *self)
{
    return self->stream ? stream_rejected (self->stream) : NULL;
}

//  Takes back the requests that wait for such a connection, and lets them wait for a retry. `is_new` means
//  that the other cluster has just answered, so they are marked as refused with CLUSTER_MISMATCH.
void
    retry_recall (zgrid_client_t *client, connection_t *connection, bool is_new);

//  True if it may be sent again although it may have been executed.
bool
    retry_safe (const zgrid_client_t *client, const client_request_t *item);

//  Sends a SENT item to another destination; the first reply may still come.
void
    retry_resend (zgrid_client_t *client, client_request_t *item);

//  Lets a new item wait for a session, behind the queued items of its lane.
void
    retry_await_session (zgrid_client_t *client, client_request_t *item);

//  Lets an item wait behind others of its lane.
void
    retry_behind (zgrid_client_t *client, client_request_t *item);

//  Moves queued items of waiting lanes to these lanes.
void
    retry_divert (zgrid_client_t *client);

//  connection_flush, but items of waiting lanes wait there.
static inline void
retry_flush (zgrid_client_t *client, connection_t *connection, bool all)
{
    if (client->divert)
        retry_divert (client);
    for (client_request_t *blocked; (blocked = connection_flush (connection, client, all));) {
        retry_later (client, blocked, CLIENT_BLOCKED_MS);
        retry_divert (client);
    }
}

//  Sends queued items and those in flight to their new owners.
void
    retry_reroute (zgrid_client_t *client);

//  Removes finished items from all lanes.
void
    retry_sweep (zgrid_client_t *client);

//  True if refuse_receive must handle the status.
static inline bool
refuse_wants (unsigned status)
{
    return status == ZGRID_BUSY || status == ZGRID_TRYAGAIN || status == ZGRID_MOVED
           || status == ZGRID_UNAVAILABLE || status == ZGRID_MAYBE || status == ZGRID_TIMEOUT
           || status == ZGRID_SESSION_EXPIRED || status == ZGRID_STALE_REQUEST;
}

//  Handles such a reply to an item. Returns the item's final status, or -1: it is sent again.
int
    refuse_receive (zgrid_client_t *client, client_request_t *item, const reply_t *reply);

//  ------------------------------------------------------------------------------------------------
//  Items enter the queues, and leave them

//  Queues an item for its owner, or behind waiting ones.
static inline void
wait_dispatch (zgrid_client_t *self, client_request_t *item)
{
    if (retry_waits (self, item->slot) && item->order != ORDER_NONE) {
        if (self->divert)
            retry_divert (self);
        retry_behind (self, item);
    } else if (self->awaits_session && item->guarded)
        retry_await_session (self, item);
    else
        runs_queue (self, routes_of (self, item), item);
}

//  Queues the items that order.c no longer holds back.
static inline void
wait_resume (zgrid_client_t *self)
{
    while (!TAILQ_EMPTY (&self->order.ready))
        wait_dispatch (self, order_next (&self->order));
}

static inline void
wait_start (zgrid_client_t *self, client_request_t *item)
{
    if (self->cached)
        near_cache_started (self, item);
    if (self->track_acks && (item->op == OP_ACK || item->op == OP_TRANSACT))
        self->track_acks (self, item, ZGRID_TRYAGAIN);
    if (self->order.active || item->order != ORDER_SHARED) {
        wait_resume (self);
        if (!order_admit (self, item))
            return;
    }
    wait_dispatch (self, item);
}

//  Removes finished items from all queues.
static inline void
wait_sweep (zgrid_client_t *self)
{
    for (size_t at = 0; at < self->connection_count; at++)
        connection_sweep (self->connections[at]);
    retry_sweep (self);
}

#endif
