//  presence_steps: see presence_steps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "presence_steps.h"

#include <sys/param.h>

#include "base/mem.h"

#define S_TTL_MS 10000u
#define S_TTL_MIN_MS 100u
#define S_TTL_MAX_MS 3600000u
#define S_TIMEOUT_MIN_MS 2500u // A renewal must outlast two searches for another member
#define S_TICKS 30u            // Renewals are aligned to this many points in a TTL, so that they form batches
#define S_LAPSE_SLACK_MS 1500u // The servers may remove an entry this long after its TTL

static bool
s_is_final (const presence_steps_t *self)
{
    return self->state == ZGRID_PRESENCE_REPLACED || self->state == ZGRID_PRESENCE_CLOSED;
}

static void
s_set_state (presence_steps_t *self, zgrid_presence_state_t state)
{
    if (self->state == state || s_is_final (self))
        return;
    self->state = state;
    self->revision++;
}

static void
s_set_error (presence_steps_t *self, int status, const char *why)
{
    if (s_is_final (self))
        return;
    self->error = status;
    self->error_count += status != ZGRID_OK;
    self->revision++;
    if (status == ZGRID_BADOP && self->if_free)
        why = "keeping an entry only if its key is free needs release 0.7 or later; upgrade the servers and "
              "run `zgrid upgrade finish`";
    else if (status == ZGRID_BADOP)
        why = "kept entries need release 0.6 or later; upgrade the servers and run `zgrid upgrade finish`";
    (void) snprintf (self->why, sizeof self->why, "%s", !status ? "" : why ? why : status_text (status));
}

static int
s_end (presence_steps_t *self, int status, const char *why)
{
    s_set_error (self, status, why);
    s_set_state (self, status == ZGRID_REPLACED ? ZGRID_PRESENCE_REPLACED : ZGRID_PRESENCE_CLOSED);
    zgrid_future_destroy (&self->request);
    self->is_finished = true;
    return status;
}

int
presence_steps_init (presence_steps_t *self, const zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                     zgrid_bytes_t value, uint32_t ttl_ms)
{
    bytes_t name = request_bytes (key);
    value_t content = value_bytes (request_bytes (value));
    self->ttl_ms = ttl_ms ? ttl_ms : S_TTL_MS;
    if (self->ttl_ms < S_TTL_MIN_MS || self->ttl_ms > S_TTL_MAX_MS)
        return s_end (self, ZGRID_MALFORMED, "the TTL must be between 100 ms and one hour");
    int status = map ? request_check (client, &(record_t) { OP_KEEP, bytes_str (map), &name, &content, NULL })
                     : ZGRID_MALFORMED;
    if (status != ZGRID_OK)
        return s_end (self, status,
                      status == ZGRID_TOOBIG ? "the map name, key or value is too large"
                                             : "the map, key or value is not set");
    self->map = mem_text (map);
    buf_add (&self->key, key.data, key.size);
    buf_add (&self->value, value.data, value.size);
    return self->map && !self->key.failed && !self->value.failed ? ZGRID_OK : s_end (self, ZGRID_NOMEM, NULL);
}

void
presence_steps_clear (presence_steps_t *self)
{
    mem_free (self->map);
    buf_clear (&self->key);
    buf_clear (&self->value);
    buf_clear (&self->offered);
    buf_clear (&self->wanted);
}

static void
s_move (buf_t *to, buf_t *from)
{
    buf_clear (to);
    *to = *from;
    *from = (buf_t) BUF_INIT;
}

int
presence_steps_set (presence_steps_t *self, zgrid_bytes_t value)
{
    buf_t copy = BUF_INIT;
    if (s_is_final (self))
        return self->error;
    if (value.size && !value.data)
        return ZGRID_MALFORMED;
    buf_add (&copy, value.data, value.size);
    if (copy.failed)
        return ZGRID_NOMEM;
    s_move (&self->wanted, &copy);
    self->has_wanted = true;
    s_set_error (self, ZGRID_OK, NULL);
    return ZGRID_OK;
}

void
presence_steps_close (presence_steps_t *self)
{
    if (!self->close_by)
        self->close_by = lock_steps_clock () + PRESENCE_CLOSE_MS;
    s_set_error (self, ZGRID_UNAVAILABLE, "the client was destroyed");
    s_set_state (self, ZGRID_PRESENCE_CLOSED);
}

void
presence_steps_check (presence_steps_t *self, uint64_t now)
{
    s_set_state (self, self->is_stored && now < self->lapses_at ? ZGRID_PRESENCE_UP : ZGRID_PRESENCE_DOWN);
}

static bool
s_needs_keep (const presence_steps_t *self)
{
    return !self->is_stored || self->has_offered || self->has_wanted;
}

int
presence_steps_status (const presence_steps_t *self)
{
    if (s_is_final (self) || (self->error && self->error != ZGRID_NOMEM))
        return self->error;
    return self->state == ZGRID_PRESENCE_UP && !s_needs_keep (self) ? ZGRID_OK : ZGRID_TIMEOUT;
}

static void
s_handle_success (presence_steps_t *self, const zgrid_entry_t *entry)
{
    if (self->op == OP_KEEP) {
        self->token = (uint64_t) entry->integer;
        self->version = entry->version;
        self->doubt_until = 0;
        if (self->has_offered)
            s_move (&self->value, &self->offered);
        if (self->has_offered || self->error == ZGRID_NOMEM)
            s_set_error (self, ZGRID_OK, NULL);
        self->has_offered = false;
    }
    uint64_t due = self->sent_at + self->ttl_ms / 3;
    self->is_stored = true;
    self->renew_at = due - due % (self->ttl_ms / S_TICKS);
    self->lapses_at = self->sent_at + self->ttl_ms;
}

