//  journald: see journald.h.
//  SPDX-License-Identifier: MPL-2.0
#include "journald.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

//  A child process inherits the variable even if its output is redirected, so its presence proves nothing.
bool
journald_is_connected (int fd)
{
    const char *journal = getenv ("JOURNAL_STREAM");
    struct stat file;
    char identity[48];
    if (!journal || fstat (fd, &file) != 0)
        return false;
    snprintf (identity, sizeof identity, "%" PRIuMAX ":%" PRIuMAX, (uintmax_t) file.st_dev,
              (uintmax_t) file.st_ino);
    return strcmp (journal, identity) == 0;
}
