//  node_joined: remembers outside the data directory that this node has served, so that it can tell a missing
//  disk from a first start (cluster.joined_file).
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "host/sync_name.h"
#include "node_impl.h"

bool
node_has_lost_data (const zgrid_node_t *self)
{
    const char *file = node_text (self, SETTING_cluster_joined_file);
    //  A file that cannot be checked may exist.
    return *file && node_has_disk (self) && !self->disk.view && (access (file, F_OK) == 0 || errno != ENOENT);
}

//  The file is empty, so that it can be created on a full disk.
static bool
s_create (const char *file)
{
    int descriptor = sync_name_make_parents (file) ? open (file, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (descriptor < 0)
        return false;
    bool is_synced = fsync (descriptor) == 0;
    int error = errno;
    close (descriptor);
    errno = error;
    return is_synced && sync_name (file);
}

void
node_note_joined (const zgrid_node_t *self)
{
    const char *file = node_text (self, SETTING_cluster_joined_file);
    if (*file && node_has_disk (self) && access (file, F_OK) != 0 && !s_create (file))
        log_line (self->log, LEVEL_ERROR, "cannot create cluster.joined_file", "path", file, "reason",
                  strerror (errno), "hint", "make its directory writable, and restart this node", NULL);
}
