//  client: creates, configures and destroys client handles.
//  SPDX-License-Identifier: MPL-2.0
#include "client/transport/client_impl.h"

#include <sodium.h>
#include <zgrid_czmq.h>

#include "client/transport/client_inner.h"
#include "base/mem.h"
#include "host/files.h"

#define S_INNER_MS 1000 // Time that a client of an embedded node waits for its table

static _Thread_local const char *s_why_not; // Of this thread's last zgrid_client_new that failed

//  Takes over the context.
static zgrid_client_t *
s_new (const zgrid_client_options_t *options, context_t *context)
{
    zgrid_client_t *self = descriptor_watch_forks () ? mem_alloc_zero (1, sizeof *self) : NULL;
    if (!self) {
        context_release (&context);
        return NULL;
    }
    files_guard_streams (); // Otherwise a connection could take the place of standard error, and get the log
    self->context = context;
    self->forks = descriptor_forks ();
    self->timeout_ms = options->timeout_ms ? options->timeout_ms : CLIENT_TIMEOUT_MS;
    self->batch_records = options->batch_records ? options->batch_records : CLIENT_BATCH_RECORDS;
    self->batch_bytes = options->batch_bytes ? options->batch_bytes : CLIENT_BATCH_BYTES;
    self->window_records = options->window_records;
    self->window_bytes = CLIENT_WINDOW_BYTES;
    self->frame_max = CLIENT_FRAME_MAX;
    self->indirect = options->indirect;
    self->later_at = self->expire_at = self->look_at = self->learn_at = TIME_NEVER;
    for (size_t at = 0; at < sizeof self->lanes / sizeof self->lanes[0]; at++)
        STAILQ_INIT (&self->lanes[at].items);
    TAILQ_INIT (&self->order.ready);
    self->epoll = DESCRIPTOR_CLOSED;
    self->one.kept = self->many.kept = &self->kept;
    return self;
}

//  Fields beyond the size of the caller's struct count as not set.
static bool
s_options (const zgrid_client_options_t *given, zgrid_client_options_t *options)
{
    zgrid_client_options_t standard = ZGRID_CLIENT_OPTIONS_INIT;
    if (given && given->size < sizeof given->size)
        return false;
    if (given)
        memcpy (&standard, given, given->size < sizeof standard ? given->size : sizeof standard);
    *options = standard;
    return true;
}

//  Requests the routes and pushes of new views; without them everything goes through the router.
static void
s_learn_first (zgrid_client_t *self, uint32_t timeout_ms)
{
    uint64_t until = wait_clock () + timeout_ms;
    learn_soon (self);
    do
        wait_turn (self, until);
    while (learn_busy (self) && !wait_is_over (self, until));
}

static int
s_connect (zgrid_client_t **self_p, const zgrid_client_options_t *options, zcert_t *cert, bool interruptible,
           const char **why)
{
    zgrid_client_options_t used;
    *self_p = NULL;
    if (!s_options (options, &used) || (!used.endpoints && !used.key && !cert))
        return ZGRID_MALFORMED;
    zgrid_client_t *self = s_new (&used, NULL);
    if (!self)
        return ZGRID_NOMEM;
    self->interruptible = interruptible;
    self->awaits_hello = self->awaits_session = used.lazy;
    char *endpoint = NULL;
    int status = client_use_address (self, &used, cert, why);
    if (status == ZGRID_OK)
        status = hello_find (self, self->endpoints, &endpoint, why);
    client_settle (self);
    if (status == ZGRID_OK && !connection_to (self, endpoint))
        status = ZGRID_NOMEM;
    mem_free (endpoint);
    if (status == ZGRID_OK) {
        if (used.lazy) {
            self->state = ZGRID_STATE_DISCONNECTED;
            self->learn_at = 0;
        } else if (self->indirect)
            self->learned_at = wait_clock ();
        else
            s_learn_first (self, self->timeout_ms);
        *self_p = self;
    } else
        zgrid_client_destroy (&self);
    return status;
}

int
client_connect (zgrid_client_t **self_p, const zgrid_client_options_t *options, zcert_t *cert,
                bool interruptible)
{
    const char *why = NULL;
    int status = s_connect (self_p, options, cert, interruptible, &why);
    if (status != ZGRID_OK)
        s_why_not = why ? why : status_text (status);
    return status;
}

