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
#define S_BYTES_PER_MS 128u    // The slowest link that the timeout of a write allows for
#define S_NO_MEMORY "this process is out of memory"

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

static int
s_check_names (const zgrid_client_t *client, const presence_spec_t *spec)
{
    value_t value = value_bytes (request_bytes (spec->value));
    int status = spec->map && spec->keys && spec->key_count ? ZGRID_OK : ZGRID_MALFORMED;
    for (size_t at = 0; status == ZGRID_OK && at < spec->key_count; at++) {
        bytes_t key = request_bytes (spec->keys[at]);
        status = request_check (client, &(record_t) { OP_KEEP, bytes_str (spec->map), &key, &value, NULL });
    }
    return status;
}

static zgrid_bytes_t *
s_copy_keys (const zgrid_bytes_t *keys, size_t count)
{
    size_t size = count * sizeof *keys;
    for (size_t at = 0; at < count; at++)
        size += keys[at].size + 1;
    zgrid_bytes_t *copy = mem_alloc_zero (1, size);
    if (!copy)
        return NULL;
    char *text = (char *) (copy + count);
    for (size_t at = 0; at < count; text += keys[at++].size + 1) {
        if (keys[at].size)
            memcpy (text, keys[at].data, keys[at].size);
        copy[at] = (zgrid_bytes_t) { text, keys[at].size };
    }
    return copy;
}

static void
s_name_work (presence_steps_t *self, const zgrid_client_t *client)
{
    background_init (&self->work, client, self->rows ? "owned table" : "kept entry", self->map,
                     request_bytes (presence_steps_key (self)));
}

int
presence_steps_init (presence_steps_t *self, const zgrid_client_t *client, const presence_spec_t *spec)
{
    self->ttl_ms = spec->ttl_ms ? spec->ttl_ms : S_TTL_MS;
    if (self->ttl_ms < S_TTL_MIN_MS || self->ttl_ms > S_TTL_MAX_MS)
        return s_end (self, ZGRID_MALFORMED, "the TTL must be between 100 ms and one hour");
    int status = s_check_names (client, spec);
    if (status != ZGRID_OK)
        return s_end (self, status,
                      status == ZGRID_TOOBIG ? "the map name, key or value is too large"
                                             : "the map, key or value is not set");
    self->instance = background_random_id ();
    self->if_free = spec->if_free;
    self->last_change = 1;
    self->map = mem_text (spec->map);
    self->keys = s_copy_keys (spec->keys, spec->key_count);
    self->key_count = spec->key_count;
    self->rows = spec->has_rows ? kept_rows_new () : NULL;
    buf_add (&self->value, spec->value.data, spec->value.size);
    s_name_work (self, client);
    bool has_memory = self->map && self->keys && !self->value.failed && (self->rows || !spec->has_rows);
    return has_memory ? ZGRID_OK : s_end (self, ZGRID_NOMEM, NULL);
}

void
presence_steps_clear (presence_steps_t *self)
{
    mem_free (self->map);
    mem_free (self->keys);
    kept_rows_destroy (&self->rows);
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
    if (self->rows)
        return ZGRID_WRONGTYPE;
    if (value.size && !value.data)
        return ZGRID_MALFORMED;
    buf_add (&copy, value.data, value.size);
    if (copy.failed)
        return ZGRID_NOMEM;
    s_move (&self->wanted, &copy);
    self->has_wanted = true;
    presence_steps_note_change (self);
    return ZGRID_OK;
}

int
presence_steps_check_rows (const presence_steps_t *self)
{
    return s_is_final (self) ? self->work.error : self->rows ? ZGRID_OK : ZGRID_WRONGTYPE;
}

