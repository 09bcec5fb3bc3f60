//  op_probe: what PROBE adds to the replies of its records, so that a router can tell when their keys last
//  changed (router/transactions/quiet_reads.h). Otherwise a PROBE is an EXEC that only reads.
//  SPDX-License-Identifier: MPL-2.0
#include "operations.h"

//  A missing key keeps this version until it is stored, so removals of other keys do not disturb it.
static uint64_t
s_version (op_context_t *call, const request_t *request)
{
    call_turn_to (call, request);
    if (call->place.entry)
        return entry_version (call->place.entry);
    return missing_keys_watch (&call->storage->missing_keys, call_missing_id (call),
                               call->partition->removed);
}

//  What will be committed when the reply leaves, since that waits for everything that the probe has seen.
static uint64_t
s_committed (const op_context_t *call)
{
    if (!call->storage->cluster.waits)
        return call->before;
    return call->saw > call->partition->commit ? call->saw : call->partition->commit;
}

bool
probe_add_versions (op_context_t *call, const exec_item_t *items, uint32_t conditions, uint32_t records,
                    buf_t *replies)
{
    const request_t *asked = call->request;
    uint32_t count = records;
    for (uint32_t at = 0; at < conditions; at++)
        count += items[at].version == 0;
    wire_add_array (replies, 2 + count);
    wire_add_uint (replies, call->partition->epoch);
    wire_add_uint (replies, s_committed (call));
    for (uint32_t at = 0; at < conditions + records; at++)
        if (at >= conditions || items[at].version == 0)
            wire_add_uint (replies, s_version (call, &items[at].request));
    call->request = asked;
    return !replies->failed || call_refuse_no_memory (call);
}
