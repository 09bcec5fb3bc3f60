//  sim_collection: clients that share a few collections and queues. Every write is applied to a model when
//  its log entry is committed, which is its linearization point, and must be answered with the model's result
//  however often it is retried. A read must show a state that the model had while the read was in progress.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "protocol/companion_name.h"
#include "data/partition/log_entry.h"
#include "data/backup_files/snapshot_chunk.h"
#include "sim.h"
#include "sim_collection_model.h"
#include "protocol/slot.h"
#include "protocol/status.h"

#define S_CLIENTS 5
#define S_REQUESTS 200 // Of all clients, during the faults
#define S_STEPS_MAX 5  // Of an EXEC
#define S_LEASE_KEY_SIZE (PAGES_TAG_SIZE + sizeof (uint64_t))
#define S_RECORDED_MAX 128 // TAKE repeats a larger element only while its lease lasts

typedef struct {
    step_t steps[S_STEPS_MAX];
    uint32_t count; // More than one step makes an EXEC
    uint8_t session[SESSION_SIZE];
    bool committed;
    bool may_forget; // A retry of this TAKE may find that the lease has ended
    uint64_t result;
} s_request_t;

typedef struct {
    uint8_t session[SESSION_SIZE];
    uint32_t era;
    bool has_session;
    uint64_t id; // Of the open request; 0: none
    buf_t body;
    buf_t results; // Those that the open read may return
    uint64_t resend_at;
    step_t taken;         // Its last TAKE, if `kind` says so
    uint32_t final_reads; // After the faults
} s_client_t;

//  A change of the model, from which its state at the time of a backup can be rebuilt.
typedef struct {
    uint32_t partition;
    uint64_t seq;
    step_t step;
} s_change_t;

struct collection_side {
    chance_t chance;
    collection_model_t *model;
    collection_model_t *restored; // What the backup has; NULL in the first cluster
    buf_t changes;
    s_client_t clients[S_CLIENTS];
    s_request_t requests[1 + S_REQUESTS + S_CLIENTS * MODEL_KEYS]; // By ID
    uint64_t last_id;
    uint32_t next_element;
    uint32_t large_key; // Grows until it has inner nodes; MODEL_KEYS: none
    uint32_t fills;     // How often it has been filled
    uint64_t last_seqs[MODEL_KEYS];
    bool has_lost_order[MODEL_KEYS];
};

static uint32_t
s_partition (const sim_t *sim, uint32_t key)
{
    return slot_partition (slot_of_key (model_key_name (key)), sim->plan.partitions);
}

//  The model knows nothing of a partition that has lost writes in a permitted way.
static bool
s_is_judged (const sim_t *sim, uint32_t key)
{
    return !sim->check.cut[s_partition (sim, key)] && !sim->collections->has_lost_order[key];
}

static bool
s_is_read (const s_request_t *request)
{
    return request->count == 1 && (request->steps->kind == STEP_LENGTH || request->steps->kind == STEP_READ);
}

//  ------------------------------------------------------------------------------------------------
//  Choosing requests

static void
s_choose_elements (sim_t *sim, step_t *step)
{
    collection_side_t *self = sim->collections;
    chance_t *chance = &self->chance;
    bool is_blob = chance_of (chance, 0.3);
    step->count = 1 + chance_below (chance, is_blob ? 4 : 10);
    step->size = (uint32_t) (is_blob ? chance_between (chance, 500, 900) : chance_between (chance, 8, 400));
    if (step->key == self->large_key && self->fills < 2 && self->model->keys[step->key].count < 100) {
        self->fills++;
        step->count = 620;
        step->size = 500;
    } else if (sim->plan.large_collections && step->key == 0 && chance_of (chance, 0.03)) {
        step->count = 1;
        step->size = SESSION_RESULT_MAX + 1000;
    }
    if (model_key_type (step->key) == COLLECTION_STREAM)
        step->count = 1;
    step->first = self->next_element;
    self->next_element += step->count;
}

