//  discovery: finds a server that answers, its limits, the routes, and another router when needed.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"
#include "protocol/refusal.h"

#define S_ENDPOINTS_MAX 64
#define S_REPLY_MAX 65536 // Bytes of a HELLO reply
#define S_REPLIES_MAX 16  // Limit of the receive queue
#define S_AGAIN_MS 100    // Retry interval for a server that is not ready
//  The same for one that is silent: the request may have been lost with a closed connection
#define S_SILENCE_MS 300
#define S_ISOLATED_MS 1000 // How long to wait for another member after one without a quorum has answered

typedef struct {
    connection_t *connection;
    bool again;    // It is not ready yet
    bool full;     // It accepts no more clients
    bool isolated; // It has answered, but has no quorum
    bool rejected; // Its cluster is too old, or does not have the expected name
} s_probe_t;

//  What a starting server is waiting for, from this thread's last hello_find; empty if none has said so.
static _Thread_local char s_waiting[1024];
static _Thread_local char s_waiting_endpoint[256];
static _Thread_local refusal_t s_waiting_reason;

static void
s_note_waiting (const connection_t *connection, const reply_t *reply)
{
    meta_t meta;
    if (reply->status != ZGRID_TRYAGAIN || !meta_decode (reply->meta, &meta) || !(meta.given & META_error))
        return;
    s_waiting_reason = refusal_from_meta (reply->status, &meta);
    snprintf (s_waiting_endpoint, sizeof s_waiting_endpoint, "%s", connection->endpoint);
    snprintf (s_waiting, sizeof s_waiting, "%.255s: %.*s", connection->endpoint,
              (int) (meta.error.size < 700 ? meta.error.size : 700), (const char *) meta.error.data);
}

const char *
hello_starting_server (const char *why, bool *awaits_quorum)
{
    bool is_about_server = why == s_waiting;
    *awaits_quorum = is_about_server && s_waiting_reason == REFUSAL_AWAITS_QUORUM;
    return *awaits_quorum || (is_about_server && s_waiting_reason == REFUSAL_STARTING) ? s_waiting_endpoint
                                                                                       : NULL;
}

void
client_settle (zgrid_client_t *self)
{
    if (self->window_records == 0)
        self->window_records = CLIENT_WINDOW_RECORDS;
    if (self->batch_records > self->window_records)
        self->batch_records = self->window_records;
    //  A frame must have room for the last record and for WITH
    size_t most = self->frame_max - WIRE_SIGNATURE_SIZE - CLIENT_CHARGE_GUARD;
    //  A message must still fit into a frame if every record gets the option `after`.
    if (self->batch_records > most / 2 / RUNS_OPTIONS_MAX)
        self->batch_records = (uint32_t) (most / 2 / RUNS_OPTIONS_MAX);
    most -= (size_t) self->batch_records * RUNS_OPTIONS_MAX;
    if (self->batch_bytes > most)
        self->batch_bytes = (uint32_t) most;
}

//  Limits a number from a server.
static uint64_t
s_clamp (uint64_t number, uint64_t least, uint64_t most)
{
    return number < least ? least : number > most ? most : number;
}

static bool
s_read_window (zgrid_client_t *self, mp_reader_t *reader)
{
    uint32_t count;
    uint64_t records, bytes;
    if (!mp_array (reader, &count) || count != 2 || !mp_uint (reader, &records) || !mp_uint (reader, &bytes))
        return false;
    records = s_clamp (records, 1, 1u << 20);
    if (self->window_records == 0 || self->window_records > records)
        self->window_records = (uint32_t) records;
    self->window_bytes = s_clamp (bytes, 1024, 1u << 30);
    return true;
}

static bool
s_read_frame (zgrid_client_t *self, mp_reader_t *reader)
{
    uint64_t frame;
    if (!mp_uint (reader, &frame))
        return false;
    self->frame_max = s_clamp (frame, 65536, INT32_MAX);
    return true;
}

