//  evictions: see evictions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "evictions.h"

#include <inttypes.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/view/map_settings_text.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/member_link.h"
#include "host/clocks.h"

static constexpr uint64_t S_CLOCK_SLACK_MS =
    1000; // By the server's clock, an entry can expire this much sooner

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

//  Returns false if a key could not be looked up.
static bool
s_count_missing (evictions_t *self, const tool_t *tool, zgrid_pipeline_t *pipeline,
                 const copy_batch_t *stored, uint32_t first)
{
    uint32_t count = MIN (stored->count - first, COPY_BATCH_ENTRIES);
    zgrid_pipeline_reset (pipeline);
    for (uint32_t at = 0; at < count; at++) {
        bytes_t key = copy_batch_get (stored, first + at).key;
        if (zgrid_pipeline_call (pipeline, "TTL", tool->map, &(zgrid_bytes_t) { key.data, key.size }, nullptr,
                                 nullptr)
            < 0)
            return false;
    }
    (void) zgrid_pipeline_execute (pipeline, 0); // Each request has its own status
    uint64_t now = clocks_ms (CLOCK_MONOTONIC);
    for (uint32_t at = 0; at < count; at++) {
        uint64_t expires_at = copy_batch_get (stored, first + at).expires_at;
        int status = zgrid_pipeline_entry (pipeline, at)->status;
        if (status != ZGRID_OK && status != ZGRID_NOTFOUND)
            return false;
        self->count += status == ZGRID_NOTFOUND && (!expires_at || expires_at > now + S_CLOCK_SLACK_MS);
    }
    return true;
}

void
evictions_find_missing (evictions_t *self, const tool_t *tool, copy_batch_t *stored)
{
    uint64_t size;
    hash_secret_t secret;
    //  One request shows whether the user may read the map, without filling the audit log.
    if (stored->count == 0 || zgrid_client_size (tool->client, tool->map, &size) == ZGRID_DENIED)
        return;
    randombytes_buf (&secret, sizeof secret);
    zgrid_pipeline_t *pipeline = zgrid_pipeline_new (tool->client);
    zgrid_client_skip_kept (tool->client, true); // The reads then do not count as uses
    self->are_possible = true;
    self->is_known = pipeline && copy_batch_deduplicate (stored, &secret);
    for (uint32_t first = 0; self->is_known && first < stored->count; first += COPY_BATCH_ENTRIES)
        self->is_known = s_count_missing (self, tool, pipeline, stored, first);
    zgrid_client_skip_kept (tool->client, false);
    zgrid_pipeline_destroy (&pipeline);
}

bool
evictions_report (const evictions_t *self, const tool_t *tool, bool are_allowed, const char *advice)
{
    const char *fate = self->lacks_statistics
                           ? "were evicted, or else deleted or expired, since they were stored"
                           : "were evicted to stay within a memory limit";
    if (self->count && are_allowed)
        tool_warn (tool, "%" PRIu64 " entries %s", self->count, fate);
    else if (self->count)
        return tool_reject (tool, "%" PRIu64 " entries %s; %s", self->count, fate, advice);
    return are_allowed || !self->are_possible || self->is_known
           || tool_reject (tool, "cannot tell whether entries were evicted, because a member did not "
                                 "answer; see `zgrid check`, or add --allow-eviction");
}
