//  diverged_saver: see diverged_saver.h.
//  SPDX-License-Identifier: MPL-2.0
#include "diverged_saver.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "host/async_task.h"
#include "host/folder.h"
#include "host/sync_name.h"
#include "storage/replication/diverged.h"
#include "cluster/health/alarm.h"

#define S_PREFIX "diverged-"
#define S_UNCONFIRMED "-unconfirmed"
#define S_POLL_MS 2
#define S_RETRY_MS 5000
#define S_SCAN_MS 1000

struct diverged_saver {
    storage_t *storage;
    const char *data_directory, *release;
    uint64_t retry_at, scan_at;
    bool alarmed, hinted;
    //  Replicas that are found together share one backup.
    archive_manifest_t manifest; // Its ID is 0 between backups
    bool unconfirmed;
    char path[PATH_MAX];
    archive_part_t part;
    uint64_t piece; // The next piece of that partition; 0 between partitions
    //  Another thread writes, so that a slow disk does not hold up the actor's other partitions.
    async_task_t task;
    buf_t block, encoded_manifest;
    int error;
};

diverged_saver_t *
diverged_saver_new (storage_t *storage, const char *data_directory, const char *release)
{
    diverged_saver_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->storage = storage;
    self->data_directory = data_directory;
    self->release = release;
    return self;
}

static void
s_end_backup (diverged_saver_t *self)
{
    archive_manifest_clear (&self->manifest);
    archive_part_end (&self->part);
    buf_clear (&self->block);
    buf_clear (&self->encoded_manifest);
    self->manifest.head.folder = 0;
}

void
diverged_saver_destroy (diverged_saver_t **self_p)
{
    diverged_saver_t *self = *self_p;
    if (!self)
        return;
    async_task_join (&self->task);
    s_end_backup (self);
    mem_free (self);
    *self_p = NULL;
}

//  ------------------------------------------------------------------------------------------------
//  The writing thread

//  Returns an error number, or 0. A partial file is removed, because the disk is probably full.
static int
s_write_block (const diverged_saver_t *self, const folder_t *directory)
{
    char name[32];
    uint64_t offset = self->part.row.size - self->block.size;
    snprintf (name, sizeof name, "part-%05" PRIu32, self->part.row.partition);
    int file = folder_open_file (directory, name, offset ? O_WRONLY : O_WRONLY | O_CREAT | O_TRUNC);
    if (file < 0)
        return errno;
    bool written = folder_write_bytes (file, buf_bytes (&self->block), offset)
                   && (!self->part.whole || folder_sync_file (file, false));
    int error = written ? 0 : errno;
    close (file);
    if (!written)
        (void) folder_remove (directory, name);
    return error;
}

static void
s_write (void *arg)
{
    diverged_saver_t *self = arg;
    folder_t directory = { .path = self->path, .folder = -1, .lock = -1 };
    if (archive_rows (&self->manifest) || mkdir (self->path, 0700) == 0 || errno == EEXIST)
        directory.folder = open (self->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory.folder < 0) {
        self->error = errno;
        return;
    }
    self->error = s_write_block (self, &directory);
    if (!self->error && self->part.whole
        && !(folder_replace (&directory, "manifest", buf_bytes (&self->encoded_manifest))
             && sync_name (self->path)))
        self->error = errno;
    close (directory.folder);
    if (self->error && !archive_rows (&self->manifest)) // An empty directory would look like a backup
        (void) rmdir (self->path);
}

//  ------------------------------------------------------------------------------------------------
//  The actor

static void
s_raise_alarm (diverged_saver_t *self, const char *advice, uint64_t now)
{
    alarms_t *alarms = storage_alarms (self->storage);
    alarms_raise (alarms, FINDING_DIVERGED, 0, 0, bytes_str (advice), now);
    alarms_stand (alarms, FINDING_DIVERGED, true);
}

//  The backups themselves keep the alarm standing, so it survives a restart.
static void
s_scan (diverged_saver_t *self, uint64_t now)
{
    DIR *list = opendir (self->data_directory);
    bool found = false, unconfirmed = false;
    self->scan_at = now + S_SCAN_MS;
    if (!list)
        return;
    for (const struct dirent *entry; (entry = readdir (list));) {
        bool is_backup = strncmp (entry->d_name, S_PREFIX, strlen (S_PREFIX)) == 0;
        if (is_backup && strstr (entry->d_name, S_UNCONFIRMED))
            unconfirmed = true;
        else if (is_backup)
            found = true;
    }
    closedir (list);
    if (found && !self->alarmed)
        s_raise_alarm (self,
                       "they are saved in the backups " S_PREFIX "* in its data directory; load those into a "
                       "spare node with `zgrid restore`, copy what you need, and then move them away",
                       now);
    self->alarmed = found;
    alarms_t *alarms = storage_alarms (self->storage);
    if (unconfirmed && !self->hinted)
        alarms_raise (alarms, FINDING_UNCONFIRMED, 0, 0, bytes_str (""), now);
    self->hinted = unconfirmed;
    alarms_stand (alarms, FINDING_UNCONFIRMED, unconfirmed);
    if (!found)
        alarms_stand (alarms, FINDING_DIVERGED, false);
    if (!found && !unconfirmed)
        self->scan_at = UINT64_MAX;
}