static bool
s_accept_batch (zgrid_client_t *self, mp_reader_t *reader)
{
    uint64_t records;
    if (!mp_uint (reader, &records))
        return false;
    records = s_clamp (records, 1, 1u << 20);
    if (self->batch_records > records)
        self->batch_records = (uint32_t) records;
    return true;
}

static bool
s_read_protocol (mp_reader_t *reader)
{
    uint64_t protocol;
    return mp_uint (reader, &protocol) && protocol == 1;
}

//  Absent or nil: the server has none now.
static bool
s_accept_session (mp_reader_t *reader, bytes_t *session)
{
    mp_token_t token;
    if (!mp_next (reader, &token) || (token.kind != MP_NIL && token.kind != MP_BYTES))
        return false;
    if (token.kind == MP_BYTES)
        *session = token.bytes;
    return true;
}

bool
hello_read (bytes_t tree, hello_t *hello)
{
    mp_reader_t reader = mp_of (tree);
    uint32_t count;
    *hello = (hello_t) { .cluster = cluster_identity_read (tree) };
    if (!mp_map (&reader, &count))
        return false;
    for (uint32_t at = 0; at < count; at++) {
        bytes_t name;
        if (!mp_bytes (&reader, &name))
            return false;
        bool taken = bytes_equal (name, bytes_str ("session"))  ? s_accept_session (&reader, &hello->session)
                     : bytes_equal (name, bytes_str ("node"))   ? mp_bytes (&reader, &hello->node)
                     : bytes_equal (name, bytes_str ("pubsub")) ? mp_bytes (&reader, &hello->pubsub)
                     : bytes_equal (name, bytes_str ("epoch"))  ? mp_uint (&reader, &hello->epoch)
                     : bytes_equal (name, bytes_str ("isolated"))   ? mp_uint (&reader, &hello->isolated)
                     : bytes_equal (name, bytes_str ("partitions")) ? mp_uint (&reader, &hello->partitions)
                     : bytes_equal (name, bytes_str ("clock"))      ? mp_uint (&reader, &hello->clock)
                     : bytes_equal (name, bytes_str ("era"))        ? mp_uint (&reader, &hello->era)
                                                                    : mp_skip (&reader);
        if (!taken)
            return false;
    }
    return true;
}

//  Records the cluster of the connection's endpoint. True if it is the client's, or not named.
static bool
hello_ours (zgrid_client_t *self, const hello_t *hello, connection_t *connection)
{
    connection_trust (connection);
    if (hello->cluster.size == 0)
        return true;
    connection->cluster = hello->cluster;
    bool is_accepted = cluster_identity_accepts (&self->cluster, &hello->cluster);
    if (is_accepted
        && (!self->cluster.size || cluster_identity_has_same_id (&self->cluster, &hello->cluster))) {
        cluster_identity_follow (&self->cluster, &hello->cluster);
        return true;
    }
    if (!is_accepted && connection->stream) // The stream has not checked it, or a name has changed
        stream_reject (connection->stream, &hello->cluster);
    else
        connection_set_state (connection, CONNECTION_FOREIGN);
    return false;
}

static bool
s_check_cluster (const zgrid_client_t *self, s_probe_t *probe, bytes_t tree)
{
    probe->connection->cluster = cluster_identity_read (tree);
    probe->rejected = !cluster_identity_accepts (&self->cluster, &probe->connection->cluster);
    return !probe->rejected;
}

//  Handles the first reply: cluster, session and view.
static bool
s_accept_first (zgrid_client_t *self, s_probe_t *probe, bytes_t tree)
{
    hello_t hello;
    if (!hello_read (tree, &hello) || !hello_ours (self, &hello, probe->connection))
        return false;
    probe->isolated = hello.isolated;
    session_accept (self, &hello);
    self->router_epoch = hello.epoch;
    //  The members may be unreachable from here, or need a key that only the proxy has.
    self->indirect = self->indirect || hello.cluster.is_proxied;
    return true;
}

