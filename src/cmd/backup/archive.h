//  archive.h: the folder of a backup, for `backup` and `restore`: files, and what is wrong with them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_ARCHIVE_H_INCLUDED
#define ZGRID_ARCHIVE_H_INCLUDED

#include "data/backup_files/archive_file.h"
#include "cmd/zgrid/terminal/progress.h"
#include "cmd/zgrid/command_line/tool.h"

#define ARCHIVE_MANIFEST "manifest"
#define ARCHIVE_PATH 4096

//  Makes archive_now follow the cluster's time, by which the TTLs in a backup age. `cluster` is a fresh reply
//  to CLUSTER, or NULL.
void
    archive_follow_clock (json_t *cluster);
//  The Unix time in milliseconds.
uint64_t
    archive_now (void);

//  ----------------------------------------------------------------------------------------------
//  Writing. Functions return false after a failure, which is reported.

typedef struct {
    const tool_t *tool;
    char path[ARCHIVE_PATH]; // Of the folder
    char file[ARCHIVE_PATH]; // The one being written
    int folder, handle;      // -1: not open
    bool in_place;           // The directory already existed, and has its final name
} archive_out_t;

//  Prepares the directory to write to. A new directory gets its name when the backup is complete. An existing
//  empty one is used as it is, because it may be a mount point, a link or the working directory.
bool
    archive_out_begin (archive_out_t *self, const tool_t *tool, const char *folder);
//  Checks that the file system has room for this many bytes.
bool
    archive_out_has_room (const archive_out_t *self, uint64_t bytes);
//  Undoes archive_out_begin, provided that no file has been written.
void
    archive_out_cancel (const archive_out_t *self);
bool
    archive_out_create (archive_out_t *self, const char *name);
bool
    archive_out_write (archive_out_t *self, const void *data, size_t size);
//  Closes the file once it is on disk.
bool
    archive_out_close (archive_out_t *self);
//  Closes the file and starts to write it out. archive_out_sync must follow before the manifest is written.
bool
archive_out_close_unsynced (archive_out_t *self);
//  Waits until a closed file is on disk.
bool
archive_out_sync (archive_out_t *self, const char *name);
//  Makes it the backup of that name.
bool
    archive_out_publish (archive_out_t *self, const char *folder);
void
    archive_out_end (archive_out_t *self);

//  Each partition has two temporary files, from which its final file is merged.
typedef enum { SPOOL_SNAPSHOT, SPOOL_CHANGES } archive_spool_t;
bool
    archive_spool_append (const archive_out_t *self, uint32_t partition, archive_spool_t spool, bytes_t data);
//  Maps the file into memory. A file that does not exist is empty.
bool
    archive_spool_map (const archive_out_t *self, uint32_t partition, archive_spool_t spool, bytes_t *data);
void
    archive_spool_unmap (bytes_t *data);
//  Removes both files, if they exist.
bool
    archive_spool_remove (const archive_out_t *self, uint32_t partition);

//  Deletes a backup, complete or not. It fails without deleting anything if the directory holds other files,
//  or if a backup is being written to it. A dry run only makes these checks.
bool
    archive_delete (const tool_t *tool, const char *path, bool dry_run);

//  Warns if a backup is not one moment of the cluster: in the JSON summary, or on stderr if that is NULL.
void
    archive_warn_about_transactions (const archive_manifest_t *manifest, json_t *summary);

//  The name of a partition's file.
const char *
    archive_name (uint32_t partition, char name[32]);

//  ----------------------------------------------------------------------------------------------
//  Reading

//  Reads the manifest; file: its bytes. Clear both. False: it is none, and reported.
bool
    archive_open (const tool_t *tool, const char *folder, archive_manifest_t *manifest, buf_t *file);

//  True if `zgrid backup` has not finished this directory, so that a rerun would overwrite it.
bool
archive_is_unfinished (const char *folder);

//  Called with the contents of a file. False: stop.
typedef bool (archive_each_fn) (void *arg, const archive_part_t *part, archive_what_t what, bytes_t bytes);

//  Reads file number `at` of the manifest and checks everything in it. each may be NULL. False: it is
//  damaged, and reported; or `each` has stopped.
bool
    archive_read_file (const tool_t *tool, const char *folder, const archive_manifest_t *manifest,
                       uint32_t at, archive_each_fn *each, void *arg);

//  Checks all files, and passes their contents to `each` unless that is NULL.
bool
    archive_check (const tool_t *tool, const char *folder, const archive_manifest_t *manifest,
                   archive_each_fn *each, void *arg);

#endif
