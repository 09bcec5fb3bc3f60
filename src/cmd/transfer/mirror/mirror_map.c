//  mirror_map: see mirror_map.h.
//
//  The work is done in sessions. A session takes the map's lock, reads the cursor from the target, and
//  applies changes until something fails. Every failure, on either side, is handled by starting a new
//  session.
//  SPDX-License-Identifier: MPL-2.0
#include "mirror_map.h"

#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "host/clocks.h"
#include "host/threads.h"
#include "base/text/text.h"
#include "monitoring/http/tree.h"
#include "protocol/queue_keys.h"
#include "cmd/transfer/copy/mirror_plan.h"
#include "cmd/zgrid/command_line/removal.h"
#include "mirror_jobs.h"

#define RENEW_INTERVAL_MS 500
#define SAVE_INTERVAL_MS 200
#define VERIFY_INTERVAL_MS 1000 // Between reads of a saved cursor that has not moved
#define WAIT_MS 100             // The longest wait before the thread looks for a request to stop
#define RETRY_PAUSE_MS 250
#define AUDIT_RETRY_MS 30000
#define RECOVERY_MS 1000 // A session that lasts this long has overcome the last error
#define WARNINGS_MAX 20
#define FINISH_LOCK_PREFIX "\xff" // No map's name starts with this byte

struct mirror_map {
    const mirror_config_t *config;
    char name[TARGET_MAP_MAX];
    zgrid_client_t *source, *target_client;
    char source_id[MIRROR_ID_MAX];
    zgrid_pipeline_t *lookups; // In the source
    copy_target_t target;
    copy_target_t state; // For leased jobs, whose map may differ in its default TTL
    zgrid_watch_t *watch;
    copy_batch_t batch;
    copy_batch_t collections; // The keys that must be read from the source
    copy_batch_t leases;
    mirror_plan_t plan;
    mirror_audit_t audit;
    bool has_reported_loss;
    copy_error_t error;
    bool checked, removes_most;
    uint64_t extra_keys; // Counted by the check
    //  The state in the target
    uint64_t token, finish_token, renewed_at;
    buf_t cursor; // As saved, with a terminating zero
    uint64_t cursor_version, saved_at, verified_at;
    bool wrote_without_lock;
    //  Shared with other threads
    pthread_t thread;
    bool started;
    atomic_bool stopping, failed, is_finished;
    pthread_mutex_t mutex;
    mirror_status_t status, published;
};

static uint64_t
s_now (void)
{
    return clocks_ms (CLOCK_MONOTONIC);
}

static void
s_publish (mirror_map_t *self)
{
    pthread_mutex_lock (&self->mutex);
    self->published = self->status;
    pthread_mutex_unlock (&self->mutex);
}

static bool
s_check_source (mirror_map_t *self, int status)
{
    if (status == ZGRID_OK)
        return true;
    const char *advice = status == ZGRID_DENIED ? "grant this user the read permission"
                         : status == ZGRID_NOT_IN_AP_MODE
                             ? "copy an AP map with `zgrid dump` and `zgrid load`"
                         : status == ZGRID_CURSOR_EXPIRED ? "raise its memory.history if this happens often"
                                                          : "check the source with `zgrid status`";
    return copy_fail (&self->error, status, "map %s in the source: %s; %s", self->name,
                      zgrid_client_error (self->source), advice);
}

static bool
s_check_state (mirror_map_t *self, int status)
{
    return status == ZGRID_OK
           || target_fail (&self->target, status, MIRROR_STATE_MAP, zgrid_client_error (self->target_client));
}

bool
mirror_cluster_id (zgrid_client_t *client, const char *role, char id[MIRROR_ID_MAX], copy_error_t *error)
{
    zgrid_entry_t reply;
    int status = zgrid_client_call (client, "HELLO", "default", NULL, NULL, NULL, &reply);
    if (status != ZGRID_OK)
        return copy_fail (error, status, "the %s: %s", role, zgrid_client_error (client));
    bytes_t text = tree_text (bytes_of (reply.value.data, reply.value.size), "cluster");
    snprintf (id, MIRROR_ID_MAX, "%.*s", (int) text.size, text.size ? (const char *) text.data : "");
    return true;
}

