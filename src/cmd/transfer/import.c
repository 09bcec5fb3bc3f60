//  import: copies a Redis or Olric server or cluster, or an RDB file (ADR 55). It checks both sides,
//  copies the keys, optionally follows the source's changes until a signal arrives, and verifies the result.
//  SPDX-License-Identifier: MPL-2.0
#include "import.h"

#include <inttypes.h>
#include <signal.h>

#include "base/mem.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/removal.h"

#define WAIT_MS 100
#define INSPECT_INTERVAL 0.5 // Seconds

static struct {
    bool yes, check_only, follow, replace, allow_replica;
} s_options;

static const char *
s_plural (uint64_t count)
{
    return count == 1 ? "" : "s";
}

static void
s_say (import_t *self, const char *stage, const char *text)
{
    progress_end (&self->progress);
    if (self->tool->json) {
        tool_print_json (json_pack ("{s:s}", "stage", stage));
        fflush (stdout);
    } else
        terminal_printf (stderr, "zgrid: %s\n", text);
}

static void
s_begin_progress (import_t *self, const char *verb, bool with_total)
{
    uint64_t total = with_total ? source_key_count (self->source) : 0;
    progress_end (&self->progress);
    progress_begin (&self->progress, verb, total, self->tool->json);
    self->done = 0;
}

//  ------------------------------------------------------------------------------------------------
//  Maps

static bool
s_name_map (import_t *self, import_map_t *map)
{
    const url_source_t *address = &self->source->address;
    const char *keyspace = map->keyspace.name, *given = self->tool->map_explicit ? self->tool->map : NULL;
    const char *base = given ? given : address->olric ? keyspace : self->target.gateway_map;
    if (address->olric && given && !*address->path)
        return copy_fail (&self->error, ZGRID_MALFORMED,
                          "--map renames one DMap; name that DMap in the URL, as in olric://HOST/DMAP");
    bool numbered = !address->olric && strcmp (keyspace, "0") != 0 && !(given && *address->path);
    int size = snprintf (map->name, sizeof map->name, "%s%s%s", base, numbered ? ":" : "",
                         numbered ? keyspace : "");
    return (size_t) size < sizeof map->name
           || copy_fail (&self->error, ZGRID_MALFORMED, "a map name is limited to 255 bytes; shorten --map");
}

//  Following deletes whatever the source lacks, for example after a flush, so other keys need consent.
static bool
s_check_map (import_t *self, import_map_t *map)
{
    const tool_t *tool = self->tool;
    uint64_t size, extra = 0;
    if (!s_name_map (self, map) || !target_check_map (&self->target, map->name, &size))
        return false;
    map->refusal = target_collection_refusal (&self->target, map->name);
    map->needs_prune = size > 0 && (s_options.follow || s_options.replace);
    //  If the source has restarted without its data, the target may hold the only copy
    if (map->needs_prune && source_key_count (self->source) == 0)
        return copy_fail (&self->error, ZGRID_EXISTS,
                          "the source is empty, so this import would delete every key in map %s; check "
                          "whether the source has lost its data. To empty the map deliberately, run `zgrid "
                          "--map %s destroy --yes`",
                          map->name, map->name);
    if ((map->needs_prune || s_options.follow) && !target_check_replaceable (&self->target, map->name))
        return false;
    if (map->needs_prune && !import_count_extra (self, map, &extra))
        return false;
    if (extra && s_options.replace) {
        progress_end (&self->progress);
        removal_announce (tool,
                          "--replace %s delete about %" PRIu64 " of the %" PRIu64
                          " entries of map %s, because the source lacks them",
                          s_options.check_only ? "would" : "will", extra, size, map->name);
        self->removes_most |= removal_is_most (extra, size);
    }
    map->exclusive = size == 0 || s_options.follow || s_options.replace;
    map->needs_copy = true;
    return extra == 0 || s_options.replace
           || copy_fail (&self->error, ZGRID_EXISTS,
                         "map %s has %" PRIu64 " key%s that the source lacks, which --follow would delete; "
                         "confirm that with --replace, or choose another map with --map",
                         map->name, extra, s_plural (extra));
}

