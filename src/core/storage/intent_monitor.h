//  intent_monitor: a primary looks at its own intents, and reports the abandoned ones to a resolver until
//  they are gone (replication 13). It needs no event and no other partition to find them. Its backups report
//  those that remain. The primary also raises the alarm for keys that stay locked.
//  SPDX-License-Identifier: MPL-2.0
#ifndef INTENT_MONITOR_H_INCLUDED
#define INTENT_MONITOR_H_INCLUDED

#include "storage.h"

#define INTENT_MONITOR_ALARM_MS 10000

//  Appends the intents that are due to `report`. Returns the milliseconds until the next call, or
//  UINT64_MAX if there are no intents.
uint64_t
intent_monitor_turn (storage_t *self, uint64_t now, buf_t *report);

//  Reads the arguments of resolver_add from a report. Returns false at its end.
bool
intent_monitor_read (mp_reader_t *report, bytes_t *key, bool *is_orphan);

#endif
