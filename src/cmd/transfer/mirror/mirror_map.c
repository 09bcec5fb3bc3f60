//  mirror_map: the checks, the cursor and the first copy of one mirrored map; see mirror_impl.h.
//  SPDX-License-Identifier: MPL-2.0
#include <inttypes.h>

#include "cmd/zgrid/command_line/removal.h"
#include "mirror_flaws.h"
#include "mirror_impl.h"
#include "mirror_jobs.h"
#include "monitoring/http/tree.h"
#include "protocol/feature.h"

static constexpr uint64_t VERIFY_INTERVAL_MS = 1000; // Between reads of a saved cursor that has not moved
static constexpr uint64_t AUDIT_RETRY_MS = 30000;
static constexpr uint64_t AUDIT_PAUSE_FACTOR = 4; // Audits take at most a fifth of the thread's time
static constexpr uint64_t STOP_GRACE_MS = 2000;

bool
mirror_is_stopping (const mirror_session_t *session)
{
    uint64_t stopped_at = session->stopped_at;
    if (!stopped_at || mirror_now () >= stopped_at + STOP_GRACE_MS)
        return stopped_at;
    for (size_t at = 0; at < session->known; at++)
        if (session->maps[at]->is_reserved && session->maps[at]->is_incomplete)
            return false;
    return true;
}

void
mirror_map_publish (mirror_map_t *self)
{
    //  Until the map has been opened once, nothing is known about its copy.
    bool is_unknown = self->status.in_snapshot && self->phase == MIRROR_WAITING && !self->is_finished;
    self->status.in_snapshot = self->is_incomplete || is_unknown;
    pthread_mutex_lock (&self->session->mutex);
    self->published = self->status;
    pthread_mutex_unlock (&self->session->mutex);
}

//  ------------------------------------------------------------------------------------------------
//  The clusters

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
s_hello (zgrid_client_t *client, const char *role, char id[MIRROR_ID_MAX], bytes_t *hello,
         copy_error_t *error)
{
    zgrid_entry_t reply;
    int status = zgrid_client_call (client, "HELLO", "default", nullptr, nullptr, nullptr, &reply);
    if (status != ZGRID_OK)
        return copy_fail (error, status, "the %s: %s", role, zgrid_client_error (client));
    *hello = bytes_of (reply.value.data, reply.value.size);
    bytes_t text = tree_text (*hello, "cluster");
    snprintf (id, MIRROR_ID_MAX, "%.*s", (int) text.size, text.size ? (const char *) text.data : "");
    return true;
}

bool
mirror_cluster_id (zgrid_client_t *client, const char *role, char id[MIRROR_ID_MAX], copy_error_t *error)
{
    bytes_t hello;
    return s_hello (client, role, id, &hello, error);
}

static bool
s_can_guard (const mirror_session_t *session)
{
    return session->target.level >= FEATURE_MIRRORED_MAPS;
}

static void
s_warn_of_levels (mirror_session_t *session)
{
    if (session->has_warned_of_level)
        return;
    session->has_warned_of_level = true;
    if (session->divides_transactions && !session->config->finish)
        tool_warn (session->config->tool,
                   "the target may get parts of transactions, so `zgrid promote` would "
                   "fail; run `zgrid upgrade finish` in the source, and then restart "
                   "this mirror");
    if (!s_can_guard (session))
        tool_warn (session->config->tool,
                   "the target cannot reject other writers yet, so --finish would fail; run `zgrid upgrade "
                   "finish` there, and then restart this mirror");
}

//  `--replace` confirms the source that the user has seen. If that has since lost its data, the target may
//  hold the only copy.
static bool
s_check_same_source (mirror_session_t *session, const char id[MIRROR_ID_MAX])
{
    if (!*session->source_id)
        memcpy (session->source_id, id, MIRROR_ID_MAX);
    return strcmp (id, session->source_id) == 0
           || copy_fail (&session->error, ZGRID_CLUSTER_MISMATCH,
                         "another cluster now answers as the source, or the source has lost its data; the "
                         "target keeps its copy. Run `zgrid promote` there, or start a new mirror with "
                         "--replace to overwrite it");
}

