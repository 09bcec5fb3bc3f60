//  batch_primary: see batch_primary.h.
//  SPDX-License-Identifier: MPL-2.0
#include "batch_primary.h"

#include <zgrid_error.h>

#include "base/timer_heap.h"
#include "batch_format.h"
#include "redis/protocol/resp_writer.h"

#define S_KEEP (256U << 10)
//  A batch ends early once its replies have this size. They go into the log unless it only reads.
#define S_LOGGED_REPLIES (128U << 10)
#define S_READ_REPLIES (1U << 20)
#define S_ARG_BYTES_MIN (sizeof "$0\r\n\r\n" - 1)

typedef struct {
    batch_primary_t *buffers;
    executor_t *executor;
    script_texts_t *texts;
    batch_request_t request;
    size_t replies_max;
    uint32_t commands_max, scripts_max, args_max;
    //  The state of the current attempt
    bytes_t input;
    uint32_t position; // Commands that have been read
    uint32_t complete; // Those before the current command or transaction
    uint32_t scripts;
    uint32_t prefetched; // The position up to which keys have been prefetched
    bool lacks_text;
} s_run_t;

static bool
s_read (s_run_t *self, batch_command_t *command)
{
    return self->position++ < self->commands_max && batch_next_command (&self->input, command);
}

static bool
s_run_script (s_run_t *self, const batch_command_t *command, buf_t *out, buf_t *messages)
{
    script_step_t step;
    bool reads;
    unsigned status = batch_find_script (command, self->texts, &step);
    if (status == ZGRID_MALFORMED || ++self->scripts > self->scripts_max)
        return false;
    self->lacks_text = !step.source.data;
    if (self->lacks_text || !script_body (step.source, &step.text, &reads, out))
        return false;
    if (status == ZGRID_NOTFOUND)
        script_texts_add (self->texts, step.source, step.id);
    step.reads = step.reads || reads;
    in_place_note_transaction (executor_in_place (self->executor));
    return executor_script (self->executor, &step, out, messages);
}

static bool
s_run_command (s_run_t *self, const batch_command_t *command, buf_t *out)
{
    buf_t *messages = &self->buffers->messages;
    size_t start = out->size;
    if (command->kind == BATCH_SCRIPT
            ? !s_run_script (self, command, out, messages)
            : !executor_command (self->executor, command->args, command->count, out, messages))
        return false;
    if (out->size > start && out->data[start] == '-') {
        wire_add_uint (&self->buffers->errors, self->position - 1);
        wire_add_bytes (&self->buffers->errors,
                        bytes_of (out->data + start + 1, sooner (out->size - start - 3, BATCH_ERROR_PREFIX)));
    }
    return out->size <= 2 * self->replies_max;
}

static bool
s_run_transaction (s_run_t *self, batch_command_t *command)
{
    buf_t *out = &self->buffers->replies, *queued = &self->buffers->queued;
    in_place_note_transaction (executor_in_place (self->executor));
    buf_reset (queued);
    buf_add_text (out, "+OK\r\n");
    for (uint32_t count = 0; s_read (self, command); count++) {
        if (command->kind == BATCH_EXEC) {
            resp_write_array ((resp_writer_t) { out, 2 }, count);
            buf_add (out, queued->data, queued->size);
            return true;
        }
        buf_add_text (out, "+QUEUED\r\n");
        if (!s_run_command (self, command, queued))
            break;
    }
    return false;
}

static bool
s_check_watched (const s_run_t *self)
{
    mp_reader_t reader = mp_of (self->request.watched);
    bytes_t key;
    uint64_t version;
    while (!mp_at_end (&reader))
        if (!mp_bytes (&reader, &key) || !mp_uint (&reader, &version)
            || !executor_check_version (self->executor, key, version))
            return false;
    return true;
}

//  Takes each command's first key to be where it usually is. A wrong guess only costs time.
static void
s_prefetch (s_run_t *self, batch_command_t *command)
{
    in_place_t *run = executor_in_place (self->executor);
    bytes_t keys[IN_PLACE_PREFETCHED], input = self->input;
    uint32_t count = 0;
    if (self->request.flags & BATCH_WHOLE || !in_place_wants_prefetch (run)) {
        self->prefetched = UINT32_MAX;
        return;
    }
    for (self->prefetched = self->position;
         self->prefetched < self->position + IN_PLACE_PREFETCHED && batch_next_command (&input, command);
         self->prefetched++) {
        uint32_t at = command->kind == BATCH_SCRIPT ? 3 : 1;
        if (at >= command->count)
            continue;
        if (count && bytes_equal (command->args[at], keys[count - 1])
            && self->prefetched == self->position + 1) {
            self->prefetched += IN_PLACE_PREFETCHED; // The pipeline seems to work on one key
            return;
        }
        keys[count++] = command->args[at];
    }
    in_place_prefetch (run, keys, count);
}

