//  zgrid-nodes: the state of the cluster, as text and JSON: ping, routes, members, partitions, owner, status.
//  SPDX-License-Identifier: MPL-2.0
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "host/clocks.h"
#include "base/json.h"
#include "wire/slot.h"
#include "zgrid-cluster.h"
#include "zgrid-context.h"
#include "zgrid-migration-progress.h"
#include "zgrid-server.h"

#define NOBODY 0xffff // Owner of a partition that has none

static double
s_now_ms (void)
{
    return (double) clocks_ns (CLOCK_MONOTONIC) / 1e6;
}

int
command_ping (tool_t *self)
{
    zgrid_bytes_t value = zgrid_str ("ping");
    zgrid_entry_t entry;
    double start = s_now_ms ();
    int status = zgrid_client_call (self->client, "PING", self->map, NULL, &value, NULL, &entry);
    double took = s_now_ms () - start;
    if (status != ZGRID_OK)
        return tool_fail_client (self, status);
    if (!entry.has_value || entry.value.size != value.size
        || memcmp (entry.value.data, value.data, value.size))
        return tool_report (self, ZGRID_WRONGTYPE,
                            "invalid reply: PING did not echo the value that was sent");
    client_key_t key;
    buf_t why = BUF_INIT;
    bool is_from_key = server_is_in_key_file (self->endpoint)
                       && context_read_key (&why, server_key (NULL), &key) && *key.endpoints;
    const char *endpoints = is_from_key ? key.endpoints : self->endpoint;
    sodium_memzero (&key.secret, sizeof key.secret);
    buf_clear (&why);
    if (self->json)
        return tool_print_json (json_pack ("{s:s, s:f}", "endpoint", endpoints, "ms", took));
    printf ("%s answered in %.3f ms\n", endpoints, took);
    return EXIT_DONE;
}

//  Requests a tree. NULL: reported, and *code is the exit code.
static json_t *
s_request (tool_t *self, const char *operation, int *code)
{
    zgrid_entry_t entry;
    int status = zgrid_client_call (self->client, operation, self->map, NULL, NULL, NULL, &entry);
    if (status != ZGRID_OK) {
        *code = tool_fail_client (self, status);
        return NULL;
    }
    json_t *tree = entry.has_value ? tree_to_json (entry.value) : NULL;
    if (!json_is_object (tree)) {
        json_decref (tree);
        *code = tool_report (self, ZGRID_WRONGTYPE, "invalid reply: expected a map");
        return NULL;
    }
    return tree;
}

//  Converts the table of owners, two bytes per partition, to an array of indexes into endpoints; null: no
//  owner. NULL: malformed.
static json_t *
s_owners (json_t *tree)
{
    const char *text = json_string_value (json_object_get (json_object_get (tree, "owners"), "base64"));
    buf_t table = BUF_INIT;
    bool valid = text && json_base64_decode (&table, bytes_str (text)) && table.size % 2 == 0;
    json_t *owners = valid ? json_array () : NULL;
    for (size_t at = 0; owners && at < table.size; at += 2) {
        unsigned owner = (unsigned) table.data[at] << 8 | table.data[at + 1];
        json_array_append_new (owners, owner == NOBODY ? json_null () : json_integer (owner));
    }
    buf_clear (&table);
    return owners;
}

static void
s_print_routes (json_t *tree, json_t *owners)
{
    size_t partitions = json_array_size (owners);
    printf ("epoch       %lld\n", (long long) json_integer_value (json_object_get (tree, "epoch")));
    printf ("partitions  %zu\n", partitions);
    json_t *endpoints = json_object_get (tree, "endpoints"), *endpoint;
    size_t index, at, owned = 0;
    json_array_foreach (endpoints, index, endpoint)
    {
        size_t count = 0;
        json_t *owner;
        json_array_foreach (owners, at, owner)
            count += json_is_integer (owner) && json_integer_value (owner) == (json_int_t) index;
        const char *text = json_string_value (endpoint);
        printf ("%-5zu  ", count);
        tool_print_escaped (zgrid_str (text ? text : "?"));
        putchar ('\n');
        owned += count;
    }
    if (owned < partitions)
        printf ("%-5zu  (no owner)\n", partitions - owned);
}