static step_t
s_choose_step (sim_t *sim, uint32_t key, step_kind_t kind)
{
    chance_t *chance = &sim->collections->chance;
    const model_key_t *held = &sim->collections->model->keys[key];
    collection_type_t type = model_key_type (key);
    //  Leased jobs expire with their queue, but no log entry shows when, so the model could not follow.
    if (kind == STEP_EXPIRE && key == 0)
        kind = STEP_DELETE;
    step_t step = { .kind = kind, .key = key, .back = chance_of (chance, 0.5) };
    step.ttl = (uint32_t) chance_between (chance, 20, 1500);
    step.ends_at = sim->now + step.ttl * 980 - 4000; // Clocks drift by 1 %, and count whole milliseconds
    if (kind == STEP_ADD)
        s_choose_elements (sim, &step);
    else if (kind == STEP_POP || kind == STEP_TRIM) {
        bool is_range = kind == STEP_TRIM || type == COLLECTION_STREAM;
        step.first = chance_below (chance, held->count / 2 + 1);
        step.count = 1 + chance_below (chance, is_range ? held->count + 5 : 4);
        if (type == COLLECTION_HASH && held->count)
            step.first = held->elements[step.first].label;
    } else if (kind == STEP_DESTROY) {
        step.partition = s_partition (sim, key);
        for (uint32_t other = 0; other < MODEL_KEYS; other++)
            step.keys |= (uint32_t) (s_partition (sim, other) == step.partition) << other;
    }
    return step;
}

static step_kind_t
s_choose_kind (chance_t *chance, bool is_exec)
{
    uint32_t draw = chance_below (chance, 100);
    return draw < 55                                         ? STEP_ADD
           : draw < 70                                       ? STEP_POP
           : draw < 77                                       ? STEP_TRIM
           : draw < 83                                       ? STEP_LENGTH
           : draw < 93                                       ? (is_exec ? STEP_POP : STEP_READ)
           : draw < 96                                       ? STEP_EXPIRE
           : draw < 99 || is_exec || chance_of (chance, 0.5) ? STEP_DELETE
                                                             : STEP_DESTROY;
}

static void
s_choose (sim_t *sim, s_client_t *client, s_request_t *request)
{
    collection_side_t *self = sim->collections;
    chance_t *chance = &self->chance;
    uint32_t key = chance_below (chance, MODEL_KEYS);
    if (chance_of (chance, 0.3))
        key = self->large_key < MODEL_KEYS ? self->large_key : 0;
    bool is_queue = key == 0 || model_key_type (key) == COLLECTION_ZSET;
    request->count = 1;
    if (!sim->is_working)
        request->steps[0] = s_choose_step (sim, client->final_reads++, STEP_READ);
    else if (client->taken.kind == STEP_TAKE && chance_of (chance, 0.4)) {
        request->steps[0] = s_choose_step (sim, client->taken.key, STEP_ACK + chance_below (chance, 3));
        request->steps[0].receipt = client->taken.receipt;
        if (request->steps[0].kind != STEP_EXTEND)
            client->taken.kind = STEP_ACK;
    } else if (is_queue && chance_of (chance, 0.3))
        request->steps[0] = s_choose_step (sim, key, STEP_TAKE);
    else {
        request->count = chance_of (chance, 0.3) ? 2 + chance_below (chance, S_STEPS_MAX - 1) : 1;
        for (uint32_t at = 0; at < request->count; at++)
            request->steps[at] = s_choose_step (sim, key, s_choose_kind (chance, request->count > 1));
    }
}

//  ------------------------------------------------------------------------------------------------
//  Sending

