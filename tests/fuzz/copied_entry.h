//  copied_entry: checks the entries that the tool has read from a file, a backup or another server.
//  SPDX-License-Identifier: MPL-2.0
#ifndef COPIED_ENTRY_H_INCLUDED
#define COPIED_ENTRY_H_INCLUDED

#include "cmd/transfer/copy/copy_reader.h"

//  A copy_entry_fn that ignores `arg`. It asserts that a collection consists of whole elements of the right
//  shape, and that `zgrid dump --format resp` would turn the entry into whole commands.
bool
copied_entry_check (void *arg, const copy_entry_t *entry, const char *unsupported);

#endif