//  A client switches to whichever cluster answers at its address. The next session decides what to do then.
static bool
s_fail_source_replaced (mirror_map_t *self)
{
    return copy_fail (&self->error, ZGRID_CURSOR_EXPIRED, "map %s: another cluster now answers as the source",
                      self->name);
}

//  ------------------------------------------------------------------------------------------------
//  The lock and the cursor

//  `--finish` holds a second lock, so that a running mirror can tell it from a rival. That lock is left to
//  expire, which also covers the time in which the target takes over.
static int
s_take_finish_lock (mirror_map_t *self, uint64_t lease_ms)
{
    char name[1 + TARGET_MAP_MAX];
    snprintf (name, sizeof name, FINISH_LOCK_PREFIX "%s", self->name);
    if (self->finish_token
        && zgrid_client_lease (self->target_client, MIRROR_STATE_MAP, zgrid_str (name), self->finish_token,
                               lease_ms)
               == ZGRID_OK)
        return ZGRID_OK;
    return zgrid_client_trylock (self->target_client, MIRROR_STATE_MAP, zgrid_str (name), lease_ms,
                                 &self->finish_token);
}

static bool
s_lock (mirror_map_t *self)
{
    zgrid_bytes_t key = zgrid_str (self->name);
    uint64_t now = s_now ();
    if (self->config->finish)
        (void) s_take_finish_lock (self, MIRROR_LEASE_MS); // Without it, another mirror only warns
    int status = self->token ? zgrid_client_lease (self->target_client, MIRROR_STATE_MAP, key, self->token,
                                                   MIRROR_LEASE_MS)
                             : zgrid_client_trylock (self->target_client, MIRROR_STATE_MAP, key,
                                                     MIRROR_LEASE_MS, &self->token);
    if (status == ZGRID_OK)
        self->renewed_at = now;
    if (status != ZGRID_LOCKED && status != ZGRID_NOSUCHLOCK)
        return s_check_state (self, status);
    self->token = 0;
    return copy_fail (&self->error, status,
                      status == ZGRID_LOCKED ? "another mirror is writing to map %s"
                                             : "lost the lock on map %s",
                      self->name);
}

static void
s_unlock (mirror_map_t *self)
{
    if (self->token)
        (void) zgrid_client_unlock (self->target_client, MIRROR_STATE_MAP, zgrid_str (self->name),
                                    self->token);
    self->token = 0;
}

static bool
s_keep_lock (mirror_map_t *self)
{
    return s_now () - self->renewed_at < RENEW_INTERVAL_MS || s_lock (self);
}

static bool
s_remember_cursor (mirror_map_t *self, zgrid_bytes_t cursor, uint64_t version)
{
    buf_reset (&self->cursor);
    buf_add (&self->cursor, cursor.data, cursor.size);
    buf_add (&self->cursor, "", 1);
    self->cursor_version = version;
    return !self->cursor.failed || copy_out_of_memory (&self->error);
}

static bool
s_load_cursor (mirror_map_t *self)
{
    zgrid_entry_t entry;
    int status = zgrid_client_get (self->target_client, MIRROR_STATE_MAP, zgrid_str (self->name), NULL,
                                   &entry);
    if (status == ZGRID_NOTFOUND)
        return s_remember_cursor (self, zgrid_str (""), 0);
    return s_check_state (self, status) && s_remember_cursor (self, entry.value, entry.version);
}

