//  moves: commands that cause migrations, and wait for them: drain, rebalance, move; and status
//  --watch.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/view/view.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/queries/durability.h"
#include "cmd/zgrid/queries/migration_progress.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/text_table.h"

#define SILENCE_MAX 60.0 // Seconds without an answer after which waiting ends
#define SETTLE 5.0       // Seconds after which the server knows the coordinator's decision

static struct {
    bool no_wait, cancel, dry_run, pause, resume, unpin, accept_data_loss;
    const char *rate;
    uint64_t wait_ms;
} s_options;

#define S_NO_WAIT                                                                                            \
    FLAG ("no-wait", s_options.no_wait, "Return without waiting for data to move", .excludes = "wait")

//  Returns the exit code when it is finished; -1: not yet. `why` becomes the message.
typedef int (judge_fn) (void *arg, json_t *tree, migration_progress_sample_t *sample, char *why, size_t room);

//  The request, and its purpose.
typedef struct {
    tool_t *tool;
    judge_fn *judge;
    void *arg;
} progress_wait_t;

static int
s_print_result (const tool_t *self, int code, const char *text)
{
    if (!self->json)
        terminal_printf (code == EXIT_DONE ? stdout : stderr, code == EXIT_DONE ? "%s\n" : "zgrid: %s\n",
                         text);
    else if (code != EXIT_DONE) {
        json_t *error = json_pack ("{s:s, s:s}", "error", text, "status",
                                   code == EXIT_UNREACHABLE ? "TIMEOUT" : "UNAVAILABLE");
        terminal_write_json (stderr, error);
        json_decref (error);
    }
    return code;
}

//  Time since the last answer. Returns whether to ask again.
static bool
s_request_again (const progress_wait_t *self, migration_progress_t *watch, double since, double until)
{
    double now = progress_now ();
    if ((s_options.wait_ms && now >= until) || now - since > SILENCE_MAX)
        return false;
    migration_progress_sample_t sample = watch->last;
    snprintf (sample.waits, sizeof sample.waits, "a reply from the server");
    sample.silent = true;
    return watch->sampled_at == 0 || migration_progress_show (watch, &sample, false) == EXIT_DONE;
}

//  Shows the progress until judge says that it is finished, or until the timeout.
static int
s_wait (progress_wait_t *self, FILE *out)
{
    tool_t *tool = self->tool;
    migration_progress_t watch;
    char why[512] = "";
    int code = -1, shown = EXIT_DONE;
    double heard = progress_now (), until = heard + (double) s_options.wait_ms / 1000;
    migration_progress_begin (&watch, tool, out);
    while (code < 0 && shown == EXIT_DONE) {
        int status;
        json_t *tree = cluster_fetch (tool->client, tool->map, "moves", &status);
        if (tree) {
            heard = progress_now ();
            migration_progress_sample_t sample = migration_progress_sample (&watch, tree);
            code = self->judge (self->arg, tree, &sample, why, sizeof why);
            if (code < 0 && s_options.wait_ms && progress_now () >= until) {
                code = EXIT_UNREACHABLE;
                snprintf (why, sizeof why,
                          sample.left ? "not finished after %" PRIu64
                                        " ms; migration continues in the background"
                                      : "stopped waiting after %" PRIu64 " ms; no migration is left",
                          s_options.wait_ms);
            }
            shown = migration_progress_show (&watch, &sample, code >= 0);
        } else if (tool_exit_code (status) != EXIT_UNREACHABLE
                   || !s_request_again (self, &watch, heard, until)) {
            migration_progress_end (&watch);
            return tool_fail (tool, status, zgrid_client_error (tool->client));
        }
        json_decref (tree);
        if (code < 0)
            migration_progress_pause (&watch);
    }
    migration_progress_end (&watch);
    return shown == EXIT_DONE ? s_print_result (tool, code, why) : shown;
}

//  ----------------------------------------------------------------------------------------------
//  drain

typedef struct {
    const tool_t *tool;
    const char *name;   // Of the member, or its id
    char id[20];        // "": no such member was seen yet
    bool leaving;       // It was seen leaving
    bool has_warned;    // About its unconfirmed writes
    bool has_explained; // That it waits for a comparison
    double since;
    int64_t total;
} drain_t;

//  True if another member can take over the data.
static bool
s_has_heir (json_t *tree, const char *id)
{
    JSON_EACH (member, json_object_get (tree, "members"))
        if (strcmp (cluster_text (member, "id"), id) && !cluster_flag (member, "witness")
            && strcmp (cluster_text (member, "status"), "UP") == 0)
            return true;
    return false;
}

