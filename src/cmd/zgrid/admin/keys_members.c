//  keys_members: see keys_members.h.
//  SPDX-License-Identifier: MPL-2.0
#include "keys_members.h"

#include <string.h>

#include "base/text/text.h"
#include "base/text/url.h"

static bool
s_is_wildcard (bytes_t member)
{
    return bytes_has_prefix (member, "*.");
}

static bool
s_is_local (bytes_t member)
{
    return bytes_has_prefix (member, "ipc://");
}

static void
s_append (buf_t *list, bytes_t item)
{
    buf_add_text (list, list->size && item.size ? "," : "");
    buf_add (list, item.data, item.size);
}

//  The error does not quote the text, because a URL may contain a secret.
static bool
s_append_parsed (buf_t *why, buf_t *list, bytes_t text)
{
    url_t url;
    char copy[URL_TEXT_MAX];
    if (snprintf (copy, sizeof copy, "%.*s", (int) text.size, (const char *) text.data) >= (int) sizeof copy)
        return text_fail (why, "--members is too long");
    const char *error = url_parse (copy, &url);
    if (error)
        return text_fail (why, "invalid --members: %s", error);
    s_append (list, bytes_str (url.endpoints));
    return true;
}

bool
keys_members_endpoints (buf_t *why, const char *members, char endpoints[KEYS_ENDPOINTS_MAX + 1])
{
    buf_t list = BUF_INIT;
    bool is_url = url_is_intended (members);
    bool good = !is_url || s_append_parsed (why, &list, bytes_str (members));
    for (bytes_t rest = bytes_str (members); good && !is_url && rest.size;) {
        bytes_t member = text_trim (bytes_cut (&rest, ','));
        if (s_is_local (member))
            s_append (&list, member);
        else if (member.size && !s_is_wildcard (member))
            good = s_append_parsed (why, &list, member);
    }
    if (good && (list.failed || list.size > KEYS_ENDPOINTS_MAX))
        good = text_fail (why, "too many members");
    if (good && list.size == 0)
        good = text_fail (why, "--members requires at least one host that is not a wildcard");
    if (good)
        snprintf (endpoints, KEYS_ENDPOINTS_MAX + 1, "%.*s", (int) list.size, (const char *) list.data);
    buf_clear (&list);
    return good;
}

void
keys_members_hosts (const char *endpoints, const char *members, buf_t *hosts)
{
    for (bytes_t rest = bytes_str (endpoints); rest.size;) {
        bytes_t endpoint = bytes_cut (&rest, ',');
        if (!s_is_local (endpoint))
            s_append (hosts, endpoint);
    }
    for (bytes_t rest = bytes_str (members && !url_is_intended (members) ? members : ""); rest.size;) {
        bytes_t member = text_trim (bytes_cut (&rest, ','));
        if (s_is_wildcard (member))
            s_append (hosts, member);
    }
}