static bool
s_receive_hello (zgrid_client_t *self, bytes_t tree)
{
    mp_reader_t reader = mp_of (tree);
    uint32_t count;
    if (!mp_map (&reader, &count))
        return false;
    for (uint32_t at = 0; at < count; at++) {
        bytes_t name;
        if (!mp_bytes (&reader, &name))
            return false;
        bool taken = bytes_equal (name, bytes_str ("protocol")) ? s_read_protocol (&reader)
                     : bytes_equal (name, bytes_str ("window")) ? s_read_window (self, &reader)
                     : bytes_equal (name, bytes_str ("frame"))  ? s_read_frame (self, &reader)
                     : bytes_equal (name, bytes_str ("batch"))  ? s_accept_batch (self, &reader)
                                                                : mp_skip (&reader);
        if (!taken)
            return false;
    }
    return true;
}

static void
s_send_request (connection_t *connection)
{
    uint8_t room[64];
    buf_t out = { room, 0, sizeof room, false };
    wire_begin (&out);
    wire_request (&out, 1, OP_HELLO, bytes_of (NULL, 0), NULL, NULL, NULL);
    assert (out.data == room && !out.failed);
    connection_post (connection, buf_bytes (&out));
}

//  Receives one message. True: a valid HELLO.
static bool
s_answered (zgrid_client_t *self, s_probe_t *probe)
{
    zmq_msg_t message;
    mp_reader_t reader;
    reply_t reply;
    bool found = false;
    zmq_msg_init (&message);
    if (connection_receive (probe->connection, &message, 0)
        && wire_open (bytes_of (zmq_msg_data (&message), zmq_msg_size (&message)), &reader)
        && wire_next_reply (&reader, &reply) == WIRE_RECORD && reply.id == 1) {
        if (reply.status == ZGRID_OK && reply.value.kind == VALUE_TREE)
            found = s_check_cluster (self, probe, reply.value.bytes)
                    && s_receive_hello (self, reply.value.bytes)
                    && s_accept_first (self, probe, reply.value.bytes);
        probe->again = reply.status == ZGRID_TRYAGAIN;
        probe->full = reply.status == ZGRID_BUSY;
        s_note_waiting (probe->connection, &reply);
    }
    zmq_msg_close (&message);
    return found;
}

//  Number of servers that accept no more clients.
static size_t
s_full (const s_probe_t *probes, size_t count)
{
    size_t full = 0;
    for (size_t at = 0; at < count; at++)
        full += probes[at].full;
    return full;
}

//  True if some server has neither refused the client nor reported that it has no quorum.
static bool
s_may_improve (const s_probe_t *probes, size_t count)
{
    for (size_t at = 0; at < count; at++)
        if (!probes[at].full && !probes[at].isolated && !probes[at].rejected
            && !connection_denial (probes[at].connection))
            return true;
    return false;
}

//  Returns the index of the first probe that a member with a quorum answers, or else of one that was answered
//  at all. Returns -1 if there is none, and does so immediately if all refuse.
static int
s_wait (zgrid_client_t *self, s_probe_t *probes, size_t count)
{
    uint64_t now = wait_clock (), until = now + self->timeout_ms, silence = S_SILENCE_MS, ask = now + silence;
    int fallback = -1;
    for (; !wait_is_over (self, until) && s_may_improve (probes, count); now = wait_clock ()) {
        zmq_pollitem_t items[S_ENDPOINTS_MAX];
        int wait_ms = until - now < S_AGAIN_MS ? (int) (until - now) : S_AGAIN_MS;
        bool all = now >= ask;
        if (all)
            ask = now + (silence *= 2);
        for (size_t at = 0; at < count; at++) {
            if (probes[at].again || (all && !probes[at].full))
                s_send_request (probes[at].connection);
            probes[at].again = false;
            items[at] = connection_poll (probes[at].connection);
            wait_ms = connection_wait_limit (probes[at].connection, wait_ms);
        }
        zmq_poll (items, (int) count, wait_ms);
        for (size_t at = 0; at < count; at++) {
            if (!s_answered (self, &probes[at]))
                continue;
            if (!probes[at].isolated)
                return (int) at;
            fallback = (int) at;
            until = until < now + S_ISOLATED_MS ? until : now + S_ISOLATED_MS;
        }
    }
    return fallback;
}

