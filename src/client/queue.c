//  queue: reliable job queues, built on UPDATE, QUERY, TAKE, ACK and WAIT.
//  SPDX-License-Identifier: MPL-2.0
#include <sys/param.h>
#include <zgrid_queue.h>

#include "base/text/utf8.h"
#include "client/transport/client_impl.h"
#include "protocol/queue_keys.h"

#define S_LEASE_MS 30000u
#define S_ACK_MS 30000u // An ACK that fails makes its job run again, so it is retried through a slow failover
#define S_PUSH_MAX 100000u
#define S_REASON_MAX 1024u

static int
s_enter (zgrid_client_t *client, op_t op, bytes_t map)
{
    int status = client_enter (client);
    return status == ZGRID_OK
               ? status
               : client_fail (client, status, op_info (op)->name, map, "cannot block in a callback");
}

uint32_t
queue_set_timeout (const zgrid_client_t *client, op_t op, options_t *options)
{
    bool persists = op == OP_ACK && !(options->given & OPT_release);
    uint32_t timeout_ms = MAX (client->timeout_ms, persists ? S_ACK_MS : 0);
    options->given |= OPT_deadline;
    options->deadline = timeout_ms;
    request_wait (client, op, options, &timeout_ms);
    return timeout_ms;
}

//  Sends a record, and waits for the reply, but not beyond the deadline.
static int
s_call_until (zgrid_client_t *client, record_t record, options_t options, uint64_t deadline,
              zgrid_entry_t *entry)
{
    int status = s_enter (client, record.op, record.map);
    if (status != ZGRID_OK) {
        if (entry)
            *entry = entry_of (status);
        return status;
    }
    uint32_t timeout_ms = queue_set_timeout (client, record.op, &options);
    uint64_t now = wait_clock (), left = deadline > now ? deadline - now : 1;
    record.options = &options;
    return call_wire (client, &record, (uint32_t) MIN (timeout_ms, left), entry);
}

static int
s_call (zgrid_client_t *client, record_t record, options_t options, zgrid_entry_t *entry)
{
    return s_call_until (client, record, options, TIME_NEVER, entry);
}

options_t
queue_lease_options (uint64_t lease_ms, uint32_t max_attempts)
{
    return (options_t) { .given = OPT_px | (max_attempts ? OPT_attempts : 0),
                         .px = lease_ms ? lease_ms : S_LEASE_MS,
                         .attempts = max_attempts };
}

options_t
queue_delay_options (option_set_t flag, uint64_t delay_ms)
{
    return (options_t) { .given = flag | (delay_ms ? OPT_delay : 0), .delay = delay_ms };
}

void
queue_encode_command (buf_t *out, const char *command, const zgrid_bytes_t *values, uint32_t count)
{
    wire_add_array (out, count + 1);
    wire_add_text (out, command);
    for (uint32_t at = 0; at < count; at++)
        wire_add_bytes (out, request_bytes (values[at]));
}

//  Pushes the values, if there are any, and sets the length of the list.
static int
s_run_command (zgrid_client_t *client, const char *map, bytes_t key, const zgrid_bytes_t *values,
               uint32_t count, options_t options, uint64_t *length)
{
    op_t op = count ? OP_UPDATE : OP_QUERY;
    buf_t words = BUF_INIT;
    queue_encode_command (&words, count ? "RPUSH" : "LLEN", values, count);
    value_t value = { .kind = VALUE_TREE, .bytes = buf_bytes (&words) };
    record_t record = { op, bytes_str (map), &key, &value, NULL };
    zgrid_entry_t entry = entry_of (ZGRID_NOMEM);
    int status = words.failed ? client_fail (client, ZGRID_NOMEM, op_info (op)->name, record.map, NULL)
                              : s_call (client, record, options, length ? &entry : NULL);
    buf_clear (&words);
    if (length)
        *length = (uint64_t) entry.integer;
    return status;
}

int
zgrid_push (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *values,
            size_t count, uint64_t *length)
{
    return zgrid_push_delayed (client, map, key, values, count, 0, length);
}

