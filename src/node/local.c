//  local: executes requests of the host's threads and of the gateway on a node's own entries, without a
//  message to an actor. Reads need no lock; changes borrow the sleeping actor's state (actor_borrow).
//  SPDX-License-Identifier: MPL-2.0
#include <stdatomic.h>
#include <zgrid_error.h>

#include "actors/storage/storage_actor.h"
#include "base/mem.h"
#include "base/tsan_annotate.h"
#include "node_impl.h"
#include "protocol/slot.h"

#define S_RUN_RECORDS 64    // Limit for a body that is executed here
#define S_RUN_BYTES 32768   // The same
#define S_EXEC_BYTES 262144 // The limit for a transaction, which may consist of many joined scripts
#define S_CLIENTS_END_MS 1000

struct local {
    const zgrid_node_t *node;
    _Atomic unsigned *clients; // The node's count, if this belongs to a client
    uint64_t most;             // Records of a body that is executed here; 0: none is
    storage_reader_t *reader;
    uint32_t partitions;
};

local_t *
local_new (zgrid_node_t *node)
{
    local_t *self = mem_alloc_zero (1, sizeof (local_t));
    if (!self)
        return NULL;
    self->node = node;
    uint64_t most = settings_uint (node->settings, SETTING_limits_batch_records);
    if (settings_bool (node->settings, SETTING_storage_borrow))
        self->most = most < S_RUN_RECORDS ? most : S_RUN_RECORDS;
    self->partitions = node->partitions;
    return self;
}

bool
local_attach (local_t *self)
{
    const zgrid_node_t *node = self->node;
    self->reader = storage_reader_new (node->storages, node->actors, node->partitions, node->epochs,
                                       actor_boot);
    return self->reader != NULL;
}

local_t *
local_open (zgrid_node_t *node)
{
    local_t *self = local_new (node);
    if (self && !local_attach (self))
        local_close (&self);
    if (self) {
        self->clients = &node->local_clients;
        ++*self->clients;
    }
    return self;
}

void
local_orphan_clients (zgrid_node_t *node)
{
    //  A signal makes zactor_destroy return while a client actor is still ending.
    for (int waited_ms = 0; node->local_clients && waited_ms < S_CLIENTS_END_MS; waited_ms += 10)
        zclock_sleep (10);
    node->has_orphans = node->local_clients > 0;
}

static inline void
s_assert_node_exists (const local_t *self)
{
    if (!self->clients || !atomic_load_explicit (&self->node->has_orphans, memory_order_relaxed))
        return;
    (void) fputs ("zgrid: assertion failed: a node was destroyed before its client; "
                  "destroy clients and their actors first\n",
                  stderr);
    abort ();
}

void
local_close (local_t **self_p)
{
    local_t *self = *self_p;
    if (!self)
        return;
    s_assert_node_exists (self);
    storage_reader_destroy (&self->reader);
    //  The host may next tell zgrid_node_actor to free the node, through an uninstrumented pipe
    tsan_publish (self->node->reload);
    if (self->clients)
        --*self->clients;
    mem_free (self);
    *self_p = NULL;
}

void
local_limit_reads (local_t *self, size_t size_max)
{
    storage_reader_set_limit (self->reader, size_max);
}

void
local_read (local_t *self, bytes_t map, const bytes_t *keys, size_t count, buf_t *copy,
            local_entry_t *entries)
{
    s_assert_node_exists (self);
    if (count == 1)
        storage_reader_get (self->reader, map, keys, copy, entries);
    else
        storage_reader_get_many (self->reader, map, keys, count, copy, entries);
}

//  ------------------------------------------------------------------------------------------------
//  Requests

//  True for operations that neither wait nor copy large values.
static bool
s_is_small (const request_t *request)
{
    return !request->faulty && request->has_key && op_info (request->op)->routing == ROUTING_KEY
           && request->value.kind != VALUE_ATTACHED
           && !op_has_trait (request->op, TRAIT_LOCK | TRAIT_COPIES | TRAIT_ARCHIVE | TRAIT_WAITS);
}

//  How many records it stands for.
static uint64_t
s_size_of (const request_t *request)
{
    uint32_t parts, conditions, records = 0;
    if (request->op != OP_EXEC || request->value.kind != VALUE_TREE)
        return 1;
    mp_reader_t reader = mp_of (request->value.bytes);
    if (!mp_array (&reader, &parts) || !mp_array (&reader, &conditions))
        return 1;
    for (uint32_t at = 0; at < conditions; at++)
        if (!mp_skip (&reader))
            return 1;
    return 1 + (mp_array (&reader, &records) ? records : 0);
}

