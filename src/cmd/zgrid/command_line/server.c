//  server: see server.h.
//  SPDX-License-Identifier: MPL-2.0
#include "server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zgrid.h>

#include "base/text/url.h"

static const char *s_text; // What s_url was parsed from
static url_t s_url;

static const char *
s_given_or_default (const char *given)
{
    static char bare[4096];
    const char *named = getenv ("ZGRID_SERVER");
    if (given || !named || !*named)
        return given ? given : SERVER_STANDARD;
    //  Files of variables for containers are read with the quotation marks that a shell would take away
    size_t size = strcspn (named + 1, "\"'");
    if ((*named != '"' && *named != '\'') || named[size + 1] != *named || size >= sizeof bare)
        return named;
    memcpy (bare, named + 1, size);
    return bare;
}

const char *
server_check_environment (bool has_key)
{
    const char *server = getenv ("ZGRID_SERVER"), *key = getenv ("ZGRID_KEY");
    if (server && !*server)
        return "ZGRID_SERVER is set but empty; set it to a server, unset it, or pass --server";
    if (!server && !has_key && key && !*key)
        return "ZGRID_KEY is set but empty; set it to a key file, unset it, or pass --server";
    return nullptr;
}

const char *
server_of (const char *given, const char **why)
{
    s_text = s_given_or_default (given);
    const char *error = url_parse (s_text, &s_url);
    *why = error && url_is_intended (s_text) ? error : NULL;
    if (!error)
        return *s_url.endpoints ? s_url.endpoints : SERVER_STANDARD;
    memset (&s_url, 0, sizeof s_url);
    return *why ? NULL : s_text;
}

bool
server_is_in_key_file (const char *endpoints)
{
    return server_key (NULL) && strcmp (endpoints, SERVER_STANDARD) == 0;
}

const char *
server_name (const char *endpoints)
{
    return server_is_in_key_file (endpoints) ? "the endpoints in the key file" : endpoints;
}

const char *
server_address (const char *endpoints)
{
    static char url[6 * URL_TEXT_MAX];
    if (!s_url.tls || server_key (NULL))
        return endpoints;
    const char *start = strstr (s_text, "//") + 2, *query = start + strcspn (start, "?"), *hosts = query;
    while (hosts > start && hosts[-1] != '@')
        hosts--;
    snprintf (url, sizeof url, "%.*s%s%s", (int) (hosts - s_text), s_text, endpoints, query);
    return url;
}

const char *
server_cluster (void)
{
    return *s_url.cluster ? s_url.cluster : NULL;
}

uint32_t
server_timeout_ms (void)
{
    return s_url.timeout_ms;
}

const char *
server_no_client (int status)
{
    if (status == ZGRID_NOMEM)
        return "this process is out of memory, threads or file descriptors";
    if (status == ZGRID_BUSY)
        return "the server has no file descriptors left for another client; raise its limit (ulimit -n)";
    return NULL;
}

const char *
server_key (const char *given)
{
    static const char *key;
    const char *named = getenv ("ZGRID_KEY");
    if (given)
        key = given;
    if (*s_url.user)
        return NULL;
    return key ? key : *s_url.key ? s_url.key : named && *named ? named : NULL;
}
