//  certificate: see certificate.h.
//  SPDX-License-Identifier: MPL-2.0
#include "certificate.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "base/text/text.h"

#define S_DAY 11 // Room for 2026-12-24
#define S_DAY_SECONDS INT64_C (86400)

static void
s_write_day (int64_t seconds, char text[S_DAY])
{
    struct tm day;
    time_t when = (time_t) seconds;
    if (!gmtime_r (&when, &day) || strftime (text, S_DAY, "%Y-%m-%d", &day) == 0)
        snprintf (text, S_DAY, "?");
}

static certificate_state_t
s_state (const certificate_period_t *period, int64_t now)
{
    if (!period->present)
        return CERTIFICATE_VALID;
    if (now < period->begins || now > period->ends)
        return CERTIFICATE_INVALID;
    return period->ends - now <= CERTIFICATE_NOTICE_DAYS * S_DAY_SECONDS ? CERTIFICATE_EXPIRING
                                                                         : CERTIFICATE_VALID;
}

certificate_state_t
certificate_state (const certificate_t *self, certificate_role_t last, int64_t now, buf_t *why)
{
    static const char *const labels[] = { "tls.crt: the certificate", "tls.crt: a certificate of the chain",
                                          "tls-clients.crt: a CA certificate" };
    certificate_state_t worst = CERTIFICATE_VALID;
    unsigned found = 0;
    for (unsigned role = 0; role <= last; role++) {
        certificate_state_t state = s_state (&self->periods[role], now);
        if (state > worst || (state == worst && self->periods[role].ends < self->periods[found].ends)) {
            worst = state;
            found = role;
        }
    }
    if (worst == CERTIFICATE_VALID)
        return worst;
    const certificate_period_t *period = &self->periods[found];
    bool expired = now > period->ends, early = !expired && now < period->begins;
    char day[S_DAY];
    s_write_day (early ? period->begins : period->ends, day);
    text_printf (why, "%s %s %s (%s)", labels[found],
                 expired ? "expired on"
                 : early ? "is not valid before"
                         : "expires on",
                 day, early ? period->last_to_begin : period->first_to_end);
    return worst;
}

//  A dangling link or a file that cannot be examined is not absent: reading it reports the error.
static bool
s_is_absent (const char *path)
{
    struct stat about;
    return lstat (path, &about) != 0 && errno == ENOENT;
}

static bool
s_path (const char *folder, const char *name, char path[PATH_MAX], buf_t *why)
{
    if (snprintf (path, PATH_MAX, "%s/%s", folder, name) < PATH_MAX)
        return true;
    return text_fail (why, "%s: the path is too long", folder);
}

#ifdef HAVE_OPENSSL

#    include <openssl/err.h>
#    include <openssl/pem.h>
#    include <openssl/ssl.h>
#    include <openssl/x509v3.h>

#    include "base/text/endpoint.h"
#    include "secret_file.h"

#    define S_FILE_MAX 262144 // Bytes
#    define S_CHAIN_MAX 512   // Certificates in a file

//  Adds OpenSSL's reason, which says what a file has instead of a certificate or key.
static bool
s_refuse (buf_t *why, const char *path, const char *fault)
{
    const char *reason = ERR_reason_error_string (ERR_peek_last_error ());
    text_printf (why, "%s: %s%s%s%s", path, fault, reason ? " (" : "", reason ? reason : "",
                 reason ? ")" : "");
    ERR_clear_error ();
    return false;
}

//  OpenSSL would ask for the passphrase on the terminal.
static int
s_no_passphrase (char *text, int room, int writes, void *arg)
{
    (void) text;
    (void) room;
    (void) writes;
    (void) arg;
    return -1;
}

static int
s_count (bytes_t text, const char *word)
{
    int count = 0;
    size_t size = strlen (word);
    for (size_t at = 0; at + size <= text.size; at++)
        count += memcmp (text.data + at, word, size) == 0;
    return count;
}

