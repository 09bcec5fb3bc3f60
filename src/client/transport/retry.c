//  retry: records that wait for a retry, and records without a reply. Records of the same slots wait in one
//  lane, so that later ones do not overtake.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"
#include "protocol/slot.h"

#define S_PROBES 64        // Most records resent at once to an endpoint that is silent
#define S_RENEWAL_MS 1000u // An unanswered renewal starts a search after this long

#define S_SLOW_TRANSFER_MS 250u // A transfer is slow if it still advances this long after a request was sent
#define S_CONGESTION_MS 1500u   // How long after a slow transfer the other connections may need to recover
#define S_STARVED_MOST_MS 4000u // The longest silence that congestion explains

static retry_queue_t *
s_lane (zgrid_client_t *client, uint16_t slot)
{
    return &client->lanes[slot == SLOT_NONE ? CLIENT_LANES : slot / (SLOT_COUNT / CLIENT_LANES)];
}

//  Inserts by rank, or at the end without one.
static void
s_put (zgrid_client_t *client, retry_queue_t *lane, client_request_t *item)
{
    if (STAILQ_EMPTY (&lane->items)) {
        lane->next = client->waiting;
        client->waiting = lane;
    }
    if (!item->rank)
        STAILQ_INSERT_TAIL (&lane->items, item, place);
    else {
        client_request_t *before = lane->last_sent && lane->last_sent->rank < item->rank ? lane->last_sent
                                                                                         : NULL;
        if (!before) {
            client_request_t *at = STAILQ_FIRST (&lane->items);
            for (; at && at->rank && at->rank < item->rank; at = STAILQ_NEXT (at, place))
                before = at;
        }
        if (before)
            STAILQ_INSERT_AFTER (&lane->items, before, item, place);
        else
            STAILQ_INSERT_HEAD (&lane->items, item, place);
        if (before == lane->last_sent)
            lane->last_sent = item;
    }
    item_set_state (item, ITEM_LATER);
    item->connection = NULL;
    client->later_count++;
    client->later_bytes += item->size;
}

void
retry_later (zgrid_client_t *client, client_request_t *item, uint64_t pause_ms)
{
    retry_queue_t *lane = s_lane (client, item->slot);
    uint64_t due = wait_clock () + pause_ms;
    if (STAILQ_EMPTY (&lane->items) || lane->due < due)
        lane->due = due;
    s_put (client, lane, item);
    if (due < client->later_at)
        client->later_at = due;
    client->divert = true;
}

void
retry_behind (zgrid_client_t *client, client_request_t *item)
{
    s_put (client, s_lane (client, item->slot), item);
}

//  Moves the lane's items.
static void
s_move_items (zgrid_client_t *client, retry_queue_t *lane, struct items *to)
{
    const client_request_t *item;
    STAILQ_FOREACH (item, &lane->items, place)
    {
        client->later_count--;
        client->later_bytes -= item->size;
    }
    STAILQ_INIT (to);
    STAILQ_CONCAT (to, &lane->items);
    lane->last_sent = NULL;
}

static connection_t *
s_target (zgrid_client_t *client, const client_request_t *item)
{
    if (item->kind == ITEM_OF_SCOUT)
        return item->connection;
    return item->moves > CLIENT_MOVES_DIRECT ? client->connections[0] : routes_of (client, item);
}

void
retry_due (zgrid_client_t *client, uint64_t now)
{
    if (client->divert)
        retry_divert (client);
    retry_queue_t **link = &client->waiting;
    client->later_at = TIME_NEVER;
    while (*link) {
        retry_queue_t *lane = *link;
        //  HELLO is in the lane of those without a slot
        if (client->awaits_session && lane->due <= now && lane != s_lane (client, SLOT_NONE)) {
            lane->due = now + CLIENT_LEARN_MS;
            learn_soon (client);
        }
        if (lane->due > now) {
            client->later_at = lane->due < client->later_at ? lane->due : client->later_at;
            link = &lane->next;
            continue;
        }
        *link = lane->next;
        struct items items;
        s_move_items (client, lane, &items);
        for (client_request_t *item; (item = STAILQ_FIRST (&items));) {
            STAILQ_REMOVE_HEAD (&items, place);
            runs_queue (client, s_target (client, item), item);
        }
    }
}

void
retry_now (zgrid_client_t *client)
{
    for (retry_queue_t *lane = client->waiting; lane; lane = lane->next)
        lane->due = client->later_at = 0;
}

