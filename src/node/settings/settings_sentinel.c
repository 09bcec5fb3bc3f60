//  settings_sentinel: the defaults and the restrictions that follow from gateway.mode (ADR 96).
//  SPDX-License-Identifier: MPL-2.0
#include <stdio.h>
#include <zgrid_error.h>

#include "base/text/endpoint.h"
#include "base/text/text.h"
#include "settings_impl.h"

#define S_SERVER_PORT 6379

bool
settings_are_for_sentinel (const settings_t *self)
{
    return strcmp (settings_text (self, SETTING_gateway_mode), "sentinel") == 0;
}

bool
settings_are_for_single (const settings_t *self)
{
    return strcmp (settings_text (self, SETTING_gateway_mode), "single") == 0;
}

//  NULL restores the setting's usual default.
static bool
s_set_default (settings_t *self, setting_t id, const char *value)
{
    if (self->configured[id])
        return true;
    int status = settings_assign (self, id, value ? value : settings_infos[id].standard, NULL);
    self->assigned[id] = self->configured[id] = false;
    return status == ZGRID_OK;
}

bool
settings_derive (settings_t *self, uint32_t partitions)
{
    bool is_sentinel = settings_are_for_sentinel (self);
    char count[16] = "1", server[ENDPOINT_HOST_MAX + 16];
    endpoint_t client;
    if (partitions)
        snprintf (count, sizeof count, "%u", partitions);
    bool has_server = is_sentinel
                      && !endpoint_read_tcp (bytes_str (settings_text (self, SETTING_node_client)), &client);
    client.port = S_SERVER_PORT;
    has_server = has_server && endpoint_write (&client, server, sizeof server);
    if (!s_set_default (self, SETTING_cluster_partitions, is_sentinel || partitions ? count : NULL))
        return false;
    return s_set_default (self, SETTING_gateway_endpoint, has_server ? server : NULL);
}

static bool
s_redirects (const settings_t *self)
{
    const char *redirect = settings_text (self, SETTING_gateway_redirect);
    return strcmp (redirect, "always") == 0 || strcmp (redirect, "endpoint") == 0;
}

static const char *
s_find_sentinel_conflict (const settings_t *self)
{
    const char *server = settings_text (self, SETTING_gateway_endpoint);
    const char *client = settings_text (self, SETTING_node_client);
    if (!settings_bool (self, SETTING_gateway_shared) || strcmp (client, "none") == 0)
        return "gateway.mode: sentinel requires node.client and gateway.shared for the Sentinel's port";
    if (!*server)
        return "gateway.mode: sentinel requires gateway.endpoint, the address of the Redis server";
    if (endpoint_port (server) && endpoint_port (server) == endpoint_port (client))
        return "gateway.endpoint: in sentinel mode, its port must differ from that of node.client";
    return s_redirects (self)
               ? "gateway.redirect: sentinel mode has no cluster support, so it cannot redirect clients"
               : NULL;
}

static const char *
s_find_single_conflict (const settings_t *self)
{
    if (*settings_text (self, SETTING_gateway_sentinel_names))
        return "gateway.sentinel_names: single mode rejects SENTINEL; use gateway.mode=sentinel";
    return s_redirects (self)
               ? "gateway.redirect: single mode has no cluster support, so it cannot redirect clients"
               : NULL;
}

//  Clients parse the version, and some of them crash if it has any other form.
static bool
s_is_version (const char *text)
{
    for (int part = 0; part < 3; part++) {
        size_t digits = strspn (text, "0123456789");
        if (digits == 0 || text[digits] != (part < 2 ? '.' : 0))
            return false;
        text += digits + 1;
    }
    return true;
}

static const char *
s_find_conflict (const settings_t *self)
{
    if (!s_is_version (settings_text (self, SETTING_gateway_version)))
        return "gateway.version: expected three numbers, such as 7.2.4";
    if (settings_are_for_single (self))
        return s_find_single_conflict (self);
    return settings_are_for_sentinel (self) ? s_find_sentinel_conflict (self) : NULL;
}

int
settings_check_sentinel (const settings_t *self, buf_t *why)
{
    const char *conflict = s_find_conflict (self);
    if (conflict)
        text_printf (why, "%s%s", why && why->size ? "\n" : "", conflict);
    return conflict ? ZGRID_MALFORMED : ZGRID_OK;
}