//  Finds the member as the coordinator does: by name the one that is UP, if there are several; or by id.
static json_t *
s_find (json_t *tree, const char *name)
{
    json_t *found = NULL;
    JSON_EACH (member, json_object_get (tree, "members")) {
        bool named = strcmp (cluster_text (member, "name"), name) == 0;
        bool up = strcmp (cluster_text (member, "status"), "UP") == 0;
        if ((named && (up || !found)) || (!found && strcmp (cluster_text (member, "id"), name) == 0))
            found = member;
    }
    return found;
}

//  True, and *why lists their ids, if several members have that name. SUSPECT ones count only if there is no
//  other: the member may have been restarted.
static bool
s_has_twins (json_t *tree, const char *name, char *why, size_t room)
{
    json_t *members = json_object_get (tree, "members");
    for (int suspects = 0; suspects < 2; suspects++) {
        size_t count = 0;
        size_t used = (size_t) snprintf (why, room,
                                         "several members are named %s; use one of these IDs instead:", name);
        JSON_EACH (member, members) {
            const char *status = cluster_text (member, "status");
            if (strcmp (cluster_text (member, "name"), name) || (strcmp (status, "SUSPECT") == 0) != suspects)
                continue;
            count++;
            if (used < room)
                used += (size_t) snprintf (why + used, room - used, " %s (%s)", cluster_text (member, "id"),
                                           status);
        }
        if (count)
            return count > 1;
    }
    return false;
}

//  Later the id is used: another member may get the same name.
static json_t *
s_follow (drain_t *self, json_t *tree)
{
    json_t *member = s_find (tree, *self->id ? self->id : self->name);
    if (member && !*self->id)
        snprintf (self->id, sizeof self->id, "%s", cluster_text (member, "id"));
    return member;
}

//  The operator may erase the member's disk next, so its saved replicas are mentioned now. Diverged ones
//  keep the member in the cluster, and waiting would not change that.
static int
s_judge_saved_replicas (drain_t *self, const char *member, char *why, size_t room)
{
    int status;
    json_auto_t *tree = cluster_fetch (self->tool->client, self->tool->map, NULL, &status);
    const char *waits = NULL;
    JSON_EACH (finding, json_object_get (tree, "findings")) {
        const char *name = cluster_text (finding, "name"), *text = cluster_text (finding, "text");
        if (strcmp (cluster_text (finding, "member"), member) != 0)
            continue;
        if (strcmp (name, "diverged") == 0) {
            snprintf (why, room, "%s has handed over its data, but leaves only once this is resolved: %s",
                      self->name, text);
            return EXIT_NO;
        }
        if (strcmp (name, "unconfirmed writes") == 0 && !self->has_warned) {
            tool_warn (self->tool, "%s", text);
            self->has_warned = true;
        }
        if (strcmp (name, "leaving with its replicas") == 0)
            waits = text;
    }
    if (waits && !self->has_explained)
        tool_warn (self->tool, "%s", waits);
    self->has_explained |= waits != NULL;
    return -1;
}

static int
s_judge_drain (void *arg, json_t *tree, migration_progress_sample_t *sample, char *why, size_t room)
{
    drain_t *self = arg;
    json_t *member = s_follow (self, tree);
    const char *status = cluster_text (member, "status");
    int64_t left = cluster_number (member, "primaries") + cluster_number (member, "copies")
                   + cluster_flag (member, "voter");
    self->total = left > self->total ? left : self->total;
    sample->total = self->total;
    sample->left = left;
    sample->parts = 0;
    sample->paused = false; // Pausing affects only balancing
    if (!member) {
        snprintf (why, room, "%s has left", self->name);
        return EXIT_DONE;
    }
    if (strcmp (status, "LEAVING") == 0) {
        self->leaving = true;
        //  It must not be stopped until it has left, because it compares its former replicas.
        if (left == 0)
            return s_judge_saved_replicas (self, cluster_text (member, "name"), why, room);
        if (s_has_heir (tree, self->id))
            return -1;
        snprintf (why, room,
                  "no other member can take over the data on %s; use drain --cancel to cancel the drain",
                  self->name);
        return EXIT_NO;
    }
    if (!self->leaving && progress_now () - self->since < SETTLE)
        return -1;
    //  The member that was asked may be the only one that cannot reach it.
    if (strcmp (status, "SUSPECT") == 0)
        snprintf (
            why, room,
            "%s is unreachable from the member that was asked (SUSPECT); the drain continues if the others "
            "reach it, and otherwise resumes when it is back",
            self->name);
    else
        snprintf (why, room, "%s is not leaving: it is %s", self->name, status);
    return EXIT_NO;
}

