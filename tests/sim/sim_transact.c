//  sim_transact: clients that send each TRANSACT to several members at once, repeat it until it is answered,
//  and repeat it again long afterwards. Only its owner writes a client's keys, so every outcome and every
//  read can be predicted. All clients sometimes write one further key, so that they conflict.
//  In every third schedule the map has min_sync 2, and acknowledged values must have reached a second member.
//  With --shared, more clients start at the same moments, mostly at one member. Each write is fenced and
//  counts itself in a hash that all share, and some fail on purpose.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim.h"
#include "protocol/slot.h"
#include "protocol/status.h"
#include "sim_intents.h"
#include "storage/maps/map.h"
#include "storage/limits/storage_maps.h"

#define S_CLIENTS 3
#define S_SHARED_CLIENTS 10
#define S_SHARED_STEP 50000
#define S_KEYS 3  // Of a client. The last one is its flag, which is stored and deleted in turn
#define S_IDS 64U // Requests of a client
#define S_MAP "attempts"

typedef struct {
    uint64_t id; // The last write that has committed. It is the value of the keys; 0: they are absent
    bool flag;
    uint64_t count; // Of the writes that have committed
} s_state_t;

typedef struct {
    uint32_t index;
    uint8_t session[SESSION_SIZE];
    uint32_t era;
    bool has_session;
    uint64_t id; // Of the present request
    buf_t body;  // The present request; empty once it is answered
    uint64_t resend_at;
    bool reads;
    bool shares, locks; // With --shared, its first request acquires a lock
    bool is_strict;     // All members knew of min_sync 2 when the present request began
    int64_t token;
    s_state_t state, next;    // Before and after the present write
    uint64_t commits[S_KEYS]; // What the partition of each key had committed when the doubt began
    bool in_doubt;            // The session has expired, so a read has to tell which of the two holds
    bool ends_doubt;          // The present read is late enough for that
    uint8_t expected[S_IDS];  // The status of each write, plus 1
    bool done;                // It has read its keys after the faults
} s_client_t;

struct transact_side {
    chance_t chance;
    uint32_t count;
    s_client_t clients[S_SHARED_CLIENTS];
};

static void
s_send (sim_t *sim, uint32_t client, bytes_t body)
{
    event_t *event = event_new (router_on_request, body);
    event->kind = ITEM_CLIENT;
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = SIM_TRANSACT_CLIENT + client, .via = SIM_NOBODY };
    uint32_t slot = chance_below (&sim->transacts->chance, sim->plan.slots);
    if (sim->plan.shared && chance_of (&sim->transacts->chance, 0.7))
        slot = (uint32_t) (sim->now / SIM_SECOND % sim->plan.slots);
    network_send (sim, SIM_NOBODY, slot, event);
}

static void
s_on_late (sim_t *sim, event_t *event)
{
    if (sim->is_working)
        s_send (sim, event->number, event_body (event));
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  min_sync

//  With a floor of two, the intents are on two replicas, and the reply may precede their execution.
static bool
s_is_strict (const view_t *view)
{
    return view && view->floor < 2 && view_min_sync (view, bytes_str (S_MAP)) > 1;
}

static bool
s_is_strict_everywhere (sim_t *sim)
{
    bool is_strict = s_is_strict (check_newest (sim));
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        const process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++)
            is_strict = is_strict && s_is_strict (process->actors[at].view)
                        && s_is_strict (forward_view (process->forward));
    }
    return is_strict;
}

static void
s_declare_min_sync (sim_t *sim)
{
    if (!choose_if (sim->seed, "min_sync", 0.33) || sim->plan.copies < 2 || sim->plan.partial
        || (check_newest (sim) && view_map (check_newest (sim), bytes_str (S_MAP))->min_sync > 1))
        return;
    process_t *via = process_at (sim, chance_below (&sim->transacts->chance, sim->plan.slots));
    bytes_t words[] = { bytes_str ("map"), bytes_str (S_MAP), bytes_str ("min_sync"), bytes_str ("2") };
    if (via && process_is_up (via))
        process_admin (via, words, 4);
}

//  Only committed entries count, because a deposed primary may have executed the same part.
static void
s_check_replicated (sim_t *sim, storage_t *storage, bytes_t key)
{
    map_t *map = map_find (storage, bytes_str (S_MAP));
    for (uint32_t local = 0; map && local < storage->local_partitions; local++) {
        const partition_t *part = &storage->partitions[local];
        store_t *store = part->role == ROLE_PRIMARY ? map_store (map, local) : NULL;
        const entry_t *entry = store ? store_find (store, hash_key (&storage->secret, key), key).entry : NULL;
        if (entry && entry_version (entry) <= part->commit
            && entry_version (entry) > sim->check.replicated[part->id])
            sim_fail (sim, "transact: %.*s is acknowledged with one replica despite min_sync 2",
                      (int) key.size, key.data);
    }
}

