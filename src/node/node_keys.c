//  node_keys: with node.keys every port of a node admits only those who own a known key, and all traffic is
//  encrypted. Members show the cluster's key, clients that of their user.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <pthread.h>
#include <sodium.h>
#include <stdatomic.h>

#include "actors/runtime/password_actor.h"
#include "actors/net/relay.h"
#include "actors/runtime/zap_actor.h"
#include "base/text/endpoint.h"
#include "base/mem.h"
#include "host/security/poly1305.h"
#include "node_impl.h"
#include "port_test.h"

#define S_SAY_MS 1000 // Interval of log lines about refused keys
#define S_TEST_MS 200 // After the test of ports, until the ends of its connections are seen

//  What this node shows to other members, from one change of its key to the next. Connections refer to it, so
//  that it stays until the node ends.
typedef struct shown {
    struct shown *before;
    curve_config_t config;
} s_shown_t;

struct node_keys {
    keyring_t *keyring;
    context_t *context;
    bool optional;              // Others are served, too
    bool requires_certificates; // From TLS clients, as of the last reload
    port_relay_t *relay;        // In front of some ports
    curve_config_t listens;     // Of the ports for clients
    curve_config_t members;     // Of those for other members
    curve_config_t stranger;    // With whose key the ports are tried
    s_shown_t *shown;
    denial_log_t *denials;
    actor_t *zap, *passwords;
    char passwords_inproc[64];
    log_fn_t logger;
    pthread_mutex_t lock;  // Protects what follows: two threads refuse strangers
    uint64_t refused, say; // Strangers since the last line about them, and the time of the next one
    //  Since when strangers are told: before, this node tries its ports as one. 0: not yet
    _Atomic uint64_t tells_at;
};

//  Tells who owns a key. NULL: nobody who is known. Only for comparison.
static const user_t *
s_find (const node_keys_t *self, const uint8_t *key)
{
    const keyring_state_t *state = keyring_acquire (self->keyring, NULL);
    const user_t *user = keyring_find (state, key);
    keyring_release (self->keyring, state);
    return user;
}

//  A curve_config_t.knows of the ports for clients.
static bool
s_is_client (void *arg, const uint8_t *key)
{
    return s_find (arg, key) != NULL;
}

//  The same of the ports for members.
static bool
s_is_member (void *arg, const uint8_t *key)
{
    return s_find (arg, key) == &user_member;
}

//  A curve_config_t.admits of the ports for clients.
static bool
s_admits (void *arg, bytes_t name, bytes_t secret, uint8_t key[CURVE_KEY])
{
    const node_keys_t *self = arg;
    const keyring_state_t *state = keyring_acquire (self->keyring, NULL);
    const user_t *user = users_find (state->users, name);
    bool admits = users_is_secret (user, secret);
    if (admits)
        memcpy (key, &user->key, CURVE_KEY);
    keyring_release (self->keyring, state);
    return admits;
}

//  Is a relay_watch_t.refused, too.
static void
s_log_refused (void *arg, const char *address, const char *domain)
{
    node_keys_t *self = arg;
    char text[24];
    uint64_t now = actor_moment ().now, from = self->tells_at, count = 0;
    if (from == 0 || now < from)
        return;
    pthread_mutex_lock (&self->lock);
    self->refused++;
    if (now >= self->say) {
        count = self->refused;
        self->refused = 0;
        self->say = now + S_SAY_MS;
    }
    pthread_mutex_unlock (&self->lock);
    if (count == 0)
        return;
    snprintf (text, sizeof text, "%" PRIu64, count);
    const char *const pairs[] = { "address", address, "port", domain, "count", text, NULL };
    self->logger.line (self->logger.arg, LOG_FN_WARNING, "rejected an unauthenticated client", pairs);
}

static void
s_log_request (node_keys_t *self, const zap_request_t *request)
{
    char address[64], domain[16];
    snprintf (address, sizeof address, "%.*s", (int) request->address.size,
              (const char *) request->address.data);
    snprintf (domain, sizeof domain, "%.*s", (int) request->domain.size, (const char *) request->domain.data);
    s_log_refused (self, address, domain);
}

