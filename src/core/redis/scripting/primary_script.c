//  primary_script: see primary_script.h.
//  SPDX-License-Identifier: MPL-2.0
#include "primary_script.h"

#include <zgrid_error.h>

#include "base/mem.h"
#include "collection/collection.h"
#include "replication/replica.h"
#include "storage/intents.h"
#include "wire/slot.h"
#include "redis/commands/command.h"

#define S_KEEP (256u << 10)

typedef struct {
    char map[WIRE_MAP_NAME_MAX + 1]; // The sandbox's database 0, which is the map of the current request
    script_runner_t *runner;
    script_texts_t texts;
    script_job_t job;
    uint32_t steps_used; // Steps whose buffers have to be freed in the end
    read_set_t keys;
    listing_t listing;
    exec_value_t changes;
    buf_t args, exec, answer;
    //  Of the current run
    op_context_t *call;
    const request_t *request;
    bool one_slot, is_locked, spans, uses_cache;
    size_t bytes;
} s_primary_t;

//  ------------------------------------------------------------------------------------------------
//  The gateway's side

void
primary_script_encode (const script_job_t *job, bool with_texts, bool one_slot, buf_t *out)
{
    wire_add_array (out, 3 + 4 * job->count);
    wire_add_uint (out, job->protocol);
    wire_add_uint (out, job->seed);
    wire_add_uint (out, one_slot);
    for (const script_step_t *step = job->steps; step < job->steps + job->count; step++) {
        bool has_text = step->is_script && with_texts;
        wire_add_uint (out, step->is_script ? step->keys_count + 1u : 0);
        wire_add_uint (out, step->reads);
        if (has_text)
            wire_add_array (out, 1);
        wire_add_bytes (out, has_text ? step->source : bytes_str (step->id));
        wire_add_array (out, step->count);
        for (uint32_t at = 0; at < step->count; at++) // The text of an EVAL is not sent twice
            wire_add_bytes (out, step->is_script && at == 1 ? bytes_of (NULL, 0) : step->args[at]);
    }
}

//  Looks at each `call(`, which also finds `pcall` and aliases such as `rcall`.
static bool
s_names_only_reads (bytes_t text)
{
    static const char call[] = "call(";
    bool has_call = false;
    for (const uint8_t *found; (found = memmem (text.data, text.size, call, sizeof call - 1));
         has_call = true) {
        text = bytes_after (text, (size_t) (found - text.data) + sizeof call - 1);
        const uint8_t *end = text.size ? memchr (text.data + 1, text.data[0], text.size - 1) : NULL;
        const command_t *command = end ? command_find (
                                       bytes_of (text.data + 1, (size_t) (end - text.data) - 1))
                                       : NULL;
        if (!command || command->flags & COMMAND_WRITE)
            return false;
    }
    return has_call;
}

bool
primary_script_seems_read_only (const script_job_t *job)
{
    for (const script_step_t *step = job->steps; step < job->steps + job->count; step++)
        if (step->is_script ? !step->reads && !s_names_only_reads (step->text)
                            : request_command (step->request)->flags & COMMAND_WRITE)
            return false;
    return true;
}

static bool
s_read_buffer (mp_reader_t *reader, buf_t *buffer)
{
    bytes_t bytes;
    buf_reset (buffer);
    if (!mp_bytes (reader, &bytes))
        return false;
    buf_add (buffer, bytes.data, bytes.size);
    return !buffer->failed;
}

bool
primary_script_decode (script_job_t *job, value_t reply)
{
    mp_reader_t reader = mp_of (reply.bytes);
    uint32_t count;
    bool valid = reply.kind == VALUE_TREE && mp_array (&reader, &count) && count == 2 + 2 * job->count
                 && mp_uint (&reader, &job->log.count) && s_read_buffer (&reader, &job->log.lines);
    for (uint32_t at = 0; valid && at < job->count; at++)
        valid = s_read_buffer (&reader, &job->steps[at].reply)
                && s_read_buffer (&reader, &job->steps[at].messages);
    return valid;
}

