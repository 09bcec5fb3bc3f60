//  certificate_make: a certificate that has signed itself, for servers of one's own: clients are given a
//  copy of it.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CERTIFICATE_MAKE_H_INCLUDED
#define CERTIFICATE_MAKE_H_INCLUDED

#include "base/buf.h"

#define CERTIFICATE_DAYS 3650

//  False: this program was built without TLS.
bool
    certificate_is_possible (void);

//  Makes a key, and certificates for it, as PEM: one for localhost, and one for the host of each endpoint.
//  endpoints: with commas between them. False: see why. Wipe the key afterwards.
bool
    certificate_make (const char *endpoints, buf_t *certificate, buf_t *key, buf_t *why);

#endif