//  The ports that belong to ZeroMQ. Who is refused as a member comes again, in case its key is known then:
//  after 400 a socket of ZeroMQ never does.
static zap_verdict_t
s_judge (void *arg, const zap_request_t *request)
{
    node_keys_t *self = arg;
    bool members = bytes_equal (request->domain, bytes_str (ZAP_MEMBER));
    const user_t *user = request->key.size == CURVE_KEY ? s_find (self, request->key.data) : NULL;
    if (user == &user_member || (user && !members))
        return ZAP_ADMITTED;
    if (!request->relayed) // Else the relay tells it
        s_log_request (self, request);
    //  ZeroMQ does not answer after 300, and the test of the ports would wait
    bool tries = bytes_equal (request->key, bytes_of (self->stranger.public_key, CURVE_KEY));
    return members && !tries ? ZAP_LATER : ZAP_REFUSED;
}

//  Reports what was accepted in the files, but may not be what the operator meant.
static void
s_log_warnings (node_keys_t *self)
{
    const keyring_state_t *state = keyring_acquire (self->keyring, NULL);
    const char *const warning[] = { "reason", users_warning (state->users), NULL };
    const char *const removed[] = { "reason", "tls-clients.crt was removed", NULL };
    bool required = state->certificate.periods[CERTIFICATE_CLIENT_CA].present;
    if (*warning[1])
        self->logger.line (self->logger.arg, LOG_FN_WARNING, "the users file may contain a mistake", warning);
    if (self->requires_certificates && !required)
        self->logger.line (self->logger.arg, LOG_FN_WARNING, "TLS clients no longer need a certificate",
                           removed);
    if (state->certificate.rejects_all_clients) {
        const char *reason = "no certificate in tls-clients.crt allows client authentication, as in a copy "
                             "of zgrid's tls.crt; add the CA that signs your clients' certificates, or "
                             "remove the file";
        const char *const pairs[] = { "reason", reason, NULL };
        self->logger.line (self->logger.arg, LOG_FN_WARNING, "all TLS clients will be rejected", pairs);
    }
    self->requires_certificates = required;
    keyring_release (self->keyring, state);
}

//  Connects with the present keys from now on. Without memory that begins with the next reload.
static void
s_show (void *arg)
{
    node_keys_t *self = arg;
    const keyring_state_t *state = keyring_acquire (self->keyring, NULL);
    s_shown_t *before = self->shown;
    bool same = before && memcmp (before->config.public_key, &state->shown_half, CURVE_KEY) == 0
                && memcmp (before->config.server_key, &state->servers[0], CURVE_KEY) == 0;
    s_shown_t *shown = same ? NULL : mem_alloc_zero (1, sizeof *shown);
    if (shown) {
        shown->before = before;
        shown->config = (curve_config_t) { .random = randombytes_buf,
                                           .poly1305 = poly1305_compute,
                                           .optional = self->optional };
        memcpy (shown->config.server_key, &state->servers[0], CURVE_KEY);
        memcpy (shown->config.public_key, &state->shown_half, CURVE_KEY);
        memcpy (shown->config.secret_key, &state->shown, CURVE_KEY);
        self->shown = shown;
        context_present (self->context, &shown->config);
    }
    keyring_release (self->keyring, state);
}

//  The actors check the keyring's version in each turn, and disconnect users who were removed.
static void
s_handle_reload (void *arg)
{
    node_keys_t *self = arg;
    s_log_warnings (self);
    s_show (self);
    context_wake_all (self->context);
}

static void
s_set_keys (node_keys_t *self)
{
    const keyring_state_t *state = keyring_acquire (self->keyring, NULL);
    self->listens = (curve_config_t) { .random = randombytes_buf,
                                       .poly1305 = poly1305_compute,
                                       .knows = s_is_client,
                                       .admits = s_admits,
                                       .arg = self,
                                       .optional = self->optional };
    memcpy (self->listens.public_key, &state->servers[0], CURVE_KEY);
    memcpy (self->listens.secret_key, &state->keys.server[0], CURVE_KEY);
    self->listens.has_second = state->keys.server_count == KEYS_TWO;
    memcpy (self->listens.second_public, &state->servers[1], CURVE_KEY);
    memcpy (self->listens.second_secret, &state->keys.server[1], CURVE_KEY);
    self->stranger = (curve_config_t) { .random = randombytes_buf };
    memcpy (self->stranger.server_key, &state->servers[0], CURVE_KEY);
    crypto_box_keypair (self->stranger.public_key, self->stranger.secret_key);
    self->members = self->listens;
    self->members.knows = s_is_member;
    self->members.admits = NULL;
    keyring_release (self->keyring, state);
}

