//  key_file: a client's servers and credentials, from a key file (protocol/security/keys.h), a URL
//  (base/text/url.h) or a CZMQ certificate.
//  SPDX-License-Identifier: MPL-2.0
#include "client_impl.h"

#include <sodium.h>
#include <zgrid_czmq.h>

#include "base/mem.h"
#include "base/text/text.h"
#include "host/files.h"
#include "host/security/key_pair.h"
#include "host/security/secret_file.h"
#include "server_key.h"

//  Copies an error message to the caller's buffer, and frees it.
static void
s_return_error (buf_t *error, char *why, size_t size)
{
    if (size)
        snprintf (why, size, "%.*s", (int) error->size, error->size ? (const char *) error->data : "");
    buf_clear (error);
}

int
zgrid_client_check_key (const char *file, char *why, size_t room)
{
    client_key_t key;
    buf_t text = BUF_INIT;
    bool good = credentials_read_key (file, &key, &text);
    sodium_memzero (&key, sizeof key);
    s_return_error (&text, why, room);
    return good ? ZGRID_OK : ZGRID_MALFORMED;
}

zcert_t *
zgrid_cert_load (const char *key_file, char *why, size_t size)
{
    client_key_t key;
    buf_t error = BUF_INIT;
    zcert_t *cert = NULL;
    if (credentials_read_key (key_file, &key, &error)) {
        public_key_t own;
        char server[KEYS_Z85_MAX];
        keys_public (&key.secret, &own);
        cert = zcert_new_from (own.bytes, key.secret.bytes);
        zcert_set_meta (cert, "server-key", "%s", zmq_z85_encode (server, key.server[0].bytes, KEYS_SIZE));
        zcert_set_meta (cert, "user", "%s", key.user);
        zcert_set_meta (cert, "endpoints", "%s", key.endpoints);
    }
    sodium_memzero (&key, sizeof key);
    s_return_error (&error, why, size);
    return cert;
}

//  Metadata that is missing or too long becomes empty.
static void
s_copy_meta (zcert_t *cert, const char *name, char *text, size_t size)
{
    const char *value = zcert_meta (cert, name);
    snprintf (text, size, "%s", value && strlen (value) < size ? value : "");
}

static int
s_key_from_cert (zcert_t *cert, client_key_t *key, const char **why)
{
    char server[KEYS_Z85_MAX];
    s_copy_meta (cert, "server-key", server, sizeof server);
    s_copy_meta (cert, "user", key->user, sizeof key->user);
    s_copy_meta (cert, "endpoints", key->endpoints, sizeof key->endpoints);
    memcpy (key->secret.bytes, zcert_secret_key (cert), KEYS_SIZE);
    key->server_count = 1;
    if (sodium_is_zero (key->secret.bytes, KEYS_SIZE))
        *why = "the certificate has no secret key; check that its _secret file exists and is readable";
    else if (strlen (server) != KEYS_Z85_MAX - 1 || !zmq_z85_decode (key->server[0].bytes, server))
        *why = "the certificate needs the cluster's public key in Z85 as its metadata \"server-key\"";
    else
        return key_pair_start () ? ZGRID_OK : ZGRID_NOMEM;
    return ZGRID_MALFORMED;
}

int
zgrid_cert_save (zcert_t *cert, const char *key_file, char *why, size_t size)
{
    client_key_t key;
    buf_t text = BUF_INIT, error = BUF_INIT;
    const char *reason = "out of memory";
    int status = s_key_from_cert (cert, &key, &reason);
    if (status == ZGRID_OK
        && buf_reserve (&text, KEYS_FILE_MAX)) { // Growing would leave copies of the secret
        keys_write_client (&key, &text);
        reason =
            "the certificate needs a valid name as its metadata \"user\", and \"endpoints\" without spaces";
        status = keys_read_client (&key, key_file, buf_bytes (&text), NULL) ? ZGRID_OK : ZGRID_MALFORMED;
    } else if (status == ZGRID_OK)
        status = ZGRID_NOMEM;
    if (status != ZGRID_OK)
        text_printf (&error, "%s", reason);
    else if (!secret_file_create (key_file, buf_bytes (&text), &error))
        status = ZGRID_UNAVAILABLE;
    sodium_memzero (&key, sizeof key);
    secret_file_forget (&text);
    s_return_error (&error, why, size);
    return status;
}

