//  op_copy: RENAME and COPY: one entry under two keys of a partition, in one or two maps.
//  SPDX-License-Identifier: MPL-2.0
#include "storage/writes/collection_call.h"
#include "storage/limits/storage_maps.h"
#include "storage/maps/cache_exemption.h"
#include "storage/writes/entry_ttl.h"
#include "storage/commit/intents.h"
#include "storage/commit/write_set.h"
#include "storage/gate/gate.h"
#include "storage/queues/hidden_jobs.h"
#include "storage/queues/job_schedule.h"
#include "protocol/slot.h"
#include "operations.h"

//  Checks the record of the new key. False: replied.
static bool
s_new_name (op_context_t *call, request_t *renamed)
{
    *renamed = *call->request;
    if (!call_value (call, &renamed->key))
        return false;
    if (call->options.given & OPT_into)
        renamed->map = call->options.into;
    request_t put = *renamed;
    put.op = OP_PUT;
    return exec_check_place (call, &put);
}

static bool
s_is_taken (op_context_t *call)
{
    bool taken = call->place.entry != NULL;
    uint64_t saw = taken ? entry_version (call->place.entry) : call->partition->removed;
    call->saw = saw > call->saw ? saw : call->saw;
    if (taken && call_has_idle_timer (call))
        call_restart_idle_timer (call);
    return taken;
}

//  The nodes of a collection belong to its map and slot, so only a rename within those can take them along.
static bool
s_needs_packing (const op_context_t *call, const request_t *renamed)
{
    const request_t *source = call->request;
    return draft_has_nodes (call->place.entry)
           && (source->op == OP_COPY || !bytes_equal (source->map, renamed->map)
               || slot_of_key (source->key) != slot_of_key (renamed->key));
}

#define S_SMALL_BYTES (256u << 10)

//  A sandbox may lack the nodes that would have to be sampled, and loses nothing by working in pieces.
static bool
s_is_small (const op_context_t *call)
{
    return !call->storage->sandbox.read_node
           && draft_measure_size (call->storage, call->partition, call->request->map, call->place.entry)
                  <= S_SMALL_BYTES;
}

//  Copies the value at the call's place into storage_t.scratch. False: replied.
static bool
s_read (op_context_t *call, bool packs)
{
    buf_t *scratch = &call->storage->scratch;
    collection_op_t pack = { .command = &collection_commands[COLLECTION_PACK] };
    bytes_t value = entry_value (call->place.entry);
    if (packs && !call_run_command (call, &pack))
        return false;
    if (packs) {
        mp_reader_t result = mp_of (buf_bytes (pack.reply));
        (void) mp_bytes (&result, &value);
    }
    buf_reset (scratch);
    buf_add (scratch, value.data, value.size);
    return !scratch->failed || call_refuse_no_memory (call);
}

static bool
s_write (op_context_t *call, collection_type_t type, bool packs, uint64_t deadline, uint64_t *version_p)
{
    bytes_t value = buf_bytes (&call->storage->scratch);
    collection_op_t unpack = { .command = &collection_commands[COLLECTION_UNPACK],
                               .args = &value,
                               .count = 1 };
    if (type == COLLECTION_NONE)
        return call_store (call, value, bytes_of (NULL, 0), deadline, false, version_p);
    if (!call_has_collections (call))
        return false;
    if (packs)
        return call_run_command (call, &unpack) && call_commit_command (call, &unpack, deadline, version_p);
    return call_put (call, &(call_value_t) { value, .type = type }, deadline, version_p);
}

//  Stores what s_read has copied under the new key. *version_p: of all changes.
static bool
s_copy (op_context_t *call, const request_t *source, const request_t *renamed, bool packs,
        uint64_t *version_p)
{
    call_turn_to (call, source);
    if (!call->place.entry) { // It was evicted to make room
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return false;
    }
    collection_type_t type = entry_is_collection (call->place.entry) ? call_type (call) : COLLECTION_NONE;
    //  A pending TTL stands for the default of the source's map, so it cannot stay pending in another one.
    uint64_t deadline = bytes_equal (source->map, renamed->map) ? entry_deadline (call->place.entry)
                                                                : call_final_deadline (call);
    call_turn_to (call, renamed);
    if (packs && entry_is_owned_table (call->place.entry)) { // UNPACK would have to reuse the table's ID
        if (!call_remove (call, NULL))
            return false;
        call_turn_to (call, renamed);
    }
    return s_write (call, type, packs, deadline, version_p);
}

static bool
s_remove_source (op_context_t *call, const request_t *source, bool packs)
{
    call_turn_to (call, source);
    return source->op == OP_COPY || (packs ? call_remove (call, NULL) : call_erase (call, NULL, NULL));
}