COMMAND (drain, HELP_ADMIN + 4, 1, 1,
         "MEMBER [--no-wait | --wait TIME] | drain --cancel MEMBER | drain MEMBER --accept-data-loss",
         "Move all data off a member and remove it from the cluster", .examples = "drain n3 --wait 10m",
         OPTIONS (WAIT (s_options.wait_ms), S_NO_WAIT,
                  FLAG ("cancel", s_options.cancel, "Cancel the drain and keep the member"),
                  FLAG ("accept-data-loss", s_options.accept_data_loss,
                        "Give up the diverged replicas of an unreachable member", .excludes = "cancel")))
{
    if (s_options.accept_data_loss && (s_options.no_wait || s_options.wait_ms))
        return tool_complain (tool, "--accept-data-loss cannot be used with --wait or --no-wait");
    if (s_options.accept_data_loss)
        return cluster_carry_out (tool, (const char *[]) { "drain", tool->operands[0], "accept-data-loss" },
                                  3);
    if (s_options.cancel && (s_options.no_wait || s_options.wait_ms))
        return tool_complain (tool, "--cancel cannot be used with --wait or --no-wait");
    zgrid_entry_t entry;
    drain_t drain = { .tool = tool, .name = tool->operands[0], .since = progress_now () };
    int code = EXIT_DONE;
    json_auto_t *tree = cluster_read (tool, &code);
    if (!tree)
        return code;
    char why[512];
    if (s_has_twins (tree, drain.name, why, sizeof why))
        return s_print_result (tool, EXIT_NO, why);
    json_t *member = s_follow (&drain, tree);
    bool stays = member && !s_has_heir (tree, drain.id);
    if (s_options.cancel)
        return cluster_carry_out (tool, (const char *[]) { "drain", drain.name, "cancel" }, 3);
    if (stays)
        return s_print_result (tool, EXIT_NO, "no other member can take over its data");
    if (member && !cluster_flag (member, "witness"))
        durability_warn_drain (tool, tree, drain.id);
    if (member && s_options.no_wait) // Its findings leave the cluster with it
        verify_warn_about_saved_replicas (tool, cluster_text (member, "name"));
    const char *words[] = { "drain", drain.name };
    if (s_options.no_wait)
        return cluster_carry_out (tool, words, 2);
    int status = cluster_order (tool, words, 2, &entry);
    if (status != ZGRID_OK)
        return cluster_refused (tool, status, &entry);
    progress_wait_t wait = { tool, s_judge_drain, &drain };
    return s_wait (&wait, stderr);
}

//  ----------------------------------------------------------------------------------------------
//  rebalance

static json_t *
s_plan_row (json_t *row)
{
    return json_pack ("{s:O?, s:O?, s:O?, s:O?}", "partition", json_array_get (row, 0), "kind",
                      json_array_get (row, 1), "from", json_array_get (row, 2), "to",
                      json_array_get (row, 3));
}

//  Pending migrations, without starting them.
static int
s_dry_run (tool_t *self)
{
    int status, code = EXIT_DONE;
    json_auto_t *tree = cluster_fetch (self->client, self->map, "plan", &status);
    if (!tree)
        return tool_fail_client (self, status);
    json_t *plan = json_object_get (tree, "plan"), *row;
    size_t index;
    if (!json_is_array (plan))
        return tool_report (self, ZGRID_WRONGTYPE, "invalid reply: the rebalancing plan is missing");
    if (self->json) {
        for (index = 0; code == EXIT_DONE && index < json_array_size (plan); index++)
            code = tool_print_json (s_plan_row (json_array_get (plan, index)));
        return code;
    }
    text_table_t table = { 0 };
    text_table_add (&table, "!>PARTITION\tKIND:7\t!FROM -> TO\n");
    json_array_foreach (plan, index, row)
        text_table_add (&table, "%lld\t%s\t%s -> %s\n", json_integer_value (json_array_get (row, 0)),
                        cluster_text_at (row, 1), cluster_text_at (row, 2), cluster_text_at (row, 3));
    text_table_print (&table, stdout);
    printf ("%zu moves\n", json_array_size (plan));
    return EXIT_DONE;
}