//  Redis does not list its empty databases, but their maps may still have keys from an earlier import.
static bool
s_add_empty_databases (import_t *self)
{
    source_t *source = self->source;
    if (source->address.olric || source->cluster || *source->address.path)
        return true;
    for (unsigned number = 1; number < SOURCE_DATABASES_MAX; number++) {
        import_map_t map = { .exclusive = false };
        bool exists;
        uint64_t size = 0;
        snprintf (map.keyspace.name, sizeof map.keyspace.name, "%u", number);
        if (!source_redis_has_database (source, map.keyspace.name, &exists))
            return false;
        if (!exists)
            break;
        if (!s_name_map (self, &map))
            return false;
        //  A user needs no permissions for the maps of unused databases
        int status = zgrid_client_size (self->target.client, map.name, &size);
        if (status != ZGRID_OK && status != ZGRID_DENIED)
            return target_fail (&self->target, status, map.name, zgrid_client_error (self->target.client));
        if (status == ZGRID_OK && size && !source_add_database (source, map.keyspace.name))
            return false;
    }
    return true;
}

static bool
s_add_new_maps (import_t *self)
{
    while (self->map_count < self->source->keyspace_count) {
        import_map_t map = { .keyspace = self->source->keyspaces[self->map_count] };
        if (!s_check_map (self, &map))
            return false;
        if (!mem_reserve (&self->maps, &self->map_room, self->map_count, sizeof map))
            return copy_out_of_memory (&self->error);
        self->maps[self->map_count++] = map;
    }
    return true;
}

