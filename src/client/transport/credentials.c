//  credentials: see credentials.h.
//  SPDX-License-Identifier: MPL-2.0
#include "credentials.h"

#include <sodium.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/text/text.h"
#include "host/security/key_pair.h"
#include "host/security/poly1305.h"
#include "host/security/secret_file.h"

//  Secret stores put values into the environment, so ZGRID_KEY may hold the key itself instead of a path.
static bool
s_is_secret (const char *name)
{
    for (const char *at = name; *at; at++)
        if (strspn (at, "0123456789abcdefABCDEF") >= 2 * (size_t) CURVE_KEY)
            return access (name, F_OK) != 0;
    return false;
}

bool
credentials_read_key (const char *file, client_key_t *key, buf_t *why)
{
    if (s_is_secret (file))
        return text_fail (why,
                          "cannot find the key file, whose name looks like a secret; give the file's path");
    buf_t text = BUF_INIT;
    bool good = key_pair_start () && secret_file_read (file, KEYS_FILE_MAX, &text, why)
                && keys_read_client (key, file, buf_bytes (&text), why);
    secret_file_forget (&text);
    return good;
}

void
credentials_use_key (credentials_t *self, const client_key_t *key)
{
    public_key_t own;
    keys_public (&key->secret, &own);
    self->keys->random = randombytes_buf;
    self->keys->poly1305 = poly1305_compute;
    memcpy (self->keys->secret_key, &key->secret, CURVE_KEY);
    memcpy (self->keys->public_key, &own, CURVE_KEY);
    memcpy (self->keys->server_key, &key->server[0], CURVE_KEY);
}

void
credentials_reload (credentials_t *self, uint64_t now)
{
    if (!self->have_failed || now < self->reload_at)
        return;
    self->have_failed = false;
    self->reload_at = now + CREDENTIALS_RELOAD_MS;
    if (self->server_key)
        server_key_reload (self->server_key);
    client_key_t key = { .server_count = 0 };
    buf_t why = BUF_INIT;
    if (self->key_file && credentials_read_key (self->key_file, &key, &why))
        credentials_use_key (self, &key);
    sodium_memzero (&key, sizeof key);
    buf_clear (&why);
}

bool
credentials_copy (credentials_t *self, const credentials_t *source, curve_config_t *keys)
{
    self->keys = source->keys ? keys : NULL;
    self->key_file = source->key_file ? mem_text (source->key_file) : NULL;
    self->server_key = source->server_key ? server_key_clone (source->server_key, keys) : NULL;
    return (self->key_file || !source->key_file) && (self->server_key || !source->server_key);
}

void
credentials_clear (credentials_t *self)
{
    mem_free (self->key_file);
    server_key_destroy (&self->server_key);
}