int
zgrid_push_delayed (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const zgrid_bytes_t *values,
                    size_t count, uint64_t delay_ms, uint64_t *length)
{
    if (length)
        *length = 0;
    if (count > S_PUSH_MAX)
        return client_fail (client, ZGRID_TOOBIG, "UPDATE", bytes_str (map),
                            "push at most 100,000 jobs at a time");
    bool valid = values && count;
    for (size_t at = 0; valid && at < count; at++)
        valid = values[at].data || values[at].size == 0;
    if (!valid)
        return client_fail (client, ZGRID_MALFORMED, "UPDATE", bytes_str (map),
                            "a push needs at least one value, and none may be NULL");
    return s_run_command (client, map, request_bytes (key), values, (uint32_t) count,
                          queue_delay_options (OPT_queue, delay_ms), length);
}

int
zgrid_queue_length (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint64_t *length)
{
    options_t options = { .given = client->skips_kept ? OPT_peek : 0 };
    return s_run_command (client, map, request_bytes (key), NULL, 0, options, length);
}

bool
queue_parse_stats (const zgrid_entry_t *entry, zgrid_queue_stats_t *stats)
{
    mp_reader_t reader = mp_of (request_bytes (entry->value));
    uint32_t pairs;
    bytes_t name;
    *stats = (zgrid_queue_stats_t) { .ready = 0 };
    if (!mp_map (&reader, &pairs))
        return false;
    for (; pairs && mp_bytes (&reader, &name); pairs--) {
        uint64_t *count = bytes_equal (name, bytes_str ("ready"))     ? &stats->ready
                          : bytes_equal (name, bytes_str ("leased"))  ? &stats->leased
                          : bytes_equal (name, bytes_str ("delayed")) ? &stats->delayed
                          : bytes_equal (name, bytes_str ("dead"))    ? &stats->dead
                                                                      : NULL;
        if (!(count ? mp_uint (&reader, count) : mp_skip (&reader)))
            return false;
    }
    return pairs == 0;
}

int
zgrid_queue_stats (zgrid_client_t *client, const char *map, zgrid_bytes_t key, zgrid_queue_stats_t *stats)
{
    bytes_t name = request_bytes (key);
    zgrid_entry_t entry;
    *stats = (zgrid_queue_stats_t) { .ready = 0 };
    int status = call_run (client, (record_t) { OP_JOBS, bytes_str (map), &name, NULL, NULL }, NULL, &entry);
    if (status == ZGRID_OK && !queue_parse_stats (&entry, stats))
        return client_fail (client, ZGRID_WRONGTYPE, "JOBS", bytes_str (map),
                            "the server's reply is invalid");
    return status;
}

zgrid_bytes_t
zgrid_queue_dead (zgrid_bytes_t key, char *buffer, size_t size)
{
    //  The size check ensures that this buffer never has to grow.
    buf_t out = { .data = (uint8_t *) buffer, .room = size };
    if (!key.data || size < key.size + sizeof "{}." QUEUE_DEAD
        || !queue_key_with (request_bytes (key), QUEUE_DEAD, &out))
        return zgrid_str (NULL);
    buffer[out.size] = 0;
    return (zgrid_bytes_t) { buffer, out.size };
}

//  New dead letters are left alone, or a job that keeps failing could prolong the call forever.
static int
s_requeue (zgrid_client_t *client, bytes_t map, bytes_t key, uint64_t limit, uint64_t *total)
{
    for (uint64_t moved = 1, dead; moved && *total < limit;) {
        zgrid_entry_t entry;
        options_t options = { .given = OPT_count, .count = MIN (limit - *total, INT32_MAX) };
        int status = s_call (client, (record_t) { OP_REQUEUE, map, &key, NULL, NULL }, options, &entry);
        if (status != ZGRID_OK)
            return status;
        mp_reader_t reader = mp_of (request_bytes (entry.value));
        uint32_t fields;
        if (!mp_array (&reader, &fields) || !mp_uint (&reader, &moved) || !mp_uint (&reader, &dead))
            return client_fail (client, ZGRID_WRONGTYPE, "REQUEUE", map, "the server's reply is invalid");
        *total += moved;
        limit = MIN (limit, *total + dead);
    }
    return ZGRID_OK;
}

