//  zgrid-mirror-finish: see zgrid-mirror-finish.h.
//  SPDX-License-Identifier: MPL-2.0
#include "zgrid-mirror-finish.h"

#include <inttypes.h>
#include <stdlib.h>

#include "host/clocks.h"
#include "zgrid-mirror-jobs.h"
#include "zgrid-mirror-map.h"

#define QUIET_MS 1000
#define REPLY_WAIT_MS 5000
#define LOCK_WAIT_MS 30000

static bool
s_check_state (copy_target_t *target, int status)
{
    return status == ZGRID_OK
           || target_fail (target, status, MIRROR_STATE_MAP, zgrid_client_error (target->client));
}

//  ------------------------------------------------------------------------------------------------
//  Finding out whether the target has everything

typedef struct {
    bool is_finished;
    zgrid_watch_t *watch; // NULL if the saved cursor is not usable yet
} s_probe_t;

//  The map's thread reports why a cursor is not usable.
static void
s_open_probe (s_probe_t *self, zgrid_client_t *source, copy_target_t *target, const char *map)
{
    zgrid_entry_t entry;
    if (zgrid_client_get (target->client, MIRROR_STATE_MAP, zgrid_str (map), NULL, &entry) != ZGRID_OK
        || entry.value.size == 0)
        return;
    char *cursor = strndup (entry.value.data, entry.value.size);
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.cursor = cursor;
    options.heartbeat_ms = QUIET_MS / 4;
    options.batch = COPY_BATCH_ENTRIES;
    options.elements = true;
    self->is_finished = cursor && strcmp (cursor, MIRROR_FINISHED) == 0;
    if (cursor && !self->is_finished)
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

//  Counts the keys that have no TTL. Keys may expire between two requests, so the order of the requests
//  decides whether the result is a lower or an upper bound.
static int
s_count_lasting (zgrid_client_t *client, const char *map, bool is_upper_bound, int64_t *count)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t reply;
    int status = ZGRID_OK;
    *count = 0;
    for (unsigned step = 0; status == ZGRID_OK && step < 2; step++) {
        options.want_ttl = step == is_upper_bound;
        status = zgrid_client_call (client, "SIZE", map, NULL, NULL, &options, &reply);
        *count += options.want_ttl ? -reply.integer : reply.integer;
    }
    return status;
}

static bool
s_compare_counts (zgrid_client_t *source, copy_target_t *target, const char *map, const char **waits_for)
{
    int64_t wanted, found;
    if (s_count_lasting (source, map, false, &wanted) != ZGRID_OK
        || s_count_lasting (target->client, map, true, &found) != ZGRID_OK)
        *waits_for = map;
    return *waits_for || found >= wanted
           || copy_fail (target->error, ZGRID_MISMATCH,
                         "the target lacks %" PRId64
                         " of the keys in map %s, because it has evicted, deleted or refused "
                         "them; check its limits, and run `zgrid --map " MIRROR_STATE_MAP
                         " del %s` there to copy the "
                         "map again, or `zgrid promote` to do without them",
                         wanted - found, map, map);
}

bool
mirror_find_incomplete (zgrid_client_t *source, copy_target_t *target, const char *const *maps, size_t count,
                        const char **waits_for)
{
    s_probe_t *probes = calloc (count + 1, sizeof *probes);
    bool good = probes || copy_out_of_memory (target->error);
    *waits_for = NULL;
    for (size_t at = 0; good && at < count; at++)
        s_open_probe (&probes[at], source, target, maps[at]);
    //  The counts come first, so that the watches show whether they are still true.
    uint64_t until = clocks_ms (CLOCK_MONOTONIC) + QUIET_MS;
    copy_error_t *error = target->error, shortage = { .status = ZGRID_OK };
    target->error = &shortage;
    for (size_t at = 0; good && !*waits_for && at < count; at++)
        if (!probes[at].is_finished && !s_compare_counts (source, target, maps[at], waits_for))
            break;
    target->error = error;
    for (size_t at = 0; good && !*waits_for && at < count; at++)
        if (!probes[at].is_finished && !(probes[at].watch && s_stays_quiet (probes[at].watch, until)))
            *waits_for = maps[at];
    for (size_t at = 0; good && at < count; at++)
        zgrid_watch_destroy (&probes[at].watch);
    free (probes);
    return good
           && (*waits_for || shortage.status == ZGRID_OK
               || copy_fail (error, shortage.status, "%s", shortage.text));
}