//  Returns false without an error if the target has taken over while this mirror was responsible.
static bool
s_check_not_finished (mirror_map_t *self)
{
    if (!s_load_cursor (self))
        return false;
    if (!mirror_is_finished_mark (zgrid_str ((const char *) self->cursor.data)))
        return true;
    s_unlock (self);
    self->is_finished = self->checked || self->config->finish;
    return !self->is_finished
           && copy_fail (&self->error, ZGRID_EXISTS,
                         "the target has taken over map %s; to overwrite it with this source again, "
                         "run `zgrid --map " MIRROR_STATE_MAP " del %s` there",
                         self->name, self->name);
}

static bool
s_fail_cursor_changed (mirror_map_t *self)
{
    return copy_fail (&self->error, ZGRID_MISMATCH, "the saved cursor of map %s was changed or deleted",
                      self->name);
}

//  An operator deletes the cursor to request a new copy, which must also work while the source is idle.
static bool
s_verify_cursor (mirror_map_t *self)
{
    zgrid_entry_t entry;
    if (s_now () - self->verified_at < VERIFY_INTERVAL_MS)
        return true;
    self->verified_at = s_now ();
    int status = zgrid_client_get (self->target_client, MIRROR_STATE_MAP, zgrid_str (self->name), NULL,
                                   &entry);
    if (status == ZGRID_NOTFOUND || (status == ZGRID_OK && entry.version != self->cursor_version))
        return s_fail_cursor_changed (self);
    return s_check_state (self, status);
}

//  Every change before the cursor has been acknowledged by the target. The condition notices a target that
//  has lost its data or was restored meanwhile, where the cursor would claim too much.
static bool
s_save_cursor (mirror_map_t *self)
{
    zgrid_bytes_t cursor = zgrid_str (zgrid_watch_cursor (self->watch));
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t entry;
    self->saved_at = s_now ();
    if (strcmp (cursor.data, (const char *) self->cursor.data) == 0)
        return s_verify_cursor (self);
    options.if_version = &self->cursor_version;
    int status = zgrid_client_put (self->target_client, MIRROR_STATE_MAP, zgrid_str (self->name), cursor,
                                   &options, &entry);
    if (status == ZGRID_MISMATCH || status == ZGRID_NOTFOUND)
        return s_fail_cursor_changed (self);
    return s_check_state (self, status) && s_remember_cursor (self, cursor, entry.version);
}

//  A write that outlasted the lease may have overwritten newer values from a mirror that has taken over. If
//  there is such a mirror, emptying its cursor makes it copy the map again.
static bool
s_repair_late_write (mirror_map_t *self)
{
    zgrid_entry_t entry;
    int status = zgrid_client_get (self->target_client, MIRROR_STATE_MAP, zgrid_str (self->name), NULL,
                                   &entry);
    if (status == ZGRID_OK && entry.version != self->cursor_version && !mirror_is_finished_mark (entry.value))
        status = zgrid_client_put_str (self->target_client, MIRROR_STATE_MAP, self->name, "");
    self->wrote_without_lock = status != ZGRID_OK && status != ZGRID_NOTFOUND;
    return !self->wrote_without_lock || s_check_state (self, status);
}

static bool
s_note_write (mirror_map_t *self, bool good)
{
    self->wrote_without_lock |= s_now () - self->renewed_at >= MIRROR_LEASE_MS;
    return good;
}

static bool
s_flush (mirror_map_t *self)
{
    return s_keep_lock (self)
           && (self->target.batch.count == 0
               || s_note_write (self, target_flush (&self->target, self->name)));
}

static bool
s_read_later (mirror_map_t *self, bytes_t key)
{
    return copy_batch_add (&self->collections, &(copy_entry_t) { .key = key })
           || copy_out_of_memory (&self->error);
}