bool
mirror_open_clusters (mirror_session_t *session)
{
    copy_error_t *error = &session->error;
    char id[MIRROR_ID_MAX] = "";
    bytes_t hello;
    if (!mirror_connect (&session->source, &session->config->source, "source", error)
        || !mirror_connect (&session->target_client, &session->config->target, "target", error))
        return false;
    session->lookups = session->lookups ? session->lookups : zgrid_pipeline_new (session->source);
    session->renewals = session->renewals ? session->renewals : zgrid_pipeline_new (session->target_client);
    target_close (&session->target);
    if (!((session->lookups && session->renewals) || copy_out_of_memory (error))
        || !s_hello (session->source, "source", id, &hello, error) || !s_check_same_source (session, id)
        || !target_open (&session->target, session->target_client, error))
        return false;
    session->source_partitions = (uint32_t) tree_number (hello, "partitions");
    zgrid_client_act_as_mirror (session->target_client, s_can_guard (session));
    session->divides_transactions = (uint64_t) tree_number (hello, "level") < FEATURE_MIRRORED_MAPS;
    s_warn_of_levels (session);
    return true;
}

//  A client switches to whichever cluster answers at its address. The next session decides what to do then.
static bool
s_fail_source_replaced (mirror_map_t *self)
{
    return copy_fail (&self->session->error, ZGRID_CURSOR_EXPIRED,
                      "map %s: another cluster now answers as the source", self->name);
}

bool
mirror_map_check_source (mirror_map_t *self, int status)
{
    if (status == ZGRID_OK)
        return true;
    if (status == ZGRID_CLUSTER_MISMATCH)
        return s_fail_source_replaced (self);
    const char *advice = status == ZGRID_DENIED ? "grant this user the read permission"
                         : status == ZGRID_NOT_IN_AP_MODE
                             ? "copy an AP map with `zgrid dump` and `zgrid load`"
                         : status == ZGRID_CURSOR_EXPIRED ? "raise its memory.history if this happens often"
                                                          : "check the source with `zgrid status`";
    return copy_fail (&self->session->error, status, "map %s in the source: %s; %s", self->name,
                      zgrid_client_error (self->session->source), advice);
}

//  ------------------------------------------------------------------------------------------------
//  The cursor

bool
mirror_map_set_cursor (mirror_map_t *self, buf_t *cursor, bytes_t text)
{
    buf_reset (cursor);
    buf_add (cursor, text.data, text.size);
    buf_add (cursor, "", 1);
    return !cursor->failed || copy_out_of_memory (&self->session->error);
}

static const char *
s_text (const buf_t *cursor)
{
    return (const char *) cursor->data;
}

static int
s_get_cursor (const mirror_map_t *self, zgrid_entry_t *entry)
{
    int status = zgrid_client_get (self->session->target_client, MIRROR_STATE_MAP, zgrid_str (self->name),
                                   nullptr, entry);
    if (status == ZGRID_NOTFOUND)
        *entry = (zgrid_entry_t) { .value = zgrid_str ("") };
    return status == ZGRID_NOTFOUND ? ZGRID_OK : status;
}

//  A write that outlasted the lease may have overwritten newer values from a mirror that has taken over. If
//  there is such a mirror, emptying its cursor makes it copy the map again.
static bool
s_repair_late_write (mirror_map_t *self)
{
    zgrid_entry_t entry;
    int status = s_get_cursor (self, &entry);
    if (status == ZGRID_OK && entry.version && entry.version != self->cursor_version
        && !mirror_is_finished_mark (entry.value))
        status = zgrid_client_put_str (self->session->target_client, MIRROR_STATE_MAP, self->name, "");
    self->wrote_without_lock = status != ZGRID_OK;
    return mirror_state_check (&self->session->target, status);
}

bool
mirror_map_load (mirror_map_t *self)
{
    zgrid_entry_t entry;
    if ((self->wrote_without_lock && !s_repair_late_write (self))
        || !mirror_state_check (&self->session->target, s_get_cursor (self, &entry))
        || !mirror_map_set_cursor (self, &self->saved, bytes_of (entry.value.data, entry.value.size)))
        return false;
    self->cursor_version = entry.version;
    if (!mirror_is_finished_mark (entry.value))
        return true;
    mirror_unlock (self);
    self->is_incomplete = false;
    self->is_finished = self->is_checked || self->session->config->finish;
    return self->is_finished
           || copy_fail (&self->session->error, ZGRID_EXISTS,
                         "the target has taken over map %s; to overwrite it with this source again, "
                         "run `zgrid --map " MIRROR_STATE_MAP " del %s` there",
                         self->name, self->name);
}

