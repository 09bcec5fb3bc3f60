//  op_sequence: SEQUENCE, which orders the messages of a commit after those of earlier commits on a key
//  (replication 24).
//  SPDX-License-Identifier: MPL-2.0
#include "storage/commit/write_set.h"
#include "operations.h"

bool
call_log_change (op_context_t *call, const change_t *change)
{
    const request_t *request = call->request;
    const request_t logged = { .id = request->id, .op = request->op, .map = change->map, .key = change->key };
    call->request = &logged;
    bool is_logged = call_open (call, change->kind, change->value, bytes_of (NULL, 0), 0);
    call->request = request;
    if (is_logged)
        call->partition->sequence = call->group_version = call_next_version (call);
    return is_logged;
}

void
op_sequence (op_context_t *call)
{
    storage_t *storage = call->storage;
    const request_t *request = call->request;
    publication_id_t found[LAST_PUBLICATIONS_WAYS];
    if (!call->grouped || request->value.kind != VALUE_BYTES || request->value.bytes.size != sizeof *found) {
        call_malformed (call, "SEQUENCE is internal; publish with the Redis protocol");
        return;
    }
    const uint64_t hash = hash_mix (hash_bytes (request->map)) ^ hash_bytes (request->key);
    const change_t change = { .kind = CHANGE_PUBLICATION,
                              .map = bytes_str (""),
                              .key = bytes_of (&hash, sizeof hash),
                              .value = request->value.bytes };
    //  The log only carries the order through a failover, which is no reason to refuse a commit.
    if (!call_is_halted (call) && !call_log_change (call, &change))
        return;
    uint32_t count = last_publications_find (&storage->publications, hash, call->moment.now, found);
    write_set_record_change (storage, call->partition, &change, call->partition->sequence, call->moment.now);
    call->keeps_result = true;
    call_answer (call, ZGRID_OK, value_bytes (bytes_of (found, count * sizeof *found)), 0);
}
