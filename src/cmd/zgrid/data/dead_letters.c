//  dead_letters: see dead_letters.h.
//  SPDX-License-Identifier: MPL-2.0
#include "dead_letters.h"

#include <inttypes.h>

#include "protocol/wire.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"

#define REQUEUE_STEP 1000 // Jobs between two checks for progress and signals

static struct {
    uint64_t count;
} s_options;

//  Reads a reply to JOBS up to its dead letters. Returns false if it is invalid.
static bool
s_find_letters (mp_reader_t *reader, uint64_t *total_p, uint32_t *count_p)
{
    uint32_t fields;
    if (!mp_map (reader, &fields))
        return false;
    for (bytes_t name; fields && mp_bytes (reader, &name); fields--) {
        if (bytes_is (name, "dead_letters"))
            return mp_array (reader, count_p);
        if (!(bytes_is (name, "dead") ? mp_uint (reader, total_p) : mp_skip (reader)))
            return false;
    }
    return false;
}

static int
s_print_letter (const tool_t *self, mp_reader_t *reader)
{
    uint32_t count;
    bytes_t job, why;
    if (!mp_array (reader, &count) || count != 2 || !mp_bytes (reader, &job) || !mp_bytes (reader, &why))
        return tool_report (self, ZGRID_WRONGTYPE, "the server's reply is invalid");
    const zgrid_bytes_t value = { job.data, job.size }, reason = { why.data, why.size };
    if (!self->json) {
        tool_print_escaped (value);
        putchar ('\t');
        tool_print_escaped (reason.size ? reason : zgrid_str ("-"));
        putchar ('\n');
        return EXIT_DONE;
    }
    json_auto_t *object = json_object ();
    if (object && json_set_bytes (object, "value", value)
        && (reason.size == 0 || json_set_bytes (object, "reason", reason)))
        return tool_print_json (json_incref (object));
    return tool_fail (self, ZGRID_NOMEM, NULL);
}

int
dead_letters_print (const tool_t *self, uint64_t limit)
{
    const zgrid_bytes_t key = zgrid_str (self->operands[1]);
    uint64_t printed = 0, end = limit ? limit : UINT64_MAX;
    int code = EXIT_DONE;
    while (code == EXIT_DONE && printed < end && !ferror (stdout)) {
        char digits[24];
        snprintf (digits, sizeof digits, "%" PRIu64, printed);
        const zgrid_bytes_t first = zgrid_str (digits);
        zgrid_entry_t reply;
        int status = zgrid_client_call (self->client, "JOBS", self->map, &key, &first, NULL, &reply);
        if (status != ZGRID_OK)
            return tool_fail_client (self, status);
        mp_reader_t reader = mp_of (bytes_of (reply.value.data, reply.value.size));
        uint64_t total = 0;
        uint32_t count;
        if (!s_find_letters (&reader, &total, &count))
            return tool_fail (self, ZGRID_WRONGTYPE, "the reply has no list of dead letters");
        if (count == 0)
            break;
        end = total < end ? total : end;
        for (; code == EXIT_DONE && count && printed < end; count--, printed++)
            code = s_print_letter (self, &reader);
    }
    return code;
}

//  It sends one request even without dead letters, so that a missing permission is reported.
static int
s_requeue (const tool_t *self, zgrid_bytes_t key, uint64_t wanted, uint64_t *moved_p)
{
    progress_t progress;
    uint64_t step;
    int status;
    progress_begin (&progress, "requeued", wanted, self->json);
    do {
        uint64_t left = wanted ? wanted - *moved_p : 1;
        status = zgrid_queue_requeue_dead (self->client, self->map, key,
                                           left < REQUEUE_STEP ? left : REQUEUE_STEP, &step);
        *moved_p += step;
        progress_show (&progress, *moved_p, *moved_p);
    } while (status == ZGRID_OK && step && *moved_p < wanted && !tool_stop_requested ());
    progress_end (&progress);
    return status;
}

//  It counts the dead letters first, or else jobs that keep failing would keep it running.
COMMAND (requeue, HELP_QUEUES + 2, 1, 1, "QUEUE [--count N]",
         "Return the dead letters of a queue to its back", .uses_map = true,
         .examples = "requeue mail --count 10", OPTIONS (COUNT (s_options.count, "Return at most N jobs")))
{
    const zgrid_bytes_t key = zgrid_str (tool->operands[0]);
    zgrid_queue_stats_t stats;
    int status = zgrid_queue_stats (tool->client, tool->map, key, &stats);
    if (status != ZGRID_OK)
        return tool_fail_client (tool, status);
    uint64_t moved = 0,
             wanted = s_options.count && s_options.count < stats.dead ? s_options.count : stats.dead;
    tool_catch_stop_signals ();
    status = s_requeue (tool, key, wanted, &moved);
    int code = status == ZGRID_OK ? EXIT_DONE : tool_fail_client (tool, status);
    if (status != ZGRID_OK && moved == 0)
        return code;
    if (status != ZGRID_OK || (tool_stop_requested () && moved < wanted)) {
        tool_warn (tool, "stopped after %" PRIu64 " of %" PRIu64 " jobs; run the command again for the rest",
                   moved, wanted);
        return EXIT_PARTLY;
    }
    return tool_finish_integer (tool, status, "requeued", (int64_t) moved);
}
