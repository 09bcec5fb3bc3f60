//  worker_actor: a CZMQ actor that takes jobs from a queue and delivers them as messages. It takes a job only
//  while the program has fewer unfinished ones than it asked for. zgrid_czmq.h describes the frames.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_czmq.h>

#include "actor_request.h"
#include "base/mem.h"
#include "host/threads.h"
#include "client/job_renewal.h"
#include "client/side_client.h"

#define S_TURN_COMMANDS 256 // Commands that are read before the actor looks for replies again
#define S_JOBS_MAX 1000u
#define S_SLEEP_MAX_MS 1000u // poll does not count the time during which the machine is suspended

typedef struct {
    zsock_t *pipe; // NULL after $TERM
    zgrid_client_t *client;
    char *map;
    buf_t key;
    zgrid_worker_options_t options;
    zgrid_future_t *request;
    uint64_t asked_at; // When it began
    op_t step;         // What `request` is: OP_TAKE, OP_WAIT, or OP_NONE for a pause
    bool failed;       // The program was sent ERROR
    background_t work; // Taking jobs
    uint32_t pause_ms;
    size_t count;
    job_renewal_t jobs[]; // The unfinished jobs, without their values
} job_worker_t;

typedef struct {
    job_worker_t *worker;
    zframe_t *name, *receipt;
    bool is_transaction;
    bool settles; // It is counted in its job's `settling`
} worker_command_t;

static zgrid_future_t *
s_send (const job_worker_t *self, op_t op, value_t value, options_t options)
{
    bytes_t key = buf_bytes (&self->key);
    uint32_t timeout_ms = queue_set_timeout (self->client, op, &options);
    return future_start (self->client, (record_t) { op, bytes_str (self->map), &key, &value, NULL }, &options,
                         timeout_ms, ZGRID_OK);
}

//  ------------------------------------------------------------------------------------------------
//  Taking jobs

static void
s_fail (job_worker_t *self, zgrid_entry_t entry)
{
    self->failed = true;
    czmq_actor_send (self->pipe, "sss", "ERROR", zgrid_status_name (entry.status),
                     actor_reply_error (&entry));
}

//  Returns the next step.
static op_t
s_handle_result (job_worker_t *self, const zgrid_entry_t *entry)
{
    zgrid_job_t job;
    if (self->step == OP_TAKE && reply_parse_job (entry, &job)) {
        czmq_actor_send (self->pipe, entry->error ? "ssb4s" : "ssb4", "JOB", job.receipt, job.value.data,
                         job.value.size, reply_attempts (entry), entry->error);
        job.value = zgrid_str ("");
        self->jobs[self->count++] = job_renewal_begin (self->client, self->map, buf_bytes (&self->key), job,
                                                       self->options.lease_ms, self->asked_at);
    }
    self->pause_ms = CLIENT_REPEAT_MS;
    if (self->step == OP_NONE)
        return OP_TAKE;
    int status = entry->status;
    if (status == ZGRID_OK || status == ZGRID_NOTFOUND) {
        background_succeed (&self->work);
        return status == ZGRID_OK ? OP_TAKE : OP_WAIT;
    }
    //  There is no call that waits for a worker's first success, so ERROR takes its place.
    failure_class_t failure = background_classify (status);
    if (failure == FAILURE_FINAL || status == ZGRID_WRONGTYPE
        || (failure == FAILURE_REJECTION && !self->work.has_succeeded))
        s_fail (self, *entry);
    else {
        self->pause_ms = background_retry (&self->work, self->client, status, entry->error, 0);
        background_check (&self->work, self->client, true);
    }
    return OP_NONE;
}

static void
s_take_jobs (job_worker_t *self)
{
    while (!self->request || zgrid_future_done (self->request)) {
        if (self->request)
            self->step = s_handle_result (self, zgrid_future_entry (self->request));
        zgrid_future_destroy (&self->request);
        if (self->failed || self->count == self->options.max_jobs)
            return;
        //  The program is about to stop, but it may also clear zsys_interrupted again.
        if (wait_is_over (self->client, TIME_NEVER))
            self->step = OP_NONE;
        options_t options = { .given = OPT_wait, .wait = CLIENT_KEY_WAIT_MS };
        if (self->step == OP_TAKE)
            options = queue_lease_options (self->options.lease_ms, self->options.max_attempts);
        self->asked_at = wait_clock ();
        self->request = self->step == OP_NONE ? future_timer (self->client, self->pause_ms)
                                              : s_send (self, self->step, value_nil (), options);
        if (!self->request)
            s_fail (self, entry_of (ZGRID_NOMEM));
    }
}