static void
s_encode (const s_request_t *request, uint64_t id, buf_t *body)
{
    const options_t options = { .given = OPT_session | OPT_ack,
                                .session = value_bytes (bytes_of (request->session, SESSION_SIZE)),
                                .ack = id };
    bytes_t key = model_key_name (request->steps->key);
    buf_t tree = BUF_INIT;
    buf_reset (body);
    wire_begin (body);
    if (request->count == 1) {
        step_encode (request->steps, id, options, body);
        return;
    }
    wire_add_array (&tree, 2);
    wire_add_array (&tree, 0);
    wire_add_array (&tree, request->count);
    for (uint32_t at = 0; at < request->count; at++)
        step_encode (&request->steps[at], at + 1, (options_t) { .given = 0 }, &tree);
    wire_request (body, id, OP_EXEC, bytes_str (MODEL_MAP), &key,
                  &(value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&tree) }, &options);
    buf_clear (&tree);
}

static void
s_allow_present_state (collection_side_t *self, s_client_t *client)
{
    uint64_t result = model_apply (self->model, self->requests[client->id].steps);
    buf_add (&client->results, &result, sizeof result);
}

static bool
s_renew_session (sim_t *sim, s_client_t *client)
{
    const process_t *process = process_at (sim, chance_below (&sim->collections->chance, sim->plan.slots));
    uint8_t random[SESSION_RANDOM];
    if (process && process->view && (!client->has_session || process->view->era > client->era)) {
        sim_session_random (sim, random);
        session_make (process->view->cluster, process->view->era, random, client->session);
        client->era = process->view->era;
        client->has_session = true;
    }
    return client->has_session;
}

static void
s_begin (sim_t *sim, s_client_t *client)
{
    collection_side_t *self = sim->collections;
    s_request_t *request = &self->requests[client->id = ++self->last_id];
    s_choose (sim, client, request);
    memcpy (request->session, client->session, SESSION_SIZE);
    s_encode (request, client->id, &client->body);
    client->resend_at = sim->now;
    buf_reset (&client->results);
    if (s_is_read (request))
        s_allow_present_state (self, client);
    for (const step_t *step = request->steps; step < request->steps + request->count; step++)
        TRACE (sim, "collections: request %" PRIu64 ": step %d on %s, %" PRIu32 " from %" PRIu32, client->id,
               step->kind, (const char *) model_key_name (step->key).data, step->count, step->first);
}

static void
s_send (sim_t *sim, uint32_t index)
{
    collection_side_t *self = sim->collections;
    event_t *event = event_new (router_on_request, buf_bytes (&self->clients[index].body));
    event->kind = ITEM_CLIENT;
    event->process = SIM_NOBODY;
    event->port = SIM_ROUTER_PORT;
    event->route = (route_t) { .client = SIM_COLLECTION_CLIENT + index, .via = SIM_NOBODY };
    network_send (sim, SIM_NOBODY, chance_below (&self->chance, sim->plan.slots), event);
    self->clients[index].resend_at = sim->now + chance_between (&self->chance, 50000, 400000);
}

static void
s_on_step (sim_t *sim, event_t *event)
{
    collection_side_t *self = sim->collections;
    s_client_t *client = &self->clients[event->number];
    bool has_work = sim->is_working ? self->last_id < S_REQUESTS : client->final_reads < MODEL_KEYS;
    if (!client->id && has_work && s_renew_session (sim, client))
        s_begin (sim, client);
    if (client->id && sim->now >= client->resend_at)
        s_send (sim, event->number);
    if (client->id && chance_of (&self->chance, 0.02))
        collection_check_nodes (sim, s_partition (sim, self->requests[client->id].steps->key));
    sim_at (sim, sim->now + chance_between (&self->chance, 1000, 60000), event);
}

//  ------------------------------------------------------------------------------------------------
//  The log

static uint64_t
s_apply (sim_t *sim, s_change_t change)
{
    collection_side_t *self = sim->collections;
    //  Returned jobs keep their order only within 2^48 log numbers, and `wraps` can skip that many.
    uint32_t key = change.step.key;
    if (change.seq > self->last_seqs[key] + (UINT64_C (1) << 47) && model_has_taken_jobs (self->model, key))
        self->has_lost_order[key] = true;
    self->last_seqs[key] = change.seq;
    uint64_t result = model_apply (self->model, &change.step);
    buf_add (&self->changes, &change, sizeof change);
    return result;
}

