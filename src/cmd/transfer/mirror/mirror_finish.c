//  mirror_finish: see mirror_finish.h.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_finish.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/mem.h"
#include "cmd/zgrid/admin/map_impact.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/removal.h"
#include "cmd/zgrid/queries/cluster.h"
#include "host/clocks.h"
#include "data/watches/watch_cursor.h"
#include "mirror_flaws.h"
#include "mirror_group.h"
#include "mirror_jobs.h"
#include "mirror_commit.h"
#include "mirror_state.h"
#include "protocol/feature.h"

#define QUIET_MS 1000
#define REPLY_WAIT_MS 5000
#define LOCK_MS 30000
#define MARK_ATTEMPTS 100 // A running mirror keeps changing the cursors
#define UNGUARDED "it was copied before the target's upgrade was finished, or by an older tool"

static constexpr unsigned LIST_ATTEMPTS = 50;

typedef enum { MARK_VERIFIED, MARK_PROMOTED, MARK_INCOMPLETE } s_mark_t;

static const char *const s_marks[] = {
    [MARK_VERIFIED] = MIRROR_FINISHED " at ", // The last cursor follows
    [MARK_PROMOTED] = MIRROR_FINISHED " by promote",
    [MARK_INCOMPLETE] = MIRROR_FINISHED " by promote during the first copy",
};

//  ------------------------------------------------------------------------------------------------
//  Finding out whether the target has everything

typedef struct {
    int64_t all, without_ttl;
} s_counts_t;

typedef struct {
    bool is_finished, was_promoted;
    s_counts_t found;     // In the target
    zgrid_watch_t *watch; // NULL if the saved cursor is not usable yet
} s_probe_t;

//  Leaves the probe without a watch if the cursor is not usable. The mirror's thread reports why.
static void
s_open_probe (s_probe_t *self, zgrid_client_t *source, copy_target_t *target, const char *map)
{
    zgrid_entry_t entry;
    if (zgrid_client_get (target->client, MIRROR_STATE_MAP, zgrid_str (map), NULL, &entry) != ZGRID_OK
        || entry.value.size == 0)
        return;
    bytes_t text = bytes_of (entry.value.data, entry.value.size);
    self->is_finished = bytes_strip_prefix (&text, s_marks[MARK_VERIFIED]);
    self->was_promoted = !self->is_finished && mirror_is_finished_mark (entry.value);
    if (self->was_promoted || bytes_strip_prefix (&text, MIRROR_COPYING))
        return;
    char *cursor = strndup ((const char *) text.data, text.size);
    zgrid_watch_options_t options = mirror_watch_options (cursor ? cursor : "");
    options.heartbeat_ms = QUIET_MS / 4;
    if (options.cursor)
        self->watch = zgrid_watch_start (source, map, &options);
    free (cursor);
}

//  The target expires its own copies, and an entry that the source has evicted does no harm there. The first
//  batch only shows that the watch is open.
static bool
s_stays_quiet (zgrid_watch_t *watch, uint64_t until)
{
    for (bool is_first = true;; is_first = false) {
        const zgrid_change_t *changes;
        size_t count;
        if (zgrid_watch_next_batch (watch, &changes, &count, REPLY_WAIT_MS) != ZGRID_OK
            || zgrid_watch_in_snapshot (watch))
            return false;
        for (size_t at = 0; at < count; at++)
            if (changes[at].kind != ZGRID_CHANGE_EXPIRE && changes[at].kind != ZGRID_CHANGE_EVICT)
                return false;
        if (!is_first && !zgrid_watch_behind (watch) && clocks_ms (CLOCK_MONOTONIC) >= until)
            return true;
    }
}

//  Keys may expire between the two requests, so their order decides whether the number of keys without a TTL
//  is a lower or an upper bound.
static bool
s_count (zgrid_client_t *client, const char *map, bool is_upper_bound, s_counts_t *counts)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    int64_t sizes[2] = { 0, 0 };
    for (unsigned step = 0; step < 2; step++) {
        zgrid_entry_t reply;
        options.want_ttl = step == is_upper_bound;
        if (zgrid_client_call (client, "SIZE", map, NULL, NULL, &options, &reply) != ZGRID_OK)
            return false;
        sizes[options.want_ttl] = reply.integer;
    }
    *counts = (s_counts_t) { sizes[0], sizes[0] - sizes[1] };
    return true;
}

