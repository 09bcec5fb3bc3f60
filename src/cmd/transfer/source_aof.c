//  source_aof: see source_aof.h.
//  SPDX-License-Identifier: MPL-2.0
#include "source_aof.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/text.h"

static constexpr size_t S_MANIFEST_MAX = 1 << 20;
static constexpr size_t S_HEADER_BYTES = 512; // Enough for the auxiliary fields that start an RDB file

static bool
s_ends_with (const char *text, const char *suffix)
{
    size_t size = strlen (text), suffix_size = strlen (suffix);
    return size >= suffix_size && strcmp (text + size - suffix_size, suffix) == 0;
}

//  Returns false and sets errno if the file cannot be read.
static bool
s_read_start (const char *path, size_t limit, buf_t *out)
{
    int file = open (path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size = file >= 0 && buf_reserve (out, limit) ? pread (file, out->data, limit, 0) : -1;
    int failure = errno;
    out->size = size > 0 ? (size_t) size : 0;
    if (file >= 0)
        close (file);
    errno = failure;
    return size >= 0;
}

//  Returns the bytes that follow the start of an auxiliary field, or nothing if the header lacks it.
static bytes_t
s_after_field (bytes_t header, const char *field)
{
    while (header.size && !bytes_strip_prefix (&header, field))
        header = bytes_after (header, 1);
    return header;
}

//  A base says what it is in its header, so it is recognized even after it has been renamed.
static bool
s_is_marked_as_base (const char *path)
{
    buf_t header = BUF_INIT;
    (void) s_read_start (path, S_HEADER_BYTES, &header);
    bool is_base = s_after_field (buf_bytes (&header), "\372\010aof-base\300\001").size > 0;
    buf_clear (&header);
    return is_base;
}

typedef struct {
    const char *path;
    bytes_t directory; // With its final slash; empty for the working directory
    bytes_t part;      // The name of the part that was given, which the manifest must list; or empty
    buf_t *parts;
    copy_error_t *error;
} s_search_t;

//  Removes the next word from a line. A name with spaces is quoted.
static bytes_t
s_next_word (bytes_t *line)
{
    bool is_quoted = bytes_strip_prefix (line, "\"");
    bytes_t word = bytes_cut (line, is_quoted ? '"' : ' ');
    *line = text_trim (*line);
    return word;
}

//  A line is "file NAME seq NUMBER type b|i|h", with the pairs in any order. The last type marks obsolete
//  files. Returns false if a line is malformed.
static bool
s_add_parts (const s_search_t *self, bytes_t manifest, const char *wanted_type, bool *has_part)
{
    while (manifest.size) {
        bytes_t line = text_trim (bytes_cut (&manifest, '\n')), name = bytes_str (""), type = name;
        if (line.size == 0 || line.data[0] == '#')
            continue;
        while (line.size) {
            bytes_t key = s_next_word (&line), value = s_next_word (&line);
            name = bytes_is (key, "file") ? value : name;
            type = bytes_is (key, "type") ? value : type;
        }
        if (name.size == 0 || memchr (name.data, '/', name.size) || memchr (name.data, 0, name.size)
            || !(bytes_is (type, "b") || bytes_is (type, "i") || bytes_is (type, "h")))
            return false;
        if (!bytes_is (type, wanted_type))
            continue;
        *has_part |= bytes_equal (name, self->part);
        buf_add (self->parts, self->directory.data, self->directory.size);
        buf_add (self->parts, name.data, name.size);
        buf_add (self->parts, "", 1);
    }
    return true;
}

static DIR *
s_open_directory (const s_search_t *self)
{
    buf_t path = BUF_INIT;
    text_printf (&path, "%.*s.%c", (int) self->directory.size, (const char *) self->directory.data, 0);
    DIR *directory = path.failed ? nullptr : opendir ((const char *) path.data);
    buf_clear (&path);
    return directory;
}

//  Redis keeps obsolete increments for a while, but an increment after the last listed one means that the
//  manifest is older than the other files. A crash can leave an empty one.
static bool
s_check_no_later_increment (const s_search_t *self, const char *manifest)
{
    const char *slash = strrchr (manifest, '/'), *name = slash ? slash + 1 : manifest;
    const char *end = (const char *) self->parts->data + self->parts->size - 1, *last = end;
    while (last > (const char *) self->parts->data && last[-1] && last[-1] != '/')
        last--;
    size_t stem = strlen (name) - strlen ("manifest");
    DIR *directory = s_open_directory (self);
    bool good = true;
    for (const struct dirent *entry; good && directory && (entry = readdir (directory));) {
        const char *file = entry->d_name;
        struct stat status;
        if (strncmp (file, name, stem) == 0 && s_ends_with (file, ".incr.aof")
            && (!s_ends_with (last, ".incr.aof") || strverscmp (file, last) > 0)
            && fstatat (dirfd (directory), file, &status, 0) == 0 && status.st_size > 0)
            good = copy_fail (self->error, ZGRID_MALFORMED,
                              "%.700s does not list %s, so writes would be missing; copy the directory again",
                              manifest, file);
    }
    if (directory)
        closedir (directory);
    return good;
}

//  Adds nothing if the manifest does not list the given part.
static bool
s_read_manifest (const s_search_t *self, const char *path)
{
    buf_t text = BUF_INIT;
    size_t before = self->parts->size;
    bool has_part = self->part.size == 0;
    bool good = s_read_start (path, S_MANIFEST_MAX, &text)
                || copy_fail (self->error, ZGRID_MALFORMED, "cannot read %.1000s: %s", path,
                              strerror (errno));
    if (good
        && (text.size == S_MANIFEST_MAX || !s_add_parts (self, buf_bytes (&text), "b", &has_part)
            || !s_add_parts (self, buf_bytes (&text), "i", &has_part) || self->parts->size == before))
        good = copy_fail (self->error, ZGRID_MALFORMED,
                          "%.1000s is not a valid manifest of an append-only file; copy the directory again",
                          path);
    if (!has_part)
        self->parts->size = before;
    buf_clear (&text);
    return good && (!has_part || self->parts->failed || s_check_no_later_increment (self, path));
}

static bool
s_search_directory (const s_search_t *self)
{
    buf_t path = BUF_INIT;
    unsigned found = 0;
    DIR *directory = s_open_directory (self);
    bool good = directory
                || copy_fail (self->error, ZGRID_MALFORMED, "cannot look for the manifest of %.1000s: %s",
                              self->path, strerror (errno));
    for (const struct dirent *entry; good && directory && (entry = readdir (directory));) {
        if (!s_ends_with (entry->d_name, ".manifest")
            || strncmp (entry->d_name, "temp-", strlen ("temp-")) == 0)
            continue;
        size_t before = self->parts->size;
        buf_reset (&path);
        buf_add (&path, self->directory.data, self->directory.size);
        buf_add (&path, entry->d_name, strlen (entry->d_name) + 1);
        good = path.failed ? copy_out_of_memory (self->error)
                           : s_read_manifest (self, (const char *) path.data);
        found += self->parts->size > before;
    }
    if (directory)
        closedir (directory);
    buf_clear (&path);
    return good
           && (found < 2
               || copy_fail (self->error, ZGRID_MALFORMED,
                             "there are several manifests for %.1000s; give the path of the one to import",
                             self->path));
}

static bool
s_find_in_directory (s_search_t *self)
{
    buf_t prefix = BUF_INIT;
    text_printf (&prefix, "%s/", self->path);
    self->directory = buf_bytes (&prefix);
    self->part = bytes_str ("");
    bool good = prefix.failed ? copy_out_of_memory (self->error) : s_search_directory (self);
    buf_clear (&prefix);
    return good
           && (self->parts->size
               || copy_fail (
                   self->error, ZGRID_MALFORMED,
                   "%.1000s is a directory without the manifest of an append-only file; give the path of "
                   "an RDB file, or of a directory such as appendonlydir",
                   self->path));
}

static bool
s_find_siblings (const s_search_t *self)
{
    const char *path = self->path;
    bool is_part = s_ends_with (path, ".base.rdb") || s_ends_with (path, ".base.aof")
                   || s_ends_with (path, ".incr.aof");
    bool is_aof = s_ends_with (path, ".aof");
    //  A file from before Redis 7 keeps its name when it becomes a base, so any .aof may have a manifest.
    if (!is_part && !is_aof && !s_is_marked_as_base (path))
        return true;
    if (!s_search_directory (self))
        return false;
    if (self->parts->size == 0 && is_aof && !is_part)
        buf_add (self->parts, path, strlen (path) + 1);
    return self->parts->size
           || copy_fail (
               self->error, ZGRID_MALFORMED,
               "%.1000s is only one part of an append-only file, and no manifest beside it lists it, so "
               "writes would be missing; import the whole directory, such as appendonlydir",
               path);
}

bool
source_aof_find_parts (const char *path, buf_t *parts, copy_error_t *error)
{
    const char *slash = strrchr (path, '/'), *name = slash ? slash + 1 : path;
    s_search_t self = { path, bytes_of (path, (size_t) (name - path)), bytes_str (name), parts, error };
    struct stat status;
    bool good;
    if (stat (path, &status) == 0 && S_ISDIR (status.st_mode))
        good = s_find_in_directory (&self);
    else if (s_ends_with (path, ".manifest")) {
        self.part = bytes_str ("");
        good = s_read_manifest (&self, path);
    } else
        good = s_find_siblings (&self);
    return good && (!parts->failed || copy_out_of_memory (error));
}

//  ------------------------------------------------------------------------------------------------
//  An append-only file beside an RDB file

//  The header says when the snapshot began. The file's own time is later, and changes when it is copied.
//  Returns 0 if the time is unknown, so that every append-only file counts as newer.
static time_t
s_snapshot_time (const char *path)
{
    buf_t header = BUF_INIT;
    (void) s_read_start (path, S_HEADER_BYTES, &header);
    bytes_t rest = s_after_field (buf_bytes (&header), "\372\005ctime\302");
    uint32_t seconds = 0;
    for (size_t at = 0; rest.size >= sizeof seconds && at < sizeof seconds; at++)
        seconds |= (uint32_t) rest.data[at] << 8 * at;
    buf_clear (&header);
    return seconds;
}

//  The snapshot's time has whole seconds, so a write in the same second may have come after it.
static bool
s_was_written_since (DIR *directory, const char *name, time_t since)
{
    struct stat status;
    return fstatat (dirfd (directory), name, &status, 0) == 0 && S_ISREG (status.st_mode)
           && status.st_size > 0 && status.st_mtime >= since;
}

//  The directory's name is a setting of Redis, so any directory with a manifest counts.
static bool
s_has_parts_since (DIR *parent, const char *name, time_t since)
{
    int file = openat (dirfd (parent), name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = file >= 0 ? fdopendir (file) : nullptr;
    bool has_manifest = strcmp (name, "appendonlydir") == 0, is_newer = !directory && errno == EACCES;
    for (const struct dirent *entry; directory && (entry = readdir (directory));) {
        const char *part = entry->d_name;
        has_manifest |= s_ends_with (part, ".manifest");
        is_newer |= (s_ends_with (part, ".aof") || s_ends_with (part, ".base.rdb"))
                    && s_was_written_since (directory, part, since);
    }
    if (directory)
        closedir (directory);
    else if (file >= 0)
        close (file);
    return has_manifest && is_newer;
}

bool
source_aof_check_none_newer (const char *rdb_path, copy_error_t *error)
{
    char *path = realpath (rdb_path, nullptr);
    if (!path)
        return copy_fail (error, ZGRID_MALFORMED, "cannot read %.1000s: %s", rdb_path, strerror (errno));
    time_t since = s_snapshot_time (path);
    strrchr (path, '/')[1] = 0;
    DIR *directory = opendir (path);
    bool good = true;
    for (const struct dirent *entry; good && directory && (entry = readdir (directory));) {
        const char *name = entry->d_name;
        if (*name != '.'
            && ((s_ends_with (name, ".aof") && s_was_written_since (directory, name, since))
                || s_has_parts_since (directory, name, since)))
            good = copy_fail (error, ZGRID_MALFORMED,
                              "the append-only file %.400s%.255s may have writes that %.400s lacks; import "
                              "that instead, or copy the RDB file to an empty directory if you want its data",
                              path, name, rdb_path);
    }
    if (directory)
        closedir (directory);
    free (path);
    return good;
}