//  An operator deletes the cursor to request a new copy, which must also work while the source is idle.
static bool
s_verify_cursor (mirror_map_t *self)
{
    zgrid_entry_t entry;
    if (mirror_now () - self->verified_at < VERIFY_INTERVAL_MS)
        return true;
    self->verified_at = mirror_now ();
    return mirror_state_check (&self->session->target, s_get_cursor (self, &entry))
           && (entry.version == self->cursor_version
               || mirror_state_fail_changed (&self->session->target, self->name));
}

//  The condition notices a target that has lost its data or was restored meanwhile, where the cursor would
//  claim too much.
static bool
s_put_cursor (mirror_map_t *self, bytes_t text)
{
    zgrid_options_t options = ZGRID_OPTIONS_INIT;
    zgrid_entry_t entry;
    options.if_version = &self->cursor_version;
    int status = zgrid_client_put (self->session->target_client, MIRROR_STATE_MAP, zgrid_str (self->name),
                                   (zgrid_bytes_t) { text.data, text.size }, &options, &entry);
    if (status == ZGRID_MISMATCH || status == ZGRID_NOTFOUND)
        return mirror_state_fail_changed (&self->session->target, self->name);
    if (!mirror_state_check (&self->session->target, status))
        return false;
    self->cursor_version = entry.version;
    return mirror_map_set_cursor (self, &self->saved, text);
}

static bool
s_save (mirror_map_t *self, bool is_forced)
{
    buf_t text = BUF_INIT;
    buf_add_text (&text, self->is_incomplete ? MIRROR_COPYING : "");
    buf_add_text (&text, self->is_new ? MIRROR_NEW : s_text (&self->applied));
    self->saved_at = mirror_now ();
    bool good = (!text.failed || copy_out_of_memory (&self->session->error))
                && (!is_forced && bytes_is (buf_bytes (&text), s_text (&self->saved))
                        ? s_verify_cursor (self)
                        : s_put_cursor (self, buf_bytes (&text)));
    buf_clear (&text);
    return good;
}

bool
mirror_map_save (mirror_map_t *self)
{
    return s_save (self, false);
}

bool
mirror_map_mark_incomplete (void *map)
{
    mirror_map_t *self = map;
    if (self->is_incomplete)
        return true;
    self->is_incomplete = true;
    self->is_new = false;
    mirror_map_publish (self);
    return mirror_map_save (self);
}

bool
mirror_map_mark_whole (mirror_map_t *self)
{
    mirror_session_t *session = self->session;
    self->is_incomplete = self->is_new = false;
    return mirror_keep_locks (session)
           && (session->divides_transactions
               || mirror_flaws_set (&session->target, self->name, MIRROR_DIVIDED, false))
           && mirror_map_save (self);
}

//  ------------------------------------------------------------------------------------------------
//  Keys that only the target has

//  Fills the session's batch with those of the keys that the source lacks.
static bool
s_find_extra_keys (mirror_map_t *self, const copy_batch_t *keys)
{
    mirror_session_t *session = self->session;
    zgrid_pipeline_reset (session->lookups);
    copy_batch_reset (&session->batch);
    for (uint32_t at = 0; at < keys->count; at++) {
        bytes_t key = copy_batch_get (keys, at).key;
        if (zgrid_pipeline_call (session->lookups, "EXISTS", self->name,
                                 &(zgrid_bytes_t) { key.data, key.size }, nullptr, nullptr)
            < 0)
            return copy_out_of_memory (&session->error);
    }
    (void) zgrid_pipeline_execute (session->lookups, 0); // Each request has its own status
    for (uint32_t at = 0; at < keys->count; at++) {
        int status = zgrid_pipeline_entry (session->lookups, at)->status;
        if (status != ZGRID_NOTFOUND && status != ZGRID_TOOBIG) {
            if (!mirror_map_check_source (self, status))
                return false;
        } else if (!copy_batch_add (&session->batch,
                                    &(copy_entry_t) { .key = copy_batch_get (keys, at).key }))
            return copy_out_of_memory (&session->error);
    }
    return !mirror_is_stopping (session) && mirror_keep_locks (session);
}

static bool
s_count_extra_keys (void *arg, const copy_batch_t *keys)
{
    mirror_map_t *self = arg;
    bool good = s_find_extra_keys (self, keys);
    self->extra_keys += self->session->batch.count;
    return good;
}