int
command_routes (tool_t *self)
{
    int code = EXIT_DONE;
    json_t *tree = s_request (self, "ROUTES", &code);
    if (!tree)
        return code;
    json_t *owners = s_owners (tree);
    if (!owners) {
        json_decref (tree);
        return tool_report (self, ZGRID_WRONGTYPE, "invalid reply: the routing table is missing");
    }
    json_object_set_new (tree, "owners", owners);
    if (self->json)
        return tool_print_json (tree);
    s_print_routes (tree, owners);
    json_decref (tree);
    return EXIT_DONE;
}

//  Prints an array of strings, separated by spaces; "-" if it is empty.
static void
s_print_names (json_t *names)
{
    size_t index;
    json_t *name;
    json_array_foreach (names, index, name)
    {
        const char *text = json_string_value (name);
        printf ("%s", index ? " " : "");
        tool_print_escaped (zgrid_str (text ? text : "?"));
    }
    if (json_array_size (names) == 0)
        putchar ('-');
}

//  True if a member with that name and status exists.
static bool
s_has_status (json_t *tree, const char *name, const char *status)
{
    size_t index;
    json_t *member;
    json_array_foreach (json_object_get (tree, "members"), index,
                        member) if (strcmp (cluster_text (member, "name"), name) == 0
                                    && strcmp (cluster_text (member, "status"), status) == 0) return true;
    return false;
}

//  Width of a column of members
static size_t
s_width (json_t *members, const char *name, size_t least)
{
    size_t index, width = least;
    json_t *member;
    json_array_foreach (members, index, member)
    {
        size_t size = strlen (cluster_text (member, name));
        width = size > width ? size : width;
    }
    return width;
}

int
command_members (tool_t *self)
{
    int code = EXIT_DONE;
    json_t *tree = cluster_read (self, &code), *member;
    if (!tree)
        return code;
    json_t *members = json_object_get (tree, "members");
    if (self->json) {
        code = tool_print_json (json_incref (members));
        json_decref (tree);
        return code;
    }
    size_t names = s_width (members, "name", 4), zones = s_width (members, "zone", 4), index;
    size_t routers = s_width (members, "router", 6), redis = s_width (members, "redis", 0);
    redis = redis < 2 ? 0 : redis < 5 ? 5 : redis; // "-" in all rows: no member accepts Redis clients
    cluster_column ("NAME", names);
    printf ("STATUS   ROLE     ");
    cluster_column ("ZONE", zones);
    cluster_column ("ROUTER", routers);
    if (redis)
        cluster_column ("REDIS", redis);
    puts ("RELEASE  PRIMARIES  COPIES  ID");
    json_array_foreach (members, index, member)
    {
        cluster_column (cluster_text (member, "name"), names);
        cluster_column (cluster_text (member, "status"), 7);
        cluster_column (cluster_flag (member, "witness") ? "witness"
                        : cluster_flag (member, "voter") ? "voter"
                                                         : "-",
                        7);
        cluster_column (cluster_text (member, "zone"), zones);
        cluster_column (cluster_text (member, "router"), routers);
        if (redis)
            cluster_column (cluster_text (member, "redis"), redis);
        cluster_column (upgrade_release (member), 7);
        printf ("%9lld  %6lld  ", (long long) cluster_number (member, "primaries"),
                (long long) cluster_number (member, "copies"));
        tool_print_escaped (zgrid_str (cluster_text (member, "id")));
        putchar ('\n');
    }
    json_decref (tree);
    return EXIT_DONE;
}

//  The list is sorted, and can have thousands of partitions.
static bool
s_is_unavailable (json_t *tree, json_t *row)
{
    json_t *list = json_object_get (tree, "unavailable"), *partition = json_array_get (row, 0);
    size_t low = 0, high = json_array_size (list);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (json_integer_value (json_array_get (list, middle)) < json_integer_value (partition))
            low = middle + 1;
        else
            high = middle;
    }
    return json_equal (json_array_get (list, low), partition);
}

