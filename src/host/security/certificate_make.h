//  certificate_make: creates the members' TLS certificate, and the certificate authority that signs it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CERTIFICATE_MAKE_H_INCLUDED
#define CERTIFICATE_MAKE_H_INCLUDED

#include "base/buf.h"

#define CERTIFICATE_DAYS 3650

//  False: this program was built without TLS.
bool
    certificate_is_possible (void);

static inline bool
certificate_is_wildcard (const char *host)
{
    return host[0] == '*' && host[1] == '.';
}

#define AUTHORITY_ID_SIZE 16 // Hex digits

//  A certificate authority that zgrid has created. Its extended key usage allows only server certificates, so
//  it admits no client even if it is listed in tls-clients.crt. Start with a zeroed struct.
typedef struct {
    char id[AUTHORITY_ID_SIZE + 1]; // Part of its subject; empty if there is no authority
    buf_t certificate, key;         // In PEM format. The key is empty unless it was created or loaded.
    bool is_issuer;                 // It has issued the first certificate of the text that it was found in
} authority_t;

bool
authority_make (authority_t *self, buf_t *why);

//  Finds the last authority in this PEM text, ignoring those that zgrid has not created. It is not an error
//  if there is none.
bool
authority_find (authority_t *self, bytes_t text, buf_t *why);

//  Returns true if `key` is the unencrypted private key of `certificate`.
bool
authority_can_sign (const authority_t *self);

//  Wipes the key and frees both buffers.
void
authority_clear (authority_t *self);

//  Makes a key and a certificate in PEM format. It covers localhost, each entry of `endpoints`, which is a
//  comma-separated list of endpoints and of wildcards such as *.example.com, and the hosts of the
//  certificates in `previous`, which is PEM text or empty. One certificate has them all, because many clients
//  do not send the name that they will verify. Wipe the key afterwards. On failure, `why` has the reason.
//  The certificate is self-signed if `issuer` is NULL.
bool
certificate_make (const char *endpoints, bytes_t previous, const authority_t *issuer, buf_t *certificate,
                  buf_t *key, buf_t *why);

typedef enum { CERTIFICATE_NONE, CERTIFICATE_SELF_SIGNED, CERTIFICATE_FROM_AUTHORITY } certificate_origin_t;

//  Tells who has signed the first certificate in this PEM text.
certificate_origin_t
certificate_origin (bytes_t text);

#endif