//  A change fails if someone else has written the target's copy, or if that has expired or was evicted.
static bool
s_on_outcome (void *arg, const copy_entry_t *entry, const target_outcome_t *outcome)
{
    mirror_map_t *self = arg;
    int status = outcome->status;
    mirror_plan_note_write (&self->plan, entry, status == ZGRID_OK ? outcome->version : 0);
    if (copy_entry_is_change (entry)
        && (status == ZGRID_MISMATCH || status == ZGRID_TOOBIG || status == ZGRID_MALFORMED
            || status == ZGRID_WRONGTYPE || status == ZGRID_BADOP))
        return s_read_later (self, entry->key);
    return status == ZGRID_OK || target_fail (&self->target, status, self->name, outcome->detail);
}

//  ------------------------------------------------------------------------------------------------
//  Keys that only the target has

//  Fills the batch with those of the keys that the source lacks.
static bool
s_find_extra_keys (mirror_map_t *self, const copy_batch_t *keys)
{
    zgrid_pipeline_reset (self->lookups);
    copy_batch_reset (&self->batch);
    for (uint32_t at = 0; at < keys->count; at++) {
        bytes_t key = copy_batch_get (keys, at).key;
        if (zgrid_pipeline_call (self->lookups, "EXISTS", self->name, &(zgrid_bytes_t) { key.data, key.size },
                                 NULL, NULL)
            < 0)
            return copy_out_of_memory (&self->error);
    }
    (void) zgrid_pipeline_execute (self->lookups, 0); // Each request has its own status
    for (uint32_t at = 0; at < keys->count; at++) {
        int status = zgrid_pipeline_entry (self->lookups, at)->status;
        if (status != ZGRID_NOTFOUND && status != ZGRID_TOOBIG) {
            if (!s_check_source (self, status))
                return false;
        } else if (!copy_batch_add (&self->batch, &(copy_entry_t) { .key = copy_batch_get (keys, at).key }))
            return copy_out_of_memory (&self->error);
    }
    return !self->stopping;
}

static bool
s_count_extra_keys (void *arg, const copy_batch_t *keys)
{
    mirror_map_t *self = arg;
    bool good = s_find_extra_keys (self, keys);
    self->extra_keys += self->batch.count;
    return good;
}

static bool
s_delete_extra_keys (void *arg, const copy_batch_t *keys)
{
    mirror_map_t *self = arg;
    char id[MIRROR_ID_MAX];
    return s_find_extra_keys (self, keys) && mirror_cluster_id (self->source, "source", id, &self->error)
           && (strcmp (id, self->source_id) == 0 || s_fail_source_replaced (self)) && s_keep_lock (self)
           && s_note_write (self, target_write (&self->target, self->name, &self->batch));
}

//  ------------------------------------------------------------------------------------------------
//  Starting a session

bool
mirror_connect (zgrid_client_t **client_p, const zgrid_client_options_t *options, const char *role,
                copy_error_t *error)
{
    int status = *client_p ? ZGRID_OK : zgrid_client_new (client_p, options);
    if (status == ZGRID_OK)
        zgrid_client_skip_kept (*client_p, true);
    return status == ZGRID_OK
           || copy_fail (error, status, "cannot connect to the %s: %s; check its address and credentials",
                         role, zgrid_client_error (NULL));
}

static bool
s_connect (mirror_map_t *self)
{
    if (!mirror_connect (&self->source, &self->config->source, "source", &self->error)
        || !mirror_connect (&self->target_client, &self->config->target, "target", &self->error))
        return false;
    self->lookups = self->lookups ? self->lookups : zgrid_pipeline_new (self->source);
    target_close (&self->target);
    target_close (&self->state);
    mirror_plan_clear (&self->plan);
    if (!(self->lookups || copy_out_of_memory (&self->error))
        || !mirror_cluster_id (self->source, "source", self->source_id, &self->error)
        || !target_open (&self->target, self->target_client, &self->error)
        || !target_open (&self->state, self->target_client, &self->error))
        return false;
    self->target.outcome = s_on_outcome;
    self->target.arg = self;
    self->plan.secret = &self->target.secret;
    self->plan.bytes_max = self->target.value_max / 2;
    return true;
}

