//  init: makes a waiting node bootstrap a new, empty cluster.
//  SPDX-License-Identifier: MPL-2.0
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/member_link.h"

constexpr uint32_t S_SERVING_MS = 30000; // The node asks its seeds once more, which takes up to 8 seconds

static int
s_request (const tool_t *tool)
{
    zgrid_entry_t entry;
    int status = member_link_order (member_link_of (tool->client), tool->map, (const char *[]) { "init" }, 1,
                                    &entry);
    return status == ZGRID_OK ? EXIT_DONE : cluster_refused (tool, status, &entry);
}

static int
s_await_cluster (tool_t *tool, zgrid_client_options_t options)
{
    options.timeout_ms = options.timeout_ms > S_SERVING_MS ? options.timeout_ms : S_SERVING_MS;
    int status = zgrid_client_new (&tool->client, &options);
    if (status != ZGRID_OK)
        return tool_report (tool, status, zgrid_client_error (nullptr));
    zgrid_client_destroy (&tool->client);
    if (tool->json)
        return tool_print_json (json_pack ("{s:s}", "status", "OK"));
    puts ("the cluster is ready");
    return EXIT_DONE;
}

//  A waiting node rejects HELLO, so only a lazy client can send it the request.
static int
s_init_while_starting (tool_t *tool, const char *)
{
    char endpoint[256];
    snprintf (endpoint, sizeof endpoint, "%s", zgrid_client_starting_server (nullptr));
    zgrid_client_options_t options = tool->client_options;
    if (options.cluster && *options.cluster)
        return tool_complain (tool, "a node that is waiting for a cluster cannot confirm its name; check the "
                                    "address, and repeat the command without the name in the URL");
    if (!options.endpoints || options.endpoints == tool->endpoint) // A URL also has the credentials
        options.endpoints = endpoint;
    zgrid_client_options_t lazy = options;
    lazy.lazy = true;
    int status = zgrid_client_new (&tool->client, &lazy);
    if (status != ZGRID_OK)
        return tool_fail (tool, status, nullptr);
    int code = s_request (tool);
    zgrid_client_destroy (&tool->client);
    return code == EXIT_DONE ? s_await_cluster (tool, options) : code;
}

COMMAND (init, HELP_ADMIN, 0, 0, "", "Bootstrap a new, empty cluster on a node that is waiting for one",
         .details =
             "A cluster with persistence bootstraps itself once all its seeds have started without data. Use "
             "this command if a seed is missing, or to start over after the data was deleted. Do not use it "
             "if a disk is only unmounted: clients would see an empty cluster, and clusters never merge.",
         .examples = "init", .while_starting = s_init_while_starting)
{
    return tool_report (tool, ZGRID_EXISTS,
                        "a cluster already exists, so nothing was changed; see zgrid status");
}
