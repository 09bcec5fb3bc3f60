//  node_disk: keeps what a node holds in the folder storage.path, and reads it back at the start. In a
//  cluster that includes its id and its vote.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <inttypes.h>

#include "actors/journal/journal_sound.h"
#include "actors/storage/storage_actor.h"
#include "node_impl.h"
#include "base/text/text.h"
#include "cluster/view/start_number.h"
#include "monitoring/statistics/stats.h"

#define S_OUTDATED "outdated" // This file marks a directory that the cluster has rejected as an older copy

bool
node_has_disk (const zgrid_node_t *self)
{
    return *node_text (self, SETTING_storage_path) != 0;
}

durable_t
node_durable (const zgrid_node_t *self)
{
    return !node_has_disk (self)                                            ? DURABLE_NOT
           : strcmp (node_text (self, SETTING_storage_sync), "always") == 0 ? DURABLE_ALWAYS
                                                                            : DURABLE_LATER;
}

static uint64_t
s_memory_limit (const zgrid_node_t *self)
{
    return self->limits.process ? self->limits.process : self->limits.bytes;
}

static journal_load_config_t
s_config (const zgrid_node_t *self)
{
    return (
        journal_load_config_t) { .path = node_text (self, SETTING_storage_path),
                                 .partitions = self->partitions,
                                 .adopt = settings_bool (self->settings, SETTING_storage_adopt)
                                          || settings_bool (self->settings, SETTING_storage_new_folder),
                                 .accept_loss = settings_bool (self->settings, SETTING_storage_accept_loss),
                                 .node = self->id,
                                 .member = node_has_peers (self),
                                 .later = node_durable (self) != DURABLE_ALWAYS,
                                 .memory = s_memory_limit (self),
                                 .now = actor_moment () };
}

const uint64_t *
node_sound_to (const zgrid_node_t *self)
{
    return self->disk.sound_to.size ? (const uint64_t *) (const void *) self->disk.sound_to.data : NULL;
}

//  Writes the reason, and ends it. Returns `done`.
static bool
s_report (zgrid_node_t *self, bool done, buf_t *why)
{
    if (!done)
        node_fail (self, "%.*s", (int) why->size, (const char *) why->data);
    buf_clear (why);
    return done;
}

void
node_set_id (zgrid_node_t *self, node_id_t id)
{
    self->id = id;
    snprintf (self->id_text, sizeof self->id_text, "%016" PRIx64, id);
}

//  A standalone node's data can only start a cluster, because joining another one would delete it. Seeds
//  alone ask to join.
static bool
s_may_found (zgrid_node_t *self)
{
    bool joins = (*node_text (self, SETTING_cluster_seeds) || *node_text (self, SETTING_discover_interface))
                 && settings_uint (self->settings, SETTING_cluster_expect) == 0
                 && !settings_bool (self->settings, SETTING_cluster_bootstrap);
    if (!self->disk.view || self->disk.member || !node_has_peers (self) || !joins)
        return true;
    return node_fail (self,
                      "%s belongs to a standalone node: start once with --bootstrap or --expect to create a "
                      "cluster from it, or use an empty directory to join an existing cluster",
                      self->disk.folder.path);
}

//  A standalone node has no cluster to wait for, so it fails if it has no data and may not start empty.
static bool
s_check_create (zgrid_node_t *self)
{
    if (self->disk.view || node_has_peers (self) || settings_bool (self->settings, SETTING_cluster_create))
        return true;
    if (!node_has_disk (self))
        return node_fail (self, "cluster.create is false, but a standalone node without storage.path always "
                                "starts empty; set storage.path, or set cluster.create=true");
    return node_fail (self,
                      "%s holds no data, and cluster.create is false; check that its disk is mounted, or set "
                      "cluster.create=true to start empty",
                      self->disk.folder.path);
}

//  With --new-member a copy belongs to a new member. The cluster expects no vote and no copy of its id, so
//  all that the folder has is a head start, as for a member that was removed (ADR 43).
static bool
s_is_renewed (const zgrid_node_t *self)
{
    return self->disk.folder.copied && settings_bool (self->settings, SETTING_storage_new_folder);
}

static bool
s_renew (zgrid_node_t *self)
{
    actor_destroy (&self->announcer, 0); // Nobody should wait for the member that the copy came from
    self->disk.state.node = self->id;
    self->disk.vote.adopted = false;
    if (!self->disk.member)
        node_fail (self,
                   "%s was not copied from a cluster member: start with --adopt, or use an empty directory",
                   self->disk.folder.path);
    return self->disk.member;
}