static void
s_check_min_sync (sim_t *sim, bytes_t key)
{
    for (uint32_t slot = 0; slot < sim->plan.slots; slot++) {
        process_t *process = process_at (sim, slot);
        for (uint32_t at = 0; process && at < process->actors_count; at++)
            s_check_replicated (sim, process->actors[at].storage, key);
    }
}

//  ------------------------------------------------------------------------------------------------
//  Requests

static bytes_t
s_key (const s_client_t *self, uint32_t at, char text[32])
{
    snprintf (text, 32, "client%" PRIu32 ".%" PRIu32, self->index, at);
    return bytes_str (text);
}

static uint64_t
s_committed (const sim_t *sim, const s_client_t *self, uint32_t at)
{
    char text[32];
    uint32_t partition = slot_partition (slot_of_key (s_key (self, at, text)), sim->plan.partitions);
    return sim->check.base[partition] + sim->check.last[partition];
}

//  An unanswered write may survive in the log of a former primary. If that member takes over again before
//  its successor has committed anything, the write takes effect after reads that did not see it.
static bool
s_has_committed_since_doubt (const sim_t *sim, const s_client_t *self)
{
    for (uint32_t at = 0; at < S_KEYS; at++)
        if (s_committed (sim, self, at) == self->commits[at])
            return false;
    return true;
}

//  Reads the client's field of the shared hash, or increments it.
static void
s_add_count (const s_client_t *self, op_t op, buf_t *tree)
{
    char text[32];
    bytes_t key = bytes_str ("counts");
    buf_t words = BUF_INIT;
    wire_add_array (&words, op == OP_QUERY ? 2 : 3);
    wire_add_text (&words, op == OP_QUERY ? "HGET" : "HINCRBY");
    wire_add_bytes (&words, s_key (self, 0, text));
    if (op == OP_UPDATE)
        wire_add_text (&words, "1");
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    wire_request (tree, 1, op, bytes_str (S_MAP), &key, &value, NULL);
    buf_clear (&words);
}

//  Adds three records, which fail if `status` says so.
static void
s_add_shared (const s_client_t *self, unsigned status, buf_t *tree)
{
    char text[32];
    bytes_t lock = s_key (self, S_KEYS, text),
            total = bytes_str (status == ZGRID_WRONGTYPE ? "counts" : "total");
    value_t token = value_int (self->token + (status == ZGRID_FENCED));
    s_add_count (self, OP_UPDATE, tree);
    wire_request (tree, 1, OP_INCR, bytes_str (S_MAP), &total, NULL, NULL);
    wire_request (tree, 1, OP_HELD, bytes_str (S_MAP), &lock, &token, NULL);
}

static void
s_add_reads (const s_client_t *self, buf_t *tree)
{
    char text[32];
    wire_add_array (tree, 0);
    wire_add_array (tree, (uint32_t) S_KEYS + self->shares);
    for (uint32_t at = 0; at < S_KEYS; at++) {
        bytes_t key = s_key (self, at, text);
        wire_request (tree, at + 1, OP_GET, bytes_str (S_MAP), &key, NULL, NULL);
    }
    if (self->shares)
        s_add_count (self, OP_QUERY, tree);
}

//  The condition that the flag is absent can fail now and hold later, when a duplicate arrives.
static void
s_add_writes (s_client_t *self, chance_t *chance, buf_t *tree)
{
    char text[32], number[24];
    bool conditional = chance_of (chance, self->shares ? 0.2 : 0.5), fails = conditional && self->state.flag;
    s_state_t written = { self->id, chance_of (chance, 0.5), self->state.count + 1 };
    snprintf (number, sizeof number, "%" PRIu64, self->id);
    value_t value = value_bytes (bytes_str (number));
    wire_add_array (tree, conditional);
    if (conditional)
        intent_add_condition (tree, bytes_str (S_MAP), s_key (self, S_KEYS - 1, text), 0);
    uint32_t count = S_KEYS + chance_of (chance, 0.2);
    unsigned status = fails ? ZGRID_MISMATCH : ZGRID_OK;
    wire_add_array (tree, count + (self->shares ? 3 : 0));
    if (self->shares && !fails && chance_of (chance, 0.1))
        status = chance_of (chance, 0.5) ? ZGRID_FENCED : ZGRID_WRONGTYPE;
    if (self->shares)
        s_add_shared (self, status, tree);
    for (uint32_t at = 0; at < count; at++) {
        bytes_t key = at < S_KEYS ? s_key (self, at, text) : bytes_str ("shared");
        bool deletes = at == S_KEYS - 1 && !written.flag;
        wire_request (tree, at + 1, deletes ? OP_DEL : OP_PUT, bytes_str (S_MAP), &key,
                      deletes ? NULL : &value, NULL);
    }
    self->next = status != ZGRID_OK ? self->state : written;
    self->expected[self->id] = (uint8_t) (1 + status);
}

