//  keys_tls: writes tls.crt and tls.key in a key directory. tls.crt has the members' certificate, followed by
//  the authority that signs its renewals. On failure, these functions return false with the reason in `why`.
//  SPDX-License-Identifier: MPL-2.0
#ifndef ZGRID_KEYS_TLS_H_INCLUDED
#define ZGRID_KEYS_TLS_H_INCLUDED

#include "cmd/zgrid/command_line/context.h"

typedef struct {
    const char *directory;
    const char *endpoints; // The certificate covers their hosts
    const char *members;   // --members, for its wildcards. If NULL, the current hosts stay covered.
    const char *admin_key; // A new authority's key goes beside this file; may be NULL
    bool is_self_signed;   // A renewal does not use the authority

    //  Results
    char authority_key[PATH_ROOM]; // The file with the authority's private key; empty without an authority
    bool clients_need_copy;        // Clients must be given the new tls.crt
} keys_tls_t;

//  Creates an authority and the first certificate, unless the directory already has a certificate.
bool
keys_tls_create (const tool_t *tool, buf_t *why, keys_tls_t *self);

//  Replaces the certificate and its key. Without the authority's key it fails and changes nothing, unless
//  `is_self_signed` is set or there is no certificate yet.
bool
keys_tls_renew (const tool_t *tool, buf_t *why, keys_tls_t *self);

//  Appends a new authority to tls.crt if it has none, or if `replace` is set. The members' certificate stays
//  as it is until the next renewal, so no client is locked out.
bool
keys_tls_add_authority (const tool_t *tool, buf_t *why, keys_tls_t *self, bool replace);

#endif