//  The source is counted a second after the target, so that expiry cannot make the target look smaller.
static bool
s_compare_counts (zgrid_client_t *source, copy_target_t *target, const char *map, s_counts_t found,
                  const char **waits_for)
{
    s_counts_t wanted;
    if (!s_count (source, map, false, &wanted)) {
        *waits_for = map;
        return true;
    }
    int64_t missing = MAX (wanted.all - found.all, wanted.without_ttl - found.without_ttl);
    if (missing <= 0)
        return true;
    return mirror_flaws_set (target, map, MIRROR_LOST_KEYS, true)
           && copy_fail (target->error, ZGRID_MISMATCH,
                         "the target lacks %" PRId64
                         " of the keys in map %s, because it has evicted or deleted "
                         "them; check its limits, and run `zgrid --map " MIRROR_STATE_MAP " del %s` there to "
                         "copy the map again, or `zgrid promote --accept-data-loss` to do without them",
                         missing, map, map);
}

static bool
s_watch_source (const s_probe_t *probes, copy_error_t *error, const char *const *maps, size_t count,
                const char **waits_for)
{
    uint64_t until = clocks_ms (CLOCK_MONOTONIC) + QUIET_MS;
    for (size_t at = 0; !*waits_for && at < count; at++) {
        *waits_for = s_stays_quiet (probes[at].watch, until) ? NULL : maps[at];
        if (*waits_for && probes[at].is_finished)
            return copy_fail (
                error, ZGRID_EXISTS,
                "the target has already taken over map %s, and the source's changes since then are "
                "not copied; check that no client still uses the source, although an expired lease is a "
                "change too. If the switch-over was interrupted, run `zgrid promote` against the target",
                maps[at]);
    }
    return true;
}

static bool
s_examine (s_probe_t *probes, zgrid_client_t *source, copy_target_t *target, const char *const *maps,
           size_t count, const char **waits_for)
{
    //  A mirror resets the cursor before it makes a map read-only, so this has to be read first.
    json_auto_t *hello = mirror_state_hello (target);
    target->error->status = ZGRID_OK; // Without a reply the maps wait, and the mirror's thread reports why
    for (size_t at = 0; !*waits_for && at < count; at++) {
        s_open_probe (&probes[at], source, target, maps[at]);
        if (probes[at].was_promoted)
            return copy_fail (target->error, ZGRID_EXISTS,
                              "map %s was taken over with `zgrid promote`, so it cannot be compared with the "
                              "source any more",
                              maps[at]);
        if (!probes[at].watch || !(probes[at].is_finished || mirror_state_lists (hello, "mirrored", maps[at]))
            || !s_count (target->client, maps[at], true, &probes[at].found))
            *waits_for = maps[at];
    }
    if (!s_watch_source (probes, target->error, maps, count, waits_for))
        return false;
    //  After taking over, the target may have been changed by the application.
    for (size_t at = 0; !*waits_for && at < count; at++)
        if (!probes[at].is_finished
            && !s_compare_counts (source, target, maps[at], probes[at].found, waits_for))
            return false;
    return true;
}

