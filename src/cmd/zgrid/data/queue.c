//  queue: the subcommands of `zgrid queue`.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/zgrid/command_line/commands.h"
#include "dead_letters.h"
#include "cmd/zgrid/command_line/input_lines.h"

#define BATCH_JOBS 1000
#define BATCH_BYTES 32768

static struct {
    bool raw;
    const char *reason;
    uint64_t lease_ms, delay_ms, max_attempts, wait_ms, count;
} s_options;

static zgrid_bytes_t
s_key (const tool_t *self)
{
    return zgrid_str (self->operands[1]);
}

//  ------------------------------------------------------------------------------------------------
//  push

//  Lines of stdin are pushed in batches, because each request waits for the replicas.
typedef struct {
    zgrid_bytes_t values[BATCH_JOBS];
    char text[BATCH_BYTES];
    size_t count, size;
    uint64_t pushed, length; // The jobs that were acknowledged so far, and the queue's length after them
} push_batch_t;

static int
s_print_pushed (const tool_t *self, uint64_t pushed, uint64_t length)
{
    if (self->json)
        return tool_print_json (
            json_pack ("{s:I, s:I}", "pushed", (json_int_t) pushed, "length", (json_int_t) length));
    printf ("%" PRIu64 "\n", length);
    return EXIT_DONE;
}

static int
s_flush (const tool_t *self, push_batch_t *batch)
{
    if (batch->count == 0)
        return ZGRID_OK;
    int status = zgrid_push_delayed (self->client, self->map, s_key (self), batch->values, batch->count,
                                     s_options.delay_ms, &batch->length);
    if (status == ZGRID_OK)
        batch->pushed += batch->count;
    batch->count = batch->size = 0;
    return status;
}

static int
s_add_line (const tool_t *self, push_batch_t *batch, bytes_t line)
{
    bool fits = batch->count < BATCH_JOBS && line.size <= BATCH_BYTES - batch->size;
    int status = fits ? ZGRID_OK : s_flush (self, batch);
    if (status != ZGRID_OK)
        return status;
    if (line.size > BATCH_BYTES) {
        batch->values[batch->count++] = (zgrid_bytes_t) { line.data, line.size };
        return s_flush (self, batch);
    }
    if (line.size)
        memcpy (batch->text + batch->size, line.data, line.size);
    batch->values[batch->count++] = (zgrid_bytes_t) { batch->text + batch->size, line.size };
    batch->size += line.size;
    return ZGRID_OK;
}

//  Returns true if the next line can be read without waiting for the program that writes to stdin.
static bool
s_has_whole_line (input_lines_t *lines)
{
    bool last;
    bytes_t unread = lines_peek (lines, 0, &last);
    return unread.size && memchr (unread.data, '\n', unread.size);
}

static int
s_push_lines (const tool_t *self)
{
    input_lines_t lines = { .file = stdin, .live = true };
    push_batch_t batch = { .count = 0 };
    int status = ZGRID_OK;
    while (status == ZGRID_OK && lines_next (&lines) && !lines.too_long) {
        status = s_add_line (self, &batch, text_input_unmark (bytes_of (lines.line, lines.size)));
        if (status == ZGRID_OK && !s_has_whole_line (&lines))
            status = s_flush (self, &batch);
    }
    const char *problem = lines.too_long ? "a line is too long" : lines.wrong;
    lines_clear (&lines);
    if (status == ZGRID_OK && !problem && batch.pushed == 0)
        status = zgrid_queue_length (self->client, self->map, s_key (self), &batch.length);
    if (status == ZGRID_OK && !problem)
        return s_print_pushed (self, batch.pushed, batch.length);
    int code = status != ZGRID_OK ? tool_fail_client (self, status)
                                  : tool_complain (self, "stdin: %s", problem);
    if (batch.pushed == 0)
        return code;
    tool_warn (self, "the push failed after line %" PRIu64 "; the jobs up to that line are in the queue",
               batch.pushed);
    return EXIT_PARTLY;
}