//  Resumes at the saved cursor if that is possible, and otherwise opens a watch with a snapshot.
static bool
s_open_watch (mirror_map_t *self, bool *resumed)
{
    zgrid_watch_options_t options = ZGRID_WATCH_OPTIONS_INIT;
    options.batch = COPY_BATCH_ENTRIES;
    options.heartbeat_ms = MIRROR_HEARTBEAT_MS;
    options.elements = true;
    zgrid_watch_destroy (&self->watch);
    *resumed = false;
    if (!s_check_not_finished (self))
        return false;
    options.cursor = (const char *) self->cursor.data;
    int status = *options.cursor ? zgrid_watch_new (&self->watch, self->source, self->name, &options)
                                 : ZGRID_CURSOR_EXPIRED;
    *resumed = status == ZGRID_OK;
    bool foreign = status == ZGRID_CLUSTER_MISMATCH || status == ZGRID_MALFORMED;
    //  If the source has restarted without its data, the target may hold the only copy
    if (foreign && !self->config->replace)
        return copy_fail (&self->error, status,
                          "map %s was mirrored from another cluster, or the source has lost its data; to "
                          "overwrite the target's copy with this source, add --replace",
                          self->name);
    if (foreign || status == ZGRID_CURSOR_EXPIRED) {
        options.cursor = NULL;
        options.snapshot = true;
        status = zgrid_watch_new (&self->watch, self->source, self->name, &options);
    }
    return s_check_source (self, status);
}

static bool
s_check (mirror_map_t *self)
{
    uint64_t size;
    bool resumed;
    if (!target_check_map (&self->target, MIRROR_STATE_MAP, &size)
        || !target_check_map (&self->target, self->name, &size) || !s_open_watch (self, &resumed))
        return false;
    zgrid_watch_destroy (&self->watch);
    self->extra_keys = 0;
    if (!target_check_replaceable (&self->target, self->name)
        || (size && !resumed && !target_scan (&self->target, self->name, false, s_count_extra_keys, self)))
        return false;
    const tool_t *tool = self->config->tool;
    self->checked = self->extra_keys == 0 || self->cursor_version || self->config->replace;
    self->removes_most = removal_is_most (self->extra_keys, size);
    if (self->checked && self->extra_keys)
        removal_announce_at (tool, self->target_client, self->config->target.endpoints,
                             "mirroring will delete about %" PRIu64 " of the %" PRIu64
                             " entries of map %s, because the source lacks them",
                             self->extra_keys, size, self->name);
    return self->checked
           || copy_fail (
               &self->error, ZGRID_EXISTS,
               "map %s in the target has %" PRIu64
               " key%s that the source lacks, which mirroring would delete; confirm that with --replace",
               self->name, self->extra_keys, self->extra_keys == 1 ? "" : "s");
}

//  The watch is opened before extra keys are deleted, so a key that is deleted later still arrives as a
//  change. The cursor is saved afterward, so an interruption repeats the deletion.
static bool
s_begin_session (mirror_map_t *self)
{
    bool resumed;
    if (!s_connect (self) || (!self->checked && !s_check (self))
        || (self->wrote_without_lock && !s_repair_late_write (self)) || !s_check_not_finished (self)
        || !s_lock (self) || !s_open_watch (self, &resumed))
        return false;
    if (resumed)
        return true;
    if (!target_check_replaceable (&self->target, self->name))
        return false;
    if (self->cursor_version || self->saved_at) {
        tool_warn (self->config->tool, "cannot resume map %s from a saved cursor; copying it again",
                   self->name);
        self->status.resyncs++;
    }
    self->status.in_snapshot = true;
    self->status.missing = 0;
    self->audit = (mirror_audit_t) { 0 };
    self->has_reported_loss = false;
    s_publish (self);
    return target_scan (&self->target, self->name, false, s_delete_extra_keys, self)
           && s_note_write (self, mirror_jobs_forget (&self->state, self->name)
                                      && mirror_jobs_note_reported (&self->state, self->name))
           && s_save_cursor (self);
}