int
zgrid_client_new (zgrid_client_t **self_p, const zgrid_client_options_t *options)
{
    return client_connect (self_p, options, NULL, false);
}

int
zgrid_czmq_client_new (zgrid_client_t **self_p, const zgrid_client_options_t *options, zcert_t *cert)
{
    return client_connect (self_p, options, cert, true);
}

void
client_obey_interrupts (zgrid_client_t *self)
{
    self->interruptible = true;
}

//  Maps public endpoints to inproc endpoints of this process.
static int
s_read_ends (zgrid_client_t *self, const client_local_t *local)
{
    if (!local->publics)
        return ZGRID_OK;
    self->inner_ends = mem_alloc_zero (2 * (size_t) local->actors + 1, sizeof *self->inner_ends);
    for (uint32_t at = 0; self->inner_ends && at < local->actors; at++) {
        self->inner_ends[2 * at] = mem_text (local->publics[at]);
        self->inner_ends[2 * at + 1] = mem_text (local->endpoints[at]);
        if (!self->inner_ends[2 * at] || !self->inner_ends[2 * at + 1])
            return ZGRID_NOMEM;
    }
    return self->inner_ends ? ZGRID_OK : ZGRID_NOMEM;
}

//  The routes as the node knows them.
static int
s_use_local (zgrid_client_t *self, const client_local_t *local)
{
    routes_t routes = { .partitions = local->partitions };
    int status = ZGRID_NOMEM;
    routes.owners = mem_alloc (local->partitions * sizeof *routes.owners);
    routes.ends = mem_alloc_zero (local->actors, sizeof *routes.ends);
    if (routes.owners && routes.ends) {
        status = ZGRID_OK;
        for (uint32_t partition = 0; partition < local->partitions; partition++)
            routes.owners[partition] = (uint16_t) (partition % local->actors);
        for (; routes.end_count < local->actors && status == ZGRID_OK; routes.end_count++) {
            char *copy = mem_text (local->endpoints[routes.end_count]);
            status = copy ? ZGRID_OK : ZGRID_NOMEM;
            routes.ends[routes.end_count].endpoint = copy;
        }
    }
    if (status == ZGRID_OK)
        routes_set (self, &routes);
    routes_clear (&routes);
    return status;
}

int
client_new_inner (zgrid_client_t **self_p, const zgrid_client_options_t *options, const client_local_t *local)
{
    zgrid_client_options_t used;
    *self_p = NULL;
    if (!s_options (options, &used))
        return ZGRID_MALFORMED;
    zgrid_client_t *self = s_new (&used, context_hold (local->context));
    if (!self)
        return ZGRID_NOMEM;
    self->inner = true;
    if (local->keys) {
        self->keys_room = *local->keys;
        self->keys = &self->keys_room;
    }
    client_settle (self);
    int status = connection_to (self, local->router) ? ZGRID_OK : ZGRID_NOMEM;
    if (status == ZGRID_OK)
        status = s_use_local (self, local);
    if (status == ZGRID_OK)
        status = s_read_ends (self, local);
    if (status == ZGRID_OK) {
        s_learn_first (self, self->timeout_ms < S_INNER_MS ? self->timeout_ms : S_INNER_MS);
        self->near = local->reader;
        self->local = local->functions;
        *self_p = self;
    } else
        zgrid_client_destroy (&self);
    return status;
}

zgrid_client_t *
client_clone (const zgrid_client_t *source)
{
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.timeout_ms = source->timeout_ms;
    options.batch_records = source->batch_records;
    options.window_records = source->window_records;
    options.indirect = source->indirect || source->inner; // The embedded node's router reaches every key
    zgrid_client_t *self = s_new (&options, source->context ? context_hold (source->context) : NULL);
    if (!self)
        return NULL;
    self->inner = source->inner;
    self->awaits_hello = source->awaits_hello;
    self->cluster = source->cluster;
    self->window_bytes = source->window_bytes;
    self->frame_max = source->frame_max;
    self->keys_room = source->keys_room;
    self->keys = source->keys ? &self->keys_room : NULL;
    self->awaits_session = source->guard || source->awaits_session;
    self->learn_at = 0;
    client_settle (self);
    const char *routers = self->indirect ? NULL : source->routes.routers;
    self->endpoints = source->endpoints ? mem_text (source->endpoints) : NULL;
    self->routes.routers = routers ? mem_text (routers) : NULL;
    if ((source->endpoints && !self->endpoints) || (routers && !self->routes.routers)
        || !credentials_copy (&self->credentials, &source->credentials, &self->keys_room)
        || !connection_to (self, source->connections[0]->endpoint))
        zgrid_client_destroy (&self);
    return self;
}