//  Returns the status to act on after a KEEP with nx.
static int
s_interpret_claim (presence_steps_t *self, const zgrid_entry_t *entry, uint64_t now)
{
    int status = entry->status;
    //  Release 0.6 rejects a write with a condition that it does not support.
    if (status == ZGRID_MALFORMED && entry->error && strstr (entry->error, "option nx"))
        return ZGRID_BADOP;
    //  A failover grants every entry a new TTL, so the wait for a lapse starts only after the outage.
    if (status == ZGRID_MAYBE || (self->doubt_until && reply_is_transient (status)))
        self->doubt_until = TIME_NEVER;
    if (status != ZGRID_EXISTS && status != ZGRID_REPLACED)
        return status;
    if (self->doubt_until == TIME_NEVER)
        self->doubt_until = now + self->ttl_ms + S_LAPSE_SLACK_MS;
    return self->sent_at < self->doubt_until ? ZGRID_TRYAGAIN : status;
}

static void
s_handle_reply (presence_steps_t *self, const zgrid_client_t *client, const zgrid_entry_t *entry,
                uint64_t now)
{
    int status = self->if_free && self->op == OP_KEEP ? s_interpret_claim (self, entry, now) : entry->status;
    uint64_t retry_at = now + MIN (self->ttl_ms / 20, CLIENT_REPEAT_MS);
    if (status == ZGRID_OK)
        s_handle_success (self, entry);
    else if (self->op == OP_RENEW && status == ZGRID_NOTFOUND)
        self->is_stored = false;
    else if (client_first_denial (client))
        (void) s_end (self, ZGRID_DENIED, client_first_denial (client));
    else if (reply_is_transient (status) || status == ZGRID_CLUSTER_MISMATCH
             || status == ZGRID_SESSION_EXPIRED)
        self->keep_at = self->renew_at = retry_at;
    else if (status == ZGRID_NOMEM) {
        if (self->error != status)
            s_set_error (self, status, entry->error);
        *(self->op == OP_KEEP ? &self->keep_at : &self->renew_at) = retry_at;
    } else if (self->op == OP_KEEP && self->has_offered && status != ZGRID_REPLACED
               && status != ZGRID_EXISTS) {
        self->has_offered = false;
        buf_clear (&self->offered);
        if (!self->has_wanted)
            s_set_error (self, status, entry->error);
    } else
        (void) s_end (self, status, entry->error);
}

static void
s_send (presence_steps_t *self, zgrid_client_t *client, op_t op, uint64_t now)
{
    bytes_t key = buf_bytes (&self->key);
    value_t value = value_int ((int64_t) self->token);
    options_t options = { .given = 0 };
    //  KEEP waits for the disks, so it may never succeed with the short timeout of a renewal.
    uint32_t timeout_ms = op == OP_KEEP ? CLIENT_TIMEOUT_MS
                                        : MIN (MAX (self->ttl_ms / 3, S_TIMEOUT_MIN_MS), CLIENT_TIMEOUT_MS);
    if (op == OP_KEEP) {
        if (self->has_wanted)
            s_move (&self->offered, &self->wanted);
        self->has_offered = self->has_offered || self->has_wanted;
        self->has_wanted = false;
        value = value_bytes (buf_bytes (self->has_offered ? &self->offered : &self->value));
        options.given = OPT_px | (self->token ? OPT_owner : 0) | (self->if_free ? OPT_nx : 0);
        options.time = self->ttl_ms;
        options.owner = self->token;
    }
    options.given |= OPT_deadline | (self->version && op != OP_UNKEEP ? OPT_stored : 0);
    options.stored = self->version;
    options.deadline = timeout_ms;
    self->op = op;
    self->sent_at = now;
    self->request = future_start (client, (record_t) { op, bytes_str (self->map), &key, &value, NULL },
                                  &options, timeout_ms, ZGRID_OK);
    if (!self->request)
        self->keep_at = self->renew_at = now + CLIENT_REPEAT_MS;
}

//  A KEEP in flight may still return a token, so UNKEEP follows its reply.
static uint64_t
s_advance_close (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    if (self->op == OP_RENEW || client->awaits_hello)
        zgrid_future_destroy (&self->request);
    if (!self->request && self->token && self->op != OP_UNKEEP)
        s_send (self, client, OP_UNKEEP, now);
    if (self->request && now < self->close_by)
        return zgrid_future_done (self->request) ? now : self->close_by;
    (void) s_end (self, ZGRID_UNAVAILABLE, NULL);
    return TIME_NEVER;
}

uint64_t
presence_steps_advance (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    if (self->request && zgrid_future_done (self->request)) {
        zgrid_future_t *done = self->request;
        self->request = NULL;
        s_handle_reply (self, client, zgrid_future_entry (done), now);
        zgrid_future_destroy (&done);
    }
    if (self->is_finished)
        return TIME_NEVER;
    if (self->close_by)
        return s_advance_close (self, client, now);
    presence_steps_check (self, now);
    uint64_t keep_at = s_needs_keep (self) ? self->keep_at : TIME_NEVER;
    uint64_t renew_at = self->is_stored ? self->renew_at : TIME_NEVER, next = MIN (keep_at, renew_at);
    //  The old value must be renewed while the servers have no memory for a new one.
    if (!self->request && now >= next)
        s_send (self, client, keep_at <= renew_at ? OP_KEEP : OP_RENEW, now);
    if (self->request)
        next = zgrid_future_done (self->request) ? now : TIME_NEVER;
    return self->state == ZGRID_PRESENCE_UP ? MIN (next, self->lapses_at) : next;
}