static bool
s_renew_session (sim_t *sim, s_client_t *self)
{
    const process_t *process = process_at (sim, chance_below (&sim->transacts->chance, sim->plan.slots));
    uint8_t random[SESSION_RANDOM];
    if (process && process->view && (!self->has_session || process->view->era > self->era)) {
        sim_session_random (sim, random);
        session_make (process->view->cluster, process->view->era, random, self->session);
        self->era = process->view->era;
        self->has_session = true;
    }
    return self->has_session;
}

static void
s_begin (sim_t *sim, s_client_t *self)
{
    chance_t *chance = &sim->transacts->chance;
    buf_t tree = BUF_INIT;
    s_declare_min_sync (sim);
    self->is_strict = s_is_strict_everywhere (sim);
    self->id++;
    self->ends_doubt = self->in_doubt && s_has_committed_since_doubt (sim, self);
    self->reads = !sim->is_working || self->in_doubt || chance_of (chance, self->shares ? 0.15 : 0.4);
    self->locks = self->shares && !self->reads && self->id == 1;
    self->shares = self->shares && (self->locks || self->token);
    wire_add_array (&tree, 2);
    if (self->reads)
        s_add_reads (self, &tree);
    else if (!self->locks)
        s_add_writes (self, chance, &tree);
    options_t options = { .given = OPT_session | OPT_ack,
                          .session = value_bytes (bytes_of (self->session, SESSION_SIZE)),
                          .ack = chance_of (chance, 0.3) ? self->id : 0 };
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) };
    wire_begin (&self->body);
    if (self->locks) {
        char text[32];
        bytes_t lock = s_key (self, S_KEYS, text);
        options.given |= OPT_px;
        options.px = LOCK_LEASE_MAX;
        wire_request (&self->body, self->id, OP_TRYLOCK, bytes_str (S_MAP), &lock, NULL, &options);
    } else
        wire_request (&self->body, self->id, OP_TRANSACT, bytes_of (NULL, 0), NULL, &value, &options);
    buf_clear (&tree);
    self->done = !sim->is_working;
    self->resend_at = sim->now;
    if (self->reads)
        return;
    if (chance_of (chance, 0.3))
        s_send (sim, self->index, buf_bytes (&self->body));
    event_t *late = event_new (s_on_late, buf_bytes (&self->body));
    late->number = self->index;
    sim_at (sim, sim->now + chance_between (chance, 1000, 2 * SIM_SECOND), late);
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    s_client_t *self = &sim->transacts->clients[event->number];
    bool rests = self->done || (sim->is_working && self->id == S_IDS - 2);
    if (!self->body.size && !rests && s_renew_session (sim, self))
        s_begin (sim, self);
    if (self->body.size && sim->now >= self->resend_at) {
        s_send (sim, self->index, buf_bytes (&self->body));
        self->resend_at = sim->now + chance_between (&sim->transacts->chance, 100000, 1500000);
    }
    uint64_t next = sim->now + chance_between (&sim->transacts->chance, 1000, 100000);
    sim_at (sim, sim->plan.shared ? (next / S_SHARED_STEP + 1) * S_SHARED_STEP : next, event);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static bool
s_shows (const reply_t *outcome, s_state_t state)
{
    mp_reader_t reader = mp_of (outcome->value.bytes);
    uint32_t count;
    reply_t reply;
    char number[24];
    snprintf (number, sizeof number, "%" PRIu64, state.id);
    bool same = mp_array (&reader, &count) && count >= S_KEYS;
    for (uint32_t at = 0; same && at < S_KEYS; at++) {
        bool exists = at < S_KEYS - 1 ? state.id != 0 : state.flag;
        same = wire_next_reply (&reader, &reply) == WIRE_RECORD
               && (exists ? bytes_equal (reply.value.bytes, bytes_str (number)) && reply.status == ZGRID_OK
                          : reply.status == ZGRID_NOTFOUND);
    }
    if (!same || count == S_KEYS)
        return same;
    snprintf (number, sizeof number, "%" PRIu64, state.count);
    return wire_next_reply (&reader, &reply) == WIRE_RECORD
           && (state.count ? bytes_is (reply.value.bytes, number) : reply.value.kind == VALUE_NIL);
}