//  The key may be the result of an earlier call, which does not outlive the requests that follow.
static int
s_copy_key (zgrid_client_t *client, const char *op, const char *map, zgrid_bytes_t key, buf_t *copy)
{
    if (key.size && !key.data)
        return client_fail (client, ZGRID_MALFORMED, op, bytes_str (map), "the key must not be NULL");
    buf_add (copy, key.data, key.size);
    return copy->failed ? client_fail (client, ZGRID_NOMEM, op, bytes_str (map), NULL) : ZGRID_OK;
}

int
zgrid_queue_requeue_dead (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint64_t count,
                          uint64_t *moved)
{
    buf_t name = BUF_INIT;
    uint64_t total = 0;
    int status = s_copy_key (client, "REQUEUE", map, key, &name);
    if (status == ZGRID_OK)
        status = s_requeue (client, bytes_str (map), buf_bytes (&name), count ? count : UINT64_MAX, &total);
    buf_clear (&name);
    if (moved)
        *moved = total;
    return status;
}

//  ------------------------------------------------------------------------------------------------
//  Taking

//  Copies the value, because a worker makes other calls, such as zgrid_extend, while it uses the job.
static int
s_keep_value (zgrid_client_t *client, bytes_t map, zgrid_job_t *job)
{
    zgrid_bytes_t value = job->value;
    buf_add (&client->job, value.data, value.size);
    if (client->job.failed)
        return client_fail (client, ZGRID_NOMEM, "TAKE", map, NULL);
    job->value = value.size ? (zgrid_bytes_t) { client->job.data, value.size } : zgrid_str ("");
    return ZGRID_OK;
}

//  Returns ZGRID_OK when the queue may have a job, ZGRID_NOTFOUND at `until`, or an error.
static int
s_await_job (zgrid_client_t *client, bytes_t map, bytes_t key, uint64_t until, uint64_t deadline)
{
    int status = ZGRID_NOTFOUND;
    for (uint64_t now = wait_clock (); status == ZGRID_NOTFOUND && now < until; now = wait_clock ()) {
        zgrid_entry_t entry;
        status = s_call_until (client, (record_t) { OP_WAIT, map, &key, NULL, NULL },
                               (options_t) { .given = OPT_wait, .wait = until - now }, deadline, &entry);
    }
    return status;
}

//  Some failures are reported at once, so repeating the request without a pause could spin.
static void
s_pause (zgrid_client_t *client, uint64_t until)
{
    uint64_t end = wait_clock () + CLIENT_REPEAT_MS;
    end = MIN (end, until);
    while (!wait_is_over (client, end)) {
        wait_turn (client, end);
        future_call (client);
    }
}

int
queue_take (zgrid_client_t *client, bytes_t map, bytes_t key, const zgrid_delivery_options_t *options,
            queue_taken_t *taken)
{
    //  A handle that cannot be used after a fork must fail here, or the loop would treat it as an outage.
    int status = s_enter (client, OP_TAKE, map);
    if (status != ZGRID_OK)
        return status;
    options_t lease = queue_lease_options (options->lease_ms, options->max_attempts);
    uint64_t deadline = options->timeout_ms ? wait_clock () + options->timeout_ms : TIME_NEVER;
    //  The wait ends a little before the deadline, so that an empty queue does not look like an outage.
    uint64_t until = wait_deadline (options->wait_ms),
             margin = MIN (options->timeout_ms / 10, CLIENT_REPEAT_MS);
    until = MIN (until, deadline - margin);
    for (;;) {
        //  An interrupted call would not wait for the reply, so the job would only be released again.
        if (wait_is_over (client, TIME_NEVER))
            return client_fail (client, ZGRID_TIMEOUT, "TAKE", map, "the call was interrupted");
        taken->asked_at = wait_clock ();
        status = s_call_until (client, (record_t) { OP_TAKE, map, &key, NULL, NULL }, lease, deadline,
                               &taken->entry);
        if (status == ZGRID_OK)
            return reply_parse_job (&taken->entry, &taken->job)
                       ? status
                       : client_fail (client, ZGRID_WRONGTYPE, "TAKE", map,
                                      "the server's reply is not a job");
        if (status == ZGRID_NOTFOUND)
            status = s_await_job (client, map, key, until, deadline);
        //  The server wakes only one worker for each job, so this one tries again even at its deadline.
        if (status == ZGRID_OK)
            continue;
        if (!reply_is_transient (status))
            return status;
        s_pause (client, until);
        if (wait_is_over (client, until))
            return status;
    }
}

