//  secret_arguments: keeps the credentials in URLs out of the process list, which every local user can read.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_SECRET_ARGUMENTS_H_INCLUDED
#define ZGRID_SECRET_ARGUMENTS_H_INCLUDED

//  Overwrites the credentials in main's arguments, and returns a complete copy that lasts until the process
//  ends. Call it first, because a forked child shows its parent's arguments. Returns NULL if out of memory.
[[nodiscard]] char **
secret_arguments_hide (int argc, char **argv);

//  Prepares a NULL-terminated list of arguments for executing the tool again. Those with credentials move
//  to the environment, where secret_arguments_hide finds them. Returns false if out of memory.
[[nodiscard]] bool
secret_arguments_export (const char **words);

#endif