static size_t
s_state_width (json_t *tree)
{
    return strlen (json_array_size (json_object_get (tree, "unavailable")) ? "unavailable" : "moving");
}

//  The problem of a partition in the table, or "ok".
static const char *
s_row_state (json_t *tree, json_t *row)
{
    json_t *reps = json_array_get (row, 3), *name;
    size_t index, alive = 0;
    json_array_foreach (reps, index, name)
    {
        const char *text = json_string_value (name);
        alive += text && (s_has_status (tree, text, "UP") || s_has_status (tree, text, "LEAVING"));
    }
    if (alive == 0)
        return "lost";
    if (s_is_unavailable (tree, row))
        return "unavailable";
    json_int_t wanted = cluster_number (tree, "copies_now"), copies = (json_int_t) json_array_size (reps);
    if ((json_int_t) alive < wanted) // Silent members do not count
        return "short";
    return json_is_string (json_array_get (row, 4)) || copies > wanted ? "moving" : "ok";
}

static json_t *
s_row_json (json_t *tree, json_t *row)
{
    return json_pack ("{s:O?, s:O?, s:O?, s:O?, s:O?, s:s}", "partition", json_array_get (row, 0), "epoch",
                      json_array_get (row, 1), "primary", json_array_get (row, 2), "copies",
                      json_array_get (row, 3), "learner", json_array_get (row, 4), "state",
                      s_row_state (tree, row));
}

static const char *
s_name_or_none (json_t *name)
{
    const char *text = json_string_value (name);
    return text && *text ? text : "-";
}

static void
s_print_row (json_t *tree, json_t *row, size_t names)
{
    printf ("%9lld  %5lld  ", (long long) json_integer_value (json_array_get (row, 0)),
            (long long) json_integer_value (json_array_get (row, 1)));
    cluster_column (s_row_state (tree, row), s_state_width (tree));
    cluster_column (s_name_or_none (json_array_get (row, 2)), names);
    cluster_column (s_name_or_none (json_array_get (row, 4)), names);
    s_print_names (json_array_get (row, 3));
    putchar ('\n');
}

//  A partition's row; NULL: none.
static json_t *
s_row_of (json_t *tree, json_int_t partition)
{
    size_t index;
    json_t *row;
    json_array_foreach (json_object_get (tree, "table"), index,
                        row) if (json_is_array (row)
                                 && json_integer_value (json_array_get (row, 0)) == partition) return row;
    return NULL;
}

int
command_partitions (tool_t *self)
{
    int code = EXIT_DONE;
    json_t *tree = cluster_read (self, &code), *row;
    if (!tree)
        return code;
    json_t *table = json_object_get (tree, "table"), *list = self->json ? json_array () : NULL;
    size_t names = s_width (json_object_get (tree, "members"), "name", 7), index;
    if (!self->json) {
        printf ("PARTITION  EPOCH  ");
        cluster_column ("STATE", s_state_width (tree));
        cluster_column ("PRIMARY", names);
        cluster_column ("LEARNER", names);
        puts ("COPIES");
    }
    json_array_foreach (table, index, row)
    {
        if (list)
            json_array_append_new (list, s_row_json (tree, row));
        else
            s_print_row (tree, row, names);
    }
    if (self->json)
        code = tool_print_json (list);
    json_decref (tree);
    return code;
}

int
command_owner (tool_t *self)
{
    int code = EXIT_DONE;
    json_t *tree = cluster_read (self, &code);
    if (!tree)
        return code;
    json_int_t partitions = cluster_number (tree, "partitions");
    json_t *row = NULL;
    if (partitions >= 1 && partitions <= (json_int_t) SLOT_COUNT) {
        bytes_t key = { (const uint8_t *) self->operands[0], strlen (self->operands[0]) };
        row = s_row_of (tree, (json_int_t) slot_partition (slot_of_key (key), (uint32_t) partitions));
    }
    if (!row) {
        json_decref (tree);
        return tool_report (self, ZGRID_WRONGTYPE, "invalid reply: the key's partition is missing");
    }
    const char *state = s_row_state (tree, row);
    if (self->json)
        code = tool_print_json (s_row_json (tree, row));
    else {
        tool_print_escaped (zgrid_str (s_name_or_none (json_array_get (row, 2))));
        printf (": partition %lld, epoch %lld, %s, copies: ",
                (long long) json_integer_value (json_array_get (row, 0)),
                (long long) json_integer_value (json_array_get (row, 1)), state);
        s_print_names (json_array_get (row, 3));
        putchar ('\n');
    }
    if (code == EXIT_DONE && (strcmp (state, "lost") == 0 || strcmp (state, "unavailable") == 0))
        code = EXIT_NO;
    json_decref (tree);
    return code;
}

