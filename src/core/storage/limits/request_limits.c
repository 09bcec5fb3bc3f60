//  request_limits: see request_limits.h.
//  SPDX-License-Identifier: MPL-2.0
#include "request_limits.h"

#include "data/collections/collection.h"
#include "data/partition/intent.h"
#include "protocol/op_options.h"
#include "protocol/slot.h"
#include "storage_maps.h"

//  RENAME and COPY name their source here. Their target is checked as if it were stored by PUT.
static bool
s_may_create_key (const request_t *request)
{
    if (request->op != OP_UPDATE)
        return op_has_trait (request->op, TRAIT_STORES | TRAIT_ACQUIRES);
    const collection_command_t *command = collection_command_of (request->value);
    return !command || command->access & ACCESS_ADDS;
}

static bool
s_exists (storage_t *storage, const request_t *request)
{
    const storage_config_t *config = &storage->config;
    uint32_t partition = slot_partition (slot_of_key (request->key), config->partitions);
    const map_t *map = partition % config->actors == config->index ? map_find (storage, request->map) : NULL;
    store_t *store = map ? map_store (map, partition / config->actors) : NULL;
    return store && store_find (store, hash_key (&storage->secret, request->key), request->key).entry;
}

//  A transaction may have been prepared at an earlier primary, which had higher limits.
static bool
s_continues_transaction (const op_context_t *call, const request_t *request)
{
    return call->decided || bytes_equal (request->map, intent_map ());
}

//  A sandbox knows of an accepted value only while it holds a copy of one (rehearsal_begin).
static bool
s_moves_oversize (const op_context_t *call)
{
    return call->moves_oversize || (call->storage->sandbox.read_node && call->storage->largest_accepted);
}

//  Such a command stores none of its arguments, and must also work if the element is already gone.
static bool
s_only_removes (const request_t *request)
{
    const collection_command_t *command = request->op == OP_UPDATE ? collection_command_of (request->value)
                                                                   : NULL;
    return command && command->access == ACCESS_REMOVES;
}

bool
request_limits_excuse_key (const op_context_t *call, const request_t *request)
{
    return request->key.size <= KEY_CEILING
           && (!s_may_create_key (request) || s_continues_transaction (call, request)
               || s_exists (call->storage, request));
}

bool
request_limits_excuse_value (const op_context_t *call, uint64_t size)
{
    const request_t *request = call->request;
    bool is_stored = op_has_trait (request->op, TRAIT_COPIES)
                     || (request->op == OP_UPDATE && !s_may_create_key (request));
    return s_only_removes (request)
           || (size <= accepted_value_max (call->storage)
               && (is_stored || s_moves_oversize (call) || s_continues_transaction (call, request)));
}

//  A transaction in several slices can exceed every single value.
uint64_t
request_limits_changes_max (const op_context_t *call)
{
    return call->decided || s_moves_oversize (call) ? VALUE_CEILING : accepted_value_max (call->storage);
}