int
zgrid_take (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint32_t lease_ms, int wait_ms,
            zgrid_job_t *job)
{
    return zgrid_take_counted (client, map, key, lease_ms, wait_ms, 0, job, NULL);
}

int
zgrid_take_counted (zgrid_client_t *client, const char *map, zgrid_bytes_t key, uint32_t lease_ms,
                    int wait_ms, uint32_t max_attempts, zgrid_job_t *job, uint32_t *attempts)
{
    if (attempts)
        *attempts = 0;
    *job = (zgrid_job_t) { .lease_ms = 0 };
    zgrid_delivery_options_t options = { .lease_ms = lease_ms,
                                         .wait_ms = wait_ms,
                                         .max_attempts = max_attempts };
    queue_taken_t taken = { .asked_at = 0 };
    buf_t name = BUF_INIT;
    int status = s_copy_key (client, "TAKE", map, key, &name);
    if (status == ZGRID_OK)
        status = queue_take (client, bytes_str (map), buf_bytes (&name), &options, &taken);
    buf_clear (&name);
    if (status != ZGRID_OK)
        return status;
    if (attempts)
        *attempts = reply_attempts (&taken.entry);
    *job = taken.job;
    buf_clear (&client->job);
    return s_keep_value (client, bytes_str (map), job);
}

//  ------------------------------------------------------------------------------------------------
//  Receipts

static int
s_send_ack (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
            options_t options)
{
    bytes_t name = request_bytes (key);
    value_t value = value_bytes (bytes_str (receipt));
    zgrid_entry_t entry;
    return s_call (client, (record_t) { OP_ACK, bytes_str (map), &name, &value, NULL }, options, &entry);
}

int
zgrid_ack (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt)
{
    return s_send_ack (client, map, key, receipt, (options_t) { .given = 0 });
}

int
zgrid_extend (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
              uint32_t lease_ms)
{
    return s_send_ack (client, map, key, receipt, queue_lease_options (lease_ms, 0));
}

int
zgrid_release (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt)
{
    return zgrid_release_delayed (client, map, key, receipt, 0);
}

int
zgrid_release_delayed (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
                       uint64_t delay_ms)
{
    return s_send_ack (client, map, key, receipt, queue_delay_options (OPT_release, delay_ms));
}

int
queue_encode_release (buf_t *memory, bytes_t receipt, bytes_t reason, value_t *value)
{
    *value = value_bytes (receipt);
    if (reason.size == 0)
        return ZGRID_OK;
    if (!utf8_is_valid (reason))
        return ZGRID_MALFORMED;
    reason.size = MIN (reason.size, S_REASON_MAX);
    while (!utf8_is_valid (reason))
        reason.size--;
    wire_add_array (memory, 2);
    wire_add_bytes (memory, receipt);
    wire_add_str (memory, reason);
    *value = (value_t) { .kind = VALUE_TREE, .bytes = buf_bytes (memory) };
    return memory->failed ? ZGRID_NOMEM : ZGRID_OK;
}

int
zgrid_release_failed (zgrid_client_t *client, const char *map, zgrid_bytes_t key, const char *receipt,
                      uint64_t delay_ms, const char *reason)
{
    bytes_t name = request_bytes (key);
    buf_t memory = BUF_INIT;
    value_t value;
    zgrid_entry_t entry;
    record_t record = { OP_ACK, bytes_str (map), &name, &value, NULL };
    int status = queue_encode_release (&memory, bytes_str (receipt), bytes_str (reason), &value);
    if (status == ZGRID_OK)
        status = s_call (client, record, queue_delay_options (OPT_release, delay_ms), &entry);
    else
        (void) client_fail (client, status, "ACK", record.map, memory.failed ? NULL : QUEUE_BAD_REASON);
    buf_clear (&memory);
    return status;
}