//  ------------------------------------------------------------------------------------------------
//  Taking over

//  A mirror releases the lock when it sees the mark, so nothing is written to the map afterward.
static bool
s_return_jobs (copy_target_t *target, const char *map, uint64_t *jobs)
{
    uint64_t token;
    if (!s_check_state (target, zgrid_client_lock (target->client, MIRROR_STATE_MAP, zgrid_str (map),
                                                   LOCK_WAIT_MS, LOCK_WAIT_MS, &token)))
        return false;
    //  A mirror that has lost its lock may have emptied the cursor meanwhile.
    bool good = s_check_state (target,
                               zgrid_client_put_str (target->client, MIRROR_STATE_MAP, map, MIRROR_FINISHED))
                && mirror_jobs_return (target, map, jobs);
    (void) zgrid_client_unlock (target->client, MIRROR_STATE_MAP, zgrid_str (map), token); // Or it expires
    return good;
}

bool
mirror_take_over (const tool_t *tool, copy_target_t *target, const char *const *maps, size_t count)
{
    uint64_t jobs = 0;
    for (size_t at = 0; at < count; at++)
        if (!s_check_state (
                target, zgrid_client_put_str (target->client, MIRROR_STATE_MAP, maps[at], MIRROR_FINISHED)))
            return false;
    for (size_t at = 0; at < count; at++)
        if (!s_return_jobs (target, maps[at], &jobs))
            return false;
    if (tool->json)
        tool_print_json (json_pack ("{s:s, s:I, s:I}", "stage", "finished", "maps", (json_int_t) count,
                                    "returned_jobs", (json_int_t) jobs));
    else
        printf ("The target has taken over %zu map%s, and %" PRIu64 " leased job%s ready again. Point the "
                "application to it.\n",
                count, count == 1 ? "" : "s", jobs, jobs == 1 ? " is" : "s are");
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  zgrid promote

typedef struct {
    const tool_t *tool;
    copy_target_t target;
    json_t *maps; // An object whose keys are the mirrored maps
} s_promotion_t;

static bool
s_add_mirrored_maps (void *arg, const copy_batch_t *entries)
{
    s_promotion_t *self = arg;
    for (uint32_t at = 0; at < entries->count; at++) {
        bytes_t key = copy_batch_get (entries, at).key;
        char name[TARGET_MAP_MAX];
        snprintf (name, sizeof name, "%.*s", (int) key.size, (const char *) key.data);
        if (!mirror_jobs_is_key (key) && json_object_set_new_nocheck (self->maps, name, json_true ()) != 0)
            return copy_out_of_memory (self->target.error);
    }
    return true;
}

static bool
s_promote (s_promotion_t *self)
{
    const tool_t *tool = self->tool;
    copy_error_t *error = self->target.error;
    size_t count = 0;
    if (!target_scan (&self->target, MIRROR_STATE_MAP, false, s_add_mirrored_maps, self))
        return false;
    for (int at = 0; at < tool->operand_count; at++)
        if (!json_object_get (self->maps, tool->operands[at]))
            return copy_fail (error, ZGRID_NOTFOUND, "map %s has not been mirrored into this cluster",
                              tool->operands[at]);
    if (json_object_size (self->maps) == 0)
        return copy_fail (
            error, ZGRID_NOTFOUND,
            "nothing has been mirrored into this cluster; name the mirror's target with --server");
    if (tool->operand_count)
        return mirror_take_over (tool, &self->target, (const char *const *) tool->operands,
                                 (size_t) tool->operand_count);
    const char **maps = calloc (json_object_size (self->maps), sizeof *maps);
    if (!maps)
        return copy_out_of_memory (error);
    for (void *at = json_object_iter (self->maps); at; at = json_object_iter_next (self->maps, at))
        maps[count++] = json_object_iter_key (at);
    bool good = mirror_take_over (tool, &self->target, maps, count);
    free (maps);
    return good;
}

int
command_promote (tool_t *tool)
{
    copy_error_t error = { .status = ZGRID_OK };
    s_promotion_t self = { tool, .maps = json_object () };
    bool good = target_open (&self.target, tool->client, &error) && s_promote (&self);
    target_close (&self.target);
    json_decref (self.maps);
    return good ? EXIT_DONE : tool_report (tool, error.status, error.text);
}
