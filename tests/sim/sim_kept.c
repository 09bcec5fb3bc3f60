//  sim_kept: see sim_kept.h.
//  SPDX-License-Identifier: MPL-2.0
#include "sim_kept.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "protocol/feature.h"
#include "storage/maps/map.h"
#include "protocol/status.h"

#define S_KEYS 6
#define S_MAP "services"
#define S_TTL_MAX 4000
#define S_GRACE_MS 500         // An entry may stay this long after its TTL
#define S_STRAGGLER_US 3500000 // As in sim_network.c
#define S_SLACK_MS 200         // For the removal to reach the backups

typedef enum {
    S_KEEP,    // A new owner takes the key
    S_RESTORE, // The owner puts its lapsed entry back
    S_RENEW,
    S_UNKEEP,
    S_FORMER_RENEW, // The replaced owner does not know yet
    S_FORMER_UNKEEP
} s_action_t;

//  The successive owners of one key. They share a session and send one request at a time, so each reply
//  has an exact meaning.
typedef struct {
    uint32_t index, generation;
    uint8_t session[SESSION_SIZE];
    bool has_session, is_waiting, has_lapsed;
    s_action_t action;
    uint64_t id, timer;
    uint64_t ttl;                // Milliseconds
    uint64_t called;             // When the request was first sent
    int64_t owner, former;       // Tokens, or 0
    uint64_t held_until;         // The owner's entry must not lapse before this time
    uint64_t former_known_until; // The former owner must get REPLACED until this time
} s_key_t;

struct kept_side {
    s_key_t keys[S_KEYS];
    uint64_t ended_at;     // Since when nothing has renewed an entry, or 0 while the owners live
    uint64_t view_version; // At that time
};

static event_fn s_on_timer;

static void
s_set_timer (sim_t *sim, s_key_t *self, uint64_t delay)
{
    event_t *event = event_new (s_on_timer, bytes_of (NULL, 0));
    event->number = self->index;
    event->a = ++self->timer;
    sim_at (sim, sim->now + delay, event);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static void
s_send (sim_t *sim, s_key_t *self)
{
    static const op_t s_ops[] = {
        [S_KEEP] = OP_KEEP,     [S_RESTORE] = OP_KEEP,       [S_RENEW] = OP_RENEW,
        [S_UNKEEP] = OP_UNKEEP, [S_FORMER_RENEW] = OP_RENEW, [S_FORMER_UNKEEP] = OP_UNKEEP
    };
    char name[32];
    (void) snprintf (name, sizeof name, "worker%" PRIu32 "/%" PRIu32, self->index, self->generation);
    const bytes_t key = bytes_str (name);
    value_t value = value_int (self->action >= S_FORMER_RENEW ? self->former : self->owner);
    options_t options = { .given = OPT_session | OPT_ack,
                          .session = value_bytes (bytes_of (self->session, SESSION_SIZE)),
                          .ack = self->id,
                          .time = self->ttl,
                          .owner = (uint64_t) self->owner };
    if (s_ops[self->action] == OP_KEEP) {
        value = value_bytes (key);
        options.given |= OPT_px | (self->action == S_RESTORE ? OPT_owner : 0);
    }
    buf_t body = BUF_INIT;
    wire_begin (&body);
    wire_request (&body, self->id, s_ops[self->action], bytes_str (S_MAP), &key, &value, &options);
    event_t *event = event_new (router_on_request, buf_bytes (&body));
    buf_clear (&body);
    event->kind = ITEM_CLIENT;
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = SIM_KEPT_CLIENT, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, chance_below (&sim->chance.kept, sim->plan.slots), event);
    s_set_timer (sim, self, chance_between (&sim->chance.kept, 100000, 300000));
}

//  The outcome of the last request on the old key may be unknown, so a new session also takes a new key.
static void
s_start_session (sim_t *sim, s_key_t *self, const view_t *view)
{
    uint8_t random[SESSION_RANDOM];
    sim_session_random (sim, random);
    session_make (view->cluster, view->era, random, self->session);
    self->has_session = true;
    self->generation++;
    self->owner = self->former = 0;
}

static s_action_t
s_choose (sim_t *sim, const s_key_t *self)
{
    uint32_t choice = chance_below (&sim->chance.kept, 100);
    if (self->former && choice < 25)
        return choice < 15 ? S_FORMER_RENEW : S_FORMER_UNKEEP;
    if (!self->owner)
        return S_KEEP;
    if (self->has_lapsed)
        return S_RESTORE;
    //  The first keys stay with one owner, so that their entries grow much older than their TTL.
    if (self->index < S_KEYS / 2 || choice < 70)
        return S_RENEW;
    return choice < 85 ? S_KEEP : S_UNKEEP;
}