//  Renews the leases that are due. Returns how many milliseconds the actor may sleep, or -1.
static int
s_renew_leases (job_worker_t *self)
{
    uint64_t next = TIME_NEVER;
    for (job_renewal_t *lease = self->jobs; self->options.renew && lease < self->jobs + self->count;
         lease++) {
        int before = lease->status;
        uint64_t due = job_renewal_advance (lease, side_client_or_main (self->client), self->map,
                                            buf_bytes (&self->key));
        next = MIN (next, due);
        if (lease->status != before)
            czmq_actor_send (self->pipe, "ssss", "LOST", lease->job.receipt,
                             zgrid_status_name (lease->status), lease->work.why);
    }
    int client_ms = side_client_timeout_of_both (self->client);
    if (next == TIME_NEVER)
        return client_ms;
    uint64_t now = background_clock ();
    int lease_ms = next > now ? (int) MIN (next - now, S_SLEEP_MAX_MS) : 0;
    return client_ms < 0 ? lease_ms : MIN (client_ms, lease_ms);
}

//  ------------------------------------------------------------------------------------------------
//  Commands

static job_renewal_t *
s_find_job (job_worker_t *self, zframe_t *receipt)
{
    for (size_t at = 0; at < self->count; at++)
        if (bytes_equal (czmq_bytes (receipt), bytes_str (self->jobs[at].job.receipt)))
            return &self->jobs[at];
    return NULL;
}

//  The program can correct a transaction or a malformed command, so their jobs stay unfinished.
static bool
s_finishes_job (const worker_command_t *command, int status)
{
    if (status == ZGRID_NOTFOUND)
        return true;
    if (zframe_streq (command->name, "EXTEND"))
        return false;
    return status == ZGRID_OK || (!command->is_transaction && reply_is_transient (status));
}

static void
s_reply (worker_command_t *command, zgrid_entry_t entry)
{
    job_worker_t *self = command->worker;
    bytes_t receipt = czmq_bytes (command->receipt);
    job_renewal_t *lease = s_find_job (self, command->receipt);
    if (lease && s_finishes_job (command, entry.status)) {
        zgrid_future_destroy (&lease->request);
        *lease = self->jobs[--self->count];
    } else if (lease && command->settles)
        job_renewal_settle (lease, entry.status);
    if (self->pipe)
        czmq_actor_send (self->pipe, "fbss", command->name, receipt.data, receipt.size,
                         zgrid_status_name (entry.status),
                         entry.status == ZGRID_NOTFOUND ? QUEUE_LEASE_ENDED : actor_reply_error (&entry));
    zframe_destroy (&command->name);
    zframe_destroy (&command->receipt);
}

static void
s_complete (zgrid_future_t *future, void *command)
{
    s_reply (command, *zgrid_future_entry (future));
    mem_free (command);
    zgrid_future_destroy (&future);
}

static zgrid_future_t *
s_commit (const job_worker_t *self, zframe_t *receipt, zmsg_t *steps, zgrid_entry_t *failure)
{
    zgrid_transaction_t *transaction = zgrid_transaction_new (self->client);
    zgrid_bytes_t key = { self->key.data, self->key.size };
    char *text = zframe_strdup (receipt);
    if (transaction)
        (void) zgrid_transaction_ack (transaction, self->map, key, text);
    zstr_free (&text);
    return actor_request_commit (transaction, steps, failure);
}

static zgrid_future_t *
s_release (const worker_command_t *command, uint64_t delay_ms, zframe_t *reason, zgrid_entry_t *failure)
{
    buf_t memory = BUF_INIT;
    value_t value;
    zgrid_future_t *future = NULL;
    int status = queue_encode_release (&memory, czmq_bytes (command->receipt), czmq_bytes (reason), &value);
    if (status == ZGRID_OK)
        future = s_send (command->worker, OP_ACK, value, queue_delay_options (OPT_release, delay_ms));
    else if (status == ZGRID_MALFORMED)
        *failure = (zgrid_entry_t) { .status = status, .error = QUEUE_BAD_REASON };
    buf_clear (&memory);
    return future;
}

//  Returns NULL after a failure, and sets `failure` unless that was a lack of memory.
static zgrid_future_t *
s_start (worker_command_t *command, zmsg_t *rest, zgrid_entry_t *failure)
{
    const job_worker_t *self = command->worker;
    bool releases = zframe_streq (command->name, "RELEASE"), extends = zframe_streq (command->name, "EXTEND");
    if (!releases && !extends && !zframe_streq (command->name, "ACK")) {
        *failure = (zgrid_entry_t) { .status = ZGRID_BADOP, .error = "expected ACK, RELEASE or EXTEND" };
        return NULL;
    }
    command->is_transaction = !releases && !extends && zmsg_size (rest) > 0;
    if (command->is_transaction)
        return s_commit (self, command->receipt, rest, failure);
    uint64_t time = 0;
    if (zmsg_size (rest) > 1u + releases
        || (zmsg_size (rest) && !actor_request_number (zmsg_first (rest), &time))) {
        *failure = (zgrid_entry_t) { .status = ZGRID_MALFORMED,
                                     .error = "only milliseconds and, for RELEASE, a reason can follow" };
        return NULL;
    }
    if (releases)
        return s_release (command, time, zmsg_size (rest) == 2 ? zmsg_last (rest) : NULL, failure);
    options_t options = { .given = 0 };
    if (extends)
        options = queue_lease_options (time ? time : self->options.lease_ms, 0);
    return s_send (self, OP_ACK, value_bytes (czmq_bytes (command->receipt)), options);
}

