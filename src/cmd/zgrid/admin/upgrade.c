//  upgrade: the releases in a cluster, and the last step of an upgrade (doc/dev/formats.md).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cluster/view/view.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/queries/member_clients.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/text_table.h"

#define WAIT_MS 15000 // For the report of a member that has just restarted, unless --timeout is given
#define PAUSE_NS 200000000

//  Reads the cluster's state, and adds what each member says about itself, because the others learn the
//  release of a restarted member only a little later. Those that answered are marked as "confirmed".
static json_t *
s_read (tool_t *self, int *code)
{
    json_t *tree = cluster_read_current (self, code);
    member_clients_t clients = { .tool = self };
    member_clients_follow (&clients, tree);
    for (size_t at = 0; at < clients.count; at++) {
        json_t *own = member_link_fetch (clients.ships[at].link, "CLUSTER", "moves"), *report = NULL;
        JSON_EACH (member, json_object_get (own, "members"))
            if (json_equal (json_object_get (member, "id"), json_object_get (own, "node")))
                report = member;
        JSON_EACH (member, json_object_get (tree, "members"))
            if (json_equal (json_object_get (member, "id"), json_object_get (report, "id")))
                json_object_update_new (member,
                                        json_pack ("{s:b, s:I, s:s}", "confirmed", true, "level_known",
                                                   cluster_number (report, "level_known"), "release",
                                                   cluster_text (report, "release")));
        json_decref (own);
    }
    member_clients_end (&clients);
    return tree;
}

//  The newest format level that all members support, if it is above the cluster's; otherwise 0.
static json_int_t
upgrade_level (json_t *tree)
{
    json_int_t level = cluster_number (tree, "level"), least = cluster_number (tree, "level_known");
    JSON_EACH (member, json_object_get (tree, "members")) {
        json_int_t known = cluster_number (member, "level_known");
        least = known < least ? known : least;
    }
    return least > level ? least : 0;
}

const char *
upgrade_release (json_t *member)
{
    const char *release = cluster_text (member, "release");
    return strcmp (release, "-") ? release : "unknown";
}

static void
s_print (json_t *tree)
{
    json_int_t level = cluster_number (tree, "level"), known = cluster_number (tree, "level_known");
    printf ("format level %lld; this server supports levels up to %lld\n", (long long) level,
            (long long) known);
    text_table_t table = { 0 };
    text_table_add (&table, ":16\t:10\t\n");
    JSON_EACH (member, json_object_get (tree, "members")) {
        text_table_add (&table, "%s\t%s", cluster_text (member, "name"), upgrade_release (member));
        json_int_t least = cluster_number (member, "level_known");
        known = least > known ? least : known; // The member that answered may still run the old release
        if (least)
            text_table_add (&table, "supports level %lld\n", (long long) least);
        else
            text_table_add (&table, "does not answer\n");
    }
    text_table_print (&table, stdout);
    if (upgrade_level (tree))
        puts ("every member supports a newer level: run `zgrid upgrade finish` to enable it (this "
              "cannot be undone)");
    else if (level < known || level < VIEW_LEVEL)
        puts ("upgrade the members that do not support a newer level, one at a time");
    else if (cluster_number (tree, "converting"))
        puts ("the members are converting data in an old format; this waits while a partition is "
              "unavailable, or less than a sixteenth of memory.limit is free");
    else
        puts ("nothing to do");
}

typedef struct {
    json_int_t level;
    bool upgrading;   // This tool or a member supports a higher level than the cluster's
    char behind[256]; // The members that confirm that they do not
    char silent[256]; // The members that are not known to support it, and did not answer
} s_survey_t;

