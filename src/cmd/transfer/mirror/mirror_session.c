//  mirror_session: see mirror_session.h.
//
//  A session takes the locks of the maps, reads their cursors from the target, and applies changes until
//  something fails. Every failure, on either side, is handled by starting a new session.
//
//  Changes are held in a cut (copy/mirror_cut.h), and written in *batches*. A batch begins with all changes
//  that have arrived, and grows until it has only whole transactions. The cursors from its beginning are
//  saved after it has been written. A new session may therefore get changes again, but its first batch begins
//  after a round, so that it covers everything that the target has.
//  SPDX-License-Identifier: MPL-2.0
#include <poll.h>
#include <stdlib.h>

#include "base/mem.h"
#include "host/threads.h"
#include "mirror_group.h"
#include "mirror_impl.h"
#include "protocol/slot.h"

static constexpr uint64_t SAVE_INTERVAL_MS = 200;
static constexpr uint64_t BATCH_INTERVAL_MS = 20; // Each batch costs both clusters a visit to every partition
static constexpr int WAIT_MS = 100; // The longest wait before the thread looks for a request to stop
static constexpr int SHORT_WAIT_MS = 5;
static constexpr int RETRY_PAUSE_MS = 250;
static constexpr uint64_t RECOVERY_MS = 1000; // A session that lasts this long has overcome the last error

static bool
s_is_newcomer (const mirror_map_t *map)
{
    return map->phase == MIRROR_ARRIVING || map->phase == MIRROR_JOINING;
}

static bool
s_holds_changes (const mirror_map_t *map)
{
    return s_is_newcomer (map) || map->phase == MIRROR_FOLLOWING;
}

//  ------------------------------------------------------------------------------------------------
//  Taking up maps

static bool
s_is_candidate (const mirror_map_t *map)
{
    return !mirror_map_is_open (map) && !map->is_finished;
}

//  Does nothing unless a map is about to be opened. This transaction is conditional on the cursors, and that
//  of `promote` on the groups, so a map either joins before a promotion and is part of it, or does not join.
static bool
s_record_group (mirror_session_t *self)
{
    bool has_grown = false;
    for (size_t at = 0; at < self->known; at++)
        has_grown |= self->maps[at]->is_reserved && s_is_candidate (self->maps[at]);
    if (!has_grown)
        return true;
    mirror_transaction_t transaction = { .record_count = 0 };
    const char *names[MIRROR_MAPS_MAX];
    size_t count = 0;
    bool good = true;
    for (size_t at = 0; good && at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (!map->is_reserved || map->is_finished)
            continue;
        names[count++] = map->name;
        good = mirror_keep_locks (self) && mirror_map_enroll (map, &transaction);
    }
    mirror_group_write (&transaction, &self->target, names, count);
    good = good && mirror_transaction_commit_at_cursors (&transaction, &self->target);
    mirror_transaction_clear (&transaction);
    return good;
}

//  Once the target has taken over everything that it had, the mirror must not begin to copy further maps.
static void
s_drop_maps_after_takeover (mirror_session_t *self)
{
    bool has_taken_over = false;
    for (size_t at = 0; at < self->known; at++) {
        const mirror_map_t *map = self->maps[at];
        if (!map->is_finished && (map->cursor_version || map->saved_at))
            return;
        has_taken_over |= map->is_finished;
    }
    for (size_t at = 0; has_taken_over && !self->config->finish && at < self->known; at++) {
        mirror_unlock (self->maps[at]);
        self->maps[at]->is_finished = true;
    }
}

//  Checks, locks and opens the maps that are not open yet. It needs all their locks, because two mirrors that
//  divided the maps would each write a part of a transaction. `--finish` takes what it can get, because it
//  waits until the source is quiet.
static bool
s_admit_maps (mirror_session_t *self)
{
    self->admits_at = mirror_now () + RETRY_PAUSE_MS;
    bool good = true, removes_most;
    for (size_t at = 0; good && at < self->known; at++)
        if (s_is_candidate (self->maps[at]) && self->maps[at]->is_checked)
            good = mirror_keep_locks (self) && mirror_map_load (self->maps[at]);
    if (good)
        s_drop_maps_after_takeover (self);
    for (size_t at = 0; good && at < self->known; at++)
        if (s_is_candidate (self->maps[at]) && !self->maps[at]->is_checked)
            good = mirror_keep_locks (self) && mirror_map_check (self->maps[at], &removes_most);
    for (size_t at = 0; good && at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (!s_is_candidate (map))
            continue;
        map->is_reserved = mirror_keep_locks (self) && mirror_lock (map);
        if (self->error.status == ZGRID_LOCKED && self->config->finish)
            self->error.status = ZGRID_OK;
        good = self->error.status == ZGRID_OK;
    }
    good = good && s_record_group (self);
    for (size_t at = 0; good && at < self->known; at++)
        if (s_is_candidate (self->maps[at]) && self->maps[at]->is_reserved)
            good = mirror_keep_locks (self) && mirror_map_open (self->maps[at]);
    //  Such a map has taken over, so the batch cannot be written. The next session continues without it.
    for (size_t at = 0; good && at < self->known; at++)
        good = self->maps[at]->phase != MIRROR_ARRIVING
               || mirror_state_fail_changed (&self->target, self->maps[at]->name);
    return good;
}

