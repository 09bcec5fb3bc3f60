//  keys_authority: stores and finds the private key of the certificate authority. Its file is named after the
//  authority, so that several clusters can keep theirs in one directory.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_KEYS_AUTHORITY_H_INCLUDED
#define ZGRID_KEYS_AUTHORITY_H_INCLUDED

#include "cmd/zgrid/command_line/context.h"
#include "host/security/certificate_make.h"

//  Creates an authority for a key directory, and writes its private key to `path`. That is beside
//  `admin_key`, or in the user's configuration directory if `admin_key` is NULL or in a place that is copied
//  to the members.
bool
keys_authority_create (buf_t *why, const char *directory, const char *admin_key, authority_t *authority,
                       char path[PATH_ROOM]);

//  Loads the authority's private key from wherever an administrator's key file is likely to be, and sets
//  `path`. If there is no such file, the key stays empty, and `path` is the file's name. An unusable file is
//  an error.
bool
keys_authority_load (const tool_t *tool, buf_t *why, const char *directory, authority_t *authority,
                     char path[PATH_ROOM]);

#endif
