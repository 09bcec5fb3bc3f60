//  credentials: remembers where a client's keys come from, so that it can read them again after a failed
//  handshake. All of the client's connections share them.
//  SPDX-License-Identifier: MPL-2.0
#ifndef CREDENTIALS_H_INCLUDED
#define CREDENTIALS_H_INCLUDED

#include "protocol/security/keys.h"
#include "server_key.h"

#define CREDENTIALS_RELOAD_MS 1000u

typedef struct {
    curve_config_t *keys;     // Not owned. NULL without authentication, and for an embedded node's client
    char *key_file;           // An absolute path, or NULL
    server_key_t *server_key; // Learns the server's key if a URL has the secret; otherwise NULL
    bool have_failed;         // A handshake has failed since the files were last read
    uint64_t reload_at;       // The files are not read again before this time
} credentials_t;

//  Reads a key file. Returns false with the reason in `why`.
bool
credentials_read_key (const char *file, client_key_t *key, buf_t *why);

//  Makes new connections use this key.
void
credentials_use_key (credentials_t *self, const client_key_t *key);

//  Reads the files again if a handshake has failed, at most once per second. Nothing changes if one is
//  missing or damaged.
void
credentials_reload (credentials_t *self, uint64_t now);

//  Fills zeroed credentials for another client, which has its own `keys`. Returns false if out of memory.
bool
credentials_copy (credentials_t *self, const credentials_t *source, curve_config_t *keys);

void
credentials_clear (credentials_t *self);

#endif
