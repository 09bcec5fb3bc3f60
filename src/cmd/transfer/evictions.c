//  evictions: see evictions.h.
//  SPDX-License-Identifier: MPL-2.0
#include "evictions.h"

#include <inttypes.h>
#include <poll.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>

#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/queries/member_clients.h"
#include "cmd/zgrid/queries/member_link.h"
#include "host/clocks.h"

static constexpr uint64_t S_CLOCK_SLACK_MS =
    1000; // By the server's clock, an entry can expire this much sooner
//  In this time, backups apply the last writes, and every storage actor compares its size with its limits.
static constexpr int S_SETTLE_MS = 1000;
static constexpr unsigned S_SETTLE_ROUNDS = 5;
//  Without statistics, the wait also has to cover a member that puts off its evictions (memory_targets.c).
static constexpr int S_BLIND_WAIT_MS = 4000;

//  A request that is denied would appear in the audit log.
static bool
s_may_monitor (const tool_t *tool)
{
    json_auto_t *hello = member_link_fetch (member_link_of (tool->client), "HELLO", nullptr);
    const char *rights = json_string_value (json_object_get (hello, "rights"));
    return hello && (!rights || strstr (rights, "monitor") || strstr (rights, "admin"));
}

static bool
s_may_evict (const tool_t *tool)
{
    zgrid_entry_t reply;
    if (zgrid_client_call (tool->client, "HELLO", tool->map, nullptr, nullptr, nullptr, &reply) != ZGRID_OK)
        return true;
    json_auto_t *hello = tree_to_json (reply.value);
    return !json_object_get (hello, "evicts") || cluster_number (hello, "evicts");
}

typedef struct {
    uint64_t evicted;
    bool is_complete;   // Every member has answered
    bool is_over_limit; // True of any member
} s_survey_t;

static bool
s_exceeds (json_int_t used, json_int_t limit)
{
    return limit > 0 && used > limit;
}

static void
s_add_member (s_survey_t *self, member_link_t link)
{
    json_auto_t *stats = member_link_fetch (link, "STATS", nullptr);
    json_int_t bytes = cluster_number (stats, "used_bytes") + cluster_number (stats, "index_bytes");
    self->evicted += (uint64_t) cluster_number (stats, "evicted");
    self->is_complete &= stats != nullptr;
    self->is_over_limit |= s_exceeds (bytes, cluster_number (stats, "capacity_bytes"))
                           || s_exceeds (cluster_number (stats, "entries"),
                                         cluster_number (stats, "capacity_entries"));
}

//  Asks for a map's count last, so that it includes the evictions that brought a member within its limit.
static s_survey_t
s_survey (const tool_t *tool, const char *map)
{
    int status;
    json_auto_t *cluster = cluster_fetch_current (tool->client, tool->map, &status);
    s_survey_t survey = { .is_complete = cluster != nullptr };
    if (!cluster)
        return survey;
    member_clients_t clients = { .tool = tool };
    json_t *members = json_object_get (cluster, "members");
    if (json_array_size (members) <= 1)
        s_add_member (&survey, member_link_of (tool->client));
    else {
        member_clients_follow (&clients, cluster);
        JSON_EACH (member, members)
            if (!cluster_flag (member, "witness") && (!map || cluster_member_responds (member)))
                s_add_member (&survey, member_clients_find (&clients, cluster_text (member, "name")));
        member_clients_end (&clients);
    }
    if (map)
        survey.is_complete &= map_count_evictions (tool, cluster, map, &survey.evicted);
    return survey;
}

static evictions_t
s_begin (const tool_t *tool, evictions_t self)
{
    if (self.are_possible && !self.lacks_statistics) {
        s_survey_t survey = s_survey (tool, self.map);
        self.before = survey.evicted;
        self.is_known = survey.is_complete;
    }
    return self;
}

evictions_t
evictions_begin (const tool_t *tool)
{
    bool are_possible = s_may_evict (tool);
    return s_begin (tool, (evictions_t) { tool->map, are_possible,
                                          .lacks_statistics = are_possible && !s_may_monitor (tool) });
}

evictions_t
evictions_begin_cluster (const tool_t *tool, bool are_possible)
{
    return s_begin (tool, (evictions_t) { .are_possible = are_possible });
}

bool
evictions_are_visible (const evictions_t *self, const tool_t *tool)
{
    uint64_t size;
    return !self->lacks_statistics || zgrid_client_size (tool->client, tool->map, &size) != ZGRID_DENIED;
}

void
evictions_count (evictions_t *self, const tool_t *tool)
{
    if (!self->is_known)
        return;
    s_survey_t survey = s_survey (tool, self->map);
    self->is_known = survey.is_complete && survey.evicted >= self->before;
    self->count = self->is_known ? survey.evicted - self->before : self->count;
    self->are_due = self->is_known && survey.is_over_limit;
}

void
evictions_await (evictions_t *self, const tool_t *tool)
{
    if (self->lacks_statistics)
        poll (nullptr, 0, S_BLIND_WAIT_MS);
    for (unsigned round = 0; self->is_known && round < S_SETTLE_ROUNDS; round++) {
        poll (nullptr, 0, S_SETTLE_MS);
        evictions_count (self, tool);
        if (self->count || !self->are_due)
            break;
    }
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
    hash_secret_t secret;
    if (!self->lacks_statistics)
        return;
    randombytes_buf (&secret, sizeof secret);
    zgrid_pipeline_t *pipeline = zgrid_pipeline_new (tool->client);
    zgrid_client_skip_kept (tool->client, true); // The reads then do not count as uses
    self->is_known = pipeline && (!stored->count || copy_batch_deduplicate (stored, &secret));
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
    else if (self->are_due && !are_allowed)
        return tool_reject (tool, "a member exceeds its memory limit, so entries will be evicted; %s",
                            advice);
    return are_allowed || !self->are_possible || self->is_known
           || tool_reject (tool, "cannot tell whether entries were evicted, because a member did not "
                                 "answer; see `zgrid check`, or add --allow-eviction");
}