//  Creates a probe for each endpoint of the list. Returns their number, or minus a status.
static int
s_make (zgrid_client_t *self, const char *endpoints, s_probe_t *probes)
{
    int count = 0;
    const char *at = endpoints;
    while (*at) {
        char name[256];
        size_t size = strcspn (at, ",");
        const char *start = at;
        at += size + (at[size] == ',');
        while (size && isspace ((unsigned char) *start))
            start++, size--;
        while (size && isspace ((unsigned char) start[size - 1]))
            size--;
        if (size == 0 && count && !*at) // After the last comma
            break;
        if (size == 0 || size >= sizeof name || count == S_ENDPOINTS_MAX)
            return -ZGRID_MALFORMED;
        memcpy (name, start, size);
        name[size] = 0;
        probes[count].connection = connection_new (self, name, S_REPLY_MAX, S_REPLIES_MAX);
        if (!probes[count].connection)
            return errno == EINVAL ? -ZGRID_MALFORMED : -ZGRID_NOMEM;
        if (!self->awaits_hello)
            s_send_request (probes[count].connection);
        count++;
    }
    return count ? count : -ZGRID_MALFORMED;
}

//  Returns an error message if a server's cluster was rejected, and otherwise NULL.
static const char *
s_explain_mismatch (const zgrid_client_t *self, const s_probe_t *probes, int count)
{
    static _Thread_local char s_text[CLUSTER_MISMATCH_SIZE];
    for (int at = 0; at < count; at++)
        if (probes[at].rejected) {
            const connection_t *connection = probes[at].connection;
            cluster_identity_explain (&self->cluster, &connection->cluster, connection->endpoint, s_text);
            return s_text;
        }
    return NULL;
}

//  Returns why a server does not admit the client, or NULL. The text is copied, because it must outlive the
//  probes.
static const char *
s_explain_denial (const s_probe_t *probes, int count)
{
    static _Thread_local char s_text[SERVER_KEY_WHY_SIZE];
    for (int at = 0; at < count; at++) {
        const char *denial = connection_denial (probes[at].connection);
        if (denial) {
            (void) snprintf (s_text, sizeof s_text, "%s", denial);
            return s_text;
        }
    }
    return NULL;
}

int
hello_find (zgrid_client_t *self, const char *endpoints, char **endpoint, const char **why)
{
    s_probe_t probes[S_ENDPOINTS_MAX];
    memset (probes, 0, sizeof probes);
    s_waiting[0] = 0;
    int count = s_make (self, endpoints, probes);
    int status = count < 0 ? -count : ZGRID_TIMEOUT;
    //  A lazy client begins with the first endpoint, and leaves it like any other router that is silent.
    int found = count <= 0 ? -1 : self->awaits_hello ? 0 : s_wait (self, probes, (size_t) count);
    if (found >= 0) {
        connection_t *connection = probes[found].connection;
        *endpoint = connection->endpoint;
        connection->endpoint = NULL;
        status = ZGRID_OK;
    } else if (count > 0 && s_full (probes, (size_t) count))
        status = ZGRID_BUSY;
    else if ((*why = s_explain_mismatch (self, probes, count)))
        status = ZGRID_CLUSTER_MISMATCH;
    else if ((*why = s_explain_denial (probes, count)))
        status = ZGRID_DENIED;
    if (status == ZGRID_TIMEOUT && s_waiting[0])
        *why = s_waiting;
    for (int at = 0; at < count && status == ZGRID_TIMEOUT && !*why; at++)
        if (probes[at].connection->stream)
            *why = stream_lookup_error (probes[at].connection->stream);
    for (size_t at = 0; at < S_ENDPOINTS_MAX; at++)
        connection_destroy (&probes[at].connection);
    return status;
}

//  ------------------------------------------------------------------------------------------------
//  Requests session and routes from the router regularly, and switches to another one.

#define S_LEARNING_MS 2000 // Timeout of such a request