//  The secret of a zgrids:// URL is the user's CURVE key, so only the server's key is missing.
static int
s_key_from_url (zgrid_client_t *self, const url_t *url, client_key_t *key, const char **why)
{
    if (!*url->user)
        *why = "zgrids:// needs a user and a secret, or a key file";
    else if (!keys_from_hex (bytes_str (url->secret), key->secret.bytes))
        *why = "the secret in the URL must be the 64 digits on the secret line of the user's key file";
    else if (!key_pair_start ())
        return ZGRID_NOMEM;
    else
        return server_key_new (&self->credentials.server_key, url, &self->keys_room, why);
    return ZGRID_MALFORMED;
}

static int
s_key_from_file (const char *file, client_key_t *key, const char **why)
{
    static _Thread_local char reason[512];
    buf_t text = BUF_INIT;
    bool good = credentials_read_key (file, key, &text);
    if (!good && text.size) {
        snprintf (reason, sizeof reason, "%.*s", (int) text.size, (const char *) text.data);
        *why = reason;
    }
    buf_clear (&text);
    return good ? ZGRID_OK : ZGRID_MALFORMED;
}

static int
s_use_address (zgrid_client_t *self, const url_t *url, const char *endpoints, const char *file, zcert_t *cert,
               const char **why)
{
    client_key_t key = { .server_count = 0 };
    if (cert && (file || *url->user || (!endpoints && !zcert_meta (cert, "endpoints")))) {
        *why = file || *url->user ? "give either a certificate or other credentials, not both"
                                  : "neither the options nor the certificate name a server";
        return ZGRID_MALFORMED;
    }
    if (!cert && (file ? *url->user : !endpoints)) {
        *why = file ? "give either a key file or a user and a secret, not both"
                    : "the URL names no server, and no key file that does";
        return ZGRID_MALFORMED;
    }
    int status = cert       ? s_key_from_cert (cert, &key, why)
                 : file     ? s_key_from_file (file, &key, why)
                 : url->tls ? s_key_from_url (self, url, &key, why)
                            : ZGRID_OK;
    if (status == ZGRID_OK && (cert || file || url->tls)) {
        self->keys = self->credentials.keys = &self->keys_room;
        credentials_use_key (&self->credentials, &key);
    }
    if (status == ZGRID_OK && file && !(self->credentials.key_file = files_absolute (file)))
        status = ZGRID_NOMEM;
    if (status == ZGRID_OK && !(self->endpoints = mem_text (endpoints ? endpoints : key.endpoints)))
        status = ZGRID_NOMEM;
    sodium_memzero (&key, sizeof key);
    return status;
}

int
client_use_address (zgrid_client_t *self, const zgrid_client_options_t *options, zcert_t *cert,
                    const char **why)
{
    const char *endpoints = options->endpoints, *error = NULL;
    url_t *url = mem_alloc_zero (1, sizeof *url); // Too large for the stack of a host's thread
    if (!url)
        return ZGRID_NOMEM;
    //  A plain host:port is not a ZeroMQ endpoint, but the tools and the other clients accept it
    bool parses = endpoints
                  && (url_is_intended (endpoints) || (strchr (endpoints, ':') && !strstr (endpoints, "://")));
    if (parses && !(error = url_parse (endpoints, url)))
        endpoints = *url->endpoints ? url->endpoints : NULL;
    if (!options->timeout_ms && url->timeout_ms)
        self->timeout_ms = url->timeout_ms;
    const char *cluster = options->cluster ? options->cluster : *url->cluster ? url->cluster : NULL;
    if (!error && cluster && !cluster_identity_require (&self->cluster, cluster))
        error = URL_BAD_CLUSTER;
    int status = ZGRID_MALFORMED;
    if (error)
        *why = error;
    else
        status = s_use_address (self, url, endpoints,
                                options->key ? options->key
                                : *url->key  ? url->key
                                             : NULL,
                                cert, why);
    sodium_memzero (url, sizeof *url);
    mem_free (url);
    return status;
}