//  ------------------------------------------------------------------------------------------------
//  Applying changes

static void
s_warn_skipped (mirror_map_t *self, bytes_t key, const char *reason)
{
    buf_t quoted = BUF_INIT;
    if (self->status.skipped++ >= WARNINGS_MAX)
        return;
    text_quote (&quoted, key);
    tool_warn (self->config->tool, "cannot copy %.*s into map %s: %s", (int) quoted.size,
               quoted.size ? (const char *) quoted.data : "", self->name, reason);
    buf_clear (&quoted);
}

//  Writes an entry, a change or a page of a large collection.
static bool
s_write (mirror_map_t *self, copy_entry_t entry, const char *unsupported)
{
    const char *refusal = unsupported ? unsupported : target_refusal (&self->target, &entry);
    if (refusal && !entry.more)
        s_warn_skipped (self, entry.key, refusal);
    if (refusal) { // A missing entry is better than an outdated one
        collections_abandon (&self->target.collections);
        entry = (copy_entry_t) { .key = entry.key };
    }
    return !self->stopping && s_keep_lock (self)
           && s_note_write (self, target_add (&self->target, self->name, &entry));
}

static bool
s_on_page (void *arg, const copy_entry_t *page, const char *unsupported)
{
    mirror_map_t *self = arg;
    if (page->present || (unsupported && !page->changed))
        return s_write (self, *page, unsupported);
    //  The key has changed again, which the watch will report. Until then the target keeps its older state.
    if (unsupported)
        s_warn_skipped (self, page->key, unsupported);
    collections_abandon (&self->target.collections);
    mirror_plan_note_write (&self->plan, page, 0);
    return true;
}

//  The present state of a collection is at least as new as the changes in the plan, so it is written last.
static bool
s_copy_collections (mirror_map_t *self)
{
    if (self->collections.count == 0)
        return true;
    const char *refusal = target_collection_refusal (&self->target, self->name);
    if (refusal)
        return copy_fail (&self->error, ZGRID_BADOP, "map %s: %s", self->name, refusal);
    self->status.rereads += self->collections.count;
    return collections_read (self->source, self->name, &self->collections,
                             (copy_read_options_t) { .element_max = self->target.value_max }, s_on_page, self,
                             &self->error)
           && s_flush (self);
}

//  Writes either the lists of delayed jobs, or all other keys of the plan.
static bool
s_write_keys (mirror_map_t *self, bool writes_schedules)
{
    copy_batch_reset (&self->collections);
    for (uint32_t at = 0; at < self->plan.count; at++) {
        copy_entry_t entry;
        bool is_known = mirror_plan_get (&self->plan, at, &entry);
        if ((queue_key_of_schedule (entry.key).size < entry.key.size) == writes_schedules
            && !(is_known ? s_write (self, entry, NULL) : s_read_later (self, entry.key)))
            return false;
    }
    return s_flush (self) && s_copy_collections (self);
}

//  A job is stored as leased before it leaves its queue, and is in its queue before it stops being delayed
//  or leased. Whenever the source is lost, the target therefore has each job at least once.
static bool
s_carry_out_plan (mirror_map_t *self)
{
    bool good = (copy_batch_deduplicate (&self->leases, &self->target.secret)
                 || copy_out_of_memory (&self->error))
                && s_keep_lock (self) && mirror_jobs_write (&self->state, &self->leases, true)
                && s_write_keys (self, false) && s_write_keys (self, true)
                && mirror_jobs_write (&self->state, &self->leases, false);
    mirror_plan_reset (&self->plan);
    copy_batch_reset (&self->leases);
    return good;
}

