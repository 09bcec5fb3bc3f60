//  certificate: what TLS clients know a server by: tls.crt and tls.key in the folder of keys. If there is a
//  tls-clients.crt, clients must show a certificate that one of those in it has signed.
//
//  Behind the first certificate of tls.crt stand those that have signed it, or others for the same key. A
//  client is shown the one for the host that it has asked for, and so learns no other host.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CERTIFICATE_H_INCLUDED
#define CERTIFICATE_H_INCLUDED

#include "base/buf.h"

typedef struct {
    struct ssl_ctx_st *context; // OpenSSL's SSL_CTX; NULL: there is no certificate. Connections keep it alive
    struct stack_st_X509 *hosts; // The others for the same key; NULL: none
    struct x509_st *own;         // The one of them for this member's advertised host; NULL: none
    int64_t begins, ends;       // When it is valid, in seconds since 1970
} certificate_t;

//  Reads the files. host: advertised by this member; "": none. True without a context: there are no files.
//  False: `why` has a sentence with file and cause.
bool
    certificate_read (certificate_t *self, const char *folder, const char *host, buf_t *why);
void
    certificate_clear (certificate_t *self);

//  True if there is none, or one that is valid at this time. Else `why` has a sentence; it may be NULL.
bool
    certificate_is_valid (const certificate_t *self, int64_t now, buf_t *why);

#endif
