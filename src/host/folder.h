//  folder: a folder of files that belongs to one process (doc/dev/formats.md): its lock and identity, and
//  access to its files. Errors are written as sentences for people. Calls that fail for a transient reason
//  are retried a few times, but a failed sync never is: the kernel may have dropped the data.
//  SPDX-License-Identifier: MPL-2.0
#ifndef FOLDER_H_INCLUDED
#define FOLDER_H_INCLUDED

#include <sys/uio.h>

#include "cluster/health/disk_watch.h"
#include "data/journal_files/journal_file.h"

#define FOLDER_IDENTITY "folder" // The file that identifies the directory

typedef struct {
    char *path;
    char *absolute;        // The path as it was resolved at the start
    int folder;            // Its descriptor
    int lock;              // Locked while this process uses it
    bool fresh;            // It had no identity yet
    bool copied;           // It is a copy, adopted, and has not been accepted
    journal_folder_t self; // Its identity
    _Atomic uint64_t *work; // The counters of disk_watch.h; NULL: the disk is not watched
    _Atomic uint64_t *tasks; // Progress counters of the helper threads, by disk_work_t; may be NULL
} folder_t;

//  Opens and locks the folder; creates it if it does not exist. adopts: accept that it is a copy. Changes
//  nothing else. False: see why.
bool
    folder_open (folder_t *self, const char *path, bool adopts, buf_t *why);

//  The same for a caller that only reads. It accepts a copy, and does not record its process ID.
bool
    folder_peek (folder_t *self, const char *path, buf_t *why);

//  Accepts a folder that is not open.
void
    folder_close (folder_t *self);

typedef struct {
    uint16_t version;
    uint64_t node, wall;
    bool judged; // Others know whether a copy is the newest one: it stays a copy until it is listed
} folder_use_t;

//  Notes on disk that this process uses it from now on.
bool
    folder_begin (folder_t *self, const folder_use_t *use, buf_t *why);

//  Makes releases that do not know this version refuse the directory. False: see errno.
bool
    folder_raise_version (folder_t *self, uint16_t version);

//  Takes note of the start that the cluster has listed. If it is this one, an adopted copy is the original
//  from now on. A start that had to take a higher number stores that number. False: see errno.
bool
    folder_note_listed (folder_t *self, uint64_t listed);

//  Appends a file's content to out. False: there is none (errno is ENOENT), or it cannot be read.
bool
    folder_read (const folder_t *self, const char *name, buf_t *out);

//  Replaces what is in `out` by a part of a file that was opened with folder_begin_reading: `most` bytes, or
//  less at the end. False: see errno.
bool
    folder_read_part (int file, uint64_t offset, size_t most, buf_t *out);
//  For files that are read from the beginning to the end. Returns a descriptor; -1: see errno.
int
    folder_begin_reading (const folder_t *self, const char *name);

//  False: see errno, which is ENOENT if there is no such file.
bool
    folder_size (const folder_t *self, const char *name, uint64_t *size);

//  True for a shortage of descriptors or memory, which says nothing about the disk.
bool
    folder_is_transient (int error);

//  Opens a file as openat does. Returns its descriptor; -1: see errno.
int
    folder_open_file (const folder_t *self, const char *name, int flags);

//  Writes all parts at an offset, and changes `parts`. False: see errno.
bool
    folder_write_at (int file, struct iovec *parts, size_t count, uint64_t offset);
bool
    folder_write_bytes (int file, bytes_t content, uint64_t offset);

//  Sets the size of a file, without a sync. False: see errno.
bool
    folder_truncate (int file, uint64_t size);

//  After a failed sync, Linux keeps pages readable that it will never write. This syncs a file and drops it
//  from the page cache, so that reads show what the disk has. False: see errno.
bool
    folder_uncache (const folder_t *self, const char *name);

//  Writes a small file in place, and syncs it; also its name, if it is new.
bool
    folder_write (const folder_t *self, const char *name, bytes_t content);

//  The same, but the file has the old content or the new one, whatever happens.
bool
    folder_replace (const folder_t *self, const char *name, bytes_t content);

//  Creates a file to be written, with so many bytes reserved. Returns its descriptor; -1: see errno.
int
    folder_create (const folder_t *self, const char *name, uint64_t bytes);

//  Makes sure that a file of this size exists and really occupies its space, which deleting it gives back.
//  Where space cannot be preallocated, this writes the whole file. False: see errno.
bool
folder_hold_space (const folder_t *self, const char *name, uint64_t bytes);

//  Gives a file another name; the list of files is not synced.
bool
    folder_rename (const folder_t *self, const char *name, const char *to);

//  Cuts off the rest of a file, and syncs it.
bool
    folder_cut (const folder_t *self, const char *name, uint64_t size);

//  True if the file is gone, or was not there. False: see errno.
bool
    folder_remove (const folder_t *self, const char *name);

//  Syncs a file: with data_only as fdatasync does, otherwise as fsync. False: see errno.
bool
    folder_sync_file (int file, bool data_only);

//  Writes a large range of a file to the disk in steps, before the file is synced. This lets the watch see
//  progress on a slow disk. False: see errno, and treat it as a failed sync.
bool
    folder_write_back (int file, uint64_t offset, uint64_t size);

//  The calling thread uses the disk between these two calls (disk_watch.h).
void
    folder_work_begin (const folder_t *self, disk_work_t kind);
void
    folder_work_end (void);

//  These bracket a wait for another thread, whose progress counts instead of the caller's.
void
    folder_work_pause (void);
void
    folder_work_resume (void);

//  True if the path no longer leads to this directory. Other errors prove nothing, and give false.
bool
    folder_is_gone (const folder_t *self);

//  The same for one of its files. file: a descriptor that the name must refer to, or -1.
bool
    folder_lacks (const folder_t *self, const char *name, int file);

//  Syncs the list of files.
bool
    folder_sync (const folder_t *self);

//  Calls `each` with the names of all files whose names begin like that, in no order. False: the list is
//  incomplete, see errno.
bool
    folder_list (const folder_t *self, const char *prefix, void (*each) (void *arg, const char *name),
                 void *arg);

//  "cannot WHAT PATH[/NAME]: REASON", from errno. Returns false.
bool
    folder_fail (const folder_t *self, const char *what, const char *name, buf_t *why);

#endif