static void
s_free (zgrid_client_t *self)
{
    self->closing = true;
    if (self->connection_count)
        future_abandon (self);
    if (self->renewer)
        self->stop_renewer (self->renewer);
    session_end_all (self);
    client_set_state (self, ZGRID_STATE_CLOSED);
    //  Their records were freed with them; no item uses a connection now
    for (size_t at = 0; at < self->connection_count; at++)
        connection_destroy (&self->connections[at]);
    mem_free (self->connections);
    descriptor_close (&self->epoll);
    for (char **end = self->inner_ends; end && *end; end++)
        mem_free (*end);
    mem_free (self->inner_ends);
    mem_free (self->endpoints);
    routes_clear (&self->routes);
    pending_clear (&self->pending);
    hash_table_clear (&self->order.keys, NULL);
    self->one.entries = self->many.entries = NULL;
    batch_clear (&self->one);
    batch_clear (&self->many);
    kept_clear (&self->kept);
    kept_clear (&self->stale);
    buf_clear (&self->scratch);
    buf_clear (&self->spare_entries);
    buf_clear (&self->copy);
    buf_clear (&self->replied);
    buf_clear (&self->called[0]);
    buf_clear (&self->called[1]);
    buf_clear (&self->listed);
    buf_clear (&self->job);
    near_cache_destroy (self);
    if (self->near)
        self->local.close (&self->near);
    context_release (&self->context);
    credentials_clear (&self->credentials);
    sodium_memzero (&self->keys_room, sizeof self->keys_room);
    mem_free (self);
}

void
zgrid_client_destroy (zgrid_client_t **self_p)
{
    zgrid_client_t *self = *self_p;
    if (!self)
        return;
    if (fork_is_inherited (self))
        fork_end_requests (self);
    else
        wait_for_requests (self);
    if (self->side) // Its requests only serve work that has ended
        s_free (self->side);
    s_free (self);
    *self_p = NULL;
}

int
client_enter (zgrid_client_t *self)
{
    if (!client_claim (self))
        return ZGRID_UNAVAILABLE;
    if (self->inside)
        return ZGRID_MALFORMED;
    if (self->cached)
        near_cache_begin (self);
    kept_t stale = self->stale;
    kept_release (&stale);
    self->stale = self->kept;
    self->kept = stale;
    return ZGRID_OK;
}

void
client_forget (zgrid_client_t *self)
{
    kept_release (&self->stale);
}

const char *
zgrid_client_error (const zgrid_client_t *self)
{
    return self ? self->error : s_why_not ? s_why_not : "";
}

const char *
zgrid_client_starting_server (bool *awaits_quorum)
{
    bool ignored;
    return hello_starting_server (s_why_not, awaits_quorum ? awaits_quorum : &ignored);
}

uint32_t
zgrid_client_set_timeout (zgrid_client_t *self, uint32_t timeout_ms)
{
    uint32_t before = self->timeout_ms;
    self->timeout_ms = timeout_ms ? timeout_ms : CLIENT_TIMEOUT_MS;
    return before;
}

void
zgrid_client_set_quiet (zgrid_client_t *self, bool is_quiet)
{
    self->is_quiet = is_quiet;
}

const char *
zgrid_state_name (int state)
{
    return state == ZGRID_STATE_CONNECTED      ? "connected"
           : state == ZGRID_STATE_DISCONNECTED ? "disconnected"
           : state == ZGRID_STATE_CLOSED       ? "closed"
                                               : "unknown";
}

void
zgrid_client_on_state (zgrid_client_t *self, zgrid_state_fn *fn, void *arg)
{
    self->on_state = fn;
    self->state_arg = arg;
}
