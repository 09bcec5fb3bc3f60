//  verify: `zgrid verify` and `zgrid repair`. The primaries compare the replicas; this polls them.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/removal.h"

#define WINDOW 512        // Partitions that are polled at a time
#define PAUSE_MS 100      // Between two polls
#define PATIENCE_MS 60000 // Without any progress, unless --wait is given
#define COMPLETE 1000     // The progress of a finished partition

static struct {
    bool accept_data_loss;
    uint64_t wait_ms;
} s_options;

typedef struct {
    json_t *reply;      // The latest one; NULL: none yet
    json_t *difference; // The latest one in any reply
    bool finished, repaired;
    json_int_t best; // The most progress so far, so that a pass that keeps restarting does not count
} s_partition_t;

typedef struct {
    tool_t *tool;
    uint32_t first, end; // The range of partitions to compare
    uint32_t next;       // Where the next poll begins
    uint32_t copies;
    partition_key_t *keys;
    s_partition_t *partitions;
    double started, advanced;
} s_run_t;

static bool
s_is (const s_partition_t *partition, const char *state)
{
    return strcmp (cluster_text (partition->reply, "state"), state) == 0;
}

static int
s_open (s_run_t *self, tool_t *tool)
{
    int code = EXIT_DONE;
    *self = (s_run_t) { .tool = tool, .started = progress_now () };
    json_auto_t *tree = cluster_read (tool, &code);
    if (!tree)
        return code;
    uint32_t count = (uint32_t) cluster_number (tree, "partitions");
    self->copies = (uint32_t) cluster_number (tree, "copies_now");
    int64_t number = 0;
    if (strcmp (cluster_text (tree, "state"), "LEFT") == 0)
        return tool_report (tool, ZGRID_UNAVAILABLE, "this node has left the cluster; ask a current member");
    if (tool->operand_count && !tool_integer (tool->operands[0], 0, (int64_t) count - 1, &number))
        return tool_complain (tool, "invalid partition number: %s; this cluster has partitions 0 to %u",
                              tool->operands[0], count - 1);
    self->keys = cluster_partition_keys (count);
    self->partitions = calloc (count + 1, sizeof *self->partitions);
    if (!self->keys || !self->partitions)
        return tool_fail (tool, ZGRID_NOMEM, NULL);
    self->first = self->next = (uint32_t) number;
    self->end = tool->operand_count ? self->first + 1 : count;
    return EXIT_DONE;
}

static int
s_close (s_run_t *self, int code)
{
    for (uint32_t at = self->first; at < self->end; at++) {
        json_decref (self->partitions[at].reply);
        json_decref (self->partitions[at].difference);
    }
    free (self->partitions);
    free (self->keys);
    return code;
}

//  ----------------------------------------------------------------------------------------------
//  Polling

static zgrid_future_t *
s_send (const s_run_t *self, uint32_t partition, const char *words)
{
    zgrid_bytes_t key = zgrid_str (self->keys[partition]), value = zgrid_str (words);
    return zgrid_client_call_future (self->tool->client, "VERIFY", "verify", &key, &value, NULL);
}

static void
s_note (s_run_t *self, s_partition_t *partition, json_t *reply)
{
    bool was_rebuilding = s_is (partition, "rebuilding");
    json_decref (partition->reply);
    partition->reply = reply;
    if (json_object_get (reply, "difference")) {
        json_decref (partition->difference);
        partition->difference = json_incref (json_object_get (reply, "difference"));
    }
    partition->repaired = partition->repaired || cluster_number (reply, "repaired");
    //  A repair leaves one replica until the rebuild starts. The primary says "rebuilding" then, unless it
    //  has just taken over and cannot tell that the repair belongs to this run.
    bool is_single = s_is (partition, "single") && !partition->repaired;
    partition->finished = s_is (partition, "equal") || s_is (partition, "different") || is_single;
    if (was_rebuilding != s_is (partition, "rebuilding"))
        partition->best = 0;
    if (partition->finished || cluster_number (reply, "progress") > partition->best) {
        partition->best = cluster_number (reply, "progress");
        self->advanced = progress_now ();
    }
}

//  Returns an exit code. A partition that is unavailable is not an error, because it may come back.
static int
s_receive (s_run_t *self, uint32_t partition, zgrid_future_t *future)
{
    if (!future)
        return tool_fail (self->tool, ZGRID_NOMEM, NULL);
    zgrid_future_wait (future, 0);
    const zgrid_entry_t *entry = zgrid_future_entry (future);
    int status = entry->status;
    if (status == ZGRID_OK)
        s_note (self, &self->partitions[partition], tree_to_json (entry->value));
    else if (tool_exit_code (status) != EXIT_UNREACHABLE && status != ZGRID_BUSY)
        return cluster_refused (self->tool, status, entry);
    return EXIT_DONE;
}

