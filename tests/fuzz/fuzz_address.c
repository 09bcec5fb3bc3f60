//  fuzz_address: the URLs and endpoints that users give to clients and to the tool. An accepted endpoint must
//  survive a round trip, and hiding the secrets in a message must not make it longer.
//  SPDX-License-Identifier: MPL-2.0
#include <assert.h>
#include <stdlib.h>

#include "base/text/endpoint.h"
#include "base/text/port_map.h"
#include "base/text/url.h"
#include "fuzz.h"

static void
s_read_endpoint (bytes_t text)
{
    endpoint_t endpoint, again;
    char written[ENDPOINT_HOST_MAX + 16];
    const char *error = endpoint_read (text, &endpoint);
    assert (!error || *error);
    if (error || !endpoint_write (&endpoint, written, sizeof written))
        return;
    error = endpoint_read (bytes_str (written), &again);
    assert (!error && again.kind == endpoint.kind && again.port == endpoint.port);
    assert (strcmp (again.host, endpoint.host) == 0);
}

//  The endpoints of a URL must be valid. They are themselves a URL for the same servers, unless one has an
//  IPv6 zone, whose % a URL would have to escape.
static void
s_read_url (const char *text)
{
    url_t url, again;
    const char *error = url_parse (text, &url);
    assert (!error || *error);
    if (error || !*url.endpoints)
        return;
    for (bytes_t rest = bytes_str (url.endpoints); rest.size;) {
        endpoint_t endpoint;
        error = endpoint_read_remote (bytes_cut (&rest, ','), &endpoint);
        assert (!error);
    }
    if (strchr (url.endpoints, '%'))
        return;
    error = url_parse (url.endpoints, &again);
    assert (!error && strcmp (again.endpoints, url.endpoints) == 0);
}

static void
s_read_source_url (const char *text)
{
    url_source_t source;
    const char *error = url_parse_source (text, &source);
    assert (error ? *error : *source.url.endpoints && !strchr (source.url.endpoints, ','));
}

int
LLVMFuzzerTestOneInput (const uint8_t *data, size_t size)
{
    char *text = strndup ((const char *) data, size);
    assert (text);
    size_t length = strlen (text);
    s_read_endpoint (bytes_of (data, size));
    s_read_url (text);
    s_read_source_url (text);
    if (!port_map_check (text))
        assert (port_map_apply (text, URL_PORT) != 0);
    (void) url_is_intended (text);
    url_hide_secrets (text);
    assert (strlen (text) <= length);
    free (text);
    return 0;
}