static void
s_handle_command (job_worker_t *self, zmsg_t *message)
{
    worker_command_t command = { .worker = self, .name = zmsg_pop (message) };
    command.receipt = zmsg_pop (message);
    worker_command_t *copy = mem_alloc (sizeof *copy);
    zgrid_entry_t failure = entry_of (ZGRID_NOMEM);
    zgrid_future_t *future = copy ? s_start (&command, message, &failure) : NULL;
    if (future) {
        job_renewal_t *lease = s_find_job (self, command.receipt);
        command.settles = lease && !zframe_streq (command.name, "EXTEND");
        if (command.settles)
            lease->settling++;
        *copy = command;
        zgrid_future_then (future, s_complete, copy);
    } else {
        s_reply (&command, failure);
        mem_free (copy);
    }
}

//  Returns false after $TERM.
static bool
s_read_commands (job_worker_t *self)
{
    bool running = true;
    zmsg_t *message;
    for (int count = 0; running && count < S_TURN_COMMANDS && (message = czmq_actor_receive (self->pipe));
         count++) {
        running = !zframe_streq (zmsg_first (message), "$TERM");
        if (running)
            s_handle_command (self, message);
        zmsg_destroy (&message);
    }
    return running;
}

//  ------------------------------------------------------------------------------------------------

//  The actor cannot tell which jobs are still unread in the pipe, so no attempt is counted for any of them.
static void
s_give_back_jobs (job_worker_t *self)
{
    uint64_t until = wait_clock () + self->client->timeout_ms;
    zgrid_future_destroy (&self->request); // The client releases the job of a cancelled TAKE
    wait_for_requests (self->client);
    future_call (self->client);
    uint64_t now = wait_clock ();
    (void) zgrid_client_set_timeout (self->client, until > now ? (uint32_t) (until - now) : 1);
    for (size_t at = 0; at < self->count; at++) {
        zgrid_future_t *future = s_send (self, OP_ACK, value_bytes (bytes_str (self->jobs[at].job.receipt)),
                                         (options_t) { .given = OPT_release | OPT_unseen });
        zgrid_future_destroy (&self->jobs[at].request);
        zgrid_future_destroy (&future);
    }
}

static void
s_destroy (job_worker_t *self)
{
    zgrid_client_destroy (&self->client);
    buf_clear (&self->key);
    mem_free (self->map);
    mem_free (self);
}

static void
s_run (zsock_t *pipe, void *arg)
{
    job_worker_t *self = arg;
    self->pipe = pipe;
    threads_set_name ("worker");
    czmq_actor_begin (pipe);
    zsock_signal (pipe, 0);
    do {
        side_client_process_both (self->client);
        s_take_jobs (self);
    } while (czmq_actor_wait (pipe, zgrid_client_fd (self->client), s_renew_leases (self))
             && s_read_commands (self));
    self->pipe = NULL;
    czmq_actor_stopping ();
    s_give_back_jobs (self);
    s_destroy (self);
    czmq_actor_end ();
}

zactor_t *
zgrid_czmq_worker_actor (zgrid_client_t *client, const char *map, zgrid_bytes_t key,
                         const zgrid_worker_options_t *options)
{
    zgrid_worker_options_t given = ZGRID_WORKER_OPTIONS_INIT;
    if (options)
        memcpy (&given, options, MIN (options->size, sizeof given));
    given.max_jobs = MAX (given.max_jobs, 1);
    bool valid = client && map && (key.data || key.size == 0) && given.max_jobs <= S_JOBS_MAX
                 && (!options || options->size >= sizeof options->size) && zgrid_client_fd (client) >= 0;
    job_worker_t *self = valid ? mem_alloc_zero (1, sizeof *self + given.max_jobs * sizeof self->jobs[0])
                               : NULL;
    if (!self) {
        zgrid_client_destroy (&client);
        return NULL;
    }
    self->client = client;
    self->options = given;
    self->step = OP_TAKE;
    self->pause_ms = CLIENT_REPEAT_MS;
    background_init (&self->work, client, "worker for", map, request_bytes (key));
    self->map = mem_text (map);
    buf_add (&self->key, key.data, key.size);
    zactor_t *actor = self->map && !self->key.failed ? czmq_actor_new (s_run, self) : NULL;
    if (!actor)
        s_destroy (self);
    return actor;
}