//  ------------------------------------------------------------------------------------------------
//  Reading the request

//  Returns OK, NOTFOUND if the text is needed, or MALFORMED.
static unsigned
s_read_script (s_primary_t *self, mp_reader_t *reader, script_step_t *step)
{
    bytes_t text;
    uint32_t count;
    mp_reader_t inner = *reader;
    bool has_text = mp_array (&inner, &count) && count == 1, reads;
    *reader = has_text ? inner : *reader;
    if (!mp_bytes (reader, &text))
        return ZGRID_MALFORMED;
    if (!step->is_script)
        return ZGRID_OK;
    if (has_text)
        script_id (text, step->id);
    else if (!script_texts_find (&self->texts, text, &text, step->id))
        return ZGRID_NOTFOUND;
    //  The text stays in the request, because storing one may evict those of earlier steps.
    self->uses_cache = self->uses_cache || !has_text;
    if (!self->uses_cache)
        script_texts_add (&self->texts, text, step->id);
    self->job.scripts++;
    buf_reset (&self->answer);
    bool valid = script_body (text, &step->text, &reads, &self->answer);
    step->reads = step->reads || reads;
    return valid ? ZGRID_OK : ZGRID_MALFORMED;
}

static unsigned
s_read_step (s_primary_t *self, mp_reader_t *reader, script_step_t *step)
{
    uint64_t keys, reads;
    if (!mp_uint (reader, &keys) || !mp_uint (reader, &reads))
        return ZGRID_MALFORMED;
    step->is_script = keys != 0;
    step->reads = reads != 0;
    unsigned status = s_read_script (self, reader, step);
    if (status != ZGRID_OK)
        return status;
    if (!mp_array (reader, &step->count) || step->count == 0 || keys > UINT32_MAX
        || (keys && keys + 2 > step->count))
        return ZGRID_MALFORMED;
    step->keys_count = keys ? (uint32_t) keys - 1 : 0;
    for (uint32_t at = 0; at < step->count; at++) {
        bytes_t arg;
        if (!mp_bytes (reader, &arg))
            return ZGRID_MALFORMED;
        buf_add (&self->args, &arg, sizeof arg);
    }
    return self->args.failed ? ZGRID_NOMEM : ZGRID_OK;
}

static unsigned
s_read_job (s_primary_t *self, value_t value)
{
    script_job_t *job = &self->job;
    mp_reader_t reader = mp_of (value.bytes);
    uint64_t protocol, seed, one_slot;
    uint32_t count;
    if (value.kind != VALUE_TREE || !mp_array (&reader, &count) || count % 4 != 3
        || count / 4 > SCRIPT_SHORT_COMMANDS || !mp_uint (&reader, &protocol) || !mp_uint (&reader, &seed)
        || !mp_uint (&reader, &one_slot))
        return ZGRID_MALFORMED;
    job->protocol = protocol == 3 ? 3 : 2;
    job->seed = (uint32_t) seed;
    job->scripts = 0;
    self->uses_cache = false;
    self->one_slot = one_slot;
    buf_reset (&self->args);
    for (job->count = 0; job->count < count / 4; job->count++) {
        if (job->count == self->steps_used) {
            if (!mem_reserve (&job->steps, &job->capacity, job->count, sizeof *job->steps))
                return ZGRID_NOMEM;
            job->steps[self->steps_used++] = (script_step_t) { .count = 0 };
        }
        unsigned status = s_read_step (self, &reader, &job->steps[job->count]);
        if (status != ZGRID_OK)
            return status;
    }
    const bytes_t *args = (const bytes_t *) (void *) self->args.data;
    for (uint32_t at = 0; at < job->count; args += job->steps[at++].count)
        job->steps[at].args = args;
    return ZGRID_OK;
}

//  ------------------------------------------------------------------------------------------------
//  The partition

