//  presence_steps: see presence_steps.h.
//  SPDX-License-Identifier: MPL-2.0
#include "presence_steps.h"

#include <sys/param.h>

#include "base/mem.h"
#include "side_client.h"

#define S_TTL_MS 10000u
#define S_TTL_MIN_MS 100u
#define S_TTL_MAX_MS 3600000u
#define S_TIMEOUT_MIN_MS 2500u // A renewal must outlast two searches for another member
#define S_TICKS 30u            // Renewals are aligned to this many points in a TTL, so that they form batches
#define S_LARGE_VALUE 8192u    // A larger value travels on other connections than the renewals
#define S_SIDE_WAIT_MS 2000u   // How long it waits for those connections to open
#define S_SIDE_POLL_MS 20u     // How often it checks them meanwhile
#define S_BYTES_PER_MS 128u    // The slowest link that the timeout of KEEP allows for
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

static int
s_end (presence_steps_t *self, int status, const char *why)
{
    background_end (&self->work, status, why);
    self->error_count++;
    s_set_state (self, status == ZGRID_REPLACED ? ZGRID_PRESENCE_REPLACED : ZGRID_PRESENCE_CLOSED);
    zgrid_future_destroy (&self->write.future);
    zgrid_future_destroy (&self->renewal.future);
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
    background_init (&self->work, client, "kept entry", map, name);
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
        return self->work.error;
    if (value.size && !value.data)
        return ZGRID_MALFORMED;
    buf_add (&copy, value.data, value.size);
    if (copy.failed)
        return ZGRID_NOMEM;
    s_move (&self->wanted, &copy);
    self->has_wanted = true;
    self->value_error = ZGRID_OK;
    return ZGRID_OK;
}

void
presence_steps_close (presence_steps_t *self)
{
    if (!self->close_by)
        self->close_by = background_clock () + PRESENCE_CLOSE_MS;
    background_end (&self->work, ZGRID_UNAVAILABLE, "the client was destroyed");
    s_set_state (self, ZGRID_PRESENCE_CLOSED);
}

int
presence_steps_error (const presence_steps_t *self, char *why, size_t size)
{
    int status = background_reason (&self->work, self->state != ZGRID_PRESENCE_UP, why, size);
    if (!status && self->value_error && size)
        (void) snprintf (why, size, "%s", self->value_why);
    return status ? status : self->value_error;
}

void
presence_steps_renew_now (presence_steps_t *self)
{
    self->write.due_at = self->renewal.due_at = 0;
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
    int status = background_wait_status (&self->work);
    if (status || self->value_error)
        return status ? status : self->value_error;
    return self->state == ZGRID_PRESENCE_UP && !s_needs_keep (self) ? ZGRID_OK : ZGRID_TIMEOUT;
}

static void
s_extend_lease (presence_steps_t *self, uint64_t sent_at)
{
    uint64_t due = sent_at + self->ttl_ms / 3;
    self->renewal.due_at = due - due % (self->ttl_ms / S_TICKS);
    self->lapses_at = MAX (self->lapses_at, sent_at + self->ttl_ms);
}

static void
s_handle_failure (presence_steps_t *self, const zgrid_client_t *client, presence_request_t *request,
                  int status, const char *why, uint64_t now)
{
    if (status == ZGRID_BADOP && self->if_free)
        why = "keeping an entry only if its key is free needs release 0.7 or later; upgrade the servers and "
              "run `zgrid upgrade finish`";
    else if (status == ZGRID_BADOP)
        why = "kept entries need release 0.6 or later; upgrade the servers and run `zgrid upgrade finish`";
    uint32_t lease_ms = now < self->lapses_at ? self->ttl_ms : 0;
    if (background_classify (status) == FAILURE_FINAL)
        (void) s_end (self, status, why);
    else
        request->due_at = now + background_retry (&self->work, client, status, why, lease_ms);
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
    return self->write.sent_at < self->doubt_until ? ZGRID_TRYAGAIN : status;
}

static void
s_handle_write (presence_steps_t *self, const zgrid_client_t *client, const zgrid_entry_t *entry,
                uint64_t now)
{
    int status = self->if_free ? s_interpret_claim (self, entry, now) : entry->status;
    if (status == ZGRID_OK) {
        self->token = (uint64_t) entry->integer;
        self->version = entry->version;
        self->doubt_until = 0;
        if (self->has_offered)
            s_move (&self->value, &self->offered);
        self->has_offered = false;
        self->is_stored = true;
        self->writer = NULL;
        self->fallback_at = 0;
        self->revision++;
        zgrid_future_destroy (&self->renewal.future); // Its reply may describe the time before this write
        s_extend_lease (self, self->write.sent_at);
        background_succeed (&self->work);
    } else if (self->has_offered && (status == ZGRID_TOOBIG || status == ZGRID_MALFORMED)) {
        self->has_offered = false;
        buf_clear (&self->offered);
        if (self->has_wanted)
            return;
        self->value_error = status;
        self->error_count++;
        self->revision++;
        (void) snprintf (self->value_why, sizeof self->value_why, "%s",
                         entry->error ? entry->error : status_text (status));
    } else
        s_handle_failure (self, client, &self->write, status, entry->error, now);
}