static s_survey_t
s_survey (json_t *tree)
{
    s_survey_t survey = { .level = cluster_number (tree, "level") };
    survey.upgrading = survey.level < VIEW_LEVEL;
    JSON_EACH (member, json_object_get (tree, "members")) {
        char *names = cluster_flag (member, "confirmed") ? survey.behind : survey.silent;
        size_t used = strlen (names);
        if (cluster_number (member, "level_known") > survey.level)
            survey.upgrading = true;
        else
            snprintf (names + used, sizeof survey.behind - used, "%s%s", used ? ", " : "",
                      cluster_text (member, "name"));
    }
    return survey;
}

static int
s_refuse (const tool_t *self, const s_survey_t *survey)
{
    char text[sizeof survey->behind + 160];
    if (*survey->behind)
        snprintf (
            text, sizeof text,
            "cannot finish the upgrade: first upgrade the members that do not support format level %lld: %s",
            (long long) survey->level + 1, survey->behind);
    else
        snprintf (text, sizeof text,
                  "cannot finish the upgrade, because these members do not answer: %s; start or remove them, "
                  "and rerun this command",
                  survey->silent);
    return tool_report (self, ZGRID_MISMATCH, text);
}

static int
s_print_done (const tool_t *self, const zgrid_entry_t *reply)
{
    if (self->json)
        return tool_print_json (
            json_pack ("{s:s, s:o}", "status", "OK", "text", json_of_bytes (reply->value)));
    tool_print_escaped (reply->value);
    putchar ('\n');
    return EXIT_DONE;
}

//  Asks the members first, so that it can name those that are not upgraded, and wait for one that restarts.
static int
s_finish (tool_t *self)
{
    const char *const words[] = { "upgrade", "finish" };
    double until = progress_now () + (self->timeout_ms ? self->timeout_ms : WAIT_MS) / 1000.0;
    for (;; nanosleep (&(struct timespec) { .tv_nsec = PAUSE_NS }, NULL)) {
        int code = EXIT_DONE;
        json_t *tree = s_read (self, &code);
        if (!tree)
            return code;
        s_survey_t survey = s_survey (tree);
        json_decref (tree);
        bool late = progress_now () >= until;
        if (!survey.upgrading) {
            cluster_await_conversion (self);
            return cluster_carry_out (self, words, 2);
        }
        if (*survey.behind || (*survey.silent && late))
            return s_refuse (self, &survey);
        if (*survey.silent)
            continue;
        //  Every member is upgraded, so a refusal only means that the coordinator does not know that yet.
        zgrid_entry_t reply;
        int status = cluster_order (self, words, 2, &reply);
        if (status == ZGRID_OK) {
            code = s_print_done (self, &reply);
            (void) fflush (stdout);
            cluster_await_conversion (self);
            return code;
        }
        if (status != ZGRID_MISMATCH || late)
            return cluster_refused (self, status, &reply);
    }
}

COMMAND (upgrade, HELP_ADMIN + 1, 0, 1, "[finish]", "Show each member's release, or finish a rolling upgrade",
         .examples = "upgrade finish")
{
    if (tool->operand_count) {
        if (strcmp (tool->operands[0], "finish"))
            return tool_complain (tool, "the only argument that upgrade accepts is finish, not %s",
                                  tool->operands[0]);
        return s_finish (tool);
    }
    int code = EXIT_DONE;
    json_t *tree = s_read (tool, &code), *list = json_array ();
    if (tree && tool->json) {
        JSON_EACH (member, json_object_get (tree, "members"))
            json_array_append_new (list, json_pack ("{s:s, s:s, s:I}", "name", cluster_text (member, "name"),
                                                    "release", upgrade_release (member), "level_known",
                                                    cluster_number (member, "level_known")));
        code = tool_print_json (json_pack ("{s:I, s:I, s:b, s:O}", "level", cluster_number (tree, "level"),
                                           "level_known", cluster_number (tree, "level_known"), "can_finish",
                                           upgrade_level (tree) != 0, "members", list));
    } else if (tree)
        s_print (tree);
    json_decref (list);
    json_decref (tree);
    return code;
}
