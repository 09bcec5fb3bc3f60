//  key_file: the file with which a client shows who it is (security/keys.h).
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"

#include <sodium.h>

#include "base/mem.h"
#include "host/key_pair.h"
#include "host/poly1305.h"
#include "host/secret_file.h"

//  False: see why.
static bool
s_read (const char *file, client_key_t *key, buf_t *why)
{
    buf_t text = BUF_INIT;
    bool good = key_pair_start () && secret_file_read (file, KEYS_FILE_MAX, &text, why)
                && keys_read_client (key, file, buf_bytes (&text), why);
    secret_file_forget (&text);
    return good;
}

int
zgrid_client_check_key (const char *file, char *why, size_t room)
{
    client_key_t key;
    buf_t text = BUF_INIT;
    bool good = s_read (file, &key, &text);
    sodium_memzero (&key, sizeof key);
    if (room)
        snprintf (why, room, "%.*s", (int) text.size, (const char *) text.data);
    buf_clear (&text);
    return good ? ZGRID_OK : ZGRID_MALFORMED;
}

int
client_use_key (zgrid_client_t *self, const char *file, const char *endpoints)
{
    client_key_t key;
    public_key_t own;
    buf_t why = BUF_INIT;
    bool good = s_read (file, &key, &why);
    buf_clear (&why);
    if (good) {
        keys_public (&key.secret, &own);
        self->keys_room.random = randombytes_buf;
        self->keys_room.poly1305 = poly1305_compute;
        memcpy (self->keys_room.secret_key, &key.secret, CURVE_KEY);
        memcpy (self->keys_room.public_key, &own, CURVE_KEY);
        memcpy (self->keys_room.server_key, &key.server[0], CURVE_KEY);
        self->keys = &self->keys_room;
        self->endpoints = mem_text (endpoints ? endpoints : key.endpoints);
    }
    sodium_memzero (&key, sizeof key);
    return !good ? ZGRID_MALFORMED : self->endpoints ? ZGRID_OK : ZGRID_NOMEM;
}