static bool
s_delete_extra_keys (void *arg, const copy_batch_t *keys)
{
    mirror_map_t *self = arg;
    mirror_session_t *session = self->session;
    char id[MIRROR_ID_MAX];
    if (!s_find_extra_keys (self, keys) || !mirror_cluster_id (session->source, "source", id, &session->error)
        || !(strcmp (id, session->source_id) == 0 || s_fail_source_replaced (self))
        || !mirror_keep_locks (session))
        return false;
    bool good = target_write (&session->target, self->name, &session->batch);
    return mirror_keep_lock_for_write (self) && good;
}

//  ------------------------------------------------------------------------------------------------
//  Starting to follow the source

//  A supervisor may repeat a command with `--replace` after the source has restarted without its data.
static bool
s_check_new_source (mirror_map_t *self)
{
    mirror_session_t *session = self->session;
    uint64_t offered, stored;
    if (!mirror_map_check_source (self, zgrid_client_size (session->source, self->name, &offered)))
        return false;
    int status = zgrid_client_size (session->target_client, self->name, &stored);
    if (status != ZGRID_OK)
        return target_fail (&session->target, status, self->name,
                            zgrid_client_error (session->target_client));
    return offered || !stored
           || copy_fail (
               &session->error, ZGRID_CLUSTER_MISMATCH,
               "map %s was mirrored from another cluster and is empty in this source, which may have "
               "lost its data; to discard the target's copy, run `zgrid --map %s destroy` there",
               self->name, self->name);
}

//  A copy that has accepted other writers may differ from the source, so it cannot be resumed. That applies
//  to copies from before the target's upgrade. If the target still cannot reject writers, a new one would not
//  help.
static bool
s_drop_unguarded_cursor (mirror_map_t *self)
{
    mirror_session_t *session = self->session;
    json_auto_t *hello = mirror_state_hello (&session->target);
    if (!hello || !s_can_guard (session) || mirror_state_lists (hello, "mirrored", self->name))
        return hello;
    if (!self->is_checked)
        tool_warn (
            session->config->tool,
            "map %s has accepted other writers in the target, so it is copied again; stop any mirror of it "
            "that was started before `zgrid upgrade finish`, or with an older tool",
            self->name);
    zgrid_watch_destroy (&self->watch);
    return mirror_map_set_cursor (self, &self->saved, bytes_str (""));
}

//  Resumes at the saved cursor if that is possible, and otherwise opens a watch with a snapshot.
static bool
s_open_watch (mirror_map_t *self, bool *resumed)
{
    mirror_session_t *session = self->session;
    zgrid_watch_options_t options = mirror_watch_options (s_text (&self->saved));
    int status = options.cursor ? zgrid_watch_new (&self->watch, session->source, self->name, &options)
                                : ZGRID_CURSOR_EXPIRED;
    if (status == ZGRID_OK && !s_drop_unguarded_cursor (self))
        return false;
    *resumed = self->watch;
    bool foreign = status == ZGRID_CLUSTER_MISMATCH || status == ZGRID_MALFORMED;
    //  If the source has restarted without its data, the target may hold the only copy
    if (foreign && !session->config->replace)
        return copy_fail (&session->error, status,
                          "map %s was mirrored from another cluster, or the source has lost its data; to "
                          "overwrite the target's copy with this source, add --replace",
                          self->name);
    if (foreign && !s_check_new_source (self))
        return false;
    if (foreign || status == ZGRID_CURSOR_EXPIRED || (status == ZGRID_OK && !*resumed)) {
        options = mirror_watch_options ("");
        status = zgrid_watch_new (&self->watch, session->source, self->name, &options);
    }
    return mirror_map_check_source (self, status);
}

//  The target delays a mirror's writes to a map that is not marked as mirrored yet.
static bool
s_check_permissions (mirror_map_t *self, uint64_t *size)
{
    mirror_session_t *session = self->session;
    if (!target_check_map (&session->target, MIRROR_STATE_MAP, size))
        return false;
    zgrid_client_act_as_mirror (session->target_client,
                                removal_is_mirrored (session->target_client, self->name));
    bool good = target_check_map (&session->target, self->name, size);
    zgrid_client_act_as_mirror (session->target_client, s_can_guard (session));
    return good;
}