//  An expired key counts as missing. It becomes a condition, so it is removed before the changes are made.
static read_key_t *
s_fetch (void *arg, uint32_t database, bytes_t name)
{
    s_primary_t *self = arg;
    op_context_t *call = self->call;
    const request_t request = { .map = self->request->map, .key = name };
    uint32_t slot = slot_of_key (name);
    removal_t reason;
    self->spans = self->spans || database
                  || slot_partition (slot, call->storage->config.partitions) != call->partition->id
                  || (self->one_slot && slot != slot_of_key (self->request->key));
    self->is_locked = self->is_locked || (!self->spans && !intents_allow (call, NULL, &name, 1));
    if (self->spans || self->is_locked || self->keys.count >= SCRIPT_SHORT_COMMANDS)
        return NULL;
    call_turn_to (call, &request);
    call->request = self->request;
    entry_t *entry = call->place.entry && !call_is_over (call, &reason) ? call->place.entry : NULL;
    bytes_t value = entry ? entry_value (entry) : bytes_of (NULL, 0);
    uint64_t deadline = entry ? entry_deadline (entry) : 0;
    read_key_t *key = (self->bytes += value.size) <= SCRIPT_SHORT_BYTES ? read_set_add (&self->keys, 0, name)
                                                                        : NULL;
    if (!key
        || !read_key_store (key, value, entry ? entry_version (entry) : 0,
                            deadline ? (int64_t) (deadline - call->moment.now) : -1))
        return NULL;
    key->is_collection = entry && entry_is_collection (entry);
    if (entry)
        store_touch (call->store, entry, storage_access_clock (call->storage));
    return key;
}

static node_answer_t
s_read_node (void *arg, bytes_t map, bytes_t key, bytes_t *value)
{
    const s_primary_t *self = arg;
    storage_t *storage = self->call->storage;
    const store_t *store = companion_store (storage, self->call->partition, map);
    const entry_t *entry = store ? store_find (store, hash_key (&storage->secret, key), key).entry : NULL;
    if (entry)
        *value = entry_value (entry);
    return entry ? NODE_FOUND : NODE_ABSENT;
}

//  ------------------------------------------------------------------------------------------------
//  Running

static void
s_decline (op_context_t *call, primary_script_reason_t reason)
{
    call_answer (call, ZGRID_MISMATCH, value_int (reason), 0);
}

static void
s_commit (s_primary_t *self)
{
    const script_job_t *job = &self->job;
    buf_t *answer = &self->answer;
    for (const read_key_t *key = self->keys.keys; key < self->keys.keys + self->keys.count; key++)
        exec_value_condition (&self->changes, self->request->map, buf_bytes (&key->name), key->version);
    buf_reset (answer);
    wire_add_array (answer, 2 + 2 * job->count);
    wire_add_uint (answer, job->log.count);
    wire_add_bytes (answer, buf_bytes (&job->log.lines));
    for (uint32_t at = 0; at < job->count; at++) {
        wire_add_bytes (answer, buf_bytes (&job->steps[at].reply));
        wire_add_bytes (answer, buf_bytes (&job->steps[at].messages));
    }
    buf_reset (&self->exec);
    self->call->keeps_result = true;
    if (answer->failed || !exec_value_write (&self->changes, &self->exec))
        call_refuse_no_memory (self->call);
    else if (self->changes.records_count > SCRIPT_SHORT_COMMANDS || answer->size > SCRIPT_SHORT_BYTES)
        s_decline (self->call, PRIMARY_SCRIPT_DECLINED);
    else
        exec_for_script (self->call, buf_bytes (&self->exec),
                         (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (answer) });
}

