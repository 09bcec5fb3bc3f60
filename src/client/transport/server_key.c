//  server_key: see server_key.h.
//  SPDX-License-Identifier: MPL-2.0
#include "server_key.h"

#include "client_impl.h"

#ifdef HAVE_OPENSSL

#    include <openssl/err.h>
#    include <openssl/ssl.h>
#    include <openssl/x509v3.h>
#    include <sodium.h>

#    include "base/mem.h"
#    include "host/files.h"
#    include "host/security/tls_client.h"
#    include "protocol/zmtp/zmtp.h"

#    define S_CHUNK 4096

struct server_key {
    SSL_CTX *context;
    url_t url; // With absolute paths
    curve_config_t *keys;
    bool is_known;
};

//  OpenSSL works on memory, because its own socket writes can raise SIGPIPE in the host program.
struct server_key_query {
    server_key_t *owner;
    const endpoint_t *server;
    SSL *ssl;
    bool has_asked;
    size_t reply_size;
    uint8_t reply[ZMTP_HANDSHAKE_MAX];
};

//  The program may change its directory before the file is read again. Returns false if out of memory.
static bool
s_make_absolute (char path[URL_TEXT_MAX])
{
    char *absolute = files_absolute (path);
    if (!absolute)
        return false;
    if (strlen (absolute) < URL_TEXT_MAX)
        memcpy (path, absolute, strlen (absolute) + 1);
    mem_free (absolute);
    return true;
}

int
server_key_new (server_key_t **self_p, const url_t *url, curve_config_t *keys, const char **why)
{
    static _Thread_local char s_why[1024];
    ERR_clear_error ();
    server_key_t *self = *self_p = mem_alloc_zero (1, sizeof *self);
    if (self)
        self->url = *url;
    if (!self || !s_make_absolute (self->url.ca) || !s_make_absolute (self->url.cert)
        || !s_make_absolute (self->url.cert_key) || !(self->context = SSL_CTX_new (TLS_client_method ()))) {
        server_key_destroy (self_p);
        return ZGRID_NOMEM;
    }
    self->keys = keys;
    const char *file = tls_client_configure (self->context, url);
    if (file) {
        (void) snprintf (s_why, sizeof s_why, "cannot use %.800s: %s", file, tls_client_error ());
        *why = s_why;
        server_key_destroy (self_p);
    }
    ERR_clear_error ();
    return file ? ZGRID_MALFORMED : ZGRID_OK;
}

//  A pipe can be read only once, and opening it again could block.
static bool
s_can_reread (const char *path)
{
    struct stat about;
    return !*path || (stat (path, &about) == 0 && S_ISREG (about.st_mode));
}

void
server_key_reload (server_key_t *self)
{
    const url_t *url = &self->url;
    if (!s_can_reread (url->ca) || !s_can_reread (url->cert) || !s_can_reread (url->cert_key))
        return;
    SSL_CTX *context = SSL_CTX_new (TLS_client_method ());
    if (context && !tls_client_configure (context, url)
        && (!*url->cert || SSL_CTX_check_private_key (context) == 1)) {
        SSL_CTX_free (self->context); // Running queries have their own references
        self->context = context;
    } else
        SSL_CTX_free (context);
    ERR_clear_error ();
}

server_key_t *
server_key_clone (const server_key_t *source, curve_config_t *keys)
{
    server_key_t *self = mem_alloc (sizeof *self);
    if (!self || !SSL_CTX_up_ref (source->context)) {
        mem_free (self);
        return NULL;
    }
    *self = *source;
    self->keys = keys;
    return self;
}

void
server_key_destroy (server_key_t **self_p)
{
    server_key_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    SSL_CTX_free (self->context);
    sodium_memzero (self, sizeof *self);
    mem_free (self);
}

bool
server_key_is_missing (const server_key_t *self)
{
    return self && !self->is_known;
}

server_key_query_t *
server_key_query_new (server_key_t *owner, endpoint_t *server)
{
    server_key_query_t *self = mem_alloc_zero (1, sizeof *self);
    if (!self)
        return NULL;
    self->owner = owner;
    self->server = server;
    if ((self->ssl = SSL_new (owner->context))) {
        SSL_set_bio (self->ssl, BIO_new (BIO_s_mem ()), BIO_new (BIO_s_mem ()));
        SSL_set_connect_state (self->ssl);
    }
    if (!self->ssl || !SSL_get_rbio (self->ssl) || !SSL_get_wbio (self->ssl)
        || !tls_client_expect (self->ssl, server))
        server_key_query_destroy (&self);
    ERR_clear_error ();
    return self;
}