static int
s_poll (s_run_t *self)
{
    zgrid_future_t *futures[WINDOW];
    uint32_t polled[WINDOW], count = 0;
    char age[24];
    int code = EXIT_DONE;
    snprintf (age, sizeof age, "%.0f", (progress_now () - self->started) * 1000);
    for (uint32_t left = self->end - self->first; left && count < WINDOW; left--) {
        if (!self->partitions[self->next].finished) {
            polled[count] = self->next;
            futures[count++] = s_send (self, self->next, age);
        }
        self->next = self->next + 1 < self->end ? self->next + 1 : self->first;
    }
    for (uint32_t at = 0; at < count; at++) {
        if (code == EXIT_DONE)
            code = s_receive (self, polled[at], futures[at]);
        zgrid_future_destroy (&futures[at]);
    }
    return code;
}

static uint64_t
s_total (const s_run_t *self, const char *name)
{
    uint64_t sum = 0;
    for (uint32_t at = self->first; at < self->end; at++)
        sum += (uint64_t) cluster_number (self->partitions[at].reply, name);
    return sum;
}

static bool
s_keeps_waiting (const s_run_t *self)
{
    double deadline = s_options.wait_ms ? self->started + (double) s_options.wait_ms / 1000
                                        : self->advanced + PATIENCE_MS / 1000.0;
    for (uint32_t at = self->first; at < self->end; at++)
        if (!self->partitions[at].finished)
            return progress_now () < deadline;
    return false;
}

static int
s_wait (s_run_t *self)
{
    progress_t progress;
    int code;
    progress_begin (&progress, "compared", (uint64_t) (self->end - self->first) * COMPLETE, self->tool->json);
    self->advanced = progress_now ();
    while ((code = s_poll (self)) == EXIT_DONE && s_keeps_waiting (self)) {
        progress_show (&progress, s_total (self, "entries"), s_total (self, "progress"));
        nanosleep (&(struct timespec) { .tv_nsec = PAUSE_MS * 1000000L }, NULL);
    }
    progress_end (&progress);
    return code;
}

//  ----------------------------------------------------------------------------------------------
//  The result

typedef enum { S_EQUAL, S_REPAIRED, S_DIFFERENT, S_SINGLE, S_UNFINISHED, S_RESULTS } s_result_t;

static const struct {
    const char *name, *sentence;
} s_results[S_RESULTS] = {
    { "equal", NULL },
    { "repaired", "the replicas differed, and have been repaired" },
    { "different", "the replicas differ, and there is no evidence of which one is right" },
    { "single", NULL },
    { "unfinished", "the replicas differed, and the repair or comparison has not finished" },
};

static s_result_t
s_result (const s_partition_t *partition)
{
    if (s_is (partition, "equal"))
        return partition->repaired ? S_REPAIRED : S_EQUAL;
    return !partition->finished ? S_UNFINISHED : s_is (partition, "different") ? S_DIFFERENT : S_SINGLE;
}

static bool
s_has_differed (const s_partition_t *partition)
{
    return s_results[s_result (partition)].sentence
           && (partition->repaired || partition->difference || s_is (partition, "different"));
}

static void
s_print_replica (json_t *replica)
{
    json_t *item = json_object_get (replica, "item");
    char *text = item ? json_dumps (item, JSON_ENSURE_ASCII) : NULL;
    fputs ("  ", stdout);
    tool_print_escaped (zgrid_str (cluster_text (replica, "member")));
    printf ("%s: %s\n", cluster_number (replica, "outvoted") ? " (outvoted)" : "",
            text                                ? text
            : cluster_number (replica, "items") ? "the key could not be identified"
                                                : "the key is missing");
    free (text);
}

static void
s_print_text (const s_run_t *self, const unsigned *counts)
{
    for (uint32_t at = self->first; at < self->end; at++) {
        const s_partition_t *partition = &self->partitions[at];
        if (!s_has_differed (partition))
            continue;
        printf ("partition %u: %s\n", at, s_results[s_result (partition)].sentence);
        for (size_t index = 0; index < json_array_size (partition->difference); index++)
            s_print_replica (json_array_get (partition->difference, index));
        if (s_result (partition) == S_DIFFERENT)
            printf ("  Other keys may differ too. To keep one member's replica, run "
                    "`zgrid repair %u MEMBER --accept-data-loss`.\n",
                    at);
    }
    printf ("compared %" PRIu64
            " entries (%.1f MB) in %.1f s; partitions: %u equal, %u repaired, %u different\n",
            s_total (self, "entries"), (double) s_total (self, "bytes") / 1e6,
            progress_now () - self->started, counts[S_EQUAL], counts[S_REPAIRED], counts[S_DIFFERENT]);
    if (s_total (self, "unconverged"))
        printf ("entries of AP maps that were skipped because they have not converged: %" PRIu64 "\n",
                s_total (self, "unconverged"));
    if (counts[S_SINGLE])
        printf ("partitions that were skipped because they have only one replica: %u\n", counts[S_SINGLE]);
    if (counts[S_UNFINISHED])
        printf ("partitions that did not finish in time: %u; run `zgrid check`, and try again\n",
                counts[S_UNFINISHED]);
}