//  Runs the passes that the maps need. The changes that arrive meanwhile can call for more of them.
static bool
s_synchronize (import_t *self, bool *worked)
{
    *worked = false;
    for (import_map_t *map = self->maps; map < self->maps + self->map_count; map++) {
        bool prune = map->needs_prune, copy = map->needs_copy;
        map->needs_prune = map->needs_copy = false;
        if ((prune || copy) && !*worked)
            s_begin_progress (self, "copied", true);
        *worked |= prune || copy;
        if (prune && !target_check_replaceable (&self->target, map->name))
            return false;
        if ((prune && !import_prune (self, map)) || (copy && !import_copy (self, map)))
            return false;
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Following

//  Finds what tracking does not report: new databases, swapped databases, and a source that is gone.
static bool
s_inspect (import_t *self)
{
    bool swapped;
    if (!self->source->ops->inspect (self->source) || !source_check_swaps (self->source, &swapped))
        return false;
    for (uint32_t at = 0; swapped && at < self->map_count; at++)
        self->maps[at].needs_prune = self->maps[at].needs_copy = true;
    return s_add_new_maps (self);
}

static bool
s_follow (import_t *self)
{
    bool worked = true;
    import_enter_stage (self, IMPORT_FOLLOWING);
    s_say (self, "following",
           "copied all keys, and now following changes; to switch over, stop the source's writers and press "
           "Ctrl-C");
    for (double inspect_at = 0, deferred_at = 0; !import_stop_requested ();) {
        if (worked)
            s_begin_progress (self, "followed changes to", false);
        if (progress_now () >= inspect_at) {
            if (!s_inspect (self) || !source_keep_alive (self->source, NULL))
                return false;
            if (!source_has_markers (self->source))
                source_mark (self->source);
            inspect_at = progress_now () + INSPECT_INTERVAL;
        }
        uint64_t before = self->changed;
        if (!import_copy_changes (self, WAIT_MS) || !s_synchronize (self, &worked))
            return false;
        //  Large collections get at most half of the time, so that the other changes keep up
        double started_at = progress_now ();
        if (started_at >= deferred_at) {
            if (!import_copy_deferred (self))
                return false;
            deferred_at = 2 * progress_now () - started_at;
        }
        self->done += self->changed - before;
        progress_show (&self->progress, self->done, 0);
    }
    return true;
}

//  Copies every change that was made before this call.
static bool
s_drain (import_t *self)
{
    source_mark (self->source);
    while (source_has_markers (self->source))
        if (!import_copy_changes (self, WAIT_MS))
            return false;
    bool worked = true;
    if (!s_inspect (self))
        return false;
    while (worked)
        if (!s_synchronize (self, &worked))
            return false;
    self->following = false;
    source_unfollow (self->source);
    if (!import_copy_deferred (self) || !import_copy_streams (self))
        return false;
    import_enter_stage (self, IMPORT_VERIFYING);
    s_say (self, "verifying", "copied all changes, and will write no more; verifying");
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The command

//  A scan that misses keys would miss them again during verification, so its result is compared with the
//  source's own count. This is also the last check of the source's role and layout.
static bool
s_compare_counts (import_t *self)
{
    source_t *source = self->source;
    if (!source->ops->inspect (source) || !s_add_new_maps (self))
        return false;
    for (uint32_t at = 0; at < self->map_count; at++) {
        const import_map_t *map = &self->maps[at];
        const source_census_t *census = &source->keyspaces[at].census;
        uint64_t stored = SOURCE_NOT_COUNTED;
        if (!s_options.check_only && !target_check_map (&self->target, map->name, &stored))
            return false;
        uint64_t missing = source_missing_keys (census, &map->tally, stored);
        char reason[128];
        snprintf (reason, sizeof reason,
                  "the source counts %" PRIu64 " key%s, of which its scan did not return %" PRIu64,
                  census->keys, s_plural (census->keys), missing);
        if (missing)
            import_list (self, "missing", map->name, bytes_str (""), reason);
        self->missing += missing;
    }
    return true;
}

//  If the source has not been written since the copy began, reading it again would return the same entries,
//  so a digest of the target is enough. Otherwise, or if the digest differs, every key is compared.
static bool
s_verify (import_t *self, uint64_t first_revision)
{
    source_t *source = self->source;
    import_enter_stage (self, IMPORT_VERIFYING);
    if (!source->ops->inspect (source) || !source_redis_add_leased_databases (source)
        || !s_add_new_maps (self))
        return false;
    bool unchanged = !s_options.follow && first_revision && first_revision == source->revision;
    s_begin_progress (self, "verified", true);
    for (import_map_t *map = self->maps; map < self->maps + self->map_count; map++) {
        bool same = false;
        if ((unchanged && !import_check_digest (self, map, &same)) || (!same && !import_compare (self, map)))
            return false;
    }
    return s_compare_counts (self) && import_audit (self, false);
}

static bool
s_check (import_t *self)
{
    source_unfollow (self->source);
    if (!import_audit_usage (self))
        return false;
    s_begin_progress (self, "checked", true);
    for (import_map_t *map = self->maps; map < self->maps + self->map_count; map++)
        if (!import_check_keys (self, map))
            return false;
    return s_compare_counts (self) && import_audit (self, false);
}

//  Verification reads the same replica, so it cannot notice that the replica is behind.
static bool
s_check_role (import_t *self)
{
    return !self->source->nodes[0].role.is_replica || s_options.allow_replica || s_options.check_only
           || copy_fail (
               &self->error, ZGRID_MALFORMED,
               "the source is a replica, so it may lack the latest writes; import from its primary, "
               "or add --allow-replica and check that it has caught up before you switch over");
}

static bool
s_keep_source_alive (void *source)
{
    return source_keep_alive (source, NULL);
}

static bool
s_import (import_t *self)
{
    const tool_t *tool = self->tool;
    bool worked;
    if (s_options.follow && source_rdb_is_file (tool->operands[0]))
        return copy_fail (&self->error, ZGRID_MALFORMED, "a file has no changes to follow; remove --follow");
    self->source = source_new (tool->operands[0], tool->timeout_ms, &self->error);
    if (!self->source)
        return false;
    self->source->ops = self->source->address.olric ? &source_olric : &source_redis;
    s_begin_progress (self, "checked", false);
    if (!self->source->ops->inspect (self->source) || !s_check_role (self)
        || !target_open (&self->target, tool->client, &self->error)
        || ((s_options.follow || s_options.replace) && !s_add_empty_databases (self))
        || !source_redis_add_leased_databases (self->source) || !s_add_new_maps (self)
        || !import_watch_leases (self))
        return false;
    if (self->source->is_zgrid)
        tool_warn (tool, "kept entries and owned tables are not copied; their owners put them back. "
                         "Maps other than the Redis databases need `zgrid mirror`");
    if (self->removes_most && !s_options.check_only
        && !removal_count_down (s_options.yes, s_keep_source_alive, self->source))
        return false;
    //  The switch-over is too late to learn what will not work.
    if (s_options.follow
        && ((!s_options.check_only && !import_audit (self, true)) || !source_follow (self->source)))
        return false;
    if (s_options.check_only)
        return s_check (self);
    self->following = s_options.follow;
    import_enter_stage (self, IMPORT_COPYING);
    uint64_t revision = self->source->revision;
    return s_synchronize (self, &worked) && (!s_options.follow || (s_follow (self) && s_drain (self)))
           && s_verify (self, revision);
}

static int
s_report_failure (import_t *self)
{
    const char *outcome =
        !self->target.changed ? "Nothing was changed"
        : s_options.follow
            ? "The copy was kept, but may be incomplete. Check that the source still has its data "
              "before you run this command again with --replace, which deletes "
              "every key that the source lacks"
            : "The copy is incomplete; run this command again";
    char text[sizeof self->error.text + 256];
    snprintf (text, sizeof text, "%s. %s", self->error.text, outcome);
    int code = tool_report (self->tool, self->error.status, text);
    return self->target.changed ? EXIT_PARTLY : code;
}

static void
s_print_check_summary (const import_t *self, double seconds)
{
    if (self->tool->json)
        tool_print_json (json_pack (
            "{s:I, s:I, s:I, s:I, s:I, s:f}", "checked", (json_int_t) self->done, "skipped",
            (json_int_t) self->skipped, "missing", (json_int_t) self->missing, "incompatible",
            (json_int_t) self->incompatible, "maps", (json_int_t) self->map_count, "seconds", seconds));
    else
        fprintf (stderr,
                 "zgrid: checked %" PRIu64 " key%s in %.2f s, and copied nothing: %" PRIu64
                 " would be skipped, %" PRIu64 " missing, %" PRIu64 " incompatible\n",
                 self->done, s_plural (self->done), seconds, self->skipped, self->missing,
                 self->incompatible);
}

static void
s_print_summary (const import_t *self, double seconds)
{
    const tool_t *tool = self->tool;
    if (tool->json)
        tool_print_json (json_pack (
            "{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:f}", "copied", (json_int_t) self->copied,
            "changes", (json_int_t) self->changed, "deleted", (json_int_t) self->target.deleted, "verified",
            (json_int_t) self->verified, "skipped", (json_int_t) self->skipped, "different",
            (json_int_t) self->different, "missing", (json_int_t) self->missing, "incompatible",
            (json_int_t) self->incompatible, "maps", (json_int_t) self->map_count, "seconds", seconds));
    else {
        fprintf (stderr, "zgrid: copied %" PRIu64 " key%s", self->copied, s_plural (self->copied));
        if (s_options.follow)
            fprintf (stderr, " and %" PRIu64 " change%s", self->changed, s_plural (self->changed));
        fprintf (stderr,
                 " into %u map%s in %.2f s: %" PRIu64 " deleted, %" PRIu64 " verified, %" PRIu64
                 " skipped, %" PRIu64 " different",
                 self->map_count, s_plural (self->map_count), seconds, self->target.deleted, self->verified,
                 self->skipped, self->different);
        if (self->missing)
            fprintf (stderr, ", %" PRIu64 " missing", self->missing);
        if (self->incompatible)
            fprintf (stderr, ", %" PRIu64 " incompatible", self->incompatible);
        fputc ('\n', stderr);
    }
}

static int
s_report (const import_t *self, double seconds)
{
    const tool_t *tool = self->tool;
    fflush (stdout);
    if (s_options.check_only)
        s_print_check_summary (self, seconds);
    else
        s_print_summary (self, seconds);
    if (self->missing)
        tool_warn (tool,
                   "the source counts keys that its scan did not return, so do not switch it off; stop its "
                   "writers (without CLIENT PAUSE, which hides expired keys), and run this command again");
    if (self->different)
        tool_warn (
            tool,
            "the target differs from the source, because one of them was written meanwhile or the target "
            "has evicted entries; stop the writers%s, check the target's memory limits, and run this "
            "command again with --replace",
            s_options.follow || self->source->address.olric ? "" : " or use --follow");
    return self->skipped || self->different || self->missing || self->incompatible ? EXIT_PARTLY : EXIT_DONE;
}

COMMAND (import, HELP_MAPS + 6, 1, 1, "URL|FILE [--check] [--follow] [--replace [--yes]] [--allow-replica]",
         "Copy the data of Redis, Valkey or Olric, or of an RDB or AOF file", .uses_map = true,
         .skips_kept = true, .is_long = true, .examples = "import redis://old-server:6379 --follow",
         OPTIONS (FLAG ("yes", s_options.yes, "Skip the countdown before entries are deleted"),
                  FLAG ("check", s_options.check_only, "List what will not work as before, and copy nothing"),
                  FLAG ("follow", s_options.follow, "Keep copying changes until interrupted"),
                  FLAG ("replace", s_options.replace, "Delete the keys that the source does not have"),
                  FLAG ("allow-replica", s_options.allow_replica,
                        "Accept a replica, which may lack the latest writes")))
{
    import_t self = { .tool = tool, .follow = s_options.follow };
    double start = progress_now ();
    signal (SIGPIPE, SIG_IGN); // OpenSSL cannot suppress it when the source closes its connection
    import_enter_stage (&self, IMPORT_CHECKING);
    bool good = s_import (&self);
    progress_end (&self.progress);
    int code = good ? s_report (&self, progress_now () - start) : s_report_failure (&self);
    copy_batch_clear (&self.changes.keys);
    for (uint32_t at = 0; at < self.map_count; at++) {
        copy_batch_clear (&self.maps[at].deferred);
        copy_batch_clear (&self.maps[at].streams);
    }
    mem_free (self.maps);
    import_leases_destroy (&self.leases);
    target_close (&self.target);
    source_destroy (&self.source);
    return code;
}