static void
s_request_routes (zgrid_client_t *client, op_t op, item_kind_t kind, size_t place)
{
    client_request_t *item = &client->learning[place];
    uint8_t *room = client->learning_data[place];
    buf_t out = { room, 0, sizeof client->learning_data[place], false };
    options_t options = { .given = 0 };
    if (kind == ITEM_OF_HELLO)
        options.given = (client->indirect ? 0 : OPT_views) | (client->on_event ? OPT_events : 0);
    record_t record = { .op = op, .options = &options };
    request_encode (&out, &record);
    assert (out.data == room && !out.failed);
    *item = (client_request_t) { .kind = (uint8_t) kind };
    request_item (client, &record, buf_bytes (&out), item);
    wait_start (client, item);
}

static void
s_start (zgrid_client_t *client, uint64_t now)
{
    client->learned_at = now;
    client->learn_at = TIME_NEVER;
    client->learning_until = now + S_LEARNING_MS;
    s_request_routes (client, OP_HELLO, ITEM_OF_HELLO, 0);
    //  A node without an advertised endpoint is alone: its table is known
    if (!client->indirect && (!client->inner || client->inner_ends))
        s_request_routes (client, OP_ROUTES, ITEM_OF_ROUTES, 1);
}

void
zgrid_client_on_event (zgrid_client_t *self, zgrid_event_fn *fn, void *arg)
{
    self->on_event = fn;
    self->event_arg = arg;
    if (fn)
        learn_soon (self);
}

static void
s_give_up (zgrid_client_t *client)
{
    for (size_t at = 0; at < 2; at++)
        if (item_is_open (&client->learning[at]))
            connection_end (client, &client->learning[at]);
    wait_sweep (client);
}

//  ZeroMQ may have reconnected to another server at the same address, which reads do not show.
static void
s_confirm (zgrid_client_t *client, uint64_t now)
{
    client->learned_at = now;
    client->learning_until = now + S_LEARNING_MS;
    s_request_routes (client, OP_HELLO, ITEM_OF_HELLO, 0);
}

//  The members may have a new key, which the embedding node has taken: the next connections need it.
static void
s_follow_keys (zgrid_client_t *client)
{
    const curve_config_t *present = client->inner && client->keys ? context_keys (client->context) : NULL;
    if (present
        && (memcmp (present->public_key, client->keys_room.public_key, CURVE_KEY) != 0
            || memcmp (present->server_key, client->keys_room.server_key, CURVE_KEY) != 0))
        client->keys_room = *present;
}

void
learn_turn (zgrid_client_t *client, uint64_t now)
{
    s_follow_keys (client);
    if (learn_busy (client)) {
        uint64_t transfer = connection_transfer_until (client->connections[0]);
        if (now >= client->learning_until && now < transfer)
            client->learning_until = transfer;
        if (now >= client->learning_until) {
            if (item_is_open (&client->learning[0]))
                client_set_state (client, ZGRID_STATE_DISCONNECTED);
            s_give_up (client);
        }
    } else if (now >= client->learn_at)
        s_start (client, now);
    else if (now >= learn_confirm_at (client))
        s_confirm (client, now);
    scout_turn (client, now);
}

void
learn_hello (zgrid_client_t *client, connection_t *connection, bytes_t tree)
{
    hello_t hello;
    if (!hello_read (tree, &hello))
        return;
    if (!hello_ours (client, &hello, connection)) {
        scout_begin (client, true);
        session_stop_waiting (client);
        return;
    }
    if (client->awaits_hello) {
        if (!s_receive_hello (client, tree))
            return;
        client_settle (client);
        client->indirect = client->indirect || hello.cluster.is_proxied;
        client->awaits_hello = false;
        client->learn_at = 0; // A second HELLO brings the session for LOCK, as it does in zgrid_client_new
    }
    session_accept (client, &hello);
    if (client->awaits_session)
        retry_now (client);
    client->awaits_session = false;
    if (connection == client->connections[0]) {
        client->router_epoch = hello.epoch;
        client->has_reconnected = client->has_reconnected || client->is_router_lost;
        client->is_router_lost = false;
        scout_ours (client);
        //  A client that only asks this member about itself, as `zgrid status` does, must stay with it.
        if (hello.isolated && learn_is_vigilant (client))
            scout_begin (client, false);
        client_set_state (client, hello.isolated ? ZGRID_STATE_DISCONNECTED : ZGRID_STATE_CONNECTED);
    }
}

