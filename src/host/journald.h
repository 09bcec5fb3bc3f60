//  journald: detects output that goes to systemd's journal, where a prefix sets the priority of each line.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNALD_H_INCLUDED
#define JOURNALD_H_INCLUDED

#include <stdbool.h>

#define JOURNALD_ERROR "<3>"
#define JOURNALD_WARNING "<4>"
#define JOURNALD_INFO "<6>"
#define JOURNALD_DEBUG "<7>"

//  Returns true if systemd has connected this descriptor to its journal.
bool
    journald_is_connected (int fd);

#endif
