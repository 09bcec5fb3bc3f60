//  rehearsal_storage: executes records on the copies, and notes the nodes that they lack.
//  SPDX-License-Identifier: MPL-2.0
#include <zgrid_error.h>

#include "data/collections/collection.h"
#include "router/pubsub/audience.h"
#include "redis/node/gateway_context.h"
#include "redis/connection/redis_request.h"
#include "rehearsal_impl.h"
#include "protocol/slot.h"

#define S_CLAIM_STEP (512U << 10) // A run may build this much without claiming working memory

//  PUBLISH waits until the script's changes are made.
static void
s_publish (void *arg, const request_t *request, buf_t *out)
{
    rehearsal_t *self = arg;
    if (!audience_answer (gateway_config (self->gateway)->audience, request, out))
        return;
    buf_add (self->caller.messages, request->raw.data, request->raw.size);
    self->published += request->raw.size;
}

//  A collection may have been renamed since it was copied, so it is found by the ID in the node's key.
static read_key_t *
s_owner_of (const rehearsal_t *self, bytes_t node_key)
{
    uint32_t position = key_index_find (&self->owners, slot_of_key (node_key),
                                        bytes_of (node_key.data + PAGES_TAG_SIZE, PAGES_ID_SIZE));
    return position == KEY_INDEX_NONE ? NULL : &self->script->keys->keys[position];
}

bool
rehearsal_add_owner (rehearsal_t *self, const read_key_t *key)
{
    if (!key->nodes || !key->is_collection || !head_may_have_nodes (buf_bytes (&key->value)))
        return true;
    return key_index_add (&self->owners, slot_of_key (buf_bytes (&key->name)),
                          bytes_of (key->value.data + HEAD_ID, PAGES_ID_SIZE),
                          (uint32_t) (key - self->script->keys->keys));
}

node_answer_t
rehearsal_read_node (void *arg, bytes_t map, bytes_t node_key, bytes_t *value)
{
    rehearsal_t *self = arg;
    (void) map;
    read_key_t *key = s_owner_of (self, node_key);
    uint64_t number = pages_load6 (node_key.data + PAGES_TAG_SIZE + PAGES_ID_SIZE);
    node_answer_t answer = key ? node_cache_find (key->nodes, number, value) : NODE_ABSENT;
    if (answer == NODE_UNKNOWN && !self->lacking) {
        self->lacking = key;
        self->lacked = number;
    }
    return answer;
}

bool
rehearsal_count_change (void *arg, bytes_t key, uint64_t bytes, uint64_t limit)
{
    rehearsal_t *self = arg;
    const rehearsal_script_t *script = self->script;
    if (!self->counts_changes)
        return true;
    self->built += bytes;
    if (self->built > self->claimed + S_CLAIM_STEP && !self->lacks_memory) {
        self->claimed = self->built;
        self->lacks_memory = !script->claim (script->arg, self->built);
    }
    commit_size_add_change (self->commit_size, key, bytes, limit);
    self->cost += bytes;
    return !self->lacks_memory;
}

//  Asks for the node that a body has lacked. PACK and records other than QUERY and UPDATE read all nodes.
static void
s_want_node (rehearsal_t *self, bytes_t body)
{
    bytes_t command = { NULL, 0 };
    read_key_t *key = self->lacking;
    mp_reader_t reader;
    request_t request;
    bool found = false;
    for ((void) wire_open (body, &reader); !found && wire_next_request (&reader, &request) == WIRE_RECORD;)
        if (op_has_trait (request.op, TRAIT_COLLECTION)
            && collection_command_of (request.value) != &collection_commands[COLLECTION_PACK]) {
            command = request.value.bytes;
            found = bytes_equal (request.key, buf_bytes (&key->name));
        }
    if (node_cache_want (key->nodes, buf_bytes (&key->value), self->lacked, command))
        self->lacks_enough = true;
    key->known = false;
    self->node_misses++;
    self->lacking = NULL;
}

void
rehearsal_execute (rehearsal_t *self, bytes_t body, buf_t *replies, size_t room)
{
    request_batch_t batch = {
        .moment = self->script->moment, .body_size = body.size, .node = s_publish, .node_arg = self
    };
    buf_reset (replies);
    wire_begin (replies);
    if (!wire_open (body, &batch.reader))
        return;
    if (storage_batch (self->storage, &batch, replies, room))
        storage_refuse (self->storage, &batch, replies, ZGRID_TOOBIG,
                        "the command reads more than gateway.script_bytes allows");
    if (self->lacking)
        s_want_node (self, body);
}

bool
rehearsal_execute_one (rehearsal_t *self, const grid_request_t *record, buf_t *replies, reply_t *reply)
{
    mp_reader_t reader;
    buf_reset (&self->request);
    wire_begin (&self->request);
    wire_request (&self->request, 1, record->op, record->map, &record->key, &record->value, record->options);
    if (self->request.failed)
        return false;
    rehearsal_execute (self, buf_bytes (&self->request), replies, SIZE_MAX);
    return wire_open (buf_bytes (replies), &reader) && wire_next_reply (&reader, reply) == WIRE_RECORD;
}
