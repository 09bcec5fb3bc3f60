//  map_impact: see map_impact.h.
//  SPDX-License-Identifier: MPL-2.0
#include "map_impact.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

#include "cluster/view/map_change.h"
#include "data/entries/entry.h"
#include "data/entries/slab.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/removal.h"

#define SAMPLE_KEYS 500
#define IDLE_HORIZON_MS 60000 // Entries that time out within this period count as removed by the change

typedef struct {
    const tool_t *tool;
    json_t *cluster;
    const char *map;
    const map_settings_t *before, *after;
    uint64_t entries;
    uint64_t removable; // Kept entries never time out and are never evicted
    bool can_skip_kept; // Otherwise they count as removable
} s_impact_t;

static int
s_count_entries (s_impact_t *self)
{
    zgrid_client_t *client = self->tool->client;
    int status = zgrid_client_size (client, self->map, &self->entries);
    if (status != ZGRID_OK)
        return status;
    uint64_t ordinary = 0;
    zgrid_client_skip_kept (client, true);
    self->can_skip_kept = zgrid_client_size (client, self->map, &ordinary) == ZGRID_OK;
    zgrid_client_skip_kept (client, false);
    self->removable = self->can_skip_kept ? MIN (ordinary, self->entries) : self->entries;
    return ZGRID_OK;
}

//  Keys are scanned in the order of their hashes, so the first ones are a fair sample. If it cannot be taken,
//  every entry counts.
static uint64_t
s_estimate_idle (const s_impact_t *self)
{
    if (self->after->idle <= IDLE_HORIZON_MS)
        return self->removable;
    zgrid_client_skip_kept (self->tool->client, self->can_skip_kept);
    zgrid_iterator_t *keys = zgrid_iterator_new (self->tool->client, self->map, NULL, false, SAMPLE_KEYS);
    zgrid_pipeline_t *pipeline = zgrid_pipeline_new (self->tool->client);
    zgrid_bytes_t key, value;
    size_t asked = 0, answered = 0, idle = 0;
    while (keys && pipeline && asked < SAMPLE_KEYS && zgrid_iterator_next (keys, &key, &value) == ZGRID_OK
           && zgrid_pipeline_call (pipeline, "IDLE", self->map, &key, NULL, NULL) >= 0)
        asked++;
    if (asked)
        (void) zgrid_pipeline_execute (pipeline, 0); // Each request has its own status
    for (size_t at = 0; at < asked; at++) {
        const zgrid_entry_t *entry = zgrid_pipeline_entry (pipeline, at);
        answered += entry->status == ZGRID_OK;
        idle += entry->status == ZGRID_OK && (uint64_t) entry->integer + IDLE_HORIZON_MS >= self->after->idle;
    }
    zgrid_pipeline_destroy (&pipeline);
    zgrid_iterator_destroy (&keys);
    zgrid_client_skip_kept (self->tool->client, false);
    return answered ? self->removable * idle / answered : self->removable;
}

//  The policy that will apply. MAP_POLICY_LRU stands for every node policy that can evict any entry.
static map_policy_t
s_policy (const s_impact_t *self)
{
    if (self->after->policy != MAP_POLICY_NODE)
        return (map_policy_t) self->after->policy;
    zgrid_entry_t reply;
    if (zgrid_client_call (self->tool->client, "STATS", self->map, NULL, NULL, NULL, &reply) != ZGRID_OK)
        return MAP_POLICY_LRU;
    json_auto_t *stats = tree_to_json (reply.value);
    if (!stats || cluster_number (stats, "evicting"))
        return MAP_POLICY_LRU;
    return cluster_number (stats, "evicting_volatile") ? MAP_POLICY_VOLATILE_LRU : MAP_POLICY_NONE;
}

//  Returns false if the size of the keys and values is unknown.
static bool
s_read_bytes (const s_impact_t *self, uint64_t *bytes)
{
    bool is_known = false;
    json_t *maps = self->cluster ? map_list (self->tool, self->cluster, &is_known) : NULL;
    JSON_EACH (map, maps)
        if (strcmp (cluster_text (map, "name"), self->map) == 0)
            *bytes = (uint64_t) cluster_number (map, "bytes");
    json_decref (maps);
    return is_known;
}

