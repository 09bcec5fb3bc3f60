//  evictions: see evictions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "evictions.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/view/map_settings_text.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/member_link.h"

//  A request that is denied would appear in the audit log.
static bool
s_may_monitor (const tool_t *tool)
{
    json_auto_t *hello = member_link_fetch (member_link_of (tool->client), "HELLO", nullptr);
    const char *rights = json_string_value (json_object_get (hello, "rights"));
    return hello && (!rights || strstr (rights, "monitor") || strstr (rights, "admin"));
}

static bool
s_may_evict (const tool_t *tool, json_t *cluster)
{
    JSON_EACH (map, json_object_get (cluster, "maps"))
        if (strcmp (cluster_text (map, "name"), tool->map) == 0
            && map_settings_of (map).policy != MAP_POLICY_NODE)
            return map_settings_of (map).policy != MAP_POLICY_NONE;
    json_auto_t *stats = member_link_fetch (member_link_of (tool->client), "STATS", nullptr);
    return cluster_number (stats, "evicting") || cluster_number (stats, "evicting_volatile");
}

evictions_t
evictions_begin (const tool_t *tool)
{
    int status;
    json_auto_t *cluster = s_may_monitor (tool) ? cluster_fetch_current (tool->client, tool->map, &status)
                                                : nullptr;
    evictions_t self = { .are_possible = cluster && s_may_evict (tool, cluster),
                         .lacks_statistics = !cluster };
    self.is_known = self.are_possible && map_count_evictions (tool, cluster, tool->map, &self.before);
    return self;
}

void
evictions_end (evictions_t *self, const tool_t *tool)
{
    int status;
    uint64_t after = 0;
    json_auto_t *cluster = self->is_known ? cluster_fetch_current (tool->client, tool->map, &status)
                                          : nullptr;
    self->is_known = cluster && map_count_evictions (tool, cluster, tool->map, &after)
                     && after >= self->before;
    self->count = self->is_known ? after - self->before : 0;
}

void
evictions_estimate (evictions_t *self, const tool_t *tool, uint64_t stored)
{
    uint64_t size;
    if (self->lacks_statistics && stored && zgrid_client_size (tool->client, tool->map, &size) == ZGRID_OK
        && size < stored)
        self->count = stored - size;
}

bool
evictions_report (const evictions_t *self, const tool_t *tool, bool are_allowed)
{
    if (self->count && are_allowed)
        tool_warn (tool, "%" PRIu64 " entries were evicted to stay within a memory limit", self->count);
    else if (self->count)
        return tool_reject (
            tool, "%" PRIu64 " entries were evicted to stay within a memory limit; " EVICTIONS_ADVICE,
            self->count);
    return are_allowed || !self->are_possible || self->is_known
           || tool_reject (tool, "cannot tell whether entries were evicted, because a member sent no "
                                 "statistics; see `zgrid check`, or add --allow-eviction");
}
