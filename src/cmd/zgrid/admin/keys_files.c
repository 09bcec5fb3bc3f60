//  keys_files: see keys_files.h.
//  SPDX-License-Identifier: MPL-2.0
#include "keys_files.h"

#include <errno.h>
#include <grp.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/text.h"
#include "host/security/secret_file.h"

#define S_GROUP "zgrid"

bool
keys_path (buf_t *why, char path[PATH_ROOM], const char *directory, const char *name, const char *ending)
{
    if (snprintf (path, PATH_ROOM, "%s/%s%s", directory, name, ending) < PATH_ROOM)
        return true;
    return text_fail (why, "%s: the path is too long", directory);
}

bool
keys_create_shared (buf_t *why, const char *path, bytes_t text)
{
    if (!secret_file_create (path, text, why))
        return false;
    const struct group *group = geteuid () == 0 ? getgrnam (S_GROUP) : NULL;
    if (!group || (chown (path, 0, group->gr_gid) == 0 && chmod (path, 0640) == 0))
        return true;
    return text_fail (why, "%s: %s", path, strerror (errno));
}

bool
keys_keep_copy (const tool_t *self, buf_t *why, const char *path)
{
    buf_t copy = BUF_INIT;
    bool good = access (path, F_OK) != 0 || secret_file_keep_copy (path, &copy, why);
    if (good && copy.size)
        tool_warn (self, "the previous %s is kept as %s; delete that copy when you no longer need it", path,
                   (const char *) copy.data);
    buf_clear (&copy);
    return good;
}