static void
s_on_read (sim_t *sim, s_client_t *self, const reply_t *reply)
{
    bool took_effect = self->in_doubt && s_shows (reply, self->next);
    if (took_effect)
        self->state = self->next;
    if (!s_shows (reply, self->state))
        sim_fail (sim, "transact: client %" PRIu32 " does not read what its request %" PRIu64 " wrote",
                  self->index, self->state.id);
    self->in_doubt = self->in_doubt && !took_effect && !self->ends_doubt;
    buf_reset (&self->body);
}

static bool
s_is_temporary (unsigned status)
{
    return status == ZGRID_MAYBE || status == ZGRID_TIMEOUT || status == ZGRID_UNAVAILABLE
           || status == ZGRID_BUSY || status == ZGRID_TRYAGAIN;
}

static void
s_on_written (sim_t *sim, s_client_t *self, const reply_t *reply, bool present)
{
    if (reply->status == ZGRID_SESSION_EXPIRED || (reply->status == ZGRID_STALE_REQUEST && !present)) {
        for (uint32_t at = 0; present && at < S_KEYS; at++)
            self->commits[at] = s_committed (sim, self, at);
        self->in_doubt = self->in_doubt || present;
        self->has_session = self->has_session && !present;
    } else if (reply->status + 1 != self->expected[reply->id])
        sim_fail (sim, "transact: request %" PRIu64 " of client %" PRIu32 " got %s", reply->id, self->index,
                  status_name ((int) reply->status));
    else if (present) {
        char text[32];
        for (uint32_t at = 0;
             self->is_strict && s_is_strict (check_newest (sim)) && reply->status == ZGRID_OK && at < S_KEYS;
             at++)
            s_check_min_sync (sim, s_key (self, at, text));
        self->state = self->next;
        sim->totals.transacts++;
    } else
        sim->totals.transacts_repeated++;
    if (present)
        buf_reset (&self->body);
}

void
transact_side_on_reply (sim_t *sim, event_t *event)
{
    s_client_t *self = &sim->transacts->clients[event->number - SIM_TRANSACT_CLIENT];
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    if (wire_open (event_body (event), &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD
        && !s_is_temporary (reply.status)) {
        bool present = reply.id == self->id && self->body.size;
        TRACE (sim, "transact: client %" PRIu32 " request %" PRIu64 " -> %s", self->index, reply.id,
               status_name ((int) reply.status));
        if (self->expected[reply.id])
            s_on_written (sim, self, &reply, present);
        else if (present && self->locks) {
            self->token = reply.status == ZGRID_OK ? reply.value.integer : 0;
            buf_reset (&self->body);
        } else if (present)
            s_on_read (sim, self, &reply);
    }
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  Start and end

void
transact_side_start (sim_t *sim)
{
    if (!sim->plan.transacts)
        return;
    transact_side_t *self = sim->transacts = calloc (1, sizeof *self);
    assert (self);
    self->chance = chance_named (sim->seed, "stream transact");
    self->count = sim->plan.shared ? S_SHARED_CLIENTS : S_CLIENTS;
    for (uint32_t index = 0; index < self->count; index++) {
        self->clients[index].shares = sim->plan.shared;
        event_t *event = event_new (s_on_step, bytes_of (NULL, 0));
        event->number = self->clients[index].index = index;
        sim_at (sim, sim->now + chance_between (&self->chance, 200000, 900000), event);
    }
}

void
transact_side_destroy (sim_t *sim)
{
    for (uint32_t index = 0; sim->transacts && index < sim->transacts->count; index++)
        buf_clear (&sim->transacts->clients[index].body);
    free (sim->transacts);
    sim->transacts = NULL;
}

bool
transact_side_settled (sim_t *sim, char *why, size_t size)
{
    for (uint32_t index = 0; sim->transacts && index < sim->transacts->count; index++) {
        const s_client_t *client = &sim->transacts->clients[index];
        if (!client->done || client->body.size) {
            snprintf (why, size, "client %" PRIu32 " waits for a TRANSACT", index);
            return false;
        }
    }
    return true;
}
