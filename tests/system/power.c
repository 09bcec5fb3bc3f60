//  power: loaded into zgridd (LD_PRELOAD) by tests of storage.path. It records what is written to files and
//  what each sync covers, so that a test can take away the rest, as a power failure does; and lets the disk
//  fail.
//
//  POWER_LOG names the record. Lines: "w OFFSET SIZE FILE" before something is written, "b NUMBER FILE" when
//  a sync begins, "s NUMBER FILE" when it has ended. POWER_FAULT names a file with the state of the disk:
//  "full", "broken", "slow" (100 ms for a sync), "crawling" (400 ms), "throttled" (2.5 s) or "hung"; or
//  "room BYTES" for its size, of which the files in the directory use a part. With "sparse" or
//  "no fallocate", fallocate only sets the size, as on ZFS, or is not supported.
//  SPDX-License-Identifier: MPL-2.0
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

static atomic_ulong s_number;

static int
s_record (void)
{
    static atomic_int s_file = -1;
    const char *name = getenv ("POWER_LOG");
    if (s_file < 0 && name)
        s_file = open (name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    return s_file;
}

static const char *
s_name (int file, char name[4096])
{
    char link[64];
    snprintf (link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t size = readlink (link, name, 4095);
    name[size > 0 ? size : 0] = 0;
    return name;
}

static void
s_note (char what, unsigned long first, unsigned long second, int file)
{
    char line[4200], name[4096];
    int size = what == 'w'
                   ? snprintf (line, sizeof line, "w %lu %lu %s\n", first, second, s_name (file, name))
                   : snprintf (line, sizeof line, "%c %lu %s\n", what, first, s_name (file, name));
    if (s_record () >= 0 && write (s_record (), line, (size_t) size) != size)
        abort ();
}

static const char *
s_fault (char text[32])
{
    const char *name = getenv ("POWER_FAULT");
    int file = name ? open (name, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t size = file < 0 ? 0 : read (file, text, 31);
    if (file >= 0)
        close (file);
    text[size > 0 ? size : 0] = 0;
    return text;
}

static int
s_is (const char *fault)
{
    char text[32];
    return strcmp (s_fault (text), fault) == 0;
}

//  The size of the disk; 0: that of the real one.
static off_t
s_room (void)
{
    char text[32];
    return strncmp (s_fault (text), "room ", 5) == 0 ? atol (text + 5) : 0;
}

static off_t
s_used (const char *folder)
{
    off_t used = 0;
    struct stat info;
    DIR *list = opendir (folder);
    for (const struct dirent *entry; list && (entry = readdir (list));)
        if (fstatat (dirfd (list), entry->d_name, &info, 0) == 0 && S_ISREG (info.st_mode))
            used += info.st_size;
    if (list)
        closedir (list);
    return used;
}

//  True, with errno, if the file cannot get that size.
static int
s_lacks_room (int file, off_t size)
{
    char name[4096];
    struct stat info;
    off_t room = fstat (file, &info) == 0 && size > info.st_size ? s_room () : 0;
    char *slash = room ? strrchr (s_name (file, name), '/') : NULL;
    if (!slash)
        return 0;
    *slash = 0;
    if (s_used (name) + size - info.st_size <= room)
        return 0;
    errno = ENOSPC;
    return 1;
}

//  Of a folder.
int
fstatvfs (int file, struct statvfs *disk)
{
    int (*real) (int, struct statvfs *) = dlsym (RTLD_NEXT, "fstatvfs");
    char name[4096];
    int result = real (file, disk);
    off_t room = s_room (), used = room ? s_used (s_name (file, name)) : 0;
    if (result == 0 && room) {
        disk->f_frsize = 4096;
        disk->f_blocks = (fsblkcnt_t) room / 4096;
        disk->f_bavail = disk->f_bfree = used < room ? (fsblkcnt_t) (room - used) / 4096 : 0;
    }
    return result;
}

ssize_t
pwritev (int file, const struct iovec *parts, int count, off_t offset)
{
    ssize_t (*real) (int, const struct iovec *, int, off_t) = dlsym (RTLD_NEXT, "pwritev");
    size_t size = 0;
    for (int at = 0; at < count; at++)
        size += parts[at].iov_len;
    if (s_lacks_room (file, offset + (off_t) size))
        return -1;
    s_note ('w', (unsigned long) offset, size, file);
    return real (file, parts, count, offset);
}

ssize_t
pwrite (int file, const void *data, size_t size, off_t offset)
{
    struct iovec part = { (void *) (uintptr_t) data, size };
    return pwritev (file, &part, 1, offset);
}

int
fallocate (int file, int mode, off_t offset, off_t size)
{
    int (*real) (int, int, off_t, off_t) = dlsym (RTLD_NEXT, "fallocate");
    if (s_is ("full") || s_lacks_room (file, offset + size)) {
        errno = ENOSPC;
        return -1;
    }
    if (s_is ("no fallocate")) {
        errno = EOPNOTSUPP;
        return -1;
    }
    return s_is ("sparse") ? ftruncate (file, offset + size) : real (file, mode, offset, size);
}

static int
s_sync (int file, const char *name)
{
    int (*real) (int) = dlsym (RTLD_NEXT, name);
    unsigned long number = atomic_fetch_add (&s_number, 1);
    if (s_is ("broken")) {
        errno = EIO;
        return -1;
    }
    while (s_is ("hung"))
        poll (NULL, 0, 50);
    if (s_is ("throttled"))
        poll (NULL, 0, 2500);
    if (s_is ("crawling"))
        poll (NULL, 0, 400);
    if (s_is ("slow"))
        poll (NULL, 0, 100);
    s_note ('b', number, 0, file);
    int result = real (file);
    if (result == 0)
        s_note ('s', number, 0, file);
    return result;
}

int
fsync (int file)
{
    return s_sync (file, "fsync");
}

int
fdatasync (int file)
{
    return s_sync (file, "fdatasync");
}