int
node_check_keys (zgrid_node_t *self)
{
    const char *folder = node_text (self, SETTING_node_keys);
    buf_t why = BUF_INIT;
    if (!*folder && settings_bool (self->settings, SETTING_node_keys_optional)) {
        node_fail (self, "node.keys_optional requires node.keys");
        return ZGRID_MALFORMED;
    }
    keyring_t *ring = *folder ? keyring_new (folder, "", false, &why) : NULL;
    bool good = ring || !*folder;
    if (!good)
        node_fail (self, "node.keys: %.*s", why.size ? (int) why.size : 13,
                   why.size ? (const char *) why.data : "out of memory");
    keyring_destroy (&ring);
    buf_clear (&why);
    return good ? ZGRID_OK : ZGRID_UNAVAILABLE;
}

static bool
s_open_relay (zgrid_node_t *self)
{
    self->keys->relay = relay_new ((relay_watch_t) { .refused = s_log_refused, .arg = self->keys });
    context_set_relay (self->context, self->keys->relay);
    if (self->keys->optional)
        log_line (self->log, LEVEL_WARNING,
                  "accepting unauthenticated clients because node.keys_optional is set", NULL);
    return self->keys->relay != NULL;
}

static void
s_log_exposure (zgrid_node_t *self)
{
    bool has_keys = *node_text (self, SETTING_node_keys);
    if (has_keys && settings_bool (self->settings, SETTING_gateway_plaintext))
        log_line (self->log, LEVEL_INFO,
                  "Redis clients may log in without TLS because gateway.plaintext is set", NULL);
}

bool
node_open_keys (zgrid_node_t *self)
{
    const char *folder = node_text (self, SETTING_node_keys);
    buf_t why = BUF_INIT;
    s_log_exposure (self);
    if (!*folder)
        return true;
    node_keys_t *keys = self->keys = mem_alloc_zero (1, sizeof (node_keys_t));
    if (keys) {
        pthread_mutex_init (&keys->lock, NULL);
        keys->context = self->context;
        keys->optional = settings_bool (self->settings, SETTING_node_keys_optional);
        char host[ENDPOINT_HOST_MAX + 1];
        node_host (self, host, sizeof host);
        keys->keyring = keyring_new (folder, host, keys->optional, &why);
    }
    if (keys && keys->keyring) {
        zap_actor_args_t args = { .judge = s_judge, .arg = keys };
        keys->logger = node_log_fn (self);
        keys->denials = denial_log_new (&keys->logger);
        s_log_warnings (keys);
        s_set_keys (keys);
        s_show (keys);
        keyring_watch (keys->keyring, s_handle_reload, keys);
        keys->zap = actor_new (&zap_actor_spec, &args, &why);
        snprintf (keys->passwords_inproc, sizeof keys->passwords_inproc, "inproc://zgrid-%p-passwords",
                  (void *) self);
        password_actor_args_t passwords = { keys->passwords_inproc, keyring_passwords (keys->keyring) };
        if (keys->zap)
            keys->passwords = actor_new (&password_actor_spec, &passwords, &why);
    }
    bool open = keys && keys->passwords && keys->shown && s_open_relay (self);
    if (open)
        context_set_keys (self->context, &keys->members, &keys->shown->config);
    else
        node_fail (self, "node.keys: %.*s", why.size ? (int) why.size : 13,
                   why.size ? (const char *) why.data : "out of memory");
    buf_clear (&why);
    return open;
}

void
node_stop_keys (zgrid_node_t *self)
{
    if (!self->keys)
        return;
    actor_destroy (&self->keys->passwords, 0);
    actor_destroy (&self->keys->zap, 0);
    relay_destroy (&self->keys->relay);
}

void
node_close_keys (zgrid_node_t *self)
{
    if (!self->keys)
        return;
    keyring_destroy (&self->keys->keyring);
    denial_log_destroy (&self->keys->denials);
    while (self->keys->shown) {
        s_shown_t *shown = self->keys->shown;
        self->keys->shown = shown->before;
        sodium_memzero (shown, sizeof *shown);
        mem_free (shown);
    }
    pthread_mutex_destroy (&self->keys->lock);
    sodium_memzero (self->keys, sizeof (node_keys_t));
    mem_free (self->keys);
    self->keys = NULL;
}

//  Ports of storage actors for clients answer only once this node is a member.
static bool
s_answers_late (const void *arg, uint16_t port)
{
    const zgrid_node_t *self = arg;
    uint16_t advertised = node_advertised_port (self, port);
    for (uint32_t actor = 0; actor < self->actors; actor++)
        if (advertised == endpoint_port (self->endpoints[actor])
            || advertised == endpoint_port (self->forward_endpoints[actor]))
            return true;
    return false;
}