typedef struct {
    int64_t version; // Of the view at the start
    double since;
} rebalance_t;

static int
s_judge_rebalance (void *arg, json_t *tree, migration_progress_sample_t *sample, char *why, size_t room)
{
    rebalance_t *self = arg;
    bool settled = progress_now () - self->since >= SETTLE
                   || cluster_number (tree, "version") > self->version;
    if (sample->left || cluster_number (cluster_health (tree), "moving"))
        self->since = 0; // There was something to do
    else if (sample->total == 0 && (settled || self->since <= 0)) {
        snprintf (why, room, "balanced");
        return EXIT_DONE;
    }
    return -1;
}

//  Nothing is moved for balance while a member may come back, so "balanced" alone would mislead.
static void
s_warn_about_missing_members (tool_t *tool)
{
    int status;
    json_auto_t *tree = cluster_fetch (tool->client, tool->map, NULL, &status);
    JSON_EACH (finding, json_object_get (tree, "findings"))
        if (strncmp (cluster_text (finding, "name"), "silent", strlen ("silent")) == 0)
            tool_warn (tool, "balancing waits until member %s is back, or has been forgotten",
                       cluster_text (finding, "member"));
}

//  Sends one request; the reply's text is converted if it is a number. Returns an exit code.
static int
s_order (tool_t *self, const char *word, const char *value, int64_t *number)
{
    const char *words[] = { "rebalance", word, value };
    zgrid_entry_t entry;
    int status = cluster_order (self, words, word ? value ? 3 : 2 : 1, &entry);
    if (status != ZGRID_OK)
        return cluster_refused (self, status, &entry);
    char text[32];
    snprintf (text, sizeof text, "%.*s", (int) (entry.value.size < 31 ? entry.value.size : 31),
              (const char *) entry.value.data);
    if (!tool_integer (text, 0, INT64_MAX, number))
        *number = 0;
    return EXIT_DONE;
}

COMMAND (rebalance, HELP_ADMIN + 5, 0, 0,
         "[--dry-run] | rebalance [--rate BYTES] [--pause | --resume] [--no-wait | --wait TIME]",
         "Spread data evenly across the members", .examples = "rebalance --rate 8M",
         OPTIONS (WAIT (s_options.wait_ms, .overridden_by = "pause"), S_NO_WAIT,
                  FLAG ("dry-run", s_options.dry_run, "Print what would be done, and change nothing"),
                  STRING ("rate", "BYTES", s_options.rate,
                          "Rate limit in bytes per second per member (0: no limit)"),
                  FLAG ("pause", s_options.pause, "Pause rebalancing"),
                  FLAG ("resume", s_options.resume, "Resume rebalancing")))
{
    int64_t number = 0;
    bool orders = s_options.rate || s_options.pause || s_options.resume;
    if (s_options.dry_run && (orders || s_options.no_wait || s_options.wait_ms))
        return tool_complain (tool, "--dry-run cannot be used with other rebalance options");
    if (s_options.pause && s_options.resume)
        return tool_complain (tool, "--pause and --resume cannot be used together");
    uint64_t rate = 0;
    if (s_options.rate && !tool_size (s_options.rate, INT64_MAX, &rate))
        return tool_complain (
            tool, "--rate must be in bytes per second (such as 8M or 8000000, or 0 for no limit), not %s",
            s_options.rate);
    char digits[24];
    snprintf (digits, sizeof digits, "%" PRIu64, rate);
    if (s_options.dry_run)
        return s_dry_run (tool);
    rebalance_t rebalance = { .since = progress_now () };
    int code = EXIT_DONE;
    json_auto_t *tree = cluster_read (tool, &code);
    if (!tree)
        return code;
    rebalance.version = cluster_number (tree, "version");
    bool paused = cluster_flag (json_object_get (tree, "moves"), "paused");
    if (s_options.rate)
        code = s_order (tool, "rate", digits, &number);
    if (code == EXIT_DONE && (s_options.pause || s_options.resume))
        code = s_order (tool, s_options.pause ? "pause" : "resume", NULL, &number);
    if (code != EXIT_DONE)
        return code;
    if (paused && !s_options.pause && !s_options.resume)
        return s_print_result (tool, EXIT_NO, "rebalancing is paused; use --resume to continue");
    number = 0;
    if (!s_options.pause)
        code = s_order (tool, NULL, NULL, &number);
    if (code != EXIT_DONE)
        return code;
    if (s_options.pause || s_options.no_wait) {
        if (tool->json)
            return tool_print_json (json_pack ("{s:s, s:I}", "status", "OK", "moves", (json_int_t) number));
        if (!s_options.pause)
            printf ("%" PRId64 " moves\n", number);
        return EXIT_DONE;
    }
    s_warn_about_missing_members (tool);
    progress_wait_t wait = { tool, s_judge_rebalance, &rebalance };
    return s_wait (&wait, stderr);
}