//  ------------------------------------------------------------------------------------------------
//  Receiving changes

static bool
s_hold (mirror_map_t *map, const zgrid_change_t *changes, size_t count, uint64_t now)
{
    mirror_session_t *self = map->session;
    const uint64_t *transactions = zgrid_watch_transactions (map->watch);
    for (size_t at = 0; at < count; at++) {
        mirror_change_t held = { changes[at], map->number, transactions ? transactions[at] : 0,
                                 .received_at = now };
        if (!held.commit) {
            uint32_t slot = slot_of_key (bytes_of (held.change.key.data, held.change.key.size));
            const uint64_t log_entry[] = { slot_partition (slot, self->source_partitions),
                                           held.change.version };
            held.commit = hash_key (&self->target.secret, bytes_of (log_entry, sizeof log_entry));
        }
        if (!mirror_cut_add (&self->cut, &held))
            return copy_out_of_memory (&self->error);
        map->held++;
    }
    self->is_overfull = self->cut.bytes + self->read_bytes > MIRROR_HELD_MAX;
    return true;
}

//  For a map whose changes have all been written.
static bool
s_note_applied (mirror_map_t *map, uint64_t now)
{
    if (!mirror_map_set_cursor (map, &map->applied, bytes_str (zgrid_watch_cursor (map->watch))))
        return false;
    if (map->phase == MIRROR_FOLLOWING && !zgrid_watch_behind (map->watch))
        mirror_status_set_idle (&map->status, now);
    return true;
}

static bool
s_receive_batch (mirror_map_t *map)
{
    const zgrid_change_t *changes;
    size_t count;
    int status = zgrid_watch_next_batch (map->watch, &changes, &count, 0);
    map->has_news = status == ZGRID_OK;
    if (status != ZGRID_OK)
        return status == ZGRID_TIMEOUT || mirror_map_check_source (map, status);
    uint64_t now = map->heard_at = mirror_now ();
    if (count)
        mirror_status_set_busy (&map->status, now);
    if (map->phase == MIRROR_STREAMING) {
        if (!mirror_apply_stream (map, changes, count, now))
            return false;
        map->status.changes += count;
        map->phase = zgrid_watch_in_snapshot (map->watch) ? MIRROR_STREAMING : MIRROR_JOINING;
    } else if (!s_hold (map, changes, count, now))
        return false;
    if (!map->held && !s_note_applied (map, now))
        return false;
    mirror_map_publish (map);
    return true;
}

static bool
s_has_news (const mirror_session_t *self)
{
    for (size_t at = 0; at < self->known; at++)
        if (self->maps[at]->has_news)
            return true;
    return false;
}

//  Waits for the source, takes a batch from each watch that has one, and does what is due in the target.
static bool
s_receive (mirror_session_t *self, int wait_ms)
{
    struct pollfd source = { .fd = zgrid_client_fd (self->source), .events = POLLIN };
    zgrid_client_process (self->source);
    if (!s_has_news (self)) {
        int timeout = zgrid_client_timeout (self->source);
        poll (&source, 1, timeout >= 0 && timeout < wait_ms ? timeout : wait_ms);
        zgrid_client_process (self->source);
    }
    for (size_t at = 0; at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (map->phase != MIRROR_WAITING
            && (!mirror_keep_locks (self) || (map->has_news && !s_receive_batch (map))
                || (mirror_map_is_open (map) && mirror_now () - map->saved_at >= SAVE_INTERVAL_MS
                    && !mirror_map_save (map))))
            return false;
    }
    return !mirror_is_stopping (self) && !self->is_overfull;
}