static bool
s_add_change (mirror_map_t *self, const zgrid_change_t *change, uint64_t now)
{
    return (change->kind == ZGRID_CHANGE_LEASE
                ? mirror_jobs_add_change (&self->leases, self->name, change, self->target.value_max)
                : mirror_plan_add (&self->plan, change, now))
           || copy_out_of_memory (&self->error);
}

//  Changes with the same version were made together, so the target must get them together.
static bool
s_apply (mirror_map_t *self, const zgrid_change_t *changes, size_t count, uint64_t now)
{
    copy_batch_reset (&self->leases);
    for (size_t at = 0; at < count; at++)
        if ((self->plan.is_full && changes[at].version != changes[at - 1].version && !s_carry_out_plan (self))
            || !s_add_change (self, &changes[at], now))
            return false;
    return s_carry_out_plan (self);
}

static bool
s_audit (mirror_map_t *self)
{
    mirror_audit_step_t step = self->audit.step;
    uint64_t keys = 0;
    if (s_now () < self->audit.due_at)
        return true;
    //  A count needs every partition. If one is unavailable, the others should still be mirrored.
    if (step != MIRROR_COMPARE
        && zgrid_client_size (step == MIRROR_COUNT_TARGET ? self->target_client : self->source, self->name,
                              &keys)
               != ZGRID_OK) {
        self->audit = (mirror_audit_t) { .due_at = s_now () + AUDIT_RETRY_MS };
        return s_keep_lock (self);
    }
    mirror_audit_advance (&self->audit, &self->status, keys, s_now ());
    if (self->status.missing && !self->has_reported_loss)
        tool_warn (self->config->tool,
                   "the target has evicted or deleted at least %" PRIu64 " of the keys in map %s; check its "
                   "limits, and run `zgrid --map " MIRROR_STATE_MAP " del %s` there to copy the map again",
                   self->status.missing, self->name, self->name);
    self->has_reported_loss |= self->status.missing > 0;
    return true;
}

static bool
s_apply_next_batch (mirror_map_t *self)
{
    const zgrid_change_t *changes;
    size_t count;
    int status = zgrid_watch_next_batch (self->watch, &changes, &count, WAIT_MS);
    if (status == ZGRID_TIMEOUT)
        return s_keep_lock (self);
    if (status == ZGRID_CLUSTER_MISMATCH)
        return s_fail_source_replaced (self);
    if (!s_check_source (self, status))
        return false;
    uint64_t now = s_now ();
    mirror_status_set_busy (&self->status, now);
    s_publish (self);
    if (!s_apply (self, changes, count, now))
        return false;
    self->status.changes += count;
    self->status.in_snapshot = zgrid_watch_in_snapshot (self->watch);
    if (!self->status.in_snapshot && !zgrid_watch_behind (self->watch))
        mirror_status_set_idle (&self->status, now);
    s_publish (self);
    return !self->status.idle || s_audit (self);
}

static bool
s_is_temporary (int status)
{
    return tool_exit_code (status) == EXIT_UNREACHABLE || status == ZGRID_BUSY || status == ZGRID_TRYAGAIN
           || status == ZGRID_PARTIAL || status == ZGRID_NOMEM || status == ZGRID_LOCKED
           || status == ZGRID_NOSUCHLOCK || status == ZGRID_MISMATCH || status == ZGRID_CURSOR_EXPIRED
           || status == ZGRID_SESSION_EXPIRED;
}

//  During a switch-over, either `--finish` or the running mirror does the copying, and the other one waits.
static bool
s_is_switching_over (mirror_map_t *self)
{
    int status = self->error.status;
    if (status == ZGRID_LOCKED && (self->config->finish || s_take_finish_lock (self, 1) == ZGRID_LOCKED))
        return true;
    return (status == ZGRID_LOCKED || status == ZGRID_MISMATCH) && s_load_cursor (self)
           && mirror_is_finished_mark (zgrid_str ((const char *) self->cursor.data));
}

