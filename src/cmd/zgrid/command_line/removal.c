//  removal: see removal.h.
//  SPDX-License-Identifier: MPL-2.0
#include "removal.h"

#include <poll.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/text/url.h"
#include "context.h"
#include "cmd/zgrid/terminal/progress.h"
#include "server.h"

#define COUNTDOWN_SECONDS 10

//  HELLO is used instead of CLUSTER, because it needs no permission. The caller owns the result.
static json_t *
s_hello (zgrid_client_t *client, int *status)
{
    zgrid_entry_t reply;
    *status = zgrid_client_call (client, "HELLO", "default", NULL, NULL, NULL, &reply);
    return *status == ZGRID_OK && reply.has_value ? tree_to_json (reply.value) : NULL;
}

static void __attribute__ ((format (printf, 4, 0)))
s_announce (const tool_t *tool, zgrid_client_t *client, const char *address, const char *format,
            va_list arguments)
{
    char text[700], shown[256];
    int status;
    vsnprintf (text, sizeof text, format, arguments);
    char *safe = strdup (address);
    if (safe)
        url_hide_secrets (safe);
    snprintf (shown, sizeof shown, "%s", safe ? safe : "?");
    free (safe);
    json_auto_t *hello = s_hello (client, &status);
    const char *name = json_string_value (json_object_get (hello, "cluster_name"));
    if (name && *name)
        tool_warn (tool, "in cluster \"%s\" at %s, %s", name, shown, text);
    else
        tool_warn (tool, "in the cluster at %s, %s", shown, text);
}

//  A key file that supplies the endpoints is easily forgotten, so the warning spells them out.
static const char *
s_address (const tool_t *tool, char address[KEYS_ENDPOINTS_MAX + 1])
{
    client_key_t key;
    buf_t why = BUF_INIT;
    bool is_in_file = server_is_in_key_file (tool->endpoint)
                      && context_read_key (&why, server_key (NULL), &key) && *key.endpoints;
    if (is_in_file)
        memcpy (address, key.endpoints, sizeof key.endpoints);
    sodium_memzero (&key, sizeof key);
    buf_clear (&why);
    return is_in_file ? address : tool->endpoint;
}

void
removal_announce (const tool_t *tool, const char *format, ...)
{
    va_list arguments;
    va_start (arguments, format);
    char address[KEYS_ENDPOINTS_MAX + 1];
    s_announce (tool, tool->client, s_address (tool, address), format, arguments);
    va_end (arguments);
}

void
removal_announce_at (const tool_t *tool, zgrid_client_t *client, const char *url, const char *format, ...)
{
    va_list arguments;
    va_start (arguments, format);
    s_announce (tool, client, url, format, arguments);
    va_end (arguments);
}

bool
removal_count_down (bool yes, removal_tick_fn *tick, void *arg)
{
    if (yes || !terminal_is_attached (stderr))
        return true;
    bool good = true;
    for (unsigned left = COUNTDOWN_SECONDS; good && left > 0; left--) {
        char text[96];
        snprintf (text, sizeof text, "Starting in %u s. Press Ctrl-C to cancel; --yes skips this wait.",
                  left);
        progress_line (stderr, true, -1, text);
        poll (NULL, 0, 1000);
        good = !tick || tick (arg);
    }
    progress_line (stderr, true, -1, "");
    return good;
}

bool
removal_is_mirrored (zgrid_client_t *client, const char *map)
{
    int status;
    json_auto_t *hello = s_hello (client, &status);
    JSON_EACH (name, json_object_get (hello, "mirrored"))
        if (json_is_string (name) && strcmp (json_string_value (name), map) == 0)
            return true;
    return false;
}

int
removal_check_protection (zgrid_client_t *client, const char *map, bool *is_protected)
{
    int status;
    json_auto_t *hello = s_hello (client, &status);
    *is_protected = false;
    JSON_EACH (name, json_object_get (hello, "protected"))
        *is_protected |= json_is_string (name) && strcmp (json_string_value (name), map) == 0;
    status = status == ZGRID_OK && !hello ? ZGRID_NOMEM : status;
    return status;
}