//  Number of members with that status.
static size_t
s_count (json_t *tree, const char *status)
{
    size_t index, count = 0;
    json_t *member;
    json_array_foreach (json_object_get (tree, "members"), index, member)
        count += strcmp (cluster_text (member, "status"), status) == 0;
    return count;
}

//  "moves        none", or the number of remaining migrations.
static void
s_print_moves (json_t *moves)
{
    json_int_t left = cluster_number (moves, "left"), total = cluster_number (moves, "total");
    char size[32];
    total = total > left ? total : left;
    migration_progress_size ((double) cluster_number (moves, "rate"), size, sizeof size);
    if (left)
        printf ("moves        %lld of %lld left", (long long) left, (long long) total);
    else
        printf ("moves        none left");
    if (cluster_number (moves, "rate"))
        printf (", limited to %s/s per member", size);
    puts (cluster_flag (moves, "paused") ? ", paused" : "");
}

static void
s_print_status (json_t *tree)
{
    json_t *health = cluster_health (tree);
    printf ("cluster      ");
    tool_print_escaped (zgrid_str (cluster_text (tree, "cluster")));
    printf (", this node: ");
    tool_print_escaped (zgrid_str (cluster_text (tree, "state")));
    printf ("\nview         version %lld, voters' configuration %lld, era %lld\n",
            (long long) cluster_number (tree, "version"), (long long) cluster_number (tree, "cfg"),
            (long long) cluster_number (tree, "era"));
    printf ("coordinator  ");
    tool_print_escaped (zgrid_str (cluster_text (tree, "coordinator")));
    printf ("\nvoters       ");
    s_print_names (json_object_get (tree, "voters"));
    if (cluster_flag (health, "swapping")) {
        printf (", becoming ");
        s_print_names (json_object_get (tree, "voters_new"));
    }
    printf ("\nmembers      %zu up, %zu suspect, %zu leaving\n", s_count (tree, "UP"),
            s_count (tree, "SUSPECT"), s_count (tree, "LEAVING"));
    printf ("copies       %lld of each partition, %lld wanted\n",
            (long long) cluster_number (tree, "copies_now"), (long long) cluster_number (tree, "copies"));
    printf ("partitions   %lld: %lld under-replicated, %lld lost, %lld moving\n",
            (long long) cluster_number (tree, "partitions"),
            (long long) cluster_number (health, "under_replicated"),
            (long long) cluster_number (health, "lost"), (long long) cluster_number (health, "moving"));
    if (cluster_number (health, "unavailable"))
        printf ("unavailable  %lld partitions do not answer; see `zgrid check`\n",
                (long long) cluster_number (health, "unavailable"));
    s_print_moves (json_object_get (tree, "moves"));
    printf ("ready        %s\nsafe         %s\n", cluster_flag (tree, "ready") ? "yes" : "no",
            cluster_flag (tree, "safe") ? "yes" : "no");
}

int
command_status (tool_t *self)
{
    int code = EXIT_DONE;
    if (self->wait_ms && !self->watch)
        return tool_complain (self, "--wait requires --watch");
    if (self->watch)
        return moves_watch (self);
    json_t *tree = cluster_read (self, &code);
    if (!tree)
        return code;
    if (self->json) {
        //  Longer lists have their own commands
        json_object_del (tree, "table");
        json_object_del (tree, "unavailable");
        return tool_print_json (tree);
    }
    s_print_status (tree);
    json_decref (tree);
    return EXIT_DONE;
}