static void
s_handle_renewal (presence_steps_t *self, const zgrid_client_t *client, const zgrid_entry_t *entry,
                  uint64_t now)
{
    //  An unanswered KEEP may have changed the token, so only a KEEP can then prove a replacement.
    if (entry->status == ZGRID_NOTFOUND || (entry->status == ZGRID_REPLACED && self->has_offered)) {
        self->is_stored = false;
        (void) background_retry (&self->work, client, ZGRID_TIMEOUT, "the entry has lapsed", 0);
    } else if (entry->status != ZGRID_OK)
        s_handle_failure (self, client, &self->renewal, entry->status, entry->error, now);
    else {
        s_extend_lease (self, self->renewal.sent_at);
        if (!self->has_offered) // Otherwise the error belongs to the new value
            background_succeed (&self->work);
    }
}

//  Chooses the client for a large value. Returns false while it is worth waiting for the side client.
static bool
s_choose_writer (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    if (!self->fallback_at)
        self->fallback_at = now + S_SIDE_WAIT_MS;
    if (side_client_connect (client) || now >= self->fallback_at)
        self->writer = side_client_or_main (client);
    return self->writer != NULL;
}

static void
s_send (presence_steps_t *self, zgrid_client_t *client, op_t op, uint64_t now)
{
    presence_request_t *request = op == OP_RENEW ? &self->renewal : &self->write;
    bytes_t key = buf_bytes (&self->key);
    value_t value = value_int ((int64_t) self->token);
    options_t options = { .given = 0 };
    uint32_t timeout_ms = MIN (MAX (self->ttl_ms / 3, S_TIMEOUT_MIN_MS), CLIENT_TIMEOUT_MS);
    if (op == OP_KEEP) {
        if (self->has_wanted)
            s_move (&self->offered, &self->wanted);
        self->has_offered = self->has_offered || self->has_wanted;
        self->has_wanted = false;
        value = value_bytes (buf_bytes (self->has_offered ? &self->offered : &self->value));
        options.given = OPT_px | (self->token ? OPT_owner : 0) | (self->if_free ? OPT_nx : 0);
        options.time = self->ttl_ms;
        options.owner = self->token;
        //  KEEP waits for the disks, so it may never succeed with the short timeout of a renewal.
        timeout_ms = CLIENT_TIMEOUT_MS + (uint32_t) (value.bytes.size / S_BYTES_PER_MS);
        if (value.bytes.size > S_LARGE_VALUE && !self->writer && !s_choose_writer (self, client, now)) {
            request->due_at = now + S_SIDE_POLL_MS;
            return;
        }
    }
    //  A large value that has timed out may still be on its way, and later writes must not overtake it.
    if (op != OP_RENEW && self->writer)
        client = self->writer;
    options.given |= OPT_deadline | (self->version && op != OP_UNKEEP ? OPT_stored : 0);
    options.stored = self->version;
    options.deadline = MIN (timeout_ms, CLIENT_TIMEOUT_MS);
    request->sent_at = now;
    request->future = future_start (client, (record_t) { op, bytes_str (self->map), &key, &value, NULL },
                                    &options, timeout_ms, ZGRID_OK);
    if (!request->future)
        s_handle_failure (self, client, request, ZGRID_NOMEM, "this process is out of memory", now);
}

//  A KEEP in flight may still return a token, so UNKEEP follows its reply.
static uint64_t
s_advance_close (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    zgrid_future_destroy (&self->renewal.future);
    if (client->awaits_hello && (!client->side || client->side->awaits_hello))
        zgrid_future_destroy (&self->write.future);
    if (!self->write.future && self->token && !self->is_removing) {
        self->is_removing = true;
        s_send (self, client, OP_UNKEEP, now);
    }
    if (self->write.future && now < self->close_by)
        return zgrid_future_done (self->write.future) ? now : self->close_by;
    (void) s_end (self, ZGRID_UNAVAILABLE, NULL);
    return TIME_NEVER;
}

//  Returns the request's future if it has finished, and otherwise NULL. The caller owns it.
static zgrid_future_t *
s_take_reply (presence_request_t *request)
{
    zgrid_future_t *future = request->future;
    if (!future || !zgrid_future_done (future))
        return NULL;
    request->future = NULL;
    return future;
}

//  Sends KEEP or RENEW if it is due, and returns when it next needs attention.
static uint64_t
s_advance_request (presence_steps_t *self, zgrid_client_t *client, op_t op, uint64_t now)
{
    const presence_request_t *request = op == OP_RENEW ? &self->renewal : &self->write;
    if (!request->future && now >= request->due_at)
        s_send (self, client, op, now);
    return !request->future ? request->due_at : zgrid_future_done (request->future) ? now : TIME_NEVER;
}

uint64_t
presence_steps_advance (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    zgrid_future_t *done = s_take_reply (&self->write);
    if (done && !self->is_removing)
        s_handle_write (self, client, zgrid_future_entry (done), now);
    zgrid_future_destroy (&done);
    if ((done = s_take_reply (&self->renewal)))
        s_handle_renewal (self, client, zgrid_future_entry (done), now);
    zgrid_future_destroy (&done);
    if (self->is_finished)
        return TIME_NEVER;
    if (self->close_by)
        return s_advance_close (self, client, now);
    presence_steps_check (self, now);
    bool is_up = self->state == ZGRID_PRESENCE_UP;
    background_check (&self->work, client, !is_up);
    uint64_t renew_at = self->is_stored ? s_advance_request (self, client, OP_RENEW, now) : TIME_NEVER;
    uint64_t keep_at = s_needs_keep (self) ? s_advance_request (self, client, OP_KEEP, now) : TIME_NEVER;
    int reason = presence_steps_error (self, NULL, 0);
    self->revision += reason != self->reason;
    self->reason = reason;
    uint64_t next = MIN (renew_at, keep_at), check_at = is_up ? self->lapses_at : now + BACKGROUND_CHECK_MS;
    return MIN (next, check_at);
}