void
learn_routes (zgrid_client_t *client, connection_t *connection, bytes_t tree)
{
    //  HELLO tells the table's cluster
    if ((client->cluster.size || client->awaits_hello) && item_is_open (&client->learning[0]))
        learn_soon (client);
    else if (connection->state != CONNECTION_FOREIGN && !client->indirect)
        routes_read (client, tree);
    if (client->reroute)
        retry_reroute (client);
}

void
learn_from (zgrid_client_t *client, connection_t *other)
{
    connection_t *before = client->connections[0];
    size_t at = 0;
    while (client->connections[at] != other)
        at++;
    client->connections[0] = other;
    client->connections[at] = before;
    client->router_epoch = 0;
    if (connection_usable (before))
        connection_set_state (before, CONNECTION_REPLACED);
    if (other->state == CONNECTION_REPLACED)
        connection_set_state (other, CONNECTION_USED);
    other->doubt_until = 0;
    client->counters.failovers += other != before;
    client->scouting.lingers_until = 0;
    client->trim = true;
    s_give_up (client);
    s_start (client, wait_clock ());
    retry_reroute (client);
}

//  ------------------------------------------------------------------------------------------------
//  Searches for a better router while the present one is silent, refuses requests, or belongs to another
//  cluster. Sends HELLO to a few candidates at a time; the next router is one of the same cluster with the
//  newest view.

#define S_NAME_MAX 256
#define S_REFUSED_MS 1000u // After refusals for so long the client looks for a better router
#define S_GAP_MS 1500u     // Refusals before such a gap do not count
#define S_LINGER_MS 10000u // Connections to candidates outlast a search that has found nobody by this long
#define S_DOUBLINGS 3u
#define S_BARREN 2 // Cycles without an answer of the cluster, after which it is gone: another cluster has…
#define S_BARREN_SILENT 16 // …the router's endpoint; otherwise the router may just be slow

//  The endpoint at this index of a list; false: the end.
static bool
s_name (const char *list, size_t place, char name[S_NAME_MAX])
{
    for (; list && *list; list += strcspn (list, ","), list += *list == ',') {
        const char *start = list + strspn (list, " \t\r\n");
        size_t size = strcspn (start, ", \t\r\n");
        if (size == 0 || size >= S_NAME_MAX || place--)
            continue;
        memcpy (name, start, size);
        name[size] = 0;
        return true;
    }
    return false;
}

static size_t
s_count (const char *list)
{
    char name[S_NAME_MAX];
    size_t count = 0;
    while (s_name (list, count, name))
        count++;
    return count;
}

static bool
s_is_requested (const scouting_t *self, const connection_t *connection)
{
    for (size_t at = 0; at < CLIENT_SCOUTS; at++)
        if (item_is_open (&self->items[at]) && self->items[at].connection == connection)
            return true;
    return false;
}

//  The next candidate of a list that is neither the present router nor being asked; NULL: none.
static connection_t *
s_candidate (zgrid_client_t *client, const char *list, size_t *turn)
{
    size_t count = s_count (list);
    for (size_t tries = 0; tries < count; tries++) {
        char name[S_NAME_MAX];
        if (!s_name (list, (*turn)++ % count, name) || strcmp (name, client->connections[0]->endpoint) == 0)
            continue;
        connection_t *connection = connection_to (client, name);
        if (connection && connection != client->connections[0]
            && !s_is_requested (&client->scouting, connection))
            return connection;
    }
    return NULL;
}