bool
mirror_map_check (mirror_map_t *self, bool *removes_most)
{
    mirror_session_t *session = self->session;
    uint64_t size;
    bool resumed;
    if (!mirror_map_load (self) || self->is_finished)
        return self->is_finished;
    if (!s_check_permissions (self, &size))
        return false;
    self->extra_keys = 0;
    self->is_late &= size == 0;
    if (self->phase == MIRROR_ARRIVING) {
        //  The next session treats it like a map that was there from the start
        if (size || self->cursor_version)
            return copy_fail (&session->error, ZGRID_MISMATCH, "the target already has the new map %s",
                              self->name);
        self->is_checked = true;
        return target_check_replaceable (&session->target, self->name);
    }
    if (!s_open_watch (self, &resumed))
        return false;
    zgrid_watch_destroy (&self->watch);
    if (!target_check_replaceable (&session->target, self->name)
        || (size && !resumed && !target_scan (&session->target, self->name, false, s_count_extra_keys, self)))
        return false;
    self->is_checked = self->extra_keys == 0 || self->cursor_version || session->config->replace;
    *removes_most = removal_is_most (self->extra_keys, size);
    if (self->is_checked && self->extra_keys)
        removal_announce_at (session->config->tool, session->target_client, session->config->target.endpoints,
                             "mirroring will delete about %" PRIu64 " of the %" PRIu64
                             " entries of map %s, because the source lacks them",
                             self->extra_keys, size, self->name);
    return self->is_checked
           || copy_fail (
               &session->error, ZGRID_EXISTS,
               "map %s in the target has %" PRIu64
               " key%s that the source lacks, which mirroring would delete; confirm that with --replace",
               self->name, self->extra_keys, self->extra_keys == 1 ? "" : "s");
}

//  The watch must be open, so that a key that the source deletes later still arrives as a change.
static bool
s_prepare_copy (mirror_map_t *self)
{
    copy_target_t *target = &self->session->target;
    if (self->had_copy) {
        tool_warn (self->session->config->tool, "cannot resume map %s from a saved cursor; copying it again",
                   self->name);
        self->status.resyncs++;
    }
    self->status.missing = 0;
    self->audit = (mirror_audit_t) { 0 };
    self->has_reported_loss = false;
    mirror_map_publish (self);
    bool good = mirror_commit_discard (target, self->name)
                && mirror_flaws_set (target, self->name, MIRROR_LOST_KEYS, false)
                && mirror_flaws_set (target, self->name, MIRROR_LEFT_OUT, false)
                && mirror_keep_lock_for_write (self)
                && target_scan (target, self->name, false, s_delete_extra_keys, self)
                && mirror_keep_lock_for_write (self)
                && mirror_flaws_set (target, self->name, MIRROR_DESTROYED, false)
                && mirror_jobs_forget (target, self->name) && mirror_jobs_note_reported (target, self->name);
    return mirror_keep_lock_for_write (self) && good;
}

static void
s_on_ready (zgrid_watch_t *watch, void *arg)
{
    (void) watch;
    ((mirror_map_t *) arg)->has_news = true;
}

static void
s_begin_receiving (mirror_map_t *self)
{
    const copy_target_t *target = &self->session->target;
    self->plan = (mirror_plan_t) { &target->secret, .bytes_max = target->value_max / 2 };
    self->has_news = true;
    zgrid_watch_on_ready (self->watch, s_on_ready, self);
}

static bool
s_start_at_watch (mirror_map_t *self)
{
    return mirror_map_set_cursor (self, &self->applied, bytes_str (zgrid_watch_cursor (self->watch)));
}

bool
mirror_map_watch_new (mirror_map_t *self)
{
    zgrid_watch_options_t options = mirror_watch_options ("");
    if (!mirror_map_check_source (
            self, zgrid_watch_new (&self->watch, self->session->source, self->name, &options)))
        return false;
    self->phase = MIRROR_ARRIVING;
    s_begin_receiving (self);
    return s_start_at_watch (self);
}

bool
mirror_map_enroll (mirror_map_t *self, mirror_transaction_t *transaction)
{
    copy_target_t *target = &self->session->target;
    mirror_transaction_require (transaction, MIRROR_STATE_MAP, bytes_str (self->name), self->cursor_version);
    if (mirror_map_is_open (self))
        return true;
    self->had_copy = self->cursor_version || self->saved_at;
    self->is_new = self->is_late && !self->had_copy && !self->session->divides_transactions;
    bytes_t cursor = bytes_str (self->is_new ? MIRROR_NEW : MIRROR_COPYING);
    if (!self->cursor_version)
        mirror_transaction_write (transaction, MIRROR_STATE_MAP, bytes_str (self->name), &cursor, nullptr);
    target->arg = self;
    return !self->is_new || mirror_jobs_note_reported (target, self->name); // `promote` may come at any time
}

