//  certificate: what TLS clients know a server by: tls.crt and tls.key in the folder of keys. If there is a
//  tls-clients.crt, clients must show a certificate that one of those in it has signed.
//
//  The first certificate of tls.crt is followed by its chain, or by certificates of the same key for other
//  hosts. In that case, a client gets the certificate of the host that it has asked for.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CERTIFICATE_H_INCLUDED
#define CERTIFICATE_H_INCLUDED

#include "base/buf.h"

#define CERTIFICATE_NOTICE_DAYS 30 // How long before its expiry a certificate is reported
#define CERTIFICATE_NAME_MAX 64

typedef enum {
    CERTIFICATE_SERVER,    // In tls.crt, for the server's key
    CERTIFICATE_CHAIN,     // The other certificates in tls.crt
    CERTIFICATE_CLIENT_CA, // In tls-clients.crt
    CERTIFICATE_ROLES
} certificate_role_t;

//  The period in which all certificates of one role are valid, in seconds since 1970.
typedef struct {
    bool present;
    int64_t begins, ends;
    char last_to_begin[CERTIFICATE_NAME_MAX + 1], first_to_end[CERTIFICATE_NAME_MAX + 1]; // Their subjects
} certificate_period_t;

typedef struct {
    struct ssl_ctx_st *context; // OpenSSL's SSL_CTX; NULL: there is no certificate. Connections keep it alive
    struct stack_st_X509 *hosts; // The others for the same key; NULL: none
    struct x509_st *own;         // The one of them for this member's advertised host; NULL: none
    certificate_period_t periods[CERTIFICATE_ROLES];
    bool rejects_all_clients; // No certificate in tls-clients.crt allows client authentication
} certificate_t;

//  Reads the files. host: advertised by this member; "": none. True without a context: there are no files.
//  False: `why` has a sentence with file and cause.
bool
    certificate_read (certificate_t *self, const char *folder, const char *host, buf_t *why);
void
    certificate_clear (certificate_t *self);

//  Returns true if a client that connects to this host, written as in an endpoint, can verify the server.
bool
    certificate_covers (const certificate_t *self, const char *host);

typedef enum { CERTIFICATE_VALID, CERTIFICATE_EXPIRING, CERTIFICATE_INVALID } certificate_state_t;

//  Returns the worst state at this time among the roles up to and including `last`. Unless that is VALID,
//  a sentence with the file, the subject and the date is appended to `why`, which may be NULL.
certificate_state_t
    certificate_state (const certificate_t *self, certificate_role_t last, int64_t now, buf_t *why);

#endif