static void
s_probe_router (zgrid_client_t *client, client_request_t *item, connection_t *connection)
{
    scouting_t *self = &client->scouting;
    buf_t out = { self->data, 0, sizeof self->data, false };
    record_t record = { .op = OP_HELLO };
    request_encode (&out, &record);
    assert (out.data == self->data && !out.failed);
    *item = (client_request_t) { .kind = ITEM_OF_SCOUT };
    request_item (client, &record, buf_bytes (&out), item);
    connection_trust (connection); // Until it names another cluster again
    connection_queue (connection, item);
    client->counters.scouts++;
}

//  The endpoint of another cluster that may replace the one that is gone: the router's, or the first that the
//  caller gave. NULL: none. Endpoints learned from servers do not count.
static connection_t *
s_stranger (const zgrid_client_t *client)
{
    connection_t *found = NULL;
    char name[S_NAME_MAX];
    for (size_t place = 0; s_name (client->endpoints, place, name); place++)
        for (size_t at = 0; at < client->connection_count; at++) {
            connection_t *connection = client->connections[at];
            bool now = at == 0 || connection->heard_at >= client->scouting.cycle_begun;
            if (now && connection->state == CONNECTION_FOREIGN && strcmp (connection->endpoint, name) == 0
                && (at == 0 || !found) && cluster_identity_accepts (&client->cluster, &connection->cluster))
                found = connection;
        }
    return found;
}

//  Asks the next candidates: learned ones first, but always one of the caller's, because learned ones may
//  change faster than they are tried. False: there is none.
static bool
s_round (zgrid_client_t *client, uint64_t now)
{
    scouting_t *self = &client->scouting;
    const char *told = client->indirect ? NULL : client->routes.routers, *own = client->endpoints;
    size_t asked = 0;
    if (self->asked == 0) {
        self->cycle_begun = now;
        self->ours = false;
    }
    self->best = NULL;
    self->chosen = false;
    for (; asked < CLIENT_SCOUTS; asked++) {
        bool first = asked + 1 < CLIENT_SCOUTS;
        connection_t *next = first ? s_candidate (client, told, &self->told_turn) : NULL;
        if (!next)
            next = s_candidate (client, own, &self->own_turn);
        if (!next && !first)
            next = s_candidate (client, told, &self->told_turn);
        if (!next)
            break;
        s_probe_router (client, &self->items[asked], next);
    }
    self->asked += asked;
    self->until = now
                  + (CLIENT_SILENCE_LEARN_MS << (self->cycles < S_DOUBLINGS ? self->cycles : S_DOUBLINGS));
    self->alone = self->asked == 0;
    //  There are no others
    self->whole = asked < CLIENT_SCOUTS || self->asked + 1 >= s_count (told) + s_count (own);
    if (self->whole) {
        self->asked = 0;
        self->cycles += self->cycles < UINT8_MAX;
    }
    if (self->alone && client->connections[0]->state == CONNECTION_FOREIGN && s_stranger (client))
        self->until = now;
    return asked;
}

//  True if the router has sent anything since the search began.
static bool
s_has_answered (const zgrid_client_t *client)
{
    const connection_t *router = client->connections[0];
    return router->state != CONNECTION_FOREIGN && !connection_rejected (router)
           && router->heard_at > client->scouting.begun;
}

//  No other router was found. If the present one is merely silent, the timeout of HELLO decides instead.
static void
s_check_connected (zgrid_client_t *client)
{
    const connection_t *router = client->connections[0];
    if (router->state == CONNECTION_FOREIGN || (router->stream && !stream_is_open (router->stream)))
        client_set_state (client, ZGRID_STATE_DISCONNECTED);
}

//  Begins the search that scout_begin has requested.
static void
s_begin (zgrid_client_t *client)
{
    scouting_t *self = &client->scouting;
    bool silent = self->wanted_silent;
    self->wanted = self->wanted_silent = false;
    self->silent = self->silent || silent;
    if (client->inner || self->until)
        return;
    uint64_t now = wait_clock ();
    if (s_has_answered (client))
        scout_ours (client);
    self->silent = silent;
    self->begun = now;
    self->asked = 0;
    if (!s_round (client, now) && client->connections[0]->state != CONNECTION_FOREIGN) {
        self->until = 0;
        s_check_connected (client);
        if (connection_rejected (client->connections[0]))
            self->stranger = client->connections[0];
    }
}

