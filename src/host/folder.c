//  folder: see folder.h.
//  SPDX-License-Identifier: MPL-2.0
#include "folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "sync_name.h"
#include "base/text/text.h"
#include "cluster/view/start_number.h"

#define S_MACHINE_ID "/etc/machine-id"
#define S_MODE 0600
#define S_READ_MIN 65536
#define S_WRITE_BACK (4u << 20) // Bytes in one step of folder_write_back
#define S_FILL_PIECE 65536      // Bytes in one write of s_fill
#define S_STAT_BLOCK 512        // The unit of st_blocks
#define S_RETRIES 4
#define S_RETRY_NS 10000000

bool
folder_fail (const folder_t *self, const char *what, const char *name, buf_t *why)
{
    int error = errno;
    return text_fail (why, "cannot %s %s%s%s: %s", what, self->path, name ? "/" : "", name ? name : "",
                      strerror (error));
}

//  ------------------------------------------------------------------------------------------------
//  Retries

bool
folder_is_transient (int error)
{
    return error == EMFILE || error == ENFILE || error == ENOMEM || error == ENOBUFS || error == EAGAIN;
}

//  Decides after a failed call whether to repeat it, and pauses if so. A write is not repeated after an I/O
//  error, which may be the only report that earlier data was lost.
static bool
s_should_retry (unsigned *retries, bool writes)
{
    bool passing = folder_is_transient (errno) || (!writes && (errno == EIO || errno == ETIMEDOUT));
    if (errno == EINTR)
        return true;
    if (!passing || ++*retries > S_RETRIES)
        return false;
    nanosleep (&(struct timespec) { .tv_nsec = S_RETRY_NS }, NULL);
    return true;
}

//  Assigns the result of a system call, which is negative if the last attempt failed too.
#define S_CALL(result, call, writes)                                                                         \
    for (unsigned retries = 0;;) {                                                                           \
        (result) = (call);                                                                                   \
        if ((result) >= 0 || !s_should_retry (&retries, writes))                                             \
            break;                                                                                           \
    }
#define S_RETRY(result, call) S_CALL (result, call, false)
#define S_RETRY_WRITE(result, call) S_CALL (result, call, true)

//  Closes a file that was only read, or was synced, and keeps errno. Returns `result`.
static bool
s_close (int file, bool result)
{
    int error = errno;
    close (file);
    errno = error;
    return result;
}