//  The folder stays a copy until both registers have the new id, so the original's id is never used.
static bool
s_keep_new_id (zgrid_node_t *self, buf_t *why)
{
    cluster_vote_t vote = self->disk.vote;
    buf_t encoded = BUF_INIT;
    view_encode (vote.view, &encoded);
    vote.encoded = buf_bytes (&encoded);
    vote.listed = self->disk.folder.self.starts;
    bool kept = encoded.failed ? text_fail (why, "out of memory")
                               : (journal_load_vote (&self->disk, &vote, vote.view->cluster)
                                  && folder_remove (&self->disk.folder, S_OUTDATED))
                                     || folder_fail (&self->disk.folder, "write to", NULL, why);
    buf_clear (&encoded);
    if (kept)
        log_line (self->log, LEVEL_INFO, "the copied data directory now belongs to a new member", "path",
                  self->disk.folder.path, NULL);
    return kept;
}

//  The first load assumes that this machine's clock is right, so that it need not wait for the voters.
static void
s_choose_load_time (zgrid_node_t *self)
{
    journal_load_config_t *config = &self->disk_config;
    int64_t own = (int64_t) (config->now.wall - config->now.now);
    if (!self->load_time.reloads)
        self->load_time.offset = own;
    config->skew = own - self->load_time.offset;
    config->time = &self->status.time;
}

bool
node_correct_load_time (zgrid_node_t *self)
{
    char error[24];
    if (atomic_load (&self->status.time.state) != CLUSTER_TIME_RELOAD)
        return false;
    int64_t offset = atomic_load (&self->status.time.offset);
    snprintf (error, sizeof error, "%" PRId64, self->load_time.offset - offset);
    log_line (self->log, LEVEL_WARNING,
              "the clock was wrong at startup; reloading the data directory with the cluster's time",
              "ahead_ms", error, "hint", "check NTP on this machine", NULL);
    self->load_time.offset = offset;
    self->load_time.reloads++;
    return true;
}

//  Every start raises the directory's start number, so without the mark it would soon look current. An
//  adopted copy needs none, because its number stays behind.
void
node_note_rejection (zgrid_node_t *self)
{
    if (atomic_load (&self->status.is_outdated) && !self->disk.vote.adopted
        && !folder_write (&self->disk.folder, S_OUTDATED, bytes_of (NULL, 0)))
        log_line (self->log, LEVEL_ERROR, "cannot mark storage.path as outdated; do not start from it again",
                  "reason", strerror (errno), NULL);
}

//  A new member may start from an outdated directory, as from any other copy.
static bool
s_check_outdated (zgrid_node_t *self)
{
    folder_t *folder = &self->disk.folder;
    uint64_t size;
    if (!self->disk.member || !folder_size (folder, S_OUTDATED, &size))
        return true;
    folder->copied = true;
    return s_is_renewed (self)
           || node_fail (
               self,
               "%s is an older copy of the member's data; start once with --new-member to rejoin the same "
               "cluster as a new member, or delete the file '" S_OUTDATED
               "' in it if all other members have been rolled back too",
               folder->path);
}

bool
node_open_disk (zgrid_node_t *self)
{
    buf_t why = BUF_INIT;
    if (!node_has_disk (self))
        return s_check_create (self);
    self->disk_config = s_config (self);
    s_choose_load_time (self);
    bool is_open = journal_load_open (&self->disk, &self->disk_config, &why);
    if (self->disk.view)
        self->found_partitions = self->disk.view->partitions;
    if (!s_report (self, is_open, &why) || !s_check_outdated (self))
        return false;
    self->load_time.last_write = self->disk.member ? self->disk.left : 0;
    if (s_is_renewed (self))
        return s_renew (self);
    if (self->disk.member)
        node_set_id (self, self->disk.state.node);
    return s_check_create (self) && s_may_found (self);
}

static void
s_log_damage (zgrid_node_t *self)
{
    const journal_load_t *disk = &self->disk;
    const buf_t *found = &disk->damage.found;
    char text[1200];
    uint32_t copies = 0;
    if (found->size == 0)
        return;
    for (uint32_t at = 0; disk->member && at < self->partitions; at++)
        copies += disk->damage.places[at].hit && part_has (&disk->view->parts[at], self->id);
    if (disk->member && view_copies (disk->view) > 1)
        snprintf (text, sizeof text, "%.*s: %" PRIu32 " partitions will be fetched from other members",
                  (int) found->size, (const char *) found->data, copies);
    else
        snprintf (text, sizeof text, "%.*s: continuing without the damaged data", (int) found->size,
                  (const char *) found->data);
    log_line (self->log, LEVEL_WARNING, text, NULL);
}

