//  keys_authority: see keys_authority.h.
//  SPDX-License-Identifier: MPL-2.0
#include "keys_authority.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/text/text.h"
#include "host/security/secret_file.h"
#include "keys_files.h"

//  It does not end in .key, because scripts pass *.key to `zgrid keys server update`.
#define S_NAME_FORMAT "ca-key-%s.pem"
#define S_NAME_ROOM (sizeof S_NAME_FORMAT + AUTHORITY_ID_SIZE)
#define S_KEY_FILE_MAX 16384 // Bytes

static bool
s_path_beside (char path[PATH_ROOM], const char *file, const char *name)
{
    if (!file || !*file)
        return false;
    const char *slash = strrchr (file, '/');
    return snprintf (path, PATH_ROOM, "%.*s%s", slash ? (int) (slash + 1 - file) : 0, file, name) < PATH_ROOM;
}

static bool
s_default_path (char path[PATH_ROOM], const char *name)
{
    char directory[PATH_ROOM];
    return context_path (directory, "/") && s_path_beside (path, directory, name);
}

//  Tells whether a file, which need not exist yet, is anywhere below the directory.
static bool
s_is_inside (const char *file, const char *directory)
{
    char parent[PATH_ROOM], inner[PATH_MAX], outer[PATH_MAX];
    if (!s_path_beside (parent, file, ".") || !realpath (parent, inner) || !realpath (directory, outer))
        return false;
    size_t size = strcmp (outer, "/") == 0 ? 0 : strlen (outer);
    return strncmp (inner, outer, size) == 0 && (inner[size] == '/' || inner[size] == 0);
}

//  The deployment guide copies all of /etc/zgrid, and not only the key directory. The credentials that the
//  package creates there are for one server only.
static bool
s_reaches_members (const char *file, const char *directory)
{
    bool is_standalone = bytes_has_prefix (bytes_str (directory), KEYS_CONFIG_DIR "/standalone");
    return s_is_inside (file, directory) || (!is_standalone && s_is_inside (file, KEYS_CONFIG_DIR));
}

bool
keys_authority_create (buf_t *why, const char *directory, const char *admin_key, authority_t *authority,
                       char path[PATH_ROOM])
{
    char name[S_NAME_ROOM];
    if (!authority_make (authority, why))
        return false;
    snprintf (name, sizeof name, S_NAME_FORMAT, authority->id);
    if ((s_path_beside (path, admin_key, name) && !s_reaches_members (path, directory))
        || (s_default_path (path, name) && context_make_folder () && !s_reaches_members (path, directory)))
        return secret_file_create (path, buf_bytes (&authority->key), why);
    return text_fail (why,
                      "cannot store the private key of the certificate authority, because it must not "
                      "be copied to the members; it is stored beside the admin's key file, so pass --key "
                      "with a file outside %s and " KEYS_CONFIG_DIR,
                      directory);
}

//  A dangling link counts, so that reading it reports the error.
static bool
s_exists (const char *path)
{
    struct stat about;
    return lstat (path, &about) == 0;
}

static bool
s_find_beside (char path[PATH_ROOM], const char *file, const char *name)
{
    return s_path_beside (path, file, name) && s_exists (path);
}

static bool
s_find_in_contexts (const tool_t *tool, char path[PATH_ROOM], const char *name)
{
    json_t *all = context_read (tool), *contexts = json_object_get (all, "contexts");
    bool found = false;
    for (void *at = json_object_iter (contexts); at && !found; at = json_object_iter_next (contexts, at))
        found = s_find_beside (path, json_string_value (json_object_get (json_object_iter_value (at), "key")),
                               name);
    json_decref (all);
    return found;
}

//  A script may give --key to `keys new` but not to `keys tls`, so the search goes beyond that option. It
//  cannot pick a wrong key, because the key must match the certificate.
static bool
s_find (const tool_t *tool, const char *directory, char path[PATH_ROOM], const char *name)
{
    char resolved[PATH_MAX];
    return s_find_beside (path, tool->key, name) || s_find_beside (path, getenv ("ZGRID_KEY"), name)
           || (s_default_path (path, name) && s_exists (path)) || s_find_beside (path, "./", name)
           || s_find_beside (path, realpath (directory, resolved), name)
           || s_find_in_contexts (tool, path, name);
}

bool
keys_authority_load (const tool_t *tool, buf_t *why, const char *directory, authority_t *authority,
                     char path[PATH_ROOM])
{
    char name[S_NAME_ROOM];
    snprintf (name, sizeof name, S_NAME_FORMAT, authority->id);
    if (!s_find (tool, directory, path, name)) {
        snprintf (path, PATH_ROOM, "%s", name);
        return true;
    }
    if (s_reaches_members (path, directory))
        return text_fail (why,
                          "%s is in a directory that is copied to the members, which would let them sign "
                          "certificates; move it to ~/.config/zgrid",
                          path);
    if (!secret_file_read (path, S_KEY_FILE_MAX, &authority->key, why))
        return false;
    return authority_can_sign (authority)
           || text_fail (why,
                         "%s: not the unencrypted private key of the certificate authority in %s/tls.crt; "
                         "restore the file from a backup",
                         path, directory);
}