void
scout_refused (zgrid_client_t *client)
{
    scouting_t *self = &client->scouting;
    uint64_t now = wait_clock ();
    if (now > self->refused_last + S_GAP_MS)
        scout_content (client);
    self->refused_last = now;
    if (!self->refused_from)
        self->refused_from = now;
    if (now - self->refused_from < (uint64_t) S_REFUSED_MS << self->doublings)
        return;
    self->refused_from = now;
    self->doublings += self->doublings < S_DOUBLINGS;
    scout_begin (client, false);
}

//  The newest view known.
static uint64_t
s_known (const zgrid_client_t *client)
{
    return client->router_epoch > client->routes.epoch ? client->router_epoch : client->routes.epoch;
}

void
scout_answered (zgrid_client_t *client, const client_request_t *item, int status, bytes_t tree)
{
    scouting_t *self = &client->scouting;
    hello_t hello;
    if (status == ZGRID_OK && hello_read (tree, &hello)) {
        bool ours = hello_ours (client, &hello, item->connection);
        if (ours)
            scout_ours (client);
        if (ours && (self->silent || !hello.isolated) && (!self->best || hello.epoch > self->best_epoch)) {
            self->best = item->connection;
            self->best_epoch = hello.epoch;
        }
    }
    //  If the router is silent, the first one that is not outdated will do; otherwise the newest
    self->chosen = self->best && self->best_epoch >= s_known (client);
    bool open = false;
    for (size_t at = 0; at < CLIENT_SCOUTS; at++)
        open = open || item_is_open (&self->items[at]);
    //  A search that found nothing new must pause
    if ((!open && self->best) || (self->chosen && self->silent))
        self->until = wait_clock ();
}

//  Ends a round. True: the client has switched to another cluster, because no member of its own has answered
//  for some cycles.
static bool
s_adopted (zgrid_client_t *client)
{
    scouting_t *self = &client->scouting;
    if (!self->whole || self->ours)
        return false;
    self->barren += self->barren < UINT8_MAX;
    if (connection_rejected (client->connections[0])) {
        //  A restored cluster gets the usual grace period. Without one, adopt fails the waiting requests.
        connection_t *restored = s_stranger (client);
        self->stranger = !restored ? client->connections[0] : self->barren >= S_BARREN ? restored : NULL;
        return self->stranger;
    }
    uint8_t enough = client->connections[0]->state != CONNECTION_FOREIGN ? S_BARREN_SILENT
                     : self->alone                                       ? 1
                                                                         : S_BARREN;
    connection_t *stranger = self->barren >= enough ? s_stranger (client) : NULL;
    self->stranger = stranger;
    return stranger;
}

static void
s_end (zgrid_client_t *client)
{
    for (size_t at = 0; at < CLIENT_SCOUTS; at++)
        if (item_is_open (&client->scouting.items[at]))
            connection_end (client, &client->scouting.items[at]);
    wait_sweep (client);
    client->trim = true;
}

void
scout_turn (zgrid_client_t *client, uint64_t now)
{
    scouting_t *self = &client->scouting;
    if (self->wanted)
        s_begin (client);
    if (!self->until || now < self->until)
        return;
    s_end (client);
    self->until = 0;
    const connection_t *router = client->connections[0];
    bool heard = s_has_answered (client);
    bool silent = self->silent && !heard;
    if (heard)
        scout_ours (client);
    if (self->whole && !self->ours)
        s_check_connected (client);
    if (s_adopted (client))
        return;
    //  An outdated router is better than a silent one, if all have been asked
    if (self->chosen || (silent && self->best && self->whole)) {
        if (!self->silent || silent)
            learn_from (client, self->best);
        self->best = NULL;
    } else if (router->state == CONNECTION_FOREIGN || (silent && client->pending.used)) {
        s_round (client, now);
    } else if (!self->silent)
        self->lingers_until = now + S_LINGER_MS;
}
