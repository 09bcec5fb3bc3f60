//  server_key: learns the cluster's CURVE public key over TLS, for a client that has a zgrids:// URL instead
//  of a key file. All requests then use CURVE, as with a key file (ADR 49). It does no network I/O: while the
//  key is unknown or outdated, a stream carries a query before its own handshake.
//  SPDX-License-Identifier: MPL-2.0
#ifndef SERVER_KEY_H_INCLUDED
#define SERVER_KEY_H_INCLUDED

#include "base/buf.h"
#include "base/text/endpoint.h"
#include "base/text/url.h"
#include "protocol/zmtp/curve.h"

#define SERVER_KEY_WHY_SIZE 512

typedef struct server_key server_key_t;
typedef struct server_key_query server_key_query_t;

//  Loads the URL's certificates. The server's key will be stored in `keys`, which is not owned. Returns
//  ZGRID_OK, ZGRID_NOMEM, or ZGRID_MALFORMED with a reason that is valid until this thread's next call.
int
server_key_new (server_key_t **self_p, const url_t *url, curve_config_t *keys, const char **why);

//  Loads the certificates again, and keeps the previous ones if a file is missing or damaged.
void
server_key_reload (server_key_t *self);

//  Returns a copy for a client on another thread, or NULL if out of memory.
server_key_t *
server_key_clone (const server_key_t *source, curve_config_t *keys);

//  Accepts NULL.
void
server_key_destroy (server_key_t **self_p);

//  Returns true until a query has succeeded. Returns false for NULL.
bool
server_key_is_missing (const server_key_t *self);

//  Creates the query for one connection to `server`, which is not copied. Returns NULL if out of memory.
server_key_query_t *
server_key_query_new (server_key_t *owner, endpoint_t *server);

//  Consumes the server's bytes, and appends those for the server to `out`. Returns ZGRID_TRYAGAIN while it
//  needs more; ZGRID_OK once the key is stored; ZGRID_NOMEM; or ZGRID_DENIED with a reason in `why`.
int
server_key_query_advance (server_key_query_t *self, bytes_t in, buf_t *out, char why[SERVER_KEY_WHY_SIZE]);

//  Accepts NULL.
void
server_key_query_destroy (server_key_query_t **self_p);

#endif