static int
s_push (const tool_t *self)
{
    size_t count = (size_t) self->operand_count - 2;
    if (count == 0)
        return s_push_lines (self);
    zgrid_bytes_t *values = calloc (count, sizeof *values);
    if (!values)
        return tool_fail (self, ZGRID_NOMEM, NULL);
    char *input = NULL;
    bool valid = true;
    for (size_t at = 0; valid && at < count; at++) {
        const char *operand = self->operands[2 + at];
        values[at] = zgrid_str (operand);
        if (strcmp (operand, "-") == 0)
            valid = input ? tool_reject (self, "only one value can be read from stdin")
                          : tool_value (self, operand, &values[at], &input);
    }
    int code = EXIT_USAGE;
    if (valid) {
        uint64_t length;
        int status = zgrid_push_delayed (self->client, self->map, s_key (self), values, count,
                                         s_options.delay_ms, &length);
        code = status == ZGRID_OK ? s_print_pushed (self, count, length) : tool_fail_client (self, status);
    }
    free (input);
    free (values);
    return code;
}

//  ------------------------------------------------------------------------------------------------
//  The other subcommands

static int
s_take (const tool_t *self)
{
    zgrid_job_t job;
    uint32_t attempts;
    int status = zgrid_take_counted (self->client, self->map, s_key (self), s_options.lease_ms,
                                     (int) s_options.wait_ms, (uint32_t) s_options.max_attempts, &job,
                                     &attempts);
    if (status == ZGRID_NOTFOUND)
        return tool_report (self, status, "the queue is empty");
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    if (!self->json) {
        puts (job.receipt);
        terminal_write (stdout, job.value);
        if (!s_options.raw)
            putchar ('\n');
        return EXIT_DONE;
    }
    json_auto_t *object = json_pack ("{s:s, s:I}", "receipt", job.receipt, "lease_ms",
                                     (json_int_t) job.lease_ms);
    if (object && json_set_bytes (object, "value", job.value)
        && (!s_options.max_attempts
            || json_object_set_new (object, "attempts", json_integer (attempts)) == 0))
        return tool_print_json (json_incref (object));
    return tool_fail (self, ZGRID_NOMEM, NULL);
}

//  Reports the result of a request that has a receipt.
static int
s_report (const tool_t *self, int status)
{
    if (status == ZGRID_NOTFOUND)
        return tool_report (self, status,
                            "no job is leased with this receipt; if its lease has ended, it may run again");
    return tool_finish (self, status);
}

//  Acknowledges the job, or extends its lease if lease_ms is not 0. The library's functions keep trying for
//  30 s during an outage, so they cannot be used if the user has chosen a timeout.
static int
s_send_receipt (const tool_t *self, uint32_t lease_ms)
{
    const char *receipt = self->operands[2];
    zgrid_bytes_t key = s_key (self), value = zgrid_str (receipt);
    if (!self->timeout_ms)
        return lease_ms ? zgrid_extend (self->client, self->map, key, receipt, lease_ms)
                        : zgrid_ack (self->client, self->map, key, receipt);
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t reply;
    options.ttl_ms = lease_ms;
    return zgrid_client_call (self->client, "ACK", self->map, &key, &value, &options, &reply);
}

static int
s_ack (const tool_t *self)
{
    return s_report (self, s_send_receipt (self, 0));
}

static int
s_release (const tool_t *self)
{
    return s_report (self, zgrid_release_failed (self->client, self->map, s_key (self), self->operands[2],
                                                 s_options.delay_ms, s_options.reason));
}

static int
s_extend (const tool_t *self)
{
    uint64_t lease_ms;
    if (!tool_time (self->operands[3], 1, UINT32_MAX, &lease_ms))
        return tool_complain (self, "invalid lease, expected 1 ms to 49 days (such as 30s or 500ms): %s",
                              self->operands[3]);
    if (!tool_check_time_unit (self, self->operands[3]))
        return EXIT_USAGE;
    return s_report (self, s_send_receipt (self, (uint32_t) lease_ms));
}

static int
s_length (const tool_t *self)
{
    uint64_t length = 0;
    zgrid_client_skip_kept (self->client, true); // The read then does not count as a use
    int status = zgrid_queue_length (self->client, self->map, s_key (self), &length);
    return tool_finish_integer (self, status, "length", (int64_t) length);
}

