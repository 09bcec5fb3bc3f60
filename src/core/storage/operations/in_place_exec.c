//  in_place_exec: executes an EXEC whose keys are in several partitions of a standalone node, as one run.
//  SPDX-License-Identifier: MPL-2.0
#include "protocol/op_options.h"
#include "storage/queues/leased_jobs.h"
#include "in_place_impl.h"

#define S_BYTES_MAX (4U << 20) // Larger replies would hold up several actors at once

typedef struct {
    in_place_t *run;
    const request_t *exec;
    buf_t replies;
    bool has_mismatch;
} spanning_exec_t;

bool
in_place_has_version (in_place_t *self, bytes_t key, uint64_t version)
{
    const value_t nil = value_nil ();
    reply_t found;
    if (!in_place_operation (self, OP_EXISTS, key, &nil, NULL, &found))
        return false;
    if (leased_jobs_is_condition (version))
        return leased_jobs_condition (in_place_enter (self, key)) == version;
    if (!found.version && version & MISSING_KEYS_TAG) {
        const op_context_t *call = in_place_enter (self, key); // It is still at the key's place
        found.version = missing_keys_version (&call->storage->missing_keys, call_missing_id (call),
                                              call->partition->removed);
    }
    return found.version == version;
}

static bool
s_check_condition (spanning_exec_t *self, mp_reader_t *reader)
{
    bytes_t map, key;
    uint32_t fields;
    uint64_t wanted;
    if (!mp_array (reader, &fields) || !mp_bytes (reader, &map) || !mp_bytes (reader, &key)
        || !mp_uint (reader, &wanted) || !bytes_equal (map, self->exec->map))
        return false;
    bool is_met = in_place_has_version (self->run, key, wanted);
    self->has_mismatch = !is_met && in_place_is_running (self->run);
    return is_met;
}

static bool
s_execute_record (spanning_exec_t *self, mp_reader_t *reader)
{
    request_t record;
    options_t options;
    const char *why;
    reply_t reply;
    meta_t meta;
    if (wire_next_request (reader, &record) != WIRE_RECORD || record.faulty
        || !bytes_equal (record.map, self->exec->map) || !op_options_decode (&record, &options, &why)
        || !in_place_operation (self->run, record.op, record.key, &record.value, &options, &reply))
        return false;
    bool has_meta = reply.meta.size && meta_decode (reply.meta, &meta);
    wire_reply (&self->replies, record.id, reply.status, reply.value, reply.version, has_meta ? &meta : NULL);
    return true;
}

static value_t
s_execute (void *arg)
{
    spanning_exec_t *self = arg;
    mp_reader_t reader = mp_of (self->exec->value.bytes);
    uint32_t parts, conditions = 0, records = 0;
    bool is_running = mp_array (&reader, &parts) && mp_array (&reader, &conditions);
    while (is_running && conditions--)
        is_running = s_check_condition (self, &reader);
    is_running = is_running && mp_array (&reader, &records);
    buf_reset (&self->replies);
    wire_add_array (&self->replies, records);
    while (is_running && records--)
        is_running = s_execute_record (self, &reader);
    if (!is_running || self->replies.failed)
        in_place_give_up (self->run, IN_PLACE_DECLINED);
    return (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (&self->replies) };
}

void
in_place_exec (in_place_t *self, op_context_t *call)
{
    spanning_exec_t exec = { .run = self, .exec = call->request };
    const in_place_job_t job = {
        .body = s_execute, .arg = &exec, .work = INT64_MAX, .bytes_max = S_BYTES_MAX
    };
    in_place_outcome_t outcome = in_place_run (self, call, &job);
    if (outcome != IN_PLACE_DONE && outcome != IN_PLACE_REFUSED)
        call_answer (call, exec.has_mismatch ? ZGRID_MISMATCH : ZGRID_TRYAGAIN, value_nil (), 0);
    buf_clear (&exec.replies);
}
