//  mirror: keeps the maps of a second cluster up to date. This file chooses the maps and reports on
//  them; mirror_session.c copies them.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/text/endpoint.h"
#include "base/text/url.h"
#include "cmd/zgrid/queries/cluster.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/removal.h"
#include "cmd/zgrid/command_line/server.h"
#include "host/clocks.h"
#include "protocol/feature.h"
#include "protocol/wire.h"
#include "metrics_server.h"
#include "mirror_finish.h"
#include "mirror_flaws.h"
#include "mirror_session.h"
#include "mirror_state.h"
#include "cmd/transfer/target.h"

#define TICK_MS 50
#define DISCOVERY_INTERVAL 1.0 // Seconds
#define DISCOVERY_PAUSE 0.2    // The same while changes are waiting
#define FINISH_WAIT_MS 3600000 // Unless --wait says otherwise
#define WAITING_INTERVAL 10.0  // Seconds between the lines that say what --finish is waiting for
#define LOG_INTERVAL 60.0      // Between progress lines that do not go to a terminal

static struct {
    bool yes, finish, replace;
    const char *metrics;
    uint64_t wait_ms;
} s_options;

typedef struct {
    tool_t *tool;
    mirror_config_t config;
    copy_error_t error;
    bool all_maps;
    json_t *seen; // An object whose keys are the maps that have been considered
    mirror_session_t *session;
    atomic_size_t count; // The metrics server reads it
    const char *names[MIRROR_MAPS_MAX];
    json_t *ap_maps;      // An array of names
    uint64_t recorded_at; // The result of s_count_reasons_to_record when the target learned of them
    bool lacks_data;
    zgrid_client_t *target_client;
    copy_target_t target;
} mirror_t;

//  ------------------------------------------------------------------------------------------------
//  Choosing the maps

static bool
s_is_new (mirror_t *self, const char *name)
{
    if (json_object_get (self->seen, name))
        return false;
    json_object_set_new_nocheck (self->seen, name, json_true ());
    return true;
}

static bool
s_add_map (mirror_t *self, const char *name)
{
    if (!*name || strlen (name) >= TARGET_MAP_MAX || strcmp (name, MIRROR_STATE_MAP) == 0)
        return copy_fail (&self->error, ZGRID_MALFORMED,
                          "a map name must have 1 to 255 bytes, and cannot be " MIRROR_STATE_MAP);
    if (self->count == MIRROR_MAPS_MAX)
        return copy_fail (&self->error, ZGRID_TOOBIG,
                          "one mirror can follow at most %zu maps; divide them among several mirrors",
                          MIRROR_MAPS_MAX);
    if (!mirror_session_add (self->session, name))
        return copy_out_of_memory (&self->error);
    self->names[self->count] = mirror_session_status (self->session, self->count).map;
    self->count++;
    return true;
}

//  Adds the source's maps. Without `has_answered`, a source that cannot list all of them is an error.
static bool
s_discover_maps (mirror_t *self, bool *has_answered)
{
    int status;
    json_auto_t *tree = cluster_fetch_current (self->tool->client, self->tool->map, &status);
    if (has_answered)
        *has_answered = false;
    if (!tree)
        return (has_answered && status != ZGRID_DENIED)
               || copy_fail (
                   &self->error, status,
                   "cannot list the source's maps: %s; name the maps after the target, or grant this "
                   "user the monitor permission",
                   zgrid_client_error (self->tool->client));
    bool is_complete;
    json_t *list = map_list (self->tool, tree, &is_complete);
    bool good = is_complete || has_answered
                || copy_fail (
                    &self->error, ZGRID_UNAVAILABLE,
                    "cannot list the source's maps, because a member or partition is unavailable; check "
                    "the source with `zgrid status`, or name the maps after the target");
    if (has_answered)
        *has_answered = is_complete;
    JSON_EACH (map, list) {
        const char *name = json_string_value (json_object_get (map, "name"));
        if (!name || strcmp (name, MIRROR_STATE_MAP) == 0 || strcmp (name, WIRE_INTENT_MAP) == 0
            || !s_is_new (self, name))
            continue;
        bool is_ap = strcmp (cluster_text (map, "mode"), "ap") == 0;
        if (is_ap)
            tool_warn (self->tool, "map %s is not mirrored, because an AP map cannot be watched", name);
        good = good
               && (is_ap ? json_array_append_new (self->ap_maps, json_string_nocheck (name)) == 0
                               || copy_out_of_memory (&self->error)
                         : s_add_map (self, name));
    }
    json_decref (list);
    return good;
}