//  OpenSSL skips text that it does not recognize and stops at the first damaged block, so its result is
//  compared with the markers in the file. Returns the fault; NULL: the file was read completely.
static const char *
s_check_complete (bytes_t text, int parsed)
{
    static const char begin[] = "-----BEGIN ";
    size_t tail = 0; // The size of a last line without a newline
    while (tail < text.size && text.data[text.size - tail - 1] != '\n')
        tail++;
    bool cut = tail && tail < sizeof begin && memcmp (text.data + text.size - tail, begin, tail) == 0;
    int markers = s_count (text, " CERTIFICATE-----");
    if (parsed == 0 && markers == 0)
        return "no PEM certificate found";
    if (parsed == S_CHAIN_MAX && markers > 2 * parsed)
        return "the file has more than 512 certificates; remove those that are not needed";
    if (cut || markers != 2 * parsed || s_count (text, begin) != s_count (text, "-----END ")
        || memchr (text.data, 0, text.size))
        return "the file is truncated or damaged; copy it again";
    if (s_count (text, "-----BEGIN X509 CRL-----"))
        return "revocation lists are not supported; remove the list, and revoke access in the users file";
    return NULL;
}

//  Reads all certificates of a file, in their order. NULL: see why.
static STACK_OF (X509) * s_read_chain (const char *path, buf_t *why)
{
    buf_t text = BUF_INIT;
    if (!public_file_read (path, S_FILE_MAX, &text, why))
        return NULL;
    STACK_OF (X509) *chain = sk_X509_new_null ();
    BIO *bio = BIO_new_mem_buf (text.data, (int) text.size);
    X509 *next;
    while (chain && bio && sk_X509_num (chain) < S_CHAIN_MAX
           && (next = PEM_read_bio_X509 (bio, NULL, s_no_passphrase, NULL)))
        if (!sk_X509_push (chain, next))
            X509_free (next);
    ERR_clear_error (); // OpenSSL reports the end of the file as an error
    const char *fault = chain && bio ? s_check_complete (buf_bytes (&text), sk_X509_num (chain))
                                     : "out of memory";
    BIO_free (bio);
    buf_clear (&text);
    if (!fault)
        return chain;
    s_refuse (why, path, fault);
    sk_X509_pop_free (chain, X509_free);
    return NULL;
}

static EVP_PKEY *
s_read_key (const char *path, buf_t *why)
{
    buf_t text = BUF_INIT;
    if (!secret_file_read (path, S_FILE_MAX, &text, why))
        return NULL;
    BIO *bio = BIO_new_mem_buf (text.data, (int) text.size);
    EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey (bio, NULL, s_no_passphrase, NULL) : NULL;
    if (!key)
        s_refuse (why, path, "no unencrypted PEM private key found");
    BIO_free (bio);
    secret_file_forget (&text);
    return key;
}

static int64_t
s_seconds (const ASN1_TIME *time)
{
    //  An authority expires long after a 32-bit time_t has overflowed, so timegm would not do.
    struct tm epoch = { .tm_year = 70, .tm_mday = 1 }, parts;
    int days = 0, seconds = 0;
    bool valid = ASN1_TIME_to_tm (time, &parts) && OPENSSL_gmtime_diff (&days, &seconds, &epoch, &parts);
    return valid ? days * S_DAY_SECONDS + seconds : 0;
}

//  Narrows a period to the validity of one more certificate.
static void
s_narrow (certificate_period_t *period, const X509 *certificate)
{
    int64_t begins = s_seconds (X509_get0_notBefore (certificate));
    int64_t ends = s_seconds (X509_get0_notAfter (certificate));
    char subject[256] = "";
    X509_NAME_oneline (X509_get_subject_name (certificate), subject, sizeof subject); // Printable ASCII
    const char *common = strstr (subject, "/CN="), *name = common ? common + 1 : subject;
    if (!period->present || begins > period->begins) {
        period->begins = begins;
        snprintf (period->last_to_begin, sizeof period->last_to_begin, "%.*s", CERTIFICATE_NAME_MAX, name);
    }
    if (!period->present || ends < period->ends) {
        period->ends = ends;
        snprintf (period->first_to_end, sizeof period->first_to_end, "%.*s", CERTIFICATE_NAME_MAX, name);
    }
    period->present = true;
}