static bool
s_stat (int directory, const char *name, struct stat *info)
{
    int result;
    S_RETRY (result, fstatat (directory, name, info, 0));
    return result == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Syncs and their progress

static _Thread_local _Atomic uint64_t *s_work; // The calling thread's counter; NULL: it is not watched

static void
s_count (uint64_t steps)
{
    if (s_work)
        *s_work += steps;
}

void
folder_work_begin (const folder_t *self, disk_work_t kind)
{
    s_work = self->work ? &self->work[kind] : NULL;
    s_count (1);
}

void
folder_work_end (void)
{
    s_count (1);
    s_work = NULL;
}

void
folder_work_pause (void)
{
    s_count (1);
}

void
folder_work_resume (void)
{
    s_count (1);
}

//  Drops the pages that a failed sync has left in the cache, so that no process takes them for durable.
static bool
s_sync_failed (int file)
{
    int error = errno;
    posix_fadvise (file, 0, 0, POSIX_FADV_DONTNEED);
    errno = error;
    return false;
}

bool
folder_sync_file (int file, bool data_only)
{
    int result;
    do
        result = data_only ? fdatasync (file) : fsync (file);
    while (result != 0 && errno == EINTR);
    s_count (2);
    return result == 0 || s_sync_failed (file);
}

bool
folder_write_back (int file, uint64_t offset, uint64_t size)
{
    const unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    for (; size > S_WRITE_BACK; size -= S_WRITE_BACK, offset += S_WRITE_BACK) {
        //  Linux reports a write error only once, so the sync that follows would not see it
        if (sync_file_range (file, (off_t) offset, S_WRITE_BACK, flags) != 0)
            return errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == EOPNOTSUPP
                   || errno == EINTR || s_sync_failed (file);
        s_count (2);
    }
    return true;
}

//  ------------------------------------------------------------------------------------------------
//  Files

//  True if a name does not exist, or refers to another file than the descriptor does.
static bool
s_is_gone (int directory, const char *name, int file)
{
    struct stat named, opened;
    if (fstatat (directory, name, &named, 0) != 0)
        return errno == ENOENT || errno == ENOTDIR;
    return file >= 0 && fstat (file, &opened) == 0
           && (named.st_dev != opened.st_dev || named.st_ino != opened.st_ino);
}

bool
folder_is_gone (const folder_t *self)
{
    return s_is_gone (AT_FDCWD, self->absolute, self->folder);
}

bool
folder_lacks (const folder_t *self, const char *name, int file)
{
    return s_is_gone (self->folder, name, file);
}

int
folder_open_file (const folder_t *self, const char *name, int flags)
{
    int file;
    S_RETRY (file, openat (self->folder, name, flags | O_CLOEXEC, S_MODE));
    return file;
}

bool
folder_write_at (int file, struct iovec *parts, size_t count, uint64_t offset)
{
    struct iovec *next = parts, *end = parts + count;
    while (next < end) {
        ssize_t size;
        S_RETRY_WRITE (size, pwritev (file, next, (int) (end - next), (off_t) offset));
        if (size == 0)
            errno = EIO;
        if (size <= 0)
            return false;
        s_count (2);
        offset += (uint64_t) size;
        for (; next < end && (size_t) size >= next->iov_len; next++)
            size -= (ssize_t) next->iov_len;
        if (next < end)
            *next = (struct iovec) { (uint8_t *) next->iov_base + size, next->iov_len - (size_t) size };
    }
    return true;
}

bool
folder_write_bytes (int file, bytes_t content, uint64_t offset)
{
    for (size_t at = 0; at < content.size;) {
        ssize_t size;
        S_RETRY_WRITE (size, pwrite (file, content.data + at, content.size - at, (off_t) (offset + at)));
        if (size == 0)
            errno = EIO;
        if (size <= 0)
            return false;
        at += (size_t) size;
    }
    return true;
}

bool
folder_truncate (int file, uint64_t size)
{
    int result;
    S_RETRY_WRITE (result, ftruncate (file, (off_t) size));
    return result == 0;
}

bool
folder_uncache (const folder_t *self, const char *name)
{
    int file = folder_open_file (self, name, O_RDONLY);
    if (file < 0)
        return false;
    bool synced = folder_sync_file (file, true); // Dirty pages cannot be dropped
    if (synced)
        errno = posix_fadvise (file, 0, 0, POSIX_FADV_DONTNEED);
    return s_close (file, synced && (errno == 0 || errno == ENOSYS));
}

static bool
s_write_file (int file, bytes_t content)
{
    return file >= 0
           && s_close (file, folder_write_bytes (file, content, 0) && folder_sync_file (file, false));
}

bool
folder_write (const folder_t *self, const char *name, bytes_t content)
{
    int file = folder_open_file (self, name, O_WRONLY);
    if (file >= 0 || errno != ENOENT)
        return s_write_file (file, content);
    if (s_write_file (folder_open_file (self, name, O_WRONLY | O_CREAT), content) && folder_sync (self))
        return true;
    int error = errno;
    (void) folder_remove (self, name); // The next attempt has to sync the name again
    errno = error;
    return false;
}

bool
folder_replace (const folder_t *self, const char *name, bytes_t content)
{
    char next[64];
    snprintf (next, sizeof next, "%s.new", name);
    return s_write_file (folder_open_file (self, next, O_WRONLY | O_CREAT | O_TRUNC), content)
           && folder_rename (self, next, name) && folder_sync (self);
}

bool
folder_read (const folder_t *self, const char *name, buf_t *out)
{
    struct stat info;
    int file = folder_open_file (self, name, O_RDONLY);
    if (file < 0)
        return false;
    size_t room = fstat (file, &info) == 0 ? (size_t) info.st_size + 1 : S_READ_MIN; // Only an estimate
    ssize_t size = 1;
    while (size > 0 && buf_reserve (out, room)) {
        S_RETRY (size, read (file, out->data + out->size, out->room - out->size));
        out->size += size > 0 ? (size_t) size : 0;
        room = out->room - out->size ? 1 : S_READ_MIN;
    }
    if (out->failed)
        errno = ENOMEM;
    return s_close (file, size == 0);
}

int
folder_begin_reading (const folder_t *self, const char *name)
{
    int file = folder_open_file (self, name, O_RDONLY);
    if (file >= 0)
        posix_fadvise (file, 0, 0, POSIX_FADV_SEQUENTIAL);
    return file;
}

bool
folder_read_part (int file, uint64_t offset, size_t most, buf_t *out)
{
    ssize_t size = 1;
    buf_reset (out);
    if (!buf_reserve (out, most)) {
        errno = ENOMEM;
        return false;
    }
    while (out->size < most && size > 0) {
        S_RETRY (size, pread (file, out->data + out->size, most - out->size, (off_t) (offset + out->size)));
        out->size += size > 0 ? (size_t) size : 0;
    }
    return size >= 0;
}

bool
folder_size (const folder_t *self, const char *name, uint64_t *size)
{
    struct stat info;
    if (!s_stat (self->folder, name, &info))
        return false;
    *size = (uint64_t) info.st_size;
    return true;
}

//  Where the file system cannot reserve space, the file has its size, and the disk may turn out full later.
int
folder_create (const folder_t *self, const char *name, uint64_t bytes)
{
    int file = folder_open_file (self, name, O_RDWR | O_CREAT | O_TRUNC), result;
    if (file < 0 || bytes == 0)
        return file;
    S_RETRY (result, fallocate (file, 0, 0, (off_t) bytes));
    if (result == 0 || ((errno == EOPNOTSUPP || errno == ENOSYS) && folder_truncate (file, bytes)))
        return file;
    int error = errno;
    close (file);
    (void) folder_remove (self, name); // If it stays, it has no content
    errno = error;
    return -1;
}

static bool
s_holds_space (const folder_t *self, const char *name, uint64_t bytes)
{
    struct stat info;
    return s_stat (self->folder, name, &info) && (uint64_t) info.st_size == bytes
           && (uint64_t) info.st_blocks * S_STAT_BLOCK >= bytes;
}

//  Writes random bytes, which a file system can neither compress nor deduplicate. The syncs reveal a lack of
//  space that NFS reports late, and they show the watchdog that a slow disk is making progress.
static bool
s_fill (int file, uint64_t bytes)
{
    uint8_t piece[S_FILL_PIECE];
    for (uint64_t at = 0, synced = 0; at < bytes;) {
        ssize_t size;
        S_RETRY (size, getrandom (piece, bytes - at < sizeof piece ? bytes - at : sizeof piece, 0));
        if (size < 0 || !folder_write_bytes (file, bytes_of (piece, (size_t) size), at))
            return false;
        at += (uint64_t) size;
        if (at < bytes && at - synced < S_WRITE_BACK)
            continue;
        if (!folder_sync_file (file, true))
            return false;
        synced = at;
    }
    return true;
}

bool
folder_hold_space (const folder_t *self, const char *name, uint64_t bytes)
{
    if (s_holds_space (self, name, bytes))
        return true;
    int file = folder_create (self, name, bytes);
    if (file < 0)
        return false;
    //  On ZFS, fallocate succeeds without allocating anything.
    if (s_close (file, s_holds_space (self, name, bytes) || s_fill (file, bytes)))
        return true;
    int error = errno;
    (void) folder_remove (self, name); // If it stays, the next call replaces it
    errno = error;
    return false;
}

bool
folder_rename (const folder_t *self, const char *name, const char *to)
{
    int result;
    S_RETRY (result, renameat (self->folder, name, self->folder, to));
    return result == 0;
}

bool
folder_cut (const folder_t *self, const char *name, uint64_t size)
{
    int file = folder_open_file (self, name, O_RDWR);
    return file >= 0 && s_close (file, folder_truncate (file, size) && folder_sync_file (file, false));
}

bool
folder_remove (const folder_t *self, const char *name)
{
    int result;
    S_RETRY (result, unlinkat (self->folder, name, 0));
    return result == 0 || errno == ENOENT;
}

bool
folder_sync (const folder_t *self)
{
    return folder_sync_file (self->folder, false);
}

bool
folder_list (const folder_t *self, const char *prefix, void (*each) (void *arg, const char *name), void *arg)
{
    int number = folder_open_file (self, ".", O_RDONLY | O_DIRECTORY);
    if (number < 0)
        return false;
    DIR *list = fdopendir (number);
    if (!list)
        return s_close (number, false);
    for (;;) {
        errno = 0; // Only errno tells an error from the end of the list
        const struct dirent *entry = readdir (list);
        if (!entry)
            break;
        if (strncmp (entry->d_name, prefix, strlen (prefix)) == 0)
            each (arg, entry->d_name);
    }
    int error = errno;
    closedir (list);
    errno = error;
    return error == 0;
}

//  ------------------------------------------------------------------------------------------------
//  Identity

//  Reads the id of this machine: zeros if it has none that this process may read. False: see errno.
static bool
s_machine (const folder_t *self, uint8_t id[JOURNAL_MACHINE])
{
    char text[2 * JOURNAL_MACHINE + 1] = "";
    buf_t file = BUF_INIT;
    bool known = folder_read (self, S_MACHINE_ID, &file) || errno == ENOENT || errno == EACCES
                 || errno == EPERM || errno == EISDIR;
    int error = errno;
    if (file.size)
        memcpy (text, file.data, file.size < sizeof text ? file.size : sizeof text - 1);
    buf_clear (&file);
    memset (id, 0, JOURNAL_MACHINE);
    for (int at = 0; at < JOURNAL_MACHINE; at++)
        if (sscanf (text + 2 * at, "%2hhx", &id[at]) != 1)
            break;
    errno = error;
    return known;
}

//  Finds what tells this directory from a copy of it. False: see why.
static bool
s_locate (const folder_t *self, journal_folder_t *place, buf_t *why)
{
    struct stat info;
    if (!s_machine (self, place->machine))
        return text_fail (why, "cannot read " S_MACHINE_ID ": %s", strerror (errno));
    if (!s_stat (self->folder, FOLDER_IDENTITY, &info))
        return folder_fail (self, "read", FOLDER_IDENTITY, why);
    place->inode = (uint64_t) info.st_ino;
    return true;
}

//  The lock file names the process that holds the lock.
static bool
s_lock (folder_t *self, buf_t *why)
{
    char text[24] = "";
    self->lock = folder_open_file (self, "lock", O_RDWR | O_CREAT);
    if (self->lock < 0)
        return folder_fail (self, "write to", NULL, why);
    if (flock (self->lock, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK)
            return folder_fail (self, "lock", NULL, why);
        ssize_t size = pread (self->lock, text, sizeof text - 1, 0);
        if (size <= 0)
            return text_fail (why, "%s is in use by another process", self->path);
        return text_fail (why, "%s is in use by process %ld", self->path, strtol (text, NULL, 10));
    }
    return true;
}

static bool
s_record_process (folder_t *self, buf_t *why)
{
    char text[24];
    int size = snprintf (text, sizeof text, "%ld\n", (long) getpid ());
    if (folder_truncate (self->lock, 0) && folder_write_bytes (self->lock, bytes_of (text, (size_t) size), 0))
        return true;
    //  The process ID only improves an error message, so a full disk must not prevent the start.
    return errno == ENOSPC || errno == EDQUOT || folder_fail (self, "write to", NULL, why);
}

static void
s_see_log (void *arg, const char *name)
{
    (void) name;
    *(bool *) arg = true;
}

static bool
s_identify (folder_t *self, bool adopts, buf_t *why)
{
    buf_t file = BUF_INIT;
    journal_folder_t here;
    bool read = folder_read (self, FOLDER_IDENTITY, &file), used = false;
    if (!read && errno != ENOENT) {
        buf_clear (&file);
        return folder_fail (self, "read", FOLDER_IDENTITY, why);
    }
    journal_state_t state = journal_folder_decode (&self->self, buf_bytes (&file));
    self->fresh = file.size == 0; // Also if a process ended before it was written
    buf_clear (&file);
    if (!folder_list (self, "log-", s_see_log, &used))
        return folder_fail (self, "list", NULL, why);
    if (self->fresh)
        return !used
               || text_fail (
                   why, "%s/" FOLDER_IDENTITY " is missing or empty; restore the data directory from a copy",
                   self->path);
    if (state == JOURNAL_LATER)
        return text_fail (why, "%s was written by a later release (format %u; this one reads up to %u)",
                          self->path, self->self.head.version, JOURNAL_VERSION);
    if (state != JOURNAL_SOUND)
        return text_fail (why, "%s/" FOLDER_IDENTITY " is %s", self->path,
                          state == JOURNAL_FOREIGN ? "not a zgrid file" : "damaged");
    if (!s_locate (self, &here, why))
        return false;
    self->copied = self->self.inode != here.inode
                   || memcmp (self->self.machine, here.machine, sizeof here.machine) != 0;
    return !self->copied || adopts
           || text_fail (
               why,
               "%s was copied. If the original will never be used again, start once with --adopt to take "
               "its place. If the original is a cluster member, --new-member adds this node to that same "
               "cluster, whatever cluster.seeds says, and it will serve that cluster's live data. For a "
               "separate copy, such as a test cluster, use an empty directory and `zgrid restore`",
               self->path);
}

static bool
s_open (folder_t *self, const char *path, buf_t *why)
{
    *self = (folder_t) { .path = strdup (path), .folder = -1, .lock = -1 };
    if (!self->path)
        return text_fail (why, "out of memory");
    int made;
    S_RETRY (made, mkdir (path, 0700));
    if (made != 0 && errno != EEXIST)
        return folder_fail (self, "create", NULL, why);
    S_RETRY (self->folder, open (path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    self->absolute = self->folder < 0 ? NULL : realpath (path, NULL);
    if (!self->absolute)
        return folder_fail (self, "open", NULL, why);
    return s_lock (self, why);
}

bool
folder_open (folder_t *self, const char *path, bool adopts, buf_t *why)
{
    return s_open (self, path, why) && s_record_process (self, why) && s_identify (self, adopts, why);
}

bool
folder_peek (folder_t *self, const char *path, buf_t *why)
{
    return s_open (self, path, why) && s_identify (self, true, why);
}

void
folder_close (folder_t *self)
{
    if (!self->path)
        return;
    if (self->lock >= 0)
        close (self->lock);
    if (self->folder >= 0)
        close (self->folder);
    free (self->path);
    free (self->absolute);
    self->path = self->absolute = NULL;
}

//  The inode is known only once the file exists.
static bool
s_write_identity (folder_t *self, buf_t *why)
{
    uint8_t file[JOURNAL_FOLDER_SIZE];
    journal_folder_t *own = &self->self;
    if (!self->copied && !s_locate (self, own, why))
        return false;
    journal_folder_encode (own, file);
    return (folder_write (self, FOLDER_IDENTITY, bytes_of (file, sizeof file)) && folder_sync (self))
           || folder_fail (self, "write", FOLDER_IDENTITY, why);
}

bool
folder_begin (folder_t *self, const folder_use_t *use, buf_t *why)
{
    journal_folder_t *own = &self->self;
    if (self->fresh) {
        *own = (journal_folder_t) { .head = { .kind = JOURNAL_FOLDER } };
        while (own->head.folder == 0)
            if (getrandom (&own->head.folder, sizeof own->head.folder, 0) != sizeof own->head.folder)
                return text_fail (why, "cannot get random bytes from the system");
    }
    self->copied = self->copied && use->judged;
    own->head.version = own->head.version > use->version ? own->head.version : use->version;
    own->head.node = use->node;
    own->head.wall = use->wall;
    own->head.number = own->starts = start_number_next (own->starts, self->copied,
                                                        use->judged ? use->wall : 0);
    if (self->fresh && !sync_name (self->absolute))
        return folder_fail (self, "sync the parent directory of", NULL, why);
    if (self->fresh && !folder_write (self, FOLDER_IDENTITY, bytes_of (NULL, 0)))
        return folder_fail (self, "write", FOLDER_IDENTITY, why);
    if (!s_write_identity (self, why))
        return false;
    self->fresh = false;
    return true;
}

bool
folder_raise_version (folder_t *self, uint16_t version)
{
    uint16_t before = self->self.head.version;
    if (before >= version)
        return true;
    buf_t why = BUF_INIT;
    self->self.head.version = version;
    bool written = s_write_identity (self, &why);
    int error = errno;
    self->self.head.version = written ? version : before;
    buf_clear (&why);
    errno = error;
    return written;
}

bool
folder_note_listed (folder_t *self, uint64_t listed)
{
    uint64_t starts = self->self.starts;
    bool copied = self->copied;
    if (!start_number_is_confirmed (starts, copied, listed))
        return true;
    buf_t why = BUF_INIT;
    self->copied = false;
    self->self.head.number = self->self.starts = listed;
    bool written = s_write_identity (self, &why);
    buf_clear (&why);
    if (!written) {
        self->copied = copied;
        self->self.head.number = self->self.starts = starts;
    }
    return written;
}