//  Giving the cursor a new version makes any commit fail that an earlier session still has under way.
static bool
s_claim (mirror_map_t *self)
{
    mirror_session_t *session = self->session;
    session->target.arg = self;
    return s_save (self, true)
           && (!s_can_guard (session)
               || mirror_state_guard (&session->target, self->name, self->cursor_version))
           && (!session->divides_transactions
               || mirror_flaws_set (&session->target, self->name, MIRROR_DIVIDED, true))
           && mirror_keep_locks (session);
}

static bool
s_open_waiting (mirror_map_t *self)
{
    copy_target_t *target = &self->session->target;
    bool resumed;
    if (!s_open_watch (self, &resumed) || (!resumed && !target_check_replaceable (target, self->name)))
        return false;
    s_begin_receiving (self);
    bytes_t cursor = bytes_str (s_text (&self->saved));
    self->is_incomplete = !self->is_new
                          && (bytes_strip_prefix (&cursor, MIRROR_COPYING) || !resumed
                              || zgrid_watch_in_snapshot (self->watch));
    if (!mirror_map_set_cursor (self, &self->applied, cursor) || !s_claim (self))
        return false;
    const mirror_part_t part = { self->name, .keep_lock = mirror_keep_lock_for_write,
                                 .skip_step = mirror_map_mark_incomplete, .arg = self };
    //  The old cursor stays until extra keys are deleted, so that an interruption repeats the deletion.
    return resumed ? mirror_commit_recover (target, &part)
                   : s_prepare_copy (self) && s_start_at_watch (self) && mirror_map_save (self);
}

bool
mirror_map_open (mirror_map_t *self)
{
    if (!mirror_map_load (self) || self->is_finished)
        return self->is_finished;
    if (!(self->phase == MIRROR_ARRIVING ? s_claim (self) && s_prepare_copy (self) : s_open_waiting (self)))
        return false;
    self->phase = zgrid_watch_in_snapshot (self->watch) && !self->is_new ? MIRROR_STREAMING : MIRROR_JOINING;
    mirror_map_publish (self);
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Audits

//  Changes during a round can hide a loss, so only a quiet round shows that none is left.
static bool
s_record_audit (mirror_map_t *self)
{
    bool has_loss = self->status.missing > 0;
    bool is_intact = !self->audit.suspected && self->audit.changes == self->status.changes;
    return !(has_loss || is_intact)
           || mirror_flaws_set (&self->session->target, self->name, MIRROR_LOST_KEYS, has_loss);
}

bool
mirror_map_audit (mirror_map_t *self)
{
    mirror_session_t *session = self->session;
    mirror_audit_step_t step = self->audit.step;
    uint64_t keys = 0, began_at = mirror_now ();
    //  Counting a silent source would hold up the thread for longer than its locks last.
    if (began_at < self->audit.due_at || began_at < session->audits_at
        || began_at > self->heard_at + MIRROR_HEARTBEAT_MS / 2)
        return true;
    zgrid_client_t *counted = step == MIRROR_COUNT_TARGET ? session->target_client : session->source;
    bool is_counted = step == MIRROR_COMPARE || zgrid_client_size (counted, self->name, &keys) == ZGRID_OK;
    uint64_t now = mirror_now ();
    session->audits_at = now + AUDIT_PAUSE_FACTOR * (now - began_at);
    if (!is_counted) {
        self->audit = (mirror_audit_t) { .due_at = now + AUDIT_RETRY_MS };
        return true;
    }
    mirror_audit_advance (&self->audit, &self->status, keys, now);
    if (step == MIRROR_COMPARE && !s_record_audit (self))
        return false;
    if (self->status.missing && !self->has_reported_loss)
        tool_warn (session->config->tool,
                   "the target has evicted or deleted at least %" PRIu64 " of the keys in map %s; check its "
                   "limits, and run `zgrid --map " MIRROR_STATE_MAP " del %s` there to copy the map again",
                   self->status.missing, self->name, self->name);
    self->has_reported_loss |= self->status.missing > 0;
    mirror_map_publish (self);
    return true;
}
