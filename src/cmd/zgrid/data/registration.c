//  registration: see registration.h.
//  SPDX-License-Identifier: MPL-2.0
#include "registration.h"

#include "host/clocks.h"
#include "host/threads.h"

#define S_RETRY_MS 1000
#define S_POLL_MS 20 // While a removal is under way

//  Deleting a version that no entry has shows whether the key exists, and needs the same permission as KEEP.
static zgrid_options_t
s_impossible_condition (void)
{
    static const uint64_t version = INT64_MAX;
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.if_version = &version;
    return options;
}

static void
s_set_error (registration_t *self, int status, const char *why)
{
    self->error = status == ZGRID_NOTFOUND || status == ZGRID_MISMATCH ? ZGRID_OK : status;
    self->is_rejected = status == ZGRID_DENIED || status == ZGRID_MALFORMED || status == ZGRID_TOOBIG
                        || status == ZGRID_NOT_IN_AP_MODE;
    snprintf (self->why, sizeof self->why, "%s", why ? why : zgrid_status_text (status));
}

static bool
s_probe_with (registration_t *self, zgrid_client_t *client)
{
    zgrid_options_t options = s_impossible_condition ();
    zgrid_pipeline_t *pipeline = zgrid_pipeline_new (client);
    if (!pipeline)
        return false;
    zgrid_client_skip_kept (client, true);
    (void) zgrid_pipeline_del (pipeline, self->tool->map, self->key, &options);
    (void) zgrid_pipeline_execute (pipeline, 0);
    const zgrid_entry_t *reply = zgrid_pipeline_entry (pipeline, 0);
    bool is_ordinary = reply->status == ZGRID_MISMATCH;
    s_set_error (self, reply->status, reply->error);
    zgrid_pipeline_destroy (&pipeline);
    return is_ordinary;
}

//  The tool's own client is lazy, so it would report a rejected login as a timeout.
bool
registration_probe (registration_t *self, uint32_t timeout_ms)
{
    zgrid_client_options_t options = self->tool->client_options;
    options.lazy = false;
    options.timeout_ms = timeout_ms;
    zgrid_client_t *client;
    int status = zgrid_client_new (&client, &options);
    s_set_error (self, status, zgrid_client_error (NULL));
    bool is_ordinary = status == ZGRID_OK && s_probe_with (self, client);
    zgrid_client_destroy (&client);
    return is_ordinary;
}

static void
s_store (registration_t *self, bool if_free)
{
    zgrid_client_t *client = self->tool->client;
    int status = (if_free ? zgrid_presence_new_if_free : zgrid_presence_new) (
        &self->presence, client, self->tool->map, self->key, self->value, self->ttl_ms);
    s_set_error (self, status, zgrid_client_error (client));
    self->is_conditional = if_free;
}

static bool
s_may_displace (const registration_t *self)
{
    return self->may_displace && !self->was_up;
}

static void
s_begin_attempt (registration_t *self)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    bool displaces = s_may_displace (self);
    if (!displaces && now < self->retry_at) {
        self->wait_ms = (int) (self->retry_at - now);
        return;
    }
    self->retry_at = now + S_RETRY_MS;
    self->state = REGISTRATION_DOWN;
    s_store (self, !displaces);
}

static void
s_check_presence (registration_t *self)
{
    int fd = zgrid_presence_fd (self->presence), state = zgrid_presence_state (self->presence);
    int status = zgrid_presence_wait (self->presence, 0);
    self->error = zgrid_presence_error (self->presence, self->why, sizeof self->why);
    self->is_rejected = self->error && status != ZGRID_OK && status != ZGRID_TIMEOUT;
    if (self->is_conditional && self->error == ZGRID_EXISTS) {
        self->state = REGISTRATION_TAKEN;
        self->wait_ms = 0;
        s_set_error (self, ZGRID_OK, NULL);
        zgrid_presence_destroy (&self->presence); // It has stored nothing, so this does not wait
    } else if (state == ZGRID_PRESENCE_UP || state == ZGRID_PRESENCE_DOWN) {
        self->state = state == ZGRID_PRESENCE_UP ? REGISTRATION_UP : REGISTRATION_DOWN;
        self->was_up |= state == ZGRID_PRESENCE_UP;
        self->fd = fd;
    } else
        self->state = REGISTRATION_LOST;
}

static void *
s_remove (void *arg)
{
    zgrid_presence_t *presence = arg;
    zgrid_presence_destroy (&presence);
    return NULL;
}

//  The library waits for the servers, so a thread calls it, and signals are still forwarded meanwhile.
static void
s_begin_removal (registration_t *self)
{
    s_set_error (self, ZGRID_OK, NULL);
    self->state = REGISTRATION_OFF;
    self->retry_at = 0;
    self->fd = -1;
    if (self->presence && threads_start (&self->remover, s_remove, self->presence) == 0) {
        self->state = REGISTRATION_REMOVING;
        self->presence = NULL;
        self->wait_ms = S_POLL_MS;
    }
    zgrid_presence_destroy (&self->presence);
}

void
registration_update (registration_t *self)
{
    self->fd = -1;
    self->wait_ms = S_RETRY_MS;
    if (self->state == REGISTRATION_REMOVING) {
        self->wait_ms = S_POLL_MS;
        if (pthread_tryjoin_np (self->remover, NULL) != 0)
            return;
        self->state = REGISTRATION_OFF;
    }
    if (self->is_wanted && !self->presence)
        s_begin_attempt (self);
    if (self->presence)
        s_check_presence (self);
    if (!self->is_wanted && self->state != REGISTRATION_LOST)
        s_begin_removal (self);
}

void
registration_close (registration_t *self)
{
    if (self->state == REGISTRATION_REMOVING)
        pthread_join (self->remover, NULL);
    zgrid_presence_destroy (&self->presence);
    (void) zgrid_client_set_timeout (self->tool->client, 1); // An unreachable server must not delay the exit
}