//  The target's record of the AP maps is written again whenever this number grows. It counts new copies too,
//  because the target may then have lost that record with its data.
static uint64_t
s_count_reasons_to_record (mirror_t *self)
{
    uint64_t reasons = json_array_size (self->ap_maps);
    for (size_t at = 0; at < self->count; at++)
        reasons += mirror_session_status (self->session, at).resyncs;
    return reasons;
}

//  After a failure, the next call tries again. The session reports what is wrong with the target.
static void
s_record_ap_maps (mirror_t *self)
{
    uint64_t reasons = s_count_reasons_to_record (self);
    bool good = reasons != self->recorded_at;
    JSON_EACH (name, self->ap_maps)
        good = good && mirror_flaws_set (&self->target, json_string_value (name), MIRROR_LEFT_OUT, true);
    self->recorded_at = good ? reasons : self->recorded_at;
    self->error.status = ZGRID_OK;
}

//  The source does not list a map that was emptied while no mirror was running, but its cursor remains.
static bool
s_add_maps_with_cursors (void *arg, const copy_batch_t *cursors)
{
    mirror_t *self = arg;
    buf_t cursor = BUF_INIT;
    bool good = true;
    for (uint32_t at = 0; good && at < cursors->count; at++) {
        copy_entry_t entry = copy_batch_get (cursors, at);
        char name[TARGET_MAP_MAX];
        zgrid_watch_t *watch;
        snprintf (name, sizeof name, "%.*s", (int) entry.key.size, (const char *) entry.key.data);
        if (!mirror_state_is_cursor (entry.key) || json_object_get (self->seen, name))
            continue;
        buf_reset (&cursor);
        buf_add (&cursor, entry.value.data, entry.value.size);
        buf_add (&cursor, "", 1);
        zgrid_watch_options_t options = mirror_watch_options (cursor.failed ? ""
                                                                            : (const char *) cursor.data);
        int status = cursor.failed     ? ZGRID_NOMEM
                     : !options.cursor ? ZGRID_MALFORMED // It does not say which source it belongs to
                                       : zgrid_watch_new (&watch, self->tool->client, name, &options);
        if (status == ZGRID_OK)
            zgrid_watch_destroy (&watch);
        //  Other sources may be mirrored into the same target
        bool resumes_finish = s_options.finish
                              && mirror_is_finished_mark (
                                  (zgrid_bytes_t) { entry.value.data, entry.value.size });
        if ((resumes_finish || (status != ZGRID_CLUSTER_MISMATCH && status != ZGRID_MALFORMED))
            && s_is_new (self, name))
            good = s_add_map (self, name);
    }
    buf_clear (&cursor);
    return good;
}