static void *
s_run (void *arg)
{
    mirror_map_t *self = arg;
    int reported = ZGRID_OK;
    while (!self->stopping) {
        self->error.status = ZGRID_OK;
        bool good = s_begin_session (self);
        for (uint64_t recovered_at = s_now () + RECOVERY_MS; good && !self->stopping;) {
            good = s_apply_next_batch (self)
                   && (s_now () - self->saved_at < SAVE_INTERVAL_MS || s_save_cursor (self));
            if (!good || reported == ZGRID_OK || s_now () < recovered_at)
                continue;
            if (!self->config->tool->json)
                terminal_printf (stderr, "zgrid: resumed mirroring map %s\n", self->name);
            reported = ZGRID_OK;
        }
        //  If either of these fails, the next mirror repeats a few changes or waits for the lease to end
        if (good) {
            (void) s_save_cursor (self);
            s_unlock (self);
        }
        if (self->stopping || self->is_finished || !s_is_temporary (self->error.status))
            break;
        mirror_status_set_busy (&self->status, s_now ());
        s_publish (self);
        bool is_expected = s_is_switching_over (self);
        if (reported != self->error.status && !is_expected)
            tool_warn (self->config->tool, "%s. Retrying", self->error.text);
        reported = is_expected ? reported : self->error.status;
        poll (NULL, 0, RETRY_PAUSE_MS);
    }
    self->failed = !self->stopping && !self->is_finished;
    return NULL;
}

//  ------------------------------------------------------------------------------------------------
//  For the other threads

mirror_map_t *
mirror_map_new (const mirror_config_t *config, const char *name)
{
    mirror_map_t *self = calloc (1, sizeof *self);
    if (!self)
        return NULL;
    self->config = config;
    snprintf (self->name, sizeof self->name, "%s", name);
    pthread_mutex_init (&self->mutex, NULL);
    self->published = self->status = (mirror_status_t) { .map = self->name, .complete_at = s_now () };
    return self;
}

void
mirror_map_stop (mirror_map_t *self)
{
    self->stopping = true;
}

void
mirror_map_destroy (mirror_map_t **self_p)
{
    mirror_map_t *self = *self_p;
    if (!self)
        return;
    mirror_map_stop (self);
    if (self->started)
        pthread_join (self->thread, NULL);
    zgrid_watch_destroy (&self->watch);
    zgrid_pipeline_destroy (&self->lookups);
    target_close (&self->target);
    target_close (&self->state);
    mirror_plan_clear (&self->plan);
    copy_batch_clear (&self->leases);
    zgrid_client_destroy (&self->source);
    zgrid_client_destroy (&self->target_client);
    copy_batch_clear (&self->batch);
    copy_batch_clear (&self->collections);
    buf_clear (&self->cursor);
    pthread_mutex_destroy (&self->mutex);
    free (self);
    *self_p = NULL;
}

bool
mirror_map_check (mirror_map_t *self, copy_error_t *error)
{
    if ((s_connect (self) && s_check (self)) || self->is_finished)
        return true;
    *error = self->error;
    return false;
}

bool
mirror_map_removes_most (const mirror_map_t *self)
{
    return self->removes_most;
}

bool
mirror_map_start (mirror_map_t *self, copy_error_t *error)
{
    int code = threads_start (&self->thread, s_run, self);
    self->started = code == 0;
    return self->started || copy_fail (error, ZGRID_NOMEM, "cannot start a thread: %s", strerror (code));
}

const copy_error_t *
mirror_map_failure (const mirror_map_t *self)
{
    return self->failed ? &self->error : NULL;
}

bool
mirror_map_is_finished (const mirror_map_t *self)
{
    return self->is_finished;
}

mirror_status_t
mirror_map_status (mirror_map_t *self)
{
    pthread_mutex_lock (&self->mutex);
    mirror_status_t status = self->published;
    pthread_mutex_unlock (&self->mutex);
    return status;
}