bool
mirror_find_incomplete (zgrid_client_t *source, copy_target_t *target, const char *const *maps, size_t count,
                        const char **waits_for)
{
    s_probe_t *probes = calloc (count + 1, sizeof *probes);
    *waits_for = NULL;
    if (!probes)
        return copy_out_of_memory (target->error);
    bool good = s_examine (probes, source, target, maps, count, waits_for);
    for (size_t at = 0; at < count; at++)
        zgrid_watch_destroy (&probes[at].watch);
    free (probes);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Taking over

static bool
s_is_past_snapshot (bytes_t text)
{
    watch_cursor_t *cursor;
    bool is_past = watch_cursor_decode (text, &cursor) == ZGRID_OK;
    for (uint32_t at = 0; is_past && at < cursor->count; at++)
        is_past = watch_span_is_past_snapshot (&cursor->spans[at]);
    mem_free (cursor);
    return is_past;
}

//  Finds a map's mark, and adds it to the transaction unless it is there already.
static bool
s_add_mark (mirror_transaction_t *transaction, copy_target_t *target, const char *map,
            const zgrid_entry_t *saved, mirror_demand_t demand, s_mark_t *kind)
{
    bool exists = saved->status == ZGRID_OK;
    bytes_t text = exists ? bytes_of (saved->value.data, saved->value.size) : bytes_str ("");
    if (exists && mirror_is_finished_mark (saved->value)) {
        *kind = bytes_is (text, s_marks[MARK_INCOMPLETE]) ? MARK_INCOMPLETE
                : bytes_is (text, s_marks[MARK_PROMOTED]) ? MARK_PROMOTED
                                                          : MARK_VERIFIED;
        return true;
    }
    *kind = !bytes_is (text, MIRROR_NEW) && !s_is_past_snapshot (text) ? MARK_INCOMPLETE
            : demand == MIRROR_VERIFIED                                ? MARK_VERIFIED
                                                                       : MARK_PROMOTED;
    if (*kind == MARK_INCOMPLETE && demand != MIRROR_AS_IT_IS)
        return copy_fail (
            target->error, ZGRID_MISMATCH,
            "nothing has taken over, because the copy of map %s is not complete; let the mirror finish "
            "it, or accept missing keys, and parts of transactions in all maps of that mirror, with "
            "`zgrid promote --accept-data-loss`",
            map);
    buf_t mark = BUF_INIT;
    buf_add_text (&mark, s_marks[*kind]);
    buf_add (&mark, text.data, *kind == MARK_VERIFIED ? text.size : 0);
    text = buf_bytes (&mark);
    mirror_transaction_require (transaction, MIRROR_STATE_MAP, bytes_str (map), exists ? saved->version : 0);
    mirror_transaction_write (transaction, MIRROR_STATE_MAP, bytes_str (map), &text, nullptr);
    transaction->records.failed |= mark.failed;
    buf_clear (&mark);
    return true;
}

//  A map that has already taken over passes, so that an interrupted command can be repeated.
static bool
s_refuse_flaws (copy_target_t *target, const char *map)
{
    const char *why;
    if (!mirror_flaws_find (target, map, &why))
        return false;
    return !why || mirror_state_has_taken_over (target, map)
           || copy_fail (
               target->error, ZGRID_MISMATCH,
               "nothing has taken over, because map %s may have parts of transactions: %s; use it as "
               "it is with `zgrid promote --accept-data-loss`",
               map, why);
}

typedef struct {
    const tool_t *tool;
    copy_target_t *target;
    mirror_demand_t demand;
    const char *map;
    bool lacks_data;
    mirror_jobs_result_t jobs;
} s_takeover_t;

static bool
s_warn_of_flaws (s_takeover_t *self, s_mark_t mark)
{
    const char *why = nullptr;
    if (mark == MARK_PROMOTED && !mirror_flaws_find (self->target, self->map, &why))
        return false;
    if (why)
        tool_warn (self->tool, "map %s may have parts of transactions, because %s", self->map, why);
    if (mark == MARK_INCOMPLETE)
        tool_warn (self->tool,
                   "map %s lacks keys, because its copy was not complete, so all maps of its mirror may have "
                   "parts of transactions; restore them from a backup",
                   self->map);
    self->lacks_data |= why || mark == MARK_INCOMPLETE;
    return true;
}

static bool
s_check_groups (s_takeover_t *self, const char *const *maps, size_t count)
{
    const char *map;
    if (!mirror_group_check (self->target, maps, count, &map))
        return false;
    if (!map)
        return true;
    if (self->demand == MIRROR_WHOLE)
        return copy_fail (
            self->target->error, ZGRID_MISMATCH,
            "nothing has taken over, because a later mirror continued without map %s, which may "
            "lack its parts of transactions; mirror it again, or use it as it is with "
            "`zgrid promote --accept-data-loss`",
            map);
    tool_warn (self->tool, "map %s may lack its parts of transactions, because a later mirror omitted it",
               map);
    self->lacks_data = true;
    return true;
}

static bool
s_check_map_limits (s_takeover_t *self, const char *map)
{
    tool_t tool = *self->tool;
    tool.client = self->target->client;
    int status;
    bool is_due = false;
    json_auto_t *cluster = cluster_fetch_current (tool.client, map, &status);
    if (cluster)
        status = map_impact_is_due_to_evict (&tool, cluster, map, &is_due);
    if (status == ZGRID_OK && !is_due)
        return true;
    if (self->demand == MIRROR_AS_IT_IS) {
        tool_warn (self->tool,
                   is_due ? "map %s will evict keys, because it exceeds its limits"
                          : "map %s may evict keys, because its limits could not be checked",
                   map);
        self->lacks_data = true;
        return true;
    }
    if (is_due)
        return copy_fail (self->target->error, ZGRID_MISMATCH,
                          "nothing has taken over, because map %s exceeds its limits in the target and would "
                          "evict keys; raise them with `zgrid map set`, or run `zgrid promote "
                          "--accept-data-loss` there",
                          map);
    return copy_fail (self->target->error, status,
                      "nothing has taken over, because map %s has limits in the target that could not be "
                      "checked, so it might evict keys; %s, or run `zgrid promote --accept-data-loss` there",
                      map,
                      status == ZGRID_DENIED ? "use a key that has the monitor permission in the target"
                                             : "check the target with `zgrid status`");
}

//  A map's limits evict as soon as it has taken over. Only maps that have some need the monitor permission.
static bool
s_check_limits (s_takeover_t *self, const char *const *maps, size_t count)
{
    json_auto_t *hello = mirror_state_hello (self->target);
    bool good = hello;
    for (size_t at = 0; good && at < count; at++)
        good = !mirror_state_lists (hello, "mirrored_with_limits", maps[at])
               || s_check_map_limits (self, maps[at]);
    return good;
}

//  Only a map that has been read-only since its copy began is known to have whole transactions. The cursor is
//  read first, because a mirror makes a map read-only before it copies anything.
static bool
s_check_guard (s_takeover_t *self, const char *map)
{
    copy_target_t *target = self->target;
    zgrid_entry_t saved;
    int status = zgrid_client_get (target->client, MIRROR_STATE_MAP, zgrid_str (map), nullptr, &saved);
    if (status != ZGRID_OK)
        return status == ZGRID_NOTFOUND || mirror_state_check (target, status);
    //  A new map is still empty, and s_add_mark reports a copy that is not complete.
    if (mirror_is_finished_mark (saved.value)
        || !s_is_past_snapshot (bytes_of (saved.value.data, saved.value.size)))
        return true;
    json_auto_t *hello = mirror_state_hello (target);
    if (!hello || mirror_state_lists (hello, "mirrored", map) || mirror_state_has_taken_over (target, map))
        return hello;
    //  HELLO also omits the maps that this user may not write. This request can change nothing.
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    options.if_version = &(uint64_t) { 0 };
    if (zgrid_client_del (target->client, map, zgrid_str ("-"), &options, nullptr) == ZGRID_DENIED)
        return target_fail (target, ZGRID_DENIED, map, zgrid_client_error (target->client));
    if (self->demand == MIRROR_WHOLE)
        return copy_fail (target->error, ZGRID_MISMATCH,
                          "nothing has taken over, because map %s may have parts of transactions: " UNGUARDED
                          "; run `zgrid upgrade finish` in the target and restart the mirror, or use the map "
                          "as it is with `zgrid promote --accept-data-loss`",
                          map);
    tool_warn (self->tool, "map %s may have parts of transactions, because " UNGUARDED, map);
    self->lacks_data = true;
    return true;
}

//  `--finish` has already waited for every map to be read-only.
static bool
s_check_guards (s_takeover_t *self, const char *const *maps, size_t count)
{
    json_auto_t *hello = mirror_state_hello (self->target);
    bool good = hello;
    for (size_t at = 0; good && self->demand != MIRROR_VERIFIED && at < count; at++)
        good = mirror_state_lists (hello, "mirrored", maps[at]) || s_check_guard (self, maps[at]);
    return good;
}

static bool
s_add_marks (const s_takeover_t *self, mirror_transaction_t *transaction, const char *const *maps,
             size_t count, s_mark_t *kinds)
{
    copy_target_t *target = self->target;
    int added = 0;
    zgrid_pipeline_reset (target->pipeline);
    for (size_t at = 0; added >= 0 && at < count; at++)
        added = zgrid_pipeline_get (target->pipeline, MIRROR_STATE_MAP, zgrid_str (maps[at]), nullptr);
    bool good = target_execute_all (target, MIRROR_STATE_MAP, added);
    for (size_t at = 0; good && at < count; at++)
        good = s_add_mark (transaction, target, maps[at], zgrid_pipeline_entry (target->pipeline, at),
                           self->demand, &kinds[at]);
    return good;
}

//  Checks the groups, and makes the transaction fail if a mirror adds a map to one of them after that. The
//  check is skipped while the conditions equal those in `checked`.
static bool
s_require_groups (s_takeover_t *self, mirror_transaction_t *transaction, const char *const *maps,
                  size_t count, buf_t *checked)
{
    if (!mirror_group_require (transaction, self->target, maps, count))
        return false;
    bytes_t conditions = buf_bytes (&transaction->conditions);
    if (bytes_equal (conditions, buf_bytes (checked)))
        return true;
    buf_reset (checked);
    buf_add (checked, conditions.data, conditions.size);
    return s_check_groups (self, maps, count);
}

//  Replaces all cursors by marks at once. Otherwise a mirror could write a transaction to only the later
//  maps. `--finish` can ignore groups, because the source has no further changes to its maps.
static bool
s_mark (s_takeover_t *self, const char *const *maps, size_t count, s_mark_t *kinds)
{
    buf_t checked = BUF_INIT;
    int status = ZGRID_MISMATCH;
    bool good = true;
    for (unsigned attempt = 0; good && status == ZGRID_MISMATCH && attempt < MARK_ATTEMPTS; attempt++) {
        mirror_transaction_t transaction = { .record_count = 0 };
        good = (self->demand == MIRROR_VERIFIED
                || s_require_groups (self, &transaction, maps, count, &checked))
               && s_add_marks (self, &transaction, maps, count, kinds);
        status = good && transaction.record_count
                     ? mirror_transaction_commit (&transaction, self->target->client)
                     : ZGRID_OK;
        mirror_transaction_clear (&transaction);
    }
    buf_clear (&checked);
    if (good && status == ZGRID_MISMATCH)
        return copy_fail (self->target->error, status,
                          "nothing has taken over, because a mirror keeps changing the cursors; stop it, and "
                          "run this command again");
    return good && mirror_state_check (self->target, status);
}

static bool
s_skip_step (void *arg)
{
    s_takeover_t *self = arg;
    if (self->demand != MIRROR_AS_IT_IS)
        return copy_fail (self->target->error, ZGRID_TOOBIG,
                          "cannot complete the last batch of map %s, because a change exceeds the target's "
                          "limits; raise them and run `zgrid promote`, or add --accept-data-loss to omit it",
                          self->map);
    tool_warn (self->tool, "map %s lacks a change that exceeds the target's limits", self->map);
    self->lacks_data = true;
    return true;
}

//  A mirror releases the lock when it sees the mark, so it writes nothing to the map afterward.
static bool
s_complete (s_takeover_t *self, s_mark_t mark)
{
    copy_target_t *target = self->target;
    const char *map = self->map;
    const mirror_part_t part = { map, .skip_step = s_skip_step, .arg = self };
    uint64_t token;
    zgrid_bytes_t name = zgrid_str (map);
    int status = zgrid_client_lock (target->client, MIRROR_STATE_MAP, name, LOCK_MS, 2 * MIRROR_LEASE_MS,
                                    &token);
    if (status == ZGRID_LOCKED) {
        tool_warn (self->tool, "another switch-over has locked map %s; waiting for up to %d s", map,
                   LOCK_MS / 1000);
        status = zgrid_client_lock (target->client, MIRROR_STATE_MAP, name, LOCK_MS, LOCK_MS, &token);
    }
    if (!mirror_state_check (target, status))
        return false;
    zgrid_client_act_as_mirror (target->client, removal_is_mirrored (target->client, map));
    bool good = (mark == MARK_INCOMPLETE ? mirror_commit_discard (target, map)
                                         : mirror_commit_recover (target, &part))
                && mirror_jobs_return (target, map, &self->jobs);
    zgrid_client_act_as_mirror (target->client, false);
    (void) zgrid_client_unlock (target->client, MIRROR_STATE_MAP, name, token); // Or it expires
    return good;
}

bool
mirror_take_over (const tool_t *tool, copy_target_t *target, const char *const *maps, size_t count,
                  mirror_demand_t demand, bool *lacks_data)
{
    s_takeover_t self = { tool, target, .demand = demand };
    s_mark_t *marks = calloc (count + 1, sizeof *marks);
    bool lacks_leases = false;
    bool good = marks || copy_out_of_memory (target->error);
    for (size_t at = 0; good && demand == MIRROR_WHOLE && at < count; at++)
        good = s_refuse_flaws (target, maps[at]);
    good = good && s_check_guards (&self, maps, count) && s_check_limits (&self, maps, count)
           && s_mark (&self, maps, count, marks);
    for (size_t at = 0; good && at < count; at++) {
        lacks_leases |= marks[at] == MARK_PROMOTED && !mirror_jobs_are_reported (target, maps[at]);
        self.map = maps[at];
        good = s_warn_of_flaws (&self, marks[at]) && s_complete (&self, marks[at]);
    }
    free (marks);
    for (size_t at = 0; good && target->level >= FEATURE_MIRRORED_MAPS && at < count; at++)
        good = mirror_state_release (target, maps[at]);
    if (!good)
        return false;
    uint64_t jobs = self.jobs.returned, lost = self.jobs.lost;
    if (lacks_leases)
        tool_warn (tool, "any jobs that were leased are missing, because the copy began without them");
    if (lost)
        tool_warn (tool,
                   "leased jobs are missing, because they exceed the target's limits.value_max "
                   "or a quarter of the source's: %" PRIu64,
                   lost);
    *lacks_data |= self.lacks_data || lacks_leases || lost > 0;
    if (tool->json)
        tool_print_json (json_pack ("{s:s, s:I, s:I}", "stage", "finished", "maps", (json_int_t) count,
                                    "returned_jobs", (json_int_t) jobs));
    else
        printf ("The target has taken over %zu map%s, and %" PRIu64 " leased job%s ready again.%s\n", count,
                count == 1 ? "" : "s", jobs, jobs == 1 ? " is" : "s are",
                *lacks_data ? "" : " Point the application to it.");
    return true;
}

int
mirror_report_failure (const tool_t *tool, const copy_error_t *error)
{
    return tool_report (tool, error->status == ZGRID_PARTIAL ? ZGRID_UNAVAILABLE : error->status,
                        error->text);
}

//  ------------------------------------------------------------------------------------------------
//  zgrid promote

static struct {
    bool accepts_loss;
} s_options;

typedef struct {
    const tool_t *tool;
    copy_target_t target;
    json_t *maps; // An object whose keys are the mirrored maps
    bool has_listed, lacks_data;
} s_promotion_t;

static bool
s_add_mirrored_maps (void *arg, const copy_batch_t *entries)
{
    s_promotion_t *self = arg;
    for (uint32_t at = 0; at < entries->count; at++) {
        bytes_t key = copy_batch_get (entries, at).key;
        char name[TARGET_MAP_MAX];
        snprintf (name, sizeof name, "%.*s", (int) key.size, (const char *) key.data);
        const char *left_out = self->tool->operand_count ? nullptr : mirror_flaws_left_out (key);
        if (left_out && !self->has_listed)
            tool_warn (self->tool, "map %s was not mirrored, because it is an AP map", left_out);
        self->lacks_data |= left_out != nullptr;
        if (mirror_state_is_cursor (key) && json_object_set_new_nocheck (self->maps, name, json_true ()) != 0)
            return copy_out_of_memory (self->target.error);
    }
    return true;
}

//  Such a map has no cursor if an operator has just asked for a new copy.
static bool
s_add_guarded_maps (s_promotion_t *self)
{
    json_auto_t *hello = mirror_state_hello (&self->target);
    if (!hello)
        return false;
    JSON_EACH (name, json_object_get (hello, "mirrored"))
        if (json_is_string (name)
            && json_object_set_new_nocheck (self->maps, json_string_value (name), json_true ()) != 0)
            return copy_out_of_memory (self->target.error);
    return true;
}

static bool
s_list_maps (s_promotion_t *self)
{
    bool good = target_scan (&self->target, MIRROR_STATE_MAP, false, s_add_mirrored_maps, self)
                && s_add_guarded_maps (self);
    self->has_listed = true;
    return good;
}

static bool
s_promote_listed (s_promotion_t *self, mirror_demand_t demand)
{
    size_t count = 0;
    const char **maps = calloc (json_object_size (self->maps), sizeof *maps);
    if (!maps)
        return copy_out_of_memory (self->target.error);
    for (void *at = json_object_iter (self->maps); at; at = json_object_iter_next (self->maps, at))
        maps[count++] = json_object_iter_key (at);
    bool good = mirror_take_over (self->tool, &self->target, maps, count, demand, &self->lacks_data);
    free (maps);
    return good;
}

//  Starts over if a running mirror has added a map since the maps were listed.
static bool
s_promote_all (s_promotion_t *self, mirror_demand_t demand)
{
    copy_error_t *error = self->target.error;
    for (unsigned attempt = 0; attempt < LIST_ATTEMPTS; attempt++) {
        size_t count = json_object_size (self->maps);
        if (s_promote_listed (self, demand))
            return true;
        if (error->status != ZGRID_MISMATCH || !s_list_maps (self) || json_object_size (self->maps) == count)
            return false;
        error->status = ZGRID_OK;
    }
    return copy_fail (error, ZGRID_MISMATCH,
                      "nothing has taken over, because a mirror keeps adding maps; stop it, and run this "
                      "command again");
}

static bool
s_promote (s_promotion_t *self)
{
    const tool_t *tool = self->tool;
    copy_error_t *error = self->target.error;
    mirror_demand_t demand = s_options.accepts_loss ? MIRROR_AS_IT_IS : MIRROR_WHOLE;
    if (!s_list_maps (self))
        return false;
    for (int at = 0; at < tool->operand_count; at++)
        if (!json_object_get (self->maps, tool->operands[at]))
            return copy_fail (error, ZGRID_NOTFOUND, "map %s has not been mirrored into this cluster",
                              tool->operands[at]);
    if (json_object_size (self->maps) == 0)
        return copy_fail (
            error, ZGRID_NOTFOUND,
            "nothing has been mirrored into this cluster; name the mirror's target with --server");
    return tool->operand_count ? mirror_take_over (tool, &self->target, (const char *const *) tool->operands,
                                                   (size_t) tool->operand_count, demand, &self->lacks_data)
                               : s_promote_all (self, demand);
}

COMMAND (promote, HELP_MAPS + 8, 0, -1, "[MAP...] [--accept-data-loss]",
         "Make a mirror's target take over after its source was lost", .examples = "promote users",
         OPTIONS (FLAG ("accept-data-loss", s_options.accepts_loss,
                        "Take over even if a copy is not complete")))
{
    copy_error_t error = { .status = ZGRID_OK };
    s_promotion_t self = { tool, .maps = json_object () };
    tool_catch_stop_signals (); // One signal must not leave the jobs half returned
    bool good = target_open (&self.target, tool->client, &error) && s_promote (&self);
    target_close (&self.target);
    json_decref (self.maps);
    return !good ? mirror_report_failure (tool, &error) : self.lacks_data ? EXIT_PARTLY : EXIT_DONE;
}