void
retry_sweep (zgrid_client_t *client)
{
    retry_queue_t **link = &client->waiting;
    while (*link) {
        retry_queue_t *lane = *link;
        struct items items;
        s_move_items (client, lane, &items);
        for (client_request_t *item; (item = STAILQ_FIRST (&items));) {
            STAILQ_REMOVE_HEAD (&items, place);
            if (item->state == ITEM_DONE)
                continue;
            STAILQ_INSERT_TAIL (&lane->items, item, place);
            lane->last_sent = item->rank ? item : lane->last_sent;
            client->later_count++;
            client->later_bytes += item->size;
        }
        if (STAILQ_EMPTY (&lane->items))
            *link = lane->next;
        else
            link = &lane->next;
    }
}

//  Distributes the items of a queue again: to waiting lanes, or to their owners.
static void
s_unqueue (zgrid_client_t *client, connection_t *connection, bool divert)
{
    struct items items = STAILQ_HEAD_INITIALIZER (items);
    STAILQ_CONCAT (&items, &connection->queue);
    connection->queued = connection->queued_bytes = 0;
    for (client_request_t *item; (item = STAILQ_FIRST (&items));) {
        STAILQ_REMOVE_HEAD (&items, place);
        if (item->state == ITEM_DONE)
            continue;
        if (divert && retry_waits (client, item->slot) && item->order != ORDER_NONE)
            retry_behind (client, item);
        else
            runs_queue (client, divert ? connection : s_target (client, item), item);
    }
}

void
retry_divert (zgrid_client_t *client)
{
    client->divert = false;
    for (size_t at = 0; client->waiting && at < client->connection_count; at++)
        if (client->connections[at]->queued)
            s_unqueue (client, client->connections[at], true);
}

void
retry_await_session (zgrid_client_t *client, client_request_t *item)
{
    //  Queued items move only to a lane that is not empty, so the new item enters first and then steps back.
    struct items *items = &s_lane (client, item->slot)->items;
    retry_later (client, item, CLIENT_LEARN_MS);
    retry_divert (client);
    STAILQ_REMOVE (items, item, client_request, place);
    STAILQ_INSERT_TAIL (items, item, place);
}

bool
retry_safe (const zgrid_client_t *client, const client_request_t *item)
{
    return !item->writes || session_find (client, item->guard);
}

void
retry_resend (zgrid_client_t *client, client_request_t *item)
{
    connection_land (client, item);
    item->doubt = item->writes;
    item->parks = false;
    client->counters.resent++;
    retry_later (client, item, 0);
}

//  The item at this index, in the order of ids.
static client_request_t *
s_pending (const zgrid_client_t *client, size_t at)
{
    const pending_t *pending = &client->pending;
    return pending->slots[(pending->low + at) & (pending->size - 1)];
}

void
retry_reroute (zgrid_client_t *client)
{
    client->reroute = false;
    //  Items may move to a later queue, which must not be processed forever: an item that is already in the
    //  right place stays
    for (size_t at = 0; at < client->connection_count; at++)
        if (client->connections[at]->queued)
            s_unqueue (client, client->connections[at], false);
    for (size_t at = 0; at < client->pending.size; at++) {
        client_request_t *item = s_pending (client, at);
        if (item && item->state == ITEM_SENT && item->slot != SLOT_NONE && retry_safe (client, item)
            && item->connection != client->connections[0] && s_target (client, item) != item->connection)
            retry_resend (client, item);
    }
    retry_due (client, wait_clock ());
}

//  Returns true if the socket that carried the request has closed since.
static bool
s_is_cut_off (const client_request_t *item)
{
    const stream_t *stream = item->connection->stream;
    return stream && stream_number (stream) != item->sent_on;
}

//  Milliseconds until a reply is overdue.
static uint32_t
s_patience (const zgrid_client_t *client, const client_request_t *item)
{
    if (item->kind == ITEM_OF_ROUTES || item->kind == ITEM_OF_HELLO)
        return CLIENT_SILENCE_LEARN_MS << (client->scouting.cycles < 3 ? client->scouting.cycles : 3);
    unsigned again = item->sends ? item->sends - 1u : 0;
    //  Its server has probably been killed, and the router may have to be replaced as well.
    if (again == 0 && s_is_cut_off (item))
        return CLIENT_CUT_OFF_MS;
    //  A router first requests the state of other members, one of which may be silent; another router
    //  would reply from its own view
    if (item->op == OP_CLUSTER)
        again += 2;
    return CLIENT_SILENCE_MS << (again < 3 ? again : 3);
}

static uint64_t
s_progress_at (const connection_t *connection)
{
    return connection->stream ? stream_progress_at (connection->stream) : 0;
}

static uint64_t
s_carried_at (const connection_t *connection)
{
    return connection->stream ? stream_carried_at (connection->stream) : 0;
}

