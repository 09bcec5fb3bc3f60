//  server_key: see server_key.h.
//  SPDX-License-Identifier: MPL-2.0
#include "server_key.h"

#include "client_impl.h"

#ifdef HAVE_OPENSSL

#    include <openssl/err.h>
#    include <openssl/ssl.h>
#    include <openssl/x509v3.h>
#    include <poll.h>
#    include <sodium.h>

#    include "host/resolver.h"
#    include "host/tls_client.h"
#    include "wire/zmtp.h"

#    define S_PAUSE_MS 100 // Between two rounds over all servers
#    define S_CHUNK 4096

static _Thread_local char s_why[1024];

//  One attempt. OpenSSL works on memory, because its own socket writes can raise SIGPIPE in the host program.
typedef struct {
    const url_t *url;
    SSL_CTX *context;
    endpoint_t server;
    uint64_t until;
    descriptor_t socket;
    SSL *ssl;
} s_attempt_t;

static int
s_fail (const s_attempt_t *self, int status, const char *what, const char *detail)
{
    (void) snprintf (s_why, sizeof s_why, "%s:%u: %s%s", self->server.host, self->server.port, what, detail);
    return status;
}

static bool
s_await (const s_attempt_t *self, short events)
{
    struct pollfd item = { self->socket.number, events, 0 };
    for (uint64_t now = wait_clock (); now < self->until; now = wait_clock ())
        if (poll (&item, 1, self->until - now < INT32_MAX ? (int) (self->until - now) : INT32_MAX) > 0)
            return true;
    errno = ETIMEDOUT;
    return false;
}

//  Each round uses the next address of a name that has several.
static int
s_connect (s_attempt_t *self, unsigned round)
{
    resolver_answer_t answer;
    uint64_t now = wait_clock ();
    if (!resolver_wait (&self->server, self->until > now ? self->until - now : 0, &answer))
        return s_fail (self, ZGRID_TIMEOUT, "cannot resolve the host name: ", resolver_error (&answer));
    const resolver_address_t *address = &answer.addresses[round % answer.count];
    int error = 0;
    socklen_t size = sizeof error;
    if (!descriptor_open_socket (&self->socket, address->any.sa_family)
        || (connect (self->socket.number, &address->any, resolver_address_size (address)) != 0
            && errno != EINPROGRESS)
        || !s_await (self, POLLOUT)
        || getsockopt (self->socket.number, SOL_SOCKET, SO_ERROR, &error, &size) != 0)
        error = errno;
    return error ? s_fail (self, ZGRID_TIMEOUT, "cannot connect: ", strerror (error)) : ZGRID_OK;
}

static bool
s_start_tls (s_attempt_t *self)
{
    self->ssl = SSL_new (self->context);
    if (!self->ssl)
        return false;
    SSL_set_bio (self->ssl, BIO_new (BIO_s_mem ()), BIO_new (BIO_s_mem ()));
    SSL_set_connect_state (self->ssl);
    return SSL_get_rbio (self->ssl) && SSL_get_wbio (self->ssl)
           && tls_client_expect (self->ssl, &self->server);
}

//  Sends what OpenSSL has written, and gives it the server's next bytes.
static bool
s_exchange (s_attempt_t *self)
{
    uint8_t chunk[S_CHUNK];
    int size;
    while ((size = BIO_read (SSL_get_wbio (self->ssl), chunk, sizeof chunk)) > 0)
        for (ssize_t sent = 0, more; sent < size; sent += more) {
            more = s_await (self, POLLOUT)
                       ? send (self->socket.number, chunk + sent, (size_t) (size - sent), MSG_NOSIGNAL)
                       : -1;
            if (more < 0)
                return false;
        }
    ssize_t received = s_await (self, POLLIN) ? recv (self->socket.number, chunk, sizeof chunk, 0) : -1;
    if (received == 0)
        errno = ECONNRESET;
    return received > 0 && BIO_write (SSL_get_rbio (self->ssl), chunk, (int) received) == received;
}