static bool
s_choose_maps (mirror_t *self, copy_target_t *target)
{
    const tool_t *tool = self->tool;
    if (self->all_maps)
        return s_discover_maps (self, nullptr)
               && target_scan (target, MIRROR_STATE_MAP, true, s_add_maps_with_cursors, self);
    for (int at = tool->map_explicit ? 0 : 1; at < tool->operand_count; at++) {
        const char *name = at ? tool->operands[at] : tool->map;
        if (s_is_new (self, name) && !s_add_map (self, name))
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Reporting

static void
s_write_metrics (void *arg, buf_t *out)
{
    mirror_t *self = arg;
    mirror_status_t maps[MIRROR_MAPS_MAX];
    size_t count = self->count;
    for (size_t at = 0; at < count; at++)
        maps[at] = mirror_session_status (self->session, at);
    mirror_status_write_metrics (maps, count, clocks_ms (CLOCK_MONOTONIC), out);
}

//  Off a terminal, a line is printed when the state changes and once a minute, but at most once a second.
static void
s_show_progress (mirror_t *self, const char **shown, double *shown_at)
{
    uint64_t now = clocks_ms (CLOCK_MONOTONIC), lag = 0, changes = 0;
    bool terminal = !self->tool->json && isatty (STDERR_FILENO), copying = false;
    size_t count = self->count;
    for (size_t at = 0; at < count; at++) {
        mirror_status_t status = mirror_session_status (self->session, at);
        uint64_t own_lag = mirror_status_lag (&status, now);
        lag = own_lag > lag ? own_lag : lag;
        changes += status.changes;
        copying |= status.in_snapshot;
    }
    const char *state = copying ? "copying" : lag > MIRROR_HEARTBEAT_MS ? "behind" : "following";
    double elapsed = progress_now () - *shown_at;
    if (!terminal && elapsed < (strcmp (state, *shown) != 0 ? 1 : LOG_INTERVAL))
        return;
    *shown = state;
    *shown_at = progress_now ();
    if (self->tool->json) {
        tool_print_json (json_pack ("{s:s, s:I, s:I, s:f}", "stage", state, "maps", (json_int_t) count,
                                    "changes", (json_int_t) changes, "lag_seconds", (double) lag / 1000));
        fflush (stdout);
        return;
    }
    char text[128];
    snprintf (text, sizeof text, "%s: %zu map%s, %" PRIu64 " change%s, lag %.1f s", state, count,
              count == 1 ? "" : "s", changes, changes == 1 ? "" : "s", (double) lag / 1000);
    progress_line (stderr, terminal, -1, text);
}

//  ------------------------------------------------------------------------------------------------
//  The command

static bool
s_has_foreign_scheme (const char *url)
{
    static const char *const schemes[] = { "zgrid", "zgrids", "tcp", "ipc" };
    bytes_t scheme = bytes_of (url, strspn (url, "abcdefghijklmnopqrstuvwxyz"));
    for (size_t at = 0; at < sizeof schemes / sizeof *schemes; at++)
        if (bytes_is (scheme, schemes[at]))
            return false;
    return strncmp (url + scheme.size, "://", 3) == 0;
}

static bool
s_check_metrics_address (mirror_t *self)
{
    const char *address = s_options.metrics;
    char text[ENDPOINT_HOST_MAX + 32];
    endpoint_t endpoint;
    if (!address)
        return true;
    snprintf (text, sizeof text, "%s%s", strstr (address, "://") ? "" : "tcp://", address);
    return !endpoint_read_tcp (bytes_str (text), &endpoint)
           || copy_fail (&self->error, ZGRID_MALFORMED,
                         "--metrics needs HOST:PORT, such as 127.0.0.1:9320, not %s", address);
}

static bool
s_configure (mirror_t *self)
{
    const tool_t *tool = self->tool;
    url_t url;
    if (s_has_foreign_scheme (tool->operands[0]))
        return copy_fail (&self->error, ZGRID_MALFORMED,
                          "the target must be a zgrid cluster, with a URL that starts with zgrid:// or "
                          "zgrids://; to copy from Redis or Olric, use `zgrid import`");
    const char *invalid = url_parse (tool->operands[0], &url);
    if (invalid)
        return copy_fail (&self->error, ZGRID_MALFORMED, "invalid target: %s", invalid);
    zgrid_client_options_t options = ZGRID_CLIENT_OPTIONS_INIT;
    options.timeout_ms = tool->timeout_ms;
    self->all_maps = tool->operand_count == 1 && !tool->map_explicit;
    self->config = (mirror_config_t) { tool,
                                       options,
                                       options,
                                       s_options.finish,
                                       s_options.replace,
                                       .discovers = self->all_maps && !s_options.finish };
    self->config.source.endpoints = server_is_in_key_file (tool->endpoint) ? NULL
                                                                           : server_address (tool->endpoint);
    self->config.source.cluster = server_cluster ();
    self->config.source.key = server_key (NULL);
    self->config.target.endpoints = tool->operands[0];
    self->seen = json_object ();
    self->ap_maps = json_array ();
    self->session = mirror_session_new (&self->config);
    return (self->seen && self->ap_maps && self->session) || copy_out_of_memory (&self->error);
}

static bool
s_check_level (mirror_t *self)
{
    return !s_options.finish || self->target.level >= FEATURE_MIRRORED_MAPS
           || copy_fail (&self->error, ZGRID_MISMATCH,
                         "the target cannot reject other writers yet, so it may differ from the source; run "
                         "`zgrid upgrade finish` there, restart the mirror, and then run this command again");
}

//  Checks everything that can be checked before the first write.
static bool
s_prepare (mirror_t *self)
{
    char source_id[MIRROR_ID_MAX], target_id[MIRROR_ID_MAX];
    bool good = mirror_connect (&self->target_client, &self->config.target, "target", &self->error)
                && target_open (&self->target, self->target_client, &self->error)
                && mirror_cluster_id (self->target_client, "target", target_id, &self->error)
                && mirror_cluster_id (self->tool->client, "source", source_id, &self->error)
                && (strcmp (source_id, target_id) != 0
                    || copy_fail (&self->error, ZGRID_MALFORMED,
                                  "the source and the target are the same cluster; name the source with "
                                  "--server, and the target after `mirror`"))
                && s_check_level (self) && s_choose_maps (self, &self->target);
    bool removes_most;
    return good && mirror_session_check (self->session, &removes_most, &self->error)
           && (!removes_most || removal_count_down (s_options.yes, NULL, NULL));
}

//  Returns false if the thread has failed.
static bool
s_check_session (mirror_t *self)
{
    const copy_error_t *failure = mirror_session_failure (self->session);
    if (failure)
        self->error = *failure;
    return !failure;
}

//  A batch can be written only after a search that finds no new map, so one that finds some is repeated as
//  soon as the thread asks.
static bool
s_supervise (mirror_t *self)
{
    const char *shown = "";
    double shown_at = progress_now (), discovered_at = shown_at;
    bool has_grown = false;
    while (!tool_stop_requested () && !mirror_session_is_finished (self->session)) {
        if (has_grown)
            mirror_session_await_wanted_discovery (self->session, TICK_MS);
        else
            poll (NULL, 0, TICK_MS);
        if (!s_check_session (self))
            return false;
        s_show_progress (self, &shown, &shown_at);
        uint64_t wanted = mirror_session_wanted_discovery (self->session);
        double pause = !wanted ? DISCOVERY_INTERVAL : has_grown ? 0 : DISCOVERY_PAUSE;
        if (self->all_maps && progress_now () - discovered_at >= pause) {
            size_t count = self->count;
            bool has_answered;
            if (!s_discover_maps (self, &has_answered))
                return false;
            s_record_ap_maps (self);
            if (has_answered) // Otherwise the waiting changes may belong with some in an unknown map
                mirror_session_end_discovery (self->session, wanted);
            has_grown = self->count > count;
            discovered_at = progress_now ();
        }
    }
    if (!self->tool->json && isatty (STDERR_FILENO))
        fputc ('\n', stderr);
    if (!self->tool->json && mirror_session_is_finished (self->session))
        fputs ("zgrid: the target has taken over, so mirroring has ended\n", stderr);
    return true;
}

//  Copies, or lets a running mirror copy, until all maps are complete at the same time.
static bool
s_wait_until_complete (mirror_t *self)
{
    const tool_t *tool = self->tool;
    double shown_at = progress_now () - WAITING_INTERVAL + 3,
           deadline = progress_now ()
                      + (double) (s_options.wait_ms ? s_options.wait_ms : FINISH_WAIT_MS) / 1000;
    for (const char *waits_for = NULL;;) {
        size_t count = self->count;
        poll (NULL, 0, TICK_MS);
        if (!s_check_session (self)
            || !mirror_find_incomplete (tool->client, &self->target, self->names, count, &waits_for)
            || (!waits_for && self->all_maps && !s_discover_maps (self, nullptr)))
            return false;
        if (!waits_for && count == self->count)
            return true;
        waits_for = waits_for ? waits_for : self->names[count];
        if (tool_stop_requested () || progress_now () >= deadline)
            return copy_fail (&self->error, ZGRID_TIMEOUT,
                              "the target has not taken over, because it lacks changes to map %s; stop the "
                              "application's writers and workers, check that the target has room, and run "
                              "this command again",
                              waits_for);
        if (progress_now () - shown_at >= WAITING_INTERVAL && !tool->json) {
            terminal_printf (stderr, "zgrid: waiting until map %s is copied and is no longer written\n",
                             waits_for);
            shown_at = progress_now ();
        }
    }
}

static bool
s_finish (mirror_t *self)
{
    if (!s_wait_until_complete (self))
        return false;
    mirror_session_stop (self->session);
    self->lacks_data = json_array_size (self->ap_maps) > 0;
    if (self->lacks_data)
        tool_warn (self->tool,
                   "the AP maps are missing from the target; copy them with `zgrid dump` and `zgrid load`");
    return mirror_take_over (self->tool, &self->target, self->names, self->count, MIRROR_VERIFIED,
                             &self->lacks_data);
}

COMMAND (mirror, HELP_MAPS + 7, 1, -1,
         "TARGET [MAP...] [--replace] [--yes] [--metrics HOST:PORT] [--finish [--wait TIME]]",
         "Keep the maps of a second cluster up to date, or switch over to it", .uses_map = true,
         .skips_kept = true, .examples = "mirror zgrid://standby users",
         OPTIONS (WAIT (s_options.wait_ms),
                  FLAG ("yes", s_options.yes, "Skip the countdown before entries are deleted"),
                  FLAG ("finish", s_options.finish,
                        "Wait until the target has everything, and then make it take over"),
                  FLAG ("replace", s_options.replace, "Delete the keys that the source does not have"),
                  STRING ("metrics", "HOST:PORT", s_options.metrics,
                          "Serve Prometheus metrics at this address")))
{
    mirror_t self = { .tool = tool };
    metrics_server_t *metrics = NULL;
    bool good = s_check_metrics_address (&self) && s_configure (&self) && s_prepare (&self);
    if (good && s_options.metrics) {
        metrics = metrics_server_new (s_options.metrics, s_write_metrics, &self, &self.error);
        good = metrics;
    }
    if (good) {
        tool_catch_stop_signals ();
        s_record_ap_maps (&self);
    }
    bool has_started = good && mirror_session_start (self.session, &self.error);
    good = has_started && (s_options.finish ? s_finish (&self) : s_supervise (&self));
    metrics_server_destroy (&metrics);
    mirror_session_destroy (&self.session);
    target_close (&self.target);
    zgrid_client_destroy (&self.target_client);
    json_decref (self.seen);
    json_decref (self.ap_maps);
    if (!good && !s_options.finish && has_started && !tool->json && isatty (STDERR_FILENO))
        fputc ('\n', stderr);
    if (!good)
        return s_options.finish ? mirror_report_failure (tool, &self.error)
                                : tool_report (tool, self.error.status, self.error.text);
    return self.lacks_data ? EXIT_PARTLY : EXIT_DONE;
}
