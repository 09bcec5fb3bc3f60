//  journal_newest: see journal_newest.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journal_newest.h"

#include <fcntl.h>
#include <unistd.h>

#define S_NAME "newest"

void
journal_newest_write (const folder_t *folder, uint64_t position)
{
    const uint64_t words[2] = { position, position ^ folder->self.head.folder };
    int file = folder_open_file (folder, S_NAME, O_WRONLY | O_CREAT);
    if (file < 0)
        return;
    (void) folder_write_bytes (file, bytes_of (words, sizeof words), 0);
    close (file);
}

uint64_t
journal_newest_read (const folder_t *folder)
{
    uint64_t words[2] = { 0, 0 };
    buf_t file = BUF_INIT;
    if (folder_read (folder, S_NAME, &file) && file.size == sizeof words)
        memcpy (words, file.data, sizeof words);
    buf_clear (&file);
    return (words[0] ^ words[1]) == folder->self.head.folder ? words[0] : 0;
}

bool
journal_newest_forget (const folder_t *folder)
{
    return folder_remove (folder, S_NAME) && folder_sync (folder);
}