//  These two return the number of entries that may go.
static uint64_t
s_announce_limit (const s_impact_t *self, unsigned number, const char *setting)
{
    uint64_t bytes = 0;
    if (number == MAP_SETTING_max_bytes && !s_read_bytes (self, &bytes)) {
        removal_announce (self->tool, "%s may evict some or all of the %" PRIu64 " entries of map %s",
                          setting, self->entries, self->map);
        return self->removable;
    }
    uint64_t entry_bytes = slab_block_size (entry_size_for (0, self->entries ? bytes / self->entries : 0));
    uint64_t excess = map_change_excess (self->after, number, self->entries, entry_bytes);
    if (excess == 0)
        return 0;
    excess = MIN (excess, self->removable);
    map_policy_t policy = s_policy (self);
    if (policy == MAP_POLICY_NONE || excess == 0) {
        removal_announce (self->tool,
                          "%s is too small for the %" PRIu64
                          " entries of map %s; none will be evicted, but new ones will be rejected",
                          setting, self->entries, self->map);
        return 0;
    }
    if (policy == MAP_POLICY_VOLATILE_LRU)
        removal_announce (self->tool,
                          "%s will evict up to %" PRIu64 " of the %" PRIu64
                          " entries of map %s, but only those with a TTL",
                          setting, excess, self->entries, self->map);
    else
        removal_announce (self->tool, "%s will evict about %" PRIu64 " of the %" PRIu64 " entries of map %s",
                          setting, excess, self->entries, self->map);
    return excess;
}

static uint64_t
s_announce (const s_impact_t *self, unsigned number, const char *setting)
{
    if (number == MAP_SETTING_ttl) {
        removal_announce (self->tool,
                          "%s will apply to new writes to map %s; its %" PRIu64
                          " entries keep their TTLs until they are overwritten",
                          setting, self->map, self->entries);
        return 0;
    }
    if (number != MAP_SETTING_idle)
        return s_announce_limit (self, number, setting);
    uint64_t removed = s_estimate_idle (self);
    removal_announce (self->tool,
                      "%s will delete about %" PRIu64 " of the %" PRIu64
                      " entries of map %s within a minute, unless they are used",
                      setting, removed, self->entries, self->map);
    return removed;
}

//  A new eviction policy puts the existing limits into effect, and a lower limit matters even without one.
static bool
s_matters (const s_impact_t *self, unsigned number)
{
    if (number == MAP_SETTING_ttl || number == MAP_SETTING_idle)
        return map_change_is_stricter (self->before, self->after, number);
    uint64_t limit = map_settings_get (self->after, number);
    return (number == MAP_SETTING_max_entries || number == MAP_SETTING_max_bytes) && limit
           && (limit != map_settings_get (self->before, number)
               || map_change_is_stricter (self->before, self->after, MAP_SETTING_policy));
}

bool
map_impact_announce (const tool_t *tool, json_t *cluster, const char *map, const map_settings_t *before,
                     const map_settings_t *after)
{
    s_impact_t self = { .tool = tool, .cluster = cluster, .map = map, .before = before, .after = after };
    bool is_counted = false, removes_most = false;
    int status = ZGRID_OK;
    for (unsigned number = 0; number < MAP_SETTINGS; number++) {
        char setting[MAP_SENTENCE_MAX];
        if (!s_matters (&self, number))
            continue;
        if (!is_counted)
            status = s_count_entries (&self);
        is_counted = true;
        map_setting_describe (after, number, setting);
        if (status != ZGRID_OK) {
            removal_announce (tool, "%s may remove entries of map %s, which cannot be counted: %s", setting,
                              map, zgrid_status_text (status));
            removes_most |= number != MAP_SETTING_ttl;
        } else if (self.entries)
            removes_most |= removal_is_most (s_announce (&self, number, setting), self.entries);
    }
    return removes_most;
}

int
map_impact_is_due_to_evict (const tool_t *tool, json_t *cluster, const char *map, bool *is_due)
{
    map_settings_t settings = { .name = "" };
    s_impact_t self = { .tool = tool, .cluster = cluster, .map = map, .after = &settings };
    uint64_t bytes = 0;
    *is_due = false;
    JSON_EACH (declared, json_object_get (cluster, "maps"))
        if (strcmp (cluster_text (declared, "name"), map) == 0)
            settings = map_settings_of (declared);
    int status = s_count_entries (&self);
    if (status != ZGRID_OK || !self.removable)
        return status;
    if (settings.max_bytes && !s_read_bytes (&self, &bytes))
        return ZGRID_UNAVAILABLE;
    uint64_t entry_bytes = slab_block_size (entry_size_for (0, bytes / self.entries));
    *is_due = (map_change_excess (&settings, MAP_SETTING_max_entries, self.entries, entry_bytes)
               || map_change_excess (&settings, MAP_SETTING_max_bytes, self.entries, entry_bytes))
              && s_policy (&self) != MAP_POLICY_NONE;
    return ZGRID_OK;
}
