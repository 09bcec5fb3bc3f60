//  mirror_status: see mirror_status.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_status.h"

#include <inttypes.h>

#include "base/text/text.h"

#define S_AUDIT_STEP_MS (MIRROR_HEARTBEAT_MS * 9 / 10) // Every heartbeat of a quiet map allows a step

uint64_t
mirror_status_lag (const mirror_status_t *self, uint64_t now)
{
    uint64_t age = now > self->complete_at ? now - self->complete_at : 0;
    return self->idle && !self->missing && age <= MIRROR_SILENCE_MS ? 0 : age;
}

void
mirror_status_set_busy (mirror_status_t *self, uint64_t now)
{
    self->complete_at = now - mirror_status_lag (self, now);
    self->idle = false;
}

void
mirror_status_set_idle (mirror_status_t *self, uint64_t now)
{
    self->idle = true;
    if (!self->missing)
        self->complete_at = now;
}

void
mirror_audit_advance (mirror_audit_t *self, mirror_status_t *status, uint64_t keys, uint64_t now)
{
    self->due_at = now + S_AUDIT_STEP_MS;
    if (self->step == MIRROR_COUNT_TARGET) {
        self->target_keys = keys;
        self->changes = status->changes;
        self->step = MIRROR_COUNT_SOURCE;
    } else if (self->step == MIRROR_COUNT_SOURCE) {
        self->source_keys = keys;
        self->step = MIRROR_COMPARE;
    } else {
        //  Each change since the first count may have added a key
        uint64_t explained = self->target_keys + (status->changes - self->changes);
        uint64_t missing = self->source_keys > explained ? self->source_keys - explained : 0;
        //  Changes can be held up on their way here, so two rounds must agree
        status->missing = missing < self->suspected ? missing : self->suspected;
        self->suspected = missing;
        self->step = MIRROR_COUNT_TARGET;
    }
}

enum { S_LAG, S_SNAPSHOT, S_CHANGES, S_RESYNCS, S_REREADS, S_MISSING, S_METRICS };

static const struct {
    const char *name, *type, *help;
} s_metrics[S_METRICS] = {
    [S_LAG] = { "lag_seconds", "gauge", "Time since the target last had all of the source's changes" },
    [S_SNAPSHOT] = { "in_snapshot", "gauge", "1 while the existing entries are being copied" },
    [S_CHANGES] = { "changes_total", "counter", "Changes applied to the target" },
    [S_RESYNCS] = { "resyncs_total", "counter", "Full copies after a saved cursor had become unusable" },
    [S_REREADS] = { "rereads_total", "counter", "Collections that were copied whole" },
    [S_MISSING] = { "missing_keys", "gauge",
                    "A lower bound on the keys that the target has evicted or deleted" },
};

static void
s_write_label (const char *text, buf_t *out)
{
    for (; *text; text++) {
        if (*text == '\\' || *text == '"' || *text == '\n')
            buf_add_text (out, "\\");
        buf_add (out, *text == '\n' ? "n" : text, 1);
    }
}

static void
s_write_sample (const mirror_status_t *map, unsigned metric, uint64_t now, buf_t *out)
{
    const uint64_t values[S_METRICS] = {
        mirror_status_lag (map, now), map->in_snapshot, map->changes, map->resyncs, map->rereads, map->missing
    };
    text_printf (out, "zgrid_mirror_%s{map=\"", s_metrics[metric].name);
    s_write_label (map->map, out);
    if (metric == S_LAG)
        text_printf (out, "\"} %" PRIu64 ".%03" PRIu64 "\n", values[metric] / 1000, values[metric] % 1000);
    else
        text_printf (out, "\"} %" PRIu64 "\n", values[metric]);
}

void
mirror_status_write_metrics (const mirror_status_t *maps, size_t count, uint64_t now, buf_t *out)
{
    for (unsigned metric = 0; metric < S_METRICS; metric++) {
        text_printf (out, "# HELP zgrid_mirror_%s %s\n", s_metrics[metric].name, s_metrics[metric].help);
        text_printf (out, "# TYPE zgrid_mirror_%s %s\n", s_metrics[metric].name, s_metrics[metric].type);
        for (size_t at = 0; at < count; at++)
            s_write_sample (&maps[at], metric, now, out);
    }
}