//  A client's connections usually share a network link. If that is slow, TCP can starve some of them while
//  others advance.
static void
s_note_congestion (zgrid_client_t *client)
{
    const connection_t *noted = NULL;
    for (size_t at = 0; at < client->pending.size; at++) {
        const client_request_t *item = s_pending (client, at);
        if (!item || item->state != ITEM_SENT || item->connection == noted || item->kind == ITEM_OF_SCOUT
            || item->waits || item_is_long_poll (item)
            || s_carried_at (item->connection) < item->sent_at + S_SLOW_TRANSFER_MS)
            continue;
        noted = item->connection;
        uint64_t until = s_carried_at (noted) + S_CONGESTION_MS;
        for (size_t index = 0; index < client->connection_count; index++) {
            connection_t *other = client->connections[index];
            if (other != noted && other->congested_until < until)
                other->congested_until = until;
        }
    }
}

//  Returns the time until which a transfer explains that a reply has been missing since the given time. The
//  transfer may be on this connection, or on another one that starves it.
static uint64_t
s_delayed_until (const connection_t *connection, uint64_t since)
{
    uint64_t progress = s_progress_at (connection);
    uint64_t limit = (progress > since ? progress : since) + S_STARVED_MOST_MS;
    uint64_t starved = connection->congested_until < limit ? connection->congested_until : limit;
    uint64_t transfer = connection_transfer_until (connection);
    return starved > transfer ? starved : transfer;
}

static bool
s_has_transfer_since (const zgrid_client_t *client, uint64_t since)
{
    for (size_t at = 0; at < client->connection_count; at++)
        if (s_carried_at (client->connections[at]) > since)
            return true;
    return false;
}

//  No request is overdue during a transfer, because it or its reply may be part of that, or wait behind it.
static uint64_t
s_overdue_at (const zgrid_client_t *client, const client_request_t *item)
{
    uint64_t at = item->sent_at + s_patience (client, item);
    if (s_is_cut_off (item))
        return at;
    //  A probe gets longer during any transfer, because it takes time to tell whether that is slow.
    if (at < item->sent_at + CLIENT_SILENCE_MS && s_has_transfer_since (client, item->sent_at))
        at = item->sent_at + CLIENT_SILENCE_MS;
    uint64_t transfer = item->waits ? connection_transfer_until (item->connection)
                                    : s_delayed_until (item->connection, item->sent_at);
    return transfer > at ? transfer : at;
}

static bool
s_overdue (const zgrid_client_t *client, const client_request_t *item, uint64_t now)
{
    const connection_t *connection = item->connection;
    bool gone = connection->state == CONNECTION_FOREIGN ? connection != client->connections[0]
                                                        : connection->state != CONNECTION_USED;
    //  Each copy of a long poll would wait at the server, so it is repeated only on a new connection
    if (item_is_long_poll (item))
        return gone || (s_is_cut_off (item) && stream_is_open (connection->stream));
    return gone || now >= s_overdue_at (client, item);
}

static bool
s_unheard (const client_request_t *item)
{
    const connection_t *connection = item->connection;
    return connection->heard_at <= item->sent_at
           || (connection->stream && connection->heard_at <= stream_progress_at (connection->stream));
}

//  A LOCK that waits does not show that its server is silent, unless the server accepts no connection: it may
//  have been started again, at other ports.
static bool
s_may_wait (const client_request_t *item)
{
    const stream_t *stream = item->connection->stream;
    return item->waits && !(stream && stream_due (stream) != TIME_NEVER);
}

//  Returns true if a primary has said nothing well beyond the end of a WAIT. Only the first attempt counts,
//  because a later one restarts its wait.
static bool
s_has_outlasted_wait (const zgrid_client_t *client, const client_request_t *item, uint64_t now)
{
    return op_has_trait (item->op, TRAIT_WAITS) && item->connection != client->connections[0]
           && item->sends == 1 && !item->tries && !item->moves && now >= item->wait_until + CLIENT_SILENCE_MS
           && s_unheard (item) && now >= s_delayed_until (item->connection, item->wait_until);
}

static bool
s_is_silent (const zgrid_client_t *client, const client_request_t *item, uint64_t now)
{
    if (item_is_long_poll (item))
        return (s_is_cut_off (item) && stream_due (item->connection->stream) != TIME_NEVER)
               || s_has_outlasted_wait (client, item, now);
    return !s_may_wait (item) && s_overdue (client, item, now) && s_unheard (item);
}

//  Finds endpoints that do not answer. True if the router is one of them.
static bool
s_find_silent (zgrid_client_t *client, uint64_t now)
{
    bool router = false;
    for (size_t at = 0; at < client->pending.size; at++) {
        const client_request_t *item = s_pending (client, at);
        if (!item || item->state != ITEM_SENT || item->kind == ITEM_OF_SCOUT
            || !s_is_silent (client, item, now))
            continue;
        if (item->connection == client->connections[0])
            router = true;
        else if (!item->connection->doubt_until)
            connection_silent (client, item->connection);
    }
    return router;
}

