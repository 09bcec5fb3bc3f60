//  events: prints events of the cluster, as reported by each member, or of a map's keys, until the
//  process is ended.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/queries/member_clients.h"
#include "cmd/zgrid/terminal/progress.h"

#define LOOK_EVERY 2.0 // Seconds between checks of the members, and of their subscriptions
#define WAIT_MS 200

static struct {
    uint64_t wait_ms, count;
} s_options;

//  The columns printed before the event.
static bool
s_is_head (const char *name)
{
    return strcmp (name, "event") == 0 || strcmp (name, "at") == 0 || strcmp (name, "node") == 0;
}

static void
s_print (json_t *event)
{
    char when[40] = "";
    json_int_t at = cluster_number (event, "at");
    time_t seconds = (time_t) (at / 1000);
    struct tm parts;
    const char *name;
    json_t *value;
    if (gmtime_r (&seconds, &parts))
        strftime (when, sizeof when, "%Y-%m-%dT%H:%M:%S", &parts);
    printf ("%s.%03dZ  ", when, (int) (at % 1000));
    tool_print_escaped (zgrid_str (cluster_text (event, "node")));
    printf ("  ");
    tool_print_escaped (zgrid_str (cluster_text (event, "event")));
    json_object_foreach (event, name, value)
    {
        if (s_is_head (name) || json_is_null (value))
            continue;
        printf ("  ");
        tool_print_escaped (zgrid_str (name));
        putchar ('=');
        if (json_is_string (value))
            tool_print_escaped ((zgrid_bytes_t) { json_string_value (value), json_string_length (value) });
        else if (!json_is_integer (value))
            printf ("%s", json_is_true (value) ? "yes" : "");
        else
            printf ("%lld", (long long) json_integer_value (value));
    }
    putchar ('\n');
}

void
tool_print_event (const tool_t *self, json_t *event)
{
    if (self->json)
        tool_print_json (json_incref (event));
    else
        s_print (event);
}

static void
s_print_event (const tool_t *self, zgrid_bytes_t json)
{
    json_t *event = json_loadb (json.data, json.size, JSON_ALLOW_NUL, NULL);
    if (!json_is_object (event))
        fprintf (stderr, "zgrid: skipped an event that could not be parsed\n");
    else
        tool_print_event (self, event);
    json_decref (event);
}

static void
s_on_event (void *arg, zgrid_bytes_t json, uint64_t version)
{
    (void) version;
    s_print_event (arg, json);
}

//  A restarted member has lost the subscriptions: renew them on all members. Events are not relayed, so for
//  the members that cannot be reached directly, the connected one reports what it sees of them.
static int
s_look (tool_t *self, member_clients_t *clients, bool *warned)
{
    int status;
    json_auto_t *tree = cluster_fetch (self->client, self->map, "moves", &status);
    if (!tree)
        return status;
    const char *connected = "";
    JSON_EACH (member, json_object_get (tree, "members"))
        if (json_equal (json_object_get (member, "id"), json_object_get (tree, "node")))
            connected = cluster_text (member, "name");
    member_clients_follow (clients, tree);
    for (size_t at = 0; at < clients->count; at++) {
        member_link_t link = clients->ships[at].link;
        if (link.client && (!link.relay_to || strcmp (link.relay_to, connected) == 0))
            zgrid_client_on_event (link.client, s_on_event, self);
        else if (link.client && !*warned) {
            tool_warn (self,
                       "some members cannot be reached directly, so events that only they see are missing; "
                       "read those in their logs");
            *warned = true;
        }
    }
    return ZGRID_OK;
}

static void
s_receive (member_clients_t *clients)
{
    struct pollfd fds[MEMBER_CLIENTS_MAX];
    nfds_t count = 0;
    int wait = WAIT_MS;
    for (size_t at = 0; at < clients->count; at++) {
        zgrid_client_t *client = clients->ships[at].link.client;
        if (!client)
            continue;
        zgrid_client_process (client);
        int soon = zgrid_client_timeout (client);
        wait = soon >= 0 && soon < wait ? soon : wait;
        fds[count++] = (struct pollfd) { .fd = zgrid_client_fd (client), .events = POLLIN };
    }
    poll (fds, count, wait);
}

//  ------------------------------------------------------------------------------------------------
//  Events of keys

static int
s_print_key (const tool_t *self, const zgrid_message_t *message)
{
    if (message->lost || message->gap)
        fprintf (stderr, "zgrid: some events were lost at this point\n");
    if (message->channel.size)
        s_print_event (self, message->message);
    return ferror (stdout) ? EXIT_PARTLY : EXIT_DONE;
}

int
tool_follow_key_events (const tool_t *self, uint64_t count, uint64_t wait_ms)
{
    char channel[300];
    const receive_options_t options = { .count = count, .wait_ms = wait_ms };
    snprintf (channel, sizeof channel, "zgrid.events.%s", self->map);
    return tool_receive (self, &options, (const char *[]) { channel }, 1, s_print_key);
}

COMMAND (events, HELP_STATE + 5, 0, 0, "[--map MAP [--count N] [--wait TIME]]",
         "Follow cluster events, or key changes in a map", .uses_map = true,
         .examples = "events --map users --count 10",
         OPTIONS (WAIT (s_options.wait_ms), COUNT (s_options.count, "Stop after N events")))
{
    if (tool->map_named)
        return tool_follow_key_events (tool, s_options.count, s_options.wait_ms);
    if (s_options.wait_ms || s_options.count)
        return tool_complain (tool, "--wait and --count require --map");
    member_clients_t clients = { .tool = tool };
    double look_at = 0;
    bool silent = false, warned = false;
    setvbuf (stdout, NULL, _IOLBF, BUFSIZ);
    while (!ferror (stdout)) {
        if (progress_now () >= look_at) {
            int status = s_look (tool, &clients, &warned);
            if (status != ZGRID_OK && (clients.count == 0 || tool_exit_code (status) != EXIT_UNREACHABLE)) {
                member_clients_end (&clients);
                return tool_fail_client (tool, status);
            }
            if (silent != (status != ZGRID_OK))
                fputs (silent ? "zgrid: reconnected to a member\n"
                              : "zgrid: no member is responding; waiting to reconnect\n",
                       stderr);
            silent = status != ZGRID_OK;
            look_at = progress_now () + LOOK_EVERY;
        }
        s_receive (&clients);
    }
    member_clients_end (&clients);
    return EXIT_PARTLY;
}