//  Sets the key and the receipt of a step to those of the lease that a log entry changes. False: there is
//  none.
static bool
s_read_lease (log_entry_t entry, step_t *step)
{
    companion_name_t name;
    change_t change;
    while (log_entry_next (&entry, &change)) {
        if (!bytes_equal (change.map, companion_name (bytes_str (MODEL_MAP), &name))
            || change.key.size != S_LEASE_KEY_SIZE)
            continue;
        step->receipt = bytes_load8 (change.key.data + PAGES_TAG_SIZE);
        for (step->key = 0; step->key < MODEL_KEYS; step->key++)
            if (slot_of_key (model_key_name (step->key)) == slot_of_key (change.key))
                return true;
        abort ();
    }
    return false;
}

static void
s_commit_request (sim_t *sim, s_change_t change, const log_entry_t *entry)
{
    collection_side_t *self = sim->collections;
    s_request_t *request = &self->requests[entry->request.id];
    if (request->committed && s_is_judged (sim, request->steps->key))
        sim_fail (sim, "collections: request %" PRIu64 " was executed twice", entry->request.id);
    TRACE (sim, "collections: request %" PRIu64 " is committed", entry->request.id);
    request->committed = true;
    if (request->steps->kind == STEP_TAKE)
        s_read_lease (*entry, request->steps);
    for (uint32_t at = 0; at < request->count; at++) {
        change.step = request->steps[at];
        request->result = hash_mix (request->result) + s_apply (sim, change);
    }
    const model_lease_t *lease = model_find_lease (self->model, request->steps);
    request->may_forget = request->steps->kind == STEP_TAKE && lease && lease->element.size > S_RECORDED_MAX;
}

static void
s_commit_lease_end (sim_t *sim, s_change_t change)
{
    const model_lease_t *lease = model_find_lease (sim->collections->model, &change.step);
    if ((!lease || sim->now < lease->take.ends_at) && s_is_judged (sim, change.step.key))
        sim_fail (sim, "collections: the lease %" PRIx64 " ends %s", change.step.receipt,
                  lease ? "early" : "twice");
    change.step.kind = STEP_RELEASE;
    s_apply (sim, change);
    sim->totals.leases_ended++;
}

//  Without a request, a primary may only end leases, free garbage, and remove keys that have expired.
static void
s_commit_sweep (sim_t *sim, s_change_t change, log_entry_t entry)
{
    const collection_model_t *model = sim->collections->model;
    change_t first;
    if (s_read_lease (entry, &change.step)) {
        s_commit_lease_end (sim, change);
        return;
    }
    if (!log_entry_next (&entry, &first))
        return;
    sim->totals.garbage_steps += is_companion (first.map);
    for (uint32_t key = 0; key < MODEL_KEYS; key++) {
        if (!bytes_is (first.map, MODEL_MAP) || !bytes_equal (first.key, model_key_name (key)))
            continue;
        if ((!model->keys[key].expires || sim->now < model->keys[key].ends_at) && s_is_judged (sim, key))
            sim_fail (sim, "collections: %s expires early", (const char *) model_key_name (key).data);
        change.step = (step_t) { .kind = STEP_DELETE, .key = key };
        s_apply (sim, change);
        sim->totals.collections_expired++;
    }
}

//  A repeated RESTORE brings back a key that has expired since its first attempt.
static void
s_commit_restore (collection_side_t *self, bytes_t chunk)
{
    const uint8_t *at = chunk.data, *end = chunk.data + chunk.size;
    snapshot_chunk_map_t map = { .entries = 0 };
    snapshot_chunk_entry_t entry;
    for (snapshot_chunk_item_t item; (item = snapshot_chunk_next (&at, end, &map, &entry));)
        for (uint32_t key = 0; item == SNAPSHOT_CHUNK_IS_ENTRY && key < MODEL_KEYS; key++)
            if (bytes_is (map.name, MODEL_MAP) && bytes_equal (entry.key, model_key_name (key)))
                self->model->keys[key] = self->restored->keys[key];
}