static void
s_fail (diverged_saver_t *self, int error, uint64_t now)
{
    char advice[VIEW_MAP_MAX];
    snprintf (advice, sizeof advice, "it keeps trying to save them, so check its data directory: %s",
              strerror (error));
    s_raise_alarm (self, advice, now);
    self->alarmed = false;
    self->piece = 0;
    self->retry_at = now + S_RETRY_MS;
    if (error == ENOENT) // An operator has moved the backup away
        s_end_backup (self);
}

static void
s_begin_partition (diverged_saver_t *self, uint32_t partition, uint64_t wall)
{
    archive_manifest_t *manifest = &self->manifest;
    uint8_t head[JOURNAL_HEAD];
    bool unconfirmed = diverged_is_unconfirmed (self->storage, partition);
    if (unconfirmed != self->unconfirmed)
        s_end_backup (self);
    self->unconfirmed = unconfirmed;
    for (uint32_t at = 0; at < archive_rows (manifest); at++)
        if (archive_row (manifest, at).partition == partition)
            s_end_backup (self);
    if (manifest->head.folder == 0) {
        *manifest = diverged_manifest (self->storage, partition, wall);
        manifest->release = bytes_str (self->release);
        snprintf (self->path, sizeof self->path, "%s/" S_PREFIX "%" PRIu64 "-%" PRIu32 "%s",
                  self->data_directory, wall, partition, unconfirmed ? S_UNCONFIRMED : "");
    }
    archive_part_end (&self->part);
    archive_part_begin (&self->part, manifest->head.folder, partition);
    archive_part_head (&self->part, &manifest->head, head);
    buf_add (&self->block, head, sizeof head);
}

//  The partition's row stays in the buffer, but counts only once the files have been written.
static bool
s_encode_manifest (diverged_saver_t *self)
{
    archive_manifest_t *manifest = &self->manifest;
    const archive_part_t *part = &self->part;
    manifest->rows.failed = false;
    buf_add (&manifest->rows, &part->row, sizeof part->row);
    if (manifest->rows.failed)
        return false;
    manifest->epoch = part->epoch > manifest->epoch ? part->epoch : manifest->epoch;
    buf_reset (&self->encoded_manifest);
    archive_manifest_encode (manifest, &self->encoded_manifest);
    manifest->rows.size -= sizeof part->row;
    return !self->encoded_manifest.failed;
}

//  Returns false if memory runs out.
static bool
s_encode_block (diverged_saver_t *self, bytes_t records)
{
    uint8_t head[JOURNAL_BLOCK];
    bytes_t contents;
    if (records.size == 0)
        return true;
    archive_part_add (&self->part, records, head);
    buf_add (&self->block, head, sizeof head);
    buf_add (&self->block, records.data, records.size);
    for (archive_what_t what; (what = archive_part_read (&self->part, &records, &contents)) != ARCHIVE_END;)
        if (what == ARCHIVE_DAMAGED)
            return false;
    return !self->block.failed && (!self->part.whole || s_encode_manifest (self));
}

static void
s_save_piece (diverged_saver_t *self, uint32_t partition, timestamps_t moment)
{
    bytes_t records;
    archive_answer_t answer = diverged_read (self->storage, partition, self->piece, moment, &records);
    if (answer != ARCHIVE_READ) {
        s_fail (self, answer == ARCHIVE_NO_ROOM ? ENOMEM : EAGAIN, moment.now);
        return;
    }
    buf_reset (&self->block);
    if (self->piece++ == 0)
        s_begin_partition (self, partition, moment.wall);
    if (!s_encode_block (self, records) || !async_task_begin (&self->task, s_write, self))
        s_fail (self, ENOMEM, moment.now);
}

static void
s_on_written (diverged_saver_t *self, uint64_t now)
{
    if (self->error)
        s_fail (self, self->error, now);
    else if (self->part.whole) {
        self->manifest.rows.size += sizeof self->part.row;
        self->piece = 0;
        diverged_release (self->storage, self->part.row.partition);
        s_scan (self, now);
    }
}

uint64_t
diverged_saver_turn (diverged_saver_t *self, timestamps_t moment)
{
    if (self->task.running) {
        if (!async_task_end (&self->task))
            return S_POLL_MS;
        s_on_written (self, moment.now);
    }
    if (moment.now < self->retry_at)
        return self->retry_at - moment.now;
    uint32_t partition = self->piece ? self->part.row.partition : diverged_next (self->storage);
    if (partition != DIVERGED_NONE) {
        self->scan_at = 0;
        s_save_piece (self, partition, moment);
        return S_POLL_MS;
    }
    if (moment.now >= self->scan_at) {
        s_end_backup (self);
        s_scan (self, moment.now);
    }
    return self->scan_at == UINT64_MAX ? UINT64_MAX : self->scan_at - moment.now;
}