//  Resends overdue requests.
static void
s_resend (zgrid_client_t *client, uint64_t now)
{
    size_t probes = 0;
    for (size_t at = 0; at < client->pending.size; at++) {
        client_request_t *item = s_pending (client, at);
        if (!item || item->state != ITEM_SENT || item->kind == ITEM_OF_SCOUT || !retry_safe (client, item))
            continue;
        //  A WAIT leaves a primary that is being avoided, even if the routes still name it.
        bool is_stranded = op_has_trait (item->op, TRAIT_WAITS) && item->connection->doubt_until
                           && s_target (client, item) != item->connection;
        if (is_stranded || s_overdue (client, item, now)) {
            bool silence = !item->waits && s_unheard (item) && s_target (client, item) == item->connection;
            //  It sends messages, but not this reply
            if (!silence && !item->waits && item->sends > 1)
                scout_begin (client, false);
            if (!silence || probes++ < S_PROBES) {
                retry_resend (client, item);
                continue;
            }
            item->sent_at = now;
        }
        uint64_t look = s_overdue_at (client, item);
        if (item->connection->congested_until > now && look > now + CLIENT_SILENCE_MS)
            look = now + CLIENT_SILENCE_MS; // Each look also checks whether the congestion continues.
        if (item_is_long_poll (item))
            look = now + (s_is_cut_off (item) ? CLIENT_BACKOFF_MS : CLIENT_SILENCE_MS);
        if (op_has_trait (item->op, TRAIT_WAITS) && now >= item->wait_until
            && now < item->wait_until + CLIENT_SILENCE_MS)
            look = item->wait_until + CLIENT_SILENCE_MS;
        client->look_at = look < client->look_at ? look : client->look_at;
    }
}

void
retry_recall (zgrid_client_t *client, connection_t *connection, bool is_new)
{
    uint64_t last_open = stream_last_open (connection->stream);
    stream_recall (connection->stream);
    if (connection->has_unsent)
        zmq_msg_close (&connection->unsent);
    connection->has_unsent = false;
    for (size_t at = 0; at < client->pending.size; at++) {
        client_request_t *item = s_pending (client, at);
        if (!item || item->state != ITEM_SENT || item->connection != connection
            || item->kind == ITEM_OF_SCOUT)
            continue;
        bool has_left = item->sent_on <= last_open;
        if (has_left && !retry_safe (client, item))
            continue;
        connection_land (client, item);
        item->doubt = item->doubt || (has_left && item->writes);
        item->sends = 0;
        if (is_new)
            item->refused = ZGRID_CLUSTER_MISMATCH;
        retry_later (client, item, connection == client->connections[0] ? CLIENT_LEARN_MS : 0);
    }
}

//  Avoids the endpoints at which a cluster has answered that is too old or has another name.
static void
s_handle_rejections (zgrid_client_t *client)
{
    for (size_t at = 0; at < client->connection_count; at++) {
        connection_t *connection = client->connections[at];
        if (!connection->stream || !stream_take_rejection (connection->stream))
            continue;
        char text[CLUSTER_MISMATCH_SIZE];
        cluster_identity_explain (&client->cluster, connection_rejected (connection), connection->endpoint,
                                  text);
        snprintf (client->cause, sizeof client->cause, "%.*s", (int) sizeof client->cause - 1, text);
        client->cause_status = ZGRID_CLUSTER_MISMATCH;
        retry_recall (client, connection, true);
        connection_silent (client, connection);
        if (at == 0) {
            scout_begin (client, true);
            session_stop_waiting (client);
        }
    }
}

//  Starts a search each second while a renewal has no result. A router that is cut off from the other members
//  still answers probes, so the other rules may notice only after the lease has ended.
static void
s_check_renewals (zgrid_client_t *client, uint64_t now)
{
    //  A search for a silent router does not count, because it ends as soon as that router answers.
    uint64_t searched_at = client->scouting.silent ? 0 : client->scouting.begun;
    for (size_t at = 0; at < client->pending.size; at++) {
        const client_request_t *item = s_pending (client, at);
        if (!item || !item->renewal_at)
            continue;
        uint64_t look = (item->renewal_at > searched_at ? item->renewal_at : searched_at) + S_RENEWAL_MS;
        if (look <= now) {
            scout_begin (client, false);
            look = now + CLIENT_SILENCE_LEARN_MS;
        }
        client->look_at = look < client->look_at ? look : client->look_at;
    }
}

void
retry_look (zgrid_client_t *client, uint64_t now)
{
    client->look_at = TIME_NEVER;
    if (client->pending.used == 0)
        return;
    pending_low (&client->pending, false);
    s_handle_rejections (client);
    s_note_congestion (client);
    if (s_find_silent (client, now))
        scout_begin (client, true);
    s_check_renewals (client, now);
    s_resend (client, now);
    retry_due (client, now);
}
