//  journal_newest: the file `newest`, which records the position of the newest log segment. Without it, a log
//  that has lost its last segment would look complete.
//  SPDX-License-Identifier: MPL-2.0
#ifndef JOURNAL_NEWEST_H_INCLUDED
#define JOURNAL_NEWEST_H_INCLUDED

#include "host/folder.h"

//  Call once the segment and its name are durable. The file is not synced and errors are ignored, because an
//  older position never raises a false alarm.
void
    journal_newest_write (const folder_t *folder, uint64_t position);

//  Returns 0 if the file is missing or torn.
uint64_t
    journal_newest_read (const folder_t *folder);

//  Removes the file durably, after an operator has accepted the loss. Returns false with errno set.
bool
    journal_newest_forget (const folder_t *folder);

#endif
