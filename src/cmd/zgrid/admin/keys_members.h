//  keys_members: parses --members. It takes everything that --server does, and also wildcards such as
//  *.example.com, which are only for certificates.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_KEYS_MEMBERS_H_INCLUDED
#define ZGRID_KEYS_MEMBERS_H_INCLUDED

#include "cmd/zgrid/command_line/context.h"

//  Converts "a,b:3321" to tcp://a:3320,tcp://b:3321, without the wildcards. Returns false with the reason
//  in `why`.
[[nodiscard]] bool
keys_members_endpoints (buf_t *why, const char *members, char endpoints[KEYS_ENDPOINTS_MAX + 1]);

//  Appends what a certificate must cover, separated by commas: the TCP endpoints, and the wildcards in
//  `members`, which may be NULL.
void
keys_members_hosts (const char *endpoints, const char *members, buf_t *hosts);

#endif