static bool
s_move_schedule (op_context_t *call, request_t source, request_t renamed)
{
    buf_t from = BUF_INIT, to = BUF_INIT;
    uint64_t version;
    const request_t *queue = call->request;
    bool good = queue_key_with (source.key, QUEUE_SCHEDULE, &from)
                && queue_key_with (renamed.key, QUEUE_SCHEDULE, &to) && !from.failed && !to.failed;
    source.key = buf_bytes (&from);
    renamed.key = buf_bytes (&to);
    if (good) {
        call_turn_to (call, &source);
        bool packs = s_needs_packing (call, &renamed);
        good = s_read (call, packs) && s_copy (call, &source, &renamed, packs, &version)
               && s_remove_source (call, &source, packs);
    } else
        call_refuse_no_memory (call);
    call_turn_to (call, queue);
    buf_clear (&from);
    buf_clear (&to);
    return good;
}

//  With the option nx, the destination keeps its leased and delayed jobs.
static bool
s_discard_replaced (op_context_t *call, const request_t *source, const request_t *renamed)
{
    if (call->options.given & OPT_nx)
        return true;
    bool is_own_schedule = bytes_equal (queue_key_of_schedule (source->key), renamed->key)
                           && bytes_equal (source->map, renamed->map);
    return is_own_schedule ? leased_jobs_discard (call, renamed) : hidden_jobs_discard (call, renamed);
}

//  The destination then counts as taken, because its delayed jobs would be overwritten.
static bool
s_schedules_collide (op_context_t *call, const request_t *source, const request_t *renamed)
{
    return (call->options.given & (OPT_nx | OPT_whole)) == OPT_nx && entry_is_list (call->place.entry)
           && hidden_jobs_has_schedule (call, source) && hidden_jobs_has_schedule (call, renamed);
}

//  Within EXEC, a failure is not rolled back, so nothing leaves the source before it is at the destination.
static bool
s_move (op_context_t *call, const request_t *source, const request_t *renamed, bool packs,
        uint64_t *version_p)
{
    call_turn_to (call, source);
    bool moves_jobs = entry_is_list (call->place.entry) && !(call->options.given & OPT_whole);
    bool has_schedule = moves_jobs && hidden_jobs_has_schedule (call, source);
    request_t schedule;
    if (has_schedule && !job_schedule_request (call, renamed, &schedule))
        return false;
    return s_copy (call, source, renamed, packs, version_p) && s_discard_replaced (call, source, renamed)
           && (!moves_jobs || leased_jobs_copy (call, source, renamed))
           && (!has_schedule || s_move_schedule (call, *source, *renamed))
           && s_remove_source (call, source, packs)
           && (!moves_jobs || source->op == OP_COPY || leased_jobs_discard (call, source));
}

void
op_copy (op_context_t *call)
{
    const request_t source = *call->request;
    const request_t *asked = call->request;
    request_t renamed;
    if (!s_new_name (call, &renamed) || !gate_turn_to (call, &renamed))
        return;
    call_turn_to (call, asked);
    if ((call->options.given & OPT_fence) && !call_fence_key (call, renamed.map, renamed.key))
        return;
    if (!call->place.entry) {
        call_answer (call, ZGRID_NOTFOUND, value_nil (), 0);
        return;
    }
    uint64_t version = entry_version (call->place.entry);
    bool same = bytes_equal (source.map, renamed.map) && bytes_equal (source.key, renamed.key);
    bool within = call->grouped; // EXEC has reserved the space
    bool packs = !same && s_needs_packing (call, &renamed);
    if (!same && s_schedules_collide (call, &source, &renamed)) {
        call->saw = call->partition->sequence;
        call_answer (call, ZGRID_EXISTS, value_nil (), 0);
        return;
    }
    if (packs && call->options.given & OPT_nodes && !s_is_small (call) && !leased_jobs_may_exist (call)) {
        call_refuse (call, ZGRID_TOOBIG, "the collection has to be copied in pieces");
        return;
    }
    if (!s_read (call, packs))
        return;
    call_turn_to (call, &renamed);
    if (s_is_taken (call) && call->options.given & OPT_nx)
        call_answer (call, ZGRID_EXISTS, value_nil (), entry_version (call->place.entry));
    else if (same)
        call_answer (call, ZGRID_OK, value_nil (), version);
    else if (call_make_store (call) && (within || call_make_room (call, call->storage->scratch.size))) {
        if (!within) {
            write_set_begin (call);
            call_lock_readers (call);
        }
        if (s_move (call, &source, &renamed, packs, &version))
            call_answer (call, ZGRID_OK, value_nil (), version);
        if (!within) {
            write_set_end (call);
            intents_publish (call->storage, call->partition);
        }
    }
    call->request = asked;
    buf_trim (&call->storage->scratch, 1u << 20);
}