//  ----------------------------------------------------------------------------------------------
//  move

typedef struct {
    tool_t *tool;
    int64_t partition;
    char from[VIEW_NAME_MAX + 1], to[VIEW_NAME_MAX + 1];
    bool begun; // The server has been seen to know of it
    double since;
} move_t;

static bool
s_holds (json_t *row, const char *name)
{
    JSON_EACH (holder, json_array_get (row, 3))
        if (json_is_string (holder) && strcmp (json_string_value (holder), name) == 0)
            return true;
    return false;
}

//  The brief state that s_wait fetches has no partition table, so this asks for the whole one.
static int
s_judge_move (void *arg, json_t *brief, migration_progress_sample_t *sample, char *why, size_t room)
{
    move_t *self = arg;
    int status;
    (void) brief;
    json_auto_t *tree = cluster_fetch (self->tool->client, self->tool->map, NULL, &status);
    json_t *row = json_array_get (json_object_get (tree, "table"), (size_t) self->partition);
    bool arrived = s_holds (row, self->to), done = arrived && !s_holds (row, self->from);
    bool running = arrived || strcmp (cluster_text_at (row, 4), self->to) == 0;
    bool failed = row && !running && (self->begun || progress_now () - self->since >= SETTLE);
    self->begun |= running;
    sample->total = 1;
    sample->left = !done;
    if (done)
        snprintf (why, room, "moved partition %" PRId64 " and pinned it", self->partition);
    else if (failed)
        snprintf (why, room, "the move of partition %" PRId64 " has failed; see `zgrid check`",
                  self->partition);
    return done ? EXIT_DONE : failed ? EXIT_NO : -1;
}

COMMAND (move, HELP_ADMIN + 6, 1, 3,
         "PARTITION MEMBER MEMBER [--no-wait | --wait TIME] | move PARTITION --unpin",
         "Move a partition's replica from one member to another", .examples = "move 7 n1 n3",
         OPTIONS (WAIT (s_options.wait_ms),
                  FLAG ("unpin", s_options.unpin, "Let rebalancing move the partition again"), S_NO_WAIT))
{
    move_t move = { .tool = tool, .since = progress_now () };
    if (!tool_integer (tool->operands[0], 0, INT32_MAX, &move.partition))
        return tool_complain (tool, "the partition must be a number; `zgrid owner KEY` shows that of a key");
    if (s_options.unpin ? tool->operand_count != 1 || s_options.no_wait || s_options.wait_ms
                        : tool->operand_count != 3)
        return tool_complain (tool, "expected move PARTITION FROM TO, or move PARTITION --unpin");
    if (s_options.unpin)
        return cluster_carry_out (tool, (const char *[]) { "unpin", tool->operands[0] }, 2);
    const char *words[] = { "move", tool->operands[0], tool->operands[1], tool->operands[2] };
    if (s_options.no_wait)
        return cluster_carry_out (tool, words, 4);
    int code = EXIT_DONE;
    json_auto_t *tree = cluster_read (tool, &code);
    if (!tree)
        return code;
    snprintf (move.from, sizeof move.from, "%s", cluster_text (s_find (tree, words[2]), "name"));
    snprintf (move.to, sizeof move.to, "%s", cluster_text (s_find (tree, words[3]), "name"));
    zgrid_entry_t entry;
    int status = cluster_order (tool, words, 4, &entry);
    if (status != ZGRID_OK)
        return cluster_refused (tool, status, &entry);
    progress_wait_t wait = { tool, s_judge_move, &move };
    return s_wait (&wait, stderr);
}

//  ----------------------------------------------------------------------------------------------
//  status --watch

static int
s_judge_never (void *arg, json_t *tree, migration_progress_sample_t *sample, char *why, size_t room)
{
    (void) arg;
    (void) tree;
    (void) sample;
    (void) why;
    (void) room;
    return -1;
}

int
moves_watch (tool_t *self, uint64_t wait_ms)
{
    s_options.wait_ms = wait_ms;
    progress_wait_t wait = { self, s_judge_never, NULL };
    return s_wait (&wait, stdout);
}