static bool
s_run_commands (s_run_t *self)
{
    batch_primary_t *buffers = self->buffers;
    batch_command_t command = { .capacity = self->args_max, .args = (bytes_t *) (void *) buffers->args.data };
    while (self->input.size && self->complete < self->commands_max
           && buffers->replies.size < self->replies_max) {
        if (self->position >= self->prefetched)
            s_prefetch (self, &command);
        if (!s_read (self, &command)
            || !(command.kind == BATCH_MULTI ? s_run_transaction (self, &command)
                                             : s_run_command (self, &command, &buffers->replies)))
            return false;
        self->complete = self->position;
    }
    return self->input.size == 0 || !(self->request.flags & BATCH_WHOLE);
}

static value_t
s_attempt (void *arg)
{
    s_run_t *self = arg;
    batch_primary_t *buffers = self->buffers;
    buf_reset (&buffers->replies);
    buf_reset (&buffers->errors);
    buf_reset (&buffers->messages);
    self->input = self->request.commands;
    self->position = self->complete = self->scripts = self->prefetched = 0;
    if (!buf_reserve (&buffers->args, self->args_max * sizeof (bytes_t)) || !s_check_watched (self)
        || !s_run_commands (self)) {
        buf_reset (&buffers->args);
        executor_decline (self->executor);
        return value_nil ();
    }
    batch_result_t result = { .count = self->complete,
                              .log_count = buffers->log.count,
                              .log = buf_bytes (&buffers->log.lines),
                              .replies = buf_bytes (&buffers->replies),
                              .errors = buf_bytes (&buffers->errors),
                              .messages = buf_bytes (&buffers->messages) };
    executor_lookups (self->executor, &result.hits, &result.misses);
    value_t answer = batch_encode_result (&result, &buffers->answer);
    if (buffers->answer.failed || buffers->replies.failed || buffers->errors.failed)
        executor_decline (self->executor);
    return answer;
}

static void
s_store_texts (const s_run_t *self)
{
    mp_reader_t reader = mp_of (self->request.texts);
    char id[SCRIPT_ID_SIZE + 1];
    bytes_t text;
    for (unsigned at = 0; at < self->scripts_max && !mp_at_end (&reader) && mp_bytes (&reader, &text); at++) {
        script_id (text, id);
        script_texts_add (self->texts, text, id);
    }
}

static void
s_set_limits (s_run_t *self, bool only_reads)
{
    bool is_whole = self->request.flags & BATCH_WHOLE;
    self->commands_max = is_whole ? SCRIPT_SHORT_COMMANDS : BATCH_COMMANDS_MAX;
    self->scripts_max = is_whole ? SCRIPT_SHORT_SCRIPTS : BATCH_SCRIPTS_MAX;
    self->args_max = (uint32_t) sooner (self->request.commands.size / S_ARG_BYTES_MIN,
                                        is_whole ? SCRIPT_SHORT_BYTES / sizeof (bytes_t) : BATCH_ARGS_MAX);
    self->replies_max = is_whole ? SCRIPT_SHORT_BYTES : only_reads ? S_READ_REPLIES : S_LOGGED_REPLIES;
}

bool
batch_primary_run (batch_primary_t *self, executor_t *executor, script_texts_t *texts, op_context_t *call)
{
    s_run_t run = { .buffers = self, .executor = executor, .texts = texts };
    if (!batch_decode_request (call->request->value, &run.request))
        return false;
    s_set_limits (&run, call->options.given & OPT_read);
    s_store_texts (&run);
    const executor_job_t job = { .body = s_attempt,
                                 .arg = &run,
                                 .protocol = run.request.protocol == 3 ? 3 : 2,
                                 .seed = (uint32_t) run.request.seed,
                                 .one_slot = run.request.flags & BATCH_ONE_SLOT,
                                 .is_pipeline = !(run.request.flags & BATCH_WHOLE),
                                 .channels = run.request.channels,
                                 .log = &self->log };
    in_place_outcome_t outcome = executor_run (executor, call, &job);
    //  A write set can only be rolled back as a whole, so the commands before the obstacle run again.
    if ((outcome == IN_PLACE_DECLINED || outcome == IN_PLACE_IS_LONG) && job.is_pipeline && !run.lacks_text
        && run.complete && run.complete < run.position) {
        run.commands_max = run.complete;
        outcome = executor_run (executor, call, &job);
    }
    if (outcome != IN_PLACE_DONE && outcome != IN_PLACE_REFUSED)
        call_answer (call, run.lacks_text ? ZGRID_NOTFOUND : ZGRID_MISMATCH, value_int (outcome), 0);
    buf_trim (&self->replies, S_KEEP);
    buf_trim (&self->messages, S_KEEP);
    buf_trim (&self->answer, S_KEEP);
    buf_trim (&self->queued, S_KEEP);
    buf_trim (&self->args, S_KEEP);
    return true;
}

void
batch_primary_clear (batch_primary_t *self)
{
    buf_clear (&self->replies);
    buf_clear (&self->errors);
    buf_clear (&self->messages);
    buf_clear (&self->answer);
    buf_clear (&self->queued);
    buf_clear (&self->args);
    buf_clear (&self->log.lines);
}