//  Redis and HTTP clients prove themselves otherwise.
static bool
s_answers_early (const void *arg, uint16_t port)
{
    const zgrid_node_t *self = arg;
    bool own = *node_text (self, SETTING_gateway_endpoint) != 0; // Else they come to the clients' port
    bool redis = own && self->gateway_endpoint
                 && node_advertised_port (self, port) == endpoint_port (self->gateway_endpoint);
    bool http = self->http_endpoint && port == endpoint_port (self->http_endpoint);
    return !redis && !http && !s_answers_late (self, port);
}

//  With each key of the server. False: see why.
static bool
s_are_closed (const zgrid_node_t *self, bool member, buf_t *why)
{
    const curve_config_t *listens = &self->keys->listens;
    curve_config_t stranger = self->keys->stranger;
    bool (*tries) (const void *, uint16_t) = member ? s_answers_late : s_answers_early;
    bool closed = port_test_all (&stranger, tries, self, why);
    memcpy (stranger.server_key, listens->second_public, CURVE_KEY);
    return closed && (!listens->has_second || port_test_all (&stranger, tries, self, why));
}

bool
node_test_ports (zgrid_node_t *self, bool member)
{
    buf_t why = BUF_INIT;
    if (!self->keys)
        return true;
    context_t *before = context_enter (self->context);
    denial_log_expect_failures (self->keys->denials, true);
    bool closed = self->keys->optional || s_are_closed (self, member, &why);
    denial_log_expect_failures (self->keys->denials, false);
    context_enter (before);
    if (closed) { // The end of the last connections is seen a moment later
        if (!self->keys->tells_at)
            self->keys->tells_at = actor_moment ().now + S_TEST_MS;
        return true;
    }
    node_fail (self, "node.keys: %.*s", (int) why.size, (const char *) why.data);
    buf_clear (&why);
    return false;
}

denial_log_t *
node_denials (const zgrid_node_t *self)
{
    return self->keys ? self->keys->denials : NULL;
}

void
node_list_login_threads (const zgrid_node_t *self, watchdog_t *watchdog)
{
    if (!self->keys)
        return;
    watchdog_add (watchdog, &(watched_thread_t) { .name = "zap", .actor = self->keys->zap });
    watchdog_add (watchdog, &(watched_thread_t) {
                                .name = "password", .actor = self->keys->passwords, .has_long_steps = true });
}

const char *
node_passwords (const zgrid_node_t *self)
{
    return self->keys ? self->keys->passwords_inproc : NULL;
}

bool
node_can_serve (zgrid_node_t *self, setting_t id)
{
    endpoint_t endpoint;
    const char *text = node_text (self, id);
    if (!self->keys || self->keys->optional || endpoint_read (bytes_str (text), &endpoint)
        || endpoint_is_loopback (&endpoint))
        return true;
    const keyring_state_t *state = keyring_acquire (self->keys->keyring, NULL);
    bool can = state->certificate.context != NULL;
    keyring_release (self->keys->keyring, state);
    if (!can)
        node_fail (self,
                   "%s: %s is not a loopback address, so it needs a TLS certificate in the node.keys "
                   "directory; create one with zgrid keys tls",
                   settings_name (id), text);
    return can;
}

keyring_t *
node_keyring (const zgrid_node_t *self)
{
    return self->keys ? self->keys->keyring : NULL;
}

const curve_config_t *
node_listens_with (const zgrid_node_t *self)
{
    return self->keys ? &self->keys->listens : NULL;
}

const curve_config_t *
node_connects_with (const zgrid_node_t *self)
{
    return self->keys ? context_keys (self->context) : NULL;
}

int
zgrid_node_reload_keys (zgrid_node_t *self)
{
    buf_t why = BUF_INIT;
    if (node_inherited (self))
        return ZGRID_UNAVAILABLE;
    if (!self->keys)
        return ZGRID_OK;
    bool good = keyring_reload (self->keys->keyring, &why);
    if (good)
        log_line (self->log, LEVEL_INFO, "reloaded keys and users", NULL);
    else {
        buf_add (&why, "", 1);
        const char *reason = why.failed || why.size == 1 ? "out of memory" : (const char *) why.data;
        node_fail (self, "%s", reason);
        log_line (self->log, LEVEL_ERROR, "reload failed; keeping the previous keys and users", "reason",
                  reason, NULL);
    }
    buf_clear (&why);
    return good ? ZGRID_OK : ZGRID_MALFORMED;
}