bool
node_read_disk (zgrid_node_t *self)
{
    char count[24], milliseconds[24];
    buf_t why = BUF_INIT;
    if (!node_has_disk (self))
        return true;
    if (!s_report (self,
                   journal_load_read (&self->disk, &self->disk_config, self->storages, self->actors, &why),
                   &why))
        return false;
    uint64_t entries = 0;
    for (uint32_t index = 0; index < self->actors; index++)
        entries += storage_stats (self->storages[index])->entries;
    snprintf (count, sizeof count, "%" PRIu64, entries);
    snprintf (milliseconds, sizeof milliseconds, "%" PRIu64, actor_boot () - self->disk_config.now.now);
    s_log_damage (self);
    if (self->disk.view && self->disk.stored_level < VIEW_LEVEL_OLDEST)
        log_line (self->log, LEVEL_INFO,
                  "converting the data directory; its old release cannot open it again", "path",
                  self->disk.folder.path, NULL);
    if (self->disk.view)
        log_line (self->log, LEVEL_INFO, "read back", "path", self->disk.folder.path, "entries", count,
                  "milliseconds", milliseconds, NULL);
    if (self->disk.view && !self->disk.member && !self->disk.finished && node_durable (self) == DURABLE_LATER)
        log_line (self->log, LEVEL_WARNING, "the last writes before the stop may be missing", "path",
                  self->disk.folder.path, "reason", "storage.sync is not always", NULL);
    return node_keep_maps_visible (self);
}

bool
node_start_journal (zgrid_node_t *self)
{
    const char *sync = node_text (self, SETTING_storage_sync);
    buf_t why = BUF_INIT;
    if (!node_has_disk (self))
        return true;
    self->journal_inproc = zsys_sprintf ("inproc://zgrid-%p-journal", (void *) self);
    journal_actor_args_t args = { .start = &self->disk.state,
                                  .sound_to = buf_bytes (&self->disk.sound_to),
                                  .sync = strcmp (sync, "always") == 0   ? JOURNAL_ALWAYS
                                          : strcmp (sync, "second") == 0 ? JOURNAL_SECOND
                                                                         : JOURNAL_NO,
                                  .log_bytes = settings_uint (self->settings, SETTING_storage_log_bytes),
                                  .actors = self->actors,
                                  .inproc = self->journal_inproc,
                                  .status = &self->journal_status,
                                  .directory = &self->directory,
                                  .confirm = storage_actor_confirm };
    self->disk.folder.work = self->journal_status.work;
    self->disk.folder.tasks = self->journal_status.tasks;
    self->journal_status.logger = node_log_fn (self);
    self->journal_status.path = self->disk.folder.path;
    self->journal_status.sync = sync;
    if (journal_load_begin (&self->disk, &self->disk_config, &why)
        && (!s_is_renewed (self) || s_keep_new_id (self, &why)))
        self->journal = actor_new (&journal_actor_spec, &args, &why);
    self->journal_status.format = self->disk.folder.self.head.version;
    if (self->journal && args.sync == JOURNAL_ALWAYS && !node_has_peers (self)) {
        self->journal_status.queue = journal_queue_new (self->journal_inproc);
        if (!self->journal_status.queue) {
            text_printf (&why, "cannot connect an inproc socket");
            return s_report (self, false, &why);
        }
    }
    //  The beacon waits for a vote so briefly that no lease ends meanwhile
    self->votes = self->journal ? journal_votes_new (&self->disk, self->timing.lease / 4) : NULL;
    if (self->journal && !self->votes)
        text_printf (&why, "cannot start a thread: %s", strerror (errno));
    return s_report (self, self->votes != NULL, &why);
}

void
node_stop_journal (zgrid_node_t *self, uint64_t drain, bool kept)
{
    kept = kept && self->journal;
    journal_queue_destroy (&self->journal_status.queue);
    actor_destroy (&self->journal, drain);
    if (kept && self->journal_status.whole)
        journal_sound_end (&self->disk.folder);
    free (self->journal_inproc);
    self->journal_inproc = NULL;
}

void
node_close_disk (zgrid_node_t *self)
{
    journal_votes_destroy (&self->votes);
    journal_load_end (&self->disk);
}

bool
node_keep_vote (void *arg, const cluster_vote_t *vote)
{
    zgrid_node_t *self = arg;
    bool kept = journal_votes_save (self->votes, vote);
    if (!kept && errno == EINPROGRESS)
        return false;
    if (!kept && !self->view_unkept) // Only the first failure is logged
        log_line (self->log, LEVEL_ERROR, "cannot write the cluster state to storage.path", "reason",
                  strerror (errno), NULL);
    self->view_unkept = !kept;
    if (kept)
        self->journal_status.format = self->disk.folder.self.head.version;
    return kept;
}

bool
node_keep_view (void *arg, const view_t *view, bytes_t encoded)
{
    const zgrid_node_t *self = arg;
    if (!node_has_disk (self) || node_has_peers (self))
        return true;
    return node_keep_vote (arg, &(cluster_vote_t) { .view = view, .encoded = encoded, .level = view->level });
}