void
collection_side_committed (sim_t *sim, uint32_t partition, uint64_t seq, bytes_t entry)
{
    collection_side_t *self = sim->collections;
    const s_change_t change = { .partition = partition, .seq = seq };
    log_entry_t decoded;
    if (!self || !log_entry_open (entry, &decoded))
        return;
    size_t before = self->changes.size;
    log_entry_t changes = decoded;
    change_t first;
    if (log_entry_next (&changes, &first) && first.kind == CHANGE_RESTORE)
        s_commit_restore (self, first.value);
    else if (!decoded.has_session)
        s_commit_sweep (sim, change, decoded);
    else if (decoded.request.id <= self->last_id
             && memcmp (decoded.request.session, self->requests[decoded.request.id].session, SESSION_SIZE)
                    == 0)
        s_commit_request (sim, change, &decoded);
    for (s_client_t *client = self->clients; client < self->clients + S_CLIENTS; client++)
        if (self->changes.size != before && client->id && s_is_read (&self->requests[client->id]))
            s_allow_present_state (self, client);
}

//  ------------------------------------------------------------------------------------------------
//  Replies

static uint64_t
s_result_of (const s_request_t *request, const reply_t *reply)
{
    mp_reader_t reader = mp_of (reply->value.bytes);
    uint64_t result = 0;
    uint32_t count;
    reply_t part;
    if (request->count == 1)
        return hash_mix (0) + step_digest (request->steps, reply);
    if (reply->status != ZGRID_OK || reply->value.kind != VALUE_TREE || !mp_array (&reader, &count))
        return 0;
    for (uint32_t at = 0; at < request->count && wire_next_reply (&reader, &part) == WIRE_RECORD; at++)
        result = hash_mix (result) + step_digest (&request->steps[at], &part);
    return result;
}

static bool
s_is_right (const sim_t *sim, const s_client_t *client, const reply_t *reply)
{
    const s_request_t *request = &sim->collections->requests[client->id];
    if (!s_is_read (request))
        return request->committed
               && (s_result_of (request, reply) == request->result
                   || (request->may_forget && reply->status == ZGRID_NOTFOUND
                       && (sim->now >= request->steps->ends_at
                           || !model_find_lease (sim->collections->model, request->steps))));
    uint64_t result = step_digest (request->steps, reply);
    for (size_t at = 0; at < client->results.size; at += sizeof result)
        if (bytes_load8 (client->results.data + at) == result)
            return true;
    return false;
}

static void
s_on_reply (sim_t *sim, s_client_t *client, const reply_t *reply)
{
    collection_side_t *self = sim->collections;
    const s_request_t *request = &self->requests[client->id];
    unsigned status = reply->status;
    char text[WIRE_ERROR_MAX];
    if (status == ZGRID_MAYBE || status == ZGRID_TIMEOUT || status == ZGRID_UNAVAILABLE
        || status == ZGRID_BUSY || status == ZGRID_TRYAGAIN)
        return;
    if (status == ZGRID_SESSION_EXPIRED)
        client->has_session = false;
    else if (!s_is_right (sim, client, reply) && s_is_judged (sim, request->steps->key)) {
        wire_reply_text (reply, text);
        sim_fail (sim, "collections: request %" PRIu64 " (step %d on %s) has a wrong result: %s %s",
                  client->id, request->steps->kind, (const char *) model_key_name (request->steps->key).data,
                  status_name ((int) status), text);
    } else if (!s_is_read (request) && chance_of (&self->chance, 0.1)) { // As if the reply were lost
        sim->totals.collection_retries++;
        return;
    }
    if (status == ZGRID_OK && request->steps->kind == STEP_TAKE)
        client->taken = request->steps[0];
    sim->totals.collection_requests++;
    client->id = 0;
}