//  Only GET returns attachments, and only in a message. True also if a value of another option contains this
//  text, which does no harm.
static bool
s_wants_attachment (bytes_t options)
{
    static const char s_name[] = "attach";
    return options.size > sizeof s_name && memmem (options.data, options.size, s_name, sizeof s_name - 1);
}

static uint32_t
s_owner (const local_t *self, bytes_t key)
{
    return slot_partition (slot_of_key (key), self->partitions) % self->node->actors;
}

static actor_t *
s_actor_of (const local_t *self, bytes_t key)
{
    return self->node->storage_actors[s_owner (self, key)];
}

bool
local_run (local_t *self, bytes_t body, buf_t *reply)
{
    s_assert_node_exists (self);
    mp_reader_t records;
    if (!self->most || body.size > S_RUN_BYTES || !wire_open (body, &records))
        return false;
    mp_reader_t reader = records;
    request_t request;
    wire_step_t step;
    bytes_t with = { NULL, 0 }; // Options for all requests that follow
    actor_t *actor = NULL;
    uint64_t count = 0;
    while ((step = wire_next_request (&reader, &request)) == WIRE_RECORD) {
        if (request.op == OP_WITH) {
            with = request.options;
            continue;
        }
        count += s_size_of (&request);
        if (count > self->most || !s_is_small (&request)
            || (request.op == OP_GET && (s_wants_attachment (request.options) || s_wants_attachment (with))))
            return false;
        actor_t *owner = s_actor_of (self, request.key);
        if (actor && owner != actor)
            return false;
        actor = owner;
    }
    return step == WIRE_END && storage_actor_run (actor, body, &records, reply);
}

bool
local_call (local_t *self, const request_t *request, const options_t *options, buf_t *reply)
{
    s_assert_node_exists (self);
    if (!self->most || request->key.size + request->value.bytes.size > S_RUN_BYTES || !s_is_small (request)
        || request->op == OP_EXEC)
        return false;
    return storage_actor_call (s_actor_of (self, request->key), request, options, reply);
}

//  ------------------------------------------------------------------------------------------------
//  EXEC on keys of several partitions

static void
s_prefer_lower_actor (const local_t *self, bytes_t map, bytes_t key, request_t *exec)
{
    if (exec->has_key && s_owner (self, key) >= s_owner (self, exec->key))
        return;
    exec->map = map;
    exec->key = key;
    exec->has_key = true;
}

//  Addresses the EXEC to the lowest of its actors, which may wait for all the others. Returns false if it has
//  a record that must not be executed on this thread.
static bool
s_address (const local_t *self, request_t *exec)
{
    mp_reader_t reader = mp_of (exec->value.bytes);
    uint32_t parts, conditions, records, fields;
    request_t item;
    if (!mp_array (&reader, &parts) || !mp_array (&reader, &conditions))
        return false;
    while (conditions--) {
        if (!mp_array (&reader, &fields) || !mp_bytes (&reader, &item.map) || !mp_bytes (&reader, &item.key)
            || !mp_skip (&reader))
            return false;
        s_prefer_lower_actor (self, item.map, item.key, exec);
    }
    if (!mp_array (&reader, &records))
        return false;
    while (records--) {
        if (wire_next_request (&reader, &item) != WIRE_RECORD || !s_is_small (&item))
            return false;
        s_prefer_lower_actor (self, item.map, item.key, exec);
    }
    return exec->has_key;
}

bool
local_exec (local_t *self, bytes_t value, buf_t *reply)
{
    request_t exec = { .id = 1, .op = OP_EXEC, .value = { .kind = VALUE_TREE, .bytes = value } };
    mp_reader_t reader;
    reply_t outcome;
    buf_reset (reply);
    if (!self->most || value.size > S_EXEC_BYTES || !s_address (self, &exec)
        || !storage_actor_call (s_actor_of (self, exec.key), &exec, NULL, reply))
        return false;
    //  If the reply was lost for lack of memory, the transaction must not be executed again.
    if (!wire_open (buf_bytes (reply), &reader) || wire_next_reply (&reader, &outcome) != WIRE_RECORD
        || (outcome.status != ZGRID_TRYAGAIN && outcome.status != ZGRID_BUSY))
        return true;
    buf_reset (reply);
    return false;
}