static int
s_print_json (const s_run_t *self, const unsigned *counts)
{
    json_t *summary = json_pack ("{sIsIsIsf}", "entries", (json_int_t) s_total (self, "entries"), "bytes",
                                 (json_int_t) s_total (self, "bytes"), "unconverged",
                                 (json_int_t) s_total (self, "unconverged"), "seconds",
                                 progress_now () - self->started);
    json_t *differences = json_array ();
    for (unsigned result = 0; result < S_RESULTS; result++)
        json_object_set_new (summary, s_results[result].name, json_integer (counts[result]));
    for (uint32_t at = self->first; at < self->end; at++) {
        const s_partition_t *partition = &self->partitions[at];
        if (s_has_differed (partition))
            json_array_append_new (differences, json_pack ("{sisssO?}", "partition", (int) at, "result",
                                                           s_results[s_result (partition)].name, "replicas",
                                                           partition->difference));
    }
    json_object_set_new (summary, "differences", differences);
    return tool_print_json (summary);
}

void
verify_warn_about_saved_replicas (const tool_t *tool, const char *member)
{
    int status;
    json_auto_t *tree = cluster_fetch (tool->client, tool->map, NULL, &status);
    if (!tree)
        tool_warn (tool, "could not find out whether a member has saved a replica; run `zgrid check`");
    JSON_EACH (finding, json_object_get (tree, "findings")) {
        const char *name = cluster_text (finding, "name");
        bool is_saved = strcmp (name, "diverged") == 0
                        || (member && strcmp (name, "unconfirmed writes") == 0);
        if (is_saved && (!member || strcmp (cluster_text (finding, "member"), member) == 0))
            tool_warn (tool, "%s", cluster_text (finding, "text"));
    }
}

static int
s_report (const s_run_t *self)
{
    unsigned counts[S_RESULTS] = { 0 };
    for (uint32_t at = self->first; at < self->end; at++)
        counts[s_result (&self->partitions[at])]++;
    if (!self->tool->json)
        s_print_text (self, counts);
    else if (s_print_json (self, counts) != EXIT_DONE)
        return EXIT_PARTLY;
    bool incomplete = counts[S_UNFINISHED] || (counts[S_SINGLE] && self->copies > 1);
    int code = tool_flush (counts[S_DIFFERENT] ? EXIT_NO : incomplete ? EXIT_PARTLY : EXIT_DONE);
    //  Equal replicas can all be copies of a corrupt primary, and then only a saved one has the right values.
    //  This leaves the exit status alone, because a successful repair saves a replica too.
    verify_warn_about_saved_replicas (self->tool, NULL);
    return code;
}

//  ----------------------------------------------------------------------------------------------
//  Commands

COMMAND (verify, HELP_ADMIN + 7, 0, 1, "[PARTITION] [--wait TIME]",
         "Compare the replicas now, and repair those that a majority contradicts", .examples = "verify 7",
         OPTIONS (WAIT (s_options.wait_ms)))
{
    s_run_t run;
    int code = s_open (&run, tool);
    if (code == EXIT_DONE)
        code = s_wait (&run);
    return s_close (&run, code == EXIT_DONE ? s_report (&run) : code);
}

static int
s_keep (s_run_t *self, const char *member)
{
    char words[256];
    snprintf (words, sizeof words, "keep %s", member);
    zgrid_future_t *future = s_send (self, self->first, words);
    int code = s_receive (self, self->first, future);
    zgrid_future_destroy (&future);
    self->partitions[self->first].finished = false;
    return code == EXIT_DONE ? s_wait (self) : code;
}

//  It compares first, so that no replica is discarded because of a difference that no longer exists.
COMMAND (repair, HELP_ADMIN + 8, 2, 2, "PARTITION MEMBER --accept-data-loss [--wait TIME]",
         "Keep one member's replica of a partition whose replicas differ",
         .examples = "repair 7 n1 --accept-data-loss",
         OPTIONS (WAIT (s_options.wait_ms),
                  FLAG ("accept-data-loss", s_options.accept_data_loss,
                        "Confirm that the lost replicas' data is discarded permanently")))
{
    if (!s_options.accept_data_loss)
        return tool_complain (tool, "this permanently discards the partition's other replicas; rerun with "
                                    "--accept-data-loss to confirm");
    s_run_t run;
    int code = s_open (&run, tool);
    if (code == EXIT_DONE)
        code = s_wait (&run);
    if (code == EXIT_DONE && run.first < run.end && s_is (&run.partitions[run.first], "different")) {
        removal_announce (tool,
                          "repair will discard the entries of partition %s that differ from those on %s",
                          tool->operands[0], tool->operands[1]);
        code = s_keep (&run, tool->operands[1]);
    }
    return s_close (&run, code == EXIT_DONE ? s_report (&run) : code);
}
