//  observer: reads and follows the entry in which the leader of an election publishes "TOKEN IDENTITY".
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/text/args.h"
#include "watch_impl.h"

struct zgrid_observer {
    zgrid_client_t *client;
    char *map, *name;
    zgrid_watch_t *watch;
    const zgrid_change_t *changes; // The rest of the current batch
    size_t count;
    bool known;    // The current watch has shown whether there is a leader
    bool reported; // The program has been told `token`
    uint64_t token;
    uint64_t identity_hash; // A server without persistence may reuse a token after a restart
    background_t work;
    zgrid_observer_fn *on_ready;
    void *arg;
};

//  Returns a token of 0 if the value was not written by an election.
static zgrid_leader_t
s_parse (zgrid_bytes_t value)
{
    const char *text = value.data, *space = value.size ? memchr (text, ' ', value.size) : NULL;
    size_t digits = space ? (size_t) (space - text) : 0;
    int64_t token;
    if (!space || !word_int (bytes_of (text, digits), &token) || token <= 0)
        return (zgrid_leader_t) { 0, zgrid_str ("") };
    return (zgrid_leader_t) { (uint64_t) token, { space + 1, value.size - digits - 1 } };
}

int
zgrid_election_leader (zgrid_client_t *client, const char *map, const char *name, zgrid_leader_t *leader)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t entry;
    options.fresh = true;
    map = map ? map : ELECTION_MAP;
    int status = zgrid_client_get (client, map, zgrid_str (name), &options, &entry);
    *leader = s_parse (status == ZGRID_OK ? entry.value : zgrid_str (""));
    if (status == ZGRID_OK && !leader->token)
        return client_fail (client, ZGRID_WRONGTYPE, "GET", bytes_str (map),
                            "the entry was not written by an election");
    return status;
}

static zgrid_watch_options_t
s_watch_options (const zgrid_observer_t *self)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.key = zgrid_str (self->name);
    options.snapshot = true;
    options.heartbeat_ms = WATCH_FOLLOW_MS;
    return options;
}

static int
s_new (zgrid_observer_t **self_p, zgrid_client_t *client, const char *map, const char *name, bool waits)
{
    zgrid_observer_t *self = mem_alloc_zero (1, sizeof *self);
    int status = ZGRID_OK;
    if (self) {
        self->client = client;
        self->map = mem_text (map ? map : ELECTION_MAP);
        self->name = mem_text (name ? name : "");
    }
    if (self && self->map && self->name) {
        zgrid_watch_options_t options = s_watch_options (self);
        if (waits)
            status = zgrid_watch_new (&self->watch, client, self->map, &options);
        else
            self->watch = zgrid_watch_start (client, self->map, &options);
    }
    if (self && self->watch) {
        background_init (&self->work, client, "observer of", self->map, bytes_str (self->name));
        if (waits)
            background_succeed (&self->work);
        watch_run_in_background (self->watch, &self->work);
    } else {
        status = status ? status : client_fail (client, ZGRID_NOMEM, "CHANGES", bytes_str (map), NULL);
        zgrid_observer_destroy (&self);
    }
    *self_p = self;
    return status;
}

int
zgrid_observer_new (zgrid_observer_t **self_p, zgrid_client_t *client, const char *map, const char *name)
{
    return s_new (self_p, client, map, name, true);
}

int
zgrid_observer_start (zgrid_observer_t **self_p, zgrid_client_t *client, const char *map, const char *name)
{
    return s_new (self_p, client, map, name, false);
}

void
zgrid_observer_destroy (zgrid_observer_t **self_p)
{
    zgrid_observer_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    zgrid_watch_destroy (&self->watch);
    mem_free (self->map);
    mem_free (self->name);
    mem_free (self);
}

static void
s_on_ready (zgrid_watch_t *watch, void *arg)
{
    zgrid_observer_t *self = arg;
    if (watch == self->watch && self->on_ready)
        self->on_ready (self, self->arg);
}

//  Only the current leader matters, so a new snapshot can replace the history that is gone.
static int
s_reopen (zgrid_observer_t *self)
{
    zgrid_watch_options_t options = s_watch_options (self);
    zgrid_watch_t *watch = zgrid_watch_start (self->client, self->map, &options);
    if (!watch)
        return client_fail (self->client, ZGRID_NOMEM, "CHANGES", bytes_str (self->map), NULL);
    watch_run_in_background (watch, &self->work);
    zgrid_watch_on_ready (watch, s_on_ready, self);
    zgrid_watch_destroy (&self->watch);
    self->watch = watch;
    self->known = false;
    return ZGRID_OK;
}

//  Returns true if this is news to the program.
static bool
s_note (zgrid_observer_t *self, zgrid_bytes_t value, zgrid_leader_t *leader)
{
    *leader = s_parse (value);
    uint64_t hash = hash_bytes (request_bytes (leader->identity));
    bool changed = !self->reported || leader->token != self->token || hash != self->identity_hash;
    self->identity_hash = hash;
    self->known = self->reported = true;
    self->token = leader->token;
    return changed;
}

int
zgrid_observer_next (zgrid_observer_t *self, zgrid_leader_t *leader, int timeout_ms)
{
    uint64_t until = wait_deadline (timeout_ms);
    int status = ZGRID_OK;
    while (status == ZGRID_OK) {
        while (self->count) {
            self->count--;
            if (s_note (self, self->changes++->value, leader))
                return ZGRID_OK;
        }
        if (!self->known && !zgrid_watch_behind (self->watch) && s_note (self, zgrid_str (""), leader))
            return ZGRID_OK;
        uint64_t now = wait_clock ();
        int left_ms = until > now ? (int) MIN (until - now, BACKGROUND_CHECK_MS) : 0;
        status = zgrid_watch_next_batch (self->watch, &self->changes, &self->count, left_ms);
        if (zgrid_cursor_expired (status))
            status = s_reopen (self);
        else if (status == ZGRID_TIMEOUT) {
            observer_check (self);
            if (background_wait_status (&self->work))
                status = client_fail (self->client, self->work.error, "CHANGES", bytes_str (self->map),
                                      self->work.why);
            else if (!self->client->inside && !wait_is_over (self->client, until))
                status = ZGRID_OK;
        }
    }
    return status;
}

int
zgrid_observer_stale_reason (const zgrid_observer_t *self, char *why, size_t size)
{
    return background_reason (&self->work, watch_is_stale (self->watch), why, size);
}

void
zgrid_observer_on_ready (zgrid_observer_t *self, zgrid_observer_fn *fn, void *arg)
{
    self->on_ready = fn;
    self->arg = arg;
    zgrid_watch_on_ready (self->watch, s_on_ready, self);
}

zgrid_client_t *
observer_client (const zgrid_observer_t *self)
{
    return self->client;
}

void
observer_check (zgrid_observer_t *self)
{
    background_check (&self->work, self->client, watch_is_stale (self->watch));
}

bool
observer_has_started (const zgrid_observer_t *self)
{
    return self->work.has_succeeded;
}

bool
observer_has_failed (const zgrid_observer_t *self, int status)
{
    return status != ZGRID_OK && status != ZGRID_TIMEOUT && status != background_wait_status (&self->work);
}