static void
s_narrow_all (certificate_period_t *period, STACK_OF (X509) * certificates)
{
    for (int at = 0; at < sk_X509_num (certificates); at++)
        s_narrow (period, sk_X509_value (certificates, at));
}

//  OpenSSL reports every usage for a certificate that does not restrict them.
static bool
s_any_allows_clients (STACK_OF (X509) * authorities)
{
    for (int at = 0; at < sk_X509_num (authorities); at++)
        if (X509_get_extended_key_usage (sk_X509_value (authorities, at)) & XKU_SSL_CLIENT)
            return true;
    return false;
}

//  Clients must present a certificate if there is a file of authorities.
static bool
s_require_certificates (certificate_t *self, const char *path, buf_t *why)
{
    SSL_CTX *context = self->context;
    if (s_is_absent (path))
        return true;
    STACK_OF (X509) *chain = s_read_chain (path, why);
    if (!chain)
        return false;
    //  The file replaces the authorities that openssl.cnf may name. Each of its certificates is trusted by
    //  itself, so that an issuing CA needs no root, which would also admit the clients of its other CAs.
    X509_STORE *store = X509_STORE_new ();
    bool good = store && X509_STORE_set_flags (store, X509_V_FLAG_PARTIAL_CHAIN);
    for (int at = 0; good && at < sk_X509_num (chain); at++)
        good = X509_STORE_add_cert (store, sk_X509_value (chain, at))
               && SSL_CTX_add_client_CA (context, sk_X509_value (chain, at));
    good = good && SSL_CTX_set1_verify_cert_store (context, store);
    if (!good)
        s_refuse (why, path, "the file contains an unusable certificate");
    SSL_CTX_set_verify (context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    s_narrow_all (&self->periods[CERTIFICATE_CLIENT_CA], chain);
    self->rejects_all_clients = !s_any_allows_clients (chain);
    X509_STORE_free (store);
    sk_X509_pop_free (chain, X509_free);
    return good;
}

//  No session is resumed: what is recorded today stays secret if a key of a session ticket is stolen later.
static SSL_CTX *
s_make_context (void)
{
    //  The process is the host's: nothing of OpenSSL's runs when it exits
    SSL_CTX *context = OPENSSL_init_ssl (OPENSSL_INIT_NO_ATEXIT, NULL) ? SSL_CTX_new (TLS_server_method ())
                                                                       : NULL;
    if (!context)
        return NULL;
    //  The context starts with the minimum of the system's openssl.cnf, which may be higher than ours
    if (SSL_CTX_get_min_proto_version (context) < TLS1_2_VERSION
        && !SSL_CTX_set_min_proto_version (context, TLS1_2_VERSION)) {
        SSL_CTX_free (context);
        return NULL;
    }
    SSL_CTX_set_options (context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
    SSL_CTX_set_session_cache_mode (context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets (context, 0);
    SSL_CTX_set_mode (context, SSL_MODE_RELEASE_BUFFERS); // Idle connections are many
    return context;
}

//  Moves the certificates for the server's own key from the chain to self->hosts. False: out of memory.
static bool
s_take_hosts (certificate_t *self, STACK_OF (X509) * chain, EVP_PKEY *key)
{
    for (int at = 0; at < sk_X509_num (chain);) {
        X509 *one = sk_X509_value (chain, at);
        if (X509_check_private_key (one, key) != 1) {
            at++;
            continue;
        }
        self->hosts = self->hosts ? self->hosts : sk_X509_new_null ();
        if (!self->hosts || !sk_X509_push (self->hosts, one))
            return false;
        sk_X509_delete (chain, at);
    }
    ERR_clear_error ();
    return true;
}

//  The host is a name or an address, written as in an endpoint.
static bool
s_is_for_host (X509 *certificate, const char *host)
{
    char bare[ENDPOINT_HOST_MAX + 1];
    int brackets = *host == '[';
    snprintf (bare, sizeof bare, "%.*s", (int) strlen (host) - 2 * brackets, host + brackets);
    return *bare
           && (X509_check_ip_asc (certificate, bare, 0) == 1
               || X509_check_host (certificate, bare, 0, 0, NULL) == 1);
}

//  Searches the certificates after the first one. Returns NULL if none of them is for this host.
static X509 *
s_for_host (const certificate_t *self, const char *host)
{
    for (int at = 0; at < sk_X509_num (self->hosts); at++)
        if (s_is_for_host (sk_X509_value (self->hosts, at), host))
            return sk_X509_value (self->hosts, at);
    return NULL;
}

bool
certificate_covers (const certificate_t *self, const char *host)
{
    return self->context
           && (s_is_for_host (SSL_CTX_get0_certificate (self->context), host) || s_for_host (self, host));
}

//  chain: all certificates of the file.
static bool
s_use (certificate_t *self, const char *path, STACK_OF (X509) * chain, EVP_PKEY *key, buf_t *why)
{
    X509 *own = sk_X509_shift (chain);
    bool good = X509_check_private_key (own, key) == 1;
    if (!good)
        s_refuse (why, path, "the private key does not match tls.crt");
    else if (!(good = s_take_hosts (self, chain, key)
                      && SSL_CTX_use_cert_and_key (self->context, own, key, chain, 1) == 1))
        s_refuse (why, path, "cannot be used with tls.crt");
    s_narrow (&self->periods[CERTIFICATE_SERVER], own);
    s_narrow_all (&self->periods[CERTIFICATE_SERVER], self->hosts);
    s_narrow_all (&self->periods[CERTIFICATE_CHAIN], chain);
    X509_free (own);
    return good;
}

static bool
s_read (certificate_t *self, const char *folder, const char *host, const char *paths[3], buf_t *why)
{
    self->context = s_make_context ();
    if (!self->context)
        return s_refuse (why, folder, "cannot initialize TLS");
    STACK_OF (X509) *chain = s_read_chain (paths[0], why);
    EVP_PKEY *key = chain ? s_read_key (paths[1], why) : NULL;
    bool good = key && s_use (self, paths[1], chain, key, why)
                && s_require_certificates (self, paths[2], why);
    self->own = s_for_host (self, host);
    sk_X509_pop_free (chain, X509_free);
    EVP_PKEY_free (key);
    return good;
}

void
certificate_clear (certificate_t *self)
{
    SSL_CTX_free (self->context);
    sk_X509_pop_free (self->hosts, X509_free);
    *self = (certificate_t) { .context = NULL };
}

#else

static bool
s_read (certificate_t *self, const char *folder, const char *host, const char *paths[3], buf_t *why)
{
    (void) self;
    (void) folder;
    (void) host;
    return text_fail (why, "%s: this build of zgrid does not support TLS", paths[0]);
}

void
certificate_clear (certificate_t *self)
{
    (void) self;
}

bool
certificate_covers (const certificate_t *self, const char *host)
{
    (void) self;
    (void) host;
    return false;
}

#endif

bool
certificate_read (certificate_t *self, const char *folder, const char *host, buf_t *why)
{
    char certificate[PATH_MAX], key[PATH_MAX], authorities[PATH_MAX];
    const char *paths[] = { certificate, key, authorities };
    *self = (certificate_t) { .context = NULL };
    if (!s_path (folder, "tls.crt", certificate, why) || !s_path (folder, "tls.key", key, why)
        || !s_path (folder, "tls-clients.crt", authorities, why))
        return false;
    if (s_is_absent (certificate) && s_is_absent (key) && s_is_absent (authorities))
        return true;
    bool good = s_read (self, folder, host, paths, why);
    if (!good)
        certificate_clear (self);
    return good;
}