void
collection_side_on_reply (sim_t *sim, event_t *event)
{
    s_client_t *client = &sim->collections->clients[event->number - SIM_COLLECTION_CLIENT];
    mp_reader_t reader;
    reply_t reply;
    network_arrived (sim, event);
    if (wire_open (event_body (event), &reader) && wire_next_reply (&reader, &reply) == WIRE_RECORD
        && reply.id == client->id)
        s_on_reply (sim, client, &reply);
    event_free (event);
}

//  ------------------------------------------------------------------------------------------------
//  Start and end

void
collection_side_start (sim_t *sim, collection_model_t *restored)
{
    if (!sim->plan.collections)
        return;
    collection_side_t *self = sim->collections = calloc (1, sizeof *self);
    assert (self);
    self->model = calloc (1, sizeof *self->model);
    assert (self->model);
    if (restored)
        *self->model = *restored;
    self->restored = restored;
    self->chance = chance_named (sim->seed, "stream collections");
    self->next_element = restored ? 1000000 : 1;
    self->large_key = sim->plan.large_collections ? 1 + chance_below (&self->chance, 3) : MODEL_KEYS;
}

void
collection_side_begin (sim_t *sim)
{
    for (uint32_t index = 0; sim->collections && index < S_CLIENTS; index++) {
        event_t *event = event_new (s_on_step, bytes_of (NULL, 0));
        event->number = index;
        sim_at (sim, sim->now + chance_between (&sim->collections->chance, 100000, 500000), event);
    }
}

collection_model_t *
collection_side_save (const sim_t *sim, const uint64_t upto[SIM_PARTITIONS_MAX])
{
    if (!sim->collections)
        return NULL;
    const buf_t *changes = &sim->collections->changes;
    collection_model_t *model = calloc (1, sizeof *model);
    s_change_t change;
    assert (model);
    for (size_t at = 0; at < changes->size; at += sizeof change) {
        memcpy (&change, changes->data + at, sizeof change);
        change.step.ends_at = 0; // The next cluster has another clock
        if (change.seq <= upto[change.partition])
            model_apply (model, &change.step);
    }
    //  A backup omits a key that expires while it is being read.
    for (uint32_t key = 0; key < MODEL_KEYS; key++)
        if (model->keys[key].expires && !backup_side_has (sim, MODEL_MAP, model_key_name (key)))
            model_apply (model, &(step_t) { .kind = STEP_DELETE, .key = key });
    return model;
}

void
collection_side_destroy (sim_t *sim)
{
    collection_side_t *self = sim->collections;
    if (!self)
        return;
    for (uint32_t index = 0; index < S_CLIENTS; index++) {
        buf_clear (&self->clients[index].body);
        buf_clear (&self->clients[index].results);
    }
    buf_clear (&self->changes);
    free (self->model);
    free (self->restored);
    free (self);
    sim->collections = NULL;
}

bool
collection_side_settled (sim_t *sim, char *why, size_t size)
{
    const collection_side_t *self = sim->collections;
    for (uint32_t index = 0; self && index < S_CLIENTS; index++)
        if (self->clients[index].id || self->clients[index].final_reads < MODEL_KEYS) {
            snprintf (why, size, "client %" PRIu32 " waits for a collection", index);
            return false;
        }
    for (uint32_t at = 0; self && at < self->model->leases_count; at++)
        if (s_is_judged (sim, self->model->leases[at].take.key)) {
            snprintf (why, size, "the lease %" PRIx64 " does not end", self->model->leases[at].take.receipt);
            return false;
        }
    for (uint32_t partition = 0; self && partition < sim->plan.partitions; partition++) {
        uint64_t unused = collection_check_nodes (sim, partition);
        if (unused) {
            snprintf (why, size, "p%" PRIu32 " has %" PRIu64 " nodes that belong to no collection", partition,
                      unused);
            return false;
        }
    }
    return true;
}
