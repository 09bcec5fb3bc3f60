//  settings_review: builds the report of differing and implausible settings, for `zgrid check` and reloads.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <stdio.h>

#include "cluster/health/settings_report.h"
#include "cluster/health/memory_limits.h"
#include "settings_impl.h"

#define S_TEXT_MAX 160

//  Values below these are valid, but usually mean that a unit was left out.
static const struct {
    setting_t id;
    uint64_t least;
    const char *suffix;
} s_minimums[] = {
    { SETTING_memory_limit, MEMORY_PLAUSIBLE_BYTES, "MiB" },
    { SETTING_memory_process, 8 << 20, "MiB" },
    { SETTING_memory_entries, MEMORY_PLAUSIBLE_ENTRIES, "M" },
    { SETTING_limits_value_max, 1024, "MiB" },
    { SETTING_gateway_output_hard, 16384, "MiB" },
    { SETTING_gateway_output_soft, 16384, "MiB" },
    { SETTING_gateway_pubsub_hard, 16384, "MiB" },
    { SETTING_gateway_pubsub_soft, 16384, "MiB" },
    { SETTING_gateway_pop_lease, 100, "s" },
    { SETTING_cluster_lease, SETTINGS_LEASE_MIN, "s" },
    { SETTING_cluster_return_wait, 100, "s" },
    { SETTING_cluster_slow_wait, 10, "s" },
    { SETTING_cluster_restart_wait, 100, "s" },
};

static void
s_check_units (const settings_t *self, buf_t *report)
{
    for (size_t at = 0; at < sizeof s_minimums / sizeof *s_minimums; at++) {
        setting_t id = s_minimums[at].id;
        uint64_t value = settings_uint (self, id);
        if (value == 0 || value >= s_minimums[at].least)
            continue;
        char text[S_TEXT_MAX];
        snprintf (text, sizeof text, "only %" PRIu64 " %s; check whether a suffix such as %s is missing",
                  value, settings_infos[id].unit, s_minimums[at].suffix);
        settings_report_add (report, REPORTED_IMPLAUSIBLE, settings_name (id), text);
    }
}

//  Clients do not normally use a witness, and storage.sync means nothing without a data directory.
static bool
s_has_effect (const settings_t *self, setting_t id)
{
    if (settings_bool (self, SETTING_node_witness))
        return false;
    return id != SETTING_storage_sync || *settings_text (self, SETTING_storage_path);
}

static uint64_t
s_timeout (const settings_t *self, setting_t id, uint64_t when_fast)
{
    const char *profile = settings_text (self, SETTING_cluster_profile);
    if (settings_uint (self, id))
        return settings_uint (self, id);
    return strcmp (profile, "fast") == 0 ? when_fast : strcmp (profile, "wan") == 0 ? 5000 : 1000;
}

uint64_t
settings_lease (const settings_t *self)
{
    return s_timeout (self, SETTING_cluster_lease, 500);
}

uint64_t
settings_detection (const settings_t *self)
{
    return s_timeout (self, SETTING_cluster_detection, 300);
}

void
settings_review (settings_t *self, buf_t *report)
{
    uint64_t lease = settings_lease (self), detection = settings_detection (self);
    for (setting_t id = 0; id < SETTING_LIMIT; id++) {
        if (settings_scope (id) != SCOPE_COMPARED || !s_has_effect (self, id))
            continue;
        settings_report_add (report, REPORTED_VALUE, settings_name (id), settings_value (self, id));
    }
    s_check_units (self, report);
    if (lease >= SETTINGS_LEASE_MIN
        && !settings_timing_is_usable (&(agreed_settings_t) { .lease = lease, .detection = detection }))
        settings_report_add (
            report, REPORTED_IMPLAUSIBLE, settings_name (SETTING_cluster_detection),
            "no longer than the heartbeat interval, which is an eighth of the lease; raise it");
    if (settings_uint (self, SETTING_storage_ap_grace) < settings_uint (self, SETTING_storage_ap_round))
        settings_report_add (report, REPORTED_IMPLAUSIBLE, settings_name (SETTING_storage_ap_grace),
                             "shorter than storage.ap_round, so deleted keys can return; raise it");
}
