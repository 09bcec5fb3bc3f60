//  zgrid-check: yes-or-no questions about the cluster: check, ready, safe.
//  SPDX-License-Identifier: MPL-2.0
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "zgrid-cluster.h"
#include "zgrid-plugin.h"
#include "zgrid-progress.h"

#define TEXT_MAX 512

__attribute__ ((format (printf, 2, 3))) static void
s_find (json_t *findings, const char *format, ...)
{
    char text[TEXT_MAX];
    va_list arguments;
    va_start (arguments, format);
    vsnprintf (text, sizeof text, format, arguments);
    va_end (arguments);
    //  A name that was cut within a character is not valid text
    json_t *string = json_string (text);
    json_array_append_new (findings, string ? string : json_string ("(not text)"));
}

static void
s_find_members (json_t *findings, json_t *tree)
{
    size_t index;
    json_t *member;
    json_array_foreach (json_object_get (tree, "members"), index, member)
    {
        const char *name = cluster_text (member, "name"), *status = cluster_text (member, "status");
        if (strcmp (status, "SUSPECT") == 0)
            s_find (findings, "member %s has not been heard%s", name,
                    cluster_flag (member, "voter") ? ", and it is a voter" : "");
        else if (strcmp (status, "LEAVING") == 0)
            s_find (findings, "member %s is leaving", name);
    }
}

//  Members that cannot reach each other cannot forward requests, even if both are UP.
static void
s_find_unreached (json_t *findings, json_t *tree)
{
    size_t index;
    json_t *name;
    json_array_foreach (json_object_get (tree, "unreached"), index, name)
    {
        if (json_is_string (name))
            s_find (
                findings,
                "requests are not passed on from here to member %s: open the ports of its storage actors "
                "(storage.endpoint, node.forward_peer); with release 0.1 it needs node.client on the host of "
                "node.peer",
                json_string_value (name));
    }
}

//  The server's findings of that level; with `unsafe`, those that forbid stopping a member. NULL without
//  memory.
static json_t *
s_server_findings (json_t *tree, const char *level, bool unsafe)
{
    json_t *said = json_array (), *finding;
    size_t index;
    json_array_foreach (json_object_get (tree, "findings"), index, finding)
    {
        if (unsafe ? cluster_flag (finding, "unsafe") : strcmp (cluster_text (finding, "level"), level) == 0)
            s_find (said, "%s", cluster_text (finding, "text"));
    }
    return said;
}

//  All findings as sentences. For a server of 0.1 the tool finds them itself. NULL without memory.
static json_t *
s_findings (json_t *tree)
{
    if (json_is_array (json_object_get (tree, "findings"))) {
        json_t *said = s_server_findings (tree, "fault", false);
        s_find_unreached (said, tree);
        return said;
    }
    json_t *findings = json_array (), *health = cluster_health (tree);
    if (!findings)
        return NULL;
    if (!json_is_object (health))
        s_find (findings, "the answer does not say how healthy the cluster is");
    if (!json_is_string (json_object_get (tree, "coordinator")))
        s_find (findings, "no coordinator is known here: nothing heals, and leases end, until there is one");
    s_find_members (findings, tree);
    s_find_unreached (findings, tree);
    json_int_t lost = cluster_number (health, "lost"), count = cluster_number (health, "under_replicated");
    if (lost)
        s_find (findings, "%lld partitions have lost every copy in sync and refuse service",
                (long long) lost);
    if (count)
        s_find (findings, "%lld partitions have fewer copies than %lld", (long long) count,
                (long long) cluster_number (tree, "copies_now"));
    count = cluster_number (health, "moving");
    if (count)
        s_find (findings, "%lld partitions are being copied or moved", (long long) count);
    if (cluster_number (tree, "copies_now") < cluster_number (tree, "copies"))
        s_find (findings, "%lld copies are wanted, and members are there for %lld",
                (long long) cluster_number (tree, "copies"), (long long) cluster_number (tree, "copies_now"));
    if (cluster_flag (health, "swapping"))
        s_find (findings, "voters are being changed");
    if (!cluster_flag (tree, "ready"))
        s_find (findings, "the node that answered does not serve");
    return findings;
}

static void
s_print (FILE *out, const char *before, json_t *sentences)
{
    size_t index;
    json_t *sentence;
    json_array_foreach (sentences, index, sentence)
    {
        fputs (before, out);
        tool_write_escaped (out, zgrid_str (json_string_value (sentence)));
        putc ('\n', out);
    }
}

int
command_check (tool_t *self)
{
    int code = EXIT_DONE;
    double begin = progress_now ();
    json_t *tree = cluster_read (self, &code);
    if (!tree)
        return code;
    double took_ms = (progress_now () - begin) * 1000;
    json_t *findings = s_findings (tree), *hints = s_server_findings (tree, "hint", false);
    if (self->nagios && findings) {
        code = plugin_judge (self, tree, took_ms, findings);
        json_decref (findings);
        json_decref (hints);
        json_decref (tree);
        return code;
    }
    json_decref (tree);
    if (!findings || !hints) {
        json_decref (findings);
        json_decref (hints);
        return tool_fail (self, ZGRID_NOMEM, NULL);
    }
    bool healthy = json_array_size (findings) == 0;
    if (self->json) {
        json_t *answer = json_pack ("{s:b, s:O}", "healthy", healthy, "findings", findings);
        if (json_array_size (hints))
            json_object_set (answer, "hints", hints);
        code = tool_print_json (answer);
    } else {
        s_print (stdout, "", findings);
        if (healthy)
            puts ("healthy");
        s_print (stderr, "hint: ", hints);
    }
    json_decref (findings);
    json_decref (hints);
    return code == EXIT_DONE && !healthy ? EXIT_NO : code;
}

//  why: print the findings after a "no".
static int
s_question (tool_t *self, const char *name, bool why)
{
    int code = EXIT_DONE;
    json_t *tree = cluster_read (self, &code);
    if (!tree)
        return code;
    bool yes = cluster_flag (tree, name);
    json_t *reasons = why && !yes ? s_server_findings (tree, "", true) : NULL;
    json_decref (tree);
    if (self->json) {
        json_t *answer = json_pack ("{s:b}", name, yes);
        if (json_array_size (reasons))
            json_object_set (answer, "why", reasons);
        code = tool_print_json (answer);
    } else {
        puts (yes ? "yes" : "no");
        s_print (stderr, "", reasons);
    }
    json_decref (reasons);
    return code == EXIT_DONE && !yes ? EXIT_NO : code;
}

int
command_ready (tool_t *self)
{
    return s_question (self, "ready", false);
}

int
command_safe (tool_t *self)
{
    return s_question (self, "safe", true);
}