static void
s_execute (s_primary_t *self, op_context_t *call)
{
    script_job_t *job = &self->job;
    memcpy (self->map, call->request->map.data, call->request->map.size);
    self->map[call->request->map.size] = 0;
    self->call = call;
    self->request = call->request;
    self->is_locked = self->spans = false;
    self->bytes = 0;
    job->sandbox = (rehearsal_script_t) { .keys = &self->keys,
                                          .listing = &self->listing,
                                          .keys_max = SCRIPT_SHORT_COMMANDS,
                                          .moment = call->moment,
                                          .changes = &self->changes,
                                          .level = storage_level (call->storage),
                                          .work = SCRIPT_SHORT_WORK,
                                          .fetch = s_fetch,
                                          .read_node = s_read_node,
                                          .arg = self };
    script_runner_run (self->runner, job);
    if (self->is_locked && !self->spans)
        intent_waiters_add (call);
    else if (job->end == SCRIPT_LONG || job->end == SCRIPT_LARGE)
        s_decline (call, PRIMARY_SCRIPT_IS_LONG);
    else if (job->end != SCRIPT_ENDED || job->status != ZGRID_OK || job->error.size)
        s_decline (call, self->spans ? PRIMARY_SCRIPT_SPANS : PRIMARY_SCRIPT_DECLINED);
    else if (self->changes.records_count && call->options.given & OPT_read)
        s_decline (call, PRIMARY_SCRIPT_WRITES);
    else
        s_commit (self);
    read_set_reset (&self->keys);
}

static void
s_end (void **state_p)
{
    s_primary_t *self = *state_p;
    script_runner_destroy (&self->runner);
    script_texts_clear (&self->texts);
    self->job.count = self->steps_used;
    script_job_clear (&self->job);
    read_set_clear (&self->keys);
    listing_clear (&self->listing);
    exec_value_clear (&self->changes);
    buf_clear (&self->args);
    buf_clear (&self->exec);
    buf_clear (&self->answer);
    mem_free (self);
    *state_p = NULL;
}

static s_primary_t *
s_new (const gateway_config_t *config, const storage_t *storage)
{
    s_primary_t *self = mem_alloc_zero (1, sizeof *self);
    gateway_config_t own = *config;
    if (!self)
        return NULL;
    own.map = self->map;
    memcpy (own.seed, storage->secret.bytes, sizeof own.seed);
    self->keys.index.secret = self->listing.pages.index.secret = &storage->secret;
    self->runner = script_runner_new (&own, sooner (own.script_steps, SCRIPT_SHORT_STEPS),
                                      sooner (own.script_bytes, SCRIPT_SHORT_BYTES));
    if (self->runner)
        return self;
    mem_free (self);
    return NULL;
}

//  Any client can send a RUN, and only its own map has been checked against the user's permissions. Besides,
//  the sandbox calls that map database 0, so COPY with DB would confuse it with the real one.
static bool
s_stays_in_map (const script_job_t *job)
{
    for (const script_step_t *step = job->steps; step < job->steps + job->count; step++)
        if (!step->is_script && !rehearsal_is_for_scripts (step->args, step->count))
            return false;
    return true;
}

static void
s_run (op_context_t *call, const void *config, void **state_p)
{
    s_primary_t *self = *state_p = *state_p ? *state_p : s_new (config, call->storage);
    bytes_t map = call->request->map;
    unsigned status = self ? s_read_job (self, call->request->value) : ZGRID_NOMEM;
    if (status == ZGRID_NOMEM)
        call_refuse_no_memory (call);
    else if (status == ZGRID_MALFORMED)
        call_malformed (call, "RUN is internal; send scripts with the Redis protocol");
    else if (status != ZGRID_OK)
        call_answer (call, status, value_nil (), 0);
    else if (memchr (map.data, 0, map.size) || bytes_is (map, WIRE_INTENT_MAP) || !s_stays_in_map (&self->job)
             || (self->job.scripts && !((const gateway_config_t *) config)->interpreter))
        s_decline (call, PRIMARY_SCRIPT_DECLINED);
    else
        s_execute (self, call);
    for (uint32_t at = 0; self && at < self->job.count; at++) {
        buf_trim (&self->job.steps[at].reply, S_KEEP / (at + 1));
        buf_trim (&self->job.steps[at].messages, S_KEEP / (at + 1));
    }
    if (self) {
        buf_trim (&self->args, S_KEEP);
        buf_trim (&self->exec, S_KEEP);
        buf_trim (&self->answer, S_KEEP);
    }
}

storage_scripts_t
primary_script_functions (const gateway_config_t *config)
{
    return (storage_scripts_t) { s_run, s_end, config };
}