void
presence_steps_note_change (presence_steps_t *self)
{
    self->last_change++;
    self->value_error = ZGRID_OK;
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
s_needs_write (const presence_steps_t *self)
{
    const kept_rows_t *rows = self->rows;
    if (!rows)
        return !self->is_stored || self->has_offered || self->has_wanted;
    //  A request without rows can still be needed to end a load.
    return rows->needs_reset || kept_rows_has_unsent (rows)
           || (self->stored_change != self->last_change && !rows->open_loads);
}

int
presence_steps_status (const presence_steps_t *self, uint64_t change)
{
    int status = background_wait_status (&self->work);
    if (status || self->value_error)
        return status ? status : self->value_error;
    return self->state == ZGRID_PRESENCE_UP && self->stored_change >= change ? ZGRID_OK : ZGRID_TIMEOUT;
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
    uint32_t lease_ms = now < self->lapses_at ? self->ttl_ms : 0;
    if (background_classify (status) == FAILURE_FINAL)
        (void) s_end (self, status, why);
    else
        request->due_at = now + background_retry (&self->work, client, status, why, lease_ms);
}

static void
s_handle_lapse (presence_steps_t *self, const zgrid_client_t *client)
{
    self->is_stored = false;
    if (self->rows) {
        kept_rows_restart (self->rows);
        self->stored_change = self->sent_change = 0;
    }
    (void) background_retry (&self->work, client, ZGRID_TIMEOUT, "the entry has lapsed", 0);
}

static void
s_handle_taken_key (presence_steps_t *self, const zgrid_client_t *client)
{
    if (self->key_index + 1 == self->key_count) {
        (void) s_end (self, ZGRID_EXISTS, self->key_count > 1 ? "all keys are taken" : "the key is taken");
        return;
    }
    bool is_quiet = self->work.is_quiet; // The renewer's client does not have this setting
    self->key_index++;
    s_name_work (self, client);
    self->work.is_quiet = is_quiet;
}

static void
s_handle_stored (presence_steps_t *self, const zgrid_entry_t *entry)
{
    kept_rows_t *rows = self->rows;
    self->token = (uint64_t) entry->integer;
    self->version = entry->version;
    if (self->has_offered)
        s_move (&self->value, &self->offered);
    //  A renewal may have found a table lapsed after this write, and only a reset brings it back.
    self->is_stored = self->is_stored || !rows || self->may_have_reset;
    if (!rows || rows->request.is_complete)
        self->stored_change = self->sent_change;
    if (rows)
        kept_rows_acknowledge (rows);
    self->has_offered = self->may_have_reset = false;
    self->writer = NULL;
    self->fallback_at = self->write.due_at = 0;
    self->revision++;
    zgrid_future_destroy (&self->renewal.future); // Its reply may describe the time before this write
    s_extend_lease (self, self->write.sent_at);
    //  After a request that has only freed memory, the other rows are still waiting for the same reason.
    self->has_failed = rows && rows->request.only_frees && !rows->request.is_complete;
    if (!self->has_failed)
        background_succeed (&self->work);
}

static void
s_reject_value (presence_steps_t *self, int status, const char *why)
{
    self->value_error = status;
    self->error_count++;
    self->revision++;
    (void) snprintf (self->value_why, sizeof self->value_why, "%s", why ? why : status_text (status));
}

//  Returns true if that has dealt with the failure.
static bool
s_handle_unstored_value (presence_steps_t *self, int status, const char *why)
{
    if (!self->has_offered || (status != ZGRID_TOOBIG && status != ZGRID_MALFORMED))
        return false;
    self->has_offered = false;
    buf_clear (&self->offered);
    if (!self->has_wanted)
        s_reject_value (self, status, why);
    return true;
}

static bool
s_handle_unstored_rows (presence_steps_t *self, const zgrid_client_t *client, int status, const char *why)
{
    if (status == ZGRID_TOOBIG) {
        owned_shrink_t result = kept_rows_shrink (self->rows);
        if (result == OWNED_DROPPED)
            s_reject_value (self, status, why);
        return result != OWNED_STUCK;
    }
    kept_rows_take_back (self->rows, status);
    bool has_lapsed = status == ZGRID_NOTFOUND && !self->may_have_reset;
    if (has_lapsed)
        s_handle_lapse (self, client);
    return has_lapsed;
}

static void
s_handle_write (presence_steps_t *self, const zgrid_client_t *client, const zgrid_entry_t *entry,
                uint64_t now)
{
    int status = entry->status;
    self->has_failed = false;
    if (status == ZGRID_OK) {
        s_handle_stored (self, entry);
        return;
    }
    if (self->rows ? s_handle_unstored_rows (self, client, status, entry->error)
                   : s_handle_unstored_value (self, status, entry->error))
        return;
    //  REPLACED answers an owner without a token if a lost attempt had got the key, and has lost it again.
    if (self->if_free && !self->token && (status == ZGRID_EXISTS || status == ZGRID_REPLACED))
        s_handle_taken_key (self, client);
    else {
        self->has_failed = true;
        s_handle_failure (self, client, &self->write, status, entry->error, now);
    }
}

static void
s_handle_renewal (presence_steps_t *self, const zgrid_client_t *client, const zgrid_entry_t *entry,
                  uint64_t now)
{
    bool is_gone = entry->status == ZGRID_NOTFOUND || entry->status == ZGRID_REPLACED;
    if (is_gone && self->may_have_reset)
        self->renewal.due_at = now + self->ttl_ms / 10; // The reply to the reset will tell
    //  An unanswered KEEP may have changed the token, so only a KEEP can then prove a replacement.
    else if (entry->status == ZGRID_NOTFOUND || (is_gone && self->has_offered))
        s_handle_lapse (self, client);
    else if (entry->status != ZGRID_OK)
        s_handle_failure (self, client, &self->renewal, entry->status, entry->error, now);
    else {
        s_extend_lease (self, self->renewal.sent_at);
        if (!self->has_failed)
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

//  Requests for one key keep their order on a client, so a renewal would wait for such a write.
static bool
s_is_writing_on (const presence_steps_t *self, const zgrid_client_t *client)
{
    return self->write.future && (!self->writer || self->writer == client);
}

static void
s_start_request (presence_steps_t *self, zgrid_client_t *client, op_t op, value_t value, options_t options,
                 uint64_t now)
{
    presence_request_t *request = op == OP_RENEW ? &self->renewal : &self->write;
    bytes_t key = request_bytes (presence_steps_key (self));
    //  A write waits for the disks, so it may never succeed with the short timeout of a renewal.
    uint32_t timeout_ms = op == OP_KEEP || op == OP_OWN
                              ? CLIENT_TIMEOUT_MS + (uint32_t) (value.bytes.size / S_BYTES_PER_MS)
                              : MIN (MAX (self->ttl_ms / 3, S_TIMEOUT_MIN_MS), CLIENT_TIMEOUT_MS);
    //  A large value that has timed out may still be on its way, and later writes must not overtake it.
    if (op != OP_RENEW && self->writer)
        client = self->writer;
    else if (op == OP_RENEW && s_is_writing_on (self, client))
        client = side_client_of (client);
    options.given |= OPT_deadline | (self->version && op != OP_UNKEEP ? OPT_stored : 0);
    options.stored = self->version;
    options.deadline = MIN (timeout_ms, CLIENT_TIMEOUT_MS);
    request->sent_at = now;
    request->future = future_start (client, (record_t) { op, bytes_str (self->map), &key, &value, NULL },
                                    &options, timeout_ms, ZGRID_OK);
}

static void
s_send_token (presence_steps_t *self, zgrid_client_t *client, op_t op, uint64_t now)
{
    presence_request_t *request = op == OP_RENEW ? &self->renewal : &self->write;
    s_start_request (self, client, op, value_int ((int64_t) self->token), (options_t) { .given = 0 }, now);
    if (!request->future)
        s_handle_failure (self, client, request, ZGRID_NOMEM, S_NO_MEMORY, now);
}

static void
s_start_own (presence_steps_t *self, zgrid_client_t *client, options_t options, uint64_t now)
{
    const owned_request_t *request = &self->rows->request;
    buf_t encoded = BUF_INIT;
    options.given |= OPT_step | (request->resets ? OPT_reset : 0) | (request->is_loading ? OPT_loading : 0);
    options.step = ++self->step;
    self->may_have_reset = self->may_have_reset || request->resets;
    kept_rows_encode (self->rows, &encoded);
    if (!encoded.failed)
        s_start_request (self, client, OP_OWN,
                         (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&encoded) }, options, now);
    buf_clear (&encoded);
}

static void
s_send_write (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    options_t options = { .given = OPT_px | OPT_instance, .instance = self->instance, .owner = self->token };
    options.given |= (self->token ? OPT_owner : 0) | (self->if_free ? OPT_nx : 0);
    options.time = self->ttl_ms;
    if (self->rows)
        kept_rows_begin_request (self->rows);
    else if (self->has_wanted) {
        s_move (&self->offered, &self->wanted);
        self->has_offered = true;
        self->has_wanted = false;
    }
    self->sent_change = self->last_change;
    bytes_t value = buf_bytes (self->has_offered ? &self->offered : &self->value);
    size_t size = self->rows ? self->rows->request.bytes : value.size;
    bool can_send = size <= S_LARGE_VALUE || self->writer || s_choose_writer (self, client, now);
    if (can_send && self->rows)
        s_start_own (self, client, options, now);
    else if (can_send)
        s_start_request (self, client, OP_KEEP, value_bytes (value), options, now);
    if (self->write.future)
        return;
    if (self->rows)
        kept_rows_take_back (self->rows, ZGRID_TRYAGAIN);
    if (can_send)
        s_handle_failure (self, client, &self->write, ZGRID_NOMEM, S_NO_MEMORY, now);
    else
        self->write.due_at = now + S_SIDE_POLL_MS;
}

//  A write in flight may still return a token, so UNKEEP follows its reply.
static uint64_t
s_advance_close (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    zgrid_future_destroy (&self->renewal.future);
    if (client->awaits_hello && (!client->side || client->side->awaits_hello))
        zgrid_future_destroy (&self->write.future);
    if (!self->write.future && self->token && !self->is_removing) {
        self->is_removing = true;
        s_send_token (self, client, OP_UNKEEP, now);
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

//  Returns when a request next needs attention.
static uint64_t
s_next_turn (const presence_request_t *request, uint64_t now)
{
    return !request->future ? request->due_at : zgrid_future_done (request->future) ? now : TIME_NEVER;
}

static uint64_t
s_advance_renewal (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    //  A write that succeeds renews the entry too, so only a slow one is worth other connections.
    if (s_is_writing_on (self, client))
        self->renewal.due_at = MAX (self->renewal.due_at, self->write.sent_at + self->ttl_ms / 10);
    if (!self->renewal.future && now >= self->renewal.due_at)
        s_send_token (self, client, OP_RENEW, now);
    return s_next_turn (&self->renewal, now);
}

static uint64_t
s_advance_write (presence_steps_t *self, zgrid_client_t *client, uint64_t now)
{
    if (!self->write.future && (now >= self->write.due_at || (self->rows && kept_rows_can_free (self->rows))))
        s_send_write (self, client, now);
    return s_next_turn (&self->write, now);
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
    uint64_t renew_at = self->is_stored ? s_advance_renewal (self, client, now) : TIME_NEVER;
    uint64_t keep_at = s_needs_write (self) ? s_advance_write (self, client, now) : TIME_NEVER;
    int reason = presence_steps_error (self, NULL, 0);
    self->revision += reason != self->reason;
    self->reason = reason;
    uint64_t next = MIN (renew_at, keep_at), check_at = is_up ? self->lapses_at : now + BACKGROUND_CHECK_MS;
    return MIN (next, check_at);
}