static int
s_stats (const tool_t *self)
{
    zgrid_queue_stats_t stats;
    int status = zgrid_queue_stats (self->client, self->map, s_key (self), &stats);
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    if (self->json)
        return tool_print_json (json_pack ("{s:I, s:I, s:I, s:I}", "ready", (json_int_t) stats.ready,
                                           "leased", (json_int_t) stats.leased, "delayed",
                                           (json_int_t) stats.delayed, "dead", (json_int_t) stats.dead));
    printf ("ready %" PRIu64 "\nleased %" PRIu64 "\ndelayed %" PRIu64 "\ndead %" PRIu64 "\n", stats.ready,
            stats.leased, stats.delayed, stats.dead);
    return EXIT_DONE;
}

static int
s_dead (const tool_t *self)
{
    return dead_letters_print (self, s_options.count);
}

COMMAND (
    queue, HELP_QUEUES + 1, 1, -1,
    "push KEY [VALUE...] [--delay TIME] | queue take KEY [--lease TIME] [--wait TIME] [--max-attempts "
    "N] [--raw] | queue ack KEY RECEIPT | queue extend KEY RECEIPT TIME | queue release KEY RECEIPT "
    "[--delay TIME] [--reason TEXT] | queue length KEY | queue stats KEY | queue dead KEY [--count N]",
    "Push, take and acknowledge the jobs of a queue", .uses_map = true,
    .examples = "queue push mail welcome:ann\nqueue take mail --wait 10s\nqueue ack mail $receipt",
    OPTIONS (FLAG ("raw", s_options.raw, "Do not print a newline after the value", .overridden_by = "json"),
             LIFETIME ("lease", s_options.lease_ms, 3600000,
                       "How long the job is held unless it is extended"),
             LIFETIME ("delay", s_options.delay_ms, INT64_MAX, "Keep the job from workers for this time"),
             NUMBER ("max-attempts", "N", s_options.max_attempts, 65535, "1 to 65535",
                     "Move the job to the dead-letter queue after N failed attempts"),
             STRING ("reason", "TEXT", s_options.reason,
                     "Why the job failed, which it keeps if it becomes a dead letter"),
             WAIT (s_options.wait_ms), COUNT (s_options.count, "List at most N dead letters")))
{
    static const struct {
        const char *name;
        int operands; // Including the name. The subcommand push accepts more
        int (*run) (const tool_t *tool);
    } subcommands[] = { { "push", 2, s_push },     { "take", 2, s_take },       { "ack", 3, s_ack },
                        { "extend", 4, s_extend }, { "release", 3, s_release }, { "length", 2, s_length },
                        { "stats", 2, s_stats },   { "dead", 2, s_dead } };
    for (size_t at = 0; at < sizeof subcommands / sizeof subcommands[0]; at++) {
        if (strcmp (tool->operands[0], subcommands[at].name) != 0)
            continue;
        int extra = tool->operand_count - subcommands[at].operands;
        if (extra < 0 || (extra > 0 && subcommands[at].run != s_push))
            return tool_complain (tool, "wrong number of arguments for queue %s; see zgrid help queue",
                                  subcommands[at].name);
        if (subcommands[at].run != s_take
            && (s_options.lease_ms || s_options.wait_ms || s_options.max_attempts || s_options.raw))
            return tool_complain (tool, "only queue take accepts --lease, --wait, --max-attempts and --raw");
        if (subcommands[at].run != s_push && subcommands[at].run != s_release && s_options.delay_ms)
            return tool_complain (tool, "only queue push and queue release accept --delay");
        if (subcommands[at].run != s_release && s_options.reason)
            return tool_complain (tool, "only queue release accepts --reason");
        if (subcommands[at].run != s_dead && s_options.count)
            return tool_complain (tool, "only queue dead accepts --count");
        return subcommands[at].run (tool);
    }
    return tool_complain (
        tool, "expected push, take, ack, extend, release, length, stats or dead after queue, not %s",
        tool->operands[0]);
}