static int
s_deny (const server_key_query_t *self, const char *what, const char *detail, char *why)
{
    (void) snprintf (why, SERVER_KEY_WHY_SIZE, "%s:%u: %s%s", self->server->host, self->server->port, what,
                     detail);
    return ZGRID_DENIED;
}

//  Returns the status for a call of OpenSSL that has not succeeded.
static int
s_explain (const server_key_query_t *self, int result, char *why)
{
    if (SSL_get_error (self->ssl, result) == SSL_ERROR_WANT_READ)
        return ZGRID_TRYAGAIN;
    long verdict = SSL_get_verify_result (self->ssl);
    if (verdict != X509_V_OK)
        return s_deny (self, "the server's certificate is not trusted; check ca= in the URL: ",
                       X509_verify_cert_error_string (verdict), why);
    return s_deny (self, "TLS failed: ", tls_client_error (), why);
}

//  The secret only goes to a verified server, because the handshake is completed first.
static int
s_ask (server_key_query_t *self, char *why)
{
    int result = SSL_do_handshake (self->ssl);
    if (result <= 0)
        return s_explain (self, result, why);
    uint8_t data[ZMTP_HANDSHAKE_MAX];
    buf_t request = { data, 0, sizeof data, false };
    zmtp_ask_server_key (bytes_str (self->owner->url.user), bytes_str (self->owner->url.secret), &request);
    result = SSL_write (self->ssl, data, (int) request.size);
    sodium_memzero (data, sizeof data);
    self->has_asked = result > 0;
    return self->has_asked ? ZGRID_OK : s_explain (self, result, why);
}

static int
s_read_reply (server_key_query_t *self, char *why)
{
    uint8_t key[CURVE_KEY];
    const char *fault = NULL;
    while (!zmtp_read_server_key (bytes_of (self->reply, self->reply_size), key, &fault)) {
        if (fault)
            return s_deny (self, fault, "", why);
        int result = SSL_read (self->ssl, self->reply + self->reply_size,
                               (int) (sizeof self->reply - self->reply_size));
        if (result <= 0)
            return s_explain (self, result, why);
        self->reply_size += (size_t) result;
    }
    memcpy (self->owner->keys->server_key, key, sizeof key);
    self->owner->is_known = true;
    return ZGRID_OK;
}

int
server_key_query_advance (server_key_query_t *self, bytes_t in, buf_t *out, char why[SERVER_KEY_WHY_SIZE])
{
    uint8_t chunk[S_CHUNK];
    int status = ZGRID_OK;
    ERR_clear_error ();
    if (in.size && BIO_write (SSL_get_rbio (self->ssl), in.data, (int) in.size) != (int) in.size)
        status = ZGRID_NOMEM;
    if (status == ZGRID_OK && !self->has_asked)
        status = s_ask (self, why);
    if (status == ZGRID_OK)
        status = s_read_reply (self, why);
    for (int size; (size = BIO_read (SSL_get_wbio (self->ssl), chunk, sizeof chunk)) > 0;)
        buf_add (out, chunk, (size_t) size);
    ERR_clear_error ();
    return out->failed ? ZGRID_NOMEM : status;
}

void
server_key_query_destroy (server_key_query_t **self_p)
{
    server_key_query_t *self = *self_p;
    if (!self)
        return;
    *self_p = NULL;
    SSL_free (self->ssl);
    mem_free (self);
}

#else

//  Without TLS, server_key_new always fails, so the other functions never get an object.

int
server_key_new (server_key_t **self_p, const url_t *url, curve_config_t *keys, const char **why)
{
    (void) url;
    (void) keys;
    *self_p = NULL;
    *why = "this build has no TLS; use a key file instead of a secret in the URL";
    return ZGRID_MALFORMED;
}

void
server_key_reload (server_key_t *self)
{
    (void) self;
}

server_key_t *
server_key_clone (const server_key_t *source, curve_config_t *keys)
{
    (void) source;
    (void) keys;
    return NULL;
}

void
server_key_destroy (server_key_t **self_p)
{
    *self_p = NULL;
}

bool
server_key_is_missing (const server_key_t *self)
{
    (void) self;
    return false;
}

server_key_query_t *
server_key_query_new (server_key_t *owner, endpoint_t *server)
{
    (void) owner;
    (void) server;
    return NULL;
}

int
server_key_query_advance (server_key_query_t *self, bytes_t in, buf_t *out, char why[SERVER_KEY_WHY_SIZE])
{
    (void) self;
    (void) in;
    (void) out;
    *why = 0;
    return ZGRID_DENIED;
}

void
server_key_query_destroy (server_key_query_t **self_p)
{
    *self_p = NULL;
}

#endif