static bool
s_run_round (mirror_session_t *self)
{
    mirror_cut_begin_round (&self->cut);
    for (size_t at = 0; at < self->known; at++)
        if (s_holds_changes (self->maps[at]))
            zgrid_watch_sync (self->maps[at]->watch);
    for (size_t at = 0; at < self->known; at++)
        while (s_holds_changes (self->maps[at]) && !zgrid_watch_is_synced (self->maps[at]->watch))
            if (!s_receive (self, WAIT_MS))
                return false;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Batches

static bool
s_begin_batch (mirror_session_t *self)
{
    bool has_newcomers = false;
    for (size_t at = 0; at < self->known; at++) {
        while (s_is_newcomer (self->maps[at]) && zgrid_watch_in_snapshot (self->maps[at]->watch))
            if (!s_receive (self, WAIT_MS))
                return false;
    }
    for (size_t at = 0; at < self->known; at++) {
        self->maps[at]->choice.is_part = s_holds_changes (self->maps[at]);
        has_newcomers |= s_is_newcomer (self->maps[at]);
    }
    if (has_newcomers && !s_run_round (self))
        return false;
    mirror_cut_choose_all (&self->cut);
    for (size_t at = 0; at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (!map->choice.is_part)
            continue;
        map->choice.was_current = !zgrid_watch_behind (map->watch);
        if (!mirror_map_set_cursor (map, &map->choice.cursor, bytes_str (zgrid_watch_cursor (map->watch))))
            return false;
    }
    return true;
}

static void
s_remove_chosen (mirror_session_t *self)
{
    for (size_t at = 0; at < self->known; at++)
        mirror_apply_forget (self->maps[at]);
    for (uint32_t at = 0; at < self->cut.count; at++) {
        const mirror_change_t *held = self->cut.changes[at];
        self->maps[held->map]->held -= held->is_chosen;
        self->maps[held->map]->status.changes += held->is_chosen;
    }
    mirror_cut_remove_chosen (&self->cut);
}

static bool
s_end_batch (mirror_session_t *self, uint64_t began_at)
{
    s_remove_chosen (self);
    for (size_t at = 0; at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (!map->choice.is_part)
            continue;
        bool becomes_whole = map->phase == MIRROR_JOINING || map->is_incomplete;
        map->phase = MIRROR_FOLLOWING;
        if (map->held && map->choice.was_current) {
            mirror_status_set_idle (&map->status, began_at);
            if (!mirror_map_audit (map))
                return false;
            map->status.idle = false;
        }
        if (!(map->held ? mirror_map_set_cursor (map, &map->applied,
                                                 bytes_str ((const char *) map->choice.cursor.data))
                        : s_note_applied (map, mirror_now ()))
            || (becomes_whole && !mirror_map_mark_whole (map)))
            return false;
        mirror_map_publish (map);
    }
    return true;
}

static bool
s_await_discovery (mirror_session_t *self)
{
    if (!self->config->discovers)
        return true;
    pthread_mutex_lock (&self->mutex);
    uint64_t number = ++self->wanted_discovery;
    pthread_cond_signal (&self->wants_discovery);
    pthread_mutex_unlock (&self->mutex);
    while (self->finished_discovery < number)
        if (!s_receive (self, SHORT_WAIT_MS))
            return false;
    return true;
}

static bool
s_watch_new_maps (mirror_session_t *self)
{
    for (size_t count = self->count; self->known < count;) {
        mirror_map_t *map = self->maps[self->known++];
        //  Without whole transactions, the map gets an ordinary first copy
        if (!self->divides_transactions && !(mirror_keep_locks (self) && mirror_map_watch_new (map)))
            return false;
    }
    return true;
}

//  A change may belong to a transaction that has created a map. If a search finds new maps, the batch
//  therefore begins again with their snapshots, until one finds none. Only then does the target learn of
//  them, because the source could create further maps in the time that this takes.
static bool
s_write_batch (mirror_session_t *self)
{
    if (!s_begin_batch (self))
        return false;
    uint64_t began_at = mirror_now ();
    for (bool is_done = self->cut.count == 0; !is_done;) {
        bool is_whole, is_ready = false;
        if (!s_run_round (self)
            || !(mirror_cut_end_round (&self->cut, &is_whole) || copy_out_of_memory (&self->error))
            || (is_whole && !mirror_apply_prepare (self, &is_ready))
            || (is_ready && !s_await_discovery (self)))
            return false;
        if (is_ready && self->config->discovers && self->known < self->count) {
            if (!s_watch_new_maps (self) || !s_begin_batch (self))
                return false;
            began_at = mirror_now ();
        } else if (is_ready
                   && ((self->config->discovers && !s_admit_maps (self))
                       || !mirror_apply_commit (self, &is_done)))
            return false;
    }
    return s_end_batch (self, began_at);
}

//  The target cannot be promoted from now until the end of the next batch.
static bool
s_give_up_holding (mirror_session_t *self)
{
    self->is_overfull = false;
    if (!s_admit_maps (self))
        return false;
    tool_warn (
        self->config->tool,
        "more than %u MiB of changes belong together; the target cannot be promoted until they are copied",
        (unsigned) (MIRROR_HELD_MAX >> 20));
    for (size_t at = 0; at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (!s_holds_changes (map))
            continue;
        map->phase = MIRROR_JOINING;
        if (!mirror_keep_locks (self) || !mirror_map_mark_incomplete (map))
            return false;
    }
    if (!mirror_apply_stream_held (self))
        return false;
    s_remove_chosen (self);
    for (size_t at = 0; at < self->known; at++)
        if (s_holds_changes (self->maps[at]) && !s_note_applied (self->maps[at], mirror_now ()))
            return false;
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  The thread

static bool
s_advance (mirror_session_t *self, uint64_t *batch_at)
{
    if (self->known < self->count || mirror_now () >= self->admits_at) {
        self->known = self->count;
        if (!s_admit_maps (self))
            return false;
    }
    bool has_work = self->cut.count > 0;
    for (size_t at = 0; at < self->known; at++) {
        has_work |= self->maps[at]->phase == MIRROR_JOINING;
        if (self->maps[at]->phase == MIRROR_FOLLOWING && self->maps[at]->status.idle
            && !mirror_map_audit (self->maps[at]))
            return false;
    }
    bool is_due = has_work && mirror_now () >= *batch_at;
    if (is_due)
        *batch_at = mirror_now () + BATCH_INTERVAL_MS;
    return (is_due ? s_write_batch (self) : s_receive (self, has_work ? SHORT_WAIT_MS : WAIT_MS))
           || (self->is_overfull && self->error.status == ZGRID_OK && s_give_up_holding (self));
}

static void
s_end_session (mirror_session_t *self)
{
    for (size_t at = 0; at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        zgrid_watch_destroy (&map->watch);
        mirror_apply_forget (map);
        mirror_plan_clear (&map->plan);
        map->phase = MIRROR_WAITING;
        map->has_news = map->is_reserved = false;
        map->held = 0;
        if (!map->is_finished)
            mirror_status_set_busy (&map->status, mirror_now ());
        mirror_map_publish (map);
    }
    mirror_cut_clear (&self->cut);
    self->is_overfull = false;
    self->admits_at = 0;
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
s_is_switching_over (mirror_session_t *self)
{
    int status = self->error.status;
    bool is_expected = false;
    for (size_t at = 0; (status == ZGRID_LOCKED || status == ZGRID_MISMATCH) && at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        if (!map->is_finished && map->is_checked)
            is_expected |= (mirror_map_load (map) && map->is_finished)
                           || (status == ZGRID_LOCKED && !is_expected && mirror_is_being_finished (map));
    }
    return is_expected;
}

//  Returns when something has failed, or the mirror is stopping.
static void
s_run_session (mirror_session_t *self, int *reported)
{
    uint64_t batch_at = 0;
    self->error.status = ZGRID_OK;
    if (!mirror_open_clusters (self))
        return;
    self->target.outcome = mirror_apply_outcome;
    for (uint64_t recovered_at = mirror_now () + RECOVERY_MS; s_advance (self, &batch_at);) {
        if (*reported == ZGRID_OK || mirror_now () < recovered_at)
            continue;
        if (!self->config->tool->json)
            fputs ("zgrid: resumed mirroring\n", stderr);
        *reported = ZGRID_OK;
    }
    //  If either of these fails, the next mirror repeats a few changes or waits for the leases to end
    bool has_stopped = self->error.status == ZGRID_OK;
    for (size_t at = 0; self->error.status == ZGRID_OK && at < self->known; at++)
        if (mirror_map_is_open (self->maps[at]))
            (void) mirror_map_save (self->maps[at]);
    if (has_stopped || self->error.status == ZGRID_LOCKED)
        mirror_unlock_all (self);
}

static void *
s_run (void *arg)
{
    mirror_session_t *self = arg;
    int reported = ZGRID_OK;
    while (!self->stopped_at) {
        s_run_session (self, &reported);
        s_end_session (self);
        if (self->stopped_at || !s_is_temporary (self->error.status))
            break;
        bool is_expected = s_is_switching_over (self);
        if (reported != self->error.status && !is_expected)
            tool_warn (self->config->tool, "%s. Retrying", self->error.text);
        reported = is_expected ? reported : self->error.status;
        poll (nullptr, 0, RETRY_PAUSE_MS);
    }
    self->has_failed = !self->stopped_at;
    return nullptr;
}

//  ------------------------------------------------------------------------------------------------
//  For the other threads

mirror_session_t *
mirror_session_new (const mirror_config_t *config)
{
    mirror_session_t *self = calloc (1, sizeof *self);
    if (!self)
        return nullptr;
    self->config = config;
    self->cut.secret = &self->target.secret;
    pthread_mutex_init (&self->mutex, nullptr);
    pthread_condattr_t attributes;
    pthread_condattr_init (&attributes);
    pthread_condattr_setclock (&attributes, CLOCK_MONOTONIC);
    pthread_cond_init (&self->wants_discovery, &attributes);
    pthread_condattr_destroy (&attributes);
    return self;
}

void
mirror_session_stop (mirror_session_t *self)
{
    self->stopped_at = mirror_now ();
    if (self->is_started)
        pthread_join (self->thread, nullptr);
    self->is_started = false;
}

void
mirror_session_destroy (mirror_session_t **self_p)
{
    mirror_session_t *self = *self_p;
    if (!self)
        return;
    mirror_session_stop (self);
    self->known = self->count;
    s_end_session (self);
    for (size_t at = 0; at < self->known; at++) {
        mirror_map_t *map = self->maps[at];
        buf_clear (&map->saved);
        buf_clear (&map->applied);
        buf_clear (&map->choice.cursor);
        buf_clear (&map->steps);
        copy_batch_clear (&map->leases);
        copy_batch_clear (&map->failed);
        mem_free (map->reads);
        free (map);
    }
    zgrid_pipeline_destroy (&self->lookups);
    zgrid_pipeline_destroy (&self->renewals);
    target_close (&self->target);
    zgrid_client_destroy (&self->source);
    zgrid_client_destroy (&self->target_client);
    copy_batch_clear (&self->batch);
    pthread_cond_destroy (&self->wants_discovery);
    pthread_mutex_destroy (&self->mutex);
    free (self);
    *self_p = nullptr;
}

bool
mirror_session_add (mirror_session_t *self, const char *name)
{
    mirror_map_t *map = calloc (1, sizeof *map);
    if (!map)
        return false;
    map->session = self;
    map->is_late = self->is_started && self->config->discovers;
    map->number = (uint32_t) self->count;
    snprintf (map->name, sizeof map->name, "%s", name);
    map->published = map->status = (mirror_status_t) { .map = map->name,
                                                       .in_snapshot = true,
                                                       .complete_at = mirror_now () };
    self->maps[map->number] = map;
    self->count++;
    return true;
}

bool
mirror_session_check (mirror_session_t *self, bool *removes_most, copy_error_t *error)
{
    bool good = mirror_open_clusters (self);
    *removes_most = false;
    for (size_t at = 0; good && at < self->count; at++) {
        bool is_affected = false;
        good = mirror_map_check (self->maps[at], &is_affected);
        *removes_most |= is_affected;
    }
    if (!good)
        *error = self->error;
    return good;
}

bool
mirror_session_start (mirror_session_t *self, copy_error_t *error)
{
    int code = threads_start (&self->thread, s_run, self);
    self->is_started = code == 0;
    return self->is_started || copy_fail (error, ZGRID_NOMEM, "cannot start a thread: %s", strerror (code));
}

const copy_error_t *
mirror_session_failure (const mirror_session_t *self)
{
    return self->has_failed ? &self->error : nullptr;
}

bool
mirror_session_is_finished (const mirror_session_t *self)
{
    size_t count = self->count;
    for (size_t at = 0; at < count; at++)
        if (!self->maps[at]->is_finished)
            return false;
    return count > 0;
}

mirror_status_t
mirror_session_status (mirror_session_t *self, size_t map)
{
    pthread_mutex_lock (&self->mutex);
    mirror_status_t status = self->maps[map]->published;
    pthread_mutex_unlock (&self->mutex);
    return status;
}

uint64_t
mirror_session_wanted_discovery (const mirror_session_t *self)
{
    uint64_t wanted = self->wanted_discovery;
    return wanted > self->finished_discovery ? wanted : 0;
}

void
mirror_session_await_wanted_discovery (mirror_session_t *self, unsigned timeout_ms)
{
    uint64_t end = mirror_now () + timeout_ms;
    const struct timespec deadline = { (time_t) (end / 1000), (long) (end % 1000) * 1000000 };
    pthread_mutex_lock (&self->mutex);
    if (!mirror_session_wanted_discovery (self))
        pthread_cond_timedwait (&self->wants_discovery, &self->mutex, &deadline);
    pthread_mutex_unlock (&self->mutex);
}

void
mirror_session_end_discovery (mirror_session_t *self, uint64_t number)
{
    if (number)
        self->finished_discovery = number;
}