static void
s_on_timer (sim_t *sim, event_t *event)
{
    s_key_t *self = &sim->kept->keys[event->number];
    bool is_current = event->a == self->timer && !sim->kept->ended_at;
    const view_t *view = check_newest (sim);
    event_free (event);
    if (!is_current)
        return;
    if (!view) {
        s_set_timer (sim, self, 100000);
        return;
    }
    if (!self->is_waiting) {
        if (!self->has_session)
            s_start_session (sim, self, view);
        self->action = s_choose (sim, self);
        self->id += S_KEYS; // The remainder tells which key a reply is for
        self->called = sim->now;
        self->is_waiting = true;
    }
    s_send (sim, self);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

//  The earliest end of a TTL that the present request has started. The members' clocks may run fast.
static uint64_t
s_ttl_end (const s_key_t *self)
{
    return self->called + self->ttl * 900;
}

static bool
s_is_allowed (const sim_t *sim, const s_key_t *self, unsigned status)
{
    if (self->action >= S_FORMER_RENEW)
        return status == ZGRID_REPLACED || (status == ZGRID_NOTFOUND && sim->now >= self->former_known_until);
    return status == ZGRID_OK
           || (status == ZGRID_NOTFOUND && self->action >= S_RENEW && sim->now >= self->held_until);
}

static void
s_apply (sim_t *sim, s_key_t *self, const reply_t *reply)
{
    if (self->action >= S_FORMER_RENEW) {
        sim->totals.kept_replaced += reply->status == ZGRID_REPLACED;
        return;
    }
    if (self->action == S_KEEP && self->owner) {
        self->former = self->owner;
        self->former_known_until = sim->now < self->held_until ? s_ttl_end (self) : 0;
    }
    if (self->action <= S_RESTORE)
        self->owner = reply->value.integer;
    else if (self->action == S_UNKEEP)
        self->owner = 0;
    self->has_lapsed = reply->status == ZGRID_NOTFOUND;
    self->held_until = s_ttl_end (self);
    sim->totals.kept_lapses += self->has_lapsed;
    sim->totals.kept_renewals += self->action == S_RENEW && !self->has_lapsed;
}

static void
s_take_reply (sim_t *sim, s_key_t *self, const reply_t *reply)
{
    unsigned status = reply->status;
    if (!self->is_waiting || reply->id != self->id || status == ZGRID_MOVED || status == ZGRID_TRYAGAIN
        || status == ZGRID_BUSY || status == ZGRID_UNAVAILABLE || status == ZGRID_TIMEOUT
        || status == ZGRID_MAYBE)
        return;
    TRACE (sim, "kept key %" PRIu32 ": action %d gets %s", self->index, self->action,
           status_name ((int) status));
    self->is_waiting = false;
    if (status == ZGRID_SESSION_EXPIRED)
        self->has_session = false;
    else if (s_is_allowed (sim, self, status))
        s_apply (sim, self, reply);
    else
        sim_fail (sim, "kept key %" PRIu32 ": action %d gets %s, but the entry is held until %" PRIu64,
                  self->index, self->action, status_name ((int) status), self->held_until);
    bool falls_silent = self->index >= S_KEYS / 2 && chance_of (&sim->chance.kept, 0.05);
    s_set_timer (sim, self,
                 falls_silent ? self->ttl * 1500 : chance_between (&sim->chance.kept, 1000, 400000));
}

void
kept_side_on_reply (sim_t *sim, event_t *event)
{
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    if (sim->kept->ended_at) // A delayed request may have renewed an entry after its owner died
        sim->kept->ended_at = sim->now;
    bool opened = wire_open (event_body (event), &reader);
    while (opened && wire_next_reply (&reader, &reply) == WIRE_RECORD)
        s_take_reply (sim, &sim->kept->keys[reply.id % S_KEYS], &reply);
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  The schedule

void
kept_side_plan (plan_t *plan)
{
    plan->kept = true;
    plan->quiet = 12 * SIM_SECOND;
}

void
kept_side_start (sim_t *sim)
{
    if (!sim->plan.kept)
        return;
    sim->kept = calloc (1, sizeof *sim->kept);
    assert (sim->kept);
    for (uint32_t index = 0; index < S_KEYS; index++) {
        s_key_t *self = &sim->kept->keys[index];
        self->id = self->index = index;
        self->ttl = chance_between (&sim->chance.kept, 500, S_TTL_MAX);
        s_set_timer (sim, self, 100000);
    }
}

//  Counts the entries and records of all replicas.
static uint64_t
s_count_remains (sim_t *sim)
{
    const view_t *view = check_newest (sim);
    uint64_t count = 0;
    for (uint32_t partition = 0; partition < view->partitions; partition++)
        for (unsigned at = 0; at < view->parts[partition].reps_count; at++) {
            const process_t *process = process_of (sim, view->parts[partition].reps[at]);
            storage_t *storage = process->actors[partition % process->actors_count].storage;
            uint32_t local = partition / process->actors_count;
            const map_t *map = map_find (storage, bytes_str (S_MAP));
            const store_t *store = map ? map_store (map, local) : NULL;
            count += store ? store_entries (store) : 0;
            //  The records of these ingredients are in the same table.
            if (!(sim->plan.ingredients & (WITH (owned) | WITH (followers) | WITH (checks))))
                count += storage->partitions[local].locks.lapses.count;
        }
    return count;
}

void
kept_side_stop (sim_t *sim)
{
    if (sim->kept && !sim->kept->ended_at)
        sim->kept->ended_at = sim->now;
}

bool
kept_side_settled (sim_t *sim, char *why, size_t size)
{
    struct kept_side *self = sim->kept;
    if (!self)
        return true;
    uint64_t version = check_newest (sim)->version, remains = s_count_remains (sim);
    //  A new view may bring a new primary, which grants a whole TTL again.
    if (!self->ended_at || version != self->view_version) {
        self->ended_at = sim->now;
        self->view_version = version;
    }
    uint64_t ttl = 0;
    for (uint32_t index = 0; index < S_KEYS; index++)
        ttl = self->keys[index].ttl > ttl ? self->keys[index].ttl : ttl;
    //  A renewal that was delayed during the faults may arrive afterward, and its reply may be lost.
    uint64_t since = MAX (sim->plan.quiet, sim->faults_ended_at) + S_STRAGGLER_US;
    since = self->ended_at > since ? self->ended_at : since;
    if (remains && sim->now > since + (ttl + S_GRACE_MS + S_SLACK_MS) * 1000)
        sim_fail (sim, "%" PRIu64 " kept entries or records have outlived their owners", remains);
    if (remains)
        (void) snprintf (why, size, "kept entries have not lapsed yet");
    return remains == 0;
}