//  Handles a call of OpenSSL that has not succeeded. ZGRID_OK: repeat it.
static int
s_retry (s_attempt_t *self, int result)
{
    if (SSL_get_error (self->ssl, result) == SSL_ERROR_WANT_READ)
        return s_exchange (self) ? ZGRID_OK
                                 : s_fail (self, ZGRID_TIMEOUT, "no answer over TLS: ", strerror (errno));
    long verdict = SSL_get_verify_result (self->ssl);
    if (verdict != X509_V_OK)
        return s_fail (self, ZGRID_DENIED, "the server's certificate is not trusted; check ca= in the URL: ",
                       X509_verify_cert_error_string (verdict));
    return s_fail (self, ZGRID_DENIED, "TLS failed: ", tls_client_error ());
}

static int
s_ask (s_attempt_t *self, uint8_t key[CURVE_KEY])
{
    uint8_t data[ZMTP_HANDSHAKE_MAX];
    buf_t request = { data, 0, sizeof data, false };
    int result, status = ZGRID_OK;
    zmtp_ask_server_key (bytes_str (self->url->user), bytes_str (self->url->secret), &request);
    //  This completes the handshake first, so the secret only goes to a verified server
    while (status == ZGRID_OK && (result = SSL_write (self->ssl, data, (int) request.size)) <= 0)
        status = s_retry (self, result);
    sodium_memzero (data, sizeof data);
    const char *fault = NULL;
    for (size_t size = 0; status == ZGRID_OK && !zmtp_read_server_key (bytes_of (data, size), key, &fault);) {
        if (fault)
            return s_fail (self, ZGRID_DENIED, fault, "");
        result = SSL_read (self->ssl, data + size, (int) (sizeof data - size));
        if (result > 0)
            size += (size_t) result;
        else
            status = s_retry (self, result);
    }
    return status;
}

static int
s_try (s_attempt_t *self, unsigned round, uint8_t key[CURVE_KEY])
{
    ERR_clear_error ();
    int status = s_connect (self, round);
    if (status == ZGRID_OK)
        status = s_start_tls (self) ? s_ask (self, key) : s_fail (self, ZGRID_NOMEM, "out of memory", "");
    SSL_free (self->ssl);
    descriptor_close (&self->socket);
    return status;
}

//  Tries each server once. They share the remaining time, so that a silent one cannot use it all up.
static int
s_try_all (const url_t *url, SSL_CTX *context, unsigned round, uint64_t until, uint8_t key[CURVE_KEY])
{
    unsigned left = 1;
    int status = ZGRID_TIMEOUT;
    for (const char *at = url->endpoints; *at; at++)
        left += *at == ',';
    for (const char *at = url->endpoints; left && status == ZGRID_TIMEOUT; left--) {
        uint64_t now = wait_clock ();
        size_t size = strcspn (at, ",");
        s_attempt_t attempt = { url, context, .until = now + (until - now) / left,
                                .socket = DESCRIPTOR_CLOSED };
        if (now < until && !endpoint_read_remote (bytes_of (at, size), &attempt.server))
            status = s_try (&attempt, round, key);
        at += size + 1;
    }
    return status;
}

int
server_key_fetch (const url_t *url, uint64_t until, uint8_t key[CURVE_KEY], const char **why)
{
    ERR_clear_error ();
    SSL_CTX *context = SSL_CTX_new (TLS_client_method ());
    if (!context)
        return ZGRID_NOMEM;
    const char *file = tls_client_configure (context, url);
    int status = file ? ZGRID_MALFORMED : s_try_all (url, context, 0, until, key);
    if (file)
        (void) snprintf (s_why, sizeof s_why, "cannot use %.800s: %s", file, tls_client_error ());
    for (unsigned round = 1; status == ZGRID_TIMEOUT && wait_clock () + 2 * (uint64_t) S_PAUSE_MS < until;
         round++) {
        poll (NULL, 0, S_PAUSE_MS);
        status = s_try_all (url, context, round, until, key);
    }
    SSL_CTX_free (context);
    ERR_clear_error ();
    *why = status == ZGRID_OK || !*s_why ? NULL : s_why;
    return status;
}

#else

int
server_key_fetch (const url_t *url, uint64_t until, uint8_t key[CURVE_KEY], const char **why)
{
    (void) url;
    (void) until;
    (void) key;
    *why = "this build has no TLS; use a key file instead of a secret in the URL";
    return ZGRID_MALFORMED;
}

#endif
